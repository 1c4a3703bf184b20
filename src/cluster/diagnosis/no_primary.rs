//! How a cluster is in which nobody who is seen is primary.
//!
//! What may be bootstrapped is asked of [`super::super::recovery`], as the members and the errand ask it, so
//! that this never advises what they would refuse.

use super::advice::{self, Advice, Automatic, Awaited, Never, Prevented, Step};
use super::cluster_rules::{Verdict, all};
use super::codes::ClusterCode;
use super::facts::{Life, Look, group_size, life};
use super::member_rules::{not_looked_yet, older_view};
use super::{ClusterFinding, Ground, Stops};
use crate::cluster::backup::going_back::interrupted;
use crate::cluster::bootstrap::{self, Evidence, Fence, NoProof, proof};
use crate::cluster::last_resort::last_resort;
use crate::cluster::observation::{MemberView, Observation, Phase};
use crate::cluster::recovery::{Recovery, recovery};
use crate::cluster::standing::{Provenance, Standing};
use crate::cluster::start::{AutoRecovery, person_decides};
use crate::galera::gvwstate::SavedView;
use crate::galera::position::OneHistory;

/// The others, as this member would see them.
fn others<'a>(look: &'a Look, me: &'a str) -> Vec<MemberView> {
    look.views.iter().filter(|v| v.member.name != me).cloned().collect()
}

/// What the members do by themselves, and what a person can do where they do not.
pub(super) fn way_out(look: &Look) -> Advice {
    let usual = advice::of(ClusterCode::AllDownCrashed);
    match recovery(look.cluster, look.views) {
        Recovery::UnderWay(what) => {
            Advice { automatic: Automatic::UnderWay(what), first: vec![Step::LookAgain], ..usual }
        }
        Recovery::Begin(proof) => {
            // It is that member's own configuration that counts, for it is the one to act.
            let leads = look.seen.iter().find(|o| o.member.name == proof.member());
            let auto = leads.and_then(|o| o.member.auto_recovery).unwrap_or(AutoRecovery::Provable);
            match person_decides(auto, look.views, &proof) {
                None => Advice {
                    first: vec![Step::WaitFor(Awaited::Bootstrap), Step::Errand(None)],
                    automatic: Automatic::Begins(proof),
                    ..usual
                },
                Some(why) => Advice {
                    first: vec![Step::Errand(Some(proof.member().to_owned()))],
                    prevented_by: Some(Prevented::Person(why)),
                    ..usual
                },
            }
        }
        Recovery::Refuse(no) => {
            let first = match &no {
                NoProof::NoSupervisor(names) => Step::Start(names.clone()),
                _ => Step::Unblock,
            };
            refused(look, Advice { first: vec![first], ..usual }, no)
        }
        Recovery::Healthy(_) | Recovery::PrimaryExists { .. } => Advice { first: vec![Step::LookAgain], ..usual },
    }
}

/// Nothing more is done by itself, and why; and what a person may decide all the same.
fn refused(look: &Look, usual: Advice, no: NoProof) -> Advice {
    let last_resort = last_resort(look.cluster, look.views, &no);
    Advice { last_resort, prevented_by: Some(Prevented::NoProof(no)), ..usual }
}

/// What the code asks for, and what the members do all the same, or what a person may decide.
fn with_way_out(look: &Look, verdict: Verdict) -> Verdict {
    let usual = advice::of(verdict.finding.code());
    verdict.advising(match recovery(look.cluster, look.views) {
        Recovery::UnderWay(what) => Advice { automatic: Automatic::UnderWay(what), ..usual },
        Recovery::Begin(_) => Advice { never: usual.never, ..way_out(look) },
        Recovery::Refuse(no) => refused(look, usual, no),
        Recovery::Healthy(_) | Recovery::PrimaryExists { .. } => usual,
    })
}

