//! The scripts of BOSH Backup and Restore. It runs them on all members, and one acts: the others' files are empty.
//!
//! A backup is consistent without a lock, so nothing is locked: the scripts before look whether it can be done, and
//! those after it wait until the member is Synced.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::ValueEnum;
use host::say;
use protocol::backup::restore_rules::{RestoreConsent, check_restore};
use protocol::coordinator::is_synced;
use protocol::exit::ProgramExit;

use crate::context::BackupContext;
use crate::create;
use crate::restore::{print_refusal, restore_cluster};
use crate::restore_point::RestorePointArgs;

/// A script, by its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum BbrScript {
    /// Whether the others are to be run on this instance
    Metadata,
    /// The member that takes the backup is Synced
    PreBackupLock,
    /// Take a backup into BBR_ARTIFACT_DIRECTORY
    Backup,
    /// This member is Synced again
    PostBackupUnlock,
    /// All members can be given orders
    PreRestoreLock,
    /// Take the cluster back to the backup in BBR_ARTIFACT_DIRECTORY
    Restore,
    /// This member is Synced again
    PostRestoreUnlock,
}

/// Runs it.
pub fn run_bbr_script(context: &BackupContext, script: BbrScript) -> Result<ProgramExit> {
    // bbr brings a file back to the index that it came from. The order of the link may differ in another deployment.
    let highest = context.member.cluster.members.iter().max_by_key(|member| member.index);
    let acting_member = highest.map_or(&context.member.instance, |member| &member.name);
    // `bbr deployment restore` names deployment and artifact: that is the person's word.
    let consent = RestoreConsent { stop_cluster: true, ..RestoreConsent::default() };
    match script {
        BbrScript::Metadata => {
            // The same on all members: bbr leaves an instance group at the first instance that skips.
            say!("{}", serde_json::json!({ "skip_bbr_scripts": !context.config.bbr }));
            Ok(ProgramExit::Done)
        }
        _ if !context.config.bbr => Ok(ProgramExit::Done),
        // All look beforehand: bbr does not visit an instance without a VM, and would call empty files a success.
        _ if *acting_member != context.member.instance
            && !matches!(script, BbrScript::PreBackupLock | BbrScript::PreRestoreLock) =>
        {
            Ok(ProgramExit::Done)
        }
        BbrScript::Backup => create::create_backup_locally(context),
        BbrScript::PreRestoreLock => Ok(check_restore(&context.poll_members(), acting_member, &consent, 0)
            .map_or_else(|reason| print_refusal(&reason), |()| ProgramExit::Done)),
        BbrScript::Restore => {
            restore_cluster(context, &RestorePointArgs::default().resolve(&context.repository)?, &consent)
        }
        BbrScript::PreBackupLock | BbrScript::PostBackupUnlock | BbrScript::PostRestoreUnlock => {
            let (started_at, timeout) = (Instant::now(), context.member.timeouts.drain_unhealthy_peer);
            while !context.poll_members().iter().any(|peer| peer.member.name == *acting_member && is_synced(peer)) {
                ensure!(started_at.elapsed() < timeout, "{acting_member} is not Synced after {} s", timeout.as_secs());
                std::thread::sleep(Duration::from_millis(500));
            }
            Ok(ProgramExit::Done)
        }
    }
}
