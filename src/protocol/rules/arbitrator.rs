//! May the arbitrator vote now? It has no data, so it has no position: it never counts as a member that has
//! something, and only its vote matters. It joins a primary component that members made, and goes once it would
//! be all that is left of one.
//!
//! Measured with Galera 26.4: garbd that is left without members after a crash is non-primary, and is taken in
//! again by whatever group of its name is begun. After an orderly stop of all members it stays *primary*, alone;
//! the members then begin a group that never merges with it, and later neither of the two gives way. So it must
//! not outlive the last member that leaves.

use std::fmt;

use galera::garbd_log::GarbdComponent;

use super::primary_component::{PrimaryComponent, PrimaryComponents, QuorumAtRisk, find_primary_components};
use crate::format::format_names;
use crate::types::member::ClusterTopology;
use crate::types::observation::PeerStatus;

/// Galera takes a member that it hears back in within seconds; one that is still outside of a primary component
/// after this many is not heard, or is of the past, and starts anew.
const REJOIN_GRACE_SECS: u64 = 30;

/// A garbd that runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GarbdState {
    /// The name of its group.
    pub group_name: String,
    /// The component that it is in; none before the first.
    pub component: Option<GarbdComponent>,
    /// For how many seconds that has been so.
    pub component_age_secs: u64,
    /// Whether its log says that all others in that component are still to receive their state.
    pub peers_are_all_joiners: bool,
    /// The words by which its log says that it cannot go on.
    pub fatal_error: Option<String>,
    /// Whether Galera's port has a listener. Unlike its log, no stranger can feign that.
    pub is_listening: bool,
}

/// Why garbd is not started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbdWaitReason {
    /// There is no primary component: an arbitrator joins one, and never makes one.
    NoPrimary,
    /// There are two.
    SplitBrain,
    /// The one that there is is about to fall.
    QuorumAtRisk(QuorumAtRisk),
    /// None of these is Synced in it yet.
    NoSyncedMember(Vec<String>),
}

impl fmt::Display for GarbdWaitReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdWaitReason::NoPrimary => {
                f.write_str("no primary component is reachable; an arbitrator joins one, and never makes one")
            }
            GarbdWaitReason::SplitBrain => f.write_str("there are two primary components; a person must choose"),
            GarbdWaitReason::QuorumAtRisk(at_risk) => at_risk.fmt(f),
            GarbdWaitReason::NoSyncedMember(members) => {
                write!(f, "no member of the primary component is Synced yet ({})", format_names(members))
            }
        }
    }
}

/// Why garbd goes on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbdKeepReason {
    /// It votes in a primary component with members.
    Voting,
    /// It is on its way into the primary component of these.
    Joining(Vec<String>),
    /// It has no quorum, and waits for members as they wait for it.
    WaitingForQuorum,
}

impl fmt::Display for GarbdKeepReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdKeepReason::Voting => f.write_str("it votes in a primary component with members"),
            GarbdKeepReason::Joining(members) => {
                write!(f, "it is on its way into the primary component of {}", format_names(members))
            }
            GarbdKeepReason::WaitingForQuorum => {
                f.write_str("it has no quorum, and waits for members as they wait for it")
            }
        }
    }
}

/// Why garbd is stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GarbdStopReason {
    /// All members have left; alone it would be a primary component that nobody can join.
    AllMembersLeft,
    /// The members are in another group.
    GroupNameMismatch {
        /// The group that it is in.
        garbd_group: String,
        /// Who is primary.
        members: Vec<String>,
        /// Their group.
        primary_group: String,
    },
    /// It has been outside of the primary component of these for so many seconds.
    JoinTimedOut(Vec<String>, u64),
    /// It has said by these words that it cannot go on, and has closed its port; but it lives.
    FatalError(String),
    /// It says that it votes, and these, who are all members, count no arbitrator.
    VoteNotCounted(Vec<String>),
    /// It has no quorum, and no member lives: those that restore their view wait for exactly its members, and it is
    /// none of them.
    NoLiveMember,
}

impl fmt::Display for GarbdStopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdStopReason::AllMembersLeft => {
                f.write_str("all members have left; alone it would be a primary component that no member can join")
            }
            GarbdStopReason::NoLiveMember => f.write_str(
                "it has no quorum, and no member lives; it would be in the way of members that restore their view",
            ),
            GarbdStopReason::FatalError(log_line) => write!(f, "garbd has failed, and restarts; it said: {log_line}"),
            GarbdStopReason::VoteNotCounted(members) => {
                write!(f, "garbd says that it votes, and {} count no arbitrator; it restarts", format_names(members))
            }
            GarbdStopReason::GroupNameMismatch { garbd_group, members, primary_group } => {
                write!(
                    f,
                    "its group is {garbd_group}, and the primary component of {} is of group {primary_group}",
                    format_names(members)
                )
            }
            GarbdStopReason::JoinTimedOut(members, seconds) => write!(
                f,
                "it has been outside of the primary component of {} for {seconds} s, and restarts",
                format_names(members)
            ),
        }
    }
}

