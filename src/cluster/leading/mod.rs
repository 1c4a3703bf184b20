//! How one leader brings the cluster back: what it does next, one message or one look at a time, and what follows from
//! the answer.
//!
//! A recovery carries the deeds out on real members. The model of the protocol carries out the same ones in its small
//! world, where a message or its answer is lost, a hold ends, and the leader dies, between any two of them.
//!
//! | step | |
//! |---|---|
//! | hold | the members one after the other, in an order that is the same for all leaders: who gets the first gets them all |
//! | check | is it still called for? |
//! | prepare | evidence is kept, the operator's hooks may object, and the holds are renewed |
//! | rest | what runs is stopped, unless it is promoted in place ([`Rest`]) |
//! | decide | by what was seen after all were held: it cannot change any more |
//! | begin | the others write down what is to begin; then the member begins, and with it those that may ([`Beginning`]) |
//! | part | where no component comes of that, they are stopped, and one begins alone (`Parting`) |
//! | join | the others join ([`Arrivals`]) |
//! | verify | one primary component, in which a write is seen on each member |
//!
//! A message or its answer may be lost. Whoever is waited for, and is seen not to have heard, is told again; holds are
//! renewed meanwhile.

mod arrivals;
mod beginning;
mod begun;
mod parting;
mod rest;

use std::time::Duration;

pub use self::arrivals::{Arrivals, Climb, Fell, NotJoined, Parted, Stalled, arrived, synced};
pub use self::beginning::{Beginning, Telling};
pub use self::begun::Begun;
use self::parting::{Parting, Seen};
use self::rest::Rest;
use super::bootstrap::{Evidence, Fence, Force, NoProof, Proof, Way, proven};
use super::hold::Begin;
use super::machine::Fresh;
use super::member::Cluster;
use super::memory::Announced;
use super::observation::MemberView;
use super::primary::{Primaries, primaries};
use super::standing::Standing;
use super::together::no_garbd_runs;
use crate::galera::uuid::Uuid;

/// A leader. Members are named by their places in the configuration.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Leading {
    order: Uuid,
    force: Option<Force>,
    /// Whether members may begin together.
    together: bool,
    /// Whom it asked to be held: the answer may be lost.
    asked: Vec<usize>,
    /// Who said so.
    held: Vec<usize>,
    /// When all holds were to be renewed last, and when all of them were.
    renewed: Duration,
    held_at: Duration,
    /// Whether they are to be renewed before anything else.
    renews: bool,
    step: Step,
}

/// What a leader acts in, besides what it sees.
#[derive(Debug, Clone)]
pub struct Circumstances<'a> {
    /// The configuration.
    pub cluster: &'a Cluster,
    /// How long it waits.
    pub patience: Patience,
    /// The time since it began.
    pub now: Duration,
    /// For what it begins.
    pub fresh: Fresh,
    /// For the members in their group, in which nobody has had them: one for each of the configuration.
    pub uuids: &'a [Uuid],
}

/// How long a leader waits.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Patience {
    /// For all members to be down, with their positions found, without progress.
    pub stop: Duration,
    /// For the member that begins, without progress.
    pub start: Duration,
    /// For a joiner, without progress.
    pub join_stall: Duration,
}

