//! Finds, measures and kills processes through `/proc`. Pid files are not used: one can be stale, or missing while the
//! process runs.

pub mod child_command;
pub mod operator_hooks;
pub mod tool_process;

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Mutex;

use anyhow::{Context, Result};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use protocol::supervisor::running::donor_watchdog::OutgoingTransferSample;
use protocol::types::server_process::{ProcessId, ServerProcess};

/// Handle to a process, identified by PID and start time so that a reused PID does not match.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessHandle {
    pub pid: i32,
    start_ticks: u64,
}

impl From<ProcessId> for ProcessHandle {
    fn from(id: ProcessId) -> ProcessHandle {
        ProcessHandle { pid: id.pid, start_ticks: id.start_ticks }
    }
}

impl ProcessHandle {
    /// Returns a handle to the running process with this PID, or `None` if there is none or it is a zombie.
    pub fn from_pid(pid: i32) -> Option<ProcessHandle> {
        Some(read_handle_and_name(pid)?.0)
    }

    pub fn process_id(&self) -> ProcessId {
        ProcessId { pid: self.pid, start_ticks: self.start_ticks }
    }

    /// Returns whether the process is still running. A new process with the same PID does not count.
    pub fn is_alive(&self) -> bool {
        ProcessHandle::from_pid(self.pid) == Some(*self)
    }

    pub fn children(&self) -> Vec<ProcessHandle> {
        all_pids().filter(|pid| parent_pid(*pid) == Some(self.pid)).filter_map(ProcessHandle::from_pid).collect()
    }

    /// Returns whether any thread of the process is in uninterruptible sleep.
    pub fn is_waiting_for_disk(&self) -> bool {
        let threads = fs::read_dir(format!("/proc/{}/task", self.pid)).into_iter().flatten().flatten();
        let mut stats = threads.filter_map(|thread| fs::read_to_string(thread.path().join("stat")).ok());
        stats.any(|stat| stat.rsplit_once(") ").is_some_and(|(_, fields)| fields.starts_with('D')))
    }

    /// Sends a signal to the process. Does nothing if it has exited.
    pub fn send_signal(&self, signal: Signal) -> Result<()> {
        if !self.is_alive() {
            return Ok(());
        }
        ignore_esrch(kill(Pid::from_raw(self.pid), signal))
            .with_context(|| format!("could not send {signal} to process {}", self.pid))
    }

    /// Sends a signal to the whole process group, including SST scripts, if the process leads one. Otherwise signals
    /// only the process.
    pub fn send_signal_to_group(&self, signal: Signal) -> Result<()> {
        let is_group_leader = nix::unistd::getpgid(Some(Pid::from_raw(self.pid))).is_ok_and(|g| g.as_raw() == self.pid);
        if !is_group_leader || !self.is_alive() {
            return self.send_signal(signal);
        }
        ignore_esrch(killpg(Pid::from_raw(self.pid), signal))
            .with_context(|| format!("could not send {signal} to process group {}", self.pid))
    }
}

/// Reads a running process's handle and command name from `/proc/PID/stat`.
fn read_handle_and_name(pid: i32) -> Option<(ProcessHandle, String)> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name in parentheses can contain any character, so split at the last closing parenthesis.
    let (head, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?;
    // Field 22 in proc(5). The PID, name and state have already been consumed.
    let start_ticks = fields.nth(18)?.parse().ok()?;
    let name = head.split_once('(')?.1.to_owned();
    (state != "Z" && state != "X").then_some((ProcessHandle { pid, start_ticks }, name))
}

fn ignore_esrch(sent: nix::Result<()>) -> nix::Result<()> {
    match sent {
        Err(Errno::ESRCH) => Ok(()),
        other => other,
    }
}

/// Executable names of the MariaDB server.
const SERVER_PROGRAM_NAMES: [&str; 2] = ["mariadbd", "mysqld"];

