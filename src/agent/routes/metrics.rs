//! `GET /metrics`: Prometheus metrics for this member and its diagnosis of the cluster.
//!
//! All values come from the latest observation and cluster poll, so a scrape causes no SQL queries or network calls.
//! Labels have low cardinality; free-text messages are available only in the API and the logs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use axum::Router;
use axum::extract::State;
use axum::routing::get;
use diagnostics::consistency_summary::data_check_result;
use galera::timestamp::Timestamp;
use host::agent_api::routes;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::backup_status::member_status::BackupTask;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::data_rank::{DataRank, data_rank};
use protocol::rules::health::MemberHealth;
use protocol::rules::switchover::current_writer;
use protocol::types::consistency::ConsistencyRecord;
use protocol::types::consistency::DifferenceKind;
use protocol::types::observation::{HostStatus, Observation, PortProbe, SqlProbe, SupervisorPhase, SupervisorStatus};
use protocol::types::position_status::PositionStatus;

use crate::cluster_poller::DiagnosedClusterPoll;
use crate::metrics::catalog;
use crate::metrics::text_format::{IdentityLabels, MetricsWriter};
use crate::observer::global_status::GlobalStatus;
use crate::state::AgentState;
use crate::workload_monitor::WorkloadSample;

pub(crate) fn routes() -> Router<Arc<AgentState>> {
    Router::new().route(routes::METRICS, get(handle_metrics))
}

async fn handle_metrics(State(agent): State<Arc<AgentState>>) -> MetricsWriter {
    let (cluster, member) = (agent.member_config.cluster.name.as_str(), agent.member_config.instance.as_str());
    let mut writer =
        MetricsWriter::new(IdentityLabels { deployment: &agent.member_config.cluster.deployment, cluster, member });
    let snapshot = agent.latest_snapshot();
    // Written even without an observation: the alert rules use these series to tell that the agent is scraped.
    writer.write(catalog::OBSERVED, snapshot.is_some());
    write_health_metrics(&mut writer, &agent.health());
    if let Some(cause) = agent.stall.borrow().recent_removal() {
        writer.write_labeled(catalog::RECENT_REMOVAL, &[cause.code()], 1);
    }
    write_process_metrics(&mut writer);
    write_consistency_metrics(&mut writer, &agent.consistency.record());
    if let Some(sample) = agent.workload.borrow().as_ref() {
        write_workload_metrics(&mut writer, sample);
    }
    if let Some(snapshot) = snapshot {
        writer.write(catalog::OBSERVATION_AGE_SECONDS, snapshot.age().as_secs_f64());
        writer.write(catalog::POSITION_AGE_SECONDS, snapshot.position_age().as_secs_f64());
        writer.write(catalog::WRITER, snapshot.observation.is_writer());
        write_observation_metrics(&mut writer, &snapshot.observation, &snapshot.global_status);
        if let Some(cluster_poll) = agent.latest_cluster_poll() {
            write_cluster_metrics(&mut writer, member, &cluster_poll);
        }
    }
    writer
}

fn write_health_metrics(writer: &mut MetricsWriter, health: &MemberHealth) {
    writer.write(catalog::HEALTHY, health.healthy);
    writer.write_labeled(catalog::HEALTH, &[health.state.code()], 1);
}

fn write_workload_metrics(writer: &mut MetricsWriter, WorkloadSample { summary, databases }: &WorkloadSample) {
    writer.write(catalog::LOCK_WAITS, summary.lock_waits);
    writer.write(catalog::BLOCKING_SECONDS, summary.blocker.as_ref().map_or(0, |it| it.blocking_secs) as f64);
    writer.write(catalog::OLDEST_TRANSACTION_SECONDS, summary.oldest_transaction_secs as f64);
    for size in databases.iter() {
        writer.write_labeled(catalog::DATABASE_SIZE_BYTES, &[&size.database], size.bytes as f64);
    }
}

fn write_consistency_metrics(writer: &mut MetricsWriter, record: &ConsistencyRecord) {
    let definitions = record.differences.iter().filter(|it| it.kind == DifferenceKind::Definition).count();
    for (label, count) in [("definition", definitions), ("rows", record.differences.len() - definitions)] {
        writer.write_labeled(catalog::DIFFERENCES, &[label], count as f64);
    }
    let check = record.last_data_check.as_ref();
    writer.write_if_known(catalog::DATA_CHECK_TIMESTAMP_SECONDS, check.map(|check| check.finished_at.0 / 1000));
    writer.write_labeled(catalog::DATA_CHECK_RESULT, &[check.map_or("never", data_check_result)], 1);
}

