//! Tests of the status page's text, and of the JSON document against its schema.

use std::sync::Arc;

use galera::table_test::check_all_rows;
use galera::wsrep::{WsrepClusterStatus, WsrepLocalState, WsrepStatus};
use protocol::arbitrary;
use protocol::fixtures::*;
use protocol::types::cluster_topology::ClusterTopology;
use protocol::types::observation::{Observation, PollResult, PortProbe, SqlProbe};
use serde_json::Value;

use super::json::DiagnoseJsonDocument;
use std::time::Duration;

use super::*;
use crate::diagnosis::second_poll::confirm_diagnosis;
use crate::diagnosis::{WarningCode, diagnose};

const SCHEMA: &str = include_str!("../../../docs/diagnose.schema.json");

const HEADINGS: [&str; 5] = ["What to do", "Automatic  ", "First  ", "Caution  ", "Who has the newest data"];

fn primary_of_three(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1, 2])
}

fn primary_of_two(n: u32) -> Observation {
    primary_member(n, 9, &[0, 1]).with_peer_probes(&[2], PortProbe::NoResponse)
}

fn scenarios() -> Vec<(&'static str, Vec<PeerStatus>)> {
    let busy = |w: &mut WsrepStatus| (w.flow_control_active, w.flow_control_requested) = (true, true);
    vec![
        (
            "healthy",
            vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), reachable(primary_of_three(2))],
        ),
        ("one lost", vec![reachable(primary_of_two(0)), reachable(primary_of_two(1)), unreachable_peer(2)]),
        (
            "one relayed",
            vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), relayed_peer(primary_of_three(2), 1)],
        ),
        ("all crashed", vec![reachable(down_member(0, 7)), reachable(down_member(1, 9)), reachable(down_member(2, 9))]),
        (
            "two writers",
            vec![
                reachable(primary_member(0, 9, &[0])),
                reachable(primary_member(1, 9, &[1])),
                reachable(down_member(2, 9)),
            ],
        ),
        (
            "two state UUIDs",
            vec![
                reachable(down_member(0, 7)),
                reachable(down_member(1, 9).with_state_uuid(5)),
                reachable(empty_member(2)),
            ],
        ),
        ("none reachable", vec![unreachable_peer(0), unreachable_peer(1), refusing_peer(2)]),
        (
            "stuck at startup",
            vec![
                reachable(member_waiting_for_primary(0, 9, 3)),
                reachable(member_waiting_for_primary(1, 9, 3)),
                reachable(member_waiting_for_primary(2, 9, 3)),
            ],
        ),
        (
            "stalled",
            vec![
                reachable(primary_of_three(0).with_wsrep(busy)),
                reachable(primary_of_three(1)),
                reachable(primary_of_three(2)),
            ],
        ),
        ("large numbers", {
            let large = |n| primary_of_three(n).with_wsrep_state(WsrepClusterStatus::Primary, WsrepLocalState::Donor);
            let at = |observation: Observation| observation.with_wsrep(|w| w.last_committed = Some(123_456_789_012));
            vec![
                reachable(at(large(0))),
                reachable(down_member(1, 123_456_789_012)),
                reachable(at(primary_of_three(2))),
            ]
        }),
        (
            "unknown positions",
            vec![
                reachable(down_member(0, 7).with_upper_bound_only()),
                reachable(down_member(1, 9)),
                unreachable_peer(2),
            ],
        ),
    ]
}

fn render_page(peers: &[PeerStatus], color: ColorMode) -> String {
    let cluster: ClusterTopology = cluster_of_size(u32::try_from(peers.len()).unwrap());
    let diagnosis = diagnose(&cluster, peers);
    let observed_at = SystemTime::UNIX_EPOCH + Duration::from_secs(1_700_000_000);
    StatusPage { cluster: &cluster, observer: "mysql/0", observed_at, diagnosis: &diagnosis, peers }.render(color)
}

// Covers: K16
#[test]
fn page_has_all_sections_and_fits_80_columns() {
    for (name, peers) in scenarios() {
        let page = render_page(&peers, ColorMode::Plain);
        for heading in HEADINGS {
            assert!(page.contains(heading), "{name}: {page}");
        }
        let wide: Vec<&str> = page.lines().filter(is_too_wide).collect();
        assert!(wide.is_empty(), "{name}: {wide:#?}");
        let last_lines: Vec<&str> = page.lines().rev().take(5).collect();
        assert!(last_lines.iter().any(|line| line.starts_with("Status: ")), "the verdict scrolls away: {page}");
        assert!(!page.contains('\x1b'), "plain output must have no escape sequences");
        assert!(render_page(&peers, ColorMode::Ansi).starts_with("\x1b["), "{name}");
    }
}

