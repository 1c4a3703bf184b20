//! Applies archived binlogs to an unpacked backup, by passing them to a scratch server as its relay log.
//!
//! `mariadb-binlog | mariadb` is deliberately not used. The client splits statements at text that the server treated as
//! a comment, so any user who can create a table could run arbitrary SQL as the administrator. The client also aborts
//! at a `DROP` of two tables if one of them did not exist.

use std::fmt::{self, Display};
use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use galera::timestamp::Timestamp;
use galera::transaction_id::{BinlogCommitId, TransactionId};
use host::program::progress_meter::{ProgressMeter, WorkUnit};
use host::sql::quote_literal;
use mysql::prelude::Queryable;
use mysql::{Conn, Row};

use crate::binlog::BINLOG_MAGIC;
use crate::binlog::archived_transaction::read_transactions;
use crate::context::BackupContext;
use crate::io_guards::DiskReserveWriter;
use crate::rebuild::prepared_datadir::PreparedDatadir;
use crate::rebuild::relay_log::{RelayLogWriter, parse_applied_count};
use crate::rebuild::restore_point::RestorePoint;
use crate::rebuild::scratch_server::ScratchServer;
use crate::rebuild::segment_fetcher::SpooledBinlog;

/// Size of the relay log that is written and applied in one batch. A batch may exceed it by one transaction.
const RELAY_BATCH_BYTES: u64 = 128 << 20;
/// Subdirectory of the data directory that holds the relay log. The name cannot collide with a database directory.
const RELAY_DIR: &str = "#relay";
const RELAY_LOG_FILE: &str = "relay.000001";
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// MariaDB error numbers that stop a replay but are not the transaction's fault: none (the SQL thread was stopped),
/// failed I/O, and lack of memory or disk space. Skipping the transaction would be the wrong remedy.
const SERVER_ERRORS: [u16; 10] = [0, 2, 3, 5, 1021, 1026, 1037, 1038, 1041, 1114];

/// Error for an archived transaction that the scratch server cannot apply. Retrying does not help.
#[derive(Debug)]
pub(crate) struct ReplayFailed {
    pub transaction: TransactionId,
    pub time: Timestamp,
    /// The last commit that was replayed before the failure; `None` if there was none.
    pub last_applied: Option<BinlogCommitId>,
    /// The transaction's redacted summary and MariaDB's error number with its meaning. Never contains row values.
    pub reason: String,
    /// Name of the backup on which the replay ran. After a restore, the transaction ID may be ambiguous without it.
    backup: String,
    server_log: PathBuf,
}

impl Display for ReplayFailed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ReplayFailed { transaction, time, reason, backup, server_log, .. } = self;
        write!(
            f,
            "transaction {transaction} at {time} UTC cannot be replayed: {reason}. The server's message is in {}. To \
             restore without this transaction, specify backup {backup} and add `--skip-transaction {transaction}`",
            server_log.display()
        )
    }
}

impl std::error::Error for ReplayFailed {}

/// Applies the transactions selected by `point` to `data`, and fails with [`ReplayFailed`] at the first one that cannot
/// be applied. No server may be running on `data`, and none is left running.
pub(crate) fn replay_binlogs(context: &BackupContext, data: &PreparedDatadir, point: &RestorePoint) -> Result<()> {
    let plan = &point.replay;
    if plan.applied == 0 {
        return Ok(());
    }
    let binlog = point.binlog.as_ref().context("the binlogs were not spooled for a replay")?;
    let applied = Arc::new(AtomicU64::new(0));
    let _meter =
        ProgressMeter::with_estimate("Applying binlogs", WorkUnit::Items("transactions"), &applied, plan.applied);
    let dir = data.path.join(RELAY_DIR);
    let new_writer = || RelayLogWriter::new(binlog.read_from_start()?, binlog.span.after, plan);
    let (mut relay_logs, mut is_merging) = (new_writer()?, true);
    // One server applies all batches, so that its buffer pool stays warm.
    let mut running = None;
    while relay_logs.transactions_written() < plan.applied {
        let file = context
            .with_tool_file_access(|| create_relay_log(&dir))
            .with_context(|| format!("could not create {}", dir.display()))?;
        relay_logs
            .write_next(DiskReserveWriter::new(file, context.spool_dir()), RELAY_BATCH_BYTES)
            .context("could not write the relay log")?;
        let server = match &mut running {
            Some(server) => server,
            None => running.insert(start_replay_server(context, data, &dir)?),
        };
        let counter = Arc::clone(&applied);
        let error = server.with_connection(move |server| apply_relay_log(server, &counter))?;
        let applied = applied.load(Ordering::Relaxed);
        let written = relay_logs.transactions_written();
        match error {
            None => ensure!(applied == written, "the temporary server applied {applied} of {written} transactions"),
            // A merged transaction is rolled back as a whole. Its parts show which of them has failed.
            Some(error) if is_merging && !SERVER_ERRORS.contains(&error) => {
                (relay_logs, is_merging) = (new_writer()?.unmerged_after(applied), false);
            }
            Some(error) => bail!(identify_failure(context, point, binlog, applied, error)?),
        }
        context
            .with_tool_file_access(|| Ok(fs::remove_dir_all(&dir)?))
            .with_context(|| format!("could not remove {}", dir.display()))?;
    }
    running.map_or(Ok(()), ScratchServer::stop)
}

/// Creates `dir` with a relay log index, and returns the empty relay log.
fn create_relay_log(dir: &Path) -> Result<File> {
    fs::create_dir(dir)?;
    let path = dir.join(RELAY_LOG_FILE);
    writeln!(File::create_new(dir.join("relay.index"))?, "{}", path.display())?;
    Ok(File::create_new(path)?)
}

