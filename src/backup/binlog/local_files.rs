//! Reads the local member's binlog directly from its files.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use galera::transaction_id::BinlogCommitId;
use host::log;
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::binlog::file_boundary::{BoundaryEvent, FileBoundaryTracker};
use crate::binlog::reader::BinlogReader;
use crate::binlog::{BINLOG_MAGIC, BinlogEventRole, BinlogTransaction, LOCAL_GTID_DOMAIN_ID};
use crate::rules::binlog_chain::{BinlogChainBreak, BinlogContinuityChecker};

/// A byte range in one of the member's binlog files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct BinlogRange {
    pub file: String,
    pub bytes: Range<u64>,
}

/// A snapshot of the names and lengths of the member's binlog files.
pub(crate) struct BinlogFilesSnapshot {
    dir: PathBuf,
    files: Vec<(String, u64)>,
}

impl BinlogFilesSnapshot {
    /// Lists the server's binlog files. Returns `None` if the binlog is off or unsuitable for archiving, for example if
    /// its GTIDs do not distinguish replicated transactions from local ones.
    pub fn from_server(server: &mut Conn) -> Result<Option<BinlogFilesSnapshot>> {
        let base: Option<String> = server.query_first(format!(
            "SELECT @@log_bin_basename FROM DUAL WHERE @@log_bin AND @@log_slave_updates AND @@wsrep_gtid_mode \
             AND @@global.gtid_domain_id = {LOCAL_GTID_DOMAIN_ID} AND @@binlog_checksum = 'CRC32' \
             AND NOT @@encrypt_binlog"
        ))?;
        let Some(base) = base else { return Ok(None) };
        Ok(Some(BinlogFilesSnapshot {
            dir: PathBuf::from(base).with_file_name(""),
            files: server.query("SHOW BINARY LOGS")?,
        }))
    }

    /// Returns the binlog position at which the next transaction will be written.
    pub fn end_position(&self) -> Option<BinlogRange> {
        self.files.last().map(|(file, length)| BinlogRange { file: file.clone(), bytes: *length..*length })
    }

    /// Returns this snapshot cut off at byte `length` of `file`; `None` if the snapshot does not contain that file.
    pub fn truncated_at(mut self, file: &str, length: u64) -> Option<BinlogFilesSnapshot> {
        self.files.truncate(self.files.iter().position(|(name, _)| name == file)?);
        self.files.push((file.to_owned(), length));
        Some(self)
    }

    fn open_range(&self, file: &str, bytes: &Range<u64>) -> Result<io::Take<File>> {
        let mut opened = File::open(self.dir.join(file)).with_context(|| format!("could not open {file}"))?;
        opened.seek(SeekFrom::Start(bytes.start))?;
        Ok(opened.take(bytes.end.saturating_sub(bytes.start)))
    }

    /// Calls `visit` for each transaction in a byte range of `file` until it returns `false`. Returns whether the scan
    /// reached the end of the range.
    fn scan_range(
        &self,
        file: &str,
        bytes: Range<u64>,
        boundaries: &mut FileBoundaryTracker,
        visit: &mut dyn FnMut(BinlogTransaction, BinlogRange, bool) -> bool,
    ) -> Result<bool> {
        let mut events = BinlogReader::at_offset(self.open_range(file, &bytes)?, bytes.start);
        let mut transaction_start = bytes.start;
        loop {
            let (before, mut boundary) = (events.offset, None);
            let event =
                events.inspect_next_event(|header, body| BoundaryEvent::read(header, body).map(|read| boundary = read));
            let Some(event) = event.with_context(|| format!("could not read {file}"))? else { return Ok(true) };
            if let Some(boundary) = boundary {
                let lacks_checksums = matches!(boundary, BoundaryEvent::Start { has_checksums: false, .. });
                ensure!(!lacks_checksums, "{file} was written with binlog_checksum = NONE");
                boundaries.push_event(&boundary);
            }
            if event == BinlogEventRole::TransactionStart {
                transaction_start = before;
            }
            if let BinlogEventRole::TransactionEnd(transaction) | BinlogEventRole::LocalDdl(transaction) = event {
                let range = BinlogRange { file: file.to_owned(), bytes: transaction_start..events.offset };
                let may_follow_loss = boundaries.push_transaction(transaction.gtid);
                if !visit(transaction, range, may_follow_loss) {
                    return Ok(false);
                }
            }
        }
    }

