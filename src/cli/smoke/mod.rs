//! The smoke test: writes a row through every proxy and checks that every member can read it. [`client`] holds the SQL,
//! and [`config`] the errand's settings.

pub mod client;
pub mod config;

use std::time::Instant;

use anyhow::{Result, bail, ensure};
use host::print_line;
use host::random::random_uuid;
use protocol::exit_codes::ProgramExit;
use protocol::shell_commands::errand_command;
use terminal::wrap_long_lines;

use self::client::SmokeSession;
use self::config::{SmokeConfig, SqlEndpoint};

/// Checks every endpoint and prints one line per check. Returns an error if any check failed.
pub fn run_smoke_test(config: &SmokeConfig) -> Result<ProgramExit> {
    let (mut written, mut failures, mut serving_member) = (0, 0, None);
    for endpoint in &config.endpoints {
        let (lines, failed, served_by) = check_endpoint(config, endpoint);
        serving_member = serving_member.or(served_by);
        lines.iter().for_each(|line| print_line!("{}", wrap_long_lines(line)));
        written += usize::from(failed == 0);
        failures += failed;
    }
    let (endpoints, members) = (config.endpoints.len(), config.members.len());
    if failures > 0 {
        let total = endpoints * (members + 1);
        let diagnose = errand_command("diagnose", serving_member.as_deref().unwrap_or("RUNNING_INSTANCE"));
        bail!("{failures} of {total} checks failed. For the cluster's diagnosis: {diagnose}");
    }
    let summary = format!(
        "The cluster is serving: wrote through {written} of {endpoints} endpoints, and read each write on {members} \
         of {members} members."
    );
    print_line!("{}", wrap_long_lines(&summary));
    Ok(ProgramExit::Done)
}

/// Writes a token through `endpoint` and reads it on each member. Returns the output lines, the number of failed
/// checks, and the member that accepted the write.
fn check_endpoint(config: &SmokeConfig, endpoint: &SqlEndpoint) -> (Vec<String>, usize, Option<String>) {
    let started_at = Instant::now();
    let mut session = match write_token_through(config, endpoint) {
        Ok(session) => session,
        Err(e) => return (vec![failure_line(endpoint, &e)], 1 + config.members.len(), None),
    };
    let (served_by, elapsed_ms) = (session.member.clone(), started_at.elapsed().as_millis());
    let mut lines = vec![format!("{endpoint}: test row written and read back on {served_by} in {elapsed_ms} ms")];
    let mut failed = 0;
    for member in &config.members {
        lines.push(match verify_token_on_member(config, member, &session) {
            Ok(()) => format!("  {member}: replicated"),
            Err(e) => {
                failed += 1;
                format!("  {}", failure_line(member, &e))
            }
        });
    }
    if let Err(e) = session.drop_table() {
        failed += 1;
        lines.push(failure_line(endpoint, &e));
    }
    (lines, failed, Some(served_by))
}

fn failure_line(endpoint: &SqlEndpoint, error: &anyhow::Error) -> String {
    format!("{endpoint}: FAILED: {error:#}")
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
            bail!("wrote {token} and read {}", found.as_deref().unwrap_or("nothing"))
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
    ensure!(
        found.as_deref() == Some(writer.token()),
        "the written row is missing, so this member may be serving stale data; compare wsrep_cluster_state_uuid and \
         wsrep_cluster_conf_id across the members"
    );
    Ok(())
}
