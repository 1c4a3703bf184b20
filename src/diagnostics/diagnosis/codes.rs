//! Diagnosis and warning codes as operators see them. Each code is documented in `docs/src/troubleshooting`.

use std::fmt;

use serde::{Deserialize, Serialize};

/// Diagnosis code for the cluster as a whole. If several apply, the first in this order is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ClusterCode {
    /// No member's agent is reachable, so the state of the database is unknown.
    NoAgentReachable,
    /// No member is primary, and the members disagree on the cluster name or the member list.
    MembershipConfigMismatch,
    /// Two or more primary components with no member in common are accepting writes.
    SplitBrain,
    /// The primary component has the all-zero state UUID, so positions cannot be compared.
    NilStateUuid,
    /// Galera appliers on some members wait for each other's metadata locks, which blocks writes indefinitely.
    ApplierDeadlock,
    /// All members are Synced, but their definitions or rows differ, or some lack the administrator account.
    MembersDiffer,
    /// All members are Synced in one primary component and accept clients.
    Healthy,
    /// A member was started with `--wsrep-new-cluster` and is not Synced yet.
    BootstrapInProgress,
    /// Members are fenced for a recovery, or none is primary yet and some are starting or stopping.
    RecoveryInProgress,
    /// A primary component exists, but it has no writer, or each member is unsynced, read-only or rejecting queries.
    PrimaryNoUsableMember,
    /// A primary component exists, but writes are blocked by flow control, a lock or a full disk.
    PrimaryWritesStalled,
    /// All members are in the primary component, but some of their agents are unreachable.
    AgentsUnreachable,
    /// The primary component of a multi-member cluster has only one member left.
    DegradedToOne,
    /// A primary component exists, but some members are outside it or unhealthy.
    Degraded,
    /// No member has ever had data, so the cluster is waiting for its first bootstrap.
    FirstDeploy,
    /// The reachable members have lost quorum, and the unreachable ones may still have it.
    MinorityOnly,
    /// No reachable member is primary, and at least one member is unreachable.
    NoPrimaryReachable,
    /// No member is primary, and the members' data has different state UUIDs or diverged at separate bootstraps.
    DivergentHistories,
    /// All members are running, but split into several non-primary components.
    AllNonPrimaryPartitioned,
    /// No member is primary, and a member with data has no known position, so no bootstrap is provably safe.
    NoRecoverablePosition,
    /// `mariadbd` is down on all members, after clean shutdowns or crashes.
    AllDown,
    /// All members answer SQL and are connected in one component, which is non-primary.
    AllNonPrimaryConnected,
    /// No member is primary, and some or all need a restart because they are stuck at startup or disconnected.
    MembersStuck,
    /// Some members are running without quorum, and all others are down.
    SurvivorNonPrimary,
    /// The members' observations match no other cluster diagnosis.
    Unknown,
}

