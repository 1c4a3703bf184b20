//! `galera-backup`: run by `bosh run-errand backup`, and by a person on a VM.

use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use mariadb_galera::backup::config::BackupConfig;
use mariadb_galera::backup::kept::{self, Shelf};
use mariadb_galera::backup::{going_back, proving, taking};
use mariadb_galera::config::MemberConfig;
use mariadb_galera::exit::Exit;
use mariadb_galera::host::detach::Daemon;
use mariadb_galera::host::prepare::{self, Needs};
use mariadb_galera::words::backup::Told;
use mariadb_galera::{cli, config, log, say};

/// Takes a full backup of the cluster, proves that it can be restored, and goes back to one.
///
/// Without a command it takes one, if this is the member that is to; it can be run on all at once.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration; 3 refused, nothing was changed.
#[derive(Parser)]
#[command(version)]
struct Arguments {
    /// The job's configuration, galera-backup.yml
    #[arg(long, value_name = "FILE")]
    config: PathBuf,
    /// Only read the configuration
    #[arg(long)]
    check_config: bool,
    #[command(subcommand)]
    what: Option<What>,
}

#[derive(Subcommand)]
enum What {
    /// Take a backup, if this is the member that is to
    Take,
    /// The backups that there are
    List,
    /// Restore a backup beside this member's data, check every table, and remove it again
    Prove {
        /// Its name; the newest where none is given
        backup: Option<String>,
    },
    /// Go back to a backup, with the whole cluster down; tells what that gives up, and changes nothing without your
    /// word
    Restore {
        /// Its name; the newest where none is given
        backup: Option<String>,
        /// Your word: the cluster's name
        #[arg(long, value_name = "CLUSTER")]
        give_up_what_came_since: Option<String>,
    },
}

pub fn main() -> ExitCode {
    cli::main("galera-backup", |arguments: Arguments| run(&arguments))
}

fn run(arguments: &Arguments) -> Result<Exit> {
    let config: BackupConfig = config::load(&arguments.config)?;
    if arguments.check_config {
        return Ok(Exit::Done);
    }
    let member: MemberConfig = config::load(&config.member)?;
    log::set_instance(&member.instance);
    prepare::mounted(&config.mounted_at)?;
    let own = Needs {
        directories: vec![&config.run_dir, &config.log_dir],
        configuration: vec![&arguments.config],
        ..Needs::default()
    };
    prepare::give_folder(&member.mariadb.user, &config.directory);
    prepare::give_up_root(&member.mariadb.user, &[own, prepare::of_member(&member, &[&config.member])?])?;
    std::fs::create_dir_all(&config.directory).with_context(|| format!("make {}", config.directory.display()))?;
    let shelf = Shelf::of(&member.cluster.name, &config.directory);
    if matches!(arguments.what, Some(What::List)) {
        return kept::list(&shelf);
    }
    let Some(_only_one) = Daemon::named("galera-backup", &config.run_dir, &config.log_dir).only_one()? else {
        say!("{}", Told::Busy);
        return Ok(Exit::Refused);
    };
    match &arguments.what {
        None | Some(What::Take) => taking::run(&config, &member, &shelf),
        // That needs no lock, and is done.
        Some(What::List) => Ok(Exit::Done),
        Some(What::Prove { backup }) => proving::run(&config, &member, &shelf, backup.as_deref()),
        Some(What::Restore { backup, give_up_what_came_since }) => {
            going_back::run(&config, &member, &shelf, backup.as_deref(), give_up_what_came_since.as_deref())
        }
    }
}
