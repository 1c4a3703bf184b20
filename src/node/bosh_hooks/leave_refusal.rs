//! The message with which `pre-stop` and drain refuse to stop a member.

use protocol::rules::leave::LeaveRefused;

/// Formats the refusal to let `instance` leave the cluster, with the operator's options.
pub fn leave_refusal_message(instance: &str, refusal: &LeaveRefused) -> String {
    if let LeaveRefused::OnlyCopy { .. } = refusal {
        return format!(
            "{instance} cannot leave: {refusal}. BOSH would detach its disk. Add other members first and wait until \
             they are Synced. To replace all members, add the new ones in one deploy and remove the old ones in the \
             next"
        );
    }
    format!(
        "{instance} cannot leave: {refusal}. Fix that first (bosh run-errand diagnose). To stop it anyway, use \
         --skip-drain, which still stops mariadbd gracefully"
    )
}
