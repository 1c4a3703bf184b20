//! What brings a cluster back that has no primary component, given what is seen: the same answer for the
//! members themselves, the errand, and whoever only asks. Cheapest first.

use super::bootstrap::{Evidence, Fence, NoProof, Proof, proof};
use super::maintenance::{Mode, may_start};
use super::member::Cluster;
use super::observation::{MemberView, Observation, Phase};
use super::primary::{AboutToFall, Primaries, Primary, primaries};
use super::restore::restorable;
use super::standing::Standing;

/// So many seconds Galera's view must have been the same before several live members count as left without
/// quorum: longer than `evs.inactive_timeout` (Q15), and Galera merges what can be merged within 10 s by itself.
/// A survivor alone has nobody to merge with.
pub const SETTLED_VIEW: u64 = 20;

/// What brings the cluster back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Recovery {
    /// All expected members are Synced in one primary component.
    Healthy(Primary),
    /// A primary component exists: nothing is bootstrapped.
    PrimaryExists {
        /// The component.
        primary: Primary,
        /// The members that are not Synced in it.
        out: Vec<String>,
    },
    /// Something is under way that ends by itself.
    UnderWay(UnderWay),
    /// This member may become primary, and the others join it.
    Begin(Proof),
    /// Not by itself: it would not be safe, or cannot be known to be safe.
    Refuse(NoProof),
}

/// What ends by itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnderWay {
    /// A primary component is about to lose its quorum.
    AboutToFall(AboutToFall),
    /// These report one primary component, and remember different incarnations: it is two by now, of which one has not
    /// noticed.
    Branches(Vec<String>),
    /// These restore their saved view together.
    Restore(Vec<String>),
    /// Members are busy.
    Busy(Vec<Busy>),
}

/// What a member is at, where that ends by itself within a bound.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Busy {
    /// Its position was not found, and is looked for again.
    LooksAgain(String, Standing),
    /// Its supervisor is at this.
    Works(String, String),
    /// Its server serves or served, and its SQL does not answer: it may be primary.
    Silent(String),
    /// It lost its quorum less than [`SETTLED_VIEW`] ago, and Galera may merge by itself.
    LostQuorum(String),
}

/// Decides. `views` has all expected members, the one that asks included.
pub fn recovery(cluster: &Cluster, views: &[MemberView]) -> Recovery {
    let seen = || views.iter().filter_map(MemberView::seen);
    match primaries(seen()) {
        Primaries::Split(sides) => {
            return Recovery::Refuse(NoProof::SplitBrain(sides.into_iter().map(|p| p.members).collect()));
        }
        Primaries::One(primary) => {
            if let Some(falls) = primary.about_to_fall(views, |name| cluster.member(name).is_some()) {
                return Recovery::UnderWay(UnderWay::AboutToFall(falls));
            }
            // Or in two, of which one has not noticed yet.
            if primary.changing && !primary.branches.is_empty() {
                return Recovery::UnderWay(UnderWay::Branches(primary.branches));
            }
            let names = views.iter().map(|v| &v.member.name);
            let out: Vec<String> = names.filter(|name| !primary.synced.contains(name)).cloned().collect();
            let whole = out.is_empty() && usize::try_from(primary.size).is_ok_and(|n| n == cluster.members.len());
            return if whole { Recovery::Healthy(primary) } else { Recovery::PrimaryExists { primary, out } };
        }
        Primaries::None => {}
    }
    if let Some(members) = restorable(views).filter(|members| !in_vain(views, members)) {
        return Recovery::UnderWay(UnderWay::Restore(members));
    }
    let alone = seen().filter(|o| o.lives_without_quorum()).count() == 1;
    let busy: Vec<Busy> = seen().filter_map(|o| busy(o, alone)).collect();
    if !busy.is_empty() {
        return Recovery::UnderWay(UnderWay::Busy(busy));
    }
    match proof(&Evidence::of(cluster, views, Fence::IfHeld)) {
        Ok(proof) => Recovery::Begin(proof),
        Err(no) => Recovery::Refuse(no),
    }
}

/// Whether the members of a saved view have been together without quorum for so long that Galera will not restore it:
/// an arbitrator was in that view too, say, and is another one by now.
fn in_vain(views: &[MemberView], members: &[String]) -> bool {
    let of = |name: &String| views.iter().find(|v| v.member.name == *name).and_then(MemberView::seen);
    members.iter().all(|name| {
        of(name).is_some_and(|o| {
            let seconds = o.supervisor.present().and_then(|s| s.view_seconds);
            o.lives_without_quorum() && seconds.is_some_and(|s| s >= SETTLED_VIEW)
        })
    })
}

