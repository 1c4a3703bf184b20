//! The power may go between any two effects, so their order is part of each rule.

use galera::table_test::check_all_rows;

use super::replace_data::InstallBackupParams;
use super::requests::{RequestContext, RequestError};
use super::stop::{PreShutdownSnapshot, RemainingComponent, ServerExit};
use super::synced::{EpochHistoryUnresolved, ManualBootstrapEvidence};
use super::*;
use crate::fixtures;
use crate::fixtures::*;
use crate::maintenance::ActiveMaintenance;
use crate::rules::bootstrap::prove_first_deploy;
use crate::rules::join::JoinRefused;
use crate::rules::position::LastRunEvidence;
use crate::rules::primary_origin::{ManualBootstrapSign, OriginUnknown, PrimaryOrigin};
use crate::rules::startup::{NewerPrimaryMembers, NonPrimaryDecision, StartDecision};
use crate::state::{CleanShutdown, MemberId, PendingJoin, SyncedSnapshot};
use crate::supervisor::running::startup_watchdog::AbortReason;
use crate::types::fence::{BootstrapRequest, FenceRefused};
use crate::types::joint_view::{JointBootstrap, JointViewMember};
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
    modified(base_state(), |m| m.pending_join = Some(PendingJoin::default()))
}

/// It is to begin [`NEW_EPOCH`], and Galera was asked to, or not yet.
fn pending_epoch_state(started: bool) -> MemberState {
    modified(base_state(), |m| {
        (m.pending_epoch, m.bootstrap_or_pc_recovery_started) =
            (Some(m.epoch_history.next_epoch(NEW_EPOCH, STATE_UUID, 9, "mysql/0")), started)
    })
}

