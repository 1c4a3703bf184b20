//! Refuses to start a member whose instance group was renamed with `migrated_from` while the cluster runs.
//!
//! Members address each other by name, and BOSH publishes an instance's new DNS name only when it updates that instance.

use anyhow::{Result, bail};
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::state::state_store::StateStore;
use protocol::rules::leave::is_primary_with_complete_data;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PeerStatus;

/// Fails if a peer still serves under the name that it had before this deploy.
pub fn ensure_group_not_renamed(config: &MemberConfig) -> Result<()> {
    let state = StateStore::in_dir(&config.paths.state_dir).load_member_state();
    let before_rename = |member: &Member| {
        let known = state.known_member(member).filter(|known| known.name != member.name)?;
        Some(Member { name: known.name.clone(), address: known.address.clone(), ..member.clone() })
    };
    let renamed: Vec<Member> = config.self_and_peers()?.1.into_iter().filter_map(before_rename).collect();
    let peers = AgentClient::from_config(config).poll_members(&renamed.iter().collect::<Vec<_>>());
    let has_old_name = |peer: &PeerStatus| peer.observation().is_some_and(|o| o.member.name == peer.member.name);
    let Some(peer) = peers.iter().find(|peer| has_old_name(peer) && is_primary_with_complete_data(peer)) else {
        return Ok(());
    };
    let stops: Vec<_> =
        config.cluster.members.iter().map(|m| format!("`bosh stop --no-converge {}`", m.name)).collect();
    bail!(
        "the instance group was renamed, but {} still serves under its old name. Do not deploy the previous manifest: \
         BOSH would delete the members. The rename needs an outage: run {}, deploy this manifest again, and run \
         `bosh start`",
        peer.member.name,
        stops.join(", ")
    )
}
