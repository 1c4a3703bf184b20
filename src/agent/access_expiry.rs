//! The thread that drops temporary accounts at the end of their lifetime.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use host::sql::seed::temporary::{list_expired, revoke_access};
use host::state::journal::Journal;
use host::{log, sql};
use mysql::prelude::Queryable;

use crate::failure_log::FailureLog;
use crate::state::AgentState;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Time for which the other members leave an account to the writer, whose agent can be down.
const STANDBY_DELAY_SECS: u64 = 5;

pub(crate) fn spawn(agent: &Arc<AgentState>) -> std::io::Result<()> {
    let (agent, mut failures) = (Arc::clone(agent), FailureLog::of_access_expiry());
    let run = move || {
        loop {
            failures.check(drop_expired_accounts(&agent));
            std::thread::sleep(POLL_INTERVAL);
        }
    };
    std::thread::Builder::new().name("access".into()).spawn(run).map(drop)
}

fn drop_expired_accounts(agent: &AgentState) -> Result<()> {
    let (config, server) = (&agent.member_config, &agent.member_config.mariadb);
    let delay = if config.single_writer && !agent.writer.may_be_open() { STANDBY_DELAY_SECS } else { 0 };
    // The table cannot be read before the first seeding, and while the server is down or has no quorum.
    let expired = sql::connect(&server.socket, &server.admin_user).and_then(|mut it| list_expired(&mut it, delay));
    if expired.unwrap_or_default().is_empty() {
        return Ok(());
    }
    let mut connection = sql::connect_for_long_statements(&server.socket, &server.admin_user)?;
    // A member that lags must not drop a newer account of the same name.
    connection.query_drop("SET SESSION wsrep_sync_wait = 1")?;
    for name in list_expired(&mut connection, delay)? {
        revoke_access(&mut connection, &name)?;
        log::info("access.expired", &[("user", &name)]);
        Journal::for_agent(&config.paths.state_dir).record_event("access.expired", serde_json::json!({ "user": name }));
    }
    Ok(())
}
