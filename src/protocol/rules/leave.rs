//! The leave rule: decides whether BOSH may stop a member. Drain and `pre-stop` call [`check_leave`].
//!
//! # Invariants
//!
//! 1. **Quorum.** A member does not leave a primary component if that would put the remaining members at risk of losing
//!    quorum.
//! 2. **Last copy.** A member's disk is not deleted unless a member that stays is known to have its data.
//! 3. **Availability.** The last serving member is not restarted if it could not bootstrap on its own afterwards. This
//!    includes `bosh stop --hard`, which looks the same to the hooks as `bosh recreate`.
//! 4. **Data.** The writer is not restarted or deleted if only members that differ could take over. A plain `bosh stop` or
//!    `bosh restart` is allowed, because the hooks cannot tell whether the whole deployment is stopping. No member then
//!    takes over.
//!
//! None applies if the whole deployment is being deleted, and only the second if one member is configured.
//! [`super::last_backup`] also protects the backups on a member's disk.
//!
//! # The rule
//!
//! Each peer counts as serving, left (gracefully), joining, unhealthy or unreachable ([`PeersByAvailability`]).
//! A member of the primary component may leave if no peer is joining or unhealthy, and either no peer is unreachable or
//!
//! ```text
//! serving peers > unreachable peers + 1
//! ```
//!
//! The `+ 1` is the leaving member, and is dropped if its instance is being deleted. The quorum check is skipped if the
//! member is not in a primary component, in maintenance mode until its planned end, and in a split brain, where one side
//! has to be stopped.
//!
//! A joiner serves no clients, and may leave if the supervisor can make it [leave
//! gracefully](crate::supervisor::stopping::joiner_leave), or if the others keep quorum without its vote.
//!
//! If the instance is being deleted, a member of the primary component also needs one serving peer. Outside a primary
//! component, in maintenance mode and in a possible split brain, its data must instead pass the [join
//! rule](super::join) against the members that stay, with no need for quarantine.
//!
//! # Why it is safe
//!
//! Galera removes the vote of a member that leaves gracefully, so the rest stay primary, down to a single member. Peers
//! that left gracefully are therefore harmless, and the whole cluster can be stopped one member at a time. A failed
//! peer is different: Galera takes seconds to notice a crash, so the remaining members could be one failure away from
//! an outage, or already in one. The rule assumes that every unreachable peer has failed, and requires the serving
//! peers to be a majority without them.
//!
//! For the last copy, a serving peer in the same primary component has received every commit of the leaving member. In
//! the other cases that cannot be assumed, and the join rule answers exactly the question at hand: whether the cluster
//! has all of this member's data.

use std::collections::BTreeSet;
use std::fmt;

use galera::gvwstate::SavedView;
use galera::wsrep::{WsrepLocalState, WsrepStatus};

use super::full_disks::may_stop_for_larger_disk;
use super::join::{JoinAllowed, JoinRefused, check_join};
use super::primary_component::{PrimaryComponents, find_primary_components};
use super::switchover::{SuccessorDiffers, find_required_successor};
use crate::format::format_names;
use crate::maintenance::ClusterMaintenance;
use crate::state::MemberState;
use crate::supervisor::stopping::joiner_leave::is_every_vote_needed;
use crate::types::cluster_topology::Member;
use crate::types::maintenance::MaintenanceScope;
use crate::types::observation::{Observation, PeerStatus, PollResult, SqlProbe, SupervisorPhase};
use crate::types::position_status::PositionStatus;
use crate::types::stall::{Removal, StallCause};

/// The BOSH director's plans for the instance after the stop, as passed to `pre-stop` and drain.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct BoshStopIntent {
    /// The deployment is being deleted, so all members stop at once and there is nothing to protect.
    pub deployment_deleted: bool,
    /// The instance and its disk are being deleted, so it no longer counts toward the cluster size.
    pub instance_deleted: bool,
    /// BOSH may start the member again right away: it updates the jobs, or replaces the VM or the disk.
    pub restarts: bool,
}

/// Reason why a member may leave the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaveAllowed {
    DeploymentDeleted,
    /// The member is not in a primary component, so stopping it cannot cost quorum.
    NotPrimary,
    /// The member is in the primary view but has not opened SQL, and stopping it does not cost quorum.
    Joiner,
    /// Maintenance mode is on, so the operator is responsible for quorum.
    Maintenance,
    /// There are two primary components, and the operator must be able to stop one of them.
    SplitBrain,
    /// The member's disk is full, and no peer can accept writes. See [`super::full_disks`].
    DiskFull,
    OnlyMember,
    /// The listed members keep serving, and they are enough to keep quorum.
    PeersServing(Vec<String>),
    /// No configured peer is serving, but the Galera view has members that were added or got a new address since this
    /// member was last deployed.
    UnconfiguredPeersRemain,
    /// All other members were deleted, so this member bootstraps on its own at its next start.
    SoleMember,
    /// All other members have left gracefully or are leaving, so the whole cluster is being stopped.
    LastMember,
}

impl fmt::Display for LeaveAllowed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LeaveAllowed::DeploymentDeleted => f.write_str("the deployment is being deleted"),
            LeaveAllowed::NotPrimary => f.write_str("this member is not in a primary component"),
            LeaveAllowed::Joiner => f.write_str("this member is still joining, and the others keep quorum"),
            LeaveAllowed::Maintenance => {
                f.write_str("maintenance mode is on, so the operator is responsible for quorum")
            }
            LeaveAllowed::SplitBrain => {
                f.write_str("there are two primary components, and one of them must be stopped")
            }
            LeaveAllowed::DiskFull => {
                f.write_str("its disk is full, and every other member has a full disk too or is waiting for a donor")
            }
            LeaveAllowed::OnlyMember => f.write_str("this is the only member of the cluster"),
            LeaveAllowed::PeersServing(members) => write!(f, "{} will keep serving", format_names(members)),
            LeaveAllowed::UnconfiguredPeersRemain => {
                f.write_str("members that this VM's configuration does not list yet will keep serving")
            }
            LeaveAllowed::SoleMember => {
                f.write_str("no other member remains: the database is unavailable until this member has restarted")
            }
            LeaveAllowed::LastMember => f.write_str(
                "all others have left gracefully: the database is unavailable until the cluster has restarted",
            ),
        }
    }
}

