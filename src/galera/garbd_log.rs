//! What the log of `garbd` says: it has no SQL that could be asked.

use serde::{Deserialize, Serialize};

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
        const MARK: &str = "New COMPONENT: primary = ";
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
}