/// Returns true if a line exceeds 80 columns. Commands are exempt, because they must be copied in one piece.
fn is_too_wide(line: &&str) -> bool {
    let text = line.trim().trim_start_matches('`');
    line.chars().count() > 80 && !text.starts_with("galera-ctl ") && !text.starts_with("/var/vcap/")
}

proptest::proptest! {
    #[test]
    fn page_is_well_formed_for_any_observations(peers in arbitrary::any_peer_statuses()) {
        let page = render_page(&peers, ColorMode::Plain);
        for heading in HEADINGS {
            proptest::prop_assert!(page.contains(heading), "{heading} is missing:\n{page}");
        }
        let wide: Vec<&str> = page.lines().filter(is_too_wide).collect();
        proptest::prop_assert!(wide.is_empty(), "{wide:#?}");
    }
}

// A peer's agent can report arbitrary values.
// Covers: S5, S7, G5
#[test]
fn page_shows_evidence_for_the_diagnosis() {
    let scenario = |wanted: &str| scenarios().into_iter().find(|(name, _)| *name == wanted).unwrap().1;
    for (name, phrases) in [
        (
            "one lost",
            vec![
                "mysql/2: MemberLost: not reachable from this VM or from",
                "mysql/0, mysql/1 at 746e46f3",
                "live SQL: reported by the running server",
            ],
        ),
        ("one lost", vec!["- its agent does not answer", "?? ??"]),
        (
            "one relayed",
            vec!["Healthy", "This VM -> mysql/2: not reachable; status relayed by mysql/1", "NetworkFault"],
        ),
        (
            "all crashed",
            vec!["mysql/1, mysql/2 at", "behind, in transactions: mysql/0 by 2", "mysql/1 is bootstrapped"],
        ),
        ("two writers", vec!["SplitBrain", "equal seqnos do not mean equal data", "monit stop mariadb"]),
        ("two state UUIDs", vec!["2 state UUIDs, whose seqnos cannot be compared", "no data: mysql/2"]),
        (
            "unknown positions",
            vec!["not known: mysql/0, a crash in a DDL; at most", "position not known, because not reachable: mysql/2"],
        ),
        ("none reachable", vec!["no position is known", "Do not assume that the database is down"]),
    ] {
        let peers: Vec<PeerStatus> = scenario(name)
            .into_iter()
            .map(|mut v| {
                if let PollResult::Ok(observation) = v.poll_result {
                    v.poll_result = PollResult::Ok(Arc::new(Observation::clone(&observation).with_view_age(90)));
                }
                v
            })
            .collect();
        let page =
            render_page(&peers, ColorMode::Plain).split_whitespace().collect::<Vec<_>>().join(" ").to_lowercase();
        for phrase in phrases {
            assert!(page.contains(&phrase.to_lowercase()), "{name}: {phrase}: {page}");
        }
    }
}

#[test]
fn large_cluster_lists_only_broken_links() {
    let members: Vec<u32> = (0..9).collect();
    let peers: Vec<PeerStatus> = members
        .iter()
        .map(|n| {
            let others: Vec<u32> = members.iter().copied().filter(|m| m != n).collect();
            reachable(
                primary_member(*n, 9, &members)
                    .with_configured_cluster_size(9)
                    .with_peer_probes(&others, PortProbe::Open)
                    .with(|observation| {
                        if *n == 3 {
                            observation.monitoring.peer_ports[0].galera = PortProbe::NoResponse;
                        }
                    }),
            )
        })
        .collect();
    assert!(render_page(&peers, ColorMode::Plain).contains("mysql/3 -> mysql/0: agent open, Galera port no response"));
}

