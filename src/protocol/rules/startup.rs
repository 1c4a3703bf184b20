//! How should this member start? Puts together the three answers: join, restore, bootstrap.

use std::fmt;

use galera::position::Position;
use galera::release_series::ReleaseSeries;

use super::bootstrap::plan::{BootstrapPlan, BootstrapWaitReason, plan_bootstrap};
use super::bootstrap::{BootstrapProof, BootstrapRefused, prove_first_deploy};
use super::donors::required_newer_series;
use super::join::{JoinAllowed, JoinRefused, check_join};
use super::pc_recovery::{PcRecoveryBlocked, PcRecoveryDecision, check_pc_recovery};
use super::primary_component::{PrimaryComponent, PrimaryComponents, QuorumAtRisk, find_primary_components};
use crate::format::format_names;
use crate::maintenance::{
    BlockedByMaintenance, GatedAction, maintenance_blocks, peers_without_maintenance, without_maintenance,
};
use crate::state::BootstrapIntent;
use crate::types::auto_recovery::AutoRecovery;
use crate::types::epoch::EpochHistory;
use crate::types::member::{ClusterTopology, Member};
use crate::types::observation::{Observation, PeerStatus};
use crate::types::position_status::PositionStatus;

/// What a stopped member should do now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StartDecision {
    /// Join the primary component.
    Join {
        /// Why that discards nothing.
        reason: JoinAllowed,
        /// Who is in the component.
        members: Vec<String>,
        /// Its lineage, to be remembered with the join.
        epochs: EpochHistory,
        /// Where this member stands.
        position: Option<Position>,
    },
    /// Be primary together with the member that begins, by the order that holds both.
    JoinJointBootstrap(Box<BootstrapIntent>),
    /// Start with the saved view, together with the members named.
    PcRecovery {
        /// The members of the view.
        members: Vec<String>,
        /// Whether Galera is given new names for them.
        use_new_uuids: bool,
    },
    /// Begin the very first cluster.
    FirstDeploy(BootstrapProof),
    /// Bring the cluster back from here: hold the others, look again, and begin.
    Coordinate(BootstrapProof),
    /// Wait, and for what.
    Wait(WaitReason),
    /// Do not join yet; that ends by itself.
    RetryJoin(JoinRefused),
    /// Do not join; a person must decide.
    RefuseJoin(JoinRefused),
}

impl StartDecision {
    /// Whether it starts nothing.
    pub fn is_noop(&self) -> bool {
        matches!(self, StartDecision::Wait(_) | StartDecision::RetryJoin(_) | StartDecision::RefuseJoin(_))
    }

    /// Whether a member that is held may do it. Under an order it does only what that let it do, its join; a bootstrap
    /// by order comes another way.
    pub fn is_allowed_by_fence(&self, fenced: bool) -> bool {
        !fenced || self.is_noop() || matches!(self, StartDecision::Join { .. } | StartDecision::JoinJointBootstrap(_))
    }
}

impl fmt::Display for StartDecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StartDecision::Join { reason, members, .. } => write!(f, "join {}: {reason}", format_names(members)),
            StartDecision::JoinJointBootstrap(intent) => {
                write!(f, "be primary together with {}", intent.bootstrap_member.name)
            }
            StartDecision::PcRecovery { members, .. } => {
                write!(f, "restore the saved view together: {} are back with the same view", format_names(members))
            }
            StartDecision::FirstDeploy(proof) | StartDecision::Coordinate(proof) => write!(f, "bootstrap: {proof}"),
            StartDecision::Wait(reason) => write!(f, "wait: {reason}"),
            StartDecision::RetryJoin(reason) => write!(f, "wait: {reason}"),
            StartDecision::RefuseJoin(reason) => write!(f, "refuse to join: {reason}"),
        }
    }
}

/// For what a member waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WaitReason {
    /// There are several primary components: whichever it joined, it would take part in the fork.
    SplitBrain(Vec<Vec<String>>),
    /// These are primary, and none of them is Synced yet to give its state.
    NoSyncedMember(Vec<String>),
    /// All that could give their state are of this series, and this member is of an earlier one.
    DonorsOnNewerSeries(ReleaseSeries),
    /// The primary component is about to lose its quorum.
    QuorumAtRisk(QuorumAtRisk),
    /// These are primary at this member's very position, so Galera would give it no certification index.
    NoCertIndex(Vec<String>),
    /// These are primary, and have not written down yet how their cluster began.
    FirstEpochNotRecorded(Vec<String>),
    /// These are primary, and Galera takes this member in, which lives, as soon as it reaches them.
    AwaitingMerge(Vec<String>),
    /// No member is primary.
    NoPrimary(Box<NoPrimaryWait>),
    /// Maintenance is on, or was a moment ago.
    Maintenance {
        /// What keeps it from that.
        blocked_by: BlockedByMaintenance,
        /// What would be done without it.
        deferred: Box<DeferredDecision>,
    },
}

