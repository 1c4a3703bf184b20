//! Determines which members have the most advanced position, and how that position is known.

use std::collections::BTreeMap;

use galera::position::Position;
use galera::uuid::Uuid;
use protocol::types::cluster_topology::join_names;
use protocol::types::observation::{Observation, PeerStatus};
use protocol::types::position_status::{PositionSource, PositionStatus};
use serde::Serialize;

/// Highest known position for one state UUID. Positions with different state UUIDs are never compared.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MostAdvancedPosition {
    pub state_uuid: Uuid,
    pub seqno: u64,
    /// Members that are at this position.
    pub members: Vec<MostAdvancedMember>,
    /// Members with the same state UUID and a lower seqno.
    pub behind: Vec<LaggingMember>,
}

/// A member at the most advanced position, with a description of how its position was determined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct MostAdvancedMember {
    pub name: String,
    pub position_source: String,
}

/// A member that is behind the most advanced position, and by how many transactions.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct LaggingMember {
    pub name: String,
    pub transactions: u64,
}

/// Returns the most advanced position for each state UUID among the reachable members.
pub fn most_advanced_positions(peers: &[PeerStatus]) -> Vec<MostAdvancedPosition> {
    let mut by_uuid: BTreeMap<Uuid, Vec<(&Observation, Position, PositionSource)>> = BTreeMap::new();
    for observation in peers.iter().filter_map(PeerStatus::observation) {
        if let PositionStatus::Known { position, source } = &observation.position_status {
            by_uuid.entry(position.state_uuid()).or_default().push((observation, *position, *source));
        }
    }
    by_uuid.into_iter().map(|(state_uuid, positions)| most_advanced_for_uuid(state_uuid, &positions)).collect()
}

fn most_advanced_for_uuid(
    state_uuid: Uuid,
    positions: &[(&Observation, Position, PositionSource)],
) -> MostAdvancedPosition {
    let seqno = positions.iter().map(|(_, position, _)| position.seqno()).max().unwrap_or_default();
    let (furthest, rest): (Vec<_>, Vec<_>) =
        positions.iter().copied().partition(|(_, position, _)| position.seqno() == seqno);
    let known = furthest.into_iter().map(|(observation, _, source)| MostAdvancedMember {
        name: observation.member.name.clone(),
        position_source: describe_position_source(source),
    });
    let behind = rest.into_iter().map(|(observation, position, _)| LaggingMember {
        name: observation.member.name.clone(),
        transactions: seqno - position.seqno(),
    });
    MostAdvancedPosition { state_uuid, seqno, members: known.collect(), behind: behind.collect() }
}

/// Describes a member whose position is unknown but whose upper bound exceeds `newest`; otherwise returns `None`.
fn describe_if_possibly_ahead(peer: &PeerStatus, newest: &MostAdvancedPosition) -> Option<String> {
    match &peer.observation()?.position_status {
        PositionStatus::Unknown { upper_bound: Some(upper_bound), .. } => {
            let ahead = upper_bound.state_uuid() == newest.state_uuid && upper_bound.seqno() > newest.seqno;
            ahead.then(|| format!("{} (at most {upper_bound})", peer.member.name))
        }
        _ => None,
    }
}

/// Describes how a position was determined, so that an operator can judge its reliability.
fn describe_position_source(source: PositionSource) -> String {
    let reason = match source {
        PositionSource::LiveSql => "reported by the running server",
        PositionSource::CleanShutdown => "read from grastate.dat",
        PositionSource::WsrepRecover => "found in InnoDB by --wsrep-recover",
        PositionSource::StartArgument => "mariadbd's start position; nothing was applied since",
    };
    format!("{source}: {reason}")
}

/// Renders the most advanced members, followed by those whose position is unknown. If any members are listed in
/// `diverged`, seqnos are not ranked, because equal seqnos no longer mean equal data.
pub(super) fn render_most_advanced(peers: &[PeerStatus], diverged: &[&str]) -> Vec<String> {
    let per_uuid = most_advanced_positions(peers);
    let mut lines: Vec<String> = Vec::new();
    let ranked = diverged.is_empty();
    if !ranked {
        let names =
            if diverged.len() == peers.len() { "the members".into() } else { join_names(diverged.iter().copied()) };
        lines.push(format!(
            "the newest data cannot be determined by seqno: {names} diverged, so equal seqnos do not mean equal data"
        ));
    }
    if per_uuid.len() > 1 {
        lines.push(format!("{} state UUIDs, whose seqnos cannot be compared:", per_uuid.len()));
    }
    for newest in per_uuid.iter().filter(|_| ranked || per_uuid.len() > 1) {
        let sources: std::collections::BTreeSet<&str> =
            newest.members.iter().map(|m| m.position_source.as_str()).collect();
        lines.push(format!(
            "{} at {}:{} ({})",
            join_names(newest.members.iter().map(|m| m.name.as_str())),
            newest.state_uuid,
            newest.seqno,
            sources.into_iter().collect::<Vec<_>>().join("; ")
        ));
        // A member whose position is unknown may be further ahead.
        let possibly_ahead: Vec<String> =
            peers.iter().filter_map(|peer| describe_if_possibly_ahead(peer, newest)).collect();
        if !possibly_ahead.is_empty() {
            lines.push(format!("may be ahead: {}", possibly_ahead.join(", ")));
        }
        if ranked && !newest.behind.is_empty() {
            let behind: Vec<String> =
                newest.behind.iter().map(|b| format!("{} by {}", b.name, b.transactions)).collect();
            lines.push(format!("behind, in transactions: {}", behind.join(", ")));
        }
    }
    if per_uuid.is_empty() {
        lines.push("no position is known".into());
    }
    let unreachable = join_names(peers.iter().filter(|v| v.observation().is_none()).map(|v| v.member.name.as_str()));
    if !unreachable.is_empty() {
        lines.push(format!("position not known, because not reachable: {unreachable}"));
    }
    for peer in peers {
        match peer.observation().map(|observation| &observation.position_status) {
            None => {}
            Some(PositionStatus::Unknown { detail, upper_bound, .. }) => {
                let upper_bound = upper_bound.map_or(String::new(), |p| format!("; at most {p}"));
                lines.push(format!("not known: {}, {detail}{upper_bound}", peer.member.name));
            }
            Some(PositionStatus::Empty) => lines.push(format!("no data: {}", peer.member.name)),
            Some(PositionStatus::Known { .. }) => {}
        }
    }
    lines
}
