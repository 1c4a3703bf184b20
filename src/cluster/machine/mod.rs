//! What a member does with its disk and with `mariadbd`, in which order, and what it remembers of that: for each thing
//! that happens, the effects that follow from it.
//!
//! | what happens | |
//! |---|---|
//! | it has decided how to start, or what to do without quorum | [`deciding`] |
//! | whoever holds it gives it an order | [`ordered`] |
//! | a person gives its data up, or has it go back to a backup | [`replaced`] |
//! | it is Synced | [`settling`] |
//! | its `mariadbd` is to end, or has ended | [`ending`] |
//! | a look at its data, or at its `mariadbd` | here |
//!
//! The supervisor carries the effects out on its VM. The model of the protocol carries out the same ones in its small
//! world, where the power goes between any two of them: that none of them can be left out is checked there, and that
//! their order holds.
//!
//! No time passes in here. When a member looks, tries again or gives up is told by [`super::life`] and
//! [`super::waiting`]. What follows is the same whenever it comes, and in the model it comes at any moment.

pub mod deciding;
pub mod ending;
pub mod ordered;
pub mod replaced;
pub mod settling;
#[cfg(test)]
mod tests;

use self::ending::StopReason;
use self::replaced::Aside;
use self::settling::{WithoutProof, began_at_most};
use super::bootstrap::Proof;
use super::donors::Donors;
use super::hold::Hold;
use super::join::MayJoin;
use super::lineage::{Incarnation, Lineage};
use super::memory::{Announced, DataPrint, Memory};
use super::observation::{File, StartMode};
use super::standing::{Doubt, Found, Provenance, Standing};
use crate::galera::gvwstate::SavedView;
use crate::galera::position::Position;
use crate::galera::series::Series;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::LocalState;

/// One thing that is done: a write to a disk, or an order to `mariadbd`. Each is done before the next one is begun, and
/// nothing follows one that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Effect {
    /// The hold of this member is this one.
    KeepHold(Hold),
    /// This is what the member remembers.
    Remember(Box<Memory>),
    /// `grastate.dat` names the history of this position, and claims no other position.
    ConfirmHistory(Position),
    /// `grastate.dat` claims no position.
    WithdrawClaim,
    /// No file of Galera names a history, so that it makes up a new one.
    ForgetHistory,
    /// `grastate.dat` says `safe_to_bootstrap: 1`.
    AllowBootstrap,
    /// Galera does not find its saved view.
    SetViewAside,
    /// It finds this one, in which nobody was yet.
    OfferView(SavedView),
    /// It finds the one that this member was in.
    RestoreView {
        /// That one.
        view: SavedView,
        /// With its members under new names.
        renamed: bool,
    },
    /// The data directory is kept beside, and there is none any more.
    SetDataAside,
    /// The same on a person's word.
    GiveUpData(Aside),
    /// What the member remembers is copied into its data directory, as it is.
    CopyMemoryToData,
    /// The restored data that lies ready is the data directory.
    TakeRestored,
    /// `mariadbd` is started.
    Start(Launch),
    /// What runs is ended.
    Stop(StopReason),
    /// Galera is asked to make the component of this member primary, until it is, or this order is over.
    Promote(Uuid),
    /// The member decides anew, at once, how to start.
    DecideAnew,
    /// It brings the cluster back by this proof, and holds these for it, which it sees.
    Lead(Box<Proof>, Vec<String>),
    /// The operator's log and the journal say this.
    Tell(News),
}

impl Effect {
    /// Whether it must not be done under a `mariadbd` that runs.
    pub fn touches_data(&self) -> bool {
        matches!(self, Effect::Start(_) | Effect::SetDataAside | Effect::GiveUpData(_))
    }
}

/// How `mariadbd` is started for service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Launch {
    /// With `--wsrep-new-cluster`, or to join, or with its saved view.
    pub mode: StartMode,
    /// Where its data stands.
    pub position: Option<Position>,
    /// The name of its group, where that is not the configured one.
    pub group: Option<String>,
    /// The members from which it takes its state; any, where none is named.
    pub donors: Vec<String>,
    /// How its data is: with a restored view it may turn out to be behind the others, and ask for their state.
    pub print: Option<DataPrint>,
}

/// What an operator wants to read later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum News {
    /// The very first cluster begins here.
    Founds(Proof),
    /// Its data is set aside first, because this is all that allows the join.
    DataToBeKept(MayJoin),
    /// Not every member of the component is a donor for it.
    Donors(Donors),
    /// What it remembered could not be read, and why; it is written anew, from an earlier copy if there is one.
    MemoryMended {
        /// Why it could not be read.
        damage: String,
        /// Whether there is one.
        from_earlier: bool,
    },
    /// By this order another member is about to begin this.
    Announced(Uuid, Announced),
    /// An incarnation is to begin here.
    Begins(Incarnation),
    /// Somebody began one by hand, and it is written down now.
    BegunByHand(Incarnation),
    /// This member was put among others that remember another past, and takes theirs.
    PastGivenUp {
        /// Its own.
        own: Lineage,
        /// That of the others.
        theirs: Lineage,
    },
}

