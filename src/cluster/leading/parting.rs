//! Members that were to begin together, and of whom it is not seen that they found each other: they are stopped, and
//! one begins alone.
//!
//! Galera makes them primary only where all of them are there. The one that begins may be stopped in that very moment,
//! before it has written the view down. So it begins alone only where of all others so many are seen at rest, with no
//! such view either, that the rest has no quorum.

use std::time::Duration;

use super::rest::{Rest, rests};
use super::{Begun, Circumstances, Climb, Message, Parted, view};
use crate::cluster::observation::MemberView;

/// So long one that is gone is waited for, where one cannot begin without it.
const BACK_WITHIN: Duration = Duration::from_secs(20);

/// Who is stopped, and why.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Parting {
    begun: Box<Begun>,
    /// How far they had come: that goes on where they have found each other.
    climbs: Vec<Climb>,
    started: Duration,
    since: Duration,
    /// None before the first look: they may have found each other all the same.
    rest: Option<Rest>,
    why: Parted,
}

/// After another look at them.
pub(super) enum Seen {
    /// They have found each other, and are as far as this since then.
    Found(Box<Begun>, Vec<Climb>, Duration),
    /// One of them can begin alone.
    Apart(Box<Begun>),
    /// They do not come to rest, or too many of them are gone.
    Stays(Parted),
    /// They are on their way.
    Waits(Parting),
}

impl Parting {
    /// After they were started at this time, and have come so far.
    pub(super) fn new(
        begun: Box<Begun>,
        why: Parted,
        now: Duration,
        (climbs, started): (Vec<Climb>, Duration),
    ) -> Parting {
        Parting { begun, climbs, started, since: now, rest: None, why }
    }

    /// Who is stopped.
    pub(super) fn all(&self) -> Vec<usize> {
        self.begun.all()
    }

    pub(super) fn why(&self) -> &Parted {
        &self.why
    }

    /// Who is told what next.
    pub(super) fn next(&self) -> Option<(usize, Message<'_>)> {
        Some((self.rest.as_ref()?.to_tell()?, Message::Part))
    }

    /// After one was told, and what it said where it did not obey: it is told again.
    pub(super) fn told(self, refused: Option<String>) -> Parting {
        Parting { rest: self.rest.map(|rest| rest.told(refused)), ..self }
    }

    pub(super) fn seen(self, views: &[MemberView], of: &Circumstances) -> Seen {
        if self.begun.found(views, of) {
            return Seen::Found(self.begun, self.climbs, self.started);
        }
        let all = self.all();
        let rest = match self.rest {
            None => Rest::of(&all, views, of),
            Some(rest) => match rest.seen(&all, views, of) {
                Ok(rest) => rest,
                Err(_) => return Seen::Stays(self.why),
            },
        };
        let Some(rest) = rest else { return Seen::Apart(self.begun) };
        let seen = |i: &usize| view(of.cluster, views, *i).and_then(MemberView::seen).is_some();
        let (inside, company) = (&self.begun.inside, &self.begun.company);
        let few_are_gone = 2 * company.iter().filter(|i| !seen(i)).count() <= all.len();
        let can_begin = few_are_gone && inside.iter().all(seen);
        let ready = inside.iter().all(|i| rests(view(of.cluster, views, *i)));
        if can_begin && ready && rest.up().iter().all(|i| !seen(i)) {
            return Seen::Apart(self.begun);
        }
        match !can_begin && of.now.saturating_sub(self.since) > BACK_WITHIN {
            true => Seen::Stays(self.why),
            false => Seen::Waits(Parting { rest: Some(rest), ..self }),
        }
    }
}
