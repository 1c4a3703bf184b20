//! When does a supervisor do what about a running `mariadbd`? One life of that is one value: [`Life::step`] takes what
//! happened and the time, and returns what is to be done; [`Life::due`] is when it next wants to be told the time.
//!
//! | | |
//! |---|---|
//! | its start, and whether that gets on | [`ascent`] |
//! | whether it will ever serve | [`doubting`] |
//! | what follows Synced | [`settling`] |
//! | a state transfer out of it | [`giving`] |
//! | its end, and when it is killed | [`descent`] |
//!
//! Nothing here changes a disk, or what is remembered. That is said by [`super::machine`], and is safe at whatever
//! moment it comes: so the model needs no clock, and lets each duty come at any.

pub mod ascent;
pub mod descent;
pub mod doubting;
pub mod giving;
pub mod pending;
pub mod settling;
#[cfg(test)]
mod tests;

use std::time::{Duration, Instant};

use self::ascent::{Ascent, Patience};
use self::doubting::DISCONNECTED_LIMIT;
use self::giving::Giving;
use self::pending::Pending;
use self::settling::Settling;
use super::doing::Running;
use super::memory::Memory;
use super::observation::StartMode;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{ClusterStatus, LocalState, Wsrep};

/// Pause between two looks by SQL, at the log, or at the others.
pub const LOOK_EVERY: Duration = Duration::from_secs(1);
/// The same while the next thing is about to happen: others wait for what this member then says, and remembers.
pub const LOOK_CLOSELY: Duration = Duration::from_millis(250);
/// That is so for this long after a start, or a change of view.
const EVENTFUL: Duration = Duration::from_secs(10);
/// Pause before a promotion is asked for again. Galera promotes within some milliseconds, or not at all: while its view
/// changes it drops `pc.bootstrap` without a word, or refuses it with error 1210.
const PROMOTE_AGAIN: Duration = Duration::from_secs(2);

/// What happens to a life.
#[derive(Debug, Clone)]
pub enum Event {
    /// Time has passed.
    Time,
    /// SQL was tried: whether it is open, and what Galera says there.
    Probed(bool, Option<Box<Wsrep>>),
    /// The others have answered, or had their time.
    Answered,
    /// By this order its component is to be made primary.
    ToBePromoted(Uuid),
    /// What Galera answered to that. OK is no promise: whether it is primary is looked at.
    PromotionAsked(Result<(), String>),
    /// That it is primary by its own beginning is remembered.
    Began,
    /// Something of what follows Synced has ended.
    Settling(settling::Ended),
}

/// What the supervisor is to do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Duty {
    /// Try SQL.
    Probe,
    /// Ask the agents of the others.
    AskOthers,
    /// Look at its log and its processes, and ask [`Life::leads_nowhere`].
    Examine,
    /// Ask Galera to make its component primary.
    Promote,
    /// Remember that nobody asks for that any more.
    EndPromotion,
    /// Remember the view that it is in.
    KeepView,
    /// Remember that its disk has this.
    KeepPosition(Position),
    /// Forget what failed before: it is Synced.
    ForgetFailures,
    /// Find out how its component came about.
    Settle,
    /// Make databases and users.
    Seed,
    /// Bring the system tables to the server's version.
    Upgrade,
    /// Say this in the log.
    Tell(Told),
}

/// What the log says of a life.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Told {
    /// SQL has answered for the first time.
    SqlOpen,
    /// Galera shows another view, or another state in it.
    ViewChanged,
    /// It is primary as was ordered.
    Promoted,
    /// Galera refuses that; why.
    PromotionRefused(String),
    /// It is not asked for any more; why Galera refused it last.
    PromotionGivenUp(Option<String>),
    /// These databases and users were changed, and it is not Synced at this moment.
    Seeded(Vec<String>),
    /// It is Synced, and has what it is to have; these were changed for that.
    Synced(Vec<String>),
    /// What follows Synced failed; why.
    NotSettled(String),
    /// The upgrade step failed; why.
    NotUpgraded(String),
}

/// What is so of the member, whichever life this is.
#[derive(Debug, Clone, Copy)]
pub struct Around<'a> {
    /// What it remembers.
    pub memory: &'a Memory,
    /// The order that holds it.
    pub order: Option<Uuid>,
    /// How long what may take.
    pub patience: Patience,
}

#[derive(Debug, Clone)]
struct Promotion {
    /// It is over once the member is not held by this any more.
    order: Uuid,
    asking: Pending,
    /// Why it was refused last.
    refused: Option<String>,
}

