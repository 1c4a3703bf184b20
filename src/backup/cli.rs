//! `galera-backup`: run by monit, by errands, by BOSH Backup and Restore, and by a person on a VM.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use galera::timestamp::Timestamp;
use host::cli::{self, DaemonArgs};
use host::config::{self, ConfigError, MemberConfig, Secret};
use host::daemon::Daemon;
use host::prepare::{self, RequiredPaths};
use host::{log, open_files, say};
use protocol::backup::status::BackupTask;
use protocol::exit::ProgramExit;

use crate::bbr::{self, BbrScript};
use crate::codec::EncryptionKeys;
use crate::config::{BackupConfig, RestoreErrandConfig};
use crate::context::BackupContext;
use crate::output::BackupMessage;
use crate::restore::RestoreArgs;
use crate::restore_point::RestorePointArgs;
use crate::{create, daemon, extract, list, verify};

/// Takes backups of the cluster, proves that they can be restored, and goes back to a moment.
///
/// Without a command it takes one, if this is the member that is to; that can be run on all at once.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration; 3 refused, nothing was changed.
#[derive(Parser)]
#[command(version)]
pub struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// Private keys, as age-keygen writes them; /dev/stdin keeps them off this VM's disks
    #[arg(long, value_name = "FILE", global = true)]
    identity: Option<PathBuf>,
    /// Read the backups of this other deployment, in the same store
    #[arg(long, value_name = "DEPLOYMENT", global = true)]
    from_deployment: Option<String>,
    #[command(subcommand)]
    command: Option<BackupSubcommand>,
}

#[derive(Subcommand)]
enum BackupSubcommand {
    /// Take a backup from this member
    Take,
    /// The backups that there are
    List,
    /// The shipped transactions, with their times and GTIDs
    Transactions {
        /// Those after this backup; after the newest that fits where none is given
        backup: Option<String>,
        /// Those from this time on, in UTC
        #[arg(long, value_name = "TIME", value_parser = cli::parse_timestamp)]
        since: Option<Timestamp>,
    },
    /// Restore a backup beside this member's data, check every table, apply its logs, and remove it again
    Verify {
        /// Its name; the newest where none is given
        backup: Option<String>,
        /// Only if this is the member that is to
        #[arg(long, conflicts_with = "backup")]
        if_assigned: bool,
    },
    /// Take the whole cluster back; tells what that discards, and changes nothing without your word
    Restore(RestoreArgs),
    /// Write a database or some tables as SQL, as they were then
    Dump {
        #[command(flatten)]
        target: RestorePointArgs,
        /// The database
        #[arg(long, value_name = "NAME")]
        database: String,
        /// Only this table of it
        #[arg(long, value_name = "NAME")]
        table: Vec<String>,
    },
    /// Make a data directory beside the member's, for a replica
    Unpack(RestorePointArgs),
    /// Delete a backup, and the logs that only it needs
    Remove {
        /// Its name
        backup: String,
    },
    /// For errand restore: restore as this file says
    RestoreErrand { file: PathBuf },
    /// For monit: keep the schedules, and ship logs
    Daemon,
    /// For BOSH: wait for a backup that is being taken here
    PreStop,
    /// For BOSH Backup and Restore
    Bbr { script: BbrScript },
}

pub fn main() -> ExitCode {
    cli::run_daemon_main(
        "galera-backup",
        |arguments: &Args| &arguments.daemon,
        |arguments| match run(arguments) {
            // Or a wrong property would keep BOSH from the deployment that mends it.
            Err(e) if matches!(arguments.command, Some(BackupSubcommand::PreStop)) => {
                cli::print_error("galera-backup", format!("{e:#}"));
                Ok(ProgramExit::Done)
            }
            result => result,
        },
    )
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let DaemonArgs { config: file, detach, stop, check_config, .. } = &arguments.daemon;
    let config: BackupConfig = config::load(file)?;
    if *check_config {
        return Ok(ProgramExit::Done);
    }
    let member: MemberConfig = config::load(&config.member)?;
    log::set_instance(&member.instance);
    let daemon = Daemon::new("galera-backup", &config.run_dir, &config.log_dir).with_single_malloc_arena();
    if *stop {
        prepare::drop_privileges(&member.mariadb.user)?;
        return daemon.stop(Duration::from_secs(20)).map(|()| ProgramExit::Done);
    }
    if let Some(BackupSubcommand::RestoreErrand { file: decision }) = &arguments.command {
        return run_restore_errand(file, &config::load(decision)?, &member);
    }
    let context = prepare_context(arguments, config, member)?;
    match &arguments.command {
        None => create::create_backup_if_assigned(&context),
        Some(BackupSubcommand::Take) => create::create_backup_locally(&context),
        Some(BackupSubcommand::List) => list::list_backups(&context),
        Some(BackupSubcommand::Transactions { backup, since }) => {
            list::list_transactions(&context, backup.as_deref(), *since)
        }
        Some(BackupSubcommand::Verify { if_assigned: true, .. }) => verify::verify_backup_if_assigned(&context),
        Some(BackupSubcommand::Verify { backup, .. }) => verify::verify_backup_locally(&context, backup.as_deref()),
        Some(BackupSubcommand::Restore(restore)) => {
            let identity = arguments.identity.iter().map(|file| format!("--identity {}", file.display()));
            restore.run(
                &context,
                &identity
                    .chain(arguments.from_deployment.iter().map(|deployment| format!("--of {deployment}")))
                    .collect::<Vec<_>>(),
            )
        }
        Some(BackupSubcommand::Dump { target, database, table }) => {
            extract::dump_tables(&context, target, database, table)
        }
        Some(BackupSubcommand::Unpack(target)) => extract::extract_datadir(&context, target),
        Some(BackupSubcommand::Remove { backup }) => list::remove_backup(&context, backup),
        Some(BackupSubcommand::Daemon) if *detach => daemon.spawn_detached().map(|()| ProgramExit::Done),
        Some(BackupSubcommand::Daemon) => daemon.run_exclusively("backup", || daemon::run_daemon(&context, file)),
        // That was read as root, and is done.
        Some(BackupSubcommand::RestoreErrand { .. }) => Ok(ProgramExit::Done),
        Some(BackupSubcommand::PreStop) => Ok(context.wait_for_running_task()),
        Some(BackupSubcommand::Bbr { script }) => bbr::run_bbr_script(&context, *script),
    }
}

