//! Proptest strategies that generate arbitrary cluster states.
#![allow(clippy::indexing_slicing)]

use galera::log_markers::log_markers_of_last_run;
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::fixtures::*;
use crate::state::{BootstrapIntent, Divergence, MemberNameAndInstanceId, MemberState, StateIntegrity};
use crate::types::maintenance::MaintenanceScope;
use crate::types::observation::{Observation, PeerStatus, PortProbe, SqlProbe, SupervisorPhase};
use crate::types::position_status::UnknownPositionReason;

pub const MAX_MEMBERS: u32 = 4;

/// Picks one of `choices`, determined by `seed`.
fn pick<T: Clone>(choices: &[T], seed: u64) -> T {
    choices[usize::try_from(seed).unwrap_or_default() % choices.len()].clone()
}

/// Picks a non-empty set of member indexes, determined by `seed`.
fn pick_members(seed: u64) -> Vec<u32> {
    let picked: Vec<u32> = (0..MAX_MEMBERS).filter(|n| seed >> n & 1 == 1).collect();
    if picked.is_empty() { vec![u32::try_from(seed >> 4).unwrap_or_default() % MAX_MEMBERS] } else { picked }
}

/// Returns a basic observation of member `n`: down, empty, primary, non-primary or waiting for a primary component.
fn base_observation(n: u32, kind: u8, seed: u64) -> Observation {
    let (seqno, group) = (5 + seed % 4, 1 + u32::try_from(seed % u64::from(MAX_MEMBERS)).unwrap_or_default());
    match kind % 11 {
        0..=3 => down_member(n, seqno),
        4 => down_member(n, seqno).safe_to_bootstrap(),
        5 => down_member(n, seqno).stopped_cleanly(),
        6 => empty_member(n),
        7 | 8 => primary_member(n, seqno, &pick_members(seed >> 8)),
        9 => non_primary_member(n, seqno, group),
        _ => member_waiting_for_primary(n, seqno, group),
    }
}