/// Reason why a member may not leave the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LeaveRefused {
    /// A peer is joining or unhealthy, or too many peers are unreachable.
    PeersNotReady(PeersByAvailability),
    /// The member is a joiner that could only be killed at this stage, and the listed member needs its vote.
    JoinerVoteNeeded(Vec<String>),
    /// The named peer is being deleted too, and has to leave before this member does.
    PeerLeavesFirst(String),
    /// The member's disk would be deleted, and no remaining member is known to have all of its data.
    OnlyCopy { position: PositionStatus, reason: Box<OnlyCopyReason> },
    /// The member's disk would be deleted with the named backup, and no remaining member has one that is as good.
    LastBackup(String),
    /// The member is the last one serving, and after its restart would wait for the listed peers, which are stopped.
    WouldNotRestart(Vec<String>),
    /// All other members were deleted, but an arbitrator still votes. Galera would not mark this member as the last to
    /// leave, so it could not bootstrap afterwards.
    OnlyArbitratorRemains,
    /// The member is the writer, and every possible successor differs.
    SuccessorDiffers(SuccessorDiffers),
}

impl LeaveRefused {
    /// Returns true if the refusal will clear once the state transfers or the peer's stop finish.
    pub fn is_transient(&self) -> bool {
        match self {
            LeaveRefused::JoinerVoteNeeded(_) | LeaveRefused::PeerLeavesFirst(_) => true,
            LeaveRefused::PeersNotReady(others) => others.unhealthy.is_empty() && others.unreachable.is_empty(),
            LeaveRefused::OnlyCopy { .. }
            | LeaveRefused::LastBackup(_)
            | LeaveRefused::WouldNotRestart(_)
            | LeaveRefused::OnlyArbitratorRemains
            | LeaveRefused::SuccessorDiffers(_) => false,
        }
    }
}

impl fmt::Display for LeaveRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LeaveRefused::JoinerVoteNeeded(members) => write!(
                f,
                "{} would lose quorum: this member is a joiner, and can leave gracefully only during a state transfer \
                 or once it accepts SQL",
                format_names(members)
            ),
            LeaveRefused::PeerLeavesFirst(peer) => write!(f, "{peer} is being deleted too, and must leave first"),
            LeaveRefused::PeersNotReady(others) => {
                write!(f, "it would leave {} serving; {others}", others.serving.len())
            }
            LeaveRefused::OnlyCopy { position, reason } => {
                write!(f, "its disk would be deleted, and may hold the only copy of its data ({position}): {reason}")
            }
            LeaveRefused::LastBackup(name) => write!(
                f,
                "its disk would be deleted with backup {name}, and no remaining member reports a backup that is as \
                 recent and as well tested"
            ),
            LeaveRefused::WouldNotRestart(stopped) => write!(
                f,
                "it is the last serving member, and after a restart it would wait for the stopped members ({})",
                format_names(stopped)
            ),
            LeaveRefused::SuccessorDiffers(obstacle) => {
                write!(f, "it is the writer, and no other member has the same data: {obstacle}")
            }
            LeaveRefused::OnlyArbitratorRemains => f.write_str(
                "it is the only remaining member, and could not bootstrap again if it stopped before the arbitrator",
            ),
        }
    }
}

/// Reason why no remaining member is known to have the data of a member that is being deleted.
#[derive(Debug, Clone, PartialEq, Eq, displaydoc::Display)]
pub enum OnlyCopyReason {
    #[displaydoc("no remaining member is serving ({0})")]
    NoPeerServing(PeersByAvailability),
    #[displaydoc("the cluster has no other member")]
    OnlyMember,
    #[displaydoc("no remaining member is primary")]
    NoPrimary,
    #[displaydoc("there are two primary components")]
    SplitBrain,
    /// The member could join the remaining members, but only after quarantining data that they may lack.
    #[displaydoc("{0}")]
    DataNotProvenInCluster(JoinAllowed),
    /// The join rule would not let the member join the remaining members.
    #[displaydoc("{0}")]
    JoinRefused(JoinRefused),
}

/// Reason why a reachable peer is not serving.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerUnhealthyReason {
    /// The peer's wsrep state does not let it serve. Holds `wsrep_local_state_comment`, and whether the peer is in the
    /// primary component.
    WsrepState(String, bool),
    /// The peer reports no wsrep status. Holds its supervisor's status message.
    SupervisorActivity(String),
    /// The peer has been [removed](super::stall) or is about to be, which Galera counts as a failure.
    Stalled(StallCause),
    /// `mariadbd` is running but does not respond, and the supervisor is not running.
    Unresponsive,
    /// Neither `mariadbd` nor the supervisor is running.
    Down,
}

impl fmt::Display for PeerUnhealthyReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PeerUnhealthyReason::WsrepState(comment, true) => write!(f, "{comment}, in the primary component"),
            PeerUnhealthyReason::WsrepState(comment, false) => write!(f, "{comment}, without quorum"),
            PeerUnhealthyReason::SupervisorActivity(detail) => f.write_str(detail),
            PeerUnhealthyReason::Stalled(cause) => write!(f, "its writes are stalled: {cause}"),
            PeerUnhealthyReason::Unresponsive => {
                f.write_str("mariadbd is not responding, and galera-start is not running")
            }
            PeerUnhealthyReason::Down => f.write_str("neither mariadbd nor galera-start is running"),
        }
    }
}

/// The names of a member's peers, grouped by how they count in the leave rule.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PeersByAvailability {
    /// Peers that are Synced or Donor in the primary component and accept queries.
    pub serving: Vec<String>,
    /// Peers that left gracefully, are stopping, are about to be deleted, never joined the cluster, or have failed and
    /// were put in maintenance mode by name, until its planned end.
    pub left: Vec<String>,
    /// Peers that are receiving a state transfer or catching up after one.
    pub joining: Vec<String>,
    /// Peers whose agent responds but that are not serving, each with the reason.
    pub unhealthy: Vec<(String, PeerUnhealthyReason)>,
    /// Peers whose agent could not be polled, each with the error.
    pub unreachable: Vec<(String, String)>,
}

