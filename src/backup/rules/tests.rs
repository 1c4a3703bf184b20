//! Tests of the backup rules: retention, binlog chains, recovery targets, task assignment and restore checks.

mod abandoned_branch;
mod recovery_targets;
mod recovery_window;
mod state_uuids;

use std::time::Duration;

use diagnostics::diagnosis::diagnose;
use galera::position::Position;
use galera::table_test::check_all_rows;
use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, Gtid};
use galera::uuid::Uuid;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState};
use protocol::backup_status::member_status::{
    BackupSummary, BackupTask, BackupTaskFailure, BinlogArchiveState, FinishedBackupTask, MemberBackupStatus,
};
use protocol::fixtures::*;
use protocol::rules::restore::{RestoreConsent, check_restore, plan_restore_epoch};
use protocol::types::observation::{Observation, PeerStatus, SupervisorPhase};
use protocol::types::position_status::UnknownPositionReason;

use super::binlog_chain::{
    BinlogContinuityChecker, BinlogSegment, is_segment_expired, last_commit_in_chain, segments_to_replay,
};
use super::discarded_data::{DiscardedData, data_discarded_by_restore};
use super::retention::expired_backups;
use super::schedule::{DueTask, DueTaskInputs, due_tasks};
use super::task_assignment::{
    AssignedTaskProgress, NoBackupSourceReason, assigned_task_progress, is_restore_running, select_backup_source,
    select_verifier, should_archive_binlogs,
};
use crate::binlog::BinlogTransaction;
use crate::repository::manifest::{
    BackupChainPosition, BackupManifest, BackupTrigger, StoredBackup, VerificationRecord, VerificationResult,
};
use crate::rules::task_failures;

/// Returns the timestamp of transaction `n`. In these tests, `n` is also its GTID sequence number and its seqno.
fn time(n: u64) -> Timestamp {
    Timestamp(n * 1000)
}

fn gtid(sequence: u64) -> Gtid {
    Gtid { domain_id: 0, server_id: 1, sequence }
}

fn commit_id(seqno: u64) -> BinlogCommitId {
    BinlogCommitId { seqno, time: time(seqno) }
}

fn commit(n: u64) -> BinlogTransaction {
    BinlogTransaction { seqno: Some(n), ..BinlogTransaction::new(gtid(n), time(n)) }
}

fn ddl(n: u64) -> BinlogTransaction {
    BinlogTransaction { seqno: None, ..commit(n) }
}

fn chain_position(n: u64, transactions_after_commit: u64) -> BackupChainPosition {
    BackupChainPosition {
        chain: "chain".into(),
        last_commit: commit_id(n),
        transactions_after_commit,
        last_gtid: gtid(n + transactions_after_commit),
        time: time(n + transactions_after_commit),
    }
}

pub(crate) fn segment((after, last): (u64, u64)) -> BinlogSegment {
    BinlogSegment {
        chain: "chain".into(),
        after: commit_id(after),
        last: commit_id(last),
        encrypted: false,
        name_mac: "0".into(),
    }
}

pub(crate) fn manifest(n: u64) -> BackupManifest {
    BackupManifest {
        name: n.to_string(),
        sequence_number: n,
        cluster: "galera".into(),
        taken_from: "mysql/2".into(),
        finished_at: time(n),
        trigger: BackupTrigger::Schedule,
        position: position_at(n),
        min_innodb_seqno: n,
        epoch_id: Some(Uuid::from_u128(1)),
        chain_position: Some(chain_position(n, 0)),
        server_version: "10.11.19-MariaDB".into(),
        server_settings: Default::default(),
        databases: vec!["shop".into()],
        non_innodb_tables: Vec::new(),
        table_checksums: Vec::new(),
        recipients: Vec::new(),
        data_bytes: 100,
        stored_bytes: 10,
        sha256: String::new(),
    }
}

fn foreign_position() -> Position {
    Position::new(Uuid::from_u128(5), 1).unwrap()
}

