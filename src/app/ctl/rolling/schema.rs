//! `galera-ctl schema change`: a rolling schema upgrade (RSU) of the local member. The statement is sent over the local
//! MariaDB socket, never through an agent.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use host::agent_api::proxy_drain::wait_for_proxy_statuses;
use host::cli::print_error;
use host::config::MemberConfig;
use host::{print_line, rotation_and_idle_sessions, sql};
use protocol::exit_codes::ProgramExit;
use protocol::format::format_names;
use protocol::rules::rolling_work_precheck::{check_clients_can_drain, is_rsu_safe};

use super::RollingMemberOperation;
use crate::ctl::switchover_and_rotation::{DrainGraceArgs, poll_members, print_refusal};

/// Maximum wait for the table's metadata lock. Kept short because RSU pauses Galera: a transaction that commits
/// meanwhile waits for the statement while still holding the table.
const LOCK_WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of attempts to drain clients and run the statement while another session holds the table.
const MAX_ATTEMPTS: u32 = 3;

/// Subcommands of `galera-ctl schema`.
#[derive(Debug, Clone, Subcommand)]
pub enum SchemaSubcommand {
    /// Change a table on this member only (RSU), while the other members serve clients
    Change {
        /// A single ALTER TABLE, CREATE INDEX or DROP INDEX statement that names its table as DATABASE.TABLE
        statement: String,
        /// Confirm that rows can replicate in both directions between the old and new table definitions
        #[arg(long)]
        compatible: bool,
        /// Grace period for running transactions
        #[command(flatten)]
        grace: DrainGraceArgs,
    },
}

impl SchemaSubcommand {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let SchemaSubcommand::Change { statement, compatible, grace } = self;
        let ((local, others), server) = (config.self_and_peers()?, &config.mariadb);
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
        let out_of_service = rotation_and_idle_sessions::is_out_of_rotation(&config.paths.state_dir);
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
            sql::run_ddl_with_rsu(&server.socket, &server.admin_user, &statement, LOCK_WAIT_TIMEOUT)
                .map_err(sql::to_readable_error)
                .with_context(|| {
                    format!(
                        "the schema change failed on {}; check with SHOW CREATE TABLE whether it was applied",
                        local.name
                    )
                })
        };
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
        let others: Vec<String> = others.iter().map(|m| m.name.clone()).collect();
        print_line!("The other members need the same command, once each: {}.", format_names(&others));
        Ok(ProgramExit::Done)
    }
}
