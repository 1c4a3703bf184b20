//! Tests of the backup warnings, the backup line of the status screen, and the restore advice.

use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, TransactionId};
use protocol::backup_status::member_status::{BackupSummary, BackupTask, BackupTaskFailure, MemberBackupStatus};
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};
use protocol::types::lost_data::RestoreWait;

use super::*;
use crate::backup_summary::{backup_summary_before_abandon, render_backup_line};

const BACKUP: &str = "20231114T215000Z-mysql-2";

fn time(time_of_day: &str) -> Timestamp {
    Timestamp::parse(&format!("2023-11-14 {time_of_day}")).unwrap()
}

/// Returns the status of a shared repository with one verified backup and the binlogs that follow it.
pub(super) fn healthy_backup_status() -> MemberBackupStatus {
    let backup = BackupSummary {
        name: BACKUP.into(),
        position: position_at(5),
        age_secs: 1400,
        is_dated_in_future: false,
        verified: true,
        broken_tables: Vec::new(),
        has_chain_position: true,
    };
    let window = RecoveryWindow {
        from: time("21:50:00"),
        to: time("22:13:18"),
        verified_to: Some(time("21:55:00")),
        backup: BACKUP.into(),
        state_uuid: backup.position.state_uuid(),
        has_binlogs: true,
        starts_after_gap: false,
        breaks: Vec::new(),
    };
    MemberBackupStatus {
        backups: vec![backup],
        recovery_window: Some(window),
        verified_within_secs: 86_400,
        ..MemberBackupStatus::default()
    }
}

/// Returns `member` with a running backup job, whose healthy status is then modified by `change`.
fn with_backup_job(member: Observation, change: impl FnOnce(&mut MemberBackupStatus)) -> PeerStatus {
    let mut status = healthy_backup_status();
    change(&mut status);
    reachable(
        member.with(|o| {
            (o.monitoring.host.has_backup_job, o.monitoring.host.backup_status) = (true, Some(Box::new(status)))
        }),
    )
}

fn with_stopped_backup_job(index: u32) -> PeerStatus {
    reachable(primary_of_three(index).with(|o| o.monitoring.host.has_backup_job = true))
}

fn all_members_report(change: impl Fn(&mut MemberBackupStatus)) -> Vec<PeerStatus> {
    (0..3).map(|index| with_backup_job(primary_of_three(index), &change)).collect()
}

fn remove_backups(status: &mut MemberBackupStatus) {
    (status.backups, status.recovery_window) = (Vec::new(), None);
}

fn window_of(status: &mut MemberBackupStatus) -> &mut RecoveryWindow {
    status.recovery_window.as_mut().unwrap()
}

fn failure(task: BackupTask) -> BackupTaskFailure {
    BackupTaskFailure { task, failed_at: time("22:00:00"), reason: "denied".into(), last_success: None }
}

fn missing_segment_after(seqno: u64) -> WindowBreak {
    WindowBreak::MissingSegment { after: BinlogCommitId { seqno, time: time("22:13:18") } }
}

