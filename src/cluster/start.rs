//! How should this member start? Puts together the three answers: join, restore, bootstrap.

use serde::{Deserialize, Serialize};

use super::bootstrap::{NoProof, Proof, first_deploy};
use super::donors::all_later;
use super::join::{MayJoin, MayNotJoin, may_join};
use super::lineage::Lineage;
use super::maintenance::{Act, KeptFrom, all_lifted, keeps_from, lifted};
use super::member::{Cluster, Member};
use super::memory::Announced;
use super::observation::{MemberView, Observation};
use super::primary::{AboutToFall, Primaries, Primary, primaries};
use super::recovery::{Recovery, UnderWay, recovery};
use super::restore::{NotRestored, Restore, may_restore};
use super::standing::Standing;
use crate::galera::position::Position;
use crate::galera::series::Series;

/// What a stopped member should do now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Start {
    /// Join the primary component.
    Join {
        /// Why that discards nothing.
        because: MayJoin,
        /// Who is in the component.
        members: Vec<String>,
        /// Its lineage, to be remembered with the join.
        lineage: Lineage,
        /// Where this member stands.
        position: Option<Position>,
    },
    /// Be primary together with the member that begins, by the order that holds both.
    Enter(Box<Announced>),
    /// Start with the saved view, together with the members named.
    Restore {
        /// The members of the view.
        members: Vec<String>,
        /// Whether Galera is given new names for them.
        renamed: bool,
    },
    /// Begin the very first cluster.
    FirstDeploy(Proof),
    /// Bring the cluster back from here: hold the others, look again, and begin.
    Recover(Proof),
    /// Wait, and for what.
    Wait(Wait),
    /// Do not join yet; that ends by itself.
    NotYet(MayNotJoin),
    /// Do not join; a person must decide.
    Refuse(MayNotJoin),
}

impl Start {
    /// Whether it starts nothing.
    pub fn stands(&self) -> bool {
        matches!(self, Start::Wait(_) | Start::NotYet(_) | Start::Refuse(_))
    }

    /// Whether a member that is held may do it. Under an order it does only what that let it do, its join; a bootstrap
    /// by order comes another way.
    pub fn is_let(&self, held: bool) -> bool {
        !held || self.stands() || matches!(self, Start::Join { .. } | Start::Enter(_))
    }
}

/// For what a member waits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wait {
    /// There are several primary components: whichever it joined, it would take part in the fork.
    SplitBrain(Vec<Vec<String>>),
    /// These are primary, and none of them is Synced yet to give its state.
    NobodySynced(Vec<String>),
    /// All that could give their state are of this series, and this member is of an earlier one.
    LaterSeries(Series),
    /// The primary component is about to lose its quorum.
    AboutToFall(AboutToFall),
    /// These are primary at this member's very position, so Galera would give it no certification index.
    NoIndex(Vec<String>),
    /// These are primary, and have not written down yet how their cluster began.
    Unsettled(Vec<String>),
    /// These are primary, and Galera takes this member in, which lives, as soon as it reaches them.
    TakenIn(Vec<String>),
    /// No member is primary.
    NoPrimary(Box<NoPrimary>),
    /// Maintenance is on, or was a moment ago.
    Maintenance {
        /// What keeps it from that.
        notice: KeptFrom,
        /// What would be done without it.
        otherwise: Box<Otherwise>,
    },
}

/// A member waits, and no member is primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoPrimary {
    /// Where this member stands.
    pub stands: Standing,
    /// What is waited for.
    pub because: Because,
    /// Why there is no cheaper way.
    pub besides: Option<Besides>,
}

/// What is waited for where no member is primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Because {
    /// It is proven from where, and a person decides when.
    PersonDecides(PersonDecides, Proof),
    /// Another member brings the cluster back.
    Another(Proof),
    /// Something ends by itself.
    UnderWay(UnderWay),
    /// Nothing is proven. Where the others stand that are seen.
    NoProof(NoProof, Vec<(String, Standing)>),
}

