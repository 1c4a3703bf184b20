//! Tests that drive the coordinator through whole bootstrap attempts with scripted command results.

mod steps;

use galera::table_test::check_all_rows;

use super::*;
use crate::coordinator::CoordinatorTimeouts;
use crate::fixtures::{cluster_of_size, down_member, primary_member, reachable, running, unreachable_peer};
use crate::types::observation::{Observation, SupervisorPollResult};

pub fn context_at(cluster: &ClusterTopology, second: u64) -> CoordinatorContext<'_> {
    let seconds = Duration::from_secs;
    let timeouts = CoordinatorTimeouts { stop: seconds(100), bootstrap_stall: seconds(100), join_stall: seconds(100) };
    CoordinatorContext { cluster, timeouts, now: seconds(second), operation_id: OPERATION_ID, epoch_id: EPOCH_ID }
}

/// Returns a reachable peer that is fenced by `operation_id`.
pub fn fenced_peer(operation_id: Uuid, observation: Observation) -> PeerStatus {
    reachable(observation.fenced().with(|o| o.set_fence_operation_id(operation_id)))
}

const OPERATION_ID: Uuid = Uuid::from_u128(7);
const EPOCH_ID: Uuid = Uuid::from_u128(99);

/// Drives a coordinator for a three-member cluster with scripted results and a manual clock.
struct CoordinatorHarness {
    cluster: ClusterTopology,
    coordinator: BootstrapAttempt,
    now_secs: u64,
}

impl CoordinatorHarness {
    fn new(force: Option<ForcedBootstrap>) -> CoordinatorHarness {
        CoordinatorHarness {
            cluster: cluster_of_size(3),
            coordinator: BootstrapAttempt::new(OPERATION_ID, force, &[0, 1, 2]),
            now_secs: 0,
        }
    }

    /// Feeds each result to the coordinator, and returns a short description of the command that follows each.
    fn feed(&mut self, results: impl IntoIterator<Item = CommandResult>) -> Vec<String> {
        results
            .into_iter()
            .map(|result| {
                self.coordinator.on_result(result, &context_at(&self.cluster, self.now_secs));
                self.describe_next()
            })
            .collect()
    }

    fn describe_next(&self) -> String {
        match self.coordinator.next_command() {
            Ok(CoordinatorCommand::Fence(i)) => format!("fence {i}"),
            Ok(CoordinatorCommand::RunPreBootstrap(proof)) => format!("pre-bootstrap {}", proof.member()),
            Ok(CoordinatorCommand::RenewFences) => "renew".into(),
            Ok(CoordinatorCommand::Poll(PollTargets::All)) => "poll".into(),
            Ok(CoordinatorCommand::Poll(PollTargets::Members(members))) => format!("poll {members:?}"),
            Ok(CoordinatorCommand::Send(i, MemberCommand::Stop)) => format!("stop {i}"),
            Ok(CoordinatorCommand::Send(i, MemberCommand::RecordIntent(_))) => format!("intent {i}"),
            Ok(CoordinatorCommand::Send(i, MemberCommand::Bootstrap(_))) => format!("bootstrap {i}"),
            Ok(CoordinatorCommand::Send(i, MemberCommand::Join)) => format!("join {i}"),
            Ok(CoordinatorCommand::CheckWrite(members)) => format!("write {members:?}"),
            Ok(command) => format!("{command:?}"),
            Err(outcome) => format!("{outcome:?}"),
        }
    }
}

fn all_down() -> CommandResult {
    CommandResult::Polled(
        [8, 9, 8].into_iter().zip(0..).map(|(at, n)| fenced_peer(OPERATION_ID, down_member(n, at))).collect(),
    )
}

/// Returns a poll in which all members are fenced and stopped at the same seqno.
fn all_down_at_same_seqno() -> CommandResult {
    CommandResult::Polled((0..3).map(|n| fenced_peer(OPERATION_ID, down_member(n, 9))).collect())
}

