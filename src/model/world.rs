//! The state of the model: members with their disks and processes, the network, and the remaining fault budget.

use std::ops::{Deref, DerefMut, Range};
use std::sync::Arc;
use std::time::Duration;

use galera::gvwstate::{SavedView, ViewId};
use galera::position::Position;
use galera::uuid::Uuid;
use protocol::coordinator::Coordinator;
use protocol::fixtures::{STATE_UUID, epoch_history, gcomm_uuid};
use protocol::rules::bootstrap::{ForcedBootstrap, ForcedBootstrapExpiry};
use protocol::state::{MemberState, MemberStateFields};
use protocol::supervisor::transitions::PcRecoveryBaseline;
use protocol::types::fence::Fence;
use protocol::types::position_status::PositionStatus;
use protocol::types::server_process::ProcessId;

use crate::effect_order_check::EffectKind;

/// A set of members, in which bit `i` is set for member `i`.
pub type MemberBitset = u8;

/// The commits in the simulated backup. No other history starts with this commit.
pub const BACKUP_COMMITS: [u8; 1] = [15];
pub const BACKUP_STATE_UUID: Uuid = Uuid::from_u128(0xbac);

pub fn member_indices(members: MemberBitset) -> impl Iterator<Item = usize> {
    (0..8).filter(move |i| members & (1 << i) != 0)
}

pub fn to_bitset(indices: impl Iterator<Item = usize>) -> MemberBitset {
    indices.fold(0, |set, i| set | 1 << i)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SimVmState {
    /// Powered off: connections time out.
    Off,
    /// Stopped by BOSH: the VM is reachable, but no job runs.
    Stopped,
    /// The supervisor and the agent are running.
    Up,
}

/// State of a simulated `mariadbd`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SimServerState {
    Down,
    /// Started with a saved view and waiting for its members. SQL is not available.
    PcRecovering,
    /// Waiting for a state transfer as a member of `component`. SQL is available only if the server `has_served`
    /// before, and Galera has merged it into the component.
    Joining {
        component: MemberBitset,
        has_served: bool,
    },
    /// Accepting SQL connections as a member of `component`.
    Live {
        component: MemberBitset,
        primary: bool,
        origin_recorded: bool,
    },
    /// Shutting down: the server has left its group and reports no status, but its process still exists.
    Stopping(SimStop),
}

/// The cause of a shutdown that is in progress.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SimStop {
    /// A coordinator asked for it. The fields are those of the supervisor's `ShutdownPlan`.
    Requested { was_last_member: bool, preserve_gvwstate: bool },
    /// A signal bypassed the supervisor.
    External,
}

/// What a running node knows about its group. Galera keeps this in memory, so a restart resets it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct SimGroupMemory {
    /// The highest view number that the node has seen.
    pub view_seq: u32,
    /// Whether the current view is primary. The state exchange can still have failed.
    pub has_quorum: bool,
    /// The highest-numbered primary view that this node was in, or has heard of since.
    pub greatest_view: Option<SavedView>,
    pub last_primary: Option<LastPrimaryComponent>,
}

/// A node's last successful state exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct LastPrimaryComponent {
    pub conf_id: u32,
    /// False while the node's state transfer is incomplete.
    pub was_joined: bool,
}

/// Contents of a simulated `grastate.dat`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct SimGrastate {
    pub has_state_uuid: bool,
    pub seqno: Option<u64>,
    pub safe_to_bootstrap: bool,
}

/// The facts that the error log records about the last run of `mariadbd`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct SimLastRunLogFacts {
    pub pid: i32,
    /// Seqno at which this run bootstrapped a new component, if it did.
    pub bootstrap_seqno: Option<u64>,
    pub transfer_complete: bool,
    pub is_ist: bool,
    pub is_sst: bool,
    pub clean_shutdown: bool,
}

