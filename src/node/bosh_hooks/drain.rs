//! `drain`: asks whether this member may leave, and stops `mariadbd` through `galera-start`, bounded.

use std::fmt::Display;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use host::agent_api::client::AgentClient;
use host::agent_api::proxy_drain;
use host::agent_api::switchover_message::SwitchoverMessage;
use host::bosh_next_state::BoshNextState;
use host::config::MemberConfig;
use host::control_socket::{ControlReply, ControlRequest, send_request};
use host::daemon::Daemon;
use host::datadir::DataDir;
use host::log;
use host::mariadbd::wait_for_exit;
use host::processes::{ProcessHandle, find_mariadbd};
use nix::sys::signal::Signal;
use protocol::exit::ProgramExit;
use protocol::rules::leave::{LeaveAllowed, LeaveRefused};
use protocol::rules::switchover::has_failover_target;

use super::drain_log::{DrainLogMessage, GrastateAfterStop};
use super::leave_gate::LeaveGate;
use super::output::{HookProgressMessage, leave_refusal_message};
use crate::operation_error::OperationError;

/// In the log directory; BOSH keeps nothing of what a drain says.
const DRAIN_LOG_FILE: &str = "drain.log";
/// What is kept back of the bound for making sure that everything is gone.
const KILL_MARGIN: Duration = Duration::from_secs(10);

/// Leaves, if the others can do without this member. `hook` is what BOSH's agent passes, for the log.
pub fn run_drain(config: &MemberConfig, hook_args: &[String]) -> Result<ProgramExit> {
    let started_at = Instant::now();
    let environment: Vec<String> = std::env::vars()
        .filter(|(name, _)| name.starts_with("BOSH_"))
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    write_drain_log(config, DrainLogMessage::Started(hook_args, &environment));
    let result = check_and_leave(config);
    let seconds = started_at.elapsed().as_secs_f64();
    match &result {
        Ok(DrainOutcome::Left(summary)) => write_drain_log(config, DrainLogMessage::Done(seconds, summary)),
        Ok(DrainOutcome::Refused(reason)) => write_drain_log(config, DrainLogMessage::Refused(seconds, reason)),
        Err(e) => write_drain_log(config, DrainLogMessage::Failed(seconds, e)),
    }
    result.map(|outcome| match outcome {
        DrainOutcome::Left(_) => ProgramExit::Done,
        DrainOutcome::Refused(_) => ProgramExit::Refused,
    })
}

/// How a drain ends, where it does not fail; in words.
enum DrainOutcome {
    Left(String),
    Refused(String),
}

/// `pre-stop` has asked already; much may have happened since, and older agents do not run it.
fn check_and_leave(config: &MemberConfig) -> Result<DrainOutcome> {
    let mut gate = LeaveGate::new(config, BoshNextState::load_saved(&config.paths).leave_intent());
    let outcome = match gate.wait_until_allowed(|message| write_drain_log(config, message))? {
        Ok(LeaveAllowed::PeersServing(_) | LeaveAllowed::Maintenance) if can_switch_over(config) => {
            switch_over_and_leave(config, &mut gate)
        }
        decision => leave_if_allowed(config, decision),
    };
    // Not before: until this member is seen to stop, others tell by it that it goes for good.
    BoshNextState::remove_saved(&config.paths);
    outcome
}

fn leave_if_allowed(config: &MemberConfig, decision: Result<LeaveAllowed, LeaveRefused>) -> Result<DrainOutcome> {
    match decision {
        Ok(allowed) => {
            write_drain_log(config, HookProgressMessage::LeaveAllowed(&allowed));
            // However long that took, there is time to leave.
            stop_member(config, Instant::now()).map(DrainOutcome::Left)
        }
        Err(refusal) => Ok(DrainOutcome::Refused(leave_refusal_message(&config.instance, &refusal))),
    }
}

/// Whether this member is a proxy's writer, and another one can be.
fn can_switch_over(config: &MemberConfig) -> bool {
    proxy_drain::is_proxy_writer(config) && has_failover_target(&AgentClient::poll_peers(config, false))
}