/// An errand runs on all instances, and one restores.
fn run_restore_errand(config: &Path, decision: &RestoreErrandConfig, member: &MemberConfig) -> Result<ProgramExit> {
    let chosen = decision.instance.as_ref().map_or(member.cluster.members.last(), |name| member.cluster.member(name));
    let chosen = chosen.ok_or_else(|| ConfigError::new("instance: expected the name of a member, such as mysql/0"))?;
    if chosen.name != member.instance {
        say!("{}", BackupMessage::AssignedToOtherMember(&chosen.name, BackupTask::Restore));
        return Ok(ProgramExit::Done);
    }
    let base_args = ["galera-backup".into(), format!("--config={}", config.display()), "restore".into()];
    run(&Args::try_parse_from(base_args.iter().chain(&decision.args)).map_err(|e| ConfigError::new(e.to_string()))?)
}

/// Reads what only root may, makes the folders, and gives root up.
fn prepare_context(arguments: &Args, mut config: BackupConfig, member: MemberConfig) -> Result<BackupContext> {
    let read = |file: &PathBuf| std::fs::read_to_string(file).map_err(|e| ConfigError::new(format!("--identity: {e}")));
    let given = arguments.identity.as_ref().map(read).transpose()?;
    let keys =
        EncryptionKeys::new(&config.recipients, given.as_deref().or(config.identity.as_ref().map(Secret::reveal)));
    let keys = keys.map_err(|e| ConfigError::new(e.to_string()))?;
    let (user, mut artifact) = (&member.mariadb.user, None);
    let mut work_dir = PathBuf::from("/");
    match (&arguments.command, &arguments.from_deployment) {
        (
            Some(
                BackupSubcommand::List
                | BackupSubcommand::Transactions { .. }
                | BackupSubcommand::Restore(_)
                | BackupSubcommand::Dump { .. }
                | BackupSubcommand::Unpack(_),
            ),
            deployment,
        ) => {
            config.deployment = deployment.clone().unwrap_or(config.deployment);
        }
        (_, Some(_)) => return Err(ConfigError::new("--of: the backups of another deployment are only read").into()),
        (Some(BackupSubcommand::Bbr { script: BbrScript::Backup | BbrScript::Restore }), _) => {
            let folder = std::env::var_os("BBR_ARTIFACT_DIRECTORY");
            work_dir = folder.ok_or_else(|| ConfigError::new("BBR_ARTIFACT_DIRECTORY is not set"))?.into();
            prepare::create_dir_for_user(user, &work_dir);
            // Only root may pass the folders above it.
            artifact = Some(Path::new("."));
        }
        (None | Some(BackupSubcommand::Take | BackupSubcommand::Daemon), _)
            if config.s3.is_none() && prepare::ensure_disk_mounted(&config.mounted_at).is_ok() =>
        {
            prepare::create_dir_for_user(user, &config.directory.join(&config.deployment));
        }
        _ => {}
    }
    let backup_paths = RequiredPaths {
        directories: vec![&config.run_dir, &config.log_dir, &config.tmp_dir],
        root_owned_config_files: vec![&arguments.daemon.config],
        ..RequiredPaths::default()
    };
    std::env::set_current_dir(&work_dir).with_context(|| format!("enter {}", work_dir.display()))?;
    Daemon::reset_priority_and_session();
    open_files::raise_limit(member.max_open_files)?;
    prepare::prepare_and_drop_privileges(
        user,
        &[backup_paths, prepare::member_required_paths(&member, &[&config.member])?],
    )?;
    BackupContext::new(config, member, keys, artifact)
}