/// A simulated member: its VM, disk, supervisor and `mariadbd`. An arbitrator uses only the VM and Galera's fields.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SimNode {
    pub vm: SimVmState,
    /// IDs of the member's commits, in order; `None` if its data directory has never been part of a cluster.
    pub commits: Option<Vec<u8>>,
    pub last_commit_flushed: bool,
    /// Whether an interrupted SST has partly overwritten the data.
    pub partial_sst: bool,
    pub grastate: SimGrastate,
    pub saved_view: Option<SavedView>,
    /// Whether `gvwstate.dat` exists but cannot be parsed.
    pub gvwstate_corrupt: bool,
    /// The server's UUID in the Galera group. Changes whenever the server starts without `gvwstate.dat`.
    pub gcomm_uuid: Uuid,
    /// The number of those changes so far.
    pub generated_uuids: u8,
    pub group: SimGroupMemory,
    /// The server's `--wsrep_start_position`.
    pub start_position: Option<Position>,
    pub last_run: SimLastRunLogFacts,
    pub member_state: MemberState,
    /// The previous copy of the state file. Set only while the current copy is unreadable.
    pub previous_member_state: Option<MemberState>,
    /// Result of the supervisor's last position recovery.
    pub position_status: PositionStatus,
    pub server: SimServerState,
    /// Position and fingerprint of the data when PC recovery started; `None` outside PC recovery.
    pub pc_recovery_baseline: Option<PcRecoveryBaseline>,
    /// The outdated view that the server reports until Galera detects that members were lost.
    pub stale_view: Option<StalePrimaryView>,
    /// The server's Galera group name; `None` for the default cluster name.
    pub group_name: Option<String>,
    pub fence: Option<Fence>,
}

/// A primary component that no longer exists, but that a server still reports.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct StalePrimaryView {
    pub component: MemberBitset,
    pub saved_view: Option<SavedView>,
}

/// A running coordinator: a supervisor or a bootstrap errand that is recovering the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SimCoordinator {
    /// Index of the member on whose VM the coordinator runs.
    pub host: usize,
    pub machine: Coordinator,
    /// Simulated time. Advances only while the coordinator waits for members that cannot make progress.
    pub clock: Duration,
    /// Snapshot of the members from before fencing, used for stale poll answers. Empty unless those are enabled.
    pub nodes_before_fence: Vec<CopyOnWrite<SimNode>>,
}

/// A forced bootstrap errand on member `host` that can retry once after its first attempt ends.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ForcedErrandRetry {
    pub host: usize,
    pub force: ForcedBootstrap,
    pub expiry: ForcedBootstrapExpiry,
}

/// Interrupts an action of `member` after a number of effects, to simulate a power loss or a disk error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EffectInterruption {
    pub member: usize,
    pub effects_remaining: u8,
    pub triggered: bool,
}

/// A deliberate defect in the supervisor or the errand, which the checker is expected to detect.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SupervisorMutation {
    /// The member state is never persisted.
    SkipSaveState,
    /// `grastate.dat` is not corrected before a start.
    SkipWriteGrastate,
    /// The only member with complete data stops without first isolating itself from its joiners.
    SkipIsolateBeforeStop,
    /// A server that reports no status counts as being at its start position, even if it has served since.
    TrustStartPosition,
    /// Every server starts with the configured Galera group name.
    KeepGroupName,
    /// A corrupt `gvwstate.dat` is left in the data directory.
    KeepCorruptGvwstate,
    /// A backup restore proceeds even if members become unreachable while it runs.
    RestoreAcceptsAnyMissing,
    /// A retrying errand reuses its force options even if the cluster has recovered since they were given.
    IgnoreForceExpiry,
    /// Effects of the second kind run before effects of the first kind.
    SwapEffects(EffectKind, EffectKind),
}

/// A value shared between model states and cloned on the first write, to save memory.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct CopyOnWrite<T>(Arc<T>);

impl<T> Deref for CopyOnWrite<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T: Clone> DerefMut for CopyOnWrite<T> {
    fn deref_mut(&mut self) -> &mut T {
        Arc::make_mut(&mut self.0)
    }
}

