//! Single steps of a leader: for whom each waits, for how long, and what comes of it.

use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};

use super::*;
use crate::fixtures::{empty_member, gcomm_uuid, non_primary_member};
use crate::types::observation::SupervisorPhase;

impl CoordinatorHarness {
    /// All are held, are seen so, and it has decided.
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

    /// Both others have written down that `mysql/0` begins, and so many messages were obeyed since.
    fn run_past_intent(mut self, acknowledged: usize) -> CoordinatorHarness {
        let persisted = intent_persisted(&self.coordinator, [1, 2]);
        self.feed([CommandResult::Done, CommandResult::Done]);
        assert_eq!(self.coordinator.awaited_members(), [1, 2]);
        self.feed([persisted]);
        self.feed(vec![CommandResult::Done; acknowledged]);
        self
    }

    /// What it does after it saw these at this time, and has renewed its holds.
    fn feed_poll(&mut self, second: u64, observations: impl IntoIterator<Item = Observation>) -> String {
        self.now_secs = second;
        if self.feed([CommandResult::Polled(observations.into_iter().map(reachable).collect())]) == ["renew"] {
            self.feed([CommandResult::Done]);
        }
        self.describe_next()
    }

    fn at_step(step: CoordinatorStep) -> CoordinatorHarness {
        let mut harness = CoordinatorHarness::new(None);
        harness.coordinator.step = step;
        harness
    }
}

fn stopped_and_fenced(n: u32) -> Observation {
    down_member(n, 9).fenced()
}

/// `mysql/0` without quorum, in a component of so many.
fn live_non_primary(size: u32) -> Observation {
    non_primary_member(0, 9, size).fenced_while_serving()
}

fn decided_to_promote() -> CoordinatorHarness {
    CoordinatorHarness::new(None).run_to_decision(CommandResult::Polled(
        [live_non_primary(1), stopped_and_fenced(1), stopped_and_fenced(2)].map(reachable).to_vec(),
    ))
}

fn promoted() -> CoordinatorHarness {
    let mut harness = decided_to_promote().run_past_intent(2);
    harness.feed_poll(0, [live_non_primary(3)]);
    harness.feed([CommandResult::Done]);
    harness
}

fn bootstrapped_alone() -> CoordinatorHarness {
    let mut harness = CoordinatorHarness::new(None);
    harness.coordinator = harness.coordinator.without_joint_bootstrap();
    harness.run_to_decision(all_down_at_same_seqno()).run_past_intent(1)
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

fn cluster_from_first_member() -> NewCluster {
    NewCluster::with_single_member(proof_for([0, 1, 2].map(stopped_and_fenced)), 0)
}

fn force_without_third() -> Option<ForcedBootstrap> {
    Some(ForcedBootstrap {
        node: "mysql/0".into(),
        accept_missing: vec!["mysql/2".into()],
        ..ForcedBootstrap::default()
    })
}

#[test]
// Only its answer may have been lost, so it is let go in the end like the others.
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
        (reachable(running(2, 9)), vec![0, 1, 2], "it runs"),
        (unreachable_peer(2), vec![0, 1, 2], "it may run"),
        (reachable(recovering), vec![0, 1], "where it stands was given up"),
    ];
    check_all_rows(rows, |(third, expected, case)| {
        let coordinator =
            Coordinator { fenced: vec![0, 1, 2], ..Coordinator::new(OPERATION_ID, force_without_third(), &[]) };
        let peers = [reachable(stopped_and_fenced(0)), reachable(stopped_and_fenced(1)), third];
        assert_eq!(coordinator.members_to_stop(&peers, &context_at(&cluster_of_size(3), 0)), expected, "{case}");
    });
}

#[test]
fn stop_is_awaited_while_it_makes_progress() {
    let recovering = |recovery_progress| {
        stopped_and_fenced(0).with_phase(SupervisorPhase::RecoveringPosition).with(|o| {
            if let SupervisorPoll::Present(supervisor) = &mut o.supervisor {
                supervisor.position_recovery_progress = recovery_progress;
            }
        })
    };
    let cluster = cluster_of_size(3);
    let first = StopMembers::new(&[0], &[reachable(running(0, 9))], &context_at(&cluster, 0)).unwrap();
    let mut stopping = first.on_command_sent(Some("busy".into()));
    for (second, member, resends, case) in [
        (6, running(0, 9), true, "it has not heard"),
        (7, running(0, 9), false, "it was told a moment ago"),
        (20, running(0, 9).with_phase(SupervisorPhase::Stopping), false, "it stops"),
        (90, recovering(5), false, "it is down, and its storage engine recovers"),
        (180, recovering(5), false, "the time counts from its last progress"),
    ] {
        stopping =
            stopping.on_poll(&[0], &[reachable(member)], &context_at(&cluster, second)).expect(case).expect(case);
        assert_eq!(stopping.next_recipient().is_some(), resends, "{case}");
        stopping = stopping.on_command_sent(None);
    }
    let timed_out = BootstrapFailure::StopTimedOut(Duration::from_secs(100), vec![0], Some("busy".into()));
    assert_eq!(stopping.on_poll(&[0], &[reachable(recovering(5))], &context_at(&cluster, 191)), Err(timed_out));
}

