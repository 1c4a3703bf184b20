//! Tests for the effects of each transition. Power can fail between any two effects, so the tests also check their
//! order.

use std::collections::BTreeMap;

use galera::table_test::check_all_rows;
use serde_json::{Value, json};

use super::fence_owner_requests::{RequestContext, RequestError};
use super::replace_data::InstallBackupParams;
use super::stop::{PreShutdownSnapshot, RemainingComponent, ServerExit};
use super::synced::{EpochHistoryUnresolved, ManualBootstrapEvidence};
use super::*;
use crate::fixtures;
use crate::fixtures::*;
use crate::maintenance::ActiveMaintenanceReason;
use crate::rules::bootstrap::prove_first_deploy;
use crate::rules::join::{JoinAllowed, JoinRefused};
use crate::rules::position::LastRunEvidence;
use crate::rules::primary_origin::{ManualBootstrapSign, OriginUnknownReason, PrimaryOrigin};
use crate::rules::start_decision::{CannotMerge, NonPrimaryDecision, StartDecision};
use crate::state::{
    BootstrapIntent, CleanShutdown, FailedDdl, MemberNameAndInstanceId, PendingEpoch, PendingJoin, SyncedMemberSnapshot,
};
use crate::supervisor::running::startup_watchdog::RestartReason;
use crate::types::epoch::EpochHistory;
use crate::types::fence::{BootstrapRequest, FenceRefused, RequestedStartMode};
use crate::types::maintenance::MaintenanceScope;
use crate::types::observation::SupervisorPhase;
use crate::types::position_status::UnknownPositionReason;

const NEW_EPOCH: Uuid = Uuid::from_u128(2);
const BOOT_ID: Option<Uuid> = Some(Uuid::from_u128(0xb007));

fn modified<T>(mut value: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut value);
    value
}

fn base_state() -> MemberState {
    state_with_epochs(&[(1, 0)])
}

fn joining_state() -> MemberState {
    modified(base_state(), |m| m.join.pending = Some(PendingJoin::default()))
}

/// A state with [`NEW_EPOCH`] pending. `started` means that the bootstrap was already started.
fn pending_epoch_state(started: bool) -> MemberState {
    modified(base_state(), |m| {
        let epoch = m.epoch_history.next_epoch(NEW_EPOCH, STATE_UUID, 9, "mysql/0");
        m.bootstrap.progress = BootstrapProgress::new(Some(PendingEpoch { epoch, torn_data_accepted: false }), started);
    })
}

fn fence(start_allowed: bool, bootstrap_consumed: bool) -> Fence {
    Fence {
        operation_id: OPERATION_ID,
        owner: "alice".into(),
        is_coordinator: true,
        reason: String::new(),
        ttl_secs: 60,
        bootstrap_consumed,
        start_allowed,
    }
}

fn unfenced(member_state: &MemberState) -> Transitions<'_> {
    Transitions {
        member_name: "mysql/0",
        cluster_name: "galera",
        state: member_state,
        previous_state: None,
        fence: None,
    }
}

fn fenced(member_state: &MemberState, used: bool) -> Transitions<'_> {
    Transitions { fence: Some(fence(used, used)), ..unfenced(member_state) }
}

fn request_context(phase: SupervisorPhase, position_status: &PositionStatus) -> RequestContext<'_> {
    let server_running =
        matches!(phase, SupervisorPhase::Starting | SupervisorPhase::Serving | SupervisorPhase::Stopping);
    RequestContext { operation_id: OPERATION_ID, phase, server_running, position_status, blocking_maintenance: None }
}

fn saved_view(members: &[u32]) -> SavedView {
    fixtures::saved_view(0, 7, members).content().cloned().unwrap()
}

fn epoch_stamp() -> EpochStamp {
    EpochStamp { epoch_id: NEW_EPOCH, created_at: "noon".into() }
}

fn first_deploy_proof() -> BootstrapProof {
    prove_first_deploy(&member(0), &empty_member(0), &[reachable(empty_member(1)), reachable(empty_member(2))]).unwrap()
}

fn join_decision(allowed: JoinAllowed) -> StartDecision {
    StartDecision::Join { reason: allowed, members: Vec::new(), epochs: epoch_history(&[(1, 0)]), position: None }
}

fn bootstrap_request(expect: Option<u64>, forced: bool) -> BootstrapRequest {
    let (proof, excluded, epochs) = Default::default();
    BootstrapRequest {
        epoch_id: NEW_EPOCH,
        expected_position: expect.map(position_at),
        proof,
        forced,
        failed_ddl_seqno: None,
        excluded,
        epochs,
    }
}

fn bootstrap_intent() -> BootstrapIntent {
    let bootstrap_member = MemberNameAndInstanceId { name: member(1).name, instance_id: member(1).id };
    BootstrapIntent { epoch_id: NEW_EPOCH, bootstrap_member }
}

fn inspection(change: impl FnOnce(&mut DatadirInspection)) -> DatadirInspection {
    let (position_status, suspicion, last_run) =
        (down_member(0, 9).position_status, DataSuspicion::None, LastRunEvidence::default());
    let (unrecorded_bootstrap, tables_without_files, fingerprint) = Default::default();
    modified(
        DatadirInspection {
            position_status,
            suspicion,
            last_run,
            unrecorded_bootstrap,
            tables_without_files,
            fingerprint,
        },
        change,
    )
}

