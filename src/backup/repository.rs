//! The repository that holds one deployment's backups and archived binlogs. Unrecognized files are left untouched.
//!
//! ```text
//! full/NAME/data.mbstream.zst[.age]    output of mariadb-backup
//! full/NAME/backup.json                manifest; written last and deleted first, so it marks a complete backup
//! full/NAME/verified-N.json            result of the Nth verification
//! logs/CHAIN/SEQNO-TIME-SEQNO-TIME.binlog.zst[.age]
//! ```

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result, bail};
use galera::binlog::BinlogCommitId;
use galera::timestamp::Timestamp;
use protocol::backup::binlog_chain::{BinlogSegment, is_segment_expired};
use protocol::backup::manifest_and_retention::{BackupManifest, StoredBackup, VerificationRecord};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::compress_and_encrypt::EncryptionKeys;
use crate::io_guards_and_hashing::HashingStream;
use crate::storage::ObjectStorage;

/// Buffer size for reading and writing backup data.
pub(crate) const CHUNK_BYTES: usize = 1 << 20;

/// Error for a backup that is itself damaged, as opposed to a failure of the storage, the keys or this VM.
#[derive(Debug)]
pub(crate) struct CorruptBackupError(pub String);

impl fmt::Display for CorruptBackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for CorruptBackupError {}

/// One deployment's backups and archived binlogs, with the keys to encrypt and decrypt them.
#[derive(Clone)]
pub struct BackupRepository {
    storage: Arc<dyn ObjectStorage>,
    pub(crate) keys: EncryptionKeys,
    /// Contents of the JSON files read so far, by storage key. These files are immutable, so entries never become
    /// stale.
    metadata_cache: Arc<Mutex<BTreeMap<String, Vec<u8>>>>,
}

/// The backups found in the repository, grouped by completeness.
#[derive(Debug, Clone, Default)]
pub(crate) struct BackupInventory {
    /// Complete backups, oldest first.
    pub backups: Vec<StoredBackup>,
    /// Names of backup directories that have no `backup.json`.
    pub unfinished: Vec<String>,
    /// Names of backup directories whose `backup.json` is invalid or whose data file is missing.
    pub unreadable: Vec<String>,
}

impl fmt::Display for BackupRepository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.storage.fmt(f)
    }
}

impl BackupRepository {
    pub(crate) fn new(storage: Arc<dyn ObjectStorage>, keys: EncryptionKeys) -> BackupRepository {
        BackupRepository { storage, keys, metadata_cache: Arc::default() }
    }

    fn list_keys(&self, dir: &str) -> Result<Vec<String>> {
        self.storage.list(dir).with_context(|| format!("could not list {self}"))
    }

    pub(crate) fn inventory(&self) -> Result<BackupInventory> {
        let keys: BTreeSet<String> = self.list_keys("full")?.into_iter().collect();
        self.metadata_cache.lock().unwrap_or_else(PoisonError::into_inner).retain(|key, _| keys.contains(key));
        let mut inventory = BackupInventory::default();
        for name in keys.iter().filter_map(|key| key.split('/').nth(1)).collect::<BTreeSet<&str>>() {
            if !keys.contains(&manifest_key(name)) {
                inventory.unfinished.push(name.to_owned());
                continue;
            }
            let is_complete = |manifest: &BackupManifest| {
                manifest.name == name && keys.contains(&data_object_key_from_manifest(manifest))
            };
            let Some(manifest) = self.read_json(&manifest_key(name))?.filter(is_complete) else {
                inventory.unreadable.push(name.to_owned());
                continue;
            };
            let verification_key = keys.iter().rfind(|key| parse_verification_number(name, key).is_some());
            inventory.backups.push(StoredBackup {
                manifest,
                verification: verification_key.map(|key| self.read_json(key)).transpose()?.flatten(),
            });
        }
        inventory.backups.sort_by_key(|stored| (stored.manifest.sequence_number, stored.manifest.finished_at));
        Ok(inventory)
    }

