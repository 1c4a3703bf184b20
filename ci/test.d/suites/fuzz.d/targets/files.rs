//! Fuzzes the parsers for files that can be corrupt or truncated: Galera's files, the member's state files, and the
//! status output of HAProxy and MariaDB.

#![no_main]

use std::collections::BTreeMap;
use std::time::Duration;

use proxy::haproxy_state;
use fuzz::{assert_json_round_trip, disk, lossy_text, mutate, split_input};
use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::timestamp::{Timestamp, format_duration_ms};
use galera::uuid::Uuid;
use galera::wsrep::WsrepStatus;
use galera::wsrep_recover::{RecoveredPosition, parse_recovered_position};
use galera::gcache::parse_gcache_state_uuid;
use host::state::bosh_delete_intent::BoshDeleteIntent;
use host::clock::BootInstant;
use host::config::MemberPaths;
use host::mariadbd::datadir::DataDir;
use host::state::journal::Journal;
use host::state::state_store::StateStore;
use libfuzzer_sys::{Corpus, fuzz_mutator, fuzz_target};

const KINDS: &[&str] = &[
    "grastate",
    "gvwstate",
    "recover",
    "gcache",
    "uuid",
    "position",
    "timestamp",
    "member_state",
    "fence",
    "maintenance",
    "outcome",
    "journal",
    "next_state",
    "haproxy",
    "status",
];

fuzz_mutator!(|data: &mut [u8], size: usize, max_size: usize, seed: u32| {
    mutate::mutate(data, size, max_size, seed, KINDS)
});

fuzz_target!(|data: &[u8]| -> Corpus {
    let Some((kind, content)) = split_input(data) else { return Corpus::Reject };
    match kind {
        "grastate" => check_grastate(content),
        "gvwstate" => check_gvwstate(&lossy_text(content)),
        "recover" => check_wsrep_recover(&lossy_text(content)),
        "gcache" => drop(parse_gcache_state_uuid(content)),
        "uuid" => drop(lossy_text(content).parse().map(|uuid: Uuid| assert_eq!(Ok(uuid), uuid.to_string().parse()))),
        "position" => drop(lossy_text(content).parse().map(check_position)),
        "timestamp" => check_timestamp(&lossy_text(content)),
        "member_state" => check_member_state(content),
        "fence" => check_fence(content),
        "maintenance" => check_maintenance(content),
        "outcome" => check_outcome(content),
        "journal" => check_journal(content),
        "next_state" => check_next_state(content),
        "haproxy" => check_haproxy(&lossy_text(content)),
        "status" => check_wsrep_status(content),
        _ => return Corpus::Reject,
    }
    Corpus::Keep
});

fn check_position(position: Position) {
    assert_eq!(Ok(position), position.to_string().parse());
    assert!(!position.state_uuid().is_nil());
}

/// Checks the parser, and that setting `safe_to_bootstrap` in the file changes no other field.
fn check_grastate(content: &[u8]) {
    if let Ok(state) = Grastate::parse(&lossy_text(content)) {
        assert_eq!(Grastate::parse(&state.render()), Ok(state.clone()));
        assert_json_round_trip(&state);
        if state.has_valid_safe_to_bootstrap() {
            check_position(state.clean_shutdown_position().expect("safe_to_bootstrap implies a position"));
        }
    }
    disk::write_file("grastate.dat", content);
    let datadir = DataDir::new(disk::scratch_dir());
    let before = datadir.inspect().grastate;
    if datadir.set_safe_to_bootstrap().is_ok() {
        let (before, after) = (before.content().cloned(), datadir.inspect().grastate.content().cloned());
        assert_eq!(after, before.map(|before| Grastate { safe_to_bootstrap: true, ..before }));
    }
    disk::remove_file("grastate.dat");
}

fn check_gvwstate(text: &str) {
    if let Ok(view) = SavedView::parse(text) {
        assert!(view.contains_member(view.my_uuid) && !view.my_uuid.is_nil() && view.is_same_view(&view));
        let _ = (view.id(), view.is_local_member_view_representative());
        assert_json_round_trip(&view);
    }
}

fn check_wsrep_recover(text: &str) {
    if let Some(RecoveredPosition::Known(position)) = parse_recovered_position(text) {
        check_position(position);
    }
}

fn check_timestamp(text: &str) {
    /// The latest timestamp with a four-digit year.
    const MAX: Timestamp = Timestamp(253_402_300_799_000);
    if let Some(timestamp) = Timestamp::parse(text).filter(|timestamp| *timestamp <= MAX) {
        assert_eq!(Timestamp::parse(&timestamp.to_rfc3339()), Some(timestamp));
        let _ = (
            timestamp.to_string(),
            timestamp.time_of_day(),
            format_duration_ms(timestamp.0),
            timestamp.saturating_sub(Duration::MAX),
        );
    }
    if let Some((timestamp, rest)) = Timestamp::parse_log_prefix(text) {
        assert!(text.ends_with(rest));
        let _ = timestamp.to_string();
    }
}

