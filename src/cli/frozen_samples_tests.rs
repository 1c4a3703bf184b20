//! Reads the samples in `spec/frozen/RELEASE` of everything that a release stores or sends to another release. The
//! `backup` crate reads the samples of its own formats.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use agent::last_known_good::LAST_KNOWN_GOOD;
use consistency::schedule::{ALTERED_FILE, CHECKPOINT_FILE, SCHEDULE_FILE};
use host::agent_api::routes::*;
use host::state::consistency_file::{CONSISTENCY_RECORD, CONSISTENCY_STATUS};
use host::state::migrations::SEED_FILE_RECORD;
use host::state::state_file::StateFile;
use host::state::state_store as store;
use protocol::compatibility::Exact;
use protocol::frozen_samples::{SampleReader, assert_samples_are_read_exactly, frozen_releases, is_earlier_form};
use protocol::rules::eviction::ViewMembership;
use protocol::types::arbitrator::ArbitratorStatus;
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::Observation;
use report::member::ReportChunk;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

fn message<T: Serialize + DeserializeOwned>(name: &str) -> (String, SampleReader) {
    let read = |sample: &Value| {
        let Exact(message) = serde_json::from_value::<Exact<T>>(sample.clone()).map_err(|error| error.to_string())?;
        Ok(serde_json::to_value(message).unwrap())
    };
    (format!("messages/{name}.jsonl"), Box::new(read))
}

fn state_file<T: Serialize + DeserializeOwned + 'static>(file: StateFile<T>) -> (String, SampleReader) {
    let (name, dir) = (format!("state/{}l", file.name), tempfile::tempdir().unwrap());
    let read = move |sample: &Value| {
        fs::write(dir.path().join(file.name), sample.to_string()).unwrap();
        let content = file.load(dir.path()).map_err(|error| format!("{error:#}"))?;
        Ok(serde_json::to_value(file.format.wrap(content)).unwrap())
    };
    (name, Box::new(read))
}

#[test]
fn state_files_and_messages_of_every_release_are_read_exactly() {
    let readers = BTreeMap::from([
        state_file(store::MEMBER_STATE),
        state_file(store::FENCE),
        state_file(store::MAINTENANCE),
        state_file(store::OUTCOME),
        state_file(CONSISTENCY_RECORD),
        state_file(CONSISTENCY_STATUS),
        state_file(SEED_FILE_RECORD),
        state_file(LAST_KNOWN_GOOD),
        state_file(SCHEDULE_FILE),
        state_file(ALTERED_FILE),
        state_file(CHECKPOINT_FILE),
        message::<Observation>("observation"),
        message::<ArbitratorStatus>("arbitrator"),
        message::<WriterStatusResponse>("writer"),
        message::<LocalMaintenanceRecords>("maintenance"),
        message::<ViewMembership>("prepare-eviction"),
        message::<ReplicationCheckResponse>("write-check"),
        message::<ReportChunk>("report"),
        message::<AcceptedResponse>("accepted"),
        message::<ErrorResponse>("error"),
        message::<FenceBody>("post-fence"),
        message::<UnfenceBody>("post-unfence"),
        message::<StartBody>("post-start"),
        message::<StopBody>("post-stop"),
        message::<BootstrapIntentBody>("post-bootstrap-intent"),
        message::<PeerDepartedBody>("post-departed"),
        message::<EvictionBody>("post-evict"),
        message::<DrainClientsBody>("post-drain-clients"),
        message::<ReplicationCheckBody>("post-write-check"),
        message::<MaintenanceUpdateBody>("post-maintenance"),
        message::<MaintenanceOverrideBody>("post-maintenance-override"),
    ]);
    assert_samples_are_read_exactly(&readers);

    let dirs =
        frozen_releases().into_iter().flat_map(|release| ["state", "messages"].map(|dir| (dir, release.join(dir))));
    let files = dirs.flat_map(|(dir, path)| {
        fs::read_dir(path)
            .into_iter()
            .flatten()
            .map(move |file| format!("{dir}/{}", file.unwrap().file_name().display()))
    });
    assert_eq!(files.collect::<BTreeSet<_>>(), readers.into_keys().collect());
}

#[test]
fn monitoring_that_is_not_understood_spoils_nothing_else() {
    let release = frozen_releases().into_iter().find(|dir| !is_earlier_form(dir)).unwrap();
    let samples = fs::read_to_string(release.join("messages/observation.jsonl")).unwrap();
    let sample: Value = serde_json::from_str(samples.lines().next().unwrap()).unwrap();
    let (_, read) = message::<Observation>("observation");
    let original = read(&sample).unwrap();
    for field in sample["monitoring"].as_object().unwrap().keys().chain([&"new_field".to_owned()]) {
        let mut changed = sample.clone();
        changed["monitoring"][field] = json!([{ "type": "new_value" }]);
        let mut understood = read(&changed).unwrap();
        if let Some(value) = understood["monitoring"].get_mut(field) {
            *value = original["monitoring"][field].clone();
        }
        assert_eq!(understood, original, "{field}");
    }
}

#[test]
fn samples_of_both_forms_of_version_1_are_present() {
    let names: Vec<_> = frozen_releases().iter().map(|dir| dir.file_name().unwrap().to_owned()).collect();
    assert_eq!(names[..2], ["0.9.0-56a33488", "0.9.0"]);
}
