//! May the members restore their saved view together, without any bootstrap?
//!
//! Galera promotes a restored view only when exactly its members are there and all say the same, and
//! waits without a time-out otherwise. So a member starts with its saved view only after it has seen
//! that all members of that view are back and say the same.

use super::bootstrap::{Reason, in_newest_incarnation, open_beginnings, tail_at, vanished};
use super::lineage::{Branches, Lineage, Tail, one_past};
use super::maintenance::{InForce, Mode, may_start};
use super::observation::{MemberView, Observation, Phase};
use super::standing::Standing;
use crate::galera::gvwstate::SavedView;
use crate::galera::position::{OneHistory, Position};

/// What becomes of a saved view.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Restore {
    /// All its members are back and agree: start together.
    Together {
        /// Their names.
        members: Vec<String>,
        /// Whether Galera is given new names for them: nobody who lives, and may be yet to be heard, is in a view with
        /// those.
        renamed: bool,
    },
    /// Not now.
    NotYet(NotRestored),
    /// There is no saved view here.
    NoView,
}

/// Why a saved view is not restored now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotRestored {
    /// Only so many of so many members are seen and remember the cluster's past, which is no majority.
    FewWitnesses(usize, usize),
    /// This member is held, by this one.
    Held(String, String),
    /// This member is not seen, and may be alive; why.
    MayBeAlive(String, String),
    /// This member may have begun an incarnation that nobody knows of; why.
    MayHaveBegun(String, Reason),
    /// The view was made primary by hand, which nobody has recorded.
    MadeByHand,
    /// Of its members only so many are back with it.
    Missing {
        /// How many it has.
        members: usize,
        /// How many are back.
        back: usize,
        /// Who is not seen.
        unseen: Vec<String>,
    },
    /// These claim the same place in it.
    SamePlace(Vec<String>),
    /// This member has another saved view, or a newer one.
    AnotherView(String, bool),
    /// The members remember different incarnations.
    Branches,
    /// A later incarnation is known than the one that this member was last in.
    LaterIncarnation(String),
    /// The supervisor of this member does not run.
    NoSupervisor(String),
    /// The `mariadbd` of this member died at each start, so often in a row, and that of another one does not.
    Dies(String, u32),
    /// This member does not start by itself; why.
    KeptDown(String, InForce),
    /// The position of this member is not known.
    NoPosition(String, Standing),
    /// This member is at something else; what.
    NotReady(String, String),
    /// This member lives without quorum, and is behind a member of the view.
    LivesBehind(String),
    /// This member is ahead of all members of the view.
    Ahead(String, Standing),
    /// This member had more than any member of the view has.
    HadMore(String, Position),
    /// Not all members are seen with their data, and no member of the view is known to have applied all that came
    /// before it.
    NotAllSeen,
    /// Its members have different histories.
    DifferentHistories,
}