/// Why there is no cheaper way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Besides {
    /// It is no first deploy, or not this member's.
    NotFirst(NoProof),
    /// The saved view is not restored.
    NotRestored(NotRestored),
}

/// Why a person decides when to begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PersonDecides {
    /// Property `auto_recovery` says so.
    Configured,
    /// This member is to begin, and remembers no incarnation of the cluster.
    RemembersNothing(String),
}

/// What would be done without maintenance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Otherwise {
    /// By a member that is down.
    Start(Start),
    /// By one that lives without quorum.
    Alive(ByItself),
}

impl Wait {
    /// Why nothing is proven, where that is what keeps the cluster down: a person may decide then.
    pub fn no_proof(&self) -> Option<&NoProof> {
        match self {
            Wait::NoPrimary(waits) => match &waits.because {
                Because::NoProof(no, _) => Some(no),
                _ => None,
            },
            Wait::Maintenance { otherwise, .. } => match &**otherwise {
                Otherwise::Start(Start::Wait(wait)) | Otherwise::Alive(ByItself::Wait(wait)) => wait.no_proof(),
                _ => None,
            },
            _ => None,
        }
    }
}

/// Whether members bring the cluster back by themselves where that is proven; property of the job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AutoRecovery {
    /// On any proof.
    Provable,
    /// Never: the errand does.
    Errand,
}

/// Decides for the stopped member `me`. In maintenance it waits, and says what it would do otherwise.
pub fn decide(cluster: &Cluster, auto: AutoRecovery, me: &Member, own: &Observation, others: &[MemberView]) -> Start {
    match keeps_from(Act::Start, own, others) {
        None => by_the_rules(cluster, auto, me, own, others),
        Some(notice) => match by_the_rules(cluster, auto, me, &lifted(own), &all_lifted(others)) {
            refusal @ Start::Refuse(_) => refusal,
            decision => Start::Wait(Wait::Maintenance { notice, otherwise: Box::new(Otherwise::Start(decision)) }),
        },
    }
}

/// First match wins.
fn by_the_rules(cluster: &Cluster, auto: AutoRecovery, me: &Member, own: &Observation, others: &[MemberView]) -> Start {
    match primaries(others.iter().filter_map(MemberView::seen)) {
        Primaries::Split(sides) => {
            return Start::Wait(Wait::SplitBrain(sides.into_iter().map(|p| p.members).collect()));
        }
        // Somebody is primary: join it, never bootstrap (G7).
        Primaries::One(primary) if primary.synced.is_empty() => {
            return Start::Wait(Wait::NobodySynced(primary.members));
        }
        Primaries::One(primary) => {
            if let Some(falls) = primary.about_to_fall(others, |name| cluster.member(name).is_some()) {
                return Start::Wait(Wait::AboutToFall(falls));
            }
            if primary.unsettled {
                return Start::Wait(Wait::Unsettled(primary.members));
            }
            return match may_join(&own.position, &own.memory, &primary) {
                Ok(MayJoin::Behind { position }) if primary.would_send_no_index_to(position) => {
                    Start::Wait(Wait::NoIndex(primary.members))
                }
                Ok(because) => match all_later(own.member.series, others) {
                    Some(series) => Start::Wait(Wait::LaterSeries(series)),
                    None => Start::Join {
                        because,
                        members: primary.members,
                        lineage: primary.lineage,
                        position: own.position.position(),
                    },
                },
                Err(no) if no.passes() => Start::NotYet(no),
                Err(refusal) => Start::Refuse(refusal),
            };
        }
        Primaries::None => {}
    }
    if let Some(beginning) = enters(own) {
        return Start::Enter(Box::new(beginning.clone()));
    }
    // Nobody is primary: the cheapest way that decides nothing about data is the saved view.
    let restore = may_restore(own, others);
    if let Restore::Together { members, renamed } = restore {
        return Start::Restore { members, renamed };
    }
    // Nobody has data: the designated member begins (Q17).
    let no_first = match first_deploy(me, own, others) {
        Ok(proof) => return Start::FirstDeploy(proof),
        Err(no) => no,
    };
    match without_primary(cluster, auto, me, own, others) {
        ByItself::Begin(proof) => Start::Recover(proof),
        // Only one that lives is ended, and this one is down.
        ByItself::End(WentOn(members)) => Start::Wait(Wait::TakenIn(members)),
        ByItself::Wait(Wait::NoPrimary(waits)) => {
            let said = matches!(&waits.because, Because::NoProof(no, _) if *no == no_first);
            let besides = match restore {
                _ if own.position == Standing::Empty => (!said).then_some(Besides::NotFirst(no_first)),
                Restore::NotYet(why) => Some(Besides::NotRestored(why)),
                Restore::NoView | Restore::Together { .. } => None,
            };
            Start::Wait(Wait::NoPrimary(Box::new(NoPrimary { besides, ..*waits })))
        }
        ByItself::Wait(wait) => Start::Wait(wait),
    }
}

