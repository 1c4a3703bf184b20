//! Collects facts about the VM for an incident report: processes, sockets, disks, kernel, versions and configuration.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use galera::timestamp::Timestamp;
use host::config::MemberConfig;
use host::mariadbd;
use host::processes::{self, ProcessListEntry};

use super::{CollectionStopped, MaskingChunkEmitter};

pub(super) fn collect_vm_info(
    emitter: &mut MaskingChunkEmitter,
    config: &MemberConfig,
) -> Result<(), CollectionStopped> {
    collect_processes(emitter)?;
    emitter.emit_lines("sockets.txt", list_tcp_sockets().into_iter())?;
    emitter.emit_lines("disks.txt", list_disk_usage(config).into_iter())?;
    collect_datadir_listing(emitter, &config.mariadb.data_dir)?;
    collect_kernel_info(emitter)
}

fn collect_processes(emitter: &mut MaskingChunkEmitter) -> Result<(), CollectionStopped> {
    let masker = emitter.masker.clone();
    let lines = processes::list_processes().into_iter().map(|process| {
        let command = if process.arguments.is_empty() {
            format!("[{}]", process.name)
        } else {
            masker.mask_command_line(&process.arguments)
        };
        let ProcessListEntry { pid, parent_pid, uid, state, resident_kib, .. } = process;
        format!("{pid:>8} {parent_pid:>8} {uid:>6} {state} {resident_kib:>10} {command}")
    });
    let head = format!("{:>8} {:>8} {:>6} S {:>10} command", "pid", "parent", "uid", "KiB");
    emitter.emit_lines("processes.txt", std::iter::once(head).chain(lines))
}

/// Lists the TCP sockets from `/proc/net`, with decoded states and addresses.
fn list_tcp_sockets() -> Vec<String> {
    const TCP_STATES: [&str; 12] = [
        "?",
        "ESTABLISHED",
        "SYN_SENT",
        "SYN_RECV",
        "FIN_WAIT1",
        "FIN_WAIT2",
        "TIME_WAIT",
        "CLOSE",
        "CLOSE_WAIT",
        "LAST_ACK",
        "LISTEN",
        "CLOSING",
    ];
    /// Maximum number of sockets listed per address family, because a busy server can have very many.
    const MAX_SOCKETS: usize = 2000;
    let mut lines = vec!["state        local                          remote".to_owned()];
    for file in ["/proc/net/tcp", "/proc/net/tcp6"] {
        let text = fs::read_to_string(file).unwrap_or_default();
        lines.extend(text.lines().skip(1).take(MAX_SOCKETS).filter_map(|line| {
            let mut words = line.split_whitespace().skip(1);
            let (local, remote, state) = (words.next()?, words.next()?, words.next()?);
            let state = usize::from_str_radix(state, 16).ok().and_then(|s| TCP_STATES.get(s)).unwrap_or(&"?");
            Some(format!("{state:<12} {:<30} {}", decode_endpoint(local)?, decode_endpoint(remote)?))
        }));
    }
    lines
}

fn decode_endpoint(hex: &str) -> Option<String> {
    let (address, port) = hex.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let words: Vec<u32> = (0..address.len() / 8)
        .filter_map(|at| u32::from_str_radix(address.get(at * 8..at * 8 + 8)?, 16).ok())
        .collect();
    // The kernel prints each 32-bit word in native byte order.
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_ne_bytes()).collect();
    if let Ok(ipv4) = <[u8; 4]>::try_from(bytes.as_slice()) {
        return Some(format!("{}:{port}", std::net::Ipv4Addr::from(ipv4)));
    }
    let ipv6 = <[u8; 16]>::try_from(bytes.as_slice()).ok()?;
    Some(format!("[{}]:{port}", std::net::Ipv6Addr::from(ipv6)))
}

