//! `galera-ctl maintenance`, which the errand `maintenance` runs too: switches it on and off on all members, and
//! tells how it is. It asks and tells the agents; what is allowed meanwhile is answered in
//! [`crate::cluster::maintenance`].
//!
//! BOSH runs an errand on all instances at once. Whoever comes second finds the notice of the first, and sends
//! the same again: two at the same moment write the same word.

mod controller;
pub mod output;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};
use galera::timestamp::Timestamp;
use host::cli::{self, print_error};
use host::clock::unix_time_secs;
use host::config::{self, Config, MemberConfig};
use host::say;
use protocol::exit::ProgramExit;
use protocol::format;
use protocol::types::maintenance::MaintenanceScope;
use serde::Deserialize;

use self::controller::{EnableMaintenanceRequest, MaintenanceController};

/// Where no end is given.
const DEFAULT_DURATION: Duration = Duration::from_secs(2 * 3600);

/// Switch maintenance on or off, and tell how it is.
///
/// In maintenance nothing is begun by itself: no start or restart of mariadbd, no recovery, no bootstrap. What runs
/// goes on, and BOSH's own stop and drain work.
#[derive(Args)]
pub struct MaintenanceArgs {
    /// What to do where no command is given: the errand's maintenance.yml
    #[arg(long, value_name = "FILE")]
    properties: Option<PathBuf>,
    #[command(subcommand)]
    command: Option<MaintenanceSubcommand>,
}

#[derive(Subcommand)]
enum MaintenanceSubcommand {
    /// Switch it on; again by the same owner changes the reason or the end
    On(MaintenanceOnArgs),
    /// Switch it off, after a look at what would happen by itself then
    Off(MaintenanceOffArgs),
    /// Who is in maintenance, why, until when, and what is left undone
    Status,
    /// Let one member start once, although maintenance is on
    Start(MaintenanceStartArgs),
}

#[derive(Args)]
struct MaintenanceOnArgs {
    /// Only this member; otherwise the whole cluster
    #[arg(long, value_name = "INSTANCE")]
    member: Option<String>,
    /// Why, for whoever meets it
    #[arg(long)]
    reason: String,
    /// Who works on it; the user that runs this, if not given
    #[arg(long)]
    owner: Option<String>,
    /// For how long, such as 30m or 2h; 2h if not given
    #[arg(long = "for", value_name = "DURATION", value_parser = cli::parse_duration)]
    duration: Option<Duration>,
    /// Until when, in UTC: 2026-11-21T08:30 or 2026-11-21T08:30:15Z
    #[arg(long, value_name = "TIME", value_parser = cli::parse_timestamp, conflicts_with = "host::config::deserialize_duration")]
    until: Option<Timestamp>,
    /// Also in the middle of something, which is then left undone
    #[arg(long)]
    force: bool,
    /// In place of another owner's
    #[arg(long)]
    replace: bool,
}

#[derive(Args)]
struct MaintenanceOffArgs {
    /// Only this member; otherwise the whole cluster
    #[arg(long, value_name = "INSTANCE")]
    member: Option<String>,
    /// Who ends it; the user that runs this, if not given
    #[arg(long)]
    owner: Option<String>,
    /// Also where not all is well, or something would happen by itself
    #[arg(long)]
    force: bool,
}

#[derive(Args)]
struct MaintenanceStartArgs {
    /// The member; the one of this VM if not given
    #[arg(long, value_name = "INSTANCE")]
    member: Option<String>,
    /// Why, for the journal
    #[arg(long, default_value = "no reason given")]
    reason: String,
    /// Who lets it; the user that runs this, if not given
    #[arg(long)]
    owner: Option<String>,
}

/// `maintenance.yml`: what the errand does where nobody passes arguments, which BOSH never does.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct MaintenanceErrandConfig {
    mode: MaintenanceErrandMode,
    #[serde(default)]
    member: Option<String>,
    #[serde(default)]
    reason: Option<String>,
    owner: String,
    #[serde(rename = "for")]
    duration: String,
    force: bool,
    replace: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum MaintenanceErrandMode {
    On,
    Off,
    Status,
}

