//! Epochs: the record of every bootstrap of the cluster, used to detect members whose data has diverged.
//!
//! A Galera bootstrap keeps the state UUID and continues from the bootstrapped member's seqno. Suppose that A has
//! committed up to 103 and is down, and B is bootstrapped at 100. B's new transactions reuse 101 to 103. When A
//! returns, Galera takes it for a member that is merely behind, sends it an IST from 104 and reports it Synced. The
//! data then differs permanently.
//!
//! Each bootstrap therefore creates an [`Epoch`] with the seqno at which it started. PC recovery does not,
//! because it re-forms the same component. Every member keeps the [`EpochHistory`], and the ID of the epoch that its
//! own data belongs to, in its [member state](crate::state).
//!
//! **Join invariant:** a member at seqno `n` may join only if every epoch after its own, with the same state UUID, has
//! `start_seqno >= n`. [`EpochHistory::commits_missing_from_cluster`] checks this. In the example, A finds an epoch
//! that started at 100, so it has 3 commits that the cluster lacks, and refuses to join.
//!
//! Histories only grow at the end, and are compared by epoch ID. If neither of two histories is a prefix of the other,
//! they come from independent bootstraps and are never merged.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// One bootstrap of the cluster, and the period from then until the next bootstrap.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// Position in the epoch history, starting at 1. Not unique: two independent bootstraps can have the same number.
    pub number: u32,
    /// Unique ID of this bootstrap. Epoch histories are compared by this field alone.
    pub id: Uuid,
    /// Galera's cluster state UUID during this epoch.
    pub state_uuid: Uuid,
    /// Seqno of the last transaction that the bootstrapped member had. Higher seqnos from earlier epochs are not part
    /// of the cluster's data. 0 if it is unknown which earlier transactions that member had.
    pub start_seqno: u64,
    pub bootstrapped_member: String,
    /// Time of the bootstrap, in UTC.
    pub created_at: String,
    /// Human-readable justification for the bootstrap: its proof, or a note that it was manual.
    pub proof: String,
    /// Members that an operator excluded when forcing this bootstrap, with the data that may be lost on each.
    pub excluded: Vec<ExcludedMember>,
    /// The `wsrep_cluster_name` used in this epoch; `None` for the configured name. See [`unique_group_name`].
    pub group_name: Option<String>,
    /// The backup restore that this epoch started from, if an operator restored one.
    pub restore: Option<RestoreRecord>,
    /// Seqno of the [DDL statement](crate::rules::failed_ddl) that had made every member inconsistent, if one had.
    pub failed_ddl_seqno: Option<u64>,
}

/// The backup that an epoch started from, and the data that restoring it discarded.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RestoreRecord {
    pub backup_name: String,
    /// The members' positions before the restore, which identify the data that the operator chose to discard.
    pub discarded_positions: Vec<Position>,
    /// A member other than the restored one that had all of the discarded data.
    pub member_with_discarded_data: Option<String>,
}

/// A member that an operator excluded from a forced bootstrap. Serialized as `MEMBER: POSSIBLE LOSS`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ExcludedMember {
    pub member: String,
    /// Human-readable description of the commits that may exist only on this member; empty if unknown.
    pub possible_loss: String,
}

impl From<String> for ExcludedMember {
    fn from(text: String) -> ExcludedMember {
        let (member, possible_loss) = text.split_once(": ").unwrap_or((&text, ""));
        ExcludedMember { member: member.to_owned(), possible_loss: possible_loss.to_owned() }
    }
}

impl From<ExcludedMember> for String {
    fn from(excluded: ExcludedMember) -> String {
        excluded.to_string()
    }
}

impl fmt::Display for ExcludedMember {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.possible_loss.as_str() {
            "" => f.write_str(&self.member),
            possible_loss => write!(f, "{}: {possible_loss}", self.member),
        }
    }
}

/// Formats excluded members as a semicolon-separated list for messages.
pub fn format_excluded(excluded: &[ExcludedMember]) -> String {
    excluded.iter().map(ExcludedMember::to_string).collect::<Vec<_>>().join("; ")
}