/// What a leader does next.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Deed<'a> {
    /// This member is asked to be held by the order.
    Hold(usize),
    /// Evidence is kept, and the operator's hooks are asked.
    Prepare(&'a Proof),
    /// All holds are renewed.
    Renew,
    /// These are looked at.
    Look(Whom),
    /// This member is told this.
    Tell(usize, Message<'a>),
    /// A write on the first of these is looked for on each.
    Write(&'a [usize]),
}

/// What a member is told that is held.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message<'a> {
    /// It is to stop its `mariadbd`.
    Stop,
    /// The same, unless that has found those with which it was to begin.
    Part,
    /// Another one is about to begin this.
    Announce(&'a Announced),
    /// It is to begin.
    Begin(Way, &'a Begin),
    /// It is to join.
    Join,
}

/// At whom a leader looks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Whom {
    /// All members of the configuration.
    All,
    /// These. Nothing is waited for on others, which may be off and take their time.
    These(Vec<usize>),
}

/// What came of a deed.
#[derive(Debug, Clone, PartialEq)]
pub enum Came {
    /// It is done, or under way.
    Done,
    /// It was refused, or nobody answered; why.
    Refused(String),
    /// Another leader was first.
    HeldBy(Leader),
    /// What was seen.
    Seen(Vec<MemberView>),
    /// While it prepared, a hold could not be renewed; why.
    HoldLost(String),
}

/// Who leads.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Leader {
    /// The order under which it holds members.
    pub order: Uuid,
    /// Who it is, in words.
    pub owner: String,
}

/// How it ended.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Ending {
    /// Another one leads, and nothing was changed.
    ByAnother(Leader),
    /// This member could not be held, and nothing was changed.
    NotHeld(usize, String),
    /// These members became primary meanwhile.
    NotCalledFor(Vec<String>),
    /// It may not be done.
    NotProven(NoProof),
    /// A hold could not be renewed while the operator's hooks were asked, and nothing was changed.
    HoldLost(String),
    /// A hook of the operator objects, and nothing was changed.
    Vetoed(String),
    /// It did not come about.
    Failed(Failure),
    /// What it made fell.
    Fell(Fell),
    /// The cluster is back.
    Recovered(Box<Begun>),
}

/// Why a recovery did not come about.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Failure {
    /// A write is not seen on each member: why.
    NoWrite(String),
    /// After this time these members are not down with their positions found; and what the last one said that did not
    /// obey.
    StillUp(Duration, Vec<usize>, Option<String>),
    /// This member has not written down what is to begin.
    NotWritten(usize),
    /// The proof is none for an order.
    NotOrdered,
    /// This member began, and does not become Synced.
    NotUp(usize, Stalled),
    /// Afterwards there is not exactly one primary component.
    NotOne,
    /// Afterwards its members do not agree on one history.
    NoHistory,
    /// Afterwards only so many are Synced, of so many.
    NotAll(usize, usize),
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Step {
    Hold(Each),
    Check,
    Prepare(Box<Proof>),
    Survey {
        promotes: bool,
    },
    Rest(Rest),
    Decide,
    Begin(Box<Beginning>, Box<Begun>),
    Rise {
        climbs: Vec<Climb>,
        since: Duration,
        begun: Box<Begun>,
    },
    Part(Parting),
    /// One begins alone, as was proven before.
    Alone(Box<Proof>),
    Arrive(Arrivals, Box<Begun>),
    /// And who is not Synced yet.
    Verify {
        since: Duration,
        late: Vec<usize>,
        begun: Box<Begun>,
    },
    Write(Vec<usize>, Box<Begun>),
    Over(Ending),
}

/// Holds are renewed after this time; they last for several times as long.
pub const RENEWED_EVERY: Duration = Duration::from_secs(8);
/// A hold ends by itself after this time.
pub const LEASE: Duration = Duration::from_secs(30);
/// So long after all were held, one may still be told to begin: until it does, all disks are waited for.
const HELD_FOR: Duration = Duration::from_secs(15);
/// Whoever seems not to have heard is told again after this time: observations may be a second old.
const TOLD_AGAIN: Duration = Duration::from_secs(5);

/// Members, of which the first is next.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct Each {
    next: usize,
    others: Vec<usize>,
}

impl Each {
    fn of(members: &[usize]) -> Option<Each> {
        let (next, others) = members.split_first()?;
        Some(Each { next: *next, others: others.to_vec() })
    }

    fn then(&self) -> Option<Each> {
        Each::of(&self.others)
    }
}

impl Leading {
    /// Who is to hold these members first, each of which answers.
    pub fn new(order: Uuid, force: Option<Force>, answer: &[usize]) -> Leading {
        let step = Each::of(answer).map_or(Step::Check, Step::Hold);
        let (asked, held) = (Vec::new(), Vec::new());
        Leading {
            order,
            force,
            together: true,
            asked,
            held,
            renewed: Duration::ZERO,
            held_at: Duration::ZERO,
            renews: false,
            step,
        }
    }

