//! Facts derived from the members' observations, shared by all diagnosis rules.

use galera::log_markers::{LogMarkerKind, last_component_status};
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use protocol::rules::primary_component::{PrimaryComponent, PrimaryComponents, find_primary_components};
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::disk_usage::DiskSpace;
use protocol::types::observation::{Observation, PeerPortProbes, PeerStatus, PortProbe, SqlProbe, SupervisorPhase};

use super::cluster_snapshot;
use super::codes::DiagnosisConfidence;
use super::evidence::{BrokenPeerLink, ClusterEvidence};
use super::member_diagnosis::MemberDiagnosis;
use super::member_finding::{DiskFault, MemberFinding};

/// Uptime after which a `mariadbd` counts as stuck if it has not opened SQL, is not receiving state and is not in a
/// primary component. Exceeds the sum of Galera's own timeouts and the supervisor's PC recovery timeout.
const STUCK_AT_STARTUP_SECS: u64 = 120;

/// Results of polling all members once, split into reachable and unreachable members. Input of the diagnosis rules.
pub(super) struct ClusterSnapshot<'a> {
    pub(super) cluster: &'a ClusterTopology,
    pub(super) peers: &'a [PeerStatus],
    pub(super) observations: Vec<&'a Observation>,
    pub(super) unreachable: Vec<&'a PeerStatus>,
    pub(super) primaries: PrimaryComponents,
    /// Per-member diagnoses, in the order of `peers`. Empty until the member rules have run.
    pub(super) member_diagnoses: Vec<MemberDiagnosis>,
    /// True once the cluster is diagnosed as diverged, after which seqnos are not compared between members.
    pub(super) has_diverged: bool,
}

/// State of a member's `mariadbd`, derived from its process, listening ports and SQL probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerState {
    Down,
    /// `mariadbd` is running only to recover its position (`--wsrep-recover`).
    RecoveringPosition,
    /// `mariadbd` is running but has not opened SQL yet.
    Starting,
    /// `mariadbd` has not opened SQL and is waiting indefinitely for a primary component.
    StuckAtStartup,
    /// `mariadbd` has not opened SQL, and a state transfer script is running.
    ReceivingState,
    Primary,
    NonPrimary,
    Disconnected,
    /// `mariadbd` answers SQL, but has lost a Galera inconsistency vote.
    Inconsistent,
    /// `mariadbd` answers SQL, but Galera is disabled or not loaded.
    WsrepDisabled,
    /// `mariadbd` accepts connections, but the query for its wsrep status fails.
    NoWsrepStatus,
}

