//! Processes, from /proc. A pid file proves nothing, in either direction (K3, K11).

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Mutex;

use anyhow::{Context, Result};
use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::Pid;
use protocol::supervisor::running::donor_watchdog::DonorSample;
use protocol::types::process::{ProcessId, ServerProcess};

/// One process as /proc shows it. Its start time tells it from a later one with the same number.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProcessHandle {
    /// Process id.
    pub pid: i32,
    start_ticks: u64,
}

impl ProcessHandle {
    /// The living process of this number; none if there is none, or only a zombie.
    pub fn from_pid(pid: i32) -> Option<ProcessHandle> {
        Some(read_handle_and_name(pid)?.0)
    }

    /// What tells this process from any other.
    pub fn process_id(&self) -> ProcessId {
        ProcessId { pid: self.pid, start_ticks: self.start_ticks }
    }

    /// Whether this very process still lives.
    pub fn is_alive(&self) -> bool {
        ProcessHandle::from_pid(self.pid) == Some(*self)
    }

    /// Sends a signal, if it still lives.
    pub fn send_signal(&self, signal: Signal) -> Result<()> {
        if !self.is_alive() {
            return Ok(());
        }
        ignore_esrch(kill(Pid::from_raw(self.pid), signal))
            .with_context(|| format!("send {signal} to process {}", self.pid))
    }

    /// Sends a signal to its whole process group, state transfer scripts included, if it leads one.
    pub fn send_signal_to_group(&self, signal: Signal) -> Result<()> {
        let is_group_leader = nix::unistd::getpgid(Some(Pid::from_raw(self.pid))).is_ok_and(|g| g.as_raw() == self.pid);
        if !is_group_leader || !self.is_alive() {
            return self.send_signal(signal);
        }
        ignore_esrch(killpg(Pid::from_raw(self.pid), signal))
            .with_context(|| format!("send {signal} to process group {}", self.pid))
    }
}

