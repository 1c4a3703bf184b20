//! Does a start of `mariadbd` still lead anywhere? Judged by what arrives, what is read and written, and what Galera's
//! log *says*; never by how long it takes, by the processor's time, or by a log that is silent.

use std::time::{Duration, Instant};

use crate::cluster::observation::{Copying, Standstill, StartMode};
use crate::cluster::restore::NotRestored;
use crate::cluster::start::WentOn;
use crate::galera::log_lines::TransferKind;

/// No primary component is seen for so long, and a member that was started to join one decides anew. Galera itself
/// would let it wait for 30 s, and a component that is about to fall is not joined in the first place.
const NOTHING_TO_JOIN: Duration = Duration::from_secs(5);
/// The same where the others say that it has fallen: as long as it takes to hear that twice.
const FALLEN: Duration = Duration::from_millis(1500);

/// A joiner that asks for its state, while no member is seen that is primary and could give it: it may be the last one
/// of the component that it came into, which waits for it then. Longer than agents take to be back.
const NOBODY_TO_GIVE: Duration = Duration::from_secs(30);

/// Why nothing more is to be hoped for from a running `mariadbd`: it is ended, and its member decides anew.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Hopeless {
    /// Nothing of its state transfer has arrived for so long.
    NothingArrives(Duration),
    /// By its log it has been without a primary component for so long.
    NoPrimary(Duration),
    /// The primary component that it was to join is gone.
    NothingToJoin,
    /// It asks for its state, and nobody is left who could give it.
    NobodyGives,
    /// Nothing has come of its start for so long.
    NothingDone(Duration),
    /// It has left the others in order to end, and the supervisor before this one did not see to that.
    HadWithdrawn,
    /// It is in no group of members any more.
    InNoGroup,
    /// Galera's log says that it goes no further.
    SaysSo(String),
    /// It waits for the members of its saved view in vain.
    InVain(NotRestored),
    /// Others went on without it.
    WentOn(WentOn),
}

/// What the others say of the component that a member was started to join.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Elsewhere {
    /// It is primary.
    Primary,
    /// Nobody who answers is in it: agents may be away.
    NotSeen,
    /// Nobody is primary, and somebody has lost its quorum, or all are down.
    Fallen,
}

/// What a start is at, as its state transfer tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Climb {
    /// It receives a full copy.
    Copies(Option<Copying>),
    /// It asks for its state, and all donors are busy.
    Queues,
    /// It asks for its state, and the donor first ends a DDL.
    WaitsForDdl,
    /// It receives what it has missed.
    CatchesUp,
    /// It receives its state.
    Receives,
    /// It asks for its state.
    Asks,
}

/// What a look at a start shows.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Glimpse {
    /// Galera's last word on whether its component is primary; none where it has said none.
    pub primary: Option<bool>,
    /// How many bytes the scripts of a state transfer have written; none where none runs.
    pub arrived: Option<u64>,
    /// Whether a donor was found for it.
    pub donor: bool,
    /// What kind of transfer it is, once that is known.
    pub kind: Option<TransferKind>,
    /// SQL is open, and says that its state comes in.
    pub joins: bool,
    /// Nobody listens for its clients: it does not serve.
    pub closed: bool,
    /// It has its request turned down by busy donors, and asks again.
    pub queues: bool,
    /// Galera says that it is Synced, and the server has not said that it takes clients.
    pub only_replicates: bool,
    /// Everything else that is done on the way up: bytes of the storage, transactions applied, write sets received.
    pub done: u64,
}

