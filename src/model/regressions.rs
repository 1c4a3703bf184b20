//! Regression scenarios that span several rules. Each test builds the observations directly, without the model checker.

use galera::gvwstate::SavedView;
use galera::log_markers::log_markers_of_last_run;
use galera::position::Position;
use galera::table_test::check_all_rows;
use galera::uuid::Uuid;
use protocol::fixtures::*;
use protocol::rules::bootstrap::plan::{BootstrapPlan, plan_bootstrap};
use protocol::rules::bootstrap::{
    BootstrapEvidence, BootstrapRefused, FenceCheck, ForcedBootstrap, find_automatic_proof, prove_forced,
};
use protocol::rules::force_advice::advise_forced_bootstrap;
use protocol::rules::join::{JoinAllowed, JoinRefused, check_join};
use protocol::rules::leave::{BoshStopIntent, LeaveRefused, check_leave};
use protocol::rules::pc_recovery::{PcRecoveryBlocked, PcRecoveryDecision, check_pc_recovery};
use protocol::rules::position::{
    DataSuspicion, DatadirInspection, LastRunEvidence, PositionOrRecoveryNeeded, has_unrecorded_bootstrap,
    position_from_files,
};
use protocol::rules::primary_component::{PrimaryComponent, PrimaryComponents, find_primary_components};
use protocol::rules::primary_origin::{PrimaryOrigin, bosh_identities_in_own_component, determine_primary_origin};
use protocol::state::{BootstrapIntent, BootstrapProgress, MemberNameAndInstanceId, MemberState, PendingJoin};
use protocol::supervisor::transitions::{Effect, EpochStamp, Transitions};
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::datadir::FileState;
use protocol::types::epoch::{Epoch, EpochHistory};
use protocol::types::fence::BootstrapRequest;
use protocol::types::observation::{Observation, PeerStatus, SqlProbe, SupervisorPhase};
use protocol::types::position_status::{PositionSource, PositionStatus, UnknownPositionReason};
use protocol::types::server_process::ProcessId;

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
    observation.with(|observation| observation.member_state.peers.known_members = known_members(ids))
}

/// Returns an intent to bootstrap from mysql/1.
fn bootstrap_intent(epoch_id: Uuid) -> BootstrapIntent {
    let member_id = MemberNameAndInstanceId { name: "mysql/1".into(), instance_id: "id-1".into() };
    BootstrapIntent { epoch_id, bootstrap_member: member_id }
}

/// Returns the topology of a three-member cluster after `name` was removed from the deployment.
fn cluster_without(name: &str) -> ClusterTopology {
    let mut shrunk = cluster_of_size(3);
    shrunk.members.retain(|m| m.name != name);
    shrunk
}

// Covers: A6, A7
#[test]
fn manual_promotion_stays_unrecorded_across_view_changes() {
    let with_recorded_view_9 = |o: Observation| {
        o.with(|o| o.member_state.origin.recorded_view = saved_view(0, 9, &[0, 1, 2]).content().map(|v| v.id()))
    };
    let v20 = saved_view_with_flag(1, 20, &[0, 1], true);
    let b = with_recorded_view_9(primary_member(1, 38, &[0, 1])).with_saved_view(v20.clone());
    assert!(b.is_primary_with_unknown_origin());
    // The supervisor sees the promoted view, and then the next one, which has no bootstrap flag.
    let b = with_recorded_view_9(primary_member(1, 50, &[1]))
        .with(|o| o.member_state.record_primary_view(v20.content().cloned().unwrap()))
        .with_saved_view(saved_view_with_flag(1, 21, &[1], false));
    assert!(b.is_primary_with_unknown_origin());
    assert!(matches!(determine_primary_origin("mysql/1", &[&b]), PrimaryOrigin::ManualBootstrap(_)));
    let c = down_member(2, 40);
    assert!(matches!(
        check_join(&c.position_status, &c.member_state, &single_primary(&[&b])),
        Err(JoinRefused::BootstrapUnrecorded(_))
    ));
    // The promotion is also detected while the server is down, and blocks PC recovery.
    let b = down_member(1, 50)
        .with(|o| o.member_state.record_primary_view(v20.content().cloned().unwrap()))
        .with_saved_view(saved_view_with_flag(1, 21, &[1], false));
    assert!(has_unrecorded_bootstrap(&b.disk, &b.member_state, &LastRunEvidence::default()));
    assert!(matches!(
        check_pc_recovery(&cluster_of_size(3), &b, &[reachable(down_member(0, 38)), reachable(c)]),
        PcRecoveryDecision::Blocked(_)
    ));
}

