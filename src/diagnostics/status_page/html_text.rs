//! What the page for a browser says besides. `agent/page.rs` has its markup.

use galera::timestamp::Timestamp;
use protocol::types::journal_stats::JournalStatsEntry;
use protocol::types::observation::{PeerStatus, PortProbe, SupervisorPhase};

use super::{StatusPage, connectivity, tables};
use crate::timeline::journal_text::describe_journal_event;

/// The verdict.
pub const STATE_HEADING: &str = "State";
/// The advice.
pub const ADVICE_HEADING: &str = "What to do";
/// The lanes.
pub const MEMBERS_HEADING: &str = "Members";
/// The warnings.
pub const WARNINGS_HEADING: &str = "Warnings";
/// The forecast.
pub const FORECAST_HEADING: &str = "What a failure would do now";
/// The page of the terminal.
pub const FULL_DIAGNOSIS_HEADING: &str = "The whole diagnosis";
/// In a lane.
pub const EVENTS_HEADING: &str = "Last events (UTC)";
/// A link.
pub const START_RELOAD_LABEL: &str = "Reload every 10 s";
/// The link back.
pub const STOP_RELOAD_LABEL: &str = "Stop reloading";

/// From where and when.
pub fn observer_caption(page: &StatusPage) -> String {
    format!("Seen from {} at {}.", page.observer, humantime::format_rfc3339_seconds(page.observed_at))
}

/// What a member tells of itself, each after its label.
pub fn member_detail_rows(peer: &PeerStatus) -> Vec<(&'static str, String)> {
    let mut rows = Vec::from_iter(peer.member.az.clone().map(|zone| ("AZ", zone)));
    let Some(observation) = peer.observation() else { return rows };
    rows.extend(observation.wsrep.as_ref().map(|_| ("Galera", tables::galera_state_cell(observation))));
    rows.push(("Position", tables::position_cells(&observation.position_status).0));
    let (reachable, broken): (Vec<_>, Vec<_>) = connectivity::collect_peer_links(std::slice::from_ref(peer))
        .into_iter()
        .partition(|link| link.agent_port == PortProbe::Open && link.galera_port == PortProbe::Open);
    let reachable: Vec<String> = reachable.into_iter().map(|link| link.to).collect();
    rows.extend((!reachable.is_empty()).then(|| ("Reaches", reachable.join(", "))));
    rows.extend(broken.iter().map(|link| ("Misses", format!("{}: {}", link.to, connectivity::describe_link(link)))));
    let busy = observation
        .supervisor
        .status()
        .filter(|link| link.phase != SupervisorPhase::Serving || observation.is_non_primary());
    rows.extend(busy.map(|link| ("Now", link.detail.clone())));
    rows
}

/// When, to the second, and what.
pub fn journal_event_row(entry: &JournalStatsEntry) -> Option<(String, String)> {
    Some((
        Timestamp::parse(&entry.at)?.to_rfc3339().get(..19)?.replace('T', " "),
        describe_journal_event(&entry.event, &entry.details),
    ))
}
