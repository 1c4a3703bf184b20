//! Tests of individual coordinator steps: the members each waits for, its timeout, and its outcome.

use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

use super::*;
use crate::fixtures::{empty_member, non_primary_member, saved_view};
use crate::types::observation::{StartMode, SupervisedServerStatus, SupervisorPhase};

impl CoordinatorHarness {
    /// Fences all members and runs the coordinator through the bootstrap decision on `peers`.
    fn run_to_decision(mut self, peers: CommandResult) -> CoordinatorHarness {
        self.feed([
            CommandResult::Done,
            CommandResult::Done,
            CommandResult::Done,
            peers.clone(),
            CommandResult::Done,
            CommandResult::Done,
            peers,
        ]);
        self
    }

    /// Has both other members persist the intent to bootstrap `mysql/0`, then acknowledges `acknowledged` more
    /// commands.
    fn run_past_intent(mut self, acknowledged: usize) -> CoordinatorHarness {
        let persisted = intent_persisted(&self.coordinator, [1, 2]);
        self.feed([CommandResult::Done, CommandResult::Done]);
        assert_eq!(self.coordinator.awaited_members(), [1, 2]);
        self.feed([persisted]);
        self.feed(vec![CommandResult::Done; acknowledged]);
        self
    }

    /// Feeds a poll at time `second`, completes any fence renewal, and describes the next command.
    fn feed_poll(&mut self, second: u64, observations: impl IntoIterator<Item = Observation>) -> String {
        self.now_secs = second;
        if self.feed([CommandResult::Polled(observations.into_iter().map(reachable).collect())]) == ["renew"] {
            self.feed([CommandResult::Done]);
        }
        self.describe_next()
    }

    fn at_step(step: AttemptStep) -> CoordinatorHarness {
        let mut harness = CoordinatorHarness::new(None);
        harness.coordinator.step = step;
        harness
    }
}

fn stopped_and_fenced(n: u32) -> Observation {
    down_member(n, 9).fenced()
}

fn after_bootstrap_command() -> CoordinatorHarness {
    CoordinatorHarness::new(None).run_to_decision(all_down_at_same_seqno()).run_past_intent(1)
}

fn proof_for(observations: [Observation; 3]) -> BootstrapProof {
    check_bootstrap(
        &BootstrapEvidence::new(
            &cluster_of_size(3),
            &observations.map(reachable),
            FenceCheck::RequireFencedBy(OPERATION_ID),
        ),
        None,
    )
    .unwrap()
}

fn cluster_from_first_member() -> BootstrappedCluster {
    BootstrappedCluster::with_single_member(proof_for([0, 1, 2].map(stopped_and_fenced)), 0)
}

fn force_without_third() -> Option<ForcedBootstrap> {
    Some(ForcedBootstrap {
        node: "mysql/0".into(),
        accept_missing: vec!["mysql/2".into()],
        ..ForcedBootstrap::default()
    })
}

// The fence may have been granted with only the reply lost, so it must be released like the others.
#[test]
fn member_that_refused_the_fence_is_still_unfenced_at_the_end() {
    let mut harness = CoordinatorHarness::new(force_without_third());
    harness.feed([CommandResult::Done, CommandResult::Done, refusal_result()]);
    assert_eq!(harness.coordinator.fenced_members(), [0, 1]);
    assert_eq!(harness.coordinator.fence_requested_members(), [0, 1, 2]);
    assert_eq!(harness.coordinator.forced_bootstrap(), force_without_third().as_ref());
}

#[test]
fn excluded_member_only_needs_to_be_down() {
    let recovering = running(2, 9).with(|o| o.process.as_mut().unwrap().is_offline_run = true);
    let rows = [
        (reachable(running(2, 9)), vec![0, 1, 2], "running"),
        (unreachable_peer(2), vec![0, 1, 2], "possibly running"),
        (reachable(recovering), vec![0, 1], "its position recovery is not awaited"),
    ];
    check_all_rows(rows, |(third, expected, case)| {
        let coordinator = BootstrapAttempt {
            fenced: vec![0, 1, 2],
            ..BootstrapAttempt::new(OPERATION_ID, force_without_third(), &[])
        };
        let peers = [reachable(stopped_and_fenced(0)), reachable(stopped_and_fenced(1)), third];
        assert_eq!(coordinator.members_to_stop(&peers, &context_at(&cluster_of_size(3), 0)), expected, "{case}");
    });
}