/// Option files that a server reads if started without `--defaults-file`, as distribution packages do.
const DISTRO_DEFAULTS_FILES: [&str; 2] = ["/etc/mysql/my.cnf", "/etc/my.cnf"];

fn is_server_command(arguments: &[String]) -> bool {
    let name = arguments.first().and_then(|program| Path::new(program).file_name());
    name.is_some_and(|name| SERVER_PROGRAM_NAMES.iter().any(|server| name == *server))
}

/// Returns whether a server with these arguments reads `defaults_file`, explicitly or by default.
fn uses_defaults_file(arguments: &[String], defaults_file: &Path) -> bool {
    match arguments.iter().find_map(|a| a.strip_prefix("--defaults-file=")) {
        Some(given) => Path::new(given) == defaults_file,
        None if arguments.iter().any(|a| a == "--no-defaults") => false,
        None => DISTRO_DEFAULTS_FILES.iter().any(|d| Path::new(d) == defaults_file),
    }
}

/// Finds the running `mariadbd` that uses `defaults_file`, and parses its command line.
pub fn find_mariadbd(defaults_file: &Path) -> Option<(ProcessHandle, ServerProcess)> {
    let mut found: Vec<(ProcessHandle, ServerProcess)> = all_pids()
        .filter_map(|pid| {
            let arguments = read_cmdline(pid)?;
            (is_server_command(&arguments) && uses_defaults_file(&arguments, defaults_file)).then_some(())?;
            let handle = ProcessHandle::from_pid(pid)?;
            Some((handle, parse_server_process(handle.process_id(), &arguments)))
        })
        .collect();
    // Prefer a real server to a position recovery that runs at the same time.
    found.sort_by_key(|(handle, process)| (process.is_offline_run, handle.start_ticks));
    found.into_iter().next()
}

/// Finds the running `garbd` that uses `workdir`. Returns its handle and its Galera group name.
pub fn find_garbd(workdir: &Path) -> Option<(ProcessHandle, String)> {
    let wanted = format!("--workdir={}", workdir.display());
    all_pids().find_map(|pid| {
        let arguments = read_cmdline(pid)?;
        let garbd = Path::new(arguments.first()?).file_name().is_some_and(|n| n == "garbd");
        (garbd && arguments.contains(&wanted)).then_some(())?;
        let group = arguments.iter().find_map(|a| a.strip_prefix("--group="))?;
        Some((ProcessHandle::from_pid(pid)?, group.to_owned()))
    })
}

/// Environment variable that tags each `mariadbd` started by this release, and its descendants, with the data
/// directory.
pub const DATADIR_TAG_ENV_VAR: &str = "MARIADB_GALERA_ANCESTOR";
/// Maximum number of kill passes. Repeating catches processes that fork while being killed.
const MAX_KILL_ROUNDS: usize = 5;

/// Kills the SST processes left behind by a dead `mariadbd`. Returns their number, or `None` if a server is running.
///
/// Orphaned SST scripts keep the port open and keep the other side of the transfer waiting. So do their children, which
/// may be in another process group, because `timeout` creates its own.
pub fn kill_orphaned_sst_processes(defaults_file: &Path, data_dir: &Path) -> Option<usize> {
    if find_mariadbd(defaults_file).is_some() {
        return None;
    }
    let mut killed = 0;
    for _ in 0..MAX_KILL_ROUNDS {
        // A server that was started manually has no tag, so also kill the process groups of its SST scripts.
        let scripts =
            all_pids().filter(|pid| read_cmdline(*pid).is_some_and(|a| is_sst_script_for_datadir(&a, data_dir)));
        let groups: Vec<Pid> = scripts.filter_map(|pid| nix::unistd::getpgid(Some(Pid::from_raw(pid))).ok()).collect();
        let tagged: Vec<i32> = all_pids().filter(|pid| has_datadir_tag(*pid, data_dir)).collect();
        if groups.is_empty() && tagged.is_empty() {
            break;
        }
        killed += tagged.len().max(groups.len());
        for group in &groups {
            let _ = killpg(*group, Signal::SIGKILL);
        }
        for pid in &tagged {
            let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
        }
        std::thread::sleep(std::time::Duration::from_millis(5));
    }
    Some(killed)
}

