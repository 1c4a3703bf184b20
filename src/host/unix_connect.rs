//! A connect to a Unix socket that takes bounded time. The kernel lets a plain one wait without end once the queue of a
//! server that accepts nobody is full, and whatever time-outs the stream is given afterwards come too late.

use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::Duration;

use rustix::net::sockopt::{Timeout, set_socket_timeout};
use rustix::net::{AddressFamily, SocketAddrUnix, SocketFlags, SocketType, connect, socket_with};

/// Connects; `limit` bounds the connect, and each read and write after it.
pub fn connect_with_timeout(path: &Path, timeout: Duration) -> std::io::Result<UnixStream> {
    let socket = socket_with(AddressFamily::UNIX, SocketType::STREAM, SocketFlags::CLOEXEC, None)?;
    // Linux waits for a place in a server's queue as long as a send may take: see unix(7) and SO_SNDTIMEO.
    set_socket_timeout(&socket, Timeout::Send, Some(timeout))?;
    set_socket_timeout(&socket, Timeout::Recv, Some(timeout))?;
    connect(&socket, &SocketAddrUnix::new(path)?)?;
    Ok(UnixStream::from(socket))
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Instant;

    use super::*;

    /// A server whose queue is full. It lives as long as what is returned.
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

    #[test]
    // B1: a connect has a deadline of its own.
    // Covers: B1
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
