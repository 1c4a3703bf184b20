//! Loads and validates the YAML configuration files. Unknown keys are rejected, errors name the key's path, and
//! defaults come from the BOSH job specs.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use galera::release_series::ReleaseSeries;
use nix::unistd::Uid;
use protocol::types::auto_recovery_property::AutoRecovery;
use protocol::types::cluster_topology::{ClusterTopology, Member};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::files::safe_path;
use crate::mariadbd::sizing::SizingConfig;

/// Invalid configuration or operator input. The program exits with code 2 and changes nothing.
#[derive(Debug)]
pub struct ConfigError(String);

impl ConfigError {
    /// Creates an error about a configuration key. `message` should start with the key's path.
    pub fn in_config_file(message: String) -> ConfigError {
        ConfigError(format!("configuration: {message}"))
    }

    /// Creates an error about other invalid operator input, such as a command-line argument.
    pub fn new(message: impl Into<String>) -> ConfigError {
        ConfigError(message.into())
    }
}

impl std::fmt::Display for ConfigError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ConfigError {}

/// The parsed content of a configuration file.
pub trait Config: DeserializeOwned {
    /// Checks the constraints that deserialization cannot. Returns a message that names the offending key, or `None` if
    /// the configuration is valid.
    fn validation_error(&self) -> Option<String>;
}

/// Reads, parses and validates a configuration file.
pub fn load<C: Config>(path: &Path) -> Result<C, ConfigError> {
    let to_error = |message: String| ConfigError(format!("configuration {}: {message}", path.display()));
    let text = read_trusted_file(path).map_err(to_error)?;
    parse(&text).map_err(to_error)
}

/// Reads a configuration file. The file controls what root does, so root reads it only if no other user can modify it.
/// It contains passwords, so a `bosh ssh` user needs `sudo` to read it.
fn read_trusted_file(path: &Path) -> Result<String, String> {
    let trusted_path = match Uid::effective().is_root() && path.exists() {
        // Read the resolved path that was checked, because a symlink could be changed in the meantime.
        true => safe_path::resolve_trusted_path(path).map_err(|e| format!("unsafe to use as root: {e:#}"))?,
        false => path.to_path_buf(),
    };
    fs::read_to_string(trusted_path).map_err(|e| match e.kind() {
        std::io::ErrorKind::PermissionDenied => "only root can read this file; run this with sudo".into(),
        std::io::ErrorKind::NotFound => "there is no such file on this VM".into(),
        _ => format!("cannot be read: {e}"),
    })
}

/// Parses YAML. Errors give only the line and column, because the parser's message quotes the input, which may contain
/// a password.
fn parse_yaml(text: &str) -> Result<serde_json::Value, String> {
    serde_yaml::from_str(text).map_err(|e| match e.location() {
        Some(at) => format!("is not YAML: line {}, column {}", at.line(), at.column()),
        None => "is not YAML".into(),
    })
}

/// Parses and validates the text of a configuration file. Programs use [`load`], which also checks the path.
pub fn parse<C: Config>(text: &str) -> Result<C, String> {
    // Parse in two steps, because the YAML parser alone does not report the path of an invalid key.
    let tree = parse_yaml(text)?;
    // Serde's error for a non-mapping would quote the whole file.
    if !tree.is_object() {
        return Err("expected keys and values (a YAML mapping), found none".into());
    }
    let config: C = serde_path_to_error::deserialize(tree).map_err(|e| {
        let (path, message) = (e.path().to_string(), e.inner().to_string());
        if path == "." { message } else { format!("{path}: {message}") }
    })?;
    match config.validation_error() {
        Some(error) => Err(error),
        None => Ok(config),
    }
}

