//! Taking, verifying and listing backups.

pub mod restore;

use std::fmt::{self, Display};
use std::path::Path;
use std::time::Duration;

use galera::binlog::{BinlogTransaction, CommitId, Gtid};
use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use protocol::backup::manifest::{BackupManifest, StoredBackup, VerificationRecord, VerificationResult};
use protocol::backup::status::BackupTask;
use protocol::format::{format_bytes, format_names};
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::text::{wrap_after_prefix, wrap_indented};

use crate::rules::assignment::NoBackupSource;
use crate::rules::recovery_target::ReplayPlan;

/// What `galera-backup` does, and what came of it.
pub enum BackupMessage<'a> {
    /// It is for this other member to do it.
    AssignedToOtherMember(&'a str, BackupTask),
    /// No member can take a backup.
    NoEligibleMember(&'a NoBackupSource),
    /// This member begins a backup of that cluster, into that store.
    BackupStarted(&'a str, &'a str, &'a dyn Display),
    /// The backup, and how long it took.
    BackupCompleted(&'a BackupManifest, Duration),
    /// This backup is gone.
    BackupRemoved(&'a str),
    /// This member begins to verify that backup.
    VerificationStarted(&'a str, &'a str),
    /// The backup, its tables, and the seconds that its restore took.
    BackupVerified(&'a BackupManifest, usize, u64),
    /// These logs could be applied to it.
    BinlogsReplayed(&'a ReplayPlan),
    /// So many backups are in that store.
    BackupCount(usize, &'a dyn Display),
    /// This folder is no whole backup.
    BackupUnreadable(&'a str),
    /// The transactions after this backup are listed.
    TransactionListHeader(&'a str),
    /// The listed logs end then, and later ones follow that backup.
    BinlogChainEnd(Timestamp, Option<&'a str>),
    /// A GTID may follow either of these backups.
    AmbiguousGtid(&'a str, &'a str),
    /// Data is taken out of this backup and these logs.
    ExtractSource(&'a BackupManifest, &'a ReplayPlan),
    /// A data directory lies there, and ends with this transaction.
    DatadirExtracted(&'a Path, Option<Gtid>),
    /// Another run has the lock.
    AnotherRunActive(Option<BackupTask>),
    /// BOSH waits for a run, for so long at most.
    StopWaitingForRun(BackupTask, Duration),
}

impl Display for BackupMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::AssignedToOtherMember(name, task) => format!("{name} is to {task}. Nothing is done here."),
            Self::NoEligibleMember(reason) => {
                format!("Refused: {}. No backup was taken.", no_eligible_member_message(reason))
            }
            Self::BackupStarted(name, cluster, repository) => {
                format!("{name} takes a backup of cluster {cluster} into {repository}.")
            }
            Self::BackupCompleted(BackupManifest { name, position, data_bytes, stored_bytes, .. }, time) => format!(
                "Taken: {name}, with all up to {position}. {} of data take {}. It took {} s.",
                format_bytes(*data_bytes),
                format_bytes(*stored_bytes),
                time.as_secs()
            ),
            Self::BackupRemoved(name) => format!("Removed: {name}."),
            Self::VerificationStarted(name, backup) => {
                format!("{name} restores {backup} beside its data, and checks it.")
            }
            Self::BackupVerified(BackupManifest { name, table_checksums, .. }, tables, seconds) => format!(
                "Proven: {name} was restored in {seconds} s. All its {tables} tables are whole. Tables compared with \
                 the member's: {}.",
                table_checksums.len()
            ),
            Self::BinlogsReplayed(ReplayPlan { last_applied: None, .. }) => "No logs follow it yet.".into(),
            Self::BinlogsReplayed(ReplayPlan { last_applied: Some(last), applied, .. }) => {
                format!("Its logs were applied: {applied} transactions, up to {}.", format_gtid_and_time(last))
            }
            Self::BackupCount(count, repository) => format!("Backups in {repository}: {count}. Times are in UTC."),
            Self::BackupUnreadable(name) => format!(
                "{name} lacks its data, or its backup.json cannot be read. No logs are removed while it is there: \
                 `{BACKUP_COMMAND} remove {name}`"
            ),
            Self::TransactionListHeader(backup) => format!("Transactions after backup {backup}. Times are in UTC."),
            Self::BinlogChainEnd(time, None) => format!("These logs end at {time}. Nothing later is shipped yet."),
            Self::BinlogChainEnd(time, Some(next)) => format!(
                "These logs end at {time}. A restore or a gap came then. For later ones: `{BACKUP_COMMAND} transactions {next}`"
            ),
            Self::AmbiguousGtid(one, other) => format!(
                "name the backup. {one} and {other} are of two histories, and each may have a transaction with this \
                 GTID"
            ),
            Self::ExtractSource(backup, replay) => {
                format!("Read from {}. The cluster is not changed.", format_restore_point(backup, replay))
            }
            Self::DatadirExtracted(dir, gtid) => {
                let replica = gtid.map(|at| format!(" A replica goes on with: `SET GLOBAL gtid_slave_pos = '{at}'`"));
                format!("Unpacked: {} is a data directory. Move it away.{}", dir.display(), replica.unwrap_or_default())
            }
            Self::AnotherRunActive(task) => {
                let task_text = task.map(|task| format!(", to {task}")).unwrap_or_default();
                format!("Refused: another run is at work on this VM{task_text}. Nothing was changed.")
            }
            Self::StopWaitingForRun(task, timeout) => {
                format!("A run is at work here, to {task}. The stop waits for {} s at most.", timeout.as_secs())
            }
        };
        f.write_str(&wrap_indented("", &text))
    }
}

fn no_eligible_member_message(reason: &NoBackupSource) -> String {
    match reason {
        NoBackupSource::NoPrimary => "there is no primary component".into(),
        NoBackupSource::SplitBrain => "there are two primary components".into(),
        NoBackupSource::NoHealthyMember(members) => {
            format!("no member of the primary component ({}) serves without a fault", format_names(members))
        }
    }
}

fn format_gtid_and_time(transaction: &BinlogTransaction) -> String {
    format!("GTID {} of {} UTC", transaction.gtid, transaction.time)
}

fn format_restore_point(backup: &BackupManifest, replay: &ReplayPlan) -> String {
    let logs = replay
        .last_applied
        .as_ref()
        .map(|last| format!(", and logs up to {}", format_gtid_and_time(last)))
        .unwrap_or_default();
    format!("backup {} at {}{logs}", backup.name, backup.position)
}

fn format_labeled_line(label: &str, text: &str) -> String {
    wrap_after_prefix(&format!("  {label:<10} "), text)
}

/// What is known of a backup, a line each.
fn render_backup_details(StoredBackup { manifest, verification }: &StoredBackup) -> [String; 5] {
    const MAX_DATABASES_LISTED: usize = 8;
    let encryption = if manifest.recipients.is_empty() { "not encrypted" } else { "encrypted" };
    let databases = match manifest.databases.split_at_checked(MAX_DATABASES_LISTED) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ if manifest.databases.is_empty() => "NONE: it is of an empty cluster".into(),
        _ => manifest.databases.join(", "),
    };
    let verification_text = match verification {
        None => "not yet".into(),
        Some(VerificationRecord { verified_at, member, result: VerificationResult::Passed { restore_secs, .. } }) => {
            format!("{verified_at} on {member}, in {restore_secs} s")
        }
        Some(VerificationRecord { result: VerificationResult::Corrupt { reason }, .. }) => {
            format!("no, it is DAMAGED: {reason}")
        }
    };
    [
        format_labeled_line(
            "Taken",
            &format!(
                "{} from {}; {}, {encryption}",
                manifest.finished_at,
                manifest.taken_from,
                format_bytes(manifest.data_bytes)
            ),
        ),
        format_labeled_line("Server", &manifest.server_version),
        format_labeled_line("Position", &manifest.position.to_string()),
        format_labeled_line("Databases", &databases),
        format_labeled_line("Proven", &verification_text),
    ]
}

/// A backup in the list, with the last commit of the logs that follow it. `present` are the cluster's histories.
pub fn render_backup_entry(stored: &StoredBackup, last_archived: Option<CommitId>, current_uuids: &[Uuid]) -> String {
    let logs =
        last_archived.map_or("none follow it".into(), |last| format!("up to {}, seqno {}", last.time, last.seqno));
    let state_uuid_text = match current_uuids {
        [] => "no member tells the cluster's",
        _ if current_uuids.contains(&stored.manifest.position.state_uuid()) => "the one that the cluster has now",
        _ => "ANOTHER one than the cluster has now",
    };
    [
        stored.manifest.name.clone(),
        render_backup_details(stored).join("\n"),
        format_labeled_line("History", state_uuid_text),
        format_labeled_line("Logs", &logs),
    ]
    .join("\n")
}
