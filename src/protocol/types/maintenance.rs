//! The maintenance mode records that each member stores: one per scope (the cluster or a member). Revision numbers let
//! a member that was down find out which record is newer.

use std::fmt;
use std::time::{Duration, UNIX_EPOCH};

use serde::{Deserialize, Serialize};

use crate::shell_commands::MAINTENANCE_COMMAND;

/// The furthest in the future that the end of a maintenance period may be set.
pub const MAX_MAINTENANCE_SECS: u64 = 31 * 24 * 3600;
/// Maximum difference in seconds at which two maintenance end times count as equal. `bosh ssh` can run the command on
/// all instances at about the same time, and each computes its own end time.
pub const END_TIME_TOLERANCE_SECS: u64 = 60;
/// Upper limit for revisions, unreachable in normal use. Without it, a record with the largest revision could never be
/// replaced.
const MAX_REVISION: u64 = 1 << 40;

/// The part of the cluster that maintenance mode applies to.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, displaydoc::Display)]
#[serde(from = "String", into = "String")]
pub enum MaintenanceScope {
    #[displaydoc("the whole cluster")]
    Cluster,
    #[displaydoc("{0}")]
    Member(String),
}

impl From<String> for MaintenanceScope {
    fn from(name: String) -> MaintenanceScope {
        if name == "cluster" { MaintenanceScope::Cluster } else { MaintenanceScope::Member(name) }
    }
}

impl MaintenanceScope {
    /// Returns the shell command that turns maintenance mode off for this scope.
    pub fn maintenance_off_command(&self) -> String {
        match self {
            MaintenanceScope::Cluster => format!("{MAINTENANCE_COMMAND} off"),
            MaintenanceScope::Member(name) => format!("{MAINTENANCE_COMMAND} off {name}"),
        }
    }
}

impl From<MaintenanceScope> for String {
    fn from(scope: MaintenanceScope) -> String {
        match scope {
            MaintenanceScope::Cluster => "cluster".into(),
            MaintenanceScope::Member(name) => name,
        }
    }
}

/// Maintenance mode on or off, with who set it and when. The variant order matters: if two operators write the same
/// revision concurrently, the greater value wins on every member, so `On` beats `Off`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum MaintenanceModeState {
    Off {
        ended_by: String,
        /// End of the maintenance, as Unix time in seconds.
        ended_at: u64,
    },
    On {
        /// The operator who is doing the maintenance.
        owner: String,
        reason: String,
        /// Start of the maintenance, as Unix time in seconds.
        since: u64,
        /// Planned end, as Unix time in seconds. After that, the status warns and the drain checks quorum again.
        until: u64,
    },
}

/// An operation that was in progress on a member when maintenance mode was forced on, and that the operator must
/// finish.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, displaydoc::Display)]
#[displaydoc("{member}: {description}")]
pub struct UnfinishedOperation {
    pub member: String,
    pub description: String,
}

/// The maintenance mode setting for one scope. Records are ordered by revision first, and the greater record wins a
/// merge.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct MaintenanceRecord {
    /// Increases with every change to this scope's setting.
    pub revision: u64,
    #[serde(flatten)]
    pub setting: MaintenanceModeState,
    pub scope: MaintenanceScope,
    /// Operations that were in progress when maintenance mode was forced on and are still unfinished.
    pub unfinished: Vec<UnfinishedOperation>,
}

impl MaintenanceRecord {
    pub fn is_on(&self) -> bool {
        matches!(self.setting, MaintenanceModeState::On { .. })
    }

    /// Returns the operator who turned maintenance mode on or off.
    pub fn owner(&self) -> &str {
        match &self.setting {
            MaintenanceModeState::On { owner, .. } => owner,
            MaintenanceModeState::Off { ended_by, .. } => ended_by,
        }
    }

    /// Returns whether maintenance mode is on and its planned end has passed. `now` is Unix time in seconds.
    pub fn is_expired(&self, now: u64) -> bool {
        matches!(self.setting, MaintenanceModeState::On { until, .. } if until <= now)
    }

    /// Returns whether this record replaces `other` and makes a different change. Records from a command that ran on
    /// several instances at once differ only in their times, and so do not conflict.
    pub fn conflicts_with_older(&self, other: &MaintenanceRecord) -> bool {
        use MaintenanceModeState::{Off, On};
        let is_same_setting = match (&self.setting, &other.setting) {
            (On { reason, until, .. }, On { reason: other_reason, until: other_until, .. }) => {
                reason == other_reason && until.abs_diff(*other_until) <= END_TIME_TOLERANCE_SECS
            }
            (Off { .. }, Off { .. }) => true,
            _ => false,
        };
        self > other && !(is_same_setting && self.revision == other.revision && self.owner() == other.owner())
    }

