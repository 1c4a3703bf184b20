//! Configuration of the smoke test, read from `galera-smoke.yml`.

use std::path::PathBuf;
use std::time::Duration;

use host::config::{Config, Secret};
use serde::Deserialize;

/// The contents of `galera-smoke.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SmokeConfig {
    /// Endpoints to write through: the proxies, or the members if there are no proxies.
    pub endpoints: Vec<SqlEndpoint>,
    /// Members on which each write must be readable.
    pub members: Vec<SqlEndpoint>,
    /// Unix user to switch to if started as root.
    pub run_as_user: String,
    /// The seeded MariaDB account that the test connects as.
    pub user: String,
    pub password: Secret,
    /// Database reserved for the smoke test.
    pub database: String,
    /// TLS settings for the smoke test's SQL connections. Set if the members accept TLS.
    #[serde(default)]
    pub tls: Option<SmokeTlsConfig>,
    /// Timeout for connecting, and for each read or write on the connection.
    #[serde(deserialize_with = "host::config::deserialize_duration")]
    pub step_timeout: Duration,
    /// Files with secrets, which only `run_as_user` may read.
    pub private_files: Vec<PathBuf>,
}

/// The SQL address of a proxy or a member.
#[derive(Debug, Clone, Deserialize, displaydoc::Display)]
#[serde(deny_unknown_fields)]
#[displaydoc("{name} ({address}:{port})")]
pub struct SqlEndpoint {
    /// BOSH instance name.
    pub name: String,
    /// IP address or DNS name.
    pub address: String,
    pub port: u16,
}

/// TLS settings for the smoke test's SQL connections. The certificate chain is verified but the host name is not,
/// because members are contacted by address.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SmokeTlsConfig {
    /// Path to the CA certificate that signed the members' certificates.
    pub ca: PathBuf,
}

impl Config for SmokeConfig {
    fn validation_error(&self) -> Option<String> {
        if self.endpoints.is_empty() || self.members.is_empty() {
            return Some("endpoints and members: expected at least one of each".into());
        }
        if self.step_timeout.is_zero() {
            return Some("step_timeout: must not be 0".into());
        }
        self.password.reveal().is_empty().then(|| "password: expected a password, found an empty string".into())
    }
}