impl Config for MaintenanceErrandConfig {
    fn validation_error(&self) -> Option<String> {
        if let Err(e) = humantime::parse_duration(&self.duration) {
            return Some(format!("for: expected a duration such as 30m or 2h, found {:?}: {e}", self.duration));
        }
        (self.mode == MaintenanceErrandMode::On && self.reason.is_none())
            .then(|| "reason: expected one, for mode on".into())
    }
}

impl MaintenanceErrandConfig {
    fn into_subcommand(self) -> MaintenanceSubcommand {
        let (member, owner) = (self.member, Some(self.owner));
        match self.mode {
            MaintenanceErrandMode::Status => MaintenanceSubcommand::Status,
            MaintenanceErrandMode::Off => {
                MaintenanceSubcommand::Off(MaintenanceOffArgs { member, owner, force: self.force })
            }
            MaintenanceErrandMode::On => MaintenanceSubcommand::On(MaintenanceOnArgs {
                member,
                reason: self.reason.unwrap_or_default(),
                owner,
                duration: humantime::parse_duration(&self.duration).ok(),
                until: None,
                force: self.force,
                replace: self.replace,
            }),
        }
    }
}

impl MaintenanceArgs {
    /// Does what was asked.
    pub fn run(self, config: &MemberConfig) -> Result<ProgramExit> {
        let command = match (self.command, self.properties) {
            (Some(command), _) => command,
            (None, Some(file)) => config::load::<MaintenanceErrandConfig>(&file)?.into_subcommand(),
            (None, None) => MaintenanceSubcommand::Status,
        };
        let controller = MaintenanceController::new(config);
        let scope = |member: Option<String>| member.map_or(MaintenanceScope::Cluster, MaintenanceScope::Member);
        match command {
            MaintenanceSubcommand::Status => Ok(controller.print_status()),
            MaintenanceSubcommand::Off(off) => {
                controller.disable(scope(off.member), &owner_or_current_user(off.owner), off.force)
            }
            MaintenanceSubcommand::Start(start) => controller.grant_start_override(
                &start.member.unwrap_or(config.instance.clone()),
                &owner_or_current_user(start.owner),
                &start.reason,
            ),
            MaintenanceSubcommand::On(on) => {
                let now = unix_time_secs();
                let until = on.until.map(|at| at.0 / 1000);
                let until_unix_secs =
                    until.unwrap_or_else(|| now.saturating_add(on.duration.unwrap_or(DEFAULT_DURATION).as_secs()));
                let (owner, reason) = (owner_or_current_user(on.owner), on.reason);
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

/// Who asks: as given, or the user that a person is on this VM.
fn owner_or_current_user(owner: Option<String>) -> String {
    let user =
        || ["SUDO_USER", "USER", "LOGNAME"].iter().find_map(|name| std::env::var(name).ok().filter(|v| !v.is_empty()));
    owner.or_else(user).unwrap_or_else(|| "root".into())
}

fn print_refusal(reason: &impl std::fmt::Display) -> ProgramExit {
    say!("{}", format::refusal_message(reason));
    ProgramExit::Refused
}

fn print_usage_error(reason: &str) -> ProgramExit {
    print_error("galera-ctl", reason);
    ProgramExit::Usage
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errand_config_is_parsed_and_validated() {
        let parse = |text: &str| -> Result<MaintenanceErrandConfig, String> {
            let file = tempfile::NamedTempFile::new().map_err(|e| e.to_string())?;
            std::fs::write(file.path(), text).map_err(|e| e.to_string())?;
            config::load(file.path()).map_err(|e| e.to_string())
        };
        let good = "{mode: 'on', reason: r, owner: o, for: 2h, force: false, replace: false}";
        assert!(
            matches!(parse(good).map(MaintenanceErrandConfig::into_subcommand), Ok(MaintenanceSubcommand::On(on)) if on.duration == Some(DEFAULT_DURATION))
        );
        for (text, expected) in [
            (good.replace("reason: r, ", ""), "reason"),
            (good.replace("2h", "2"), "for"),
            (good.replace("'on'", "open"), "mode"),
            (good.replace("owner", "onwer"), "onwer"),
        ] {
            assert!(parse(&text).is_err_and(|e| e.contains(expected)), "{text}");
        }
    }
}
