//! `schema change`: a rolling schema upgrade (RSU). The statement goes over this VM's socket, and through no agent.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::Subcommand;

use super::Turn;
use crate::cli::complain;
use crate::cluster::rolling::{clients_keep_away, stays_local};
use crate::config::MemberConfig;
use crate::ctl::moves::{Grace, look, refuse};
use crate::exit::Exit;
use crate::host::{clients, sql};
use crate::peers::handover::expected_proxies;
use crate::say;
use crate::words::rolling::Told;

/// How long the statement waits for its table. Short: a commit that comes meanwhile waits for the end of the statement,
/// since RSU pauses Galera, and holds the table all the while.
const LOCK_WAIT: Duration = Duration::from_secs(5);
/// How often clients are moved and the statement is run, where a session holds the table.
const TRIES: u32 = 3;

/// What is done with the tables of this member.
#[derive(Debug, Clone, Subcommand)]
pub enum Schema {
    /// Change a table on this member alone, while the others serve (RSU)
    Change {
        /// One ALTER TABLE, CREATE INDEX or DROP INDEX, with DATABASE.TABLE
        statement: String,
        /// You have checked that rows of the old and the new table fit each other
        #[arg(long)]
        compatible: bool,
        /// How long transactions have.
        #[command(flatten)]
        grace: Grace,
    },
}

impl Schema {
    /// Carries it out.
    pub fn run(self, config: &MemberConfig) -> Result<Exit> {
        let Schema::Change { statement, compatible, grace } = self;
        let ((me, others), server) = (config.split()?, &config.mariadb);
        if !stays_local(&statement) {
            return Ok(refuse(&Told::NotLocal));
        }
        // The server would say so only after the clients were moved.
        if !statement.contains('.') {
            complain("galera-ctl", Told::NoDatabase);
            return Ok(Exit::Usage);
        }
        if !compatible {
            return Ok(refuse(&Told::NotConfirmed));
        }
        let turn = Turn::of(me, config)?;
        if let Err(doubt) = turn.may(&look(config)) {
            return Ok(refuse(&doubt));
        }
        let out = clients::is_out(&config.paths.state_dir);
        if let Err(doubt) = clients_keep_away(&me.name, out, &expected_proxies(&turn.client, me)?) {
            return Ok(refuse(&doubt));
        }
        let change = |busy| {
            // No proxy cuts them while the member stands aside.
            ensure!(busy == 0, "{}", Told::StillBusy);
            say!("{}", Told::Changing(&me.name));
            sql::change_here(&server.socket, &server.admin_user, &statement, LOCK_WAIT)
                .map_err(sql::in_words)
                .with_context(|| Told::NotChanged(&me.name).to_string())
        };
        let mut tries = 1;
        while !turn.take(grace, change)? {
            ensure!(tries < TRIES, "{}", Told::TableStaysHeld(tries));
            tries += 1;
            say!("{}", Told::TableHeld(LOCK_WAIT, tries));
            turn.await_calm()?;
        }
        say!("{}", Told::Changed(&me.name));
        turn.await_calm()?;
        say!("{}", Told::Next(&others.iter().map(|m| m.name.clone()).collect::<Vec<_>>()));
        Ok(Exit::Done)
    }
}
