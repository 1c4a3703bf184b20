//! Verifies a backup: restores it into a staging directory, checks every table, and applies its archived binlogs.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, bail};
use host::clock;
use host::progress_meter::ProgressMeter;
use host::sql::LossyUtf8Column;
use mysql::Conn;
use mysql::prelude::Queryable;
use protocol::backup::manifest_and_retention::{BackupManifest, StoredBackup, VerificationRecord, VerificationResult};
use protocol::backup::member_status::BackupTask;
use protocol::exit_codes::ProgramExit;

use crate::binlog_replay::replay_binlogs;
use crate::context_and_task_lock::BackupContext;
use crate::errand::run_or_follow_task;
use crate::output::{format_gtid_and_time, print_wrapped};
use crate::repository::CorruptBackupError;
use crate::restore_point::{RestorePoint, select_backup};
use crate::rules::recovery_target::RecoveryTarget;
use crate::rules::task_assignment_and_schedule::select_verifier;
use crate::scratch_server::ScratchServer;
use crate::table_checksums::checksum_table;
use crate::unpack_and_prepare::prepare_datadir;

/// Implements the `verify` errand. Succeeds only if this member or the selected verifier has verified a backup.
pub fn run_verify_errand(context: &BackupContext) -> Result<ProgramExit> {
    let bytes = context.repository.inventory()?.backups.last().map_or(0, |newest| newest.manifest.data_bytes);
    let peers = context.poll_members();
    let verifier = select_verifier(&peers, bytes).unwrap_or(&context.member.instance);
    run_or_follow_task(context, BackupTask::Verify, &peers, verifier, || verify_backup_locally(context, None))
}

/// Verifies the backup called `name`, or else the newest, and records the result in the repository.
pub fn verify_backup_locally(context: &BackupContext, name: Option<&str>) -> Result<ProgramExit> {
    // Select the newest backup even if it is known to be corrupt: the errand must not pass by using an older one.
    let newest = context.repository.inventory()?.backups.pop().map(|newest| newest.manifest.name);
    let stored = select_backup(&context.repository, name.or(newest.as_deref()), RecoveryTarget::Backup)?;
    context.run_and_record_failure(BackupTask::Verify, || {
        print_wrapped(&format!(
            "{} is verifying {} in a staging directory.",
            context.member.instance, stored.manifest.name
        ));
        let result = restore_and_check(context, &stored);
        if let Some(CorruptBackupError(reason)) = result.as_ref().err().and_then(anyhow::Error::downcast_ref) {
            record_verification(context, &stored.manifest, VerificationResult::Corrupt { reason: reason.clone() })?;
        }
        result
    })
}

fn record_verification(context: &BackupContext, backup: &BackupManifest, result: VerificationResult) -> Result<()> {
    context.repository.record_verification(
        &backup.name,
        &VerificationRecord { verified_at: clock::now(), member: context.member.instance.clone(), result },
    )
}

fn restore_and_check(context: &BackupContext, stored: &StoredBackup) -> Result<()> {
    let (started_at, backup) = (Instant::now(), stored.manifest.clone());
    let data = prepare_datadir(context, &backup)?;
    let mut server = ScratchServer::start(context, &data)?;
    let restore_secs = started_at.elapsed().as_secs() + 1;
    let tables = server.with_connection(move |server| check_tables(server, &backup))?;
    record_verification(context, &stored.manifest, VerificationResult::Passed { tables, restore_secs })?;
    print_wrapped(&format!(
        "Verified: {} was restored in {restore_secs} s. All {tables} tables are intact. Tables compared with the \
         source member: {}.",
        stored.manifest.name,
        stored.manifest.table_checksums.len()
    ));
    if stored.manifest.chain_position.is_some() {
        context.record_failure(BackupTask::Verify, String::new())?;
        let point = RestorePoint::resolve(&context.repository, stored.clone(), RecoveryTarget::EndOfLogs, |_| ())?;
        server.stop()?;
        replay_binlogs(context, &data, &point)?;
        print_wrapped(&match &point.replay.last_applied {
            None => "No binlogs have been archived after this backup yet.".into(),
            Some(last) => format!(
                "Applied its binlogs: {} transactions, up to {}.",
                point.replay.applied,
                format_gtid_and_time(last)
            ),
        });
    }
    Ok(())
}

/// Runs `CHECK TABLE` on every table, as `mariadb-check` does, and compares the sampled checksums. Returns the number
/// of tables, or a [`CorruptBackupError`] if a check fails.
fn check_tables(server: &mut Conn, backup: &BackupManifest) -> Result<usize> {
    // Hex-encoded, because not every table name is valid UTF-8.
    let tables: Vec<String> = server
        .query(
            "SELECT HEX(CONCAT('CHECK TABLE `', REPLACE(TABLE_SCHEMA, '`', '``'), '`.`', \
             REPLACE(TABLE_NAME, '`', '``'), '`')) FROM information_schema.TABLES \
             WHERE TABLE_TYPE IN ('BASE TABLE', 'SYSTEM VERSIONED') \
             AND TABLE_SCHEMA NOT IN ('information_schema', 'performance_schema')",
        )
        .context("could not list the tables")?;
    let mut problems = Vec::new();
    let (checked, total) = (Arc::new(AtomicUsize::new(0)), tables.len());
    let shown = Arc::clone(&checked);
    let _meter = ProgressMeter::start(move || format!("Checking table {} of {total}", shown.load(Ordering::Relaxed)));
    for check in &tables {
        checked.fetch_add(1, Ordering::Relaxed);
        let statement = format!("EXECUTE IMMEDIATE _utf8mb4 X'{check}'");
        let rows: Vec<(LossyUtf8Column, String, String, LossyUtf8Column)> =
            server.query(statement).context("could not check a table")?;
        let errors = rows.into_iter().filter(|(_, _, kind, _)| kind.eq_ignore_ascii_case("error"));
        problems.extend(errors.map(|(LossyUtf8Column(table), _, _, LossyUtf8Column(text))| format!("{table}: {text}")));
    }
    // The result of `CHECKSUM TABLE` may differ between server versions.
    let same_version = server
        .query_first::<String, _>("SELECT VERSION()")?
        .is_some_and(|version| version.split('-').next() == backup.server_version.split('-').next());
    for expected in &backup.table_checksums {
        let actual = checksum_table(server, &expected.database, &expected.table)?;
        if !actual.is_some_and(|actual| {
            actual.rows == expected.rows && (actual.checksum == expected.checksum || !same_version)
        }) {
            problems
                .push(format!("{}.{} differs from the table on the source member", expected.database, expected.table));
        }
    }
    if !problems.is_empty() {
        problems.truncate(5);
        bail!(CorruptBackupError(format!("{} has corrupt tables: {}", backup.name, problems.join("; "))));
    }
    Ok(tables.len())
}