// The server crashed before the promotion was recorded, so the flag in gvwstate.dat is the only evidence.
// Covers: A6
#[test]
fn manually_promoted_saved_view_is_detected_after_crash() {
    let c = down_member(2, 45).with_saved_view(saved_view_with_flag(2, 20, &[2], true)).with(|o| {
        o.member_state.origin.recorded_gcomm_uuid = Some(gcomm_uuid(2));
        o.member_state.origin.recorded_view = saved_view(2, 9, &[0, 1, 2]).content().map(|v| v.id());
    });
    assert!(has_unrecorded_bootstrap(&c.disk, &c.member_state, &LastRunEvidence::default()));
    assert!(matches!(
        check_pc_recovery(&cluster_of_size(3), &c, &[reachable(down_member(0, 30)), reachable(down_member(1, 40))]),
        PcRecoveryDecision::Blocked(_)
    ));
}

// One member's PC recovery does not account for a manual promotion that includes other members.
// Covers: A6
#[test]
fn pc_recovery_does_not_explain_manual_promotion() {
    let process_id = ProcessId { pid: 9, start_ticks: 1 };
    let a = primary_member(0, 50, &[0, 2]).with_saved_view(saved_view_with_flag(0, 20, &[0, 2], true)).with(|o| {
        o.process.as_mut().unwrap().pid = process_id.pid;
        o.process.as_mut().unwrap().start_ticks = process_id.start_ticks;
        o.member_state.origin.recorded_gcomm_uuid = None;
        o.member_state.origin.started_process = Some(process_id);
        o.member_state.bootstrap.progress = BootstrapProgress::AwaitingSynced;
        o.member_state.last_view.view = saved_view(0, 10, &[0, 1]).content().cloned();
    });
    let c = primary_member(2, 50, &[0, 2]).with_saved_view(saved_view_with_flag(2, 20, &[0, 2], true));
    assert!(c.is_primary_with_unknown_origin() && a.is_primary_with_unknown_origin());
    assert!(!matches!(determine_primary_origin("mysql/2", &[&a, &c]), PrimaryOrigin::KnownToPeers(_)));
}

// Galera sets the bootstrap flag after PC recovery too.
// Covers: T2
#[test]
fn view_from_pc_recovery_is_not_a_manual_promotion() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(0, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.record_upcoming_server_start(true);
    let restored = saved_view_with_flag(0, 10, &[0, 1, 2], true).content().cloned().unwrap();
    assert!(member_state.knows_origin_of_saved_view(&restored));
    let mut died = member_state.clone();
    died.resolve_pending_epoch(Some(&restored));
    assert!(died.knows_origin_of_saved_view(&restored), "the server crashed before the view was observed");
    member_state.record_primary_view(restored.clone());
    assert!(
        member_state.origin.unrecorded_bootstrap_view.is_none() && member_state.knows_origin_of_saved_view(&restored)
    );
    // A flagged view with different members cannot come from this PC recovery.
    let mut other = state_with_epochs(&[(1, 0)]);
    other.record_primary_view(saved_view(0, 9, &[0, 1]).content().cloned().unwrap());
    other.record_upcoming_server_start(true);
    other.record_primary_view(saved_view_with_flag(0, 10, &[0, 2], true).content().cloned().unwrap());
    assert!(other.origin.unrecorded_bootstrap_view.is_some());
}

// Covers: T2
#[test]
fn failed_pc_recovery_does_not_hide_manual_bootstrap() {
    let log = "[Note] Starting MariaDB 10.11.19 source revision x as process 4711\n\
               [Note] WSREP: start_prim is enabled, turn off pc_recovery\n";
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_upcoming_server_start(true);
    member_state.set_started_process(ProcessId { pid: 17, start_ticks: 5 });
    member_state.resolve_pending_epoch(None);
    let a = down_member(0, 50).stopped_cleanly().with_member_state(member_state.clone());
    let last_run = LastRunEvidence::from_error_log(&log_markers_of_last_run(log), &member_state);
    assert!(has_unrecorded_bootstrap(&a.disk, &member_state, &last_run));
}

// The saved view stays usable, so the cluster can still recover once all members of that view are present.
// Covers: K12
#[test]
fn failed_pc_recovery_is_not_a_graceful_leave() {
    let status = down_member(0, 50).stopped_cleanly().position_status;
    let inspection = || DatadirInspection {
        position_status: status.clone(),
        suspicion: DataSuspicion::None,
        last_run: LastRunEvidence::default(),
        unrecorded_bootstrap: None,
        tables_without_files: Vec::new(),
        fingerprint: None,
    };
    let epoch_stamp = || EpochStamp { epoch_id: Uuid::from_u128(9), created_at: String::new() };
    let rows = [(true, false, "PC recovery was aborted"), (false, true, "graceful stop")];
    check_all_rows(rows, |(restored, left, case)| {
        let mut member_state = state_with_epochs(&[(1, 0)]);
        member_state.record_primary_view(saved_view(0, 9, &[0, 1]).content().cloned().unwrap());
        member_state.record_upcoming_server_start(restored);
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
                Effect::SaveState(member_state) => Some(member_state.last_view.left_gracefully),
                _ => None,
            });
        assert_eq!(after.unwrap_or(member_state.last_view.left_gracefully), left, "{case}");
    });
}