impl<'a> ClusterSnapshot<'a> {
    pub(super) fn new(cluster: &'a ClusterTopology, peers: &'a [PeerStatus]) -> ClusterSnapshot<'a> {
        let observations: Vec<&Observation> = peers.iter().filter_map(PeerStatus::observation).collect();
        ClusterSnapshot {
            cluster,
            peers,
            unreachable: peers.iter().filter(|v| v.observation().is_none()).collect(),
            primaries: find_primary_components(observations.iter().copied()),
            observations,
            has_diverged: false,
            member_diagnoses: Vec::new(),
        }
    }

    pub(super) fn expected_member_count(&self) -> usize {
        self.cluster.members.len()
    }

    pub(super) fn is_every_member_reachable(&self) -> bool {
        self.observations.len() == self.expected_member_count()
    }

    /// Returns the primary component, or `None` if there is none or more than one.
    pub(super) fn primary_component(&self) -> Option<&PrimaryComponent> {
        match &self.primaries {
            PrimaryComponents::One(primary) => Some(primary),
            PrimaryComponents::None | PrimaryComponents::Split(_) => None,
        }
    }

    /// Returns true if the primary component still counts a member whose `mariadbd` has exited. Galera drops a crashed
    /// member only after `evs.inactive_timeout`.
    pub(super) fn primary_counts_stopped_member(&self) -> bool {
        let stopped = self.observations.iter().filter(|o| o.process.is_none()).count();
        let size = |primary: &PrimaryComponent| usize::try_from(primary.data_member_count).unwrap_or(usize::MAX);
        self.primary_component()
            .is_some_and(|primary| size(primary).saturating_add(stopped) > self.expected_member_count())
    }

    /// Returns true if no reachable member is in a primary component.
    pub(super) fn has_no_primary(&self) -> bool {
        self.primaries == PrimaryComponents::None
    }

    pub(super) fn primary_members(&self) -> impl Iterator<Item = (&'a Observation, &'a WsrepStatus)> {
        self.observations.iter().filter_map(|o| Some((*o, o.wsrep.as_ref().filter(|w| w.is_primary())?)))
    }

    /// Returns each primary member's view if the members report different views, which happens if the view changed
    /// while they were polled. Empty if they agree.
    pub(super) fn view_mismatch_evidence(&self) -> Vec<ClusterEvidence> {
        let all: Vec<(&Observation, &WsrepStatus)> = self.primary_members().collect();
        let differs = |(_, wsrep): &(&Observation, &WsrepStatus)| {
            all.iter().any(|(_, other)| wsrep.is_same_view(other) == Some(false))
        };
        let to_evidence = |(o, w): &(&Observation, &WsrepStatus)| ClusterEvidence::ReportedView {
            member: o.member.name.clone(),
            conf_id: w.cluster_conf_id.unwrap_or_default(),
            size: w.cluster_size,
            addresses: w.incoming_addresses.clone(),
        };
        if all.iter().any(differs) { all.iter().map(to_evidence).collect() } else { Vec::new() }
    }

    /// Returns the names of the reachable members whose observation satisfies `predicate`.
    pub(super) fn member_names_where(&self, predicate: impl Fn(&Observation) -> bool) -> Vec<String> {
        self.observations.iter().filter(|o| predicate(o)).map(|o| o.member.name.clone()).collect()
    }

    pub(super) fn member_names_with_finding(&self, predicate: impl Fn(&MemberFinding) -> bool) -> Vec<String> {
        self.member_diagnoses.iter().filter(|m| predicate(&m.finding)).map(|m| m.name.clone()).collect()
    }

    /// Returns the diagnoses of unhealthy members. A healthy member whose status was relayed by a peer is not included.
    pub(super) fn unhealthy_members(&self) -> impl Iterator<Item = &MemberDiagnosis> {
        self.member_diagnoses.iter().filter(|m| m.finding != MemberFinding::MemberOk)
    }

    /// Returns the members that can accept clients. A donor can, unless it is stuck or locked.
    pub(super) fn usable_members(&self) -> impl Iterator<Item = &'a Observation> {
        let donors = self.member_names_with_finding(|finding| *finding == MemberFinding::Donor);
        self.primary_members().filter_map(move |(o, wsrep)| {
            let is_current = wsrep.is_synced() || donors.contains(&o.member.name);
            let refuses_writes = wsrep.read_only || wsrep.reject_queries || !o.monitoring.broken_defaults.is_empty();
            (is_current && !refuses_writes && wsrep.wsrep_on).then_some(o)
        })
    }

    pub(super) fn unreachable_names(&self) -> Vec<String> {
        self.unreachable.iter().map(|v| v.member.name.clone()).collect()
    }

    pub(super) fn unreachable_evidence(&self) -> Vec<ClusterEvidence> {
        let to_evidence = |v: &&PeerStatus| {
            ClusterEvidence::UnreachableMember(v.member.name.clone(), v.unreachable_reason().unwrap_or_default())
        };
        self.unreachable.iter().map(to_evidence).collect()
    }

    pub(super) fn unhealthy_evidence(&self) -> Vec<ClusterEvidence> {
        self.unhealthy_members().map(|m| ClusterEvidence::UnhealthyMember(Box::new(m.clone()))).collect()
    }

    pub(super) fn position_evidence(&self) -> Vec<ClusterEvidence> {
        self.observations
            .iter()
            .map(|o| ClusterEvidence::MemberPosition(o.member.name.clone(), o.position_status.clone()))
            .collect()
    }

    /// Returns the names of the reachable members that can, and of those that cannot, connect to member `name`.
    pub(super) fn split_peers_by_ability_to_reach(&self, name: &str) -> (Vec<String>, Vec<String>) {
        let (mut reachable_from, mut unreachable_from) = (Vec::new(), Vec::new());
        for observer in &self.observations {
            for ports in observer.monitoring.peer_ports.iter().filter(|p| p.name == name) {
                let open = ports.agent == PortProbe::Open || ports.galera == PortProbe::Open;
                if open { &mut reachable_from } else { &mut unreachable_from }.push(observer.member.name.clone());
            }
        }
        (reachable_from, unreachable_from)
    }

    /// Returns true if an unreachable member is in the primary component, either because `wsrep_incoming_addresses`
    /// lists it or because the cluster size leaves no other possibility.
    pub(super) fn is_in_primary_component(&self, peer: &PeerStatus) -> bool {
        let Some(primary) = self.primary_component() else { return false };
        let listed = self.primary_members().any(|(_, wsrep)| wsrep.lists_host(&peer.member.address));
        let counted = usize::try_from(primary.data_member_count).unwrap_or_default();
        // A joiner, or a member whose wsrep status cannot be read, may also account for the cluster size.
        let may_be_counted = |o: &Observation| match server_state(o) {
            ServerState::NoWsrepStatus | ServerState::ReceivingState | ServerState::Starting => true,
            ServerState::NonPrimary => o.wsrep.as_ref().is_some_and(|w| w.local_state == WsrepLocalState::Joining),
            _ => false,
        };
        let without_status = self.member_names_where(may_be_counted).len();
        listed || counted >= primary.members.len() + without_status + self.unreachable.len()
    }

    /// Returns the failed Galera port probes from reachable members to members whose `mariadbd` is running.
    pub(super) fn broken_links(&self) -> Vec<BrokenPeerLink> {
        let find_running = |name: &str| {
            let member = self.observations.iter().find(|o| o.member.name == name && o.process.is_some());
            member.filter(|o| o.monitoring.listening_ports.galera || o.wsrep.is_some())
        };
        // An evicted or inconsistent member closes its Galera port, so a refused connection is not a network fault.
        let has_left =
            |o: &Observation| matches!(server_state(o), ServerState::Disconnected | ServerState::Inconsistent);
        // The probe may predate the moment at which a newly started member opened its port.
        let just_started = |o: &Observation| o.process_uptime_secs.is_some_and(|seconds| seconds < 15);
        let is_link_down = |p: &&PeerPortProbes| match p.galera {
            PortProbe::Open => false,
            PortProbe::NoResponse => find_running(&p.name).is_some(),
            PortProbe::Refused => find_running(&p.name).is_some_and(|o| !has_left(o) && !just_started(o)),
        };
        let links = self.observations.iter().flat_map(|o| {
            let peers = o.monitoring.peer_ports.iter().filter(is_link_down);
            peers.map(|p| BrokenPeerLink { from: o.member.name.clone(), to: p.name.clone() })
        });
        links.collect()
    }

    /// Returns the default confidence of a diagnosis, based on how many members are reachable and primary.
    pub(super) fn confidence(&self) -> DiagnosisConfidence {
        match (&self.primaries, self.is_every_member_reachable()) {
            (_, true) | (PrimaryComponents::Split(_), _) => DiagnosisConfidence::Certain,
            (PrimaryComponents::One(primary), _) if primary.members.len() > 1 => DiagnosisConfidence::Certain,
            (PrimaryComponents::One(_), _) => DiagnosisConfidence::Unconfirmed,
            (PrimaryComponents::None, _) => DiagnosisConfidence::Unknown,
        }
    }
}