/// One life of `mariadbd`.
#[derive(Debug, Clone)]
pub struct Life {
    /// How it began.
    pub mode: StartMode,
    /// Whether SQL has ever answered: from then on SIGTERM is heard, before that it is ignored.
    pub sql_was_open: bool,
    /// It has left the others in order to end, under a supervisor that died.
    pub withdrawn: bool,
    /// What has come of its start.
    pub ascent: Ascent,
    /// What has come of that which follows Synced.
    pub settling: Settling,
    /// A state transfer out of it.
    pub giving: Giving,
    /// Whether clients may have been served: it was seen with all of its state in a primary component, or ran before
    /// this supervisor did.
    served: bool,
    last: Option<Wsrep>,
    /// When what Galera shows of its view last changed.
    view_since: Instant,
    /// Since when it has been in no group.
    disconnected: Option<Instant>,
    /// In how many looks at the others, one after the other, it has waited for its saved view in vain.
    in_vain: u32,
    promotion: Option<Promotion>,
    probing: Pending,
    asking: Pending,
    examine_next: Instant,
}

impl Life {
    /// One that begins, or is taken over, at this moment.
    pub fn begin(mode: StartMode, now: Instant) -> Life {
        Life {
            mode,
            sql_was_open: false,
            withdrawn: false,
            ascent: Ascent::begin(now),
            settling: Settling::begin(now),
            giving: Giving::default(),
            served: mode == StartMode::Adopted,
            last: None,
            view_since: now,
            disconnected: None,
            in_vain: 0,
            promotion: None,
            probing: Pending::from(now),
            asking: Pending::from(now),
            examine_next: now + LOOK_EVERY,
        }
    }

    /// What is to be done after this, in that order. One that fails keeps no other from being done.
    pub fn step(&mut self, event: Event, around: &Around, now: Instant) -> Vec<Duty> {
        match event {
            Event::Time => self.time_passed(around, now),
            Event::Probed(open, wsrep) => self.probed(open, wsrep.map(|w| *w), around.memory, now),
            Event::Answered => {
                self.asking.end();
                Vec::new()
            }
            Event::ToBePromoted(order) => {
                self.promotion = Some(Promotion { order, asking: Pending::from(now), refused: None });
                Vec::new()
            }
            Event::PromotionAsked(answer) => self.promotion_asked(answer.err()).into_iter().collect(),
            Event::Began => self.promotion.take().map(|_| Duty::Tell(Told::Promoted)).into_iter().collect(),
            Event::Settling(ended) => self.settling.ended(ended, self.last.as_ref().is_some_and(Wsrep::is_synced), now),
        }
    }

    /// When [`Event::Time`] next has something to do, if nothing else happens.
    pub fn due(&self) -> Instant {
        let asking = self.wants_others().then_some(&self.asking);
        let promoting = self.promotion.as_ref().map(|promotion| &promotion.asking);
        let all = [Some(&self.probing), asking, promoting].into_iter().flatten();
        all.map(Pending::due).fold(self.examine_next, Instant::min)
    }

    fn time_passed(&mut self, around: &Around, now: Instant) -> Vec<Duty> {
        let mut duties = Vec::new();
        let pause = |closely| if closely { LOOK_CLOSELY } else { LOOK_EVERY };
        let eventful = now < self.view_since + EVENTFUL && !self.last().is_some_and(Wsrep::is_synced);
        if self.probing.begin(now, pause(eventful)) {
            duties.push(Duty::Probe);
        }
        if self.wants_others() && self.asking.begin(now, LOOK_EVERY) {
            duties.push(Duty::AskOthers);
        }
        duties.extend(self.press_promotion(around, now));
        if now >= self.examine_next {
            self.examine_next = now + pause(self.ascends() && self.ascent.awaits_its_kind());
            duties.push(Duty::Examine);
        }
        duties
    }

    /// A member without quorum asks what can be done about it; one on its way up, whether what it joins still stands.
    fn wants_others(&self) -> bool {
        self.without_quorum().is_some() || self.ascends() && self.mode != StartMode::Bootstrap
    }

