//! Logs fatal errors that occur before a daemon has opened its log. monit 5.2.5 redirects the stderr of start and stop
//! programs to `/dev/null`, so they would otherwise be lost.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::net::UnixDatagram;
use std::path::Path;

use anyhow::{Context, Result, bail};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::{Gid, Uid, fchown};
use protocol::log_event::LogLevel;

use crate::files::safe_path::{self, SafeDirLookup};
use crate::log;

const SYSLOG_SOCKET: &str = "/dev/log";
/// Syslog priority for facility daemon (3) and severity error (3).
const SYSLOG_PRIORITY_DAEMON_ERR: u8 = 3 * 8 + 3;

/// Appends a startup failure to the program's log file, or sends it to syslog if that file cannot be written.
pub fn log_startup_failure(program: &str, log: &Path, reason: &str) {
    let event = format!("{}.failed", program.trim_start_matches("galera-"));
    let line = log::format_line_now(LogLevel::Error, &event, &[("reason", &reason)]);
    if let Err(e) = append_line(log, &line) {
        let _ = send_to_syslog(
            Path::new(SYSLOG_SOCKET),
            program,
            &format!("{reason} (could not write the log file: {e:#})"),
        );
    }
}

/// Logs that a job is being stopped without its configuration, to `log` or else to stderr.
pub fn log_unusable_config(log: Option<&Path>, reason: &str) {
    let line = log::format_line_now(LogLevel::Warn, "config.unusable", &[("reason", &reason)]);
    if log.is_none_or(|log| append_line(log, &line).is_err()) {
        eprint!("{line}");
    }
}

fn append_line(path: &Path, line: &str) -> Result<()> {
    let mut file = if Uid::effective().is_root() {
        open_log_as_root(path)?
    } else {
        OpenOptions::new().create(true).append(true).mode(0o640).open(path)?
    };
    Ok(file.write_all(line.as_bytes())?)
}

/// Opens a log as root in a directory that another user may control. Links are rejected, and a new file gets the
/// directory's owner.
fn open_log_as_root(path: &Path) -> Result<File> {
    let (parent, name) = path.parent().zip(path.file_name()).context("the log path has no parent directory")?;
    let SafeDirLookup::Opened(dir) = safe_path::open_dir_safely(parent, false)? else {
        bail!("{} is inside a directory that non-root users can write to", parent.display());
    };
    let flags = OFlag::O_WRONLY | OFlag::O_APPEND;
    let open = |flags| safe_path::open_file_no_follow(&dir, Path::new(name), flags, 0o640);
    match open(flags) {
        Err(e) if e.downcast_ref() == Some(&Errno::ENOENT) => {
            let (new, dir_stat) = (open(flags | OFlag::O_CREAT | OFlag::O_EXCL)?, fstat(&dir)?);
            fchown(&new, Some(Uid::from_raw(dir_stat.st_uid)), Some(Gid::from_raw(dir_stat.st_gid)))?;
            // BOSH creates job directories owned by root and group-writable, so the group needs write access.
            fchmod(&new, Mode::from_bits_truncate(0o660))?;
            Ok(new.into())
        }
        other => Ok(other?.into()),
    }
}

fn send_to_syslog(socket: &Path, program: &str, message: &str) -> std::io::Result<()> {
    let line =
        format!("<{SYSLOG_PRIORITY_DAEMON_ERR}>{program}[{}]: {}", std::process::id(), message.replace('\n', " "));
    let sender = UnixDatagram::unbound()?;
    sender.set_nonblocking(true)?;
    sender.send_to(line.as_bytes(), socket).map(drop)
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};

    use super::*;

    // Covers: D5
    #[test]
    fn failure_is_logged_before_logger_is_initialized() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("galera-start.log");
        for n in 1..=2 {
            log_startup_failure("galera-start", &log, "no disk");
            let text = fs::read_to_string(&log).unwrap();
            assert_eq!(text.lines().count(), n);
            assert!(text.contains(" ERROR start.failed instance=- position=- reason=\"no disk\""), "{text}");
        }
    }

    // Covers: D5
    #[test]
    fn failure_is_sent_to_syslog_as_one_line() {
        let dir = tempfile::tempdir().unwrap();
        let syslog = UnixDatagram::bind(dir.path().join("log")).unwrap();
        send_to_syslog(&dir.path().join("log"), "galera-start", "a\nb").unwrap();
        let mut buffer = [0; 200];
        let length = syslog.recv(&mut buffer).unwrap();
        let expected = format!("<27>galera-start[{}]: a b", std::process::id());
        assert_eq!(String::from_utf8_lossy(&buffer[..length]), expected);
    }

    // Covers: C1
    #[test]
    fn root_follows_no_link_and_creates_log_writable_by_user() {
        if !Uid::effective().is_root() {
            return;
        }
        let dir = tempfile::tempdir().unwrap();
        let (user_dir, secret) = (dir.path().join("log"), dir.path().join("shadow"));
        fs::create_dir(&user_dir).unwrap();
        chown(&user_dir, Some(65_534), Some(65_534)).unwrap();
        fs::write(&secret, "root").unwrap();
        symlink(&secret, user_dir.join("link")).unwrap();
        fs::hard_link(&secret, user_dir.join("second")).unwrap();
        assert!(
            append_line(&user_dir.join("link"), "x").is_err() && append_line(&user_dir.join("second"), "x").is_err()
        );
        assert_eq!(fs::read_to_string(&secret).unwrap(), "root");
        append_line(&user_dir.join("new"), "x").unwrap();
        assert_eq!(fs::metadata(user_dir.join("new")).unwrap().uid(), 65_534);
        chown(&user_dir, Some(0), None).unwrap();
        append_line(&user_dir.join("another"), "x").unwrap();
        let meta = fs::metadata(user_dir.join("another")).unwrap();
        assert_eq!((meta.gid(), meta.permissions().mode() & 0o777), (65_534, 0o660));
    }
}