/// One state of the model: the cluster, the faults that are enabled, and flags for violated properties.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SimWorld {
    pub mutation: Option<SupervisorMutation>,
    /// The members, followed by the arbitrator if there is one.
    pub nodes: Vec<CopyOnWrite<SimNode>>,
    pub has_arbitrator: bool,
    /// The sets of nodes that can reach each other, in ascending order. There is only one unless the network is
    /// partitioned.
    pub network_sides: Vec<MemberBitset>,
    /// Whether Galera can cross the partition again while the agents still cannot.
    pub galera_link_healed: bool,
    /// The member whose agent is unresponsive while its other processes keep running.
    pub failed_agent: Option<usize>,
    pub acknowledged_commits: Vec<u8>,
    pub next_commit_id: u8,
    /// The primary view that formed last, in any component.
    pub newest_view: Option<ViewId>,
    pub coordinators: Vec<SimCoordinator>,
    /// Number of faults that can still be injected.
    pub fault_budget: u8,
    pub write_budget: u8,
    /// Number of bootstrap errand runs that can still be started.
    pub errand_budget: u8,
    /// Whether an errand runs its whole retry loop, instead of a single attempt.
    pub errands_retry: bool,
    /// Whether the operator can still force a bootstrap. Each operator action is available once.
    pub may_force: bool,
    pub may_bootstrap_manually: bool,
    /// Whether the forced bootstrap errand can retry.
    pub may_retry_force: bool,
    pub pending_force_retry: Option<ForcedErrandRetry>,
    /// Whether a primary component has formed since the operator forced a bootstrap. If so, the operator's consent does
    /// not cover another bootstrap.
    pub primary_since_force: bool,
    /// Whether the operator can still abandon a member's data.
    pub may_abandon: bool,
    pub may_restore_backup: bool,
    /// An undelivered request to abandon data: the member's index and its expected position.
    pub pending_abandon: Option<(usize, Option<Position>)>,
    /// The members that the operator accepted as missing for a backup restore; `None` if there was no restore.
    pub excluded_from_restore: Option<MemberBitset>,
    /// Whether partitions can occur. Disabled for manual bootstraps, which keep the cluster's group name: after a
    /// partition heals, Galera would merge the two components regardless of their data.
    pub network_may_fail: bool,
    pub agents_may_fail: bool,
    /// Whether a power loss or disk error can strike between any two effects of an action.
    pub effects_may_be_interrupted: bool,
    /// Whether interrupted effects are the only kind of fault.
    pub only_interruption_faults: bool,
    /// Whether a state transfer completes in a separate step, so that other actions can interleave with it.
    pub slow_transfers: bool,
    /// Whether a shutdown completes in a separate step, and a server can get SIGTERM without its supervisor.
    pub slow_stops: bool,
    /// Whether partitions are the only kind of fault. Several can then exist at once, and heal one at a time.
    pub only_partition_faults: bool,
    /// Whether a partition can heal for Galera before it heals for the agents.
    pub galera_may_heal_first: bool,
    /// Whether a partition spares the agents, and costs every member its quorum, as a link that drops large packets does.
    pub partitions_are_partial: bool,
    /// Whether two events can occur between two probes of a supervisor.
    pub back_to_back_faults: bool,
    /// Whether Galera detects lost members in a separate, later step.
    pub slow_failure_detection: bool,
    /// Whether an agent can answer a poll with an observation from before the fence.
    pub stale_answers: bool,
    /// Whether the state file and `gvwstate.dat` can become corrupt while the member is down.
    pub files_may_corrupt: bool,
    /// The interruption to inject into the action that is being applied.
    pub interruption: Option<EffectInterruption>,
    /// Whether the operator bootstrapped or restored a backup. Excluded members may then wait indefinitely.
    pub operator_intervened: bool,
    /// Whether the operator's action may have created a second primary component beside an unreachable one.
    pub operator_caused_split_brain: bool,
    /// Whether a forced bootstrap discarded commits of a member that the operator did not name.
    pub unnamed_data_discarded: bool,
    /// Whether a state transfer overwrote commits that the donor did not have.
    pub commits_overwritten: bool,
    /// Whether Galera was started with a position that does not match the data.
    pub wrong_start_position: bool,
    /// Whether a bootstrap was decided from an observation taken before the member was fenced.
    pub decided_on_unfenced_data: bool,
    /// Whether Galera was started with a `grastate.dat` or `gvwstate.dat` that defeats the intended start mode.
    pub wrong_start_files: bool,
    /// Whether a second inspection of unchanged files would have changed a member's state or position.
    pub second_inspection_differed: bool,
    pub disk_lost: bool,
    pub power_lost: bool,
    /// Whether maintenance mode is on, and persisted, on every member.
    pub maintenance_on: bool,
    pub auto_started_in_maintenance: bool,
}

