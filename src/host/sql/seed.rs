//! Creates the configured databases and users. Seeding runs each time a member starts and reaches Synced, but executes
//! DDL only if something differs, because replicated DDL blocks the whole cluster.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;
use sha1::{Digest, Sha1};

use super::heartbeat::HEARTBEAT_DATABASE;
use crate::config::{SeedConfig, SeedUser, SeedUserRole};
use crate::files::{read_if_exists, write_atomically};
use crate::sql::{LossyUtf8Column, quote_identifier, quote_literal};

/// Records which `seed.yml` this member last applied. During a rolling deploy, a member that restarts with the old
/// configuration must not revert the new passwords.
#[derive(Debug)]
pub struct AppliedSeedDigest {
    path: PathBuf,
    applied_digest: Option<String>,
    current_digest: String,
}

impl AppliedSeedDigest {
    /// Loads the digest of the last applied `seed.yml` from `state_dir`, and computes that of `seed_file`.
    pub fn load(state_dir: &Path, seed_file: &Path) -> Result<AppliedSeedDigest> {
        let text = std::fs::read(seed_file).with_context(|| format!("could not read {}", seed_file.display()))?;
        let current_digest = Sha1::digest(text).iter().map(|byte| format!("{byte:02x}")).collect();
        let path = state_dir.join("seeded");
        let applied_digest = read_if_exists(&path).with_context(|| format!("could not read {}", path.display()))?;
        Ok(AppliedSeedDigest { path, applied_digest, current_digest })
    }

    /// Returns whether this member has already applied the current `seed.yml`.
    pub fn is_current_config_applied(&self) -> bool {
        self.applied_digest.as_ref() == Some(&self.current_digest)
    }

    /// Persists that this member has applied the current `seed.yml`.
    pub fn mark_applied(&self) -> Result<()> {
        if self.is_current_config_applied() {
            Ok(())
        } else {
            write_atomically(&self.path, self.current_digest.as_bytes(), 0o640)
        }
    }
}