    /// Reads and caches a JSON file from the repository. Returns `None` if it is truncated or has an unexpected format.
    fn read_json<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>> {
        const MAX_JSON_BYTES: u64 = 16 << 20;
        let cache = || self.metadata_cache.lock().unwrap_or_else(PoisonError::into_inner);
        let mut bytes = cache().get(key).cloned().unwrap_or_default();
        if bytes.is_empty() {
            let read =
                self.storage.open(key).and_then(|reader| Ok(reader.take(MAX_JSON_BYTES).read_to_end(&mut bytes)?));
            read.with_context(|| format!("could not read {self}/{key}"))?;
        }
        Ok(serde_json::from_slice(&bytes).ok().inspect(|_| drop(cache().insert(key.to_owned(), bytes))))
    }

    fn write_json(&self, key: &str, value: &impl Serialize) -> Result<()> {
        let written = self.storage.create(key, 0).and_then(|mut upload| {
            upload.write_all(&serde_json::to_vec_pretty(value)?)?;
            upload.finish()
        });
        written.with_context(|| format!("could not write {self}/{key}"))
    }

    /// Writes `backup.json`, which marks the backup as complete. Call this only after the backup's data is stored.
    pub(crate) fn write_manifest(&self, backup: &BackupManifest) -> Result<()> {
        self.write_json(&manifest_key(&backup.name), backup)
    }

    pub(crate) fn record_verification(&self, name: &str, verification: &VerificationRecord) -> Result<()> {
        let last = self
            .list_keys(&format!("full/{name}"))?
            .iter()
            .filter_map(|key| parse_verification_number(name, key))
            .max();
        self.write_json(&format!("full/{name}/verified-{:06}.json", u64::from(last.unwrap_or(0)) + 1), verification)
    }

    /// Lists the archived binlog segments of `chain`, or of all chains if it is `None`.
    pub(crate) fn list_segments(&self, chain: Option<&str>) -> Result<Vec<BinlogSegment>> {
        let keys = self.list_keys(&chain.map_or("logs".into(), |chain| format!("logs/{chain}")))?;
        Ok(keys
            .iter()
            .filter_map(|key| parse_segment_key(key).filter(|segment| segment_object_key(segment) == *key))
            .collect())
    }

    /// Compresses, optionally encrypts, and stores the output of `write_content`, whose approximate size is
    /// `expected_bytes`. Returns the size and SHA-256 of the stored object.
    pub(crate) fn write_object(
        &self,
        key: &str,
        expected_bytes: u64,
        write_content: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<(u64, String)> {
        let stored = self.storage.create(key, expected_bytes).and_then(|upload| {
            let mut writer = BufWriter::with_capacity(CHUNK_BYTES, HashingStream::new(upload));
            self.keys.compress_and_encrypt(&mut writer, write_content)?;
            let (upload, bytes, digest) = writer.into_inner().map_err(io::IntoInnerError::into_error)?.finish();
            upload.finish().map(|()| (bytes, digest))
        });
        stored.with_context(|| format!("could not write {self}/{key}"))
    }

    /// Passes the decrypted and decompressed object to `read_content`, which should read it to the end. Fails with
    /// [`CorruptBackupError`] if `sha256` is given and the stored bytes do not match it.
    pub(crate) fn read_object(
        &self,
        key: &str,
        sha256: Option<&str>,
        read_content: impl FnOnce(&mut dyn Read) -> Result<()>,
    ) -> Result<()> {
        let error_context = || format!("could not read {self}/{key}");
        let mut reader = BufReader::with_capacity(
            CHUNK_BYTES,
            HashingStream::new(self.storage.open(key).with_context(error_context)?),
        );
        let result = match self.keys.decrypt_and_decompress(&mut reader, key.ends_with(ENCRYPTED_SUFFIX)).transpose() {
            Some(plain) => plain.and_then(|mut plain| read_content(&mut plain)),
            None => bail!("{key} is encrypted, and no private key matches. Pass the right key with --identity FILE"),
        };
        // If the disk is full, skip the checksum: space must be freed now, not after the rest of the download.
        let full = |e: &anyhow::Error| e.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::StorageFull);
        if let Some(written) = sha256.filter(|_| !result.as_ref().is_err_and(full)) {
            // The checksum covers the whole object, so read whatever `read_content` left.
            io::copy(&mut reader, &mut io::sink()).with_context(error_context)?;
            let (_, _, digest) = reader.into_inner().finish();
            if digest != written {
                bail!(CorruptBackupError(format!(
                    "{key} does not match its recorded checksum: its SHA-256 is {digest}"
                )));
            }
        }
        result.with_context(error_context)
    }

