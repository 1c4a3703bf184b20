//! Matches the database and table names that an operator typed with the ones that exist.

use std::collections::BTreeSet;

use anyhow::Result;
use host::config::{ConfigError, MemberConfig};
use host::sql::quote_identifier;
use terminal::escape_control_characters;

use super::session::CheckSession;
use super::{CheckOptions, TableName, list_tables};

/// Returns the existing databases and tables that the typed names stand for. Fails with a [`ConfigError`] unless each
/// name has one match, so that a typing error cannot pass as a successful check.
pub fn resolve_scope(
    config: &MemberConfig,
    databases: &[String],
    tables: &[String],
) -> Result<(Vec<String>, Vec<TableName>)> {
    if databases.is_empty() && tables.is_empty() {
        return Ok(Default::default());
    }
    let (everything, mut ignore_progress) = (CheckOptions::default(), |_: &_| {});
    let mut session = CheckSession::new(config, &everything, &mut ignore_progress);
    session.exclude_unavailable_members()?;
    let existing: Vec<TableName> = list_tables(&session, &everything)?.0.into_keys().collect();
    Ok((
        databases.iter().map(|typed| find_database(&existing, typed)).collect::<Result<_, _>>()?,
        tables.iter().map(|typed| find_table(&existing, typed)).collect::<Result<_, _>>()?,
    ))
}

fn find_database(existing: &[TableName], typed: &str) -> Result<String, ConfigError> {
    let names: BTreeSet<&String> = existing.iter().map(|name| &name.database).collect();
    let candidates = names.into_iter().map(|name| (name.clone(), vec![quote_identifier(name), name.clone()]));
    find_one(candidates.collect(), typed, "a table in database")
}

fn find_table(existing: &[TableName], typed: &str) -> Result<TableName, ConfigError> {
    let forms_of = |name: &TableName| {
        let TableName { database, table } = name;
        vec![name.to_string(), format!("{database}.{table}"), format!("{database}/{table}")]
    };
    let candidates = existing.iter().map(|name| (name.clone(), forms_of(name))).collect();
    match typed.parse::<TableName>() {
        Ok(parsed) => find_one(candidates, &parsed.to_string(), "a table"),
        Err(reason) if !typed.contains(['.', '/']) => Err(ConfigError::new(format!("{typed:?}: {reason}"))),
        Err(_) => find_one(candidates, typed, "a table"),
    }
}

/// Returns the candidate that has `typed` among its forms. An exact match wins over one that differs in letter case,
/// outer spaces or the escaping of line breaks. The first form of a candidate is unique.
fn find_one<T: Clone>(candidates: Vec<(T, Vec<String>)>, typed: &str, kind: &str) -> Result<T, ConfigError> {
    let as_typed: fn(&str) -> String = str::to_owned;
    let as_printed: fn(&str) -> String = |text| escape_control_characters(text.trim());
    let without_case: fn(&str) -> String = |text| escape_control_characters(text.trim()).to_lowercase();
    for normalize in [as_typed, as_printed, without_case] {
        let wanted = normalize(typed);
        let found: Vec<_> =
            candidates.iter().filter(|(_, forms)| forms.iter().any(|it| normalize(it) == wanted)).collect();
        match found.as_slice() {
            [] => {}
            [(only, _)] => return Ok(only.clone()),
            _ => {
                let names: Vec<_> =
                    found.iter().filter_map(|(_, forms)| forms.first().map(|it| as_printed(it))).collect();
                return Err(ConfigError::new(format!(
                    "{} is ambiguous; write {}",
                    as_printed(typed),
                    names.join(" or ")
                )));
            }
        }
    }
    Err(ConfigError::new(format!(
        "no member has {kind} {}; check the name. Views and system databases cannot be checked",
        as_printed(typed)
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn existing() -> Vec<TableName> {
        [("shop", "orders"), ("shop", "Items"), ("shop", "ITEMS"), ("my.db", "crème"), ("shop", "two\nlines")]
            .map(|(database, table)| TableName { database: database.into(), table: table.into() })
            .into()
    }

    #[test]
    fn every_printed_form_names_the_table() {
        for (forms, index) in [
            (&["shop.orders", "`shop`.`orders`", "shop/orders", "Shop.Orders", " shop.orders\r\n"][..], 0),
            (&["shop.Items"], 1),
            (&["`my.db`.crème", "my.db.crème", "`my.db`.`CRÈME`"], 3),
            (&["shop.two\nlines", r"shop.two\nlines"], 4),
        ] {
            for typed in forms {
                assert_eq!(find_table(&existing(), typed).unwrap(), existing()[index], "{typed}");
            }
        }
        for typed in ["my.db", "`my.db`", "My.DB "] {
            assert_eq!(find_database(&existing(), typed).unwrap(), "my.db");
        }
    }

    #[test]
    fn unknown_or_ambiguous_name_is_refused() {
        for (typed, message) in [
            ("shop.items", "shop.items is ambiguous; write shop.Items or shop.ITEMS"),
            ("shop.order", "no member has a table shop.order;"),
            ("orders", "expected DB.TABLE"),
        ] {
            assert!(find_table(&existing(), typed).unwrap_err().to_string().contains(message), "{typed}");
        }
    }
}