    /// Validates a record received over the API, and returns the first problem found. `now` is Unix time in seconds.
    pub fn validation_error(&self, now: u64) -> Option<String> {
        let text = |name: &str, text: &str, max_chars: usize| {
            let length = text.chars().count();
            if text.trim().is_empty() {
                Some(format!("{name}: must not be empty"))
            } else if length > max_chars {
                Some(format!("{name}: expected at most {max_chars} characters, found {length}"))
            } else {
                text.chars().any(char::is_control).then(|| format!("{name}: expected one line of text"))
            }
        };
        if !(1..MAX_REVISION).contains(&self.revision) {
            return Some(format!("revision: expected 1 to {MAX_REVISION}, found {}", self.revision));
        }
        let unfinished_error = self
            .unfinished
            .iter()
            .find_map(|u| text("unfinished", &u.member, 200).or(text("unfinished", &u.description, 4000)));
        unfinished_error.or_else(|| match &self.setting {
            MaintenanceModeState::Off { ended_by, .. } => text("ended_by", ended_by, 200),
            MaintenanceModeState::On { owner, reason, since, until } => {
                text("owner", owner, 200).or_else(|| text("reason", reason, 1000)).or_else(|| {
                    let duration_secs = until.saturating_sub(*since.max(&now));
                    (until <= since || duration_secs > MAX_MAINTENANCE_SECS).then(|| {
                        format!(
                            "until: expected a time after the start, at most {} days ahead",
                            MAX_MAINTENANCE_SECS / 86400
                        )
                    })
                })
            }
        })
    }
}

impl fmt::Display for MaintenanceRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scope = &self.scope;
        match &self.setting {
            MaintenanceModeState::On { owner, reason, since, until } => write!(
                f,
                "maintenance of {scope} is on, by {owner}: {reason} (since {}, until {})",
                format_unix_secs(*since),
                format_unix_secs(*until)
            ),
            MaintenanceModeState::Off { ended_by, ended_at } => {
                write!(f, "maintenance of {scope} is off, by {ended_by} (since {})", format_unix_secs(*ended_at))
            }
        }
    }
}

/// Formats Unix seconds as an RFC 3339 timestamp in UTC.
pub fn format_unix_secs(seconds: u64) -> String {
    /// The last second of the year 9999, the latest time that `humantime` can format.
    const MAX_UNIX_SECS: u64 = 253_402_300_799;
    humantime::format_rfc3339_seconds(UNIX_EPOCH + Duration::from_secs(seconds.min(MAX_UNIX_SECS))).to_string()
}

/// The latest maintenance record that a member knows for each scope.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "Vec<MaintenanceRecord>", into = "Vec<MaintenanceRecord>")]
pub struct MaintenanceRecords(Vec<MaintenanceRecord>);

impl From<Vec<MaintenanceRecord>> for MaintenanceRecords {
    fn from(records: Vec<MaintenanceRecord>) -> MaintenanceRecords {
        records.into_iter().fold(MaintenanceRecords::default(), MaintenanceRecords::with_record)
    }
}

impl From<MaintenanceRecords> for Vec<MaintenanceRecord> {
    fn from(records: MaintenanceRecords) -> Vec<MaintenanceRecord> {
        records.0
    }
}

impl MaintenanceRecords {
    /// Iterates over the records, sorted by scope.
    pub fn iter(&self) -> impl Iterator<Item = &MaintenanceRecord> {
        self.0.iter()
    }

    pub fn for_scope(&self, scope: &MaintenanceScope) -> Option<&MaintenanceRecord> {
        self.0.iter().find(|record| record.scope == *scope)
    }

    /// Returns the revision for an operator's change. An agent's own updates add one, so adding two lets the operator
    /// win over an agent that updates the same record concurrently.
    pub fn next_revision(&self, scope: &MaintenanceScope) -> u64 {
        self.for_scope(scope).map_or(1, |record| record.revision.saturating_add(2))
    }

    /// Adds `record`, unless a newer record for its scope is already present.
    #[must_use]
    pub fn with_record(mut self, record: MaintenanceRecord) -> MaintenanceRecords {
        match self.0.iter_mut().find(|n| n.scope == record.scope) {
            Some(known) if *known >= record => {}
            Some(known) => *known = record,
            None => self.0.push(record),
        }
        self.0.sort_by(|a, b| a.scope.cmp(&b.scope));
        self
    }

