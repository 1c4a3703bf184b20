//! Finds and ends sessions of the local server.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use galera::processlist::{ProcesslistSession, SYSTEM_USER};
use host::config::MariaDbConfig;
use host::sql::{kill_session, show_sessions, to_readable_error};
use serde::{Deserialize, Serialize};

/// Time for which a kill is repeated. The server can lose one, and refuses one during a commit.
const KILL_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SessionSelector {
    Id(u64),
    User(String),
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SessionsRequest {
    pub select: SessionSelector,
    /// Whether to end the sessions, or only to list them.
    pub end: bool,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct SelectedSession {
    pub id: u64,
    pub user: String,
    /// Whether the session is the local administrator's: an operator's, a backup's, or one of the release's own.
    pub is_administrator: bool,
    pub state: KillState,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum KillState {
    Running,
    /// The session is rolling back, or finishing DDL that has been replicated.
    Ending,
    Ended,
}

/// Returns the sessions that `request` selects now. A user's name never selects the local administrator.
pub fn select_sessions(server: &MariaDbConfig, request: &SessionsRequest) -> Result<Vec<SelectedSession>> {
    let mut connection = crate::connect(server)?;
    let list = |it: &mut _| show_sessions(it).map_err(to_readable_error).context("could not list the sessions");
    let is_administrator = |session: &ProcesslistSession| session.is_local_administrator(&server.admin_user);
    let is_selected = |session: &ProcesslistSession| match &request.select {
        _ if [SYSTEM_USER, "event_scheduler"].contains(&session.user.as_str()) => false,
        SessionSelector::Id(id) => session.id == *id,
        SessionSelector::User(user) => session.user == *user && !is_administrator(session),
    };
    let describe = |it: ProcesslistSession| SelectedSession {
        id: it.id,
        is_administrator: is_administrator(&it),
        user: it.user,
        state: KillState::Running,
    };
    let mut selected: Vec<_> = list(&mut connection)?.into_iter().filter(is_selected).map(describe).collect();
    let started_at = Instant::now();
    while request.end && started_at.elapsed() < KILL_TIMEOUT && selected.iter().any(|it| it.state != KillState::Ended) {
        for session in selected.iter().filter(|it| it.state == KillState::Running) {
            kill_session(&mut connection, session.id).map_err(to_readable_error)?;
        }
        std::thread::sleep(POLL_INTERVAL);
        let remaining = list(&mut connection)?;
        for session in &mut selected {
            session.state = match remaining.iter().find(|it| it.id == session.id) {
                None => KillState::Ended,
                Some(it) if it.is_killed() => KillState::Ending,
                Some(_) => KillState::Running,
            };
        }
    }
    Ok(selected)
}
