//! A forecast for programs, as `docs/forecast.md` describes it.

use serde_json::{Map, Value, json};

use crate::cluster::forecast::{Back, Case, Course, Forecast, Loss, NoForecast, Way};

/// The document.
pub fn document(cluster: &str, of: &Result<Forecast, NoForecast>) -> Value {
    let (forecast, why_not) = (of.as_ref().ok().map(forecast), of.as_ref().err().map(ToString::to_string));
    json!({ "schema": 1, "cluster": cluster, "forecast": forecast, "why_not": why_not })
}

fn forecast(of: &Forecast) -> Value {
    let by = &of.transfers;
    json!({
        "voters": of.voters,
        "out": of.out,
        "cases": of.cases.iter().map(case).collect::<Vec<_>>(),
        "ist": { "window_seconds": by.ist_seconds(), "gcache_bytes": by.gcache_bytes, "written": by.written },
        "sst": { "seconds": by.sst_seconds(), "bytes": by.data_bytes, "last": by.last_sst },
        "longest_absence_seconds": by.longest_absence,
        "restart": of.restart.as_ref().map(|it| json!({ "order": it.order, "refused_by": it.refused_by })),
        "better": of.better.iter().map(ToString::to_string).collect::<Vec<_>>(),
    })
}

fn case(of: &Case) -> Value {
    json!({
        "failure": of.failure.kind.word(),
        "of": of.failure.of,
        "meanwhile": course(&of.meanwhile),
        "only_there": of.behind_the_cut,
        "repaired": course(&of.repaired),
        "back": of.back.iter().map(|(name, how)| (name.clone(), back(how))).collect::<Map<_, _>>(),
        "loss": of.loss.map(loss),
    })
}

fn course(of: &Course) -> Value {
    match of {
        Course::GoesOn => json!({ "is": "goes_on" }),
        Course::Returns(way) => {
            let by = match way {
                Way::Merge => "merge",
                Way::Restore => "restore",
                Way::Proof => "proof",
            };
            json!({ "is": "returns", "by": by, "seconds": way.seconds() })
        }
        Course::Waits(why) => json!({ "is": "waits", "why": why.to_string() }),
        Course::BeginsEmpty => json!({ "is": "starts_empty" }),
    }
}

fn back(of: &Back) -> Value {
    match of {
        Back::Ist => json!({ "is": "ist" }),
        Back::Sst => json!({ "is": "sst" }),
        Back::Waits(why) => json!({ "is": "waits", "why": why.to_string() }),
    }
}

fn loss(of: Loss) -> Value {
    let is = match of {
        Loss::NotSynced => "not_synced",
        Loss::NotApplied => "not_applied",
        Loss::OnlyCopy => "only_copy",
    };
    json!({ "is": is, "why": of.to_string() })
}
