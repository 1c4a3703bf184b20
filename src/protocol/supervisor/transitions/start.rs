//! What follows from what a member decides by itself: how it starts, or what it does while it lives without quorum.

use galera::position::Position;

use super::stop::StopReason;
use super::{Effect, StartInputs, StartOptions, TransitionLogEvent, Transitions};
use crate::rules::bootstrap::BootstrapProof;
use crate::rules::donors::{DonorSelection, select_donors};
use crate::rules::join::{JoinAllowed, JoinRefused};
use crate::rules::startup::{NonPrimaryDecision, StartDecision};
use crate::state::{BootstrapIntent, MemberState};
use crate::supervisor::running::startup_watchdog::AbortReason;
use crate::types::epoch::EpochHistory;
use crate::types::observation::{PeerStatus, StartMode};

impl StartDecision {
    /// Whether `mariadbd` is started by it, if this member may do that.
    pub fn starts_server(&self) -> bool {
        matches!(
            self,
            StartDecision::Join { .. }
                | StartDecision::JoinJointBootstrap(_)
                | StartDecision::PcRecovery { .. }
                | StartDecision::FirstDeploy(_)
        )
    }
}

impl Transitions<'_> {
    /// It is down, sees these others, and has decided how to start.
    pub fn on_start_decision(
        &self,
        decision: &StartDecision,
        inputs: &StartInputs,
        peers: &[PeerStatus],
    ) -> Vec<Effect> {
        match decision {
            // Under an order it does only what that let it do.
            decision if !decision.is_allowed_by_fence(self.fence.is_some()) => Vec::new(),
            StartDecision::Wait(_) | StartDecision::RetryJoin(_) => Vec::new(),
            StartDecision::RefuseJoin(reason) => self.on_join_refused(reason),
            StartDecision::Join { reason: allowed, epochs: epoch_history, .. } => {
                self.start_join(allowed, epoch_history, inputs, peers)
            }
            StartDecision::JoinJointBootstrap(intent) => self.start_joint_participant(intent, inputs),
            StartDecision::PcRecovery { use_new_uuids, .. } => self.start_pc_recovery(*use_new_uuids, inputs),
            StartDecision::FirstDeploy(proof) => self.start_first_bootstrap(proof, inputs),
            StartDecision::Coordinate(proof) => coordinate_bootstrap(proof, peers),
        }
    }

    /// It lives without quorum, sees these others, and has decided what to do about it.
    pub fn on_non_primary_decision(&self, decision: &NonPrimaryDecision, peers: &[PeerStatus]) -> Vec<Effect> {
        match decision {
            NonPrimaryDecision::Bootstrap(proof) => coordinate_bootstrap(proof, peers),
            NonPrimaryDecision::Restart(peers) => {
                vec![Effect::StopServer(StopReason::Aborted(AbortReason::ClusterMovedOn(peers.clone())))]
            }
            NonPrimaryDecision::Wait(_) => Vec::new(),
        }
    }

    /// It joins a component. Data of which it is not known that the cluster has all of it is set aside first, and the
    /// member decides anew without it: no join is started over such data, whatever the rules concluded.
    fn start_join(
        &self,
        allowed: &JoinAllowed,
        epoch_history: &EpochHistory,
        inputs: &StartInputs,
        peers: &[PeerStatus],
    ) -> Vec<Effect> {
        if !allowed.cluster_has_all_data() {
            return vec![
                Effect::Log(TransitionLogEvent::QuarantineRequired(allowed.clone())),
                Effect::QuarantineDatadir,
            ];
        }
        let mut builder = self.effect_builder();
        // That the join was judged is on disk before anything is touched.
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.record_join_start(inputs.position, epoch_history, inputs.datadir_fingerprint, inputs.boot_id);
            state.prepare_server_start(false);
        });
        builder.write_grastate_position(inputs.position);
        builder.push(Effect::MoveGvwstate);
        let donors = select_donors(inputs.mariadb_series, peers);
        let donor_names = match &donors {
            // Without a donor it would not join at all; what is missing stays told.
            DonorSelection::Any | DonorSelection::AllMissingTables(_) => Vec::new(),
            // An empty name at the end stands for whoever Galera chooses.
            DonorSelection::Preferred(names) => names.iter().cloned().chain([String::new()]).collect(),
            DonorSelection::Only(names) => names.clone(),
        };
        if donors != DonorSelection::Any {
            builder.push(Effect::Log(TransitionLogEvent::DonorsRestricted(donors)));
        }
        builder.finish_with_start(StartMode::Join, inputs.position, donor_names)
    }

    /// It may not join: where a primary component was seen that lacks what this member has, that is remembered. What
    /// the component applies later at the same numbers is something else, so where it stood is too.
    fn on_join_refused(&self, refusal: &JoinRefused) -> Vec<Effect> {
        let diverged_at = match refusal {
            JoinRefused::AheadOfCluster { position, diverged_at, .. } => {
                Position::new(position.state_uuid(), *diverged_at)
            }
            JoinRefused::StateUuidMismatch { .. } => None,
            _ => return Vec::new(),
        };
        self.update_state(|state| state.mark_diverged(diverged_at))
    }

    /// It starts with its saved view, together with all members of that; `renamed`: under new names, as
    /// [`may_restore`](crate::cluster::restore::may_restore) says.
    fn start_pc_recovery(&self, use_new_uuids: bool, inputs: &StartInputs) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.prepare_server_start(true);
        });
        builder.write_grastate_position(inputs.position);
        // Also where they keep their names: a start before this one may have had others.
        inputs
            .saved_view
            .cloned()
            .into_iter()
            .for_each(|view| builder.push(Effect::WritePcRecoveryView { view, use_new_uuids }));
        let effects = builder.finish_with_start(StartMode::PcRecovery, inputs.position, Vec::new());
        let with_fingerprint = |effect| match effect {
            Effect::StartServer(options) => {
                Effect::StartServer(StartOptions { datadir_fingerprint: inputs.datadir_fingerprint, ..options })
            }
            other => other,
        };
        effects.into_iter().map(with_fingerprint).collect()
    }

    /// It begins the very first cluster. Normally there is no data; where a first bootstrap broke off, what that wrote
    /// is kept and gone on from.
    fn start_first_bootstrap(&self, proof: &BootstrapProof, inputs: &StartInputs) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.push(Effect::Log(TransitionLogEvent::FirstBootstrap(proof.clone())));
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.begin_first_bootstrap();
            state.prepare_server_start(true);
        });
        builder.write_grastate_position(inputs.position);
        if inputs.position.is_some() {
            builder.push(Effect::SetSafeToBootstrap);
        }
        builder.push(Effect::MoveGvwstate);
        builder.finish_with_start(StartMode::Bootstrap, inputs.position, Vec::new())
    }

    /// It is to be primary together with the member that begins, from the first moment, by the order that holds both.
    /// That is a join like any other: it was judged, and its data may be written over.
    fn start_joint_participant(&self, intent: &BootstrapIntent, inputs: &StartInputs) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        let joint_view = intent.joint_bootstrap.as_ref().and_then(|joint| joint.saved_view_for(self.member_name));
        // What begins is no past yet.
        let epoch_history = self.state.epoch_history.clone();
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.record_join_start(inputs.position, &epoch_history, inputs.datadir_fingerprint, inputs.boot_id);
            state.prepare_joint_bootstrap_start(intent);
        });
        builder.write_grastate_position(inputs.position);
        builder.push(Effect::MoveGvwstate);
        joint_view.into_iter().for_each(|view| builder.push(Effect::WriteJointView(view)));
        let group_name = intent.epoch_history.group_name().map(str::to_owned);
        let (mode, position) = (StartMode::PcRecovery, inputs.position);
        builder.push(Effect::StartServer(StartOptions {
            mode,
            position,
            group_name,
            donors: Vec::new(),
            datadir_fingerprint: None,
        }));
        builder.effects
    }
}

impl MemberState {
    /// Whether its server was started with the view that this member had been in: the others may turn out to be ahead,
    /// and then it asks for their state.
    pub fn is_pc_recovery_in_progress(&self) -> bool {
        self.bootstrap_or_pc_recovery_started && self.pending_epoch.is_none() && !self.first_bootstrap_pending
    }
}

/// It holds those that it sees, and looks again.
fn coordinate_bootstrap(proof: &BootstrapProof, peers: &[PeerStatus]) -> Vec<Effect> {
    let reachable = peers.iter().filter(|view| view.observation().is_some()).map(|view| view.member.name.clone());
    vec![Effect::CoordinateBootstrap(Box::new(proof.clone()), reachable.collect())]
}
