//! Configuration files: YAML, unknown keys rejected, no defaults. An error names the key's path.

pub mod standalone;

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use galera::release_series::ReleaseSeries;
use nix::unistd::Uid;
use protocol::types::auto_recovery::AutoRecovery;
use protocol::types::member::{ClusterTopology, Member};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer};

use crate::safe_path;

/// A configuration that cannot be used. Exit code 2; nothing was changed.
#[derive(Debug)]
pub struct ConfigError(String);

impl ConfigError {
    /// With what is wrong, and the key's path.
    pub fn in_config_file(message: String) -> ConfigError {
        ConfigError(format!("configuration: {message}"))
    }

    /// Something else that a person gave and that cannot be used.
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

/// A configuration file's content.
pub trait Config: DeserializeOwned {
    /// What is wrong with it although every key has the right form: a sentence with the key's path.
    fn validation_error(&self) -> Option<String>;
}

/// Reads and checks a configuration file.
pub fn load<C: Config>(path: &Path) -> Result<C, ConfigError> {
    let to_error = |message: String| ConfigError(format!("configuration {}: {message}", path.display()));
    let text = read_trusted_file(path).map_err(to_error)?;
    parse(&text).map_err(to_error)
}

/// Whether a configuration file has this key at its top.
pub fn has_top_level_key(path: &Path, key: &str) -> Result<bool, ConfigError> {
    let to_error = |message: String| ConfigError(format!("configuration {}: {message}", path.display()));
    let text = read_trusted_file(path).map_err(to_error)?;
    let tree: serde_json::Value = parse_yaml(&text).map_err(to_error)?;
    Ok(tree.get(key).is_some())
}

/// Passwords are in it, so whoever came by `bosh ssh` may not read it before `sudo`. And it says what root does, so
/// root believes it only where nobody else can have written it.
fn read_trusted_file(path: &Path) -> Result<String, String> {
    let trusted_path = match Uid::effective().is_root() && path.exists() {
        // What was judged is read, and not what a link leads to by now.
        true => safe_path::resolve_trusted_path(path).map_err(|e| format!("root does not believe it: {e:#}"))?,
        false => path.to_path_buf(),
    };
    fs::read_to_string(trusted_path).map_err(|e| match e.kind() {
        std::io::ErrorKind::PermissionDenied => "only root may read it; run this with sudo".into(),
        std::io::ErrorKind::NotFound => "there is no such file on this VM".into(),
        _ => format!("cannot be read: {e}"),
    })
}

/// Only the place: the reader's own words show what stands there and around it, and that may be a password.
fn parse_yaml(text: &str) -> Result<serde_json::Value, String> {
    serde_yaml::from_str(text).map_err(|e| match e.location() {
        Some(at) => format!("is not YAML: line {}, column {}", at.line(), at.column()),
        None => "is not YAML".into(),
    })
}

fn parse<C: Config>(text: &str) -> Result<C, String> {
    // In two steps, because the YAML reader alone does not tell the path of a wrong key.
    let tree = parse_yaml(text)?;
    // The reader's own words would repeat all of such a file.
    if !tree.is_object() {
        return Err("expected keys and their values, and there are none".into());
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

/// A duration as configuration writes it.
pub fn deserialize_duration<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    /// Whatever is added to it is still a moment.
    const MAX_DURATION: Duration = Duration::from_secs(366 * 24 * 3600);
    let text = String::deserialize(deserializer)?;
    let found = humantime::parse_duration(&text).map_err(|e| e.to_string());
    found
        .and_then(|d| if d <= MAX_DURATION { Ok(d) } else { Err("more than a year".into()) })
        .map_err(|e| serde::de::Error::custom(format!("expected a duration such as 60s or 10m, found {text:?}: {e}")))
}

/// `member.yml`: this member, and everything that the executables on its VM need.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberConfig {
    /// The name of this member.
    pub instance: String,
    /// The expected members.
    pub cluster: ClusterTopology,
    /// How agents are asked.
    pub agents: AgentClientConfig,
    /// The server.
    pub mariadb: MariaDbConfig,
    /// Our own directories and files.
    pub paths: MemberPaths,
    /// Whether members bring the cluster back by themselves where that is proven.
    pub auto_recovery: AutoRecovery,
    /// `RLIMIT_NOFILE` of `mariadbd`.
    pub max_open_files: u64,
    /// Bounds.
    pub timeouts: MemberTimeouts,
    /// When certificates end, in seconds since the epoch, by the properties that they are given with.
    #[serde(default)]
    pub certificate_expiries: BTreeMap<String, u64>,
    /// Programs that full copies need, besides those that this release brings.
    #[serde(default)]
    pub sst_programs: Vec<String>,
    /// What is told of what happens.
    #[serde(default)]
    pub hooks: Option<OperatorHooksConfig>,
}

/// The operator's executables that are told of what happens.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorHooksConfig {
    /// Where their folders are; a `*` stands for every folder there.
    pub directory: String,
    /// How long one of them may take.
    #[serde(deserialize_with = "deserialize_duration")]
    pub timeout: Duration,
}

