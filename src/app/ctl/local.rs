//! `seqno` and `state`: this member alone, as galera_check tells it (G4, G5); and `healthy`, as BOSH DNS asks.

use anyhow::{Context, Result};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::mariadbd::ProgressCounter;
use host::processes::find_mariadbd;
use host::{observe, position_recovery, say};
use protocol::exit::ProgramExit;
use protocol::types::observation::{Observation, SupervisorPhase, SupervisorPoll};
use protocol::types::position_status::{PositionStatus, UnknownPositionReason};

/// The number, or -1.
pub fn print_seqno(config: &MemberConfig) -> Result<ProgramExit> {
    let observation = observe::observe_local_member(config)?;
    let status = match &observation.position_status {
        // Under a supervisor it is the supervisor that looks; it will, or says why it cannot.
        PositionStatus::Unknown { reason: UnknownPositionReason::NotRecoveredYet, .. }
            if observation.supervisor.status().is_none() =>
        {
            recover_position_offline(config, &observation)?
        }
        known => known.clone(),
    };
    match status.position() {
        Some(position) => say!("{}", position.seqno()),
        None => say!("-1"),
    }
    Ok(ProgramExit::Done)
}

/// Asks the storage engine, where nothing runs on the data directory and nobody else will (G6).
fn recover_position_offline(config: &MemberConfig, observation: &Observation) -> Result<PositionStatus> {
    if find_mariadbd(&config.mariadb.defaults_file).is_some() {
        return Ok(observation.position_status.clone());
    }
    let temp_dir = tempfile::tempdir().context("make a directory for the log of --wsrep-recover")?;
    let mut config = config.clone();
    config.paths.state_dir = temp_dir.path().to_owned();
    config.mariadb.error_log = temp_dir.path().join("mariadb.err.log");
    Ok(position_recovery::determine_offline_position(
        &config,
        &observation.disk,
        &observation.member_state,
        &ProgressCounter::default(),
    )
    .position_status)
}

/// The first word that fits, in this order.
pub fn print_state(config: &MemberConfig) -> Result<ProgramExit> {
    say!("{}", galera_check_state(&observe::observe_local_member(config)?));
    Ok(ProgramExit::Done)
}

/// Whether clients may be sent here, as the agent tells the proxies too.
pub fn check_health(config: &MemberConfig) -> Result<ProgramExit> {
    let (healthy, reason) = AgentClient::from_config(config).check_health(config.self_and_peers()?.0)?;
    say!("{reason}");
    Ok(if healthy { ProgramExit::Done } else { ProgramExit::Failed })
}

fn galera_check_state(observation: &Observation) -> &'static str {
    match (&observation.process, &observation.wsrep, &observation.supervisor) {
        (Some(process), None, _) if process.has_new_cluster_flag => "bootstrapping",
        (_, Some(_), _) => "running",
        (_, _, SupervisorPoll::Present(s)) if s.phase == SupervisorPhase::RecoveringPosition => "locked",
        (_, _, SupervisorPoll::Present(s)) if s.phase != SupervisorPhase::Fenced => "initiating",
        // Without a supervisor: somebody finds the position, or the server is on its way up.
        (Some(process), _, SupervisorPoll::Absent { .. }) if process.is_offline_run => "locked",
        (Some(_), _, SupervisorPoll::Absent { .. }) => "initiating",
        _ => "stopped",
    }
}

#[cfg(test)]
mod tests {
    use protocol::fixtures::*;

    use super::*;

    // Covers: G4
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
