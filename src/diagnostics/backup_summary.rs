//! Describes the cluster's recovery window, for the status output and for confirmation prompts.

use galera::timestamp::format_duration_ms;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::backup_status::member_status::{BackupSummary, BackupTask, MemberBackupStatus};
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};
use protocol::format::{capitalize_sentence, format_names};
use protocol::shell_commands::BACKUP_COMMAND;
use protocol::types::observation::PeerStatus;

use crate::diagnosis::codes::ClusterCode::{self, BootstrapUnsafe, MembersUnreachable};

pub(crate) fn format_age(seconds: u64) -> String {
    format_duration_ms(seconds.max(1).saturating_mul(1000))
}

pub(crate) fn cluster_backup_status(peers: &[PeerStatus]) -> Option<ClusterBackupStatus<'_>> {
    ClusterBackupStatus::from_observations(peers.iter().filter_map(PeerStatus::observation))
}

/// Returns the members that may hold backups which `status` lacks. One listing covers a shared repository, but local
/// repositories need a listing from every member.
pub(crate) fn members_with_unknown_backups(peers: &[PeerStatus], status: &ClusterBackupStatus) -> Vec<String> {
    let has_listed = |member: &MemberBackupStatus| {
        !member.backups.is_empty() || member.failures.iter().all(|failure| failure.task != BackupTask::List)
    };
    if status.members.iter().any(|(_, member)| !member.is_local_repository && has_listed(member)) {
        return Vec::new();
    }
    let is_unknown = |peer: &&PeerStatus| match peer.observation().map(|observation| &observation.monitoring.host) {
        None => true,
        Some(host) => host.backup_status.as_deref().map_or(host.has_backup_job, |member| !has_listed(member)),
    };
    peers.iter().filter(is_unknown).map(|peer| peer.member.name.clone()).collect()
}

fn describe_backup(status: &ClusterBackupStatus, backup: &BackupSummary) -> String {
    let other = if status.has_foreign_state_uuid(backup) { ", different state UUID" } else { "" };
    format!("{} ({} old, seqno {}{other})", backup.name, format_age(backup.age_secs), backup.position.seqno())
}

fn explain_missing_status(peers: &[PeerStatus]) -> &'static str {
    if peers
        .iter()
        .filter_map(PeerStatus::observation)
        .any(|observation| observation.monitoring.host.is_backup_job_stopped())
    {
        "unknown: the backup job is stopped"
    } else if peers.iter().all(|peer| peer.observation().is_none()) {
        "unknown: no member is reachable"
    } else if peers.iter().any(|peer| peer.observation().is_none()) {
        "not configured (no reachable member runs the backup job)"
    } else {
        "not configured (no member runs the backup job)"
    }
}

fn describe_window(window: &RecoveryWindow) -> String {
    let gap = format!("; the window starts after a gap (earlier points: see `{BACKUP_COMMAND} list`)");
    format!("{window}; times in UTC{}", if window.starts_after_gap { gap.as_str() } else { "" })
}

/// Returns the backup line of the status screen.
pub(crate) fn render_backup_line(peers: &[PeerStatus]) -> String {
    let Some(status) = cluster_backup_status(peers) else { return explain_missing_status(peers).into() };
    let unknown = members_with_unknown_backups(peers, &status);
    let not_listed = (!unknown.is_empty()).then(|| format!("no backup list from {}", format_names(&unknown)));
    match (status.recovery_window(), not_listed) {
        (Some(window), None) => describe_window(window),
        (Some(window), Some(not_listed)) => format!("{}; {not_listed}", describe_window(window)),
        (None, Some(not_listed)) => format!("unknown: {not_listed}"),
        (None, None) => match status.best_restore_candidate() {
            None => "none taken yet".into(),
            Some((_, backup)) if status.has_foreign_state_uuid(backup) => {
                "no backup contains the cluster's current data".into()
            }
            Some((_, backup)) => {
                format!("last backup {} ago; no recovery window is known", format_age(backup.age_secs))
            }
        },
    }
}