// If the last Synced member leaves gracefully during a join, the joiner remains alone in the primary component, without
// complete data.
// Covers: T2
#[test]
fn joiner_left_alone_is_not_a_manual_bootstrap() {
    let log = "[Note] Starting MariaDB 10.11.19 source revision x as process 17\n\
               [Note] WSREP: view(view_id(PRIM,4a357e8f-9928,10) memb {\n";
    let mut member_state = state_with_epochs(&[(1, 0)]);
    let prior_epochs = member_state.epoch_history.clone();
    member_state.record_join_start(Position::new(STATE_UUID, 38), &prior_epochs, None, None);
    member_state.record_upcoming_server_start(false);
    member_state.set_started_process(ProcessId { pid: 17, start_ticks: 5 });
    let joiner = down_member(2, 38)
        .with_saved_view(saved_view_with_flag(2, 10, &[2], false))
        .with_member_state(member_state.clone());
    let last_run = LastRunEvidence::from_error_log(&log_markers_of_last_run(log), &member_state);
    assert!(!has_unrecorded_bootstrap(&joiner.disk, &member_state, &last_run));
    // The same holds while the server runs. A manual bootstrap would have produced view number 1.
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
    // The other members are ahead, so the joiner's view is not used for PC recovery.
    let others = [reachable(down_member(0, 41)), reachable(down_member(1, 143))];
    assert!(matches!(
        check_pc_recovery(&cluster_of_size(3), &joiner, &others),
        PcRecoveryDecision::Blocked(PcRecoveryBlocked::MayLackCommits)
    ));
    // A process that the supervisor did not start, or one that logs `start_prim`, does count as a manual bootstrap.
    let manual = LastRunEvidence::from_error_log(
        &log_markers_of_last_run(&log.replace("process 17", "process 18")),
        &member_state,
    );
    assert!(has_unrecorded_bootstrap(&joiner.disk, &member_state, &manual));
    let bootstrapped = LastRunEvidence::from_error_log(
        &log_markers_of_last_run(&format!("{log}[Note] WSREP: start_prim is enabled\n")),
        &member_state,
    );
    assert!(has_unrecorded_bootstrap(&joiner.disk, &member_state, &bootstrapped));
}

// A running server whose status cannot be read may be primary, with or without a supervisor.
// Covers: D3, B4
#[test]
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
        (full(unsupervised()), &accept, false, "serving clients, no supervisor"),
        (full(supervised()), &accept, false, "serving clients, supervised"),
        (full(supervised()), &alive, true, "serving clients, named with --accept-alive"),
        (hung(supervised()), &accept, true, "hung, named with --accept-missing"),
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
        assert!(!message.contains("galera-ctl bootstrap mysql/"), "{case}: {message}");
    });
}

// A member listed in a saved view is not new, even if no peer had recorded it as a known member yet.
// Covers: A5
#[test]
fn emptied_member_of_last_view_blocks_bootstrap() {
    let observation_of =
        |n| with_last_members(down_member(n, 90).with_saved_view(saved_view(n, 9, &[0, 1, 2])), &[0, 1]);
    let statuses = [reachable(observation_of(0)), reachable(observation_of(1)), reachable(empty_member(2))];
    let actual =
        find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(matches!(actual, Err(BootstrapRefused::MayHaveLostData(_))), "{actual:?}");
}

// A member that left the view before any peer recorded it as a known member is not new either.
// Covers: A5
#[test]
fn emptied_member_of_previous_view_blocks_bootstrap() {
    let rows: [(&[u32], bool, &str); 2] =
        [(&[0, 1, 2], false, "joined, then crashed"), (&[0, 1], true, "never joined")];
    check_all_rows(rows, |(before, proven, case)| {
        let observation_of = |n| {
            let statuses = [saved_view(n, 8, before), saved_view(n, 9, &[0, 1])];
            let member = with_last_members(down_member(n, 90).with_saved_view(saved_view(n, 9, &[0, 1])), &[0, 1]);
            member.with(|o| {
                statuses
                    .iter()
                    .filter_map(FileState::content)
                    .for_each(|view| o.member_state.record_primary_view(view.clone()));
                o.member_state.last_view.apply_checkpoint = None;
            })
        };
        let statuses = [reachable(observation_of(0)), reachable(observation_of(1)), reachable(empty_member(2))];
        let actual =
            find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
        assert_eq!(actual.is_ok(), proven, "{case}: {actual:?}");
    });
}

