//! The sandbox in which verification runs `mbstream`, `mariadb-backup --prepare` and the scratch server.
//!
//! Verification is unattended, and a crafted backup may take control of these programs. They therefore run with a user
//! and group ID that nothing else on the VM has, without supplementary groups. File permissions then deny them the
//! member's data, its socket and the job's secrets. They have no network; see [`entry`].
//!
//! Switching to that user needs no privileges, because `galera-backup` keeps the sandbox ID when it drops root:
//!
//! | Process | Real | Effective | Saved | Reason |
//! |---|---|---|---|---|
//! | Daemon | `vcap` | `vcap` | sandbox | `exec` discards the saved ID, so other child processes are unaffected |
//! | Scheduled `verify`, at startup | `vcap` | sandbox | sandbox | Only the real and effective IDs survive `exec` |
//! | `verify` | sandbox | `vcap` | `vcap` | Signals to the tools, including the parent-death signal, need the real ID |
//! | Tools | sandbox | sandbox | sandbox | No way back to `vcap` |
//!
//! A tool cannot trace the other processes, because `ptrace` requires all three IDs to match. It can send them signals.
//!
//! The tools can plant symlinks in the sandbox directory. `vcap` therefore has no access to that directory, and
//! `galera-backup` uses it only through [`Sandbox::run_with_file_permissions`].

pub(crate) mod entry;

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow, bail, ensure};
use host::config::MemberConfig;
use host::files::safe_path::{SafeDirLookup, open_dir_safely};
use host::log;
use host::mariadbd::{CancellableJobProgress, wait_with_stall_timeout};
use host::processes::tool_process::KillOnDropChild;
use host::program::startup_setup::{drop_privileges, lookup_user};
use nix::sys::signal::Signal;
use nix::sys::stat::{Mode, fchmod, fstat};
use nix::unistd::{self, Gid, Group, Uid, User};

/// User and group ID of the sandbox. It needs no account: Debian, systemd and BOSH never assign it, and it is within
/// the 16-bit range that containers map.
const SANDBOX_ID: u32 = 65_530;
const SANDBOX_UID: Uid = Uid::from_raw(SANDBOX_ID);
const SANDBOX_GID: Gid = Gid::from_raw(SANDBOX_ID);
/// Mode of the sandbox directory, which belongs to root and the sandbox group so that the tools cannot change the mode.
const DIR_MODE: u32 = 0o770;

/// What a `galera-backup` process does with the sandbox.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SandboxRole {
    Unused,
    /// The process is the backup daemon, which starts verifications and cleans up after killed ones.
    Daemon,
    /// The process verifies a backup, and runs the MariaDB tools in the sandbox.
    Verifier,
}

/// Access to the sandbox user and its directory. Only a process that has kept the sandbox ID has one.
#[derive(Debug, Clone)]
pub(crate) struct Sandbox {
    /// The sandbox's directory on the persistent disk. It is empty unless a verification is running or was killed.
    pub dir: PathBuf,
    stall_timeout: Duration,
}

/// Switches a process that [`Sandbox::pass_to_child`] started back to the daemon's user. Must be called before any file
/// is opened. Does nothing in other processes.
pub(crate) fn receive_from_daemon() -> Result<()> {
    if Uid::effective() != SANDBOX_UID {
        return Ok(());
    }
    keep_sandbox_as_saved_id(Uid::current(), Gid::current())?;
    // The kernel clears this setting when the effective ID changes.
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL).context("could not set the parent-death signal")
}

fn keep_sandbox_as_saved_id(uid: Uid, gid: Gid) -> Result<()> {
    unistd::setresgid(gid, gid, SANDBOX_GID)
        .and_then(|()| unistd::setresuid(uid, uid, SANDBOX_UID))
        .with_context(|| format!("could not switch to user {uid}"))
}

/// Permanently drops root privileges and all supplementary groups, and becomes the database user. Returns the sandbox
/// if `role` uses it, unless the process was started by neither root nor the daemon.
pub(crate) fn drop_root(member: &MemberConfig, role: SandboxRole, stall_timeout: Duration) -> Result<Option<Sandbox>> {
    let user = lookup_user(&member.mariadb.user)?;
    // The member's own directory is closed to other users, so the sandbox's is next to it.
    let member_dir = member.mariadb.data_dir.parent().context("mariadb.data_dir has no parent directory")?;
    let sandbox = Sandbox { dir: member_dir.with_extension("verifying"), stall_timeout };
    if Uid::effective().is_root() {
        // Only verification needs the directory, so a failure must not stop backups or binlog archiving.
        if role != SandboxRole::Unused
            && let Err(e) = sandbox.create_dir()
        {
            log::warn("sandbox.setup_failed", &[("reason", &format!("{e:#}"))]);
        }
        // A child process could not drop these groups without privileges.
        unistd::setgroups(&[]).context("could not drop the supplementary groups")?;
        keep_sandbox_as_saved_id(user.uid, user.gid)?;
    }
    // Fails if the process was started by any other user.
    drop_privileges(&user.name)?;
    if unistd::getresuid().context("could not read the user IDs")?.saved != SANDBOX_UID {
        return Ok(None);
    }
    let switched = match role {
        SandboxRole::Unused => unistd::setresgid(user.gid, user.gid, user.gid)
            .and_then(|()| unistd::setresuid(user.uid, user.uid, user.uid)),
        SandboxRole::Daemon => Ok(()),
        SandboxRole::Verifier => unistd::setresuid(SANDBOX_UID, user.uid, user.uid),
    };
    switched.with_context(|| format!("could not switch to user {}", user.name))?;
    Ok((role != SandboxRole::Unused).then_some(sandbox))
}

