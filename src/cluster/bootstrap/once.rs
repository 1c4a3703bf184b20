//! A person's choice is about the members as they were. Once a primary component has been, they have commits that
//! nobody gave up, and may serve where whoever was named as missing cannot be seen: the choice is used up.

use super::Force;
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::primary::{Primaries, primaries};
use crate::galera::uuid::Uuid;

/// What a run has seen that carries a choice out, and tries again where that breaks off.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Once {
    /// The incarnations that members knew when the chosen one was first seen.
    known: Option<Vec<Uuid>>,
    used_up: bool,
}

impl Once {
    /// What is left of the choice after this look; all of it while it is not used up, or a primary component stands.
    pub fn left_of(&mut self, force: Force, views: &[MemberView]) -> Option<Force> {
        let seen = || views.iter().filter_map(MemberView::seen);
        let (stands, serves) = match primaries(seen()) {
            Primaries::None => (false, false),
            // Galera says Primary for some seconds after most members have died; a person may be quicker.
            Primaries::One(primary) => (true, primary.about_to_fall(views, |_| true).is_none()),
            Primaries::Split(_) => (true, true),
        };
        // It may have been primary between two looks: whoever was started to begin takes that for so.
        let began = seen().find(|o| o.member.name == force.node).is_some_and(|node| {
            let ids = |o: &Observation| {
                o.memory.lineage.incarnations().iter().map(|it| it.id).chain(o.memory.incarnation).collect::<Vec<_>>()
            };
            let known = self.known.get_or_insert_with(|| seen().flat_map(ids).collect());
            node.memory.incarnation.is_some_and(|id| !known.contains(&id))
        });
        self.used_up |= serves || began;
        if !self.used_up || stands {
            return Some(force);
        }
        // What a restore gave up stays given up.
        (!force.given_up.is_empty()).then(|| Force { node: force.node, given_up: force.given_up, ..Force::default() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::*;
    use crate::rows::every;

    fn choice() -> Force {
        Force { node: "mysql/0".into(), accept_missing: vec!["mysql/1".into()], ..Force::default() }
    }

    #[test]
    fn a1_a_choice_is_used_up_by_a_primary_component() {
        let (rests, serves) =
            (|| vec![seen(down(0, 9)), silent(1)], || vec![seen(down(0, 9)), seen(primary(1, 9, &[1]))]);
        let falls = vec![seen(primary(0, 9, &[0, 1, 2])), seen(down(1, 9)), seen(down(2, 9))];
        let later = |n| down(n, 9).remembers(remembering(&[(1, 0), (2, 9)]));
        let entered = down(0, 9).with(|o| o.memory.incarnation = Some(ORDER));
        let rows = [
            (vec![vec![seen(entered)]], true, "it was in one that no lineage has yet"),
            (vec![rests(), rests()], true, "it was not started, and nobody has served"),
            (vec![falls, rests()], true, "that one had fallen already"),
            (vec![rests(), serves()], true, "nothing is begun beside that anyway"),
            (vec![serves(), rests()], false, "the one that was named may serve on"),
            (vec![rests(), vec![seen(later(0)), silent(1)]], false, "it may have served, and fallen unseen"),
            (vec![vec![silent(0), silent(1)], vec![seen(later(0)), silent(1)]], true, "that was before"),
            (vec![rests(), vec![seen(down(0, 9)), seen(later(1))]], true, "what that one has was given up"),
        ];
        every(rows, |(looks, holds, why)| {
            let mut once = Once::default();
            let left = looks.iter().try_fold(choice(), |force, views| once.left_of(force, views));
            assert_eq!(left, holds.then(choice), "{why}");
        });
    }

    #[test]
    fn of_a_restore_is_left_what_it_gave_up() {
        let (given_up, mut once) = (vec!["mysql/2".to_owned()], Once::default());
        let force = once.left_of(Force { given_up: given_up.clone(), ..choice() }, &[seen(primary(0, 9, &[0]))]);
        let left = once.left_of(force.unwrap(), &[seen(down(0, 9))]);
        assert_eq!(left, Some(Force { node: choice().node, given_up, ..Force::default() }));
    }
}
