//! Acquires, renews and releases fences on members. Fencing also elects one coordinator among concurrent runs.

use anyhow::{Result, bail};
use galera::uuid::Uuid;
use host::agent_api::client::AgentClient;
use host::agent_api::routes::{self, FenceBody, FencedOperationOutcomeBody, UnfenceBody};
use protocol::coordinator::{CommandResult, fencing_coordinator};
use protocol::timers::FENCE_LEASE;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PeerStatus;

use super::BootstrapExitReport;

/// Sends fence requests to the members' agents on behalf of one operation.
pub(super) struct FenceClient<'a> {
    pub(super) client: &'a AgentClient,
    pub(super) operation_id: Uuid,
    pub(super) owner: &'a str,
}

impl FenceClient<'_> {
    /// Fences `member`. If that is refused, polls the member to report which coordinator holds its fence, if any.
    pub(super) fn fence_member(&self, member: &Member) -> CommandResult {
        let Err(refused) = self.request_fence(member, false) else { return CommandResult::Done };
        let peers = self.client.poll_members(&[member]);
        let fence = peers.first().and_then(PeerStatus::supervisor_status).and_then(|status| status.fence.as_ref());
        // The fence was granted, and only the reply was lost.
        if fence.is_some_and(|fence| fence.operation_id == self.operation_id) {
            return CommandResult::Done;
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
            reason: "cluster bootstrap".to_owned(),
            lease_secs: FENCE_LEASE.as_secs(),
            is_renewal,
        };
        // A renewal uses the short timeout: the fence is already on disk, and a long wait could let the other members'
        // fences expire.
        if is_renewal {
            self.client.send_command(member, routes::FENCE, &body)
        } else {
            self.client.send_durable_command(member, routes::FENCE, &body)
        }
    }

    /// Renews the fences on all `members`, and fails if any fence is lost. One failure does not stop the other
    /// renewals.
    ///
    /// A reply can be lost or late, so a failed renewal is verified by polling the member. If the poll fails too, the
    /// renewal is tried once more, which still fits within the lease.
    pub(super) fn renew_fences(&self, members: &[&Member]) -> Result<()> {
        let refused = |member: &&&Member| self.request_fence(member, true).is_err();
        let unanswered: Vec<&Member> = members.iter().filter(refused).copied().collect();
        if unanswered.is_empty() {
            return Ok(());
        }
        let peers = self.client.poll_members(&unanswered);
        let lost = peers.iter().filter_map(|peer| {
            let is_fenced = peer
                .supervisor_status()
                .map(|s| s.fence.as_ref().is_some_and(|fence| fence.operation_id == self.operation_id));
            let error = match is_fenced {
                Some(true) => return None,
                Some(false) => anyhow::anyhow!("it has expired"),
                None => self.request_fence(&peer.member, true).err()?,
            };
            Some(format!("the fence on {} could not be renewed: {error:#}", peer.member.name))
        });
        match lost.collect::<Vec<String>>() {
            lost if lost.is_empty() => Ok(()),
            lost => bail!("{}", lost.join("; ")),
        }
    }

    /// Unfences all `members`, and stores `report`, if any, on each for the runs that follow this coordinator. Returns
    /// the names of the members that could not be unfenced.
    pub(super) fn unfence_all(&self, members: &[&Member], report: Option<&BootstrapExitReport>) -> Vec<String> {
        let outcome = report.map(|report| FencedOperationOutcomeBody {
            exit_code: report.exit.code(),
            message: report.message.clone(),
        });
        let body = UnfenceBody { operation_id: self.operation_id, outcome };
        // Followers read the outcome once no fence is left. Unfence the first member last, because its fence elects the
        // coordinator.
        let still_fenced =
            members.iter().rev().filter(|m| self.client.send_command(m, routes::UNFENCE, &body).is_err());
        still_fenced.map(|m| m.name.clone()).collect()
    }
}
