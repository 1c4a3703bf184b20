//! Ranks the sessions that others wait for.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::locks::LockWait;

#[derive(Debug)]
pub(crate) struct Blocker<'a> {
    pub id: u64,
    pub is_waiting: bool,
    /// Includes the sessions that wait for one of its waiters.
    pub waiter_count: usize,
    pub waits: Vec<&'a LockWait>,
}

/// Returns each session that another waits for: first those that do not wait themselves, then by their waiters.
pub(crate) fn find_blockers<'a>(waits: impl IntoIterator<Item = &'a LockWait>) -> Vec<Blocker<'a>> {
    let (mut by_holder, mut waiting) = (BTreeMap::<u64, Vec<&LockWait>>::new(), BTreeSet::new());
    for wait in waits {
        by_holder.entry(wait.holder).or_default().push(wait);
        waiting.insert(wait.waiter);
    }
    let count_waiters = |id: u64| {
        let (mut seen, mut next) = (BTreeSet::from([id]), vec![id]);
        while let Some(holder) = next.pop() {
            let waiters = by_holder.get(&holder).into_iter().flatten().map(|wait| wait.waiter);
            next.extend(waiters.filter(|waiter| seen.insert(*waiter)));
        }
        seen.len() - 1
    };
    let to_blocker = |(id, waits): (&u64, &Vec<&'a LockWait>)| Blocker {
        id: *id,
        is_waiting: waiting.contains(id),
        waiter_count: count_waiters(*id),
        waits: waits.clone(),
    };
    let mut blockers: Vec<Blocker> = by_holder.iter().map(to_blocker).collect();
    blockers.sort_by_key(|blocker| (blocker.is_waiting, Reverse(blocker.waiter_count)));
    blockers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn head_of_a_chain_comes_first_and_a_cycle_ends() {
        let waits = [(2, 9), (3, 2), (4, 2), (5, 6), (6, 5), (7, 8)].map(|(waiter, holder)| LockWait {
            waiter,
            holder,
            lock: String::new(),
            is_advisory: false,
        });
        let ranked: Vec<_> = find_blockers(&waits).iter().map(|it| (it.id, it.waiter_count)).collect();
        assert_eq!(ranked, [(9, 3), (8, 1), (2, 2), (5, 1), (6, 1)]);
    }
}
