//! The repository that holds one deployment's backups and archived binlogs. Unrecognized files are left untouched.
//!
//! ```text
//! full/NAME/data.mbstream.zst[.age]    output of mariadb-backup
//! full/NAME/backup.json                manifest; written after the data and deleted before it, so it marks a complete backup
//! full/NAME/verified-N.json            result of the Nth verification
//! logs/CHAIN/SEQNO-TIME-SEQNO-TIME-MAC.binlog.zst[.age]
//! ```
//!
//! The storage is not trusted. A file that fails [authentication](crate::repository::authentication) is reported, but is neither
//! used nor deleted automatically, because it may be a good file under a key that is missing from the configuration.
//!
//! The repository belongs to the cluster that took its newest backup. Other clusters may only read it. If two clusters
//! take their first backups at the same time, they agree on the owner as soon as both backups are listed.

pub(crate) mod authenticated_frames;
pub mod authentication;
mod encrypted_metadata;
pub mod encryption;
pub(crate) mod hashing_stream;
mod inventory;
pub mod manifest;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use galera::timestamp::Timestamp;
use galera::transaction_id::BinlogCommitId;
use protocol::shell_commands::BACKUP_COMMAND;
use serde::Serialize;

use crate::repository::authenticated_frames::{FrameReader, FrameWriter};
use crate::repository::authentication::AuthenticationKeys;
use crate::repository::encrypted_metadata::{decrypt_metadata, encrypt_metadata};
use crate::repository::encryption::EncryptionKeys;
use crate::repository::hashing_stream::HashingStream;
pub(crate) use crate::repository::inventory::BackupInventory;
use crate::repository::manifest::{
    BackupManifest, MANIFEST_FORMAT, StoredBackup, VERIFICATION_FORMAT, VerificationRecord,
};
use crate::rules::binlog_chain::{BinlogSegment, is_segment_expired};
use crate::storage::{ObjectStorage, StorageSpace};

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

/// Error for a binlog segment whose content is corrupt, truncated or not authentic, as opposed to a failure of the
/// storage or the keys. Retrying does not help. [`BackupRepository::read_segment`] returns it.
#[derive(Debug)]
pub(crate) struct SegmentUnreadable {
    pub segment: BinlogSegment,
    pub reason: String,
}

impl fmt::Display for SegmentUnreadable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "binlog segment {} is unreadable: {}", segment_object_key(&self.segment), self.reason)
    }
}

impl std::error::Error for SegmentUnreadable {}

/// Error of [`BackupRepository::prune_binlogs`] while the backup with this name fails authentication.
#[derive(Debug)]
pub(crate) struct UnauthenticatedBackup(String);

impl fmt::Display for UnauthenticatedBackup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "no binlogs were removed, because backup {} did not match any authentication key. To use that backup, add \
             its key to authentication.old_keys, unless the key was leaked",
            self.0.escape_debug()
        )
    }
}

impl std::error::Error for UnauthenticatedBackup {}

/// Error for an attempt to change a repository that belongs to another cluster.
#[derive(Debug)]
pub(crate) struct ForeignRepository {
    repository: String,
    owner: String,
    cluster: String,
}

impl fmt::Display for ForeignRepository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ForeignRepository { repository, owner, cluster } = self;
        write!(
            f,
            "{repository} belongs to cluster {owner}, so cluster {cluster} does not change it. Give each cluster its \
             own directory or prefix. If this cluster was renamed, run `{BACKUP_COMMAND} take --claim-repository`"
        )
    }
}

impl std::error::Error for ForeignRepository {}

/// The keys of a repository, and the cluster on whose behalf it is used.
#[derive(Clone)]
pub struct RepositoryAccess {
    pub encryption: EncryptionKeys,
    pub authentication: AuthenticationKeys,
    /// Name of the cluster whose backups are used. `None` stands for the repository's owner, whatever its name.
    pub cluster: Option<String>,
    /// Whether `cluster` may write to another cluster's repository. Its next backup makes it the owner.
    pub claims_ownership: bool,
}

/// One deployment's backups and archived binlogs, with the keys to read and write them.
#[derive(Clone)]
pub struct BackupRepository {
    storage: Arc<dyn ObjectStorage>,
    pub(crate) access: RepositoryAccess,
    /// The authentic JSON files that were read recently, decrypted and by storage key.
    metadata_cache: Arc<Mutex<BTreeMap<String, CachedFile>>>,
}

