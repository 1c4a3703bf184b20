//! `galera-ctl schema change`: a rolling schema upgrade (RSU) of the local member. The statement is sent over the local
//! MariaDB socket, never through an agent.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use host::agent_api::proxy_drain::wait_for_proxy_statuses;
use host::config::MemberConfig;
use host::sql::{self, connect_for_long_statements};
use host::{out_of_rotation, print_line};
use mysql::prelude::Queryable;
use operations::rolling_work_precheck::{check_clients_can_drain, is_rsu_safe};
use protocol::exit_codes::ProgramExit;
use protocol::format::format_names;
use protocol::terminal_text::wrap_indented;
use protocol::types::observation::PeerStatus;
use tooling::cli::{examples, print_error};
use tooling::observer::schema_monitor::{MIN_SCAN_INTERVAL, query_schema_fingerprint};
use tooling::progress_meter::ProgressMeter;

use super::{POLL_INTERVAL, RollingMemberOperation};
use crate::ctl::switchover_and_rotation::{DrainGraceArgs, poll_members, print_refusal};

/// Maximum wait for the table's metadata lock. Kept short because RSU pauses Galera: a transaction that commits
/// meanwhile waits for the statement while still holding the table.
const LOCK_WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of attempts to drain clients and run the statement while another session holds the table.
const MAX_ATTEMPTS: u32 = 3;

/// Subcommands of `galera-ctl schema`.
#[derive(Debug, Clone, Subcommand)]
pub enum SchemaSubcommand {
    /// Alter a table on this member while the others serve clients
    ///
    /// The statement is not replicated. Run the same command on each member, one after the other.
    #[command(after_help = examples(&[(
        "Add an index on this member",
        "galera-ctl schema change --compatible \\\n    'CREATE INDEX by_date ON shop.orders (created_at)'",
    )]))]
    Change {
        /// A single ALTER TABLE, CREATE INDEX or DROP INDEX statement that names its table as DATABASE.TABLE
        statement: String,
        /// Confirm that rows can replicate in both directions between the old and new table definitions
        #[arg(long)]
        compatible: bool,
        #[command(flatten)]
        grace: DrainGraceArgs,
    },
}

impl SchemaSubcommand {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let SchemaSubcommand::Change { statement, compatible, grace } = self;
        let (local, server) = (config.self_and_peers()?.0, &config.mariadb);
        if !is_rsu_safe(&statement) {
            return Ok(print_refusal(
                &"the statement must be one ALTER TABLE, CREATE INDEX or DROP INDEX, without PARTITION, RENAME, \
                  TABLESPACE, UNIQUE, PRIMARY or CHECK: members would get different rows",
            ));
        }
        // Check this early: the server would reject the statement only after the clients have been drained.
        if !statement.contains('.') {
            print_error("galera-ctl", "the statement must name its table as DATABASE.TABLE");
            return Ok(ProgramExit::Usage);
        }
        if !compatible {
            return Ok(print_refusal(
                &"table definitions will differ between members for a while, and a member that cannot apply a row is \
                  evicted as inconsistent. Adding a non-unique index is safe. So is adding a last column with a \
                  default, while no client uses it. If the old and new row formats are compatible, add --compatible",
            ));
        }
        let operation = RollingMemberOperation::new(local, config)?;
        if let Err(blocker) = operation.check_preconditions(&poll_members(config)) {
            return Ok(print_refusal(&blocker));
        }
        let out_of_service = out_of_rotation::is_out_of_rotation(&config.paths.state_dir);
        if let Err(blocker) =
            check_clients_can_drain(&local.name, out_of_service, &wait_for_proxy_statuses(&operation.client, local)?)
        {
            return Ok(print_refusal(&blocker));
        }
        let change = |active_sessions| {
            // Proxies do not disconnect the remaining sessions of a draining member.
            ensure!(
                active_sessions == 0,
                "the table was not changed: the active sessions would hang during the change. Retry, or use a longer \
                 --wait"
            );
            print_line!("Running the statement on {}. SHOW PROCESSLIST shows its progress.", local.name);
            let _meter = ProgressMeter::for_activity("Changing the table");
            run_ddl_with_rsu(&server.socket, &server.admin_user, &statement, LOCK_WAIT_TIMEOUT)
                .map_err(sql::to_readable_error)
                .with_context(|| {
                    format!(
                        "the schema change failed on {}; check with SHOW CREATE TABLE whether it was applied",
                        local.name
                    )
                })
        };
        // Without a fingerprint, the closing message is only less specific.
        let read_fingerprint = || query_schema_fingerprint(server).ok().flatten();
        let (started_at, old_fingerprint) = (Instant::now(), read_fingerprint());
        let mut attempts = 1;
        while !operation.run_fenced_and_drained(grace, change)? {
            ensure!(
                attempts < MAX_ATTEMPTS,
                "the table was not changed: another session held it in each of {attempts} attempts. \
                 information_schema.INNODB_TRX on this member lists open transactions. Let them finish, keep clients \
                 away from this member, and run this again"
            );
            attempts += 1;
            print_line!(
                "Another session has held the table for {} s; it is still unchanged. Starting attempt {attempts}.",
                LOCK_WAIT_TIMEOUT.as_secs()
            );
            operation.wait_until_healthy()?;
        }
        print_line!("The table was changed on {}.", local.name);
        operation.wait_until_healthy()?;
        // Fingerprints cover only columns and indexes, so they do not show changes such as a new comment.
        let new_fingerprint = read_fingerprint().filter(|new| old_fingerprint.as_ref().is_some_and(|old| old != new));
        let unchanged = new_fingerprint.map(|new| wait_for_peer_fingerprints(config, &new, started_at));
        print_line!("{}", wrap_indented("", &next_step_message(unchanged.as_deref())));
        Ok(ProgramExit::Done)
    }
}