// An old record that a member left gracefully does not prove that the member has not rejoined since.
// Covers: A5
#[test]
fn stale_departure_does_not_hide_a_member() {
    let with_two_members =
        |o: Observation| o.with(|o| o.member.expected_members = vec!["mysql/0".into(), "mysql/2".into()]);
    let a = with_two_members(with_last_members(down_member(0, 90), &[0, 1]));
    let c = with_two_members(
        down_member(2, 80).with(|o| o.member_state.peers.gracefully_departed = vec!["mysql/1".into()]),
    );
    let actual = find_automatic_proof(&BootstrapEvidence::new(
        &cluster_without("mysql/1"),
        &[reachable(a), reachable(c)],
        FenceCheck::AssumeFenced,
    ));
    assert!(matches!(actual, Err(BootstrapRefused::Unreachable(_))), "{actual:?}");
}

// PC recovery applies the same check for removed members as the bootstrap proofs.
// Covers: A5
#[test]
fn pc_recovery_checks_for_removed_members() {
    let with_two_members =
        |o: Observation| o.with(|o| o.member.expected_members = vec!["mysql/0".into(), "mysql/1".into()]);
    let cluster = cluster_without("mysql/2");
    let decide = |last_members: &[u32]| {
        let [own, other] = [0, 1].map(|n| {
            with_two_members(with_last_members(
                down_member(n, 90).with_saved_view(saved_view(n, 9, &[0, 1])),
                last_members,
            ))
        });
        let peers = [reachable(own.clone()), reachable(other)];
        let proof = find_automatic_proof(&BootstrapEvidence::new(&cluster, &peers, FenceCheck::AssumeFenced));
        (proof, check_pc_recovery(&cluster, &own, &peers[1..]))
    };
    let (proof, pc_recovery) = decide(&[0, 1, 2]);
    assert!(proof.as_ref().is_err_and(|refusal| refusal.to_string().contains("mysql/2")), "{proof:?}");
    assert!(matches!(&pc_recovery, PcRecoveryDecision::Blocked(why) if why.to_string().contains("mysql/2")));
    let (proof, pc_recovery) = decide(&[0, 1]);
    assert!(proof.is_ok() && !matches!(pc_recovery, PcRecoveryDecision::Blocked(_)), "{proof:?} {pc_recovery:?}");
}

// Covers: A5
#[test]
fn scale_in_keeps_only_copy_in_split_brain_and_maintenance() {
    let scale_in = BoshStopIntent { instance_deleted: true, ..BoshStopIntent::default() };
    let split = [reachable(primary_member(0, 50, &[0, 1])), reachable(primary_member(1, 50, &[0, 1]))];
    assert!(matches!(check_leave(&primary_member(2, 60, &[2]), &split, scale_in), Err(LeaveRefused::OnlyCopy { .. })));
    let alone = [reachable(down_member(0, 50).in_maintenance()), unreachable_peer(1)];
    assert!(matches!(
        check_leave(&primary_member(2, 60, &[2]).in_maintenance(), &alone, scale_in),
        Err(LeaveRefused::OnlyCopy { .. })
    ));
}

// Missing data after an interrupted join is reported as an emptied data directory, not as a generic unknown position.
// Covers: A1
#[test]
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
        (*state_with_epochs(&[(1, 0)])).clone().with(|s| s.join.pending = Some(joining)).into();
    let status = position_from_files(&empty_member(2).disk, &member_state, &LastRunEvidence::default());
    assert!(
        matches!(
            status,
            PositionOrRecoveryNeeded::Determined(PositionStatus::Unknown {
                reason: UnknownPositionReason::DatadirEmptied,
                ..
            })
        ),
        "{status:?}"
    );
}

// The cluster continued without a member that was ahead, so that member has different commits at the same seqnos.
// Covers: A2
#[test]
fn superseded_member_is_never_bootstrapped_automatically() {
    let c = down_member(2, 100).with(|o| o.member_state.mark_diverged(Some(position_at(90))));
    let statuses = [reachable(down_member(0, 95)), reachable(down_member(1, 95)), reachable(c)];
    let actual =
        find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(matches!(actual, Err(BootstrapRefused::IneligibleMemberAhead(_))), "{actual:?}");
}

#[test]
fn bootstrap_extends_longest_known_epoch_history() {
    // mysql/1 recorded an epoch at seqno 50 but never served. mysql/0 is ahead and does not know that epoch.
    let (first, second) = (state_with_epochs(&[(1, 0)]), state_with_epochs(&[(1, 0), (2, 50)]));
    let short = |n| down_member(n, 50).with_member_state(first.clone());
    let statuses = [
        reachable(short(0).safe_to_bootstrap()),
        reachable(down_member(1, 40).with_member_state(second.clone())),
        reachable(short(2)),
    ];
    let fenced: Vec<PeerStatus> =
        statuses.iter().map(|v| reachable(v.observation().unwrap().clone().fenced())).collect();
    let proven = find_automatic_proof(&BootstrapEvidence::new(
        &cluster_of_size(3),
        &fenced,
        FenceCheck::RequireFencedBy(OPERATION_ID),
    ))
    .unwrap();
    let request = BootstrapRequest::from_proof(&proven, Uuid::from_u128(9)).unwrap();
    let (epoch, prior_epochs) = request.build_epoch(proven.member(), &first.epoch_history, "galera");
    assert_eq!((proven.member(), epoch.number, &prior_epochs), ("mysql/0", 3, &second.epoch_history));
    assert!(
        prior_epochs.with_epoch(epoch).extends(&second.epoch_history),
        "the epoch history must not fork if the data has not"
    );
}

