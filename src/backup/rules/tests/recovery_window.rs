//! Tests of the recovery window, of the backups that it triggers, and of wrong clocks.

use galera::transaction_id::TransactionId;
use proptest::prelude::*;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::backup_status::recovery_window::{RecoveryWindow, WindowBreak};

use super::*;
use crate::repository::manifest::{ReplayFailure, ReplayRecord};
use crate::rules::coverage::BackupCoverage;
use crate::rules::recovery_target::{RecoveryRequest, RecoveryTarget, default_target};
use crate::rules::task_failures;

/// Builds segments from a list such as `1-3 3-5`. A leading `b` puts a segment into a second chain.
fn segments(all: &str) -> Vec<BinlogSegment> {
    let parse_token = |token: &str| {
        let (after, last) = token.trim_start_matches('b').split_once('-').unwrap();
        let chain = if token.starts_with('b') { "b" } else { "chain" };
        BinlogSegment { chain: chain.into(), ..segment((after.parse().unwrap(), last.parse().unwrap())) }
    };
    all.split_whitespace().map(parse_token).collect()
}

/// Builds backups like [`stored_backups`]. A leading `b` puts a backup into a second chain, `e` into a second chain and
/// epoch, and `n` into no chain. `1*>4` was replayed up to 4. After that, `T` means that transaction 5 failed, and `U`
/// that the segment 4-5 was unreadable. `@9` numbers the replay, which otherwise has the number of its backup.
fn backups(all: &str) -> Vec<StoredBackup> {
    let parse_token = |token: &str| {
        let (token, number) = token.split_once('@').unwrap_or((token, ""));
        let (backup, replay) = token.split_once('>').unwrap_or((token, ""));
        let mut stored = stored_backups(backup.trim_start_matches(['b', 'e', 'n'])).remove(0);
        let manifest = &mut stored.manifest;
        if backup.starts_with(['b', 'e']) {
            manifest.chain_position.as_mut().unwrap().chain = "b".into();
        }
        manifest.epoch_id = manifest.epoch_id.filter(|_| !backup.starts_with('e'));
        manifest.chain_position.take_if(|_| backup.starts_with('n'));
        if let Ok(to) = replay.trim_end_matches(['T', 'U']).parse::<u64>() {
            let reason = "why".to_owned();
            let failure = match replay.chars().last() {
                Some('T') => {
                    let id = TransactionId::from(commit_id(to + 1));
                    Some(ReplayFailure::Transaction { id, time: time(to + 1), reason })
                }
                Some('U') => Some(ReplayFailure::Segment { after: commit_id(to), last: commit_id(to + 1), reason }),
                _ => None,
            };
            let sequence_number = number.parse().unwrap_or(manifest.sequence_number);
            stored.verification.as_mut().unwrap().replay =
                Some(ReplayRecord { sequence_number, replayed_to: commit_id(to), failure, timing: None });
        }
        stored
    };
    all.split_whitespace().map(parse_token).collect()
}

fn window(stored: &str, archived: &str) -> Option<RecoveryWindow> {
    BackupCoverage::new(&backups(stored), &segments(archived)).window
}

/// Formats a window as `FROM..TO by BACKUP, verified SECONDS`, followed by the kinds of its breaks.
fn describe(window: &RecoveryWindow) -> String {
    let secs = |time: Timestamp| time.0 / 1000;
    let verified = window.verified_to.map(|time| format!(", verified {}", secs(time))).unwrap_or_default();
    let breaks = window.breaks.iter().map(|found| match found {
        WindowBreak::MissingSegment { .. } => ", missing",
        WindowBreak::UnreadableSegment { .. } => ", unreadable",
        WindowBreak::ReplayFailed { .. } => ", failed",
        WindowBreak::BinlogsWithoutBackup { .. } => ", no backup",
        WindowBreak::AbandonedBranch { .. } => ", abandoned",
    });
    format!("{}..{} by {}{verified}{}", secs(window.from), secs(window.to), window.backup, breaks.collect::<String>())
}