/// Classifies a member's `mariadbd`. Only a SQL response proves that it is serving; an open port or socket file does
/// not.
pub(super) fn server_state(observation: &Observation) -> ServerState {
    let startup_state = || match &observation.process {
        Some(process) if process.has_sst_script => ServerState::ReceivingState,
        _ if is_stuck_at_startup(observation) => ServerState::StuckAtStartup,
        _ => ServerState::Starting,
    };
    match (&observation.wsrep, &observation.sql) {
        (Some(wsrep), _) if !wsrep.wsrep_on => ServerState::WsrepDisabled,
        (Some(wsrep), _) if wsrep.local_state == WsrepLocalState::Inconsistent => ServerState::Inconsistent,
        (Some(wsrep), _) => match wsrep.cluster_status {
            WsrepClusterStatus::Primary => ServerState::Primary,
            WsrepClusterStatus::NonPrimary => ServerState::NonPrimary,
            WsrepClusterStatus::Disconnected => ServerState::Disconnected,
        },
        _ if observation.process.is_none() => ServerState::Down,
        _ if observation.process.as_ref().is_some_and(|p| p.is_offline_run) => ServerState::RecoveringPosition,
        (None, SqlProbe::Open { .. }) => ServerState::WsrepDisabled,
        (None, SqlProbe::Closed { .. }) => startup_state(),
        (
            None,
            SqlProbe::TimedOut | SqlProbe::TooManyConnections | SqlProbe::AccessDenied | SqlProbe::Failed { .. },
        ) => ServerState::NoWsrepStatus,
    }
}

