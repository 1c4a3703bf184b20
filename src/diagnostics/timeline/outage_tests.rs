//! Tests of member states, write availability and the outage summary.
//!
//! Regenerate the golden file with `GOLDEN=write cargo test timeline`.

use galera::table_test::check_all_rows;

use super::state_intervals::MariadbdIntervalState as State;
use super::tests::{error_log_source, journal_source};
use super::write_availability::WriteAvailability;
use super::*;
use crate::diagnosis::ClusterCode;

/// Excerpts from the error logs and journals of a real cluster. After its first deploy:
///
/// 1. mysql/1 and mysql/2 had no power from 07:45:05 to 07:45:41.
/// 2. All members had no power from 07:45:58 to about 07:46:13.
/// 3. All servers were killed at 07:46:35 and lost their saved views.
const RECORDED_LOGS: [(&str, &str, &str); 3] = [
    ("mysql/0", include_str!("fixtures/mysql-0.err.txt"), include_str!("fixtures/mysql-0.jsonl")),
    ("mysql/1", include_str!("fixtures/mysql-1.err.txt"), include_str!("fixtures/mysql-1.jsonl")),
    ("mysql/2", include_str!("fixtures/mysql-2.err.txt"), include_str!("fixtures/mysql-2.jsonl")),
];

fn recorded_timeline(context: TimelineContext) -> Timeline {
    let sources =
        RECORDED_LOGS.map(|(name, log, journal)| [error_log_source(name, log), journal_source(name, &[journal])]);
    Timeline::from_sources(sources.as_flattened(), context)
}

fn at(clock: &str) -> Timestamp {
    Timestamp::parse(&format!("2026-12-27 {clock}")).unwrap()
}

/// Builds an error log from a script such as `10:00:00 start, 10:00:02 primary 3`.
fn scripted_log(member: &str, script: &str) -> LogSource {
    let line = |step: &str| {
        let (clock, event) = step.split_once(' ').unwrap();
        let component = |primary, size| format!("WSREP: New COMPONENT: primary = {primary}, memb_num = {size}");
        let message = match event.split_once(' ').unwrap_or((event, "")) {
            ("start", _) => "Starting MariaDB 10.11.19 as process 7".to_owned(),
            ("primary", size) => component("yes", size),
            ("non-primary", size) => component("no", size),
            ("open", _) => "mariadbd: ready for connections.".to_owned(),
            ("synced", _) => "WSREP: Synchronized with group, ready for connections".to_owned(),
            ("stopping", _) => "mariadbd (initiated by: unknown): Normal shutdown".to_owned(),
            ("stopped", _) => "mariadbd: Shutdown complete".to_owned(),
            ("alive", _) => "WSREP: Flow-control interval: [28, 28]".to_owned(),
            other => panic!("{other:?}"),
        };
        format!("2026-12-27 {clock} 0 [Note] {message}\n")
    };
    error_log_source(member, &script.split(", ").map(line).collect::<String>())
}

fn scripted_timeline(scripts: &[&str]) -> Timeline {
    let sources: Vec<LogSource> = ["a", "b", "c"].iter().zip(scripts).map(|(name, s)| scripted_log(name, s)).collect();
    Timeline::from_sources(&sources, TimelineContext::default())
}