/// Returns a poll in which `others` have persisted the intent that the coordinator is about to send.
fn intent_persisted(coordinator: &BootstrapAttempt, others: [u32; 2]) -> CommandResult {
    let Ok(CoordinatorCommand::Send(_, MemberCommand::RecordIntent(intent))) = coordinator.next_command() else {
        panic!("{:?}", coordinator.next_command())
    };
    CommandResult::Polled(
        others
            .map(|n| reachable(down_member(n, 8).with(|o| o.member_state.record_bootstrap_intent(intent.clone()))))
            .to_vec(),
    )
}

fn poll_synced(members: &[u32]) -> CommandResult {
    CommandResult::Polled(members.iter().map(|n| reachable(primary_member(*n, 9, members))).collect())
}

#[test]
fn no_member_is_stopped_in_a_split_brain() {
    let mut harness = CoordinatorHarness::new(None);
    let done = || CommandResult::Done;
    harness.feed([done(), done(), done(), all_down(), done(), done()]);
    let members = [primary_member(0, 9, &[0]), primary_member(1, 9, &[1]), down_member(2, 8)];
    let next = harness.feed([CommandResult::Polled(members.map(|o| fenced_peer(OPERATION_ID, o)).into())]);
    assert!(next[0].starts_with("NoProof(SplitBrain"), "{next:?}");
}

#[test]
fn proven_bootstrap_runs_each_step_in_order() {
    let mut harness = CoordinatorHarness::new(None);
    assert_eq!(harness.describe_next(), "fence 0");
    let refused = || CommandResult::Refused("its disk is full".into());
    assert_eq!(
        harness.feed([CommandResult::Done, CommandResult::Done, CommandResult::Done]),
        ["fence 1", "fence 2", "poll"]
    );
    assert_eq!(
        harness.feed([all_down(), CommandResult::Done, CommandResult::Done]),
        ["pre-bootstrap mysql/1", "renew", "poll"]
    );
    assert!(harness.coordinator.is_evaluating_proof());
    assert_eq!(harness.feed([all_down()]), ["intent 0"]);
    let persisted = intent_persisted(&harness.coordinator, [0, 2]);
    assert_eq!(harness.feed([CommandResult::Done, CommandResult::Done]), ["intent 2", "poll [0, 2]"]);
    assert!(!harness.coordinator.is_evaluating_proof());
    // Fences are not renewed between decision and bootstrap, so that an expired fence is noticed.
    harness.now_secs = 9;
    assert_eq!(harness.feed([persisted, CommandResult::Done]), ["bootstrap 1", "renew"]);
    assert_eq!(harness.feed([CommandResult::Done, all_down(), poll_synced(&[1])]), ["poll [1]", "poll [1]", "join 0"]);
    assert_eq!(harness.feed([refused(), CommandResult::Done]), ["join 2", "poll [1, 0, 2]"]);
    // A refused join command is resent until it times out.
    let without_0 = || {
        let CommandResult::Polled(peers) = poll_synced(&[1, 2]) else { panic!() };
        CommandResult::Polled(peers.into_iter().chain([fenced_peer(OPERATION_ID, down_member(0, 8))]).collect())
    };
    assert_eq!(harness.feed([without_0()]), ["poll [1, 0, 2]"]);
    assert_eq!(harness.coordinator.awaited_members(), [0]);
    harness.now_secs = 16;
    assert_eq!(harness.feed([without_0(), refused()]), ["join 0", "poll [1, 0, 2]"]);
    harness.now_secs = 30;
    // A failed fence renewal on one member does not end the attempt at this stage.
    assert_eq!(harness.feed([without_0(), refused()]), ["renew", "poll"]);
    assert_eq!(harness.feed([poll_synced(&[1, 2])]), ["write [1, 2]"]);
    harness.feed([CommandResult::Done]);
    let Err(AttemptOutcome::Bootstrapped(new_cluster)) = harness.coordinator.next_command() else {
        panic!("{}", harness.describe_next())
    };
    assert_eq!(new_cluster.joined, [1, 2]);
    assert_eq!(new_cluster.join_failures, [(0, JoinFailure::Refused("its disk is full".into()))]);
}