/// Returns true if `mariadbd` has listened on 4567 but not on 3306 for too long without reaching a primary component.
/// If its uptime is unknown, the last component in the error log decides.
fn is_stuck_at_startup(observation: &Observation) -> bool {
    let last = last_component_status(&observation.monitoring.log_findings);
    let old = match server_uptime_secs(observation) {
        Some(seconds) => seconds >= STUCK_AT_STARTUP_SECS,
        None => last.is_some(),
    };
    observation.monitoring.listening_ports.galera
        && !observation.monitoring.listening_ports.sql
        && old
        && !last.is_some_and(|(primary, _)| primary)
}

/// Returns the uptime of `mariadbd`, taken from the process or else from the supervisor.
pub(super) fn server_uptime_secs(observation: &Observation) -> Option<u64> {
    let supervisor = observation.supervisor.status();
    observation.process_uptime_secs.or_else(|| Some(supervisor?.child.as_ref()?.uptime_secs)).or_else(|| {
        let starting = supervisor.filter(|s| s.phase == SupervisorPhase::Starting)?;
        Some(starting.phase_elapsed_secs)
    })
}

/// Returns the size of the member's non-primary component, from its wsrep status or its error log. `None` if the member
/// is not known to be in one.
pub(super) fn non_primary_component_size(observation: &Observation) -> Option<u32> {
    match (&observation.wsrep, last_component_status(&observation.monitoring.log_findings)) {
        (Some(wsrep), _) if wsrep.cluster_status == WsrepClusterStatus::NonPrimary => Some(wsrep.data_member_count()),
        (None, Some((false, members))) => members,
        _ => None,
    }
}

/// Returns the fault if the persistent disk is full or not writable, which can stall the whole cluster.
pub(super) fn datadir_full_or_write_fault(observation: &Observation) -> Option<DiskFault> {
    let host = &observation.monitoring.host;
    match host.free_bytes.filter(|_| host.is_disk_full()) {
        Some(free_bytes) => Some(DiskFault::DatadirFull(DiskSpace { free_bytes, usage: host.disk_usage })),
        None => host.datadir_write_error.clone().map(DiskFault::DatadirNotWritable),
    }
}

/// Returns the fault if the temporary or log directory is not writable. Replication continues in that case.
pub(super) fn tmp_or_log_dir_fault(observation: &Observation) -> Option<DiskFault> {
    let tmp = observation.monitoring.host.tmpdir_write_error.clone().map(DiskFault::TmpDirNotWritable);
    tmp.or_else(|| observation.monitoring.host.logdir_write_error.clone().map(DiskFault::LogDirNotWritable))
}

/// Returns the latency of a small write and fsync on the member's disk if it is slow. Every durable commit incurs it.
pub(super) fn slow_disk_write_ms(observation: &Observation) -> Option<u64> {
    const SLOW_WRITE_MS: u64 = 1000;
    observation.monitoring.host.write_latency_ms.filter(|latency_ms| *latency_ms >= SLOW_WRITE_MS)
}

/// Returns the member's group communication UUID, from its wsrep status or else from `gvwstate.dat`.
pub(super) fn gcomm_uuid(observation: &Observation) -> Option<Uuid> {
    observation
        .wsrep
        .as_ref()
        .and_then(|w| w.gcomm_uuid)
        .or_else(|| Some(observation.disk.saved_view.content()?.my_uuid))
}

/// Returns the member's most recent error log line of the given kind, if any.
pub(super) fn latest_error_log_line(observation: &Observation, kind: LogMarkerKind) -> Option<&str> {
    observation.monitoring.log_findings.iter().find(|e| e.kind == kind).map(|e| e.last_line.as_str())
}

/// Returns true if every member is reachable and its server state satisfies `predicate`.
pub(super) fn all_reachable_with_server_state(
    snapshot: &ClusterSnapshot,
    predicate: impl Fn(ServerState) -> bool,
) -> bool {
    snapshot.is_every_member_reachable()
        && snapshot.observations.iter().all(|o| predicate(cluster_snapshot::server_state(o)))
}
