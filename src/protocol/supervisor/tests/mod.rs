//! Tests of the whole [`Supervisor`]. [`TestExecutor`] answers its synchronous commands from fixtures, and each test
//! supplies the results of background commands.

mod before_start;
mod random_events;
mod requests;
mod running;
mod sst_fsync;
mod stopping;

use galera::table_test::check_all_rows;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};

use super::event::*;
use super::transitions::{Effect, EpochStamp};
use super::*;
use crate::exit_codes::ProgramExit;
use crate::fixtures::*;
use crate::rules::position::{DataSuspicion, DatadirInspection};
use crate::rules::primary_origin::PrimaryOrigin;
use crate::state::DatadirFingerprint;
use crate::types::control::{ControlReply, ControlRequest};
use crate::types::datadir::FileState;
use crate::types::fence::{BootstrapRequest, RequestedStartMode};
use crate::types::observation::{HostStatus, SqlProbe, SupervisorPhase, SupervisorPollResult};
use crate::types::position_status::{PositionStatus, UnknownPositionReason};
use crate::types::server_process::{ProcessId, ServerProcess};

pub(super) const PID: i32 = 42;
pub(super) const TIMEOUTS: WatchdogTimeouts =
    WatchdogTimeouts { pc_recovery: Duration::from_secs(60), stall: Duration::from_secs(600) };
const BOOT_ID: Uuid = Uuid::from_u128(0xb007);
const PRIMARY_LOG: &str = "[Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3";
const JOIN: &str = "start.decided SaveState WriteGrastateUuid MoveGvwstate Start(Join) mariadbd.started SaveState";

/// Drives the supervisor of `mysql/0` in a cluster of three. Its methods return a trace with the names of the commands,
/// effects and log events, without the commands that only read.
pub(super) struct TestExecutor {
    pub(super) supervisor: Supervisor,
    now: Instant,
    /// The local files and processes.
    pub(super) sample: ServerSample,
    /// The member state on disk.
    state: MemberState,
    disk_space: HostStatus,
    unsupervised: Option<UnsupervisedServer>,
    joiner_scripts: usize,
    fingerprint_duration: Duration,
    /// Name of an effect that fails.
    failing_effect: Option<&'static str>,
    /// The commands that the last event caused, including those that only read.
    pub(super) commands: Vec<SupervisorCommand>,
}

impl TestExecutor {
    pub(super) fn new(change: impl FnOnce(&mut InitialSupervisorState)) -> TestExecutor {
        let (own, now) = (down_member(0, 9), instant_at_secs(0));
        let settings = SupervisorSettings {
            cluster: cluster_of_size(3),
            local_member: member(0),
            auto_recovery: AutoRecovery::Provable,
            mariadb_series: own.member.mariadb_series,
            boot_id: Some(BOOT_ID),
            data_dir: "/store/data".into(),
            error_log: "/log/error.log".into(),
            startup_timeouts: TIMEOUTS,
            stop_timeout: Duration::from_secs(100),
            agent_timeout: Duration::from_secs(5),
        };
        let mut initial = InitialSupervisorState::default();
        initial.member_state.current = own.member_state;
        change(&mut initial);
        let local = LocalSnapshot {
            taken_at: "12:00".into(),
            disk: own.disk,
            staged_state_uuid: None,
            error_log: String::new(),
            wsrep_status_file: None,
            lost_vote_within_sst: false,
            maintenance: own.maintenance,
            is_server_alive: true,
        };
        TestExecutor {
            state: initial.member_state.current.clone(),
            supervisor: Supervisor::new(settings, initial, now),
            now,
            sample: ServerSample {
                local,
                disk_io_bytes: 0,
                received_bytes: None,
                donation: None,
                is_client_port_closed: false,
                is_ist_port_open: false,
            },
            disk_space: HostStatus::default(),
            unsupervised: None,
            joiner_scripts: 0,
            fingerprint_duration: Duration::ZERO,
            failing_effect: None,
            commands: Vec::new(),
        }
    }

    fn recovering_with(change: impl FnOnce(&mut InitialSupervisorState)) -> TestExecutor {
        let mut vm = TestExecutor::new(change);
        assert_eq!(vm.send(SupervisorEvent::Started), "PrepareDatadir");
        assert_eq!(vm.send(SupervisorEvent::DatadirPrepared(Ok(()))), "RecoverPosition");
        vm
    }

