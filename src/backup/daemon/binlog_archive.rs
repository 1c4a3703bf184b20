//! Archives this member's binlog by appending segments to the binlog chain of the newest backup.

use anyhow::{Context, Result};
use galera::transaction_id::{BinlogCommitId, Gtid};
use host::sql::heartbeat;
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::backup_status::member_status::BinlogArchiveState;

use crate::binlog::local_files::{BinlogFilesSnapshot, BinlogRange};
use crate::context::BackupContext;
use crate::repository::manifest::{BackupChainPosition, StoredBackup};
use crate::rules::binlog_chain::{BinlogChainBreak, BinlogSegment, last_commit_in_chain};

/// Target size of an archived binlog segment. A segment ends with the first commit beyond this size.
const SEGMENT_BYTES: u64 = 64 << 20;

/// The last archived commit of a binlog chain, and its location in this member's binlog if known.
pub(crate) struct BinlogArchiveCursor {
    chain: String,
    last_commit: BinlogCommitId,
    local_range: Option<BinlogRange>,
}

/// Describes what remains in the local binlog after a segment was archived.
#[derive(PartialEq, Eq)]
enum SegmentRemainder {
    Nothing,
    More,
    /// Only transactions without a seqno remain. A segment must end with a commit that has one.
    WithoutSeqno,
    ChainBroken(BinlogChainBreak),
}

/// Archives all transactions that are not yet in the repository. `saved_cursor` carries the end of the chain from one
/// call to the next, so that the segments need not be listed every time. Calls `on_segment` for each segment written.
pub(crate) fn archive_pending_binlogs(
    context: &BackupContext,
    backups: &[StoredBackup],
    saved_cursor: &mut Option<BinlogArchiveCursor>,
    on_segment: impl Fn(BinlogSegment),
) -> Result<BinlogArchiveState> {
    let before = saved_cursor.take();
    let mut server = context.connect_to_server()?;
    let mut log = require_local_binlog(&mut server)?;
    let Some(StoredBackup { manifest, .. }) = backups.last() else { return Ok(BinlogArchiveState::NoBackup) };
    let missing = Ok(BinlogArchiveState::BinlogGap { backup: manifest.name.clone() });
    let Some(point) = &manifest.chain_position else { return missing };
    let mut cursor = match before.filter(|cursor| cursor.chain == point.chain) {
        Some(cursor) => cursor,
        None => {
            let last_commit =
                last_commit_in_chain(&point.chain, backups, &context.repository.list_segments(Some(&point.chain))?)
                    .unwrap_or(point.last_commit);
            log = require_local_binlog(&mut server)?;
            BinlogArchiveCursor { chain: point.chain.clone(), last_commit, local_range: None }
        }
    };
    let mut marked = false;
    let archived_before = cursor.last_commit;
    loop {
        let remainder = archive_next_segment(context, &log, point, &mut cursor, &on_segment)?;
        // On a busy server, the last GTID usually belongs to a commit that is about to be logged.
        let is_idle = remainder == SegmentRemainder::Nothing && cursor.last_commit == archived_before;
        let needs_marker =
            remainder == SegmentRemainder::WithoutSeqno || (is_idle && ends_with_unlogged_gtid(&mut server)?);
        match remainder {
            SegmentRemainder::ChainBroken(BinlogChainBreak::Gap) => return missing,
            SegmentRemainder::ChainBroken(BinlogChainBreak::LocalSchemaChange) => {
                return Ok(BinlogArchiveState::LocalSchemaChange { backup: manifest.name.clone() });
            }
            SegmentRemainder::More => {}
            _ if needs_marker && !marked => {
                heartbeat::commit_marker_transaction(&mut server).context("could not commit a marker transaction")?;
                (log, marked) = (require_local_binlog(&mut server)?, true);
            }
            SegmentRemainder::Nothing | SegmentRemainder::WithoutSeqno => break,
        }
    }
    *saved_cursor = Some(cursor);
    Ok(BinlogArchiveState::Archiving)
}

/// Returns whether the last GTID went to a statement that was not logged, such as DDL without effect. Unless a commit
/// follows, a crash would make that look like a lost transaction.
fn ends_with_unlogged_gtid(server: &mut Conn) -> Result<bool> {
    let mut query = |statement| server.query_first::<String, _>(statement).map(Option::unwrap_or_default);
    let Ok(assigned) = query("SELECT WSREP_LAST_SEEN_GTID()")?.parse::<Gtid>() else { return Ok(false) };
    let logged = query("SELECT @@gtid_binlog_pos")?;
    let mut logged = logged.split(',').filter_map(|gtid| gtid.parse::<Gtid>().ok());
    Ok(logged.any(|gtid| gtid.domain_id == assigned.domain_id && gtid.sequence < assigned.sequence))
}

fn require_local_binlog(server: &mut Conn) -> Result<BinlogFilesSnapshot> {
    BinlogFilesSnapshot::from_server(server)?.context(
        "the server's binlog has no cluster-wide GTIDs or no checksums: set binlog.gtid_mode, and not binlog_checksum",
    )
}

fn archive_next_segment(
    context: &BackupContext,
    log: &BinlogFilesSnapshot,
    newest: &BackupChainPosition,
    cursor: &mut BinlogArchiveCursor,
    on_segment: impl Fn(BinlogSegment),
) -> Result<SegmentRemainder> {
    let Some(from) = log.find_commit(cursor.last_commit, cursor.local_range.as_ref()) else {
        return Ok(SegmentRemainder::ChainBroken(BinlogChainBreak::Gap));
    };
    let (mut ranges, mut pending) = (Vec::<BinlogRange>::new(), Vec::new());
    let (mut last, mut bytes, mut remainder) = ((cursor.last_commit, from.clone()), 0, SegmentRemainder::Nothing);
    let chain_break = log.scan_until_chain_break(&from, |entry, range| {
        if range == from {
            return true;
        }
        bytes += range.bytes.end - range.bytes.start;
        pending.push(range.clone());
        let Some(commit) = entry.commit_id() else {
            remainder = SegmentRemainder::WithoutSeqno;
            return true;
        };
        // The newest backup is on a diverged branch, so later transactions from this binlog could not be applied to it.
        if last.0.seqno < newest.last_commit.seqno
            && newest.last_commit.seqno <= commit.seqno
            && commit != newest.last_commit
        {
            remainder = SegmentRemainder::ChainBroken(BinlogChainBreak::Gap);
            return false;
        }
        for next in pending.drain(..) {
            match ranges.last_mut().filter(|entry| entry.file == next.file && entry.bytes.end == next.bytes.start) {
                Some(adjoining) => adjoining.bytes.end = next.bytes.end,
                None => ranges.push(next),
            }
        }
        (last, remainder) =
            ((commit, range), if bytes < SEGMENT_BYTES { SegmentRemainder::Nothing } else { SegmentRemainder::More });
        remainder == SegmentRemainder::Nothing
    });
    if !ranges.is_empty() {
        let copy = |writer: &mut dyn std::io::Write| log.copy_ranges(&ranges, writer);
        on_segment(context.repository.write_segment(&cursor.chain, cursor.last_commit, last.0, bytes, copy)?);
    }
    (cursor.last_commit, cursor.local_range) = (last.0, Some(last.1));
    Ok(chain_break.map_or(remainder, SegmentRemainder::ChainBroken))
}
