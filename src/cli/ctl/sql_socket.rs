//! A private Unix socket that leads to a member's server, so that any MariaDB client can reach it as the administrator.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use agent::sql_relay::relay_session;
use anyhow::{Context, Result};
use host::agent_api::client::{AgentClient, block_on, describe_error};
use host::agent_api::routes;
use host::config::MemberConfig;
use host::program::command_line::print_error;
use host::program::operator::{login_name, plain_name};
use host::state::server_marker::ServerMarker;
use protocol::types::cluster_topology::Member;
use tempfile::TempDir;
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::RwLock;

/// Time for the audit records of the statements that were still running.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
const MARKER_POLL_INTERVAL: Duration = Duration::from_millis(5);
const BUFFER_BYTES: usize = 64 * 1024;

#[derive(Debug, Clone)]
pub(super) enum SqlTarget {
    /// The server on this VM. Needs no agent.
    Local,
    /// The same, but a session that begins while this member is the writer ends with that role.
    LocalWhileWriter,
    /// The server of a member, through its agent.
    Member(Member),
    /// The same, but a session ends when that member stops being the writer.
    Writer(Member),
}

pub(super) struct SqlSocket {
    dir: TempDir,
    /// Each session holds this shared.
    sessions: Arc<RwLock<()>>,
}

impl SqlSocket {
    pub fn open(config: &MemberConfig, target: SqlTarget) -> Result<SqlSocket> {
        // The run directory is a tmpfs, so this also works if the disks are full.
        let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
        let dir = tempfile::Builder::new().prefix("sql-").permissions(private).tempdir_in(&config.paths.run_dir);
        let socket =
            SqlSocket { dir: dir.context("could not create a directory for the socket")?, sessions: Arc::default() };
        let (path, sessions, shared) =
            (socket.path(), Arc::clone(&socket.sessions), Arc::new((config.clone(), target)));
        block_on(async {
            let listener = UnixListener::bind(&path).with_context(|| format!("could not create {}", path.display()))?;
            tokio::spawn(async move {
                while let Ok((client, _)) = listener.accept().await {
                    let (session, shared) = (Arc::clone(&sessions).read_owned().await, Arc::clone(&shared));
                    tokio::spawn(async move {
                        serve_client(client, &shared.0, &shared.1).await;
                        drop(session);
                    });
                }
            });
            anyhow::Ok(())
        })??;
        Ok(socket)
    }

    pub fn path(&self) -> PathBuf {
        self.dir.path().join("mysqld.sock")
    }
}

impl Drop for SqlSocket {
    fn drop(&mut self) {
        let _ = block_on(async { tokio::time::timeout(CLOSE_TIMEOUT, self.sessions.write()).await.is_ok() });
    }
}

/// Reports only why a session could not start. The client reports one that ends.
async fn serve_client(mut client: UnixStream, config: &MemberConfig, target: &SqlTarget) {
    let operator = format!("{} {}", plain_name(&login_name()), config.instance);
    let (member, route) = match target {
        SqlTarget::Local | SqlTarget::LocalWhileWriter => {
            let marker = ServerMarker::writer(&config.paths.run_dir);
            let ends_with_role = matches!(target, SqlTarget::LocalWhileWriter) && marker.is_set();
            let ended = async {
                if !ends_with_role {
                    std::future::pending::<()>().await;
                }
                // No other member claims the role until the marker is gone.
                while marker.is_set() {
                    tokio::time::sleep(MARKER_POLL_INTERVAL).await;
                }
            };
            let _ = relay_session(client, &config.mariadb, &operator, ended).await;
            return;
        }
        SqlTarget::Member(member) => (member, routes::SQL.to_owned()),
        SqlTarget::Writer(member) => (member, format!("{}?{}", routes::SQL, routes::QUERY_WRITER)),
    };
    match AgentClient::from_config(config).open_sql_tunnel(member, &route, &operator).await {
        Ok(mut tunnel) => {
            let _ =
                tokio::io::copy_bidirectional_with_sizes(&mut client, &mut tunnel, BUFFER_BYTES, BUFFER_BYTES).await;
        }
        Err(error) => print_error(
            "galera-ctl",
            format!(
                "could not reach the server of {}: {}. On its VM, `galera-ctl sql --local` needs no agent",
                member.name,
                describe_error(&error)
            ),
        ),
    }
}
