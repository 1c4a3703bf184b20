//! Test fixtures: observations of members in typical states, and builder methods that modify them.
#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

use galera::fixtures::synced_wsrep_status;
use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::log_markers::log_markers_of_last_run;
use galera::position::Position;
use galera::release_series::ReleaseSeries;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};

use crate::rules::eviction::ViewMembership;
use crate::state::{AppliedBeforeViewCheckpoint, KnownMember, MemberState, MemberStateFields, PendingEpoch};
use crate::types::auto_recovery_property::AutoRecovery;
use crate::types::cluster_topology::{ClusterTopology, Member};
use crate::types::consistency::{Difference, DifferenceKind};
use crate::types::datadir::{DatadirState, FileState};
use crate::types::epoch::{Epoch, EpochHistory, RestoreRecord};
use crate::types::fence::Fence;
use crate::types::maintenance::{
    LocalMaintenanceRecords, MaintenanceModeState, MaintenanceRecord, MaintenanceScope, OverrideAndCooldownStatus,
    UnfinishedOperation,
};
use crate::types::observation::{
    MemberIdentity, Monitoring, Observation, PeerPortProbes, PeerStatus, PollResult, PortProbe, SqlProbe,
    SupervisorPhase, SupervisorPollResult, SupervisorStatus,
};
use crate::types::position_status::{PositionSource, PositionStatus, UnknownPositionReason};
use crate::types::server_process::ServerProcess;
use crate::types::writer::{Candidacy, ProxyContact, ReadOnlyMode, ViewNode, WriterPhase, WriterStatus};

/// The default state UUID of all test fixtures.
pub const STATE_UUID: Uuid = Uuid::from_u128(0x746e46f38f7611e79c1ca220eabab4ba);
/// The operation ID of the fence that [`Observation::fenced`] sets.
pub const OPERATION_ID: Uuid = Uuid::from_u128(7);

pub fn cluster_of_size(members: u32) -> ClusterTopology {
    ClusterTopology {
        name: "galera".into(),
        deployment: "db".into(),
        members: (0..members).map(member).collect(),
        arbitrators: Vec::new(),
    }
}

/// Returns the member `mysql/<index>`. `mysql/0` is BOSH's bootstrap instance.
pub fn member(index: u32) -> Member {
    Member {
        name: format!("mysql/{index}"),
        id: format!("id-{index}"),
        index,
        az: None,
        address: format!("10.0.0.{index}"),
        bootstrap: index == 0,
    }
}

pub fn known_members(indexes: &[u32]) -> Vec<KnownMember> {
    indexes.iter().map(|index| KnownMember::from(&member(*index))).collect()
}

/// Returns the position with this seqno and the default state UUID.
pub fn position_at(seqno: u64) -> Position {
    Position::new(STATE_UUID, seqno).unwrap()
}

/// Returns an observation of a member of a three-member cluster whose `mariadbd` is down at `seqno` and whose
/// supervisor is waiting.
pub fn down_member(index: u32, seqno: u64) -> Observation {
    let position_status = PositionStatus::Known { position: position_at(seqno), source: PositionSource::WsrepRecover };
    Observation {
        member: MemberIdentity {
            name: format!("mysql/{index}"),
            id: format!("id-{index}"),
            az: None,
            cluster_name: "galera".into(),
            expected_members: cluster_of_size(3).members.into_iter().map(|m| m.name).collect(),
            version: "0.9.0".into(),
            boot_id: "b".into(),
            auto_recovery: Some(AutoRecovery::Provable),
            mariadb_series: Some(ReleaseSeries::V10_11),
        },
        supervisor: SupervisorPollResult::Present(Box::new(SupervisorStatus {
            phase: SupervisorPhase::Waiting,
            phase_elapsed_secs: 60,
            detail: "waits".into(),
            offline_position: position_status.clone(),
            fence: None,
            last_outcome: None,
            join_refusal: None,
            child: None,
            view_age_secs: None,
            pending_post_sync: None,
            maintenance_gate: OverrideAndCooldownStatus::default(),
            position_regression: None,
            tables_without_files: Vec::new(),
            position_recovery_failures: 0,
            position_recovery_progress: 0,
            rollback_rows: None,
        })),
        process: None,
        process_uptime_secs: None,
        sql: SqlProbe::Closed { reason: "down".into() },
        write_stall: None,
        writer: None,
        missing_tables: Vec::new(),
        wsrep: None,
        disk: DatadirState {
            read_error: None,
            initialized: true,
            has_user_databases: true,
            grastate: FileState::Present(Grastate {
                version: "2.1".into(),
                uuid: STATE_UUID,
                seqno: -1,
                safe_to_bootstrap: false,
            }),
            saved_view: FileState::Absent,
            gcache_state_uuid: Some(STATE_UUID),
            failed_seqnos: Vec::new(),
        },
        arbitrators: Vec::new(),
        member_state: state_with_epochs(&[(1, 0)]),
        maintenance: LocalMaintenanceRecords::default(),
        being_deleted: false,
        out_of_rotation: false,
        consistency: Default::default(),
        position_status,
        applied_all_delivered: false,
        monitoring: Monitoring::default(),
    }
}

