//! Computes the local member's [`SchemaSummary`] on a background thread, because there may be many tables. The server
//! is queried only after a `.frm` file has changed.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use host::config::MariaDbConfig;
use host::datadir_and_galera_files::DataDir;
use host::{log, sql};
use mysql::prelude::Queryable;
use protocol::state::DatadirFingerprint;
use protocol::types::schema_fingerprint::SchemaSummary;

use crate::unsupported_tables;

/// Minimum interval between the agent's schema scans, and the usual one unless there are thousands of tables.
pub const MIN_SCAN_INTERVAL: Duration = Duration::from_secs(10);
/// Ratio of the schema scan interval to the shorter of the last two scan durations. A single slow scan may only have
/// hit a stall.
const INTERVAL_TO_DURATION_RATIO: u32 = 50;
const MAX_SCAN_INTERVAL: Duration = Duration::from_secs(3600);
/// SQL query that checksums the schema from InnoDB's data dictionary, which locks no tables.
///
/// Never use `information_schema.COLUMNS` here: it prepares every view, and runs client-defined functions with the
/// caller's privileges. Full-text index tables are excluded because their names contain IDs that differ between
/// members.
const SCHEMA_CHECKSUM_QUERY: &str = "SET STATEMENT max_statement_time = 300 FOR \
    SELECT VERSION(), CONCAT(COUNT(*), '-', COALESCE(SUM(CRC32(CONCAT(name, ' ', parts))), 0)) FROM ( \
      SELECT MAX(name) AS name, SUM(part) AS parts FROM ( \
        SELECT TABLE_ID, NAME AS name, 0 AS part FROM information_schema.INNODB_SYS_TABLES \
        UNION ALL SELECT TABLE_ID, NULL, CRC32(CONCAT_WS(' ', NAME, POS, MTYPE, PRTYPE, LEN)) \
        FROM information_schema.INNODB_SYS_COLUMNS \
        UNION ALL SELECT TABLE_ID, NULL, CRC32(CONCAT_WS(' ', NAME, TYPE, N_FIELDS)) \
        FROM information_schema.INNODB_SYS_INDEXES \
      ) AS of_tables GROUP BY TABLE_ID \
    ) AS all_tables WHERE name LIKE '%/%' AND BINARY name NOT RLIKE '^(mysql|sys)/|/(FTS_[0-9a-f]{16}_|#sql)'";

/// A schema summary and the fingerprint of the `.frm` files from which it was computed.
type SchemaScan = (SchemaSummary, DatadirFingerprint);

/// Periodically checksums the local schema, and finds unsupported tables.
#[derive(Debug)]
pub struct SchemaChecksumMonitor(Mutex<SchemaMonitorState>);

#[derive(Debug)]
struct SchemaMonitorState {
    last_scan: Option<SchemaScan>,
    last_scan_duration: Duration,
    /// Start time of the next scan; `None` while a scan is running.
    next_scan_at: Option<Instant>,
}

impl Default for SchemaChecksumMonitor {
    fn default() -> SchemaChecksumMonitor {
        SchemaChecksumMonitor(Mutex::new(SchemaMonitorState {
            last_scan: None,
            last_scan_duration: Duration::ZERO,
            next_scan_at: Some(Instant::now() + MIN_SCAN_INTERVAL),
        }))
    }
}

impl SchemaChecksumMonitor {
    /// Returns the last schema summary without blocking, and starts a scan if one is due. The member must be Synced and
    /// have committed up to `seqno`.
    pub fn poll(self: &Arc<Self>, server: &MariaDbConfig, seqno: u64) -> Option<SchemaSummary> {
        let mut state = self.0.lock().ok()?;
        let SchemaMonitorState { last_scan, next_scan_at, .. } = &mut *state;
        if next_scan_at.is_some_and(|next| Instant::now() >= next) {
            let (monitor, server, previous) = (Arc::clone(self), server.clone(), last_scan.clone());
            let scan_thread = std::thread::Builder::new().name("schema".into()).spawn(move || {
                let started_at = Instant::now();
                let last_scan = scan_schema(&server, seqno, previous);
                if let Ok(mut state) = monitor.0.lock() {
                    let elapsed = started_at.elapsed();
                    let interval = (elapsed.min(state.last_scan_duration) * INTERVAL_TO_DURATION_RATIO)
                        .clamp(MIN_SCAN_INTERVAL, MAX_SCAN_INTERVAL);
                    *state = SchemaMonitorState {
                        last_scan,
                        last_scan_duration: elapsed,
                        next_scan_at: Some(Instant::now() + interval),
                    };
                }
            });
            next_scan_at.take_if(|_| scan_thread.is_ok());
        }
        last_scan.as_ref().map(|(schema, _)| schema.clone())
    }
}

/// Returns the local server's current [`SchemaSummary::fingerprint`].
pub fn query_schema_fingerprint(server: &MariaDbConfig) -> mysql::Result<Option<String>> {
    let mut connection = sql::connect_for_long_statements(&server.socket, &server.admin_user)?;
    let row: Option<(String, String)> = connection.query_first(SCHEMA_CHECKSUM_QUERY)?;
    Ok(row.map(|(_version, checksum)| checksum))
}

/// Computes the schema summary, or reuses `previous` if no `.frm` file has changed. Returns `None` during a DDL or
/// after an error.
fn scan_schema(server: &MariaDbConfig, last_seqno: u64, previous: Option<SchemaScan>) -> Option<SchemaScan> {
    let datadir = DataDir::new(&server.data_dir);
    let frm_fingerprint = || datadir.schema_fingerprint().ok().filter(|_| !datadir.inspect().is_ddl_in_progress());
    let fingerprint = frm_fingerprint()?;
    if let Some((schema, _)) = previous.filter(|(_, previous)| *previous == fingerprint) {
        return Some((SchemaSummary { last_seqno, ..schema }, fingerprint));
    }
    let mut connection = sql::connect_for_long_statements(&server.socket, &server.admin_user).ok()?;
    let (version, checksum) = connection
        .query_first(SCHEMA_CHECKSUM_QUERY)
        .map_err(|e| log::warn("schema.read_failed", &[("reason", &sql::to_readable_error(e))]))
        .ok()??;
    // A failure here must not prevent the schema comparison.
    let unsupported_tables = unsupported_tables::find_unsupported_tables(&mut connection, &server.data_dir)
        .map_err(|e| log::warn("schema.read_failed", &[("reason", &e)]))
        .unwrap_or_default();
    let first_seqno = sql::query_last_committed(&mut connection)?;
    (frm_fingerprint()? == fingerprint).then_some((
        SchemaSummary { fingerprint: checksum, server_version: version, first_seqno, last_seqno, unsupported_tables },
        fingerprint,
    ))
}
