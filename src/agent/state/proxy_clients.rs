//! Asks the proxies who their clients are.
//!
//! An agent cannot call a proxy. But each proxy always has a request waiting for the writer status, so the agent answers
//! that early and asks for the list. An idle cluster thus pays nothing.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use host::agent_api::routes::{ProxyClientsBody, WRITER_WAIT};
use tokio::sync::watch;
use tokio::time::timeout;
use workload::report::ProxiedClients;

/// Time after which the sessions of a proxy that has not answered are shown with that proxy's address.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct ProxyClients(watch::Sender<BTreeMap<String, Proxy>>);

#[derive(Debug)]
struct Proxy {
    polled_at: Instant,
    /// When the list was last wanted. The next two fields follow it as the proxy is asked, and as it answers.
    wanted_at: Option<Instant>,
    asked_at: Option<Instant>,
    answered: Option<Instant>,
    clients: BTreeMap<String, String>,
}

impl ProxyClients {
    /// Completes when the proxy should send its list. Call it for each request of the proxy.
    pub(crate) async fn wait_until_wanted(&self, name: &str) {
        self.0.send_if_modified(|proxies| {
            let new = Proxy {
                polled_at: Instant::now(),
                wanted_at: None,
                asked_at: None,
                answered: None,
                clients: BTreeMap::new(),
            };
            proxies.entry(name.to_owned()).or_insert(new).polled_at = Instant::now();
            false
        });
        let _ = self.0.subscribe().wait_for(|all| all.get(name).is_some_and(|it| it.wanted_at > it.asked_at)).await;
        self.0.send_if_modified(|proxies| {
            proxies.entry(name.to_owned()).and_modify(|proxy| proxy.asked_at = proxy.wanted_at);
            false
        });
    }

    pub(crate) fn on_report(&self, ProxyClientsBody { proxy, clients }: ProxyClientsBody) {
        self.0.send_modify(|proxies| {
            proxies.entry(proxy).and_modify(|it| (it.answered, it.clients) = (it.asked_at, clients));
        });
    }

    /// Returns the current clients of all proxies that answer in time.
    pub(crate) async fn collect(&self) -> ProxiedClients {
        let now = Some(Instant::now());
        self.0.send_modify(|proxies| {
            proxies.retain(|_, proxy| proxy.polled_at.elapsed() < WRITER_WAIT + ANSWER_TIMEOUT);
            proxies.values_mut().for_each(|proxy| proxy.wanted_at = now);
        });
        let mut proxies = self.0.subscribe();
        let have_answered = |all: &BTreeMap<_, Proxy>| all.values().all(|it| it.wanted_at < now || it.answered >= now);
        let _ = timeout(ANSWER_TIMEOUT, proxies.wait_for(have_answered)).await;
        let mut found = ProxiedClients::new();
        // An earlier list could name the former client of a port.
        for (name, proxy) in proxies.borrow().iter().filter(|(_, proxy)| proxy.answered >= now) {
            found.extend(proxy.clients.iter().map(|(seen, client)| (seen.clone(), (client.clone(), name.clone()))));
        }
        found
    }
}
