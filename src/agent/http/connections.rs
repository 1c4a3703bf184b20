//! The agent's accept loop, with limits that keep unauthenticated clients from locking others out.
//!
//! An unauthenticated connection gets one request and a few seconds, and each source address gets a few slots. When all
//! slots are taken, the oldest unauthenticated connection of the busiest source is evicted. Health checks are
//! unauthenticated and come from many addresses, so no client is rejected because of its address.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Result;
use axum::Router;
use axum::body::Body;
use axum::http::header::CONNECTION;
use axum::http::{HeaderValue, Request, Response, StatusCode};
use axum::middleware::from_fn;
use futures_util::future::select;
use host::log;
use hyper::body::Incoming;
use hyper::service::{Service, service_fn};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::timeout;

use super::auth::allow_only_monitoring;
use super::tls::{AcceptedStream, TlsOrPlaintextAcceptor};
use super::write_timeout::{WriteTimeoutStream, WriteTimeoutSwitch};

const MAX_CONNECTIONS: usize = 128;
const MAX_ANONYMOUS_PER_SOURCE: usize = 16;
/// Maximum number of authenticated connections. Below `MAX_CONNECTIONS`, to leave slots for health checks.
const MAX_AUTHENTICATED: usize = 96;
/// Timeout for a client's TLS handshake, and for reading its request headers. Also closes an idle connection.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum lifetime of a connection that has not authenticated.
const ANONYMOUS_TIMEOUT: Duration = Duration::from_secs(10);

/// Authentication state of one connection to the agent.
#[derive(Debug, Clone)]
pub(crate) struct ConnectionAuth {
    authenticated: watch::Sender<bool>,
    authenticated_count: Arc<AtomicUsize>,
}

impl ConnectionAuth {
    fn anonymous(authenticated_count: &Arc<AtomicUsize>) -> ConnectionAuth {
        ConnectionAuth {
            authenticated: watch::Sender::new(false),
            authenticated_count: Arc::clone(authenticated_count),
        }
    }

    pub(crate) fn mark_authenticated(&self) {
        if !self.is_authenticated() && self.authenticated_count.fetch_add(1, Ordering::Relaxed) < MAX_AUTHENTICATED {
            self.authenticated.send_replace(true);
        } else if !self.is_authenticated() {
            self.authenticated_count.fetch_sub(1, Ordering::Relaxed);
        }
    }

    fn is_authenticated(&self) -> bool {
        *self.authenticated.borrow()
    }

    fn release(&self) {
        if self.is_authenticated() {
            self.authenticated_count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// The agent's open connections, ordered from oldest to newest.
#[derive(Debug, Default)]
struct ConnectionTable {
    last_id: u64,
    slots: BTreeMap<u64, ConnectionSlot>,
}

#[derive(Debug)]
struct ConnectionSlot {
    source: IpAddr,
    auth: ConnectionAuth,
    /// Handle that aborts the connection's task to free its slot. `None` until that task is spawned.
    task: Option<AbortHandle>,
}

impl ConnectionTable {
    /// Frees a slot for a connection from `source` if a limit is reached. Returns `false` if no connection can be
    /// evicted.
    fn evict_if_full(&mut self, source: IpAddr) -> bool {
        let anonymous_from = |source: Option<IpAddr>| {
            let anonymous = move |(_, p): &(&u64, &ConnectionSlot)| {
                !p.auth.is_authenticated() && source.is_none_or(|source| p.source == source)
            };
            self.slots.iter().filter(anonymous).map(|(id, p)| (*id, p.source)).collect::<Vec<_>>()
        };
        let own = anonymous_from(Some(source));
        let evicted = if own.len() >= MAX_ANONYMOUS_PER_SOURCE {
            own.first().map(|(id, _)| *id)
        } else if self.slots.len() >= MAX_CONNECTIONS {
            let all = anonymous_from(None);
            let count_from = |source: IpAddr| all.iter().filter(|(_, other)| *other == source).count();
            all.iter().rev().max_by_key(|(_, source)| count_from(*source)).map(|(id, _)| *id)
        } else {
            return true;
        };
        let Some(slot) = evicted.and_then(|id| self.slots.remove(&id)) else { return false };
        if let Some(task) = slot.task {
            task.abort();
        }
        true
    }

    fn insert(&mut self, source: IpAddr, auth: ConnectionAuth) -> u64 {
        self.last_id += 1;
        self.slots.insert(self.last_id, ConnectionSlot { source, auth, task: None });
        self.last_id
    }
}

/// Releases a connection's slot on drop, including when its task is aborted.
struct SlotGuard {
    table: Arc<Mutex<ConnectionTable>>,
    id: u64,
    auth: ConnectionAuth,
}

impl Drop for SlotGuard {
    fn drop(&mut self) {
        self.auth.release();
        if let Ok(mut table) = self.table.lock() {
            table.slots.remove(&self.id);
        }
    }
}

/// Accepts and serves HTTP(S) connections until the process exits.
pub async fn serve_connections(
    listener: TcpListener,
    acceptor: Option<TlsOrPlaintextAcceptor>,
    routes: Router,
) -> Result<()> {
    let table = Arc::new(Mutex::new(ConnectionTable::default()));
    let authenticated_count = Arc::default();
    loop {
        let (stream, from) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(e) => {
                // Running out of file descriptors, or an aborted connection, must not stop the agent.
                log::warn("agent.accept_failed", &[("reason", &e)]);
                tokio::time::sleep(Duration::from_millis(100)).await;
                continue;
            }
        };
        let (source, auth) = (source_network(from.ip()), ConnectionAuth::anonymous(&authenticated_count));
        let Ok(mut locked) = table.lock() else { continue };
        if !locked.evict_if_full(source) {
            continue;
        }
        let id = locked.insert(source, auth.clone());
        let guard = SlotGuard { table: Arc::clone(&table), id, auth: auth.clone() };
        let (acceptor, routes) = (acceptor.clone(), routes.clone());
        let task = tokio::spawn(async move {
            let _guard = guard;
            let connection = std::pin::pin!(serve_connection(stream, acceptor, routes, auth.clone()));
            select(connection, std::pin::pin!(wait_for_anonymous_timeout(ANONYMOUS_TIMEOUT, &auth))).await;
        });
        if let Some(slot) = locked.slots.get_mut(&id) {
            slot.task = Some(task.abort_handle());
        }
    }
}

/// Maps an IPv6 address to its /64 network, because one client usually controls the whole prefix.
fn source_network(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) => IpAddr::V6((u128::from(v6) >> 64 << 64).into()),
        v4 => v4,
    }
}