/// The living process of this number, and its short name.
fn read_handle_and_name(pid: i32) -> Option<(ProcessHandle, String)> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // The name, in brackets, may hold anything; the rest begins after the last bracket.
    let (head, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?;
    // Field 22 of proc(5); two are gone before the bracket, one was the state.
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

/// What a server may be called.
const SERVER_PROGRAM_NAMES: [&str; 2] = ["mariadbd", "mysqld"];

/// Where a server reads its options that was not told where: as distributions start it.
const DISTRO_DEFAULTS_FILES: [&str; 2] = ["/etc/mysql/my.cnf", "/etc/my.cnf"];

/// Whether this is the command line of a server.
fn is_server_command(arguments: &[String]) -> bool {
    let name = arguments.first().and_then(|program| Path::new(program).file_name());
    name.is_some_and(|name| SERVER_PROGRAM_NAMES.iter().any(|server| name == *server))
}

/// Whether a server with these arguments has this defaults file.
fn uses_defaults_file(arguments: &[String], defaults_file: &Path) -> bool {
    match arguments.iter().find_map(|a| a.strip_prefix("--defaults-file=")) {
        Some(given) => Path::new(given) == defaults_file,
        None if arguments.iter().any(|a| a == "--no-defaults") => false,
        None => DISTRO_DEFAULTS_FILES.iter().any(|d| Path::new(d) == defaults_file),
    }
}

/// The `mariadbd` that runs with this defaults file, and what its command line tells.
pub fn find_mariadbd(defaults_file: &Path) -> Option<(ProcessHandle, ServerProcess)> {
    let mut found: Vec<(ProcessHandle, ServerProcess)> = all_pids()
        .filter_map(|pid| {
            let arguments = read_cmdline(pid)?;
            (is_server_command(&arguments) && uses_defaults_file(&arguments, defaults_file)).then_some(())?;
            let handle = ProcessHandle::from_pid(pid)?;
            Some((handle, parse_server_process(handle.process_id(), &arguments)))
        })
        .collect();
    // A recovery beside a server would be the lesser fact.
    found.sort_by_key(|(handle, process)| (process.is_offline_run, handle.start_ticks));
    found.into_iter().next()
}

/// The `garbd` that runs with this working directory, and the name of its group.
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

/// In the environment of each `mariadbd` that is started here, and of all that it starts: its data directory.
pub const DATADIR_TAG_ENV_VAR: &str = "MARIADB_GALERA_BELOW";
/// What forks while it is killed is met in another round.
const MAX_KILL_ROUNDS: usize = 5;

/// Ends what a `mariadbd` left behind when it died, none if one runs on this data directory. The scripts of state
/// transfers live on, hold the port, and keep the other side's transfer waiting; so does what they started, which need
/// not be in their group: `timeout` makes one of its own. Returns how many there were.
pub fn kill_orphaned_sst_processes(defaults_file: &Path, data_dir: &Path) -> Option<usize> {
    if find_mariadbd(defaults_file).is_some() {
        return None;
    }
    let mut killed = 0;
    for _ in 0..MAX_KILL_ROUNDS {
        // One that was begun by somebody else than us has no mark: then a script's group tells what is below it.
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

/// Whether this is a script of a state transfer, which a shell runs.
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
        // `--bootstrap` runs statements on data at rest, and has nothing to do with Galera's bootstrap.
        is_offline_run: has("--wsrep-recover") || has("--bootstrap"),
        start_position: value("--wsrep-start-position").and_then(|p| p.parse().ok()),
        group_name: value("--wsrep-cluster-name").map(str::to_owned),
        has_sst_script: descendants(process_id.pid)
            .iter()
            .any(|child| read_cmdline(*child).is_some_and(|a| is_sst_script(&a))),
    }
}

/// The process of this program that was given this file, and not one that it forked itself.
pub fn find_root_process(program: &str, file: &Path) -> Option<ProcessHandle> {
    let matches_program = |pid: i32| {
        let arguments = read_cmdline(pid).unwrap_or_default();
        let name_matches = arguments.first().is_some_and(|a| Path::new(a).file_name().is_some_and(|n| n == program));
        name_matches && arguments.iter().any(|a| Path::new(a) == file)
    };
    all_pids()
        .filter(|pid| matches_program(*pid) && !parent_pid(*pid).is_some_and(matches_program))
        .find_map(ProcessHandle::from_pid)
}

/// Ends this program, with all that it started, where it was given this socket. Whether there was one.
pub fn kill_clients_of_socket(program: &Path, socket: &Path) -> bool {
    let wanted = format!("--socket={}", socket.display());
    let uses_socket = |pid: &i32| {
        read_cmdline(*pid)
            .is_some_and(|a| a.first().is_some_and(|first| Path::new(first) == program) && a.contains(&wanted))
    };
    // It leads its group; a process that it forked and that has its arguments still goes with it.
    let found: Vec<ProcessHandle> = all_pids().filter(uses_socket).filter_map(ProcessHandle::from_pid).collect();
    for handle in &found {
        let _ = handle.send_signal_to_group(Signal::SIGKILL);
    }
    !found.is_empty()
}

/// All processes below this one.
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

/// The command lines of servers that were read, by process.
static SERVER_CMDLINE_CACHE: Mutex<BTreeMap<i32, (ProcessId, Vec<String>)>> = Mutex::new(BTreeMap::new());

/// The command line; that of a server is read once. The kernel waits for a lock of the process's memory there, which
/// may be held for as long as a disk hangs of which it has a file in its memory, as Galera has its cache.
fn read_cmdline(pid: i32) -> Option<Vec<String>> {
    // What a server has just forked has its command line too, and another name once it has its own.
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
    // A thread of the kernel has none, nor has a program that is just being loaded.
    if arguments.is_empty() {
        return None;
    }
    // A script in front of the server has its name too, and becomes the server under the same number.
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

/// A process as a report shows it.
#[derive(Debug, Clone)]
pub struct ProcessListEntry {
    /// Process id.
    pub pid: i32,
    /// Its parent.
    pub parent_pid: i32,
    /// The user that it runs as.
    pub uid: u32,
    /// One letter of proc(5): `D` waits for a disk.
    pub state: char,
    /// Memory.
    pub resident_kib: u64,
    /// Its short name.
    pub name: String,
    /// Its command line; none of a thread of the kernel.
    pub arguments: Vec<String>,
}

/// All processes.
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

/// How many bytes the state transfer scripts below a server, and all that they started, have made the disk write;
/// none where no script runs. Only this is progress: a script that waits looks around every second, and a joiner
/// that waits talks to its group.
pub fn sst_bytes_written(server: i32) -> Option<u64> {
    let descendant_pids = descendants(server);
    let script = |pid: &i32| read_cmdline(*pid).is_some_and(|a| is_sst_script(&a));
    descendant_pids
        .iter()
        .any(script)
        .then(|| descendant_pids.iter().map(|pid| sum_io_counters(*pid, &["write_bytes"])).sum())
}

/// What this server gives, where a script of a donor runs.
pub fn donor_sst_progress(server: i32) -> Option<DonorSample> {
    const SENDER_PROGRAMS: [&str; 5] = ["socat", "rsync", "openssl", "stunnel", "stunnel4"];
    let scripts = donor_script_pids(server);
    let is_sender = |pid: &i32| {
        let program = read_cmdline(*pid).and_then(|a| Path::new(a.first()?).file_name()?.to_str().map(str::to_owned));
        program.is_some_and(|name| SENDER_PROGRAMS.contains(&name.as_str()))
    };
    let descendant_pids = scripts.iter().flat_map(|script| descendants(*script)).filter(is_sender);
    let process_id = |pid: i32| ProcessHandle::from_pid(pid).map(|handle| handle.process_id());
    let sent = descendant_pids.filter_map(|pid| Some((process_id(pid)?, sum_io_counters(pid, &["rchar", "wchar"]))));
    (!scripts.is_empty()).then(|| DonorSample {
        sst_scripts: scripts.iter().copied().filter_map(process_id).collect(),
        sent_bytes: sent.collect(),
    })
}

fn donor_script_pids(server: i32) -> Vec<i32> {
    let script = |pid: &i32| read_cmdline(*pid).is_some_and(|a| is_donor_script(&a));
    descendants(server).into_iter().filter(script).collect()
}

fn is_donor_script(arguments: &[String]) -> bool {
    let role = |pair: &[String]| matches!(pair, [name, value] if name == "--role" && value == "donor");
    is_sst_script(arguments) && arguments.windows(2).any(role)
}

/// Ends the scripts by which this server gives its state, with all that they started; the server goes on without.
pub fn kill_donor_scripts(server: i32) -> usize {
    let scripts = donor_script_pids(server);
    scripts.iter().for_each(|pid| kill_process_tree(*pid));
    scripts.len()
}

/// Ends a process, with all that it started.
pub fn kill_process_tree(pid: i32) {
    // It first, or it would start more.
    for handle in std::iter::once(pid).chain(descendants(pid)).filter_map(ProcessHandle::from_pid) {
        let _ = handle.send_signal(Signal::SIGKILL);
    }
}

/// How many bytes a process has read and written so far, sockets left out where the kernel counts them apart. It grows
/// while a storage engine recovers, and not while it merely computes.
pub fn total_io_bytes(pid: i32) -> u64 {
    sum_io_counters(pid, &["rchar", "wchar", "read_bytes", "write_bytes"])
}

/// The same, with all that it started.
pub fn process_tree_io_bytes(pid: i32) -> u64 {
    descendants(pid).into_iter().chain([pid]).map(total_io_bytes).sum()
}

/// How many bytes it has had its disk read and write.
pub fn disk_io_bytes(pid: i32) -> u64 {
    sum_io_counters(pid, &["read_bytes", "write_bytes"])
}

/// The sum of these lines of /proc/PID/io; those of the children that it has reaped are in it.
fn sum_io_counters(pid: i32, keys: &[&str]) -> u64 {
    let io = fs::read_to_string(format!("/proc/{pid}/io")).unwrap_or_default();
    io.lines()
        .filter_map(|line| line.split_once(": "))
        .filter(|(key, _)| keys.contains(key))
        .filter_map(|(_, value)| value.trim().parse::<u64>().ok())
        .sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sst_script_is_matched_by_datadir() {
        let split_args = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let script = split_args(
            "/bin/bash -ue /usr/bin/wsrep_sst_rsync --role joiner --datadir /var/vcap/store/mariadb/data/ --parent 7",
        );
        assert!(is_sst_script_for_datadir(&script, Path::new("/var/vcap/store/mariadb/data")));
        assert!(!is_sst_script_for_datadir(&script, Path::new("/var/vcap/store/other")));
        assert!(!is_sst_script_for_datadir(
            &split_args("grep wsrep_sst /var/log"),
            Path::new("/var/vcap/store/mariadb/data")
        ));
        assert!(
            !is_donor_script(&script)
                && is_donor_script(&split_args("/bin/bash -ue /usr/bin/wsrep_sst_rsync --role donor --datadir /x/"))
        );
    }

    // Covers: T3
    #[test]
    fn reparented_sst_process_is_killed() {
        use std::os::unix::process::CommandExt;

        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        // As a script does it: `timeout` has a group of its own, and its parent is gone.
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
            "of another data directory"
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
        // Its shell has the program's name, and what does the work is below it.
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
            "a reused number is another process"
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
