//! Progress and result messages of a bootstrap that are long or are used in more than one place.

mod outcome_messages;

use std::fmt;

pub use self::outcome_messages::{MemberMessageFormatter, describe_member_activity};
use protocol::coordinator::CoordinatorIdentity;
use protocol::format::format_names;
use protocol::maintenance::ClusterMaintenance;
use protocol::rules::bootstrap::{BootstrapProof, BootstrapRefused, ForcedBootstrap};
use protocol::rules::force_advice::ForcedBootstrapAdvice;
use protocol::shell_commands::BOOTSTRAP_COMMAND;
use protocol::types::observation::PeerStatus;

pub(super) fn waiting_for_members_message(activities: impl Iterator<Item = String>) -> String {
    format!("waiting for {}", activities.collect::<Vec<_>>().join("; "))
}

pub(super) fn following_coordinator_message(coordinator: &CoordinatorIdentity) -> String {
    format!("{} (operation {}) is the coordinator; following it", coordinator.owner, coordinator.operation_id)
}

pub(super) fn dry_run_message(deployment: &str, proof: &BootstrapProof) -> String {
    format!(
        "Would fence all reachable members of {deployment}, stop running servers, bootstrap {}, and join the others. \
         {proof}.",
        proof.member()
    )
}

pub(super) fn blocked_by_maintenance_message(
    reason: &dyn fmt::Display,
    maintenance: &ClusterMaintenance,
    force: Option<&ForcedBootstrap>,
) -> String {
    let choice = force.map_or("MEMBER".to_owned(), ForcedBootstrap::to_string);
    let end_commands: Vec<String> =
        maintenance.active_scopes().iter().map(|scope| format!("`{}`", scope.maintenance_off_command())).collect();
    format!(
        "Refused: {reason}, so nothing is bootstrapped. Nothing was changed. End maintenance with {}, or bootstrap \
         anyway: `{BOOTSTRAP_COMMAND} {choice} --during-maintenance`.",
        end_commands.join(" and ")
    )
}

pub(super) fn primary_exists_message(primary: &[String], not_synced: &[&PeerStatus]) -> String {
    let not_synced: Vec<String> = not_synced.iter().copied().map(describe_member_activity).collect();
    format!(
        "Refused: a primary component exists ({}), so nothing is bootstrapped. Not Synced in it: {}. A member joins \
         automatically once its galera-start runs (monit start mariadb) and reaches the others; its galera-start.log \
         shows what it is waiting for.",
        format_names(primary),
        not_synced.join("; ")
    )
}

/// Formats the refusal to bootstrap without a proof. `jobs_stopped` adds a hint for a VM whose agent refuses
/// connections.
pub(super) fn no_proof_message(
    refusal: &BootstrapRefused,
    advice: Option<&ForcedBootstrapAdvice>,
    jobs_stopped: bool,
) -> String {
    let advice = match advice.map(ForcedBootstrapAdvice::to_standalone_instruction) {
        None => String::new(),
        Some(step) if step.commands.is_empty() => format!(" {}.", step.text),
        Some(step) => format!("\n{}:\n  {}", step.text, step.commands.join("\n  ")),
    };
    let start = if jobs_stopped { " If only a VM's jobs are stopped, start them: `bosh start`." } else { "" };
    format!("Refused: {refusal}. Nothing was changed.{start}{advice}")
}

pub(super) fn hook_veto_message(hook_result: &str) -> String {
    format!(
        "Refused by a pre-bootstrap hook: {hook_result}. Nothing was changed. Fix what the hook reports, or remove the \
         hook."
    )
}

/// Formats the result of a failed bootstrap attempt. `is_errand` adds the advice to run the errand again.
pub(super) fn failure_message(reason: &str, is_errand: bool) -> String {
    let hint = if is_errand { " Fix the cause; it is safe to run the bootstrap again." } else { "" };
    format!("Failed: {reason}.{hint}")
}
