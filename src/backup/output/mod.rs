//! Terminal output shared by the `galera-backup` commands, and the rendering of the backup list.

pub mod json;
pub mod restore_preview;
pub(crate) mod restore_review;

use std::collections::BTreeSet;

use galera::uuid::Uuid;
use host::print_line;
use host::sql::unsupported_tables::summarize_table_files;
use mysql::Conn;
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};
use protocol::format::format_bytes;
use protocol::types::unsupported_tables::TableCountWithExamples;
use terminal::{wrap_after_prefix, wrap_indented};

use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::repository::manifest::{BackupManifest, StoredBackup, VerificationRecord, VerificationResult};
use crate::rules::coverage::BackupReach;
use crate::rules::recovery_target::{RecoveryTarget, ReplayPlan, last_id_in_backup};
use crate::tables::checks::format_table_list;
use host::sql::table_argument::format_name;

/// Prints a message to standard output, wrapped to the terminal width.
pub(crate) fn print_wrapped(message: &str) {
    print_line!("{}", wrap_indented("", message));
}

pub(crate) fn print_backup_removed(name: &str) {
    print_wrapped(&format!("Removed: {name}."));
}

/// Renders the transactions on both sides of the recovery target, and those that are skipped.
pub(crate) fn render_target_transactions(
    backup: &BackupManifest,
    target: RecoveryTarget,
    replay: &ReplayPlan,
) -> String {
    let line = |label: &str, text: &str| wrap_after_prefix(&format!("  {label:<15} "), text);
    let describe = |transaction: &ArchivedTransaction| format!("{transaction}: {}", transaction.summary());
    let last_applied = match (&replay.last_applied, &backup.chain_position) {
        (Some(last), _) => describe(last),
        (None, Some(point)) => {
            format!("transaction {} at {} UTC, the last one in the backup", last_id_in_backup(point), point.time)
        }
        (None, None) => format!("seqno {}, the last one in the backup", backup.position.seqno()),
    };
    let first_left_out = match &replay.first_discarded {
        Some(first) => describe(first),
        None if target == RecoveryTarget::Backup => "the first transaction after the backup".into(),
        None if matches!(target, RecoveryTarget::Time(_)) => "none. The data ends with the last archived transaction. \
            Later commits in that second, if any, were not archived."
            .into(),
        None => "none found in the binlog archive".into(),
    };
    let mut lines: Vec<String> = replay.skipped.iter().map(|skipped| line("Skipped", &describe(skipped))).collect();
    lines.extend([line("Last applied", &last_applied), line("First left out", &first_left_out)]);
    lines.join("\n")
}

/// Formats the warning that non-InnoDB `tables` may lack rows; `None` if there are no tables. The names are in the form
/// of `BackupManifest::non_innodb_tables`, and stay so unless there is a `server` to decode them.
pub(crate) fn format_non_innodb_warning(tables: &[String], server: Option<&mut Conn>) -> Option<String> {
    let unique: Vec<String> = tables.iter().cloned().collect::<BTreeSet<_>>().into_iter().collect();
    let decoded = server.and_then(|server| summarize_table_files(server, unique.clone()).ok());
    (!unique.is_empty()).then(|| {
        format!(
            "rows can be missing from tables that did not use InnoDB when they were written: {}.",
            decoded.unwrap_or_else(|| TableCountWithExamples::from_names(unique))
        )
    })
}

/// Formats the warning about files that fail authentication, which `problem` describes. The most dangerous explanation
/// comes first: after the loss of all disks and of the key, nothing else shows that the cluster is empty.
pub(crate) fn format_authentication_warning(problem: &str) -> String {
    format!(
        "the authentication key may have changed, and if all disks were lost, this cluster may be EMPTY. Do not delete \
         the ignored files: they may be the only real backups. Read them with `--authentication-key FILE` or \
         `--no-authentication`; see `galera-ctl runbook disaster-recovery`. \
         {problem}"
    )
}

fn format_labeled_line(label: &str, text: &str) -> String {
    wrap_after_prefix(&format!("  {label:<10} "), text)
}