/// The cluster's epochs (one per bootstrap), oldest first. Empty if the member knows of none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EpochHistory(Vec<Epoch>);

impl Epoch {
    /// Returns whether this epoch records a bootstrap that bypassed the release.
    pub fn is_manual(&self) -> bool {
        self.proof.starts_with("manual bootstrap")
    }

    /// Returns whether an operator excluded `member` when forcing this epoch's bootstrap.
    pub fn excludes(&self, member: &str) -> bool {
        self.excluded.iter().any(|excluded| excluded.member == member)
    }
}

impl EpochHistory {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the epochs, oldest first.
    pub fn epochs(&self) -> &[Epoch] {
        &self.0
    }

    pub fn latest(&self) -> Option<&Epoch> {
        self.0.last()
    }

    /// Returns the latest epoch that started from a restored backup.
    pub fn last_backup_restore(&self) -> Option<&Epoch> {
        self.0.iter().rfind(|epoch| epoch.restore.is_some())
    }

    /// Returns the latest epoch's `wsrep_cluster_name`, or `None` if it uses the configured name.
    pub fn group_name(&self) -> Option<&str> {
        self.latest().and_then(|i| i.group_name.as_deref())
    }

    /// Builds, but does not append, the epoch that follows this history when `member` is bootstrapped at `start_seqno`.
    /// It inherits the group name; the caller fills in `created_at` and `proof`.
    pub fn next_epoch(&self, id: Uuid, state_uuid: Uuid, start_seqno: u64, member: &str) -> Epoch {
        Epoch {
            number: self.latest().map_or(1, |i| i.number + 1),
            id,
            state_uuid,
            start_seqno,
            bootstrapped_member: member.to_owned(),
            created_at: String::new(),
            proof: String::new(),
            excluded: Vec::new(),
            group_name: self.group_name().map(str::to_owned),
            restore: None,
            failed_ddl_seqno: None,
        }
    }

    /// Returns a copy of this history with `epoch` appended.
    pub fn with_epoch(&self, epoch: Epoch) -> EpochHistory {
        let mut longer = self.clone();
        longer.0.push(epoch);
        longer
    }

    /// Returns whether `other` is a prefix of this history or equal to it.
    pub fn extends(&self, other: &EpochHistory) -> bool {
        self.common_prefix(other).len() == other.0.len()
    }

    pub fn contains(&self, id: Uuid) -> bool {
        self.index_of(id).is_some()
    }

    /// Returns the leading epochs that both histories share, compared by ID.
    pub fn common_prefix(&self, other: &EpochHistory) -> &[Epoch] {
        let common = self.0.iter().zip(&other.0).take_while(|(a, b)| a.id == b.id).count();
        self.0.get(..common).unwrap_or_default()
    }

    fn index_of(&self, id: Uuid) -> Option<usize> {
        self.0.iter().position(|i| i.id == id)
    }

    /// Counts the commits that a member at `position` has and that a cluster with this epoch history lacks. There are
    /// none if every epoch after the member's own started at or after its position.
    ///
    /// `own_epoch_id` and `own_epochs` come from the member's state. A member without an epoch ID is assumed to have
    /// been only in the first epoch with its state UUID, which is the cautious choice. Epochs with another state UUID
    /// are ignored, because their seqnos are not comparable.
    pub fn commits_missing_from_cluster(
        &self,
        position: Position,
        own_epoch_id: Option<Uuid>,
        own_epochs: &EpochHistory,
    ) -> ExtraCommits {
        let has_same_state_uuid = |epoch: &&Epoch| epoch.state_uuid == position.state_uuid();
        let first_newer = match own_epoch_id.map(|id| self.index_of(id)) {
            // The member's epoch is part of this history.
            Some(Some(index)) => index + 1,
            // The member's epoch is not in this history, so the two have forked. Everything that the member committed
            // after the start of its own branch is extra.
            Some(None) => {
                let common = self.common_prefix(own_epochs).len();
                let fork_start = own_epochs.0.get(common).filter(has_same_state_uuid).map(|epoch| epoch.start_seqno);
                if let Some(start_seqno) = fork_start.filter(|b| *b < position.seqno()) {
                    return ExtraCommits::Present { count: position.seqno() - start_seqno, diverged_at: start_seqno };
                }
                common
            }
            None => {
                self.0.iter().position(|epoch| epoch.state_uuid == position.state_uuid()).map_or(0, |index| index + 1)
            }
        };
        let diverged_at =
            self.0.iter().skip(first_newer).filter(has_same_state_uuid).map(|epoch| epoch.start_seqno).min();
        match diverged_at {
            Some(diverged_at) if diverged_at < position.seqno() => {
                ExtraCommits::Present { count: position.seqno() - diverged_at, diverged_at }
            }
            _ => ExtraCommits::None,
        }
    }
}

