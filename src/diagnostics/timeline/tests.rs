//! Tests of the timeline, using a recorded outage, synthetic logs and hostile log content.

use super::state_intervals::MariadbdIntervalState;
use super::*;
use crate::diagnosis::{ClusterCode, DiagnosisConfidence, MemberCode};

const RECORDED_OUTAGE_LOG: &str = include_str!("../diagnosis/fixtures/seed_000_error_log.txt");

pub(super) fn error_log_source(member: &str, text: &str) -> LogSource {
    LogSource { member: member.into(), file: format!("{member}.log"), kind: LogSourceKind::ErrorLog, text: text.into() }
}

pub(super) fn journal_source(member: &str, lines: &[&str]) -> LogSource {
    LogSource {
        member: member.into(),
        file: "journal.jsonl".into(),
        kind: LogSourceKind::Journal,
        text: lines.join("\n"),
    }
}

// Covers: K1, K8, K13
#[test]
fn recorded_outage_is_diagnosed_from_its_log() {
    let timeline = Timeline::from_sources(&[error_log_source("node", RECORDED_OUTAGE_LOG)], TimelineContext::default());
    assert_eq!(timeline.lanes, ["node"]);
    let diagnosis = timeline.diagnosis.as_ref().unwrap();
    assert_eq!((diagnosis.code, diagnosis.confidence), (ClusterCode::NoPrimaryReachable, DiagnosisConfidence::Unknown));
    assert!(!timeline.render_text().contains("monit start"), "logs alone must not produce advice");
    assert_eq!(diagnosis.members.len(), 3, "the log mentions two peers: {diagnosis}");
    let own = diagnosis.members.iter().find(|m| m.name == "node").unwrap();
    assert_eq!(own.code, MemberCode::StuckAtStartup);
    assert!(
        diagnosis.finding.to_string().contains("node is connected to all unreachable members, and none has quorum"),
        "{diagnosis}"
    );
    let states: Vec<(MariadbdIntervalState, u32)> =
        timeline.intervals[0].iter().map(|b| (b.state, b.component_size)).collect();
    assert_eq!(
        states,
        [
            (MariadbdIntervalState::RecoveringPosition, 0),
            (MariadbdIntervalState::Starting, 0),
            (MariadbdIntervalState::NonPrimary, 1),
            (MariadbdIntervalState::NonPrimary, 2),
            (MariadbdIntervalState::NonPrimary, 3)
        ]
    );
    assert!(timeline.events.iter().all(|e| e.kind != TimelineEventKind::Crash), "a --wsrep-recover run is not a crash");
    let text = timeline.render_text();
    for fragment in
        ["2017-10-21 (UTC", "21:57:32  node  > mariadbd started as process 1890", "non-primary view 111 of node"]
    {
        assert!(text.contains(fragment), "{fragment}: {text}");
    }
}

