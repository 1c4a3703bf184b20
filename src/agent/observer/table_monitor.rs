//! Finds the local member's [`UnsupportedTables`] on a background thread, because there may be many tables. The server
//! is queried only after a `.frm` file has changed.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use host::config::MariaDbConfig;
use host::log;
use host::mariadbd::datadir::DataDir;
use host::sql::{self, unsupported_tables};
use protocol::state::DatadirFingerprint;
use protocol::types::unsupported_tables::UnsupportedTables;

/// Minimum interval between the agent's schema scans, and the usual one unless there are thousands of tables.
const MIN_SCAN_INTERVAL: Duration = Duration::from_secs(10);
/// Ratio of the schema scan interval to the shorter of the last two scan durations. A single slow scan may only have
/// hit a stall.
const INTERVAL_TO_DURATION_RATIO: u32 = 200;
const MAX_SCAN_INTERVAL: Duration = Duration::from_hours(1);

/// The result of a scan, and the fingerprint of the `.frm` files at that time.
type SchemaScan = (UnsupportedTables, DatadirFingerprint);

/// Periodically scans the local schema for unsupported tables.
#[derive(Debug)]
pub struct TableMonitor(Mutex<TableMonitorState>);

#[derive(Debug)]
struct TableMonitorState {
    last_scan: Option<SchemaScan>,
    last_scan_duration: Duration,
    /// Start time of the next scan; `None` while a scan is running.
    next_scan_at: Option<Instant>,
}

impl Default for TableMonitor {
    fn default() -> TableMonitor {
        TableMonitor(Mutex::new(TableMonitorState {
            last_scan: None,
            last_scan_duration: Duration::ZERO,
            next_scan_at: Some(Instant::now() + MIN_SCAN_INTERVAL),
        }))
    }
}

impl TableMonitor {
    /// Returns the last result without blocking, and starts a scan if one is due. The member must be Synced.
    pub fn poll(self: &Arc<Self>, server: &MariaDbConfig) -> Option<UnsupportedTables> {
        let mut state = self.0.lock().ok()?;
        let TableMonitorState { last_scan, next_scan_at, .. } = &mut *state;
        if next_scan_at.is_some_and(|next| Instant::now() >= next) {
            let (monitor, server, previous) = (Arc::clone(self), server.clone(), last_scan.clone());
            let scan_thread = std::thread::Builder::new().name("schema".into()).spawn(move || {
                let started_at = Instant::now();
                // A result without a current fingerprint is replaced by the next scan.
                let last_scan = scan_schema(&server, previous.clone()).or(previous);
                if let Ok(mut state) = monitor.0.lock() {
                    let elapsed = started_at.elapsed();
                    let interval = (elapsed.min(state.last_scan_duration) * INTERVAL_TO_DURATION_RATIO)
                        .clamp(MIN_SCAN_INTERVAL, MAX_SCAN_INTERVAL);
                    *state = TableMonitorState {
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

/// Scans the schema, or reuses `previous` if no `.frm` file has changed. Returns `None` during a DDL or
/// after an error.
fn scan_schema(server: &MariaDbConfig, previous: Option<SchemaScan>) -> Option<SchemaScan> {
    let datadir = DataDir::new(&server.data_dir);
    let frm_fingerprint = || datadir.schema_fingerprint().ok().filter(|_| !datadir.inspect().is_ddl_in_progress());
    let fingerprint = frm_fingerprint()?;
    if let Some(previous) = previous.filter(|(_, previous)| *previous == fingerprint) {
        return Some(previous);
    }
    let mut connection = sql::connect_for_long_statements(&server.socket, &server.admin_user).ok()?;
    let tables = unsupported_tables::find_unsupported_tables(&mut connection, &server.data_dir)
        .map_err(|e| log::warn("schema.read_failed", &[("reason", &e)]))
        .ok()?;
    (frm_fingerprint()? == fingerprint).then_some((tables, fingerprint))
}