fn refusal_result() -> CommandResult {
    CommandResult::Refused("no".into())
}

#[test]
fn running_members_are_stopped_and_polled_until_down() {
    let up = || {
        let runs = running(2, 9).with(|o| o.set_fence_operation_id(OPERATION_ID));
        CommandResult::Polled(vec![
            fenced_peer(OPERATION_ID, down_member(0, 9)),
            fenced_peer(OPERATION_ID, down_member(1, 9)),
            reachable(runs),
        ])
    };
    let mut harness = CoordinatorHarness::new(None);
    harness.feed([
        CommandResult::Done,
        CommandResult::Done,
        CommandResult::Done,
        all_down(),
        CommandResult::Done,
        CommandResult::Done,
    ]);
    assert_eq!(harness.feed([up(), CommandResult::Done, up()]), ["stop 2", "poll [0, 1, 2]", "poll [0, 1, 2]"]);
    assert_eq!(harness.coordinator.awaited_members(), [2]);
    harness.now_secs = 101;
    let mut late =
        CoordinatorHarness { cluster: cluster_of_size(3), coordinator: harness.coordinator.clone(), now_secs: 101 };
    assert_eq!(late.feed([up()]), ["Failed(StopTimedOut(100s, [2], None))"]);
    // The stop command or its reply may be lost, so it is resent.
    harness.now_secs = 5;
    assert_eq!(harness.feed([up(), CommandResult::Refused("timed out".into())]), ["stop 2", "poll [0, 1, 2]"]);
    // The decision uses a fresh poll, taken after all members have stopped.
    assert_eq!(harness.feed([all_down(), all_down()]), ["poll", "intent 0"]);
}

// The member's observed state decides whether a command arrived, because the reply may be lost.
#[test]
fn joiner_is_awaited_when_its_response_was_lost() {
    let at = Duration::from_secs;
    let (cluster, stall_timeout) = (cluster_of_size(3), at(600));
    let bootstrapped = || primary_member(1, 9, &[1]);
    let fenced_idle = || fenced_peer(OPERATION_ID, down_member(0, 9));
    let commanded_to_join = || {
        reachable(down_member(0, 9).fenced().with(|o| {
            o.set_fence_operation_id(OPERATION_ID);
            if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                supervisor.fence.as_mut().unwrap().start_allowed = true;
            }
        }))
    };
    let rows = [
        (1, commanded_to_join(), false, false, "the command arrived"),
        (30, commanded_to_join(), false, false, "the command arrived and the start is slow"),
        (1, fenced_idle(), false, false, "the observation may be stale"),
        (5, fenced_idle(), true, false, "the command was lost"),
        (21, fenced_idle(), true, true, "the command keeps failing"),
        (1, unreachable_peer(0), false, false, "briefly unreachable"),
        (21, unreachable_peer(0), false, true, "unreachable past the timeout"),
    ];
    check_all_rows(rows, |(second, view, resends, gives_up, case)| {
        let mut tracker =
            JoinTracker::with_join_commands(OPERATION_ID, &[0], at(0)).on_command_sent(at(0), Some("timed out".into()));
        let result = tracker.on_poll(&cluster, &[reachable(bootstrapped()), view], at(second), stall_timeout).unwrap();
        assert_eq!(result.is_some(), gives_up, "{case}");
        assert!(gives_up || tracker.next_recipient().is_some() == resends, "{case}");
    });
}