/// Returns the end of the sentence about a passed verification, which says what became of the backup's binlogs.
fn describe_replay(stored: &StoredBackup) -> String {
    let (Some(point), Some(replay)) = (&stored.manifest.chain_position, stored.replay()) else { return String::new() };
    match &replay.failure {
        Some(failure) => format!(", but its binlogs FAILED: {}", WindowBreak::from(failure)),
        None if replay.replayed_to == point.last_commit => String::new(),
        None => format!("; binlogs replayed up to {}", replay.replayed_to.time),
    }
}

/// Renders the recovery window and its breaks. `current_uuids` are the candidates for the cluster's state UUID.
pub(crate) fn render_recovery_window(window: &RecoveryWindow, current_uuids: &[Uuid]) -> String {
    let is_current = current_uuids.is_empty() || current_uuids.contains(&window.state_uuid);
    let subject =
        if is_current { "The cluster" } else { "No backup has the cluster's state UUID. The newest other data" };
    let breaks = window.breaks.iter().map(|found| format!("Later commits are NOT recoverable: {found}."));
    let gap = "The window starts after a gap. For earlier points, see the Binlogs line of each older backup.";
    let gap = window.starts_after_gap.then(|| gap.to_owned());
    let sentences = std::iter::once(format!("{subject} is {window}.")).chain(gap).chain(breaks);
    sentences.map(|sentence| wrap_indented("", &sentence)).collect::<Vec<_>>().join("\n")
}

/// Renders a backup's metadata as labeled lines.
pub(crate) fn render_backup_details(stored: &StoredBackup) -> [String; 5] {
    const MAX_DATABASES_LISTED: usize = 8;
    let StoredBackup { manifest, verification } = stored;
    let encryption = if manifest.recipients.is_empty() { "not encrypted" } else { "encrypted" };
    let names: Vec<_> = manifest.databases.iter().map(|name| format_name(name)).collect();
    let databases = match names.split_at_checked(MAX_DATABASES_LISTED) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ if manifest.databases.is_empty() => "NONE: the cluster was empty".into(),
        _ => names.join(", "),
    };
    let verification_text = match verification {
        None => "not yet".into(),
        Some(VerificationRecord {
            verified_at,
            member,
            result: VerificationResult::Passed { restore_secs, .. },
            ..
        }) => {
            let exceptions = match stored.broken_tables() {
                [] => String::new(),
                tables => format!(", except for {} (already broken in the cluster)", format_table_list(tables)),
            };
            format!("{verified_at} on {member}, in {restore_secs} s{exceptions}{}", describe_replay(stored))
        }
        Some(VerificationRecord { result: VerificationResult::Corrupt { reason }, .. }) => {
            format!("no, it is CORRUPT: {reason}")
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
        format_labeled_line("Verified", &verification_text),
    ]
}

/// Renders one backup for `galera-ctl backup list`. `reach` is `None` for a corrupt backup, and `current_uuids` are the
/// candidates for the cluster's state UUID.
pub fn render_backup_entry(stored: &StoredBackup, reach: Option<&BackupReach>, current_uuids: &[Uuid]) -> String {
    let stopped_by = reach.and_then(|reach| reach.stopped_by.as_ref());
    let logs = match (reach.and_then(BackupReach::last_binlog_commit), stopped_by) {
        (Some(last), None) => format!("up to {}, seqno {}", last.time, last.seqno),
        (Some(last), Some(found)) => format!("ONLY up to {}, seqno {}: {found}", last.time, last.seqno),
        (None, Some(found)) => format!("NONE can be applied: {found}"),
        (None, None) if reach.is_none() => "none can be applied to a corrupt backup".into(),
        (None, None) => "none archived".into(),
    };
    let state_uuid_text = match current_uuids {
        [] => "cannot be compared: no member reports a state UUID",
        _ if current_uuids.contains(&stored.manifest.position.state_uuid()) => "same as the cluster's",
        _ => "DIFFERENT from the cluster's",
    };
    [
        stored.manifest.name.clone(),
        render_backup_details(stored).join("\n"),
        format_labeled_line("State UUID", state_uuid_text),
        format_labeled_line("Binlogs", &logs),
    ]
    .join("\n")
}
