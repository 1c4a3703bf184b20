//! May the arbitrator vote now? It has no data, so it has no position: it never counts as a member that has
//! something, and only its vote matters. It joins a primary component that members made, and goes once it would
//! be all that is left of one.
//!
//! Measured with Galera 26.4: garbd that is left without members after a crash is non-primary, and is taken in
//! again by whatever group of its name is begun. After an orderly stop of all members it stays *primary*, alone;
//! the members then begin a group that never merges with it, and later neither of the two gives way. So it must
//! not outlive the last member that leaves.

use super::member::Cluster;
use super::observation::MemberView;
use super::primary::{AboutToFall, Primaries, Primary, primaries};
pub use crate::galera::garbd_log::Component;
use serde::{Deserialize, Serialize};

/// Galera takes a member that it hears back in within seconds; one that is still outside of a primary component
/// after this many is not heard, or is of the past, and starts anew.
const GRACE: u64 = 30;

/// A garbd that runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Running {
    /// The name of its group.
    pub group: String,
    /// The component that it is in; none before the first.
    pub component: Option<Component>,
    /// For how many seconds that has been so.
    pub seconds: u64,
    /// Whether its log says that all others in that component are still to receive their state.
    pub only_state: bool,
    /// The words by which its log says that it cannot go on.
    pub fatal: Option<String>,
    /// Whether Galera's port has a listener. Unlike its log, no stranger can feign that.
    pub listens: bool,
}

/// Why garbd is not started.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outside {
    /// There is no primary component: an arbitrator joins one, and never makes one.
    NoPrimary,
    /// There are two.
    SplitBrain,
    /// The one that there is is about to fall.
    AboutToFall(AboutToFall),
    /// None of these is Synced in it yet.
    NoneSynced(Vec<String>),
}

/// Why garbd goes on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Inside {
    /// It votes in a primary component with members.
    Votes,
    /// It is on its way into the primary component of these.
    OnItsWay(Vec<String>),
    /// It has no quorum, and waits for members as they wait for it.
    Waits,
}

/// Why garbd is stopped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Gone {
    /// All members have left; alone it would be a primary component that nobody can join.
    Alone,
    /// The members are in another group.
    OtherGroup {
        /// The group that it is in.
        own: String,
        /// Who is primary.
        members: Vec<String>,
        /// Their group.
        theirs: String,
    },
    /// It has been outside of the primary component of these for so many seconds.
    Outside(Vec<String>, u64),
    /// It has said by these words that it cannot go on, and has closed its port; but it lives.
    Failed(String),
    /// It says that it votes, and these, who are all members, count no arbitrator.
    NotCounted(Vec<String>),
    /// It has no quorum, and no member lives: those that restore their view wait for exactly its members, and it is
    /// none of them.
    NobodyLives,
}

/// What is to be done, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Arbitration {
    /// garbd does not run, and is not started.
    StayOut(Outside),
    /// It is started into this group.
    Join {
        /// The group's name.
        group: String,
        /// Whose primary component it joins.
        members: Vec<String>,
    },
    /// It goes on.
    Keep(Inside),
    /// It is stopped; [`leaves_silently`] says how.
    Leave(Gone),
}

/// Why garbd is killed, and does not tell its group that it goes. Its vote counts against the others then.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Silence {
    /// Nobody is there to be told, and members may restore their view at any moment: they would believe it.
    NobodyLives,
    /// Joiners that it left in order would keep the quorum without any state, and take that of whoever reaches them.
    OnlyJoiners,
    /// It has no group any more, and fills the disk with its log.
    Failed,
}

/// Whether it leaves without a word; `gone` is none where it is told to stop. Beside a member with its state it leaves
/// in order: that one does not count on it when it stops too ([`super::leave::withdraws_first`]).
pub fn leaves_silently(garbd: &Running, gone: Option<&Gone>) -> Option<Silence> {
    match gone {
        Some(Gone::NobodyLives) => Some(Silence::NobodyLives),
        Some(Gone::Failed(_)) => Some(Silence::Failed),
        _ => garbd.only_state.then_some(Silence::OnlyJoiners),
    }
}

/// Decides, from what the members' agents say and what garbd itself says.
pub fn arbitrate(cluster: &Cluster, views: &[MemberView], own: Option<&Running>) -> Arbitration {
    let found = primaries(views.iter().filter_map(MemberView::seen));
    match own {
        None => outside(cluster, views, &found),
        Some(garbd) => inside(cluster, views, &found, garbd),
    }
}

