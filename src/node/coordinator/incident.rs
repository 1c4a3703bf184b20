//! Step 0 of a recovery: evidence of how it was before anything is done, and the hooks that may prevent it.
//! A recovery wipes what tells why it was needed. Evidence is not worth an outage, though: it has a short
//! time-out, and failing to keep it stops nothing.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use anyhow::Result;
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::log;
use host::operator_hooks::{self, OperatorHookKind};
use protocol::coordinator::{CommandResult, Coordinator, FENCE_RENEWAL_INTERVAL};
use protocol::rules::bootstrap::{BootstrapMethod, BootstrapProof};
use protocol::types::member::ClusterTopology;
use protocol::types::observation::{PeerStatus, PollResult, SupervisorPhase, SupervisorPoll};
use serde_json::json;

use super::CoordinatorRuntime;
use super::output::{BootstrapResultMessage, IncidentReportMessage};

/// How long the recovery waits, whatever happens.
const COLLECT_TIMEOUT: Duration = Duration::from_millis(2500);
/// How long an errand waits at its end for the bundle to be packed.
const PACK_TIMEOUT: Duration = Duration::from_secs(15);
/// A member that tries again and again keeps no evidence of each try.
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
    fn save_report(&self, request: IncidentRequest, on_collected: &dyn Fn(&Path)) -> Result<PathBuf>;
}

/// Input for [`IncidentRecorder::save_report`].
pub struct IncidentRequest {
    pub incidents_dir: PathBuf,
    pub cluster: ClusterTopology,
    pub client: AgentClient,
    pub requested_by: String,
    /// The status of each member as it would be without this operation's fence.
    pub peers: Vec<PeerStatus>,
}

/// The directory for incident reports, and the recorder that writes them.
#[derive(Clone)]
pub(super) struct IncidentSink {
    pub(super) dir: PathBuf,
    pub(super) recorder: &'static dyn IncidentRecorder,
}

/// Evidence that is being packed.
pub(super) struct PendingIncidentReport(Receiver<Result<PathBuf>>);

impl CoordinatorRuntime {
    /// Step 0, once it is known that something is to be done.
    pub(super) fn run_pre_bootstrap(&mut self, coordinator: &Coordinator, proof: &BootstrapProof) -> CommandResult {
        self.collect_incident_report(coordinator.operation_id());
        self.run_pre_bootstrap_hooks(coordinator, proof)
    }

    /// Keeps evidence, and tells where; or why not.
    fn collect_incident_report(&mut self, operation_id: Uuid) {
        let Some(IncidentSink { dir, recorder }) = self.incident_sink.clone() else { return };
        if self.journal.is_some() && recorder.has_report_newer_than(&dir, MIN_REPORT_INTERVAL) {
            return;
        }
        let request = IncidentRequest {
            incidents_dir: dir,
            cluster: self.cluster.clone(),
            client: self.client.clone(),
            requested_by: self.owner.clone(),
            peers: self.latest_peers.iter().map(|peer| without_own_fence(peer, operation_id)).collect(),
        };
        let started_at = Instant::now();
        let (collected_tx, collected_rx) = channel();
        let (packed_tx, packed_rx) = channel();
        let spawned = std::thread::Builder::new().name("evidence".into()).spawn(move || {
            let result = recorder.save_report(request, &|dir| _ = collected_tx.send(dir.to_owned()));
            if let Err(e) = &result {
                log::warn("incident.not_kept", &[("why", &format!("{e:#}"))]);
            }
            let _ = packed_tx.send(result);
        });
        let message =
            match (spawned.map(|_| collected_rx.recv_timeout(COLLECT_TIMEOUT)), started_at.elapsed().as_millis()) {
                (Ok(Ok(dir)), elapsed_millis) => {
                    if let Some(journal) = &self.journal {
                        journal
                            .record_event("incident.kept", json!({ "directory": dir, "milliseconds": elapsed_millis }));
                    }
                    IncidentReportMessage::Collected(&dir, elapsed_millis).to_string()
                }
                (Ok(Err(RecvTimeoutError::Timeout)), elapsed_millis) => {
                    IncidentReportMessage::CollectionTimedOut(elapsed_millis).to_string()
                }
                (Ok(Err(RecvTimeoutError::Disconnected)), _) => match packed_rx.recv() {
                    Ok(Err(e)) => {
                        return self.progress.report(IncidentReportMessage::CollectionFailed(&e));
                    }
                    _ => IncidentReportMessage::CollectorDied.to_string(),
                },
                (Err(e), _) => IncidentReportMessage::CollectionFailed(&e).to_string(),
            };
        self.progress.report(&message);
        self.pending_report = Some(PendingIncidentReport(packed_rx));
    }

