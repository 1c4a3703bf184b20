//! What can happen: faults, each at a price, and what members, leaders and Galera do by themselves.

use super::leader::{carry_out, goes_on_leading, step};
use super::world::{Cut, Node, Server, State, Vm, World, in_set};
use super::{Rules, person, sight};
use crate::cluster::bootstrap::{Evidence, Fence, proof};
use crate::cluster::leading::{Came, Deed, Leading, Message};
use crate::cluster::life::ascent::Hopeless;
use crate::cluster::machine::Launch;
use crate::cluster::machine::ending::StopReason;
use crate::cluster::memory::Memory;
use crate::cluster::observation::StartMode;
use crate::cluster::start::ByItself;
use crate::galera::gvwstate::SavedView;
use crate::galera::uuid::Uuid;

/// One thing that happens.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum Move {
    Write,
    /// The VM is off at once; its last commit, if another member answered for it, may be lost.
    Off {
        member: usize,
        loses: bool,
    },
    PowerLoss {
        loses: bool,
    },
    /// `bosh stop`.
    Stop(usize),
    /// Two members are stopped in the same moment: none of them sees the view without the other.
    StopBoth(usize, usize),
    Boot(usize),
    /// A new VM with an empty disk.
    Recreate(usize),
    ForgetView(usize),
    Isolate(usize),
    Heal,
    /// The network heals, and Galera is the first to notice.
    Overhear,
    Decide(usize),
    /// All of a joiner's state has come.
    Receive(usize),
    /// No donor has what this joiner missed: a full copy writes over its data.
    Overwrite(usize),
    /// A live member without quorum asks itself what to do.
    Live(usize),
    /// Galera makes this member's component primary, as it was asked to.
    Promote(usize),
    /// It drops that without a word, as it does while its view changes.
    DropPromotion(usize),
    /// The supervisor of a member that is still not primary looks after its promotion.
    Press(usize),
    GiveUp(usize),
    Settle(usize),
    Apply,
    Lead(usize),
    LeaderDies(usize),
    /// A leader's message does not arrive; or it does, and the answer does not.
    Lost {
        leader: usize,
        arrives: bool,
    },
    HoldEnds(usize),
    /// An operator runs the errand on this member.
    Errand(usize),
    Force(usize),
    /// That errand tries again.
    ForceAgain,
    /// A person looks whether this member's data may be given up; and the order for that arrives.
    Weigh(usize),
    Abandon,
    /// A person takes the cluster back to a backup, on this member.
    GoBack(usize),
    /// A person starts the server of this member alone, as the first of a component, behind its supervisor's back.
    ByHand(usize),
    /// The same where no supervisor runs. A client writes, and the server is stopped, or dies, before one does.
    Unwatched {
        member: usize,
        dies: bool,
    },
    /// Galera notices on this member who is lost.
    Notice(usize),
    /// This leader's next look is answered with what was seen before.
    LooksBack(usize),
    /// What this member remembers is torn; whether an earlier copy can be read.
    Tear(usize, bool),
    /// Its saved view is torn.
    TearView(usize),
    /// The agent of this member stops to answer.
    Mute(usize),
    Unmute,
    /// The supervisor of a member that is on its way up dies, and the next one takes its server over.
    Adopt(usize),
    /// The second follows so closely that no supervisor sees what the first one led to.
    AtOnce(Box<[Move; 2]>),
    /// What this member does by this act breaks off after so many effects: its power goes, or its disk takes no more.
    Breaks {
        act: Box<Move>,
        member: usize,
        after: u8,
        off: bool,
    },
}