/// Whoever it does not know of gives it no reason to vote.
fn falls(primary: &Primary, views: &[MemberView]) -> Option<AboutToFall> {
    primary.about_to_fall(views, |_| true)
}

fn outside(cluster: &Cluster, views: &[MemberView], found: &Primaries) -> Arbitration {
    let primary = match found {
        Primaries::One(primary) => primary,
        Primaries::None => return Arbitration::StayOut(Outside::NoPrimary),
        Primaries::Split(_) => return Arbitration::StayOut(Outside::SplitBrain),
    };
    match falls(primary, views) {
        Some(falls) => Arbitration::StayOut(Outside::AboutToFall(falls)),
        None if primary.synced.is_empty() => Arbitration::StayOut(Outside::NoneSynced(primary.members.clone())),
        None => Arbitration::Join { group: group(cluster, views, primary), members: primary.members.clone() },
    }
}

fn inside(cluster: &Cluster, views: &[MemberView], found: &Primaries, garbd: &Running) -> Arbitration {
    if let (Some(said), false) = (&garbd.fatal, garbd.listens) {
        return Arbitration::Leave(Gone::Failed(said.clone()));
    }
    let component = garbd.component;
    if component.is_some_and(Component::votes) {
        // One that hangs writes nothing more. Where no member counts it, none has a quorum by it.
        if let Primaries::One(primary) = found
            && (primary.synced.len(), primary.arbitrators) == (cluster.members.len(), 0)
            && garbd.seconds >= GRACE
        {
            return Arbitration::Leave(Gone::NotCounted(primary.members.clone()));
        }
        // Whoever it votes with may serve clients, seen from here or not: its going could cost them the quorum.
        return Arbitration::Keep(Inside::Votes);
    }
    if component.is_some_and(|c| c.primary) {
        return Arbitration::Leave(Gone::Alone);
    }
    // One that ran before, and whose log was rotated since: where the members count all arbitrators, it is one of
    // those.
    if let (None, Primaries::One(primary)) = (component, found)
        && primary.arbitrators as usize >= cluster.arbitrators.len().max(1)
        && group(cluster, views, primary) == garbd.group
    {
        return Arbitration::Keep(Inside::Votes);
    }
    match found {
        Primaries::One(primary) if group(cluster, views, primary) != garbd.group => {
            Arbitration::Leave(Gone::OtherGroup {
                own: garbd.group.clone(),
                members: primary.members.clone(),
                theirs: group(cluster, views, primary),
            })
        }
        Primaries::One(primary) if garbd.seconds >= GRACE && falls(primary, views).is_none() => {
            Arbitration::Leave(Gone::Outside(primary.members.clone(), garbd.seconds))
        }
        Primaries::One(primary) => Arbitration::Keep(Inside::OnItsWay(primary.members.clone())),
        Primaries::None if component.is_some() && nobody_lives(views) => Arbitration::Leave(Gone::NobodyLives),
        Primaries::None | Primaries::Split(_) => Arbitration::Keep(Inside::Waits),
    }
}

fn nobody_lives(views: &[MemberView]) -> bool {
    views.iter().all(|view| view.seen().is_some_and(|o| !o.lives()))
}

/// The name of the group that this component is: as its servers were started, which is the truth also where a
/// lineage is behind. A forced bootstrap gives the group a name of its own.
fn group(cluster: &Cluster, views: &[MemberView], of: &Primary) -> String {
    let started = views.iter().filter_map(MemberView::seen).filter(|o| of.members.contains(&o.member.name));
    let given = started.filter_map(|o| o.process.as_ref()).find_map(|p| p.group.clone());
    given.or_else(|| of.lineage.group().map(str::to_owned)).unwrap_or_else(|| cluster.name.clone())
}

/// What an arbitrator's agent says.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArbitratorSeen {
    /// Its instance name.
    pub name: String,
    /// Its instance id.
    pub id: String,
    /// The component that garbd is in; none where it does not run, or has not found one yet.
    pub component: Option<Component>,
    /// The name of its group, where garbd runs.
    pub group: Option<String>,
    /// What it does, and why.
    pub detail: String,
}

/// What came of asking an expected arbitrator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ArbitratorWord {
    /// The arbitrator.
    pub name: String,
    /// What it said.
    pub seen: Option<ArbitratorSeen>,
    /// Why there is no answer.
    pub why_unseen: Option<String>,
}

