//! Labels and text of the HTML status page. The markup is in `app/agent/status_page.rs`.

use galera::timestamp::Timestamp;
use protocol::types::journal_stats::ParsedJournalLine;
use protocol::types::observation::{PeerStatus, PortProbe, SupervisorPhase};

use super::{StatusPage, connectivity, member_tables};
use crate::timeline::journal_text::describe_journal_event;

pub const STATE_HEADING: &str = "State";
pub const ADVICE_HEADING: &str = "What to do";
pub const MEMBERS_HEADING: &str = "Members";
pub const WARNINGS_HEADING: &str = "Warnings";
pub const FORECAST_HEADING: &str = "What a failure would do now";
pub const FULL_DIAGNOSIS_HEADING: &str = "Full diagnosis";
pub const EVENTS_HEADING: &str = "Last events (UTC)";
pub const START_RELOAD_LABEL: &str = "Reload every 10 s";
pub const STOP_RELOAD_LABEL: &str = "Stop reloading";

/// Returns the caption that states from which VM and at what time the cluster was polled.
pub fn poll_origin_and_time_caption(page: &StatusPage) -> String {
    format!("Polled from {} at {}.", page.observer, humantime::format_rfc3339_seconds(page.observed_at))
}

/// Returns the (label, value) rows of a member's card: AZ, Galera state, position, connectivity and current activity.
pub fn member_detail_rows(peer: &PeerStatus) -> Vec<(&'static str, String)> {
    let mut rows = Vec::from_iter(peer.member.az.clone().map(|zone| ("AZ", zone)));
    let Some(observation) = peer.observation() else { return rows };
    rows.extend(observation.wsrep.as_ref().map(|_| ("Galera", member_tables::galera_state_cell(observation))));
    rows.push(("Position", member_tables::position_cells(&observation.position_status).0));
    let (reachable, broken): (Vec<_>, Vec<_>) = connectivity::collect_peer_links(std::slice::from_ref(peer))
        .into_iter()
        .partition(|link| link.agent_port == PortProbe::Open && link.galera_port == PortProbe::Open);
    let reachable: Vec<String> = reachable.into_iter().map(|link| link.to).collect();
    rows.extend((!reachable.is_empty()).then(|| ("Reaches", reachable.join(", "))));
    rows.extend(
        broken.iter().map(|link| ("Cannot reach", format!("{}: {}", link.to, connectivity::describe_link(link)))),
    );
    let busy = observation
        .supervisor
        .status()
        .filter(|supervisor| supervisor.phase != SupervisorPhase::Serving || observation.is_non_primary());
    rows.extend(busy.map(|supervisor| ("Now", supervisor.detail.clone())));
    rows
}

/// Returns a journal entry's time, to the second, and its description. `None` if the timestamp is invalid.
pub fn journal_event_row(entry: &ParsedJournalLine) -> Option<(String, String)> {
    Some((
        Timestamp::parse(&entry.at)?.to_rfc3339().get(..19)?.replace('T', " "),
        describe_journal_event(&entry.event, &entry.details),
    ))
}
