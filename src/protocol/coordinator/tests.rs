//! Tests for the coordinator's retry loop and modes. `attempt/tests.rs` covers the steps within an attempt.

use galera::table_test::check_all_rows;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

use super::attempt::tests::{context_at, fenced_peer};
use super::*;
use crate::fixtures::*;
use crate::rules::bootstrap::BootstrapRefused;
use crate::types::fence::OperationOutcome;
use crate::types::observation::{Observation, SupervisorPhase, SupervisorPollResult};

const ERRAND: CoordinatorMode = CoordinatorMode::Operator { during_maintenance: false };

/// Drives a coordinator for three members with scripted results and a manual clock.
struct Run {
    coordinator: Coordinator,
    now_secs: u64,
    events: Vec<CoordinatorEvent>,
}

impl Run {
    fn new(mode: CoordinatorMode, force: Option<ForcedBootstrap>) -> Run {
        Run { coordinator: Coordinator::new(mode, force), now_secs: 0, events: Vec::new() }
    }

    /// Feeds `result` to the coordinator, and returns the name of the next command or of the outcome.
    fn feed(&mut self, result: CommandResult) -> String {
        self.events = self.coordinator.on_result(result, &context_at(&cluster_of_size(3), self.now_secs));
        let text = self.coordinator.next_command().map_or_else(|outcome| format!("{outcome:?}"), |c| format!("{c:?}"));
        text.split(['(', ' ']).next().unwrap().to_owned()
    }

    fn poll(&mut self, peers: &[PeerStatus]) -> String {
        self.feed(CommandResult::Polled(peers.to_vec()))
    }

    fn poll_at(&mut self, second: u64, peers: &[PeerStatus]) -> String {
        self.now_secs = second;
        self.poll(peers)
    }

    /// Starts an attempt and lets its first fence request fail. Returns what follows the attempt.
    fn fail_attempt(&mut self) -> String {
        assert_eq!(self.poll(&all_down()), "Fence");
        for result in [CommandResult::Refused("down".into()), CommandResult::Done, CommandResult::Done] {
            self.feed(result);
        }
        self.poll(&all_down());
        assert_eq!(self.coordinator.next_command(), Ok(CoordinatorCommand::Unfence(None)));
        self.feed(CommandResult::Done)
    }
}

fn members(observe: impl Fn(u32) -> Observation) -> Vec<PeerStatus> {
    (0..3).map(|n| reachable(observe(n))).collect()
}

fn all_down() -> Vec<PeerStatus> {
    members(|n| down_member(n, 9))
}

fn with_third(mut peers: Vec<PeerStatus>, third: PeerStatus) -> Vec<PeerStatus> {
    peers[2] = third;
    peers
}

fn one_missing() -> Vec<PeerStatus> {
    with_third(all_down(), unreachable_peer(2))
}

fn one_busy() -> Vec<PeerStatus> {
    with_third(all_down(), reachable(down_member(2, 9).with_phase(SupervisorPhase::Stopping)))
}

fn primary_pair(third: PeerStatus) -> Vec<PeerStatus> {
    with_third(members(|n| primary_member(n, 9, &[0, 1])), third)
}

fn fenced_by_other() -> Vec<PeerStatus> {
    members(|n| down_member(n, 9).fenced())
}

fn force_without_third() -> Option<ForcedBootstrap> {
    Some(ForcedBootstrap { node: "mysql/0".into(), accept_missing: vec!["mysql/2".into()], ..Default::default() })
}

