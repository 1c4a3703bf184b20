//! Resolves an operator's recovery target to a backup and the binlog segments that lead from it to the target.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, Result, anyhow, bail};
use galera::transaction_id::TransactionId;
use host::program::progress_meter::{ProgressMeter, WorkUnit};
use protocol::backup_status::recovery_window::RecoveryWindow;

use crate::args::RestorePointArgs;
use crate::binlog::archived_transaction::{ArchivedTransaction, read_transactions};
use crate::rebuild::segment_fetcher::{BinlogSpool, SegmentFetcher, SpooledBinlog};
use crate::repository::manifest::StoredBackup;
use crate::repository::{BackupRepository, SegmentUnreadable};
use crate::rules::binlog_chain::{BinlogSegment, last_commit_in_chain, segments_to_replay};
use crate::rules::recovery_target::{
    ArchiveEnd, RecoveryRequest, RecoveryTarget, ReplayPlan, ReplayPlanner, TargetUnreachable, TransactionsAroundId,
    backups_beyond, default_target, earliest_recovery_time, segment_spans, window_beyond_binlogs,
    window_that_reaches_further,
};
use crate::rules::restored_gtids::RestoredGtids;

/// Returns what the operator has asked for; `None` if the arguments name neither a target nor a transaction to skip.
pub(crate) fn recovery_request(args: &RestorePointArgs) -> Option<RecoveryRequest> {
    let target = (args.to_time.map(RecoveryTarget::Time))
        .or(args.to_transaction.map(RecoveryTarget::Transaction))
        .or(args.before_transaction.map(RecoveryTarget::BeforeTransaction))
        .or(args.no_binlogs.then_some(RecoveryTarget::Backup))
        .or((args.to_end || !args.skip_transaction.is_empty()).then_some(RecoveryTarget::EndOfLogs))?;
    Some(RecoveryRequest { target, skip: args.skip_transaction.iter().copied().collect() })
}

/// Returns the backup called `name`, or without a name the one that [`RecoveryRequest::select_backup`] selects.
pub(crate) fn select_backup(
    repository: &BackupRepository,
    name: Option<&str>,
    request: impl Into<RecoveryRequest>,
) -> Result<StoredBackup> {
    let inventory = repository.inventory()?;
    if let Some((name, reason)) = name.and_then(|name| inventory.unreadable.get_key_value(name)) {
        bail!("backup {name} is unusable: {reason}");
    }
    let found = match name {
        Some(name) => inventory.backups_ignoring_unusable().iter().find(|stored| stored.manifest.name == name),
        None => request
            .into()
            .select_backup(inventory.backups_up_to_newest()?, &repository.list_segments(None)?)
            .map_err(anyhow::Error::msg)?,
    };
    found.cloned().with_context(|| {
        format!("there is no backup {}in {repository}", name.map_or("".into(), |name| format!("{name} ")))
    })
}

/// Returns the last transaction before the missing segment, if that is why [`RestorePoint::resolve`] has failed.
pub(crate) fn archive_gap(error: &anyhow::Error) -> Option<&ArchiveEnd> {
    match error.downcast_ref() {
        Some(TargetUnreachable::ArchiveGap(end)) => Some(end),
        _ => None,
    }
}

/// A backup, with the binlog segments and transactions that must be replayed to reach a recovery target.
#[derive(Debug)]
pub(crate) struct RestorePoint {
    pub stored: StoredBackup,
    pub target: RecoveryTarget,
    /// The spooled binlog segments up to the recovery target; `None` if there are none, or if they were read only for a
    /// plan.
    pub binlog: Option<SpooledBinlog>,
    pub replay: ReplayPlan,
    pub gtids: RestoredGtids,
    /// A recovery window with the same state UUID that ends after this restore point. Only [`Self::from_args`] sets it.
    pub further_window: Option<RecoveryWindow>,
}

impl RestorePoint {
    /// Returns a sentence with the statement that makes a server with this data continue from the cluster's binlog.
    pub(crate) fn replica_hint(&self) -> Option<String> {
        // Data from which a transaction was skipped matches no position in that binlog.
        let gtid = self.gtids.replica_position().filter(|_| self.replay.skipped.is_empty())?;
        Some(format!("To start a replica from this data: `SET GLOBAL gtid_slave_pos = '{gtid}'`"))
    }

    /// Selects the backup and plans the replay that the operator's arguments ask for. See [`Self::resolve`].
    pub fn from_args(
        repository: &BackupRepository,
        args: &RestorePointArgs,
        spool_dir: Option<&Path>,
    ) -> Result<RestorePoint> {
        let (inventory, segments) = repository.inventory_with_segments()?;
        // The unusable backup may be the newest, and choosing an older one would silently restore less.
        if let (None, Some((name, reason))) = (&args.backup, inventory.unreadable.last_key_value()) {
            bail!("backup {name} is unusable: {reason}. To use another backup, specify its name");
        }
        let backups = inventory.backups_ignoring_unusable().to_vec();
        if let Some(time) = args.to_time
            && let Some(earliest) = earliest_recovery_time(&backups)
            && time < earliest
        {
            bail!("cannot restore to {time} UTC. The earliest recovery point is {earliest} UTC");
        }
        let request = recovery_request(args)
            .unwrap_or_else(|| default_target(&backups, &segments, args.backup.as_deref()).into());
        let stored = select_backup(repository, args.backup.as_deref(), request.clone())?;
        // A transaction to skip can select a backup whose binlogs end early.
        if args.backup.is_none()
            && request.target == RecoveryTarget::EndOfLogs
            && request.replay_start(&stored.manifest).is_ok()
            && let Some(window) = window_beyond_binlogs(&backups, &segments, &stored)
        {
            bail!(
                "the binlogs of backup {name} do not reach the end of the recovery window. Backup {} reaches that end, \
                 at {} UTC. To stop where the binlogs end and leave out all later commits, specify `{name} --to-end`",
                window.backup,
                window.to,
                name = stored.manifest.name
            );
        }
        let further_window = window_that_reaches_further(&backups, &segments, &stored, request.target);
        let point = RestorePoint::resolve(repository, stored.clone(), request, spool_dir, |_| ()).map_err(|error| {
            let is_usable = |other: &&StoredBackup| {
                !other.is_corrupt() && other.manifest.position.state_uuid() == stored.manifest.position.state_uuid()
            };
            match archive_gap(&error).and_then(|gap| backups_beyond(&backups, &stored, Some(gap)).find(is_usable)) {
                Some(later) => anyhow!("{error:#}. To restore a later point, use backup {}", later.manifest.name),
                None => error,
            }
        })?;
        Ok(RestorePoint { further_window, ..point })
    }

