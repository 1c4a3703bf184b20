//! Tests of recovery targets: the choice of the backup, and the transactions that are applied to it.

use galera::transaction_id::TransactionId;
use proptest::prelude::*;

use super::*;
use crate::binlog::TransactionCounter;
use crate::binlog::archived_transaction::ArchivedTransaction;
use crate::rules::recovery_target::RecoveryTarget::{self, Backup, BeforeTransaction, EndOfLogs, Time, Transaction};
use crate::rules::recovery_target::TargetUnreachable::{
    self, ArchiveGap, BeforeBackup, BeyondArchive, DivergedChain, NoSuchTransaction, NothingToSkip,
};
use crate::rules::recovery_target::{
    ArchiveEnd, RecoveryRequest, ReplayPlanner, TransactionsAroundId, backups_beyond, earliest_recovery_time,
    segment_spans, window_beyond_binlogs, window_that_reaches_further,
};

fn id(text: &str) -> TransactionId {
    text.parse().unwrap()
}

fn skipping(target: RecoveryTarget, ids: &str) -> RecoveryRequest {
    RecoveryRequest { target, skip: ids.split_whitespace().map(id).collect() }
}

/// Numbers the transactions of a segment that follows the commit `after`.
fn archived(after: u64, log: impl IntoIterator<Item = BinlogTransaction>) -> Vec<ArchivedTransaction> {
    let mut ids = TransactionCounter::new(commit_id(after));
    log.into_iter().map(|transaction| ArchivedTransaction::new(ids.next_id(&transaction), transaction)).collect()
}

/// Has the IDs 4, 5, 5.1, 5.2, 8 and 9.
fn log() -> Vec<BinlogTransaction> {
    vec![commit(4), commit(5), ddl(6), ddl(7), commit(8), commit(9)]
}

/// Plans a restore from a backup that ends with 5.1. Returns the IDs applied, then `|` and the first ID left out.
fn plan(request: &RecoveryRequest, log: Vec<BinlogTransaction>, has_gap: bool) -> Result<String, TargetUnreachable> {
    let backup = BackupManifest { chain_position: Some(chain_position(5, 1)), ..manifest(6) };
    let Some(point) = request.replay_start(&backup)? else { return Ok(String::new()) };
    let mut planner = ReplayPlanner::new(point, commit_id(3), request);
    let log = archived(3, log);
    log.iter().try_for_each(|transaction| planner.push_transaction(transaction).map(drop))?;
    let plan = planner.finish(&backup.name, has_gap)?;
    let mut words: Vec<String> =
        log.iter().filter(|item| plan.applies(item.id)).map(|item| item.id.to_string()).collect();
    assert_eq!(words.len() as u64, plan.applied);
    words.extend(plan.first_discarded.map(|first| format!("| {}", first.id)));
    Ok(words.join(" "))
}

#[test]
fn replay_stops_exactly_at_the_target_or_is_refused() {
    let late = |item: BinlogTransaction| BinlogTransaction { time: time(50), ..item };
    let in_backup = || Err(BeforeBackup(id("5.1"), time(6)));
    let end = || ArchiveEnd { backup: "6".into(), id: id("9"), time: time(9) };
    let rows = [
        (EndOfLogs, log(), false, Ok("5.2 8 9")),
        (EndOfLogs, log(), true, Err(ArchiveGap(end()))),
        (Backup, log(), false, Ok("")),
        (Transaction(id("5")), log(), false, in_backup()),
        (Transaction(id("5.1")), log(), false, Ok("| 5.2")),
        (Transaction(id("5.1")), vec![], true, Ok("")),
        (Transaction(id("5.3")), log(), false, Err(NoSuchTransaction(id("5.3")))),
        (Transaction(id("8")), log(), true, Ok("5.2 8 | 9")),
        (Transaction(id("9")), log(), false, Ok("5.2 8 9")),
        (Transaction(id("10")), log(), false, Err(BeyondArchive(end()))),
        (BeforeTransaction(id("5.1")), log(), false, in_backup()),
        (BeforeTransaction(id("5.2")), log(), false, Ok("| 5.2")),
        (BeforeTransaction(id("7")), log(), false, Err(NoSuchTransaction(id("7")))),
        (BeforeTransaction(id("8")), log(), false, Ok("5.2 | 8")),
        (Time(time(5)), log(), false, in_backup()),
        (Time(time(6)), log(), false, Ok("| 5.2")),
        (Time(time(8)), log(), false, Ok("5.2 8 | 9")),
        (Time(time(9)), log(), false, Ok("5.2 8 9")),
        (Time(Timestamp(9999)), log(), false, Ok("5.2 8 9")),
        (Time(time(9)), log(), true, Err(ArchiveGap(end()))),
        (Time(time(10)), log(), false, Err(BeyondArchive(end()))),
        (Time(time(6)), vec![], false, Ok("")),
        (Time(time(9)), vec![commit(5), ddl(6), late(commit(7)), commit(8)], false, Ok("| 7")),
        (EndOfLogs, vec![late(commit(5))], false, Err(DivergedChain)),
        (EndOfLogs, vec![commit(5), commit(6)], false, Err(DivergedChain)),
        (EndOfLogs, vec![commit(5), ddl(7)], false, Err(DivergedChain)),
    ];
    check_all_rows(rows, |(target, log, has_gap, expected)| {
        assert_eq!(plan(&target.into(), log, has_gap), expected.map(String::from), "{target:?}");
    });
}

