//! Sets the local server's variables from the table of overrides.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};

use anyhow::{Context, Result, anyhow, ensure};
use host::config::{MariaDbConfig, MemberConfig};
use host::mariadbd::variables::{ServerVariable, VariableType, query_variables};
use host::sql::{quote_literal, to_readable_error};
use host::state::journal::Journal;
use mysql::Conn;
use mysql::prelude::Queryable;

use crate::manifest::{StartOptions, record_started};
use crate::names::{option_name, ownership, variable_name};
use crate::store::{Override, delete_override, read_overrides};

/// Applies each change of the table once, so a later `SET GLOBAL` stays, and shows as a difference between the members.
#[derive(Debug, Default)]
pub struct OverrideApplier {
    /// By the name of the option.
    applied: BTreeMap<String, AppliedOverride>,
}

#[derive(Debug)]
struct AppliedOverride {
    row: Override,
    /// The value as the server shows it, or why the server does not have it.
    result: Result<String, String>,
}

impl OverrideApplier {
    /// Applies the rows that have changed, and returns each with its error, if any. An error of a row is not repeated.
    pub fn sync(
        &mut self,
        connection: &mut Conn,
        server: &MariaDbConfig,
        rows: Vec<Override>,
    ) -> Result<Vec<(Override, Option<String>)>> {
        self.applied.retain(|_, applied| rows.contains(&applied.row));
        let changed: Vec<Override> = rows.into_iter().filter(|row| !self.applied.contains_key(&row.name)).collect();
        if changed.is_empty() {
            return Ok(Vec::new());
        }
        // The agent can get here before the supervisor.
        let variables = query_variables(connection)?;
        record_started(server, &variables);
        let options = StartOptions::load(server)?;
        let mut outcomes = Vec::new();
        for row in changed {
            let result = apply_row(connection, &options, &variables, &row).map_err(|error| format!("{error:#}"));
            // A lost connection says nothing about the value.
            connection.ping()?;
            outcomes.push((row.clone(), result.as_ref().err().cloned()));
            self.applied.insert(row.name.clone(), AppliedOverride { row, result });
        }
        Ok(outcomes)
    }

    /// Returns the error of each override that this member does not have.
    pub fn failures(&self) -> BTreeMap<String, String> {
        self.applied.iter().filter_map(|(name, it)| Some((name.clone(), it.result.clone().err()?))).collect()
    }

    /// Returns the values that the members must agree on: those of `additional_my_cnf`, of overrides, and of `SET GLOBAL`.
    /// Text can be secret, so it is replaced with a digest.
    pub fn summarize(&self, connection: &mut Conn, server: &MariaDbConfig) -> Result<BTreeMap<String, String>> {
        let (options, variables) = (StartOptions::load(server)?, query_variables(connection)?);
        let is_changed = |option: &str, variable: &ServerVariable| {
            let applied = self.applied.get(option).and_then(|it| Some((&it.row.value, it.result.as_ref().ok()?)));
            let at_start = options.at_start(option).unwrap_or(&variable.default_value);
            match applied {
                _ if options.additional.contains(option) => true,
                Some((Some(_), _)) => true,
                Some((None, restored)) => *restored != variable.value,
                None => {
                    let parsed = variable.value_type.parse_value(at_start).unwrap_or_default();
                    !is_same_value(&parsed, &variable.value)
                }
            }
        };
        let set_at_runtime = variables.iter().filter(|(_, it)| it.is_set_at_runtime).map(|(name, _)| option_name(name));
        let names: BTreeSet<String> = set_at_runtime.chain(options.additional.iter().cloned()).collect();
        let summarize = |option: String| {
            let variable = variables.get(variable_name(&option))?;
            (ownership(&option).is_none() && is_changed(&option, variable)).then(|| (option, shown_value(variable)))
        };
        Ok(names.into_iter().filter_map(summarize).collect())
    }
}

