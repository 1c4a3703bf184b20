//! The name of an account, in the forms that SQL, the seed record and `removed_users` have.

use std::fmt;

use anyhow::{Context, Result};
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::config::SeedUser;
use crate::sql::{LossyUtf8Column, quote_literal};

/// The users of MariaDB itself, and the local administrator.
const SYSTEM_USERS: [&str; 4] = ["mariadb.sys", "mysql", "root", "vcap"];

/// A user name with a host pattern.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Account {
    pub name: String,
    pub host: String,
}

impl Account {
    /// MariaDB stores the host in lowercase.
    pub fn new(name: &str, host: &str) -> Account {
        Account { name: name.to_owned(), host: host.to_lowercase() }
    }

    pub fn of(user: &SeedUser) -> Account {
        Account::new(&user.name, &user.host)
    }

    pub fn to_sql(&self) -> String {
        format!("{}@{}", quote_literal(&self.name), quote_literal(&self.host))
    }

    /// Reverses [`Account::to_sql`].
    pub fn from_sql(text: &str) -> Option<Account> {
        let (name, host) = text.strip_prefix('\'')?.strip_suffix('\'')?.rsplit_once("'@'")?;
        let [name, host] = [name, host].map(|part| part.replace("''", "'").replace("\\\\", "\\"));
        Some(Account::new(&name, &host))
    }

    pub fn is_system(&self) -> bool {
        let is_local = self.host == "localhost" || (self.name == "vcap" && self.host == "127.0.0.1");
        is_local && SYSTEM_USERS.contains(&self.name.as_str())
    }

    pub fn has_one_address(&self) -> bool {
        !self.host.contains(['%', '_', '/'])
    }

    /// Returns this account under a host that no client matches.
    ///
    /// MariaDB finds a definer as it finds a client: by matching the text of its host against each account's pattern
    /// (`acl_getroot` in `sql/sql_acl.cc`). An escaped pattern matches only its own text, so it still is the definer.
    pub fn parked(&self) -> Account {
        let host = if self.has_one_address() {
            format!("{}.locked", self.host)
        } else {
            self.host.replace('%', "\\%").replace('_', "\\_").replace('/', "\\/")
        };
        Account { name: self.name.clone(), host }
    }

    /// Reverses [`Account::parked`], and returns any other account unchanged.
    pub fn unparked(&self) -> Account {
        let host = self.host.strip_suffix(".locked").unwrap_or(&self.host).replace('\\', "");
        Account { name: self.name.clone(), host }
    }
}

impl fmt::Display for Account {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.host)
    }
}

/// The server's accounts, each with whether it is locked.
pub(super) type AccountLocks = std::collections::BTreeMap<Account, bool>;

pub(super) fn list_accounts(connection: &mut Conn) -> Result<AccountLocks> {
    let rows: Vec<(LossyUtf8Column, LossyUtf8Column, bool)> = connection
        .query(
            "SELECT User, Host, COALESCE(JSON_EXTRACT(Priv, '$.account_locked'), '') IN ('true', '1') \
             FROM mysql.global_priv WHERE COALESCE(JSON_EXTRACT(Priv, '$.is_role'), '') NOT IN ('true', '1')",
        )
        .context("could not list the accounts")?;
    Ok(rows.into_iter().map(|(name, host, is_locked)| (Account::new(&name.0, &host.0), is_locked)).collect())
}

/// An entry of `removed_users`: a user name, or `name@host`, with or without quotes.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RemovedUser<'a> {
    pub name: &'a str,
    host: Option<&'a str>,
}

impl<'a> RemovedUser<'a> {
    /// A name may contain an `@`, so `is_user_name` decides whether the entry has a host.
    pub fn parse(entry: &'a str, is_user_name: impl Fn(&str) -> bool) -> RemovedUser<'a> {
        let unquote = |text: &'a str| {
            let inside = |quote| text.strip_prefix(quote)?.strip_suffix(quote);
            ['\'', '"', '`'].into_iter().find_map(inside).unwrap_or(text)
        };
        let trimmed = entry.trim();
        match ([entry, unquote(trimmed)].into_iter().find(|name| is_user_name(name)), trimmed.rsplit_once('@')) {
            (Some(name), _) => RemovedUser { name, host: None },
            (None, Some((name, host))) => RemovedUser { name: unquote(name), host: Some(unquote(host)) },
            (None, None) => RemovedUser { name: unquote(trimmed), host: None },
        }
    }

    pub fn matches(&self, account: &Account) -> bool {
        let is_host = |host: &str| [&account.host, &account.unparked().host].contains(&&host.to_lowercase());
        account.name == self.name && self.host.is_none_or(is_host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn account_is_read_back_from_its_sql_form() {
        for name in ["app", "it's", "a'@'b", "back\\'slash\\", "''"] {
            let account = Account::new(name, "10.%");
            assert_eq!(Account::from_sql(&account.to_sql()), Some(account));
        }
    }

    #[test]
    fn parked_host_has_no_wildcard_and_can_be_reversed() {
        for (host, parked) in [
            ("%", "\\%"),
            ("10._.%", "10.\\_.\\%"),
            ("10.0.0.0/255.0.0.0", "10.0.0.0\\/255.0.0.0"),
            ("10.0.0.1", "10.0.0.1.locked"),
        ] {
            let account = Account::new("app", host);
            assert_eq!((account.parked().host.as_str(), account.parked().unparked()), (parked, account));
        }
    }

    #[test]
    fn removed_user_matches_the_accounts_that_it_names() {
        let accounts = [("dana", "%"), ("dana", "10.\\%"), ("dana", "localhost"), ("dana@example.com", "%")]
            .map(|(name, host)| Account::new(name, host));
        let rows: [(&str, &[usize]); 10] = [
            ("dana", &[0, 1, 2]),
            (" 'dana' ", &[0, 1, 2]),
            ("dana@%", &[0]),
            ("'dana'@'%'", &[0]),
            ("`dana`@`10.%`", &[1]),
            ("dana@LocalHost", &[2]),
            ("dana@example.com", &[3]),
            ("dana@example.com@%", &[3]),
            ("Dana", &[]),
            ("dana@10.0.0.1", &[]),
        ];
        for (entry, expected) in rows {
            let removed = RemovedUser::parse(entry, |name| accounts.iter().any(|account| account.name == name));
            let matched: Vec<usize> = (0..accounts.len()).filter(|index| removed.matches(&accounts[*index])).collect();
            assert_eq!(matched, expected, "{entry}");
        }
    }
}
