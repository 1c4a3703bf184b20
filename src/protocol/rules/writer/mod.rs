//! Decides whether this member may write.
//!
//! Galera replicates changed rows, not locks, so locks and isolation levels hold only while one server accepts writes.
//! The invariant is: **of the servers that can commit, at most one is open**. It follows from three orders of steps:
//!
//! 1. A server starts closed. Its agent opens it only after it has set the *writer marker*, a local file, and then
//!    increased the term in the replicated [`WriterRecord`](crate::types::writer::WriterRecord) with a compare-and-set.
//!    It removes the marker only after it has closed the server.
//! 2. An agent attempts that compare-and-set only if, after the last claim, the holder had no marker or was outside the
//!    primary component. Galera's certification lets one claim per term succeed.
//! 3. A server that loses quorum waits for its marker to be removed before it processes the next view, and is killed
//!    if the marker stays. The mariadb job's `bin/on-view-change` does this, so it does not depend on the agent.
//!
//! No step depends on a clock. Only reads do: a partitioned writer cannot commit, but answers until its lease ends, and its
//! successor first waits for [`WriterFacts::lost_writer_delay`]. The other delays decide which member claims first.

pub mod candidacy;
pub mod election;
pub mod grace;
pub mod handover;
#[cfg(test)]
mod tests;

use std::time::Duration;

use crate::timers::{CLAIM_DELAY_PER_RANK, PROXY_CONTACT_DELAY};
use crate::types::stall::WriterFault;
use crate::types::writer::{Candidacy, ProxyContact, WriterPhase, WriterStatus, WriterView};

/// Why a writer that could stay open hands over its role. If several apply, the first is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, displaydoc::Display)]
pub enum HandoverReason {
    /// the member is stopping
    Stopping,
    /// a switchover was requested
    Requested,
    /// the member fails its health check
    Unhealthy,
    /// no proxy reaches the member
    Unreached,
    /// read-only mode was requested
    ReadOnly,
}

impl HandoverReason {
    /// Returns whether clients may suffer until the role has moved.
    pub fn is_fault(self) -> bool {
        matches!(self, HandoverReason::Unhealthy | HandoverReason::Unreached)
    }
}

impl From<WriterFault> for HandoverReason {
    fn from(fault: WriterFault) -> HandoverReason {
        match fault {
            WriterFault::Unhealthy => HandoverReason::Unhealthy,
            WriterFault::Unreached => HandoverReason::Unreached,
        }
    }
}

/// What an agent knows about its member in one poll.
#[derive(Debug, Clone, Copy)]
pub struct WriterFacts<'a> {
    pub me: &'a str,
    pub has_marker: bool,
    pub is_server_open: bool,
    /// `None` if the server is outside the primary component, or rejects queries.
    pub view: Option<&'a WriterView>,
    /// The statuses of the peers that answered. They must have been requested after `view` was read.
    pub peers: &'a [WriterStatus],
    /// `None` if the member fails its health check, or [lacks commits](super::missing_commits).
    pub candidacy: Option<Candidacy>,
    pub handover_reason: Option<HandoverReason>,
    /// The reason for a handover that is a [fault](HandoverReason::is_fault), even if a request takes precedence.
    pub fault: Option<HandoverReason>,
    /// The successor that a switchover has named.
    pub requested_successor: Option<&'a str>,
    pub in_maintenance: bool,
    /// Whether the record asks for read-only mode, and it is not in force on this member.
    pub awaits_read_only: bool,
    /// Time for which [`is_vacant`] has been true.
    pub vacant_for: Duration,
    /// Time for which a holder that has left the view may still answer reads.
    pub lost_writer_delay: Duration,
    /// Whether the server of a holder that has left the view is known to have closed or exited.
    pub is_lost_holder_closed: bool,
}

