//! Sequences of events that broke a promise once, over several rules; each is named after the belief that it took.

use galera::gvwstate::SavedView;
use galera::log_markers::scan_last_run;
use galera::position::Position;
use galera::table_test::check_all_rows;
use galera::uuid::Uuid;
use protocol::fixtures::*;
use protocol::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use protocol::rules::bootstrap::{
    BootstrapEvidence, BootstrapRefused, FenceCheck, ForcedBootstrap, find_proof, prove_forced,
};
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::rules::join::{JoinAllowed, JoinRefused, check_join};
use protocol::rules::leave::{LeaveIntent, LeaveRefused, check_leave};
use protocol::rules::pc_recovery::{PcRecoveryBlocked, PcRecoveryDecision, check_pc_recovery};
use protocol::rules::position::{
    DataSuspicion, DatadirInspection, LastRunEvidence, OfflinePosition, has_unrecorded_bootstrap, position_from_files,
};
use protocol::rules::primary_component::{PrimaryComponent, PrimaryComponents, find_primary_components};
use protocol::rules::primary_origin::{PrimaryOrigin, component_member_ids, determine_primary_origin};
use protocol::state::{BootstrapIntent, MemberId, MemberState, MemberStateFields, PendingJoin};
use protocol::supervisor::transitions::{Effect, EpochStamp, Transitions};
use protocol::types::datadir::FileState;
use protocol::types::epoch::{Epoch, EpochHistory};
use protocol::types::fence::BootstrapRequest;
use protocol::types::member::ClusterTopology;
use protocol::types::observation::{Observation, PeerStatus, SqlProbe, SupervisorPhase, SupervisorPoll};
use protocol::types::position_status::{PositionSource, PositionStatus, UnknownPositionReason};
use protocol::types::process::ProcessId;

fn single_primary(observations: &[&Observation]) -> PrimaryComponent {
    match find_primary_components(observations.iter().copied()) {
        PrimaryComponents::One(primary) => primary,
        other => panic!("{other:?}"),
    }
}

fn saved_view_with_flag(n: u32, seq: u32, members: &[u32], bootstrap: bool) -> FileState<SavedView> {
    match saved_view(n, seq, members) {
        FileState::Present(mut v) => {
            v.bootstrap = bootstrap;
            FileState::Present(v)
        }
        other => other,
    }
}

fn with_last_members(observation: Observation, ids: &[u32]) -> Observation {
    observation.with(|observation| {
        observation.member_state.last_known_members =
            ids.iter().map(|n| MemberId { name: format!("mysql/{n}"), instance_id: format!("id-{n}") }).collect();
    })
}

/// What mysql/1 is about to begin.
fn bootstrap_intent(epoch_id: Uuid) -> BootstrapIntent {
    let member_id = MemberId { name: "mysql/1".into(), instance_id: "id-1".into() };
    BootstrapIntent {
        epoch_id,
        bootstrap_member: member_id,
        promoted_gcomm_uuid: None,
        epoch_history: Default::default(),
        joint_bootstrap: None,
    }
}

/// The members of three, without this one, as the rest is configured after it was taken out.
fn cluster_without(name: &str) -> ClusterTopology {
    let mut shrunk = cluster_of_size(3);
    shrunk.members.retain(|m| m.name != name);
    shrunk
}

#[test]
// A6, A7: a promotion by hand that nobody could record does not pass for known with the next view.
// Covers: A7
fn manual_promotion_stays_unrecorded_across_view_changes() {
    let with_recorded_view_9 = |o: Observation| {
        o.with(|o| o.member_state.last_recorded_view = saved_view(0, 9, &[0, 1, 2]).content().map(|v| v.id()))
    };
    let v20 = saved_view_with_flag(1, 20, &[0, 1], true);
    let b = with_recorded_view_9(primary_member(1, 38, &[0, 1])).with_saved_view(v20.clone());
    assert!(b.is_in_unrecorded_component());
    // Its supervisor sees that view, and then the next one, which has no sign of it.
    let b = with_recorded_view_9(primary_member(1, 50, &[1]))
        .with(|o| o.member_state.record_primary_view(v20.content().cloned().unwrap()))
        .with_saved_view(saved_view_with_flag(1, 21, &[1], false));
    assert!(b.is_in_unrecorded_component());
    assert!(matches!(determine_primary_origin("mysql/1", &[&b]), PrimaryOrigin::ManualBootstrap(_)));
    let c = down_member(2, 40);
    assert!(matches!(
        check_join(&c.position_status, &c.member_state, &single_primary(&[&b])),
        Err(JoinRefused::BootstrapUnrecorded(_))
    ));
    // At rest it is the same, and nothing is restored from it.
    let b = down_member(1, 50)
        .with(|o| o.member_state.record_primary_view(v20.content().cloned().unwrap()))
        .with_saved_view(saved_view_with_flag(1, 21, &[1], false));
    assert!(has_unrecorded_bootstrap(&b.disk, &b.member_state, &LastRunEvidence::default()));
    assert!(matches!(
        check_pc_recovery(&b, &[reachable(down_member(0, 38)), reachable(c)]),
        PcRecoveryDecision::Blocked(_)
    ));
}

#[test]
// A6: the same where its process died before anybody had settled it; the saved view says how it came about.
// Covers: A6
fn manually_promoted_saved_view_is_detected_after_crash() {
    let c = down_member(2, 45).with_saved_view(saved_view_with_flag(2, 20, &[2], true)).with(|o| {
        o.member_state.last_recorded_gcomm_uuid = Some(gcomm_uuid(2));
        o.member_state.last_recorded_view = saved_view(2, 9, &[0, 1, 2]).content().map(|v| v.id());
    });
    assert!(has_unrecorded_bootstrap(&c.disk, &c.member_state, &LastRunEvidence::default()));
    assert!(matches!(
        check_pc_recovery(&c, &[reachable(down_member(0, 30)), reachable(down_member(1, 40))]),
        PcRecoveryDecision::Blocked(_)
    ));
}

