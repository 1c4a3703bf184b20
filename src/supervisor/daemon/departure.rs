//! The tasks around a server's departure from the cluster: waiting for its clients, notifying its peers, and evicting
//! it after a crash.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, PeerDepartedBody};
use host::config::MemberConfig;
use host::log;
use host::mariadbd::eviction::request_eviction;
use host::state::bosh_delete_intent::BoshDeleteIntent;
use protocol::supervisor::event::ServerEvent;
use protocol::types::cluster_topology::Member;

use super::error_text;
use super::server_handle::ServerHandle;

const CLIENT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits for at most `timeouts.drain_grace` until all clients have disconnected.
pub(super) fn wait_for_clients(server: &ServerHandle) -> ServerEvent {
    let (mariadb, grace) = (&server.config.mariadb, server.config.timeouts.drain_grace);
    let count = || server.sql.count_client_connections(&mariadb.socket, &mariadb.admin_user).ok();
    let remaining = poll_remaining_clients(grace, count);
    if remaining > 0 {
        log::warn("leave.clients_disconnected", &[("connections", &remaining), ("after_seconds", &grace.as_secs())]);
    }
    ServerEvent::ClientsDrained
}

/// Polls `count` until it is zero or `grace` has elapsed, and returns the last known count.
///
/// A query on a busy server can time out, so a failed poll (`None`) keeps the previous count. If the first poll
/// fails, there is no known client to wait for.
fn poll_remaining_clients(grace: Duration, mut count: impl FnMut() -> Option<u64>) -> u64 {
    let deadline = Instant::now() + grace;
    let mut remaining = count().unwrap_or(0);
    while remaining > 0 && Instant::now() < deadline {
        std::thread::sleep(CLIENT_POLL_INTERVAL);
        remaining = count().unwrap_or(remaining);
    }
    remaining
}

/// Notifies the peers that this member shut down gracefully.
///
/// A peer that misses the notification errs on the safe side, but then a `bosh stop` of the whole cluster is refused at
/// the last member. Each notification is therefore retried once.
pub(crate) fn announce_departure(config: &MemberConfig, local_member: &Member) {
    let client = &AgentClient::from_config(config);
    let deleted = BoshDeleteIntent::load_saved(&config.paths).leave_intent().instance_deleted;
    let body = &PeerDepartedBody { member: local_member.name.clone(), deleted };
    std::thread::scope(|scope| {
        for peer in config.cluster.members.iter().filter(|member| member.name != local_member.name) {
            scope.spawn(move || {
                let send = || client.send_command(peer, routes::DEPARTED, body);
                if let Err(e) = send().or_else(|_| send()) {
                    log::info("leave.notify_failed", &[("to", &peer.name), ("reason", &format!("{e:#}"))]);
                }
            });
        }
    });
}

/// Starts a thread that evicts a crashed server. An eviction is safe only if the process is gone, so that is checked
/// again.
pub(super) fn start_eviction(server: &ServerHandle) -> Option<JoinHandle<()>> {
    if server.process.is_alive() {
        return None;
    }
    let config = Arc::clone(&server.config);
    let log_skipped = |e| log::info("eviction.skipped", &[("reason", &error_text(e))]);
    let evict = move || match request_eviction(&config) {
        Ok(peer) => log::info("eviction.requested", &[("peer", &peer.name)]),
        Err(e) => log_skipped(e),
    };
    std::thread::Builder::new().name("eviction".into()).spawn(evict).map_err(|e| log_skipped(e.into())).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_poll_does_not_end_the_grace_period() {
        let mut counts = [Some(2), None, Some(1), Some(0)].into_iter();
        assert_eq!(poll_remaining_clients(Duration::from_secs(60), || counts.next().flatten()), 0);
        assert_eq!(counts.len(), 0, "must poll until the clients have disconnected");
    }

    #[test]
    fn unresponsive_server_is_awaited_only_if_it_had_clients() {
        for (first_count, expected) in [(Some(3), 3), (None, 0)] {
            let mut counts = first_count.into_iter();
            assert_eq!(poll_remaining_clients(CLIENT_POLL_INTERVAL, || counts.next()), expected);
        }
    }
}
