//! The start decision: chooses whether a stopped member joins, recovers its saved view, bootstraps or waits.
//!
//! # Invariant
//!
//! A member never starts on its own in a way that could create a second primary component or discard commits. Every
//! start is backed by the [join rule](super::join), the [PC recovery check](super::pc_recovery) or a [bootstrap
//! proof](super::bootstrap). Without one, the member waits and reports why; no timeout turns a wait into a bootstrap.
//!
//! # The rule
//!
//! [`decide_start`] takes the first case that applies:
//!
//! 1. **Several primary components are reachable:** wait for an operator to resolve the split brain.
//! 2. **One is reachable:** join it if the join rule allows, and otherwise retry or refuse. Wait if the component is
//!    not ready for a joiner, for example because it has no Synced member or is about to lose quorum.
//! 3. **All nodes are stopped, and the members of the saved view agree:** start PC recovery.
//! 4. **No member has data, and this is BOSH's bootstrap instance:** bootstrap a new cluster.
//! 5. **A proof names this member:** coordinate a bootstrap, unless `auto_recovery` is `errand` or the member has no
//!    epoch history.
//! 6. Otherwise wait.
//!
//! In maintenance mode, every decision except a join refusal becomes a wait that reports what would have happened.
//! [`decide_without_primary`] applies case 5 to a server that is running without quorum.
//!
//! # Why it is safe
//!
//! Cases 1 and 2 never fall through, so a member that sees a primary component does not create another, even if it
//! cannot join. Among the remaining cases PC recovery precedes a bootstrap because it starts all members at
//! once. A proof names exactly one member, so members that see the same facts agree on the coordinator. Case 5 does not
//! itself start `mariadbd`: the coordinator first fences the reachable members and proves the bootstrap again on fresh
//! observations. A fenced member may only wait or join ([`StartDecision::is_allowed_by_fence`]), so it cannot
//! invalidate that proof.

use std::fmt;

use galera::position::Position;
use galera::release_series::ReleaseSeries;

use super::bootstrap::plan::{BootstrapPlan, BootstrapWaitReason, plan_bootstrap};
use super::bootstrap::{BootstrapProof, BootstrapRefused, prove_first_deploy};
use super::donor_selection::{
    BlockedDonors, DonorSelection, find_only_differing_donors, select_donors, series_required_by_donors,
};
use super::failed_ddl::{AbandonedVote, find_abandoned_vote, has_missed_vote_result};
use super::full_disks::find_donors_blocked_by_full_disk;
use super::join::{JoinAllowed, JoinRefused, check_join};
use super::pc_recovery::{PcRecoveryBlocked, PcRecoveryDecision, check_pc_recovery};
use super::primary_component::{PrimaryComponents, QuorumAtRisk, find_primary_components};
use super::repair::{RepairSourceUnusable, check_repair_source};
use crate::format::format_names;
use crate::maintenance::{
    BlockedByMaintenance, MaintenanceGatedAction, copy_peers_with_maintenance_off, copy_with_maintenance_off,
    maintenance_block_reason,
};
use crate::shell_commands::errand_command;
use crate::types::auto_recovery_property::AutoRecovery;
use crate::types::cluster_topology::{ClusterTopology, Member};
use crate::types::epoch::EpochHistory;
use crate::types::observation::{Observation, PeerStatus};
use crate::types::position_status::PositionStatus;

/// The action that the supervisor of a stopped member should take next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StartDecision {
    /// Join the primary component.
    Join {
        reason: JoinAllowed,
        members: Vec<String>,
        /// The component's epoch history, which is persisted with the pending join.
        epochs: EpochHistory,
        /// This member's position; `None` if it has no data or the position is not known exactly.
        position: Option<Position>,
    },
    /// Start from the saved view (`gvwstate.dat`), together with the listed members.
    PcRecovery {
        members: Vec<String>,
    },
    /// Bootstrap a new cluster, because no member has data.
    FirstDeploy(BootstrapProof),
    /// Become the coordinator: fence the other members, poll them again, and bootstrap.
    Coordinate(BootstrapProof),
    Wait(WaitReason),
    /// The join rule refused for a transient reason, so check again later.
    RetryJoin(JoinRefused),
    /// The join rule refused, and an operator must decide what happens to the data.
    RefuseJoin(JoinRefused),
}

