//! Decides whether a member may become the writer, and how well it suits the role.

use galera::wsrep::WsrepLocalState;

use super::handover::FaultHandover;
use crate::rules::data_rank::data_rank;
use crate::rules::health::{HealthState, MemberHealth};
use crate::rules::missing_commits::lacks_commits_of;
use crate::types::epoch::EpochHistory;
use crate::types::observation::Observation;
use crate::types::writer::{Candidacy, ProxyContact};

#[derive(Debug, Clone, Copy)]
pub struct CandidacyFacts<'a> {
    pub own: &'a Observation,
    pub health: &'a MemberHealth,
    /// The epoch histories that the other members have reported.
    pub peer_histories: &'a [&'a EpochHistory],
    /// See [`differs_as_successor`](crate::rules::data_rank::differs_as_successor).
    pub differs: bool,
    /// Whether an operator has chosen this member as the writer, whatever its data.
    pub is_confirmed: bool,
    pub is_draining: bool,
    pub proxy_contact: ProxyContact,
    pub fault_handover: FaultHandover,
}

/// Returns `None` if the member must not claim the role.
pub fn evaluate_candidacy(facts: &CandidacyFacts) -> Option<Candidacy> {
    let CandidacyFacts { own, health, .. } = *facts;
    if facts.fault_handover == FaultHandover::Undecided {
        return None;
    }
    // An impaired writer is better than none, if no member takes over and it may not leave.
    let may_reopen = facts.fault_handover == FaultHandover::Abandoned && health.state.is_write_impaired();
    let is_diverged = health.state == HealthState::Diverged;
    let mut histories = facts.peer_histories.iter().copied().chain([&own.member_state.epoch_history]);
    if !(health.healthy || may_reopen || is_diverged) || histories.any(|known| lacks_commits_of(own, known)) {
        return None;
    }
    Some(Candidacy {
        is_outranked: (is_diverged || facts.differs) && !facts.is_confirmed,
        is_draining: facts.is_draining,
        is_last_resort: health.state.is_write_impaired() || health.state == HealthState::OutOfRotation,
        is_unreached_by_proxies: !matches!(facts.proxy_contact, ProxyContact::Lasting | ProxyContact::New),
        data_rank: data_rank(own),
        is_donor: own.wsrep.as_ref()?.local_state != WsrepLocalState::Synced,
    })
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::FaultHandover::{Abandoned, NotStarted, Undecided};
    use super::*;
    use crate::fixtures::primary_of_three;

    #[test]
    fn unhealthy_member_is_a_candidate_only_if_outranked_or_for_its_own_abandoned_handover() {
        let (serving, impaired) =
            (HealthState::Serving { connections_exhausted: false }, HealthState::DiskFault(String::new()));
        let last_resort = Candidacy { is_last_resort: true, ..Candidacy::BEST };
        let unreached = Candidacy { is_unreached_by_proxies: true, ..Candidacy::BEST };
        let rows = [
            (true, serving.clone(), ProxyContact::New, NotStarted, Some(Candidacy::BEST)),
            (true, serving.clone(), ProxyContact::Lost, Undecided, None),
            (true, serving, ProxyContact::Lost, NotStarted, Some(unreached)),
            (true, HealthState::OutOfRotation, ProxyContact::Lasting, NotStarted, Some(last_resort)),
            (false, impaired.clone(), ProxyContact::Lasting, NotStarted, None),
            (false, impaired, ProxyContact::Lasting, Abandoned, Some(last_resort)),
            (
                false,
                HealthState::Diverged,
                ProxyContact::Lasting,
                NotStarted,
                Some(Candidacy { is_outranked: true, ..Candidacy::BEST }),
            ),
            (false, HealthState::Unresponsive, ProxyContact::Lasting, Abandoned, None),
        ];
        check_all_rows(rows, |(healthy, state, proxy_contact, fault_handover, expected)| {
            let (own, health) = (&primary_of_three(0), &MemberHealth { healthy, state });
            let facts = CandidacyFacts { proxy_contact, fault_handover, ..facts_of(own, health) };
            assert_eq!(evaluate_candidacy(&facts), expected, "{health:?}");
        });
    }

    #[test]
    fn member_that_differs_is_outranked_until_an_operator_confirms_it() {
        let health = MemberHealth { healthy: true, state: HealthState::Serving { connections_exhausted: false } };
        let own = primary_of_three(0);
        check_all_rows([(false, true), (true, false)], |(is_confirmed, expected)| {
            let facts = CandidacyFacts { differs: true, is_confirmed, ..facts_of(&own, &health) };
            assert_eq!(evaluate_candidacy(&facts).map(|it| it.is_outranked), Some(expected));
        });
    }

    fn facts_of<'a>(own: &'a Observation, health: &'a MemberHealth) -> CandidacyFacts<'a> {
        CandidacyFacts {
            own,
            health,
            peer_histories: &[],
            differs: false,
            is_confirmed: false,
            is_draining: false,
            proxy_contact: ProxyContact::Lasting,
            fault_handover: NotStarted,
        }
    }
}