/// Creates missing databases and users. Unless `already_applied` is set, also updates existing users and drops removed
/// ones. Returns a description of each change, without secrets.
pub fn seed_databases_and_users(
    connection: &mut Conn,
    wanted: &SeedConfig,
    already_applied: bool,
) -> Result<Vec<String>> {
    // Reset `sql_mode`, so that quoting does not depend on the server's configuration.
    connection.query_drop("SET SESSION sql_mode = ''").context("could not set the session's sql_mode")?;
    let mut changed = Vec::new();
    let existing: Vec<LossyUtf8Column> =
        connection.query("SELECT SCHEMA_NAME FROM information_schema.SCHEMATA").context("could not list databases")?;
    for database in wanted.databases.iter().map(String::as_str).chain([HEARTBEAT_DATABASE]) {
        if !existing.iter().any(|LossyUtf8Column(name)| name == database) {
            connection
                .query_drop(format!("CREATE DATABASE IF NOT EXISTS {}", quote_identifier(database)))
                .with_context(|| format!("could not create database {database}"))?;
            changed.push(format!("database {database}"));
        }
    }
    let heartbeat_table: Option<u8> = connection
        .exec_first(
            "SELECT 1 FROM information_schema.TABLES WHERE TABLE_SCHEMA = ? AND TABLE_NAME = 'heartbeat'",
            (HEARTBEAT_DATABASE,),
        )
        .context("could not check for the heartbeat table")?;
    if heartbeat_table.is_none() {
        connection
            .query_drop(format!(
                "CREATE TABLE IF NOT EXISTS {HEARTBEAT_DATABASE}.heartbeat \
                 (id INT PRIMARY KEY, token CHAR(36) NOT NULL) ENGINE=InnoDB"
            ))
            .context("could not create the heartbeat table")?;
        changed.push(format!("table {HEARTBEAT_DATABASE}.heartbeat"));
    }
    for user in &wanted.users {
        if seed_user(connection, user, already_applied)
            .with_context(|| format!("could not seed user {}@{}", user.name, user.host))?
        {
            changed.push(format!("user {}@{}", user.name, user.host));
        }
    }
    for name in wanted.removed_users.iter().filter(|_| !already_applied) {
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

/// Returns the host part of every account with this user name.
fn account_hosts(connection: &mut Conn, name: &str) -> Result<Vec<String>> {
    connection
        .exec(
            "SELECT Host FROM mysql.global_priv WHERE User = ? AND NOT COALESCE(JSON_VALUE(Priv, '$.is_role'), 0)",
            (name,),
        )
        .with_context(|| format!("could not look up user {name}"))
}

fn seed_user(connection: &mut Conn, user: &SeedUser, already_applied: bool) -> Result<bool> {
    // Hash locally: a plaintext password in a statement would appear in the server's logs and process list.
    let hash = native_password_hash(user.password.reveal());
    let current: Option<(String, u32)> = connection.exec_first(
        "SELECT COALESCE(JSON_VALUE(Priv, '$.authentication_string'), ''), \
         COALESCE(JSON_VALUE(Priv, '$.max_user_connections'), 0) \
         FROM mysql.global_priv WHERE User = ? AND Host = ?",
        (&user.name, &user.host),
    )?;
    if already_applied && current.is_some() {
        return Ok(false);
    }
    let (current, current_max_connections) = current.unzip();
    let account = format!("{}@{}", quote_literal(&user.name), quote_literal(&user.host));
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
    let granted: Vec<String> =
        connection.query_map(format!("SHOW GRANTS FOR {account}"), |LossyUtf8Column(grant)| grant)?;
    let has = |grant: &str| granted.iter().any(|line| line.starts_with(grant));
    match user.role {
        SeedUserRole::Minimal => {}
        SeedUserRole::Reader | SeedUserRole::Backup => {
            let privileges = global_privileges(user.role);
            if !has_global_privileges(&granted, privileges) {
                connection.query_drop(format!("GRANT {} ON *.* TO {account}", privileges.join(", ")))?;
                changed = true;
            }
        }
        SeedUserRole::Admin => {
            if !granted.iter().any(|g| g.starts_with("GRANT ALL PRIVILEGES ON *.*") && g.ends_with("WITH GRANT OPTION"))
            {
                connection.query_drop(format!("GRANT ALL PRIVILEGES ON *.* TO {account} WITH GRANT OPTION"))?;
                changed = true;
            }
        }
        SeedUserRole::Schema => {
            for database in &user.databases {
                // In a GRANT, `_` and `%` are wildcards unless escaped.
                let name = quote_identifier(&database.replace('\\', "\\\\").replace('_', "\\_").replace('%', "\\%"));
                if !has(&format!("GRANT ALL PRIVILEGES ON {name}.*")) {
                    connection.query_drop(format!("GRANT ALL PRIVILEGES ON {name}.* TO {account}"))?;
                    changed = true;
                }
            }
        }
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
    twice.iter().fold(String::from("*"), |hash, byte| format!("{hash}{byte:02X}"))
}

/// Returns the global privileges of the reader and backup roles, spelled as in `SHOW GRANTS`.
fn global_privileges(role: SeedUserRole) -> &'static [&'static str] {
    match role {
        SeedUserRole::Reader => &["SELECT", "PROCESS", "BINLOG MONITOR"],
        SeedUserRole::Backup => {
            &["SELECT", "RELOAD", "PROCESS", "LOCK TABLES", "BINLOG MONITOR", "SHOW VIEW", "EVENT", "TRIGGER"]
        }
        SeedUserRole::Admin | SeedUserRole::Schema | SeedUserRole::Minimal => &[],
    }
}

fn has_global_privileges(granted: &[String], privileges: &[&str]) -> bool {
    let has = |grant: &str| grant == "ALL PRIVILEGES" || privileges.iter().all(|p| grant.split(", ").any(|g| g == *p));
    granted.iter().any(|line| {
        let grant = line.strip_prefix("GRANT ").and_then(|rest| rest.split_once(" ON *.* TO "));
        grant.is_some_and(|(grant, _)| has(grant))
    })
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

    #[test]
    fn missing_global_privileges_are_detected() {
        for (granted, role, expected) in [
            (
                "GRANT SELECT, PROCESS, BINLOG MONITOR ON *.* TO `a`@`%` IDENTIFIED BY PASSWORD '*9'",
                SeedUserRole::Reader,
                true,
            ),
            ("GRANT SELECT, RELOAD, PROCESS, BINLOG MONITOR ON *.* TO `a`@`%`", SeedUserRole::Reader, true),
            ("GRANT ALL PRIVILEGES ON *.* TO `a`@`%` WITH GRANT OPTION", SeedUserRole::Backup, true),
            ("GRANT SELECT, PROCESS ON *.* TO `a`@`%`", SeedUserRole::Reader, false),
            ("GRANT SELECT, PROCESS, BINLOG MONITOR ON `x`.* TO `a`@`%`", SeedUserRole::Reader, false),
            ("GRANT USAGE ON *.* TO `a`@`%`", SeedUserRole::Backup, false),
        ] {
            assert_eq!(has_global_privileges(&[granted.to_owned()], global_privileges(role)), expected, "{granted}");
        }
    }
}