/// Decides for the member `own`, given what it sees of the others.
pub fn may_restore(own: &Observation, others: &[MemberView]) -> Restore {
    let Some(view) = own.disk.saved_view.present() else {
        return Restore::NoView;
    };
    let seen: Vec<&Observation> = others.iter().filter_map(MemberView::seen).chain([own]).collect();
    let saved = |o: &&Observation| o.disk.saved_view.present().cloned();

    // A view of a minority may have been left behind by a bootstrap that was forced where nobody of us looks. A member
    // that remembers nothing would not know of that one.
    let expected = others.len() + 1;
    let witnesses = seen.iter().filter(|o| o.memory.is_witness()).count();
    if 2 * witnesses <= expected {
        return Restore::NotYet(NotRestored::FewWitnesses(witnesses, expected));
    }
    // An order that holds members may be about to begin from one of them: a member that was left out of it for missing,
    // and comes back at this moment, must not go on by itself beside.
    if let Some((name, hold)) = seen.iter().find_map(|o| Some((&o.member.name, o.supervisor.present()?.hold.as_ref()?)))
    {
        return Restore::NotYet(NotRestored::Held(name.clone(), hold.owner.clone()));
    }
    if let Some((name, why)) = others.iter().find_map(|v| Some((&v.member.name, v.why_alive()?))) {
        return Restore::NotYet(NotRestored::MayBeAlive(name.clone(), why));
    }
    if let Some((name, why)) = open_beginnings(&seen).pop() {
        return Restore::NotYet(NotRestored::MayHaveBegun(name, why));
    }
    if own.memory.strange_to(view) {
        return Restore::NotYet(NotRestored::MadeByHand);
    }
    let mut partners = Vec::new();
    for uuid in &view.members {
        let owners: Vec<&&Observation> =
            seen.iter().filter(|o| saved(o).is_some_and(|v| v.my_uuid.same_member(*uuid))).collect();
        match owners.as_slice() {
            [one] => partners.push(**one),
            [] => return Restore::NotYet(missing(view, &seen, others)),
            _ => {
                let names = owners.iter().map(|o| o.member.name.clone());
                return Restore::NotYet(NotRestored::SamePlace(names.collect()));
            }
        }
    }
    if let Some((name, theirs)) = partners.iter().find_map(|o| {
        let theirs = saved(o).filter(|v| !v.same_view(view))?;
        Some((&o.member.name, theirs))
    }) {
        // Numbers of one group only grow; whether it is one group, the numbers alone do not tell.
        return Restore::NotYet(NotRestored::AnotherView(name.clone(), theirs.seq > view.seq));
    }
    // A view from before a bootstrap that its members did not take part in must not become primary again.
    let lineage = match one_past(seen.iter().map(|o| &o.memory.lineage)) {
        Ok(lineage) => lineage,
        Err(Branches) => return Restore::NotYet(NotRestored::Branches),
    };
    if let Some(behind) = partners.iter().find(|o| !in_newest_incarnation(o, &lineage)) {
        return Restore::NotYet(NotRestored::LaterIncarnation(behind.member.name.clone()));
    }
    let mode = Mode::of(seen.iter().copied());
    if let Some(why) = partners.iter().find_map(|o| unfit(o, &mode)) {
        return Restore::NotYet(why);
    }
    // Where all of them do, nothing is better than to try it again.
    let dies = partners.iter().find(|o| o.process.is_none() && o.deaths.recur());
    if let Some(one) = dies.filter(|_| partners.iter().any(|o| !o.deaths.recur())) {
        return Restore::NotYet(NotRestored::Dies(one.member.name.clone(), one.deaths.in_a_row));
    }
    let members: Vec<(&str, &str)> =
        others.iter().map(|v| (&*v.member.name, &*v.member.id)).chain([(&*own.member.name, &*own.member.id)]).collect();
    let vanished = vanished(&seen, &members);
    if let Some(why) = behind_others(&partners, view, &seen, expected, &vanished, &lineage) {
        return Restore::NotYet(why);
    }
    if let Some(behind) = lives_behind(&partners, &seen) {
        return Restore::NotYet(NotRestored::LivesBehind(behind.member.name.clone()));
    }
    let positions = partners.iter().filter_map(|o| Some((o.member.name.clone(), o.position.position()?)));
    if OneHistory::of(positions).is_err() {
        return Restore::NotYet(NotRestored::DifferentHistories);
    }
    // A member may live that is heard only later. Under the old names Galera lets it in, and goes on from what that one
    // has. Galera also takes the word of an arbitrator for where the group stood. So they get new names. They keep the
    // old ones where one is seen that lives and is not behind. It is in the group under its old name, and Galera
    // believes whoever has the newest view (seen with four, of which one had been cut off).
    let arbitrators = seen.iter().any(|o| !o.arbitrators.is_empty());
    let others_may_come = partners.len() < expected || !vanished.is_empty() || arbitrators;
    Restore::Together {
        members: partners.iter().map(|o| o.member.name.clone()).collect(),
        renamed: others_may_come && !seen.iter().any(|o| o.lives()),
    }
}