pub fn node_gcomm_uuid(n: usize) -> Uuid {
    gcomm_uuid(u32::try_from(n).unwrap())
}

pub fn process_id(pid: i32) -> ProcessId {
    ProcessId { pid, start_ticks: 1 }
}

impl SimNode {
    pub fn state_uuid(&self) -> Uuid {
        if self.commits.as_ref().is_some_and(|data| data.starts_with(&BACKUP_COMMITS)) {
            BACKUP_STATE_UUID
        } else {
            STATE_UUID
        }
    }

    pub fn data_position(&self) -> Option<Position> {
        Position::new(self.state_uuid(), self.commits.as_ref()?.len() as u64)
    }

    /// Returns whether the server accepts SQL connections.
    pub fn accepts_sql(&self) -> bool {
        matches!(self.server, SimServerState::Live { .. } | SimServerState::Joining { has_served: true, .. })
    }

    /// Returns whether the server is in a primary component and has that component's data.
    pub fn is_primary(&self) -> bool {
        matches!(self.server, SimServerState::Live { primary: true, .. })
    }

    /// Returns the PIDs of the last run, the last started process and the last recorded process, renumbered from 1.
    /// Only the equality of PIDs matters, so this merges states that differ in nothing else.
    fn canonical_pids(&self) -> (i32, Option<ProcessId>, Option<i32>) {
        let (run_pid, started) =
            (self.last_run.pid, self.member_state.origin.started_process.map(|process| process.pid));
        let started_pid = if started == Some(run_pid) { 1 } else { 2 };
        let recorded_pid = self.member_state.origin.recorded_pid.map(|pid| match pid {
            pid if pid == run_pid => 1,
            pid if Some(pid) == started => started_pid,
            _ => 3,
        });
        (1, started.map(|_| process_id(started_pid)), recorded_pid)
    }
}

impl CopyOnWrite<SimNode> {
    pub fn canonicalize_pids(&mut self) {
        let numbers = self.canonical_pids();
        if numbers
            != (self.last_run.pid, self.member_state.origin.started_process, self.member_state.origin.recorded_pid)
        {
            (self.last_run.pid, self.member_state.origin.started_process, self.member_state.origin.recorded_pid) =
                numbers;
        }
    }
}

impl SimWorld {
    /// Creates a cluster whose members form one primary component and have one commit.
    pub fn healthy(members: usize, faults: u8, writes: u8) -> SimWorld {
        SimWorld::empty(members, faults, writes).with_running_cluster()
    }

    /// Like [`Self::healthy`], with two members and an arbitrator, which is node 2.
    pub fn healthy_with_arbitrator(faults: u8, writes: u8) -> SimWorld {
        SimWorld { has_arbitrator: true, ..SimWorld::empty(3, faults, writes) }.with_running_cluster()
    }

    fn with_running_cluster(self) -> SimWorld {
        let (mut world, epoch_history) = (self, epoch_history(&[(1, 0)]));
        let all = to_bitset(world.node_range());
        for (i, node) in world.nodes.iter_mut().enumerate() {
            node.server = SimServerState::Live { component: all, primary: true, origin_recorded: false };
            // A single-member view with the number 1 would look like a bootstrap.
            node.group.view_seq = 1;
            node.commits = Some(vec![1]);
            (node.grastate.has_state_uuid, node.last_run.pid) = (true, 1);
            node.member_state = MemberStateFields::default()
                .with(|s| {
                    s.data.epoch_id = epoch_history.latest().map(|i| i.id);
                    s.epoch_history = epoch_history.clone();
                    s.origin.started_process = Some(process_id(1));
                    s.origin.recorded_gcomm_uuid = Some(node_gcomm_uuid(i));
                })
                .into();
        }
        (world.acknowledged_commits, world.next_commit_id) = (vec![1], 2);
        world.install_primary_view(all, false);
        for i in world.member_range() {
            world.nodes[i].last_commit_flushed = true;
            world.probe_server(i);
            world.record_epoch_history_after_sync(i);
        }
        world
    }

