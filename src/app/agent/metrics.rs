//! `GET /metrics`: what monitoring should know of this member, and what this member thinks of the cluster.
//!
//! Everything comes from the last observation and the last round of asking the peers, so a scrape costs no
//! more than its text. Labels have few values: sentences are in the API and in the logs.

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
use protocol::backup::protection::ClusterBackupStatus;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::health::MemberHealth;
use protocol::types::observation::{Observation, PortProbe, SqlProbe, SupervisorPhase, SupervisorStatus};
use protocol::types::position_status::PositionStatus;

use super::cluster_poller::ClusterPoll;
use super::prometheus_text::{MetricType, MetricsWriter};
use super::server::AgentState;

/// Everything that a page of metrics is made of.
pub(super) struct MetricsInput<'a> {
    pub(super) observation: &'a Observation,
    pub(super) health: &'a MemberHealth,
    pub(super) global_status: &'a GlobalStatus,
    /// Seconds since it was looked.
    pub(super) observation_age_secs: f64,
    /// Seconds since the position last grew.
    pub(super) position_age_secs: f64,
    pub(super) cluster_poll: Option<&'a ClusterPoll>,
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
        // Something on the VM hangs; the agent itself still says so.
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

/// The page.
pub(super) fn render_metrics(input: &MetricsInput) -> String {
    let mut writer = MetricsWriter::default();
    writer.write_bool("mariadb_galera_observed", OBSERVED_HELP, true);
    let gauge = MetricType::Gauge;
    let member = &input.observation.member;
    let labels = [("cluster", member.cluster_name.as_str()), ("member", &member.name), ("version", &member.version)];
    writer.write_sample(gauge, "mariadb_galera_info", "Which member this is.", &labels, 1.0);
    writer.write_number(
        gauge,
        "mariadb_galera_observation_age_seconds",
        "Since the member was last looked at.",
        Some(input.observation_age_secs),
    );
    let in_maintenance =
        ClusterMaintenance::from_observations([input.observation]).active_for_member(&member.name).is_some();
    writer.write_bool(
        "mariadb_galera_maintenance",
        "Whether maintenance of this member or the cluster is on.",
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
        "Whether mariadbd runs.",
        observation.process.as_ref().is_some_and(|p| !p.is_offline_run),
    );
    writer.write_bool(
        "mariadb_galera_sql_open",
        "Whether a fresh connection was answered.",
        matches!(observation.sql, SqlProbe::Open { .. }),
    );
    let latency = match observation.sql {
        SqlProbe::Open { latency_ms } => Some(latency_ms as f64 / 1000.0),
        _ => None,
    };
    writer.write_number(
        MetricType::Gauge,
        "mariadb_galera_sql_seconds",
        "How long a fresh connection took to answer.",
        latency,
    );
    writer.write_bool("mariadb_galera_fit", "Whether clients may be sent to this member.", input.health.healthy);
    writer.write_sample(
        MetricType::Gauge,
        "mariadb_galera_health",
        "Health in one word.",
        &[("word", input.health.state.code())],
        1.0,
    );
    writer.write_number(
        MetricType::Gauge,
        "mariadb_galera_deaths_in_a_row",
        "How often mariadbd died by itself since it was last Synced, or stopped by somebody.",
        Some(f64::from(observation.crashes.consecutive)),
    );
    writer.write_number(
        MetricType::Counter,
        "mariadb_galera_deaths_total",
        "How often mariadbd died by itself since the agent began.",
        Some(observation.crashes.total as f64),
    );
}

/// Under the names of Prometheus' mysqld_exporter, which dashboards know.
fn write_mysqld_exporter_metrics(writer: &mut MetricsWriter, input: &MetricsInput) {
    let up = input.observation.wsrep.is_some();
    writer.write_bool("mysql_up", "Whether the server tells its status.", up);
    for (kind, from, names) in
        [(MetricType::Untyped, "status", STATUS_NAMES), (MetricType::Gauge, "variables", VARIABLE_NAMES)]
    {
        for name in names {
            let value = input.global_status.get_u64(name).filter(|_| up).map(|value| value as f64);
            writer.write_number(kind, &format!("mysql_global_{from}_{name}"), "As the server tells it.", value);
        }
    }
}

