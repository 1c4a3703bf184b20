//! Tests for the member state's queries and updates.

use galera::table_test::check_all_rows;

use super::*;
use crate::compatibility::Exact;
use crate::fixtures::{
    self, epoch_history, gcomm_uuid, known_members, member, position_at, restore_record, running, state_with_epochs,
};
use crate::types::server_process::ProcessId;

#[test]
fn any_persisted_state_means_member_has_been_in_cluster() {
    let known = |change: fn(&mut MemberStateFields)| {
        let mut fields = MemberStateFields::default();
        change(&mut fields);
        fields.has_been_in_cluster()
    };
    assert!(!known(|_| {}), "a new disk");
    assert!(
        known(|r| r.integrity = StateIntegrity::Unreadable("torn".into())),
        "an unreadable state may have had a history"
    );
    assert!(known(|r| r.epoch_history = epoch_history(&[(1, 0)])));
    assert!(known(|r| r.data.durable_position = Some(position_at(7))));
}

// Covers: H13
#[test]
fn data_received_during_join_belongs_to_joined_epoch() {
    let id = |n| Some(Uuid::from_u128(n));
    let mut state = MemberState::from(MemberStateFields::default().with(|s| {
        s.epoch_history = epoch_history(&[(1, 0)]);
        s.data.epoch_id = id(1);
    }));
    state.record_join_start(Some(position_at(7)), &epoch_history(&[(1, 0), (2, 7)]), None, None);
    assert_eq!(state.epoch_id_at(position_at(7)), id(1), "nothing was received yet");
    assert_eq!(state.epoch_id_at(position_at(11)), id(2), "killed after catching up by IST");
    assert_eq!(state.epoch_history.epochs().len(), 2);
    state.record_join_start(Some(position_at(11)), &epoch_history(&[(1, 0), (2, 7)]), None, None);
    assert_eq!(state.epoch_id_at(position_at(11)), id(2), "a second join keeps the epoch");
    state.record_join_start(None, &epoch_history(&[(1, 0), (2, 7), (3, 20)]), None, None);
    assert_eq!(
        state.join.pending.as_ref().unwrap().start_position,
        Some(position_at(11)),
        "a transfer was interrupted"
    );
    assert_eq!(state.epoch_id_at(position_at(30)), id(3));
}

#[test]
fn torn_sst_marker_is_cleared_only_when_operator_accepts_it() {
    let torn = || -> MemberState {
        MemberStateFields::default().with(|s| s.data.unsynced_sst = Some(UnsyncedSst::PossiblyTorn)).into()
    };
    let next = || epoch_history(&[(1, 0)]).latest().cloned().unwrap();
    check_all_rows(
        [(true, None, "forced by an operator"), (false, Some(UnsyncedSst::PossiblyTorn), "proven bootstrap")],
        |(torn_data_accepted, sst, case)| {
            let mut state = torn();
            state.set_pending_epoch(next(), EpochHistory::default(), torn_data_accepted);
            assert_eq!(state.data.unsynced_sst, Some(UnsyncedSst::PossiblyTorn), "{case}: the epoch is still pending");
            state.commit_pending_epoch_in_view(None, None);
            assert_eq!(state.data.unsynced_sst, sst, "{case}");
        },
    );
}

#[test]
fn restarted_sst_records_current_boot_id() {
    let (first_boot, second_boot) = (Some(Uuid::from_u128(1)), Some(Uuid::from_u128(2)));
    let mut state = MemberState::default();
    state.record_join_start(None, &epoch_history(&[(1, 0)]), None, first_boot);
    state.record_sst_overwrite(first_boot.map(UnsyncedSst::InBoot));
    state.record_join_start(None, &epoch_history(&[(1, 0)]), None, second_boot);
    assert!(state.join.pending.as_ref().unwrap().overwritten_by_sst, "the old data is gone");
    state.record_sst_overwrite(second_boot.map(UnsyncedSst::InBoot));
    state.record_join_start(Some(position_at(9)), &epoch_history(&[(1, 0)]), None, second_boot);
    assert!(
        !state.join.pending.as_ref().unwrap().overwritten_by_sst,
        "the SST completed, and the join failed afterwards"
    );
    state.complete_join();
    assert_eq!(state.data.unsynced_sst, second_boot.map(UnsyncedSst::InBoot));
    state.record_sst_overwrite(first_boot.map(UnsyncedSst::InBoot));
    assert_eq!(
        state.data.unsynced_sst,
        second_boot.map(UnsyncedSst::InBoot),
        "an SST is not recorded without a pending join"
    );
    state.clear_unsynced_sst();
    assert_eq!(state.data.unsynced_sst, None);
}

