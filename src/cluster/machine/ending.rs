//! How a running `mariadbd` is ended, and what follows from its end.

use super::{Effect, Glance, Ground, Machine};
use crate::cluster::hold::Hold;
use crate::cluster::life::ascent::Hopeless;
use crate::cluster::memory::CleanStop;
use crate::cluster::observation::StartMode;
use crate::galera::gvwstate::SavedView;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::ClusterStatus;

/// Why a running `mariadbd` is ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StopReason {
    /// The member leaves: what was said by whoever asked for it.
    Leave(String),
    /// This one, who holds it, said so. It stays held.
    Order(String),
    /// The same, unless it has found those with which it was to begin.
    Part,
    /// A person gives its data up.
    DataGivenUp,
    /// It leads nowhere: the member decides anew, without its saved view.
    GivenUp(Hopeless),
}

/// What a member leaves behind whose `mariadbd` is ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Left {
    /// Nothing: it was the only member of a primary component.
    Nobody,
    /// A primary component, which has all that this member has.
    Others,
    /// It was in none that is known. It may take along what nobody else has.
    NoQuorum,
}

/// A `mariadbd` that is to end, as it was last seen.
#[derive(Debug, Clone, Copy)]
pub struct LastSeen<'a> {
    /// Why it ends.
    pub why: &'a StopReason,
    /// Whether its SQL was ever open. Before, SIGTERM is blocked in it, and it has served nobody.
    pub heard: bool,
    /// What Galera said last of its component, and of how many members.
    pub component: Option<(ClusterStatus, u32)>,
    /// What it showed in a look before the end, where it answered that.
    pub glance: Option<Glance<'a>>,
    /// Galera's saved view.
    pub saved: Option<&'a SavedView>,
}

/// How it ends.
#[derive(Debug)]
pub struct Farewell {
    /// What is done before.
    pub first: Vec<Effect>,
    /// What it leaves behind.
    pub left: Left,
    /// Whether its saved view is put back afterwards. Galera removes that on every SIGTERM, also without quorum, and
    /// the others would wait for this member for ever; a member of the primary component leaves it for good.
    pub keeps_view: bool,
}

/// A `mariadbd` that has ended.
#[derive(Debug, Clone, Copy)]
pub struct Ended<'a> {
    /// Why it was ended; none where it ended by itself.
    pub why: Option<&'a StopReason>,
    /// How it had been started.
    pub mode: StartMode,
    /// The boot in which a full copy has written its data, where the log tells of one.
    pub copied: Option<Uuid>,
    /// Whether it was ahead of the component that it joined, and Galera aborted. That zeroes `grastate.dat` as an
    /// interrupted transfer does, and is none.
    pub refused: bool,
    /// Where it stopped, where it did so in order.
    pub stop: Option<CleanStop>,
    /// Galera's saved view.
    pub saved: Option<&'a SavedView>,
}

impl Machine<'_> {
    /// Its `mariadbd` is about to be ended. Where it hears SIGTERM, Galera removes the saved view, and with it the sign
    /// that somebody made this component primary by hand.
    pub fn ends(&self, last: &LastSeen) -> Farewell {
        let status = last.component.map(|(status, _)| status);
        let left = match last.component {
            Some((ClusterStatus::Primary, 1)) => Left::Nobody,
            Some((ClusterStatus::Primary, _)) => Left::Others,
            _ => Left::NoQuorum,
        };
        let mut steps = self.steps();
        if last.heard {
            steps.remember(|memory| {
                if let Some(glance) = last.glance {
                    glance.is_kept(memory);
                }
                if let Some(view) = last.saved.filter(|_| !memory.voted_out) {
                    memory.was_in(view.clone());
                }
                // Where it is not known to be without quorum, the others may go on.
                if matches!(status, Some(ClusterStatus::Primary) | None) {
                    memory.leave();
                }
            });
        }
        let waited_for = status == Some(ClusterStatus::NonPrimary) && !matches!(last.why, StopReason::GivenUp(_));
        Farewell { first: steps.effects, left, keeps_view: last.heard && waited_for }
    }

    /// Its `mariadbd` has ended, asked for or not.
    pub fn ended(&self, end: &Ended) -> Vec<Effect> {
        let mut steps = self.steps();
        // First: whatever the disk takes of the rest, the order lets it start no second time.
        if let (Some(StopReason::Part), Some(hold)) = (end.why, &self.hold) {
            steps.then(Effect::KeepHold(hold.as_before(false)));
        }
        steps.remember(|memory| {
            memory.copy_came(end.copied);
            if end.refused {
                memory.join_refused();
            }
            if let Some(stop) = end.stop {
                memory.stopped(stop);
            }
        });
        // It was tried with the view, and led nowhere. A process that was adopted may have had company that did not
        // fit; with the view it is tried once more. One that was only offered stays: it tells that nothing came of it.
        if matches!(end.why, Some(StopReason::GivenUp(_))) && end.mode == StartMode::RestoreView && end.saved.is_some()
        {
            steps.remember(|memory| Ground { saved: end.saved, ..Ground::default() }.is_left(memory));
            steps.then(Effect::SetViewAside);
        }
        steps.effects
    }
}

impl Hold {
    /// The same once what its order let the member do is over. Where it began `in_vain`, it may begin by this order
    /// once more.
    pub fn as_before(&self, in_vain: bool) -> Hold {
        Hold { started: false, bootstrapped: self.bootstrapped && !in_vain, ..self.clone() }
    }
}
