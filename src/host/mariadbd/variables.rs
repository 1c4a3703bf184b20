//! Checks that a server would use a value of a system variable as the operator typed it.
//!
//! MariaDB rejects few values. It clamps and rounds numbers, reads `10m` as 10,485,760 for any integer, and reads `yes`
//! as `OFF`. The template `validation/server-options.erb` of the mariadb job applies the same rules to the manifest.

use std::collections::BTreeMap;

use mysql::Conn;
use mysql::prelude::Queryable;

use crate::sql::LossyUtf8Column;

/// A variable whose name has one of these parts, or whose description mentions bytes, is a size.
const SIZE_NAME_PARTS: [&str; 11] = [
    "size",
    "length",
    "concat_max_len",
    "space_usage",
    "log_limit",
    "packet",
    "stack",
    "_mem",
    "cache_limit",
    "space_limit",
    "queued",
];

/// A global system variable, as a running server describes it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ServerVariable {
    pub value_type: VariableType,
    pub value: String,
    /// Whether `SET GLOBAL` has set the value.
    pub is_set_at_runtime: bool,
    pub default_value: String,
    /// Whether `SET GLOBAL` can change the variable.
    pub is_dynamic: bool,
    /// Whether the variable describes itself as an option too.
    pub is_option: bool,
}

/// The values that a variable takes. The message describes them to the operator.
#[derive(Debug, Clone, Default, PartialEq)]
pub enum VariableType {
    Boolean,
    /// A multiple of `step`. Only a size takes a unit.
    Integer {
        min: i128,
        max: i128,
        step: i128,
        is_size: bool,
    },
    Decimal {
        min: f64,
        max: f64,
    },
    OneOf(Vec<String>),
    AnyOf(Vec<String>),
    /// A list of `name=on` and `name=off`.
    Switches(Vec<String>),
    #[default]
    Text,
}

/// The refusal of a value. Holds a description of the valid ones.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected {0}")]
pub struct InvalidValue(String);

/// Returns the server's global variables by their names in lowercase.
pub fn query_variables(connection: &mut Conn) -> mysql::Result<BTreeMap<String, ServerVariable>> {
    let query = "SELECT LOWER(VARIABLE_NAME), VARIABLE_TYPE, VARIABLE_COMMENT, IFNULL(ENUM_VALUE_LIST, ''), \
        CONCAT_WS(' ', NUMERIC_MIN_VALUE, NUMERIC_MAX_VALUE, NUMERIC_BLOCK_SIZE), IFNULL(GLOBAL_VALUE, ''), \
        GLOBAL_VALUE_ORIGIN = 'SQL', IFNULL(DEFAULT_VALUE, ''), READ_ONLY = 'NO', COMMAND_LINE_ARGUMENT IS NOT NULL \
        FROM information_schema.SYSTEM_VARIABLES WHERE VARIABLE_SCOPE <> 'SESSION ONLY'";
    type Columns = (String, String, String, String, String, LossyUtf8Column, bool, String, bool, bool);
    let rows = connection.query_map(query, |row: Columns| {
        let (
            name,
            sql_type,
            comment,
            choices,
            limits,
            LossyUtf8Column(value),
            is_set_at_runtime,
            default_value,
            is_dynamic,
            is_option,
        ) = row;
        let is_size = SIZE_NAME_PARTS.iter().any(|part| name.contains(part)) || comment.contains(" bytes");
        let value_type = VariableType::from_description(&sql_type, &choices, &limits, is_size);
        let value_type = value_type.unwrap_or(VariableType::Text);
        (name, ServerVariable { value_type, value, is_set_at_runtime, default_value, is_dynamic, is_option })
    })?;
    Ok(rows.into_iter().collect())
}

impl VariableType {
    fn from_description(sql_type: &str, choices: &str, limits: &str, is_size: bool) -> Option<VariableType> {
        let names = || (!choices.is_empty()).then(|| choices.split(',').map(str::to_owned).collect());
        let limit = |at| limits.split(' ').nth(at);
        Some(match sql_type {
            "BOOLEAN" => VariableType::Boolean,
            "DOUBLE" => VariableType::Decimal { min: limit(0)?.parse().ok()?, max: limit(1)?.parse().ok()? },
            "ENUM" => VariableType::OneOf(names()?),
            "SET" => VariableType::AnyOf(names()?),
            "FLAGSET" => VariableType::Switches(names()?),
            _ => {
                let integer = |at| limit(at)?.parse::<i128>().ok();
                // The server treats a maximum of 0 as none.
                let max = integer(1).map(|max| if max == 0 { u64::MAX.into() } else { max })?;
                VariableType::Integer { min: integer(0)?, max, step: integer(2)?.max(1), is_size }
            }
        })
    }