fn has_datadir_tag(pid: i32, data_dir: &Path) -> bool {
    let tag = [DATADIR_TAG_ENV_VAR.as_bytes(), b"=", data_dir.as_os_str().as_bytes()].concat();
    let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
    environment.split(|b| *b == 0).any(|variable| variable == tag) && ProcessHandle::from_pid(pid).is_some()
}

fn is_sst_script_for_datadir(arguments: &[String], data_dir: &Path) -> bool {
    is_sst_script(arguments) && arguments.iter().any(|argument| Path::new(argument) == data_dir)
}

/// Returns whether a command line is a shell running a `wsrep_sst_*` script.
fn is_sst_script(arguments: &[String]) -> bool {
    arguments.iter().take(3).any(|argument| argument.contains("wsrep_sst_"))
}

fn parse_server_process(process_id: ProcessId, arguments: &[String]) -> ServerProcess {
    let has = |name: &str| arguments.iter().any(|a| a.replace('_', "-") == name);
    let value = |wanted: &str| {
        let pairs = arguments.iter().filter_map(|a| a.split_once('='));
        pairs.filter(|(name, _)| name.replace('_', "-") == wanted).map(|(_, value)| value).next_back()
    };
    ServerProcess {
        pid: process_id.pid,
        start_ticks: process_id.start_ticks,
        has_new_cluster_flag: has("--wsrep-new-cluster"),
        // `--bootstrap` runs SQL statements offline and is unrelated to a Galera bootstrap.
        is_offline_run: has("--wsrep-recover") || has("--bootstrap"),
        start_position: value("--wsrep-start-position").and_then(|p| p.parse().ok()),
        group_name: value("--wsrep-cluster-name").map(str::to_owned),
        has_sst_script: descendants(process_id.pid)
            .iter()
            .any(|child| read_cmdline(*child).is_some_and(|a| is_sst_script(&a))),
    }
}

/// Finds the top-level process of `program` that has `file` as an argument, ignoring its forked children.
pub fn find_top_level_process(program: &str, file: &Path) -> Option<ProcessHandle> {
    let matches_program = |pid: i32| {
        let arguments = read_cmdline(pid).unwrap_or_default();
        let name_matches = arguments.first().is_some_and(|a| Path::new(a).file_name().is_some_and(|n| n == program));
        name_matches && arguments.iter().any(|a| Path::new(a) == file)
    };
    all_pids()
        .filter(|pid| matches_program(*pid) && !parent_pid(*pid).is_some_and(matches_program))
        .find_map(ProcessHandle::from_pid)
}

/// Kills every instance of `program` that was started with `--socket=<socket>` or with the option file for that server's
/// administrative port, and its process group. Returns whether any was found.
pub fn kill_clients_of_socket(program: &Path, socket: &Path) -> bool {
    let option_file = crate::sql::admin_port::option_file_path(socket);
    let wanted = [format!("--socket={}", socket.display()), format!("--defaults-file={}", option_file.display())];
    let uses_socket = |pid: &i32| {
        read_cmdline(*pid).is_some_and(|a| {
            a.first().is_some_and(|first| Path::new(first) == program) && wanted.iter().any(|w| a.contains(w))
        })
    };
    // The client leads its process group, so this also kills forked children that still have its arguments.
    let found: Vec<ProcessHandle> = all_pids().filter(uses_socket).filter_map(ProcessHandle::from_pid).collect();
    for handle in &found {
        let _ = handle.send_signal_to_group(Signal::SIGKILL);
    }
    !found.is_empty()
}

