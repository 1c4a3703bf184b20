//! Daemon support for monit: single-instance lock, pid file, detaching and graceful stop.
//!
//! monit 5.2.5 checks only the pid file, blocks while it is missing, and may run the start program twice concurrently.
//! A lock therefore decides which process runs, and the pid file is written before any other work.

use std::fs::{self, File, OpenOptions};
use std::io::{Read, Seek, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::CommandExt;
use std::path::{self, Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use nix::sys::signal::Signal;
use protocol::exit_codes::ProgramExit;
use rustix::process::{getpriority_process, setpriority_process};

use crate::files::write_atomically;
use crate::log;
use crate::processes::ProcessHandle;
use crate::processes::child_command::own_program_command;

/// Environment variable that marks the detached background process.
const DETACHED_ENV_VAR: &str = "MARIADB_GALERA_DETACHED";
/// Time that the start program waits for the daemon's pid file. Must stay below monit's 30 s start timeout.
const PID_FILE_TIMEOUT: Duration = Duration::from_secs(20);

/// A named daemon, identified by its lock file, pid file and log file.
#[derive(Debug, Clone)]
pub struct Daemon {
    lock_path: PathBuf,
    pid_path: PathBuf,
    log_path: PathBuf,
    name: &'static str,
    single_malloc_arena: bool,
}

/// Lock that makes this process the only instance of its daemon on the VM. Dropping it also removes the pid file.
#[derive(Debug)]
pub struct PidLock {
    _lock: File,
    pid_path: PathBuf,
}

impl Drop for PidLock {
    fn drop(&mut self) {
        // Lets monit notice the exit immediately.
        let _ = fs::remove_file(&self.pid_path);
    }
}

/// Describes a whole-file write lock, for use as an open file description (OFD) lock. Such a lock is released however
/// the process exits, and can be tested without acquiring it, so a status check never blocks a start.
fn whole_file_write_lock() -> libc::flock {
    libc::flock {
        l_type: libc::F_WRLCK as libc::c_short,
        l_whence: libc::SEEK_SET as libc::c_short,
        l_start: 0,
        l_len: 0,
        l_pid: 0,
    }
}

impl Daemon {
    pub fn new(name: &'static str, run_dir: &Path, log_dir: &Path) -> Daemon {
        Daemon {
            lock_path: run_dir.join(format!("{name}.lock")),
            pid_path: run_dir.join(format!("{name}.pid")),
            log_path: log_dir.join(format!("{name}.log")),
            name,
            single_malloc_arena: false,
        }
    }

    /// Reduces the daemon's memory use with `MALLOC_ARENA_MAX=1`. By default glibc keeps an arena per concurrent
    /// thread.
    pub fn with_single_malloc_arena(self) -> Daemon {
        Daemon { single_malloc_arena: true, ..self }
    }

    /// Acquires the daemon's lock and writes the pid file. Returns `None` if another process holds the lock.
    pub fn try_lock(&self) -> Result<Option<PidLock>> {
        let mut file = OpenOptions::new()
            .create(true)
            .truncate(false)
            .read(true)
            .write(true)
            .mode(0o640)
            .open(&self.lock_path)
            .with_context(|| format!("could not open lock file {}", self.lock_path.display()))?;
        match fcntl(&file, FcntlArg::F_OFD_SETLK(&whole_file_write_lock())) {
            Err(Errno::EAGAIN | Errno::EACCES) => return Ok(None),
            other => other.with_context(|| format!("could not lock {}", self.lock_path.display()))?,
        };
        // Record the PID for processes that find the file locked.
        file.set_len(0)
            .and_then(|()| file.rewind())
            .and_then(|()| write!(file, "{}", std::process::id()))
            .context("could not write the lock file")?;
        write_atomically(&self.pid_path, format!("{}\n", std::process::id()).as_bytes(), 0o644)?;
        Ok(Some(PidLock { _lock: file, pid_path: self.pid_path.clone() }))
    }

    /// Returns the process that holds the daemon's lock, if any.
    pub fn find_running_process(&self) -> Option<ProcessHandle> {
        let mut file = OpenOptions::new().read(true).write(true).open(&self.lock_path).ok()?;
        let mut text = String::new();
        file.read_to_string(&mut text).ok()?;
        let mut lock = whole_file_write_lock();
        fcntl(&file, FcntlArg::F_OFD_GETLK(&mut lock)).ok()?;
        // The PID in the file may be stale. Only the lock proves that the daemon is running.
        if libc::c_int::from(lock.l_type) == libc::F_UNLCK {
            None
        } else {
            ProcessHandle::from_pid(text.trim().parse().ok()?)
        }
    }

    /// Runs `work` while holding the daemon's lock, and logs its start and any failure under `event_prefix`. Succeeds
    /// without running `work` if the daemon is already running.
    pub fn run_exclusively(
        &self,
        event_prefix: &str,
        work: impl FnOnce() -> Result<ProgramExit>,
    ) -> Result<ProgramExit> {
        let Some(_pid_lock) = self.try_lock()? else {
            log::info(&format!("{event_prefix}.already_running"), &[]);
            return Ok(ProgramExit::Done);
        };
        log::info(
            &format!("{event_prefix}.started"),
            &[("version", &env!("CARGO_PKG_VERSION")), ("pid", &std::process::id())],
        );
        let result = work();
        if let Err(error) = &result {
            log::error(&format!("{event_prefix}.failed"), &[("reason", &format!("{error:#}"))]);
        }
        result
    }

    /// Re-executes this program in the background and waits for its pid file. Does nothing if the daemon is already
    /// running.
    pub fn spawn_detached(&self) -> Result<()> {
        if self.find_running_process().is_some() {
            return Ok(());
        }
        let log = OpenOptions::new()
            .create(true)
            .append(true)
            .mode(0o640)
            .open(&self.log_path)
            .with_context(|| format!("could not open log {}", self.log_path.display()))?;
        let log_offset = log.metadata().map(|m| m.len()).unwrap_or_default();
        let mut args = std::env::args_os();
        // Reuse argv[0], because the multi-call executable selects the program by that name.
        let name = args.next().context("could not determine the path of this program")?;
        let program = if Path::new(&name).components().count() > 1 { path::absolute(&name)? } else { name.into() };
        let mut child = own_program_command(program)
            .args(args.filter(|a| a != "--detach"))
            .env(DETACHED_ENV_VAR, "1")
            .envs(self.single_malloc_arena.then_some(("MALLOC_ARENA_MAX", "1")))
            // Resets the file system group ID. If it differed from the effective one, glibc would ignore the variable.
            .gid(nix::unistd::Gid::effective().as_raw())
            .current_dir("/")
            .stdin(Stdio::null())
            .stdout(log.try_clone().context("could not duplicate the log file descriptor")?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("could not start {} in the background", self.name))?;
        let started_at = Instant::now();
        while started_at.elapsed() < PID_FILE_TIMEOUT {
            if self.find_running_process().is_some() {
                return Ok(());
            }
            if let Some(status) = child.try_wait().context("could not wait for the daemon")? {
                // A successful exit means that the child lost the race for the lock to a concurrent start.
                if status.success() {
                    return Ok(());
                }
                bail!("{} exited immediately with {status}: {}", self.name, self.last_log_line(log_offset));
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        bail!(
            "{} wrote no pid file within {} s; see {}",
            self.name,
            PID_FILE_TIMEOUT.as_secs(),
            self.log_path.display()
        )
    }

    fn last_log_line(&self, offset: u64) -> String {
        let text = fs::read(&self.log_path).unwrap_or_default();
        let offset = usize::try_from(offset).unwrap_or_default();
        let new = String::from_utf8_lossy(text.get(offset..).unwrap_or_default()).into_owned();
        new.lines().last().unwrap_or("no output").to_owned()
    }

    /// Returns whether this process was started by [`Daemon::spawn_detached`].
    pub fn is_detached() -> bool {
        std::env::var_os(DETACHED_ENV_VAR).is_some()
    }

    /// Drops the raised scheduling priority inherited from monit, so that the database or proxy cannot starve system
    /// processes. A process started by [`Daemon::spawn_detached`] also starts a new session.
    pub fn reset_priority_and_session() {
        if getpriority_process(None).is_ok_and(|nice| nice < 0) {
            let _ = setpriority_process(None, 0);
        }
        if Daemon::is_detached() {
            // Detaches from the controlling terminal, which may be root's. Fails only for a process group leader.
            let _ = nix::unistd::setsid();
        }
    }

    /// Sends SIGTERM to the running daemon and waits for it to exit. Fails after `timeout`.
    pub fn stop(&self, timeout: Duration) -> Result<()> {
        let Some(daemon) = self.find_running_process() else {
            return Ok(());
        };
        daemon.send_signal(Signal::SIGTERM)?;
        let started_at = Instant::now();
        while daemon.is_alive() {
            if started_at.elapsed() > timeout {
                bail!(
                    "{} (process {}) did not exit within {} s of SIGTERM; see {}",
                    self.name,
                    daemon.pid,
                    timeout.as_secs(),
                    self.log_path.display()
                );
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: G9
    #[test]
    fn pid_lock_is_exclusive_and_released_on_drop() {
        let dir = tempfile::tempdir().unwrap();
        let daemon = Daemon::new("x", dir.path(), dir.path());
        let pid_lock = daemon.try_lock().unwrap();
        assert!(pid_lock.is_some());
        assert_eq!(fs::read_to_string(dir.path().join("x.pid")).unwrap().trim(), std::process::id().to_string());
        assert!(daemon.try_lock().unwrap().is_none());
        assert!(daemon.find_running_process().is_some());
        drop(pid_lock);
        assert!(daemon.find_running_process().is_none(), "a leftover lock file is not a running daemon");
        assert!(daemon.try_lock().unwrap().is_some());
    }
}
