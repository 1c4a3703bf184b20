//! Counts the rows that a transaction changes in each table, from its table map and row events (`sql/log_event.h`).
//!
//! A row event does not state its number of rows, so the rows are measured one by one and skipped. Their values are
//! never kept. `mysql_common` cannot do this: it needs each event in memory, and lacks MariaDB's compressed columns.

use std::collections::BTreeMap;
use std::fmt::{self, Display};
use std::io::{self, BufRead, BufReader};

use flate2::bufread::ZlibDecoder;

use crate::binlog::TABLE_MAP_EVENT;
use host::sql::table_argument::format_name;

/// Size of the CRC32 that ends every event. Binlogs without checksums are not archived.
const CHECKSUM_BYTES: u64 = 4;
/// MariaDB's limit for the number of columns in a table.
const MAX_COLUMNS: usize = 4096;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChangeKind {
    Insert,
    Update,
    Delete,
}

impl ChangeKind {
    pub fn keyword(self) -> &'static str {
        match self {
            ChangeKind::Insert => "INSERT",
            ChangeKind::Update => "UPDATE",
            ChangeKind::Delete => "DELETE",
        }
    }
}

/// All changes of one kind that a transaction makes to one table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableChange {
    pub kind: ChangeKind,
    pub database: String,
    pub table: String,
    /// Number of rows changed; `None` if they cannot be counted, because a column's size is unknown.
    pub rows: Option<u64>,
}

impl Display for TableChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}.{}", self.kind.keyword(), format_name(&self.database), format_name(&self.table))?;
        match self.rows {
            None => f.write_str(" (rows not counted)"),
            Some(1) => f.write_str(" (1 row)"),
            Some(rows) => write!(f, " ({rows} rows)"),
        }
    }
}

/// How a column's value is stored in a row event.
#[derive(Debug, Clone, Copy)]
enum ColumnSize {
    Fixed(u64),
    /// A variable-size value, preceded by a length field of this many bytes.
    LengthPrefixed(usize),
}

#[derive(Debug)]
struct TableMap {
    database: String,
    table: String,
    /// The size of each column in a row event; `None` if any column's size is unknown.
    columns: Option<Vec<ColumnSize>>,
}

/// Collects the changes of one transaction from its events.
#[derive(Debug, Default)]
pub(crate) struct RowChangeCounter {
    tables_by_id: BTreeMap<u64, TableMap>,
    /// The transaction's changes per table and kind, in the order of each change's first row.
    pub changes: Vec<TableChange>,
    pub has_unreadable_event: bool,
}

impl RowChangeCounter {
    /// Returns the database and name of each table that has a table map event. The server logs one for every table that
    /// a statement may write to, including the children of a cascade.
    pub fn opened_tables(&self) -> Vec<(String, String)> {
        self.tables_by_id.values().map(|map| (map.database.clone(), map.table.clone())).collect()
    }

    /// Consumes the next event other than a query, whose `body` has `body_bytes` bytes. Fails only if `body` cannot be
    /// read. An event that cannot be parsed is only noted, because the server decides whether it can be applied.
    pub fn push_event(&mut self, event_type: u8, body: impl BufRead, body_bytes: u64) -> io::Result<()> {
        let remaining = body_bytes.saturating_sub(CHECKSUM_BYTES);
        let mut body = EventBody { reader: body, remaining, read_error: None };
        self.has_unreadable_event |= self.count_event(event_type, &mut body).is_none();
        body.read_error.map_or(Ok(()), Err)
    }