/// Returns the fields of `state` by their paths, with the bootstrap progress and the divergence split into their parts.
fn state_fields(state: &MemberState) -> BTreeMap<String, Value> {
    let mut fields = BTreeMap::new();
    for (group, value) in json!(state).as_object().unwrap() {
        match value.as_object().filter(|_| group != "integrity") {
            Some(members) => fields.extend(members.iter().map(|(name, v)| (format!("{group}.{name}"), v.clone()))),
            None => drop(fields.insert(group.clone(), value.clone())),
        }
    }
    let (progress, divergence) = (&state.bootstrap.progress, state.data.divergence);
    fields.remove("bootstrap.progress");
    let parts = [
        ("bootstrap.pending_epoch", json!(state.pending_epoch())),
        ("bootstrap.is_started", json!(progress.is_started())),
        ("bootstrap.torn_data_accepted", json!(progress.pending().is_some_and(|pending| pending.torn_data_accepted))),
        ("data.divergence", json!(divergence.is_some())),
        ("data.divergence.at", json!(divergence.and_then(|divergence| divergence.at))),
    ];
    fields.extend(parts.map(|(path, value)| (path.to_owned(), value)));
    fields
}

/// Lists the effects by name. A member state write is shown as the changed fields, in brackets.
fn describe_effects(before: &MemberState, effects: &[Effect]) -> String {
    let name = |value: &dyn std::fmt::Debug| format!("{value:?}").split(['(', ' ']).next().unwrap().to_owned();
    let mut current = state_fields(before);
    let describe = |effect: &Effect| match effect {
        Effect::SaveState(member_state) => {
            let old = std::mem::replace(&mut current, state_fields(member_state));
            let changed = current.iter().filter(|(field, value)| old[*field] != **value);
            format!("[{}]", changed.map(|(field, _)| field.as_str()).collect::<Vec<_>>().join(" "))
        }
        Effect::StartServer(options) => format!("Start({:?})", options.mode),
        other => name(other),
    };
    effects.iter().map(describe).collect::<Vec<_>>().join(" ")
}

/// Returns the member state from the last write among `effects`.
fn final_state(effects: &[Effect]) -> &MemberState {
    effects
        .iter()
        .rev()
        .find_map(|effect| if let Effect::SaveState(member_state) = effect { Some(&**member_state) } else { None })
        .unwrap()
}

fn start_options(effects: &[Effect]) -> &StartOptions {
    let Some(Effect::StartServer(options)) = effects.last() else { panic!("no start: {effects:?}") };
    options
}

#[test]
fn start_saves_state_first_and_launches_mariadbd_last() {
    let (member_state, view, position) = (base_state(), saved_view(&[0, 1]), position_at(9));
    let none = ServerStartInputs::default();
    let data = ServerStartInputs { position: Some(position), ..none };
    let crashed = ServerStartInputs {
        saved_view: Some(&view),
        regressed_from: Some(position_at(12)),
        datadir_fingerprint: Some(DatadirFingerprint(1)),
        ..data
    };
    let pc_recovery = StartDecision::PcRecovery { members: Vec::new() };
    let ahead = JoinRefused::AheadOfCluster { position, extra_commits: 2, diverged_at: 7 };
    // The boolean says whether a fenced member has the same effects. If false, a fenced member does nothing.
    let rows = [
        (
            join_decision(JoinAllowed::NoData),
            none,
            true,
            "[join.pending] ClearGrastateSeqno MoveGvwstate Start(Join)",
            "no data, so no position is claimed",
        ),
        (
            join_decision(JoinAllowed::Behind { position }),
            crashed,
            true,
            "[data.durable_position join.pending last_view.view] WriteGrastateUuid MoveGvwstate Start(Join)",
            "the view and position are saved before their files change",
        ),
        (
            join_decision(JoinAllowed::NoEpochHistory { position }),
            data,
            true,
            "Log QuarantineDatadir",
            "data that the cluster may lack is quarantined",
        ),
        (
            pc_recovery.clone(),
            crashed,
            false,
            "[bootstrap.is_started data.durable_position last_view.view] WriteGrastateUuid Start(PcRecovery)",
            "the flag distinguishes PC recovery from a manual bootstrap",
        ),
        (
            StartDecision::FirstDeploy(first_deploy_proof()),
            none,
            false,
            "Log [bootstrap.first_deploy_pending bootstrap.is_started] ClearGrastateSeqno MoveGvwstate \
             Start(Bootstrap)",
            "the first bootstrap is marked as retryable",
        ),
        (
            StartDecision::FirstDeploy(first_deploy_proof()),
            data,
            false,
            "Log [bootstrap.first_deploy_pending bootstrap.is_started] WriteGrastateUuid \
             SetSafeToBootstrap MoveGvwstate Start(Bootstrap)",
            "retry of the first bootstrap",
        ),
        (
            StartDecision::Coordinate(first_deploy_proof()),
            data,
            false,
            "CoordinateBootstrap",
            "nothing starts before all members are fenced",
        ),
        (
            StartDecision::RefuseJoin(ahead),
            data,
            true,
            "[data.divergence data.divergence.at]",
            "the cluster will reuse the same seqnos",
        ),
        (
            StartDecision::RefuseJoin(JoinRefused::StateUuidMismatch { position, cluster_state_uuid: NEW_EPOCH }),
            data,
            true,
            "[data.divergence]",
            "the member is no bootstrap candidate",
        ),
        (StartDecision::RefuseJoin(JoinRefused::ClusterStateUuidUnknown), data, true, "", "no evidence of divergence"),
    ];
    check_all_rows(rows, |(decision, inputs, also_when_fenced, expected, case)| {
        let effects_of = |transitions: Transitions| {
            describe_effects(&member_state, &transitions.on_start_decision(&decision, &inputs, &[]))
        };
        assert_eq!(effects_of(unfenced(&member_state)), expected, "{case}");
        assert_eq!(
            effects_of(fenced(&member_state, false)),
            if also_when_fenced { expected } else { "" },
            "{case}: fenced"
        );
        assert_eq!(
            decision.starts_server(),
            expected.contains("Start") || expected.contains("QuarantineDatadir"),
            "{case}"
        );
    });
    assert_eq!(
        start_options(&unfenced(&member_state).on_start_decision(&pc_recovery, &crashed, &[])).datadir_fingerprint,
        crashed.datadir_fingerprint,
        "PC recovery may turn into a join"
    );
}