/// What this member begins together with another one, where the order that holds it says so and has let it join.
fn enters(own: &Observation) -> Option<&Announced> {
    let order = own.supervisor.present()?.hold.as_ref().filter(|hold| hold.started)?.order;
    let by_it = |a: &&Announced| a.together.as_ref().is_some_and(|together| together.order == order);
    let beginning = own.memory.announced.iter().find(by_it)?;
    may_enter(own, beginning).then_some(beginning)
}

/// Whether this member may take part in what begins from the first moment: it has data, and could join that. It may be
/// behind: Galera takes the position of whoever is furthest, and where that one is lost before it gave its state, the
/// others have no primary component ("Failed to establish quorum", `gcs/src/gcs_state_msg.cpp`).
pub fn may_enter(own: &Observation, beginning: &Announced) -> bool {
    let Some(primary) = Primary::to_be(beginning) else { return false };
    matches!(may_join(&own.position, &own.memory, &primary), Ok(MayJoin::Behind { .. }))
}

/// What a member does by itself where nobody is primary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ByItself {
    /// Bring the cluster back: this is the member, and this the proof.
    Begin(Proof),
    /// End this life of `mariadbd`, which lives without quorum, and decide anew: others went on, in a group in which
    /// Galera does not let it in.
    End(WentOn),
    /// Wait.
    Wait(Wait),
}

/// Members that went on without this one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WentOn(pub Vec<String>);

/// Decides for the member `me`, which is down, or lives without quorum. Of all members that evaluate the
/// same facts only one begins: the one that the proof names. In maintenance none does.
pub fn without_primary(
    cluster: &Cluster,
    auto: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[MemberView],
) -> ByItself {
    let found = what_brings_it_back(cluster, auto, me, own, others);
    let act = if matches!(found, ByItself::End(_)) { Act::GiveUp } else { Act::Begin };
    let Some(notice) = keeps_from(act, own, others) else { return found };
    let otherwise = what_brings_it_back(cluster, auto, me, &lifted(own), &all_lifted(others));
    ByItself::Wait(Wait::Maintenance { notice, otherwise: Box::new(Otherwise::Alive(otherwise)) })
}

fn no_primary(own: &Observation, because: Because) -> Wait {
    Wait::NoPrimary(Box::new(NoPrimary { stands: own.position.clone(), because, besides: None }))
}

fn what_brings_it_back(
    cluster: &Cluster,
    auto: AutoRecovery,
    me: &Member,
    own: &Observation,
    others: &[MemberView],
) -> ByItself {
    let views: Vec<MemberView> = others.iter().cloned().chain([MemberView::own(me, own.clone())]).collect();
    let because = match recovery(cluster, &views) {
        Recovery::Begin(proof) => match person_decides(auto, &views, &proof) {
            Some(why) => Because::PersonDecides(why, proof),
            None if proof.member() == me.name => return ByItself::Begin(proof),
            None => Because::Another(proof),
        },
        Recovery::UnderWay(what) => Because::UnderWay(what),
        Recovery::Refuse(no) => Because::NoProof(no, others_stand(others)),
        Recovery::PrimaryExists { primary, .. }
            if own.process.is_some() && primary.lineage.group() != own.memory.lineage.group() =>
        {
            return ByItself::End(WentOn(primary.members));
        }
        // Whoever is down has asked for the primary component before.
        Recovery::Healthy(primary) | Recovery::PrimaryExists { primary, .. } => {
            return ByItself::Wait(Wait::TakenIn(primary.members));
        }
    };
    ByItself::Wait(no_primary(own, because))
}