#[test]
// A6: a member that only restores its view explains no promotion that somebody does beside it.
// Covers: A6
fn pc_recovery_does_not_explain_manual_promotion() {
    let process_id = ProcessId { pid: 9, start_ticks: 1 };
    let a = primary_member(0, 50, &[0, 2]).with_saved_view(saved_view_with_flag(0, 20, &[0, 2], true)).with(|o| {
        o.process.as_mut().unwrap().pid = process_id.pid;
        o.process.as_mut().unwrap().start_ticks = process_id.start_ticks;
        o.member_state.last_recorded_gcomm_uuid = None;
        o.member_state.last_started_process = Some(process_id);
        o.member_state.bootstrap_or_pc_recovery_started = true;
        o.member_state.last_primary_view = saved_view(0, 10, &[0, 1]).content().cloned();
    });
    let c = primary_member(2, 50, &[0, 2]).with_saved_view(saved_view_with_flag(2, 20, &[0, 2], true));
    assert!(c.is_in_unrecorded_component() && a.is_in_unrecorded_component());
    assert!(!matches!(determine_primary_origin("mysql/2", &[&a, &c]), PrimaryOrigin::KnownToPeers(_)));
}

#[test]
// T2: the restore of a saved view carries the sign of a promotion, and is none by hand.
// Covers: T2
fn view_from_pc_recovery_is_not_a_manual_promotion() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(0, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.prepare_server_start(true);
    let restored = saved_view_with_flag(0, 10, &[0, 1, 2], true).content().cloned().unwrap();
    assert!(member_state.knows_origin_of_saved_view(&restored));
    let mut died = member_state.clone();
    died.resolve_pending_epoch(Some(&restored));
    assert!(died.knows_origin_of_saved_view(&restored), "also where it died before it was seen");
    member_state.record_primary_view(restored.clone());
    assert!(member_state.unrecorded_bootstrap_view.is_none() && member_state.knows_origin_of_saved_view(&restored));
    // With somebody else in it, it is another one.
    let mut other = state_with_epochs(&[(1, 0)]);
    other.record_primary_view(saved_view(0, 9, &[0, 1]).content().cloned().unwrap());
    other.prepare_server_start(true);
    other.record_primary_view(saved_view_with_flag(0, 10, &[0, 2], true).content().cloned().unwrap());
    assert!(other.unrecorded_bootstrap_view.is_some());
}

#[test]
// T2: a restore that led nowhere hides nothing that somebody begins by hand after it.
// Covers: T2
fn failed_pc_recovery_does_not_hide_manual_bootstrap() {
    let log = "[Note] Starting MariaDB 10.11.19 source revision x as process 4711\n\
               [Note] WSREP: start_prim is enabled, turn off pc_recovery\n";
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.prepare_server_start(true);
    member_state.set_started_process(ProcessId { pid: 17, start_ticks: 5 });
    member_state.resolve_pending_epoch(None);
    let a = down_member(0, 50).stopped_cleanly().with_member_state(member_state.clone());
    let last_run = LastRunEvidence::from_error_log(&scan_last_run(log), &member_state);
    assert!(has_unrecorded_bootstrap(&a.disk, &member_state, &last_run));
}

#[test]
// K12: nor is its view one that the member left: with all of its members there, the cluster comes back all the same.
fn failed_pc_recovery_is_not_a_graceful_leave() {
    let status = down_member(0, 50).stopped_cleanly().position_status;
    let inspection = || DatadirInspection {
        position_status: status.clone(),
        suspicion: DataSuspicion::None,
        last_run: LastRunEvidence::default(),
        unrecorded_bootstrap: None,
        joint_view_unused: false,
        tables_without_files: Vec::new(),
        fingerprint: None,
    };
    let epoch_stamp = || EpochStamp { epoch_id: Uuid::from_u128(9), created_at: String::new() };
    let rows = [(true, false, "its restore was given up"), (false, true, "somebody stopped it in order")];
    check_all_rows(rows, |(restored, left, case)| {
        let mut member_state = state_with_epochs(&[(1, 0)]);
        member_state.record_primary_view(saved_view(0, 9, &[0, 1]).content().cloned().unwrap());
        member_state.prepare_server_start(restored);
        let transitions = Transitions {
            member_name: "mysql/0",
            cluster_name: "galera",
            state: &member_state,
            previous_state: None,
            fence: None,
        };
        let after = transitions
            .on_position_recovered(&inspection(), &FileState::Absent, epoch_stamp())
            .into_iter()
            .rev()
            .find_map(|effect| match effect {
                Effect::SaveState(member_state) => Some(member_state.left_gracefully),
                _ => None,
            });
        assert_eq!(after.unwrap_or(member_state.left_gracefully), left, "{case}");
    });
}

#[test]
// T2: who joins while the last member leaves in order is alone in the primary component, without its state. Nobody
// began that.
// Covers: T2
fn joiner_left_alone_is_not_a_manual_bootstrap() {
    let log = "[Note] Starting MariaDB 10.11.19 source revision x as process 17\n\
               [Note] WSREP: view(view_id(PRIM,4a357e8f-9928,10) memb {\n";
    let mut member_state = state_with_epochs(&[(1, 0)]);
    let prior_epochs = member_state.epoch_history.clone();
    member_state.record_join_start(Position::new(STATE_UUID, 38), &prior_epochs, None, None);
    member_state.prepare_server_start(false);
    member_state.set_started_process(ProcessId { pid: 17, start_ticks: 5 });
    let joiner = down_member(2, 38)
        .with_saved_view(saved_view_with_flag(2, 10, &[2], false))
        .with_member_state(member_state.clone());
    let last_run = LastRunEvidence::from_error_log(&scan_last_run(log), &member_state);
    assert!(!has_unrecorded_bootstrap(&joiner.disk, &member_state, &last_run));
    // The same while it runs; what somebody begins alone is the first view of its group.
    let process = primary_member(2, 38, &[2]).with(|o| {
        let process = o.process.as_mut().unwrap();
        (process.pid, process.start_ticks) = (17, 5);
    });
    let explains = |seq| {
        member_state.knows_origin_of_current_view(
            process.process.as_ref(),
            saved_view_with_flag(2, seq, &[2], false).content(),
            None,
        )
    };
    assert!(explains(10) && !explains(1));
    // What the others committed is ahead of it, and the view is not gone on from.
    let others = [reachable(down_member(0, 41)), reachable(down_member(1, 143))];
    assert!(
        matches!(check_pc_recovery(&joiner, &others), PcRecoveryDecision::Blocked(PcRecoveryBlocked::MemberAhead(name, _)) if name == "mysql/0")
    );
    // A process that it did not start, or one that says so, began it.
    let manual =
        LastRunEvidence::from_error_log(&scan_last_run(&log.replace("process 17", "process 18")), &member_state);
    assert!(has_unrecorded_bootstrap(&joiner.disk, &member_state, &manual));
    let bootstrapped = LastRunEvidence::from_error_log(
        &scan_last_run(&format!("{log}[Note] WSREP: start_prim is enabled\n")),
        &member_state,
    );
    assert!(has_unrecorded_bootstrap(&joiner.disk, &member_state, &bootstrapped));
}