#[test]
fn joiner_names_donors_when_some_are_unsuitable() {
    let donor = |n| primary_member(n, 9, &[1, 2]);
    let lacking = donor(2).with(|observation| observation.missing_tables = vec!["a.b".into()]);
    let rows = [
        (reachable(donor(2)), "", "any donor"),
        (unreachable_peer(2), "mysql/1,", "reachable donors are preferred"),
        (reachable(lacking), "mysql/1", "only donors with all tables"),
    ];
    check_all_rows(rows, |(other, donors, case)| {
        let effects = unfenced(&base_state()).on_start_decision(
            &join_decision(JoinAllowed::NoData),
            &ServerStartInputs::default(),
            &[reachable(donor(1)), other],
        );
        assert_eq!(start_options(&effects).donors.join(","), donors, "{case}");
        assert_eq!(effects.iter().any(|effect| matches!(effect, Effect::Log(_))), !donors.is_empty(), "{case}");
    });
}

#[test]
fn non_primary_member_coordinates_reachable_peers_or_stops() {
    let effects_of = |decision| {
        unfenced(&base_state()).on_non_primary_decision(&decision, &[reachable(down_member(1, 9)), unreachable_peer(2)])
    };
    assert_eq!(
        effects_of(NonPrimaryDecision::Bootstrap(first_deploy_proof())),
        [Effect::CoordinateBootstrap(Box::new(first_deploy_proof()), vec![member(1).name])]
    );
    assert!(matches!(
        effects_of(NonPrimaryDecision::Restart(CannotMerge::PrimaryInNewGroup(Vec::new())))[..],
        [Effect::StopServer(StopReason::Aborted(_))]
    ));
}

#[test]
fn start_without_a_new_epoch_is_pc_recovery() {
    let started = || modified(base_state(), |m| m.record_upcoming_server_start(true));
    let all = [
        started(),
        base_state(),
        pending_epoch_state(true),
        modified(started(), MemberState::mark_first_bootstrap_pending),
    ];
    assert_eq!(all.map(|member_state| member_state.is_pc_recovery_in_progress()), [true, false, false, false]);
}

