//! What would make a forecast better: first what keeps commits, then what prevents an outage, then what shortens one.

use super::failure::Kind;
use super::outcome::{Case, Obstacle, Severity};
use super::today::Today;
use super::transfers::Transfers;
use crate::cluster::reserves::ABSENCE;
use crate::cluster::start::AutoRecovery;

/// Something that an operator can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Better {
    /// Have each commit synced.
    SyncCommits,
    /// Bring back those that do not vote.
    BringBack,
    /// Deploy three votes.
    ThreeVotes,
    /// Have less than half of the votes in each zone.
    SpreadZones,
    /// Start `galera-start` where it does not run.
    StartSupervisor,
    /// End maintenance.
    EndMaintenance,
    /// Let members act on a proof.
    AutoRecovery,
    /// A gcache of so many bytes, which lasts for so many seconds.
    Gcache(u64, u64),
}

pub(super) fn of(today: &Today, cases: &[Case], transfers: &Transfers) -> Vec<Better> {
    let (whole, instances) = (today.out().is_empty(), today.all().len());
    let zone_stops = cases.iter().any(|case| case.failure.kind == Kind::Zone && case.severity() > Severity::GoesOn);
    let met = |obstacle: Obstacle| cases.iter().any(|case| case.obstacle() == Some(&obstacle));
    let by_errand = today.serving().any(|o| o.member.auto_recovery == Some(AutoRecovery::Errand));
    let absence = transfers.longest_absence.unwrap_or_default().max(ABSENCE.as_secs());
    let lasts = absence.saturating_mul(2);
    let short = instances > 1 && transfers.ist_seconds().is_some_and(|window| window < absence);
    let enough = transfers.written.and_then(|it| it.bytes.saturating_mul(lasts).checked_div(it.seconds));
    let all = [
        today.serving().any(|o| o.reserves.syncs_commits == Some(false)).then_some(Better::SyncCommits),
        (!whole).then_some(Better::BringBack),
        (instances < 3).then_some(Better::ThreeVotes),
        (instances >= 3 && whole && zone_stops).then_some(Better::SpreadZones),
        met(Obstacle::NoSupervisor).then_some(Better::StartSupervisor),
        met(Obstacle::Maintenance).then_some(Better::EndMaintenance),
        (by_errand && met(Obstacle::Errand)).then_some(Better::AutoRecovery),
        enough.filter(|_| short).map(|bytes| Better::Gcache(bytes, lasts)),
    ];
    all.into_iter().flatten().collect()
}