/// G1, Q17: only where the rule that lets the designated member begin says so.
pub(super) fn first_deploy(look: &Look) -> Option<Verdict> {
    look.nobody_primary().then_some(())?;
    let designated = look.views.iter().find(|v| v.member.bootstrap);
    let begins = designated.and_then(|view| {
        let proof = bootstrap::first_deploy(&view.member, view.seen()?, &others(look, &view.member.name)).ok()?;
        Some(Verdict::of(ClusterFinding::FirstDeploy(Some(proof.member().to_owned())), look.positions()))
    });
    let nobody = || {
        let empty = look.whole() && look.seen.iter().all(|o| o.position == Standing::Empty && o.process.is_none());
        (empty && designated.is_none()).then(|| {
            let usual = advice::of(ClusterCode::FirstDeploy);
            let advice = Advice { first: vec![Step::Designate], automatic: Automatic::Nothing, ..usual };
            Verdict::of(ClusterFinding::FirstDeploy(None), look.positions()).advising(advice)
        })
    };
    begins.or_else(nobody)
}

/// Members that live without quorum, while those who are not seen may have one. Counted in the newest
/// primary view that anybody saved; a member that only waits, down, is no minority but an old witness (G10).
pub(super) fn minority(look: &Look) -> Option<Verdict> {
    look.nobody_primary().then_some(())?;
    let expected = look.expected();
    // A component of all members has nobody outside it, whoever of their agents is seen.
    let cut_off = |o: &Observation| {
        let complete = group_size(o).is_some_and(|size| usize::try_from(size).is_ok_and(|size| size >= expected));
        matches!(life(o), Life::NonPrimary | Life::Wedged) && !complete
    };
    let alive = look.names(cut_off);
    let (missing, of) = outside(look);
    (!alive.is_empty() && !look.whole() && 2 * missing >= of).then(|| {
        let links = look.cut_links().into_iter().map(Ground::Cut).collect();
        let evidence = [look.why_unseen(), look.positions(), links].concat();
        with_way_out(look, Verdict::of(ClusterFinding::Minority { alive, missing, of }, evidence))
    })
}

/// How many members of the last primary view that anybody knows are not seen, and how many it has.
fn outside(look: &Look) -> (usize, usize) {
    let views = || look.seen.iter().filter_map(|o| o.disk.saved_view.present());
    match views().max_by_key(|v| v.seq) {
        Some(newest) => {
            let here = |uuid| views().any(|v: &SavedView| v.my_uuid.same_member(uuid));
            (newest.members.iter().filter(|uuid| !here(**uuid)).count(), newest.members.len())
        }
        None => (look.expected() - look.seen.len().min(look.expected()), look.expected()),
    }
}

/// G10, G11: whoever is not seen may be primary, or ahead.
pub(super) fn partial(look: &Look) -> Option<Verdict> {
    (look.nobody_primary() && !look.whole()).then(|| {
        let whole = |o: &&&Observation| {
            group_size(o).is_some_and(|size| usize::try_from(size).is_ok_and(|s| s == look.expected()))
        };
        let finding = ClusterFinding::Partial {
            seen: look.seen.len(),
            members: look.expected(),
            unseen: look.unseen_names(),
            connected: look.seen.iter().find(whole).map(|o| o.member.name.clone()),
        };
        with_way_out(look, Verdict::of(finding, [look.why_unseen(), look.positions()].concat()))
    })
}

/// G12: positions of different histories, or of one history that parted, are never compared.
pub(super) fn divergent(look: &Look) -> Option<Verdict> {
    (look.nobody_primary() && look.whole()).then_some(())?;
    let placed = look.seen.iter().filter_map(|o| Some((o.member.name.as_str(), o.position.position()?)));
    let histories = matches!(OneHistory::of(placed), Err(Some(_)));
    let parted = match proof(&Evidence::of(look.cluster, look.views, Fence::IfHeld)) {
        Err(NoProof::Diverged(how)) => Some(how),
        _ => None,
    };
    let last = look.names(|o| safe_at_the_end(look, o));
    let finding = match parted {
        _ if histories => ClusterFinding::Histories,
        Some(what) => ClusterFinding::Diverged(what),
        None if last.len() > 1 => ClusterFinding::LeftLast(last),
        None => return None,
    };
    let verdict = Verdict::of(finding, look.positions());
    Some(match interrupted(&look.seen) {
        Some(restore) => {
            let first = vec![Step::FinishRestore(restore.clone()), Step::UndoRestore(restore)];
            verdict.advising(Advice { first, ..advice::of(ClusterCode::DivergentHistories) })
        }
        None => with_way_out(look, verdict),
    })
}

