//! A server on unpacked data. Nobody reaches it but by its socket, in a folder of our own, and it runs no events.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::job::Job;
use super::moving::{Running, leaves_room, tied, while_it_moves};
use super::unpacking::Unpacked;
use crate::galera::grastate::{self, Grastate};
use crate::galera::position::Position;
use crate::host::datadir::DataDir;
use crate::host::files::{remove_durably, write_atomically};
use crate::host::mariadbd::{Work, wait_while_it_works};
use crate::host::processes::{Handle, end_with_socket};
use crate::host::random::random_uuid;
use crate::host::sql;
use crate::log;

pub(super) struct Scratch<'a> {
    job: &'a Job,
    data: &'a Unpacked,
    server: Running,
    socket: PathBuf,
}

fn socket(job: &Job) -> PathBuf {
    job.config.run_dir.join("scratch.sock")
}

/// A run that is killed while it starts its server has not tied that to itself yet. The next run would take it for its
/// own, and prove or dump other data. Only who has the lock may.
pub(super) fn end_orphan(job: &Job) {
    if end_with_socket(&job.member.mariadb.program, &socket(job)) {
        log::warn("scratch.orphaned", &[]);
    }
}

impl<'a> Scratch<'a> {
    /// One that is in no group.
    pub fn on(job: &'a Job, data: &'a Unpacked) -> Result<Scratch<'a>> {
        Scratch::with(job, data, &[])
    }

    /// With further options.
    pub fn with(job: &'a Job, data: &'a Unpacked, options: &[&str]) -> Result<Scratch<'a>> {
        let (program, socket) = (&job.member.mariadb.program, socket(job));
        let package = program.ancestors().nth(2).context("mariadbd lies in no package")?;
        let (log, said) = job.log_for("scratch-server")?;
        let paths: [(&str, &Path); 8] = [
            ("basedir", package),
            ("plugin-dir", &package.join("lib/plugin")),
            ("lc-messages-dir", &package.join("share")),
            ("datadir", &data.folder),
            ("tmpdir", &job.config.tmp_dir),
            ("secure-file-priv", &job.config.tmp_dir),
            ("socket", &socket),
            ("pid-file", &socket.with_extension("pid")),
        ];
        let server = Running::start(
            tied(program)
                .arg("--no-defaults")
                .args(paths.map(|(name, path)| format!("--{name}={}", path.display())))
                .args(["--skip-networking", "--skip-slave-start", "--skip-symbolic-links", "--max-allowed-packet=1G"])
                // After a crash it is made anew.
                .args(["--innodb-flush-log-at-trx-commit=0", "--innodb-buffer-pool-load-at-startup=OFF"])
                // What the cluster has accepted is not judged again.
                .arg("--innodb-strict-mode=OFF")
                .args(&job.config.server_options)
                .args(&data.options)
                .args(options)
                .current_dir(&data.folder)
                .stdout(log.try_clone().context("share a log")?)
                .stderr(log),
        )?;
        let (pid, user) = (i32::try_from(server.0.id())?, job.member.mariadb.admin_user.clone());
        let mut scratch = Scratch { job, data, server, socket: socket.clone() };
        scratch.while_it_works("the start of a server on the backup", move || {
            while let Err(e) = sql::connect(&socket, &user) {
                if Handle::of(pid).is_none() || matches!(e, mysql::Error::MySqlError(_)) {
                    bail!("no server runs on its data ({}); see {}", sql::in_words(e), said.display());
                }
                std::thread::sleep(Duration::from_millis(100));
            }
            Ok(())
        })?;
        Ok(scratch)
    }

    /// Does this for as long as the server reads or writes, and leaves room on the member's disk.
    pub fn while_it_works<T: Send + 'static>(
        &mut self,
        what: &str,
        work: impl FnOnce() -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let mut room = Ok(());
        let moved = || {
            if let full @ Err(_) = leaves_room(&self.data.folder) {
                room = full;
                let _ = self.server.0.kill();
            }
            self.server.moved()
        };
        let done = while_it_moves(what, self.job.member.timeouts.join_stall, moved, work);
        room.and(done)
    }

    /// The same with a connection to it.
    pub fn ask<T: Send + 'static>(&mut self, ask: impl FnOnce(&mut Conn) -> Result<T> + Send + 'static) -> Result<T> {
        let connected = sql::connect_patiently(&self.socket, &self.job.member.mariadb.admin_user);
        let mut connection = connected.map_err(sql::in_words)?;
        self.while_it_works("the server on the backup", move || ask(&mut connection))
    }

    /// A client program that connects to it.
    pub fn client(&self, program: &str) -> Command {
        let mut client = self.job.program(program);
        client.args(["--no-defaults", "--skip-ssl", "--max-allowed-packet=1G", "--socket"]).arg(&self.socket);
        client.args(["--user", &self.job.member.mariadb.admin_user]);
        client
    }

    /// Ends it in order, so that all is in its files.
    pub fn stop(mut self) -> Result<()> {
        // Its answer may not come any more.
        let _ = self.ask(|server| Ok(server.query_drop("SHUTDOWN")?));
        let stall = self.job.member.timeouts.recover_stall;
        let status = wait_while_it_works(&mut self.server.0, "the server on the backup", stall, &Work::default())?;
        ensure!(status.success(), "the server on the backup ended with {status}");
        Ok(())
    }
}

/// Gives the data a history of its own, so that Galera itself never takes an old member for one that is only behind,
/// or ahead. Only Galera can write that into InnoDB: it runs once, alone, under a name that nobody knows. Returns its
/// position, and the events that run nowhere.
pub(super) fn begin_history(job: &Job, data: &Unpacked) -> Result<(Position, Vec<String>)> {
    let options = [
        &format!("--wsrep-provider={}", job.config.provider.display()),
        &format!("--wsrep-cluster-name={:.23}", random_uuid()?.to_string()),
        "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:0;gcache.size=1M",
        "--wsrep-on=ON",
        "--wsrep-new-cluster",
        "--wsrep-cluster-address=gcomm://",
        "--wsrep-node-address=127.0.0.1",
        "--wsrep-sst-method=skip",
        "--binlog-format=ROW",
    ];
    let mut server = Scratch::with(job, data, &options)?;
    let off: Vec<String> = server.ask(|server| {
        while sql::pairs(server, "SHOW STATUS LIKE 'wsrep_ready'")?.iter().all(|(_, ready)| ready != "ON") {
            std::thread::sleep(Duration::from_millis(100));
        }
        // An event runs on the member on which it was made. All others, and whoever applies a log, have it so.
        Ok(server.query_map(
            "SELECT CONCAT(db, '.', name) FROM mysql.event WHERE status = 'SLAVESIDE_DISABLED'",
            |sql::Text(name)| name,
        )?)
    })?;
    server.stop()?;
    remove_durably(&data.folder.join("galera.cache"))?;
    let state = DataDir::at(&data.folder).look().grastate.present().cloned().context("Galera left no grastate.dat")?;
    let position = Position::from_raw(state.uuid, state.seqno).context("Galera left no position")?;
    // It was not the last to leave the cluster that it is to begin.
    let state = Grastate { safe_to_bootstrap: false, ..state };
    write_atomically(&data.folder.join(grastate::FILE_NAME), state.render().as_bytes(), 0o640)?;
    Ok((position, off))
}