/// Returns the option of `restore`, with a leading space, that takes `backup` to the end of `window`. Empty if no
/// binlogs can be applied.
fn recovery_target_option(window: &RecoveryWindow, backup: &BackupSummary) -> String {
    match window.breaks.first() {
        _ if !window.has_binlogs => String::new(),
        None | Some(WindowBreak::BinlogsWithoutBackup { .. } | WindowBreak::AbandonedBranch { .. }) => {
            " --to-end".into()
        }
        Some(WindowBreak::ReplayFailed { transaction, .. }) => format!(" --before-transaction {transaction}"),
        Some(WindowBreak::MissingSegment { after } | WindowBreak::UnreadableSegment { after, .. }) => {
            let has_usable_binlogs = after.seqno > backup.position.seqno();
            if has_usable_binlogs { format!(" --to-transaction {}", after.seqno) } else { " --no-binlogs".into() }
        }
    }
}

fn restore_hint(status: &ClusterBackupStatus) -> Option<String> {
    let (member, backup) = status.best_restore_candidate()?;
    Some(match status.recovery_window() {
        Some(window) => format!(
            "Restore a backup only if no member has usable data. Show the plan on {member}: `{BACKUP_COMMAND} restore \
             {}{}`",
            backup.name,
            recovery_target_option(window, backup)
        ),
        // The binlogs of a backup with another state UUID end with the mistake that made an operator restore.
        None => format!("Choose carefully before you restore. List the backups on {member}: `{BACKUP_COMMAND} list`"),
    })
}

/// Describes the recovery window and the backup that reaches furthest. Adds the restore command if `code` indicates
/// possible data loss. Returns `None` if no reachable member has the `backup` job.
fn render_backup_summary_and_restore_hint(peers: &[PeerStatus], code: ClusterCode) -> Option<String> {
    let Some(status) = cluster_backup_status(peers) else {
        let mut observations = peers.iter().filter_map(PeerStatus::observation);
        return observations
            .any(|observation| observation.monitoring.host.is_backup_job_stopped())
            .then(|| format!("{}. Run `monit start backup`.", explain_missing_status(peers)));
    };
    let mut sentences = vec![format!("{}.", render_backup_line(peers))];
    if let Some((_, backup)) = status.best_restore_candidate() {
        let backup = describe_backup(&status, backup);
        sentences.push(match status.recovery_window() {
            Some(_) => format!("The backup that reaches furthest is {backup}."),
            None => format!("The repository has {backup}."),
        });
    }
    if matches!(code, BootstrapUnsafe | MembersUnreachable) {
        sentences.extend(restore_hint(&status));
    }
    Some(sentences.join(" "))
}

/// Returns the backup summary followed by one line per recent backup, newest first.
pub fn render_backup_section(peers: &[PeerStatus], code: ClusterCode) -> Vec<String> {
    let summary = render_backup_summary_and_restore_hint(peers, code);
    let mut lines: Vec<String> = summary.iter().map(|summary| capitalize_sentence(summary)).collect();
    let Some(status) = cluster_backup_status(peers) else { return lines };
    let mut backups: Vec<&BackupSummary> = status.members.iter().flat_map(|(_, backup)| &backup.backups).collect();
    backups.sort_by(|a, b| b.name.cmp(&a.name));
    backups.dedup_by_key(|backup| &backup.name);
    lines.extend(backups.into_iter().map(|backup| {
        format!("- {}: {}", describe_backup(&status, backup), if backup.verified { "verified" } else { "not verified" })
    }));
    lines
}

/// Returns the backup summary shown to an operator who is about to abandon a member's data.
pub fn backup_summary_before_abandon(peers: &[PeerStatus]) -> String {
    match render_backup_summary_and_restore_hint(peers, BootstrapUnsafe) {
        Some(summary) => format!("Backups: {summary}"),
        None => "No backup is known: no reachable member runs the backup job.".into(),
    }
}