#[test]
fn window_is_the_newest_period_without_a_gap() {
    let all = "1-4 4-5 5-9";
    let rows = [
        ("", all, "", "no backup"),
        ("1!", all, "", "only a corrupt backup"),
        ("1", "", "1..1 by 1", "nothing is archived yet"),
        ("n1* n3* n5", "", "1..5 by 5, verified 3", "full backups only"),
        ("1 6", all, "1..9 by 6", "binlogs connect the backups"),
        ("1 6!", all, "1..9 by 1", "the newest backup is corrupt"),
        ("1h 6", all, "6..9 by 6", "the older backup is from before a restore"),
        ("1", "1-4 5-9", "1..4 by 1, missing", "a segment is missing"),
        ("1", "4-9", "1..1 by 1, missing", "the first segment is missing"),
        ("1", "1-4 1-5 5-9", "1..9 by 1", "two members archived concurrently"),
        ("1", "1-4 7-7", "1..4 by 1", "a segment that does not advance is ignored"),
        ("1 6", "1-4 5-9", "6..9 by 6", "a newer backup covers the present"),
        ("1 6!", "1-4 5-9", "1..4 by 1, missing", "the backup after the gap is corrupt"),
        ("1*>4 b6", "1-4 b6-9", "6..9 by 6", "a new chain is not covered by the verified backup"),
        ("1 n6", all, "1..9 by 1", "an older backup reaches further"),
        ("1 n6", "1-4", "1..6 by 6", "a backup without binlogs reaches further"),
        ("1 e6", "1-9 b6-7", "6..7 by 6", "a forced bootstrap discarded the higher seqnos"),
        ("1", "1-4 b6-9", "1..4 by 1, no backup", "the backup of the newest binlogs is deleted"),
        ("1 b6!", "1-4 b6-9", "1..4 by 1, no backup", "the backup of the newest binlogs is corrupt"),
        ("b6", "1-4 b6-9", "6..9 by 6", "old binlogs are not pruned yet"),
        ("1", "1-4 b2-4", "1..4 by 1", "the binlogs without a backup have no newer commit"),
        ("1*", all, "1..9 by 1, verified 1", "no binlogs were replayed"),
        ("1*>4 6*>9", all, "1..9 by 6, verified 4", "binlogs between the backups were not replayed"),
        ("1*>6 3 6*>9", all, "1..9 by 6, verified 9", "all binlogs were replayed"),
        ("1*>9", "1-4 5-9", "1..4 by 1, verified 4, missing", "a verified segment is missing"),
        ("1*>4T", all, "1..4 by 1, verified 4, failed", "a replay failed"),
        ("1*>4T", "1-4 5-9", "1..4 by 1, verified 4, missing", "the segment of the failed transaction is missing"),
        ("1 3*>4T", all, "1..4 by 3, verified 4, failed", "older backups need the failed transaction too"),
        ("1*>4T 3", all, "1..9 by 3, verified 4", "a newer backup may replay it"),
        ("1*>4T 6", all, "6..9 by 6", "a backup was taken after the failed transaction"),
        ("1*>9@7 3*>4T", all, "1..9 by 3, verified 9", "a later replay applied the transaction"),
        ("1*>4U 3", all, "1..4 by 3, verified 4, unreadable", "every backup needs the unreadable segment"),
        ("1*>4U 3*>9", all, "1..9 by 3, verified 9", "a later replay read the segment"),
        ("1*>4U@7 3*>9", all, "1..4 by 3, verified 4, unreadable", "an earlier replay read the segment"),
        ("1*>4U@7 3*>9@7", all, "1..4 by 3, verified 4, unreadable", "a concurrent replay read the segment"),
        ("1*>4U 6*>9", all, "6..9 by 6, verified 9", "a later replay did not need the segment"),
        ("1*>4U 5*>9", all, "5..9 by 5, verified 9", "a backup ends with the unreadable segment"),
        ("1*>4U", "1-4 4-9", "1..9 by 1, verified 4", "the unreadable segment was a duplicate, and is deleted"),
    ];
    check_all_rows(rows, |(stored, archived, expected, case)| {
        assert_eq!(window(stored, archived).as_ref().map(describe).unwrap_or_default(), expected, "{case}");
    });
}

#[test]
fn binlogs_of_another_branch_do_not_continue_a_backup_with_the_same_seqno() {
    let mut stored = backups("5");
    stored[0].manifest.chain_position.as_mut().unwrap().last_commit.time = time(50);
    assert_eq!(BackupCoverage::new(&stored, &segments("1-5 5-9")).reaches[0].last_binlog_commit(), None);
}