/// Everything that may happen next.
pub fn possible(world: &World, acts: &mut Vec<Move>) {
    let up = |i: usize| world.nodes[i].vm == Vm::Up;
    let orders: Vec<Uuid> = world.leaders.iter().map(|l| l.leading.order()).collect();
    if world.writes > 0 && !world.primaries().is_empty() {
        acts.push(Move::Write);
    }
    if world.isolated.is_some() {
        acts.push(Move::Heal);
        acts.extend((world.heals_in_parts && !world.overheard).then_some(Move::Overhear));
    }
    acts.extend(world.retry.iter().filter(|it| up(it.home) && world.leaders.is_empty()).map(|_| Move::ForceAgain));
    acts.extend(world.abandons.filter(|(i, _)| up(*i)).map(|_| Move::Abandon));
    if world.mute.is_some() {
        acts.push(Move::Unmute);
    }
    let applies = |n: &Node| lags(n) && (!n.flushed || matches!(n.server, Server::Live { settled: true, .. }));
    if world.nodes.iter().any(|n| applies(n)) {
        acts.push(Move::Apply);
    }
    acts.extend((0..world.leaders.len()).map(Move::Lead));
    let looks = |at: &usize| matches!(world.leaders[*at].leading.next(), Ok(Deed::Look(_)));
    let answers_late = (0..world.leaders.len()).filter(|_| world.answers_late);
    acts.extend(answers_late.filter(looks).filter(|at| world.leaders[*at].leading.weighs()).map(Move::LooksBack));
    for i in world.members() {
        let node = &world.nodes[i];
        match node.server {
            _ if !up(i) => acts.push(Move::Boot(i)),
            Server::Down if node.hold.as_ref().is_none_or(|h| h.started) => acts.push(Move::Decide(i)),
            Server::Down => {}
            Server::Joining { .. } if world.donor(i).is_some() => acts.push(Move::Receive(i)),
            // Whoever has them begin together stops them long before they give up.
            Server::Restoring
                if node.is_offered_a_view() && node.hold.as_ref().is_some_and(|h| orders.contains(&h.order)) => {}
            Server::Restoring | Server::Joining { .. } => acts.push(Move::GiveUp(i)),
            Server::Live { .. } if node.late.is_some() => acts.push(Move::Notice(i)),
            Server::Live { primary: false, .. } if node.memory.beginning.is_some() => {
                acts.push(Move::Press(i));
                acts.extend(node.is_being_promoted().then_some(Move::Promote(i)));
            }
            Server::Live { primary: false, .. } => acts.push(Move::Live(i)),
            Server::Live { settled: false, .. } => acts.push(Move::Settle(i)),
            Server::Live { .. } => {}
        }
        if node.hold.as_ref().is_some_and(|h| !orders.contains(&h.order)) {
            acts.push(Move::HoldEnds(i));
        }
        if world.errands > 0 && up(i) && world.primaries().is_empty() {
            acts.push(Move::Errand(i));
        }
        if world.may_force && up(i) && node.data.is_some() && world.leaders.is_empty() {
            acts.push(Move::Force(i));
        }
        acts.extend((world.may_abandon && up(i) && node.server == Server::Down).then_some(Move::Weigh(i)));
        acts.extend((world.may_go_back && up(i)).then_some(Move::GoBack(i)));
        let idle = node.server == Server::Down && node.data.is_some() && node.hold.is_none();
        // Beside one that lives, or is about to be started, Galera itself would merge both, whatever they have.
        let quiet = world.nodes.iter().all(|n| n.server == Server::Down)
            && world.leaders.iter().all(|l| l.leading.beginning().is_none());
        if world.may_begin_by_hand && (up(i) || node.vm == Vm::Stopped) && idle && quiet {
            acts.push(Move::ByHand(i));
            if !up(i) && world.writes > 0 {
                acts.extend([true, false].map(|dies| Move::Unwatched { member: i, dies }));
            }
        }
    }
    if world.faults == 0 {
        return;
    }
    if world.only_breaks {
        return or_break_off(world, acts);
    }
    if world.members().any(up) {
        acts.extend([Move::PowerLoss { loses: false }, Move::PowerLoss { loses: true }]);
    }
    for leader in 0..world.leaders.len() {
        acts.push(Move::LeaderDies(leader));
        if matches!(world.leaders[leader].leading.next(), Ok(Deed::Hold(_) | Deed::Tell(..))) {
            acts.extend([true, false].map(|arrives| Move::Lost { leader, arrives }));
        }
    }
    for i in world.members() {
        let node = &world.nodes[i];
        if up(i) {
            acts.extend([Move::Off { member: i, loses: false }, Move::Stop(i)]);
            if !node.flushed {
                acts.push(Move::Off { member: i, loses: true });
            }
            acts.extend(node.is_being_promoted().then_some(Move::DropPromotion(i)));
            if world.network_fails && world.isolated.is_none() {
                acts.push(Move::Isolate(i));
            }
            if world.agents_fail && world.mute.is_none() {
                acts.push(Move::Mute(i));
            }
            if world.agents_fail && matches!(node.server, Server::Restoring | Server::Joining { .. }) {
                acts.push(Move::Adopt(i));
            }
            if matches!(node.server, Server::Joining { .. }) {
                acts.push(Move::Off { member: i, loses: true });
                if node.life.incremental {
                    acts.push(Move::Overwrite(i));
                }
            }
        } else {
            acts.push(Move::Recreate(i));
            if node.saved.is_some() {
                acts.push(Move::ForgetView(i));
                acts.extend(world.tears.then_some(Move::TearView(i)));
            }
            if world.tears && node.memory.damaged.is_none() {
                acts.extend([true, false].map(|copy| Move::Tear(i, copy)));
            }
        }
        if node.hold.as_ref().is_some_and(|h| orders.contains(&h.order)) {
            acts.push(Move::HoldEnds(i));
        }
    }
    if world.breaks_off {
        or_break_off(world, acts);
    }
    if world.at_once && world.faults > 1 {
        let ends = |act: &Move| matches!(act, Move::Off { .. } | Move::PowerLoss { .. });
        let changes_a_view =
            |act: &Move| ends(act) || matches!(act, Move::Stop(_) | Move::Isolate(_) | Move::Decide(_));
        let up: Vec<usize> = world.members().filter(|i| up(*i)).collect();
        let mut pairs: Vec<Move> =
            up.iter().flat_map(|i| up.iter().filter(move |j| i < j).map(|j| Move::StopBoth(*i, *j))).collect();
        for first in acts.iter().filter(|act| changes_a_view(act)) {
            let then = acts.iter().filter(|then| ends(then) && *then != first);
            pairs.extend(then.map(|then| Move::AtOnce(Box::new([first.clone(), then.clone()]))));
        }
        acts.extend(pairs);
    }
}