/// Whether it says that it left last, and nobody is ahead of it.
fn safe_at_the_end(look: &Look, of: &Observation) -> bool {
    let positions = look.seen.iter().filter_map(|o| o.position.position());
    let furthest = positions.map(|p| p.seqno()).max();
    let safe = of.disk.grastate.present().is_some_and(|g| g.validly_safe());
    safe && of.process.is_none() && of.position.position().map(|p| p.seqno()) == furthest
}

/// All live, and Galera counts fewer in a component than there are.
pub(super) fn partitioned(look: &Look) -> Option<Verdict> {
    let alive = look.nobody_primary() && all(look, |l| matches!(l, Life::NonPrimary | Life::Wedged));
    let sizes: Vec<Option<u32>> = look.seen.iter().map(|o| group_size(o)).collect();
    let fewer = sizes.iter().flatten().any(|size| usize::try_from(*size).is_ok_and(|s| s < look.expected()));
    let links = look.cut_links();
    let untold = sizes.iter().any(Option::is_none) && !links.is_empty();
    (alive && (fewer || untold)).then(|| {
        let of = |(o, size): (&&Observation, &Option<u32>)| Some(Ground::ComponentOf(o.member.name.clone(), (*size)?));
        let counted = look.seen.iter().zip(&sizes).filter_map(of);
        let finding = ClusterFinding::Partitioned { members: look.expected(), cut: !links.is_empty() };
        Verdict::of(finding, counted.chain(links.into_iter().map(Ground::Cut)).collect())
    })
}

pub(super) fn no_position(look: &Look) -> Option<Verdict> {
    (look.nobody_primary() && look.whole()).then_some(())?;
    let unknown = look.names(|o| matches!(o.position, Standing::Unknown { .. }) && !not_looked_yet(o));
    // A bound may be enough to prove who is newest.
    let proven = matches!(recovery(look.cluster, look.views), Recovery::Begin(_));
    (!unknown.is_empty() && !proven)
        .then(|| with_way_out(look, Verdict::of(ClusterFinding::NoPosition(unknown), look.positions())))
}

/// Whether all are down, and what of their stops: clean, crashed.
fn stops(look: &Look) -> Option<(bool, bool)> {
    (look.nobody_primary() && all(look, |l| l == Life::Down)).then_some(())?;
    let clean = |o: &&Observation| matches!(o.position, Standing::At { from: Provenance::CleanStop, .. });
    let with_data = || look.seen.iter().copied().filter(|o| o.position != Standing::Empty);
    Some((with_data().any(|o| clean(&o)), with_data().any(|o| !clean(&o))))
}

fn all_down(look: &Look, stops: Stops) -> Verdict {
    Verdict::of(ClusterFinding::AllDown { members: look.expected(), stops }, look.positions()).advising(way_out(look))
}

pub(super) fn down_clean(look: &Look) -> Option<Verdict> {
    (stops(look)? == (true, false)).then(|| all_down(look, Stops::Clean))
}

pub(super) fn down_crashed(look: &Look) -> Option<Verdict> {
    (stops(look)? == (false, true)).then(|| all_down(look, Stops::Crashed))
}

pub(super) fn down_mixed(look: &Look) -> Option<Verdict> {
    let (clean, crashed) = stops(look)?;
    Some(all_down(look, if clean || crashed { Stops::Mixed } else { Stops::NoData }))
}

pub(super) fn runtime(look: &Look) -> Option<Verdict> {
    (look.nobody_primary() && all(look, |l| l == Life::NonPrimary)).then(|| {
        let found = Verdict::of(ClusterFinding::NoQuorum { members: look.expected() }, look.positions());
        found.advising(after(Awaited::Merge, way_out(look)))
    })
}