impl StartDecision {
    /// Returns true if this decision does not start `mariadbd` or a bootstrap.
    pub fn is_noop(&self) -> bool {
        matches!(self, StartDecision::Wait(_) | StartDecision::RetryJoin(_) | StartDecision::RefuseJoin(_))
    }

    /// Returns true if a member may act on this decision. A fenced member may only wait or join; it bootstraps only on
    /// an explicit request from the coordinator.
    pub fn is_allowed_by_fence(&self, fenced: bool) -> bool {
        !fenced || self.is_noop() || matches!(self, StartDecision::Join { .. })
    }
}

impl fmt::Display for StartDecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartDecision::Join { reason, members, .. } => write!(f, "join {}: {reason}", format_names(members)),
            StartDecision::PcRecovery { members } => {
                write!(f, "PC recovery: {} are back with the same saved view", format_names(members))
            }
            StartDecision::FirstDeploy(proof) | StartDecision::Coordinate(proof) => write!(f, "bootstrap: {proof}"),
            StartDecision::Wait(reason) => write!(f, "wait: {reason}"),
            StartDecision::RetryJoin(reason) => write!(f, "wait: {reason}"),
            StartDecision::RefuseJoin(reason) => write!(f, "refuse to join: {reason}"),
        }
    }
}

/// Reason why a member waits instead of starting. A `Vec<String>` field lists the members of the primary component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitReason {
    /// There are several primary components, and joining any of them would take a side. Holds the members of each.
    SplitBrain(Vec<Vec<String>>),
    /// No member of the primary component is Synced yet, so there is no donor.
    NoSyncedMember(Vec<String>),
    /// Every possible donor runs this MariaDB series, which is newer than the joiner's.
    DonorsOnNewerSeries(ReleaseSeries),
    DonorsBlocked(BlockedDonors),
    /// An SST could come only from these members, whose data is known to differ.
    DonorsDiffer(Vec<String>),
    /// An unfinished repair allows only one donor, which cannot send an SST now.
    RepairSourceUnusable(RepairSourceUnusable),
    /// Every possible donor is blocked by its full disk. See [`super::full_disks`].
    DonorDisksFull(Vec<String>),
    QuorumAtRisk(QuorumAtRisk),
    /// The primary component is at exactly this member's seqno, so Galera would send no IST and no certification index.
    NoCertIndex(Vec<String>),
    /// The members of the primary component have not recorded the cluster's first epoch yet.
    FirstEpochNotRecorded(Vec<String>),
    /// This member is running without quorum, and Galera will merge it into the primary component once it reconnects.
    AwaitingMerge(Vec<String>),
    NoPrimary(Box<NoPrimaryWaitDetails>),
    /// Maintenance mode is on, or has only just ended.
    Maintenance {
        blocked_by: BlockedByMaintenance,
        /// The decision that would apply without maintenance mode.
        deferred: Box<DecisionWithoutMaintenance>,
    },
}

/// Details of a wait while no primary component is reachable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoPrimaryWaitDetails {
    pub position_status: PositionStatus,
    pub reason: NoPrimaryReason,
    /// The reason why a first deploy or PC recovery is not possible, if one was considered.
    pub rejected_option: Option<RejectedStartOption>,
}

impl fmt::Display for NoPrimaryWaitDetails {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.position_status {
            PositionStatus::Empty => f.write_str("no primary component is reachable, and this member has no data"),
            position_status => write!(f, "no primary component is reachable; this member is at {position_status}"),
        }?;
        write!(f, "; {}", self.reason)?;
        self.rejected_option.as_ref().map_or(Ok(()), |rejected| write!(f, "; {rejected}"))
    }
}

/// Reason why a member does not bootstrap although no primary component is reachable.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoPrimaryReason {
    /// A bootstrap is proven safe, but an operator must start it.
    NeedsOperator(OperatorRequiredReason, BootstrapProof),
    /// The proof names another member, which will coordinate the bootstrap.
    PeerBootstraps(BootstrapProof),
    /// The bootstrap is delayed by a condition that clears on its own.
    Transient(BootstrapWaitReason),
    /// No bootstrap is proven safe. Holds the refusal, and the name and position of each reachable peer.
    NoProof(BootstrapRefused, Vec<(String, PositionStatus)>),
}