    /// Returns a member whose `mariadbd` is down at seqno 9.
    fn waiting_with(change: impl FnOnce(&mut InitialSupervisorState)) -> TestExecutor {
        let mut vm = TestExecutor::recovering_with(change);
        vm.recover(at_seqno(9));
        vm
    }

    fn waiting() -> TestExecutor {
        TestExecutor::waiting_with(|_| ())
    }

    /// Returns a member whose `mariadbd` was started to join, and has not opened SQL.
    fn joining() -> TestExecutor {
        let mut vm = TestExecutor::waiting();
        assert_eq!(vm.poll(serving_peers()), JOIN);
        vm
    }

    fn synced() -> TestExecutor {
        let mut vm = TestExecutor::joining();
        assert_eq!(vm.probe(synced_wsrep()), "sql.open view.changed SaveState ResolveOrigin");
        vm
    }

    fn non_primary() -> TestExecutor {
        let mut vm = TestExecutor::synced();
        assert_eq!(vm.probe(non_primary_wsrep()), "view.changed");
        vm
    }

    pub(super) fn at(&mut self, secs: impl Into<f64>) -> &mut TestExecutor {
        self.now = instant_at_secs(secs);
        self
    }

    pub(super) fn send(&mut self, event: SupervisorEvent) -> String {
        self.commands.clear();
        let mut trace = Vec::new();
        self.dispatch(event, &mut trace);
        trace.join(" ")
    }

    pub(super) fn tick(&mut self) -> String {
        self.send(SupervisorEvent::Tick)
    }

    pub(super) fn report(&mut self, event: ServerEvent) -> String {
        self.send(server_event(event))
    }

    fn request(&mut self, request: ControlRequest) -> String {
        let trace = self.send(SupervisorEvent::Request(Box::new(request)));
        let is_reply = |c: &&_| matches!(c, SupervisorCommand::Reply(_) | SupervisorCommand::ReplyWithStatus);
        assert_eq!(self.commands.iter().filter(is_reply).count(), 1, "a request needs exactly one reply: {trace}");
        trace
    }

    fn fenced(mut self) -> TestExecutor {
        assert_eq!(self.request(ControlRequest::Fence(fence())), "SaveFence fence.granted Done");
        self
    }

    fn poll(&mut self, peers: Vec<PeerStatus>) -> String {
        self.send(SupervisorEvent::PeersPolled(peers))
    }

    fn probe(&mut self, wsrep: Option<Box<WsrepStatus>>) -> String {
        self.report(ServerEvent::SqlProbed(sql_probe(wsrep.is_some()), wsrep))
    }

    fn finish_final_probe(&mut self, wsrep: Option<Box<WsrepStatus>>) -> String {
        self.report(ServerEvent::FinalProbeFinished(sql_probe(wsrep.is_some()), wsrep))
    }

    fn exit_server(&mut self, succeeded: bool) -> String {
        let status = ServerExitStatus { failure_code: 7, succeeded, was_killed: false, description: String::new() };
        self.report(ServerEvent::Exited(status))
    }

    fn recover(&mut self, position_status: PositionStatus) -> String {
        let inspection = DatadirInspection {
            position_status,
            suspicion: DataSuspicion::None,
            last_run: Default::default(),
            unrecorded_bootstrap: None,
            tables_without_files: Vec::new(),
            fingerprint: None,
        };
        let disk = self.sample.local.disk.clone();
        let (grastate, saved_view, epoch_stamp) = (disk.grastate, disk.saved_view, epoch_stamp());
        let result = PositionRecoveryResult { inspection, grastate, saved_view, epoch_stamp };
        self.send(SupervisorEvent::PositionRecovered(Ok(Box::new(result))))
    }

    fn set_maintenance(&mut self, on: bool) {
        self.sample.local.maintenance =
            if on { down_member(0, 9).in_maintenance().maintenance } else { Default::default() };
    }

    /// Ticks every second, and returns the first second at which the trace contains `name`.
    fn first_second_with(&mut self, name: &str) -> Option<u32> {
        let from = u32::try_from((self.now - instant_at_secs(0)).as_secs()).unwrap();
        (from..from + 900).find(|second| self.at(*second).tick().contains(name))
    }

