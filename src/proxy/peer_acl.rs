//! The ACL for HAProxy's peers port, over which the proxies share the writer.
//!
//! The peers protocol has no authentication, so anyone who can connect can change the writer. The ACL admits only the
//! other proxies. Their DNS names are resolved periodically, because an address can change when BOSH recreates a VM.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use anyhow::{Context, Result};
use host::files::{read_if_exists, write_atomically};
use host::log;
use host::net::dns::resolve_blocking;

use super::config::{PeerProxy, ProxyConfig};
use super::haproxy;

const RESOLVE_INTERVAL: Duration = Duration::from_secs(10);
/// Timeout for one DNS lookup. A late answer is used at the next refresh.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(1);

/// Keeps HAProxy's peers ACL in step with the other proxies' current IP addresses.
#[derive(Debug, Default)]
pub struct PeerAclUpdater {
    resolved_addresses: BTreeMap<String, IpAddr>,
    /// The addresses that HAProxy currently admits.
    applied_addresses: Vec<IpAddr>,
    /// For each proxy, the number of consecutive polls in which it was disconnected.
    disconnected_polls: BTreeMap<String, u32>,
}

impl PeerAclUpdater {
    /// Resolves the other proxies and writes the ACL file that HAProxy reads at start and reload.
    pub fn resolve_and_write(config: &ProxyConfig) -> Result<PeerAclUpdater> {
        let mut acl = PeerAclUpdater::default();
        acl.resolve_peers(&config.other_proxies);
        acl.applied_addresses = acl.sorted_addresses();
        write_acl_file(config, &acl.applied_addresses)?;
        Ok(acl)
    }

    /// Loads the ACL that an adopted HAProxy is already using.
    pub fn load_from_file(config: &ProxyConfig) -> PeerAclUpdater {
        let list = read_if_exists(&config.peer_acl_path()).ok().flatten().unwrap_or_default();
        PeerAclUpdater {
            applied_addresses: list.lines().filter_map(|line| line.parse().ok()).collect(),
            ..PeerAclUpdater::default()
        }
    }

    /// Starts a thread that resolves the other proxies every `RESOLVE_INTERVAL` and applies any change to HAProxy. A
    /// failed update is retried at the next refresh.
    pub fn spawn(mut self, config: ProxyConfig) -> Result<()> {
        std::thread::Builder::new().name("peer-acl".into()).spawn(move || {
            loop {
                self.refresh(&config);
                std::thread::sleep(RESOLVE_INTERVAL);
            }
        })?;
        Ok(())
    }

    fn refresh(&mut self, config: &ProxyConfig) {
        self.resolve_peers(&config.other_proxies);
        self.log_peer_connectivity(config);
        let mut addresses = self.sorted_addresses();
        if config.other_proxies.iter().any(|peer| !self.resolved_addresses.contains_key(&peer.address)) {
            // Keep the current addresses: one of them may belong to the proxy whose name did not resolve.
            addresses.extend(&self.applied_addresses);
            addresses.sort();
            addresses.dedup();
        }
        if addresses == self.applied_addresses {
            return;
        }
        match apply_acl(config, &addresses) {
            Ok(()) => {
                log::info("proxy.peers_updated", &[("addresses", &format!("{addresses:?}"))]);
                self.applied_addresses = addresses;
            }
            Err(e) => log::warn("proxy.peers_update_failed", &[("reason", &format!("{e:#}"))]),
        }
    }

    /// Logs when another proxy has been disconnected for several polls, and when it reconnects. A disconnected proxy
    /// chooses its writer independently.
    fn log_peer_connectivity(&mut self, config: &ProxyConfig) {
        const DISCONNECTED_POLL_THRESHOLD: u32 = 3;
        let Ok(peers) = haproxy::send_command(config, "show peers") else { return };
        for (proxy, connected) in parse_peer_connections(&peers) {
            let polls = self.disconnected_polls.entry(proxy.to_owned()).or_default();
            match (connected, *polls) {
                (true, DISCONNECTED_POLL_THRESHOLD..) => log::info("proxy.peer_up", &[("proxy", &proxy)]),
                (false, polls) if polls + 1 == DISCONNECTED_POLL_THRESHOLD => {
                    let reason =
                        "the proxy is down, unreachable, or connects from an unexpected address (see peers_from)";
                    log::warn("proxy.peer_down", &[("proxy", &proxy), ("reason", &reason)])
                }
                _ => {}
            }
            *polls = if connected { 0 } else { polls.saturating_add(1) };
        }
    }

    /// Resolves the peers' names. A peer whose lookup fails keeps its previous address.
    fn resolve_peers(&mut self, peers: &[PeerProxy]) {
        for peer in peers {
            if let Ok(found) = resolve_blocking(&peer.address, 0, RESOLVE_TIMEOUT) {
                self.resolved_addresses.insert(peer.address.clone(), found.ip());
            }
        }
    }

    fn sorted_addresses(&self) -> Vec<IpAddr> {
        let mut all: Vec<IpAddr> = self.resolved_addresses.values().copied().collect();
        all.sort();
        all.dedup();
        all
    }
}

/// Writes the ACL file for the next reload, then replaces the running worker's ACL atomically.
fn apply_acl(config: &ProxyConfig, addresses: &[IpAddr]) -> Result<()> {
    write_acl_file(config, addresses)?;
    let list = config.peer_acl_path();
    let list = list.display();
    let prepared = haproxy::send_command(config, &format!("prepare acl {list}"))?;
    let version = prepared.rsplit(':').next().and_then(|n| n.trim().parse::<u32>().ok());
    let version =
        version.with_context(|| format!("unexpected response from HAProxy to prepare acl: {:?}", prepared.trim()))?;
    let additions = addresses.iter().map(|address| format!("add acl @{version} {list} {address}"));
    haproxy::apply_commands(config, &additions.chain([format!("commit acl @{version} {list}")]).collect::<Vec<_>>())
}

fn write_acl_file(config: &ProxyConfig, addresses: &[IpAddr]) -> Result<()> {
    let lines: String = addresses.iter().map(|a| format!("{a}\n")).collect();
    write_atomically(&config.peer_acl_path(), lines.as_bytes(), 0o640).context("could not write the peer ACL file")
}

/// Parses HAProxy's `show peers` into each remote proxy's name and whether it is connected, in either direction.
fn parse_peer_connections(peers: &str) -> impl Iterator<Item = (&str, bool)> {
    peers.lines().filter_map(|line| {
        let (name, rest) = line.split_once("id=")?.1.split_once("(remote,")?;
        Some((name, rest.contains("last_status=ESTA")))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn peer_connections_are_parsed_from_show_peers() {
        let peers = "0x1: [30/Nov/2026:15:06:10] id=proxies disabled=0 flags=0x11 resync_timeout=2s task_calls=1\n\
                     \x20 0x2: id=proxy-1(remote,active) addr=10.0.0.9:9210 last_status=CONN last_hdshk=2s\n\
                     \x20 0x3: id=proxy-2(remote,active) addr=10.0.0.8:9210 last_status=ESTA last_hdshk=2s\n\
                     \x20 0x4: id=proxy-0(local,inactive) addr=unix:0 last_status=NONE last_hdshk=<NEVER>\n";
        assert_eq!(parse_peer_connections(peers).collect::<Vec<_>>(), [("proxy-1", false), ("proxy-2", true)]);
        assert_eq!(parse_peer_connections("Unknown command").count(), 0);
    }
}
