//! May this member leave now? The gate of a drain: it protects a primary component that clients use, and
//! nothing else.
//!
//! A member that leaves gracefully takes its vote along, so the others stay primary, down to one. What it
//! must not do is to leave while others are out for reasons of their own: the rest would be one failure
//! away from an outage, or in one already, for Galera needs seconds to notice that a member died.

use std::collections::BTreeSet;
use std::fmt;

use galera::wsrep::{WsrepLocalState, WsrepStatus};

use super::join::{JoinAllowed, JoinRefused, check_join};
use super::primary_component::{PrimaryComponents, find_primary_components};
use crate::format::format_names;
use crate::maintenance::ClusterMaintenance;
use crate::state::MemberState;
use crate::types::observation::{Observation, PeerStatus, SqlProbe, SupervisorPhase};
use crate::types::position_status::PositionStatus;

/// What the director is about to do beyond the stop, as BOSH tells `pre-stop`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LeaveIntent {
    /// The deployment is being deleted: all members leave at once, and nobody is served any more.
    pub deployment_deleted: bool,
    /// This instance is taken away for good: it is no longer one of those whose majority counts.
    pub instance_deleted: bool,
}

/// Why a member may leave.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaveAllowed {
    /// The deployment is being deleted.
    DeploymentDeleted,
    /// It is in no primary component, so there is none to protect here.
    NotPrimary,
    /// A person works on the cluster, and answers for it.
    Maintenance,
    /// There are two primary components, and one must be stopped: which, a person decides.
    SplitBrain,
    /// There is no other member to leave behind.
    OnlyMember,
    /// These serve on; none of the others is out for a reason of its own.
    PeersServing(Vec<String>),
    /// All others have left in order, or are leaving: the whole cluster is being stopped.
    LastMember,
}

impl fmt::Display for LeaveAllowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LeaveAllowed::DeploymentDeleted => f.write_str("the deployment is being deleted"),
            LeaveAllowed::NotPrimary => f.write_str("this member is in no primary component"),
            LeaveAllowed::Maintenance => f.write_str("maintenance is on: whoever switched it on answers for the rest"),
            LeaveAllowed::SplitBrain => {
                f.write_str("there are two primary components, and one of them must be stopped")
            }
            LeaveAllowed::OnlyMember => f.write_str("it is the only member"),
            LeaveAllowed::PeersServing(members) => write!(f, "{} serve on", format_names(members)),
            LeaveAllowed::LastMember => {
                f.write_str("all others have left in order: the whole cluster is being stopped")
            }
        }
    }
}

/// Why a member may not leave (yet).
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaveRefused {
    /// The others could not do without it.
    PeersNotReady(PeerSummary),
    /// Its disk is taken away with it, and nobody who stays is known to have all that is on it.
    OnlyCopy {
        /// Where it stands.
        position: PositionStatus,
        /// Why the others are not known to have it.
        reason: Box<OnlyCopyReason>,
    },
}

impl LeaveRefused {
    /// Whether it is only a matter of waiting for a state transfer.
    pub fn is_transient(&self) -> bool {
        match self {
            LeaveRefused::PeersNotReady(others) => others.unhealthy.is_empty() && others.unreachable.is_empty(),
            LeaveRefused::OnlyCopy { .. } => false,
        }
    }
}

impl fmt::Display for LeaveRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LeaveRefused::PeersNotReady(others) => {
                write!(f, "it would leave {} serving; {others}", others.serving.len())
            }
            LeaveRefused::OnlyCopy { position, reason } => {
                write!(f, "its disk would be deleted, and what is on it ({position}) may be nowhere else: {reason}")
            }
        }
    }
}

/// Why no other member is known to have what is on a disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OnlyCopyReason {
    /// None of those that stay serves.
    NoPeerServing(PeerSummary),
    /// None of those that stay is primary.
    NoPrimary,
    /// There are two primary components.
    SplitBrain,
    /// It would join the others with a copy of theirs, for nothing proves that they have all of it.
    DataNotProvenInCluster(JoinAllowed),
    /// It must not join the others.
    JoinRefused(JoinRefused),
}