#[test]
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
    assert_eq!(chosen.epoch_history(), &first.epoch_history, "mysql/0's commits 51 to 60 are not in epoch 2");
    let force =
        ForcedBootstrap { node: "mysql/2".into(), accept_missing: vec!["mysql/0".into(), "mysql/1".into()], ..force };
    let chosen =
        prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &force)
            .unwrap();
    assert_eq!(chosen.epoch_history(), &second.epoch_history, "mysql/2 is exactly at the fork point");
}

// mysql/1 may have bootstrapped alone and been lost before any member joined it.
#[test]
fn bootstrap_intent_of_missing_member_blocks_bootstrap() {
    let id = Uuid::from_u128(9);
    let with_intent = |o: Observation| o.with(|o| o.member_state.record_bootstrap_intent(bootstrap_intent(id)));
    let last = || {
        down_member(0, 50)
            .safe_to_bootstrap()
            .with_saved_view(saved_view(0, 9, &[0]))
            .with(|o| o.member_state.last_view.last_to_leave_position = Some(position_at(50)))
    };
    let bootstrapped = || down_member(1, 70).with_member_state(state_with_epochs(&[(1, 0), (9, 48)]));
    let idle = || down_member(1, 48);
    let without_intents = |o: Observation| o.with(|o| o.member_state.bootstrap.intents.clear());
    let cases = [
        (
            unreachable_peer(1),
            with_intent(down_member(2, 48)),
            "MembersUnreachable: mysql/1",
            "mysql/1 may have committed since",
        ),
        (
            reachable(empty_member(1)),
            with_intent(down_member(2, 48)),
            "unknown position: mysql/1",
            "mysql/1 has a new disk",
        ),
        (reachable(idle()), with_intent(down_member(2, 48)), "mysql/0", "the bootstrap never happened"),
        (
            unreachable_peer(1),
            without_intents(with_intent(down_member(2, 48))),
            "mysql/0",
            "the intent was cleared in a later component",
        ),
        (
            reachable(bootstrapped()),
            with_intent(down_member(2, 48)),
            "Diverged",
            "mysql/1 is reachable and has bootstrapped",
        ),
        (refusing_peer(1), down_member(2, 48), "mysql/0", "no intent was recorded"),
    ];
    let mut wrong = Vec::new();
    for (b, c, expected, case) in cases {
        let statuses = [reachable(last()), b, reachable(c)];
        let actual = match find_automatic_proof(&BootstrapEvidence::new(
            &cluster_of_size(3),
            &statuses,
            FenceCheck::AssumeFenced,
        )) {
            Ok(proof) => proof.member().to_owned(),
            Err(refusal) => refusal.to_string(),
        };
        if !actual.contains(expected) {
            wrong.push(format!("{case}: {actual}"));
        }
        let restored = check_pc_recovery(&cluster_of_size(3), &last(), &statuses[1..]);
        if matches!(restored, PcRecoveryDecision::Ready { .. }) && expected != "mysql/0" {
            wrong.push(format!("{case}: PC recovery was allowed"));
        }
    }
    assert_eq!(wrong, [""; 0]);
}

#[test]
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
            "both peers are fenced",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 50)), reachable(down_member(2, 50))],
            force(&["mysql/0"]),
            false,
            "one of two peers is fenced",
        ),
        (
            vec![unreachable_peer(0), reachable(down_member(1, 50)), unreachable_peer(2)],
            force(&["mysql/0", "mysql/2"]),
            true,
            "no peer is fenced",
        ),
        (
            vec![
                unreachable_peer(0),
                reachable(down_member(1, 50)),
                reachable(down_member(2, 50).without_supervisor()),
            ],
            force(&["mysql/0", "mysql/2"]),
            true,
            "one peer is reachable but has no supervisor",
        ),
    ];
    check_all_rows(rows, |(statuses, force, noted, case)| {
        let chosen =
            prove_forced(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced), &force)
                .unwrap();
        assert_eq!(!chosen.notes().is_empty(), noted, "{case}");
    });
}

