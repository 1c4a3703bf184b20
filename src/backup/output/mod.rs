//! Terminal output shared by the `galera-backup` commands, and the rendering of the backup list.

pub mod json;
pub mod restore_preview;

use galera::binlog::{BinlogCommitId, BinlogTransaction};
use galera::uuid::Uuid;
use host::print_line;
use protocol::backup::manifest_and_retention::{BackupManifest, StoredBackup, VerificationRecord, VerificationResult};
use protocol::format::format_bytes;
use protocol::terminal_text::{wrap_after_prefix, wrap_indented};

use crate::rules::recovery_target::ReplayPlan;

/// Prints a message to standard output, wrapped to the terminal width.
pub(crate) fn print_wrapped(message: &str) {
    print_line!("{}", wrap_indented("", message));
}

pub(crate) fn print_backup_removed(name: &str) {
    print_wrapped(&format!("Removed: {name}."));
}

pub(crate) fn format_gtid_and_time(transaction: &BinlogTransaction) -> String {
    format!("GTID {} at {} UTC", transaction.gtid, transaction.time)
}

pub(crate) fn format_restore_point(backup: &BackupManifest, replay: &ReplayPlan) -> String {
    let logs = replay
        .last_applied
        .as_ref()
        .map(|last| format!(", and binlogs up to {}", format_gtid_and_time(last)))
        .unwrap_or_default();
    format!("backup {} at {}{logs}", backup.name, backup.position)
}

fn format_labeled_line(label: &str, text: &str) -> String {
    wrap_after_prefix(&format!("  {label:<10} "), text)
}

/// Renders a backup's metadata as labeled lines.
fn render_backup_details(StoredBackup { manifest, verification }: &StoredBackup) -> [String; 5] {
    const MAX_DATABASES_LISTED: usize = 8;
    let encryption = if manifest.recipients.is_empty() { "not encrypted" } else { "encrypted" };
    let databases = match manifest.databases.split_at_checked(MAX_DATABASES_LISTED) {
        Some((first, rest @ [_, ..])) => format!("{} and {} more", first.join(", "), rest.len()),
        _ if manifest.databases.is_empty() => "NONE: the cluster was empty".into(),
        _ => manifest.databases.join(", "),
    };
    let verification_text = match verification {
        None => "not yet".into(),
        Some(VerificationRecord { verified_at, member, result: VerificationResult::Passed { restore_secs, .. } }) => {
            format!("{verified_at} on {member}, in {restore_secs} s")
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

/// Renders one backup for `galera-ctl backup list`. `last_archived` is the last commit in the binlogs that follow the
/// backup, and `current_uuids` are the candidates for the cluster's state UUID.
pub fn render_backup_entry(
    stored: &StoredBackup,
    last_archived: Option<BinlogCommitId>,
    current_uuids: &[Uuid],
) -> String {
    let logs =
        last_archived.map_or("none archived".into(), |last| format!("up to {}, seqno {}", last.time, last.seqno));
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