/// Deserializes a duration with a unit, such as `60s` or `10m`, of at most one year.
pub fn deserialize_duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    /// Longest duration accepted in a configuration file. The limit keeps deadline arithmetic from overflowing.
    const MAX_DURATION: Duration = Duration::from_secs(366 * 24 * 3600);
    let text = String::deserialize(deserializer)?;
    let found = humantime::parse_duration(&text).map_err(|e| e.to_string());
    found
        .and_then(|d| if d <= MAX_DURATION { Ok(d) } else { Err("more than a year".into()) })
        .map_err(|e| serde::de::Error::custom(format!("expected a duration such as 60s or 10m, found {text:?}: {e}")))
}

fn deserialize_some_duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    deserialize_duration(deserializer).map(Some)
}

/// Contents of `member.yml`, the configuration shared by all executables on a member's VM.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberConfig {
    /// Name of the local member in `cluster.members`.
    pub instance: String,
    pub cluster: ClusterTopology,
    pub agents: AgentClientConfig,
    pub mariadb: MariaDbConfig,
    pub paths: MemberPaths,
    /// Whether the members bootstrap the cluster automatically when a proof exists.
    pub auto_recovery: AutoRecovery,
    /// Whether only one member, the writer, accepts application writes. True if the deployment has proxies.
    #[serde(default)]
    pub single_writer: bool,
    /// Whether scheduled events run, on the member that holds the writer role.
    #[serde(default)]
    pub event_scheduler: bool,
    /// `RLIMIT_NOFILE` of `mariadbd`.
    pub max_open_files: u64,
    pub timeouts: MemberTimeouts,
    /// Certificate expiry times in Unix seconds, keyed by the BOSH property that supplies the certificate.
    #[serde(default)]
    pub certificate_expiries: BTreeMap<String, u64>,
    #[serde(default)]
    pub hooks: Option<OperatorHooksConfig>,
}

/// Location and timeout of the operator's hook executables, which run on cluster events.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorHooksConfig {
    /// Absolute path that contains one subdirectory per hook type. A `*` component matches any directory.
    pub directory: String,
    /// Timeout for each hook executable.
    #[serde(deserialize_with = "deserialize_duration")]
    pub timeout: Duration,
}

impl OperatorHooksConfig {
    fn validation_error(&self) -> Option<String> {
        (!self.directory.starts_with('/'))
            .then(|| format!("hooks.directory: expected an absolute path, found {:?}", self.directory))
    }
}

/// Port, Basic auth credentials and TLS settings for connecting to the members' agents.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentClientConfig {
    /// The agent's TCP port, which is the same on all members.
    pub port: u16,
    pub username: String,
    pub password: Secret,
    /// The previous agent password, used during a rotation for agents that do not have the new one yet.
    #[serde(default)]
    pub previous_password: Option<Secret>,
    /// TLS settings for agent requests; `None` means plain HTTP.
    #[serde(default)]
    pub tls: Option<AgentClientTls>,
}

/// Client-side TLS settings for connecting to the agents.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentClientTls {
    /// CA certificate that signed the agents' certificates.
    pub ca: PathBuf,
    /// Client certificate, for agents that require mutual TLS.
    #[serde(default)]
    pub certificate: Option<PathBuf>,
    #[serde(default)]
    pub private_key: Option<PathBuf>,
    /// Server name expected in the agents' certificates.
    pub server_name: String,
    /// Whether to fall back to HTTP for an agent without TLS, while a deployment migrates to HTTPS.
    #[serde(default)]
    pub allow_plaintext: bool,
}

/// A password that is redacted in logs and error messages.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl<'de> Deserialize<'de> for Secret {
    /// Deserializes without quoting the value in errors. The derived implementation would leak an unquoted numeric
    /// password in its type error.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Secret, D::Error> {
        match serde_json::Value::deserialize(deserializer)? {
            serde_json::Value::String(text) => Ok(Secret(text)),
            _ => Err(serde::de::Error::custom("expected a string; put the value in quotes")),
        }
    }
}

impl From<String> for Secret {
    fn from(text: String) -> Secret {
        Secret(text)
    }
}

impl Secret {
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(secret)")
    }
}

