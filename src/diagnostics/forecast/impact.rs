//! What comes of one failure: while it lasts, and once it is repaired.

use std::fmt;

use protocol::format::format_names;
use protocol::rules::bootstrap::BootstrapRefused;
use protocol::rules::join::JoinAllowed;
use protocol::rules::startup::{
    NoPrimaryReason, NonPrimaryDecision, StartDecision, WaitReason, decide_start, decide_without_primary,
};
use protocol::types::auto_recovery::AutoRecovery;
use protocol::types::observation::{Observation, PeerStatus};

use super::baseline::ForecastBaseline;
use super::scenario::{FailureKind, FailureScenario};
use super::simulate;

/// A failure, and what comes of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ForecastCase {
    /// The failure.
    pub failure: FailureScenario,
    /// While it lasts, and so for ever where it is not repaired.
    pub during_failure: FailureImpact,
    /// Once the VMs run again, and reach each other.
    pub after_repair: FailureImpact,
    /// Whether it goes on in the zone that is cut off, which clients elsewhere do not reach.
    pub primary_in_isolated_az: bool,
    /// How members come back into a cluster that went on without them.
    pub rejoins: Vec<(String, RejoinMethod)>,
    /// Which acknowledged commits may be gone after the repair.
    pub commit_loss: Option<CommitLossRisk>,
}

/// What the cluster does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailureImpact {
    /// It keeps its quorum.
    KeepsQuorum,
    /// It has stopped, and returns automatically.
    RecoversAutomatically(AutoRecoveryMethod),
    /// It has stopped, and stays so.
    StaysDown(RecoveryObstacle),
    /// It takes the failure for its first deployment.
    BootstrapsEmpty,
}

/// How it returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AutoRecoveryMethod {
    /// All have lived, and Galera merges them.
    ComponentMerge,
    /// The members restore their saved view.
    PcRecovery,
    /// One bootstraps, or is promoted, on a proof.
    Bootstrap,
}

/// Why nothing happens automatically.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveryObstacle {
    /// No member runs.
    NoMemberRunning,
    /// `galera-start` does not run.
    NoSupervisor,
    /// Maintenance is on.
    Maintenance,
    /// There is a proof, and the errand is to act on it.
    ErrandRequired,
    /// There is none.
    BootstrapRefused(BootstrapRefused),
    /// A member decides this.
    OtherDecision(Box<StartDecision>),
}

impl fmt::Display for RecoveryObstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RecoveryObstacle::NoMemberRunning => f.write_str("No member runs."),
            RecoveryObstacle::NoSupervisor => f.write_str("galera-start does not run on a member."),
            RecoveryObstacle::Maintenance => f.write_str("Maintenance is on. Nothing starts automatically."),
            RecoveryObstacle::ErrandRequired => f.write_str("An operator must run `bosh run-errand bootstrap`."),
            RecoveryObstacle::BootstrapRefused(
                BootstrapRefused::Unreachable(members) | BootstrapRefused::NotCaughtUp(members),
            ) => {
                let members: Vec<String> = members.iter().map(|(name, _)| name.clone()).collect();
                write!(
                    f,
                    "Without {} it is not proven who has the newest data. An operator decides.",
                    format_names(&members)
                )
            }
            RecoveryObstacle::BootstrapRefused(BootstrapRefused::MayHaveLostData(_)) => {
                f.write_str("The lost disk may have had the newest data. An operator decides.")
            }
            RecoveryObstacle::BootstrapRefused(refusal) => write!(f, "Nothing is proven: {refusal}."),
            RecoveryObstacle::OtherDecision(decision) => write!(f, "A member would {decision}."),
        }
    }
}

/// How a member comes back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RejoinMethod {
    /// By IST, as long as the others' gcache has what it missed.
    Ist,
    /// By SST.
    Sst,
    /// Not automatically.
    Blocked(RecoveryObstacle),
}

/// Acknowledged commits that may be gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommitLossRisk {
    /// Those of about the last second: they were not synced.
    NotSynced,
    /// The last ones of the member whose disk is lost: the others had them in memory only.
    NotApplied,
    /// All that only the lost disk had: no other member serves today.
    OnlyCopy,
}

impl fmt::Display for CommitLossRisk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            CommitLossRisk::NotSynced => "Commits of the last second may be lost: they may not be on disk yet.",
            CommitLossRisk::NotApplied => "The lost disk may have commits that the others had not applied yet.",
            CommitLossRisk::OnlyCopy => "This disk has the only current copy. What no backup has may be lost.",
        })
    }
}

/// How bad a failure is for clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureSeverity {
    /// They are served on.
    NoOutage = 0,
    /// They are served again without a person, after the repair at the latest.
    RecoversAutomatically = 1,
    /// The repair is not enough.
    NeedsOperator = 2,
}

