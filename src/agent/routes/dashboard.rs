//! `GET /page`: the web dashboard, rendered from the latest cluster poll with `templates/dashboard.html`.
//!
//! The page needs a password but no client certificate. It is therefore read-only, and shows no secrets and
//! no log lines. It is self-contained, and its Content-Security-Policy allows only its own style sheet and script.

use std::sync::Arc;

use askama::Template;
use axum::extract::{RawQuery, State};
use axum::http::StatusCode;
use axum::http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, X_CONTENT_TYPE_OPTIONS};
use axum::response::{Html, IntoResponse, Response};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use diagnostics::journal_event::JournalEvent;
use diagnostics::status_page::StatusPage;
use diagnostics::status_page::overview::ClusterOverview;
use galera::timestamp::format_duration_ms;
use protocol::backup_status::cluster_status::ClusterBackupStatus;
use protocol::types::observation::PeerStatus;
use sha2::{Digest, Sha256};

use crate::http::responses::error_response;
use crate::snapshot::OBSERVATION_TIMED_OUT;
use crate::state::AgentState;

pub(super) const STYLE: &str = include_str!("../templates/dashboard.css");
pub(super) const SCRIPT: &str = include_str!("../templates/dashboard.js");
const MAX_BACKUPS: usize = 5;
const MAX_EVENTS: usize = 8;

#[derive(Template)]
#[template(path = "dashboard.html")]
struct Dashboard<'a> {
    overview: ClusterOverview,
    observer: &'a str,
    polled_at: String,
    backups: Vec<DashboardBackup<'a>>,
    events: Vec<DashboardEvent<'a>>,
    /// Whether the dashboard refreshes itself. Opt-in, because each reload makes a screen reader start over.
    auto_refresh: bool,
}

struct DashboardBackup<'a> {
    name: &'a str,
    age: String,
    verified: bool,
}

struct DashboardEvent<'a> {
    time: String,
    member: &'a str,
    description: String,
}

impl<'a> Dashboard<'a> {
    fn new(page: &StatusPage<'a>, auto_refresh: bool) -> Dashboard<'a> {
        Dashboard {
            overview: ClusterOverview::new(page),
            observer: page.observer,
            polled_at: format_date_and_time(&humantime::format_rfc3339_seconds(page.observed_at).to_string()),
            backups: list_newest_backups(page.peers),
            events: list_newest_events(page.peers),
            auto_refresh,
        }
    }

    fn healthy_member_count(&self) -> usize {
        self.overview.members.iter().filter(|member| member.healthy).count()
    }

    /// Returns the total number of client connections on all members, or `None` if no member reports a number.
    fn connection_count(&self) -> Option<u64> {
        self.overview.members.iter().filter_map(|member| member.connections).reduce(u64::saturating_add)
    }
}

pub(crate) async fn handle_dashboard(State(agent): State<Arc<AgentState>>, RawQuery(query): RawQuery) -> Response {
    let Some(cluster_poll) = agent.latest_cluster_poll() else {
        return error_response(StatusCode::SERVICE_UNAVAILABLE, OBSERVATION_TIMED_OUT);
    };
    let page = StatusPage {
        cluster: &agent.member_config.cluster,
        observer: &agent.member_config.instance,
        observed_at: cluster_poll.wall_time,
        diagnosis: &cluster_poll.diagnosis,
        peers: &cluster_poll.peers,
    };
    match Dashboard::new(&page, query.as_deref() == Some("live")).render() {
        Ok(html) => html_response(html),
        Err(e) => error_response(StatusCode::INTERNAL_SERVER_ERROR, format!("could not render the dashboard: {e}")),
    }
}

pub(super) fn html_response(html: String) -> Response {
    let policy = content_security_policy();
    let headers =
        [(CONTENT_SECURITY_POLICY, policy.as_str()), (CACHE_CONTROL, "no-store"), (X_CONTENT_TYPE_OPTIONS, "nosniff")];
    (headers, Html(html)).into_response()
}

fn content_security_policy() -> String {
    let [style, script] = [STYLE, SCRIPT].map(|source| STANDARD.encode(Sha256::digest(source)));
    format!(
        "default-src 'none'; style-src 'sha256-{style}'; script-src 'sha256-{script}'; base-uri 'none'; \
         form-action 'none'; frame-ancestors 'none'"
    )
}

/// Lists the newest backups first. Members that share a repository report the same backups.
fn list_newest_backups(peers: &[PeerStatus]) -> Vec<DashboardBackup<'_>> {
    let status = ClusterBackupStatus::from_observations(peers.iter().filter_map(PeerStatus::observation));
    let mut backups: Vec<_> =
        status.into_iter().flat_map(|status| status.members).flat_map(|(_, member)| &member.backups).collect();
    // A backup's name starts with its time. One member can know of a verification before the others do.
    backups.sort_by(|a, b| (&b.name, b.verified).cmp(&(&a.name, a.verified)));
    backups.dedup_by(|a, b| a.name == b.name);
    let newest = backups.into_iter().take(MAX_BACKUPS);
    newest
        .map(|backup| DashboardBackup {
            name: &backup.name,
            age: format_duration_ms(backup.age_secs.max(1).saturating_mul(1000)),
            verified: backup.verified,
        })
        .collect()
}

