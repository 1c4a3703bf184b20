//! How one member is, with what that rests on. The sentence is made in `words`.

use super::MemberCode;
use crate::cluster::hold::Hold;
use crate::cluster::join::MayNotJoin;
use crate::cluster::observation::{Copying, Standstill, WriteStall};
use crate::cluster::standing::Standing;

/// What was found of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum MemberFinding {
    /// It is Synced in the primary component, and takes clients.
    Serves,
    /// Another instance answered in its place, as this says.
    Another(String),
    /// Its agent answers, and nothing that can be used.
    AgentUnusable,
    /// Only its agent is silent: the primary component counts it, or else its `mariadbd` listens.
    AgentSilent {
        /// Whether the primary component counts it.
        counted: bool,
    },
    /// Its VM answers, and neither agent nor `mariadbd` listens.
    JobsDown,
    /// We do not reach it, and these members do.
    ReachedBy(Vec<String>),
    /// We do not reach it, and nobody else can be asked.
    NobodyToAsk,
    /// Neither we nor these members reach it.
    Lost(Vec<String>),
    /// Nothing is known but logs, and there is none of it.
    NoLog,
    /// A directory that it needs takes no write.
    DiskFull(DiskFault),
    /// It is being stopped.
    Leaving,
    /// The others voted it out.
    VotedOut {
        /// Whether it carried out what the others failed at: it may have what clients were told is committed.
        succeeded_alone: bool,
        /// Whether `galera-start` must be started before anything can be decided.
        unsupervised: bool,
    },
    /// It serves without Galera.
    OutsideGalera,
    /// It lives without quorum, and nobody has one.
    NonPrimary,
    /// It lives without quorum, and others have one.
    CutOff,
    /// It lives in no group of members.
    InNoGroup,
    /// No connection is left (1040).
    NoConnectionLeft {
        /// Whether it serves those that are connected.
        serves: bool,
    },
    /// It takes connections and does not answer.
    Hung,
    /// It refuses the agent's user (1045).
    Denied,
    /// It answers with this error.
    Failing(String),
    /// It answers, and tells nothing of Galera.
    NoStatus,
    /// It is in a state that has no name here: what Galera calls it.
    GaleraSays(String),
    /// `wsrep_ready` is OFF.
    NotReady,
    /// Its state transfer failed.
    TransferFailed {
        /// Whether its server ends only when it is restarted.
        needs_restart: bool,
    },
    /// It receives its state by a script.
    Receiving {
        /// Whether that is a full copy; none while it is not known.
        full: Option<bool>,
        /// For so many seconds nothing has arrived.
        still: Option<u64>,
        /// How far it has come.
        copying: Option<Copying>,
    },
    /// It receives its state, and nothing has arrived for half of the time that it is given.
    TransferStuck(Standstill),
    /// It receives what it has missed (IST).
    Incremental {
        /// Where it is, and where the cluster is.
        at: Option<(u64, u64)>,
        /// Where it stands still.
        still: Option<Standstill>,
    },
    /// It asks for its state, or receives it.
    AsksForState,
    /// It has its state, and applies what came meanwhile.
    CatchingUp,
    /// The others evicted it.
    Evicted(EvictedMember),
    /// Its peers are of another group.
    WrongGroup,
    /// It and its peers do not agree on TLS: what the log says.
    TlsFailure(String),
    /// It waits at start-up for a primary component.
    Wedged {
        /// How many are in its component.
        group: Option<u32>,
        /// Whether its saved view is older than another member's, and so keeps the others waiting.
        stale_view: bool,
    },
    /// Its position was not found, and is looked for again and again.
    LooksInVain(Standing),
    /// Its position is being found.
    FindingPosition,
    /// `mariadbd` runs, and has not opened SQL.
    OpeningSql {
        /// Whether there is a primary component to join.
        joins: bool,
    },
    /// `wsrep_desync` is ON.
    Desynced,
    /// It gives its state to another member, or to a backup.
    Gives,
    /// It gives its state, and sends nothing of it any more.
    GivesNothing(Standstill),
    /// Nobody joins from it: a backup or a read lock holds it, and so many transactions wait.
    Locked {
        /// Transactions that wait.
        queue: u64,
    },
    /// `wsrep_reject_queries` is on.
    RejectsQueries,
    /// Writes do not get through.
    WritesStalled(WriteStall),
    /// These tables have no file.
    TablesMissing(Vec<String>),
    /// `read_only` is ON.
    ReadOnly,
    /// All others wait for it.
    Paces {
        /// Transactions that wait here.
        queue: u64,
        /// How many milliseconds a small write takes, where that is slow.
        disk_ms: Option<u64>,
    },
    /// The others found it late so many times.
    Late(u32),
    /// An order holds it.
    Held(Hold),
    /// It must not join the cluster that runs, or not yet.
    MayNotJoin(MayNotJoin),
    /// It was ahead of the cluster, and Galera zeroed its position: what the log says.
    Reversed(String),
    /// `mariadbd` died again and again before it was Synced.
    DiesAtStart {
        /// So many times in a row.
        times: u32,
        /// With what it last ended.
        last_end: Option<String>,
    },
    /// It has data, and nothing tells where it stands: why.
    PositionUnknown(String),
    /// It has no data.
    NoData,
    /// Its saved view cannot be read: why.
    GarbledView(String),
    /// It lacks transactions older than this one, the oldest that IST can bring.
    BeyondIst(u64),
    /// It is so many transactions behind another member.
    Behind(u64),
    /// Its saved view is older than another member's.
    OlderView,
    /// `mariadbd` does not run.
    Down(Looked),
}

