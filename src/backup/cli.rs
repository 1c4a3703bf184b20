//! Command line of `galera-backup`, which is run by monit, errands, BOSH Backup and Restore, and operators.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use galera::timestamp::Timestamp;
use host::cli::{self, DaemonArgs};
use host::config::{self, ConfigError, MemberConfig, Secret};
use host::daemon::Daemon;
use host::startup_setup::{self, PathsToPrepare};
use host::{log, open_file_limit};
use protocol::exit_codes::ProgramExit;

use crate::bbr::{self, BbrScript};
use crate::compress_and_encrypt::EncryptionKeys;
use crate::config::BackupConfig;
use crate::context_and_task_lock::BackupContext;
use crate::restore::RestoreArgs;
use crate::restore_point::RestorePointArgs;
use crate::{create, daemon, extract, list_and_remove, verify};

/// Time allowed for `--stop`.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// Takes, verifies and restores backups of the cluster, with point-in-time recovery.
///
/// Without a command, takes one backup, even if it runs on all members at once: the other members wait for the selected
/// one, and take the backup themselves only if that member does not start.
///
/// Exit codes: 0 done; 1 failed; 2 wrong arguments or configuration; 3 refused, nothing was changed.
#[derive(Parser)]
#[command(version)]
pub struct Args {
    #[command(flatten)]
    daemon: DaemonArgs,
    /// File of private keys from age-keygen; use /dev/stdin to keep the keys off this VM's disks
    #[arg(long, value_name = "FILE", global = true)]
    identity: Option<PathBuf>,
    /// Read the backups of another deployment that uses the same storage
    #[arg(long, value_name = "DEPLOYMENT", global = true)]
    from_deployment: Option<String>,
    #[command(subcommand)]
    command: Option<BackupSubcommand>,
}

impl Args {
    /// Returns whether the command reads backups and leaves the repository unchanged.
    fn only_reads_backups(&self) -> bool {
        use BackupSubcommand::{Dump, List, Restore, Transactions, Unpack};
        matches!(self.command, Some(List | Transactions { .. } | Restore(_) | Dump { .. } | Unpack(_)))
    }
}

#[derive(Subcommand)]
enum BackupSubcommand {
    /// Take a backup from this member
    Take,
    /// List the backups in the repository
    List,
    /// List the archived transactions with their times and GTIDs
    Transactions {
        /// List the transactions after this backup; defaults to the newest suitable backup
        backup: Option<String>,
        /// List only transactions from this time on; accepts an RFC 3339 offset such as +02:00, and defaults to UTC
        #[arg(long, value_name = "TIME", value_parser = cli::parse_timestamp)]
        since: Option<Timestamp>,
    },
    /// Test a backup: restore it into a scratch directory, check every table, and apply its binlogs
    Verify {
        /// Name of the backup; defaults to the newest
        backup: Option<String>,
        /// Wait for the selected member's result if it is verifying too (used by the verify errand)
        #[arg(long, conflicts_with = "backup")]
        errand: bool,
    },
    /// Restore the whole cluster; without confirmation, only shows the plan and the data that would be discarded
    Restore(RestoreArgs),
    /// Dump a database or some tables from a backup as SQL, optionally at a point in time
    Dump {
        #[command(flatten)]
        target: RestorePointArgs,
        /// Database to dump
        #[arg(long, value_name = "NAME")]
        database: String,
        /// Dump only this table; may be repeated
        #[arg(long, value_name = "NAME")]
        table: Vec<String>,
    },
    /// Unpack a backup into a new data directory next to the member's, for example to seed a replica
    Unpack(RestorePointArgs),
    /// Delete a backup and the archived binlogs that no other backup needs
    Remove {
        /// Name of the backup
        backup: String,
    },
    /// Run scheduled backups and verifications, and archive binlogs (used by monit)
    Daemon,
    /// Wait for a backup or restore that is running on this VM (used by BOSH)
    PreStop,
    /// Run a BOSH Backup and Restore script
    Bbr { script: BbrScript },
}

pub fn main() -> ExitCode {
    cli::run_daemon_main(
        "galera-backup",
        |arguments: &Args| &arguments.daemon,
        |arguments| match run(arguments) {
            // pre-stop must succeed, or an invalid property would block the deployment that fixes it.
            Err(e) if matches!(arguments.command, Some(BackupSubcommand::PreStop)) => {
                cli::print_error("galera-backup", format!("{e:#}"));
                Ok(ProgramExit::Done)
            }
            result => result,
        },
    )
}

fn load_configs(file: &Path) -> Result<(BackupConfig, MemberConfig), ConfigError> {
    let config: BackupConfig = config::load(file)?;
    let member = config::load(&config.member)?;
    Ok((config, member))
}