    /// It is asked for as long as the order stands, and it is not so.
    fn press_promotion(&mut self, around: &Around, now: Instant) -> Vec<Duty> {
        let given_up = |why| vec![Duty::Tell(Told::PromotionGivenUp(why)), Duty::EndPromotion];
        // Mostly whoever ordered saw it primary before this member's own next look; and one that is on its way to
        // Galera at this moment may come about all the same.
        if let Some(over) = self.promotion.take_if(|promotion| around.order != Some(promotion.order)) {
            return if over.refused.is_some() { given_up(over.refused) } else { vec![Duty::EndPromotion] };
        }
        if let Some(promotion) = &mut self.promotion {
            return promotion.asking.begin(now, PROMOTE_AGAIN).then_some(Duty::Promote).into_iter().collect();
        }
        // An earlier supervisor asked for it: while that is open nobody else begins either.
        let open = self.without_quorum().is_some() && around.memory.beginning.is_some();
        if open { given_up(None) } else { Vec::new() }
    }

    /// The same refusal is told once.
    fn promotion_asked(&mut self, refused: Option<String>) -> Option<Duty> {
        let promotion = self.promotion.as_mut()?;
        promotion.asking.end();
        let before = std::mem::replace(&mut promotion.refused, refused.clone());
        refused.filter(|why| before.as_ref() != Some(why)).map(|why| Duty::Tell(Told::PromotionRefused(why)))
    }

    fn probed(&mut self, open: bool, wsrep: Option<Wsrep>, memory: &Memory, now: Instant) -> Vec<Duty> {
        let mut duties = Vec::new();
        self.probing.end();
        if open && !self.sql_was_open {
            self.sql_was_open = true;
            duties.push(Duty::Tell(Told::SqlOpen));
        }
        let shown = |w: &Wsrep| (w.local_state, w.cluster_status, w.cluster_size, w.cluster_conf_id);
        let changed = self.last().map(shown) != wsrep.as_ref().map(shown);
        // A member that was voted out stays as it is, for whoever looks into it.
        let lost =
            |w: &&Wsrep| w.cluster_status == ClusterStatus::Disconnected && w.local_state != LocalState::Inconsistent;
        self.disconnected = wsrep.as_ref().filter(lost).map(|_| self.disconnected.unwrap_or(now));
        self.last = wsrep;
        let Some(wsrep) = &self.last else { return duties };
        self.served |= wsrep.is_primary() && wsrep.local_state.has_data();
        if changed {
            self.view_since = now;
            duties.push(Duty::Tell(Told::ViewChanged));
        }
        // At each look until it is kept: a disk that is full takes it later.
        if changed || memory.beginning.is_some() || memory.joining.is_some() {
            duties.push(Duty::KeepView);
        }
        duties.extend(wsrep.is_synced().then_some(Duty::ForgetFailures));
        duties.extend(self.settling.sees(wsrep, memory, now));
        duties
    }

    /// What Galera said at the last look, if it answered.
    pub fn last(&self) -> Option<&Wsrep> {
        self.last.as_ref()
    }

    /// The same, where it lives without quorum.
    pub fn without_quorum(&self) -> Option<&Wsrep> {
        self.last().filter(|w| w.cluster_status == ClusterStatus::NonPrimary)
    }

    /// Whether this was Galera's word for its state.
    pub fn is(&self, state: LocalState) -> bool {
        self.last().is_some_and(|w| w.local_state == state)
    }

    /// Whether it is still on its way up: before SQL is open, or while its state comes in.
    pub fn ascends(&self) -> bool {
        !self.sql_was_open || self.is(LocalState::Joining)
    }

    /// For how many seconds Galera's view has been the same, where SQL is open.
    pub fn view_seconds(&self, now: Instant) -> Option<u64> {
        self.last().map(|_| now.saturating_duration_since(self.view_since).as_secs())
    }

    /// What it is at. `waits`: why nothing is done about a lost quorum.
    pub fn doing(&self, waits: Option<String>, now: Instant) -> Running {
        let climb = self.ascent.climb(now);
        let Some(wsrep) = &self.last else {
            return match self.mode {
                _ if self.sql_was_open => Running::Silent,
                mode if climb.is_none() || mode == StartMode::Bootstrap => Running::Starts(mode),
                _ => Running::Climbs(climb),
            };
        };
        let state = || wsrep.local_state_comment.clone();
        match (wsrep.local_state, wsrep.cluster_status) {
            _ if wsrep.is_synced() => Running::Synced(wsrep.cluster_size),
            (_, ClusterStatus::Primary) => Running::Primary(state()),
            (LocalState::Inconsistent, _) => Running::VotedOut,
            (_, ClusterStatus::Disconnected) => Running::InNoGroup(DISCONNECTED_LIMIT.as_secs()),
            (LocalState::Joining, _) => Running::Climbs(climb),
            _ => Running::WithoutQuorum(state(), waits),
        }
    }
}
