//! Executes the supervisor's commands. [`SupervisorCommand`] documents each command and its result.

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::files::sync_filesystem;
use host::mariadbd::offline_position::inspect_datadir_and_recover_position;
use host::processes::operator_hooks::{OperatorHookKind, run_hooks};
use host::program::startup_setup;
use host::random::random_uuid;
use host::{log, mariadbd, processes};
use protocol::log_event::LogEvent;
use protocol::state::MemberState;
use protocol::supervisor::command::SupervisorCommand;
use protocol::supervisor::event::{AutoBootstrapResult, PositionRecoveryResult, ServerEvent, SupervisorEvent};
use protocol::supervisor::transitions::EpochStamp;
use protocol::types::cluster_topology::Member;
use protocol::types::control::ControlReply;
use serde_json::json;

use super::server_handle::ServerHandle;
use super::{SupervisorExecutor, departure, error_text, isolate_before_stop, local_state, post_sync, spawn_thread};
use crate::coordinator::{self, BootstrapExitReport};

impl SupervisorExecutor {
    /// Executes one command, and returns its result if it is synchronous and has one.
    ///
    /// The failure of a command is part of its event. An error from this function ends the supervisor.
    pub(super) fn execute(&mut self, command: SupervisorCommand) -> Result<Option<SupervisorEvent>> {
        use SupervisorCommand as Command;
        use SupervisorEvent as Event;
        let mut result = None;
        match command {
            Command::Apply(effects, next) => result = Some(Event::Applied(self.apply_effects(effects), next)),
            Command::Inspect(next) => result = Some(Event::Inspected(Box::new(self.take_local_snapshot()), next)),
            Command::LoadState => {
                result = Some(Event::StateLoaded(Box::new(local_state::load_member_state(&self.store))))
            }
            Command::LoadMaintenance => result = Some(Event::MaintenanceLoaded(self.load_maintenance())),
            Command::PollPeers { causal_read } => {
                self.spawn_task(move |config| Event::PeersPolled(AgentClient::poll_peers(config, causal_read)))?;
            }
            Command::ObserveSelf { wsrep, peers } => {
                result = Some(Event::SelfObserved(Box::new(self.take_poll_snapshot(wsrep.map(|w| *w), peers))));
            }
            Command::FsyncDatadir => self.spawn_task(|config| {
                let started_at = Instant::now();
                let synced = sync_filesystem(&config.mariadb.data_dir);
                Event::SstFsyncFinished(synced.map(|()| started_at.elapsed()).map_err(error_text))
            })?,
            Command::RunCoordinator { members } => self.start_coordinator(members)?,
            Command::RunFailureHooks { reason } => self.start_failure_hooks(&reason)?,
            Command::Reply(reply) => self.send_reply(reply),
            Command::ReplyWithStatus => self.send_reply(ControlReply::Status(Box::new(self.status()))),
            Command::Log(event) => self.write_log_event(event),
            Command::Exit(exit) => self.exit = Some(exit),

            Command::FindServer => {
                let not_found = || Event::NoServerFound { grastate: self.datadir.inspect().grastate };
                result = Some(self.find_server().map_or_else(not_found, Event::ServerFound));
            }
            Command::AdoptServer(id) => self.server = Some(ServerHandle::adopt(id, &self.config, &self.events)?),
            Command::PrepareDatadir => self.start_datadir_preparation()?,
            Command::RecoverPosition(member_state) => self.start_position_recovery(*member_state)?,
            Command::CancelOfflineWork => self.offline_progress.cancel(),
            Command::FingerprintDatadir(start) => {
                result = Some(Event::Fingerprinted(self.datadir.fingerprint().ok(), start));
            }

            Command::ProbeSql => self.server()?.spawn_task(|server| {
                let (probe, wsrep) = server.probe_sql();
                ServerEvent::SqlProbed(probe, wsrep)
            })?,
            Command::SampleServer { is_donor, check_client_port } => {
                let server = self.server()?;
                let sample = self.sample_server(server.pid(), is_donor, check_client_port);
                result = Some(server.to_event(ServerEvent::Sampled(Box::new(sample))));
            }
            Command::FsyncErrorLog => mariadbd::sync_error_log(&self.config).unwrap_or_else(log_save_failure),
            Command::MeasureDonation => {
                let (datadir, server) = (self.datadir.clone(), self.server()?.clone());
                let report = move |bytes| server.send_event(ServerEvent::DonationMeasured { bytes });
                spawn_thread(move || datadir.estimate_sst_size_bytes().map(report))?;
            }
            Command::KillDonorScripts => _ = processes::kill_donor_scripts(self.server()?.pid()),
            Command::ResolveOrigin(wsrep) => {
                let own = self.observe_self(Some(*wsrep));
                self.server()?.spawn_task(move |server| post_sync::resolve_origin(&server.config, &own))?;
            }
            Command::SeedDatabases => self.server()?.spawn_task(post_sync::seed_databases)?,
            Command::UpgradeSystemTables => self.server()?.spawn_task(post_sync::upgrade_system_tables)?,

            Command::DrainClients => self.server()?.spawn_task(departure::wait_for_clients)?,
            Command::RunFinalProbe { delay, previous_wsrep } => self.server()?.spawn_task(move |server| {
                std::thread::sleep(delay);
                isolate_before_stop::run_final_probe(server, previous_wsrep.as_deref())
            })?,
            Command::IsolateFromJoiners { arbitrators } => {
                self.server()?.spawn_task(move |server| isolate_before_stop::isolate(server, arbitrators))?;
            }
            Command::KillJoinerScripts => {
                let count = processes::kill_joiner_scripts(self.server()?.pid());
                result = Some(self.server()?.to_event(ServerEvent::JoinerScriptsKilled { count }));
            }
            Command::TerminateServer { preserve_gvwstate } => {
                if preserve_gvwstate {
                    self.preserved_gvwstate =
                        self.datadir.read_gvwstate_text().map_err(log_save_failure).ok().flatten();
                }
                self.server()?.terminate();
            }
            Command::ReadServerIo => {
                let bytes = processes::total_io_bytes(self.server()?.pid());
                result = Some(self.server()?.to_event(ServerEvent::IoRead { bytes }));
            }
            Command::KillServer => self.server()?.kill(),

            Command::RequestEviction => self.eviction = departure::start_eviction(self.server()?),
            Command::CleanUpAfterServer => {
                self.kill_orphaned_transfers();
                if let Some(view) = self.preserved_gvwstate.take() {
                    self.datadir.write_gvwstate_text(&view).unwrap_or_else(log_save_failure);
                }
            }
            Command::AnnounceDeparture => departure::announce_departure(&self.config, &self.local_member),
        }
        Ok(result)
    }

