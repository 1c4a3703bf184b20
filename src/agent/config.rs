//! The agent's configuration file.

use std::path::PathBuf;

use host::config::{Config, DataCheckConfig, ListenTls, Secret};
use serde::Deserialize;

/// Contents of `galera-agent.yml`, the agent's configuration.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentConfig {
    /// Path of the local member's `member.yml`.
    pub member: PathBuf,
    pub listen: ListenAddress,
    pub username: String,
    pub password: Secret,
    /// Old password that the agent still accepts during a password rotation.
    #[serde(default)]
    pub previous_password: Option<Secret>,
    /// Password of the read-only user `monitoring`.
    #[serde(default)]
    pub monitoring_password: Option<Secret>,
    /// Whether the health check reports a read-only server as healthy.
    pub available_when_read_only: bool,
    #[serde(default)]
    pub data_check: DataCheckConfig,
    /// TLS settings for the agent's port; `None` means plain HTTP.
    #[serde(default)]
    pub tls: Option<ListenTls>,
    /// Directory for the agent's pid file and lock.
    pub run_dir: PathBuf,
    pub log_dir: PathBuf,
    /// Files with secrets, which are made unreadable to other users at startup.
    pub private_files: Vec<PathBuf>,
    /// Unix user that the agent runs as.
    pub user: String,
}

/// IP address and TCP port on which the agent listens.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenAddress {
    pub address: std::net::IpAddr,
    pub port: u16,
}

impl Config for AgentConfig {
    fn validation_error(&self) -> Option<String> {
        self.password.reveal().is_empty().then(|| "password: expected a password, found an empty string".into())
    }
}
