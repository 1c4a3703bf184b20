//! Step 0 of a recovery: evidence of how it was before anything is done, and the hooks that may prevent it.
//! A recovery wipes what tells why it was needed. Evidence is not worth an outage, though: it has a short
//! time-out, and failing to keep it stops nothing.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::{Duration, Instant, SystemTime};

use anyhow::Result;
use serde_json::json;

use super::Errand;
use crate::cluster::bootstrap::{Proof, Way};
use crate::cluster::leading::{Came, Leading, RENEWED_EVERY};
use crate::cluster::observation::{MemberView, Phase, Sight, SupervisorSight};
use crate::galera::moment::Moment;
use crate::galera::uuid::Uuid;
use crate::host::operator_hooks::{self, Hook};
use crate::log;
use crate::report::part::{Masking, USUAL_WINDOW, Wanted};
use crate::report::{BESIDE, Report, incidents};
use crate::words::recovery::{Keeping, Outcome};

/// How long each member may take for its part.
const MEMBER_LIMIT: Duration = Duration::from_millis(2000);
/// How long the recovery waits, whatever happens.
const STEP_LIMIT: Duration = Duration::from_millis(2500);
/// The most that one member sends.
const LARGEST: u64 = 8 * 1024 * 1024;
/// How long an errand waits at its end for the bundle to be packed.
const PACK_LIMIT: Duration = Duration::from_secs(15);
/// A member that tries again and again keeps no evidence of each try.
const SAME_INCIDENT: Duration = Duration::from_secs(600);

/// Evidence that is being packed.
pub(super) struct Packing(Receiver<Result<PathBuf>>);

impl Errand {
    /// Step 0, once it is known that something is to be done.
    pub(super) fn prepare(&mut self, leading: &Leading, proof: &Proof) -> Came {
        self.keep_evidence(leading.order());
        self.ask_hooks(leading, proof)
    }

    /// Keeps evidence, and tells where; or why not.
    fn keep_evidence(&mut self, order: Uuid) {
        let Some(parent) = self.incidents.clone() else { return };
        if self.journal.is_some() && incidents::newer_than(&parent, SAME_INCIDENT) {
            return;
        }
        let (client, cluster, asked_by) = (self.client.clone(), self.cluster.clone(), self.owner.clone());
        let (views, begun) = (self.seen.iter().map(|view| without_us(view, order)).collect(), Instant::now());
        let (collected, had) = channel();
        let (packed, packing) = channel();
        let spawned = std::thread::Builder::new().name("evidence".into()).spawn(move || {
            let keep = || -> Result<PathBuf> {
                let to = Moment::from(SystemTime::now());
                let report = Report {
                    cluster: &cluster,
                    wanted: Wanted { from: to.before(USUAL_WINDOW), to, largest: LARGEST },
                    limit: MEMBER_LIMIT,
                    asked_by,
                    own: None,
                    masking: Masking::of(client.passwords()),
                    client: &client,
                };
                let dir = incidents::begin(&parent)?;
                let all = report.collect(&dir, views)?;
                // From here on the recovery goes on; the rest needs nobody.
                let _ = collected.send(dir.clone());
                report.conclude(&all)?;
                incidents::pack(&dir, &BESIDE)?;
                incidents::finish(&dir)?;
                Ok(dir)
            };
            let kept = keep();
            if let Err(e) = &kept {
                log::warn("incident.not_kept", &[("why", &format!("{e:#}"))]);
            }
            let _ = packed.send(kept);
        });
        let told = match (spawned.map(|_| had.recv_timeout(STEP_LIMIT)), begun.elapsed().as_millis()) {
            (Ok(Ok(dir)), took) => {
                if let Some(journal) = &self.journal {
                    journal.record("incident.kept", json!({ "directory": dir, "milliseconds": took }));
                }
                Keeping::Kept(&dir, took).to_string()
            }
            (Ok(Err(RecvTimeoutError::Timeout)), took) => Keeping::Late(took).to_string(),
            (Ok(Err(RecvTimeoutError::Disconnected)), _) => match packing.recv() {
                Ok(Err(e)) => {
                    return self.progress.line(Keeping::Failed(&e));
                }
                _ => Keeping::Lost.to_string(),
            },
            (Err(e), _) => Keeping::Failed(&e).to_string(),
        };
        self.progress.line(&told);
        self.packing = Some(Packing(packing));
    }

