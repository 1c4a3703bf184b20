//! Decides when the arbitrator (`garbd`) starts, keeps running and stops.
//!
//! **Invariant:** `garbd` only joins a primary component that data members formed, and never outlives the last of them.
//! It has no data and therefore no position, so it counts for quorum but never as evidence for a bootstrap. A bootstrap
//! changes the group name, so `garbd` carries no state across one: it is restarted with the name that the members use.
//!
//! Measured with Galera 26.4: if all members crash, `garbd` becomes non-primary and merges into the next group that is
//! bootstrapped with the same name. If all members stop gracefully, `garbd` stays *primary* on its own. The members
//! then bootstrap a second primary component that never merges with it, and neither side yields.

use std::fmt;
use std::time::Duration;

use galera::garbd_log::GarbdComponent;

use super::primary_component::{PrimaryComponent, PrimaryComponents, QuorumAtRisk, find_primary_components};
use super::stall::backoff::RemovalBackoff;
use super::stall::dropouts::{DropoutCounter, Presence};
use super::stall::is_vote_needed;
use crate::format::format_names;
use crate::maintenance::ClusterMaintenance;
use crate::types::cluster_topology::ClusterTopology;
use crate::types::maintenance::MaintenanceScope;
use crate::types::observation::PeerStatus;

/// Time that `garbd` may stay outside the primary component before it is restarted. Galera merges a reachable node
/// within seconds, so a longer absence means that `garbd` is cut off or has stale state.
const REJOIN_GRACE_SECS: u64 = 30;

/// State of the running `garbd` process, mostly parsed from its log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GarbdState {
    pub group_name: String,
    /// The current component; `None` if the log shows none (just started, or the log was rotated).
    pub component: Option<GarbdComponent>,
    /// Seconds since `component` last changed.
    pub component_age_secs: u64,
    /// True if the log shows that every other node in the component still awaits a state transfer.
    pub peers_are_all_joiners: bool,
    /// The log line in which `garbd` reported a fatal error, if any.
    pub fatal_error: Option<String>,
    /// True if the Galera port has a listener. Unlike a log line, a remote client cannot forge this.
    pub is_listening: bool,
}

/// Reason to leave `garbd` stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbdWaitReason {
    NoPrimary,
    SplitBrain,
    QuorumAtRisk(QuorumAtRisk),
    /// The primary component, which consists of the listed members, has no Synced member yet.
    NoSyncedMember(Vec<String>),
    /// `garbd` has left because its link flaps, and stays out for this long in all.
    Flapping(Duration),
}

impl fmt::Display for GarbdWaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdWaitReason::NoPrimary => {
                f.write_str("no primary component is reachable; an arbitrator can only join an existing one")
            }
            GarbdWaitReason::SplitBrain => f.write_str("there are two primary components; an operator must choose one"),
            GarbdWaitReason::QuorumAtRisk(at_risk) => at_risk.fmt(f),
            GarbdWaitReason::Flapping(delay) => write!(
                f,
                "its network link keeps failing, which pauses writes, so it stays out for {} s; repair the network",
                delay.as_secs()
            ),
            GarbdWaitReason::NoSyncedMember(members) => {
                write!(f, "no member of the primary component is Synced yet ({})", format_names(members))
            }
        }
    }
}

/// Reason to keep `garbd` running.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbdKeepReason {
    /// `garbd` is in a primary component with at least one data member.
    Voting,
    /// `garbd` is joining the primary component of the listed members.
    Joining(Vec<String>),
    /// `garbd` has no quorum, but its vote may help the members to regain it.
    WaitingForQuorum,
}

impl fmt::Display for GarbdKeepReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdKeepReason::Voting => f.write_str("garbd is voting in the primary component"),
            GarbdKeepReason::Joining(members) => {
                write!(f, "garbd is joining the primary component of {}", format_names(members))
            }
            GarbdKeepReason::WaitingForQuorum => {
                f.write_str("garbd has no quorum and is waiting for members to reconnect")
            }
        }
    }
}

