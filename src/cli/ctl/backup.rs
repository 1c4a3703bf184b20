//! `galera-ctl backup`: checks the arguments and hands over to `galera-backup`, which is in the backup job's package.

use std::os::unix::process::CommandExt;

use anyhow::{Context, Result};
use clap::Args;
use host::config::ConfigError;
use host::processes::child_command::own_program_command;
use protocol::exit_codes::ProgramExit;

use super::vm_checks;
use crate::backup_args::{BackupCommand, BackupSourceArgs};

/// Path of the script that runs `galera-backup` with the backup job's configuration.
const BACKUP_SCRIPT: &str = "/var/vcap/jobs/backup/bin/run";

/// Arguments of `galera-ctl backup`.
#[derive(Debug, Args)]
pub struct BackupArgs {
    #[command(flatten)]
    source: BackupSourceArgs,
    #[command(subcommand)]
    command: BackupCommand,
}

impl BackupArgs {
    pub fn is_change(&self) -> bool {
        match &self.command {
            BackupCommand::List { .. } | BackupCommand::Transactions(_) => false,
            BackupCommand::Restore(args) => args.confirm_data_loss.is_some(),
            _ => true,
        }
    }

    /// Replaces this process with `galera-backup`, and so returns only errors. The command line must start with
    /// `galera-ctl backup`.
    pub fn run(&self) -> Result<ProgramExit> {
        vm_checks::ensure_member_vm()?;
        vm_checks::ensure_privileged()?;
        if vm_checks::is_job_missing("backup") {
            let message = "this VM has no backup job. To add it, deploy with the ops file templates/ops/backup.yml";
            return Err(ConfigError::new(message).into());
        }
        let error = own_program_command(BACKUP_SCRIPT).args(std::env::args_os().skip(2)).exec();
        Err(error).with_context(|| format!("could not run {BACKUP_SCRIPT}"))
    }
}
