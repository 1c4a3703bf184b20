//! Parses the log of the arbitrator, `garbd`, which has no SQL interface to query for its status.

use serde::{Deserialize, Serialize};

const COMPONENT_MARKER: &str = "New COMPONENT: primary = ";

/// The Galera component that `garbd` belongs to, according to its log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GarbdComponent {
    pub is_primary: bool,
    /// Number of voting members in the component, including `garbd`.
    pub voter_count: u32,
}

impl GarbdComponent {
    /// Returns the last component in the `garbd` log; `None` if there is none or its line is malformed.
    pub fn last_in_log(log: &str) -> Option<GarbdComponent> {
        let line = log.lines().rev().find(|line| line.contains(COMPONENT_MARKER))?;
        let (_, rest) = line.split_once(COMPONENT_MARKER)?;
        let voter_count = rest.split_once("memb_num = ")?.1.trim().parse().ok()?;
        Some(GarbdComponent { is_primary: rest.starts_with("yes"), voter_count })
    }

    /// Returns whether `garbd` is in a primary component with at least one other member.
    pub fn is_voting(self) -> bool {
        self.is_primary && self.voter_count > 1
    }
}

/// Returns the first fatal error that `garbd` logged after its last component change.
///
/// `garbd` can keep running without a group and repeat the error 50,000 times a second (`garb/garb_recv_loop.cpp`,
/// 26.4.27). This happens if it has seen a higher seqno than the members had committed when they all crashed. Treat the
/// result as a hint only, because text from peers also reaches this log.
pub fn find_fatal_error(log: &str) -> Option<&str> {
    let tail = log.rsplit_once(COMPONENT_MARKER).map_or(log, |(_, tail)| tail);
    tail.lines().find_map(|line| Some(line.split_once(" FATAL: ")?.1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::table_test;

    #[test]
    fn last_logged_component_is_current() {
        let log = "x INFO: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3\nINFO: y\n\
                   x INFO: New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 1\nINFO: z\n";
        assert_eq!(GarbdComponent::last_in_log(log), Some(GarbdComponent { is_primary: false, voter_count: 1 }));
        let first = log.lines().next().unwrap();
        assert_eq!(GarbdComponent::last_in_log(first), Some(GarbdComponent { is_primary: true, voter_count: 3 }));
        assert!(GarbdComponent::last_in_log(first).unwrap().is_voting());
        assert_eq!(GarbdComponent::last_in_log("INFO: nothing"), None);
    }

    #[test]
    fn fatal_error_is_cleared_by_next_component() {
        let view = "2026-12-26 16:20:03.635  INFO: New COMPONENT: primary = yes, my_idx = 0, memb_num = 2\n";
        let failed = "2026-12-26 16:20:03.675 FATAL: Receiving from group failed: -77\n";
        let message = Some("Receiving from group failed: -77");
        let rows =
            [(vec![view], None), (vec![view, failed], message), (vec![failed], message), (vec![failed, view], None)];
        table_test::check_all_rows(rows, |(lines, expected)| assert_eq!(find_fatal_error(&lines.concat()), expected));
    }
}
