//! How the cluster is: the first rule that fits is the diagnosis.

use std::collections::BTreeSet;

use super::advice::{self, Advice, Automatic};
use super::codes::{ClusterCode, Confidence};
use super::facts::{self, Life, Look, age, disk_fault, life, usable};
use super::{ClusterFinding, Differing, Ground, MemberCode, Perhaps, Stalled, no_primary as none};
use crate::cluster::hold::COMPATIBLE;
use crate::cluster::observation::{Observation, Phase, PortAnswer, Sight, StartMode};
use crate::cluster::primary::Primaries;
use crate::galera::wsrep::LocalState;

/// What a rule found.
pub(super) struct Verdict {
    pub(super) finding: ClusterFinding,
    /// Where the situation tells it more exactly than the code.
    pub(super) advice: Option<Advice>,
    pub(super) evidence: Vec<Ground>,
    /// Where it is not as sure as who is seen.
    pub(super) confidence: Option<Confidence>,
}

impl Verdict {
    pub(super) fn of(finding: ClusterFinding, evidence: Vec<Ground>) -> Verdict {
        Verdict { finding, advice: None, evidence, confidence: None }
    }

    pub(super) fn advising(self, advice: Advice) -> Verdict {
        Verdict { advice: Some(advice), ..self }
    }
}

type Rule = fn(&Look) -> Option<Verdict>;

/// In this order. What may be concluded from a part comes before what needs all members to be seen.
const RULES: [Rule; 26] = [
    blind,
    mismatch,
    split,
    nil_history,
    healthy,
    bootstrapping,
    recovering,
    no_usable,
    stalled,
    only_agents,
    one_left,
    degraded,
    // From here on nobody who is seen is primary.
    none::first_deploy,
    none::minority,
    none::partial,
    // From here on everybody is seen.
    none::divergent,
    none::partitioned,
    none::no_position,
    none::down_clean,
    none::down_crashed,
    none::down_mixed,
    none::runtime,
    none::wedged,
    none::survivor,
    none::mixed,
    none::stopping,
];

pub(super) fn first_match(look: &Look) -> Verdict {
    RULES.iter().find_map(|rule| rule(look)).unwrap_or_else(|| {
        let members = look.members.iter().map(|m| Ground::Unwell(Box::new(m.clone()))).collect();
        // The members act on their rules also where no code fits, and the class says so.
        let Advice { automatic, prevented_by, .. } = none::way_out(look);
        let advice = Advice { automatic, prevented_by, ..advice::of(ClusterCode::Unknown) };
        Verdict {
            confidence: Some(Confidence::Unknown),
            ..Verdict::of(ClusterFinding::Unknown, members).advising(advice)
        }
    })
}

/// S1, S11: nobody is seen. Our own fault is the first thing to think of.
fn blind(look: &Look) -> Option<Verdict> {
    look.seen.is_empty().then_some(())?;
    let zones: BTreeSet<&str> = look.cluster.members.iter().filter_map(|m| m.az.as_deref()).collect();
    let perhaps = if look.views.iter().all(|v| matches!(v.sight, Sight::Unusable(_) | Sight::Another(_))) {
        Perhaps::Credentials
    } else if look.views.iter().all(|v| v.sight == Sight::Refused) {
        Perhaps::NoAgents
    } else if zones.len() == 1 && look.expected() > 1 {
        Perhaps::OneZone
    } else {
        Perhaps::Anything
    };
    let listening = look.views.iter().filter(|v| v.galera_port == Some(PortAnswer::Open));
    let listening: Vec<Ground> = listening.map(|v| Ground::Listens(v.member.name.clone())).collect();
    // Their VMs were asked, and said so.
    let stopped = listening.is_empty() && perhaps == Perhaps::NoAgents;
    let finding = ClusterFinding::Blind { members: look.expected(), perhaps };
    let found = Verdict::of(finding, [look.why_unseen(), listening].concat());
    Some(if stopped { found.advising(advice::start_the_jobs()) } else { found })
}

/// Members that expect other members than this configuration does, or another cluster.
pub(super) fn differing(look: &Look) -> Vec<Differing> {
    let expected: BTreeSet<&str> = look.cluster.members.iter().map(|m| m.name.as_str()).collect();
    let differ = look.seen.iter().filter(|o| {
        let theirs: BTreeSet<&str> = o.member.expects.iter().map(String::as_str).collect();
        theirs != expected || o.member.cluster != look.cluster.name
    });
    differ
        .map(|o| Differing {
            member: o.member.name.clone(),
            cluster: o.member.cluster.clone(),
            expects: o.member.expects.clone(),
        })
        .collect()
}

