//! Diagnoses a cluster from error logs alone. Builds an observation from the end of each member's log, and applies the
//! normal diagnosis rules.

use std::collections::BTreeMap;

use galera::log_markers::log_markers_of_last_run;
use galera::wsrep::WsrepStatus;
use protocol::state::MemberState;
use protocol::types::capacity::Capacity;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use protocol::types::datadir::{DatadirState, FileState};
use protocol::types::journal_stats::JournalStats;
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::{
    HostStatus, ListeningPorts, MemberIdentity, Observation, PeerStatus, PollResult, SqlProbe, SupervisorPollResult,
};
use protocol::types::position_status::{PositionSource, PositionStatus, UnknownPositionReason};
use protocol::types::process_and_crashes::{CrashStats, ServerProcess};

use super::ParsedErrorLog;
use super::log_events::{ErrorLogEntry, ErrorLogEvent};
use super::member_names::MemberNameIndex;
use super::state_intervals::{MariadbdIntervalState, MemberHistory};
use crate::diagnosis::{ClusterFinding, ClusterShutdownKind, Diagnosis, MemberFinding, WarningCode, diagnose};

/// Maximum cluster size inferred from a logged component size. Limits the effect of a corrupt size.
const MAX_INFERRED_MEMBERS: usize = 16;
/// Dummy position used if the real one was rotated out of the log. The diagnosis takes a missing state UUID for a
/// fault.
const PLACEHOLDER_POSITION: &str = "00000000-0000-0000-0000-000000000001:0";

