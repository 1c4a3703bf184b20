//! In which order BOSH would restart the members, and whether their drains would let it. monit has no order: each VM
//! has its own, and `galera-start` waits for whom it needs.

use protocol::rules::leave::{LeaveIntent, check_leave};
use protocol::types::observation::PeerStatus;

use super::baseline::ForecastBaseline;

/// A deployment, or `bosh restart`, with one instance at a time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RollingRestartForecast {
    /// All members.
    pub order: Vec<String>,
    /// The first one whose drain would refuse.
    pub first_refused_drain: Option<String>,
}

impl RollingRestartForecast {
    /// None where the configuration does not tell BOSH's bootstrap instance.
    pub(super) fn from_baseline(baseline: &ForecastBaseline) -> Option<RollingRestartForecast> {
        let first = baseline.cluster.members.iter().find(|m| m.bootstrap)?;
        let mut members = Vec::from_iter(&baseline.cluster.members);
        // As the director's instance_plan_sorter.rb has it.
        members.sort_by_key(|m| (!m.bootstrap, m.az != first.az, &m.az, &m.id));
        // One that is out may be well after its own restart, so nothing is said of those after it.
        let mut serving = members.iter().map_while(|m| baseline.voting_members().find(|o| o.member.name == m.name));
        let refusing = serving.find(|own| {
            let others = baseline.peers.iter().filter(|peer| peer.member.name != own.member.name);
            check_leave(own, &others.cloned().collect::<Vec<PeerStatus>>(), LeaveIntent::default())
                .is_err_and(|refusal| !refusal.is_transient())
        });
        let first_refused_drain = refusing.map(|o| o.member.name.clone());
        Some(RollingRestartForecast { order: members.iter().map(|m| m.name.clone()).collect(), first_refused_drain })
    }
}
