//! Renders the plan that an operator reviews before confirming a cluster restore.

use std::fmt::{self, Display};

use galera::timestamp::format_duration_ms;
use protocol::backup::manifest_and_retention::{BackupManifest, StoredBackup};
use protocol::backup::restore_rules::{
    cluster_state_uuid, data_discarded_by_restore, disk_bytes_for_restore, possibly_serving_members,
    removed_members_with_possible_commits, uncontrollable_members,
};
use protocol::format::format_bytes;
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::types::observation::PeerStatus;

use super::{format_gtid_and_time, format_labeled_line, format_restore_point, render_backup_details};
use crate::rules::recovery_target::{RecoveryTarget, ReplayPlan};

/// Description of a pending restore: the backup, the data to be discarded, the disk space and the steps.
pub struct RestorePreview<'a> {
    pub cluster: &'a str,
    /// Name of the member that restores the backup and bootstraps the cluster.
    pub local_member: &'a str,
    pub backup: &'a StoredBackup,
    pub replay: &'a ReplayPlan,
    pub peers: &'a [PeerStatus],
}

impl Display for RestorePreview<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let RestorePreview { cluster, local_member: local_name, backup, replay, peers } = self;
        let mut lines = vec!["What is restored".to_owned(), format_labeled_line("Backup", &backup.manifest.name)];
        lines.extend(render_backup_details(backup));
        let logs = replay
            .last_applied
            .as_ref()
            .map(|last| format!("{} transactions, up to {}", replay.applied, format_gtid_and_time(last)));
        lines.push(format_labeled_line("Binlogs", logs.as_deref().unwrap_or("none are applied")));
        lines.push("\nWhat is discarded (each member quarantines its current data)".into());
        lines.extend(
            replay
                .first_discarded
                .as_ref()
                .map(|next| format_labeled_line("First", &format!("{}: {}", format_gtid_and_time(next), next.summary))),
        );
        lines.extend(peers.iter().map(|peer| {
            format_labeled_line(
                &peer.member.name,
                &data_discarded_by_restore(peer, &backup.manifest, replay.last_seqno).to_string(),
            )
        }));
        if !possibly_serving_members(peers).is_empty() {
            lines.push(format_labeled_line("Also", "everything that clients commit until the members are stopped"));
        }
        let needed = disk_bytes_for_restore(backup.manifest.data_bytes);
        lines.push(format!("\nDisk space (each member needs {}, plus what the binlogs add)", format_bytes(needed)));
        lines.extend(peers.iter().filter_map(|peer| {
            let free = peer.observation()?.host.free_bytes?;
            let warning = if free > needed { "" } else { ": TOO LITTLE" };
            Some(format_labeled_line(&peer.member.name, &format!("{} free{warning}", format_bytes(free))))
        }));
        let time = backup.verified_restore_secs().map_or("The duration has not been measured.".into(), |seconds| {
            format!(
                "At verification, without binlogs, this took {}.",
                format_duration_ms(seconds.max(1).saturating_mul(1000))
            )
        });
        lines.extend([
            "\nWhat happens".into(),
            format_labeled_line("Cluster", &format!("{cluster}, state UUID {}", cluster_state_uuid(peers))),
            format_labeled_line("First", &format!("{local_name} restores into a staging directory. {time}")),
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
    /// Renders the command line that confirms and runs this restore. `options` are extra arguments to include.
    pub fn render_confirm_command(&self, target: RecoveryTarget, options: &[String]) -> String {
        let mut args = vec![format!("{BACKUP_COMMAND} restore {}", self.backup.manifest.name)];
        args.extend(match target {
            RecoveryTarget::Backup => None,
            RecoveryTarget::EndOfLogs => Some("--to-end".to_owned()),
            RecoveryTarget::Time(time) => Some(format!("--to-time {}", time.to_string().replace(' ', "T"))),
            RecoveryTarget::Gtid(gtid) => Some(format!("--to-gtid {gtid}")),
            RecoveryTarget::BeforeGtid(gtid) => Some(format!("--before-gtid {gtid}")),
        });
        args.extend_from_slice(options);
        let excluded = [uncontrollable_members(self.peers), removed_members_with_possible_commits(self.peers)].concat();
        args.extend(
            excluded.iter().filter(|name| *name != self.local_member).map(|name| format!("--accept-missing {name}")),
        );
        args.extend((!possibly_serving_members(self.peers).is_empty()).then(|| "--stop-the-cluster".to_owned()));
        args.push(format!("--confirm-data-loss {}", self.cluster));
        format!("Nothing was changed. To restore, run as root on this VM:\n  {}", args.join(" \\\n    "))
    }
}

/// Returns the text recorded as the proof of the epoch that a restore starts.
pub fn restore_proof_text(backup: &BackupManifest, replay: &ReplayPlan) -> String {
    format!("Restored: {}", format_restore_point(backup, replay))
}
