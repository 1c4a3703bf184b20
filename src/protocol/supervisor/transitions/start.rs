//! Transitions for the supervisor's own decisions: how to start `mariadbd`, and what to do when it has lost quorum.

use galera::position::Position;
use serde_json::json;

use super::stop::StopReason;
use super::{Effect, QuarantineReason, ServerStartInputs, StartOptions, Transitions};
use crate::log_event::LogEvent;
use crate::rules::bootstrap::BootstrapProof;
use crate::rules::donor_selection::{DonorSelection, select_donors};
use crate::rules::join::{JoinAllowed, JoinRefused};
use crate::rules::start_decision::{NonPrimaryDecision, StartDecision};
use crate::state::{BootstrapProgress, MemberState};
use crate::supervisor::running::startup_watchdog::RestartReason;
use crate::types::cluster_topology::join_names;
use crate::types::epoch::EpochHistory;
use crate::types::observation::{PeerStatus, StartMode};

impl StartDecision {
    /// Returns whether carrying out this decision starts `mariadbd`, provided that the fence and maintenance mode allow
    /// it.
    pub fn starts_server(&self) -> bool {
        matches!(self, StartDecision::Join { .. } | StartDecision::PcRecovery { .. } | StartDecision::FirstDeploy(_))
    }
}

impl Transitions<'_> {
    /// Returns the effects that carry out a start decision while `mariadbd` is down.
    pub fn on_start_decision(
        &self,
        decision: &StartDecision,
        inputs: &ServerStartInputs,
        peers: &[PeerStatus],
    ) -> Vec<Effect> {
        match decision {
            // A fenced member may only do what the fence's owner has allowed.
            decision if !decision.is_allowed_by_fence(self.fence.is_some()) => Vec::new(),
            StartDecision::Wait(_) | StartDecision::RetryJoin(_) => Vec::new(),
            StartDecision::RefuseJoin(reason) => self.on_join_refused(reason),
            StartDecision::Join { reason: allowed, epochs: epoch_history, .. } => {
                self.start_join(allowed, epoch_history, inputs, peers)
            }
            StartDecision::PcRecovery { .. } => self.start_pc_recovery(inputs),
            StartDecision::FirstDeploy(proof) => self.start_first_bootstrap(proof, inputs),
            StartDecision::Coordinate(proof) => coordinate_bootstrap(proof, peers),
        }
    }

    /// Returns the effects that carry out a decision about a running `mariadbd` that has lost quorum.
    pub fn on_non_primary_decision(&self, decision: &NonPrimaryDecision, peers: &[PeerStatus]) -> Vec<Effect> {
        match decision {
            NonPrimaryDecision::Bootstrap(proof) => coordinate_bootstrap(proof, peers),
            NonPrimaryDecision::Restart(reason) => {
                vec![Effect::StopServer(StopReason::Aborted(RestartReason::CannotMerge(reason.clone())))]
            }
            NonPrimaryDecision::Wait(_) => Vec::new(),
        }
    }

    /// Starts `mariadbd` to join a primary component.
    ///
    /// If the cluster is not known to have all of the local data, this only quarantines the data directory, and the
    /// supervisor then decides again. No join starts on such data, whatever the join rule concluded.
    fn start_join(
        &self,
        allowed: &JoinAllowed,
        epoch_history: &EpochHistory,
        inputs: &ServerStartInputs,
        peers: &[PeerStatus],
    ) -> Vec<Effect> {
        if !allowed.cluster_has_all_data() {
            let reason = match (allowed, self.state.data.failed_ddl()) {
                (JoinAllowed::DiscardedByRestore { .. }, _) => QuarantineReason::Restore,
                (_, Some(ddl)) => QuarantineReason::FailedDdl(ddl),
                (_, None) => QuarantineReason::Unproven,
            };
            let event = LogEvent::warn("data.quarantine_planned", &[("reason", allowed)]);
            return vec![Effect::Log(event), Effect::QuarantineDatadir(reason)];
        }
        // The position of an inconsistent member is exact only if the join rule has found it so.
        let inputs = &match *allowed {
            JoinAllowed::Behind { position } if self.state.data.is_inconsistent() => {
                ServerStartInputs { position: Some(position), ..*inputs }
            }
            _ => *inputs,
        };
        let mut builder = self.effect_builder();
        // Persist the pending join first. It shows that the join rule passed, and explains the state of the files if
        // the transfer is interrupted.
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.record_join_start(inputs.position, epoch_history, inputs.datadir_fingerprint, inputs.boot_id);
            state.record_upcoming_server_start(false);
        });
        builder.write_grastate_position(inputs.position);
        builder.push(Effect::MoveGvwstate);
        let donors = match &self.state.join.repair_source {
            Some(source) => DonorSelection::Only(vec![source.clone()]),
            None => select_donors(inputs.mariadb_series, peers),
        };
        let donor_names = match &donors {
            // If every donor lacks tables, accept any: otherwise the member could not join. The missing tables are
            // still reported.
            DonorSelection::Any | DonorSelection::AllMissingTables(_) => Vec::new(),
            // A trailing empty name in `wsrep_sst_donor` lets Galera fall back to any donor.
            DonorSelection::Preferred(names) => names.iter().cloned().chain([String::new()]).collect(),
            DonorSelection::Only(names) => names.clone(),
            // The start decision waits in this case.
            DonorSelection::AllBlocked(_) => return Vec::new(),
        };
        builder.effects.extend(donor_choice_event(&donors).map(Effect::Log));
        let options = StartOptions { donors: donor_names, ..builder.start_options(StartMode::Join, inputs.position) };
        builder.finish_with_start(options)
    }

    /// Marks the member as diverged if the join was refused because the primary component lacks some of its data.
    ///
    /// The seqno of the divergence is saved too. The cluster will reuse the later seqnos for different transactions,
    /// after which a comparison of positions no longer shows the divergence.
    fn on_join_refused(&self, refusal: &JoinRefused) -> Vec<Effect> {
        let diverged_at = match refusal {
            JoinRefused::AheadOfCluster { position, diverged_at, .. } => {
                Position::new(position.state_uuid(), *diverged_at)
            }
            JoinRefused::StateUuidMismatch { .. } => None,
            JoinRefused::ClusterStateUuidUnknown
            | JoinRefused::NotAppliedYet { .. }
            | JoinRefused::BootstrapUnrecorded(_)
            | JoinRefused::ForkedHistory(_)
            | JoinRefused::UnknownPosition(_) => return Vec::new(),
        };
        self.update_state(|state| state.mark_diverged(diverged_at))
    }

    /// Starts `mariadbd` with its saved view for PC recovery.
    fn start_pc_recovery(&self, inputs: &ServerStartInputs) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.record_upcoming_server_start(true);
        });
        builder.write_grastate_position(inputs.position);
        let options = StartOptions {
            datadir_fingerprint: inputs.datadir_fingerprint,
            ..builder.start_options(StartMode::PcRecovery, inputs.position)
        };
        builder.finish_with_start(options)
    }

    /// Bootstraps the cluster on the first deploy. Normally there is no data; if an earlier attempt was interrupted,
    /// its data is kept and used.
    fn start_first_bootstrap(&self, proof: &BootstrapProof, inputs: &ServerStartInputs) -> Vec<Effect> {
        let mut builder = self.effect_builder();
        builder.push(Effect::Log(LogEvent::journal_only("bootstrap.started", json!({ "proof": proof.to_string() }))));
        builder.update_state(|state| {
            inputs.preserve_in_state(state);
            state.mark_first_bootstrap_pending();
            state.record_upcoming_server_start(true);
        });
        builder.write_grastate_position(inputs.position);
        if inputs.position.is_some() {
            builder.push(Effect::SetSafeToBootstrap);
        }
        builder.push(Effect::MoveGvwstate);
        let options = builder.start_options(StartMode::Bootstrap, inputs.position);
        builder.finish_with_start(options)
    }
}

