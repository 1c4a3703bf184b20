//! Parses MariaDB binlog events just far enough to identify transactions (`sql/log_event.h`).
//!
//! Measured behavior:
//! - A member logs replicated transactions with the GTID and row event timestamps of the originating member. The
//!   timestamps of the surrounding events differ between members.
//! - The XID of a commit is its Galera seqno.
//! - A DDL statement has no XID, and can consume a GTID even if it fails or has no effect. It is then not logged.
//! - GTIDs are not unique: the counters of members can drift apart, and any client can set `wsrep_gtid_seq_no`.

pub mod archived_transaction;
mod file_boundary;
pub(crate) mod local_files;
pub mod query_event;
pub(crate) mod reader;
pub mod row_changes;
pub mod table_filter;

use galera::statement_text::strip_prefixes;
use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, Gtid, TransactionId};

use self::query_event::QueryEvent;

pub const BINLOG_MAGIC: [u8; 4] = *b"\xfebin";
pub const EVENT_HEADER_BYTES: usize = 19;
/// The `gtid_domain_id` in `my.cnf`. Transactions in this domain are local to one member and are not replicated.
pub const LOCAL_GTID_DOMAIN_ID: u32 = 4567;

const QUERY_EVENT: u8 = 2;
const FORMAT_DESCRIPTION_EVENT: u8 = 15;
const XID_EVENT: u8 = 16;
pub const TABLE_MAP_EVENT: u8 = 19;
const INCIDENT_EVENT: u8 = 26;
const XA_PREPARE_EVENT: u8 = 38;
const ANNOTATE_ROWS_EVENT: u8 = 160;
const GTID_EVENT: u8 = 162;
const START_ENCRYPTION_EVENT: u8 = 164;
const QUERY_COMPRESSED_EVENT: u8 = 165;

/// Assigns a [`TransactionId`] to each transaction as a binlog is read in order.
#[derive(Debug, Clone, Copy)]
pub struct TransactionCounter {
    last: TransactionId,
}

impl TransactionCounter {
    /// Creates a counter for the transactions that follow the commit `after`.
    pub fn new(after: BinlogCommitId) -> TransactionCounter {
        TransactionCounter { last: after.into() }
    }

    /// Returns the ID of `transaction`, which must directly follow the previous one.
    pub fn next_id(&mut self, transaction: &BinlogTransaction) -> TransactionId {
        self.last = match transaction.seqno {
            Some(seqno) => TransactionId { seqno, index: 0 },
            None => TransactionId { index: self.last.index.saturating_add(1), ..self.last },
        };
        self.last
    }
}

/// A transaction or DDL statement read from a binlog.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BinlogTransaction {
    pub gtid: Gtid,
    /// Start time of the last statement, with one-second resolution, by the clock of the originating member.
    pub time: Timestamp,
    /// The Galera seqno; `None` if the transaction has no XID event or no row events, as with DDL.
    pub seqno: Option<u64>,
    /// The start of a DDL statement; empty if there is none. Never includes values, which could be passwords.
    pub summary: String,
}

impl BinlogTransaction {
    /// Creates a transaction that has no seqno and no statement.
    pub fn new(gtid: Gtid, time: Timestamp) -> BinlogTransaction {
        BinlogTransaction { gtid, time, seqno: None, summary: String::new() }
    }

    /// Returns the ID of this commit; `None` if the binlog has no seqno for it.
    pub fn commit_id(&self) -> Option<BinlogCommitId> {
        self.seqno.map(|seqno| BinlogCommitId { seqno, time: self.time })
    }
}

/// The fixed-size header of a binlog event.
#[derive(Debug, Clone, Copy)]
pub struct BinlogEventHeader {
    time: Timestamp,
    pub event_type: u8,
    server_id: u32,
    pub body_bytes: u64,
}

impl BinlogEventHeader {
    /// Parses an event header. Returns `None` if `bytes` is too short or the event length is invalid.
    pub fn parse(bytes: &[u8]) -> Option<BinlogEventHeader> {
        let read_u32 = |offset| read_array(bytes, offset).map(u32::from_le_bytes);
        let body_bytes = u64::from(read_u32(9)?).checked_sub(EVENT_HEADER_BYTES as u64)?;
        Some(BinlogEventHeader {
            time: Timestamp(u64::from(read_u32(0)?) * 1000),
            event_type: *bytes.get(4)?,
            server_id: read_u32(5)?,
            body_bytes,
        })
    }
}

