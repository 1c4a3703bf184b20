//! The BOSH Backup and Restore (BBR) scripts. BBR runs them on all members, but only one acts; the artifacts of the
//! others are empty.
//!
//! A backup is consistent without locking. The lock scripts therefore only check preconditions, and the unlock scripts
//! wait until the acting member is Synced.

use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use clap::ValueEnum;
use host::print_line;
use protocol::coordinator::is_synced;
use protocol::exit_codes::ProgramExit;
use protocol::rules::restore::{RestoreConsent, check_restore};

use crate::args::RestorePointArgs;
use crate::commands::restore::{print_refusal, restore_cluster};
use crate::context::BackupContext;
use crate::rebuild::restore_point::RestorePoint;
use crate::repository::manifest::BackupTrigger;
use crate::take;

/// Time that the lock and unlock scripts wait for the acting member to be Synced. Enough for a member that has just
/// finished a backup or an IST; after an SST, BBR must be run again.
const SYNCED_TIMEOUT: Duration = Duration::from_secs(20);

/// The name of a BOSH Backup and Restore script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum BbrScript {
    /// Report whether BBR should skip the other scripts on this instance
    Metadata,
    /// Wait until the member that takes the backup is Synced
    PreBackupLock,
    /// Take a backup into BBR_ARTIFACT_DIRECTORY
    Backup,
    /// Wait until the member that took the backup is Synced again
    PostBackupUnlock,
    /// Check that all members accept commands and that a restore is allowed
    PreRestoreLock,
    /// Restore the cluster from the backup in BBR_ARTIFACT_DIRECTORY
    Restore,
    /// Wait until the restored member is Synced
    PostRestoreUnlock,
}

/// Runs one BOSH Backup and Restore script on this member.
pub fn run_bbr_script(context: &BackupContext, script: BbrScript) -> Result<ProgramExit> {
    // BBR restores an artifact to the instance index that it came from. The link order may differ between deployments.
    let highest = context.member.cluster.members.iter().max_by_key(|member| member.index);
    let acting_member = highest.map_or(&context.member.instance, |member| &member.name);
    // Running `bbr deployment restore` with a deployment and an artifact counts as the operator's confirmation.
    let consent = RestoreConsent { stop_cluster: true, ..RestoreConsent::default() };
    match script {
        BbrScript::Metadata => {
            // All members must give the same answer: BBR skips the rest of an instance group after one instance skips.
            print_line!("{}", serde_json::json!({ "skip_bbr_scripts": !context.config.bbr }));
            Ok(ProgramExit::Done)
        }
        _ if !context.config.bbr => Ok(ProgramExit::Done),
        // Every member runs the lock checks: BBR skips an instance without a VM, and would report empty artifacts as a
        // success.
        _ if *acting_member != context.member.instance
            && !matches!(script, BbrScript::PreBackupLock | BbrScript::PreRestoreLock) =>
        {
            Ok(ProgramExit::Done)
        }
        BbrScript::Backup => take::create_backup_unless_differing(context, BackupTrigger::Operator),
        BbrScript::PreRestoreLock => Ok(check_restore(&context.poll_members(), acting_member, &consent, 0)
            .map_or_else(|reason| print_refusal(&reason), |()| ProgramExit::Done)),
        BbrScript::Restore => {
            let inventory = context.repository.inventory()?;
            if let Some(problem) = context.repository.describe_unauthenticated(&inventory.unauthenticated) {
                bail!("{problem}. Add the artifact's key to authentication.old_keys, and deploy");
            }
            let artifact = RestorePointArgs { no_binlogs: true, ..RestorePointArgs::default() };
            restore_cluster(context, &RestorePoint::from_args(&context.repository, &artifact, None)?, &consent)
        }
        BbrScript::PreBackupLock | BbrScript::PostBackupUnlock | BbrScript::PostRestoreUnlock => {
            let (started_at, timeout) = (Instant::now(), SYNCED_TIMEOUT);
            while !context.poll_members().iter().any(|peer| peer.member.name == *acting_member && is_synced(peer)) {
                ensure!(started_at.elapsed() < timeout, "{acting_member} is not Synced after {} s", timeout.as_secs());
                std::thread::sleep(Duration::from_millis(500));
            }
            Ok(ProgramExit::Done)
        }
    }
}
