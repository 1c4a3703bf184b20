//! How one member is told to begin, all being held. The others are told first, and have it on their disks: it may serve
//! alone until one of them joins, and should it be lost before, nobody else would know what it has. Who is promoted
//! with it knows from this how that came about.
//!
//! Those whose data the cluster has begin together with it, from the first moment ([`crate::cluster::together`]).

use std::time::Duration;

use super::{Each, Message, view};
use crate::cluster::bootstrap::{Proof, Way};
use crate::cluster::hold::Begin;
use crate::cluster::lineage::Incarnation;
use crate::cluster::machine::Fresh;
use crate::cluster::member::Cluster;
use crate::cluster::memory::{Announced, Companion};
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::standing::Standing;
use crate::cluster::start::may_enter;
use crate::cluster::together::{Seat, Together};
use crate::galera::uuid::Uuid;

/// How long a disk may take to have what was announced; less than a hold lasts.
const WRITTEN_WITHIN: Duration = Duration::from_secs(10);
/// After this time a member is promoted without those that are not in its component yet; they join it then. Galera lets
/// them wait for 30 s.
const GATHERED_WITHIN: Duration = Duration::from_secs(10);

/// What is to begin, and who knows of it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Beginning {
    member: usize,
    way: Way,
    begin: Begin,
    announced: Announced,
    others: Vec<usize>,
    /// Who is primary with it from the first moment.
    company: Vec<usize>,
    /// So many are in its component with them, where it lives.
    size: u32,
    step: Step,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Step {
    Announce(Each),
    /// A disk that is slow answers that it is under way; what is read from it is there.
    Written {
        since: Duration,
    },
    /// These are started before it begins, and wait for it.
    Enter(Each),
    /// Whoever is in its component when it is promoted is so in the same view.
    Gather {
        since: Duration,
    },
    Order,
}

