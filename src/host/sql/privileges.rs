//! The privileges of each seeded role, and the statements that give an account exactly those.

use std::collections::{BTreeMap, BTreeSet};

use mysql::Conn;
use mysql::prelude::Queryable;

use super::heartbeat::HEARTBEAT_DATABASE;
use super::{LossyUtf8Column, quote_identifier, quote_literal};
use crate::config::{SeedUser, SeedUserRole, StoredObjectKind};

const GLOBAL: &str = "*.*";
const ALL: &str = "ALL PRIVILEGES";
const GRANT_OPTION: &str = "GRANT OPTION";
/// Without `LOCK TABLES`, because a table lock on any member stops all writes.
const READER: [&str; 2] = ["SELECT", "SHOW VIEW"];
/// These show the statements of other sessions and of the relay log, which can contain password hashes.
const MONITOR: [&str; 2] = ["PROCESS", "SLAVE MONITOR"];
/// The databases that hold password hashes, digests of the passwords or the text of statements.
const SYSTEM_DATABASES: [&str; 4] = [HEARTBEAT_DATABASE, "mysql", "performance_schema", "sys"];
const EVERY_DATABASE: &str = "`%`.*";
/// `mariadb-dump --routines` silently omits the routines unless it can read this table.
const ROUTINES_TABLE: &str = "`mysql`.`proc`";
/// Each of these reads the binary log, which holds deleted rows and the text of statements.
const BINLOG_ACCESS: [&str; 2] = ["BINLOG MONITOR", "REPLICATION SLAVE"];
const DML: [&str; 7] = ["SELECT", "INSERT", "UPDATE", "DELETE", "LOCK TABLES", "EXECUTE", "SHOW VIEW"];
/// What the role `schema` has besides [`DML`].
const DDL: [&str; 7] = ["DELETE HISTORY", "CREATE", "DROP", "ALTER", "INDEX", "REFERENCES", "CREATE TEMPORARY TABLES"];

/// An account's privileges by scope, both spelled as in `SHOW GRANTS`.
type Grants = BTreeMap<String, BTreeSet<String>>;

pub(super) fn is_system_database(name: &str) -> bool {
    SYSTEM_DATABASES.contains(&name) || name == "information_schema"
}

pub(super) fn read_grants(connection: &mut Conn, user: &SeedUser) -> mysql::Result<Grants> {
    let lines = connection.query_map(format!("SHOW GRANTS FOR {}", account(user)), |LossyUtf8Column(line)| line)?;
    Ok(lines.iter().filter_map(|line| parse_grant(line, user)).collect())
}

/// Parses a grant of privileges to the user. `SHOW GRANTS` also lists those of the account's roles.
fn parse_grant(line: &str, user: &SeedUser) -> Option<(String, BTreeSet<String>)> {
    let (privileges, rest) = line.strip_prefix("GRANT ")?.split_once(" ON ")?;
    let (scope, options) = rest.split_once(&format!(" TO {}@", quote_identifier(&user.name)))?;
    let grant_option = options.contains(" WITH GRANT OPTION").then_some(GRANT_OPTION);
    let privileges = privileges.split(", ").filter(|name| *name != "USAGE").chain(grant_option);
    Some((scope.to_owned(), privileges.map(str::to_owned).collect()))
}

fn account(user: &SeedUser) -> String {
    format!("{}@{}", quote_literal(&user.name), quote_literal(&user.host))
}

pub(super) fn grants_of_role(user: &SeedUser) -> Grants {
    let to_set = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    // In a GRANT, `_` and `%` are wildcards unless escaped.
    let scope = |name: &str| {
        format!("{}.*", quote_identifier(&name.replace('\\', "\\\\").replace('_', "\\_").replace('%', "\\%")))
    };
    let on_databases = |names: &[&str]| user.databases.iter().map(|name| (scope(name), to_set(names))).collect();
    // MariaDB cannot revoke a part of a grant, but it uses only the most specific grant that matches a database. One that
    // allows no reading therefore excludes its database.
    let read_everything = || {
        let exclusions = SYSTEM_DATABASES.map(|name| (scope(name), to_set(&["SHOW VIEW"])));
        let readable = [(EVERY_DATABASE.to_owned(), to_set(&READER)), (ROUTINES_TABLE.to_owned(), to_set(&["SELECT"]))];
        exclusions.into_iter().chain(readable)
    };
    match user.role {
        SeedUserRole::Minimal => Grants::new(),
        SeedUserRole::Reader if user.databases.is_empty() => read_everything().collect(),
        SeedUserRole::Reader => on_databases(&READER),
        SeedUserRole::Monitor => [(GLOBAL.to_owned(), to_set(&MONITOR))].into(),
        SeedUserRole::Replica => {
            read_everything().chain([(GLOBAL.to_owned(), to_set(&[MONITOR, BINLOG_ACCESS].concat()))]).collect()
        }
        SeedUserRole::Admin => [(GLOBAL.to_owned(), to_set(&[ALL, GRANT_OPTION]))].into(),
        SeedUserRole::Dml => on_databases(&DML),
        SeedUserRole::Schema => {
            let optional = user.may_create.iter().flat_map(|kind| match kind {
                StoredObjectKind::Views => ["CREATE VIEW"].as_slice(),
                StoredObjectKind::Routines => &["CREATE ROUTINE", "ALTER ROUTINE"],
                StoredObjectKind::Triggers => &["TRIGGER"],
                StoredObjectKind::Events => &["EVENT"],
            });
            on_databases(&DML.iter().chain(&DDL).chain(optional).copied().collect::<Vec<_>>())
        }
    }
}