/// Programs, paths and ports of the local MariaDB server.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MariaDbConfig {
    /// Unix user that runs the supervisor, `mariadbd` and the agent.
    pub user: String,
    /// MariaDB release series of the installed server, such as 10.11.
    #[serde(default)]
    pub series: Option<ReleaseSeries>,
    /// Path of `mariadbd`.
    pub program: PathBuf,
    /// Path of `mariadb-install-db`.
    pub install_program: PathBuf,
    /// Path of `mariadb-upgrade`.
    pub upgrade_program: PathBuf,
    /// Path of `my.cnf`.
    pub defaults_file: PathBuf,
    pub data_dir: PathBuf,
    #[serde(default)]
    pub sizing: SizingConfig,
    /// Share of the data directory's disk that binary logs may use.
    pub binlog_max_disk_percent: u8,
    /// Age at which a binary log is purged, once it is archived; 0 for never.
    #[serde(default)]
    pub binlog_expire_secs: u64,
    pub socket: PathBuf,
    pub error_log: PathBuf,
    /// `None` if auditing is off.
    #[serde(default)]
    pub audit_log: Option<PathBuf>,
    pub port: u16,
    /// Settings of the administrative port (`extra_port`); `None` if the server has none.
    #[serde(default)]
    pub admin_port: Option<AdminPortConfig>,
    /// Galera group communication port.
    pub galera_port: u16,
    /// MariaDB administrator account, authenticated through the Unix socket.
    pub admin_user: String,
    /// TLS files that `my.cnf` configures for client connections and for replication.
    #[serde(default)]
    pub tls: Vec<ListenTls>,
}

/// The `extra_port` that `my.cnf` configures; see [`crate::sql::admin_port`].
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdminPortConfig {
    pub port: u16,
    /// Whether the server offers TLS to SQL clients.
    pub tls: bool,
}

/// Directories and files that this release manages on a member's VM.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberPaths {
    /// Directory for the member state, fence and journal. Must be on the persistent disk, outside the data directory.
    pub state_dir: PathBuf,
    /// Directory for pid files, locks and sockets.
    pub run_dir: PathBuf,
    pub log_dir: PathBuf,
    /// Directory for `mariadbd`'s temporary files.
    pub tmp_dir: PathBuf,
    /// Path of `seed.yml`.
    pub seed_file: PathBuf,
    /// Files with secrets, which are made unreadable to other users at startup.
    pub private_files: Vec<PathBuf>,
    /// Mount point of the persistent disk, which must be mounted before anything is written. `None` if the deployment
    /// has no persistent disk.
    #[serde(default)]
    pub persistent_disk: Option<PathBuf>,
}

/// Timeouts used by the supervisor and the BOSH lifecycle hooks.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberTimeouts {
    /// Timeout for one request to a peer's agent.
    #[serde(deserialize_with = "deserialize_duration")]
    pub agent: Duration,
    /// Maximum time that `mariadbd --wsrep-recover` may run without I/O progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub wsrep_recover_stall: Duration,
    /// Maximum time to wait for PC recovery to form a primary component.
    #[serde(deserialize_with = "deserialize_duration")]
    pub pc_recovery: Duration,
    /// Maximum time that the coordinator waits for the bootstrapping member to make progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub bootstrap_stall: Duration,
    /// Maximum time without progress for a joiner during cluster recovery, and for any SST that receives no data.
    #[serde(deserialize_with = "deserialize_duration")]
    pub join_stall: Duration,
    /// Maximum time that `mariadb-upgrade` may make no progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub upgrade_stall: Duration,
    /// Time between sending SIGTERM and SIGKILL to `mariadbd`.
    #[serde(deserialize_with = "deserialize_duration")]
    pub stop: Duration,
    /// Timeout for each of the two phases of BOSH drain: waiting until the member may leave, and until it has left.
    #[serde(deserialize_with = "deserialize_duration")]
    pub drain: Duration,
    /// Time that clients get to move to another member before a leaving member stops `mariadbd`.
    #[serde(deserialize_with = "deserialize_duration")]
    pub drain_grace: Duration,
    /// Time that drain waits for an unhealthy or unreachable peer to recover before it refuses to leave.
    #[serde(deserialize_with = "deserialize_duration")]
    pub drain_unhealthy_peer: Duration,
    /// Total timeout for the `post-start` hook.
    #[serde(deserialize_with = "deserialize_duration")]
    pub post_start: Duration,
    /// Total timeout for the `post-deploy` hook.
    #[serde(deserialize_with = "deserialize_duration")]
    pub post_deploy: Duration,
    /// Time without progress after which a member that blocks the cluster leaves it; `None` if it never does.
    #[serde(default, deserialize_with = "deserialize_some_duration")]
    pub stalled_member: Option<Duration>,
    /// Time after a writer's loss of the view in which it may still answer reads; `None` if no answer can be stale.
    #[serde(default, deserialize_with = "deserialize_some_duration")]
    pub lost_writer: Option<Duration>,
}