/// A readable state must survive a save and load. A corrupt state file must never be overwritten.
fn check_member_state(content: &[u8]) {
    disk::write_file("member-state.json", content);
    let store = StateStore::in_dir(disk::scratch_dir());
    let state = store.load_member_state();
    assert_json_round_trip(&state);
    if state.read_error().is_none() {
        let _ = (
            state.highest_known_position(),
            state.has_been_in_cluster(),
            state.has_reliable_epoch_history(),
            state.epoch_history_with_pending(),
        );
        store.save_member_state(&state).expect("save");
        assert_eq!(store.load_member_state(), state);
        assert_eq!(store.load_previous_member_state(), Some(state));
    } else {
        assert!(store.save_member_state(&state).is_err());
    }
    disk::remove_file("member-state.json");
    disk::remove_file("member-state.json.previous");
}

fn check_fence(content: &[u8]) {
    disk::write_file("fence.json", content);
    let (store, now) = (StateStore::in_dir(disk::scratch_dir()), BootInstant::now());
    if let Ok(Some(fence)) = store.load_active_fence(&now) {
        store.save_fence(&fence, now.clone()).expect("save");
        assert_eq!(store.load_active_fence(&now).ok().flatten(), Some(fence));
    }
    disk::remove_file("fence.json");
}

fn check_maintenance(content: &[u8]) {
    disk::write_file("maintenance.json", content);
    let store = StateStore::in_dir(disk::scratch_dir());
    let local = store.load_maintenance(1_800_000_000, &fuzz::cluster::topology(3));
    for record in local.records.iter() {
        let _ = (
            record.to_string(),
            record.validation_error(local.read_at_unix_secs),
            record.is_expired(local.read_at_unix_secs),
        );
    }
    assert_eq!(local.records.clone().merged_with(&local.records), local.records);
    if local.read_error.is_none() {
        store.save_maintenance(&local.records).expect("save");
        assert_eq!(store.load_maintenance(local.read_at_unix_secs, &fuzz::cluster::topology(3)), local);
    }
    disk::remove_file("maintenance.json");
}

fn check_outcome(content: &[u8]) {
    disk::write_file("outcome.json", content);
    let store = StateStore::in_dir(disk::scratch_dir());
    if let Some(outcome) = store.load_last_operation_outcome() {
        store.save_last_operation_outcome(&outcome).expect("save");
        assert_eq!(store.load_last_operation_outcome(), Some(outcome));
    }
    disk::remove_file("outcome.json");
}

fn check_journal(content: &[u8]) {
    disk::write_file("journal.jsonl", content);
    let journal = Journal::in_dir(disk::scratch_dir());
    let _ = (
        journal.crash_history(Timestamp(1_800_000_000_000)),
        journal.crash_history(Timestamp(0)),
        journal.last_shutdown_duration(),
    );
    disk::remove_file("journal.jsonl");
}

fn check_next_state(content: &[u8]) {
    disk::write_file("next-state.json", content);
    let dir = disk::scratch_dir().to_owned();
    let paths = MemberPaths {
        state_dir: dir.clone(),
        run_dir: dir.clone(),
        log_dir: dir.clone(),
        tmp_dir: dir.clone(),
        seed_file: dir,
        private_files: Vec::new(),
        persistent_disk: None,
    };
    let saved = BoshDeleteIntent::load_saved(&paths);
    let _ = saved.leave_intent();
    saved.save_for_drain(&paths).expect("save");
    assert_eq!(BoshDeleteIntent::load_saved(&paths), saved);
    BoshDeleteIntent::remove_saved(&paths);
}

fn check_haproxy(statistics: &str) {
    let _ = haproxy_state::parse_haproxy_state(statistics);
}

/// The input is the result of `SHOW GLOBAL STATUS` as a JSON object.
fn check_wsrep_status(content: &[u8]) {
    let Ok(rows) = serde_json::from_slice::<BTreeMap<String, String>>(content) else { return };
    if let Some(wsrep) = WsrepStatus::from_rows(&rows, false) {
        let _ =
            (wsrep.data_member_count(), wsrep.is_address_list_current(), wsrep.local_state_number(), wsrep.position());
        assert_ne!(wsrep.is_same_view(&wsrep), Some(false));
        assert_json_round_trip(&wsrep);
    }
}