impl fmt::Display for ClusterCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Diagnosis code for a single member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum MemberCode {
    /// The member is Synced in the primary component and accepts clients.
    MemberOk,
    /// The member's agent gives no valid response, but there is no evidence that its VM is down.
    AgentUnreachable,
    /// The member is unreachable from this VM but reachable from a peer, so the fault is in this VM's network.
    ObserverPartitioned,
    /// Neither this VM nor any peer can reach the member, and it is not in the primary component.
    MemberLost,
    /// A different BOSH instance answered at the member's address, for example because of stale DNS.
    IdentityMismatch,
    /// The member's data, temporary or log directory is not writable, because its disk is full or hung.
    DiskFull,
    /// Writes are blocked on the member, or it has left the cluster for that reason.
    WritesStalled,
    /// A table's data file is missing on the member.
    TableMissing,
    /// The supervisor is stopping the member's `mariadbd`.
    Leaving,
    /// The member is down and fenced by a recovery operation, so it will not start automatically.
    Fenced,
    /// The member is down and has no data, for example on a new persistent disk.
    NoData,
    /// `mariadbd` is not running on the member, and no more specific code applies.
    MemberDown,
    /// `mariadbd` has crashed several times in a row before reaching Synced.
    MemberCrashLoop,
    /// The member is down and behind its peers. It can rejoin, but must not be bootstrapped.
    StaleMember,
    /// The member's `gvwstate.dat` is empty or corrupt, so it cannot be used for PC recovery.
    GvwstateUnreadable,
    /// The member has committed transactions that the cluster lacks.
    AheadOfCluster,
    /// The member's data has a different state UUID than the cluster's.
    StateUuidMismatch,
    /// The member has data, but its position (state UUID and seqno) cannot be determined.
    UnknownPosition,
    /// `mariadbd` is recovering its position, or is starting while there is no primary component to join.
    Starting,
    /// `mariadbd` is waiting at startup for a primary component, and Galera will never time out.
    StuckAtStartup,
    /// The Galera handshake fails because the member's `wsrep_cluster_name` differs from its peers'.
    ClusterNameMismatch,
    /// The TLS handshake between the member and its Galera peers fails.
    TlsFailure,
    /// The member is joining the primary component: starting, receiving an IST or catching up.
    Joining,
    /// The member is receiving an SST.
    SstReceiving,
    /// The member's incoming state transfer has failed or stalled, and `mariadbd` is still waiting for it.
    SstStuck,
    /// The member is in Donor/Desynced state because of a state transfer, a backup or a global read lock.
    Donor,
    /// The member is a donor whose outgoing state transfer has stalled, or has ended without Galera noticing.
    DonorStuck,
    /// The member was desynced with `wsrep_desync=ON`.
    ManuallyDesynced,
    /// The member is pausing replication for the whole cluster through flow control.
    CausingFlowControl,
    /// The member is serving, but its peers have repeatedly listed it in `wsrep_evs_delayed`.
    Flapping,
    /// `mariadbd` is running, but refuses new connections with error 1040 (too many connections).
    TooManyConnections,
    /// `mariadbd` accepts connections, but the agent's query times out.
    SqlHung,
    /// `mariadbd` is running, but rejects the agent's login with error 1045 (access denied).
    AccessDenied,
    /// The grant tables lack the administrator account. Logins still work, because the server caches accounts.
    AdminAccountMissing,
    /// The agent's SQL probe fails with an unexpected error, or Galera is not ready for queries.
    SqlFailing,
    /// The member rejects client queries because `wsrep_reject_queries` is set.
    RejectingQueries,
    /// The member is Synced, but has `read_only=ON`.
    ReadOnly,
    /// `mariadbd` is running without Galera, so writes to this member are not replicated.
    WsrepDisabled,
    /// The member lost a Galera inconsistency vote: its data differs from the majority's.
    Inconsistent,
    /// Galera has evicted the member from the cluster; it can rejoin only after a restart.
    Evicted,
    /// `mariadbd` is running with `wsrep_cluster_status=Disconnected`, and needs a restart to rejoin.
    Disconnected,
    /// The member is non-primary while other members form a primary component.
    MinorityPartitioned,
    /// The member is non-primary, and no reachable member is primary.
    NonPrimary,
}