#[test]
fn gap_before_the_window_stays_visible_while_older_backups_exist() {
    let rows = [
        ("1 6", "1-4 4-9", false, "binlogs connect the backups"),
        ("1 6", "1-4", false, "the archiver has not reached the new backup yet"),
        ("n1 n6", "", false, "binlogs are not archived"),
        ("1h 6", "6-9", false, "the older backup is from before a restore"),
        ("6", "1-4 5-9", false, "the backup before the gap has expired"),
        ("1 6", "1-4 5-9", true, "a segment is missing"),
        ("1 6", "5-9", true, "a lifecycle rule deleted the oldest segments"),
        ("1*>4T 6", "1-9", true, "a replay failed"),
        ("1 b6", "1-4 b6-9", true, "the newer backup started a new chain"),
    ];
    check_all_rows(rows, |(stored, archived, expected, case)| {
        let window = window(stored, archived).unwrap();
        assert_eq!(window.starts_after_gap, expected, "{case}");
        assert_eq!(crate::output::render_recovery_window(&window, &[]).contains("after a gap"), expected, "{case}");
    });
}

#[test]
fn window_says_whether_it_has_binlogs_and_is_verified() {
    assert_eq!(
        window("1*>4", "1-9").unwrap().to_string(),
        "recoverable from 1970-01-01 00:00:01 to 1970-01-01 00:00:09, verified up to 1970-01-01 00:00:04"
    );
    assert_eq!(
        window("n1 n2", "").unwrap().to_string(),
        "recoverable from 1970-01-01 00:00:01 to 1970-01-01 00:00:02 (no archived binlogs), not verified"
    );
}

proptest! {
    #[test]
    fn reach_equals_the_end_of_the_segments_that_a_restore_replays(
        ranges in prop::collection::vec((0..12_u64, 1..4_u64), 0..12),
        start in 0..12_u64,
    ) {
        let archived: Vec<_> = ranges.into_iter().map(|(after, length)| segment((after, after + length))).collect();
        let stored = backups(&start.to_string());
        let replayed = segments_to_replay(&chain_position(start, 0), &archived).last().map(|item| item.last);
        prop_assert_eq!(BackupCoverage::new(&stored, &archived).reaches[0].last_binlog_commit(), replayed);
    }
}

#[test]
fn to_end_restores_the_backup_that_reaches_furthest() {
    let rows = [
        ("1* 6", "1-9", "6", "the newest backup needs the fewest binlogs"),
        ("1*>4 b6", "1-4 b6-9", "6", "the verified backup is in the previous chain"),
        ("1 b6", "1-9", "1", "the newest backup has no binlogs yet"),
    ];
    check_all_rows(rows, |(stored, archived, expected, case)| {
        let stored = backups(stored);
        let request = RecoveryRequest::from(RecoveryTarget::EndOfLogs);
        let selected = request.select_backup(&stored, &segments(archived)).unwrap();
        assert_eq!(selected.unwrap().manifest.name, expected, "{case}");
    });
}

#[test]
fn backup_from_before_a_revert_of_the_disks_is_not_preferred() {
    check_all_rows([("n9 n6", ""), ("1 b6", "1-9")], |(stored, archived)| {
        let mut stored = backups(stored);
        let newest = &mut stored[1].manifest;
        (newest.sequence_number, newest.finished_at) = (20, time(20));
        newest.chain_position.iter_mut().for_each(|point| point.time = time(20));
        assert_eq!(BackupCoverage::new(&stored, &segments(archived)).window.unwrap().backup, "6");
    });
}

#[test]
fn default_target_reaches_as_far_as_the_backup_allows() {
    let (end, backup_only) = (RecoveryTarget::EndOfLogs, RecoveryTarget::Backup);
    let rows = [
        ("1 6", "1-9", None, end, "an archive"),
        ("1 6", "1-9", Some("1"), end, "an older backup is named"),
        ("1 6", "1-2 4-9", Some("1"), end, "a gap is refused instead of being left out"),
        ("1", "", None, end, "nothing has been archived yet"),
        ("n1 6", "6-9", Some("1"), backup_only, "the named backup has no binlog position"),
        ("1 n6", "1-4", None, backup_only, "the archive ends before such a backup"),
    ];
    check_all_rows(rows, |(stored, archived, name, expected, case)| {
        assert_eq!(default_target(&backups(stored), &segments(archived), name), expected, "{case}");
    });
}

