//! What travels over the API of the agent, for server and client alike.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cluster::bootstrap::Way;
use crate::cluster::hold::{Begin, OrderedStart, Outcome};
use crate::cluster::maintenance::Notices;
use crate::cluster::memory::Announced;
use crate::galera::uuid::Uuid;

/// What an arbitrator says of itself; no agent of a member has this route.
pub const ARBITRATOR: &str = "/v1/arbitrator";

/// Whether clients may be sent to this member: 200 or 503, and a word, or a sentence for whoever shows the password.
pub const HEALTH: &str = "/";
/// Everything this agent can see of its member.
pub const OBSERVATION: &str = "/v1/observation";
/// The query of [`OBSERVATION`] for the last one, without waiting for a fresh one; at most a few seconds old.
pub const LATEST: &str = "latest";
/// The query of [`OBSERVATION`] for one that is taken once all that the member's group had delivered is applied there.
pub const APPLIED: &str = "applied";
/// What another member's agent says, asked from here: for an observer whose own network is at fault.
pub const RELAY: &str = "/v1/relay";
/// Hold the member.
pub const HOLD: &str = "/v1/hold";
/// End a hold.
pub const RELEASE: &str = "/v1/release";
/// Start by order.
pub const START: &str = "/v1/start";
/// Tell a member that is held what another one is about to begin by the same order.
pub const ANNOUNCE: &str = "/v1/announce";
/// Stop by order.
pub const STOP: &str = "/v1/stop";
/// Tell that a member has left in order.
pub const DEPARTED: &str = "/v1/departed";
/// Write or look for a token, to see that writes reach every member.
pub const CHECK: &str = "/v1/check";
/// What this member knows of maintenance, and a newer notice for it.
pub const MAINTENANCE: &str = "/v1/maintenance";
/// Let the member start, or obey, although maintenance is on.
pub const PERMIT: &str = "/v1/permit";
/// What the proxies said when they last checked this member.
pub const PROXIES: &str = "/v1/proxies";
/// Have the proxies send no new clients to this member, or end that.
pub const ASIDE: &str = "/v1/aside";
/// It ends by itself so long after it was last asked for.
pub const ASIDE_FOR: Duration = Duration::from_secs(10);
/// Close sessions that are between two transactions.
pub const CLOSE: &str = "/v1/close";

/// The query of [`RELAY`] for the member of this instance id.
pub fn relay_query(id: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    let encoded = id.bytes().map(|b| if plain(b) { char::from(b).to_string() } else { format!("%{b:02X}") });
    format!("member={}", encoded.collect::<String>())
}

/// This member's part of an incident report.
pub const REPORT: &str = "/v1/report";
/// The query of [`HEALTH`] for clients that read: a member that is behind is not fit for those.
pub const CURRENT: &str = "current";
/// For a browser.
pub const PAGE: &str = "/page";
/// For Prometheus.
pub const METRICS: &str = "/metrics";

/// Body of [`HOLD`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HoldBody {
    /// The order that holds.
    pub order: Uuid,
    /// Who, in words.
    pub owner: String,
    /// Whether that one brings the cluster back.
    #[serde(default)]
    pub leads: bool,
    /// Why, in words.
    pub reason: String,
    /// For how many seconds at most.
    pub seconds: u64,
    /// Whether it only renews the hold that the order has: one that has ended is not granted anew.
    #[serde(default)]
    pub renews: bool,
}

/// Body of [`RELEASE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReleaseBody {
    /// The order.
    pub order: Uuid,
    /// How it ended, for those who follow it.
    #[serde(default)]
    pub outcome: Option<OutcomeBody>,
}

/// How an order ended.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OutcomeBody {
    /// The exit code of its errand.
    pub exit: u8,
    /// Its last sentence.
    pub text: String,
}

impl ReleaseBody {
    /// The outcome as it is kept.
    pub fn kept(&self) -> Option<Outcome> {
        let order = self.order;
        self.outcome.clone().map(|o| Outcome { order, exit: o.exit, text: o.text })
    }
}

/// Body of [`START`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartBody {
    /// The order.
    pub order: Uuid,
    /// How.
    pub mode: OrderedStart,
    /// For a new incarnation: from where, and why that is allowed.
    #[serde(default)]
    pub begin: Option<Begin>,
}

impl StartBody {
    /// To join.
    pub fn join(order: Uuid) -> StartBody {
        StartBody { order, mode: OrderedStart::Join, begin: None }
    }

    /// To begin a new incarnation; only a proof makes such an order.
    pub fn begin(order: Uuid, way: Way, begin: Begin) -> StartBody {
        let mode = match way {
            Way::Bootstrap => OrderedStart::Bootstrap,
            Way::Promote => OrderedStart::Promote,
        };
        StartBody { order, mode, begin: Some(begin) }
    }
}

/// Body of [`ANNOUNCE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnnounceBody {
    /// The order.
    pub order: Uuid,
    /// What is about to begin.
    pub beginning: Announced,
}

/// Body of [`STOP`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StopBody {
    /// The order.
    pub order: Uuid,
    /// Not where it has found those with which it was to begin.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unless_found: bool,
}

/// Body of [`DEPARTED`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DepartedBody {
    /// The name of the member that left.
    pub member: String,
}

/// Body of [`ASIDE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AsideBody {
    /// Whether the member stands aside.
    pub on: bool,
    /// Who asks. Nobody ends what another one has asked for.
    pub order: Option<Uuid>,
}

/// Body of [`CLOSE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CloseBody {
    /// The number of the last session that may be closed.
    pub up_to: u64,
}

/// Body of [`CHECK`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct CheckBody {
    /// The token.
    pub token: Uuid,
    /// Write it, or only look for it.
    pub write: bool,
}

/// Answer of [`CHECK`].
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct CheckAnswer {
    /// Whether the token is there now.
    pub there: bool,
}

/// Body of [`MAINTENANCE`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MaintenanceBody {
    /// The notices, each newer than what the member has.
    pub notices: Notices,
    /// Whether what the member cannot read is set aside for them.
    #[serde(default)]
    pub set_unreadable_aside: bool,
}

/// Body of [`PERMIT`].
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PermitBody {
    /// Who, in words.
    pub by: String,
    /// Why, in words.
    pub reason: String,
    /// For how many seconds at most; it is good for one start.
    pub seconds: u64,
}

/// Answer of the acting routes: what is so, or what is under way.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Accepted {
    /// In words.
    pub text: String,
}

/// Answer of every refusal and error.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Problem {
    /// One sentence.
    pub error: String,
}
