//! What a member remembers outside the data directory, which a full copy wipes; on disk before it acts on it.
//!
//! Anybody may read it. It changes by the verbs of [`Memory`] alone, each of which is something that happened; the
//! supervisor and the model of the protocol call the same ones.

mod happens;
#[cfg(test)]
mod tests;

use std::ops::Deref;

use serde::{Deserialize, Serialize};

use super::lineage::{Incarnation, Lineage};
use super::observation::{Process, ProcessMark};
use super::together::Together;
use crate::galera::gvwstate::{SavedView, ViewId};
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// The contents of a [`Memory`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Remembered {
    /// The incarnations that it knows of. Each of them has had a primary component.
    pub lineage: Lineage,
    /// The incarnation in which it was last synced.
    pub incarnation: Option<Uuid>,
    /// The last position that its storage engine is known to have had on disk.
    pub last_position: Option<Position>,
    /// A join that began and has not ended in Synced.
    pub joining: Option<Joining>,
    /// The boot of its VM in which a full copy began to write its data, until that is known to be on disk: in any other
    /// boot its files may be torn. Nil, which no boot is, where the disk failed to take it.
    #[serde(default)]
    pub copied: Option<Uuid>,
    /// A person goes on from data that a copy may have left torn, as that person was told.
    #[serde(default)]
    pub as_it_is: bool,
    /// The very first bootstrap began here and has not ended in Synced: nobody was served yet, so it may
    /// be tried again.
    pub founding: bool,
    /// The incarnation that begins here once this member is primary; until then there is none.
    #[serde(default)]
    pub beginning: Option<Incarnation>,
    /// The process that this member's `galera-start` started last. Of any other process it does not know how that came
    /// to its component.
    #[serde(default, alias = "bootstrapped")]
    pub started: Option<ProcessMark>,
    /// The process number of the last `mariadbd` whose beginnings are all written down, whoever started it: what the
    /// error log says of that life is no news.
    #[serde(default)]
    pub accounted: Option<i32>,
    /// A view that somebody made primary by hand and that is not recorded: whatever grew out of it is not explained
    /// either.
    #[serde(default)]
    pub strange: Option<ViewId>,
    /// A new incarnation was begun here by order, or a saved view restored, and the view that came of it was
    /// not settled yet.
    #[serde(default)]
    pub begun: bool,
    /// The last primary view of which the lineage tells how it came about.
    #[serde(default)]
    pub explained: Option<ViewId>,
    /// This member's UUID in the group in that view. It is a new one with each connection to a group.
    #[serde(default)]
    pub explained_as: Option<Uuid>,
    /// The last primary view that this member was in: Galera removes `gvwstate.dat` on a stop, and a
    /// member must still be told by its UUID in the group.
    #[serde(default)]
    pub last_view: Option<SavedView>,
    /// The last primary view of which all that came before it was applied here.
    #[serde(default)]
    pub caught_up: Option<CaughtUp>,
    /// Whether it left the group gracefully since: the others may have gone on without it.
    #[serde(default)]
    pub left: bool,
    /// Where it stood when it left a primary component of which it was the only member.
    #[serde(default)]
    pub left_alone: Option<Position>,
    /// Where it stood when its server was seen to end in order, with all on disk.
    #[serde(default)]
    pub ended_at: Option<Position>,
    /// The members that said that they leave in order, and were not seen in the component since.
    #[serde(default)]
    pub departed: Vec<String>,
    /// The beginnings that were announced to it since it was last settled.
    #[serde(default)]
    pub announced: Vec<Announced>,
    /// The members, by name and instance id, that were in the component when it was last settled, or are expected
    /// since.
    #[serde(default)]
    pub company: Vec<Companion>,
    /// How many of these were not in the component then.
    #[serde(default)]
    pub away: usize,
    /// Whether a member left its view before it settled with that one, whose commits may not all be applied here.
    #[serde(default)]
    pub lost_stranger: bool,
    /// Where the data lay with which it was last settled; none while a join may replace it.
    #[serde(default)]
    pub lies: Option<DataPlace>,
    /// Whether it was settled as the only member that there was to be, and has been alone since: nobody else has ever
    /// had what it has.
    #[serde(default)]
    pub sole: bool,
    /// Whether the others voted it out: its data differs from theirs, and at which position does not tell
    /// by how much.
    #[serde(default)]
    pub voted_out: bool,
    /// Whether it saw a primary component that lacks what this member has: the cluster went on without it,
    /// and whatever its own files say, it is not the one to go on from.
    #[serde(default)]
    pub superseded: bool,
    /// Where the primary component stood of which that was seen, where no incarnation tells where both parted.
    #[serde(default)]
    pub passed_at: Option<Position>,
    /// What it remembered was lost, and no earlier copy told of the past: what it is together with now is not the first
    /// incarnation.
    #[serde(default)]
    pub past_lost: bool,
    /// What could not be read, if anything: then nothing is concluded from the rest.
    #[serde(default)]
    pub damaged: Option<String>,
}

