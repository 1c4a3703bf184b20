//! The stall thread's access to `mariadbd`: its queries, and the means to isolate or kill the server.

use std::time::Duration;

use anyhow::{Context, Result};
use host::config::MemberConfig;
use host::processes::{ProcessHandle, find_mariadbd};
use host::sql::{self, to_readable_error};
use host::state::server_marker::ServerMarker;
use mysql::Conn;
use mysql::prelude::Queryable;
use nix::sys::signal::Signal;

pub(super) const STATEMENT_TIMEOUT: Duration = Duration::from_secs(3);

/// Keeps one connection to the server, so that slow logins do not look like a stall.
pub(super) struct LocalServer {
    config: MemberConfig,
    process: Option<ProcessHandle>,
    connection: Option<Conn>,
}

impl LocalServer {
    pub(super) fn new(config: MemberConfig) -> LocalServer {
        LocalServer { config, process: None, connection: None }
    }

    /// Returns `None` if no server runs, and once after each exit, even if a new server has started since.
    pub(super) fn find_process(&mut self) -> Option<ProcessHandle> {
        if self.process.take_if(|process| !process.is_alive()).is_some() {
            self.connection = None;
            return None;
        }
        let find = || find_mariadbd(&self.config.mariadb.defaults_file).map(|(process, _)| process);
        self.process = self.process.or_else(find);
        self.process
    }

    pub(super) fn is_isolated(&self) -> bool {
        self.marker().is_set()
    }

    fn marker(&self) -> ServerMarker {
        ServerMarker::isolation(&self.config.paths.run_dir)
    }

    /// Cuts the server's Galera connections. The setting ends with the process.
    pub(super) fn isolate(&mut self) -> Result<()> {
        self.marker().set(self.process.context("mariadbd has exited")?.process_id())?;
        self.set_isolated(true)
    }

    pub(super) fn rejoin(&mut self) -> Result<()> {
        self.set_isolated(false)?;
        self.marker().remove()
    }

    fn set_isolated(&mut self, is_isolated: bool) -> Result<()> {
        let statement = format!("SET GLOBAL wsrep_provider_options = 'gmcast.isolate={}'", u8::from(is_isolated));
        self.query(|c| c.query_drop(statement)).map_err(to_readable_error).context("could not set gmcast.isolate")
    }

    /// Kills the process that [`Self::find_process`] returned last.
    pub(super) fn kill(&self) -> Result<()> {
        self.process.map_or(Ok(()), |process| process.send_signal(Signal::SIGKILL))
    }

    pub(super) fn query<T>(&mut self, run: impl FnOnce(&mut Conn) -> mysql::Result<T>) -> mysql::Result<T> {
        let mut connection = self.connection.take().map_or_else(|| self.connect(), Ok)?;
        let result = run(&mut connection);
        self.connection = matches!(result, Ok(_) | Err(mysql::Error::MySqlError(_))).then_some(connection);
        result
    }

    fn connect(&self) -> mysql::Result<Conn> {
        let server = &self.config.mariadb;
        let mut connection = sql::connect_long_lived(&server.socket, &server.admin_user, STATEMENT_TIMEOUT)?;
        // Otherwise queries fail once the member has left.
        connection.query_drop("SET SESSION wsrep_on = OFF")?;
        Ok(connection)
    }
}
