//! JSON form of a forecast, as specified in `docs/src/explanation/forecast.md`.

use serde_json::{Map, Value, json};

use crate::forecast::FailureForecast;
use crate::forecast::baseline::ForecastUnavailable;
use crate::forecast::impact::{AutoRecoveryMethod, CommitLossRisk, FailureImpact, RejoinMethod, ScenarioForecast};

/// Builds the JSON document for `galera-ctl forecast --json`, with either the forecast or the reason why there is none.
pub fn render_forecast_json(cluster: &str, result: &Result<FailureForecast, ForecastUnavailable>) -> Value {
    let (forecast, error) =
        (result.as_ref().ok().map(forecast_to_json), result.as_ref().err().map(ToString::to_string));
    json!({ "schema": 1, "cluster": cluster, "forecast": forecast, "unavailable_reason": error })
}

fn forecast_to_json(forecast: &FailureForecast) -> Value {
    let transfers = &forecast.transfers;
    json!({
        "voters": forecast.voters,
        "non_voters": forecast.non_voters,
        "cases": forecast.cases.iter().map(case_to_json).collect::<Vec<_>>(),
        "ist": {
            "window_seconds": transfers.ist_window_secs(),
            "gcache_bytes": transfers.gcache_bytes,
            "write_volume": transfers.write_volume,
        },
        "sst": { "seconds": transfers.sst_duration_secs(), "bytes": transfers.data_bytes, "last": transfers.last_sst },
        "longest_absence_seconds": transfers.longest_downtime_secs,
        "restart": forecast.rolling_restart.as_ref().map(|restart| {
            json!({ "order": restart.order, "refused_by": restart.first_refused_drain })
        }),
        "recommendations": forecast.recommendations.iter().map(ToString::to_string).collect::<Vec<_>>(),
    })
}

fn case_to_json(case: &ScenarioForecast) -> Value {
    json!({
        "failure": case.failure.kind.as_str(),
        "targets": case.failure.targets,
        "during_failure": impact_to_json(&case.during_failure),
        "primary_in_isolated_az": case.primary_in_isolated_az,
        "after_repair": impact_to_json(&case.after_repair),
        "rejoins": case.rejoins.iter()
            .map(|(name, method)| (name.clone(), rejoin_method_to_json(method)))
            .collect::<Map<_, _>>(),
        "commit_loss": case.commit_loss.map(loss_to_json),
    })
}

fn impact_to_json(impact: &FailureImpact) -> Value {
    match impact {
        FailureImpact::KeepsQuorum => json!({ "type": "keeps_quorum" }),
        FailureImpact::RecoversAutomatically(method) => {
            let method_name = match method {
                AutoRecoveryMethod::ComponentMerge => "merge",
                AutoRecoveryMethod::PcRecovery => "pc_recovery",
                AutoRecoveryMethod::Bootstrap => "bootstrap",
            };
            json!({ "type": "recovers", "method": method_name, "seconds": method.estimated_secs() })
        }
        FailureImpact::StaysDown(reason) => json!({ "type": "blocked", "reason": reason.to_string() }),
        FailureImpact::BootstrapsEmpty => json!({ "type": "bootstraps_empty" }),
    }
}

fn rejoin_method_to_json(method: &RejoinMethod) -> Value {
    match method {
        RejoinMethod::Ist => json!({ "type": "ist" }),
        RejoinMethod::Sst => json!({ "type": "sst" }),
        RejoinMethod::Blocked(reason) => json!({ "type": "blocked", "reason": reason.to_string() }),
    }
}

fn loss_to_json(loss: CommitLossRisk) -> Value {
    let kind = match loss {
        CommitLossRisk::NotSynced => "not_synced",
        CommitLossRisk::NotApplied => "not_applied",
        CommitLossRisk::OnlyCopy => "only_copy",
    };
    json!({ "type": kind, "reason": loss.to_string() })
}