// Covers: S10, S15, S16
#[test]
fn second_poll_confirms_diagnosis_or_reports_the_change() {
    let cluster = cluster_of_size(3);
    let diagnose_peers = |peers: &[PeerStatus]| diagnose(&cluster, peers);
    let scenario = |wanted: &str| scenarios().into_iter().find(|(name, _)| *name == wanted).unwrap().1;
    let (lost, none_reachable, healthy, stalled) =
        (scenario("one lost"), scenario("none reachable"), scenario("healthy"), scenario("stalled"));
    let rows = [
        (&healthy, false, "a healthy cluster needs no confirmation"),
        (&none_reachable, true, "the observer may be briefly isolated (S11)"),
        (&lost, true, "the age of the view is unknown (S7)"),
        (&stalled, true, "the pause may be momentary (S14)"),
        (&scenario("all crashed"), false, "each member's own agent reports the crash"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(diagnose_peers(peers).needs_second_poll, expected, "{case}");
    });
    let settled: Vec<PeerStatus> = vec![
        reachable(primary_of_two(0).with_view_age(20)),
        reachable(primary_of_two(1).with_view_age(20)),
        unreachable_peer(2),
    ];
    assert!(!diagnose_peers(&settled).needs_second_poll, "a view that has been stable for 20 s needs no second poll");

    let twice = confirm_diagnosis((&diagnose_peers(&stalled), &stalled), diagnose_peers(&stalled), &stalled, 5);
    assert_eq!((twice.code, twice.confidence), (ClusterCode::WritesStalled, DiagnosisConfidence::Certain));
    assert!(twice.evidence.contains(&ClusterEvidence::ConfirmedBySecondPoll(5)) && !twice.needs_second_poll);

    let moved = vec![
        reachable(
            primary_of_three(0)
                .with_wsrep(|w| (w.last_committed, w.flow_control_paused_ns) = (Some(29), Some(4_000_000_000))),
        ),
        reachable(primary_of_three(1)),
        reachable(primary_of_three(2)),
    ];
    let before: Vec<PeerStatus> = vec![
        reachable(
            primary_of_three(0).with_wsrep(|w| (w.last_committed, w.flow_control_paused_ns) = (Some(9), Some(0))),
        ),
        reachable(primary_of_three(1)),
        unreachable_peer(2),
    ];
    let changed = confirm_diagnosis((&diagnose_peers(&before), &before), diagnose_peers(&moved), &moved, 5);
    assert_eq!((changed.code, changed.confidence), (ClusterCode::Healthy, DiagnosisConfidence::Unconfirmed));
    let evidence: Vec<String> = changed.evidence.iter().map(ToString::to_string).collect();
    let evidence = evidence.join("; ");
    assert!(evidence.contains("5 s earlier the diagnosis was Degraded"), "{evidence}");
    assert!(
        evidence.contains("mysql/0 applied 20 transactions in 5 s, and was paused for 80 % of that time"),
        "{evidence}"
    );
}

// Covers: S8, S23
#[test]
fn relayed_observation_is_used_and_flagged() {
    let peers =
        vec![reachable(primary_of_three(0)), reachable(primary_of_three(1)), relayed_peer(primary_of_three(2), 1)];
    let diagnosis = diagnose(&cluster_of_size(3), &peers);
    assert_eq!((diagnosis.code, diagnosis.class.exit_code()), (ClusterCode::Healthy, 0));
    assert_eq!(diagnosis.members[2].code, MemberCode::NetworkFault);
    assert!(diagnosis.warnings.iter().any(|w| w.code() == WarningCode::NetworkFault), "{diagnosis}");
    let sick = relayed_peer(
        primary_of_three(2).with(|observation| (observation.wsrep, observation.sql) = (None, SqlProbe::TimedOut)),
        1,
    );
    let diagnosis =
        diagnose(&cluster_of_size(3), &[reachable(primary_of_three(0)), reachable(primary_of_three(1)), sick]);
    assert_eq!((diagnosis.code, diagnosis.members[2].code), (ClusterCode::Degraded, MemberCode::WritesStalled));
    assert!(diagnosis.members[2].message().contains("relayed by mysql/1"), "{diagnosis}");
}

// Covers: S11
#[test]
fn exit_code_follows_health_class() {
    let peers = |n: [Observation; 3]| -> Vec<PeerStatus> { n.into_iter().map(reachable).collect() };
    let lone = |n| non_primary_member(n, 9, 1).with_peer_probes(&[0, 1, 2], PortProbe::NoResponse);
    let rows = [
        (peers([primary_of_three(0), primary_of_three(1), primary_of_three(2)]), 0, "healthy"),
        (vec![reachable(primary_of_two(0)), reachable(primary_of_two(1)), unreachable_peer(2)], 10, "one is lost"),
        (
            peers([0, 1, 2].map(|n| primary_of_three(n).with_wsrep(|w| w.read_only = true))),
            12,
            "running, but read-only on all members",
        ),
        (peers([down_member(0, 9), down_member(1, 9), down_member(2, 8)]), 11, "a bootstrap proof holds (K7)"),
        (
            peers([down_member(0, 9).fenced(), down_member(1, 9).fenced(), down_member(2, 9).fenced()]),
            11,
            "recovery in progress",
        ),
        (peers([empty_member(0), empty_member(1), empty_member(2)]), 11, "first deploy"),
        (
            vec![reachable(down_member(0, 9)), unreachable_peer(1), unreachable_peer(2)],
            12,
            "an unreachable member may be ahead (G10)",
        ),
        (
            peers([down_member(0, 9), down_member(1, 9).with_state_uuid(5), down_member(2, 9)]),
            12,
            "different state UUIDs",
        ),
        (peers([lone(0), lone(1), lone(2)]), 11, "only Galera is partitioned, so a proof holds"),
        (peers([primary_member(0, 9, &[0]), primary_member(1, 9, &[1]), down_member(2, 9)]), 12, "two writers"),
        (vec![unreachable_peer(0), unreachable_peer(1), unreachable_peer(2)], 13, "no member is reachable (S1)"),
    ];
    check_all_rows(rows, |(peers, expected, case)| {
        assert_eq!(diagnose(&cluster_of_size(3), &peers).class.exit_code(), expected, "{case}");
    });
}