    fn server(&self) -> Result<&ServerHandle> {
        self.server.as_ref().context("internal error: a command needs mariadbd, but none is supervised")
    }

    fn send_reply(&mut self, reply: ControlReply) {
        // The client may have disconnected in the meantime.
        let _ = self.reply_to.take().map(|client| client.send(reply));
    }

    pub(super) fn write_log_event(&self, event: LogEvent) {
        log::write(&event);
        if let Some(details) = event.journal_details {
            self.journal.record_event(event.name, details);
        }
    }

    fn start_datadir_preparation(&self) -> Result<()> {
        let progress = Arc::clone(&self.offline_progress);
        self.spawn_task(move |config| {
            let created = startup_setup::initialize_datadir_if_empty(config, &progress).map_err(error_text);
            if created == Ok(true) {
                log::info("datadir.initialized", &[("path", &config.mariadb.data_dir.display())]);
            }
            SupervisorEvent::DatadirPrepared(created.map(drop))
        })
    }

    fn start_position_recovery(&mut self, member_state: MemberState) -> Result<()> {
        self.server = None;
        self.kill_orphaned_transfers();
        let (datadir, progress) = (self.datadir.clone(), Arc::clone(&self.offline_progress));
        self.spawn_task(move |config| {
            let disk = datadir.inspect();
            let inspection = inspect_datadir_and_recover_position(config, &disk, &member_state, &progress);
            let (grastate, saved_view) = (disk.grastate, datadir.inspect().saved_view);
            let result =
                |epoch_stamp| Box::new(PositionRecoveryResult { inspection, grastate, saved_view, epoch_stamp });
            SupervisorEvent::PositionRecovered(new_epoch_stamp().map(result))
        })
    }

    fn start_coordinator(&self, members: Vec<Member>) -> Result<()> {
        let recorder = self.incident_recorder;
        self.spawn_task(move |config| {
            let BootstrapExitReport { exit, message, vetoed } =
                coordinator::run_auto_bootstrap(config, &members, recorder)
                    .unwrap_or_else(|e| BootstrapExitReport::failed(error_text(e)));
            SupervisorEvent::AutoBootstrapFinished(AutoBootstrapResult { exit, message, vetoed })
        })
    }

    fn start_failure_hooks(&self, reason: &str) -> Result<()> {
        let Some(hooks) = self.config.hooks.clone() else { return Ok(()) };
        let initiator = coordinator::auto_bootstrap_fence_owner(&self.local_member.name);
        let payload = json!({ "cluster": self.config.cluster.name, "initiator": initiator, "result": reason });
        spawn_thread(move || run_hooks(&hooks, OperatorHookKind::OnFailed, &payload, &mut || ()))
    }

    /// Kills SST processes left behind by an earlier `mariadbd`. They would block the next SST and may still be
    /// writing.
    pub(super) fn kill_orphaned_transfers(&self) {
        let server = &self.config.mariadb;
        let Some(killed) = processes::kill_orphaned_sst_processes(&server.defaults_file, &server.data_dir) else {
            return;
        };
        if killed > 0 {
            let reason = "the SST processes were killed because their mariadbd has exited";
            log::warn("sst.orphaned", &[("processes", &killed), ("reason", &reason)]);
        }
        if let Err(e) = self.datadir.remove_sst_pid_file() {
            log::error("sst.cleanup_failed", &[("reason", &error_text(e))]);
        }
    }
}

/// Generates the ID and creation time for a new epoch.
pub(super) fn new_epoch_stamp() -> Result<EpochStamp, String> {
    Ok(EpochStamp { epoch_id: random_uuid().map_err(error_text)?, created_at: log::now_rfc3339() })
}

fn log_save_failure(error: anyhow::Error) {
    log::error("state.save_failed", &[("reason", &error_text(error))]);
}
