//! The `--json` output of `galera-ctl backup`. Times are RFC 3339 in UTC.

use galera::timestamp::Timestamp;
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};
use serde_json::{Value, json};

use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::binlog::row_changes::TableChange;
use crate::repository::manifest::{StoredBackup, VerificationResult};
use crate::rules::coverage::BackupReach;

pub fn recovery_window_to_json(window: &RecoveryWindow) -> Value {
    json!({
        "from": window.from.to_rfc3339(),
        "to": window.to.to_rfc3339(),
        "verified_to": window.verified_to.map(Timestamp::to_rfc3339),
        "backup": window.backup,
        "state_uuid": window.state_uuid.to_string(),
        "has_binlogs": window.has_binlogs,
        "breaks": window.breaks.iter().map(break_to_json).collect::<Vec<_>>(),
    })
}

fn break_to_json(found: &WindowBreak) -> Value {
    let kind = match found {
        WindowBreak::MissingSegment { .. } => "missing_segment",
        WindowBreak::UnreadableSegment { .. } => "unreadable_segment",
        WindowBreak::ReplayFailed { .. } => "replay_failed",
        WindowBreak::BinlogsWithoutBackup { .. } => "binlogs_without_backup",
        WindowBreak::AbandonedBranch { .. } => "abandoned_branch",
    };
    json!({ "type": kind, "message": found.to_string() })
}

/// Describes one backup. `reach` is `None` for a corrupt backup.
pub fn backup_to_json(stored: &StoredBackup, reach: Option<&BackupReach>) -> Value {
    let manifest = &stored.manifest;
    let verification = stored.verification.as_ref().map(|record| {
        let error = match &record.result {
            VerificationResult::Passed { .. } => {
                stored.replay().and_then(|replay| Some(WindowBreak::from(replay.failure.as_ref()?).to_string()))
            }
            VerificationResult::Corrupt { reason } => Some(reason.clone()),
        };
        json!({
            "time": record.verified_at.to_rfc3339(),
            "member": record.member,
            "passed": error.is_none(),
            "error": error,
            "broken_tables": stored.broken_tables(),
            "replayed_to": stored.replay().map(|replay| replay.replayed_to.time.to_rfc3339()),
        })
    });
    json!({
        "name": manifest.name,
        "finished_at": manifest.finished_at.to_rfc3339(),
        "taken_from": manifest.taken_from,
        "server_version": manifest.server_version,
        "state_uuid": manifest.position.state_uuid().to_string(),
        "seqno": manifest.position.seqno(),
        "databases": manifest.databases,
        "data_bytes": manifest.data_bytes,
        "stored_bytes": manifest.stored_bytes,
        "encrypted": !manifest.recipients.is_empty(),
        "verification": verification,
        "trigger": manifest.trigger,
        "recoverable_to": reach.map(|reach| reach.end.time.to_rfc3339()),
        "break": reach.and_then(|reach| reach.stopped_by.as_ref()).map(break_to_json),
    })
}

pub fn transaction_to_json(transaction: &ArchivedTransaction) -> Value {
    let change_to_json = |change: &TableChange| {
        json!({
            "kind": change.kind.keyword(),
            "database": change.database,
            "table": change.table,
            "rows": change.rows,
        })
    };
    json!({
        "id": transaction.id.to_string(),
        "time": transaction.time.to_rfc3339(),
        "gtid": transaction.gtid.to_string(),
        "seqno": transaction.commit_id().map(|commit| commit.seqno),
        "summary": transaction.summary(),
        "fully_read": transaction.is_fully_read(),
        "changes": transaction.changes.iter().map(change_to_json).collect::<Vec<_>>(),
    })
}
