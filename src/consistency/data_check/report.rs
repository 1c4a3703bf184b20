//! The progress and the result of a data check.

use std::time::Duration;

use protocol::types::consistency::{DataCheckSummary, Difference};
use serde::{Deserialize, Serialize};

use super::TableName;
use super::api::{Key, KeyType};

const MAX_SAMPLE_KEYS: usize = 10;

/// How far a running check has come.
#[derive(Debug, Clone, Default)]
pub struct Progress {
    pub checkpoint: Checkpoint,
    pub finished_tables: usize,
    pub total_tables: usize,
    pub checked_rows: u64,
    /// The expected final value of `checked_rows`, from the server's table statistics.
    pub estimated_rows: u64,
    pub elapsed: Duration,
    /// Whether the check is waiting for a member that lags.
    pub is_paused: bool,
}

/// The point from which an interrupted check can continue. Tables are compared in the order of their names.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checkpoint {
    /// The table that is being compared; `None` before the first.
    pub table: Option<TableName>,
    pub(super) identical_prefix: Option<IdenticalPrefix>,
    /// The totals of the tables before `table`.
    pub(super) totals: CheckTotals,
}

/// The first rows of a table, which are the same on all members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct IdenticalPrefix {
    pub layout_digest: String,
    /// May be a secret, such as a session token.
    pub last_key: Key,
    pub rows: u64,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct CheckTotals {
    pub checked_tables: u64,
    pub checked_rows: u64,
    pub differing_tables: u64,
    pub incomplete_tables: u64,
    pub duration: Duration,
}

impl CheckTotals {
    pub fn add(&mut self, table: &TableReport) {
        match table.outcome {
            TableOutcome::Skipped { .. } | TableOutcome::Dropped => return,
            TableOutcome::Identical => {}
            TableOutcome::RowsDiffer { .. } | TableOutcome::DefinitionDiffers { .. } => self.differing_tables += 1,
            TableOutcome::Incomplete { .. } => self.incomplete_tables += 1,
        }
        self.checked_tables += 1;
        self.checked_rows += table.rows;
    }
}

#[derive(Debug, Clone, Serialize)]
pub struct CheckReport {
    pub summary: DataCheckSummary,
    /// The members that stayed in the data check until it finished.
    pub members: Vec<String>,
    pub absent_members: Vec<MemberFailure>,
    /// Members that were compared, but did not store the result.
    pub store_failures: Vec<MemberFailure>,
    pub tables: Vec<TableReport>,
    /// The definition differences that the agents' continuous comparison has found, regardless of the check's scope.
    pub definition_differences: Vec<Difference>,
}

#[derive(Debug, Clone, Serialize)]
pub struct MemberFailure {
    pub member: String,
    /// The error message, which starts with the member's name.
    pub reason: String,
}

#[derive(Debug, Clone, Serialize)]
pub struct TableReport {
    #[serde(flatten)]
    pub name: TableName,
    pub rows: u64,
    #[serde(flatten)]
    pub outcome: TableOutcome,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(tag = "result", rename_all = "snake_case")]
pub enum TableOutcome {
    Identical,
    RowsDiffer {
        groups: Vec<Vec<String>>,
        /// A summary of the differing rows, which is stored with the difference. It contains key values only if they
        /// are integers, because other keys can be secrets, such as session tokens.
        detail: String,
        /// Keys of some differing rows, for the operator who runs the check.
        sample_keys: Vec<String>,
    },
    /// The columns or the key differ, or the table is missing on some members. The rows were not compared.
    DefinitionDiffers {
        groups: Vec<Vec<String>>,
    },
    Incomplete {
        reason: String,
    },
    /// The table's engine stores no rows that Galera could replicate.
    Skipped {
        reason: String,
    },
    /// The table no longer exists on any member.
    Dropped,
}

/// The overall result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckResult {
    Identical,
    Different,
    /// No difference was found, but a table or a member was not compared.
    Incomplete,
}