#[test]
// D3: a server that runs and tells nothing may be primary, with a supervisor or without.
// Covers: D3
fn force_is_not_advised_beside_unresponsive_server() {
    let full = |o: Observation| o.with(|o| o.sql = SqlProbe::TooManyConnections);
    let hung = |o: Observation| o.with(|o| o.sql = SqlProbe::TimedOut);
    let accept = ForcedBootstrap {
        node: "mysql/1".into(),
        accept_missing: vec!["mysql/2".into()],
        ..ForcedBootstrap::default()
    };
    let alive = ForcedBootstrap { accept_missing: Vec::new(), accept_alive: vec!["mysql/2".into()], ..accept.clone() };
    let unsupervised = || running(2, 40).without_supervisor();
    let supervised = || running(2, 40).with_phase(SupervisorPhase::Serving);
    let rows = [
        (full(unsupervised()), &accept, false, "it answers clients"),
        (full(supervised()), &accept, false, "it answers clients, and has a supervisor"),
        (full(supervised()), &alive, true, "and that person knows"),
        (hung(supervised()), &accept, true, "B4: it answers nobody, and is named"),
    ];
    check_all_rows(rows, |(c, force, allowed, case)| {
        let statuses = [reachable(down_member(0, 38)), reachable(down_member(1, 39)), reachable(c)];
        let actual =
            prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), force);
        assert_eq!(actual.is_ok(), allowed, "{case}: {actual:?}");
        let message = match plan_bootstrap(&cluster_of_size(3), &statuses) {
            BootstrapPlan::Refuse(refusal) => advise_forced_bootstrap(&cluster_of_size(3), &statuses, &refusal)
                .map_or(String::new(), |last| last.to_string()),
            BootstrapPlan::Wait(reason) => reason.to_string(),
            other => panic!("{case}: {other:?}"),
        };
        assert!(!message.contains("--node"), "{case}: {message}");
    });
}

#[test]
// A5: an instance that is in a saved view is not new, whoever had settled with it by then.
// Covers: A5
fn emptied_member_of_last_view_blocks_bootstrap() {
    let observation_of =
        |n| with_last_members(down_member(n, 90).with_saved_view(saved_view(n, 9, &[0, 1, 2])), &[0, 1]);
    let statuses = [reachable(observation_of(0)), reachable(observation_of(1)), reachable(empty_member(2))];
    let actual = find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(matches!(actual, Err(BootstrapRefused::MayHaveLostData(_))), "{actual:?}");
}

#[test]
// A5: nor is one new that has left the view before anybody had settled with it.
// Covers: A5
fn emptied_member_of_previous_view_blocks_bootstrap() {
    let rows: [(&[u32], bool, &str); 2] = [(&[0, 1, 2], false, "it came and died"), (&[0, 1], true, "it never came")];
    check_all_rows(rows, |(before, proven, case)| {
        let observation_of = |n| {
            let statuses = [saved_view(n, 8, before), saved_view(n, 9, &[0, 1])];
            let member = with_last_members(down_member(n, 90).with_saved_view(saved_view(n, 9, &[0, 1])), &[0, 1]);
            member.with(|o| {
                statuses
                    .iter()
                    .filter_map(FileState::content)
                    .for_each(|view| o.member_state.record_primary_view(view.clone()));
                o.member_state.apply_checkpoint = None;
            })
        };
        let statuses = [reachable(observation_of(0)), reachable(observation_of(1)), reachable(empty_member(2))];
        let actual = find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
        assert_eq!(actual.is_ok(), proven, "{case}: {actual:?}");
    });
}

#[test]
// A5: what one heard long ago does not hide who came back since.
// Covers: A5
fn stale_departure_does_not_hide_a_member() {
    let with_two_members =
        |o: Observation| o.with(|o| o.member.expected_members = vec!["mysql/0".into(), "mysql/2".into()]);
    let a = with_two_members(with_last_members(down_member(0, 90), &[0, 1]));
    let c = with_two_members(
        down_member(2, 80).with(|o| o.member_state.gracefully_departed_members = vec!["mysql/1".into()]),
    );
    let actual = find_proof(&BootstrapEvidence::new(
        &cluster_without("mysql/1"),
        &[reachable(a), reachable(c)],
        FenceCheck::AssumeFenced,
    ));
    assert!(matches!(actual, Err(BootstrapRefused::Unreachable(_))), "{actual:?}");
}

#[test]
// A5: the restore asks for who vanished as the proofs do.
// Covers: A5
fn pc_recovery_checks_for_removed_members() {
    let with_two_members =
        |o: Observation| o.with(|o| o.member.expected_members = vec!["mysql/0".into(), "mysql/1".into()]);
    let observation_of = |n| {
        with_two_members(with_last_members(down_member(n, 90).with_saved_view(saved_view(n, 9, &[0, 1])), &[0, 1, 2]))
    };
    assert!(
        find_proof(&BootstrapEvidence::new(
            &cluster_without("mysql/2"),
            &[reachable(observation_of(0)), reachable(observation_of(1))],
            FenceCheck::AssumeFenced
        ))
        .is_err()
    );
    assert!(matches!(
        check_pc_recovery(&observation_of(0), &[reachable(observation_of(1))]),
        PcRecoveryDecision::Blocked(_)
    ));
}

#[test]
// A5: in a split brain, and in maintenance too, a disk that has what nobody else is known to have stays.
// Covers: A5
fn scale_in_keeps_only_copy_in_split_brain_and_maintenance() {
    let scale_in = LeaveIntent { instance_deleted: true, ..LeaveIntent::default() };
    let split = [reachable(primary_member(0, 50, &[0, 1])), reachable(primary_member(1, 50, &[0, 1]))];
    assert!(matches!(check_leave(&primary_member(2, 60, &[2]), &split, scale_in), Err(LeaveRefused::OnlyCopy { .. })));
    let alone = [reachable(down_member(0, 50).in_maintenance()), unreachable_peer(1)];
    assert!(matches!(
        check_leave(&primary_member(2, 60, &[2]).in_maintenance(), &alone, scale_in),
        Err(LeaveRefused::OnlyCopy { .. })
    ));
}

