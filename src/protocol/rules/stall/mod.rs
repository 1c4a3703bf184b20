//! Decides whether a member that blocks the cluster leaves it. [`tracker`] decides when to ask, and when to return.
//!
//! A member that cannot apply writes stops all others through flow control, and it cannot shut down either. It
//! therefore cuts its Galera connections (`gmcast.isolate`), which the others take for a failure. Unlike after a
//! [graceful leave](super::leave), they must be a majority of the view *including* that member.
//!
//! A writer whose [handover](super::writer::handover) after a fault is overdue leaves in the same way. A member whose
//! link flaps cuts its connections while it is outside the primary component anyway, so that it does not return at once.
//!
//! # Invariant
//!
//! **At most one member of a view is removed.** A member publishes its stall before it polls the others, keeps it
//! published until it returns, and stays if any other member of the view has published one or does not answer. Of two
//! stalled members, the one that polls later therefore sees the other's stall.
//!
//! To the bootstrap, join and writer rules a removal is a network partition, so it cannot lose a commit.

pub(crate) mod backoff;
pub(crate) mod dropouts;
pub mod obstacle;
pub mod progress;
#[cfg(test)]
mod tests;
pub mod tracker;
pub mod watchdog;

use std::time::Duration;

use galera::wsrep::WsrepStatus;

use super::health::{LOGIN_TIMEOUT, has_write_impairment};
use super::writer::can_succeed;
use crate::maintenance::ClusterMaintenance;
use crate::types::observation::{Observation, PeerStatus, PortProbe, SupervisorPhase};
use crate::types::stall::{Removal, RemovalRefused, StallCause, WriteStall};

/// What a stalled member knows about itself.
#[derive(Debug, Clone, Copy)]
pub struct StalledMember<'a> {
    pub name: &'a str,
    pub stall: &'a WriteStall,
    /// `None` if the server does not answer.
    pub wsrep: Option<&'a WsrepStatus>,
    pub is_writer: bool,
    /// Whether the member's own records put it in maintenance mode, or its peers' copies if those are unreadable.
    pub in_maintenance: bool,
}

/// Checks whether a stalled member leaves. `others` must have been polled after the stall was published.
pub fn check_removal(own: &StalledMember, others: &[PeerStatus]) -> Result<(), RemovalRefused> {
    let observed = || others.iter().filter_map(PeerStatus::observation);
    if own.in_maintenance || ClusterMaintenance::from_observations(observed()).active_for_member(own.name).is_some() {
        return Err(RemovalRefused::Maintenance);
    }
    let healthy: Vec<&WsrepStatus> = observed().filter_map(|peer| healthy_status(peer, &own.stall.cause)).collect();
    // The stalled member's own view can be outdated, because it applies view changes in order too.
    let view = healthy.first().copied().or(own.wsrep).ok_or(RemovalRefused::PeersUnhealthy)?;
    let has_one_view = healthy.iter().all(|peer| peer.is_same_view(view) != Some(false));
    match (view.data_member_count() as usize).saturating_sub(healthy.len()) {
        0 => return Err(RemovalRefused::NotBlocking),
        1 if has_one_view => {}
        _ => return Err(RemovalRefused::PeersUnhealthy),
    }
    if healthy.is_empty() || view.cluster_size < 3 || view.has_custom_weights() {
        return Err(RemovalRefused::Quorum);
    }
    if blocks_cluster(own, &healthy, others) { Ok(()) } else { Err(RemovalRefused::NotBlocking) }
}

/// Returns the status of a peer that could commit without a member that is stalled by `cause`.
fn healthy_status<'a>(peer: &'a Observation, cause: &StallCause) -> Option<&'a WsrepStatus> {
    let is_stopping = peer.supervisor.status().is_some_and(|s| s.phase == SupervisorPhase::Stopping);
    // All members store the same data, so their disks usually fill together.
    let fills_next = *cause == StallCause::DiskFull && peer.monitoring.host.is_disk_about_to_fill();
    let is_impaired = peer.write_stall.is_some() || has_write_impairment(peer) || is_stopping || fills_next;
    peer.wsrep.as_ref().filter(|wsrep| !is_impaired && wsrep.can_serve_clients() && !wsrep.is_self_isolated)
}