// The fence is written first, so that a restart cannot bootstrap twice. The pending epoch is written before
// `safe_to_bootstrap`, or the member would look like the last to leave.
#[test]
fn start_request_is_consumed_before_any_other_effect() {
    use RequestedStartMode::{Bootstrap, Join};
    let (member_state, nine, bound) =
        (base_state(), down_member(0, 9).position_status, down_member(0, 9).with_upper_bound_only().position_status);
    let torn = PositionStatus::unknown(UnknownPositionReason::SstNotSynced, "");
    let (waiting, running) = (
        |position_status| request_context(SupervisorPhase::Fenced, position_status),
        || request_context(SupervisorPhase::Serving, &nine),
    );
    let (proven, forced) = (|at| Some(bootstrap_request(at, false)), |at| Some(bootstrap_request(at, true)));
    let unexpected_position = |expect, position_status: &PositionStatus| {
        Err(RequestError::UnexpectedPosition(expect, position_status.clone().into()))
    };
    let maintenance = ActiveMaintenanceReason::On(maintenance_on_record(MaintenanceScope::Cluster, 1));
    let alone = "SaveFence Log [bootstrap.pending_epoch] WriteGrastateUuid SetSafeToBootstrap MoveGvwstate \
             [bootstrap.is_started] Start(Bootstrap)";
    let rows = [
        (Join, waiting(&nine), None, Ok("SaveFence Reevaluate"), "the supervisor applies the join rule itself"),
        (Join, running(), None, Ok(""), "already running"),
        (
            Join,
            RequestContext { operation_id: NEW_EPOCH, ..running() },
            None,
            Err(FenceRefused::NotFenced.into()),
            "another operation",
        ),
        (
            Join,
            RequestContext { blocking_maintenance: Some(maintenance.clone()), ..waiting(&nine) },
            None,
            Err(RequestError::BlockedByMaintenance(maintenance.into())),
            "maintenance mode",
        ),
        (Bootstrap, waiting(&nine), proven(Some(9)), Ok(alone), "at the proven position"),
        (Bootstrap, running(), proven(Some(9)), Err(RequestError::WrongPhase), "mariadbd is running"),
        (Bootstrap, waiting(&nine), None, Err(RequestError::MissingBootstrapRequest), "no position or proof"),
        (
            Bootstrap,
            waiting(&nine),
            proven(Some(8)),
            unexpected_position(Some(position_at(8)), &nine),
            "the proof is outdated",
        ),
        (
            Bootstrap,
            waiting(&bound),
            proven(Some(9)),
            unexpected_position(Some(position_at(9)), &bound),
            "an upper bound is not a proof",
        ),
        (Bootstrap, waiting(&bound), forced(Some(9)), Ok(alone), "an operator can force an upper bound"),
        (Bootstrap, waiting(&torn), proven(None), unexpected_position(None, &torn), "no position, no proof"),
        (
            Bootstrap,
            waiting(&torn),
            forced(None),
            Ok("SaveFence Log [bootstrap.pending_epoch bootstrap.torn_data_accepted] ResetStateUuid MoveGvwstate \
             [bootstrap.is_started] Start(Bootstrap)"),
            "an operator accepts possibly torn data",
        ),
    ];
    check_all_rows(rows, |(start, context, request, expected, case)| {
        let effects = fenced(&member_state, false).on_start_request(
            &context,
            start,
            request.as_ref(),
            &ServerStartInputs::default(),
            epoch_stamp().created_at,
        );
        assert_eq!(
            effects.clone().map(|effects| describe_effects(&member_state, &effects)),
            expected.map(str::to_owned),
            "{case}"
        );
        if let (Ok(effects), Some(_)) = (effects, request) {
            assert_eq!(effects[0], Effect::SaveFence(fence(true, true)), "{case}");
            assert_eq!(final_state(&effects).pending_epoch().unwrap().created_at, epoch_stamp().created_at, "{case}");
        }
    });
}

// Covers: Q10
#[test]
fn epoch_of_an_inconsistent_member_continues_no_other_members_data() {
    let bound = down_member(0, 9).with_upper_bound_only().position_status;
    for (member_state, start_seqno) in [(base_state(), 9), (modified(base_state(), MemberState::mark_inconsistent), 0)]
    {
        let (context, request) = (request_context(SupervisorPhase::Fenced, &bound), bootstrap_request(Some(9), true));
        let (mode, inputs) = (RequestedStartMode::Bootstrap, ServerStartInputs::default());
        let effects =
            fenced(&member_state, false).on_start_request(&context, mode, Some(&request), &inputs, String::new());
        assert_eq!(final_state(&effects.unwrap()).pending_epoch().unwrap().start_seqno, start_seqno);
    }
}

#[test]
fn position_after_failed_ddl_is_exact_only_for_a_request_that_names_the_statement() {
    let member = removed_over_ddl(0, 40, 46);
    check_all_rows([(Some(40), true), (Some(41), false), (None, false)], |(failed_ddl_seqno, is_accepted)| {
        let context = request_context(SupervisorPhase::Fenced, &member.position_status);
        let request = BootstrapRequest { failed_ddl_seqno, ..bootstrap_request(Some(46), false) };
        let (mode, inputs) = (RequestedStartMode::Bootstrap, ServerStartInputs::default());
        let effects = fenced(&member.member_state, false).on_start_request(
            &context,
            mode,
            Some(&request),
            &inputs,
            String::new(),
        );
        assert_eq!(effects.is_ok(), is_accepted, "{failed_ddl_seqno:?}");
    });
}

#[test]
fn only_an_inconsistent_member_joins_from_the_position_of_the_join_rule() {
    let rows = [(removed_over_ddl(0, 40, 46).member_state, true), (base_state(), false)];
    check_all_rows(rows, |(member_state, expected)| {
        let decision = join_decision(JoinAllowed::Behind { position: position_at(46) });
        let effects = unfenced(&member_state).on_start_decision(&decision, &ServerStartInputs::default(), &[]);
        assert_eq!(describe_effects(&member_state, &effects).contains("WriteGrastateUuid"), expected);
    });
}

#[test]
fn stop_request_first_revokes_permission_to_start() {
    let nine = down_member(0, 9).position_status;
    let context = |phase| request_context(phase, &nine);
    let (save_fence, stop) =
        (|| Effect::SaveFence(fence(false, true)), Effect::StopServer(StopReason::FenceOwnerRequest("alice".into())));
    let rows = [
        (context(SupervisorPhase::Serving), Ok(vec![save_fence(), stop]), "or the supervisor would restart mariadbd"),
        (context(SupervisorPhase::Fenced), Ok(vec![save_fence()]), "mariadbd is already down"),
        (
            RequestContext { operation_id: NEW_EPOCH, ..context(SupervisorPhase::Serving) },
            Err(FenceRefused::NotFenced.into()),
            "another operation",
        ),
    ];
    check_all_rows(rows, |(context, expected, case)| {
        assert_eq!(fenced(&base_state(), true).on_stop_request(&context), expected, "{case}");
    });
}