/// Why the member `own`, which waits in Galera for the members of its saved view, waits in vain: Galera itself would
/// wait for ever.
pub fn restores_in_vain(own: &Observation, others: &[MemberView]) -> Option<NotRestored> {
    let view = own.disk.saved_view.present()?;
    let seen = || others.iter().filter_map(MemberView::seen);
    // Whoever gives a saved view up sets it aside, and still knows that it was in it.
    let gave_up = |o: &Observation| {
        let was_in_it = o.memory.last_view.as_ref().is_some_and(|last| view.has(last.my_uuid));
        was_in_it && o.disk.saved_view.present().is_none() && o.process.is_none()
    };
    // Where its SQL is slow to answer, it is not known how far it is by now.
    let tells = |name: &str| seen().any(|o| o.member.name == name && o.wsrep.is_some());
    match may_restore(own, others) {
        Restore::NotYet(NotRestored::LivesBehind(name)) if tells(&name) => Some(NotRestored::LivesBehind(name)),
        Restore::NotYet(why @ NotRestored::Missing { .. }) if seen().any(gave_up) => Some(why),
        Restore::NotYet(why @ NotRestored::Dies(..)) => Some(why),
        _ => None,
    }
}

/// The members of these that can restore a saved view together, if any can.
pub fn restorable(views: &[MemberView]) -> Option<Vec<String>> {
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    let with_view = views.iter().filter_map(MemberView::seen).filter(|o| o.disk.saved_view.present().is_some());
    with_view.into_iter().find_map(|own| {
        let others: Vec<MemberView> = views.iter().filter(|v| v.member.name != own.member.name).cloned().collect();
        match (unfit(own, &mode), may_restore(own, &others)) {
            (None, Restore::Together { members, .. }) => Some(members),
            _ => None,
        }
    })
}

/// Why a member of the view cannot take part in a restore now.
fn unfit(partner: &Observation, mode: &Mode) -> Option<NotRestored> {
    let name = || partner.member.name.clone();
    let Some(supervisor) = partner.supervisor.present() else {
        return Some(NotRestored::NoSupervisor(name()));
    };
    if partner.process.is_none()
        && let Err(why) = may_start(partner, mode)
    {
        return Some(NotRestored::KeptDown(name(), why));
    }
    if !matches!(partner.position, Standing::At { .. }) {
        return Some(NotRestored::NoPosition(name(), partner.position.clone()));
    }
    match supervisor.phase {
        Phase::Waiting | Phase::Starting | Phase::Serving => None,
        Phase::Preparing | Phase::Recovering | Phase::Held | Phase::Stopping => {
            Some(NotRestored::NotReady(name(), supervisor.detail.clone()))
        }
    }
}

/// One that lives, and was primary before: Galera lets it in with those that restore their view, and goes on from what
/// *it* has ("re-merge"). Whoever has more aborts then ("Reversing history"), and what was acknowledged there is lost
/// to the cluster.
fn lives_behind<'a>(partners: &[&Observation], seen: &[&'a Observation]) -> Option<&'a Observation> {
    let furthest = partners.iter().filter_map(|o| o.position.position()).map(|p| p.seqno()).max();
    seen.iter().find(|o| o.lives() && o.position.position().map(|p| p.seqno()) < furthest).copied()
}