#[test]
// A1: where a join broke off and the data is not there any more, there is none: that is no unknown position.
// Covers: A1
fn empty_datadir_after_interrupted_join_counts_as_no_data() {
    let joining = PendingJoin {
        is_ist: false,
        start_position: Some(position_at(30)),
        target_epoch_id: Some(Uuid::from_u128(1)),
        datadir_fingerprint: None,
        overwritten_by_sst: false,
        boot_id: None,
    };
    let member_state: MemberState =
        MemberStateFields { pending_join: Some(joining), ..(*state_with_epochs(&[(1, 0)])).clone() }.into();
    let status = position_from_files(&empty_member(2).disk, &member_state, &LastRunEvidence::default());
    assert!(
        matches!(
            status,
            OfflinePosition::Determined(PositionStatus::Unknown { reason: UnknownPositionReason::DatadirEmptied, .. })
        ),
        "{status:?}"
    );
}

#[test]
// A2: a cluster went on without a member that was ahead; what it has at the same numbers is something else.
// Covers: A2
fn superseded_member_is_never_bootstrapped_automatically() {
    let c = down_member(2, 100).with(|o| o.member_state.mark_diverged(Some(position_at(90))));
    let statuses = [reachable(down_member(0, 95)), reachable(down_member(1, 95)), reachable(c)];
    let actual = find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(matches!(actual, Err(BootstrapRefused::IneligibleMemberAhead(_))), "{actual:?}");
}

#[test]
// A11: the first member that is updated from the release before joins those that still run it.
// Covers: A11
fn rolling_update_accepts_previous_state_file_format() {
    // memory.json as the release before wrote it.
    let text = format!(
        r#"{{"lineage":[{{"number":1,"id":"{STATE_UUID}","history":"{STATE_UUID}","began_at":0,"by":"mysql/0","at":"","proof":"FirstDeploy","left_out":[],"group":null}}],
            "incarnation":"{STATE_UUID}","last_position":"{STATE_UUID}:48","joining":null,"founding":false,"bootstrapped":null,"begun":false,
            "explained":null,"last_view":null,"caught_up":null,"left":false,"left_alone":null,"departed":[],
            "voted_out":false,"superseded":false,"damaged":null}}"#
    );
    let old: MemberState = serde_json::from_str(&text).unwrap();
    let observation_of = |n: u32| {
        primary_member(n, 50, &[0, 1]).with_saved_view(saved_view(n, 9, &[0, 1])).with(|o| {
            o.member_state = old.clone();
            o.member_state.last_primary_view = saved_view(n, 9, &[0, 1]).content().cloned();
        })
    };
    let updated = down_member(2, 48).with(|o| o.member_state = old.clone());
    let join_result = check_join(
        &updated.position_status,
        &updated.member_state,
        &single_primary(&[&observation_of(0), &observation_of(1)]),
    );
    assert!(matches!(join_result, Ok(JoinAllowed::Behind { .. })), "{join_result:?}");
}

#[test]
// Whoever begins goes on from all that is remembered, not from what it remembers itself.
fn bootstrap_extends_longest_known_epoch_history() {
    // mysql/1 was ordered to begin at 50 and never served; mysql/0 is further, and never heard of that.
    let (first, second) = (state_with_epochs(&[(1, 0)]), state_with_epochs(&[(1, 0), (2, 50)]));
    let short = |n| down_member(n, 50).with_member_state(first.clone());
    let statuses = [
        reachable(short(0).safe_to_bootstrap()),
        reachable(down_member(1, 40).with_member_state(second.clone())),
        reachable(short(2)),
    ];
    let fenced: Vec<PeerStatus> =
        statuses.iter().map(|v| reachable(v.observation().unwrap().clone().fenced())).collect();
    let proven =
        find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &fenced, FenceCheck::RequireFencedBy(OPERATION_ID)))
            .unwrap();
    let request = BootstrapRequest::from_proof(&proven, Uuid::from_u128(9)).unwrap();
    let (epoch, prior_epochs) = request.build_epoch(proven.member(), &first.epoch_history, "galera");
    assert_eq!((proven.member(), epoch.number, &prior_epochs), ("mysql/0", 3, &second.epoch_history));
    assert!(
        prior_epochs.with_epoch(epoch).extends(&second.epoch_history),
        "no branch is made that nobody's data is of"
    );
}

#[test]
// But not from a branch that a person leaves out with what is on it.
fn forced_bootstrap_omits_epochs_of_excluded_fork() {
    let (first, second) = (state_with_epochs(&[(1, 0)]), state_with_epochs(&[(1, 0), (2, 50)]));
    let ahead = down_member(0, 60).with_member_state(first.clone());
    let statuses = [
        reachable(ahead),
        reachable(down_member(1, 55).with_member_state(second.clone())),
        reachable(down_member(2, 50).with_member_state(first.clone())),
    ];
    let force = ForcedBootstrap {
        node: "mysql/0".into(),
        accept_missing: vec!["mysql/1".into()],
        ..ForcedBootstrap::default()
    };
    let chosen =
        prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &force)
            .unwrap();
    assert_eq!(chosen.epoch_history(), &first.epoch_history, "its own 51 to 60 are not of incarnation 2");
    let force =
        ForcedBootstrap { node: "mysql/2".into(), accept_missing: vec!["mysql/0".into(), "mysql/1".into()], ..force };
    let chosen =
        prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &force)
            .unwrap();
    assert_eq!(chosen.epoch_history(), &second.epoch_history, "its data is where both parted");
}

