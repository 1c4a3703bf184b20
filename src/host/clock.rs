//! Clocks for what must outlive a process: the wall clock, which may jump, so that whoever reads it must bear that; and
//! the time since this boot of the VM, which does not.

use std::fs;
use std::time::{SystemTime, UNIX_EPOCH};

use galera::timestamp::Timestamp;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// The present moment.
pub fn now() -> Timestamp {
    Timestamp::from(SystemTime::now())
}

/// Seconds since the epoch.
pub fn unix_time_secs() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map(|d| d.as_secs()).unwrap_or_default()
}

/// A moment of one boot of the VM. Moments of two boots cannot be compared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootInstant {
    /// The kernel's boot id.
    pub boot_id: String,
    /// Seconds since then.
    pub uptime_secs: u64,
}

impl BootInstant {
    /// Now.
    pub fn now() -> BootInstant {
        let uptime = fs::read_to_string("/proc/uptime").unwrap_or_default();
        let uptime_secs = uptime.split(['.', ' ']).next().and_then(|s| s.parse().ok()).unwrap_or_default();
        BootInstant { boot_id: boot_id(), uptime_secs }
    }

    /// For how many seconds it has been since an earlier moment; none where the VM was restarted since.
    pub fn secs_since(&self, earlier: &BootInstant) -> Option<u64> {
        (!self.boot_id.is_empty() && self.boot_id == earlier.boot_id)
            .then(|| self.uptime_secs.saturating_sub(earlier.uptime_secs))
    }
}

/// The boot of the VM, where it is known.
pub fn boot_uuid() -> Option<Uuid> {
    boot_id().parse().ok()
}

/// What tells one boot of the VM from any other.
pub fn boot_id() -> String {
    fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default().trim().to_owned()
}
