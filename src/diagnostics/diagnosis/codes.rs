//! The codes that operators see. Findings with the same remedy share a code, and their messages give the cause. Each
//! code is the heading of a section in `src/guide/troubleshooting`.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Diagnosis code for the cluster as a whole.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ClusterCode {
    /// All members are Synced in one primary component and accept clients.
    Healthy,
    /// Clients can write, but some members are missing or unhealthy.
    Degraded,
    /// All members are Synced, but their definitions, rows or accounts differ.
    MembersDiffer,
    /// Two or more primary components with no member in common are accepting writes.
    SplitBrain,
    /// Galera continued from a member that lacks acknowledged commits.
    CommitsMissing,
    /// The primary component has the all-zero state UUID, so positions cannot be compared.
    NilStateUuid,
    /// The cluster has quorum, but flow control, a lock or a disk slows or blocks writes.
    WritesStalled,
    /// Galera's appliers wait for each other's metadata locks on a member that cannot leave.
    ApplierDeadlock,
    /// The cluster has quorum, but no member accepts application writes.
    NoWriter,
    /// A first deploy, a bootstrap or a recovery is in progress.
    ClusterStarting,
    /// Every member is reachable, and none is primary.
    NoQuorum,
    /// No reachable member is primary, and some members are gone or cannot reach each other.
    MembersUnreachable,
    /// No member is primary, and the members' positions are unknown or cannot be compared.
    BootstrapUnsafe,
    /// No member is primary, and the members disagree on the cluster name or the member list.
    DeployIncomplete,
    /// No member's agent is reachable, so the state of the database is unknown.
    NoAgentReachable,
}

impl fmt::Display for ClusterCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Diagnosis code for a single member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MemberCode {
    /// The member is Synced and accepts clients.
    MemberOk,
    /// `mariadbd` is recovering its position, or is starting while there is no primary component to join.
    Starting,
    /// The member is receiving an IST or an SST, or is catching up.
    Joining,
    /// The member is in Donor/Desynced state because of a state transfer, a backup or a global read lock.
    Donor,
    /// `mariadbd` is stopped or stopping, and nothing is wrong with its data.
    MemberDown,
    /// Neither this VM nor any peer can reach the member, and it is not in the primary component.
    MemberLost,
    /// The member's agent does not answer properly. Its server may be running.
    AgentUnreachable,
    /// The member is running, but a link to it is down or unreliable.
    NetworkFault,
    /// The member is running without quorum.
    NonPrimary,
    /// `mariadbd` listens on port 4567 but not on 3306, and waits for a primary component without a timeout.
    StuckAtStartup,
    /// A state transfer from or to the member has failed or stalled.
    TransferStuck,
    /// `mariadbd` has crashed several times in a row before reaching Synced.
    MemberCrashLoop,
    /// The member has committed transactions that the cluster lacks.
    AheadOfCluster,
    /// The member's data is from another cluster or has no known position, so a join could discard commits.
    JoinRefused,
    /// The member lost a Galera inconsistency vote: its data differs from the majority's.
    Inconsistent,
    /// A table's data file is missing on the member.
    TableMissing,
    /// The member's data, temporary or log directory is not writable, because its disk is full or hung.
    DiskFull,
    /// The member is slow, hung or blocked, or has left the cluster for that reason.
    WritesStalled,
    /// `mariadbd` refuses new connections with error 1040.
    TooManyConnections,
    /// The agent cannot log in or query the server, or the grant tables lack its account.
    SqlFailing,
    /// A setting or a certificate keeps the member from joining or from serving clients.
    Misconfigured,
}

impl fmt::Display for MemberCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Code of a risk or secondary problem. A name that is also a diagnosis code has the same runbook.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum WarningCode {
    /// A vote is missing, or one more failure would stop the cluster.
    QuorumAtRisk,
    /// The number of votes is even, or one availability zone holds at least half of them.
    WeakTopology,
    /// Members have different versions or member lists. Normal during a deploy.
    DeployIncomplete,
    /// A node from outside the deployment has joined.
    UnexpectedMember,
    /// Several members are unreachable, and all of them are in the same availability zone.
    AzUnreachable,
    /// Links between running members are down, or Galera has evicted a member.
    NetworkFault,
    /// A persistent or ephemeral disk has little or no space left.
    DiskNearlyFull,
    /// A disk lost committed transactions, or failed an fsync.
    DiskUnreliable,
    /// A member's disk or applier throttles the cluster.
    MemberTooSlow,
    /// `mariadbd` is partly swapped out, or the kernel killed it within the last 24 hours.
    MemoryLow,
    /// A session has held a lock for 10 seconds or more while others wait for it.
    BlockingSession,
    /// A server variable has different values on the members.
    SettingsDiffer,
    /// The gcache is too small for a member to return without an SST.
    IstWindowShort,
    /// A setting puts commits or quorum at risk.
    UnsafeSetting,
    /// Some tables cannot be replicated or backed up reliably.
    UnsafeTables,
    /// The clocks of two members differ by 30 seconds or more.
    ClockSkew,
    /// A TLS certificate has expired or expires within 30 days.
    CertificateExpiring,
    /// `mariadbd` crashed at least three times within a day, even if it recovered each time.
    MemberCrashLoop,
    /// `mariadbd` is running without its supervisor, `galera-start`.
    SupervisorNotRunning,
    /// The members differ, while the cluster has a more urgent diagnosis.
    MembersDiffer,
    /// A backup or a member has data that the rest of the cluster may lack.
    PossibleDataLoss,
    /// A member has an old data directory that uses disk space and may hold unique commits.
    DataQuarantined,
    /// No recent backup is verified, or the binlog archive cannot be restored without a new one.
    BackupNeeded,
    /// Backups or binlog archiving fail, or the `backup` job is stopped.
    BackupFailing,
    /// The repository has unsigned files, cannot be cleaned up, or is on the members' own disks.
    BackupRepositoryFault,
    /// An operator has paused automatic recovery, or has taken a member out of rotation.
    Maintenance,
    /// Maintenance mode is still on past its planned end.
    MaintenanceExpired,
}

impl fmt::Display for WarningCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Reliability of a diagnosis, given how many members were reachable and how often they were polled.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, displaydoc::Display)]
pub enum DiagnosisConfidence {
    /// All members were reachable, or several members confirm the diagnosis.
    #[displaydoc("certain")]
    Certain,
    /// The diagnosis is based on a single member's report or on a single poll of a changing state.
    #[displaydoc("based on a single member or poll")]
    Unconfirmed,
    /// An unreachable member could contradict the diagnosis, or no diagnosis rule matched.
    #[displaydoc("not known for certain")]
    Unknown,
}
