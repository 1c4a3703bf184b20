//! The message with which `pre-stop` and drain refuse to stop a member.

use protocol::rules::leave::LeaveRefused;
use protocol::rules::switchover::SuccessorDiffers;
use protocol::shell_commands::errand_command;

/// Formats the refusal to let `instance` leave the cluster, with the operator's options.
pub fn leave_refusal_message(instance: &str, refusal: &LeaveRefused) -> String {
    let remedy = match refusal {
        LeaveRefused::OnlyCopy { .. } => {
            "BOSH would detach its disk. Add other members first and wait until they are Synced. To replace all \
             members, add the new ones in one deploy and remove the old ones in the next. If the instance group was \
             renamed without migrated_from, deploy the previous name again. If the cluster is serving and this \
             member has failed, run `galera-ctl rejoin` on it"
        }
        LeaveRefused::LastBackup(_) => {
            "Run `galera-ctl backup take` and `galera-ctl backup verify` on a member that stays, and try again. To \
             lose the backups instead, run `monit stop backup` on this member, and `galera-ctl backup remove BACKUP` \
             for each of them. If the deployment no longer has the backup job, delete its former `directory` on \
             this member, such as /var/vcap/store/backups"
        }
        LeaveRefused::WouldNotRestart(_) => {
            "Start them first with `bosh start`. If this deploy has deleted one, run `galera-ctl maintenance on MEMBER \
             --reason deleted` with its name, and try again. To stop the whole cluster, run `bosh stop` without --hard first. To \
             accept an outage, run `galera-ctl maintenance on --reason TEXT` and try again. While BOSH \
             then waits in post-start, run `galera-ctl maintenance off --force` and follow `galera-ctl status`"
        }
        LeaveRefused::OnlyArbitratorRemains => {
            "Stop the arbitrator with `bosh stop --no-converge`, try again, and then start the arbitrator"
        }
        LeaveRefused::SuccessorDiffers(_) => SuccessorDiffers::REMEDY,
        LeaveRefused::JoinerVoteNeeded(_) | LeaveRefused::PeerLeavesFirst(_) => {
            &format!("Fix that first ({}), and try again", errand_command("diagnose", instance))
        }
        LeaveRefused::PeersNotReady(_) => &format!(
            "Fix that first ({}). To continue without a member that is gone for good, run `galera-ctl maintenance on \
                 MEMBER --reason TEXT` with the name of the lost member, and try again",
            errand_command("diagnose", instance)
        ),
    };
    format!("{instance} cannot leave: {refusal}. {remedy}")
}
