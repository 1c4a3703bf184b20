//! Converts an archived binlog into relay logs that hold only the transactions of a replay plan.
//!
//! The transactions are renumbered from 1 in a separate GTID domain. The original GTIDs may repeat or go backwards, and
//! MariaDB rejects sequence number 0 as corrupt. With the new numbers, `gtid_slave_pos` counts the applied transactions.
//!
//! Most of the time for a small transaction goes into its commit. So consecutive ones are merged into one transaction,
//! which has the number of its last part.

use std::fs::File;
use std::io::{BufWriter, IntoInnerError, Read, Seek, SeekFrom, Write};

use anyhow::{Context, Result, ensure};
use galera::transaction_id::{BinlogCommitId, Gtid};

use crate::binlog::reader::BinlogReader;
use crate::binlog::{
    BINLOG_MAGIC, BinlogEventRole, BinlogTransaction, EVENT_HEADER_BYTES, TransactionCounter, ordinary_row_event_bytes,
};
use crate::io_guards::DiskReserveWriter;
use crate::repository::CHUNK_BYTES;
use crate::rules::recovery_target::ReplayPlan;

/// The GTID domain of the renumbered transactions. It never appears outside a scratch server.
const REPLAY_GTID_DOMAIN_ID: u32 = 4568;
/// Length of the CRC32 that ends every archived event.
const CHECKSUM_BYTES: usize = 4;
const MAX_SMALL_TRANSACTION_BYTES: u64 = 16 << 10;
const MAX_MERGED_TRANSACTIONS: usize = 200;
const TRUNCATED: &str = "the binlog ends before the recovery target";

/// Splits the transactions of a [`ReplayPlan`] into consecutive relay logs.
pub(crate) struct RelayLogWriter<'a, R> {
    events: BinlogReader<R>,
    ids: TransactionCounter,
    plan: &'a ReplayPlan,
    /// The most recent format description event, with which the next relay log must start.
    format_description: Vec<u8>,
    transactions_written: u64,
    already_applied: u64,
    max_merged: usize,
}

struct RelayLog {
    writer: BufWriter<DiskReserveWriter>,
    /// The end of the last complete transaction.
    length: u64,
}

impl RelayLog {
    fn append(&mut self, events: &[u8]) -> Result<()> {
        self.length += events.len() as u64;
        Ok(self.writer.write_all(events)?)
    }
}

/// The changes of several transactions, between the first and the last event of the last one.
#[derive(Default)]
struct MergedTransaction {
    start: Vec<u8>,
    changes: Vec<u8>,
    commit: Vec<u8>,
    count: usize,
}

impl MergedTransaction {
    fn add(&mut self, start: &[u8], changes: &[u8], commit: Vec<u8>) {
        self.changes.extend(changes);
        (self.start, self.commit, self.count) = (start.to_vec(), commit, self.count + 1);
    }

    /// Leaves this empty.
    fn append_to(&mut self, log: &mut RelayLog) -> Result<()> {
        let MergedTransaction { start, changes, commit, .. } = std::mem::take(self);
        [start, changes, commit].iter().try_for_each(|events| log.append(events))
    }
}

impl<'a, R: Read> RelayLogWriter<'a, R> {
    /// Creates a writer for `binlog`, whose first transaction follows the commit `after`.
    pub fn new(binlog: R, after: BinlogCommitId, plan: &'a ReplayPlan) -> Result<Self> {
        Ok(RelayLogWriter {
            events: BinlogReader::from_start(binlog)?,
            ids: TransactionCounter::new(after),
            plan,
            format_description: Vec::new(),
            transactions_written: 0,
            already_applied: 0,
            max_merged: MAX_MERGED_TRANSACTIONS,
        })
    }

    /// Returns the number of transactions in all relay logs so far, which is also the sequence number of the last one.
    pub fn transactions_written(&self) -> u64 {
        self.transactions_written
    }

    /// Makes a new writer leave out the first `applied` transactions of the plan, and merge none of the others.
    pub fn unmerged_after(self, applied: u64) -> Self {
        RelayLogWriter { already_applied: applied, max_merged: 1, ..self }
    }