// A checkpoint for one view proves nothing about the next view, even one of the same size.
// Covers: A12
#[test]
fn apply_checkpoint_is_recorded_only_for_the_queried_view() {
    let (queried, next) = (fixtures::saved_view(0, 7, &[0, 1, 2]), fixtures::saved_view(0, 9, &[0, 1, 3]));
    let (queried, next) = (queried.content().unwrap(), next.content().unwrap());
    for (current, caught_up) in [(queried, true), (next, false)] {
        let mut state = MemberState::from(MemberStateFields::default().with(|s| s.peers.unrecorded_member_left = true));
        let snapshot = SyncedMemberSnapshot {
            position: position_at(9),
            sst: None,
            view: Some(current.clone()),
            gcomm_uuid: None,
            pid: None,
            apply_checkpoint: Some(AppliedBeforeViewCheckpoint { view: queried.id(), position: position_at(7) }),
            members: Vec::new(),
            configured_members: Vec::new(),
            datadir_identity: None,
        };
        state.record_synced(epoch_history(&[(1, 0)]), snapshot);
        // The checkpoint keeps its own position (7), not the snapshot's (9).
        let claims =
            state.last_view.apply_checkpoint.map(|c| (c.view, c.position)) == Some((current.id(), position_at(7)));
        assert_eq!((claims, state.peers.unrecorded_member_left), (caught_up, !caught_up));
    }
}

// A position from `grastate.dat` is kept after the file is rewritten. Only reaching Synced can lower it.
#[test]
fn known_position_is_kept_when_disk_is_behind() {
    let mut state: MemberState =
        MemberStateFields::default().with(|s| s.data.durable_position = Some(position_at(30))).into();
    assert_eq!(state.known_position_ahead_of(position_at(35)), None);
    state.raise_durable_position(position_at(39));
    state.raise_durable_position(position_at(20));
    assert_eq!(
        (state.known_position_ahead_of(position_at(35)), state.known_position_ahead_of(position_at(39))),
        (Some(position_at(39)), None)
    );
}

// Covers: Q11
#[test]
fn joining_a_forked_history_replaces_own_epoch_history() {
    let id = |n| Some(Uuid::from_u128(n));
    for component in [vec![(1, 0), (3, 7)], vec![(1, 0)], vec![(1, 0), (3, 7), (4, 9)]] {
        let own = epoch_history(&[(1, 0), (2, 7)]);
        let mut state = MemberState::from(MemberStateFields::default().with(|s| {
            s.epoch_history = own;
            s.data.epoch_id = id(2);
        }));
        let component = epoch_history(&component);
        state.record_join_start(Some(position_at(7)), &component, None, None);
        assert_eq!((state.epoch_id_at(position_at(7)), &state.epoch_history), (id(1), &component));
        assert_eq!(state.epoch_id_at(position_at(8)), component.latest().map(|i| i.id));
    }
}

type StateChange = fn(&mut MemberState);

/// Returns the state of a member in epoch 1 after `change`.
fn state_after(change: impl FnOnce(&mut MemberState)) -> MemberState {
    let mut state = state_with_epochs(&[(1, 0)]);
    change(&mut state);
    state
}

fn saved_view(seq: u32, members: &[u32]) -> SavedView {
    fixtures::saved_view(0, seq, members).content().cloned().unwrap()
}

fn promoted_view(members: &[u32]) -> SavedView {
    SavedView { bootstrap: true, ..saved_view(7, members) }
}

fn position_with_other_state_uuid(seqno: u64) -> Position {
    Position::new(Uuid::from_u128(9), seqno).unwrap()
}

fn set_pending_join(state: &mut MemberState) {
    state.join.pending = Some(PendingJoin::default());
}

fn member_ids(members: &[u32]) -> Vec<MemberNameAndInstanceId> {
    members.iter().map(|n| MemberNameAndInstanceId { name: member(*n).name, instance_id: member(*n).id }).collect()
}