/// The same, where what is awaited does not come about.
fn after(awaited: Awaited, way: Advice) -> Advice {
    let rest = way.first.into_iter().filter(|step| !matches!(step, Step::WaitFor(_) | Step::LookAgain));
    Advice { first: std::iter::once(Step::WaitFor(awaited)).chain(rest).collect(), ..way }
}

/// K1: two days of this, once.
pub(super) fn wedged(look: &Look) -> Option<Verdict> {
    (look.nobody_primary() && all(look, |l| l == Life::Wedged)).then(|| {
        let finding = ClusterFinding::Wedged { members: look.expected() };
        Verdict::of(finding, wedge_evidence(look)).advising(wedge_action(look))
    })
}

fn wedge_evidence(look: &Look) -> Vec<Ground> {
    let of = |o: &&Observation| {
        let name = o.member.name.clone();
        o.log.iter().map(move |e| Ground::Log(name.clone(), e.text.clone())).collect::<Vec<_>>()
    };
    look.positions().into_iter().chain(look.seen.iter().flat_map(of)).collect()
}

/// What `galera-start` does about it by itself, and the cheapest way out where a person must do it.
fn wedge_action(look: &Look) -> Advice {
    let looked_after = look.seen.iter().all(|o| o.supervisor.present().is_some());
    let way = Advice { never: Never::Terminate, ..way_out(look) };
    match (looked_after, freeing(look)) {
        (true, _) => {
            let automatic = Automatic::StartsAnew(Box::new(way.automatic.clone()));
            after(Awaited::GivenUp, Advice { automatic, ..way })
        }
        (false, Some(stale)) => Advice { first: [vec![Step::Free(stale)], way.first].concat(), ..way },
        (false, None) => way,
    }
}

/// The members without which the others are exactly those of the view that they saved, and would be
/// primary at once.
fn freeing(look: &Look) -> Option<Vec<String>> {
    let stale = |o: &Observation| older_view(look, o);
    let rest: Vec<&SavedView> =
        look.seen.iter().filter(|o| !stale(o)).map(|o| o.disk.saved_view.present()).collect::<Option<_>>()?;
    let (newest, waiting) = (rest.first()?, look.seen.iter().all(|o| life(o) == Life::Wedged));
    let exactly = newest.members.len() == rest.len() && rest.iter().all(|view| view.same_view(newest));
    let names = look.names(stale);
    (waiting && exactly && !names.is_empty()).then_some(names)
}

pub(super) fn survivor(look: &Look) -> Option<Verdict> {
    let expected = look.nobody_primary() && all(look, |l| matches!(l, Life::NonPrimary | Life::Down));
    let alive = look.names(|o| life(o) == Life::NonPrimary);
    (expected && !alive.is_empty()).then(|| {
        let down = look.names(|o| life(o) == Life::Down);
        Verdict::of(ClusterFinding::Survivors { alive, down }, look.positions()).advising(way_out(look))
    })
}

pub(super) fn mixed(look: &Look) -> Option<Verdict> {
    let known = |l| matches!(l, Life::Wedged | Life::NonPrimary | Life::Down | Life::Starting | Life::Disconnected);
    let stuck = look.names(|o| matches!(life(o), Life::Wedged | Life::Disconnected));
    (look.nobody_primary() && all(look, known) && !stuck.is_empty())
        .then(|| Verdict::of(ClusterFinding::Stuck(stuck), wedge_evidence(look)).advising(wedge_action(look)))
}

/// A server that ends tells nothing any more; who brings the cluster back is found out once it has ended.
pub(super) fn stopping(look: &Look) -> Option<Verdict> {
    let stops = |o: &Observation| o.supervisor.present().is_some_and(|s| s.phase == Phase::Stopping);
    let who = look.names(stops);
    (look.nobody_primary() && look.whole() && !who.is_empty())
        .then(|| with_way_out(look, Verdict::of(ClusterFinding::Stopping(who), look.positions())))
}