fn write_supervisor_metrics(writer: &mut MetricsWriter, supervisor: Option<&SupervisorStatus>) {
    writer.write_bool("mariadb_galera_supervisor_running", "Whether galera-start answers.", supervisor.is_some());
    let Some(supervisor) = supervisor else { return };
    let phase = format!("{:?}", supervisor.phase).to_lowercase();
    writer.write_sample(
        MetricType::Gauge,
        "mariadb_galera_phase",
        "What galera-start is doing.",
        &[("phase", &phase)],
        1.0,
    );
    let seconds = supervisor.phase_elapsed_secs as f64;
    writer.write_number(MetricType::Gauge, "mariadb_galera_phase_seconds", "For how long.", Some(seconds));
    if let Some(reason) = wait_reason_label(supervisor) {
        let help = "For how long something has been waited for, and what.";
        writer.write_sample(MetricType::Gauge, "mariadb_galera_waiting_seconds", help, &[("for", reason)], seconds);
    }
    writer.write_bool("mariadb_galera_held", "Whether an order holds this member.", supervisor.fence.is_some());
}

/// What a member waits for, in a few words that never vary.
fn wait_reason_label(supervisor: &SupervisorStatus) -> Option<&'static str> {
    match supervisor.phase {
        SupervisorPhase::Serving => None,
        SupervisorPhase::Preparing => Some("data directory"),
        SupervisorPhase::RecoveringPosition => Some("position"),
        SupervisorPhase::Fenced => Some("order"),
        SupervisorPhase::Waiting if supervisor.join_refusal.is_some() => Some("person"),
        SupervisorPhase::Waiting => Some("members"),
        SupervisorPhase::Starting => Some("mariadbd to open SQL"),
        SupervisorPhase::Stopping => Some("mariadbd to end"),
    }
}

fn write_galera_metrics(writer: &mut MetricsWriter, input: &MetricsInput) {
    let gauge = MetricType::Gauge;
    if let Some(wsrep) = &input.observation.wsrep {
        writer.write_bool("mariadb_galera_primary", "Whether it is in a component with quorum.", wsrep.is_primary());
        writer.write_bool("mariadb_galera_synced", "Whether it is Synced in it and ready.", wsrep.is_synced());
        let number = |value: u64| Some(value as f64);
        writer.write_number(
            gauge,
            "mariadb_galera_local_state",
            "wsrep_local_state.",
            Some(f64::from(wsrep.local_state_number())),
        );
        writer.write_number(
            gauge,
            "mariadb_galera_cluster_size",
            "Members of its component.",
            Some(f64::from(wsrep.cluster_size)),
        );
        writer.write_number(
            gauge,
            "mariadb_galera_view_number",
            "wsrep_cluster_conf_id.",
            wsrep.cluster_conf_id.and_then(number),
        );
        writer.write_number(
            gauge,
            "mariadb_galera_receive_queue",
            "Transactions that wait to be applied here.",
            number(wsrep.local_recv_queue),
        );
        writer.write_bool(
            "mariadb_galera_flow_control_active",
            "Whether replication stands still for flow control.",
            wsrep.flow_control_active,
        );
        writer.write_bool(
            "mariadb_galera_flow_control_requested",
            "Whether this member asks for that.",
            wsrep.flow_control_requested,
        );
        writer.write_number(
            gauge,
            "mariadb_galera_desync_reasons",
            "Reasons to be desynced.",
            Some(f64::from(wsrep.desync_count)),
        );
    }
    let seqno = input.observation.position_status.position().map(|p| p.seqno() as f64);
    writer.write_number(gauge, "mariadb_galera_seqno", "The last transaction of this member.", seqno);
    writer.write_bool(
        "mariadb_galera_position_known",
        "Whether its position is known.",
        matches!(input.observation.position_status, PositionStatus::Known { .. } | PositionStatus::Empty),
    );
    writer.write_number(
        gauge,
        "mariadb_galera_position_age_seconds",
        "Since its position was last seen to change.",
        Some(input.position_age_secs),
    );
    let expected = input.observation.member.expected_members.len() as f64;
    writer.write_number(gauge, "mariadb_galera_expected_members", "Members that the deployment has.", Some(expected));
    let mut bootstraps: BTreeMap<String, f64> = BTreeMap::new();
    for epoch in input.observation.member_state.epoch_history.epochs() {
        let proof: String = epoch.proof.chars().take_while(char::is_ascii_alphanumeric).collect();
        // Those found running, or begun by hand, have a sentence in place of a proof.
        let rule = proof.chars().next().is_some_and(char::is_uppercase);
        *bootstraps.entry(if rule { proof } else { "none".into() }).or_default() += 1.0;
    }
    for (proof, times) in &bootstraps {
        let help = "Incarnations in this member's lineage, by what proved that they might begin.";
        writer.write_sample(MetricType::Counter, "mariadb_galera_bootstraps_total", help, &[("proof", proof)], *times);
    }
}

