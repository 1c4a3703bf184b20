//! `galera-ctl seqno`, `state` and `healthy`, which report on the local member only. `seqno` and `state` print the same
//! output as galera_check; `healthy` is the BOSH DNS health check.

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::mariadbd::{CancellableJobProgress, offline_position};
use host::processes::find_mariadbd;
use host::{observe, print_line};
use protocol::exit_codes::ProgramExit;
use protocol::types::observation::{Observation, SupervisorPhase, SupervisorPollResult};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};
use serde_json::json;

/// Prints this member's seqno, or -1 if it is unknown.
pub fn print_seqno(config: &MemberConfig, json: bool) -> Result<ProgramExit> {
    let observation = observe::observe_local_member(config)?;
    let status = match &observation.position_status {
        // If a supervisor is running, position recovery is its job.
        PositionStatus::Unknown { reason: UnknownPositionReason::NotRecoveredYet, .. }
            if observation.supervisor.status().is_none() =>
        {
            recover_position_offline(config, &observation)?
        }
        known => known.clone(),
    };
    match status.position().map(|position| position.seqno()) {
        seqno if json => print_line!("{:#}", json!({ "member": config.instance, "seqno": seqno })),
        Some(seqno) => print_line!("{seqno}"),
        None => print_line!("-1"),
    }
    Ok(ProgramExit::Done)
}

/// Runs position recovery on a member that has no supervisor. Skipped if `mariadbd` is using the data directory.
fn recover_position_offline(config: &MemberConfig, observation: &Observation) -> Result<PositionStatus> {
    if find_mariadbd(&config.mariadb.defaults_file).is_some() {
        return Ok(observation.position_status.clone());
    }
    // The caller's `TMPDIR` may be writable only by root.
    let temp_dir = tempfile::tempdir_in("/tmp").context("could not create a directory for the --wsrep-recover log")?;
    let mut config = config.clone();
    config.paths.state_dir = temp_dir.path().to_owned();
    config.mariadb.error_log = temp_dir.path().join("mariadb.err.log");
    Ok(offline_position::inspect_datadir_and_recover_position(
        &config,
        &observation.disk,
        &observation.member_state,
        &CancellableJobProgress::default(),
    )
    .position_status)
}

/// Prints this member's state in galera_check's terms: bootstrapping, running, initiating, locked or stopped.
pub fn print_galera_check_state(config: &MemberConfig, json: bool) -> Result<ProgramExit> {
    let state = galera_check_state(&observe::observe_local_member(config)?);
    if json {
        print_line!("{:#}", json!({ "member": config.instance, "state": state }));
    } else {
        print_line!("{state}");
    }
    Ok(ProgramExit::Done)
}

/// Runs the health check that the proxies use against the local agent, and prints the result.
pub fn print_local_health(config: &MemberConfig) -> Result<ProgramExit> {
    let (healthy, reason) = AgentClient::from_config(config).check_health(config.self_and_peers()?.0)?;
    print_line!("{reason}");
    Ok(if healthy { ProgramExit::Done } else { ProgramExit::Failed })
}

fn galera_check_state(observation: &Observation) -> &'static str {
    match (&observation.process, &observation.wsrep, &observation.supervisor) {
        (Some(process), None, _) if process.has_new_cluster_flag => "bootstrapping",
        (_, Some(_), _) => "running",
        (_, _, SupervisorPollResult::Present(s)) if s.phase == SupervisorPhase::RecoveringPosition => "locked",
        (_, _, SupervisorPollResult::Present(s)) if s.phase != SupervisorPhase::Fenced => "initiating",
        // No supervisor: the process is either a position recovery or a server that is starting.
        (Some(process), _, SupervisorPollResult::Absent { .. }) if process.is_offline_run => "locked",
        (Some(_), _, SupervisorPollResult::Absent { .. }) => "initiating",
        _ => "stopped",
    }
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::*;

    use super::*;

    // Covers: G4, G5
    #[test]
    fn state_follows_galera_check_precedence() {
        let unsupervised = |change: fn(&mut Observation)| running(0, 9).without_supervisor().with(change);
        for (observation, expected) in [
            (primary_member(0, 9, &[0]), "running"),
            (
                running(0, 9).with(|observation| observation.process.as_mut().unwrap().has_new_cluster_flag = true),
                "bootstrapping",
            ),
            (primary_member(0, 9, &[0]).with(|observation| observation.process = running(0, 9).process), "running"),
            (down_member(0, 9), "initiating"),
            (down_member(0, 9).with_phase(SupervisorPhase::RecoveringPosition), "locked"),
            (down_member(0, 9).fenced(), "stopped"),
            (down_member(0, 9).without_supervisor(), "stopped"),
            (unsupervised(|_| ()), "initiating"),
            (unsupervised(|observation| observation.process.as_mut().unwrap().is_offline_run = true), "locked"),
            (
                unsupervised(|observation| observation.process.as_mut().unwrap().has_new_cluster_flag = true),
                "bootstrapping",
            ),
        ] {
            assert_eq!(galera_check_state(&observation), expected, "{observation:?}");
        }
    }
}
