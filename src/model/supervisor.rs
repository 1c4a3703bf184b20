//! Simulated supervisor: calls the production [`Transitions`] and executes their effects on the model, with optional
//! interruptions and mutations.

use std::sync::Arc;

use galera::position::Position;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
use protocol::rules::leave::should_isolate_before_stop;
use protocol::rules::position::detect_position_regression;
use protocol::rules::primary_origin::{bosh_identities_in_own_component, determine_primary_origin};
use protocol::state::{AppliedBeforeViewCheckpoint, CleanShutdown, MemberState, SyncedMemberSnapshot, UnsyncedSst};
use protocol::supervisor::transitions::stop::{
    PreShutdownSnapshot, RemainingComponent, ServerExit, ShutdownPlan, StopReason,
};
use protocol::supervisor::transitions::synced::ManualBootstrapEvidence;
use protocol::supervisor::transitions::{
    Effect, EpochStamp, JoinProgressSample, PcRecoveryBaseline, ServerProbeResult, ServerStartInputs, Transitions,
};
use protocol::types::observation::{Observation, StartMode};
use protocol::types::position_status::PositionStatus;

use crate::effect_order_check::swap_effects;
use crate::observe::{self, cached_observation, datadir_fingerprint, grastate_file, inspect_datadir};
use crate::world::{
    BACKUP_COMMITS, SimGrastate, SimNode, SimServerState, SimStop, SimVmState, SimWorld, SupervisorMutation,
    member_indices, process_id,
};

pub const MEMBER_NAMES: [&str; 8] =
    ["mysql/0", "mysql/1", "mysql/2", "mysql/3", "mysql/4", "mysql/5", "mysql/6", "mysql/7"];

impl SimNode {
    /// Replaces the data directory with one that has no `gvwstate.dat`.
    fn replace_datadir(&mut self, data: Option<Vec<u8>>, grastate: SimGrastate) {
        (self.commits, self.grastate, self.partial_sst) = (data, grastate, false);
        (self.saved_view, self.gvwstate_corrupt) = (None, false);
    }
}

