//! `GET /page`: the diagnosis and forecast from the latest cluster poll, as an HTML page. The page is read-only and
//! self-contained: it has no scripts and loads no other resources.

use std::fmt::Display;
use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY};
use axum::response::{Html, IntoResponse, Response};
use diagnostics::diagnosis::{ClusterCode, HealthClass, MemberCode, MemberDiagnosis};
use diagnostics::forecast::render::ForecastText;
use diagnostics::forecast::{FailureForecast, ForecastUnavailable};
use diagnostics::status_page::{ColorMode, StatusPage, labels};
use diagnostics::timeline::html::escape_html;
use host::agent_api::auth_and_responses::error_response;
use protocol::types::observation::PeerStatus;

use super::server::{AgentState, OBSERVATION_TIMED_OUT};

const CSP_HEADER_VALUE: &str =
    "default-src 'none'; style-src 'unsafe-inline'; form-action 'none'; frame-ancestors 'none'";
const STYLE: &str = ":root { color-scheme: light dark; }
body { margin: 0 auto; max-width: 52rem; padding: 1rem; font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: break-word; }
h1 { margin: 0; padding-left: .7rem; border-left: .5rem solid #b3261e; font-size: 1.4rem; }
h1.healthy { border-color: #2b8a63; }
h1.degraded { border-color: #b86e00; }
h2 { margin: 2rem 0 .5rem; font-size: 1.15rem; }
h3 { font-size: 1rem; }
.lanes { display: grid; grid-template-columns: repeat(auto-fit, minmax(15rem, 1fr)); gap: 1rem; font-size: .85rem; }
.lanes section { min-width: 0; border-top: .3rem solid #b3261e; }
.lanes .member-ok { border-color: #2b8a63; }
.lanes :is(h3, h4, p, dl) { margin: .5rem 0; }
dl { display: grid; grid-template-columns: auto minmax(0, 1fr); gap: 0 .7rem; }
dd { margin: 0; }
.lanes ol { margin: 0; padding-left: .7rem; border-left: 2px solid #8886; list-style: ''; }
time { display: block; margin-top: .4rem; opacity: .75; }
table { width: 100%; border-collapse: collapse; font-size: .85rem; }
th, td { padding: .3rem .5rem .3rem 0; border-bottom: 1px solid #8886; text-align: left; vertical-align: top; }
tbody th { font-weight: normal; }
pre { overflow-x: auto; font-size: .85rem; }";

pub(super) async fn handle_status_page(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let Some(cluster_poll) = agent.latest_cluster_poll() else {
        return error_response(StatusCode::SERVICE_UNAVAILABLE, OBSERVATION_TIMED_OUT);
    };
    let (cluster, observer) = (&agent.member_config.cluster.name, &agent.member_config.instance);
    let page = StatusPage {
        cluster,
        observer,
        observed_at: cluster_poll.wall_time,
        diagnosis: &cluster_poll.diagnosis,
        peers: &cluster_poll.peers,
    };
    let html = render_html(&page, &cluster_poll.forecast, query.as_deref() == Some("live"));
    ([(CONTENT_SECURITY_POLICY, CSP_HEADER_VALUE), (CACHE_CONTROL, "no-store")], Html(html)).into_response()
}

/// Renders the status page. Auto-refresh (`live`) is opt-in, because each reload makes a screen reader start over.
fn render_html(page: &StatusPage, forecast: &Result<FailureForecast, ForecastUnavailable>, live: bool) -> String {
    let diagnosis = page.diagnosis;
    let title = escape_html(&format!("{}: {}", page.cluster, diagnosis.code));
    let poll_summary = escape_html(&labels::poll_origin_and_time_caption(page));
    let (reload, to, switch) = match live {
        true => (r#"<meta http-equiv="refresh" content="10">"#, "?", labels::STOP_RELOAD_LABEL),
        false => ("", "?live", labels::START_RELOAD_LABEL),
    };
    let class = match diagnosis.class {
        HealthClass::Healthy => "healthy",
        HealthClass::Degraded => "degraded",
        HealthClass::DownRecoverable | HealthClass::DownNeedsOperator | HealthClass::Unreachable => "down",
    };
    let advice = (diagnosis.code != ClusterCode::Healthy)
        .then(|| preformatted_block(&diagnosis.advice.render_lines().join("\n")));
    let columns: String = diagnosis
        .members
        .iter()
        .zip(page.peers)
        .map(|(diagnosis, peer)| render_member_column(diagnosis, peer))
        .collect();
    let sections = [
        (
            labels::STATE_HEADING,
            labeled_paragraph(diagnosis.class.label(), format!("{} ({})", diagnosis.finding, diagnosis.confidence)),
        ),
        (labels::ADVICE_HEADING, advice.unwrap_or_default()),
        (labels::WARNINGS_HEADING, diagnosis.warnings.iter().map(|w| labeled_paragraph(w.code(), w)).collect()),
        (labels::MEMBERS_HEADING, format!(r#"<div class="lanes">{columns}</div>"#)),
        (
            labels::FORECAST_HEADING,
            forecast.as_ref().map_or_else(|unavailable| html_element("p", unavailable), render_forecast),
        ),
        (labels::FULL_DIAGNOSIS_HEADING, preformatted_block(&page.render(ColorMode::Plain))),
    ];
    let sections = sections.iter().filter(|(_, body)| !body.is_empty());
    let sections: String = sections.map(|(heading, body)| format!("<h2>{heading}</h2>\n{body}\n")).collect();
    format!(
        r#"<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">{reload}
<title>{title}</title><style>{STYLE}</style></head>
<body><main><h1 class="{class}">{title}</h1><p>{poll_summary} <a href="{to}">{switch}</a></p>
{sections}</main></body></html>
"#
    )
}

/// Renders one member's column. The border color only repeats what the text says, for accessibility.
fn render_member_column(diagnosis: &MemberDiagnosis, peer: &PeerStatus) -> String {
    let class = if diagnosis.code == MemberCode::MemberOk { "member-ok" } else { "member-problem" };
    let facts: String = labels::member_detail_rows(peer)
        .iter()
        .map(|(label, text)| html_element("dt", label) + &html_element("dd", text))
        .collect();
    let events = peer
        .observation()
        .into_iter()
        .flat_map(|o| &o.journal_stats.recent_events)
        .filter_map(labels::journal_event_row);
    let events: String =
        events.map(|(at, item)| format!("<li>{} {}</li>", html_element("time", at), escape_html(&item))).collect();
    let events = if events.is_empty() {
        events
    } else {
        format!("{}<ol>{events}</ol>", html_element("h4", labels::EVENTS_HEADING))
    };
    let (name, state) = (escape_html(&diagnosis.name), labeled_paragraph(diagnosis.code, diagnosis.message()));
    format!(r#"<section class="{class}" aria-label="{name}"><h3>{name}</h3>{state}<dl>{facts}</dl>{events}</section>"#)
}

fn render_forecast(forecast: &FailureForecast) -> String {
    let table = ForecastText::from_forecast(forecast);
    let th = |scope: &str, text: &String| format!(r#"<th scope="{scope}">{}</th>"#, escape_html(text));
    let head: String = table.rows.iter().take(1).flatten().map(|cell| th("col", cell)).collect();
    let row = |[first, rest @ ..]: &[String; 4]| {
        format!("<tr>{}{}</tr>", th("row", first), rest.each_ref().map(|cell| html_element("td", cell)).concat())
    };
    let rows: String = table.rows.iter().skip(1).map(row).collect();
    let recommendations: String = forecast.recommendations.iter().map(|item| html_element("li", item)).collect();
    [
        html_element("p", &table.vote_summary),
        format!("<table><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>"),
        table.notes.iter().map(|(mark, note)| labeled_paragraph(mark, note)).collect(),
        table.transfers.iter().map(|(name, text)| labeled_paragraph(name, text)).collect(),
        html_element("p", ForecastText::ESTIMATE_DISCLAIMER),
        if recommendations.is_empty() {
            recommendations
        } else {
            format!("{}<ol>{recommendations}</ol>", html_element("h3", ForecastText::RECOMMENDATIONS_HEADING))
        },
    ]
    .concat()
}

fn html_element(name: &str, text: impl Display) -> String {
    format!("<{name}>{}</{name}>", escape_html(&text.to_string()))
}

fn labeled_paragraph(label: impl Display, text: impl Display) -> String {
    format!("<p>{} {}</p>", html_element("b", label), html_element("span", text))
}

/// Renders terminal-style text without wrapping, so that commands stay intact. `tabindex` enables keyboard scrolling.
fn preformatted_block(text: &str) -> String {
    format!(r#"<pre tabindex="0">{}</pre>"#, text.lines().map(escape_html).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use diagnostics::diagnosis::diagnose;
    use diagnostics::forecast::forecast_failures;
    use protocol::fixtures::*;
    use protocol::types::journal_stats::ParsedJournalLine;
    use protocol::types::observation::PollResult;

    use super::*;

    #[test]
    fn down_cluster_page_has_advice_and_escapes_peer_text() {
        let details = serde_json::json!({ "status": "<img>" });
        let crash =
            ParsedJournalLine { at: "2026-11-21T08:00:00.123Z".into(), event: "mariadbd.crashed".into(), details };
        let peers = [
            reachable(down_member(0, 9).with(|o| o.journal_stats.recent_events = vec![crash.clone()])),
            unreachable_peer(1),
            PeerStatus::from_poll_result(&member(2), PollResult::InvalidResponse("<img>".into())),
        ];
        let (diagnosis, observed_at) = (&diagnose(&cluster_of_size(3), &peers), std::time::UNIX_EPOCH);
        let page = StatusPage { cluster: "<img>", observer: "<img>", observed_at, diagnosis, peers: &peers };
        let [static_page, live] =
            [false, true].map(|live| render_html(&page, &forecast_failures(&cluster_of_size(3), &peers), live));
        assert!(static_page.contains("<h2>What to do</h2>") && static_page.contains("No forecast"), "{static_page}");
        assert!(static_page.contains("&lt;img&gt;") && !static_page.contains("<img"), "{static_page}");
        assert!(
            static_page.contains("<li><time>2026-11-21 08:00:00</time> mariadbd crashed: &lt;img&gt;</li>"),
            "{static_page}"
        );
        assert_eq!(
            ["<section", "<dt>Position", "<dt>Now"].map(|fragment| static_page.matches(fragment).count()),
            [3, 1, 1]
        );
        assert_eq!([static_page, live].map(|html| html.contains("http-equiv")), [false, true]);
    }
}
