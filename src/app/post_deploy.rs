//! `post-deploy`: whether the whole cluster is well. It runs on all instances at once.

use anyhow::{Context, Result, bail};
use diagnostics::diagnosis::diagnose;
use galera::wsrep::WsrepStatus;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::{log, observe, say};
use node::bosh_hooks::output::{HookExitMessage, HookProgressMessage};
use node::bosh_hooks::{ClusterProgress, POLL_INTERVAL, WaitLogger};
use node::coordinator::check_write_replicates;
use protocol::exit::ProgramExit;
use protocol::member_table;
use protocol::rules::leave::PeerSummary;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::types::observation::PeerStatus;

/// Waits until every member serves, but for those that were stopped in order; then one writes, and all
/// must show it.
pub fn run_post_deploy(config: &MemberConfig) -> Result<ProgramExit> {
    let (mut progress, mut logger) = (ClusterProgress::new(), WaitLogger::new());
    let client = AgentClient::from_config(config);
    loop {
        let own = observe::observe_local_member(config)?;
        let others = AgentClient::poll_peers(config, false);
        let peer_summary = PeerSummary::from_peers(&own, &others);
        let is_serving = own.wsrep.as_ref().is_some_and(WsrepStatus::can_serve_clients);
        let me = config.self_and_peers()?.0;
        let peers: Vec<PeerStatus> = std::iter::once(PeerStatus::from_observation(me, own)).chain(others).collect();
        if is_serving && peer_summary.all_healthy() {
            verify_cluster(config, &client, &peers)?;
            say!("{} {}", log::now_rfc3339(), HookProgressMessage::AllServing(&config.instance, &peer_summary));
            return Ok(ProgramExit::Done);
        }
        progress.on_poll(peers.iter().filter_map(PeerStatus::observation));
        if progress.stalled_for() >= config.timeouts.post_deploy {
            let diagnosis = diagnose(&config.cluster, &peers);
            say!("{}\n{diagnosis}", member_table::render_member_table(&peers));
            bail!("{}", HookExitMessage::ClusterIncomplete(config.timeouts.post_deploy, &diagnosis.code))
        }
        logger.log_throttled(&config.instance, HookProgressMessage::NotAllServing(is_serving, &peer_summary));
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// One primary component of one history; and the first of its members writes what all must show.
fn verify_cluster(config: &MemberConfig, client: &AgentClient, peers: &[PeerStatus]) -> Result<()> {
    let PrimaryComponents::One(primary) = find_primary_components(peers.iter().filter_map(PeerStatus::observation))
    else {
        bail!("{}", HookExitMessage::NoSinglePrimary);
    };
    primary.state_uuid.context(HookExitMessage::StateUuidMismatch.to_string())?;
    // They would overwrite each other's.
    if primary.synced_members.first() == Some(&config.instance) {
        let members: Vec<_> = primary.synced_members.iter().filter_map(|name| config.cluster.member(name)).collect();
        check_write_replicates(client, &members)?;
        say!(
            "{} {}",
            log::now_rfc3339(),
            HookProgressMessage::WriteReplicated(&config.instance, &primary.synced_members)
        );
    }
    Ok(())
}
