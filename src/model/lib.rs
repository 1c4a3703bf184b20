//! A model of the protocol, checked exhaustively within bounds: what members decide, hold and begin, while
//! they crash, are stopped, cut off, recreated and forced. It holds only the world; every judgement is made by
//! the functions that production calls.
//!
//! Each member is production's own machine ([`super::machine`]), whose effects are carried out here one by one, and
//! break off anywhere: its power goes, or its disk takes no more.
//!
//! What is simplified: agents are asked and members act in one step, except for the leader of a recovery,
//! whose every message is a step of its own; members keep their UUID in the group, but for one that they are offered.
//! Who is started without a view counts as none of an earlier one.
#![cfg(test)]

mod actions;
mod coordinator;
mod forecast_check;
mod galera_sim;
mod observe;
mod operator;
mod promotion;
mod proptests;
mod regressions;
mod reordering;
mod supervisor;
mod tests;
mod world;

use std::sync::{Arc, OnceLock};

use galera::uuid::Uuid;
use protocol::fixtures::cluster_of_size;
use protocol::rules::bootstrap::{BootstrapEvidence, BootstrapRefused, FenceCheck, ForcedBootstrap, prove_forced};
use protocol::rules::startup::{self, NonPrimaryDecision, StartDecision, WaitReason};
use protocol::types::auto_recovery::AutoRecovery;
use protocol::types::fence::Fence;
use protocol::types::member::{ClusterTopology, Member};
use protocol::types::observation::{Observation, PeerStatus, PollResult};
use stateright::{Model, Property};

use crate::actions::ModelAction;
use crate::world::{SimCoordinator, SimWorld};

/// What is not production's own judgement, so that a test can put something weaker in its place and see that
/// the checker bites.
#[derive(Clone)]
pub struct ModelRules {
    /// What a decider takes from what it sees of one member, itself included.
    distort_status: fn(PeerStatus, FenceCheck) -> PeerStatus,
    /// Which hold a member believes to have that is given this order.
    effective_fence: fn(Option<&Fence>, Uuid) -> Option<Fence>,
    /// Whether the leader holds the others, and looks again, before it begins.
    fence_before_bootstrap: bool,
    /// Whether a forced bootstrap that leaves somebody out begins a group of its own.
    new_group_on_force: bool,
}

impl ModelRules {
    const PRODUCTION: ModelRules = ModelRules {
        distort_status: |view, _| view,
        effective_fence: |hold, _| hold.cloned(),
        fence_before_bootstrap: true,
        new_group_on_force: true,
    };