/// Builds backups from a list such as `1 2* 3! 4h`: unverified, verified, corrupt, and with another state UUID.
pub(crate) fn stored_backups(all: &str) -> Vec<StoredBackup> {
    let parse_token = |token: &str| {
        let backup = manifest(token.trim_end_matches(['*', '!', 'h']).parse().unwrap());
        let passed = token.contains('*').then_some(VerificationResult::Passed {
            tables: 1,
            restore_secs: 1,
            broken_tables: Vec::new(),
        });
        let found = passed.or(token.contains('!').then(|| VerificationResult::Corrupt { reason: "torn".into() }));
        let verification = found.map(|result| VerificationRecord {
            sequence_number: backup.sequence_number,
            replay: None,
            verified_at: backup.finished_at,
            member: "mysql/2".into(),
            result,
        });
        let position = if token.contains('h') { foreign_position() } else { backup.position };
        StoredBackup { manifest: BackupManifest { position, ..backup }, verification }
    };
    all.split_whitespace().map(parse_token).collect()
}

#[test]
fn recovered_position_must_lie_between_last_commit_and_backup_position() {
    let rows = [
        (position_at(9), true, "exactly the backup position"),
        (position_at(7), true, "two sequence values were fetched after the last commit"),
        (position_at(6), false, "a commit is missing"),
        (position_at(10), false, "ahead of the manifest"),
        (Position::new(Uuid::from_u128(5), 9).unwrap(), false, "different state UUID"),
    ];
    let taken = BackupManifest { min_innodb_seqno: 7, ..manifest(9) };
    check_all_rows(rows, |(found, expected, case)| {
        assert_eq!(taken.accepts_recovered_position(found), expected, "{case}")
    });
}

fn synced(n: u32) -> Observation {
    with_backup_status(n, |_| ())
}

fn with_backup_status(n: u32, change: impl FnOnce(&mut MemberBackupStatus)) -> Observation {
    let mut status =
        MemberBackupStatus { verified_within_secs: 100, archived_within_secs: 100, ..MemberBackupStatus::default() };
    change(&mut status);
    primary_member(n, 9, &[0, 1, 2]).with(|observation| {
        (observation.monitoring.host.backup_status, observation.monitoring.host.free_bytes) =
            (Some(status.into()), Some(1 << 40))
    })
}

fn cluster_with_third(third: Observation) -> Vec<PeerStatus> {
    [synced(0), synced(1), third].map(reachable).into()
}

fn all_members(each: impl Fn(u32) -> Observation) -> Vec<PeerStatus> {
    (0..3).map(each).map(reachable).collect()
}

#[test]
fn retention_expires_only_replaceable_backups() {
    assert_eq!(
        [BackupTask::Take, BackupTask::Restore].map(|task| is_restore_running(&cluster_with_third(
            with_backup_status(2, |item| item.running_task = Some(task))
        ))),
        [false, true]
    );
    let rows = [
        ("1 2 3", 2, 0, "1", "by count"),
        ("1 2 3", 1, 8, "1", "by age too"),
        ("1 2 3", 1, 9, "", "the only backup that covers all of keep_for is kept"),
        ("1* 2 3", 1, 0, "2", "the newest verified backup is kept"),
        ("1* 2* 3", 1, 0, "1", "an older verified backup expires"),
        ("1 2! 3!", 1, 0, "", "corrupt backups do not replace a good one"),
        ("1! 2", 1, 0, "1", "corrupt backups expire like any other"),
        ("1 2* 3 4h* 5h*", 1, 0, "1 4", "backups of an empty cluster do not expire the last real ones"),
    ];
    check_all_rows(rows, |(all, keep, seconds, expired, case)| {
        let all = stored_backups(all);
        let found = expired_backups(&all, keep, Duration::from_secs(seconds), time(10));
        assert_eq!(found.iter().map(|item| &*item.manifest.name).collect::<Vec<_>>().join(" "), expired, "{case}");
    });
}

/// Returns backups of 200 bytes of data, each stored in 100.
fn sized_backups(description: &str) -> Vec<StoredBackup> {
    let mut backups = stored_backups(description);
    backups.iter_mut().for_each(|backup| (backup.manifest.data_bytes, backup.manifest.stored_bytes) = (200, 100));
    backups
}