/// What is to be done, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ArbitratorDecision {
    /// garbd does not run, and is not started.
    StayStopped(GarbdWaitReason),
    /// It is started into this group.
    Join {
        /// The group's name.
        group_name: String,
        /// Whose primary component it joins.
        members: Vec<String>,
    },
    /// It goes on.
    KeepRunning(GarbdKeepReason),
    /// It is stopped; [`garbd_kill_reason`] says how.
    Stop(GarbdStopReason),
}

impl fmt::Display for ArbitratorDecision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ArbitratorDecision::StayStopped(reason) => write!(f, "stay out: {reason}"),
            ArbitratorDecision::Join { group_name, members } => {
                write!(f, "join {} in group {group_name}", format_names(members))
            }
            ArbitratorDecision::KeepRunning(reason) => write!(f, "go on: {reason}"),
            ArbitratorDecision::Stop(reason) => write!(f, "leave: {reason}"),
        }
    }
}

/// Why garbd is killed, and does not tell its group that it goes. Its vote counts against the others then.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GarbdKillReason {
    /// Nobody is there to be told, and members may restore their view at any moment: they would believe it.
    NoLiveMember,
    /// Joiners that it left in order would keep the quorum without any state, and take that of whoever reaches them.
    OnlyJoinersRemain,
    /// It has no group any more, and fills the disk with its log.
    FatalError,
}

impl fmt::Display for GarbdKillReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            GarbdKillReason::NoLiveMember => f.write_str("no member lives that could be told"),
            GarbdKillReason::FatalError => {
                f.write_str("it has no group any more, and would fill the disk with its log")
            }
            GarbdKillReason::OnlyJoinersRemain => {
                f.write_str("only joiners stay, and they must not keep the quorum without data")
            }
        }
    }
}

/// Whether it leaves without a word; `gone` is none where it is told to stop. Beside a member with its state it leaves
/// in order: that one does not count on it when it stops too ([`super::leave::withdraws_first`]).
pub fn garbd_kill_reason(garbd: &GarbdState, stop_reason: Option<&GarbdStopReason>) -> Option<GarbdKillReason> {
    match stop_reason {
        Some(GarbdStopReason::NoLiveMember) => Some(GarbdKillReason::NoLiveMember),
        Some(GarbdStopReason::FatalError(_)) => Some(GarbdKillReason::FatalError),
        _ => garbd.peers_are_all_joiners.then_some(GarbdKillReason::OnlyJoinersRemain),
    }
}

/// Decides, from what the members' agents say and what garbd itself says.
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

/// Whoever it does not know of gives it no reason to vote.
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
        // One that hangs writes nothing more. Where no member counts it, none has a quorum by it.
        if let PrimaryComponents::One(primary) = components
            && (primary.synced_members.len(), primary.arbitrator_count) == (cluster.members.len(), 0)
            && garbd.component_age_secs >= REJOIN_GRACE_SECS
        {
            return ArbitratorDecision::Stop(GarbdStopReason::VoteNotCounted(primary.members.clone()));
        }
        // Whoever it votes with may serve clients, seen from here or not: its going could cost them the quorum.
        return ArbitratorDecision::KeepRunning(GarbdKeepReason::Voting);
    }
    if component.is_some_and(|c| c.is_primary) {
        return ArbitratorDecision::Stop(GarbdStopReason::AllMembersLeft);
    }
    // One that ran before, and whose log was rotated since: where the members count all arbitrators, it is one of
    // those.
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
    peers.iter().all(|peer| peer.observation().is_some_and(|o| !o.is_server_live()))
}