    /// Writes the next relay log. It ends with the plan's last transaction, or with the first one beyond `max_bytes`.
    pub fn write_next(&mut self, file: DiskReserveWriter, max_bytes: u64) -> Result<()> {
        let mut log = RelayLog { writer: BufWriter::with_capacity(CHUNK_BYTES, file), length: 0 };
        log.append(&BINLOG_MAGIC)?;
        log.append(&self.format_description)?;
        let (mut event, mut merged) = (Vec::new(), MergedTransaction::default());
        let first = self.transactions_written.max(self.already_applied) + 1;
        while self.transactions_written < self.plan.applied
            && (self.transactions_written < first || log.length < max_bytes)
        {
            event.clear();
            match self.events.copy_next_event_if(&mut event, |_| true)?.context(TRUNCATED)? {
                // Every segment starts with this event, so most are repetitions.
                BinlogEventRole::FormatDescription if event != self.format_description => {
                    merged.append_to(&mut log)?;
                    log.append(&event)?;
                    self.format_description.clone_from(&event);
                }
                BinlogEventRole::TransactionStart => {
                    renumber_gtid_event(&mut event, self.transactions_written + 1)?;
                    self.write_transaction(&event, &mut merged, &mut log)?;
                }
                _ => {}
            }
        }
        merged.append_to(&mut log)?;
        let file: File = log.writer.into_inner().map_err(IntoInnerError::into_error)?.into_file();
        Ok(file.set_len(log.length)?)
    }

    /// Reads the transaction that `start` has begun, and adds it to `merged` or to `log` if it is to be applied.
    fn write_transaction(&mut self, start: &[u8], merged: &mut MergedTransaction, log: &mut RelayLog) -> Result<()> {
        let (mut changes, start_offset) = (Vec::new(), self.events.offset);
        while let Some(bytes) = ordinary_row_event_bytes(self.events.peek()?)
            && changes.len() as u64 + bytes <= MAX_SMALL_TRANSACTION_BYTES
        {
            let before = changes.len();
            let role = self.events.copy_next_event_if(&mut changes, |_| true)?.context(TRUNCATED)?;
            let BinlogEventRole::TransactionEnd(transaction) = role else { continue };
            if self.count_if_planned(&transaction) {
                let commit = changes.split_off(before);
                merged.add(start, &changes, commit);
            }
            return if merged.count < self.max_merged { Ok(()) } else { merged.append_to(log) };
        }
        merged.append_to(log)?;
        log.writer.write_all(start)?;
        log.writer.write_all(&changes)?;
        // A transaction's ID is known only at its end, so one that is not wanted is overwritten.
        let transaction = self.copy_rest_of_transaction(&mut log.writer)?;
        if self.count_if_planned(&transaction) {
            log.length += start.len() as u64 + self.events.offset - start_offset;
        } else {
            log.writer.seek(SeekFrom::Start(log.length))?;
        }
        Ok(())
    }

    /// Returns whether the transaction, which follows the previous one, belongs in the relay log.
    fn count_if_planned(&mut self, transaction: &BinlogTransaction) -> bool {
        let is_planned = self.plan.applies(self.ids.next_id(transaction));
        self.transactions_written += u64::from(is_planned);
        is_planned && self.transactions_written > self.already_applied
    }

    fn copy_rest_of_transaction(&mut self, writer: &mut dyn Write) -> Result<BinlogTransaction> {
        loop {
            if let BinlogEventRole::TransactionEnd(transaction) =
                self.events.copy_next_event_if(writer, |_| true)?.context(TRUNCATED)?
            {
                return Ok(transaction);
            }
        }
    }
}

/// Replaces the sequence number and domain of a complete GTID event, and updates its checksum.
fn renumber_gtid_event(event: &mut [u8], sequence: u64) -> Result<()> {
    const CORRUPT: &str = "the binlog has a corrupt GTID event";
    let (content, checksum) = event.split_last_chunk_mut::<CHECKSUM_BYTES>().context(CORRUPT)?;
    ensure!(*checksum == crc32fast::hash(content).to_le_bytes(), CORRUPT);
    let mut body = content.get_mut(EVENT_HEADER_BYTES..).context(CORRUPT)?;
    body.write_all(&sequence.to_le_bytes()).context(CORRUPT)?;
    body.write_all(&REPLAY_GTID_DOMAIN_ID.to_le_bytes()).context(CORRUPT)?;
    *checksum = crc32fast::hash(content).to_le_bytes();
    Ok(())
}

/// Returns the number of the last renumbered transaction in a value of `gtid_slave_pos`; `None` if it has none.
pub(crate) fn parse_applied_count(gtid_slave_pos: &str) -> Option<u64> {
    let mut gtids = gtid_slave_pos.split(',').filter_map(|gtid| gtid.parse::<Gtid>().ok());
    gtids.find(|gtid| gtid.domain_id == REPLAY_GTID_DOMAIN_ID).map(|gtid| gtid.sequence)
}

#[cfg(test)]
mod tests {
    use galera::timestamp::Timestamp;
    use galera::transaction_id::TransactionId;

    use super::*;
    use crate::binlog::archived_transaction::ArchivedTransaction;

    fn event(event_type: u8, body: &[u8]) -> Vec<u8> {
        let length = u32::try_from(EVENT_HEADER_BYTES + body.len() + CHECKSUM_BYTES).unwrap();
        let content = [&[0; 4][..], &[event_type, 1, 0, 0, 0], &length.to_le_bytes(), &[0; 6], body].concat();
        [&content[..], &crc32fast::hash(&content).to_le_bytes()].concat()
    }

