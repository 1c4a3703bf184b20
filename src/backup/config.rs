//! Configuration file of the `backup` job, `galera-backup.yml`.

use std::path::PathBuf;
use std::time::Duration;

use chrono::DateTime;
use croner::Cron;
use galera::timestamp::Timestamp;
use host::config::{Config, Secret};
use serde::Deserialize;

use crate::repository::authentication::AuthenticationKeys;
use crate::repository::encryption::EncryptionKeys;
use crate::storage::config::StorageConfig;

/// Contents of `galera-backup.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupConfig {
    /// Path of the local member's `member.yml`.
    pub member: PathBuf,
    /// Name of the BOSH deployment. Each deployment stores its backups under a directory of this name.
    pub deployment: String,
    pub storage: StorageConfig,
    /// Timeout for one storage operation: a request, or the next chunk of a stream.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub store_timeout: Duration,
    /// Maximum time that a step of a backup, verification or restore may make no progress.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub stall_timeout: Duration,
    /// The secret with which the repository's files are signed.
    pub authentication_key: Secret,
    /// Secrets that are accepted when files are read, in addition to `authentication_key`.
    pub old_authentication_keys: Vec<Secret>,
    /// Whether new files are encrypted.
    pub encrypt: bool,
    /// The age public keys to which backups are encrypted. Without any, a key is derived from `authentication_key`.
    pub recipients: Vec<String>,
    /// The age private keys for decrypting backups, one per line.
    pub identity: Option<Secret>,
    /// Minimum number of backups to retain.
    pub keep: usize,
    /// Minimum time to retain a backup, regardless of the number of backups.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub keep_for: Duration,
    /// Maximum rate at which a backup reads data, in MiB per second; 0 means unlimited.
    pub speed_limit: u32,
    /// Schedule for taking backups.
    pub schedule: Option<CronSchedule>,
    /// Schedule for verifying the newest backup.
    pub verify_schedule: Option<CronSchedule>,
    pub archive_binlogs: bool,
    /// Interval at which the daemon archives binlogs and polls the repository.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub interval: Duration,
    /// Maximum age of the newest verified backup before a warning is raised.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub verified_within: Duration,
    /// Maximum delay of binlog archiving before a warning is raised.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub archived_within: Duration,
    /// Maximum time that BOSH's `pre-stop` waits for a running backup or restore.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub stop_timeout: Duration,
    /// Enables the BOSH Backup and Restore scripts.
    pub bbr: bool,
    /// Extra `mariadbd` arguments for the temporary server that runs on a restored backup.
    pub server_options: Vec<String>,
    /// Path of the Galera provider library.
    pub provider: PathBuf,
    /// The `tmpdir` of the temporary server that runs on a restored backup. Must not be shared with the member, because
    /// a starting `mariadbd` deletes any other server's temporary files there.
    pub tmp_dir: PathBuf,
    /// Directory for lock files and pid files.
    pub run_dir: PathBuf,
    /// Directory for the job's log and the output of the MariaDB tools that it runs.
    pub log_dir: PathBuf,
}

/// A cron expression, evaluated in UTC.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "String")]
pub struct CronSchedule(Cron);

impl TryFrom<String> for CronSchedule {
    type Error = String;

    fn try_from(text: String) -> Result<CronSchedule, String> {
        /// An arbitrary time in 2026, used to reject cron expressions that never match.
        const REFERENCE_TIME: Timestamp = Timestamp(1_790_000_000_000);
        let schedule =
            text.parse().ok().map(CronSchedule).filter(|parsed| parsed.previous_occurrence(REFERENCE_TIME).is_some());
        schedule.ok_or_else(|| format!("expected a cron expression such as \"0 2 * * *\", found {text:?}"))
    }
}

impl CronSchedule {
    /// Returns the most recent scheduled time at or before `now`.
    pub(crate) fn previous_occurrence(&self, now: Timestamp) -> Option<Timestamp> {
        let now = DateTime::from_timestamp(i64::try_from(now.0 / 1000).ok()?, 0)?;
        u64::try_from(self.0.find_previous_occurrence(&now, true).ok()?.timestamp_millis()).ok().map(Timestamp)
    }
}

impl BackupConfig {
    /// Returns the configured authentication keys, which also accept files that were signed with `additional` keys.
    pub(crate) fn authentication_keys<'a>(
        &'a self,
        additional: impl IntoIterator<Item = &'a str>,
    ) -> anyhow::Result<AuthenticationKeys> {
        let old = self.old_authentication_keys.iter().map(Secret::reveal);
        AuthenticationKeys::new(self.authentication_key.reveal(), old.chain(additional))
    }
}

impl Config for BackupConfig {
    fn validation_error(&self) -> Option<String> {
        Some(if let Some(error) = self.storage.validation_error() {
            error
        } else if self.keep == 0 {
            "keep: expected at least 1".into()
        } else if self.interval.min(self.store_timeout) < Duration::from_secs(1) {
            "interval, store_timeout: expected at least 1s".into()
        } else if let Err(reason) = self.authentication_keys([]) {
            format!("authentication.key, authentication.old_keys: {reason}")
        } else if !self.encrypt && !self.recipients.is_empty() {
            "encryption.recipients is given, but encryption.enabled is false".into()
        } else if self.identity.is_some() && self.recipients.is_empty() {
            "encryption.identity is given without encryption.recipients: nothing would be encrypted to it".into()
        } else if self.verify_schedule.is_some() && !self.recipients.is_empty() && self.identity.is_none() {
            "verify_schedule: needs encryption.identity, since backups are encrypted".into()
        } else {
            EncryptionKeys::new(&self.recipients, self.identity.as_ref().map(Secret::reveal)).err()?.to_string()
        })
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn schedule_returns_its_previous_occurrence() {
        let rows = [
            ("0 2 * * *", "2026-03-02 01:59", Some("2026-03-01 02:00")),
            ("0 2 * * *", "2026-03-02 02:00", Some("2026-03-02 02:00")),
            ("30 4 * * SUN", "2026-03-04 00:00", Some("2026-03-01 04:30")),
            ("0 0 30 2 *", "2026-03-04 00:00", None),
            ("at night", "2026-03-04 00:00", None),
        ];
        check_all_rows(rows, |(text, now, last)| {
            let found = CronSchedule::try_from(text.to_owned())
                .map(|parsed| parsed.previous_occurrence(Timestamp::parse(now).unwrap()));
            assert_eq!(found.ok(), last.map(Timestamp::parse), "{text}");
        });
    }
}
