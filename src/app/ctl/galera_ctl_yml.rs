//! `galera-ctl.yml`, a minimal configuration for inspecting a cluster.
//!
//! It serves the `diagnose` errand, which may run on a VM that is not a member, and Galera clusters managed by systemd
//! or Puppet. Only the members' names and addresses are required. Other settings default to those of the distribution
//! packages.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use host::config::{
    self, AgentClientConfig, Config, ConfigError, MariaDbConfig, MemberConfig, MemberPaths, MemberTimeouts,
};
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use serde::Deserialize;

/// A configuration in either of the two formats that `galera-ctl` and the agent accept.
#[derive(Debug, Clone)]
pub enum MemberOrCtlConfig {
    /// The full `member.yml` of a BOSH-deployed member.
    Member(Box<MemberConfig>),
    /// The minimal `galera-ctl.yml`.
    Minimal(Box<MinimalCtlConfig>),
}

/// Contents of `galera-ctl.yml`, the minimal configuration for inspecting a cluster.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MinimalCtlConfig {
    /// Name of the local member; `None` if this machine is not a member.
    #[serde(default)]
    pub instance: Option<String>,
    /// Display name of this machine if it is not a member.
    #[serde(default)]
    pub runs_on: Option<String>,
    /// Unix user that `galera-ctl` switches to if started as root. On a member, defaults to the server's user.
    #[serde(default)]
    pub runs_as: Option<String>,
    pub cluster: CtlClusterConfig,
    /// Connection settings for the members' agents. Required by `status` and `diagnose`.
    #[serde(default)]
    pub agents: Option<AgentClientConfig>,
    /// Timeout for one request to an agent.
    #[serde(default = "default_agent_timeout", deserialize_with = "config::deserialize_duration")]
    pub agent_timeout: Duration,
    #[serde(default = "default_galera_port")]
    pub galera_port: u16,
    #[serde(default)]
    pub mariadb: CtlLocalServerConfig,
    /// Directory where the agent writes a small file to measure disk latency. Should be on the data directory's file
    /// system.
    #[serde(default = "default_state_dir")]
    pub state_dir: PathBuf,
    /// Files with secrets, which are made unreadable to other users at startup.
    #[serde(default)]
    pub private_files: Vec<PathBuf>,
}

/// Cluster name and member list in `galera-ctl.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CtlClusterConfig {
    /// The value of `wsrep_cluster_name`.
    pub name: String,
    pub members: Vec<CtlMemberEntry>,
}

/// One cluster member in `galera-ctl.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CtlMemberEntry {
    pub name: String,
    /// IP address or DNS name.
    pub address: String,
    /// Unique ID of the member; defaults to its name.
    #[serde(default)]
    pub id: Option<String>,
    #[serde(default)]
    pub az: Option<String>,
}

/// Local MariaDB server settings in `galera-ctl.yml`. The defaults match Debian's packages.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CtlLocalServerConfig {
    /// Unix user that `mariadbd` runs as.
    pub user: String,
    /// Path of `mariadbd`, used for `--wsrep-recover`.
    pub program: PathBuf,
    /// Path of `my.cnf`.
    pub defaults_file: PathBuf,
    pub data_dir: PathBuf,
    pub socket: PathBuf,
    pub error_log: PathBuf,
    pub port: u16,
    /// MariaDB account that authenticates through the Unix socket; defaults to `user`.
    pub admin_user: Option<String>,
}

impl Default for CtlLocalServerConfig {
    fn default() -> CtlLocalServerConfig {
        CtlLocalServerConfig {
            user: "mysql".into(),
            program: "/usr/sbin/mariadbd".into(),
            defaults_file: "/etc/mysql/my.cnf".into(),
            data_dir: "/var/lib/mysql".into(),
            socket: "/run/mysqld/mysqld.sock".into(),
            error_log: "/var/log/mysql/error.log".into(),
            port: 3306,
            admin_user: None,
        }
    }
}

/// Default timeouts, identical to those in the spec of the `mariadb` job.
const DEFAULT_TIMEOUTS: MemberTimeouts = MemberTimeouts {
    agent: Duration::from_secs(3),
    wsrep_recover_stall: Duration::from_secs(600),
    pc_recovery: Duration::from_secs(60),
    bootstrap_stall: Duration::from_secs(600),
    join_stall: Duration::from_secs(600),
    upgrade_stall: Duration::from_secs(600),
    stop: Duration::from_secs(240),
    drain: Duration::from_secs(600),
    drain_grace: Duration::from_secs(10),
    drain_unhealthy_peer: Duration::from_secs(20),
    post_start: Duration::from_secs(24 * 3600),
    post_deploy: Duration::from_secs(300),
};

