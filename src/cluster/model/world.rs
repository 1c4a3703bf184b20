//! The world of the model: members with their disks, what runs on them, and the network between them.

use std::ops::{Deref, DerefMut, Range};
use std::sync::Arc;
use std::time::Duration;

use super::orders::Kind;
use crate::cluster::bootstrap::{Force, Once};
use crate::cluster::hold::Hold;
use crate::cluster::leading::Leading;
use crate::cluster::machine::Restored;
use crate::cluster::memory::{Companion, Memory, Remembered};
use crate::cluster::observation::ProcessMark;
use crate::cluster::situation::{H, group_uuid, lineage, member};
use crate::cluster::standing::Standing;
use crate::galera::gvwstate::SavedView;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;

/// A set of members, one bit each.
pub type Members = u8;

/// What a backup restores. No other history has its first commit.
pub const RESTORED: [u8; 1] = [15];
pub const RESTORED_HISTORY: Uuid = Uuid::from_u128(0xbac);

pub fn in_set(members: Members) -> impl Iterator<Item = usize> {
    (0..8).filter(move |i| members & (1 << i) != 0)
}

/// A VM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Vm {
    /// Answers nothing.
    Off,
    /// Answers, and nothing of ours runs: stopped by BOSH.
    Stopped,
    /// Supervisor and agent run.
    Up,
}

/// What `mariadbd` is at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Server {
    Down,
    /// Started with its saved view, SQL closed.
    Restoring,
    /// In the component of these members, SQL closed: it asks for its state.
    Joining {
        group: Members,
    },
    /// SQL is open; in the component of these members.
    Live {
        group: Members,
        primary: bool,
        settled: bool,
    },
}

/// What `grastate.dat` says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct State {
    /// Whether it names the history.
    pub known: bool,
    pub seqno: Option<u64>,
    pub safe: bool,
}

/// What the error log says of the server's last life.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Life {
    pub process: i32,
    /// Where the component stood that it made by itself.
    pub alone: Option<u64>,
    /// All of its state has come.
    pub joined: bool,
    /// That comes as an incremental transfer, or as a full copy.
    pub incremental: bool,
    pub copied: bool,
    pub ended: bool,
}

/// A member.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Node {
    pub vm: Vm,
    /// The commits that it has, in order. None where it has no data directory of a cluster.
    pub data: Option<Vec<u8>>,
    /// Whether the last one is applied and on disk.
    pub flushed: bool,
    /// A full copy had begun to write over its data, and broke off.
    pub mixture: bool,
    pub state: State,
    pub saved: Option<SavedView>,
    /// The file of that is there, and says nothing.
    pub torn_view: bool,
    /// A view in which nobody was yet, for Galera to restore.
    pub offered: Option<SavedView>,
    /// The UUID of its server in the group: it keeps that, but for one that it was offered.
    pub known_as: Uuid,
    pub life: Life,
    pub memory: Memory,
    /// What it remembered before its last change, where what it remembers cannot be read.
    pub earlier: Option<Memory>,
    /// Where it stood when its supervisor found it down.
    pub stands: Standing,
    pub server: Server,
    /// How its data was, while it restores its view.
    pub restored: Option<Restored>,
    /// Others are lost to it, and it has not noticed: all that it tells is from before.
    pub late: Option<Late>,
    /// The name of its server's group, where that is not the cluster's own.
    pub group: Option<String>,
    pub hold: Option<Hold>,
    pub promotion: Option<Promotion>,
}

/// A member's supervisor wants its component made primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Promotion {
    pub order: Uuid,
    /// Galera was asked, and has not dropped that.
    pub under_way: bool,
}

/// What a server still tells of a component that it has lost.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Late {
    pub group: Members,
    pub saved: Option<SavedView>,
}

/// A member that brings the cluster back, or an errand that was forced, step by step.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Leader {
    /// The member on whose VM it runs.
    pub home: usize,
    pub leading: Leading,
    /// Its time passes while it waits for members of whom none gets any further.
    pub now: Duration,
    /// The members as they were before it held any, where answers may be late.
    pub before: Vec<Shared<Node>>,
}

/// An errand on this member that was given a choice, and tries once more where that breaks off.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Retry {
    pub home: usize,
    pub force: Force,
    pub once: Once,
}

/// The effects of one member's act end after so many: its power goes, or its disk takes no more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Cut {
    pub member: usize,
    pub left: u8,
    pub hit: bool,
}