    /// Reads the archived binlogs up to the recovery target and plans the replay. Calls `on_transaction` for each
    /// transaction that will be applied. Fails if the target cannot be reached from the backup, or is ambiguous.
    ///
    /// A caller that will replay the binlogs passes `spool_dir`, in which they are kept until then.
    pub fn resolve(
        repository: &BackupRepository,
        stored: StoredBackup,
        request: impl Into<RecoveryRequest>,
        spool_dir: Option<&Path>,
        mut on_transaction: impl FnMut(&ArchivedTransaction),
    ) -> Result<RestorePoint> {
        let request = request.into();
        let to_error = |reason: TargetUnreachable| anyhow!(reason).context(stored.manifest.name.clone());
        let mut gtids = RestoredGtids::default();
        if let Some(position) = &stored.manifest.chain_position {
            gtids.push(position.last_gtid);
        }
        let Some(point) = request.replay_start(&stored.manifest).map_err(to_error)? else {
            return Ok(RestorePoint {
                stored,
                target: request.target,
                binlog: None,
                replay: ReplayPlan::default(),
                gtids,
                further_window: None,
            });
        };
        let archived = repository.list_segments(Some(&point.chain))?;
        for id in request.transaction_ids() {
            if !segments_agree(repository, &archived, id)? {
                return Err(to_error(TargetUnreachable::SegmentsDisagree(id)));
            }
        }
        let path = segments_to_replay(point, &archived);
        let mut planner =
            ReplayPlanner::new(point, path.first().map_or(point.last_commit, |first| first.after), &request);
        let mut reached = point.last_commit;
        let mut fetcher = SegmentFetcher::new(repository, &path);
        let mut spool = spool_dir.map(BinlogSpool::create_in).transpose()?;
        let segments_read = Arc::new(AtomicU64::new(0));
        // Without a spool the caller may print transactions, which the meter would overwrite.
        let _meter = spool_dir.map(|_| {
            ProgressMeter::with_estimate(
                "Fetching binlogs",
                WorkUnit::Items("segments"),
                &segments_read,
                path.len() as u64,
            )
        });
        for segment in &path {
            if planner.has_passed_target() {
                break;
            }
            let is_needed = !planner.is_target_reached();
            let read = fetcher.read_next(spool.as_mut().filter(|_| is_needed), |binlog| {
                read_transactions(binlog, segment, |transaction| {
                    if planner.push_transaction(&transaction).map_err(to_error)? {
                        gtids.push(transaction.gtid);
                        on_transaction(&transaction);
                    }
                    Ok(())
                })
            });
            // A segment after the target only shows the first transaction left out, so it may well be damaged.
            if !is_needed {
                break;
            }
            read?;
            reached = segment.last;
            segments_read.fetch_add(1, Ordering::Relaxed);
        }
        let has_later_segments =
            last_commit_in_chain(&point.chain, &[], &archived).is_some_and(|end| end.seqno > reached.seqno);
        let replay = planner.finish(&stored.manifest.name, has_later_segments).map_err(to_error)?;
        let binlog = spool.map(BinlogSpool::finish).transpose()?.flatten();
        Ok(RestorePoint { stored, target: request.target, binlog, replay, gtids, further_window: None })
    }
}

/// Returns whether `id` means the same transaction in every readable segment that spans it.
fn segments_agree(repository: &BackupRepository, archived: &[BinlogSegment], id: TransactionId) -> Result<bool> {
    let overlapping: Vec<&BinlogSegment> = archived.iter().filter(|segment| segment_spans(segment, id)).collect();
    if overlapping.len() < 2 {
        return Ok(true);
    }
    let mut fingerprints = Vec::new();
    for segment in overlapping {
        let mut fingerprint = TransactionsAroundId::new(id);
        let read = read_segment_transactions(repository, segment, |transaction| {
            fingerprint.push_transaction(&transaction);
            Ok(())
        });
        match read {
            Ok(()) => fingerprints.push(fingerprint),
            Err(error) if error.is::<SegmentUnreadable>() => {}
            Err(error) => return Err(error),
        }
    }
    fingerprints.dedup();
    Ok(fingerprints.len() < 2)
}

fn read_segment_transactions(
    repository: &BackupRepository,
    segment: &BinlogSegment,
    on_transaction: impl FnMut(ArchivedTransaction) -> Result<()>,
) -> Result<()> {
    repository.read_segment(segment, |reader| read_transactions(reader, segment, on_transaction))
}