/// Reason to stop `garbd`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbdStopReason {
    /// All members left gracefully. Alone, `garbd` would remain a primary component that no member can join.
    AllMembersLeft,
    /// The primary component uses a different group name (`wsrep_cluster_name`) than `garbd`.
    GroupNameMismatch { garbd_group: String, members: Vec<String>, primary_group: String },
    /// `garbd` has been outside the primary component of the listed members for the given number of seconds.
    JoinTimedOut(Vec<String>, u64),
    /// `garbd` logged this fatal error and closed its port, but the process has not exited.
    FatalError(String),
    /// `garbd`'s log shows it voting, but all members (listed) are Synced and count no arbitrator.
    VoteNotCounted(Vec<String>),
    /// `garbd` has no quorum and no member is running. It would block PC recovery, which completes only when exactly
    /// the members of the saved view are present.
    NoLiveMember,
    /// See [`FlappingTracker`].
    Flapping,
}

impl fmt::Display for GarbdStopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdStopReason::AllMembersLeft => {
                f.write_str("all members have left; garbd alone would be a primary component that no member can join")
            }
            GarbdStopReason::NoLiveMember => {
                f.write_str("garbd has no quorum and no member is running; it would block PC recovery")
            }
            GarbdStopReason::Flapping => f.write_str("its network link keeps failing, and each dropout pauses writes"),
            GarbdStopReason::FatalError(log_line) => {
                write!(f, "garbd has failed and will be restarted; it logged: {log_line}")
            }
            GarbdStopReason::VoteNotCounted(members) => {
                write!(
                    f,
                    "garbd reports that it is voting, but {} count no arbitrator; restarting garbd",
                    format_names(members)
                )
            }
            GarbdStopReason::GroupNameMismatch { garbd_group, members, primary_group } => {
                write!(
                    f,
                    "garbd is in group {garbd_group}, but the primary component of {} is in group {primary_group}",
                    format_names(members)
                )
            }
            GarbdStopReason::JoinTimedOut(members, seconds) => write!(
                f,
                "garbd has been outside the primary component of {} for {seconds} s; restarting garbd",
                format_names(members)
            ),
        }
    }
}

/// The action to take on `garbd`, with its reason.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ArbitratorDecision {
    StayStopped(GarbdWaitReason),
    /// Start `garbd` and join the primary component of `members`.
    Join {
        group_name: String,
        members: Vec<String>,
    },
    KeepRunning(GarbdKeepReason),
    /// Stop `garbd`. [`garbd_kill_reason`] decides between a graceful stop and a kill.
    Stop(GarbdStopReason),
}

impl fmt::Display for ArbitratorDecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ArbitratorDecision::StayStopped(reason) => write!(f, "stay stopped: {reason}"),
            ArbitratorDecision::Join { group_name, members } => {
                write!(f, "join {} in group {group_name}", format_names(members))
            }
            ArbitratorDecision::KeepRunning(reason) => write!(f, "keep running: {reason}"),
            ArbitratorDecision::Stop(reason) => write!(f, "leave: {reason}"),
        }
    }
}

/// Reason to kill `garbd` instead of stopping it gracefully. A killed `garbd` sends no leave message, so the remaining
/// nodes count its vote as lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
pub enum GarbdKillReason {
    /// No member is running, but members may start PC recovery at any moment and would trust a message from `garbd`.
    #[displaydoc("no member is running, and garbd's leave message could mislead a PC recovery")]
    NoLiveMember,
    /// After a graceful leave the joiners would keep quorum without any data, and take it from any member that
    /// reconnects.
    #[displaydoc("only joiners remain; if garbd left gracefully, they would keep quorum without data")]
    OnlyJoinersRemain,
    /// `garbd` has lost its group connection and is filling the disk with log output.
    #[displaydoc("garbd has lost its group connection and would fill the disk with its log")]
    FatalError,
}

/// Returns the reason to kill `garbd`, or `None` if it should leave its group gracefully.
///
/// `stop_reason` is `None` if the stop was requested externally. A graceful leave is safe while a member with complete
/// data remains: that member does not rely on `garbd` when it stops in turn (see
/// [`super::leave::should_isolate_before_stop`]).
pub fn garbd_kill_reason(garbd: &GarbdState, stop_reason: Option<&GarbdStopReason>) -> Option<GarbdKillReason> {
    match stop_reason {
        Some(GarbdStopReason::NoLiveMember) => Some(GarbdKillReason::NoLiveMember),
        Some(GarbdStopReason::FatalError(_)) => Some(GarbdKillReason::FatalError),
        _ => garbd.peers_are_all_joiners.then_some(GarbdKillReason::OnlyJoinersRemain),
    }
}