#[test]
// A member began alone and was lost before anybody joined it.
fn bootstrap_intent_of_missing_member_blocks_bootstrap() {
    let id = Uuid::from_u128(9);
    let with_intent = |o: Observation| o.with(|o| o.member_state.record_bootstrap_intent(bootstrap_intent(id)));
    let last = || {
        down_member(0, 50)
            .safe_to_bootstrap()
            .with_saved_view(saved_view(0, 9, &[0]))
            .with(|o| o.member_state.last_to_leave_position = Some(position_at(50)))
    };
    let bootstrapped = || down_member(1, 70).with_member_state(state_with_epochs(&[(1, 0), (9, 48)]));
    let idle = || down_member(1, 48);
    let without_intents = |o: Observation| o.with(|o| o.member_state.bootstrap_intents.clear());
    let cases = [
        (unreachable_peer(1), with_intent(down_member(2, 48)), "not reachable: mysql/1", "it may have committed since"),
        (
            reachable(empty_member(1)),
            with_intent(down_member(2, 48)),
            "unknown position: mysql/1",
            "it has another disk by now",
        ),
        (reachable(idle()), with_intent(down_member(2, 48)), "mysql/0", "nothing came of it"),
        (
            unreachable_peer(1),
            without_intents(with_intent(down_member(2, 48))),
            "mysql/0",
            "it was accounted for in a component since",
        ),
        (reachable(bootstrapped()), with_intent(down_member(2, 48)), "Diverged", "it is seen with what it has"),
        (refusing_peer(1), down_member(2, 48), "mysql/0", "nobody was told of anything"),
    ];
    let mut wrong = Vec::new();
    for (b, c, expected, case) in cases {
        let statuses = [reachable(last()), b, reachable(c)];
        let actual = match find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced))
        {
            Ok(proof) => proof.member().to_owned(),
            Err(refusal) => refusal.to_string(),
        };
        if !actual.contains(expected) {
            wrong.push(format!("{case}: {actual}"));
        }
        let restored = check_pc_recovery(&last(), &statuses[1..]);
        if matches!(restored, PcRecoveryDecision::Ready { .. }) && expected != "mysql/0" {
            wrong.push(format!("{case}: restored"));
        }
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
// What a person is told of who learns of it.
fn forced_bootstrap_warns_when_few_members_learn_of_it() {
    let force = |names: &[&str]| ForcedBootstrap {
        node: "mysql/1".into(),
        accept_missing: names.iter().map(|n| (*n).to_owned()).collect(),
        ..ForcedBootstrap::default()
    };
    let rows = [
        (
            vec![reachable(down_member(0, 60)), reachable(down_member(1, 50)), reachable(down_member(2, 60))],
            force(&["mysql/0", "mysql/2"]),
            false,
            "both are held",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 50)), reachable(down_member(2, 50))],
            force(&["mysql/0"]),
            false,
            "one of two is held",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 50)), unreachable_peer(2)],
            force(&["mysql/0", "mysql/2"]),
            true,
            "nobody is",
        ),
        (
            vec![
                unreachable_peer(0),
                reachable(down_member(1, 50)),
                reachable(down_member(2, 50).without_supervisor()),
            ],
            force(&["mysql/0", "mysql/2"]),
            true,
            "one is there, and cannot be told",
        ),
    ];
    check_all_rows(rows, |(statuses, force, noted, case)| {
        let chosen =
            prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &force)
                .unwrap();
        assert_eq!(!chosen.notes().is_empty(), noted, "{case}");
    });
}

#[test]
// A12: Galera gives a member that still receives what the others had the same state as one that lost its quorum.
// Covers: A12
fn non_primary_joiner_is_not_caught_up() {
    let lost = |joining: bool| {
        non_primary_member(1, 50, 1).with_saved_view(saved_view(1, 9, &[0, 1])).with(|o| {
            o.member_state.pending_join = joining.then(|| PendingJoin {
                is_ist: false,
                start_position: Some(position_at(30)),
                target_epoch_id: None,
                datadir_fingerprint: None,
                overwritten_by_sst: false,
                boot_id: None,
            });
        })
    };
    let view = saved_view(1, 9, &[0, 1]).content().cloned().unwrap();
    check_all_rows(
        [(false, true, "it was Synced"), (true, false, "it was receiving an IST")],
        |(joining, caught_up, case)| {
            assert_eq!(lost(joining).is_caught_up_with(&view), caught_up, "{case}");
        },
    );
}

#[test]
// A8: for some seconds those that are left go on to report the view before, with the member that was promoted apart.
// Covers: A8
fn join_is_refused_while_component_may_be_forked() {
    let remaining = |n| primary_member(n, 50, &[0, 1, 2]);
    let promoted = primary_member(2, 55, &[2]).with_member_state(state_with_epochs(&[(1, 0), (9, 50)]));
    let joiner = down_member(3, 40);
    let rows = [
        (primary_member(2, 50, &[2]), true, "one past, whatever the views: a view that is just changing"),
        (promoted.clone(), false, "which of both would be joined is not known"),
        (
            promoted.with_wsrep(|w| w.incoming_addresses = remaining(0).wsrep.unwrap().incoming_addresses),
            true,
            "it is one view",
        ),
    ];
    check_all_rows(rows, |(third, can_join, case)| {
        let third = third.with_wsrep(|w| w.cluster_size = if can_join { 3 } else { 1 });
        let actual = check_join(
            &joiner.position_status,
            &joiner.member_state,
            &single_primary(&[&remaining(0), &remaining(1), &third]),
        );
        assert_eq!(actual.is_ok(), can_join, "{case}: {actual:?}");
    });
}

#[test]
// The supervisor of a member that was asked to promote ended before that came about; nobody asks any more.
fn abandoned_bootstrap_intent_does_not_block_bootstrap() {
    let id = Uuid::from_u128(9);
    let set_pending_epoch = |o: &mut Observation, promotes: bool| {
        let epoch = o.member_state.epoch_history.next_epoch(id, STATE_UUID, 48, "mysql/1");
        let prior_epochs = o.member_state.epoch_history.clone();
        o.member_state.set_pending_epoch(epoch, prior_epochs, false);
        if promotes {
            o.member_state.mark_promotion_requested();
            // Its successor finds that nobody asks for it any more.
            o.member_state.resolve_pending_epoch(None);
        }
    };
    let with_intent = |o: Observation| o.with(|o| o.member_state.record_bootstrap_intent(bootstrap_intent(id)));
    for (promotes, case) in [(false, "it failed before anything was started"), (true, "its supervisor ended meanwhile")]
    {
        let survivor = non_primary_member(1, 48, 1)
            .with_phase(SupervisorPhase::Serving)
            .with_view_age(90)
            .with(|o| set_pending_epoch(o, promotes));
        let statuses = [
            reachable(with_intent(down_member(0, 48))),
            reachable(survivor),
            reachable(with_intent(down_member(2, 48))),
        ];
        let actual = find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
        assert!(actual.is_ok(), "{case}: {actual:?}");
    }
}

