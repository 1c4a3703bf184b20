use std::path::Path;

use galera::table_test::check_all_rows;

use super::states::ServerState::*;
use super::*;

/// Builds the timeline of seconds 10 to 100 for one member. Each event is given as (second, name, details).
fn timeline_of(events: &[(u64, &str, Value)], running_since: Option<u64>) -> Timeline {
    let at = |second: u64| Timestamp(second * 1000);
    let line = |(second, event, details): &(u64, &str, Value)| {
        format!("{}\n{{\"torn\n", json!({ "at": at(*second).to_rfc3339(), "event": event, "details": details }))
    };
    let text = events.iter().map(line).collect();
    let journal = MemberJournal { member: "mysql/0".into(), text, running_since: running_since.map(at) };
    Timeline::from_journals(&[journal], at(10), at(100))
}

// Covers: K13
#[test]
fn state_is_unknown_where_the_journal_does_not_confirm_it() {
    let event = |second, name| (second, name, json!({}));
    let view =
        |second, primary, state| (second, "view.changed", json!({ "primary": primary, "state": state, "size": 3 }));
    let synced = || view(5, true, "Synced");
    let rows = [
        (vec![], None, vec![(10, Unknown)], 0, "no journal"),
        (vec![synced()], Some(1), vec![(10, Primary(3))], 0, "quiet since before the range"),
        (
            vec![view(20, true, "Synced")],
            None,
            vec![(10, Unknown), (20, Primary(3)), (21, Unknown)],
            0,
            "no longer runs",
        ),
        (
            vec![synced(), event(150, "mariadbd.stopping")],
            Some(200),
            vec![(10, Primary(3))],
            0,
            "stopped after the range",
        ),
        (vec![synced()], Some(200), vec![(10, Unknown)], 0, "restarted at an unknown time"),
        (
            vec![synced(), view(20, false, "Initialized")],
            Some(1),
            vec![(10, Primary(3)), (20, NonPrimary(3))],
            0,
            "lost quorum",
        ),
        (
            vec![synced(), event(20, "mariadbd.crashed"), event(30, "position.found")],
            None,
            vec![(10, Primary(3)), (20, Down)],
            0,
            "recorded crash",
        ),
        (
            vec![
                synced(),
                event(20, "mariadbd.stopping"),
                view(21, false, "Initialized"),
                event(30, "mariadbd.stopped"),
            ],
            None,
            vec![(10, Primary(3)), (20, Stopping), (30, Down)],
            0,
            "graceful stop",
        ),
        (
            vec![synced(), event(50, "position.found"), event(51, "mariadbd.started"), view(60, true, "Joined")],
            Some(51),
            vec![(10, Unknown), (50, Down), (51, Starting), (60, Joining)],
            1,
            "power loss",
        ),
    ];
    check_all_rows(rows, |(events, running_since, states, unclean_exits, case)| {
        let timeline = timeline_of(&events, running_since);
        let actual: Vec<_> = timeline.lanes[0].intervals.iter().map(|i| (i.from.0 / 1000, i.state)).collect();
        assert_eq!(actual, states, "{case}");
        assert_eq!(timeline.render_events().matches("had ended").count(), unclean_exits, "{case}");
    });
}

#[test]
fn journal_text_cannot_forge_lines_or_markup() {
    let timeline = timeline_of(&[(20, "leave", json!({ "reason": "<script>\n\u{1b}[2J\u{202e}" }))], None);
    let text = timeline.render_events();
    assert!(text.lines().count() == 2 && !text.contains('\u{1b}'), "{text}");
    let html = timeline.render_html("<script>", "<script>", &["<script>".into()]);
    assert!(!html.contains("<script") && !html.contains('\u{202e}'), "{html}");
}

/// In the recorded journals, two members lose power, then all three do, and finally all three servers are killed.
// Covers: H15, K16
#[test]
fn three_outages_match_the_golden_files() {
    let texts = [
        include_str!("fixtures/mysql-0.jsonl"),
        include_str!("fixtures/mysql-1.jsonl"),
        include_str!("fixtures/mysql-2.jsonl"),
    ];
    let at = |time| Timestamp::parse(&format!("2026-12-27T{time}Z")).unwrap();
    let journal = |(index, text): (usize, &str)| MemberJournal {
        member: format!("mysql/{index}"),
        text: text.into(),
        running_since: Some(at("07:46:47")),
    };
    let journals: Vec<_> = texts.into_iter().enumerate().map(journal).collect();
    let timeline = Timeline::from_journals(&journals, at("07:30:00"), at("07:47:00"));
    let html = timeline.render_html(
        "galera",
        "Healthy: all 3 members are Synced in one primary component",
        &["mysql/2: kernel.txt: permission denied".into()],
    );
    for (extension, text) in [("txt", timeline.render_events()), ("html", html)] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../spec/golden/timeline/three-outages")
            .with_extension(extension);
        if std::env::var_os("GOLDEN").is_some() {
            std::fs::write(&path, &text).unwrap();
        }
        assert_eq!(text, std::fs::read_to_string(&path).unwrap(), "run `GOLDEN=write cargo test timeline`");
    }
}