#[test]
fn stop_is_awaited_while_it_makes_progress() {
    let recovering = |recovery_progress| {
        stopped_and_fenced(0).with_phase(SupervisorPhase::RecoveringPosition).with(|o| {
            if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                supervisor.position_recovery_progress = recovery_progress;
            }
        })
    };
    let cluster = cluster_of_size(3);
    let first = MemberStopTracker::new(&[0], &[reachable(running(0, 9))], &context_at(&cluster, 0)).unwrap();
    let mut stopping = first.on_command_sent(Some("busy".into()));
    for (second, member, resends, case) in [
        (6, running(0, 9), true, "the stop command was lost"),
        (7, running(0, 9), false, "the command was just resent"),
        (20, running(0, 9).with_phase(SupervisorPhase::Stopping), false, "stopping"),
        (90, recovering(5), false, "position recovery advances"),
        (180, recovering(5), false, "the timeout runs from the last progress"),
    ] {
        stopping =
            stopping.on_poll(&[0], &[reachable(member)], &context_at(&cluster, second)).expect(case).expect(case);
        assert_eq!(stopping.next_recipient().is_some(), resends, "{case}");
        stopping = stopping.on_command_sent(None);
    }
    let timed_out = BootstrapFailure::StopTimedOut(Duration::from_secs(100), vec![0], Some("busy".into()));
    assert_eq!(stopping.on_poll(&[0], &[reachable(recovering(5))], &context_at(&cluster, 191)), Err(timed_out));
}

/// Returns a poll in which `mysql/0` and `mysql/1` are the last view, and are fenced and stopped.
fn last_view_beside(third: Observation) -> CommandResult {
    let in_view = |n| stopped_and_fenced(n).with_saved_view(saved_view(n, 7, &[0, 1])).caught_up_with_view();
    CommandResult::Polled([in_view(0), in_view(1), third].map(reachable).to_vec())
}

// Covers: H14
#[test]
fn member_outside_the_last_view_does_not_block_by_refusing_the_fence() {
    let (done, poll) =
        (|| CommandResult::Done, || last_view_beside(non_primary_member(2, 8, 1).with_phase(SupervisorPhase::Serving)));
    let commands =
        CoordinatorHarness::new(None).feed([done(), done(), refusal_result(), poll(), done(), done(), poll(), done()]);
    assert_eq!(commands[6..], ["intent 1", "poll [1]"]);
}

#[test]
fn member_outside_the_last_view_gets_only_seconds_to_stop() {
    let poll = || last_view_beside(non_primary_member(2, 8, 1).fenced_while_serving());
    let mut harness = CoordinatorHarness::new(None).run_to_decision(poll());
    assert_eq!(harness.describe_next(), "stop 2");
    assert_eq!(harness.feed([CommandResult::Done, poll()]), ["poll [0, 1, 2]"; 2]);
    harness.now_secs = 5;
    assert_eq!(harness.feed([poll(), poll(), CommandResult::Done]), ["poll", "intent 1", "poll [1]"]);
}

#[test]
fn survivor_is_stopped_before_the_decision() {
    let survivor = non_primary_member(0, 9, 1).fenced_while_serving();
    let peers = [survivor, stopped_and_fenced(1), stopped_and_fenced(2)].map(reachable).to_vec();
    assert_eq!(CoordinatorHarness::new(None).run_to_decision(CommandResult::Polled(peers)).describe_next(), "stop 0");
}

#[test]
fn bootstrapped_member_is_awaited_while_it_makes_progress() {
    let starting = |startup_progress| {
        running(0, 9).with(|o| {
            if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                let child = SupervisedServerStatus::new(7, StartMode::Bootstrap, 1);
                supervisor.child = Some(SupervisedServerStatus { startup_progress, ..child });
            }
        })
    };
    let mut harness = after_bootstrap_command();
    for second in [90, 180, 270] {
        assert_eq!(harness.feed_poll(second, [starting(second)]), "poll [0]");
    }
    assert!(
        harness.feed_poll(371, [starting(270)]).starts_with("Failed(StartStalled(0"),
        "{}",
        harness.describe_next()
    );
}

#[test]
fn lost_fence_aborts_a_bootstrap() {
    let mut harness = after_bootstrap_command();
    harness.now_secs = 9;
    let commands = harness.feed([CommandResult::Polled(vec![reachable(running(0, 9))]), refusal_result()]);
    assert!(commands[0] == "renew" && commands[1].starts_with("Retry(CommandFailed"), "{commands:?}");
}

