//! The lineage: which incarnations this cluster has had, and who began them where.
//!
//! Galera cannot tell a member that missed a bootstrap behind its own position from one that is only
//! behind: it takes it back by IST, reports it Synced, and the data differs for ever. So we keep the
//! list of incarnations outside the data directory and compare it before any join.

use std::fmt;

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// One bootstrap, and the history that went on from it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Epoch {
    /// 1 for the first; one more than the incarnation before.
    pub number: u32,
    /// What makes this bootstrap different from any other of the same number.
    pub id: Uuid,
    /// The history's UUID.
    pub state_uuid: Uuid,
    /// The last transaction that was there when it began.
    pub start_seqno: u64,
    /// The member that was bootstrapped.
    pub bootstrapped_member: String,
    /// When, in UTC.
    pub created_at: String,
    /// The proof on which it was begun, in words.
    pub proof: String,
    /// What a person knowingly left out when it was forced: members, and what may be lost with each.
    #[serde(default)]
    pub excluded: Vec<ExcludedMember>,
    /// The name by which its members know each other (`wsrep_cluster_name`), where that is not the cluster's
    /// own: Galera lets nobody of another name in.
    #[serde(default)]
    pub group_name: Option<String>,
    /// The backup that it goes on from, where a person went back to one: what others committed since is given up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub restored_backup: Option<String>,
    /// Where the members stood whose data that person gave up.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub discarded_positions: Vec<Position>,
    /// Another member than the restored one that had all of that data.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_with_discarded_data: Option<String>,
}

/// A member that a person left out, and what may be lost with it. Written as `MEMBER: STAKE`.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ExcludedMember {
    /// Its name.
    pub member: String,
    /// What may be lost, in words; nothing where that is not known.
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

/// All of them, as a sentence has them.
pub fn format_excluded(excluded: &[ExcludedMember]) -> String {
    excluded.iter().map(ExcludedMember::to_string).collect::<Vec<_>>().join("; ")
}

/// All incarnations, oldest first. Empty where this member knows none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EpochHistory(Vec<Epoch>);

impl Epoch {
    /// Whether a person left this member out of it.
    pub fn excludes(&self, member: &str) -> bool {
        self.excluded.iter().any(|excluded| excluded.member == member)
    }
}

impl EpochHistory {
    /// Whether nothing is known.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The incarnations, oldest first.
    pub fn epochs(&self) -> &[Epoch] {
        &self.0
    }

    /// The newest incarnation.
    pub fn latest(&self) -> Option<&Epoch> {
        self.0.last()
    }

    /// The last incarnation for which a person went back to a backup.
    pub fn last_backup_restore(&self) -> Option<&Epoch> {
        self.0.iter().rfind(|epoch| epoch.restored_backup.is_some())
    }

    /// The name of the newest incarnation's group, where it is not the cluster's own.
    pub fn group_name(&self) -> Option<&str> {
        self.latest().and_then(|i| i.group_name.as_deref())
    }

