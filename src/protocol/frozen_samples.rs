//! Checks for the samples in `spec/frozen`, which are shared by the tests of several crates.

#![allow(clippy::disallowed_methods, clippy::unwrap_used, clippy::panic, clippy::indexing_slicing)]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::compatibility::{TOLERANT_FIELD, release_numbers};

/// Parses a sample as the release does, and returns what the release would write for it, or the error.
pub type SampleReader = Box<dyn Fn(&Value) -> Result<Value, String>>;

/// Returns the directory of each release's samples, oldest first.
pub fn frozen_releases() -> Vec<PathBuf> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../spec/frozen");
    let entries = std::fs::read_dir(root).unwrap().map(|entry| entry.unwrap().path());
    let mut releases: Vec<PathBuf> = entries.filter(|path| path.is_dir()).collect();
    releases.sort_by_key(|dir| (release_numbers(&dir.file_name().unwrap().to_string_lossy()), !is_earlier_form(dir)));
    releases
}

/// Returns whether the samples in `dir` are from a commit before its release, as in `0.9.0-56a33488`. Only what such a
/// commit stored must be read, because no release runs beside it.
pub fn is_earlier_form(dir: &Path) -> bool {
    dir.file_name().unwrap().to_string_lossy().contains('-')
}

/// Takes a reader for each JSON Lines file, by its path below a release's directory. Asserts that:
///
/// - every sample is read, and written back unchanged unless this release writes another version of the file. An earlier
///   form may gain fields;
/// - a sample with one more field is refused;
/// - every enum value that a reader accepts occurs in a sample, so that none can be renamed unnoticed.
pub fn assert_samples_are_read_exactly(readers: &BTreeMap<String, SampleReader>) {
    // For each enum, identified by its values, the ones that no sample has used so far.
    let mut unused_values: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, read) in readers {
        let mut samples = Vec::new();
        for dir in frozen_releases().into_iter().filter(|dir| dir.join(name).exists()) {
            if !(is_earlier_form(&dir) && name.starts_with("messages/")) {
                let text = std::fs::read_to_string(dir.join(name)).unwrap();
                let parse = |line| (serde_json::from_str::<Value>(line).unwrap(), is_earlier_form(&dir));
                samples.extend(text.lines().map(parse));
            }
        }
        assert!(!samples.is_empty(), "{name} has no sample");
        for (sample, may_gain_fields) in samples {
            let written = read(&sample).unwrap_or_else(|error| panic!("{name}: {error}"));
            let is_file = sample.get("release").is_some();
            let root = if is_file { "/content" } else { "" };
            if written.get("version") == sample.get("version") {
                let mut written = without_monitoring(&written, root);
                if may_gain_fields {
                    remove_added_fields(&mut written, sample.pointer(root).unwrap());
                }
                assert_eq!(written, without_monitoring(&sample, root), "{name}");
            }
            for pointer in strict_pointers(&sample, root) {
                let Some((changed, used_value)) = with_unknown_name(&sample, &pointer) else { continue };
                let error = read(&changed).err();
                assert!(error.is_some() || sample.pointer(&pointer).unwrap().is_string(), "{name}: {pointer}");
                let Some(values) = error.as_deref().and_then(expected_enum_values) else { continue };
                let all = || values.split('`').skip(1).step_by(2).map(str::to_owned).collect();
                unused_values.entry(values.to_owned()).or_insert_with(all).remove(&used_value);
            }
        }
    }
    assert!(!unused_values.is_empty(), "serde's message for an unknown variant has changed");
    unused_values.retain(|_, unused| !unused.is_empty());
    assert!(unused_values.is_empty(), "add samples for these enum values: {unused_values:#?}");
}

const UNKNOWN_NAME: &str = "?";

fn expected_enum_values(error: &str) -> Option<&str> {
    let (_, values) = error.split_once(&format!("unknown variant `{UNKNOWN_NAME}`, expected "))?;
    values.get(..=values.rfind('`')?)
}

fn without_monitoring(sample: &Value, root: &str) -> Value {
    let mut content = sample.pointer(root).unwrap().clone();
    content.as_object_mut().map(|fields| fields.remove(TOLERANT_FIELD));
    content
}

fn remove_added_fields(written: &mut Value, sample: &Value) {
    match (written, sample) {
        (Value::Object(written), Value::Object(sample)) => {
            written.retain(|key, _| sample.contains_key(key));
            written.iter_mut().for_each(|(key, field)| remove_added_fields(field, &sample[key]));
        }
        (Value::Array(written), Value::Array(sample)) => {
            written.iter_mut().zip(sample).for_each(|(item, sample)| remove_added_fields(item, sample));
        }
        _ => {}
    }
}

/// Returns `pointer` and the JSON pointers of all values below it that are read exactly.
fn strict_pointers(sample: &Value, pointer: &str) -> Vec<String> {
    let children: Vec<String> = match sample.pointer(pointer).unwrap() {
        Value::Object(fields) => fields.keys().filter(|key| *key != TOLERANT_FIELD).cloned().collect(),
        Value::Array(items) => (0..items.len()).map(|index| index.to_string()).collect(),
        _ => Vec::new(),
    };
    let below = children.into_iter().flat_map(|child| strict_pointers(sample, &format!("{pointer}/{child}")));
    below.chain([pointer.to_owned()]).collect()
}

/// Replaces the string at `pointer` with an unknown one, or gives the object there an unknown field. Also returns the
/// name that was replaced, if any.
fn with_unknown_name(sample: &Value, pointer: &str) -> Option<(Value, String)> {
    let mut changed = sample.clone();
    let used_value = match changed.pointer_mut(pointer).unwrap() {
        Value::String(text) => std::mem::replace(text, UNKNOWN_NAME.into()),
        // Serde writes an enum value that has content as an object with one field.
        Value::Object(fields) if fields.len() == 1 && fields.keys().all(|key| key != "type") => {
            let key = fields.keys().next().cloned().unwrap();
            *fields = [(UNKNOWN_NAME.to_owned(), json!(0))].into_iter().collect();
            key
        }
        Value::Object(fields) => {
            fields.insert(UNKNOWN_NAME.into(), json!(0));
            String::new()
        }
        _ => return None,
    };
    Some((changed, used_value))
}
