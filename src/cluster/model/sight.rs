//! What members see of each other, and what a supervisor finds of its own: the world, as the production's own
//! observations.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;

use super::world::{Members, Node, Server, Shared, Vm, World, in_set};
use crate::cluster::memory::DataPrint;
use crate::cluster::observation::{Disk, File, MemberView, Observation, Phase, PortAnswer, Sight, Sql};
use crate::cluster::situation::{H, down, member, primary, refused, running, silent};
use crate::cluster::standing::{Found, Standing, Trace, Unknown, begun_unseen, stands_at_rest, unentered};
use crate::galera::grastate::Grastate;
use crate::galera::gvwstate::SavedView;
use crate::galera::log_lines::LogKind;
use crate::galera::position::Position;
use crate::galera::recovery::Recovered;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{ClusterStatus, LocalState};

/// `grastate.dat`.
pub fn file(node: &Node) -> File<Grastate> {
    if node.data.is_none() {
        return File::Absent;
    }
    File::Present(Grastate {
        version: String::new(),
        uuid: if node.state.known { node.history() } else { Uuid::NIL },
        seqno: node.state.seqno.map_or(-1, |seqno| i64::try_from(seqno).unwrap()),
        safe_to_bootstrap: node.state.safe,
    })
}

fn disk(node: &Node) -> Disk {
    Disk {
        unreadable: None,
        initialised: true,
        user_databases: node.data.is_some(),
        grastate: file(node),
        saved_view: view_file(node),
        cache_history: node.data.is_some().then_some(node.history()),
    }
}

/// `gvwstate.dat`.
pub fn view_file(node: &Node) -> File<SavedView> {
    let none = if node.torn_view { File::Garbled(String::new()) } else { File::Absent };
    shown_view(node).cloned().map_or(none, File::Present)
}

/// Galera's saved view, as it is found at this moment.
pub fn shown_view(node: &Node) -> Option<&SavedView> {
    node.late.as_ref().map_or(node.saved.as_ref(), |late| late.saved.as_ref())
}

/// The component that its server tells of, and whether it calls that primary.
pub fn shown_component(node: &Node) -> Option<(Members, bool)> {
    match (&node.late, node.server) {
        (Some(late), _) => Some((late.group, true)),
        (None, Server::Live { group, primary, .. }) => Some((group, primary)),
        _ => None,
    }
}

/// The data as it is.
pub fn print(node: &Node) -> DataPrint {
    let commits = node.data.iter().flatten();
    DataPrint(commits.fold(u64::from(node.mixture), |print, commit| print * 16 + u64::from(*commit)))
}

/// What its supervisor finds of a member that is down.
pub fn found(node: &Node) -> Found {
    let (disk, memory, life) = (disk(node), &node.memory, node.life);
    let says = |kind| match kind {
        LogKind::BegunAlone => life.alone.is_some(),
        LogKind::StateComplete => life.joined,
        LogKind::Incremental => life.incremental,
        LogKind::Ended => life.ended,
        _ => false,
    };
    let joins = memory.joining.is_some();
    let trace = Trace {
        print: joins.then(|| print(node)),
        half_copied: joins && node.mixture,
        copied: joins && life.copied && memory.started.is_some_and(|mark| mark.pid == life.process),
        ..Trace::of(Some(life.process), says, memory)
    };
    let recover = || Ok(node.length().map_or(Recovered::Nothing, Recovered::At));
    let (standing, doubt) = stands_at_rest(&disk, memory, &trace, recover);
    let at = |seqno| Position::new(node.history(), seqno);
    let begun_unseen = begun_unseen(&disk, memory, &trace).then(|| life.alone.and_then(at));
    let unentered = unentered(node.is_offered_a_view(), &standing, memory);
    Found { standing, doubt, trace, begun_unseen, unentered, lacks_tables: Vec::new(), print: None }
}

/// Which observation belongs to a member that is like this, of so many, in maintenance or not.
type Known = HashMap<Shared<Node>, Arc<Observation>>;

thread_local! {
    /// Most acts change one member, and the observations of all others are as before.
    static KNOWN: RefCell<HashMap<(usize, usize, bool), Known>> = RefCell::default();
}

/// What the agent of a member reports.
pub fn observation(world: &World, i: usize) -> Arc<Observation> {
    /// Some hundred megabytes.
    const MOST: usize = 20_000;
    let node = &world.nodes[i];
    KNOWN.with_borrow_mut(|known| {
        let known = known.entry((i, world.nodes.len(), world.maintained)).or_default();
        if let Some(seen) = known.get(node) {
            return Arc::clone(seen);
        }
        if known.len() > MOST {
            known.clear();
        }
        let seen = Arc::new(observed(world, i));
        known.insert(node.clone(), Arc::clone(&seen));
        seen
    })
}

