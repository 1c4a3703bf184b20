//! `galera-backup`: run by monit, by errands, by BOSH Backup and Restore, and by a person on a VM.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use mariadb_galera::backup::bbr::{self, Script};
use mariadb_galera::backup::config::{BackupConfig, Decision};
use mariadb_galera::backup::going_back::Restore;
use mariadb_galera::backup::job::Job;
use mariadb_galera::backup::sealing::Keys;
use mariadb_galera::backup::source::Wanted;
use mariadb_galera::backup::{keeper, listing, salvaging, taking, verifying};
use mariadb_galera::cli::InBackground;
use mariadb_galera::cluster::backup::protection::Task;
use mariadb_galera::config::{BadConfig, MemberConfig, Secret};
use mariadb_galera::exit::Exit;
use mariadb_galera::galera::moment::Moment;
use mariadb_galera::host::detach::Daemon;
use mariadb_galera::host::open_files;
use mariadb_galera::host::prepare::{self, Needs};
use mariadb_galera::words::backup::Told;
use mariadb_galera::{cli, config, log, say};

/// Takes backups of the cluster, proves that they can be restored, and goes back to a moment.
///
/// Without a command it takes one, if this is the member that is to; that can be run on all at once.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration; 3 refused, nothing was changed.
#[derive(Parser)]
#[command(version)]
pub struct Arguments {
    #[command(flatten)]
    daemon: InBackground,
    /// Private keys, as age-keygen writes them; /dev/stdin keeps them off this VM's disks
    #[arg(long, value_name = "FILE", global = true)]
    identity: Option<PathBuf>,
    /// Read the backups of this other deployment, in the same store
    #[arg(long, value_name = "DEPLOYMENT", global = true)]
    of: Option<String>,
    #[command(subcommand)]
    what: Option<What>,
}

#[derive(Subcommand)]
enum What {
    /// Take a backup from this member
    Take,
    /// The backups that there are
    List,
    /// The shipped transactions, with their times and GTIDs
    Transactions {
        /// Those after this backup; after the newest that fits where none is given
        backup: Option<String>,
        /// Those from this time on, in UTC
        #[arg(long, value_name = "TIME", value_parser = cli::moment)]
        since: Option<Moment>,
    },
    /// Restore a backup beside this member's data, check every table, apply its logs, and remove it again
    Verify {
        /// Its name; the newest where none is given
        backup: Option<String>,
        /// Only if this is the member that is to
        #[arg(long, conflicts_with = "backup")]
        if_chosen: bool,
    },
    /// Take the whole cluster back; tells what that discards, and changes nothing without your word
    Restore(Restore),
    /// Write a database or some tables as SQL, as they were then
    Dump {
        #[command(flatten)]
        wanted: Wanted,
        /// The database
        #[arg(long, value_name = "NAME")]
        database: String,
        /// Only this table of it
        #[arg(long, value_name = "NAME")]
        table: Vec<String>,
    },
    /// Make a data directory beside the member's, for a replica
    Unpack(Wanted),
    /// Delete a backup, and the logs that only it needs
    Remove {
        /// Its name
        backup: String,
    },
    /// For errand restore: restore as this file says
    Decided { file: PathBuf },
    /// For monit: keep the schedules, and ship logs
    Keep,
    /// For BOSH: wait for a backup that is being taken here
    PreStop,
    /// For BOSH Backup and Restore
    Bbr { script: Script },
}

pub fn main() -> ExitCode {
    cli::in_background(
        "galera-backup",
        |arguments: &Arguments| &arguments.daemon,
        |arguments| match run(arguments) {
            // Or a wrong property would keep BOSH from the deployment that mends it.
            Err(e) if matches!(arguments.what, Some(What::PreStop)) => {
                cli::complain("galera-backup", format!("{e:#}"));
                Ok(Exit::Done)
            }
            ended => ended,
        },
    )
}

