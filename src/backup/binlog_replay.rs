//! Applies archived binlogs to an unpacked backup, by passing them to a scratch server as its relay log.
//!
//! `mariadb-binlog | mariadb` is deliberately not used. The client splits statements at text that the server treated as
//! a comment, so any user who can create a table could run arbitrary SQL as the administrator. The client also aborts
//! at a `DROP` of two tables if one of them did not exist.

use std::fs::{self, File};
use std::io::{BufWriter, Seek, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use galera::binlog::{BINLOG_MAGIC, BinlogEventRole, Gtid};
use host::progress_meter::ProgressMeter;
use host::sql::quote_literal;
use mysql::prelude::Queryable;
use mysql::{Conn, Row};

use crate::binlog_reader::BinlogReader;
use crate::context_and_task_lock::BackupContext;
use crate::io_guards_and_hashing::ensure_disk_reserve;
use crate::repository::segment_object_key;
use crate::restore_point::RestorePoint;
use crate::scratch_server::ScratchServer;
use crate::unpack_and_prepare::PreparedDatadir;

/// Size of the relay log that is written and applied in one batch. A batch may exceed it by one segment.
const RELAY_BATCH_BYTES: u64 = 512 << 20;
/// Subdirectory of the data directory that holds the relay log. The name cannot collide with a database directory.
const RELAY_DIR: &str = "#relay";
const RELAY_LOG_FILE: &str = "relay.000001";

/// Applies the transactions selected by `point` to `data`, and fails at the first one that cannot be applied. No server
/// may be running on `data`, and none is left running.
pub(crate) fn replay_binlogs(context: &BackupContext, data: &PreparedDatadir, point: &RestorePoint) -> Result<()> {
    let (wanted, mut transactions_read) = (point.replay.skipped..point.replay.skipped + point.replay.applied, 0_u64);
    let should_copy = |event: &BinlogEventRole, transactions_read| match event {
        BinlogEventRole::TransactionStart | BinlogEventRole::TransactionBody | BinlogEventRole::TransactionEnd(_) => {
            wanted.contains(&transactions_read)
        }
        other => *other == BinlogEventRole::FormatDescription,
    };
    let (dir, mut segments, mut applied) = (data.path.join(RELAY_DIR), point.segments.iter().peekable(), None);
    while segments.peek().is_some() {
        let (done, total) = (transactions_read.max(wanted.start) - wanted.start, point.replay.applied);
        let _meter = ProgressMeter::start(move || format!("Applying binlogs: {done} of {total} transactions done"));
        fs::create_dir(&dir).with_context(|| format!("could not create {}", dir.display()))?;
        let (mut writer, mut last) = (BufWriter::new(File::create(dir.join(RELAY_LOG_FILE))?), None);
        writer.write_all(&BINLOG_MAGIC)?;
        while writer.stream_position()? < RELAY_BATCH_BYTES
            && let Some(segment) = segments.next()
        {
            ensure_disk_reserve(&dir)?;
            context.repository.read_object(&segment_object_key(segment), None, |reader| {
                let mut events = BinlogReader::from_start(reader)?;
                while let Some(event) =
                    events.copy_next_event_if(&mut writer, |event| should_copy(event, transactions_read))?
                {
                    if let BinlogEventRole::TransactionEnd(transaction) = event {
                        last = wanted.contains(&transactions_read).then_some(transaction.gtid).or(last);
                        transactions_read += 1;
                    }
                }
                Ok(())
            })?;
        }
        writer.flush()?;
        last.map(|last| apply_relay_log(context, data, &dir, last)).transpose()?;
        applied = last.or(applied);
        fs::remove_dir_all(&dir).with_context(|| format!("could not remove {}", dir.display()))?;
    }
    ensure!(
        applied == point.replay.last_applied.as_ref().map(|transaction| transaction.gtid),
        "the archived binlogs have changed since the restore was planned"
    );
    Ok(())
}

fn apply_relay_log(context: &BackupContext, data: &PreparedDatadir, dir: &Path, last: Gtid) -> Result<()> {
    let at = dir.display();
    fs::write(dir.join("relay.index"), format!("{at}/{RELAY_LOG_FILE}\n"))?;
    let options = [
        &format!("--relay-log={at}/relay"),
        &format!("--relay-log-info-file={at}/relay.info"),
        &format!("--master-info-file={at}/master.info"),
        // A replica skips events that carry its own server ID, so use an ID that no member has.
        "--server-id=4294967295",
    ];
    let mut server = ScratchServer::start_with_options(context, data, &options)?;
    server.with_connection(move |server| run_sql_thread_until(server, last))?;
    server.stop()
}

fn run_sql_thread_until(server: &mut Conn, last: Gtid) -> Result<()> {
    let read_slave_pos =
        |server: &mut Conn| server.query_first::<String, _>("SELECT @@gtid_slave_pos").map(Option::unwrap_or_default);
    let before = read_slave_pos(server)?;
    // Only the SQL thread is started, so the server never connects to this host.
    let log = format!("RELAY_LOG_FILE = {}, RELAY_LOG_POS = {}", quote_literal(RELAY_LOG_FILE), BINLOG_MAGIC.len());
    server.query_drop(format!("CHANGE MASTER TO MASTER_HOST = 'nobody.invalid', MASTER_USE_GTID = no, {log}"))?;
    server.query_drop("START SLAVE SQL_THREAD")?;
    loop {
        let status: Row = server.query_first("SHOW SLAVE STATUS")?.context("SHOW SLAVE STATUS returned no row")?;
        let field = |name: &str| status.get_opt::<String, _>(name).and_then(Result::ok).unwrap_or_default();
        // Report only the error number, because the message may contain client data.
        let (error, applied_gtids) = (field("Last_SQL_Errno"), read_slave_pos(server)?);
        ensure!(
            field("Slave_SQL_Running") == "Yes",
            "the binlogs cannot be applied after GTID '{applied_gtids}': MariaDB error {error}"
        );
        if field("Slave_SQL_Running_State").contains("has read all relay log") {
            ensure!(
                applied_gtids.split(',').any(|gtid| gtid == last.to_string()),
                "the binlogs end with GTID {last}, but replay stopped at '{applied_gtids}'"
            );
            break;
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    let cleanup = ["STOP SLAVE", "RESET SLAVE ALL", &format!("SET GLOBAL gtid_slave_pos = {}", quote_literal(&before))];
    Ok(cleanup.into_iter().try_for_each(|statement| server.query_drop(statement))?)
}