fn list_disk_usage(config: &MemberConfig) -> Vec<String> {
    let paths = &config.paths;
    let mut lines = vec![format!("{:>12} {:>12} {:>12} {:>12}  directory", "MiB", "MiB free", "inodes", "free")];
    for dir in [
        &config.mariadb.data_dir,
        &paths.state_dir,
        &paths.log_dir,
        &paths.run_dir,
        &paths.tmp_dir,
        &PathBuf::from("/"),
    ] {
        lines.push(match nix::sys::statvfs::statvfs(dir.as_path()) {
            Ok(space) => {
                let mib = |blocks: u64| blocks.saturating_mul(space.fragment_size()) >> 20;
                let (all, free) = (mib(space.blocks()), mib(space.blocks_available()));
                let (inodes, free_inodes) = (space.files(), space.files_available());
                format!("{all:>12} {free:>12} {inodes:>12} {free_inodes:>12}  {}", dir.display())
            }
            Err(e) => format!("{}: {e}", dir.display()),
        });
    }
    lines
}

/// Lists the name, size and modification time of Galera, InnoDB, SST and core files in the data directory. Never reads
/// their contents.
fn collect_datadir_listing(emitter: &mut MaskingChunkEmitter, dir: &Path) -> Result<(), CollectionStopped> {
    let entries = match fs::read_dir(dir) {
        Ok(entries) => entries,
        Err(e) => return emitter.emit_missing("data-directory.txt", &format!("{}: {e}", dir.display())),
    };
    let mut lines: Vec<String> = entries
        .filter_map(|entry| {
            let entry = entry.ok()?;
            let name = entry.file_name().to_string_lossy().into_owned();
            let prefixes = [
                "GRA_",
                "galera.",
                "gvwstate",
                "grastate",
                "ib",
                "sst_",
                "wsrep_",
                "aria_log",
                "undo",
                "core",
                "xtrabackup_",
                "mariadb_backup_",
            ];
            let metadata = entry.metadata().ok().filter(|_| prefixes.iter().any(|k| name.starts_with(k)))?;
            Some(format!(
                "{:>14}  {}  {name}",
                metadata.size(),
                Timestamp::from(metadata.modified().ok()?).to_rfc3339()
            ))
        })
        .collect();
    lines.sort_by(|a, b| a.get(14..).cmp(&b.get(14..)));
    emitter.emit_lines("data-directory.txt", lines.into_iter())
}

/// Collects load, memory and pressure statistics, and relevant kernel messages if this user may read them.
fn collect_kernel_info(emitter: &mut MaskingChunkEmitter) -> Result<(), CollectionStopped> {
    let mut lines = Vec::new();
    for (name, path) in [
        ("load", "/proc/loadavg"),
        ("up", "/proc/uptime"),
        ("memory", "/proc/meminfo"),
        ("cpu pressure", "/proc/pressure/cpu"),
        ("io pressure", "/proc/pressure/io"),
        ("memory pressure", "/proc/pressure/memory"),
        ("OOM kills", "/proc/vmstat"),
    ] {
        let text = fs::read_to_string(path).unwrap_or_default();
        let kept = text.lines().filter(|l| path != "/proc/vmstat" || l.starts_with("oom_kill"));
        lines.extend(kept.map(|line| format!("{name}: {line}")));
    }
    emitter.emit_lines("kernel.txt", lines.into_iter())?;
    match read_kernel_messages() {
        Ok(messages) => emitter.emit_lines("kernel-messages.txt", messages.into_iter()),
        Err(e) => emitter.emit_missing("kernel-messages.txt", &format!("/dev/kmsg: {e}")),
    }
}

