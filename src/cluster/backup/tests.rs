mod histories;

use std::time::Duration;

use proptest::prelude::*;

use super::duty::{NobodyTakes, Timetable, due, is_read, ships, taker, verifier};
use super::going_back::{Consent, Discards, MayNotGoBack, begun_by, discards, may_go_back};
use super::kept::{Backup, Found, Kept, Verified, surplus};
use super::line::{Continuity, Point, Segment, end_of, path, unneeded};
use super::protection::{Backups, Brief, Failure, Shipping, Task};
use super::replay::{Sifting, Target, Unreached};
use crate::cluster::diagnosis::{WarningCode, diagnose};
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::situation::*;
use crate::cluster::standing::Unknown;
use crate::galera::binlog::{Gtid, Mark, Transaction};
use crate::galera::moment::Moment;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{ClusterStatus, LocalState};
use crate::rows::every;

/// In all these, a transaction's number is its GTID, its seqno and its second.
fn time(n: u64) -> Moment {
    Moment(n * 1000)
}

fn gtid(sequence: u64) -> Gtid {
    Gtid { domain: 0, server: 1, sequence }
}

fn mark(seqno: u64) -> Mark {
    Mark { seqno, time: time(seqno) }
}

fn commit(n: u64) -> Transaction {
    Transaction { gtid: gtid(n), time: time(n), seqno: Some(n), subject: String::new() }
}

fn ddl(n: u64) -> Transaction {
    Transaction { seqno: None, ..commit(n) }
}

fn point(n: u64, beyond: u64) -> Point {
    Point { line: "line".into(), mark: mark(n), beyond, gtid: gtid(n + beyond), time: time(n + beyond) }
}

pub(crate) fn segment((after, last): (u64, u64)) -> Segment {
    Segment { line: "line".into(), after: mark(after), last: mark(last), sealed: false }
}

pub(crate) fn backup(n: u64) -> Backup {
    Backup {
        name: n.to_string(),
        number: n,
        cluster: "galera".into(),
        taken_from: "mysql/2".into(),
        at: time(n),
        position: at(n),
        noted: n,
        incarnation: Some(Uuid::from_u128(1)),
        point: Some(point(n, 0)),
        server: "10.11.19-MariaDB".into(),
        tool: "1".into(),
        lower_case_table_names: 0,
        databases: vec!["shop".into()],
        sample: Vec::new(),
        recipients: Vec::new(),
        data_bytes: 100,
        stored_bytes: 10,
        sha256: String::new(),
    }
}

fn elsewhere() -> Position {
    Position::new(Uuid::from_u128(5), 1).unwrap()
}

/// `1 2* 3! 4h`: plain, proven, damaged, of another history.
pub(crate) fn kept(all: &str) -> Vec<Kept> {
    let one = |word: &str| {
        let backup = backup(word.trim_end_matches(['*', '!', 'h']).parse().unwrap());
        let proven = word.contains('*').then_some(Found::Proven { tables: 1, seconds: 1 });
        let found = proven.or(word.contains('!').then(|| Found::Damaged { why: "torn".into() }));
        let verified = found.map(|found| Verified { at: backup.at, on: "mysql/2".into(), found });
        let position = if word.contains('h') { elsewhere() } else { backup.position };
        Kept { backup: Backup { position, ..backup }, verified }
    };
    all.split_whitespace().map(one).collect()
}

#[test]
fn the_data_of_a_backup_stands_between_its_last_mark_and_its_position() {
    let rows = [
        (at(9), true, "where it was taken"),
        (at(7), true, "two values of a sequence were drawn after the last commit"),
        (at(6), false, "it lacks a commit"),
        (at(10), false, "it has more than it says"),
        (Position::new(Uuid::from_u128(5), 9).unwrap(), false, "another history"),
    ];
    let taken = Backup { noted: 7, ..backup(9) };
    every(rows, |(found, expected, why)| assert_eq!(taken.may_stand_at(found), expected, "{why}"));
}

