//! Starts the agent's threads, and connects them to the state that they share with the handlers.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::mpsc::sync_channel;

use anyhow::Result;
use consistency::definitions::DefinitionMonitor;
use consistency::store::ConsistencyStore;
use host::config::MemberConfig;
use protocol::rules::health::HealthPolicy;
use tokio::sync::watch;

use crate::causal_read::CausalReader;
use crate::config::AgentConfig;
use crate::http::credentials::BasicAuthCredentials;
use crate::lost_data::LostDataMonitor;
use crate::maintenance::MaintenanceManager;
use crate::observation_loop::ObservationLoop;
use crate::observer::MemberObserver;
use crate::serving_peer_monitors::ServingPeerMonitor;
use crate::settings_monitor::SettingsMonitor;
use crate::snapshot::{MAX_OBSERVATION_AGE, ObservationSnapshot};
use crate::state::AgentState;
use crate::state::proxy_clients::ProxyClients;
use crate::state::stall_status::StallStatus;
use crate::state::writer_handle::WriterHandle;
use crate::{
    access_expiry, cluster_poller, commit_proof, retired_sessions, scheduled_events, stall, workload_monitor, writer,
};

pub(crate) fn start_threads(
    config: &AgentConfig,
    member_config: MemberConfig,
    config_dirs: Vec<PathBuf>,
) -> Result<Arc<AgentState>> {
    let instance_id = member_config.self_and_peers()?.0.id.clone();
    let observer = MemberObserver::from_config(member_config.clone())?;
    let maintenance = MaintenanceManager::spawn(&member_config)?;
    let (wake_observer, wakeups) = sync_channel::<()>(1);
    let (publish, snapshot) = watch::channel(None);
    let policy = HealthPolicy { available_when_donor: true, available_when_read_only: config.available_when_read_only };
    let own = snapshot.clone();
    let recent = move || own.borrow().clone().filter(|s: &Arc<ObservationSnapshot>| s.age() < MAX_OBSERVATION_AGE);
    let cluster_poll = cluster_poller::spawn_cluster_poller(member_config.clone(), policy, recent.clone())?;
    let lost_data = LostDataMonitor::spawn(
        member_config.clone(),
        recent.clone(),
        Arc::clone(&cluster_poll),
        wake_observer.clone(),
    )?;
    let serving_peer = ServingPeerMonitor::spawn(member_config.clone(), policy, recent, wake_observer.clone())?;
    let (writer, writer_channels) = WriterHandle::new();
    scheduled_events::spawn_event_reconciler(&member_config, writer.status.clone())?;
    retired_sessions::spawn_session_killer(&member_config)?;
    let ((publish_stall, stall), disk_probe) =
        (watch::channel(StallStatus::default()), Arc::clone(&observer.store_probe));
    let (settings, workload) =
        (SettingsMonitor::spawn(&member_config.mariadb)?, workload_monitor::spawn(&member_config.mariadb)?);
    let observation_loop = ObservationLoop {
        settings: Arc::clone(&settings),
        workload: workload.clone(),
        observer,
        policy,
        lost_data,
        stall: stall.clone(),
        serving_peer: serving_peer.clone(),
        cluster_poll: Arc::clone(&cluster_poll),
        writer: writer.status.clone(),
    };
    std::thread::Builder::new().name("observer".into()).spawn(move || observation_loop.run(&publish, &wakeups))?;
    let credentials = BasicAuthCredentials::new(&config.username, &config.password, config.previous_password.as_ref())
        .with_monitoring(config.monitoring_password.as_ref());
    let consistency = Arc::new(ConsistencyStore::open(&member_config.paths.state_dir));
    // Without proxies, the role says nothing about where clients write.
    let status = member_config.single_writer.then(|| writer.status.clone());
    let holder = move || status.as_ref()?.borrow().as_ref()?.holder.clone();
    let definitions = DefinitionMonitor::spawn(
        member_config.clone(),
        Arc::clone(&consistency),
        holder,
        Arc::clone(&writer.cut_offs),
    )?;
    let agent = Arc::new(AgentState {
        causal_reader: CausalReader::spawn(&member_config)?,
        member_config,
        config_dirs,
        maintenance,
        writer,
        stall,
        consistency,
        definitions,
        serving_peer,
        instance_id,
        credentials,
        wake_observer,
        snapshot,
        cluster_poll,
        proxy_clients: ProxyClients::default(),
        settings,
        workload,
    });
    access_expiry::spawn(&agent)?;
    writer::spawn(&agent, writer_channels)?;
    commit_proof::spawn(&agent)?;
    stall::spawn(&agent, disk_probe, publish_stall)?;
    Ok(agent)
}