/// What a member remembers.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Memory(Remembered);

impl Deref for Memory {
    type Target = Remembered;

    fn deref(&self) -> &Remembered {
        &self.0
    }
}

/// A member that this one was together with.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Companion {
    /// Its name.
    pub name: String,
    /// BOSH's instance id.
    pub id: String,
}

/// What another member is about to begin, told to those that are held by the same order before it does. Whether it came
/// about is not known until that member is seen, or a member that has heard more.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Announced {
    /// The incarnation.
    pub id: Uuid,
    /// The member.
    pub by: Companion,
    /// The UUID by which its group knows it, where it is to be promoted in place, with all that are in its component.
    #[serde(default)]
    pub known_as: Option<Uuid>,
    /// The past of what it begins, with that.
    #[serde(default)]
    pub lineage: Lineage,
    /// With whom it begins, where others take part from the first moment.
    #[serde(default)]
    pub together: Option<Together>,
}

impl Announced {
    /// Whether this member's process was started to take part in it.
    fn is_entered(&self) -> bool {
        self.together.as_ref().is_some_and(|together| together.order.is_nil())
    }

    /// Whether this view is what is left of those that began together, where the one that began may be gone: a
    /// component that somebody else made has others in it.
    fn left_of_it(&self, view: &SavedView) -> bool {
        let has_seat =
            |uuid: &Uuid| self.together.iter().flat_map(|t| &t.seats).any(|seat| seat.uuid.same_member(*uuid));
        view.members.iter().all(has_seat)
    }
}

/// A member had applied all that came before a view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct CaughtUp {
    /// The view.
    pub view: ViewId,
    /// Where the member stood then.
    pub position: Position,
}

/// A join under way: what was allowed when it began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Joining {
    /// The position that the member had; none if it had no data.
    pub from: Option<Position>,
    /// The newest incarnation of the component that it joins.
    pub incarnation: Option<Uuid>,
    /// The data as it was when it began; none where nothing told it. While it is the same, nothing was written to it.
    #[serde(default)]
    pub print: Option<DataPrint>,
    /// Whether a full copy was seen to write into the data directory: what was there before is gone.
    #[serde(default)]
    pub overwritten: bool,
    /// Whether the process that was started last was seen to get an incremental transfer: no script has touched the
    /// data.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incremental: bool,
    /// The boot of the VM in which it began.
    #[serde(default)]
    pub boot: Option<Uuid>,
}

/// The names, sizes and times of all files that hold data, as one number: equal where none of them was touched.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct DataPrint(pub u64);

/// The file in which the data lies, and the folder of this memory on the same disk, each as a number that no other one
/// has: equal as long as the disk is the same and nobody put other files there. Where both differ, the disk was copied
/// with all that is on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DataPlace {
    /// The data.
    pub data: u64,
    /// The memory.
    pub memory: u64,
}

