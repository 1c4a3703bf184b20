//! What several observations show together, before any verdict.

use galera::log_markers::{LogMarkerKind, last_component};
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use protocol::rules::primary_component::{PrimaryComponent, PrimaryComponents, find_primary_components};
use protocol::types::member::ClusterTopology;
use protocol::types::observation::{Observation, PeerPortProbes, PeerStatus, PortProbe, SqlProbe, SupervisorPhase};

use super::MemberDiagnosis;
use super::codes::{DiagnosisConfidence, MemberCode};
use super::evidence::{BrokenPeerLink, ClusterEvidence};
use super::member_finding::DiskFault;

/// A `mariadbd` that waits longer than this before it opens SQL, and neither receives state nor is in a
/// primary component, is wedged. Longer than all of Galera's own time-outs together, and than the time
/// that `galera-start` gives a restored view.
const STUCK_AT_STARTUP_SECS: u64 = 120;

/// All that was seen, sorted.
pub(super) struct ClusterSnapshot<'a> {
    pub(super) cluster: &'a ClusterTopology,
    pub(super) peers: &'a [PeerStatus],
    pub(super) observations: Vec<&'a Observation>,
    pub(super) unreachable: Vec<&'a PeerStatus>,
    pub(super) primaries: PrimaryComponents,
    /// The members' own diagnoses, once there are any.
    pub(super) member_diagnoses: Vec<MemberDiagnosis>,
    /// The same seqno is other data on another member, once that is found.
    pub(super) has_diverged: bool,
}

