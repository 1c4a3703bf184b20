//! Diagnoses a cluster from error logs alone. Builds an observation from the end of each member's log, and applies the
//! normal diagnosis rules.

use std::collections::BTreeMap;

use galera::log_events::{ErrorLogEntry, ErrorLogEvent};
use galera::log_markers::log_markers_of_last_run;
use galera::wsrep::WsrepStatus;
use protocol::state::MemberState;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::datadir::{DatadirState, FileState};
use protocol::types::forecast_measurements::ForecastMeasurements;
use protocol::types::journal_stats::JournalStats;
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::{
    HostStatus, ListeningPorts, MemberIdentity, Observation, PeerStatus, PollResult, SqlProbe, SupervisorPollResult,
};
use protocol::types::position_status::{PositionSource, PositionStatus, UnknownPositionReason};
use protocol::types::process_and_crashes::{CrashStats, ServerProcess};

use super::ParsedErrorLog;
use super::member_names::MemberNameIndex;
use crate::diagnosis::{Diagnosis, MemberFinding, WarningCode, diagnose};

/// State of a member's `mariadbd` at the end of its error log.
#[derive(Default)]
struct FinalLogState {
    is_running: bool,
    is_sql_open: bool,
    is_synced: bool,
    stopped_cleanly: bool,
    /// Last logged component, as (is primary, member count).
    component: Option<(bool, u32)>,
    /// Last logged view, as (member names, sequence number).
    view: (Vec<String>, String),
    position: Option<String>,
    connected_position: Option<String>,
}

/// Diagnoses the cluster as of the end of the logs. Returns `None` if no log contains a `mariadbd` start.
pub(super) fn diagnose_from_logs(
    logs: &[ParsedErrorLog],
    names: &MemberNameIndex,
    expected: Option<&ClusterTopology>,
) -> Option<Diagnosis> {
    let newest = newest_log_per_member(logs, names);
    newest
        .values()
        .any(|log| log.events.iter().any(|e| matches!(e.event, ErrorLogEvent::ServerStarted(_))))
        .then_some(())?;
    let cluster = expected.cloned().unwrap_or_else(|| infer_cluster(&newest, names));
    let peer = |member: &Member| match newest.get(&member.name) {
        Some(log) => PeerStatus::from_observation(member, observation_from_log(member, &cluster, log, names)),
        None => PeerStatus::from_poll_result(member, PollResult::NoResponse("no log is available".to_owned())),
    };
    let peers: Vec<PeerStatus> = cluster.members.iter().map(peer).collect();
    let mut diagnosis = diagnose(&cluster, &peers);
    // An error log does not show whether the supervisor was running.
    diagnosis.warnings.retain(|w| w.code() != WarningCode::SupervisorNotRunning);
    for member in diagnosis.members.iter_mut().filter(|m| !newest.contains_key(&m.name)) {
        member.finding = MemberFinding::AgentUnreachableNoLog;
    }
    Some(diagnosis)
}

/// Picks the log with the latest last event for each member, which skips rotated logs.
fn newest_log_per_member<'a>(
    logs: &'a [ParsedErrorLog<'a>],
    names: &MemberNameIndex,
) -> BTreeMap<String, &'a ParsedErrorLog<'a>> {
    let mut newest: BTreeMap<String, &ParsedErrorLog> = BTreeMap::new();
    for log in logs {
        let end = |candidate: &ParsedErrorLog| candidate.events.last().map(|e| e.timestamp);
        let lane = names.lane_for_source(log.source);
        if newest.get(&lane).is_none_or(|known| end(known) < end(log)) {
            newest.insert(lane, log);
        }
    }
    newest
}

/// Infers the member list from the members that wrote the logs and the peer addresses that appear in them.
fn infer_cluster(newest: &BTreeMap<String, &ParsedErrorLog>, names: &MemberNameIndex) -> ClusterTopology {
    let mut addresses: BTreeMap<String, String> = newest.keys().map(|name| (name.clone(), String::new())).collect();
    for address in newest.values().flat_map(|log| log.identities.address_by_id.values()) {
        addresses.insert(names.name_for_address(address).to_owned(), address.clone());
    }
    let members = addresses.into_iter().zip(0..).map(|((name, address), index)| Member {
        id: name.clone(),
        name,
        index,
        az: None,
        address,
        bootstrap: false,
    });
    ClusterTopology { name: String::new(), members: members.collect(), arbitrators: Vec::new() }
}

