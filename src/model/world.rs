//! The world of the model: members with their disks, what runs on them, and the network between them.

use std::ops::{Deref, DerefMut, Range};
use std::sync::Arc;
use std::time::Duration;

use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::uuid::Uuid;
use protocol::coordinator::Coordinator;
use protocol::fixtures::{STATE_UUID, epoch_history, gcomm_uuid, member};
use protocol::rules::bootstrap::{ForceExpiry, ForcedBootstrap};
use protocol::state::{MemberId, MemberState, MemberStateFields};
use protocol::supervisor::transitions::PcRecoveryBaseline;
use protocol::types::fence::Fence;
use protocol::types::position_status::PositionStatus;
use protocol::types::process::ProcessId;

use crate::reordering::EffectKind;

/// A set of members, one bit each.
pub type MemberBitset = u8;

/// What a backup restores. No other history has its first commit.
pub const BACKUP_COMMITS: [u8; 1] = [15];
pub const BACKUP_STATE_UUID: Uuid = Uuid::from_u128(0xbac);

pub fn member_indices(members: MemberBitset) -> impl Iterator<Item = usize> {
    (0..8).filter(move |i| members & (1 << i) != 0)
}

/// A VM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SimVmState {
    /// Answers nothing.
    Off,
    /// Answers, and nothing of ours runs: stopped by BOSH.
    Stopped,
    /// Supervisor and agent run.
    Up,
}

/// What `mariadbd` is at.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SimServerState {
    Down,
    /// Started with its saved view, SQL closed.
    PcRecovering,
    /// In the component of these members, SQL closed: it asks for its state.
    Joining {
        component: MemberBitset,
    },
    /// SQL is open; in the component of these members.
    Live {
        component: MemberBitset,
        primary: bool,
        origin_recorded: bool,
    },
}

/// What `grastate.dat` says.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct SimGrastate {
    /// Whether it names the history.
    pub has_state_uuid: bool,
    pub seqno: Option<u64>,
    pub safe_to_bootstrap: bool,
}

/// What the error log says of the server's last life.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct SimErrorLog {
    pub pid: i32,
    /// Where the component stood that it made by itself.
    pub bootstrap_seqno: Option<u64>,
    /// All of its state has come.
    pub transfer_complete: bool,
    /// That comes as an incremental transfer, or as a full copy.
    pub is_ist: bool,
    pub is_sst: bool,
    pub clean_shutdown: bool,
}

/// A member.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SimNode {
    pub vm: SimVmState,
    /// The commits that it has, in order. None where it has no data directory of a cluster.
    pub commits: Option<Vec<u8>>,
    /// Whether the last one is applied and on disk.
    pub last_commit_flushed: bool,
    /// A full copy had begun to write over its data, and broke off.
    pub partial_sst: bool,
    pub grastate: SimGrastate,
    pub saved_view: Option<SavedView>,
    /// The file of that is there, and says nothing.
    pub gvwstate_corrupt: bool,
    /// A view in which nobody was yet, for Galera to restore.
    pub synthetic_view: Option<SavedView>,
    /// The UUID of its server in the group: it keeps that, but for one that it was offered.
    pub gcomm_uuid: Uuid,
    pub last_run: SimErrorLog,
    pub member_state: MemberState,
    /// What it remembered before its last change, where what it remembers cannot be read.
    pub previous_member_state: Option<MemberState>,
    /// Where it stood when its supervisor found it down.
    pub position_status: PositionStatus,
    pub server: SimServerState,
    /// How its data was, while it restores its view.
    pub pc_recovery_baseline: Option<PcRecoveryBaseline>,
    /// Others are lost to it, and it has not noticed: all that it tells is from before.
    pub stale_view: Option<StalePrimaryView>,
    /// The name of its server's group, where that is not the cluster's own.
    pub group_name: Option<String>,
    pub fence: Option<Fence>,
    pub promotion: Option<SimPromotion>,
}