/// Whoever was not in the view may have more than all its members: Galera would not ask.
fn behind_others(
    partners: &[&Observation],
    view: &SavedView,
    seen: &[&Observation],
    expected: usize,
    vanished: &[(String, Reason)],
    lineage: &Lineage,
) -> Option<NotRestored> {
    let positions = || partners.iter().filter_map(|o| o.position.position());
    let furthest = positions().max_by_key(|p| p.seqno())?;
    // Not those that went on separately from an earlier incarnation: a person left them out, or they were refused, and
    // keep what they have. Of a beginning that nobody chose over them, they are ahead.
    let left_out = |o: &Observation| {
        let since = lineage.incarnations().iter().rev().take_while(|i| Some(i.id) != o.memory.incarnation);
        o.memory.superseded || since.into_iter().any(|i| i.leaves_out(&o.member.name))
    };
    let of_this_past = |o: &&&Observation, at: Position| tail_at(o, at, lineage) == Tail::None || !left_out(o);
    let ahead = seen.iter().find(|o| {
        let at = o.position.at_most().filter(|at| at.history() == furthest.history());
        at.is_some_and(|at| at.seqno() > furthest.seqno() && of_this_past(o, at))
    });
    if let Some(ahead) = ahead {
        return Some(NotRestored::Ahead(ahead.member.name.clone(), ahead.position.clone()));
    }
    let had_more = seen.iter().find_map(|o| {
        let had = o.memory.beyond(furthest)?;
        of_this_past(&o, had).then(|| NotRestored::HadMore(o.member.name.clone(), had))
    });
    if had_more.is_some() {
        return had_more;
    }
    // Known is where it stands, or that nothing is left of what it had.
    let told = seen.iter().filter(|o| o.position.at_most().is_some() || o.position.is_mixture()).count();
    let all_told = (told == expected && vanished.is_empty()) || partners.iter().any(|o| o.caught_up_with(view));
    (!all_told).then_some(NotRestored::NotAllSeen)
}