    /// Returns the value that `typed` stands for, without a unit and in the server's spelling of a boolean or a choice.
    pub fn parse_value(&self, typed: &str) -> Result<String, InvalidValue> {
        let find = |names: &[String], name: &str| names.iter().find(|it| it.eq_ignore_ascii_case(name)).cloned();
        let has_only = |is_valid: &dyn Fn(&str) -> bool| typed.is_empty() || typed.split(',').all(is_valid);
        let parsed = match self {
            VariableType::Text => Some(typed.to_owned()),
            VariableType::Boolean => match typed.to_ascii_lowercase().as_str() {
                "on" | "true" | "1" => Some("ON".to_owned()),
                "off" | "false" | "0" => Some("OFF".to_owned()),
                _ => None,
            },
            VariableType::Integer { min, max, step, is_size } => parse_integer(typed, *is_size)
                .filter(|number| (min..=max).contains(&number) && (number % step == 0 || number == max))
                .map(|number| number.to_string()),
            VariableType::Decimal { min, max } => {
                typed.parse::<f64>().ok().filter(|number| (min..=max).contains(&number)).map(|it| it.to_string())
            }
            VariableType::OneOf(names) => {
                find(names, typed).or_else(|| names.get(typed.parse::<usize>().ok()?).cloned())
            }
            VariableType::AnyOf(names) => {
                let is_list = has_only(&|name| find(names, name).is_some());
                (is_list || typed == "0" || typed.eq_ignore_ascii_case("all")).then(|| typed.to_owned())
            }
            VariableType::Switches(names) => has_only(&|item| match item.to_ascii_lowercase().split_once('=') {
                Some((name, "on" | "off" | "default")) => find(names, name).is_some(),
                Some(_) => false,
                None => item.eq_ignore_ascii_case("default"),
            })
            .then(|| typed.to_owned()),
        };
        parsed.ok_or_else(|| InvalidValue(self.describe()))
    }

    fn describe(&self) -> String {
        match self {
            VariableType::Text => "text".to_owned(),
            VariableType::Boolean => "ON or OFF".to_owned(),
            VariableType::Integer { min, max, step, is_size } => {
                let kind = if *step > 1 { format!("a multiple of {step}") } else { "a whole number".to_owned() };
                let unit = if *is_size { "optionally with the unit K, M, G or T" } else { "without a unit" };
                format!("{kind} from {min} to {max}, {unit}")
            }
            VariableType::Decimal { min, max } => format!("a number from {min} to {max}, without a unit"),
            VariableType::OneOf(names) => format!("one of {}", names.join(", ")),
            VariableType::AnyOf(names) => format!("any of {}, separated by commas only", names.join(", ")),
            VariableType::Switches(names) => {
                format!("NAME=on or NAME=off, separated by commas only, for any of {}", names.join(", "))
            }
        }
    }
}

impl ServerVariable {
    /// Returns whether the variable has the `parsed` value, which comes from [`VariableType::parse_value`]. Lists and
    /// text always count as equal, because the server rewrites them. So do 0 and -1, which ask for an automatic size.
    pub fn has_value(&self, parsed: &str) -> bool {
        match self.value_type {
            VariableType::AnyOf(_) | VariableType::Switches(_) | VariableType::Text => true,
            VariableType::Integer { .. } => ["0", "-1", self.value.as_str()].contains(&parsed),
            VariableType::Boolean | VariableType::OneOf(_) => self.value.eq_ignore_ascii_case(parsed),
            // The server shows six decimals.
            VariableType::Decimal { .. } => {
                let numbers = parsed.parse::<f64>().ok().zip(self.value.parse::<f64>().ok());
                numbers.is_some_and(|(typed, actual)| (typed - actual).abs() < 1e-5)
            }
        }
    }
}

fn parse_integer(typed: &str, is_size: bool) -> Option<i128> {
    let digits = typed.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let exponent = match typed.get(digits.len()..)?.to_ascii_uppercase().as_str() {
        "" => 0,
        _ if !is_size => return None,
        "K" | "KB" | "KIB" => 1,
        "M" | "MB" | "MIB" => 2,
        "G" | "GB" | "GIB" => 3,
        "T" | "TB" | "TIB" => 4,
        _ => return None,
    };
    digits.parse::<i128>().ok()?.checked_mul(1024_i128.pow(exponent))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the type of a variable of MariaDB 10.11, from the rows that were generated from the server.
    fn generated_type(name: &str) -> VariableType {
        let template = include_str!("../../../jobs/mariadb/templates/validation/server-options.erb");
        let rows = template.lines().map(|line| line.split(' ').collect::<Vec<_>>());
        let mut rows = rows.filter(|row| row.len() > 3 && row[0].contains("10.11") && row[1].contains("mariadbd"));
        let row = rows.find(|row| row[2] == name).unwrap();
        let sql_type = match row[3] {
            "decimal" => "DOUBLE".to_owned(),
            other => other.to_uppercase(),
        };
        let (choices, limits) = (row[4..].join(","), row[4..].join(" "));
        VariableType::from_description(&sql_type, &choices, &limits, row.last() == Some(&"size"))
            .unwrap_or(VariableType::Text)
    }

    /// `spec/jobs/server_options_spec.rb` runs the same cases against the template.
    #[test]
    fn values_are_taken_as_typed_or_refused() {
        for line in include_str!("../../../spec/jobs/support/option_values.txt").lines().skip(1) {
            let [name, typed, expected] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
                panic!("{line}")
            };
            let parsed = generated_type(name).parse_value(typed).unwrap_or_else(|_| "refused".to_owned());
            assert_eq!(parsed, expected, "{line}");
        }
    }

    #[test]
    fn adjusted_value_differs_unless_it_is_automatic() {
        for (name, parsed, value, expected) in [
            ("innodb_io_capacity", "4000", "2000", false),
            ("innodb_io_capacity", "2000", "2000", true),
            ("innodb_open_files", "0", "2000", true),
            ("long_query_time", "0.5", "0.500000", true),
            ("long_query_time", "0.5", "10.000000", false),
            ("innodb_use_native_aio", "ON", "OFF", false),
            ("sql_mode", "ansi", "REAL_AS_FLOAT,ANSI", true),
        ] {
            let variable =
                ServerVariable { value_type: generated_type(name), value: value.into(), ..ServerVariable::default() };
            assert_eq!(variable.has_value(parsed), expected, "{name} {parsed}");
        }
    }
}
