//! The scripts of BOSH Backup and Restore. It runs them on all members, and one acts: the others' files are empty.
//!
//! A backup is consistent without a lock, so nothing is locked: the scripts before look whether it can be done, and
//! those after it wait until the member is Synced.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use clap::ValueEnum;

use super::going_back::{carry_out, refused};
use super::job::Job;
use super::source::Wanted;
use super::taking;
use crate::cluster::backup::going_back::{Consent, may_go_back};
use crate::cluster::leading::synced;
use crate::exit::Exit;
use crate::say;

/// A script, by its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Script {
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
pub fn run(job: &Job, script: Script) -> Result<Exit> {
    // bbr brings a file back to the index that it came from. The order of the link may differ in another deployment.
    let highest = job.member.cluster.members.iter().max_by_key(|member| member.index);
    let acts = highest.map_or(&job.member.instance, |member| &member.name);
    // `bbr deployment restore` names deployment and artifact: that is the person's word.
    let consent = Consent { stop: true, ..Consent::default() };
    match script {
        Script::Metadata => {
            // The same on all members: bbr leaves an instance group at the first instance that skips.
            say!("{}", serde_json::json!({ "skip_bbr_scripts": !job.config.bbr }));
            Ok(Exit::Done)
        }
        _ if !job.config.bbr => Ok(Exit::Done),
        // All look beforehand: bbr does not visit an instance without a VM, and would call empty files a success.
        _ if *acts != job.member.instance && !matches!(script, Script::PreBackupLock | Script::PreRestoreLock) => {
            Ok(Exit::Done)
        }
        Script::Backup => taking::here(job),
        Script::PreRestoreLock => {
            Ok(may_go_back(&job.look(), acts, &consent, 0).map_or_else(|why| refused(&why), |()| Exit::Done))
        }
        Script::Restore => carry_out(job, &Wanted::default().source(&job.shelf)?, &consent),
        Script::PreBackupLock | Script::PostBackupUnlock | Script::PostRestoreUnlock => {
            let (begun, limit) = (Instant::now(), job.member.timeouts.gate);
            while !job.look().iter().any(|view| view.member.name == *acts && synced(view)) {
                ensure!(begun.elapsed() < limit, "{acts} is not Synced after {} s", limit.as_secs());
                std::thread::sleep(Duration::from_millis(500));
            }
            Ok(Exit::Done)
        }
    }
}