impl Config for MemberConfig {
    fn validation_error(&self) -> Option<String> {
        if let Some(error) = self.cluster.validation_error() {
            return Some(error);
        }
        if self.cluster.member(&self.instance).is_none() {
            return Some(format!("instance: expected the name of one of cluster.members, found {:?}", self.instance));
        }
        if self.paths.state_dir.starts_with(&self.mariadb.data_dir) {
            return Some("paths.state_dir: must not be inside mariadb.data_dir, which an SST wipes".into());
        }
        self.agents.validation_error().or_else(|| self.hooks.as_ref()?.validation_error())
    }
}

impl AgentClientConfig {
    /// Returns the current agent password and, during a rotation, the previous one.
    pub fn passwords(&self) -> impl Iterator<Item = &str> {
        [Some(&self.password), self.previous_password.as_ref()].into_iter().flatten().map(Secret::reveal)
    }

    pub fn validation_error(&self) -> Option<String> {
        let tls = self.tls.as_ref()?;
        (tls.certificate.is_some() != tls.private_key.is_some())
            .then(|| "agents.tls: certificate and private_key must be set together".into())
    }
}

impl MemberConfig {
    /// Returns the local member and all other members. Fails if `instance` is not in `cluster.members`.
    pub fn self_and_peers(&self) -> Result<(&Member, Vec<&Member>), ConfigError> {
        let me = self
            .cluster
            .member(&self.instance)
            .ok_or_else(|| ConfigError(format!("instance: {:?} is not in cluster.members", self.instance)))?;
        Ok((me, self.cluster.members.iter().filter(|m| m.name != me.name).collect()))
    }
}

/// Contents of `seed.yml`: the databases and users to create in a new cluster and keep up to date.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedConfig {
    pub databases: Vec<SeedDatabase>,
    /// Users to create, or to update with the configured passwords.
    pub users: Vec<SeedUser>,
    /// The accounts to drop, each as a user name for all hosts, or as `name@host`.
    #[serde(default)]
    pub removed_users: Vec<String>,
}

/// A database that is created from `seed.yml`. The character set and collation default to the server's, and are never
/// applied to an existing database, whose new tables would then not match its old ones.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedDatabase {
    pub name: String,
    pub character_set: Option<String>,
    pub collation: Option<String>,
}

/// A MariaDB account that is created from `seed.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedUser {
    pub name: String,
    /// Host part of the account; `%` matches any host.
    pub host: String,
    pub password: Secret,
    pub role: SeedUserRole,
    /// Databases that a user with role `schema`, `dml` or `reader` can access.
    #[serde(default)]
    pub databases: Vec<String>,
    /// What a user with role `schema` can create besides tables.
    #[serde(default)]
    pub may_create: Vec<StoredObjectKind>,
    /// `MAX_USER_CONNECTIONS` on each member; 0 means no per-user limit.
    #[serde(default)]
    pub max_connections: u32,
}