    /// The same, and one member begins alone: what is tried again is tried in the way that needs nobody else.
    pub fn one_by_one(self) -> Leading {
        Leading { together: false, ..self }
    }

    /// One that asks nobody first, and looks only once.
    #[cfg(test)]
    pub fn hasty(order: Uuid, proof: Proof, views: &[MemberView], cluster: &Cluster, fresh: Fresh) -> Option<Leading> {
        let by = cluster.members.iter().position(|m| m.name == proof.member())?;
        let beginning = Box::new(Beginning::by(&proof, &[by], views, cluster, fresh, None)?);
        let begun = Box::new(Begun::alone(proof, by));
        Some(Leading { step: Step::Begin(beginning, begun), ..Leading::new(order, None, &[]) })
    }

    /// Whether it looks next to weigh evidence, and not only to see how far members are.
    #[cfg(test)]
    pub fn weighs(&self) -> bool {
        matches!(self.step, Step::Check | Step::Survey { .. } | Step::Decide)
    }

    /// The order under which it holds members.
    pub fn order(&self) -> Uuid {
        self.order
    }

    /// What a person decided.
    pub fn force(&self) -> Option<&Force> {
        self.force.as_ref()
    }

    /// Whom it holds.
    pub fn held(&self) -> &[usize] {
        &self.held
    }

    /// Why members that were to begin together are stopped, while they are.
    pub fn parted(&self) -> Option<&Parted> {
        match &self.step {
            Step::Part(parting) => Some(parting.why()),
            _ => None,
        }
    }

    /// Who may be held by it.
    pub fn asked(&self) -> &[usize] {
        &self.asked
    }

    /// What it is about to begin, once that is decided.
    pub fn beginning(&self) -> Option<&Beginning> {
        match &self.step {
            Step::Begin(beginning, _) => Some(beginning),
            _ => None,
        }
    }

    /// Whether it waits in a step that may take longer than a hold lasts. Not between the decision and the beginning:
    /// that a hold has ended then must not pass unnoticed.
    fn needs_holds(&self) -> bool {
        matches!(self.step, Step::Rest(_) | Step::Rise { .. } | Step::Part(_) | Step::Arrive(..) | Step::Verify { .. })
    }

    /// For whom it waits, looking again and again; nobody where it goes on at once.
    pub fn waits_for(&self) -> Vec<usize> {
        match &self.step {
            Step::Begin(beginning, _) => beginning.waits_for().to_vec(),
            Step::Rest(rest) => rest.up().to_vec(),
            Step::Rise { begun, .. } => begun.all(),
            Step::Part(parting) => parting.all(),
            Step::Arrive(arrivals, _) => arrivals.awaited().collect(),
            Step::Verify { late, .. } => late.clone(),
            _ => Vec::new(),
        }
    }

