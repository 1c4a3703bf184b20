//! The scratch server: a temporary `mariadbd` that runs on an unpacked backup. It accepts connections only through a
//! socket in the job's run directory, and runs no scheduled events.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use galera::grastate::{self, Grastate};
use galera::position::Position;
use host::child_command::external_command;
use host::datadir_and_galera_files::DataDir;
use host::files::{remove_durably, write_atomically};
use host::log;
use host::mariadbd::{CancellableJobProgress, wait_with_stall_timeout};
use host::processes::{ProcessHandle, kill_clients_of_socket};
use host::random::random_uuid;
use host::sql::{self, LossyUtf8Column};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::context_and_task_lock::BackupContext;
use crate::io_guards_and_hashing::{
    KillOnDropChild, command_killed_with_parent, ensure_disk_reserve, run_with_stall_timeout,
};
use crate::unpack_and_prepare::PreparedDatadir;

/// A temporary `mariadbd` that runs on an unpacked backup. The process is killed on drop.
pub(crate) struct ScratchServer<'a> {
    context: &'a BackupContext,
    datadir: &'a PreparedDatadir,
    process: KillOnDropChild,
    socket: PathBuf,
}

fn scratch_socket_path(context: &BackupContext) -> PathBuf {
    context.config.run_dir.join("scratch.sock")
}

/// Kills a temporary `mariadbd` left by an earlier task. The caller must hold the task lock.
///
/// A server survives if its task is killed before the parent-death signal is set. The next task would otherwise connect
/// to that server, and verify or dump the wrong data.
pub(crate) fn kill_orphaned_scratch_server(context: &BackupContext) {
    if kill_clients_of_socket(&context.member.mariadb.program, &scratch_socket_path(context)) {
        log::warn("scratch.orphaned", &[]);
    }
}

impl<'a> ScratchServer<'a> {
    /// Starts a standalone server, without Galera, on an unpacked backup.
    pub fn start(context: &'a BackupContext, data: &'a PreparedDatadir) -> Result<ScratchServer<'a>> {
        ScratchServer::start_with_options(context, data, &[])
    }

    /// Starts a server on an unpacked backup with extra `mariadbd` options, and waits until it accepts connections.
    pub fn start_with_options(
        context: &'a BackupContext,
        datadir: &'a PreparedDatadir,
        options: &[&str],
    ) -> Result<ScratchServer<'a>> {
        let (program, socket) = (&context.member.mariadb.program, scratch_socket_path(context));
        let package = program.ancestors().nth(2).context("cannot determine the package directory of mariadbd")?;
        let (log, log_path) = context.create_tool_log("scratch-server")?;
        let paths: [(&str, &Path); 8] = [
            ("basedir", package),
            ("plugin-dir", &package.join("lib/plugin")),
            ("lc-messages-dir", &package.join("share")),
            ("datadir", &datadir.path),
            ("tmpdir", &context.config.tmp_dir),
            ("secure-file-priv", &context.config.tmp_dir),
            ("socket", &socket),
            ("pid-file", &socket.with_extension("pid")),
        ];
        let process = KillOnDropChild::spawn(
            command_killed_with_parent(program, external_command)
                .arg("--no-defaults")
                .args(paths.map(|(name, path)| format!("--{name}={}", path.display())))
                .args(["--skip-networking", "--skip-slave-start", "--skip-symbolic-links", "--max-allowed-packet=1G"])
                // Durability is not needed: after a crash the backup is unpacked again.
                .args(["--innodb-flush-log-at-trx-commit=0", "--innodb-buffer-pool-load-at-startup=OFF"])
                // Do not reject table definitions that the cluster has already accepted.
                .arg("--innodb-strict-mode=OFF")
                .args(&context.config.server_options)
                .args(&datadir.server_options)
                .args(options)
                .current_dir(&datadir.path)
                .stdout(log.try_clone().context("could not duplicate the log file handle")?)
                .stderr(log),
        )?;
        let (pid, user) = (i32::try_from(process.0.id())?, context.member.mariadb.admin_user.clone());
        let mut scratch = ScratchServer { context, datadir, process, socket: socket.clone() };
        scratch.run_with_stall_and_disk_watchdog("startup of the temporary server", move || {
            while let Err(e) = sql::connect(&socket, &user) {
                if ProcessHandle::from_pid(pid).is_none() || matches!(e, mysql::Error::MySqlError(_)) {
                    bail!(
                        "cannot start a server on the restored data ({}); see {}",
                        sql::to_readable_error(e),
                        log_path.display()
                    );
                }
                std::thread::sleep(Duration::from_millis(100));
            }
            Ok(())
        })?;
        Ok(scratch)
    }

    /// Runs `work`, and fails if the server's I/O stalls. Kills the server if the member's disk becomes nearly full.
    pub fn run_with_stall_and_disk_watchdog<T: Send + 'static>(
        &mut self,
        description: &str,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let mut disk_check = Ok(());
        let progress = || {
            if let full @ Err(_) = ensure_disk_reserve(&self.datadir.path) {
                disk_check = full;
                let _ = self.process.0.kill();
            }
            self.process.io_progress()
        };
        let done = run_with_stall_timeout(description, self.context.config.stall_timeout, progress, work);
        disk_check.and(done)
    }

    /// Runs `query` on a new connection to the scratch server, under [`Self::run_with_stall_and_disk_watchdog`].
    pub fn with_connection<T: Send + 'static>(
        &mut self,
        query: impl FnOnce(&mut Conn) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let connected = sql::connect_for_long_statements(&self.socket, &self.context.member.mariadb.admin_user);
        let mut connection = connected.map_err(sql::to_readable_error)?;
        self.run_with_stall_and_disk_watchdog("the temporary server", move || query(&mut connection))
    }

    /// Builds a command for a MariaDB client tool that connects to the scratch server.
    pub fn client_command(&self, program: &str) -> Command {
        let mut client = self.context.mariadb_tool_command(program);
        client.args(["--no-defaults", "--skip-ssl", "--max-allowed-packet=1G", "--socket"]).arg(&self.socket);
        client.args(["--user", &self.context.member.mariadb.admin_user]);
        client
    }

    /// Shuts the server down gracefully, so that all changes are flushed to its data files.
    pub fn stop(mut self) -> Result<()> {
        // The server may close the connection before it responds.
        let _ = self.with_connection(|server| Ok(server.query_drop("SHUTDOWN")?));
        let stall_timeout = self.context.config.stall_timeout;
        let status = wait_with_stall_timeout(
            &mut self.process.0,
            "the temporary server",
            stall_timeout,
            &CancellableJobProgress::default(),
        )?;
        ensure!(status.success(), "the temporary server ended with {status}");
        Ok(())
    }
}

