//! The thread that samples the local server's lock waits, transactions and sizes, for the diagnosis and the metrics.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::config::MariaDbConfig;
use protocol::types::workload::WorkloadSummary;
use tokio::sync::watch;
use workload::activity::Activity;
use workload::sizes::{self, Size};
use workload::statement_kinds;
use workload::summary::BlockerHistory;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(5);
const SIZE_INTERVAL: Duration = Duration::from_mins(1);
/// Limits the series of the metric for sizes.
const MAX_DATABASES: usize = 100;

#[derive(Debug, Clone, Default)]
pub(crate) struct WorkloadSample {
    pub summary: WorkloadSummary,
    pub databases: Arc<[Size]>,
}

/// The last sample; `None` if the server did not answer.
pub(crate) type WorkloadSamples = watch::Receiver<Option<WorkloadSample>>;

pub(crate) fn spawn(server: &MariaDbConfig) -> std::io::Result<WorkloadSamples> {
    let ((publish, samples), server) = (watch::channel(None), server.clone());
    let (mut history, mut measured) = (BlockerHistory::default(), None::<(Instant, Arc<[Size]>)>);
    let mut sample = move || -> Result<WorkloadSample> {
        let mut connection = workload::connect(&server)?;
        let summary = history.summarize(&Activity::read(&mut connection)?);
        if measured.as_ref().is_none_or(|(at, _)| at.elapsed() >= SIZE_INTERVAL) {
            let (databases, _) = sizes::measure(&mut connection, &server.data_dir, MAX_DATABASES, 0)?;
            measured = Some((Instant::now(), databases.into()));
            statement_kinds::make_room(&mut connection)?;
        }
        Ok(WorkloadSample { summary, databases: measured.clone().map(|(_, sizes)| sizes).unwrap_or_default() })
    };
    let run = move || {
        // The diagnosis already reports a server that does not answer.
        while publish.send(sample().ok()).is_ok() {
            std::thread::sleep(SAMPLE_INTERVAL);
        }
    };
    std::thread::Builder::new().name("workload".into()).spawn(run)?;
    Ok(samples)
}