impl fmt::Display for NoPrimaryReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoPrimaryReason::NeedsOperator(reason, proof) => {
                let command = errand_command("bootstrap", proof.member());
                write!(f, "{reason}, so an operator must start the bootstrap: {command} ({proof})")
            }
            NoPrimaryReason::PeerBootstraps(proof) => {
                write!(f, "{} will bootstrap the cluster ({proof})", proof.member())
            }
            NoPrimaryReason::Transient(reason) => reason.fmt(f),
            NoPrimaryReason::NoProof(refusal, others) => {
                refusal.fmt(f)?;
                let others: Vec<String> = others.iter().map(|(name, at)| format!("{name} {at}")).collect();
                if others.is_empty() { Ok(()) } else { write!(f, "; reachable: {}", others.join(", ")) }
            }
        }
    }
}

/// A way to start without a coordinated bootstrap, and the reason why it was rejected.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum RejectedStartOption {
    #[displaydoc("{0}")]
    FirstDeploy(BootstrapRefused),
    #[displaydoc("{0}")]
    PcRecovery(PcRecoveryBlocked),
}

/// Reason why a bootstrap that is proven safe still needs an operator to start it.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum OperatorRequiredReason {
    /// The `auto_recovery` property is set to `errand`.
    #[displaydoc("auto_recovery is `errand`")]
    AutoRecoveryDisabled,
    /// The named bootstrap candidate has no epoch history, so it may have missed a later bootstrap.
    #[displaydoc("{0} has data but no epoch history (its member state was lost, or it is new to this release)")]
    NoEpochHistory(String),
}

/// The decision that would apply if maintenance mode were off.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DecisionWithoutMaintenance {
    Stopped(StartDecision),
    NonPrimary(NonPrimaryDecision),
}

impl fmt::Display for DecisionWithoutMaintenance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecisionWithoutMaintenance::Stopped(StartDecision::Wait(wait))
            | DecisionWithoutMaintenance::NonPrimary(NonPrimaryDecision::Wait(wait)) => wait.fmt(f),
            DecisionWithoutMaintenance::Stopped(start) => start.fmt(f),
            DecisionWithoutMaintenance::NonPrimary(NonPrimaryDecision::Bootstrap(proof)) => {
                write!(f, "{} would bootstrap ({proof})", proof.member())
            }
            DecisionWithoutMaintenance::NonPrimary(NonPrimaryDecision::Restart(others)) => {
                write!(f, "this mariadbd would be stopped: {others}")
            }
        }
    }
}

impl WaitReason {
    /// Returns the bootstrap refusal if the member is waiting for lack of a proof, in which case an operator may force
    /// a bootstrap.
    pub fn bootstrap_refusal(&self) -> Option<&BootstrapRefused> {
        match self {
            WaitReason::NoPrimary(no_primary) => match &no_primary.reason {
                NoPrimaryReason::NoProof(refusal, _) => Some(refusal),
                _ => None,
            },
            WaitReason::Maintenance { deferred, .. } => match &**deferred {
                DecisionWithoutMaintenance::Stopped(StartDecision::Wait(wait))
                | DecisionWithoutMaintenance::NonPrimary(NonPrimaryDecision::Wait(wait)) => wait.bootstrap_refusal(),
                _ => None,
            },
            _ => None,
        }
    }
}

impl fmt::Display for WaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WaitReason::SplitBrain(sides) => BootstrapRefused::SplitBrain(sides.clone()).fmt(f),
            WaitReason::NoSyncedMember(members) => {
                write!(f, "{} is primary, but has no Synced member to be a donor yet", format_names(members))
            }
            WaitReason::DonorsOnNewerSeries(series) => write!(
                f,
                "all donors run MariaDB {series}, but this member runs an older series and cannot use their data. \
                 Deploy MariaDB {series} to this member too"
            ),
            WaitReason::DonorsBlocked(blocked) => blocked.fmt(f),
            WaitReason::DonorsDiffer(members) => write!(
                f,
                "this member needs an SST, but the data of {} is known to differ. Start a member that has the correct \
                 data, or confirm a donor with `galera-ctl repair --from MEMBER` on this VM",
                format_names(members)
            ),
            WaitReason::RepairSourceUnusable(reason) => write!(
                f,
                "{reason}. If that does not change, run `galera-ctl repair` with another source or with `--cancel`"
            ),
            WaitReason::DonorDisksFull(members) => write!(
                f,
                "there is no donor, because the persistent disk of {} is full. Free space there, or deploy larger disks",
                format_names(members)
            ),
            WaitReason::QuorumAtRisk(at_risk) => at_risk.fmt(f),
            WaitReason::NoCertIndex(members) => write!(
                f,
                "the primary component of {} has applied nothing beyond this member's position; this member joins \
                 after the next view change or commit",
                format_names(members)
            ),
            WaitReason::FirstEpochNotRecorded(members) => {
                write!(f, "{} is primary, but has not recorded the cluster's first epoch yet", format_names(members))
            }
            WaitReason::AwaitingMerge(members) => {
                write!(f, "{} is primary, and this member rejoins once it reconnects", format_names(members))
            }
            WaitReason::NoPrimary(wait) => wait.fmt(f),
            WaitReason::Maintenance { blocked_by, deferred } => write!(f, "{blocked_by}; otherwise: {deferred}"),
        }
    }
}

