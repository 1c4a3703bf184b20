//! Clocks for timestamps that outlive a process: the wall clock, whose readers must tolerate jumps, and the VM's
//! uptime, which is monotonic within one boot.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

pub fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

/// Returns the wall-clock time in seconds since the Unix epoch.
pub fn unix_time_secs() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map(|d| d.as_secs()).unwrap_or_default()
}

/// A point in time measured as VM uptime. Instants from different boots cannot be compared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootInstant {
    pub boot_id: String,
    pub uptime_secs: u64,
}

impl BootInstant {
    pub fn now() -> BootInstant {
        let uptime = fs::read_to_string("/proc/uptime").unwrap_or_default();
        let uptime_secs = uptime.split(['.', ' ']).next().and_then(|s| s.parse().ok()).unwrap_or_default();
        BootInstant { boot_id: boot_id(), uptime_secs }
    }

    /// Returns the seconds elapsed since `earlier`, or `None` if the VM has rebooted in between.
    pub fn secs_since(&self, earlier: &BootInstant) -> Option<u64> {
        (!self.boot_id.is_empty() && self.boot_id == earlier.boot_id)
            .then(|| self.uptime_secs.saturating_sub(earlier.uptime_secs))
    }
}

/// Returns the kernel's boot ID as a UUID, or `None` if it cannot be read.
pub fn boot_uuid() -> Option<Uuid> {
    boot_id().parse().ok()
}

/// Returns the kernel's boot ID, which is unique to each boot of the VM. Empty if it cannot be read.
pub fn boot_id() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}
