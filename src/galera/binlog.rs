//! The binary log, as far as it tells which transactions it has (sql/log_event.h).
//!
//! Measured: a member logs what it applies with the GTID and the times of rows that the first member gave it, and
//! the XID of a commit is Galera's seqno. The times of the events around the rows differ between members. A DDL has no
//! XID, and one that fails uses up a GTID.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use super::moment::Moment;

/// What each file begins with.
pub const MAGIC: [u8; 4] = *b"\xfebin";
/// The bytes of an event's header.
pub const HEADER: usize = 19;
/// `gtid_domain_id` of `my.cnf`: what one member writes alone. That is no part of the cluster's history.
pub const LOCAL_DOMAIN: u32 = 4567;

const QUERY: u8 = 2;
const FORMAT: u8 = 15;
const XID: u8 = 16;
const TABLE_MAP: u8 = 19;
const INCIDENT: u8 = 26;
const XA_PREPARE: u8 = 38;
const GTID: u8 = 162;
const START_ENCRYPTION: u8 = 164;
const QUERY_COMPRESSED: u8 = 165;

/// MariaDB's name of a transaction, `0-1-42`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Gtid {
    /// The domain, which has its own numbers.
    pub domain: u32,
    /// `server_id`.
    pub server: u32,
    /// Its number. That is not Galera's seqno.
    pub sequence: u64,
}

impl fmt::Display for Gtid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}-{}", self.domain, self.server, self.sequence)
    }
}

impl FromStr for Gtid {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Gtid, Self::Err> {
        let read = || {
            let (domain, rest) = text.split_once('-')?;
            let (server, sequence) = rest.split_once('-')?;
            Some(Gtid { domain: domain.parse().ok()?, server: server.parse().ok()?, sequence: sequence.parse().ok()? })
        };
        read().ok_or("expected a GTID such as 0-1-42")
    }
}

/// By which a commit is found in the log of any member. After a forced bootstrap, seqnos and GTIDs are given a second
/// time: the time tells these apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Mark {
    /// Galera's seqno.
    pub seqno: u64,
    /// When its last statement began, to the second.
    pub time: Moment,
}

/// One transaction, or one DDL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Transaction {
    /// Its GTID.
    pub gtid: Gtid,
    /// When its last statement began, to the second, by the clock of the member that the client wrote on.
    pub time: Moment,
    /// Galera's seqno, where the log tells it.
    pub seqno: Option<u64>,
    /// The first words of its statement, or the first table that it writes. Never a value: that may be a password.
    pub subject: String,
}

impl Transaction {
    /// Its mark, if it has one.
    pub fn mark(&self) -> Option<Mark> {
        self.seqno.map(|seqno| Mark { seqno, time: self.time })
    }
}

/// What stands before each event.
#[derive(Debug, Clone, Copy)]
pub struct Header {
    time: Moment,
    kind: u8,
    server: u32,
    /// How many bytes follow it.
    pub body: u64,
}

impl Header {
    /// None where these bytes are no header.
    pub fn parse(bytes: &[u8]) -> Option<Header> {
        let word = |from| at(bytes, from).map(u32::from_le_bytes);
        let body = u64::from(word(9)?).checked_sub(HEADER as u64)?;
        Some(Header { time: Moment(u64::from(word(0)?) * 1000), kind: *bytes.get(4)?, server: word(5)?, body })
    }
}

fn at<const N: usize>(bytes: &[u8], from: usize) -> Option<[u8; N]> {
    bytes.get(from..)?.first_chunk().copied()
}

/// What an event is to the cluster's history.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Part {
    /// It says how the events after it are written.
    Format,
    /// A transaction begins with it.
    First,
    /// It belongs to the one that has begun.
    Within,
    /// This transaction ends with it.
    Last(Transaction),
    /// This member alone changed a definition: by RSU, or in the second phase of an `ALTER`. Rows that follow may
    /// not fit the tables of before, and a server that applies them drops a new column without a word.
    Alone(Transaction),
    /// Nothing.
    Other,
}

/// Puts events together.
#[derive(Debug, Default)]
pub struct Reading {
    open: Option<Transaction>,
    /// Whether one statement is all of it.
    standalone: bool,
    has_rows: bool,
}