    /// An errand ends with its process, so it waits a moment for its bundle.
    pub(super) fn wait_for_incident_report(&mut self) {
        let Some(PendingIncidentReport(packed_rx)) = self.pending_report.take() else { return };
        match packed_rx.recv_timeout(PACK_TIMEOUT) {
            Ok(Ok(dir)) => self.progress.print_block(&IncidentReportMessage::Packed(&dir).to_string()),
            Ok(Err(e)) => self.progress.print_block(&IncidentReportMessage::PackingFailed(&e).to_string()),
            Err(_) => self.progress.print_block(&IncidentReportMessage::PackingTimedOut.to_string()),
        }
    }

    /// Asks the operator's hooks whether this may be done. The holds are renewed meanwhile.
    fn run_pre_bootstrap_hooks(&mut self, coordinator: &Coordinator, proof: &BootstrapProof) -> CommandResult {
        let (fencer, fenced) = (self.fence_client(coordinator), self.members_at(coordinator.fenced_members()));
        let (mut renewed_at, mut lost) = (Instant::now(), None);
        let veto = self.find_hook_veto(proof, &mut || {
            if renewed_at.elapsed() > FENCE_RENEWAL_INTERVAL {
                renewed_at = Instant::now();
                lost = fencer.renew_fences(&fenced).err().or(lost.take());
            }
        });
        match (veto, lost) {
            (Some(reason), _) => CommandResult::Refused(reason),
            (None, Some(e)) => CommandResult::FenceLost(format!("{e:#}")),
            (None, None) => CommandResult::Done,
        }
    }

    /// What the first hook says that is against it. `meanwhile` is called while they run.
    pub(super) fn find_hook_veto(&self, proof: &BootstrapProof, while_waiting: &mut dyn FnMut()) -> Option<String> {
        let payload = self.hook_payload(Some(proof), None);
        let hook_run =
            operator_hooks::run_hooks(self.hooks.as_ref()?, OperatorHookKind::PreBootstrap, &payload, while_waiting);
        hook_run
            .iter()
            .find(|hook_run| !hook_run.succeeded())
            .map(|hook_run| BootstrapResultMessage::VetoedByHook(&hook_run.describe()).to_string())
    }

    /// Tells the operator's hooks how it ended; what they make of it changes nothing. A member waits for none: it
    /// may have to bring the cluster back again at any moment.
    pub(super) fn notify_hooks(
        &mut self,
        kind: OperatorHookKind,
        proof: Option<&BootstrapProof>,
        result: Option<&str>,
    ) {
        let Some(hooks) = self.hooks.clone() else { return };
        let payload = self.hook_payload(proof, result);
        if self.journal.is_some() {
            std::thread::spawn(move || operator_hooks::run_hooks(&hooks, kind, &payload, &mut || ()));
            return;
        }
        for hook_run in operator_hooks::run_hooks(&hooks, kind, &payload, &mut || ()) {
            if !hook_run.succeeded() {
                self.progress.print_block(&hook_run.describe());
            }
        }
    }

    fn hook_payload(&self, proof: Option<&BootstrapProof>, result: Option<&str>) -> serde_json::Value {
        json!({
            "cluster": self.cluster.name,
            "by": self.owner,
            "member": proof.map(BootstrapProof::member),
            "proof": proof.map(ToString::to_string),
            "position": proof.and_then(BootstrapProof::position).map(|p| p.to_string()),
            "way": proof.map(|p| if p.method() == BootstrapMethod::Promote { "promote" } else { "bootstrap" }),
            "left_out": proof.map(BootstrapProof::excluded_members),
            "result": result,
        })
    }
}

/// How a member would be if this recovery had not held it: that is what needs an explanation.
fn without_own_fence(peer: &PeerStatus, operation_id: Uuid) -> PeerStatus {
    let mut peer = peer.clone();
    if let PollResult::Ok(observation) = &mut peer.poll_result
        && let SupervisorPoll::Present(supervisor) = &mut Arc::make_mut(observation).supervisor
        && supervisor.fence.as_ref().is_some_and(|fence| fence.operation_id == operation_id)
    {
        supervisor.fence = None;
        if supervisor.phase == SupervisorPhase::Fenced {
            supervisor.phase = SupervisorPhase::Waiting;
        }
    }
    peer
}