#[test]
fn unreadable_state_rejects_intents_and_is_overwritten_only_by_rebuild() {
    let torn = MemberState::unreadable("torn".into());
    assert_eq!(
        final_state(&fenced(&base_state(), false).on_bootstrap_intent(OPERATION_ID, &bootstrap_intent()).unwrap())
            .bootstrap
            .intents,
        [bootstrap_intent()]
    );
    assert_eq!(
        fenced(&torn, false).on_bootstrap_intent(OPERATION_ID, &bootstrap_intent()),
        Err(RequestError::StateUnreadable("torn".into()))
    );
    assert!(unfenced(&torn).update_state(MemberState::record_graceful_leave).is_empty());
    assert_eq!(
        describe_effects(&torn, &unfenced(&torn).rebuild_state_if_unreadable()),
        "[integrity last_view.left_gracefully] Log"
    );
    assert!(unfenced(&base_state()).rebuild_state_if_unreadable().is_empty());
}

#[test]
fn state_transfer_progress_is_persisted_during_startup() {
    let (quiet, alone, pair) = (JoinProgressSample::default(), saved_view(&[0]), saved_view(&[0, 1]));
    let within = |view| JoinProgressSample { saved_view: Some(view), ..quiet };
    let requests_transfer =
        Some(PcRecoveryBaseline { start_position: Some(position_at(9)), datadir_fingerprint: None });
    let rows = [
        (joining_state(), quiet, "", "nothing new, nothing written"),
        (
            base_state(),
            JoinProgressSample { transfer_after_pc_recovery: requests_transfer, ..quiet },
            "[join.pending]",
            "PC recovery turns into a join",
        ),
        (
            joining_state(),
            JoinProgressSample { sst: BOOT_ID.map(UnsyncedSst::InBoot), ..quiet },
            "[data.unsynced_sst join.pending]",
            "an SST overwrites the data",
        ),
        (joining_state(), JoinProgressSample { is_ist: true, ..quiet }, "[join.pending]", "an IST keeps the data"),
        (joining_state(), within(&pair), "[origin.recorded_gcomm_uuid]", "the member entered the component"),
        (joining_state(), within(&alone), "", "the member is still alone"),
        (
            modified(joining_state(), |m| m.origin.recorded_gcomm_uuid = Some(gcomm_uuid(0))),
            within(&pair),
            "",
            "recorded once per group connection",
        ),
    ];
    check_all_rows(rows, |(member_state, sample, expected, case)| {
        assert_eq!(
            describe_effects(&member_state, &unfenced(&member_state).on_join_sample(&sample)),
            expected,
            "{case}"
        )
    });
}

#[test]
fn probe_persists_what_galera_does_not() {
    let view = saved_view(&[0, 1]);
    let rows = [
        (base_state(), WsrepLocalState::Inconsistent, false, "[data.inconsistency]", "no Galera file records the vote"),
        (pending_epoch_state(true), WsrepLocalState::Initialized, false, "", "not primary yet"),
        (
            pending_epoch_state(true),
            WsrepLocalState::Synced,
            true,
            "[bootstrap.pending_epoch data.epoch_id epoch_history last_view.view origin.recorded_view]",
            "the bootstrap succeeded",
        ),
        (
            pending_epoch_state(false),
            WsrepLocalState::Synced,
            true,
            "[last_view.view]",
            "primary, but the bootstrap was never started",
        ),
        (
            joining_state(),
            WsrepLocalState::Joining,
            true,
            "[last_view.view origin.recorded_gcomm_uuid]",
            "the state transfer is incomplete",
        ),
        (
            joining_state(),
            WsrepLocalState::Joined,
            true,
            "[join.pending last_view.view origin.recorded_gcomm_uuid]",
            "later commits must not look like an interrupted transfer",
        ),
    ];
    check_all_rows(rows, |(member_state, local_state, is_primary, expected, case)| {
        let snapshot = ServerProbeResult {
            local_state,
            is_primary,
            gcomm_uuid: None,
            saved_view: Some(&view),
            sst: None,
            inconsistency: Some(crate::state::Inconsistency::Other),
        };
        assert_eq!(describe_effects(&member_state, &unfenced(&member_state).on_probe(&snapshot)), expected, "{case}");
    });
}

