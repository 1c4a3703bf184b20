//! May the whole cluster go back to a backup, and what does each member lose by it?

use std::collections::BTreeSet;

use super::kept::Backup;
use crate::cluster::bootstrap::{Force, open_beginnings, serves_in_silence, tail_at, vanished};
use crate::cluster::lineage::{Incarnation, Lineage, Tail, one_past};
use crate::cluster::maintenance::{Act, By, InForce, Mode, may};
use crate::cluster::member::{Cluster, Member};
use crate::cluster::observation::{MemberView, Observation};
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// What a person has said.
#[derive(Debug, Clone, Default)]
pub struct Consent {
    /// Members that serve are to be stopped.
    pub stop: bool,
    /// These cannot be reached, and are left out.
    pub accept_missing: Vec<String>,
    /// It holds only while the cluster has this history. A restore begins another one, so that a decision that stays
    /// in a manifest is carried out once.
    pub history: Option<Uuid>,
}

/// Why the cluster does not go back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MayNotGoBack {
    /// The decision is about another history than this one.
    OldDecision(Uuid),
    /// Maintenance is on.
    Maintenance(Box<InForce>),
    /// This member cannot be stopped, and may run.
    MayRun(String),
    /// These cannot be given orders.
    Missing(Vec<String>),
    /// These were taken out of the deployment without leaving in order.
    TakenOut(Vec<String>),
    /// These serve clients.
    Serving(Vec<String>),
    /// This member has so many bytes free, and needs so many.
    NoRoom(String, u64, u64),
}

/// Those that can be given orders.
pub fn obedient(view: &MemberView) -> Option<&Observation> {
    view.seen().filter(|o| o.supervisor.present().is_some())
}

/// Those that cannot.
pub fn missing(views: &[MemberView]) -> Vec<String> {
    views.iter().filter(|view| obedient(view).is_none()).map(|view| view.member.name.clone()).collect()
}

/// Those that are in a primary component.
pub fn serving(views: &[MemberView]) -> Vec<String> {
    views.iter().filter_map(MemberView::seen).filter(|o| serves(o)).map(|o| o.member.name.clone()).collect()
}

/// Those, and those whose server is open and does not say what it is.
pub fn may_serve(views: &[MemberView]) -> Vec<String> {
    let seen = views.iter().filter_map(MemberView::seen);
    seen.filter(|o| serves(o) || serves_in_silence(o)).map(|o| o.member.name.clone()).collect()
}

/// Whether these may be stopped as they are now: a cluster that was down may come back at any moment.
pub fn may_stop(views: &[MemberView], consent: &Consent) -> Result<(), MayNotGoBack> {
    let serving = may_serve(views);
    if consent.stop || serving.is_empty() { Ok(()) } else { Err(MayNotGoBack::Serving(serving)) }
}

fn serves(of: &Observation) -> bool {
    of.wsrep.as_ref().is_some_and(|wsrep| wsrep.is_primary())
}

/// The cluster's history: that of who serves, or else of who remembers most. Nil where nobody has one.
pub fn history(views: &[MemberView]) -> Uuid {
    let newest =
        views.iter().filter_map(MemberView::seen).filter_map(|o| Some((serves(o), o.memory.lineage.newest()?)));
    newest.max_by_key(|(serves, it)| (*serves, it.number)).map_or(Uuid::NIL, |(_, it)| it.history)
}

/// The bytes that data of this size needs on a disk.
pub fn room_for(bytes: u64) -> u64 {
    bytes.saturating_add(bytes / 10)
}

/// Whether member `me` may take the cluster back. Each other one keeps its data, and gets `bytes` beside it.
pub fn may_go_back(views: &[MemberView], me: &str, consent: &Consent, bytes: u64) -> Result<(), MayNotGoBack> {
    if consent.history.is_some_and(|meant| meant != history(views)) {
        return Err(MayNotGoBack::OldDecision(history(views)));
    }
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    may(Act::Begin, By::Itself, "", &mode).map_err(|why| MayNotGoBack::Maintenance(Box::new(why)))?;
    let runs = |view: &MemberView| view.why_alive().is_some() || view.seen().is_some_and(|o| o.process.is_some());
    if let Some(view) = views.iter().find(|view| obedient(view).is_none() && runs(view)) {
        return Err(MayNotGoBack::MayRun(view.member.name.clone()));
    }
    let mut unnamed = missing(views);
    unnamed.retain(|name| name == me || !consent.accept_missing.contains(name));
    if !unnamed.is_empty() {
        return Err(MayNotGoBack::Missing(unnamed));
    }
    // The bootstrap would refuse too, once the cluster is stopped and the data is taken.
    let mut gone = taken_out(views);
    gone.retain(|name| !consent.accept_missing.contains(name));
    if !gone.is_empty() {
        return Err(MayNotGoBack::TakenOut(gone));
    }
    may_stop(views, consent)?;
    let short = views.iter().filter_map(obedient).filter(|o| o.member.name != me).find_map(|o| {
        let free = o.host.free_bytes.filter(|free| *free <= room_for(bytes))?;
        Some(MayNotGoBack::NoRoom(o.member.name.clone(), free, room_for(bytes)))
    });
    short.map_or(Ok(()), Err)
}

/// The past of these stopped members, and the incarnation that `me` begins with restored data. It gives up exactly
/// what they have now: a member that comes later with anything else keeps it, and waits for a person.
pub fn begun_by(at_rest: &[MemberView], me: &str, id: Uuid, at: Position) -> (Lineage, Incarnation) {
    let seen = || at_rest.iter().filter_map(MemberView::seen);
    let own = || seen().find(|o| o.member.name == me).map(|o| o.memory.lineage.clone()).unwrap_or_default();
    let past = one_past(seen().map(|o| &o.memory.lineage)).unwrap_or_else(|_| own());
    let gives_up = seen().filter_map(|o| o.position.at_most()).collect();
    let next = Incarnation { gives_up, had_all: has_all(at_rest, me), ..past.next(id, at.history(), at.seqno(), me) };
    (past, next)
}

