//! Holding members: the fence of a recovery, and what elects a leader among several.

use anyhow::{Result, bail};
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, FenceBody, OutcomeBody, UnfenceBody};
use protocol::coordinator::{CommandResult, CoordinatorIdentity, FENCE_LEASE};
use protocol::types::fence::CF_COMPAT_OPERATION_ID;
use protocol::types::member::Member;
use protocol::types::observation::{PeerStatus, SupervisorStatus};

use super::BootstrapExitReport;
use super::output::{AttemptAbortReason, FenceLabel};
use crate::operation_error::OperationError;

/// The run of the errand that holds this member.
pub(super) fn fencing_coordinator(peer: &PeerStatus) -> Option<CoordinatorIdentity> {
    let fence = supervisor_status(peer)?.fence.as_ref().filter(|fence| fence.is_coordinator)?;
    Some(CoordinatorIdentity { operation_id: fence.operation_id, owner: fence.owner.clone() })
}

/// What the supervisor of this member says.
pub(super) fn supervisor_status(peer: &PeerStatus) -> Option<&SupervisorStatus> {
    peer.observation()?.supervisor.status()
}

/// Who holds members.
pub(super) struct FenceClient<'a> {
    pub(super) client: &'a AgentClient,
    pub(super) operation_id: Uuid,
    pub(super) owner: &'a str,
    /// A person's errand need not wait for a client of Cloud Foundry's API, which may have ended half-way.
    pub(super) run_by_operator: bool,
}

impl FenceClient<'_> {
    /// Takes this member in hand.
    pub(super) fn fence_member(&self, member: &Member) -> CommandResult {
        let Err(refused) = self.request_fence(member, false) else { return CommandResult::Done };
        let peers = self.client.poll_members(&[member]);
        let fence_of = |operation_id| {
            peers.first().and_then(supervisor_status)?.fence.as_ref().filter(|fence| fence.operation_id == operation_id)
        };
        // Only the answer was lost.
        if fence_of(self.operation_id).is_some() {
            return CommandResult::Done;
        }
        // What that client began is seen by the look that follows, and nothing more can be begun under its order.
        if self.run_by_operator && fence_of(CF_COMPAT_OPERATION_ID).is_some() {
            let body = UnfenceBody { operation_id: CF_COMPAT_OPERATION_ID, outcome: None };
            if self.client.send_command(member, routes::UNFENCE, &body).is_ok()
                && self.request_fence(member, false).is_ok()
            {
                return CommandResult::Done;
            }
        }
        peers
            .first()
            .and_then(fencing_coordinator)
            .map_or_else(|| CommandResult::Refused(format!("{refused:#}")), CommandResult::FencedByOther)
    }

    fn request_fence(&self, member: &Member, is_renewal: bool) -> Result<String> {
        let body = FenceBody {
            operation_id: self.operation_id,
            owner: self.owner.to_owned(),
            is_coordinator: true,
            reason: FenceLabel::BootstrapReason.to_string(),
            lease_secs: FENCE_LEASE.as_secs(),
            is_renewal,
        };
        // A hold that is renewed is on disk already, and the others must not end meanwhile.
        if is_renewal {
            self.client.send_command(member, routes::FENCE, &body)
        } else {
            self.client.send_durable_command(member, routes::FENCE, &body)
        }
    }

    /// Renews all holds. Whoever is gone keeps nobody else from it. An answer may be lost, or late: what counts is
    /// whether the member is still held, and one that cannot be seen either is asked once more, for a hold lasts longer
    /// than that.
    pub(super) fn renew_fences(&self, members: &[&Member]) -> Result<()> {
        let refused = |member: &&&Member| self.request_fence(member, true).is_err();
        let unanswered: Vec<&Member> = members.iter().filter(refused).copied().collect();
        if unanswered.is_empty() {
            return Ok(());
        }
        let peers = self.client.poll_members(&unanswered);
        let lost = peers.iter().filter_map(|peer| {
            let is_fenced = supervisor_status(peer)
                .map(|s| s.fence.as_ref().is_some_and(|fence| fence.operation_id == self.operation_id));
            let error = match is_fenced {
                Some(true) => return None,
                Some(false) => anyhow::anyhow!("{}", OperationError::FenceExpired),
                None => self.request_fence(&peer.member, true).err()?,
            };
            Some(AttemptAbortReason::FenceRenewalFailed(&peer.member.name, &error).to_string())
        });
        match lost.collect::<Vec<String>>() {
            lost if lost.is_empty() => Ok(()),
            lost => bail!("{}", lost.join("; ")),
        }
    }

    /// Releases all, and leaves word how it ended, if it did. Returns the members that could not be released.
    pub(super) fn unfence_all(&self, members: &[&Member], report: Option<&BootstrapExitReport>) -> Vec<String> {
        let outcome =
            report.map(|report| OutcomeBody { exit_code: report.exit.code(), message: report.message.clone() });
        let body = UnfenceBody { operation_id: self.operation_id, outcome };
        // Followers look for the outcome once no hold is left; the first member is the last to go.
        let still_fenced =
            members.iter().rev().filter(|m| self.client.send_command(m, routes::UNFENCE, &body).is_err());
        still_fenced.map(|m| m.name.clone()).collect()
    }
}