fn read_kernel_messages() -> io::Result<Vec<String>> {
    const KEYWORDS: [&str; 14] = [
        "oom",
        "out of memory",
        "killed process",
        "i/o error",
        "ext4-fs error",
        "xfs",
        "blk_update",
        "remount",
        "hung",
        "blocked for more",
        "mariadbd",
        "mysqld",
        "nf_conntrack",
        "segfault",
    ];
    const MAX_MESSAGES: usize = 500;
    let mut device = fs::OpenOptions::new().read(true).custom_flags(nix::libc::O_NONBLOCK).open("/dev/kmsg")?;
    let (mut messages, mut record) = (std::collections::VecDeque::new(), vec![0; 8192]);
    loop {
        match device.read(&mut record) {
            Ok(0) => break,
            Ok(read) => {
                let text = String::from_utf8_lossy(record.get(..read).unwrap_or_default()).into_owned();
                let line = text.lines().next().unwrap_or_default().to_owned();
                let lowercase = line.to_ascii_lowercase();
                if KEYWORDS.iter().any(|word| lowercase.contains(word)) {
                    messages.push_back(line);
                    if messages.len() > MAX_MESSAGES {
                        messages.pop_front();
                    }
                }
            }
            // `EPIPE` means that the ring buffer overwrote a record before it was read.
            Err(e) if e.raw_os_error() == Some(nix::libc::EPIPE) => {}
            Err(e) if e.kind() == io::ErrorKind::WouldBlock => break,
            Err(e) => return Err(e),
        }
    }
    Ok(messages.into())
}

pub(super) fn collect_versions(
    emitter: &mut MaskingChunkEmitter,
    config: &MemberConfig,
) -> Result<(), CollectionStopped> {
    let read = |path: &str| fs::read_to_string(path).unwrap_or_default().trim().to_owned();
    let mut lines = vec![
        format!("mariadb-galera {}", env!("CARGO_PKG_VERSION")),
        format!(
            "mariadbd: {}",
            mariadbd::read_server_version(config, Duration::from_secs(1)).unwrap_or_else(|e| format!("{e:#}"))
        ),
        format!("kernel: {}", read("/proc/version")),
    ];
    let os = read("/etc/os-release");
    lines.extend(os.lines().filter(|l| l.starts_with("PRETTY_NAME")).map(str::to_owned));
    for name in ["deployment", "name", "id", "az"] {
        lines.push(format!("bosh {name}: {}", read(&format!("/var/vcap/instance/{name}"))));
    }
    emitter.emit_lines("versions.txt", lines.into_iter())
}

/// Emits a job's rendered configuration files from `dir`, with secrets masked.
pub(super) fn collect_config_files(emitter: &mut MaskingChunkEmitter, dir: &Path) -> Result<(), CollectionStopped> {
    let job = dir.parent().and_then(Path::file_name).map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
    for (path, name) in list_files(dir) {
        emitter.emit_small_file(&format!("config/{job}/{name}"), &path, true)?;
    }
    Ok(())
}

/// Lists the files in `dir` and its direct subdirectories, each with its path relative to `dir`.
fn list_files(dir: &Path) -> Vec<(PathBuf, String)> {
    let mut files = Vec::new();
    let names = |dir: &Path| {
        let mut entries: Vec<PathBuf> = fs::read_dir(dir).into_iter().flatten().flatten().map(|e| e.path()).collect();
        entries.sort();
        entries
    };
    for path in names(dir) {
        let deeper = if path.is_dir() { names(&path) } else { vec![path.clone()] };
        for file in deeper.into_iter().filter(|f| f.is_file()) {
            if let Ok(name) = file.strip_prefix(dir) {
                let name = name.to_string_lossy().into_owned();
                files.push((file, name));
            }
        }
    }
    files
}

/// Reads at most `max_bytes` of a file, replacing invalid UTF-8.
pub(super) fn read_truncated(path: &Path, max_bytes: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(max_bytes).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy_owned(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decodes_proc_net_endpoints() {
        let ipv4 = decode_endpoint("0100007F:2BCB");
        assert_eq!(ipv4.as_deref(), Some("127.0.0.1:11211"));
        assert_eq!(decode_endpoint("00000000000000000000000001000000:0050").as_deref(), Some("[::1]:80"));
        assert_eq!(decode_endpoint("xyz"), None);
    }
}
