//! What follows from what a member decides by itself: how it starts, or what it does while it lives without quorum.

use super::ending::StopReason;
use super::{Effect, Ground, Launch, Machine, News};
use crate::cluster::bootstrap::Proof;
use crate::cluster::donors::{Donors, donors};
use crate::cluster::join::{MayJoin, MayNotJoin};
use crate::cluster::life::ascent::Hopeless;
use crate::cluster::lineage::Lineage;
use crate::cluster::memory::{Announced, Memory};
use crate::cluster::observation::{MemberView, StartMode};
use crate::cluster::start::{ByItself, Start};
use crate::galera::position::Position;

impl Start {
    /// Whether `mariadbd` is started by it, if this member may do that.
    pub fn is_start(&self) -> bool {
        matches!(self, Start::Join { .. } | Start::Enter(_) | Start::Restore { .. } | Start::FirstDeploy(_))
    }
}

impl Machine<'_> {
    /// It is down, sees these others, and has decided how to start.
    pub fn starts(&self, decision: &Start, ground: &Ground, others: &[MemberView]) -> Vec<Effect> {
        match decision {
            // Under an order it does only what that let it do.
            decision if !decision.is_let(self.hold.is_some()) => Vec::new(),
            Start::Wait(_) | Start::NotYet(_) => Vec::new(),
            Start::Refuse(why) => self.is_refused(why),
            Start::Join { because, lineage, .. } => self.joins(because, lineage, ground, others),
            Start::Enter(beginning) => self.enters(beginning, ground),
            Start::Restore { renamed, .. } => self.restores(*renamed, ground),
            Start::FirstDeploy(proof) => self.founds(proof, ground),
            Start::Recover(proof) => leads(proof, others),
        }
    }

    /// It lives without quorum, sees these others, and has decided what to do about it.
    pub fn lives_on(&self, decision: &ByItself, others: &[MemberView]) -> Vec<Effect> {
        match decision {
            ByItself::Begin(proof) => leads(proof, others),
            ByItself::End(others) => vec![Effect::Stop(StopReason::GivenUp(Hopeless::WentOn(others.clone())))],
            ByItself::Wait(_) => Vec::new(),
        }
    }

    /// It joins a component. Data of which it is not known that the cluster has all of it is set aside first, and the
    /// member decides anew without it: no join is started over such data, whatever the rules concluded.
    fn joins(&self, because: &MayJoin, lineage: &Lineage, ground: &Ground, others: &[MemberView]) -> Vec<Effect> {
        if !because.covered() {
            return vec![Effect::Tell(News::DataToBeKept(because.clone())), Effect::SetDataAside];
        }
        let mut steps = self.steps();
        // That the join was judged is on disk before anything is touched.
        steps.remember(|memory| {
            ground.is_left(memory);
            memory.begin_join(ground.position, lineage, ground.print, ground.boot);
            memory.starts(false);
        });
        steps.claim(ground.position);
        steps.then(Effect::SetViewAside);
        let donors = donors(ground.series, others);
        let named = match &donors {
            // Without a donor it would not join at all; what is missing stays told.
            Donors::Any | Donors::NoneWhole(_) => Vec::new(),
            // An empty name at the end stands for whoever Galera chooses.
            Donors::First(names) => names.iter().cloned().chain([String::new()]).collect(),
            Donors::Only(names) => names.clone(),
        };
        if donors != Donors::Any {
            steps.then(Effect::Tell(News::Donors(donors)));
        }
        steps.launch(StartMode::Join, ground.position, named)
    }

    /// It may not join: where a primary component was seen that lacks what this member has, that is remembered. What
    /// the component applies later at the same numbers is something else, so where it stood is too.
    fn is_refused(&self, why: &MayNotJoin) -> Vec<Effect> {
        let passed_at = match why {
            MayNotJoin::AheadOfCluster { position, parted_at, .. } => Position::new(position.history(), *parted_at),
            MayNotJoin::OtherHistory { .. } => None,
            _ => return Vec::new(),
        };
        self.notes(|memory| memory.supersede(passed_at))
    }

    /// It starts with its saved view, together with all members of that; `renamed`: under new names, as
    /// [`may_restore`](crate::cluster::restore::may_restore) says.
    fn restores(&self, renamed: bool, ground: &Ground) -> Vec<Effect> {
        let mut steps = self.steps();
        steps.remember(|memory| {
            ground.is_left(memory);
            memory.starts(true);
        });
        steps.claim(ground.position);
        // Also where they keep their names: a start before this one may have had others.
        ground.saved.cloned().into_iter().for_each(|view| steps.then(Effect::RestoreView { view, renamed }));
        let effects = steps.launch(StartMode::RestoreView, ground.position, Vec::new());
        let with_print = |effect| match effect {
            Effect::Start(launch) => Effect::Start(Launch { print: ground.print, ..launch }),
            other => other,
        };
        effects.into_iter().map(with_print).collect()
    }

    /// It begins the very first cluster. Normally there is no data; where a first bootstrap broke off, what that wrote
    /// is kept and gone on from.
    fn founds(&self, proof: &Proof, ground: &Ground) -> Vec<Effect> {
        let mut steps = self.steps();
        steps.then(Effect::Tell(News::Founds(proof.clone())));
        steps.remember(|memory| {
            ground.is_left(memory);
            memory.found();
            memory.starts(true);
        });
        steps.claim(ground.position);
        if ground.position.is_some() {
            steps.then(Effect::AllowBootstrap);
        }
        steps.then(Effect::SetViewAside);
        steps.launch(StartMode::Bootstrap, ground.position, Vec::new())
    }

    /// It is to be primary together with the member that begins, from the first moment, by the order that holds both.
    /// That is a join like any other: it was judged, and its data may be written over.
    fn enters(&self, beginning: &Announced, ground: &Ground) -> Vec<Effect> {
        let mut steps = self.steps();
        let offered = beginning.together.as_ref().and_then(|together| together.seen_by(self.member));
        // What begins is no past yet.
        let past = self.memory.lineage.clone();
        steps.remember(|memory| {
            ground.is_left(memory);
            memory.begin_join(ground.position, &past, ground.print, ground.boot);
            memory.enters(beginning);
        });
        steps.claim(ground.position);
        steps.then(Effect::SetViewAside);
        offered.into_iter().for_each(|view| steps.then(Effect::OfferView(view)));
        let group = beginning.lineage.group().map(str::to_owned);
        let (mode, position) = (StartMode::RestoreView, ground.position);
        steps.then(Effect::Start(Launch { mode, position, group, donors: Vec::new(), print: None }));
        steps.effects
    }
}

impl Memory {
    /// Whether its server was started with the view that this member had been in: the others may turn out to be ahead,
    /// and then it asks for their state.
    pub fn restores(&self) -> bool {
        self.begun && self.beginning.is_none() && !self.founding
    }
}

/// It holds those that it sees, and looks again.
fn leads(proof: &Proof, others: &[MemberView]) -> Vec<Effect> {
    let seen = others.iter().filter(|view| view.seen().is_some()).map(|view| view.member.name.clone());
    vec![Effect::Lead(Box::new(proof.clone()), seen.collect())]
}