struct CachedFile {
    read_at: Instant,
    content: Vec<u8>,
}

/// The binlog segments found in the repository.
#[derive(Debug, Clone, Default)]
pub(crate) struct SegmentInventory {
    /// The segments whose names are authentic.
    pub segments: Vec<BinlogSegment>,
    /// Storage keys of the segments whose names fail authentication.
    pub unauthenticated: Vec<String>,
}

/// Shows the location, in backticks if it contains a space, so that it is not wrapped.
impl fmt::Display for BackupRepository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&quote_if_spaced(self.location()))
    }
}

fn quote_if_spaced(path: String) -> String {
    if path.contains(' ') { format!("`{path}`") } else { path }
}

impl BackupRepository {
    pub(crate) fn new(storage: Arc<dyn ObjectStorage>, access: RepositoryAccess) -> BackupRepository {
        BackupRepository { storage, access, metadata_cache: Arc::default() }
    }

    /// Returns the path or URL of the repository.
    pub(crate) fn location(&self) -> String {
        self.storage.to_string()
    }

    pub(crate) fn space(&self) -> Result<Option<StorageSpace>> {
        self.storage.space().with_context(|| format!("could not check the free space of {self}"))
    }

    fn display_path(&self, key: &str) -> String {
        quote_if_spaced(format!("{}/{key}", self.storage))
    }

    fn list_keys(&self, dir: &str) -> Result<Vec<String>> {
        self.storage.list(dir).with_context(|| format!("could not list {self}"))
    }

    pub(crate) fn inventory(&self) -> Result<BackupInventory> {
        /// How long a JSON file stays cached. The files are immutable, but are read again so that damage is noticed.
        const CACHE_LIFETIME: Duration = Duration::from_secs(300);
        let keys: BTreeSet<String> = self.list_keys("full")?.into_iter().collect();
        let is_current =
            |key: &String, file: &mut CachedFile| keys.contains(key) && file.read_at.elapsed() < CACHE_LIFETIME;
        self.metadata_cache.lock().unwrap_or_else(PoisonError::into_inner).retain(is_current);
        let (mut inventory, mut complete) = (BackupInventory::default(), Vec::new());
        for name in keys.iter().filter_map(|key| backup_name_of_key(key)).collect::<BTreeSet<&str>>() {
            if !keys.contains(&manifest_key(name)) && !was_complete(name, &keys) {
                inventory.unfinished.push(name.to_owned());
                continue;
            }
            let files = self.read_authentic_json(&manifest_key(name)).and_then(|json| {
                let Some(json) = json else { return Ok(None) };
                Ok(Some((json, self.newest_verification(name, &keys, &mut inventory.unauthenticated)?)))
            });
            // Messages put the name of an unreadable backup into a command, and nothing has authenticated this one.
            let is_plain = name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
            let files = match files {
                Err(error) if !is_fault_of_one_file(&error) => return Err(error),
                Ok(Some(files)) => Ok(files),
                Err(error) if is_plain => Err(error),
                Ok(None) | Err(_) => {
                    inventory.unauthenticated.push(manifest_key(name));
                    continue;
                }
            };
            let decode = || {
                let (json, newest_record) = files?;
                let manifest: BackupManifest = MANIFEST_FORMAT.decode(&json).context("could not read backup.json")?;
                let has_data = manifest.name == name && keys.contains(&data_object_key_from_manifest(&manifest));
                ensure!(has_data, "its data file is missing");
                // A record that is not understood may say that the backup is corrupt.
                let verification = newest_record.map(|(_, json)| VERIFICATION_FORMAT.decode(&json)).transpose();
                Ok(StoredBackup { manifest, verification: verification.context("could not read its verification")? })
            };
            match decode() {
                Ok(backup) => complete.push(backup),
                Err(error) => drop(inventory.unreadable.insert(name.to_owned(), format!("{error:#}"))),
            }
        }
        complete.sort_by_key(|stored| (stored.manifest.sequence_number, stored.manifest.finished_at));
        inventory.owner = complete.last().map(|newest| newest.manifest.cluster.clone());
        let cluster = self.access.cluster.as_ref().or(inventory.owner.as_ref());
        (inventory.backups, inventory.foreign) =
            complete.into_iter().partition(|stored| Some(&stored.manifest.cluster) == cluster);
        Ok(inventory)
    }

