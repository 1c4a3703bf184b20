//! Whoever recovers the cluster in the model: production's [`Leading`], whose deeds are carried out here, one a step.

use std::time::Duration;

use super::protocol::decided;
use super::world::{Leader, Members, Node, Server, Vm, World, in_set, uuid};
use super::{Rules, sight};
use crate::cluster::bootstrap::{Force, Way};
use crate::cluster::hold::{Hold, OrderedStart, Refusal, grant, renew};
use crate::cluster::leading::{self, Came, Circumstances, Deed, Leading, Message, Patience, RENEWED_EVERY};
use crate::cluster::machine::ordered::Ordered;
use crate::cluster::machine::{Effect, Launch, Machine};
use crate::cluster::standing::{Provenance, Standing};
use crate::galera::uuid::Uuid;

/// An order that nobody has, nor remembers.
pub fn next_order(world: &World) -> Uuid {
    let remembers = |node: &Node, order: Uuid| {
        let mut announced = node.memory.announced.iter().filter_map(|a| a.together.as_ref());
        let promoted_by = node.promotion.is_some_and(|promotion| promotion.order == order);
        promoted_by
            || node.hold.as_ref().is_some_and(|h| h.order == order)
            || announced.any(|together| together.order == order)
    };
    let known = |order: &Uuid| {
        world.leaders.iter().any(|l| l.leading.order() == *order) || world.nodes.iter().any(|n| remembers(n, *order))
    };
    (1000..).map(Uuid::from_u128).find(|order| !known(order)).unwrap()
}

impl World {
    /// A member, or an errand on it, begins to bring the cluster back.
    pub fn lead(&mut self, home: usize, force: Option<Force>) {
        let to_hold: Vec<usize> = self.members().filter(|j| reaches(self, home, *j)).collect();
        let leading = Leading::new(next_order(self), force, &to_hold);
        let leading = if self.one_by_one { leading.one_by_one() } else { leading };
        let before = if self.answers_late { self.nodes.clone() } else { Vec::new() };
        self.leaders.push(Leader { home, leading, now: Duration::ZERO, before });
    }
}

pub fn reaches(world: &World, home: usize, i: usize) -> bool {
    world.heard(home, i) && world.nodes[i].vm == Vm::Up
}

/// The leader's next message, or its next look.
pub fn step(rules: &Rules, world: &mut World, at: usize) {
    let leader = world.leaders[at].clone();
    let Ok(deed) = leader.leading.next() else { return };
    let came = carry_out(rules, world, &leader, &deed);
    goes_on_leading(rules, world, &leader, came);
}

/// How long a leader waits is of no matter here, but that it looks after its holds and orders meanwhile, and does not
/// wait for ever.
const PATIENCE: Patience = Patience { stop: LONG, start: LONG, join_stall: LONG };
const LONG: Duration = Duration::from_secs(600);

/// What follows for the leader, up to the next thing that may come too late, or see something else.
pub fn goes_on_leading(rules: &Rules, world: &mut World, leader: &Leader, mut came: Came) {
    let cluster = Rules::cluster(world);
    let Some(at) = world.leaders.iter().position(|l| l.leading.order() == leader.leading.order()) else {
        // Its own VM is off since.
        return;
    };
    // Nobody waits for a member of that name.
    let is_free = |name: &Uuid| {
        let knows =
            |node: &Node| node.known_as.same_member(*name) || node.saved.as_ref().is_some_and(|view| view.has(*name));
        !world.nodes.iter().any(|node| knows(node))
    };
    let free = |i: usize| (0..).map(|n| uuid(i + 8 * n)).find(is_free).unwrap();
    let uuids: Vec<Uuid> = world.members().map(free).collect();
    let (mut leading, mut now, mut in_vain) = (leader.leading.clone(), leader.now, 0);
    loop {
        let before = leading.clone();
        leading.came(
            came.clone(),
            &Circumstances { cluster, patience: PATIENCE, now, fresh: world.fresh(), uuids: &uuids },
        );
        if leading == before {
            if leading.waits_for().iter().any(|i| moves(rules, world, *i)) {
                break;
            }
            // It waits for members of whom none gets any further.
            assert!(in_vain < 2, "it waits for ever: {leading:?}");
            let unpromoted = |i: &usize| world.nodes[*i].promotion.is_some_and(|it| it.order == leading.order());
            world.dropped_for_good |= leading.waits_for().iter().any(unpromoted);
            now += if in_vain == 0 { RENEWED_EVERY } else { LONG };
            in_vain += 1;
            continue;
        }
        in_vain = 0;
        if let (None, Some(beginning), Some(_)) = (before.beginning(), leading.beginning(), leading.force()) {
            // One that lives where nobody can look is nobody's fault; one whose ports are open is seen, whatever its
            // agent does.
            let out_of_sight = |group: &Members| in_set(*group).all(|j| !world.connected(beginning.member(), j));
            world.second |= !world.served_since && world.primaries().iter().any(out_of_sight);
        }
        came = match leading.next() {
            Ok(deed @ (Deed::Prepare(_) | Deed::Renew | Deed::Write(_))) => carry_out(rules, world, leader, &deed),
            Ok(Deed::Look(_)) if !leading.weighs() => Came::Seen(rules.seen_by(world, leader)),
            Ok(_) => break,
            Err(_) => return release(world, at, leading.asked()),
        };
    }
    (world.leaders[at].leading, world.leaders[at].now) = (leading, now);
}

