//! Tests of the risk warnings, with a case on each side of every threshold.

use protocol::types::capacity::WriteRate;
use protocol::types::cluster_topology::Arbitrator;
use protocol::types::unsupported_tables::{TableCountWithExamples, UnsupportedTables};

use super::*;

#[test]
fn risk_warnings_start_at_their_thresholds() {
    let syncs = |yes| primary_of_three(2).with(|o| o.monitoring.capacity.flushes_log_at_commit = Some(yes));
    let free = |bytes| primary_of_three(2).with(|o| o.monitoring.host.ephemeral_free_bytes = Some(bytes));
    let clock = |now| primary_of_three(2).with(|o| o.monitoring.host.clock_unix_secs = Some(now));
    let wrote = |bytes, window_secs| {
        primary_of_three(2).with(|o| {
            (o.monitoring.capacity.gcache_bytes, o.monitoring.capacity.write_rate) =
                (Some(100), Some(WriteRate { bytes, window_secs }))
        })
    };
    let with_downtime = |absence, counted| {
        wrote(50, counted).with(|o| o.monitoring.journal_stats.longest_peer_absence_secs = Some(absence))
    };
    let throttled = |percent| primary_of_three(2).with(|o| o.monitoring.capacity.throttled_percent = percent);
    let swapped = |bytes| primary_of_three(2).with(|o| o.monitoring.host.swapped_bytes = Some(bytes));
    let crashed = |hour, day| {
        primary_of_three(2)
            .with(|o| (o.monitoring.crashes.last_hour_count, o.monitoring.journal_stats.crashes_last_day) = (hour, day))
    };
    let with_tables = |without_pk: u32, not_innodb: u32| {
        let tables = |count| TableCountWithExamples::from_names((0..count).rev().map(|n| format!("x/t{n}")).collect());
        let unreplicated = UnsupportedTables { without_pk: tables(without_pk), not_innodb: tables(not_innodb) };
        primary_of_three(2).with(|o| o.monitoring.unsupported_tables = Some(unreplicated))
    };
    let rows = [
        (syncs(true), None),
        (syncs(false), Some("UnsafeSetting: innodb_flush_log_at_trx_commit or sync_binlog is not 1 on mysql/2.")),
        (free(512 << 20), None),
        (free((512 << 20) - 1), Some("DiskNearlyFull: less than 512 MiB free for logs or temporary files")),
        (
            primary_of_three(2).with(|o| o.out_of_rotation = true),
            Some("Maintenance: taken out of service for clients: mysql/2."),
        ),
        (clock(1029), None),
        (clock(1030), Some("ClockSkew: the clock of mysql/2 is about 30 s ahead of that of mysql/0.")),
        (clock(400), Some("ClockSkew: the clock of mysql/0 is about 10 min ahead of that of mysql/2.")),
        (wrote(100, 5), None),
        (wrote(300, 1800), Some("IstWindowShort: the gcache holds about 10 min of writes.")),
        (with_downtime(3600, 1800), None),
        (with_downtime(7200, 1499), None),
        (with_downtime(7200, 1500), Some("IstWindowShort: the gcache holds about 50 min of writes.")),
        (
            with_downtime(7200, 1800),
            Some("IstWindowShort: the gcache holds about 60 min of writes. A member was down for 2 h"),
        ),
        (throttled(9), None),
        (throttled(10), Some("MemberTooSlow: writes waited for the appliers of mysql/2 for 10%")),
        (swapped((256 << 20) - 1), None),
        (swapped(256 << 20), Some("MemoryLow: mariadbd is partly in swap: 256 MiB on mysql/2.")),
        (
            primary_of_three(2).with(|o| o.monitoring.journal_stats.oom_kills_last_day = 1),
            Some("MemoryLow: mysql/2: memory ran out"),
        ),
        (crashed(2, 2), None),
        (crashed(1, 3), Some("MemberCrashLoop: mysql/2: mariadbd crashed 3 times within the last 24 h.")),
        (crashed(3, 4), Some("MemberCrashLoop: mysql/2: mariadbd crashed 3 times within the last hour")),
        (with_tables(0, 0), None),
        (with_tables(5, 0), Some("UnsafeTables: tables with no primary key: x.t0, x.t1, x.t2 and 2 more.")),
        (with_tables(0, 1), Some("UnsafeTables: tables that are not InnoDB: x.t0.")),
    ];
    check_all_rows(rows, |(third, prefix)| {
        let diagnosis = diagnose(
            &cluster_of_size(3),
            &all_reachable([
                primary_of_three(0).with(|o| o.monitoring.host.clock_unix_secs = Some(1000)),
                primary_of_three(1),
                third,
            ]),
        );
        let messages: Vec<String> = diagnosis.warnings.iter().map(|w| format!("{}: {w}", w.code())).collect();
        assert_eq!(
            (diagnosis.code, messages.len()),
            (ClusterCode::Healthy, prefix.iter().len()),
            "{prefix:?}: {messages:?}"
        );
        assert!(messages.iter().zip(prefix).all(|(messages, prefix)| messages.starts_with(prefix)), "{messages:?}");
    });
    let alone = primary_member(0, 9, &[0])
        .with_configured_cluster_size(1)
        .with(|o| o.monitoring.unsupported_tables = with_tables(1, 1).monitoring.unsupported_tables);
    assert_eq!(
        diagnose(&cluster_of_size(1), &all_reachable([alone])).warnings,
        [ClusterWarning::SingleNode],
        "table warnings do not apply to a single member"
    );
}