/// Returns the PIDs of all direct and indirect children of `pid`.
fn descendants(pid: i32) -> Vec<i32> {
    let parents: Vec<(i32, i32)> = all_pids().filter_map(|p| Some((p, parent_pid(p)?))).collect();
    let mut descendant_pids = vec![pid];
    let mut index = 0;
    while let Some(parent) = descendant_pids.get(index).copied() {
        descendant_pids.extend(parents.iter().filter(|(_, p)| *p == parent).map(|(child, _)| *child));
        index += 1;
    }
    descendant_pids.split_off(1)
}

fn parent_pid(pid: i32) -> Option<i32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

fn all_pids() -> impl Iterator<Item = i32> {
    fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok())
}

/// Cached command lines of MariaDB server processes, keyed by PID.
static SERVER_CMDLINE_CACHE: Mutex<BTreeMap<i32, (ProcessId, Vec<String>)>> = Mutex::new(BTreeMap::new());

/// Reads a process's command line, which is cached for MariaDB servers.
///
/// Reading `/proc/PID/cmdline` takes the process's memory map lock. That lock can be held indefinitely if a disk with a
/// memory-mapped file, such as the gcache, hangs.
fn read_cmdline(pid: i32) -> Option<Vec<String>> {
    // A child forked by the server shares its command line until exec, which also changes the process name.
    let server = read_handle_and_name(pid)
        .filter(|(_, name)| SERVER_PROGRAM_NAMES.contains(&name.as_str()))
        .map(|(handle, _)| handle.process_id());
    let cached = || {
        Some(
            SERVER_CMDLINE_CACHE
                .lock()
                .ok()?
                .get(&pid)
                .filter(|(process_id, _)| Some(*process_id) == server)?
                .1
                .clone(),
        )
    };
    if let Some(arguments) = server.and_then(|_| cached()) {
        return Some(arguments);
    }
    let raw = fs::read(format!("/proc/{pid}/cmdline")).ok()?;
    let arguments: Vec<String> =
        raw.split(|b| *b == 0).filter(|a| !a.is_empty()).map(|a| String::from_utf8_lossy(a).into_owned()).collect();
    // Kernel threads, and processes in the middle of exec, have no command line.
    if arguments.is_empty() {
        return None;
    }
    // Do not cache a wrapper script: it has the server's name, and later execs the server under the same PID.
    if let (Some(process_id), Ok(mut cache)) =
        (server.filter(|_| is_server_command(&arguments)), SERVER_CMDLINE_CACHE.lock())
    {
        cache.retain(|pid, (process_id, _)| {
            ProcessHandle::from_pid(*pid).is_some_and(|handle| handle.process_id() == *process_id)
        });
        cache.insert(pid, (process_id, arguments.clone()));
    }
    Some(arguments)
}

/// One row of the process list in an incident report.
#[derive(Debug, Clone)]
pub struct ProcessListEntry {
    pub pid: i32,
    pub parent_pid: i32,
    pub uid: u32,
    /// Process state letter from proc(5). For example, `D` means uninterruptible disk wait.
    pub state: char,
    pub resident_kib: u64,
    pub name: String,
    /// Command-line arguments; empty for a kernel thread.
    pub arguments: Vec<String>,
}

pub fn list_processes() -> Vec<ProcessListEntry> {
    let mut found: Vec<ProcessListEntry> = all_pids()
        .filter_map(|pid| {
            let status = fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
            let field = |name: &str| {
                let line = status.lines().find_map(|l| l.strip_prefix(name)?.strip_prefix(':'))?;
                line.split_whitespace().next()
            };
            Some(ProcessListEntry {
                pid,
                parent_pid: field("PPid")?.parse().ok()?,
                uid: field("Uid")?.parse().ok()?,
                state: field("State")?.chars().next()?,
                resident_kib: field("VmRSS").and_then(|kib| kib.parse().ok()).unwrap_or_default(),
                name: field("Name")?.to_owned(),
                arguments: read_cmdline(pid).unwrap_or_default(),
            })
        })
        .collect();
    found.sort_by_key(|process| process.pid);
    found
}