/// Like [`down_member`], for a cluster of size `members`.
pub fn down_member_in_cluster(members: u32, index: u32, seqno: u64) -> Observation {
    let mut o = down_member(index, seqno);
    o.member.expected_members = cluster_of_size(members).members.into_iter().map(|m| m.name).collect();
    o
}

/// Returns the state of a member that was last in the newest of the given epochs, each written as (ID, start seqno).
pub fn state_with_epochs(epoch_specs: &[(u128, u64)]) -> MemberState {
    let epochs = epoch_history(epoch_specs);
    MemberStateFields::default()
        .with(|s| {
            s.data.epoch_id = epochs.latest().map(|i| i.id);
            s.epoch_history = epochs;
        })
        .into()
}

/// Returns the latest epoch of `history` as a pending epoch.
pub fn pending_epoch(history: &EpochHistory) -> PendingEpoch {
    PendingEpoch { epoch: history.latest().cloned().unwrap(), torn_data_accepted: false }
}

pub fn restore_record(backup_name: &str, discarded_positions: &[Position]) -> RestoreRecord {
    RestoreRecord {
        backup_name: backup_name.into(),
        discarded_positions: discarded_positions.to_vec(),
        member_with_discarded_data: None,
    }
}

/// Builds an epoch history from (ID, start seqno) pairs, oldest first.
pub fn epoch_history(epoch_specs: &[(u128, u64)]) -> EpochHistory {
    epoch_specs.iter().zip(1..).fold(EpochHistory::default(), |epochs, ((id, start_seqno), number)| {
        epochs.with_epoch(Epoch {
            number,
            id: Uuid::from_u128(*id),
            state_uuid: STATE_UUID,
            start_seqno: *start_seqno,
            bootstrapped_member: "mysql/0".into(),
            created_at: String::new(),
            proof: String::new(),
            excluded: Vec::new(),
            group_name: None,
            restore: None,
            failed_ddl_seqno: None,
        })
    })
}

pub fn empty_member(index: u32) -> Observation {
    let mut o = down_member(index, 0);
    o.position_status = PositionStatus::Empty;
    o.member_state = MemberState::default();
    o.disk = DatadirState {
        read_error: None,
        initialized: true,
        has_user_databases: false,
        grastate: FileState::Absent,
        saved_view: FileState::Absent,
        gcache_state_uuid: None,
        failed_seqnos: Vec::new(),
    };
    o
}

/// Returns an observation of a Synced member in a primary component that consists of `members`.
pub fn primary_member(index: u32, seqno: u64, members: &[u32]) -> Observation {
    let mut o = running(index, seqno);
    let mut wsrep = synced_wsrep_status(&STATE_UUID.to_string(), seqno);
    wsrep.cluster_size = u32::try_from(members.len()).unwrap();
    wsrep.gcomm_uuid = Some(gcomm_uuid(index));
    wsrep.incoming_addresses = members.iter().map(|m| format!("10.0.0.{m}:3306")).collect::<Vec<_>>().join(",");
    o.wsrep = Some(wsrep);
    o = o.with_member_state(state_with_epochs(&[(1, 0)]));
    o.sql = SqlProbe::Open { latency_ms: 1 };
    o.position_status = PositionStatus::Known { position: position_at(seqno), source: PositionSource::LiveSql };
    o
}

