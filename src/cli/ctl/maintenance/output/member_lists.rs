//! Per-member lists in the output of `galera-ctl maintenance`.

use diagnostics::diagnosis::{ClusterWarning, WarningCode, diagnose};
use diagnostics::maintenance_exit::DeferredMemberAction;
use protocol::maintenance::ClusterMaintenance;
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::maintenance::{MaintenanceRecord, UnfinishedOperation};
use protocol::types::observation::PeerStatus;
use serde_json::{Value, json};
use terminal::wrap_indented;

/// The result of sending maintenance records to one member.
pub struct MemberAcknowledgement {
    pub member: String,
    /// `Ok` if the member has saved the records to disk; otherwise the error message.
    pub result: Result<(), String>,
}

impl MemberAcknowledgement {
    pub fn is_ok(&self) -> bool {
        self.result.is_ok()
    }
}

/// Renders one line per member, showing whether it acknowledged the records.
pub fn render_acknowledgements(acks: &[MemberAcknowledgement]) -> String {
    let line = |ack: &MemberAcknowledgement| match &ack.result {
        Ok(()) => format!("  {} acknowledged", ack.member),
        Err(e) => wrap_indented("  ", &format!("{} NOT acknowledged: {e}", ack.member)),
    };
    let mut lines: Vec<String> = acks.iter().map(line).collect();
    if !acks.iter().all(MemberAcknowledgement::is_ok) {
        lines.push(wrap_indented(
            "",
            "An unreachable member copies the change as soon as its agent reaches another member.",
        ));
    }
    lines.join("\n")
}

pub fn render_unfinished_operations(operations: &[UnfinishedOperation]) -> String {
    operations.iter().map(|u| wrap_indented("  ", &u.to_string())).collect::<Vec<_>>().join("\n")
}

/// Renders the automatic actions that would follow if maintenance mode ended now.
pub fn render_deferred_actions(plan: &[DeferredMemberAction]) -> String {
    if plan.is_empty() {
        return "If maintenance ended now, nothing would be started or recovered automatically.".into();
    }
    let lines: Vec<String> = plan.iter().map(|p| wrap_indented("  ", &p.to_string())).collect();
    format!("If maintenance ended now, this would happen automatically:\n{}", lines.join("\n"))
}

/// Renders `galera-ctl maintenance status`: the newest records, each member's own copy, and related warnings.
pub fn render_maintenance_status(cluster: &ClusterTopology, peers: &[PeerStatus]) -> String {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let mut lines: Vec<String> = maintenance.records().iter().map(|n| wrap_indented("", &format!("{n}."))).collect();
    if lines.is_empty() {
        lines.push("Maintenance was never on.".into());
    }
    lines.extend(
        peers
            .iter()
            .map(|peer| wrap_indented("  ", &format!("{}: {}", peer.member.name, describe_member_maintenance(peer)))),
    );
    let relevant_codes = [WarningCode::MaintenanceExpired, WarningCode::Maintenance];
    let diagnosis = diagnose(cluster, peers);
    let is_listed_above = |w: &ClusterWarning| matches!(w, ClusterWarning::Maintenance(_));
    let warnings = diagnosis.warnings.iter().filter(|w| relevant_codes.contains(&w.code()) && !is_listed_above(w));
    lines.extend(warnings.map(|w| wrap_indented("", &format!("warning {}: {w}", w.code()))));
    lines.join("\n")
}

/// Builds the output of `galera-ctl maintenance status --json`. The records have the format of the agent API.
pub fn maintenance_status_to_json(peers: &[PeerStatus]) -> Value {
    let maintenance = ClusterMaintenance::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let members = peers.iter().map(|peer| {
        json!({
            "name": peer.member.name,
            "reachable": peer.observation().is_some(),
            "in_maintenance": maintenance.active_for_member(&peer.member.name).is_some(),
            "detail": describe_member_maintenance(peer),
        })
    });
    json!({ "records": maintenance.records(), "members": members.collect::<Vec<_>>() })
}

fn describe_member_maintenance(peer: &PeerStatus) -> String {
    let Some(observation) = peer.observation() else {
        return format!("not reachable: {}", peer.unreachable_reason().unwrap_or_default());
    };
    if let Some(reason) = &observation.maintenance.read_error {
        return format!("records unreadable: {reason}");
    }
    let describe = |n: &MaintenanceRecord| {
        format!("{} {} (revision {})", n.scope, if n.is_on() { "on" } else { "off" }, n.revision)
    };
    let records: Vec<String> = observation.maintenance.records.iter().map(describe).collect();
    let override_note = observation.supervisor.status().and_then(|s| s.maintenance_gate.override_owner.as_ref());
    let override_note = override_note.map(|by| format!("; start override granted by {by}")).unwrap_or_default();
    if records.is_empty() {
        format!("no record{override_note}")
    } else {
        format!("{}{override_note}", records.join(", "))
    }
}