#[test]
fn size_of_a_backup_is_estimated_from_the_previous_one() {
    let mut previous = sized_backups("1").remove(0);
    previous.manifest.stored_bytes = 20;
    let estimates = [100, 200, 400].map(|bytes| super::retention::estimate_stored_bytes(Some(&previous), bytes));
    assert_eq!(estimates, [11, 22, 132]);
}

#[test]
fn restore_duration_includes_the_replay_if_any_verification_measured_one() {
    use super::restore_duration::RestoreDuration;
    use crate::repository::manifest::{ReplayRecord, ReplayTiming};
    for (measured_secs, transactions, replay_secs) in [(20, 0, Some(0)), (20, 5000, Some(100)), (2, 5000, None)] {
        let mut backups = sized_backups("1* 2");
        let timing = Some(ReplayTiming { transactions: 1000, secs: measured_secs });
        backups[0].verification.as_mut().unwrap().replay =
            Some(ReplayRecord { sequence_number: 1, replayed_to: commit_id(1), failure: None, timing });
        let expected = RestoreDuration { unpack_secs: Some(1), replay_secs };
        assert_eq!(RestoreDuration::estimate(&backups, &backups[1], transactions), expected);
    }
}

#[test]
fn replay_follows_the_longest_gapless_segment_path() {
    let forked = BinlogSegment { after: BinlogCommitId { seqno: 7, time: time(70) }, ..segment((7, 12)) };
    let rows = [
        (vec![segment((7, 9)), segment((5, 7)), segment((1, 5))], vec![(5, 7), (7, 9)], "segments are sorted"),
        (vec![segment((3, 7)), segment((7, 9))], vec![(3, 7), (7, 9)], "the backup lies within a segment"),
        (
            vec![segment((5, 8)), segment((5, 7)), segment((7, 9))],
            vec![(5, 7), (7, 9)],
            "two members archived concurrently",
        ),
        (vec![segment((5, 7)), segment((8, 9))], vec![(5, 7)], "a segment is missing"),
        (vec![segment((5, 7)), forked], vec![(5, 7)], "same seqno on a diverged branch"),
        (
            vec![BinlogSegment { after: BinlogCommitId { seqno: 5, time: time(1) }, ..segment((5, 7)) }],
            vec![],
            "diverged at the backup position",
        ),
        (vec![BinlogSegment { chain: "other".into(), ..segment((5, 7)) }], vec![], "different chain"),
        (
            vec![segment((5, 7)), segment((7, 7)), segment((7, 6))],
            vec![(5, 7)],
            "segments that do not advance are ignored",
        ),
        ([(5, 7), (7, 6), (6, 9)].map(segment).into(), vec![(5, 7)], "a backward segment does not bridge a gap"),
    ];
    check_all_rows(rows, |(stored, expected, case)| {
        let found: Vec<_> = segments_to_replay(&chain_position(5, 0), &stored)
            .iter()
            .map(|item| (item.after.seqno, item.last.seqno))
            .collect();
        assert_eq!(found, expected, "{case}");
    });
    assert_eq!(
        last_commit_in_chain("chain", &stored_backups("5 9"), &[]),
        Some(commit_id(5)),
        "a later backup does not advance the chain end"
    );
    assert_eq!(last_commit_in_chain("chain", &stored_backups("5 9"), &[segment((5, 7))]), Some(commit_id(7)));
}

#[test]
fn segments_expire_when_no_backup_needs_them() {
    let rows = [
        (segment((3, 5)), true, "the oldest backup contains the whole segment"),
        (segment((3, 6)), false, "the oldest backup lacks the segment's last commit"),
        (segment((6, 9)), false, "a recovery target may lie between two backups"),
        (BinlogSegment { chain: "other".into(), ..segment((9, 12)) }, true, "no backup of the chain remains"),
    ];
    check_all_rows(rows, |(segment, expired, case)| {
        assert_eq!(is_segment_expired(&stored_backups("5 9"), &segment), expired, "{case}")
    });
}