/// How far a start has come, and since when.
#[derive(Debug, Clone, Copy)]
pub struct Ascent {
    last: Glimpse,
    /// Since when nothing has changed of what is done.
    done_since: Instant,
    /// Since when Galera's last word has been the same.
    said_since: Instant,
    /// Since when nothing more of a transfer has arrived, where one runs and has a donor.
    arrived_since: Option<Instant>,
    /// Since when a full copy comes in.
    copied_since: Option<Instant>,
    /// How many bytes it has, where the donor tells.
    pub copy_has: Option<u64>,
    /// Since when no primary component is reachable elsewhere.
    alone_since: Option<Instant>,
    /// Whether the others said last that it has fallen.
    fallen: bool,
    /// Whether another member gives its state to somebody, and something of it is sent.
    pub others_give: bool,
    /// Whether a DDL is applied in the component. A donor gives nothing before it has applied all that was ordered
    /// before the request: for hours, where that alters a large table.
    pub others_alter: bool,
    /// How often there was something new: grows while there is progress.
    pub steps: u64,
}

/// How long what may take.
#[derive(Debug, Clone, Copy)]
pub struct Patience {
    /// Without a primary component.
    pub restore: Duration,
    /// Without anything that arrives, or is done.
    pub stall: Duration,
}

impl Ascent {
    /// Of a `mariadbd` that was started at this moment.
    pub fn begin(now: Instant) -> Ascent {
        Ascent {
            last: Glimpse::default(),
            done_since: now,
            said_since: now,
            arrived_since: None,
            copied_since: None,
            copy_has: None,
            alone_since: None,
            fallen: false,
            others_give: false,
            others_alter: false,
            steps: 0,
        }
    }

    /// After another look.
    pub fn look(&mut self, seen: Glimpse, now: Instant) {
        // A log that says nothing (any more) says nothing; what it said stands.
        let seen = Glimpse { primary: seen.primary.or(self.last.primary), kind: seen.kind.or(self.last.kind), ..seen };
        if seen.primary != self.last.primary {
            self.said_since = now;
        }
        // What it applies then brings no client nearer, and a server may hang there for ever: after a SIGTERM that came
        // while it waited for its group, in `wsrep_create_appliers` (sql/mysqld.cc). One that has closed its port may
        // be flushing, with a log that was rotated since it opened it.
        let done = seen.done != self.last.done && (seen.joins || seen.closed || !seen.only_replicates);
        let moved = done || seen.arrived != self.last.arrived || seen.donor != self.last.donor;
        let waits = self.waits_for_ddl(seen);
        if moved || seen.queues || waits {
            self.done_since = now;
        }
        // Whoever counts its steps waits for the transfer that is before its own, too.
        self.steps += u64::from(moved || waits || seen.queues && self.others_give);
        let arrives = seen.arrived.is_some() && seen.donor;
        let same = seen.arrived == self.last.arrived && !waits;
        self.arrived_since = arrives.then(|| self.arrived_since.filter(|_| same).unwrap_or(now));
        self.last = seen;
        self.copied_since = (arrives && self.overwrites()).then(|| self.copied_since.unwrap_or(now));
    }

    /// How far a full copy has come.
    pub fn copying(&self, now: Instant) -> Option<Copying> {
        let seconds = now.saturating_duration_since(self.copied_since?).as_secs();
        Some(Copying { bytes: self.last.arrived?, of: self.copy_has, seconds })
    }

    /// After another look at the others.
    pub fn hear(&mut self, elsewhere: Elsewhere, now: Instant) {
        self.alone_since = if elsewhere == Elsewhere::Primary { None } else { self.alone_since.or(Some(now)) };
        self.fallen = elsewhere == Elsewhere::Fallen;
    }

    /// Whether the script of a transfer runs, and is yet to say of which kind that is. Right after that the data is
    /// written to.
    pub fn awaits_its_kind(&self) -> bool {
        self.last.arrived.is_some() && self.last.kind.is_none()
    }

    /// It has its state, and applies what was committed meanwhile: up to here.
    pub fn catches_up(&mut self, applied: u64) {
        self.steps += u64::from(applied != self.last.done);
        self.last.done = applied;
    }

    /// Whether a full copy is known to write over the data.
    pub fn overwrites(&self) -> bool {
        self.last.kind == Some(TransferKind::Full) && self.last.arrived.is_some()
    }

