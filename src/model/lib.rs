//! Bounded model checking of the cluster protocol, with `stateright`. Test code only; see `docs/development/model.md`.
//!
//! The model explores every interleaving of crashes, stops, partitions, lost disks and operator actions within a fault
//! budget. Only the environment is simulated. Every decision is made by the production rules and by
//! [`protocol::supervisor::transitions`], whose effects run one at a time and can be interrupted by a power loss or a
//! disk error.
//!
//! A member polls its peers and acts in one step. Only the coordinator's messages are separate steps.
//!
//! Modules:
//! - `world`, `actions`: the state of the model and its transitions.
//! - `galera_sim`, `quorum`: simulated Galera.
//! - `supervisor`, `coordinator`, `arbitrator`, `operator`, `observe`: adapters between the model and the production code.
//! - `tests`, `stale_node_tests`, `effect_order_check`, `eviction_check`, `writer_check`: the model runs.
//! - `proptests`, `regressions`: tests that span several rules and do not use the model checker.
#![cfg(test)]

mod actions;
mod arbitrator;
mod coordinator;
mod effect_order_check;
mod eviction_check;
mod galera_sim;
mod joint_check;
mod observe;
mod operator;
mod proptests;
mod quorum;
mod quorum_traces;
mod regressions;
mod stale_node_tests;
mod stall_check;
mod supervisor;
mod tests;
mod world;
mod writer_check;

use std::sync::{Arc, OnceLock};

use galera::uuid::Uuid;
use protocol::fixtures::cluster_of_size;
use protocol::rules::bootstrap::{BootstrapEvidence, BootstrapRefused, FenceCheck, ForcedBootstrap, prove_forced};
use protocol::rules::start_decision::{self, NonPrimaryDecision, StartDecision, WaitReason};
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::{Arbitrator, ClusterTopology, Member};
use protocol::types::fence::Fence;
use protocol::types::observation::{Observation, PeerStatus, PollResult};
use stateright::{Model, Property};

use crate::actions::ModelAction;
use crate::arbitrator::ARBITRATOR_NAME;
use crate::world::{SimCoordinator, SimWorld};

/// Hooks through which a test can weaken a production rule, to verify that the checker then finds a violation.
#[derive(Clone)]
pub struct OverridableRules {
    /// Alters each polled status, including the member's own, before a rule reads it.
    distort_status: fn(PeerStatus, FenceCheck) -> PeerStatus,
    /// Returns the fence that a member applies to a request, given its actual fence and the request's operation ID.
    effective_fence: fn(Option<&Fence>, Uuid) -> Option<Fence>,
    /// Whether the coordinator fences the members and polls them again before it bootstraps.
    fence_before_bootstrap: bool,
}

impl OverridableRules {
    const PRODUCTION: OverridableRules = OverridableRules {
        distort_status: |status, _| status,
        effective_fence: |fence, _| fence.cloned(),
        fence_before_bootstrap: true,
    };

