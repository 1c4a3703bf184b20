//! Tests that `galera-ctl status` fits a terminal of 24 rows.

use super::*;
use crate::status_page::summary::render_status_summary;

#[test]
fn status_with_full_advice_fits_one_screen() {
    let five = |o: Observation| reachable(o.with_configured_cluster_size(5));
    let serves = |n| cut_off_from(primary_member(n, 9, &[0, 1]), &[4]);
    let cut = |n| cut_off_from(non_primary_member(n, 9, 1), &[0, 1, 2, 3, 4]);
    let each = |build: &dyn Fn(u32) -> Observation| (0..5).map(build).map(five).collect::<Vec<_>>();
    let with_faults = |first| {
        vec![
            five(first),
            five(serves(1)),
            five(down_member(2, 9).with_state_uuid(5)),
            five(member_waiting_for_primary(3, 9, 1)),
            unreachable_peer(4),
        ]
    };
    let rows = [
        (each(&|n| primary_member(n, 9, &[0, 1, 2, 3, 4])), "healthy", "five healthy members"),
        (with_faults(serves(0)), "degraded", "three of five have a fault each"),
        (with_faults(serves(0).in_maintenance()), "maintenance", "three of five have a fault, in maintenance mode"),
        (each(&|n| down_member(n, 9 + u64::from(n))), "crashed", "five crashed at five positions"),
        (each(&|n| member_waiting_for_primary(n, 9, 5)), "wedged", "five are stuck at startup"),
        (each(&cut), "partitioned", "five are partitioned from each other"),
        (
            each(&|n| primary_member(n, 9, if n < 2 { &[0, 1] } else { &[2, 3, 4] })),
            "split",
            "split brain of two and three members",
        ),
        (
            each(&|n| if n < 3 { down_member(n, 9) } else { down_member(n, 7).with_state_uuid(5) }),
            "divergent",
            "five members with two state UUIDs",
        ),
        (
            vec![
                five(down_member(0, 9)),
                five(down_member(1, 8)),
                unreachable_peer(2),
                unreachable_peer(3),
                refusing_peer(4),
            ],
            "partial",
            "three of five are gone",
        ),
        (
            vec![reachable(down_member(0, 9)), reachable(down_member(1, 9)), unreachable_peer(2)],
            "readme",
            "all crashed, and one VM is gone",
        ),
    ];
    check_all_rows(rows, |(peers, name, description)| {
        let peers = golden::with_realistic_details(&peers);
        let diagnosis = diagnose(&cluster_of_size(u32::try_from(peers.len()).unwrap()), &peers);
        let screen = render_status_summary(&peers, &diagnosis, Some(24));
        golden::assert_matches_golden(&format!("status-{name}"), description, &screen);
        // The terminal wraps commands that are wider than 80 columns.
        assert!(screen.lines().map(|line| line.chars().count().div_ceil(80)).sum::<usize>() < 24, "{screen}");
        assert_eq!(screen.lines().find(is_too_wide), None);
        assert!(diagnosis.code == Healthy || screen.contains(&diagnosis.advice.render_lines().join("\n")), "{screen}");
        assert!(
            render_status_summary(&peers, &diagnosis, None).contains(&diagnosis.to_string()),
            "piped output is not truncated"
        );
    });
}
