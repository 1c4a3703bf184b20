//! BOSH's drain script: checks that this member may leave the cluster, then stops `mariadbd` through the supervisor
//! within `timeouts.drain`.

use std::fmt::Display;
use std::time::{Duration, Instant};

use anyhow::{Result, bail};
use host::agent_api::client::AgentClient;
use host::agent_api::switchover::{self, ClientDrain};
use host::config::MemberConfig;
use host::log;
use host::mariadbd::datadir::DataDir;
use host::mariadbd::wait_for_exit;
use host::net::control_socket::send_request;
use host::processes::{ProcessHandle, find_mariadbd, kill_joiner_scripts};
use host::program::daemon::Daemon;
use host::state::bosh_delete_intent::BoshDeleteIntent;
use nix::sys::signal::Signal;
use protocol::exit_codes::ProgramExit;
use protocol::format::format_approx_duration;
use protocol::rules::leave::{BoshStopIntent, LeaveAllowed, LeaveRefused};
use protocol::rules::switchover::has_failover_target;
use protocol::types::control::{ControlReply, ControlRequest};

use super::leave_gate::LeaveGate;
use super::leave_refusal::leave_refusal_message;
use crate::daemon::announce_departure;

/// Part of the drain timeout that is reserved for SIGKILL and for confirming that the processes have exited.
const KILL_MARGIN: Duration = Duration::from_secs(10);

/// Stops this member if the cluster can spare it, and refuses otherwise. `hook_args` are the BOSH agent's arguments.
/// The first is `job_changed` for an update or restart on the same VM and disk, and `job_shutdown` otherwise.
pub fn run_drain(config: &MemberConfig, hook_args: &[String]) -> Result<ProgramExit> {
    let started_at = Instant::now();
    let environment: Vec<String> = std::env::vars()
        .filter(|(name, _)| name.starts_with("BOSH_"))
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    write_drain_log(config, format!("started: {} {}", hook_args.join(" "), environment.join(" ")));
    let result =
        check_and_leave(config, hook_args.first().is_some_and(|change| change == "job_changed") || is_disk_resized());
    let seconds = started_at.elapsed().as_secs_f64();
    match &result {
        Ok(DrainOutcome::Left(summary)) => write_drain_log(config, format!("done after {seconds:.1} s: {summary}")),
        Ok(DrainOutcome::Refused(reason)) => write_drain_log(config, format!("refused after {seconds:.1} s: {reason}")),
        Err(e) => write_drain_log(config, format!("failed after {seconds:.1} s: {e:#}")),
    }
    result.map(|outcome| match outcome {
        DrainOutcome::Left(_) => ProgramExit::Done,
        DrainOutcome::Refused(_) => ProgramExit::Refused,
    })
}

fn is_disk_resized() -> bool {
    let size = |variable| {
        let state: serde_json::Value = serde_json::from_str(&std::env::var(variable).ok()?).ok()?;
        state.get("persistent_disk")?.as_u64().filter(|size| *size > 0)
    };
    size("BOSH_JOB_STATE").zip(size("BOSH_JOB_NEXT_STATE")).is_some_and(|(current, next)| current != next)
}

/// Result of a drain that ran without an error. Each variant holds the message for `drain.log`.
enum DrainOutcome {
    Left(String),
    Refused(String),
}

/// Runs the leave check and stops the member if it passes. `pre-stop` runs the same check, but the cluster may have
/// changed since, and older BOSH agents do not run `pre-stop`.
fn check_and_leave(config: &MemberConfig, restarts: bool) -> Result<DrainOutcome> {
    let saved = BoshDeleteIntent::load_saved(&config.paths).leave_intent();
    let intent = BoshStopIntent { restarts: restarts || saved.restarts, ..saved };
    if !intent.instance_deleted {
        warn_if_sst_is_likely(config, intent.restarts)?;
    }
    let mut gate = LeaveGate::new(config, intent);
    let outcome = match gate.wait_until_allowed(|message| write_drain_log(config, message))? {
        Ok(LeaveAllowed::PeersServing(_) | LeaveAllowed::Maintenance)
            if switchover::is_writer(config, config.self_and_peers()?.0) =>
        {
            leave_as_writer(config, &mut gate)
        }
        // The supervisor announces only a graceful leave. The leave rule has shown that the cluster has this member's data.
        decision @ Ok(LeaveAllowed::NotPrimary) if intent.instance_deleted => {
            let own = config.self_and_peers()?.0;
            leave_if_allowed(config, decision).inspect(|_| announce_departure(config, own))
        }
        decision => leave_if_allowed(config, decision),
    };
    // Remove the saved state only now: until this member has stopped, its peers use it to see that it is being deleted.
    BoshDeleteIntent::remove_saved(&config.paths);
    outcome
}

/// Warns if the other members' gcache, which normally has this member's size, will not cover its absence.
fn warn_if_sst_is_likely(config: &MemberConfig, restarts: bool) -> Result<()> {
    const TYPICAL_RESTART: Duration = Duration::from_mins(2);
    const TYPICAL_VM_RECREATION: Duration = Duration::from_mins(10);
    let (own, peers) = config.self_and_peers()?;
    if peers.is_empty() {
        return Ok(());
    }
    let absence = if restarts && !is_disk_resized() { TYPICAL_RESTART } else { TYPICAL_VM_RECREATION };
    let status = AgentClient::from_config(config).poll_cached_observations(&[own]).pop();
    if let Some(secs) =
        status.and_then(|status| status.observation()?.monitoring.capacity.ist_window_shorter_than(absence))
    {
        let window = format_approx_duration(secs);
        let cause =
            format!("the gcache holds about {window} of writes. Raise gcache_size, or deploy at a quieter time");
        write_drain_log(config, format!("warning: this member will probably need an SST, because {cause}"));
    }
    Ok(())
}

