//! Last-resort health: a member that is out of rotation, or whose writes hang or fail, still takes
//! clients if no other member can. Clients have no writer until the member notices that, so it polls its peers every
//! second while it is refusing clients. So does a member whose data differs.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::SyncSender;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use protocol::rules::data_rank::{DataRank, outranks};
use protocol::rules::health::{HealthPolicy, is_healthy_and_unimpaired};
use protocol::types::observation::Observation;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which a peer still counts as serving after its agent stops answering. Matches Galera's suspect timeout.
const UNREACHABLE_GRACE_PERIOD: Duration = Duration::from_secs(5);

/// Tracks whether another member is serving clients. Holds `None` unless this member is refusing clients.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServingPeerMonitor(Arc<Mutex<Option<bool>>>);

impl ServingPeerMonitor {
    /// Starts the polling thread. It signals `wake_observer` whenever the result changes, so that health is
    /// re-evaluated at once.
    pub(crate) fn spawn(
        config: MemberConfig,
        policy: HealthPolicy,
        is_refusing_clients: impl Fn() -> bool + Send + 'static,
        wake_observer: SyncSender<()>,
    ) -> Result<ServingPeerMonitor> {
        let monitor = ServingPeerMonitor::default();
        let shared = Arc::clone(&monitor.0);
        std::thread::Builder::new().name("fallback-health".into()).spawn(move || {
            let mut last_serving = BTreeMap::new();
            loop {
                let peer_serving =
                    is_refusing_clients().then(|| poll_for_serving_peer(&config, policy, &mut last_serving));
                if peer_serving.is_none() {
                    last_serving.clear();
                }
                if std::mem::replace(&mut *shared.lock().unwrap_or_else(PoisonError::into_inner), peer_serving)
                    != peer_serving
                {
                    // If the channel is full, a wakeup is already pending.
                    let _ = wake_observer.try_send(());
                }
                std::thread::sleep(POLL_INTERVAL);
            }
        })?;
        Ok(monitor)
    }

    /// Returns whether another member accepts new clients. The answer is known (`Some`) only while this member is
    /// refusing clients or is the only data member in its component.
    pub(crate) fn is_another_member_serving(&self, own: &Observation) -> Option<bool> {
        let alone = own.wsrep.as_ref().is_some_and(|wsrep| wsrep.data_member_count() == 1);
        if alone { Some(false) } else { *self.0.lock().unwrap_or_else(PoisonError::into_inner) }
    }
}

/// Polls the peers and returns whether any is serving clients. `last_serving` maps each member index to the time when
/// that member was last seen serving.
///
/// A draining peer does not count, so that its clients can move to this member before it stops.
fn poll_for_serving_peer(
    config: &MemberConfig,
    policy: HealthPolicy,
    last_serving: &mut BTreeMap<u32, Option<Instant>>,
) -> bool {
    let (client, Ok((_, others))) = (AgentClient::from_config(config), config.self_and_peers()) else { return false };
    for peer in client.poll_cached_observations(&others) {
        let last = last_serving.entry(peer.member.index).or_insert_with(|| Some(Instant::now()));
        *last = match peer.observation() {
            Some(observation) => {
                (is_healthy_and_unimpaired(observation, policy) && !observation.is_draining()).then(Instant::now)
            }
            None => last.filter(|at| at.elapsed() < UNREACHABLE_GRACE_PERIOD),
        };
    }
    last_serving.values().any(Option::is_some)
}

/// Tracks whether a member with a better [`DataRank`] is serving clients. Polls only while this member differs.
#[derive(Debug, Clone, Default)]
pub(crate) struct BetterPeerMonitor(Arc<AtomicBool>);

impl BetterPeerMonitor {
    pub(crate) fn spawn(
        config: MemberConfig,
        policy: HealthPolicy,
        own_rank: impl Fn() -> Option<DataRank> + Send + 'static,
    ) -> Result<BetterPeerMonitor> {
        let monitor = BetterPeerMonitor::default();
        let shared = Arc::clone(&monitor.0);
        std::thread::Builder::new().name("better-peer".into()).spawn(move || {
            loop {
                let rank = own_rank().filter(|rank| *rank != DataRank::Agrees);
                shared.store(rank.is_some_and(|rank| poll_for_better_peer(&config, policy, rank)), Ordering::Relaxed);
                std::thread::sleep(POLL_INTERVAL);
            }
        })?;
        Ok(monitor)
    }

    pub(crate) fn is_better_peer_serving(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }
}

/// Returns whether a peer with a better rank than `own_rank` can serve the clients.
fn poll_for_better_peer(config: &MemberConfig, policy: HealthPolicy, own_rank: DataRank) -> bool {
    let (client, Ok((_, others))) = (AgentClient::from_config(config), config.self_and_peers()) else { return false };
    let peers = client.poll_cached_observations(&others);
    peers.iter().any(|peer| peer.observation().is_some_and(|o| outranks(o, own_rank, policy)))
}
