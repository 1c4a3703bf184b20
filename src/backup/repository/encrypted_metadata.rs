//! Keeps the names of databases and tables out of the readable part of the repository's JSON files.
//!
//! The field `encrypted` holds the whole file as an age message in Base64. Beside it is a copy without names, with which
//! a member that has no private key can still schedule, archive and prune. Release 0.9.0 reads only that copy.

use std::io::{self, Read};

use anyhow::Result;
use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use protocol::compatibility::FileFormat;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::repository::encryption::EncryptionKeys;
use crate::repository::manifest::{BackupManifest, ReplayFailure, VerificationRecord, VerificationResult};

/// Stands for names, and for error messages, which can quote names and rows.
const PLACEHOLDER: &str = "(encrypted)";

/// The content of a JSON file in the repository.
pub(super) trait Metadata: Serialize + Clone {
    /// Removes all that comes from the users' databases.
    fn redact(&mut self);
}

impl Metadata for BackupManifest {
    fn redact(&mut self) {
        redact_names(&mut self.databases);
        redact_names(&mut self.non_innodb_tables);
        self.table_checksums.clear();
    }
}

impl Metadata for VerificationRecord {
    fn redact(&mut self) {
        match &mut self.result {
            VerificationResult::Passed { broken_tables, .. } => redact_names(broken_tables),
            VerificationResult::Corrupt { reason } => *reason = PLACEHOLDER.into(),
        }
        if let Some(ReplayFailure::Transaction { reason, .. } | ReplayFailure::Segment { reason, .. }) =
            self.replay.as_mut().and_then(|replay| replay.failure.as_mut())
        {
            *reason = PLACEHOLDER.into();
        }
    }
}

/// Leaves an empty list empty, because readers conclude from it that the cluster had no such database or table.
fn redact_names(names: &mut Vec<String>) {
    if !names.is_empty() {
        *names = vec![PLACEHOLDER.into()];
    }
}

#[derive(Serialize, Deserialize)]
struct MetadataFile<T> {
    #[serde(flatten)]
    readable: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    encrypted: Option<String>,
}

/// Returns the file to store for `content`.
pub(super) fn encrypt_metadata(
    keys: &EncryptionKeys,
    format: &FileFormat,
    content: &impl Metadata,
) -> Result<impl Serialize> {
    let mut file = MetadataFile { readable: format.wrap(content.clone()), encrypted: None };
    if keys.is_encryption_enabled() {
        let mut message = Vec::new();
        keys.encrypt(&mut message, |writer| Ok(serde_json::to_writer(writer, &file.readable)?))?;
        file.encrypted = Some(BASE64_STANDARD.encode(message));
        file.readable.content.redact();
    }
    Ok(file)
}

/// Returns the JSON that a stored file has encrypted, or the file itself if it has none or no private key matches.
pub(super) fn decrypt_metadata(keys: &EncryptionKeys, stored: Vec<u8>) -> io::Result<Vec<u8>> {
    let Ok(MetadataFile::<Value> { encrypted: Some(base64), .. }) = serde_json::from_slice(&stored) else {
        return Ok(stored);
    };
    let decrypt = || -> Result<Vec<u8>> {
        let mut message = io::Cursor::new(BASE64_STANDARD.decode(base64)?);
        let Some(mut reader) = keys.decrypt(&mut message)? else { return Ok(stored) };
        let mut json = Vec::new();
        reader.read_to_end(&mut json)?;
        Ok(json)
    };
    decrypt().map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}
