//! The Unix socket between `galera-start` and those who ask it: agent, drain, a person.
//!
//! One JSON request a line, one JSON reply a line, then the connection ends. Only root and the
//! database's user may open it.

use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use galera::position::Position;
use galera::uuid::Uuid;
use protocol::state::BootstrapIntent;
use protocol::types::epoch::EpochHistory;
use protocol::types::fence::{BootstrapRequest, Fence, OperationOutcome, RequestedStartMode};
use protocol::types::observation::SupervisorStatus;
use serde::{Deserialize, Serialize};

use crate::files;
use crate::unix_connect::connect_with_timeout;

/// The longest request or reply, in bytes.
const MAX_LINE_BYTES: u64 = 1024 * 1024;
/// How long one side waits for the other's line.
const IO_TIMEOUT: Duration = Duration::from_secs(5);

/// What can be asked of `galera-start`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "op", rename_all = "snake_case", deny_unknown_fields)]
pub enum ControlRequest {
    /// What are you doing?
    Status,
    /// Do not start `mariadbd` except by this order.
    Fence(Fence),
    /// Renew the hold that this order has.
    RenewFence(Fence),
    /// The order is over.
    Unfence {
        /// The order.
        operation_id: Uuid,
        /// How it ended; none when it is only given back.
        outcome: Option<OperationOutcome>,
    },
    /// Start by this order.
    Start {
        /// The order.
        operation_id: Uuid,
        /// How.
        mode: RequestedStartMode,
        /// For a new incarnation: from where, and why that is allowed.
        bootstrap: Option<BootstrapRequest>,
    },
    /// Remember what another member is about to begin by this order.
    RecordBootstrapIntent {
        /// The order.
        operation_id: Uuid,
        /// What.
        intent: BootstrapIntent,
    },
    /// Stop `mariadbd`, and stay held by this order.
    Stop {
        /// The order.
        operation_id: Uuid,
        /// Not where it has found those with which it was to begin.
        #[serde(default)]
        only_if_non_primary: bool,
    },
    /// A person lets this member start, or obey an order, although maintenance is on.
    OverrideMaintenance {
        /// Who.
        requested_by: String,
        /// Why.
        reason: String,
        /// For so many seconds at most, and for one start.
        duration_secs: u64,
    },
    /// Give this member's data up; a person said so.
    AbandonData {
        /// Where the member stands, as that person saw it; none where that is not known.
        expected_position: Option<Position>,
        /// Whether the data is kept beside; otherwise it is deleted.
        quarantine: bool,
    },
    /// Set this member's data aside, and take the restored data that lies beside it; a person said so.
    InstallBackup {
        /// The order that holds it.
        operation_id: Uuid,
        /// With the incarnation that begins there.
        epochs: EpochHistory,
    },
    /// Another member has left in order; not to be taken for one that is lost.
    PeerLeftGracefully {
        /// Its name.
        member: String,
    },
    /// Stop `mariadbd` and end.
    Shutdown {
        /// SIGKILL after so many seconds.
        timeout_secs: u64,
        /// Why, for the log.
        reason: String,
    },
}

/// What `galera-start` answers.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum ControlReply {
    /// What it is doing.
    Status(Box<SupervisorStatus>),
    /// It is so.
    Done {
        /// In words.
        message: String,
    },
    /// It is under way; ask for the status.
    InProgress {
        /// In words.
        message: String,
    },
    /// It is not done.
    Refused {
        /// Why.
        reason: String,
    },
}

impl ControlReply {
    /// It is so.
    pub fn done(message: impl ToString) -> ControlReply {
        ControlReply::Done { message: message.to_string() }
    }

    /// It is under way.
    pub fn in_progress(message: impl ToString) -> ControlReply {
        ControlReply::InProgress { message: message.to_string() }
    }

    /// It is not done.
    pub fn refused(reason: impl ToString) -> ControlReply {
        ControlReply::Refused { reason: reason.to_string() }
    }
}

/// The socket's path in the run directory.
pub fn socket_path(run_dir: &Path) -> PathBuf {
    run_dir.join("galera-start.sock")
}

/// Asks the supervisor whose socket lies in `run_dir`.
pub fn send_request(run_dir: &Path, request: &ControlRequest) -> Result<ControlReply> {
    let path = socket_path(run_dir);
    let exchange = || -> Result<ControlReply> {
        let mut stream = connect_with_timeout(&path, IO_TIMEOUT)?;
        write_line(&mut stream, request)?;
        read_line(&stream)
    };
    exchange().with_context(|| format!("ask galera-start at {}", path.display()))
}

/// Listens; each request is answered by `answer`, on a thread of its own.
pub fn spawn_server(
    run_dir: &Path,
    handler: impl Fn(ControlRequest) -> ControlReply + Clone + Send + 'static,
) -> Result<()> {
    let path = socket_path(run_dir);
    // Whoever holds the lock is the only supervisor, so a socket that is there is a dead one's.
    files::remove_durably(&path)?;
    let listener = UnixListener::bind(&path).with_context(|| format!("listen on {}", path.display()))?;
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o660)).context("set the socket's mode")?;
    std::thread::Builder::new().name("socket".into()).spawn(move || {
        for stream in listener.incoming().flatten() {
            let handler = handler.clone();
            // A thread that cannot be made costs this one request.
            let _ = std::thread::Builder::new().name("request".into()).spawn(move || {
                // Whoever asked and went away does not need an answer.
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
    stream.write_all(&line).context("send")
}

fn read_line<T: for<'a> Deserialize<'a>>(stream: &UnixStream) -> Result<T> {
    let mut line = String::new();
    BufReader::new(stream.take(MAX_LINE_BYTES)).read_line(&mut line).context("receive")?;
    serde_json::from_str(&line).context("understand what was received")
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

    #[test]
    // B1: so may that of a hung supervisor.
    // Covers: B1
    fn request_times_out_when_backlog_is_full() {
        let dir = tempfile::tempdir().unwrap();
        let _full = crate::unix_connect::tests::listener_with_full_backlog(&socket_path(dir.path()));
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
