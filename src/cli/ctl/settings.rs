//! `galera-ctl settings`: overrides a dynamic server variable on all members.

use std::collections::BTreeMap;

use ::settings::change::{ChangeRequest, CommittedChange};
use ::settings::names::option_name;
use ::settings::store::{Override, format_as_properties};
use anyhow::{Context, Result};
use clap::{Args, Subcommand};
use host::agent_api::routes;
use host::config::{ConfigError, MemberConfig};
use host::program::command_line::examples;
use host::program::operator::login_name;
use host::{print_line, refuse};
use protocol::exit_codes::ProgramExit;
use protocol::format::format_names;
use terminal::wrap_indented;

use super::JsonArgs;
use super::synced_members::SyncedMembers;

/// Arguments of `galera-ctl settings`.
#[derive(Debug, Clone, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct SettingsArgs {
    #[command(subcommand)]
    command: Option<SettingsSubcommand>,
    #[command(flatten)]
    format: JsonArgs,
}

#[derive(Debug, Clone, Subcommand)]
enum SettingsSubcommand {
    /// List the overrides as YAML for the manifest (default)
    #[command(after_help = examples(&[("Show who changed what", "galera-ctl settings list")]))]
    List(JsonArgs),
    /// Set a variable on all members
    ///
    /// Open sessions keep their own copy of a variable that each session has.
    #[command(after_help = examples(&[("Allow more connections", "galera-ctl settings set max_connections 2000")]))]
    Set {
        /// The variable, or NAME=VALUE
        name: String,
        /// The value, as in additional_my_cnf
        #[arg(allow_hyphen_values = true)]
        value: Option<String>,
    },
    /// Give a variable the manifest's value on all members
    ///
    /// This also undoes a SET GLOBAL on any member.
    #[command(after_help = examples(&[("Go back to the manifest", "galera-ctl settings unset max_connections")]))]
    Unset {
        /// The variable
        name: String,
    },
}

impl SettingsArgs {
    /// Returns the command unless it only lists. A value other than a number or a switch is left out, because it can be secret.
    pub fn describe_change(&self) -> Option<String> {
        let (name, value) = match self.command.as_ref()? {
            SettingsSubcommand::List(_) => return None,
            SettingsSubcommand::Unset { name } => {
                return Some(format!("galera-ctl settings unset {}", option_name(name)));
            }
            SettingsSubcommand::Set { name, value } => {
                name.split_once('=').or(value.as_deref().map(|it| (&**name, it)))?
            }
        };
        let is_plain = value.trim_end_matches(['k', 'm', 'g', 'K', 'M', 'G']).parse::<f64>().is_ok()
            || ["on", "off"].iter().any(|it| it.eq_ignore_ascii_case(value));
        Some(format!("galera-ctl settings set {} {}", option_name(name), if is_plain { value } else { "..." }))
    }

    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let (name, value) = match self.command.unwrap_or(SettingsSubcommand::List(self.format)) {
            SettingsSubcommand::List(format) => return list(config, format),
            SettingsSubcommand::Set { name, value: Some(value) } => (name, Some(value)),
            SettingsSubcommand::Set { name, value: None } => {
                let missing = || ConfigError::new("expected a name and a value, such as max_connections 2000");
                name.split_once('=').map(|(name, value)| (name.into(), Some(value.into()))).ok_or_else(missing)?
            }
            SettingsSubcommand::Unset { name } => (name, None),
        };
        change(config, &ChangeRequest { name, value, operator: login_name() })
    }
}

fn list(config: &MemberConfig, format: JsonArgs) -> Result<ProgramExit> {
    let mut overrides: Vec<Override> = SyncedMembers::find(config)?.get(routes::SETTINGS)?;
    overrides.retain(|row| row.value.is_some());
    if format.json {
        let row = |it: &Override| serde_json::json!({ "name": it.name, "value": it.value, "set_by": it.set_by, "set_at": it.set_at });
        print_line!("{}", serde_json::to_string_pretty(&Vec::from_iter(overrides.iter().map(row)))?);
    } else {
        print_line!("{}", format_as_properties(&overrides));
    }
    Ok(ProgramExit::Done)
}

/// Commits the change, and has the members apply it. Takes it back if one cannot.
fn change(config: &MemberConfig, request: &ChangeRequest) -> Result<ProgramExit> {
    let members = SyncedMembers::find(config)?;
    let commit = |request| members.client.post::<_, CommittedChange>(&members.first, routes::SETTINGS, request);
    let sync = || -> Result<Vec<(String, BTreeMap<String, String>)>> {
        let answers = members.client.post_to_all(&Vec::from_iter(&members.all), routes::SETTINGS_SYNC, &())?;
        Ok(members.all.iter().zip(answers).filter_map(|(member, it)| Some((member.name.clone(), it.ok()?))).collect())
    };
    let CommittedChange { name, before, value, replaced } = commit(request)?;
    let synced = sync()?;
    if let Some((member, reason)) = synced.iter().find_map(|(member, failures)| Some((member, failures.get(&name)?))) {
        let (value, operator) = replaced.map_or((None, login_name()), |row| (row.value, row.set_by));
        commit(&ChangeRequest { name: name.clone(), value, operator })
            .map_err(|error| anyhow::anyhow!("{error:#}"))
            .with_context(|| format!("{member} cannot set {name} ({reason}), and the change could not be undone"))?;
        sync()?;
        refuse!("{member} cannot set {name}: {reason}");
    }
    let names = config.cluster.members.iter().map(|member| member.name.clone());
    let (done, later): (Vec<_>, Vec<_>) = names.partition(|name| synced.iter().any(|(member, _)| member == name));
    let value = value.map_or("has the manifest's value".into(), |value| format!("is {value:?}"));
    print_line!("{}", wrap_indented("", &format!("{name} {value} on {}. It was {before:?}.", format_names(&done))));
    if !later.is_empty() {
        print_line!("{} will follow on returning to the cluster.", format_names(&later));
    }
    Ok(ProgramExit::Done)
}