#[test]
fn backup_problems_raise_their_warning_and_unknown_backups_are_not_denied() {
    use WarningCode::*;
    let empty_local = |index| {
        with_backup_job(primary_of_three(index), |status| {
            remove_backups(status);
            status.is_local_repository = true;
        })
    };
    let empty_shared = |index| with_backup_job(primary_of_three(index), remove_backups);
    let unlisted = |status: &mut MemberBackupStatus| {
        remove_backups(status);
        status.failures = vec![failure(BackupTask::List)];
    };
    let broken_then_unverified = |status: &mut MemberBackupStatus| {
        let newer = BackupSummary { name: "newer".into(), age_secs: 9, verified: false, ..status.backups[0].clone() };
        status.backups[0].broken_tables.push("t".into());
        status.backups.push(newer);
    };
    let window = "recoverable from 2023-11-14 21:50:00 to 2023-11-14 22:13:18, verified up to 2023-11-14 21:55:00";
    let after_gap = format!("{window}; times in UTC; the window starts after a gap (earlier points: see `galera-ctl");
    let rows = [
        (all_reachable([0, 1, 2].map(primary_of_three)), vec![], "not configured"),
        (all_members_report(|_| {}), vec![], window),
        (all_members_report(|s| window_of(s).starts_after_gap = true), vec![], &after_gap),
        (all_members_report(remove_backups), vec![BackupNeeded], "none taken yet"),
        (all_members_report(|s| window_of(s).breaks.push(missing_segment_after(8))), vec![BackupNeeded], window),
        (all_members_report(|s| s.backups[0].broken_tables.push("t".into())), vec![UnsafeTables], window),
        (all_members_report(broken_then_unverified), vec![UnsafeTables], window),
        (all_members_report(|s| s.failures.push(failure(BackupTask::Prune))), vec![BackupRepositoryFault], window),
        (all_members_report(|s| s.is_local_repository = true), vec![BackupRepositoryFault], window),
        (all_members_report(unlisted), vec![BackupFailing], "unknown: no backup list from mysql/0"),
        ([0, 1, 2].map(with_stopped_backup_job).to_vec(), vec![BackupFailing], "unknown: the backup job is stopped"),
        ([0, 1, 2].map(empty_local).to_vec(), vec![BackupNeeded, BackupRepositoryFault], "none taken yet"),
        (
            vec![empty_local(0), empty_local(1), unreachable_peer(2)],
            vec![BackupRepositoryFault],
            "unknown: no backup list from mysql/2",
        ),
        (
            vec![empty_local(0), empty_local(1), with_stopped_backup_job(2)],
            vec![BackupFailing, BackupRepositoryFault],
            "unknown: no backup list from mysql/2",
        ),
        (vec![empty_shared(0), empty_shared(1), unreachable_peer(2)], vec![BackupNeeded], "none taken yet"),
        ([0, 1, 2].map(|n| with_backup_job(down_member(n, 9), remove_backups)).to_vec(), vec![], "none taken yet"),
    ];
    check_all_rows(rows, |(peers, expected, line)| {
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_eq!(diagnosis.warnings.iter().map(ClusterWarning::code).collect::<Vec<_>>(), expected, "{line}");
        assert!(render_backup_line(&peers).starts_with(line), "{}", render_backup_line(&peers));
        status_screen::assert_fits_80x24(&diagnosis, &peers);
    });
}

#[test]
fn warning_lists_five_broken_tables_and_counts_the_rest() {
    check_all_rows([(5, ": t0, t1, t2, t3, t4. "), (7, ": t0, t1, t2, t3, t4 and 2 more. ")], |(count, expected)| {
        let tables = (0..count).map(|n| format!("t{n}")).collect();
        let warning = ClusterWarning::BackupHasBrokenTables { backup: BACKUP.into(), tables }.to_string();
        assert!(warning.contains(expected), "{warning}");
    });
}

#[test]
fn no_backup_failure_hides_another() {
    use BackupTask::*;
    let peers = all_members_report(|s| s.failures = [List, Authenticate, Take, Verify, Prune].map(failure).to_vec());
    let warnings = diagnose(&cluster_of_size(3), &peers).warnings;
    let rows = [
        (List, "BackupFailing"),
        (Take, "BackupFailing"),
        (Verify, "BackupFailing"),
        (Authenticate, "BackupRepositoryFault"),
        (Prune, "BackupRepositoryFault"),
    ];
    check_all_rows(rows, |(task, code)| {
        let reporting = warnings.iter().filter(|warning| warning.to_string().contains(&failure(task).to_string()));
        assert_eq!(reporting.map(|warning| warning.code().to_string()).collect::<Vec<_>>(), [code], "{task}");
    });
}

#[test]
fn restore_advice_names_the_backup_that_reaches_furthest_even_if_it_is_not_verified() {
    let peers = all_members_report(|status| {
        let newer = BackupSummary { name: "newer".into(), age_secs: 9, verified: false, ..status.backups[0].clone() };
        status.backups.push(newer);
        window_of(status).backup = "newer".into();
    });
    let advice = backup_summary_before_abandon(&peers);
    assert!(advice.contains("`galera-ctl backup restore newer --to-end`") && !advice.contains(BACKUP), "{advice}");
}