/// Returns the length of the event that starts `bytes`, if it is a commit or part of an ordinary change of rows. Rows that
/// were changed without checks of keys are not ordinary, because InnoDB then treats the whole transaction differently.
pub fn ordinary_row_event_bytes(bytes: &[u8]) -> Option<u64> {
    const FLAGS_OFFSET: usize = EVENT_HEADER_BYTES + 6;
    const WITHOUT_KEY_CHECKS: u8 = 0b110;
    let header = BinlogEventHeader::parse(bytes)?;
    let is_ordinary = match header.event_type {
        23..=25 => bytes.get(FLAGS_OFFSET)? & WITHOUT_KEY_CHECKS == 0,
        other => [ANNOTATE_ROWS_EVENT, TABLE_MAP_EVENT, XID_EVENT].contains(&other),
    };
    is_ordinary.then_some(EVENT_HEADER_BYTES as u64 + header.body_bytes)
}

fn read_array<const N: usize>(bytes: &[u8], offset: usize) -> Option<[u8; N]> {
    bytes.get(offset..)?.first_chunk().copied()
}

/// The role of a binlog event in the stream of replicated transactions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BinlogEventRole {
    /// Describes the encoding of the events that follow.
    FormatDescription,
    TransactionStart,
    TransactionBody,
    TransactionEnd(BinlogTransaction),
    /// A schema change on this member only: a rolling schema upgrade (RSU) or the second phase of an `ALTER`. Later row
    /// events may not match the earlier schema, and a server that replays them silently drops the new column.
    LocalDdl(BinlogTransaction),
    /// An event outside any transaction, or in a member-local transaction that does not change the schema.
    Ignored,
}

/// Groups consecutive binlog events into transactions.
#[derive(Debug, Default)]
pub struct TransactionAssembler {
    open_transaction: Option<BinlogTransaction>,
    /// Whether the open transaction is a single statement without a commit event.
    standalone: bool,
    has_rows: bool,
}

impl TransactionAssembler {
    /// Consumes the next event, given its header and the start of its body, and returns the event's role.
    ///
    /// Returns `None` if the rest of the binlog is unusable: it is encrypted, is corrupt, or has an incident event,
    /// which marks lost changes.
    pub fn push_event(&mut self, header: BinlogEventHeader, body: &[u8]) -> Option<BinlogEventRole> {
        let role = self.classify_event(header, body)?;
        let is_local = |transaction: &BinlogTransaction| transaction.gtid.domain_id == LOCAL_GTID_DOMAIN_ID;
        Some(match role {
            BinlogEventRole::TransactionEnd(transaction)
                if is_local(&transaction) && self.standalone && !preserves_schema(&transaction.summary) =>
            {
                BinlogEventRole::LocalDdl(transaction)
            }
            BinlogEventRole::TransactionEnd(transaction) if is_local(&transaction) => BinlogEventRole::Ignored,
            _ if self.open_transaction.as_ref().is_some_and(is_local) => BinlogEventRole::Ignored,
            role => role,
        })
    }

    fn classify_event(&mut self, header: BinlogEventHeader, body: &[u8]) -> Option<BinlogEventRole> {
        match header.event_type {
            INCIDENT_EVENT | START_ENCRYPTION_EVENT => None,
            FORMAT_DESCRIPTION_EVENT => self.open_transaction.is_none().then_some(BinlogEventRole::FormatDescription),
            GTID_EVENT if self.open_transaction.is_some() => None,
            GTID_EVENT => {
                let (sequence, domain_id) =
                    (u64::from_le_bytes(read_array(body, 0)?), u32::from_le_bytes(read_array(body, 8)?));
                let gtid = Gtid { domain_id, server_id: header.server_id, sequence };
                let open_transaction = Some(BinlogTransaction::new(gtid, header.time));
                *self = TransactionAssembler { open_transaction, standalone: body.get(12)? & 1 == 1, has_rows: false };
                Some(BinlogEventRole::TransactionStart)
            }
            _ => self.classify_body_event(header, body),
        }
    }