/// What an agent does next.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum WriterAction {
    StayClosed,
    StayOpen,
    /// Give open transactions their grace period, and then close. Must be decided again in every poll until then.
    HandOver {
        reason: HandoverReason,
        successor: Option<String>,
    },
    /// Close at once, because the server may be open without holding the role.
    Close,
    /// Replace the record of `previous_term` with one that names this member, and open.
    Claim {
        previous_term: u64,
    },
}

/// One step of a [`WriterAction`]. The agent runs all steps on the SQL connection from which it read the facts, so none
/// can reach a restarted server. It stops at the first failure.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum WriterStep {
    /// Fail if the server lags, so that a member that can open sooner gets the role.
    CheckLag,
    SetMarker,
    CompareAndSet,
    /// Apply every earlier commit, and fail unless the record then names this server.
    ConfirmClaim,
    /// Take clients. If the confirmed record asks for read-only mode, keep refusing their writes.
    OpenServer,
    /// End all application sessions and scheduled events, wait for the commits that they have begun, and refuse further
    /// writes.
    CloseServer,
    RemoveMarker,
}

impl WriterAction {
    pub fn steps(&self) -> &'static [WriterStep] {
        use WriterStep::{CheckLag, CloseServer, CompareAndSet, ConfirmClaim, OpenServer, RemoveMarker, SetMarker};
        match self {
            WriterAction::StayClosed | WriterAction::StayOpen => &[],
            WriterAction::HandOver { .. } | WriterAction::Close => &[CloseServer, RemoveMarker],
            WriterAction::Claim { .. } => &[CheckLag, SetMarker, CompareAndSet, ConfirmClaim, OpenServer],
        }
    }
}

/// Decides whether this member opens, stays open or closes.
pub fn decide_writer_action(facts: &WriterFacts) -> WriterAction {
    let may_be_open = facts.has_marker || facts.is_server_open;
    match facts.view {
        Some(view) if facts.has_marker && facts.is_server_open && view.holder() == Some(facts.me) => {
            decide_as_writer(facts, view)
        }
        _ if may_be_open => WriterAction::Close,
        Some(view) if is_vacant(facts) && claim_delay(facts, view).is_some_and(|delay| facts.vacant_for >= delay) => {
            WriterAction::Claim { previous_term: view.term() }
        }
        _ => WriterAction::StayClosed,
    }
}

/// Returns whether no server can accept writes without a new claim.
pub fn is_vacant(facts: &WriterFacts) -> bool {
    let Some(view) = facts.view else { return false };
    let is_closed = |name: &str| match name == facts.me {
        true => !facts.has_marker && !facts.is_server_open,
        false => facts.peers.iter().any(|peer| peer.member == name && peer.phase == WriterPhase::Closed),
    };
    let is_holder_closed = match &view.record {
        Some(_) => view.holder().is_none_or(is_closed),
        // An administrator may have deleted the record, so any member could be open.
        None => view.nodes.iter().all(|node| is_closed(&node.name)),
    };
    // The record alone is enough, unless an administrator has overwritten it, for example by loading a dump.
    let is_peer_open =
        peers_in_view(facts, view).any(|peer| matches!(peer.phase, WriterPhase::Open | WriterPhase::Closing));
    is_holder_closed && !is_peer_open
}

/// A writer keeps its role unless it has a reason to leave and a successor that is better in that respect. The role
/// therefore does not move back when the old writer recovers. To become read-only, it closes and claims the role again.
///
/// A fault that would move the role does so whatever an operator has requested. The request then only chooses among the
/// members that could take over anyway.
fn decide_as_writer(facts: &WriterFacts, view: &WriterView) -> WriterAction {
    let Some(reason) = facts.handover_reason else { return WriterAction::StayOpen };
    let mut reasons = facts.fault.into_iter().chain([reason]);
    if let Some((reason, successor)) = reasons.find_map(|reason| Some((reason, choose_successor(facts, view, reason)?)))
    {
        WriterAction::HandOver { reason, successor: Some(successor) }
    } else if reason == HandoverReason::Stopping {
        WriterAction::HandOver { reason, successor: None }
    } else if facts.awaits_read_only {
        WriterAction::HandOver { reason: HandoverReason::ReadOnly, successor: None }
    } else {
        WriterAction::StayOpen
    }
}