fn synced(n: u32) -> Observation {
    says(n, |_| ())
}

fn says(n: u32, change: impl FnOnce(&mut Backups)) -> Observation {
    let mut said = Backups { proven_within: 100, shipped_within: 100, ..Backups::default() };
    change(&mut said);
    primary(n, 9, &[0, 1, 2]).with(|o| (o.host.backups, o.host.free_bytes) = (Some(said.into()), Some(1 << 40)))
}

fn with_third(third: Observation) -> Vec<MemberView> {
    [synced(0), synced(1), third].map(seen).into()
}

fn all(each: impl Fn(u32) -> Observation) -> Vec<MemberView> {
    (0..3).map(each).map(seen).collect()
}

#[test]
fn what_is_removed() {
    assert_eq!(
        [Task::Take, Task::Restore].map(|task| is_read(&with_third(says(2, |it| it.at_work = Some(task))))),
        [false, true]
    );
    let rows = [
        ("1 2 3", 2, 0, "1", "by count"),
        ("1 2 3", 1, 9, "1", "by age too"),
        ("1* 2 3", 1, 0, "2", "never the newest that is proven"),
        ("1* 2* 3", 1, 0, "1", "an older proof may go"),
        ("1 2! 3!", 1, 0, "", "damaged ones replace nothing"),
        ("1! 2", 1, 0, "1", "and go like others"),
        ("1 2* 3 4h* 5h*", 1, 0, "1 4", "an empty cluster pushes out no last backup of the real one"),
    ];
    every(rows, |(all, keep, seconds, gone, why)| {
        let all = kept(all);
        let found = surplus(&all, keep, Duration::from_secs(seconds), time(10));
        assert_eq!(found.iter().map(|it| &*it.backup.name).collect::<Vec<_>>().join(" "), gone, "{why}");
    });
}

#[test]
fn which_segments_follow_a_backup() {
    let forked = Segment { after: Mark { seqno: 7, time: time(70) }, ..segment((7, 12)) };
    let rows = [
        (vec![segment((7, 9)), segment((5, 7)), segment((1, 5))], vec![(5, 7), (7, 9)], "in their order"),
        (vec![segment((3, 7)), segment((7, 9))], vec![(3, 7), (7, 9)], "the backup lies within one"),
        (vec![segment((5, 8)), segment((5, 7)), segment((7, 9))], vec![(5, 7), (7, 9)], "two shipped at once"),
        (vec![segment((5, 7)), segment((8, 9))], vec![(5, 7)], "one is gone"),
        (vec![segment((5, 7)), forked], vec![(5, 7)], "the same seqno of another branch"),
        (vec![Segment { after: Mark { seqno: 5, time: time(1) }, ..segment((5, 7)) }], vec![], "at the backup too"),
        (vec![Segment { line: "other".into(), ..segment((5, 7)) }], vec![], "another line"),
        (vec![segment((5, 7)), segment((7, 7)), segment((7, 6))], vec![(5, 7)], "names that lead back"),
        ([(5, 7), (7, 6), (6, 9)].map(segment).into(), vec![(5, 7)], "are no bridge"),
    ];
    every(rows, |(stored, expected, why)| {
        let found: Vec<_> = path(&point(5, 0), &stored).iter().map(|it| (it.after.seqno, it.last.seqno)).collect();
        assert_eq!(found, expected, "{why}");
    });
    assert_eq!(end_of("line", &kept("5 9"), &[]), Some(mark(5)), "a later backup leaves no gap behind it");
    assert_eq!(end_of("line", &kept("5 9"), &[segment((5, 7))]), Some(mark(7)));
}

#[test]
fn which_segments_are_removed() {
    let rows = [
        (segment((3, 5)), true, "the oldest backup has all of it"),
        (segment((3, 6)), false, "that lacks its last commit"),
        (segment((6, 9)), false, "a restore may end between two backups"),
        (Segment { line: "other".into(), ..segment((9, 12)) }, true, "no backup of its line is left"),
    ];
    every(rows, |(segment, goes, why)| assert_eq!(unneeded(&kept("5 9"), &segment), goes, "{why}"));
}

