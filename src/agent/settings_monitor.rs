//! Keeps the local server's variables in line with the overrides, and reports the values that members must agree on.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use host::config::MariaDbConfig;
use host::{log, sql};
use mysql::Conn;
use settings::apply::OverrideApplier;
use settings::store::read_overrides;
use tokio::sync::watch;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Reading all variables takes the server some milliseconds.
const SUMMARY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct SettingsMonitor {
    server: MariaDbConfig,
    /// With the time of the last summary.
    applier: Mutex<(OverrideApplier, Option<Instant>)>,
    summary: watch::Sender<Option<BTreeMap<String, String>>>,
}

impl SettingsMonitor {
    pub(crate) fn spawn(server: &MariaDbConfig) -> std::io::Result<Arc<SettingsMonitor>> {
        let monitor =
            SettingsMonitor { server: server.clone(), applier: Mutex::default(), summary: watch::Sender::default() };
        let monitor = Arc::new(monitor);
        let shared = Arc::clone(&monitor);
        let run = move || {
            loop {
                // The table cannot be read before the first seeding, and while the server is down or has no quorum.
                let connection = sql::connect(&shared.server.socket, &shared.server.admin_user);
                if !connection.is_ok_and(|mut it| shared.sync(&mut it).is_ok()) {
                    // The supervisor applies the overrides to a new server, so the next summary waits for that.
                    shared.lock().1 = Some(Instant::now());
                    shared.summary.send_replace(None);
                }
                std::thread::sleep(POLL_INTERVAL);
            }
        };
        std::thread::Builder::new().name("settings".into()).spawn(run)?;
        Ok(monitor)
    }

    /// Applies the overrides that have changed. Returns the error of each that this member does not have.
    pub(crate) fn sync(&self, connection: &mut Conn) -> Result<BTreeMap<String, String>> {
        let (applier, summarized_at) = &mut *self.lock();
        let rows = read_overrides(connection)?;
        let outcomes = applier.sync(connection, &self.server, rows)?;
        if !outcomes.is_empty() || summarized_at.is_none_or(|at| at.elapsed() >= SUMMARY_INTERVAL) {
            self.summary.send_replace(Some(applier.summarize(connection, &self.server)?));
            *summarized_at = Some(Instant::now());
        }
        for (row, error) in outcomes {
            match error {
                None => log::info("settings.applied", &[("name", &row.name), ("by", &row.set_by)]),
                Some(reason) => log::warn("settings.apply_failed", &[("name", &row.name), ("reason", &reason)]),
            }
        }
        Ok(applier.failures())
    }

    /// Runs `work` while nothing else sets or reads the variables.
    pub(crate) fn exclusively<T>(&self, work: impl FnOnce() -> T) -> T {
        let _guard = self.lock();
        work()
    }

    pub(crate) fn summary(&self) -> Option<BTreeMap<String, String>> {
        self.summary.borrow().clone()
    }

    fn lock(&self) -> MutexGuard<'_, (OverrideApplier, Option<Instant>)> {
        self.applier.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
