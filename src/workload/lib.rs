//! What a server is working on, from MariaDB's own statistics. No table of an application is opened.
//!
//! | Modules | Purpose |
//! |---|---|
//! | [`report`] | The workload as the agent sends it and `--json` prints it |
//! | [`activity`], `locks`, `blockers` | The sessions with their transactions, and who waits for whom |
//! | `accounts`, [`statement_kinds`], [`sizes`] | The other parts of the report |
//! | [`summary`] | The figures for the diagnosis and the metrics |
//! | [`sections`] | The tables that the terminal and the dashboard show |
//! | [`kill`] | Ending sessions |

mod accounts;
pub mod activity;
mod blockers;
pub mod kill;
mod locks;
pub mod report;
pub mod sections;
pub mod sizes;
pub mod statement_kinds;
pub mod summary;

use std::time::Duration;

use anyhow::{Context, Result};
use host::config::MariaDbConfig;
use host::sql::{self, to_readable_error};
use mysql::Conn;
use mysql::prelude::Queryable;

/// Opens a session that works without quorum, and that waits for no lock.
pub fn connect(server: &MariaDbConfig) -> Result<Conn> {
    let connection = sql::connect_with_timeout(&server.socket, &server.admin_user, Duration::from_secs(5));
    let prepare = |mut it: Conn| it.query_drop("SET SESSION wsrep_on = OFF, lock_wait_timeout = 0").map(|()| it);
    connection.and_then(prepare).map_err(to_readable_error).context("could not connect to mariadbd")
}
