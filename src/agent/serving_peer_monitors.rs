//! Last-resort health: a member that is out of rotation, or whose writes hang or fail, still takes
//! clients if no other member can. Clients have no writer until the member notices that, so it polls its peers every
//! second while it is refusing clients. So does a member whose data differs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::mpsc::SyncSender;
use std::time::{Duration, Instant};

use anyhow::Result;
use host::agent_api::client::AgentClient;
use host::config::MemberConfig;
use protocol::rules::data_rank::{DataRank, data_rank, outranks};
use protocol::rules::health::{HealthPolicy, is_healthy_and_unimpaired};
use protocol::timers::SUSPECT_TIMEOUT;
use protocol::types::observation::{Observation, PeerStatus};
use tokio::sync::watch;

use crate::snapshot::ObservationSnapshot;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time for which a peer still counts as serving after its agent stops answering.
const UNREACHABLE_GRACE_PERIOD: Duration = SUSPECT_TIMEOUT;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct ServingPeers {
    /// `None` unless this member is refusing clients.
    is_any_serving: Option<bool>,
    is_better_serving: bool,
}

/// Tracks which other members are serving clients.
#[derive(Debug, Clone)]
pub(crate) struct ServingPeerMonitor(watch::Receiver<ServingPeers>);

impl ServingPeerMonitor {
    /// Starts the polling thread. It signals `wake_observer` whenever the result changes, so that health is
    /// re-evaluated at once.
    pub(crate) fn spawn(
        config: MemberConfig,
        policy: HealthPolicy,
        recent_snapshot: impl Fn() -> Option<Arc<ObservationSnapshot>> + Send + 'static,
        wake_observer: SyncSender<()>,
    ) -> Result<ServingPeerMonitor> {
        let (publish, result) = watch::channel(ServingPeers::default());
        let mut poller = PeerPoller { config, policy, last_serving: BTreeMap::new() };
        std::thread::Builder::new().name("serving-peers".into()).spawn(move || {
            loop {
                let serving = poller.poll(recent_snapshot().as_deref());
                if publish.send_replace(serving) != serving {
                    // If the channel is full, a wakeup is already pending.
                    let _ = wake_observer.try_send(());
                }
                std::thread::sleep(POLL_INTERVAL);
            }
        })?;
        Ok(ServingPeerMonitor(result))
    }

    /// Returns whether another member accepts new clients. The answer is known (`Some`) only while this member is
    /// refusing clients or is the only data member in its component.
    pub(crate) fn is_another_member_serving(&self, own: &Observation) -> Option<bool> {
        let alone = own.wsrep.as_ref().is_some_and(|wsrep| wsrep.data_member_count() == 1);
        if alone { Some(false) } else { self.0.borrow().is_any_serving }
    }

    /// Returns whether a member with a better [`DataRank`] is serving clients.
    pub(crate) fn is_better_peer_serving(&self) -> bool {
        self.0.borrow().is_better_serving
    }
}

struct PeerPoller {
    config: MemberConfig,
    policy: HealthPolicy,
    /// By member index, when that member was last seen serving.
    last_serving: BTreeMap<u32, Option<Instant>>,
}

impl PeerPoller {
    fn poll(&mut self, own: Option<&ObservationSnapshot>) -> ServingPeers {
        let is_refusing =
            own.is_some_and(|own| own.observation.out_of_rotation || own.health.state.is_write_impaired());
        let rank = own.map_or(DataRank::Agrees, |own| data_rank(&own.observation));
        let peers = match self.config.self_and_peers() {
            Ok((_, others)) if is_refusing || rank != DataRank::Agrees => {
                AgentClient::from_config(&self.config).poll_cached_observations(&others)
            }
            _ => Vec::new(),
        };
        if !is_refusing {
            self.last_serving.clear();
        }
        ServingPeers {
            is_any_serving: is_refusing.then(|| self.is_any_serving(&peers)),
            is_better_serving: peers.iter().filter_map(PeerStatus::observation).any(|o| outranks(o, rank, self.policy)),
        }
    }

    /// A draining peer does not count, so that its clients can move to this member before it stops.
    fn is_any_serving(&mut self, peers: &[PeerStatus]) -> bool {
        for peer in peers {
            let last = self.last_serving.entry(peer.member.index).or_insert_with(|| Some(Instant::now()));
            *last = match peer.observation() {
                Some(o) => (is_healthy_and_unimpaired(o, self.policy) && !o.is_draining()).then(Instant::now),
                None => last.filter(|at| at.elapsed() < UNREACHABLE_GRACE_PERIOD),
            };
        }
        self.last_serving.values().any(Option::is_some)
    }
}
