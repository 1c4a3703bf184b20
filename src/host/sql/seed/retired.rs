//! Locks and drops the accounts that the manifest no longer has, and unlocks those that it has again.
//!
//! A locked account keeps its privileges, so the views, triggers, routines and events that it defined keep working.
//!
//! After a change of `host`, the user has two accounts, and MariaDB chooses by the client's address. It would give a
//! client the locked account if that is more specific, and otherwise add the locked account's database privileges to the
//! session. The locked account is therefore [parked](Account::parked).
//!
//! The table `retired_accounts` has a row for each account that was locked or dropped here. It tells those locks from an
//! operator's, keeps a member with the old manifest from creating the account again, and makes each member
//! [end its sessions](super::sessions).

use std::collections::BTreeSet;

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::account::{Account, AccountLocks};
use crate::sql::heartbeat::HEARTBEAT_DATABASE;
use crate::sql::{LossyUtf8Column, quote_literal};

pub(super) const TABLE: &str = "retired_accounts";
/// `token` is new for each lock or drop.
pub(super) const COLUMNS: &str =
    "name VARBINARY(512), host VARBINARY(765), token CHAR(36) NOT NULL, PRIMARY KEY (name, host)";

pub(super) fn list_retired(connection: &mut Conn) -> Result<BTreeSet<Account>> {
    let rows: Vec<(LossyUtf8Column, LossyUtf8Column)> = connection
        .query(format!("SELECT name, host FROM {HEARTBEAT_DATABASE}.{TABLE}"))
        .context("could not list the retired accounts")?;
    Ok(rows.into_iter().map(|(name, host)| Account::new(&name.0, &host.0)).collect())
}

/// Locks `account`, which exists under its own host or parked. `successor` is the manifest's account of the same name.
/// Returns whether anything changed.
pub(super) fn lock_account(
    connection: &mut Conn,
    account: &Account,
    successor: Option<&Account>,
    existing: &AccountLocks,
    is_recorded: bool,
) -> Result<bool> {
    let parked = account.parked();
    let (current, mut changed) = (if existing.contains_key(&parked) { &parked } else { account }, !is_recorded);
    if current == &parked && existing.contains_key(account) {
        // A member of release 0.9.0 has created the account again.
        connection.query_drop(format!("DROP USER IF EXISTS {}", account.to_sql()))?;
        changed = true;
    }
    if existing.get(current) == Some(&false) {
        connection.query_drop(format!("ALTER USER {} ACCOUNT LOCK", current.to_sql()))?;
        changed = true;
    }
    if changed {
        record_retirement(connection, account)?;
    }
    let needs_parking = match successor {
        // One address cannot be escaped. If the successor covers it, the successor becomes the definer.
        Some(successor) if account.has_one_address() => host_matches(connection, &successor.host, &account.host)?,
        Some(_) => true,
        None => false,
    };
    let wanted = if needs_parking { &parked } else { account };
    if wanted != current {
        connection.query_drop(format!("RENAME USER {} TO {}", current.to_sql(), wanted.to_sql()))?;
    }
    Ok(changed || wanted != current)
}

pub(super) fn drop_account(connection: &mut Conn, account: &Account) -> Result<()> {
    connection.query_drop(format!("DROP USER IF EXISTS {}", account.to_sql()))?;
    record_retirement(connection, &account.unparked())
}

/// Gives a parked account its own host again. It stays locked.
pub(super) fn unpark_account(connection: &mut Conn, account: &Account, existing: &AccountLocks) -> Result<()> {
    let parked = account.parked();
    match (existing.contains_key(&parked), existing.contains_key(account)) {
        (true, false) => connection.query_drop(format!("RENAME USER {} TO {}", parked.to_sql(), account.to_sql()))?,
        (true, true) => connection.query_drop(format!("DROP USER IF EXISTS {}", parked.to_sql()))?,
        (false, _) => {}
    }
    Ok(())
}

pub(super) fn unlock_account(connection: &mut Conn, account: &Account) -> Result<()> {
    connection.query_drop(format!("ALTER USER {} ACCOUNT UNLOCK", account.to_sql()))?;
    let [name, host] = [&account.name, &account.host].map(|part| quote_literal(part));
    Ok(connection
        .query_drop(format!("DELETE FROM {HEARTBEAT_DATABASE}.{TABLE} WHERE name = {name} AND host = {host}"))?)
}

fn record_retirement(connection: &mut Conn, account: &Account) -> Result<()> {
    let [name, host] = [&account.name, &account.host].map(|part| quote_literal(part));
    Ok(connection.query_drop(format!(
        "REPLACE INTO {HEARTBEAT_DATABASE}.{TABLE} (name, host, token) VALUES ({name}, {host}, UUID())"
    ))?)
}

/// Returns whether a client at `address` matches the host of an account.
fn host_matches(connection: &mut Conn, host: &str, address: &str) -> Result<bool> {
    let address = quote_literal(address);
    let condition = match host.split_once('/') {
        Some((network, mask)) => {
            let [network, mask] = [network, mask].map(quote_literal);
            format!("INET_ATON({address}) & INET_ATON({mask}) = INET_ATON({network})")
        }
        None => format!("{address} LIKE {}", quote_literal(host)),
    };
    Ok(connection.query_first(format!("SELECT ({condition}) IS TRUE"))? == Some(true))
}
