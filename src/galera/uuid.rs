//! The 128-bit identifiers that Galera uses for histories and for group members.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A UUID in Galera's text form, `8-4-4-4-12` lower or upper case hexadecimal digits.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Uuid(u128);

/// A member that restores a saved view counts up the incarnation in bytes 8 and 9 of its UUID, and Galera leaves these
/// bytes out when it compares (gcomm/src/view.cpp).
const INCARNATION_MASK: u128 = 0xffff << 48;

impl Uuid {
    /// What Galera writes where it knows no history.
    pub const NIL: Uuid = Uuid(0);

    /// A UUID from its number; for tests and for ids that are drawn at random.
    pub const fn from_u128(value: u128) -> Uuid {
        Uuid(value)
    }

    /// Whether this is the nil UUID.
    pub fn is_nil(self) -> bool {
        self.0 == 0
    }

    /// The same as a *group member*'s UUID before its first start.
    pub fn without_incarnation(self) -> Uuid {
        Uuid(self.0 & !INCARNATION_MASK)
    }

    /// Another name for the same *group member*, which nobody has had: the next time of its birth.
    pub fn derive_new_member_uuid(self) -> Uuid {
        Uuid(self.without_incarnation().0.wrapping_add(1 << 96))
    }

    /// Whether two *group member* UUIDs name the same member across restarts.
    pub fn is_same_member(self, other: Uuid) -> bool {
        self.without_incarnation() == other.without_incarnation()
    }
}

/// The text was not a UUID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ParseUuidError(String);

impl fmt::Display for ParseUuidError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "expected a UUID such as 746e46f3-8f76-11e7-9c1c-a220eabab4ba, found {:?}", self.0)
    }
}

impl std::error::Error for ParseUuidError {}

impl FromStr for Uuid {
    type Err = ParseUuidError;

    fn from_str(text: &str) -> Result<Uuid, ParseUuidError> {
        let error = || ParseUuidError(text.chars().take(60).collect());
        let groups: Vec<&str> = text.split('-').collect();
        let has_valid_shape = groups.iter().map(|g| g.len()).eq([8, 4, 4, 4, 12]);
        if !has_valid_shape || !text.bytes().all(|b| b == b'-' || b.is_ascii_hexdigit()) {
            return Err(error());
        }
        u128::from_str_radix(&groups.concat(), 16).map(Uuid).map_err(|_| error())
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
        let n = self.0;
        write!(
            f,
            "{:08x}-{:04x}-{:04x}-{:04x}-{:012x}",
            (n >> 96) as u32,
            (n >> 80) as u16,
            (n >> 64) as u16,
            (n >> 48) as u16,
            n & 0xffff_ffff_ffff
        )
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