/// Decides how the stopped member `me` should start. In maintenance mode the member waits, and the wait reason carries
/// the decision that would otherwise apply.
pub fn decide_start(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> StartDecision {
    match maintenance_block_reason(MaintenanceGatedAction::Start, own, others) {
        None => decide_start_ignoring_maintenance(cluster, auto_recovery, me, own, others),
        Some(blocked_by) => match decide_start_ignoring_maintenance(
            cluster,
            auto_recovery,
            me,
            &copy_with_maintenance_off(own),
            &copy_peers_with_maintenance_off(others),
        ) {
            refusal @ StartDecision::RefuseJoin(_) => refusal,
            decision => StartDecision::Wait(WaitReason::Maintenance {
                blocked_by,
                deferred: Box::new(DecisionWithoutMaintenance::Stopped(decision)),
            }),
        },
    }
}

/// Returns a reason to wait if no member of the primary component can be this member's donor.
pub fn donor_wait_reason(own: &Observation, allowed: &JoinAllowed, others: &[PeerStatus]) -> Option<WaitReason> {
    if let Some(source) = &own.member_state.join.repair_source {
        return check_repair_source(own, others, source).err().map(WaitReason::RepairSourceUnusable);
    }
    let series = own.member.mariadb_series;
    match (series_required_by_donors(series, others), select_donors(series, others)) {
        (Some(required), _) => Some(WaitReason::DonorsOnNewerSeries(required)),
        (None, DonorSelection::AllBlocked(blocked)) => Some(WaitReason::DonorsBlocked(blocked)),
        (None, selection) => {
            let position = if let JoinAllowed::Behind { position } = allowed { Some(*position) } else { None };
            find_only_differing_donors(&selection, position, others).map(WaitReason::DonorsDiffer)
        }
    }
}

/// Evaluates the start options in the order given in the module documentation, and returns the first that applies.
fn decide_start_ignoring_maintenance(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> StartDecision {
    match find_primary_components(others.iter().filter_map(PeerStatus::observation)) {
        PrimaryComponents::Split(sides) => {
            return StartDecision::Wait(WaitReason::SplitBrain(sides.into_iter().map(|p| p.members).collect()));
        }
        // If a primary component exists, join it or wait. Never bootstrap.
        PrimaryComponents::One(primary) if primary.synced_members.is_empty() => {
            return StartDecision::Wait(WaitReason::NoSyncedMember(primary.members));
        }
        PrimaryComponents::One(primary) => {
            if let Some(at_risk) = primary.quorum_at_risk(others, |name| cluster.member(name).is_some()) {
                return StartDecision::Wait(WaitReason::QuorumAtRisk(at_risk));
            }
            if let Some(donors) = find_donors_blocked_by_full_disk(others) {
                return StartDecision::Wait(WaitReason::DonorDisksFull(donors));
            }
            if primary.awaits_first_epoch {
                return StartDecision::Wait(WaitReason::FirstEpochNotRecorded(primary.members));
            }
            return match check_join(&own.position_status, &own.member_state, &primary) {
                Ok(JoinAllowed::Behind { position }) if primary.would_skip_cert_index(position) => {
                    StartDecision::Wait(WaitReason::NoCertIndex(primary.members))
                }
                Ok(reason) => match donor_wait_reason(own, &reason, others) {
                    Some(wait) => StartDecision::Wait(wait),
                    None => StartDecision::Join {
                        reason,
                        members: primary.members,
                        epochs: primary.epochs,
                        position: own.position_status.position(),
                    },
                },
                Err(error) if error.is_transient() => StartDecision::RetryJoin(error),
                Err(refusal) => StartDecision::RefuseJoin(refusal),
            };
        }
        PrimaryComponents::None => {}
    }
    // Without a primary component, prefer PC recovery: it is cheapest.
    let pc_recovery = check_pc_recovery(cluster, own, others);
    if let PcRecoveryDecision::Ready { members } = pc_recovery {
        return StartDecision::PcRecovery { members };
    }
    // If no member has data, BOSH's bootstrap instance creates the cluster.
    let first_deploy_refusal = match prove_first_deploy(me, own, others) {
        Ok(proof) => return StartDecision::FirstDeploy(proof),
        Err(error) => error,
    };
    match decide_without_primary(cluster, auto_recovery, me, own, others) {
        NonPrimaryDecision::Bootstrap(proof) => StartDecision::Coordinate(proof),
        // A restart applies only to a running server, and this member is stopped.
        NonPrimaryDecision::Restart(CannotMerge::PrimaryInNewGroup(members) | CannotMerge::GroupClosed(members)) => {
            StartDecision::Wait(WaitReason::AwaitingMerge(members))
        }
        NonPrimaryDecision::Restart(CannotMerge::PeerLeftVote(AbandonedVote { peer, .. })) => {
            StartDecision::Wait(WaitReason::AwaitingMerge(vec![peer]))
        }
        NonPrimaryDecision::Wait(WaitReason::NoPrimary(no_primary)) => {
            let already_reported =
                matches!(&no_primary.reason, NoPrimaryReason::NoProof(error, _) if *error == first_deploy_refusal);
            let rejected_option = match pc_recovery {
                _ if own.position_status == PositionStatus::Empty => {
                    (!already_reported).then_some(RejectedStartOption::FirstDeploy(first_deploy_refusal))
                }
                PcRecoveryDecision::Blocked(reason) => Some(RejectedStartOption::PcRecovery(reason)),
                PcRecoveryDecision::NoSavedView | PcRecoveryDecision::Ready { .. } => None,
            };
            StartDecision::Wait(WaitReason::NoPrimary(Box::new(NoPrimaryWaitDetails {
                rejected_option,
                ..*no_primary
            })))
        }
        NonPrimaryDecision::Wait(wait) => StartDecision::Wait(wait),
    }
}

/// The automatic action for a member that is not in a primary component.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NonPrimaryDecision {
    /// Coordinate a bootstrap, because the proof names this member.
    Bootstrap(BootstrapProof),
    /// Stop the non-primary `mariadbd` and decide again.
    Restart(CannotMerge),
    Wait(WaitReason),
}

/// The reason why a running `mariadbd` will never be in a primary component again.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CannotMerge {
    /// These members formed a primary component under a new group name, which Galera will not let this process join.
    PrimaryInNewGroup(Vec<String>),
    /// These members have continued, and Galera has closed this server's connection to them.
    GroupClosed(Vec<String>),
    PeerLeftVote(AbandonedVote),
}

