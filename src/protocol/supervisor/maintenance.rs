//! Tracks maintenance mode and maintenance overrides for the supervisor. [`crate::maintenance`] decides which actions
//! are allowed during maintenance.

use std::time::Duration;

use serde_json::json;

use super::Supervisor;
use super::event::{LocalSnapshot, PollSnapshot};
use crate::log_event::LogEvent;
use crate::maintenance::gate::MAX_OVERRIDE_DURATION;
use crate::maintenance::{ActiveMaintenanceReason, BlockedByMaintenance, ClusterMaintenance, MaintenanceGatedAction};
use crate::types::control::ControlReply;
use crate::types::maintenance::LocalMaintenanceRecords;
use crate::types::observation::{PeerStatus, SupervisorPollResult};

impl Supervisor {
    /// Re-evaluates whether this member is in maintenance mode, and advances the cooldown by one poll. `peers` is empty
    /// if they were not polled.
    pub(super) fn update_maintenance_gate(&mut self, records: &LocalMaintenanceRecords, peers: &[PeerStatus]) {
        let name = &self.settings.local_member.name;
        let mut maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
        maintenance.merge_member(name, records);
        self.maintenance_gate.on_poll(maintenance.active_for_member(name).is_some());
    }

    /// Updates the maintenance gate, and copies it into this member's observation, where the rules read it.
    pub(super) fn update_maintenance_gate_from_poll(&mut self, poll: &mut PollSnapshot) {
        self.update_maintenance_gate(&poll.own.maintenance, &poll.peers);
        if let SupervisorPollResult::Present(status) = &mut poll.own.supervisor {
            status.maintenance_gate = self.maintenance_gate.status(self.now);
        }
    }

    /// Returns the reason why this member's own maintenance records, or the cooldown, block `action`.
    pub(super) fn local_maintenance_block(
        &self,
        action: MaintenanceGatedAction,
        local: &LocalSnapshot,
    ) -> Option<BlockedByMaintenance> {
        let (name, gate) = (&self.settings.local_member.name, self.maintenance_gate.status(self.now));
        ClusterMaintenance::from_member(name, &local.maintenance).block_reason(action, name, Some(&gate))
    }

    /// Returns the maintenance that makes the supervisor refuse a coordinator's requests. The cooldown does not.
    pub(super) fn maintenance_blocking_requests(&self, local: &LocalSnapshot) -> Option<ActiveMaintenanceReason> {
        match self.local_maintenance_block(MaintenanceGatedAction::AcceptCommand, local)? {
            BlockedByMaintenance::Active(reason) => Some(reason),
            BlockedByMaintenance::Cooldown(_) => None,
        }
    }

    /// Handles an operator's request to let this member start, or accept requests, despite maintenance mode.
    pub(super) fn grant_maintenance_override(&mut self, owner: &str, reason: &str, seconds: u64) -> ControlReply {
        if owner.trim().is_empty() || reason.trim().is_empty() {
            return ControlReply::refused("the owner and the reason of a maintenance override must not be empty");
        }
        let max_secs = MAX_OVERRIDE_DURATION.as_secs();
        if !(1..=max_secs).contains(&seconds) {
            return ControlReply::refused(format!("lease_secs: expected 1 to {max_secs}, found {seconds}"));
        }
        self.log(
            LogEvent::warn("maintenance.override", &[("owner", &owner), ("reason", &reason), ("seconds", &seconds)])
                .with_journal(json!({ "owner": owner, "reason": reason, "seconds": seconds })),
        );
        self.maintenance_gate.grant_override(owner, self.now + Duration::from_secs(seconds));
        ControlReply::done(format!("{} may start once, even in maintenance mode", self.settings.local_member.name))
    }
}
