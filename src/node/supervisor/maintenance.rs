//! Tracks maintenance mode and maintenance overrides for the supervisor. [`protocol::maintenance`] decides which
//! actions are allowed during maintenance.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use host::clock::unix_time_secs;
use host::control_socket::ControlReply;
use host::files::{remove_durably, write_atomically};
use host::log;
use protocol::maintenance::override_and_cooldown::{MAX_OVERRIDE_DURATION, MaintenanceOverrideAndCooldown};
use protocol::maintenance::{
    ActionInitiator, ActiveMaintenanceReason, ClusterMaintenance, MaintenanceGatedAction,
    check_maintenance_allows_action,
};
use protocol::types::maintenance::LocalMaintenanceRecords;
use protocol::types::observation::PeerStatus;
use serde_json::json;

use super::SupervisorRuntime;

/// Path of the marker file with which `pre-start` signals that BOSH is starting this member. A monit restart or a
/// reboot does not run `pre-start`.
fn bosh_start_marker_path(run_dir: &Path) -> PathBuf {
    run_dir.join("started-by-bosh")
}

/// Records that BOSH is about to start this member. That counts as an operator's request, so the next supervisor may
/// start `mariadbd` in maintenance mode.
pub fn write_bosh_start_marker(run_dir: &Path) -> Result<()> {
    write_atomically(&bosh_start_marker_path(run_dir), b"", 0o640)
}

/// Creates the maintenance gate for a new supervisor. Consumes the marker left by `pre-start`, if any, and grants a
/// maintenance override for it.
pub(super) fn maintenance_gate_from_start_marker(run_dir: &Path) -> MaintenanceOverrideAndCooldown {
    let (marker, mut gate) = (bosh_start_marker_path(run_dir), MaintenanceOverrideAndCooldown::default());
    // Ignore a marker that cannot be removed: it would be valid for more than one start.
    if marker.exists() && remove_durably(&marker).is_ok() {
        gate.grant_override("BOSH start", Instant::now() + MAX_OVERRIDE_DURATION);
    }
    gate
}

impl SupervisorRuntime {
    fn local_maintenance(&self) -> LocalMaintenanceRecords {
        self.store.load_maintenance(unix_time_secs(), &self.config.cluster)
    }

    /// Re-evaluates whether this member is in maintenance mode, from its local record and the peers' `statuses` (empty
    /// if the peers were not polled).
    pub(super) fn update_maintenance_gate(&mut self, statuses: &[PeerStatus]) {
        let mut maintenance =
            ClusterMaintenance::from_observations(statuses.iter().filter_map(PeerStatus::observation));
        maintenance.merge_member(&self.local_member.name, &self.local_maintenance());
        self.maintenance_gate.on_poll(maintenance.active_for_member(&self.local_member.name).is_some());
    }

    /// Returns the active maintenance that makes the supervisor refuse a coordinator's commands, or `None` if there is
    /// none or an override applies.
    pub(super) fn maintenance_blocking_requests(&self) -> Option<ActiveMaintenanceReason> {
        let initiator = if self.maintenance_gate.status(Instant::now()).override_owner.is_some() {
            ActionInitiator::Operator
        } else {
            ActionInitiator::Automatic
        };
        check_maintenance_allows_action(
            MaintenanceGatedAction::AcceptCommand,
            initiator,
            &self.local_member.name,
            &ClusterMaintenance::from_member(&self.local_member.name, &self.local_maintenance()),
        )
        .err()
    }

    /// Handles an operator's request to let this member start, or accept commands, despite maintenance mode.
    pub(super) fn grant_maintenance_override(&mut self, operator: &str, reason: &str, seconds: u64) -> ControlReply {
        if operator.trim().is_empty() || reason.trim().is_empty() {
            return ControlReply::refused("the owner and the reason of a maintenance override must not be empty");
        }
        let duration = Duration::from_secs(seconds);
        if duration.is_zero() || duration > MAX_OVERRIDE_DURATION {
            return ControlReply::refused(format!(
                "lease_secs: expected 1 to {}, found {seconds}",
                MAX_OVERRIDE_DURATION.as_secs()
            ));
        }
        log::warn("maintenance.override", &[("owner", &operator), ("reason", &reason), ("seconds", &seconds)]);
        self.journal
            .record_event("maintenance.override", json!({ "owner": operator, "reason": reason, "seconds": seconds }));
        self.maintenance_gate.grant_override(operator, Instant::now() + duration);
        ControlReply::done(format!("{} may start once, even in maintenance mode", self.local_member.name))
    }

    /// Grants a maintenance override of maximum duration, for an operator command that acts directly on this member.
    pub(super) fn grant_local_maintenance_override(&mut self, operator: &str) {
        self.maintenance_gate.grant_override(operator, Instant::now() + MAX_OVERRIDE_DURATION);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: Q21
    #[test]
    fn bosh_start_marker_is_valid_for_one_start() {
        let dir = tempfile::tempdir().unwrap();
        let has_override =
            || maintenance_gate_from_start_marker(dir.path()).status(Instant::now()).override_owner.is_some();
        assert!(!has_override(), "started by monit");
        write_bosh_start_marker(dir.path()).unwrap();
        assert_eq!([has_override(), has_override()], [true, false], "started by BOSH, then by monit");
    }
}
