//! Starts and stops `garbd`, and derives its state from its log.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use galera::garbd_log::{GarbdComponent, find_fatal_error};
use galera::log_markers::{is_only_member_with_state, last_shift_has_complete_state};
use host::files::{open_log_file, read_tail};
use host::mariadbd::wait_for_exit;
use host::net::ports::listening_tcp_ports;
use host::processes::child_command::external_command;
use host::processes::{ProcessHandle, find_garbd};
use nix::sys::signal::Signal;
use protocol::rules::arbitrator::GarbdState;

use super::config::ArbitratorConfig;

/// A running `garbd`: either a child of this process, or one adopted from a previous supervisor.
#[derive(Debug)]
pub struct GarbdProcess {
    process: ProcessHandle,
    child: Option<Child>,
    exit_status: Option<String>,
    group_name: String,
    log_path: PathBuf,
    log_start_offset: u64,
    component: Option<GarbdComponent>,
    component_changed_at: Instant,
}

fn garbd_log_path(config: &ArbitratorConfig) -> PathBuf {
    config.log_dir.join("garbd.log")
}

impl GarbdProcess {
    /// Adopts an already running garbd, if there is one. garbd outlives a crashed supervisor so that the vote is not
    /// lost.
    pub fn adopt_running(config: &ArbitratorConfig) -> Option<GarbdProcess> {
        let (process, group) = find_garbd(&config.run_dir)?;
        Some(GarbdProcess::new(process, None, group, garbd_log_path(config), 0))
    }

    fn new(
        process: ProcessHandle,
        child: Option<Child>,
        group_name: String,
        log_path: PathBuf,
        log_start_offset: u64,
    ) -> GarbdProcess {
        GarbdProcess {
            process,
            child,
            exit_status: None,
            group_name,
            log_path,
            log_start_offset,
            component: None,
            component_changed_at: Instant::now(),
        }
    }

    /// Starts garbd and has it join the Galera group named `group`.
    pub fn start(config: &ArbitratorConfig, group: &str) -> Result<GarbdProcess> {
        let path = garbd_log_path(config);
        let log = open_log_file(&path)?;
        let start_offset = log.metadata().map(|m| m.len()).unwrap_or_default();
        let members = config.cluster.members.iter().map(|m| format!("{}:{}", m.address, config.garbd.galera_port));
        let child = external_command(&config.garbd.program)
            .arg(format!("--address=gcomm://{}", members.collect::<Vec<_>>().join(",")))
            .arg(format!("--group={group}"))
            .arg(format!("--name={}", galera::node_name::node_name_of(&config.instance)))
            .arg(format!("--options={}", config.garbd.options))
            .arg(format!("--workdir={}", config.run_dir.display()))
            .current_dir(&config.run_dir)
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("could not duplicate the file descriptor of garbd.log")?)
            .stderr(log)
            .process_group(0)
            .spawn()
            .with_context(|| format!("could not start {}", config.garbd.program.display()))?;
        let pid = i32::try_from(child.id()).context("could not convert garbd's PID")?;
        let process = ProcessHandle::from_pid(pid)
            .with_context(|| format!("garbd exited immediately; see {}", path.display()))?;
        Ok(GarbdProcess::new(process, Some(child), group.to_owned(), path, start_offset))
    }

    /// Returns whether garbd is still running. Reaps the child if it has exited.
    pub fn is_alive(&mut self) -> bool {
        match &mut self.child {
            Some(child) => match child.try_wait() {
                Ok(None) => true,
                Ok(Some(status)) => {
                    self.exit_status = Some(status.to_string());
                    false
                }
                Err(e) => {
                    self.exit_status = Some(format!("unknown status: {e}"));
                    false
                }
            },
            None => self.process.is_alive(),
        }
    }

    pub fn pid(&self) -> i32 {
        self.process.pid
    }

    /// Returns garbd's state, based on its log and on whether the Galera `port` has a listener.
    pub fn poll_status(&mut self, port: u16) -> GarbdState {
        let log = self.read_log_tail();
        let logged_component = GarbdComponent::last_in_log(&log);
        // After log rotation the log has no component line, so keep the last known one.
        if logged_component.is_some() && logged_component != self.component {
            (self.component, self.component_changed_at) = (logged_component, Instant::now());
        }
        GarbdState {
            group_name: self.group_name.clone(),
            component: self.component,
            component_age_secs: self.component_changed_at.elapsed().as_secs(),
            peers_are_all_joiners: is_only_member_with_state(&log, 0) == Some(true)
                && last_shift_has_complete_state(&log) != Some(false),
            fatal_error: find_fatal_error(&log).map(str::to_owned),
            is_listening: listening_tcp_ports().contains(&port),
        }
    }

    fn read_log_tail(&self) -> String {
        const MAX_TAIL_BYTES: u64 = 128 * 1024;
        read_tail(&self.log_path, self.log_start_offset, MAX_TAIL_BYTES).unwrap_or_default()
    }

    /// Returns garbd's exit status for logging. It is "unknown" for an adopted process, which is not our child.
    pub fn exit_status(&self) -> &str {
        self.exit_status.as_deref().unwrap_or("unknown")
    }

    /// Returns the last non-empty line of garbd's log.
    pub fn last_log_line(&self) -> String {
        self.read_log_tail().lines().rev().find(|l| !l.trim().is_empty()).unwrap_or("(no output)").trim().to_owned()
    }

    /// Sends SIGTERM so that garbd leaves the group and its vote no longer counts toward quorum. After `timeout`, kills
    /// garbd and returns an error.
    pub fn stop_gracefully(mut self, timeout: Duration) -> Result<()> {
        self.process.send_signal(Signal::SIGTERM)?;
        let started_at = Instant::now();
        while self.is_alive() {
            if started_at.elapsed() > timeout {
                self.kill()?;
                bail!("garbd did not exit within {} s of SIGTERM, and was killed", timeout.as_secs());
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    }

    /// Kills garbd with SIGKILL, so that it sends no leave message to the group.
    pub fn kill(mut self) -> Result<()> {
        self.process.send_signal(Signal::SIGKILL)?;
        wait_for_exit(self.process, Duration::from_secs(10))?;
        // Use a blocking wait: the main thread can exit first, and the child is reapable only after all threads have.
        if let Some(child) = &mut self.child {
            let _ = child.wait();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn log_shows_when_all_other_members_are_joiners() {
        let rows =
            [("2/3", "SYNCED", false), ("1/1", "SYNCED", false), ("1/2", "JOINER", false), ("1/2", "SYNCED", true)];
        check_all_rows(rows, |(joined, state, expected)| {
            let log = tempfile::NamedTempFile::new().unwrap();
            let view = format!("New COMPONENT: primary = yes, my_idx = 0\n members = {joined} (joined/total),\n");
            std::fs::write(&log, format!("{view}.637  INFO: Shifting PRIMARY -> {state} (TO: 9)\n")).unwrap();
            let process = ProcessHandle::from_pid(std::process::id().try_into().unwrap()).unwrap();
            let status = GarbdProcess::new(process, None, "galera".into(), log.path().into(), 0).poll_status(4567);
            assert_eq!(status.peers_are_all_joiners, expected, "{joined} {state}");
        });
    }
}
