//! `GET /metrics`: Prometheus metrics for this member and its diagnosis of the cluster.
//!
//! All values come from the latest observation and cluster poll, so a scrape causes no SQL queries or network calls.
//! Labels have low cardinality; free-text messages are available only in the API and the logs.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use diagnostics::forecast::FailureForecast;
use galera::global_status::{GlobalStatus, STATUS_NAMES, VARIABLE_NAMES};
use host::agent_api::routes;
use protocol::backup::cluster_status::ClusterBackupStatus;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::health::MemberHealth;
use protocol::types::observation::{Observation, PortProbe, SqlProbe, SupervisorPhase, SupervisorStatus};
use protocol::types::position_status::PositionStatus;

use super::cluster_poller::DiagnosedClusterPoll;
use super::prometheus_text::{MetricType, MetricsWriter};
use super::server::AgentState;

/// The data from which a `/metrics` response is rendered.
pub(super) struct MetricsInput<'a> {
    pub(super) observation: &'a Observation,
    pub(super) health: &'a MemberHealth,
    pub(super) global_status: &'a GlobalStatus,
    pub(super) observation_age_secs: f64,
    pub(super) position_age_secs: f64,
    pub(super) cluster_poll: Option<&'a DiagnosedClusterPoll>,
}

pub(super) fn routes() -> Router<Arc<AgentState>> {
    Router::new().route(routes::METRICS, get(handle_metrics))
}

