//! Server counters and settings from `SHOW GLOBAL STATUS` and `SHOW GLOBAL VARIABLES`.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use protocol::types::capacity::ServerSizes;

use super::flow_control::FlowControlSample;

/// The status variables to query for metrics and dashboards.
pub const STATUS_NAMES: &[&str] = &[
    "uptime",
    "queries",
    "questions",
    "slow_queries",
    "connections",
    "aborted_clients",
    "aborted_connects",
    "max_used_connections",
    "threads_connected",
    "threads_running",
    "threads_created",
    "bytes_received",
    "bytes_sent",
    "created_tmp_disk_tables",
    "innodb_buffer_pool_bytes_data",
    "innodb_buffer_pool_bytes_dirty",
    "innodb_buffer_pool_read_requests",
    "innodb_buffer_pool_reads",
    "innodb_os_log_written",
    "innodb_log_waits",
    "innodb_checkpoint_age",
    "innodb_row_lock_waits",
    "innodb_deadlocks",
    "wsrep_cluster_size",
    "wsrep_local_state",
    "wsrep_local_recv_queue",
    "wsrep_local_send_queue",
    "wsrep_flow_control_sent",
    "wsrep_flow_control_paused_ns",
    "wsrep_local_cert_failures",
    "wsrep_local_bf_aborts",
    "wsrep_received_bytes",
    "wsrep_replicated_bytes",
    "wsrep_evs_repl_latency",
];
/// The system variables to query. Never query all of them, because some contain secrets.
pub const VARIABLE_NAMES: &[&str] = &[
    "max_connections",
    "innodb_buffer_pool_size",
    "innodb_log_file_size",
    "table_open_cache",
    "table_definition_cache",
    "innodb_flush_log_at_trx_commit",
    "sync_binlog",
    "wsrep_provider_options",
];

/// Values of a server's status and system variables, keyed by lowercase name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GlobalStatus(BTreeMap<String, String>);

impl GlobalStatus {
    pub fn from_rows(rows: impl IntoIterator<Item = (String, String)>) -> GlobalStatus {
        GlobalStatus(rows.into_iter().map(|(name, value)| (name.to_ascii_lowercase(), value)).collect())
    }

    pub fn get_u64(&self, name: &str) -> Option<u64> {
        self.0.get(name)?.parse().ok()
    }

    /// Returns whether the redo log and the binary log are both synced at every commit. With settings 0 and 2, InnoDB
    /// syncs only once a second.
    pub fn flushes_log_at_commit(&self) -> Option<bool> {
        let (redo_log, binlog) = (self.get_u64("innodb_flush_log_at_trx_commit")?, self.get_u64("sync_binlog")?);
        Some(matches!(redo_log, 1 | 3) && binlog == 1)
    }

    /// Returns the bytes of write-sets sent and received since the server started. The gcache stores both kinds.
    pub fn total_write_set_bytes(&self) -> Option<u64> {
        self.get_u64("wsrep_replicated_bytes")?.checked_add(self.get_u64("wsrep_received_bytes")?)
    }

    /// Returns the mean time until all nodes had acknowledged a message of this member. Galera reports
    /// `min/mean/max/deviation/count`, and starts again every minute. Returns `None` until it has sent another message.
    pub fn replication_latency_secs(&self) -> Option<f64> {
        let fields: Vec<&str> = self.0.get("wsrep_evs_repl_latency")?.split('/').collect();
        match fields[..] {
            [_, mean, _, _, count] if count != "0" => mean.parse().ok(),
            _ => None,
        }
    }

    pub fn sizes(&self) -> Option<ServerSizes> {
        Some(ServerSizes {
            buffer_pool_bytes: self.get_u64("innodb_buffer_pool_size")?,
            redo_log_bytes: self.get_u64("innodb_log_file_size")?,
            max_connections: self.get_u64("max_connections")?,
            table_open_cache: self.get_u64("table_open_cache")?,
            table_definition_cache: self.get_u64("table_definition_cache")?,
        })
    }

    pub(super) fn flow_control(&self, at: Instant) -> Option<FlowControlSample> {
        let paused = Duration::from_nanos(self.get_u64("wsrep_flow_control_paused_ns")?);
        Some(FlowControlSample { at, requests: self.get_u64("wsrep_flow_control_sent")?, paused })
    }

    /// Returns `gcache.size` in bytes. Galera reports the option as configured, including any unit suffix.
    pub fn gcache_size_bytes(&self) -> Option<u64> {
        let mut options = self.0.get("wsrep_provider_options")?.split(';').filter_map(|o| o.split_once('='));
        let size = options.find(|(name, _)| name.trim() == "gcache.size")?.1.trim().to_ascii_uppercase();
        let units = [("K", 10), ("M", 20), ("G", 30), ("T", 40), ("", 0)];
        units.iter().find_map(|(unit, bits)| size.strip_suffix(unit)?.parse::<u64>().ok()?.checked_mul(1 << bits))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status_with(name: &str, value: &str) -> GlobalStatus {
        GlobalStatus::from_rows([(name.to_owned(), value.to_owned())])
    }

    #[test]
    fn gcache_size_is_parsed_in_any_unit() {
        let size = |value| {
            status_with("wsrep_provider_options", &format!("gcache.page_size = 1M; gcache.size = {value}; a = b"))
        };
        let found = ["512M", "2g", "4096", "many", "99999999999T"].map(|value| size(value).gcache_size_bytes());
        assert_eq!(found, [Some(512 << 20), Some(2 << 30), Some(4096), None, None]);
    }

    #[test]
    fn write_set_bytes_sum_replicated_and_received() {
        let both = [("wsrep_replicated_bytes", "3"), ("wsrep_received_bytes", "4")];
        assert_eq!(
            GlobalStatus::from_rows(both.map(|(name, value)| (name.into(), value.into()))).total_write_set_bytes(),
            Some(7)
        );
        assert_eq!(status_with("wsrep_received_bytes", "4").total_write_set_bytes(), None);
    }

    #[test]
    fn replication_latency_is_the_mean_of_a_nonempty_period() {
        let found = ["4.1e-05/0.0012/0.02/0.003/57", "0/0/0/0/0", ""]
            .map(|value| status_with("wsrep_evs_repl_latency", value).replication_latency_secs());
        assert_eq!(found, [Some(0.0012), None, None]);
    }

    #[test]
    fn commit_is_flushed_only_if_both_logs_are() {
        let rows = [(1, 1, true), (3, 1, true), (0, 1, false), (2, 1, false), (1, 0, false), (1, 100, false)];
        for (redo_log, binlog, expected) in rows {
            let settings = [("innodb_flush_log_at_trx_commit", redo_log), ("sync_binlog", binlog)];
            let status = GlobalStatus::from_rows(settings.map(|(name, value)| (name.to_owned(), value.to_string())));
            assert_eq!(status.flushes_log_at_commit(), Some(expected), "{settings:?}");
        }
    }
}