    /// Why nothing more is to be hoped for from this start, if so.
    pub fn doubt(&self, mode: StartMode, patience: Patience, now: Instant) -> Option<Hopeless> {
        let since = |at: Instant| now.saturating_duration_since(at);
        if let Some(still) = self.arrived_since.map(since).filter(|still| *still > patience.stall) {
            return Some(Hopeless::NothingArrives(still));
        }
        // While something arrives, a component that lost its quorum for a moment is no reason to begin anew.
        let arrives = self.arrived_since.is_some();
        if self.last.primary == Some(false) && since(self.said_since) > patience.restore && !arrives {
            return Some(Hopeless::NoPrimary(since(self.said_since)));
        }
        // What ran already, and listens, may be serving, however slow it is; only what its log says counts against it.
        if mode == StartMode::Adopted && !self.last.joins && !self.last.closed {
            return None;
        }
        let alone = self.alone_since.map(since);
        // A full copy may have taken hours so far.
        let limit = if self.fallen && !self.overwrites() { FALLEN } else { NOTHING_TO_JOIN };
        if mode == StartMode::Join && self.last.primary != Some(true) && alone.is_some_and(|a| a > limit) {
            return Some(Hopeless::NothingToJoin);
        }
        if mode == StartMode::Join && self.last.queues && alone.is_some_and(|a| a > NOBODY_TO_GIVE) {
            return Some(Hopeless::NobodyGives);
        }
        let idle = since(self.done_since);
        (idle > patience.stall && !arrives).then_some(Hopeless::NothingDone(idle))
    }

    /// What is published of a transfer that comes in.
    pub fn standstill(&self, patience: Patience, now: Instant) -> Option<Standstill> {
        // No script runs any more for an incremental one; what is applied tells.
        let incremental = self.last.joins.then_some(self.done_since);
        let since = incremental.or(self.arrived_since)?;
        let full = self.last.kind.map(|kind| kind == TransferKind::Full);
        Some(Standstill {
            seconds: now.saturating_duration_since(since).as_secs(),
            limit: patience.stall.as_secs(),
            full: incremental.map(|_| false).or(full),
        })
    }

    /// Whether a DDL holds up what it asks for. Once something has come, none that is under way by now does.
    fn waits_for_ddl(&self, seen: Glimpse) -> bool {
        self.others_alter && (seen.arrived.is_some() || seen.joins) && seen.kind.is_none()
    }