fn write_host_metrics(writer: &mut MetricsWriter, observation: &Observation) {
    let (gauge, host) = (MetricType::Gauge, &observation.host);
    writer.write_number(
        gauge,
        "mariadb_galera_disk_free_bytes",
        "Free for the data directory.",
        host.free_bytes.map(|b| b as f64),
    );
    writer.write_number(
        gauge,
        "mariadb_galera_disk_free_inodes",
        "Free inodes there.",
        host.free_inodes.map(|b| b as f64),
    );
    let sync = host.write_latency_ms.map(|ms| ms as f64 / 1000.0);
    writer.write_number(
        gauge,
        "mariadb_galera_disk_sync_seconds",
        "How long a small write and fsync took there.",
        sync,
    );
    writer.write_number(
        gauge,
        "mariadb_galera_certificate_days",
        "How many days the first certificate has that ends.",
        host.next_expiring_certificate.as_ref().map(|certificate| certificate.days_left as f64),
    );
    write_backup_metrics(writer, observation);
    let fault = [&host.datadir_write_error, &host.tmpdir_write_error, &host.logdir_write_error]
        .iter()
        .any(|fault| fault.is_some());
    writer.write_bool(
        "mariadb_galera_disk_fault",
        "Whether a write hangs or fails: of data, temporary files, logs.",
        fault,
    );
    for peer in &observation.peer_ports {
        for (port, answer) in [("agent", peer.agent), ("galera", peer.galera)] {
            let open = f64::from(u8::from(answer == PortProbe::Open));
            let labels = [("peer", peer.name.as_str()), ("port", port)];
            writer.write_sample(
                gauge,
                "mariadb_galera_peer_reachable",
                "Whether a TCP connect to a peer succeeds.",
                &labels,
                open,
            );
        }
    }
}

fn write_cluster_metrics(writer: &mut MetricsWriter, input: &MetricsInput, cluster_poll: &ClusterPoll) {
    let (gauge, diagnosis) = (MetricType::Gauge, &cluster_poll.diagnosis);
    let code = diagnosis.code.to_string();
    writer.write_sample(
        gauge,
        "mariadb_galera_diagnosis",
        "The cluster, as this member sees it.",
        &[("code", &code)],
        1.0,
    );
    let own = diagnosis.members.iter().find(|m| m.name == input.observation.member.name);
    if let Some(own) = own {
        let code = own.code.to_string();
        writer.write_sample(gauge, "mariadb_galera_member_diagnosis", "This member.", &[("code", &code)], 1.0);
    }
    let mut warnings: Vec<String> = diagnosis.warnings.iter().map(|w| w.code().to_string()).collect();
    warnings.sort();
    warnings.dedup();
    for code in &warnings {
        writer.write_sample(gauge, "mariadb_galera_warning", "What should be known besides.", &[("code", code)], 1.0);
    }
    writer.write_number(
        gauge,
        "mariadb_galera_members_seen",
        "Members whose agents answer this one.",
        Some(cluster_poll.reachable_count as f64),
    );
    let age = cluster_poll.polled_at.elapsed().as_secs_f64();
    writer.write_number(gauge, "mariadb_galera_diagnosis_age_seconds", "Since the members were last asked.", Some(age));
    let leave = cluster_poll.last_leave_duration.map(|d| d.as_secs_f64());
    writer.write_number(
        gauge,
        "mariadb_galera_last_leave_seconds",
        "How long the last drain, or other stop of galera-start, took.",
        leave,
    );
    writer.write_number(
        MetricType::Counter,
        "mariadb_galera_diagnosis_changes_total",
        "Changes since the agent began.",
        Some(cluster_poll.diagnosis_changes as f64),
    );
    writer.write_number(
        MetricType::Counter,
        "mariadb_galera_hook_failures_total",
        "Hooks that failed since the agent began.",
        Some(cluster_poll.hook_failures as f64),
    );
}