async fn handle_metrics(State(agent): State<Arc<AgentState>>) -> Response {
    let cluster_poll = agent.latest_cluster_poll();
    let text = match agent.latest_snapshot() {
        Some(snapshot) => render_metrics(&MetricsInput {
            observation: &snapshot.observation,
            health: &agent.health(),
            global_status: &snapshot.global_status,
            observation_age_secs: snapshot.age().as_secs_f64(),
            position_age_secs: snapshot.position_age().as_secs_f64(),
            cluster_poll: cluster_poll.as_deref(),
        }),
        // No recent observation, so something on the VM is hanging. Report that, along with the agent's process
        // metrics.
        None => {
            let mut writer = MetricsWriter::default();
            writer.write_bool("mariadb_galera_observed", OBSERVED_HELP, false);
            write_process_metrics(&mut writer);
            writer.into_text()
        }
    };
    ([(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8")], text).into_response()
}

const OBSERVED_HELP: &str = "Whether the agent has a recent observation of its member.";

/// Renders all metrics in the Prometheus text format.
pub(super) fn render_metrics(input: &MetricsInput) -> String {
    let mut writer = MetricsWriter::default();
    writer.write_bool("mariadb_galera_observed", OBSERVED_HELP, true);
    let gauge = MetricType::Gauge;
    let member = &input.observation.member;
    let labels = [("cluster", member.cluster_name.as_str()), ("member", &member.name), ("version", &member.version)];
    writer.write_sample(
        gauge,
        "mariadb_galera_info",
        "Cluster name, member name and release version, as labels. Always 1.",
        &labels,
        1.0,
    );
    writer.write_number(
        gauge,
        "mariadb_galera_observation_age_seconds",
        "Age of the agent's latest observation of this member, in seconds.",
        Some(input.observation_age_secs),
    );
    let in_maintenance =
        ClusterMaintenance::from_observations([input.observation]).active_for_member(&member.name).is_some();
    writer.write_bool(
        "mariadb_galera_maintenance",
        "Whether maintenance mode is on for this member or the whole cluster.",
        in_maintenance,
    );
    write_server_metrics(&mut writer, input);
    write_mysqld_exporter_metrics(&mut writer, input);
    write_supervisor_metrics(&mut writer, input.observation.supervisor.status());
    write_galera_metrics(&mut writer, input);
    write_host_metrics(&mut writer, input.observation);
    if let Some(cluster_poll) = input.cluster_poll {
        write_cluster_metrics(&mut writer, input, cluster_poll);
    }
    if let Some(forecast) = input.cluster_poll.and_then(|cluster_poll| cluster_poll.forecast.as_ref().ok()) {
        write_forecast_metrics(&mut writer, forecast);
    }
    write_process_metrics(&mut writer);
    writer.into_text()
}

fn write_server_metrics(writer: &mut MetricsWriter, input: &MetricsInput) {
    let observation = input.observation;
    writer.write_bool(
        "mariadb_galera_mariadbd_running",
        "Whether mariadbd is running, not counting offline runs such as --wsrep-recover.",
        observation.process.as_ref().is_some_and(|p| !p.is_offline_run),
    );
    writer.write_bool(
        "mariadb_galera_sql_open",
        "Whether the agent's latest new SQL connection to mariadbd succeeded.",
        matches!(observation.sql, SqlProbe::Open { .. }),
    );
    let latency = match observation.sql {
        SqlProbe::Open { latency_ms } => Some(latency_ms as f64 / 1000.0),
        _ => None,
    };
    writer.write_number(
        MetricType::Gauge,
        "mariadb_galera_sql_seconds",
        "Latency of the agent's latest new SQL connection to mariadbd, in seconds.",
        latency,
    );
    writer.write_bool(
        "mariadb_galera_healthy",
        "Whether this member passes the health check and may receive clients.",
        input.health.healthy,
    );
    writer.write_sample(
        MetricType::Gauge,
        "mariadb_galera_health",
        "This member's health check result, in the code label. Always 1.",
        &[("code", input.health.state.code())],
        1.0,
    );
    writer.write_number(
        MetricType::Gauge,
        "mariadb_galera_consecutive_crashes",
        "Number of mariadbd crashes since it was last Synced or deliberately stopped.",
        Some(f64::from(observation.crashes.consecutive)),
    );
    writer.write_number(
        MetricType::Counter,
        "mariadb_galera_crashes_total",
        "Number of mariadbd crashes since the agent started.",
        Some(observation.crashes.total as f64),
    );
}

/// Writes server status and variables under mysqld_exporter's metric names, so that existing dashboards work.
fn write_mysqld_exporter_metrics(writer: &mut MetricsWriter, input: &MetricsInput) {
    let up = input.observation.wsrep.is_some();
    writer.write_bool("mysql_up", "Whether mariadbd answered the agent's latest status query.", up);
    for (kind, from, names) in
        [(MetricType::Untyped, "status", STATUS_NAMES), (MetricType::Gauge, "variables", VARIABLE_NAMES)]
    {
        for name in names {
            let value = input.global_status.get_u64(name).filter(|_| up).map(|value| value as f64);
            let help = "Value from SHOW GLOBAL STATUS or SHOW GLOBAL VARIABLES, named as in mysqld_exporter.";
            writer.write_number(kind, &format!("mysql_global_{from}_{name}"), help, value);
        }
    }
}

fn write_supervisor_metrics(writer: &mut MetricsWriter, supervisor: Option<&SupervisorStatus>) {
    writer.write_bool(
        "mariadb_galera_supervisor_running",
        "Whether the supervisor (galera-start) is running and answering.",
        supervisor.is_some(),
    );
    let Some(supervisor) = supervisor else { return };
    let phase = format!("{:?}", supervisor.phase).to_lowercase();
    writer.write_sample(
        MetricType::Gauge,
        "mariadb_galera_phase",
        "Current phase of the supervisor (galera-start), in the phase label. Always 1.",
        &[("phase", &phase)],
        1.0,
    );
    let seconds = supervisor.phase_elapsed_secs as f64;
    writer.write_number(
        MetricType::Gauge,
        "mariadb_galera_phase_seconds",
        "Seconds that the supervisor (galera-start) has spent in its current phase.",
        Some(seconds),
    );
    if let Some(reason) = wait_reason_label(supervisor) {
        let help =
            "Seconds that the supervisor has been waiting; the reason label says for what. Absent while serving.";
        writer.write_sample(MetricType::Gauge, "mariadb_galera_waiting_seconds", help, &[("reason", reason)], seconds);
    }
    writer.write_bool(
        "mariadb_galera_fenced",
        "Whether an operation such as a bootstrap or a rolling restart has fenced this member.",
        supervisor.fence.is_some(),
    );
}

/// Returns the `reason` label of `mariadb_galera_waiting_seconds`, or `None` if the member is serving.
fn wait_reason_label(supervisor: &SupervisorStatus) -> Option<&'static str> {
    match supervisor.phase {
        SupervisorPhase::Serving => None,
        SupervisorPhase::Preparing => Some("data directory"),
        SupervisorPhase::RecoveringPosition => Some("position"),
        SupervisorPhase::Fenced => Some("fence"),
        SupervisorPhase::Waiting if supervisor.join_refusal.is_some() => Some("operator"),
        SupervisorPhase::Waiting => Some("members"),
        SupervisorPhase::Starting => Some("mariadbd to open SQL"),
        SupervisorPhase::Stopping => Some("mariadbd to end"),
    }
}

fn write_galera_metrics(writer: &mut MetricsWriter, input: &MetricsInput) {
    let gauge = MetricType::Gauge;
    if let Some(wsrep) = &input.observation.wsrep {
        writer.write_bool(
            "mariadb_galera_primary",
            "Whether this member is in a primary component.",
            wsrep.is_primary(),
        );
        writer.write_bool(
            "mariadb_galera_synced",
            "Whether this member is Synced and ready in a primary component.",
            wsrep.is_synced(),
        );
        let number = |value: u64| Some(value as f64);
        writer.write_number(
            gauge,
            "mariadb_galera_local_state",
            "wsrep_local_state of this member: 1 Joining, 2 Donor/Desynced, 3 Joined, 4 Synced.",
            Some(f64::from(wsrep.local_state_number())),
        );
        writer.write_number(
            gauge,
            "mariadb_galera_cluster_size",
            "Number of nodes in this member's Galera component (wsrep_cluster_size).",
            Some(f64::from(wsrep.cluster_size)),
        );
        writer.write_number(
            gauge,
            "mariadb_galera_view_number",
            "Number of the current Galera view, which increases with each membership change (wsrep_cluster_conf_id).",
            wsrep.cluster_conf_id.and_then(number),
        );
        writer.write_number(
            gauge,
            "mariadb_galera_receive_queue",
            "Number of write sets waiting to be applied on this member (wsrep_local_recv_queue).",
            number(wsrep.local_recv_queue),
        );
        writer.write_bool(
            "mariadb_galera_flow_control_active",
            "Whether flow control is currently pausing replication.",
            wsrep.flow_control_active,
        );
        writer.write_bool(
            "mariadb_galera_flow_control_requested",
            "Whether this member is currently requesting flow control.",
            wsrep.flow_control_requested,
        );
        writer.write_number(
            gauge,
            "mariadb_galera_desync_requests",
            "Number of operations that currently keep this member desynced (wsrep_desync_count).",
            Some(f64::from(wsrep.desync_count)),
        );
    }
    let seqno = input.observation.position_status.position().map(|p| p.seqno() as f64);
    writer.write_number(
        gauge,
        "mariadb_galera_seqno",
        "Seqno of the last transaction committed on this member.",
        seqno,
    );
    writer.write_bool(
        "mariadb_galera_position_known",
        "Whether this member's Galera position is known, or the member is known to have no data.",
        matches!(input.observation.position_status, PositionStatus::Known { .. } | PositionStatus::Empty),
    );
    writer.write_number(
        gauge,
        "mariadb_galera_position_age_seconds",
        "Seconds since the agent last saw this member's Galera position change.",
        Some(input.position_age_secs),
    );
    let expected = input.observation.member.expected_members.len() as f64;
    writer.write_number(
        gauge,
        "mariadb_galera_expected_members",
        "Number of members configured in the BOSH deployment.",
        Some(expected),
    );
    let mut bootstraps: BTreeMap<String, f64> = BTreeMap::new();
    for epoch in input.observation.member_state.epoch_history.epochs() {
        let proof: String = epoch.proof.chars().take_while(char::is_ascii_alphanumeric).collect();
        // Epochs that were found running or bootstrapped manually have a lowercase description instead of a proof name.
        let rule = proof.chars().next().is_some_and(char::is_uppercase);
        *bootstraps.entry(if rule { proof } else { "none".into() }).or_default() += 1.0;
    }
    for (proof, times) in &bootstraps {
        let help = "Number of bootstraps in this member's epoch history, by the proof that allowed them.";
        writer.write_sample(MetricType::Counter, "mariadb_galera_bootstraps_total", help, &[("proof", proof)], *times);
    }
}

fn write_host_metrics(writer: &mut MetricsWriter, observation: &Observation) {
    let (gauge, host) = (MetricType::Gauge, &observation.host);
    writer.write_number(
        gauge,
        "mariadb_galera_disk_free_bytes",
        "Free bytes on the data directory's file system.",
        host.free_bytes.map(|b| b as f64),
    );
    writer.write_number(
        gauge,
        "mariadb_galera_disk_free_inodes",
        "Free inodes on the data directory's file system.",
        host.free_inodes.map(|b| b as f64),
    );
    let sync = host.write_latency_ms.map(|ms| ms as f64 / 1000.0);
    writer.write_number(
        gauge,
        "mariadb_galera_disk_sync_seconds",
        "Duration of a small test write and fsync on the data disk, in seconds.",
        sync,
    );
    writer.write_number(
        gauge,
        "mariadb_galera_certificate_days",
        "Days until the first of this member's TLS certificates expires; negative if it has expired.",
        host.next_expiring_certificate.as_ref().map(|certificate| certificate.days_left as f64),
    );
    write_backup_metrics(writer, observation);
    let fault = [&host.datadir_write_error, &host.tmpdir_write_error, &host.logdir_write_error]
        .iter()
        .any(|fault| fault.is_some());
    writer.write_bool(
        "mariadb_galera_disk_fault",
        "Whether a test write hangs or fails in the data, temporary or log directory.",
        fault,
    );
    for peer in &observation.peer_ports {
        for (port, answer) in [("agent", peer.agent), ("galera", peer.galera)] {
            let open = f64::from(u8::from(answer == PortProbe::Open));
            let labels = [("peer", peer.name.as_str()), ("port", port)];
            writer.write_sample(
                gauge,
                "mariadb_galera_peer_reachable",
                "Whether this member can open a TCP connection to a peer's agent port or Galera port.",
                &labels,
                open,
            );
        }
    }
}

fn write_cluster_metrics(writer: &mut MetricsWriter, input: &MetricsInput, cluster_poll: &DiagnosedClusterPoll) {
    let (gauge, diagnosis) = (MetricType::Gauge, &cluster_poll.diagnosis);
    let code = diagnosis.code.to_string();
    writer.write_sample(
        gauge,
        "mariadb_galera_diagnosis",
        "This agent's diagnosis of the cluster, in the code label. Always 1.",
        &[("code", &code)],
        1.0,
    );
    let own = diagnosis.members.iter().find(|m| m.name == input.observation.member.name);
    if let Some(own) = own {
        let code = own.code.to_string();
        writer.write_sample(
            gauge,
            "mariadb_galera_member_diagnosis",
            "This agent's diagnosis of its own member, in the code label. Always 1.",
            &[("code", &code)],
            1.0,
        );
    }
    let mut warnings: Vec<String> = diagnosis.warnings.iter().map(|w| w.code().to_string()).collect();
    warnings.sort();
    warnings.dedup();
    for code in &warnings {
        writer.write_sample(
            gauge,
            "mariadb_galera_warning",
            "Active cluster warnings, one series for each warning code. Always 1.",
            &[("code", code)],
            1.0,
        );
    }
    writer.write_number(
        gauge,
        "mariadb_galera_members_reachable",
        "Number of members whose agent answered this agent's latest poll, including itself.",
        Some(cluster_poll.reachable_count as f64),
    );
    let age = cluster_poll.polled_at.elapsed().as_secs_f64();
    writer.write_number(
        gauge,
        "mariadb_galera_diagnosis_age_seconds",
        "Seconds since this agent last polled all members and diagnosed the cluster.",
        Some(age),
    );
    let leave = cluster_poll.last_leave_duration.map(|d| d.as_secs_f64());
    writer.write_number(
        gauge,
        "mariadb_galera_last_leave_seconds",
        "Duration of the last BOSH drain or other graceful stop of galera-start, in seconds.",
        leave,
    );
    writer.write_number(
        MetricType::Counter,
        "mariadb_galera_diagnosis_changes_total",
        "Number of confirmed changes of the cluster diagnosis since the agent started.",
        Some(cluster_poll.diagnosis_changes as f64),
    );
    writer.write_number(
        MetricType::Counter,
        "mariadb_galera_hook_failures_total",
        "Number of operator hooks that failed on a diagnosis change since the agent started.",
        Some(cluster_poll.hook_failures as f64),
    );
}

fn write_forecast_metrics(writer: &mut MetricsWriter, forecast: &FailureForecast) {
    let gauge = MetricType::Gauge;
    for (kind, cases) in forecast.cases_by_kind() {
        let worst = cases.iter().map(|case| case.severity() as u8).max().unwrap_or_default();
        let help = "Worst predicted outcome of this kind of failure: 0 the cluster keeps serving, 1 outage with \
                    automatic recovery, 2 outage that needs an operator.";
        writer.write_sample(gauge, "mariadb_galera_forecast", help, &[("failure", kind.as_str())], f64::from(worst));
    }
    for (kind, cases) in forecast.cases_by_kind() {
        let loses = f64::from(cases.iter().any(|case| case.commit_loss.is_some()));
        let help = "Whether this kind of failure is predicted to risk losing acknowledged commits.";
        writer.write_sample(gauge, "mariadb_galera_forecast_loses_commits", help, &[("failure", kind.as_str())], loses);
    }
    let (ist, sst) = (forecast.transfers.ist_window_secs(), forecast.transfers.sst_duration_secs());
    let help = "Estimated seconds that a member can be down and still rejoin by IST instead of SST.";
    writer.write_number(gauge, "mariadb_galera_forecast_ist_window_seconds", help, ist.map(|value| value as f64));
    writer.write_number(
        gauge,
        "mariadb_galera_forecast_sst_seconds",
        "Estimated duration of an SST, in seconds.",
        sst.map(|value| value as f64),
    );
}

fn write_process_metrics(writer: &mut MetricsWriter) {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident =
        status.lines().find_map(|l| l.strip_prefix("VmRSS:")?.split_whitespace().next()?.parse::<f64>().ok());
    writer.write_number(
        MetricType::Gauge,
        "process_resident_memory_bytes",
        "Resident memory of the agent process, in bytes.",
        resident.map(|kib| kib * 1024.0),
    );
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let ticks: Option<f64> = stat
        .rsplit_once(')')
        .map(|(_, rest)| rest.split_whitespace().skip(11).take(2).filter_map(|t| t.parse::<f64>().ok()).sum());
    writer.write_number(
        MetricType::Counter,
        "process_cpu_seconds_total",
        "User and system CPU time of the agent process, in seconds.",
        ticks.map(|t| t / 100.0),
    );
}

/// Writes the metrics of the `backup` job on this VM. For a cluster-wide figure, take the best value across members.
fn write_backup_metrics(writer: &mut MetricsWriter, observation: &Observation) {
    let backup_status = ClusterBackupStatus::from_observations(std::iter::once(observation));
    let mut gauge = |name, help, value: fn(&ClusterBackupStatus) -> Option<u64>| {
        writer.write_number(
            MetricType::Gauge,
            name,
            help,
            backup_status.as_ref().and_then(value).map(|value| value as f64),
        );
    };
    gauge("mariadb_galera_backup_age_seconds", "Age of the newest backup, in seconds.", |backup_status| {
        Some(backup_status.newest_matching(|_| true)?.1.age_secs)
    });
    gauge(
        "mariadb_galera_backup_verified_age_seconds",
        "Age of the newest backup that passed verification, in seconds.",
        |backup_status| backup_status.verified_backup_age_secs(),
    );
    gauge(
        "mariadb_galera_backup_verified",
        "Whether the newest verified backup is within the configured maximum age.",
        |backup_status| Some(backup_status.has_recent_verified_backup().into()),
    );
    gauge(
        "mariadb_galera_backup_failing",
        "Whether creating, verifying or listing backups is failing on this member.",
        |backup_status| Some(backup_status.members.iter().any(|(_, entry)| !entry.failures.is_empty()).into()),
    );
    gauge(
        "mariadb_galera_backup_binlog_archive_age_seconds",
        "Seconds since this member last had all its binlogs archived.",
        |backup_status| backup_status.archive_age_secs(),
    );
    gauge(
        "mariadb_galera_backup_binlog_archive_behind",
        "Whether binlog archiving on this member lags by more than the configured limit.",
        |backup_status| {
            backup_status.primary_position.map(|_| backup_status.archive_age_secs_if_overdue().is_some().into())
        },
    );
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::down_member;
    use protocol::rules::health::{HealthPolicy, evaluate_health};

    use super::*;

    // Covers: S21, K14
    #[test]
    fn waiting_member_exports_its_wait_reason() {
        let observation = down_member(0, 7);
        let health =
            evaluate_health(&observation, HealthPolicy { available_when_donor: true, available_when_read_only: false });
        let global_status = &GlobalStatus::from_rows([("Queries".into(), "7".into())]);
        let text = render_metrics(&MetricsInput {
            observation: &observation,
            health: &health,
            global_status,
            observation_age_secs: 0.5,
            position_age_secs: 3.0,
            cluster_poll: None,
        });
        for line in [
            "mariadb_galera_mariadbd_running 0",
            "mariadb_galera_waiting_seconds{reason=\"members\"} 60",
            "mariadb_galera_seqno 7",
            "mariadb_galera_position_age_seconds 3",
            "mariadb_galera_healthy 0",
            "mariadb_galera_maintenance 0",
        ] {
            assert!(text.lines().any(|l| l == line), "{line}: {text}");
        }
        assert!(!text.contains("mariadb_galera_primary"), "unknown values must be omitted");
        assert!(text.contains("mysql_up 0") && !text.contains("mysql_global"), "stale server status must be omitted");
    }
}