    /// Creates a new deployment: the VMs are up, but no member has data or a running server.
    pub fn empty(members: usize, fault_budget: u8, write_budget: u8) -> SimWorld {
        let node = SimNode {
            vm: SimVmState::Up,
            commits: None,
            last_commit_flushed: true,
            partial_sst: false,
            grastate: SimGrastate::default(),
            saved_view: None,
            gvwstate_corrupt: false,
            gcomm_uuid: Uuid::NIL,
            generated_uuids: 0,
            group: SimGroupMemory::default(),
            start_position: None,
            last_run: SimLastRunLogFacts::default(),
            member_state: MemberState::default(),
            previous_member_state: None,
            position_status: PositionStatus::Empty,
            server: SimServerState::Down,
            pc_recovery_baseline: None,
            stale_view: None,
            group_name: None,
            fence: None,
        };
        SimWorld {
            mutation: None,
            nodes: (0..members)
                .map(|i| CopyOnWrite(Arc::new(SimNode { gcomm_uuid: node_gcomm_uuid(i), ..node.clone() })))
                .collect(),
            has_arbitrator: false,
            network_sides: vec![to_bitset(0..members)],
            galera_link_healed: false,
            failed_agent: None,
            acknowledged_commits: Vec::new(),
            next_commit_id: 1,
            newest_view: None,
            coordinators: Vec::new(),
            fault_budget,
            write_budget,
            errand_budget: 0,
            errands_retry: false,
            may_force: false,
            may_bootstrap_manually: false,
            may_retry_force: false,
            pending_force_retry: None,
            primary_since_force: false,
            may_abandon: false,
            may_restore_backup: false,
            pending_abandon: None,
            excluded_from_restore: None,
            network_may_fail: true,
            agents_may_fail: false,
            effects_may_be_interrupted: false,
            only_interruption_faults: false,
            slow_transfers: false,
            slow_stops: false,
            only_partition_faults: false,
            galera_may_heal_first: false,
            partitions_are_partial: false,
            back_to_back_faults: false,
            slow_failure_detection: false,
            stale_answers: false,
            files_may_corrupt: false,
            interruption: None,
            operator_intervened: false,
            operator_caused_split_brain: false,
            unnamed_data_discarded: false,
            commits_overwritten: false,
            wrong_start_position: false,
            decided_on_unfenced_data: false,
            wrong_start_files: false,
            second_inspection_differed: false,
            disk_lost: false,
            power_lost: false,
            maintenance_on: false,
            auto_started_in_maintenance: false,
        }
    }

    pub fn member_range(&self) -> Range<usize> {
        0..self.nodes.len() - usize::from(self.has_arbitrator)
    }

    pub fn node_range(&self) -> Range<usize> {
        0..self.nodes.len()
    }

    pub fn members(&self) -> impl Iterator<Item = &SimNode> {
        self.nodes[self.member_range()].iter().map(|node| &**node)
    }

    pub fn arbitrator(&self) -> Option<usize> {
        self.has_arbitrator.then(|| self.nodes.len() - 1)
    }

    pub fn is_arbitrator(&self, i: usize) -> bool {
        self.arbitrator() == Some(i)
    }

    pub fn with_forced_bootstrap(self) -> SimWorld {
        SimWorld { may_force: true, ..self }
    }

    /// Allows the operator to bootstrap one stopped server manually, bypassing its supervisor. Disables partitions.
    pub fn with_manual_bootstrap(self) -> SimWorld {
        SimWorld { may_bootstrap_manually: true, network_may_fail: false, ..self }
    }

    pub fn with_retrying_errands(self) -> SimWorld {
        SimWorld { errands_retry: true, ..self }
    }

    /// Allows one forced bootstrap errand, which can retry once.
    pub fn with_force_retry(self) -> SimWorld {
        SimWorld { may_retry_force: true, ..self.with_forced_bootstrap() }
    }

    pub fn with_abandon_data_action(self) -> SimWorld {
        SimWorld { may_abandon: true, ..self }
    }

    pub fn with_backup_restore(self) -> SimWorld {
        SimWorld { may_restore_backup: true, ..self }
    }

