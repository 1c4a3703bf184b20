//! What a member does that whoever holds it gives an order, or why it does not.

use super::ending::StopReason;
use super::{Effect, Ground, Machine, News, Steps};
use crate::cluster::hold::{Begin, Hold, OrderedStart, Refusal, consume};
use crate::cluster::lineage::Incarnation;
use crate::cluster::maintenance::InForce;
use crate::cluster::memory::{Announced, Memory};
use crate::cluster::observation::{Phase, StartMode};
use crate::cluster::standing::{Standing, Unknown};
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// An order, and what the member is at that gets it.
#[derive(Debug, Clone)]
pub struct Ordered<'a> {
    /// By which it must be held.
    pub order: Uuid,
    /// What its supervisor is at.
    pub phase: Phase,
    /// Whether its `mariadbd` runs, and was not told to end yet.
    pub runs: bool,
    /// Whether that lives without quorum.
    pub without_quorum: bool,
    /// Where it stands at this moment.
    pub stands: &'a Standing,
    /// Whether it waits with a view in which nobody was yet.
    pub offered: bool,
    /// The maintenance that keeps it from obeying.
    pub kept: Option<InForce>,
}

/// Why an order is not obeyed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Disobeys {
    /// The order may not do that.
    Refused(Refusal),
    /// Maintenance is on.
    Maintenance(Box<InForce>),
    /// The member is at something else.
    NotNow,
    /// It is not said from where a new incarnation begins, and why.
    NoBeginning,
    /// It is to stand there, or to have data without a position, and stands here.
    StandsElsewhere(Option<Position>, Box<Standing>),
    /// It is to be promoted, and does not live without quorum.
    NotWithoutQuorum,
    /// It was to stop unless it has found those with which it was to begin, and it has.
    HasFoundThem,
    /// What it remembers cannot be read; why.
    MemoryDamaged(String),
    /// Its data is to be given up, and its `mariadbd` is not down with its position found.
    NotAtRest,
    /// The same, and this one holds it.
    HeldBy(String),
    /// The same, and it is not the data that was meant: it stands here.
    OtherData(Box<Standing>),
    /// It is to go back to a backup, and no data of that history lies ready.
    NothingRestored,
}

impl From<Refusal> for Disobeys {
    fn from(refusal: Refusal) -> Disobeys {
        Disobeys::Refused(refusal)
    }
}

impl Ordered<'_> {
    fn is_let(&self) -> Result<(), Disobeys> {
        self.kept.clone().map_or(Ok(()), |kept| Err(Disobeys::Maintenance(Box::new(kept))))
    }
}

