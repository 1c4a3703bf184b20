//! Checks an operator's change on the local server, and commits it for all members.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use host::config::MariaDbConfig;
use host::mariadbd::variables::{ServerVariable, VariableType, query_variables};
use host::refuse;
use host::sql::session_defaults::query_broken_defaults;
use host::sql::to_readable_error;
use mysql::Conn;
use serde::{Deserialize, Serialize};

use crate::apply::set_global;
use crate::manifest::StartOptions;
use crate::names::{is_separate_option, option_name, ownership, variable_name};
use crate::store::{Override, read_overrides, write_override};

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ChangeRequest {
    pub name: String,
    /// As the operator typed it. `None` goes back to the manifest's value.
    pub value: Option<String>,
    pub operator: String,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CommittedChange {
    /// The option's name in the manifest.
    pub name: String,
    /// The value that the server had.
    pub before: String,
    /// The new override.
    pub value: Option<String>,
    /// The row that the change has replaced.
    pub replaced: Option<Override>,
}

/// Commits the change, or refuses it. The members apply it afterwards, this one too.
pub fn commit_change(
    connection: &mut Conn,
    server: &MariaDbConfig,
    request: &ChangeRequest,
) -> Result<CommittedChange> {
    let name = option_name(&request.name);
    if let Some(reason) = ownership(&name) {
        refuse!("the release manages {name}. {reason}");
    }
    let variables = query_variables(connection)?;
    let variable = match variables.get(variable_name(&name)) {
        None => refuse!("MariaDB has no global variable {name:?}"),
        Some(it) if !it.is_dynamic => refuse!("{name} changes only with a restart. Set it in the manifest, and deploy"),
        Some(it) if !it.is_option && !is_separate_option(&name) => {
            refuse!("{name} is not an option of the server, so the manifest could not keep it. Set it in a session")
        }
        Some(variable) => variable,
    };
    let replaced = read_overrides(connection).map_err(to_readable_error)?.into_iter().find(|row| row.name == name);
    let value = request.value.as_ref().map(|typed| try_value(connection, &name, variable, &variables, typed));
    let value = value.transpose()?;
    let options = StartOptions::load(server)?;
    write_override(connection, &name, value.as_deref(), options.in_manifest(&name), &request.operator)
        .map_err(to_readable_error)
        .context("could not commit the change. `galera-ctl settings` shows whether it is in effect")?;
    Ok(CommittedChange { name, before: variable.value.clone(), value, replaced })
}

/// Returns the value to store. Only the server knows some of the rules, so it has the value for a moment.
fn try_value(
    connection: &mut Conn,
    option: &str,
    variable: &ServerVariable,
    all: &BTreeMap<String, ServerVariable>,
    typed: &str,
) -> Result<String> {
    if option == "init_connect" {
        refuse!(
            "a mistake in init_connect would lock out all applications at once. Set it in the manifest, and deploy"
        );
    }
    if option.starts_with("thread_pool_") && all.get("thread_handling").is_some_and(|it| it.value != "pool-of-threads")
    {
        refuse!("{option} has no effect unless the manifest sets thread_handling to pool-of-threads");
    }
    let value = match variable.value_type.parse_value(&clean_value(&variable.value_type, typed)) {
        Ok(value) => value,
        Err(invalid) => refuse!("{option}: {invalid}, found {typed:?}"),
    };
    let name = variable_name(option);
    if protocol::rules::session_defaults::breaks_sessions(name, &value) {
        refuse!("new sessions could not write with {option} = {value}");
    }
    let shown = set_global(connection, name, variable, Some(&value));
    let broken = query_broken_defaults(connection);
    let tried = query_variables(connection)?;
    let was_default = variable.value == variable.default_value;
    set_global(connection, name, variable, (!was_default).then_some(&variable.value))
        .with_context(|| format!("could not undo the trial of {option}"))?;
    // Some limits move another one along. Further names of the same variable are back at their old value by now.
    let is_moved = |(other, before): &(&String, &ServerVariable)| {
        let is_limit = matches!(before.value_type, VariableType::Integer { .. }) && before.is_dynamic;
        is_limit && ownership(other).is_none() && tried.get(*other).is_some_and(|it| it.value != before.value)
    };
    let undone = query_variables(connection)?;
    let mut moved = all.iter().filter(is_moved);
    if let Some((other, before)) = moved.find(|(other, it)| undone.get(*other).is_some_and(|now| now.value != it.value))
    {
        set_global(connection, other, before, Some(&before.value))
            .with_context(|| format!("could not undo the effect of {option} on {other}"))?;
        refuse!("this value of {option} would also change {other}, which is {}. Set that first", before.value);
    }
    if broken?.iter().any(|it| it.variable.eq_ignore_ascii_case(name)) {
        refuse!("new sessions could not write with this value of {option}");
    }
    match shown {
        // A list of switches changes only those that it names, so each member needs the whole list.
        Ok(shown) if matches!(variable.value_type, VariableType::Switches(_)) => Ok(shown),
        Ok(_) => Ok(value),
        Err(error) => refuse!("{option} cannot be {typed:?}: {error:#}"),
    }
}

/// Removes what SQL and YAML put around a value, and converts the booleans that YAML would.
fn clean_value(value_type: &VariableType, typed: &str) -> String {
    let typed = typed.trim();
    let value = ['\'', '"'].into_iter().find_map(|quote| typed.strip_circumfix(quote, quote)).unwrap_or(typed);
    match (value_type, value.to_ascii_lowercase().as_str()) {
        (VariableType::Boolean, "yes") => "ON".into(),
        (VariableType::Boolean, "no") => "OFF".into(),
        (VariableType::AnyOf(_) | VariableType::Switches(_), _) => value.split_whitespace().collect(),
        (VariableType::OneOf(_), words) if words.contains("read") => Vec::from_iter(value.split_whitespace()).join("-"),
        _ => value.into(),
    }
}