/// A member waits, and no member is primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoPrimaryWait {
    /// Where this member stands.
    pub position_status: PositionStatus,
    /// What is waited for.
    pub reason: NoPrimaryReason,
    /// Why there is no cheaper way.
    pub rejected_option: Option<RejectedStartOption>,
}

impl fmt::Display for NoPrimaryWait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.position_status {
            PositionStatus::Empty => f.write_str("no primary component is reachable, and this member has no data"),
            position_status => write!(f, "no primary component is reachable; this member stands at {position_status}"),
        }?;
        write!(f, "; {}", self.reason)?;
        self.rejected_option.as_ref().map_or(Ok(()), |rejected| write!(f, "; {rejected}"))
    }
}

/// What is waited for where no member is primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoPrimaryReason {
    /// It is proven from where, and a person decides when.
    NeedsOperator(OperatorRequiredReason, BootstrapProof),
    /// Another member brings the cluster back.
    PeerBootstraps(BootstrapProof),
    /// Something ends by itself.
    Transient(BootstrapWaitReason),
    /// Nothing is proven. Where the others stand that are seen.
    NoProof(BootstrapRefused, Vec<(String, PositionStatus)>),
}

impl fmt::Display for NoPrimaryReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoPrimaryReason::NeedsOperator(reason, proof) => {
                write!(f, "{reason}, so a person decides when: bosh run-errand bootstrap ({proof})")
            }
            NoPrimaryReason::PeerBootstraps(proof) => write!(f, "{} brings the cluster back ({proof})", proof.member()),
            NoPrimaryReason::Transient(operation) => operation.fmt(f),
            NoPrimaryReason::NoProof(refusal, others) => {
                refusal.fmt(f)?;
                let others: Vec<String> = others.iter().map(|(name, at)| format!("{name} {at}")).collect();
                if others.is_empty() { Ok(()) } else { write!(f, "; reachable: {}", others.join(", ")) }
            }
        }
    }
}

/// Why there is no cheaper way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RejectedStartOption {
    /// It is no first deploy, or not this member's.
    FirstDeploy(BootstrapRefused),
    /// The saved view is not restored.
    PcRecovery(PcRecoveryBlocked),
}

impl fmt::Display for RejectedStartOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            RejectedStartOption::FirstDeploy(refusal) => refusal.fmt(f),
            RejectedStartOption::PcRecovery(reason) => reason.fmt(f),
        }
    }
}

/// Why a person decides when to begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OperatorRequiredReason {
    /// Property `auto_recovery` says so.
    AutoRecoveryDisabled,
    /// This member is to begin, and remembers no incarnation of the cluster.
    NoEpochHistory(String),
}

impl fmt::Display for OperatorRequiredReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OperatorRequiredReason::AutoRecoveryDisabled => f.write_str("auto_recovery is `errand`"),
            OperatorRequiredReason::NoEpochHistory(name) => write!(
                f,
                "{name} has data and remembers no incarnation of the cluster (its memory is lost, or it is new to this \
                 release)"
            ),
        }
    }
}

/// What would be done without maintenance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeferredDecision {
    /// By a member that is down.
    Stopped(StartDecision),
    /// By one that lives without quorum.
    NonPrimary(NonPrimaryDecision),
}

impl fmt::Display for DeferredDecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DeferredDecision::Stopped(StartDecision::Wait(wait))
            | DeferredDecision::NonPrimary(NonPrimaryDecision::Wait(wait)) => wait.fmt(f),
            DeferredDecision::Stopped(start) => start.fmt(f),
            DeferredDecision::NonPrimary(NonPrimaryDecision::Bootstrap(proof)) => {
                write!(f, "{} would bootstrap ({proof})", proof.member())
            }
            DeferredDecision::NonPrimary(NonPrimaryDecision::Restart(others)) => {
                write!(f, "this mariadbd would be stopped: {others}")
            }
        }
    }
}

