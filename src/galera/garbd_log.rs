//! What the log of `garbd` says: it has no SQL that could be asked.

use serde::{Deserialize, Serialize};

/// What a component is told with.
const COMPONENT_MARKER: &str = "New COMPONENT: primary = ";

/// The component that garbd says it is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct GarbdComponent {
    /// Whether it has a quorum.
    pub is_primary: bool,
    /// How many vote in it, garbd too.
    pub voter_count: u32,
}

impl GarbdComponent {
    /// The last component that garbd's log tells of.
    pub fn last_in_log(log: &str) -> Option<GarbdComponent> {
        let line = log.lines().rev().find(|line| line.contains(COMPONENT_MARKER))?;
        let (_, rest) = line.split_once(COMPONENT_MARKER)?;
        let voter_count = rest.split_once("memb_num = ")?.1.trim().parse().ok()?;
        Some(GarbdComponent { is_primary: rest.starts_with("yes"), voter_count })
    }

    /// Whether it votes with members in a primary component.
    pub fn is_voting(self) -> bool {
        self.is_primary && self.voter_count > 1
    }
}

/// The words by which garbd has said, since its last component, that it cannot go on. It may live on without a group,
/// and say so 50,000 times a second (`garb/garb_recv_loop.cpp`, 26.4.27): so does one that has heard of more than the
/// members had committed when they all died. It proves nothing: the words of a peer get into this log too.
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
