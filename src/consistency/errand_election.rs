//! Chooses the instance on which the `check-data` errand runs the check.
//!
//! BOSH starts a colocated errand on all instances at once, or on one with `--instance`, and the errand cannot tell
//! which. Each run therefore announces itself through its agent for a few seconds, and yields if it sees the
//! announcement of an earlier member. The earliest member that runs the errand never yields.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use protocol::types::cluster_topology::Member;

/// Agent route that returns [`is_announced`] as JSON.
pub const ANNOUNCEMENT_ROUTE: &str = "/v1/check-data-errand";
/// Time for which an errand run announces itself and polls for other runs. It must exceed the differences between the
/// times at which BOSH starts the runs. Otherwise two instances run the check.
const ANNOUNCEMENT_PERIOD: Duration = Duration::from_secs(5);
/// Age at which an errand run's announcement is ignored, because it was left by a run that was killed.
const MAX_ANNOUNCEMENT_AGE: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

fn announcement_file(config: &MemberConfig) -> PathBuf {
    config.paths.run_dir.join("check-data-errand")
}

/// Returns whether the errand has just started on this member.
pub fn is_announced(config: &MemberConfig) -> bool {
    let modified = std::fs::metadata(announcement_file(config)).and_then(|metadata| metadata.modified());
    modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age < MAX_ANNOUNCEMENT_AGE))
}

/// Returns the name of the member that runs the check, which may be the local one.
pub fn elect_runner(config: &MemberConfig) -> Result<&str> {
    let path = announcement_file(config);
    std::fs::write(&path, b"").with_context(|| format!("could not write {}", path.display()))?;
    let mut candidates: Vec<&Member> =
        config.cluster.members.iter().take_while(|m| m.name != config.instance).collect();
    let (client, started_at) = (AgentClient::from_config(config), Instant::now());
    let mut runner = config.instance.as_str();
    while started_at.elapsed() < ANNOUNCEMENT_PERIOD {
        let answers = client.get_from_all::<bool>(&candidates, ANNOUNCEMENT_ROUTE);
        let earliest = candidates.iter().zip(answers).enumerate().find(|(_, (_, answer))| matches!(answer, Ok(true)));
        if let Some((index, (&member, _))) = earliest {
            runner = &member.name;
            candidates.truncate(index);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    std::fs::remove_file(&path).with_context(|| format!("could not remove {}", path.display()))?;
    Ok(runner)
}
