//! Command line of `galera-backup`, which is run by monit, errands, BOSH Backup and Restore, and `galera-ctl`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result};
use clap::{Parser, Subcommand};
use host::backup_args::{BackupCommand, BackupSourceArgs};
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
use crate::{create, daemon, extract, list_and_remove, restore, verify};

/// Time allowed for `--stop`.
const STOP_TIMEOUT: Duration = Duration::from_secs(20);

/// Runs the backup job. Operators use `galera-ctl backup`, which calls this program.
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
    #[command(flatten)]
    source: BackupSourceArgs,
    #[command(subcommand)]
    command: Option<BackupSubcommand>,
}

impl Args {
    /// Returns whether the command reads backups and leaves the repository unchanged.
    fn only_reads_backups(&self) -> bool {
        use BackupCommand::{Dump, List, Restore, Transactions, Unpack};
        matches!(
            self.command,
            Some(BackupSubcommand::Operator(List { .. } | Transactions { .. } | Restore(_) | Dump { .. } | Unpack(_)))
        )
    }
}

#[derive(Subcommand)]
enum BackupSubcommand {
    #[command(flatten)]
    Operator(BackupCommand),
    /// Run scheduled backups and verifications, and archive binlogs (used by monit)
    #[command(hide = true)]
    Daemon,
    /// Wait for a backup or restore that is running on this VM (used by BOSH)
    #[command(hide = true)]
    PreStop,
    /// Run a BOSH Backup and Restore script
    #[command(hide = true)]
    Bbr { script: BbrScript },
}

pub fn main() -> ExitCode {
    // Errors name the program that the operator ran.
    let is_operator = Args::try_parse().is_ok_and(|args| matches!(args.command, Some(BackupSubcommand::Operator(_))));
    cli::run_daemon_main(
        if is_operator { "galera-ctl" } else { "galera-backup" },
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
    if arguments.only_reads_backups() && context.config.s3.is_none() && arguments.source.from_deployment.is_none() {
        list_and_remove::warn_about_backups_on_other_members(&context)?;
    }
    match &arguments.command {
        None => create::run_backup_errand(&context),
        Some(BackupSubcommand::Operator(command)) => run_operator_command(&context, command, &arguments.source),
        Some(BackupSubcommand::Daemon) if *detach => daemon.spawn_detached().map(|()| ProgramExit::Done),
        Some(BackupSubcommand::Daemon) => daemon.run_exclusively("backup", || daemon::run_daemon(&context, file)),
        Some(BackupSubcommand::PreStop) => Ok(context.wait_for_backup_or_restore()),
        Some(BackupSubcommand::Bbr { script }) => bbr::run_bbr_script(&context, *script),
    }
}

fn run_operator_command(
    context: &BackupContext,
    command: &BackupCommand,
    source: &BackupSourceArgs,
) -> Result<ProgramExit> {
    match command {
        BackupCommand::Take => create::create_backup_and_prune(context),
        BackupCommand::List { json } => list_and_remove::list_backups(context, *json),
        BackupCommand::Transactions { backup, since, json } => {
            list_and_remove::list_transactions(context, backup.as_deref(), *since, *json)
        }
        BackupCommand::Verify { errand: true, .. } => verify::run_verify_errand(context),
        BackupCommand::Verify { backup, .. } => verify::verify_backup_locally(context, backup.as_deref()),
        BackupCommand::Restore(args) => {
            let identity = source.identity.iter().map(|file| format!("--identity {}", file.display()));
            let deployment = source.from_deployment.iter().map(|name| format!("--from-deployment {name}"));
            restore::run_restore(context, args, &identity.chain(deployment).collect::<Vec<_>>())
        }
        BackupCommand::Dump { target, database, table } => extract::dump_tables(context, target, database, table),
        BackupCommand::Unpack(target) => extract::extract_datadir(context, target),
        BackupCommand::Remove { backup } => list_and_remove::remove_backup(context, backup),
    }
}

/// Reads the files that need root, creates the job's directories, and drops root privileges.
fn prepare_context(arguments: &Args, mut config: BackupConfig, member: MemberConfig) -> Result<BackupContext> {
    let read = |file: &PathBuf| std::fs::read_to_string(file).map_err(|e| ConfigError::new(format!("--identity: {e}")));
    let given = arguments.source.identity.as_ref().map(read).transpose()?;
    let keys =
        EncryptionKeys::new(&config.recipients, given.as_deref().or(config.identity.as_ref().map(Secret::reveal)));
    let keys = keys.map_err(|e| ConfigError::new(e.to_string()))?;
    let (user, mut artifact) = (&member.mariadb.user, None);
    let mut work_dir = PathBuf::from("/");
    match (&arguments.command, &arguments.source.from_deployment) {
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
        (None | Some(BackupSubcommand::Operator(BackupCommand::Take) | BackupSubcommand::Daemon), _)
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