    /// Deletes all files of a complete or partial backup, starting with its manifest.
    pub(crate) fn remove_backup(&self, name: &str) -> Result<()> {
        let mut keys = self.list_keys(&format!("full/{name}"))?;
        keys.sort_by_key(|key| *key != manifest_key(name));
        keys.iter()
            .try_for_each(|key| self.storage.remove(key))
            .with_context(|| format!("could not remove {name} from {self}"))
    }

    /// Deletes the binlog segments that no backup needs, including partly written ones. Deletes nothing while any
    /// backup is unreadable, because its needs are unknown.
    pub(crate) fn prune_binlogs(&self) -> Result<()> {
        // List segments before backups. A new chain's backup is written first, so no segment is seen without it.
        let (keys, inventory) = (self.list_keys("logs")?, self.inventory()?);
        if !inventory.unreadable.is_empty() {
            return Ok(());
        }
        let mut unneeded_keys = keys.iter().filter(|key| {
            parse_segment_key(key).is_some_and(|segment| is_segment_expired(&inventory.backups, &segment))
        });
        unneeded_keys
            .try_for_each(|key| self.storage.remove(key))
            .with_context(|| format!("could not remove old binlogs from {self}"))
    }
}

const ENCRYPTED_SUFFIX: &str = ".age";

fn manifest_key(name: &str) -> String {
    format!("full/{name}/backup.json")
}

fn parse_verification_number(name: &str, key: &str) -> Option<u32> {
    key.strip_prefix(&format!("full/{name}/verified-"))?.strip_suffix(".json")?.parse().ok()
}

pub(crate) fn data_object_key(name: &str, encrypted: bool) -> String {
    format!("full/{name}/data.mbstream.zst{}", if encrypted { ENCRYPTED_SUFFIX } else { "" })
}

pub(crate) fn data_object_key_from_manifest(backup: &BackupManifest) -> String {
    data_object_key(&backup.name, !backup.recipients.is_empty())
}

pub(crate) fn segment_object_key(BinlogSegment { chain, after, last, encrypted }: &BinlogSegment) -> String {
    let commit = |commit: &BinlogCommitId| format!("{:012}-{}", commit.seqno, commit.time.0 / 1000);
    format!(
        "logs/{chain}/{}-{}.binlog.zst{}",
        commit(after),
        commit(last),
        if *encrypted { ENCRYPTED_SUFFIX } else { "" }
    )
}

fn parse_segment_key(key: &str) -> Option<BinlogSegment> {
    let (chain, file) = key.strip_prefix("logs/")?.split_once('/')?;
    let mut numbers = file.split_once(".binlog.zst")?.0.split('-').map(|field| field.parse::<u64>().ok());
    let mut commit =
        || Some(BinlogCommitId { seqno: numbers.next()??, time: Timestamp(numbers.next()??.checked_mul(1000)?) });
    Some(BinlogSegment {
        chain: chain.to_owned(),
        after: commit()?,
        last: commit()?,
        encrypted: key.ends_with(ENCRYPTED_SUFFIX),
    })
}
