//! Command line of `galera-backup`, which is run by monit, errands, BOSH Backup and Restore, and `galera-ctl`.

use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use clap::{Parser, Subcommand};
use host::config::{self, ConfigError, MemberConfig, Secret};
use host::log;
use host::program::command_line::{self, DaemonArgs};
use host::program::daemon::Daemon;
use host::program::open_file_limit;
use host::program::startup_setup::{self, PathsToPrepare};
use protocol::exit_codes::ProgramExit;

use crate::args::{BackupCommand, BackupSourceArgs};
use crate::commands::bbr::{self, BbrScript};
use crate::commands::{dump, inventory, restore, transactions, unpack};
use crate::config::BackupConfig;
use crate::context::BackupContext;
use crate::repository::RepositoryAccess;
use crate::repository::encryption::EncryptionKeys;
use crate::repository::manifest::BackupTrigger;
use crate::sandbox::{self, SandboxRole};
use crate::storage::config::StorageConfig;
use crate::{daemon, take, verify};

/// Time that `--stop` waits for the backup daemon to exit.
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
            Some(BackupSubcommand::Operator(List { .. } | Transactions(_) | Restore(_) | Dump(_) | Unpack(_)))
        )
    }

    fn sandbox_role(&self) -> SandboxRole {
        match self.command {
            Some(BackupSubcommand::Daemon) => SandboxRole::Daemon,
            Some(BackupSubcommand::Operator(BackupCommand::Verify { .. })) => SandboxRole::Verifier,
            _ => SandboxRole::Unused,
        }
    }
}

#[derive(Subcommand)]
enum BackupSubcommand {
    #[command(flatten)]
    Operator(BackupCommand),
    /// Run scheduled backups and verifications, and archive binlogs (used by monit)
    #[command(hide = true)]
    Daemon,
    /// Take a backup, and record why (used by the daemon)
    #[command(hide = true)]
    TakeTriggered {
        #[arg(value_parser = |text: &str| serde_json::from_str::<BackupTrigger>(text))]
        trigger: BackupTrigger,
    },
    /// Wait for a backup or restore that is running on this VM (used by BOSH)
    #[command(hide = true)]
    PreStop,
    /// Run a BOSH Backup and Restore script
    #[command(hide = true)]
    Bbr { script: BbrScript },
}