fn run(arguments: &Arguments) -> Result<Exit> {
    let InBackground { config: file, detach, stop, check_config, .. } = &arguments.daemon;
    let config: BackupConfig = config::load(file)?;
    if *check_config {
        return Ok(Exit::Done);
    }
    let member: MemberConfig = config::load(&config.member)?;
    log::set_instance(&member.instance);
    let daemon = Daemon::named("galera-backup", &config.run_dir, &config.log_dir).thrifty();
    if *stop {
        prepare::become_user(&member.mariadb.user)?;
        return daemon.stop(Duration::from_secs(20)).map(|()| Exit::Done);
    }
    if let Some(What::Decided { file: decision }) = &arguments.what {
        return decided(file, &config::load(decision)?, &member);
    }
    let job = job(arguments, config, member)?;
    match &arguments.what {
        None => taking::if_chosen(&job),
        Some(What::Take) => taking::here(&job),
        Some(What::List) => listing::backups(&job),
        Some(What::Transactions { backup, since }) => listing::transactions(&job, backup.as_deref(), *since),
        Some(What::Verify { if_chosen: true, .. }) => verifying::if_chosen(&job),
        Some(What::Verify { backup, .. }) => verifying::here(&job, backup.as_deref()),
        Some(What::Restore(restore)) => {
            let identity = arguments.identity.iter().map(|file| format!("--identity {}", file.display()));
            restore.run(&job, &identity.chain(arguments.of.iter().map(|of| format!("--of {of}"))).collect::<Vec<_>>())
        }
        Some(What::Dump { wanted, database, table }) => salvaging::dump(&job, wanted, database, table),
        Some(What::Unpack(wanted)) => salvaging::unpack_beside(&job, wanted),
        Some(What::Remove { backup }) => listing::remove(&job, backup),
        Some(What::Keep) if *detach => daemon.detach().map(|()| Exit::Done),
        Some(What::Keep) => daemon.run("backup", || keeper::keep(&job, file)),
        // That was read as root, and is done.
        Some(What::Decided { .. }) => Ok(Exit::Done),
        Some(What::PreStop) => Ok(job.let_finish()),
        Some(What::Bbr { script }) => bbr::run(&job, *script),
    }
}

/// An errand runs on all instances, and one restores.
fn decided(config: &Path, decision: &Decision, member: &MemberConfig) -> Result<Exit> {
    let chosen = decision.instance.as_ref().map_or(member.cluster.members.last(), |name| member.cluster.member(name));
    let chosen = chosen.ok_or_else(|| BadConfig::of("instance: expected the name of a member, such as mysql/0"))?;
    if chosen.name != member.instance {
        say!("{}", Told::Another(&chosen.name, Task::Restore));
        return Ok(Exit::Done);
    }
    let first = ["galera-backup".into(), format!("--config={}", config.display()), "restore".into()];
    run(&Arguments::try_parse_from(first.iter().chain(&decision.words)).map_err(|e| BadConfig::of(e.to_string()))?)
}

/// Reads what only root may, makes the folders, and gives root up.
fn job(arguments: &Arguments, mut config: BackupConfig, member: MemberConfig) -> Result<Job> {
    let read = |file: &PathBuf| std::fs::read_to_string(file).map_err(|e| BadConfig::of(format!("--identity: {e}")));
    let given = arguments.identity.as_ref().map(read).transpose()?;
    let keys = Keys::new(&config.recipients, given.as_deref().or(config.identity.as_ref().map(Secret::reveal)));
    let keys = keys.map_err(|e| BadConfig::of(e.to_string()))?;
    let (user, mut artifact) = (&member.mariadb.user, None);
    let mut workplace = PathBuf::from("/");
    match (&arguments.what, &arguments.of) {
        (Some(What::List | What::Transactions { .. } | What::Restore(_) | What::Dump { .. } | What::Unpack(_)), of) => {
            config.deployment = of.clone().unwrap_or(config.deployment);
        }
        (_, Some(_)) => return Err(BadConfig::of("--of: the backups of another deployment are only read").into()),
        (Some(What::Bbr { script: Script::Backup | Script::Restore }), _) => {
            let folder = std::env::var_os("BBR_ARTIFACT_DIRECTORY");
            workplace = folder.ok_or_else(|| BadConfig::of("BBR_ARTIFACT_DIRECTORY is not set"))?.into();
            prepare::give_folder(user, &workplace);
            // Only root may pass the folders above it.
            artifact = Some(Path::new("."));
        }
        (None | Some(What::Take | What::Keep), _)
            if config.s3.is_none() && prepare::mounted(&config.mounted_at).is_ok() =>
        {
            prepare::give_folder(user, &config.directory.join(&config.deployment));
        }
        _ => {}
    }
    let own = Needs {
        directories: vec![&config.run_dir, &config.log_dir, &config.tmp_dir],
        configuration: vec![&arguments.daemon.config],
        ..Needs::default()
    };
    std::env::set_current_dir(&workplace).with_context(|| format!("enter {}", workplace.display()))?;
    Daemon::settle();
    open_files::allow_up_to(member.open_files)?;
    prepare::give_up_root(user, &[own, prepare::of_member(&member, &[&config.member])?])?;
    Job::new(config, member, keys, artifact)
}
