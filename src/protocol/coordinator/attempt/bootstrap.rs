//! The coordinator step that carries out a proven bootstrap on fenced members.
//!
//! 1. Send the bootstrap intent to every other fenced member.
//! 2. Poll until each of them reports the intent from its disk.
//! 3. Send the bootstrap command to the chosen member.
//!
//! # The intent is durable before the bootstrap
//!
//! The chosen member may commit alone until another member joins. If it is lost during that time, the intent is the
//! only evidence of those commits, and stops the others from bootstrapping automatically without them.

use std::time::Duration;

use galera::uuid::Uuid;

use super::{MemberCommand, MemberQueue, find_peer};
use crate::rules::bootstrap::BootstrapProof;
use crate::state::{BootstrapIntent, MemberNameAndInstanceId};
use crate::timers::INTENT_PERSIST_TIMEOUT;
use crate::types::cluster_topology::ClusterTopology;
use crate::types::fence::BootstrapRequest;
use crate::types::observation::PeerStatus;

/// The commands that carry out a bootstrap: persist the intent on the other members, then bootstrap the chosen one.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrapSequence {
    member: usize,
    request: BootstrapRequest,
    intent: BootstrapIntent,
    others: Vec<usize>,
    step: BootstrapStep,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum BootstrapStep {
    SendIntent(MemberQueue),
    /// Poll until the intent is on disk. A reply alone is not enough, because a member with a slow disk replies before
    /// the write completes.
    AwaitIntentPersisted {
        since: Duration,
    },
    SendBootstrap,
}