    /// An errand ends with its process, so it waits a moment for its bundle.
    pub(super) fn wait_for_evidence(&mut self) {
        let Some(Packing(packing)) = self.packing.take() else { return };
        match packing.recv_timeout(PACK_LIMIT) {
            Ok(Ok(dir)) => self.progress.show(&Keeping::Packed(&dir).to_string()),
            Ok(Err(e)) => self.progress.show(&Keeping::NotPacked(&e).to_string()),
            Err(_) => self.progress.show(&Keeping::PackedLate.to_string()),
        }
    }

    /// Asks the operator's hooks whether this may be done. The holds are renewed meanwhile.
    fn ask_hooks(&mut self, leading: &Leading, proof: &Proof) -> Came {
        let (holder, held) = (self.holder(leading), self.named(leading.held()));
        let (mut renewed, mut lost) = (Instant::now(), None);
        let objection = self.objection(proof, &mut || {
            if renewed.elapsed() > RENEWED_EVERY {
                renewed = Instant::now();
                lost = holder.renew(&held).err().or(lost.take());
            }
        });
        match (objection, lost) {
            (Some(why), _) => Came::Refused(why),
            (None, Some(e)) => Came::HoldLost(format!("{e:#}")),
            (None, None) => Came::Done,
        }
    }

    /// What the first hook says that is against it. `meanwhile` is called while they run.
    pub(super) fn objection(&self, proof: &Proof, meanwhile: &mut dyn FnMut()) -> Option<String> {
        let facts = self.facts(Some(proof), None);
        let ran = operator_hooks::run(self.hooks.as_ref()?, Hook::PreBootstrap, &facts, meanwhile);
        ran.iter().find(|ran| !ran.succeeded()).map(|ran| Outcome::Vetoed(&ran.sentence()).to_string())
    }

    /// Tells the operator's hooks how it ended; what they make of it changes nothing. A member waits for none: it
    /// may have to bring the cluster back again at any moment.
    pub(super) fn tell_hooks(&mut self, kind: Hook, proof: Option<&Proof>, result: Option<&str>) {
        let Some(wanted) = self.hooks.clone() else { return };
        let facts = self.facts(proof, result);
        if self.journal.is_some() {
            std::thread::spawn(move || operator_hooks::run(&wanted, kind, &facts, &mut || ()));
            return;
        }
        for ran in operator_hooks::run(&wanted, kind, &facts, &mut || ()) {
            if !ran.succeeded() {
                self.progress.show(&ran.sentence());
            }
        }
    }

    fn facts(&self, proof: Option<&Proof>, result: Option<&str>) -> serde_json::Value {
        json!({
            "cluster": self.cluster.name,
            "by": self.owner,
            "member": proof.map(Proof::member),
            "proof": proof.map(ToString::to_string),
            "position": proof.and_then(Proof::position).map(|p| p.to_string()),
            "way": proof.map(|p| if p.way() == Way::Promote { "promote" } else { "bootstrap" }),
            "left_out": proof.map(Proof::left_out),
            "result": result,
        })
    }
}

/// How a member would be if this recovery had not held it: that is what needs an explanation.
fn without_us(view: &MemberView, order: Uuid) -> MemberView {
    let mut view = view.clone();
    if let Sight::Seen(seen) = &mut view.sight
        && let SupervisorSight::Present(supervisor) = &mut Arc::make_mut(seen).supervisor
        && supervisor.hold.as_ref().is_some_and(|hold| hold.order == order)
    {
        supervisor.hold = None;
        if supervisor.phase == Phase::Held {
            supervisor.phase = Phase::Waiting;
        }
    }
    view
}