impl OperatorHooksConfig {
    fn validation_error(&self) -> Option<String> {
        (!self.directory.starts_with('/'))
            .then(|| format!("hooks.directory: expected an absolute path, found {:?}", self.directory))
    }
}

/// How members' agents are asked.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentClientConfig {
    /// TCP port, the same on all members.
    pub port: u16,
    /// Basic auth.
    pub username: String,
    /// Basic auth.
    pub password: Secret,
    /// Shown to agents that do not know the new password yet.
    #[serde(default)]
    pub previous_password: Option<Secret>,
    /// HTTPS instead of HTTP.
    #[serde(default)]
    pub tls: Option<AgentClientTls>,
}

/// HTTPS to the agents.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentClientTls {
    /// Who signed the agents' certificates.
    pub ca: PathBuf,
    /// Our client certificate, where agents want one.
    #[serde(default)]
    pub certificate: Option<PathBuf>,
    /// Its key.
    #[serde(default)]
    pub private_key: Option<PathBuf>,
    /// The name in the agents' certificates.
    pub server_name: String,
    /// Whether an agent that answers by HTTP is asked by HTTP, while a deployment switches to HTTPS.
    #[serde(default)]
    pub allow_plaintext: bool,
}

/// A text that no log and no error message shows.
#[derive(Clone, PartialEq, Eq)]
pub struct Secret(String);

impl<'de> Deserialize<'de> for Secret {
    /// Not by the derived code, whose error shows what it found: a password of digits without quotes is a number.
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Secret, D::Error> {
        match serde_json::Value::deserialize(deserializer)? {
            serde_json::Value::String(text) => Ok(Secret(text)),
            _ => Err(serde::de::Error::custom("expected a text; write it in quotes")),
        }
    }
}

impl Secret {
    /// The secret itself.
    pub fn reveal(&self) -> &str {
        &self.0
    }
}

impl std::fmt::Debug for Secret {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("(secret)")
    }
}

/// The server and its files.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MariaDbConfig {
    /// The user that supervisor, server and agent run as.
    pub user: String,
    /// The series of `program`.
    #[serde(default)]
    pub series: Option<ReleaseSeries>,
    /// `mariadbd`.
    pub program: PathBuf,
    /// `mariadb-install-db`.
    pub install_program: PathBuf,
    /// `mariadb-upgrade`.
    pub upgrade_program: PathBuf,
    /// `my.cnf`.
    pub defaults_file: PathBuf,
    /// The data directory.
    pub data_dir: PathBuf,
    /// What an empty data directory grows to before anything is written, in bytes: redo log and gcache.
    #[serde(default)]
    pub initial_bytes: u64,
    /// InnoDB's buffer pool, where it goes by the VM's memory and not by `my.cnf`.
    #[serde(default)]
    pub buffer_pool: Option<BufferPoolShare>,
    /// The server's Unix socket.
    pub socket: PathBuf,
    /// The server's error log.
    pub error_log: PathBuf,
    /// SQL port.
    pub port: u16,
    /// Group communication port.
    pub galera_port: u16,
    /// The local administrator, authenticated by the socket.
    pub admin_user: String,
    /// What `my.cnf` names for clients and for replication.
    #[serde(default)]
    pub tls: Vec<ListenTls>,
}

/// A part of the VM's memory.
#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BufferPoolShare {
    /// So many hundredths.
    pub percent: u8,
    /// Never less than this.
    pub min_bytes: u64,
}

/// Our own directories and files.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberPaths {
    /// What must survive: lineage, hold, journal. On the persistent disk, outside the data directory.
    pub state_dir: PathBuf,
    /// Pid file, lock, sockets.
    pub run_dir: PathBuf,
    /// Logs.
    pub log_dir: PathBuf,
    /// Temporary files of the server.
    pub tmp_dir: PathBuf,
    /// `seed.yml`.
    pub seed_file: PathBuf,
    /// Files that nobody else may read.
    pub private_files: Vec<PathBuf>,
    /// Where a persistent disk must be mounted before anything is done; none if the deployment has none.
    #[serde(default)]
    pub persistent_disk: Option<PathBuf>,
}

