//! BOSH `post-deploy` hook: checks that the whole cluster is healthy. BOSH runs it on all instances at once.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use diagnostics::diagnosis::{ClusterFinding, diagnose};
use diagnostics::member_table;
use galera::wsrep::WsrepStatus;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use host::state::backup_status_file::is_backup_job_deployed;
use host::{log, observe, print_line};
use protocol::exit_codes::ProgramExit;
use protocol::rules::leave::PeersByAvailability;
use protocol::rules::primary_component::{PrimaryComponents, find_primary_components};
use protocol::shell_commands::errand_command;
use protocol::types::lost_data::RestoreWait;
use protocol::types::observation::PeerStatus;

use super::{ClusterJoinProgressTracker, POLL_INTERVAL, ThrottledWaitLogger};
use crate::coordinator::check_write_replicates;

/// Waits until every member that was not stopped gracefully can serve clients, then checks that a write replicates to
/// all of them. Fails if no member makes progress for `timeouts.post_deploy`.
///
/// BOSH also runs this hook for `bosh cck` and the resurrector, and holds the deployment's lock meanwhile. No other VM can
/// be recreated until the hook ends, so it waits for a lost one only for `timeouts.drain_unhealthy_peer`.
pub fn run_post_deploy(config: &MemberConfig) -> Result<ProgramExit> {
    let (mut progress, mut logger) = (ClusterJoinProgressTracker::new(), ThrottledWaitLogger::new());
    let (client, mut lost_since) = (AgentClient::from_config(config), None::<Instant>);
    loop {
        let own = observe::observe_local_member(config)?;
        let others = AgentClient::poll_peers(config, false);
        let peer_summary = PeersByAvailability::from_peers(&own, &others);
        let is_serving = own.wsrep.as_ref().is_some_and(WsrepStatus::can_serve_clients);
        // A member in the view is alive, even if DNS does not resolve its name.
        let in_view = own.wsrep.as_ref().map_or(0, |wsrep| wsrep.data_member_count() as usize);
        let me = config.self_and_peers()?.0;
        let peers: Vec<PeerStatus> = std::iter::once(PeerStatus::from_observation(me, own)).chain(others).collect();
        if is_serving && peer_summary.all_serving_or_left() {
            verify_cluster(config, &client, &peers)?;
            print_line!("{} {} is serving; {peer_summary}", log::now_rfc3339(), config.instance);
            report_restore_wait(config, &client);
            return Ok(ProgramExit::Done);
        }
        progress.on_poll(peers.iter().filter_map(PeerStatus::observation));
        let is_gone = |name: &str| peers.iter().any(|peer| peer.member.name == name && peer.is_vm_silent());
        let answering = peers.iter().filter(|peer| peer.observation().is_some_and(|o| o.wsrep.is_some())).count();
        let misses_vm = in_view <= answering && peer_summary.unreachable.iter().any(|(name, _)| is_gone(name));
        lost_since = misses_vm.then(|| lost_since.unwrap_or_else(Instant::now));
        let awaits_only_lost_vms = is_serving
            && peer_summary.joining.is_empty()
            && peer_summary.unhealthy.is_empty()
            && peer_summary.unreachable.iter().all(|(name, _)| is_gone(name));
        let timeout = config.timeouts.drain_unhealthy_peer;
        let is_waiting_in_vain = awaits_only_lost_vms || progress.stalled_for() >= timeout;
        let has_lost_vm = is_waiting_in_vain && lost_since.is_some_and(|since| since.elapsed() >= timeout);
        if has_lost_vm || progress.stalled_for() >= config.timeouts.post_deploy {
            let diagnosis = diagnose(&config.cluster, &peers);
            print_line!("{}\n{diagnosis}", member_table::render_member_table(&peers));
            ensure!(
                !has_lost_vm,
                "the cluster lacks a member whose VM does not answer; {peer_summary}. If the VM is gone, recreate it with `bosh cck`"
            );
            bail!(
                "the cluster is incomplete and no member has made progress for {} s: {}",
                config.timeouts.post_deploy.as_secs(),
                diagnosis.code
            )
        }
        let own_state = if is_serving { "" } else { "this member is not serving; " };
        logger.log_throttled(&config.instance, format!("waiting: {own_state}{peer_summary}"));
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Gives a new cluster time to list its backup storage, and reports if it still takes no clients. The deploy succeeds
/// either way, because a restore needs the deployed cluster.
fn report_restore_wait(config: &MemberConfig, client: &AgentClient) {
    const LISTING_TIMEOUT: Duration = Duration::from_secs(60);
    let (started_at, members) = (Instant::now(), config.cluster.members.iter().collect::<Vec<_>>());
    while is_backup_job_deployed() {
        let finding = diagnose(&config.cluster, &client.poll_members(&members)).finding;
        let ClusterFinding::AwaitingRestore(reason) = &finding else { return };
        if *reason != RestoreWait::NotListed || started_at.elapsed() >= LISTING_TIMEOUT {
            return print_line!("{} {finding}. Run `galera-ctl status`", log::now_rfc3339());
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Checks that there is exactly one primary component, that its members share a state UUID, and that a test write
/// reaches all of its Synced members.
fn verify_cluster(config: &MemberConfig, client: &AgentClient, peers: &[PeerStatus]) -> Result<()> {
    let diagnose = errand_command("diagnose", &config.instance);
    let PrimaryComponents::One(primary) = find_primary_components(peers.iter().filter_map(PeerStatus::observation))
    else {
        bail!("there is not exactly one primary component; for advice: {diagnose}");
    };
    primary.state_uuid.with_context(|| format!("the members have different state UUIDs; for advice: {diagnose}"))?;
    // Only the first Synced member writes. Concurrent checks would overwrite each other's token.
    if primary.synced_members.first() == Some(&config.instance) {
        let members: Vec<_> = primary.synced_members.iter().filter_map(|name| config.cluster.member(name)).collect();
        check_write_replicates(client, &members)?;
        let readers = primary.synced_members.join(", ");
        print_line!("{} a write on {} was replicated to {readers}", log::now_rfc3339(), config.instance);
    }
    Ok(())
}