/// What a member's `mariadbd` is at.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ServerState {
    /// It does not run.
    Down,
    /// It only finds its position.
    RecoveringPosition,
    /// It runs and has not opened SQL.
    Starting,
    /// The same, and it will stay so.
    StuckAtStartup,
    /// The same, and a state transfer script runs.
    ReceivingState,
    /// SQL answers: in a primary component.
    Primary,
    /// SQL answers: in a component without quorum.
    NonPrimary,
    /// SQL answers: in no component.
    Disconnected,
    /// SQL answers: voted out.
    Inconsistent,
    /// SQL answers, and there is no Galera.
    WsrepDisabled,
    /// It takes connections, and tells nothing of Galera.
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

    /// How many members there should be.
    pub(super) fn expected_member_count(&self) -> usize {
        self.cluster.members.len()
    }

    /// Whether every expected member is seen.
    pub(super) fn is_every_member_reachable(&self) -> bool {
        self.observations.len() == self.expected_member_count()
    }

    /// The primary component, where there is exactly one.
    pub(super) fn primary_component(&self) -> Option<&PrimaryComponent> {
        match &self.primaries {
            PrimaryComponents::One(primary) => Some(primary),
            PrimaryComponents::None | PrimaryComponents::Split(_) => None,
        }
    }

    /// Whether Galera counts a member that has ended: one without a last word is given up only after
    /// `evs.inactive_timeout` (Q15).
    pub(super) fn primary_counts_stopped_member(&self) -> bool {
        let stopped = self.observations.iter().filter(|o| o.process.is_none()).count();
        let size = |primary: &PrimaryComponent| usize::try_from(primary.data_member_count).unwrap_or(usize::MAX);
        self.primary_component()
            .is_some_and(|primary| size(primary).saturating_add(stopped) > self.expected_member_count())
    }

    /// Whether nobody who is seen is primary.
    pub(super) fn has_no_primary(&self) -> bool {
        self.primaries == PrimaryComponents::None
    }

    /// Galera's status of those in the primary component.
    pub(super) fn primary_members(&self) -> impl Iterator<Item = (&'a Observation, &'a WsrepStatus)> {
        self.observations.iter().filter_map(|o| Some((*o, o.wsrep.as_ref().filter(|w| w.is_primary())?)))
    }

    /// That the members of the primary component do not describe the same view of it, and how: they were seen at
    /// different moments, between which it changed.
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

    /// The names of those seen for which this holds.
    pub(super) fn member_names_where(&self, predicate: impl Fn(&Observation) -> bool) -> Vec<String> {
        self.observations.iter().filter(|o| predicate(o)).map(|o| o.member.name.clone()).collect()
    }

    /// The names of those that have one of these codes.
    pub(super) fn member_names_with_code(&self, predicate: impl Fn(MemberCode) -> bool) -> Vec<String> {
        self.member_diagnoses.iter().filter(|m| predicate(m.code)).map(|m| m.name.clone()).collect()
    }

    /// The members that are not well. One that is reached by others only, and said so to them, is well.
    pub(super) fn unhealthy_members(&self) -> impl Iterator<Item = &MemberDiagnosis> {
        let relayed = |v: &PeerStatus| v.relayed_by.is_some();
        self.member_diagnoses.iter().zip(self.peers).filter_map(move |(m, peer)| {
            let healthy =
                m.code == MemberCode::MemberOk || (m.code == MemberCode::ObserverPartitioned && relayed(peer));
            (!healthy).then_some(m)
        })
    }

    /// The names of those that are not seen.
    pub(super) fn unreachable_names(&self) -> Vec<String> {
        self.unreachable.iter().map(|v| v.member.name.clone()).collect()
    }

    /// Who is not seen, and why.
    pub(super) fn unreachable_evidence(&self) -> Vec<ClusterEvidence> {
        let to_evidence = |v: &&PeerStatus| {
            ClusterEvidence::UnreachableMember(v.member.name.clone(), v.unreachable_reason().unwrap_or_default())
        };
        self.unreachable.iter().map(to_evidence).collect()
    }

    /// Where everybody who is seen stands.
    pub(super) fn position_evidence(&self) -> Vec<ClusterEvidence> {
        self.observations
            .iter()
            .map(|o| ClusterEvidence::MemberPosition(o.member.name.clone(), o.position_status.clone()))
            .collect()
    }

    /// What the members who are seen say of one who is not: who reaches it, and who does not (S5).
    pub(super) fn reachability_from_peers(&self, name: &str) -> (Vec<String>, Vec<String>) {
        let (mut reachable_from, mut unreachable_from) = (Vec::new(), Vec::new());
        for observer in &self.observations {
            for ports in observer.peer_ports.iter().filter(|p| p.name == name) {
                let open = ports.agent == PortProbe::Open || ports.galera == PortProbe::Open;
                if open { &mut reachable_from } else { &mut unreachable_from }.push(observer.member.name.clone());
            }
        }
        (reachable_from, unreachable_from)
    }

    /// Whether the primary component counts a member that is not reachable: by its address, or because the
    /// count leaves no other possibility.
    pub(super) fn is_in_primary_component(&self, peer: &PeerStatus) -> bool {
        let Some(primary) = self.primary_component() else { return false };
        let listed = self.primary_members().any(|(_, wsrep)| {
            let hosts = wsrep.incoming_addresses.split(',').filter_map(|a| Some(a.trim().rsplit_once(':')?.0));
            hosts.into_iter().any(|host| host.trim_matches(['[', ']']) == peer.member.address)
        });
        let counted = usize::try_from(primary.data_member_count).unwrap_or_default();
        // One that gives no answer about Galera may be counted as well.
        let without_status = self.observations.iter().filter(|o| server_state(o) == ServerState::NoWsrepStatus).count();
        listed || counted >= primary.members.len() + without_status + self.unreachable.len()
    }

    /// The links between members who are seen and whose `mariadbd` runs that do not let anything through.
    pub(super) fn broken_links(&self) -> Vec<BrokenPeerLink> {
        let find_running = |name: &str| {
            let member = self.observations.iter().find(|o| o.member.name == name && o.process.is_some());
            member.filter(|o| o.listening_ports.galera || o.wsrep.is_some())
        };
        // One that was evicted or voted out closes its port, and refuses: that is no cut.
        let has_left =
            |o: &Observation| matches!(server_state(o), ServerState::Disconnected | ServerState::Inconsistent);
        // Who has just begun opens it in a moment, and others may have knocked before.
        let just_started = |o: &Observation| o.process_uptime_secs.is_some_and(|seconds| seconds < 15);
        let is_link_down = |p: &&PeerPortProbes| match p.galera {
            PortProbe::Open => false,
            PortProbe::NoResponse => find_running(&p.name).is_some(),
            PortProbe::Refused => find_running(&p.name).is_some_and(|o| !has_left(o) && !just_started(o)),
        };
        let links = self.observations.iter().flat_map(|o| {
            let peers = o.peer_ports.iter().filter(is_link_down);
            peers.map(|p| BrokenPeerLink { from: o.member.name.clone(), to: p.name.clone() })
        });
        links.collect()
    }

    /// How sure a verdict is that rests on whoever is seen.
    pub(super) fn confidence(&self) -> DiagnosisConfidence {
        match (&self.primaries, self.is_every_member_reachable()) {
            (_, true) | (PrimaryComponents::Split(_), _) => DiagnosisConfidence::Certain,
            (PrimaryComponents::One(primary), _) if primary.members.len() > 1 => DiagnosisConfidence::Certain,
            (PrimaryComponents::One(_), _) => DiagnosisConfidence::Unconfirmed,
            (PrimaryComponents::None, _) => DiagnosisConfidence::Unknown,
        }
    }
}

