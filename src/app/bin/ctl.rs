//! `galera-ctl`: for a person on a VM.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use host::cli;
use host::config::{MemberConfig, standalone};
use host::prepare::{self, RequiredPaths};
use nix::unistd::Uid;
use protocol::exit::ProgramExit;
use protocol::shell_commands;

use crate::ctl::events::EventsArgs;
use crate::ctl::forecast::ForecastArgs;
use crate::ctl::maintenance::MaintenanceArgs;
use crate::ctl::rejoin::RejoinArgs;
use crate::ctl::report::ReportArgs;
use crate::ctl::rolling::restart::RollingRestartArgs;
use crate::ctl::rolling::schema::SchemaSubcommand;
use crate::ctl::status::{self, StatusArgs, StatusVerbosity};
use crate::ctl::switchover::{MemberSubcommand, WriterSubcommand};
use crate::ctl::timeline::TimelineArgs;
use crate::ctl::{local, upgrade_check};

/// Tells how the cluster and this member are, and carries out what only a person may decide.
///
/// Exit codes: 0 done, and for `status` and `diagnose` healthy; 1 failed; 2 wrong arguments or configuration;
/// 3 refused, nothing was changed. `status` and `diagnose` besides: 10 degraded, 11 down and recoverable, 12 a
/// person is needed, 13 blind.
#[derive(Parser)]
#[command(version)]
pub struct Args {
    /// This member's configuration, member.yml; or galera-ctl.yml, which only names the members
    #[arg(long, value_name = "FILE", default_value = "/var/vcap/jobs/mariadb/config/member.yml")]
    config: PathBuf,
    #[command(subcommand)]
    command: CtlSubcommand,
}

#[derive(Subcommand)]
enum CtlSubcommand {
    /// All members in a table, and what it means, in short; one look
    Status(StatusArgs),
    /// Everything: what is wrong, since when, who has the newest data, what to do and never to do
    Diagnose(StatusArgs),
    /// What would happen if a VM, a disk, an AZ, the network or all power failed now; changes nothing
    Forecast(ForecastArgs),
    /// This member's last sequence number; -1 if it is not known
    Seqno,
    /// This member in one word: bootstrapping, running, initiating, locked or stopped
    State,
    /// Whether clients may be sent to this member: ends with 0, or with 1 and why not. BOSH DNS asks this
    Healthy,
    /// Give this member's data up, so that it gets a copy of the cluster's
    Rejoin(RejoinArgs),
    /// Take the whole cluster back to a backup or a moment; needs job backup
    #[command(disable_help_flag = true)]
    Restore {
        #[arg(allow_hyphen_values = true)]
        args: Vec<String>,
    },
    Maintenance(MaintenanceArgs),
    /// Take this member out of service for clients, or in again
    #[command(subcommand)]
    Member(MemberSubcommand),
    /// Move the writer of the proxies
    #[command(subcommand)]
    Writer(WriterSubcommand),
    /// Restart mariadbd on all members, one after the other; stops at the first doubt
    Restart(RollingRestartArgs),
    /// Change a table on one member after the other
    #[command(subcommand)]
    Schema(SchemaSubcommand),
    /// What stands in the way from MariaDB 10.11 to 11.8; ends with 3 if anything does, and changes nothing
    UpgradeCheck,
    /// Collect an incident report from all members that can be reached; changes nothing
    Report(ReportArgs),
    /// What happened, from a folder of logs alone; needs no cluster and no configuration
    Timeline(TimelineArgs),
    /// What this member did and met, from its journals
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
        return Err(Command::new(shell_commands::BACKUP_COMMAND).arg("restore").args(args).exec())
            .context("run job backup on this VM");
    }
    let ctl_config = standalone::load_ctl_config(&arguments.config)?;
    // The local administrator is known by the user that asks over the socket; and nothing here needs root.
    if let Some(user) = ctl_config.run_as_user().or(Uid::effective().is_root().then_some("root")) {
        let required_paths = RequiredPaths {
            private_files: ctl_config.private_files(),
            root_owned_config_files: vec![&arguments.config],
            ..RequiredPaths::default()
        };
        prepare::prepare_and_drop_privileges(user, &[required_paths])?;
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
        // All others ask agents, and a small file need not say how.
        _ => drop(ctl_config.client_config()?),
    }
    let config: MemberConfig = ctl_config.into_member_config()?;
    match arguments.command {
        CtlSubcommand::Maintenance(maintenance) => maintenance.run(&config),
        CtlSubcommand::Member(args) => args.run(&config),
        CtlSubcommand::Writer(args) => args.run(&config),
        CtlSubcommand::Restart(args) => args.run(&config),
        CtlSubcommand::Schema(args) => args.run(&config),
        CtlSubcommand::Seqno => local::print_seqno(&config),
        CtlSubcommand::State => local::print_state(&config),
        CtlSubcommand::Healthy => local::check_health(&config),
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
