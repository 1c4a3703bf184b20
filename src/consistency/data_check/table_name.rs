//! The name of a table, as operators write it and as differences record it.

use std::fmt;
use std::str::FromStr;

use host::sql::quote_identifier;
use host::sql::table_argument::split_qualified_name;
use host::sql::unsupported_tables::format_table_name;
use serde::{Deserialize, Serialize};

/// A table, written as `DB.TABLE`. A part that contains a dot or a backtick is quoted with backticks.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TableName {
    pub database: String,
    pub table: String,
}

impl TableName {
    /// Formats the name as `table DB.TABLE`, the form used in the `object` field of a difference.
    pub(crate) fn to_object(&self) -> String {
        format!("table {self}")
    }

    pub(crate) fn from_object(object: &str) -> Option<TableName> {
        object.strip_prefix("table ")?.parse().ok()
    }

    pub(super) fn to_sql(&self) -> String {
        format!("{}.{}", quote_identifier(&self.database), quote_identifier(&self.table))
    }
}

impl fmt::Display for TableName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format_table_name(&self.database, &self.table))
    }
}

impl FromStr for TableName {
    type Err = String;

    fn from_str(text: &str) -> Result<TableName, String> {
        match split_qualified_name(text).as_deref() {
            Some([database, table]) if !database.is_empty() => {
                Ok(TableName { database: database.clone(), table: table.clone() })
            }
            _ => Err("expected DB.TABLE, such as shop.orders; put backticks around a name that contains a dot".into()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_survive_the_round_trip_through_a_difference() {
        for (database, table) in [("shop", "orders"), ("a.b", "c d"), ("`", "x`.`y")] {
            let name = TableName { database: database.into(), table: table.into() };
            assert_eq!(TableName::from_object(&name.to_object()), Some(name));
        }
    }

    #[test]
    fn malformed_names_are_rejected() {
        for text in ["", "orders", "a.b.c", ".b", "a.", "a.`b"] {
            assert!(text.parse::<TableName>().is_err(), "{text}");
        }
    }
}
