//! Runs operator-supplied hook executables on cluster events. Hooks run one at a time, without a shell and with a
//! timeout. They receive the event's details in environment variables and as JSON on stdin.

use std::fs;
use std::io::{Read, Write};
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, ExitStatus, Stdio};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use serde_json::Value;

use super::child_command::external_command;
use crate::config::OperatorHooksConfig;
use crate::files::safe_path;
use crate::log;

/// The event that triggers an operator hook. Each event has its own hook directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OperatorHookKind {
    /// Hook that runs when the cluster's diagnosis changes.
    OnDiagnosis,
    /// Hook that runs before a member is bootstrapped. A failure vetoes the bootstrap.
    PreBootstrap,
    /// Hook that runs once the cluster has recovered after a bootstrap.
    PostBootstrap,
    /// Hook that runs when a cluster recovery fails.
    OnFailed,
}

impl OperatorHookKind {
    pub fn dir_name(self) -> &'static str {
        match self {
            OperatorHookKind::OnDiagnosis => "on-diagnosis",
            OperatorHookKind::PreBootstrap => "pre-bootstrap",
            OperatorHookKind::PostBootstrap => "post-bootstrap",
            OperatorHookKind::OnFailed => "on-failed",
        }
    }
}

/// Result of running, or failing to start, one operator hook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OperatorHookResult {
    pub executable: PathBuf,
    /// Description of the hook's failure; `None` if it succeeded.
    pub error: Option<String>,
    /// The hook's stdout followed by its stderr, each truncated to the first 16 KiB.
    pub output: String,
}

impl OperatorHookResult {
    pub fn succeeded(&self) -> bool {
        self.error.is_none()
    }

    /// Formats the result as one line, such as `hook x ended with exit status: 3; output: ...`.
    pub fn describe(&self) -> String {
        let output = self.output.lines().last().map(|l| format!("; output: {l}")).unwrap_or_default();
        let outcome = self.error.as_deref().unwrap_or("succeeded");
        format!("hook {} {outcome}{output}", self.executable.display())
    }
}

/// Maximum output captured from each of a hook's stdout and stderr. The rest is read and discarded.
const MAX_OUTPUT_BYTES: usize = 16 * 1024;
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Runs all hooks for the event `kind`, one at a time in name order. `on_tick` is called repeatedly while a hook is
/// running.
pub fn run_hooks(
    hooks: &OperatorHooksConfig,
    kind: OperatorHookKind,
    payload: &Value,
    on_tick: &mut dyn FnMut(),
) -> Vec<OperatorHookResult> {
    let mut results = Vec::new();
    for executable in find_hook_executables(&hooks.directory, kind) {
        let (error, output) = match spawn_hook(&executable, kind, payload) {
            Ok(child) => wait_for_hook(child, hooks.timeout, on_tick),
            Err(e) => (Some(format!("was not run: {e:#}")), String::new()),
        };
        for line in output.lines() {
            log::info("hook.output", &[("hook", &executable.display()), ("line", &line)]);
        }
        let result = OperatorHookResult { executable, error, output };
        match &result.error {
            None => log::info("hook.succeeded", &[("hook", &result.executable.display())]),
            Some(reason) => log::warn("hook.failed", &[("hook", &result.executable.display()), ("reason", reason)]),
        }
        results.push(result);
    }
    results
}

/// Lists the hook executables for the event `kind`. A `*` in `directory` matches any directory, so that each BOSH job
/// on the VM can supply its own hooks.
fn find_hook_executables(directory: &str, kind: OperatorHookKind) -> Vec<PathBuf> {
    let mut dirs = vec![PathBuf::from("/")];
    for part in Path::new(directory).components().skip(1).map(|c| c.as_os_str()) {
        dirs = match part.to_str() {
            Some("*") => dirs.iter().flat_map(|f| sorted_dir_entries(f)).filter(|f| f.is_dir()).collect(),
            _ => dirs.iter().map(|f| f.join(part)).collect(),
        };
    }
    let files = dirs.iter().flat_map(|f| sorted_dir_entries(&f.join(kind.dir_name())));
    files.filter(|f| f.metadata().is_ok_and(|m| m.is_file() && m.mode() & 0o111 != 0)).collect()
}

fn sorted_dir_entries(hook_dir: &Path) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> = fs::read_dir(hook_dir).into_iter().flatten().flatten().map(|e| e.path()).collect();
    found.sort();
    found
}

fn spawn_hook(hook: &Path, kind: OperatorHookKind, payload: &Value) -> Result<Child> {
    // Refuse a hook that another user could modify or replace, because it would run with our privileges.
    let mut command = external_command(safe_path::resolve_trusted_path(hook)?);
    command.env("GALERA_EVENT", kind.dir_name());
    for (name, value) in payload.as_object().into_iter().flatten() {
        let value = match value {
            Value::String(text) => text.replace('\0', ""),
            Value::Number(number) => number.to_string(),
            _ => continue,
        };
        command.env(format!("GALERA_{}", name.to_ascii_uppercase()), value);
    }
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).current_dir("/").process_group(0);
    let mut child = command.spawn().context("could not start the hook")?;
    let (stdin, payload) = (child.stdin.take(), payload.to_string());
    // Write on a thread, so that a hook that ignores stdin cannot block us. The pipe breaks when the hook exits.
    std::thread::spawn(move || stdin.map(|mut pipe| pipe.write_all(payload.as_bytes())));
    Ok(child)
}

