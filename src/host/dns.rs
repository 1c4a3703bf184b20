//! Names of hosts, looked up in bounded time. The C library asks name servers for up to half a minute, one after the
//! other, and cannot be told to stop: it does so on a thread of its own, one for each name, and whoever asks meanwhile
//! waits for the same answer.

use std::collections::HashMap;
use std::fmt;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

/// Why a name says nothing now.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ResolveError {
    /// Name servers gave no answer in time.
    TimedOut(String),
    /// They know no such name, or the question failed.
    Failed(String, String),
}

impl fmt::Display for ResolveError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ResolveError::TimedOut(name) => write!(f, "no name server tells the address of {name} in time"),
            ResolveError::Failed(name, reason) => write!(f, "the address of {name} is not known: {reason}"),
        }
    }
}

impl std::error::Error for ResolveError {}

type ResolveResult = Result<IpAddr, ResolveError>;
type ResolveCallbacks = Vec<Box<dyn FnOnce(ResolveResult) + Send>>;

/// The address of a host that is named, or written as an address.
pub async fn resolve(host: &str, port: u16, max_wait: Duration) -> Result<SocketAddr, ResolveError> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, port));
    }
    let (sender, receiver) = oneshot::channel();
    start_lookup(host, move |result| {
        // Whoever asked may have gone away.
        let _ = sender.send(result);
    });
    let found = match timeout(max_wait, receiver).await {
        Ok(Ok(result)) => result?,
        _ => return Err(ResolveError::TimedOut(host.to_owned())),
    };
    Ok(SocketAddr::new(found, port))
}

/// The same, for a thread that may wait.
pub fn resolve_blocking(host: &str, port: u16, max_wait: Duration) -> Result<SocketAddr, ResolveError> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, port));
    }
    let (sender, receiver) = mpsc::sync_channel(1);
    start_lookup(host, move |result| {
        let _ = sender.send(result);
    });
    let found = receiver.recv_timeout(max_wait).unwrap_or_else(|_| Err(ResolveError::TimedOut(host.to_owned())))?;
    Ok(SocketAddr::new(found, port))
}

fn start_lookup(host: &str, callback: impl FnOnce(ResolveResult) + Send + 'static) {
    let mut pending = pending_lookups();
    if let Some(callbacks) = pending.get_mut(host) {
        callbacks.push(Box::new(callback));
        return;
    }
    let name = host.to_owned();
    let spawned = std::thread::Builder::new().name("resolve".into()).spawn(move || {
        let found = (name.as_str(), 0).to_socket_addrs().map(|mut all| all.next());
        let result = match found {
            Ok(Some(found)) => Ok(found.ip()),
            Ok(None) => Err(ResolveError::Failed(name.clone(), "it has none".into())),
            Err(e) => Err(ResolveError::Failed(name.clone(), e.to_string())),
        };
        complete_lookup(&name, &result);
    });
    pending.insert(host.to_owned(), vec![Box::new(callback)]);
    drop(pending);
    if let Err(e) = spawned {
        complete_lookup(host, &Err(ResolveError::Failed(host.to_owned(), e.to_string())));
    }
}

fn complete_lookup(host: &str, result: &ResolveResult) {
    let callbacks = pending_lookups().remove(host).unwrap_or_default();
    callbacks.into_iter().for_each(|callback| callback(result.clone()));
}

/// The names that are being looked up, and who waits for them.
fn pending_lookups() -> MutexGuard<'static, HashMap<String, ResolveCallbacks>> {
    static PENDING_LOOKUPS: LazyLock<Mutex<HashMap<String, ResolveCallbacks>>> = LazyLock::new(Mutex::default);
    PENDING_LOOKUPS.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(20);

    // Covers: B9
    #[test]
    fn hung_lookup_uses_one_thread_and_times_out() {
        let name = "b9.hangs.invalid";
        // As if the C library was asking for it.
        pending_lookups().insert(name.into(), Vec::new());
        let short = Duration::from_millis(20);
        assert_eq!(resolve_blocking(name, 1, short), Err(ResolveError::TimedOut(name.into())));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        assert_eq!(runtime.block_on(resolve(name, 1, short)), Err(ResolveError::TimedOut(name.into())));
        assert_eq!(pending_lookups().get(name).map(Vec::len), Some(2), "both wait for the one answer");
        complete_lookup(name, &Ok(IpAddr::from([10, 0, 0, 1])));
        assert!(!pending_lookups().contains_key(name));
    }

    #[test]
    fn host_names_and_ip_literals_resolve() {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        for host in ["localhost", "127.0.0.1", "::1"] {
            let found = resolve_blocking(host, 7, TIMEOUT).unwrap();
            assert!(found.ip().is_loopback() && found.port() == 7, "{found}");
            assert_eq!(runtime.block_on(resolve(host, 7, TIMEOUT)), Ok(found));
        }
        assert!(matches!(resolve_blocking("no such host.invalid", 1, TIMEOUT), Err(ResolveError::Failed(..))));
    }
}