    fn classify_body_event(&mut self, header: BinlogEventHeader, body: &[u8]) -> Option<BinlogEventRole> {
        let Some(open) = &mut self.open_transaction else { return Some(BinlogEventRole::Ignored) };
        let ends_transaction = match header.event_type {
            XID_EVENT => {
                open.seqno = self.has_rows.then_some(u64::from_le_bytes(read_array(body, 0)?));
                true
            }
            QUERY_EVENT | QUERY_COMPRESSED_EVENT if self.standalone => {
                (open.time, open.summary) = (header.time, redacted_prefix(&QueryEvent::parse(header, body).text));
                true
            }
            QUERY_EVENT | QUERY_COMPRESSED_EVENT => {
                let query = QueryEvent::parse(header, body);
                // `CREATE TABLE ... AS SELECT` is logged as a transaction with a statement that the server generates.
                // If `CREATE OR REPLACE` fails after it has dropped the table, that statement is a `DROP`.
                if !query.is_transaction_control() {
                    open.summary = redacted_prefix(&query.text);
                }
                // Transactions that change no InnoDB table, such as sequence updates, end with a query, not an XID.
                matches!(query.text.as_str(), "COMMIT" | "ROLLBACK")
            }
            XA_PREPARE_EVENT => true,
            23..=25 | 30..=32 | 166..=171 => {
                (open.time, self.has_rows) = (header.time, true);
                false
            }
            _ => false,
        };
        if ends_transaction {
            self.open_transaction.take().map(BinlogEventRole::TransactionEnd)
        } else {
            Some(BinlogEventRole::TransactionBody)
        }
    }
}

/// Returns whether a statement leaves table definitions unchanged. `TRUNCATE` is included because the server logs it
/// for MEMORY tables after a restart.
fn preserves_schema(statement: &str) -> bool {
    ["FLUSH", "ANALYZE", "OPTIMIZE", "REPAIR", "TRUNCATE"].iter().any(|word| statement.to_uppercase().starts_with(word))
}

