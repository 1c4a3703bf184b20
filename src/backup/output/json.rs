//! The `--json` output of `galera-ctl backup`. Times are RFC 3339 in UTC.

use galera::binlog::{BinlogCommitId, BinlogTransaction};
use protocol::backup::manifest_and_retention::{StoredBackup, VerificationResult};
use serde_json::{Value, json};

/// Describes one backup. `last_archived` is the last commit in the binlogs that follow the backup.
pub fn backup_to_json(stored: &StoredBackup, last_archived: Option<BinlogCommitId>) -> Value {
    let manifest = &stored.manifest;
    let verification = stored.verification.as_ref().map(|record| {
        let error = match &record.result {
            VerificationResult::Passed { .. } => None,
            VerificationResult::Corrupt { reason } => Some(reason),
        };
        json!({
            "time": record.verified_at.to_rfc3339(),
            "member": record.member,
            "passed": error.is_none(),
            "error": error,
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
        "binlogs_until": last_archived.map(|last| last.time.to_rfc3339()),
    })
}

pub fn transaction_to_json(transaction: &BinlogTransaction) -> Value {
    json!({
        "time": transaction.time.to_rfc3339(),
        "gtid": transaction.gtid.to_string(),
        "seqno": transaction.seqno,
        "summary": transaction.summary,
    })
}
