//! Renders a forecast on one screen. Failures of the same kind with the same outcome share a table row.

use protocol::format::{format_approx_duration, format_bytes, format_names, group_by_key};
use protocol::terminal_text::{wrap_after_prefix, wrap_indented};

use crate::forecast::FailureForecast;
use crate::forecast::impact::{FailureImpact, RejoinMethod, ScenarioForecast};
use crate::forecast::rolling_restart::RollingRestartForecast;
use crate::forecast::scenario::FailureKind;
use crate::forecast::transfer_estimates::{SST_BYTES_PER_SEC, StateTransferMeasurements};

/// Maximum height of the forecast page: a 40-row terminal minus the prompt.
const MAX_ROWS: usize = 39;
const SCENARIO_COLUMN_WIDTH: usize = 29;

/// Text content of a forecast, shared by the terminal and HTML output.
#[derive(Debug)]
pub struct ForecastText {
    pub vote_summary: String,
    /// Rows of the scenario table, starting with the header.
    pub rows: Vec<[String; 4]>,
    /// Footnotes of the scenario table, as (marker, text).
    pub notes: Vec<(String, String)>,
    /// Remarks on IST, SST and the BOSH restart order, as (label, text).
    pub transfers: Vec<(&'static str, String)>,
}

impl ForecastText {
    pub const RECOMMENDATIONS_HEADING: &str = "Recommendations, most effective first";
    pub const ESTIMATE_DISCLAIMER: &str = "Times are estimates and exclude VM boot and InnoDB recovery.";

    pub fn from_forecast(forecast: &FailureForecast) -> ForecastText {
        let missing = if forecast.non_voters.is_empty() {
            String::new()
        } else {
            format!(" Not voting: {}.", format_names(&forecast.non_voters))
        };
        let total_votes = forecast.voters.len() + forecast.non_voters.len();
        let (rows, notes) = build_scenario_table(forecast);
        let mut notes: Vec<(String, String)> = (1..).map(|n| format!("[{n}]")).zip(notes).collect();
        if forecast.cases.iter().any(|case| matches!(case.during_failure, FailureImpact::StaysDown(_))) {
            notes.push(("STOPS:".into(), "down until the repair, or until an operator forces a bootstrap.".into()));
        }
        let mut transfers = if total_votes > 1 {
            vec![("IST", ist_window_text(&forecast.transfers)), ("SST", sst_duration_text(&forecast.transfers))]
        } else {
            vec![]
        };
        transfers.extend(
            forecast
                .rolling_restart
                .as_ref()
                .filter(|restart| restart.order.len() > 1)
                .map(|restart| ("BOSH", restart_order_text(restart))),
        );
        ForecastText {
            vote_summary: format!("Votes: {} of {total_votes}.{missing}", forecast.voters.len()),
            rows,
            notes,
            transfers,
        }
    }
}

/// Renders the forecast for a terminal of 80 columns and 40 rows, truncating it if necessary.
pub fn render_forecast_page(cluster: &str, forecast: &FailureForecast) -> String {
    let content = ForecastText::from_forecast(forecast);
    let recommendations = forecast
        .recommendations
        .iter()
        .zip(1..)
        .map(|(recommendation, n)| wrap_after_prefix(&format!("  {n}. "), &recommendation.to_string()));
    let mut parts = vec![
        vec![wrap_indented("", &format!("{cluster}: what a failure would do now. {}", content.vote_summary))],
        content.rows.iter().map(|[a, b, c, d]| format!("{a:SCENARIO_COLUMN_WIDTH$} {b:10}  {c:23} {d}")).collect(),
        content.notes.iter().map(|(mark, note)| wrap_after_prefix(&format!("{mark} "), note)).collect(),
        forecast
            .recommendations
            .first()
            .map(|_| ForecastText::RECOMMENDATIONS_HEADING.to_owned())
            .into_iter()
            .chain(recommendations)
            .collect(),
        content.transfers.iter().map(|(name, text)| wrap_after_prefix(&format!("{name:4} "), text)).collect(),
        vec![ForecastText::ESTIMATE_DISCLAIMER.into()],
    ];
    parts.retain(|lines| !lines.is_empty());
    let text = parts.iter().map(|lines| lines.join("\n")).collect::<Vec<_>>().join("\n\n");
    if text.lines().count() <= MAX_ROWS {
        return text;
    }
    let shown = text.lines().filter(|line| !line.is_empty()).take(MAX_ROWS - 1);
    shown.chain(["Full forecast: galera-ctl forecast --json"]).collect::<Vec<_>>().join("\n")
}

/// Returns the rows of the scenario table and the footnotes that they refer to.
fn build_scenario_table(forecast: &FailureForecast) -> (Vec<[String; 4]>, Vec<String>) {
    let row = |cells: [&str; 4]| cells.map(String::from);
    let mut rows = vec![row(["what fails", "meanwhile", "after the repair", "commits"])];
    let mut notes: Vec<String> = Vec::new();
    let mut add_note = |text: &str, note: String| {
        let at = notes.iter().position(|known| *known == note).unwrap_or(notes.len());
        notes.extend((at == notes.len()).then_some(note));
        format!("{text} [{}]", at + 1)
    };
    for (kind, cases) in forecast.cases_by_kind() {
        let outcome = |c: &ScenarioForecast| {
            (
                outage_impact_label(c),
                after_repair_label(c),
                c.obstacle_after_repair().map(ToString::to_string),
                c.commit_loss,
            )
        };
        for (group, (meanwhile, repaired, obstacle, loss)) in group_by_key(cases.iter(), outcome) {
            let repaired = obstacle.map_or(repaired.clone(), |reason| add_note(&repaired, reason));
            let commits = loss.map_or("safe".into(), |loss| add_note("AT RISK", loss.to_string()));
            rows.push(row([&scenario_label(kind, &group, cases.len()), meanwhile, &repaired, &commits]));
        }
    }
    (rows, notes)
}

/// Labels a group of cases out of `total` of the same kind, naming the affected instances if they fit the column.
fn scenario_label(kind: FailureKind, group: &[&ScenarioForecast], total: usize) -> String {
    let (any, some) = match kind {
        FailureKind::VmPowerLoss => ("one VM", "VM"),
        FailureKind::DiskLoss => ("one disk", "disk"),
        FailureKind::AzPowerLoss => ("one AZ", "AZ"),
        FailureKind::AzPartition => ("the network to one AZ", "the network to AZ"),
        FailureKind::TwoVmPowerLoss => ("two VMs at once", "two VMs"),
        FailureKind::FullPartition => ("the whole network", ""),
        FailureKind::TotalPowerLoss => ("all power", ""),
        FailureKind::TotalPowerAndDiskLoss => ("all power, and one disk", "all power, and disk"),
    };
    let each: Vec<String> = group.iter().map(|case| case.failure.targets.join("+")).collect();
    match format!("{some} {}", each.join(" or ")) {
        _ if group.len() == total => any.into(),
        named if named.chars().count() <= SCENARIO_COLUMN_WIDTH => named,
        _ => format!("{some}: {} of {total}", group.len()),
    }
}

fn outage_impact_label(case: &ScenarioForecast) -> &'static str {
    match case.during_failure {
        FailureImpact::KeepsQuorum if case.primary_in_isolated_az => "IN THAT AZ",
        FailureImpact::KeepsQuorum => "continues",
        FailureImpact::RecoversAutomatically(_) => "recovers",
        FailureImpact::StaysDown(_) | FailureImpact::BootstrapsEmpty => "STOPS",
    }
}