/// A directory that takes no write, with what was met.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DiskFault {
    /// That of the data, which can halt all members.
    NoWrite(String),
    /// The same: so many bytes are left.
    Full(u64),
    /// That of temporary files.
    NoTemporaryFiles(String),
    /// That of logs.
    NoLogs(String),
}

/// What becomes of a member that the others evicted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvictedMember {
    /// `galera-start` restarts it.
    Restarted,
    /// A person must restart it.
    Left,
    /// It has ended.
    Ended,
}

/// Who looks after a member that is down.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Looked {
    /// `galera-start`, which says what it is at.
    After(String),
    /// Nobody: why.
    AfterByNobody(String),
}

impl MemberFinding {
    /// Its code.
    pub fn code(&self) -> MemberCode {
        use MemberFinding as Found;
        match self {
            Found::Serves => MemberCode::MemberOk,
            Found::Another(_) => MemberCode::IdentityMismatch,
            Found::AgentUnusable | Found::AgentSilent { .. } | Found::JobsDown | Found::NobodyToAsk | Found::NoLog => {
                MemberCode::AgentUnreachable
            }
            Found::ReachedBy(_) => MemberCode::ObserverPartitioned,
            Found::Lost(_) => MemberCode::MemberLost,
            Found::DiskFull(_) => MemberCode::DiskFull,
            Found::Leaving => MemberCode::Leaving,
            Found::VotedOut { .. } => MemberCode::Inconsistent,
            Found::OutsideGalera => MemberCode::OutsideGalera,
            Found::NonPrimary => MemberCode::NonPrimary,
            Found::CutOff => MemberCode::MinorityPartitioned,
            Found::InNoGroup => MemberCode::Disconnected,
            Found::NoConnectionLeft { .. } => MemberCode::TooManyConnections,
            Found::Hung => MemberCode::SqlHung,
            Found::Denied => MemberCode::AccessDenied,
            Found::Failing(_) | Found::NoStatus | Found::GaleraSays(_) | Found::NotReady => MemberCode::SqlFailing,
            Found::TransferFailed { .. } | Found::TransferStuck(_) => MemberCode::SstStuck,
            Found::Receiving { .. } => MemberCode::SstReceiving,
            Found::Incremental { .. } | Found::AsksForState | Found::CatchingUp => MemberCode::Joining,
            Found::Evicted(_) => MemberCode::Evicted,
            Found::WrongGroup => MemberCode::WrongGroup,
            Found::TlsFailure(_) => MemberCode::TlsFailure,
            Found::Wedged { .. } => MemberCode::WedgedAtStart,
            Found::LooksInVain(_) | Found::PositionUnknown(_) => MemberCode::UnknownPosition,
            Found::FindingPosition => MemberCode::Starting,
            Found::OpeningSql { joins } => {
                if *joins {
                    MemberCode::Joining
                } else {
                    MemberCode::Starting
                }
            }
            Found::Desynced => MemberCode::DesyncedLeftOn,
            Found::Gives | Found::Locked { .. } => MemberCode::Donor,
            Found::GivesNothing(_) => MemberCode::DonorStuck,
            Found::RejectsQueries => MemberCode::RejectingQueries,
            Found::WritesStalled(_) => MemberCode::WritesStalled,
            Found::TablesMissing(_) => MemberCode::TableMissing,
            Found::ReadOnly => MemberCode::ReadOnly,
            Found::Paces { .. } => MemberCode::FlowControlCulprit,
            Found::Late(_) => MemberCode::Flapping,
            Found::Held(_) => MemberCode::Held,
            Found::Reversed(_) => MemberCode::AheadOfCluster,
            Found::MayNotJoin(no) => match no {
                MayNotJoin::AheadOfCluster { .. } => MemberCode::AheadOfCluster,
                MayNotJoin::OtherHistory { .. } => MemberCode::OtherHistory,
                MayNotJoin::OwnPositionUnknown(_) => MemberCode::UnknownPosition,
                MayNotJoin::NotAppliedYet { .. } => MemberCode::Joining,
                MayNotJoin::ClusterUnknown | MayNotJoin::BootstrapUnrecorded(_) | MayNotJoin::Branches(_) => {
                    MemberCode::MemberDown
                }
            },
            Found::DiesAtStart { .. } => MemberCode::MemberCrashLoop,
            Found::NoData => MemberCode::NoData,
            Found::GarbledView(_) => MemberCode::EmptyGvwstate,
            Found::BeyondIst(_) | Found::Behind(_) | Found::OlderView => MemberCode::StaleMember,
            Found::Down(_) => MemberCode::MemberDown,
        }
    }

    /// Whether nothing of ours runs on its VM that could look after it: it is started before anything else is decided.
    pub fn is_idle(&self) -> bool {
        matches!(
            self,
            MemberFinding::Down(Looked::AfterByNobody(_)) | MemberFinding::VotedOut { unsupervised: true, .. }
        )
    }
}