    fn cluster_for(world: &SimWorld) -> &'static ClusterTopology {
        static CLUSTERS_BY_SIZE: OnceLock<Vec<[ClusterTopology; 2]>> = OnceLock::new();
        let without_and_with_arbitrator = |size| {
            let arbitrator =
                Arbitrator { name: ARBITRATOR_NAME.into(), id: String::new(), az: None, address: String::new() };
            [cluster_of_size(size), ClusterTopology { arbitrators: vec![arbitrator], ..cluster_of_size(size) }]
        };
        let clusters = CLUSTERS_BY_SIZE.get_or_init(|| (0..9).map(without_and_with_arbitrator).collect());
        &clusters[world.member_range().len()][usize::from(world.has_arbitrator)]
    }

    fn distort_statuses(&self, statuses: Vec<PeerStatus>, check: FenceCheck) -> Vec<PeerStatus> {
        statuses.into_iter().map(|status| (self.distort_status)(status, check)).collect()
    }

    /// Returns member `i`, its own observation and the statuses of its peers; `None` if it cannot observe itself.
    fn poll_from(&self, world: &SimWorld, i: usize) -> Option<(Member, Arc<Observation>, Vec<PeerStatus>)> {
        let statuses = self.distort_statuses(observe::poll_all_members(world, i), FenceCheck::AssumeFenced);
        let (mut own, peers): (Vec<_>, Vec<_>) = statuses.into_iter().partition(|v| v.member.index as usize == i);
        match own.pop()? {
            PeerStatus { member, poll_result: PollResult::Ok(observation), .. } => Some((member, observation, peers)),
            _ => None,
        }
    }

    /// Returns the start decision of member `i` and the peer statuses that it is based on.
    fn start_decision(&self, world: &SimWorld, i: usize) -> (StartDecision, Vec<PeerStatus>) {
        let Some((local_member, own, peers)) = self.poll_from(world, i) else {
            return (StartDecision::Wait(WaitReason::NoSyncedMember(Vec::new())), Vec::new());
        };
        (
            start_decision::decide_start(
                OverridableRules::cluster_for(world),
                AutoRecovery::Provable,
                &local_member,
                &own,
                &peers,
            ),
            peers,
        )
    }

    /// Returns the decision of member `i` while it runs without quorum, and the peer statuses that it is based on.
    fn non_primary_decision(&self, world: &SimWorld, i: usize) -> (NonPrimaryDecision, Vec<PeerStatus>) {
        let Some((local_member, own, peers)) = self.poll_from(world, i) else {
            return (NonPrimaryDecision::Wait(WaitReason::NoSyncedMember(Vec::new())), Vec::new());
        };
        (
            start_decision::decide_without_primary(
                OverridableRules::cluster_for(world),
                AutoRecovery::Provable,
                &local_member,
                &own,
                &peers,
            ),
            peers,
        )
    }

    /// Returns the forced bootstrap from member `i` that the diagnosis would suggest, with all required
    /// `--accept-missing` names; `None` if forcing is refused.
    fn suggested_forced_bootstrap(&self, world: &SimWorld, i: usize) -> Option<ForcedBootstrap> {
        let (cluster, statuses) = (
            OverridableRules::cluster_for(world),
            self.distort_statuses(observe::poll_all_members(world, i), FenceCheck::AssumeFenced),
        );
        let force = ForcedBootstrap { node: format!("mysql/{i}"), ..ForcedBootstrap::default() };
        match prove_forced(&BootstrapEvidence::new(cluster, &statuses, FenceCheck::AssumeFenced), &force) {
            Ok(_) => Some(force),
            Err(BootstrapRefused::LossNotAccepted(missing)) => {
                Some(ForcedBootstrap { accept_missing: missing.into_iter().map(|(name, _)| name).collect(), ..force })
            }
            Err(_) => None,
        }
    }

    /// Polls all members from the coordinator's VM.
    fn coordinator_poll(&self, world: &SimWorld, coordinator: &SimCoordinator) -> Vec<PeerStatus> {
        let statuses = observe::poll_all_members(world, coordinator.host);
        match coordinator.operation_id().filter(|_| coordinator.is_evaluating_proof()) {
            Some(operation_id) => self.distort_statuses(statuses, FenceCheck::RequireFencedBy(operation_id)),
            None => statuses,
        }
    }
}

const AT_MOST_ONE_PRIMARY: &str = "at most one primary component";
const PRIMARY_HAS_ACKNOWLEDGED_COMMITS: &str = "every primary component has all acknowledged commits";
const NO_COMMITS_OVERWRITTEN: &str = "no state transfer overwrites commits that the donor lacks";
const ONLY_NAMED_DATA_DISCARDED: &str = "only data of members that the operator named is discarded";
const NO_DEADLOCK: &str = "no deadlock";
const START_POSITION_IS_CORRECT: &str = "the start position matches the data";
const START_FILES_ARE_CORRECT: &str = "Galera's state files match the start mode";
const DECISIONS_FOLLOW_FENCE: &str = "decisions use only observations taken after fencing";
const NO_AUTO_START_IN_MAINTENANCE: &str = "nothing starts automatically in maintenance mode";
const INSPECTION_IS_REPEATABLE: &str = "a second inspection of unchanged files changes nothing";
const PRIMARY_AFTER_POWER_LOSS: &str = "a primary component forms after a power loss";