#[test]
fn gaps_in_the_local_binlog_are_detected() {
    let rows = [
        (commit(7), true, true, "continues in the next file"),
        (commit(8), false, true, "a DDL failed"),
        (commit(8), true, false, "an SST, or a period without binary logging"),
        (BinlogTransaction { seqno: Some(5), ..commit(7) }, true, false, "applied again after a crash"),
    ];
    check_all_rows(rows, |(next, may_follow_loss, admitted, case)| {
        let mut continuity = BinlogContinuityChecker::default();
        assert!(continuity.check_next(&commit(5), true).or(continuity.check_next(&ddl(6), false)).is_none());
        assert_eq!(continuity.check_next(&next, may_follow_loss).is_none(), admitted, "{case}");
    });
}

#[test]
fn backup_source_is_the_last_healthy_idle_member() {
    let full =
        |n| synced(n).with(|observation| observation.monitoring.host.tmpdir_write_error = Some("/tmp: full".into()));
    let names = (0..3).map(|n| member(n).name).collect();
    let rows = [
        (all_members(synced), Ok("mysql/2"), "all are healthy"),
        (
            cluster_with_third(synced(2).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor)),
            Ok("mysql/2"),
            "desynced at the end of a backup",
        ),
        (
            cluster_with_third(
                synced(2).with(|observation| observation.process.as_mut().unwrap().has_sst_script = true),
            ),
            Ok("mysql/1"),
            "the last member is an SST donor",
        ),
        (cluster_with_third(full(2)), Ok("mysql/1"), "the last member's disk is full"),
        (
            cluster_with_third(synced(2).with(|observation| observation.monitoring.host.backup_status = None)),
            Ok("mysql/1"),
            "the last member does not run the backup job",
        ),
        (
            cluster_with_third(with_backup_status(2, |item| item.tasks_in_backoff = vec![BackupTask::Take])),
            Ok("mysql/1"),
            "the last member is backing off after a failure",
        ),
        (
            all_members(|n| with_backup_status(n, |item| item.running_task = (n == 0).then_some(BackupTask::Take))),
            Ok("mysql/0"),
            "another member is already taking a backup",
        ),
        (all_members(full), Err(NoBackupSourceReason::NoHealthyMember(names)), "all disks are full"),
        (all_members(|n| down_member(n, 9)), Err(NoBackupSourceReason::NoPrimary), "no primary component"),
        (
            cluster_with_third(synced(2).with(|observation| observation.missing_tables = vec!["a/t".into()])),
            Ok("mysql/1"),
            "the last member lacks a table",
        ),
        (
            cluster_with_third(synced(2).with(|o| o.writer = Some(protocol::fixtures::writer_status(2, Some(2))))),
            Ok("mysql/1"),
            "the last member is the writer",
        ),
    ];
    check_all_rows(rows, |(peers, expected, case)| assert_eq!(select_backup_source(&peers), expected, "{case}"));
}

#[test]
fn differing_member_takes_no_backup_and_archives_only_until_a_better_one_does() {
    let rows = [
        ([false, false, true], [false, false, true], Ok("mysql/1"), [true, true, true]),
        ([false, false, true], [false, true, true], Ok("mysql/1"), [false, true, false]),
        ([true, true, true], [false, true, true], Err(NoBackupSourceReason::MembersDiffer), [false, false, true]),
    ];
    check_all_rows(rows, |(differs, is_archiving, source, archives)| {
        let peers = all_members(|n| {
            let state =
                if is_archiving[n as usize] { BinlogArchiveState::Archiving } else { BinlogArchiveState::Standby };
            let observation = with_backup_status(n, |status| status.archive_state = state.clone());
            if differs[n as usize] { observation.differing() } else { observation }
        });
        assert_eq!(select_backup_source(&peers), source);
        assert_eq!([0, 1, 2].map(|n| should_archive_binlogs(&peers, &member(n).name)), archives);
    });
}