    /// Returns `None` if the event may change an unknown table.
    fn count_event(&mut self, event_type: u8, body: &mut EventBody<impl BufRead>) -> Option<()> {
        let kind = match event_type {
            TABLE_MAP_EVENT => return parse_table_map(body).map(|map| self.tables_by_id.extend([map])),
            23 | 30 | 166 | 169 => ChangeKind::Insert,
            24 | 31 | 167 | 170 => ChangeKind::Update,
            25 | 32 | 168 | 171 => ChangeKind::Delete,
            // INTVAR, RAND, USER_VAR, FORMAT_DESCRIPTION, XID, XA_PREPARE, ANNOTATE_ROWS and GTID change no table.
            5 | 13..=16 | 38 | 160 | 162 => return Some(()),
            _ => return None,
        };
        let map = self.tables_by_id.get(&body.read_table_id()?)?;
        // MariaDB writes types 23 to 25, or the compressed types 166 to 168 with `log_bin_compress`.
        let rows = match (&map.columns, event_type) {
            (Some(columns), 23..=25 | 166..=168) => count_rows(body, columns, kind, event_type > 25),
            _ => None,
        };
        let is_same = |change: &&mut TableChange| {
            change.kind == kind && change.table == map.table && change.database == map.database
        };
        match self.changes.iter_mut().rfind(is_same) {
            Some(change) => change.rows = change.rows.zip(rows).map(|(earlier, rows)| earlier + rows),
            None => {
                self.changes.push(TableChange { kind, database: map.database.clone(), table: map.table.clone(), rows });
            }
        }
        Some(())
    }
}

fn parse_table_map(body: &mut EventBody<impl BufRead>) -> Option<(u64, TableMap)> {
    let id = body.read_table_id()?;
    let database = body.read_name()?;
    let table = body.read_name()?;
    Some((id, TableMap { database, table, columns: parse_columns(body) }))
}

fn parse_columns(body: &mut EventBody<impl BufRead>) -> Option<Vec<ColumnSize>> {
    let count = body.read_packed_integer().filter(|count| *count <= MAX_COLUMNS)?;
    let types = body.read_bytes(count)?;
    let _metadata_bytes = body.read_packed_integer()?;
    types.into_iter().map(|column_type| parse_column_size(column_type, body)).collect()
}

/// Reads one column's metadata and returns how its values are stored (`table_def::calc_field_size`).
///
/// Returns `None` for the temporal types of `mysql56_temporal_format = OFF`, whose size the binlog does not record.
fn parse_column_size(column_type: u8, metadata: &mut EventBody<impl BufRead>) -> Option<ColumnSize> {
    use ColumnSize::{Fixed, LengthPrefixed};
    let mut next = || metadata.read_integer(1);
    let string_of = |max_bytes: u64| LengthPrefixed(if max_bytes > 255 { 2 } else { 1 });
    // A DECIMAL stores nine digits in four bytes, and the remaining digits two to a byte.
    let decimal_bytes = |digits: u64| digits / 9 * 4 + (digits % 9).div_ceil(2);
    Some(match column_type {
        1 | 13 => Fixed(1),                    // TINYINT, YEAR
        2 => Fixed(2),                         // SMALLINT
        9 | 10 | 14 => Fixed(3),               // MEDIUMINT, DATE
        3 => Fixed(4),                         // INT
        8 => Fixed(8),                         // BIGINT
        4 | 5 => Fixed(next()?),               // FLOAT, DOUBLE
        17 => Fixed(4 + next()?.div_ceil(2)),  // TIMESTAMP
        18 => Fixed(5 + next()?.div_ceil(2)),  // DATETIME
        19 => Fixed(3 + next()?.div_ceil(2)),  // TIME
        16 => Fixed(next()?.min(1) + next()?), // BIT: odd bits, then whole bytes
        // VARCHAR, plain or compressed
        15 | 141 => string_of(metadata.read_integer(2)?),
        // BLOB and TEXT, plain or compressed, and GEOMETRY
        252 | 140 | 255 => LengthPrefixed(usize::try_from(next()?).ok()?),
        // DECIMAL
        246 => {
            let precision = next()?;
            let scale = next()?;
            Fixed(decimal_bytes(precision.checked_sub(scale)?) + decimal_bytes(scale))
        }
        // ENUM and SET, or else CHAR, which keeps the two high bits of its length in the type
        254 => match (next()?, next()?) {
            (247 | 248, bytes) => Fixed(bytes),
            (real_type, low_bits) => string_of(((!real_type & 0x30) << 4) + low_bits),
        },
        _ => return None,
    })
}

