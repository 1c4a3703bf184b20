//! Tells real differences from those that concurrent writes cause.
//!
//! The members cannot be read at the same seqno, so one mismatch proves nothing. Each read is causal, however: it sees
//! every write that was committed before it started. If a write explains a mismatch, the next round therefore returns
//! another value on some member. A mismatch is confirmed only if it stays exactly the same for many rounds. A row that
//! toggles between two values would have to repeat the same pattern by chance in each of them.

use super::api::Checksum;

/// Number of consecutive rounds for which a mismatch must stay the same.
pub(super) const STABLE_ROUNDS: u32 = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ConfirmationVerdict {
    Equal,
    Different,
    /// The mismatch is neither confirmed nor cleared yet, so another round is needed.
    Pending,
    /// The members neither agreed nor kept their values.
    Unsettled,
}

/// A mismatch that is not confirmed yet. It has one value for each member.
#[derive(Debug, Clone)]
pub(super) struct Suspect<T> {
    pub values: Vec<T>,
    has_changed: Vec<bool>,
    stable_rounds: u32,
    rounds: u32,
}

impl<T: PartialEq> Suspect<T> {
    pub fn new(values: Vec<T>) -> Suspect<T> {
        Suspect { has_changed: vec![false; values.len()], values, stable_rounds: 0, rounds: 0 }
    }

    pub fn on_round(&mut self, values: Vec<T>, required_rounds: u32) -> ConfirmationVerdict {
        for ((has_changed, old), new) in self.has_changed.iter_mut().zip(&self.values).zip(&values) {
            *has_changed |= old != new;
        }
        self.stable_rounds = if values == self.values { self.stable_rounds + 1 } else { 0 };
        self.rounds += 1;
        self.values = values;
        if all_equal(&self.values) {
            ConfirmationVerdict::Equal
        } else if self.stable_rounds >= required_rounds {
            ConfirmationVerdict::Different
        } else if self.rounds >= 5 * required_rounds {
            ConfirmationVerdict::Unsettled
        } else {
            ConfirmationVerdict::Pending
        }
    }

    /// Records another round of reads of one row, and returns the verdict. Unlike in [`Self::on_round`], a row that has
    /// changed on every member counts as equal, because a write set replaces the whole row. A busy row may never be
    /// read with the same value everywhere.
    pub fn on_row_round(&mut self, values: Vec<T>) -> ConfirmationVerdict {
        let verdict = self.on_round(values, STABLE_ROUNDS);
        if self.has_changed.iter().all(|has_changed| *has_changed) { ConfirmationVerdict::Equal } else { verdict }
    }
}

pub(super) fn all_equal<T: PartialEq>(values: &[T]) -> bool {
    values.iter().all(|value| Some(value) == values.first())
}

/// Subtracts the first member's checksum from each. Writes that reach all members leave the result unchanged, so a
/// difference in a bucket can be confirmed while the bucket's other rows change.
pub(super) fn relative_to_first(checksums: &[Checksum]) -> Vec<Checksum> {
    let first = checksums.first().copied().unwrap_or_default();
    let subtract =
        |c: &Checksum| Checksum { rows: c.rows.wrapping_sub(first.rows), sum: c.sum.wrapping_sub(first.sum) };
    checksums.iter().map(subtract).collect()
}

/// Groups the members that have the same value in every mismatch. The largest group comes first.
pub(super) fn group_members<T: PartialEq>(names: &[String], mismatches: &[&Vec<T>]) -> Vec<Vec<String>> {
    let mut groups: Vec<(usize, Vec<String>)> = Vec::new();
    for (at, name) in names.iter().enumerate() {
        match groups.iter_mut().find(|(other, _)| mismatches.iter().all(|values| values.get(at) == values.get(*other)))
        {
            Some((_, group)) => group.push(name.clone()),
            None => groups.push((at, vec![name.clone()])),
        }
    }
    groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.len()));
    groups.into_iter().map(|(_, group)| group).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the first final verdict and its round. `values_in` returns the row's hashes in a round.
    fn judge_row(values_in: fn(u32) -> [u32; 3]) -> (ConfirmationVerdict, u32) {
        let mut suspect = Suspect::new(values_in(0).to_vec());
        let mut verdicts = (1..).map(|round| (suspect.on_row_round(values_in(round).to_vec()), round));
        verdicts.find(|(verdict, _)| *verdict != ConfirmationVerdict::Pending).unwrap()
    }

    #[test]
    fn only_a_stable_mismatch_is_a_difference() {
        assert_eq!(judge_row(|_| [1, 1, 2]), (ConfirmationVerdict::Different, 10));
        assert_eq!(judge_row(|round| [1, 1, if round < 10 { 2 } else { 1 }]), (ConfirmationVerdict::Equal, 10));
        assert_eq!(judge_row(|round| [1, 1, if round < 4 { 2 } else { 3 }]), (ConfirmationVerdict::Different, 14));
        assert_eq!(judge_row(|round| [round, round + 1, round + 2]), (ConfirmationVerdict::Equal, 1));
        assert_eq!(judge_row(|round| [0, 0, round + 1]), (ConfirmationVerdict::Unsettled, 50));
    }

    #[test]
    fn replicated_writes_do_not_change_relative_checksums() {
        let checksums = |rows, sum| [Checksum { rows: rows + 1, sum: sum + 9 }, Checksum { rows, sum }];
        assert_eq!(relative_to_first(&checksums(0, 0)), relative_to_first(&checksums(5, 77)));
    }

    #[test]
    fn members_are_grouped_by_all_mismatches() {
        let names = ["a", "b", "c"].map(String::from);
        assert_eq!(group_members(&names, &[&vec![1, 2, 2]]), [vec!["b", "c"], vec!["a"]]);
        assert_eq!(group_members(&names, &[&vec![1, 2, 2], &vec![1, 1, 2]]), [["a"], ["b"], ["c"]]);
        assert_eq!(group_members::<u8>(&names, &[]), [["a", "b", "c"]]);
    }
}