/// Returns the other members whose schema differs from `fingerprint`. A member that was changed just before
/// `started_at` reports its old schema until its agent's next scan, so this waits for that scan.
fn wait_for_peer_fingerprints(config: &MemberConfig, fingerprint: &str, started_at: Instant) -> Vec<String> {
    const SCAN_MARGIN: Duration = Duration::from_secs(3);
    let _meter = ProgressMeter::for_activity("Comparing table definitions with the other members");
    loop {
        let is_scan_due = started_at.elapsed() > MIN_SCAN_INTERVAL + SCAN_MARGIN;
        let unchanged = members_with_other_schema(&poll_members(config), &config.instance, fingerprint);
        if unchanged.is_empty() || is_scan_due {
            return unchanged;
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

fn members_with_other_schema(peers: &[PeerStatus], local_name: &str, fingerprint: &str) -> Vec<String> {
    let has_same_schema = |peer: &PeerStatus| {
        peer.observation().and_then(|o| o.schema.as_ref()).is_some_and(|schema| schema.fingerprint == fingerprint)
    };
    let others = peers.iter().filter(|peer| peer.member.name != local_name && !has_same_schema(peer));
    others.map(|peer| peer.member.name.clone()).collect()
}

/// Builds the closing message of a schema change, which says where the command must still run. `unchanged` holds the
/// members that lack the change; `None` if that is unknown.
fn next_step_message(unchanged: Option<&[String]>) -> String {
    match unchanged {
        None => "Run the same command on each member that does not have this change yet.".into(),
        Some([]) => "All members have the same table definitions. The schema change is complete.".into(),
        Some(names) => format!(
            "These members do not report the new table definition yet: {}. Run the same command once on each.",
            format_names(names)
        ),
    }
}

/// Runs a DDL statement on this member only (rolling schema upgrade). Galera desyncs the member until the statement
/// ends, even if it fails. Returns `false`, with nothing changed, if the table stays locked for `lock_wait`.
fn run_ddl_with_rsu(socket: &Path, user: &str, statement: &str, lock_wait: Duration) -> mysql::Result<bool> {
    const ER_LOCK_WAIT_TIMEOUT: u16 = 1205;
    let (mut connection, seconds) = (connect_for_long_statements(socket, user)?, lock_wait.as_secs());
    connection.query_drop(format!("SET SESSION wsrep_OSU_method = 'RSU', SESSION lock_wait_timeout = {seconds}"))?;
    match connection.query_drop(statement) {
        Err(mysql::Error::MySqlError(e)) if e.code == ER_LOCK_WAIT_TIMEOUT => Ok(false),
        result => result.map(|()| true),
    }
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::*;
    use protocol::types::schema_fingerprint::SchemaSummary;

    use super::*;

    #[test]
    fn closing_message_names_only_members_that_lack_the_change() {
        let message = |fingerprints: [&str; 3]| {
            let peers = (0..).zip(fingerprints).map(|(n, fingerprint)| {
                let mut observation = primary_member(n, 9, &[0, 1, 2]);
                observation.schema = Some(SchemaSummary { fingerprint: fingerprint.into(), ..Default::default() });
                reachable(observation)
            });
            next_step_message(Some(&members_with_other_schema(&peers.collect::<Vec<_>>(), "mysql/2", "new")))
        };
        assert!(message(["new", "old", "old"]).contains("yet: mysql/1. Run"));
        assert!(message(["new", "new", "old"]).ends_with("The schema change is complete."));
    }
}