#[test]
// Otherwise they would take its view for one that somebody made by hand.
fn intent_carries_the_gcomm_uuid_of_the_bootstrap_member() {
    let rows = [
        (live_non_primary(1), gcomm_uuid(0), vec![], "it lives, and keeps its name in the group"),
        (stopped_and_fenced(0), GCOMM_UUIDS[0], GCOMM_UUIDS.to_vec(), "all get new ones"),
    ];
    check_all_rows(rows, |(first, gcomm_uuid, joint_gcomm_uuids, case)| {
        let observations = [first, stopped_and_fenced(1), stopped_and_fenced(2)];
        let (proof, stamp) =
            (proof_for(observations.clone()), EpochStamp { created_at: "noon".into(), ..epoch_stamp() });
        let sequence = BootstrapSequence::from_proof(
            &proof,
            &[0, 1, 2],
            &observations.map(reachable),
            &cluster_of_size(3),
            stamp,
            Some((OPERATION_ID, &GCOMM_UUIDS)),
        )
        .unwrap();
        let BootstrapAction::Send(_, MemberCommand::RecordIntent(intent)) = sequence.next_action() else {
            panic!("{case}")
        };
        assert_eq!(
            (intent.promoted_gcomm_uuid, sequence.joint_gcomm_uuids()),
            (Some(gcomm_uuid), joint_gcomm_uuids),
            "{case}"
        );
        assert_eq!(intent.epoch_history.latest().unwrap().created_at, "noon", "{case}");
    });
}

#[test]
fn survivor_is_promoted_once_the_others_gathered_or_timed_out() {
    let rows = [
        (1, 3, "Promote 0", "all are in its component"),
        (9, 2, "look [0]", "one is on its way"),
        (11, 2, "Promote 0", "it may join afterwards"),
    ];
    check_all_rows(rows, |(second, size, expected, case)| {
        let mut harness = decided_to_promote().run_past_intent(0);
        assert_eq!(harness.coordinator.bootstrap_sequence().map(BootstrapSequence::bootstrap_member), Some(0));
        assert_eq!(
            harness.feed([refusal_result(), CommandResult::Done]),
            ["join 2", "look [0]"],
            "nobody's refusal ends it"
        );
        assert_eq!(harness.coordinator.awaited_members(), [0]);
        assert_eq!(harness.feed_poll(second, [live_non_primary(size)]), expected, "{case}");
    });
}

#[test]
fn promotion_that_galera_keeps_dropping_times_out() {
    let catches_up = primary_member(0, 9, &[0]).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Joining);
    let rows = [
        (promoted(), 59, live_non_primary(3), "look [0, 1, 2]", "its supervisor asks again"),
        (promoted(), 61, live_non_primary(3), "Fell(NotPromoted(0, 61s))", "in vain"),
        (promoted(), 61, catches_up, "look [0, 1, 2]", "it is primary, and not Synced yet"),
        (bootstrapped_alone(), 61, running(0, 9), "look [0]", "a start may take longer"),
    ];
    check_all_rows(rows, |(mut harness, second, first, expected, case)| {
        assert_eq!(harness.feed_poll(second, [first]), expected, "{case}");
    });
}

#[test]
fn lost_fence_aborts_a_bootstrap_but_not_a_promotion() {
    let rows = [
        (promoted(), live_non_primary(3), "look", vec![0, 1, 2], "one that lives needs nobody"),
        (bootstrapped_alone(), running(0, 9), "Fell(Refused", vec![], "it is looked anew"),
    ];
    check_all_rows(rows, |(mut harness, first, expected, awaited, case)| {
        harness.now_secs = 9;
        let commands = harness.feed([CommandResult::Polled(vec![reachable(first)]), refusal_result()]);
        assert!(commands[0] == "renew" && commands[1].starts_with(expected), "{case}: {commands:?}");
        assert_eq!(harness.coordinator.awaited_members(), awaited, "{case}");
    });
}