/// Merges the journal events that the reachable members publish, newest first.
fn list_newest_events(peers: &[PeerStatus]) -> Vec<DashboardEvent<'_>> {
    let mut events = Vec::new();
    for peer in peers {
        let entries =
            peer.observation().into_iter().flat_map(|observation| &observation.monitoring.journal_stats.recent_events);
        events.extend(entries.cloned().filter_map(JournalEvent::from_entry).map(|event| (&peer.member.name, event)));
    }
    events.sort_by_key(|(_, event)| std::cmp::Reverse(event.at));
    let newest = events.into_iter().take(MAX_EVENTS);
    newest
        .map(|(member, event)| DashboardEvent {
            time: format_date_and_time(&event.at.to_rfc3339()),
            member,
            description: event.describe(),
        })
        .collect()
}

/// Shortens an RFC 3339 time to the form `2026-11-21 08:00:00`.
fn format_date_and_time(rfc3339: &str) -> String {
    rfc3339.get(..19).unwrap_or(rfc3339).replace('T', " ")
}

#[cfg(test)]
mod tests {
    use diagnostics::diagnosis::{WarningCode, diagnose};
    use diagnostics::status_page::overview::{NextStep, WarningRow};
    use protocol::fixtures::*;
    use protocol::types::cluster_topology::ClusterTopology;
    use protocol::types::journal_stats::ParsedJournalLine;
    use protocol::types::observation::PollResult;

    use super::*;

    const HOSTILE: &str = "\"><img src=x onerror='alert(1)'>`</code><img>`";

    fn crashed_member(index: u32, times: &[&str], status: &str) -> PeerStatus {
        let crash = |at: &&str| ParsedJournalLine {
            at: format!("2026-11-21T{at}.123Z"),
            event: "mariadbd.crashed".into(),
            details: serde_json::json!({ "status": status }),
        };
        reachable(
            down_member(index, 9)
                .with(|o| o.monitoring.journal_stats.recent_events = times.iter().map(crash).collect()),
        )
    }

    /// Renders the dashboard of a cluster that is down, after `change` has modified it.
    fn render_outage(change: impl FnOnce(&mut Dashboard)) -> String {
        let peers = [
            crashed_member(0, &["08:00:00"], HOSTILE),
            unreachable_peer(1),
            PeerStatus::from_poll_result(&member(2), PollResult::InvalidResponse(HOSTILE.into())),
        ];
        let (diagnosis, observed_at) = (&diagnose(&cluster_of_size(3), &peers), std::time::UNIX_EPOCH);
        let cluster = ClusterTopology { name: HOSTILE.into(), deployment: HOSTILE.into(), ..cluster_of_size(3) };
        let page = StatusPage { cluster: &cluster, observer: HOSTILE, observed_at, diagnosis, peers: &peers };
        let mut dashboard = Dashboard::new(&page, false);
        change(&mut dashboard);
        dashboard.render().unwrap()
    }

