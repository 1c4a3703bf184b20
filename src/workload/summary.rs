//! Reduces samples of the activity to the figures of an observation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use galera::processlist::SYSTEM_USER;
use protocol::types::workload::{BlockingSession, WorkloadSummary};

use crate::activity::Activity;
use crate::blockers::{Blocker, find_blockers};

/// Remembers since when each session has blocked others, because its waiters can time out and be replaced.
#[derive(Debug, Default)]
pub struct BlockerHistory(BTreeMap<u64, Instant>);

impl BlockerHistory {
    pub fn summarize(&mut self, activity: &Activity) -> WorkloadSummary {
        let waits = || activity.waits.iter().filter(|wait| !wait.is_advisory);
        let mut blockers = find_blockers(waits());
        blockers.retain(|blocker| !blocker.is_waiting);
        self.0 = blockers.iter().map(|it| (it.id, self.0.get(&it.id).copied().unwrap_or_else(Instant::now))).collect();
        let describe = |blocker: &Blocker| {
            // No operator can end an applier. The diagnosis of stalls covers it.
            let session = activity.sessions.get(&blocker.id).filter(|it| it.user != SYSTEM_USER && !it.is_ddl())?;
            let waited = blocker.waits.iter().filter_map(|wait| Some(activity.sessions.get(&wait.waiter)?.seconds));
            let secs = waited.max()?.max(self.0.get(&blocker.id)?.elapsed().as_secs());
            Some(BlockingSession {
                id: blocker.id,
                user: session.user.clone(),
                waiter_count: blocker.waiter_count.try_into().unwrap_or(u32::MAX),
                // A pooled session can be the blocker in every sample, with a new transaction each time.
                blocking_secs: activity.transactions.get(&blocker.id).map_or(secs, |it| secs.min(it.seconds)),
            })
        };
        WorkloadSummary {
            lock_waits: BTreeSet::from_iter(waits().map(|wait| wait.waiter)).len().try_into().unwrap_or(u32::MAX),
            oldest_transaction_secs: activity.transactions.values().map(|it| it.seconds).max().unwrap_or_default(),
            blocker: blockers.iter().filter_map(describe).max_by_key(|it| it.blocking_secs),
        }
    }
}