/// Each of these may also break off, anywhere.
fn or_break_off(world: &World, acts: &mut Vec<Move>) {
    let breaks: Vec<Move> = acts.iter().filter_map(|act| Some((act, who_acts(world, act)?))).flat_map(breaks).collect();
    acts.extend(breaks);
}

/// The member whose disk is written to by an act, and how many effects that has at most.
fn who_acts(world: &World, act: &Move) -> Option<(usize, u8)> {
    match act {
        Move::Decide(i) => Some((*i, 6)),
        Move::Lead(at) => match world.leaders[*at].leading.next() {
            Ok(Deed::Tell(i, Message::Begin(..))) => Some((i, 8)),
            Ok(Deed::Tell(i, Message::Stop | Message::Part)) => Some((i, 3)),
            _ => None,
        },
        Move::Boot(i) | Move::GiveUp(i) | Move::Stop(i) => Some((*i, 3)),
        Move::Settle(i) => Some((*i, 1)),
        Move::Abandon => world.abandons.map(|(i, _)| (i, 2)),
        Move::GoBack(i) => Some((*i, 8)),
        _ => None,
    }
}

fn breaks((act, (member, effects)): (&Move, (usize, u8))) -> impl Iterator<Item = Move> {
    // A disk that takes no more is found out while a member is about to start; power goes at any moment.
    let starts = matches!(act, Move::Decide(_) | Move::Lead(_) | Move::Abandon | Move::GoBack(_));
    let ways = if starts { &[true, false][..] } else { &[true] };
    (0..=effects).flat_map(|after| ways.iter().map(move |off| (after, *off))).map(move |(after, off)| Move::Breaks {
        act: Box::new(act.clone()),
        member,
        after,
        off,
    })
}

/// Whether a member of a primary component has something left to apply.
fn lags(node: &Node) -> bool {
    let told = node.memory.caught_up.map(|c| c.view) == node.saved.as_ref().map(|v| v.id());
    matches!(node.server, Server::Live { primary: true, .. }) && !(node.flushed && told)
}

fn by_hand(world: &mut World, i: usize) {
    world.may_begin_by_hand = false;
    decided(world, i, &[]);
    // Nobody else knows, nor is asked; what is promised is that nothing is overwritten by it.
    world.second = true;
    let node = &mut world.nodes[i];
    // Its connection to the group is another one, and its process none of ours.
    node.memory.explained_as = Some(Uuid::NIL);
    (node.vm, node.state.known, node.state.safe) = (Vm::Up, true, true);
    let position = node.length();
    let launch = Launch { mode: StartMode::Bootstrap, position, group: None, donors: Vec::new(), print: None };
    world.start(i, &launch);
}

fn price(world: &mut World) {
    world.faults = world.faults.saturating_sub(1);
}

