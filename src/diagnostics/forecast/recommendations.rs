//! Recommends changes that would improve a forecast: first those that protect commits, then those that prevent an
//! outage, then those that shorten one.

use std::fmt;

use protocol::format::format_approx_duration;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::gcache_and_write_rate::TARGET_IST_WINDOW;

use super::baseline::ForecastBaseline;
use super::impact::{FailureSeverity, RecoveryObstacle, ScenarioForecast};
use super::scenario::FailureKind;
use super::transfer_estimates::StateTransferMeasurements;

/// A change that an operator can make to improve the cluster's tolerance of failures.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recommendation {
    /// Set `innodb_flush_log_at_trx_commit` to 1.
    SyncCommits,
    RejoinMissingVoters,
    DeployThreeVoters,
    /// Place fewer than half of the votes in each availability zone.
    SpreadAcrossAzs,
    StartSupervisor,
    EndMaintenance,
    /// Set `auto_recovery` to `provable`, so that supervisors bootstrap automatically if they have a proof.
    EnableAutoRecovery,
    /// Increase the gcache. Holds the recommended size in bytes and the IST window that it gives in seconds.
    IncreaseGcache(u64, u64),
}

impl fmt::Display for Recommendation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Recommendation::SyncCommits => f.write_str("Set innodb_flush_log_at_trx_commit to 1."),
            Recommendation::RejoinMissingVoters => {
                f.write_str("Bring back the missing instances. `galera-ctl diagnose` shows how.")
            }
            Recommendation::DeployThreeVoters => f.write_str("Deploy three members, or two and an arbitrator."),
            Recommendation::SpreadAcrossAzs => {
                f.write_str("Use three AZs. Each must have less than half of the votes.")
            }
            Recommendation::StartSupervisor => {
                f.write_str("Run `monit start mariadb` wherever galera-start is not running.")
            }
            Recommendation::EndMaintenance => f.write_str("End maintenance when the work is done."),
            Recommendation::EnableAutoRecovery => f.write_str("Set auto_recovery to provable."),
            Recommendation::IncreaseGcache(bytes, window_secs) => {
                write!(
                    f,
                    "Set gcache_size to {}M. That lasts for {}.",
                    bytes.div_ceil(1 << 20),
                    format_approx_duration(*window_secs)
                )
            }
        }
    }
}

pub(super) fn recommend_changes(
    baseline: &ForecastBaseline,
    cases: &[ScenarioForecast],
    transfers: &StateTransferMeasurements,
) -> Vec<Recommendation> {
    let (all_voting, instances) = (baseline.non_voters().is_empty(), baseline.instance_names().len());
    let az_causes_outage = cases
        .iter()
        .any(|case| case.failure.kind == FailureKind::AzPowerLoss && case.severity() > FailureSeverity::NoOutage);
    let has_obstacle =
        |obstacle: RecoveryObstacle| cases.iter().any(|case| case.obstacle_after_repair() == Some(&obstacle));
    let by_errand = baseline.voting_members().any(|o| o.member.auto_recovery == Some(AutoRecovery::Errand));
    let downtime_secs = transfers.longest_downtime_secs.unwrap_or_default().max(TARGET_IST_WINDOW.as_secs());
    let target_window_secs = downtime_secs.saturating_mul(2);
    let short = instances > 1 && transfers.ist_window_secs().is_some_and(|window| window < downtime_secs);
    let needed_bytes = transfers
        .write_volume
        .and_then(|written| written.bytes.saturating_mul(target_window_secs).checked_div(written.window_secs));
    let all = [
        baseline
            .voting_members()
            .any(|o| o.capacity.flushes_log_at_commit == Some(false))
            .then_some(Recommendation::SyncCommits),
        (!all_voting).then_some(Recommendation::RejoinMissingVoters),
        (instances < 3).then_some(Recommendation::DeployThreeVoters),
        (instances >= 3 && all_voting && az_causes_outage).then_some(Recommendation::SpreadAcrossAzs),
        has_obstacle(RecoveryObstacle::NoSupervisor).then_some(Recommendation::StartSupervisor),
        has_obstacle(RecoveryObstacle::Maintenance).then_some(Recommendation::EndMaintenance),
        (by_errand && has_obstacle(RecoveryObstacle::ErrandRequired)).then_some(Recommendation::EnableAutoRecovery),
        needed_bytes.filter(|_| short).map(|bytes| Recommendation::IncreaseGcache(bytes, target_window_secs)),
    ];
    all.into_iter().flatten().collect()
}