#[test]
// Somebody promoted a member by hand; it was seen, and not recorded before it was stopped in order, which removes the
// view.
fn manual_promotion_is_still_detected_after_graceful_stop() {
    let stopped = |last: FileState<SavedView>| {
        down_member(0, 43).stopped_cleanly().with(|o| {
            o.member_state.record_primary_view(last.content().cloned().unwrap());
            o.member_state.record_graceful_leave();
        })
    };
    // One that records it, alone or for all.
    for last in [saved_view_with_flag(0, 20, &[0], true), saved_view_with_flag(0, 20, &[0, 1], true)] {
        let a = stopped(last);
        assert!(has_unrecorded_bootstrap(&a.disk, &a.member_state, &LastRunEvidence::default()));
    }
    // And one that does not: what it has is of no past that is known.
    let a = stopped(saved_view_with_flag(0, 21, &[0, 1, 3], false)).with(|o| {
        o.member_state.unrecorded_bootstrap_view = saved_view_with_flag(0, 20, &[0, 1], true).content().map(|v| v.id())
    });
    let other_members = [primary_member(1, 45, &[1, 2]), primary_member(2, 45, &[1, 2])];
    let join_result =
        check_join(&a.position_status, &a.member_state, &single_primary(&[&other_members[0], &other_members[1]]));
    assert!(!join_result.as_ref().is_ok_and(JoinAllowed::cluster_has_all_data), "{join_result:?}");
    let ahead = a.clone().with(|o| {
        o.position_status = PositionStatus::Known { position: position_at(47), source: PositionSource::CleanShutdown }
    });
    let statuses = [reachable(ahead), reachable(down_member(1, 45)), reachable(down_member(2, 45))];
    let actual = find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(actual.is_err(), "{actual:?}");
}

#[test]
// What may have been begun by somebody who is no member any more, or does not remember, is named by a person too.
fn force_must_name_members_that_may_have_bootstrapped() {
    let id = Uuid::from_u128(9);
    let with_intent = |o: Observation| {
        o.with(|o| {
            o.member_state.record_bootstrap_intent(bootstrap_intent(id));
            o.member_state.gracefully_departed_members = vec!["mysql/1".into()];
            o.member.expected_members = vec!["mysql/0".into(), "mysql/2".into()];
        })
    };
    let force = ForcedBootstrap { node: "mysql/0".into(), ..ForcedBootstrap::default() };
    // It was taken out of the deployment since.
    let statuses = [reachable(with_intent(down_member(0, 50))), reachable(with_intent(down_member(2, 50)))];
    let actual =
        prove_forced(&BootstrapEvidence::new(&cluster_without("mysql/1"), &statuses, FenceCheck::AssumeFenced), &force);
    assert!(matches!(actual, Err(BootstrapRefused::LossNotAccepted(_))), "{actual:?}");
    // It has data, and its memory is lost.
    let without_state = down_member(1, 48).with_member_state(MemberState::default());
    let statuses = [
        reachable(with_intent(down_member(0, 50))),
        reachable(without_state),
        reachable(with_intent(down_member(2, 50))),
    ];
    let actual =
        prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &force);
    assert!(matches!(actual, Err(BootstrapRefused::LossNotAccepted(_))), "{actual:?}");
    let named = ForcedBootstrap { accept_missing: vec!["mysql/1".into()], ..force };
    assert!(
        prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &named).is_ok()
    );
}

#[test]
// Promoted by hand a moment ago, while the others have not noticed yet that it is not with them any more.
fn scale_in_keeps_only_copy_in_undetected_split_brain() {
    let scale_in = LeaveIntent { instance_deleted: true, ..LeaveIntent::default() };
    let other_members = [reachable(primary_member(0, 50, &[0, 1, 2])), reachable(primary_member(1, 50, &[0, 1, 2]))];
    let alone = || primary_member(2, 55, &[2]);
    let recorded = alone().with_member_state(state_with_epochs(&[(1, 0), (9, 50)]));
    check_all_rows(
        [(recorded, "it is recorded"), (alone().in_unrecorded_component(), "it is not recorded yet")],
        |(own, case)| {
            let actual = check_leave(&own, &other_members, scale_in);
            assert!(matches!(actual, Err(LeaveRefused::OnlyCopy { .. })), "{case}: {actual:?}");
        },
    );
    assert!(check_leave(&primary_member(2, 50, &[0, 1, 2]), &other_members, scale_in).is_ok(), "an ordinary scale-in");
}

#[test]
// A view that came in the second before the power went was seen by nobody but Galera, and its restore is none by hand.
fn pc_recovery_of_unobserved_view_is_not_manual() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(0, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.resolve_pending_epoch(saved_view(0, 10, &[0, 1]).content());
    member_state.prepare_server_start(true);
    member_state.record_primary_view(saved_view_with_flag(0, 11, &[0, 1], true).content().cloned().unwrap());
    assert!(member_state.unrecorded_bootstrap_view.is_none());
}

#[test]
// mysql/1 was promoted in place by order, and mysql/2 with it; both lose power before mysql/2 has settled.
fn jointly_promoted_member_adopts_the_new_epoch() {
    let id = Uuid::from_u128(9);
    let (first, second) = (state_with_epochs(&[(1, 0)]), state_with_epochs(&[(1, 0), (9, 48)]));
    let intent = BootstrapIntent {
        promoted_gcomm_uuid: Some(gcomm_uuid(1)),
        epoch_history: second.epoch_history.clone(),
        ..bootstrap_intent(id)
    };
    let promoted = |n: u32| saved_view_with_flag(n, 20, &[1, 2], true);
    let coordinator = down_member(1, 50).with_saved_view(promoted(1)).with_member_state(second.clone()).with(|o| {
        o.member_state.last_recorded_view = promoted(1).content().map(|v| v.id());
    });
    let with_intent = |o: Observation| {
        o.with_member_state(first.clone()).with(|o| o.member_state.record_bootstrap_intent(intent.clone()))
    };
    let follower = with_intent(down_member(2, 50))
        .with_saved_view(promoted(2))
        .with(|o| o.member_state.resolve_pending_epoch(promoted(2).content()));
    assert_eq!(
        (&follower.member_state.epoch_history, follower.member_state.own_epoch_id),
        (&second.epoch_history, Some(id))
    );
    let statuses = [reachable(with_intent(down_member(0, 48))), reachable(coordinator), reachable(follower)];
    let actual = find_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(actual.as_ref().is_ok_and(|proof| proof.position() == Some(position_at(50))), "{actual:?}");
    // A promotion by hand beside it, in another component, is none of that.
    let other = with_intent(down_member(0, 48))
        .with(|o| o.member_state.resolve_pending_epoch(saved_view_with_flag(0, 20, &[0], true).content()));
    assert!(
        other.member_state.unrecorded_bootstrap_view.is_some()
            && other.member_state.epoch_history == first.epoch_history
    );
}