fn default_agent_timeout() -> Duration {
    DEFAULT_TIMEOUTS.agent
}

fn default_galera_port() -> u16 {
    4567
}

fn default_state_dir() -> PathBuf {
    "/var/lib/galera-agent".into()
}

impl CtlClusterConfig {
    fn to_cluster(&self) -> ClusterTopology {
        let to_member = |(m, index): (&CtlMemberEntry, u32)| Member {
            name: m.name.clone(),
            id: m.id.clone().unwrap_or_else(|| m.name.clone()),
            index,
            az: m.az.clone(),
            address: m.address.clone(),
            bootstrap: false,
        };
        ClusterTopology {
            name: self.name.clone(),
            members: self.members.iter().zip(0..).map(to_member).collect(),
            arbitrators: Vec::new(),
        }
    }
}

impl Config for MinimalCtlConfig {
    fn validation_error(&self) -> Option<String> {
        let cluster = self.cluster.to_cluster();
        let agents_error = || self.agents.as_ref().and_then(AgentClientConfig::validation_error);
        let unknown_instance = || {
            let name = self.instance.as_ref().filter(|name| cluster.member(name).is_none())?;
            Some(format!("instance: expected the name of one of cluster.members, found {name:?}"))
        };
        cluster.validation_error().or_else(unknown_instance).or_else(agents_error)
    }
}

/// Loads `member.yml` or `galera-ctl.yml`. The formats are distinguished by `paths`, which only `member.yml` has.
pub fn load_ctl_config(path: &Path) -> Result<MemberOrCtlConfig, ConfigError> {
    if config::has_top_level_key(path, "paths")? {
        config::load(path).map(|config| MemberOrCtlConfig::Member(Box::new(config)))
    } else {
        config::load(path).map(|config| MemberOrCtlConfig::Minimal(Box::new(config)))
    }
}

impl MemberOrCtlConfig {
    /// Returns the settings for polling the cluster's agents. Fails if `galera-ctl.yml` has no `agents` section.
    pub fn client_config(&self) -> Result<ClusterClientConfig, ConfigError> {
        match self {
            MemberOrCtlConfig::Member(config) => Ok(ClusterClientConfig {
                cluster: config.cluster.clone(),
                agents: config.agents.clone(),
                agent_timeout: config.timeouts.agent,
                galera_port: config.mariadb.galera_port,
                local_name: config.instance.clone(),
            }),
            MemberOrCtlConfig::Minimal(config) => Ok(ClusterClientConfig {
                cluster: config.cluster.to_cluster(),
                agents: config.agents.clone().ok_or_else(|| {
                    ConfigError::in_config_file(
                        "agents: port, username and password are required to poll the members".into(),
                    )
                })?,
                agent_timeout: config.agent_timeout,
                galera_port: config.galera_port,
                local_name: config.instance.clone().or(config.runs_on.clone()).unwrap_or_else(|| "here".into()),
            }),
        }
    }

    /// Returns the Unix user to switch to if started as root. `None` on a non-member with no `runs_as` setting.
    pub fn run_as_user(&self) -> Option<&str> {
        match self {
            MemberOrCtlConfig::Member(config) => Some(&config.mariadb.user),
            MemberOrCtlConfig::Minimal(config) => {
                let server = config.instance.is_some().then_some(&config.mariadb.user);
                config.runs_as.as_ref().or(server).map(String::as_str)
            }
        }
    }

    /// Returns the files with secrets whose permissions this program must restrict.
    pub fn private_files(&self) -> &[PathBuf] {
        match self {
            // The supervisor and the agent restrict these files.
            MemberOrCtlConfig::Member(_) => &[],
            MemberOrCtlConfig::Minimal(config) => &config.private_files,
        }
    }

    /// Converts to the local member's full configuration. Settings that `galera-ctl.yml` lacks take the distribution's
    /// and the job's defaults.
    pub fn into_member_config(self) -> Result<MemberConfig, ConfigError> {
        match self {
            MemberOrCtlConfig::Member(config) => Ok(*config),
            MemberOrCtlConfig::Minimal(config) => config.into_member_config(),
        }
    }
}