impl PeersByAvailability {
    /// Classifies `others` from the point of view of the member `own`.
    pub fn from_peers(own: &Observation, others: &[PeerStatus]) -> PeersByAvailability {
        let mut summary = PeersByAvailability::default();
        // Galera does not count a new instance that never came up, so treat it as having left.
        let member_lists =
            others.iter().filter_map(PeerStatus::observation).chain([own]).map(|o| &o.member_state.peers.known_members);
        let known: BTreeSet<&str> = member_lists.flatten().map(|member_id| &*member_id.instance_id).collect();
        let maintenance =
            ClusterMaintenance::from_observations(others.iter().filter_map(PeerStatus::observation).chain([own]));
        // A failed peer keeps its vote until Galera has removed it from the view.
        let primary_peers = others.iter().filter(|peer| is_primary_with_complete_data(peer)).count();
        let is_view_settled =
            own.wsrep.as_ref().is_some_and(|wsrep| wsrep.data_member_count() as usize <= primary_peers + 1);
        for peer in others {
            let name = peer.member.name.clone();
            let is_excused = is_view_settled
                && !is_primary_with_complete_data(peer)
                && maintenance.active_scopes().contains(&MaintenanceScope::Member(name.clone()))
                && maintenance.is_within_planned_time(&name, own.maintenance.read_at_unix_secs);
            match classify_peer(peer, &own.member_state) {
                _ if !known.is_empty() && !known.contains(&*peer.member.id) && !has_sign_of_server(peer) => {
                    summary.left.push(name)
                }
                PeerClass::Unhealthy(_) | PeerClass::Unreachable(_) if is_excused => summary.left.push(name),
                PeerClass::Serving => summary.serving.push(name),
                PeerClass::Left => summary.left.push(name),
                PeerClass::Joining => summary.joining.push(name),
                PeerClass::Unhealthy(reason) => summary.unhealthy.push((name, reason)),
                PeerClass::Unreachable(reason) => summary.unreachable.push((name, reason)),
            }
        }
        summary
    }

    /// Returns true if every peer is either serving or has left gracefully.
    pub fn all_serving_or_left(&self) -> bool {
        self.joining.is_empty() && self.unhealthy.is_empty() && self.unreachable.is_empty()
    }
}

impl fmt::Display for PeersByAvailability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut parts = Vec::new();
        for (members, label) in
            [(&self.serving, "serving"), (&self.left, "left gracefully"), (&self.joining, "receiving state")]
        {
            if !members.is_empty() {
                parts.push(format!("{label}: {}", format_names(members)));
            }
        }
        let unhealthy: Vec<String> = self.unhealthy.iter().map(|(name, reason)| format!("{name}: {reason}")).collect();
        let unreachable: Vec<String> =
            self.unreachable.iter().map(|(name, reason)| format!("{name}: {reason}")).collect();
        for (reasons, label) in [(unhealthy, "unhealthy"), (unreachable, "not reachable")] {
            if !reasons.is_empty() {
                parts.push(format!("{label}: {}", reasons.join("; ")));
            }
        }
        f.write_str(&parts.join("; "))
    }
}

/// The [`PeersByAvailability`] group that a peer belongs to.
enum PeerClass {
    Serving,
    Left,
    Joining,
    Unhealthy(PeerUnhealthyReason),
    Unreachable(String),
}

/// Checks whether the member `own` may stop without endangering quorum or deleting the only copy of its data. The
/// module documentation states the rule.
pub fn check_leave(
    own: &Observation,
    others: &[PeerStatus],
    intent: BoshStopIntent,
) -> Result<LeaveAllowed, LeaveRefused> {
    if intent.deployment_deleted {
        return Ok(LeaveAllowed::DeploymentDeleted);
    }
    if others.is_empty() {
        if intent.instance_deleted && own.position_status != PositionStatus::Empty {
            let reason = Box::new(OnlyCopyReason::OnlyMember);
            return Err(LeaveRefused::OnlyCopy { position: own.position_status.clone(), reason });
        }
        return Ok(LeaveAllowed::OnlyMember);
    }
    if !may_be_in_primary(own, others) {
        // The member serves no clients, but its data still needs protection if the disk is being deleted.
        let refusal = if intent.instance_deleted { only_copy_refusal(own, others) } else { None };
        return refusal.map_or_else(|| check_joiner_leave(own, others), Err);
    }
    let observed = || others.iter().filter_map(PeerStatus::observation).chain([own]);
    let components = find_primary_components(observed());
    let allowed = if is_operator_responsible(own, others) {
        Some(LeaveAllowed::Maintenance)
    } else {
        matches!(components, PrimaryComponents::Split(_)).then_some(LeaveAllowed::SplitBrain)
    };
    // Partitioned members keep reporting the old view for a few seconds, so one apparent component may be two.
    let may_be_split = matches!(
        &components,
        PrimaryComponents::One(p) if !p.forked_members.is_empty() || p.unrecorded_member.is_some()
    );
    if intent.instance_deleted
        && (allowed.is_some() || may_be_split)
        && let Some(refusal) = only_copy_refusal(own, others)
    {
        // Even if the quorum check is skipped, the disk must not be deleted while it may hold the only copy.
        return Err(refusal);
    }
    if let Some(allowed) = allowed {
        return Ok(allowed);
    }
    if !intent.instance_deleted && may_stop_for_larger_disk(own, others) {
        return Ok(LeaveAllowed::DiskFull);
    }
    let (peers, others) = (others, PeersByAvailability::from_peers(own, others));
    // Assume that unreachable peers have failed: the serving peers must be a majority without them and this member.
    let missing = others.unreachable.len() + usize::from(!intent.instance_deleted);
    let majority = others.unreachable.is_empty() || others.serving.len() > missing;
    if !others.joining.is_empty() || !others.unhealthy.is_empty() || !majority {
        return Err(LeaveRefused::PeersNotReady(others));
    }
    if intent.instance_deleted && others.serving.is_empty() {
        let reason = Box::new(OnlyCopyReason::NoPeerServing(others));
        return Err(LeaveRefused::OnlyCopy { position: own.position_status.clone(), reason });
    }
    if others.serving.is_empty() {
        return check_last_member_leave(own, peers, intent);
    }
    if intent.instance_deleted
        && let Some(peer) = peers.iter().filter_map(PeerStatus::observation).find(|peer| is_deleted_first(peer, own))
    {
        return Err(LeaveRefused::PeerLeavesFirst(peer.member.name.clone()));
    }
    if intent.restarts || intent.instance_deleted {
        find_required_successor(own, peers).map_err(LeaveRefused::SuccessorDiffers)?;
    }
    Ok(LeaveAllowed::PeersServing(others.serving))
}

