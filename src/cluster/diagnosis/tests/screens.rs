//! `status` on a screen of 24 rows.

use super::*;
use crate::words::short::status;

#[test]
fn status_fits_a_screen_with_all_of_its_advice() {
    let five = |o: Observation| seen(o.of(5));
    let serves = |n| away(primary(n, 9, &[0, 1]), &[4]);
    let cut = |n| away(non_primary(n, 9, 1), &[0, 1, 2, 3, 4]);
    let each = |of: &dyn Fn(u32) -> Observation| (0..5).map(of).map(five).collect::<Vec<_>>();
    let ills =
        |first| vec![five(first), five(serves(1)), five(down(2, 9).of_history(5)), five(wedged(3, 9, 1)), silent(4)];
    let rows = [
        (each(&|n| primary(n, 9, &[0, 1, 2, 3, 4])), "healthy", "five are well"),
        (ills(serves(0)), "degraded", "three of five have a fault each"),
        (ills(serves(0).maintained()), "maintenance", "the same in maintenance"),
        (each(&|n| down(n, 9 + u64::from(n))), "crashed", "five crashed at five positions"),
        (each(&|n| wedged(n, 9, 5)), "wedged", "five wait at start-up"),
        (each(&cut), "partitioned", "five are cut off from each other"),
        (each(&|n| primary(n, 9, if n < 2 { &[0, 1] } else { &[2, 3, 4] })), "split", "two and three take writes"),
        (each(&|n| if n < 3 { down(n, 9) } else { down(n, 7).of_history(5) }), "divergent", "five of two histories"),
        (
            vec![five(down(0, 9)), five(down(1, 8)), silent(2), silent(3), refused(4)],
            "partial",
            "three of five are gone",
        ),
        (vec![seen(down(0, 9)), seen(down(1, 9)), silent(2)], "readme", "all crashed, and one VM is gone"),
    ];
    every(rows, |(views, name, why)| {
        let views = golden::lifelike(&views);
        let found = diagnose(&cluster(u32::try_from(views.len()).unwrap()), &views);
        let screen = status(&views, &found, Some(24));
        golden::reads_as_kept(&format!("status-{name}"), why, &screen);
        // The terminal folds a command that is wider than it.
        assert!(screen.lines().map(|line| line.chars().count().div_ceil(80)).sum::<usize>() < 24, "{screen}");
        assert_eq!(screen.lines().find(is_too_wide), None);
        assert!(found.code == Healthy || screen.contains(&found.advice.lines().join("\n")), "{screen}");
        assert!(status(&views, &found, None).contains(&found.to_string()), "a pipe gets all");
    });
}