fn write_observation_metrics(writer: &mut MetricsWriter, observation: &Observation, global_status: &GlobalStatus) {
    let member = &observation.member;
    writer.write_labeled(catalog::INFO, &[&member.version], 1);
    let maintenance = ClusterMaintenance::from_observations([observation]);
    writer.write(catalog::MAINTENANCE, maintenance.active_for_member(&member.name).is_some());
    writer.write(catalog::MEMBER_DIFFERS, data_rank(observation) != DataRank::Agrees);
    write_server_metrics(writer, observation, global_status);
    write_supervisor_metrics(writer, observation.supervisor.status());
    write_galera_metrics(writer, observation);
    write_peer_metrics(writer, observation);
    write_host_metrics(writer, &observation.monitoring.host);
    if let Some(status) = ClusterBackupStatus::from_observations(std::iter::once(observation)) {
        write_backup_metrics(writer, &status);
    } else if observation.monitoring.host.is_backup_job_stopped() {
        writer.write(catalog::BACKUP_JOB_RUNNING, false);
    }
}

fn write_server_metrics(writer: &mut MetricsWriter, observation: &Observation, global_status: &GlobalStatus) {
    writer.write(catalog::MARIADBD_RUNNING, observation.process.as_ref().is_some_and(|p| !p.is_offline_run));
    writer.write(catalog::SQL_OPEN, matches!(observation.sql, SqlProbe::Open { .. }));
    if let SqlProbe::Open { latency_ms } = observation.sql {
        writer.write(catalog::SQL_SECONDS, latency_ms as f64 / 1000.0);
    }
    writer.write(catalog::CONSECUTIVE_CRASHES, observation.monitoring.crashes.consecutive);
    writer.write(catalog::CRASHES_TOTAL, observation.monitoring.crashes.total as f64);
    let is_up = observation.wsrep.is_some();
    writer.write(catalog::MYSQL_UP, is_up);
    if is_up {
        for (variable, metric) in catalog::SERVER_METRICS {
            writer.write_if_known(*metric, global_status.get_u64(variable));
        }
        if let Some(seconds) = global_status.replication_latency_secs() {
            writer.write(catalog::REPLICATION_LATENCY_SECONDS, seconds);
        }
    }
}

fn write_supervisor_metrics(writer: &mut MetricsWriter, supervisor: Option<&SupervisorStatus>) {
    writer.write(catalog::SUPERVISOR_RUNNING, supervisor.is_some());
    let Some(supervisor) = supervisor else { return };
    writer.write_labeled(catalog::PHASE, &[&format!("{:?}", supervisor.phase).to_lowercase()], 1);
    let seconds = supervisor.phase_elapsed_secs as f64;
    writer.write(catalog::PHASE_SECONDS, seconds);
    if let Some(reason) = wait_reason_label(supervisor) {
        writer.write_labeled(catalog::WAITING_SECONDS, &[reason], seconds);
    }
    writer.write(catalog::FENCED, supervisor.fence.is_some());
}

/// Returns the `reason` label of `mariadb_galera_waiting_seconds`, or `None` if the member is serving.
fn wait_reason_label(supervisor: &SupervisorStatus) -> Option<&'static str> {
    match supervisor.phase {
        SupervisorPhase::Serving => None,
        SupervisorPhase::Preparing => Some("data_directory"),
        SupervisorPhase::RecoveringPosition => Some("position"),
        SupervisorPhase::Fenced => Some("fence"),
        SupervisorPhase::Waiting if supervisor.join_refusal.is_some() => Some("operator"),
        SupervisorPhase::Waiting => Some("members"),
        SupervisorPhase::Starting => Some("startup"),
        SupervisorPhase::Stopping => Some("shutdown"),
    }
}

fn write_galera_metrics(writer: &mut MetricsWriter, observation: &Observation) {
    if let Some(wsrep) = &observation.wsrep {
        writer.write(catalog::PRIMARY, wsrep.is_primary());
        writer.write(catalog::SYNCED, wsrep.is_synced());
        writer.write(catalog::LOCAL_STATE, wsrep.local_state_number());
        writer.write(catalog::CLUSTER_SIZE, wsrep.cluster_size);
        writer.write_if_known(catalog::VIEW_NUMBER, wsrep.cluster_conf_id);
        writer.write(catalog::RECEIVE_QUEUE, wsrep.local_recv_queue as f64);
        writer.write(catalog::FLOW_CONTROL_ACTIVE, wsrep.flow_control_active);
        writer.write(catalog::FLOW_CONTROL_REQUESTED, wsrep.flow_control_requested);
        writer.write(catalog::DESYNC_REQUESTS, wsrep.desync_count);
    }
    if let Some(position) = observation.position_status.position() {
        writer.write(catalog::SEQNO, position.seqno() as f64);
    }
    let is_known = matches!(observation.position_status, PositionStatus::Known { .. } | PositionStatus::Empty);
    writer.write(catalog::POSITION_KNOWN, is_known);
    writer.write(catalog::EXPECTED_MEMBERS, observation.member.expected_members.len() as f64);
    let mut bootstraps: BTreeMap<String, u32> = BTreeMap::new();
    for epoch in observation.member_state.epoch_history.epochs() {
        let proof: String = epoch.proof.chars().take_while(char::is_ascii_alphanumeric).collect();
        // Epochs that were found running or bootstrapped manually have a lowercase description instead of a proof name.
        let is_proof_name = proof.starts_with(char::is_uppercase);
        *bootstraps.entry(if is_proof_name { proof } else { "none".into() }).or_default() += 1;
    }
    for (proof, count) in &bootstraps {
        writer.write_labeled(catalog::BOOTSTRAPS_TOTAL, &[proof], *count);
    }
}