/// Decides whether to start, keep or stop `garbd`, based on the members' observations. `garbd_state` is `None` if
/// `garbd` is not running.
pub fn decide_arbitrator_action(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
    garbd_state: Option<&GarbdState>,
) -> ArbitratorDecision {
    let components = find_primary_components(peers.iter().filter_map(PeerStatus::observation));
    match garbd_state {
        None => decide_while_stopped(cluster, peers, &components),
        Some(garbd) => decide_while_running(cluster, peers, &components, garbd),
    }
}

/// Keeps an arbitrator whose link flaps out of the cluster, for as long as a member would stay out. All times are offsets
/// from the same starting instant.
///
/// A member cuts its connections while it has no quorum. A `garbd` that is stopped then could never take part in a merge,
/// so it first returns, and then leaves gracefully.
#[derive(Debug, Default)]
pub struct FlappingTracker {
    dropouts: DropoutCounter,
    backoff: RemovalBackoff,
    must_leave: bool,
}

impl FlappingTracker {
    /// Returns `decision`, unless `garbd` must leave or stay out. `peers` must have been polled after `garbd` entered its
    /// component.
    pub fn adjust(
        &mut self,
        decision: ArbitratorDecision,
        peers: &[PeerStatus],
        garbd: Option<&GarbdState>,
        now: Duration,
    ) -> ArbitratorDecision {
        let observed = || peers.iter().filter_map(PeerStatus::observation);
        let synced =
            || observed().filter_map(|o| o.wsrep.as_ref()).filter(|wsrep| wsrep.is_primary() && wsrep.is_synced());
        let is_voting = decision == ArbitratorDecision::KeepRunning(GarbdKeepReason::Voting);
        let view =
            synced().filter(|wsrep| wsrep.arbitrator_count() > 0).filter_map(|wsrep| wsrep.cluster_conf_id).max();
        let presence = match (is_voting, view) {
            (true, Some(_)) => Some(Presence::Inside { view, is_catching_up: false }),
            (true, None) => None,
            (false, _) if garbd.is_some_and(|garbd| garbd.component.is_some_and(|it| !it.is_primary)) => {
                Some(Presence::Outside)
            }
            (false, _) => Some(Presence::Left),
        };
        let has_dropped_out_again = presence.is_some_and(|presence| self.dropouts.on_sample(presence, now));
        self.must_leave = (self.must_leave || has_dropped_out_again) && self.dropouts.has_recent_dropouts();
        let in_maintenance =
            ClusterMaintenance::from_observations(observed()).active_scopes().contains(&MaintenanceScope::Cluster);
        let are_all_synced = synced().count() == peers.len();
        if self.must_leave && is_voting && view.is_some() && are_all_synced && !in_maintenance {
            self.must_leave = false;
            self.backoff.on_flapping(now);
            return ArbitratorDecision::Stop(GarbdStopReason::Flapping);
        }
        match decision {
            ArbitratorDecision::Join { .. } if !self.backoff.has_passed(now) && !is_vote_needed("", peers) => {
                ArbitratorDecision::StayStopped(GarbdWaitReason::Flapping(self.backoff.delay))
            }
            decision => decision,
        }
    }
}

/// Checks whether `primary` is about to lose quorum. Members missing from the arbitrator's configuration do not count
/// as alive.
fn quorum_at_risk(primary: &PrimaryComponent, peers: &[PeerStatus]) -> Option<QuorumAtRisk> {
    primary.quorum_at_risk(peers, |_| true)
}

fn decide_while_stopped(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
    components: &PrimaryComponents,
) -> ArbitratorDecision {
    let primary = match components {
        PrimaryComponents::One(primary) => primary,
        PrimaryComponents::None => return ArbitratorDecision::StayStopped(GarbdWaitReason::NoPrimary),
        PrimaryComponents::Split(_) => return ArbitratorDecision::StayStopped(GarbdWaitReason::SplitBrain),
    };
    match quorum_at_risk(primary, peers) {
        Some(at_risk) => ArbitratorDecision::StayStopped(GarbdWaitReason::QuorumAtRisk(at_risk)),
        None if primary.synced_members.is_empty() => {
            ArbitratorDecision::StayStopped(GarbdWaitReason::NoSyncedMember(primary.members.clone()))
        }
        None => ArbitratorDecision::Join {
            group_name: primary_group_name(cluster, peers, primary),
            members: primary.members.clone(),
        },
    }
}

