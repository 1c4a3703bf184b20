//! What the page for a browser says besides. `agent/page.rs` has its markup.

use super::{Page, reach, tables};
use crate::cluster::observation::{MemberView, Phase, PortAnswer};
use crate::cluster::past::Entry;
use crate::galera::moment::Moment;
use crate::words::journal::told;

/// The verdict.
pub const STATE: &str = "State";
/// The advice.
pub const ADVICE: &str = "What to do";
/// The lanes.
pub const MEMBERS: &str = "Members";
/// The warnings.
pub const WARNINGS: &str = "Warnings";
/// The forecast.
pub const FORECAST: &str = "What a failure would do now";
/// The page of the terminal.
pub const WHOLE: &str = "The whole diagnosis";
/// In a lane.
pub const EVENTS: &str = "Last events (UTC)";
/// A link.
pub const LIVE: &str = "Reload every 10 s";
/// The link back.
pub const STILL: &str = "Stop reloading";

/// From where and when.
pub fn seen(page: &Page) -> String {
    format!("Seen from {} at {}.", page.from, humantime::format_rfc3339_seconds(page.at))
}

/// What a member tells of itself, each after its label.
pub fn facts(view: &MemberView) -> Vec<(&'static str, String)> {
    let mut facts = Vec::from_iter(view.member.az.clone().map(|zone| ("AZ", zone)));
    let Some(o) = view.seen() else { return facts };
    facts.extend(o.wsrep.as_ref().map(|_| ("Galera", tables::galera(o))));
    facts.push(("Position", tables::position(&o.position).0));
    let (whole, cut): (Vec<_>, Vec<_>) = reach::of(std::slice::from_ref(view))
        .into_iter()
        .partition(|it| it.agent == PortAnswer::Open && it.galera == PortAnswer::Open);
    let whole: Vec<String> = whole.into_iter().map(|it| it.to).collect();
    facts.extend((!whole.is_empty()).then(|| ("Reaches", whole.join(", "))));
    facts.extend(cut.iter().map(|it| ("Misses", format!("{}: {}", it.to, reach::words(it)))));
    let busy = o.supervisor.present().filter(|it| it.phase != Phase::Serving || o.lives_without_quorum());
    facts.extend(busy.map(|it| ("Now", it.detail.clone())));
    facts
}

/// When, to the second, and what.
pub fn event(of: &Entry) -> Option<(String, String)> {
    Some((Moment::parse(&of.at)?.rfc3339().get(..19)?.replace('T', " "), told(&of.event, &of.details)))
}