/// A `stateright` model: a set of rules and the initial state to explore from.
#[derive(Clone)]
pub struct ProtocolModel {
    rules: OverridableRules,
    initial_world: SimWorld,
}

impl Model for ProtocolModel {
    type State = SimWorld;
    type Action = ModelAction;

    fn init_states(&self) -> Vec<SimWorld> {
        vec![self.initial_world.clone()]
    }

    fn actions(&self, world: &SimWorld, actions: &mut Vec<ModelAction>) {
        actions::enabled_actions(world, actions);
    }

    fn next_state(&self, before: &SimWorld, action: ModelAction) -> Option<SimWorld> {
        let mut after = before.clone();
        actions::apply_action_and_probe_servers(&self.rules, &mut after, &action);
        (after != *before).then_some(after)
    }

    fn properties(&self) -> Vec<Property<ProtocolModel>> {
        vec![
            // Covers: H11, H12
            Property::always(AT_MOST_ONE_PRIMARY, |_: &ProtocolModel, world: &SimWorld| {
                world.operator_caused_split_brain || world.primary_components().len() <= 1
            }),
            // Covers: G2, G10, H13
            Property::always(PRIMARY_HAS_ACKNOWLEDGED_COMMITS, |_: &ProtocolModel, world: &SimWorld| {
                world.operator_caused_split_brain || world.primary_nodes_have_acknowledged_commits()
            }),
            // Covers: A1, A4, A10
            Property::always(ONLY_NAMED_DATA_DISCARDED, |_: &ProtocolModel, world: &SimWorld| {
                !world.unnamed_data_discarded
            }),
            // Must also hold after an operator forced a bootstrap on another member.
            // Covers: Q10, G14
            Property::always(NO_COMMITS_OVERWRITTEN, |_: &ProtocolModel, world: &SimWorld| !world.commits_overwritten),
            // With a wrong position, the member would send or receive different commits under the same seqnos.
            // Covers: G6
            Property::always(START_POSITION_IS_CORRECT, |_: &ProtocolModel, world: &SimWorld| {
                !world.wrong_start_position
            }),
            // A member whose start keeps failing is never idle, so the deadlock check would miss it.
            Property::always(START_FILES_ARE_CORRECT, |_: &ProtocolModel, world: &SimWorld| !world.wrong_start_files),
            // An observation from before the fence may be outdated in any way.
            // Covers: H14
            Property::always(DECISIONS_FOLLOW_FENCE, |_: &ProtocolModel, world: &SimWorld| {
                !world.decided_on_unfenced_data
            }),
            // Covers: G8, G16
            Property::always(NO_DEADLOCK, |model: &ProtocolModel, world: &SimWorld| {
                actions::is_deadlock_free(&model.rules, world)
            }),
            // Covers: H1
            Property::always(NO_AUTO_START_IN_MAINTENANCE, |_: &ProtocolModel, world: &SimWorld| {
                !world.auto_started_in_maintenance
            }),
            // A deploy or a crash can restart the supervisor at any time.
            Property::always(INSPECTION_IS_REPEATABLE, |_: &ProtocolModel, world: &SimWorld| {
                !world.second_inspection_differed
            }),
            Property::sometimes(PRIMARY_AFTER_POWER_LOSS, |_: &ProtocolModel, world: &SimWorld| {
                world.power_lost && !world.primary_components().is_empty()
            }),
        ]
    }
}
