//! Extracts an SQL dump or a data directory from a backup, without changing the cluster.

use anyhow::{Result, ensure};
use host::backup_args::RestorePointArgs;
use host::files::{rename_durably, sync_filesystem};
use protocol::backup::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;
use protocol::terminal_text::wrap_indented;

use crate::binlog_replay::replay_binlogs;
use crate::context_and_task_lock::BackupContext;
use crate::io_guards_and_hashing::KillOnDropChild;
use crate::output::{format_restore_point, print_wrapped};
use crate::restore_point::RestorePoint;
use crate::scratch_server::ScratchServer;
use crate::unpack_and_prepare::{PreparedDatadir, prepare_datadir};

/// Unpacks a backup and replays its binlogs up to the restore point. No server is left running on the data.
pub(crate) fn unpack_and_replay_to_restore_point(
    context: &BackupContext,
    point: &RestorePoint,
) -> Result<PreparedDatadir> {
    let data = prepare_datadir(context, &point.stored.manifest)?;
    replay_binlogs(context, &data, point)?;
    Ok(data)
}

fn print_extract_source(point: &RestorePoint) {
    let source = format_restore_point(&point.stored.manifest, &point.replay);
    eprintln!("{}", wrap_indented("", &format!("Read from {source}. The cluster is not changed.")));
}

/// Writes an SQL dump of `tables` from a backup to standard output, or of the whole database if `tables` is empty.
pub fn dump_tables(
    context: &BackupContext,
    args: &RestorePointArgs,
    database: &str,
    tables: &[String],
) -> Result<ProgramExit> {
    let point = RestorePoint::from_args(&context.repository, args)?;
    context.run_exclusively(BackupTask::Restore, || {
        let data = unpack_and_replay_to_restore_point(context, &point)?;
        print_extract_source(&point);
        let mut server = ScratchServer::start(context, &data)?;
        let database_options: &[&str] = if tables.is_empty() { &["--routines", "--events"] } else { &[] };
        let mut dumper = server.client_command("mariadb-dump");
        // Omit DROP TABLE so that loading the dump overwrites nothing, and LOCK TABLES because Galera does not support
        // it.
        dumper.args(["--skip-add-drop-table", "--skip-add-locks", "--hex-blob"]).args(database_options);
        let mut dumper = KillOnDropChild::spawn(dumper.args(["--", database]).args(tables))?;
        let status = server.run_with_stall_and_disk_watchdog("the dump", move || Ok(dumper.0.wait()?))?;
        ensure!(status.success(), "mariadb-dump ended with {status}");
        Ok(ProgramExit::Done)
    })
}

/// Unpacks a backup into a new data directory next to the member's, for use by a replica or another server.
pub fn extract_datadir(context: &BackupContext, args: &RestorePointArgs) -> Result<ProgramExit> {
    let (point, destination) = (
        RestorePoint::from_args(&context.repository, args)?,
        context.member.mariadb.data_dir.with_extension("unpacked"),
    );
    ensure!(!destination.exists(), "{} exists already", destination.display());
    context.run_exclusively(BackupTask::Restore, || {
        let data = unpack_and_replay_to_restore_point(context, &point)?;
        print_extract_source(&point);
        sync_filesystem(&data.path)?;
        rename_durably(&data.path, &destination)?;
        let gtid = point.replay.last_applied.as_ref().map(|last| last.gtid).or(point
            .stored
            .manifest
            .chain_position
            .as_ref()
            .map(|last| last.last_gtid));
        let replica_hint =
            gtid.map(|gtid| format!(" To start a replica from it: `SET GLOBAL gtid_slave_pos = '{gtid}'`"));
        print_wrapped(&format!(
            "Unpacked: {} is a data directory. Move it elsewhere.{}",
            destination.display(),
            replica_hint.unwrap_or_default()
        ));
        Ok(ProgramExit::Done)
    })
}