#[test]
fn where_a_members_own_log_has_a_gap() {
    let rows = [
        (commit(7), true, true, "it goes on in the next file"),
        (commit(8), false, true, "a DDL failed"),
        (commit(8), true, false, "an SST, or a time without the log"),
        (Transaction { seqno: Some(5), ..commit(7) }, true, false, "applied again after a crash"),
    ];
    every(rows, |(next, first_of_file, admitted, why)| {
        let mut continuity = Continuity::default();
        assert!(continuity.before(&commit(5), true).or(continuity.before(&ddl(6), false)).is_none());
        assert_eq!(continuity.before(&next, first_of_file).is_none(), admitted, "{why}");
    });
}

#[test]
fn a_restore_ends_where_it_was_asked_to_or_is_refused() {
    let log = || vec![commit(4), commit(5), ddl(6), ddl(7), commit(8), commit(9)];
    let late = |it: Transaction| Transaction { time: time(50), ..it };
    let (in_backup, beyond) = (Unreached::InBackup(gtid(6), time(6)), Unreached::BeyondLogs(gtid(9), time(9)));
    let rows = [
        (Target::End, log(), false, Ok((3, 3))),
        (Target::End, log(), true, Err(Unreached::Gap(gtid(9), time(9)))),
        (Target::Backup, log(), false, Ok((0, 0))),
        (Target::Gtid(gtid(6)), log(), false, Ok((0, 0))),
        (Target::Gtid(gtid(8)), log(), true, Ok((3, 2))),
        (Target::Gtid(gtid(9)), log(), false, Ok((3, 3))),
        (Target::Gtid(gtid(10)), log(), false, Err(beyond.clone())),
        (Target::BeforeGtid(gtid(6)), log(), false, Err(in_backup.clone())),
        (Target::BeforeGtid(gtid(7)), log(), false, Ok((3, 0))),
        (Target::Time(time(5)), log(), false, Err(in_backup)),
        (Target::Time(time(6)), log(), false, Ok((3, 0))),
        (Target::Time(time(8)), log(), false, Ok((3, 2))),
        (Target::Time(time(9)), log(), false, Err(beyond)),
        (Target::Time(time(9)), vec![commit(5), ddl(6), late(commit(7)), commit(8)], false, Ok((2, 0))),
        (Target::End, vec![late(commit(5))], false, Err(Unreached::OtherBranch)),
        (Target::End, vec![commit(5), commit(6)], false, Err(Unreached::OtherBranch)),
        (Target::End, vec![commit(5), ddl(7)], false, Err(Unreached::OtherBranch)),
    ];
    let backup = Backup { point: Some(point(5, 1)), ..backup(6) };
    every(rows, |(target, log, more, expected)| {
        let found = target.starts_at(&backup).and_then(|point| {
            let Some(point) = point else { return Ok((0, 0)) };
            let mut sifting = Sifting::new(point, mark(3), target);
            log.iter().try_for_each(|it| sifting.take(it).map(drop))?;
            sifting.end(more).map(|it| (it.skipped, it.applied))
        });
        assert_eq!(found, expected, "{target:?} {log:?}");
    });
    assert_eq!(Target::Time(time(7)).best_of(&kept("1 3 5! 9")).unwrap().backup.name, "3");
}

