//! The scratch server: a temporary `mariadbd` that runs on an unpacked backup. It accepts connections only through a
//! socket in the job's run directory or in the sandbox, and runs no scheduled events.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use galera::grastate::{self, Grastate};
use galera::position::Position;
use host::files::{remove_durably, write_atomically};
use host::log;
use host::mariadbd::datadir::DataDir;
use host::processes::tool_process::KillOnDropChild;
use host::processes::{ProcessHandle, kill_clients_of_socket};
use host::random::random_uuid;
use host::sql::gtid_counter::{first_sequence_at, raise_gtid_counter};
use host::sql::seed::list_undeclared_accounts;
use host::sql::{self, LossyUtf8Column};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::context::BackupContext;
use crate::io_guards::run_with_stall_timeout;
use crate::output::restore_review::RestoreReview;
use crate::rebuild::prepared_datadir::PreparedDatadir;
use crate::rebuild::tool_errors::server_startup_error;

/// A temporary `mariadbd` that runs on an unpacked backup. The process is killed on drop.
pub(crate) struct ScratchServer<'a> {
    context: &'a BackupContext,
    datadir: &'a PreparedDatadir,
    process: KillOnDropChild,
    socket: PathBuf,
}

const SOCKET_FILE: &str = "scratch.sock";

/// Kills a temporary `mariadbd` that an earlier task left outside the sandbox. The caller must hold the task lock.
///
/// A server survives if its task is killed before the parent-death signal is set. The next task would otherwise connect
/// to that server, and verify or dump the wrong data.
pub(crate) fn kill_orphaned_scratch_server(context: &BackupContext) {
    if kill_clients_of_socket(&context.member.mariadb.program, &context.config.run_dir.join(SOCKET_FILE)) {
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
        let program = &context.member.mariadb.program;
        let (socket, tmp_dir) = match &context.sandbox {
            Some(sandbox) => (sandbox.dir.join(SOCKET_FILE), sandbox.tmp_dir()),
            None => (context.config.run_dir.join(SOCKET_FILE), context.config.tmp_dir.clone()),
        };
        let package = program.ancestors().nth(2).context("cannot determine the package directory of mariadbd")?;
        let (log, log_path) = context.create_tool_log("scratch-server")?;
        let paths: [(&str, &Path); 8] = [
            ("basedir", package),
            ("plugin-dir", &package.join("lib/plugin")),
            ("lc-messages-dir", &package.join("share")),
            ("datadir", &datadir.path),
            ("tmpdir", &tmp_dir),
            ("secure-file-priv", &tmp_dir),
            ("socket", &socket),
            ("pid-file", &socket.with_extension("pid")),
        ];
        let process = KillOnDropChild::spawn(
            context
                .tool_command(program)
                .arg("--no-defaults")
                .args(paths.map(|(name, path)| format!("--{name}={}", path.display())))
                .args(["--skip-networking", "--skip-slave-start", "--skip-symbolic-links", "--max-allowed-packet=1G"])
                // Durability is not needed: after a crash the backup is unpacked again.
                .args(["--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=OFF"])
                .arg(format!("--innodb-buffer-pool-size={}M", context.scratch_pool_mib()?))
                .arg("--innodb-buffer-pool-load-at-startup=OFF")
                // Do not reject table definitions that the cluster has already accepted.
                .arg("--innodb-strict-mode=OFF")
                .args(&datadir.server_options)
                .args(&context.config.server_options)
                .args(options)
                .current_dir(&datadir.path)
                .stdout(log.try_clone().context("could not duplicate the log file handle")?)
                .stderr(log),
        )?;
        let (pid, user) = (i32::try_from(process.0.id())?, context.member.mariadb.admin_user.clone());
        let mut scratch = ScratchServer { context, datadir, process, socket: socket.clone() };
        scratch.run_with_socket_access("startup of the temporary server", move || {
            while let Err(e) = sql::connect(&socket, &user) {
                if ProcessHandle::from_pid(pid).is_none() || matches!(e, mysql::Error::MySqlError(_)) {
                    let cause =
                        server_startup_error(&log_path).unwrap_or_else(|| sql::to_readable_error(e).to_string());
                    bail!("cannot start a server on the restored data: {cause}; see {}", log_path.display());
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
            if let full @ Err(_) = self.datadir.ensure_disk_reserve() {
                disk_check = full;
                let _ = self.process.0.kill();
            }
            self.context.with_tool_file_access(|| Ok(self.process.io_progress())).unwrap_or_default()
        };
        let done = run_with_stall_timeout(description, self.context.config.stall_timeout, progress, work);
        disk_check.and(done)
    }

    /// Runs `work`, which connects to the server's socket, under [`Self::run_with_stall_and_disk_watchdog`]. A
    /// compromised server could replace its socket with a symlink to the member's, so the path is resolved with the
    /// server's permissions.
    fn run_with_socket_access<T: Send + 'static>(
        &mut self,
        description: &str,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let context = self.context.clone();
        self.run_with_stall_and_disk_watchdog(description, move || context.with_tool_file_access(work))
    }

    /// Runs `query` on a new connection to the scratch server, under [`Self::run_with_stall_and_disk_watchdog`].
    pub fn with_connection<T: Send + 'static>(
        &mut self,
        query: impl FnOnce(&mut Conn) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (socket, user) = (self.socket.clone(), self.context.member.mariadb.admin_user.clone());
        // The connection has no handler for `LOAD DATA LOCAL`, so the server cannot request a file from this process.
        let mut connection = self.run_with_socket_access("the temporary server", move || {
            sql::connect_for_long_statements(&socket, &user).map_err(sql::to_readable_error)
        })?;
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
        let status = self.context.wait_for_tool(&mut self.process, "the temporary server")?;
        ensure!(status.success(), "the temporary server ended with {status}");
        Ok(())
    }
}

/// Gives restored data a new state UUID, so that Galera never mistakes a member with the old data for one that is
/// merely behind or ahead. Returns the new position and what an operator must review in the data.
///
/// Only Galera can write the UUID into InnoDB, so this briefly bootstraps a single-node cluster with a random name.
/// The same applies to the GTID counter, which is raised above the numbers of the restored and the discarded
/// transactions. A commit stores it in InnoDB, from where an SST passes it to the other members.
pub(crate) fn assign_new_state_uuid(
    context: &BackupContext,
    data: &PreparedDatadir,
    highest_gtid_sequence: Option<u64>,
) -> Result<(Position, RestoreReview)> {
    let options = [
        &format!("--wsrep-provider={}", context.config.provider.display()),
        &format!("--wsrep-cluster-name={:.23}", random_uuid()?.to_string()),
        "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0;gcache.size=1M",
        "--wsrep-on=ON",
        "--wsrep-gtid-mode=ON",
        "--wsrep-new-cluster",
        "--wsrep-cluster-address=gcomm://",
        "--wsrep-node-address=127.0.0.1",
        "--wsrep-sst-method=skip",
        "--binlog-format=ROW",
    ];
    let mut server = ScratchServer::start_with_options(context, data, &options)?;
    let seed_file = context.member.paths.seed_file.clone();
    let review = server.with_connection(move |server| {
        while sql::query_name_value_pairs(server, "SHOW STATUS LIKE 'wsrep_ready'")?
            .iter()
            .all(|(_, ready)| ready != "ON")
        {
            std::thread::sleep(Duration::from_millis(100));
        }
        let now = first_sequence_at(host::clock::unix_time_secs());
        raise_gtid_counter(server, highest_gtid_sequence.unwrap_or_default().max(now))?;
        // Appliers and binlog replay mark an event SLAVESIDE_DISABLED. The agents resume those that have a record. The
        // table of records exists only if the event scheduler was in use.
        let disabled = "SELECT CONCAT(db, '.', name) FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'";
        let unrecorded = format!(
            "{disabled} AND (BINARY db, BINARY name) NOT IN \
             (SELECT BINARY db, BINARY name FROM mariadb_galera.scheduled_events)"
        );
        let names: Vec<LossyUtf8Column> = server.query(unrecorded).or_else(|_| server.query(disabled))?;
        Ok(RestoreReview {
            undeclared_accounts: list_undeclared_accounts(server, &seed_file)?,
            disabled_events: names.into_iter().map(|LossyUtf8Column(name)| name).collect(),
        })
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
    Ok((position, review))
}
