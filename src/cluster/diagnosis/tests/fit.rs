//! What hurts at the next failure, each beside its healthy neighbour.

use super::*;
use crate::cluster::member::Arbitrator;
use crate::cluster::reserves::Written;
use crate::cluster::schema::{Odd, Schema, Tables};

#[test]
fn what_a_member_has_that_hurts_later() {
    let syncs = |yes| three(2).with(|o| o.reserves.syncs_commits = Some(yes));
    let free = |bytes| three(2).with(|o| o.host.ephemeral_free_bytes = Some(bytes));
    let clock = |now| three(2).with(|o| o.host.clock = Some(now));
    let wrote = |bytes, seconds| {
        three(2).with(|o| (o.reserves.gcache_bytes, o.reserves.written) = (Some(100), Some(Written { bytes, seconds })))
    };
    let away = |absence, counted| wrote(50, counted).with(|o| o.past.longest_absence = Some(absence));
    let swapped = |bytes| three(2).with(|o| o.host.swapped_bytes = Some(bytes));
    let died = |hour, day| three(2).with(|o| (o.deaths.last_hour, o.past.deaths) = (hour, day));
    let has = |without_pk: u32, not_innodb: u32| {
        let tables = |count| Tables::of((0..count).rev().map(|n| format!("x/t{n}")).collect());
        let odd = Odd { without_pk: tables(without_pk), not_innodb: tables(not_innodb) };
        three(2).with(|o| o.schema = Some(Schema { odd, ..Schema::default() }))
    };
    let rows = [
        (syncs(true), None),
        (syncs(false), Some("CommitsNotSynced: innodb_flush_log_at_trx_commit is not 1 at mysql/2.")),
        (free(512 << 20), None),
        (free((512 << 20) - 1), Some("EphemeralDiskNearlyFull: less than 512 MiB free for logs or temporary files")),
        (three(2).with(|o| o.out = true), Some("MemberOut: taken out of service for clients: mysql/2.")),
        (clock(1029), None),
        (clock(1030), Some("ClocksApart: the clock of mysql/2 is about 30 s ahead of that of mysql/0.")),
        (clock(400), Some("ClocksApart: the clock of mysql/0 is about 10 min ahead of that of mysql/2.")),
        (wrote(100, 5), None),
        (wrote(300, 1800), Some("IstWindowShort: the gcache holds the writes of about 10 min.")),
        (away(3600, 1800), None),
        (away(7200, 1499), None),
        (away(7200, 1500), Some("IstWindowShort: the gcache holds the writes of about 50 min.")),
        (
            away(7200, 1800),
            Some("IstWindowShort: the gcache holds the writes of about 60 min. A member was away for 2 h"),
        ),
        (swapped((256 << 20) - 1), None),
        (swapped(256 << 20), Some("ServerInSwap: mariadbd is partly in swap: 256 MiB at mysql/2.")),
        (three(2).with(|o| o.past.oom_kills = 1), Some("OutOfMemory: mysql/2: memory ran out")),
        (died(2, 2), None),
        (died(1, 3), Some("DiesAgainAndAgain: mysql/2: mariadbd died 3 times within the last 24 h.")),
        (died(3, 4), Some("DiesAgainAndAgain: mysql/2: mariadbd died 3 times within 0 s")),
        (has(0, 0), None),
        (has(5, 0), Some("TablesWithoutPrimaryKey: no primary key: x.t0, x.t1, x.t2 and 2 more.")),
        (has(0, 1), Some("TablesNotInnoDb: not InnoDB: x.t0.")),
    ];
    every(rows, |(third, begins)| {
        let found = diagnose(&cluster(3), &all([three(0).with(|o| o.host.clock = Some(1000)), three(1), third]));
        let told: Vec<String> = found.warnings.iter().map(|w| format!("{}: {w}", w.code())).collect();
        assert_eq!((found.code, told.len()), (ClusterCode::Healthy, begins.iter().len()), "{begins:?}: {told:?}");
        assert!(told.iter().zip(begins).all(|(told, begins)| told.starts_with(begins)), "{told:?}");
    });
    let alone = Observation { schema: has(1, 1).schema, ..primary(0, 9, &[0]).of(1) };
    assert_eq!(diagnose(&cluster(1), &all([alone])).warnings, [Warning::SingleNode], "nothing is replicated");
}

#[test]
fn q13_members_and_arbitrators_are_even_together() {
    let rows = [(3, 0, None), (4, 0, Some(4)), (2, 1, None), (3, 1, Some(4)), (2, 2, Some(4)), (4, 1, None)];
    every(rows, |(members, arbitrators, votes)| {
        let one = Arbitrator { name: "x/0".into(), id: "x".into(), az: None, address: "x".into() };
        let cluster = Cluster { arbitrators: vec![one; arbitrators], ..cluster(members) };
        let views: Vec<MemberView> = (0..members).map(silent).collect();
        let found = diagnose(&cluster, &views).warnings.into_iter().find(|w| w.code() == WarningCode::EvenSizedCluster);
        assert_eq!(found, votes.map(Warning::EvenSized), "{members} and {arbitrators}");
    });
}

#[test]
fn a_zone_that_takes_the_quorum_with_it() {
    let rows = [
        ("abc", "", None, "one each"),
        ("aba", "", Some((2, 3)), "most"),
        ("abca", "", Some((2, 4)), "the other half is no quorum"),
        ("abcab", "", None, "less than half"),
        ("ab", "c", None, "the arbitrator has a zone of its own"),
        ("ab", "a", Some((2, 3)), "it has not"),
        ("ab", "", None, "EvenSizedCluster says it"),
        ("aaa", "", None, "MembersInOneAz says it"),
    ];
    every(rows, |(members, arbitrators, votes, why)| {
        let mut cluster = cluster(members.len() as u32);
        cluster.members.iter_mut().zip(members.chars()).for_each(|(m, zone)| m.az = Some(zone.into()));
        let placed =
            |az: char| Arbitrator { name: "x/0".into(), id: "x".into(), az: Some(az.into()), address: "x".into() };
        cluster.arbitrators = arbitrators.chars().map(placed).collect();
        let views: Vec<MemberView> = cluster.members.iter().map(|m| silent(m.index)).collect();
        let found = diagnose(&cluster, &views).warnings.into_iter().find(|w| w.code() == WarningCode::QuorumInOneAz);
        assert_eq!(found, votes.map(|(votes, of)| Warning::QuorumInZone { zone: "a".into(), votes, of }), "{why}");
    });
}