#[test]
fn restore_advice_stops_at_a_break() {
    let replay_failed = WindowBreak::ReplayFailed {
        transaction: TransactionId { seqno: 8, index: 2 },
        time: time("22:13:19"),
        reason: String::new(),
    };
    let rows = [
        (false, None, ""),
        (true, None, " --to-end"),
        (true, Some(WindowBreak::BinlogsWithoutBackup { chain: "other".into() }), " --to-end"),
        (true, Some(missing_segment_after(8)), " --to-transaction 8"),
        (true, Some(missing_segment_after(5)), " --no-binlogs"),
        (true, Some(replay_failed), " --before-transaction 8.2"),
    ];
    check_all_rows(rows, |(has_binlogs, window_break, target)| {
        let advice = backup_summary_before_abandon(&all_members_report(|status| {
            window_of(status).has_binlogs = has_binlogs;
            window_of(status).breaks.extend(window_break.clone());
        }));
        assert!(advice.ends_with(&format!("restore {BACKUP}{target}`")), "{advice}");
    });
}

#[test]
fn empty_cluster_that_awaits_a_restore_is_down_and_names_both_ways_out() {
    let waiting =
        |reason: &RestoreWait| {
            all_reachable([0, 1, 2].map(|index| {
                primary_of_three(index).with(|o| o.monitoring.lost_data.restore_wait = Some(reason.clone()))
            }))
        };
    let rows = [
        (RestoreWait::OtherData(BACKUP.into()), 12, BACKUP, "galera-ctl backup restore"),
        (RestoreWait::UnidentifiedBackups, 12, "fail authentication", "authentication.old_keys"),
        (RestoreWait::StorageFails("S3 returned 403".into()), 12, "S3 returned 403", "galera-ctl backup list"),
        (RestoreWait::NotListed, 11, "has not listed the storage", "galera-ctl backup list"),
    ];
    check_all_rows(rows, |(reason, exit_code, cause, step)| {
        let peers = waiting(&reason);
        let diagnosis = diagnose(&cluster_of_size(3), &peers);
        assert_eq!((diagnosis.code, diagnosis.class.exit_code()), (ClusterCode::NoWriter, exit_code));
        assert!(diagnosis.finding.to_string().contains(cause), "{diagnosis}");
        let steps = diagnosis.advice.first_steps_text();
        assert!(steps.contains(step) && steps.contains("galera-ctl accept-data"), "{steps}");
        assert_fits_terminal(&diagnosis, &peers);
    });
}

#[test]
fn recorded_losses_are_reported_even_while_the_backup_job_is_stopped() {
    let member = primary_of_three(0).with(|o| {
        o.monitoring.lost_data.record.ahead = Some(format!("backup {BACKUP}"));
        (o.monitoring.host.has_backup_job, o.monitoring.host.unarchived_purge_age_secs) = (true, Some(5));
    });
    let peers = [reachable(member), with_stopped_backup_job(1), with_stopped_backup_job(2)];
    let codes: Vec<_> = diagnose(&cluster_of_size(3), &peers).warnings.iter().map(ClusterWarning::code).collect();
    assert_eq!(codes, [WarningCode::PossibleDataLoss, WarningCode::BackupFailing, WarningCode::BackupNeeded]);
}

#[test]
fn acceptance_ends_the_warning_about_older_backups_only() {
    check_all_rows([(None, true), (Some(1000), false), (Some(2000), true)], |(accepted_secs_ago, warns)| {
        let member = primary_of_three(0).with(|o| {
            o.monitoring.host.clock_unix_secs = Some(9000);
            o.monitoring.lost_data.record.accepted_at = accepted_secs_ago.map(|secs| Timestamp((9000 - secs) * 1000));
        });
        let ahead = with_backup_job(member, |status| status.backups[0].position = position_at(50));
        let peers = [ahead, reachable(primary_of_three(1)), reachable(primary_of_three(2))];
        let warnings = diagnose(&cluster_of_size(3), &peers).warnings;
        assert_eq!(warnings.iter().any(|warning| warning.code() == WarningCode::PossibleDataLoss), warns);
    });
}