fn mismatch(look: &Look) -> Option<Verdict> {
    let impostors = look.unseen.iter().filter(|v| matches!(v.sight, Sight::Another(_)));
    let impostors = impostors.filter_map(|v| Some(Ground::Unseen(v.member.name.clone(), v.why_unseen()?)));
    let evidence: Vec<Ground> = differing(look).into_iter().map(Ground::Differs).chain(impostors).collect();
    (look.nobody_primary() && !evidence.is_empty()).then(|| Verdict::of(ClusterFinding::ConfigDiffers, evidence))
}

/// Two writers. The same history on both proves nothing; memberships without a common member do.
fn split(look: &Look) -> Option<Verdict> {
    let Primaries::Split(sides) = &look.primaries else { return None };
    let names = sides.iter().map(|side| side.members.clone()).collect();
    let evidence = sides.iter().map(|side| Ground::Component(Box::new(side.clone()))).collect();
    Some(Verdict::of(ClusterFinding::SplitBrain(names), evidence))
}

fn nil_history(look: &Look) -> Option<Verdict> {
    look.primary()?;
    let nil = look.primary_members().all(|(_, w)| w.cluster_state_uuid.is_none());
    nil.then(|| Verdict::of(ClusterFinding::NilHistory, look.positions()))
}

fn healthy(look: &Look) -> Option<Verdict> {
    let primary = look.primary()?;
    let members = look.expected();
    let counted = usize::try_from(primary.size).is_ok_and(|size| size == members);
    let well = look.unwell().next().is_none();
    (counted && well && primary.synced.len() == members).then(|| {
        let found = |evidence| Verdict::of(ClusterFinding::Healthy { members }, evidence);
        match look.views_disagree() {
            views if views.is_empty() => found(look.positions()),
            // Seen at different moments, of which none may have been like this.
            views => Verdict { confidence: Some(Confidence::OneWitness), ..found(views) },
        }
    })
}

fn bootstrapping(look: &Look) -> Option<Verdict> {
    /// Longer than an ordinary recovery of InnoDB; then it is judged like any other start.
    const LONGEST: u64 = 600;
    let begins = |o: &&&Observation| {
        let new = o.process.as_ref().is_some_and(|p| p.new_cluster);
        // The argument stays. One that gives its state, hangs or has lost its quorum has served before.
        let on_its_way = match life(o) {
            Life::Starting | Life::Wedged => true,
            Life::Primary => {
                !o.wsrep.as_ref().is_some_and(|w| matches!(w.local_state, LocalState::Synced | LocalState::Donor))
            }
            _ => false,
        };
        new && on_its_way && age(o).is_none_or(|seconds| seconds < LONGEST)
    };
    let who = look.seen.iter().find(begins)?;
    let finding = ClusterFinding::Bootstrapping(who.member.name.clone());
    Some(Verdict::of(finding, vec![Ground::NewCluster(who.position.clone())]))
}

/// Somebody is at it: an order, or members that restore their view together and still have time.
fn recovering(look: &Look) -> Option<Verdict> {
    let held = look.seen.iter().filter_map(|o| Some((o, o.supervisor.present()?.hold.as_ref()?)));
    let longest = held.clone().map(|(_, hold)| hold.seconds).max();
    if let Some(longest) = longest {
        let compatible = held.clone().all(|(_, hold)| hold.order == COMPATIBLE);
        let holds = held.map(|(o, hold)| Ground::Held(o.member.name.clone(), hold.clone())).collect();
        let usual = advice::of(ClusterCode::RecoveryInProgress);
        let advice = Advice { automatic: Automatic::HoldsEnd(longest), ..usual };
        return Some(Verdict::of(ClusterFinding::Held { compatible }, holds).advising(advice));
    }
    look.nobody_primary().then_some(())?;
    let coming = |o: &Observation| {
        let supervisor = o.supervisor.present();
        let restores = supervisor.and_then(|s| s.child.as_ref()).is_some_and(|c| c.mode == StartMode::RestoreView);
        let looks = supervisor.is_some_and(|s| s.phase == Phase::Recovering) || o.looks_again_soon();
        let starts = life(o) == Life::Starting && (restores || (o.ports.galera && age(o).is_some()));
        (looks || starts || life(o) == Life::Recovering) && !o.looks_in_vain()
    };
    let who = look.names(coming);
    (!who.is_empty()).then(|| {
        let details =
            look.seen.iter().filter(|o| coming(o)).filter_map(|o| {
                Some(Ground::Supervisor(o.member.name.clone(), o.supervisor.present()?.detail.clone()))
            });
        Verdict::of(ClusterFinding::OnTheWay(who), details.collect())
    })
}

/// The members that are not well, each with why.
fn unwell(look: &Look) -> Vec<Ground> {
    look.unwell().map(|m| Ground::Unwell(Box::new(m.clone()))).collect()
}

