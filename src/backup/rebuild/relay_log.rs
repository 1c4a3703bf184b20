//! Converts an archived binlog into relay logs that hold only the transactions of a replay plan.
//!
//! The transactions are renumbered from 1 in a separate GTID domain. The original GTIDs may repeat or go backwards, and
//! MariaDB rejects sequence number 0 as corrupt. With the new numbers, `gtid_slave_pos` counts the applied transactions.

use std::fs::File;
use std::io::{BufWriter, IntoInnerError, Read, Seek, SeekFrom, Write};

use anyhow::{Context, Result, ensure};
use galera::transaction_id::{BinlogCommitId, Gtid};

use crate::binlog::reader::BinlogReader;
use crate::binlog::{BINLOG_MAGIC, BinlogEventRole, BinlogTransaction, EVENT_HEADER_BYTES, TransactionCounter};
use crate::io_guards::DiskReserveWriter;
use crate::repository::CHUNK_BYTES;
use crate::rules::recovery_target::ReplayPlan;

/// The GTID domain of the renumbered transactions. It never appears outside a scratch server.
const REPLAY_GTID_DOMAIN_ID: u32 = 4568;
/// Length of the CRC32 that ends every archived event.
const CHECKSUM_BYTES: usize = 4;
const TRUNCATED: &str = "the binlog ends before the recovery target";

/// Splits the transactions of a [`ReplayPlan`] into consecutive relay logs.
pub(crate) struct RelayLogWriter<'a, R> {
    events: BinlogReader<R>,
    ids: TransactionCounter,
    plan: &'a ReplayPlan,
    /// The most recent format description event, with which the next relay log must start.
    format_description: Vec<u8>,
    transactions_written: u64,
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
        })
    }

    /// Returns the number of transactions in all relay logs so far, which is also the sequence number of the last one.
    pub fn transactions_written(&self) -> u64 {
        self.transactions_written
    }

    /// Writes the next relay log. It ends with the plan's last transaction, or with the first one beyond `max_bytes`.
    pub fn write_next(&mut self, file: DiskReserveWriter, max_bytes: u64) -> Result<()> {
        let mut writer = BufWriter::with_capacity(CHUNK_BYTES, file);
        writer.write_all(&BINLOG_MAGIC)?;
        writer.write_all(&self.format_description)?;
        let mut length = writer.stream_position()?;
        let mut event = Vec::new();
        while self.transactions_written < self.plan.applied {
            let start_offset = self.events.offset;
            event.clear();
            match self.events.copy_next_event_if(&mut event, |_| true)?.context(TRUNCATED)? {
                // Every segment starts with this event, so most are repetitions.
                BinlogEventRole::FormatDescription if event != self.format_description => {
                    writer.write_all(&event)?;
                    length += self.events.offset - start_offset;
                    self.format_description.clone_from(&event);
                }
                BinlogEventRole::TransactionStart => {
                    renumber_gtid_event(&mut event, self.transactions_written + 1)?;
                    writer.write_all(&event)?;
                    // A transaction's ID is known only at its end, so one that is not wanted is overwritten.
                    let transaction = self.copy_rest_of_transaction(&mut writer)?;
                    if !self.plan.applies(self.ids.next_id(&transaction)) {
                        writer.seek(SeekFrom::Start(length))?;
                        continue;
                    }
                    self.transactions_written += 1;
                    length += self.events.offset - start_offset;
                    if length >= max_bytes {
                        break;
                    }
                }
                _ => {}
            }
        }
        let file: File = writer.into_inner().map_err(IntoInnerError::into_error)?.into_file();
        Ok(file.set_len(length)?)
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

    fn commit(domain: u32, sequence: u64, seqno: u64) -> Vec<u8> {
        let gtid = [&sequence.to_le_bytes()[..], &domain.to_le_bytes(), &[12]].concat();
        // Later transactions are shorter, so that they do not fully overwrite one that is left out.
        let rows = vec![0; usize::try_from(10_000 - 1000 * seqno).unwrap()];
        [event(162, &gtid), event(23, &rows), event(16, &seqno.to_le_bytes())].concat()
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
        let plan = ReplayPlan {
            applied: 3,
            first_applied: Some(archived(3).id),
            last_applied: Some(archived(6)),
            skipped: vec![archived(5)],
            ..ReplayPlan::default()
        };
        let after = BinlogCommitId { seqno: 1, time: Timestamp(0) };
        let mut writer = RelayLogWriter::new(binlog.as_slice(), after, &plan).unwrap();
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
    fn applied_count_ignores_other_gtid_domains() {
        assert_eq!(["", "0-1-9", "0-1-9,4568-1-3"].map(parse_applied_count), [None, None, Some(3)]);
    }
}