/// Changes one aspect of `observation`, selected by `kind`.
fn mutate_observation(observation: Observation, kind: u8, seed: u64) -> Observation {
    let members = pick_members(seed);
    match kind % 25 {
        0 => observation.without_supervisor(),
        1 => observation.with_upper_bound_only(),
        2 if !observation.is_inconsistent() => observation.with_unknown_position(pick(
            &[
                UnknownPositionReason::NotRecoveredYet,
                UnknownPositionReason::NoPosition,
                UnknownPositionReason::RecoveryFailed,
                UnknownPositionReason::JoinInterrupted,
                UnknownPositionReason::SstNotSynced,
            ],
            seed,
        )),
        3 if observation.position_status.position().is_some() => observation.with_state_uuid(u128::from(1 + seed % 2)),
        4 => {
            let n = u32::try_from(seed >> 8).unwrap_or_default() % MAX_MEMBERS;
            observation.with_saved_view(saved_view(n, 1 + u32::try_from(seed >> 4 & 3).unwrap_or_default(), &members))
        }
        5 if observation.disk.saved_view.content().is_some() => observation.caught_up_with_view(),
        6 => {
            let epoch_specs: Vec<(u128, u64)> = members.iter().map(|n| (u128::from(*n) + 1, seed >> n & 7)).collect();
            observation.with_member_state(state_with_epochs(&epoch_specs))
        }
        7 => observation.with(|observation| observation.member_state = MemberState::default()),
        8 => observation.in_unrecorded_component(),
        9 => observation.fenced(),
        10 => observation.with_phase(pick(
            &[
                SupervisorPhase::Preparing,
                SupervisorPhase::RecoveringPosition,
                SupervisorPhase::Fenced,
                SupervisorPhase::Serving,
                SupervisorPhase::Stopping,
            ],
            seed,
        )),
        11 => {
            let observation = observation.with_wsrep_state(
                pick(
                    &[WsrepClusterStatus::Primary, WsrepClusterStatus::NonPrimary, WsrepClusterStatus::Disconnected],
                    seed,
                ),
                pick(
                    &[
                        WsrepLocalState::Joining,
                        WsrepLocalState::Donor,
                        WsrepLocalState::Joined,
                        WsrepLocalState::Inconsistent,
                    ],
                    seed >> 4,
                ),
            );
            // Production code never trusts the position of an inconsistent server.
            if observation.is_inconsistent() {
                observation.with_unknown_position(UnknownPositionReason::Inconsistent)
            } else {
                observation
            }
        }
        12 => {
            let failed = SqlProbe::Failed { reason: "an error".into() };
            observation.with(|observation| {
                observation.sql =
                    pick(&[SqlProbe::TimedOut, SqlProbe::TooManyConnections, SqlProbe::AccessDenied, failed], seed)
            })
        }
        13 => observation.with(|observation| observation.wsrep = None),
        14 => observation.with_maintenance_records(&[pick(
            &[
                maintenance_on_record(MaintenanceScope::Cluster, 1),
                maintenance_off_record(MaintenanceScope::Cluster, 2),
            ],
            seed,
        )]),
        15 => observation.with(|observation| observation.being_deleted = true),
        16 => observation.with(|observation| {
            observation.member_state.peers.gracefully_departed = members.iter().map(|n| format!("mysql/{n}")).collect()
        }),
        17 => observation.with(|observation| {
            let member_id = MemberNameAndInstanceId {
                name: format!("mysql/{}", members[0]),
                instance_id: format!("id-{}", members[0]),
            };
            let epoch_id = Uuid::from_u128(u128::from(seed % 6));
            observation.member_state.bootstrap.intents =
                vec![BootstrapIntent { epoch_id, bootstrap_member: member_id }];
        }),
        18 => observation.with(|observation| {
            let (diverged, inconsistent) = pick(&[(true, false), (false, true), (true, true)], seed);
            observation.member_state.data.divergence = diverged.then_some(Divergence { at: None });
            observation.member_state.data.inconsistency = inconsistent.then_some(crate::state::Inconsistency::Other);
        }),
        19 => observation.with(|observation| {
            observation.monitoring.crashes.consecutive = u32::try_from(seed % 6).unwrap_or_default()
        }),
        20 => observation.with(|observation| {
            observation.member_state.integrity = StateIntegrity::Unreadable("torn".into());
        }),
        21 => observation.with_view_age(seed % 99),
        22 => observation
            .with_peer_probes(&members, pick(&[PortProbe::Open, PortProbe::Refused, PortProbe::NoResponse], seed >> 8)),
        23 => observation
            .with(|observation| observation.monitoring.log_findings = log_markers_of_last_run(pick(&LOG_LINES, seed))),
        // A VM whose jobs are still starting.
        24 if observation.wsrep.is_none() => {
            observation.with_unknown_position(UnknownPositionReason::NotRecoveredYet).without_supervisor()
        }
        _ => observation,
    }
}

const LOG_LINES: [&str; 3] = [
    "[ERROR] WSREP: Inconsistency detected: Inconsistent by consensus on 746e46f3-8f76-11e7-9c1c-a220eabab4ba:9",
    "[Note] WSREP: New COMPONENT: primary = yes, bootstrap = yes, my_idx = 0, memb_num = 1",
    "[Note] WSREP: New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 2",
];

/// Generates a poll result for member `n`: unreachable, refusing connections, or an arbitrary observation.
fn any_peer_status(n: u32) -> impl Strategy<Value = PeerStatus> {
    (0u8..10, any::<(u8, u64)>(), vec(any::<(u8, u64)>(), 0..5)).prop_map(
        move |(reachability, (kind, seed), mutations)| match reachability {
            0 => unreachable_peer(n),
            1 => refusing_peer(n),
            _ => reachable(
                mutations
                    .into_iter()
                    .fold(base_observation(n, kind, seed), |o, (kind, seed)| mutate_observation(o, kind, seed)),
            ),
        },
    )
}

pub fn any_peer_statuses() -> impl Strategy<Value = Vec<PeerStatus>> {
    (1..=MAX_MEMBERS).prop_flat_map(|count| (0..count).map(any_peer_status).collect::<Vec<_>>())
}