#[test]
fn busy_member_leaves_backups_to_an_idle_one_only_in_a_shared_repository() {
    use BackupTask::{Restore, Take, Verify};
    let rows = [
        ([None, None, Some(Verify)], false, "mysql/1", "mysql/2"),
        ([None, Some(Restore), Some(Verify)], false, "mysql/0", "mysql/2"),
        ([None, Some(Take), None], false, "mysql/1", "mysql/2"),
        ([None, None, Some(Take)], false, "mysql/2", "mysql/2"),
        ([Some(Restore); 3], false, "mysql/2", "mysql/2"),
        ([None, None, Some(Verify)], true, "mysql/2", "mysql/2"),
    ];
    check_all_rows(rows, |(tasks, is_local, source, verifier)| {
        let peers = all_members(|n| {
            with_backup_status(n, |status| {
                status.running_task = tasks[n as usize];
                status.is_local_repository = is_local;
            })
        });
        assert_eq!(select_backup_source(&peers), Ok(source), "{tasks:?}");
        assert_eq!(select_verifier(&peers, 100), Some(verifier), "{tasks:?}");
    });
}

#[test]
fn errand_succeeds_only_after_the_assigned_member_has_run_the_task() {
    use AssignedTaskProgress::{Failed, NotRunning, Running, Succeeded, Unknown};
    let failure =
        BackupTaskFailure { task: BackupTask::Take, failed_at: time(5), reason: "full".into(), last_success: Some(5) };
    let idle = MemberBackupStatus::default();
    let running = |task| MemberBackupStatus { running_task: Some(task), ..idle.clone() };
    let (taking, verifying) = (running(BackupTask::Take), running(BackupTask::Verify));
    let failed = MemberBackupStatus { failures: vec![failure.clone()], ..idle.clone() };
    let finished = |task, n| Some(FinishedBackupTask { task, finished_at: time(n) });
    let after =
        |last_finished_task, status: &MemberBackupStatus| MemberBackupStatus { last_finished_task, ..status.clone() };
    let earlier = finished(BackupTask::Take, 1);
    let (unchanged, verified) = (after(earlier, &idle), after(finished(BackupTask::Verify, 5), &idle));
    let (taken, not_taken) =
        (after(finished(BackupTask::Take, 5), &idle), after(finished(BackupTask::Take, 5), &failed));
    let rows = [
        (Some(&unchanged), false, 10, NotRunning, "the backup is from an earlier run"),
        (Some(&verified), false, 10, NotRunning, "another task has finished"),
        (Some(&taken), false, 11, Succeeded, "the task ran between two polls"),
        (Some(&not_taken), false, 11, Failed(&failure), "the task failed between two polls"),
        (Some(&idle), false, 9, Unknown, "the errand may still start there"),
        (Some(&idle), false, 10, NotRunning, "the errand runs only on this instance"),
        (Some(&verifying), false, 10, NotRunning, "another task is running"),
        (Some(&failed), false, 1, Unknown, "the failure is from an earlier run"),
        (Some(&taking), false, 11, Running, "the task has started"),
        (Some(&taken), true, 1, Succeeded, "the task has ended"),
        (Some(&failed), true, 1, Failed(&failure), "the task was killed"),
        (None, true, 59, Unknown, "the status is late"),
        (None, true, 60, NotRunning, "the member is gone"),
        (Some(&idle), true, 60, NotRunning, "the member may have rebooted"),
    ];
    check_all_rows(rows, |(status, has_started, secs, expected, case)| {
        let progress =
            assigned_task_progress(BackupTask::Take, status, earlier, has_started, Duration::from_secs(secs));
        assert_eq!(progress, expected, "{case}");
    });
}