/// A member's supervisor wants its component made primary.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct SimPromotion {
    pub operation_id: Uuid,
    /// Galera was asked, and has not dropped that.
    pub in_flight: bool,
}

/// What a server still tells of a component that it has lost.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct StalePrimaryView {
    pub component: MemberBitset,
    pub saved_view: Option<SavedView>,
}

/// A member that brings the cluster back, or an errand that was forced, step by step.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SimCoordinator {
    /// The member on whose VM it runs.
    pub host: usize,
    pub machine: Coordinator,
    /// Its time passes while it waits for members of whom none gets any further.
    pub clock: Duration,
    /// The members as they were before it held any, where answers may be late.
    pub nodes_before_fence: Vec<CopyOnWrite<SimNode>>,
}

/// An errand on this member that was given a choice, and tries once more where that breaks off.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct ForcedErrandRetry {
    pub host: usize,
    pub force: ForcedBootstrap,
    pub expiry: ForceExpiry,
}

/// The effects of one member's act end after so many: its power goes, or its disk takes no more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct EffectInterruption {
    pub member: usize,
    pub effects_remaining: u8,
    pub triggered: bool,
}

/// What of a member's own machine a test takes away.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum SupervisorMutation {
    /// What it remembers never gets to its disk.
    SkipSaveState,
    /// Galera's file goes on to claim what it claimed.
    SkipWriteGrastate,
    /// A saved view is restored under the names that its members had.
    ReuseGcommUuids,
    /// Whoever alone has the state leaves the others behind in its component.
    SkipIsolateBeforeStop,
    /// A promotion is asked for once.
    SkipPromotionRetry,
    /// A saved view that says nothing is left where Galera finds it.
    KeepCorruptGvwstate,
    /// A restore goes on without whoever is lost meanwhile.
    RestoreAcceptsAnyMissing,
    /// An errand that tries again goes by the choice that it was given, whatever has been since.
    IgnoreForceExpiry,
    /// It does the second before the first.
    SwapEffects(EffectKind, EffectKind),
}

/// Shared by all worlds in which it is the same, and copied where one of them changes it.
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

