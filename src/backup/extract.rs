//! Takes something out of a backup, and leaves the cluster alone.

use anyhow::{Result, ensure};
use host::files::{rename_durably, sync_filesystem};
use host::say;
use protocol::backup::status::BackupTask;
use protocol::exit::ProgramExit;

use crate::context::BackupContext;
use crate::output::BackupMessage;
use crate::prepare::{PreparedDatadir, prepare_datadir};
use crate::replay::replay_binlogs;
use crate::restore_point::{RestorePoint, RestorePointArgs};
use crate::scratch_server::ScratchServer;
use crate::stall_watchdog::KillOnDropChild;

/// The data as it was at that moment, with no server on it.
pub(crate) fn prepare_restore_point(context: &BackupContext, point: &RestorePoint) -> Result<PreparedDatadir> {
    let data = prepare_datadir(context, &point.stored.manifest)?;
    replay_binlogs(context, &data, point)?;
    Ok(data)
}

/// Writes these tables of a database as SQL to standard output; all of it where none are named.
pub fn dump_tables(
    context: &BackupContext,
    args: &RestorePointArgs,
    database: &str,
    tables: &[String],
) -> Result<ProgramExit> {
    let point = args.resolve(&context.repository)?;
    context.run_exclusively(BackupTask::Restore, || {
        let data = prepare_restore_point(context, &point)?;
        eprintln!("{}", BackupMessage::ExtractSource(&point.stored.manifest, &point.replay));
        let mut server = ScratchServer::start(context, &data)?;
        let database_options: &[&str] = if tables.is_empty() { &["--routines", "--events"] } else { &[] };
        let mut dumper = server.client_command("mariadb-dump");
        // Whoever loads it overwrites no table. And Galera has no LOCK TABLES.
        dumper.args(["--skip-add-drop-table", "--skip-add-locks", "--hex-blob"]).args(database_options);
        let mut dumper = KillOnDropChild::spawn(dumper.args(["--", database]).args(tables))?;
        let status = server.run_with_watchdog("the dump", move || Ok(dumper.0.wait()?))?;
        ensure!(status.success(), "mariadb-dump ended with {status}");
        Ok(ProgramExit::Done)
    })
}

/// Leaves a data directory beside the member's, for a replica or any other server.
pub fn extract_datadir(context: &BackupContext, args: &RestorePointArgs) -> Result<ProgramExit> {
    let (point, destination) =
        (args.resolve(&context.repository)?, context.member.mariadb.data_dir.with_extension("unpacked"));
    ensure!(!destination.exists(), "{} exists already", destination.display());
    context.run_exclusively(BackupTask::Restore, || {
        let data = prepare_restore_point(context, &point)?;
        eprintln!("{}", BackupMessage::ExtractSource(&point.stored.manifest, &point.replay));
        sync_filesystem(&data.path)?;
        rename_durably(&data.path, &destination)?;
        let gtid = point.replay.last_applied.as_ref().map(|last| last.gtid).or(point
            .stored
            .manifest
            .chain_position
            .as_ref()
            .map(|last| last.last_gtid));
        say!("{}", BackupMessage::DatadirExtracted(&destination, gtid));
        Ok(ProgramExit::Done)
    })
}
