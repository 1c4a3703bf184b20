//! Resolves an operator's recovery target to a backup and the binlog segments that lead from it to the target.

use anyhow::{Context, Result, anyhow, bail};
use galera::binlog::{BinlogCommitId, BinlogEventRole, BinlogTransaction};
use host::backup_args::RestorePointArgs;
use protocol::backup::binlog_chain::{BinlogSegment, last_commit_in_chain, segments_to_replay};
use protocol::backup::manifest_and_retention::StoredBackup;
use protocol::terminal_text::wrap_indented;

use crate::binlog_reader::BinlogReader;
use crate::repository::{BackupRepository, segment_object_key};
use crate::rules::recovery_target::{
    RecoveryTarget, ReplayPlan, ReplayPlanner, TargetUnreachable, earliest_recovery_time,
};

pub(crate) fn recovery_target(args: &RestorePointArgs) -> RecoveryTarget {
    let named = args.to_time.map(RecoveryTarget::Time).or(args.to_gtid.map(RecoveryTarget::Gtid));
    let otherwise = if args.to_end { RecoveryTarget::EndOfLogs } else { RecoveryTarget::Backup };
    named.or(args.before_gtid.map(RecoveryTarget::BeforeGtid)).unwrap_or(otherwise)
}

/// Returns the backup called `name`, or without a name the best backup for `target`. If no backup can reach the target,
/// returns the oldest, so that resolving it reports the reason. Fails if a GTID target is ambiguous.
pub(crate) fn select_backup(
    repository: &BackupRepository,
    name: Option<&str>,
    target: RecoveryTarget,
) -> Result<StoredBackup> {
    let backups = repository.inventory()?.backups;
    let found = match name {
        Some(name) => backups.iter().find(|stored| stored.manifest.name == name),
        None => target.best_backup(&backups).or(backups.first()),
    };
    if let (None, Some(best), Some(rival)) = (name, found, target.rival_backup_with_other_state_uuid(&backups)) {
        let message = format!(
            "specify the backup by name. {} and {} have different state UUIDs, and each may be followed by a \
             transaction with this GTID",
            best.manifest.name, rival.manifest.name
        );
        bail!("{}", wrap_indented("", &message));
    }
    found.cloned().with_context(|| {
        format!("there is no backup {}in {repository}", name.map_or("".into(), |name| format!("{name} ")))
    })
}

/// A backup, with the binlog segments and transactions that must be replayed to reach a recovery target.
#[derive(Debug, Clone)]
pub(crate) struct RestorePoint {
    pub stored: StoredBackup,
    pub segments: Vec<BinlogSegment>,
    pub replay: ReplayPlan,
}

impl RestorePoint {
    /// Selects the backup and plans the replay that the operator's arguments ask for.
    pub fn from_args(repository: &BackupRepository, args: &RestorePointArgs) -> Result<RestorePoint> {
        if let Some(time) = args.to_time
            && let Some(earliest) = earliest_recovery_time(&repository.inventory()?.backups)
            && time < earliest
        {
            bail!("cannot restore to {time} UTC. The earliest recovery point is {earliest} UTC");
        }
        let target = recovery_target(args);
        RestorePoint::resolve(repository, select_backup(repository, args.backup.as_deref(), target)?, target, |_| ())
    }

    /// Reads the archived binlogs up to `target` and plans the replay. Calls `on_transaction` for each transaction that
    /// will be applied. Fails if the target cannot be reached from the backup.
    pub fn resolve(
        repository: &BackupRepository,
        stored: StoredBackup,
        target: RecoveryTarget,
        mut on_transaction: impl FnMut(&BinlogTransaction),
    ) -> Result<RestorePoint> {
        let to_error = |reason: TargetUnreachable| anyhow!(reason).context(stored.manifest.name.clone());
        let Some(point) = target.replay_start(&stored.manifest).map_err(to_error)? else {
            return Ok(RestorePoint { stored, segments: Vec::new(), replay: ReplayPlan::default() });
        };
        let archived = repository.list_segments(Some(&point.chain))?;
        let path = segments_to_replay(point, &archived);
        let mut planner =
            ReplayPlanner::new(point, path.first().map_or(point.last_commit, |first| first.after), target);
        let (mut segments, mut reached) = (Vec::new(), point.last_commit);
        for segment in path {
            if planner.is_target_reached() {
                break;
            }
            read_segment_transactions(repository, segment, |transaction| {
                planner.push_transaction(transaction).map_err(to_error)?.then(|| on_transaction(transaction));
                Ok(())
            })?;
            reached = segment.last;
            segments.push(segment.clone());
        }
        let has_later_segments =
            last_commit_in_chain(&point.chain, &[], &archived).is_some_and(|end| end.seqno > reached.seqno);
        let replay = planner.finish(has_later_segments).map_err(to_error)?;
        Ok(RestorePoint { stored, segments, replay })
    }
}

fn read_segment_transactions(
    repository: &BackupRepository,
    segment: &BinlogSegment,
    mut on_transaction: impl FnMut(&BinlogTransaction) -> Result<()>,
) -> Result<()> {
    repository.read_object(&segment_object_key(segment), None, |reader| {
        let (mut events, mut last) = (BinlogReader::from_start(reader)?, None::<BinlogCommitId>);
        while let Some(event) = events.next_event()? {
            if let BinlogEventRole::TransactionEnd(transaction) = event {
                last = transaction.commit_id();
                on_transaction(&transaction)?;
            }
        }
        anyhow::ensure!(last == Some(segment.last), "the binlog segment's last commit does not match its file name");
        Ok(())
    })
}
