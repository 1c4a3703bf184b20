//! A forecast for programs, as `docs/forecast.md` describes it.

use serde_json::{Map, Value, json};

use crate::forecast::FailureForecast;
use crate::forecast::baseline::ForecastUnavailable;
use crate::forecast::impact::{AutoRecoveryMethod, CommitLossRisk, FailureImpact, ForecastCase, RejoinMethod};

/// The document.
pub fn render_forecast_json(cluster: &str, result: &Result<FailureForecast, ForecastUnavailable>) -> Value {
    let (forecast, error) =
        (result.as_ref().ok().map(forecast_to_json), result.as_ref().err().map(ToString::to_string));
    json!({ "schema": 1, "cluster": cluster, "forecast": forecast, "why_not": error })
}

fn forecast_to_json(forecast: &FailureForecast) -> Value {
    let transfers = &forecast.transfers;
    json!({
        "voters": forecast.voters,
        "out": forecast.non_voters,
        "cases": forecast.cases.iter().map(case_to_json).collect::<Vec<_>>(),
        "ist": { "window_seconds": transfers.ist_window_secs(), "gcache_bytes": transfers.gcache_bytes, "written": transfers.write_volume },
        "sst": { "seconds": transfers.sst_duration_secs(), "bytes": transfers.data_bytes, "last": transfers.last_sst },
        "longest_absence_seconds": transfers.longest_downtime_secs,
        "restart": forecast.rolling_restart.as_ref().map(|restart| json!({ "order": restart.order, "refused_by": restart.first_refused_drain })),
        "better": forecast.recommendations.iter().map(ToString::to_string).collect::<Vec<_>>(),
    })
}

fn case_to_json(case: &ForecastCase) -> Value {
    json!({
        "failure": case.failure.kind.as_str(),
        "of": case.failure.targets,
        "meanwhile": impact_to_json(&case.during_failure),
        "only_there": case.primary_in_isolated_az,
        "repaired": impact_to_json(&case.after_repair),
        "back": case.rejoins.iter().map(|(name, method)| (name.clone(), rejoin_method_to_json(method))).collect::<Map<_, _>>(),
        "loss": case.commit_loss.map(loss_to_json),
    })
}

fn impact_to_json(impact: &FailureImpact) -> Value {
    match impact {
        FailureImpact::KeepsQuorum => json!({ "is": "goes_on" }),
        FailureImpact::RecoversAutomatically(method) => {
            let method_name = match method {
                AutoRecoveryMethod::ComponentMerge => "merge",
                AutoRecoveryMethod::PcRecovery => "restore",
                AutoRecoveryMethod::Bootstrap => "proof",
            };
            json!({ "is": "returns", "by": method_name, "seconds": method.estimated_secs() })
        }
        FailureImpact::StaysDown(reason) => json!({ "is": "waits", "why": reason.to_string() }),
        FailureImpact::BootstrapsEmpty => json!({ "is": "starts_empty" }),
    }
}

fn rejoin_method_to_json(method: &RejoinMethod) -> Value {
    match method {
        RejoinMethod::Ist => json!({ "is": "ist" }),
        RejoinMethod::Sst => json!({ "is": "sst" }),
        RejoinMethod::Blocked(reason) => json!({ "is": "waits", "why": reason.to_string() }),
    }
}

fn loss_to_json(loss: CommitLossRisk) -> Value {
    let kind = match loss {
        CommitLossRisk::NotSynced => "not_synced",
        CommitLossRisk::NotApplied => "not_applied",
        CommitLossRisk::OnlyCopy => "only_copy",
    };
    json!({ "is": kind, "why": loss.to_string() })
}