    /// What it is at, where a transfer tells.
    pub fn climb(&self, now: Instant) -> Option<Climb> {
        if let Some(copying) = self.copying(now) {
            return Some(Climb::Copies(Some(copying)));
        }
        match (self.last.arrived, self.last.kind) {
            _ if self.last.queues => Some(Climb::Queues),
            _ if self.waits_for_ddl(self.last) => Some(Climb::WaitsForDdl),
            (Some(_), Some(TransferKind::Full)) => Some(Climb::Copies(None)),
            (_, Some(TransferKind::Incremental)) => Some(Climb::CatchesUp),
            (Some(_), None) if self.last.donor => Some(Climb::Receives),
            (Some(_), None) => Some(Climb::Asks),
            (None, _) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    const PATIENCE: Patience = Patience { restore: Duration::from_secs(60), stall: Duration::from_secs(600) };

    /// Looks, each so many seconds after the beginning, with whether a primary component is seen elsewhere.
    fn after(looks: &[(u64, Glimpse, bool)]) -> (Ascent, Instant) {
        let begun = Instant::now();
        let mut ascent = Ascent::begin(begun);
        for (second, glimpse, elsewhere) in looks {
            let now = begun + Duration::from_secs(*second);
            ascent.look(*glimpse, now);
            ascent.hear(if *elsewhere { Elsewhere::Primary } else { Elsewhere::NotSeen }, now);
        }
        (ascent, begun)
    }

    #[test]
    fn t7_nobody_gives_anything_while_a_table_is_altered() {
        let (begun, mut ascent) = (Instant::now(), Ascent::begin(Instant::now()));
        let asks = Glimpse { arrived: Some(0), donor: true, primary: Some(true), ..Glimpse::default() };
        let mut at = |second, others_alter| {
            let now = begun + Duration::from_secs(second);
            ascent.others_alter = others_alter;
            ascent.look(asks, now);
            (ascent.doubt(StartMode::Join, PATIENCE, now).is_some(), ascent.steps)
        };
        assert_eq!(at(1, true), (false, 1));
        assert_eq!(at(9000, true), (false, 2), "and whoever counts its steps waits, too");
        assert_eq!(at(9500, false), (false, 2));
        // Whoever looks is told why nothing comes.
        let mut told = Ascent { others_alter: true, ..Ascent::begin(begun) };
        told.look(asks, begun);
        assert_eq!(told.climb(begun), Some(Climb::WaitsForDdl));
        assert_eq!(at(9601, false), (true, 2), "then something must come");
        let stands = Glimpse { kind: Some(TransferKind::Full), ..asks };
        let mut copies = Ascent { others_alter: true, ..Ascent::begin(begun) };
        [1, 602].into_iter().for_each(|second| copies.look(stands, begun + Duration::from_secs(second)));
        let doubt = copies.doubt(StartMode::Join, PATIENCE, begun + Duration::from_secs(602));
        assert!(doubt.is_some(), "a copy that stands still, whatever is altered by now");
    }

    #[test]
    // B2, B3, R3, T5, T7: what counts is what arrives and what a log says.
    fn b2_b3_r3_t5_t7_when_a_start_is_given_up() {
        let quiet = Glimpse::default();
        let said = |primary| Glimpse { primary: Some(primary), ..quiet };
        let done = |done| Glimpse { done, ..said(true) };
        let copy =
            |arrived| Glimpse { arrived: Some(arrived), donor: true, kind: Some(TransferKind::Full), ..said(true) };
        let waits = Glimpse { queues: true, arrived: Some(0), ..said(true) };
        let ist = |done| Glimpse { done, joins: true, ..said(true) };
        let replicates = |done| Glimpse { done, only_replicates: true, ..said(true) };
        let flushes = |done| Glimpse { closed: true, ..replicates(done) };
        use StartMode::{Adopted, Bootstrap, Join, RestoreView};
        let rows = [
            (RestoreView, vec![(1, said(false), false)], 60, false, "it waits for the others of its view"),
            (RestoreView, vec![(1, said(false), false)], 62, true, "for too long"),
            (Adopted, vec![(1, done(1), true), (500, flushes(2), true)], 602, false, "it ends, and its log was cut"),
            (Join, vec![(1, done(1), true), (500, replicates(2), true)], 602, true, "it applies, and never opens SQL"),
            (RestoreView, vec![(1, said(false), false), (50, said(true), true)], 100, false, "they came"),
            (
                Join,
                vec![(1, copy(1), true), (66, Glimpse { primary: None, ..copy(2) }, true)],
                67,
                false,
                "T5: truncated",
            ),
            (
                Join,
                vec![(1, copy(1), true), (500, Glimpse { primary: Some(false), ..copy(2) }, true)],
                501,
                false,
                "B3b: it lost its quorum for a second",
            ),
            (Join, vec![(1, copy(1), true), (2, copy(1), true)], 602, true, "nothing arrives any more"),
            (Join, vec![(1, copy(1), true), (600, copy(2), true)], 1100, false, "it arrives slowly"),
            (Join, vec![(1, waits, true), (2000, waits, true)], 2001, false, "it queues for a donor"),
            (Join, vec![(1, waits, true), (9, waits, false), (39, waits, false)], 39, false, "S10: agents may be away"),
            (Join, vec![(1, waits, true), (9, waits, false), (40, waits, false)], 40, true, "S10: it is the last one"),
            (Join, vec![(1, done(7), true), (590, done(8), true)], 1000, false, "it recovers its storage"),
            (Join, vec![(1, done(7), true), (2, done(7), true)], 602, true, "primary, and SQL never opens: a corpse"),
            (Bootstrap, vec![(1, quiet, false)], 599, false, "it may take long to open its tables"),
            (Join, vec![(1, said(false), true), (2, said(false), false)], 8, true, "R3: what it was to join is gone"),
            (Join, vec![(1, said(true), true), (2, said(true), false)], 8, false, "Galera says that it is there"),
            (
                Join,
                vec![(1, said(false), true), (6, said(false), false), (7, said(false), true)],
                20,
                false,
                "it is back",
            ),
            (Join, vec![(1, ist(9), true), (60, ist(9), true)], 602, true, "T7: IST stands still, and SQL is open"),
            (Join, vec![(1, ist(9), true), (600, ist(10), true)], 1100, false, "T7: it comes in slowly"),
            (Adopted, vec![(1, ist(9), true), (60, ist(9), true)], 602, true, "T7: whoever started it"),
            (Adopted, vec![(1, quiet, false)], 5000, false, "B3c: it may serve, and its log was rotated"),
            (Adopted, vec![(1, said(false), false)], 62, true, "its log says that it waits for nothing"),
            (
                Adopted,
                vec![(1, Glimpse { closed: true, ..quiet }, false)],
                602,
                true,
                "nobody listens, so it does not serve",
            ),
        ];
        every(rows, |(mode, looks, at, given_up, why)| {
            let (ascent, begun) = after(&looks);
            let doubt = ascent.doubt(mode, PATIENCE, begun + Duration::from_secs(at));
            assert_eq!(doubt.is_some(), given_up, "{why}: {doubt:?}");
        });
    }

    #[test]
    // `post-start` and whoever leads a recovery count its steps.
    fn k2_a_member_that_queues_for_a_donor_comes_further_each_time_it_asks() {
        let asks = Glimpse { arrived: Some(0), ..Glimpse::default() };
        let queues = Glimpse { queues: true, ..asks };
        let steps = |glimpse: Glimpse, others_give: bool| {
            let begun = Instant::now();
            let mut ascent = Ascent { others_give, ..Ascent::begin(begun) };
            [asks, glimpse, glimpse].into_iter().for_each(|seen| ascent.look(seen, begun));
            ascent.steps
        };
        assert_eq!(steps(queues, true), 3, "one after the other");
        assert_eq!(steps(queues, false), 1, "the only donor is kept back, and gives to nobody");
        assert_eq!(steps(asks, true), 1, "nobody has answered it");
    }

    #[test]
    fn t7_how_long_an_incremental_transfer_stands_still_is_published() {
        let ist = Glimpse { done: 9, joins: true, kind: Some(TransferKind::Incremental), ..Glimpse::default() };
        let (ascent, begun) = after(&[(1, ist, true), (40, ist, true)]);
        let still = ascent.standstill(PATIENCE, begun + Duration::from_secs(61)).unwrap();
        assert_eq!((still.seconds, still.limit, still.full), (60, 600, Some(false)));
        let (ascent, begun) = after(&[(1, Glimpse { joins: false, ..ist }, true)]);
        assert!(ascent.standstill(PATIENCE, begun + Duration::from_secs(61)).is_none(), "no transfer");
    }

    #[test]
    // A1, R4: a full copy is told from an incremental one, and only that one writes over the data.
    fn a1_r4_what_comes_in_has_its_own_word() {
        let with = |kind, arrived| Glimpse { kind, arrived, donor: true, ..Glimpse::default() };
        for (glimpse, overwrites, words) in [
            (with(Some(TransferKind::Full), Some(9)), true, "a full copy"),
            (with(Some(TransferKind::Incremental), Some(9)), false, "IST"),
            (with(None, Some(9)), false, "receives its state"),
        ] {
            let (ascent, begun) = after(&[(1, glimpse, true)]);
            assert_eq!(ascent.overwrites(), overwrites);
            assert!(ascent.climb(begun).unwrap().to_string().contains(words));
        }
    }
}