#[test]
fn position_recovery_findings_are_persisted() {
    let in_view = || modified(base_state(), |m| m.record_primary_view(saved_view(&[0, 1])));
    let clean = || inspection(|f| f.position_status = down_member(0, 9).stopped_cleanly().position_status);
    let first = |f: &mut DatadirInspection| (f.last_run.bootstrapped, f.last_run.pid) = (true, Some(7));
    let manual = || inspection(|f| f.unrecorded_bootstrap = Some(Some(position_at(5))));
    let rows = [
        (
            in_view(),
            clean(),
            false,
            "[last_view.left_gracefully]",
            "stopped externally, so the others may have continued",
        ),
        (in_view(), clean(), true, "", "gvwstate.dat still exists"),
        (in_view(), inspection(|_| ()), false, "", "crash"),
        (
            modified(in_view(), |m| m.record_upcoming_server_start(true)),
            clean(),
            false,
            "[bootstrap.is_started]",
            "the supervisor aborted a PC recovery",
        ),
        (
            modified(in_view(), |m| m.record_upcoming_server_start(true)),
            DatadirInspection { last_run: LastRunEvidence { bootstrapped: true, ..clean().last_run }, ..clean() },
            false,
            "[bootstrap.is_started last_view.left_gracefully]",
            "a bootstrapped server has stopped",
        ),
        (
            base_state(),
            inspection(|f| f.suspicion = DataSuspicion::Inconsistent),
            false,
            "[data.inconsistency]",
            "the error log is lost with the VM",
        ),
        (
            joining_state(),
            inspection(|f| f.last_run.has_sst_leftovers = true),
            false,
            "[data.unsynced_sst join.pending]",
            "interrupted SST",
        ),
        (
            joining_state(),
            inspection(|f| f.last_run.received_sst = true),
            false,
            "[data.unsynced_sst join.pending]",
            "completed SST",
        ),
        (
            joining_state(),
            inspection(|f| f.fingerprint = Some(DatadirFingerprint(1))),
            false,
            "[join.pending]",
            "position recovery modified the files",
        ),
        (
            pending_epoch_state(true),
            inspection(|_| ()),
            false,
            "[bootstrap.is_started bootstrap.pending_epoch data.epoch_id epoch_history]",
            "the member may have been primary",
        ),
        (base_state(), inspection(first), false, "[origin.recorded_pid]", "the next run may be missing from the log"),
        (base_state(), inspection(|f| f.last_run.pid = Some(7)), false, "", "the last run did not bootstrap"),
        (
            joining_state(),
            manual(),
            false,
            "Log [data.epoch_id epoch_history join.pending]",
            "the new commits did not come from the join",
        ),
        (
            in_view(),
            manual(),
            true,
            "Log [data.epoch_id epoch_history origin.recorded_gcomm_uuid origin.recorded_view]",
            "manual bootstrap",
        ),
        (
            modified(in_view(), |m| m.origin.recorded_view = Some(saved_view(&[0, 1]).id())),
            manual(),
            true,
            "",
            "the view is already recorded",
        ),
    ];
    check_all_rows(rows, |(member_state, inspected, has_view, expected, case)| {
        let file = if has_view { fixtures::saved_view(0, 7, &[0, 1]) } else { FileState::Absent };
        assert_eq!(
            describe_effects(
                &member_state,
                &fenced(&member_state, true).on_position_recovered(&inspected, &file, epoch_stamp())
            ),
            expected,
            "{case}"
        );
    });
    let recover =
        |inspected| fenced(&base_state(), true).on_position_recovered(&inspected, &FileState::Absent, epoch_stamp());
    let new = final_state(&recover(manual())).epoch_history.latest().cloned().unwrap();
    assert_eq!(
        (new.start_seqno, new.created_at, new.proof),
        (5, epoch_stamp().created_at, UnprovenEpochOrigin::ManualBootstrapThenExit.to_string())
    );
}

#[test]
fn saved_view_is_persisted_before_sigterm() {
    use galera::wsrep::WsrepClusterStatus::NonPrimary;
    use galera::wsrep::WsrepClusterStatus::Primary;
    let (leave, aborted) = (StopReason::Leave(String::new()), StopReason::Aborted(RestartReason::Disconnected));
    let (member_state, view) = (base_state(), saved_view(&[0, 1]));
    let rows = [
        (
            &leave,
            true,
            Some((Primary, 1)),
            ("[last_view.left_gracefully last_view.view]", RemainingComponent::Empty, false),
            "the last member",
        ),
        (
            &leave,
            true,
            Some((Primary, 2)),
            ("[last_view.left_gracefully last_view.view]", RemainingComponent::Primary, false),
            "the other member continues",
        ),
        (
            &leave,
            true,
            None,
            ("[last_view.left_gracefully last_view.view]", RemainingComponent::NoQuorum, false),
            "unknown status: the others may continue",
        ),
        (
            &leave,
            true,
            Some((NonPrimary, 1)),
            ("[last_view.view]", RemainingComponent::NoQuorum, true),
            "the others need this member for PC recovery",
        ),
        (
            &aborted,
            true,
            Some((NonPrimary, 1)),
            ("[last_view.view]", RemainingComponent::NoQuorum, false),
            "aborted, so the view is not reused",
        ),
        (&leave, false, None, ("", RemainingComponent::NoQuorum, false), "SIGKILL leaves the files in place"),
    ];
    check_all_rows(rows, |(reason, sql_was_open, status_and_size, expected, case)| {
        let end = unfenced(&member_state).plan_shutdown(&PreShutdownSnapshot {
            reason,
            sql_was_open,
            status_and_size,
            last_probe: None,
            saved_view: Some(&view),
        });
        assert_eq!(
            (
                describe_effects(&member_state, &end.effects_before_signal).as_str(),
                end.remaining_component,
                end.preserve_gvwstate
            ),
            expected,
            "{case}"
        );
    });
}