/// It was started to begin [`NEW_EPOCH`] together with another one.
fn joint_participant_state() -> MemberState {
    let joint =
        Some(JointBootstrap { operation_id: OPERATION_ID, decided_at: String::new(), view_members: Vec::new() });
    let bootstrap_member = MemberId { name: "mysql/1".into(), instance_id: String::new() };
    modified(base_state(), |m| {
        m.prepare_joint_bootstrap_start(&BootstrapIntent {
            epoch_id: NEW_EPOCH,
            bootstrap_member,
            promoted_gcomm_uuid: None,
            epoch_history: EpochHistory::default(),
            joint_bootstrap: joint,
        })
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
    RequestContext {
        operation_id: OPERATION_ID,
        phase,
        server_running,
        is_non_primary: server_running,
        position_status,
        awaiting_joint_view: false,
        blocking_maintenance: None,
    }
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
    let (proof, excluded, epochs, joint) = Default::default();
    BootstrapRequest {
        epoch_id: NEW_EPOCH,
        expected_position: expect.map(position_at),
        proof,
        forced,
        excluded,
        epochs,
        joint_bootstrap: joint,
    }
}

fn joint_bootstrap_intent() -> BootstrapIntent {
    let participants = [0, 1].map(|n| JointViewMember { member: member(n).name, gcomm_uuid: gcomm_uuid(n) }).to_vec();
    let joint =
        Some(JointBootstrap { operation_id: OPERATION_ID, decided_at: "dawn".into(), view_members: participants });
    let bootstrap_member = MemberId { name: member(1).name, instance_id: member(1).id };
    BootstrapIntent {
        epoch_id: NEW_EPOCH,
        bootstrap_member,
        promoted_gcomm_uuid: None,
        epoch_history: epoch_history(&[(1, 0), (2, 9)]),
        joint_bootstrap: joint,
    }
}

fn inspection(change: impl FnOnce(&mut DatadirInspection)) -> DatadirInspection {
    let (position_status, suspicion, last_run) =
        (down_member(0, 9).position_status, DataSuspicion::None, LastRunEvidence::default());
    let (unrecorded_bootstrap, joint_view_unused, tables_without_files, fingerprint) = Default::default();
    modified(
        DatadirInspection {
            position_status,
            suspicion,
            last_run,
            unrecorded_bootstrap,
            joint_view_unused,
            tables_without_files,
            fingerprint,
        },
        change,
    )
}

/// The effects by their names; a write to the memory as the fields that it changes, in brackets.
fn describe_effects(before: &MemberState, effects: &[Effect]) -> String {
    let name = |value: &dyn std::fmt::Debug| format!("{value:?}").split(['(', ' ']).next().unwrap().to_owned();
    let mut current = serde_json::to_value(before).unwrap();
    let describe = |effect: &Effect| match effect {
        Effect::SaveState(member_state) => {
            let old = std::mem::replace(&mut current, serde_json::to_value(member_state).unwrap());
            let fields = current.as_object().unwrap().keys().map(String::as_str);
            let mut changed: Vec<_> = fields.filter(|field| old[*field] != current[*field]).collect();
            changed.sort_unstable();
            format!("[{}]", changed.join(" "))
        }
        Effect::StartServer(options) => format!("Start({:?})", options.mode),
        other => name(other),
    };
    effects.iter().map(describe).collect::<Vec<_>>().join(" ")
}

/// What is remembered after all of them.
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
    let none = StartInputs::default();
    let data = StartInputs { position: Some(position), ..none };
    let crashed = StartInputs {
        saved_view: Some(&view),
        regressed_from: Some(position_at(12)),
        datadir_fingerprint: Some(DatadirFingerprint(1)),
        ..data
    };
    let restore = StartDecision::PcRecovery { members: Vec::new(), use_new_uuids: false };
    let ahead = JoinRefused::AheadOfCluster { position, extra_commits: 2, diverged_at: 7 };
    // With whether it does the same while it is held; otherwise it does nothing then.
    #[rustfmt::skip]
    let rows = [
        (join_decision(JoinAllowed::NoData), none, true, "[joining] WithdrawClaim SetViewAside Start(Join)", "it claims nothing"),
        (join_decision(JoinAllowed::Behind { position }), crashed, true, "[joining last_position last_view] ConfirmHistory SetViewAside Start(Join)", "what the files told outlives them"),
        (join_decision(JoinAllowed::NoEpochHistory { position }), data, true, "Tell SetDataAside", "no join over what the cluster may lack"),
        (StartDecision::JoinJointBootstrap(Box::new(joint_bootstrap_intent())), data, true, "[announced joining] ConfirmHistory SetViewAside OfferView Start(RestoreView)", "the old view is kept before the new one is there"),
        (restore.clone(), crashed, false, "[begun last_position last_view] ConfirmHistory RestoreView Start(RestoreView)", "or the view would pass for one made by hand"),
        (StartDecision::FirstDeploy(first_deploy_proof()), none, false, "Tell [begun founding] WithdrawClaim SetViewAside Start(Bootstrap)", "so that it may be tried again"),
        (StartDecision::FirstDeploy(first_deploy_proof()), data, false, "Tell [begun founding] ConfirmHistory AllowBootstrap SetViewAside Start(Bootstrap)", "it is tried again"),
        (StartDecision::Coordinate(first_deploy_proof()), data, false, "Lead", "nothing begins before all are held"),
        (StartDecision::RefuseJoin(ahead), data, true, "[passed_at superseded]", "the cluster will reach the same numbers"),
        (StartDecision::RefuseJoin(JoinRefused::StateUuidMismatch { position, cluster_state_uuid: NEW_EPOCH }), data, true, "[superseded]", "it is not the one to go on from"),
        (StartDecision::RefuseJoin(JoinRefused::ClusterStateUuidUnknown), data, true, "", "nothing was learnt"),
    ];
    check_all_rows(rows, |(decision, inputs, also_when_fenced, expected, case)| {
        let effects_of = |transitions: Transitions| {
            describe_effects(&member_state, &transitions.on_start_decision(&decision, &inputs, &[]))
        };
        assert_eq!(effects_of(unfenced(&member_state)), expected, "{case}");
        assert_eq!(
            effects_of(fenced(&member_state, false)),
            if also_when_fenced { expected } else { "" },
            "{case}: held"
        );
        assert_eq!(decision.starts_server(), expected.contains("Start") || expected.contains("SetDataAside"), "{case}");
    });
    assert_eq!(
        start_options(&unfenced(&member_state).on_start_decision(&restore, &crashed, &[])).datadir_fingerprint,
        crashed.datadir_fingerprint,
        "it may turn into a join"
    );
}

#[test]
fn joiner_names_donors_when_some_are_unsuitable() {
    let donor = |n| primary_member(n, 9, &[1, 2]);
    let lacking = donor(2).with(|observation| observation.missing_tables = vec!["a.b".into()]);
    let rows = [
        (reachable(donor(2)), "", "any"),
        (unreachable_peer(2), "mysql/1,", "first who is seen"),
        (reachable(lacking), "mysql/1", "only who is whole"),
    ];
    check_all_rows(rows, |(other, donors, case)| {
        let effects = unfenced(&base_state()).on_start_decision(
            &join_decision(JoinAllowed::NoData),
            &StartInputs::default(),
            &[reachable(donor(1)), other],
        );
        assert_eq!(start_options(&effects).donors.join(","), donors, "{case}");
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
        effects_of(NonPrimaryDecision::Restart(NewerPrimaryMembers(Vec::new())))[..],
        [Effect::StopServer(StopReason::Aborted(_))]
    ));
}

#[test]
fn start_without_a_new_epoch_is_pc_recovery() {
    let started = || modified(base_state(), |m| m.prepare_server_start(true));
    let all =
        [started(), base_state(), pending_epoch_state(true), modified(started(), MemberState::begin_first_bootstrap)];
    assert_eq!(all.map(|member_state| member_state.is_pc_recovery_in_progress()), [true, false, false, false]);
}

#[test]
// The hold first: no restart does it twice. The intent before the flag: or it would pass for the last one to leave.
fn start_request_is_consumed_before_any_other_effect() {
    use crate::types::fence::RequestedStartMode::Bootstrap;
    use crate::types::fence::RequestedStartMode::Join;
    use crate::types::fence::RequestedStartMode::Promote;
    let (member_state, nine, bound) =
        (base_state(), down_member(0, 9).position_status, down_member(0, 9).with_upper_bound_only().position_status);
    let torn = PositionStatus::unknown(UnknownPositionReason::SstNotSynced, "");
    let (waiting, running) = (
        |position_status| request_context(SupervisorPhase::Fenced, position_status),
        || request_context(SupervisorPhase::Serving, &nine),
    );
    let (proven, forced) = (|at| Some(bootstrap_request(at, false)), |at| Some(bootstrap_request(at, true)));
    let joint = Some(BootstrapRequest {
        joint_bootstrap: joint_bootstrap_intent().joint_bootstrap,
        ..bootstrap_request(Some(9), false)
    });
    let unexpected_position = |expect, position_status: &PositionStatus| {
        Err(RequestError::UnexpectedPosition(expect, position_status.clone().into()))
    };
    let notice = ActiveMaintenance::On(maintenance_on_record(MaintenanceScope::Cluster, 1));
    let alone = "KeepHold Tell [beginning] ConfirmHistory AllowBootstrap SetViewAside [begun] Start(Bootstrap)";
    #[rustfmt::skip]
    let rows = [
        (Join, waiting(&nine), None, Ok("KeepHold DecideAnew"), "it judges the join itself"),
        (Join, running(), None, Ok(""), "it is on its way"),
        (Join, RequestContext { operation_id: NEW_EPOCH, ..running() }, None, Err(FenceRefused::NotFenced.into()), "another order"),
        (Join, RequestContext { blocking_maintenance: Some(notice.clone()), ..waiting(&nine) }, None, Err(RequestError::BlockedByMaintenance(notice.into())), "hands off"),
        (Bootstrap, waiting(&nine), proven(Some(9)), Ok(alone), "as proven"),
        (Bootstrap, waiting(&nine), joint, Ok("KeepHold Tell [beginning] ConfirmHistory AllowBootstrap SetViewAside OfferView [begun] Start(RestoreView)"), "with others"),
        (Bootstrap, running(), proven(Some(9)), Err(RequestError::WrongPhase), "it runs"),
        (Bootstrap, waiting(&nine), None, Err(RequestError::MissingBootstrapRequest), "on no grounds"),
        (Bootstrap, waiting(&nine), proven(Some(8)), unexpected_position(Some(position_at(8)), &nine), "the proof is outdated"),
        (Bootstrap, waiting(&bound), proven(Some(9)), unexpected_position(Some(position_at(9)), &bound), "a bound proves nothing"),
        (Bootstrap, waiting(&bound), forced(Some(9)), Ok(alone), "a person may go on from it"),
        (Bootstrap, waiting(&torn), proven(None), unexpected_position(None, &torn), "no position, no proof"),
        (Bootstrap, waiting(&torn), forced(None), Ok("KeepHold Tell [as_it_is beginning] ForgetHistory SetViewAside [begun] Start(Bootstrap)"), "a person takes it as it is"),
        (Promote, running(), proven(Some(9)), Ok("KeepHold Tell [beginning begun] Promote"), "it may be primary at once"),
        (Promote, RequestContext { is_non_primary: false, ..running() }, proven(Some(9)), Err(RequestError::PromotionRequiresNonPrimary), "its quorum is back"),
    ];
    check_all_rows(rows, |(start, context, request, expected, case)| {
        let effects = fenced(&member_state, false).on_start_request(
            &context,
            start,
            request.as_ref(),
            &StartInputs::default(),
            epoch_stamp().created_at,
        );
        assert_eq!(
            effects.clone().map(|effects| describe_effects(&member_state, &effects)),
            expected.map(str::to_owned),
            "{case}"
        );
        if let (Ok(effects), Some(request)) = (effects, request) {
            assert_eq!(effects[0], Effect::SaveFence(fence(true, true)), "{case}");
            assert_eq!(
                final_state(&effects).pending_epoch.as_ref().unwrap().created_at,
                request.joint_bootstrap.map_or(epoch_stamp().created_at, |all| all.decided_at),
                "{case}"
            );
        }
    });
}

#[test]
fn stop_request_first_revokes_permission_to_start() {
    let nine = down_member(0, 9).position_status;
    let context = |phase, awaiting_joint_view| RequestContext { awaiting_joint_view, ..request_context(phase, &nine) };
    let (save_fence, stop) =
        (|| Effect::SaveFence(fence(false, true)), Effect::StopServer(StopReason::FenceOwnerRequest("alice".into())));
    let rows = [
        (context(SupervisorPhase::Serving, false), false, Ok(vec![save_fence(), stop]), "or it would start again"),
        (context(SupervisorPhase::Fenced, false), true, Ok(vec![save_fence()]), "nothing runs"),
        (
            context(SupervisorPhase::Starting, true),
            true,
            Ok(vec![Effect::StopServer(StopReason::AbortJointBootstrap)]),
            "it has found nobody",
        ),
        (context(SupervisorPhase::Stopping, true), true, Ok(vec![]), "asked twice"),
        (
            context(SupervisorPhase::Starting, false),
            true,
            Err(RequestError::JointViewAlreadyFormed),
            "it may serve by now",
        ),
        (
            RequestContext { operation_id: NEW_EPOCH, ..context(SupervisorPhase::Serving, false) },
            false,
            Err(FenceRefused::NotFenced.into()),
            "another order",
        ),
    ];
    check_all_rows(rows, |(context, only_if_non_primary, expected, case)| {
        assert_eq!(fenced(&base_state(), true).on_stop_request(&context, only_if_non_primary), expected, "{case}");
    });
}

#[test]
fn unreadable_state_rejects_intents_and_is_overwritten_only_by_rebuild() {
    let torn = MemberState::unreadable("torn".into());
    assert_eq!(
        final_state(
            &fenced(&base_state(), false).on_bootstrap_intent(OPERATION_ID, &joint_bootstrap_intent()).unwrap()
        )
        .bootstrap_intents,
        [joint_bootstrap_intent()]
    );
    assert_eq!(
        fenced(&torn, false).on_bootstrap_intent(OPERATION_ID, &joint_bootstrap_intent()),
        Err(RequestError::StateUnreadable("torn".into()))
    );
    assert!(unfenced(&torn).update_state(MemberState::record_graceful_leave).is_empty());
    assert_eq!(
        describe_effects(&torn, &unfenced(&torn).rebuild_state_if_unreadable()),
        "[damaged left past_lost] Tell"
    );
    assert!(unfenced(&base_state()).rebuild_state_if_unreadable().is_empty());
}

#[test]
fn state_transfer_progress_is_persisted_during_startup() {
    let (quiet, alone, pair) = (JoinSample::default(), saved_view(&[0]), saved_view(&[0, 1]));
    let within = |view| JoinSample { saved_view: Some(view), ..quiet };
    let participant = || modified(joining_state(), |m| m.prepare_joint_bootstrap_start(&joint_bootstrap_intent()));
    let requests_transfer =
        Some(PcRecoveryBaseline { start_position: Some(position_at(9)), datadir_fingerprint: None });
    let rows = [
        (joining_state(), quiet, "", "nothing new, nothing written"),
        (
            base_state(),
            JoinSample { transfer_after_pc_recovery: requests_transfer, ..quiet },
            "[joining]",
            "a restore turns into a join",
        ),
        (joining_state(), JoinSample { sst_boot_id: BOOT_ID, ..quiet }, "[copied joining]", "its data is written over"),
        (joining_state(), JoinSample { is_ist: true, ..quiet }, "[joining]", "its data stays"),
        (joining_state(), within(&pair), "[explained_as]", "it is taken in"),
        (participant(), within(&alone), "", "nobody has taken it in"),
        (
            modified(participant(), |m| m.last_recorded_gcomm_uuid = Some(gcomm_uuid(0))),
            within(&pair),
            "",
            "once for a connection",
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
        (base_state(), WsrepLocalState::Inconsistent, false, "[voted_out]", "no file tells that later"),
        (pending_epoch_state(true), WsrepLocalState::Initialized, false, "", "nothing has come of it yet"),
        (
            pending_epoch_state(true),
            WsrepLocalState::Synced,
            true,
            "[beginning explained incarnation last_view lineage]",
            "it began",
        ),
        (pending_epoch_state(false), WsrepLocalState::Synced, true, "[last_view]", "primary, but not by its order"),
        (joining_state(), WsrepLocalState::Joining, true, "[last_view]", "its state is yet to come"),
        (
            joining_state(),
            WsrepLocalState::Joined,
            true,
            "[joining last_view]",
            "what it commits now is no broken transfer",
        ),
    ];
    check_all_rows(rows, |(member_state, local_state, is_primary, expected, case)| {
        let snapshot =
            ServerSnapshot { local_state, is_primary, gcomm_uuid: None, saved_view: Some(&view), sst_boot_id: None };
        assert_eq!(describe_effects(&member_state, &unfenced(&member_state).on_probe(&snapshot)), expected, "{case}");
    });
    assert!(
        final_state(&unfenced(&pending_epoch_state(true)).on_promotion_ended(None)).epoch_history.contains(NEW_EPOCH),
        "it may have been primary unseen"
    );
}

#[test]
fn position_recovery_findings_are_persisted() {
    let in_view = || modified(base_state(), |m| m.record_primary_view(saved_view(&[0, 1])));
    let clean = || inspection(|f| f.position_status = down_member(0, 9).stopped_cleanly().position_status);
    let first = |f: &mut DatadirInspection| (f.last_run.bootstrapped, f.last_run.pid) = (true, Some(7));
    let manual = || inspection(|f| f.unrecorded_bootstrap = Some(Some(position_at(5))));
    let rows = [
        (in_view(), clean(), false, "[left]", "stopped behind its back: the others may have gone on"),
        (in_view(), clean(), true, "", "it still has its view"),
        (in_view(), inspection(|_| ()), false, "", "it crashed"),
        (
            modified(in_view(), |m| m.prepare_server_start(true)),
            clean(),
            false,
            "[begun]",
            "a restore was given up from here",
        ),
        (
            base_state(),
            inspection(|f| f.suspicion = DataSuspicion::Inconsistent),
            false,
            "[voted_out]",
            "the log goes with the VM",
        ),
        (
            joining_state(),
            inspection(|f| f.last_run.has_sst_leftovers = true),
            false,
            "[copied joining]",
            "a copy broke off",
        ),
        (joining_state(), inspection(|f| f.last_run.received_sst = true), false, "[copied joining]", "a copy came"),
        (
            joining_state(),
            inspection(|f| f.fingerprint = Some(DatadirFingerprint(1))),
            false,
            "[joining]",
            "the look touched its files",
        ),
        (
            pending_epoch_state(true),
            inspection(|_| ()),
            false,
            "[beginning begun incarnation lineage]",
            "it may have been primary",
        ),
        (
            pending_epoch_state(true),
            inspection(|f| f.joint_view_unused = true),
            false,
            "[beginning begun] KeepHold",
            "over before a retry",
        ),
        (base_state(), inspection(first), false, "[accounted]", "the next life may be lost from the log"),
        (base_state(), inspection(|f| f.last_run.pid = Some(7)), false, "", "it began nothing"),
        (joint_participant_state(), inspection(|_| ()), false, "", "it may have been in that view"),
        (
            joint_participant_state(),
            inspection(|f| f.joint_view_unused = true),
            false,
            "[announced] KeepHold",
            "it was not",
        ),
        (
            joint_participant_state(),
            inspection(|f| f.last_run.bootstrap_unrecorded = true),
            false,
            "[announced]",
            "somebody began it under that name",
        ),
        (
            joining_state(),
            manual(),
            false,
            "Tell [incarnation joining lineage]",
            "what it has did not come by the join",
        ),
        (in_view(), manual(), true, "Tell [explained explained_as incarnation lineage]", "begun by hand"),
        (
            modified(in_view(), |m| m.last_recorded_view = Some(saved_view(&[0, 1]).id())),
            manual(),
            true,
            "",
            "that is known",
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
    assert_eq!(
        recover(inspection(|f| f.joint_view_unused = true)),
        [Effect::SaveFence(fence(false, false))],
        "it may begin once more"
    );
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
    let (leave, aborted) = (StopReason::Leave(String::new()), StopReason::Aborted(AbortReason::Disconnected));
    let (member_state, view) = (base_state(), saved_view(&[0, 1]));
    let rows = [
        (&leave, true, Some((Primary, 1)), ("[last_view left]", RemainingComponent::Empty, false), "the last one"),
        (
            &leave,
            true,
            Some((Primary, 2)),
            ("[last_view left]", RemainingComponent::Primary, false),
            "the other one goes on",
        ),
        (&leave, true, None, ("[last_view left]", RemainingComponent::NoQuorum, false), "it may"),
        (&leave, true, Some((NonPrimary, 1)), ("[last_view]", RemainingComponent::NoQuorum, true), "it is waited for"),
        (
            &aborted,
            true,
            Some((NonPrimary, 1)),
            ("[last_view]", RemainingComponent::NoQuorum, false),
            "its view led nowhere",
        ),
        (&leave, false, None, ("", RemainingComponent::NoQuorum, false), "it is killed, and its files stay"),
    ];
    check_all_rows(rows, |(reason, sql_was_open, status_and_size, expected, case)| {
        let end = unfenced(&member_state).plan_shutdown(&PreShutdownSnapshot {
            reason: reason,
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
        (joining_state(), saved_view(&[0, 1]), StopReason::Aborted(AbortReason::Disconnected));
    let crashed = ServerExit {
        stop_reason: None,
        start_mode: StartMode::PcRecovery,
        sst_boot_id: None,
        rejected_as_ahead: false,
        clean_shutdown: None,
        saved_view: Some(&view),
    };
    let (aborted, joint_aborted) = (
        ServerExit { stop_reason: Some(&abort), ..crashed },
        ServerExit { stop_reason: Some(&StopReason::AbortJointBootstrap), ..crashed },
    );
    let clean_shutdown = Some(CleanShutdown { position: position_at(9), was_last_member: false, exited_cleanly: true });
    let rows = [
        (crashed, "", "its view is tried again"),
        (ServerExit { rejected_as_ahead: true, ..crashed }, "[joining]", "no transfer broke off: its data counts"),
        (
            ServerExit { clean_shutdown, ..joint_aborted },
            "KeepHold [ended_at]",
            "no second start, even if the disk is full then",
        ),
        (aborted, "[last_view] SetViewAside", "it still knows that it was in that view"),
        (ServerExit { start_mode: StartMode::Adopted, ..aborted }, "", "the view was not tried from here"),
        (ServerExit { saved_view: None, ..aborted }, "", "one that was only offered stays"),
    ];
    check_all_rows(rows, |(end, expected, case)| {
        assert_eq!(describe_effects(&member_state, &fenced(&member_state, true).on_exit(&end)), expected, "{case}")
    });
    assert_eq!(
        fenced(&member_state, true).on_exit(&joint_aborted),
        [Effect::SaveFence(fence(false, true))],
        "it may have begun"
    );
}

/// It settles at 9, in a component of three whose group is called "apart".
fn sync_with_origin(member_state: &MemberState, origin: &PrimaryOrigin) -> Result<Vec<Effect>, EpochHistoryUnresolved> {
    let (sst_boot_id, view, gcomm_uuid, apply_checkpoint, members, expected_instance_ids, datadir_identity) =
        Default::default();
    let (position, pid) = (position_at(9), Some(9));
    let snapshot = SyncedSnapshot {
        position,
        sst_boot_id,
        view,
        gcomm_uuid,
        pid,
        apply_checkpoint,
        members,
        expected_instance_ids,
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
        (PrimaryOrigin::KnownLocally(longer()), Ok((longer(), false)), "the others know more"),
        (PrimaryOrigin::KnownLocally(branch()), Err(EpochHistoryUnresolved::Forked), "nobody chooses between two"),
        (PrimaryOrigin::KnownToPeers(longer()), Ok((longer(), false)), "put there by hand, and nothing is lost"),
        (PrimaryOrigin::KnownToPeers(branch()), Ok((branch(), true)), "told before its own is gone"),
        (
            PrimaryOrigin::Unknown(OriginUnknown::NotAllReachable),
            Err(EpochHistoryUnresolved::OriginUnknown(OriginUnknown::NotAllReachable)),
            "no guess",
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
            modified(MemberState::default(), MemberState::begin_first_bootstrap),
            no_history(),
            (STATE_UUID, "FirstDeploy".to_owned(), None),
            "the very first",
        ),
        (
            MemberState::default(),
            no_history(),
            (STATE_UUID, UnprovenEpochOrigin::AdoptedRunningCluster(position_at(9), 3).to_string(), None),
            "one id on all",
        ),
        (
            MemberState::rebuild(None),
            no_history(),
            (NEW_EPOCH, UnprovenEpochOrigin::EpochHistoryLost.to_string(), None),
            "not the first one",
        ),
        (
            base_state(),
            PrimaryOrigin::ManualBootstrap(sign),
            (NEW_EPOCH, UnprovenEpochOrigin::ManualBootstrap(sign).to_string(), Some("apart")),
            "by hand",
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
    let in_pc_recovery = |member_state| modified(member_state, |m: &mut MemberState| m.prepare_server_start(true));
    let sst_boot_id = || in_pc_recovery(modified(joining_state(), |m| m.record_sst_overwrite(BOOT_ID)));
    let rows = [
        (base_state(), false, false, "it was not started for that"),
        (in_pc_recovery(base_state()), true, true, "it was, and is behind"),
        (sst_boot_id(), true, false, "that a copy writes stays known"),
        (sst_boot_id(), false, true, "that was an earlier one"),
    ];
    check_all_rows(rows, |(member_state, requests_transfer, expected, case)| {
        assert_eq!(
            unfenced(&member_state).pc_recovery_baseline_on_adopt(None, requests_transfer).is_some(),
            expected,
            "{case}"
        )
    });
    assert_eq!(
        describe_effects(
            &joint_participant_state(),
            &unfenced(&joint_participant_state()).on_bootstrap_server_adopted()
        ),
        "[announced]"
    );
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
            Ok("GiveUpData [incarnation]"),
            "of the cluster it still knows",
        ),
        (unfenced(&torn), SupervisorPhase::Waiting, 9, Ok("GiveUpData [damaged]"), "what that told of is over"),
        (unfenced(&inconsistent), SupervisorPhase::Serving, 9, Ok("Stop"), "it takes part in nothing, and ends first"),
        (
            unfenced(&inconsistent),
            SupervisorPhase::Waiting,
            9,
            Ok("GiveUpData [incarnation voted_out]"),
            "and is asked again",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::Serving,
            9,
            Err(RequestError::ServerNotStopped),
            "a server runs on it",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::RecoveringPosition,
            9,
            Err(RequestError::ServerNotStopped),
            "nobody has looked at it",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            9,
            Err(RequestError::FencedBy("alice".into())),
            "a recovery counts on it",
        ),
        (unfenced(&member_state), SupervisorPhase::Waiting, 8, Err(other), "it has more than the person saw"),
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
    let all = "CopyMemoryToData GiveUpData [accounted incarnation lineage] TakeRestored";
    let rows = [
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            Some(STATE_UUID),
            Ok(all),
            "without data it begins nothing",
        ),
        (
            unfenced(&member_state),
            SupervisorPhase::Waiting,
            Some(STATE_UUID),
            Err(FenceRefused::NotFenced.into()),
            "the hold has ended",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Stopping,
            Some(STATE_UUID),
            Err(RequestError::ServerNotStopped),
            "a server runs on its data",
        ),
        (
            fenced(&member_state, false),
            SupervisorPhase::Fenced,
            other,
            Err(RequestError::NoStagedBackup),
            "it is of another run",
        ),
        (fenced(&member_state, false), SupervisorPhase::Fenced, None, Err(RequestError::NoStagedBackup), "it is gone"),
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
fn only_state_is_written_under_an_externally_started_server() {
    assert!(
        Effect::AbandonDatadir(AbandonOptions::default()).requires_stopped_server()
            && !Effect::SaveState(Box::default()).requires_stopped_server()
    );
}
