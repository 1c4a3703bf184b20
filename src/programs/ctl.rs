//! `galera-ctl`: for a person on a VM.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use mariadb_galera::cli;
use mariadb_galera::config::MemberConfig;
use mariadb_galera::config::small;
use mariadb_galera::ctl::looking::{self, Detail, How};
use mariadb_galera::ctl::maintenance;
use mariadb_galera::ctl::rejoin::Rejoin;
use mariadb_galera::ctl::{events, forecast, moves, own, report, rolling, timeline, upgrade};
use mariadb_galera::exit::Exit;
use mariadb_galera::host::prepare::{self, Needs};
use mariadb_galera::words::backup;
use nix::unistd::Uid;

/// Tells how the cluster and this member are, and carries out what only a person may decide.
///
/// Exit codes: 0 done, and for `status` and `diagnose` healthy; 1 failed; 2 wrong arguments or configuration;
/// 3 refused, nothing was changed. `status` and `diagnose` besides: 10 degraded, 11 down and recoverable, 12 a
/// person is needed, 13 blind.
#[derive(Parser)]
#[command(version)]
pub struct Arguments {
    /// This member's configuration, member.yml; or galera-ctl.yml, which only names the members
    #[arg(long, value_name = "FILE", default_value = "/var/vcap/jobs/mariadb/config/member.yml")]
    config: PathBuf,
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// All members in a table, and what it means, in short; one look
    Status(How),
    /// Everything: what is wrong, since when, who has the newest data, what to do and never to do
    Diagnose(How),
    /// What would happen if a VM, a disk, an AZ, the network or all power failed now; changes nothing
    Forecast(forecast::Wants),
    /// This member's last sequence number; -1 if it is not known
    Seqno,
    /// This member in one word: bootstrapping, running, initiating, locked or stopped
    State,
    /// Whether clients may be sent to this member: ends with 0, or with 1 and why not. BOSH DNS asks this
    Healthy,
    /// Give this member's data up, so that it gets a copy of the cluster's
    Rejoin(Rejoin),
    /// Take the whole cluster back to a backup or a moment; needs job backup
    #[command(disable_help_flag = true)]
    Restore {
        #[arg(allow_hyphen_values = true)]
        words: Vec<String>,
    },
    Maintenance(maintenance::Arguments),
    /// Take this member out of service for clients, or in again
    #[command(subcommand)]
    Member(moves::Service),
    /// Move the writer of the proxies
    #[command(subcommand)]
    Writer(moves::Writer),
    /// Restart mariadbd on all members, one after the other; stops at the first doubt
    Restart(rolling::restart::Restart),
    /// Change a table on one member after the other
    #[command(subcommand)]
    Schema(rolling::schema::Schema),
    /// What stands in the way from MariaDB 10.11 to 11.8; ends with 3 if anything does, and changes nothing
    UpgradeCheck,
    /// Collect an incident report from all members that can be reached; changes nothing
    Report(report::Wants),
    /// What happened, from a folder of logs alone; needs no cluster and no configuration
    Timeline(timeline::Wants),
    /// What this member did and met, from its journals
    Events(events::Wants),
}

pub fn main() -> ExitCode {
    cli::main("galera-ctl", run)
}

fn run(arguments: Arguments) -> Result<Exit> {
    if let What::Timeline(wanted) = &arguments.what {
        return wanted.run();
    }
    if let What::Restore { words } = &arguments.what {
        return Err(Command::new(backup::RUN).arg("restore").args(words).exec()).context("run job backup on this VM");
    }
    let known = small::load(&arguments.config)?;
    // The local administrator is known by the user that asks over the socket; and nothing here needs root.
    if let Some(user) = known.user().or(Uid::effective().is_root().then_some("root")) {
        let needs =
            Needs { private_files: known.private_files(), configuration: vec![&arguments.config], ..Needs::default() };
        prepare::give_up_root(user, &[needs])?;
    }
    match &arguments.what {
        What::Status(how) => return looking::run(&known.whom()?, how, Detail::Short),
        What::Diagnose(how) => return looking::run(&known.whom()?, how, Detail::Whole),
        What::Forecast(wanted) => return wanted.run(&known.whom()?),
        What::Seqno | What::State | What::Events(_) => {}
        // All others ask agents, and a small file need not say how.
        _ => drop(known.whom()?),
    }
    let config: MemberConfig = known.member()?;
    match arguments.what {
        What::Maintenance(maintenance) => maintenance.run(&config),
        What::Member(wanted) => wanted.run(&config),
        What::Writer(wanted) => wanted.run(&config),
        What::Restart(wanted) => wanted.run(&config),
        What::Schema(wanted) => wanted.run(&config),
        What::Seqno => own::seqno(&config),
        What::State => own::state(&config),
        What::Healthy => own::healthy(&config),
        What::UpgradeCheck => upgrade::check(&config),
        What::Rejoin(rejoin) => rejoin.run(&config),
        What::Report(wanted) => wanted.run(&config),
        What::Events(wanted) => wanted.run(&config),
        What::Restore { .. } | What::Timeline(_) | What::Status(_) | What::Diagnose(_) | What::Forecast(_) => {
            Ok(Exit::Done)
        }
    }
}
