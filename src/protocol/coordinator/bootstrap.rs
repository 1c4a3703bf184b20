//! How one member is told to begin, all being held. The others are told first, and have it on their disks: it may serve
//! alone until one of them joins, and should it be lost before, nobody else would know what it has. Who is promoted
//! with it knows from this how that came about.
//!
//! Those whose data the cluster has begin together with it, from the first moment ([`crate::cluster::together`]).

use std::time::Duration;

use galera::uuid::Uuid;

use super::{MemberCommand, MemberQueue, find_peer};
use crate::rules::bootstrap::{BootstrapMethod, BootstrapProof};
use crate::rules::startup::can_join_joint_bootstrap;
use crate::state::{BootstrapIntent, MemberId};
use crate::supervisor::transitions::EpochStamp;
use crate::types::epoch::Epoch;
use crate::types::fence::BootstrapRequest;
use crate::types::joint_view::{JointBootstrap, JointViewMember};
use crate::types::member::ClusterTopology;
use crate::types::observation::{Observation, PeerStatus};
use crate::types::position_status::PositionStatus;

/// How long a disk may take to have what was announced; less than a hold lasts.
const INTENT_PERSIST_TIMEOUT: Duration = Duration::from_secs(10);
/// After this time a member is promoted without those that are not in its component yet; they join it then. Galera lets
/// them wait for 30 s.
const GATHER_TIMEOUT: Duration = Duration::from_secs(10);

/// What is to begin, and who knows of it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BootstrapSequence {
    member: usize,
    method: BootstrapMethod,
    request: BootstrapRequest,
    intent: BootstrapIntent,
    others: Vec<usize>,
    /// Who is primary with it from the first moment.
    joint_members: Vec<usize>,
    /// So many are in its component with them, where it lives.
    expected_component_size: u32,
    step: BootstrapStep,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum BootstrapStep {
    SendIntent(MemberQueue),
    /// A disk that is slow answers that it is under way; what is read from it is there.
    AwaitIntentPersisted {
        since: Duration,
    },
    /// These are started before it begins, and wait for it.
    StartJointMembers(MemberQueue),
    /// Whoever is in its component when it is promoted is so in the same view.
    AwaitJointMembers {
        since: Duration,
    },
    SendBootstrap,
}