#[test]
fn exit_effects_depend_on_stop_reason() {
    let (member_state, view, abort) =
        (joining_state(), saved_view(&[0, 1]), StopReason::Aborted(RestartReason::Disconnected));
    let crashed = ServerExit {
        stop_reason: None,
        start_mode: StartMode::PcRecovery,
        sst: None,
        rejected_as_ahead: false,
        clean_shutdown: None,
        saved_view: Some(&view),
        failed_ddl: None,
    };
    let aborted = ServerExit { stop_reason: Some(&abort), ..crashed };
    let clean_shutdown = Some(CleanShutdown { position: position_at(9), was_last_member: true });
    let rows = [
        (crashed, "", "after a crash the view is tried again"),
        (
            ServerExit { rejected_as_ahead: true, ..crashed },
            "[join.pending]",
            "no transfer was interrupted, so the data is intact",
        ),
        (ServerExit { clean_shutdown, ..crashed }, "[last_view.last_to_leave_position]", "the last member to leave"),
        (aborted, "[last_view.view] MoveGvwstate", "the view is saved before the file is moved"),
        (ServerExit { start_mode: StartMode::Adopted, ..aborted }, "", "this supervisor has not tried the view yet"),
        (ServerExit { saved_view: None, ..aborted }, "", "there is no view to keep"),
        (
            ServerExit { saved_view: None, failed_ddl: Some(FailedDdl { seqno: 9, error: None }), ..aborted },
            "[data.inconsistency]",
            "the stop has ended a vote",
        ),
    ];
    check_all_rows(rows, |(end, expected, case)| {
        assert_eq!(describe_effects(&member_state, &fenced(&member_state, true).on_exit(&end)), expected, "{case}")
    });
}

/// Runs `on_synced` at seqno 9, in a component of three with the group name "apart".
fn sync_with_origin(member_state: &MemberState, origin: &PrimaryOrigin) -> Result<Vec<Effect>, EpochHistoryUnresolved> {
    let (sst, view, gcomm_uuid, apply_checkpoint, members, configured_members, datadir_identity) = Default::default();
    let (position, pid) = (position_at(9), Some(9));
    let snapshot = SyncedMemberSnapshot {
        position,
        sst,
        view,
        gcomm_uuid,
        pid,
        apply_checkpoint,
        members,
        configured_members,
        datadir_identity,
    };
    let manual =
        ManualBootstrapEvidence { group_name: Some(Some("apart".into())), ..ManualBootstrapEvidence::default() };
    unfenced(member_state).on_synced(origin, &manual, 3, snapshot, epoch_stamp())
}

#[test]
fn replacing_the_epoch_history_is_always_logged() {
    let (longer, branch) = (|| epoch_history(&[(1, 0), (2, 5), (3, 7)]), || epoch_history(&[(1, 0), (4, 5)]));
    let rows = [
        (PrimaryOrigin::KnownLocally(longer()), Ok((longer(), false)), "the peers have a longer history"),
        (PrimaryOrigin::KnownLocally(branch()), Err(EpochHistoryUnresolved::Forked), "forked histories are not merged"),
        (
            PrimaryOrigin::KnownToPeers(longer()),
            Ok((longer(), false)),
            "joined manually, and the peers' history extends the local one",
        ),
        (PrimaryOrigin::KnownToPeers(branch()), Ok((branch(), true)), "logged before the local history is replaced"),
        (
            PrimaryOrigin::Unknown(OriginUnknownReason::NotAllReachable),
            Err(EpochHistoryUnresolved::OriginUnknownReason(OriginUnknownReason::NotAllReachable)),
            "an unknown origin is not guessed",
        ),
    ];
    check_all_rows(rows, |(origin, expected, case)| {
        let outcome = |all: Vec<Effect>| (final_state(&all).epoch_history.clone(), matches!(all[0], Effect::Log(_)));
        assert_eq!(sync_with_origin(&state_with_epochs(&[(1, 0), (2, 5)]), &origin).map(outcome), expected, "{case}");
    });
}

#[test]
fn unrequested_epoch_records_its_origin() {
    let (no_history, sign) =
        (|| PrimaryOrigin::KnownLocally(EpochHistory::default()), ManualBootstrapSign::PcBootstrap);
    let rows = [
        (
            modified(MemberState::default(), MemberState::mark_first_bootstrap_pending),
            no_history(),
            (STATE_UUID, "FirstDeploy".to_owned(), None),
            "first deploy",
        ),
        (
            MemberState::default(),
            no_history(),
            (STATE_UUID, UnprovenEpochOrigin::AdoptedRunningCluster(position_at(9), 3).to_string(), None),
            "adopted cluster: the same ID on all members",
        ),
        (
            MemberState::rebuild(None),
            no_history(),
            (NEW_EPOCH, UnprovenEpochOrigin::EpochHistoryLost.to_string(), None),
            "lost history: a unique ID",
        ),
        (
            base_state(),
            PrimaryOrigin::ManualBootstrap(sign),
            (NEW_EPOCH, UnprovenEpochOrigin::ManualBootstrap(sign).to_string(), Some("apart")),
            "manual bootstrap",
        ),
    ];
    check_all_rows(rows, |(member_state, origin, expected, case)| {
        let new =
            final_state(&sync_with_origin(&member_state, &origin).unwrap()).epoch_history.latest().cloned().unwrap();
        assert_eq!(
            ((new.id, new.proof, new.group_name.as_deref()), new.created_at),
            (expected, epoch_stamp().created_at),
            "{case}"
        );
    });
}

