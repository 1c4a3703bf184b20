//! Refuses to start a member whose instance group was renamed with `migrated_from` while the cluster runs.
//!
//! Members address each other by name, and BOSH publishes an instance's new DNS name only when it updates that instance.
//!
//! `pre-start` is the first hook that knows both names. An error in a template would not be early enough either: the
//! director renames its instances while it plans the deploy (`InstancePlanFactory#desired_existing_instance_plan`).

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
    bail!(
        "the instance group was renamed, which is not supported, and {} still serves under its old name. Do not deploy \
         the previous manifest or run `bosh start`: BOSH would delete the members. For the way out, run \
         `galera-ctl runbook change-topology` on a member",
        peer.member.name
    )
}
