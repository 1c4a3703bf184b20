//! Who reaches whom: so that "it is not reached from here" and "nobody reaches it" differ (S5, S7, H10).

use protocol::types::observation::{PeerPortProbes, PeerStatus, PortProbe};
use serde::Serialize;

/// More columns do not fit a terminal; then only what is cut is told.
const MAX_MATRIX_MEMBERS: usize = 7;

/// What one member's connects to another met.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct PeerLink {
    /// Who connected.
    pub from: String,
    /// To whom.
    pub to: String,
    /// What its agent's port did.
    pub agent_port: PortProbe,
    /// What its group port did.
    pub galera_port: PortProbe,
}

/// All that is known.
pub fn collect_peer_links(peers: &[PeerStatus]) -> Vec<PeerLink> {
    let to_link = |from: &str, p: &PeerPortProbes| PeerLink {
        from: from.to_owned(),
        to: p.name.clone(),
        agent_port: p.agent,
        galera_port: p.galera,
    };
    peers
        .iter()
        .filter_map(PeerStatus::observation)
        .flat_map(|observation| {
            observation.peer_ports.iter().map(|p| to_link(&observation.member.name, p)).collect::<Vec<_>>()
        })
        .collect()
}

/// Among the members.
pub(super) fn render_peer_links(peers: &[PeerStatus]) -> Vec<String> {
    let links = collect_peer_links(peers);
    let is_open = |r: &&PeerLink| r.agent_port == PortProbe::Open && r.galera_port == PortProbe::Open;
    if links.is_empty() {
        Vec::new()
    } else if links.iter().all(|r| is_open(&r)) {
        vec!["every reachable member reaches every other, agent and group port".to_owned()]
    } else if peers.len() <= MAX_MATRIX_MEMBERS {
        render_link_matrix(peers, &links)
    } else {
        links.iter().filter(|r| !is_open(r)).map(|r| format!("{} -> {}: {}", r.from, r.to, describe_link(r))).collect()
    }
}

/// Who is reached only through another member. Why one is not reached at all is told with that member.
pub(super) fn render_relayed_members(peers: &[PeerStatus]) -> Vec<String> {
    peers.iter().filter_map(describe_relayed_member).collect()
}

fn describe_relayed_member(peer: &PeerStatus) -> Option<String> {
    let (name, relay) = (&peer.member.name, peer.relayed_by.as_ref()?);
    Some(format!("here -> {name}: not reached; {relay} reaches it, and passed its word on"))
}

pub(super) fn describe_link(link: &PeerLink) -> String {
    let label = |probe| match probe {
        PortProbe::Open => "open",
        PortProbe::Refused => "refused",
        PortProbe::NoResponse => "silent",
    };
    format!("agent {}, group port {}", label(link.agent_port), label(link.galera_port))
}

/// A row for who connects, a column for whom: agent's port, then group port. Instances are long names, and the
/// columns carry their number in the table's rows.
fn render_link_matrix(peers: &[PeerStatus], links: &[PeerLink]) -> Vec<String> {
    let width = peers.iter().map(|v| v.member.name.chars().count()).max().unwrap_or_default().max(4);
    let cell = |text: &str| format!("  {text:<7.7}");
    let short = |name: &str| name.rsplit('/').next().map_or(name.to_owned(), |n| format!("->{n}"));
    let head: String = peers.iter().map(|v| cell(&short(&v.member.name))).collect();
    let mut lines = vec![format!("{:width$}{head}", "from").trim_end().to_owned()];
    for from in peers.iter().filter(|peer| links.iter().any(|r| r.from == peer.member.name)) {
        let row: String =
            peers
                .iter()
                .map(|to| {
                    let link = links.iter().find(|r| r.from == from.member.name && r.to == to.member.name);
                    cell(&link.map_or("-".into(), |r| {
                        format!("{} {}", probe_symbol(r.agent_port), probe_symbol(r.galera_port))
                    }))
                })
                .collect();
        lines.push(format!("{:width$}{row}", from.member.name).trim_end().to_owned());
    }
    lines.push("agent, then group port: ok, no (nobody listens), ?? (no answer), - not told".into());
    lines
}

fn probe_symbol(probe: PortProbe) -> &'static str {
    match probe {
        PortProbe::Open => "ok",
        PortProbe::Refused => "no",
        PortProbe::NoResponse => "??",
    }
}