#[test]
fn first_poll_decides_by_mode_and_cluster_state() {
    let in_maintenance = || members(|n| down_member(n, 9).in_maintenance());
    let overriding = CoordinatorMode::Operator { during_maintenance: true };
    let rows = [
        (ERRAND, None, members(primary_of_three), "Healthy"),
        (ERRAND, None, members(|n| primary_of_three(n).in_maintenance()), "Healthy"),
        (ERRAND, None, primary_pair(unreachable_peer(2)), "PrimaryExists"),
        (ERRAND, None, all_down(), "Fence"),
        (ERRAND, None, one_missing(), "NoProof"),
        (ERRAND, None, one_busy(), "Poll"),
        (ERRAND, None, in_maintenance(), "BlockedByMaintenance"),
        (ERRAND, force_without_third(), one_missing(), "Fence"),
        (ERRAND, force_without_third(), fenced_by_other(), "OtherCoordinator"),
        (ERRAND, force_without_third(), in_maintenance(), "BlockedByMaintenance"),
        (overriding.clone(), None, in_maintenance(), "BlockedByMaintenance"),
        (overriding, force_without_third(), in_maintenance(), "GrantMaintenanceOverrides"),
        (CoordinatorMode::DryRun, None, all_down(), "WouldBootstrap"),
        (CoordinatorMode::DryRun, None, in_maintenance(), "WouldBootstrap"),
        (CoordinatorMode::DryRun, None, one_busy(), "WouldWait"),
        (CoordinatorMode::DryRun, None, one_missing(), "NoProof"),
        (CoordinatorMode::AwaitJoiners, None, all_down(), "JoinersAwaited"),
    ];
    check_all_rows(rows, |(mode, force, peers, expected)| {
        assert_eq!(Run::new(mode.clone(), force).poll(&peers), expected, "{mode:?}");
    });
}

#[test]
fn members_are_fenced_only_after_they_accept_the_maintenance_override() {
    for (result, expected) in [(CommandResult::Done, "Fence"), (CommandResult::Refused("no".into()), "OverrideFailed")]
    {
        let mut run = Run::new(CoordinatorMode::Operator { during_maintenance: true }, force_without_third());
        run.poll(&with_third(members(|n| down_member(n, 9).in_maintenance()), unreachable_peer(2)));
        assert!(matches!(run.coordinator.next_command(), Ok(CoordinatorCommand::GrantMaintenanceOverrides([0, 1], _))));
        assert_eq!(run.feed(result), expected);
    }
}

#[test]
fn wait_for_a_busy_member_times_out() {
    let mut run = Run::new(ERRAND, None);
    assert_eq!(run.poll_at(99, &one_busy()), "Poll");
    assert_eq!(run.coordinator.delay_after_poll(), POLL_INTERVAL);
    assert_eq!(run.poll_at(100, &one_busy()), "WaitTimedOut");
}

#[test]
fn starting_supervisor_or_chosen_agent_gets_a_grace_period() {
    let no_supervisor = with_third(all_down(), reachable(down_member(2, 9).without_supervisor()));
    let force_third = ForcedBootstrap { node: "mysql/2".into(), ..Default::default() };
    for (force, peers) in [(None, no_supervisor), (Some(force_third), one_missing())] {
        let mut run = Run::new(ERRAND, force);
        assert_eq!([run.poll_at(9, &peers), run.poll_at(10, &peers)], ["Poll", "NoProof"]);
    }
}

#[test]
fn last_failed_attempt_is_followed_by_one_poll_and_no_further_attempt() {
    let rows = [
        (all_down(), "AttemptsExhausted"),
        (one_missing(), "AttemptsExhausted"),
        (members(primary_of_three), "Healthy"),
    ];
    check_all_rows(rows, |(last_poll, expected)| {
        let mut run = Run::new(ERRAND, None);
        for attempt in 1..=MAX_ATTEMPTS {
            assert_eq!(run.fail_attempt(), "Poll");
            let cause = RetryCause::FenceFailed(0, "down".into());
            assert_eq!(run.events, [CoordinatorEvent::AttemptFailed { cause, is_last: attempt == MAX_ATTEMPTS }]);
        }
        assert_eq!(run.poll(&last_poll), expected);
    });
}