/// Why a person decides when to begin, although it is proven from where.
pub fn person_decides(auto: AutoRecovery, views: &[MemberView], proof: &Proof) -> Option<PersonDecides> {
    if auto == AutoRecovery::Errand {
        return Some(PersonDecides::Configured);
    }
    remembers_nothing(views, proof.member()).then(|| PersonDecides::RemembersNothing(proof.member().to_owned()))
}

/// Whether this member knows of no incarnation, and so cannot tell whether it was part of the newest.
fn remembers_nothing(views: &[MemberView], name: &str) -> bool {
    let of = views.iter().filter_map(MemberView::seen).find(|o| o.member.name == name);
    of.is_some_and(|o| o.memory.lineage.is_empty())
}

fn others_stand(others: &[MemberView]) -> Vec<(String, Standing)> {
    others.iter().filter_map(MemberView::seen).map(|o| (o.member.name.clone(), o.position.clone())).collect()
}

#[cfg(test)]
mod tests {
    mod without_primary;

    use super::*;
    use crate::cluster::situation::*;
    use crate::galera::wsrep::{ClusterStatus, LocalState};
    use crate::rows::every;

    #[test]
    fn g7_g8_g10_h12_how_a_member_starts() {
        let joining = primary(0, 9, &[0]).state(ClusterStatus::Primary, LocalState::Joining);
        let non_primary = primary(0, 9, &[0]).state(ClusterStatus::NonPrimary, LocalState::Initialized);
        let known = |n, seqno| down(n, seqno).remembers(remembering(&[(1, 0)]));
        let looks_for_its_position = |n| running(n, 9).with(|o| o.process.as_mut().unwrap().recovering = true);
        let saved2 = |n| down(n, 9).saved(view(n, 7, &[0, 1]));
        let saved = |n| down(n, 9).saved(view(n, 6, &[0, 1, 2]));
        let rows = [
            (1, down(1, 9), vec![seen(primary(0, 9, &[0])), silent(2)], "join mysql/0", "a primary exists"),
            (1, empty(1), vec![seen(primary(0, 9, &[0])), silent(2)], "join mysql/0", "a fresh member"),
            (1, down(1, 9).upgraded(), vec![seen(primary(0, 9, &[0])), silent(2)], "join mysql/0", "on the way up"),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0]).upgraded()), silent(2)],
                "wait: all donors run MariaDB 11.8",
                "it was left behind",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 2]).upgraded()), seen(primary(2, 9, &[0, 2]))],
                "join mysql/0",
                "one donor is of its series",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 1, 2])), seen(down(2, 9))],
                "wait: mysql/0 still counts 3 members",
                "two were killed, and the third has not noticed",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 1, 2])), seen(running(2, 9).with(|o| o.process_seconds = Some(1)))],
                "wait: mysql/0 still counts 3 members",
                "and the third has just been started, to join it",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 1, 2])), seen(looks_for_its_position(2))],
                "wait: mysql/0 still counts 3 members",
                "and the third looks for its position",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 10, &[0, 1, 2])), seen(running(2, 9).with(|o| o.process_seconds = Some(60)))],
                "join mysql/0",
                "and the third receives its state there",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 10, &[0, 1, 2])), silent(2)],
                "join mysql/0",
                "the third may be with it",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 1, 2])), seen(primary(2, 10, &[0, 1, 2]))],
                "join mysql/0",
                "only this one was killed",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 1, 2])), seen(primary(2, 7, &[0, 1, 2]))],
                "wait: the primary component of mysql/0, mysql/2 has applied nothing beyond",
                "and nothing was committed since: it would get no certification index",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 1, 2])), seen(primary(2, 9, &[0, 1, 2]))],
                "has applied nothing beyond",
                "a write may wait in flow control for this very member",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0, 2])), seen(primary(2, 7, &[0, 2]))],
                "has applied nothing beyond",
                "its disk is a copy of mysql/0's, and mysql/2 may write what conflicts",
            ),
            (
                1,
                down(1, 12),
                vec![seen(primary(0, 9, &[0]).applied_all()), silent(2)],
                "refuse to join: AheadOfCluster",
                "it is ahead",
            ),
            (
                1,
                down(1, 12),
                vec![seen(primary(0, 9, &[0])), silent(2)],
                "wait: this member stands at",
                "A2: what it has may be in a queue there",
            ),
            (
                1,
                down(1, 9).of_history(5),
                vec![seen(primary(0, 9, &[0]))],
                "refuse to join: OtherHistory",
                "other data",
            ),
            (
                1,
                down(1, 9),
                vec![seen(joining), silent(2)],
                "wait: mysql/0 is primary, and no member",
                "it just begins",
            ),
            (
                1,
                down(1, 9),
                vec![seen(primary(0, 9, &[0])), seen(primary(2, 9, &[2]))],
                "wait: SplitBrain",
                "two writers",
            ),
            (0, saved(0), vec![seen(saved(1)), seen(saved(2))], "restore the saved view", "all are back"),
            (0, empty(0), vec![seen(empty(1)), seen(empty(2))], "bootstrap: FirstDeploy", "the very first"),
            (
                0,
                empty(0),
                vec![refused(1), refused(2)],
                "not reachable: mysql/1",
                "BOSH has not started the others yet",
            ),
            (
                1,
                known(1, 9),
                vec![seen(known(0, 8)), seen(known(2, 9))],
                "bootstrap: EveryMemberSeen",
                "power loss: the best",
            ),
            (
                1,
                down(1, 10).remembers(Default::default()),
                vec![seen(known(0, 8)), seen(known(2, 9))],
                "remembers no incarnation",
                "its memory is lost, so nothing begins there by itself",
            ),
            (
                0,
                known(0, 8),
                vec![seen(known(1, 9)), seen(known(2, 9))],
                "mysql/1 brings the cluster back",
                "power loss: the others wait for it",
            ),
            (
                2,
                down(2, 9),
                vec![seen(saved2(0)), seen(saved2(1))],
                "mysql/0, mysql/1 restore",
                "two of the newest view are back",
            ),
            (2, down(2, 9), vec![silent(0), silent(1)], "not reachable: mysql/0", "the old one comes first: it waits"),
            (1, down(1, 9), vec![seen(non_primary), silent(2)], "wait: no primary", "a live one without quorum"),
            (
                0,
                empty(0),
                vec![seen(down(1, 9)), seen(down(2, 9))],
                "wait: no primary component is reachable, and this member has no data",
                "a new disk",
            ),
        ];
        every(rows, |(me, own, others, expected, why)| {
            let found = decide(&cluster(3), AutoRecovery::Provable, &member(me), &own, &others).to_string();
            assert!(found.contains(expected), "{why}: {found}");
        });
    }

    #[test]
    // H16, S17: to join is cheap and stays automatic, to begin is not.
    fn h16_s17_with_auto_recovery_errand_a_person_decides_when() {
        let known = |n, seqno| down(n, seqno).remembers(remembering(&[(1, 0)]));
        let others = [seen(known(0, 8)), seen(known(2, 8))];
        let found = decide(&cluster(3), AutoRecovery::Errand, &member(1), &known(1, 9), &others).to_string();
        assert!(found.starts_with("wait") && found.contains("bosh run-errand bootstrap (EveryMemberSeen"), "{found}");
    }
}
