//! Creates the configured databases and users. Seeding runs each time a member starts and reaches Synced, but executes
//! DDL only if something differs, because replicated DDL blocks the whole cluster.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;
use sha1::{Digest, Sha1};

use super::heartbeat::HEARTBEAT_DATABASE;
use super::privileges::{account, grants_of_role, read_grants, statements_for_role};
use crate::config::{self, SeedConfig, SeedDatabase, SeedUser};
use crate::sql::{LossyUtf8Column, query_name_value_pairs, quote_identifier, quote_literal};
use crate::state::migrations::SEED_FILE_RECORD;

/// The scopes of each account's role. They tell the grants of a former role from an operator's own.
type RoleScopes = BTreeMap<String, Vec<String>>;

/// The release's own tables that seeding creates, with their columns.
///
/// `seeded` has a row for each member, with the digest of the `seed.yml` that it last applied. During a rolling deploy, a
/// member that restarts with the old file must not revert the new passwords. The row with the highest `serial` has the
/// current [`RoleScopes`]. The record is a table, so that whatever replaces the accounts replaces the record too.
const TABLES: [(&str, &str); 2] = [
    ("heartbeat", "id INT PRIMARY KEY, token CHAR(36) NOT NULL"),
    (
        "seeded",
        "member VARBINARY(255) PRIMARY KEY, digest CHAR(40) NOT NULL, serial BIGINT UNSIGNED NOT NULL, \
         scopes LONGBLOB NOT NULL",
    ),
];

/// Creates missing databases and users. Unless `member` has already applied this `seed_file` to this data, also updates
/// existing users and drops removed ones. Returns a description of each change, without secrets.
pub fn apply_seed_file(connection: &mut Conn, seed_file: &Path, member: &str, state_dir: &Path) -> Result<Vec<String>> {
    let wanted: SeedConfig = config::load(seed_file)?;
    let text = std::fs::read(seed_file).with_context(|| format!("could not read {}", seed_file.display()))?;
    let mut changed = seed_databases(connection, &wanted)?;
    let digest = digest_with_state_uuid(connection, &text)?;
    let records: Vec<(String, String, u64, Vec<u8>)> = connection
        .query(format!("SELECT member, digest, serial, scopes FROM {HEARTBEAT_DATABASE}.seeded ORDER BY serial"))
        .context("could not read what has been seeded")?;
    let already_applied = records.iter().any(|(name, applied, ..)| name == member && *applied == digest);
    // A damaged record must not keep the member from starting, so it counts as that of a new cluster.
    let (serial, mut scopes): (u64, RoleScopes) = match records.last() {
        Some((_, _, serial, scopes)) => (*serial, serde_json::from_slice(scopes).unwrap_or_default()),
        None => (0, SEED_FILE_RECORD.load(state_dir).ok().flatten().unwrap_or_default().scopes),
    };
    changed.extend(seed_users(connection, &wanted, &scopes, already_applied)?);
    if !already_applied {
        scopes.extend(wanted.users.iter().map(|user| (account(user), grants_of_role(user).into_keys().collect())));
        let [member, scopes] = [member, &serde_json::to_string(&scopes)?].map(quote_literal);
        connection
            .query_drop(format!(
                "REPLACE INTO {HEARTBEAT_DATABASE}.seeded (member, digest, serial, scopes) \
                 VALUES ({member}, '{digest}', {serial} + 1, {scopes})"
            ))
            .context("could not record what has been seeded")?;
    }
    Ok(changed)
}

/// Includes the state UUID, which every restore changes. The restored accounts may have been altered manually, or by a
/// deploy that had reached only some members.
fn digest_with_state_uuid(connection: &mut Conn, seed_text: &[u8]) -> Result<String> {
    let status = query_name_value_pairs(connection, "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'")?;
    let (_, state_uuid) = status.first().context("the server reports no state UUID")?;
    let digest = Sha1::new().chain_update(state_uuid).chain_update(seed_text).finalize();
    Ok(base16ct::lower::encode_string(&digest))
}

fn seed_databases(connection: &mut Conn, wanted: &SeedConfig) -> Result<Vec<String>> {
    let mut changed = Vec::new();
    let existing: Vec<LossyUtf8Column> =
        connection.query("SELECT SCHEMA_NAME FROM information_schema.SCHEMATA").context("could not list databases")?;
    let heartbeat_database = SeedDatabase { name: HEARTBEAT_DATABASE.into(), ..SeedDatabase::default() };
    for database in wanted.databases.iter().chain([&heartbeat_database]) {
        if !existing.iter().any(|LossyUtf8Column(name)| *name == database.name) {
            connection
                .query_drop(create_database_statement(database))
                .with_context(|| format!("could not create database {}", database.name))?;
            changed.push(format!("database {}", database.name));
        }
    }
    let tables: Vec<LossyUtf8Column> = connection
        .query(format!("SHOW TABLES FROM {HEARTBEAT_DATABASE}"))
        .with_context(|| format!("could not list the tables of {HEARTBEAT_DATABASE}"))?;
    for (table, columns) in TABLES {
        if !tables.iter().any(|LossyUtf8Column(name)| name == table) {
            connection
                .query_drop(format!(
                    "CREATE TABLE IF NOT EXISTS {HEARTBEAT_DATABASE}.{table} ({columns}) ENGINE=InnoDB"
                ))
                .with_context(|| format!("could not create the {table} table"))?;
            changed.push(format!("table {HEARTBEAT_DATABASE}.{table}"));
        }
    }
    Ok(changed)
}