/// State of a member's `mariadbd` at the end of its error log.
#[derive(Default)]
struct FinalLogState {
    /// True if the log shows the server's state: it contains a start, a stop or a component.
    is_known: bool,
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

/// Diagnoses the cluster as of the end of the logs, which must be in chronological order. Returns `None` if no log
/// shows the state of its server.
pub(super) fn diagnose_from_logs(
    logs: &[ParsedErrorLog],
    names: &MemberNameIndex,
    histories: &BTreeMap<&str, &MemberHistory>,
    expected: Option<&ClusterTopology>,
) -> Option<Diagnosis> {
    let mut by_member: BTreeMap<String, Vec<&ParsedErrorLog>> = BTreeMap::new();
    for log in logs {
        by_member.entry(names.lane_for_source(log.source)).or_default().push(log);
    }
    let mut ends: BTreeMap<&str, FinalLogState> = BTreeMap::new();
    for (name, logs) in &by_member {
        let Some(history) = histories.get(name.as_str()).filter(|history| !history.is_log_stale) else { continue };
        let mut end = FinalLogState::from_events(logs.iter().flat_map(|log| &log.events), names);
        // Only the journal records a SIGKILL.
        let last_state = history.intervals.last().map(|interval| interval.state);
        if end.is_running && matches!(last_state, Some(MariadbdIntervalState::Down | MariadbdIntervalState::Crashed)) {
            end = FinalLogState::exited(end.position, false);
        }
        ends.extend(end.is_known.then_some((name.as_str(), end)));
    }
    if ends.is_empty() {
        return None;
    }
    fill_in_rotated_details(&mut ends);
    let cluster = expected.cloned().unwrap_or_else(|| infer_cluster(&by_member, names));
    let peer = |member: &Member| {
        let newest_log = by_member.get(&member.name).and_then(|logs| logs.last());
        match ends.get(member.name.as_str()).zip(newest_log) {
            Some((end, log)) => PeerStatus::from_observation(member, observation_from_log(member, &cluster, log, end)),
            None => PeerStatus::from_poll_result(member, PollResult::NoResponse("no log shows its state".to_owned())),
        }
    };
    let peers: Vec<PeerStatus> = cluster.members.iter().map(peer).collect();
    let mut diagnosis = diagnose(&cluster, &peers);
    // An error log does not show whether the supervisor was running.
    diagnosis.warnings.retain(|w| w.code() != WarningCode::SupervisorNotRunning);
    for member in diagnosis.members.iter_mut().filter(|m| !ends.contains_key(m.name.as_str())) {
        member.finding = MemberFinding::AgentUnreachableNoLog;
    }
    // The rules recognize a clean shutdown by the position in `grastate.dat`, which a log need not contain.
    if let ClusterFinding::AllDown { shutdown_kind, .. } = &mut diagnosis.finding {
        *shutdown_kind = match ends.values().filter(|end| end.stopped_cleanly).count() {
            0 => ClusterShutdownKind::Crashed,
            clean if clean == ends.len() => ClusterShutdownKind::Clean,
            _ => ClusterShutdownKind::Mixed,
        };
    }
    Some(diagnosis)
}

/// Fills in the positions and view members that were rotated out of the primary members' logs. The gaps would otherwise
/// be diagnosed as a nil state UUID or a split brain.
fn fill_in_rotated_details(ends: &mut BTreeMap<&str, FinalLogState>) {
    let is_primary = |end: &FinalLogState| matches!(end.component, Some((true, _)));
    let primaries = || ends.iter().filter(|(_, end)| is_primary(end));
    let names: Vec<String> = primaries().map(|(name, _)| (*name).to_owned()).collect();
    let position = primaries().find_map(|(_, end)| end.connected_position.clone());
    for end in ends.values_mut().filter(|end| is_primary(end)) {
        if end.connected_position.is_none() {
            end.connected_position = Some(position.clone().unwrap_or_else(|| PLACEHOLDER_POSITION.to_owned()));
        }
        if !end.view.0.iter().any(|member| names.contains(member)) {
            end.view.0.clone_from(&names);
        }
    }
}

/// Infers the member list from the members that wrote the logs and the peer addresses that appear in them.
fn infer_cluster(logs: &BTreeMap<String, Vec<&ParsedErrorLog>>, names: &MemberNameIndex) -> ClusterTopology {
    let mut addresses: BTreeMap<String, String> = logs.keys().map(|name| (name.clone(), String::new())).collect();
    for address in logs.values().filter_map(|logs| logs.last()).flat_map(|log| log.identities.address_by_id.values()) {
        addresses.insert(names.name_for_address(address).to_owned(), address.clone());
    }
    // The last primary component can have more members than the logs name.
    let entries = logs.values().flatten().flat_map(|log| &log.events);
    let primary_sizes = entries.filter_map(|entry| match entry.event {
        ErrorLogEvent::Component { is_primary: true, member_count } => Some((entry.timestamp, member_count)),
        _ => None,
    });
    let last_size = primary_sizes.max().and_then(|(_, size)| usize::try_from(size).ok()).unwrap_or_default();
    for number in addresses.len()..last_size.min(MAX_INFERRED_MEMBERS) {
        addresses.insert(format!("unnamed-{}", number + 1), String::new());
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
    end: &FinalLogState,
) -> Observation {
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
        log_findings: log_markers_of_last_run(&log.text),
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
        capacity: Capacity::default(),
        journal_stats: JournalStats::default(),
        peer_ports: Vec::new(),
        arbitrators: Vec::new(),
        member_state: MemberState::default(),
        maintenance: LocalMaintenanceRecords::default(),
        being_deleted: false,
        out_of_rotation: false,
        consistency: Default::default(),
        applied_all_delivered: false,
        position_status,
    }
}

impl FinalLogState {
    fn exited(position: Option<String>, stopped_cleanly: bool) -> FinalLogState {
        FinalLogState { is_known: true, stopped_cleanly, position, ..FinalLogState::default() }
    }

    fn from_events<'a>(events: impl Iterator<Item = &'a ErrorLogEntry>, names: &MemberNameIndex) -> FinalLogState {
        let (mut end, mut recovery) = (FinalLogState::default(), false);
        for event in events {
            // The start of this server was rotated out of the log.
            if !end.is_known && matches!(event.event, ErrorLogEvent::Component { .. }) {
                (end.is_known, end.is_running, end.is_sql_open, end.is_synced) = (true, true, true, true);
            }
            match &event.event {
                ErrorLogEvent::PositionRecoveryStarted => recovery = true,
                ErrorLogEvent::ServerStarted(_) if recovery => recovery = false,
                ErrorLogEvent::ServerStarted(_) => {
                    end = FinalLogState { is_running: true, ..FinalLogState::exited(end.position, false) };
                }
                ErrorLogEvent::PositionRecovered(position) => {
                    end.position = position.split(',').next().map(str::to_owned);
                    recovery = false;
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
                ErrorLogEvent::Stopped => end = FinalLogState::exited(end.position, true),
                ErrorLogEvent::Crashed(_) => end = FinalLogState::exited(end.position, false),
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
