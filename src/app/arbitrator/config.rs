//! `galera-arbitrator.yml`.

use std::path::PathBuf;
use std::time::Duration;

use host::config::{AgentClientConfig, Config, ListenAddress, ListenTls};
use protocol::types::member::{Arbitrator, ClusterTopology};
use serde::Deserialize;

/// What an arbitrator needs to know.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ArbitratorConfig {
    /// Which of `cluster.arbitrators` this is (its name).
    pub instance: String,
    /// The members, and the arbitrators.
    pub cluster: ClusterTopology,
    /// How the members' agents are asked; whoever asks here shows the same name and password.
    pub agents: AgentClientConfig,
    /// Where this arbitrator's own agent listens.
    pub listen: ListenAddress,
    /// HTTPS instead of HTTP.
    #[serde(default)]
    pub tls: Option<ListenTls>,
    /// `garbd`.
    pub garbd: GarbdConfig,
    /// Pid file, lock, garbd's working directory.
    pub run_dir: PathBuf,
    /// Logs.
    pub log_dir: PathBuf,
    /// Files that nobody else may read.
    pub private_files: Vec<PathBuf>,
    /// The user that all of it runs as.
    pub user: String,
    /// One question to an agent.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub agent_timeout: Duration,
    /// SIGTERM to garbd before SIGKILL.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub stop_timeout: Duration,
}

/// Galera's arbitrator daemon.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct GarbdConfig {
    /// The program.
    pub program: PathBuf,
    /// The members' group port.
    pub galera_port: u16,
    /// Its provider options: those of the members' that concern the group.
    pub options: String,
}

impl ArbitratorConfig {
    /// This arbitrator.
    pub fn own_arbitrator(&self) -> Option<&Arbitrator> {
        self.cluster.arbitrators.iter().find(|a| a.name == self.instance)
    }
}

impl Config for ArbitratorConfig {
    fn validation_error(&self) -> Option<String> {
        let unknown_instance_error =
            || Some(format!("instance: expected the name of one of cluster.arbitrators, found {:?}", self.instance));
        // Its saved view would let it take part in a restore that the members do not count on.
        let check_pc_recovery = || {
            let off = self.garbd.options.split(';').any(|option| option.trim() == "pc.recovery=false");
            (!off).then(|| "garbd.options: expected pc.recovery=false among them".to_owned())
        };
        let check_instance = || if self.own_arbitrator().is_none() { unknown_instance_error() } else { None };
        self.cluster
            .validation_error()
            .or_else(check_instance)
            .or_else(check_pc_recovery)
            .or_else(|| self.agents.validation_error())
    }
}