impl fmt::Display for OnlyCopyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OnlyCopyReason::NoPeerServing(others) => write!(f, "no member that stays serves ({others})"),
            OnlyCopyReason::NoPrimary => f.write_str("no member that stays is primary"),
            OnlyCopyReason::SplitBrain => f.write_str("there are two primary components"),
            OnlyCopyReason::DataNotProvenInCluster(because) => because.fmt(f),
            OnlyCopyReason::JoinRefused(refusal) => refusal.fmt(f),
        }
    }
}

/// Why a member that is seen does not serve.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerUnhealthyReason {
    /// What Galera calls its state, and whether it is in the primary component.
    WsrepState(String, bool),
    /// What its `galera-start` is at.
    SupervisorActivity(String),
    /// `mariadbd` does not answer, and `galera-start` does not run.
    Unresponsive,
    /// Neither runs.
    Down,
}

impl fmt::Display for PeerUnhealthyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PeerUnhealthyReason::WsrepState(comment, true) => write!(f, "{comment}, in the primary component"),
            PeerUnhealthyReason::WsrepState(comment, false) => write!(f, "{comment}, without quorum"),
            PeerUnhealthyReason::SupervisorActivity(detail) => f.write_str(detail),
            PeerUnhealthyReason::Unresponsive => f.write_str("mariadbd does not answer, and galera-start does not run"),
            PeerUnhealthyReason::Down => f.write_str("neither mariadbd nor galera-start runs"),
        }
    }
}

/// How the other members are, as one member sees them.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeerSummary {
    /// They serve, in the primary component.
    pub serving: Vec<String>,
    /// They left in order, or are leaving; or they serve, and are to be deleted; or they never were with this one.
    pub left: Vec<String>,
    /// They are receiving their state: this passes by itself.
    pub joining: Vec<String>,
    /// They are seen, and do not serve, each with its reason.
    pub unhealthy: Vec<(String, PeerUnhealthyReason)>,
    /// Nothing is known of them, each with what was met.
    pub unreachable: Vec<(String, String)>,
}

impl PeerSummary {
    /// How the others are, as this member sees them.
    pub fn from_peers(own: &Observation, others: &[PeerStatus]) -> PeerSummary {
        let mut summary = PeerSummary::default();
        // A new instance that never came up has no part in this component: Galera does not count it.
        let member_lists =
            others.iter().filter_map(PeerStatus::observation).chain([own]).map(|o| &o.member_state.last_known_members);
        let known: BTreeSet<&str> = member_lists.flatten().map(|member_id| &*member_id.instance_id).collect();
        for peer in others {
            let name = peer.member.name.clone();
            match classify_peer(peer, &own.member_state) {
                _ if !known.is_empty() && !known.contains(&*peer.member.id) && !has_sign_of_server(peer) => {
                    summary.left.push(name)
                }
                PeerClass::Serving => summary.serving.push(name),
                PeerClass::Left => summary.left.push(name),
                PeerClass::Joining => summary.joining.push(name),
                PeerClass::Unhealthy(reason) => summary.unhealthy.push((name, reason)),
                PeerClass::Unreachable(reason) => summary.unreachable.push((name, reason)),
            }
        }
        summary
    }

    /// Whether everybody serves who did not leave in order.
    pub fn all_healthy(&self) -> bool {
        self.joining.is_empty() && self.unhealthy.is_empty() && self.unreachable.is_empty()
    }
}

impl fmt::Display for PeerSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for (members, label) in
            [(&self.serving, "serving"), (&self.left, "left in order"), (&self.joining, "receiving state")]
        {
            if !members.is_empty() {
                parts.push(format!("{label}: {}", format_names(members)));
            }
        }
        let unhealthy: Vec<String> = self.unhealthy.iter().map(|(name, reason)| format!("{name}: {reason}")).collect();
        let unreachable: Vec<String> =
            self.unreachable.iter().map(|(name, reason)| format!("{name}: {reason}")).collect();
        for (reasons, label) in [(unhealthy, "not well"), (unreachable, "not reachable")] {
            if !reasons.is_empty() {
                parts.push(format!("{label}: {}", reasons.join("; ")));
            }
        }
        f.write_str(&parts.join("; "))
    }
}

