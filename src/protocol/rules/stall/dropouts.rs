//! Notices a node whose link flaps. Each time it drops out, the others pause for Galera's suspect timeout.

use std::time::Duration;

use galera::wsrep::{WsrepLocalState, WsrepStatus};

/// Number of dropouts in a row after which a node stays out the next time.
const MAX_DROPOUTS: u32 = 2;
/// Time in the primary component after which earlier dropouts no longer count.
const DROPOUT_MEMORY: Duration = Duration::from_secs(180);

/// Where the local node is. A view is a `wsrep_cluster_conf_id`.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Presence {
    /// The node has left on purpose.
    Left,
    Inside {
        view: Option<u64>,
        is_catching_up: bool,
    },
    Outside,
}

impl Presence {
    pub(super) fn of_member(wsrep: &WsrepStatus) -> Presence {
        // A member reports non-Primary early in its IST, and then the numbers of the views that it has missed.
        let is_catching_up = matches!(wsrep.local_state, WsrepLocalState::Joining | WsrepLocalState::Joined);
        if wsrep.is_self_isolated {
            Presence::Left
        } else if wsrep.is_primary() || is_catching_up {
            Presence::Inside { view: wsrep.cluster_conf_id, is_catching_up }
        } else {
            Presence::Outside
        }
    }
}

/// Counts how often the others have continued without the local node. All times are offsets from one starting instant.
#[derive(Debug, Default)]
pub(crate) struct DropoutCounter {
    count: u32,
    membership: Membership,
    returned_at: Duration,
}

#[derive(Debug, Default, Clone, Copy)]
enum Membership {
    /// The node has not joined yet, or has left on purpose.
    #[default]
    Absent,
    Inside {
        view: Option<u64>,
    },
    DroppedOut {
        last_view: Option<u64>,
    },
}

impl DropoutCounter {
    /// Returns whether the node has just lost quorum once too often.
    pub(crate) fn on_sample(&mut self, presence: Presence, now: Duration) -> bool {
        let previous = self.membership;
        self.membership = match (presence, previous) {
            (Presence::Left, _) => Membership::Absent,
            (Presence::Inside { view, .. }, _) => Membership::Inside { view },
            (Presence::Outside, Membership::Inside { view }) => Membership::DroppedOut { last_view: view },
            (Presence::Outside, outside) => outside,
        };
        match (previous, presence) {
            (Membership::Inside { .. }, Presence::Outside) => return self.has_recent_dropouts(),
            (Membership::DroppedOut { last_view }, Presence::Inside { view, is_catching_up }) => {
                // If all members lost quorum together, the next view has the next number.
                let missed_a_view = last_view.zip(view).is_some_and(|(last, new)| new > last + 1);
                self.count += u32::from(is_catching_up || missed_a_view);
                self.returned_at = now;
            }
            (Membership::Absent, Presence::Inside { .. }) => self.returned_at = now,
            (_, Presence::Inside { .. }) if now >= self.returned_at + DROPOUT_MEMORY => self.count = 0,
            _ => {}
        }
        false
    }

    pub(crate) fn has_recent_dropouts(&self) -> bool {
        self.count >= MAX_DROPOUTS
    }
}
