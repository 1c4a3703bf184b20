//! The `FirstDeploy` proof: no member has data, so BOSH's bootstrap instance creates the cluster.
//!
//! No fence is needed: only one instance has BOSH's bootstrap flag, and the other empty members can only join.

use super::details::MemberBlockerOrLoss;
use super::evidence::check_none_is_primary;
use super::refusal::BootstrapRefused;
use super::{BootstrapProof, ProofRule};
use crate::types::cluster_topology::Member;
use crate::types::epoch::EpochHistory;
use crate::types::observation::{Observation, PeerStatus};
use crate::types::position_status::PositionStatus;

/// Returns a proof that this member may bootstrap a new, empty cluster.
///
/// Fails closed: every peer must respond and report that it never had data. A peer whose agent has not started yet also
/// blocks the proof. After a full stop BOSH starts the bootstrap instance first, and if that instance has lost its
/// disk, the stopped peers hold all the data.
pub fn prove_first_deploy(
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> Result<BootstrapProof, BootstrapRefused> {
    check_none_is_primary(others.iter().filter_map(PeerStatus::observation))?;
    if !me.bootstrap {
        return Err(BootstrapRefused::NotBootstrapInstance);
    }
    // A first bootstrap that was interrupted before it served any client may be retried.
    if own.position_status != PositionStatus::Empty && !own.member_state.bootstrap.first_deploy_pending {
        return Err(BootstrapRefused::HasData(me.name.clone()));
    }
    let mut unreachable = Vec::new();
    for other in others {
        let name = other.member.name.clone();
        match other.observation() {
            Some(observation) if observation.process.is_some() => return Err(BootstrapRefused::Running(vec![name])),
            Some(observation) if !observation.never_had_data() => return Err(BootstrapRefused::HasData(name)),
            Some(_) => {}
            None => unreachable
                .push((name, MemberBlockerOrLoss::Unreachable(other.unreachable_reason().unwrap_or_default()))),
        }
    }
    if !unreachable.is_empty() {
        return Err(BootstrapRefused::Unreachable(unreachable));
    }
    Ok(BootstrapProof {
        rule: ProofRule::FirstDeploy,
        member: me.name.clone(),
        position: None,
        epoch_history: EpochHistory::default(),
        notes: Vec::new(),
        excluded: Vec::new(),
    })
}
