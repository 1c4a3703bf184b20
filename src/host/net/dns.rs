//! DNS resolution with a timeout.
//!
//! The C library queries name servers in sequence for up to 30 s and cannot be canceled. Each name is therefore
//! resolved on its own thread, and concurrent callers share that lookup's result.

use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError, mpsc};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::timeout;

/// A failed DNS lookup. The first field of each variant is the host name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ResolveError {
    /// No name server responded before the timeout.
    #[error("DNS lookup of {0} timed out")]
    TimedOut(String),
    /// The name does not exist or the lookup failed. The second field is the cause.
    #[error("DNS lookup of {0} failed: {1}")]
    Failed(String, String),
}

type ResolveResult = Result<IpAddr, ResolveError>;
type ResolveCallbacks = Vec<Box<dyn FnOnce(ResolveResult) + Send>>;

/// Resolves a host name or IP literal, waiting at most `max_wait`.
pub async fn resolve(host: &str, port: u16, max_wait: Duration) -> Result<SocketAddr, ResolveError> {
    if let Ok(ip) = host.parse::<IpAddr>() {
        return Ok(SocketAddr::new(ip, port));
    }
    let (sender, receiver) = oneshot::channel();
    start_lookup(host, move |result| {
        // The caller may already have timed out.
        let _ = sender.send(result);
    });
    let found = match timeout(max_wait, receiver).await {
        Ok(Ok(result)) => result?,
        _ => return Err(ResolveError::TimedOut(host.to_owned())),
    };
    Ok(SocketAddr::new(found, port))
}

/// Resolves a host name or IP literal, blocking for at most `max_wait`. See [`resolve`] for the async version.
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
            Ok(None) => Err(ResolveError::Failed(name.clone(), "no address found".into())),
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

/// Locks the table of running DNS lookups, which maps each host name to the callbacks waiting for it.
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
        // Simulate a lookup that hangs in the C library.
        pending_lookups().insert(name.into(), Vec::new());
        let short = Duration::from_millis(20);
        assert_eq!(resolve_blocking(name, 1, short), Err(ResolveError::TimedOut(name.into())));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        assert_eq!(runtime.block_on(resolve(name, 1, short)), Err(ResolveError::TimedOut(name.into())));
        assert_eq!(pending_lookups().get(name).map(Vec::len), Some(2), "both callers share one lookup");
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