    /// The incarnation that goes on from this past, begun by this member after this transaction.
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
            restored_backup: None,
            discarded_positions: Vec::new(),
            member_with_discarded_data: None,
        }
    }

    /// This lineage and one incarnation more.
    pub fn with_epoch(&self, epoch: Epoch) -> EpochHistory {
        let mut longer = self.clone();
        longer.0.push(epoch);
        longer
    }

    /// Whether this lineage is the other one, or goes on from it.
    pub fn extends(&self, other: &EpochHistory) -> bool {
        self.common_prefix(other).len() == other.0.len()
    }

    /// Whether an incarnation of this id is in it.
    pub fn contains(&self, id: Uuid) -> bool {
        self.index_of(id).is_some()
    }

    /// The incarnations that both have in common, oldest first; after them they part.
    pub fn common_prefix(&self, other: &EpochHistory) -> &[Epoch] {
        let common = self.0.iter().zip(&other.0).take_while(|(a, b)| a.id == b.id).count();
        self.0.get(..common).unwrap_or_default()
    }

    fn index_of(&self, id: Uuid) -> Option<usize> {
        self.0.iter().position(|i| i.id == id)
    }

    /// How many transactions a member has that are not part of this lineage: 0 when every incarnation
    /// newer than the member's own began at or after its last position.
    ///
    /// `own` is the incarnation in which the member was last synced, if it remembers one, and
    /// `own_lineage` the list it remembers; a member that remembers nothing is taken to have been in the
    /// first incarnation of its history only.
    pub fn extra_commits(
        &self,
        position: Position,
        own_epoch_id: Option<Uuid>,
        own_epochs: &EpochHistory,
    ) -> ExtraCommits {
        let has_same_state_uuid = |epoch: &&Epoch| epoch.state_uuid == position.state_uuid();
        let first_newer = match own_epoch_id.map(|id| self.index_of(id)) {
            // Synced last in an incarnation that this lineage has.
            Some(Some(index)) => index + 1,
            // Synced last in an incarnation that this lineage lacks: a fork. What both have in common
            // ends where the lists part, and so does what the member may keep.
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

/// Members remember pasts of which none goes on from the other: they were begun apart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ForkedHistory;

/// The one past that all of these tell of, each as far as it knows: the longest, where it goes on from every other. Two
/// branches are never mixed, whichever of them is longer.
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

/// A group name of its own for the incarnation of this id. What was left out of a forced bootstrap may be
/// alive where nobody looks; once the network heals, Galera would merge it by itself, and overwrite what only
/// it has. No longer than the 32 characters that Galera takes.
pub fn isolated_group_name(cluster: &str, id: Uuid) -> String {
    let id = id.to_string();
    format!("{}~{}", cluster.chars().take(25).collect::<String>(), id.chars().take(6).collect::<String>())
}

/// Whether a member has transactions that a lineage lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ExtraCommits {
    /// Nothing of the member's history is missing from the lineage.
    None,
    /// The member has transactions that the lineage lacks.
    Present {
        /// How many.
        count: u64,
        /// The last seqno that both share.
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
            (90, Some(1), epoch_history(&[(1, 0)]), ExtraCommits::None, "behind the bootstrap that it missed"),
            (100, Some(1), epoch_history(&[(1, 0)]), ExtraCommits::None, "exactly where the next one began"),
            (103, Some(1), epoch_history(&[(1, 0)]), has(3, 100), "three more than the next one had"),
            (103, Some(2), epoch_history(&[(1, 0), (2, 100)]), ExtraCommits::None, "was there for the second"),
            (300, Some(2), epoch_history(&[(1, 0), (2, 100)]), has(50, 250), "missed the third"),
            (999, Some(3), three.clone(), ExtraCommits::None, "was there for all"),
            (90, None, EpochHistory::default(), ExtraCommits::None, "remembers nothing, and is behind all of them"),
            (103, None, EpochHistory::default(), has(3, 100), "remembers nothing, and is ahead of one"),
            (
                103,
                Some(9),
                epoch_history(&[(1, 0), (9, 101)]),
                has(2, 101),
                "another bootstrap of its own, with writes",
            ),
            (
                100,
                Some(9),
                epoch_history(&[(1, 0), (9, 100)]),
                ExtraCommits::None,
                "another bootstrap of its own, without writes",
            ),
        ];
        check_all_rows(rows, |(last, own, own_epochs, expected, case)| {
            assert_eq!(three.extra_commits(at(last), own.map(id), &own_epochs), expected, "{case}");
        });
    }

    #[test]
    // A8: of two branches neither the longer one nor the first one counts.
    // Covers: A8
    fn forked_histories_are_never_merged() {
        let merge = |all: &[&[(u128, u64)]]| {
            let histories: Vec<EpochHistory> = all.iter().map(|epochs| epoch_history(epochs)).collect();
            merge_epoch_histories(&histories).map(|found| found.epochs().len())
        };
        type EpochSpecs = &'static [(u128, u64)];
        let cases: [(&[EpochSpecs], Result<usize, ForkedHistory>, &str); 6] = [
            (&[], Ok(0), "nobody knows any"),
            (&[&[(1, 0)], &[(1, 0), (2, 5)]], Ok(2), "one goes on from the other"),
            (&[&[(1, 0), (2, 5)], &[], &[(1, 0)]], Ok(2), "in any order, beside one that knows nothing"),
            (&[&[(1, 0), (2, 5)], &[(1, 0), (9, 5)]], Err(ForkedHistory), "as long as each other"),
            (&[&[(1, 0), (2, 5)], &[(1, 0), (9, 5), (10, 7)]], Err(ForkedHistory), "the longer one is no better"),
            (&[&[(1, 0), (2, 5)], &[(1, 0)], &[(1, 0), (9, 5)]], Err(ForkedHistory), "beside what both have in common"),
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
        assert_eq!(isolated_group_name("galera", STATE_UUID), format!("galera~{}", &STATE_UUID.to_string()[..6]));
        assert_eq!(isolated_group_name(&"g".repeat(40), STATE_UUID).len(), 32, "Galera takes no longer one");
        let own = history
            .with_epoch(Epoch { group_name: None, ..history.next_epoch(Uuid::from_u128(4), STATE_UUID, 9, "mysql/0") });
        assert_eq!(own.group_name(), None, "only the newest counts");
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