fn journal_line(clock: &str, event: &str, details: &str) -> String {
    format!(r#"{{"at":"2026-12-27T{clock}Z","event":"{event}","details":{details}}}"#)
}

fn states_at(timeline: &Timeline, clock: &str) -> (WriteAvailability, Vec<State>) {
    let state = |lane: &Vec<StateInterval>| lane.iter().find(|i| i.to > at(clock)).unwrap().state;
    (timeline.writes.iter().find(|i| i.to > at(clock)).unwrap().state, timeline.intervals.iter().map(state).collect())
}

#[test]
fn members_without_power_are_not_drawn_as_primary() {
    let timeline = recorded_timeline(TimelineContext::default());
    let rows = [
        ("07:44:38", WriteAvailability::Accepted, [State::Primary, State::Joining, State::Primary]),
        ("07:45:30", WriteAvailability::Refused, [State::NonPrimary, State::Unknown, State::Unknown]),
        ("07:45:45", WriteAvailability::Accepted, [State::Primary; 3]),
        ("07:46:05", WriteAvailability::Unknown, [State::Unknown; 3]),
        ("07:46:40", WriteAvailability::Refused, [State::Crashed; 3]),
    ];
    check_all_rows(rows, |(clock, writes, members)| {
        assert_eq!(states_at(&timeline, clock), (writes, members.to_vec()), "{clock}");
    });
}

#[test]
fn recorded_outages_are_summarized() {
    let text = recorded_timeline(TimelineContext::default()).render_brief_text();
    let path = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../../spec/golden/timeline/three-outages.txt");
    if std::env::var_os("GOLDEN").is_some() {
        std::fs::write(&path, &text).unwrap();
    }
    assert_eq!(text, std::fs::read_to_string(path).unwrap());
}

#[test]
fn lines_before_the_time_range_determine_the_first_state() {
    let range = TimelineContext { from: Some(at("07:45:00")), to: Some(at("07:45:44")), ..TimelineContext::default() };
    let timeline = recorded_timeline(range);
    assert_eq!(timeline.headline(), "Clients could not write for 33 s.");
    assert_eq!((timeline.writes[0].from, timeline.writes[0].state), (at("07:45:00"), WriteAvailability::Accepted));
}

#[test]
fn summary_claims_only_what_the_logs_show() {
    let quiet = "10:00:00 primary 3";
    let rows: [(&[&str], &str, &str); 7] = [
        (&[quiet, quiet, quiet], "The logs show no outage.", ""),
        (
            &["10:00:00 start"],
            "Clients could not write for at least 1 s. The logs end before writes resume.",
            "do not show why a",
        ),
        // b and c may have kept quorum.
        (
            &["10:00:00 primary 3, 11:00:00 non-primary 1, 11:05:00 alive", quiet, quiet],
            "One possible outage cannot be confirmed, because logs are missing. The logs end before writes resume.",
            "a lost quorum at 11:00:00. No log shows the state of b, c at that time.",
        ),
        (
            &["10:00:00 primary 3, 11:00:00 non-primary 1, 11:05:00 primary 3, 11:05:00 synced"],
            "One possible outage cannot be confirmed, because logs are missing.",
            "The logs of the other members are missing.",
        ),
        // b and c were frozen, and logged the loss of quorum only when they resumed.
        (
            &[
                "10:00:00 primary 3, 11:00:00 non-primary 1, 11:05:01 primary 3, 11:05:01 synced",
                "10:00:00 primary 3, 11:05:00 non-primary 2, 11:05:01 primary 3, 11:05:01 synced",
                "10:00:00 primary 3, 11:05:00 non-primary 2, 11:05:01 primary 3, 11:05:01 synced",
            ],
            "Clients could not write for 5 min 1 s.",
            "b, c logged no view change between 10:00:01 and 11:05:00",
        ),
        // The non-primary component of a stopping server is not a loss of quorum.
        (
            &["10:00:00 primary 1, 11:00:00 stopping, 11:00:01 non-primary 1, 11:00:02 stopped, 11:01:00 start, \
               11:01:01 primary 1, 11:01:02 synced, 11:01:03 open"],
            "Clients could not write for 1 min 3 s.",
            "a shut down at 11:00:00.",
        ),
        (
            &["10:00:00 primary 1, 12:00:00 start, 12:00:05 primary 1, 12:00:05 open, 12:00:05 synced"],
            "Clients could not write for at least 5 s.",
            "a ended without a shutdown between 10:00:01 and 12:00:00",
        ),
    ];
    check_all_rows(rows, |(scripts, headline, cause)| {
        let timeline = scripted_timeline(scripts);
        let causes: Vec<String> = timeline.outages.iter().flat_map(|outage| outage.causes.clone()).collect();
        assert_eq!(timeline.headline(), headline, "{scripts:?}");
        assert!(causes.join(" ").contains(cause), "{causes:?}");
    });
}

#[test]
fn rotated_logs_are_diagnosed_without_their_start() {
    let stopped =
        "10:00:00 start, 10:00:02 primary 3, 10:00:05 open, 10:00:05 synced, 11:00:00 stopping, 11:00:02 stopped";
    let survivor = "10:00:02 primary 3, 10:00:04 synced, 11:00:01 primary 2";
    let rows = [
        ([stopped, survivor, survivor], ClusterCode::Degraded),
        ([stopped, stopped, stopped], ClusterCode::AllDown),
        // The log of a ends before the view change, so a is not primary any more.
        (["10:00:02 primary 3", survivor, survivor], ClusterCode::Degraded),
    ];
    check_all_rows(rows, |(scripts, code)| {
        let diagnosis = scripted_timeline(&scripts).diagnosis.unwrap();
        assert_eq!(diagnosis.code, code, "{diagnosis}");
    });
    let finding = scripted_timeline(&[stopped; 3]).diagnosis.unwrap().finding;
    assert_eq!(finding.to_string(), "all 3 members are down: all were stopped cleanly");
}

#[test]
fn one_stopped_member_is_not_taken_for_the_whole_cluster() {
    let diagnosis = scripted_timeline(&["10:00:00 primary 3, 11:00:00 stopped"]).diagnosis.unwrap();
    assert_eq!((diagnosis.code, diagnosis.members.len()), (ClusterCode::NoPrimaryReachable, 3));
}

#[test]
fn text_file_without_log_lines_gets_no_lane() {
    let sources = [scripted_log("a", "10:00:00 primary 1"), error_log_source("sql", "wsrep_ready = ON")];
    assert_eq!(Timeline::from_sources(&sources, TimelineContext::default()).lanes, ["a"]);
}

#[test]
fn rotated_files_of_one_member_share_a_lane() {
    let mut old = scripted_log("dir", "10:00:00 start, 10:00:02 primary 1, 10:00:05 open, 10:00:05 synced");
    old.file.push_str(".1");
    old.text +=
        "2026-12-27 10:00:05 2 [Note] WSREP: Server db0 connected to cluster at position x with ID 08bc8243-e587\n";
    let timeline = Timeline::from_sources(&[scripted_log("dir", "12:00:00 alive"), old], TimelineContext::default());
    assert_eq!(timeline.lanes, ["db0"]);
    assert_eq!(states_at(&timeline, "11:00:00"), (WriteAvailability::Accepted, vec![State::Primary]));
}

#[test]
fn quiet_server_is_drawn_until_now_only_if_its_agent_sees_it() {
    let view = journal_line("08:00:00.5", "view.changed", r#"{"primary":true,"size":1,"state":"Synced"}"#);
    let rows = [
        (LiveServerState::Serving { component_size: 1 }, WriteAvailability::Accepted, State::Primary),
        (LiveServerState::NotServing, WriteAvailability::Unknown, State::NoLog),
        (LiveServerState::NotRunning, WriteAvailability::Unknown, State::Unknown),
    ];
    check_all_rows(rows, |(state, writes, expected)| {
        let live = vec![LiveServerStatus { member: "a".into(), at: at("12:00:00"), state }];
        let context = TimelineContext { from: Some(at("10:00:00")), live, ..TimelineContext::default() };
        let timeline = Timeline::from_sources(&[journal_source("a", &[&view])], context);
        assert_eq!(states_at(&timeline, "11:00:00"), (writes, vec![expected]), "{state:?}");
    });
}

#[test]
fn diagnosed_write_stall_is_an_outage() {
    let journal = [
        journal_line(
            "10:10:00",
            "diagnosis.changed",
            r#"{"code":"PrimaryWritesStalled","message":"a waits for a lock"}"#,
        ),
        journal_line("10:10:40", "session.killed", r#"{"session":7}"#),
        journal_line("10:11:00", "diagnosis.changed", r#"{"code":"Healthy"}"#),
    ];
    let sources = [scripted_log("a", "10:00:00 primary 1"), journal_source("a", &[&journal.join("\n")])];
    let timeline = Timeline::from_sources(&sources, TimelineContext::default());
    let [outage] = timeline.outages.as_slice() else { panic!("{:?}", timeline.outages) };
    assert_eq!((outage.start, outage.end), (at("10:10:00"), Some(at("10:11:00"))));
    assert!(outage.causes[0].contains("PrimaryWritesStalled: a waits for a lock"), "{outage:?}");
    assert_eq!(outage.ended_by.as_deref(), Some("The agent on a killed an idle session at 10:10:40."));
}

#[test]
fn journald_prefixes_and_utc_offsets_are_read() {
    let rows = [
        "Dec 27 10:00:00 db1 mariadbd[100]: 2026-12-27 10:00:00 0 [Note] mariadbd: Shutdown complete",
        "2026-12-27T12:00:00.000000+02:00 0 [Note] mariadbd: Shutdown complete",
        "\0\0\x002026-12-27 10:00:00 0 [Note] mariadbd: Shutdown complete",
    ];
    check_all_rows(rows, |line| {
        let timeline = Timeline::from_sources(&[error_log_source("a", line)], TimelineContext::default());
        assert_eq!(timeline.events.iter().map(|event| event.at).collect::<Vec<_>>(), [at("10:00:00")], "{line}");
    });
}
