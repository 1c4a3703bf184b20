//! Which ports of the peers this VM reaches.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use protocol::types::member::Member;
use protocol::types::observation::PeerPortProbes;

use crate::ports::probe_port;

/// How long a connect to a peer may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Pause between two rounds.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// What was met so long ago says nothing any more: the round since then hangs, on a name server mostly.
const MAX_RESULT_AGE: Duration = Duration::from_secs(15);

/// Knocks at the peers' ports, round by round, beside the observations: a peer whose VM is off takes seconds to
/// find out, a name server that is gone even more, and what is said of the own member must not be late by that.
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
    /// At these ports of these members.
    pub fn new(peers: Vec<Member>, agent_port: u16, galera_port: u16) -> Arc<PeerPortProber> {
        Arc::new(PeerPortProber { peers, agent_port, galera_port, state: Mutex::default() })
    }

    /// What the last round met; the first one is waited for. Where it is old, the next one begins.
    pub fn latest_results(self: &Arc<PeerPortProber>) -> Vec<PeerPortProbes> {
        {
            let Ok(mut state) = self.state.lock() else { return Vec::new() };
            if let Some((at, results)) = state.last.clone() {
                if !state.running && at.elapsed() >= PROBE_INTERVAL {
                    let prober = Arc::clone(self);
                    let spawned = std::thread::Builder::new().name("knocks".into()).spawn(move || prober.probe_all());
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

    #[test]
    // G11: what an observer reaches is told, and a peer that takes long makes nobody wait.
    // Covers: G11
    fn only_the_first_probe_round_blocks() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
        let open = listener.local_addr().expect("its address").port();
        let peer = Member { address: "127.0.0.1".into(), ..member(1) };
        let prober = PeerPortProber::new(vec![peer], open, open);
        assert_eq!(
            prober.latest_results().first().map(|p| (p.agent, p.galera)),
            Some((PortProbe::Open, PortProbe::Open))
        );
        prober.state.lock().expect("the state").running = true;
        assert_eq!(prober.latest_results().len(), 1, "a round that hangs is not waited for");
    }
}
