//! Accounts with a lifetime. The table `temporary_accounts` has a row for each, so that any member can end it.

use std::path::Path;

use anyhow::{Context, Result};
use galera::timestamp::Timestamp;
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::{Deserialize, Serialize};

use super::account::{Account, list_accounts};
use super::record::{RoleScopes, SeedRecord};
use super::{list_databases, retired, seed_user};
use crate::config::{self, Secret, SeedConfig, SeedUser, SeedUserRole};
use crate::random::random_uuid;
use crate::refuse;
use crate::sql::heartbeat::HEARTBEAT_DATABASE;
use crate::sql::{LossyUtf8Column, quote_literal};

pub(super) const TABLE: &str = "temporary_accounts";
/// `expires_at` is in Unix seconds.
pub(super) const COLUMNS: &str = "name VARBINARY(512) PRIMARY KEY, expires_at BIGINT UNSIGNED NOT NULL, \
    access BLOB NOT NULL, granted_by VARBINARY(255) NOT NULL";
const ANY_HOST: &str = "%";

/// An operator's request for a temporary account.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AccessRequest {
    pub name: String,
    pub role: SeedUserRole,
    pub databases: Vec<String>,
    pub lifetime_secs: u64,
    pub operator: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct TemporaryAccount {
    pub name: String,
    /// The role and its databases, as text.
    pub access: String,
    /// In RFC 3339 format.
    pub expires_at: String,
    pub granted_by: String,
}

/// A new temporary account, with the only copy of its password.
#[derive(Serialize, Deserialize)]
pub struct GrantedAccess {
    pub account: TemporaryAccount,
    pub password: String,
}

/// Creates the account. Refuses a name that any account or the manifest has, because the end would drop that account.
pub fn grant_access(connection: &mut Conn, seed_file: &Path, request: &AccessRequest) -> Result<GrantedAccess> {
    let AccessRequest { name, role, lifetime_secs, operator, .. } = request;
    let databases = check_request(connection, seed_file, request)?;
    let role_name = format!("{role:?}").to_lowercase();
    let access = if databases.is_empty() { role_name } else { format!("{role_name} of {}", databases.join(", ")) };
    // Record the account before it exists, so that it expires even if this fails halfway.
    let [name_sql, access_sql, operator_sql] = [name, &access, operator].map(|text| quote_literal(text));
    connection
        .query_drop(format!(
            "INSERT INTO {HEARTBEAT_DATABASE}.{TABLE} (name, expires_at, access, granted_by) \
             VALUES ({name_sql}, UNIX_TIMESTAMP() + {lifetime_secs}, {access_sql}, {operator_sql})"
        ))
        .context("could not record the account")?;
    let password = random_uuid()?.to_string().replace('-', "");
    let user = SeedUser {
        name: name.clone(),
        host: ANY_HOST.into(),
        password: Secret::from(password.clone()),
        role: *role,
        databases,
        may_create: Vec::new(),
        max_connections: 0,
    };
    seed_user(connection, &user, &RoleScopes::new())
        .with_context(|| format!("could not create the account. Run `galera-ctl access revoke {name}`, and retry"))?;
    let account = list_access(connection)?.into_iter().find(|account| account.name == *name);
    Ok(GrantedAccess { account: account.context("the account has already expired")?, password })
}

