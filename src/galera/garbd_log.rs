//! What the log of `garbd` says: it has no SQL that could be asked.

use serde::{Deserialize, Serialize};

/// What a component is told with.
const MARK: &str = "New COMPONENT: primary = ";

/// The component that garbd says it is in.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Component {
    /// Whether it has a quorum.
    pub primary: bool,
    /// How many vote in it, garbd too.
    pub voters: u32,
}

impl Component {
    /// The last component that garbd's log tells of.
    pub fn last(log: &str) -> Option<Component> {
        let line = log.lines().rev().find(|line| line.contains(MARK))?;
        let (_, rest) = line.split_once(MARK)?;
        let voters = rest.split_once("memb_num = ")?.1.trim().parse().ok()?;
        Some(Component { primary: rest.starts_with("yes"), voters })
    }

    /// Whether it votes with members in a primary component.
    pub fn votes(self) -> bool {
        self.primary && self.voters > 1
    }
}

/// The words by which garbd has said, since its last component, that it cannot go on. It may live on without a group,
/// and say so 50,000 times a second (`garb/garb_recv_loop.cpp`, 26.4.27): so does one that has heard of more than the
/// members had committed when they all died. It proves nothing: the words of a peer get into this log too.
pub fn fatal(log: &str) -> Option<&str> {
    let since = log.rsplit_once(MARK).map_or(log, |(_, since)| since);
    since.lines().find_map(|line| Some(line.split_once(" FATAL: ")?.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_component_is_the_last_that_garbd_tells_of() {
        let log = "x INFO: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3\nINFO: y\n\
                   x INFO: New COMPONENT: primary = no, bootstrap = no, my_idx = 0, memb_num = 1\nINFO: z\n";
        assert_eq!(Component::last(log), Some(Component { primary: false, voters: 1 }));
        let first = log.lines().next().unwrap();
        assert_eq!(Component::last(first), Some(Component { primary: true, voters: 3 }));
        assert!(Component::last(first).unwrap().votes());
        assert_eq!(Component::last("INFO: nothing"), None);
    }

    #[test]
    fn what_is_fatal_counts_until_the_next_component() {
        let view = "2026-12-26 16:20:03.635  INFO: New COMPONENT: primary = yes, my_idx = 0, memb_num = 2\n";
        let failed = "2026-12-26 16:20:03.675 FATAL: Receiving from group failed: -77\n";
        let said = Some("Receiving from group failed: -77");
        let rows = [(vec![view], None), (vec![view, failed], said), (vec![failed], said), (vec![failed, view], None)];
        crate::rows::every(rows, |(lines, expected)| assert_eq!(fatal(&lines.concat()), expected));
    }
}
