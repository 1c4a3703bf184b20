//! Takes an observation of this VM's member. Fetches only; every part is bounded.

use std::path::Path;

use anyhow::Result;
use galera::wsrep::WsrepStatus;
use protocol::rules::position::determine_position_status;
use protocol::types::capacity::Capacity;
use protocol::types::journal_stats::JournalStats;
use protocol::types::member::Member;
use protocol::types::observation::{HostStatus, ListeningPorts, MemberIdentity, Observation, SqlProbe, SupervisorPoll};
use protocol::types::process::{CrashStats, ServerProcess};

use crate::bosh_next_state::BoshNextState;
use crate::clock::{self, boot_id, boot_uuid, unix_time_secs};
use crate::config::MemberConfig;
use crate::control_socket::{ControlReply, ControlRequest, send_request};
use crate::datadir::DataDir;
use crate::journal::Journal;
use crate::processes::find_mariadbd;
use crate::state_store::StateStore;
use crate::supervisor_poller::UNRESPONSIVE_MESSAGE;
use crate::{client_drain, log, sql};

/// Who we are.
pub fn member_identity(config: &MemberConfig, own_member: &Member) -> MemberIdentity {
    MemberIdentity {
        name: own_member.name.clone(),
        id: own_member.id.clone(),
        az: own_member.az.clone(),
        cluster_name: config.cluster.name.clone(),
        expected_members: config.cluster.members.iter().map(|m| m.name.clone()).collect(),
        version: env!("CARGO_PKG_VERSION").into(),
        boot_id: boot_id(),
        auto_recovery: Some(config.auto_recovery),
        mariadb_series: config.mariadb.series,
    }
}

/// What can be seen without asking anybody: files, processes, memory. `supervisor` and `sql` are what
/// was learned already.
pub fn observe_files_and_processes(
    config: &MemberConfig,
    own_member: &Member,
    supervisor: SupervisorPoll,
    sql: (SqlProbe, Option<WsrepStatus>),
) -> Observation {
    let datadir = DataDir::new(&config.mariadb.data_dir);
    let disk = datadir.inspect();
    let store = StateStore::in_dir(&config.paths.state_dir);
    let member_state = store.load_member_state();
    let process = find_mariadbd(&config.mariadb.defaults_file).map(|(_, process)| process);
    let (sql, wsrep) = sql;
    let offline_position = supervisor.status().map(|s| &s.offline_position);
    let position_status = determine_position_status(
        process.as_ref(),
        wsrep.as_ref(),
        &disk,
        &member_state,
        offline_position,
        boot_uuid(),
    );
    Observation {
        member: member_identity(config, own_member),
        observed_at: log::now_rfc3339(),
        supervisor,
        process_uptime_secs: process.as_ref().and_then(process_age_secs),
        process,
        crashes: CrashStats::default(),
        log_findings: Vec::new(),
        listening_ports: ListeningPorts::default(),
        sql,
        write_stall: None,
        stall_damping_active: false,
        missing_tables: Vec::new(),
        schema: None,
        quarantined_dirs: datadir.list_quarantined_dirs().iter().map(|path| path.display().to_string()).collect(),
        wsrep,
        disk,
        host: HostStatus::default(),
        capacity: Capacity::default(),
        journal_stats: JournalStats::default(),
        peer_ports: Vec::new(),
        arbitrators: Vec::new(),
        member_state,
        maintenance: store.load_maintenance(unix_time_secs(), &config.cluster),
        being_deleted: BoshNextState::load_saved(&config.paths).leave_intent().instance_deleted,
        out_of_rotation: client_drain::is_out_of_rotation(&config.paths.state_dir),
        position_status,
        applied_all_delivered: false,
    }
}

/// The same of this VM's member, with everything asked now. For programs that run beside supervisor and agent.
pub fn observe_local_member(config: &MemberConfig) -> Result<Observation> {
    let own_member = config.self_and_peers()?.0;
    let sql_probe = sql::probe_server(&config.mariadb.socket, &config.mariadb.admin_user);
    let crashes = Journal::in_dir(&config.paths.state_dir).crash_history(clock::now()).0;
    Ok(Observation { crashes, ..observe_files_and_processes(config, own_member, poll_supervisor(config), sql_probe) })
}

/// For how many seconds a process has run.
fn process_age_secs(process: &ServerProcess) -> Option<u64> {
    /// The unit of start times in /proc, the same on all machines that we know.
    const TICKS_PER_SECOND: u64 = 100;
    let uptime = std::fs::read_to_string("/proc/uptime").ok()?;
    let since_boot: u64 = uptime.split(['.', ' ']).next()?.parse().ok()?;
    Some(since_boot.saturating_sub(process.start_ticks / TICKS_PER_SECOND))
}

/// How many bytes are free on the file system of this directory.
pub fn free_disk_bytes(dir: &Path) -> Option<u64> {
    let space = nix::sys::statvfs::statvfs(dir).ok()?;
    Some(space.blocks_available().saturating_mul(space.fragment_size()))
}

/// What `galera-start` says.
pub fn poll_supervisor(config: &MemberConfig) -> SupervisorPoll {
    try_poll_supervisor(&config.paths.run_dir)
        .unwrap_or_else(|| SupervisorPoll::Absent { reason: UNRESPONSIVE_MESSAGE.into() })
}

/// None where it runs and gives no answer in time.
pub fn try_poll_supervisor(run_dir: &Path) -> Option<SupervisorPoll> {
    use std::io::ErrorKind::TimedOut;
    use std::io::ErrorKind::WouldBlock;
    match send_request(run_dir, &ControlRequest::Status) {
        Ok(ControlReply::Status(status)) => Some(SupervisorPoll::Present(status)),
        Ok(other) => Some(SupervisorPoll::Absent { reason: format!("unexpected answer {other:?}") }),
        Err(e) => {
            let error_kind = e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
            (!matches!(error_kind, Some(TimedOut | WouldBlock)))
                .then(|| SupervisorPoll::Absent { reason: describe_absent_supervisor(&e) })
        }
    }
}

/// No socket, or one that nobody listens on, is what a supervisor leaves that has ended.
fn describe_absent_supervisor(error: &anyhow::Error) -> String {
    use std::io::ErrorKind::ConnectionRefused;
    use std::io::ErrorKind::NotFound;
    match error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        Some(NotFound | ConnectionRefused) => {
            "nor does galera-start; unless monit starts it: monit start mariadb".into()
        }
        _ => format!("galera-start does not answer: {}", error.root_cause()),
    }
}