    /// Merges two sets of maintenance records, keeping the newer one for each scope. The result does not depend on the
    /// order of merges, so all members converge.
    #[must_use]
    pub fn merged_with(self, other: &MaintenanceRecords) -> MaintenanceRecords {
        other.0.iter().cloned().fold(self, MaintenanceRecords::with_record)
    }

    /// Drops the records of members that are no longer in the deployment.
    #[must_use]
    pub fn retain_deployed_members(mut self, is_member: impl Fn(&str) -> bool) -> MaintenanceRecords {
        self.0.retain(|record| match &record.scope {
            MaintenanceScope::Cluster => true,
            MaintenanceScope::Member(name) => is_member(name),
        });
        self
    }
}

/// The maintenance records read from a member's disk. A missing file means that maintenance mode was never turned on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LocalMaintenanceRecords {
    pub records: MaintenanceRecords,
    /// The error from reading the records, if that failed.
    pub read_error: Option<String>,
    pub read_at_unix_secs: u64,
}

/// The supervisor's local exceptions to maintenance mode: an override, or the cooldown after it ends.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverrideAndCooldownStatus {
    /// The owner of a one-time maintenance override that allows this member to start.
    pub override_owner: Option<String>,
    /// Number of peer polls that the supervisor still waits, after maintenance mode has ended, before it acts
    /// automatically.
    pub cooldown_polls_left: u8,
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;
    use proptest::prelude::*;

    use super::*;
    use crate::fixtures::{maintenance_off_record, maintenance_on_record};

    fn any_records() -> impl Strategy<Value = MaintenanceRecords> {
        let record = (1..4_u64, any::<bool>(), 0..2_u32, 0..3_u64).prop_map(|(revision, on, scope, ended_at)| {
            let scope = if scope == 0 { MaintenanceScope::Cluster } else { MaintenanceScope::Member("mysql/1".into()) };
            let record =
                if on { maintenance_on_record(scope, revision) } else { maintenance_off_record(scope, revision) };
            match record.setting {
                MaintenanceModeState::Off { ended_by, .. } => {
                    MaintenanceRecord { setting: MaintenanceModeState::Off { ended_by, ended_at }, ..record }
                }
                on => MaintenanceRecord { setting: on, ..record },
            }
        });
        proptest::collection::vec(record, 0..6).prop_map(MaintenanceRecords::from)
    }

    proptest! {
        #[test]
        fn merge_is_commutative_associative_and_idempotent(a in any_records(), b in any_records(), c in any_records()) {
            let merged = a.clone().merged_with(&b).merged_with(&c);
            prop_assert_eq!(&merged, &c.clone().merged_with(&a).merged_with(&b));
            prop_assert_eq!(&merged, &a.clone().merged_with(&b.clone().merged_with(&c)));
            prop_assert_eq!(&merged, &merged.clone().merged_with(&a));
        }
    }

    #[test]
    fn higher_revision_wins_and_on_wins_a_tie() {
        let on = |revision| maintenance_on_record(MaintenanceScope::Cluster, revision);
        let off = |revision| maintenance_off_record(MaintenanceScope::Cluster, revision);
        let rows = [
            (on(1), off(2), false, "this member missed the end of maintenance"),
            (off(2), on(1), false, "the peer missed the end of maintenance"),
            (off(2), on(3), true, "switched on again"),
            (off(2), on(2), true, "concurrent changes"),
            (on(2), off(2), true, "concurrent changes"),
        ];
        check_all_rows(rows, |(known, received, expected, case)| {
            let both = MaintenanceRecords::from(vec![known, received]);
            assert_eq!(
                both.for_scope(&MaintenanceScope::Cluster).map(MaintenanceRecord::is_on),
                Some(expected),
                "{case}"
            );
            assert_eq!(both.for_scope(&MaintenanceScope::Member("mysql/1".into())), None);
        });
    }

    #[test]
    fn older_record_conflicts_unless_only_its_times_differ() {
        let record = |revision, setting| MaintenanceRecord {
            revision,
            setting,
            scope: MaintenanceScope::Cluster,
            unfinished: Vec::new(),
        };
        let on = |owner: &str, reason: &str, until| {
            record(2, MaintenanceModeState::On { owner: owner.into(), reason: reason.into(), since: 0, until })
        };
        let off = |revision, ended_at| record(revision, MaintenanceModeState::Off { ended_by: "a".into(), ended_at });
        let rows = [
            (off(2, 11), off(2, 10), false, "the same command on two instances"),
            (on("a", "r", 160), on("a", "r", 100), false, "end times within the tolerance"),
            (on("a", "r", 161), on("a", "r", 100), true, "a different end time"),
            (on("b", "r", 100), on("a", "r", 100), true, "a different owner"),
            (on("a", "s", 100), on("a", "r", 100), true, "a different reason"),
            (on("a", "r", 100), off(2, 10), true, "on wins a tie"),
            (off(3, 10), off(2, 10), true, "an older revision"),
            (off(2, 10), off(3, 10), false, "a newer revision"),
        ];
        check_all_rows(rows, |(known, received, expected, case)| {
            assert_eq!(known.conflicts_with_older(&received), expected, "{case}");
        });
    }

    #[test]
    fn record_needs_owner_reason_and_end_time() {
        let error_after = |change: fn(&mut String, &mut String, &mut u64)| {
            let MaintenanceModeState::On { mut owner, mut reason, since, mut until } =
                maintenance_on_record(MaintenanceScope::Cluster, 1).setting
            else {
                return None;
            };
            change(&mut owner, &mut reason, &mut until);
            MaintenanceRecord {
                setting: MaintenanceModeState::On { owner, reason, since, until },
                ..maintenance_on_record(MaintenanceScope::Cluster, 1)
            }
            .validation_error(since)
        };
        assert_eq!(error_after(|_, _, _| {}), None);
        assert_eq!(error_after(|_, reason, _| *reason = "x".repeat(1000)), None, "the longest reason");
        assert_eq!(error_after(|_, _, until| *until = 1000 + MAX_MAINTENANCE_SECS), None, "the longest time");
        assert_eq!(
            [
                maintenance_on_record(MaintenanceScope::Cluster, 1).owner(),
                maintenance_off_record(MaintenanceScope::Cluster, 2).owner()
            ],
            ["alice"; 2]
        );
        assert!(error_after(|owner, _, _| owner.clear()).is_some_and(|f| f.contains("owner: must not be empty")));
        assert!(error_after(|_, reason, _| *reason = " ".into()).is_some_and(|f| f.contains("reason")));
        assert!(error_after(|_, reason, _| reason.push('\n')).is_some_and(|f| f.contains("one line")));
        assert!(error_after(|_, reason, _| *reason = "x".repeat(1001)).is_some_and(|f| f.contains("at most 1000")));
        assert!(error_after(|_, _, until| *until = 0).is_some_and(|f| f.contains("until")));
        assert!(error_after(|_, _, until| *until = u64::MAX).is_some_and(|f| f.contains("31 days")));
        for revision in [0, u64::MAX] {
            assert!(
                MaintenanceRecord { revision, ..maintenance_on_record(MaintenanceScope::Cluster, 1) }
                    .validation_error(0)
                    .is_some()
            );
        }
        assert!(
            MaintenanceRecord {
                setting: MaintenanceModeState::Off { ended_by: "a".into(), ended_at: u64::MAX },
                ..maintenance_on_record(MaintenanceScope::Cluster, 1)
            }
            .to_string()
            .contains("9999")
        );
    }

    #[test]
    fn records_round_trip_as_json_and_reject_unknown_keys() {
        let records = MaintenanceRecords::from(vec![
            maintenance_on_record(MaintenanceScope::Member("mysql/1".into()), 3),
            maintenance_off_record(MaintenanceScope::Cluster, 2),
        ]);
        let json = serde_json::to_value(&records).unwrap();
        assert_eq!((&json[0]["scope"], &json[0]["type"]), (&"cluster".into(), &"off".into()));
        assert_eq!((&json[1]["scope"], &json[1]["owner"]), (&"mysql/1".into(), &"alice".into()));
        assert_eq!(serde_json::from_value::<MaintenanceRecords>(json.clone()).unwrap(), records);
        let mut more = json;
        more[1]["untill"] = 5.into();
        assert!(
            serde_json::from_value::<crate::compatibility::Exact<MaintenanceRecords>>(more).is_err(),
            "a misspelled key is rejected"
        );
    }

    #[test]
    fn only_records_of_removed_members_are_dropped() {
        let on = |scopes: &[&str]| {
            MaintenanceRecords::from(
                scopes.iter().map(|s| maintenance_on_record((*s).to_owned().into(), 1)).collect::<Vec<_>>(),
            )
        };
        assert_eq!(
            on(&["cluster", "mysql/1", "mysql/7"]).retain_deployed_members(|name| name == "mysql/1"),
            on(&["cluster", "mysql/1"])
        );
    }
}
