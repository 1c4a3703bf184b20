//! Verifies a backup: restores it into a staging directory, checks every table, and applies its archived binlogs.

pub(crate) mod replay;

use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};
use protocol::backup_status::member_status::BackupTask;
use protocol::backup_status::recovery_window::WindowBreak;
use protocol::exit_codes::ProgramExit;

use crate::context::BackupContext;
use crate::output::print_wrapped;
use crate::rebuild::prepared_datadir::prepare_datadir;
use crate::rebuild::restore_point::select_backup;
use crate::rebuild::scratch_server::ScratchServer;
use crate::repository::CorruptBackupError;
use crate::repository::manifest::{StoredBackup, VerificationResult};
use crate::rules::coverage::BackupCoverage;
use crate::rules::recovery_target::RecoveryTarget;
use crate::rules::task_assignment::select_verifier;
use crate::run_or_follow_task::run_or_follow_task;
use crate::tables::checks::check_tables;
use crate::verify::replay::{record_verification, replay_up_to};

/// Implements the `verify` errand. Succeeds only if this member or the selected verifier has verified a backup.
pub fn run_verify_errand(context: &BackupContext) -> Result<ProgramExit> {
    let inventory = context.repository.inventory()?;
    let bytes = inventory.backups_ignoring_unusable().last().map_or(0, |newest| newest.manifest.data_bytes);
    let peers = context.poll_members();
    let verifier = select_verifier(&peers, bytes).unwrap_or(&context.member.instance);
    run_or_follow_task(context, BackupTask::Verify, &peers, verifier, || verify_backup_locally(context, None))
}

/// Verifies the backup called `name`, or else the newest, and records the result in the repository. Without a name,
/// it then replays the binlogs between older backups that no verification has covered.
pub fn verify_backup_locally(context: &BackupContext, name: Option<&str>) -> Result<ProgramExit> {
    let stored = match name {
        Some(name) => select_backup(&context.repository, Some(name), RecoveryTarget::Backup)?,
        // Select the newest backup even if it is known to be corrupt: the errand must not pass by using an older one.
        None => match context.repository.inventory()?.backups_up_to_newest() {
            Ok(backups) => {
                backups.last().cloned().with_context(|| format!("there is no backup in {}", context.repository))?
            }
            // The errand on the other members waits for this record.
            Err(error) => return context.run_and_record_failure(BackupTask::Verify, || Err(error)),
        },
    };
    context.run_and_record_failure(BackupTask::Verify, || {
        if let Some(found) = verify_backup(context, &stored, ReplayExtent::AllBinlogs)? {
            bail!("the binlogs after backup {} cannot all be applied: {found}", stored.manifest.name);
        }
        if name.is_none() { verify_older_binlogs(context) } else { Ok(()) }
    })
}

/// How many of a backup's binlogs a verification replays.
#[derive(Clone, Copy)]
enum ReplayExtent {
    AllBinlogs,
    /// Replay binlogs only up to where the replay of a later backup has started.
    UnverifiedBinlogs,
}

/// Verifies each older backup whose binlogs have not been replayed up to the next backup. Damage that it finds is
/// recorded and shortens the recovery window, but is not an error, because a newer backup covers the present.
fn verify_older_binlogs(context: &BackupContext) -> Result<()> {
    let mut attempted: Vec<String> = Vec::new();
    loop {
        // List again after each replay, which may have covered several backups.
        let (inventory, segments) = context.repository.inventory_with_segments()?;
        let coverage = BackupCoverage::new(inventory.backups_ignoring_unusable(), &segments);
        let mut pending = coverage.backups_with_unverified_binlogs().into_iter().map(|reach| reach.backup);
        let Some(stored) = pending.find(|stored| !attempted.contains(&stored.manifest.name)) else { return Ok(()) };
        let name = &stored.manifest.name;
        attempted.push(name.clone());
        print_wrapped(&format!("Some binlogs after the older backup {name} have not been verified yet."));
        let damage = match verify_backup(context, stored, ReplayExtent::UnverifiedBinlogs) {
            Ok(found) => found.map(|found| found.to_string()),
            Err(error) if error.is::<CorruptBackupError>() => Some(format!("{error:#}")),
            Err(error) => return Err(error.context(format!("could not verify the binlogs after backup {name}"))),
        };
        if let Some(damage) = damage {
            print_wrapped(&format!("Warning: not all times after backup {name} can be restored: {damage}"));
        }
    }
}

/// Verifies one backup and records the result. Returns the break in its binlogs, if there is one.
fn verify_backup(context: &BackupContext, stored: &StoredBackup, extent: ReplayExtent) -> Result<Option<WindowBreak>> {
    print_wrapped(&format!(
        "{} is verifying {} in a staging directory.",
        context.member.instance, stored.manifest.name
    ));
    let result = restore_and_check(context, stored, extent);
    if let Some(CorruptBackupError(reason)) = result.as_ref().err().and_then(anyhow::Error::downcast_ref) {
        record_verification(context, stored, VerificationResult::Corrupt { reason: reason.clone() }, None)?;
    }
    result
}

fn restore_and_check(
    context: &BackupContext,
    stored: &StoredBackup,
    extent: ReplayExtent,
) -> Result<Option<WindowBreak>> {
    let (started_at, backup) = (Instant::now(), stored.manifest.clone());
    ensure!(context.sandbox.is_some(), "verification must be started as root, which sets up its sandbox; use sudo");
    let data = prepare_datadir(context, &backup)?;
    let mut server = ScratchServer::start(context, &data)?;
    let restore_secs = started_at.elapsed().as_secs() + 1;
    let tables = server.with_connection(move |server| check_tables(server, &backup))?;
    let passed =
        VerificationResult::Passed { tables: tables.count, restore_secs, broken_tables: tables.broken.clone() };
    record_verification(context, stored, passed.clone(), None)?;
    print_wrapped(&format!(
        "Verified: {} was restored in {restore_secs} s. {} Tables compared with the source member: {}.",
        stored.manifest.name,
        tables.summary(),
        stored.manifest.table_checksums.len()
    ));
    let Some(point) = &stored.manifest.chain_position else { return Ok(None) };
    // The record above resolves earlier failures, so a kill during the replay needs a new one.
    context.record_failure(BackupTask::Verify, String::new())?;
    server.stop()?;
    let (inventory, segments) = context.repository.inventory_with_segments()?;
    let coverage = BackupCoverage::new(inventory.backups_ignoring_unusable(), &segments);
    let reach = coverage.reach_of(&stored.manifest.name).context("the backup was removed during its verification")?;
    let end = match extent {
        ReplayExtent::AllBinlogs => reach.archived_end,
        ReplayExtent::UnverifiedBinlogs => coverage.end_of_unverified_binlogs(reach),
    };
    let outcome = replay_up_to(context, &data, stored, point.last_commit, end)?;
    let gap = reach.stopped_by.clone().filter(|found| *found == WindowBreak::MissingSegment { after: end });
    let found = outcome.failure.as_ref().map(WindowBreak::from).or(gap);
    if found.is_none() && outcome.replayed_to == point.last_commit {
        print_wrapped("No binlogs have been archived after this backup yet.");
    }
    record_verification(context, stored, passed, Some(outcome))?;
    Ok(found)
}
