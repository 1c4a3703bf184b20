//! The tasks around the end of a `mariadbd` run that involve its clients or peers.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, PeerDepartedBody};
use host::bosh_delete_intent::BoshDeleteIntent;
use host::config::MemberConfig;
use host::eviction::request_eviction;
use host::log;
use protocol::supervisor::event::ServerEvent;
use protocol::types::cluster_topology::Member;

use super::error_text;
use super::server_handle::ServerHandle;

const CLIENT_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Waits for at most `timeouts.drain_grace` until all clients have disconnected. Does not wait for a server that cannot
/// be queried.
pub(super) fn wait_for_clients(server: &ServerHandle) -> ServerEvent {
    let (mariadb, grace) = (&server.config.mariadb, server.config.timeouts.drain_grace);
    let deadline = Instant::now() + grace;
    while let Ok(remaining @ 1..) = server.sql.count_client_connections(&mariadb.socket, &mariadb.admin_user) {
        if Instant::now() >= deadline {
            log::warn(
                "leave.clients_disconnected",
                &[("connections", &remaining), ("after_seconds", &grace.as_secs())],
            );
            break;
        }
        std::thread::sleep(CLIENT_POLL_INTERVAL);
    }
    ServerEvent::ClientsDrained
}

/// Notifies the peers that this member shut down gracefully.
///
/// A peer that misses the notification errs on the safe side, but then a `bosh stop` of the whole cluster is refused at
/// the last member. Each notification is therefore retried once.
pub(super) fn announce_departure(config: &MemberConfig, local_member: &Member) {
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