#[test]
fn errand_waits_briefly_for_an_agent_that_may_be_starting() {
    let queueing = PeerStatus { galera_port: refusing_peer(1).galera_port, ..unreachable_peer(1) };
    let rows = [
        (refusing_peer(1), 9, "Poll"),
        (queueing.clone(), 9, "Poll"),
        (queueing, 10, "NoProof"),
        (unreachable_peer(1), 0, "NoProof"),
    ];
    check_all_rows(rows, |(peer, seconds, expected)| {
        let peers = [reachable(down_member(0, 9)), peer, reachable(down_member(2, 9))];
        assert_eq!(Run::new(ERRAND, None).poll_at(seconds, &peers), expected);
    });
}

#[test]
fn automatic_recovery_neither_retries_nor_follows() {
    let other = CoordinatorIdentity { operation_id: OPERATION_ID, owner: "errand".into() };
    let refused = vec![CommandResult::Refused("down".into()), CommandResult::Polled(all_down())];
    for results in [refused, vec![CommandResult::FencedByOther(other)]] {
        let coordinator = Coordinator::for_single_attempt(BootstrapAttempt::new(Uuid::from_u128(1), None, &[0]));
        let mut run = Run { coordinator, ..Run::new(ERRAND, None) };
        let commands: Vec<String> =
            results.into_iter().chain([CommandResult::Done]).map(|result| run.feed(result)).collect();
        assert_eq!(commands[commands.len() - 2..], ["Unfence", "Attempted"]);
    }
}

#[test]
fn only_final_outcomes_are_left_for_followers() {
    let not_fenced = || AttemptOutcome::NoProof(BootstrapRefused::NotFenced(Default::default()));
    let rows = [
        (ERRAND, AttemptOutcome::Vetoed(String::new()), true),
        (ERRAND, AttemptOutcome::Failed(BootstrapFailure::NoSinglePrimary), true),
        (ERRAND, AttemptOutcome::NoProof(BootstrapRefused::SplitBrain(Vec::new())), true),
        (ERRAND, not_fenced(), false),
        (CoordinatorMode::Automatic, not_fenced(), true),
        (ERRAND, AttemptOutcome::FenceLost(String::new()), false),
        (ERRAND, AttemptOutcome::Retry(BootstrapRetryReason::ServerExited(0)), false),
    ];
    check_all_rows(rows, |(mode, outcome, expected)| {
        assert_eq!(Coordinator::new(mode, None).is_result_for_followers(&outcome), expected, "{outcome:?}");
    });
}

#[test]
fn follower_adopts_the_result_or_takes_over() {
    let with_result = |operation_id| {
        members(|n| {
            down_member(n, 9).with(|o| {
                if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                    supervisor.last_outcome =
                        Some(OperationOutcome { operation_id, exit_code: 3, message: "no".into() });
                }
            })
        })
    };
    for (operation_id, expected) in [(OPERATION_ID, ["Followed"; 2]), (Uuid::from_u128(1), ["Poll", "Fence"])] {
        let mut run = Run::new(ERRAND, None);
        assert_eq!([run.poll(&fenced_by_other()), run.poll_at(9999, &fenced_by_other())], ["Poll"; 2]);
        assert_eq!([run.poll(&with_result(operation_id)), run.poll(&all_down())], expected);
    }
}

#[test]
fn run_that_loses_the_race_for_the_fence_follows_the_winner() {
    let (mut run, other) = (Run::new(ERRAND, None), fencing_coordinator(&fenced_by_other()[0]).unwrap());
    run.poll(&all_down());
    run.feed(CommandResult::FencedByOther(other.clone()));
    run.feed(CommandResult::Done);
    assert_eq!(run.events, [CoordinatorEvent::Following(other)]);
}

