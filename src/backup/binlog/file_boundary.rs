//! Decides whether transactions can be missing between two binlog files, from the events that end one file and start
//! the next.
//!
//! GTIDs cannot decide that alone: DDL that fails or has no effect consumes a GTID without being logged.

use std::io::{self, Read};

use galera::transaction_id::Gtid;

use crate::binlog::{BinlogEventHeader, FORMAT_DESCRIPTION_EVENT, read_array};

const STOP_EVENT: u8 = 3;
const ROTATE_EVENT: u8 = 4;
const GTID_LIST_EVENT: u8 = 163;

/// An event at the start or end of a binlog file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum BoundaryEvent {
    Start {
        /// Whether the server created the file at its startup, and not while it was running.
        at_startup: bool,
        has_checksums: bool,
    },
    /// The last GTID that earlier files have logged, for each domain and server ID.
    EarlierGtids(Vec<Gtid>),
    End(FileEnd),
}

/// The reason why the server closed a binlog file. After a crash, the file has no such event.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FileEnd {
    Rotation,
    Shutdown,
}

impl BoundaryEvent {
    /// Parses an event; `None` if it is of another type, or malformed.
    pub fn read(header: BinlogEventHeader, body: impl Read) -> io::Result<Option<BoundaryEvent>> {
        const MAX_BODY_BYTES: u64 = 1 << 20;
        let parse = match header.event_type {
            ROTATE_EVENT => return Ok(Some(BoundaryEvent::End(FileEnd::Rotation))),
            STOP_EVENT => return Ok(Some(BoundaryEvent::End(FileEnd::Shutdown))),
            FORMAT_DESCRIPTION_EVENT => parse_format_description,
            GTID_LIST_EVENT => parse_gtid_list,
            _ => return Ok(None),
        };
        let mut bytes = Vec::new();
        body.take(MAX_BODY_BYTES).read_to_end(&mut bytes)?;
        Ok(parse(&bytes))
    }
}

fn parse_format_description(body: &[u8]) -> Option<BoundaryEvent> {
    /// The creation time follows the versions of the format and the server. It is 0 after a rotation.
    const CREATED_OFFSET: usize = 52;
    let [checksum_algorithm, _, _, _, _] = *body.last_chunk()?;
    Some(BoundaryEvent::Start {
        at_startup: read_array(body, CREATED_OFFSET)? != [0; 4],
        has_checksums: checksum_algorithm != 0,
    })
}

fn parse_gtid_list(body: &[u8]) -> Option<BoundaryEvent> {
    let parse_gtid = |entry: &[u8; 16]| {
        Some(Gtid {
            domain_id: u32::from_le_bytes(read_array(entry, 0)?),
            server_id: u32::from_le_bytes(read_array(entry, 4)?),
            sequence: u64::from_le_bytes(read_array(entry, 8)?),
        })
    };
    // The entries lie between their count and the checksum.
    body.get(4..)?.as_chunks().0.iter().map(parse_gtid).collect::<Option<_>>().map(BoundaryEvent::EarlierGtids)
}

/// Follows the file boundaries between two transactions of a member's binlog.
#[derive(Debug, Default)]
pub(crate) struct FileBoundaryTracker {
    last_gtid: Option<Gtid>,
    file_end: Option<FileEnd>,
    may_lack_transactions: bool,
}

impl FileBoundaryTracker {
    pub fn push_event(&mut self, event: &BoundaryEvent) {
        let is_seamless = match event {
            BoundaryEvent::End(end) => {
                self.file_end = Some(*end);
                true
            }
            // A crash can lose the end of a file. A server that fails to rotate may go on without a binlog.
            BoundaryEvent::Start { at_startup, .. } => {
                self.file_end.take() == Some(if *at_startup { FileEnd::Shutdown } else { FileEnd::Rotation })
            }
            // Otherwise a file is missing, or the data came from another member.
            BoundaryEvent::EarlierGtids(gtids) => self.last_gtid.is_none_or(|last| gtids.contains(&last)),
        };
        self.may_lack_transactions |= !is_seamless;
    }

    /// Consumes the next transaction, and returns whether the binlog can have lost transactions just before it.
    pub fn push_transaction(&mut self, gtid: Gtid) -> bool {
        std::mem::replace(self, FileBoundaryTracker { last_gtid: Some(gtid), ..Self::default() }).may_lack_transactions
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn only_a_complete_sequence_of_files_rules_out_a_loss() {
        let gtid = |sequence| Gtid { domain_id: 0, server_id: 1, sequence };
        let file = |end: Option<FileEnd>, at_startup, last| {
            let start = BoundaryEvent::Start { at_startup, has_checksums: true };
            let earlier = BoundaryEvent::EarlierGtids(vec![gtid(last)]);
            end.map(BoundaryEvent::End).into_iter().chain([start, earlier]).collect::<Vec<_>>()
        };
        let (rotation, shutdown) = (Some(FileEnd::Rotation), Some(FileEnd::Shutdown));
        let rows = [
            (vec![], false, "the same file"),
            (vec![file(rotation, false, 5)], false, "a rotation"),
            (vec![file(shutdown, true, 5), file(rotation, false, 5)], false, "a restart and an empty file"),
            (vec![file(None, true, 5)], true, "a crash"),
            (vec![file(None, true, 5), file(shutdown, true, 5)], true, "a crash and position recovery"),
            (vec![file(None, false, 5)], true, "a truncated file"),
            (vec![file(rotation, true, 5)], true, "a rotation that failed"),
            (vec![file(rotation, false, 6)], true, "a missing file"),
            (vec![file(shutdown, true, 9)], true, "an SST"),
        ];
        check_all_rows(rows, |(files, expected, case)| {
            let mut tracker = FileBoundaryTracker::default();
            tracker.push_transaction(gtid(5));
            files.iter().flatten().for_each(|event| tracker.push_event(event));
            assert_eq!([7, 9].map(|n| tracker.push_transaction(gtid(n))), [expected, false], "{case}");
        });
    }
}