    /// Returns the inventory, or fails with [`ForeignRepository`] if this cluster may not change the repository.
    pub(crate) fn inventory_for_writing(&self) -> Result<BackupInventory> {
        let inventory = self.inventory()?;
        if let (Some(owner), Some(cluster)) = (&inventory.owner, &self.access.cluster)
            && owner != cluster
            && !self.access.claims_ownership
        {
            bail!(ForeignRepository { repository: self.to_string(), owner: owner.clone(), cluster: cluster.clone() });
        }
        Ok(inventory)
    }

    /// Returns the number and content of a backup's newest authentic verification record among `keys`. Adds the newer
    /// records to `unauthenticated`.
    fn newest_verification(
        &self,
        name: &str,
        keys: &BTreeSet<String>,
        unauthenticated: &mut Vec<String>,
    ) -> Result<Option<(u32, Vec<u8>)>> {
        for key in keys.iter().rev() {
            let Some(number) = parse_verification_number(name, key) else { continue };
            match self.read_authentic_json(key)? {
                Some(json) => return Ok(Some((number, json))),
                None => unauthenticated.push(key.clone()),
            }
        }
        Ok(None)
    }

    /// Reads, decrypts and caches a JSON file from the repository. Returns `None` if it fails authentication.
    fn read_authentic_json(&self, key: &str) -> Result<Option<Vec<u8>>> {
        const MAX_JSON_BYTES: u64 = 16 << 20;
        let cache = || self.metadata_cache.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(file) = cache().get(key) {
            return Ok(Some(file.content.clone()));
        }
        let mut content = Vec::new();
        let read =
            self.storage.open(key).and_then(|reader| Ok(reader.take(MAX_JSON_BYTES).read_to_end(&mut content)?));
        read.with_context(|| format!("could not read {}", self.display_path(key)))?;
        if !self.access.authentication.verify_json(key, &content) {
            return Ok(None);
        }
        let content = decrypt_metadata(&self.access.encryption, content)
            .with_context(|| format!("could not decrypt {}", self.display_path(key)))?;
        cache().insert(key.to_owned(), CachedFile { read_at: Instant::now(), content: content.clone() });
        Ok(Some(content))
    }

    fn write_json(&self, key: &str, value: &impl Serialize) -> Result<()> {
        self.inventory_for_writing()?;
        let written = self.storage.create(key, 0).and_then(|mut upload| {
            upload.write_all(self.access.authentication.sign_json(key, value)?.as_bytes())?;
            upload.finish()
        });
        written.with_context(|| format!("could not write {}", self.display_path(key)))
    }

    /// Writes `backup.json`, which marks the backup as complete. Call this only after the backup's data is stored.
    pub(crate) fn write_manifest(&self, backup: &BackupManifest) -> Result<()> {
        let file = encrypt_metadata(&self.access.encryption, &MANIFEST_FORMAT, backup)?;
        self.write_json(&manifest_key(&backup.name), &file)
    }

    pub(crate) fn record_verification(&self, name: &str, verification: &VerificationRecord) -> Result<()> {
        let keys = self.list_keys(&format!("full/{name}"))?.into_iter().collect();
        let last = self.newest_verification(name, &keys, &mut Vec::new())?.map(|(number, _)| number);
        self.write_json(
            &format!("full/{name}/verified-{:06}.json", u64::from(last.unwrap_or(0)) + 1),
            &encrypt_metadata(&self.access.encryption, &VERIFICATION_FORMAT, verification)?,
        )
    }

    /// Lists all backups and segments, from which a `BackupCoverage` is computed.
    pub(crate) fn inventory_with_segments(&self) -> Result<(BackupInventory, Vec<BinlogSegment>)> {
        // List segments before backups. A new chain's backup is written first, so no segment is seen without it.
        let segments = self.list_segments(None)?;
        Ok((self.inventory()?, segments))
    }

    /// Lists the authentic binlog segments of `chain`, or of all chains if it is `None`.
    pub(crate) fn list_segments(&self, chain: Option<&str>) -> Result<Vec<BinlogSegment>> {
        Ok(self.segment_inventory(chain)?.segments)
    }