/// What this member's `mariadbd` is at. A port or a socket file proves nothing (K4): an answer does.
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

/// 4567 without 3306 (K5), for longer than anything that ends by itself. Where the age is not known,
/// Galera's last word in the log decides.
fn is_stuck_at_startup(observation: &Observation) -> bool {
    let last = last_component(&observation.log_findings);
    let old = match server_uptime_secs(observation) {
        Some(seconds) => seconds >= STUCK_AT_STARTUP_SECS,
        None => last.is_some(),
    };
    observation.listening_ports.galera
        && !observation.listening_ports.sql
        && old
        && !last.is_some_and(|(primary, _)| primary)
}

/// For how many seconds `mariadbd` has run, as far as anybody knows.
pub(super) fn server_uptime_secs(observation: &Observation) -> Option<u64> {
    let supervisor = observation.supervisor.status();
    observation.process_uptime_secs.or_else(|| Some(supervisor?.child.as_ref()?.uptime_secs)).or_else(|| {
        let starting = supervisor.filter(|s| s.phase == SupervisorPhase::Starting)?;
        Some(starting.phase_elapsed_secs)
    })
}

/// How many members the component has that this member is in without quorum; none if nothing tells.
pub(super) fn non_primary_component_size(observation: &Observation) -> Option<u32> {
    match (&observation.wsrep, last_component(&observation.log_findings)) {
        (Some(wsrep), _) if wsrep.cluster_status == WsrepClusterStatus::NonPrimary => Some(wsrep.data_member_count()),
        (None, Some((false, members))) => members,
        _ => None,
    }
}

/// Whether Galera lets this member's clients through, as far as Galera is concerned.
pub(super) fn accepts_clients(wsrep: &WsrepStatus) -> bool {
    wsrep.is_synced() && !wsrep.read_only && !wsrep.reject_queries && wsrep.wsrep_on
}

/// What is wrong with this member's disk, if it halts the member, and perhaps all others with it.
pub(super) fn datadir_fault(observation: &Observation) -> Option<DiskFault> {
    /// Less is as good as nothing: Galera's next cache page does not fit.
    const MIN_FREE_BYTES: u64 = 32 * 1024 * 1024;
    let full = observation.host.free_bytes.filter(|free| *free < MIN_FREE_BYTES);
    observation
        .host
        .datadir_write_error
        .clone()
        .map(DiskFault::DatadirNotWritable)
        .or_else(|| full.map(DiskFault::DatadirFull))
}

/// What is wrong with the directories that a member needs besides its data: Galera goes on without them.
pub(super) fn ephemeral_disk_fault(observation: &Observation) -> Option<DiskFault> {
    let tmp = observation.host.tmpdir_write_error.clone().map(DiskFault::TmpDirNotWritable);
    tmp.or_else(|| observation.host.logdir_write_error.clone().map(DiskFault::LogDirNotWritable))
}

/// How many milliseconds a small write and its sync took on this member's disk, if that is slow: each transaction
/// waits for as much when it is made durable.
pub(super) fn slow_disk_write_ms(observation: &Observation) -> Option<u64> {
    const SLOW_WRITE_MS: u64 = 1000;
    observation.host.write_latency_ms.filter(|latency_ms| *latency_ms >= SLOW_WRITE_MS)
}

/// The UUID by which the group knows this member.
pub(super) fn gcomm_uuid(observation: &Observation) -> Option<Uuid> {
    observation
        .wsrep
        .as_ref()
        .and_then(|w| w.gcomm_uuid)
        .or_else(|| Some(observation.disk.saved_view.content()?.my_uuid))
}

/// The line of the error log that proves this, where there is one.
pub(super) fn find_log_line(observation: &Observation, kind: LogMarkerKind) -> Option<&str> {
    observation.log_findings.iter().find(|e| e.kind == kind).map(|e| e.last_line.as_str())
}
