//! Causal reads (`wsrep_sync_wait`) for the catch-up check of the next writer, and of a desynced member with readers.
//!
//! Concurrent requests share one read. However many arrive, a lagging server has only one waiting session.

use std::sync::mpsc::{SyncSender, sync_channel};
use std::time::{Duration, Instant};

use anyhow::Result;
use host::config::MemberConfig;
use host::sql;
use protocol::timers::CAUSAL_READ_WAIT;
use protocol::types::observation::SqlProbe;
use tokio::sync::watch;
use tokio::time::timeout;

/// Timeout for one causal read. Exceeds the default `repl.causal_read_timeout` of 30 s, so that no abandoned session
/// stays on the server.
const READ_TIMEOUT: Duration = Duration::from_secs(35);
/// Pause after each causal read, which limits the load that unauthenticated callers can cause.
const PAUSE_BETWEEN_READS: Duration = Duration::from_millis(10);

/// The start time and the outcome of a causal read (`wsrep_sync_wait`).
type FinishedRead = (Instant, Result<(), SqlProbe>);

#[derive(Debug)]
pub(crate) struct CausalReader {
    wake: SyncSender<()>,
    latest: watch::Receiver<FinishedRead>,
}

impl CausalReader {
    pub(crate) fn spawn(config: &MemberConfig) -> Result<CausalReader> {
        let server = config.mariadb.clone();
        let (wake, wakeups) = sync_channel(1);
        let (publish, latest) = watch::channel((Instant::now(), Err(SqlProbe::TimedOut)));
        std::thread::Builder::new().name("causal-read".into()).spawn(move || {
            for () in wakeups {
                let started_at = Instant::now();
                let result = sql::wait_until_applied(&server.socket, &server.admin_user, READ_TIMEOUT);
                publish.send_modify(|latest| *latest = (started_at, result.map_err(|e| sql::classify_error(&e))));
                std::thread::sleep(PAUSE_BETWEEN_READS);
            }
        })?;
        Ok(CausalReader { wake, latest })
    }

    /// Waits until the server has applied every commit that any member acknowledged before this call.
    pub(crate) async fn wait_until_applied(&self) -> Result<(), SqlProbe> {
        let (requested_at, mut latest) = (Instant::now(), self.latest.clone());
        // If the channel is full, a read is about to start.
        let _ = self.wake.try_send(());
        match timeout(CAUSAL_READ_WAIT, latest.wait_for(|(started_at, _)| *started_at >= requested_at)).await {
            Ok(Ok(read)) => read.1.clone(),
            _ => Err(SqlProbe::TimedOut),
        }
    }
}