/// An intent for `mysql/1` to bootstrap the given epoch.
fn bootstrap_intent(epoch: u128) -> BootstrapIntent {
    BootstrapIntent { epoch_id: Uuid::from_u128(epoch), bootstrap_member: member_ids(&[1]).remove(0) }
}

/// Records Synced at seqno 9, with the given reachable members, view members and configured members.
fn sync_with_members(state: &mut MemberState, reachable: &[u32], in_view: &[u32], expected: &[u32]) {
    let (view, members) = (Some(saved_view(7, in_view)), member_ids(reachable));
    let configured_members = expected.iter().copied().map(member).collect();
    let (sst, gcomm_uuid, pid, apply_checkpoint, datadir_identity) = Default::default();
    let snapshot = SyncedMemberSnapshot {
        position: position_at(9),
        sst,
        view,
        gcomm_uuid,
        pid,
        apply_checkpoint,
        members,
        configured_members,
        datadir_identity,
    };
    state.record_synced(epoch_history(&[(1, 0)]), snapshot);
}

#[test]
fn datadir_counts_as_replaced_only_if_state_dir_is_unchanged() {
    let rows =
        [(1, 1, false, "untouched"), (2, 1, true, "replaced data files"), (2, 2, false, "the whole disk was copied")];
    check_all_rows(rows, |(data_file_id, state_dir_id, replaced, case)| {
        assert_eq!(
            DatadirIdentity { data_file_id: 1, state_dir_id: 1 }
                .is_replaced_by(DatadirIdentity { data_file_id, state_dir_id }),
            replaced,
            "{case}"
        );
    });
}

#[test]
fn pending_join_explains_any_view_except_a_first_single_member_view() {
    let process = running(0, 9).process.unwrap();
    let mut state = state_after(set_pending_join);
    state.set_started_process(process.id());
    let rows = [
        (saved_view(1, &[0]), false, "manual bootstrap"),
        (saved_view(1, &[0, 1]), true, "first view with another member"),
        (saved_view(3, &[0]), true, "the others left"),
    ];
    check_all_rows(rows, |(view, known, case)| {
        assert_eq!(state.knows_origin_of_current_view(Some(&process), Some(&view), None), known, "{case}")
    });
}

#[test]
fn any_recorded_origin_explains_a_saved_view() {
    let rows: [(StateChange, &[u32], bool, &str); 8] = [
        (|_| (), &[0, 1], false, "no evidence"),
        (|m| m.record_upcoming_server_start(true), &[0], true, "bootstrapped by the supervisor"),
        (set_pending_join, &[0, 1], true, "joined by the supervisor"),
        (set_pending_join, &[0], false, "a join cannot explain a single-member view"),
        (|m| m.origin.recorded_view = Some(saved_view(7, &[0]).id()), &[0], true, "the view was recorded"),
        (|m| m.origin.recorded_gcomm_uuid = Some(gcomm_uuid(0)), &[0], true, "recorded on the same group connection"),
        (|m| m.origin.recorded_gcomm_uuid = Some(gcomm_uuid(5)), &[0], false, "recorded on another group connection"),
        (|m| m.record_primary_view(saved_view(6, &[0])), &[0], true, "no connection has been recorded yet"),
    ];
    check_all_rows(rows, |(before, members, known, case)| {
        assert_eq!(state_after(before).knows_origin_of_saved_view(&saved_view(7, members)), known, "{case}")
    });
}

#[test]
fn join_start_position_counts_as_known_position() {
    let rows = [
        (position_at(12), position_at(12), "the join started from a later position"),
        (position_at(5), position_at(9), "the join started from an earlier position"),
        (position_with_other_state_uuid(12), position_at(9), "another state UUID"),
    ];
    check_all_rows(rows, |(from, highest, case)| {
        let mut state = state_after(|m| m.set_durable_position(position_at(9)));
        state.record_join_start(Some(from), &epoch_history(&[(1, 0)]), None, None);
        assert_eq!(state.highest_known_position(), Some(highest), "{case}");
    });
}

#[test]
fn clean_shutdown_never_lowers_durable_position() {
    let rows: [(StateChange, _, _, _); 4] = [
        (|_| (), position_at(12), position_at(12), "a later position"),
        (|_| (), position_at(5), position_at(9), "the member never caught up"),
        (
            |_| (),
            position_with_other_state_uuid(5),
            position_with_other_state_uuid(5),
            "another state UUID replaces the position",
        ),
        (set_pending_join, position_at(12), position_at(9), "data from a pending join does not count"),
    ];
    check_all_rows(rows, |(before, position, last, case)| {
        let mut state = state_after(before);
        state.set_durable_position(position_at(9));
        state.record_clean_shutdown(CleanShutdown { position, was_last_member: false });
        assert_eq!((state.data.durable_position, state.last_view.last_to_leave_position), (Some(last), None), "{case}");
    });
}