    pub fn with_failing_agents(self) -> SimWorld {
        SimWorld { agents_may_fail: true, ..self }
    }

    pub fn with_interrupted_effects(self) -> SimWorld {
        SimWorld { effects_may_be_interrupted: true, ..self }
    }

    pub fn with_slow_transfers(self) -> SimWorld {
        SimWorld { slow_transfers: true, ..self }
    }

    pub fn with_slow_stops(self) -> SimWorld {
        SimWorld { slow_stops: true, ..self }
    }

    pub fn with_only_partition_faults(self) -> SimWorld {
        SimWorld { only_partition_faults: true, ..self }
    }

    pub fn with_galera_link_healing_before_agents(self) -> SimWorld {
        SimWorld { galera_may_heal_first: true, ..self }
    }

    pub fn with_partial_partitions(self) -> SimWorld {
        SimWorld { partitions_are_partial: true, ..self }
    }

    pub fn with_back_to_back_faults(self) -> SimWorld {
        SimWorld { back_to_back_faults: true, ..self }
    }

    pub fn with_slow_failure_detection(self) -> SimWorld {
        SimWorld { slow_failure_detection: true, ..self }
    }

    pub fn with_stale_poll_answers(self) -> SimWorld {
        SimWorld { stale_answers: true, ..self }
    }

    pub fn with_file_corruption(self) -> SimWorld {
        SimWorld { files_may_corrupt: true, ..self }
    }

    pub fn with_mutation(self, mutation: SupervisorMutation) -> SimWorld {
        SimWorld { mutation: Some(mutation), ..self }
    }

    pub fn with_bootstrap_errand_budget(self, errand_budget: u8) -> SimWorld {
        SimWorld { errand_budget, ..self }
    }

    pub fn in_maintenance(self) -> SimWorld {
        SimWorld { maintenance_on: true, ..self }
    }

    pub fn are_connected(&self, a: usize, b: usize) -> bool {
        self.are_on_same_side(a, b) || self.partitions_are_partial
    }

    pub fn is_partitioned(&self) -> bool {
        self.network_sides.len() > 1
    }

    /// Cuts the nodes in `side` off from all others, and connects them with each other.
    pub fn set_network_side(&mut self, side: MemberBitset) {
        let others = self.network_sides.iter().map(|other| other & !side).filter(|other| *other != 0);
        self.network_sides = others.chain([side]).collect();
        self.network_sides.sort_unstable();
        self.galera_link_healed &= self.is_partitioned();
    }

    pub fn network_side_of(&self, i: usize) -> MemberBitset {
        *self.network_sides.iter().find(|side| *side & 1 << i != 0).unwrap()
    }

    fn are_on_same_side(&self, a: usize, b: usize) -> bool {
        self.network_side_of(a) & 1 << b != 0
    }

    pub fn has_galera_link(&self, a: usize, b: usize) -> bool {
        self.are_on_same_side(a, b) || self.galera_link_healed
    }

    pub fn is_agent_reachable(&self, from: usize, target: usize) -> bool {
        from == target || (self.are_connected(from, target) && self.failed_agent != Some(target))
    }

    /// Returns the member set of each primary component that serves clients.
    pub fn primary_components(&self) -> Vec<MemberBitset> {
        let mut components: Vec<MemberBitset> = self
            .members()
            .filter_map(|n| match n.server {
                SimServerState::Live { component, primary: true, .. } => Some(component),
                _ => None,
            })
            .collect();
        components.sort_unstable();
        components.dedup();
        components
    }

    /// Returns whether every node that continues as a primary node has all acknowledged commits. That includes an
    /// arbitrator, whose position the members would have to follow, unless none of them runs in its group any more.
    pub fn primary_nodes_have_acknowledged_commits(&self) -> bool {
        let has_all = |commits: &Vec<u8>| self.acknowledged_commits.iter().all(|commit| commits.contains(commit));
        let can_be_followed = |node: &SimNode| {
            self.members().any(|member| member.server != SimServerState::Down && member.group_name == node.group_name)
        };
        let mut continuing = self.nodes.iter().filter(|node| node.is_primary() && can_be_followed(node));
        continuing.all(|node| node.commits.as_ref().is_some_and(has_all))
    }
}