#[test]
fn repeated_gtids_do_not_move_the_target() {
    let repeated = |n| BinlogTransaction { gtid: gtid(1), ..commit(n) };
    let log = vec![commit(5), ddl(6), repeated(7), commit(8), repeated(9)];
    assert_eq!(plan(&BeforeTransaction(id("9")).into(), log, false).unwrap(), "7 8 | 9");
}

#[test]
fn only_transactions_between_backup_and_target_can_be_skipped() {
    let rows = [
        (EndOfLogs, "8", Ok("5.2 9")),
        (EndOfLogs, "5.2 9", Ok("8")),
        (Transaction(id("8")), "8", Ok("5.2 | 9")),
        (EndOfLogs, "5.1", Err(NothingToSkip(id("5.1")))),
        (EndOfLogs, "7 8", Err(NothingToSkip(id("7")))),
        (BeforeTransaction(id("8")), "8", Err(NothingToSkip(id("8")))),
    ];
    check_all_rows(rows, |(target, skip, expected)| {
        assert_eq!(plan(&skipping(target, skip), log(), false), expected.map(String::from), "{target:?} {skip}");
    });
}

#[test]
fn id_selects_its_chain_and_is_refused_if_several_chains_have_it() {
    // The first chain spans 10 to 40. A restore or a forced bootstrap then started the second, which spans 2 to 15.
    let mut backups = stored_backups("10 20 25! 30 2");
    let newest = &mut backups[4].manifest;
    newest.sequence_number = 31;
    newest.epoch_id = None;
    newest.chain_position.as_mut().unwrap().chain = "second".into();
    let segments = [segment((10, 40)), BinlogSegment { chain: "second".into(), ..segment((2, 15)) }];
    let rows = [
        (BeforeTransaction(id("12")), "", Err("10 2")),
        (Transaction(id("14.1")), "", Err("10 2")),
        (EndOfLogs, "12", Err("10 2")),
        (Transaction(id("35")), "5", Err("10 2")),
        (Transaction(id("5")), "", Ok("2")),
        (Transaction(id("30")), "", Ok("30")),
        (BeforeTransaction(id("30")), "", Ok("20")),
        (Transaction(id("99")), "", Ok("2")),
        (EndOfLogs, "22", Ok("20")),
        (EndOfLogs, "", Ok("2")),
        (Time(time(1)), "", Ok("10")),
    ];
    check_all_rows(rows, |(target, skip, expected)| {
        let selected = skipping(target, skip).select_backup(&backups, &segments);
        let selected =
            selected.map(|stored| stored.unwrap().manifest.name.clone()).map_err(|error| error.backups.join(" "));
        assert_eq!(selected, expected.map(String::from).map_err(String::from), "{target:?} {skip}");
    });
}

#[test]
fn window_is_reported_if_the_binlogs_of_a_backup_end_before_it() {
    let in_second_chain = |range| BinlogSegment { chain: "second".into(), ..segment(range) };
    let rows = [
        ("chain", vec![segment((10, 25))], None, "one chain"),
        ("chain", vec![segment((10, 15))], Some(time(20)), "the newer backup is ahead of the archive"),
        ("chain", vec![segment((10, 15)), segment((20, 25))], Some(time(25)), "a segment is missing"),
        ("second", vec![segment((10, 20)), in_second_chain((20, 25))], Some(time(25)), "an RSU has started a chain"),
    ];
    check_all_rows(rows, |(chain, segments, expected, case)| {
        let mut backups = stored_backups("10 20");
        backups[1].manifest.chain_position.as_mut().unwrap().chain = chain.into();
        let end_beyond = |stored| window_beyond_binlogs(&backups, &segments, stored).map(|window| window.to);
        assert_eq!([&backups[0], &backups[1]].map(end_beyond), [expected, None], "{case}");
    });
}

#[test]
fn later_window_is_reported_unless_the_operator_chose_an_earlier_point() {
    // The newest backup is from after a restore, and does not count.
    let mut backups = stored_backups("10 20 30h");
    backups[2].manifest.chain_position.as_mut().unwrap().chain = "second".into();
    let segments = [segment((10, 15))];
    let rows =
        [(0, Backup, Some(time(20))), (0, EndOfLogs, Some(time(20))), (0, Time(time(12)), None), (1, Backup, None)];
    check_all_rows(rows, |(index, target, expected)| {
        let window = window_that_reaches_further(&backups, &segments, &backups[index], target);
        assert_eq!(window.map(|window| window.to), expected, "{index} {target:?}");
    });
}