impl SimWorld {
    pub fn transitions(&self, i: usize) -> Transitions<'_> {
        let SimNode { member_state, previous_member_state, fence, .. } = &*self.nodes[i];
        Transitions {
            member_name: MEMBER_NAMES[i],
            cluster_name: "galera",
            state: member_state,
            previous_state: previous_member_state.as_ref(),
            fence: fence.clone(),
        }
    }

    pub fn epoch_stamp(&self) -> EpochStamp {
        EpochStamp { epoch_id: self.unused_epoch_id(), created_at: String::new() }
    }

    /// Returns an epoch ID that no member or coordinator refers to.
    pub fn unused_epoch_id(&self) -> Uuid {
        let references = |member_state: &MemberState, id: &Uuid| {
            member_state.epoch_history.contains(*id)
                || member_state.data.epoch_id == Some(*id)
                || member_state.pending_epoch().is_some_and(|b| b.id == *id)
                || member_state.bootstrap.intents.iter().any(|a| a.epoch_id == *id)
                || member_state.join.pending.as_ref().is_some_and(|j| j.target_epoch_id == Some(*id))
        };
        let known = |id: &Uuid| {
            self.coordinators.iter().any(|c| c.bootstrap_sequence().is_some_and(|step| step.request().epoch_id == *id))
                || self.nodes.iter().any(|n| references(&n.member_state, id))
        };
        (2..).map(Uuid::from_u128).find(|id| !known(id)).unwrap()
    }

    pub fn start_inputs(&self, i: usize) -> ServerStartInputs<'_> {
        let node = &self.nodes[i];
        let regressed_from =
            detect_position_regression(&node.position_status, &grastate_file(node), &node.member_state)
                .map(|regression| regression.previous);
        ServerStartInputs {
            position: node.position_status.position(),
            regressed_from,
            saved_view: node.saved_view.as_ref(),
            datadir_fingerprint: Some(datadir_fingerprint(node)),
            boot_id: None,
            mariadb_series: None,
        }
    }

    /// Counts one effect of member `i`, and returns whether the injected interruption strikes before that effect.
    fn is_interrupted_here(&mut self, i: usize) -> bool {
        match &mut self.interruption {
            Some(interruption) if interruption.member == i && interruption.effects_remaining == 0 => {
                interruption.triggered = true;
                true
            }
            Some(interruption) if interruption.member == i => {
                interruption.effects_remaining -= 1;
                false
            }
            _ => false,
        }
    }

    /// Executes `effects` on member `i`. Returns false if they were interrupted.
    pub fn execute_effects(&mut self, i: usize, effects: Vec<Effect>) -> bool {
        let effects = match self.mutation {
            Some(SupervisorMutation::SwapEffects(first, second)) => swap_effects(effects, first, second),
            _ => effects,
        };
        for effect in effects {
            match (&effect, self.mutation) {
                (Effect::Log(_) | Effect::CopyStateIntoDatadir, _)
                | (Effect::SaveState(_), Some(SupervisorMutation::SkipSaveState))
                | (Effect::WriteGrastateUuid(_), Some(SupervisorMutation::SkipWriteGrastate)) => continue,
                _ => {}
            }
            if self.is_interrupted_here(i) {
                return false;
            }
            let node = &mut self.nodes[i];
            match effect {
                Effect::SaveFence(fence) => node.fence = Some(fence),
                Effect::RemoveFence => node.fence = None,
                Effect::SaveState(member_state) => node.member_state = *member_state,
                Effect::WriteGrastateUuid(position) => {
                    if !node.grastate.has_state_uuid
                        || node.grastate.seqno.is_some_and(|seqno| seqno != position.seqno())
                    {
                        (node.grastate.has_state_uuid, node.grastate.seqno, node.grastate.safe_to_bootstrap) =
                            (true, None, false);
                    }
                }
                Effect::ClearGrastateSeqno => {
                    if node.grastate.seqno.is_some() {
                        (node.grastate.seqno, node.grastate.safe_to_bootstrap) = (None, false);
                    }
                }
                Effect::ResetStateUuid => (node.grastate.has_state_uuid, node.grastate.seqno) = (false, None),
                Effect::SetSafeToBootstrap => node.grastate.safe_to_bootstrap = true,
                Effect::MoveGvwstate => {
                    node.saved_view = None;
                    node.gvwstate_corrupt &= self.mutation == Some(SupervisorMutation::KeepCorruptGvwstate);
                }
                Effect::QuarantineDatadir(_) => {
                    node.replace_datadir(None, SimGrastate::default());
                    if !self.update_state(i, MemberState::reset_local_data_fields) {
                        return false;
                    }
                }
                Effect::AbandonDatadir(_) => node.replace_datadir(None, SimGrastate::default()),
                Effect::InstallBackup => {
                    node.replace_datadir(
                        Some(BACKUP_COMMITS.to_vec()),
                        SimGrastate { has_state_uuid: true, seqno: Some(1), safe_to_bootstrap: false },
                    );
                    // From now on, the other members may have to wait for the operator.
                    self.operator_intervened = true;
                }
                Effect::StartServer(options) => {
                    node.pc_recovery_baseline =
                        node.member_state.is_pc_recovery_in_progress().then_some(PcRecoveryBaseline {
                            start_position: options.position,
                            datadir_fingerprint: options.datadir_fingerprint,
                        });
                    self.start_server(i, &options);
                    let pid = self.nodes[i].last_run.pid;
                    if !self.update_state(i, |member_state| member_state.set_started_process(process_id(pid))) {
                        return false;
                    }
                }
                Effect::StopServer(reason) => self.stop_server(i, &reason),
                Effect::CoordinateBootstrap(..)
                    if self.coordinators.iter().all(|coordinator| coordinator.host != i) =>
                {
                    self.start_coordinator(i, None)
                }
                // Re-evaluation needs no effect: the next decision is a separate model action.
                Effect::Reevaluate
                | Effect::CoordinateBootstrap(..)
                | Effect::Log(_)
                | Effect::SaveOperationOutcome(_)
                | Effect::CopyStateIntoDatadir => {}
            }
        }
        true
    }

    /// Executes `effects` on a stopped member, then repeats position recovery if the server is still down, for example
    /// after a failed start.
    pub fn execute_effects_and_recover(&mut self, i: usize, effects: Vec<Effect>) {
        let touched = effects.iter().any(Effect::requires_stopped_server);
        if self.execute_effects(i, effects) && touched {
            self.recover_position(i);
        }
    }

    /// Changes and persists the state of member `i`. Returns false if the write was interrupted.
    pub fn update_state(&mut self, i: usize, change: impl FnOnce(&mut MemberState)) -> bool {
        self.execute_effects(i, self.transitions(i).update_state(change))
    }

    /// Runs position recovery on member `i` if its supervisor is up and its server is down.
    pub fn recover_position(&mut self, i: usize) {
        if self.nodes[i].server != SimServerState::Down || self.nodes[i].vm != SimVmState::Up {
            return;
        }
        let (position_status, effects) = self.inspect(i);
        if self.execute_effects(i, effects) {
            let (second_status, second_effects) = self.inspect(i);
            // A mutation can skip the write.
            let is_saved = self.mutation != Some(SupervisorMutation::SkipSaveState);
            self.second_inspection_differed |=
                is_saved && (second_status != position_status || !second_effects.is_empty());
            self.nodes[i].position_status = position_status;
        }
    }

    fn inspect(&self, i: usize) -> (PositionStatus, Vec<Effect>) {
        let (inspection, saved_view) = (inspect_datadir(&self.nodes[i]), observe::gvwstate_file(&self.nodes[i]));
        let effects = self.transitions(i).on_position_recovered(&inspection, &saved_view, self.epoch_stamp());
        (inspection.position_status, effects)
    }

    /// Lets the supervisor of member `i` probe its running server and act on the result.
    pub fn probe_server(&mut self, i: usize) {
        let node = &self.nodes[i];
        match node.server {
            SimServerState::Down | SimServerState::PcRecovering | SimServerState::Stopping(_) => {}
            SimServerState::Joining { has_served: false, .. } => {
                let (sst, is_ist) = (node.last_run.is_sst.then_some(UnsyncedSst::PossiblyTorn), node.last_run.is_ist);
                let sample = JoinProgressSample {
                    transfer_after_pc_recovery: node.pc_recovery_baseline,
                    boot_id: None,
                    sst,
                    is_ist,
                    saved_view: node.saved_view.as_ref(),
                };
                self.execute_effects(i, self.transitions(i).on_join_sample(&sample));
                // The model treats SST data as synced as soon as it is written.
                self.update_state(i, MemberState::clear_unsynced_sst);
            }
            SimServerState::Live { .. } | SimServerState::Joining { .. } => {
                let effects = self.transitions(i).on_probe(&self.server_snapshot(i));
                self.execute_effects(i, effects);
            }
        }
        if self.nodes[i].server != SimServerState::PcRecovering && self.nodes[i].pc_recovery_baseline.is_some() {
            self.nodes[i].pc_recovery_baseline = None;
        }
    }

    fn server_snapshot(&self, i: usize) -> ServerProbeResult<'_> {
        let is_primary = observe::reported_component(&self.nodes[i]).is_some_and(|(_, primary)| primary);
        let local_state = match self.nodes[i].server {
            SimServerState::Joining { .. } => WsrepLocalState::Joining,
            _ if is_primary => WsrepLocalState::Synced,
            _ => WsrepLocalState::Initialized,
        };
        ServerProbeResult {
            local_state,
            is_primary,
            gcomm_uuid: Some(self.nodes[i].gcomm_uuid),
            saved_view: observe::reported_view(&self.nodes[i]),
            sst: None,
            inconsistency: None,
        }
    }

    /// Stops the server of member `i` the way its supervisor would.
    pub fn stop_server(&mut self, i: usize, reason: &StopReason) {
        if matches!(self.nodes[i].server, SimServerState::Down | SimServerState::Stopping(_)) {
            return self.finish_stop(i);
        }
        // mariadbd ignores SIGTERM until it accepts SQL connections.
        let sql_was_open = self.nodes[i].accepts_sql();
        if sql_was_open {
            self.isolate_from_joiners(i);
        }
        let (node, snapshot) = (&self.nodes[i], self.server_snapshot(i));
        let status_and_size = observe::reported_component(node).map(|(group, primary)| {
            let status = if primary { WsrepClusterStatus::Primary } else { WsrepClusterStatus::NonPrimary };
            (status, group.count_ones())
        });
        let before_stop = PreShutdownSnapshot {
            reason,
            sql_was_open,
            status_and_size,
            last_probe: sql_was_open.then_some(snapshot),
            saved_view: snapshot.saved_view,
        };
        let ShutdownPlan { effects_before_signal, remaining_component, preserve_gvwstate } =
            self.transitions(i).plan_shutdown(&before_stop);
        let is_pc_recovery =
            node.server == SimServerState::PcRecovering || node.member_state.is_pc_recovery_in_progress();
        let start_mode = if is_pc_recovery { StartMode::PcRecovery } else { StartMode::Join };
        if !self.execute_effects(i, effects_before_signal) {
            return;
        }
        if !sql_was_open {
            self.crash_server(i, true);
            return self.on_server_exit(i, Some(reason), start_mode, None);
        }
        self.stop_server_gracefully(i);
        let was_last_member = remaining_component == RemainingComponent::Empty;
        let stop = SimStop::Requested { was_last_member, preserve_gvwstate };
        match reason {
            StopReason::FenceOwnerRequest(_) if self.slow_stops => {
                self.nodes[i].server = SimServerState::Stopping(stop)
            }
            _ => self.on_clean_exit(i, stop, Some(reason)),
        }
    }

    /// Sends SIGTERM to the server of member `i` without telling its supervisor.
    pub fn terminate_server(&mut self, i: usize) {
        self.stop_server_gracefully(i);
        self.nodes[i].server = SimServerState::Stopping(SimStop::External);
    }

    /// Ends the process of member `i` if it is shutting down.
    pub fn finish_stop(&mut self, i: usize) {
        let SimServerState::Stopping(stop) = self.nodes[i].server else { return };
        let reason = StopReason::FenceOwnerRequest(String::new());
        self.on_clean_exit(i, stop, (stop != SimStop::External).then_some(&reason));
    }

    fn on_clean_exit(&mut self, i: usize, stop: SimStop, reason: Option<&StopReason>) {
        let node = &mut self.nodes[i];
        (node.server, node.start_position) = (SimServerState::Down, None);
        if let SimStop::Requested { preserve_gvwstate: true, .. } = stop {
            node.saved_view = node.member_state.last_view.view.clone();
        }
        let was_last_member = matches!(stop, SimStop::Requested { was_last_member: true, .. });
        let clean_shutdown = node.data_position().map(|position| CleanShutdown { position, was_last_member });
        self.on_server_exit(i, reason, StartMode::Join, clean_shutdown);
    }

    fn on_server_exit(
        &mut self,
        i: usize,
        stop_reason: Option<&StopReason>,
        start_mode: StartMode,
        clean_shutdown: Option<CleanShutdown>,
    ) {
        let node = &self.nodes[i];
        let exit = ServerExit {
            stop_reason,
            start_mode,
            sst: None,
            rejected_as_ahead: false,
            clean_shutdown,
            saved_view: node.saved_view.as_ref(),
            failed_ddl: None,
        };
        let effects = self.transitions(i).on_exit(&exit);
        // A supervisor that is shutting down does not run position recovery.
        if self.execute_effects(i, effects) && !matches!(stop_reason, Some(StopReason::Leave(_))) {
            self.recover_position(i);
        }
    }

    /// Isolates member `i` before it stops, if all other members of its primary component are joiners.
    fn isolate_from_joiners(&mut self, i: usize) {
        let SimServerState::Live { component, primary: true, .. } = self.nodes[i].server else { return };
        let has_data = |j: usize| self.nodes[j].is_primary() && !self.is_arbitrator(j);
        let only_complete_state = !member_indices(component & !(1 << i)).any(has_data);
        if self.mutation == Some(SupervisorMutation::SkipIsolateBeforeStop) {
            return;
        }
        let peers = || {
            observe::poll_all_members(self, i).into_iter().filter(|peer| peer.member.name != MEMBER_NAMES[i]).collect()
        };
        if should_isolate_before_stop(Some(only_complete_state), peers) {
            self.isolate_before_stop(i);
        }
    }

    /// Runs the supervisor's step after Synced: determines how the primary component formed and records its epoch
    /// history.
    pub fn record_epoch_history_after_sync(&mut self, i: usize) {
        if self.nodes[i].stale_view.is_some() {
            return;
        }
        let SimServerState::Live { component, primary: true, .. } = self.nodes[i].server else { return };
        let reachable = member_indices(component).filter(|j| !self.is_arbitrator(*j) && self.is_agent_reachable(i, *j));
        let inside: Vec<Arc<Observation>> = reachable.map(|j| cached_observation(self, j)).collect();
        let observations: Vec<&Observation> = inside.iter().map(|observations| &**observations).collect();
        if !self.execute_effects(i, self.transitions(i).rebuild_state_if_unreadable()) {
            return;
        }
        let node = &self.nodes[i];
        let Some(position) = node.data_position() else { return };
        let at = |seqno| Position::new(node.state_uuid(), seqno);
        let evidence = ManualBootstrapEvidence {
            logged_position: node.last_run.bootstrap_seqno.and_then(at),
            ..ManualBootstrapEvidence::default()
        };
        let settled = SyncedMemberSnapshot {
            position,
            sst: None,
            view: node.saved_view.clone(),
            gcomm_uuid: Some(self.nodes[i].gcomm_uuid),
            pid: Some(node.last_run.pid),
            apply_checkpoint: node
                .saved_view
                .as_ref()
                .filter(|_| node.last_commit_flushed)
                .map(|view| AppliedBeforeViewCheckpoint { view: view.id(), position }),
            members: bosh_identities_in_own_component(MEMBER_NAMES[i], &observations),
            configured_members: (0..8).map(protocol::fixtures::member).collect(),
            datadir_identity: None,
        };
        let origin = determine_primary_origin(MEMBER_NAMES[i], &observations);
        let Ok(effects) =
            self.transitions(i).on_synced(&origin, &evidence, component.count_ones(), settled, self.epoch_stamp())
        else {
            return;
        };
        // A commit from a few seconds ago has been flushed, so the position is durable.
        if self.execute_effects(i, effects)
            && (!self.nodes[i].last_commit_flushed
                || self.update_state(i, |member_state| member_state.set_durable_position(position)))
            && let SimServerState::Live { origin_recorded, .. } = &mut self.nodes[i].server
        {
            *origin_recorded = true;
        }
    }
}