/// Validates `value` against the subset of JSON Schema that `docs/diagnose.schema.json` uses. Returns the first
/// violation, and panics on an unsupported keyword.
fn find_schema_violation(schema: &Value, value: &Value, root: &Value, at: &str) -> Option<String> {
    let keywords = schema.as_object().unwrap();
    if let Some(target) = keywords.get("$ref") {
        let name = target.as_str().unwrap().strip_prefix("#/$defs/").unwrap();
        return find_schema_violation(&root["$defs"][name], value, root, at);
    }
    let kind = |value: &Value| match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "integer",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    };
    let found = keywords.iter().find_map(|(keyword, rule)| {
        let fits = match keyword.as_str() {
            "type" => rule.as_array().map_or_else(
                || rule.as_str() == Some(kind(value)),
                |kinds| kinds.iter().any(|k| k.as_str() == Some(kind(value))),
            ),
            "enum" => rule.as_array().unwrap().contains(value),
            "minimum" => value.as_i64().is_none_or(|n| n >= rule.as_i64().unwrap()),
            "required" if value.is_object() => {
                rule.as_array().unwrap().iter().all(|key| value.get(key.as_str().unwrap()).is_some())
            }
            "additionalProperties" => value
                .as_object()
                .is_none_or(|object| object.keys().all(|key| keywords["properties"].get(key).is_some())),
            "required" | "properties" | "items" | "description" | "title" | "$schema" | "$defs" => true,
            other => panic!("{at}: unsupported keyword {other}"),
        };
        (!fits).then(|| format!("{at}: {keyword} {rule}: {value}"))
    });
    let inside = || {
        let properties = keywords.get("properties").and_then(Value::as_object).into_iter().flatten();
        properties
            .filter_map(|(key, rule)| find_schema_violation(rule, value.get(key)?, root, &format!("{at}.{key}")))
            .next()
    };
    let items = || {
        let rule = keywords.get("items")?;
        value.as_array()?.iter().find_map(|item| find_schema_violation(rule, item, root, &format!("{at}[]")))
    };
    found.or_else(inside).or_else(items)
}

#[test]
fn json_document_matches_its_schema() {
    let schema: Value = serde_json::from_str(SCHEMA).unwrap();
    for (name, peers) in scenarios() {
        let cluster = cluster_of_size(3);
        let diagnosis = diagnose(&cluster, &peers);
        let page = StatusPage {
            cluster: &cluster,
            observer: "mysql/0",
            observed_at: SystemTime::UNIX_EPOCH,
            diagnosis: &diagnosis,
            peers: &peers,
        };
        let mut document = serde_json::to_value(DiagnoseJsonDocument::from_page(&page)).unwrap();
        assert_eq!(find_schema_violation(&schema, &document, &schema, "$"), None, "{name}");
        document["diagnosis"]["code"] = "NoSuchCode".into();
        assert!(
            find_schema_violation(&schema, &document, &schema, "$").is_some_and(|m| m.starts_with("$.diagnosis.code"))
        );
        document.as_object_mut().unwrap().remove("connectivity");
        assert!(
            find_schema_violation(&schema, &document, &schema, "$").is_some_and(|m| m.contains("required")),
            "{name}"
        );
    }
}

#[test]
fn schema_lists_all_diagnosis_codes() {
    let variants =
        include_str!("../diagnosis/codes.rs").lines().filter_map(|line| line.strip_prefix("    ")?.strip_suffix(','));
    for code in variants.filter(|v| v.chars().all(char::is_alphanumeric)) {
        assert!(SCHEMA.contains(&format!("\"{code}\"")), "docs/diagnose.schema.json lacks {code}");
    }
}