/// Error for epoch histories of which neither is a prefix of the other, because their members were bootstrapped
/// independently.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForkedHistory;

/// Returns the longest of the given epoch histories, provided that it extends all the others. Fails if any two have
/// forked; the longer branch is not preferred.
pub fn merge_epoch_histories<'a>(
    histories: impl IntoIterator<Item = &'a EpochHistory>,
) -> Result<EpochHistory, ForkedHistory> {
    let longest = histories.into_iter().try_fold(None::<&EpochHistory>, |longest, next| match longest {
        None => Ok(Some(next)),
        Some(longest) if longest.extends(next) => Ok(Some(longest)),
        Some(longest) if next.extends(longest) => Ok(Some(next)),
        Some(_) => Err(ForkedHistory),
    })?;
    Ok(longest.cloned().unwrap_or_default())
}

/// Returns the `wsrep_cluster_name` of the epoch `id`, within Galera's limit of 32 bytes. Every bootstrap after
/// the first deploy gets one.
///
/// Galera rejects nodes with another name. A member or arbitrator that missed the bootstrap may still be running behind
/// a partition. With the old name, Galera would merge it without the join rule, and could overwrite the commits that
/// only it has. At the next loss of quorum, Galera could even continue from that node's position.
pub fn unique_group_name(cluster: &str, id: Uuid) -> String {
    let suffix: String = id.to_string().chars().skip(30).collect();
    let prefix = (0..=25).rev().find_map(|bytes| cluster.get(..bytes)).unwrap_or_default();
    format!("{prefix}~{suffix}")
}