/// Runs `work` with the file permissions of the user `name`, while the process stays root for the programs that `work`
/// starts.
pub(crate) fn with_file_access_of_user<T: Send>(name: &str, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    let user = lookup_user(name)?;
    if Uid::effective().is_root() {
        unistd::setgroups(&[]).context("could not drop the supplementary groups")?;
    }
    with_filesystem_ids(user.uid, user.gid, work)
}

/// Runs `work` on a thread with other file system IDs. Linux keeps these IDs per thread, and new threads inherit them.
fn with_filesystem_ids<T: Send>(uid: Uid, gid: Gid, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
    let switch_and_work = move || {
        // These calls report no errors. They return the previous ID, so a second call shows whether the first worked.
        unistd::setfsgid(gid);
        unistd::setfsuid(uid);
        ensure!(unistd::setfsgid(gid) == gid && unistd::setfsuid(uid) == uid, "could not access files as user {uid}");
        work()
    };
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().name("file-access".into()).spawn_scoped(scope, switch_and_work)?;
        thread.join().map_err(|_| anyhow!("the file access thread ended unexpectedly"))?
    })
}

impl Sandbox {
    /// Creates the sandbox directory. Needs root.
    fn create_dir(&self) -> Result<()> {
        let SafeDirLookup::Opened(dir) = open_dir_safely(&self.dir, true)? else {
            bail!("users other than root can write to a parent directory of {}", self.dir.display());
        };
        let stat = fstat(&dir)?;
        // Avoid needless writes, because the disk may be read-only.
        if (stat.st_uid, stat.st_gid, stat.st_mode & 0o7777) == (0, SANDBOX_ID, DIR_MODE) {
            return Ok(());
        }
        unistd::fchown(&dir, Some(Uid::from_raw(0)), Some(SANDBOX_GID))
            .and_then(|()| fchmod(&dir, Mode::from_bits_truncate(DIR_MODE)))
            .with_context(|| format!("could not set the permissions of {}", self.dir.display()))
    }

    /// Returns the directory for the tools' temporary files.
    pub fn tmp_dir(&self) -> PathBuf {
        self.dir.join("tmp")
    }

    /// Makes `command`, which must run `galera-backup`, inherit the sandbox ID. See [`receive_from_daemon`].
    pub fn pass_to_child(&self, command: &mut Command) {
        command.uid(SANDBOX_ID).gid(SANDBOX_ID);
    }

    /// Builds a command that runs `program` as the sandbox user, without a network. Otherwise like
    /// [`crate::io_guards::command_killed_with_parent`].
    pub fn command(&self, program: &Path) -> Command {
        let mut command = entry::sandboxed_command(program, &self.tmp_dir());
        // The caller's output may be an operator's terminal, from which the program could read.
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    /// Runs `work` with the sandbox user's file permissions, so that a symlink leads nowhere that the tools could not
    /// reach themselves. The effective user stays `vcap`, which is what the scratch server's `unix_socket`
    /// authentication checks.
    pub fn run_with_file_permissions<T: Send>(&self, work: impl FnOnce() -> Result<T> + Send) -> Result<T> {
        with_filesystem_ids(SANDBOX_UID, SANDBOX_GID, work)
    }

    /// Returns whether the sandbox directory contains anything.
    pub fn has_files(&self) -> bool {
        self.run_with_file_permissions(|| Ok(fs::read_dir(&self.dir)?.next().is_some())).unwrap_or(false)
    }

    /// Kills every process of the sandbox user and empties the directory. The caller must hold the task lock.
    pub fn clear(&self) -> Result<()> {
        self.ensure_usable()?;
        let started_at = Instant::now();
        // `pkill` succeeds while it finds a process. Zombies are left out, because only their parent can remove them.
        while self.run("pkill", &["-KILL", "--runstates", "D,R,S,T,t", "--euid", &SANDBOX_ID.to_string()])?.success() {
            ensure!(started_at.elapsed() < self.stall_timeout, "the processes of user {SANDBOX_ID} do not exit");
            std::thread::sleep(Duration::from_millis(50));
        }
        let dir = self.dir.to_string_lossy();
        // `chmod` always fails for the directory itself, so only the result of `find` is checked.
        self.run("chmod", &["--recursive", "u+rwx", &dir])?;
        let status = self.run("find", &[&dir, "-mindepth", "1", "-delete"])?;
        ensure!(status.success(), "could not empty {dir}: find ended with {status}");
        Ok(())
    }

    /// Fails unless the sandbox ID is unassigned and root has set up the directory.
    fn ensure_usable(&self) -> Result<()> {
        ensure!(
            User::from_uid(SANDBOX_UID)?.is_none() && Group::from_gid(SANDBOX_GID)?.is_none(),
            "verification needs the ID {SANDBOX_ID} for itself, but a user or group on this VM has it"
        );
        let is_set_up = |dir: fs::Metadata| (dir.uid(), dir.gid(), dir.mode() & 0o7777) == (0, SANDBOX_ID, DIR_MODE);
        ensure!(
            fs::symlink_metadata(&self.dir).is_ok_and(is_set_up),
            "{} is not set up. Restart the backup job, and look for sandbox.setup_failed in its log",
            self.dir.display()
        );
        Ok(())
    }

    /// Runs a system utility as the sandbox user and waits for it.
    fn run(&self, program: &str, arguments: &[&str]) -> Result<ExitStatus> {
        let mut child = KillOnDropChild::spawn(self.command(Path::new(program)).args(arguments))?;
        self.run_with_file_permissions(|| {
            wait_with_stall_timeout(&mut child.0, program, self.stall_timeout, &CancellableJobProgress::default())
        })
    }
}