/// Returns the statements that change the `current` grants to those of the user's role. Grants outside the scopes of
/// that role and of the former one are the operator's, and stay.
///
/// Grants on databases come first and global changes last, so that the account never lacks what it keeps. The grant on
/// [`EVERY_DATABASE`] exists only while its exclusions do.
pub(super) fn statements_for_role(user: &SeedUser, former_scopes: &BTreeSet<String>, current: &Grants) -> Vec<String> {
    let (account, mut wanted, mut ranked) = (account(user), grants_of_role(user), Vec::new());
    for scope in former_scopes {
        wanted.entry(scope.clone()).or_default();
    }
    for (scope, wanted) in &wanted {
        let (grant_rank, revoke_rank) = match scope.as_str() {
            GLOBAL => (4, 3),
            EVERY_DATABASE => (1, 1),
            _ => (0, 2),
        };
        let mut current = current.get(scope).cloned().unwrap_or_default();
        if wanted.contains(ALL) {
            if current != *wanted {
                // Before anything is revoked from a former role's databases.
                ranked.push((0, format!("GRANT {ALL} ON {scope} TO {account} WITH {GRANT_OPTION}")));
            }
            continue;
        }
        if current.remove(ALL) {
            // Naming the privileges of a database keeps the remaining ones in force throughout.
            if scope == GLOBAL || wanted.is_empty() {
                ranked.push((revoke_rank, format!("REVOKE {ALL} ON {scope} FROM {account}")));
            } else {
                let optional = ["CREATE VIEW", "CREATE ROUTINE", "ALTER ROUTINE", "TRIGGER", "EVENT"];
                current.extend(DML.into_iter().chain(DDL).chain(optional).map(str::to_owned));
            }
        }
        let list = |from: &BTreeSet<String>, without| {
            Some(from.difference(without).cloned().collect::<Vec<_>>().join(", ")).filter(|list| !list.is_empty())
        };
        ranked.extend(list(&current, wanted).map(|it| (revoke_rank, format!("REVOKE {it} ON {scope} FROM {account}"))));
        ranked.extend(list(wanted, &current).map(|it| (grant_rank, format!("GRANT {it} ON {scope} TO {account}"))));
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.into_iter().map(|(_, statement)| statement).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_difference_to_the_role_is_granted_or_revoked() {
        let admin = "GRANT ALL PRIVILEGES ON *.* TO `a`@`%` IDENTIFIED BY PASSWORD '*9' WITH GRANT OPTION MAX_USER_CONNECTIONS 2";
        let owner = "GRANT ALL PRIVILEGES ON `x\\_y`.* TO `a`@`%`";
        let rows: [(_, _, &[&str]); 9] = [
            ("admin", admin, &[]),
            ("minimal", admin, &["REVOKE ALL PRIVILEGES ON *.*", "REVOKE GRANT OPTION ON *.*"]),
            ("minimal", owner, &["REVOKE ALL PRIVILEGES ON `x\\_y`.*"]),
            ("minimal", "GRANT ALL PRIVILEGES ON `x`.* TO `a`@`%`", &[]),
            (
                "reader, databases: [x_y]",
                "GRANT SELECT, PROCESS, SHOW VIEW, SLAVE MONITOR ON *.* TO `a`@`%`",
                &["GRANT SELECT, SHOW VIEW ON `x\\_y`.*", "REVOKE PROCESS, SELECT, SHOW VIEW, SLAVE MONITOR ON *.*"],
            ),
            (
                "monitor",
                "GRANT SELECT, PROCESS ON *.* TO `a`@`%`",
                &["REVOKE SELECT ON *.*", "GRANT SLAVE MONITOR ON *.*"],
            ),
            (
                "schema, databases: [x_y], may_create: [views]",
                owner,
                &["REVOKE ALTER ROUTINE, CREATE ROUTINE, EVENT, TRIGGER ON `x\\_y`.*"],
            ),
            ("schema, databases: [x_y], may_create: [views, routines, triggers, events]", owner, &[]),
            (
                "dml, databases: [x_y]",
                "GRANT SELECT, INSERT, UPDATE, DELETE, DROP, LOCK TABLES, EXECUTE ON `x\\_y`.* TO `a`@`%`",
                &["GRANT SHOW VIEW ON `x\\_y`.*", "REVOKE DROP ON `x\\_y`.*"],
            ),
        ];
        for (role, line, expected) in rows {
            let user = serde_yaml::from_str(&format!("{{name: a, host: '%', password: p, role: {role}}}")).unwrap();
            let former_scopes = [GLOBAL, "`x\\_y`.*"].map(str::to_owned).into();
            let statements =
                statements_for_role(&user, &former_scopes, &parse_grant(line, &user).into_iter().collect());
            let shortened: Vec<_> = statements.iter().map(|it| it.rsplitn(3, ' ').last().unwrap()).collect();
            assert_eq!(shortened, expected, "{role}: {line}");
        }
    }

    #[test]
    fn grant_on_every_database_never_exists_without_its_exclusions() {
        let user = |role| serde_yaml::from_str(&format!("{{name: a, host: '%', password: p, role: {role}}}")).unwrap();
        let grants = grants_of_role(&user("reader"));
        let granted = statements_for_role(&user("reader"), &BTreeSet::new(), &Grants::new());
        let revoked = statements_for_role(&user("minimal"), &grants.keys().cloned().collect(), &grants);
        let position = |statements: &[String]| statements.iter().position(|it| it.contains(EVERY_DATABASE));
        assert_eq!((position(&granted), position(&revoked)), (Some(grants.len() - 1), Some(0)));
    }
}