#[test]
fn verifier_needs_space_and_archiver_needs_quorum() {
    let short =
        |observation: Observation| observation.with(|observation| observation.monitoring.host.free_bytes = Some(110));
    let archiver = || with_backup_status(2, |item| item.archive_state = BinlogArchiveState::Archiving);
    let own_backup = |n: u32| BackupSummary {
        name: n.to_string(),
        position: position_at(5),
        age_secs: n.into(),
        verified: false,
        broken_tables: Vec::new(),
        has_chain_position: false,
        is_dated_in_future: false,
    };
    let rows = [
        (cluster_with_third(archiver()), "mysql/2", [false, false, true]),
        (cluster_with_third(short(synced(2))), "mysql/1", [true, true, true]),
        // Each member has one backup on its own disk, and that of mysql/0 is the newest.
        (all_members(|n| with_backup_status(n, |item| item.backups = vec![own_backup(n)])), "mysql/0", [true; 3]),
        (
            cluster_with_third(short(with_backup_status(2, |item| item.running_task = Some(BackupTask::Verify)))),
            "mysql/2",
            [true, true, true],
        ),
        (all_members(|n| short(synced(n))), "mysql/2", [true, true, true]),
        (
            cluster_with_third(
                archiver().with_wsrep_state(WsrepClusterStatus::NonPrimary, WsrepLocalState::Initialized),
            ),
            "mysql/2",
            [true, true, false],
        ),
    ];
    check_all_rows(rows, |(peers, verifier, archives)| {
        assert_eq!(
            (select_verifier(&peers, 100), [0, 1, 2].map(|n| should_archive_binlogs(&peers, &member(n).name))),
            (Some(verifier), archives)
        );
    });
}

#[test]
fn due_tasks_follow_schedule_and_chain_state() {
    use protocol::backup_status::member_status::BackupTask::{Take, Verify};
    let never = DueTaskInputs {
        now: time(9),
        last_backup_slot: None,
        last_verify_slot: None,
        archive_binlogs: false,
        is_window_broken: false,
        server_version: Some("10.11.20"),
        server_settings: None,
    };
    let (both, logs) = (
        DueTaskInputs { last_backup_slot: Some(time(5)), last_verify_slot: Some(time(5)), ..never },
        DueTaskInputs { archive_binlogs: true, ..never },
    );
    let altered =
        with_backup_status(2, |item| item.archive_state = BinlogArchiveState::LocalSchemaChange { backup: "4".into() });
    let beside = |first, last| [with_backup_status(0, |item| item.archive_state = first), last].map(reachable).to_vec();
    let lacks =
        |n| with_backup_status(n, |item| item.archive_state = BinlogArchiveState::BinlogGap { backup: "4".into() });
    let rows = [
        (never, "", all_members(synced), vec![], "no schedule"),
        (both, "", all_members(synced), vec![Take], "first backup"),
        (both, "4*", all_members(synced), vec![Take, Verify], "both tasks are due"),
        (both, "4* 5", all_members(synced), vec![Verify], "the scheduled backup exists"),
        (both, "5* 6", all_members(synced), vec![], "backup and verification are both done"),
        (both, "6!", all_members(synced), vec![Take], "a corrupt backup is replaced"),
        (both, "6! 7", all_members(synced), vec![Verify], "the replacement is verified"),
        (both, "6! 7!", all_members(synced), vec![], "a corrupt replacement is not replaced again"),
        (both, "309*", all_members(synced), vec![], "clock skew of five minutes is tolerated"),
        (both, "310*", all_members(synced), vec![Take, Verify], "a backup from the future does not count"),
        (both, "6h*", all_members(synced), vec![Take], "after a restore"),
        (
            DueTaskInputs { server_version: Some("11.8.3"), ..both },
            "6*",
            all_members(synced),
            vec![Take],
            "after an upgrade",
        ),
        (both, "4", all_members(|n| down_member(n, 9)), vec![], "in an outage"),
        (
            both,
            "4",
            cluster_with_third(with_backup_status(2, |item| item.tasks_in_backoff = vec![Take, Verify])),
            vec![],
            "another member is assigned",
        ),
        (logs, "", all_members(synced), vec![Take], "archiving needs a backup"),
        (logs, "4", all_members(lacks), vec![Take], "no member can continue the chain"),
        (logs, "4", beside(BinlogArchiveState::Standby, lacks(2)), vec![], "a standby member may continue the chain"),
        (
            logs,
            "4",
            beside(BinlogArchiveState::NoBackup, lacks(2)),
            vec![Take],
            "each member has its own backup directory",
        ),
        (logs, "4", beside(BinlogArchiveState::Archiving, altered), vec![Take], "rolling schema upgrade (RSU)"),
        (logs, "4 5", all_members(lacks), vec![], "members have not seen the newest backup yet"),
    ];
    check_all_rows(rows, |(schedule, stored, peers, tasks, case)| {
        let due = due_tasks(&schedule, &stored_backups(stored), &peers, "mysql/2");
        assert_eq!(due.into_iter().map(DueTask::task).collect::<Vec<_>>(), tasks, "{case}")
    });
}