#[test]
fn backups_of_later_chains_and_after_a_gap_are_beyond_the_binlogs() {
    let mut backups = stored_backups("5 10 20 30 40");
    backups[0].manifest.chain_position.as_mut().unwrap().chain = "earlier".into();
    backups[4].manifest.chain_position.as_mut().unwrap().chain = "later".into();
    check_all_rows([(None, "40"), (Some(19), "20 30 40"), (Some(20), "30 40")], |(gap_after, expected)| {
        let gap = gap_after.map(|n| ArchiveEnd { backup: "10".into(), id: commit_id(n).into(), time: time(n) });
        let beyond = backups_beyond(&backups, &backups[1], gap.as_ref()).map(|stored| &*stored.manifest.name);
        assert_eq!(beyond.collect::<Vec<_>>().join(" "), expected, "{gap_after:?}");
    });
}

#[test]
fn time_selects_the_newest_earlier_backup_that_is_not_corrupt() {
    let backups = stored_backups("1 3 5! 9");
    assert_eq!(RecoveryRequest::from(Time(time(7))).select_backup(&backups, &[]), Ok(backups.get(1)));
}

#[test]
fn time_before_all_backups_selects_the_oldest_with_a_binlog_position() {
    let mut backups = stored_backups("2 3 5");
    backups[0].manifest.chain_position = None;
    assert_eq!(RecoveryRequest::from(Time(time(1))).select_backup(&backups, &[]), Ok(backups.get(1)));
    assert_eq!(earliest_recovery_time(&backups), Some(time(3)));
}

#[test]
fn id_is_ambiguous_if_overlapping_segments_differ_around_it() {
    let statement = |text: &str| BinlogTransaction { summary: text.into(), ..ddl(6) };
    let fingerprint = |target, after, log| {
        let mut fingerprint = TransactionsAroundId::new(id(target));
        archived(after, log).iter().for_each(|transaction| fingerprint.push_transaction(transaction));
        fingerprint
    };
    let first = || vec![commit(4), commit(5), statement("DROP TABLE a"), commit(8), commit(9)];
    let extra_statement = || vec![statement("DROP TABLE b"), statement("DROP TABLE a"), commit(8)];
    let other_branch = BinlogTransaction { time: time(50), ..commit(8) };
    let rows = [
        ("5.1", vec![statement("drop table `shop`.`a`"), commit(8)], true),
        ("5.1", extra_statement(), false),
        ("8", extra_statement(), true),
        ("5.1", vec![statement("ALTER TABLE a"), commit(8)], false),
        ("5.1", vec![statement("DROP TABLE a"), other_branch.clone()], false),
        ("8", vec![other_branch], false),
    ];
    check_all_rows(rows, |(target, second, agree)| {
        assert_eq!(fingerprint(target, 3, first()) == fingerprint(target, 5, second), agree, "{target}");
    });
    let spanned = ["5", "5.1", "8", "8.1"].map(|text| segment_spans(&segment((5, 8)), id(text)));
    assert_eq!(spanned, [false, true, true, false]);
}

proptest! {
    /// Archivers may continue from the end of any stored segment, and expired segments are deleted before the replay.
    #[test]
    fn each_transaction_is_applied_once_with_concurrent_archivers(steps: Vec<(prop::sample::Index, u8)>, from in 0..200_u64) {
        let (mut ends, mut stored) = (vec![0], Vec::new());
        for (end, length) in steps {
            let (after, length) = (*end.get(&ends), 1 + u64::from(length));
            ends.push(after + length);
            stored.push(segment((after, after + length)));
        }
        stored.retain(|item| !is_segment_expired(&stored_backups(&from.to_string()), item));
        let point = chain_position(from, 0);
        let path = segments_to_replay(&point, &stored);
        let request = EndOfLogs.into();
        let mut planner = ReplayPlanner::new(&point, path.first().map_or(point.last_commit, |item| item.after), &request);
        let read = path.iter().flat_map(|item| archived(item.after.seqno, (item.after.seqno + 1..=item.last.seqno).map(commit)));
        let applied = read.filter(|transaction| planner.push_transaction(transaction).unwrap());
        prop_assert!(applied.map(|transaction| transaction.id.seqno).eq(from + 1..=*ends.iter().max().unwrap()));
    }
}

#[test]
fn trailing_ddl_in_a_backup_is_not_replayed() {
    let point = chain_position(5, 3);
    let request = EndOfLogs.into();
    let mut planner = ReplayPlanner::new(&point, commit_id(5), &request);
    let applied: Vec<_> =
        archived(5, [6, 7, 8, 9].map(ddl)).iter().map(|item| planner.push_transaction(item)).collect();
    assert_eq!(applied, [false, false, false, true].map(Ok));
}

#[test]
fn plan_that_ends_with_ddl_has_the_last_seqno_and_the_time_of_the_ddl() {
    let (point, request) = (chain_position(5, 0), EndOfLogs.into());
    let mut planner = ReplayPlanner::new(&point, commit_id(5), &request);
    assert!(archived(5, [commit(6), ddl(7)]).iter().all(|item| planner.push_transaction(item) == Ok(true)));
    assert_eq!(planner.finish("5", false).unwrap().last_commit(), Some(BinlogCommitId { seqno: 6, time: time(7) }));
}