// Covers: Q13
#[test]
fn even_size_warning_counts_members_and_arbitrators() {
    let rows = [(3, 0, None), (4, 0, Some(4)), (2, 1, None), (3, 1, Some(4)), (2, 2, Some(4)), (4, 1, None)];
    check_all_rows(rows, |(members, arbitrators, votes)| {
        let arbitrator = Arbitrator { name: "x/0".into(), id: "x".into(), az: None, address: "x".into() };
        let cluster = ClusterTopology { arbitrators: vec![arbitrator; arbitrators], ..cluster_of_size(members) };
        let peers: Vec<PeerStatus> = (0..members).map(unreachable_peer).collect();
        let warning =
            diagnose(&cluster, &peers).warnings.into_iter().find(|w| matches!(w, ClusterWarning::EvenSizedCluster(_)));
        assert_eq!(warning, votes.map(ClusterWarning::EvenSizedCluster), "{members} and {arbitrators}");
    });
}

#[test]
fn az_with_half_of_the_votes_raises_warning() {
    let rows = [
        ("abc", "", None, "one vote per AZ"),
        ("aba", "", Some((2, 3)), "majority in one AZ"),
        ("abca", "", Some((2, 4)), "exactly half in one AZ"),
        ("abcaba", "", Some((3, 6)), "three of six in one AZ"),
        ("abcab", "", None, "less than half"),
        ("ab", "c", None, "the arbitrator has a zone of its own"),
        ("ab", "a", Some((2, 3)), "the arbitrator shares an AZ with a member"),
        ("ab", "", None, "covered by EvenSizedCluster"),
        ("aaa", "", Some((3, 3)), "all members in one AZ"),
        ("aa", "", Some((2, 2)), "both members in one AZ"),
        ("aa", "b", Some((2, 3)), "only the arbitrator is in another AZ"),
    ];
    check_all_rows(rows, |(members, arbitrators, votes, description)| {
        let mut cluster = cluster_of_size(members.len() as u32);
        cluster.members.iter_mut().zip(members.chars()).for_each(|(m, zone)| m.az = Some(zone.into()));
        let in_zone =
            |az: char| Arbitrator { name: "x/0".into(), id: "x".into(), az: Some(az.into()), address: "x".into() };
        cluster.arbitrators = arbitrators.chars().map(in_zone).collect();
        let peers: Vec<PeerStatus> = cluster.members.iter().map(|m| unreachable_peer(m.index)).collect();
        let warning =
            diagnose(&cluster, &peers).warnings.into_iter().find(|w| matches!(w, ClusterWarning::QuorumInOneAz { .. }));
        assert_eq!(
            warning,
            votes.map(|(votes, total_votes)| ClusterWarning::QuorumInOneAz { zone: "a".into(), votes, total_votes }),
            "{description}"
        );
    });
}