/// Returns the bytes written to disk by the descendants of `server`, or `None` if no SST script is running.
///
/// Only disk writes count as SST progress: a waiting script still polls every second, and a waiting joiner still
/// exchanges group messages.
pub fn sst_bytes_written(server: i32) -> Option<u64> {
    let descendant_pids = descendants(server);
    let script = |pid: &i32| read_cmdline(*pid).is_some_and(|a| is_sst_script(&a));
    descendant_pids
        .iter()
        .any(script)
        .then(|| descendant_pids.iter().map(|pid| sum_io_counters(*pid, &["write_bytes"])).sum())
}

/// Samples the donor SST scripts of `server` and the bytes that they have sent. Returns `None` if it is not donating.
pub fn donor_sst_progress(server: i32) -> Option<OutgoingTransferSample> {
    const SENDER_PROGRAMS: [&str; 2] = ["socat", "openssl"];
    let scripts = sst_script_pids(server, "donor");
    let is_sender = |pid: &i32| {
        let program = read_cmdline(*pid).and_then(|a| Path::new(a.first()?).file_name()?.to_str().map(str::to_owned));
        program.is_some_and(|name| SENDER_PROGRAMS.contains(&name.as_str()))
    };
    let descendant_pids = scripts.iter().flat_map(|script| descendants(*script)).filter(is_sender);
    let process_id = |pid: i32| ProcessHandle::from_pid(pid).map(|handle| handle.process_id());
    let sent = descendant_pids.filter_map(|pid| Some((process_id(pid)?, sum_io_counters(pid, &["rchar", "wchar"]))));
    (!scripts.is_empty()).then(|| OutgoingTransferSample {
        sst_scripts: scripts.iter().copied().filter_map(process_id).collect(),
        sent_bytes: sent.collect(),
    })
}

fn sst_script_pids(server: i32, role: &str) -> Vec<i32> {
    let script = |pid: &i32| read_cmdline(*pid).is_some_and(|a| is_sst_script_with_role(&a, role));
    descendants(server).into_iter().filter(script).collect()
}

fn is_sst_script_with_role(arguments: &[String], role: &str) -> bool {
    is_sst_script(arguments) && arguments.array_windows().any(|[name, value]| name == "--role" && value == role)
}

/// Kills the donor SST scripts of `server` and their descendants, but not the server. Returns the number of scripts.
pub fn kill_donor_scripts(server: i32) -> usize {
    kill_sst_scripts(server, "donor")
}

/// Kills the joiner SST scripts of `server` and their descendants, and returns the number of scripts. Galera then
/// leaves the group gracefully and aborts.
pub fn kill_joiner_scripts(server: i32) -> usize {
    kill_sst_scripts(server, "joiner")
}

fn kill_sst_scripts(server: i32, role: &str) -> usize {
    let scripts = sst_script_pids(server, role);
    // The server waits until no process has the script's stdout open. Each script leads a process group, which also
    // holds the children that were reparented or are being forked.
    let tree = scripts.iter().flat_map(|script| std::iter::once(*script).chain(descendants(*script)));
    for handle in tree.filter_map(ProcessHandle::from_pid).collect::<Vec<_>>() {
        let _ = handle.send_signal_to_group(Signal::SIGKILL);
    }
    scripts.len()
}

/// Sends SIGKILL to a process and all its descendants.
pub fn kill_process_tree(pid: i32) {
    // Kill the parent first, so that it cannot spawn more children.
    for handle in std::iter::once(pid).chain(descendants(pid)).filter_map(ProcessHandle::from_pid) {
        let _ = handle.send_signal(Signal::SIGKILL);
    }
}

/// Returns the bytes that a process has read and written, excluding socket I/O that the kernel counts separately. The
/// value grows during storage engine recovery, but not while the process only uses CPU.
pub fn total_io_bytes(pid: i32) -> u64 {
    sum_io_counters(pid, &ALL_IO_COUNTERS)
}