/// Counts the rows in the rest of a row event. Returns `None` unless the last row ends exactly where the event does.
fn count_rows(
    body: &mut EventBody<impl BufRead>,
    columns: &[ColumnSize],
    kind: ChangeKind,
    is_compressed: bool,
) -> Option<u64> {
    body.read_packed_integer().filter(|count| *count == columns.len())?;
    // An updated row has an image from before and from after. Each image may have only some of the columns.
    let mut images: Vec<Vec<ColumnSize>> = Vec::new();
    for _ in 0..if kind == ChangeKind::Update { 2 } else { 1 } {
        let present = body.read_bytes(columns.len().div_ceil(8))?;
        images.push(columns.iter().zip(bits(&present)).filter_map(|(size, bit)| bit.then_some(*size)).collect());
    }
    if images.iter().all(Vec::is_empty) {
        return None;
    }
    if !is_compressed {
        return skip_rows(body, &images);
    }
    // The header is that of a compressed statement: the size of a big-endian length, and that length.
    let length_bytes = usize::try_from(body.read_integer(1).filter(|first| first & 0xf0 == 0x80)? & 7).ok()?;
    let remaining = body.read_bytes(length_bytes)?.into_iter().fold(0, |length, byte| length << 8 | u64::from(byte));
    let reader = BufReader::new(ZlibDecoder::new(&mut body.reader));
    skip_rows(&mut EventBody { reader, remaining, read_error: None }, &images)
}

/// Skips all rows, each of which has the given images, and returns their number.
fn skip_rows(body: &mut EventBody<impl BufRead>, images: &[Vec<ColumnSize>]) -> Option<u64> {
    let mut rows = 0;
    while body.remaining > 0 {
        for image in images {
            let nulls = body.read_bytes(image.len().div_ceil(8))?;
            for (size, _) in image.iter().zip(bits(&nulls)).filter(|(_, is_null)| !is_null) {
                let bytes = match *size {
                    ColumnSize::Fixed(bytes) => bytes,
                    ColumnSize::LengthPrefixed(prefix_bytes) => body.read_integer(prefix_bytes)?,
                };
                body.skip(bytes)?;
            }
        }
        rows += 1;
    }
    Some(rows)
}

fn bits(bitmap: &[u8]) -> impl Iterator<Item = bool> {
    bitmap.iter().flat_map(|byte| (0..8).map(move |bit| (byte >> bit) & 1 == 1))
}

/// The unread part of an event's body, without the checksum. Every method returns `None` if the body is too short.
struct EventBody<R> {
    reader: R,
    remaining: u64,
    read_error: Option<io::Error>,
}

impl<R: BufRead> EventBody<R> {
    fn read_into(&mut self, buffer: &mut [u8]) -> Option<()> {
        self.remaining = self.remaining.checked_sub(buffer.len() as u64)?;
        self.reader.read_exact(buffer).map_err(|error| self.read_error = Some(error)).ok()
    }

    fn read_bytes(&mut self, length: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.read_into(&mut bytes)?;
        Some(bytes)
    }

    fn read_integer(&mut self, length: usize) -> Option<u64> {
        let mut bytes = [0; 8];
        self.read_into(bytes.get_mut(..length)?)?;
        Some(u64::from_le_bytes(bytes))
    }

    /// Reads a length-encoded integer of up to 16 bits.
    fn read_packed_integer(&mut self) -> Option<usize> {
        let value = match self.read_integer(1)? {
            small @ ..=250 => small,
            252 => self.read_integer(2)?,
            _ => return None,
        };
        usize::try_from(value).ok()
    }

    /// Reads the table ID and skips the flags that follow it.
    fn read_table_id(&mut self) -> Option<u64> {
        let id = self.read_integer(6)?;
        self.skip(2)?;
        Some(id)
    }

