//! Safeguards for long-running I/O: stall timeouts, a disk space reserve, and child processes that die with their
//! parent. A network file system, a disk or a server lock can block indefinitely.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};

/// Runs `work` on a separate thread, and fails if the value of `progress` does not change for `stall_timeout`. The
/// thread of stalled work is abandoned.
pub(crate) fn run_with_stall_timeout<T: Send + 'static>(
    description: &str,
    stall_timeout: Duration,
    mut progress: impl FnMut() -> u64,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    const POLL_INTERVAL: Duration = Duration::from_millis(100);
    let (send, done) = sync_channel(1);
    std::thread::Builder::new().name("stream".into()).spawn(move || send.send(work()).is_ok())?;
    let (mut last, mut last_progress_at) = (progress(), Instant::now());
    loop {
        match done.recv_timeout(POLL_INTERVAL) {
            Ok(result) => return result,
            Err(RecvTimeoutError::Disconnected) => bail!("{description} ended unexpectedly"),
            Err(RecvTimeoutError::Timeout) => {}
        }
        let current = progress();
        if current != last {
            (last, last_progress_at) = (current, Instant::now());
        } else if last_progress_at.elapsed() >= stall_timeout {
            bail!("{description}: no progress for {} s", stall_timeout.as_secs());
        }
    }
}

/// Fails if the disk that holds `dir` is nearly full, so that a backup never makes the server run out of space.
pub(crate) fn ensure_disk_reserve(dir: &Path) -> Result<()> {
    let is_full = bytes_above_disk_reserve(dir)? == 0;
    ensure!(!is_full, io::Error::new(io::ErrorKind::StorageFull, "the member's data disk is nearly full"));
    Ok(())
}

/// Returns how much can be written to the disk that holds `dir` before [`ensure_disk_reserve`] fails.
pub(crate) fn bytes_above_disk_reserve(dir: &Path) -> Result<u64> {
    /// Disk space to keep free. On small disks the reserve is 5% of the capacity instead.
    const RESERVE_BYTES: u64 = 2 << 30;
    let disk = nix::sys::statvfs::statvfs(dir)
        .with_context(|| format!("could not check the free space of {}", dir.display()))?;
    let (free, total) = (disk.blocks_available() * disk.fragment_size(), disk.blocks() * disk.fragment_size());
    Ok(free.saturating_sub(RESERVE_BYTES.min(total / 20)))
}

/// A file that checks [`ensure_disk_reserve`] before every write. Wrap it in a large buffer.
pub(crate) struct DiskReserveWriter {
    file: File,
    dir: PathBuf,
}

impl DiskReserveWriter {
    /// Wraps `file`, which must be on the same disk as `dir`.
    pub(crate) fn new(file: File, dir: &Path) -> DiskReserveWriter {
        DiskReserveWriter { file, dir: dir.to_owned() }
    }

    pub(crate) fn into_file(self) -> File {
        self.file
    }
}

impl Write for DiskReserveWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        ensure_disk_reserve(&self.dir).map_err(io::Error::other)?;
        self.file.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for DiskReserveWriter {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}

/// Builds a command for `program`, which the kernel kills when the spawning thread exits. Callers append the arguments.
/// `new_command` is the constructor from [`host::processes::child_command`] that defines its environment.
///
/// The program has no controlling terminal, because the terminal may be root's and the program reads files that an
/// unprivileged user can modify.
pub(crate) fn command_killed_with_parent(program: &Path, new_command: fn(&'static str) -> Command) -> Command {
    let mut command = new_command("setsid");
    command.args(["setpriv", "--pdeathsig", "KILL", "--"]).arg(program).stdin(Stdio::null());
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stalled_work_is_aborted_and_progressing_work_is_not() {
        let stall_timeout = Duration::from_millis(300);
        let sleep = |time: u64| {
            move || {
                std::thread::sleep(Duration::from_millis(time));
                Ok(())
            }
        };
        let mut polls = 0;
        let grows = || {
            polls += 1;
            polls
        };
        run_with_stall_timeout("a copy", stall_timeout, grows, sleep(900)).unwrap();
        let hangs = run_with_stall_timeout("a copy", stall_timeout, || 0, sleep(60_000));
        assert_eq!(hangs.unwrap_err().to_string(), "a copy: no progress for 0 s");
    }
}