#[test]
fn joined_view_is_recorded_only_after_a_join() {
    let rows: [(StateChange, _, _, _); 5] = [
        (set_pending_join, saved_view(7, &[0, 1]), true, "entered by a join"),
        (set_pending_join, saved_view(7, &[0]), false, "alone in the view"),
        (set_pending_join, promoted_view(&[0, 1]), false, "manual promotion"),
        (|_| (), saved_view(7, &[0, 1]), false, "no pending join"),
        (|m| m.record_bootstrap_intent(bootstrap_intent(2)), saved_view(8, &[0, 1]), false, "an intent is not a join"),
    ];
    check_all_rows(rows, |(before, view, known, case)| {
        let mut state = state_after(before);
        state.record_joined_view(&view);
        assert_eq!(state.origin.recorded_gcomm_uuid.is_some(), known, "{case}");
    });
}

/// Returns the JSON pointer of each object in `value`, paired with each of its keys.
fn object_keys(value: &serde_json::Value, pointer: &str) -> Vec<(String, String)> {
    let descend = |key: &str, child| object_keys(child, &format!("{pointer}/{key}"));
    match value {
        serde_json::Value::Object(fields) => fields
            .iter()
            .flat_map(|(key, child)| [(pointer.to_owned(), key.clone())].into_iter().chain(descend(key, child)))
            .collect(),
        serde_json::Value::Array(items) => {
            (0..).zip(items).flat_map(|(i, item)| descend(&format!("{i}"), item)).collect()
        }
        _ => Vec::new(),
    }
}

#[test]
fn missing_or_unknown_field_is_an_error() {
    let state = state_after(|m| {
        sync_with_members(m, &[0, 1], &[0, 1], &[0, 1]);
        set_pending_join(m);
        m.record_bootstrap_intent(bootstrap_intent(2));
        let mut epoch = epoch_history(&[(2, 9)]).latest().cloned().unwrap();
        epoch.restore = Some(restore_record("monday", &[position_at(9)]));
        m.set_pending_epoch(epoch, epoch_history(&[(1, 0)]), false);
        m.mark_diverged(None);
    });
    let complete = serde_json::to_value(&state).unwrap();
    check_all_rows(object_keys(&complete, ""), |(pointer, key)| {
        let mut incomplete = complete.clone();
        incomplete.pointer_mut(&pointer).unwrap().as_object_mut().unwrap().remove(&key);
        assert!(serde_json::from_value::<Exact<MemberState>>(incomplete).is_err(), "{pointer}/{key}");
    });
    let mut newer = complete;
    newer["data"]["added_later"] = true.into();
    assert!(serde_json::from_value::<Exact<MemberState>>(newer).is_err());
}

#[test]
fn sync_drops_a_durable_position_that_the_cluster_lacks() {
    let rows = [
        (position_at(5), Some(position_at(5)), "9 may not be on disk yet"),
        (position_at(12), None, "commits that the cluster lacks were discarded"),
        (position_with_other_state_uuid(5), None, "another state UUID"),
    ];
    check_all_rows(rows, |(before, last, case)| {
        let mut state = state_after(|m| m.set_durable_position(before));
        sync_with_members(&mut state, &[0], &[0], &[0]);
        assert_eq!(state.data.durable_position, last, "{case}");
    });
}

#[test]
fn sole_member_flag_holds_until_another_member_joins() {
    let rows = [
        (false, vec![0], vec![0], vec![0], true, "a cluster of one"),
        (false, vec![0], vec![0], vec![0, 1], false, "the other member is only down"),
        (true, vec![0], vec![0], vec![0, 1], true, "scaled up, and no member has joined yet"),
        (true, vec![0], vec![0, 1], vec![0, 1], false, "a member is in the view but was not polled"),
        (true, vec![0, 1], vec![0], vec![0, 1], false, "a member joined but is not in gvwstate.dat yet"),
    ];
    check_all_rows(rows, |(before, seen, in_view, expected, single_node, case)| {
        let mut state = state_after(|m| m.peers.is_sole_member = before);
        sync_with_members(&mut state, &seen, &in_view, &expected);
        assert_eq!(state.peers.is_sole_member, single_node, "{case}");
        state.record_primary_view(saved_view(8, &[0, 1]));
        assert!(!state.peers.is_sole_member, "{case}: a larger view clears the flag");
    });
}