/// The set of privileges granted to a seeded user.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "snake_case")]
pub enum SeedUserRole {
    /// All privileges on all databases, with `GRANT OPTION`.
    Admin,
    /// Reads and changes the databases listed for the user.
    Schema,
    /// The same, without any DDL.
    Dml,
    /// Reads the databases listed for the user, or else all except the system's.
    Reader,
    /// Reads the server's status and the running statements.
    Monitor,
    /// Reads what a reader of all databases and a monitor do, and the binary logs.
    Replica,
    /// No privileges other than logging in.
    Minimal,
}

/// Because of defects in MariaDB, an account that can create views or triggers can gain all privileges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoredObjectKind {
    Views,
    Routines,
    Triggers,
    Events,
}

impl Config for SeedConfig {
    fn validation_error(&self) -> Option<String> {
        let is_protected = |name: &&String| {
            // `vcap` is the local administrator. MariaDB itself needs the other accounts.
            ["", "vcap", "root", "mysql", "mariadb.sys"].contains(&name.as_str())
                || self.users.iter().any(|user| user.name == **name)
        };
        if let Some(name) = self.removed_users.iter().find(is_protected) {
            return Some(format!(
                "removed_users: {name:?} is a system account or a seeded user, and must not be removed"
            ));
        }
        self.users.iter().enumerate().find_map(|(index, user)| {
            let needs_databases = matches!(user.role, SeedUserRole::Schema | SeedUserRole::Dml);
            (user.role != SeedUserRole::Reader && needs_databases == user.databases.is_empty()).then(|| {
                format!("users[{index}].databases: required for roles schema and dml, and otherwise only for reader")
            })
        })
    }
}

/// Settings of the data checks that the agent starts automatically.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DataCheckConfig {
    /// Schedule of the automatic data checks, as a cron expression in UTC. Blank disables them.
    pub schedule: String,
    /// Rate limit of a data check, in rows per second; 0 means unlimited.
    pub rows_per_second: u64,
}

/// Server-side TLS settings for a listening port.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenTls {
    pub certificate: PathBuf,
    pub private_key: PathBuf,
    /// CA that must have signed the clients' certificates. If set, only the status page and the metrics need none.
    #[serde(default)]
    pub client_ca: Option<PathBuf>,
    /// Whether to also accept HTTP, and HTTPS without a client certificate, while a deployment migrates to HTTPS.
    #[serde(default)]
    pub allow_plaintext: bool,
}

impl ListenTls {
    /// Returns the paths of the certificate, the key and the client CA.
    pub fn files(&self) -> Vec<PathBuf> {
        [&self.certificate, &self.private_key].into_iter().chain(&self.client_ca).cloned().collect()
    }
}

impl MemberTimeouts {
    /// Returns the timeouts for a cluster recovery that this member coordinates.
    pub fn for_bootstrap(&self) -> BootstrapTimeouts {
        // Members stop in parallel, and each may then need a position recovery.
        let stop = self.stop + self.wsrep_recover_stall;
        BootstrapTimeouts {
            agent: self.agent,
            stop,
            bootstrap_stall: self.bootstrap_stall,
            join_stall: self.join_stall,
        }
    }
}

/// Contents of `galera-bootstrap.yml`, the bootstrap errand's configuration.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapConfig {
    /// Name of the BOSH instance that runs the errand.
    pub runs_on: String,
    /// Unix user that the errand switches to if it is started as root.
    pub user: String,
    pub cluster: ClusterTopology,
    pub agents: AgentClientConfig,
    /// Galera group communication port. A member with this port open is alive even if its agent does not respond.
    pub galera_port: u16,
    pub log_dir: PathBuf,
    /// Files with secrets, which are made unreadable to other users at startup.
    pub private_files: Vec<PathBuf>,
    pub timeouts: BootstrapTimeouts,
    /// Directory for the incident report that is saved before the errand changes anything. `None` disables the report.
    #[serde(default)]
    pub incidents: Option<PathBuf>,
    #[serde(default)]
    pub hooks: Option<OperatorHooksConfig>,
}