#[test]
fn restore_is_refused_without_consent_members_or_space() {
    use protocol::rules::restore::RestoreRefused::*;
    let (nothing, stop) =
        (RestoreConsent::default, || RestoreConsent { stop_cluster: true, ..RestoreConsent::default() });
    let without = |name: &str| RestoreConsent { accept_missing: vec![name.into()], ..stop() };
    let gone =
        |n| (0..3).map(|i| if i == n { unreachable_peer(i) } else { reachable(down_member(i, 9)) }).collect::<Vec<_>>();
    let rows = [
        (all_members(|n| down_member(n, 9)), nothing(), Ok(())),
        (all_members(synced), nothing(), Err(ClusterServing((0..3).map(|n| member(n).name).collect()))),
        (
            vec![
                reachable(down_member(0, 9)),
                reachable(down_member(1, 9)),
                reachable(synced(2).with_phase(SupervisorPhase::Serving).with(|observation| observation.wsrep = None)),
            ],
            nothing(),
            Err(ClusterServing(vec!["mysql/2".into()])),
        ),
        (gone(2), stop(), Err(MembersUnreachable(vec!["mysql/2".into()]))),
        (gone(2), without("mysql/2"), Ok(())),
        (cluster_with_third(down_member_in_cluster(4, 2, 9)), stop(), Err(MembersRemoved(vec!["mysql/3".into()]))),
        (cluster_with_third(down_member_in_cluster(4, 2, 9)), without("mysql/3"), Ok(())),
        (gone(0), without("mysql/0"), Err(MembersUnreachable(vec!["mysql/0".into()]))),
        (
            cluster_with_third(synced(2).without_supervisor()),
            without("mysql/2"),
            Err(MemberMayBeRunning("mysql/2".into())),
        ),
        (
            cluster_with_third(synced(2).with(|observation| observation.monitoring.host.free_bytes = Some(110))),
            stop(),
            Err(InsufficientSpace("mysql/2".into(), 110, 110)),
        ),
    ];
    check_all_rows(rows, |(peers, consent, expected)| {
        assert_eq!(check_restore(&peers, "mysql/0", &consent, 100), expected)
    });
    assert_eq!(
        protocol::rules::restore::primary_member_names(&cluster_with_third(down_member(2, 9))),
        ["mysql/0", "mysql/1"]
    );
    assert!(matches!(
        check_restore(&all_members(|n| synced(n).in_maintenance()), "mysql/0", &stop(), 0),
        Err(Maintenance(_))
    ));
}

#[test]
fn one_discarded_transaction_is_described_in_the_singular() {
    assert_eq!(DiscardedData::SeqnoRange(9, 9).to_string(), "seqno 9: at most 1 transaction");
    assert_eq!(DiscardedData::SeqnoRange(8, 9).to_string(), "seqno 8 to 9: at most 2 transactions");
}

