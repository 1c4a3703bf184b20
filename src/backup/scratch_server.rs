//! A server on unpacked data. Nobody reaches it but by its socket, in a folder of our own, and it runs no events.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use galera::grastate::{self, Grastate};
use galera::position::Position;
use host::datadir::DataDir;
use host::files::{remove_durably, write_atomically};
use host::log;
use host::mariadbd::{ProgressCounter, wait_with_stall_timeout};
use host::processes::{ProcessHandle, kill_clients_of_socket};
use host::random::random_uuid;
use host::sql::{self, LossyText};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::context::BackupContext;
use crate::prepare::PreparedDatadir;
use crate::stall_watchdog::{KillOnDropChild, command_killed_with_parent, ensure_disk_reserve, run_with_stall_timeout};

pub(crate) struct ScratchServer<'a> {
    context: &'a BackupContext,
    datadir: &'a PreparedDatadir,
    process: KillOnDropChild,
    socket: PathBuf,
}

fn scratch_socket_path(context: &BackupContext) -> PathBuf {
    context.config.run_dir.join("scratch.sock")
}

/// A run that is killed while it starts its server has not tied that to itself yet. The next run would take it for its
/// own, and prove or dump other data. Only who has the lock may.
pub(crate) fn kill_orphaned_scratch_server(context: &BackupContext) {
    if kill_clients_of_socket(&context.member.mariadb.program, &scratch_socket_path(context)) {
        log::warn("scratch.orphaned", &[]);
    }
}

impl<'a> ScratchServer<'a> {
    /// One that is in no group.
    pub fn start(context: &'a BackupContext, data: &'a PreparedDatadir) -> Result<ScratchServer<'a>> {
        ScratchServer::start_with_options(context, data, &[])
    }

    /// With further options.
    pub fn start_with_options(
        context: &'a BackupContext,
        datadir: &'a PreparedDatadir,
        options: &[&str],
    ) -> Result<ScratchServer<'a>> {
        let (program, socket) = (&context.member.mariadb.program, scratch_socket_path(context));
        let package = program.ancestors().nth(2).context("mariadbd lies in no package")?;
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
            command_killed_with_parent(program)
                .arg("--no-defaults")
                .args(paths.map(|(name, path)| format!("--{name}={}", path.display())))
                .args(["--skip-networking", "--skip-slave-start", "--skip-symbolic-links", "--max-allowed-packet=1G"])
                // After a crash it is made anew.
                .args(["--innodb-flush-log-at-trx-commit=0", "--innodb-buffer-pool-load-at-startup=OFF"])
                // What the cluster has accepted is not judged again.
                .arg("--innodb-strict-mode=OFF")
                .args(&context.config.server_options)
                .args(&datadir.server_options)
                .args(options)
                .current_dir(&datadir.path)
                .stdout(log.try_clone().context("share a log")?)
                .stderr(log),
        )?;
        let (pid, user) = (i32::try_from(process.0.id())?, context.member.mariadb.admin_user.clone());
        let mut scratch = ScratchServer { context, datadir, process, socket: socket.clone() };
        scratch.run_with_watchdog("the start of a server on the backup", move || {
            while let Err(e) = sql::connect(&socket, &user) {
                if ProcessHandle::from_pid(pid).is_none() || matches!(e, mysql::Error::MySqlError(_)) {
                    bail!("no server runs on its data ({}); see {}", sql::to_readable_error(e), log_path.display());
                }
                std::thread::sleep(Duration::from_millis(100));
            }
            Ok(())
        })?;
        Ok(scratch)
    }

    /// Does this for as long as the server reads or writes, and leaves room on the member's disk.
    pub fn run_with_watchdog<T: Send + 'static>(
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
        let done = run_with_stall_timeout(description, self.context.member.timeouts.join_stall, progress, work);
        disk_check.and(done)
    }

    /// The same with a connection to it.
    pub fn with_connection<T: Send + 'static>(
        &mut self,
        query: impl FnOnce(&mut Conn) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let connected = sql::connect_for_long_statements(&self.socket, &self.context.member.mariadb.admin_user);
        let mut connection = connected.map_err(sql::to_readable_error)?;
        self.run_with_watchdog("the server on the backup", move || query(&mut connection))
    }

    /// A client program that connects to it.
    pub fn client_command(&self, program: &str) -> Command {
        let mut client = self.context.mariadb_tool_command(program);
        client.args(["--no-defaults", "--skip-ssl", "--max-allowed-packet=1G", "--socket"]).arg(&self.socket);
        client.args(["--user", &self.context.member.mariadb.admin_user]);
        client
    }

    /// Ends it in order, so that all is in its files.
    pub fn stop(mut self) -> Result<()> {
        // Its answer may not come any more.
        let _ = self.with_connection(|server| Ok(server.query_drop("SHUTDOWN")?));
        let stall_timeout = self.context.member.timeouts.wsrep_recover_stall;
        let status = wait_with_stall_timeout(
            &mut self.process.0,
            "the server on the backup",
            stall_timeout,
            &ProgressCounter::default(),
        )?;
        ensure!(status.success(), "the server on the backup ended with {status}");
        Ok(())
    }
}

/// Gives the data a history of its own, so that Galera itself never takes an old member for one that is only behind,
/// or ahead. Only Galera can write that into InnoDB: it runs once, alone, under a name that nobody knows. Returns its
/// position, and the events that run nowhere.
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
        // An event runs on the member on which it was made. All others, and whoever applies a log, have it so.
        Ok(server.query_map(
            "SELECT CONCAT(db, '.', name) FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'",
            |LossyText(name)| name,
        )?)
    })?;
    server.stop()?;
    remove_durably(&data.path.join("galera.cache"))?;
    let state =
        DataDir::new(&data.path).inspect().grastate.content().cloned().context("Galera left no grastate.dat")?;
    let position = Position::from_raw(state.uuid, state.seqno).context("Galera left no position")?;
    // It was not the last to leave the cluster that it is to begin.
    let state = Grastate { safe_to_bootstrap: false, ..state };
    write_atomically(&data.path.join(grastate::FILE_NAME), state.render().as_bytes(), 0o640)?;
    Ok((position, disabled_events))
}