#[test]
fn wait_for_joiners_ends_when_they_are_synced_or_stall() {
    let joining = primary_pair(reachable(down_member(2, 9)));
    for (last_poll, expected) in [(members(primary_of_three), "Healthy"), (joining.clone(), "PrimaryExists")] {
        let mut run = Run::new(ERRAND, None);
        assert_eq!([run.poll(&joining), run.poll_at(100, &joining)], ["Poll"; 2]);
        assert_eq!(run.coordinator.awaited_members(), [2]);
        assert_eq!([run.poll_at(101, &last_poll), run.poll(&last_poll)], ["Poll", expected]);
    }
}

#[test]
fn loss_of_the_primary_component_during_a_join_counts_as_an_attempt() {
    let mut run = Run::new(ERRAND, None);
    run.poll(&primary_pair(reachable(down_member(2, 9))));
    run.poll_at(1, &all_down());
    run.poll_at(20, &all_down());
    assert!(matches!(run.events[..], [CoordinatorEvent::AttemptFailed { is_last: false, .. }]));
    assert_eq!(run.poll(&all_down()), "Fence");
}

#[test]
fn failed_join_does_not_restart_the_wait() {
    let (mut run, joining) = (Run::new(ERRAND, None), primary_pair(reachable(down_member(2, 9))));
    assert_eq!([run.poll(&joining), run.poll_at(101, &joining)], ["Poll"; 2]);
    assert_eq!(run.poll(&one_busy()), "WaitTimedOut");
}

#[test]
fn wait_for_a_donor_times_out() {
    let donor = primary_of_three(2).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
    let (mut run, peers) = (Run::new(ERRAND, None), with_third(members(primary_of_three), reachable(donor)));
    assert_eq!([run.poll_at(99, &peers), run.poll_at(100, &peers)], ["Poll", "PrimaryExists"]);
}

// Covers: A1
#[test]
fn retry_does_not_reuse_a_force_after_the_attempt_saw_a_primary_component() {
    let mut run = Run::new(ERRAND, force_without_third());
    run.poll(&one_missing());
    assert_eq!([run.feed(CommandResult::Done), run.feed(CommandResult::Done)], ["Fence", "Poll"]);
    assert_eq!(run.poll(&with_third(all_down(), reachable(primary_member(2, 12, &[2])))), "Unfence");
    run.feed(CommandResult::Done);
    let mut restarted = Run { coordinator: run.coordinator.restarted(), ..Run::new(ERRAND, None) };
    assert_eq!([run.poll(&one_missing()), restarted.poll(&one_missing())], ["NoProof"; 2]);
    assert_eq!(run.events, [CoordinatorEvent::ForceExpired]);
}

#[test]
fn position_recovery_progress_restarts_the_wait() {
    let recovering = down_member(2, 9).with_phase(SupervisorPhase::Stopping).with(|o| {
        if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
            supervisor.position_recovery_progress = 1;
        }
    });
    let (mut run, peers) = (Run::new(ERRAND, None), with_third(all_down(), reachable(recovering)));
    assert_eq!([90, 189, 190].map(|second| run.poll_at(second, &peers)), ["Poll", "Poll", "WaitTimedOut"]);
}

#[test]
fn excluded_member_without_a_supervisor_is_neither_awaited_nor_fenced() {
    let mut run = Run::new(ERRAND, force_without_third());
    assert!(run.coordinator.is_planning());
    assert_eq!(run.poll(&with_third(all_down(), reachable(down_member(2, 9).without_supervisor()))), "Fence");
    assert_eq!([run.feed(CommandResult::Done), run.feed(CommandResult::Done)], ["Fence", "Poll"]);
    assert_eq!(run.coordinator.forced_bootstrap(), force_without_third().as_ref());
    assert!(!run.coordinator.is_planning());
}

#[test]
fn member_that_has_a_maintenance_override_gets_no_second_one() {
    let mut run = Run::new(CoordinatorMode::Operator { during_maintenance: true }, force_without_third());
    let owner = |n| (n == 0).then_some("alice");
    let peers = members(|n| down_member(n, 9).in_maintenance().with_maintenance_override_and_cooldown(owner(n), 0));
    run.poll(&with_third(peers, unreachable_peer(2)));
    assert!(matches!(run.coordinator.next_command(), Ok(CoordinatorCommand::GrantMaintenanceOverrides([1], _))));
}

