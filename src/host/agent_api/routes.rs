//! What travels over the API of the agent, for server and client alike.

use std::time::Duration;

use galera::uuid::Uuid;
use protocol::rules::bootstrap::BootstrapMethod;
use protocol::state::BootstrapIntent;
use protocol::types::fence::{BootstrapRequest, OperationOutcome, RequestedStartMode};
use protocol::types::maintenance::MaintenanceRecords;
use serde::{Deserialize, Serialize};

/// What an arbitrator says of itself; no agent of a member has this route.
pub const ARBITRATOR: &str = "/v1/arbitrator";

/// Whether clients may be sent to this member: 200 or 503, and a word, or a sentence for whoever shows the password.
pub const HEALTH: &str = "/";
/// Everything this agent can see of its member.
pub const OBSERVATION: &str = "/v1/observation";
/// The query of [`OBSERVATION`] for the last one, without waiting for a fresh one; at most a few seconds old.
pub const QUERY_LATEST: &str = "latest";
/// The query of [`OBSERVATION`] for one that is taken once all that the member's group had delivered is applied there.
pub const QUERY_APPLIED: &str = "applied";
/// What another member's agent says, asked from here: for an observer whose own network is at fault.
pub const RELAY: &str = "/v1/relay";
/// Hold the member.
pub const FENCE: &str = "/v1/hold";
/// End a hold.
pub const UNFENCE: &str = "/v1/release";
/// Start by order.
pub const START: &str = "/v1/start";
/// Tell a member that is held what another one is about to begin by the same order.
pub const BOOTSTRAP_INTENT: &str = "/v1/announce";
/// Stop by order.
pub const STOP: &str = "/v1/stop";
/// Tell that a member has left in order.
pub const DEPARTED: &str = "/v1/departed";
/// Write or look for a token, to see that writes reach every member.
pub const WRITE_CHECK: &str = "/v1/check";
/// What this member knows of maintenance, and a newer notice for it.
pub const MAINTENANCE: &str = "/v1/maintenance";
/// Let the member start, or obey, although maintenance is on.
pub const MAINTENANCE_OVERRIDE: &str = "/v1/permit";
/// What the proxies said when they last checked this member.
pub const PROXIES: &str = "/v1/proxies";
/// Have the proxies send no new clients to this member, or end that.
pub const DRAIN_CLIENTS: &str = "/v1/aside";
/// It ends by itself so long after it was last asked for.
pub const DRAIN_CLIENTS_LEASE: Duration = Duration::from_secs(10);
/// Close sessions that are between two transactions.
pub const CLOSE_SESSIONS: &str = "/v1/close";

/// The query of [`RELAY`] for the member of this instance id.
pub fn relay_query(id: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let encoded = id.bytes().map(|b| if is_unreserved(b) { char::from(b).to_string() } else { format!("%{b:02X}") });
    format!("member={}", encoded.collect::<String>())
}

/// This member's part of an incident report.
pub const REPORT: &str = "/v1/report";
/// The query of [`HEALTH`] for clients that read: a member that is behind is not fit for those.
pub const QUERY_CURRENT: &str = "current";
/// For a browser.
pub const STATUS_PAGE: &str = "/page";
/// For Prometheus.
pub const METRICS: &str = "/metrics";

/// Body of [`FENCE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FenceBody {
    /// The order that holds.
    pub operation_id: Uuid,
    /// Who, in words.
    pub owner: String,
    /// Whether that one brings the cluster back.
    #[serde(default)]
    pub is_coordinator: bool,
    /// Why, in words.
    pub reason: String,
    /// For how many seconds at most.
    pub lease_secs: u64,
    /// Whether it only renews the hold that the order has: one that has ended is not granted anew.
    #[serde(default)]
    pub is_renewal: bool,
}

/// Body of [`UNFENCE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnfenceBody {
    /// The order.
    pub operation_id: Uuid,
    /// How it ended, for those who follow it.
    #[serde(default)]
    pub outcome: Option<OutcomeBody>,
}

/// How an order ended.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OutcomeBody {
    /// The exit code of its errand.
    pub exit_code: u8,
    /// Its last sentence.
    pub message: String,
}

impl UnfenceBody {
    /// The outcome as it is kept.
    pub fn to_stored_outcome(&self) -> Option<OperationOutcome> {
        let operation_id = self.operation_id;
        self.outcome.clone().map(|o| OperationOutcome { operation_id, exit_code: o.exit_code, message: o.message })
    }
}

/// Body of [`START`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartBody {
    /// The order.
    pub operation_id: Uuid,
    /// How.
    pub mode: RequestedStartMode,
    /// For a new incarnation: from where, and why that is allowed.
    #[serde(default)]
    pub bootstrap: Option<BootstrapRequest>,
}

impl StartBody {
    /// To join.
    pub fn join(operation_id: Uuid) -> StartBody {
        StartBody { operation_id, mode: RequestedStartMode::Join, bootstrap: None }
    }

    /// To begin a new incarnation; only a proof makes such an order.
    pub fn bootstrap(operation_id: Uuid, method: BootstrapMethod, request: BootstrapRequest) -> StartBody {
        let mode = match method {
            BootstrapMethod::Bootstrap => RequestedStartMode::Bootstrap,
            BootstrapMethod::Promote => RequestedStartMode::Promote,
        };
        StartBody { operation_id, mode, bootstrap: Some(request) }
    }
}

/// Body of [`BOOTSTRAP_INTENT`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapIntentBody {
    /// The order.
    pub operation_id: Uuid,
    /// What is about to begin.
    pub intent: BootstrapIntent,
}

/// Body of [`STOP`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopBody {
    /// The order.
    pub operation_id: Uuid,
    /// Not where it has found those with which it was to begin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub only_if_non_primary: bool,
}

/// Body of [`DEPARTED`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DepartedBody {
    /// The name of the member that left.
    pub member: String,
}

/// Body of [`DRAIN_CLIENTS`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DrainClientsBody {
    /// Whether the member stands aside.
    pub draining: bool,
    /// Who asks. Nobody ends what another one has asked for.
    pub operation_id: Option<Uuid>,
}

/// Body of [`CLOSE_SESSIONS`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CloseSessionsBody {
    /// The number of the last session that may be closed.
    pub max_session_id: u64,
}

/// Body of [`WRITE_CHECK`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WriteCheckBody {
    /// The token.
    pub token: Uuid,
    /// Write it, or only look for it.
    pub write: bool,
}

/// Answer of [`WRITE_CHECK`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct WriteCheckResponse {
    /// Whether the token is there now.
    pub found: bool,
}

/// Body of [`MAINTENANCE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintenanceBody {
    /// The notices, each newer than what the member has.
    pub records: MaintenanceRecords,
    /// Whether what the member cannot read is set aside for them.
    #[serde(default)]
    pub replace_unreadable: bool,
}

/// Body of [`MAINTENANCE_OVERRIDE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintenanceOverrideBody {
    /// Who, in words.
    pub owner: String,
    /// Why, in words.
    pub reason: String,
    /// For how many seconds at most; it is good for one start.
    pub lease_secs: u64,
}

/// Answer of the acting routes: what is so, or what is under way.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct AcceptedResponse {
    /// In words.
    pub message: String,
}

/// Answer of every refusal and error.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ErrorResponse {
    /// One sentence.
    pub error: String,
}
