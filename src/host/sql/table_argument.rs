//! The value of `--table`, in the forms that operators type and that this release's commands print.

use std::fmt::{self, Display};
use std::str::FromStr;

use terminal::escape_control_characters;

use super::quote_identifier;

/// A table given as `TABLE` or `DATABASE.TABLE`, where each part may be in backticks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableArgument {
    /// The text between the dots that are outside backticks.
    parts: Vec<String>,
}

impl TableArgument {
    /// Returns each database and table that the argument can mean. Without backticks, any dot can be part of a name.
    /// The status separates the two with a slash in some places.
    pub fn readings(&self) -> impl Iterator<Item = (Option<String>, String)> {
        let at_slash =
            self.parts.join(".").split_once('/').map(|(database, table)| (Some(database.into()), table.into()));
        let at_dot = |at| {
            let (database, table) = self.parts.split_at(at);
            ((at > 0).then(|| database.join(".")), table.join("."))
        };
        (0..self.parts.len()).map(at_dot).chain(at_slash)
    }
}

impl FromStr for TableArgument {
    type Err = String;

    fn from_str(text: &str) -> Result<TableArgument, String> {
        let parts = split_qualified_name(text.trim());
        let expected = || format!("--table {text:?}: expected TABLE or DATABASE.TABLE, such as shop.orders");
        parts.map(|parts| TableArgument { parts }).ok_or_else(expected)
    }
}

/// Splits a name at the dots that are outside backticks. Returns `None` if a backtick is not closed, or the last part is
/// empty.
pub fn split_qualified_name(text: &str) -> Option<Vec<String>> {
    let (mut parts, mut part, mut is_quoted) = (Vec::new(), String::new(), false);
    let mut letters = text.chars().peekable();
    while let Some(letter) = letters.next() {
        match letter {
            '`' if is_quoted && letters.next_if_eq(&'`').is_some() => part.push('`'),
            '`' => is_quoted = !is_quoted,
            '.' if !is_quoted => parts.push(std::mem::take(&mut part)),
            _ => part.push(letter),
        }
    }
    let is_complete = !is_quoted && !part.is_empty();
    parts.push(part);
    is_complete.then_some(parts)
}

/// Returns the name of a database that was typed with or without backticks.
pub fn parse_database_name(typed: &str) -> String {
    let name = typed.trim();
    name.strip_circumfix('`', '`').map_or_else(|| name.to_owned(), |name| name.replace("``", "`"))
}

impl Display for TableArgument {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.parts.iter().map(|part| format_name(part)).collect::<Vec<_>>().join("."))
    }
}

/// Formats the name of a database or table on one line, in a form that `--table` accepts.
pub fn format_name(name: &str) -> String {
    let name = escape_control_characters(name);
    if name.contains(['.', '`']) { quote_identifier(&name) } else { name }
}

/// Returns the form in which a typed name is compared with a stored one, or with a statement. A line break or tab
/// equals its escape. `ignores_case` is `lower_case_table_names`.
pub fn comparable_name(name: &str, ignores_case: bool) -> String {
    let unescaped = [r"\n", r"\r", r"\t"].iter().fold(name.to_owned(), |name, escape| name.replace(escape, " "));
    let name = unescaped.replace(char::is_control, " ");
    if ignores_case { name.to_lowercase() } else { name }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn every_reading_of_the_dots_is_offered() {
        let rows = [
            ("orders", Some("/orders")),
            (" shop.orders\r\n", Some("/shop.orders shop/orders")),
            ("`shop`.`or``ders`", Some("/shop.or`ders shop/or`ders")),
            ("`my.db`.crème", Some("/my.db.crème my.db/crème")),
            ("my.db.crème", Some("/my.db.crème my/db.crème my.db/crème")),
            ("shop/orders", Some("/shop/orders shop/orders")),
            ("shop.`orders", None),
            ("shop.", None),
            ("", None),
        ];
        check_all_rows(rows, |(text, expected)| {
            let readings = text.parse::<TableArgument>().ok().map(|argument| {
                let format =
                    |(database, table): (Option<String>, _)| format!("{}/{table}", database.unwrap_or_default());
                argument.readings().map(format).collect::<Vec<_>>().join(" ")
            });
            assert_eq!(readings.as_deref(), expected);
        });
    }
}