    fn format_description(version: u8) -> Vec<u8> {
        event(15, &[version])
    }

    fn transaction(domain: u32, sequence: u64, seqno: u64, rows: &[&[u8]]) -> Vec<u8> {
        let gtid = [&sequence.to_le_bytes()[..], &domain.to_le_bytes(), &[12]].concat();
        let changes = rows.iter().flat_map(|rows| event(23, rows)).collect();
        [event(162, &gtid), changes, event(16, &seqno.to_le_bytes())].concat()
    }

    fn commit(domain: u32, sequence: u64, seqno: u64) -> Vec<u8> {
        // Later transactions are shorter, so that they do not fully overwrite one that is left out.
        transaction(domain, sequence, seqno, &[&vec![0; usize::try_from(30_000 - 1000 * seqno).unwrap()]])
    }

    fn archived(seqno: u64) -> ArchivedTransaction {
        let transaction = BinlogTransaction::new(Gtid { domain_id: 0, server_id: 1, sequence: 0 }, Timestamp(0));
        ArchivedTransaction::new(TransactionId { seqno, index: 0 }, transaction)
    }

    /// Returns the relay logs for a backup that ends with seqno 2, a target of seqno 6, and skipping seqno 5.
    fn relay_logs(max_bytes: u64) -> Vec<Vec<u8>> {
        let binlog = [
            BINLOG_MAGIC.to_vec(),
            format_description(1),
            commit(0, 30, 2),
            commit(0, u64::MAX, 3),
            format_description(1),
            commit(0, 0, 4),
            format_description(2),
            commit(0, 30, 5),
            commit(0, 30, 6),
            commit(0, 31, 7),
        ]
        .concat();
        convert(&binlog, max_bytes, None)
    }

    fn convert(binlog: &[u8], max_bytes: u64, already_applied: Option<u64>) -> Vec<Vec<u8>> {
        let plan = ReplayPlan {
            applied: 3,
            first_applied: Some(archived(3).id),
            last_applied: Some(archived(6)),
            skipped: vec![archived(5)],
            ..ReplayPlan::default()
        };
        let after = BinlogCommitId { seqno: 1, time: Timestamp(0) };
        let mut writer = RelayLogWriter::new(binlog, after, &plan).unwrap();
        if let Some(applied) = already_applied {
            writer = writer.unmerged_after(applied);
        }
        let mut logs = Vec::new();
        while writer.transactions_written() < plan.applied {
            let file = tempfile::NamedTempFile::new().unwrap();
            writer
                .write_next(DiskReserveWriter::new(file.reopen().unwrap(), &std::env::temp_dir()), max_bytes)
                .unwrap();
            logs.push(std::fs::read(file.path()).unwrap().strip_prefix(&BINLOG_MAGIC).unwrap().to_vec());
        }
        logs
    }

    #[test]
    fn planned_transactions_are_renumbered_and_others_are_left_out() {
        let [first, second, third] = [(1, 3), (2, 4), (3, 6)].map(|(n, seqno)| commit(REPLAY_GTID_DOMAIN_ID, n, seqno));
        let [old, new] = [1, 2].map(format_description);
        assert!(relay_logs(u64::MAX) == [[&old[..], &first, &second, &new, &third].concat()]);
        let split = [[&old[..], &first].concat(), [&old[..], &second].concat(), [&old[..], &new, &third].concat()];
        assert!(relay_logs(1) == split);
    }

    #[test]
    fn small_transactions_are_merged_unless_they_check_no_keys_or_one_has_failed() {
        let (plain, unchecked): (&[u8], &[u8]) = (&[1; 8], &[2; 8]);
        let binlog = |last| {
            let commits = (2..=7).map(|seqno| transaction(0, 9, seqno, &[if seqno == 6 { last } else { plain }]));
            [BINLOG_MAGIC.to_vec(), commits.flatten().collect()].concat()
        };
        let relayed = |sequence, seqno, rows: &[&[u8]]| transaction(REPLAY_GTID_DOMAIN_ID, sequence, seqno, rows);
        assert_eq!(convert(&binlog(plain), u64::MAX, None), [relayed(3, 6, &[plain; 3])]);
        let apart = [relayed(2, 4, &[plain; 2]), relayed(3, 6, &[unchecked])].concat();
        assert_eq!(convert(&binlog(unchecked), u64::MAX, None), [apart]);
        assert_eq!(convert(&binlog(plain), 1, Some(1)), [relayed(2, 4, &[plain]), relayed(3, 6, &[plain])]);
    }

    #[test]
    fn applied_count_ignores_other_gtid_domains() {
        assert_eq!(["", "0-1-9", "0-1-9,4568-1-3"].map(parse_applied_count), [None, None, Some(3)]);
    }
}
