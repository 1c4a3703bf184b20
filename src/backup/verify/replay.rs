//! Replays a backup's archived binlogs as part of its verification, and writes the verification's records.

use std::time::Instant;

use anyhow::{Error, Result};
use galera::transaction_id::{BinlogCommitId, TransactionId};
use host::clock;

use crate::context::BackupContext;
use crate::output::print_wrapped;
use crate::rebuild::binlog_replay::{ReplayFailed, replay_binlogs};
use crate::rebuild::prepared_datadir::PreparedDatadir;
use crate::rebuild::restore_point::RestorePoint;
use crate::repository::SegmentUnreadable;
use crate::repository::manifest::{
    ReplayFailure, ReplayRecord, ReplayTiming, StoredBackup, VerificationRecord, VerificationResult,
};
use crate::rules::recovery_target::{RecoveryTarget, TargetUnreachable};

/// How far a replay got, and the fault in the binlogs that stopped it.
pub(crate) struct ReplayOutcome {
    pub replayed_to: BinlogCommitId,
    pub failure: Option<ReplayFailure>,
    timing: Option<ReplayTiming>,
}

/// Applies the binlogs from the backup's last commit `start` up to the commit `end`. A fault in the binlogs is an
/// outcome. An error means that the repository, the keys or this VM have failed, which says nothing about the binlogs.
pub(crate) fn replay_up_to(
    context: &BackupContext,
    data: &PreparedDatadir,
    stored: &StoredBackup,
    start: BinlogCommitId,
    end: BinlogCommitId,
) -> Result<ReplayOutcome> {
    if end.seqno <= start.seqno {
        return Ok(ReplayOutcome { replayed_to: start, failure: None, timing: None });
    }
    let started_at = Instant::now();
    let target = RecoveryTarget::Transaction(end.into());
    let point =
        match RestorePoint::resolve(&context.repository, stored.clone(), target, Some(context.spool_dir()), |_| ()) {
            Ok(point) => point,
            Err(error) => {
                // Nothing has been applied yet, so the binlogs before an unreadable segment can still be tested.
                let unreadable = error.downcast_ref::<SegmentUnreadable>().map(|unreadable| unreadable.segment.after);
                let before = match unreadable.filter(|after| after.seqno < end.seqno) {
                    Some(after) => replay_up_to(context, data, stored, start, after)?,
                    None => ReplayOutcome { replayed_to: start, failure: None, timing: None },
                };
                return if before.failure.is_some() { Ok(before) } else { classify_failure(error, before.replayed_to) };
            }
        };
    if let Err(error) = replay_binlogs(context, data, &point) {
        return classify_failure(error, start);
    }
    if let Some(last) = &point.replay.last_applied {
        print_wrapped(&format!("Applied its binlogs: {} transactions, up to {last}.", point.replay.applied));
    }
    let timing = ReplayTiming { transactions: point.replay.applied, secs: started_at.elapsed().as_secs() + 1 };
    Ok(ReplayOutcome { replayed_to: end, failure: None, timing: Some(timing) })
}

/// Converts `error` to an outcome if the binlogs caused it. `replayed_to` is a commit that is known to be applied.
fn classify_failure(error: Error, mut replayed_to: BinlogCommitId) -> Result<ReplayOutcome> {
    let failure = if let Some(failed) = error.downcast_ref::<ReplayFailed>() {
        replayed_to = failed.last_applied.unwrap_or(replayed_to);
        ReplayFailure::Transaction { id: failed.transaction, time: failed.time, reason: failed.reason.clone() }
    } else if let Some(SegmentUnreadable { segment, reason }) = error.downcast_ref() {
        ReplayFailure::Segment { after: segment.after, last: segment.last, reason: reason.clone() }
    } else if let Some(TargetUnreachable::DivergedChain) = error.downcast_ref() {
        ReplayFailure::Transaction {
            id: TransactionId { seqno: replayed_to.seqno, index: 1 },
            time: replayed_to.time,
            reason: "the archived binlogs do not continue from the backup".into(),
        }
    } else {
        return Err(error);
    };
    Ok(ReplayOutcome { replayed_to, failure: Some(failure), timing: None })
}

/// Writes a verification record. Without an `outcome`, it keeps that of the previous replay, so that an interrupted
/// verification does not erase a known fault.
pub(crate) fn record_verification(
    context: &BackupContext,
    stored: &StoredBackup,
    result: VerificationResult,
    outcome: Option<ReplayOutcome>,
) -> Result<()> {
    let inventory = context.repository.inventory()?;
    let backups = inventory.backups_ignoring_unusable();
    let numbers = backups.iter().filter_map(|backup| Some(backup.verification.as_ref()?.sequence_number));
    let sequence_number = numbers.max().unwrap_or(0).saturating_add(1);
    let replay = match outcome {
        Some(ReplayOutcome { replayed_to, failure, timing }) => {
            Some(ReplayRecord { sequence_number, replayed_to, failure, timing })
        }
        None => stored.replay().cloned(),
    };
    let member = context.member.instance.clone();
    let record = VerificationRecord { sequence_number, verified_at: clock::now(), member, result, replay };
    context.repository.record_verification(&stored.manifest.name, &record)
}