/// Returns the sum of [`total_io_bytes`] over a process and all its descendants.
pub fn process_tree_io_bytes(pid: i32) -> u64 {
    descendants(pid).into_iter().chain([pid]).map(total_io_bytes).sum()
}

/// Returns the bytes that a process has read from and written to block devices.
pub fn disk_io_bytes(pid: i32) -> u64 {
    sum_io_counters(pid, &["read_bytes", "write_bytes"])
}

/// Returns a wrapping count of the bytes that a process has written to block devices. Excludes files that were deleted
/// before they reached the disk, such as the temporary table of each query of the process list.
pub fn disk_write_bytes(pid: i32) -> u64 {
    sum_io_counters(pid, &["write_bytes"]).wrapping_sub(sum_io_counters(pid, &["cancelled_write_bytes"]))
}

/// How much a thread has run, from `schedstat` and `io` in `/proc/PID/task/TID`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ThreadActivity {
    cpu_nanos: u64,
    wakeups: u64,
    io_bytes: u64,
}

impl ThreadActivity {
    pub fn read(pid: i32, thread_id: u64) -> Option<ThreadActivity> {
        let thread = format!("{pid}/task/{thread_id}");
        let text = fs::read_to_string(format!("/proc/{thread}/schedstat")).ok()?;
        let mut fields = text.split_whitespace().map(|field| field.parse().ok());
        let (cpu_nanos, wakeups) = (fields.next()??, fields.nth(1)??);
        (wakeups > 0).then(|| ThreadActivity {
            cpu_nanos,
            wakeups,
            io_bytes: sum_io_counters(thread, &ALL_IO_COUNTERS),
        })
    }

    /// Like [`Self::has_worked_since`], for a thread that may only be polling. Of 127 that each polled for 0.7 ms in a
    /// second, one was charged 10 to 34 ms in every other second.
    pub fn has_been_busy_since(self, earlier: ThreadActivity) -> bool {
        const MIN_CPU_NANOS: u64 = 100_000_000;
        self.cpu_nanos >= earlier.cpu_nanos + MIN_CPU_NANOS || self.io_bytes >= earlier.io_bytes + (1 << 20)
    }

    /// Returns whether the thread has computed, or waited for a series of reads, since about a second ago.
    ///
    /// Waking alone is no work. A thread that waits for a lock wakes once a second. While one applier waits to apply a
    /// view, each of the others wakes every 10 ms (`ReplicatorSMM::async_recv` in Galera).
    pub fn has_worked_since(self, earlier: ThreadActivity) -> bool {
        const MIN_CPU_NANOS: u64 = 5_000_000;
        // About ten times the measured cost.
        const CPU_NANOS_PER_WAKEUP: u64 = 50_000;
        const MIN_WAKEUPS: u64 = 20;
        let wakeups = self.wakeups.saturating_sub(earlier.wakeups);
        let has_computed = self.cpu_nanos >= earlier.cpu_nanos + MIN_CPU_NANOS + wakeups * CPU_NANOS_PER_WAKEUP;
        let has_waited_for_io = wakeups >= MIN_WAKEUPS && self.io_bytes != earlier.io_bytes;
        has_computed || has_waited_for_io
    }
}

const ALL_IO_COUNTERS: [&str; 4] = ["rchar", "wchar", "read_bytes", "write_bytes"];