/// Returns the start of a statement, without leading comments and settings, up to its first string, number or
/// parenthesis.
fn redacted_prefix(text: &str) -> String {
    const MAX_CHARS: usize = 200;
    let statement = strip_prefixes(text).split("/* generated by server").next().unwrap_or_default();
    let mut prefix = String::new();
    let mut in_backticks = false;
    for c in statement.chars().take(MAX_CHARS) {
        let in_word = in_backticks || prefix.ends_with(|last: char| last.is_alphanumeric() || "_$!".contains(last));
        if "'\"(".contains(c) || c.is_ascii_digit() && !in_word {
            break;
        }
        in_backticks ^= c == '`';
        prefix.push(if c.is_control() { ' ' } else { c });
    }
    prefix.trim_end_matches("*/").trim_end().to_owned()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use proptest::prelude::*;

    use super::query_event::tests::{compressed_query_event, query_event};
    use super::*;

    fn gtid_event(domain: u32, flags: u8) -> (u8, Vec<u8>) {
        (GTID_EVENT, [&7_u64.to_le_bytes()[..], &domain.to_le_bytes(), &[flags]].concat())
    }

    #[test]
    fn header_has_timestamp_in_seconds_and_length_includes_header() {
        let read = |length| {
            let bytes = [7, 0, 0, 0, XID_EVENT, 2, 0, 0, 0, length, 0, 0, 0, 0, 0, 0, 0, 0, 0];
            BinlogEventHeader::parse(&bytes)
                .map(|header| (header.time, header.event_type, header.server_id, header.body_bytes))
        };
        assert_eq!([31, 18].map(read), [Some((Timestamp(7000), XID_EVENT, 2, 12)), None]);
    }

    #[test]
    fn local_domain_transactions_are_ignored() {
        let cases = [
            (
                0,
                [
                    BinlogEventRole::FormatDescription,
                    BinlogEventRole::TransactionStart,
                    BinlogEventRole::TransactionBody,
                ],
            ),
            (
                LOCAL_GTID_DOMAIN_ID,
                [BinlogEventRole::FormatDescription, BinlogEventRole::Ignored, BinlogEventRole::Ignored],
            ),
        ];
        check_all_rows(cases, |(domain, roles)| {
            let (mut assembler, events) = (
                TransactionAssembler::default(),
                [(FORMAT_DESCRIPTION_EVENT, vec![]), gtid_event(domain, 12), (23, vec![])],
            );
            let header = |event_type| BinlogEventHeader { time: Timestamp(0), event_type, server_id: 1, body_bytes: 0 };
            assert_eq!(events.map(|(kind, body)| assembler.push_event(header(kind), &body)), roles.map(Some));
        });
    }

    #[test]
    fn events_are_assembled_into_transactions() {
        let (xid, rows) = (|| (XID_EVENT, 9_u64.to_le_bytes().to_vec()), || (23, vec![]));
        let map = || (TABLE_MAP_EVENT, b"12345678\x01a\0\x02tt\0".to_vec());
        let cases = [
            (vec![gtid_event(0, 12), map(), rows(), xid()], "0-1-7 at 2 Some(9) "),
            (vec![gtid_event(0, 41), compressed_query_event("DROP TABLE t")], "0-1-7 at 1 None DROP TABLE t"),
            (
                vec![gtid_event(0, 40), compressed_query_event("CREATE TABLE t"), rows(), xid()],
                "0-1-7 at 2 Some(9) CREATE TABLE t",
            ),
            (
                vec![gtid_event(0, 76), rows(), query_event("XA END 'x'"), (XA_PREPARE_EVENT, vec![])],
                "0-1-7 at 1 None ",
            ),
            (vec![gtid_event(0, 12), rows(), query_event("ROLLBACK TO `s`"), rows(), xid()], "0-1-7 at 3 Some(9) "),
            (vec![gtid_event(0, 41), query_event("SET PASSWORD\n= 'secret'")], "0-1-7 at 1 None SET PASSWORD ="),
            (vec![gtid_event(0, 8), rows(), query_event("COMMIT")], "0-1-7 at 1 None "),
            (vec![gtid_event(0, 40), query_event("CREATE TABLE t (a INT)"), xid()], "0-1-7 at 0 None CREATE TABLE t"),
            (
                vec![gtid_event(0, 40), query_event("CREATE TABLE t"), rows(), xid()],
                "0-1-7 at 2 Some(9) CREATE TABLE t",
            ),
            (
                vec![gtid_event(0, 40), query_event("SET STATEMENT old_mode = X'' FOR CREATE TABLE t"), rows(), xid()],
                "0-1-7 at 2 Some(9) CREATE TABLE t",
            ),
            (vec![gtid_event(LOCAL_GTID_DOMAIN_ID, 41), query_event("SET STATEMENT a = 1 FOR FLUSH TABLES")], ""),
            (vec![gtid_event(0, 12), query_event("SAVEPOINT `s`"), rows(), xid()], "0-1-7 at 2 Some(9) "),
            (vec![gtid_event(LOCAL_GTID_DOMAIN_ID, 12), rows(), xid()], ""),
            (vec![gtid_event(LOCAL_GTID_DOMAIN_ID, 41), query_event("ALTER TABLE t")], "local DDL"),
            (vec![gtid_event(LOCAL_GTID_DOMAIN_ID, 41), query_event("flush tables")], ""),
            (vec![gtid_event(0, 12), rows()], ""),
            (vec![gtid_event(0, 12), rows(), gtid_event(0, 12)], "unreadable"),
            (vec![gtid_event(0, 12), rows(), (FORMAT_DESCRIPTION_EVENT, vec![])], "unreadable"),
            (vec![(INCIDENT_EVENT, vec![])], "unreadable"),
            (vec![(START_ENCRYPTION_EVENT, vec![])], "unreadable"),
        ];
        check_all_rows(cases, |(events, expected)| {
            let mut assembler = TransactionAssembler::default();
            let rendered = (0..).zip(events).map(|(time, (event_type, body))| {
                match assembler.push_event(
                    BinlogEventHeader {
                        time: Timestamp(time),
                        event_type,
                        server_id: 1,
                        body_bytes: body.len() as u64,
                    },
                    &body,
                ) {
                    Some(BinlogEventRole::TransactionEnd(transaction)) => format!(
                        "{} at {} {:?} {}",
                        transaction.gtid, transaction.time.0, transaction.seqno, transaction.summary
                    ),
                    Some(BinlogEventRole::LocalDdl(_)) => "local DDL".into(),
                    Some(_) => String::new(),
                    None => "unreadable".into(),
                }
            });
            assert_eq!(rendered.collect::<String>(), expected);
        });
    }

    #[test]
    fn statement_summary_has_table_names_and_no_values() {
        let rows = [
            ("DROP TABLE `cf-1`.`orders_2026`,`b` /* generated by server */", "DROP TABLE `cf-1`.`orders_2026`,`b`"),
            ("/* user='a' */ /* b */ TRUNCATE t2", "TRUNCATE t2"),
            ("/*!40000 ALTER TABLE t DISABLE KEYS */", "ALTER TABLE t DISABLE KEYS"),
            ("-- it's step 2\nTRUNCATE t", "TRUNCATE t"),
            ("/*M!100000 */ SET STATEMENT a = 9, b = X'41' FOR /* c */ ALTER TABLE t FORCE", "ALTER TABLE t FORCE"),
            ("SET STATEMENT old_passwords = ON FOR SET PASSWORD FOR 'u' = 'secret'", "SET PASSWORD FOR"),
            ("ALTER TABLE t ADD pin INT DEFAULT 4711", "ALTER TABLE t ADD pin INT DEFAULT"),
            ("ALTER TABLE `t` ADD `pin` INT DEFAULT 4711", "ALTER TABLE `t` ADD `pin` INT DEFAULT"),
            ("CREATE USER u IDENTIFIED BY \"secret\"", "CREATE USER u IDENTIFIED BY"),
        ];
        check_all_rows(rows, |(statement, summary)| assert_eq!(redacted_prefix(statement), summary));
    }

    #[test]
    fn transactions_without_a_seqno_are_numbered_after_the_last_commit() {
        let mut counter = TransactionCounter::new(BinlogCommitId { seqno: 5, time: Timestamp(0) });
        let gtid = Gtid { domain_id: 0, server_id: 1, sequence: 1 };
        let ids = [None, None, Some(8), None].map(|seqno| {
            counter.next_id(&BinlogTransaction { seqno, ..BinlogTransaction::new(gtid, Timestamp(0)) }).to_string()
        });
        assert_eq!(ids, ["5.1", "5.2", "8", "8.1"]);
        assert!(["0-1-42", "5.", ".1", "5.1.1", ""].iter().all(|text| text.parse::<TransactionId>().is_err()));
    }

    #[test]
    fn only_a_transaction_with_a_seqno_has_a_commit_id() {
        let ddl = BinlogTransaction::new(Gtid { domain_id: 0, server_id: 1, sequence: 1 }, Timestamp(7000));
        assert_eq!(ddl.commit_id(), None);
        let commit = BinlogTransaction { seqno: Some(8), ..ddl };
        assert_eq!(commit.commit_id(), Some(BinlogCommitId { seqno: 8, time: Timestamp(7000) }));
    }

    proptest! {
        #[test]
        fn transaction_id_round_trips(seqno: u64, index in 0..20_u32) {
            let id = TransactionId { seqno, index };
            prop_assert_eq!(id.to_string().parse(), Ok(id));
        }

        #[test]
        fn arbitrary_events_do_not_panic(events: Vec<(u8, Vec<u8>)>) {
            let mut assembler = TransactionAssembler::default();
            for (kind, body) in events {
                let event_type = *[GTID_EVENT, QUERY_EVENT, TABLE_MAP_EVENT, XID_EVENT].get(usize::from(kind % 5)).unwrap_or(&kind);
                let _ = BinlogEventHeader::parse(&body).map(|header| assembler.push_event(BinlogEventHeader { event_type, ..header }, &body));
            }
        }

        #[test]
        fn gtid_round_trips(domain_id: u32, server_id: u32, sequence: u64) {
            let gtid = Gtid { domain_id, server_id, sequence };
            prop_assert_eq!(gtid.to_string().parse(), Ok(gtid));
        }
    }
}
