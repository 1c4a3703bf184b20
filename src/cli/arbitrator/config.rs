//! Configuration of `galera-arbitrator`, read from `galera-arbitrator.yml`.

use std::path::PathBuf;
use std::time::Duration;

use agent::config::ListenAddress;
use host::config::{AgentClientConfig, Config, ListenTls};
use protocol::types::cluster_topology::{Arbitrator, ClusterTopology};
use serde::Deserialize;

/// The contents of `galera-arbitrator.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArbitratorConfig {
    /// Name of this arbitrator; must be listed in `cluster.arbitrators`.
    pub instance: String,
    pub cluster: ClusterTopology,
    /// Settings for calling the members' agents. The arbitrator's own API accepts the same credentials.
    pub agents: AgentClientConfig,
    /// Password of the read-only user `monitoring`.
    #[serde(default)]
    pub monitoring_password: Option<host::config::Secret>,
    /// Listen address of the arbitrator's status API.
    pub listen: ListenAddress,
    /// TLS settings for the arbitrator's status API; `None` means plain HTTP.
    #[serde(default)]
    pub tls: Option<ListenTls>,
    pub garbd: GarbdConfig,
    /// Directory for the arbitrator's PID file and lock file. Also garbd's working directory.
    pub run_dir: PathBuf,
    pub log_dir: PathBuf,
    /// Files with secrets, which only `user` may read.
    pub private_files: Vec<PathBuf>,
    /// Unix user that the arbitrator and garbd run as.
    pub user: String,
    /// Timeout for one request to a member's agent.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub agent_timeout: Duration,
}

/// Settings for `garbd`, Galera's arbitrator daemon.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GarbdConfig {
    /// Path to the `garbd` executable.
    pub program: PathBuf,
    /// The members' Galera group communication port.
    pub galera_port: u16,
    /// Galera provider options for garbd: the subset of the members' options that affects group communication.
    pub options: String,
}

impl ArbitratorConfig {
    /// Returns this arbitrator's entry in `cluster.arbitrators`.
    pub fn own_arbitrator(&self) -> Option<&Arbitrator> {
        self.cluster.arbitrators.iter().find(|a| a.name == self.instance)
    }
}

impl Config for ArbitratorConfig {
    fn validation_error(&self) -> Option<String> {
        let unknown_instance_error =
            || Some(format!("instance: expected the name of one of cluster.arbitrators, found {:?}", self.instance));
        // With a saved view, garbd could take part in a PC recovery in which the members do not expect its vote.
        let check_pc_recovery = || {
            let off = self.garbd.options.split(';').any(|option| option.trim() == "pc.recovery=false");
            (!off).then(|| "garbd.options: must include pc.recovery=false".to_owned())
        };
        let check_instance = || if self.own_arbitrator().is_none() { unknown_instance_error() } else { None };
        self.cluster
            .validation_error()
            .or_else(check_instance)
            .or_else(check_pc_recovery)
            .or_else(|| self.agents.validation_error())
    }
}