/// Timeouts for the steps of a cluster bootstrap.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapTimeouts {
    /// Timeout for one request to an agent.
    #[serde(deserialize_with = "deserialize_duration")]
    pub agent: Duration,
    /// Timeout for all members to stop and recover their positions.
    #[serde(deserialize_with = "deserialize_duration")]
    pub stop: Duration,
    /// Maximum time that the bootstrapping member may make no progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub bootstrap_stall: Duration,
    /// Maximum time that a joining member may make no progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub join_stall: Duration,
}

impl Config for BootstrapConfig {
    fn validation_error(&self) -> Option<String> {
        self.cluster
            .validation_error()
            .or_else(|| self.agents.validation_error())
            .or_else(|| self.hooks.as_ref()?.validation_error())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEED: &str = "databases: [{name: cf}]\nusers:\n  - {name: app, host: '%', password: 'p''\"\\n', role: schema, databases: [cf]}\n";

    #[test]
    fn valid_file_is_parsed() {
        let seed: SeedConfig = parse(SEED).unwrap();
        assert_eq!(seed.users[0].role, SeedUserRole::Schema);
    }

    #[test]
    fn error_names_the_key_path_and_expected_value() {
        for (text, expected) in [
            (SEED.replace("host:", "hots:"), ["users[0]", "hots", "expected"]),
            (SEED.replace("role: schema", "role: boss"), ["users[0].role", "boss", "admin"]),
            (SEED.replace("databases: [{name: cf}]\nusers", "databases: 5\nusers"), ["databases", "5", "sequence"]),
            (SEED.replace("users:", "users: ["), ["YAML", "", ""]),
            (SEED.replace("role: schema", "role: admin"), ["users[0].databases", "schema", ""]),
            (format!("{SEED}removed_users: [old, app]"), ["removed_users", "app", "must not be removed"]),
            (format!("{SEED}removed_users: [root]"), ["removed_users", "root", "must not be removed"]),
            (String::new(), ["expected keys", "", ""]),
            ("root:x:0:0:root".repeat(9), ["expected keys", "", ""]),
        ] {
            let error = parse::<SeedConfig>(&text).unwrap_err();
            assert!(expected.iter().all(|w| error.contains(w)), "{error}");
        }
    }

    #[test]
    fn error_does_not_leak_passwords() {
        for (text, expected) in [
            (format!("{SEED}secret1: [\"secret1"), "is not YAML: line "),
            (SEED.replace("password: 'p''\"\\n'", "password: 1234567"), "users[0].password"),
        ] {
            let error = parse::<SeedConfig>(&text).unwrap_err();
            assert!(error.contains(expected) && !error.contains("secret1") && !error.contains("1234567"), "{error}");
        }
    }

    #[test]
    fn duration_is_limited_to_one_year() {
        let read = |text: &str| deserialize_duration(serde_json::Value::from(text));
        assert_eq!(read("366d").unwrap(), Duration::from_secs(366 * 86_400));
        for text in ["367d", "999999999y", "1 s 1", ""] {
            assert!(read(text).unwrap_err().to_string().contains("expected a duration"), "{text}");
        }
    }

    #[test]
    fn duration_requires_a_unit() {
        let parse_text =
            |text: &str| deserialize_duration(serde::de::value::StrDeserializer::<serde::de::value::Error>::new(text));
        assert_eq!(parse_text("10m").unwrap(), Duration::from_secs(600));
        assert!(parse_text("10").unwrap_err().to_string().contains("60s"));
    }

    #[test]
    fn secret_is_redacted_in_debug_output() {
        let seed: SeedConfig = parse(SEED).unwrap();
        assert!(!format!("{seed:?}").contains("p'"));
    }
}
