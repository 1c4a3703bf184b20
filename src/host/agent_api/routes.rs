//! Routes, request bodies and response bodies of the agent API, shared by the server and its clients. Both read
//! the bodies [exactly](protocol::compatibility).

use std::collections::BTreeMap;
use std::time::Duration;

use galera::gvwstate::SavedView;
use galera::uuid::Uuid;
use protocol::state::BootstrapIntent;
use protocol::types::fence::{BootstrapRequest, OperationOutcome, RequestedStartMode};
use protocol::types::maintenance::MaintenanceRecords;
use protocol::types::writer::WriterStatus;
use serde::{Deserialize, Serialize};

/// Route that returns an arbitrator's status. Member agents do not serve it.
pub const ARBITRATOR: &str = "/v1/arbitrator";

/// Load balancer health check: 200 or 503. The body is a short health code, or a full message for authenticated
/// callers.
pub const HEALTH: &str = "/";
/// Response header with the responder's BOSH instance ID, on an agent's [`HEALTH`] and [`WRITER`] routes. The
/// proxies verify it, because BOSH can give a deleted instance's address to another deployment.
pub const INSTANCE_ID_HEADER: &str = "x-galera-instance-id";
/// Response header with the agent's release, so that a client can name it if they do not understand each other.
pub const RELEASE_HEADER: &str = "x-galera-release";
/// Route that returns the agent's full observation of its member.
pub const OBSERVATION: &str = "/v1/observation";
/// Query flag for [`OBSERVATION`]: return the cached observation, at most a few seconds old, instead of waiting for a
/// new one.
pub const QUERY_LATEST: &str = "latest";
/// Query flag for [`OBSERVATION`] and [`HEALTH`]: wait until the server has applied every write set delivered so far.
pub const QUERY_APPLIED: &str = "applied";
/// Route that fetches another member's observation through this agent, for callers that cannot reach that member
/// directly.
pub const RELAY: &str = "/v1/relay";
/// Route that fences the member, so that its supervisor starts `mariadbd` only on the fence owner's command.
pub const FENCE: &str = "/v1/fence";
/// Route that releases a member's fence.
pub const UNFENCE: &str = "/v1/unfence";
/// Route that starts `mariadbd` on a fenced member.
pub const START: &str = "/v1/start";
/// Route that makes a fenced member record that another member is about to bootstrap in the same operation.
pub const BOOTSTRAP_INTENT: &str = "/v1/bootstrap-intent";
/// Route that stops `mariadbd` on a fenced member.
pub const STOP: &str = "/v1/stop";
/// Route that notifies the member that a peer has left the cluster gracefully.
pub const DEPARTED: &str = "/v1/departed";
/// Route on which a peer reports that its server has crashed. Returns this member's view.
pub const PREPARE_EVICTION: &str = "/v1/prepare-eviction";
/// Route that evicts a peer's crashed server from the Galera view.
pub const EVICT: &str = "/v1/evict";
/// Route that writes or reads a token, to verify that writes replicate to every member.
pub const WRITE_CHECK: &str = "/v1/write-check";
/// Route that reads or updates the member's maintenance mode records.
pub const MAINTENANCE: &str = "/v1/maintenance";
/// Route that allows the member to start, or to accept coordinator commands, despite maintenance mode.
pub const MAINTENANCE_OVERRIDE: &str = "/v1/maintenance/override";
/// Route that returns the member's [`WriterStatusResponse`]. Takes a [`WriterQuery`]. A proxy's key gives access too.
pub const WRITER: &str = "/v1/writer";
/// Maximum time for which [`WRITER`] waits for a change.
pub const WRITER_WAIT: Duration = Duration::from_secs(2);
/// Route on which the writer announces that it is about to close.
pub const WRITER_CLOSING: &str = "/v1/writer/closing";
/// Route on which an operator lets the member claim a vacant role, although its data differs.
pub const WRITER_CONFIRMATION: &str = "/v1/writer/confirmation";
/// Route that starts or ends draining, during which the member hands over the writer role and avoids taking it.
pub const DRAIN_CLIENTS: &str = "/v1/drain-clients";

/// Route that returns digests of the member's definitions.
pub const DEFINITIONS: &str = "/v1/definitions";
/// Route that runs one read for a data check.
pub const DATA_CHECK_READ: &str = "/v1/data-check/read";
/// The routes whose responses grow with the number of tables.
pub const LISTS_OF_OBJECTS: [&str; 2] = [DEFINITIONS, DATA_CHECK_READ];