/// Like [`primary_member`], for a donor whose SST script exited while it had no quorum.
pub fn donor_without_transfer(index: u32, seqno: u64, members: &[u32]) -> Observation {
    primary_member(index, seqno, members)
        .with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor)
        .with_wsrep(|w| (w.ready, w.desync_count) = (false, 1))
}

/// Returns an observation of a member whose `mariadbd` is starting and does not accept SQL connections yet.
pub fn running(index: u32, seqno: u64) -> Observation {
    let mut o = down_member(index, seqno);
    o.process = Some(ServerProcess {
        pid: 9,
        start_ticks: 1,
        has_new_cluster_flag: false,
        is_offline_run: false,
        start_position: Some(position_at(seqno)),
        group_name: None,
        has_sst_script: false,
    });
    o.position_status = PositionStatus::Known { position: position_at(seqno), source: PositionSource::StartArgument };
    o.with_phase(SupervisorPhase::Starting)
}

/// Returns an observation of a starting member that is waiting for a primary component.
pub fn member_waiting_for_primary(index: u32, seqno: u64, component_size: u32) -> Observation {
    running(index, seqno).with(|o| {
        o.process_uptime_secs = Some(600);
        o.monitoring.listening_ports.galera = true;
        o.monitoring.log_findings = log_markers_of_last_run(&format!(
            "[Warning] WSREP: no nodes coming from prim view, prim not possible\n\
             [Note] WSREP: New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = {component_size}"
        ));
    })
}

/// Returns an observation of a running member that has lost quorum.
pub fn non_primary_member(index: u32, seqno: u64, component_size: u32) -> Observation {
    let o = primary_member(index, seqno, &[index])
        .with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized);
    o.with_wsrep(|w| w.cluster_size = component_size)
}

/// Returns the gcomm UUID of `mysql/<index>`. The values are far enough apart to stay distinct when Galera changes a
/// member's UUID on reconnecting.
pub fn gcomm_uuid(index: u32) -> Uuid {
    Uuid::from_u128(u128::from(16 * (index + 1)) << 96 | 0x8000 << 48 | 1)
}

/// Returns the `gvwstate.dat` of member `own_index` for view number `seq` with the given members.
pub fn saved_view(own_index: u32, seq: u32, members: &[u32]) -> FileState<SavedView> {
    FileState::Present(SavedView {
        my_uuid: gcomm_uuid(own_index),
        seq,
        representative: gcomm_uuid(0),
        members: members.iter().copied().map(gcomm_uuid).collect(),
        bootstrap: false,
    })
}

/// Returns the status of a Synced member in view number `seq` with the given members.
pub fn view_membership(index: u32, seq: u32, members: &[u32]) -> ViewMembership {
    let wsrep = WsrepStatus { cluster_weight: None, ..primary_member(index, 1, members).wsrep.unwrap() };
    ViewMembership { wsrep, view: saved_view(index, seq, members).content().unwrap().clone() }
}

pub fn maintenance_on_record(scope: MaintenanceScope, revision: u64) -> MaintenanceRecord {
    let switch =
        MaintenanceModeState::On { owner: "alice".into(), reason: "a new switch".into(), since: 1000, until: 8200 };
    MaintenanceRecord { revision, setting: switch, scope, unfinished: Vec::new() }
}

pub fn maintenance_off_record(scope: MaintenanceScope, revision: u64) -> MaintenanceRecord {
    MaintenanceRecord {
        revision,
        setting: MaintenanceModeState::Off { ended_by: "alice".into(), ended_at: 2000 },
        scope,
        unfinished: Vec::new(),
    }
}

/// Builder methods for test observations.
impl Observation {
    pub fn with(mut self, change: impl FnOnce(&mut Observation)) -> Observation {
        change(&mut self);
        self
    }

