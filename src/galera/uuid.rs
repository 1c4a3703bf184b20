//! The 128-bit identifiers that Galera uses as state UUIDs and as member (gcomm) UUIDs.

use std::fmt;
use std::str::FromStr;

use ::uuid::fmt::Hyphenated;
use serde::{Deserialize, Serialize};

/// A UUID, parsed from Galera's `8-4-4-4-12` hexadecimal form in either case.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Uuid(u128);

/// Bytes 8 and 9 of a gcomm UUID: the incarnation number, which a member increments when it starts with a saved view.
/// Galera ignores these bytes when it compares members (`gcomm/src/view.cpp`).
const INCARNATION_MASK: u128 = 0xffff << 48;

impl Uuid {
    /// The all-zero UUID, which Galera writes if the state UUID is unknown.
    pub const NIL: Uuid = Uuid(0);

    pub const fn from_u128(value: u128) -> Uuid {
        Uuid(value)
    }

    pub fn is_nil(self) -> bool {
        self.0 == 0
    }

    /// Returns this gcomm UUID with its incarnation number (restart counter) cleared.
    fn without_incarnation(self) -> Uuid {
        Uuid(self.0 & !INCARNATION_MASK)
    }

    /// Returns whether two gcomm UUIDs identify the same member, ignoring the incarnation number that restarts change.
    pub fn is_same_member(self, other: Uuid) -> bool {
        self.without_incarnation() == other.without_incarnation()
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected a UUID such as 746e46f3-8f76-11e7-9c1c-a220eabab4ba, found {0:?}")]
pub struct ParseUuidError(String);

impl FromStr for Uuid {
    type Err = ParseUuidError;

    fn from_str(text: &str) -> Result<Uuid, ParseUuidError> {
        let parsed = text.parse::<Hyphenated>().map_err(|_| ParseUuidError(text.chars().take(60).collect()))?;
        Ok(Uuid(parsed.as_uuid().as_u128()))
    }
}

impl TryFrom<String> for Uuid {
    type Error = ParseUuidError;

    fn try_from(text: String) -> Result<Uuid, ParseUuidError> {
        text.parse()
    }
}

impl From<Uuid> for String {
    fn from(uuid: Uuid) -> String {
        uuid.to_string()
    }
}

impl fmt::Display for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", ::uuid::Uuid::from_u128(self.0))
    }
}

impl fmt::Debug for Uuid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_hyphenated_form_is_accepted() {
        for good in ["746e46f3-8f76-11e7-9c1c-a220eabab4ba", "00000000-0000-0000-0000-000000000000"] {
            assert_eq!(good.parse::<Uuid>().unwrap().to_string(), good);
        }
        for bad in [
            "",
            "746e46f3",
            "746e46f38f7611e79c1ca220eabab4ba",
            "746e46f3-8f76-11e7-9c1c-a220eabab4bg",
            "+46e46f3-8f76-11e7-9c1c-a220eabab4ba",
            "746e46f3-8f76-11e7-9c1c-a220eabab4ba ",
        ] {
            assert!(bad.parse::<Uuid>().is_err(), "{bad:?}");
        }
    }

    #[test]
    fn member_identity_ignores_incarnation() {
        let before: Uuid = "069ddd4c-b7c4-11e7-8000-a220eabab4ba".parse().unwrap();
        let after: Uuid = "069ddd4c-b7c4-11e7-8001-a220eabab4ba".parse().unwrap();
        let other: Uuid = "069ddd4d-b7c4-11e7-8000-a220eabab4ba".parse().unwrap();
        assert!(before.is_same_member(after) && !before.is_same_member(other));
    }

    proptest! {
        #[test]
        fn uuid_round_trips(n: u128) {
            prop_assert_eq!(Uuid::from_u128(n).to_string().parse::<Uuid>(), Ok(Uuid::from_u128(n)));
        }

        #[test]
        fn arbitrary_text_does_not_panic(text in ".{0,60}") {
            let _ = text.parse::<Uuid>();
        }
    }
}