/// Route on which a proxy reports its clients, as a [`ProxyClientsBody`]. Takes a proxy's key.
pub const WRITER_CLIENTS: &str = "/v1/writer/clients";
/// Route that lists the addresses of the application sessions that lose nothing if they end now. Takes a proxy's key.
pub const WRITER_IDLE: &str = "/v1/writer/idle";
/// Request header of [`WRITER`] with the name of a proxy that can report its clients.
pub const PROXY_NAME_HEADER: &str = "x-galera-proxy";
/// Response header of [`WRITER`] that asks the proxy for [`WRITER_CLIENTS`].
pub const CLIENTS_WANTED_HEADER: &str = "x-galera-clients-wanted";
/// Route that returns the server's locks, transactions, statements, connections and sizes.
pub const WORKLOAD: &str = "/v1/workload";
/// Route that finds or ends sessions.
pub const SESSIONS: &str = "/v1/sessions";
/// Route that lists or changes the overrides of server variables.
pub const SETTINGS: &str = "/v1/settings";
/// Route that makes the member apply the overrides now.
pub const SETTINGS_SYNC: &str = "/v1/settings/sync";
/// Route that lists or creates temporary accounts.
pub const ACCESS: &str = "/v1/access";
/// Route that drops a temporary account.
pub const ACCESS_REVOKE: &str = "/v1/access/revoke";
/// Route that journals an operator's command, given as a [`CommandBody`].
pub const COMMANDS: &str = "/v1/commands";
/// Route that upgrades the connection to an administrator's SQL session. Takes [`OPERATOR_HEADER`].
pub const SQL: &str = "/v1/sql";
/// Query flag for [`SQL`]: end the session when this member stops being the writer.
pub const QUERY_WRITER: &str = "writer";
/// Request header of [`SQL`] with the operator's login name and the member on which the operator is logged in.
pub const OPERATOR_HEADER: &str = "x-galera-operator";
/// Route that serves the workload as an HTML page.
pub const WORKLOAD_PAGE: &str = "/workload";

/// Builds the [`RELAY`] query string that selects the member with BOSH instance ID `id`.
pub fn relay_query(id: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let encoded = id.bytes().map(|b| if is_unreserved(b) { char::from(b).to_string() } else { format!("%{b:02X}") });
    format!("member={}", encoded.collect::<String>())
}

/// Route that returns this member's part of an incident report.
pub const REPORT: &str = "/v1/report";
/// Query flag for [`HEALTH`], for read traffic: a member that lags behind the cluster is reported as unhealthy.
pub const QUERY_CURRENT: &str = "current";
/// Route that serves the HTML status page.
pub const STATUS_PAGE: &str = "/page";
/// Prefix of the routes that serve the user guide.
pub const GUIDE: &str = "/guide/";
/// Route that serves Prometheus metrics.
pub const METRICS: &str = "/metrics";

/// Request to fence a member, or to renew its fence ([`FENCE`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FenceBody {
    pub operation_id: Uuid,
    /// Human-readable name of the fence's owner.
    pub owner: String,
    /// Whether the fence's owner is a coordinator that is recovering the cluster.
    pub is_coordinator: bool,
    pub reason: String,
    /// Seconds until the fence expires unless it is renewed.
    pub lease_secs: u64,
    /// Whether the request only renews this operation's existing fence. If so, an expired fence is not granted again.
    pub is_renewal: bool,
}

/// Request to release a member's fence ([`UNFENCE`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct UnfenceBody {
    pub operation_id: Uuid,
    /// Result of the operation, stored for other callers that are waiting for it.
    pub outcome: Option<FencedOperationOutcomeBody>,
}

/// Final result of a fenced operation, such as a run of the bootstrap errand.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct FencedOperationOutcomeBody {
    pub exit_code: u8,
    /// The final message that the operation printed.
    pub message: String,
}

impl UnfenceBody {
    pub fn to_stored_outcome(&self) -> Option<OperationOutcome> {
        let operation_id = self.operation_id;
        self.outcome.clone().map(|o| OperationOutcome { operation_id, exit_code: o.exit_code, message: o.message })
    }
}

/// Request to start `mariadbd` on a fenced member ([`START`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StartBody {
    pub operation_id: Uuid,
    pub mode: RequestedStartMode,
    /// Starting position and proof for the new epoch. `None` for a join.
    pub bootstrap: Option<BootstrapRequest>,
}

impl StartBody {
    pub fn join(operation_id: Uuid) -> StartBody {
        StartBody { operation_id, mode: RequestedStartMode::Join, bootstrap: None }
    }

