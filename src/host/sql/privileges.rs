//! The privileges of each seeded role, and the statements that give an account exactly those.

use std::collections::{BTreeMap, BTreeSet};

use mysql::Conn;
use mysql::prelude::Queryable;

use super::{LossyUtf8Column, quote_identifier, quote_literal};
use crate::config::{SeedUser, SeedUserRole, StoredObjectKind};

const GLOBAL: &str = "*.*";
const ALL: &str = "ALL PRIVILEGES";
const GRANT_OPTION: &str = "GRANT OPTION";
/// Without `LOCK TABLES`, because a table lock on any member stops all writes.
const READER: [&str; 4] = ["SELECT", "SHOW VIEW", "PROCESS", "SLAVE MONITOR"];
/// Each of these reads the binary log, which holds deleted rows and the text of statements.
const BINLOG_ACCESS: [&str; 2] = ["BINLOG MONITOR", "REPLICATION SLAVE"];
const DML: [&str; 7] = ["SELECT", "INSERT", "UPDATE", "DELETE", "LOCK TABLES", "EXECUTE", "SHOW VIEW"];
/// What the role `schema` has besides [`DML`].
const DDL: [&str; 7] = ["DELETE HISTORY", "CREATE", "DROP", "ALTER", "INDEX", "REFERENCES", "CREATE TEMPORARY TABLES"];

/// An account's privileges by scope, both spelled as in `SHOW GRANTS`.
type Grants = BTreeMap<String, BTreeSet<String>>;

pub(super) fn read_grants(connection: &mut Conn, user: &SeedUser) -> mysql::Result<Grants> {
    let lines = connection.query_map(format!("SHOW GRANTS FOR {}", account(user)), |LossyUtf8Column(line)| line)?;
    Ok(lines.iter().filter_map(|line| parse_grant(line, user)).collect())
}

/// Parses a global or database grant. `SHOW GRANTS` also lists those of tables, and of the account's roles.
fn parse_grant(line: &str, user: &SeedUser) -> Option<(String, BTreeSet<String>)> {
    let (privileges, rest) = line.strip_prefix("GRANT ")?.split_once(" ON ")?;
    let (database, options) = rest.split_once(&format!(".* TO {}@", quote_identifier(&user.name)))?;
    let grant_option = options.contains(" WITH GRANT OPTION").then_some(GRANT_OPTION);
    let privileges = privileges.split(", ").filter(|name| *name != "USAGE").chain(grant_option);
    Some((format!("{database}.*"), privileges.map(str::to_owned).collect()))
}

pub(super) fn account(user: &SeedUser) -> String {
    format!("{}@{}", quote_literal(&user.name), quote_literal(&user.host))
}

pub(super) fn grants_of_role(user: &SeedUser) -> Grants {
    let to_set = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
    // In a GRANT, `_` and `%` are wildcards unless escaped.
    let scope = |name: &String| quote_identifier(&name.replace('\\', "\\\\").replace('_', "\\_").replace('%', "\\%"));
    let on_databases =
        |names: &[&str]| user.databases.iter().map(|name| (format!("{}.*", scope(name)), to_set(names))).collect();
    match user.role {
        SeedUserRole::Minimal => Grants::new(),
        SeedUserRole::Reader => [(GLOBAL.to_owned(), to_set(&READER))].into(),
        SeedUserRole::Monitor => [(GLOBAL.to_owned(), to_set(&READER[2..]))].into(),
        SeedUserRole::Replica => [(GLOBAL.to_owned(), to_set(&[&READER[..], &BINLOG_ACCESS].concat()))].into(),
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
pub(super) fn statements_for_role(user: &SeedUser, former_scopes: &[String], current: &Grants) -> Vec<String> {
    let (account, mut wanted, mut statements) = (account(user), grants_of_role(user), Vec::new());
    for scope in former_scopes {
        wanted.entry(scope.clone()).or_default();
    }
    // The global scope sorts first. Revoke it last, so that a former administrator never lacks its databases.
    for (scope, wanted) in wanted.iter().rev() {
        let mut current = current.get(scope).cloned().unwrap_or_default();
        if wanted.contains(ALL) {
            statements.extend(
                (current != *wanted).then(|| format!("GRANT {ALL} ON {scope} TO {account} WITH {GRANT_OPTION}")),
            );
            continue;
        }
        if current.remove(ALL) {
            // Naming the privileges of a database keeps the remaining ones in force throughout.
            if scope == GLOBAL || wanted.is_empty() {
                statements.push(format!("REVOKE {ALL} ON {scope} FROM {account}"));
            } else {
                let optional = ["CREATE VIEW", "CREATE ROUTINE", "ALTER ROUTINE", "TRIGGER", "EVENT"];
                current.extend(DML.into_iter().chain(DDL).chain(optional).map(str::to_owned));
            }
        }
        let list = |from: &BTreeSet<String>, without| {
            Some(from.difference(without).cloned().collect::<Vec<_>>().join(", ")).filter(|list| !list.is_empty())
        };
        statements.extend(list(&current, wanted).map(|list| format!("REVOKE {list} ON {scope} FROM {account}")));
        statements.extend(list(wanted, &current).map(|list| format!("GRANT {list} ON {scope} TO {account}")));
    }
    statements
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
                "reader",
                "GRANT SELECT, RELOAD ON *.* TO `a`@`%`",
                &["REVOKE RELOAD ON *.*", "GRANT PROCESS, SHOW VIEW, SLAVE MONITOR ON *.*"],
            ),
            (
                "replica",
                "GRANT SELECT, PROCESS, SHOW VIEW, SLAVE MONITOR ON *.* TO `a`@`%`",
                &["GRANT BINLOG MONITOR, REPLICATION SLAVE ON *.*"],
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
                &["REVOKE DROP ON `x\\_y`.*", "GRANT SHOW VIEW ON `x\\_y`.*"],
            ),
        ];
        for (role, line, expected) in rows {
            let user = serde_yaml::from_str(&format!("{{name: a, host: '%', password: p, role: {role}}}")).unwrap();
            let former_scopes = [GLOBAL, "`x\\_y`.*"].map(str::to_owned);
            let statements =
                statements_for_role(&user, &former_scopes, &parse_grant(line, &user).into_iter().collect());
            let shortened: Vec<_> = statements.iter().map(|it| it.rsplitn(3, ' ').last().unwrap()).collect();
            assert_eq!(shortened, expected, "{role}: {line}");
        }
    }
}
