//! Renders the plan that an operator reviews before confirming a cluster restore.

use std::fmt::{self, Display};

use protocol::backup_status::recovery_window::RecoveryWindow;
use protocol::format::format_bytes;
use protocol::rules::restore::{
    cluster_state_uuid, disk_bytes_for_restore, possibly_serving_members, removed_members_with_possible_commits,
    uncontrollable_members,
};
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::PeerStatus;
use serde_json::{Value, json};

use super::json::{recovery_window_to_json, transaction_to_json};
use super::{format_labeled_line, render_backup_details, render_target_transactions};
use crate::repository::manifest::{BackupManifest, StoredBackup};
use crate::rules::abandoned_branch::AbandonedBranch;
use crate::rules::discarded_data::data_discarded_by_restore;
use crate::rules::recovery_target::{RecoveryTarget, ReplayPlan};
use crate::rules::restore_duration::RestoreDuration;

/// Description of a pending restore: the backup, the data to be discarded, the disk space and the steps.
pub struct RestorePreview<'a> {
    pub cluster: &'a ClusterTopology,
    /// Name of the member that restores the backup and bootstraps the cluster.
    pub local_member: &'a str,
    pub backup: &'a StoredBackup,
    pub target: RecoveryTarget,
    pub replay: &'a ReplayPlan,
    pub duration: RestoreDuration,
    /// The recovery window that contains the backup.
    pub window: Option<&'a RecoveryWindow>,
    /// A recovery window with the backup's state UUID that ends later than this restore does.
    pub further_window: Option<&'a RecoveryWindow>,
    /// Whether the backup was selected automatically although there are backups with other state UUIDs.
    pub ignores_other_state_uuids: bool,
    pub non_innodb_warning: Option<String>,
    pub peers: &'a [PeerStatus],
}

impl Display for RestorePreview<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RestorePreview { cluster, local_member: local_name, backup, target, replay, window, peers, .. } = self;
        let mut lines = vec!["What is restored".to_owned(), format_labeled_line("Backup", &backup.manifest.name)];
        lines.extend(render_backup_details(backup));
        let logs = match replay.applied {
            0 => "none are applied".into(),
            1 => "1 transaction is applied".into(),
            applied => format!("{applied} transactions are applied"),
        };
        lines.push(format_labeled_line("Binlogs", &logs));
        lines.extend(self.non_innodb_warning.iter().map(|warning| format_labeled_line("WARNING", warning)));
        lines.extend(self.abandoned_branch().map(|branch| format_labeled_line("WARNING", &branch.to_string())));
        if self.ignores_other_state_uuids {
            let advice = format!(
                "this backup was selected automatically, and the repository also has backups with another state UUID. \
                 If the cluster was rebuilt or restored, your data may be in one of those. Run `{BACKUP_COMMAND} \
                 list`, and name the backup to restore."
            );
            lines.push(format_labeled_line("NOTE", &advice));
        }
        lines.push("\nRecovery target".into());
        lines.push(render_target_transactions(&backup.manifest, *target, replay));
        if let Some(window) = window {
            lines.push("\nRecovery window".into());
            lines.push(format_labeled_line("Window", &window.to_string()));
            lines.extend(window.breaks.iter().map(|reason| format_labeled_line("Broken", &reason.to_string())));
        }
        lines.extend(self.further_window.map(render_further_window_note));
        lines.push("\nWhat is discarded (each member quarantines its current data)".into());
        lines.extend(peers.iter().map(|peer| {
            format_labeled_line(
                &peer.member.name,
                &data_discarded_by_restore(peer, &backup.manifest, replay.last_commit()).to_string(),
            )
        }));
        for skipped in &replay.skipped {
            lines.push(format_labeled_line("Also", &format!("the skipped transaction {}", skipped.id)));
        }
        if !possibly_serving_members(peers).is_empty() {
            lines.push(format_labeled_line("Also", "everything that clients commit until the members are stopped"));
        }
        let needed = disk_bytes_for_restore(backup.manifest.data_bytes);
        lines.push(format!("\nDisk space (each member needs {}, plus what the binlogs add)", format_bytes(needed)));
        lines.extend(peers.iter().filter_map(|peer| {
            let free = peer.observation()?.monitoring.host.free_bytes?;
            let warning = if free > needed { "" } else { ": TOO LITTLE" };
            Some(format_labeled_line(&peer.member.name, &format!("{} free{warning}", format_bytes(free))))
        }));
        lines.extend([
            "\nWhat happens".into(),
            format_labeled_line(
                "Cluster",
                &format!("{} in {}, state UUID {}", cluster.name, cluster.deployment, cluster_state_uuid(peers)),
            ),
            format_labeled_line("First", &format!("{local_name} restores into a staging directory. {}", self.duration)),
            format_labeled_line(
                "Then",
                &format!(
                    "all members are stopped, and {local_name} bootstraps with a new state UUID. Clients cannot \
                     connect meanwhile."
                ),
            ),
            format_labeled_line("Last", "the other members join by SST while the cluster serves clients."),
        ]);
        f.write_str(&lines.join("\n"))
    }
}