/// What no past tells.
#[derive(Debug, Clone)]
pub struct Fresh {
    /// An id that nothing has had.
    pub id: Uuid,
    /// The time, in UTC.
    pub at: String,
}

/// What a member has whose `mariadbd` is about to be started.
#[derive(Debug, Clone, Copy, Default)]
pub struct Ground<'a> {
    /// Where its data stands.
    pub position: Option<Position>,
    /// A position that it had, and that its disk does not reach any more.
    pub had: Option<Position>,
    /// Galera's saved view.
    pub saved: Option<&'a SavedView>,
    /// The data as it is, where that matters.
    pub print: Option<DataPrint>,
    /// The boot of the VM.
    pub boot: Option<Uuid>,
    /// The series of its MariaDB.
    pub series: Option<Series>,
}

/// What a look at a running `mariadbd` shows.
#[derive(Debug, Clone, Copy)]
pub struct Glance<'a> {
    /// Galera's own word for its state.
    pub state: LocalState,
    /// Whether it is in a primary component.
    pub primary: bool,
    /// Its UUID in the group.
    pub known_as: Option<Uuid>,
    /// Galera's saved view.
    pub saved: Option<&'a SavedView>,
    /// The boot in which a full copy has written its data, where the log tells of one.
    pub copied: Option<Uuid>,
}

/// How the data of a member was that was started with its saved view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Restored {
    /// Where it stood.
    pub from: Option<Position>,
    /// Its files, where that is known.
    pub print: Option<DataPrint>,
}

/// What a look at a `mariadbd` shows that is on its way up.
#[derive(Debug, Clone, Copy, Default)]
pub struct Arrival<'a> {
    /// It restored its view with others that are ahead, and asks them for its state: from here on that is a join like
    /// any other.
    pub asks: Option<Restored>,
    /// The boot of the VM.
    pub boot: Option<Uuid>,
    /// The boot in which a full copy writes its data, where one does.
    pub copied: Option<Uuid>,
    /// The script of the transfer has said that it is an incremental one.
    pub incremental: bool,
    /// Galera's saved view.
    pub saved: Option<&'a SavedView>,
}

/// A member, and what it remembers.
#[derive(Debug, Clone)]
pub struct Machine<'a> {
    /// Its name.
    pub member: &'a str,
    /// The cluster's name.
    pub cluster: &'a str,
    /// What is on its disk.
    pub memory: &'a Memory,
    /// What was there before the last change, where that one cannot be read.
    pub earlier: Option<&'a Memory>,
    /// The hold that it has, with the seconds that are left; none where its time is over.
    pub hold: Option<Hold>,
}

