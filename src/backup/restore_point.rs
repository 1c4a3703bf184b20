//! What is restored: a backup, and so much of the logs as leads to the moment that a person named.

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use galera::binlog::{BinlogEventRole, BinlogTransaction, CommitId, Gtid};
use galera::timestamp::Timestamp;
use host::cli;
use protocol::backup::binlog_chain::{BinlogSegment, chain_end, segments_to_replay};
use protocol::backup::manifest::StoredBackup;

use crate::binlog_reader::BinlogReader;
use crate::output::BackupMessage;
use crate::repository::{BackupRepository, segment_key};
use crate::rules::recovery_target::{RecoveryTarget, ReplayPlan, ReplayPlanner, TargetUnreachable};

/// What a person asks for.
#[derive(Debug, Clone, Default, Args)]
pub struct RestorePointArgs {
    /// The backup's name; the newest that fits where none is given
    pub backup: Option<String>,
    /// Apply the logs up to this second, in UTC
    #[arg(long, value_name = "TIME", value_parser = cli::parse_timestamp, group = "target")]
    to_time: Option<Timestamp>,
    /// Apply the logs up to this transaction, and with it
    #[arg(long, value_name = "GTID", group = "target")]
    to_gtid: Option<Gtid>,
    /// Apply the logs up to this transaction, and without it
    #[arg(long, value_name = "GTID", group = "target")]
    before_gtid: Option<Gtid>,
    /// Apply all logs that were shipped
    #[arg(long, group = "target")]
    to_end: bool,
}

impl RestorePointArgs {
    pub(crate) fn target(&self) -> RecoveryTarget {
        let named = self.to_time.map(RecoveryTarget::Time).or(self.to_gtid.map(RecoveryTarget::Gtid));
        let otherwise = if self.to_end { RecoveryTarget::EndOfLogs } else { RecoveryTarget::Backup };
        named.or(self.before_gtid.map(RecoveryTarget::BeforeGtid)).unwrap_or(otherwise)
    }

    pub(crate) fn resolve(&self, repository: &BackupRepository) -> Result<RestorePoint> {
        RestorePoint::resolve(
            repository,
            select_backup(repository, self.backup.as_deref(), self.target())?,
            self.target(),
            |_| (),
        )
    }
}

/// The backup of this name; without one, the best for this target, or else the oldest, which tells why it is none.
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
    if let (None, Some(best), Some(rival)) = (name, found, target.ambiguous_backup(&backups)) {
        bail!("{}", BackupMessage::AmbiguousGtid(&best.manifest.name, &rival.manifest.name));
    }
    found.cloned().with_context(|| {
        format!("there is no backup {}in {repository}", name.map_or("".into(), |name| format!("{name} ")))
    })
}

/// What that comes to.
#[derive(Debug, Clone)]
pub(crate) struct RestorePoint {
    pub stored: StoredBackup,
    pub segments: Vec<BinlogSegment>,
    pub replay: ReplayPlan,
}

impl RestorePoint {
    /// Reads the logs as far as they are needed, and shows each transaction that is to be applied.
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
        let has_later_segments = chain_end(&point.chain, &[], &archived).is_some_and(|end| end.seqno > reached.seqno);
        let replay = planner.finish(has_later_segments).map_err(to_error)?;
        Ok(RestorePoint { stored, segments, replay })
    }
}

fn read_segment_transactions(
    repository: &BackupRepository,
    segment: &BinlogSegment,
    mut on_transaction: impl FnMut(&BinlogTransaction) -> Result<()>,
) -> Result<()> {
    repository.read_object(&segment_key(segment), None, |reader| {
        let (mut events, mut last) = (BinlogReader::from_start(reader)?, None::<CommitId>);
        while let Some(event) = events.next_event()? {
            if let BinlogEventRole::TransactionEnd(transaction) = event {
                last = transaction.commit_id();
                on_transaction(&transaction)?;
            }
        }
        anyhow::ensure!(last == Some(segment.last), "it does not end as its name says");
        Ok(())
    })
}
