//! What would happen if? Each failure is applied to today's observations, and the members' own rules
//! ([`super::start`]) are asked what they would do. Only what Galera does is told here: who keeps the quorum, and that
//! members that live merge again. `ci/forecast` holds all of it against real clusters.
//!
//! | question | answered in |
//! |---|---|
//! | who votes today? | [`today`] |
//! | what may fail? | [`failure`] |
//! | what would the agents report then? | [`supposed`] |
//! | what comes of that? | [`outcome`] |
//! | for how long does an IST do, and how long takes an SST? | [`transfers`] |
//! | in which order would BOSH restart them? | [`restart`] |
//! | what would make it better? | [`better`] |

mod baseline;
mod impact;
mod recommendations;
pub mod render;
mod rolling_restart;
mod scenario;
mod simulate;
#[cfg(test)]
mod tests;
mod transfers;

use protocol::types::member::ClusterTopology;
use protocol::types::observation::PeerStatus;

use self::baseline::ForecastBaseline;
pub use self::baseline::ForecastUnavailable;
pub use self::impact::{
    AutoRecoveryMethod, CommitLossRisk, FailureImpact, FailureSeverity, ForecastCase, RecoveryObstacle, RejoinMethod,
};
pub use self::recommendations::Recommendation;
pub use self::rolling_restart::RollingRestartForecast;
pub use self::scenario::{FailureKind, FailureScenario};
pub use self::transfers::{SST_BYTES_PER_SEC, StateTransferEstimate};

/// What would happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureForecast {
    /// Members and arbitrators that vote today.
    pub voters: Vec<String>,
    /// Those that do not. They are taken to stay as they are.
    pub non_voters: Vec<String>,
    /// Each failure, those of one kind one after the other.
    pub cases: Vec<ForecastCase>,
    /// How members get what they missed.
    pub transfers: StateTransferEstimate,
    /// What BOSH would do.
    pub rolling_restart: Option<RollingRestartForecast>,
    /// What would make it better, the most effective first.
    pub recommendations: Vec<Recommendation>,
}

impl FailureForecast {
    /// The cases of each kind.
    pub fn cases_by_kind(&self) -> impl Iterator<Item = (FailureKind, &[ForecastCase])> {
        let kinds = self.cases.chunk_by(|a, b| a.failure.kind == b.failure.kind);
        kinds.filter_map(|cases| Some((cases.first()?.failure.kind, cases)))
    }
}

/// Concludes from what was seen of every expected member.
pub fn forecast_failures(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
) -> Result<FailureForecast, ForecastUnavailable> {
    let baseline = ForecastBaseline::from_peers(cluster, peers)?;
    let cases: Vec<ForecastCase> = scenario::all_scenarios(&baseline)
        .into_iter()
        .map(|failure| impact::forecast_case(&baseline, failure))
        .collect();
    let transfers = StateTransferEstimate::from_baseline(&baseline);
    let recommendations = recommendations::recommend_changes(&baseline, &cases, &transfers);
    Ok(FailureForecast {
        non_voters: baseline.non_voters(),
        rolling_restart: RollingRestartForecast::from_baseline(&baseline),
        voters: baseline.voters,
        cases,
        transfers,
        recommendations,
    })
}
