//! Golden tests of the operator-facing text in `spec/golden/pages`: a full status page for each cluster code, and an
//! excerpt for each member code.
//!
//! After changing a message, regenerate them with `GOLDEN=write cargo test diagnosis -- --test-threads 1`, and review
//! the diff from the point of view of an on-call operator.

use std::path::PathBuf;
use std::sync::Arc;

use protocol::compatibility::RELEASE;
use protocol::supervisor::activity_text::ServerActivity;
use protocol::types::datadir::FileState;
use protocol::types::observation::{StartMode, SupervisorPollResult};
use protocol::types::position_status::PositionStatus;

use super::*;

pub(super) fn render_page(peers: &[PeerStatus]) -> String {
    let peers = with_realistic_details(peers);
    assert_fits_terminal(&diagnose(&cluster_of_size(u32::try_from(peers.len()).unwrap()), &peers), &peers)
}

/// Fills in the fields that a test case leaves at their defaults but that the status page shows, so that the page is
/// consistent.
pub(super) fn with_realistic_details(peers: &[PeerStatus]) -> Vec<PeerStatus> {
    let mut peers = peers.to_vec();
    for peer in &mut peers {
        let PollResult::Ok(o) = &mut peer.poll_result else { continue };
        let o = Arc::make_mut(o);
        let a_minute_ago = Some(galera::timestamp::Timestamp(1_699_999_940_000));
        (o.monitoring.last_known_good.healthy_at, o.monitoring.last_known_good.writable_at) =
            (a_minute_ago, a_minute_ago);
        o.monitoring.peer_ports.retain(|ports| ports.name != peer.member.name);
        let open = !matches!(o.sql, SqlProbe::Closed { .. });
        if open {
            (o.monitoring.listening_ports.galera, o.monitoring.listening_ports.sql) = (true, true);
        }
        if let (Some(None), FileState::Present(saved)) =
            (o.wsrep.as_ref().map(|w| w.cluster_state_uuid), &mut o.disk.grastate)
        {
            saved.uuid = Uuid::NIL;
            o.position_status =
                PositionStatus::unknown(UnknownPositionReason::NoPosition, "its server reports no state UUID");
        }
        let SupervisorPollResult::Present(supervisor) = &mut o.supervisor else { continue };
        if open && supervisor.phase == SupervisorPhase::Starting {
            (supervisor.phase, supervisor.view_age_secs) = (SupervisorPhase::Serving, Some(60));
        }
        let running = match &o.wsrep {
            Some(w) if w.local_state == WsrepLocalState::Inconsistent => ServerActivity::Inconsistent,
            Some(w) if w.local_state == WsrepLocalState::Joining => ServerActivity::Joining(None),
            Some(w) if !w.is_primary() => ServerActivity::NonPrimary(w.local_state_comment.clone(), None),
            Some(w) if w.local_state == WsrepLocalState::Synced => ServerActivity::Synced(w.cluster_size),
            Some(w) => ServerActivity::PrimaryNotSynced(w.local_state_comment.clone()),
            None if open => ServerActivity::Unresponsive,
            None => ServerActivity::Starting(StartMode::Join),
        };
        match supervisor.phase {
            SupervisorPhase::Starting | SupervisorPhase::Serving => supervisor.detail = running.to_string(),
            SupervisorPhase::Stopping => supervisor.detail = "stopping mariadbd: drain".into(),
            _ => {}
        }
    }
    peers
}

/// Returns the name of the golden file for `finding`. Some codes have additional pages for their other messages.
pub(super) fn cluster_page_name(name: &str, finding: &ClusterFinding) -> String {
    let suffix = match finding {
        ClusterFinding::AllDown { shutdown_kind: ClusterShutdownKind::Clean, .. } => "-clean",
        ClusterFinding::AllDown { shutdown_kind: ClusterShutdownKind::Mixed, .. } => "-mixed",
        ClusterFinding::MembersStuck(_) => "-some",
        _ => "",
    };
    format!("cluster-{name}{suffix}")
}

fn golden_path(code: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../../spec/golden/pages").join(format!("{code}.txt"))
}

/// Compares `text` with the golden file for `code`. The file's first line names the one test case that it covers; other
/// cases with the same code are skipped. Fails if the file is missing.
pub(super) fn assert_matches_golden(code: &str, case: &str, text: &str) {
    let (path, text) = (
        golden_path(code),
        format!("{case}\n\n{}\n", text.trim_end().replace(&format!("{RELEASE} does"), "X.Y.Z does")),
    );
    let golden = std::fs::read_to_string(&path).ok();
    if golden.as_ref().is_some_and(|golden| golden.lines().next() != Some(case)) {
        return;
    }
    if std::env::var_os("GOLDEN").is_some() {
        std::fs::write(path, text).unwrap();
    } else {
        assert_eq!(Some(text), golden, "{}", path.display());
    }
}

#[test]
fn every_code_has_a_golden_file() {
    let codes = include_str!("../codes.rs");
    let variants_of = |name: &str| {
        let variants = codes.split_once(&format!("pub enum {name} {{")).unwrap().1.split_once("\n}").unwrap().0;
        variants
            .lines()
            .filter_map(|line| line.trim().strip_suffix(','))
            .filter(|v| v.chars().all(char::is_alphanumeric))
    };
    let files = std::fs::read_dir(golden_path("any").parent().unwrap()).unwrap();
    let all: String = files.map(|entry| std::fs::read_to_string(entry.unwrap().path()).unwrap()).collect();
    let cluster = variants_of("ClusterCode").map(|code| format!("({code})."));
    let member = variants_of("MemberCode").filter(|code| *code != "MemberOk").map(|code| format!(": {code}: "));
    let missing: Vec<String> = cluster.chain(member).filter(|code| !all.contains(code)).collect();
    assert!(missing.is_empty(), "no test case produces {missing:?}");
    // A golden file whose test case was renamed or removed would never be compared.
    let tables = [
        include_str!("mod.rs"),
        include_str!("differences.rs"),
        include_str!("members.rs"),
        include_str!("status_screen.rs"),
    ]
    .concat();
    for golden in std::fs::read_dir(golden_path("any").parent().unwrap()).unwrap().map(|entry| entry.unwrap().path()) {
        let text = std::fs::read_to_string(&golden).unwrap();
        let case = text.lines().next().unwrap_or_default();
        assert!(tables.contains(&format!("\"{case}\"")), "{}: no table has the case {case:?}", golden.display());
    }
}
