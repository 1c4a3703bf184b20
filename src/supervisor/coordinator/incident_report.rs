//! Saves an incident report before a bootstrap.
//!
//! A bootstrap destroys the evidence of why it was needed. That evidence is not worth a longer outage, though, so the
//! collection has a short timeout and its failure does not stop the bootstrap.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use anyhow::Result;
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::log;
use protocol::coordinator::{BootstrapAttempt, CommandResult};
use protocol::rules::bootstrap::BootstrapProof;
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::{PeerStatus, PollResult, SupervisorPhase, SupervisorPollResult};
use serde_json::json;

use super::CoordinatorRuntime;

/// Longest time that a bootstrap waits for the incident report to be collected.
const COLLECT_TIMEOUT: Duration = Duration::from_millis(2500);
/// Longest time that the errand waits, before it exits, for the incident report to be packed.
const PACK_TIMEOUT: Duration = Duration::from_secs(15);
/// Minimum time between incident reports of automatic bootstraps, so that a retry loop does not save one per attempt.
const MIN_REPORT_INTERVAL: Duration = Duration::from_secs(600);

/// Saves incident reports for the coordinator.
///
/// The executables pass in the implementation from the `report` crate. That keeps diagnosis and HTML rendering out
/// of the crates that decide about data.
pub trait IncidentRecorder: Sync {
    /// Returns true if `incidents_dir` has a report that was started less than `age` ago.
    fn has_report_newer_than(&self, incidents_dir: &Path, age: Duration) -> bool;

    /// Collects and packs a report, and returns its directory. Calls `on_collected` as soon as the members are no
    /// longer needed, so that the bootstrap can proceed while the report is analyzed and packed.
    fn save_report(&self, request: IncidentReportRequest, on_collected: &dyn Fn(&Path)) -> Result<PathBuf>;
}

/// Input for [`IncidentRecorder::save_report`].
pub struct IncidentReportRequest {
    pub incidents_dir: PathBuf,
    pub cluster: ClusterTopology,
    pub client: AgentClient,
    pub requested_by: String,
    /// The status of each member as it would be without this operation's fence.
    pub peers: Vec<PeerStatus>,
}

/// The directory for incident reports, and the recorder that writes them.
#[derive(Clone)]
pub(super) struct IncidentDirAndRecorder {
    pub(super) dir: PathBuf,
    pub(super) recorder: &'static dyn IncidentRecorder,
}

/// An incident report that a background thread is still packing. The channel yields its directory.
pub(super) struct PendingIncidentReport(Receiver<Result<PathBuf>>);

impl CoordinatorRuntime {
    /// Saves an incident report, then runs the `pre-bootstrap` hooks, which can veto the bootstrap. `attempt` is
    /// `None` if an external client holds the fences.
    pub(super) fn save_report_and_run_pre_bootstrap_hooks(
        &mut self,
        attempt: Option<&BootstrapAttempt>,
        proof: &BootstrapProof,
    ) -> CommandResult {
        let Some(attempt) = attempt else {
            return self.run_hooks_and_find_veto(proof, &mut || ()).map_or(CommandResult::Done, CommandResult::Refused);
        };
        self.collect_incident_report(attempt.operation_id());
        self.run_pre_bootstrap_hooks(attempt, proof)
    }

    /// Starts an incident report in the background, waits briefly for its collection, and reports its location or the
    /// error.
    fn collect_incident_report(&mut self, operation_id: Uuid) {
        let Some(IncidentDirAndRecorder { dir, recorder }) = self.incident_sink.clone() else { return };
        if self.journal.is_some() && recorder.has_report_newer_than(&dir, MIN_REPORT_INTERVAL) {
            return;
        }
        let request = IncidentReportRequest {
            incidents_dir: dir,
            cluster: self.cluster.clone(),
            client: self.client.clone(),
            requested_by: self.owner.clone(),
            peers: self.latest_peers.iter().map(|peer| without_own_fence(peer, operation_id)).collect(),
        };
        let started_at = Instant::now();
        let (collected_tx, collected_rx) = channel();
        let (packed_tx, packed_rx) = channel();
        let spawned = std::thread::Builder::new().name("incident-report".into()).spawn(move || {
            let result = recorder.save_report(request, &|dir| _ = collected_tx.send(dir.to_owned()));
            if let Err(e) = &result {
                log::warn("incident.save_failed", &[("reason", &format!("{e:#}"))]);
            }
            let _ = packed_tx.send(result);
        });
        let message =
            match (spawned.map(|_| collected_rx.recv_timeout(COLLECT_TIMEOUT)), started_at.elapsed().as_millis()) {
                (Ok(Ok(dir)), elapsed_millis) => {
                    if let Some(journal) = &self.journal {
                        journal.record_event(
                            "incident.saved",
                            json!({ "directory": dir, "milliseconds": elapsed_millis }),
                        );
                    }
                    format!("incident report collected in {} ({elapsed_millis} ms)", dir.display())
                }
                (Ok(Err(RecvTimeoutError::Timeout)), elapsed_millis) => {
                    format!("incident report is incomplete after {elapsed_millis} ms; continuing without waiting")
                }
                (Ok(Err(RecvTimeoutError::Disconnected)), _) => match packed_rx.recv() {
                    Ok(Err(e)) => {
                        return self.progress.report(format!("could not save an incident report, continuing: {e:#}"));
                    }
                    _ => "could not save an incident report, continuing".to_owned(),
                },
                (Err(e), _) => format!("could not save an incident report, continuing: {e:#}"),
            };
        self.progress.report(&message);
        self.pending_report = Some(PendingIncidentReport(packed_rx));
    }

    /// Waits for the pending incident report to be packed, because exiting the process would kill the packing thread.
    pub(super) fn wait_for_incident_report(&mut self) {
        let Some(PendingIncidentReport(packed_rx)) = self.pending_report.take() else { return };
        match packed_rx.recv_timeout(PACK_TIMEOUT) {
            Ok(Ok(dir)) => self.progress.print_block(&format!("Incident report:\n  {}/bundle.tar.gz", dir.display())),
            Ok(Err(e)) => self.progress.print_block(&format!("The incident report is incomplete: {e:#}")),
            Err(_) => self.progress.print_block("The incident report is incomplete: packing timed out."),
        }
    }
}

/// Returns `peer` without this operation's fence, so that the incident report diagnoses the outage and not the fence.
fn without_own_fence(peer: &PeerStatus, operation_id: Uuid) -> PeerStatus {
    let mut peer = peer.clone();
    if let PollResult::Ok(observation) = &mut peer.poll_result
        && let SupervisorPollResult::Present(supervisor) = &mut Arc::make_mut(observation).supervisor
        && supervisor.fence.as_ref().is_some_and(|fence| fence.operation_id == operation_id)
    {
        supervisor.fence = None;
        if supervisor.phase == SupervisorPhase::Fenced {
            supervisor.phase = SupervisorPhase::Waiting;
        }
    }
    peer
}