#[test]
fn single_bootstrap_needs_the_missing_joint_members_to_lack_quorum() {
    let rows = [
        (
            vec![1, 2],
            vec![stopped_and_fenced(0), stopped_and_fenced(1)],
            1,
            "alone",
            "one of three is gone, and has no quorum",
        ),
        (vec![1], vec![stopped_and_fenced(0)], 1, "alone", "nor has one of two"),
        (vec![1, 2], vec![stopped_and_fenced(0)], 19, "waits", "two of three may have one"),
        (vec![1, 2], vec![stopped_and_fenced(0)], 21, "gives up", "and are not waited for without end"),
        (
            vec![1, 2],
            vec![stopped_and_fenced(1), stopped_and_fenced(2)],
            21,
            "gives up",
            "nor is the one that is to begin",
        ),
        (vec![1, 2], vec![stopped_and_fenced(0), running(1, 9)], 21, "waits", "one is seen, and still stops"),
    ];
    check_all_rows(rows, |(joint_members, there, second, expected, case)| {
        let new_cluster = Box::new(NewCluster {
            joint_members,
            joint_gcomm_uuids: GCOMM_UUIDS.to_vec(),
            ..cluster_from_first_member()
        });
        let abort = AbortJoint::new(
            new_cluster,
            JointBootstrapFailure::BootstrapMemberStopped,
            Duration::ZERO,
            (Vec::new(), Duration::ZERO),
        );
        let peers: Vec<PeerStatus> = there.into_iter().map(reachable).collect();
        let found = match abort.on_poll(&peers, &context_at(&cluster_of_size(3), second)) {
            AbortJointProgress::Aborted(_) => "alone",
            AbortJointProgress::Pending(_) => "waits",
            AbortJointProgress::Failed(_) => "gives up",
            AbortJointProgress::ViewFormed(..) => "found",
        };
        assert_eq!(found, expected, "{case}");
    });
}

#[test]
fn members_with_data_join_before_empty_members() {
    let crashing = |n| stopped_and_fenced(n).with(|o| o.crashes.consecutive = 3);
    let rows = [
        (stopped_and_fenced(0), reachable(stopped_and_fenced(2)), 3, vec![vec![1, 2]], None, "those with data at once"),
        (
            stopped_and_fenced(0),
            reachable(empty_member(2).fenced()),
            3,
            vec![vec![1], vec![2]],
            None,
            "a full copy comes after them",
        ),
        (stopped_and_fenced(0), unreachable_peer(2), 2, vec![vec![1]], Some(JoinFailure::Unreachable), "it is gone"),
        (
            stopped_and_fenced(0),
            reachable(down_member(2, 9)),
            2,
            vec![vec![1]],
            Some(JoinFailure::Excluded),
            "not held, it takes no order",
        ),
        (
            stopped_and_fenced(0),
            reachable(crashing(2)),
            3,
            vec![vec![1]],
            Some(JoinFailure::RepeatedCrashes(3)),
            "nobody waits for one that dies",
        ),
        (crashing(0), reachable(crashing(2)), 3, vec![vec![1, 2]], None, "unless the one that begins did, too"),
    ];
    check_all_rows(rows, |(first, third, fenced_count, join_batches, join_failure, case)| {
        let coordinator = Coordinator {
            fenced: (0..fenced_count).collect(),
            ..Coordinator::new(OPERATION_ID, force_without_third(), &[])
        };
        let step = coordinator.without_joint_bootstrap().decide_bootstrap(
            &[reachable(first), reachable(stopped_and_fenced(1)), third],
            &context_at(&cluster_of_size(3), 0),
        );
        let CoordinatorStep::Bootstrap(_, new_cluster) = step else { panic!("{case}: {step:?}") };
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
        (1, synced_member(1), synced_member(2), "write [0, 1, 2]", vec![], "the missing one came by itself"),
        (59, in_state(WsrepLocalState::Donor), synced_member(2), "look", vec![1], "its donor is Synced in a moment"),
        (61, in_state(WsrepLocalState::Donor), synced_member(2), "Failed(NotAll(2, 3))", vec![], "or never"),
        (
            1,
            in_state(WsrepLocalState::Donor),
            stopped_and_fenced(2),
            "write [0]",
            vec![],
            "a copy for the missing one may take hours",
        ),
        (1, in_state(WsrepLocalState::Joining), stopped_and_fenced(2), "look", vec![1], "a joiner is not in it yet"),
        (61, other_state_uuid, synced_member(2), "Failed(NoHistory)", vec![], "Synced, and of another history"),
    ];
    check_all_rows(rows, |(time, second, third, expected, unsynced, case)| {
        let new_cluster =
            Box::new(NewCluster { join_failures: vec![(2, JoinFailure::Unreachable)], ..cluster_from_first_member() });
        let mut harness = CoordinatorHarness::at_step(CoordinatorStep::Verify {
            since: Duration::ZERO,
            unsynced: Vec::new(),
            new_cluster,
        });
        assert_eq!(harness.feed_poll(time, [synced_member(0), second, third]), expected, "{case}");
        assert_eq!(harness.coordinator.awaited_members(), unsynced, "{case}");
    });
}

#[test]
// It is not begun anew for that: clients may be served by now.
fn failed_write_check_fails_the_bootstrap() {
    let mut harness =
        CoordinatorHarness::at_step(CoordinatorStep::CheckWrite(vec![0], Box::new(cluster_from_first_member())));
    harness.feed([refusal_result()]);
    assert_eq!(
        harness.coordinator.next_command(),
        Err(&CoordinatorOutcome::Failed(BootstrapFailure::WriteCheckFailed("no".into())))
    );
}
