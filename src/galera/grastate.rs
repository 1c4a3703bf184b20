//! Reads and writes `grastate.dat`, in which Galera saves its position on a clean shutdown.
//!
//! Galera's own parser treats a missing, empty or corrupt file as "new cluster, safe to bootstrap"
//! (`galera/src/saved_state.cpp`), so a node started from such a file creates an empty cluster. This parser is strict:
//! an incomplete file is a [`StateFileParseError`] and is never used as evidence.

use serde::{Deserialize, Serialize};

use crate::StateFileParseError;
use crate::position::Position;
use crate::uuid::Uuid;

pub const FILE_NAME: &str = "grastate.dat";

/// The contents of a well-formed `grastate.dat`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grastate {
    /// The file format version, `2.1` in all known Galera releases.
    pub version: String,
    /// The state UUID; nil if the data may be inconsistent because an SST, a DDL or an abort was in progress.
    pub uuid: Uuid,
    /// Seqno of the last commit after a clean shutdown; -1 while the server runs and after a crash.
    pub seqno: i64,
    /// Whether Galera marked this node as the last to leave the cluster. Valid only together with a position.
    pub safe_to_bootstrap: bool,
}

impl Grastate {
    /// Parses the contents of `grastate.dat`. Skips comments and unknown lines, as Galera does.
    pub fn parse(text: &str) -> Result<Grastate, StateFileParseError> {
        let value = |key: &str| {
            text.lines()
                .filter_map(|line| line.split_once(':'))
                .find(|(name, _)| name.trim() == key)
                .map(|(_, value)| value.trim())
                .ok_or_else(|| StateFileParseError(format!("missing `{key}:` line")))
        };
        let uuid = value("uuid")?;
        let seqno = value("seqno")?;
        Ok(Grastate {
            version: value("version")?.to_owned(),
            uuid: uuid.parse().map_err(|e| StateFileParseError(format!("uuid: {e}")))?,
            seqno: seqno.parse().map_err(|_| StateFileParseError(format!("seqno is not a number: {seqno:.40?}")))?,
            safe_to_bootstrap: match value("safe_to_bootstrap")? {
                "0" => false,
                "1" => true,
                other => {
                    return Err(StateFileParseError(format!("safe_to_bootstrap is neither 0 nor 1: {other:.40?}")));
                }
            },
        })
    }

    /// Returns the position saved by a clean shutdown. Meaningless while `mariadbd` runs, because pausing as a donor
    /// also writes a seqno.
    pub fn clean_shutdown_position(&self) -> Option<Position> {
        Position::from_raw(self.uuid, self.seqno)
    }

    /// Returns whether `safe_to_bootstrap` is set and the file has a position. Galera keeps the flag when it zeroes the
    /// UUID and seqno, so the flag alone proves nothing.
    pub fn has_valid_safe_to_bootstrap(&self) -> bool {
        self.safe_to_bootstrap && self.clean_shutdown_position().is_some()
    }

    /// Formats the contents of `grastate.dat` the way Galera writes them.
    pub fn render(&self) -> String {
        format!(
            "# GALERA saved state\nversion: {}\nuuid:    {}\nseqno:   {}\nsafe_to_bootstrap: {}\n",
            self.version,
            self.uuid,
            self.seqno,
            u8::from(self.safe_to_bootstrap)
        )
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const CLEAN: &str = "# GALERA saved state\nversion: 2.1\nuuid:    746e46f3-8f76-11e7-9c1c-a220eabab4ba\nseqno:   13\nsafe_to_bootstrap: 1\n";

    // Covers: G5
    #[test]
    fn position_is_parsed_after_clean_shutdown() {
        let state = Grastate::parse(CLEAN).unwrap();
        assert_eq!(state.clean_shutdown_position().unwrap().to_string(), "746e46f3-8f76-11e7-9c1c-a220eabab4ba:13");
        assert!(state.has_valid_safe_to_bootstrap());
        assert_eq!(state.render(), CLEAN);
    }

    // Covers: G6
    #[test]
    fn crashed_member_has_no_clean_position() {
        assert_eq!(Grastate::parse(&CLEAN.replace("13", "-1")).unwrap().clean_shutdown_position(), None);
    }

    #[test]
    fn safe_to_bootstrap_is_invalid_without_uuid_or_seqno() {
        for text in
            [CLEAN.replace("13", "-1"), CLEAN.replace("746e46f3-8f76-11e7-9c1c-a220eabab4ba", &Uuid::NIL.to_string())]
        {
            assert!(!Grastate::parse(&text).unwrap().has_valid_safe_to_bootstrap());
        }
    }

    #[test]
    fn incomplete_file_is_a_parse_error() {
        for text in [
            "",
            "\0\0\0\0",
            "# GALERA saved state\n",
            "version: 2.1\nuuid: x\nseqno: 1\nsafe_to_bootstrap: 1",
            &CLEAN.replace("safe_to_bootstrap: 1", ""),
            &CLEAN.replace("seqno:   13", "seqno:   "),
            &CLEAN.replace(": 1\n", ": 2\n"),
        ] {
            assert!(Grastate::parse(text).is_err(), "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn grastate_round_trips(uuid: u128, seqno: i64, safe: bool) {
            let state = Grastate { version: "2.1".into(), uuid: Uuid::from_u128(uuid), seqno, safe_to_bootstrap: safe };
            prop_assert_eq!(Grastate::parse(&state.render()), Ok(state));
        }

        #[test]
        fn arbitrary_text_does_not_panic(text in "\\PC{0,200}") {
            let _ = Grastate::parse(&text);
        }
    }
}
