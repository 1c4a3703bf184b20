//! Client draining for switchovers: proxies send no new clients to a draining member but keep existing connections.
//!
//! A drain request is a short lease kept in memory, so it expires if the requester dies.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use axum::http::HeaderMap;
use galera::uuid::Uuid;
use host::agent_api::routes::DRAIN_CLIENTS_LEASE;
use protocol::rules::switchover::ProxyStatus;

use crate::http::credentials::BasicAuthCredentials;

/// Health check header in which a proxy of this release reports its name and current writer.
const PROXY_STATUS_HEADER: &str = "x-galera-proxy";
/// Health check header that authenticates a proxy, since the health route itself needs no credentials.
const PROXY_KEY_HEADER: &str = "x-galera-proxy-key";
/// Time without a health check after which the agent drops a proxy's status.
const PROXY_EXPIRY: Duration = Duration::from_secs(5);
const MAX_TRACKED_PROXIES: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct ProxyStatusAndDrainTracker(Mutex<ClientDrainState>);

#[derive(Debug, Default)]
struct ClientDrainState {
    /// Active drain requests: the time of the last renewal, and the requester's operation ID.
    drain_requests: Vec<(Instant, Option<Uuid>)>,
    proxies: Vec<(Instant, ProxyStatus)>,
}

impl ProxyStatusAndDrainTracker {
    fn lock_and_expire(&self) -> MutexGuard<'_, ClientDrainState> {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        state.drain_requests.retain(|(at, _)| at.elapsed() < DRAIN_CLIENTS_LEASE);
        state.proxies.retain(|(at, _)| at.elapsed() < PROXY_EXPIRY);
        state
    }

    /// Returns the status of each proxy that has recently health-checked this member.
    pub(crate) fn proxy_statuses(&self) -> Vec<ProxyStatus> {
        self.lock_and_expire().proxies.iter().map(|(_, status)| status.clone()).collect()
    }

    /// Adds, renews or removes one operation's drain request. Returns `true` if the member starts or stops draining.
    pub(crate) fn set_draining(&self, operation_id: Option<Uuid>, on: bool) -> bool {
        let requests = &mut self.lock_and_expire().drain_requests;
        let before = requests.is_empty();
        requests.retain(|(_, other)| *other != operation_id);
        requests.extend(on.then(|| (Instant::now(), operation_id)));
        before != requests.is_empty()
    }

    /// Returns the known proxy statuses, updated with the one that an authenticated proxy sent in `headers`. That
    /// status counts even in the first health check after the agent starts.
    pub(crate) fn proxy_statuses_with(
        &self,
        headers: &HeaderMap,
        credentials: &BasicAuthCredentials,
    ) -> Vec<ProxyStatus> {
        let header = |name| headers.get(name)?.to_str().ok();
        let is_proxy = has_proxy_key(headers, credentials);
        let sent = header(PROXY_STATUS_HEADER).filter(|_| is_proxy).and_then(|text| ProxyStatus::parse(text, false));
        let mut statuses = self.proxy_statuses();
        statuses.retain(|known| sent.as_ref().is_none_or(|sent| sent.name != known.name));
        statuses.extend(sent);
        statuses
    }

    /// Records the proxy status that a health check carries. Returns `true` if the check comes from an authenticated
    /// proxy and must be answered with "draining".
    pub(crate) fn on_health_check(
        &self,
        headers: &HeaderMap,
        credentials: &BasicAuthCredentials,
        healthy: bool,
    ) -> bool {
        let header = |name| headers.get(name)?.to_str().ok();
        if !has_proxy_key(headers, credentials) {
            return false;
        }
        let mut state = self.lock_and_expire();
        let draining = !state.drain_requests.is_empty();
        let parsed = header(PROXY_STATUS_HEADER).and_then(|text| ProxyStatus::parse(text, draining || !healthy));
        let Some(status) = parsed else { return false };
        state.proxies.retain(|(_, other)| other.name != status.name);
        state.proxies.insert(0, (Instant::now(), status));
        state.proxies.truncate(MAX_TRACKED_PROXIES);
        draining && healthy
    }
}

pub(crate) fn has_proxy_key(headers: &HeaderMap, credentials: &BasicAuthCredentials) -> bool {
    let keys = headers.get(PROXY_KEY_HEADER).and_then(|keys| keys.to_str().ok());
    keys.is_some_and(|keys| credentials.matches_proxy_key(keys))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn draining_lasts_until_the_last_operation_ends() {
        let (draining, first, other) = (ProxyStatusAndDrainTracker::default(), None, Some(Uuid::NIL));
        let requests = [(first, true), (other, true), (first, true), (other, false), (first, false)];
        assert_eq!(
            requests.map(|(operation_id, on)| draining.set_draining(operation_id, on)),
            [true, false, false, false, true]
        );
    }
}