#[test]
fn member_becomes_sole_member_once_all_peers_are_deleted() {
    let rows = [
        (vec![(1, true), (2, true)], vec![0, 1, 2], true, "both announced their deletion"),
        (vec![(1, false), (2, false)], vec![0, 3, 4], true, "both left, and were then removed from the deployment"),
        (vec![(1, true), (2, false)], vec![0, 1, 2], false, "one is only stopped"),
        (vec![(1, true)], vec![0, 3, 4], false, "one was removed without leaving"),
    ];
    check_all_rows(rows, |(departures, configured, is_sole, case)| {
        let mut state = state_after(|m| m.peers.known_members = known_members(&[0, 1, 2]));
        departures.into_iter().for_each(|(n, deleted)| state.record_peer_departure(&member(n).name, deleted));
        sync_with_members(&mut state, &[0], &[0], &configured);
        assert_eq!(state.peers.is_sole_member, is_sole, "{case}");
    });
}

#[test]
fn deleted_peer_counts_again_after_it_rejoins() {
    let mut state = state_after(|m| m.peers.known_members = known_members(&[0, 1]));
    state.record_peer_departure("mysql/1", true);
    sync_with_members(&mut state, &[0, 1], &[0, 1], &[0, 1]);
    assert_eq!(state.peers.known_members, known_members(&[0, 1]));
}

#[test]
fn sync_keeps_absent_members_and_clears_bootstrap_blockers() {
    let mut state = state_after(|m| m.peers.known_members = known_members(&[0, 1, 2, 3]));
    ["mysql/1", "mysql/2", "mysql/2"].into_iter().for_each(|name| state.record_peer_departure(name, false));
    state.mark_inconsistent();
    state.mark_diverged(Some(position_at(5)));
    sync_with_members(&mut state, &[0, 1], &[0, 1], &[0, 1, 2]);
    assert_eq!(state.peers.gracefully_departed, ["mysql/2"], "mysql/1 is back");
    assert_eq!(state.peers.known_members, known_members(&[0, 1, 2]), "mysql/3 was removed from the deployment");
    assert_eq!((state.data.inconsistency, state.data.divergence), (None, None));
}

#[test]
fn member_that_leaves_before_being_recorded_is_flagged() {
    let rows: [(&[u32], &[u32], bool, &str); 3] = [
        (&[0, 1], &[0, 1], true, "an unknown member joined and left"),
        (&[0, 1, 2], &[0, 1], false, "the departed member is known"),
        (&[0, 1], &[0, 1, 2], false, "the member is still in the view"),
    ];
    check_all_rows(rows, |(known, next_members, lost, case)| {
        let mut state = state_after(|m| m.peers.known_members = known_members(known));
        [saved_view(7, &[0, 1, 2]), saved_view(8, next_members), saved_view(9, next_members)]
            .into_iter()
            .for_each(|view| state.record_primary_view(view));
        assert_eq!(state.peers.unrecorded_member_left, lost, "{case}");
    });
    let mut state = state_after(|m| m.peers.known_members = known_members(&[0, 1, 2]));
    sync_with_members(&mut state, &[0, 1], &[0, 1], &[0, 1, 2, 3]);
    [saved_view(8, &[0, 1, 3]), saved_view(9, &[0, 1])].into_iter().for_each(|view| state.record_primary_view(view));
    assert!(state.peers.unrecorded_member_left, "the new member is not mistaken for a known absent one");
}