/// What this member is at, where that ends by itself within a bound.
fn busy(of: &Observation, alone: bool) -> Option<Busy> {
    let supervisor = of.supervisor.present()?;
    let name = || of.member.name.clone();
    if of.looks_again_soon() {
        return Some(Busy::LooksAgain(name(), of.position.clone()));
    }
    match supervisor.phase {
        Phase::Recovering if of.looks_in_vain() => None,
        Phase::Preparing | Phase::Recovering | Phase::Starting | Phase::Stopping => {
            Some(Busy::Works(name(), supervisor.detail.clone()))
        }
        Phase::Serving if of.wsrep.is_none() => Some(Busy::Silent(name())),
        Phase::Serving if !alone && supervisor.view_seconds.is_none_or(|s| s < SETTLED_VIEW) => {
            Some(Busy::LostQuorum(name()))
        }
        Phase::Serving | Phase::Waiting | Phase::Held => None,
    }
}

/// The members that are on their way into an existing primary component: their supervisors run, nobody
/// holds them, and neither their data nor maintenance forbids their join.
pub fn joiners(cluster: &Cluster, views: &[MemberView]) -> Vec<String> {
    let Recovery::PrimaryExists { out, .. } = recovery(cluster, views) else { return Vec::new() };
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    let coming = |name: &String| {
        let seen = views.iter().find(|v| v.member.name == *name)?.seen()?;
        let supervisor = seen.supervisor.present()?;
        let starts = seen.process.is_some() || may_start(seen, &mode).is_ok();
        (supervisor.hold.is_none() && supervisor.refused.is_none() && starts).then_some(())
    };
    out.into_iter().filter(|name| coming(name).is_some()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::*;
    use crate::cluster::standing::Unknown;
    use crate::galera::wsrep::{ClusterStatus, LocalState};
    use crate::rows::every;

    fn word(recovery: Recovery) -> String {
        match recovery {
            Recovery::Healthy(_) => "healthy".into(),
            Recovery::PrimaryExists { out, .. } => {
                format!("primary, out: {}", out.join(" "))
            }
            Recovery::UnderWay(what) => format!("under way: {what}"),
            Recovery::Refuse(no) => no.to_string(),
            Recovery::Begin(proof) => format!("begin {} ({:?})", proof.member(), proof.way()),
        }
    }

    #[test]
    fn s1_s3_s11_s17_h6_h11_what_brings_a_cluster_back() {
        let three = |n| primary(n, 9, &[0, 1, 2]);
        let pair = |n| primary(n, 9, &[0, 1]);
        let in_vain = |n| down(n, 9).unfound_after(4).phase(Phase::Recovering);
        let looking = |n| down(n, 9).unknown(Unknown::NotLookedYet).phase(Phase::Recovering);
        let saved = |n| down(n, 9).saved(view(n, 6, &[0, 1]));
        let alive = |n, seconds| {
            let o = primary(n, 9, &[n]).state(ClusterStatus::NonPrimary, LocalState::Initialized);
            o.phase(Phase::Serving).view_for(seconds)
        };
        let two = |n, seconds| {
            let o = primary(n, 9, &[1, 2]).state(ClusterStatus::NonPrimary, LocalState::Initialized);
            o.phase(Phase::Serving).view_for(seconds)
        };
        let together = |seconds| -> Vec<MemberView> {
            let of = |n| {
                let o =
                    three(n).state(ClusterStatus::NonPrimary, LocalState::Initialized).saved(view(n, 6, &[0, 1, 2]));
                seen(o.phase(Phase::Serving).view_for(seconds))
            };
            vec![of(0), of(1), of(2)]
        };
        let rows = [
            (together(5), "under way: mysql/0, mysql/1, mysql/2 restore", "Galera merges the members of a view"),
            (together(20), "begin mysql/0 (Promote)", "and where it does not, nobody waits for ever"),
            (
                vec![seen(alive(0, 20).saved(view(0, 6, &[0, 1]))), seen(saved(1)), seen(down(2, 9))],
                "under way: mysql/0, mysql/1 restore",
                "one lives, and the other one comes back",
            ),
            (
                vec![
                    seen(alive(0, 20).saved(view(0, 6, &[0, 1]))),
                    seen(saved(1).with(|o| o.deaths.in_a_row = 3)),
                    seen(down(2, 9)),
                ],
                "begin mysql/0 (Promote)",
                "whoever dies at each start does not come back",
            ),
            ([0, 1, 2].map(|n| seen(primary(n, 9, &[0, 1, 2, 3]))).to_vec(), "primary, out", "a stranger is in it"),
            (vec![seen(three(0)), seen(three(1)), seen(three(2))], "healthy", "all well"),
            (vec![seen(pair(0)), seen(pair(1)), seen(down(2, 9))], "primary, out: mysql/2", "one is out"),
            (
                vec![
                    seen(three(0)),
                    seen(three(1)),
                    seen(primary(2, 12, &[2]).remembers(remembering(&[(1, 0), (9, 9)]))),
                ],
                "under way: mysql/0, mysql/1, mysql/2 report one",
                "u9: one was promoted apart a moment ago, and the others have not noticed",
            ),
            (
                vec![seen(pair(0)), seen(pair(1)), silent(2)],
                "primary, out: mysql/2",
                "one is not reachable: not our business",
            ),
            (vec![seen(down(0, 9)), seen(down(1, 11)), seen(down(2, 10))], "begin mysql/1 (Bootstrap)", "all down"),
            (
                vec![seen(saved(0)), seen(saved(1)), seen(down(2, 9))],
                "under way: mysql/0, mysql/1 restore",
                "the saved view needs no new incarnation, so it comes first",
            ),
            (
                vec![seen(saved(0)), seen(saved(1)), seen(down(2, 11))],
                "begin mysql/2 (Bootstrap)",
                "unless another member is ahead of all of that view",
            ),
            (
                vec![seen(running(0, 9)), seen(down(1, 8)), seen(down(2, 7))],
                "under way: mysql/0",
                "one waits before SQL",
            ),
            (
                vec![seen(looking(0)), seen(down(1, 8)), seen(down(2, 7))],
                "under way: mysql/0",
                "one is still recovering",
            ),
            (
                vec![seen(down(0, 9).unfound_after(3)), seen(down(1, 8)), seen(down(2, 7))],
                "under way: the position of mysql/0",
                "s5: what prevented it may be over in a moment",
            ),
            (
                vec![seen(in_vain(0)), seen(down(1, 8)), seen(down(2, 7))],
                "unknown position: mysql/0",
                "t1: it tries again what failed before, and nobody waits for that",
            ),
            (
                vec![seen(down(0, 9)), seen(two(1, 5)), seen(two(2, 5))],
                "under way: mysql/1 lost its quorum",
                "Galera may mend it by itself",
            ),
            (vec![seen(down(0, 9)), seen(two(1, 20)), seen(two(2, 20))], "begin mysql/1 (Promote)", "it did not"),
            (
                vec![seen(down(0, 9)), seen(down(1, 9)), seen(alive(2, 0))],
                "begin mysql/2 (Promote)",
                "nobody to merge with",
            ),
            (vec![seen(down(0, 9)), silent(1), seen(down(2, 9))], "PartialKnowledge", "one is not seen"),
            (
                vec![seen(down(0, 9)), seen(running(1, 3).phase(Phase::Serving)), seen(down(2, 9))],
                "under way: mariadbd of mysql/1 serves or served",
                "s9: a primary whose SQL is silent for a moment is not stopped",
            ),
            (vec![silent(0), silent(1), silent(2)], "PartialKnowledge", "nobody is seen: maybe it is us"),
            (
                vec![seen(down(0, 9).unknown(Unknown::NoPosition)), seen(down(1, 9)), seen(down(2, 9))],
                "unknown position",
                "cannot become known",
            ),
            (vec![seen(primary(0, 9, &[0])), seen(primary(1, 9, &[1])), seen(down(2, 9))], "SplitBrain", "two writers"),
        ];
        every(rows, |(views, expected, why)| {
            let found = word(recovery(&cluster(3), &views));
            assert!(found.contains(expected), "{why}: {found}");
        });
    }

    #[test]
    fn only_members_that_can_come_are_waited_for() {
        let pair = |n| primary(n, 9, &[0, 1]);
        let coming = |third: Observation| joiners(&cluster(3), &[seen(pair(0)), seen(pair(1)), seen(third)]);
        assert_eq!(coming(down(2, 9)), ["mysql/2"]);
        assert!(coming(down(2, 9).held()).is_empty());
        assert!(joiners(&cluster(3), &[seen(pair(0)), seen(pair(1)), silent(2)]).is_empty());
    }

    #[test]
    fn a_view_is_given_up_only_once_each_of_its_members_has_waited() {
        let of = |n| non_primary(n, 9, 3).saved(view(n, 6, &[0, 1, 2])).phase(Phase::Serving);
        every(0..3, |late| {
            let views = [0, 1, 2].map(|n| seen(of(n).view_for(if n == late { 5 } else { SETTLED_VIEW })));
            let found = recovery(&cluster(3), &views);
            assert!(matches!(found, Recovery::UnderWay(UnderWay::Restore(_))), "{late}: {found:?}");
        });
    }
}