/// What is done next for a member to begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BootstrapAction<'a> {
    /// This member is told this.
    Send(usize, MemberCommand<'a>),
    /// These are looked at.
    Poll(&'a [usize]),
}

impl BootstrapSequence {
    /// As the proof says, all of `held` being held by one order. None where the proof names nobody of them, or is for
    /// the very first cluster, which no order begins. `together`: that order, and new UUIDs for all members in their
    /// group, where members may begin together.
    pub fn from_proof(
        proof: &BootstrapProof,
        fenced: &[usize],
        peers: &[PeerStatus],
        cluster: &ClusterTopology,
        stamp: EpochStamp,
        joint: Option<(Uuid, &[Uuid])>,
    ) -> Option<BootstrapSequence> {
        let member = *fenced.iter().find(|i| cluster.members.get(**i).is_some_and(|m| m.name == proof.member()))?;
        let member_config = cluster.members.get(member)?;
        let mut request = BootstrapRequest::from_proof(proof, stamp.epoch_id)?;
        let wsrep = find_peer(cluster, peers, member).and_then(|v| v.observation()?.wsrep.as_ref());
        let (epoch, history) = request.build_epoch(&member_config.name, &request.epochs, &cluster.name);
        let mut intent = BootstrapIntent {
            epoch_id: request.epoch_id,
            bootstrap_member: MemberId { name: member_config.name.clone(), instance_id: member_config.id.clone() },
            promoted_gcomm_uuid: wsrep
                .filter(|_| proof.method() == BootstrapMethod::Promote)
                .and_then(|w| w.gcomm_uuid),
            epoch_history: history.with_epoch(Epoch { created_at: stamp.created_at.clone(), ..epoch }),
            joint_bootstrap: None,
        };
        let others: Vec<usize> = fenced.iter().copied().filter(|other| *other != member).collect();
        let observation = |i: usize| find_peer(cluster, peers, i).and_then(PeerStatus::observation);
        // Whoever has data of which nobody can tell where it stands, and begins as a person decided, has the others
        // join: what differs shows then.
        let position_is_exact =
            observation(member).is_some_and(|o| matches!(o.position_status, PositionStatus::Known { .. }));
        // One that dies once it is in the component takes the quorum of those who are few with it.
        let can_join_jointly =
            |o: &Observation| o.process.is_none() && !o.crashes.is_crash_loop() && can_join_joint_bootstrap(o, &intent);
        let is_joint_member = |other: &&usize| position_is_exact && observation(**other).is_some_and(can_join_jointly);
        let mut joint_members: Vec<usize> = others.iter().filter(is_joint_member).copied().collect();
        let decided_at = stamp.created_at;
        match joint.filter(|_| !joint_members.is_empty()) {
            Some((operation_id, _)) if proof.method() == BootstrapMethod::Promote => {
                intent.joint_bootstrap = Some(JointBootstrap { operation_id, decided_at, view_members: Vec::new() });
            }
            Some((operation_id, uuids)) => {
                let view_member = |i: &usize| {
                    Some(JointViewMember { member: cluster.members.get(*i)?.name.clone(), gcomm_uuid: *uuids.get(*i)? })
                };
                let view_members = std::iter::once(&member).chain(&joint_members).filter_map(view_member).collect();
                let joint = JointBootstrap { operation_id, decided_at, view_members };
                intent.promoted_gcomm_uuid = joint.gcomm_uuid_for(&member_config.name);
                (request.joint_bootstrap, intent.joint_bootstrap) = (Some(joint.clone()), Some(joint));
            }
            None => joint_members.clear(),
        }
        let expected_component_size =
            wsrep.map_or(0, |w| w.cluster_size) + u32::try_from(joint_members.len()).unwrap_or_default();
        let step = MemberQueue::from_slice(&others).map_or(BootstrapStep::SendBootstrap, BootstrapStep::SendIntent);
        Some(BootstrapSequence {
            member,
            method: proof.method(),
            request,
            intent,
            others,
            joint_members,
            expected_component_size,
            step,
        })
    }

    /// Who begins.
    pub fn bootstrap_member(&self) -> usize {
        self.member
    }

    /// The UUIDs that they have in their group, where nobody has had them before.
    pub(super) fn joint_gcomm_uuids(&self) -> Vec<Uuid> {
        self.request
            .joint_bootstrap
            .iter()
            .flat_map(|joint| &joint.view_members)
            .map(|view_member| view_member.gcomm_uuid)
            .collect()
    }

    /// What it begins.
    pub fn request(&self) -> &BootstrapRequest {
        &self.request
    }

    /// Who is primary with it from the first moment.
    pub(super) fn joint_members(&self) -> &[usize] {
        &self.joint_members
    }

    /// Whether members may have been started already that wait for each other, in a view that they were offered.
    pub(super) fn joint_members_may_be_running(&self) -> bool {
        matches!(self.step, BootstrapStep::StartJointMembers(_) | BootstrapStep::SendBootstrap)
            && self.request.joint_bootstrap.is_some()
    }

    /// Whether it begins also without the one that is told now. Once all were told, they are waited for: for
    /// `GATHERED_WITHIN` at most.
    pub(super) fn can_skip_recipient(&self) -> bool {
        matches!(self.step, BootstrapStep::StartJointMembers(_)) && self.method == BootstrapMethod::Promote
    }

    /// What is done next.
    pub fn next_action(&self) -> BootstrapAction<'_> {
        match &self.step {
            BootstrapStep::SendIntent(queue) => {
                BootstrapAction::Send(queue.head, MemberCommand::RecordIntent(&self.intent))
            }
            BootstrapStep::AwaitIntentPersisted { .. } => BootstrapAction::Poll(&self.others),
            BootstrapStep::StartJointMembers(queue) => BootstrapAction::Send(queue.head, MemberCommand::Join),
            BootstrapStep::AwaitJointMembers { .. } => BootstrapAction::Poll(std::slice::from_ref(&self.member)),
            BootstrapStep::SendBootstrap => {
                BootstrapAction::Send(self.member, MemberCommand::Bootstrap(self.method, &self.request))
            }
        }
    }

    /// Whose disks are waited for.
    pub fn awaited_members(&self) -> &[usize] {
        match self.step {
            BootstrapStep::AwaitIntentPersisted { .. } => &self.others,
            BootstrapStep::AwaitJointMembers { .. } => std::slice::from_ref(&self.member),
            _ => &[],
        }
    }

    /// After a message that was obeyed; none once it begins.
    pub fn on_command_sent(self, now: Duration) -> Option<BootstrapSequence> {
        let step = match &self.step {
            BootstrapStep::SendIntent(queue) => {
                queue.advance().map_or(BootstrapStep::AwaitIntentPersisted { since: now }, BootstrapStep::SendIntent)
            }
            BootstrapStep::AwaitIntentPersisted { since } => BootstrapStep::AwaitIntentPersisted { since: *since },
            BootstrapStep::StartJointMembers(queue) => match queue.advance() {
                Some(next) => BootstrapStep::StartJointMembers(next),
                None if self.method == BootstrapMethod::Promote => BootstrapStep::AwaitJointMembers { since: now },
                None => BootstrapStep::SendBootstrap,
            },
            BootstrapStep::AwaitJointMembers { since } => BootstrapStep::AwaitJointMembers { since: *since },
            BootstrapStep::SendBootstrap => return None,
        };
        Some(BootstrapSequence { step, ..self })
    }

    /// After a look at those who were told. An error is the one whose disk does not take it.
    pub fn on_poll(
        self,
        cluster: &ClusterTopology,
        peers: &[PeerStatus],
        now: Duration,
    ) -> Result<BootstrapSequence, usize> {
        let since = match self.step {
            BootstrapStep::AwaitIntentPersisted { since } => since,
            BootstrapStep::AwaitJointMembers { since } => {
                let size = find_peer(cluster, peers, self.member)
                    .and_then(|v| Some(v.observation()?.wsrep.as_ref()?.cluster_size));
                let gathered = size >= Some(self.expected_component_size) || now.saturating_sub(since) > GATHER_TIMEOUT;
                return Ok(if gathered {
                    BootstrapSequence { step: BootstrapStep::SendBootstrap, ..self }
                } else {
                    self
                });
            }
            _ => return Ok(self),
        };
        let has_intent = |peer: &PeerStatus| {
            peer.observation().is_some_and(|o| {
                o.member_state.bootstrap_intents.iter().any(|known| known.epoch_id == self.intent.epoch_id)
            })
        };
        let lagging = self.others.iter().find(|other| !find_peer(cluster, peers, **other).is_some_and(has_intent));
        match lagging {
            None => Ok(BootstrapSequence {
                step: MemberQueue::from_slice(&self.joint_members)
                    .map_or(BootstrapStep::SendBootstrap, BootstrapStep::StartJointMembers),
                ..self
            }),
            Some(other) if now.saturating_sub(since) > INTENT_PERSIST_TIMEOUT => Err(*other),
            Some(_) => Ok(self),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::coordinator::tests::{epoch_stamp, fenced_peer};
    use crate::fixtures::{cluster_of_size, down_member, reachable, unreachable_peer};
    use crate::rules::bootstrap::{BootstrapEvidence, FenceCheck, find_proof};

    #[test]
    // An answer that it is under way is no proof that it is on disk.
    fn bootstrap_waits_until_all_members_persisted_the_intent() {
        let (cluster, operation_id) = (cluster_of_size(3), Uuid::from_u128(7));
        let peers: Vec<PeerStatus> =
            [8, 9, 8].into_iter().zip(0..).map(|(at, n)| fenced_peer(operation_id, down_member(n, at))).collect();
        let proof =
            find_proof(&BootstrapEvidence::new(&cluster, &peers, FenceCheck::RequireFencedBy(operation_id))).unwrap();
        let sequence =
            BootstrapSequence::from_proof(&proof, &[0, 1, 2], &peers, &cluster, epoch_stamp(), None).unwrap();
        let BootstrapAction::Send(0, MemberCommand::RecordIntent(intent)) = sequence.next_action() else {
            panic!("{:?}", sequence.next_action())
        };
        let intent = intent.clone();
        let sequence = sequence.on_command_sent(Duration::ZERO).unwrap();
        assert!(matches!(sequence.next_action(), BootstrapAction::Send(2, MemberCommand::RecordIntent(_))));
        let sequence = sequence.on_command_sent(Duration::ZERO).unwrap();
        let other = BootstrapIntent { epoch_id: Uuid::from_u128(8), ..intent.clone() };
        let has_intent = |n, heard: &BootstrapIntent| {
            reachable(down_member(n, 8).with(|o| o.member_state.record_bootstrap_intent(heard.clone())))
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
            let sends_bootstrap = matches!(
                advanced.next_action(),
                BootstrapAction::Send(1, MemberCommand::Bootstrap(BootstrapMethod::Bootstrap, _))
            );
            assert_eq!(sends_bootstrap, expect_bootstrap, "{peers:?}");
            assert_eq!(after(11).err(), (!expect_bootstrap).then_some(2), "{peers:?}");
        }
    }
}