/// The name of the group that this component is: as its servers were started, which is the truth also where a
/// lineage is behind. A forced bootstrap gives the group a name of its own.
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
    use crate::rules::bootstrap::{BootstrapEvidence, BootstrapRefused, FenceCheck, find_proof};
    use crate::types::arbitrator::{ArbitratorPoll, ArbitratorStatus};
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
            (vec![pair(0), pair(1)], None, "join mysql/0, mysql/1 in group galera", "the usual"),
            (
                vec![pair(0), unreachable_peer(1)],
                None,
                "join mysql/0 in group galera",
                "one is seen, and it counts two",
            ),
            (
                vec![isolated(0), isolated(1)],
                None,
                "in group galera~abc123",
                "a forced bootstrap gave the group a name",
            ),
            (both_down(), None, "never makes one", "all are down: it is no reason to begin anything"),
            (none(), None, "never makes one", "nobody is seen"),
            (losing_quorum(), None, "its quorum is lost once Galera notices", "the component is gone already"),
            (
                vec![joining, reachable(down_member(1, 9))],
                None,
                "no member of the primary component is Synced",
                "not settled",
            ),
            (split(), None, "a person must choose", "two writers"),
            (vec![pair(0), pair(1)], Some(garbd_state(true, 3, 9)), "go on: it votes", "the usual"),
            (
                none(),
                Some(garbd_state(true, 2, 900)),
                "go on: it votes",
                "s1: that we see no agent takes nobody's quorum away",
            ),
            (split(), Some(garbd_state(true, 2, 900)), "go on: it votes", "a person chooses"),
            (vec![counting(0), counting(1)], Some(garbd_state(true, 3, 900)), "go on: it votes", "they count it"),
            (vec![pair(0), pair(1)], Some(garbd_state(true, 3, 30)), "count no arbitrator", "it hangs"),
            (none(), Some(failed(false)), "has failed", "seed 41090"),
            (none(), Some(failed(true)), "go on: it votes", "a stranger's words in its log"),
            (
                vec![isolated(0), unreachable_peer(1)],
                Some(garbd_state(true, 2, 900)),
                "go on: it votes",
                "mysql/1 may serve with it",
            ),
            (
                both_down(),
                Some(garbd_state(true, 1, 0)),
                "leave: all members have left",
                "alone, and primary: measured",
            ),
            (none(), Some(garbd_state(true, 1, 0)), "leave: all members have left", "its own word is enough"),
            (
                both_down(),
                Some(garbd_state(false, 1, 0)),
                "leave: it has no quorum, and no member lives",
                "T2: it is in their way",
            ),
            (none(), Some(garbd_state(false, 1, 900)), "go on: it has no quorum", "cut off: it merges when healed"),
            (
                vec![reachable(without_quorum()), reachable(down_member(1, 9))],
                Some(garbd_state(false, 2, 900)),
                "go on: it has no quorum",
                "its vote may bring that one back",
            ),
            (vec![pair(0), pair(1)], Some(garbd_state(false, 1, 5)), "on its way", "Galera takes it in by itself"),
            (vec![pair(0), pair(1)], Some(garbd_state(false, 1, 30)), "restarts", "and if not, it starts anew"),
            (losing_quorum(), Some(garbd_state(false, 1, 30)), "on its way", "into what is gone already: no hurry"),
            (
                vec![isolated(0), isolated(1)],
                Some(garbd_state(false, 1, 0)),
                "leave: its group is galera",
                "the group has changed",
            ),
            (
                vec![pair(0), pair(1)],
                Some(GarbdState { component: None, ..garbd_state(false, 0, 40) }),
                "restarts",
                "it never found anybody",
            ),
            (
                vec![counting(0), counting(1)],
                Some(GarbdState { component: None, ..garbd_state(false, 0, 40) }),
                "go on: it votes",
                "its log was rotated, and the members count it",
            ),
        ];
        check_all_rows(rows, |(peers, own, expected, case)| {
            let actual = decide_arbitrator_action(&cluster_of_size(2), &peers, own.as_ref()).to_string();
            assert!(actual.contains(expected), "{case}: {actual}");
        });
    }

    /// Galera lists an empty address for garbd, and counts it.
    fn with_arbitrator_vote(observation: Observation) -> Observation {
        observation
            .with_wsrep(|w| {
                w.incoming_addresses.push(',');
                w.cluster_size += 1;
            })
            .with_expected_members(2)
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
        // Measured: without its vote, the member that died was told to wait for a loss of quorum that never came.
        let one_left = reachable(with_arbitrator_vote(primary_member(0, 9, &[0])));
        let left = plan_bootstrap(&both, &[one_left, reachable(down_member_in_cluster(2, 1, 9))]);
        assert!(matches!(left, BootstrapPlan::PrimaryExists { .. }), "{left:?}");
        let dying = reachable(primary_member(0, 9, &[0, 1]).with_expected_members(2));
        assert!(matches!(
            plan_bootstrap(&both, &[dying, reachable(down_member_in_cluster(2, 1, 9))]),
            BootstrapPlan::Wait(_)
        ));
    }

    // Covers: G7, G10
    #[test]
    fn voting_arbitrator_blocks_bootstrap_only_if_members_are_unreachable() {
        let poll = |is_primary, voter_count| ArbitratorPoll {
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
        let with_poll = |n, arbitrator_poll: ArbitratorPoll| {
            reachable(down_member_in_cluster(2, n, 9).with(|o| o.arbitrators.push(arbitrator_poll)))
        };
        let actual = |peers: &[PeerStatus]| {
            find_proof(&BootstrapEvidence::new(&cluster_of_size(2), peers, FenceCheck::AssumeFenced))
                .map(|proof| proof.member().to_owned())
        };
        assert!(
            matches!(
                actual(&[with_poll(0, poll(true, 2)), unreachable_peer(1)]),
                Err(BootstrapRefused::PrimaryExists(_))
            ),
            "mysql/1 lives"
        );
        assert!(
            matches!(
                actual(&[with_poll(0, poll(true, 1)), unreachable_peer(1)]),
                Err(BootstrapRefused::Unreachable(_))
            ),
            "it is alone"
        );
        assert!(
            matches!(
                actual(&[with_poll(0, poll(false, 2)), unreachable_peer(1)]),
                Err(BootstrapRefused::Unreachable(_))
            ),
            "no quorum"
        );
        // It notices a death some seconds late, and a liar must not keep a cluster down for ever.
        assert_eq!(actual(&[with_poll(0, poll(true, 3)), with_poll(1, poll(true, 3))]).unwrap(), "mysql/0");
    }
}
