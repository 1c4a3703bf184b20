//! Predicts the impact of one failure scenario, both while it lasts and after it is repaired.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::bootstrap::BootstrapRefused;
use protocol::rules::join::JoinAllowed;
use protocol::rules::start_decision::{
    NoPrimaryReason, NonPrimaryDecision, StartDecision, WaitReason, decide_start, decide_without_primary,
};
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::observation::{Observation, PeerStatus};

use super::baseline::ForecastBaseline;
use super::scenario::{FailureKind, FailureScenario};
use super::simulated_observations;

/// One failure scenario and its predicted impact.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScenarioForecast {
    pub failure: FailureScenario,
    /// Impact while the failure lasts, which is permanent if it is never repaired.
    pub during_failure: FailureImpact,
    /// Impact once all VMs are running and connected again.
    pub after_repair: FailureImpact,
    /// True if the primary component survives in the partitioned AZ, where clients in other AZs cannot reach it.
    pub primary_in_isolated_az: bool,
    /// Rejoin method of each member that drops out while the rest of the cluster keeps quorum.
    pub rejoins: Vec<(String, RejoinMethod)>,
    /// Acknowledged commits that may be lost; `None` if all are safe.
    pub commit_loss: Option<CommitLossRisk>,
}

/// Predicted effect of a failure on the cluster's availability.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailureImpact {
    KeepsQuorum,
    /// The cluster loses quorum, but recovers without an operator.
    RecoversAutomatically(AutoRecoveryMethod),
    /// The cluster loses quorum and does not recover automatically.
    StaysDown(RecoveryObstacle),
    /// The cluster mistakes the failure for a first deploy and bootstraps without data.
    BootstrapsEmpty,
}

/// Mechanism by which a cluster regains quorum without an operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AutoRecoveryMethod {
    /// All members kept running, and Galera merges their components when the network returns.
    ComponentMerge,
    /// The members restore the primary component from `gvwstate.dat` (`pc.recovery`).
    PcRecovery,
    /// A member with a bootstrap proof is bootstrapped or promoted.
    Bootstrap,
}

/// Reason why the cluster or a member would not recover automatically after a simulated failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryObstacle {
    NoMemberRunning,
    NoSupervisor,
    Maintenance,
    /// A bootstrap proof holds, but only the bootstrap errand may act on it.
    ErrandRequired,
    /// The bootstrap rules would refuse to bootstrap any member, because no bootstrap proof holds.
    BootstrapRefused(BootstrapRefused),
    /// The supervisor would make this start decision, which fits none of the other obstacles.
    OtherDecision(Box<StartDecision>),
}

impl fmt::Display for RecoveryObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecoveryObstacle::NoMemberRunning => f.write_str("No member is running."),
            RecoveryObstacle::NoSupervisor => {
                f.write_str("The supervisor (galera-start) is not running on a member, so recovery is not automatic.")
            }
            RecoveryObstacle::Maintenance => f.write_str("Maintenance is on. Nothing starts automatically."),
            RecoveryObstacle::ErrandRequired => f.write_str("An operator must run the bootstrap errand."),
            RecoveryObstacle::BootstrapRefused(
                BootstrapRefused::Unreachable(members) | BootstrapRefused::NotCaughtUp(members),
            ) => {
                let members: Vec<String> = members.iter().map(|(name, _)| name.clone()).collect();
                write!(
                    f,
                    "Without {} the most advanced member cannot be determined. An operator decides.",
                    format_names(&members)
                )
            }
            RecoveryObstacle::BootstrapRefused(BootstrapRefused::MayHaveLostData(_)) => {
                f.write_str("The lost disk may have had the newest data. An operator decides.")
            }
            RecoveryObstacle::BootstrapRefused(refusal) => write!(f, "No bootstrap is provably safe: {refusal}."),
            RecoveryObstacle::OtherDecision(decision) => write!(f, "A member would {decision}."),
        }
    }
}

/// State transfer by which a member would rejoin the cluster after a simulated failure.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RejoinMethod {
    /// The member rejoins by IST, provided that a donor's gcache still holds the missed transactions.
    Ist,
    Sst,
    /// The member would not rejoin automatically.
    Blocked(RecoveryObstacle),
}

/// Reason why a failure could lose acknowledged commits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitLossRisk {
    /// About the last second of commits may not have been flushed to disk.
    NotSynced,
    /// The lost disk may hold commits that the other members had received but not yet applied.
    NotApplied,
    /// The lost disk belongs to the only serving member, so it holds the only current copy of the data.
    OnlyCopy,
}

impl fmt::Display for CommitLossRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CommitLossRisk::NotSynced => "Commits of the last second may be lost: they may not be on disk yet.",
            CommitLossRisk::NotApplied => "The lost disk may have commits that the others had not applied yet.",
            CommitLossRisk::OnlyCopy => "This disk has the only current copy. Data that is in no backup may be lost.",
        })
    }
}