#[test]
fn verification_catches_up_on_binlogs_between_backups() {
    let all = "1-4 4-5 5-9";
    let rows = [
        ("1*>4", all, vec![], "the newest backup is verified anyway"),
        ("1*>4 6*>9", all, vec![(1, 6)], "binlogs archived after the last verification"),
        ("1*>6 6*>9", all, vec![], "they have been replayed"),
        ("1*>2 3 6*>9", all, vec![(1, 6), (3, 6)], "one replay passes the unverified backup"),
        ("1*>6 3 6*>9", all, vec![], "that replay has covered both"),
        ("3 5*>6 6*>9", all, vec![(3, 5)], "retention deleted the backup whose replay covered the oldest binlogs"),
        ("1*>2 6*>9", "1-4 5-9", vec![(1, 4)], "binlogs before a gap"),
        ("1*>2 b6*>9", "1-4 b6-9", vec![(1, 4)], "binlogs of the previous chain"),
        ("1*>4T 6*>9", all, vec![], "a failed replay is not repeated"),
        ("1h 6*>9", all, vec![], "binlogs from before a restore"),
        ("n1 n6*", "", vec![], "no binlogs"),
    ];
    check_all_rows(rows, |(stored, archived, expected, case)| {
        let stored = backups(stored);
        let coverage = BackupCoverage::new(&stored, &segments(archived));
        let pending = coverage.backups_with_unverified_binlogs().into_iter();
        let found = pending
            .map(|reach| (reach.backup.manifest.sequence_number, coverage.end_of_unverified_binlogs(reach).seqno));
        assert_eq!(found.collect::<Vec<_>>(), expected, "{case}");
    });
}

#[test]
fn break_triggers_one_backup_which_is_verified_at_once() {
    use BackupTrigger::{NoUsableBackup, Operator, Schedule, WindowBreak};
    use DueTask::{Take, Verify};
    let intact = DueTaskInputs {
        now: time(9),
        last_backup_slot: Some(time(1)),
        last_verify_slot: Some(time(1)),
        archive_binlogs: true,
        is_window_broken: false,
        server_version: None,
        server_settings: Some(&Default::default()),
    };
    let new_settings = [("old_mode".to_owned(), String::new())].into();
    let reconfigured = DueTaskInputs { server_settings: Some(&new_settings), ..intact };
    let broken = DueTaskInputs { is_window_broken: true, ..intact };
    let rows = [
        (broken, "2* 6*", Schedule, vec![Take(WindowBreak)], "the window breaks"),
        (broken, "2* 6*", NoUsableBackup, vec![Take(WindowBreak)], "it breaks after another automatic backup"),
        (broken, "2* 6*", WindowBreak, vec![], "the replacement breaks too"),
        (DueTaskInputs { now: time(90_000), ..broken }, "6*", WindowBreak, vec![Take(WindowBreak)], "a day later"),
        (
            DueTaskInputs { last_backup_slot: Some(time(7)), ..broken },
            "6*",
            WindowBreak,
            vec![Take(Schedule)],
            "scheduled",
        ),
        (reconfigured, "6*", Schedule, vec![Take(BackupTrigger::SettingsChange)], "a recorded setting changes"),
        (DueTaskInputs { archive_binlogs: false, ..reconfigured }, "6*", Schedule, vec![], "no binlogs are replayed"),
        (intact, "2* 6", WindowBreak, vec![Verify], "the replacement is verified"),
        (intact, "2* 6", NoUsableBackup, vec![Verify], "so is the backup after a local schema change"),
        (intact, "2* 6*", WindowBreak, vec![], "but only once"),
        (DueTaskInputs { last_verify_slot: None, ..intact }, "2* 6", WindowBreak, vec![], "verification is disabled"),
        (intact, "2* 6", Schedule, vec![], "a scheduled backup waits for the scheduled verification"),
        (intact, "2* 6", Operator, vec![], "so does a manual backup"),
        (intact, "2* 6!", Schedule, vec![Take(NoUsableBackup)], "a corrupt backup is replaced"),
    ];
    let with_trigger = |stored, trigger| {
        let mut stored = backups(stored);
        stored.last_mut().unwrap().manifest.trigger = trigger;
        stored
    };
    check_all_rows(rows, |(schedule, stored, trigger, expected, case)| {
        let due = due_tasks(&schedule, &with_trigger(stored, trigger), &all_members(synced), "mysql/2");
        assert_eq!(due, expected, "{case}");
    });
    let gap = all_members(|n| {
        with_backup_status(n, |item| item.archive_state = BinlogArchiveState::BinlogGap { backup: "6".into() })
    });
    assert_eq!(
        [Operator, NoUsableBackup].map(|trigger| due_tasks(&intact, &with_trigger("n6*", trigger), &gap, "mysql/2")),
        [vec![Take(NoUsableBackup)], vec![]],
        "a backup without a binlog position is replaced once"
    );
}

