//! The supervisor's Unix control socket, used by the agent, the drain script and `galera-ctl`.
//!
//! Each connection carries one JSON request line and one JSON reply line. Only root and the database user can open the
//! socket.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use protocol::types::control::{ControlReply, ControlRequest};
use serde::{Deserialize, Serialize};

use super::unix_connect::connect_with_timeout;
use crate::files;

const MAX_LINE_BYTES: u64 = 1024 * 1024;
/// Timeout for connecting to the control socket, and for each read and write.
const IO_TIMEOUT: Duration = Duration::from_secs(5);

pub fn socket_path(run_dir: &Path) -> PathBuf {
    run_dir.join("galera-start.sock")
}

/// Sends a request to the supervisor whose control socket is in `run_dir`, and returns the reply.
pub fn send_request(run_dir: &Path, request: &ControlRequest) -> Result<ControlReply> {
    let path = socket_path(run_dir);
    let exchange = || -> Result<ControlReply> {
        let mut stream = connect_with_timeout(&path, IO_TIMEOUT)?;
        write_line(&mut stream, request)?;
        read_line(&stream)
    };
    exchange().with_context(|| format!("could not send a request to galera-start at {}", path.display()))
}

/// Listens on the control socket in the background, and calls `handler` on a new thread for each request.
pub fn spawn_server(
    run_dir: &Path,
    handler: impl Fn(ControlRequest) -> ControlReply + Clone + Send + 'static,
) -> Result<()> {
    let path = socket_path(run_dir);
    // The caller holds the pid lock and is the only supervisor, so an existing socket is stale.
    files::remove_durably(&path)?;
    let listener = UnixListener::bind(&path).with_context(|| format!("could not listen on {}", path.display()))?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o660))
        .context("could not set the permissions of the control socket")?;
    std::thread::Builder::new().name("socket".into()).spawn(move || {
        for stream in listener.incoming().flatten() {
            let handler = handler.clone();
            // If the thread cannot be spawned, only this request is dropped.
            let _ = std::thread::Builder::new().name("request".into()).spawn(move || {
                // Ignore errors: the client may have disconnected.
                let _ = handle_connection(stream, handler);
            });
        }
    })?;
    Ok(())
}

fn handle_connection(mut stream: UnixStream, handler: impl Fn(ControlRequest) -> ControlReply) -> Result<()> {
    stream.set_read_timeout(Some(IO_TIMEOUT))?;
    stream.set_write_timeout(Some(IO_TIMEOUT))?;
    let reply = match read_line::<ControlRequest>(&stream) {
        Ok(request) => handler(request),
        Err(e) => ControlReply::refused(format!("{e:#}")),
    };
    write_line(&mut stream, &reply)
}

fn write_line(stream: &mut UnixStream, message: &impl Serialize) -> Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    stream.write_all(&line).context("could not write to the control socket")
}

fn read_line<T: for<'a> Deserialize<'a>>(stream: &UnixStream) -> Result<T> {
    let mut line = String::new();
    BufReader::new(stream.take(MAX_LINE_BYTES))
        .read_line(&mut line)
        .context("could not read from the control socket")?;
    serde_json::from_str(&line).context("could not parse the received message")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn valid_request_is_answered_and_invalid_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        spawn_server(dir.path(), |request| ControlReply::done(format!("{request:?}"))).unwrap();
        assert_eq!(send_request(dir.path(), &ControlRequest::Status).unwrap(), ControlReply::done("Status"));
        let mut stream = UnixStream::connect(socket_path(dir.path())).unwrap();
        stream.write_all(b"{\"op\":\"explode\"}\n").unwrap();
        assert!(matches!(read_line::<ControlReply>(&stream).unwrap(), ControlReply::Refused { .. }));
    }

    // The accept queue of a hung supervisor can fill up.
    // Covers: B1
    #[test]
    fn request_times_out_when_backlog_is_full() {
        let dir = tempfile::tempdir().unwrap();
        let _full = crate::net::unix_connect::tests::listener_with_full_backlog(&socket_path(dir.path()));
        let started_at = std::time::Instant::now();
        assert!(send_request(dir.path(), &ControlRequest::Status).is_err());
        assert!(started_at.elapsed() < 2 * IO_TIMEOUT, "{:?}", started_at.elapsed());
    }

    #[test]
    fn missing_socket_error_names_the_path() {
        let dir = tempfile::tempdir().unwrap();
        let error = format!("{:#}", send_request(dir.path(), &ControlRequest::Status).unwrap_err());
        assert!(error.contains("galera-start.sock"), "{error}");
    }
}