fn wait_for_hook(mut child: Child, timeout: Duration, on_tick: &mut dyn FnMut()) -> (Option<String>, String) {
    let group = i32::try_from(child.id()).map(Pid::from_raw);
    let (out, err) = (child.stdout.take().map(capture_output), child.stderr.take().map(capture_output));
    let started_at = Instant::now();
    let exit_status: Option<ExitStatus> = loop {
        match child.try_wait() {
            Ok(Some(status)) => break Some(status),
            Ok(None) if started_at.elapsed() > timeout => break None,
            Ok(None) => std::thread::sleep(POLL_INTERVAL.min(timeout)),
            Err(_) => break None,
        }
        on_tick();
    };
    // Kill any processes that the hook left behind.
    if let Ok(group) = group {
        let _ = killpg(group, Signal::SIGKILL);
    }
    let failed = match exit_status {
        Some(status) if status.success() => None,
        Some(status) => Some(format!("ended with {status}")),
        None => {
            let _ = child.wait();
            Some(format!("was killed: it took longer than {}", humantime::format_duration(timeout)))
        }
    };
    // A process that left the group may still hold the pipe open, so wait only briefly.
    let output = [out, err].into_iter().flatten().filter_map(|pipe| pipe.recv_timeout(Duration::from_secs(1)).ok());
    (failed, output.collect())
}

/// Drains a pipe on a background thread and delivers its first `MAX_OUTPUT_BYTES` at end of file.
fn capture_output(mut pipe: impl Read + Send + 'static) -> std::sync::mpsc::Receiver<String> {
    let (sender, output) = channel();
    std::thread::spawn(move || {
        let (mut text, mut buffer) = (Vec::new(), [0; 4096]);
        while let Ok(read @ 1..) = pipe.read(&mut buffer) {
            let room = MAX_OUTPUT_BYTES.saturating_sub(text.len()).min(read);
            text.extend_from_slice(buffer.get(..room).unwrap_or_default());
        }
        let _ = sender.send(String::from_utf8_lossy_owned(text));
    });
    output
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::processes::ProcessHandle;

    fn write_hook(dir: &Path, name: &str, script: &str, mode: u32) {
        let hook_dir = dir.join("job/hooks/pre-bootstrap");
        fs::create_dir_all(&hook_dir).unwrap();
        fs::write(hook_dir.join(name), format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(hook_dir.join(name), fs::Permissions::from_mode(mode)).unwrap();
    }

    fn run_pre_bootstrap_hooks(dir: &Path, payload: Value) -> Vec<OperatorHookResult> {
        let hooks =
            OperatorHooksConfig { directory: format!("{}/*/hooks", dir.display()), timeout: Duration::from_secs(5) };
        run_hooks(&hooks, OperatorHookKind::PreBootstrap, &payload, &mut || ())
    }

    // Covers: S20
    #[test]
    fn hooks_run_in_order_with_payload_and_without_shell() {
        let dir = tempfile::tempdir().unwrap();
        write_hook(dir.path(), "1", "echo \"$GALERA_EVENT $GALERA_PROOF\"; cat", 0o750);
        write_hook(dir.path(), "2", "echo no >&2; exit 3", 0o750);
        write_hook(dir.path(), "README", "exit 1", 0o640);
        let results =
            run_pre_bootstrap_hooks(dir.path(), serde_json::json!({"proof": "$(touch /tmp/x); 'y", "n": {"deep": 1}}));
        assert_eq!(results.len(), 2);
        assert_eq!(
            results[0].output,
            "pre-bootstrap $(touch /tmp/x); 'y\n{\"n\":{\"deep\":1},\"proof\":\"$(touch /tmp/x); 'y\"}"
        );
        assert!(results[0].succeeded());
        assert!(
            results[1].describe().ends_with("2 ended with exit status: 3; output: no"),
            "{}",
            results[1].describe()
        );
    }

    // Covers: S20
    #[test]
    fn hook_and_its_children_are_killed_on_timeout() {
        let dir = tempfile::tempdir().unwrap();
        write_hook(dir.path(), "1", "sleep 60 & echo $!; wait", 0o750);
        let started_at = Instant::now();
        let results = run_pre_bootstrap_hooks(dir.path(), Value::Null);
        assert!(
            started_at.elapsed() < Duration::from_secs(30) && results[0].describe().contains("longer than"),
            "{results:?}"
        );
        let child = results[0].output.trim().parse().unwrap();
        let gone = (0..100).any(|_| {
            std::thread::sleep(Duration::from_millis(20));
            ProcessHandle::from_pid(child).is_none()
        });
        assert!(gone, "the hook's child process must be killed too");
    }

    // Covers: C1
    #[test]
    fn hook_writable_by_others_is_not_run() {
        let dir = tempfile::tempdir().unwrap();
        write_hook(dir.path(), "1", "exit 0", 0o777);
        assert!(
            run_pre_bootstrap_hooks(dir.path(), Value::Null)[0].describe().contains("was not run: users other than"),
            "a skipped hook counts as failed"
        );
        // A hook in a world-writable directory is refused too, because it could be replaced.
        write_hook(dir.path(), "1", "exit 0", 0o750);
        fs::set_permissions(dir.path().join("job/hooks"), fs::Permissions::from_mode(0o777)).unwrap();
        let results = run_pre_bootstrap_hooks(dir.path(), Value::Null);
        assert!(results[0].describe().contains("users other than the owner can write to"), "{}", results[0].describe());
        assert_eq!(find_hook_executables("/nowhere/*/hooks", OperatorHookKind::OnFailed), Vec::<PathBuf>::new());
    }
}