/// Completes after `limit` if the connection has not authenticated by then. Otherwise never completes.
async fn wait_for_anonymous_timeout(limit: Duration, auth: &ConnectionAuth) {
    let mut authenticated = auth.authenticated.subscribe();
    if timeout(limit, authenticated.wait_for(|authenticated| *authenticated)).await.is_ok() {
        std::future::pending().await
    }
}

/// Serves one connection. TLS and HTTP errors close the connection and are otherwise ignored.
async fn serve_connection(
    stream: TcpStream,
    acceptor: Option<TlsOrPlaintextAcceptor>,
    routes: Router,
    auth: ConnectionAuth,
) {
    let _ = stream.set_nodelay(true);
    let was_reloaded = acceptor.as_ref().map(TlsOrPlaintextAcceptor::watch_for_reload);
    let switch = WriteTimeoutSwitch::default();
    let accepted = match acceptor {
        None => Ok(AcceptedStream::Plain(WriteTimeoutStream::new(stream, switch.clone()))),
        Some(acceptor) => timeout(HEADER_TIMEOUT, acceptor.accept(stream, switch.clone()))
            .await
            .unwrap_or(Err(ErrorKind::TimedOut.into())),
    };
    let routes = match accepted {
        Ok(AcceptedStream::TlsWithoutCertificate(_)) => routes.layer(from_fn(allow_only_monitoring)),
        _ => routes,
    };
    let mut http = hyper::server::conn::http1::Builder::new();
    http.timer(TokioTimer::new()).header_read_timeout(HEADER_TIMEOUT).max_buf_size(32 * 1024);
    let routes = TowerToHyperService::new(routes);
    let service = service_fn(move |mut request: Request<Incoming>| {
        request.extensions_mut().insert(auth.clone());
        request.extensions_mut().insert(switch.clone());
        let (pending, auth) = (routes.call(request), auth.clone());
        // The client must make a new handshake, in which both sides verify the other against the current files.
        let has_old_certificates = was_reloaded.as_ref().is_some_and(|was_reloaded| was_reloaded());
        async move {
            let mut response: Response<Body> = pending.await?;
            let is_upgrade = response.status() == StatusCode::SWITCHING_PROTOCOLS;
            if !is_upgrade && (!auth.is_authenticated() || has_old_certificates) {
                response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            Ok::<_, std::convert::Infallible>(response)
        }
    });
    match accepted {
        Ok(AcceptedStream::Plain(stream)) => {
            let _ = http.serve_connection(TokioIo::new(stream), service).with_upgrades().await;
        }
        Ok(AcceptedStream::Tls(stream) | AcceptedStream::TlsWithoutCertificate(stream)) => {
            let _ = http.serve_connection(TokioIo::new(stream), service).with_upgrades().await;
        }
        Err(_) => {}
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};
    use std::net::{SocketAddr, TcpStream};

    use axum::routing::get;

    use super::*;

    fn spawn_server() -> SocketAddr {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        listener.set_nonblocking(true).unwrap();
        std::thread::spawn(move || {
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
            runtime.block_on(async {
                let listener = TcpListener::from_std(listener).unwrap();
                serve_connections(listener, None, Router::new().route("/", get(|| async { "synced" }))).await
            })
        });
        address
    }

    /// Fails if the answer takes so long that the server's own timeouts could have freed a slot.
    fn get_root(address: SocketAddr) -> std::io::Result<String> {
        let mut stream = TcpStream::connect_timeout(&address, HEADER_TIMEOUT)?;
        stream.set_read_timeout(Some(HEADER_TIMEOUT))?;
        stream.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n")?;
        let mut text = String::new();
        stream.read_to_string(&mut text)?;
        Ok(text)
    }

    // Covers: C2
    #[test]
    fn clients_that_do_not_read_do_not_block_others() {
        let address = spawn_server();
        let many = b"GET / HTTP/1.1\r\nhost: x\r\n\r\n".repeat(2_000);
        let pipelining = || {
            let mut stream = TcpStream::connect(address).unwrap();
            stream.set_nonblocking(true).unwrap();
            let _ = stream.write(&many);
            stream
        };
        let mut kept = Vec::new();
        for _ in 0..4 {
            kept.extend(std::iter::repeat_with(pipelining).take(100));
            let response = get_root(address).unwrap();
            assert!(response.ends_with("synced"), "{response}");
        }
    }

    // Covers: C2
    #[test]
    fn idle_clients_do_not_delay_others() {
        let address = spawn_server();
        let silent: Vec<_> = (0..2 * MAX_CONNECTIONS).map(|_| TcpStream::connect(address).unwrap()).collect();
        assert!(get_root(address).unwrap().ends_with("synced"));
        // The answer came before the idle clients timed out: the newest one is still connected.
        let newest = silent.last().unwrap();
        newest.set_nonblocking(true).unwrap();
        assert_eq!(newest.peek(&mut [0]).unwrap_err().kind(), ErrorKind::WouldBlock);
    }

    // Covers: C2
    #[test]
    fn only_anonymous_connections_time_out() {
        let authenticated_count = Arc::default();
        let (anonymous, authenticated) =
            (ConnectionAuth::anonymous(&authenticated_count), ConnectionAuth::anonymous(&authenticated_count));
        authenticated.mark_authenticated();
        let (limit, longer) = (Duration::from_millis(20), Duration::from_millis(200));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(async {
            wait_for_anonymous_timeout(limit, &anonymous).await;
            assert!(timeout(longer, wait_for_anonymous_timeout(limit, &authenticated)).await.is_err());
        });
    }

    // Covers: C2
    #[test]
    fn oldest_connection_of_the_busiest_source_is_evicted() {
        let authenticated_count = Arc::default();
        let address = |n: usize| IpAddr::from([10, 0, 0, u8::try_from(n).unwrap()]);
        let mut table = ConnectionTable::default();
        let mut connect = |source: usize, is_authenticated: bool| {
            let auth = ConnectionAuth::anonymous(&authenticated_count);
            if is_authenticated {
                auth.mark_authenticated();
            }
            table.evict_if_full(address(source)).then(|| table.insert(address(source), auth))
        };
        // An authenticated connection is never evicted.
        let authenticated = connect(1, true).unwrap();
        let own: Vec<u64> = (0..=MAX_ANONYMOUS_PER_SOURCE).filter_map(|_| connect(1, false)).collect();
        for source in 2..8 {
            (0..MAX_ANONYMOUS_PER_SOURCE).for_each(|_| assert!(connect(source, false).is_some()));
        }
        (0..MAX_CONNECTIONS - 7 * MAX_ANONYMOUS_PER_SOURCE - 1).for_each(|_| assert!(connect(8, false).is_some()));
        assert!(connect(9, false).is_some(), "accepted although all slots are taken");
        let is_open = |id: &u64| table.slots.contains_key(id);
        assert!(is_open(&authenticated) && table.slots.len() == MAX_CONNECTIONS);
        assert_eq!(own.iter().map(is_open).collect::<Vec<_>>()[..3], [false, false, true]);
    }

    // Covers: C2
    #[test]
    fn ipv6_network_counts_as_one_source() {
        let network = |text: &str| source_network(text.parse().unwrap());
        assert_eq!(network("2001:db8::1"), network("2001:db8::ffff:1"));
        assert_ne!(network("2001:db8::1"), network("2001:db8:1::1"));
        assert_eq!(network("::ffff:10.0.0.1"), network("10.0.0.1"));
        assert_ne!(network("10.0.0.1"), network("10.0.0.2"));
    }
}
