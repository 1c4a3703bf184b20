//! Tracks the GTIDs of the transactions in restored data. Replay does not need them, but replicas do.

use galera::transaction_id::Gtid;

/// Highest GTID sequence number from which a restored cluster continues. Above it, the counter would soon wrap around
/// to 0. Only a client that sets `wsrep_gtid_seq_no` can exceed it.
const MAX_CONTINUED_SEQUENCE: u64 = u64::MAX - (1 << 40);

/// A summary of the GTIDs from the end of a backup to the recovery target.
#[derive(Debug, Clone, Copy, Default)]
pub struct RestoredGtids {
    last: Option<Gtid>,
    highest_sequence: Option<u64>,
    has_gone_backwards: bool,
}

impl RestoredGtids {
    /// Adds the GTID of the backup's last transaction, or of the next replayed one.
    pub fn push(&mut self, gtid: Gtid) {
        self.has_gone_backwards |= self.last.is_some_and(|last| gtid.sequence <= last.sequence);
        self.last = Some(gtid);
        if gtid.sequence <= MAX_CONTINUED_SEQUENCE {
            self.highest_sequence = self.highest_sequence.max(Some(gtid.sequence));
        }
    }

    /// Returns the sequence number above which a restored cluster must number its transactions.
    pub fn highest_sequence(&self) -> Option<u64> {
        self.highest_sequence
    }

    /// Returns the GTID from which a replica with the restored data continues; `None` if that GTID may be ambiguous.
    pub fn replica_position(&self) -> Option<Gtid> {
        self.last.filter(|_| !self.has_gone_backwards)
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn gtids_continue_above_the_highest_and_replicas_need_increasing_ones() {
        let rows = [
            (vec![], None, None),
            (vec![5], Some(5), Some(5)),
            (vec![5, 6, 5000], Some(5000), Some(5000)),
            (vec![141, 142, 123, 124], Some(142), None),
            (vec![5, 5, 6], Some(6), None),
            (vec![30, u64::MAX, 0, 1], Some(30), None),
        ];
        check_all_rows(rows, |(sequences, highest, replica)| {
            let mut gtids = RestoredGtids::default();
            sequences.into_iter().for_each(|sequence| gtids.push(Gtid { domain_id: 0, server_id: 1, sequence }));
            assert_eq!(gtids.highest_sequence(), highest);
            assert_eq!(gtids.replica_position().map(|gtid| gtid.sequence), replica);
        });
    }
}