impl DataPlace {
    /// Whether other data lies there now, beside the same memory.
    pub fn replaced_by(self, now: DataPlace) -> bool {
        self.memory == now.memory && self.data != now.data
    }
}

/// What a clean stop left behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanStop {
    /// Where it stands.
    pub position: Position,
    /// Whether it was the only member of a primary component.
    pub alone: bool,
    /// Whether the server was seen to end by itself, without an error: all of that is on disk.
    pub in_order: bool,
}

/// What is known once a member is Synced in a primary component.
#[derive(Debug, Clone)]
pub struct Settled {
    /// Where this member stands.
    pub position: Position,
    /// The boot in which a full copy wrote its data, where the log tells of one.
    pub copied: Option<Uuid>,
    /// The view, where Galera saved one.
    pub view: Option<SavedView>,
    /// This member's UUID in the group.
    pub known_as: Option<Uuid>,
    /// The process number of its `mariadbd`.
    pub process: Option<i32>,
    /// The view before which all is known to be applied, if that was asked of one, and where it stood after that.
    pub applied_before: Option<CaughtUp>,
    /// Who is in the component.
    pub members: Vec<Companion>,
    /// The instance ids that are expected.
    pub expected: Vec<String>,
    /// Where its data lies.
    pub lies: Option<DataPlace>,
}

/// What is read.
impl Remembered {
    /// Whether its data may be torn by a full copy that was not on disk when the VM went down, in this boot of it.
    pub fn copy_may_be_torn(&self, boot: Option<Uuid>) -> bool {
        self.copied.is_some() && self.copied != boot
    }

    /// Whether the member remembers ever having been in a cluster.
    pub fn knows_a_cluster(&self) -> bool {
        self.damaged.is_some() || !self.lineage.is_empty() || self.last_position.is_some() || self.joining.is_some()
    }

    /// Whether what it remembers tells which incarnations there were: only then it is a witness of what did not happen.
    pub fn is_witness(&self) -> bool {
        self.damaged.is_none() && !self.lineage.is_empty()
    }

    /// Whether this member's `galera-start` started this process.
    pub fn started(&self, process: &Process) -> bool {
        self.started == Some(process.mark())
    }

    /// Whether it is written down, or known from here, how this process came to its component.
    pub fn accounts_for(&self, process: i32) -> bool {
        self.started.is_some_and(|mark| mark.pid == process) || self.accounted == Some(process)
    }

    /// Whether the lineage tells how a primary view came about in which this member is known by this UUID. A view that
    /// grew out of one that was explained is, by Galera's own arithmetic; one that somebody made primary with
    /// `pc.bootstrap` is not, nor is any in which this member is by another connection to a group: it came there by a
    /// join that was judged, or by somebody's hand.
    pub fn explains(&self, process: Option<&Process>, view: Option<&SavedView>, known_as: Option<Uuid>) -> bool {
        let ours = process.is_some_and(|p| self.started(p));
        let same_connection = known_as.is_some() && self.explained_as == known_as;
        // A memory that was written before this was kept tells it by the view.
        let before = self.explained_as.is_none()
            && known_as.is_some_and(|uuid| self.last_view.as_ref().is_some_and(|v| v.my_uuid == uuid));
        // Who joined is in the second view of a group at least, and is alone in a later one where all others left in
        // order. What somebody begins alone is the first.
        let accompanied = view.is_none_or(|v| v.members.len() > 1 || v.seq > 1);
        match view.map_or(self.strange.is_some(), |v| self.strange_to(v)) {
            true => ours && view.is_none_or(|v| self.began_or_restored(v)),
            false => same_connection || before || (ours && (self.begun || self.joining.is_some() && accompanied)),
        }
    }

    /// Whether this view, or one that it grew out of, was made primary by hand, and nobody has recorded that.
    pub fn strange_to(&self, view: &SavedView) -> bool {
        self.promoted_by_hand(view) || self.strange.is_some()
    }