/// Severity of a failure from the clients' point of view, ordered from least to most severe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureSeverity {
    NoOutage = 0,
    /// Service resumes without an operator, at the latest when the failure is repaired.
    RecoversAutomatically = 1,
    /// Repairing the failure is not enough; an operator must also recover the cluster.
    NeedsOperator = 2,
}

impl ScenarioForecast {
    pub fn severity(&self) -> FailureSeverity {
        match self.after_repair {
            FailureImpact::KeepsQuorum => FailureSeverity::NoOutage,
            FailureImpact::RecoversAutomatically(_) => FailureSeverity::RecoversAutomatically,
            FailureImpact::StaysDown(_) | FailureImpact::BootstrapsEmpty => FailureSeverity::NeedsOperator,
        }
    }

    /// Returns the obstacle that an operator must resolve after the repair, for the cluster or else for a member.
    pub fn obstacle_after_repair(&self) -> Option<&RecoveryObstacle> {
        let member_obstacle = self
            .rejoins
            .iter()
            .find_map(|(_, rejoin)| if let RejoinMethod::Blocked(obstacle) = rejoin { Some(obstacle) } else { None });
        if let FailureImpact::StaysDown(obstacle) = &self.after_repair { Some(obstacle) } else { member_obstacle }
    }
}

impl AutoRecoveryMethod {
    /// Returns the typical recovery time from `docs/src/explanation/performance.md`, excluding VM boot and InnoDB
    /// crash recovery.
    pub fn estimated_secs(self) -> u64 {
        match self {
            AutoRecoveryMethod::PcRecovery => 5,
            AutoRecoveryMethod::ComponentMerge | AutoRecoveryMethod::Bootstrap => 10,
        }
    }
}

pub(super) fn forecast_scenario(baseline: &ForecastBaseline, failure: FailureScenario) -> ScenarioForecast {
    let commit_loss = commit_loss_risk(baseline, &failure);
    let after = simulated_observations::simulate_peers_after_failure(baseline, &failure, &baseline.instance_names());
    if let Some(side) = failure.partitions.iter().find(|side| baseline.keeps_quorum(side)) {
        let disconnected =
            |o: &&Observation| baseline.voters.contains(&o.member.name) && !side.contains(&o.member.name);
        let disconnected = after.iter().filter_map(PeerStatus::observation).filter(disconnected);
        let rejoins = disconnected.map(|o| (o.member.name.clone(), simulate_rejoin(baseline, o, &after))).collect();
        let primary_in_isolated_az =
            failure.kind == FailureKind::AzPartition && failure.partitions.first() == Some(side);
        return ScenarioForecast {
            failure,
            during_failure: FailureImpact::KeepsQuorum,
            after_repair: FailureImpact::KeepsQuorum,
            primary_in_isolated_az,
            rejoins,
            commit_loss,
        };
    }
    let during_failure = most_informative_impact(failure.partitions.iter().map(|side| {
        simulate_impact(baseline, &simulated_observations::simulate_peers_after_failure(baseline, &failure, side))
    }));
    let after_repair = match &during_failure {
        FailureImpact::RecoversAutomatically(_) => during_failure.clone(),
        _ if failure.powered_off.is_empty() => FailureImpact::RecoversAutomatically(AutoRecoveryMethod::ComponentMerge),
        // Forecast an automatic recovery only if it also works when the survivors are one commit behind.
        _ => {
            match simulate_impact(
                baseline,
                &simulated_observations::with_failed_voters_one_commit_ahead(&failure, baseline, &after),
            ) {
                stays_down @ FailureImpact::StaysDown(_) => stays_down,
                _ => simulate_impact(baseline, &after),
            }
        }
    };
    ScenarioForecast {
        failure,
        during_failure,
        after_repair,
        primary_in_isolated_az: false,
        rejoins: Vec::new(),
        commit_loss,
    }
}

/// Returns the decision that this member's supervisor would make, or `None` if the supervisor is not running.
fn simulate_start_decision(
    baseline: &ForecastBaseline,
    own: &Observation,
    peers: &[PeerStatus],
) -> Option<StartDecision> {
    own.supervisor.status()?;
    let me = baseline.cluster.member(&own.member.name)?;
    let others: Vec<PeerStatus> = peers.iter().filter(|v| v.member.name != me.name).cloned().collect();
    // Assume the most restrictive setting if the agent does not report one.
    let auto = own.member.auto_recovery.unwrap_or(AutoRecovery::Errand);
    Some(match own.process.as_ref().map(|_| decide_without_primary(baseline.cluster, auto, me, own, &others)) {
        Some(NonPrimaryDecision::Bootstrap(proof)) => StartDecision::Coordinate(proof),
        Some(NonPrimaryDecision::Wait(wait)) => StartDecision::Wait(wait),
        Some(NonPrimaryDecision::Restart(_)) | None => decide_start(baseline.cluster, auto, me, own, &others),
    })
}