proptest! {
    /// Members go on from any end that was ever stored, and retention removes what it may.
    #[test]
    fn whoever_ships_each_transaction_is_applied_once(steps: Vec<(prop::sample::Index, u8)>, from in 0..200_u64) {
        let (mut ends, mut stored) = (vec![0], Vec::new());
        for (end, length) in steps {
            let (after, length) = (*end.get(&ends), 1 + u64::from(length));
            ends.push(after + length);
            stored.push(segment((after, after + length)));
        }
        stored.retain(|it| !unneeded(&kept(&from.to_string()), it));
        let point = point(from, 0);
        let path = path(&point, &stored);
        let mut sifting = Sifting::new(&point, path.first().map_or(point.mark, |it| it.after), Target::End);
        let read = path.iter().flat_map(|it| it.after.seqno + 1..=it.last.seqno);
        let applied = read.filter(|n| sifting.take(&commit(*n)).unwrap());
        prop_assert!(applied.eq(from + 1..=*ends.iter().max().unwrap()));
    }
}

#[test]
fn no_ddl_that_a_backup_ends_with_is_applied_again() {
    let point = point(5, 3);
    let mut sifting = Sifting::new(&point, mark(5), Target::End);
    assert_eq!([6, 7, 8, 9].map(|n| sifting.take(&ddl(n))), [false, false, false, true].map(Ok));
}

#[test]
fn who_takes_it() {
    let full = |n| synced(n).with(|o| o.host.tmp_fault = Some("/tmp: full".into()));
    let names = (0..3).map(|n| member(n).name).collect();
    let rows = [
        (all(synced), Ok("mysql/2"), "the last"),
        (with_third(synced(2).state(ClusterStatus::Primary, LocalState::Donor)), Ok("mysql/2"), "at its end"),
        (with_third(synced(2).with(|o| o.process.as_mut().unwrap().state_transfer = true)), Ok("mysql/1"), "an SST"),
        (with_third(full(2)), Ok("mysql/1"), "its disk is full"),
        (with_third(synced(2).with(|o| o.host.backups = None)), Ok("mysql/1"), "its job does not run"),
        (with_third(says(2, |it| it.resting = vec![Task::Take])), Ok("mysql/1"), "it has just failed"),
        (all(|n| says(n, |it| it.at_work = (n == 0).then_some(Task::Take))), Ok("mysql/0"), "another is at it"),
        (all(full), Err(NobodyTakes::NobodyWhole(names)), "all disks are full"),
        (all(|n| down(n, 9)), Err(NobodyTakes::NoPrimary), "nobody is primary"),
        (with_third(synced(2).with(|o| o.missing_tables = vec!["a/t".into()])), Ok("mysql/1"), "it lacks a table"),
        (with_third(says(2, |it| it.writer = true)), Ok("mysql/1"), "the last one is the writer"),
    ];
    every(rows, |(views, expected, why)| assert_eq!(taker(&views), expected, "{why}"));
}

#[test]
fn who_verifies_and_who_ships() {
    let short = |o: Observation| o.with(|o| o.host.free_bytes = Some(110));
    let shipper = || says(2, |it| it.shipping = Shipping::Ships);
    let rows = [
        (with_third(shipper()), "mysql/2", [false, false, true]),
        (with_third(short(synced(2))), "mysql/1", [true, true, true]),
        (with_third(short(says(2, |it| it.at_work = Some(Task::Verify)))), "mysql/2", [true, true, true]),
        (all(|n| short(synced(n))), "mysql/2", [true, true, true]),
        (
            with_third(shipper().state(ClusterStatus::NonPrimary, LocalState::Initialized)),
            "mysql/2",
            [true, true, false],
        ),
    ];
    every(rows, |(views, verifies, ship)| {
        assert_eq!((verifier(&views, 100), [0, 1, 2].map(|n| ships(&views, &member(n).name))), (Some(verifies), ship));
    });
}