impl Reading {
    /// The next event, with the first bytes of its body. None where the log cannot be read on: it is encrypted or
    /// garbled, or says itself that it lacks something.
    pub fn next(&mut self, header: Header, body: &[u8]) -> Option<Part> {
        let part = self.any(header, body)?;
        let local = |it: &Transaction| it.gtid.domain == LOCAL_DOMAIN;
        Some(match part {
            Part::Last(it) if local(&it) && self.standalone && !keeps_definitions(&it.subject) => Part::Alone(it),
            Part::Last(it) if local(&it) => Part::Other,
            _ if self.open.as_ref().is_some_and(local) => Part::Other,
            part => part,
        })
    }

    fn any(&mut self, header: Header, body: &[u8]) -> Option<Part> {
        match header.kind {
            INCIDENT | START_ENCRYPTION => None,
            FORMAT => self.open.is_none().then_some(Part::Format),
            GTID if self.open.is_some() => None,
            GTID => {
                let (sequence, domain) = (u64::from_le_bytes(at(body, 0)?), u32::from_le_bytes(at(body, 8)?));
                let gtid = Gtid { domain, server: header.server, sequence };
                let open = Some(Transaction { gtid, time: header.time, seqno: None, subject: String::new() });
                *self = Reading { open, standalone: body.get(12)? & 1 == 1, has_rows: false };
                Some(Part::First)
            }
            _ => self.within(header, body),
        }
    }

    fn within(&mut self, header: Header, body: &[u8]) -> Option<Part> {
        let Some(open) = &mut self.open else { return Some(Part::Other) };
        let ends = match header.kind {
            XID => {
                open.seqno = Some(u64::from_le_bytes(at(body, 0)?)).filter(|_| self.has_rows);
                true
            }
            QUERY if self.standalone => {
                (open.time, open.subject) = (header.time, first_words(statement(body).unwrap_or_default()));
                true
            }
            // What changes no table of InnoDB ends so, as the next values of a sequence do.
            QUERY => matches!(statement(body), Some(b"COMMIT" | b"ROLLBACK")),
            QUERY_COMPRESSED if self.standalone => {
                open.time = header.time;
                true
            }
            XA_PREPARE => true,
            TABLE_MAP if open.subject.is_empty() => {
                open.subject = table(body).unwrap_or_default();
                false
            }
            23..=25 | 30..=32 | 166..=171 => {
                (open.time, self.has_rows) = (header.time, true);
                false
            }
            _ => false,
        };
        if ends { self.open.take().map(Part::Last) } else { Some(Part::Within) }
    }
}

/// The server itself truncates tables in memory after a restart.
fn keeps_definitions(statement: &str) -> bool {
    ["FLUSH", "ANALYZE", "OPTIMIZE", "REPAIR", "TRUNCATE"].iter().any(|word| statement.to_uppercase().starts_with(word))
}

/// Without the checksum that follows it.
fn statement(body: &[u8]) -> Option<&[u8]> {
    let (database, variables) = (usize::from(*body.get(8)?), usize::from(u16::from_le_bytes(at(body, 11)?)));
    body.get(13 + variables + database + 1..body.len().checked_sub(4)?)
}

fn table(body: &[u8]) -> Option<String> {
    let name = |from: usize| body.get(from + 1..from + 1 + usize::from(*body.get(from)?));
    let database = name(8)?;
    Some(first_words(&[database, b".", name(10 + database.len())?].concat()))
}