impl ArbitratorWord {
    /// Whether it says that it votes with members in a primary component.
    pub fn votes(&self) -> bool {
        self.seen.as_ref().and_then(|s| s.component).is_some_and(Component::votes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::*;
    use crate::rows::every;

    fn run(primary: bool, voters: u32, seconds: u64) -> Running {
        Running {
            group: "galera".into(),
            component: Some(Component { primary, voters }),
            seconds,
            only_state: false,
            fatal: None,
            listens: true,
        }
    }

    #[test]
    fn t2_it_leaves_in_order_unless_that_misleads_who_stays() {
        let only = Running { only_state: true, ..run(true, 2, 9) };
        let rows = [
            (run(true, 3, 9), None, None),
            (only, None, Some(Silence::OnlyJoiners)),
            (run(true, 1, 9), Some(Gone::Alone), None),
            (run(true, 3, 9), Some(Gone::Failed("-77".into())), Some(Silence::Failed)),
            (run(false, 1, 9), Some(Gone::NobodyLives), Some(Silence::NobodyLives)),
        ];
        every(rows, |(garbd, gone, expected)| assert_eq!(leaves_silently(&garbd, gone.as_ref()), expected));
    }

    #[test]
    fn q13_h11_h12_when_an_arbitrator_votes() {
        let pair = |n| seen(primary(n, 9, &[0, 1]));
        let counting = |n| seen(with_a_vote(primary(n, 9, &[0, 1])));
        let failed = |listens| Running { fatal: Some("-77".into()), listens, ..run(true, 3, 9) };
        let apart = |n| {
            seen(primary(n, 9, &[0, 1]).with(|o| {
                o.process = running(n, 9).process;
                o.process.as_mut().unwrap().group = Some("galera~abc123".into());
            }))
        };
        let joining = seen(
            primary(0, 9, &[0])
                .state(crate::galera::wsrep::ClusterStatus::Primary, crate::galera::wsrep::LocalState::Joining),
        );
        let quorumless = || {
            let state = crate::galera::wsrep::LocalState::Initialized;
            primary(0, 9, &[0]).state(crate::galera::wsrep::ClusterStatus::NonPrimary, state)
        };
        let both_down = || vec![seen(down(0, 9)), seen(down(1, 9))];
        let none = || vec![silent(0), silent(1)];
        let falling = || vec![seen(primary(0, 9, &[0, 1])), seen(down(1, 9))];
        let split = || vec![seen(primary(0, 9, &[0])), seen(primary(1, 9, &[1]))];
        let rows = [
            (vec![pair(0), pair(1)], None, "join mysql/0, mysql/1 in group galera", "the usual"),
            (vec![pair(0), silent(1)], None, "join mysql/0 in group galera", "one is seen, and it counts two"),
            (vec![apart(0), apart(1)], None, "in group galera~abc123", "a forced bootstrap gave the group a name"),
            (both_down(), None, "never makes one", "all are down: it is no reason to begin anything"),
            (none(), None, "never makes one", "nobody is seen"),
            (falling(), None, "its quorum is lost once Galera notices", "the component is gone already"),
            (vec![joining, seen(down(1, 9))], None, "no member of the primary component is Synced", "not settled"),
            (split(), None, "a person must choose", "two writers"),
            (vec![pair(0), pair(1)], Some(run(true, 3, 9)), "go on: it votes", "the usual"),
            (none(), Some(run(true, 2, 900)), "go on: it votes", "s1: that we see no agent takes nobody's quorum away"),
            (split(), Some(run(true, 2, 900)), "go on: it votes", "a person chooses"),
            (vec![counting(0), counting(1)], Some(run(true, 3, 900)), "go on: it votes", "they count it"),
            (vec![pair(0), pair(1)], Some(run(true, 3, 30)), "count no arbitrator", "it hangs"),
            (none(), Some(failed(false)), "has failed", "seed 41090"),
            (none(), Some(failed(true)), "go on: it votes", "a stranger's words in its log"),
            (vec![apart(0), silent(1)], Some(run(true, 2, 900)), "go on: it votes", "mysql/1 may serve with it"),
            (both_down(), Some(run(true, 1, 0)), "leave: all members have left", "alone, and primary: measured"),
            (none(), Some(run(true, 1, 0)), "leave: all members have left", "its own word is enough"),
            (
                both_down(),
                Some(run(false, 1, 0)),
                "leave: it has no quorum, and no member lives",
                "T2: it is in their way",
            ),
            (none(), Some(run(false, 1, 900)), "go on: it has no quorum", "cut off: it merges when healed"),
            (
                vec![seen(quorumless()), seen(down(1, 9))],
                Some(run(false, 2, 900)),
                "go on: it has no quorum",
                "its vote may bring that one back",
            ),
            (vec![pair(0), pair(1)], Some(run(false, 1, 5)), "on its way", "Galera takes it in by itself"),
            (vec![pair(0), pair(1)], Some(run(false, 1, 30)), "restarts", "and if not, it starts anew"),
            (falling(), Some(run(false, 1, 30)), "on its way", "into what is gone already: no hurry"),
            (vec![apart(0), apart(1)], Some(run(false, 1, 0)), "leave: its group is galera", "the group has changed"),
            (
                vec![pair(0), pair(1)],
                Some(Running { component: None, ..run(false, 0, 40) }),
                "restarts",
                "it never found anybody",
            ),
            (
                vec![counting(0), counting(1)],
                Some(Running { component: None, ..run(false, 0, 40) }),
                "go on: it votes",
                "its log was rotated, and the members count it",
            ),
        ];
        every(rows, |(views, own, expected, why)| {
            let found = arbitrate(&cluster(2), &views, own.as_ref()).to_string();
            assert!(found.contains(expected), "{why}: {found}");
        });
    }

    /// Galera lists an empty address for garbd, and counts it.
    fn with_a_vote(o: crate::cluster::observation::Observation) -> crate::cluster::observation::Observation {
        o.wsrep(|w| {
            w.incoming_addresses.push(',');
            w.cluster_size += 1;
        })
        .of(2)
    }

    #[test]
    fn q3_q13_its_vote_counts_and_it_is_no_member() {
        use crate::cluster::recovery::{Recovery, recovery};
        let both = cluster(2);
        let pair = |n| seen(with_a_vote(primary(n, 9, &[0, 1])));
        let Primaries::One(found) = primaries([pair(0), pair(1)].iter().filter_map(MemberView::seen)) else {
            panic!("one component");
        };
        assert_eq!((found.size, found.arbitrators), (2, 1));
        assert!(matches!(recovery(&both, &[pair(0), pair(1)]), Recovery::Healthy(_)));
        // Measured: without its vote, the member that died was told to wait for a loss of quorum that never came.
        let one_left = seen(with_a_vote(primary(0, 9, &[0])));
        let left = recovery(&both, &[one_left, seen(down_of(2, 1, 9))]);
        assert!(matches!(left, Recovery::PrimaryExists { .. }), "{left:?}");
        let dying = seen(primary(0, 9, &[0, 1]).of(2));
        assert!(matches!(recovery(&both, &[dying, seen(down_of(2, 1, 9))]), Recovery::UnderWay(_)));
    }

    #[test]
    fn g7_g10_an_arbitrator_that_votes_proves_a_primary_component_only_among_those_not_seen() {
        use crate::cluster::bootstrap::{Evidence, Fence, NoProof, proof};
        let word = |primary, voters| ArbitratorWord {
            name: "arbitrator/0".into(),
            seen: Some(ArbitratorSeen {
                name: "arbitrator/0".into(),
                id: "a".into(),
                component: Some(Component { primary, voters }),
                group: Some("galera".into()),
                detail: String::new(),
            }),
            why_unseen: None,
        };
        let told = |n, by: ArbitratorWord| seen(down_of(2, n, 9).with(|o| o.arbitrators.push(by)));
        let found = |views: &[MemberView]| {
            proof(&Evidence::of(&cluster(2), views, Fence::IfHeld)).map(|proof| proof.member().to_owned())
        };
        assert!(matches!(found(&[told(0, word(true, 2)), silent(1)]), Err(NoProof::PrimaryExists(_))), "mysql/1 lives");
        assert!(matches!(found(&[told(0, word(true, 1)), silent(1)]), Err(NoProof::NotSeen(_))), "it is alone");
        assert!(matches!(found(&[told(0, word(false, 2)), silent(1)]), Err(NoProof::NotSeen(_))), "no quorum");
        // It notices a death some seconds late, and a liar must not keep a cluster down for ever.
        assert_eq!(found(&[told(0, word(true, 3)), told(1, word(true, 3))]).unwrap(), "mysql/0");
    }
}
