//! The grace period that open transactions get before a handover ends their sessions. It has two parts:
//!
//! 1. The writer serves as usual, until the transactions that were open at the start have ended. A long transaction
//!    therefore delays the handover, but no other client. Large transactions are rolled back in this part too, because
//!    the server cannot become read-only during the rollback of a statement.
//! 2. The proxies hold new clients, until the transactions that were open by then have ended, or for `LAST_PART`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use anyhow::Result;

/// InnoDB refreshes `INNODB_TRX` only after it has not been read for 100 ms. One interval also lets the proxies notice
/// the handover, and short sessions disconnect.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(105);
const LAST_PART: Duration = Duration::from_secs(1);
/// Number of changed rows from which a rollback would noticeably extend the clients' pause.
const LARGE_TRANSACTION_ROWS: u64 = 10_000;

/// Identifies a transaction by its session, its InnoDB ID and its start time.
type TransactionKey = (u64, u64, String);

#[derive(Debug, Clone)]
pub(super) struct OpenTransaction {
    pub(super) key: TransactionKey,
    /// Counts down during a rollback.
    pub(super) changed_rows: u64,
    /// Whether this is a long statement of the local administrator, for which a switchover waits.
    pub(super) is_administrative: bool,
}

impl OpenTransaction {
    fn would_delay_closing(&self) -> bool {
        self.is_administrative || self.changed_rows >= LARGE_TRANSACTION_ROWS
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum GraceState {
    Running,
    /// Running, and these sessions must be killed, because their large transactions have had their time.
    Overdue(Vec<u64>),
    Ended,
}

#[derive(Debug)]
pub(super) struct SessionGrace {
    /// `None` unless a switchover requested the handover. Clients may then be without service, so no session is spared.
    first_part: Option<Duration>,
    holds_new_clients: bool,
    awaited_rows: u64,
    current_part: Option<GracePart>,
}

#[derive(Debug)]
struct GracePart {
    started_at: Instant,
    sampled_at: Instant,
    awaited: BTreeSet<TransactionKey>,
}

impl SessionGrace {
    pub(super) fn new(first_part: Option<Duration>) -> SessionGrace {
        SessionGrace { first_part, holds_new_clients: false, awaited_rows: 0, current_part: None }
    }

    pub(super) fn holds_new_clients(&self) -> bool {
        self.holds_new_clients
    }

    /// Returns the rows of the large transactions that delay the handover, rounded so that the number rarely changes.
    pub(super) fn awaited_rows(&self) -> u64 {
        self.awaited_rows / LARGE_TRANSACTION_ROWS * LARGE_TRANSACTION_ROWS
    }

    /// Calls `list_open` if a new sample is due.
    pub(super) fn advance(
        &mut self,
        now: Instant,
        list_open: impl FnOnce() -> Result<Vec<OpenTransaction>>,
    ) -> Result<GraceState> {
        if self.current_part.as_ref().is_some_and(|part| now < part.sampled_at + SAMPLE_INTERVAL) {
            return Ok(GraceState::Running);
        }
        let open = list_open()?;
        let keys: BTreeSet<TransactionKey> = open.iter().map(|transaction| transaction.key.clone()).collect();
        let new_part = || GracePart { started_at: now, sampled_at: now, awaited: keys.clone() };
        let part = self.current_part.get_or_insert_with(new_part);
        part.awaited.retain(|key| keys.contains(key));
        part.sampled_at = now;
        let limit = if self.holds_new_clients { LAST_PART } else { self.first_part.unwrap_or_default() };
        let has_time = now.duration_since(part.started_at) < limit;
        let large: Vec<_> = open.iter().filter(|t| t.would_delay_closing() && !self.holds_new_clients).collect();
        self.awaited_rows = large.iter().map(|transaction| transaction.changed_rows).sum();
        if !large.is_empty() && !has_time {
            let is_spared = |transaction: &OpenTransaction| transaction.is_administrative && self.first_part.is_some();
            return Ok(GraceState::Overdue(large.iter().filter(|t| !is_spared(t)).map(|t| t.key.0).collect()));
        }
        if has_time && !(part.awaited.is_empty() && large.is_empty()) {
            return Ok(GraceState::Running);
        }
        if !self.holds_new_clients {
            (self.holds_new_clients, self.current_part) = (true, Some(new_part()));
            return Ok(GraceState::Running);
        }
        Ok(GraceState::Ended)
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    fn small(id: u64) -> OpenTransaction {
        OpenTransaction { key: (7, id, String::new()), changed_rows: 1, is_administrative: false }
    }

    #[test]
    fn failover_does_not_wait_for_the_administrator() {
        let list_open = || Ok(vec![OpenTransaction { is_administrative: true, ..small(1) }]);
        assert_eq!(SessionGrace::new(None).advance(Instant::now(), list_open).unwrap(), GraceState::Overdue(vec![7]));
    }

    #[test]
    fn clients_are_held_once_the_earlier_and_the_large_transactions_have_ended() {
        type OpenAt = fn(u64) -> Option<OpenTransaction>;
        let rolled_back: OpenAt = |at| (at < 20).then(|| OpenTransaction { changed_rows: 50_000, ..small(1) });
        let administrative: OpenAt = |at| (at < 20).then(|| OpenTransaction { is_administrative: true, ..small(1) });
        // Each row gives the transaction that is open in each sample, taken every 200 ms.
        let rows: [(OpenAt, _, _, _, _); 6] = [
            (|_| None, 0..0, 0, 1, "no transaction"),
            (|at| Some(small(at)), 0..0, 1, 2, "short transactions without a pause"),
            (|at| (at < 4).then(|| small(1)), 0..0, 4, 5, "a transaction that ends in time"),
            (|_| Some(small(1)), 0..0, 10, 15, "a transaction that does not end"),
            (rolled_back, 10..20, 20, 21, "a large transaction"),
            (administrative, 0..0, 20, 21, "a statement in galera-ctl sql"),
        ];
        check_all_rows(rows, |(open_at, killed_in, held_from, ended_at, case)| {
            let (start, mut grace) = (Instant::now(), SessionGrace::new(Some(Duration::from_secs(2))));
            for at in 0..=ended_at {
                let list_open = || Ok(open_at(at).into_iter().collect());
                let state = grace.advance(start + Duration::from_millis(200 * at), list_open).unwrap();
                assert_eq!(
                    (state == GraceState::Overdue(vec![7]), grace.holds_new_clients(), state == GraceState::Ended),
                    (killed_in.contains(&at), at >= held_from, at == ended_at),
                    "{case}"
                );
            }
        });
    }
}