    fn cluster_for(world: &SimWorld) -> &'static ClusterTopology {
        static CLUSTERS_BY_SIZE: OnceLock<Vec<ClusterTopology>> = OnceLock::new();
        &CLUSTERS_BY_SIZE.get_or_init(|| (0..9).map(cluster_of_size).collect())[world.nodes.len()]
    }

    fn distort_statuses(&self, statuses: Vec<PeerStatus>, check: FenceCheck) -> Vec<PeerStatus> {
        statuses.into_iter().map(|view| (self.distort_status)(view, check)).collect()
    }

    /// Member `i` and what it sees of the others.
    fn poll_from(&self, world: &SimWorld, i: usize) -> Option<(Member, Arc<Observation>, Vec<PeerStatus>)> {
        let statuses = self.distort_statuses(observe::poll_all_members(world, i), FenceCheck::AssumeFenced);
        let (mut own, peers): (Vec<_>, Vec<_>) = statuses.into_iter().partition(|v| v.member.index as usize == i);
        match own.pop()? {
            PeerStatus { member, poll_result: PollResult::Ok(observation), .. } => Some((member, observation, peers)),
            _ => None,
        }
    }

    /// How member `i` would start, and what it sees of the others.
    fn start_decision(&self, world: &SimWorld, i: usize) -> (StartDecision, Vec<PeerStatus>) {
        let Some((local_member, own, peers)) = self.poll_from(world, i) else {
            return (StartDecision::Wait(WaitReason::NoSyncedMember(Vec::new())), Vec::new());
        };
        (
            startup::decide_start(ModelRules::cluster_for(world), AutoRecovery::Provable, &local_member, &own, &peers),
            peers,
        )
    }

    /// What it would do that lives without quorum.
    fn non_primary_decision(&self, world: &SimWorld, i: usize) -> (NonPrimaryDecision, Vec<PeerStatus>) {
        let Some((local_member, own, peers)) = self.poll_from(world, i) else {
            return (NonPrimaryDecision::Wait(WaitReason::NoSyncedMember(Vec::new())), Vec::new());
        };
        (
            startup::decide_without_primary(
                ModelRules::cluster_for(world),
                AutoRecovery::Provable,
                &local_member,
                &own,
                &peers,
            ),
            peers,
        )
    }

    /// What a person would run who goes on from this member, as a page says it: everybody is named who must be.
    fn suggested_forced_bootstrap(&self, world: &SimWorld, i: usize) -> Option<ForcedBootstrap> {
        let (cluster, statuses) = (
            ModelRules::cluster_for(world),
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

    /// What a leader sees of all, who holds them.
    fn coordinator_poll(&self, world: &SimWorld, coordinator: &SimCoordinator) -> Vec<PeerStatus> {
        let statuses = observe::poll_all_members(world, coordinator.host);
        match coordinator.machine.is_evaluating_proof() {
            true => self.distort_statuses(statuses, FenceCheck::RequireFencedBy(coordinator.machine.operation_id())),
            false => statuses,
        }
    }
}

const AT_MOST_ONE_PRIMARY: &str = "one primary component at most";
const PRIMARY_HAS_ACKNOWLEDGED_COMMITS: &str = "every primary has all that was acknowledged";
const NO_COMMITS_OVERWRITTEN: &str = "nobody's own commits are wiped";
const ONLY_NAMED_DATA_DISCARDED: &str = "what a person gives up was named";
const NO_DEADLOCK: &str = "nobody waits for ever";
const START_POSITION_IS_CORRECT: &str = "Galera is told where the data stands";
const START_FILES_ARE_CORRECT: &str = "Galera finds the files that its start needs";
const DECISIONS_FOLLOW_FENCE: &str = "what a decision reads was observed after the fence";
const DROPPED_PROMOTION_IS_RETRIED: &str = "a promotion that Galera drops is not waited for in vain";
const NO_AUTO_START_IN_MAINTENANCE: &str = "in maintenance nothing is begun by itself";
const PRIMARY_AFTER_POWER_LOSS: &str = "a primary after a power loss";

/// The protocol with these rules, from this world on.
#[derive(Clone)]
pub struct ProtocolModel {
    rules: ModelRules,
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
        actions::apply_and_observe(&self.rules, &mut after, &action);
        (after != *before).then_some(after)
    }

    fn properties(&self) -> Vec<Property<ProtocolModel>> {
        vec![
            // H12, H11: two elections, or two writers.
            Property::always(AT_MOST_ONE_PRIMARY, |_: &ProtocolModel, world: &SimWorld| {
                world.operator_caused_split_brain || world.primary_components().len() <= 1
            }),
            // G2, G10, H13: no bootstrap behind a commit that a client was told of, and that no person gave up.
            Property::always(PRIMARY_HAS_ACKNOWLEDGED_COMMITS, |_: &ProtocolModel, world: &SimWorld| {
                world.operator_caused_split_brain
                    || world.primary_components().iter().all(|members| world.has_all_acknowledged_commits(*members))
            }),
            // A1, A4, A10: a person loses nothing but what that person named.
            Property::always(ONLY_NAMED_DATA_DISCARDED, |_: &ProtocolModel, world: &SimWorld| {
                !world.unnamed_data_discarded
            }),
            // Q10, G14: also after a person forced a bootstrap elsewhere.
            Property::always(NO_COMMITS_OVERWRITTEN, |_: &ProtocolModel, world: &SimWorld| !world.commits_overwritten),
            // G6: from another position it would take, or give, other commits under the same numbers.
            Property::always(START_POSITION_IS_CORRECT, |_: &ProtocolModel, world: &SimWorld| {
                !world.wrong_start_position
            }),
            // Whoever tries again and again, in vain each time, does not wait, and gets nowhere all the same.
            Property::always(START_FILES_ARE_CORRECT, |_: &ProtocolModel, world: &SimWorld| !world.wrong_start_files),
            // H14: before its hold a member may still have done anything.
            Property::always(DECISIONS_FOLLOW_FENCE, |_: &ProtocolModel, world: &SimWorld| {
                !world.decided_on_unfenced_data
            }),
            // G8, G16: whoever is up, connected and not damaged gets somewhere.
            Property::always(NO_DEADLOCK, |model: &ProtocolModel, world: &SimWorld| {
                actions::is_deadlock_free(&model.rules, world)
            }),
            // R1: whoever ordered it would wait for ten minutes.
            Property::always(DROPPED_PROMOTION_IS_RETRIED, |_: &ProtocolModel, world: &SimWorld| {
                !world.promotion_never_retried
            }),
            // H1: whatever fails meanwhile.
            Property::always(NO_AUTO_START_IN_MAINTENANCE, |_: &ProtocolModel, world: &SimWorld| {
                !world.auto_started_in_maintenance
            }),
            Property::sometimes(PRIMARY_AFTER_POWER_LOSS, |_: &ProtocolModel, world: &SimWorld| {
                world.power_lost && !world.primary_components().is_empty()
            }),
        ]
    }
}