impl WaitReason {
    /// Why nothing is proven, where that is what keeps the cluster down: a person may decide then.
    pub fn bootstrap_refusal(&self) -> Option<&BootstrapRefused> {
        match self {
            WaitReason::NoPrimary(no_primary) => match &no_primary.reason {
                NoPrimaryReason::NoProof(refusal, _) => Some(refusal),
                _ => None,
            },
            WaitReason::Maintenance { deferred, .. } => match &**deferred {
                DeferredDecision::Stopped(StartDecision::Wait(wait))
                | DeferredDecision::NonPrimary(NonPrimaryDecision::Wait(wait)) => wait.bootstrap_refusal(),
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
                write!(f, "{} is primary, and no member of it is Synced yet to be a donor", format_names(members))
            }
            WaitReason::DonorsOnNewerSeries(series) => write!(
                f,
                "all donors run MariaDB {series}, and this member has an earlier series. It cannot take their data. \
                 Deploy MariaDB {series} to this member too"
            ),
            WaitReason::QuorumAtRisk(at_risk) => at_risk.fmt(f),
            WaitReason::NoCertIndex(members) => write!(
                f,
                "the primary component of {} has applied nothing beyond this member's position; this member joins \
                 after the next view change or commit",
                format_names(members)
            ),
            WaitReason::FirstEpochNotRecorded(members) => {
                write!(
                    f,
                    "{} is primary, and has not recorded yet how its cluster was bootstrapped",
                    format_names(members)
                )
            }
            WaitReason::AwaitingMerge(members) => {
                write!(f, "{} is primary, and Galera takes this member in once it reaches that", format_names(members))
            }
            WaitReason::NoPrimary(wait) => wait.fmt(f),
            WaitReason::Maintenance { blocked_by, deferred } => write!(f, "{blocked_by}; otherwise: {deferred}"),
        }
    }
}

/// Decides for the stopped member `me`. In maintenance it waits, and says what it would do otherwise.
pub fn decide_start(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> StartDecision {
    match maintenance_blocks(GatedAction::Start, own, others) {
        None => decide_start_ignoring_maintenance(cluster, auto_recovery, me, own, others),
        Some(blocked_by) => match decide_start_ignoring_maintenance(
            cluster,
            auto_recovery,
            me,
            &without_maintenance(own),
            &peers_without_maintenance(others),
        ) {
            refusal @ StartDecision::RefuseJoin(_) => refusal,
            decision => StartDecision::Wait(WaitReason::Maintenance {
                blocked_by,
                deferred: Box::new(DeferredDecision::Stopped(decision)),
            }),
        },
    }
}

/// First match wins.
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
        // Somebody is primary: join it, never bootstrap (G7).
        PrimaryComponents::One(primary) if primary.synced_members.is_empty() => {
            return StartDecision::Wait(WaitReason::NoSyncedMember(primary.members));
        }
        PrimaryComponents::One(primary) => {
            if let Some(at_risk) = primary.quorum_at_risk(others, |name| cluster.member(name).is_some()) {
                return StartDecision::Wait(WaitReason::QuorumAtRisk(at_risk));
            }
            if primary.awaits_first_epoch {
                return StartDecision::Wait(WaitReason::FirstEpochNotRecorded(primary.members));
            }
            return match check_join(&own.position_status, &own.member_state, &primary) {
                Ok(JoinAllowed::Behind { position }) if primary.would_skip_cert_index(position) => {
                    StartDecision::Wait(WaitReason::NoCertIndex(primary.members))
                }
                Ok(reason) => match required_newer_series(own.member.mariadb_series, others) {
                    Some(series) => StartDecision::Wait(WaitReason::DonorsOnNewerSeries(series)),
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
    if let Some(intent) = joint_bootstrap_to_join(own) {
        return StartDecision::JoinJointBootstrap(Box::new(intent.clone()));
    }
    // Nobody is primary: the cheapest way that decides nothing about data is the saved view.
    let pc_recovery = check_pc_recovery(own, others);
    if let PcRecoveryDecision::Ready { members, use_new_uuids } = pc_recovery {
        return StartDecision::PcRecovery { members, use_new_uuids };
    }
    // Nobody has data: the designated member begins (Q17).
    let first_deploy_refusal = match prove_first_deploy(me, own, others) {
        Ok(proof) => return StartDecision::FirstDeploy(proof),
        Err(error) => error,
    };
    match decide_without_primary(cluster, auto_recovery, me, own, others) {
        NonPrimaryDecision::Bootstrap(proof) => StartDecision::Coordinate(proof),
        // Only one that lives is ended, and this one is down.
        NonPrimaryDecision::Restart(NewerPrimaryMembers(members)) => {
            StartDecision::Wait(WaitReason::AwaitingMerge(members))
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
            StartDecision::Wait(WaitReason::NoPrimary(Box::new(NoPrimaryWait { rejected_option, ..*no_primary })))
        }
        NonPrimaryDecision::Wait(wait) => StartDecision::Wait(wait),
    }
}

/// What this member begins together with another one, where the order that holds it says so and has let it join.
fn joint_bootstrap_to_join(own: &Observation) -> Option<&BootstrapIntent> {
    let operation_id = own.supervisor.status()?.fence.as_ref().filter(|fence| fence.start_allowed)?.operation_id;
    let is_for_operation =
        |a: &&BootstrapIntent| a.joint_bootstrap.as_ref().is_some_and(|joint| joint.operation_id == operation_id);
    let intent = own.member_state.bootstrap_intents.iter().find(is_for_operation)?;
    can_join_joint_bootstrap(own, intent).then_some(intent)
}

/// Whether this member may take part in what begins from the first moment: it has data, and could join that. It may be
/// behind: Galera takes the position of whoever is furthest, and where that one is lost before it gave its state, the
/// others have no primary component ("Failed to establish quorum", `gcs/src/gcs_state_msg.cpp`).
pub fn can_join_joint_bootstrap(own: &Observation, intent: &BootstrapIntent) -> bool {
    let Some(primary) = PrimaryComponent::from_bootstrap_intent(intent) else { return false };
    matches!(check_join(&own.position_status, &own.member_state, &primary), Ok(JoinAllowed::Behind { .. }))
}

/// What a member does by itself where nobody is primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NonPrimaryDecision {
    /// Bring the cluster back: this is the member, and this the proof.
    Bootstrap(BootstrapProof),
    /// End this life of `mariadbd`, which lives without quorum, and decide anew: others went on, in a group in which
    /// Galera does not let it in.
    Restart(NewerPrimaryMembers),
    /// Wait.
    Wait(WaitReason),
}

/// Members that went on without this one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewerPrimaryMembers(pub Vec<String>);

impl fmt::Display for NewerPrimaryMembers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} went on without this member, in a group of its own", format_names(&self.0))
    }
}

