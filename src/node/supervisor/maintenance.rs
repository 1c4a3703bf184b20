//! What this supervisor hears of maintenance. What is allowed then is answered in [`crate::cluster::maintenance`].

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use host::clock::unix_time_secs;
use host::control_socket::ControlReply;
use host::files::{remove_durably, write_atomically};
use host::log;
use protocol::maintenance::gate::{MAX_OVERRIDE_DURATION, MaintenanceGate};
use protocol::maintenance::{
    ActionInitiator, ActiveMaintenance, ClusterMaintenance, GatedAction, check_action_allowed,
};
use protocol::types::maintenance::LocalMaintenance;
use protocol::types::observation::PeerStatus;
use serde_json::json;

use super::SupervisorRuntime;
use super::reply_message::SupervisorReplyMessage;

/// BOSH's pre-start leaves word here that BOSH starts this member. monit runs no pre-start, nor does a reboot.
fn bosh_start_marker_path(run_dir: &Path) -> PathBuf {
    run_dir.join("started-by-bosh")
}

/// BOSH is about to start this member, on behalf of a person who named it.
pub fn write_bosh_start_marker(run_dir: &Path) -> Result<()> {
    write_atomically(&bosh_start_marker_path(run_dir), b"", 0o640)
}

/// For a supervisor that begins; the word that BOSH left is good for one.
pub(super) fn initial_maintenance_gate(run_dir: &Path) -> MaintenanceGate {
    let (marker, mut gate) = (bosh_start_marker_path(run_dir), MaintenanceGate::default());
    // A mark that cannot be removed would be good for more than one start.
    if marker.exists() && remove_durably(&marker).is_ok() {
        gate.grant_override("BOSH's start", Instant::now() + MAX_OVERRIDE_DURATION);
    }
    gate
}

impl SupervisorRuntime {
    fn local_maintenance(&self) -> LocalMaintenance {
        self.store.load_maintenance(unix_time_secs(), &self.config.cluster)
    }

    /// Another look at the others, or at itself where nobody is asked: is this member in maintenance?
    pub(super) fn update_maintenance_gate(&mut self, statuses: &[PeerStatus]) {
        let mut maintenance =
            ClusterMaintenance::from_observations(statuses.iter().filter_map(PeerStatus::observation));
        maintenance.merge_member(&self.local_member.name, &self.local_maintenance());
        self.maintenance_gate.on_poll(maintenance.active_for_member(&self.local_member.name).is_some());
    }

    /// The maintenance for which no order is obeyed now, if so.
    pub(super) fn maintenance_blocking_requests(&self) -> Option<ActiveMaintenance> {
        let initiator = if self.maintenance_gate.status(Instant::now()).override_owner.is_some() {
            ActionInitiator::Operator
        } else {
            ActionInitiator::Automatic
        };
        check_action_allowed(
            GatedAction::AcceptCommand,
            initiator,
            &self.local_member.name,
            &ClusterMaintenance::from_member(&self.local_member.name, &self.local_maintenance()),
        )
        .err()
    }

    /// A person lets this member start, or obey, although maintenance is on.
    pub(super) fn grant_maintenance_override(&mut self, operator: &str, reason: &str, seconds: u64) -> ControlReply {
        if operator.trim().is_empty() || reason.trim().is_empty() {
            return ControlReply::refused("by and reason: expected some words, found none");
        }
        let duration = Duration::from_secs(seconds);
        if duration.is_zero() || duration > MAX_OVERRIDE_DURATION {
            return ControlReply::refused(format!(
                "seconds: expected 1 to {}, found {seconds}",
                MAX_OVERRIDE_DURATION.as_secs()
            ));
        }
        log::warn("maintenance.permit", &[("by", &operator), ("reason", &reason), ("seconds", &seconds)]);
        self.journal
            .record_event("maintenance.permit", json!({ "by": operator, "reason": reason, "seconds": seconds }));
        self.maintenance_gate.grant_override(operator, Instant::now() + duration);
        ControlReply::done(SupervisorReplyMessage::OverrideGranted(&self.local_member.name))
    }

    /// The same where a person acts on this very member.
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
        let has_override = || initial_maintenance_gate(dir.path()).status(Instant::now()).override_owner.is_some();
        assert!(!has_override(), "monit starts it");
        write_bosh_start_marker(dir.path()).unwrap();
        assert_eq!([has_override(), has_override()], [true, false], "BOSH does, then monit again");
    }
}
