//! Reads `gvwstate.dat`, in which Galera saves the member's last primary view.
//!
//! Galera writes the file for each primary view and removes it on every graceful shutdown. A server that starts with
//! the file waits, without a timeout, for *exactly* the members of that view (`gcomm/src/pc.cpp`), which can keep the
//! whole cluster down. A file that does not parse completely is treated as absent.

use serde::{Deserialize, Serialize};

use crate::StateFileParseError;
use crate::uuid::Uuid;

pub const FILE_NAME: &str = "gvwstate.dat";

/// A primary view as saved in `gvwstate.dat`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SavedView {
    /// The gcomm UUID of the member that saved the view.
    pub my_uuid: Uuid,
    /// The view's sequence number, which increases with each view change of a component.
    pub seq: u32,
    pub representative: Uuid,
    /// The gcomm UUIDs of the view's members, in file order.
    pub members: Vec<Uuid>,
    /// Whether the view became primary through `pc.bootstrap` or PC recovery. Observed to be false after an ordinary
    /// quorum calculation and after `--wsrep-new-cluster`.
    pub bootstrap: bool,
}

/// Uniquely identifies a Galera view. The sequence number alone does not, because both sides of a partition count up
/// from the same number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ViewId {
    pub representative: Uuid,
    pub seq: u32,
}

impl SavedView {
    /// Parses the contents of `gvwstate.dat`. Fails unless the file holds a complete primary view that includes
    /// `my_uuid`.
    pub fn parse(text: &str) -> Result<SavedView, StateFileParseError> {
        let parse_error = |label: &str| StateFileParseError(label.to_owned());
        let uuid = |text: Option<&str>, label: &str| {
            let uuid: Uuid =
                text.unwrap_or_default().parse().map_err(|e| StateFileParseError(format!("{label}: {e}")))?;
            // Starting with an empty file makes Galera write a nil UUID with an incremented incarnation number.
            if uuid.is_same_member(Uuid::NIL) {
                Err(StateFileParseError(format!("{label} is the nil UUID")))
            } else {
                Ok(uuid)
            }
        };
        let (mut own_uuid, mut id, mut members, mut inside, mut ended) = (None, None, Vec::new(), false, false);
        let mut bootstrap = false;
        for line in text.lines().map(str::trim) {
            let mut words = line.split_whitespace();
            match (words.next(), inside) {
                (Some("my_uuid:"), false) => own_uuid = Some(uuid(words.next(), "my_uuid")?),
                (Some("#vwbeg"), false) => inside = true,
                (Some("#vwend"), true) => (inside, ended) = (false, true),
                (Some("view_id:"), true) => {
                    // 3 is V_PRIM in gcomm/src/view.hpp
                    if words.next() != Some("3") {
                        return Err(parse_error("the view is not primary"));
                    }
                    let representative = uuid(words.next(), "view_id")?;
                    let seq = words
                        .next()
                        .and_then(|w| w.parse().ok())
                        .ok_or_else(|| parse_error("view_id has no sequence number"))?;
                    id = Some((representative, seq));
                }
                (Some("bootstrap:"), true) => bootstrap = words.next() == Some("1"),
                (Some("member:"), true) => members.push(uuid(words.next(), "member")?),
                _ => {}
            }
        }
        let my_uuid = own_uuid.ok_or_else(|| parse_error("no my_uuid"))?;
        let (representative, seq) = id.ok_or_else(|| parse_error("no view_id"))?;
        if !ended {
            return Err(parse_error("the view is truncated"));
        }
        if !members.iter().any(|m| m.is_same_member(my_uuid)) {
            return Err(parse_error("my_uuid is not among the members"));
        }
        Ok(SavedView { my_uuid, seq, representative, members, bootstrap })
    }

    /// Returns whether both views have the same sequence number and the same members.
    pub fn is_same_view(&self, other: &SavedView) -> bool {
        self.seq == other.seq
            && self.members.len() == other.members.len()
            && self.members.iter().all(|m| other.contains_member(*m))
    }

    pub fn id(&self) -> ViewId {
        ViewId { representative: self.representative, seq: self.seq }
    }

    pub fn is_local_member_view_representative(&self) -> bool {
        self.representative.is_same_member(self.my_uuid)
    }

    pub fn contains_member(&self, member: Uuid) -> bool {
        self.members.iter().any(|m| m.is_same_member(member))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const VIEW: &str = "my_uuid: 069ddd4c-b7c4-11e7-8000-a220eabab4ba\n#vwbeg\nview_id: 3 069ddd4c-b7c4-11e7-8000-a220eabab4ba 107\nbootstrap: 0\nmember: 069ddd4c-b7c4-11e7-8000-a220eabab4ba 0\nmember: 11247975-b7c4-11e7-8000-a220eabab4ba 0\n#vwend\n";

    #[test]
    fn saved_view_is_parsed() {
        let view = SavedView::parse(VIEW).unwrap();
        assert!(!view.bootstrap);
        assert!(SavedView::parse(&VIEW.replace("bootstrap: 0", "bootstrap: 1")).unwrap().bootstrap, "promoted view");
        assert_eq!((view.seq, view.members.len()), (107, 2));
        assert!(
            view.contains_member("11247975-b7c4-11e7-8003-a220eabab4ba".parse().unwrap()),
            "the UUID's incarnation number is ignored"
        );
    }

    // Covers: K17
    #[test]
    fn incomplete_file_is_a_parse_error() {
        let invalid = [
            "",
            "my_uuid: 069ddd4c-b7c4-11e7-8000-a220eabab4ba\n",
            VIEW.trim_end_matches("#vwend\n"),
            &VIEW.replace("view_id: 3", "view_id: 2"),
            &VIEW.replace("my_uuid: 0", "my_uuid: 1"),
            &VIEW.replace("069ddd4c-b7c4-11e7-8000-a220eabab4ba", "00000000-0000-0000-0001-000000000000"),
        ];
        for text in invalid {
            assert!(SavedView::parse(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn views_are_equal_by_seq_and_members() {
        let view = SavedView::parse(VIEW).unwrap();
        let mut restarted = view.clone();
        restarted.my_uuid = "11247975-b7c4-11e7-8001-a220eabab4ba".parse().unwrap();
        restarted.members.reverse();
        assert!(view.is_same_view(&restarted));
        restarted.seq += 1;
        assert!(!view.is_same_view(&restarted));
    }

    proptest! {
        #[test]
        fn arbitrary_text_does_not_panic(text in "(my_uuid: |#vwbeg\n|view_id: 3 |member: |#vwend|[0-9a-f-]{0,36}|\n| ){0,20}") {
            let _ = SavedView::parse(&text);
        }

        #[test]
        fn truncated_file_never_parses_as_another_view(length in 0usize..280) {
            let length = length.min(VIEW.len());
            if let Ok(view) = SavedView::parse(&VIEW[..length]) {
                prop_assert_eq!(view, SavedView::parse(VIEW).unwrap());
            }
        }
    }
}
