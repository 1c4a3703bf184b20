//! Probes whether this VM can reach the agent and Galera ports of the other members.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use host::net::ports::probe_port;
use protocol::types::cluster_topology::Member;
use protocol::types::observation::PeerPortProbes;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum age of port probe results. Older ones are discarded, because the next round must be hanging, usually on DNS.
const MAX_RESULT_AGE: Duration = Duration::from_secs(15);

/// Probes the peers' ports on a background thread. A powered-off VM takes seconds to detect and a dead DNS server
/// longer, which must not delay the observation of the local member.
#[derive(Debug)]
pub struct PeerPortProber {
    peers: Vec<Member>,
    agent_port: u16,
    galera_port: u16,
    state: Mutex<PortProberState>,
}

#[derive(Debug, Default)]
struct PortProberState {
    running: bool,
    last: Option<(Instant, Vec<PeerPortProbes>)>,
}

impl PeerPortProber {
    pub fn new(peers: Vec<Member>, agent_port: u16, galera_port: u16) -> Arc<PeerPortProber> {
        Arc::new(PeerPortProber { peers, agent_port, galera_port, state: Mutex::default() })
    }

    /// Returns the results of the last probe round, and starts another round if one is due. Blocks only for the first
    /// round.
    pub fn latest_results_and_refresh(self: &Arc<PeerPortProber>) -> Vec<PeerPortProbes> {
        {
            let Ok(mut state) = self.state.lock() else { return Vec::new() };
            if let Some((at, results)) = state.last.clone() {
                if !state.running && at.elapsed() >= PROBE_INTERVAL {
                    let prober = Arc::clone(self);
                    let spawned =
                        std::thread::Builder::new().name("port-probe".into()).spawn(move || prober.probe_all());
                    state.running = spawned.is_ok();
                }
                return if at.elapsed() < MAX_RESULT_AGE { results } else { Vec::new() };
            }
        }
        self.probe_all()
    }

    fn probe_all(&self) -> Vec<PeerPortProbes> {
        let results: Vec<PeerPortProbes> = std::thread::scope(|scope| {
            let probes: Vec<_> = self
                .peers
                .iter()
                .map(|peer| {
                    scope.spawn(|| PeerPortProbes {
                        name: peer.name.clone(),
                        agent: probe_port(&peer.address, self.agent_port, CONNECT_TIMEOUT),
                        galera: probe_port(&peer.address, self.galera_port, CONNECT_TIMEOUT),
                    })
                })
                .collect();
            probes.into_iter().filter_map(|probe| probe.join().ok()).collect()
        });
        if let Ok(mut state) = self.state.lock() {
            *state = PortProberState { running: false, last: Some((Instant::now(), results.clone())) };
        }
        results
    }
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use protocol::fixtures::member;
    use protocol::types::observation::PortProbe;

    use super::*;

    // Peer reachability is reported, and a slow peer does not delay the caller.
    // Covers: G11
    #[test]
    fn only_the_first_probe_round_blocks() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let open = listener.local_addr().expect("the listener address").port();
        let peer = Member { address: "127.0.0.1".into(), ..member(1) };
        let prober = PeerPortProber::new(vec![peer], open, open);
        assert_eq!(
            prober.latest_results_and_refresh().first().map(|p| (p.agent, p.galera)),
            Some((PortProbe::Open, PortProbe::Open))
        );
        prober.state.lock().expect("the state lock").running = true;
        assert_eq!(prober.latest_results_and_refresh().len(), 1, "a hanging round must not block the caller");
    }
}
