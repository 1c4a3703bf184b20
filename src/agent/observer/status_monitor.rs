//! Periodically samples the local server's global status, and derives the member's [`Capacity`] from it. Also keeps
//! the last reading of its session defaults.

use std::sync::Arc;
use std::time::{Duration, Instant};

use host::config::MariaDbConfig;
use host::sql::session_defaults::query_broken_defaults;
use host::sql::{SqlProberWithFallbackConnection, query_name_value_pairs};
use mysql::Conn;
use protocol::rules::session_defaults::BrokenDefault;
use protocol::types::capacity::Capacity;

use super::flow_control::FlowControlMeter;
use super::global_status::{GlobalStatus, STATUS_NAMES, VARIABLE_NAMES};
use super::write_rate::WriteRateMeter;

const QUERY_INTERVAL: Duration = Duration::from_secs(5);
/// Time spent on an observation after which its status query is skipped, because health checks and decisions wait for
/// the observation.
const SLOW_OBSERVATION_THRESHOLD: Duration = Duration::from_secs(1);
/// Age at which the last status sample from the server is discarded.
const STALE_AFTER: Duration = Duration::from_secs(60);

/// Samples the server's status and caches the result.
#[derive(Debug, Default)]
pub struct StatusMonitor {
    capacity: Capacity,
    broken_defaults: Vec<BrokenDefault>,
    global_status: Arc<GlobalStatus>,
    write_rate_meter: WriteRateMeter,
    flow_control_meter: FlowControlMeter,
    last_queried_at: Option<Instant>,
    last_response_at: Option<Instant>,
}

impl StatusMonitor {
    /// Refreshes the measurements that are due and returns the latest values. Call only after the server has responded
    /// to the current observation, which has taken `observation_elapsed` so far.
    pub fn poll(
        &mut self,
        prober: &SqlProberWithFallbackConnection,
        server: &MariaDbConfig,
        observation_elapsed: Duration,
    ) -> Capacity {
        if self.last_response_at.take_if(|at| at.elapsed() >= STALE_AFTER).is_some() {
            (self.capacity, self.global_status) = Default::default();
        }
        if observation_elapsed < SLOW_OBSERVATION_THRESHOLD
            && restart_timer_if_due(&mut self.last_queried_at, QUERY_INTERVAL)
            && let Ok(status) = prober.run_query(&server.socket, &server.admin_user, query_global_status)
        {
            self.capacity.flushes_log_at_commit = status.flushes_log_at_commit();
            self.capacity.gcache_bytes = status.gcache_size_bytes();
            self.capacity.write_rate = status
                .total_write_set_bytes()
                .and_then(|count| self.write_rate_meter.record_sample(Instant::now(), count));
            self.capacity.sizes = status.sizes();
            self.capacity.throttled_percent =
                status.flow_control(Instant::now()).map_or(0, |sample| self.flow_control_meter.record_sample(sample));
            self.global_status = Arc::new(status);
            self.last_response_at = Some(Instant::now());
        }
        self.capacity.clone()
    }

    /// Returns the settings that break application sessions, under the same conditions as [`Self::poll`]. Each
    /// observation reads them, so that a switchover sees a change at once.
    pub fn poll_defaults(
        &mut self,
        prober: &SqlProberWithFallbackConnection,
        server: &MariaDbConfig,
        observation_elapsed: Duration,
    ) -> Vec<BrokenDefault> {
        if observation_elapsed < SLOW_OBSERVATION_THRESHOLD
            && let Ok(broken) = prober.run_query(&server.socket, &server.admin_user, query_broken_defaults)
        {
            self.broken_defaults = broken;
        }
        self.broken_defaults.clone()
    }

    pub fn last_global_status(&self) -> Arc<GlobalStatus> {
        Arc::clone(&self.global_status)
    }
}

/// Returns whether `interval` has passed since `last`, and if so resets `last` to now.
fn restart_timer_if_due(last: &mut Option<Instant>, interval: Duration) -> bool {
    let due = last.is_none_or(|at| at.elapsed() >= interval);
    if due {
        *last = Some(Instant::now());
    }
    due
}

fn query_global_status(connection: &mut Conn) -> mysql::Result<GlobalStatus> {
    let mut show = |kind: &str, names: &[&str]| {
        query_name_value_pairs(
            connection,
            &format!("SHOW GLOBAL {kind} WHERE Variable_name IN ('{}')", names.join("', '")),
        )
    };
    let (status, variables) = (show("STATUS", STATUS_NAMES)?, show("VARIABLES", VARIABLE_NAMES)?);
    Ok(GlobalStatus::from_rows(variables.into_iter().chain(status)))
}