    #[test]
    fn hostile_text_is_escaped_everywhere() {
        let html = render_outage(|dashboard| {
            let text = || Some(HOSTILE.to_owned());
            let step = NextStep { text: HOSTILE.into(), command: text() };
            let overview = &mut dashboard.overview;
            (overview.summary, overview.backups) = (HOSTILE.into(), HOSTILE.into());
            (overview.version, overview.since, overview.writer) = (text(), text(), text());
            (overview.automatic_recovery, overview.caution, overview.runbook) = (text(), text(), text());
            (overview.writer_note, overview.release) = (text(), text());
            (overview.next_steps, overview.dry_run) = (vec![step.clone()], Some(step));
            for member in &mut overview.members {
                (member.name, member.address, member.state) = (HOSTILE.into(), HOSTILE.into(), HOSTILE.into());
                (member.az, member.detail) = (text(), text());
            }
            dashboard.backups = vec![DashboardBackup { name: HOSTILE, age: "1 s".into(), verified: true }];
        });
        assert!(html.contains("&#60;img") && !html.contains("<img") && !html.contains("'alert"), "{html}");
    }

    #[test]
    fn outage_shows_verdict_commands_and_runbook() {
        let step = NextStep { text: "Run `bosh cck`".into(), command: Some("monit start mariadb".into()) };
        let html = render_outage(|dashboard| dashboard.overview.next_steps = vec![step]);
        for expected in [
            "<h2>DOWN",
            "<dd>0 of 3</dd>",
            "<p>Run <code>bosh cck</code>:</p>",
            "<code>monit start mariadb</code><button",
            "<a href=\"guide/MembersUnreachable\">",
        ] {
            assert!(html.contains(expected), "{expected} is missing from {html}");
        }
    }

    #[test]
    fn banner_counts_the_warnings() {
        let warning = WarningRow { code: WarningCode::BackupFailing, message: String::new() };
        let banner = |count| {
            let html = render_outage(|dashboard| dashboard.overview.warnings = vec![warning.clone(); count]);
            html.split_once("id=\"verdict\"").unwrap().1.split_once("</section>").unwrap().0.to_owned()
        };
        assert!(banner(3).contains(">3 warnings<") && banner(1).contains(">1 warning<"));
        assert!(!banner(0).contains("#warnings"));
    }

    #[test]
    fn auto_refresh_is_opt_in() {
        let refreshes = |enabled| render_outage(|dashboard| dashboard.auto_refresh = enabled).contains("http-equiv");
        assert_eq!([false, true].map(refreshes), [false, true]);
    }

    #[test]
    fn policy_allows_exactly_the_inline_style_and_script() {
        let (html, policy) = (render_outage(|_| ()), content_security_policy());
        for tag in ["style", "script"] {
            let (_, rest) = html.split_once(&format!("<{tag}>")).unwrap();
            let (source, _) = rest.split_once(&format!("</{tag}>")).unwrap();
            let directive = format!("{tag}-src 'sha256-{}';", STANDARD.encode(Sha256::digest(source)));
            assert!(policy.starts_with("default-src 'none';") && policy.contains(&directive), "{policy}");
        }
    }

    #[test]
    fn events_of_all_members_are_merged_newest_first() {
        let peers = [crashed_member(0, &["08:00:03", "08:00:01"], "a"), crashed_member(1, &["08:00:02"], "b")];
        let events = list_newest_events(&peers);
        assert_eq!(
            events.iter().map(|event| format!("{} {}", event.time, event.member)).collect::<Vec<_>>(),
            ["2026-11-21 08:00:03 mysql/0", "2026-11-21 08:00:02 mysql/1", "2026-11-21 08:00:01 mysql/0"]
        );
    }
}