fn no_usable(look: &Look) -> Option<Verdict> {
    let primary = look.primary()?;
    // A member that is not seen may be the one that serves.
    let all_seen = usize::try_from(primary.size).is_ok_and(|size| size <= primary.members.len());
    let none = !look.primary_members().any(|(_, wsrep)| usable(wsrep));
    (all_seen && none).then(|| Verdict::of(ClusterFinding::NoneUsable(primary.members.clone()), unwell(look)))
}

/// S2, S14: alive is not available. One look shows a pause at this moment; whether it is one most of the
/// time takes two, so this is one witness's word. A disk that takes no write is no moment.
fn stalled(look: &Look) -> Option<Verdict> {
    look.primary()?;
    let counts = |o: &Observation| matches!(life(o), Life::Primary | Life::Mute);
    let full = look.names(|o| counts(o) && disk_fault(o).is_some());
    let paused = look.primary_members().any(|(_, w)| w.flow_control_active);
    let mut pacer = look.coded(|code| code == MemberCode::FlowControlCulprit);
    let hung = look.coded(|code| code == MemberCode::SqlHung);
    let blocked = |o: &Observation| o.stalled.is_some();
    pacer.extend(look.names(|o| blocked(o) && o.wsrep.as_ref().is_some_and(|w| w.flow_control_requested)));
    let nowhere = look.primary_members().any(|(o, _)| blocked(o))
        && look.primary_members().filter(|(_, w)| w.local_state == LocalState::Synced).all(|(o, _)| blocked(o));
    let (why, sure) = match (full.is_empty(), paused, pacer.is_empty(), hung.is_empty()) {
        (true, ..) if nowhere => (Stalled::Everywhere(look.names(blocked)), true),
        (false, ..) => (Stalled::DiskFull(full), true),
        (_, true, false, _) => (Stalled::WaitFor(pacer), false),
        (_, true, _, false) => (Stalled::Hung(hung), false),
        (_, true, ..) => (Stalled::Unclear, false),
        _ => return None,
    };
    let found = Verdict::of(ClusterFinding::WritesStalled(why), unwell(look));
    Some(Verdict { confidence: (!sure).then_some(Confidence::OneWitness), ..found })
}

/// S8: the members are happy; it is only we who do not see some of them.
fn only_agents(look: &Look) -> Option<Verdict> {
    let primary = look.primary()?;
    let members = look.expected();
    let complete = usize::try_from(primary.size).is_ok_and(|size| size == members);
    let silent = look.unseen_names();
    let well = look.unwell().all(|m| silent.contains(&m.name));
    let counted = look.unseen.iter().all(|v| look.primary_counts(v));
    (complete && well && counted && !silent.is_empty())
        .then(|| Verdict::of(ClusterFinding::OnlyAgents { members, silent }, look.why_unseen()))
}

fn one_left(look: &Look) -> Option<Verdict> {
    let primary = look.primary().filter(|p| p.size == 1 && look.expected() > 1)?;
    let found = Verdict::of(ClusterFinding::OneLeft(primary.members.clone()), unwell(look));
    Some(found.advising(of_members(look, ClusterCode::DegradedToOne)))
}

/// What each member that is not well asks for, and what it does by itself.
fn of_members(look: &Look, code: ClusterCode) -> Advice {
    let usual = advice::of(code);
    let (stay, join): (Vec<_>, Vec<_>) = look.unwell().partition(|m| advice::stays(m.code));
    let names = |of: Vec<&super::MemberDiagnosis>| of.into_iter().map(|m| m.name.clone()).collect();
    // Of whoever is not seen it is not known whether it joins by itself, where a person left something out.
    let begun = look.primary().and_then(|primary| primary.lineage.newest()).filter(|i| !i.left_out.is_empty());
    let left_out = begun.filter(|_| !look.unseen.is_empty()).map(|i| (i.by.clone(), i.left_out.clone()));
    let automatic = Automatic::Joins { stay: names(stay), join: names(join), left_out };
    match advice::each(look.unwell()) {
        asked if asked.is_empty() => usual,
        // A backup holds them: nobody has to join.
        first if look.unwell().all(|m| m.code == MemberCode::Donor) => {
            Advice { automatic: Automatic::Usual(ClusterCode::PrimaryNoUsableMember), first, ..usual }
        }
        first => Advice { automatic, first, ..usual },
    }
}

fn degraded(look: &Look) -> Option<Verdict> {
    let finding = ClusterFinding::Degraded {
        size: look.primary()?.size,
        members: look.expected(),
        lags: look.lags(),
        unwell: look.unwell().map(|m| m.name.clone()).collect(),
    };
    let evidence = unwell(look).into_iter().chain(look.cut_links().into_iter().map(Ground::Cut));
    Some(Verdict::of(finding, evidence.collect()).advising(of_members(look, ClusterCode::Degraded)))
}

/// Whether all that are seen are at this.
pub(super) fn all(look: &Look, wanted: impl Fn(Life) -> bool) -> bool {
    look.whole() && look.seen.iter().all(|o| wanted(facts::life(o)))
}