/// Decides for the member `me`, which is down, or lives without quorum. Of all members that evaluate the
/// same facts only one begins: the one that the proof names. In maintenance none does.
pub fn decide_without_primary(
    cluster: &ClusterTopology,
    auto_recovery: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> NonPrimaryDecision {
    let decision = decide_without_primary_ignoring_maintenance(cluster, auto_recovery, me, own, others);
    let action = if matches!(decision, NonPrimaryDecision::Restart(_)) {
        GatedAction::AbortStart
    } else {
        GatedAction::Bootstrap
    };
    let Some(blocked_by) = maintenance_blocks(action, own, others) else { return decision };
    let deferred = decide_without_primary_ignoring_maintenance(
        cluster,
        auto_recovery,
        me,
        &without_maintenance(own),
        &peers_without_maintenance(others),
    );
    NonPrimaryDecision::Wait(WaitReason::Maintenance {
        blocked_by,
        deferred: Box::new(DeferredDecision::NonPrimary(deferred)),
    })
}

fn no_primary_wait(own: &Observation, reason: NoPrimaryReason) -> WaitReason {
    WaitReason::NoPrimary(Box::new(NoPrimaryWait {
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
        BootstrapPlan::Wait(wait_reason) => NoPrimaryReason::Transient(wait_reason),
        BootstrapPlan::Refuse(refusal) => NoPrimaryReason::NoProof(refusal, peer_positions(others)),
        BootstrapPlan::PrimaryExists { primary, .. }
            if own.process.is_some() && primary.epochs.group_name() != own.member_state.epoch_history.group_name() =>
        {
            return NonPrimaryDecision::Restart(NewerPrimaryMembers(primary.members));
        }
        // Whoever is down has asked for the primary component before.
        BootstrapPlan::Healthy(primary) | BootstrapPlan::PrimaryExists { primary, .. } => {
            return NonPrimaryDecision::Wait(WaitReason::AwaitingMerge(primary.members));
        }
    };
    NonPrimaryDecision::Wait(no_primary_wait(own, reason))
}

/// Why a person decides when to begin, although it is proven from where.
pub fn operator_required_reason(
    auto_recovery: AutoRecovery,
    peers: &[PeerStatus],
    proof: &BootstrapProof,
) -> Option<OperatorRequiredReason> {
    if auto_recovery == AutoRecovery::Errand {
        return Some(OperatorRequiredReason::AutoRecoveryDisabled);
    }
    lacks_epoch_history(peers, proof.member())
        .then(|| OperatorRequiredReason::NoEpochHistory(proof.member().to_owned()))
}

/// Whether this member knows of no incarnation, and so cannot tell whether it was part of the newest.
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
                "on the way up",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0]).with_mariadb_11_8()), unreachable_peer(2)],
                "wait: all donors run MariaDB 11.8",
                "it was left behind",
            ),
            (
                1,
                down_member(1, 9),
                vec![
                    reachable(primary_member(0, 9, &[0, 2]).with_mariadb_11_8()),
                    reachable(primary_member(2, 9, &[0, 2])),
                ],
                "join mysql/0",
                "one donor is of its series",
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
                "and the third has just been started, to join it",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(recovering_position(2))],
                "wait: mysql/0 still counts 3 members",
                "and the third looks for its position",
            ),
            (
                1,
                down_member(1, 9),
                vec![
                    reachable(primary_member(0, 10, &[0, 1, 2])),
                    reachable(running(2, 9).with(|o| o.process_uptime_secs = Some(60))),
                ],
                "join mysql/0",
                "and the third receives its state there",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 10, &[0, 1, 2])), unreachable_peer(2)],
                "join mysql/0",
                "the third may be with it",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(primary_member(2, 10, &[0, 1, 2]))],
                "join mysql/0",
                "only this one was killed",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(primary_member(2, 7, &[0, 1, 2]))],
                "wait: the primary component of mysql/0, mysql/2 has applied nothing beyond",
                "and nothing was committed since: it would get no certification index",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 1, 2])), reachable(primary_member(2, 9, &[0, 1, 2]))],
                "has applied nothing beyond",
                "a write may wait in flow control for this very member",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0, 2])), reachable(primary_member(2, 7, &[0, 2]))],
                "has applied nothing beyond",
                "its disk is a copy of mysql/0's, and mysql/2 may write what conflicts",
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
                "wait: this member stands at",
                "A2: what it has may be in a queue there",
            ),
            (
                1,
                down_member(1, 9).with_state_uuid(5),
                vec![reachable(primary_member(0, 9, &[0]))],
                "refuse to join: OtherHistory",
                "other data",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(joining), unreachable_peer(2)],
                "wait: mysql/0 is primary, and no member",
                "it just begins",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(2, 9, &[2]))],
                "wait: SplitBrain",
                "two writers",
            ),
            (0, saved(0), vec![reachable(saved(1)), reachable(saved(2))], "restore the saved view", "all are back"),
            (
                0,
                empty_member(0),
                vec![reachable(empty_member(1)), reachable(empty_member(2))],
                "bootstrap: FirstDeploy",
                "the very first",
            ),
            (
                0,
                empty_member(0),
                vec![refusing_peer(1), refusing_peer(2)],
                "not reachable: mysql/1",
                "BOSH has not started the others yet",
            ),
            (
                1,
                known(1, 9),
                vec![reachable(known(0, 8)), reachable(known(2, 9))],
                "bootstrap: EveryMemberSeen",
                "power loss: the best",
            ),
            (
                1,
                down_member(1, 10).with_member_state(Default::default()),
                vec![reachable(known(0, 8)), reachable(known(2, 9))],
                "remembers no incarnation",
                "its memory is lost, so nothing begins there by itself",
            ),
            (
                0,
                known(0, 8),
                vec![reachable(known(1, 9)), reachable(known(2, 9))],
                "mysql/1 brings the cluster back",
                "power loss: the others wait for it",
            ),
            (
                2,
                down_member(2, 9),
                vec![reachable(with_pair_view(0)), reachable(with_pair_view(1))],
                "mysql/0, mysql/1 restore",
                "two of the newest view are back",
            ),
            (
                2,
                down_member(2, 9),
                vec![unreachable_peer(0), unreachable_peer(1)],
                "not reachable: mysql/0",
                "the old one comes first: it waits",
            ),
            (
                1,
                down_member(1, 9),
                vec![reachable(non_primary), unreachable_peer(2)],
                "wait: no primary",
                "a live one without quorum",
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

    #[test]
    // H16, S17: to join is cheap and stays automatic, to begin is not.
    // Covers: H16, S17
    fn auto_recovery_errand_leaves_bootstrap_to_the_operator() {
        let known = |n, seqno| down_member(n, seqno).with_member_state(state_with_epochs(&[(1, 0)]));
        let others = [reachable(known(0, 8)), reachable(known(2, 8))];
        let actual =
            decide_start(&cluster_of_size(3), AutoRecovery::Errand, &member(1), &known(1, 9), &others).to_string();
        assert!(
            actual.starts_with("wait") && actual.contains("bosh run-errand bootstrap (EveryMemberSeen"),
            "{actual}"
        );
    }
}