/// It stands aside until it has stopped, so that no client comes back. A move that fails keeps no member from leaving.
fn switch_over_and_leave(config: &MemberConfig, gate: &mut LeaveGate) -> Result<DrainOutcome> {
    let (client, me) = (AgentClient::from_config(config), config.self_and_peers()?.0);
    write_drain_log(config, SwitchoverMessage::DrainingClients(&me.name));
    let switchover = proxy_drain::with_members_draining(&client, &[me], || {
        write_drain_log(
            config,
            SwitchoverMessage::ClientsDrained(proxy_drain::drain_sessions(&client, me, config.timeouts.drain_grace)?),
        );
        // That took seconds, in which another member may have failed.
        Ok(gate.check_once()?.ok().map(|allowed| leave_if_allowed(config, Ok(allowed))))
    });
    match switchover {
        Ok(Some(outcome)) => return outcome,
        // It does not stand aside while it waits: sessions that are left would write beside the new writer so long.
        Ok(None) => {}
        Err(e) => write_drain_log(config, SwitchoverMessage::DrainFailed(&e)),
    }
    leave_if_allowed(config, gate.wait_until_allowed(|message| write_drain_log(config, message))?)
}

/// Through the supervisor; directly where there is none.
fn stop_member(config: &MemberConfig, started_at: Instant) -> Result<String> {
    let timeout = config.timeouts.drain;
    let stop_timeout = timeout.saturating_sub(KILL_MARGIN);
    let daemon = Daemon::new("galera-start", &config.paths.run_dir, &config.paths.log_dir);
    let Some(supervisor) = daemon.find_running_process() else {
        return stop_unsupervised_mariadbd(config, stop_timeout);
    };
    let request = ControlRequest::Shutdown { timeout_secs: stop_timeout.as_secs(), reason: "drain".into() };
    match send_request(&config.paths.run_dir, &request) {
        Ok(ControlReply::Done { .. } | ControlReply::InProgress { .. }) => {}
        Ok(ControlReply::Status(_)) => bail!("{}", OperationError::UnexpectedReply(&"status")),
        // Its socket may be gone while the process is ending, or it is busy; a signal asks for the same, and waits.
        Ok(ControlReply::Refused { reason }) => stop_supervisor_by_signal(config, supervisor, &reason)?,
        Err(e) => stop_supervisor_by_signal(config, supervisor, &format!("{e:#}"))?,
    }
    while supervisor.is_alive() {
        if started_at.elapsed() > timeout {
            bail!("{}", OperationError::SupervisorStopTimedOut(supervisor.pid, timeout));
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    match find_mariadbd(&config.mariadb.defaults_file) {
        None => Ok(DrainLogMessage::Stopped(read_grastate_summary(config)).to_string()),
        Some(_) => stop_unsupervised_mariadbd(config, stop_timeout.saturating_sub(started_at.elapsed())),
    }
}

fn stop_supervisor_by_signal(config: &MemberConfig, supervisor: ProcessHandle, reason: &str) -> Result<()> {
    write_drain_log(config, DrainLogMessage::FallingBackToSigterm(reason));
    supervisor.send_signal(Signal::SIGTERM)
}

/// Stops a `mariadbd` that has no supervisor: SIGTERM, and SIGKILL at the bound.
fn stop_unsupervised_mariadbd(config: &MemberConfig, timeout: Duration) -> Result<String> {
    let Some((handle, _)) = find_mariadbd(&config.mariadb.defaults_file) else {
        return Ok(DrainLogMessage::NothingRunning(read_grastate_summary(config)).to_string());
    };
    handle.send_signal(Signal::SIGTERM)?;
    if wait_for_exit(handle, timeout).is_err() {
        write_drain_log(config, DrainLogMessage::Killed(&handle.pid));
        handle.send_signal_to_group(Signal::SIGKILL)?;
        wait_for_exit(handle, KILL_MARGIN)?;
    }
    Ok(DrainLogMessage::OrphanStopped(&handle.pid, read_grastate_summary(config)).to_string())
}

fn read_grastate_summary(config: &MemberConfig) -> GrastateAfterStop {
    let state = DataDir::new(&config.mariadb.data_dir).inspect().grastate;
    match state.content().and_then(|g| g.clean_shutdown_position()) {
        Some(position) => GrastateAfterStop::Clean(position),
        None => GrastateAfterStop::Unclean,
    }
}

/// One line in drain.log, and on stderr, which BOSH's agent keeps in its own log only.
fn write_drain_log(config: &MemberConfig, message: impl Display) {
    let line = format!("{} {} {message}\n", log::now_rfc3339(), config.instance);
    eprint!("{line}");
    let path = config.paths.log_dir.join(DRAIN_LOG_FILE);
    let written = OpenOptions::new()
        .create(true)
        .append(true)
        .mode(0o640)
        .open(&path)
        .and_then(|mut file| file.write_all(line.as_bytes()))
        .with_context(|| format!("write {}", path.display()));
    if let Err(e) = written {
        eprintln!("{e:#}");
    }
}
