//! Configuration of `galera-proxy`, read from `galera-proxy.yml`.

use std::path::PathBuf;
use std::time::Duration;

use host::config::Config;
use serde::Deserialize;

/// The contents of `galera-proxy.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProxyConfig {
    /// Name of the BOSH instance that this proxy runs on.
    pub instance: String,
    /// Path to the `haproxy` executable.
    pub program: PathBuf,
    pub haproxy_config: PathBuf,
    /// Unix user that `galera-proxy` and HAProxy run as.
    pub user: String,
    /// Directory for the proxy's PID file, its lock file and HAProxy's admin socket.
    pub run_dir: PathBuf,
    pub log_dir: PathBuf,
    /// Files with secrets, which only `user` may read.
    pub private_files: Vec<PathBuf>,
    /// Certificate, key and CA files that HAProxy uses. A change to any of them triggers a reload.
    #[serde(default)]
    pub tls_files: Vec<PathBuf>,
    pub members: Vec<BackendMember>,
    /// Port of the HTTP health page.
    pub health_port: u16,
    /// `RLIMIT_NOFILE` of HAProxy.
    pub open_files: u64,
    pub timeouts: ProxyTimeouts,
}

impl ProxyConfig {
    /// Returns the socket on which HAProxy relays HTTP to the member's agent.
    pub fn relay_socket(&self, member: &BackendMember) -> PathBuf {
        self.run_dir.join(format!("agent-{}.sock", member.server_id))
    }
}

/// A cluster member as a server in HAProxy's backends.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BackendMember {
    /// BOSH instance name, such as `mysql/0`.
    pub name: String,
    /// BOSH instance ID.
    pub id: String,
    /// Server name in `haproxy.cfg`.
    pub server_name: String,
    /// Number in the name of the member's relay socket in `haproxy.cfg`.
    pub server_id: u32,
}

/// Delays and timeouts for starting and draining a proxy.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ProxyTimeouts {
    /// Delay after startup before BOSH continues, so that a load balancer can notice the proxy.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub startup_delay: Duration,
    /// Delay between closing the health port and closing the client ports during a drain.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub drain_delay: Duration,
    /// Time that connected clients get after a drain has closed the client ports.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub drain: Duration,
}

impl Config for ProxyConfig {
    fn validation_error(&self) -> Option<String> {
        if self.members.is_empty() {
            return Some("members: expected at least one".into());
        }
        let is_invalid = |b: &&BackendMember| {
            self.members.iter().filter(|o| o.server_id == b.server_id || o.server_name == b.server_name).count() > 1
        };
        let found = self.members.iter().find(is_invalid)?;
        Some(format!("members: {} needs a unique server_id and a unique server_name", found.name))
    }
}