/// How another member counts.
enum PeerClass {
    /// It serves, in the primary component.
    Serving,
    /// It left in order, or is leaving, or never was there.
    Left,
    Joining,
    Unhealthy(PeerUnhealthyReason),
    Unreachable(String),
}

/// May this member leave now?
pub fn check_leave(
    own: &Observation,
    others: &[PeerStatus],
    intent: LeaveIntent,
) -> Result<LeaveAllowed, LeaveRefused> {
    if intent.deployment_deleted {
        return Ok(LeaveAllowed::DeploymentDeleted);
    }
    if others.is_empty() {
        return Ok(LeaveAllowed::OnlyMember);
    }
    if !may_be_in_primary(own, others) {
        // No primary component is here to protect; what is on the disk is, if that goes too.
        let refusal = if intent.instance_deleted { only_copy_refusal(own, others) } else { None };
        return refusal.map_or(Ok(LeaveAllowed::NotPrimary), Err);
    }
    let observed = || others.iter().filter_map(PeerStatus::observation).chain([own]);
    let components = find_primary_components(observed());
    let allowed = match ClusterMaintenance::from_observations(observed()).active_for_member(&own.member.name) {
        Some(_) => Some(LeaveAllowed::Maintenance),
        None => matches!(components, PrimaryComponents::Split(_)).then_some(LeaveAllowed::SplitBrain),
    };
    // Those that were cut off go on to report the view before for some seconds: that may be two components.
    let may_be_split = matches!(&components, PrimaryComponents::One(p) if !p.forked_members.is_empty() || p.unrecorded_member.is_some());
    if intent.instance_deleted
        && (allowed.is_some() || may_be_split)
        && let Some(refusal) = only_copy_refusal(own, others)
    {
        // The others need not be asked, but a disk that goes too takes along what nobody else is known to have.
        return Err(refusal);
    }
    if let Some(allowed) = allowed {
        return Ok(allowed);
    }
    let others = PeerSummary::from_peers(own, others);
    // An unseen member may be gone: whoever stays must be the majority without it, and without this one.
    let missing = others.unreachable.len() + usize::from(!intent.instance_deleted);
    let majority = others.unreachable.is_empty() || others.serving.len() > missing;
    if !others.joining.is_empty() || !others.unhealthy.is_empty() || !majority {
        return Err(LeaveRefused::PeersNotReady(others));
    }
    if intent.instance_deleted && others.serving.is_empty() {
        let reason = Box::new(OnlyCopyReason::NoPeerServing(others));
        return Err(LeaveRefused::OnlyCopy { position: own.position_status.clone(), reason });
    }
    Ok(if others.serving.is_empty() { LeaveAllowed::LastMember } else { LeaveAllowed::PeersServing(others.serving) })
}

/// Whether a member with its state cuts itself off from its component before it ends. `only_state`: whether its log
/// says that nobody else has one. What clients write may get into the log, so the `others` are asked too. Where the log
/// does not reach back so far, it must be seen of each of them: one that does not answer may serve.
pub fn should_isolate_before_stop(
    peers_are_all_joiners: Option<bool>,
    others: impl FnOnce() -> Vec<PeerStatus>,
) -> bool {
    if peers_are_all_joiners == Some(false) {
        return false;
    }
    let others = others();
    (peers_are_all_joiners.is_some() || others.iter().all(is_serving_state_known)) && only_joiners_remain(&others)
}

/// Whether whoever stays behind has nothing of what this member has, given that Galera says so: no other member is seen
/// with its state, and one is, or may be, still to receive it.
fn only_joiners_remain(others: &[PeerStatus]) -> bool {
    let may_be_joining = |peer: &PeerStatus| match peer.observation() {
        None => true,
        Some(o) => match &o.wsrep {
            Some(wsrep) => wsrep.is_primary() || wsrep.local_state == WsrepLocalState::Joining,
            None => o.process.is_some(),
        },
    };
    others.iter().any(may_be_joining) && !others.iter().any(is_primary_with_data)
}

/// Whether it is seen of this member whether it has its state.
fn is_serving_state_known(peer: &PeerStatus) -> bool {
    let is_known =
        |o: &Observation| o.wsrep.is_some() || o.process.is_none() || matches!(o.sql, SqlProbe::Closed { .. });
    peer.observation().is_some_and(is_known)
}