#[test]
fn what_is_due() {
    use Task::{Take, Verify};
    let never = Timetable { now: time(9), take: None, verify: None, ship_logs: false, version: Some("10.11.20") };
    let (both, logs) =
        (Timetable { take: Some(time(5)), verify: Some(time(5)), ..never }, Timetable { ship_logs: true, ..never });
    let altered = says(2, |it| it.shipping = Shipping::Altered { backup: "4".into() });
    let beside = |first, last| [says(0, |it| it.shipping = first), last].map(seen).to_vec();
    let lacks = |n| says(n, |it| it.shipping = Shipping::Lacks { backup: "4".into() });
    let rows = [
        (never, "", all(synced), vec![], "nothing is asked for"),
        (both, "", all(synced), vec![Take], "the first"),
        (both, "4*", all(synced), vec![Take, Verify], "their time has come"),
        (both, "4* 5", all(synced), vec![Verify], "any member has taken it"),
        (both, "5* 6", all(synced), vec![], "and verified"),
        (both, "6!", all(synced), vec![Take], "a damaged one is replaced"),
        (both, "6! 7", all(synced), vec![Verify], "by one that is proven"),
        (both, "6! 7!", all(synced), vec![], "once"),
        (both, "600*", all(synced), vec![], "clocks are apart"),
        (both, "86409*", all(synced), vec![], "by a day at most"),
        (both, "90000*", all(synced), vec![Take, Verify], "one was days ahead"),
        (both, "6h*", all(synced), vec![Take], "after a restore"),
        (Timetable { version: Some("11.8.3"), ..both }, "6*", all(synced), vec![Take], "after an upgrade"),
        (both, "4", all(|n| down(n, 9)), vec![], "in an outage"),
        (both, "4", with_third(says(2, |it| it.resting = vec![Take, Verify])), vec![], "another member is to"),
        (logs, "", all(synced), vec![Take], "logs need one"),
        (logs, "4", all(lacks), vec![Take], "nobody can go on"),
        (logs, "4", beside(Shipping::StandsBy, lacks(2)), vec![], "somebody may"),
        (logs, "4", beside(Shipping::NoBackup, lacks(2)), vec![Take], "each has a directory of its own"),
        (logs, "4", beside(Shipping::Ships, altered), vec![Take], "RSU"),
        (logs, "4 5", all(lacks), vec![], "they have not seen the newest yet"),
    ];
    every(rows, |(table, stored, views, tasks, why)| {
        assert_eq!(due(&table, &kept(stored), &views, "mysql/2"), tasks, "{why}")
    });
}

#[test]
fn when_the_cluster_may_go_back() {
    use crate::cluster::observation::Phase;
    use MayNotGoBack::*;
    let (nothing, stop) = (Consent::default, || Consent { stop: true, ..Consent::default() });
    let without = |name: &str| Consent { accept_missing: vec![name.into()], ..stop() };
    let gone = |n| (0..3).map(|i| if i == n { silent(i) } else { seen(down(i, 9)) }).collect::<Vec<_>>();
    let rows = [
        (all(|n| down(n, 9)), nothing(), Ok(())),
        (all(synced), nothing(), Err(Serving((0..3).map(|n| member(n).name).collect()))),
        (all(synced), Consent { history: Some(H), ..stop() }, Ok(())),
        (all(synced), Consent { history: Some(Uuid::NIL), ..stop() }, Err(OldDecision(H))),
        (
            vec![seen(down(0, 9)), seen(down(1, 9)), seen(synced(2).phase(Phase::Serving).with(|o| o.wsrep = None))],
            nothing(),
            Err(Serving(vec!["mysql/2".into()])),
        ),
        (gone(2), stop(), Err(Missing(vec!["mysql/2".into()]))),
        (gone(2), without("mysql/2"), Ok(())),
        (with_third(down_of(4, 2, 9)), stop(), Err(TakenOut(vec!["mysql/3".into()]))),
        (with_third(down_of(4, 2, 9)), without("mysql/3"), Ok(())),
        (gone(0), without("mysql/0"), Err(Missing(vec!["mysql/0".into()]))),
        (with_third(synced(2).without_supervisor()), without("mysql/2"), Err(MayRun("mysql/2".into()))),
        (
            with_third(synced(2).with(|o| o.host.free_bytes = Some(110))),
            stop(),
            Err(NoRoom("mysql/2".into(), 110, 110)),
        ),
    ];
    every(rows, |(views, consent, expected)| assert_eq!(may_go_back(&views, "mysql/0", &consent, 100), expected));
    assert_eq!(super::going_back::serving(&with_third(down(2, 9))), ["mysql/0", "mysql/1"]);
    assert!(matches!(may_go_back(&all(|n| synced(n).maintained()), "mysql/0", &stop(), 0), Err(Maintenance(_))));
}