#[test]
fn failure_is_resolved_by_a_later_success_whatever_the_clocks_say() {
    let rows = [
        (BackupTask::Take, None, "5 6", true, "the repository has not been listed since the failure"),
        (BackupTask::Take, Some(6), "5 6", true, "no backup since"),
        (BackupTask::Take, Some(5), "5 6", false, "a backup since"),
        (BackupTask::Verify, Some(5), "5* 6", true, "no verification since"),
        (BackupTask::Verify, Some(5), "5* 6*>7T", true, "a replay has failed since"),
        (BackupTask::Verify, Some(5), "5* 6*>7", false, "a verification has passed since"),
    ];
    check_all_rows(rows, |(task, last_success, stored, expected, case)| {
        for failed_at in [time(0), time(1000)] {
            let failure = BackupTaskFailure { task, failed_at, reason: "full".into(), last_success };
            assert_eq!(task_failures::is_unresolved(&failure, &backups(stored)), expected, "{case}");
        }
    });
}

fn summary(name: &str, verified: bool, age_secs: u64) -> BackupSummary {
    BackupSummary {
        name: name.into(),
        position: position_at(5),
        age_secs,
        is_dated_in_future: age_secs == 0,
        verified,
        broken_tables: Vec::new(),
        has_chain_position: true,
    }
}

#[test]
fn wrong_clock_does_not_make_a_backup_look_recent() {
    let rows = [
        ([vec![("1", 500)], vec![("1", 20)]], Some(500), "one member's clock is slow"),
        ([vec![("1", 500)], vec![("1", 0)]], Some(500), "one member's clock is before the backup"),
        ([vec![("1", 500), ("2", 0)], vec![]], Some(500), "the newest backup is dated in the future"),
        ([vec![("1", 0)], vec![("1", 0)]], None, "the only backup is dated in the future"),
    ];
    check_all_rows(rows, |(reports, expected, case)| {
        let members = reports.map(|report| {
            with_backup_status(0, |item| {
                item.backups = report.iter().map(|(name, age)| summary(name, true, *age)).collect()
            })
        });
        let status = ClusterBackupStatus::from_observations(members.iter()).unwrap();
        assert_eq!(status.verified_backup_age_secs(), expected, "{case}");
    });
}

#[test]
fn cluster_suggests_the_backup_that_reaches_furthest() {
    let member = |n, archive_state, window| {
        let backups = vec![summary("1", true, 9), summary("6", false, 1)];
        with_backup_status(n, |item| {
            *item = MemberBackupStatus { backups, archive_state, recovery_window: window, ..item.clone() }
        })
    };
    let (archiving, standby) = (|| BinlogArchiveState::Archiving, || BinlogArchiveState::Standby);
    let rows = [
        (standby(), window("1* b6", "b6-9"), "6..9 by 6", "mysql/1", "the newer listing counts"),
        (archiving(), window("1* b6", "b6-7 b8-9"), "6..7 by 6, missing", "mysql/1", "the archiver's listing counts"),
        (archiving(), window("6h", "6-9"), "6..8 by 6", "mysql/0", "a window of other data does not count"),
    ];
    check_all_rows(rows, |(state, other, expected, reporter, case)| {
        let members = [member(0, standby(), window("1* b6", "b6-8")), member(1, state, other)];
        let status = ClusterBackupStatus::from_observations(members.iter()).unwrap();
        assert_eq!(status.recovery_window().map(describe).as_deref(), Some(expected), "{case}");
        let candidate = status.best_restore_candidate().map(|(member, backup)| (member, &*backup.name));
        assert_eq!(candidate, Some((reporter, "6")), "{case}");
    });
}

#[test]
fn window_of_a_backup_contains_that_backup() {
    // Each row has the backups, the segments, the chosen backup, and its window's start, end and verified end.
    let rows = [
        ("1 3 7*", "1-4 6-9", "1", Some((1, 4, None))),
        ("1 3 7*", "1-4 6-9", "3", Some((1, 4, None))),
        ("1 3 7*", "1-4 6-9", "7", Some((7, 9, Some(7)))),
        ("1 3", "1-2 2-9", "1", Some((1, 9, None))),
        ("1 e6h", "1-4 b6-9", "1", Some((1, 4, None))),
        ("n1 n3 n6h", "", "1", Some((1, 3, None))),
        ("1! 3", "1-9", "1", None),
    ];
    check_all_rows(rows, |(stored, archived, name, expected)| {
        let (stored, archived) = (backups(stored), segments(archived));
        let window = BackupCoverage::new(&stored, &archived).window_of(name, &archived);
        assert_eq!(
            window.map(|window| (window.from, window.to, window.verified_to)),
            expected.map(|(from, to, verified_to)| (time(from), time(to), verified_to.map(time)))
        );
    });
}