/// Gives restored data a new state UUID, so that Galera never mistakes a member with the old data for one that is
/// merely behind or ahead. Returns the new position and the names of the scheduled events that are disabled on every
/// member.
///
/// Only Galera can write the UUID into InnoDB, so this briefly bootstraps a single-node cluster with a random name.
pub(crate) fn assign_new_state_uuid(
    context: &BackupContext,
    data: &PreparedDatadir,
) -> Result<(Position, Vec<String>)> {
    let options = [
        &format!("--wsrep-provider={}", context.config.provider.display()),
        &format!("--wsrep-cluster-name={:.23}", random_uuid()?.to_string()),
        "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0;gcache.size=1M",
        "--wsrep-on=ON",
        "--wsrep-new-cluster",
        "--wsrep-cluster-address=gcomm://",
        "--wsrep-node-address=127.0.0.1",
        "--wsrep-sst-method=skip",
        "--binlog-format=ROW",
    ];
    let mut server = ScratchServer::start_with_options(context, data, &options)?;
    let disabled_events: Vec<String> = server.with_connection(|server| {
        while sql::query_name_value_pairs(server, "SHOW STATUS LIKE 'wsrep_ready'")?
            .iter()
            .all(|(_, ready)| ready != "ON")
        {
            std::thread::sleep(Duration::from_millis(100));
        }
        // An event runs only on the member that created it. Other members and binlog replay mark it SLAVESIDE_DISABLED.
        Ok(server.query_map(
            "SELECT CONCAT(db, '.', name) FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'",
            |LossyUtf8Column(name)| name,
        )?)
    })?;
    server.stop()?;
    remove_durably(&data.path.join("galera.cache"))?;
    let state = DataDir::new(&data.path)
        .inspect()
        .grastate
        .content()
        .cloned()
        .context("Galera wrote no grastate.dat for the restored data")?;
    let position = Position::from_raw(state.uuid, state.seqno).context("Galera wrote no position to grastate.dat")?;
    // This data was not the last to leave the real cluster, so it must not be marked as safe to bootstrap.
    let state = Grastate { safe_to_bootstrap: false, ..state };
    write_atomically(&data.path.join(grastate::FILE_NAME), state.render().as_bytes(), 0o640)?;
    Ok((position, disabled_events))
}