impl RestorePreview<'_> {
    /// Returns the abandoned branch on which the restore ends, according to any member's epoch history.
    fn abandoned_branch(&self) -> Option<AbandonedBranch> {
        self.peers.iter().filter_map(PeerStatus::observation).find_map(|observation| {
            let epochs = &observation.member_state.epoch_history;
            AbandonedBranch::find(epochs, &self.backup.manifest, self.replay.last_commit())
        })
    }

    /// Returns the plan for `--json`. `options` are extra arguments for the confirm command.
    pub fn to_json(&self, options: &[String]) -> Value {
        let manifest = &self.backup.manifest;
        let member_to_json = |peer: &PeerStatus| {
            json!({
                "name": peer.member.name,
                "discarded": data_discarded_by_restore(peer, manifest, self.replay.last_commit()).to_string(),
                "free_bytes": peer.observation().and_then(|observation| observation.monitoring.host.free_bytes),
            })
        };
        json!({
            "cluster": self.cluster.name,
            "deployment": self.cluster.deployment,
            "backup": manifest.name,
            "backup_verified": self.backup.verified_restore_secs().is_some(),
            "non_innodb_tables": manifest.non_innodb_tables,
            "transactions_applied": self.replay.applied,
            "last_applied": self.replay.last_applied.as_ref().map(transaction_to_json),
            "first_left_out": self.replay.first_discarded.as_ref().map(transaction_to_json),
            "skipped": self.replay.skipped.iter().map(transaction_to_json).collect::<Vec<_>>(),
            "recovery_window": self.window.map(recovery_window_to_json),
            "backup_that_reaches_further": self.further_window.map(|window| &window.backup),
            "ignores_other_state_uuids": self.ignores_other_state_uuids,
            "may_end_on_abandoned_branch": self.abandoned_branch().is_some(),
            "members": self.peers.iter().map(member_to_json).collect::<Vec<_>>(),
            "disk_bytes_needed": disk_bytes_for_restore(manifest.data_bytes),
            "confirm_command": self.confirm_arguments(options).join(" "),
        })
    }

    /// Renders the command line that confirms and runs this restore. `options` are extra arguments to include.
    pub fn render_confirm_command(&self, options: &[String]) -> String {
        let command = self.confirm_arguments(options).join(" \\\n    ");
        format!("Nothing was changed. To restore, run as root on this VM:\n  {command}")
    }

    fn confirm_arguments(&self, options: &[String]) -> Vec<String> {
        let mut args = vec![format!("{BACKUP_COMMAND} restore {}", self.backup.manifest.name)];
        args.extend(match self.target {
            RecoveryTarget::Backup => self.backup.manifest.chain_position.as_ref().map(|_| "--no-binlogs".to_owned()),
            RecoveryTarget::EndOfLogs => Some("--to-end".to_owned()),
            RecoveryTarget::Time(time) => Some(format!("--to-time {}", time.to_string().replace(' ', "T"))),
            RecoveryTarget::Transaction(id) => Some(format!("--to-transaction {id}")),
            RecoveryTarget::BeforeTransaction(id) => Some(format!("--before-transaction {id}")),
        });
        args.extend(self.replay.skipped.iter().map(|skipped| format!("--skip-transaction {}", skipped.id)));
        args.extend_from_slice(options);
        let excluded = [uncontrollable_members(self.peers), removed_members_with_possible_commits(self.peers)].concat();
        args.extend(
            excluded.iter().filter(|name| *name != self.local_member).map(|name| format!("--accept-missing {name}")),
        );
        args.extend((!possibly_serving_members(self.peers).is_empty()).then(|| "--stop-the-cluster".to_owned()));
        args.push(format!("--confirm-data-loss {}", self.cluster.deployment));
        args
    }
}

/// Renders the note that the backup of `window` reaches a later point, with the arguments that select that point.
pub(crate) fn render_further_window_note(window: &RecoveryWindow) -> String {
    let RecoveryWindow { backup, to, .. } = window;
    let target = if window.has_binlogs { " --to-end" } else { "" };
    format_labeled_line(
        "NOTE",
        &format!("backup {backup} reaches further, to {to} UTC. To use it, specify `{backup}{target}`"),
    )
}

/// Returns the text recorded as the proof of the epoch that a restore starts.
pub fn restore_proof_text(backup: &BackupManifest, replay: &ReplayPlan) -> String {
    let mut text = format!("Restored: backup {} at {}", backup.name, backup.position);
    text.extend(replay.last_applied.as_ref().map(|last| format!(", and binlogs up to {last}")));
    text.extend(replay.skipped.iter().map(|skipped| format!(", without transaction {}", skipped.id)));
    text
}
