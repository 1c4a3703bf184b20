//! Predicts how the running cluster would respond to VM, disk, AZ and network failures.
//!
//! Each failure is applied to the current observations, and the supervisor's own rules ([`protocol::rules::start_decision`])
//! decide what each member would do. Only Galera's behavior is modeled here: which partition keeps quorum, and that
//! running members merge again. `ci/test forecast` checks the predictions against real clusters.
//!
//! | Module | Purpose |
//! |---|---|
//! | `baseline` | Current voters and position |
//! | `scenario` | Failures to simulate |
//! | `simulated_observations` | Observations that the agents would report after a failure |
//! | `impact` | Effect on availability and commits |
//! | `transfer_estimates` | IST window and SST duration |
//! | `rolling_restart` | BOSH's restart order, and drains that would refuse |
//! | `recommendations` | Changes that would improve the forecast |
//! | [`render`] | Text and JSON output |

mod baseline;
mod impact;
mod recommendations;
pub mod render;
mod rolling_restart;
mod scenario;
mod simulated_observations;
#[cfg(test)]
mod tests;
mod transfer_estimates;

use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::PeerStatus;

use self::baseline::ForecastBaseline;
pub use self::baseline::ForecastUnavailable;
pub use self::impact::{
    AutoRecoveryMethod, CommitLossRisk, FailureImpact, FailureSeverity, RecoveryObstacle, RejoinMethod,
    ScenarioForecast,
};
pub use self::recommendations::Recommendation;
pub use self::rolling_restart::RollingRestartForecast;
pub use self::scenario::{FailureKind, FailureScenario};
pub use self::transfer_estimates::{SST_BYTES_PER_SEC, StateTransferMeasurements};

/// Predicted response of the cluster to each failure scenario, with transfer estimates and recommendations.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailureForecast {
    /// Members and arbitrators that currently vote.
    pub voters: Vec<String>,
    /// Configured members and arbitrators that do not vote now. The forecast assumes that they stay out.
    pub non_voters: Vec<String>,
    /// The predicted impact of each failure scenario. Scenarios of the same kind are adjacent.
    pub cases: Vec<ScenarioForecast>,
    pub transfers: StateTransferMeasurements,
    /// Forecast of a BOSH rolling restart; `None` if the bootstrap instance is unknown.
    pub rolling_restart: Option<RollingRestartForecast>,
    /// Changes that would improve the forecast, most effective first.
    pub recommendations: Vec<Recommendation>,
}

impl FailureForecast {
    pub fn cases_by_kind(&self) -> impl Iterator<Item = (FailureKind, &[ScenarioForecast])> {
        let kinds = self.cases.chunk_by(|a, b| a.failure.kind == b.failure.kind);
        kinds.filter_map(|cases| Some((cases.first()?.failure.kind, cases)))
    }
}

/// Forecasts all failure scenarios. `peers` holds the poll result of every expected member.
pub fn forecast_failures(
    cluster: &ClusterTopology,
    peers: &[PeerStatus],
) -> Result<FailureForecast, ForecastUnavailable> {
    let baseline = ForecastBaseline::from_peers(cluster, peers)?;
    let cases: Vec<ScenarioForecast> = scenario::all_failure_scenarios(&baseline)
        .into_iter()
        .map(|failure| impact::forecast_scenario(&baseline, failure))
        .collect();
    let transfers = StateTransferMeasurements::from_baseline(&baseline);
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