/// What is done next for a member to begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Telling<'a> {
    /// This member is told this.
    Tell(usize, Message<'a>),
    /// These are looked at.
    Look(&'a [usize]),
}

impl Beginning {
    /// As the proof says, all of `held` being held by one order. None where the proof names nobody of them, or is for
    /// the very first cluster, which no order begins. `together`: that order, and new UUIDs for all members in their
    /// group, where members may begin together.
    pub fn by(
        proof: &Proof,
        held: &[usize],
        views: &[MemberView],
        cluster: &Cluster,
        fresh: Fresh,
        together: Option<(Uuid, &[Uuid])>,
    ) -> Option<Beginning> {
        let member = *held.iter().find(|i| cluster.members.get(**i).is_some_and(|m| m.name == proof.member()))?;
        let it = cluster.members.get(member)?;
        let mut begin = Begin::by(proof, fresh.id)?;
        let lives = view(cluster, views, member).and_then(|v| v.seen()?.wsrep.as_ref());
        let (incarnation, past) = begin.incarnation(&it.name, &begin.past, &cluster.name);
        let mut announced = Announced {
            id: begin.id,
            by: Companion { name: it.name.clone(), id: it.id.clone() },
            known_as: lives.filter(|_| proof.way() == Way::Promote).and_then(|w| w.gcomm_uuid),
            lineage: past.with(Incarnation { at: fresh.at.clone(), ..incarnation }),
            together: None,
        };
        let others: Vec<usize> = held.iter().copied().filter(|other| *other != member).collect();
        let seen = |i: usize| view(cluster, views, i).and_then(MemberView::seen);
        // Whoever has data of which nobody can tell where it stands, and begins as a person decided, has the others
        // join: what differs shows then.
        let certain = seen(member).is_some_and(|o| matches!(o.position, Standing::At { .. }));
        // One that dies once it is in the component takes the quorum of those who are few with it.
        let comes = |o: &Observation| o.process.is_none() && !o.deaths.recur() && may_enter(o, &announced);
        let follows = |other: &&usize| certain && seen(**other).is_some_and(comes);
        let mut company: Vec<usize> = others.iter().filter(follows).copied().collect();
        let at = fresh.at;
        match together.filter(|_| !company.is_empty()) {
            Some((order, _)) if proof.way() == Way::Promote => {
                announced.together = Some(Together { order, at, seats: Vec::new() });
            }
            Some((order, uuids)) => {
                let seat =
                    |i: &usize| Some(Seat { member: cluster.members.get(*i)?.name.clone(), uuid: *uuids.get(*i)? });
                let seats = std::iter::once(&member).chain(&company).filter_map(seat).collect();
                let together = Together { order, at, seats };
                announced.known_as = together.uuid_of(&it.name);
                (begin.together, announced.together) = (Some(together.clone()), Some(together));
            }
            None => company.clear(),
        }
        let size = lives.map_or(0, |w| w.cluster_size) + u32::try_from(company.len()).unwrap_or_default();
        let step = Each::of(&others).map_or(Step::Order, Step::Announce);
        Some(Beginning { member, way: proof.way(), begin, announced, others, company, size, step })
    }

    /// Who begins.
    pub fn member(&self) -> usize {
        self.member
    }

    /// The UUIDs that they have in their group, where nobody has had them before.
    pub(super) fn seats(&self) -> Vec<Uuid> {
        self.begin.together.iter().flat_map(|together| &together.seats).map(|seat| seat.uuid).collect()
    }

    /// What it begins.
    pub fn begin(&self) -> &Begin {
        &self.begin
    }

    /// Who is primary with it from the first moment.
    pub(super) fn company(&self) -> &[usize] {
        &self.company
    }

    /// Whether members may have been started already that wait for each other, in a view that they were offered.
    pub(super) fn has_company(&self) -> bool {
        matches!(self.step, Step::Enter(_) | Step::Order) && self.begin.together.is_some()
    }

    /// Whether it begins also without the one that is told now. Once all were told, they are waited for: for
    /// `GATHERED_WITHIN` at most.
    pub(super) fn goes_without(&self) -> bool {
        matches!(self.step, Step::Enter(_)) && self.way == Way::Promote
    }

    /// What is done next.
    pub fn next(&self) -> Telling<'_> {
        match &self.step {
            Step::Announce(each) => Telling::Tell(each.next, Message::Announce(&self.announced)),
            Step::Written { .. } => Telling::Look(&self.others),
            Step::Enter(each) => Telling::Tell(each.next, Message::Join),
            Step::Gather { .. } => Telling::Look(std::slice::from_ref(&self.member)),
            Step::Order => Telling::Tell(self.member, Message::Begin(self.way, &self.begin)),
        }
    }

    /// Whose disks are waited for.
    pub fn waits_for(&self) -> &[usize] {
        match self.step {
            Step::Written { .. } => &self.others,
            Step::Gather { .. } => std::slice::from_ref(&self.member),
            _ => &[],
        }
    }

    /// After a message that was obeyed; none once it begins.
    pub fn told(self, now: Duration) -> Option<Beginning> {
        let step = match &self.step {
            Step::Announce(each) => each.then().map_or(Step::Written { since: now }, Step::Announce),
            Step::Written { since } => Step::Written { since: *since },
            Step::Enter(each) => match each.then() {
                Some(next) => Step::Enter(next),
                None if self.way == Way::Promote => Step::Gather { since: now },
                None => Step::Order,
            },
            Step::Gather { since } => Step::Gather { since: *since },
            Step::Order => return None,
        };
        Some(Beginning { step, ..self })
    }

    /// After a look at those who were told. An error is the one whose disk does not take it.
    pub fn seen(self, cluster: &Cluster, views: &[MemberView], now: Duration) -> Result<Beginning, usize> {
        let since = match self.step {
            Step::Written { since } => since,
            Step::Gather { since } => {
                let size = view(cluster, views, self.member).and_then(|v| Some(v.seen()?.wsrep.as_ref()?.cluster_size));
                let gathered = size >= Some(self.size) || now.saturating_sub(since) > GATHERED_WITHIN;
                return Ok(if gathered { Beginning { step: Step::Order, ..self } } else { self });
            }
            _ => return Ok(self),
        };
        let knows = |view: &MemberView| {
            view.seen().is_some_and(|o| o.memory.announced.iter().any(|known| known.id == self.announced.id))
        };
        let not = self.others.iter().find(|other| !view(cluster, views, **other).is_some_and(knows));
        match not {
            None => Ok(Beginning { step: Each::of(&self.company).map_or(Step::Order, Step::Enter), ..self }),
            Some(other) if now.saturating_sub(since) > WRITTEN_WITHIN => Err(*other),
            Some(_) => Ok(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::bootstrap::{Evidence, Fence, proof};
    use crate::cluster::leading::tests::{fresh, held_by};
    use crate::cluster::situation::{cluster, down, seen, silent};

    #[test]
    // An answer that it is under way is no proof that it is on disk.
    fn whoever_was_told_has_it_on_its_disk_before_it_begins() {
        let (cluster, order) = (cluster(3), Uuid::from_u128(7));
        let views: Vec<MemberView> =
            [8, 9, 8].into_iter().zip(0..).map(|(at, n)| held_by(order, down(n, at))).collect();
        let proof = proof(&Evidence::of(&cluster, &views, Fence::HeldBy(order))).unwrap();
        let told = Beginning::by(&proof, &[0, 1, 2], &views, &cluster, fresh(), None).unwrap();
        let Telling::Tell(0, Message::Announce(announced)) = told.next() else { panic!("{:?}", told.next()) };
        let announced = announced.clone();
        let told = told.told(Duration::ZERO).unwrap();
        assert!(matches!(told.next(), Telling::Tell(2, Message::Announce(_))));
        let told = told.told(Duration::ZERO).unwrap();
        let other = Announced { id: Uuid::from_u128(8), ..announced.clone() };
        let knows = |n, it: &Announced| seen(down(n, 8).with(|o| o.memory.hear(it.clone())));
        let first = || knows(0, &announced);
        for (views, begins) in [
            (vec![first(), knows(2, &announced)], true),
            (vec![first(), knows(2, &other)], false),
            (vec![first(), seen(down(2, 8))], false),
            (vec![first(), silent(2)], false),
        ] {
            let after = |second| told.clone().seen(&cluster, &views, Duration::from_secs(second));
            let ordered = after(5).unwrap();
            let to_begin = matches!(ordered.next(), Telling::Tell(1, Message::Begin(Way::Bootstrap, _)));
            assert_eq!(to_begin, begins, "{views:?}");
            assert_eq!(after(11).err(), (!begins).then_some(2), "{views:?}");
        }
    }
}