#[test]
fn cluster_facts_survive_abandon_and_rebuild() {
    let (epoch_history, bootstrap_intents, last_known_members) =
        (epoch_history(&[(1, 0)]), vec![bootstrap_intent(2)], known_members(&[0, 1]));
    let cluster_fields = MemberStateFields::default().with(|s| {
        s.epoch_history = epoch_history;
        s.bootstrap.intents = bootstrap_intents;
        s.peers.known_members = last_known_members;
    });
    let history_fields = cluster_fields.clone().with(|s| {
        s.data.epoch_id = Some(Uuid::from_u128(1));
        s.data.durable_position = Some(position_at(9));
        s.origin.started_process = Some(ProcessId { pid: 9, start_ticks: 1 });
        s.origin.recorded_pid = Some(9);
        s.origin.recorded_view = Some(saved_view(6, &[0]).id());
        s.origin.recorded_gcomm_uuid = Some(gcomm_uuid(0));
        s.data.unsynced_sst = Some(UnsyncedSst::PossiblyTorn);
        s.origin.unrecorded_bootstrap_view = Some(saved_view(7, &[0]).id());
        s.peers.unrecorded_member_left = true;
    });
    let mut all = MemberState(history_fields.clone().with(|s| {
        s.last_view.last_to_leave_position = Some(position_at(9));
        s.data.identity = Some(DatadirIdentity { data_file_id: 1, state_dir_id: 2 });
        s.peers.is_sole_member = true;
    }));
    assert_eq!(
        *MemberState::rebuild(Some(&all)),
        history_fields.with(|s| (s.last_view.left_gracefully, s.integrity) = (true, StateIntegrity::Rebuilt)),
        "a rebuilt state does not claim to be the last to leave"
    );
    assert_eq!(MemberState::rebuild(None).integrity, StateIntegrity::EpochHistoryLost);
    all.reset_local_data_fields();
    assert_eq!(*all, cluster_fields, "the facts about the cluster are kept");
}

#[test]
fn only_the_repair_source_of_a_join_survives_abandoning_the_data() {
    let mut state = state_after(set_pending_join);
    state.set_repair_source(Some("mysql/1"));
    state.reset_local_data_fields();
    assert_eq!(state.join, JoinState { pending: None, repair_source: Some("mysql/1".into()) });
}

#[test]
fn flagged_view_is_explained_only_by_the_supervisors_own_pc_recovery() {
    let recovering = |m: &mut MemberState| m.record_upcoming_server_start(true);
    let rows: [(StateChange, &[u32], bool, &str); 4] = [
        (recovering, &[0, 1], true, "PC recovery of the last view"),
        (recovering, &[0], false, "a part of the last view was promoted manually"),
        (recovering, &[0, 1, 2], false, "another view was promoted manually"),
        (|_| (), &[0, 1], false, "the supervisor started nothing"),
    ];
    check_all_rows(rows, |(before, members, known, case)| {
        let (mut state, view, process) = (state_after(before), promoted_view(members), running(0, 9).process.unwrap());
        state.last_view.view = Some(saved_view(6, &[0, 1]));
        state.set_started_process(process.id());
        assert_eq!(state.knows_origin_of_current_view(Some(&process), Some(&view), None), known, "{case}");
        state.record_primary_view(view);
        assert_eq!(state.origin.unrecorded_bootstrap_view.is_none(), known, "{case}");
    });
}

#[test]
fn last_view_explains_the_same_connection_until_one_is_recorded() {
    let (state, view) = (state_after(|m| m.record_primary_view(saved_view(6, &[0, 1]))), saved_view(7, &[0, 1]));
    let is_known = |n| state.knows_origin_of_current_view(None, Some(&view), Some(gcomm_uuid(n)));
    assert_eq!([is_known(0), is_known(5)], [true, false]);
}

#[test]
fn newer_intent_for_a_member_replaces_the_older_one() {
    let mut state = state_after(|m| m.record_bootstrap_intent(bootstrap_intent(2)));
    state.record_bootstrap_intent(bootstrap_intent(3));
    assert_eq!(state.bootstrap.intents, [bootstrap_intent(3)]);
}

#[test]
fn view_is_recorded_as_own_only_after_a_start_that_explains_it() {
    let rows = [(true, false, true), (false, false, false), (true, true, false)];
    check_all_rows(rows, |(is_started, is_pc_bootstrap, is_recorded)| {
        let mut view = fixtures::saved_view(0, 77, &[0]).content().cloned().unwrap();
        view.bootstrap = is_pc_bootstrap;
        let mut state = state_with_epochs(&[(1, 0)]);
        state.bootstrap.progress = BootstrapProgress::new(None, is_started);
        state.record_view_of_own_start(&view);
        assert_eq!(state.origin.recorded_view == Some(view.id()), is_recorded, "{is_started} {is_pc_bootstrap}");
    });
}