fn first_words(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text);
    let own = text.split("/* generated by server").next().unwrap_or_default();
    let plain = own.chars().take_while(|c| !"'\"(".contains(*c)).map(|c| if c.is_control() { ' ' } else { c });
    plain.take(40).collect::<String>().trim().to_owned()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::rows::every;

    fn gtid(domain: u32, flags: u8) -> (u8, Vec<u8>) {
        (GTID, [&7_u64.to_le_bytes()[..], &domain.to_le_bytes(), &[flags]].concat())
    }

    fn query(text: &str) -> (u8, Vec<u8>) {
        let lengths = [0, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 9, 0];
        (QUERY, [&lengths[..], b"variables", b"shop\0", text.as_bytes(), b"crc!"].concat())
    }

    #[test]
    fn a_header_tells_seconds_and_counts_itself() {
        let read = |length| {
            let bytes = [7, 0, 0, 0, XID, 2, 0, 0, 0, length, 0, 0, 0, 0, 0, 0, 0, 0, 0];
            Header::parse(&bytes).map(|it| (it.time, it.kind, it.server, it.body))
        };
        assert_eq!([31, 18].map(read), [Some((Moment(7000), XID, 2, 12)), None]);
    }

    #[test]
    fn what_a_member_writes_alone_is_no_part_of_the_history() {
        let cases =
            [(0, [Part::Format, Part::First, Part::Within]), (LOCAL_DOMAIN, [Part::Format, Part::Other, Part::Other])];
        every(cases, |(domain, parts)| {
            let (mut reading, events) = (Reading::default(), [(FORMAT, vec![]), gtid(domain, 12), (23, vec![])]);
            let header = |kind| Header { time: Moment(0), kind, server: 1, body: 0 };
            assert_eq!(events.map(|(kind, body)| reading.next(header(kind), &body)), parts.map(Some));
        });
    }

    #[test]
    fn events_make_transactions() {
        let (xid, rows) = (|| (XID, 9_u64.to_le_bytes().to_vec()), || (23, vec![]));
        let map = || (TABLE_MAP, b"12345678\x01a\0\x02tt\0".to_vec());
        let second_map = (TABLE_MAP, b"12345678\x01b\0\x01u\0".to_vec());
        let cases = [
            (vec![gtid(0, 12), map(), rows(), xid()], "0-1-7 at 2 Some(9) a.tt"),
            (vec![gtid(0, 12), map(), second_map, rows(), xid()], "0-1-7 at 3 Some(9) a.tt"),
            (vec![gtid(0, 41), (QUERY_COMPRESSED, vec![])], "0-1-7 at 1 None "),
            (vec![gtid(0, 40), (QUERY_COMPRESSED, vec![]), rows(), xid()], "0-1-7 at 2 Some(9) "),
            (vec![gtid(0, 76), rows(), query("XA END 'x'"), (XA_PREPARE, vec![])], "0-1-7 at 1 None "),
            (vec![gtid(0, 12), rows(), query("ROLLBACK TO `s`"), rows(), xid()], "0-1-7 at 3 Some(9) "),
            (vec![gtid(0, 41), query("SET PASSWORD\n= 'secret'")], "0-1-7 at 1 None SET PASSWORD ="),
            (vec![gtid(0, 8), rows(), query("COMMIT")], "0-1-7 at 1 None "),
            (vec![gtid(0, 40), query("CREATE TABLE t"), xid()], "0-1-7 at 0 None "),
            (vec![gtid(LOCAL_DOMAIN, 12), rows(), xid()], ""),
            (vec![gtid(LOCAL_DOMAIN, 41), query("ALTER TABLE t")], "alone"),
            (vec![gtid(LOCAL_DOMAIN, 41), query("flush tables")], ""),
            (vec![gtid(0, 12), rows()], ""),
            (vec![gtid(0, 12), rows(), gtid(0, 12)], "unreadable"),
            (vec![gtid(0, 12), rows(), (FORMAT, vec![])], "unreadable"),
            (vec![(INCIDENT, vec![])], "unreadable"),
            (vec![(START_ENCRYPTION, vec![])], "unreadable"),
        ];
        every(cases, |(events, expected)| {
            let mut reading = Reading::default();
            let told = (0..).zip(events).map(|(time, (kind, body))| {
                match reading.next(Header { time: Moment(time), kind, server: 1, body: 0 }, &body) {
                    Some(Part::Last(it)) => format!("{} at {} {:?} {}", it.gtid, it.time.0, it.seqno, it.subject),
                    Some(Part::Alone(_)) => "alone".into(),
                    Some(_) => String::new(),
                    None => "unreadable".into(),
                }
            });
            assert_eq!(told.collect::<String>(), expected);
        });
    }

    proptest! {
        #[test]
        fn any_bytes_are_read(events: Vec<(u8, Vec<u8>)>) {
            let mut reading = Reading::default();
            for (kind, body) in events {
                let kind = *[GTID, QUERY, TABLE_MAP, XID].get(usize::from(kind % 5)).unwrap_or(&kind);
                let _ = Header::parse(&body).map(|header| reading.next(Header { kind, ..header }, &body));
            }
        }

        #[test]
        fn a_gtid_is_read_as_it_is_written(domain: u32, server: u32, sequence: u64) {
            let gtid = Gtid { domain, server, sequence };
            prop_assert_eq!(gtid.to_string().parse(), Ok(gtid));
        }
    }
}