fn choose_successor(facts: &WriterFacts, view: &WriterView, reason: HandoverReason) -> Option<String> {
    let named = if facts.handover_reason == Some(HandoverReason::Requested) { facts.requested_successor } else { None };
    let is_named = |peer: &WriterStatus| named == Some(peer.member.as_str());
    let is_successor = |peer: &&WriterStatus| match reason {
        HandoverReason::Requested if named.is_some() => {
            is_named(peer) && peer.candidacy.is_some_and(|it| !it.is_draining)
        }
        HandoverReason::Stopping | HandoverReason::Requested => can_succeed(peer, reason),
        HandoverReason::Unhealthy | HandoverReason::Unreached => !facts.in_maintenance && can_succeed(peer, reason),
        HandoverReason::ReadOnly => false,
    };
    let successors = peers_in_view(facts, view).filter(is_successor);
    successors.min_by_key(|peer| (!is_named(peer), peer.candidacy, &peer.member)).map(|peer| peer.member.clone())
}

/// Returns whether `peer` would be free of the reason for which the writer hands over.
pub fn can_succeed(peer: &WriterStatus, reason: HandoverReason) -> bool {
    let is_reached = reason != HandoverReason::Unreached || peer.proxy_contact == ProxyContact::Lasting;
    is_reached && peer.candidacy.is_some_and(|candidacy| !candidacy.is_draining && !candidacy.is_outranked)
}

/// Returns how long the role must have been vacant before this member claims it; `None` if it is not a candidate.
///
/// The successor that the holder has named goes first. Among equal candidates the last holder does, because its caches
/// are warm.
fn claim_delay(facts: &WriterFacts, view: &WriterView) -> Option<Duration> {
    view.node(facts.me)?;
    let last_holder = view.record.as_ref().map(|record| record.holder.name.as_str());
    let successor = match view.holder() {
        Some(holder) if holder == facts.me => facts.requested_successor,
        holder => {
            facts.peers.iter().find(|peer| Some(peer.member.as_str()) == holder).and_then(|p| p.successor.as_deref())
        }
    };
    if facts.candidacy?.is_outranked && successor != Some(facts.me) {
        return None;
    }
    let rank = |name: &str, candidacy| (Some(name) != successor, candidacy, Some(name) != last_holder, name.to_owned());
    let own_rank = rank(facts.me, facts.candidacy?);
    let is_better = |peer: &&WriterStatus| peer.candidacy.is_some_and(|c| rank(&peer.member, c) < own_rank);
    let rank_delay: Duration = peers_in_view(facts, view).filter(is_better).map(|_| CLAIM_DELAY_PER_RANK).sum();
    let may_holder_answer = view.lost_holder().is_some() && !facts.is_lost_holder_closed;
    Some(rank_delay + if may_holder_answer { facts.lost_writer_delay } else { Duration::ZERO })
}

fn peers_in_view<'a>(facts: &WriterFacts<'a>, view: &WriterView) -> impl Iterator<Item = &'a WriterStatus> {
    facts.peers.iter().filter(|peer| view.node(&peer.member).is_some())
}

/// Returns a member's contact with the proxies, given whether one reaches it now and for how long that has been so.
pub fn proxy_contact(is_reached: bool, unchanged_for: Duration) -> ProxyContact {
    match (is_reached, unchanged_for >= PROXY_CONTACT_DELAY) {
        (true, true) => ProxyContact::Lasting,
        (true, false) => ProxyContact::New,
        (false, false) => ProxyContact::Lost,
        (false, true) => ProxyContact::LastinglyLost,
    }
}
