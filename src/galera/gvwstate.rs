//! `gvwstate.dat`: the last primary view that this member was in.
//!
//! Galera writes it at each primary view and removes it on every graceful stop. Started with one, it
//! waits for *exactly* the members of that view, without any time-out (gcomm/src/pc.cpp), which is
//! how the outage of requirement K1 came about. A file that does not parse fully counts as absent.

use serde::{Deserialize, Serialize};

use crate::StateFileParseError;
use crate::uuid::Uuid;

/// The name of the file in the data directory.
pub const FILE_NAME: &str = "gvwstate.dat";

/// The view that Galera is to restore under new names, as it was: Galera writes its own file anew when it is started.
pub const ORIGINAL_VIEW_FILE_NAME: &str = "gvwstate.dat.was";

/// A saved primary view, and who this member was in it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct SavedView {
    /// This member's UUID in the group.
    pub my_uuid: Uuid,
    /// The view's number; later views of one lineage have higher numbers.
    pub seq: u32,
    /// The member that represented the view.
    pub representative: Uuid,
    /// The members, in the file's order.
    pub members: Vec<Uuid>,
    /// Whether it was made primary with `pc.bootstrap`, or by restoring a saved view. Galera's own arithmetic
    /// and `--wsrep-new-cluster` leave 0 here (seen).
    #[serde(default)]
    pub bootstrap: bool,
}

/// What tells one view from any other: numbers alone do not, both sides of a split count on from the same.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct ViewId {
    /// The member that represented the view.
    pub representative: Uuid,
    /// The view's number.
    pub seq: u32,
}

impl SavedView {
    /// A view in which nobody has been yet, for Galera to restore. Its number is 0, which no view has that came about;
    /// one by which its members find each other has at least 1.
    pub fn new_synthetic(my_uuid: Uuid, mut members: Vec<Uuid>) -> SavedView {
        members.sort();
        let representative = members.first().copied().unwrap_or(my_uuid);
        SavedView { my_uuid, seq: 0, representative, members, bootstrap: false }
    }

    /// Whether it was only offered: nobody was ever in it.
    pub fn is_synthetic(&self) -> bool {
        self.seq == 0
    }

    /// The same members under names that none of them has had, for Galera to restore.
    ///
    /// Under their old names a member that lives, cut off from them, is let in among them once it hears them
    /// ("re-merge"): the last primary view that *it* was in is complete then. Galera goes on from what that one has,
    /// and whoever has more aborts (`spec/cluster/by_itself_spec.rb`). Each member finds the same new names by itself.
    pub fn with_new_member_uuids(&self) -> SavedView {
        SavedView::new_synthetic(
            self.my_uuid.derive_new_member_uuid(),
            self.members.iter().map(|member| member.derive_new_member_uuid()).collect(),
        )
    }

    /// The text of the file.
    pub fn render(&self) -> String {
        let members: String = self.members.iter().map(|member| format!("member: {member} 0\n")).collect();
        format!(
            "my_uuid: {}\n#vwbeg\nview_id: 3 {} {}\nbootstrap: {}\n{members}#vwend\n",
            self.my_uuid,
            self.representative,
            self.seq,
            u8::from(self.bootstrap)
        )
    }

    /// Reads the text of the file. Only a whole primary view counts.
    pub fn parse(text: &str) -> Result<SavedView, StateFileParseError> {
        let parse_error = |label: &str| StateFileParseError(label.to_owned());
        let uuid = |text: Option<&str>, label: &str| {
            let uuid: Uuid =
                text.unwrap_or_default().parse().map_err(|e| StateFileParseError(format!("{label}: {e}")))?;
            // A nil UUID with the incarnation counted up is what an empty file becomes at a start.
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
                        return Err(parse_error("the view is not a primary one"));
                    }
                    let representative = uuid(words.next(), "view_id")?;
                    let seq = words
                        .next()
                        .and_then(|w| w.parse().ok())
                        .ok_or_else(|| parse_error("view_id has no number"))?;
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
            return Err(parse_error("the view does not end"));
        }
        if !members.iter().any(|m| m.is_same_member(my_uuid)) {
            return Err(parse_error("my_uuid is not among the members"));
        }
        Ok(SavedView { my_uuid, seq, representative, members, bootstrap })
    }

    /// Whether both members saved the same view: same number and the same members.
    pub fn is_same_view(&self, other: &SavedView) -> bool {
        self.seq == other.seq
            && self.members.len() == other.members.len()
            && self.members.iter().all(|m| other.contains_member(*m))
    }

    /// What tells this view from any other.
    pub fn id(&self) -> ViewId {
        ViewId { representative: self.representative, seq: self.seq }
    }

    /// Whether this member represented the view.
    pub fn is_own_member_representative(&self) -> bool {
        self.representative.is_same_member(self.my_uuid)
    }

    /// Whether the member was in this view.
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
        assert!(!view.is_synthetic() && !view.bootstrap);
        assert!(SavedView::parse(&VIEW.replace("bootstrap: 0", "bootstrap: 1")).unwrap().bootstrap, "it was promoted");
        assert_eq!((view.seq, view.members.len()), (107, 2));
        assert!(
            view.contains_member("11247975-b7c4-11e7-8003-a220eabab4ba".parse().unwrap()),
            "incarnations do not count"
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
    fn saved_view_round_trips() {
        let view = SavedView::parse(VIEW).unwrap();
        assert_eq!(view.render(), VIEW);
        let synthetic = SavedView::new_synthetic(view.my_uuid, view.members.iter().rev().copied().collect());
        assert_eq!((synthetic.representative, synthetic.is_synthetic()), (view.representative, true));
        assert_eq!(SavedView::parse(&synthetic.render()).unwrap(), synthetic);
    }

    // Covers: T2
    #[test]
    fn all_members_derive_the_same_new_uuids() {
        let view = SavedView::parse(VIEW).unwrap();
        let renamed = view.with_new_member_uuids();
        assert!(renamed.is_synthetic() && view.members.iter().all(|member| !renamed.contains_member(*member)));
        let other = SavedView { my_uuid: view.members[1], ..view };
        assert!(
            other.with_new_member_uuids().is_same_view(&renamed)
                && other.with_new_member_uuids().my_uuid != renamed.my_uuid
        );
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
