//! `FirstDeploy`: no member has data, and the designated one begins.

use super::evidence::check_none_is_primary;
use super::reasons::MemberBlocker;
use super::refusal::BootstrapRefused;
use super::{BootstrapMethod, BootstrapProof, ProofRule};
use crate::types::epoch::EpochHistory;
use crate::types::member::Member;
use crate::types::observation::{Observation, PeerStatus};
use crate::types::position_status::PositionStatus;

/// May this member, by itself, begin the very first cluster (G1, Q17)?
///
/// Fails closed: a peer whose agent does not answer, or answers with anything but "I am empty", forbids it.
/// Also one that does not run yet: BOSH starts the designated member first after every stop of the whole
/// deployment, and if it lost its disk meanwhile, the others are stopped with all the data.
pub fn prove_first_deploy(
    me: &Member,
    own: &Observation,
    others: &[PeerStatus],
) -> Result<BootstrapProof, BootstrapRefused> {
    check_none_is_primary(others.iter().filter_map(PeerStatus::observation))?;
    if !me.bootstrap {
        return Err(BootstrapRefused::NotBootstrapInstance);
    }
    // A first bootstrap that broke off before anybody was served may be taken up again.
    if own.position_status != PositionStatus::Empty && !own.member_state.first_bootstrap_pending {
        return Err(BootstrapRefused::HasData(me.name.clone()));
    }
    let mut unreachable = Vec::new();
    for other in others {
        let name = other.member.name.clone();
        match other.observation() {
            Some(observation) if observation.process.is_some() => return Err(BootstrapRefused::Running(vec![name])),
            Some(observation) if !observation.never_had_data() => return Err(BootstrapRefused::HasData(name)),
            Some(_) => {}
            None => {
                unreachable.push((name, MemberBlocker::Unreachable(other.unreachable_reason().unwrap_or_default())))
            }
        }
    }
    if !unreachable.is_empty() {
        return Err(BootstrapRefused::Unreachable(unreachable));
    }
    Ok(BootstrapProof {
        rule: ProofRule::FirstDeploy,
        member: me.name.clone(),
        position: None,
        method: BootstrapMethod::Bootstrap,
        epoch_history: EpochHistory::default(),
        notes: Vec::new(),
        excluded: Vec::new(),
    })
}