fn observation_from_log(
    member: &Member,
    cluster: &ClusterTopology,
    log: &ParsedErrorLog,
    names: &MemberNameIndex,
) -> Observation {
    let end = FinalLogState::from_events(&log.events, names);
    let wsrep = end.is_sql_open.then(|| end.to_wsrep_status(cluster)).flatten();
    let process = end.is_running.then(|| ServerProcess {
        pid: 0,
        start_ticks: 0,
        has_new_cluster_flag: false,
        is_offline_run: false,
        start_position: end.position.as_ref().and_then(|p| p.parse().ok()),
        group_name: None,
        has_sst_script: false,
    });
    let source = if end.stopped_cleanly { PositionSource::CleanShutdown } else { PositionSource::WsrepRecover };
    let position_status = match end.position.as_ref().and_then(|p| p.parse().ok()) {
        Some(position) => PositionStatus::Known { position, source },
        None => {
            PositionStatus::unknown(UnknownPositionReason::NotRecoveredYet, "its log contains no position".to_owned())
        }
    };
    Observation {
        member: MemberIdentity {
            name: member.name.clone(),
            id: member.id.clone(),
            az: None,
            cluster_name: cluster.name.clone(),
            expected_members: cluster.members.iter().map(|m| m.name.clone()).collect(),
            version: String::new(),
            boot_id: String::new(),
            auto_recovery: None,
            mariadb_series: None,
        },
        observed_at: log.events.last().map(|e| e.timestamp.to_rfc3339()).unwrap_or_default(),
        supervisor: SupervisorPollResult::Absent { reason: "only its error log is available".to_owned() },
        process_uptime_secs: None,
        process,
        crashes: CrashStats::default(),
        log_findings: log_markers_of_last_run(&log.source.text),
        listening_ports: ListeningPorts { galera: end.is_running, sql: end.is_sql_open, ..ListeningPorts::default() },
        sql: if end.is_sql_open {
            SqlProbe::Open { latency_ms: 0 }
        } else {
            SqlProbe::Closed { reason: "not opened yet".to_owned() }
        },
        write_stall: None,
        lock_wait: None,
        client_connections: None,
        proxies: Vec::new(),
        stall_damping_active: false,
        missing_tables: Vec::new(),
        schema: None,
        quarantined_dirs: Vec::new(),
        wsrep,
        disk: DatadirState {
            read_error: None,
            initialized: true,
            has_user_databases: true,
            grastate: FileState::Absent,
            saved_view: FileState::Absent,
            gcache_state_uuid: None,
        },
        host: HostStatus::default(),
        capacity: ForecastMeasurements::default(),
        journal_stats: JournalStats::default(),
        peer_ports: Vec::new(),
        arbitrators: Vec::new(),
        member_state: MemberState::default(),
        maintenance: LocalMaintenanceRecords::default(),
        being_deleted: false,
        out_of_rotation: false,
        applied_all_delivered: false,
        position_status,
    }
}

impl FinalLogState {
    fn from_events(events: &[ErrorLogEntry], names: &MemberNameIndex) -> FinalLogState {
        let (mut end, mut recovery) = (FinalLogState::default(), false);
        for event in events {
            match &event.event {
                ErrorLogEvent::PositionRecoveryStarted => recovery = true,
                ErrorLogEvent::ServerStarted(_) if recovery => recovery = false,
                ErrorLogEvent::ServerStarted(_) => {
                    end = FinalLogState { is_running: true, position: end.position, ..FinalLogState::default() };
                }
                ErrorLogEvent::PositionRecovered(position) => {
                    end.position = position.split(',').next().map(str::to_owned);
                }
                ErrorLogEvent::ConnectedToCluster(position) => end.connected_position = Some(position.clone()),
                ErrorLogEvent::View { seq, members, .. } => {
                    end.view = (members.iter().map(|m| names.replace_node_uuids_with_names(m)).collect(), seq.clone());
                }
                ErrorLogEvent::ReadyForConnections => end.is_sql_open = true,
                ErrorLogEvent::Synced => end.is_synced = true,
                ErrorLogEvent::Component { is_primary, member_count } => {
                    end.component = Some((*is_primary, *member_count));
                    end.is_synced &= *is_primary;
                }
                ErrorLogEvent::Stopped => {
                    end = FinalLogState { stopped_cleanly: true, position: end.position, ..FinalLogState::default() }
                }
                ErrorLogEvent::Crashed(_) => end = FinalLogState { position: end.position, ..FinalLogState::default() },
                _ => {}
            }
        }
        end
    }

    fn to_wsrep_status(&self, cluster: &ClusterTopology) -> Option<WsrepStatus> {
        let (primary, members) = self.component?;
        let (number, comment) = match (primary, self.is_synced) {
            (true, true) => ("4", "Synced"),
            (true, false) => ("1", "Joining"),
            (false, _) => ("0", "Initialized"),
        };
        let status = if primary { "Primary" } else { "non-Primary" };
        let on = if primary && self.is_synced { "ON" } else { "OFF" };
        let (state_uuid, seqno) =
            self.connected_position.as_deref().and_then(|at| at.split_once(':')).unwrap_or_default();
        let (view_members, seq) = &self.view;
        // List each view member by name, and also by address if that is known.
        let addresses = view_members.iter().filter_map(|name| Some(format!("{}:0", cluster.member(name)?.address)));
        let incoming: Vec<String> = view_members.iter().cloned().chain(addresses).collect();
        let rows = [
            ("wsrep_cluster_state_uuid", state_uuid.to_owned()),
            ("wsrep_local_state_uuid", state_uuid.to_owned()),
            ("wsrep_last_committed", seqno.to_owned()),
            ("wsrep_cluster_conf_id", seq.clone()),
            ("wsrep_incoming_addresses", incoming.join(",")),
            ("wsrep_cluster_status", status.to_owned()),
            ("wsrep_cluster_size", members.to_string()),
            ("wsrep_local_state", number.to_owned()),
            ("wsrep_local_state_comment", comment.to_owned()),
            ("wsrep_ready", on.to_owned()),
            ("wsrep_connected", "ON".to_owned()),
            ("wsrep_local_index", "0".to_owned()),
        ];
        WsrepStatus::from_rows(&rows.map(|(k, v)| (k.to_owned(), v)).into(), false)
    }
}