    /// Records a difference in which this member is outside the majority.
    pub fn differing(mut self) -> Observation {
        self.consistency.differences.push(Difference {
            kind: DifferenceKind::Rows,
            object: "table shop.orders".into(),
            detail: "id 1 to 2".into(),
            groups: vec![vec!["a".into(), "b".into()], vec![self.member.name.clone()]],
            column_groups: Vec::new(),
            reference: None,
            detected_at: galera::timestamp::Timestamp(0),
        });
        self
    }

    pub fn with_mariadb_11_8(self) -> Observation {
        self.with(|o| o.member.mariadb_series = Some(ReleaseSeries::V11_8))
    }

    pub fn with_maintenance_records(self, records: &[MaintenanceRecord]) -> Observation {
        self.with(|o| {
            o.maintenance =
                LocalMaintenanceRecords { records: records.to_vec().into(), read_error: None, read_at_unix_secs: 2000 }
        })
    }

    /// Puts the whole cluster in maintenance mode.
    pub fn in_maintenance(self) -> Observation {
        self.with_maintenance_records(&[maintenance_on_record(MaintenanceScope::Cluster, 1)])
    }

    /// Sets the supervisor's maintenance override and remaining cooldown polls.
    pub fn with_maintenance_override_and_cooldown(
        mut self,
        override_owner: Option<&str>,
        polls_left: u8,
    ) -> Observation {
        if let SupervisorPollResult::Present(supervisor) = &mut self.supervisor {
            supervisor.maintenance_gate = OverrideAndCooldownStatus {
                override_owner: override_owner.map(str::to_owned),
                cooldown_polls_left: polls_left,
            };
        }
        self
    }

    pub fn with_wsrep(mut self, change: impl FnOnce(&mut WsrepStatus)) -> Observation {
        change(self.wsrep.as_mut().unwrap());
        self
    }

    /// Sets the cluster size in the member's configuration.
    pub fn with_configured_cluster_size(self, members: u32) -> Observation {
        self.with(|o| {
            o.member.expected_members = cluster_of_size(members).members.into_iter().map(|m| m.name).collect()
        })
    }

    /// Records `probe` as the result of connecting to the agent port and the Galera port of each of `peers`.
    pub fn with_peer_probes(self, peers: &[u32], probe: PortProbe) -> Observation {
        let probes = |index: &u32| PeerPortProbes { name: format!("mysql/{index}"), agent: probe, galera: probe };
        self.with(|o| o.monitoring.peer_ports.extend(peers.iter().map(probes)))
    }

    /// Marks the member as shut down cleanly, with `safe_to_bootstrap: 0`.
    pub fn stopped_cleanly(self) -> Observation {
        self.safe_to_bootstrap().with(|o| {
            if let FileState::Present(grastate) = &mut o.disk.grastate {
                grastate.safe_to_bootstrap = false;
            }
        })
    }

    pub fn with_phase(mut self, phase: SupervisorPhase) -> Observation {
        if let SupervisorPollResult::Present(supervisor) = &mut self.supervisor {
            supervisor.phase = phase;
        }
        self
    }

    pub fn fenced(self) -> Observation {
        let fence = Fence {
            operation_id: OPERATION_ID,
            owner: "bootstrap errand on mysql/0".into(),
            is_coordinator: true,
            reason: "recovery".into(),
            ttl_secs: 60,
            bootstrap_consumed: false,
            start_allowed: false,
        };
        self.with_fence(fence, SupervisorPhase::Fenced)
    }

    pub fn with_fence(mut self, fence: Fence, phase: SupervisorPhase) -> Observation {
        if let SupervisorPollResult::Present(supervisor) = &mut self.supervisor {
            supervisor.phase = phase;
            supervisor.fence = Some(fence);
        }
        self
    }

    pub fn set_fence_operation_id(&mut self, operation_id: Uuid) {
        if let SupervisorPollResult::Present(supervisor) = &mut self.supervisor
            && let Some(fence) = &mut supervisor.fence
        {
            fence.operation_id = operation_id;
        }
    }

    pub fn with_view_age(mut self, seconds: u64) -> Observation {
        if let SupervisorPollResult::Present(supervisor) = &mut self.supervisor {
            supervisor.view_age_secs = Some(seconds);
        }
        self
    }

    pub fn fenced_while_serving(self) -> Observation {
        self.fenced().with_phase(SupervisorPhase::Serving)
    }