fn observed(world: &World, i: usize) -> Observation {
    let node = &world.nodes[i];
    let n = u32::try_from(i).unwrap();
    let seqno = node.data.as_ref().map_or(0, |d| d.len() as u64);
    let members = |group| -> Vec<u32> { in_set(group).map(|m| u32::try_from(m).unwrap()).collect() };
    let mut seen = match node.server {
        Server::Down => {
            let mut seen = down(n, seqno);
            seen.position = node.stands.clone();
            seen.sql = Sql::Closed { why: "down".into() };
            seen
        }
        Server::Restoring => running(n, seqno),
        Server::Joining { .. } => {
            let mut seen = running(n, seqno);
            if node.data.is_none() || node.life.copied {
                seen.position = Standing::unknown(Unknown::NotLookedYet, "");
            }
            seen
        }
        Server::Live { .. } if shown_component(node).is_some_and(|(_, primary)| primary) => {
            let group = shown_component(node).map_or(0, |(group, _)| group);
            // What waits in its queue is delivered to it, and not in `wsrep_last_committed` yet.
            let applied = if node.flushed { seqno } else { seqno.saturating_sub(1) };
            primary(n, applied, &members(group)).phase(Phase::Serving)
        }
        Server::Live { group, .. } => {
            let o = primary(n, seqno, &members(group)).state(ClusterStatus::NonPrimary, LocalState::Initialized);
            // Galera has had all the time that it needs to merge what can be merged.
            o.phase(Phase::Serving).view_for(3600)
        }
    };
    if node.history() != H && node.server != Server::Down {
        in_history(&mut seen, node.history());
    }
    if let Some(wsrep) = &mut seen.wsrep {
        wsrep.gcomm_uuid = Some(node.known_as);
    }
    if let Some(process) = &mut seen.process {
        (process.pid, process.started) = (node.life.process, 1);
    }
    // Whoever asks for it waits until it is so. A causal read needs the whole group (`spec/cluster/not_lost_spec.rb`,
    // A2).
    seen.applied_all = node.flushed && seen.wsrep.is_some() && node.late.is_none();
    seen.disk = disk(node);
    seen.memory = node.memory.clone();
    seen = seen.of(u32::try_from(world.nodes.len()).unwrap());
    if world.maintained {
        seen = seen.maintained();
    }
    if let Some(hold) = &node.hold {
        seen = seen.held_as(hold.clone(), phase(node));
    }
    seen
}

fn in_history(seen: &mut Observation, history: Uuid) {
    let moved = |position: Position| Position::new(history, position.seqno());
    if let Standing::At { position, .. } = &mut seen.position {
        *position = moved(*position).unwrap();
    }
    if let Some(process) = &mut seen.process {
        process.start_position = process.start_position.and_then(moved);
    }
    if let Some(wsrep) = &mut seen.wsrep {
        (wsrep.cluster_state_uuid, wsrep.local_state_uuid) = (Some(history), Some(history));
    }
}

/// What its supervisor is at.
pub fn phase(node: &Node) -> Phase {
    match node.server {
        Server::Down if node.hold.is_some() => Phase::Held,
        Server::Down => Phase::Waiting,
        Server::Restoring | Server::Joining { .. } => Phase::Starting,
        Server::Live { .. } => Phase::Serving,
    }
}

/// What member `i` sees of all, itself included.
pub fn all(world: &World, i: usize) -> Vec<MemberView> {
    world.members().map(|j| view(world, i, j)).collect()
}

fn view(world: &World, from: usize, of: usize) -> MemberView {
    let n = u32::try_from(of).unwrap();
    let node = &world.nodes[of];
    match node.vm {
        _ if !world.connected(from, of) => silent(n),
        Vm::Off => silent(n),
        Vm::Stopped => MemberView { galera_port: Some(PortAnswer::Refused), ..refused(n) },
        Vm::Up if !world.heard(from, of) => {
            let port = if node.server == Server::Down { PortAnswer::Refused } else { PortAnswer::Open };
            MemberView { galera_port: Some(port), ..silent(n) }
        }
        Vm::Up => MemberView {
            member: member(n),
            sight: Sight::Seen(observation(world, of)),
            galera_port: None,
            relayed_by: None,
        },
    }
}