/// The next action of a [`BootstrapSequence`]. Members are identified by their configuration index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootstrapAction<'a> {
    Send(usize, MemberCommand<'a>),
    Poll(&'a [usize]),
}

impl BootstrapSequence {
    /// Plans the bootstrap that `proof` allows. All `fenced` members must be fenced by the same operation.
    ///
    /// Returns `None` if the proof is `FirstDeploy` or names a member that is not fenced.
    pub fn from_proof(
        proof: &BootstrapProof,
        fenced: &[usize],
        cluster: &ClusterTopology,
        epoch_id: Uuid,
    ) -> Option<BootstrapSequence> {
        let member = *fenced.iter().find(|i| cluster.members.get(**i).is_some_and(|m| m.name == proof.member()))?;
        let configured = cluster.members.get(member)?;
        let bootstrap_member =
            MemberNameAndInstanceId { name: configured.name.clone(), instance_id: configured.id.clone() };
        let others: Vec<usize> = fenced.iter().copied().filter(|other| *other != member).collect();
        Some(BootstrapSequence {
            member,
            request: BootstrapRequest::from_proof(proof, epoch_id)?,
            intent: BootstrapIntent { epoch_id, bootstrap_member },
            step: MemberQueue::from_slice(&others).map_or(BootstrapStep::SendBootstrap, BootstrapStep::SendIntent),
            others,
        })
    }

    pub fn bootstrap_member(&self) -> usize {
        self.member
    }

    pub fn request(&self) -> &BootstrapRequest {
        &self.request
    }

    pub fn next_action(&self) -> BootstrapAction<'_> {
        match &self.step {
            BootstrapStep::SendIntent(queue) => {
                BootstrapAction::Send(queue.head, MemberCommand::RecordIntent(&self.intent))
            }
            BootstrapStep::AwaitIntentPersisted { .. } => BootstrapAction::Poll(&self.others),
            BootstrapStep::SendBootstrap => BootstrapAction::Send(self.member, MemberCommand::Bootstrap(&self.request)),
        }
    }

    /// Returns the members that the current step polls until they are ready; empty while commands are being sent.
    pub fn awaited_members(&self) -> &[usize] {
        match self.step {
            BootstrapStep::AwaitIntentPersisted { .. } => &self.others,
            _ => &[],
        }
    }

    /// Advances the bootstrap sequence after a member accepted a command. Returns `None` once the bootstrap command
    /// itself has been sent.
    pub fn on_command_sent(self, now: Duration) -> Option<BootstrapSequence> {
        let step = match &self.step {
            BootstrapStep::SendIntent(queue) => {
                queue.advance().map_or(BootstrapStep::AwaitIntentPersisted { since: now }, BootstrapStep::SendIntent)
            }
            BootstrapStep::AwaitIntentPersisted { since } => BootstrapStep::AwaitIntentPersisted { since: *since },
            BootstrapStep::SendBootstrap => return None,
        };
        Some(BootstrapSequence { step, ..self })
    }

    /// Advances the bootstrap sequence if a poll shows that the awaited members are ready. Fails with the index of a
    /// member that has not persisted the bootstrap intent in time.
    pub fn on_poll(
        self,
        cluster: &ClusterTopology,
        peers: &[PeerStatus],
        now: Duration,
    ) -> Result<BootstrapSequence, usize> {
        let BootstrapStep::AwaitIntentPersisted { since } = self.step else { return Ok(self) };
        let has_intent = |peer: &PeerStatus| {
            peer.observation().is_some_and(|o| {
                o.member_state.bootstrap.intents.iter().any(|known| known.epoch_id == self.intent.epoch_id)
            })
        };
        let lagging = self.others.iter().find(|other| !find_peer(cluster, peers, **other).is_some_and(has_intent));
        match lagging {
            None => Ok(BootstrapSequence { step: BootstrapStep::SendBootstrap, ..self }),
            Some(other) if now.saturating_sub(since) > INTENT_PERSIST_TIMEOUT => Err(*other),
            Some(_) => Ok(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::attempt::tests::fenced_peer;
    use crate::fixtures::{cluster_of_size, down_member, reachable, unreachable_peer};
    use crate::rules::bootstrap::{BootstrapEvidence, FenceCheck, find_automatic_proof};

    // A reply to the command does not prove that the intent is on disk.
    #[test]
    fn bootstrap_waits_until_all_members_persisted_the_intent() {
        let (cluster, operation_id) = (cluster_of_size(3), Uuid::from_u128(7));
        let peers: Vec<PeerStatus> =
            [8, 9, 8].into_iter().zip(0..).map(|(at, n)| fenced_peer(operation_id, down_member(n, at))).collect();
        let proof =
            find_automatic_proof(&BootstrapEvidence::new(&cluster, &peers, FenceCheck::RequireFencedBy(operation_id)))
                .unwrap();
        let sequence = BootstrapSequence::from_proof(&proof, &[0, 1, 2], &cluster, Uuid::from_u128(2)).unwrap();
        let BootstrapAction::Send(0, MemberCommand::RecordIntent(intent)) = sequence.next_action() else {
            panic!("{:?}", sequence.next_action())
        };
        let intent = intent.clone();
        let sequence = sequence.on_command_sent(Duration::ZERO).unwrap();
        assert!(matches!(sequence.next_action(), BootstrapAction::Send(2, MemberCommand::RecordIntent(_))));
        let sequence = sequence.on_command_sent(Duration::ZERO).unwrap();
        let other = BootstrapIntent { epoch_id: Uuid::from_u128(8), ..intent.clone() };
        let has_intent = |n, recorded: &BootstrapIntent| {
            reachable(down_member(n, 8).with(|o| o.member_state.record_bootstrap_intent(recorded.clone())))
        };
        let first = || has_intent(0, &intent);
        for (peers, expect_bootstrap) in [
            (vec![first(), has_intent(2, &intent)], true),
            (vec![first(), has_intent(2, &other)], false),
            (vec![first(), reachable(down_member(2, 8))], false),
            (vec![first(), unreachable_peer(2)], false),
        ] {
            let after = |second| sequence.clone().on_poll(&cluster, &peers, Duration::from_secs(second));
            let advanced = after(5).unwrap();
            let sends_bootstrap =
                matches!(advanced.next_action(), BootstrapAction::Send(1, MemberCommand::Bootstrap(_)));
            assert_eq!(sends_bootstrap, expect_bootstrap, "{peers:?}");
            assert_eq!(after(11).err(), (!expect_bootstrap).then_some(2), "{peers:?}");
        }
    }
}