/// Returns whether maintenance mode skips the check of quorum. A forgotten maintenance must not do that in every later
/// deploy, so this lasts only until its planned end.
fn is_operator_responsible(own: &Observation, others: &[PeerStatus]) -> bool {
    ClusterMaintenance::from_observations(others.iter().filter_map(PeerStatus::observation).chain([own]))
        .is_within_planned_time(&own.member.name, own.maintenance.read_at_unix_secs)
}

/// Returns whether `peer` must leave before `own` when BOSH deletes both in parallel. If two leave at the same moment,
/// Galera can count both as failed, and the remaining member loses quorum.
fn is_deleted_first(peer: &Observation, own: &Observation) -> bool {
    let is_stopping = peer.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Stopping);
    peer.being_deleted && peer.process.is_some() && (is_stopping || peer.member.name > own.member.name)
}

/// Checks whether a member of the primary component may stop when its configured peers have all left or never joined.
fn check_last_member_leave(
    own: &Observation,
    peers: &[PeerStatus],
    intent: BoshStopIntent,
) -> Result<LeaveAllowed, LeaveRefused> {
    let still_running = peers.iter().filter(|peer| has_sign_of_server(peer)).count();
    let in_view = own.wsrep.as_ref().and_then(|wsrep| usize::try_from(wsrep.data_member_count()).ok());
    if in_view.is_some_and(|members| members > still_running + 1) {
        return Ok(LeaveAllowed::UnconfiguredPeersRemain);
    }
    let configured: Vec<Member> = peers.iter().map(|peer| peer.member.clone()).collect();
    if own.member_state.has_no_remaining_peers(&own.member.id, &configured) {
        let has_arbitrator = own.wsrep.as_ref().is_some_and(|wsrep| wsrep.arbitrator_count() > 0);
        return if has_arbitrator { Err(LeaveRefused::OnlyArbitratorRemains) } else { Ok(LeaveAllowed::SoleMember) };
    }
    // Members that never joined do not count, or a failed scale-out would block the deploy that repairs it.
    let maintenance =
        ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation).chain([own]));
    let known = |member: &Member| own.member_state.known_member(member);
    let is_scaling_down = configured.iter().filter_map(known).any(|known| known.deleted);
    let is_stopped = |member: &&Member| {
        // BOSH deletes a member whose VM is gone without a drain, so only the operator can say that it will not return.
        // In any other deploy, this member's next configuration still lists it.
        let is_named = maintenance.active_scopes().contains(&MaintenanceScope::Member(member.name.clone()));
        !(is_named && is_scaling_down) && known(member).is_some_and(|known| !known.deleted)
    };
    let stopped: Vec<String> = configured.iter().filter(is_stopped).map(|member| member.name.clone()).collect();
    if intent.restarts && !stopped.is_empty() {
        return Err(LeaveRefused::WouldNotRestart(stopped));
    }
    Ok(LeaveAllowed::LastMember)
}

/// Returns true if a member must cut itself off from its component before stopping, because only joiners would remain.
/// After a graceful leave they would keep quorum without any data.
///
/// `peers_are_all_joiners` comes from the error log, and is `None` if the log does not go back far enough. Clients can
/// inject text into that log, so `others` is called to confirm by polling the peers. Without the log, the state of
/// every peer must be known, because an unresponsive peer may be serving.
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

/// Returns true if no peer is seen in the primary component with complete data, and at least one is or may be a joiner.
fn only_joiners_remain(others: &[PeerStatus]) -> bool {
    let may_be_joining = |peer: &PeerStatus| match peer.observation() {
        None => true,
        Some(o) => match &o.wsrep {
            Some(wsrep) => wsrep.is_primary() || wsrep.local_state == WsrepLocalState::Joining,
            None => o.process.is_some(),
        },
    };
    others.iter().any(may_be_joining) && !others.iter().any(is_primary_with_complete_data)
}

/// Returns true if the poll shows whether the peer is serving: it reports wsrep status, is stopped, or has SQL closed.
fn is_serving_state_known(peer: &PeerStatus) -> bool {
    let is_known =
        |o: &Observation| o.wsrep.is_some() || o.process.is_none() || matches!(o.sql, SqlProbe::Closed { .. });
    peer.observation().is_some_and(is_known)
}

/// Returns true if the peer is reachable, is in a primary component and has complete data (is not a joiner).
pub fn is_primary_with_complete_data(peer: &PeerStatus) -> bool {
    peer.observation()
        .and_then(|o| o.wsrep.as_ref())
        .is_some_and(|w| w.is_primary() && w.local_state.has_complete_state())
}