#[test]
fn members_with_data_join_before_empty_members() {
    let crashing = |n| stopped_and_fenced(n).with(|o| o.monitoring.crashes.consecutive = 3);
    let rows = [
        (
            stopped_and_fenced(0),
            reachable(stopped_and_fenced(2)),
            3,
            vec![vec![1, 2]],
            None,
            "members with data join concurrently",
        ),
        (
            stopped_and_fenced(0),
            reachable(empty_member(2).fenced()),
            3,
            vec![vec![1], vec![2]],
            None,
            "an empty member joins last",
        ),
        (stopped_and_fenced(0), unreachable_peer(2), 2, vec![vec![1]], Some(JoinFailure::Unreachable), "unreachable"),
        (
            stopped_and_fenced(0),
            reachable(down_member(2, 9)),
            2,
            vec![vec![1]],
            Some(JoinFailure::Excluded),
            "an unfenced member accepts no commands",
        ),
        (
            stopped_and_fenced(0),
            reachable(crashing(2)),
            3,
            vec![vec![1]],
            Some(JoinFailure::RepeatedCrashes(3)),
            "a crash-looping member is not awaited",
        ),
        (
            crashing(0),
            reachable(crashing(2)),
            3,
            vec![vec![1, 2]],
            None,
            "it is awaited if the bootstrapped member crashed too",
        ),
    ];
    check_all_rows(rows, |(first, third, fenced_count, join_batches, join_failure, case)| {
        let mut coordinator = BootstrapAttempt {
            fenced: (0..fenced_count).collect(),
            ..BootstrapAttempt::new(OPERATION_ID, force_without_third(), &[])
        };
        let step = coordinator.decide_bootstrap(
            &[reachable(first), reachable(stopped_and_fenced(1)), third],
            &context_at(&cluster_of_size(3), 0),
        );
        let AttemptStep::Bootstrap(_, new_cluster) = step else { panic!("{case}: {step:?}") };
        assert_eq!(new_cluster.join_failures, Vec::from_iter(join_failure.map(|failure| (2, failure))), "{case}");
        assert_eq!(new_cluster.join_batches.into_iter().rev().collect::<Vec<_>>(), join_batches, "{case}");
    });
}

#[test]
fn verification_passes_once_all_expected_members_joined() {
    let synced_member = |n| primary_member(n, 9, &[0, 1, 2]);
    let in_state = |state| synced_member(1).with_wsrep_state(WsrepClusterStatus::Primary, state);
    let other_state_uuid = synced_member(1).with_wsrep(|w| w.cluster_state_uuid = Some(Uuid::from_u128(5)));
    let rows = [
        (1, synced_member(1), synced_member(2), "write [0, 1, 2]", vec![], "the missing member joined on its own"),
        (59, in_state(WsrepLocalState::Donor), synced_member(2), "poll", vec![1], "the donor is about to be Synced"),
        (
            61,
            in_state(WsrepLocalState::Donor),
            synced_member(2),
            "Failed(NotAllSynced(2, 3))",
            vec![],
            "the donor never becomes Synced",
        ),
        (
            1,
            in_state(WsrepLocalState::Donor),
            stopped_and_fenced(2),
            "write [0]",
            vec![],
            "an SST to the missing member is not awaited",
        ),
        (1, in_state(WsrepLocalState::Joining), stopped_and_fenced(2), "poll", vec![1], "a joiner is awaited"),
        (61, other_state_uuid, synced_member(2), "Failed(StateUuidMismatch)", vec![], "Synced with another state UUID"),
    ];
    check_all_rows(rows, |(time, second, third, expected, unsynced, case)| {
        let new_cluster = Box::new(BootstrappedCluster {
            join_failures: vec![(2, JoinFailure::Unreachable)],
            ..cluster_from_first_member()
        });
        let mut harness = CoordinatorHarness::at_step(AttemptStep::Verify {
            since: Duration::ZERO,
            unsynced: Vec::new(),
            new_cluster,
        });
        assert_eq!(harness.feed_poll(time, [synced_member(0), second, third]), expected, "{case}");
        assert_eq!(harness.coordinator.awaited_members(), unsynced, "{case}");
    });
}

// The bootstrap is not retried, because the cluster may already be serving clients.
#[test]
fn failed_write_check_fails_the_bootstrap() {
    let mut harness =
        CoordinatorHarness::at_step(AttemptStep::CheckWrite(vec![0], Box::new(cluster_from_first_member())));
    harness.feed([refusal_result()]);
    assert_eq!(
        harness.coordinator.next_command(),
        Err(&AttemptOutcome::Failed(BootstrapFailure::WriteCheckFailed("no".into())))
    );
}

#[test]
fn only_members_that_still_have_work_are_awaited() {
    assert_eq!(after_bootstrap_command().coordinator.awaited_members(), [0]);
    let serving = |n| non_primary_member(n, 9, 2).fenced_while_serving();
    let peers = CommandResult::Polled([stopped_and_fenced(0), serving(1), serving(2)].map(reachable).to_vec());
    let mut harness = CoordinatorHarness::new(None).run_to_decision(peers);
    harness.feed([CommandResult::Done, CommandResult::Done]);
    harness.feed_poll(1, [stopped_and_fenced(0), stopped_and_fenced(1), serving(2)]);
    assert_eq!(harness.coordinator.awaited_members(), [2]);
}