#[test]
fn restore_reports_the_data_it_discards() {
    let rows = [
        (reachable(down_member(0, 9)), None, DiscardedData::SeqnoRange(6, 9)),
        (reachable(down_member(0, 9)), Some(7), DiscardedData::SeqnoRange(8, 9)),
        (reachable(down_member(0, 7)), Some(7), DiscardedData::Nothing),
        (
            reachable(down_member(0, 9).with_member_state(state_with_epochs(&[(1, 0), (2, 3)]))),
            Some(7),
            DiscardedData::SeqnoRange(4, 9),
        ),
        (reachable(down_member(0, 1).with_state_uuid(5)), None, DiscardedData::All(foreign_position())),
        (
            reachable(down_member(0, 9).with_unknown_position(UnknownPositionReason::NoPosition)),
            None,
            DiscardedData::Unknown,
        ),
        (reachable(empty_member(0)), None, DiscardedData::Nothing),
        (unreachable_peer(0), None, DiscardedData::Unknown),
    ];
    check_all_rows(rows, |(peer, replayed, expected)| {
        assert_eq!(data_discarded_by_restore(&peer, &manifest(5), replayed.map(commit_id)), expected)
    });
    let (epochs, next) = plan_restore_epoch(
        &[empty_member(0), down_member(1, 8), down_member(2, 9)].map(reachable),
        "mysql/0",
        OPERATION_ID,
        foreign_position(),
        "5",
    );
    assert_eq!(
        (epochs, next.restore.unwrap().discarded_positions),
        (down_member(1, 8).member_state.epoch_history.clone(), vec![position_at(8), position_at(9)])
    );
    let forked =
        all_members(|n| down_member(n, 9).with_member_state(state_with_epochs(&[(1, 0), (2 + u128::from(n), 7)])));
    assert_eq!(
        plan_restore_epoch(&forked, "mysql/1", OPERATION_ID, foreign_position(), "5").0,
        epoch_history(&[(1, 0), (3, 7)]),
        "with diverged histories, the restoring member's own is used"
    );
}

#[test]
fn backup_status_raises_the_matching_warnings() {
    use diagnostics::diagnosis::WarningCode::BackupFailing;
    use diagnostics::diagnosis::WarningCode::BackupNeeded;
    use diagnostics::diagnosis::WarningCode::PossibleDataLoss;
    let good = || BackupSummary {
        name: "5".into(),
        position: position_at(5),
        age_secs: 100,
        verified: true,
        broken_tables: Vec::new(),
        has_chain_position: true,
        is_dated_in_future: false,
    };
    let fine = || MemberBackupStatus {
        backups: vec![good()],
        verified_within_secs: 100,
        archived_within_secs: 100,
        uptime_secs: 101,
        ..MemberBackupStatus::default()
    };
    let failure = |task| BackupTaskFailure { task, failed_at: time(5), reason: "full".into(), last_success: Some(5) };
    let rows = [
        (fine(), vec![]),
        (
            MemberBackupStatus { backups: vec![BackupSummary { verified: false, ..good() }], ..fine() },
            vec![BackupNeeded],
        ),
        (MemberBackupStatus { backups: vec![BackupSummary { age_secs: 101, ..good() }], ..fine() }, vec![BackupNeeded]),
        (
            MemberBackupStatus { backups: vec![BackupSummary { position: foreign_position(), ..good() }], ..fine() },
            vec![PossibleDataLoss, BackupNeeded],
        ),
        (
            MemberBackupStatus { backups: vec![BackupSummary { position: position_at(999), ..good() }], ..fine() },
            vec![PossibleDataLoss],
        ),
        (MemberBackupStatus { failures: vec![failure(BackupTask::Take)], ..fine() }, vec![BackupFailing]),
        (
            MemberBackupStatus { archive_state: BinlogArchiveState::Standby, archive_age_secs: Some(100), ..fine() },
            vec![],
        ),
        (MemberBackupStatus { archive_state: BinlogArchiveState::Standby, ..fine() }, vec![BackupFailing]),
    ];
    check_all_rows(rows, |(status, codes)| {
        let found =
            diagnose(&cluster_of_size(3), &cluster_with_third(with_backup_status(2, |item| *item = status.clone())));
        assert_eq!(found.warnings.iter().map(|item| item.code()).collect::<Vec<_>>(), codes, "{status:?}");
    });
    let rows = [
        (BackupTask::Take, "5", true),
        (BackupTask::Take, "6", false),
        (BackupTask::Verify, "6 7!", true),
        (BackupTask::Verify, "6*", false),
    ];
    check_all_rows(rows, |(task, stored, unresolved)| {
        assert_eq!(
            task_failures::is_unresolved(&failure(task), &stored_backups(stored)),
            unresolved,
            "{task:?} {stored}"
        )
    });
    assert_eq!(
        ["mysql/1", "mysql/2"].map(|local_name| task_failures::corrupt_newest_backup(
            &stored_backups("1* 2!"),
            local_name
        )
        .is_some()),
        [false, true]
    );
}