/// Returns whether clients wait for this member alone, or are about to.
fn blocks_cluster(own: &StalledMember, others: &[&WsrepStatus], polled: &[PeerStatus]) -> bool {
    // Work that all members do is not this member's fault until another member has finished it.
    let is_behind = own.wsrep.is_none_or(|own| others.iter().any(|peer| peer.last_committed > own.last_committed));
    let are_paused = others.iter().all(|peer| peer.flow_control_active && !peer.flow_control_requested);
    match own.stall.cause {
        StallCause::LongStatement(_) | StallCause::Flapping => false,
        StallCause::DiskFull => true,
        // If Galera hangs while it writes to its cache, it sends no flow control, and blocks the next view change.
        StallCause::DiskFault(_) => own.is_writer || is_behind,
        StallCause::Handover(fault) => {
            let mut statuses = polled.iter().filter_map(|peer| peer.observation()?.writer.as_ref());
            statuses.any(|peer| peer.holder.as_deref() == Some(own.name) && can_succeed(peer, fault.into()))
        }
        StallCause::GlobalReadLock => own.is_writer,
        StallCause::Unresponsive => {
            let is_lost_writer = own.is_writer && Duration::from_secs(own.stall.stalled_secs) >= LOGIN_TIMEOUT;
            are_paused || is_lost_writer
        }
        StallCause::Lock(_) | StallCause::RowLock | StallCause::Unknown => {
            // After a short partition, the member sends no flow control until it has applied the new view. It would
            // keep its vote and queue writes without a limit.
            let misses_view = |own: &WsrepStatus| others.iter().all(|peer| peer.cluster_conf_id > own.cluster_conf_id);
            let is_awaited =
                own.is_writer || own.wsrep.is_some_and(|own| own.flow_control_requested || misses_view(own));
            is_awaited && is_behind
        }
    }
}

/// Returns whether the removed member `name` skips its backoff, because another member has stalled or lost quorum.
pub fn is_vote_needed(name: &str, peers: &[PeerStatus]) -> bool {
    let is_stuck = |peer: &Observation| match &peer.write_stall {
        Some(stall) => stall.removal == Removal::Refused(RemovalRefused::Quorum),
        None => peer.is_non_primary(),
    };
    let others = || peers.iter().filter(|peer| peer.member.name != name).filter_map(PeerStatus::observation);
    let are_all_outside = others().next().is_some() && others().all(Observation::is_non_primary);
    are_all_outside || others().any(is_stuck)
}

/// Returns whether the removed member `name` accepts no connections from its peers. It could still rejoin, but its donor
/// would apply nothing while it tries to connect (`ist::Sender` in Galera).
pub fn is_unreachable_for_peers(name: &str, peers: &[PeerStatus]) -> bool {
    let all_probes = peers.iter().filter_map(PeerStatus::observation).flat_map(|peer| &peer.monitoring.peer_ports);
    let mut probes = all_probes.filter(|probes| probes.name == name).peekable();
    probes.peek().is_some() && probes.all(|probes| probes.galera == PortProbe::NoResponse)
}

/// Returns whether the writer must refuse application writes, because they would use up the
/// [reserve](super::disk_reserve) of a full member that cannot leave.
pub fn must_suspend_writes<'a>(stalls: impl IntoIterator<Item = &'a WriteStall>) -> bool {
    stalls.into_iter().any(|stall| {
        let stays = matches!(stall.removal, Removal::Refused(reason) if reason != RemovalRefused::NotBlocking);
        stall.cause == StallCause::DiskFull && stays
    })
}