#[test]
// Galera dropped the first promotion of mysql/1, and it was ordered anew; the others heard of both.
fn member_adopts_epoch_of_latest_promotion_intent() {
    let (x, y) = (Uuid::from_u128(9), Uuid::from_u128(10));
    let intent_for = |id: u128| BootstrapIntent {
        promoted_gcomm_uuid: Some(gcomm_uuid(1)),
        epoch_history: epoch_history(&[(1, 0), (id, 48)]),
        ..bootstrap_intent(Uuid::from_u128(id))
    };
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_bootstrap_intent(intent_for(9));
    member_state.record_bootstrap_intent(intent_for(10));
    member_state.record_primary_view(saved_view_with_flag(2, 20, &[1, 2], true).content().cloned().unwrap());
    assert_eq!(
        (member_state.own_epoch_id, member_state.epoch_history.contains(x)),
        (Some(y), false),
        "or both remember different pasts for ever"
    );
}

#[test]
// A promotion came to nothing, all lost their power, and the view of before is restored with the same members.
fn pc_recovery_does_not_adopt_promotion_intent() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(2, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.record_bootstrap_intent(BootstrapIntent {
        promoted_gcomm_uuid: Some(gcomm_uuid(1)),
        epoch_history: epoch_history(&[(1, 0), (9, 48)]),
        ..bootstrap_intent(Uuid::from_u128(9))
    });
    member_state.resolve_pending_epoch(saved_view(2, 9, &[0, 1, 2]).content());
    member_state.prepare_server_start(true);
    member_state.record_primary_view(saved_view_with_flag(2, 10, &[0, 1, 2], true).content().cloned().unwrap());
    assert_eq!((member_state.own_epoch_id, member_state.unrecorded_bootstrap_view), (Some(Uuid::from_u128(1)), None));
}

#[test]
// Whoever was taken out of the deployment is named by a person like any other; a name that nobody has is refused.
fn force_accepts_names_of_removed_members() {
    let with_two_members =
        |o: Observation| o.with(|o| o.member.expected_members = vec!["mysql/0".into(), "mysql/2".into()]);
    let statuses = [
        reachable(with_two_members(with_last_members(down_member(0, 90), &[0, 1, 2]))),
        reachable(with_two_members(with_last_members(down_member(2, 90), &[0, 1, 2]))),
    ];
    let shrunk = cluster_without("mysql/1");
    let evidence = BootstrapEvidence::new(&shrunk, &statuses, FenceCheck::AssumeFenced);
    let named = |name: &str| ForcedBootstrap {
        node: "mysql/0".into(),
        accept_missing: vec![name.into()],
        ..ForcedBootstrap::default()
    };
    let actual = prove_forced(&evidence, &named("mysql/1"));
    assert!(actual.is_ok(), "nobody would ever begin: {actual:?}");
    assert!(named("mysql/1").find_invalid_name(&shrunk).is_none());
    assert!(matches!(prove_forced(&evidence, &named("mysql/7")), Err(BootstrapRefused::CannotForce(_))));
    // It was ordered to begin before it was taken out.
    let id = Uuid::from_u128(9);
    let with_intent =
        |n| with_two_members(down_member(n, 90)).with(|o| o.member_state.record_bootstrap_intent(bootstrap_intent(id)));
    let statuses = [reachable(with_intent(0)), reachable(with_intent(2))];
    let actual = prove_forced(&BootstrapEvidence::new(&shrunk, &statuses, FenceCheck::AssumeFenced), &named("mysql/1"));
    assert!(actual.is_ok(), "{actual:?}");
}

#[test]
// mysql/0 was in a component that somebody made primary beside the others, and nobody has recorded that.
fn force_must_name_members_outside_manual_promotion() {
    let unrecorded = down_member(0, 60).with(|o| {
        o.member_state.unrecorded_bootstrap_view = saved_view_with_flag(1, 20, &[0, 1], true).content().map(|v| v.id())
    });
    let statuses = [reachable(unrecorded), unreachable_peer(1), reachable(down_member(2, 45))];
    let force = |names: &[&str]| ForcedBootstrap {
        node: "mysql/0".into(),
        accept_missing: names.iter().map(|n| (*n).to_owned()).collect(),
        ..ForcedBootstrap::default()
    };
    let topology = cluster_of_size(3);
    let evidence = BootstrapEvidence::new(&topology, &statuses, FenceCheck::AssumeFenced);
    let actual = prove_forced(&evidence, &force(&["mysql/1"]));
    assert!(matches!(&actual, Err(BootstrapRefused::LossNotAccepted(names)) if names.len() == 1), "{actual:?}");
    assert!(prove_forced(&evidence, &force(&["mysql/1", "mysql/2"])).is_ok());
}

#[test]
// A person went on from such a member; what began by that order is known, also where it dies before it has settled.
fn requested_bootstrap_clears_unrecorded_view() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view_with_flag(0, 20, &[0, 1], true).content().cloned().unwrap());
    assert!(member_state.unrecorded_bootstrap_view.is_some());
    let (next, prior_epochs) = (
        member_state.epoch_history.next_epoch(Uuid::from_u128(9), STATE_UUID, 60, "mysql/0"),
        member_state.epoch_history.clone(),
    );
    member_state.set_pending_epoch(next, prior_epochs, false);
    member_state.prepare_server_start(true);
    member_state.set_started_process(ProcessId { pid: 9, start_ticks: 1 });
    let alone = saved_view(0, 1, &[0]);
    member_state.commit_pending_epoch_in_view(alone.content(), Some(gcomm_uuid(0)));
    member_state.record_primary_view(alone.content().cloned().unwrap());
    let a = primary_member(0, 60, &[0]).with_saved_view(alone).with(|o| o.member_state = member_state.clone());
    assert!(member_state.unrecorded_bootstrap_view.is_none() && !a.is_in_unrecorded_component());
}

