//! Observes the local member's files, processes, supervisor and SQL status. Makes no decisions, and every probe has a
//! timeout.

use std::path::Path;

use anyhow::Result;
use galera::wsrep::WsrepStatus;
use protocol::rules::position::{determine_position_status, discard_outdated_start_position};
use protocol::types::cluster_topology::Member;
use protocol::types::control::{ControlReply, ControlRequest};
use protocol::types::observation::{MemberIdentity, Monitoring, Observation, SqlProbe, SupervisorPollResult};
use protocol::types::server_process::ServerProcess;

use crate::clock::{self, boot_id, boot_uuid, unix_time_secs};
use crate::config::MemberConfig;
use crate::files::disk_usage::observe_disk_space;
use crate::mariadbd::datadir::DataDir;
use crate::net::control_socket::send_request;
use crate::processes::find_mariadbd;
use crate::state::bosh_delete_intent::BoshDeleteIntent;
use crate::state::consistency_file::read_consistency_status;
use crate::state::journal::Journal;
use crate::state::out_of_rotation;
use crate::state::server_marker::ServerMarker;
use crate::state::state_store::StateStore;
use crate::{log, sql};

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

/// Builds an observation from local files, processes and the persisted member state, plus the `supervisor` and `sql`
/// results that the caller has already polled.
pub fn observe_files_and_processes(
    config: &MemberConfig,
    own_member: &Member,
    supervisor: SupervisorPollResult,
    sql: (SqlProbe, Option<WsrepStatus>),
) -> Observation {
    let datadir = DataDir::new(&config.mariadb.data_dir);
    let disk = datadir.inspect();
    let store = StateStore::in_dir(&config.paths.state_dir);
    let member_state = store.load_member_state();
    let process = find_mariadbd(&config.mariadb.defaults_file).map(|(_, process)| process);
    let (sql, mut wsrep) = sql;
    // With a single writer, `read_only` follows the writer role, and is not a fault. Nor is it before a restore.
    let is_managed = config.single_writer || ServerMarker::awaiting_restore(&config.paths.run_dir).is_set();
    wsrep.iter_mut().for_each(|wsrep| wsrep.read_only &= !is_managed);
    let offline_position = supervisor.status().map(|s| &s.offline_position);
    let position_status = determine_position_status(
        process.as_ref(),
        wsrep.as_ref(),
        &disk,
        &member_state,
        offline_position,
        boot_uuid(),
    );
    let quarantined_dirs =
        datadir.list_quarantined_and_abandoned_dirs().iter().map(|path| path.display().to_string()).collect();
    discard_outdated_start_position(Observation {
        member: member_identity(config, own_member),
        supervisor,
        process_uptime_secs: process.as_ref().and_then(process_age_secs),
        process,
        sql,
        write_stall: None,
        writer: None,
        missing_tables: Vec::new(),
        consistency: read_consistency_status(&config.paths.state_dir),
        wsrep,
        disk,
        arbitrators: Vec::new(),
        member_state,
        maintenance: store.load_maintenance(unix_time_secs(), &config.cluster),
        being_deleted: BoshDeleteIntent::load_saved(&config.paths).leave_intent().instance_deleted,
        out_of_rotation: out_of_rotation::is_out_of_rotation(&config.paths.state_dir),
        position_status,
        applied_all_delivered: false,
        monitoring: Monitoring { observed_at: log::now_rfc3339(), quarantined_dirs, ..Monitoring::default() },
    })
}

/// Observes the local member directly, with fresh SQL and supervisor polls. For programs other than the supervisor and
/// the agent.
pub fn observe_local_member(config: &MemberConfig) -> Result<Observation> {
    let own_member = config.self_and_peers()?.0;
    let sql_probe = sql::probe_server(&config.mariadb.socket, &config.mariadb.admin_user);
    let mut observation = observe_files_and_processes(config, own_member, poll_supervisor(config), sql_probe);
    observation.monitoring.crashes = Journal::in_dir(&config.paths.state_dir).crash_history(clock::now()).0;
    observation.monitoring.host = observe_disk_space(&config.paths.state_dir);
    Ok(observation)
}

fn process_age_secs(process: &ServerProcess) -> Option<u64> {
    /// Clock ticks per second (`USER_HZ`) for start times in `/proc`. The same on all known platforms.
    const TICKS_PER_SECOND: u64 = 100;
    let uptime = std::fs::read_to_string("/proc/uptime").ok()?;
    let since_boot: u64 = uptime.split(['.', ' ']).next()?.parse().ok()?;
    Some(since_boot.saturating_sub(process.start_ticks / TICKS_PER_SECOND))
}

/// Returns the bytes available to unprivileged users on the file system that contains `dir`.
pub fn free_disk_bytes(dir: &Path) -> Option<u64> {
    observe_disk_space(dir).free_bytes
}

/// Polls the local supervisor's status. A timeout is reported as [`SupervisorPollResult::Absent`].
pub fn poll_supervisor(config: &MemberConfig) -> SupervisorPollResult {
    try_poll_supervisor(&config.paths.run_dir).unwrap_or_else(SupervisorPollResult::unresponsive)
}

/// Polls the local supervisor's status. Returns `None` if it is running but does not respond in time.
pub fn try_poll_supervisor(run_dir: &Path) -> Option<SupervisorPollResult> {
    use std::io::ErrorKind::TimedOut;
    use std::io::ErrorKind::WouldBlock;
    match send_request(run_dir, &ControlRequest::Status) {
        Ok(ControlReply::Status(status)) => Some(SupervisorPollResult::Present(status)),
        Ok(other) => Some(SupervisorPollResult::Absent { reason: format!("unexpected reply {other:?}") }),
        Err(e) => {
            let error_kind = e.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind);
            (!matches!(error_kind, Some(TimedOut | WouldBlock)))
                .then(|| SupervisorPollResult::Absent { reason: describe_absent_supervisor(&e) })
        }
    }
}

/// Explains a failed supervisor poll. A missing socket, or one without a listener, means that the supervisor has
/// exited.
fn describe_absent_supervisor(error: &anyhow::Error) -> String {
    use std::io::ErrorKind::ConnectionRefused;
    use std::io::ErrorKind::NotFound;
    match error.root_cause().downcast_ref::<std::io::Error>().map(std::io::Error::kind) {
        Some(NotFound | ConnectionRefused) => {
            "galera-start is not running either; if monit does not start it, run: monit start mariadb".into()
        }
        _ => format!("galera-start does not answer: {}", error.root_cause()),
    }
}