/// Returns the databases as the server names them.
fn check_request(connection: &mut Conn, seed_file: &Path, request: &AccessRequest) -> Result<Vec<String>> {
    let AccessRequest { name, role, databases, .. } = request;
    if name.is_empty() || name.chars().count() > 80 || name.contains(|c: char| c.is_whitespace() || c.is_control()) {
        refuse!("a user name has 1 to 80 characters and no spaces, unlike {name:?}");
    }
    let seed: SeedConfig = config::load(seed_file)?;
    let accounts: Vec<LossyUtf8Column> = connection.query("SELECT User FROM mysql.global_priv")?;
    if list_access(connection)?.iter().any(|account| account.name == *name) {
        refuse!("{name} already has temporary access. To replace it, first run `galera-ctl access revoke {name}`");
    }
    let declared = seed.users.iter().map(|user| &user.name).chain(&seed.removed_users);
    if accounts.iter().map(|user| &user.0).chain(declared).any(|taken| taken == name)
        || name.eq_ignore_ascii_case("public")
    {
        refuse!("the name {name} belongs to an account or a role, or is in the manifest. Choose another");
    }
    match (role, databases.is_empty()) {
        (SeedUserRole::Schema | SeedUserRole::Dml, true) => refuse!("this role needs at least one --database"),
        (SeedUserRole::Schema | SeedUserRole::Dml | SeedUserRole::Reader, _) | (_, true) => {}
        _ => refuse!("this role applies to the whole server, so it takes no --database"),
    }
    let existing = list_databases(connection)?;
    let ignores_case = connection.query_first("SELECT @@lower_case_table_names")? == Some(1);
    let find = |typed: &String| {
        let similar = existing.iter().find(|name| name.to_lowercase() == typed.to_lowercase());
        match existing.get(typed).or(if ignores_case { similar } else { None }) {
            Some(name) if crate::sql::privileges::is_system_database(name) => {
                refuse!("{name} is a system database. Only the role admin can use it")
            }
            Some(name) => Ok(name.clone()),
            None => match similar {
                Some(name) => refuse!("there is no database {typed:?}, but there is {name:?}"),
                None => refuse!("there is no database {typed:?}"),
            },
        }
    };
    databases.iter().map(find).collect()
}

/// Lists the temporary accounts, starting with the one that expires first.
pub fn list_access(connection: &mut Conn) -> Result<Vec<TemporaryAccount>> {
    let query =
        format!("SELECT name, access, expires_at, granted_by FROM {HEARTBEAT_DATABASE}.{TABLE} ORDER BY expires_at");
    let to_account = |(name, access, secs, by): (LossyUtf8Column, LossyUtf8Column, u64, LossyUtf8Column)| {
        let expires_at = Timestamp(secs.saturating_mul(1000)).to_rfc3339();
        TemporaryAccount { name: name.0, access: access.0, expires_at, granted_by: by.0 }
    };
    connection.query_map(query, to_account).context("could not list the temporary accounts")
}

/// Returns the names of the accounts whose lifetime ended at least `delay_secs` ago.
pub fn list_expired(connection: &mut Conn, delay_secs: u64) -> mysql::Result<Vec<String>> {
    let query = format!(
        "SET STATEMENT lock_wait_timeout = 1 FOR \
         SELECT name FROM {HEARTBEAT_DATABASE}.{TABLE} WHERE expires_at + {delay_secs} <= UNIX_TIMESTAMP()"
    );
    connection.query_map(query, |LossyUtf8Column(name)| name)
}

/// Drops a temporary account, which makes every member end its sessions. An account that the manifest has since
/// declared stays. The definer of a stored object is locked instead, because the object would fail without it.
pub fn revoke_access(connection: &mut Conn, name: &str) -> Result<()> {
    if list_access(connection)?.iter().all(|account| account.name != name) {
        refuse!("{name:?} has no temporary access. `galera-ctl access list` shows who has");
    }
    let account = Account::new(name, ANY_HOST);
    let is_seeded = SeedRecord::read(connection, None)?.scopes.contains_key(&account);
    if !is_seeded && is_definer(connection, &account)? {
        let existing = list_accounts(connection)?;
        retired::lock_account(connection, &account, None, &existing, false)
            .with_context(|| format!("could not lock user {account}"))?;
    } else if !is_seeded {
        retired::drop_account(connection, &account).with_context(|| format!("could not drop user {account}"))?;
    }
    let name = quote_literal(name);
    Ok(connection.query_drop(format!("DELETE FROM {HEARTBEAT_DATABASE}.{TABLE} WHERE name = {name}"))?)
}

/// A table that is locked for long counts as a use, so that the account ends on time.
fn is_definer(connection: &mut Conn, account: &Account) -> Result<bool> {
    let definer = quote_literal(&format!("{}@{}", account.name, account.host));
    let tables = ["mysql.proc", "mysql.event", "information_schema.VIEWS", "information_schema.TRIGGERS"];
    let uses = tables.map(|table| format!("EXISTS (SELECT 1 FROM {table} WHERE BINARY definer = {definer})"));
    let query = format!("SET STATEMENT lock_wait_timeout = 1 FOR SELECT {}", uses.join(" OR "));
    match connection.query_first(query) {
        Err(mysql::Error::MySqlError(_)) => Ok(true),
        is_used => Ok(is_used? == Some(true)),
    }
}
