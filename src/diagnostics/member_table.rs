//! Renders the members' states and positions as a table for an 80-column terminal.

use protocol::types::observation::{Observation, PeerStatus};
use protocol::types::position_status::PositionStatus;
use terminal::{align_columns, wrap_after_prefix};

/// Renders one row per member: name, state, source of the position, and position.
pub fn render_member_table(peers: &[PeerStatus]) -> String {
    let head = ["instance", "state", "source", "position"].map(String::from);
    let mut rows: Vec<[String; 4]> = std::iter::once(head).chain(peers.iter().map(member_row)).collect();
    // The position can be a long reason, which wraps under its column.
    let positions: Vec<String> = rows.iter_mut().map(|[.., position]| std::mem::take(position)).collect();
    let wrap = |(columns, position): (&String, String)| wrap_after_prefix(columns, &position).trim_end().to_owned();
    align_columns(&rows, 2).iter().zip(positions).map(wrap).collect::<Vec<_>>().join("\n")
}

fn member_row(peer: &PeerStatus) -> [String; 4] {
    let name = peer.member.name.clone();
    match peer.observation() {
        None => [name, "unknown".into(), "-".into(), peer.unreachable_reason().unwrap_or_default()],
        Some(observation) => {
            let (source, position) = match &observation.position_status {
                PositionStatus::Known { position, source } => (source.to_string(), position.to_string()),
                PositionStatus::Empty => ("-".into(), "no data".into()),
                PositionStatus::Unknown { detail, .. } => ("-".into(), format!("unknown: {detail}")),
            };
            [name, state_label(observation), source, position]
        }
    }
}

/// Returns a short label for the member's wsrep state, or for its supervisor's phase if there is no wsrep status.
fn state_label(observation: &Observation) -> String {
    match (&observation.wsrep, observation.supervisor.status()) {
        (Some(wsrep), _) if !wsrep.wsrep_on => "wsrep_on=OFF".into(),
        (Some(_), _) if observation.is_inconsistent() => "Inconsistent".into(),
        (None, _) if observation.process.as_ref().is_some_and(|process| process.has_sst_script) => "Joiner".into(),
        (Some(wsrep), _) if wsrep.is_primary() => wsrep.local_state_comment.clone(),
        (Some(_), _) => "non-primary".into(),
        (None, Some(supervisor)) => format!("{:?}", supervisor.phase).to_lowercase(),
        (None, None) => "no supervisor".into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use protocol::fixtures::*;
    use protocol::types::observation::PollResult;

    #[test]
    fn no_row_is_wider_than_a_terminal() {
        let reason = "10.244.133.101:9200: the answer is not what this version understands".repeat(2);
        let unreachable = PeerStatus { poll_result: PollResult::InvalidResponse(reason), ..unreachable_peer(1) };
        let table = render_member_table(&[
            reachable(primary_member(0, 123_456_789_012, &[0])),
            unreachable,
            reachable(down_member(2, 9)),
        ]);
        assert!(table.lines().all(|l| l.chars().count() <= 80), "{table}");
        assert!(table.lines().count() > 4, "{table}");
    }
}
