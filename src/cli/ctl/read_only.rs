//! `galera-ctl read-only`: stores the mode in the writer record, and waits until the writer has followed it.

use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use clap::Subcommand;
use galera::transaction_id::Gtid;
use host::agent_api::switchover::fetch_statuses;
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::examples;
use host::sql::{self, to_readable_error};
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::exit_codes::ProgramExit;
use protocol::timers::SWITCHOVER_TIMEOUT;
use protocol::types::writer::ReadOnlyMode;

use super::switchover::print_refusal;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A current read waits for flow control and schema changes.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Subcommands of `galera-ctl read-only`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Subcommand)]
pub enum ReadOnlySubcommand {
    /// Refuse the applications' writes
    ///
    /// Open transactions are given time to finish, and all application sessions end once. The command returns when no
    /// application can commit, and prints the final GTID.
    #[command(after_help = examples(&[("Stop writes for a cutover", "galera-ctl read-only on")]))]
    On,
    /// Accept the applications' writes again
    #[command(after_help = examples(&[("Resume writes", "galera-ctl read-only off")]))]
    Off,
}

impl ReadOnlySubcommand {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        if !config.single_writer {
            return Ok(print_refusal(&"read-only mode needs proxies; without them, all members accept writes"));
        }
        let is_on = self == ReadOnlySubcommand::On;
        agent::store_read_only_mode(config, is_on)
            .context("could not store the mode; check it with `galera-ctl status`")?;
        let writer = wait_for_writer(config, if is_on { ReadOnlyMode::InForce } else { ReadOnlyMode::Off })?;
        if !is_on {
            print_line!("The cluster accepts writes. The writer is {writer}.");
            return Ok(ProgramExit::Done);
        }
        print_line!("The cluster is read-only. Administrators and replication can still write.");
        print_line!("{}", describe_final_gtid(config).context("could not read the final GTID; repeat the command")?);
        Ok(ProgramExit::Done)
    }
}

/// Opens a session in which each statement first waits for all earlier commits.
fn connect(config: &MemberConfig) -> Result<Conn> {
    let server = &config.mariadb;
    let mut connection = sql::connect_with_timeout(&server.socket, &server.admin_user, STATEMENT_TIMEOUT)
        .map_err(to_readable_error)
        .with_context(|| format!("could not connect to mariadbd on {}", config.instance))?;
    connection.query_drop("SET SESSION wsrep_sync_wait = 3, wsrep_dirty_reads = OFF").map_err(to_readable_error)?;
    Ok(connection)
}

/// Returns the name of the writer once it is in `mode`.
fn wait_for_writer(config: &MemberConfig, mode: ReadOnlyMode) -> Result<String> {
    let (started_at, timeout) = (Instant::now(), config.timeouts.drain_grace + SWITCHOVER_TIMEOUT);
    let members: Vec<_> = config.cluster.members.iter().collect();
    while started_at.elapsed() < timeout {
        let statuses = fetch_statuses(config, &members);
        // A writer that was cut off may not have noticed yet.
        let last_term = statuses.iter().filter_map(|status| status.term).max();
        if let Some(writer) = statuses.into_iter().find(|s| s.is_open() && s.term == last_term && s.read_only == mode) {
            return Ok(writer.member);
        }
        sleep(POLL_INTERVAL);
    }
    bail!(
        "the mode is stored, but no writer has applied it within {} s. It takes effect as soon as one can. Check \
         `galera-ctl status`, and look for an import or a large transaction in the writer's process list. Then repeat \
         the command",
        timeout.as_secs()
    )
}

fn describe_final_gtid(config: &MemberConfig) -> Result<String> {
    // Reading a table makes the query wait for all earlier commits.
    let query = "SELECT @@gtid_binlog_pos, @@wsrep_gtid_mode, @@wsrep_gtid_domain_id FROM mariadb_galera.writer";
    let row: Option<(String, bool, u32)> = connect(config)?.query_first(query).map_err(to_readable_error)?;
    let (position, is_cluster_wide, domain_id) = row.context("this member has no writer record")?;
    if !is_cluster_wide {
        return Ok(format!("Final GTID, valid only on {}: {position}", config.instance));
    }
    let mut gtids = position.split(',').filter_map(|gtid| gtid.parse::<Gtid>().ok());
    let gtid =
        gtids.find(|gtid| gtid.domain_id == domain_id).context("the binary log has no replicated transaction")?;
    Ok(format!("Final GTID: {gtid}"))
}