impl ForecastCase {
    /// How bad it is.
    pub fn severity(&self) -> FailureSeverity {
        match self.after_repair {
            FailureImpact::KeepsQuorum => FailureSeverity::NoOutage,
            FailureImpact::RecoversAutomatically(_) => FailureSeverity::RecoversAutomatically,
            FailureImpact::StaysDown(_) | FailureImpact::BootstrapsEmpty => FailureSeverity::NeedsOperator,
        }
    }

    /// What a person must see to after the repair.
    pub fn obstacle_after_repair(&self) -> Option<&RecoveryObstacle> {
        let member_obstacle = self
            .rejoins
            .iter()
            .find_map(|(_, rejoin)| if let RejoinMethod::Blocked(obstacle) = rejoin { Some(obstacle) } else { None });
        if let FailureImpact::StaysDown(obstacle) = &self.after_repair { Some(obstacle) } else { member_obstacle }
    }
}

impl AutoRecoveryMethod {
    /// About how long that takes, by `docs/measured.md`: without the boot of a VM, and InnoDB's own recovery.
    pub fn estimated_secs(self) -> u64 {
        match self {
            AutoRecoveryMethod::PcRecovery => 5,
            AutoRecoveryMethod::ComponentMerge | AutoRecoveryMethod::Bootstrap => 10,
        }
    }
}

pub(super) fn forecast_case(baseline: &ForecastBaseline, failure: FailureScenario) -> ForecastCase {
    let commit_loss = commit_loss_risk(baseline, &failure);
    let after = simulate::simulate_peers(baseline, &failure, &baseline.instance_names());
    if let Some(side) = failure.partitions.iter().find(|side| baseline.keeps_quorum(side)) {
        let disconnected =
            |o: &&Observation| baseline.voters.contains(&o.member.name) && !side.contains(&o.member.name);
        let disconnected = after.iter().filter_map(PeerStatus::observation).filter(disconnected);
        let rejoins = disconnected.map(|o| (o.member.name.clone(), simulate_rejoin(baseline, o, &after))).collect();
        let primary_in_isolated_az =
            failure.kind == FailureKind::AzPartition && failure.partitions.first() == Some(side);
        return ForecastCase {
            failure,
            during_failure: FailureImpact::KeepsQuorum,
            after_repair: FailureImpact::KeepsQuorum,
            primary_in_isolated_az,
            rejoins,
            commit_loss,
        };
    }
    let during_failure = most_informative_impact(
        failure
            .partitions
            .iter()
            .map(|side| simulate_impact(baseline, &simulate::simulate_peers(baseline, &failure, side))),
    );
    let after_repair = match &during_failure {
        FailureImpact::RecoversAutomatically(_) => during_failure.clone(),
        _ if failure.powered_off.is_empty() => FailureImpact::RecoversAutomatically(AutoRecoveryMethod::ComponentMerge),
        // "Automatic" must hold also where a survivor is behind.
        _ => match simulate_impact(baseline, &simulate::with_in_flight_commit(&failure, baseline, &after)) {
            waits @ FailureImpact::StaysDown(_) => waits,
            _ => simulate_impact(baseline, &after),
        },
    };
    ForecastCase {
        failure,
        during_failure,
        after_repair,
        primary_in_isolated_az: false,
        rejoins: Vec::new(),
        commit_loss,
    }
}

/// What the supervisor of this member decides; none where it does not run.
fn simulate_start_decision(
    baseline: &ForecastBaseline,
    own: &Observation,
    peers: &[PeerStatus],
) -> Option<StartDecision> {
    own.supervisor.status()?;
    let me = baseline.cluster.member(&own.member.name)?;
    let others: Vec<PeerStatus> = peers.iter().filter(|v| v.member.name != me.name).cloned().collect();
    // Nothing is promised of an agent that does not say.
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

/// One that acts is enough. Of those that wait, one that waits for another member tells least.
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
    // Galera takes in whoever lives, and asks nobody.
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
        (None, WaitReason::NoPrimary(waits)) if matches!(waits.reason, NoPrimaryReason::NeedsOperator(..)) => {
            RecoveryObstacle::ErrandRequired
        }
        (None, _) => RecoveryObstacle::OtherDecision(Box::new(decision)),
    }
}

/// A commit is acknowledged once all members have received it, and its own member has committed it. So members that
/// keep the quorum have all. One that loses it may drop what it has received and not delivered yet. Then only the disk
/// of the commit's own member is sure to have it, and that may be any member.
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
                "one that acts is enough",
            ),
            (for_another(), StaysDown(RecoveryObstacle::Maintenance), "what keeps the one that is waited for"),
            (StaysDown(RecoveryObstacle::NoMemberRunning), for_another(), "a member runs on the other side"),
        ];
        check_all_rows(rows, |(less, more, reason)| {
            assert_eq!(most_informative_impact([less, more.clone()].into_iter()), more, "{reason}")
        });
    }
}
