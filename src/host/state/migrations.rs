//! Converts the state files of earlier releases. `spec/frozen` has a sample of each form.
//!
//! Format version 1 has an earlier form, which lacks some fields. Only builds that call themselves 0.9.0 wrote it.

use std::collections::BTreeMap;

use protocol::compatibility::{FileFormat, VersionedFile};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::state_file::StateFile;

const RELEASE_OF_EARLIER_FORM: &str = "0.9.0";

pub(super) const MEMBER_STATE_FORMAT: FileFormat = FileFormat { convert: convert_member_state, ..FileFormat::FIRST };
pub(super) const CONSISTENCY_RECORD_FORMAT: FileFormat = FileFormat { convert: convert_record, ..FileFormat::FIRST };
pub(super) const CONSISTENCY_STATUS_FORMAT: FileFormat =
    FileFormat { convert: convert_differences, ..FileFormat::FIRST };

/// The earlier form of the table `mariadb_galera.seeded`. Seeding reads it while that table is empty.
pub const SEED_FILE_RECORD: StateFile<SeedFileRecord> = StateFile::hint("seeded.json", FileFormat::FIRST);

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SeedFileRecord {
    digest: String,
    /// The scopes of each account's role.
    pub scopes: BTreeMap<String, Vec<String>>,
}

/// No epoch of the earlier form began after a failed DDL statement.
fn convert_member_state(file: &mut VersionedFile<Value>) {
    let defaults = [("failed_ddl_seqno", Value::Null)];
    for pointer in
        ["/epoch_history", "/bootstrap/progress/epoch_prepared/epoch", "/bootstrap/progress/epoch_started/epoch"]
    {
        add_missing_fields(file, pointer, &defaults);
    }
}

/// The next scan records the IDs of the members' data.
fn convert_record(file: &mut VersionedFile<Value>) {
    convert_differences(file);
    add_missing_fields(file, "", &[("data_ids", json!([])), ("own_data", Value::Null)]);
}

/// It is unknown which member was the writer when a difference arose, and whose columns differ.
fn convert_differences(file: &mut VersionedFile<Value>) {
    add_missing_fields(file, "/differences", &[("column_groups", json!([])), ("reference", Value::Null)]);
}

/// Adds `defaults` to the object at the JSON pointer, or to each object of the array there.
fn add_missing_fields(file: &mut VersionedFile<Value>, pointer: &str, defaults: &[(&str, Value)]) {
    if file.release != RELEASE_OF_EARLIER_FORM {
        return;
    }
    let objects = match file.content.pointer_mut(pointer) {
        Some(Value::Array(items)) => items.as_mut_slice(),
        Some(object) => std::slice::from_mut(object),
        None => return,
    };
    for fields in objects.iter_mut().filter_map(Value::as_object_mut) {
        for (name, default) in defaults {
            fields.entry(*name).or_insert_with(|| default.clone());
        }
    }
}
