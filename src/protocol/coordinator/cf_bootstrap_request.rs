//! The coordinator's checks for a bootstrap that Cloud Foundry's errand requests.
//!
//! That errand picks a member by seqno alone and breaks ties at random, so two concurrent errands may pick different
//! members. The coordinator bootstraps the member that the proof names, and only if the client's choice is at the same
//! position.

use super::retry_loop::{maintenance_refusal, member_indexes};
use super::{BootstrapAttempt, Coordinator, CoordinatorContext, CoordinatorMode, CoordinatorOutcome, CoordinatorStep};
use crate::maintenance::ActionInitiator;
use crate::rules::bootstrap::{BootstrapEvidence, BootstrapProof, FenceCheck, find_automatic_proof};
use crate::types::cluster_topology::ClusterTopology;
use crate::types::fence::CF_COMPAT_OPERATION_ID;
use crate::types::observation::PeerStatus;

impl Coordinator {
    /// Checks an external client's bootstrap request against a poll. The next step runs the operator's hooks or, if
    /// they have run, sends the bootstrap commands.
    pub(super) fn on_external_request_poll(
        &self,
        hooks_have_run: bool,
        peers: &[PeerStatus],
        context: &CoordinatorContext,
    ) -> CoordinatorStep {
        let refuse = |reason: &str| {
            CoordinatorStep::Finished(CoordinatorOutcome::ExternalRequestRefused(format!("refused: {reason}")))
        };
        let proof = match self.check_external_request(peers, context.cluster) {
            Ok(proof) if hooks_have_run => proof,
            Ok(proof) => return CoordinatorStep::RunExternalHooks(Box::new(proof)),
            Err(reason) => return refuse(&reason),
        };
        let fenced = member_indexes(context.cluster, peers, |peer| {
            let fence = peer.supervisor_status().and_then(|status| status.fence.as_ref());
            fence.is_some_and(|fence| fence.operation_id == CF_COMPAT_OPERATION_ID)
        });
        let stamp = context.epoch_stamp.clone();
        match BootstrapAttempt::from_proof(CF_COMPAT_OPERATION_ID, proof, &fenced, peers, context.cluster, stamp) {
            Some(attempt) => CoordinatorStep::Attempt { attempt: Box::new(attempt), started_at: context.now },
            None => refuse("the bootstrap proof does not name a fenced member"),
        }
    }

    fn check_external_request(
        &self,
        peers: &[PeerStatus],
        cluster: &ClusterTopology,
    ) -> Result<BootstrapProof, String> {
        let evidence = BootstrapEvidence::new(cluster, peers, FenceCheck::RequireFencedBy(CF_COMPAT_OPERATION_ID));
        let proof = find_automatic_proof(&evidence).map_err(|refusal| refusal.to_string())?;
        if let Some(reason) = maintenance_refusal(peers, ActionInitiator::Automatic) {
            return Err(reason);
        }
        let is_chosen =
            |peer: &&PeerStatus| self.mode == CoordinatorMode::ExternalClient { member: peer.member.name.clone() };
        let position = peers.iter().find(is_chosen).and_then(|peer| peer.observation()?.position_status.position());
        if position.is_none() || position != proof.position() {
            return Err(format!("{proof}; bootstrap that member"));
        }
        Ok(proof)
    }
}