/// Whether this member gets any further by itself, under its hold.
fn moves(rules: &Rules, world: &World, i: usize) -> bool {
    let node = &world.nodes[i];
    match node.server {
        _ if node.vm != Vm::Up || node.late.is_some() => true,
        // Whoever it waits for is there, or does not come.
        Server::Restoring => false,
        Server::Joining { .. } | Server::Live { primary: true, settled: false, .. } => true,
        Server::Live { primary: true, .. } => false,
        Server::Live { .. } => node.is_being_promoted() || world.presses(i).is_some(),
        Server::Down => {
            let (decision, _) = rules.decide(world, i);
            !decision.stands() && decision.is_let(node.hold.is_some())
        }
    }
}

/// What comes of what a leader does.
pub fn carry_out(rules: &Rules, world: &mut World, leader: &Leader, deed: &Deed) -> Came {
    let done = match deed {
        Deed::Hold(i) => return hold(world, leader, *i, grant),
        Deed::Renew => {
            leader.leading.held().iter().filter(|i| hold(world, leader, **i, renew) != Came::Done).count() == 0
        }
        Deed::Look(_) => return Came::Seen(rules.seen_by(world, leader)),
        Deed::Tell(i, message) => reaches(world, leader.home, *i) && obey(rules, world, leader, *i, message),
        Deed::Prepare(_) | Deed::Write(_) => true,
    };
    if done { Came::Done } else { Came::Refused(String::new()) }
}

/// What a leader asks for.
pub fn hold_by(order: Uuid) -> Hold {
    Hold {
        order,
        owner: String::new(),
        leads: true,
        reason: String::new(),
        seconds: 30,
        bootstrapped: false,
        started: false,
    }
}

fn hold(world: &mut World, leader: &Leader, i: usize, grant: fn(Option<&Hold>, Hold) -> Result<Hold, Refusal>) -> Came {
    match grant(world.nodes[i].hold.as_ref(), hold_by(leader.leading.order())) {
        _ if !reaches(world, leader.home, i) => Came::Refused(String::new()),
        Err(Refusal::HeldByAnother(hold)) => Came::HeldBy(leading::Leader { order: hold.order, owner: hold.owner }),
        Err(why) => Came::Refused(why.to_string()),
        Ok(hold) => {
            world.nodes[i].hold = Some(hold);
            Came::Done
        }
    }
}

/// A message arrives, however late: whether it is obeyed.
fn obey(rules: &Rules, world: &mut World, leader: &Leader, i: usize, message: &Message) -> bool {
    let order = leader.leading.order();
    let (node, ground) = (&world.nodes[i], world.ground(i));
    let stands = match node.length() {
        Some(position) if node.is_live() => Standing::At { position, from: Provenance::LiveSql },
        _ => node.stands.clone(),
    };
    let by = Ordered {
        order,
        phase: sight::phase(node),
        runs: node.server != Server::Down,
        without_quorum: matches!(node.server, Server::Live { primary: false, .. }),
        stands: &stands,
        offered: node.is_offered_a_view(),
        kept: None,
    };
    let machine = world.machine(i);
    let machine = Machine { hold: (rules.holds)(machine.hold.as_ref(), order), ..machine };
    let start = |start, begin| machine.is_ordered_to_start(&by, start, begin, &ground, String::new());
    let obeyed = match message {
        Message::Stop => machine.is_ordered_to_stop(&by, false),
        Message::Part => machine.is_ordered_to_stop(&by, true),
        Message::Announce(beginning) => machine.is_told(order, beginning),
        Message::Join => start(OrderedStart::Join, None),
        Message::Begin(Way::Promote, begin) => start(OrderedStart::Promote, Some(begin)),
        Message::Begin(Way::Bootstrap, begin) => start(OrderedStart::Bootstrap, Some(begin)),
    };
    let Ok(effects) = obeyed else { return false };
    if let (Message::Begin(_, begin), Some(force)) = (message, leader.leading.force()) {
        // Members that begin together have begun nothing before they have found each other.
        match begin.together {
            Some(_) => world.forcing = Some((i, force.accept_missing.clone())),
            None => decided(world, i, &force.accept_missing),
        }
    }
    let own_group = |effect| match effect {
        Effect::Start(launch) if !rules.own_group => Effect::Start(Launch { group: None, ..launch }),
        other => other,
    };
    world.begin(i, effects.into_iter().map(own_group).collect());
    true
}

/// Gives back what can be reached; the rest ends by itself.
fn release(world: &mut World, at: usize, held: &[usize]) {
    let leader = world.leaders.remove(at);
    for i in held {
        let ours = world.nodes[*i].hold.as_ref().is_some_and(|h| h.order == leader.leading.order());
        if ours && reaches(world, leader.home, *i) {
            world.nodes[*i].hold = None;
        }
    }
}