/// Lets it happen, and supervisors see what came of it.
pub fn happen(rules: &Rules, world: &mut World, act: &Move) {
    if let Move::Breaks { act, member, after, off: power } = act {
        let before = world.clone();
        world.cut = Some(Cut { member: *member, left: *after, hit: false });
        happens(rules, world, act);
        if !world.cut.take().is_some_and(|cut| cut.hit) {
            *world = before;
            return;
        }
        price(world);
        if *power {
            off(world, *member, false);
        } else {
            world.rest(*member);
        }
    } else {
        happens(rules, world, act);
    }
    if let Some((i, accepted)) = world.forcing.take() {
        match world.nodes[i].server {
            Server::Restoring => world.forcing = Some((i, accepted)),
            Server::Live { .. } | Server::Joining { .. } => decided(world, i, &accepted),
            Server::Down => {}
        }
    }
    world.served_since |= world.retry.is_some() && world.decided && !world.primaries().is_empty();
    for i in world.members() {
        if world.nodes[i].vm == Vm::Up && world.nodes[i].late.is_none() {
            world.look(i);
        }
        world.nodes[i].renumber_processes();
    }
}

fn happens(rules: &Rules, world: &mut World, act: &Move) {
    match *act {
        Move::AtOnce(ref acts) => acts.iter().for_each(|act| happens(rules, world, act)),
        Move::Write => write(world),
        Move::Off { member, loses } => {
            price(world);
            off(world, member, loses);
        }
        Move::PowerLoss { loses } => {
            price(world);
            world.power_lost = true;
            // All at the same moment: nobody is left to form another view.
            for node in &mut world.nodes {
                if let Server::Live { primary, .. } = &mut node.server {
                    *primary = false;
                }
            }
            world
                .members()
                .filter(|i| world.nodes[*i].vm == Vm::Up)
                .collect::<Vec<_>>()
                .into_iter()
                .for_each(|i| off(world, i, loses));
        }
        Move::Stop(i) => {
            price(world);
            world.leaders.retain(|l| l.home != i);
            world.stop(i, &StopReason::Leave(String::new()));
            world.nodes[i].vm = Vm::Stopped;
        }
        Move::StopBoth(i, j) => {
            let view = world.nodes[j].saved.clone();
            happens(rules, world, &Move::Stop(i));
            world.nodes[j].saved = view;
            happens(rules, world, &Move::Stop(j));
        }
        Move::Boot(i) => {
            world.nodes[i].vm = Vm::Up;
            world.rest(i);
        }
        Move::Recreate(i) => {
            price(world);
            let node = &mut world.nodes[i];
            world.lost_disk |= node.data.is_some();
            (node.data, node.saved, node.memory, node.hold) = (None, None, Memory::default(), None);
            (node.state, node.life, node.mixture, node.earlier) = (State::default(), Default::default(), false, None);
            node.torn_view = false;
            if world.nodes.iter().all(|n| n.data.is_none()) {
                // The only copy there ever was is gone, and with it all that could tell of it.
                world.acknowledged.clear();
            }
        }
        Move::ForgetView(i) => {
            price(world);
            world.nodes[i].saved = None;
            // Beside a member that is empty nothing else tells what that one had.
            world.lost_disk |= world.nodes.iter().any(|n| n.data.is_none());
        }
        Move::TearView(i) => {
            happens(rules, world, &Move::ForgetView(i));
            world.nodes[i].torn_view = true;
        }
        Move::Isolate(i) => {
            price(world);
            world.isolated = Some(i);
            world.network_changed();
        }
        Move::Overhear => {
            world.overheard = true;
            world.network_changed();
        }
        Move::Heal => {
            (world.isolated, world.overheard) = (None, false);
            world.network_changed();
        }
        Move::Decide(i) => {
            let (decision, others) = rules.decide(world, i);
            world.begun_in_maintenance |= world.maintained && !decision.stands();
            let effects = world.machine(i).starts(&decision, &world.ground(i), &others);
            world.begin(i, effects);
        }
        Move::Receive(i) => world.receive(i),
        Move::Overwrite(i) => {
            price(world);
            let node = &mut world.nodes[i];
            (node.life.incremental, node.life.copied) = (false, true);
            (node.data, node.mixture) = (Some(Vec::new()), true);
        }
        Move::Promote(i) => world.promote(i),
        Move::DropPromotion(i) => {
            price(world);
            world.set_under_way(i, false);
        }
        Move::Press(i) => world.press(i),
        Move::Live(i) => {
            let (found, others) = rules.without_primary(world, i);
            world.begun_in_maintenance |= world.maintained && !matches!(found, ByItself::Wait(_));
            let effects = world.machine(i).lives_on(&found, &others);
            world.carry_out(i, effects);
        }
        // Whatever it is that tells so: it may be concluded at any moment.
        Move::GiveUp(i) => world.stop(i, &StopReason::GivenUp(Hopeless::NothingToJoin)),
        Move::Settle(i) => world.settle(i),
        Move::Apply => {
            let late: Vec<usize> = world.members().filter(|i| lags(&world.nodes[*i])).collect();
            for i in late {
                world.nodes[i].flushed = true;
                // Whoever knows how its component came about goes on to know it in each view that grows out of it.
                if matches!(world.nodes[i].server, Server::Live { settled: true, .. }) {
                    world.settle(i);
                }
            }
        }
        Move::Lead(at) => step(rules, world, at),
        Move::LeaderDies(at) => {
            price(world);
            world.leaders.remove(at);
        }
        // It gives up, and releases whom it knows to be held.
        Move::Lost { leader: at, arrives } => {
            price(world);
            let leader = world.leaders[at].clone();
            if arrives && let Ok(deed) = leader.leading.next() {
                carry_out(rules, world, &leader, &deed);
            }
            goes_on_leading(rules, world, &leader, Came::Refused(String::new()));
        }
        Move::HoldEnds(i) => {
            if world.leaders.iter().any(|l| world.nodes[i].hold.as_ref().is_some_and(|h| h.order == l.leading.order()))
            {
                price(world);
            }
            world.nodes[i].hold = None;
        }
        Move::Errand(i) => {
            world.errands -= 1;
            world.lead(i, None);
        }
        Move::Force(i) => person::force(rules, world, i),
        Move::ForceAgain => person::force_again(world),
        Move::Weigh(i) => person::weigh(world, i),
        Move::Abandon => person::abandon(world),
        Move::GoBack(i) => person::go_back(rules, world, i),
        Move::ByHand(i) => {
            by_hand(world, i);
            world.carry_out(i, world.machine(i).adopts_a_first());
        }
        Move::Unwatched { member: i, dies } => {
            by_hand(world, i);
            write(world);
            if dies || !world.end(i) {
                world.crash(i, false);
            }
            world.nodes[i].vm = Vm::Stopped;
        }
        Move::Notice(i) => world.nodes[i].late = None,
        Move::LooksBack(at) => {
            let leader = world.leaders[at].clone();
            let before = World { nodes: leader.before.clone(), ..world.clone() };
            goes_on_leading(rules, world, &leader, Came::Seen(rules.seen_by(&before, &leader)));
            let order = leader.leading.order();
            let begins = world.leaders.iter().any(|it| it.leading.order() == order && it.leading.beginning().is_some());
            let was_held = |i: &usize| before.nodes[*i].hold.as_ref().is_some_and(|hold| hold.order == order);
            world.read_before_fence |= begins && !leader.leading.held().iter().all(was_held);
        }
        Move::Tear(i, copy) => {
            price(world);
            let node = &mut world.nodes[i];
            let before = std::mem::replace(&mut node.memory, Memory::torn(String::new()));
            node.earlier = Some(before).filter(|_| copy);
        }
        Move::Mute(i) => {
            price(world);
            world.mute = Some(i);
        }
        Move::Adopt(i) => {
            price(world);
            world.leaders.retain(|leader| leader.home != i);
            let node = &world.nodes[i];
            let from = node.memory.joining.as_ref().map_or(node.length(), |joining| joining.from);
            world.nodes[i].restored = world.machine(i).adopts(from, node.server != Server::Restoring);
        }
        Move::Unmute => world.mute = None,
        Move::Breaks { .. } => {}
    }
    if !rules.fences {
        // Whoever decides orders at once.
        for at in 0..world.leaders.len() {
            let leader = world.leaders[at].clone();
            if let Ok(Deed::Hold(_)) = leader.leading.next() {
                let cluster = Rules::cluster(world);
                let views = rules.views(sight::all(world, leader.home), Fence::IfHeld);
                let hasty = proof(&Evidence::of(cluster, &views, Fence::IfHeld)).ok().and_then(|proof| {
                    let order = leader.leading.order();
                    Leading::hasty(order, proof, &views, cluster, world.fresh())
                });
                world.leaders[at].leading = hasty.unwrap_or(leader.leading);
            }
        }
    }
}