impl CannotMerge {
    /// Returns whether the restart is for a server that waits for votes. One that is still running its statement leaves
    /// by itself afterwards.
    pub fn ends_wait_for_votes(&self) -> bool {
        !matches!(self, CannotMerge::PrimaryInNewGroup(_))
    }
}

impl fmt::Display for CannotMerge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CannotMerge::PrimaryInNewGroup(members) => {
                let members = format_names(members);
                write!(f, "{members} formed a primary component without this member, under a new group name")
            }
            CannotMerge::GroupClosed(members) => {
                write!(f, "a vote cannot finish, because Galera has closed its connection to {}", format_names(members))
            }
            CannotMerge::PeerLeftVote(AbandonedVote { peer, .. }) => {
                write!(f, "the vote on a failed DDL statement cannot finish, because {peer} has left it")
            }
        }
    }
}

/// Decides what the member `me` does while it is stopped or running without quorum.
///
/// Among members that see the same facts, only the one named by the proof bootstraps. In maintenance mode none does.
pub fn decide_without_primary(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> NonPrimaryDecision {
    let decision = decide_without_primary_ignoring_maintenance(cluster, auto_recovery, me, own, others);
    let action = if matches!(decision, NonPrimaryDecision::Restart(_)) {
        MaintenanceGatedAction::AbortStart
    } else {
        MaintenanceGatedAction::Bootstrap
    };
    let Some(blocked_by) = maintenance_block_reason(action, own, others) else { return decision };
    let deferred = decide_without_primary_ignoring_maintenance(
        cluster,
        auto_recovery,
        me,
        &copy_with_maintenance_off(own),
        &copy_peers_with_maintenance_off(others),
    );
    NonPrimaryDecision::Wait(WaitReason::Maintenance {
        blocked_by,
        deferred: Box::new(DecisionWithoutMaintenance::NonPrimary(deferred)),
    })
}

fn no_primary_wait(own: &Observation, reason: NoPrimaryReason) -> WaitReason {
    WaitReason::NoPrimary(Box::new(NoPrimaryWaitDetails {
        position_status: own.position_status.clone(),
        reason,
        rejected_option: None,
    }))
}

fn decide_without_primary_ignoring_maintenance(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> NonPrimaryDecision {
    let peers: Vec<PeerStatus> =
        others.iter().cloned().chain([PeerStatus::from_observation(me, own.clone())]).collect();
    let reason = match plan_bootstrap(cluster, &peers) {
        BootstrapPlan::Bootstrap(proof) => match operator_required_reason(auto_recovery, &peers, &proof) {
            Some(operator_reason) => NoPrimaryReason::NeedsOperator(operator_reason, proof),
            None if proof.member() == me.name => return NonPrimaryDecision::Bootstrap(proof),
            None => NoPrimaryReason::PeerBootstraps(proof),
        },
        BootstrapPlan::Wait(wait_reason) => match find_abandoned_vote(own, others) {
            Some(vote) => return NonPrimaryDecision::Restart(CannotMerge::PeerLeftVote(vote)),
            None => NoPrimaryReason::Transient(wait_reason),
        },
        BootstrapPlan::Refuse(refusal) => NoPrimaryReason::NoProof(refusal, peer_positions(others)),
        // A member that was removed for a stall stays out until its agent ends the isolation.
        BootstrapPlan::PrimaryExists { primary, .. }
            if own.process.is_some()
                && !own.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_self_isolated)
                && primary.epochs.group_name() != own.member_state.epoch_history.group_name() =>
        {
            return NonPrimaryDecision::Restart(CannotMerge::PrimaryInNewGroup(primary.members));
        }
        BootstrapPlan::PrimaryExists { primary, .. } if has_missed_vote_result(own, &primary) => {
            return NonPrimaryDecision::Restart(CannotMerge::GroupClosed(primary.members));
        }
        // Only a running member gets here: for a stopped one, `decide_start` has already handled a primary component.
        BootstrapPlan::Healthy(primary) | BootstrapPlan::PrimaryExists { primary, .. } => {
            return NonPrimaryDecision::Wait(WaitReason::AwaitingMerge(primary.members));
        }
    };
    NonPrimaryDecision::Wait(no_primary_wait(own, reason))
}

/// Returns the reason why an operator must start a proven bootstrap, or `None` if it may run automatically.
pub fn operator_required_reason(
    auto_recovery: AutoRecovery,
    peers: &[PeerStatus],
    proof: &BootstrapProof,
) -> Option<OperatorRequiredReason> {
    if auto_recovery == AutoRecovery::Errand && !is_sole_member_restarting(peers, proof.member()) {
        return Some(OperatorRequiredReason::AutoRecoveryDisabled);
    }
    lacks_epoch_history(peers, proof.member())
        .then(|| OperatorRequiredReason::NoEpochHistory(proof.member().to_owned()))
}

/// Returns true if the named member stopped cleanly after all its peers were deleted. Drain lets BOSH restart such a
/// member in the middle of a deploy, which blocks errands, so `auto_recovery: errand` must not keep it down.
fn is_sole_member_restarting(peers: &[PeerStatus], name: &str) -> bool {
    let configured: Vec<Member> = peers.iter().map(|peer| peer.member.clone()).collect();
    peers.iter().filter_map(PeerStatus::observation).find(|o| o.member.name == name).is_some_and(|o| {
        let state = &o.member_state;
        state.last_view.last_to_leave_position.is_some_and(|position| o.position_status.position() == Some(position))
            && state.has_no_remaining_peers(&o.member.id, &configured)
    })
}

/// Returns true if the named member is reachable and has no epoch history, so it cannot tell whether it was in the
/// latest epoch.
fn lacks_epoch_history(peers: &[PeerStatus], name: &str) -> bool {
    let observation = peers.iter().filter_map(PeerStatus::observation).find(|o| o.member.name == name);
    observation.is_some_and(|o| o.member_state.epoch_history.is_empty())
}

fn peer_positions(others: &[PeerStatus]) -> Vec<(String, PositionStatus)> {
    others
        .iter()
        .filter_map(PeerStatus::observation)
        .map(|o| (o.member.name.clone(), o.position_status.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::*;

    mod without_primary;

    // Covers: G7, G8, G10, H12
    #[test]
    fn start_decision_prefers_join_then_pc_recovery_then_bootstrap() {
        let joining =
            primary_member(0, 9, &[0]).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining);
        let non_primary =
            primary_member(0, 9, &[0]).with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
        let known = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0)]));
        let recovering_position = |n| running(n, 9).with(|o| o.process.as_mut().unwrap().is_offline_run = true);
        let with_pair_view = |n| down_member(n, 9).with_saved_view(saved_view(n, 7, &[0, 1]));
        let saved = |n| down_member(n, 9).with_saved_view(saved_view(n, 6, &[0, 1, 2]));
        let rows = [
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0])), unreachable_peer(2)],
                "join mysql/0",
                "a primary exists",
            ),
            (
                1,
                empty_member(1),
                vec![reachable(primary_member(0, 9, &[0])), unreachable_peer(2)],
                "join mysql/0",
                "a fresh member",
            ),
            (
                1,
                down_member(1, 9).with_mariadb_11_8(),
                vec![reachable(primary_member(0, 9, &[0])), unreachable_peer(2)],
                "join mysql/0",
                "upgrading to a newer series",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0]).with_mariadb_11_8()), unreachable_peer(2)],
                "wait: all donors run MariaDB 11.8",
                "every donor runs a newer series",
            ),
            (
                1,
                down_member(1, 9),
                vec![
                    reachable(primary_member(0, 9, &[0]).with(|o| o.write_stall = Some(Default::default()))),
                    unreachable_peer(2),
                ],
                "wait: no member can be a donor: mysql/0: writes are stalled",
                "the only donor is blocked",
            ),
            (
                1,
                down_member(1, 9),
                vec![
                    reachable(primary_member(0, 9, &[0, 2]).with_mariadb_11_8()),
                    reachable(primary_member(2, 9, &[0, 2])),
                ],
                "join mysql/0",
                "one donor runs the same series",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(down_member(2, 9))],
                "wait: mysql/0 still counts 3 members",
                "two were killed, and the third has not noticed",
            ),
            (
                1,
                down_member(1, 9),
                vec![
                    reachable(primary_member(0, 9, &[0, 1, 2])),
                    reachable(running(2, 9).with(|o| o.process_uptime_secs = Some(1))),
                ],
                "wait: mysql/0 still counts 3 members",
                "two were killed, and one has just restarted",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(recovering_position(2))],
                "wait: mysql/0 still counts 3 members",
                "two were killed, and one is recovering its position",
            ),
            (
                1,
                down_member(1, 9),
                vec![
                    reachable(primary_member(0, 10, &[0, 1, 2])),
                    reachable(running(2, 9).with(|o| o.process_uptime_secs = Some(60))),
                ],
                "join mysql/0",
                "the third member is receiving a state transfer",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 10, &[0, 1, 2])), unreachable_peer(2)],
                "join mysql/0",
                "the unreachable member may be in the component",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(primary_member(2, 10, &[0, 1, 2]))],
                "join mysql/0",
                "only this member was killed",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(primary_member(2, 7, &[0, 1, 2]))],
                "wait: the primary component of mysql/0, mysql/2 has applied nothing beyond",
                "nothing was committed since the crash, so it would get no certification index",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(primary_member(2, 9, &[0, 1, 2]))],
                "has applied nothing beyond",
                "a write may wait in flow control for this member",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 2])), reachable(primary_member(2, 7, &[0, 2]))],
                "has applied nothing beyond",
                "its disk is a copy of mysql/0's, and mysql/2 may send a conflicting write",
            ),
            (
                1,
                down_member(1, 12),
                vec![reachable(primary_member(0, 9, &[0]).with_all_applied()), unreachable_peer(2)],
                "refuse to join: AheadOfCluster",
                "it is ahead",
            ),
            (
                1,
                down_member(1, 12),
                vec![reachable(primary_member(0, 9, &[0])), unreachable_peer(2)],
                "wait: this member is at",
                "A2: the cluster may have the rest queued",
            ),
            (
                1,
                down_member(1, 9).with_state_uuid(5),
                vec![reachable(primary_member(0, 9, &[0]))],
                "refuse to join: JoinRefused",
                "another cluster's data",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(joining), unreachable_peer(2)],
                "wait: mysql/0 is primary, but has no Synced member",
                "the primary component is still starting",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(2, 9, &[2]))],
                "wait: SplitBrain",
                "split brain",
            ),
            (0, saved(0), vec![reachable(saved(1)), reachable(saved(2))], "PC recovery: mysql/0", "all are back"),
            (
                0,
                empty_member(0),
                vec![reachable(empty_member(1)), reachable(empty_member(2))],
                "bootstrap: FirstDeploy",
                "first deploy",
            ),
            (
                0,
                empty_member(0),
                vec![refusing_peer(1), refusing_peer(2)],
                "MembersUnreachable: mysql/1",
                "BOSH has not started the others yet",
            ),
            (
                1,
                known(1, 9),
                vec![reachable(known(0, 8)), reachable(known(2, 9))],
                "bootstrap: EveryMemberSeen",
                "power loss: the most advanced member",
            ),
            (
                1,
                down_member(1, 10).with_member_state(Default::default()),
                vec![reachable(known(0, 8)), reachable(known(2, 9))],
                "has data but no epoch history",
                "the member state is lost, so no automatic bootstrap",
            ),
            (
                0,
                known(0, 8),
                vec![reachable(known(1, 9)), reachable(known(2, 9))],
                "mysql/1 will bootstrap the cluster",
                "power loss: the others wait for it",
            ),
            (
                2,
                down_member(2, 9),
                vec![reachable(with_pair_view(0)), reachable(with_pair_view(1))],
                "mysql/0, mysql/1 are in PC recovery",
                "the two members of the newest view are back",
            ),
            (
                2,
                down_member(2, 9),
                vec![unreachable_peer(0), unreachable_peer(1)],
                "MembersUnreachable: mysql/0",
                "a stale member starts first and waits",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(non_primary), unreachable_peer(2)],
                "wait: no primary",
                "a peer is running without quorum",
            ),
            (
                0,
                empty_member(0),
                vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))],
                "wait: no primary component is reachable, and this member has no data",
                "a new disk",
            ),
        ];
        check_all_rows(rows, |(me, own, others, expected, case)| {
            let actual =
                decide_start(&cluster_of_size(3), AutoRecovery::Provable, &member(me), &own, &others).to_string();
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    // Joining stays automatic, but a bootstrap needs the errand.
    // Covers: H16, S17
    #[test]
    fn auto_recovery_errand_leaves_bootstrap_to_the_operator() {
        let known = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0)]));
        let others = [reachable(known(0, 8)), reachable(known(2, 8))];
        let actual =
            decide_start(&cluster_of_size(3), AutoRecovery::Errand, &member(1), &known(1, 9), &others).to_string();
        assert!(
            actual.starts_with("wait")
                && actual.contains("bosh run-errand bootstrap --instance mysql/1 (EveryMemberSeen"),
            "{actual}"
        );
    }

    #[test]
    fn sole_member_restarts_automatically_despite_auto_recovery_errand() {
        let after_departure = |own: Observation, departed: [u32; 2], deleted| {
            own.with(|o| {
                o.member_state.peers.known_members = known_members(&[0, departed[0], departed[1]]);
                departed.iter().for_each(|n| o.member_state.record_peer_departure(&member(*n).name, deleted));
            })
        };
        let stopped = || down_member(0, 9).safe_to_bootstrap();
        let new_vms = || [refusing_peer(1), refusing_peer(2)];
        let stopped_peers = || [reachable(down_member(1, 8)), reachable(down_member(2, 8))];
        let crashed = down_member(0, 9).with_saved_view(saved_view(0, 7, &[0])).caught_up_with_view();
        let rows = [
            (after_departure(stopped(), [7, 8], true), new_vms(), true, "the peers were replaced"),
            (after_departure(stopped(), [1, 2], false), stopped_peers(), false, "the peers are only stopped"),
            (after_departure(crashed, [7, 8], true), new_vms(), false, "the sole member crashed"),
        ];
        check_all_rows(rows, |(own, others, expected, case)| {
            let actual = decide_start(&cluster_of_size(3), AutoRecovery::Errand, &member(0), &own, &others);
            assert_eq!(matches!(actual, StartDecision::Coordinate(_)), expected, "{case}: {actual}");
        });
    }
}
