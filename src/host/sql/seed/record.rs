//! The table `seeded`, which records the accounts that the release has created.
//!
//! It has a row for each member, with the digest of the `seed.yml` that it last applied. During a rolling deploy, a
//! member that restarts with the old file must not revert the new passwords. The row with the highest `serial` has the
//! current [`RoleScopes`]. The record is a table, so that whatever replaces the accounts replaces the record too.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::account::Account;
use crate::sql::heartbeat::HEARTBEAT_DATABASE;
use crate::sql::quote_literal;
use crate::state::migrations::SEED_FILE_RECORD;

pub(super) const COLUMNS: &str = "member VARBINARY(255) PRIMARY KEY, digest CHAR(40) NOT NULL, \
    serial BIGINT UNSIGNED NOT NULL, scopes LONGBLOB NOT NULL";

/// The scopes of each account's role. They tell the grants of a former role from an operator's own.
pub(super) type RoleScopes = BTreeMap<Account, BTreeSet<String>>;

#[derive(Debug, Default)]
pub(super) struct SeedRecord {
    digests: BTreeMap<String, String>,
    serial: u64,
    pub scopes: RoleScopes,
}

impl SeedRecord {
    /// While the table is empty, the scopes come from the record's earlier form in `state_dir`.
    pub fn read(connection: &mut Conn, state_dir: Option<&Path>) -> mysql::Result<SeedRecord> {
        let rows: Vec<(String, String, u64, Vec<u8>)> = connection
            .query(format!("SELECT member, digest, serial, scopes FROM {HEARTBEAT_DATABASE}.seeded ORDER BY serial"))?;
        // A damaged record must not keep the member from starting, so it counts as that of a new cluster.
        let (serial, stored) = match rows.last() {
            Some((_, _, serial, scopes)) => (*serial, serde_json::from_slice(scopes).unwrap_or_default()),
            None => (0, state_dir.and_then(|dir| SEED_FILE_RECORD.load(dir).ok()?).unwrap_or_default().scopes),
        };
        let parse = |(account, scopes): (String, Vec<String>)| {
            Some((Account::from_sql(&account)?, scopes.into_iter().collect()))
        };
        Ok(SeedRecord {
            digests: rows.into_iter().map(|(member, digest, ..)| (member, digest)).collect(),
            serial,
            scopes: stored.into_iter().filter_map(parse).collect(),
        })
    }

    pub fn has_applied(&self, member: &str, digest: &str) -> bool {
        self.digests.get(member).is_some_and(|applied| applied == digest)
    }

    /// Stores the scopes. An empty `digest` says that the member has not finished applying its file.
    pub fn write(&mut self, connection: &mut Conn, member: &str, digest: &str) -> Result<()> {
        self.serial += 1;
        let scopes: BTreeMap<_, _> = self.scopes.iter().map(|(account, scopes)| (account.to_sql(), scopes)).collect();
        let [member, digest, scopes] = [member, digest, &serde_json::to_string(&scopes)?].map(quote_literal);
        connection
            .query_drop(format!(
                "REPLACE INTO {HEARTBEAT_DATABASE}.seeded (member, digest, serial, scopes) \
                 VALUES ({member}, {digest}, {}, {scopes})",
                self.serial
            ))
            .context("could not record what has been seeded")
    }
}