impl Machine<'_> {
    /// It is to start, or to be made primary in place. Nothing follows where it is on its way already.
    pub fn is_ordered_to_start(
        &self,
        by: &Ordered,
        start: OrderedStart,
        begin: Option<&Begin>,
        ground: &Ground,
        at: String,
    ) -> Result<Vec<Effect>, Disobeys> {
        let consumed = consume(self.hold.as_ref(), by.order, start)?;
        match (start, by.phase) {
            (OrderedStart::Join, Phase::Serving | Phase::Starting) => return Ok(Vec::new()),
            (OrderedStart::Join | OrderedStart::Bootstrap, Phase::Held | Phase::Waiting)
            | (OrderedStart::Promote, Phase::Serving) => {}
            _ => return Err(Disobeys::NotNow),
        }
        by.is_let()?;
        if start == OrderedStart::Join {
            return Ok(vec![Effect::KeepHold(consumed), Effect::DecideAnew]);
        }
        let begin = begin.ok_or(Disobeys::NoBeginning)?;
        let stands = if begin.forced { by.stands.at_most() } else { by.stands.position() };
        if stands != begin.expect || begin.expect.is_none() && !begin.forced {
            return Err(Disobeys::StandsElsewhere(begin.expect, Box::new(by.stands.clone())));
        }
        match start {
            OrderedStart::Promote if by.without_quorum => Ok(self.promotes(consumed, begin, at)),
            OrderedStart::Promote => Err(Disobeys::NotWithoutQuorum),
            _ => {
                // As whoever ordered it was told.
                let torn = matches!(by.stands, Standing::Unknown { why: Unknown::NotOnDisk, .. });
                Ok(self.begins(consumed, begin, ground, torn, at))
            }
        }
    }

    /// It is to stop, and stays held; `unless_found`: not where it has found those with which it was to begin.
    pub fn is_ordered_to_stop(&self, by: &Ordered, unless_found: bool) -> Result<Vec<Effect>, Disobeys> {
        let hold = self.held_by(by.order)?;
        by.is_let()?;
        if unless_found && by.runs {
            return match by.phase {
                _ if !by.offered => Err(Disobeys::HasFoundThem),
                // One that was asked for before is carried out, whatever it finds.
                Phase::Stopping => Ok(Vec::new()),
                _ => Ok(vec![Effect::Stop(StopReason::Part)]),
            };
        }
        // Whatever the order started, it stops too.
        let held = Effect::KeepHold(Hold { started: false, ..hold.clone() });
        let stops = by.runs.then(|| Effect::Stop(StopReason::Order(hold.owner.clone())));
        Ok([held].into_iter().chain(stops).collect())
    }

    /// Another member is about to begin, by the order that holds both.
    pub fn is_told(&self, order: Uuid, beginning: &Announced) -> Result<Vec<Effect>, Disobeys> {
        self.held_by(order)?;
        if let Some(damage) = &self.memory.damaged {
            return Err(Disobeys::MemoryDamaged(damage.clone()));
        }
        let mut steps = self.steps();
        steps.then(Effect::Tell(News::Announced(order, beginning.clone())));
        steps.remember(|memory| memory.hear(beginning.clone()));
        Ok(steps.effects)
    }

    pub(super) fn held_by(&self, order: Uuid) -> Result<&Hold, Refusal> {
        self.hold.as_ref().filter(|hold| hold.order == order).ok_or(Refusal::NotHeld)
    }

    /// It begins an incarnation; `torn` where its files may be.
    fn begins(&self, hold: Hold, begin: &Begin, ground: &Ground, torn: bool, at: String) -> Vec<Effect> {
        let at = begin.together.as_ref().map_or(at, |together| together.at.clone());
        // No retry and no restart may do it again. What is remembered comes next, the flag last: should the power go in
        // between, a bound must not look like a position, nor this member like the last one to leave.
        let mut steps = self.intends(hold, begin, ground, torn, at, |_| ());
        match begin.expect {
            Some(expect) => {
                steps.then(Effect::ConfirmHistory(expect));
                steps.then(Effect::AllowBootstrap);
            }
            // What a backup restored knows no history.
            None => steps.then(Effect::ForgetHistory),
        }
        steps.then(Effect::SetViewAside);
        let offered = begin.together.as_ref().and_then(|together| together.seen_by(self.member));
        let mode = if offered.is_some() { StartMode::RestoreView } else { StartMode::Bootstrap };
        offered.into_iter().for_each(|view| steps.then(Effect::OfferView(view)));
        // From here on it may have been primary for a moment that nobody saw.
        steps.remember(|memory| memory.starts(true));
        steps.launch(mode, begin.expect, Vec::new())
    }

    /// It is made primary in place, with all members of its component.
    fn promotes(&self, hold: Hold, begin: &Begin, at: String) -> Vec<Effect> {
        let order = hold.order;
        let mut steps = self.intends(hold, begin, &Ground::default(), false, at, Memory::promotes);
        steps.then(Effect::Promote(order));
        steps.effects
    }

    fn intends(
        &self,
        hold: Hold,
        begin: &Begin,
        ground: &Ground,
        torn: bool,
        at: String,
        more: impl FnOnce(&mut Memory),
    ) -> Steps {
        let mut steps = self.steps_with_memory();
        steps.then(Effect::KeepHold(hold));
        let (next, past) = begin.incarnation(self.member, &steps.memory.lineage, self.cluster);
        let incarnation = Incarnation { at, ..next };
        steps.then(Effect::Tell(News::Begins(incarnation.clone())));
        steps.remember(|memory| {
            ground.is_left(memory);
            memory.intend(incarnation, past, begin.forced && torn);
            more(memory);
        });
        steps
    }
}
