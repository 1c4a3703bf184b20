//! Galera positions: a state UUID and a seqno.
//!
//! Seqnos with different state UUIDs must never be compared. galera_initiator, the pxc-release errand and several
//! operators did so, and bootstrapped the wrong node. [`Position`] therefore does not implement `Ord`. Use
//! [`Position::try_cmp`] or [`ComparablePositions`], which fail if the state UUIDs differ.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::uuid::Uuid;

/// A Galera transaction sequence number. Cannot represent Galera's -1 (undefined).
pub type Seqno = u64;

/// A Galera position, `uuid:seqno`, which identifies a member's last commit. The state UUID is never nil.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, displaydoc::Display)]
#[serde(try_from = "String", into = "String")]
#[displaydoc("{state_uuid}:{seqno}")]
pub struct Position {
    state_uuid: Uuid,
    seqno: Seqno,
}

/// Error from comparing two positions with different state UUIDs, neither of which is ahead of the other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, displaydoc::Display)]
#[displaydoc("{left} and {right} are different state UUIDs")]
pub struct DifferentStateUuids {
    pub left: Uuid,
    pub right: Uuid,
}

impl Position {
    /// Creates a position. Returns `None` for the nil UUID, which Galera uses for an unknown state.
    pub fn new(state_uuid: Uuid, seqno: Seqno) -> Option<Position> {
        (!state_uuid.is_nil()).then_some(Position { state_uuid, seqno })
    }

    /// Creates a position from Galera's raw values. Returns `None` for a nil UUID or a negative seqno.
    pub fn from_raw(state_uuid: Uuid, seqno: i64) -> Option<Position> {
        Seqno::try_from(seqno).ok().and_then(|seqno| Position::new(state_uuid, seqno))
    }

    pub fn state_uuid(self) -> Uuid {
        self.state_uuid
    }

    /// Returns the seqno, which is comparable only between positions with the same state UUID.
    pub fn seqno(self) -> Seqno {
        self.seqno
    }

    /// Compares the seqnos of two positions. Fails if their state UUIDs differ.
    pub fn try_cmp(self, other: Position) -> Result<Ordering, DifferentStateUuids> {
        if self.state_uuid == other.state_uuid {
            Ok(self.seqno.cmp(&other.seqno))
        } else {
            Err(DifferentStateUuids { left: self.state_uuid, right: other.state_uuid })
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected uuid:seqno with a non-nil UUID and a non-negative seqno, found {0:?}")]
pub struct ParsePositionError(String);

impl FromStr for Position {
    type Err = ParsePositionError;

    fn from_str(text: &str) -> Result<Position, ParsePositionError> {
        let parsed = text.split_once(':').and_then(|(uuid, seqno)| {
            // Rust's integer parser accepts "+5", which Galera never writes.
            let digits = !seqno.is_empty() && seqno.bytes().all(|b| b.is_ascii_digit());
            Position::new(uuid.parse().ok()?, digits.then(|| seqno.parse().ok())??)
        });
        parsed.ok_or_else(|| ParsePositionError(text.chars().take(80).collect()))
    }
}

impl TryFrom<String> for Position {
    type Error = ParsePositionError;

    fn try_from(text: String) -> Result<Position, ParsePositionError> {
        text.parse()
    }
}

impl From<Position> for String {
    fn from(position: Position) -> String {
        position.to_string()
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

/// A non-empty list of positions with the same state UUID, each labeled with an owner such as a member name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ComparablePositions<T> {
    state_uuid: Uuid,
    entries: Vec<(T, Seqno)>,
}

impl<T> ComparablePositions<T> {
    /// Collects labeled positions. Fails with `None` if there are no entries, and with `Some` if state UUIDs differ.
    pub fn try_from_entries(
        entries: impl IntoIterator<Item = (T, Position)>,
    ) -> Result<ComparablePositions<T>, Option<DifferentStateUuids>> {
        let mut entries = entries.into_iter();
        let (owner, first) = entries.next().ok_or(None)?;
        let mut positions = ComparablePositions { state_uuid: first.state_uuid, entries: vec![(owner, first.seqno)] };
        for (owner, next) in entries {
            first.try_cmp(next).map_err(Some)?;
            positions.entries.push((owner, next.seqno));
        }
        Ok(positions)
    }

    pub fn state_uuid(&self) -> Uuid {
        self.state_uuid
    }

    pub fn max_seqno(&self) -> Seqno {
        self.entries.iter().map(|(_, seqno)| *seqno).max().unwrap_or_default()
    }

    /// Returns the owners of the highest seqno, in insertion order.
    pub fn most_advanced(&self) -> impl Iterator<Item = &T> {
        let max_seqno = self.max_seqno();
        self.entries.iter().filter(move |(_, seqno)| *seqno == max_seqno).map(|(owner, _)| owner)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const UUID_A: &str = "746e46f3-8f76-11e7-9c1c-a220eabab4ba";
    const UUID_B: &str = "846e46f3-8f76-11e7-9c1c-a220eabab4ba";

    fn parse_position(text: &str) -> Position {
        text.parse().unwrap()
    }

    // Covers: G12
    #[test]
    fn positions_compare_numerically_and_only_within_one_state_uuid() {
        assert_eq!(
            parse_position(&format!("{UUID_A}:9")).try_cmp(parse_position(&format!("{UUID_A}:10"))),
            Ok(Ordering::Less)
        );
        assert!(parse_position(&format!("{UUID_A}:9")).try_cmp(parse_position(&format!("{UUID_B}:10"))).is_err());
    }

    #[test]
    fn nil_uuid_and_negative_seqno_are_rejected() {
        for bad in [
            format!("{UUID_A}:-1"),
            format!("{}:5", Uuid::NIL),
            format!("{UUID_A}:"),
            format!("{UUID_A}:+5"),
            UUID_A.to_string(),
            String::new(),
            format!("{UUID_A}:18446744073709551616"),
        ] {
            assert!(bad.parse::<Position>().is_err(), "{bad}");
        }
        assert_eq!(Position::from_raw(UUID_A.parse().unwrap(), -1), None);
        assert_eq!(Position::from_raw(Uuid::NIL, 5), None);
    }

    #[test]
    fn most_advanced_requires_one_state_uuid() {
        let all = ComparablePositions::try_from_entries([
            ("a", parse_position(&format!("{UUID_A}:9"))),
            ("b", parse_position(&format!("{UUID_A}:10"))),
            ("c", parse_position(&format!("{UUID_A}:10"))),
        ])
        .unwrap();
        assert_eq!(all.most_advanced().collect::<Vec<_>>(), [&"b", &"c"]);
        assert!(
            ComparablePositions::try_from_entries([
                ("a", parse_position(&format!("{UUID_A}:9"))),
                ("b", parse_position(&format!("{UUID_B}:1")))
            ])
            .is_err()
        );
        assert_eq!(ComparablePositions::<&str>::try_from_entries([]), Err(None));
    }

    proptest! {
        #[test]
        fn position_round_trips(uuid in 1u128.., seqno: u64) {
            let position = Position::new(Uuid::from_u128(uuid), seqno).unwrap();
            prop_assert_eq!(position.to_string().parse::<Position>(), Ok(position));
        }

        #[test]
        fn arbitrary_text_does_not_panic(text in ".{0,90}") {
            let _ = text.parse::<Position>();
        }
    }

    #[test]
    fn position_serializes_as_uuid_colon_seqno() {
        let text = format!("{UUID_A}:9");
        assert_eq!(serde_json::to_value(parse_position(&text)).unwrap(), text);
    }
}