    /// Calls `visit` for each transaction starting at `from`, until it returns `false`. The third argument of `visit`
    /// is true if the binlog can have lost transactions just before that one.
    pub fn for_each_transaction(
        &self,
        from: &BinlogRange,
        mut visit: impl FnMut(BinlogTransaction, BinlogRange, bool) -> bool,
    ) -> Result<()> {
        let mut boundaries = FileBoundaryTracker::default();
        for (file, length) in self.files.iter().skip_while(|(file, _)| *file != from.file) {
            let start = if *file == from.file { from.bytes.start } else { BINLOG_MAGIC.len() as u64 };
            if !self.scan_range(file, start..*length, &mut boundaries, &mut visit)? {
                break;
            }
        }
        Ok(())
    }

    /// Calls `visit` for each transaction starting at `from`, until it returns `false` or the binlog chain breaks.
    /// Returns the break, if any. A read error counts as a gap.
    pub fn scan_until_chain_break(
        &self,
        from: &BinlogRange,
        mut visit: impl FnMut(BinlogTransaction, BinlogRange) -> bool,
    ) -> Option<BinlogChainBreak> {
        let (mut continuity, mut chain_break) = (BinlogContinuityChecker::default(), Some(BinlogChainBreak::Gap));
        let read = self.for_each_transaction(from, |transaction, range, may_follow_loss| {
            chain_break = continuity.check_next(&transaction, may_follow_loss);
            chain_break.is_none() && visit(transaction, range)
        });
        read.inspect_err(log_read_error).map_or(Some(BinlogChainBreak::Gap), |()| chain_break)
    }

    /// Locates a commit in the local binlog. `hint` is its previous location, which is rechecked because an SST may
    /// have replaced the files.
    pub fn find_commit(&self, commit: BinlogCommitId, hint: Option<&BinlogRange>) -> Option<BinlogRange> {
        let search = |file: &str, bytes| {
            let (mut found, mut has_earlier) = (None, false);
            let mut visit = |transaction: BinlogTransaction, range, _| {
                found = (transaction.commit_id() == Some(commit)).then_some(range);
                has_earlier |= transaction.seqno.is_some_and(|seqno| seqno <= commit.seqno);
                transaction.seqno < Some(commit.seqno)
            };
            self.scan_range(file, bytes, &mut FileBoundaryTracker::default(), &mut visit).map(|_| (found, has_earlier))
        };
        if let Some(Ok((Some(found), _))) = hint.map(|transaction| search(&transaction.file, transaction.bytes.clone()))
        {
            return Some(found);
        }
        for (file, length) in self.files.iter().rev() {
            if let (found, true) = search(file, BINLOG_MAGIC.len() as u64..*length).inspect_err(log_read_error).ok()? {
                return found;
            }
        }
        None
    }

    /// Writes a valid binlog file that contains the events in `ranges`.
    pub fn copy_ranges(&self, ranges: &[BinlogRange], writer: &mut dyn Write) -> Result<()> {
        writer.write_all(&BINLOG_MAGIC)?;
        let mut before = None;
        for BinlogRange { file, bytes } in ranges {
            if before.replace(file) != Some(file) {
                let first = BinlogReader::from_start(self.open_range(file, &(0..bytes.start))?)?
                    .copy_next_event_if(writer, |_| true)?;
                ensure!(
                    first == Some(BinlogEventRole::FormatDescription),
                    "{file} does not begin with a format description event"
                );
            }
            let copied = io::copy(&mut self.open_range(file, bytes)?, writer)?;
            ensure!(copied == bytes.end - bytes.start, "{file} was truncated while being read");
        }
        Ok(())
    }
}

fn log_read_error(error: &anyhow::Error) {
    log::warn("backup.binlog_unreadable", &[("reason", &format!("{error:#}"))]);
}