    /// Marks position recovery as having failed `failures` times.
    pub fn with_position_recovery_failures(self, failures: u32) -> Observation {
        self.with_unknown_position(UnknownPositionReason::RecoveryFailed).with(|o| {
            if let SupervisorPollResult::Present(supervisor) = &mut o.supervisor {
                supervisor.position_recovery_failures = failures;
            }
        })
    }

    pub fn without_supervisor(mut self) -> Observation {
        self.supervisor = SupervisorPollResult::Absent { reason: "not there".into() };
        self
    }

    /// Turns the member's position into an upper bound, as after a crash during DDL.
    pub fn with_upper_bound_only(mut self) -> Observation {
        let upper_bound = self.position_status.position();
        self.position_status = PositionStatus::Unknown {
            reason: UnknownPositionReason::NoPosition,
            detail: "a crash in a DDL".into(),
            upper_bound,
        };
        self
    }

    pub fn with_unknown_position(mut self, reason: UnknownPositionReason) -> Observation {
        self.position_status = PositionStatus::unknown(reason, "no idea");
        self
    }

    pub fn with_saved_view(mut self, view: FileState<SavedView>) -> Observation {
        self.disk.saved_view = view;
        self
    }

    pub fn safe_to_bootstrap(mut self) -> Observation {
        let position = self.position_status.position().unwrap();
        self.position_status = PositionStatus::Known { position, source: PositionSource::CleanShutdown };
        let seqno = i64::try_from(position.seqno()).unwrap();
        self.member_state.last_view.last_to_leave_position = Some(position);
        self.disk.grastate =
            FileState::Present(Grastate { version: "2.1".into(), uuid: STATE_UUID, seqno, safe_to_bootstrap: true });
        self
    }

    pub fn with_state_uuid(mut self, state_uuid: u128) -> Observation {
        let seqno = self.position_status.position().unwrap().seqno();
        let position = Position::new(Uuid::from_u128(state_uuid), seqno).unwrap();
        self.position_status = PositionStatus::Known { position, source: PositionSource::WsrepRecover };
        self
    }

    pub fn with_wsrep_state(mut self, cluster_status: WsrepClusterStatus, local_state: WsrepLocalState) -> Observation {
        if let Some(wsrep) = &mut self.wsrep {
            wsrep.cluster_status = cluster_status;
            wsrep.local_state = local_state;
            wsrep.ready = cluster_status == WsrepClusterStatus::Primary;
            wsrep.local_state_comment = format!("{local_state:?}");
        }
        self
    }

    /// Records that the member has applied all commits from before its saved view.
    pub fn caught_up_with_view(mut self) -> Observation {
        let view = self.disk.saved_view.content().unwrap().id();
        self.member_state.last_view.apply_checkpoint =
            self.position_status.position().map(|position| AppliedBeforeViewCheckpoint { view, position });
        self
    }

    /// Sets the member state. A running member's current gcomm UUID is recorded too, as after a regular join.
    pub fn with_member_state(mut self, member_state: MemberState) -> Observation {
        self.member_state = member_state;
        self.member_state.origin.recorded_gcomm_uuid = self.wsrep.as_ref().and_then(|w| w.gcomm_uuid);
        self
    }

    /// Makes the member's current component unrecorded, as after a manual bootstrap.
    pub fn in_unrecorded_component(self) -> Observation {
        self.with(|o| o.member_state.origin.recorded_gcomm_uuid = None)
    }

    /// Marks the member as having applied every write set that its group had delivered at the time of the poll.
    pub fn with_all_applied(self) -> Observation {
        self.with(|o| o.applied_all_delivered = true)
    }
}

/// Wraps `observation` in the result of a successful poll.
pub fn reachable(observation: Observation) -> PeerStatus {
    let index = observation.member.name.trim_start_matches("mysql/").parse().unwrap();
    PeerStatus {
        member: member(index),
        poll_result: PollResult::Ok(Arc::new(observation)),
        galera_port: None,
        relayed_by: None,
    }
}