    /// Whether this view is what was begun from here: by an order, or as the restore of the view before it, to which
    /// Galera gives the same sign as to `pc.bootstrap`. A member that restores explains no promotion that somebody does
    /// beside it.
    fn began_or_restored(&self, view: &SavedView) -> bool {
        let has = |view: &SavedView, all: &SavedView| all.members.iter().all(|m| view.has(*m));
        let same = |last: &SavedView| has(view, last) && has(last, view);
        // What followed a promotion by hand is no restore, though the view is the last one by then.
        let restored =
            self.strange.is_none() && self.last_view.as_ref().is_some_and(|last| same(last) || same(&last.renamed()));
        self.begun && (self.beginning.is_some() || restored)
    }

    /// The beginning that was announced, where this view is what came of it: who was to be promoted is in it, and this
    /// member was promoted with it, or was started for that and came a moment later. Whoever was promoted may leave
    /// again before this member has asked it.
    fn promoted_as_announced(&self, view: &SavedView) -> Option<&Announced> {
        // Until that process runs, the view from before may still be there, and has that member too.
        let came_for = |a: &Announced| a.is_entered() && self.started.is_some();
        let promoted = |a: &Announced| (view.bootstrap || came_for(a)) && a.known_as.is_some_and(|uuid| view.has(uuid));
        let of_it = |a: &&Announced| (promoted(a) || a.left_of_it(view)) && a.lineage.extends(&self.lineage);
        self.announced.iter().find(of_it)
    }

    /// Whether this view was made primary with `pc.bootstrap`, and nobody has recorded that.
    fn promoted_by_hand(&self, view: &SavedView) -> bool {
        view.bootstrap && self.explained != Some(view.id())
    }

    /// Whether a stopped member came by its last primary view in a way that is known: it was begun or joined from here,
    /// or was settled in.
    pub fn explains_saved(&self, view: &SavedView) -> bool {
        if self.strange_to(view) {
            return self.began_or_restored(view);
        }
        let joined = self.joining.is_some() && view.members.len() > 1;
        // A memory that was written before this was kept tells it by the view.
        let before = self.explained_as.is_none() && self.last_view.as_ref().is_some_and(|v| v.my_uuid == view.my_uuid);
        self.begun || joined || before || self.explained == Some(view.id()) || self.explained_as == Some(view.my_uuid)
    }

    /// The lineage of the component that this member is in, being primary: what began here is part of it from the
    /// moment at which it is.
    pub fn lineage_as_primary(&self) -> Lineage {
        self.beginning.iter().fold(self.lineage.clone(), |lineage, begun| lineage.with(begun.clone()))
    }

    /// The incarnation to which data at this position belongs. What was applied during a join came
    /// from the component that was joined, even if the member never became Synced there.
    pub fn incarnation_at(&self, position: Position) -> Option<Uuid> {
        match &self.joining {
            Some(joining) if joining.from != Some(position) => joining.incarnation.or(self.incarnation),
            _ => self.incarnation,
        }
    }

    /// The furthest position that this member is known to have had: it, or the cluster that it was part of, had
    /// committed so much.
    pub fn furthest(&self) -> Option<Position> {
        let from = self.joining.as_ref().and_then(|joining| joining.from);
        match (self.last_position, from) {
            (Some(last), Some(from)) if last.history() == from.history() && from.seqno() > last.seqno() => Some(from),
            (last, from) => last.or(from),
        }
    }

    /// A position that this member had, and that what was found on its disk does not reach.
    pub fn beyond(&self, found: Position) -> Option<Position> {
        self.furthest().filter(|had| had.history() == found.history() && had.seqno() > found.seqno())
    }
}

/// Situations write what they want to be remembered.
#[cfg(test)]
impl From<Remembered> for Memory {
    fn from(remembered: Remembered) -> Memory {
        Memory(remembered)
    }
}

#[cfg(test)]
impl std::ops::DerefMut for Memory {
    fn deref_mut(&mut self) -> &mut Remembered {
        &mut self.0
    }
}
