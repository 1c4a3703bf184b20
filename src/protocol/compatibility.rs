//! How a release reads what another release wrote.
//!
//! Data is read *exactly*: an unknown field, a missing field or an unknown enum value is an error. A decision therefore
//! never rests on a default, and a save never drops a field. The one exception is the content of a field called
//! `monitoring`, which no proof depends on.
//!
//! Consecutive releases must not meet such an error, so a format is read one release before it is written.
//! `docs/development/formats.md` has the steps.

use std::ops::RangeInclusive;

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

/// The version of this release.
pub const RELEASE: &str = env!("CARGO_PKG_VERSION");

/// Returns the numbers of a release such as `0.10.1-dev`, by which releases are ordered.
pub fn release_numbers(release: &str) -> Vec<u32> {
    release.split(['.', '-']).map_while(|part| part.parse().ok()).collect()
}

/// Name of the field whose content is read tolerantly.
pub(crate) const TOLERANT_FIELD: &str = "monitoring";

/// A value that was deserialized from JSON with exactly the fields that `T` would serialize.
#[derive(Debug)]
pub struct Exact<T>(pub T);

impl<'de, T: Serialize + DeserializeOwned> Deserialize<'de> for Exact<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let received = Value::deserialize(deserializer)?;
        let value = T::deserialize(&received).map_err(Error::custom)?;
        match find_field_mismatch(&received, &serde_json::to_value(&value).map_err(Error::custom)?) {
            None => Ok(Exact(value)),
            Some((problem, path)) => Err(Error::custom(format_args!("{problem} field `{path}`"))),
        }
    }
}

/// Returns "unknown" or "missing", and the path of the first field that only one of the two values has.
fn find_field_mismatch(received: &Value, understood: &Value) -> Option<(&'static str, String)> {
    match (received, understood) {
        (Value::Object(received), Value::Object(understood)) => {
            if let Some(key) = received.keys().find(|key| !understood.contains_key(*key)) {
                return Some(("unknown", key.clone()));
            }
            understood.iter().filter(|(key, _)| *key != TOLERANT_FIELD).find_map(|(key, known)| {
                let Some(field) = received.get(key) else { return Some(("missing", key.clone())) };
                find_field_mismatch(field, known).map(|(problem, path)| (problem, format!("{key}.{path}")))
            })
        }
        (Value::Array(received), Value::Array(understood)) => {
            received.iter().zip(understood).find_map(|(item, known)| find_field_mismatch(item, known))
        }
        _ => None,
    }
}

/// Deserializes a monitoring field, and falls back to the default if this release does not understand the value.
pub fn or_default<'de, D: Deserializer<'de>, T: DeserializeOwned + Default>(deserializer: D) -> Result<T, D::Error> {
    Ok(T::deserialize(&Value::deserialize(deserializer)?).unwrap_or_default())
}

/// Data from another release that this one does not understand.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("release {RELEASE} does not understand what release {release} wrote ({detail})")]
pub struct UnknownFormat {
    /// The release that wrote the data.
    pub release: String,
    pub detail: String,
}

#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    #[error("it is corrupt: {0}")]
    Corrupt(serde_json::Error),
    #[error(transparent)]
    UnknownFormat(UnknownFormat),
}

/// The versions of one kind of persistent file.
#[derive(Debug, Clone)]
pub struct FileFormat {
    /// The version that this release writes. The previous release must be able to read it.
    pub written: u32,
    pub readable: RangeInclusive<u32>,
    /// Converts the content of a readable version to the form that the Rust type has in this release.
    pub convert: fn(&mut VersionedFile<Value>),
}

/// The outer form of every persistent JSON file. It can never change, because every release must find the version.
#[derive(Debug, Serialize, Deserialize)]
pub struct VersionedFile<T> {
    pub version: u32,
    /// The release that wrote the file.
    pub release: String,
    pub content: T,
}

impl FileFormat {
    /// A format that has had only one version.
    pub const FIRST: FileFormat = FileFormat { written: 1, readable: 1..=1, convert: |_| {} };

    pub fn wrap<T>(&self, content: T) -> VersionedFile<T> {
        VersionedFile { version: self.written, release: RELEASE.into(), content }
    }

    /// Parses a [`VersionedFile`] exactly. A release reads all that it or an earlier one wrote, so only the content of a
    /// later release can be unknown. Other content that cannot be parsed is corrupt.
    pub fn decode<T: Serialize + DeserializeOwned>(&self, json: &[u8]) -> Result<T, DecodeError> {
        let mut file: VersionedFile<Value> = serde_json::from_slice(json).map_err(DecodeError::Corrupt)?;
        if !self.readable.contains(&file.version) {
            let detail = format!("format version {} instead of {}", file.version, self.written);
            return Err(DecodeError::UnknownFormat(UnknownFormat { release: file.release, detail }));
        }
        (self.convert)(&mut file);
        let VersionedFile { release, content, .. } = file;
        match serde_json::from_value(content) {
            Ok(Exact(content)) => Ok(content),
            Err(error) if release_numbers(&release) <= release_numbers(RELEASE) => Err(DecodeError::Corrupt(error)),
            Err(error) => Err(DecodeError::UnknownFormat(UnknownFormat { release, detail: error.to_string() })),
        }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use serde_json::json;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Record {
        seqno: Option<u64>,
    }

    #[test]
    fn file_is_read_exactly_or_the_error_names_both_releases() {
        let rename = |file: &mut VersionedFile<Value>| {
            if file.version == 1 {
                file.content = json!({ "seqno": file.content["number"] });
            }
        };
        let format = FileFormat { written: 2, readable: 1..=2, convert: rename };
        let unknown = |detail| format!("release {RELEASE} does not understand what release 7.0.0 wrote ({detail})");
        let rows = [
            ((2, "7.0.0", json!({ "seqno": 5 })), Ok(Some(5))),
            ((2, "7.0.0", json!({ "seqno": null })), Ok(None)),
            ((1, "0.0.1", json!({ "number": 5 })), Ok(Some(5))),
            ((3, "7.0.0", json!({ "seqno": 5 })), Err(unknown("format version 3 instead of 2"))),
            ((2, "7.0.0", json!({ "seqno": 5, "torn": true })), Err(unknown("unknown field `torn`"))),
            ((2, "7.0.0", json!({})), Err(unknown("missing field `seqno`"))),
            ((2, RELEASE, json!({})), Err("it is corrupt: missing field `seqno`".into())),
            ((2, "0.9.0", json!({})), Err("it is corrupt: missing field `seqno`".into())),
        ];
        check_all_rows(rows, |((version, release, content), expected)| {
            let file = json!({ "version": version, "release": release, "content": content }).to_string();
            let decoded = format.decode::<Record>(file.as_bytes());
            assert_eq!(decoded.map(|record| record.seqno).map_err(|error| error.to_string()), expected);
        });
    }
}
