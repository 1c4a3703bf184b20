//! The step between `galera-backup` and a tool, in which a process enters the sandbox for good.
//!
//! A seccomp filter denies the network. A network namespace would need root, which the daemon has dropped, or a user
//! namespace, which Ubuntu 24.04 denies to unprivileged processes.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use host::processes::child_command::external_command;
use nix::libc;
use nix::sys::signal::Signal;
use nix::unistd;
use seccompiler::{
    BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter, SeccompRule,
};

use super::{SANDBOX_GID, SANDBOX_ID, SANDBOX_UID};

/// The first argument with which `galera-backup` only enters the sandbox and runs another program.
const ENTRY_ARGUMENT: &str = "enter-sandbox";

/// Builds a command that runs `program` in the sandbox. Callers append the arguments.
pub(super) fn sandboxed_command(program: &Path, tmp_dir: &Path) -> Command {
    // Unlike the executable's path, this link needs no access to its directories.
    let mut command = external_command("/proc/self/exe");
    // Without privileges, `uid` and `gid` change only the effective IDs.
    command.uid(SANDBOX_ID).gid(SANDBOX_ID);
    // glibc removes `TMPDIR` from the environment while the IDs differ, so `env` sets it afterwards.
    command.args([ENTRY_ARGUMENT, &format!("TMPDIR={}", tmp_dir.display())]).arg(program);
    command
}

/// Replaces this process with the tool if [`sandboxed_command`] has started it, and returns an exit code only if that
/// fails. Returns `None` in any other process.
pub(crate) fn run_tool_if_requested() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    if arguments.next()? != ENTRY_ARGUMENT {
        return None;
    }
    let Err(error) = enter_and_run(arguments);
    eprintln!("ERROR: could not enter the sandbox: {error:#}");
    Some(ExitCode::FAILURE)
}

fn enter_and_run(arguments: impl Iterator<Item = OsString>) -> Result<Infallible> {
    unistd::setsid().context("could not leave the terminal's session")?;
    unistd::setresgid(SANDBOX_GID, SANDBOX_GID, SANDBOX_GID)
        .and_then(|()| unistd::setresuid(SANDBOX_UID, SANDBOX_UID, SANDBOX_UID))
        .with_context(|| format!("could not switch to user {SANDBOX_ID}"))?;
    nix::sys::prctl::set_pdeathsig(Signal::SIGKILL).context("could not set the parent-death signal")?;
    deny_network().context("could not deny the network")?;
    Err(external_command("env").args(arguments).exec()).context("could not start env")
}

/// Allows the calling thread and its future children no sockets but Unix sockets. Also sets `no_new_privs`.
fn deny_network() -> Result<()> {
    /// Marks a system call of the x32 ABI, which the filter's check of the architecture lets through.
    const X32_BIT: i64 = 0x4000_0000;
    let is_not_unix = SeccompCondition::new(0, SeccompCmpArgLen::Dword, SeccompCmpOp::Ne, libc::AF_UNIX.try_into()?)?;
    let mut denied = BTreeMap::new();
    for abi in [0, X32_BIT] {
        denied.insert(libc::SYS_socket | abi, vec![SeccompRule::new(vec![is_not_unix.clone()])?]);
        // io_uring can open a socket without that call. InnoDB falls back to other I/O.
        denied.insert(libc::SYS_io_uring_setup | abi, Vec::new());
    }
    let refusal = SeccompAction::Errno(libc::EPERM.try_into()?);
    let filter = SeccompFilter::new(denied, SeccompAction::Allow, refusal, std::env::consts::ARCH.try_into()?)?;
    Ok(seccompiler::apply_filter(&BpfProgram::try_from(filter)?)?)
}

#[cfg(test)]
mod tests {
    use std::io::ErrorKind;
    use std::net::{TcpListener, TcpStream, UdpSocket};
    use std::os::unix::net::UnixDatagram;

    use super::*;

    #[test]
    fn filter_denies_tcp_and_udp_but_not_unix_sockets() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let open_sockets = move || {
            let (tcp, udp) = (TcpStream::connect(address), UdpSocket::bind("127.0.0.1:0"));
            [tcp.err(), udp.err(), UnixDatagram::unbound().err()].map(|error| error.map(|error| error.kind()))
        };
        let filtered = std::thread::spawn(move || deny_network().map(|()| open_sockets())).join().unwrap().unwrap();
        assert_eq!(filtered, [Some(ErrorKind::PermissionDenied), Some(ErrorKind::PermissionDenied), None]);
        assert_eq!(open_sockets(), [None; 3]);
    }
}