/// Whether this member is seen in a primary component, with its state.
pub fn is_primary_with_data(peer: &PeerStatus) -> bool {
    peer.observation()
        .and_then(|o| o.wsrep.as_ref())
        .is_some_and(|w| w.is_primary() && w.local_state.has_complete_state())
}

/// What is lost with the disk of a member that is in no primary component, where it is not known that one has it.
fn only_copy_refusal(own: &Observation, others: &[PeerStatus]) -> Option<LeaveRefused> {
    if own.position_status == PositionStatus::Empty || own.position_status.is_partial_sst() {
        return None;
    }
    let components =
        find_primary_components(others.iter().filter_map(PeerStatus::observation).filter(|o| !o.being_deleted));
    let reason = match &components {
        PrimaryComponents::One(primary) => match check_join(&own.position_status, &own.member_state, primary) {
            Ok(reason) if reason.cluster_has_all_data() => return None,
            Ok(reason) => OnlyCopyReason::DataNotProvenInCluster(reason),
            Err(refusal) => OnlyCopyReason::JoinRefused(refusal),
        },
        PrimaryComponents::None => OnlyCopyReason::NoPrimary,
        PrimaryComponents::Split(_) => OnlyCopyReason::SplitBrain,
    };
    Some(LeaveRefused::OnlyCopy { position: own.position_status.clone(), reason: Box::new(reason) })
}

/// Whether this member is, or may be, part of a primary component. One that hangs, or has no connection
/// left, is still counted by the others.
fn may_be_in_primary(own: &Observation, others: &[PeerStatus]) -> bool {
    match &own.wsrep {
        Some(wsrep) => wsrep.is_primary(),
        None => {
            let unresponsive = !matches!(own.sql, SqlProbe::Closed { .. }) && own.process.is_some();
            unresponsive
                && !matches!(
                    find_primary_components(others.iter().filter_map(PeerStatus::observation)),
                    PrimaryComponents::None
                )
        }
    }
}

/// Whether there is any sign of a server there.
fn has_sign_of_server(peer: &PeerStatus) -> bool {
    peer.sign_of_life().is_some() || peer.observation().is_some_and(|o| o.process.is_some() || o.wsrep.is_some())
}

fn classify_peer(peer: &PeerStatus, member_state: &MemberState) -> PeerClass {
    let Some(observation) = peer.observation() else {
        // Whoever said that it leaves, and answers in whatever way by now, is up again, and not known to serve.
        let has_left =
            member_state.gracefully_departed_members.contains(&peer.member.name) && peer.sign_of_life().is_none();
        return if has_left {
            PeerClass::Left
        } else {
            PeerClass::Unreachable(peer.unreachable_reason().unwrap_or_default())
        };
    };
    let supervisor = observation.supervisor.status();
    if supervisor.is_some_and(|s| s.phase == SupervisorPhase::Stopping) || observation.being_deleted {
        return PeerClass::Left;
    }
    match &observation.wsrep {
        Some(wsrep) if wsrep.can_serve_clients() => PeerClass::Serving,
        Some(wsrep) if wsrep.is_primary() => match wsrep.local_state {
            WsrepLocalState::Joining | WsrepLocalState::Joined => PeerClass::Joining,
            _ => PeerClass::Unhealthy(unhealthy_wsrep_state(wsrep)),
        },
        Some(wsrep) => PeerClass::Unhealthy(unhealthy_wsrep_state(wsrep)),
        None if observation.process.as_ref().is_some_and(|p| p.has_sst_script) => PeerClass::Joining,
        // Stopped in order, with its agent still up: by monit, or by BOSH a moment ago.
        None if observation.process.is_none() && supervisor.is_none() && observation.member_state.left_gracefully => {
            PeerClass::Left
        }
        None => PeerClass::Unhealthy(match supervisor {
            Some(supervisor) => PeerUnhealthyReason::SupervisorActivity(supervisor.detail.clone()),
            None if observation.process.is_some() => PeerUnhealthyReason::Unresponsive,
            None => PeerUnhealthyReason::Down,
        }),
    }
}

