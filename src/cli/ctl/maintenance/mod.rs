//! `galera-ctl maintenance`: turns maintenance mode on or off on all members, and shows its status.
//! [`protocol::maintenance`] decides which actions are allowed while it is on.
//!
//! The commands are idempotent: a later run finds the first run's record and resends it, and simultaneous runs write
//! equivalent records.

mod controller;
pub mod output;

use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};
use galera::timestamp::Timestamp;
use host::clock::unix_time_secs;
use host::config::MemberConfig;
use host::print_line;
use host::program::command_line::{self, examples, print_error};
use host::program::member_argument::resolve_member_name;
use host::program::operator::login_name;
use protocol::exit_codes::ProgramExit;
use protocol::types::maintenance::MaintenanceScope;

use self::controller::{EnableMaintenanceRequest, MaintenanceController};
use super::JsonArgs;

/// Duration of a maintenance if neither `--for` nor `--until` is given.
const DEFAULT_DURATION: Duration = Duration::from_hours(2);

/// Arguments of `galera-ctl maintenance`.
#[derive(Args)]
pub struct MaintenanceArgs {
    #[command(subcommand)]
    command: Option<MaintenanceSubcommand>,
}

#[derive(Subcommand)]
enum MaintenanceSubcommand {
    /// Turn maintenance mode on
    ///
    /// The same owner can repeat this command to change the reason or the end time.
    #[command(after_help = examples(&[
        ("Pause the whole cluster", "galera-ctl maintenance on --reason 'network change' --for 30m"),
        ("Pause one member", "galera-ctl maintenance on mysql/1 --reason 'disk check'"),
    ]))]
    On(MaintenanceOnArgs),
    /// Turn maintenance mode off
    ///
    /// The command is refused if the cluster is unhealthy, or if ending maintenance mode would trigger an automatic
    /// start or recovery.
    #[command(after_help = examples(&[
        ("End the cluster-wide maintenance", "galera-ctl maintenance off"),
        ("End one member's maintenance, and let it start", "galera-ctl maintenance off mysql/1 --force"),
    ]))]
    Off(MaintenanceOffArgs),
    /// Show the scope, reason and end time of any maintenance
    #[command(after_help = examples(&[("Check whether maintenance mode is on", "galera-ctl maintenance status")]))]
    Status(JsonArgs),
    /// Allow a one-time start of a member in maintenance mode
    #[command(after_help = examples(&[("Start mysql/1", "galera-ctl maintenance start mysql/1")]))]
    Start(MaintenanceStartArgs),
}

#[derive(Args)]
struct MaintenanceOnArgs {
    /// Turn maintenance mode on for this member only, instead of the whole cluster
    member: Option<String>,
    /// Reason for the maintenance, shown to other operators in status output
    #[arg(long)]
    reason: String,
    /// Person responsible for the maintenance; defaults to the current user
    #[arg(long)]
    owner: Option<String>,
    /// Expected duration of the maintenance, such as 30m or 2h; defaults to 2h
    #[arg(long = "for", value_name = "DURATION", value_parser = command_line::parse_duration)]
    duration: Option<Duration>,
    /// Expected end of the maintenance, such as 2026-11-21T08:30 (UTC)
    #[arg(long, value_name = "TIME", value_parser = command_line::parse_timestamp, conflicts_with = "duration")]
    until: Option<Timestamp>,
    /// Turn maintenance mode on even if that leaves a running operation unfinished
    #[arg(long)]
    force: bool,
    /// Replace another owner's maintenance, or unreadable maintenance records
    #[arg(long)]
    replace: bool,
}

#[derive(Args)]
struct MaintenanceOffArgs {
    /// Turn maintenance mode off for this member instead of for the whole cluster
    member: Option<String>,
    /// Person ending the maintenance; defaults to the current user
    #[arg(long)]
    owner: Option<String>,
    /// End maintenance mode even if the cluster is unhealthy or an automatic start or recovery would follow
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
struct MaintenanceStartArgs {
    /// Member that may start; defaults to the member on this VM
    member: Option<String>,
    /// Reason for allowing the start, recorded in the journal
    #[arg(long, default_value = "no reason given")]
    reason: String,
    /// Person allowing the start; defaults to the current user
    #[arg(long)]
    owner: Option<String>,
}

impl MaintenanceArgs {
    pub fn is_change(&self) -> bool {
        !matches!(self.command, None | Some(MaintenanceSubcommand::Status(_)))
    }

    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let controller = MaintenanceController::new(config);
        let resolve = |typed: String| resolve_member_name(&config.cluster, &typed);
        let scope =
            |member: Option<String>| member.map(resolve).map_or(MaintenanceScope::Cluster, MaintenanceScope::Member);
        match self.command.unwrap_or(MaintenanceSubcommand::Status(JsonArgs::default())) {
            MaintenanceSubcommand::Status(format) => Ok(controller.print_status(format.json)),
            MaintenanceSubcommand::Off(off) => {
                controller.disable(scope(off.member), &off.owner.unwrap_or_else(login_name), off.force)
            }
            MaintenanceSubcommand::Start(start) => controller.grant_start_override(
                &start.member.map_or(config.instance.clone(), resolve),
                &start.owner.unwrap_or_else(login_name),
                &start.reason,
            ),
            MaintenanceSubcommand::On(on) => {
                let now = unix_time_secs();
                let until = on.until.map(|at| at.0 / 1000);
                let until_unix_secs =
                    until.unwrap_or_else(|| now.saturating_add(on.duration.unwrap_or(DEFAULT_DURATION).as_secs()));
                let (owner, reason) = (on.owner.unwrap_or_else(login_name), on.reason);
                controller.enable(&EnableMaintenanceRequest {
                    scope: scope(on.member),
                    owner,
                    reason,
                    until_unix_secs,
                    force: on.force,
                    replace: on.replace,
                })
            }
        }
    }
}

fn print_refusal(reason: &impl std::fmt::Display) -> ProgramExit {
    print_line!("{}", terminal::refusal_message(reason));
    ProgramExit::Refused
}

fn print_usage_error(reason: &str) -> ProgramExit {
    print_error("galera-ctl", reason);
    ProgramExit::Usage
}