/// Writes this member's view of its peers, from which the alert rules name a peer that exports nothing.
fn write_peer_metrics(writer: &mut MetricsWriter, observation: &Observation) {
    for peer in &observation.monitoring.peer_ports {
        for (port, probe) in [("agent", peer.agent), ("galera", peer.galera)] {
            writer.write_labeled(catalog::PEER_REACHABLE, &[&peer.name, port], probe == PortProbe::Open);
        }
    }
    for arbitrator in &observation.arbitrators {
        writer.write_labeled(catalog::PEER_VOTING, &[&arbitrator.name], arbitrator.is_voting());
    }
}

fn write_host_metrics(writer: &mut MetricsWriter, host: &HostStatus) {
    const SECS_PER_DAY: f64 = 86_400.0;
    writer.write_if_known(catalog::DISK_SIZE_BYTES, host.total_bytes);
    writer.write_if_known(catalog::DISK_FREE_BYTES, host.free_bytes);
    writer.write_if_known(catalog::DISK_FREE_INODES, host.free_inodes);
    writer.write_if_known(catalog::EPHEMERAL_DISK_FREE_BYTES, host.ephemeral_free_bytes);
    if let Some(milliseconds) = host.write_latency_ms {
        writer.write(catalog::DISK_SYNC_SECONDS, milliseconds as f64 / 1000.0);
    }
    let errors = [&host.datadir_write_error, &host.tmpdir_write_error, &host.logdir_write_error];
    writer.write(catalog::DISK_FAULT, errors.iter().any(|error| error.is_some()) || host.is_disk_full());
    if let Some(certificate) = &host.next_expiring_certificate {
        writer.write(catalog::CERTIFICATE_REMAINING_SECONDS, certificate.days_left as f64 * SECS_PER_DAY);
    }
}

fn write_backup_metrics(writer: &mut MetricsWriter, status: &ClusterBackupStatus) {
    writer.write(catalog::BACKUP_JOB_RUNNING, true);
    if let Some(window) = status.recovery_window() {
        let unix_secs = |time: Timestamp| time.0 / 1000;
        writer.write(catalog::BACKUP_WINDOW_START, unix_secs(window.from) as f64);
        writer.write(catalog::BACKUP_WINDOW_END, unix_secs(window.to) as f64);
        writer.write_if_known(catalog::BACKUP_WINDOW_VERIFIED, window.verified_to.map(unix_secs));
        writer.write(catalog::BACKUP_WINDOW_BROKEN, !window.breaks.is_empty());
    }
    writer.write_if_known(
        catalog::BACKUP_KEEP_FOR_SECONDS,
        status.members.first().map(|(_, member)| member.keep_for_secs),
    );
    let newest_age_secs = status.newest_matching(|_| true).map(|(_, backup)| backup.age_secs);
    writer.write_if_known(catalog::BACKUP_AGE_SECONDS, newest_age_secs);
    writer.write(catalog::BACKUP_VERIFIED, status.has_recent_verified_backup());
    // A failed cleanup or an ignored file does not stop backups, so it must not suppress the alerts that defer to this
    // metric.
    let mut failures = status.members.iter().flat_map(|(_, member)| &member.failures);
    let is_failing = failures.any(|failure| !matches!(failure.task, BackupTask::Authenticate | BackupTask::Prune));
    writer.write(catalog::BACKUP_FAILING, is_failing);
    writer.write_if_known(catalog::BACKUP_BINLOG_ARCHIVE_AGE_SECONDS, status.archive_age_secs());
    if status.primary_position.is_some() {
        writer.write(catalog::BACKUP_BINLOG_ARCHIVE_BEHIND, status.archive_age_secs_if_overdue().is_some());
    }
}