impl Machine<'_> {
    /// Its `mariadbd` is on its way up. What becomes of its data is remembered, since the log that tells of it goes
    /// with the VM.
    pub fn ascends(&self, seen: &Arrival) -> Vec<Effect> {
        self.notes(|memory| {
            if let Some(Restored { from, print }) = seen.asks {
                memory.begin_join(from, &self.memory.lineage, print, seen.boot);
            }
            // Also where one was seen before: it may have been in another boot.
            memory.copy_came(seen.copied);
            if seen.incremental {
                memory.catches_up();
            }
            let taken_in = |view: &&SavedView| view.members.len() > 1 && memory.explained_as != Some(view.my_uuid);
            if let Some(view) = seen.saved.filter(taken_in).filter(|_| memory.joining.is_some()) {
                memory.taken_in(view);
            }
        })
    }

    /// It takes over a `mariadbd` that was started `from` there, and `asks` for its state or not. That may restore its
    /// view, and be behind: how its data was nobody remembers. That a copy writes over it stays known.
    pub fn adopts(&self, from: Option<Position>, asks: bool) -> Option<Restored> {
        let copied = asks && self.memory.joining.as_ref().is_some_and(|joining| joining.overwritten);
        (self.memory.restores() && !copied).then_some(Restored { from, print: None })
    }

    /// What it takes over was started with `--wsrep-new-cluster`.
    pub fn adopts_a_first(&self) -> Vec<Effect> {
        self.notes(Memory::loses_seat)
    }

    /// Nobody asks Galera any more to make it primary. It may have been so for a moment.
    pub fn is_promoted_no_more(&self, saved: Option<&SavedView>) -> Vec<Effect> {
        self.notes(|memory| memory.rested(saved))
    }

    /// Something has happened of which nothing follows but that it is remembered.
    pub fn notes(&self, verb: impl FnOnce(&mut Memory)) -> Vec<Effect> {
        let mut steps = self.steps();
        steps.remember(verb);
        steps.effects
    }

    /// It is Synced: what it remembers is written anew if it cannot be read, whether or not it can settle yet.
    pub fn mends(&self) -> Vec<Effect> {
        self.steps_with_memory().effects
    }

    /// Its `mariadbd` is down, and this was found of its data. Where nothing came of a beginning together, whoever
    /// ordered that may have it begin once more.
    pub fn rests(&self, found: &Found, saved: &File<SavedView>, fresh: Fresh) -> Vec<Effect> {
        let mut steps = self.steps();
        let clean = matches!(found.standing, Standing::At { from: Provenance::CleanStop, .. });
        steps.remember(|memory| {
            // What was begun from here was stopped from here: it left its view in order, or was only set aside.
            if clean && *saved == File::Absent && !memory.begun {
                memory.left_unseen();
            }
            if found.doubt == Doubt::VotedOut {
                memory.vote_out();
            }
            if found.trace.half_copied || found.trace.copied {
                memory.overwritten(memory.joining.as_ref().and_then(|joining| joining.boot));
            }
            if let Some(print) = found.print {
                memory.reprint(print);
            }
            if found.trace.began {
                memory.loses_seat();
            }
            if found.trace.first && found.begun_unseen.is_none() {
                memory.account_for(found.trace.process);
            }
            match found.unentered {
                true => memory.entered_nothing(),
                false => memory.rested(saved.present()),
            }
        });
        // Where it was announced, that is how it came about.
        let known = saved.present().is_some_and(|view| steps.memory.explained == Some(view.id()));
        if let (Some(told), Some(stands), false) = (found.begun_unseen, found.standing.at_most(), known) {
            // Where nothing tells from where, what was remembered before is the bound.
            let began_at = began_at_most(told, [steps.memory.last_position], stands);
            let next = steps.memory.lineage.next(fresh.id, stands.history(), began_at, self.member);
            let proof = WithoutProof::ByHandAndEnded.to_string();
            let incarnation = Incarnation { at: fresh.at, proof, ..next };
            steps.then(Effect::Tell(News::BegunByHand(incarnation.clone())));
            steps.remember(|memory| memory.record(incarnation, found.trace.process, saved.present()));
        }
        if let Some(hold) = self.hold.as_ref().filter(|_| found.unentered) {
            steps.then(Effect::KeepHold(hold.as_before(true)));
        }
        steps.effects
    }

    /// Its `mariadbd` runs, and was looked at.
    pub fn sees(&self, glance: &Glance) -> Vec<Effect> {
        self.notes(|memory| glance.is_kept(memory))
    }

    fn steps(&self) -> Steps {
        Steps { memory: self.memory.clone(), effects: Vec::new() }
    }

    /// The same for what needs a memory: one that cannot be read is written anew first, and what was there is kept.
    fn steps_with_memory(&self) -> Steps {
        let mut steps = self.steps();
        if let Some(damage) = self.memory.damaged.clone() {
            steps.memory = Memory::mended(self.earlier.map(|memory| &**memory));
            steps.then(Effect::Remember(Box::new(steps.memory.clone())));
            steps.then(Effect::Tell(News::MemoryMended { damage, from_earlier: self.earlier.is_some() }));
        }
        steps
    }
}

impl Ground<'_> {
    /// What the files tell that are about to be changed stays remembered: should this start lead nowhere, the next one
    /// does not find it any more.
    fn is_left(&self, memory: &mut Memory) {
        if let Some(had) = self.had.filter(|_| self.position.is_some()) {
            memory.had(had);
        }
        // A view that came about less than a look before the end is known from Galera's file only.
        if let Some(view) = self.saved {
            memory.was_in(view.clone());
        }
    }
}

impl Glance<'_> {
    /// Which primary view this member is in, and what Galera itself forgets.
    fn is_kept(&self, memory: &mut Memory) {
        if self.state == LocalState::Inconsistent {
            return memory.vote_out();
        }
        if !self.primary {
            return;
        }
        memory.copy_came(self.copied);
        if memory.begun && memory.beginning.is_some() {
            memory.began_in(self.saved, self.known_as);
        }
        // Clients are served from now on: what they are told of must not pass for a broken transfer.
        if self.state.has_data() {
            memory.joined();
        }
        if let Some(view) = self.saved {
            memory.was_in(view.clone());
        }
    }
}

/// Effects in the order in which they are carried out, and what will be remembered after them.
struct Steps {
    memory: Memory,
    effects: Vec<Effect>,
}

impl Steps {
    fn then(&mut self, effect: Effect) {
        self.effects.push(effect);
    }

    /// What is the same is not written again. What cannot be read is not written over: it says that something was lost.
    fn remember(&mut self, change: impl FnOnce(&mut Memory)) {
        let mut after = self.memory.clone();
        change(&mut after);
        if after != self.memory && after.damaged.is_none() {
            self.then(Effect::Remember(Box::new(after.clone())));
            self.memory = after;
        }
    }

    /// Galera's file says what the disk has, and no more: Galera takes a seqno in it for true, whatever it is told at
    /// its start.
    fn claim(&mut self, position: Option<Position>) {
        self.then(position.map_or(Effect::WithdrawClaim, Effect::ConfirmHistory));
    }

    /// In the group of what is remembered by then.
    fn launch(mut self, mode: StartMode, position: Option<Position>, donors: Vec<String>) -> Vec<Effect> {
        let group = self.memory.lineage_as_primary().group().map(str::to_owned);
        self.then(Effect::Start(Launch { mode, position, group, donors, print: None }));
        self.effects
    }
}