/// Applies the overrides to a server that has just started, and deletes those that the manifest has superseded.
pub fn apply_after_start(connection: &mut Conn, config: &MemberConfig) -> Result<()> {
    const ER_NO_SUCH_TABLE: u16 = 1146;
    record_started(&config.mariadb, &query_variables(connection)?);
    let rows = match read_overrides(connection) {
        Err(mysql::Error::MySqlError(error)) if error.code == ER_NO_SUCH_TABLE => return Ok(()),
        rows => rows?,
    };
    if rows.is_empty() {
        return Ok(());
    }
    // The agent reports the overrides that fail.
    OverrideApplier::default().sync(connection, &config.mariadb, rows.clone())?;
    let options = StartOptions::load(&config.mariadb)?;
    for row in rows.iter().filter(|row| options.in_manifest(&row.name) != row.manifest_value.as_deref()) {
        // The other members keep their value until the deploy restarts them.
        delete_override(connection, row)?;
        if row.value.is_some() {
            let journal = Journal::in_dir(&config.paths.state_dir);
            journal.record_event("settings.superseded", serde_json::json!({ "name": row.name }));
        }
    }
    Ok(())
}

/// Returns the value that the server shows afterwards.
fn apply_row(
    connection: &mut Conn,
    options: &StartOptions,
    variables: &BTreeMap<String, ServerVariable>,
    row: &Override,
) -> Result<String> {
    let name = variable_name(&row.name);
    let variable = variables.get(name).filter(|_| ownership(&row.name).is_none());
    let variable = variable.context("its server has no such variable")?;
    let is_current = options.in_manifest(&row.name) == row.manifest_value.as_deref();
    ensure!(is_current, "its manifest has another value for this option. Finish the deploy first");
    match (&row.value, options.at_start(&row.name)) {
        (Some(value), _) => set_global(connection, name, variable, Some(value)),
        (None, _) if !variable.is_set_at_runtime => Ok(variable.value.clone()),
        (None, None) => set_global(connection, name, variable, None),
        (None, Some(typed)) => {
            // A list of switches changes only those that it names.
            if matches!(variable.value_type, VariableType::Switches(_)) {
                set_global(connection, name, variable, None)?;
            }
            // The server can derive a value that an operator could not type.
            let value = variable.value_type.parse_value(typed).unwrap_or_else(|_| typed.to_owned());
            set_global(connection, name, variable, Some(&value))
        }
    }
}

/// Sets a variable to a parsed value, or to the server's default. Returns the value that the server then shows, and fails
/// if the server has adjusted it.
pub(crate) fn set_global(
    connection: &mut Conn,
    name: &str,
    variable: &ServerVariable,
    value: Option<&str>,
) -> Result<String> {
    let is_number = |value: &str| match variable.value_type {
        VariableType::Integer { .. } | VariableType::Decimal { .. } | VariableType::AnyOf(_) => {
            value.parse::<f64>().is_ok()
        }
        _ => false,
    };
    let sql =
        value.map_or("DEFAULT".into(), |value| if is_number(value) { value.to_owned() } else { quote_literal(value) });
    connection.query_drop(format!("SET GLOBAL {name} = {sql}")).map_err(to_readable_error)?;
    let current = query_variables(connection)?.remove(name).ok_or_else(|| anyhow!("{name} has disappeared"))?;
    let is_exact = value.is_none_or(|value| current.has_value(value));
    ensure!(is_exact, "MariaDB uses {} instead, because of another option or a limit of the VM", current.value);
    Ok(current.value)
}

fn is_same_value(a: &str, b: &str) -> bool {
    let items = |list: &str| BTreeSet::from_iter(list.split(',').map(str::to_ascii_uppercase));
    a.parse::<f64>().ok().zip(b.parse::<f64>().ok()).map_or_else(|| items(a) == items(b), |(a, b)| (a - b).abs() < 1e-5)
}

fn shown_value(variable: &ServerVariable) -> String {
    if !matches!(variable.value_type, VariableType::Text | VariableType::AnyOf(_) | VariableType::Switches(_)) {
        return variable.value.clone();
    }
    let mut hasher = DefaultHasher::new();
    variable.value.hash(&mut hasher);
    format!("a text with the digest {:04x}", hasher.finish() & 0xffff)
}