/// Everything.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct SimWorld {
    pub mutation: Option<SupervisorMutation>,
    pub nodes: Vec<CopyOnWrite<SimNode>>,
    /// The member that is cut off from the others.
    pub isolated_member: Option<usize>,
    /// Galera hears that one again, and no agent does yet.
    pub galera_link_healed: bool,
    /// The member whose agent does not answer, while all else on its VM goes on.
    pub failed_agent: Option<usize>,
    pub acknowledged_commits: Vec<u8>,
    pub next_commit_id: u8,
    pub last_view_seq: u32,
    pub coordinators: Vec<SimCoordinator>,
    /// What may still go wrong.
    pub fault_budget: u8,
    pub write_budget: u8,
    /// How many errands may still be run.
    pub errand_budget: u8,
    /// A person may force a bootstrap once, or begin one by hand.
    pub may_force: bool,
    pub may_bootstrap_manually: bool,
    /// That errand may try again.
    pub may_retry_force: bool,
    pub pending_force_retry: Option<ForcedErrandRetry>,
    /// A primary component has been since that person chose: what is begun now, nobody has answered for.
    pub primary_since_force: bool,
    /// A person may give up the data of a member once, or take the cluster back to a backup.
    pub may_abandon: bool,
    pub may_restore_backup: bool,
    /// The order to give up this member's data is on its way, with where that is to stand.
    pub pending_abandon: Option<(usize, Option<Position>)>,
    /// A person goes back to a backup, and has named these as missing.
    pub excluded_from_restore: Option<MemberBitset>,
    /// The network may fail. What a person began by hand has the name of the cluster's group; beside others that go on
    /// where nobody sees them, Galera would merge both once the network heals, whatever they have.
    pub network_may_fail: bool,
    /// Agents may fail too.
    pub agents_may_fail: bool,
    /// What a member does may break off anywhere.
    pub effects_may_be_interrupted: bool,
    /// Nothing else goes wrong.
    pub only_interruption_faults: bool,
    /// A state transfer takes its time, and whatever happens may happen meanwhile.
    pub slow_transfers: bool,
    /// Galera may hear a member that was cut off before any agent does.
    pub galera_may_heal_first: bool,
    /// Two things may happen between two looks of a supervisor.
    pub back_to_back_faults: bool,
    /// No members begin together, as where there is an arbitrator.
    pub joint_bootstrap_disabled: bool,
    /// Galera takes its time to notice that members are lost.
    pub slow_failure_detection: bool,
    /// An agent may answer with what it saw before it was asked.
    pub stale_answers: bool,
    /// What a member remembers, and its saved view, may be torn while its VM is off.
    pub files_may_corrupt: bool,
    /// Where the act under way breaks off.
    pub interruption: Option<EffectInterruption>,
    /// A person begins something from this member, and gives up what these have; with others who are not there yet.
    pub pending_joint_force: Option<(usize, Vec<String>)>,
    /// A person did either: whoever was left out waits for a person.
    pub operator_intervened: bool,
    /// That person began a second primary component beside one that lived where nobody looked.
    pub operator_caused_split_brain: bool,
    /// A person's force lost something of a member that the person did not name.
    pub unnamed_data_discarded: bool,
    /// A member's own commits were thrown away.
    pub commits_overwritten: bool,
    /// Galera was told another position than that of the data.
    pub wrong_start_position: bool,
    /// A beginning was decided by what a member had said before it was held.
    pub decided_on_unfenced_data: bool,
    /// Galera was started with files that did not let it do what was meant.
    pub wrong_start_files: bool,
    /// A leader has waited for a promotion that Galera dropped, and that nobody asks for again.
    pub promotion_never_retried: bool,
    /// A disk was lost.
    pub disk_lost: bool,
    pub power_lost: bool,
    /// The whole cluster is in maintenance, which every member has on its disk.
    pub maintenance_on: bool,
    /// Something was begun by itself all the same.
    pub auto_started_in_maintenance: bool,
}

pub fn node_gcomm_uuid(n: usize) -> Uuid {
    gcomm_uuid(u32::try_from(n).unwrap())
}

pub fn member_id(n: usize) -> MemberId {
    let member = member(u32::try_from(n).unwrap());
    MemberId { name: member.name, instance_id: member.id }
}

/// A process by its number.
pub fn process_id(pid: i32) -> ProcessId {
    ProcessId { pid, start_ticks: 1 }
}

impl SimNode {
    /// The history of its data.
    pub fn state_uuid(&self) -> Uuid {
        if self.commits.as_ref().is_some_and(|data| data.starts_with(&BACKUP_COMMITS)) {
            BACKUP_STATE_UUID
        } else {
            STATE_UUID
        }
    }

    /// Where its data goes to.
    pub fn data_position(&self) -> Option<Position> {
        Position::new(self.state_uuid(), self.commits.as_ref()?.len() as u64)
    }

    /// Whether its server was offered a view in which nobody was yet.
    pub fn is_awaiting_joint_view(&self) -> bool {
        self.synthetic_view.is_some() && self.saved_view.is_none()
    }

    /// Whether Galera is about to make its component primary.
    pub fn is_being_promoted(&self) -> bool {
        self.promotion.is_some_and(|promotion| promotion.in_flight)
    }

    /// Whether SQL is open.
    pub fn is_live(&self) -> bool {
        matches!(self.server, SimServerState::Live { .. })
    }

