//! The tables whose rows must be compared soon. Each member executes DDL itself, so DDL can leave different rows under
//! equal definitions.

use std::collections::BTreeMap;

use galera::timestamp::Timestamp;

use crate::data_check::TableName;

/// Time without further DDL after which a table is compared. A migration often has several statements for one table.
const SETTLE_MS: u64 = 60_000;
/// Time after which a table is forgotten, because another member starts the checks.
const EXPIRY_MS: u64 = 86_400_000;

/// The digest of each table's definition; `None` if it could not be read.
pub(crate) type TableDigests = BTreeMap<TableName, Option<String>>;

#[derive(Debug, Default)]
pub(crate) struct AlteredTables {
    /// `None` before the first scan.
    digests: Option<TableDigests>,
    altered_at: BTreeMap<TableName, Timestamp>,
}

impl AlteredTables {
    /// Continues with the [`pending`](Self::pending) tables of an earlier run of the agent.
    pub(crate) fn resume(pending: Vec<(TableName, Timestamp)>) -> AlteredTables {
        AlteredTables { digests: None, altered_at: pending.into_iter().collect() }
    }

    pub(crate) fn pending(&self) -> Vec<(TableName, Timestamp)> {
        self.altered_at.clone().into_iter().collect()
    }

    /// A new table counts as altered, because it may have been renamed, or filled and altered between two scans.
    pub(crate) fn on_scan(&mut self, mut digests: TableDigests, now: Timestamp) {
        if let Some(previous) = &self.digests {
            for (table, digest) in &mut digests {
                let known = previous.get(table).cloned().flatten();
                if digest.is_none() {
                    *digest = known;
                } else if *digest != known {
                    self.altered_at.insert(table.clone(), now);
                }
            }
        }
        self.altered_at.retain(|table, _| digests.contains_key(table));
        self.digests = Some(digests);
    }

    pub(crate) fn forget_expired(&mut self, now: Timestamp) {
        self.altered_at.retain(|_, at| now.millis_since(*at) < EXPIRY_MS);
    }

    pub(crate) fn due(&self, now: Timestamp) -> Vec<TableName> {
        let settled = self.altered_at.iter().filter(|(_, at)| now.millis_since(**at) >= SETTLE_MS);
        settled.map(|(table, _)| table.clone()).collect()
    }

    pub(crate) fn on_compared(&mut self, table: &TableName) {
        self.altered_at.remove(table);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pending_table_survives_a_restart() {
        let table: TableName = "shop.orders".parse().unwrap();
        let scan = |digest: &str| TableDigests::from([(table.clone(), Some(digest.to_owned()))]);
        let mut altered = AlteredTables::default();
        ["a", "b"].into_iter().for_each(|digest| altered.on_scan(scan(digest), Timestamp(0)));
        let saved = serde_json::to_string(&altered.pending()).unwrap();
        let mut resumed = AlteredTables::resume(serde_json::from_str(&saved).unwrap());
        resumed.on_scan(scan("b"), Timestamp(SETTLE_MS));
        assert_eq!(resumed.due(Timestamp(SETTLE_MS)), [table]);
    }

    #[test]
    fn table_is_due_a_minute_after_its_last_change() {
        let table: TableName = "shop.orders".parse().unwrap();
        // One scan every 30 seconds. `-` is a missing table, and `?` a locked one.
        for (scans, is_due) in
            [("aaaa", false), ("abbb", true), ("abcc", false), ("-aaa", true), ("a?aaa", false), ("abb-", false)]
        {
            let (mut altered, mut now) = (AlteredTables::default(), Timestamp(0));
            for scan in scans.chars() {
                now.0 += 30_000;
                let entry = (scan != '-').then(|| (table.clone(), (scan != '?').then(|| scan.to_string())));
                altered.on_scan(entry.into_iter().collect(), now);
            }
            assert_eq!(altered.due(now).contains(&table), is_due, "{scans}");
        }
    }
}