fn leave_if_allowed(config: &MemberConfig, decision: Result<LeaveAllowed, LeaveRefused>) -> Result<DrainOutcome> {
    match decision {
        Ok(allowed) => {
            write_drain_log(config, format!("may leave: {allowed}"));
            // The stop gets the full timeout, however long the leave check took.
            stop_member(config, Instant::now()).map(DrainOutcome::Left)
        }
        Err(refusal) => Ok(DrainOutcome::Refused(leave_refusal_message(&config.instance, &refusal))),
    }
}

/// Hands over the writer role if another member can take it, and leaves. A successor that does not catch up refuses the
/// drain, because stopping would leave no writer. Any other failure of the handover does not prevent the stop.
fn leave_as_writer(config: &MemberConfig, gate: &mut LeaveGate) -> Result<DrainOutcome> {
    let report = |message: String| write_drain_log(config, message);
    let drain =
        ClientDrain { config, member: config.self_and_peers()?.0, successor: None, grace: config.timeouts.drain_grace };
    let refuse_if_successor_lags =
        || drain.wait_for_successor(report).err().map(|e| DrainOutcome::Refused(format!("{e:#}")));
    if let Some(refusal) = refuse_if_successor_lags() {
        return Ok(refusal);
    }
    if has_failover_target(&AgentClient::poll_peers(config, false)) {
        // Check again: another member may have failed during the handover.
        let leave = || Ok(gate.check_may_leave_now()?.ok().map(|allowed| leave_if_allowed(config, Ok(allowed))));
        match drain.run(report, leave) {
            Ok(Some(outcome)) => return outcome,
            Ok(None) => {}
            Err(e) => {
                report(format!("Could not hand over the writer role; the stop will disconnect the clients: {e:#}"));
                if let Some(refusal) = refuse_if_successor_lags() {
                    return Ok(refusal);
                }
            }
        }
    }
    leave_if_allowed(config, gate.wait_until_allowed(|message| write_drain_log(config, message))?)
}

/// Stops `mariadbd` through the supervisor, or directly if no supervisor is running. Returns a summary for `drain.log`.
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
        Ok(ControlReply::Status(_)) => bail!("galera-start answered the shutdown request with its status"),
        // The supervisor may be busy, or exiting with its socket already gone. SIGTERM requests the same shutdown, and
        // does not time out in the queue.
        Ok(ControlReply::Refused { reason }) => stop_supervisor_by_signal(config, supervisor, &reason)?,
        Err(e) => stop_supervisor_by_signal(config, supervisor, &format!("{e:#}"))?,
    }
    while supervisor.is_alive() {
        if started_at.elapsed() > timeout {
            bail!(
                "galera-start (process {}) did not exit within {} s; see galera-start.log",
                supervisor.pid,
                timeout.as_secs()
            );
        }
        std::thread::sleep(Duration::from_millis(50));
    }
    match find_mariadbd(&config.mariadb.defaults_file) {
        None => Ok(format!("galera-start and mariadbd have exited; {}", read_grastate_summary(config))),
        Some(_) => stop_unsupervised_mariadbd(config, stop_timeout.saturating_sub(started_at.elapsed())),
    }
}

fn stop_supervisor_by_signal(config: &MemberConfig, supervisor: ProcessHandle, reason: &str) -> Result<()> {
    write_drain_log(config, format!("sending SIGTERM to galera-start, because the request failed: {reason}"));
    supervisor.send_signal(Signal::SIGTERM)
}

/// Stops a `mariadbd` that has no supervisor: sends SIGTERM, and SIGKILL after `timeout`.
fn stop_unsupervised_mariadbd(config: &MemberConfig, timeout: Duration) -> Result<String> {
    let Some((handle, _)) = find_mariadbd(&config.mariadb.defaults_file) else {
        return Ok(format!("nothing is running; {}", read_grastate_summary(config)));
    };
    // A joiner ignores SIGTERM, but leaves its group gracefully if its SST script fails.
    kill_joiner_scripts(handle.pid);
    handle.send_signal(Signal::SIGTERM)?;
    if wait_for_exit(handle, timeout).is_err() {
        write_drain_log(
            config,
            format!("mariadbd (process {}) did not exit after SIGTERM; sending SIGKILL", handle.pid),
        );
        handle.send_signal_to_group(Signal::SIGKILL)?;
        wait_for_exit(handle, KILL_MARGIN)?;
    }
    Ok(format!(
        "mariadbd (process {}) had no supervisor, and has exited; {}",
        handle.pid,
        read_grastate_summary(config)
    ))
}

fn read_grastate_summary(config: &MemberConfig) -> String {
    let state = DataDir::new(&config.mariadb.data_dir).inspect().grastate;
    match state.content().and_then(|g| g.clean_shutdown_position()) {
        Some(position) => format!("grastate.dat is clean at {position}"),
        None => "grastate.dat has no position; it is recovered at the next start".to_owned(),
    }
}

fn write_drain_log(config: &MemberConfig, message: impl Display) {
    log::write_drain_log(&config.paths.log_dir, &config.instance, message);
}