// Without quorum, Galera reports the same state for a joiner that was receiving an IST as for a Synced member. A
// running server that Galera has merged has no pending join either.
// Covers: A12
#[test]
fn non_primary_joiner_is_not_caught_up() {
    let joiner = non_primary_member(1, 50, 1).with_saved_view(saved_view(1, 9, &[0, 1]));
    let view = joiner.disk.saved_view.content().cloned().unwrap();
    assert!(!joiner.has_all_commits_before_view(&view));
    assert!(joiner.caught_up_with_view().has_all_commits_before_view(&view));
}

// For a few seconds after a member is promoted separately, its former peers still report the old view.
// Covers: A8
#[test]
fn join_is_refused_while_component_may_be_forked() {
    let remaining = |n| primary_member(n, 50, &[0, 1, 2]);
    let promoted = primary_member(2, 55, &[2]).with_member_state(state_with_epochs(&[(1, 0), (9, 50)]));
    let joiner = down_member(3, 40);
    let rows = [
        (primary_member(2, 50, &[2]), true, "same epoch history, view change in progress"),
        (promoted.clone(), false, "different views and epochs: either side could be joined"),
        (
            promoted.with_wsrep(|w| w.incoming_addresses = remaining(0).wsrep.unwrap().incoming_addresses),
            true,
            "same view",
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

// The supervisor failed after it had prepared the epoch, and before it started the server.
#[test]
fn abandoned_bootstrap_intent_does_not_block_bootstrap() {
    let id = Uuid::from_u128(9);
    let chosen = down_member(1, 48).with(|o| {
        let prior_epochs = o.member_state.epoch_history.clone();
        o.member_state.set_pending_epoch(prior_epochs.next_epoch(id, STATE_UUID, 48, "mysql/1"), prior_epochs, false);
    });
    let with_intent = |n| down_member(n, 48).with(|o| o.member_state.record_bootstrap_intent(bootstrap_intent(id)));
    let statuses = [with_intent(0), chosen, with_intent(2)].map(reachable);
    let actual =
        find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(actual.is_ok(), "{actual:?}");
}

// The promotion was observed but had no epoch yet when the server stopped gracefully, which removes gvwstate.dat.
#[test]
fn manual_promotion_is_still_detected_after_graceful_stop() {
    let stopped = |last: FileState<SavedView>| {
        down_member(0, 43).stopped_cleanly().with(|o| {
            o.member_state.record_primary_view(last.content().cloned().unwrap());
            o.member_state.record_graceful_leave();
        })
    };
    // A member whose last view has the bootstrap flag, alone or with a peer.
    for last in [saved_view_with_flag(0, 20, &[0], true), saved_view_with_flag(0, 20, &[0, 1], true)] {
        let a = stopped(last);
        assert!(has_unrecorded_bootstrap(&a.disk, &a.member_state, &LastRunEvidence::default()));
    }
    // A member whose last view followed the promotion: its data belongs to no known epoch.
    let a = stopped(saved_view_with_flag(0, 21, &[0, 1, 3], false)).with(|o| {
        o.member_state.origin.unrecorded_bootstrap_view =
            saved_view_with_flag(0, 20, &[0, 1], true).content().map(|v| v.id())
    });
    let other_members = [primary_member(1, 45, &[1, 2]), primary_member(2, 45, &[1, 2])];
    let join_result =
        check_join(&a.position_status, &a.member_state, &single_primary(&[&other_members[0], &other_members[1]]));
    assert!(!join_result.as_ref().is_ok_and(JoinAllowed::cluster_has_all_data), "{join_result:?}");
    let ahead = a.clone().with(|o| {
        o.position_status = PositionStatus::Known { position: position_at(47), source: PositionSource::CleanShutdown }
    });
    let statuses = [reachable(ahead), reachable(down_member(1, 45)), reachable(down_member(2, 45))];
    let actual =
        find_automatic_proof(&BootstrapEvidence::new(&cluster_of_size(3), &statuses, FenceCheck::AssumeFenced));
    assert!(actual.is_err(), "{actual:?}");
}

// The operator must name the target of a bootstrap intent even if that member was removed or lost its state file.
#[test]
fn force_must_name_members_that_may_have_bootstrapped() {
    let id = Uuid::from_u128(9);
    let with_intent = |o: Observation| {
        o.with(|o| {
            o.member_state.record_bootstrap_intent(bootstrap_intent(id));
            o.member_state.peers.gracefully_departed = vec!["mysql/1".into()];
            o.member.expected_members = vec!["mysql/0".into(), "mysql/2".into()];
        })
    };
    let force = ForcedBootstrap { node: "mysql/0".into(), ..ForcedBootstrap::default() };
    // mysql/1 has been removed from the deployment.
    let statuses = [reachable(with_intent(down_member(0, 50))), reachable(with_intent(down_member(2, 50)))];
    let actual =
        prove_forced(&BootstrapEvidence::new(&cluster_without("mysql/1"), &statuses, FenceCheck::AssumeFenced), &force);
    assert!(matches!(actual, Err(BootstrapRefused::LossNotAccepted(_))), "{actual:?}");
    // mysql/1 has data, but has lost its state file.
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

// The member was just promoted manually, and its peers have not yet noticed that it left their view.
#[test]
fn scale_in_keeps_only_copy_in_undetected_split_brain() {
    let scale_in = BoshStopIntent { instance_deleted: true, ..BoshStopIntent::default() };
    let other_members = [reachable(primary_member(0, 50, &[0, 1, 2])), reachable(primary_member(1, 50, &[0, 1, 2]))];
    let alone = || primary_member(2, 55, &[2]);
    let recorded = alone().with_member_state(state_with_epochs(&[(1, 0), (9, 50)]));
    check_all_rows(
        [(recorded, "epoch recorded"), (alone().in_unrecorded_component(), "epoch not recorded yet")],
        |(own, case)| {
            let actual = check_leave(&own, &other_members, scale_in);
            assert!(matches!(actual, Err(LeaveRefused::OnlyCopy { .. })), "{case}: {actual:?}");
        },
    );
    assert!(check_leave(&primary_member(2, 50, &[0, 1, 2]), &other_members, scale_in).is_ok(), "an ordinary scale-in");
}

// Galera saved a view just before the power loss, too late for the supervisor to observe it.
#[test]
fn pc_recovery_of_unobserved_view_is_not_manual() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(0, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.resolve_pending_epoch(saved_view(0, 10, &[0, 1]).content());
    member_state.record_upcoming_server_start(true);
    member_state.record_primary_view(saved_view_with_flag(0, 11, &[0, 1], true).content().cloned().unwrap());
    assert!(member_state.origin.unrecorded_bootstrap_view.is_none());
}

// `--accept-missing` can name a member that was removed from the deployment, but not a name that never existed.
#[test]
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
    assert!(actual.is_ok(), "the cluster could never be bootstrapped: {actual:?}");
    assert!(named("mysql/1").find_member_name_error(&shrunk).is_none());
    assert!(matches!(prove_forced(&evidence, &named("mysql/7")), Err(BootstrapRefused::CannotForce(_))));
    // mysql/1 was asked to bootstrap before it was removed.
    let id = Uuid::from_u128(9);
    let with_intent =
        |n| with_two_members(down_member(n, 90)).with(|o| o.member_state.record_bootstrap_intent(bootstrap_intent(id)));
    let statuses = [reachable(with_intent(0)), reachable(with_intent(2))];
    let actual = prove_forced(&BootstrapEvidence::new(&shrunk, &statuses, FenceCheck::AssumeFenced), &named("mysql/1"));
    assert!(actual.is_ok(), "{actual:?}");
}

// mysql/0 was in a manually promoted component that excluded mysql/2 and has no epoch.
#[test]
fn force_must_name_members_outside_manual_promotion() {
    let unrecorded = down_member(0, 60).with(|o| {
        o.member_state.origin.unrecorded_bootstrap_view =
            saved_view_with_flag(1, 20, &[0, 1], true).content().map(|v| v.id())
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

// After a forced bootstrap from a manually promoted member, the new view has a known origin, even if the server crashes
// before it is recorded as Synced.
#[test]
fn requested_bootstrap_clears_unrecorded_view() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view_with_flag(0, 20, &[0, 1], true).content().cloned().unwrap());
    assert!(member_state.origin.unrecorded_bootstrap_view.is_some());
    let (next, prior_epochs) = (
        member_state.epoch_history.next_epoch(Uuid::from_u128(9), STATE_UUID, 60, "mysql/0"),
        member_state.epoch_history.clone(),
    );
    member_state.set_pending_epoch(next, prior_epochs, false);
    member_state.record_upcoming_server_start(true);
    member_state.set_started_process(ProcessId { pid: 9, start_ticks: 1 });
    let alone = saved_view(0, 1, &[0]);
    member_state.commit_pending_epoch_in_view(alone.content(), Some(gcomm_uuid(0)));
    member_state.record_primary_view(alone.content().cloned().unwrap());
    let a = primary_member(0, 60, &[0]).with_saved_view(alone).with(|o| o.member_state = member_state.clone());
    assert!(member_state.origin.unrecorded_bootstrap_view.is_none() && !a.is_primary_with_unknown_origin());
}

// Members that recorded the same epoch with different timestamps are not forked, even during a view change.
#[test]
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
fn view_after_manual_promotion_is_not_pc_recovery() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    member_state.record_primary_view(saved_view(0, 9, &[0, 1, 2]).content().cloned().unwrap());
    member_state.record_upcoming_server_start(true);
    member_state.set_started_process(ProcessId { pid: 9, start_ticks: 1 });
    let manual = saved_view_with_flag(0, 20, &[0, 2], true);
    member_state.record_primary_view(manual.content().cloned().unwrap());
    assert!(
        primary_member(0, 50, &[0, 2])
            .with_saved_view(manual)
            .with(|o| o.member_state = member_state)
            .is_primary_with_unknown_origin()
    );
}

#[test]
fn permanent_conditions_are_not_reported_as_transient() {
    let branch = |n, id| primary_member(n, 50, &[0, 1]).with_member_state(state_with_epochs(&[(1, 0), (id, 48)]));
    let failing = down_member(0, 9).with_position_recovery_failures(u32::MAX);
    let rows = [
        (
            [reachable(branch(0, 9)), reachable(branch(1, 10)), reachable(down_member(2, 40))],
            "same view, different epoch histories",
        ),
        (
            [reachable(failing), reachable(down_member(1, 8)), reachable(down_member(2, 7))],
            "position recovery keeps failing",
        ),
    ];
    check_all_rows(rows, |(statuses, case)| {
        let actual = plan_bootstrap(&cluster_of_size(3), &statuses);
        assert!(!matches!(actual, BootstrapPlan::Wait(_)), "{case}: {actual:?}");
    });
}

// gvwstate.dat identifies a view reliably, whereas `wsrep_incoming_addresses` can lag behind.
// Covers: A6
#[test]
fn views_are_compared_by_gvwstate() {
    let observation_of =
        |n: u32, seq, listed: &[u32]| primary_member(n, 50, listed).with_saved_view(saved_view(n, seq, &[0, 1, 2]));
    let rows = [
        (
            observation_of(0, 9, &[0, 1, 2]),
            observation_of(1, 9, &[0, 1]),
            true,
            "the peer's address list is incomplete",
        ),
        (
            observation_of(0, 9, &[0, 1, 2]),
            observation_of(1, 10, &[0, 1, 2]),
            false,
            "the own address list is from the previous view",
        ),
        (
            observation_of(0, 9, &[0, 1, 2]),
            primary_member(1, 50, &[0, 1, 2]),
            true,
            "no gvwstate.dat, same wsrep status",
        ),
        (
            observation_of(0, 9, &[0, 1, 2]),
            primary_member(1, 50, &[1]),
            false,
            "no gvwstate.dat, different wsrep status",
        ),
    ];
    check_all_rows(rows, |(own, other, shared, case)| {
        assert_eq!(own.is_in_same_view(&other), shared, "{case}");
    });
}

// A peer is recorded as a known member even if it reports an earlier view or a shorter address list.
// Covers: A9
#[test]
fn component_members_include_those_reporting_stale_views() {
    let own = primary_member(0, 50, &[0, 1, 2]).with_saved_view(saved_view(0, 9, &[0, 1, 2]));
    let lists_fewer = primary_member(2, 50, &[2]).with_saved_view(saved_view(2, 9, &[0, 1, 2]));
    let one_view_ago = primary_member(1, 50, &[0, 1]).with_saved_view(saved_view(1, 8, &[0, 1]));
    let mut names: Vec<String> = bosh_identities_in_own_component("mysql/0", &[&own, &lists_fewer, &one_view_ago])
        .into_iter()
        .map(|c| c.name)
        .collect();
    names.sort();
    assert_eq!(names, ["mysql/0", "mysql/1", "mysql/2"]);
}

// A member that was receiving an SST when the arbitrator joined keeps the address list of the previous view.
// Covers: S11
#[test]
fn stale_address_list_does_not_count_arbitrator_as_member() {
    let complete =
        primary_member(0, 50, &[0, 1]).with_wsrep(|w| (w.cluster_size, w.incoming_addresses) = (3, "a:1,b:1,".into()));
    let lagging =
        primary_member(1, 50, &[0, 1]).with_wsrep(|w| (w.cluster_size, w.incoming_addresses) = (3, "a:1,b:1".into()));
    let actual = single_primary(&[&complete, &lagging]);
    assert_eq!((actual.data_member_count, actual.arbitrator_count), (2, 1));
}

// Hours of retried recoveries must not grow the state file, or drop the intent of a different member.
#[test]
fn only_latest_bootstrap_intent_per_member_is_kept() {
    let mut member_state = state_with_epochs(&[(1, 0)]);
    let other = BootstrapIntent {
        bootstrap_member: MemberNameAndInstanceId { name: "mysql/2".into(), instance_id: "id-2".into() },
        ..bootstrap_intent(Uuid::from_u128(8))
    };
    member_state.record_bootstrap_intent(other.clone());
    for id in 9..99 {
        member_state.record_bootstrap_intent(bootstrap_intent(Uuid::from_u128(id)));
    }
    assert_eq!(member_state.bootstrap.intents, [other, bootstrap_intent(Uuid::from_u128(98))]);
}

// An arbitrator missing from one address list must not be mistaken for a data member that has yet to report.
// Covers: S11
#[test]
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