    /// Lists the binlog segments of `chain`, or of all chains if it is `None`, and authenticates their names.
    pub(crate) fn segment_inventory(&self, chain: Option<&str>) -> Result<SegmentInventory> {
        let mut inventory = SegmentInventory::default();
        for key in self.list_keys(&chain.map_or("logs".into(), |chain| format!("logs/{chain}")))? {
            if !key.trim_end_matches(ENCRYPTED_SUFFIX).ends_with(SEGMENT_SUFFIX) {
                continue;
            }
            match self.parse_authentic_segment_key(&key).filter(|segment| segment_object_key(segment) == key) {
                Some(segment) => inventory.segments.push(segment),
                None => inventory.unauthenticated.push(key),
            }
        }
        Ok(inventory)
    }

    /// Parses the key of a complete or partly written segment. Returns `None` unless the name is authentic.
    fn parse_authentic_segment_key(&self, key: &str) -> Option<BinlogSegment> {
        parse_segment_key(key).filter(|segment| {
            self.access.authentication.verify_name(&segment_key_with_mac(segment, ""), &segment.name_mac)
        })
    }

    /// Describes the files that are ignored because they fail authentication. Returns `None` if `keys` is empty.
    pub(crate) fn describe_unauthenticated(&self, keys: &[String]) -> Option<String> {
        let first = self.display_path(&keys.first()?.escape_debug().to_string());
        let files = match keys.len() {
            1 => format!("{first} is ignored, because it is"),
            count => format!("{count} files, such as {first}, are ignored, because they are"),
        };
        Some(format!("{files} forged, damaged or signed with another authentication key"))
    }