#[test]
// Members that each noted by themselves when an incarnation began remember one past, while a view changes.
fn epoch_histories_are_compared_by_id() {
    let noted = |o: Observation, at: &str| {
        o.with(|o| {
            let epoch = o.member_state.epoch_history.latest().unwrap().clone();
            let noted = Epoch { created_at: at.into(), ..epoch };
            o.member_state.epoch_history = EpochHistory::default().with_epoch(noted);
        })
    };
    let (a, b) =
        (noted(primary_member(0, 50, &[0, 1]), "10:00:00"), noted(primary_member(1, 50, &[0, 1, 2]), "10:00:01"));
    assert!(single_primary(&[&a, &b]).forked_members.is_empty());
}

#[test]
// A view that followed a promotion by hand is the last one by then, and no restore.
fn view_after_manual_promotion_is_not_pc_recovery() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(0, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.prepare_server_start(true);
    member_state.set_started_process(ProcessId { pid: 9, start_ticks: 1 });
    let manual = saved_view_with_flag(0, 20, &[0, 2], true);
    member_state.record_primary_view(manual.content().cloned().unwrap());
    assert!(
        primary_member(0, 50, &[0, 2])
            .with_saved_view(manual)
            .with(|o| o.member_state = member_state)
            .is_in_unrecorded_component()
    );
}

#[test]
// What does not end by itself is nothing that is under way.
fn permanent_conditions_are_not_reported_as_transient() {
    let branch = |n, id| primary_member(n, 50, &[0, 1]).with_member_state(state_with_epochs(&[(1, 0), (id, 48)]));
    let old = down_member(0, 9).with_recovery_failures(0).with(|o| {
        if let SupervisorPoll::Present(supervisor) = &mut o.supervisor {
            supervisor.position_recovery_failures = None;
        }
    });
    let rows = [
        (
            [reachable(branch(0, 9)), reachable(branch(1, 10)), reachable(down_member(2, 40))],
            "one view, and different pasts",
        ),
        (
            [reachable(old), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
            "an earlier release does not tell how often it looked",
        ),
    ];
    check_all_rows(rows, |(statuses, case)| {
        let actual = plan_bootstrap(&cluster_of_size(3), &statuses);
        assert!(!matches!(actual, BootstrapPlan::Wait(_)), "{case}: {actual:?}");
    });
}

#[test]
// A6: one view is known by what Galera wrote of it, and not by the addresses that SQL tells, which may lag.
// Covers: A6
fn views_are_compared_by_gvwstate() {
    let observation_of =
        |n: u32, seq, listed: &[u32]| primary_member(n, 50, listed).with_saved_view(saved_view(n, seq, &[0, 1, 2]));
    let rows = [
        (
            observation_of(0, 9, &[0, 1, 2]),
            observation_of(1, 9, &[0, 1]),
            true,
            "SQL of the other one lacks an address",
        ),
        (
            observation_of(0, 9, &[0, 1, 2]),
            observation_of(1, 10, &[0, 1, 2]),
            false,
            "SQL of this one tells of the view before",
        ),
        (
            observation_of(0, 9, &[0, 1, 2]),
            primary_member(1, 50, &[0, 1, 2]),
            true,
            "there is no file, and SQL says the same",
        ),
        (
            observation_of(0, 9, &[0, 1, 2]),
            primary_member(1, 50, &[1]),
            false,
            "there is no file, and SQL says something else",
        ),
    ];
    check_all_rows(rows, |(own, other, shared, case)| {
        assert_eq!(own.is_in_same_view(&other), shared, "{case}");
    });
}

#[test]
// A9: whoever was together with a member once is remembered, though one of both tells of a view before, or of fewer.
// Covers: A9
fn component_members_include_those_reporting_stale_views() {
    let own = primary_member(0, 50, &[0, 1, 2]).with_saved_view(saved_view(0, 9, &[0, 1, 2]));
    let lists_fewer = primary_member(2, 50, &[2]).with_saved_view(saved_view(2, 9, &[0, 1, 2]));
    let one_view_ago = primary_member(1, 50, &[0, 1]).with_saved_view(saved_view(1, 8, &[0, 1]));
    let mut names: Vec<String> =
        component_member_ids("mysql/0", &[&own, &lists_fewer, &one_view_ago]).into_iter().map(|c| c.name).collect();
    names.sort();
    assert_eq!(names, ["mysql/0", "mysql/1", "mysql/2"]);
}

#[test]
// S11: the list of a member that was receiving a full copy when the arbitrator came in is of the view before.
// Covers: S11
fn stale_address_list_does_not_count_arbitrator_as_member() {
    let complete =
        primary_member(0, 50, &[0, 1]).with_wsrep(|w| (w.cluster_size, w.incoming_addresses) = (3, "a:1,b:1,".into()));
    let lagging =
        primary_member(1, 50, &[0, 1]).with_wsrep(|w| (w.cluster_size, w.incoming_addresses) = (3, "a:1,b:1".into()));
    let actual = single_primary(&[&complete, &lagging]);
    assert_eq!((actual.data_member_count, actual.arbitrator_count), (2, 1));
}

#[test]
// A recovery that is tried for hours fills no memory, and what another member may have begun stays open.
fn only_latest_bootstrap_intent_per_member_is_kept() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    let other = BootstrapIntent {
        bootstrap_member: MemberId { name: "mysql/2".into(), instance_id: "id-2".into() },
        ..bootstrap_intent(Uuid::from_u128(8))
    };
    member_state.record_bootstrap_intent(other.clone());
    for id in 9..99 {
        member_state.record_bootstrap_intent(bootstrap_intent(Uuid::from_u128(id)));
    }
    assert_eq!(member_state.bootstrap_intents, [other, bootstrap_intent(Uuid::from_u128(98))]);
}

#[test]
// S11: an arbitrator that one list lacks is no member that is waited for to tell how a component came about.
// Covers: S11
fn origin_does_not_wait_for_arbitrator() {
    let observation_of = |n: u32, listed: &str| {
        primary_member(n, 50, &[0, 1]).in_unrecorded_component().with_saved_view(saved_view(n, 3, &[0, 1])).with_wsrep(
            |w| {
                (w.cluster_size, w.incoming_addresses) = (3, listed.into());
            },
        )
    };
    let (own, other) = (observation_of(0, "a:1,b:1"), observation_of(1, "a:1,b:1,"));
    let actual = determine_primary_origin("mysql/0", &[&own, &other]);
    assert!(matches!(actual, PrimaryOrigin::ManualBootstrap(_)), "{actual:?}");
}