    /// Processes are told from each other, and nothing hangs on their numbers: one world for all that differ in these.
    fn canonical_pids(&self) -> (i32, Option<ProcessId>, Option<i32>) {
        let (run_pid, started) = (self.last_run.pid, self.member_state.last_started_process.map(|process| process.pid));
        let started_pid = if started == Some(run_pid) { 1 } else { 2 };
        let recorded_pid = self.member_state.last_recorded_pid.map(|pid| match pid {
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
        if numbers != (self.last_run.pid, self.member_state.last_started_process, self.member_state.last_recorded_pid) {
            (self.last_run.pid, self.member_state.last_started_process, self.member_state.last_recorded_pid) = numbers;
        }
    }
}

impl SimWorld {
    /// All members in one primary component, with one commit.
    pub fn healthy(members: usize, faults: u8, writes: u8) -> SimWorld {
        let epoch_history = epoch_history(&[(1, 0)]);
        let all: MemberBitset = (1 << members) - 1;
        let mut world = SimWorld::empty(members, faults, writes);
        for (i, node) in world.nodes.iter_mut().enumerate() {
            node.commits = Some(vec![1]);
            (node.grastate.has_state_uuid, node.last_run.pid) = (true, 1);
            node.member_state = MemberStateFields {
                own_epoch_id: epoch_history.latest().map(|i| i.id),
                epoch_history: epoch_history.clone(),
                last_started_process: Some(process_id(1)),
                last_recorded_gcomm_uuid: Some(node_gcomm_uuid(i)),
                ..MemberStateFields::default()
            }
            .into();
        }
        (world.acknowledged_commits, world.next_commit_id) = (vec![1], 2);
        world.form_primary_component(all);
        for i in world.member_range() {
            world.nodes[i].last_commit_flushed = true;
            world.probe_server(i);
            world.record_origin(i);
        }
        world
    }

    /// A new deployment: VMs are there, nothing runs.
    pub fn empty(members: usize, fault_budget: u8, write_budget: u8) -> SimWorld {
        let node = SimNode {
            vm: SimVmState::Up,
            commits: None,
            last_commit_flushed: true,
            partial_sst: false,
            grastate: SimGrastate::default(),
            saved_view: None,
            gvwstate_corrupt: false,
            synthetic_view: None,
            gcomm_uuid: Uuid::NIL,
            last_run: SimErrorLog::default(),
            member_state: MemberState::default(),
            previous_member_state: None,
            position_status: PositionStatus::Empty,
            server: SimServerState::Down,
            pc_recovery_baseline: None,
            stale_view: None,
            group_name: None,
            fence: None,
            promotion: None,
        };
        SimWorld {
            mutation: None,
            nodes: (0..members)
                .map(|i| CopyOnWrite(Arc::new(SimNode { gcomm_uuid: node_gcomm_uuid(i), ..node.clone() })))
                .collect(),
            isolated_member: None,
            galera_link_healed: false,
            failed_agent: None,
            acknowledged_commits: Vec::new(),
            next_commit_id: 1,
            last_view_seq: 0,
            coordinators: Vec::new(),
            fault_budget,
            write_budget,
            errand_budget: 0,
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
            galera_may_heal_first: false,
            back_to_back_faults: false,
            joint_bootstrap_disabled: false,
            slow_failure_detection: false,
            stale_answers: false,
            files_may_corrupt: false,
            interruption: None,
            pending_joint_force: None,
            operator_intervened: false,
            operator_caused_split_brain: false,
            unnamed_data_discarded: false,
            commits_overwritten: false,
            wrong_start_position: false,
            decided_on_unfenced_data: false,
            wrong_start_files: false,
            promotion_never_retried: false,
            disk_lost: false,
            power_lost: false,
            maintenance_on: false,
            auto_started_in_maintenance: false,
        }
    }

    pub fn member_range(&self) -> Range<usize> {
        0..self.nodes.len()
    }

    /// The same, and a person who may force a bootstrap once.
    pub fn with_forced_bootstrap(self) -> SimWorld {
        SimWorld { may_force: true, ..self }
    }

    /// The same, and a person who may once start a server that is down, alone, as the first of a component.
    pub fn with_manual_bootstrap(self) -> SimWorld {
        SimWorld { may_bootstrap_manually: true, network_may_fail: false, ..self }
    }

    /// The same, and that errand may try once more.
    pub fn with_force_retry(self) -> SimWorld {
        SimWorld { may_retry_force: true, ..self.with_forced_bootstrap() }
    }

    /// The same, and a person who may once give up the data of a member.
    pub fn with_abandon(self) -> SimWorld {
        SimWorld { may_abandon: true, ..self }
    }

    /// The same, and a person who may once take the cluster back to a backup.
    pub fn with_backup_restore(self) -> SimWorld {
        SimWorld { may_restore_backup: true, ..self }
    }

    /// The same, and agents that fail.
    pub fn with_failing_agents(self) -> SimWorld {
        SimWorld { agents_may_fail: true, ..self }
    }

    /// The same, and what a member does may break off anywhere.
    pub fn with_interruptions(self) -> SimWorld {
        SimWorld { effects_may_be_interrupted: true, ..self }
    }

    /// The same, and state transfers that take their time.
    pub fn with_slow_transfers(self) -> SimWorld {
        SimWorld { slow_transfers: true, ..self }
    }

    /// The same, and a network that heals for Galera first.
    pub fn with_galera_healing_first(self) -> SimWorld {
        SimWorld { galera_may_heal_first: true, ..self }
    }

    /// The same, and two things may happen between two looks of a supervisor.
    pub fn with_back_to_back_faults(self) -> SimWorld {
        SimWorld { back_to_back_faults: true, ..self }
    }

    /// The same, and a Galera that takes its time to notice who is lost.
    pub fn with_slow_failure_detection(self) -> SimWorld {
        SimWorld { slow_failure_detection: true, ..self }
    }

    /// The same, and agents that may answer with what they saw before.
    pub fn with_stale_answers(self) -> SimWorld {
        SimWorld { stale_answers: true, ..self }
    }

    /// The same, and disks that may tear what a member remembers, and its saved view.
    pub fn with_file_corruption(self) -> SimWorld {
        SimWorld { files_may_corrupt: true, ..self }
    }

    /// The same, and members begin one by one.
    pub fn without_joint_bootstrap(self) -> SimWorld {
        SimWorld { joint_bootstrap_disabled: true, ..self }
    }

    /// The same, and machines that are weaker than production's.
    pub fn with_mutation(self, mutation: SupervisorMutation) -> SimWorld {
        SimWorld { mutation: Some(mutation), ..self }
    }

    /// The same, and so many errands.
    pub fn with_errands(self, errand_budget: u8) -> SimWorld {
        SimWorld { errand_budget, ..self }
    }

    /// The same, in maintenance.
    pub fn in_maintenance(self) -> SimWorld {
        SimWorld { maintenance_on: true, ..self }
    }

    pub fn are_connected(&self, a: usize, b: usize) -> bool {
        a == b || (self.isolated_member != Some(a) && self.isolated_member != Some(b))
    }

    /// Whether Galera has a connection between both.
    pub fn has_galera_link(&self, a: usize, b: usize) -> bool {
        self.are_connected(a, b) || self.galera_link_healed
    }

    /// Whether the agent of one is heard by the other.
    pub fn is_agent_reachable(&self, from: usize, target: usize) -> bool {
        from == target || (self.are_connected(from, target) && self.failed_agent != Some(target))
    }

    /// The primary components that serve, by their members.
    pub fn primary_components(&self) -> Vec<MemberBitset> {
        let mut components: Vec<MemberBitset> = self
            .nodes
            .iter()
            .filter_map(|n| match n.server {
                SimServerState::Live { component, primary: true, .. } => Some(component),
                _ => None,
            })
            .collect();
        components.sort_unstable();
        components.dedup();
        components
    }

    pub fn has_all_acknowledged_commits(&self, members: MemberBitset) -> bool {
        member_indices(members).filter(|i| self.nodes[*i].is_live()).all(|i| {
            self.acknowledged_commits.iter().all(|c| self.nodes[i].commits.as_ref().is_some_and(|d| d.contains(c)))
        })
    }
}
