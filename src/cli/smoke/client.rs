//! The smoke test's SQL client: a TCP connection that works on a uniquely named table.

use anyhow::{Context, Result};
use host::agent_api::tls::install_crypto_provider;
use host::sql::{quote_identifier, quote_literal, to_readable_error};
use mysql::prelude::Queryable;
use mysql::{Conn, OptsBuilder, SslOpts};

use super::config::{SmokeConfig, SqlEndpoint};

const ER_LOCK_DEADLOCK: u16 = 1213;
/// Maximum number of attempts for a statement that Galera aborts with a deadlock error.
const MAX_ATTEMPTS: u32 = 10;

/// A SQL connection that writes or reads one smoke test token.
pub struct SmokeSession {
    connection: Conn,
    database: String,
    table: String,
    token: String,
    /// The member that serves this connection.
    pub member: String,
}

impl SmokeSession {
    /// Connects to `endpoint`. The connect and every later read and write time out after `step_timeout`.
    pub fn connect(config: &SmokeConfig, endpoint: &SqlEndpoint, token: &str) -> Result<SmokeSession> {
        let mut options = OptsBuilder::new()
            .ip_or_hostname(Some(&endpoint.address))
            .tcp_port(endpoint.port)
            .user(Some(&config.user))
            .pass(Some(config.password.reveal()))
            .prefer_socket(false)
            .init(vec!["SET SESSION sql_mode = 0, autocommit = 1"])
            .tcp_connect_timeout(Some(config.step_timeout))
            .read_timeout(Some(config.step_timeout))
            .write_timeout(Some(config.step_timeout))
            // Set explicitly, so that the client library does not query the server for it.
            .max_allowed_packet(Some(16 * 1024 * 1024));
        if let Some(tls) = &config.tls {
            install_crypto_provider();
            options = options.ssl_opts(
                SslOpts::default().with_root_cert_path(Some(tls.ca.clone())).with_danger_skip_domain_validation(true),
            );
        }
        let mut connection = Conn::new(options)
            .map_err(to_readable_error)
            .with_context(|| format!("could not connect as {}", config.user))?;
        let served_by: Option<String> = connection
            .query_first("SELECT @@wsrep_node_name")
            .map_err(to_readable_error)
            .context("could not query wsrep_node_name")?;
        Ok(SmokeSession {
            connection,
            database: config.database.clone(),
            table: format!("{}.{}", quote_identifier(&config.database), quote_identifier(&format!("smoke_{token}"))),
            token: token.to_owned(),
            member: galera::node_name::instance_of(&served_by.unwrap_or_default()),
        })
    }

    /// Returns the unique value that this test run writes and then expects on every member.
    pub fn token(&self) -> &str {
        &self.token
    }

    /// Creates this run's table, and the smoke test database if it does not exist.
    pub fn create_table(&mut self) -> Result<()> {
        let existing: Option<u8> = self
            .connection
            .query_first(format!(
                "SELECT 1 FROM information_schema.SCHEMATA WHERE SCHEMA_NAME = {}",
                quote_literal(&self.database)
            ))
            .map_err(to_readable_error)
            .context("could not look up the test database")?;
        // DDL briefly blocks the whole cluster, so avoid it if the database exists.
        if existing.is_none() {
            let statement = format!("CREATE DATABASE IF NOT EXISTS {}", quote_identifier(&self.database));
            self.retry_on_deadlock(|c| c.query_drop(&statement)).context("could not create the test database")?;
        }
        let statement = format!("CREATE TABLE {} (token CHAR(36) PRIMARY KEY) ENGINE=InnoDB", self.table);
        self.retry_on_deadlock(|c| c.query_drop(&statement)).context("could not create the test table")
    }

    pub fn insert_token(&mut self) -> Result<()> {
        let statement = format!("INSERT INTO {} VALUES ({})", self.table, quote_literal(&self.token));
        self.retry_on_deadlock(|c| c.query_drop(&statement)).context("could not insert the test row")
    }

    pub fn read_token(&mut self) -> Result<Option<String>> {
        let statement = format!("SELECT token FROM {}", self.table);
        self.retry_on_deadlock(|c| c.query_first(&statement)).context("could not read back the test row")
    }

    /// Sets `wsrep_sync_wait`, so that later reads see everything that was committed on any member before them.
    pub fn enable_sync_wait(&mut self) -> Result<()> {
        self.connection
            .query_drop("SET SESSION wsrep_sync_wait = 1")
            .map_err(to_readable_error)
            .context("could not set wsrep_sync_wait")
    }

    pub fn drop_table(&mut self) -> Result<()> {
        let statement = format!("DROP TABLE {}", self.table);
        self.retry_on_deadlock(|c| c.query_drop(&statement)).context("could not drop the test table")
    }

    /// Runs `step`, retrying on deadlock errors. Galera returns one for a statement that conflicts with another
    /// member's DDL in the same database, which happens if the smoke test runs on several instances at once.
    fn retry_on_deadlock<T>(&mut self, mut step: impl FnMut(&mut Conn) -> mysql::Result<T>) -> Result<T> {
        for _ in 1..MAX_ATTEMPTS {
            match step(&mut self.connection) {
                Err(mysql::Error::MySqlError(e)) if e.code == ER_LOCK_DEADLOCK => {}
                other => return other.map_err(to_readable_error),
            }
        }
        step(&mut self.connection).map_err(to_readable_error)
    }
}