    /// Asserts that a reply, log field or other argument of the last commands contains `text`.
    #[track_caller]
    pub(super) fn assert_output(&self, text: &str) {
        assert!(format!("{:?}", self.commands).contains(text), "{text:?} is not in {:?}", self.commands);
    }

    fn dispatch(&mut self, event: SupervisorEvent, trace: &mut Vec<String>) {
        let commands = self.supervisor.handle(event, self.now);
        let state_at_decision = self.supervisor.member_state.clone();
        for command in commands {
            if let SupervisorCommand::Apply(effects, _) = &command
                && effects.iter().any(|effect| matches!(effect, Effect::SaveState(_)))
            {
                assert_eq!(self.supervisor.member_state, state_at_decision, "this write would undo an earlier one");
            }
            self.commands.push(command.clone());
            if let Some(result) = self.execute(command, trace) {
                self.dispatch(result, trace);
            }
        }
    }

    fn execute(&mut self, command: SupervisorCommand, trace: &mut Vec<String>) -> Option<SupervisorEvent> {
        use SupervisorCommand::*;
        let local = self.sample.local.clone();
        Some(match command {
            Apply(effects, next) => SupervisorEvent::Applied(self.apply(effects, trace), next),
            Inspect(next) => SupervisorEvent::Inspected(Box::new(local), next),
            LoadState => SupervisorEvent::StateLoaded(Box::new(StoredMemberState {
                current: self.state.clone(),
                previous: None,
            })),
            LoadMaintenance => SupervisorEvent::MaintenanceLoaded(local.maintenance),
            FindServer => match self.unsupervised.clone() {
                Some(server) => SupervisorEvent::ServerFound(server),
                None => SupervisorEvent::NoServerFound { grastate: local.disk.grastate },
            },
            ObserveSelf { wsrep, peers } => {
                let status = self.supervisor.status();
                let mut own = match wsrep {
                    Some(_) => non_primary_member(0, 9, 1),
                    None => down_member(0, 9).with(|own| own.position_status = status.offline_position.clone()),
                };
                (own.disk, own.maintenance, own.member_state) = (local.disk, local.maintenance, self.state.clone());
                own.supervisor = SupervisorPollResult::Present(Box::new(status));
                let (disk_space, error_log) = (self.disk_space.clone(), local.error_log);
                SupervisorEvent::SelfObserved(Box::new(PollSnapshot { peers, own, disk_space, error_log }))
            }
            FingerprintDatadir(start) => {
                self.now += self.fingerprint_duration;
                SupervisorEvent::Fingerprinted(Some(DatadirFingerprint(1)), start)
            }
            SampleServer { .. } => server_event(ServerEvent::Sampled(Box::new(self.sample.clone()))),
            ReadServerIo => server_event(ServerEvent::IoRead { bytes: 0 }),
            KillJoinerScripts => {
                trace.push(variant_name(&command));
                server_event(ServerEvent::JoinerScriptsKilled { count: std::mem::take(&mut self.joiner_scripts) })
            }
            command => {
                trace.push(command_name(&command));
                return None;
            }
        })
    }

    fn apply(&mut self, effects: Vec<Effect>, trace: &mut Vec<String>) -> EffectsOutcome {
        let mut outcome = EffectsOutcome::default();
        for effect in effects {
            let mut name = variant_name(&effect);
            if self.failing_effect == Some(&name) {
                return EffectsOutcome { error: Some("disk full".into()), ..outcome };
            }
            match &effect {
                Effect::Log(event) => name = event.name.to_owned(),
                Effect::SaveState(state) => self.state = (**state).clone(),
                Effect::StartServer(options) => {
                    name = format!("Start({:?})", options.mode);
                    outcome.started_process = Some(ProcessId { pid: PID, start_ticks: 1 });
                }
                _ => {}
            }
            trace.push(name);
            outcome.applied.push(effect);
        }
        outcome
    }
}

fn variant_name(value: &impl std::fmt::Debug) -> String {
    format!("{value:?}").split(['(', ' ']).next().unwrap().to_owned()
}