    /// Reads a database or table name.
    fn read_name(&mut self) -> Option<String> {
        let length = usize::try_from(self.read_integer(1)?).ok()?;
        let name = self.read_bytes(length)?;
        self.skip(1)?;
        Some(String::from_utf8_lossy_owned(name))
    }

    fn skip(&mut self, bytes: u64) -> Option<()> {
        self.remaining = self.remaining.checked_sub(bytes)?;
        let mut left = usize::try_from(bytes).ok()?;
        while left > 0 {
            let buffer = self.reader.fill_buf().map_err(|error| self.read_error = Some(error)).ok()?;
            let step = Some(buffer.len().min(left)).filter(|step| *step > 0)?;
            self.reader.consume(step);
            left -= step;
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use proptest::prelude::*;

    use super::*;

    /// Maps table `id` to `a.NAME`, with an `INT` and a column of the given type.
    fn table_map(id: u8, name: u8, column_type: u8, metadata: &[u8]) -> (u8, Vec<u8>) {
        let start = [id, 0, 0, 0, 0, 0, 0, 0, 1, b'a', 0, 1, name, 0, 2, 3, column_type, 0];
        (TABLE_MAP_EVENT, [&start, metadata].concat())
    }

    fn row_event(event_type: u8, id: u8, bitmaps_and_rows: &[u8]) -> (u8, Vec<u8>) {
        (event_type, [&[id, 0, 0, 0, 0, 0, 0, 0, 2], bitmaps_and_rows].concat())
    }

    fn describe(events: Vec<(u8, Vec<u8>)>) -> String {
        let mut counter = RowChangeCounter::default();
        for (event_type, mut body) in events {
            body.extend(b"crc!");
            counter.push_event(event_type, body.as_slice(), body.len() as u64).unwrap();
        }
        let unreadable = counter.has_unreadable_event.then(|| "unreadable".into());
        counter.changes.iter().map(TableChange::to_string).chain(unreadable).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn rows_are_counted_for_each_table_and_kind() {
        let varchar = |id, name| table_map(id, name, 15, &[10, 0]);
        let two_rows = b"\x03\x00iiii\x02ab\x02iiii";
        let mut compressed = vec![0x03, 0x81, 13];
        let mut encoder = flate2::read::ZlibEncoder::new(&two_rows[1..], flate2::Compression::fast());
        io::copy(&mut encoder, &mut compressed).unwrap();
        let rows = [
            (vec![varchar(1, b't'), row_event(168, 1, &compressed)], "DELETE a.t (2 rows)"),
            (vec![varchar(1, b't'), row_event(25, 2, two_rows)], "unreadable"),
            (vec![(18, vec![])], "unreadable"),
            (vec![varchar(1, b'c'), varchar(2, b't'), row_event(25, 2, two_rows)], "DELETE a.t (2 rows)"),
            (
                vec![
                    varchar(1, b't'),
                    row_event(23, 1, two_rows),
                    row_event(24, 1, b"\x01\x02\x00iiii\x00\x01a"),
                    row_event(23, 1, two_rows),
                ],
                "INSERT a.t (4 rows), UPDATE a.t (1 row)",
            ),
            (vec![varchar(1, b't'), row_event(23, 1, b"\x03\x00iiii\x03ab")], "INSERT a.t (rows not counted)"),
            (vec![varchar(1, b't'), row_event(23, 1, b"\x00\x00")], "INSERT a.t (rows not counted)"),
            (vec![varchar(1, b't'), row_event(168, 1, two_rows)], "DELETE a.t (rows not counted)"),
            (vec![table_map(1, b't', 12, &[]), row_event(23, 1, two_rows)], "INSERT a.t (rows not counted)"),
        ];
        check_all_rows(rows, |(events, expected)| assert_eq!(describe(events), expected));
    }

    proptest! {
        #[test]
        fn arbitrary_columns_and_rows_do_not_panic(column_type: u8, metadata: [u8; 2], event_type in 23..=25_u8, rows: Vec<u8>) {
            describe(vec![table_map(1, b't', column_type, &metadata), row_event(event_type, 1, &rows)]);
        }
    }
}