    /// Builds a request to bootstrap a new epoch. Such a request is only ever built from a bootstrap proof.
    pub fn bootstrap(operation_id: Uuid, request: BootstrapRequest) -> StartBody {
        StartBody { operation_id, mode: RequestedStartMode::Bootstrap, bootstrap: Some(request) }
    }
}

/// Request to record that another member is about to bootstrap ([`BOOTSTRAP_INTENT`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct BootstrapIntentBody {
    pub operation_id: Uuid,
    pub intent: BootstrapIntent,
}

/// Request to stop `mariadbd` on a fenced member ([`STOP`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct StopBody {
    pub operation_id: Uuid,
}

/// Notification that a peer has left the cluster gracefully ([`DEPARTED`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct PeerDepartedBody {
    /// The name of the member that left.
    pub member: String,
    /// Whether BOSH is deleting the member's instance.
    pub deleted: bool,
}

/// Request body that identifies the crashed server to evict ([`PREPARE_EVICTION`], [`EVICT`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct EvictionBody {
    /// The server's `gvwstate.dat`, which includes its gcomm UUID.
    pub view: SavedView,
}

/// Request to start or end draining a member ([`DRAIN_CLIENTS`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct DrainClientsBody {
    pub draining: bool,
    /// ID of the operation that requests the drain, so that one operation cannot end a drain that another requested.
    pub operation_id: Uuid,
    /// The member that should become the writer; `None` lets the members choose.
    pub successor: Option<String>,
    /// Milliseconds that open transactions get to finish.
    pub grace_ms: u64,
}

/// The query string of [`WRITER`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WriterQuery {
    /// The revision that the caller has. The agent waits until its own differs.
    pub revision: Option<u64>,
    /// Whether the calling proxy can connect to the member's SQL port.
    pub reaches_sql: bool,
}

impl WriterQuery {
    /// Parses a query string. Ignores unknown and malformed parameters.
    pub fn parse(query: &str) -> WriterQuery {
        WriterQuery {
            revision: query.split('&').find_map(|pair| pair.strip_prefix("revision=")?.parse().ok()),
            reaches_sql: query.split('&').any(|pair| pair == "reaches_sql=true"),
        }
    }
}

impl std::fmt::Display for WriterQuery {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "reaches_sql={}", self.reaches_sql)?;
        self.revision.map_or(Ok(()), |revision| write!(f, "&revision={revision}"))
    }
}

/// Response of [`WRITER`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WriterStatusResponse {
    /// Changes whenever `status` does.
    pub revision: u64,
    pub status: WriterStatus,
}

/// Request to write or read a replication check token ([`WRITE_CHECK`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReplicationCheckBody {
    pub token: Uuid,
    /// Whether to write the replication check token (`true`), or only to check that it has arrived (`false`).
    pub write: bool,
}

/// Result of a replication check ([`WRITE_CHECK`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReplicationCheckResponse {
    /// Whether the token is present in this member's database.
    pub found: bool,
}

/// Request to update a member's maintenance mode records ([`MAINTENANCE`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MaintenanceUpdateBody {
    /// The maintenance records to store. Each must be newer than the member's own.
    pub records: MaintenanceRecords,
    /// Whether to quarantine the member's maintenance file and replace it if it is unreadable.
    pub replace_unreadable: bool,
}

/// Request to let a member start despite maintenance mode ([`MAINTENANCE_OVERRIDE`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct MaintenanceOverrideBody {
    /// Human-readable name of the operator or program that requests the override.
    pub owner: String,
    pub reason: String,
    /// Seconds until the maintenance override expires. An override is valid for one start.
    pub lease_secs: u64,
}

/// A proxy's connections to one member ([`WRITER_CLIENTS`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ProxyClientsBody {
    pub proxy: String,
    /// Each client's address and port, by the address and port that the member sees.
    pub clients: BTreeMap<String, String>,
}

/// A command that an operator runs ([`COMMANDS`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CommandBody {
    pub operator: String,
    /// The member on whose VM the command runs.
    pub member: String,
    pub command: String,
}

/// Request to drop a temporary account ([`ACCESS_REVOKE`]).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct RevokeAccessBody {
    pub name: String,
}

/// Response to a command that the agent accepted. The command may be complete or still in progress.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AcceptedResponse {
    pub message: String,
}

/// JSON body of every refusal and error from the agent.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ErrorResponse {
    pub error: String,
}