/// What of a member's own machine a test takes away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Weak {
    /// What it remembers never gets to its disk.
    RemembersNothing,
    /// Galera's file goes on to claim what it claimed.
    ConfirmsNothing,
    /// A saved view is restored under the names that its members had.
    KeepsNames,
    /// Whoever alone has the state leaves the others behind in its component.
    LeavesJoiners,
    /// A promotion is asked for once.
    AsksOnce,
    /// A saved view that says nothing is left where Galera finds it.
    LeavesTornViews,
    /// A restore goes on without whoever is lost meanwhile.
    RestoresWithoutAnybody,
    /// An errand that tries again goes by the choice that it was given, whatever has been since.
    ForcesAgain,
    /// It does the second before the first.
    Swaps(Kind, Kind),
}

/// Shared by all worlds in which it is the same, and copied where one of them changes it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Shared<T>(Arc<T>);

impl<T> Deref for Shared<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for Shared<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

/// Everything.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct World {
    pub weak: Option<Weak>,
    pub nodes: Vec<Shared<Node>>,
    /// The member that is cut off from the others.
    pub isolated: Option<usize>,
    /// Galera hears that one again, and no agent does yet.
    pub overheard: bool,
    /// The member whose agent does not answer, while all else on its VM goes on.
    pub mute: Option<usize>,
    pub acknowledged: Vec<u8>,
    pub next: u8,
    pub views: u32,
    pub leaders: Vec<Leader>,
    /// What may still go wrong.
    pub faults: u8,
    pub writes: u8,
    /// How many errands may still be run.
    pub errands: u8,
    /// A person may force a bootstrap once, or begin one by hand.
    pub may_force: bool,
    pub may_begin_by_hand: bool,
    /// That errand may try again.
    pub retries: bool,
    pub retry: Option<Retry>,
    /// A primary component has been since that person chose: what is begun now, nobody has answered for.
    pub served_since: bool,
    /// A person may give up the data of a member once, or take the cluster back to a backup.
    pub may_abandon: bool,
    pub may_go_back: bool,
    /// The order to give up this member's data is on its way, with where that is to stand.
    pub abandons: Option<(usize, Option<Position>)>,
    /// A person goes back to a backup, and has named these as missing.
    pub left_out_of_restore: Option<Members>,
    /// The network may fail. What a person began by hand has the name of the cluster's group; beside others that go on
    /// where nobody sees them, Galera would merge both once the network heals, whatever they have.
    pub network_fails: bool,
    /// Agents may fail too.
    pub agents_fail: bool,
    /// What a member does may break off anywhere.
    pub breaks_off: bool,
    /// Nothing else goes wrong.
    pub only_breaks: bool,
    /// A state transfer takes its time, and whatever happens may happen meanwhile.
    pub transfers: bool,
    /// Galera may hear a member that was cut off before any agent does.
    pub heals_in_parts: bool,
    /// Two things may happen between two looks of a supervisor.
    pub at_once: bool,
    /// No members begin together, as where there is an arbitrator.
    pub one_by_one: bool,
    /// Galera takes its time to notice that members are lost.
    pub notices_late: bool,
    /// An agent may answer with what it saw before it was asked.
    pub answers_late: bool,
    /// What a member remembers, and its saved view, may be torn while its VM is off.
    pub tears: bool,
    /// Where the act under way breaks off.
    pub cut: Option<Cut>,
    /// A person begins something from this member, and gives up what these have; with others who are not there yet.
    pub forcing: Option<(usize, Vec<String>)>,
    /// A person did either: whoever was left out waits for a person.
    pub decided: bool,
    /// That person began a second primary component beside one that lived where nobody looked.
    pub second: bool,
    /// A person's force lost something of a member that the person did not name.
    pub unnamed: bool,
    /// A member's own commits were thrown away.
    pub wiped: bool,
    /// Galera was told another position than that of the data.
    pub misled: bool,
    /// A beginning was decided by what a member had said before it was held.
    pub read_before_fence: bool,
    /// Galera was started with files that did not let it do what was meant.
    pub started_in_vain: bool,
    /// A leader has waited for a promotion that Galera dropped, and that nobody asks for again.
    pub dropped_for_good: bool,
    /// A disk was lost.
    pub lost_disk: bool,
    pub power_lost: bool,
    /// The whole cluster is in maintenance, which every member has on its disk.
    pub maintained: bool,
    /// Something was begun by itself all the same.
    pub begun_in_maintenance: bool,
}