impl fmt::Display for MemberCode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// Code of a warning, which reports a risk or secondary problem in addition to the cluster diagnosis.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum WarningCode {
    /// Some members are configured with a different member list or cluster name. Normal during a deploy.
    MembershipConfigMismatch,
    /// Members and arbitrators add up to an even number of votes, so an even split has no quorum.
    EvenSizedCluster,
    /// The cluster has one member and cannot tolerate any failure.
    SingleNode,
    /// The primary component has two votes, so one more crash loses quorum.
    QuorumAtRisk,
    /// Several members are unreachable, and all of them are in the same availability zone.
    AzUnreachable,
    /// The persistent disks of several members are full or not writable at once.
    SeveralDisksFull,
    /// Less than a tenth of a member's persistent disk is free (at least 512 MiB, at most 10 GiB).
    DiskNearlyFull,
    /// A small write and fsync takes a second or more on a member's disk, which can throttle the whole cluster.
    SlowDisk,
    /// `innodb_flush_log_at_trx_commit` is not 1 on a member, so commits are acknowledged before they are on disk.
    CommitsNotSynced,
    /// A member's disk for logs or temporary files has less than 512 MiB free.
    EphemeralDiskNearlyFull,
    /// Some tables use a storage engine other than InnoDB, which Galera does not replicate.
    TablesNotInnoDb,
    /// Some tables have no primary key, so a large change to them can stall replication.
    TablesWithoutPrimaryKey,
    /// One availability zone holds at least half of the votes, so losing it loses quorum.
    QuorumInOneAz,
    /// The gcache holds less than 30 minutes of writes, or less than a recent member outage lasted.
    IstWindowShort,
    /// A member applies writes more slowly than clients send them.
    ApplierTooSlow,
    /// The clocks of two members differ by 30 seconds or more.
    ClockSkew,
    /// At least 256 MiB of a member's `mariadbd` is swapped out.
    ServerInSwap,
    /// The kernel's OOM killer terminated `mariadbd` within the last 24 hours.
    OutOfMemory,
    /// An operator has taken a member out of client rotation with `galera-ctl member out`.
    MemberOutOfService,
    /// A configured arbitrator (`garbd`) is unreachable or not voting.
    ArbitratorAbsent,
    /// `wsrep_cluster_size` exceeds the number of deployed members and arbitrators, so a foreign node has joined.
    UnexpectedMember,
    /// Some running members cannot connect to each other's Galera port.
    PeerLinksDown,
    /// Some members are unreachable from this VM, and their status was relayed by a peer.
    ObserverPartitioned,
    /// No sufficiently recent backup has been verified by a test restore.
    NoVerifiedBackup,
    /// Taking or verifying a backup failed, or the backup repository is unreadable.
    BackupFailing,
    /// Files in the backup repository have no valid signature, so they are ignored.
    BackupAuthenticationFailing,
    /// Binlog archiving is overdue, so a point-in-time restore would miss recent commits.
    BinlogArchivingBehind,
    /// The `backup` job is deployed on a member but is not running.
    BackupJobStopped,
    /// Archived binlogs cannot be restored, for example because a segment is missing or a transaction fails to replay.
    RecoveryWindowBroken,
    /// The newest verified backup cannot restore some tables, which were already unreadable in the cluster.
    BackupHasBrokenTables,
    /// Deleting expired backups or binlogs failed, so the repository keeps growing.
    BackupCleanupFailing,
    /// Backups are stored on the members' own disks, so they are lost together with the data.
    BackupsOnLocalDisk,
    /// `pc.ignore_sb` or `pc.ignore_quorum` is enabled, so both sides of a network partition would accept writes.
    QuorumCheckDisabled,
    /// A TLS certificate has expired or expires within 30 days.
    CertificateExpiring,
    /// Members run different versions of this release or of Galera.
    MixedVersions,
    /// `mariadbd` crashed at least three times on a member within the last hour or day, even if it recovered each time.
    RepeatedCrashes,
    /// Galera ignored a DDL error on one member while others may have applied the statement, so schemas may differ.
    DdlErrorIgnored,
    /// Members differ or lack the administrator account, while the cluster has a more urgent diagnosis.
    MembersDiffer,
    /// A member restarted at a lower seqno than it had already committed, so its disk lost transactions.
    PositionRegressed,
    /// A member has a quarantined or abandoned data directory that uses disk space and may hold unique commits.
    DataQuarantined,
    /// A member is serving data from an SST whose fsync failed, so its files may be corrupt on disk.
    SstNotSynced,
    /// Two Synced members of the primary component have conflicting epoch histories.
    EpochHistoryMismatch,
    /// The backup repository contains data that this cluster never had or has lost.
    BackupOfUnknownData,
    /// A stopped member is further behind than the gcache reaches, so it needs an SST to rejoin.
    GcacheTooSmallForIst,
    /// Galera's evict list is not empty, which can prevent a primary component from forming after an outage.
    EvictedMembers,
    /// A member has a raised `pc.weight`, so the cluster can lose quorum if only that member fails.
    CustomQuorumWeights,
    /// A member has `safe_to_bootstrap: 1`, but its position is invalid or behind another member's.
    SafeToBootstrapSuspicious,
    /// `mariadbd` is running on a member without its supervisor, `galera-start`.
    SupervisorNotRunning,
    /// Maintenance mode is on for the cluster or a member, so nothing there starts or recovers automatically.
    Maintenance,
    /// Maintenance mode is still on past its planned end, because it could not be ended automatically.
    MaintenanceExpired,
    /// Members disagree on whether maintenance mode is on, or a member's record is unreadable, which counts as on.
    MaintenanceInconsistent,
    /// An operation on a member is incomplete, and maintenance mode leaves it to the operator.
    UnfinishedOperation,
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
