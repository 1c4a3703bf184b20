//! Predicts the order in which BOSH would restart the members, and whether their drain scripts would allow it.
//!
//! monit imposes no order across VMs: each VM has its own monit, and the supervisor waits for the peers that it needs.

use protocol::rules::leave::{BoshStopIntent, check_leave};
use protocol::types::observation::PeerStatus;

use super::baseline::ForecastBaseline;

/// Predicted course of a deploy or `bosh restart` that updates one instance at a time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RollingRestartForecast {
    /// Names of all members, in the order in which BOSH would restart them.
    pub order: Vec<String>,
    /// The first member whose drain script would refuse to stop it, if any.
    pub first_refused_drain: Option<String>,
}

impl RollingRestartForecast {
    /// Forecasts a rolling restart. Returns `None` if the configuration does not identify BOSH's bootstrap instance.
    pub(super) fn from_baseline(baseline: &ForecastBaseline) -> Option<RollingRestartForecast> {
        let first = baseline.cluster.members.iter().find(|m| m.bootstrap)?;
        let mut members = Vec::from_iter(&baseline.cluster.members);
        // Same order as instance_plan_sorter.rb in the BOSH director.
        members.sort_by_key(|m| (!m.bootstrap, m.az != first.az, &m.az, &m.id));
        // Stop at the first non-voting member: its restart may repair it, so later drains cannot be predicted.
        let mut serving = members.iter().map_while(|m| baseline.voting_members().find(|o| o.member.name == m.name));
        let refusing = serving.find(|own| {
            let others = baseline.peers.iter().filter(|peer| peer.member.name != own.member.name);
            check_leave(own, &others.cloned().collect::<Vec<PeerStatus>>(), BoshStopIntent::default())
                .is_err_and(|refusal| !refusal.is_transient())
        });
        let first_refused_drain = refusing.map(|o| o.member.name.clone());
        Some(RollingRestartForecast { order: members.iter().map(|m| m.name.clone()).collect(), first_refused_drain })
    }
}
