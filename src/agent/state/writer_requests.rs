//! What the agent's routes tell the writer thread: an operator's requests, and contact with the proxies.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use host::agent_api::routes::{DrainClientsBody, WRITER_WAIT};
use protocol::rules::writer::election::DrainRequest;
use protocol::rules::writer::proxy_contact;
use protocol::timers::DRAIN_CLIENTS_LEASE;
use protocol::types::writer::ProxyContact;

/// Time after a proxy's last request for which the proxy counts as reaching this member.
const PROXY_EXPIRY: Duration = WRITER_WAIT.saturating_mul(2);

#[derive(Debug, Default)]
pub(crate) struct WriterRequests(Mutex<RequestState>);

#[derive(Debug, Default)]
struct RequestState {
    /// Each request is a lease with the time of its last renewal, so it ends if the requester dies.
    drains: Vec<(Instant, DrainClientsBody)>,
    /// When an operator last chose this member although it differs. That is a lease too.
    confirmed_at: Option<Instant>,
    reached_at: Option<Instant>,
    /// Whether a proxy reached the member at the last poll, and since when that has been so.
    contact: Option<(bool, Instant)>,
}

impl WriterRequests {
    fn lock_and_expire(&self) -> MutexGuard<'_, RequestState> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.drains.retain(|(at, _)| at.elapsed() < DRAIN_CLIENTS_LEASE);
        state
    }

    /// Adds, renews or removes one operation's request. Returns `true` if the member starts or stops draining.
    pub(crate) fn update_drain(&self, body: DrainClientsBody) -> bool {
        let drains = &mut self.lock_and_expire().drains;
        let was_empty = drains.is_empty();
        match drains.iter_mut().find(|(_, other)| other.operation_id == body.operation_id) {
            Some(known) => *known = (Instant::now(), body),
            None => drains.push((Instant::now(), body)),
        }
        drains.retain(|(_, request)| request.draining);
        was_empty != drains.is_empty()
    }

    /// Returns the oldest request that is still active.
    pub(crate) fn drain_request(&self) -> Option<DrainRequest> {
        let (_, body) = self.lock_and_expire().drains.first()?.clone();
        Some(DrainRequest { successor: body.successor, grace: Duration::from_millis(body.grace_ms) })
    }

    pub(crate) fn confirm(&self) {
        self.lock_and_expire().confirmed_at = Some(Instant::now());
    }

    pub(crate) fn is_confirmed(&self) -> bool {
        self.lock_and_expire().confirmed_at.is_some_and(|at| at.elapsed() < DRAIN_CLIENTS_LEASE)
    }

    /// Records a request from a proxy that also reaches this member's SQL port.
    pub(crate) fn on_proxy_request(&self) {
        self.lock_and_expire().reached_at = Some(Instant::now());
    }

    /// Returns this member's contact with the proxies. Only changes between calls are noticed.
    pub(crate) fn proxy_contact(&self) -> ProxyContact {
        let mut state = self.lock_and_expire();
        let is_reached = state.reached_at.is_some_and(|at| at.elapsed() < PROXY_EXPIRY);
        state.contact.take_if(|(was_reached, _)| *was_reached != is_reached);
        let (_, since) = state.contact.get_or_insert((is_reached, Instant::now()));
        proxy_contact(is_reached, since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use galera::uuid::Uuid;

    use super::*;

    #[test]
    fn draining_lasts_until_the_last_operation_ends() {
        let (requests, first) = (WriterRequests::default(), Uuid::NIL);
        let other = "00000000-0000-0000-0000-000000000001".parse().unwrap();
        let update = |(operation_id, draining)| {
            requests.update_drain(DrainClientsBody { draining, operation_id, successor: None, grace_ms: 0 })
        };
        let updates = [(first, true), (other, true), (first, true), (other, false), (first, false)];
        assert_eq!(updates.map(update), [true, false, false, false, true]);
    }
}