impl MinimalCtlConfig {
    fn into_member_config(self) -> Result<MemberConfig, ConfigError> {
        let instance = self.instance.ok_or_else(|| {
            ConfigError::in_config_file("instance: must be set to this machine's name in cluster.members".into())
        })?;
        let agents = self.agents.unwrap_or_else(AgentClientConfig::placeholder);
        let server = self.mariadb;
        // A standalone server has no supervisor, so its paths point to a directory that does not exist.
        let unused_dir = self.state_dir.join("no-galera-start");
        Ok(MemberConfig {
            instance,
            cluster: self.cluster.to_cluster(),
            agents,
            mariadb: MariaDbConfig {
                admin_user: server.admin_user.unwrap_or_else(|| server.user.clone()),
                user: server.user,
                install_program: "/usr/bin/mariadb-install-db".into(),
                upgrade_program: "/usr/bin/mariadb-upgrade".into(),
                initial_bytes: 0,
                buffer_pool: None,
                binlog_max_disk_percent: None,
                series: None,
                tls: Vec::new(),
                program: server.program,
                defaults_file: server.defaults_file,
                data_dir: server.data_dir,
                socket: server.socket,
                error_log: server.error_log,
                port: server.port,
                admin_port: None,
                galera_port: self.galera_port,
            },
            paths: MemberPaths {
                run_dir: unused_dir.clone(),
                log_dir: unused_dir.clone(),
                tmp_dir: unused_dir.clone(),
                seed_file: unused_dir,
                state_dir: self.state_dir,
                private_files: self.private_files,
                persistent_disk: None,
            },
            certificate_expiries: BTreeMap::new(),
            hooks: None,
            auto_recovery: AutoRecovery::Errand,
            event_scheduler: false,
            max_open_files: 0,
            timeouts: MemberTimeouts { agent: self.agent_timeout, ..DEFAULT_TIMEOUTS },
        })
    }
}

/// The member list and connection settings needed to poll a cluster's agents.
#[derive(Debug, Clone)]
pub struct ClusterClientConfig {
    pub cluster: ClusterTopology,
    pub agents: AgentClientConfig,
    pub agent_timeout: Duration,
    pub galera_port: u16,
    /// Display name of the machine that does the polling.
    pub local_name: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn load_from_text(text: &str) -> Result<MemberOrCtlConfig, ConfigError> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("galera-ctl.yml");
        std::fs::write(&path, text).unwrap();
        load_ctl_config(&path)
    }

    const MEMBERS: &str = "cluster: {name: g, members: [{name: db1, address: 10.0.0.1}, {name: db2, address: db2}]}\n";

    // Covers: G3
    #[test]
    fn names_and_addresses_are_sufficient() {
        let member = load_from_text(&format!("instance: db1\n{MEMBERS}")).unwrap().into_member_config().unwrap();
        assert_eq!((member.cluster.members[0].id.as_str(), member.cluster.members[1].index), ("db1", 1));
        assert_eq!(member.mariadb.admin_user, "mysql");
        assert_eq!(member.mariadb.data_dir, Path::new("/var/lib/mysql"));
    }

    #[test]
    fn error_names_the_key_that_a_command_needs() {
        let config = load_from_text(MEMBERS).unwrap();
        assert!(config.client_config().unwrap_err().to_string().contains("agents: port, username and password"));
        assert!(config.into_member_config().unwrap_err().to_string().contains("instance"));
        let with_agents =
            load_from_text(&format!("runs_on: tool/0\n{MEMBERS}agents: {{port: 9200, username: u, password: p}}\n"));
        assert_eq!(with_agents.unwrap().client_config().unwrap().local_name, "tool/0");
    }

    #[test]
    fn invalid_file_error_names_the_key_path() {
        for (text, expected) in [
            (format!("instance: db3\n{MEMBERS}"), "db3"),
            (format!("instanze: db1\n{MEMBERS}"), "instanze"),
            (MEMBERS.replace("db2, address", "db1, address"), "cluster.members[1].name"),
            (MEMBERS.replace("address: db2", "adress: db2"), "cluster.members[1]"),
            ("[".into(), "YAML"),
        ] {
            let error = load_from_text(&text).map(|_| ()).unwrap_err().to_string();
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }

    #[test]
    fn default_timeouts_match_the_job_spec() {
        let rendered: MemberConfig = config::parse(include_str!("../../../spec/golden/member.json")).unwrap();
        assert_eq!(format!("{DEFAULT_TIMEOUTS:?}"), format!("{:?}", rendered.timeouts));
    }
}
