//! `GET /page`: diagnosis and forecast for a browser, from the watcher's last look. One document without a script,
//! which loads nothing and can do nothing.

use std::fmt::Display;
use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY};
use axum::response::{Html, IntoResponse, Response};

use super::server::Agent;
use crate::cluster::diagnosis::{Class, ClusterCode, MemberCode, MemberDiagnosis};
use crate::cluster::forecast::{Forecast, NoForecast};
use crate::cluster::observation::MemberView;
use crate::peers::answers::problem;
use crate::timeline::html::escaped;
use crate::words::agent::Answer;
use crate::words::forecast::Told;
use crate::words::page::{Page, Paint, web};

const POLICY: &str = "default-src 'none'; style-src 'unsafe-inline'; form-action 'none'; frame-ancestors 'none'";
const STYLE: &str = ":root { color-scheme: light dark; }
body { margin: 0 auto; max-width: 52rem; padding: 1rem; font: 1rem/1.5 system-ui, sans-serif; overflow-wrap: break-word; }
h1 { margin: 0; padding-left: .7rem; border-left: .5rem solid #b3261e; font-size: 1.4rem; }
h1.healthy { border-color: #2b8a63; }
h1.degraded { border-color: #b86e00; }
h2 { margin: 2rem 0 .5rem; font-size: 1.15rem; }
h3 { font-size: 1rem; }
.lanes { display: grid; grid-template-columns: repeat(auto-fit, minmax(15rem, 1fr)); gap: 1rem; font-size: .85rem; }
.lanes section { min-width: 0; border-top: .3rem solid #b3261e; }
.lanes .well { border-color: #2b8a63; }
.lanes :is(h3, h4, p, dl) { margin: .5rem 0; }
dl { display: grid; grid-template-columns: auto minmax(0, 1fr); gap: 0 .7rem; }
dd { margin: 0; }
.lanes ol { margin: 0; padding-left: .7rem; border-left: 2px solid #8886; list-style: ''; }
time { display: block; margin-top: .4rem; opacity: .75; }
table { width: 100%; border-collapse: collapse; font-size: .85rem; }
th, td { padding: .3rem .5rem .3rem 0; border-bottom: 1px solid #8886; text-align: left; vertical-align: top; }
tbody th { font-weight: normal; }
pre { overflow-x: auto; font-size: .85rem; }";

pub(super) async fn page(State(agent): State<Arc<Agent>>, RawQuery(query): RawQuery) -> Response {
    let Some(watched) = agent.watched() else { return problem(StatusCode::SERVICE_UNAVAILABLE, Answer::NoObservation) };
    let (cluster, from) = (&agent.member.cluster.name, &agent.member.instance);
    let page = Page { cluster, from, at: watched.when, diagnosis: &watched.diagnosis, views: &watched.views };
    let html = html(&page, &watched.forecast, query.as_deref() == Some("live"));
    ([(CONTENT_SECURITY_POLICY, POLICY), (CACHE_CONTROL, "no-store")], Html(html)).into_response()
}

/// It reloads only for who asks for that: a screen reader begins anew each time.
fn html(page: &Page, forecast: &Result<Forecast, NoForecast>, live: bool) -> String {
    let found = page.diagnosis;
    let title = escaped(&format!("{}: {}", page.cluster, found.code));
    let seen = escaped(&web::seen(page));
    let (reload, to, switch) = match live {
        true => (r#"<meta http-equiv="refresh" content="10">"#, "?", web::STILL),
        false => ("", "?live", web::LIVE),
    };
    let class = match found.class {
        Class::Healthy => "healthy",
        Class::Degraded => "degraded",
        Class::DownRecoverable | Class::DownNeedsPerson | Class::Blind => "down",
    };
    let advice = (found.code != ClusterCode::Healthy).then(|| lines(&found.advice.lines().join("\n")));
    let lanes: String = found.members.iter().zip(page.views).map(|(found, view)| lane(found, view)).collect();
    let sections = [
        (web::STATE, labelled(found.class.words(), format!("{} ({})", found.finding, found.confidence))),
        (web::ADVICE, advice.unwrap_or_default()),
        (web::WARNINGS, found.warnings.iter().map(|w| labelled(w.code(), w)).collect()),
        (web::MEMBERS, format!(r#"<div class="lanes">{lanes}</div>"#)),
        (web::FORECAST, forecast.as_ref().map_or_else(|no| tag("p", no), foreseen)),
        (web::WHOLE, lines(&page.text(Paint::Plain))),
    ];
    let sections = sections.iter().filter(|(_, body)| !body.is_empty());
    let sections: String = sections.map(|(heading, body)| format!("<h2>{heading}</h2>\n{body}\n")).collect();
    format!(
        r#"<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">{reload}
<title>{title}</title><style>{STYLE}</style></head>
<body><main><h1 class="{class}">{title}</h1><p>{seen} <a href="{to}">{switch}</a></p>
{sections}</main></body></html>
"#
    )
}

/// Side by side where there is room. The colour says nothing that the words do not.
fn lane(found: &MemberDiagnosis, view: &MemberView) -> String {
    let class = if found.code == MemberCode::MemberOk { "well" } else { "unwell" };
    let facts: String = web::facts(view).iter().map(|(label, text)| tag("dt", label) + &tag("dd", text)).collect();
    let events = view.seen().into_iter().flat_map(|o| &o.past.events).filter_map(web::event);
    let events: String = events.map(|(at, what)| format!("<li>{} {}</li>", tag("time", at), escaped(&what))).collect();
    let events = if events.is_empty() { events } else { format!("{}<ol>{events}</ol>", tag("h4", web::EVENTS)) };
    let (name, state) = (escaped(&found.name), labelled(found.code, found.sentence()));
    format!(r#"<section class="{class}" aria-label="{name}"><h3>{name}</h3>{state}<dl>{facts}</dl>{events}</section>"#)
}

fn foreseen(forecast: &Forecast) -> String {
    let told = Told::of(forecast);
    let th = |scope: &str, text: &String| format!(r#"<th scope="{scope}">{}</th>"#, escaped(text));
    let head: String = told.rows.iter().take(1).flatten().map(|cell| th("col", cell)).collect();
    let row = |[first, rest @ ..]: &[String; 4]| {
        format!("<tr>{}{}</tr>", th("row", first), rest.each_ref().map(|cell| tag("td", cell)).concat())
    };
    let rows: String = told.rows.iter().skip(1).map(row).collect();
    let better: String = forecast.better.iter().map(|what| tag("li", what)).collect();
    [
        tag("p", &told.votes),
        format!("<table><thead><tr>{head}</tr></thead><tbody>{rows}</tbody></table>"),
        told.notes.iter().map(|(mark, note)| labelled(mark, note)).collect(),
        told.transfers.iter().map(|(name, text)| labelled(name, text)).collect(),
        tag("p", Told::TIMES),
        if better.is_empty() { better } else { format!("{}<ol>{better}</ol>", tag("h3", Told::BETTER)) },
    ]
    .concat()
}

fn tag(name: &str, text: impl Display) -> String {
    format!("<{name}>{}</{name}>", escaped(&text.to_string()))
}

fn labelled(label: impl Display, text: impl Display) -> String {
    format!("<p>{} {}</p>", tag("b", label), tag("span", text))
}

/// As on a terminal: commands stay whole. It scrolls, also by keys.
fn lines(text: &str) -> String {
    format!(r#"<pre tabindex="0">{}</pre>"#, text.lines().map(escaped).collect::<Vec<_>>().join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::diagnosis::diagnose;
    use crate::cluster::forecast::forecast;
    use crate::cluster::observation::Sight;
    use crate::cluster::past::Entry;
    use crate::cluster::situation::*;

    #[test]
    fn a_cluster_that_is_down_has_advice_and_what_others_say_is_no_markup() {
        let details = serde_json::json!({ "status": "<img>" });
        let died = Entry { at: "2026-11-21T08:00:00.123Z".into(), event: "mariadbd.died".into(), details };
        let views = [
            seen(down(0, 9).with(|o| o.past.events = vec![died.clone()])),
            silent(1),
            MemberView::of(&member(2), Sight::Unusable("<img>".into())),
        ];
        let (diagnosis, at) = (&diagnose(&cluster(3), &views), std::time::UNIX_EPOCH);
        let page = Page { cluster: "<img>", from: "<img>", at, diagnosis, views: &views };
        let [still, live] = [false, true].map(|live| html(&page, &forecast(&cluster(3), &views), live));
        assert!(still.contains("<h2>What to do</h2>") && still.contains("No forecast"), "{still}");
        assert!(still.contains("&lt;img&gt;") && !still.contains("<img"), "{still}");
        assert!(still.contains("<li><time>2026-11-21 08:00:00</time> mariadbd died: &lt;img&gt;</li>"), "{still}");
        assert_eq!(["<section", "<dt>Position", "<dt>Now"].map(|it| still.matches(it).count()), [3, 1, 1]);
        assert_eq!([still, live].map(|html| html.contains("http-equiv")), [false, true]);
    }
}
