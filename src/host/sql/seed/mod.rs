//! Makes the databases and accounts follow `seed.yml`. Seeding runs each time a member starts and reaches Synced, but
//! executes DDL only if something differs, because replicated DDL blocks the whole cluster.

mod account;
mod record;
pub mod refusal;
mod retired;
pub mod sessions;
pub mod temporary;

use std::collections::BTreeSet;
use std::path::Path;

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;
use sha1::{Digest, Sha1};

use self::account::{Account, list_accounts};
use self::record::{RoleScopes, SeedRecord};
use super::heartbeat::HEARTBEAT_DATABASE;
use super::privileges::{grants_of_role, read_grants, statements_for_role};
use crate::config::{self, SeedConfig, SeedDatabase, SeedUser};
use crate::sql::{LossyUtf8Column, query_name_value_pairs, quote_identifier, quote_literal};

/// The release's own tables that seeding creates, with their columns.
const TABLES: [(&str, &str); 5] = [
    ("heartbeat", "id INT PRIMARY KEY, token CHAR(36) NOT NULL"),
    ("seeded", record::COLUMNS),
    (retired::TABLE, retired::COLUMNS),
    (temporary::TABLE, temporary::COLUMNS),
    (
        "settings",
        "name VARBINARY(64) PRIMARY KEY, value BLOB, manifest_value BLOB, token CHAR(36) NOT NULL, \
         set_by VARBINARY(255) NOT NULL, set_at BIGINT UNSIGNED NOT NULL",
    ),
];

/// Part of the digest. Raise it when an unchanged `seed.yml` must be applied again, as after a change of a role.
const RULES_VERSION: u8 = 2;

/// Creates missing databases and users. Unless `member` has already applied this `seed_file` to this data, also updates
/// existing users, locks those that the file no longer has, and drops removed ones. Returns a description of each
/// change, without secrets.
pub fn apply_seed_file(connection: &mut Conn, seed_file: &Path, member: &str, state_dir: &Path) -> Result<Vec<String>> {
    let wanted = load_seed_file(connection, seed_file)?;
    let databases = list_databases(connection)?;
    let mut changed = create_own_tables(connection, &databases)?;
    let digest = digest_with_state_uuid(connection, seed_file)?;
    let mut record = SeedRecord::read(connection, Some(state_dir)).context("could not read what has been seeded")?;
    let (existing, retired) = (list_accounts(connection)?, retired::list_retired(connection)?);
    if record.has_applied(member, &digest) {
        changed.extend(create_databases(connection, &wanted.databases, &databases)?);
        for user in &wanted.users {
            let account = Account::of(user);
            let is_retired = retired.contains(&account) || existing.contains_key(&account.parked());
            if !is_retired && !existing.contains_key(&account) {
                seed_user(connection, user, &record.scopes)
                    .with_context(|| format!("could not seed user {account}"))?;
                changed.push(format!("user {account}"));
            }
        }
        return Ok(changed);
    }
    refusal::check_databases(&wanted, &databases)?;
    let removed = refusal::find_removed_accounts(&wanted, &existing, &retired)?;
    changed.extend(create_databases(connection, &wanted.databases, &databases)?);

    // Record accounts and scopes before they exist, so that a rollback undoes a seeding that failed halfway.
    let declared: RoleScopes =
        wanted.users.iter().map(|user| (Account::of(user), grants_of_role(user).into_keys().collect())).collect();
    let former = record.scopes.clone();
    for (account, scopes) in &declared {
        record.scopes.entry(account.clone()).or_default().extend(scopes.iter().cloned());
    }
    if record.scopes != former {
        record.write(connection, member, "")?;
    }

    for user in &wanted.users {
        let account = Account::of(user);
        let mut update = || {
            retired::unpark_account(connection, &account, &existing)?;
            let is_changed = seed_user(connection, user, &former)?;
            // Unlock last, so that a former password never works.
            if retired.contains(&account) {
                retired::unlock_account(connection, &account)?;
            }
            anyhow::Ok(is_changed || retired.contains(&account))
        };
        if update().with_context(|| format!("could not seed user {account}"))? {
            changed.push(format!("user {account}"));
        }
    }
    for account in &removed {
        retired::drop_account(connection, account).with_context(|| format!("could not remove user {account}"))?;
        changed.push(format!("removed user {}", account.unparked()));
    }
    let existing = list_accounts(connection)?;
    record.scopes.retain(|account, _| existing.contains_key(account) || existing.contains_key(&account.parked()));
    for account in record.scopes.keys().filter(|account| !declared.contains_key(account) && !account.is_system()) {
        let successor = declared.keys().find(|other| other.name == account.name);
        if retired::lock_account(connection, account, successor, &existing, retired.contains(account))
            .with_context(|| format!("could not lock user {account}"))?
        {
            changed.push(format!("locked user {account}"));
        }
    }
    record.scopes.extend(declared);
    record.write(connection, member, &digest)?;
    Ok(changed)
}

/// An account that `seed.yml` neither declares nor removes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UndeclaredAccount {
    /// `user@host`.
    pub name: String,
    /// Whether the release created the account, and therefore locks it. Any other can still log in.
    pub is_seeded: bool,
}

