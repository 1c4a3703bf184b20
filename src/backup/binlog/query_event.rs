//! The SQL statement in a query event, plain or compressed with `log_bin_compress`.

use std::io::{self, Read};

use flate2::read::ZlibDecoder;

use crate::binlog::{BinlogEventHeader, QUERY_COMPRESSED_EVENT, QUERY_EVENT, read_array};

/// Maximum number of bytes of a statement that are kept in memory.
const MAX_STATEMENT_BYTES: u64 = 16 << 20;
const CHECKSUM_BYTES: u64 = 4;

/// A logged statement. Its text can contain values and passwords, so it must not be printed.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct QueryEvent {
    /// The database that `USE` had selected; empty if there was none.
    pub default_database: String,
    /// The statement. Bytes of a client's character set that are not UTF-8 are replaced.
    pub text: String,
    /// Whether `text` is the whole statement. False if the event is malformed or too large, or was read in part.
    pub is_complete: bool,
}

impl std::fmt::Debug for QueryEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("QueryEvent").finish_non_exhaustive()
    }
}

impl QueryEvent {
    /// Reads a whole event; `None` if it is not a query event.
    pub fn read(header: BinlogEventHeader, body: impl Read) -> io::Result<Option<QueryEvent>> {
        if ![QUERY_EVENT, QUERY_COMPRESSED_EVENT].contains(&header.event_type) {
            return Ok(None);
        }
        let mut bytes = Vec::new();
        body.take(MAX_STATEMENT_BYTES).read_to_end(&mut bytes)?;
        Ok(Some(QueryEvent::parse(header, &bytes)))
    }

    /// Returns whether the statement only ends or structures a transaction.
    pub(super) fn is_transaction_control(&self) -> bool {
        ["COMMIT", "ROLLBACK", "SAVEPOINT ", "XA "].iter().any(|start| self.text.starts_with(start))
    }

    /// Parses a query event, of whose body `bytes` may be only the start.
    pub(super) fn parse(header: BinlogEventHeader, bytes: &[u8]) -> QueryEvent {
        let content_bytes = usize::try_from(header.body_bytes.saturating_sub(CHECKSUM_BYTES)).unwrap_or(usize::MAX);
        let content = bytes.get(..content_bytes);
        let Some((database, text)) = split_body(content.unwrap_or(bytes)) else { return QueryEvent::default() };
        let (text, is_complete) = match header.event_type {
            QUERY_COMPRESSED_EVENT => decompress(text),
            _ => (text.to_vec(), content.is_some()),
        };
        QueryEvent {
            default_database: String::from_utf8_lossy(database).into_owned(),
            text: String::from_utf8_lossy_owned(text),
            is_complete,
        }
    }
}

/// Returns the default database and the statement.
fn split_body(body: &[u8]) -> Option<(&[u8], &[u8])> {
    let (database, variables) = (usize::from(*body.get(8)?), usize::from(u16::from_le_bytes(read_array(body, 11)?)));
    let rest = body.get(13 + variables..)?;
    Some((rest.get(..database)?, rest.get(database + 1..)?))
}

/// Returns as much of a compressed statement as can be read, and whether that is all. The low bits of the first byte
/// give the size of the big-endian length that precedes the zlib stream (`binlog_buf_compress`).
fn decompress(compressed: &[u8]) -> (Vec<u8>, bool) {
    let parts = compressed.split_first().and_then(|(first, rest)| rest.split_at_checked(usize::from(first & 7)));
    let Some((length, stream)) = parts else { return (Vec::new(), false) };
    let length = length.iter().fold(0, |length, byte| length << 8 | u64::from(*byte));
    let mut text = Vec::new();
    let read = ZlibDecoder::new(stream).take(MAX_STATEMENT_BYTES).read_to_end(&mut text);
    (text, read.is_ok_and(|read| read as u64 == length))
}

#[cfg(test)]
pub(super) mod tests {
    use galera::table_test::check_all_rows;
    use galera::timestamp::Timestamp;

    use super::*;

    /// Returns the type and body of a query event in the database `shop`.
    pub fn query_event(text: impl AsRef<[u8]>) -> (u8, Vec<u8>) {
        let lengths = [0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 9, 0];
        (QUERY_EVENT, [&lengths[..], b"variables", b"shop\0", text.as_ref(), b"crc!"].concat())
    }

    pub fn compressed_query_event(text: &str) -> (u8, Vec<u8>) {
        let mut compressed = [&[0x84][..], &u32::try_from(text.len()).unwrap().to_be_bytes()].concat();
        let mut encoder = flate2::read::ZlibEncoder::new(text.as_bytes(), flate2::Compression::fast());
        encoder.read_to_end(&mut compressed).unwrap();
        (QUERY_COMPRESSED_EVENT, query_event(compressed).1)
    }

    #[test]
    fn statement_is_read_completely_or_marked_as_incomplete() {
        let rows = [
            (query_event("DROP TABLE t"), 0, ("DROP TABLE t", true)),
            (query_event("DROP TABLE t"), 6, ("DROP TABLE", false)),
            (compressed_query_event("DROP TABLE t"), 0, ("DROP TABLE t", true)),
            ((QUERY_COMPRESSED_EVENT, query_event(b"\x81\x09not zlib").1), 0, ("", false)),
            ((QUERY_EVENT, vec![0; 5]), 0, ("", false)),
        ];
        check_all_rows(rows, |((event_type, body), unread, expected)| {
            let header =
                BinlogEventHeader { time: Timestamp(0), event_type, server_id: 1, body_bytes: body.len() as u64 };
            let query = QueryEvent::read(header, &body[..body.len() - unread]).unwrap().unwrap();
            assert_eq!((query.text.as_str(), query.is_complete), expected);
        });
    }
}
