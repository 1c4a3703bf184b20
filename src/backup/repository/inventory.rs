//! The result of listing the repository's backups.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use galera::timestamp::Timestamp;
use protocol::shell_commands::BACKUP_COMMAND;

use crate::repository::manifest::StoredBackup;
use crate::repository::{backup_name_of_key, manifest_key};
use crate::rules::retention::is_in_future;

/// The backups found in the repository, grouped by completeness.
#[derive(Debug, Clone, Default)]
pub(crate) struct BackupInventory {
    /// The cluster's usable backups, oldest first. Private, so that each caller decides what the others mean.
    pub(super) backups: Vec<StoredBackup>,
    /// Complete backups of clusters with other names, oldest first.
    pub foreign: Vec<StoredBackup>,
    /// Name of the cluster that took the newest backup; `None` if there is no backup.
    pub owner: Option<String>,
    /// Names of backup directories that have no `backup.json`, and no sign that they ever had one.
    pub unfinished: Vec<String>,
    /// The backups whose `backup.json` is authentic or cannot be read, and that cannot be used, by name, each with the reason.
    pub unreadable: BTreeMap<String, String>,
    /// Storage keys of the manifests and verification records that fail authentication.
    pub unauthenticated: Vec<String>,
}

impl BackupInventory {
    /// Returns the cluster's backups, oldest first. Fails unless the last one is known to be the newest.
    pub(crate) fn backups_up_to_newest(&self) -> Result<&[StoredBackup]> {
        let unauthenticated = self
            .unauthenticated_backups()
            .map(|name| (name, "its backup.json is forged, damaged or signed with another authentication key"));
        let unreadable = self.unreadable.iter().map(|(name, reason)| (name.as_str(), reason.as_str()));
        let now = host::clock::now();
        if let Some((name, reason)) = unreadable.chain(unauthenticated).max()
            && self.may_be_newest(name, now)
        {
            bail!(
                "backup {} may be the newest, and is unusable: {reason}. Take a new backup, or name an older one from \
                 `{BACKUP_COMMAND} list`",
                name.escape_debug()
            );
        }
        Ok(&self.backups)
    }

    /// Returns the cluster's usable backups, oldest first, for a caller that is correct even if others are missing.
    pub(crate) fn backups_ignoring_unusable(&self) -> &[StoredBackup] {
        &self.backups
    }

    /// Returns the names of the backups whose `backup.json` fails authentication.
    pub(crate) fn unauthenticated_backups(&self) -> impl Iterator<Item = &str> {
        self.unauthenticated.iter().filter_map(|key| backup_name_of_key(key).filter(|name| *key == manifest_key(name)))
    }

    /// Returns whether an unusable backup may be newer than all usable ones. Only its name is known, which starts with
    /// the time.
    fn may_be_newest(&self, name: &str, now: Timestamp) -> bool {
        self.backups.last().is_none_or(|StoredBackup { manifest, .. }| {
            *name > *manifest.name || is_in_future(manifest.finished_at, now)
        })
    }

    /// Returns whether a backup called `name` has or had a manifest, whether or not the backup is usable.
    pub(crate) fn has_manifest(&self, name: &str) -> bool {
        self.backups.iter().chain(&self.foreign).any(|stored| stored.manifest.name == name)
            || self.unreadable.contains_key(name)
            || self.unauthenticated.contains(&manifest_key(name))
    }

    /// Returns the sequence number for a new backup. It is at least the Unix time, so that the new backup also sorts
    /// after backups that are not visible now, for example because their authentication key is missing.
    pub(crate) fn next_sequence_number(&self, now: Timestamp) -> u64 {
        let numbers = self.backups.iter().chain(&self.foreign).map(|stored| stored.manifest.sequence_number);
        numbers.max().unwrap_or(0).saturating_add(1).max(now.0 / 1000)
    }
}