/// Starts a scratch server that has its relay log in `dir`.
fn start_replay_server<'a>(
    context: &'a BackupContext,
    data: &'a PreparedDatadir,
    dir: &Path,
) -> Result<ScratchServer<'a>> {
    let dir = dir.display();
    let options = [
        &format!("--relay-log={dir}/relay"),
        &format!("--relay-log-info-file={dir}/relay.info"),
        &format!("--master-info-file={dir}/master.info"),
        // A replica skips events that carry its own server ID, so use an ID that no member has.
        "--server-id=4294967295",
        // Other members log `CREATE ROLE` without its creator, so the replay does not grant the role to that user. A
        // later `REVOKE` then fails with this error, although the result is what the statement asked for.
        "--slave-skip-errors=1962",
    ];
    ScratchServer::start_with_options(context, data, &options)
}

/// Applies the relay log and closes it, and keeps `applied` at the number of transactions applied since the replay
/// started. Returns MariaDB's error number if the SQL thread stops early.
fn apply_relay_log(server: &mut Conn, applied: &AtomicU64) -> Result<Option<u16>> {
    let read_slave_pos =
        |server: &mut Conn| server.query_first::<String, _>("SELECT @@gtid_slave_pos").map(Option::unwrap_or_default);
    let original_slave_pos = read_slave_pos(server)?;
    // Only the SQL thread is started, so the server never connects to this host.
    let log = format!("RELAY_LOG_FILE = {}, RELAY_LOG_POS = {}", quote_literal(RELAY_LOG_FILE), BINLOG_MAGIC.len());
    server.query_drop(format!("CHANGE MASTER TO MASTER_HOST = 'nobody.invalid', MASTER_USE_GTID = no, {log}"))?;
    server.query_drop("START SLAVE SQL_THREAD")?;
    let error = loop {
        let status: Row = server.query_first("SHOW SLAVE STATUS")?.context("SHOW SLAVE STATUS returned no row")?;
        let field = |name: &str| status.get_opt::<String, _>(name).and_then(Result::ok).unwrap_or_default();
        // Read after the status, so that the count is final if the SQL thread has stopped.
        if let Some(count) = parse_applied_count(&read_slave_pos(server)?) {
            applied.store(count, Ordering::Relaxed);
        }
        if field("Slave_SQL_Running") != "Yes" {
            // Only the number is used, because the message may contain client data.
            match field("Last_SQL_Errno").parse().context("the server reported no error number")? {
                error if SERVER_ERRORS.contains(&error) => return Ok(Some(error)),
                error => break Some(error),
            }
        }
        if field("Slave_SQL_Running_State").contains("has read all relay log") {
            break None;
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    server.query_drop("STOP SLAVE")?;
    server.query_drop("RESET SLAVE ALL")?;
    server.query_drop(format!("SET GLOBAL gtid_slave_pos = {}", quote_literal(&original_slave_pos)))?;
    Ok(error)
}

/// Finds the transaction that failed with MariaDB's `error` after the first `applied` transactions of the plan. Fails
/// if the error is the server's own.
fn identify_failure(
    context: &BackupContext,
    point: &RestorePoint,
    binlog: &SpooledBinlog,
    applied: u64,
    error: u16,
) -> Result<ReplayFailed> {
    let server_log = context.config.log_dir.join("scratch-server.log");
    let mut count = 0;
    let mut last_applied = None;
    let mut failed = None;
    read_transactions(binlog.read_from_start()?, &binlog.span, |transaction| {
        if failed.is_none() && point.replay.applies(transaction.id) {
            if count == applied {
                failed = Some(transaction);
            } else {
                count += 1;
                last_applied = transaction.commit_id().or(last_applied);
            }
        }
        Ok(())
    })?;
    let Some(failed) = failed.filter(|_| !SERVER_ERRORS.contains(&error)) else {
        bail!("the temporary server stopped applying binlogs with MariaDB error {error}; see {}", server_log.display());
    };
    let summary = failed.summary();
    let subject = if summary.is_empty() { "the statement" } else { &summary };
    let meaning = explain_error(error).map(|meaning| format!(" ({meaning})")).unwrap_or_default();
    Ok(ReplayFailed {
        transaction: failed.id,
        time: failed.time,
        last_applied,
        reason: format!("{subject} failed with MariaDB error {error}{meaning}"),
        backup: point.stored.manifest.name.clone(),
        server_log,
    })
}

/// Returns the meaning of the errors that usually stop replication.
fn explain_error(error: u16) -> Option<&'static str> {
    Some(match error {
        1007 => "the database exists already",
        1008 | 1049 => "the database does not exist",
        1032 => "a row to update or delete does not exist",
        1050 => "the table exists already",
        1051 | 1146 => "the table does not exist",
        1054 | 1091 => "the column or index does not exist",
        1060 | 1061 => "the column or index exists already",
        1062 => "a row with the same unique key exists already",
        1064 => "the statement has a syntax error",
        1133 | 1396 => "the user or role is missing, or exists already",
        1141 | 1147 | 1403 => "the grant does not exist",
        1286 | 1524 => "a storage engine or plugin is not loaded; load it with `server_options`",
        1451 | 1452 => "a foreign key constraint fails",
        1594 => "the binlog event is corrupt",
        1677 => "a column has a different type",
        1959 => "the role does not exist or is not granted",
        _ => return None,
    })
}