pub fn uuid(n: usize) -> Uuid {
    group_uuid(u32::try_from(n).unwrap())
}

pub fn companion(n: usize) -> Companion {
    let member = member(u32::try_from(n).unwrap());
    Companion { name: member.name, id: member.id }
}

/// A process by its number.
pub fn mark(pid: i32) -> ProcessMark {
    ProcessMark { pid, started: 1 }
}

impl Node {
    /// The history of its data.
    pub fn history(&self) -> Uuid {
        if self.data.as_ref().is_some_and(|data| data.starts_with(&RESTORED)) { RESTORED_HISTORY } else { H }
    }

    /// Where its data goes to.
    pub fn length(&self) -> Option<Position> {
        Position::new(self.history(), self.data.as_ref()?.len() as u64)
    }

    /// Whether its server was offered a view in which nobody was yet.
    pub fn is_offered_a_view(&self) -> bool {
        self.offered.is_some() && self.saved.is_none()
    }

    /// Whether Galera is about to make its component primary.
    pub fn is_being_promoted(&self) -> bool {
        self.promotion.is_some_and(|promotion| promotion.under_way)
    }

    /// Whether SQL is open.
    pub fn is_live(&self) -> bool {
        matches!(self.server, Server::Live { .. })
    }

    /// Processes are told from each other, and nothing hangs on their numbers: one world for all that differ in these.
    fn renumbered(&self) -> (i32, Option<ProcessMark>, Option<i32>) {
        let (life, started) = (self.life.process, self.memory.started.map(|mark| mark.pid));
        let second = if started == Some(life) { 1 } else { 2 };
        let accounted = self.memory.accounted.map(|pid| match pid {
            pid if pid == life => 1,
            pid if Some(pid) == started => second,
            _ => 3,
        });
        (1, started.map(|_| mark(second)), accounted)
    }
}

impl Shared<Node> {
    pub fn renumber_processes(&mut self) {
        let numbers = self.renumbered();
        if numbers != (self.life.process, self.memory.started, self.memory.accounted) {
            (self.life.process, self.memory.started, self.memory.accounted) = numbers;
        }
    }
}

impl World {
    /// All members in one primary component, with one commit.
    pub fn healthy(members: usize, faults: u8, writes: u8) -> World {
        let lineage = lineage(&[(1, 0)]);
        let all: Members = (1 << members) - 1;
        let mut world = World::empty(members, faults, writes);
        for (i, node) in world.nodes.iter_mut().enumerate() {
            node.data = Some(vec![1]);
            (node.state.known, node.life.process) = (true, 1);
            node.memory = Remembered {
                incarnation: lineage.newest().map(|i| i.id),
                lineage: lineage.clone(),
                started: Some(mark(1)),
                explained_as: Some(uuid(i)),
                ..Remembered::default()
            }
            .into();
        }
        (world.acknowledged, world.next) = (vec![1], 2);
        world.form(all);
        for i in world.members() {
            world.nodes[i].flushed = true;
            world.look(i);
            world.settle(i);
        }
        world
    }

    /// A new deployment: VMs are there, nothing runs.
    pub fn empty(members: usize, faults: u8, writes: u8) -> World {
        let node = Node {
            vm: Vm::Up,
            data: None,
            flushed: true,
            mixture: false,
            state: State::default(),
            saved: None,
            torn_view: false,
            offered: None,
            known_as: Uuid::NIL,
            life: Life::default(),
            memory: Memory::default(),
            earlier: None,
            stands: Standing::Empty,
            server: Server::Down,
            restored: None,
            late: None,
            group: None,
            hold: None,
            promotion: None,
        };
        World {
            weak: None,
            nodes: (0..members).map(|i| Shared(Arc::new(Node { known_as: uuid(i), ..node.clone() }))).collect(),
            isolated: None,
            overheard: false,
            mute: None,
            acknowledged: Vec::new(),
            next: 1,
            views: 0,
            leaders: Vec::new(),
            faults,
            writes,
            errands: 0,
            may_force: false,
            may_begin_by_hand: false,
            retries: false,
            retry: None,
            served_since: false,
            may_abandon: false,
            may_go_back: false,
            abandons: None,
            left_out_of_restore: None,
            network_fails: true,
            agents_fail: false,
            breaks_off: false,
            only_breaks: false,
            transfers: false,
            heals_in_parts: false,
            at_once: false,
            one_by_one: false,
            notices_late: false,
            answers_late: false,
            tears: false,
            cut: None,
            forcing: None,
            decided: false,
            second: false,
            unnamed: false,
            wiped: false,
            misled: false,
            read_before_fence: false,
            started_in_vain: false,
            dropped_for_good: false,
            lost_disk: false,
            power_lost: false,
            maintained: false,
            begun_in_maintenance: false,
        }
    }

