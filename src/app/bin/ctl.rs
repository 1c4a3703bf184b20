//! `galera-ctl`: the operator's command-line tool. The subcommands are implemented in [`crate::ctl`].

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use host::child_command::own_program_command;
use host::cli;
use host::config::{MemberConfig, galera_ctl_yml};
use host::startup_setup::{self, PathsToPrepare};
use nix::unistd::Uid;
use protocol::exit_codes::ProgramExit;
use protocol::shell_commands;

use crate::ctl::events::EventsArgs;
use crate::ctl::forecast::ForecastArgs;
use crate::ctl::maintenance::MaintenanceArgs;
use crate::ctl::rejoin::RejoinArgs;
use crate::ctl::report::ReportArgs;
use crate::ctl::rolling::restart::RollingRestartArgs;
use crate::ctl::rolling::schema::SchemaSubcommand;
use crate::ctl::status::{self, StatusArgs, StatusVerbosity};
use crate::ctl::switchover_and_rotation::{MemberSubcommand, WriterSubcommand};
use crate::ctl::timeline::TimelineArgs;
use crate::ctl::{local_status, upgrade_check};

/// Inspects a MariaDB Galera cluster and runs operations that need an operator's decision.
///
/// Exit codes: 0 done (`status` and `diagnose`: healthy); 1 failed; 2 invalid arguments or configuration; 3 refused,
/// nothing was changed. `status` and `diagnose` also use: 10 degraded; 11 down but recoverable; 12 down and needs an
/// operator; 13 no agent reachable.
#[derive(Parser)]
#[command(version)]
pub struct Args {
    /// Path to this member's member.yml, or to a standalone galera-ctl.yml that only lists the members
    #[arg(long, value_name = "FILE", default_value = "/var/vcap/jobs/mariadb/config/member.yml")]
    config: PathBuf,
    #[command(subcommand)]
    command: CtlSubcommand,
}

#[derive(Subcommand)]
enum CtlSubcommand {
    /// Show a table of all members and a short diagnosis
    Status(StatusArgs),
    /// Show the full diagnosis: the problem, its duration, the most advanced member, and what to do and avoid
    Diagnose(StatusArgs),
    /// Predict the effect of losing a VM, a disk, an AZ, the network or all power; changes nothing
    Forecast(ForecastArgs),
    /// Print this member's last seqno, or -1 if it is unknown
    Seqno,
    /// Print this member's state: bootstrapping, running, initiating, locked or stopped
    State,
    /// Exit 0 if this member can take clients, otherwise print the reason and exit 1; used by BOSH DNS
    Healthy,
    /// Rejoin a diverged member by abandoning its data for an SST; without options, only shows what would be lost
    Rejoin(RejoinArgs),
    /// Restore the whole cluster to a backup or a point in time; needs the backup job on this VM
    #[command(disable_help_flag = true)]
    Restore {
        #[arg(allow_hyphen_values = true)]
        args: Vec<String>,
    },
    Maintenance(MaintenanceArgs),
    /// Take this member out of client rotation, or put it back
    #[command(subcommand)]
    Member(MemberSubcommand),
    /// Switch the proxies' writer to another member
    #[command(subcommand)]
    Writer(WriterSubcommand),
    /// Restart mariadbd on all members, one at a time; aborts if a safety check fails
    Restart(RollingRestartArgs),
    /// Run a rolling schema upgrade (RSU), one member at a time
    #[command(subcommand)]
    Schema(SchemaSubcommand),
    /// Check for blockers to upgrading MariaDB 10.11 to 11.8; exits 3 if there are any, and changes nothing
    UpgradeCheck,
    /// Collect an incident report from all reachable members; changes nothing
    Report(ReportArgs),
    /// Build an event timeline from a directory of logs; needs no cluster or configuration
    Timeline(TimelineArgs),
    /// Show the events in this member's journals, such as starts, crashes and diagnosis changes
    Events(EventsArgs),
}

pub fn main() -> ExitCode {
    cli::run_main("galera-ctl", run)
}

fn run(arguments: Args) -> Result<ProgramExit> {
    if let CtlSubcommand::Timeline(args) = &arguments.command {
        return args.run();
    }
    if let CtlSubcommand::Restore { args } = &arguments.command {
        return Err(own_program_command(shell_commands::BACKUP_COMMAND).arg("restore").args(args).exec())
            .context("could not run the backup job");
    }
    let ctl_config = galera_ctl_yml::load_ctl_config(&arguments.config)?;
    // Run as the MariaDB user: the admin account uses unix_socket authentication, and no subcommand needs root.
    if let Some(user) = ctl_config.run_as_user().or(Uid::effective().is_root().then_some("root")) {
        let required_paths = PathsToPrepare {
            private_files: ctl_config.private_files(),
            root_owned_config_files: vec![&arguments.config],
            ..PathsToPrepare::default()
        };
        startup_setup::prepare_and_drop_privileges(user, &[required_paths])?;
    }
    match &arguments.command {
        CtlSubcommand::Status(options) => {
            return status::run_status(&ctl_config.client_config()?, options, StatusVerbosity::Summary);
        }
        CtlSubcommand::Diagnose(options) => {
            return status::run_status(&ctl_config.client_config()?, options, StatusVerbosity::Full);
        }
        CtlSubcommand::Forecast(args) => return args.run(&ctl_config.client_config()?),
        CtlSubcommand::Seqno | CtlSubcommand::State | CtlSubcommand::Events(_) => {}
        // The remaining subcommands call agents. Fail early if a standalone configuration lacks the settings for that.
        _ => drop(ctl_config.client_config()?),
    }
    let config: MemberConfig = ctl_config.into_member_config()?;
    match arguments.command {
        CtlSubcommand::Maintenance(maintenance) => maintenance.run(&config),
        CtlSubcommand::Member(args) => args.run(&config),
        CtlSubcommand::Writer(args) => args.run(&config),
        CtlSubcommand::Restart(args) => args.run(&config),
        CtlSubcommand::Schema(args) => args.run(&config),
        CtlSubcommand::Seqno => local_status::print_seqno(&config),
        CtlSubcommand::State => local_status::print_galera_check_state(&config),
        CtlSubcommand::Healthy => local_status::print_local_health(&config),
        CtlSubcommand::UpgradeCheck => upgrade_check::run_upgrade_check(&config),
        CtlSubcommand::Rejoin(rejoin) => rejoin.run(&config),
        CtlSubcommand::Report(args) => args.run(&config),
        CtlSubcommand::Events(args) => args.run(&config),
        CtlSubcommand::Restore { .. }
        | CtlSubcommand::Timeline(_)
        | CtlSubcommand::Status(_)
        | CtlSubcommand::Diagnose(_)
        | CtlSubcommand::Forecast(_) => Ok(ProgramExit::Done),
    }
}