#[test]
fn what_a_restore_discards() {
    let rows = [
        (seen(down(0, 9)), None, Discards::Seqnos(6, 9)),
        (seen(down(0, 9)), Some(7), Discards::Seqnos(8, 9)),
        (seen(down(0, 7)), Some(7), Discards::Nothing),
        (seen(down(0, 9).remembers(remembering(&[(1, 0), (2, 3)]))), Some(7), Discards::Seqnos(4, 9)),
        (seen(down(0, 1).of_history(5)), None, Discards::All(elsewhere())),
        (seen(down(0, 9).unknown(Unknown::NoPosition)), None, Discards::Unknown),
        (seen(empty(0)), None, Discards::Nothing),
        (silent(0), None, Discards::Unknown),
    ];
    every(rows, |(view, replayed, expected)| assert_eq!(discards(&view, &backup(5), replayed), expected));
    let (past, next) = begun_by(&[empty(0), down(1, 8), down(2, 9)].map(seen), "mysql/0", ORDER, elsewhere());
    assert_eq!((past, next.gives_up), (down(1, 8).memory.lineage.clone(), vec![at(8), at(9)]));
    let forked = all(|n| down(n, 9).remembers(remembering(&[(1, 0), (2 + u128::from(n), 7)])));
    assert_eq!(begun_by(&forked, "mysql/1", ORDER, elsewhere()).0, lineage(&[(1, 0), (3, 7)]), "of branches, its own");
}

#[test]
fn what_is_warned_of() {
    use WarningCode::{BackupFailing, BackupOfUnknownData, LogShippingBehind, NoProvenBackup};
    let good = || Brief { name: "5".into(), position: at(5), seconds: 100, proven: true, has_point: true };
    let fine = || Backups {
        kept: vec![good()],
        proven_within: 100,
        shipped_within: 100,
        up_seconds: 101,
        ..Backups::default()
    };
    let failure = |task| Failure { task, at: time(5), why: "full".into() };
    let rows = [
        (fine(), vec![]),
        (Backups { kept: vec![Brief { proven: false, ..good() }], ..fine() }, vec![NoProvenBackup]),
        (Backups { kept: vec![Brief { seconds: 101, ..good() }], ..fine() }, vec![NoProvenBackup]),
        (
            Backups { kept: vec![Brief { position: elsewhere(), ..good() }], ..fine() },
            vec![BackupOfUnknownData, NoProvenBackup],
        ),
        (Backups { kept: vec![Brief { position: at(999), ..good() }], ..fine() }, vec![BackupOfUnknownData]),
        (Backups { failures: vec![failure(Task::Take)], ..fine() }, vec![BackupFailing]),
        (Backups { shipping: Shipping::StandsBy, shipped_seconds: Some(100), ..fine() }, vec![]),
        (Backups { shipping: Shipping::StandsBy, ..fine() }, vec![LogShippingBehind]),
    ];
    every(rows, |(said, codes)| {
        let found = diagnose(&cluster(3), &with_third(says(2, |it| *it = said.clone())));
        assert_eq!(found.warnings.iter().map(|it| it.code()).collect::<Vec<_>>(), codes, "{said:?}");
    });
    let rows =
        [(Task::Take, "5", true), (Task::Take, "6", false), (Task::Verify, "6 7!", true), (Task::Verify, "6*", false)];
    every(rows, |(task, stored, stands)| assert_eq!(failure(task).stands(&kept(stored)), stands, "{task:?} {stored}"));
    assert_eq!(["mysql/1", "mysql/2"].map(|me| Failure::of_newest(&kept("1* 2!"), me).is_some()), [false, true]);
}