fn write_forecast_metrics(writer: &mut MetricsWriter, forecast: &FailureForecast) {
    let gauge = MetricType::Gauge;
    for (kind, cases) in forecast.cases_by_kind() {
        let worst = cases.iter().map(|case| case.severity() as u8).max().unwrap_or_default();
        let help = "The worst of such failures: 0 goes on, 1 stops and returns automatically, 2 needs an operator.";
        writer.write_sample(gauge, "mariadb_galera_forecast", help, &[("failure", kind.as_str())], f64::from(worst));
    }
    for (kind, cases) in forecast.cases_by_kind() {
        let loses = f64::from(cases.iter().any(|case| case.commit_loss.is_some()));
        let help = "Whether such a failure may lose acknowledged commits.";
        writer.write_sample(gauge, "mariadb_galera_forecast_loses_commits", help, &[("failure", kind.as_str())], loses);
    }
    let (ist, sst) = (forecast.transfers.ist_window_secs(), forecast.transfers.sst_duration_secs());
    let help = "For how long a member may be away and still get an IST.";
    writer.write_number(gauge, "mariadb_galera_forecast_ist_window_seconds", help, ist.map(|value| value as f64));
    writer.write_number(
        gauge,
        "mariadb_galera_forecast_sst_seconds",
        "About how long an SST takes.",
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
        "Memory of the agent.",
        resident.map(|kib| kib * 1024.0),
    );
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    let ticks: Option<f64> = stat
        .rsplit_once(')')
        .map(|(_, rest)| rest.split_whitespace().skip(11).take(2).filter_map(|t| t.parse::<f64>().ok()).sum());
    writer.write_number(
        MetricType::Counter,
        "process_cpu_seconds_total",
        "CPU time of the agent.",
        ticks.map(|t| t / 100.0),
    );
}

/// As this member's job `backup` sees them. The best of all members is the cluster's.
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
    gauge("mariadb_galera_backup_age_seconds", "Age of the newest backup.", |backup_status| {
        Some(backup_status.newest_matching(|_| true)?.1.age_secs)
    });
    gauge("mariadb_galera_backup_proven_age_seconds", "Age of the newest proven one.", |backup_status| {
        backup_status.verified_backup_age_secs()
    });
    gauge("mariadb_galera_backup_proven", "Whether that is young enough.", |backup_status| {
        Some(backup_status.has_recent_verified_backup().into())
    });
    gauge("mariadb_galera_backup_failing", "Whether taking, verifying or listing has failed here.", |backup_status| {
        Some(backup_status.members.iter().any(|(_, entry)| !entry.failures.is_empty()).into())
    });
    gauge("mariadb_galera_backup_logs_age_seconds", "Since this member last shipped all logs.", |backup_status| {
        backup_status.archive_age_secs()
    });
    gauge("mariadb_galera_backup_logs_behind", "Whether that is too long ago.", |backup_status| {
        backup_status.primary_position.map(|_| backup_status.overdue_archive_secs().is_some().into())
    });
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
            "mariadb_galera_waiting_seconds{for=\"members\"} 60",
            "mariadb_galera_seqno 7",
            "mariadb_galera_position_age_seconds 3",
            "mariadb_galera_fit 0",
            "mariadb_galera_maintenance 0",
        ] {
            assert!(text.lines().any(|l| l == line), "{line}: {text}");
        }
        assert!(!text.contains("mariadb_galera_primary"), "what is not known is left out");
        assert!(text.contains("mysql_up 0") && !text.contains("mysql_global"), "and what an earlier server told");
    }
}