    /// Stores the output of `write_content` as the segment of `chain` that follows commit `after` and ends with `last`.
    pub(crate) fn write_segment(
        &self,
        chain: &str,
        after: BinlogCommitId,
        last: BinlogCommitId,
        expected_bytes: u64,
        write_content: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<BinlogSegment> {
        let encrypted = self.access.encryption.is_encryption_enabled();
        let mut segment = BinlogSegment { chain: chain.to_owned(), after, last, encrypted, name_mac: String::new() };
        segment.name_mac = self.access.authentication.sign_name(&segment_key_with_mac(&segment, ""));
        self.write_object(&segment_object_key(&segment), expected_bytes, write_content)?;
        Ok(segment)
    }

    /// Passes a segment's binlog to `read_content`, which gets only authenticated bytes. Fails with
    /// [`SegmentUnreadable`] if the stored content is at fault.
    pub(crate) fn read_segment<T>(
        &self,
        segment: &BinlogSegment,
        read_content: impl FnOnce(&mut dyn Read) -> Result<T>,
    ) -> Result<T> {
        let unreadable = |reason| SegmentUnreadable { segment: segment.clone(), reason }.into();
        self.read_authenticated(&segment_object_key(segment), None, unreadable, read_content)
    }

    /// Compresses, signs, optionally encrypts, and stores the output of `write_content`, whose approximate size is
    /// `expected_bytes`. Returns the size and SHA-256 of the stored object.
    pub(crate) fn write_object(
        &self,
        key: &str,
        expected_bytes: u64,
        write_content: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<(u64, String)> {
        let stored = self.storage.create(key, expected_bytes).and_then(|upload| {
            let mut writer = BufWriter::with_capacity(CHUNK_BYTES, HashingStream::new(upload));
            self.access.encryption.encrypt(&mut writer, |plain| {
                let mut frames = FrameWriter::new(plain, &self.access.authentication, key);
                write_content(&mut frames)?;
                Ok(frames.finish()?)
            })?;
            let (upload, bytes, digest) = writer.into_inner().map_err(io::IntoInnerError::into_error)?.finish();
            upload.finish().map(|()| (bytes, digest))
        });
        stored.with_context(|| format!("could not write {}", self.display_path(key)))
    }

    /// Passes the content of an object to `read_content`, which gets only authenticated bytes. Fails with
    /// [`CorruptBackupError`] if the stored content is at fault, or does not match `sha256`.
    pub(crate) fn read_object(
        &self,
        key: &str,
        sha256: Option<&str>,
        read_content: impl FnOnce(&mut dyn Read) -> Result<()>,
    ) -> Result<()> {
        let corrupt = |reason| CorruptBackupError(format!("{key} is damaged or forged: {reason}")).into();
        self.read_authenticated(key, sha256, corrupt, read_content)
    }

    /// Passes an object's authenticated content to `read_content`. A read can fail because of the storage, a missing
    /// private key, `read_content` itself, or the stored content. Only the last is reported through `content_error`.
    fn read_authenticated<T>(
        &self,
        key: &str,
        sha256: Option<&str>,
        content_error: impl FnOnce(String) -> anyhow::Error,
        read_content: impl FnOnce(&mut dyn Read) -> Result<T>,
    ) -> Result<T> {
        let error_context = || format!("could not read {}", self.display_path(key));
        let download = HashingStream::new(self.storage.open(key).with_context(error_context)?);
        let mut stored = BufReader::with_capacity(CHUNK_BYTES, download);
        let decoded = self.decode_object(key, &mut stored, read_content);
        if let Some(reason) = stored.get_ref().first_error() {
            return Err(anyhow!("{reason}").context(error_context()));
        }
        let value = match decoded {
            Ok(value) => value,
            Err(DecodeFailure::Content(reason)) => return Err(content_error(reason)),
            Err(DecodeFailure::Other(error)) => return Err(error),
        };
        if let Some(expected) = sha256 {
            // The checksum covers the whole object, so read whatever `read_content` left.
            io::copy(&mut stored, &mut io::sink()).with_context(error_context)?;
            let (_, _, digest) = stored.into_inner().finish();
            if digest != expected {
                return Err(content_error(format!("its SHA-256 is {digest}, which is not the recorded checksum")));
            }
        }
        Ok(value)
    }

    fn decode_object<T>(
        &self,
        key: &str,
        stored: &mut dyn Read,
        read_content: impl FnOnce(&mut dyn Read) -> Result<T>,
    ) -> Result<T, DecodeFailure> {
        let plain = if key.ends_with(ENCRYPTED_SUFFIX) {
            let no_key = || {
                anyhow!(
                    "{key} is encrypted, and no private key matches. Pass the authentication key of that time with \
                     --authentication-key FILE, or the key for encryption.recipients with --identity FILE"
                )
            };
            let opened = self.access.encryption.decrypt(stored).map_err(|e| DecodeFailure::Content(e.to_string()))?;
            opened.ok_or_else(|| DecodeFailure::Other(no_key()))?
        } else {
            Box::new(stored)
        };
        let mut frames = FrameReader::new(plain, &self.access.authentication, key);
        let result = read_content(&mut frames);
        match frames.failure {
            Some(reason) => Err(DecodeFailure::Content(reason)),
            None => result.map_err(DecodeFailure::Other),
        }
    }

    /// Deletes all files of a complete or partial backup. What an interrupted call leaves is a usable backup, or an
    /// unfinished one.
    pub(crate) fn remove_backup(&self, name: &str) -> Result<()> {
        self.inventory_for_writing()?;
        let mut keys = self.list_keys(&format!("full/{name}"))?;
        // On a share, the directory could be a symbolic link to the member's data.
        keys.retain(|key| backup_name_of_key(key) == Some(name));
        let (records, others): (Vec<&str>, Vec<&str>) =
            keys.iter().map(String::as_str).partition(|key| parse_verification_number(name, key).is_some());
        let (manifest, data): (Vec<&str>, Vec<&str>) = others.into_iter().partition(|key| *key == manifest_key(name));
        // If the manifest cannot be deleted, the backup stays listed and so must keep its data.
        [records, manifest, data]
            .iter()
            .try_for_each(|keys| self.storage.remove_all(keys))
            .with_context(|| format!("could not remove {name} from {self}"))
    }

    /// Deletes the binlog segments that no backup needs, including partly written ones. Fails without deleting anything
    /// while any backup is unreadable or fails authentication, because its needs are unknown.
    pub(crate) fn prune_binlogs(&self) -> Result<()> {
        // List segments before backups. A new chain's backup is written first, so no segment is seen without it.
        let (keys, inventory) = (self.list_keys("logs")?, self.inventory_for_writing()?);
        if let Some(name) = inventory.unauthenticated_backups().next() {
            bail!(UnauthenticatedBackup(name.to_owned()));
        }
        if let Some(name) = inventory.unreadable.keys().next() {
            bail!("no binlogs were removed, because backup {name} was unreadable. `{BACKUP_COMMAND} list` shows why");
        }
        let backups = [inventory.backups, inventory.foreign].concat();
        let unneeded_keys = keys.iter().map(String::as_str).filter(|key| {
            self.parse_authentic_segment_key(key).is_some_and(|segment| is_segment_expired(&backups, &segment))
        });
        self.storage
            .remove_all(&unneeded_keys.collect::<Vec<_>>())
            .with_context(|| format!("could not remove old binlogs from {self}"))
    }
}

/// Returns whether `error` concerns only the file that was read. After a timeout or an outage, the other files are in
/// doubt too.
fn is_fault_of_one_file(error: &anyhow::Error) -> bool {
    use io::ErrorKind::{InvalidData, IsADirectory, NotFound, PermissionDenied};
    error.chain().filter_map(|cause| cause.downcast_ref::<io::Error>()).any(|cause| {
        matches!(cause.kind(), NotFound | PermissionDenied | IsADirectory | InvalidData)
            || cause.raw_os_error() == Some(nix::libc::ELOOP)
    })
}

enum DecodeFailure {
    /// The stored bytes cannot be decrypted or are not authentic.
    Content(String),
    Other(anyhow::Error),
}

const ENCRYPTED_SUFFIX: &str = ".age";
const SEGMENT_SUFFIX: &str = ".binlog.zst";
const MANIFEST_FILE: &str = "backup.json";

/// Returns the backup to which a complete or partly written file belongs; `None` for an unrecognized file.
fn backup_name_of_key(key: &str) -> Option<&str> {
    let (name, file) = key.strip_prefix("full/")?.split_once('/')?;
    let is_recognized = [MANIFEST_FILE, "data.mbstream.zst", "verified-"].iter().any(|start| file.starts_with(start));
    (is_recognized && !file.contains('/')).then_some(name)
}

/// Returns whether a backup has data that was verified. If it lacks a manifest, that was lost, because
/// [`BackupRepository::remove_backup`] deletes the verification records first.
fn was_complete(name: &str, keys: &BTreeSet<String>) -> bool {
    [true, false].iter().any(|encrypted| keys.contains(&data_object_key(name, *encrypted)))
        && keys.iter().any(|key| parse_verification_number(name, key).is_some())
}

fn manifest_key(name: &str) -> String {
    format!("full/{name}/{MANIFEST_FILE}")
}

fn parse_verification_number(name: &str, key: &str) -> Option<u32> {
    key.strip_circumfix(&format!("full/{name}/verified-"), ".json")?.parse().ok()
}

pub(crate) fn data_object_key(name: &str, encrypted: bool) -> String {
    format!("full/{name}/data.mbstream.zst{}", if encrypted { ENCRYPTED_SUFFIX } else { "" })
}

pub(crate) fn data_object_key_from_manifest(backup: &BackupManifest) -> String {
    data_object_key(&backup.name, !backup.recipients.is_empty())
}

pub(crate) fn segment_object_key(segment: &BinlogSegment) -> String {
    segment_key_with_mac(segment, &segment.name_mac)
}

/// Builds a segment's storage key with `mac` in its name. The name's MAC is computed over the key with an empty `mac`.
fn segment_key_with_mac(BinlogSegment { chain, after, last, encrypted, .. }: &BinlogSegment, mac: &str) -> String {
    let commit = |commit: &BinlogCommitId| format!("{:012}-{}", commit.seqno, commit.time.0 / 1000);
    format!(
        "logs/{chain}/{}-{}-{mac}{SEGMENT_SUFFIX}{}",
        commit(after),
        commit(last),
        if *encrypted { ENCRYPTED_SUFFIX } else { "" }
    )
}

fn parse_segment_key(key: &str) -> Option<BinlogSegment> {
    let (chain, file) = key.strip_prefix("logs/")?.split_once('/')?;
    let (stem, extensions) = file.split_once(SEGMENT_SUFFIX)?;
    let (commits, mac) = stem.rsplit_once('-')?;
    let mut numbers = commits.split('-').map(|field| field.parse::<u64>().ok());
    let mut commit =
        || Some(BinlogCommitId { seqno: numbers.next()??, time: Timestamp(numbers.next()??.checked_mul(1000)?) });
    Some(BinlogSegment {
        chain: chain.to_owned(),
        after: commit()?,
        last: commit()?,
        encrypted: extensions.starts_with(ENCRYPTED_SUFFIX),
        name_mac: mac.to_owned(),
    })
}
