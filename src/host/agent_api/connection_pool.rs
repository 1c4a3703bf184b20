//! The connections to agents that a process keeps open between polls. Each belongs to an HTTP client for one agent.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::config::AgentClientTls;
use crate::net::cert_reload::hash_files;

/// Time after which a connection is replaced, because only a handshake detects an expired certificate.
const MAX_AGE: Duration = Duration::from_secs(60);

/// Everything that an HTTP client was built from. A new IP address or a changed TLS file gives another key, so the next
/// request opens a new connection.
#[derive(Debug, PartialEq, Eq, Hash)]
pub(super) struct PoolKey {
    host: String,
    address: SocketAddr,
    tls_files_hash: Option<u64>,
}

impl PoolKey {
    /// Reads the TLS files. Call this before building the client, so that a change in between is not missed.
    pub(super) fn new(host: &str, address: SocketAddr, tls: Option<&AgentClientTls>) -> PoolKey {
        let tls_files_hash = tls.map(|tls| {
            let files = [Some(&tls.ca), tls.certificate.as_ref(), tls.private_key.as_ref()];
            hash_files(&files.into_iter().flatten().cloned().collect::<Vec<_>>())
        });
        PoolKey { host: host.to_owned(), address, tls_files_hash }
    }
}

pub(super) fn find_client(key: &PoolKey) -> Option<reqwest::Client> {
    lock_and_expire().get(key).map(|(_, client)| client.clone())
}

pub(super) fn insert_client(key: PoolKey, client: reqwest::Client) {
    lock_and_expire().insert(key, (Instant::now(), client));
}

pub(super) fn remove_client(key: &PoolKey) {
    lock_and_expire().remove(key);
}

type ClientsWithCreationTime = HashMap<PoolKey, (Instant, reqwest::Client)>;

fn lock_and_expire() -> MutexGuard<'static, ClientsWithCreationTime> {
    static CLIENTS: LazyLock<Mutex<ClientsWithCreationTime>> = LazyLock::new(Mutex::default);
    let mut clients = CLIENTS.lock().unwrap_or_else(PoisonError::into_inner);
    clients.retain(|_, (created_at, _)| created_at.elapsed() < MAX_AGE);
    clients
}