// Covers: K13
#[test]
fn two_starts_without_stop_imply_a_crash() {
    let server_run = |clock: &str| {
        format!(
            "2026-11-21 {clock} 0 [Note] Starting MariaDB 10.11.19 as process 7\n2026-11-21 {clock} 0 [Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = 0, memb_num = 3\n"
        )
    };
    let two = format!("{}{}", server_run("10:00:00"), server_run("10:05:00"));
    let crashes = |sources: &[LogSource]| {
        let timeline = Timeline::from_sources(sources, TimelineContext::default());
        let crashes = timeline.events.iter().filter(|e| e.kind == TimelineEventKind::Crash).map(|e| e.at.time_of_day());
        (crashes.collect::<Vec<_>>(), timeline.intervals[0].len())
    };
    assert_eq!(crashes(&[error_log_source("a", &two)]), (vec!["10:00:01".to_owned()], 3));
    let stopped =
        two.replacen("memb_num = 3\n", "memb_num = 3\n2026-11-21 10:04:00 0 [Note] x: Shutdown complete\n", 1);
    assert_eq!(crashes(&[error_log_source("a", &stopped)]).0, Vec::<String>::new());
    let crashed = journal_source(
        "a",
        &[r#"{"at":"2026-11-21T10:03:00.5Z","event":"mariadbd.crashed","details":{"status":"signal: 9 (SIGKILL)"}}"#],
    );
    assert_eq!(
        crashes(&[error_log_source("a", &two), crashed]),
        (vec!["10:03:00".to_owned()], 3),
        "the journal has the exact crash time"
    );
    let both = journal_source(
        "a",
        &[r#"{"at":"2026-11-21T10:00:00.4Z","event":"mariadbd.started","details":{"mode":"join"}}"#],
    );
    assert_eq!(
        crashes(&[error_log_source("a", &server_run("10:00:00")), both]).0,
        Vec::<String>::new(),
        "one start, recorded in both the log and the journal"
    );
}

// Covers: H15
#[test]
fn logs_are_merged_by_time_with_member_names() {
    let zero = "2026-11-21  8:39:15 2 [Note] WSREP: Server mysql/0 connected to cluster at position 08bcfbd2-e587-11f1-a1ed-9ad8e8b03f2e:1 with ID 08bc8243-e587-11f1-a737-b333856f80e8\n2026-11-21  8:39:17 0 [Note] WSREP: view(view_id(PRIM,08bc8243-a737,2) memb {\n\t08bc8243-a737,0\n\t09271dee-9209,0\n} joined {\n})\n2026-11-21  8:39:19 0 [Note] WSREP: Member 1.0 (mysql/2) requested state transfer from '*any*'. Selected 0.0 (mysql/0)(SYNCED) as donor.\n";
    let two = "2026-11-21  8:39:16 0 [Note] WSREP: (09271dee-9209, 'tcp://0.0.0.0:4567') connection established to 08bc8243-a737 tcp://10.77.0.11:4567\n2026-11-21  8:39:16 0 [Note] WSREP: Server mysql/2 connected to cluster at position 08bcfbd2-e587-11f1-a1ed-9ad8e8b03f2e:4 with ID 09271dee-e587-11f1-9209-a26a00134b1e\n2026-11-21  8:39:18 0 [Warning] WSREP: suspecting node: 08bc8243-a737\n2026-11-21  8:39:19 0 [Note] WSREP: Member 1.0 (mysql/2) requested state transfer from '*any*'. Selected 0.0 (mysql/0)(SYNCED) as donor.\n";
    let timeline =
        Timeline::from_sources(&[error_log_source("x", zero), error_log_source("y", two)], TimelineContext::default());
    assert_eq!(timeline.lanes, ["mysql/0", "mysql/2"]);
    let actual: Vec<(usize, &str)> = timeline.events.iter().map(|e| (e.lane, e.text.as_str())).collect();
    assert_eq!(
        actual,
        [
            (0, "is in the cluster at 08bcfbd2-e587-11f1-a1ed-9ad8e8b03f2e:1"),
            (1, "is in the cluster at 08bcfbd2-e587-11f1-a1ed-9ad8e8b03f2e:4"),
            (0, "primary view 2 of mysql/0: mysql/0, mysql/2"),
            (1, "suspects a peer: suspecting node: mysql/0"),
            (
                0,
                "requests a state transfer: Member 1.0 (mysql/2) requested state transfer from '*any*'. Selected 0.0 \
                 (mysql/0)(SYNCED) as donor."
            )
        ],
        "a state transfer logged by both members appears once"
    );
    assert_eq!(timeline.events[4].evidence.len(), 2, "the merged event has the lines of both members");
}

// Covers: K16
#[test]
fn logs_of_all_members_give_one_diagnosis() {
    let member_log = |n: usize, ids: [&str; 3]| {
        let own = ids[n];
        let peers: String = (0..3).filter(|m| *m != n).map(|m| format!("2026-11-21  8:39:16 0 [Note] WSREP: ({own}, 'tcp://0.0.0.0:4567') connection established to {} tcp://10.77.0.1{m}:4567\n", ids[m])).collect();
        let view: String = ids.iter().map(|id| format!("\t{id},0\n")).collect();
        error_log_source(
            &format!("log{n}"),
            &format!(
                "2026-11-21  8:39:15 0 [Note] Starting MariaDB 10.11.19 as process 7\n{peers}2026-11-21  8:39:17 0 [Note] WSREP: view(view_id(PRIM,{},3) memb {{\n{view}}} joined {{\n}})\n2026-11-21  8:39:17 0 [Note] WSREP: New COMPONENT: primary = yes, bootstrap = no, my_idx = {n}, memb_num = 3\n2026-11-21  8:39:17 2 [Note] WSREP: Server mysql/{n} connected to cluster at position 08bcfbd2-e587-11f1-a1ed-9ad8e8b03f2e:4 with ID {own}\n2026-11-21  8:39:18 2 [Note] WSREP: Synchronized with group, ready for connections\n2026-11-21  8:39:18 0 [Note] /usr/sbin/mariadbd: ready for connections.\n",
                ids[0]
            ),
        )
    };
    let ids = ["08bc8243-a737", "09271dee-9209", "0984f5ba-b0dc"];
    let code = |sources: &[LogSource]| {
        let diagnosis = Timeline::from_sources(sources, TimelineContext::default()).diagnosis.unwrap();
        (diagnosis.code, diagnosis.members.len())
    };
    assert_eq!(code(&[member_log(0, ids), member_log(1, ids), member_log(2, ids)]), (ClusterCode::Healthy, 3));
    let mut stopped = member_log(2, ids);
    stopped.text.push_str("2026-11-21  8:40:00 0 [Note] /usr/sbin/mariadbd: Shutdown complete\n");
    assert_eq!(code(&[member_log(0, ids), member_log(1, ids), stopped]), (ClusterCode::Degraded, 3));
}

#[test]
fn events_outside_time_range_are_omitted() {
    let at = |text: &str| Timestamp::parse(text);
    let context = TimelineContext {
        from: at("2017-10-21 21:57:40"),
        to: at("2017-10-21 21:57:45"),
        ..TimelineContext::default()
    };
    let timeline = Timeline::from_sources(&[error_log_source("node", RECORDED_OUTAGE_LOG)], context);
    assert!(timeline.events.iter().all(|e| e.at.time_of_day() == "21:57:40"), "{:?}", timeline.events);
    assert!(Timeline::from_sources(&[], TimelineContext::default()).is_empty());
}

#[test]
fn hostile_log_text_is_escaped() {
    let evil = "</title></script><script>alert(1)</script><img src=x onerror=alert(1)>\" onload='x' &lt; \u{202e}\u{7}";
    let line = |what: &str| format!("2026-11-21 10:00:00 0 [ERROR] {what} {evil}\n");
    let text =
        ["", "WSREP: Member 0.0 (x) requested state transfer", "WSREP: view(view_id(PRIM,<b>,<i>) memb {\n\t<u>,0\n"]
            .map(line)
            .concat();
    let journal =
        format!(r#"{{"at":"2026-11-21T10:00:01Z","event":"<script>","details":{{"x":{}}}}}"#, serde_json::json!(evil));
    let context = TimelineContext { notes: vec![evil.into()], ..TimelineContext::default() };
    let timeline = Timeline::from_sources(
        &[error_log_source(&format!("m{evil}"), &text), journal_source(evil, &[&journal, "{torn", "[]"])],
        context,
    );
    assert!(!timeline.is_empty());
    let page = timeline.render_html();
    assert_eq!(page.matches("<script").count(), 1, "only the page's own script may appear");
    for tag in ["<img", "<b>", "<i>,", "<u>", "onload='", "\u{202e}", "\u{7}"] {
        assert!(!page.contains(tag), "{tag:?}");
    }
    assert!(
        !page.contains("http://") && !page.contains("https://") && !page.contains("url(h"),
        "the page must not load external resources"
    );
    assert!(!timeline.render_text().contains('\u{7}'));
}

// Covers: K16
#[test]
fn html_has_lanes_intervals_markers_and_rows() {
    let page = Timeline::from_sources(&[error_log_source("node", RECORDED_OUTAGE_LOG)], TimelineContext::default())
        .render_html();
    for part in [
        "<svg viewBox",
        "class=\"band nonprimary\"",
        "class=\"marker start\"",
        "<h2>Final state: NoPrimaryReachable</h2>",
        "Cluster accepts writes",
        "<details><summary>",
        "node.log:5",
    ] {
        assert!(page.contains(part), "{part}");
    }
    let rows = page.matches("<tr id=\"e").count();
    for target in page.split("href=\"#e").skip(1).filter_map(|rest| rest.split('"').next()) {
        assert!(target.parse::<usize>().unwrap() < rows, "each marker links to an existing row");
    }
}
