//! Connects to a Unix socket with a timeout. A plain connect blocks forever if the server's accept queue is full, and
//! timeouts set on the stream afterwards come too late.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};

/// Connects to a Unix socket. `timeout` applies to the connect and to each later read and write.
pub fn connect_with_timeout(path: &Path, timeout: Duration) -> std::io::Result<UnixStream> {
    let socket = socket_with(AddressFamily::UNIX, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    // On Linux, SO_SNDTIMEO also limits the wait for a slot in the accept queue; see unix(7).
    set_socket_timeout(&socket, Timeout::Send, Some(timeout))?;
    set_socket_timeout(&socket, Timeout::Recv, Some(timeout))?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    Ok(UnixStream::from(socket))
}

#[cfg(test)]
pub(crate) mod tests {
    use std::time::Instant;

    use super::*;

    /// Creates a listener with a full accept queue. It stays open until the returned value is dropped.
    pub(crate) fn listener_with_full_backlog(path: &Path) -> (rustix::fd::OwnedFd, Vec<UnixStream>) {
        let server = rustix::net::socket(AddressFamily::UNIX, SocketType::STREAM, None).unwrap();
        rustix::net::bind(&server, &SocketAddrUnix::new(path).unwrap()).unwrap();
        rustix::net::listen(&server, 0).unwrap();
        let mut waiting = Vec::new();
        while let Ok(stream) = connect_with_timeout(path, Duration::from_millis(50)) {
            waiting.push(stream);
        }
        (server, waiting)
    }

    // Covers: B1
    #[test]
    fn connect_times_out_when_backlog_is_full() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("s");
        let _full = listener_with_full_backlog(&path);
        let started_at = Instant::now();
        let error = connect_with_timeout(&path, Duration::from_millis(200)).unwrap_err();
        assert_eq!(error.kind(), std::io::ErrorKind::WouldBlock);
        assert!(started_at.elapsed() < Duration::from_secs(5), "{:?}", started_at.elapsed());
    }
}
