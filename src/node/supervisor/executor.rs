//! Carries out on this VM what [`crate::cluster::machine`] says.

use std::time::Instant;

use anyhow::{Context, Result, bail};
use galera::wsrep::WsrepStatus;
use host::log_reason::LogReason;
use host::processes::find_mariadbd;
use host::random::random_uuid;
use host::{log, mariadbd};
use protocol::rules::donors::DonorSelection;
use protocol::state::MemberState;
use protocol::supervisor::running::RunningEvent;
use protocol::supervisor::status::SupervisorActivity;
use protocol::supervisor::transitions::{
    Effect, EpochStamp, PcRecoveryBaseline, ServerSnapshot, StartInputs, StartOptions, TransitionLogEvent, Transitions,
};
use protocol::types::datadir::DatadirState;
use protocol::types::fence::Fence;
use protocol::types::member::join_names;
use serde_json::json;

use super::child::ChildHandle;
use super::running::RunningServer;
use super::{SupervisorRuntime, SupervisorStage};
use crate::operation_error::OperationError;

/// What no past tells.
pub(super) fn new_epoch_stamp() -> Result<EpochStamp> {
    Ok(EpochStamp { epoch_id: random_uuid()?, created_at: log::now_rfc3339() })
}

impl SupervisorRuntime {
    /// This member, what it remembers, and who holds it.
    pub(super) fn transitions(&self) -> Transitions<'_> {
        Transitions {
            member_name: &self.local_member.name,
            cluster_name: &self.config.cluster.name,
            state: &self.member_state,
            previous_state: self.previous_member_state.as_ref(),
            fence: self.current_fence(),
        }
    }

    /// The hold that there is, with the seconds that it has left. One whose time is over, and that the next tick drops,
    /// is none.
    pub(super) fn current_fence(&self) -> Option<Fence> {
        self.fence.as_ref()?.remaining_at(Instant::now())
    }

    /// What it has, `mariadbd` being down.
    pub(super) fn start_inputs<'a>(&self, disk: &'a DatadirState) -> StartInputs<'a> {
        StartInputs {
            position: self.position_status.position(),
            regressed_from: self.position_regression.map(|regression| regression.previous),
            saved_view: disk.saved_view.content(),
            mariadb_series: self.config.mariadb.series,
            ..StartInputs::default()
        }
    }

    /// What it shows, `mariadbd` being up.
    pub(super) fn server_snapshot<'a>(
        &self,
        wsrep: &WsrepStatus,
        disk: &'a DatadirState,
        log_offset: u64,
    ) -> ServerSnapshot<'a> {
        ServerSnapshot {
            local_state: wsrep.local_state,
            is_primary: wsrep.is_primary(),
            gcomm_uuid: wsrep.gcomm_uuid,
            saved_view: disk.saved_view.content(),
            sst_boot_id: self.logged_sst_boot_id(log_offset),
        }
    }

    /// One after the other, and none after one that failed.
    pub(super) fn execute_effects(&mut self, effects: Vec<Effect>) -> Result<()> {
        effects.into_iter().try_for_each(|effect| match effect {
            Effect::SaveFence(fence) => self.save_fence(fence),
            Effect::SaveState(member_state) => self.save_state(*member_state),
            Effect::WriteGrastateUuid(position) => self.datadir.write_grastate_uuid(position, self.store.dir()),
            Effect::ClearGrastateSeqno => self.datadir.clear_grastate_seqno(self.store.dir()),
            Effect::ResetStateUuid => self.datadir.reset_state_uuid(self.store.dir()),
            Effect::SetSafeToBootstrap => self.datadir.set_safe_to_bootstrap(),
            Effect::MoveGvwstate => self.datadir.move_gvwstate_aside(self.store.dir()),
            Effect::WriteJointView(view) => self.datadir.write_gvwstate_text(&view.render()),
            Effect::WritePcRecoveryView { view, use_new_uuids } => {
                self.datadir.write_pc_recovery_view(&view, use_new_uuids)
            }
            Effect::QuarantineDatadir => {
                self.start_quarantine();
                Ok(())
            }
            Effect::AbandonDatadir(options) => self.abandon_datadir(&options),
            Effect::CopyStateIntoDatadir => self.store.copy_member_state_to(&self.config.mariadb.data_dir),
            Effect::InstallBackup => self.install_staged_backup(),
            Effect::StartServer(options) => self.start_server(&options),
            Effect::StopServer(reason) => self.stop_unless_leaving(reason),
            Effect::Promote(operation_id) => self.handle_running_event(RunningEvent::PromotionRequested(operation_id)),
            Effect::Reevaluate => {
                self.enter_waiting_stage(&SupervisorActivity::PollingPeersForRequestedJoin);
                Ok(())
            }
            Effect::CoordinateBootstrap(proof, reachable) => {
                self.start_auto_bootstrap(&proof, &reachable);
                Ok(())
            }
            Effect::Log(event) => {
                self.log_transition_event(&event);
                Ok(())
            }
        })
    }

    /// The same where that may end in a start: nothing is touched under a `mariadbd` that somebody else started.
    pub(super) fn execute_effects_guarding_datadir(&mut self, effects: Vec<Effect>) -> Result<()> {
        if effects.iter().any(Effect::requires_stopped_server)
            && let Some((process, _)) = find_mariadbd(&self.config.mariadb.defaults_file)
        {
            bail!("{}", OperationError::ServerAlreadyRunning(process.pid));
        }
        self.execute_effects(effects)
    }

    /// Remembers what has happened, on disk before it goes on.
    pub(super) fn update_state(&mut self, update: impl FnOnce(&mut MemberState)) -> Result<()> {
        self.execute_effects(self.transitions().update_state(update))
    }

    fn save_state(&mut self, member_state: MemberState) -> Result<()> {
        self.store.save_member_state(&member_state).context("keep what this member remembers")?;
        self.member_state = member_state;
        Ok(())
    }

    fn start_server(&mut self, options: &StartOptions) -> Result<()> {
        if self.member_state.pending_join.is_some() {
            self.start_sst_generation();
        }
        self.kill_orphaned_transfers();
        let log_offset = mariadbd::error_log_size_bytes(&self.config);
        let child = mariadbd::spawn_server(&self.config, options)?;
        let (pid, mode) = (child.id(), format!("{:?}", options.mode));
        log::info("mariadbd.started", &[("pid", &pid), ("mode", &mode)]);
        self.journal.record_event("mariadbd.started", json!({ "mode": options.mode, "position": options.position }));
        // Watched from the first moment, whatever fails from here on.
        let child =
            ChildHandle::from_child(child, self.events.clone()).inspect_err(|_| mariadbd::kill_process_group(pid))?;
        let process_id = child.process().process_id();
        let mut running = RunningServer::new(child, options.mode, log_offset);
        running.pc_recovery_baseline = self.member_state.is_pc_recovery_in_progress().then_some(PcRecoveryBaseline {
            start_position: options.position,
            datadir_fingerprint: options.datadir_fingerprint,
        });
        self.set_stage(SupervisorStage::Running(Box::new(running)));
        self.update_state(|member_state| member_state.set_started_process(process_id))
            .unwrap_or_else(log_persist_failure);
        Ok(())
    }

    fn log_transition_event(&self, event: &TransitionLogEvent) {
        match event {
            TransitionLogEvent::FirstBootstrap(proof) => {
                self.journal.record_event("bootstrap.begun", json!({ "proof": proof.to_string() }));
            }
            TransitionLogEvent::QuarantineRequired(allowed) => log::warn("data.to_be_kept", &[("why", allowed)]),
            TransitionLogEvent::DonorsRestricted(donors) => self.log_donor_choice(donors),
            TransitionLogEvent::StateRebuilt { read_error, from_previous_copy } => {
                log::warn("memory.mended", &[("damage", read_error), ("from_earlier", from_previous_copy)]);
                self.journal
                    .record_event("memory.mended", json!({ "damage": read_error, "from_earlier": from_previous_copy }));
            }
            TransitionLogEvent::BootstrapIntentReceived(operation_id, intent) => {
                self.journal.record_event("bootstrap.announced", json!({ "order": operation_id, "beginning": intent }));
            }
            TransitionLogEvent::EpochPending(epoch) => {
                self.journal.record_event("bootstrap.begun", json!({ "incarnation": epoch }))
            }
            TransitionLogEvent::ManualBootstrapRecorded(epoch) => {
                let fields: [(&str, &dyn std::fmt::Display); 2] =
                    [("began_at", &epoch.start_seqno), ("how", &epoch.proof)];
                log::warn("bootstrap.by_hand", &fields);
                self.journal.record_event("bootstrap.by_hand", json!({ "incarnation": epoch }));
            }
            TransitionLogEvent::EpochHistoryReplaced { own, adopted } => {
                log::warn("lineage.given_up", &[("why", &LogReason::ForeignEpochHistory)]);
                self.journal.record_event("lineage.given_up", json!({ "own": own, "theirs": adopted }));
            }
        }
    }

    fn log_donor_choice(&self, donors: &DonorSelection) {
        let name_list = |names: &[String]| join_names(names.iter().map(String::as_str));
        match donors {
            DonorSelection::Any => {}
            DonorSelection::Preferred(names) => log::info("donor.preferred", &[("from", &name_list(names))]),
            DonorSelection::Only(names) => log::warn("donor.chosen", &[("from", &name_list(names))]),
            DonorSelection::AllMissingTables(lacking) => {
                let describe =
                    |(member, tables): &(String, Vec<String>)| format!("{member} misses {}", tables.join(", "));
                let reason = lacking.iter().map(describe).collect::<Vec<_>>().join("; ");
                log::warn("donor.not_whole", &[("why", &reason)]);
                self.journal.record_event("donor.not_whole", json!({ "why": reason }));
            }
        }
    }
}

/// What cannot be written down is concluded at the next start; nothing waits for it.
pub(super) fn log_persist_failure(e: anyhow::Error) {
    log::error("memory.not_kept", &[("why", &format!("{e:#}"))]);
}