/// The choice by which the cluster begins with the restored data of `me`. It goes without those that were not at rest
/// with it, whom the person named, and those that can write nothing down. Whoever was held must be held again, named or
/// not: nobody has said that it stays down.
pub fn forced_by(cluster: &Cluster, at_rest: &[MemberView], me: &str, consent: &Consent) -> Force {
    let seen: Vec<&Observation> = at_rest.iter().filter_map(MemberView::seen).collect();
    let is_told = |name: &String| seen.iter().any(|o| o.member.name == *name && o.memory.damaged.is_none());
    let others = cluster.members.iter().map(|m| m.name.clone()).filter(|name| name != me);
    let (given_up, mut accept_missing): (Vec<String>, Vec<String>) = others.partition(is_told);
    let gone = gone_from(cluster.members.iter(), &seen);
    accept_missing.extend(gone.into_iter().filter(|name| consent.accept_missing.contains(name)));
    Force { node: me.to_owned(), accept_missing, given_up, ..Force::default() }
}

/// Those that are no members any more, and may have transactions that no member has.
pub fn taken_out(views: &[MemberView]) -> Vec<String> {
    let seen: Vec<&Observation> = views.iter().filter_map(MemberView::seen).collect();
    gone_from(views.iter().map(|view| &view.member), &seen)
}

fn gone_from<'a>(members: impl Iterator<Item = &'a Member>, seen: &[&Observation]) -> Vec<String> {
    let members: Vec<(&str, &str)> = members.map(|m| (&*m.name, &*m.id)).collect();
    let all = vanished(seen, &members).into_iter().chain(open_beginnings(seen)).map(|(name, _)| name);
    let gone: BTreeSet<String> = all.filter(|name| members.iter().all(|(member, _)| member != name)).collect();
    gone.into_iter().collect()
}

/// Another member than `me` that has all that any member has. Seqnos tell that only where nobody went on separately.
fn has_all(at_rest: &[MemberView], me: &str) -> Option<String> {
    let seen = || at_rest.iter().filter_map(MemberView::seen);
    let past = one_past(seen().map(|o| &o.memory.lineage)).ok()?;
    let within = |o: &Observation| o.position.position().filter(|at| tail_at(o, *at, &past) == Tail::None);
    let all: Vec<Position> = seen().map(within).collect::<Option<_>>()?;
    let covers = |at: &Position| all.iter().all(|it| it.history() == at.history() && it.seqno() <= at.seqno());
    seen().zip(&all).find(|(o, at)| o.member.name != me && covers(at)).map(|(o, _)| o.member.name.clone())
}

/// The histories that may be the cluster's: the one that is served, or else those that were served last.
pub fn present_histories<'a>(seen: impl Iterator<Item = &'a Observation> + Clone) -> Vec<Uuid> {
    if let Some(at) = seen.clone().filter(|o| serves(o)).find_map(|o| o.position.position()) {
        return vec![at.history()];
    }
    let served = |past: &Lineage| past.incarnations().iter().rfind(|it| it.restored.is_none()).map(|it| it.history);
    let pasts = seen.map(|o| &o.memory.lineage);
    match one_past(pasts.clone()) {
        Ok(past) => served(&past).into_iter().collect(),
        Err(_) => pasts.filter_map(served).collect(),
    }
}

/// A restore that has replaced the data of one member, and has not begun the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interrupted {
    /// That member.
    pub member: String,
    /// The backup's name.
    pub backup: String,
    /// Another member that has all that any member had before.
    pub has_all: Option<String>,
}

/// The restore that stands half-way. Its bootstrap would have added an incarnation.
pub fn interrupted(seen: &[&Observation]) -> Option<Interrupted> {
    let newest = seen.iter().filter_map(|o| o.memory.lineage.newest());
    let last = newest.max_by_key(|it| (it.number, it.restored.is_none()))?;
    let as_then = |o: &&Observation| {
        o.member.name == last.by || o.position.position().is_some_and(|at| last.gives_up.contains(&at))
    };
    let has_all = last.had_all.clone().filter(|_| seen.iter().all(as_then));
    Some(Interrupted { member: last.by.clone(), backup: last.restored.clone()?, has_all })
}

/// What of a member's data is not in the restored cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Discards {
    /// It has no more than what is restored.
    Nothing,
    /// The seqnos from the first to the second.
    Seqnos(u64, u64),
    /// All: it stands here, in another history.
    All(Position),
    /// It does not tell where it stands.
    Unknown,
}

/// What this member loses where the backup is restored, with logs up to seqno `replayed`.
pub fn discards(view: &MemberView, backup: &Backup, replayed: Option<u64>) -> Discards {
    let Some(seen) = view.seen() else { return Discards::Unknown };
    let Some(at) = seen.position.at_most() else {
        return if seen.disk.has_data() { Discards::Unknown } else { Discards::Nothing };
    };
    if at.history() != backup.position.history() {
        return Discards::All(at);
    }
    // The backup may be of a branch that a forced bootstrap left out.
    let common = match seen.memory.lineage.tail_of(backup.position, backup.incarnation, &seen.memory.lineage) {
        Tail::Has { parted_at, .. } => parted_at,
        Tail::None => replayed.unwrap_or(backup.position.seqno()),
    };
    if at.seqno() > common { Discards::Seqnos(common + 1, at.seqno()) } else { Discards::Nothing }
}
