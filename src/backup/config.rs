//! Configuration file of the `backup` job, `galera-backup.yml`.

use std::path::PathBuf;
use std::time::Duration;

use chrono::DateTime;
use croner::Cron;
use galera::timestamp::Timestamp;
use host::config::{Config, Secret};
use serde::Deserialize;

use crate::compress_and_encrypt::EncryptionKeys;

/// Contents of `galera-backup.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupConfig {
    /// Path of the local member's `member.yml`.
    pub member: PathBuf,
    /// Name of the BOSH deployment. Each deployment stores its backups under a directory of this name.
    pub deployment: String,
    /// Directory in which backups are stored if `s3` is not set.
    pub directory: PathBuf,
    /// Mount point that contains `directory`. The directory is not used unless this is mounted.
    pub mounted_at: PathBuf,
    pub s3: Option<S3Config>,
    /// Timeout for one storage operation: a request, or the next chunk of a stream.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub store_timeout: Duration,
    /// Maximum time that a step of a backup, verification or restore may make no progress.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub stall_timeout: Duration,
    /// The age public keys to which backups are encrypted. Empty disables encryption.
    pub recipients: Vec<String>,
    /// The age private keys for decrypting backups, one per line.
    pub identity: Option<Secret>,
    /// Minimum number of backups to retain.
    pub keep: usize,
    /// Backups younger than this are retained regardless of their number.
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

/// Location and credentials of an S3-compatible bucket.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3Config {
    pub bucket: String,
    /// Key prefix within the bucket; may be empty.
    pub prefix: String,
    /// URL of the S3 service; `None` for Amazon S3.
    pub endpoint: Option<String>,
    pub region: String,
    /// S3 access key. If `None`, credentials come from the VM's instance profile.
    pub access_key_id: Option<String>,
    pub secret_access_key: Option<Secret>,
    /// CA certificates in PEM format, trusted in addition to the system's.
    pub ca: Option<String>,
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

impl Config for BackupConfig {
    fn validation_error(&self) -> Option<String> {
        let (directory, disk) = (self.directory.display(), self.mounted_at.display());
        let has_partial_credentials = |s3: &S3Config| s3.access_key_id.is_some() != s3.secret_access_key.is_some();
        let is_invalid_url =
            |url: &str| !reqwest::Url::parse(url).is_ok_and(|url| ["http", "https"].contains(&url.scheme()));
        Some(if !self.directory.is_absolute() {
            format!("directory: expected an absolute path, found {directory}")
        } else if !self.directory.starts_with(&self.mounted_at) {
            format!("directory: expected a path below mounted_at ({disk}), found {directory}")
        } else if self.keep == 0 {
            "keep: expected at least 1".into()
        } else if self.interval.min(self.store_timeout) < Duration::from_secs(1) {
            "interval, store_timeout: expected at least 1s".into()
        } else if self.s3.as_ref().is_some_and(has_partial_credentials) {
            "s3: access_key_id and secret_access_key must be set together".into()
        } else if self.s3.as_ref().and_then(|s3| s3.endpoint.as_deref()).is_some_and(is_invalid_url) {
            "s3.endpoint: expected a URL that begins with https or http".into()
        } else if self.identity.is_some() && self.recipients.is_empty() {
            "encryption.identity is given without encryption.recipients: nothing would be encrypted".into()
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