impl MemberState {
    /// Returns whether `mariadbd` was started for PC recovery of its saved view, as opposed to a bootstrap or join.
    /// Such a member may still need a state transfer if the others are ahead.
    pub fn is_pc_recovery_in_progress(&self) -> bool {
        self.bootstrap.progress == BootstrapProgress::AwaitingSynced && !self.bootstrap.first_deploy_pending
    }
}

/// Returns the effect that makes this member coordinate a bootstrap: fence the reachable members, then poll them again.
fn coordinate_bootstrap(proof: &BootstrapProof, peers: &[PeerStatus]) -> Vec<Effect> {
    let reachable = peers.iter().filter(|view| view.observation().is_some()).map(|view| view.member.name.clone());
    vec![Effect::CoordinateBootstrap(Box::new(proof.clone()), reachable.collect())]
}

/// Returns the log event for a choice of donors; `None` if Galera may pick any.
fn donor_choice_event(donors: &DonorSelection) -> Option<LogEvent> {
    let name_list = |names: &[String]| join_names(names.iter().map(String::as_str));
    Some(match donors {
        DonorSelection::Any | DonorSelection::AllBlocked(_) => return None,
        DonorSelection::Preferred(names) => LogEvent::info("donor.preferred", &[("from", &name_list(names))]),
        DonorSelection::Only(names) => LogEvent::warn("donor.chosen", &[("from", &name_list(names))]),
        DonorSelection::AllMissingTables(lacking) => {
            let describe =
                |(member, tables): &(String, Vec<String>)| format!("{member} is missing {}", tables.join(", "));
            let reason = lacking.iter().map(describe).collect::<Vec<_>>().join("; ");
            LogEvent::warn("donor.incomplete", &[("reason", &reason)]).with_journal(json!({ "reason": reason }))
        }
    })
}
