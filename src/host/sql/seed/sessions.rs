//! Ends the local sessions of [retired](super::retired) accounts. Galera replicates a lock, but no `KILL`.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::account::Account;
use super::retired::TABLE;
use crate::files::write_atomically;
use crate::sql::heartbeat::HEARTBEAT_DATABASE;
use crate::sql::{LossyUtf8Column, kill_session, show_sessions};

/// Ends a user's sessions once for each retirement. The process list does not show a session's account, so after a
/// change of `host` that includes the sessions which the new account has by then.
#[derive(Debug)]
pub struct RetiredSessionKiller {
    /// Lists the tokens whose sessions have ended, so that a restart of the agent ends no more.
    finished_file: PathBuf,
    /// The unfinished tokens, and a session ID that was drawn after their accounts were locked.
    unfinished: Option<(BTreeSet<String>, u64)>,
}

impl RetiredSessionKiller {
    pub fn new(run_dir: &Path) -> RetiredSessionKiller {
        RetiredSessionKiller { finished_file: run_dir.join("retired-accounts"), unfinished: None }
    }

    /// Kills the sessions that are due, and returns their users. A kill can be lost or refused, so each call repeats it
    /// until the session is gone.
    pub fn poll(&mut self, connect: impl Fn() -> mysql::Result<Conn>) -> Result<BTreeSet<String>> {
        // The table cannot be read before the first seeding, and while the server is down or has no quorum.
        let query =
            format!("SET STATEMENT lock_wait_timeout = 1 FOR SELECT token, name FROM {HEARTBEAT_DATABASE}.{TABLE}");
        let Ok(rows) = connect().and_then(|mut it| it.query::<(String, LossyUtf8Column), _>(query)) else {
            self.unfinished = None;
            return Ok(BTreeSet::new());
        };
        let finished = std::fs::read_to_string(&self.finished_file).unwrap_or_default();
        let (tokens, names): (BTreeSet<String>, BTreeSet<&str>) = rows
            .iter()
            .filter(|(token, _)| !finished.lines().any(|line| line == token))
            .map(|(token, name)| (token.clone(), name.0.as_str()))
            .unzip();
        if tokens.is_empty() {
            return Ok(BTreeSet::new());
        }
        let mut connection = connect().context("could not connect to mariadbd")?;
        self.unfinished.take_if(|(known, _)| *known != tokens);
        let (_, first_new_id) = self.unfinished.get_or_insert((tokens, connection.connection_id().into()));
        let mut sessions = show_sessions(&mut connection).context("could not list the sessions")?;
        sessions.retain(|session| {
            let address = session.host.split(':').next().unwrap_or_default();
            let is_system = Account::new(&session.user, address).is_system();
            session.id < *first_new_id && names.contains(session.user.as_str()) && !is_system
        });
        if sessions.is_empty() {
            let lines: Vec<&str> = rows.iter().map(|(token, _)| token.as_str()).collect();
            write_atomically(&self.finished_file, lines.join("\n").as_bytes(), 0o640)?;
        }
        sessions.retain(|session| !session.is_killed());
        for session in &sessions {
            kill_session(&mut connection, session.id)
                .with_context(|| format!("could not kill session {}", session.id))?;
        }
        Ok(sessions.into_iter().map(|session| session.user).collect())
    }
}
