//! Notices a member whose link flaps. Each time it drops out, the others pause for Galera's suspect timeout.

use std::time::Duration;

use galera::wsrep::{WsrepLocalState, WsrepStatus};

/// Number of dropouts in a row after which a member stays out the next time.
const MAX_DROPOUTS: u32 = 2;
/// Time in the primary component after which earlier dropouts no longer count.
const DROPOUT_MEMORY: Duration = Duration::from_secs(180);

/// Counts how often the others have continued without the local member. All times are offsets from one starting instant.
#[derive(Debug, Default)]
pub(super) struct DropoutCounter {
    count: u32,
    membership: Membership,
    returned_at: Duration,
}

/// The last sample. A view is a `wsrep_cluster_conf_id`.
#[derive(Debug, Default, Clone, Copy)]
enum Membership {
    /// The member has not joined yet, or has left on purpose.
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
    /// Returns whether the member has just lost quorum once too often.
    pub(super) fn on_sample(&mut self, wsrep: &WsrepStatus, now: Duration) -> bool {
        // A member reports non-Primary early in its IST, and then the numbers of the views that it has missed.
        let is_catching_up = matches!(wsrep.local_state, WsrepLocalState::Joining | WsrepLocalState::Joined);
        let previous = self.membership;
        self.membership = match previous {
            _ if wsrep.is_self_isolated => Membership::Absent,
            _ if wsrep.is_primary() || is_catching_up => Membership::Inside { view: wsrep.cluster_conf_id },
            Membership::Inside { view } => Membership::DroppedOut { last_view: view },
            outside => outside,
        };
        match (previous, self.membership) {
            (Membership::Inside { .. }, Membership::DroppedOut { .. }) => return self.count >= MAX_DROPOUTS,
            (Membership::DroppedOut { last_view }, Membership::Inside { view }) => {
                // If all members lost quorum together, the next view has the next number.
                let missed_a_view = last_view.zip(view).is_some_and(|(last, new)| new > last + 1);
                self.count += u32::from(is_catching_up || missed_a_view);
                self.returned_at = now;
            }
            (Membership::Absent, Membership::Inside { .. }) => self.returned_at = now,
            (_, Membership::Inside { .. }) if now >= self.returned_at + DROPOUT_MEMORY => self.count = 0,
            _ => {}
        }
        false
    }
}