/// Bounds of what `galera-start` and `galera-drain` wait for.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MemberTimeouts {
    /// One question to a peer's agent.
    #[serde(deserialize_with = "deserialize_duration")]
    pub agent: Duration,
    /// `--wsrep-recover` without progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub wsrep_recover_stall: Duration,
    /// A restored view that does not become primary.
    #[serde(deserialize_with = "deserialize_duration")]
    pub pc_recovery: Duration,
    /// In a recovery: the member that begins, without progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub bootstrap_stall: Duration,
    /// In a recovery: a joiner without progress. At any time: a full copy of which nothing arrives.
    #[serde(deserialize_with = "deserialize_duration")]
    pub join_stall: Duration,
    /// SIGTERM to `mariadbd` before SIGKILL.
    #[serde(deserialize_with = "deserialize_duration")]
    pub stop: Duration,
    /// Of a drain: until the member may leave, and then until it has left.
    #[serde(deserialize_with = "deserialize_duration")]
    pub drain: Duration,
    /// Before a leaving member's `mariadbd` is stopped: for its clients to go elsewhere.
    #[serde(deserialize_with = "deserialize_duration")]
    pub drain_grace: Duration,
    /// Another member that is not well, or not seen, before this one is refused to leave.
    #[serde(deserialize_with = "deserialize_duration")]
    pub drain_unhealthy_peer: Duration,
    /// The whole of `post-start`.
    #[serde(deserialize_with = "deserialize_duration")]
    pub post_start: Duration,
    /// The whole of `post-deploy`.
    #[serde(deserialize_with = "deserialize_duration")]
    pub post_deploy: Duration,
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
            return Some("paths.state_dir: must not lie in mariadb.data_dir, a state transfer wipes that".into());
        }
        self.agents.validation_error().or_else(|| self.hooks.as_ref()?.validation_error())
    }
}

impl AgentClientConfig {
    /// All that are accepted: the password, and the one before.
    pub fn passwords(&self) -> impl Iterator<Item = &str> {
        [Some(&self.password), self.previous_password.as_ref()].into_iter().flatten().map(Secret::reveal)
    }

    /// Where nobody is to be asked.
    pub(crate) fn placeholder() -> AgentClientConfig {
        AgentClientConfig {
            port: 0,
            username: String::new(),
            password: Secret(String::new()),
            previous_password: None,
            tls: None,
        }
    }

    pub fn validation_error(&self) -> Option<String> {
        let tls = self.tls.as_ref()?;
        (tls.certificate.is_some() != tls.private_key.is_some())
            .then(|| "agents.tls: certificate and private_key are given together or not at all".into())
    }
}

impl MemberConfig {
    /// This member and the others.
    pub fn self_and_peers(&self) -> Result<(&Member, Vec<&Member>), ConfigError> {
        let me = self
            .cluster
            .member(&self.instance)
            .ok_or_else(|| ConfigError(format!("instance: {:?} is none of cluster.members", self.instance)))?;
        Ok((me, self.cluster.members.iter().filter(|m| m.name != me.name).collect()))
    }
}

/// `seed.yml`: what is made in a new cluster, and kept so.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedConfig {
    /// Databases that must exist.
    pub databases: Vec<String>,
    /// Users that must exist, with these passwords.
    pub users: Vec<SeedUser>,
    /// Users that must not exist any more, from wherever they came.
    #[serde(default)]
    pub removed_users: Vec<String>,
}

/// A user to be seeded.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SeedUser {
    /// Its name.
    pub name: String,
    /// From where it connects; `%` for anywhere.
    pub host: String,
    /// Its password.
    pub password: Secret,
    /// What it may do.
    pub role: SeedUserRole,
    /// The databases of role `schema`.
    #[serde(default)]
    pub databases: Vec<String>,
    /// Its connections at most, on each member; 0 for no bound of its own.
    #[serde(default)]
    pub max_connections: u32,
}

/// What a seeded user may do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SeedUserRole {
    /// Everything, with the right to grant it.
    Admin,
    /// Everything on its databases.
    Schema,
    /// Read everything, and the server's figures.
    Reader,
    /// What a backup needs.
    Backup,
    /// Log in only.
    Minimal,
}