/// Sums the given counters in `/proc/TASK/io`, where `task` is `PID` or `PID/task/TID`. Those of a process include the
/// I/O of children that it has reaped.
fn sum_io_counters(task: impl std::fmt::Display, keys: &[&str]) -> u64 {
    let io = fs::read_to_string(format!("/proc/{task}/io")).unwrap_or_default();
    io.lines()
        .filter_map(|line| line.split_once(": "))
        .filter(|(key, _)| keys.contains(key))
        .filter_map(|(_, value)| value.trim().parse::<u64>().ok())
        .sum()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn thread_that_only_wakes_has_not_worked() {
        let rows = [
            (0, 1, 0, false, "waits for a lock"),
            (1, 100, 0, false, "polls while another applier waits to apply a view"),
            (6, 160, 0, false, "polls on a slow VM"),
            (1, 1, 80, false, "logs its wait"),
            (3, 30, 30 << 14, true, "reads pages from a slow disk"),
            (6, 2, 0, true, "computes on a starved VM"),
            (400, 3000, 0, true, "computes, and contends for latches"),
        ];
        check_all_rows(rows, |(cpu_millis, wakeups, io_bytes, expected, case)| {
            let activity = ThreadActivity { cpu_nanos: cpu_millis * 1_000_000, wakeups, io_bytes };
            assert_eq!(activity.has_worked_since(ThreadActivity::default()), expected, "{case}");
        });
    }

    #[test]
    fn spike_of_a_polling_thread_is_not_busy() {
        let is_busy = |millis: u64| {
            let activity = ThreadActivity { cpu_nanos: millis * 1_000_000, wakeups: 100, io_bytes: 0 };
            activity.has_been_busy_since(ThreadActivity::default())
        };
        assert_eq!([1, 34, 300].map(is_busy), [false, false, true]);
    }

    #[test]
    fn sst_script_is_matched_by_datadir() {
        let split_args = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let script = split_args(
            "/bin/bash -ue /usr/bin/wsrep_sst_mariabackup --role joiner --datadir /var/vcap/store/mariadb/data/",
        );
        assert!(is_sst_script_for_datadir(&script, Path::new("/var/vcap/store/mariadb/data")));
        assert!(!is_sst_script_for_datadir(&script, Path::new("/var/vcap/store/other")));
        assert!(!is_sst_script_for_datadir(
            &split_args("grep wsrep_sst /var/log"),
            Path::new("/var/vcap/store/mariadb/data")
        ));
        assert_eq!(["joiner", "donor"].map(|role| is_sst_script_with_role(&script, role)), [true, false]);
    }

    // Covers: T3
    #[test]
    fn reparented_sst_process_is_killed() {
        use std::os::unix::process::CommandExt;

        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        // Mimic an SST script: `timeout` runs in its own process group, and its parent has exited.
        let mut script = std::process::Command::new("sh")
            .args(["-c", "timeout 60 sleep 60 & echo $!"])
            .env(DATADIR_TAG_ENV_VAR, &data)
            .process_group(0)
            .stdout(std::process::Stdio::piped())
            .spawn()
            .unwrap();
        let mut output = String::new();
        use std::io::BufRead;
        use std::io::BufReader;
        BufReader::new(script.stdout.take().unwrap()).read_line(&mut output).unwrap();
        let timeout: i32 = output.trim().parse().unwrap();
        script.wait().unwrap();
        assert!(ProcessHandle::from_pid(timeout).is_some());
        let unused_defaults_file = Path::new("/nowhere/my.cnf");
        assert_eq!(
            kill_orphaned_sst_processes(unused_defaults_file, Path::new("/nowhere")),
            Some(0),
            "processes of another data directory are not killed"
        );
        assert!(kill_orphaned_sst_processes(unused_defaults_file, &data).is_some_and(|killed| killed >= 1));
        let gone = (0..200).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            ProcessHandle::from_pid(timeout).is_none()
        });
        assert!(gone);
        assert_eq!(kill_orphaned_sst_processes(unused_defaults_file, &data), Some(0));
    }

    // Covers: G3
    #[test]
    fn server_is_matched_by_explicit_or_distro_defaults_file() {
        let split_args = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let (bosh_file, distro_file) = (Path::new("/var/vcap/my.cnf"), Path::new("/etc/mysql/my.cnf"));
        let given = split_args("/x/mariadbd --defaults-file=/var/vcap/my.cnf");
        let bare = split_args("/usr/sbin/mariadbd --wsrep_start_position=x:1");
        assert_eq!([uses_defaults_file(&given, bosh_file), uses_defaults_file(&given, distro_file)], [true, false]);
        assert_eq!([uses_defaults_file(&bare, bosh_file), uses_defaults_file(&bare, distro_file)], [false, true]);
        assert!(!uses_defaults_file(&split_args("/usr/sbin/mariadbd --no-defaults --version"), distro_file));
    }

    #[test]
    fn server_is_found_after_wrapper_script_execs_it() {
        use std::io::Read;
        use std::io::Write;
        use std::os::unix::process::CommandExt;
        use std::process::Command;
        use std::process::Stdio;

        let dir = tempfile::tempdir().unwrap();
        let (program, file) = (dir.path().join("mariadbd"), dir.path().join("my.cnf"));
        std::os::unix::fs::symlink("/bin/sh", &program).unwrap();
        let script =
            format!("echo; read a; exec {} -c 'echo; read b' --defaults-file={}", program.display(), file.display());
        let mut command = Command::new(&program);
        let mut child =
            command.arg0("sh").args(["-c", &script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let found = [(); 2].map(|()| {
            child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
            let found = find_mariadbd(&file).is_some();
            child.stdin.as_mut().unwrap().write_all(b"\n").unwrap();
            found
        });
        child.wait().unwrap();
        assert_eq!(found, [false, true]);
    }

    #[test]
    fn client_process_group_is_killed_by_program_and_socket() {
        use std::os::unix::process::CommandExt;

        let dir = tempfile::tempdir().unwrap();
        let (program, socket) = (dir.path().join("upgrade"), dir.path().join("sock"));
        let socket_arg = format!("--socket={}", socket.display());
        // The shell takes the program's name, and a child process does the work.
        let mut child = std::process::Command::new("sh")
            .arg0(&program)
            .args(["-c", "sleep 60; :", "--", &socket_arg])
            .process_group(0)
            .spawn()
            .unwrap();
        let pid = i32::try_from(child.id()).unwrap();
        while descendants(pid).is_empty() {
            std::thread::yield_now();
        }
        let descendant_pids = descendants(pid);
        assert!(
            !kill_clients_of_socket(&program, Path::new("/nowhere"))
                && !kill_clients_of_socket(Path::new("/other"), &socket)
        );
        assert!(kill_clients_of_socket(&program, &socket));
        child.wait().unwrap();
        let gone = (0..500).any(|_| {
            std::thread::sleep(std::time::Duration::from_millis(10));
            descendant_pids.iter().all(|pid| ProcessHandle::from_pid(*pid).is_none())
        });
        assert!(gone);
        assert!(!kill_clients_of_socket(&program, &socket));
    }

    #[test]
    fn handle_does_not_match_reused_pid() {
        let own = i32::try_from(std::process::id()).unwrap();
        let handle = ProcessHandle::from_pid(own).unwrap();
        assert!(handle.is_alive());
        assert!(
            !ProcessHandle { start_ticks: handle.start_ticks + 1, ..handle }.is_alive(),
            "a reused PID is a different process"
        );
        let mut child = std::process::Command::new("true").spawn().unwrap();
        let pid = i32::try_from(child.id()).unwrap();
        child.wait().unwrap();
        assert_eq!(ProcessHandle::from_pid(pid), None);
    }

    // Covers: K3, K6
    #[test]
    fn start_mode_is_parsed_from_command_line() {
        let arguments: Vec<String> = [
            "/var/vcap/packages/mariadb/bin/mysqld",
            "--wsrep_start_position=746e46f3-8f76-11e7-9c1c-a220eabab4ba:20626756",
            "--wsrep-new-cluster",
        ]
        .map(String::from)
        .into();
        let process = parse_server_process(ProcessId { pid: 0, start_ticks: 0 }, &arguments);
        assert_eq!(process.start_position.unwrap().seqno(), 20_626_756);
        assert!(process.has_new_cluster_flag && !process.is_offline_run);
        assert!(parse_server_process(ProcessId { pid: 0, start_ticks: 0 }, &["--bootstrap".into()]).is_offline_run);
    }
}
