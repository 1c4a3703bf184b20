//! Sizes the server for its VM. The BOSH director, which renders the templates, knows the size of the persistent disk,
//! but not that of the memory.

use anyhow::{Context, Result};
use serde::Deserialize;

use crate::config::MariaDbConfig;
use crate::files::{read_if_exists, write_atomically};

/// The option file next to `my.cnf`, which includes it first. Every other setting therefore overrides it.
pub const OPTION_FILE: &str = "sizes.cnf";
/// The proxy job admits as many clients by default.
const MAX_DEFAULT_CONNECTIONS: u64 = 5000;

/// The sizes that the manifest determines. `None` follows the VM.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SizingConfig {
    pub buffer_pool_percent: u8,
    pub buffer_pool_mib: Option<u64>,
    pub redo_log_mib: Option<u64>,
    pub gcache_mib: u64,
    /// `None` without a persistent disk.
    pub disk_mib: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VmMemory {
    total_mib: u64,
    available_mib: u64,
}

impl VmMemory {
    pub fn read() -> Result<VmMemory> {
        let text = std::fs::read_to_string("/proc/meminfo").context("could not read /proc/meminfo")?;
        VmMemory::parse(&text).context("/proc/meminfo lacks MemTotal or MemAvailable")
    }

    fn parse(meminfo: &str) -> Option<VmMemory> {
        /// VMs of one type report slightly different totals, which must not resize the redo log.
        const STEP_MIB: u64 = 128;
        let mib = |name| {
            let kib = meminfo.lines().find_map(|line| line.strip_prefix(name)?.split_whitespace().next())?;
            Some(kib.parse::<u64>().ok()? >> 10)
        };
        Some(VmMemory { total_mib: mib("MemTotal:")?.next_multiple_of(STEP_MIB), available_mib: mib("MemAvailable:")? })
    }
}

impl SizingConfig {
    fn buffer_pool_mib(&self, memory: VmMemory) -> u64 {
        self.buffer_pool_mib.unwrap_or(memory.total_mib * u64::from(self.buffer_pool_percent) / 100)
    }

    /// A larger log needs less flushing and lets a backup survive a longer stall, but prolongs crash recovery.
    fn redo_log_mib(&self, memory: VmMemory) -> u64 {
        let disk_share = self.disk_mib.map_or(u64::MAX, |disk| disk / 20);
        self.redo_log_mib.unwrap_or((self.buffer_pool_mib(memory) / 4).min(disk_share).clamp(64, 4096))
    }

    pub fn redo_log_bytes(&self) -> Result<u64> {
        Ok(self.redo_log_mib(VmMemory::read()?) << 20)
    }

    /// Returns the disk space that a new data directory needs for the redo log and the gcache.
    pub fn log_bytes(&self) -> Result<u64> {
        Ok(self.redo_log_bytes()?.saturating_add(self.gcache_mib << 20))
    }

    /// Returns the buffer pool size for a backup tool or temporary server that runs next to the member's server. That
    /// server may not have filled its own buffer pool yet, so not all available memory is free to take.
    pub fn scratch_pool_mib(&self, memory: VmMemory) -> u64 {
        let pool = self.buffer_pool_mib(memory);
        (memory.total_mib.saturating_sub(pool) / 3).min(memory.available_mib / 2).min(pool).max(128)
    }

    fn server_options(&self, memory: VmMemory) -> [(&'static str, String); 5] {
        // Allows 2 MiB for each connection next to the default buffer pool.
        let connections = (memory.total_mib / 4).min(MAX_DEFAULT_CONNECTIONS);
        let tables = (memory.total_mib / 2).clamp(2000, 8000);
        [
            ("innodb_buffer_pool_size", format!("{}M", self.buffer_pool_mib(memory))),
            ("innodb_log_file_size", format!("{}M", self.redo_log_mib(memory))),
            ("max_connections", connections.to_string()),
            ("table_open_cache", tables.to_string()),
            ("table_definition_cache", tables.to_string()),
        ]
    }
}

/// Writes the option file with this VM's sizes. Call it before dropping privileges, because root owns the directory.
pub fn write_option_file(server: &MariaDbConfig) -> Result<()> {
    let options = server.sizing.server_options(VmMemory::read()?).map(|(name, value)| format!("{name} = {value}\n"));
    let (path, text) = (server.defaults_file.with_file_name(OPTION_FILE), format!("[mysqld]\n{}", options.concat()));
    // A full disk must not prevent a restart.
    if read_if_exists(&path).is_ok_and(|current| current.as_ref() == Some(&text)) {
        return Ok(());
    }
    write_atomically(&path, text.as_bytes(), 0o644)?;
    // The server silently ignores a file that the umask has made unreadable.
    let readable = std::os::unix::fs::PermissionsExt::from_mode(0o644);
    std::fs::set_permissions(&path, readable).with_context(|| format!("could not make {} readable", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sizing(overrides: &str) -> SizingConfig {
        serde_yaml::from_str(&format!("{{buffer_pool_percent: 50, {overrides}}}")).unwrap()
    }

    fn memory(total_mib: u64, available_mib: u64) -> VmMemory {
        VmMemory::parse(&format!("MemTotal:  {} kB\nMemAvailable: {} kB\n", total_mib << 10, available_mib << 10))
            .unwrap()
    }

    #[test]
    fn sizes_follow_the_vm_unless_the_manifest_sets_them() {
        for (total_mib, overrides, expected) in [
            (1970, "", "1024M 256M 512 2000 2000"),
            (8192, "", "4096M 1024M 2048 4096 4096"),
            (65_536, "", "32768M 4096M 5000 8000 8000"),
            (65_536, "disk_mib: 10240", "32768M 512M 5000 8000 8000"),
            (2048, "buffer_pool_mib: 16", "16M 64M 512 2000 2000"),
            (2048, "redo_log_mib: 9000, disk_mib: 10240", "1024M 9000M 512 2000 2000"),
        ] {
            let values = sizing(overrides).server_options(memory(total_mib, 0)).map(|(_, value)| value);
            assert_eq!(values.join(" "), expected, "{total_mib} {overrides}");
        }
    }

    #[test]
    fn scratch_pool_leaves_room_for_the_server() {
        for (available_mib, overrides, expected) in [
            (14_000, "", 5120),
            (2000, "", 1000),
            (0, "", 128),
            (30_000, "buffer_pool_mib: 27720", 1000),
            (30_000, "buffer_pool_mib: 500", 500),
        ] {
            assert_eq!(sizing(overrides).scratch_pool_mib(memory(30_720, available_mib)), expected, "{overrides}");
        }
    }
}
