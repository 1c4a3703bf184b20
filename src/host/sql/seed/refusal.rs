//! Finds the mistakes in `seed.yml` that show only beside the server's data, and the errors that no retry can fix.

use std::collections::BTreeSet;

use super::account::{Account, AccountLocks, RemovedUser};
use crate::config::SeedConfig;

/// Server errors that end without an operator: too many connections, no quorum, a shutdown, a lost certification, a
/// lock or statement timeout, and a killed session.
const TRANSIENT_ERRORS: [u16; 10] = [1040, 1047, 1053, 1020, 1180, 1213, 1205, 1969, 1317, 1927];

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SeedRefusal {
    #[error(
        "user {user} lists the database {listed}, but the existing one is named {existing}. Correct the name, or add \
         {listed} to seeded_databases"
    )]
    DatabaseCase { user: String, listed: String, existing: String },
    #[error(
        "removed_users lists {entry:?}, which matches no account, but {similar} exists. Correct or delete the entry"
    )]
    SimilarAccount { entry: String, similar: Account },
    #[error("removed_users lists {entry:?}, but {account} is a system account or a seeded user. Delete the entry")]
    ProtectedAccount { entry: String, account: Account },
}

/// Returns whether the failure of seeding may persist. It can also be a race with another member's seeding.
pub fn may_be_permanent(error: &anyhow::Error) -> bool {
    match error.downcast_ref() {
        Some(mysql::Error::MySqlError(error)) => !TRANSIENT_ERRORS.contains(&error.code),
        _ => error.is::<SeedRefusal>(),
    }
}

/// Refuses a database that differs from an existing one only by case, which would give the user no access to it.
pub(super) fn check_databases(wanted: &SeedConfig, existing: &BTreeSet<String>) -> Result<(), SeedRefusal> {
    let is_missing = |name: &&String| !existing.contains(*name) && wanted.databases.iter().all(|it| it.name != **name);
    for user in &wanted.users {
        for listed in user.databases.iter().filter(is_missing) {
            if let Some(similar) = existing.iter().find(|name| name.to_lowercase() == listed.to_lowercase()) {
                let [user, listed, existing] = [&user.name, listed, similar].map(String::clone);
                return Err(SeedRefusal::DatabaseCase { user, listed, existing });
            }
        }
    }
    Ok(())
}

/// Returns the accounts that `removed_users` names. Refuses an entry that seems to miss the account that it means.
pub(super) fn find_removed_accounts(
    wanted: &SeedConfig,
    existing: &AccountLocks,
    retired: &BTreeSet<Account>,
) -> Result<BTreeSet<Account>, SeedRefusal> {
    let declared: BTreeSet<Account> = wanted.users.iter().map(Account::of).collect();
    let is_protected = |account: &Account| account.is_system() || declared.contains(account);
    let known = || existing.keys().chain(retired).chain(&declared);
    let mut removed = BTreeSet::new();
    for entry in &wanted.removed_users {
        let user = RemovedUser::parse(entry, |name| known().any(|account| account.name == name));
        if let Some(account) = known().find(|account| user.matches(account) && is_protected(account)) {
            return Err(SeedRefusal::ProtectedAccount { entry: entry.clone(), account: account.clone() });
        }
        let is_similar = |it: &&Account| it.name.to_lowercase() == user.name.to_lowercase() && !is_protected(it);
        if !known().any(|account| user.matches(account))
            && let Some(similar) = existing.keys().find(is_similar)
        {
            return Err(SeedRefusal::SimilarAccount { entry: entry.clone(), similar: similar.unparked() });
        }
        removed.extend(existing.keys().filter(|account| user.matches(account)).cloned());
    }
    Ok(removed)
}

#[cfg(test)]
mod tests {
    use anyhow::Context;

    use super::*;

    fn seed(databases: &str, removed: &str) -> SeedConfig {
        let user = format!("{{name: app, host: '10.%', password: p, role: dml, databases: [{databases}]}}");
        serde_yaml::from_str(&format!("{{databases: [{{name: Blog}}], users: [{user}], removed_users: [{removed}]}}"))
            .unwrap()
    }

    #[test]
    fn database_is_refused_only_if_its_case_hides_an_existing_one() {
        let existing = ["shop", "blog"].map(str::to_owned).into();
        for (listed, is_accepted) in [("shop", true), ("Shop", false), ("Blog", true), ("later", true)] {
            assert_eq!(check_databases(&seed(listed, ""), &existing).is_ok(), is_accepted, "{listed}");
        }
    }

    #[test]
    fn removed_user_is_refused_if_it_misses_a_similar_account_or_names_a_needed_one() {
        let existing = [("app", "\\%"), ("erin", "%"), ("dana", "%"), ("root", "localhost")]
            .map(|(name, host)| (Account::new(name, host), false))
            .into();
        let retired = [Account::new("Dana", "%")].into();
        for (entry, expected) in [
            ("erin", "erin@%"),
            ("'app@%'", "app@\\%"),
            ("nobody", ""),
            ("Dana", ""),
            ("Erin", "but erin@% exists"),
            ("erin@10.0.0.1", "but erin@% exists"),
            ("'app@10.%'", "but app@10.% is a system account or a seeded user"),
            ("root@localhost", "but root@localhost is a system account"),
        ] {
            match find_removed_accounts(&seed("shop", entry), &existing, &retired) {
                Ok(found) => assert_eq!(found.iter().map(Account::to_string).collect::<String>(), expected, "{entry}"),
                Err(refusal) => {
                    assert!(expected.starts_with("but") && refusal.to_string().contains(expected), "{entry}")
                }
            }
        }
    }

    #[test]
    fn only_refusals_and_lasting_server_errors_may_be_permanent() {
        let server =
            |code| mysql::Error::from(mysql::MySqlError { state: String::new(), message: String::new(), code });
        let lost = mysql::Error::IoError(std::io::ErrorKind::UnexpectedEof.into());
        for (error, expected) in [(server(1273), true), (server(1213), false), (server(1047), false), (lost, false)] {
            assert_eq!(may_be_permanent(&Err::<(), _>(error).context("could not seed").unwrap_err()), expected);
        }
        assert!(may_be_permanent(&check_databases(&seed("A", ""), &["a".to_owned()].into()).unwrap_err().into()));
    }
}