fn unhealthy_wsrep_state(wsrep: &WsrepStatus) -> PeerUnhealthyReason {
    PeerUnhealthyReason::WsrepState(wsrep.local_state_comment.clone(), wsrep.is_primary())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::WsrepClusterStatus::{NonPrimary, Primary};
    use galera::wsrep::WsrepLocalState::{Donor, Initialized, Joined, Joining, Synced};

    use super::*;
    use crate::fixtures::*;
    use crate::state::MemberId;
    use crate::types::observation::PortProbe;
    use crate::types::position_status::UnknownPositionReason;

    const UPDATE: LeaveIntent = LeaveIntent { deployment_deleted: false, instance_deleted: false };
    const SCALE_IN: LeaveIntent = LeaveIntent { deployment_deleted: false, instance_deleted: true };
    const DELETE_DEPLOYMENT: LeaveIntent = LeaveIntent { deployment_deleted: true, instance_deleted: true };

    fn serving_peer(n: u32) -> PeerStatus {
        reachable(primary_member(n, 9, &[0, 1, 2]))
    }

    fn leave_verdict(own: &Observation, others: &[PeerStatus], intent: LeaveIntent) -> String {
        match check_leave(own, others, intent) {
            Ok(allowed) => format!("yes: {allowed}"),
            Err(refusal) => format!("no: {refusal}"),
        }
    }

    // Covers: T2
    #[test]
    fn detects_when_only_joiners_would_remain() {
        let joining = || reachable(running(1, 9).with_phase(SupervisorPhase::Starting));
        let receiving = || reachable(primary_member(1, 9, &[0, 1, 2]).with_wsrep_state(NonPrimary, Joining));
        let cut_off = || reachable(primary_member(2, 9, &[2]).with_wsrep_state(NonPrimary, Initialized));
        // Galera's word for one that was taken in again, and still asks for a donor.
        let rejoining = || reachable(primary_member(1, 9, &[0, 1, 2]).with_wsrep_state(Primary, Initialized));
        for (others, expected) in [
            (vec![joining(), unreachable_peer(2)], true),
            (vec![receiving(), unreachable_peer(2)], true),
            (vec![receiving()], true),
            (vec![cut_off()], false),
            (vec![joining(), cut_off()], true),
            (vec![joining(), serving_peer(2)], false),
            (vec![joining(), reachable(primary_member(2, 9, &[0, 1, 2]).with_phase(SupervisorPhase::Stopping))], false),
            // Galera says that they are there, and their agents are late.
            (vec![unreachable_peer(1), unreachable_peer(2)], true),
            (vec![reachable(down_member(1, 9)), unreachable_peer(2)], true),
            (vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))], false),
            (vec![rejoining(), cut_off()], true),
            (vec![], false),
        ] {
            assert_eq!(only_joiners_remain(&others), expected, "{others:?}");
        }
    }

    // Covers: K9, Q4, Q5, H11
    #[test]
    fn leave_is_refused_when_it_would_endanger_quorum() {
        let own = || primary_member(0, 9, &[0, 1, 2]);
        let with_departed = |names: &[&str]| {
            own().with(|o| o.member_state.gracefully_departed_members = names.iter().map(|n| (*n).to_owned()).collect())
        };
        let with_last_members = |all: &[u32]| {
            let known = |n: &u32| MemberId { name: format!("mysql/{n}"), instance_id: member(*n).id };
            own().with(|o| o.member_state.last_known_members = all.iter().map(known).collect())
        };
        let in_state = |n, status, state| reachable(primary_member(n, 9, &[0, 1, 2]).with_wsrep_state(status, state));
        let stopping = |n| reachable(primary_member(n, 9, &[0, 1, 2]).with_phase(SupervisorPhase::Stopping));
        let stopped_gracefully = |n| {
            reachable(
                down_member(n, 9)
                    .stopped_cleanly()
                    .without_supervisor()
                    .with(|o| o.member_state.left_gracefully = true),
            )
        };
        let crashed = |n| reachable(down_member(n, 9).without_supervisor());
        let receiving = reachable(running(1, 9).with(|o| o.process.as_mut().unwrap().has_sst_script = true));
        let wedged_self = member_waiting_for_primary(0, 9, 3);
        let hung = running(0, 9).with(|o| o.sql = SqlProbe::TimedOut);
        let rows = [
            (
                own(),
                vec![serving_peer(1), serving_peer(2)],
                UPDATE,
                "yes: mysql/1, mysql/2 serve on",
                "a rolling update",
            ),
            (own(), vec![serving_peer(1)], UPDATE, "yes: mysql/1 serve on", "two members: the other stays primary"),
            (own(), vec![], UPDATE, "yes: it is the only member", "a single node"),
            (
                own(),
                vec![in_state(1, Primary, Donor), serving_peer(2)],
                UPDATE,
                "yes: mysql/1, mysql/2 serve on",
                "a donor serves",
            ),
            (
                own(),
                vec![in_state(1, Primary, Joined), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "one is catching up",
            ),
            (own(), vec![in_state(1, Primary, Joining), serving_peer(2)], UPDATE, "no: it would leave 1", "one joins"),
            (
                own(),
                vec![receiving.clone(), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a full copy, before SQL",
            ),
            (
                own(),
                vec![in_state(1, NonPrimary, Initialized), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "one is cut off",
            ),
            (own(), vec![crashed(1), serving_peer(2)], UPDATE, "no: it would leave 1", "one crashed"),
            (own(), vec![reachable(down_member(1, 9)), serving_peer(2)], UPDATE, "no: it would leave 1", "one waits"),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "one is not reachable: 1 of 3 would be left",
            ),
            (
                own(),
                vec![refusing_peer(1), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "its VM is up, and why it is down is not known",
            ),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3), serving_peer(4)],
                UPDATE,
                "yes: mysql/2, mysql/3, mysql/4 serve on",
                "3 of 5",
            ),
            (
                own(),
                vec![unreachable_peer(1), unreachable_peer(2), serving_peer(3), serving_peer(4)],
                UPDATE,
                "no: it would leave 2",
                "2 of 5",
            ),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                UPDATE,
                "no: it would leave 2",
                "2 of 4 is no majority",
            ),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                SCALE_IN,
                "yes: mysql/2, mysql/3 serve on",
                "2 of 3",
            ),
            (
                with_last_members(&[0, 2, 3]),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                UPDATE,
                "yes: mysql/2, mysql/3 serve on",
                "a new instance that never came up: a deployment that failed is taken back",
            ),
            (
                with_last_members(&[0, 2, 3]),
                vec![reachable(empty_member(1)), serving_peer(2), serving_peer(3)],
                UPDATE,
                "yes: mysql/2, mysql/3 serve on",
                "the same, where its agent answers",
            ),
            (
                with_last_members(&[0, 2, 3]),
                vec![
                    unreachable_peer(1),
                    reachable(with_last_members(&[0, 1, 2, 3]).with(|o| o.member = primary_member(2, 9, &[0]).member)),
                    serving_peer(3),
                ],
                UPDATE,
                "no: it would leave 2",
                "another one was with it",
            ),
            (
                with_last_members(&[0, 1, 2, 3]),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                UPDATE,
                "no: it would leave 2",
                "it did",
            ),
            (own(), vec![stopping(1), stopping(2)], UPDATE, "yes: all others have left in order", "all stop at once"),
            (own(), vec![stopped_gracefully(1), serving_peer(2)], UPDATE, "yes: mysql/2 serve on", "stopped by monit"),
            (
                with_departed(&["mysql/1"]),
                vec![refusing_peer(1), serving_peer(2)],
                UPDATE,
                "yes: mysql/2 serve on",
                "bosh stop, the second",
            ),
            (
                with_departed(&["mysql/1", "mysql/2"]),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: all others have left in order",
                "bosh stop --hard, the last",
            ),
            (
                with_departed(&["mysql/1"]),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "no: it would leave 0",
                "one left, another is lost",
            ),
            (own(), vec![stopping(1), serving_peer(2)], SCALE_IN, "yes: mysql/2 serve on", "3 to 1: two leave at once"),
            (
                own(),
                vec![unreachable_peer(1), crashed(2)],
                DELETE_DEPLOYMENT,
                "yes: the deployment is being deleted",
                "with a sick member",
            ),
            (
                wedged_self.clone(),
                vec![reachable(member_waiting_for_primary(1, 9, 3)), reachable(member_waiting_for_primary(2, 9, 3))],
                UPDATE,
                "yes: this member is in no primary",
                "seed 000",
            ),
            (
                wedged_self,
                vec![serving_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: this member is in no primary",
                "only it is wedged",
            ),
            (
                own().with_wsrep_state(NonPrimary, Initialized),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: this member is in no primary",
                "no quorum",
            ),
            (
                primary_member(0, 9, &[0]),
                vec![unreachable_peer(1), reachable(primary_member(2, 9, &[2]))],
                UPDATE,
                "yes: there are two primary",
                "split brain",
            ),
            (
                own().in_maintenance(),
                vec![unreachable_peer(1), serving_peer(2)],
                UPDATE,
                "yes: maintenance is on",
                "a person answers for it (H1)",
            ),
            (
                hung.clone(),
                vec![serving_peer(1), serving_peer(2)],
                UPDATE,
                "yes: mysql/1, mysql/2 serve on",
                "it hangs, and the rest is well",
            ),
            (
                hung,
                vec![serving_peer(1), unreachable_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "it hangs, and still has a vote",
            ),
            (
                down_member(0, 9),
                vec![serving_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: this member is in no primary",
                "it waits",
            ),
        ];
        check_all_rows(rows, |(own, others, intent, expected, case)| {
            let actual = leave_verdict(&own, &others, intent);
            assert!(actual.starts_with(expected), "{case}: {actual}");
        });
    }

    #[test]
    fn peers_are_classified_by_state() {
        let own = primary_member(0, 9, &[0, 1, 2]);
        let in_state = |status, state| primary_member(1, 9, &[0, 1, 2]).with_wsrep_state(status, state);
        let receiving = running(1, 9).with(|o| o.process.as_mut().unwrap().has_sst_script = true);
        for (other, expected) in [
            (in_state(Primary, Synced), "serving: mysql/1"),
            (
                in_state(Primary, Synced).with_wsrep(|w| w.ready = false),
                "not well: mysql/1: Synced, in the primary component",
            ),
            (in_state(NonPrimary, Synced), "not well: mysql/1: Synced, without quorum"),
            (in_state(NonPrimary, Joined), "not well: mysql/1: Joined, without quorum"),
            (in_state(Primary, Joined), "receiving state: mysql/1"),
            (receiving, "receiving state: mysql/1"),
            (
                running(1, 9).without_supervisor(),
                "not well: mysql/1: mariadbd does not answer, and galera-start does not run",
            ),
            (down_member(1, 9).without_supervisor(), "not well: mysql/1: neither mariadbd nor galera-start runs"),
            (
                down_member(1, 9).without_supervisor().with(|o| o.member_state.left_gracefully = true),
                "left in order: mysql/1",
            ),
            (in_state(Primary, Synced).with(|o| o.being_deleted = true), "left in order: mysql/1"),
        ] {
            assert_eq!(PeerSummary::from_peers(&own, &[reachable(other)]).to_string(), expected);
        }
    }

    // Covers: A5
    #[test]
    fn disk_deletion_requires_data_on_a_remaining_member() {
        let remaining = || vec![serving_peer(1), serving_peer(2)];
        let being_deleted = |n| reachable(primary_member(n, 9, &[0, 1, 2]).with(|o| o.being_deleted = true));
        let split = vec![reachable(primary_member(1, 9, &[1])), reachable(primary_member(2, 9, &[2]))];
        let rows = [
            (down_member(0, 9), remaining(), true, "the cluster has all of it"),
            (down_member(0, 12), remaining(), false, "it has more"),
            (
                down_member(0, 9).with(|o| o.member_state = MemberState::default()),
                remaining(),
                false,
                "it remembers nothing: that proves nothing",
            ),
            (
                down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition),
                remaining(),
                false,
                "where it stands is not known",
            ),
            (empty_member(0), remaining(), true, "there is nothing"),
            (
                down_member(0, 9).with_unknown_position(UnknownPositionReason::SstInterrupted),
                remaining(),
                true,
                "half of a copy",
            ),
            (down_member(0, 9), vec![being_deleted(1), being_deleted(2)], false, "nobody stays who has it"),
            (down_member(0, 9), vec![unreachable_peer(1), unreachable_peer(2)], false, "nobody is seen"),
            (
                empty_member(0),
                vec![unreachable_peer(1), unreachable_peer(2)],
                true,
                "nobody need be seen where nothing is lost",
            ),
            (down_member(0, 9), split, false, "which side stays is not known"),
        ];
        check_all_rows(rows, |(own, others, allowed, case)| {
            let actual = leave_verdict(&own, &others, SCALE_IN);
            assert_eq!(actual.starts_with("yes"), allowed, "{case}: {actual}");
            assert!(allowed || actual.starts_with("no: its disk would be deleted"), "{case}: {actual}");
        });
    }

    #[test]
    fn peers_are_healthy_unless_joining_unhealthy_or_unreachable() {
        let names = || vec!["mysql/1".to_owned()];
        for (others, expected) in [
            (PeerSummary { serving: names(), left: names(), ..PeerSummary::default() }, true),
            (PeerSummary { joining: names(), ..PeerSummary::default() }, false),
            (
                PeerSummary {
                    unhealthy: vec![("mysql/1".into(), PeerUnhealthyReason::Down)],
                    ..PeerSummary::default()
                },
                false,
            ),
            (
                PeerSummary { unreachable: vec![("mysql/1".into(), "timed out".into())], ..PeerSummary::default() },
                false,
            ),
        ] {
            assert_eq!(others.all_healthy(), expected, "{others}");
        }
    }

    #[test]
    fn only_state_transfer_refusal_is_transient() {
        let own = primary_member(0, 9, &[0, 1, 2]);
        let joining = reachable(primary_member(1, 9, &[0, 1, 2]).with_wsrep_state(Primary, Joining));
        assert!(check_leave(&own, &[joining.clone(), serving_peer(2)], UPDATE).unwrap_err().is_transient());
        assert!(!check_leave(&own, &[joining, unreachable_peer(2)], UPDATE).unwrap_err().is_transient());
    }

    #[test]
    fn serving_state_is_unknown_for_unresponsive_server() {
        let rows = [
            (serving_peer(1), true, "Galera tells"),
            (reachable(down_member(1, 9)), true, "nothing runs"),
            (reachable(running(1, 9)), true, "SQL is not open yet"),
            (reachable(running(1, 9).with(|o| o.sql = SqlProbe::TimedOut)), false, "it hangs"),
            (unreachable_peer(1), false, "it is not seen"),
        ];
        check_all_rows(rows, |(peer, is_known, case)| assert_eq!(is_serving_state_known(&peer), is_known, "{case}"));
    }

    #[test]
    fn new_instance_counts_once_its_server_appears() {
        let own_id = MemberId { name: member(0).name, instance_id: member(0).id };
        let own = primary_member(0, 9, &[0]).with(|o| o.member_state.last_known_members = [own_id].into());
        let listens = PeerStatus { galera_port: Some(PortProbe::Open), ..unreachable_peer(1) };
        let rows = [
            (unreachable_peer(1), false, "it never came up"),
            (reachable(running(1, 9)), true, "it may be joining"),
            (listens, true, "its group port answers"),
        ];
        check_all_rows(rows, |(new, counts, case)| {
            assert_eq!(PeerSummary::from_peers(&own, &[new]).left.is_empty(), counts, "{case}")
        });
    }

    // Covers: T2
    #[test]
    fn isolation_before_stop_depends_on_log_and_peers() {
        let rows = [
            (Some(true), unreachable_peer(1), true, "the log says so"),
            (Some(true), reachable(primary_member(1, 9, &[0, 1])), false, "the log is wrong"),
            (Some(false), unreachable_peer(1), false, "another one has its state"),
            (None, unreachable_peer(1), false, "nothing tells"),
            (None, reachable(running(1, 9)), true, "the other one is seen to join"),
        ];
        check_all_rows(rows, |(log, other, first, case)| {
            assert_eq!(should_isolate_before_stop(log, || vec![other]), first, "{case}")
        });
    }
}