/// Whether somebody who is up, connected and undamaged can still get somewhere. What a person forced,
/// maintenance, a lost disk, a VM that is off or cut off, and a hold that has not ended yet, are reasons to stand.
pub fn goes_on(rules: &Rules, world: &World) -> bool {
    // An empty disk beside a view that ended before anybody had settled in it tells nothing of what it had.
    let newest =
        world.nodes.iter().filter_map(|n| n.saved.as_ref().or(n.memory.last_view.as_ref())).max_by_key(|v| v.seq);
    let settled_in =
        |view: &SavedView| world.nodes.iter().any(|n| n.memory.caught_up.is_some_and(|c| c.view == view.id()));
    let empty = world.nodes.iter().any(|n| n.data.is_none());
    let excused = world.decided
        || world.mute.is_some()
        || world.nodes.iter().any(|n| lags(n) || n.late.is_some())
        // Nobody begins beside it, and a person tells what becomes of it.
        || world.nodes.iter().any(|n| n.memory.damaged.is_some())
        || world.maintained
        || world.lost_disk
        || empty && newest.is_some_and(|view| !settled_in(view))
        || world.isolated.is_some()
        || !world.leaders.is_empty()
        || world.nodes.iter().any(|n| {
            let settles = matches!(n.server, Server::Live { primary: true, settled: false, .. });
            let moves = matches!(n.server, Server::Restoring | Server::Joining { .. });
            n.vm != Vm::Up || n.hold.is_some() || moves || settles || n.memory.beginning.is_some()
        });
    if excused {
        return true;
    }
    let primary = !world.primaries().is_empty();
    let mut standing_still =
        world.members().filter(|i| !matches!(world.nodes[*i].server, Server::Live { primary: true, .. }));
    let moves = |i: usize| match world.nodes[i].server {
        Server::Live { .. } => !matches!(rules.without_primary(world, i).0, ByItself::Wait(_)),
        _ => !rules.decide(world, i).0.stands(),
    };
    if primary { standing_still.all(moves) } else { standing_still.any(moves) }
}

