//! `schema change`: a rolling schema upgrade (RSU). The statement goes over this VM's socket, and through no agent.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Subcommand;
use host::agent_api::proxy_drain::wait_for_proxy_statuses;
use host::cli::print_error;
use host::config::MemberConfig;
use host::{client_drain, say, sql};
use protocol::exit::ProgramExit;
use protocol::rules::rolling_precheck::{check_clients_can_drain, is_rsu_safe};

use super::RollingMemberOperation;
use super::output::RollingMessage;
use crate::ctl::switchover::{DrainGraceArgs, poll_members, print_refusal};

/// How long the statement waits for its table. Short: a commit that comes meanwhile waits for the end of the statement,
/// since RSU pauses Galera, and holds the table all the while.
const LOCK_WAIT_TIMEOUT: Duration = Duration::from_secs(5);
/// How often clients are moved and the statement is run, where a session holds the table.
const MAX_ATTEMPTS: u32 = 3;

/// What is done with the tables of this member.
#[derive(Debug, Clone, Subcommand)]
pub enum SchemaSubcommand {
    /// Change a table on this member alone, while the others serve (RSU)
    Change {
        /// One ALTER TABLE, CREATE INDEX or DROP INDEX, with DATABASE.TABLE
        statement: String,
        /// You have checked that rows of the old and the new table fit each other
        #[arg(long)]
        compatible: bool,
        /// How long transactions have.
        #[command(flatten)]
        grace: DrainGraceArgs,
    },
}

impl SchemaSubcommand {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let SchemaSubcommand::Change { statement, compatible, grace } = self;
        let ((local, others), server) = (config.self_and_peers()?, &config.mariadb);
        if !is_rsu_safe(&statement) {
            return Ok(print_refusal(&RollingMessage::StatementNotRsuSafe));
        }
        // The server would say so only after the clients were moved.
        if !statement.contains('.') {
            print_error("galera-ctl", RollingMessage::DatabaseNotNamed);
            return Ok(ProgramExit::Usage);
        }
        if !compatible {
            return Ok(print_refusal(&RollingMessage::CompatibilityNotConfirmed));
        }
        let operation = RollingMemberOperation::new(local, config)?;
        if let Err(blocker) = operation.check_preconditions(&poll_members(config)) {
            return Ok(print_refusal(&blocker));
        }
        let out_of_service = client_drain::is_out_of_rotation(&config.paths.state_dir);
        if let Err(blocker) =
            check_clients_can_drain(&local.name, out_of_service, &wait_for_proxy_statuses(&operation.client, local)?)
        {
            return Ok(print_refusal(&blocker));
        }
        let change = |active_sessions| {
            // No proxy cuts them while the member stands aside.
            ensure!(active_sessions == 0, "{}", RollingMessage::SessionsStillActive);
            say!("{}", RollingMessage::RunningStatement(&local.name));
            sql::run_ddl_with_rsu(&server.socket, &server.admin_user, &statement, LOCK_WAIT_TIMEOUT)
                .map_err(sql::to_readable_error)
                .with_context(|| RollingMessage::SchemaChangeFailed(&local.name).to_string())
        };
        let mut attempts = 1;
        while !operation.run_fenced_and_drained(grace, change)? {
            ensure!(attempts < MAX_ATTEMPTS, "{}", RollingMessage::TableLockRetriesExhausted(attempts));
            attempts += 1;
            say!("{}", RollingMessage::TableLocked(LOCK_WAIT_TIMEOUT, attempts));
            operation.wait_until_healthy()?;
        }
        say!("{}", RollingMessage::SchemaChanged(&local.name));
        operation.wait_until_healthy()?;
        say!("{}", RollingMessage::RemainingMembers(&others.iter().map(|m| m.name.clone()).collect::<Vec<_>>()));
        Ok(ProgramExit::Done)
    }
}