fn write_cluster_metrics(writer: &mut MetricsWriter, member: &str, cluster_poll: &DiagnosedClusterPoll) {
    let diagnosis = &cluster_poll.diagnosis;
    writer.write_labeled(catalog::DIAGNOSIS, &[&diagnosis.code.to_string(), &diagnosis.class.verdict().to_string()], 1);
    if let Some(own) = diagnosis.members.iter().find(|m| m.name == member) {
        writer.write_labeled(catalog::MEMBER_DIAGNOSIS, &[&own.code.to_string()], 1);
    }
    let warnings: BTreeSet<String> = diagnosis.warnings.iter().map(|warning| warning.code().to_string()).collect();
    for code in &warnings {
        writer.write_labeled(catalog::WARNING, &[code], 1);
    }
    if cluster_poll.peers.iter().any(|peer| peer.observation().is_some_and(|o| o.writer.is_some())) {
        writer.write(catalog::HAS_WRITER, current_writer(&cluster_poll.peers).is_some());
    }
    writer.write(catalog::MEMBERS_REACHABLE, cluster_poll.reachable_count as f64);
    writer.write(catalog::DIAGNOSIS_AGE_SECONDS, cluster_poll.polled_at.elapsed().as_secs_f64());
    if let Some(duration) = cluster_poll.last_leave_duration {
        writer.write(catalog::LAST_LEAVE_SECONDS, duration.as_secs_f64());
    }
    writer.write(catalog::DIAGNOSIS_CHANGES_TOTAL, cluster_poll.diagnosis_changes as f64);
    writer.write(catalog::HOOK_FAILURES_TOTAL, cluster_poll.hook_failures as f64);
}

fn write_process_metrics(writer: &mut MetricsWriter) {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let resident_kib =
        status.lines().find_map(|l| l.strip_prefix("VmRSS:")?.split_whitespace().next()?.parse::<u64>().ok());
    writer.write_if_known(catalog::PROCESS_RESIDENT_MEMORY_BYTES, resident_kib.map(|kib| kib * 1024));
    let stat = std::fs::read_to_string("/proc/self/stat").unwrap_or_default();
    if let Some((_, fields)) = stat.rsplit_once(')') {
        let ticks: f64 = fields.split_whitespace().skip(11).take(2).filter_map(|t| t.parse::<f64>().ok()).sum();
        writer.write(catalog::PROCESS_CPU_SECONDS_TOTAL, ticks / 100.0);
    }
}

#[cfg(test)]
mod tests {
    use protocol::backup_status::member_status::{BackupTaskFailure, MemberBackupStatus};
    use protocol::fixtures::down_member;
    use protocol::types::arbitrator::ArbitratorPollResult;

    use super::*;

    #[test]
    fn cleanup_and_authentication_failures_do_not_count_as_failing_backups() {
        use BackupTask::*;
        for (task, expected) in [(Take, 1), (Verify, 1), (List, 1), (Prune, 0), (Authenticate, 0)] {
            let failure = BackupTaskFailure { task, failed_at: Timestamp(0), reason: "x".into(), last_success: None };
            let mut observation = down_member(0, 7);
            observation.monitoring.host.backup_status =
                Some(Box::new(MemberBackupStatus { failures: vec![failure], ..MemberBackupStatus::default() }));
            let mut writer = MetricsWriter::new(IdentityLabels { deployment: "d", cluster: "c", member: "m" });
            let status = ClusterBackupStatus::from_observations([&observation].into_iter()).unwrap();
            write_backup_metrics(&mut writer, &status);
            let line = format!(r#"backup_failing{{deployment="d",cluster="c",member="m"}} {expected}"#);
            assert!(writer.into_text().contains(&line), "{task}");
        }
    }

    // Covers: S21, K14
    #[test]
    fn waiting_member_exports_its_wait_reason() {
        let mut observation = down_member(0, 7);
        observation.arbitrators =
            vec![ArbitratorPollResult { name: "arbitrator/0".into(), status: None, unreachable_reason: None }];
        let mut writer = MetricsWriter::new(IdentityLabels { deployment: "d", cluster: "c", member: "mysql/0" });
        write_observation_metrics(
            &mut writer,
            &observation,
            &GlobalStatus::from_rows([("Queries".into(), "7".into())]),
        );
        let text = writer.into_text().replace(r#"deployment="d",cluster="c",member="mysql/0""#, "ID");
        for line in [
            "mariadb_galera_mariadbd_running{ID} 0",
            "mariadb_galera_waiting_seconds{ID,reason=\"members\"} 60",
            "mariadb_galera_seqno{ID} 7",
            "mariadb_galera_maintenance{ID} 0",
            "mariadb_galera_peer_voting{ID,peer=\"arbitrator/0\"} 0",
            "mysql_up{ID} 0",
        ] {
            assert!(text.lines().any(|l| l == line), "{line}: {text}");
        }
        assert!(!text.contains("mariadb_galera_primary"), "unknown values must be omitted");
        assert!(!text.contains("mysql_global"), "stale server status must be omitted");
    }
}
