//! Work on a stream that is given up once nothing moves: a network file system may hang, a disk, or a lock of the
//! server.

use std::io::{self, Read, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use sha2::{Digest, Sha256};

/// Does this on a thread, for as long as `moved` grows. What hangs is left behind on its thread.
pub(super) fn while_it_moves<T: Send + 'static>(
    what: &str,
    stall: Duration,
    mut moved: impl FnMut() -> u64,
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    const LOOK_EVERY: Duration = Duration::from_millis(100);
    let (send, done) = sync_channel(1);
    std::thread::Builder::new().name("stream".into()).spawn(move || send.send(work()).is_ok())?;
    let (mut last, mut since) = (moved(), Instant::now());
    loop {
        match done.recv_timeout(LOOK_EVERY) {
            Ok(came) => return came,
            Err(RecvTimeoutError::Disconnected) => bail!("{what} broke off"),
            Err(RecvTimeoutError::Timeout) => {}
        }
        let now = moved();
        if now != last {
            (last, since) = (now, Instant::now());
        } else if since.elapsed() >= stall {
            bail!("{what}: nothing has moved for {} s", stall.as_secs());
        }
    }
}

/// Fails once the member's disk is nearly full: a backup must not be what stops the server.
pub(super) fn leaves_room(folder: &Path) -> Result<()> {
    /// Bytes; or a twentieth of the disk, if that is less.
    const RESERVE: u64 = 2 << 30;
    let disk = nix::sys::statvfs::statvfs(folder).with_context(|| format!("look at {}", folder.display()))?;
    let (free, all) = (disk.blocks_available() * disk.fragment_size(), disk.blocks() * disk.fragment_size());
    ensure!(
        free > RESERVE.min(all / 20),
        io::Error::new(io::ErrorKind::StorageFull, "the member's own disk is nearly full")
    );
    Ok(())
}

/// So that both ends of a pipe work at the same time. It works without that too.
pub(super) fn widen(pipe: impl std::os::fd::AsFd) {
    let _ = nix::fcntl::fcntl(pipe, nix::fcntl::FcntlArg::F_SETPIPE_SZ(1 << 20));
}

/// A program that the kernel ends with this thread, however that ends. What it is called with follows.
///
/// It has no terminal: that may be root's, and the program reads files that its user can change.
pub(super) fn tied(program: &Path) -> Command {
    let mut command = Command::new("setsid");
    command.args(["setpriv", "--pdeathsig", "KILL", "--"]).arg(program).stdin(Stdio::null());
    command
}

/// A program that ends once nobody waits for it any more.
pub(super) struct Running(pub(super) Child);

impl Running {
    pub(super) fn start(command: &mut Command) -> Result<Running> {
        command.spawn().map(Running).context("start setsid")
    }

    /// Grows while it reads or writes.
    pub(super) fn moved(&self) -> u64 {
        i32::try_from(self.0.id()).map_or(0, crate::host::processes::moved)
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        // Where it has ended, nothing is sent.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// What passes through: how much, and the SHA-256 of all of it.
#[derive(Debug)]
pub(super) struct Counted<S> {
    stream: S,
    bytes: u64,
    sum: Sha256,
    /// What follows an error is not what comes next, and its end is not the end.
    failed: Option<String>,
}

impl<S> Counted<S> {
    pub(super) fn new(stream: S) -> Counted<S> {
        Counted { stream, bytes: 0, sum: Sha256::new(), failed: None }
    }

    fn unless_failed(&mut self, call: impl FnOnce(&mut S) -> io::Result<usize>) -> io::Result<usize> {
        if let Some(why) = &self.failed {
            return Err(io::Error::other(why.clone()));
        }
        call(&mut self.stream).inspect_err(|e| self.failed = Some(e.to_string()))
    }

    /// The stream, with its length in bytes and its SHA-256.
    pub(super) fn end(self) -> (S, u64, String) {
        let sum = self.sum.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
        (self.stream, self.bytes, sum)
    }

    fn passed(&mut self, bytes: &[u8]) {
        self.sum.update(bytes);
        self.bytes += bytes.len() as u64;
    }
}

impl<S: Write> Write for Counted<S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.unless_failed(|stream| stream.write(bytes))?;
        self.passed(bytes.get(..written).unwrap_or_default());
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

impl<S: Read> Read for Counted<S> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let read = self.unless_failed(|stream| stream.read(into))?;
        self.passed(into.get(..read).unwrap_or_default());
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_stands_still_is_given_up_and_what_moves_is_not() {
        let stall = Duration::from_millis(300);
        let sleep = |time: u64| {
            move || {
                std::thread::sleep(Duration::from_millis(time));
                Ok(())
            }
        };
        let mut looks = 0;
        let grows = || {
            looks += 1;
            looks
        };
        while_it_moves("a copy", stall, grows, sleep(900)).unwrap();
        let hangs = while_it_moves("a copy", stall, || 0, sleep(60_000));
        assert_eq!(hangs.unwrap_err().to_string(), "a copy: nothing has moved for 0 s");
    }

    #[test]
    fn both_ends_of_a_stream_have_one_sum() {
        let mut written = Counted::new(Vec::new());
        written.write_all(b"abc").unwrap();
        let (stored, bytes, sum) = written.end();
        assert_eq!((bytes, sum.as_str()), (3, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"));
        let mut read = Counted::new(&*stored);
        io::copy(&mut read, &mut io::sink()).unwrap();
        assert_eq!(read.end().2, sum);
    }
}