#[test]
fn coordinator_stops_before_bootstrap_when_a_precondition_fails() {
    let all_fenced = || vec![CommandResult::Done, CommandResult::Done, CommandResult::Done];
    let without = |name: &str| ForcedBootstrap {
        node: "mysql/1".into(),
        accept_missing: vec![name.into()],
        ..ForcedBootstrap::default()
    };
    let other = || CoordinatorIdentity { operation_id: Uuid::from_u128(8), owner: "another".into() };
    let refused = || CommandResult::Refused("refused".into());
    let fenced_then = |more: Vec<CommandResult>| all_fenced().into_iter().chain(more).collect::<Vec<_>>();
    let rows = [
        (None, vec![CommandResult::FencedByOther(other())], "OtherCoordinator", "the first fence is taken"),
        (
            None,
            vec![CommandResult::Done, refused(), CommandResult::Done, all_down()],
            "FenceFailed(1",
            "every member that the proof needs must be fenced",
        ),
        (Some(without("mysql/0")), vec![refused()], "fence 1", "an excluded member need not be fenced"),
        (None, fenced_then(vec![poll_synced(&[0, 1, 2])]), "AlreadyPrimary", "the cluster recovered meanwhile"),
        (
            None,
            fenced_then(vec![CommandResult::Polled(vec![
                unreachable_peer(0),
                unreachable_peer(1),
                reachable(down_member(2, 9)),
            ])]),
            "NoProof",
            "members became unreachable",
        ),
        (None, fenced_then(vec![all_down(), refused()]), "Vetoed", "a hook vetoes"),
        (
            None,
            fenced_then(vec![all_down(), CommandResult::FenceLost("gone".into())]),
            "FenceLost",
            "a fence was lost during the hooks",
        ),
        (None, fenced_then(vec![all_down(), CommandResult::Done, refused()]), "Retry(CommandFailed", "a fence expired"),
        (
            None,
            fenced_then(vec![all_down(), CommandResult::Done, CommandResult::Done, all_down(), refused()]),
            "Retry(CommandFailed",
            "the intent was refused",
        ),
    ];
    check_all_rows(rows, |(force, result, expected, case)| {
        let mut harness = CoordinatorHarness::new(force);
        harness.feed(result);
        assert!(harness.describe_next().starts_with(expected), "{case}: {}", harness.describe_next());
    });
}

// A coordinator that was paused for longer than the fence lease finds a cluster that serves clients.
#[test]
fn member_that_became_primary_meanwhile_is_not_stopped() {
    let up = || {
        CommandResult::Polled(vec![
            fenced_peer(OPERATION_ID, down_member(0, 9)),
            reachable(running(1, 9)),
            fenced_peer(OPERATION_ID, down_member(2, 9)),
        ])
    };
    let mut harness = CoordinatorHarness::new(None);
    harness.feed([
        CommandResult::Done,
        CommandResult::Done,
        CommandResult::Done,
        all_down(),
        CommandResult::Done,
        CommandResult::Done,
    ]);
    let mut later =
        CoordinatorHarness { cluster: cluster_of_size(3), coordinator: harness.coordinator.clone(), now_secs: 0 };
    assert!(harness.feed([poll_synced(&[0, 1, 2])])[0].starts_with("AlreadyPrimary"), "{}", harness.describe_next());
    assert!(
        later.feed([up(), CommandResult::Done, poll_synced(&[0, 1, 2])])[2].starts_with("AlreadyPrimary"),
        "{}",
        later.describe_next()
    );
}

#[test]
fn exited_bootstrap_member_is_not_awaited() {
    let mut harness = CoordinatorHarness::new(None);
    harness.feed([
        CommandResult::Done,
        CommandResult::Done,
        CommandResult::Done,
        all_down(),
        CommandResult::Done,
        CommandResult::Done,
        all_down(),
    ]);
    let persisted = intent_persisted(&harness.coordinator, [0, 2]);
    harness.feed([CommandResult::Done, CommandResult::Done, persisted, CommandResult::Done]);
    assert_eq!(harness.feed([CommandResult::Polled(vec![reachable(down_member(1, 9))])]), ["Retry(ServerExited(1))"]);
}
