//! Reads a table without a usable key in one statement, and sums up the row hashes in buckets.
//!
//! A scan outlasts a request, so it runs on its own thread. The thread reads only as many rows as the coordinator has
//! asked for, which lets the coordinator throttle a scan in the same way as a series of chunks.

use std::collections::BTreeMap;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use galera::uuid::Uuid;
use host::config::MariaDbConfig;
use host::sql;
use mysql::Conn;
use mysql::prelude::Queryable;

use super::api::{Checksum, ReadResponse};

/// Maximum time for which the server may send no row.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(600);
/// Time without a request after which a scan is aborted, so that it does not keep its snapshot open.
const ABANDON_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum time for which one request waits for rows.
const STEP_TIMEOUT: Duration = Duration::from_secs(4);
const CONFLICT_POLL_INTERVAL: Duration = Duration::from_millis(200);
const BUCKETS: u64 = 4096;
const MAX_SCANS: usize = 8;

/// The channels to a scan's thread.
struct ScanHandle {
    id: Uuid,
    row_targets: Sender<u64>,
    progress: Receiver<Result<ReadResponse>>,
    used_at: Instant,
}

/// Locks the list of scans that wait for their next request.
fn idle_scans() -> MutexGuard<'static, Vec<ScanHandle>> {
    static SCANS: Mutex<Vec<ScanHandle>> = Mutex::new(Vec::new());
    let mut scans = SCANS.lock().unwrap_or_else(PoisonError::into_inner);
    scans.retain(|scan| scan.used_at.elapsed() < ABANDON_TIMEOUT);
    scans
}

pub(super) fn start_scan(id: Uuid, server: &MariaDbConfig, mut connection: Conn, statement: String) -> Result<()> {
    ensure!(idle_scans().len() < MAX_SCANS, "too many data checks are running; retry later");
    connection.query_drop("SET SESSION max_statement_time = 0, net_write_timeout = 3600")?;
    let ((row_targets, target_receiver), (progress_sender, progress)) = (channel(), channel());
    let server = server.clone();
    std::thread::Builder::new().name("data-check-scan".into()).spawn(move || {
        let result = sum_rows(&server, &mut connection, &statement, &target_receiver, &progress_sender);
        let _ = progress_sender.send(result);
    })?;
    idle_scans().push(ScanHandle { id, row_targets, progress, used_at: Instant::now() });
    Ok(())
}

/// Lets the scan read up to `up_to_rows` rows in total. The response has no `scanned_rows` if the scan is still busy.
pub(super) fn advance_scan(id: Uuid, up_to_rows: u64) -> Result<ReadResponse> {
    let scan = idle_scans().extract_if(.., |scan| scan.id == id).next().context("the scan was aborted")?;
    // If the thread has finished, its result is already in the channel.
    let _ = scan.row_targets.send(up_to_rows);
    let response = match scan.progress.recv_timeout(STEP_TIMEOUT) {
        Ok(result) => result?,
        Err(RecvTimeoutError::Timeout) => ReadResponse::default(),
        Err(RecvTimeoutError::Disconnected) => bail!("the scan was aborted"),
    };
    if !response.is_scan_finished {
        idle_scans().push(ScanHandle { used_at: Instant::now(), ..scan });
    }
    Ok(response)
}

/// Waits for the coordinator's next request. Kills the scan's session if none comes, or if a DDL waits for a lock.
///
/// While its rows are not read, the session keeps its metadata lock even if Galera has aborted it. A DDL on the table
/// would then block all writes in the cluster.
fn await_next_target(server: &MariaDbConfig, session_id: u32, row_targets: &Receiver<u64>) -> Result<u64> {
    let connect = || sql::connect(&server.socket, &server.admin_user);
    let find_conflict = format!(
        "SELECT ID FROM information_schema.PROCESSLIST \
         WHERE (ID = {session_id} AND COMMAND = 'Killed') OR STATE = 'Waiting for table metadata lock' LIMIT 1"
    );
    let paused_at = Instant::now();
    let reason = loop {
        match row_targets.recv_timeout(CONFLICT_POLL_INTERVAL) {
            Ok(target) => return Ok(target),
            Err(RecvTimeoutError::Timeout) if paused_at.elapsed() < ABANDON_TIMEOUT => {}
            Err(_) => break "the scan was aborted",
        }
        if connect()?.query_first::<u64, _>(&find_conflict)?.is_some() {
            break "the scan was aborted, because a statement is waiting for a table lock";
        }
    };
    // Otherwise the client library would read all remaining rows when the result is dropped.
    connect()?.query_drop(format!("KILL CONNECTION {session_id}"))?;
    bail!(reason)
}

fn sum_rows(
    server: &MariaDbConfig,
    connection: &mut Conn,
    statement: &str,
    row_targets: &Receiver<u64>,
    progress: &Sender<Result<ReadResponse>>,
) -> Result<ReadResponse> {
    let session_id = connection.connection_id();
    let (mut buckets, mut scanned_rows, mut target) = (BTreeMap::<u64, Checksum>::new(), 0, 0);
    for row in connection.query_iter(statement)? {
        while scanned_rows >= target {
            target = await_next_target(server, session_id, row_targets)?;
        }
        let hash: u64 = row?.get_opt(0).and_then(Result::ok).context("the server returned NULL for a hash")?;
        let bucket = buckets.entry(hash % BUCKETS).or_default();
        *bucket = Checksum { rows: bucket.rows + 1, sum: bucket.sum.wrapping_add(hash) };
        scanned_rows += 1;
        if scanned_rows == target {
            let _ = progress.send(Ok(ReadResponse { scanned_rows, ..ReadResponse::default() }));
        }
    }
    let buckets = buckets.into_iter().collect();
    Ok(ReadResponse { buckets, scanned_rows, is_scan_finished: true, ..ReadResponse::default() })
}
