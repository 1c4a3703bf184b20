//! Maintenance, member by member.

use diagnostics::diagnosis::{WarningCode, diagnose};
use diagnostics::maintenance_exit::DeferredMemberAction;
use protocol::maintenance::ClusterMaintenance;
use protocol::text::wrap_indented;
use protocol::types::maintenance::{MaintenanceRecord, UnfinishedOperation};
use protocol::types::member::ClusterTopology;
use protocol::types::observation::PeerStatus;

/// Whether a member has it on its disk.
pub struct MemberAcknowledgement {
    /// The member.
    pub member: String,
    /// If not, why.
    pub result: Result<(), String>,
}

impl MemberAcknowledgement {
    /// Whether it has.
    pub fn is_ok(&self) -> bool {
        self.result.is_ok()
    }
}

/// One line a member.
pub fn render_acknowledgements(acks: &[MemberAcknowledgement]) -> String {
    let line = |ack: &MemberAcknowledgement| match &ack.result {
        Ok(()) => format!("  {} acknowledged", ack.member),
        Err(e) => wrap_indented("  ", &format!("{} NOT acknowledged: {e}", ack.member)),
    };
    let mut lines: Vec<String> = acks.iter().map(line).collect();
    if !acks.iter().all(MemberAcknowledgement::is_ok) {
        lines.push(wrap_indented(
            "",
            "A member that is away takes it over from the others once its agent reaches one of them.",
        ));
    }
    lines.join("\n")
}

pub(super) fn render_unfinished_operations(operations: &[UnfinishedOperation]) -> String {
    operations.iter().map(|u| wrap_indented("  ", &u.to_string())).collect::<Vec<_>>().join("\n")
}

/// What would happen by itself.
pub fn render_planned_actions(plan: &[DeferredMemberAction]) -> String {
    if plan.is_empty() {
        return "If maintenance ended now, nothing would be started or recovered automatically.".into();
    }
    let lines: Vec<String> = plan.iter().map(|p| wrap_indented("  ", &p.to_string())).collect();
    format!("If maintenance ended now, automatically:\n{}", lines.join("\n"))
}

/// Who says what, and what is to be known about it.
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
    let relevant_codes =
        [WarningCode::MaintenanceExpired, WarningCode::MaintenanceInconsistent, WarningCode::UnfinishedOperation];
    let diagnosis = diagnose(cluster, peers);
    let warnings = diagnosis.warnings.iter().filter(|w| relevant_codes.contains(&w.code()));
    lines.extend(warnings.map(|w| wrap_indented("", &format!("warning {}: {w}", w.code()))));
    lines.join("\n")
}

fn describe_member_maintenance(peer: &PeerStatus) -> String {
    let Some(observation) = peer.observation() else {
        return format!("not reachable: {}", peer.unreachable_reason().unwrap_or_default());
    };
    if let Some(reason) = &observation.maintenance.read_error {
        return format!("cannot be read, which counts as on: {reason}");
    }
    let describe =
        |n: &MaintenanceRecord| format!("{} {} (epoch {})", n.scope, if n.is_on() { "on" } else { "off" }, n.revision);
    let records: Vec<String> = observation.maintenance.records.iter().map(describe).collect();
    let override_note = observation.supervisor.status().and_then(|s| s.maintenance_gate.override_owner.as_ref());
    let override_note = override_note.map(|by| format!("; let start by {by}")).unwrap_or_default();
    if records.is_empty() {
        format!("no notice{override_note}")
    } else {
        format!("{}{override_note}", records.join(", "))
    }
}