/// The result of checking a member's position against the cluster's epoch history.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExtraCommits {
    /// The epoch history shows no commit on the member that the cluster lacks.
    None,
    /// The member has commits that the cluster lacks.
    Present {
        count: u64,
        /// The last seqno that the member and the cluster have in common.
        diverged_at: u64,
    },
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::{STATE_UUID, epoch_history};

    // Covers: Q10, H13
    #[test]
    fn extra_commits_are_those_missing_from_newer_epochs() {
        let three = epoch_history(&[(1, 0), (2, 100), (3, 250)]);
        let at = |n| Position::new(STATE_UUID, n).unwrap();
        let id = Uuid::from_u128;
        let has = |count, diverged_at| ExtraCommits::Present { count, diverged_at };
        let rows = [
            (90, Some(1), epoch_history(&[(1, 0)]), ExtraCommits::None, "behind the start of the epoch that it missed"),
            (100, Some(1), epoch_history(&[(1, 0)]), ExtraCommits::None, "exactly at the start of the next epoch"),
            (103, Some(1), epoch_history(&[(1, 0)]), has(3, 100), "three commits past the next epoch's start"),
            (103, Some(2), epoch_history(&[(1, 0), (2, 100)]), ExtraCommits::None, "took part in epoch 2"),
            (300, Some(2), epoch_history(&[(1, 0), (2, 100)]), has(50, 250), "missed epoch 3"),
            (999, Some(3), three.clone(), ExtraCommits::None, "took part in all epochs"),
            (90, None, EpochHistory::default(), ExtraCommits::None, "no epoch history, behind all later epochs"),
            (103, None, EpochHistory::default(), has(3, 100), "no epoch history, ahead of epoch 2's start"),
            (103, Some(9), epoch_history(&[(1, 0), (9, 101)]), has(2, 101), "forked history, with writes"),
            (
                100,
                Some(9),
                epoch_history(&[(1, 0), (9, 100)]),
                ExtraCommits::None,
                "another bootstrap of its own, without writes",
            ),
        ];
        check_all_rows(rows, |(last, own, own_epochs, expected, case)| {
            assert_eq!(three.commits_missing_from_cluster(at(last), own.map(id), &own_epochs), expected, "{case}");
        });
    }

    // Covers: A8
    #[test]
    fn forked_histories_are_never_merged() {
        let merge = |all: &[&[(u128, u64)]]| {
            let histories: Vec<EpochHistory> = all.iter().map(|epochs| epoch_history(epochs)).collect();
            merge_epoch_histories(&histories).map(|found| found.epochs().len())
        };
        type EpochSpecs = &'static [(u128, u64)];
        let cases: [(&[EpochSpecs], Result<usize, ForkedHistory>, &str); 6] = [
            (&[], Ok(0), "no histories"),
            (&[&[(1, 0)], &[(1, 0), (2, 5)]], Ok(2), "one extends the other"),
            (&[&[(1, 0), (2, 5)], &[], &[(1, 0)]], Ok(2), "any order, including an empty history"),
            (&[&[(1, 0), (2, 5)], &[(1, 0), (9, 5)]], Err(ForkedHistory), "branches of equal length"),
            (&[&[(1, 0), (2, 5)], &[(1, 0), (9, 5), (10, 7)]], Err(ForkedHistory), "the longer branch does not win"),
            (
                &[&[(1, 0), (2, 5)], &[(1, 0)], &[(1, 0), (9, 5)]],
                Err(ForkedHistory),
                "two branches and their common prefix",
            ),
        ];
        check_all_rows(cases, |(epochs, expected, case)| {
            assert_eq!(merge(epochs), expected, "{case}");
        });
        for (history, number) in [(epoch_history(&[(1, 0), (2, 5)]), 3), (EpochHistory::default(), 1)] {
            assert_eq!(history.next_epoch(Uuid::from_u128(9), STATE_UUID, 7, "mysql/0").number, number);
        }
    }

    #[test]
    fn latest_epoch_determines_group_name() {
        let history = epoch_history(&[(1, 0), (2, 5)]);
        assert_eq!(
            (history.group_name(), history.contains(Uuid::from_u128(2)), history.contains(Uuid::from_u128(3))),
            (None, true, false)
        );
        let isolated = Epoch {
            group_name: Some("apart".into()),
            ..history.next_epoch(Uuid::from_u128(3), STATE_UUID, 7, "mysql/0")
        };
        let history = history.with_epoch(isolated);
        assert_eq!((history.group_name(), history.contains(Uuid::from_u128(3))), (Some("apart"), true));
        assert_eq!(unique_group_name("galera", STATE_UUID), "galera~bab4ba");
        assert_eq!(unique_group_name(&"g".repeat(40), STATE_UUID).len(), 32, "Galera's length limit");
        assert_eq!(unique_group_name(&"ü".repeat(16), STATE_UUID).len(), 31, "which counts bytes");
        let own = history
            .with_epoch(Epoch { group_name: None, ..history.next_epoch(Uuid::from_u128(4), STATE_UUID, 9, "mysql/0") });
        assert_eq!(own.group_name(), None, "only the latest epoch counts");
    }

    #[test]
    fn excluded_member_round_trips_through_string() {
        check_all_rows([("", "mysql/2"), ("a: b", "mysql/2: a: b")], |(possible_loss, text)| {
            let excluded = ExcludedMember { member: "mysql/2".into(), possible_loss: possible_loss.into() };
            assert_eq!(ExcludedMember::from(text.to_owned()), excluded);
            assert_eq!(String::from(excluded), text);
        });
    }
}