fn decide_while_running(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
    components: &PrimaryComponents,
    garbd: &GarbdState,
) -> ArbitratorDecision {
    if let (Some(message), false) = (&garbd.fatal_error, garbd.is_listening) {
        return ArbitratorDecision::Stop(GarbdStopReason::FatalError(message.clone()));
    }
    let component = garbd.component;
    if component.is_some_and(GarbdComponent::is_voting) {
        // A hung garbd stops logging and still appears to vote. If no member counts it, quorum does not depend on it.
        if let PrimaryComponents::One(primary) = components
            && (primary.synced_members.len(), primary.arbitrator_count) == (cluster.members.len(), 0)
            && garbd.component_age_secs >= REJOIN_GRACE_SECS
        {
            return ArbitratorDecision::Stop(GarbdStopReason::VoteNotCounted(primary.members.clone()));
        }
        // Unreachable members may be serving clients with garbd's vote, so stopping it could cost them quorum.
        return ArbitratorDecision::KeepRunning(GarbdKeepReason::Voting);
    }
    if component.is_some_and(|c| c.is_primary) {
        return ArbitratorDecision::Stop(GarbdStopReason::AllMembersLeft);
    }
    // The log of an already running garbd may have been rotated. If the members count every configured arbitrator, this
    // one is voting.
    if let (None, PrimaryComponents::One(primary)) = (component, components)
        && primary.arbitrator_count as usize >= cluster.arbitrators.len().max(1)
        && primary_group_name(cluster, peers, primary) == garbd.group_name
    {
        return ArbitratorDecision::KeepRunning(GarbdKeepReason::Voting);
    }
    match components {
        PrimaryComponents::One(primary) if primary_group_name(cluster, peers, primary) != garbd.group_name => {
            ArbitratorDecision::Stop(GarbdStopReason::GroupNameMismatch {
                garbd_group: garbd.group_name.clone(),
                members: primary.members.clone(),
                primary_group: primary_group_name(cluster, peers, primary),
            })
        }
        PrimaryComponents::One(primary)
            if garbd.component_age_secs >= REJOIN_GRACE_SECS && quorum_at_risk(primary, peers).is_none() =>
        {
            ArbitratorDecision::Stop(GarbdStopReason::JoinTimedOut(primary.members.clone(), garbd.component_age_secs))
        }
        PrimaryComponents::One(primary) => {
            ArbitratorDecision::KeepRunning(GarbdKeepReason::Joining(primary.members.clone()))
        }
        PrimaryComponents::None if component.is_some() && no_member_is_live(peers) => {
            ArbitratorDecision::Stop(GarbdStopReason::NoLiveMember)
        }
        PrimaryComponents::None | PrimaryComponents::Split(_) => {
            ArbitratorDecision::KeepRunning(GarbdKeepReason::WaitingForQuorum)
        }
    }
}

fn no_member_is_live(peers: &[PeerStatus]) -> bool {
    peers.iter().all(|peer| peer.observation().is_some_and(|o| !o.may_have_been_primary_since_start()))
}

