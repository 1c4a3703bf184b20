//! Decides when a server that accepts writes must prove that its commits are replicated.
//!
//! A server can give up a facility after an error, and then commit without replicating. A seqno that advances is proof
//! enough, and a server that changes no rows needs none. So neither a busy nor an idle cluster gets test commits.

use std::time::Duration;

use galera::timestamp::Timestamp;

use crate::types::consistency::{Difference, DifferenceKind};

/// Shortest time between two proofs. Rollbacks and temporary tables also change rows without a seqno.
const PROOF_INTERVAL: Duration = Duration::from_secs(5);

/// The counters of a server at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitSample {
    /// Rows that any session has inserted, updated or deleted, whether or not it has committed them.
    pub changed_rows: u64,
    pub seqno: u64,
    /// Whether the server should have a binary log, but has none.
    pub has_lost_binlog: bool,
}

/// Follows the samples of one server.
#[derive(Debug, Default)]
pub struct CommitWatch {
    last: Option<CommitSample>,
    /// Whether rows have changed since the seqno last advanced.
    has_unproven_changes: bool,
    next_proof_at: Duration,
}

impl CommitWatch {
    /// Returns whether a proof is due. A change first gets the time between two samples to commit.
    pub fn on_sample(&mut self, sample: CommitSample, now: Duration) -> bool {
        let last = self.last.replace(sample).unwrap_or(sample);
        let has_advanced = sample.seqno != last.seqno;
        let is_overdue = self.has_unproven_changes && !has_advanced;
        self.has_unproven_changes = is_overdue || (!has_advanced && sample.changed_rows != last.changed_rows);
        let is_due = (is_overdue || sample.has_lost_binlog) && now >= self.next_proof_at;
        if is_due {
            self.next_proof_at = now + PROOF_INTERVAL;
        }
        is_due
    }
}

/// Returns what is known about `member` after it has failed a proof: it may have rows that the `others` lack.
pub fn unreplicated_commits(member: &str, others: Vec<String>, now: Timestamp) -> Difference {
    Difference {
        kind: DifferenceKind::Rows,
        object: "unreplicated commits".into(),
        detail: format!("{member} has committed without replicating"),
        groups: vec![others, vec![member.to_owned()]],
        column_groups: Vec::new(),
        reference: None,
        detected_at: now,
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn proof_is_due_only_after_changes_without_a_seqno() {
        // One character a second: `.` is idle, `c` a replicated commit, `r` a change without a seqno, `b` no binary log.
        let rows = [
            ("........", vec![]),
            (".ccc..c..", vec![]),
            (".rc.rc..", vec![]),
            (".r.c....", vec![2]),
            (".rrrrrrrr", vec![2, 7]),
            (".r.cr....", vec![2, 7]),
            (".cb", vec![2]),
        ];
        check_all_rows(rows, |(seconds, expected)| {
            let mut watch = CommitWatch::default();
            let mut sample = CommitSample { changed_rows: 0, seqno: 0, has_lost_binlog: false };
            let mut due = Vec::new();
            for (second, event) in (0..).zip(seconds.chars()) {
                sample.changed_rows += u64::from("cr".contains(event));
                sample.seqno += u64::from(event == 'c');
                sample.has_lost_binlog = event == 'b';
                if watch.on_sample(sample, Duration::from_secs(second)) {
                    due.push(second);
                }
            }
            assert_eq!(due, expected, "{seconds}");
        });
    }
}