fn write(world: &mut World) {
    let Some(members) = world.primaries().first().copied() else { return };
    world.writes -= 1;
    let id = world.next;
    world.next += 1;
    world.acknowledged.push(id);
    let serving: Vec<usize> = in_set(members).filter(|i| world.nodes[*i].is_live()).collect();
    for (at, i) in serving.into_iter().enumerate() {
        let node = &mut world.nodes[i];
        node.data.get_or_insert_default().push(id);
        // The one that answered the client has it on disk.
        node.flushed = at == 0;
    }
}

fn off(world: &mut World, i: usize, loses: bool) {
    world.leaders.retain(|l| l.home != i);
    world.crash(i, loses);
    world.nodes[i].vm = Vm::Off;
}

/// A person begins something from member `i`, and gives up what the named members have and this one has not.
pub fn decided(world: &mut World, i: usize, accepted: &[String]) {
    if world.served_since {
        return;
    }
    world.decided = true;
    // Nor does a majority that is left out know of it: it may go on by itself.
    let named = |j: usize| accepted.contains(&format!("mysql/{j}"));
    let is_left_out = |j: usize| world.left_out_of_restore.map_or(named(j), |missing| missing & 1 << j != 0);
    let left_out = world.members().filter(|j| is_left_out(*j) && world.nodes[*j].data.is_some());
    let majority = 2 * left_out.count() > world.nodes.len();
    world.second |= majority;
    let kept = world.nodes[i].data.clone().unwrap_or_default();
    let given_up: Vec<u8> = world.acknowledged.iter().filter(|c| !kept.contains(c)).copied().collect();
    // Whoever has it, and whoever has lost a disk that may have had it.
    let has = |j: usize, c: &u8| world.nodes[j].data.as_ref().is_some_and(|d| d.contains(c));
    let unnamed = |c: &u8| world.members().any(|j| j != i && has(j, c) && !named(j));
    // Who goes back to a backup gives up all.
    world.unnamed |= !accepted.is_empty() && world.left_out_of_restore.is_none() && given_up.iter().any(unnamed);
    world.acknowledged.retain(|c| kept.contains(c));
}