/// Applies the join rule against the members that stay, and returns a refusal unless they have all of this member's
/// data.
fn only_copy_refusal(own: &Observation, others: &[PeerStatus]) -> Option<LeaveRefused> {
    if own.position_status == PositionStatus::Empty || own.position_status.is_partial_sst() {
        return None;
    }
    // A new member that has never been Synced has only what a donor sent it.
    let state = &own.member_state;
    let is_first_join =
        state.peers.known_members.is_empty() && state.join.pending.as_ref().is_some_and(|j| j.start_position.is_none());
    let stays = |peer: &&PeerStatus| peer.observation().is_some_and(|o| !o.being_deleted);
    if is_first_join && others.iter().filter(stays).any(is_primary_with_complete_data) {
        return None;
    }
    let components = find_primary_components(others.iter().filter(stays).filter_map(PeerStatus::observation));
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

/// Checks whether a member that does not report a primary component may stop. A joiner has a vote all the same.
fn check_joiner_leave(own: &Observation, others: &[PeerStatus]) -> Result<LeaveAllowed, LeaveRefused> {
    let observed = || others.iter().filter_map(PeerStatus::observation);
    let is_starting = own.wsrep.is_none() && own.process.as_ref().is_some_and(|p| !p.is_offline_run);
    let shares_view = |view: &&SavedView| {
        is_starting && observed().filter_map(|o| o.disk.saved_view.content()).any(|theirs| view.is_same_view(theirs))
    };
    let (Some(view), PrimaryComponents::One(primary)) =
        (own.disk.saved_view.content().filter(shares_view), find_primary_components(observed()))
    else {
        return Ok(LeaveAllowed::NotPrimary);
    };
    let child = own.supervisor.status().map(|supervisor| supervisor.child.as_ref());
    // Without a supervisor, assume that the transfer has a donor. Nothing would abort a start that is stuck.
    let can_abort_transfer = child.is_none_or(|child| child.is_some_and(|child| child.joiner_stall.is_some()));
    if is_operator_responsible(own, others) {
        Ok(LeaveAllowed::Maintenance)
    } else if is_every_vote_needed(view.members.len()) && !can_abort_transfer {
        Err(LeaveRefused::JoinerVoteNeeded(primary.members))
    } else {
        Ok(LeaveAllowed::Joiner)
    }
}

/// Returns true if the member is, or may be, in a primary component. A server that hangs or has run out of connections
/// reports no status but still has a vote.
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

/// Returns true if there is any sign that `mariadbd` may be running on the peer. If BOSH has given the peer's address to
/// another instance, an open port there belongs to that instance.
fn has_sign_of_server(peer: &PeerStatus) -> bool {
    let is_address_reused = matches!(peer.poll_result, PollResult::WrongInstance(_));
    !is_address_reused && peer.sign_of_life().is_some()
        || peer.observation().is_some_and(|o| o.process.is_some() || o.wsrep.is_some())
}

fn classify_peer(peer: &PeerStatus, member_state: &MemberState) -> PeerClass {
    let Some(observation) = peer.observation() else {
        // A peer that announced its departure but shows a sign of life has restarted, and its state is unknown.
        // A new instance can inherit a deleted peer's name, and its join then counts as that name's return.
        let is_deleted = member_state.known_member(&peer.member).is_some_and(|known| known.deleted);
        let has_departed = is_deleted || member_state.peers.gracefully_departed.contains(&peer.member.name);
        let has_left = has_departed && !has_sign_of_server(peer);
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
    if let Some(stall) = observation.write_stall.as_ref().filter(|stall| !matches!(stall.removal, Removal::Refused(_)))
    {
        // The deploy that enlarges the disks must get past a member that has left because its disk is full.
        let has_left = stall.cause == StallCause::DiskFull && observation.is_non_primary();
        return if has_left {
            PeerClass::Left
        } else {
            PeerClass::Unhealthy(PeerUnhealthyReason::Stalled(stall.cause.clone()))
        };
    }
    match &observation.wsrep {
        Some(wsrep) if wsrep.can_serve_clients() => PeerClass::Serving,
        Some(wsrep) if wsrep.is_primary() => match wsrep.local_state {
            WsrepLocalState::Joining | WsrepLocalState::Joined => PeerClass::Joining,
            _ => PeerClass::Unhealthy(unhealthy_wsrep_state(wsrep)),
        },
        Some(wsrep) => PeerClass::Unhealthy(unhealthy_wsrep_state(wsrep)),
        None if observation.process.as_ref().is_some_and(|p| p.has_sst_script) => PeerClass::Joining,
        // Stopped gracefully while its agent still runs: by monit, or by BOSH a moment ago.
        None if observation.process.is_none()
            && supervisor.is_none()
            && observation.member_state.last_view.left_gracefully =>
        {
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
    use crate::types::observation::PortProbe;
    use crate::types::position_status::UnknownPositionReason;

    const UPDATE: BoshStopIntent =
        BoshStopIntent { deployment_deleted: false, instance_deleted: false, restarts: false };
    const RESTART: BoshStopIntent = BoshStopIntent { restarts: true, ..UPDATE };
    const SCALE_IN: BoshStopIntent = BoshStopIntent { instance_deleted: true, ..UPDATE };
    const DELETE_DEPLOYMENT: BoshStopIntent = BoshStopIntent { deployment_deleted: true, ..SCALE_IN };

    fn serving_peer(n: u32) -> PeerStatus {
        reachable(primary_member(n, 9, &[0, 1, 2]))
    }

    fn leave_verdict(own: &Observation, others: &[PeerStatus], intent: BoshStopIntent) -> String {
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
        // Galera reports Initialized for a member that has merged back and is still waiting for a donor.
        let rejoining = || reachable(primary_member(1, 9, &[0, 1, 2]).with_wsrep_state(Primary, Initialized));
        for (others, expected) in [
            (vec![joining(), unreachable_peer(2)], true),
            (vec![receiving(), unreachable_peer(2)], true),
            (vec![receiving()], true),
            (vec![cut_off()], false),
            (vec![joining(), cut_off()], true),
            (vec![joining(), serving_peer(2)], false),
            (vec![joining(), reachable(primary_member(2, 9, &[0, 1, 2]).with_phase(SupervisorPhase::Stopping))], false),
            // Galera reports the joiners, but their agents are slow to respond.
            (vec![unreachable_peer(1), unreachable_peer(2)], true),
            (vec![reachable(down_member(1, 9)), unreachable_peer(2)], true),
            (vec![reachable(down_member(1, 9)), reachable(down_member(2, 9))], false),
            (vec![rejoining(), cut_off()], true),
            (vec![], false),
        ] {
            assert_eq!(only_joiners_remain(&others), expected, "{others:?}");
        }
    }

    #[test]
    fn joiner_waits_while_killing_it_would_cost_quorum() {
        use crate::types::observation::{StartMode, SupervisedServerStatus, SupervisorPollResult, TransferStall};

        let joiner = |view: &[u32], has_donor: bool| {
            running(0, 9).with_saved_view(saved_view(0, 7, view)).with(|o| {
                let SupervisorPollResult::Present(supervisor) = &mut o.supervisor else { unreachable!() };
                let stall = TransferStall { stalled_secs: 0, timeout_secs: 600, is_sst: Some(true) };
                let child = SupervisedServerStatus::new(9, StartMode::Join, 5);
                supervisor.child = Some(SupervisedServerStatus { joiner_stall: has_donor.then_some(stall), ..child });
            })
        };
        let crashed = down_member(0, 9).with_saved_view(saved_view(0, 7, &[0, 1]));
        let donor = |seq, view: &[u32]| reachable(primary_member(1, 9, view).with_saved_view(saved_view(1, seq, view)));
        let rows = [
            (joiner(&[0, 1], true), donor(7, &[0, 1]), "yes: this member is still joining", "receives an SST"),
            (joiner(&[0, 1], false), donor(7, &[0, 1]), "no: mysql/1 would lose quorum", "waits for a donor"),
            (joiner(&[0, 1, 2], false), donor(7, &[0, 1, 2]), "yes: this member is still joining", "two remain"),
            (crashed, donor(7, &[0, 1]), "yes: this member is not in a primary", "has crashed"),
            (joiner(&[0, 1], false), donor(8, &[1]), "yes: this member is not in a primary", "is out of the view"),
            (joiner(&[0, 1], false).in_maintenance(), donor(7, &[0, 1]), "yes: maintenance", "maintenance mode"),
        ];
        check_all_rows(rows, |(own, donor, expected, case)| {
            let verdict = leave_verdict(&own, &[donor, unreachable_peer(2)], UPDATE);
            assert!(verdict.starts_with(expected), "{case}: {verdict}");
        });
    }

    // Covers: K9, Q4, Q5, H11
    #[test]
    fn leave_is_refused_when_it_would_endanger_quorum() {
        let own = || primary_member(0, 9, &[0, 1, 2]);
        let with_departed = |names: &[&str]| {
            own().with(|o| o.member_state.peers.gracefully_departed = names.iter().map(|n| (*n).to_owned()).collect())
        };
        let with_last_members = |all: &[u32]| own().with(|o| o.member_state.peers.known_members = known_members(all));
        let in_state = |n, status, state| reachable(primary_member(n, 9, &[0, 1, 2]).with_wsrep_state(status, state));
        let stopping = |n| reachable(primary_member(n, 9, &[0, 1, 2]).with_phase(SupervisorPhase::Stopping));
        let stopped_gracefully = |n| {
            reachable(
                down_member(n, 9)
                    .stopped_cleanly()
                    .without_supervisor()
                    .with(|o| o.member_state.last_view.left_gracefully = true),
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
                "yes: mysql/1, mysql/2 will keep serving",
                "a rolling update",
            ),
            (
                own(),
                vec![serving_peer(1)],
                UPDATE,
                "yes: mysql/1 will keep serving",
                "two members: the other stays primary",
            ),
            (own(), vec![], UPDATE, "yes: this is the only member", "a single node"),
            (own(), vec![], SCALE_IN, "no: its disk would be deleted", "a single node moves to another AZ"),
            (
                own(),
                vec![in_state(1, Primary, Donor), serving_peer(2)],
                UPDATE,
                "yes: mysql/1, mysql/2 will keep serving",
                "a donor serves",
            ),
            (
                own(),
                vec![in_state(1, Primary, Joined), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer is catching up",
            ),
            (
                own(),
                vec![in_state(1, Primary, Joining), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer is joining",
            ),
            (
                own(),
                vec![receiving.clone(), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer is receiving an SST with SQL still closed",
            ),
            (
                own(),
                vec![in_state(1, NonPrimary, Initialized), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer is partitioned",
            ),
            (own(), vec![crashed(1), serving_peer(2)], UPDATE, "no: it would leave 1", "a peer crashed"),
            (
                own(),
                vec![reachable(down_member(1, 9)), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer is waiting to start",
            ),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer is unreachable: 1 of 3 would remain",
            ),
            (
                own(),
                vec![refusing_peer(1), serving_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "a peer's VM is up, but the peer is down for an unknown reason",
            ),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3), serving_peer(4)],
                UPDATE,
                "yes: mysql/2, mysql/3, mysql/4 will keep serving",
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
                "2 of 4 is not a majority",
            ),
            (
                own(),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                SCALE_IN,
                "yes: mysql/2, mysql/3 will keep serving",
                "2 of 3",
            ),
            (
                with_last_members(&[0, 2, 3]),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                UPDATE,
                "yes: mysql/2, mysql/3 will keep serving",
                "rolling back a failed deploy whose new instance never came up",
            ),
            (
                with_last_members(&[0, 2, 3]),
                vec![reachable(empty_member(1)), serving_peer(2), serving_peer(3)],
                UPDATE,
                "yes: mysql/2, mysql/3 will keep serving",
                "the new instance never came up, but its agent responds",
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
                "another peer has seen the new instance in the cluster",
            ),
            (
                with_last_members(&[0, 1, 2, 3]),
                vec![unreachable_peer(1), serving_peer(2), serving_peer(3)],
                UPDATE,
                "no: it would leave 2",
                "the new instance did come up",
            ),
            (own(), vec![stopping(1), stopping(2)], UPDATE, "yes: all others have left gracefully", "all stop at once"),
            (
                own(),
                vec![stopped_gracefully(1), serving_peer(2)],
                UPDATE,
                "yes: mysql/2 will keep serving",
                "stopped by monit",
            ),
            (
                with_departed(&["mysql/1"]),
                vec![refusing_peer(1), serving_peer(2)],
                UPDATE,
                "yes: mysql/2 will keep serving",
                "bosh stop, second member",
            ),
            (
                with_departed(&["mysql/1", "mysql/2"]).with_wsrep(|w| w.cluster_size = 1),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: all others have left gracefully",
                "bosh stop, last member",
            ),
            (
                with_departed(&["mysql/1"]),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "no: it would leave 0",
                "one left, another is lost",
            ),
            (
                own(),
                vec![stopping(1), serving_peer(2)],
                SCALE_IN,
                "yes: mysql/2 will keep serving",
                "3 to 1: two leave at once",
            ),
            (
                own(),
                vec![unreachable_peer(1), crashed(2)],
                DELETE_DEPLOYMENT,
                "yes: the deployment is being deleted",
                "with an unhealthy member",
            ),
            (
                wedged_self.clone(),
                vec![reachable(member_waiting_for_primary(1, 9, 3)), reachable(member_waiting_for_primary(2, 9, 3))],
                UPDATE,
                "yes: this member is not in a primary",
                "all members wait for a primary component",
            ),
            (
                wedged_self,
                vec![serving_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: this member is not in a primary",
                "only this member waits for a primary component",
            ),
            (
                own().with_wsrep_state(NonPrimary, Initialized),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: this member is not in a primary",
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
                "yes: maintenance mode is on",
                "the operator is responsible (H1)",
            ),
            (
                own().in_maintenance().with(|o| o.maintenance.read_at_unix_secs = 8200),
                vec![unreachable_peer(1), serving_peer(2)],
                UPDATE,
                "no:",
                "maintenance mode is past its planned end",
            ),
            (
                with_maintenance_read_error(own()),
                vec![unreachable_peer(1), unreachable_peer(2)],
                UPDATE,
                "no:",
                "the maintenance records are unreadable",
            ),
            (
                hung.clone(),
                vec![serving_peer(1), serving_peer(2)],
                UPDATE,
                "yes: mysql/1, mysql/2 will keep serving",
                "this member hangs, and the peers are healthy",
            ),
            (
                hung,
                vec![serving_peer(1), unreachable_peer(2)],
                UPDATE,
                "no: it would leave 1",
                "this member hangs but still has a vote",
            ),
            (
                down_member(0, 9),
                vec![serving_peer(1), unreachable_peer(2)],
                UPDATE,
                "yes: this member is not in a primary",
                "this member is waiting to start",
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
                "unhealthy: mysql/1: Synced, in the primary component",
            ),
            (in_state(NonPrimary, Synced), "unhealthy: mysql/1: Synced, without quorum"),
            (in_state(NonPrimary, Joined), "unhealthy: mysql/1: Joined, without quorum"),
            (in_state(Primary, Joined), "receiving state: mysql/1"),
            (receiving, "receiving state: mysql/1"),
            (
                running(1, 9).without_supervisor(),
                "unhealthy: mysql/1: mariadbd is not responding, and galera-start is not running",
            ),
            (
                down_member(1, 9).without_supervisor(),
                "unhealthy: mysql/1: neither mariadbd nor galera-start is running",
            ),
            (
                down_member(1, 9).without_supervisor().with(|o| o.member_state.last_view.left_gracefully = true),
                "left gracefully: mysql/1",
            ),
            (in_state(Primary, Synced).with(|o| o.being_deleted = true), "left gracefully: mysql/1"),
        ] {
            assert_eq!(PeersByAvailability::from_peers(&own, &[reachable(other)]).to_string(), expected);
        }
    }

    // Covers: A5
    #[test]
    fn disk_deletion_requires_data_on_a_remaining_member() {
        let remaining = || vec![serving_peer(1), serving_peer(2)];
        let being_deleted = |n| reachable(primary_member(n, 9, &[0, 1, 2]).with(|o| o.being_deleted = true));
        let split = vec![reachable(primary_member(1, 9, &[1])), reachable(primary_member(2, 9, &[2]))];
        let first_join = || {
            running(0, 9).with(|o| {
                o.member_state = MemberState::default();
                o.member_state.record_join_start(None, &epoch_history(&[(1, 0)]), None, None);
            })
        };
        let rows = [
            (down_member(0, 9), remaining(), true, "the cluster has all of its data"),
            (down_member(0, 12), remaining(), false, "the member is ahead"),
            (
                down_member(0, 9).with(|o| o.member_state = MemberState::default()),
                remaining(),
                false,
                "no epoch history, so nothing is proven",
            ),
            (
                down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition),
                remaining(),
                false,
                "the position is unknown",
            ),
            (empty_member(0), remaining(), true, "no data"),
            (first_join(), remaining(), true, "a new member receives its first SST"),
            (first_join(), vec![being_deleted(1)], false, "its donor is deleted too"),
            (
                down_member(0, 9).with_unknown_position(UnknownPositionReason::SstInterrupted),
                remaining(),
                true,
                "a partial SST",
            ),
            (
                down_member(0, 9),
                vec![being_deleted(1), being_deleted(2)],
                false,
                "every member with the data is being deleted",
            ),
            (down_member(0, 9), vec![unreachable_peer(1), unreachable_peer(2)], false, "no peer is reachable"),
            (
                empty_member(0),
                vec![unreachable_peer(1), unreachable_peer(2)],
                true,
                "an empty member needs no reachable peer",
            ),
            (
                primary_of_three(0).in_maintenance(),
                vec![unreachable_peer(1), unreachable_peer(2)],
                false,
                "maintenance mode",
            ),
            (down_member(0, 9), split, false, "split brain: the surviving side is unknown"),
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
            (PeersByAvailability { serving: names(), left: names(), ..PeersByAvailability::default() }, true),
            (PeersByAvailability { joining: names(), ..PeersByAvailability::default() }, false),
            (
                PeersByAvailability {
                    unhealthy: vec![("mysql/1".into(), PeerUnhealthyReason::Down)],
                    ..PeersByAvailability::default()
                },
                false,
            ),
            (
                PeersByAvailability {
                    unreachable: vec![("mysql/1".into(), "timed out".into())],
                    ..PeersByAvailability::default()
                },
                false,
            ),
        ] {
            assert_eq!(others.all_serving_or_left(), expected, "{others}");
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
            (serving_peer(1), true, "wsrep status is available"),
            (reachable(down_member(1, 9)), true, "mariadbd is stopped"),
            (reachable(running(1, 9)), true, "SQL is not open yet"),
            (reachable(running(1, 9).with(|o| o.sql = SqlProbe::TimedOut)), false, "mariadbd hangs"),
            (unreachable_peer(1), false, "the peer is unreachable"),
        ];
        check_all_rows(rows, |(peer, is_known, case)| assert_eq!(is_serving_state_known(&peer), is_known, "{case}"));
    }

    #[test]
    fn last_member_restarts_only_if_it_can_bootstrap_alone() {
        let after_departures = |in_view: &[u32], deleted: [bool; 2]| {
            primary_member(0, 9, in_view).with(|o| {
                o.member_state.peers.known_members = known_members(&[0, 1, 2]);
                o.member_state.record_peer_departure("mysql/1", deleted[0]);
                o.member_state.record_peer_departure("mysql/2", deleted[1]);
            })
        };
        let add_arbitrator = |wsrep: &mut WsrepStatus| {
            wsrep.cluster_size += 1;
            wsrep.incoming_addresses.push(',');
        };
        let rows = [
            (after_departures(&[0], [true, true]), RESTART, "yes: no other member remains"),
            (after_departures(&[0], [true, true]).with_wsrep(add_arbitrator), UPDATE, "before the arbitrator"),
            (after_departures(&[0], [false, false]), UPDATE, "all others have left gracefully"),
            (after_departures(&[0], [false, false]), RESTART, "wait for the stopped members (mysql/1, mysql/2)"),
            (after_departures(&[0], [true, false]), RESTART, "wait for the stopped members (mysql/2)"),
            (
                after_departures(&[0], [true, false])
                    .with_maintenance_records(&[maintenance_on_record(member_maintenance_scope(2), 1)]),
                RESTART,
                "yes: all others have left",
            ),
            (
                after_departures(&[0], [false, false])
                    .with_maintenance_records(&[1, 2].map(|n| maintenance_on_record(member_maintenance_scope(n), 1))),
                RESTART,
                "wait for the stopped members (mysql/1, mysql/2)",
            ),
            (
                after_departures(&[0], [false, false])
                    .with(|o| o.member_state.peers.known_members = known_members(&[0])),
                RESTART,
                "yes: all others have left",
            ),
            (after_departures(&[0, 3, 4], [false, false]), RESTART, "does not list yet will keep serving"),
        ];
        check_all_rows(rows, |(own, intent, expected)| {
            let verdict = leave_verdict(&own, &[refusing_peer(1), unreachable_peer(2)], intent);
            assert!(verdict.contains(expected), "{verdict}");
        });
        let reused_address = |n| PeerStatus {
            poll_result: PollResult::WrongInstance("another instance answered".into()),
            galera_port: Some(PortProbe::Open),
            ..unreachable_peer(n)
        };
        let own = after_departures(&[0, 3, 4], [true, true]).with(|o| o.member_state.record_peer_return("mysql/1"));
        let verdict = leave_verdict(&own, &[1, 2].map(reused_address), RESTART);
        assert!(verdict.contains("does not list yet will keep serving"), "{verdict}");
    }

    #[test]
    fn writer_does_not_leave_its_role_to_other_columns() {
        let difference = column_difference(&[&[1, 2], &[0]], Some(0));
        let rows = [
            (0, RESTART, false, false, "a deploy"),
            (0, SCALE_IN, false, false, "its deletion"),
            (0, UPDATE, false, true, "a stop"),
            (0, DELETE_DEPLOYMENT, false, true, "the deletion of the deployment"),
            (0, RESTART, true, true, "maintenance mode"),
            (1, RESTART, false, true, "it is not the writer"),
        ];
        check_all_rows(rows, |(writer, intent, in_maintenance, may_leave, case)| {
            let [own, others @ ..] = members_with_difference(writer, &difference);
            let own = if in_maintenance { own.in_maintenance() } else { own };
            let refusal = check_leave(&own, &others.map(reachable), intent).err();
            assert_eq!(
                refusal.map(|it| matches!(it, LeaveRefused::SuccessorDiffers(_))),
                (!may_leave).then_some(true),
                "{case}"
            );
        });
    }

    #[test]
    fn members_that_are_deleted_in_parallel_leave_one_at_a_time() {
        let deleted = |n| primary_member(n, 9, &[0, 1, 2]).with(|o| o.being_deleted = true);
        let rows = [
            (1, deleted(2), "no: mysql/2 is being deleted too"),
            (2, deleted(1), "yes: mysql/0 will keep serving"),
            (2, deleted(1).with_phase(SupervisorPhase::Stopping), "no: mysql/1 is being deleted too"),
            (1, down_member(2, 9).with(|o| o.being_deleted = true), "yes: mysql/0 will keep serving"),
        ];
        check_all_rows(rows, |(own, peer, expected)| {
            let verdict = leave_verdict(&deleted(own), &[serving_peer(0), reachable(peer)], SCALE_IN);
            assert!(verdict.starts_with(expected), "{verdict}");
        });
    }

    #[test]
    fn new_instance_counts_once_its_server_appears() {
        let own = primary_member(0, 9, &[0]).with(|o| o.member_state.peers.known_members = known_members(&[0]));
        let listens = PeerStatus { galera_port: Some(PortProbe::Open), ..unreachable_peer(1) };
        let rows = [
            (unreachable_peer(1), false, "it never came up"),
            (reachable(running(1, 9)), true, "it may be joining"),
            (listens, true, "its Galera port is open"),
        ];
        check_all_rows(rows, |(new, counts, case)| {
            assert_eq!(PeersByAvailability::from_peers(&own, &[new]).left.is_empty(), counts, "{case}")
        });
    }

    // Covers: T2
    #[test]
    fn isolation_before_stop_depends_on_log_and_peers() {
        let rows = [
            (Some(true), unreachable_peer(1), true, "the log shows only joiners"),
            (Some(true), reachable(primary_member(1, 9, &[0, 1])), false, "the log is wrong"),
            (Some(false), unreachable_peer(1), false, "the log shows a peer with complete data"),
            (None, unreachable_peer(1), false, "no log and no reachable peer"),
            (None, reachable(running(1, 9)), true, "no log, but the peer is seen joining"),
        ];
        check_all_rows(rows, |(log, other, expected, case)| {
            assert_eq!(should_isolate_before_stop(log, || vec![other]), expected, "{case}")
        });
    }

    #[test]
    fn failed_peer_in_maintenance_mode_is_excused_once_it_is_out_of_the_view() {
        let (during, after_planned_end) = (1001, 8200);
        let rows = [
            (&[0, 2][..], 1, during, "yes"),
            (&[0, 1, 2], 1, during, "no"),
            (&[0, 2], 2, during, "no"),
            (&[0, 2], 1, after_planned_end, "no"),
        ];
        check_all_rows(rows, |(view, named, now, expected)| {
            let record = maintenance_on_record(member_maintenance_scope(named), 1);
            let own = primary_member(0, 9, view).with_maintenance_records(&[record]);
            let own = own.with(|o| o.maintenance.read_at_unix_secs = now);
            let verdict = leave_verdict(&own, &[unreachable_peer(1), reachable(primary_member(2, 9, view))], UPDATE);
            assert!(verdict.starts_with(expected), "{view:?}: {verdict}");
        });
    }
}