/// Returns a peer that is not directly reachable and whose observation was relayed by member `relay_index`.
pub fn relayed_peer(observation: Observation, relay_index: u32) -> PeerStatus {
    PeerStatus {
        relayed_by: Some(member(relay_index).name),
        galera_port: Some(PortProbe::NoResponse),
        ..reachable(observation)
    }
}

/// Returns a peer whose agent port and Galera port both time out.
pub fn unreachable_peer(index: u32) -> PeerStatus {
    PeerStatus {
        member: member(index),
        poll_result: PollResult::NoResponse("timed out".into()),
        galera_port: Some(PortProbe::NoResponse),
        relayed_by: None,
    }
}

/// Returns a peer whose VM is up but refuses connections to the agent port and the Galera port.
pub fn refusing_peer(index: u32) -> PeerStatus {
    PeerStatus {
        poll_result: PollResult::ConnectionRefused,
        galera_port: Some(PortProbe::Refused),
        ..unreachable_peer(index)
    }
}

/// Returns the instant `secs` seconds after a fixed start time shared by all tests.
pub fn instant_at_secs(secs: impl Into<f64>) -> Instant {
    static TEST_START: LazyLock<Instant> = LazyLock::new(Instant::now);
    *TEST_START + Duration::from_secs_f64(secs.into())
}

pub fn member_maintenance_scope(n: u32) -> MaintenanceScope {
    MaintenanceScope::Member(format!("mysql/{n}"))
}

pub fn with_maintenance_read_error(o: Observation) -> Observation {
    o.with(|o| o.maintenance.read_error = Some("torn".into()))
}

pub fn forced_maintenance_record(revision: u64) -> MaintenanceRecord {
    let unfinished = vec![UnfinishedOperation { member: "mysql/2".into(), description: "joining".into() }];
    MaintenanceRecord { unfinished, ..maintenance_on_record(MaintenanceScope::Cluster, revision) }
}

pub fn primary_of_three(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1, 2])
}

pub fn view_node(index: u32) -> ViewNode {
    ViewNode { name: member(index).name, uuid: gcomm_uuid(index).to_string() }
}

/// Returns the status of a healthy member that names `writer` as the holder of term 7. The member is open if that is
/// itself.
pub fn writer_status(index: u32, writer: Option<u32>) -> WriterStatus {
    WriterStatus {
        member: member(index).name,
        phase: if writer == Some(index) { WriterPhase::Open } else { WriterPhase::Closed },
        term: Some(7),
        holder: writer.map(|writer| member(writer).name),
        candidacy: Some(Candidacy::BEST),
        proxy_contact: ProxyContact::Lasting,
        awaited_rows: 0,
        is_ending_sessions: false,
        read_only: ReadOnlyMode::Off,
        successor: None,
    }
}

/// Returns a stopped member at `seqno` that Galera has removed over the failed DDL statement at `ddl_seqno`.
pub fn removed_over_ddl(index: u32, ddl_seqno: u64, seqno: u64) -> Observation {
    down_member(index, seqno).with(|o| {
        o.member_state.mark_ddl_failed(crate::state::FailedDdl { seqno: ddl_seqno, error: None });
        o.position_status =
            PositionStatus::unknown(UnknownPositionReason::Inconsistent, "").with_upper_bound(Some(position_at(seqno)));
    })
}

/// Returns a difference in the columns of `shop.orders` between these groups of members.
pub fn column_difference(groups: &[&[u32]], reference: Option<u32>) -> Difference {
    let name = |index: &u32| format!("mysql/{index}");
    let groups: Vec<Vec<String>> = groups.iter().map(|group| group.iter().map(name).collect()).collect();
    Difference {
        kind: DifferenceKind::Definition,
        object: "table shop.orders".into(),
        detail: "other columns".into(),
        column_groups: groups.clone(),
        groups,
        reference: reference.as_ref().map(name),
        detected_at: galera::timestamp::Timestamp(0),
    }
}

/// Returns three Synced members that all know of `difference`.
pub fn members_with_difference(writer: u32, difference: &Difference) -> [Observation; 3] {
    [0, 1, 2].map(|index| {
        primary_of_three(index).with(|o| {
            o.writer = Some(writer_status(index, Some(writer)));
            o.consistency.differences = vec![difference.clone()];
        })
    })
}