// Covers: H17
#[test]
fn adopted_server_may_be_in_pc_recovery() {
    let in_pc_recovery =
        |member_state| modified(member_state, |m: &mut MemberState| m.record_upcoming_server_start(true));
    let in_sst =
        || in_pc_recovery(modified(joining_state(), |m| m.record_sst_overwrite(BOOT_ID.map(UnsyncedSst::InBoot))));
    let rows = [
        (base_state(), false, false, "not started for PC recovery"),
        (in_pc_recovery(base_state()), true, true, "in PC recovery and behind the others"),
        (in_sst(), true, false, "the record of a running SST is kept"),
        (in_sst(), false, true, "the recorded SST was an earlier one"),
    ];
    check_all_rows(rows, |(member_state, requests_transfer, expected, case)| {
        assert_eq!(
            unfenced(&member_state).pc_recovery_baseline_on_adopt(None, requests_transfer).is_some(),
            expected,
            "{case}"
        )
    });
}

// Covers: G14
#[test]
fn datadir_is_abandoned_before_state_is_reset() {
    let (position_status, inconsistent, torn) = (
        down_member(0, 9).position_status,
        modified(base_state(), MemberState::mark_inconsistent),
        MemberState::unreadable("torn".into()),
    );
    let (member_state, other) =
        (base_state(), RequestError::AbandonPositionMismatch(Box::new(position_status.clone())));
    let rows = [
        (
            unfenced(&member_state),
            SupervisorPhase::Waiting,
            9,
            Ok("AbandonDatadir [data.epoch_id]"),
            "the epoch history is kept",
        ),
        (
            unfenced(&torn),
            SupervisorPhase::Waiting,
            9,
            Ok("AbandonDatadir [integrity]"),
            "an unreadable state is replaced",
        ),
        (
            unfenced(&inconsistent),
            SupervisorPhase::Serving,
            9,
            Ok("StopServer"),
            "an inconsistent member is stopped first",
        ),
        (
            unfenced(&inconsistent),
            SupervisorPhase::Waiting,
            9,
            Ok("AbandonDatadir [data.epoch_id data.inconsistency]"),
            "the repeated request succeeds",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::Serving,
            9,
            Err(RequestError::ServerNotStopped),
            "mariadbd is running",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::RecoveringPosition,
            9,
            Err(RequestError::ServerNotStopped),
            "the position is not recovered yet",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            9,
            Err(RequestError::FencedBy("alice".into())),
            "a coordinator relies on the data",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::Waiting,
            8,
            Err(other),
            "the member has more than the operator confirmed",
        ),
    ];
    check_all_rows(rows, |(transitions, phase, expected_seqno, expected, case)| {
        let effects = transitions.on_abandon_request(
            phase,
            &position_status,
            Some(position_at(expected_seqno)),
            AbandonOptions::default(),
        );
        assert_eq!(effects.map(|all| describe_effects(transitions.state, &all)), expected.map(str::to_owned), "{case}");
    });
}

#[test]
fn backup_is_installed_last_and_only_if_state_uuid_matches() {
    let (member_state, other) = (base_state(), Some(Uuid::from_u128(0xbac)));
    let all = "CopyStateIntoDatadir AbandonDatadir [data.epoch_id epoch_history origin.recorded_pid] InstallBackup";
    let rows = [
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            Some(STATE_UUID),
            Ok(all),
            "the state is reset while the member has no data",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::Waiting,
            Some(STATE_UUID),
            Err(FenceRefused::NotFenced.into()),
            "the fence has expired",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Stopping,
            Some(STATE_UUID),
            Err(RequestError::ServerNotStopped),
            "mariadbd is running",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            other,
            Err(RequestError::NoStagedBackup),
            "the staged data is from another restore",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            None,
            Err(RequestError::NoStagedBackup),
            "nothing is staged",
        ),
    ];
    check_all_rows(rows, |(transitions, phase, staged_state_uuid, expected, case)| {
        let to = InstallBackupParams {
            operation_id: OPERATION_ID,
            epoch_history: epoch_history(&[(1, 0), (2, 9)]),
            staged_state_uuid,
            last_logged_pid: Some(7),
        };
        let effects = transitions.on_install_backup_request(phase, to, String::new());
        assert_eq!(effects.map(|all| describe_effects(&member_state, &all)), expected.map(str::to_owned), "{case}");
    });
}

#[test]
fn data_is_abandoned_only_while_the_server_is_down() {
    let effects = [Effect::AbandonDatadir(Default::default()), Effect::RemoveFence];
    assert_eq!(effects.map(|effect| effect.requires_stopped_server()), [true, false]);
}