fn after_repair_label(case: &ScenarioForecast) -> String {
    match case.after_repair {
        FailureImpact::RecoversAutomatically(method) => {
            format!("automatic, about {}", format_approx_duration(method.estimated_secs()))
        }
        FailureImpact::StaysDown(_) => "NEEDS AN OPERATOR".into(),
        FailureImpact::BootstrapsEmpty => "STARTS EMPTY".into(),
        FailureImpact::KeepsQuorum if case.obstacle_after_repair().is_some() => "does not join".into(),
        FailureImpact::KeepsQuorum if case.rejoins.is_empty() => "no transfer needed".into(),
        FailureImpact::KeepsQuorum if case.rejoins.iter().any(|(_, method)| *method == RejoinMethod::Sst) => {
            "joins by SST".into()
        }
        FailureImpact::KeepsQuorum => "joins by IST".into(),
    }
}

fn restart_order_text(restart: &RollingRestartForecast) -> String {
    let stops = |member| format!(" The drain of {member} would refuse now: another member is unhealthy.");
    format!(
        "Restart order: {}.{}",
        restart.order.join(", "),
        restart.first_refused_drain.as_ref().map(stops).unwrap_or_default()
    )
}

fn ist_window_text(transfers: &StateTransferMeasurements) -> String {
    const MONTH_SECS: u64 = 30 * 24 * 3600;
    let Some((written, gcache)) = transfers.write_volume.zip(transfers.gcache_bytes) else {
        return "Not measured yet.".into();
    };
    let window = match transfers.ist_window_secs().filter(|seconds| *seconds < MONTH_SECS) {
        Some(seconds) => format!("about {}. After that it needs an SST", format_approx_duration(seconds)),
        None => "a month or more, at this write rate".into(),
    };
    let bytes = if written.bytes >> 20 == 0 { "less than 1 MiB".into() } else { format_bytes(written.bytes) };
    let (gcache, time) = (format_bytes(gcache), format_approx_duration(written.window_secs));
    format!("A member can be down for {window}. The gcache has {gcache}. Clients wrote {bytes} in the last {time}.")
}

fn sst_duration_text(transfers: &StateTransferMeasurements) -> String {
    let Some((seconds, bytes)) = transfers.sst_duration_secs().zip(transfers.data_bytes) else {
        return "Not measured yet.".into();
    };
    if let Some(last) = transfers.last_sst {
        let (took, had) = (format_approx_duration(last.seconds), format_bytes(last.bytes));
        return format!(
            "About {} for {}. The last SST took {took} for {had}.",
            format_approx_duration(seconds),
            format_bytes(bytes)
        );
    }
    format!(
        "About {} for {}, if the SST copies {} per second.",
        format_approx_duration(seconds),
        format_bytes(bytes),
        format_bytes(SST_BYTES_PER_SEC)
    )
}