fn missing(view: &SavedView, seen: &[&Observation], others: &[MemberView]) -> NotRestored {
    let back = seen.iter().filter(|o| o.disk.saved_view.present().is_some_and(|v| view.has(v.my_uuid))).count();
    let unseen = others.iter().filter(|v| v.seen().is_none()).map(|v| v.member.name.clone()).collect();
    NotRestored::Missing { members: view.members.len(), back, unseen }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::arbitration::ArbitratorWord;
    use crate::cluster::observation::File;
    use crate::cluster::situation::*;
    use crate::cluster::standing::Unknown;
    use crate::galera::wsrep::{ClusterStatus, LocalState};
    use crate::rows::every;

    fn word(restore: Restore) -> String {
        match restore {
            Restore::Together { members, renamed } => members.join("+") + if renamed { " renamed" } else { " by name" },
            Restore::NotYet(why) => why.to_string(),
            Restore::NoView => "no view".into(),
        }
    }

    #[test]
    fn k1_k12_k17_when_the_saved_view_is_restored() {
        let all = |n| down(n, 9).saved(view(n, 6, &[0, 1, 2]));
        let pair = |n| down(n, 9).saved(view(n, 7, &[0, 1]));
        let later = || remembering(&[(1, 0), (2, 5)]);
        let forced = || {
            let mut memory = later();
            let mut all = memory.lineage.incarnations().to_vec();
            all.iter_mut()
                .skip(1)
                .for_each(|i| i.left_out = vec!["mysql/2: its last 5 transactions".to_owned().into()]);
            memory.lineage = all.into_iter().fold(Lineage::default(), |lineage, i| lineage.with(i));
            memory
        };
        let quorumless = |at| {
            primary(2, at, &[2]).state(ClusterStatus::NonPrimary, LocalState::Initialized).saved(view(2, 6, &[0, 1, 2]))
        };
        let arbitrator = || ArbitratorWord { name: "arbitrator/0".into(), seen: None, why_unseen: None };
        let voted_out = || primary(2, 8, &[2]).state(ClusterStatus::Disconnected, LocalState::Inconsistent);
        let parted = || down(2, 10).remembers(remembering(&[(1, 0)]));
        let dying = |o: Observation| o.with(|o| o.deaths.in_a_row = 3);
        let rows = [
            (all(0), vec![seen(all(1)), seen(all(2))], "mysql/0+mysql/1+mysql/2 by name", "all are back and agree"),
            (
                all(0),
                vec![seen(all(1).with(|o| o.arbitrators.push(arbitrator()))), seen(all(2))],
                "mysql/0+mysql/1+mysql/2 renamed",
                "an arbitrator may have been cut off, and come back",
            ),
            (
                all(0),
                vec![seen(running(1, 9).saved(view(1, 6, &[0, 1, 2]))), seen(all(2))],
                "mysql/0+mysql/1+mysql/2",
                "one was quicker",
            ),
            (
                pair(0),
                vec![seen(pair(1)), seen(all(2))],
                "mysql/0+mysql/1 renamed",
                "seed 000: the two of the newest view",
            ),
            (
                pair(0),
                vec![seen(pair(1)), seen(quorumless(8))],
                "mysql/2 lives without quorum, and is behind",
                "T2: Galera would go on from what the third has",
            ),
            (pair(0), vec![seen(pair(1)), seen(quorumless(9))], "mysql/0+mysql/1 by name", "it has the same"),
            (
                pair(0),
                vec![seen(pair(1).caught_up()), seen(voted_out())],
                "mysql/0+mysql/1",
                "whoever was voted out is in no group",
            ),
            (
                pair(0),
                vec![seen(pair(1).caught_up()), silent(2)],
                "mysql/0+mysql/1 renamed",
                "whoever was not in the view is not needed, and may be heard late",
            ),
            (
                pair(0),
                vec![seen(pair(1)), silent(2)],
                "not all members are reachable with",
                "the third may have committed what they had only in memory when all lost power",
            ),
            (
                pair(0),
                vec![seen(pair(1).caught_up()), seen(down(2, 10))],
                "mysql/2 at",
                "the third has committed more than they wrote down",
            ),
            (
                pair(0).remembers(later()),
                vec![seen(pair(1).remembers(later()).caught_up()), seen(parted().with(|o| o.memory.superseded = true))],
                "mysql/0+mysql/1",
                "what went on separately, and is refused, counts for nothing",
            ),
            (
                pair(0).remembers(forced()),
                vec![seen(pair(1).remembers(forced()).caught_up()), seen(parted())],
                "mysql/0+mysql/1",
                "a person left the third out",
            ),
            (
                pair(0).remembers(later()),
                vec![seen(pair(1).remembers(later()).caught_up()), seen(parted())],
                "mysql/2 at",
                "nobody chose that beginning over what the third has",
            ),
            (all(2), vec![seen(pair(0)), seen(pair(1))], "mysql/0 has a newer saved view", "seed 000: the stale one"),
            (all(0), vec![seen(all(1)), silent(2)], "not reachable: mysql/2", "one of the view is missing"),
            (all(0), vec![seen(all(1)), seen(down(2, 9))], "2 of them are back", "one has lost its view"),
            (
                all(0).caught_up(),
                vec![seen(all(1)), seen(quorumless(9))],
                "mysql/0+mysql/1+mysql/2 by name",
                "the third has lived on, and nobody else is there",
            ),
            (
                all(0).caught_up(),
                vec![seen(all(1)), seen(quorumless(9)), silent(3)],
                "mysql/0+mysql/1+mysql/2 by name",
                "the fourth was cut off before, and Galera believes the third",
            ),
            (
                all(0),
                vec![seen(all(1)), seen(all(2).caught_up()), silent(3), silent(4)],
                "mysql/0+mysql/1+mysql/2",
                "three of five are a majority",
            ),
            (
                pair(0),
                vec![seen(pair(1).caught_up()), silent(2), silent(3)],
                "2 of 4 members are reachable",
                "half of them are none",
            ),
            (all(0), vec![seen(all(1).held()), seen(all(2))], "mysql/1 is held", "one is held"),
            (all(0), vec![seen(dying(all(1))), seen(all(2))], "mysql/1 died at each", "the others would wait for it"),
            (
                dying(all(0)),
                vec![seen(dying(all(1))), seen(dying(all(2)))],
                "mysql/0+mysql/1+mysql/2",
                "nobody is better off",
            ),
            (
                all(0),
                vec![seen(all(1).unknown(Unknown::NoPosition)), seen(all(2))],
                "the position of mysql/1",
                "a crash in a DDL: nil history",
            ),
            (all(0), vec![seen(all(1).of_history(5)), seen(all(2))], "different histories", "another history"),
            (
                all(0).saved(File::Garbled("empty".into())),
                vec![seen(all(1)), seen(all(2))],
                "no view",
                "an empty file is no view",
            ),
            (
                down(0, 9).saved(view(0, 4, &[0, 1])),
                vec![seen(down(1, 9).saved(view(1, 4, &[0, 1]))), seen(down(2, 9).remembers(later()))],
                "a later incarnation",
                "somebody was bootstrapped without them meanwhile",
            ),
            (
                down(0, 9).saved(view(0, 4, &[0, 1])),
                vec![seen(down(1, 9).saved(view(1, 4, &[0, 1]))), seen(down(2, 9).saved(view(2, 9, &[0, 1, 2])))],
                "mysql/0+mysql/1",
                "a higher number of a group before this one",
            ),
            (
                down(0, 9).saved(view(0, 8, &[0])),
                vec![silent(1), silent(2)],
                "no majority",
                "alone, and nobody is seen",
            ),
        ];
        every(rows, |(own, others, expected, why)| {
            let found = word(may_restore(&own, &others));
            assert!(found.contains(expected), "{why}: {found}");
        });
    }

    #[test]
    fn t2_who_waits_in_vain_for_the_others_of_its_view() {
        let pair = |n| running(n, 9).saved(view(n, 7, &[0, 1]));
        let lives = |at| {
            primary(2, at, &[2]).state(ClusterStatus::NonPrimary, LocalState::Initialized).saved(view(2, 6, &[0, 1, 2]))
        };
        let anew = |n| {
            running(n, 9).with(|o| {
                o.disk.saved_view = File::Present(view(n, 7, &[0, 1]).present().map(SavedView::renamed).unwrap());
            })
        };
        let gave_up = || seen(down(1, 9).with(|o| o.memory.last_view = view(1, 7, &[0, 1]).present().cloned()));
        let rows = [
            (vec![seen(pair(1)), silent(2)], false, "the other one waits, too"),
            (vec![seen(down(1, 9).saved(view(1, 7, &[0, 1]))), seen(down(2, 8))], false, "it is about to start"),
            (
                vec![seen(down(1, 9).saved(view(1, 7, &[0, 1])).with(|o| o.deaths.in_a_row = 3)), seen(down(2, 8))],
                true,
                "it dies at each start",
            ),
            (vec![seen(pair(1)), seen(lives(8))], true, "one lives that is behind"),
            (
                vec![seen(pair(1)), seen(lives(8).with(|o| o.wsrep = None))],
                false,
                "its SQL is slow, and it is not known how far it is",
            ),
            (vec![gave_up(), seen(lives(8))], true, "the other one has given it up for that"),
            (vec![gave_up(), silent(2)], true, "whoever is not in the view may be anywhere"),
            (vec![seen(down(1, 9)), seen(down(2, 8))], false, "it may have been in another view"),
            (vec![seen(running(1, 9)), seen(lives(9))], false, "Galera writes the file anew"),
            (vec![seen(anew(1)), seen(lives(9))], false, "it was quicker, and is in the new view"),
            (vec![silent(1), seen(down(2, 8))], false, "nobody knows what the other one does"),
        ];
        every(rows, |(others, expected, why)| {
            let found = restores_in_vain(&pair(0), &others);
            assert_eq!(found.is_some(), expected, "{why}: {found:?}");
        });
    }

    #[test]
    fn another_view_is_newer_only_by_a_higher_number() {
        every([(6, false), (7, false), (8, true)], |(seq, newer)| {
            let others = [seen(down(1, 9).saved(view(1, seq, &[1, 2]))), silent(2)];
            let found = may_restore(&down(0, 9).saved(view(0, 7, &[0, 1])), &others);
            assert_eq!(found, Restore::NotYet(NotRestored::AnotherView("mysql/1".into(), newer)), "{seq}");
        });
    }
}
