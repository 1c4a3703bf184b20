//! Extracts a data directory from a backup, without changing the cluster.

use anyhow::{Result, ensure};
use host::files::{rename_durably, sync_filesystem};
use host::print_line;
use protocol::backup_status::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;
use terminal::wrap_indented;

use crate::args::RestorePointArgs;
use crate::context::BackupContext;
use crate::output::restore_preview::render_further_window_note;
use crate::output::{print_wrapped, render_target_transactions};
use crate::rebuild::binlog_replay::replay_binlogs;
use crate::rebuild::prepared_datadir::{PreparedDatadir, prepare_datadir};
use crate::rebuild::restore_point::{RestorePoint, recovery_request};
use crate::rules::abandoned_branch::AbandonedBranch;

/// Unpacks a backup and replays its binlogs up to the restore point. No server is left running on the data.
pub(crate) fn unpack_and_replay_to_restore_point(
    context: &BackupContext,
    point: &RestorePoint,
) -> Result<PreparedDatadir> {
    let data = prepare_datadir(context, &point.stored.manifest)?;
    replay_binlogs(context, &data, point)?;
    Ok(data)
}

/// Resolves the restore point of `dump` or `unpack`. Unlike a restore, they lose nothing by leaving out binlogs, and an
/// operator who names only a backup wants the data of that time.
pub(crate) fn resolve_extract_source(context: &BackupContext, args: &RestorePointArgs) -> Result<RestorePoint> {
    let names_only_a_backup = args.backup.is_some() && recovery_request(args).is_none();
    let args = RestorePointArgs { no_binlogs: args.no_binlogs || names_only_a_backup, ..args.clone() };
    RestorePoint::from_args(&context.repository, &args, Some(context.spool_dir()))
}

/// Describes the restore point on standard error, so that the operator can check it before the slow steps.
pub(crate) fn print_extract_source(context: &BackupContext, point: &RestorePoint) {
    let backup = &point.stored.manifest;
    eprintln!("{}", wrap_indented("", &format!("Reading backup {}. The cluster is not changed.", backup.name)));
    eprintln!("{}", render_target_transactions(backup, point.target, &point.replay));
    if let Some(window) = &point.further_window {
        eprintln!("{}", render_further_window_note(window));
    }
    if let Some(branch) = AbandonedBranch::find(&context.epoch_history(), backup, point.replay.last_commit()) {
        eprintln!("{}", wrap_indented("", &format!("Warning: {branch}")));
    }
}

/// Unpacks a backup into a new data directory next to the member's, for use by a replica or another server.
pub fn extract_datadir(context: &BackupContext, args: &RestorePointArgs) -> Result<ProgramExit> {
    let destination = context.member.mariadb.data_dir.with_extension("unpacked");
    ensure!(!destination.exists(), "{} exists already", destination.display());
    let point = resolve_extract_source(context, args)?;
    context.run_exclusively(BackupTask::Restore, || {
        print_extract_source(context, &point);
        let data = unpack_and_replay_to_restore_point(context, &point)?;
        sync_filesystem(&data.path)?;
        rename_durably(&data.path, &destination)?;
        print_wrapped(&format!("Unpacked: {} is a data directory. Move it elsewhere.", destination.display()));
        if let Some(hint) = point.replica_hint() {
            print_line!("{hint}");
        }
        Ok(ProgramExit::Done)
    })
}