pub fn main() -> ExitCode {
    if let Some(failure) = sandbox::entry::run_tool_if_requested() {
        return failure;
    }
    // Errors name the program that the operator ran.
    let is_operator = Args::try_parse().is_ok_and(|args| matches!(args.command, Some(BackupSubcommand::Operator(_))));
    command_line::run_daemon_main(
        if is_operator { "galera-ctl" } else { "galera-backup" },
        |arguments: &Args| &arguments.daemon,
        |arguments| match run(arguments) {
            // pre-stop must succeed, or an invalid property would block the deployment that fixes it.
            Err(e) if matches!(arguments.command, Some(BackupSubcommand::PreStop)) => {
                command_line::print_error("galera-backup", format!("{e:#}"));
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
    sandbox::receive_from_daemon()?;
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
    if *detach && matches!(arguments.command, Some(BackupSubcommand::Daemon)) {
        // The daemon starts as root and drops root itself, because `exec` would discard its sandbox ID.
        startup_setup::create_dir_for_user(&member.mariadb.user, &config.log_dir);
        sandbox::with_file_access_of_user(&member.mariadb.user, || daemon.spawn_detached())?;
        return Ok(ProgramExit::Done);
    }
    // Some network file systems have no permissions.
    if let Some(BackupSubcommand::Operator(BackupCommand::Dump(_))) = arguments.command
        && let Err(error) = ::dump::output::restrict_output_file()
    {
        command_line::print_error("warning", format!("{error:#}"));
    }
    let context = prepare_context(arguments, config, member)?;
    if arguments.source.no_authentication {
        command_line::print_error("warning", "authentication is off, so forged files are not detected");
    }
    if arguments.only_reads_backups() {
        inventory::warn_about_ignored_files(&context)?;
    }
    if let Some(BackupSubcommand::Operator(BackupCommand::Verify { .. })) = arguments.command {
        // Refuse now, and not hours later when the result is recorded.
        context.repository.inventory_for_writing()?;
    }
    let is_directory = matches!(context.config.storage, StorageConfig::Directory(_));
    if arguments.only_reads_backups() && is_directory && arguments.source.from_deployment.is_none() {
        inventory::warn_about_backups_on_other_members(&context)?;
    }
    match &arguments.command {
        None => take::run_backup_errand(&context),
        Some(BackupSubcommand::Operator(command)) => run_operator_command(&context, command, &arguments.source),
        Some(BackupSubcommand::Daemon) => daemon.run_exclusively("backup", || daemon::run_daemon(&context, file)),
        Some(BackupSubcommand::TakeTriggered { trigger }) => take::create_backup_unless_differing(&context, *trigger),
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
        BackupCommand::Take { accept_differences: true, .. } => {
            take::create_backup_and_prune(context, BackupTrigger::Operator)
        }
        BackupCommand::Take { .. } => take::create_backup_unless_differing(context, BackupTrigger::Operator),
        BackupCommand::List { json } => inventory::list_backups(context, *json),
        BackupCommand::Transactions(args) => transactions::list_transactions(context, args),
        BackupCommand::Verify { errand: true, .. } => verify::run_verify_errand(context),
        BackupCommand::Verify { backup, .. } => verify::verify_backup_locally(context, backup.as_deref()),
        BackupCommand::Restore(args) => restore::run_restore(context, args, &source_options(source)),
        BackupCommand::Dump(args) => dump::dump_tables(context, args),
        BackupCommand::Unpack(target) => unpack::extract_datadir(context, target),
        BackupCommand::Remove { backup, confirm_data_loss } => {
            inventory::remove_backup(context, backup, confirm_data_loss.as_deref())
        }
    }
}

/// Returns the options in `source` as they are written on a command line.
fn source_options(source: &BackupSourceArgs) -> Vec<String> {
    let options = [
        source.identity.as_ref().map(|file| format!("--identity {}", file.display())),
        source.from_deployment.as_ref().map(|name| format!("--from-deployment {name}")),
        source.from_cluster.as_ref().map(|name| format!("--from-cluster {name}")),
        source.authentication_key.as_ref().map(|file| format!("--authentication-key {}", file.display())),
        source.no_authentication.then(|| "--no-authentication".to_owned()),
    ];
    options.into_iter().flatten().collect()
}

/// Combines the configuration and the command line into the keys and the cluster with which the repository is used.
fn repository_access(arguments: &Args, config: &BackupConfig, member: &MemberConfig) -> Result<RepositoryAccess> {
    let source = &arguments.source;
    // A command that writes could sign what it has read, or delete files because of it.
    let read_only_options = [
        ("--from-deployment", source.from_deployment.is_some()),
        ("--from-cluster", source.from_cluster.is_some()),
        ("--authentication-key", source.authentication_key.is_some()),
        ("--no-authentication", source.no_authentication),
    ];
    if let Some((option, _)) = read_only_options.iter().find(|(_, is_given)| *is_given) {
        ensure!(
            arguments.only_reads_backups(),
            "{option} works only with list, transactions, restore, dump and unpack"
        );
    }
    let read = |option: &str, file: &Option<PathBuf>| {
        file.as_deref().map(read_key_file).transpose().with_context(|| option.to_owned())
    };
    let identity = read("--identity", &source.identity)?;
    let identity = identity.as_deref().or(config.identity.as_ref().map(Secret::reveal));
    let given_keys = read("--authentication-key", &source.authentication_key)?.unwrap_or_default();
    let keys = config.authentication_keys(given_keys.lines().filter(|line| !line.trim().is_empty()))?;
    // An operator who names a deployment or a BBR artifact has asked for its backups, whatever its cluster is called.
    let reads_any_cluster = source.from_deployment.is_some()
        || matches!(arguments.command, Some(BackupSubcommand::Bbr { script: BbrScript::Restore }));
    Ok(RepositoryAccess {
        encryption: EncryptionKeys::new(&config.recipients, identity)?.with_derived_keys(&keys, config.encrypt)?,
        authentication: if source.no_authentication { keys.accepting_any_mac() } else { keys },
        cluster: source.from_cluster.clone().or_else(|| (!reads_any_cluster).then(|| member.cluster.name.clone())),
        claims_ownership: matches!(
            arguments.command,
            Some(BackupSubcommand::Operator(BackupCommand::Take { claim_repository: true, .. }))
        ),
    })
}

/// Reads a file of keys that an operator has saved, possibly on another operating system.
fn read_key_file(file: &Path) -> Result<String> {
    let bytes = std::fs::read(file).with_context(|| format!("could not read {}", file.display()))?;
    // UTF-16 text without a byte order mark is valid UTF-8, with NUL characters.
    let text = String::from_utf8(bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.with_context(|| format!("{} is not UTF-8 text. Save it in that encoding", file.display()))?;
    Ok(text.trim_start_matches('\u{feff}').replace('\r', "\n"))
}

/// Builds the command's context: reads the files that need root, creates the job's directories, and drops root
/// privileges.
fn prepare_context(arguments: &Args, mut config: BackupConfig, member: MemberConfig) -> Result<BackupContext> {
    let access = repository_access(arguments, &config, &member).map_err(|e| ConfigError::new(format!("{e:#}")))?;
    if let Some(deployment) = &arguments.source.from_deployment {
        config.deployment.clone_from(deployment);
    }
    let (user, mut artifact) = (&member.mariadb.user, None);
    let mut work_dir = PathBuf::from("/");
    match &arguments.command {
        Some(BackupSubcommand::Bbr { script: BbrScript::Backup | BbrScript::Restore }) => {
            let folder = std::env::var_os("BBR_ARTIFACT_DIRECTORY");
            work_dir = folder.ok_or_else(|| ConfigError::new("BBR_ARTIFACT_DIRECTORY is not set"))?.into();
            startup_setup::create_dir_for_user(user, &work_dir);
            // Use a relative path, because only root may traverse the parent directories.
            artifact = Some(Path::new("."));
        }
        None | Some(BackupSubcommand::Operator(BackupCommand::Take { .. }) | BackupSubcommand::Daemon) => {
            if let StorageConfig::Directory(directory) = &config.storage
                && startup_setup::ensure_disk_mounted(&directory.mounted_at).is_ok()
            {
                startup_setup::create_dir_for_user(user, &directory.path.join(&config.deployment));
            }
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
    let paths = [backup_paths, startup_setup::member_paths_to_prepare(&member, &[&config.member])?];
    let mut sandbox = None;
    startup_setup::prepare_and_switch_user(user, &paths, || {
        sandbox = sandbox::drop_root(&member, arguments.sandbox_role(), config.stall_timeout)?;
        Ok(())
    })?;
    Ok(BackupContext { sandbox, ..BackupContext::new(config, member, access, artifact)? })
}
