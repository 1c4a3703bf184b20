//! A person who forces a bootstrap, gives a member's data up, or takes the whole cluster back to a backup.

use super::leader::{hold_by, next_order, reaches};
use super::world::{Members, RESTORED, RESTORED_HISTORY, Retry, Weak, World};
use super::{Rules, sight};
use crate::cluster::backup::going_back::{Consent, begun_by, forced_by, may_go_back, missing};
use crate::cluster::bootstrap::{Force, Once};
use crate::cluster::join::{AtStake, may_abandon};
use crate::cluster::lineage::Incarnation;
use crate::cluster::machine::ending::StopReason;
use crate::cluster::machine::replaced::{Aside, GoingBack};
use crate::cluster::observation::MemberView;
use crate::cluster::primary::{Primaries, primaries};
use crate::galera::position::Position;

/// The errand is run on member `i` with the command that a page names.
pub fn force(rules: &Rules, world: &mut World, i: usize) {
    world.may_force = false;
    let (Some(force), mut once) = (rules.suggested(world, i), Once::default()) else { return };
    once.left_of(force.clone(), &sight::all(world, i));
    world.retry = world.retries.then(|| Retry { home: i, force: force.clone(), once });
    world.lead(i, Some(force));
}

/// Its first attempt is over, however it ended.
pub fn force_again(world: &mut World) {
    let Some(Retry { home, force, mut once }) = world.retry.take() else { return };
    let views = sight::all(world, home);
    let left = match world.weak {
        Some(Weak::ForcesAgain) => Some(force),
        _ => once.left_of(force, &views),
    };
    // Beside a primary component it only waits for joiners, and tries again should that fall.
    match (primaries(views.iter().filter_map(MemberView::seen)), left) {
        (Primaries::None, left) => world.lead(home, left),
        (_, left) => world.retry = left.map(|force| Retry { home, force, once }),
    }
}

/// `galera-ctl rejoin --abandon-data` looks. Whatever happens may happen before its order arrives.
pub fn weigh(world: &mut World, i: usize) {
    let views = sight::all(world, i);
    let others = views.iter().filter(|view| view.member.index as usize != i).filter_map(MemberView::seen);
    let own = sight::observation(world, i);
    if may_abandon(&own, &primaries(others)).is_ok_and(|stake| stake != AtStake::NoData) {
        (world.may_abandon, world.abandons) = (false, Some((i, own.position.at_most())));
    }
}

/// Its order arrives.
pub fn abandon(world: &mut World) {
    let Some((i, expects)) = world.abandons.take() else { return };
    let node = &world.nodes[i];
    if let Ok(effects) = world.machine(i).is_given_up(sight::phase(node), &node.stands, expects, Aside::default()) {
        world.begin(i, effects);
    }
}

/// `galera-ctl restore` on member `i`, with whoever it cannot reach named. It holds and stops all in one step, by the
/// orders that a recovery gives too; what the member does then may break off, and the recovery is like any other.
pub fn go_back(rules: &Rules, world: &mut World, i: usize) {
    let (views, me) = (sight::all(world, i), &Rules::cluster(world).members[i].name);
    let consent = Consent { stop: true, accept_missing: missing(&views), history: None };
    let mut held: Vec<usize> = world.members().filter(|j| reaches(world, i, *j)).collect();
    if may_go_back(&views, me, &consent, 0).is_err() || held.iter().any(|j| world.nodes[*j].hold.is_some()) {
        return;
    }
    // One that lives where nobody can look is nobody's fault.
    let reached = held.iter().fold(0, |set: Members, j| set | 1 << j);
    world.second |= world.primaries().iter().any(|group| group & reached == 0);
    (world.may_go_back, world.left_out_of_restore) = (false, Some(!reached));

    let order = next_order(world);
    held.sort_by_key(|j| *j != i);
    for j in &held {
        world.nodes[*j].hold = Some(hold_by(order));
        world.stop(*j, &StopReason::Order(String::new()));
    }
    let at_rest = |world: &World| -> Vec<MemberView> {
        rules.views(sight::all(world, i), super::Fence::IfHeld).into_iter().filter(|it| it.seen().is_some()).collect()
    };
    let restored = Position::new(RESTORED_HISTORY, RESTORED.len() as u64).unwrap();
    let (past, next) = begun_by(&at_rest(world), me, world.next_id(), restored);
    let lineage = past.with(Incarnation { restored: Some(String::new()), ..next });
    let node = &world.nodes[i];
    let to = GoingBack { order, lineage, ready: Some(RESTORED_HISTORY), process: Some(node.life.process) };
    let Ok(effects) = world.machine(i).goes_back(sight::phase(node), to, String::new()) else { return };
    world.begin(i, effects);
    // Where it broke off, its holds end by themselves.
    if world.nodes[i].stands.position() != Some(restored) || world.cut.is_some_and(|cut| cut.hit) {
        return;
    }
    let force = forced_by(Rules::cluster(world), &at_rest(world), me, &consent);
    let force = match world.weak {
        Some(Weak::RestoresWithoutAnybody) => {
            let accept_missing = [force.accept_missing, force.given_up].concat();
            Force { node: force.node, accept_missing, ..Force::default() }
        }
        _ => force,
    };
    held.iter().for_each(|j| world.nodes[*j].hold = None);
    world.lead(i, Some(force));
}