    /// What it does next; or how it ended.
    pub fn next(&self) -> Result<Deed<'_>, &Ending> {
        let look_at_held = || Deed::Look(Whom::These(self.held.clone()));
        Ok(match &self.step {
            _ if self.renews => Deed::Renew,
            Step::Hold(each) => Deed::Hold(each.next),
            Step::Prepare(proof) => Deed::Prepare(proof),
            Step::Check | Step::Survey { .. } | Step::Decide | Step::Verify { .. } => Deed::Look(Whom::All),
            Step::Rest(rest) => rest.to_tell().map_or_else(look_at_held, |i| Deed::Tell(i, Message::Stop)),
            Step::Begin(beginning, _) => match beginning.next() {
                Telling::Tell(member, message) => Deed::Tell(member, message),
                Telling::Look(others) => Deed::Look(Whom::These(others.to_vec())),
            },
            Step::Rise { begun, .. } => Deed::Look(Whom::These(begun.all())),
            Step::Part(parting) => match parting.next() {
                Some((member, message)) => Deed::Tell(member, message),
                None => Deed::Look(Whom::These(parting.all())),
            },
            Step::Alone(_) => Deed::Look(Whom::All),
            Step::Arrive(arrivals, begun) => match arrivals.to_tell() {
                Some(member) => Deed::Tell(member, Message::Join),
                None => Deed::Look(Whom::These(begun.inside.iter().copied().chain(arrivals.members()).collect())),
            },
            Step::Write(members, _) => Deed::Write(members),
            Step::Over(ending) => return Err(ending),
        })
    }

    /// Goes on after what came of that.
    pub fn came(&mut self, came: Came, of: &Circumstances) {
        if std::mem::take(&mut self.renews) {
            self.renewed = of.now;
            let Came::Refused(why) = came else {
                self.held_at = of.now;
                return;
            };
            self.step = match std::mem::replace(&mut self.step, Step::Check) {
                // Once the cluster is primary, a member that is gone only cannot join.
                step @ (Step::Arrive(..) | Step::Verify { .. } | Step::Part(_)) => step,
                // One that lives on is promoted also where another one is not held any more. Should Galera drop the
                // promotion for that, its supervisor asks again.
                Step::Rise { begun, climbs, since } if begun.proof.way() == Way::Promote => {
                    Step::Rise { begun, climbs, since }
                }
                // Without that one they do not find each other.
                Step::Rise { begun, climbs, since } if !begun.seats.is_empty() => {
                    Step::Part(Parting::new(begun, Parted::Refused(why), of.now, (climbs, since)))
                }
                _ => Step::Over(Ending::Fell(Fell::Refused(why))),
            };
            return;
        }
        let step = std::mem::replace(&mut self.step, Step::Check);
        self.step = match came {
            Came::Seen(views) => self.after_look(step, &views, of),
            Came::Done => self.after_deed(step, of),
            Came::HeldBy(leader) => Step::Over(Ending::ByAnother(leader)),
            Came::Refused(why) => self.after_refusal(step, why, of),
            Came::HoldLost(why) => Step::Over(Ending::HoldLost(why)),
        };
        self.renews |= self.needs_holds() && of.now.saturating_sub(self.renewed) >= RENEWED_EVERY;
    }

    fn after_deed(&mut self, step: Step, of: &Circumstances) -> Step {
        match step {
            Step::Hold(each) => {
                self.asked.push(each.next);
                self.held.push(each.next);
                each.then().map_or(Step::Check, Step::Hold)
            }
            Step::Prepare(proof) => {
                self.renews = true;
                Step::Survey { promotes: proof.way() == Way::Promote }
            }
            Step::Rest(rest) => Step::Rest(rest.told(None)),
            Step::Begin(beginning, begun) => match beginning.told(of.now) {
                Some(beginning) => Step::Begin(Box::new(beginning), begun),
                None => Step::Rise { climbs: begun.climbs(of.now), since: of.now, begun },
            },
            Step::Part(parting) => Step::Part(parting.told(None)),
            Step::Arrive(arrivals, begun) => Step::Arrive(arrivals.told(of.now, None), begun),
            Step::Write(_, begun) => Step::Over(Ending::Recovered(begun)),
            other => other,
        }
    }

    fn after_refusal(&mut self, step: Step, why: String, of: &Circumstances) -> Step {
        match step {
            Step::Hold(each) => {
                self.asked.push(each.next);
                // Whom a person left out it goes without, where that one cannot be held: its disk takes no write, say.
                match self.leaves_out(each.next, of) {
                    true => each.then().map_or(Step::Check, Step::Hold),
                    false => Step::Over(Ending::NotHeld(each.next, why)),
                }
            }
            Step::Prepare(_) => Step::Over(Ending::Vetoed(why)),
            Step::Rest(rest) => Step::Rest(rest.told(Some(why))),
            Step::Arrive(arrivals, begun) => Step::Arrive(arrivals.told(of.now, Some(why)), begun),
            // Whoever lives on is promoted also without this one, which may have heard, and is looked at again.
            Step::Begin(beginning, begun) if beginning.goes_without() => {
                self.after_deed(Step::Begin(beginning, begun), of)
            }
            Step::Begin(beginning, begun) if beginning.has_company() => {
                let climbs = begun.climbs(of.now);
                Step::Part(Parting::new(begun, Parted::Refused(why), of.now, (climbs, of.now)))
            }
            Step::Part(parting) => Step::Part(parting.told(Some(why))),
            Step::Write(..) => failed(Failure::NoWrite(why)),
            // It may have begun all the same, and only the answer was lost: whoever looks anew finds out.
            _ => Step::Over(Ending::Fell(Fell::Refused(why))),
        }
    }

    fn after_look(&mut self, step: Step, views: &[MemberView], of: &Circumstances) -> Step {
        match step {
            Step::Check => self.check(views, of),
            // Where a live member is promoted, nothing is stopped.
            Step::Survey { promotes: true } => self.decide(views, of),
            // Whoever came up while this leader was away, or slow, serves clients: that is not stopped.
            Step::Survey { .. } | Step::Rest(_) | Step::Part(_) | Step::Alone(_)
                if primary_members(views).is_some() =>
            {
                self.check(views, of)
            }
            Step::Survey { promotes: false } => {
                Rest::of(&self.to_rest(views, of), views, of).map_or_else(|| self.decide(views, of), Step::Rest)
            }
            Step::Rest(rest) => match rest.seen(&self.to_rest(views, of), views, of) {
                Ok(Some(rest)) => Step::Rest(rest),
                // What it decides by was seen after that.
                Ok(None) => Step::Decide,
                Err(still_up) => failed(still_up),
            },
            Step::Decide => self.decide(views, of),
            Step::Begin(beginning, begun) => match beginning.seen(of.cluster, views, of.now) {
                Ok(beginning) => Step::Begin(Box::new(beginning), begun),
                Err(other) => failed(Failure::NotWritten(other)),
            },
            Step::Rise { climbs, since, begun } => begun.rises(climbs, since, self.order, views, of),
            Step::Part(parting) => match parting.seen(views, of) {
                Seen::Found(begun, climbs, since) => Step::Rise { climbs, since, begun },
                Seen::Apart(begun) => self.goes_on_alone(begun.proof, of),
                Seen::Stays(why) => Step::Over(Ending::Fell(Fell::NotTogether(why))),
                Seen::Waits(parting) => Step::Part(parting),
            },
            Step::Alone(proof) => {
                // Whoever is gone since was held, and down.
                self.held.retain(|i| view(of.cluster, views, *i).is_some_and(|v| v.seen().is_some()));
                self.begins(*proof, views, of)
            }
            Step::Arrive(mut arrivals, mut begun) => {
                match arrivals.look(of.cluster, views, of.now, of.patience.join_stall) {
                    Err(fell) => Step::Over(Ending::Fell(fell)),
                    Ok(None) => Step::Arrive(arrivals, begun),
                    Ok(Some(unjoined)) => {
                        let came = arrivals.members().filter(|member| unjoined.iter().all(|(not, _)| not != member));
                        begun.inside.extend(came);
                        begun.unjoined.extend(unjoined);
                        begun.next_group(self.order, of.now)
                    }
                }
            }
            Step::Verify { since, begun, .. } => begun.verify(since, views, of),
            other => other,
        }
    }

    /// Between the first look and the hold a member may have come up by itself.
    fn check(&self, views: &[MemberView], of: &Circumstances) -> Step {
        if let Some(members) = primary_members(views) {
            return Step::Over(Ending::NotCalledFor(members));
        }
        match self.proven(views, Fence::IfHeld, of) {
            Ok(proof) => Step::Prepare(Box::new(proof)),
            Err(no) => Step::Over(Ending::NotProven(no)),
        }
    }

    fn decide(&self, views: &[MemberView], of: &Circumstances) -> Step {
        let proof = match self.proven(views, Fence::HeldBy(self.order), of) {
            Ok(proof) => proof,
            Err(no) => return Step::Over(Ending::NotProven(no)),
        };
        self.begins(proof, views, of)
    }

    /// What was proven still holds while nobody whom that saw can have acted since.
    fn goes_on_alone(&mut self, proof: Proof, of: &Circumstances) -> Step {
        self.together = false;
        if of.now.saturating_sub(self.held_at) < HELD_FOR { Step::Alone(Box::new(proof)) } else { Step::Decide }
    }

    fn begins(&self, proof: Proof, views: &[MemberView], of: &Circumstances) -> Step {
        let together = (self.together && no_garbd_runs(of.cluster, views)).then_some((self.order, of.uuids));
        match Beginning::by(&proof, &self.held, views, of.cluster, of.fresh.clone(), together) {
            Some(beginning) => {
                let begun = self.begun(proof, &beginning, views, of);
                Step::Begin(Box::new(beginning), Box::new(begun))
            }
            None => failed(Failure::NotOrdered),
        }
    }

    fn proven(&self, views: &[MemberView], fence: Fence, of: &Circumstances) -> Result<Proof, NoProof> {
        proven(&Evidence::of(of.cluster, views, fence), self.force.as_ref())
    }

    /// Who is to join by whom: those with data at once, for they can use IST; those without one after the other,
    /// because each takes a full copy.
    fn begun(&self, proof: Proof, beginning: &Beginning, views: &[MemberView], of: &Circumstances) -> Begun {
        let (by, company) = (beginning.member(), beginning.company());
        let others = (0..of.cluster.members.len()).filter(|member| *member != by && !company.contains(member));
        let (mut unjoined, mut with_data, mut empty) = (Vec::new(), Vec::new(), Vec::new());
        let begins_well = view(of.cluster, views, by).and_then(MemberView::seen).is_some_and(|o| !o.deaths.recur());
        for member in others {
            match view(of.cluster, views, member).and_then(MemberView::seen) {
                None => unjoined.push((member, NotJoined::Unseen)),
                Some(_) if !self.held.contains(&member) => unjoined.push((member, NotJoined::LeftOut)),
                Some(seen) if begins_well && seen.deaths.recur() => {
                    unjoined.push((member, NotJoined::Dies(seen.deaths.in_a_row)))
                }
                Some(seen) if matches!(seen.position, Standing::At { .. }) => with_data.push(member),
                Some(_) => empty.push(vec![member]),
            }
        }
        let groups = [with_data].into_iter().filter(|group| !group.is_empty()).chain(empty);
        let (company, groups) = (company.to_vec(), groups.rev().collect());
        Begun { unjoined, company, seats: beginning.seats(), groups, ..Begun::alone(proof, by) }
    }

    /// Who is to be at rest. Whom a person left out need only be down: where it stands may take long to find out, and
    /// was given up.
    fn to_rest(&self, views: &[MemberView], of: &Circumstances) -> Vec<usize> {
        let runs = |member: usize| {
            let seen = view(of.cluster, views, member).and_then(MemberView::seen);
            seen.is_none_or(|o| o.process.as_ref().is_some_and(|p| !p.recovering))
        };
        self.held.iter().copied().filter(|member| !self.leaves_out(*member, of) || runs(*member)).collect()
    }

    fn leaves_out(&self, member: usize, of: &Circumstances) -> bool {
        let name = of.cluster.members.get(member).map(|m| m.name.as_str());
        self.force.as_ref().zip(name).is_some_and(|(force, name)| force.accepts(name))
    }
}

/// Who is primary, where there is one component.
fn primary_members(views: &[MemberView]) -> Option<Vec<String>> {
    match primaries(views.iter().filter_map(MemberView::seen)) {
        Primaries::One(primary) => Some(primary.members),
        Primaries::None | Primaries::Split(_) => None,
    }
}

/// What was seen of this member.
fn view<'a>(cluster: &Cluster, views: &'a [MemberView], member: usize) -> Option<&'a MemberView> {
    let name = &cluster.members.get(member)?.name;
    views.iter().find(|view| view.member.name == *name)
}

fn failed(why: Failure) -> Step {
    Step::Over(Ending::Failed(why))
}

#[cfg(test)]
mod tests;