/// Returns a run whose attempt began at second 1000, and is about to send the first bootstrap intent.
fn run_before_intents() -> Run {
    let mut run = Run::new(ERRAND, None);
    run.poll_at(1000, &all_down());
    let operation_id = run.coordinator.attempt().unwrap().operation_id();
    let fenced: Vec<PeerStatus> = (0..3).map(|n| fenced_peer(operation_id, down_member(n, 9))).collect();
    loop {
        match run.coordinator.next_command().unwrap() {
            CoordinatorCommand::Send(_, MemberCommand::RecordIntent(_)) => return run,
            CoordinatorCommand::Poll(_) => run.poll(&fenced),
            _ => run.feed(CommandResult::Done),
        };
    }
}

#[test]
fn attempt_that_loses_a_command_is_retried() {
    let mut run = run_before_intents();
    assert_eq!([run.feed(CommandResult::Refused("lost".into())), run.feed(CommandResult::Done)], ["Unfence", "Poll"]);
    assert_eq!(run.coordinator.delay_after_poll(), Duration::ZERO);
}

#[test]
fn attempt_measures_time_from_its_own_start() {
    let (mut run, cluster) = (Run::new(ERRAND, None), cluster_of_size(3));
    run.poll_at(1000, &all_down());
    let mut alone = run.coordinator.attempt().unwrap().clone();
    let fenced = CommandResult::Polled((0..3).map(|n| fenced_peer(alone.operation_id(), down_member(n, 9))).collect());
    let done = || CommandResult::Done;
    for result in [done(), done(), done(), fenced, done(), done()] {
        alone.on_result(result.clone(), &context_at(&cluster, 0));
        run.feed(result);
    }
    assert_eq!(run.coordinator.attempt(), Some(&alone));
}

#[test]
fn intent_is_polled_for_until_it_is_persisted() {
    let mut run = run_before_intents();
    let Ok(CoordinatorCommand::Send(_, MemberCommand::RecordIntent(intent))) = run.coordinator.next_command() else {
        panic!("{:?}", run.coordinator)
    };
    let persisted = members(|n| down_member(n, 9).with(|o| o.member_state.record_bootstrap_intent(intent.clone())));
    assert_eq!([run.feed(CommandResult::Done), run.feed(CommandResult::Done)], ["Send", "Poll"]);
    assert_eq!((run.coordinator.awaited_members(), run.coordinator.delay_after_poll()), (vec![1, 2], POLL_INTERVAL));
    run.poll(&persisted);
    assert!(matches!(run.coordinator.next_command(), Ok(CoordinatorCommand::Send(0, MemberCommand::Bootstrap(_)))));
}

#[test]
fn completed_join_restarts_the_wait_or_ends_a_run_that_only_awaits_joiners() {
    for (mode, expected) in [(ERRAND, "Poll"), (CoordinatorMode::AwaitJoiners, "JoinersAwaited")] {
        let mut run = Run::new(mode, None);
        run.poll(&primary_pair(reachable(down_member(2, 9))));
        assert_eq!(run.coordinator.next_command(), Ok(CoordinatorCommand::Poll(PollTargets::Members(vec![0, 1, 2]))));
        assert_eq!(run.poll_at(500, &members(primary_of_three)), expected);
        assert_eq!(run.poll_at(599, &one_busy()), expected);
    }
}

#[test]
fn forced_errand_does_not_wait_for_the_agent_of_an_excluded_member() {
    let force = ForcedBootstrap {
        node: "mysql/0".into(),
        accept_missing: vec!["mysql/2".into()],
        ..ForcedBootstrap::default()
    };
    assert_eq!(Run::new(ERRAND, Some(force)).poll(&with_third(all_down(), refusing_peer(2))), "Fence");
}
