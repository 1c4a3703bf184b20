//! `galera-ctl access`: creates, lists and drops temporary accounts.

use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};
use galera::timestamp::Timestamp;
use host::agent_api::routes::{self, RevokeAccessBody};
use host::config::{MemberConfig, SeedUserRole};
use host::print_line;
use host::program::command_line::{examples, parse_duration};
use host::program::operator::login_name;
use host::sql::seed::temporary::{AccessRequest, GrantedAccess, TemporaryAccount};
use host::sql::table_argument::parse_database_name;
use protocol::exit_codes::ProgramExit;
use terminal::{align_columns, escape_control_characters};
use workload::kill::{SessionSelector, SessionsRequest};

use super::JsonArgs;
use super::kill::{report_ended, request_sessions};
use super::synced_members::SyncedMembers;

/// Subcommands of `galera-ctl access`.
#[derive(Debug, Clone, Subcommand)]
pub enum AccessSubcommand {
    /// Create an account that expires, and print its password once
    #[command(after_help = examples(&[
        ("Let dana read one database for a day", "galera-ctl access grant dana --database shop --for 1d"),
    ]))]
    Grant(GrantArgs),
    /// List the temporary accounts
    #[command(after_help = examples(&[("Show who has access, and until when", "galera-ctl access list")]))]
    List(JsonArgs),
    /// Drop a temporary account now, and end its sessions
    #[command(after_help = examples(&[("End dana's access", "galera-ctl access revoke dana")]))]
    Revoke {
        /// The user's name
        name: String,
    },
}

/// Arguments of `galera-ctl access grant`.
#[derive(Debug, Clone, Args)]
pub struct GrantArgs {
    /// The new user's name
    name: String,
    /// The account's lifetime, such as 8h or 2d; at most 90 days
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_lifetime)]
    lifetime: Duration,
    /// A role of seeded_users: reader, dml, schema, monitor, replica, minimal or admin
    #[arg(long, value_name = "ROLE", default_value = "reader", ignore_case = true, hide_possible_values = true)]
    role: SeedUserRole,
    /// A database that the role applies to; may be repeated. Without one, a reader reads all except the system's
    #[arg(long, value_name = "NAME")]
    database: Vec<String>,
    #[command(flatten)]
    format: JsonArgs,
}

fn parse_lifetime(text: &str) -> Result<Duration, String> {
    let allowed = Duration::from_secs(1)..=Duration::from_hours(90 * 24);
    let lifetime = parse_duration(text.trim())?;
    if allowed.contains(&lifetime) { Ok(lifetime) } else { Err("expected 1 second to 90 days; minutes are m".into()) }
}

impl AccessSubcommand {
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let members = SyncedMembers::find(config)?;
        match self {
            AccessSubcommand::Grant(args) => {
                let request = AccessRequest {
                    name: args.name.trim().into(),
                    role: args.role,
                    databases: args.database.iter().map(|typed| parse_database_name(typed)).collect(),
                    lifetime_secs: args.lifetime.as_secs(),
                    operator: login_name(),
                };
                let granted: GrantedAccess = members.client.post(&members.first, routes::ACCESS, &request)?;
                if args.format.json {
                    print_line!("{}", serde_json::to_string_pretty(&granted)?);
                } else {
                    let ([name, access, until, _], password) = (columns(&granted.account), granted.password);
                    print_line!("User:      {name}\nPassword:  {password}\nAccess:    {access}\nExpires:   {until}");
                    print_line!("\nThe password is not shown again.");
                }
            }
            AccessSubcommand::List(format) => {
                let accounts: Vec<TemporaryAccount> = members.get(routes::ACCESS)?;
                let mut rows = vec![["USER", "ACCESS", "EXPIRES", "GRANTED BY"].map(String::from)];
                rows.extend(accounts.iter().map(columns));
                match (format.json, accounts.is_empty()) {
                    (true, _) => print_line!("{}", serde_json::to_string_pretty(&accounts)?),
                    (false, true) => print_line!("There are no temporary accounts."),
                    (false, false) => print_line!("{}", align_columns(&rows, 2).join("\n")),
                }
            }
            AccessSubcommand::Revoke { name } => {
                let name = name.trim().to_owned();
                members.client.send_command(
                    &members.first,
                    routes::ACCESS_REVOKE,
                    &RevokeAccessBody { name: name.clone() },
                )?;
                print_line!("The account {name} can no longer log in.");
                // Each member ends them within seconds too, also one that does not answer now.
                let request = SessionsRequest { select: SessionSelector::User(name), end: true };
                return Ok(report_ended(&request_sessions(config, &Vec::from_iter(&members.all), request)?));
            }
        }
        Ok(ProgramExit::Done)
    }
}

fn columns(account: &TemporaryAccount) -> [String; 4] {
    let until = Timestamp::parse(&account.expires_at).map_or(account.expires_at.clone(), |at| format!("{at} UTC"));
    [&account.name, &account.access, &until, &account.granted_by].map(|text| escape_control_characters(text))
}