impl CheckReport {
    pub fn result(&self) -> CheckResult {
        if self.summary.differing_tables > 0 || !self.definition_differences.is_empty() {
            CheckResult::Different
        } else if self.summary.incomplete_tables > 0
            || !self.absent_members.is_empty()
            || !self.store_failures.is_empty()
        {
            CheckResult::Incomplete
        } else {
            CheckResult::Identical
        }
    }
}

impl TableOutcome {
    pub(super) fn from_differing_buckets(groups: Vec<Vec<String>>) -> TableOutcome {
        let detail = "rows differ; the table has no key that can locate them".to_owned();
        TableOutcome::RowsDiffer { groups, detail, sample_keys: Vec::new() }
    }

    /// Builds a `RowsDiffer` outcome from the keys of the differing rows. `is_partial` means that more rows than `keys`
    /// may differ.
    pub(super) fn from_differing_keys(
        groups: Vec<Vec<String>>,
        columns: &[(String, KeyType)],
        mut keys: Vec<Key>,
        is_partial: bool,
    ) -> TableOutcome {
        keys.sort_by_cached_key(|key| key.iter().map(|value| value.parse::<i128>().ok()).collect::<Vec<_>>());
        let names = format_tuple(columns.iter().map(|(name, _)| name.clone()).collect());
        let format_key =
            |key: &Key| format_tuple(key.iter().zip(columns).map(|(v, (_, t))| format_value(v, *t)).collect());
        let count = if keys.len() == 1 { "1 row differs".to_owned() } else { format!("{} rows differ", keys.len()) };
        let range = match keys.as_slice() {
            _ if columns.iter().any(|(_, key_type)| *key_type != KeyType::Integer) => String::new(),
            [] => String::new(),
            [only] => format!(": {names} {}", format_key(only)),
            [first, .., last] => format!(": {names} {} to {}", format_key(first), format_key(last)),
        };
        TableOutcome::RowsDiffer {
            groups,
            detail: format!("{}{count}{range}", if is_partial { "at least " } else { "" }),
            sample_keys: keys
                .iter()
                .take(MAX_SAMPLE_KEYS)
                .map(|key| format!("{names} = {}", format_key(key)))
                .collect(),
        }
    }
}

fn format_tuple(parts: Vec<String>) -> String {
    if parts.len() == 1 { parts.concat() } else { format!("({})", parts.join(", ")) }
}

/// Formats a key value as an SQL literal. A string stays in hexadecimal unless it is plain ASCII text.
fn format_value(value: &str, key_type: KeyType) -> String {
    let decode = |at| {
        let byte = u8::from_str_radix(value.get(at..at + 2)?, 16).ok()?;
        ((b' '..=b'~').contains(&byte) && !b"'\\".contains(&byte)).then_some(char::from(byte))
    };
    match key_type {
        KeyType::Integer | KeyType::Decimal => value.to_owned(),
        KeyType::Formatted => format!("'{value}'"),
        KeyType::Bytes => match (0..value.len()).step_by(2).map(decode).collect::<Option<String>>() {
            Some(text) => format!("'{text}'"),
            None => format!("X'{value}'"),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_integer_keys_appear_in_the_stored_detail() {
        let cases = [
            (KeyType::Integer, vec!["7"], false, "1 row differs: id 7", "id = 7"),
            (KeyType::Integer, vec!["10", "9", "-2"], true, "at least 3 rows differ: id -2 to 10", "id = -2"),
            (KeyType::Bytes, vec!["6162"], false, "1 row differs", "id = 'ab'"),
            (KeyType::Bytes, vec!["1B27"], false, "1 row differs", "id = X'1B27'"),
        ];
        for (key_type, values, is_partial, expected_detail, expected_key) in cases {
            let keys = values.into_iter().map(|value| vec![value.to_owned()]).collect();
            let outcome = TableOutcome::from_differing_keys(Vec::new(), &[("id".into(), key_type)], keys, is_partial);
            let TableOutcome::RowsDiffer { detail, sample_keys, .. } = outcome else { unreachable!() };
            assert_eq!((detail.as_str(), sample_keys[0].as_str()), (expected_detail, expected_key));
        }
    }
}