    pub fn members(&self) -> Range<usize> {
        0..self.nodes.len()
    }

    /// The same, and a person who may force a bootstrap once.
    pub fn with_force(self) -> World {
        World { may_force: true, ..self }
    }

    /// The same, and a person who may once start a server that is down, alone, as the first of a component.
    pub fn with_hands(self) -> World {
        World { may_begin_by_hand: true, network_fails: false, ..self }
    }

    /// The same, and that errand may try once more.
    pub fn with_retry(self) -> World {
        World { retries: true, ..self.with_force() }
    }

    /// The same, and a person who may once give up the data of a member.
    pub fn with_rejoin(self) -> World {
        World { may_abandon: true, ..self }
    }

    /// The same, and a person who may once take the cluster back to a backup.
    pub fn with_restore(self) -> World {
        World { may_go_back: true, ..self }
    }

    /// The same, and agents that fail.
    pub fn with_mute_agents(self) -> World {
        World { agents_fail: true, ..self }
    }

    /// The same, and what a member does may break off anywhere.
    pub fn with_breaks(self) -> World {
        World { breaks_off: true, ..self }
    }

    /// The same, and state transfers that take their time.
    pub fn with_transfers(self) -> World {
        World { transfers: true, ..self }
    }

    /// The same, and a network that heals for Galera first.
    pub fn healing_in_parts(self) -> World {
        World { heals_in_parts: true, ..self }
    }

    /// The same, and two things may happen between two looks of a supervisor.
    pub fn with_haste(self) -> World {
        World { at_once: true, ..self }
    }

    /// The same, and a Galera that takes its time to notice who is lost.
    pub fn noticing_late(self) -> World {
        World { notices_late: true, ..self }
    }

    /// The same, and agents that may answer with what they saw before.
    pub fn answering_late(self) -> World {
        World { answers_late: true, ..self }
    }

    /// The same, and disks that may tear what a member remembers, and its saved view.
    pub fn with_torn_files(self) -> World {
        World { tears: true, ..self }
    }

    /// The same, and members begin one by one.
    pub fn one_by_one(self) -> World {
        World { one_by_one: true, ..self }
    }

    /// The same, and machines that are weaker than production's.
    pub fn weakened(self, weak: Weak) -> World {
        World { weak: Some(weak), ..self }
    }

    /// The same, and so many errands.
    pub fn with_errands(self, errands: u8) -> World {
        World { errands, ..self }
    }

    /// The same, in maintenance.
    pub fn in_maintenance(self) -> World {
        World { maintained: true, ..self }
    }

    pub fn connected(&self, a: usize, b: usize) -> bool {
        a == b || (self.isolated != Some(a) && self.isolated != Some(b))
    }

    /// Whether Galera has a connection between both.
    pub fn linked(&self, a: usize, b: usize) -> bool {
        self.connected(a, b) || self.overheard
    }

    /// Whether the agent of one is heard by the other.
    pub fn heard(&self, from: usize, of: usize) -> bool {
        from == of || (self.connected(from, of) && self.mute != Some(of))
    }

    /// The primary components that serve, by their members.
    pub fn primaries(&self) -> Vec<Members> {
        let mut found: Vec<Members> = self
            .nodes
            .iter()
            .filter_map(|n| match n.server {
                Server::Live { group, primary: true, .. } => Some(group),
                _ => None,
            })
            .collect();
        found.sort_unstable();
        found.dedup();
        found
    }

    pub fn has_all_acknowledged(&self, members: Members) -> bool {
        in_set(members)
            .filter(|i| self.nodes[*i].is_live())
            .all(|i| self.acknowledged.iter().all(|c| self.nodes[i].data.as_ref().is_some_and(|d| d.contains(c))))
    }
}
