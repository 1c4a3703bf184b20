//! Diagnoses an empty cluster that takes no clients, because it [may have to be restored](protocol::rules::lost_data).

use protocol::shell_commands::ACCEPT_DATA_COMMAND;
use protocol::types::lost_data::RestoreWait;

use super::advice::{AutomaticAction, OperatorAdvice, OperatorStep, ProhibitedAction};
use super::cluster_finding::ClusterFinding;
use super::cluster_snapshot::ClusterSnapshot;
use super::rule_match::ClusterRuleMatch;

/// Returns the most specific reason, if every member that could serve is waiting.
pub(super) fn find_restore_wait<'a>(snapshot: &ClusterSnapshot<'a>) -> Option<&'a RestoreWait> {
    let able = snapshot.primary_members().filter(|(_, wsrep)| wsrep.can_serve_clients());
    let reasons: Option<Vec<_>> = able.map(|(o, _)| o.monitoring.lost_data.restore_wait.as_ref()).collect();
    reasons?.into_iter().min()
}

pub(super) fn check_awaiting_restore(snapshot: &ClusterSnapshot) -> Option<ClusterRuleMatch> {
    let finding = ClusterFinding::AwaitingRestore(find_restore_wait(snapshot)?.clone());
    let is_restoring = snapshot.observations.iter().any(|o| o.supervisor.status().is_some_and(|s| s.fence.is_some()));
    (!is_restoring).then(|| ClusterRuleMatch::new(finding, snapshot.unhealthy_evidence()))
}

pub(super) fn advise(reason: &RestoreWait) -> OperatorAdvice {
    let run = |text, command| OperatorStep::Standard(text, Some(command));
    let first = match reason {
        RestoreWait::OtherData(_) => {
            run("if the disks were lost, restore the backup. To see the plan, run", "galera-ctl backup restore")
        }
        RestoreWait::UnidentifiedBackups => run(
            "if the disks were lost, add the old key to authentication.old_keys, deploy, and restore a backup. To see \
             what is wrong with the backups, run",
            "galera-ctl backup list",
        ),
        RestoreWait::StorageFails(_) | RestoreWait::NotListed => {
            run("make sure that the backup job runs on each member, and can list the storage", "galera-ctl backup list")
        }
    };
    let automatic_action = match reason {
        RestoreWait::NotListed => AutomaticAction::AwaitBackupListing,
        RestoreWait::StorageFails(_) => AutomaticAction::Standard(AWAIT_LISTING_ACTION),
        RestoreWait::OtherData(_) | RestoreWait::UnidentifiedBackups => {
            AutomaticAction::Standard("the cluster takes no clients until you restore a backup or accept it as it is")
        }
    };
    OperatorAdvice {
        automatic_action,
        blocked_by: None,
        steps: vec![first, run("or, if the cluster is meant to start empty, run", ACCEPT_DATA_COMMAND)],
        last_resort: None,
        prohibition: ProhibitedAction::Standard("Do not delete the backups: they may be the only copy of your data"),
    }
}

pub(super) const AWAIT_LISTING_ACTION: &str = "the cluster takes clients once the storage is known to have no backups";
