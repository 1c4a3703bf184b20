//! The message with which `pre-stop` and drain refuse to stop a member.

use protocol::rules::leave::LeaveRefused;
use protocol::shell_commands::errand_command;

/// Formats the refusal to let `instance` leave the cluster, with the operator's options.
pub fn leave_refusal_message(instance: &str, refusal: &LeaveRefused) -> String {
    let remedy = match refusal {
        LeaveRefused::OnlyCopy { .. } => {
            "BOSH would detach its disk. Add other members first and wait until they are Synced. To replace all \
             members, add the new ones in one deploy and remove the old ones in the next. If the instance group was \
             renamed, deploy the previous name again"
        }
        LeaveRefused::WouldNotRestart(_) => {
            "Start them first with `bosh start`. If BOSH has deleted them, repeat the command with --skip-drain: this \
             member then restarts on its own"
        }
        LeaveRefused::OnlyArbitratorRemains => {
            "Stop the arbitrator with `bosh stop --no-converge`, try again, and then start the arbitrator"
        }
        LeaveRefused::PeersNotReady(_) | LeaveRefused::JoinerVoteNeeded(_) | LeaveRefused::PeerLeavesFirst(_) => {
            &format!(
                "Fix that first ({}). To stop it anyway, use --skip-drain, which still stops mariadbd gracefully",
                errand_command("diagnose", instance)
            )
        }
    };
    format!("{instance} cannot leave: {refusal}. {remedy}")
}
