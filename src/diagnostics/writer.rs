//! Identifies the member to which the proxies send clients.

use protocol::rules::switchover::{ProxyStatus, agreed_writer_index};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::{Observation, PeerStatus};

pub(crate) fn proxy_statuses(peers: &[PeerStatus]) -> Vec<ProxyStatus> {
    peers.iter().filter_map(PeerStatus::observation).flat_map(|o| o.proxies.iter().cloned()).collect()
}

pub(crate) fn can_serve(observation: &Observation) -> bool {
    observation.wsrep.as_ref().is_some_and(|w| w.is_primary() && w.local_state.has_complete_state())
}

/// Returns true if all proxies use the member with this index as their writer. A failed member is not the writer,
/// although the proxies name it until the next client connects.
pub fn is_writer(index: u32, observation: &Observation, proxies: &[ProxyStatus]) -> bool {
    agreed_writer_index(proxies) == Ok(Some(index)) && can_serve(observation)
}

pub(crate) fn current_writer(peers: &[PeerStatus]) -> Option<&Member> {
    let proxies = proxy_statuses(peers);
    let writer =
        peers.iter().find(|peer| peer.observation().is_some_and(|o| is_writer(peer.member.index, o, &proxies)));
    writer.map(|peer| &peer.member)
}
