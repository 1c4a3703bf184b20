//! Parses the output of `mariadbd --wsrep-recover`.

use crate::position::Position;
use crate::uuid::Uuid;

/// The result of a completed `mariadbd --wsrep-recover` run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RecoveredPosition {
    Known(Position),
    /// The storage engine has no position: it reported a nil UUID or seqno -1.
    Undefined,
}

/// Parses the last `WSREP: Recovered position: uuid:seqno[,gtid]` line of the output; `None` if there is none.
///
/// With the binlog enabled, MariaDB appends the GTID as `,domain-server-seq`. This parser drops that suffix, unlike
/// Pacemaker's resource agent, which keeps it and then compares strings.
pub fn parse_recovered_position(output: &str) -> Option<RecoveredPosition> {
    const MARKER: &str = "Recovered position";
    output.lines().rev().find_map(|line| {
        let (before, after) = line.split_once(MARKER)?;
        before.contains("WSREP").then_some(())?;
        let text = after.trim_start_matches(':').split_whitespace().next()?;
        let text = text.split(',').next()?;
        match text.parse() {
            Ok(position) => Some(RecoveredPosition::Known(position)),
            Err(_) => {
                let (uuid, seqno) = text.split_once(':')?;
                let _: Uuid = uuid.parse().ok()?;
                let _: i64 = seqno.parse().ok()?;
                Some(RecoveredPosition::Undefined)
            }
        }
    })
}

/// Returns the number of row changes that InnoDB last reported as still to be rolled back; `None` if it reported none.
pub fn parse_rows_to_roll_back(output: &str) -> Option<u64> {
    output.lines().rev().find_map(|line| {
        let at_start = line.strip_suffix(" row operations to undo");
        let later = line.strip_suffix(" rows").filter(|line| line.contains("To roll back: "));
        at_start.or(later)?.rsplit(' ').next()?.parse().ok()
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const UUID: &str = "746e46f3-8f76-11e7-9c1c-a220eabab4ba";

    // Covers: G5
    #[test]
    fn last_reported_size_of_the_rollback_is_parsed() {
        let start =
            "InnoDB: 1 transaction(s) which must be rolled back or cleaned up in total 300000 row operations to undo";
        let later = format!("{start}\nInnoDB: To roll back: 1 transactions, 230207 rows\nInnoDB: 7 rows");
        assert_eq!(["", start, &later].map(parse_rows_to_roll_back), [None, Some(300_000), Some(230_207)]);
    }

    #[test]
    fn recovered_position_is_parsed_with_and_without_gtid() {
        for line in [
            format!("2026-01-01  1:02:03 0 [Note] WSREP: Recovered position: {UUID}:20626756"),
            format!("2026-01-01  1:02:03 0 [Note] WSREP: Recovered position: {UUID}:20626756,0-1-21"),
            format!("171021 21:57:32 mysqld_safe WSREP: Recovered position {UUID}:20626756"),
        ] {
            let output = format!("noise\n{line}\nmore noise");
            assert_eq!(
                parse_recovered_position(&output),
                Some(RecoveredPosition::Known(format!("{UUID}:20626756").parse().unwrap())),
                "{line}"
            );
        }
    }

    #[test]
    fn nil_uuid_yields_undefined_position() {
        let nil = Uuid::NIL;
        assert_eq!(
            parse_recovered_position(&format!("WSREP: Recovered position: {nil}:-1")),
            Some(RecoveredPosition::Undefined)
        );
        assert_eq!(
            parse_recovered_position(&format!("WSREP: Recovered position: {nil}:4")),
            Some(RecoveredPosition::Undefined)
        );
        assert_eq!(parse_recovered_position("WSREP: Recovered position: rubbish"), None);
        assert_eq!(parse_recovered_position(""), None);
    }

    proptest! {
        #[test]
        fn arbitrary_input_does_not_panic(text in "(WSREP: )?(Recovered position:? ?)?.{0,60}", bytes: Vec<u8>) {
            let _ = parse_recovered_position(&text);
            let _ = crate::gcache::parse_gcache_state_uuid(&bytes);
        }
    }
}