fn seed_users(
    connection: &mut Conn,
    wanted: &SeedConfig,
    previous: &RoleScopes,
    already_applied: bool,
) -> Result<Vec<String>> {
    let mut changed = Vec::new();
    for user in &wanted.users {
        if seed_user(connection, user, previous, already_applied)
            .with_context(|| format!("could not seed user {}@{}", user.name, user.host))?
        {
            changed.push(format!("user {}@{}", user.name, user.host));
        }
    }
    if already_applied {
        return Ok(changed);
    }
    for name in &wanted.removed_users {
        for host in account_hosts(connection, name)? {
            let account = format!("{}@{}", quote_literal(name), quote_literal(&host));
            connection
                .query_drop(format!("DROP USER {account}"))
                .with_context(|| format!("could not remove user {name}@{host}"))?;
            changed.push(format!("removed user {name}@{host}"));
        }
    }
    Ok(changed)
}

fn create_database_statement(database: &SeedDatabase) -> String {
    let clauses: String = [("CHARACTER SET", &database.character_set), ("COLLATE", &database.collation)]
        .into_iter()
        .filter_map(|(keyword, value)| Some(format!(" {keyword} {}", quote_literal(value.as_ref()?))))
        .collect();
    format!("CREATE DATABASE IF NOT EXISTS {}{clauses}", quote_identifier(&database.name))
}

/// Returns the host part of every account with this user name.
fn account_hosts(connection: &mut Conn, name: &str) -> Result<Vec<String>> {
    connection
        .query(format!(
            "SELECT Host FROM mysql.global_priv WHERE User = {} AND NOT COALESCE(JSON_VALUE(Priv, '$.is_role'), 0)",
            quote_literal(name)
        ))
        .with_context(|| format!("could not look up user {name}"))
}

fn seed_user(connection: &mut Conn, user: &SeedUser, previous: &RoleScopes, already_applied: bool) -> Result<bool> {
    // Hash locally: a plaintext password in a statement would appear in the server's logs and process list.
    let hash = native_password_hash(user.password.reveal());
    let current: Option<(String, u32)> = connection.query_first(format!(
        "SELECT COALESCE(JSON_VALUE(Priv, '$.authentication_string'), ''), \
         COALESCE(JSON_VALUE(Priv, '$.max_user_connections'), 0) \
         FROM mysql.global_priv WHERE User = {} AND Host = {}",
        quote_literal(&user.name),
        quote_literal(&user.host)
    ))?;
    if already_applied && current.is_some() {
        return Ok(false);
    }
    let (current, current_max_connections) = current.unzip();
    let account = account(user);
    let mut changed = false;
    if current.as_deref() != Some(hash.as_str()) {
        let secret = format!("IDENTIFIED VIA mysql_native_password USING {}", quote_literal(&hash));
        connection.query_drop(format!("CREATE USER IF NOT EXISTS {account} {secret}"))?;
        connection.query_drop(format!("ALTER USER {account} {secret}"))?;
        changed = true;
    }
    if current_max_connections.unwrap_or_default() != user.max_connections {
        connection.query_drop(format!("ALTER USER {account} WITH MAX_USER_CONNECTIONS {}", user.max_connections))?;
        changed = true;
    }
    let former_scopes = previous.get(&account).map(Vec::as_slice).unwrap_or_default();
    for statement in statements_for_role(user, former_scopes, &read_grants(connection, user)?) {
        connection.query_drop(statement)?;
        changed = true;
    }
    Ok(changed)
}

/// Computes the `mysql_native_password` hash: `*` followed by SHA1(SHA1(password)) in hex. An empty password has an
/// empty hash.
pub(crate) fn native_password_hash(password: &str) -> String {
    if password.is_empty() {
        return String::new();
    }
    let twice = Sha1::digest(Sha1::digest(password.as_bytes()));
    format!("*{}", base16ct::upper::encode_string(&twice))
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: C4
    #[test]
    fn password_hash_matches_mysql_native_password() {
        for (password, hash) in [
            ("", ""),
            ("x", "*B69027D44F6E5EDC07F1AEAD1477967B16F28227"),
            ("it's \"se\\cret\" ü 😀", "*7599DDADFB0D320FF3C649CC5AE86AB7CB95B5E7"),
        ] {
            assert_eq!(native_password_hash(password), hash);
        }
    }
}
