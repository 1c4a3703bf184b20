//! `galera-backup.yml`.

use std::path::PathBuf;
use std::time::Duration;

use chrono::DateTime;
use croner::Cron;
use galera::timestamp::Timestamp;
use host::config::{Config, Secret};
use serde::Deserialize;

use crate::codec::EncryptionKeys;

/// What `galera-backup` is told.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackupConfig {
    /// `member.yml` of this VM's member.
    pub member: PathBuf,
    /// The deployment, which has a folder of its name in the store.
    pub deployment: String,
    /// Where backups are kept, unless that is `s3`.
    pub directory: PathBuf,
    /// What must be mounted there.
    pub mounted_at: PathBuf,
    /// A bucket.
    pub s3: Option<S3Config>,
    /// How long the store has for one step: a request, or the next piece of a stream.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub store_timeout: Duration,
    /// Public keys of age.
    pub recipients: Vec<String>,
    /// Private keys of age, one a line.
    pub identity: Option<Secret>,
    /// So many backups stay.
    pub keep: usize,
    /// And all that are younger than this.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub keep_for: Duration,
    /// So many MiB of data are read in a second at most; 0 is no limit.
    pub speed_limit: u32,
    /// When backups are taken.
    pub schedule: Option<CronSchedule>,
    /// When the newest is verified.
    pub verify_schedule: Option<CronSchedule>,
    /// Whether binary logs are shipped.
    pub archive_binlogs: bool,
    /// How often they are, and the store is looked at.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub interval: Duration,
    /// A proven backup is to be no older.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub verified_within: Duration,
    /// Logs are to be shipped within this.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub archived_within: Duration,
    /// How long BOSH waits for a run before it stops the member.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub stop_timeout: Duration,
    /// Whether BOSH Backup and Restore is to use this job.
    pub bbr: bool,
    /// Further arguments of a server on a backup.
    pub server_options: Vec<String>,
    /// Galera's library.
    pub provider: PathBuf,
    /// For temporary files of a server on a backup. A server that starts removes those of any other in its folder.
    pub tmp_dir: PathBuf,
    /// For locks and pid files.
    pub run_dir: PathBuf,
    /// For its log, and what the programs say that it runs.
    pub log_dir: PathBuf,
}

/// A bucket of a store that speaks S3.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct S3Config {
    /// Its name.
    pub bucket: String,
    /// A folder in it, or nothing.
    pub prefix: String,
    /// The URL of the store; none for Amazon's.
    pub endpoint: Option<String>,
    /// Its region.
    pub region: String,
    /// Without it, the VM's instance profile is asked.
    pub access_key_id: Option<String>,
    /// The secret to it.
    pub secret_access_key: Option<Secret>,
    /// Authorities besides the system's, as PEM.
    pub ca: Option<String>,
}

/// Times in the form of cron, in UTC.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "String")]
pub struct CronSchedule(Cron);

impl TryFrom<String> for CronSchedule {
    type Error = String;

    fn try_from(text: String) -> Result<CronSchedule, String> {
        /// In 2026.
        const REFERENCE_TIME: Timestamp = Timestamp(1_790_000_000_000);
        let schedule =
            text.parse().ok().map(CronSchedule).filter(|parsed| parsed.previous_occurrence(REFERENCE_TIME).is_some());
        schedule.ok_or_else(|| format!("expected times as cron has them, such as \"0 2 * * *\", found {text:?}"))
    }
}

impl CronSchedule {
    /// The latest of its times that has come.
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
            format!("directory: expected a folder below mounted_at ({disk}), found {directory}")
        } else if self.keep == 0 {
            "keep: expected at least 1".into()
        } else if self.interval.min(self.store_timeout) < Duration::from_secs(1) {
            "interval, store_timeout: expected at least 1s".into()
        } else if self.s3.as_ref().is_some_and(has_partial_credentials) {
            "s3: access_key_id and secret_access_key are given together or not at all".into()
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

/// `decision.yml` of job `restore`: an errand takes no arguments.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RestoreErrandConfig {
    /// The member that restores; the last one where none is given.
    pub instance: Option<String>,
    /// The arguments of `restore`.
    pub args: Vec<String>,
}

impl Config for RestoreErrandConfig {
    fn validation_error(&self) -> Option<String> {
        None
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