pub(super) fn command_name(command: &SupervisorCommand) -> String {
    match command {
        SupervisorCommand::Log(event) => event.name.to_owned(),
        SupervisorCommand::Reply(reply) => variant_name(reply),
        SupervisorCommand::Inspect(next) => variant_name(next),
        SupervisorCommand::Exit(exit) => format!("Exit({})", exit.code()),
        other => variant_name(other),
    }
}

pub(super) fn server_event(event: ServerEvent) -> SupervisorEvent {
    SupervisorEvent::Server { pid: PID, event }
}

pub(super) fn sql_probe(is_open: bool) -> SqlProbe {
    if is_open { SqlProbe::Open { latency_ms: 1 } } else { SqlProbe::Closed { reason: String::new() } }
}

fn wsrep_in(status: WsrepClusterStatus, state: WsrepLocalState) -> Option<Box<WsrepStatus>> {
    primary_of_three(0).with_wsrep_state(status, state).wsrep.map(Box::new)
}

fn synced_wsrep() -> Option<Box<WsrepStatus>> {
    primary_member(0, 9, &[0, 1, 2]).wsrep.map(Box::new)
}

fn non_primary_wsrep() -> Option<Box<WsrepStatus>> {
    non_primary_member(0, 9, 1).wsrep.map(Box::new)
}

fn at_seqno(seqno: u64) -> PositionStatus {
    down_member(0, seqno).position_status
}

fn failed_recovery() -> PositionStatus {
    PositionStatus::unknown(UnknownPositionReason::RecoveryFailed, "killed")
}

fn serving_peers() -> Vec<PeerStatus> {
    [1, 2].map(|n| reachable(primary_member(n, 20, &[1, 2]))).to_vec()
}

fn stopped_peers() -> Vec<PeerStatus> {
    [1, 2].map(|n| reachable(down_member(n, 5))).to_vec()
}

fn unreachable_peers() -> Vec<PeerStatus> {
    [1, 2].map(unreachable_peer).to_vec()
}

fn epoch_stamp() -> EpochStamp {
    EpochStamp { epoch_id: Uuid::from_u128(3), created_at: "noon".into() }
}

fn unsupervised_server() -> UnsupervisedServer {
    let process = ServerProcess { pid: PID, ..running(0, 9).process.unwrap() };
    UnsupervisedServer { process, is_isolated: false, requests_transfer: false }
}

fn origin_resolved(change: impl FnOnce(&mut PrimaryOriginFindings)) -> ServerEvent {
    let mut findings = PrimaryOriginFindings {
        conf_id: synced_wsrep().unwrap().cluster_conf_id,
        view: None,
        origin: PrimaryOrigin::KnownToPeers(epoch_history(&[(1, 0)])),
        members: Vec::new(),
        apply_checkpoint: None,
        logged_bootstrap_position: None,
        process: None,
        datadir_identity: None,
        epoch_stamp: epoch_stamp(),
    };
    change(&mut findings);
    ServerEvent::OriginResolved(Box::new(findings))
}

pub(super) fn fence() -> Fence {
    Fence {
        operation_id: OPERATION_ID,
        owner: "alice".into(),
        is_coordinator: true,
        reason: "outage".into(),
        ttl_secs: 60,
        bootstrap_consumed: false,
        start_allowed: false,
    }
}

fn start_request(mode: RequestedStartMode) -> ControlRequest {
    let bootstrap = BootstrapRequest {
        epoch_id: Uuid::from_u128(2),
        expected_position: Some(position_at(9)),
        proof: String::new(),
        forced: false,
        failed_ddl_seqno: None,
        excluded: Vec::new(),
        epochs: epoch_history(&[(1, 0)]),
    };
    ControlRequest::Start { operation_id: OPERATION_ID, mode, bootstrap: Some(bootstrap) }
}

fn stop_request() -> ControlRequest {
    ControlRequest::Stop { operation_id: OPERATION_ID }
}

fn unfence_request() -> ControlRequest {
    ControlRequest::Unfence { operation_id: OPERATION_ID, outcome: None }
}

fn shutdown_request(timeout_secs: u64) -> ControlRequest {
    ControlRequest::Shutdown { timeout_secs, reason: "drain".into() }
}

fn abandon_request(quarantine: bool) -> ControlRequest {
    ControlRequest::AbandonData { expected_position: Some(position_at(9)), quarantine }
}
