//! The smoke test: what a client of the cluster does, through every proxy, and seen on every member.

pub mod client;
pub mod config;
pub mod output;

use std::time::Instant;

use anyhow::{Result, bail, ensure};
use host::random::random_uuid;
use host::say;
use protocol::exit::ProgramExit;
use protocol::text::wrap_long_lines;

use self::client::SmokeSession;
use self::config::{SmokeConfig, SqlEndpoint};
use self::output::SmokeTestMessage;

/// Tries everything, tells each result in a line, and fails if one did.
pub fn run_smoke_test(config: &SmokeConfig) -> Result<ProgramExit> {
    let (mut written, mut failures) = (0, 0);
    for endpoint in &config.endpoints {
        let (lines, failed) = check_endpoint(config, endpoint);
        lines.iter().for_each(|line| say!("{}", wrap_long_lines(line)));
        written += usize::from(failed == 0);
        failures += failed;
    }
    let (endpoints, members) = (config.endpoints.len(), config.members.len());
    if failures > 0 {
        bail!("{}", SmokeTestMessage::FailureSummary(failures, endpoints * (members + 1)));
    }
    say!("{}", wrap_long_lines(&SmokeTestMessage::SuccessSummary(written, endpoints, members).to_string()));
    Ok(ProgramExit::Done)
}

/// One write through an entry, looked for on each member. The lines to tell, and how many checks failed.
fn check_endpoint(config: &SmokeConfig, endpoint: &SqlEndpoint) -> (Vec<String>, usize) {
    let started_at = Instant::now();
    let mut session = match write_token_through(config, endpoint) {
        Ok(session) => session,
        Err(e) => return (vec![SmokeTestMessage::CheckFailed(endpoint, &e).to_string()], 1 + config.members.len()),
    };
    let (served_by, elapsed_ms) = (session.node_name.clone(), started_at.elapsed().as_millis());
    let mut lines = vec![SmokeTestMessage::WriteSucceeded(endpoint, &served_by, elapsed_ms).to_string()];
    let mut failed = 0;
    for member in &config.members {
        lines.push(match verify_token_on_member(config, member, &session) {
            Ok(()) => format!("  {}", SmokeTestMessage::ReadSucceeded(member)),
            Err(e) => {
                failed += 1;
                format!("  {}", SmokeTestMessage::CheckFailed(member, &e))
            }
        });
    }
    if let Err(e) = session.drop_table() {
        failed += 1;
        lines.push(SmokeTestMessage::CheckFailed(endpoint, &e).to_string());
    }
    (lines, failed)
}

fn write_token_through(config: &SmokeConfig, endpoint: &SqlEndpoint) -> Result<SmokeSession> {
    let token = random_uuid()?.to_string();
    let mut session = SmokeSession::connect(config, endpoint, &token)?;
    session.create_table()?;
    let written = session.insert_token().and_then(|()| session.read_token());
    match written {
        Ok(found) if found.as_deref() == Some(&*token) => Ok(session),
        Ok(found) => {
            let _ = session.drop_table();
            bail!("{}", SmokeTestMessage::ReadBackMismatch(&token, found.as_deref()))
        }
        Err(e) => {
            let _ = session.drop_table();
            Err(e)
        }
    }
}

fn verify_token_on_member(config: &SmokeConfig, member: &SqlEndpoint, writer: &SmokeSession) -> Result<()> {
    let mut session = SmokeSession::connect(config, member, writer.token())?;
    session.enable_sync_wait()?;
    let found = session.read_token()?;
    ensure!(found.as_deref() == Some(writer.token()), "{}", SmokeTestMessage::WriteNotReplicated);
    Ok(())
}