/// Lists the accounts that `seed_file` lacks, except the system's and those that an operator has locked. The result is the
/// same before and after seeding.
pub fn list_undeclared_accounts(connection: &mut Conn, seed_file: &Path) -> Result<Vec<UndeclaredAccount>> {
    const ER_NO_SUCH_TABLE: u16 = 1146;
    let wanted: SeedConfig = config::load(seed_file)?;
    let record = match SeedRecord::read(connection, None) {
        Err(mysql::Error::MySqlError(error)) if error.code == ER_NO_SUCH_TABLE => SeedRecord::default(),
        record => record.context("could not read what has been seeded")?,
    };
    let existing = list_accounts(connection)?;
    let removed = refusal::find_removed_accounts(&wanted, &existing, &BTreeSet::new()).unwrap_or_default();
    let describe = |(stored, is_locked): (&Account, &bool)| {
        let account = stored.unparked();
        let is_seeded = record.scopes.contains_key(&account);
        let is_declared = removed.contains(stored) || wanted.users.iter().any(|user| Account::of(user) == account);
        let is_locked_by_operator = *is_locked && !is_seeded;
        let is_listed = !is_declared && !is_locked_by_operator && !account.is_system();
        is_listed.then(|| UndeclaredAccount { name: account.to_string(), is_seeded })
    };
    Ok(existing.iter().filter_map(describe).collect())
}

/// Returns the file's content, with the names of databases as the server stores them.
fn load_seed_file(connection: &mut Conn, seed_file: &Path) -> Result<SeedConfig> {
    let mut wanted: SeedConfig = config::load(seed_file)?;
    if connection.query_first("SELECT @@lower_case_table_names")? == Some(1) {
        let granted = wanted.users.iter_mut().flat_map(|user| &mut user.databases);
        for name in wanted.databases.iter_mut().map(|database| &mut database.name).chain(granted) {
            *name = name.to_lowercase();
        }
    }
    Ok(wanted)
}

/// Includes the state UUID, which every restore changes. The restored accounts may have been altered manually, or by a
/// deploy that had reached only some members.
fn digest_with_state_uuid(connection: &mut Conn, seed_file: &Path) -> Result<String> {
    let text = std::fs::read(seed_file).with_context(|| format!("could not read {}", seed_file.display()))?;
    let status = query_name_value_pairs(connection, "SHOW GLOBAL STATUS LIKE 'wsrep_cluster_state_uuid'")?;
    let (_, state_uuid) = status.first().context("the server reports no state UUID")?;
    let digest = Sha1::new().chain_update([RULES_VERSION]).chain_update(state_uuid).chain_update(text).finalize();
    Ok(base16ct::lower::encode_string(&digest))
}

fn list_databases(connection: &mut Conn) -> Result<BTreeSet<String>> {
    let names: Vec<LossyUtf8Column> =
        connection.query("SELECT SCHEMA_NAME FROM information_schema.SCHEMATA").context("could not list databases")?;
    Ok(names.into_iter().map(|name| name.0).collect())
}

fn create_databases(
    connection: &mut Conn,
    wanted: &[SeedDatabase],
    existing: &BTreeSet<String>,
) -> Result<Vec<String>> {
    let mut changed = Vec::new();
    for database in wanted.iter().filter(|database| !existing.contains(&database.name)) {
        connection
            .query_drop(create_database_statement(database))
            .with_context(|| format!("could not create database {}", database.name))?;
        changed.push(format!("database {}", database.name));
    }
    Ok(changed)
}

fn create_own_tables(connection: &mut Conn, databases: &BTreeSet<String>) -> Result<Vec<String>> {
    let own_database = SeedDatabase { name: HEARTBEAT_DATABASE.into(), ..SeedDatabase::default() };
    let mut changed = create_databases(connection, &[own_database], databases)?;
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

fn create_database_statement(database: &SeedDatabase) -> String {
    let clauses: String = [("CHARACTER SET", &database.character_set), ("COLLATE", &database.collation)]
        .into_iter()
        .filter_map(|(keyword, value)| Some(format!(" {keyword} {}", quote_literal(value.as_ref()?))))
        .collect();
    format!("CREATE DATABASE IF NOT EXISTS {}{clauses}", quote_identifier(&database.name))
}

/// Gives the account the user's password, limit and role. Returns whether anything changed.
fn seed_user(connection: &mut Conn, user: &SeedUser, former: &RoleScopes) -> Result<bool> {
    // Hash locally: a plaintext password in a statement would appear in the server's logs and process list.
    let (hash, account) = (native_password_hash(user.password.reveal()), Account::of(user));
    let current: Option<(String, u32)> = connection.query_first(format!(
        "SELECT COALESCE(JSON_VALUE(Priv, '$.authentication_string'), ''), \
         COALESCE(JSON_VALUE(Priv, '$.max_user_connections'), 0) \
         FROM mysql.global_priv WHERE User = {} AND Host = {}",
        quote_literal(&account.name),
        quote_literal(&account.host)
    ))?;
    let (current, current_max_connections) = current.unzip();
    let former_scopes = former.get(&account).cloned().unwrap_or_default();
    let account = account.to_sql();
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
    for statement in statements_for_role(user, &former_scopes, &read_grants(connection, user)?) {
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