fn simulate_impact(baseline: &ForecastBaseline, peers: &[PeerStatus]) -> FailureImpact {
    most_informative_impact(peers.iter().filter_map(PeerStatus::observation).map(|own| {
        match simulate_start_decision(baseline, own, peers) {
            Some(StartDecision::PcRecovery { .. }) => {
                FailureImpact::RecoversAutomatically(AutoRecoveryMethod::PcRecovery)
            }
            Some(StartDecision::Coordinate(_)) => FailureImpact::RecoversAutomatically(AutoRecoveryMethod::Bootstrap),
            Some(StartDecision::FirstDeploy(_)) => FailureImpact::BootstrapsEmpty,
            other => FailureImpact::StaysDown(obstacle_from_decision(other)),
        }
    }))
}

/// Reduces per-member impacts to the cluster's. One member that acts is enough to recover; among waiting members, one
/// that merely waits for a peer is the least informative.
fn most_informative_impact(impacts: impl Iterator<Item = FailureImpact>) -> FailureImpact {
    let rank = |impact: &FailureImpact| match impact {
        FailureImpact::StaysDown(RecoveryObstacle::NoMemberRunning) => 3,
        FailureImpact::StaysDown(RecoveryObstacle::OtherDecision(_)) => 2,
        FailureImpact::StaysDown(_) => 1,
        _ => 0,
    };
    impacts.min_by_key(rank).unwrap_or(FailureImpact::StaysDown(RecoveryObstacle::NoMemberRunning))
}

fn simulate_rejoin(baseline: &ForecastBaseline, own: &Observation, peers: &[PeerStatus]) -> RejoinMethod {
    // Galera readmits a member that kept running, without involving its supervisor.
    if own.process.is_some() {
        return RejoinMethod::Ist;
    }
    match simulate_start_decision(baseline, own, peers) {
        Some(StartDecision::Join { reason: JoinAllowed::Behind { .. }, .. }) => RejoinMethod::Ist,
        Some(StartDecision::Join { .. }) => RejoinMethod::Sst,
        other => RejoinMethod::Blocked(obstacle_from_decision(other)),
    }
}

fn obstacle_from_decision(decision: Option<StartDecision>) -> RecoveryObstacle {
    let Some(decision) = decision else { return RecoveryObstacle::NoSupervisor };
    let StartDecision::Wait(wait) = &decision else { return RecoveryObstacle::OtherDecision(Box::new(decision)) };
    match (wait.bootstrap_refusal(), wait) {
        (Some(BootstrapRefused::NoSupervisor(_)), _) => RecoveryObstacle::NoSupervisor,
        (Some(refusal), _) => RecoveryObstacle::BootstrapRefused(refusal.clone()),
        (None, WaitReason::Maintenance { .. }) => RecoveryObstacle::Maintenance,
        (None, WaitReason::NoPrimary(no_primary))
            if matches!(no_primary.reason, NoPrimaryReason::NeedsOperator(..)) =>
        {
            RecoveryObstacle::ErrandRequired
        }
        (None, _) => RecoveryObstacle::OtherDecision(Box::new(decision)),
    }
}

/// Returns the risk that `failure` loses acknowledged commits.
///
/// A commit is acknowledged once all members have received it and the originating member has committed it, so a
/// partition that keeps quorum has every commit. A member that loses quorum may drop write-sets that it has received
/// but not delivered. Only the originating member's disk is then certain to have them, and that can be any member.
fn commit_loss_risk(baseline: &ForecastBaseline, failure: &FailureScenario) -> Option<CommitLossRisk> {
    let mut powered_off = baseline.voting_members().filter(|o| failure.powered_off.contains(&o.member.name));
    if failure.partitions.iter().any(|side| baseline.keeps_quorum(side)) {
        None
    } else if baseline.voting_members().all(|o| failure.lost_disks.contains(&o.member.name)) {
        Some(CommitLossRisk::OnlyCopy)
    } else if powered_off.any(|o| o.capacity.flushes_log_at_commit != Some(true)) {
        Some(CommitLossRisk::NotSynced)
    } else {
        (!failure.lost_disks.is_empty()).then_some(CommitLossRisk::NotApplied)
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use protocol::fixtures::{cluster_of_size, down_member, member, reachable};

    use super::*;

    #[test]
    fn most_informative_member_impact_is_the_cluster_impact() {
        use super::FailureImpact::RecoversAutomatically;
        use super::FailureImpact::StaysDown;
        let ahead = [down_member(1, 9), down_member(2, 9)].map(reachable);
        let behind = decide_start(&cluster_of_size(3), AutoRecovery::Provable, &member(0), &down_member(0, 8), &ahead);
        let for_another = || StaysDown(obstacle_from_decision(Some(behind.clone())));
        let rows = [
            (
                StaysDown(RecoveryObstacle::ErrandRequired),
                RecoversAutomatically(AutoRecoveryMethod::Bootstrap),
                "one member that recovers is enough",
            ),
            (for_another(), StaysDown(RecoveryObstacle::Maintenance), "the obstacle of the awaited member is reported"),
            (StaysDown(RecoveryObstacle::NoMemberRunning), for_another(), "a member is running in the other partition"),
        ];
        check_all_rows(rows, |(less, more, reason)| {
            assert_eq!(most_informative_impact([less, more.clone()].into_iter()), more, "{reason}")
        });
    }
}