fn run(arguments: &Args) -> Result<ProgramExit> {
    let DaemonArgs { config: file, detach, stop, check_config, .. } = &arguments.daemon;
    if *check_config {
        config::load::<BackupConfig>(file)?;
        return Ok(ProgramExit::Done);
    }
    let (config, member) = match load_configs(file) {
        Err(error) if *stop => {
            arguments.daemon.enter_unconfigured_job(error)?.stop_daemon("galera-backup", STOP_TIMEOUT)?;
            return Ok(ProgramExit::Done);
        }
        loaded => loaded?,
    };
    log::set_instance(&member.instance);
    let daemon = Daemon::new("galera-backup", &config.run_dir, &config.log_dir).with_single_malloc_arena();
    if *stop {
        startup_setup::drop_privileges(&member.mariadb.user)?;
        return daemon.stop(STOP_TIMEOUT).map(|()| ProgramExit::Done);
    }
    let context = prepare_context(arguments, config, member)?;
    if arguments.only_reads_backups() && context.config.s3.is_none() && arguments.from_deployment.is_none() {
        list_and_remove::warn_about_backups_on_other_members(&context)?;
    }
    match &arguments.command {
        None => create::run_backup_errand(&context),
        Some(BackupSubcommand::Take) => create::create_backup_and_prune(&context),
        Some(BackupSubcommand::List) => list_and_remove::list_backups(&context),
        Some(BackupSubcommand::Transactions { backup, since }) => {
            list_and_remove::list_transactions(&context, backup.as_deref(), *since)
        }
        Some(BackupSubcommand::Verify { errand: true, .. }) => verify::run_verify_errand(&context),
        Some(BackupSubcommand::Verify { backup, .. }) => verify::verify_backup_locally(&context, backup.as_deref()),
        Some(BackupSubcommand::Restore(restore)) => {
            let identity = arguments.identity.iter().map(|file| format!("--identity {}", file.display()));
            restore.run(
                &context,
                &identity
                    .chain(arguments.from_deployment.iter().map(|deployment| format!("--from-deployment {deployment}")))
                    .collect::<Vec<_>>(),
            )
        }
        Some(BackupSubcommand::Dump { target, database, table }) => {
            extract::dump_tables(&context, target, database, table)
        }
        Some(BackupSubcommand::Unpack(target)) => extract::extract_datadir(&context, target),
        Some(BackupSubcommand::Remove { backup }) => list_and_remove::remove_backup(&context, backup),
        Some(BackupSubcommand::Daemon) if *detach => daemon.spawn_detached().map(|()| ProgramExit::Done),
        Some(BackupSubcommand::Daemon) => daemon.run_exclusively("backup", || daemon::run_daemon(&context, file)),
        Some(BackupSubcommand::PreStop) => Ok(context.wait_for_backup_or_restore()),
        Some(BackupSubcommand::Bbr { script }) => bbr::run_bbr_script(&context, *script),
    }
}

/// Reads the files that need root, creates the job's directories, and drops root privileges.
fn prepare_context(arguments: &Args, mut config: BackupConfig, member: MemberConfig) -> Result<BackupContext> {
    let read = |file: &PathBuf| std::fs::read_to_string(file).map_err(|e| ConfigError::new(format!("--identity: {e}")));
    let given = arguments.identity.as_ref().map(read).transpose()?;
    let keys =
        EncryptionKeys::new(&config.recipients, given.as_deref().or(config.identity.as_ref().map(Secret::reveal)));
    let keys = keys.map_err(|e| ConfigError::new(e.to_string()))?;
    let (user, mut artifact) = (&member.mariadb.user, None);
    let mut work_dir = PathBuf::from("/");
    match (&arguments.command, &arguments.from_deployment) {
        (_, deployment) if arguments.only_reads_backups() => {
            config.deployment = deployment.clone().unwrap_or(config.deployment);
        }
        (_, Some(_)) => {
            return Err(ConfigError::new("--from-deployment: the backups of another deployment are read-only").into());
        }
        (Some(BackupSubcommand::Bbr { script: BbrScript::Backup | BbrScript::Restore }), _) => {
            let folder = std::env::var_os("BBR_ARTIFACT_DIRECTORY");
            work_dir = folder.ok_or_else(|| ConfigError::new("BBR_ARTIFACT_DIRECTORY is not set"))?.into();
            startup_setup::create_dir_for_user(user, &work_dir);
            // Use a relative path, because only root may traverse the parent directories.
            artifact = Some(Path::new("."));
        }
        (None | Some(BackupSubcommand::Take | BackupSubcommand::Daemon), _)
            if config.s3.is_none() && startup_setup::ensure_disk_mounted(&config.mounted_at).is_ok() =>
        {
            startup_setup::create_dir_for_user(user, &config.directory.join(&config.deployment));
        }
        _ => {}
    }
    let backup_paths = PathsToPrepare {
        directories: vec![&config.run_dir, &config.log_dir, &config.tmp_dir],
        root_owned_config_files: vec![&arguments.daemon.config],
        ..PathsToPrepare::default()
    };
    std::env::set_current_dir(&work_dir)
        .with_context(|| format!("could not change to directory {}", work_dir.display()))?;
    Daemon::reset_priority_and_session();
    open_file_limit::raise_limit(member.max_open_files)?;
    startup_setup::prepare_and_drop_privileges(
        user,
        &[backup_paths, startup_setup::member_paths_to_prepare(&member, &[&config.member])?],
    )?;
    BackupContext::new(config, member, keys, artifact)
}