/// Returns the primary component's group name. Prefers the name that its servers were started with, because the epoch
/// history can lag behind a bootstrap, which assigns a new name.
fn primary_group_name(cluster: &ClusterTopology, peers: &[PeerStatus], primary: &PrimaryComponent) -> String {
    let members = peers.iter().filter_map(PeerStatus::observation).filter(|o| primary.members.contains(&o.member.name));
    let configured = members.filter_map(|o| o.process.as_ref()).find_map(|p| p.group_name.clone());
    configured.or_else(|| primary.epochs.group_name().map(str::to_owned)).unwrap_or_else(|| cluster.name.clone())
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

    use super::*;
    use crate::fixtures::*;
    use crate::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
    use crate::rules::bootstrap::{BootstrapEvidence, BootstrapRefused, FenceCheck, find_automatic_proof};
    use crate::types::arbitrator::{ArbitratorPollResult, ArbitratorStatus};
    use crate::types::observation::Observation;

    fn garbd_state(is_primary: bool, voter_count: u32, component_age_secs: u64) -> GarbdState {
        GarbdState {
            group_name: "galera".into(),
            component: Some(GarbdComponent { is_primary, voter_count }),
            component_age_secs,
            peers_are_all_joiners: false,
            fatal_error: None,
            is_listening: true,
        }
    }

    // Covers: T2
    #[test]
    fn garbd_stops_gracefully_unless_that_misleads_remaining_members() {
        let only = GarbdState { peers_are_all_joiners: true, ..garbd_state(true, 2, 9) };
        let rows = [
            (garbd_state(true, 3, 9), None, None),
            (only, None, Some(GarbdKillReason::OnlyJoinersRemain)),
            (garbd_state(true, 1, 9), Some(GarbdStopReason::AllMembersLeft), None),
            (
                garbd_state(true, 3, 9),
                Some(GarbdStopReason::FatalError("-77".into())),
                Some(GarbdKillReason::FatalError),
            ),
            (garbd_state(false, 1, 9), Some(GarbdStopReason::NoLiveMember), Some(GarbdKillReason::NoLiveMember)),
        ];
        check_all_rows(rows, |(garbd, stop_reason, expected)| {
            assert_eq!(garbd_kill_reason(&garbd, stop_reason.as_ref()), expected)
        });
    }

    // Covers: Q13, H11, H12
    #[test]
    fn arbitrator_joins_stays_and_leaves_with_the_primary_component() {
        let pair = |n| reachable(primary_member(n, 9, &[0, 1]));
        let counting = |n| reachable(with_arbitrator_vote(primary_member(n, 9, &[0, 1])));
        let failed =
            |is_listening| GarbdState { fatal_error: Some("-77".into()), is_listening, ..garbd_state(true, 3, 9) };
        let isolated = |n| {
            reachable(primary_member(n, 9, &[0, 1]).with(|o| {
                o.process = running(n, 9).process;
                o.process.as_mut().unwrap().group_name = Some("galera~abc123".into());
            }))
        };
        let joining = reachable(
            primary_member(0, 9, &[0]).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining),
        );
        let without_quorum = || {
            let state = WsrepLocalState::Initialized;
            primary_member(0, 9, &[0]).with_wsrep_state(WsrepClusterStatus::NonPrimary, state)
        };
        let both_down = || vec![reachable(down_member(0, 9)), reachable(down_member(1, 9))];
        let none = || vec![unreachable_peer(0), unreachable_peer(1)];
        let losing_quorum = || vec![reachable(primary_member(0, 9, &[0, 1])), reachable(down_member(1, 9))];
        let split = || vec![reachable(primary_member(0, 9, &[0])), reachable(primary_member(1, 9, &[1]))];
        let rows = [
            (vec![pair(0), pair(1)], None, "join mysql/0, mysql/1 in group galera", "normal join"),
            (
                vec![pair(0), unreachable_peer(1)],
                None,
                "join mysql/0 in group galera",
                "one member is reachable and counts two",
            ),
            (vec![isolated(0), isolated(1)], None, "in group galera~abc123", "a forced bootstrap renamed the group"),
            (both_down(), None, "can only join", "all members are down"),
            (none(), None, "can only join", "no member is reachable"),
            (losing_quorum(), None, "quorum will be lost", "the component is about to lose quorum"),
            (
                vec![joining, reachable(down_member(1, 9))],
                None,
                "no member of the primary component is Synced",
                "the only member is still joining",
            ),
            (split(), None, "an operator must choose", "split brain"),
            (
                vec![pair(0), pair(1)],
                Some(garbd_state(true, 3, 9)),
                "keep running: garbd is voting",
                "normal operation",
            ),
            (
                none(),
                Some(garbd_state(true, 2, 900)),
                "keep running: garbd is voting",
                "s1: unreachable agents are no reason to withdraw the vote",
            ),
            (
                split(),
                Some(garbd_state(true, 2, 900)),
                "keep running: garbd is voting",
                "an operator resolves a split brain",
            ),
            (
                vec![counting(0), counting(1)],
                Some(garbd_state(true, 3, 900)),
                "keep running: garbd is voting",
                "the members count garbd",
            ),
            (vec![pair(0), pair(1)], Some(garbd_state(true, 3, 30)), "count no arbitrator", "garbd hangs"),
            (none(), Some(failed(false)), "has failed", "fatal error with the port closed"),
            (none(), Some(failed(true)), "keep running: garbd is voting", "forged error line in the log"),
            (
                vec![isolated(0), unreachable_peer(1)],
                Some(garbd_state(true, 2, 900)),
                "keep running: garbd is voting",
                "mysql/1 may depend on garbd's vote",
            ),
            (
                both_down(),
                Some(garbd_state(true, 1, 0)),
                "leave: all members have left",
                "garbd stays primary alone (measured)",
            ),
            (none(), Some(garbd_state(true, 1, 0)), "leave: all members have left", "garbd's log is sufficient"),
            (
                both_down(),
                Some(garbd_state(false, 1, 0)),
                "leave: garbd has no quorum and no member is running",
                "T2: garbd would block PC recovery",
            ),
            (
                none(),
                Some(garbd_state(false, 1, 900)),
                "keep running: garbd has no quorum",
                "partitioned: garbd merges once the network heals",
            ),
            (
                vec![reachable(without_quorum()), reachable(down_member(1, 9))],
                Some(garbd_state(false, 2, 900)),
                "keep running: garbd has no quorum",
                "its vote may restore the member's quorum",
            ),
            (vec![pair(0), pair(1)], Some(garbd_state(false, 1, 5)), "is joining", "Galera merges garbd automatically"),
            (
                vec![pair(0), pair(1)],
                Some(garbd_state(false, 1, 30)),
                "restarting",
                "not merged within the grace period",
            ),
            (losing_quorum(), Some(garbd_state(false, 1, 30)), "is joining", "no restart while quorum is at risk"),
            (
                vec![isolated(0), isolated(1)],
                Some(garbd_state(false, 1, 0)),
                "leave: garbd is in group galera",
                "the group has changed",
            ),
            (
                vec![pair(0), pair(1)],
                Some(GarbdState { component: None, ..garbd_state(false, 0, 40) }),
                "restarting",
                "garbd never found a peer",
            ),
            (
                vec![counting(0), counting(1)],
                Some(GarbdState { component: None, ..garbd_state(false, 0, 40) }),
                "keep running: garbd is voting",
                "its log was rotated, and the members count it",
            ),
        ];
        check_all_rows(rows, |(peers, own, expected, case)| {
            let actual = decide_arbitrator_action(&cluster_of_size(2), &peers, own.as_ref()).to_string();
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    /// Adds an arbitrator to the view: Galera lists an empty address for `garbd` and counts it in the cluster size.
    fn with_arbitrator_vote(observation: Observation) -> Observation {
        observation
            .with_wsrep(|w| {
                w.incoming_addresses.push(',');
                w.cluster_size += 1;
            })
            .with_configured_cluster_size(2)
    }

    // Covers: Q3, Q13
    #[test]
    fn arbitrator_counts_for_quorum_but_not_as_member() {
        let both = cluster_of_size(2);
        let pair = |n| reachable(with_arbitrator_vote(primary_member(n, 9, &[0, 1])));
        let PrimaryComponents::One(actual) =
            find_primary_components([pair(0), pair(1)].iter().filter_map(PeerStatus::observation))
        else {
            panic!("one component");
        };
        assert_eq!((actual.data_member_count, actual.arbitrator_count), (2, 1));
        assert!(matches!(plan_bootstrap(&both, &[pair(0), pair(1)]), BootstrapPlan::Healthy(_)));
        // The arbitrator's vote keeps quorum, so the plan must not wait for a loss of quorum.
        let one_left = reachable(with_arbitrator_vote(primary_member(0, 9, &[0])));
        let left = plan_bootstrap(&both, &[one_left, reachable(down_member_in_cluster(2, 1, 9))]);
        assert!(matches!(left, BootstrapPlan::PrimaryExists { .. }), "{left:?}");
        let dying = reachable(primary_member(0, 9, &[0, 1]).with_configured_cluster_size(2));
        assert!(matches!(
            plan_bootstrap(&both, &[dying, reachable(down_member_in_cluster(2, 1, 9))]),
            BootstrapPlan::Wait(_)
        ));
    }

    // Covers: G7, G10
    #[test]
    fn voting_arbitrator_blocks_bootstrap_only_if_members_are_unreachable() {
        let poll = |is_primary, voter_count| ArbitratorPollResult {
            name: "arbitrator/0".into(),
            status: Some(ArbitratorStatus {
                name: "arbitrator/0".into(),
                id: "a".into(),
                component: Some(GarbdComponent { is_primary, voter_count }),
                group_name: Some("galera".into()),
                detail: String::new(),
            }),
            unreachable_reason: None,
        };
        let with_poll = |n, arbitrator_poll: ArbitratorPollResult| {
            reachable(down_member_in_cluster(2, n, 9).with(|o| o.arbitrators.push(arbitrator_poll)))
        };
        let actual = |peers: &[PeerStatus]| {
            find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(2), peers, FenceCheck::AssumeFenced))
                .map(|proof| proof.member().to_owned())
        };
        assert!(
            matches!(
                actual(&[with_poll(0, poll(true, 2)), unreachable_peer(1)]),
                Err(BootstrapRefused::PrimaryExists(_))
            ),
            "mysql/1 must be running"
        );
        assert!(
            matches!(
                actual(&[with_poll(0, poll(true, 1)), unreachable_peer(1)]),
                Err(BootstrapRefused::Unreachable(_))
            ),
            "garbd is alone"
        );
        assert!(
            matches!(
                actual(&[with_poll(0, poll(false, 2)), unreachable_peer(1)]),
                Err(BootstrapRefused::Unreachable(_))
            ),
            "no quorum"
        );
        // garbd notices a crash several seconds late, and a wrong report must not block the bootstrap forever.
        assert_eq!(actual(&[with_poll(0, poll(true, 3)), with_poll(1, poll(true, 3))]).unwrap(), "mysql/0");
    }

    /// Returns the seconds at which `garbd` stops or starts, if its link is down for 8 of every 16 seconds.
    fn changes_on_a_flapping_link(views_per_dropout: u64, change: fn(Observation) -> Observation) -> Vec<(u64, bool)> {
        let (mut tracker, mut is_running, mut changes) = (FlappingTracker::default(), true, Vec::new());
        for second in 0..160 {
            let (is_up, view) = (second % 16 < 8, 1 + second / 16 * views_per_dropout);
            let member = |index| {
                let voters: &[u32] = &[0, 1];
                reachable(change(primary_member(index, 9, voters)).with_wsrep(|wsrep| {
                    (wsrep.cluster_conf_id, wsrep.cluster_size) = (Some(view), 2 + u32::from(is_running));
                    wsrep.incoming_addresses.push_str(if is_running { "," } else { "" });
                }))
            };
            let peers = if is_up { [0, 1].map(member) } else { [0, 1].map(unreachable_peer) };
            let garbd = is_running.then(|| GarbdState {
                group_name: "galera".into(),
                component: Some(GarbdComponent { is_primary: is_up, voter_count: if is_up { 3 } else { 1 } }),
                component_age_secs: 0,
                peers_are_all_joiners: false,
                fatal_error: None,
                is_listening: true,
            });
            let decision = decide_arbitrator_action(&cluster_of_size(2), &peers, garbd.as_ref());
            let decision = tracker.adjust(decision, &peers, garbd.as_ref(), Duration::from_secs(second));
            if matches!(decision, ArbitratorDecision::Stop(_) | ArbitratorDecision::Join { .. }) {
                is_running = !is_running;
                changes.push((second, is_running));
            }
        }
        changes
    }

    #[test]
    fn arbitrator_leaves_after_its_third_dropout_and_then_after_each() {
        assert_eq!(changes_on_a_flapping_link(2, |o| o), [(48, false), (112, true), (128, false)]);
        assert_eq!(changes_on_a_flapping_link(1, |o| o), [], "the members lost quorum too");
        assert_eq!(changes_on_a_flapping_link(2, Observation::in_maintenance), []);
        let with_joiner = |o: Observation| match o.member.name == "mysql/1" {
            true => o.with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining),
            false => o,
        };
        assert_eq!(changes_on_a_flapping_link(2, with_joiner), [], "a member is not Synced");
        let without_addresses = |o: Observation| o.with_wsrep(|wsrep| wsrep.incoming_addresses.clear());
        assert_eq!(changes_on_a_flapping_link(2, without_addresses), [], "no view is known to have the arbitrator");
    }
}