impl Config for SeedConfig {
    fn validation_error(&self) -> Option<String> {
        let is_protected = |name: &&String| {
            // The administrator of the VM is `vcap`, and what MariaDB itself needs goes by the other names.
            ["", "vcap", "root", "mysql", "mariadb.sys"].contains(&name.as_str())
                || self.users.iter().any(|user| user.name == **name)
        };
        if let Some(name) = self.removed_users.iter().find(is_protected) {
            return Some(format!("removed_users: {name:?} is needed, or seeded, and must not be removed"));
        }
        self.users.iter().enumerate().find_map(|(index, user)| {
            let schema = user.role == SeedUserRole::Schema;
            (schema == user.databases.is_empty())
                .then(|| format!("users[{index}].databases: expected for role schema, and for no other role"))
        })
    }
}

/// `galera-agent.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentConfig {
    /// The member's `member.yml`.
    pub member: PathBuf,
    /// Where to listen.
    pub listen: ListenAddress,
    /// Basic auth.
    pub username: String,
    /// Basic auth.
    pub password: Secret,
    /// Accepted as well, while those who ask are told the new one.
    #[serde(default)]
    pub previous_password: Option<Secret>,
    /// Whether a donor counts as fit for clients.
    pub available_when_donor: bool,
    /// Whether a read-only server counts as fit for clients.
    pub available_when_read_only: bool,
    /// HTTPS instead of HTTP.
    #[serde(default)]
    pub tls: Option<ListenTls>,
    /// Pid file and lock.
    pub run_dir: PathBuf,
    /// Log.
    pub log_dir: PathBuf,
    /// Files that nobody else may read.
    pub private_files: Vec<PathBuf>,
    /// The user that the agent runs as.
    pub user: String,
}

/// Where the agent listens.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenAddress {
    /// IP address.
    pub address: std::net::IpAddr,
    /// TCP port.
    pub port: u16,
}

/// TLS of a port that is listened on.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ListenTls {
    /// The certificate chain.
    pub certificate: PathBuf,
    /// Its key.
    pub private_key: PathBuf,
    /// Where given, clients must show a certificate signed by it.
    #[serde(default)]
    pub client_ca: Option<PathBuf>,
    /// HTTP too, and HTTPS without a client's certificate, while a deployment switches to HTTPS.
    #[serde(default)]
    pub allow_plaintext: bool,
}

impl ListenTls {
    /// All that is read.
    pub fn files(&self) -> Vec<PathBuf> {
        [&self.certificate, &self.private_key].into_iter().chain(&self.client_ca).cloned().collect()
    }
}

impl Config for AgentConfig {
    fn validation_error(&self) -> Option<String> {
        self.password.reveal().is_empty().then(|| "password: expected a password, found an empty text".into())
    }
}

impl MemberTimeouts {
    /// The bounds of a recovery that this member leads.
    pub fn for_bootstrap(&self) -> BootstrapTimeouts {
        // All members are stopped within the same time; then a position may have to be recovered.
        let stop = self.stop + self.wsrep_recover_stall;
        BootstrapTimeouts {
            agent: self.agent,
            stop,
            bootstrap_stall: self.bootstrap_stall,
            join_stall: self.join_stall,
        }
    }
}

/// `galera-bootstrap.yml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapConfig {
    /// The instance that runs this errand.
    pub runs_on: String,
    /// The user that it runs as, where root runs it.
    pub user: String,
    /// The expected members.
    pub cluster: ClusterTopology,
    /// How agents are asked.
    pub agents: AgentClientConfig,
    /// The members' port of group communication: who listens there lives, whatever its agent does.
    pub galera_port: u16,
    /// Log.
    pub log_dir: PathBuf,
    /// Files that nobody else may read.
    pub private_files: Vec<PathBuf>,
    /// Bounds.
    pub timeouts: BootstrapTimeouts,
    /// Where evidence is kept before anything is done; not kept where there is none.
    #[serde(default)]
    pub incidents: Option<PathBuf>,
    /// What is told of what happens.
    #[serde(default)]
    pub hooks: Option<OperatorHooksConfig>,
}

/// Bounds of the errand's steps.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapTimeouts {
    /// One question to an agent.
    #[serde(deserialize_with = "deserialize_duration")]
    pub agent: Duration,
    /// All members stopped, and their positions known.
    #[serde(deserialize_with = "deserialize_duration")]
    pub stop: Duration,
    /// The member that begins, without progress.
    #[serde(deserialize_with = "deserialize_duration")]
    pub bootstrap_stall: Duration,
    /// A joiner without progress.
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

    const SEED: &str =
        "databases: [cf]\nusers:\n  - {name: app, host: '%', password: 'p''\"\\n', role: schema, databases: [cf]}\n";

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
            (SEED.replace("databases: [cf]\nusers", "databases: 5\nusers"), ["databases", "5", "sequence"]),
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
