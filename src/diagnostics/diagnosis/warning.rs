//! Warnings that accompany a diagnosis, and their operator-facing messages.

use std::fmt;

use protocol::backup_status::member_status::{BackupTaskFailure, BinlogArchiveState};
use protocol::backup_status::recovery_window::RecoveryWindow;
use protocol::format::{format_approx_duration, format_bytes, format_names, group_by_key};
use protocol::shell_commands::{ACCEPT_DATA_COMMAND, REJOIN_COMMAND, errand_command, kill_command};
use protocol::types::crash_stats::CrashStats;
use protocol::types::datadir::DDL_ERROR_INFIX;
use protocol::types::disk_usage::DiskSpace;
use protocol::types::maintenance::{MaintenanceRecord, MaintenanceScope, UnfinishedOperation, format_unix_secs};
use protocol::types::observation::{CertificateExpiry, PositionRegression};
use protocol::types::unsupported_tables::TableCountWithExamples;
use protocol::types::workload::BlockingSession;

use super::codes::WarningCode;
use super::evidence::{BrokenPeerLink, MemberConfigMismatch};
use super::member_differences::MemberDifferences;
use super::member_finding::describe_ddl_error;
use super::workload_rules::SettingDifference;
use crate::backup_summary::format_age;

/// A risk or secondary problem reported in addition to the cluster diagnosis.
///
/// Unless noted otherwise, `String` fields in tuple variants are member names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterWarning {
    /// The members' data or accounts differ. Holds a summary, and the description of the first difference, if any.
    MembersDiffer(MemberDifferences, Option<String>),
    /// A member, and the session on it that others have long waited for.
    BlockingSession(String, BlockingSession),
    SettingsDiffer(Vec<SettingDifference>),
    SingleNode,
    /// The cluster has an even number of votes. Holds the total number of members and arbitrators.
    EvenSizedCluster(usize),
    QuorumAtRisk,
    ArbitratorAbsent(Vec<AbsentArbitrator>),
    UnexpectedMember {
        cluster_size: u32,
        expected_size: usize,
    },
    MembershipConfigMismatch(Vec<MemberConfigMismatch>),
    SeveralDisksFull(Vec<String>),
    DiskNearlyFull(Vec<(String, DiskSpace)>),
    /// Members with a slow disk, each with the latency of a small write and fsync in milliseconds.
    SlowDisk(Vec<(String, u64)>),
    CommitsNotSynced(Vec<String>),
    EphemeralDiskNearlyFull(Vec<String>),
    MemberOutOfService(Vec<String>),
    TablesNotInnoDb(TableCountWithExamples),
    TablesWithoutPrimaryKey(TableCountWithExamples),
    QuorumInOneAz {
        zone: String,
        votes: usize,
        total_votes: usize,
    },
    /// The gcache holds only this many seconds of writes.
    IstWindowShort(u64),
    /// The gcache covers less time than the longest member outage of the last 30 days.
    IstWindowShortForDowntime {
        window_secs: u64,
        downtime_secs: u64,
    },
    /// The member that throttles the cluster most, and the percentage of the time for which it does.
    ApplierTooSlow(String, u8),
    /// Members whose `mariadbd` is partly swapped out, each with the swapped size in bytes.
    ServerInSwap(Vec<(String, u64)>),
    OutOfMemory(Vec<String>),
    /// A member's name and its number of `mariadbd` crashes in the last 24 hours.
    RepeatedCrashesLastDay(String, usize),
    ClockSkew {
        /// Member with the latest clock.
        ahead: String,
        /// Member with the earliest clock.
        behind: String,
        skew_secs: u64,
    },
    /// A TLS certificate has expired or expires soon. Holds the one that expires first, and the members that use it.
    CertificateExpiring(CertificateExpiry, Vec<String>),
    SupervisorNotRunning(Vec<String>),
    SupervisorNotResponding(Vec<String>),
    /// A member on which seeding keeps failing, and the error.
    SeedingFailed(String, String),
    MixedVersions {
        /// True if `versions` lists Galera versions, false if it lists versions of this release.
        is_galera_version: bool,
        versions: Vec<String>,
    },
    RepeatedCrashesLastHour(String, CrashStats),
    PositionRegressed(String, PositionRegression),
    DataQuarantined {
        member: String,
        /// Paths of data directories that an operator abandoned.
        abandoned: Vec<String>,
        /// Paths of data directories that were quarantined automatically, because the cluster might lack their commits.
        quarantined: Vec<String>,
    },
    /// The listed members quarantined their data because the named backup was restored.
    DataQuarantinedByRestore {
        backup: String,
        members: Vec<String>,
    },
    SstNotSynced(Vec<String>),
    EpochHistoryMismatch(String, String),
    /// The named backup contains data that this cluster never had.
    BackupOfUnknownData(String),
    /// Describes a backup or binlog archive that has the cluster's state UUID, but is or was ahead of every member.
    BackupOfUnknownDataAhead(String),
    AzUnreachable(String),
    /// Members that are unreachable from this VM, each with the peer that relayed its observation.
    ObserverPartitioned(Vec<(String, String)>),
    PeerLinksDown(Vec<BrokenPeerLink>),
    QuorumCheckDisabled {
        option: &'static str,
        members: Vec<String>,
    },
    /// No verified backup is recent enough. Holds the age of the newest one in seconds (`None` if there is none), and a
    /// member that can run the errands.
    NoVerifiedBackup(Option<u64>, String),
    BackupFailing(Vec<(String, BackupTaskFailure)>),
    BackupAuthenticationFailing(Vec<(String, BackupTaskFailure)>),
    /// Binlog archiving is overdue. Holds the seconds since binlogs were last archived, and each member's archiver
    /// state.
    BinlogArchivingBehind(u64, Vec<(String, BinlogArchiveState)>),
    BackupJobStopped(Vec<String>),
    UnarchivedBinlogsPurged(Vec<String>),
    RecoveryWindowBroken(RecoveryWindow),
    BackupHasBrokenTables {
        backup: String,
        tables: Vec<String>,
    },
    BackupCleanupFailing(Vec<(String, BackupTaskFailure)>),
    BackupsOnLocalDisk,
    EvictedMembers,
    CustomQuorumWeights,
    GcacheTooSmallForIst(Vec<String>),
    SafeToBootstrapSuspicious(String),
    Maintenance(MaintenanceRecord),
    /// Maintenance mode is still on past its planned end. Holds the record and the current Unix time in seconds.
    MaintenanceExpired(MaintenanceRecord, u64),
    MaintenanceInconsistent {
        scope: MaintenanceScope,
        /// True if maintenance mode is on according to the newest record.
        is_on: bool,
        agreeing_count: usize,
        reachable_count: usize,
        disagreeing: Vec<String>,
    },
    /// A member whose maintenance records are unreadable, and the read error.
    MaintenanceInconsistentUnreadable(String, String),
    UnfinishedOperation(UnfinishedOperation),
}

/// A configured arbitrator (`garbd`) that is not voting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbsentArbitrator {
    pub name: String,
    pub is_reachable: bool,
    /// The arbitrator's status message, or the poll error if it is unreachable.
    pub reason: String,
}

impl fmt::Display for AbsentArbitrator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {}: {}",
            self.name,
            if self.is_reachable { "does not vote" } else { "is not reachable" },
            self.reason
        )
    }
}

impl ClusterWarning {
    pub fn code(&self) -> WarningCode {
        match self {
            Self::MembersDiffer(..) => WarningCode::MembersDiffer,
            Self::BlockingSession(..) => WarningCode::BlockingSession,
            Self::SettingsDiffer(_) => WarningCode::SettingsDiffer,
            Self::SingleNode | Self::QuorumAtRisk | Self::ArbitratorAbsent(_) => WarningCode::QuorumAtRisk,
            Self::EvenSizedCluster(_) | Self::QuorumInOneAz { .. } => WarningCode::WeakTopology,
            Self::UnexpectedMember { .. } => WarningCode::UnexpectedMember,
            Self::MembershipConfigMismatch(_) | Self::MixedVersions { .. } | Self::SeedingFailed(..) => {
                WarningCode::DeployIncomplete
            }
            Self::SeveralDisksFull(_) | Self::DiskNearlyFull(_) | Self::EphemeralDiskNearlyFull(_) => {
                WarningCode::DiskNearlyFull
            }
            Self::SlowDisk(_) | Self::ApplierTooSlow(..) => WarningCode::MemberTooSlow,
            Self::CommitsNotSynced(_)
            | Self::QuorumCheckDisabled { .. }
            | Self::CustomQuorumWeights
            | Self::SafeToBootstrapSuspicious(_) => WarningCode::UnsafeSetting,
            Self::TablesNotInnoDb(_) | Self::TablesWithoutPrimaryKey(_) | Self::BackupHasBrokenTables { .. } => {
                WarningCode::UnsafeTables
            }
            Self::IstWindowShort(_) | Self::IstWindowShortForDowntime { .. } | Self::GcacheTooSmallForIst(_) => {
                WarningCode::IstWindowShort
            }
            Self::ServerInSwap(_) | Self::OutOfMemory(_) => WarningCode::MemoryLow,
            Self::MemberOutOfService(_)
            | Self::Maintenance(_)
            | Self::MaintenanceInconsistent { .. }
            | Self::MaintenanceInconsistentUnreadable(..)
            | Self::UnfinishedOperation(_) => WarningCode::Maintenance,
            Self::ClockSkew { .. } => WarningCode::ClockSkew,
            Self::CertificateExpiring(..) => WarningCode::CertificateExpiring,
            Self::SupervisorNotRunning(_) | Self::SupervisorNotResponding(_) => WarningCode::SupervisorNotRunning,
            Self::RepeatedCrashesLastHour(..) | Self::RepeatedCrashesLastDay(..) => WarningCode::MemberCrashLoop,
            Self::PositionRegressed(..) | Self::SstNotSynced(_) => WarningCode::DiskUnreliable,
            Self::DataQuarantined { .. } | Self::DataQuarantinedByRestore { .. } => WarningCode::DataQuarantined,
            Self::EpochHistoryMismatch(..) | Self::BackupOfUnknownData(_) | Self::BackupOfUnknownDataAhead(_) => {
                WarningCode::PossibleDataLoss
            }
            Self::AzUnreachable(_) => WarningCode::AzUnreachable,
            Self::ObserverPartitioned(_) | Self::PeerLinksDown(_) | Self::EvictedMembers => WarningCode::NetworkFault,
            Self::NoVerifiedBackup(..) | Self::RecoveryWindowBroken(_) | Self::UnarchivedBinlogsPurged(_) => {
                WarningCode::BackupNeeded
            }
            Self::BackupFailing(..) | Self::BinlogArchivingBehind(..) | Self::BackupJobStopped(_) => {
                WarningCode::BackupFailing
            }
            Self::BackupAuthenticationFailing(..) | Self::BackupCleanupFailing(_) | Self::BackupsOnLocalDisk => {
                WarningCode::BackupRepositoryFault
            }
            Self::MaintenanceExpired(..) => WarningCode::MaintenanceExpired,
        }
    }
}

impl fmt::Display for ClusterWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterWarning::MembersDiffer(differences, None) => differences.fmt(f),
            ClusterWarning::MembersDiffer(differences, Some(first)) => write!(f, "{differences}. First: {first}"),
            ClusterWarning::BlockingSession(member, session) => write!(
                f,
                "session {} of user {} on {member} has blocked others for {} ({} waiting). `galera-ctl workload \
                 {member}` shows its client, and `{}` ends it",
                session.id,
                terminal::escape_control_characters(&session.user),
                format_approx_duration(session.blocking_secs),
                session.waiter_count,
                kill_command(member, session.id)
            ),
            ClusterWarning::SettingsDiffer(differences) => {
                let describe = |difference: &SettingDifference| {
                    let values = difference.values.iter().map(|(value, members)| {
                        format!("{} on {}", value.as_deref().unwrap_or("the default"), format_names(members))
                    });
                    format!("{} is {}", difference.name, Vec::from_iter(values).join(", and "))
                };
                write!(f, "{}. Make them equal with `galera-ctl settings`", join_formatted(differences, describe))
            }
            ClusterWarning::SingleNode => f.write_str("the cluster has one member and cannot tolerate any failure"),
            ClusterWarning::EvenSizedCluster(votes) => {
                write!(f, "{votes} votes tolerate no more failures than {}, and an even split has no quorum", votes - 1)
            }
            ClusterWarning::QuorumAtRisk => {
                f.write_str("the primary component has two votes: if one crashes, the other loses quorum")
            }
            ClusterWarning::ArbitratorAbsent(items) => f.write_str(&join_formatted(items, AbsentArbitrator::to_string)),
            ClusterWarning::UnexpectedMember { cluster_size, expected_size } => write!(
                f,
                "the Galera cluster has {cluster_size} nodes, but the deployment has {expected_size}: a node from \
                 outside the deployment has joined"
            ),
            ClusterWarning::MembershipConfigMismatch(items) => {
                write!(f, "{}; normal while a deployment runs", join_formatted(items, ToString::to_string))
            }
            ClusterWarning::SeveralDisksFull(members) => {
                write!(
                    f,
                    "the disks of {} are all full or not writable. Members store the same data and binary logs, and may \
                     share storage",
                    format_names(members)
                )
            }
            ClusterWarning::DiskNearlyFull(items) => write!(
                f,
                "the persistent disk is nearly full: {}",
                join_formatted(items, |(name, space)| format!("{name} ({space})"))
            ),
            ClusterWarning::SlowDisk(items) => write!(
                f,
                "slow write and fsync: {}; under load all members wait for the slowest",
                join_formatted(items, |(name, elapsed_ms)| format!("{name} took {elapsed_ms} ms"))
            ),
            ClusterWarning::CommitsNotSynced(members) => write!(
                f,
                "innodb_flush_log_at_trx_commit or sync_binlog is not 1 on {}. A power loss can lose commits, or leave \
                 gaps in the binary log",
                format_names(members)
            ),
            ClusterWarning::EphemeralDiskNearlyFull(members) => {
                write!(f, "less than 512 MiB free for logs or temporary files: {}", format_names(members))
            }
            ClusterWarning::TablesNotInnoDb(tables) => {
                write!(f, "tables that are not InnoDB: {tables}. Their rows are not replicated")
            }
            ClusterWarning::TablesWithoutPrimaryKey(tables) => {
                write!(f, "tables with no primary key: {tables}. A large change to such a table can stall all writes")
            }
            ClusterWarning::QuorumInOneAz { zone, votes, total_votes } => {
                write!(
                    f,
                    "availability zone {zone} has {votes} of {total_votes} votes. The cluster loses quorum if that \
                     zone fails"
                )
            }
            ClusterWarning::ApplierTooSlow(member, percent) => write!(
                f,
                "writes waited for the appliers of {member} for {percent}% of the last two minutes. If this lasts, \
                 use disks that flush faster, more memory or, if many sessions write at once, more applier_threads"
            ),
            ClusterWarning::IstWindowShort(seconds) => write!(
                f,
                "the gcache holds about {} of writes. A member that is down for longer needs an SST",
                format_approx_duration(*seconds)
            ),
            ClusterWarning::IstWindowShortForDowntime { window_secs, downtime_secs } => write!(
                f,
                "the gcache holds about {} of writes. A member was down for {} within the last 30 days. That would \
                 need an SST now",
                format_approx_duration(*window_secs),
                format_approx_duration(*downtime_secs)
            ),
            ClusterWarning::ServerInSwap(items) => write!(
                f,
                "mariadbd is partly in swap: {}. Under load all members wait for the slowest",
                join_formatted(items, |(name, bytes)| format!("{} on {name}", format_bytes(*bytes)))
            ),
            ClusterWarning::OutOfMemory(members) => {
                write!(f, "{}: memory ran out within the last 24 h, and mariadbd was killed", format_names(members))
            }
            ClusterWarning::RepeatedCrashesLastDay(member, times) => {
                write!(f, "{member}: mariadbd crashed {times} times within the last 24 h. See its mariadb.err.log")
            }
            ClusterWarning::MemberOutOfService(members) => {
                write!(
                    f,
                    "taken out of service for clients: {}. Run `galera-ctl member in` there to undo it",
                    format_names(members)
                )
            }
            ClusterWarning::ClockSkew { ahead, behind, skew_secs } => write!(
                f,
                "the clock of {ahead} is about {} ahead of that of {behind}. Check the time service of both",
                format_approx_duration(*skew_secs)
            ),
            ClusterWarning::CertificateExpiring(certificate, members) => {
                write!(f, "{certificate} ({}): TLS connections fail once it has expired", format_names(members))
            }
            ClusterWarning::SupervisorNotRunning(members) => write!(
                f,
                "mariadbd is running without its supervisor, galera-start, on {}: run `monit start mariadb`",
                format_names(members)
            ),
            ClusterWarning::SupervisorNotResponding(members) => write!(
                f,
                "the supervisor does not respond on {}: run `pkill -KILL -x galera-start` there. monit restarts it, and \
                 mariadbd keeps running",
                format_names(members)
            ),
            ClusterWarning::SeedingFailed(member, reason) => write!(f, "on {member}, {reason}"),
            ClusterWarning::MixedVersions { is_galera_version, versions } => {
                write!(
                    f,
                    "versions of {}: {}",
                    if *is_galera_version { "Galera" } else { "this release" },
                    format_names(versions)
                )
            }
            ClusterWarning::RepeatedCrashesLastHour(member, crashes) => {
                let end = crashes.last_exit.as_ref().map_or(String::new(), |end| format!(" with {end}"));
                write!(
                    f,
                    "{member}: mariadbd crashed {} times within the last hour, most recently {} s ago{end}. See {}",
                    crashes.last_hour_count,
                    crashes.secs_since_last,
                    if crashes.last_was_sigkill {
                        "`galera-ctl events` and the kernel log (OOM)"
                    } else {
                        "its mariadb.err.log"
                    }
                )
            }
            ClusterWarning::PositionRegressed(member, regression) => write!(
                f,
                "{member} was at position {}, but its disk had only {} at the last start: it lost {} committed \
                 transactions. Check innodb_flush_log_at_trx_commit, and that the disk honors fsync",
                regression.previous,
                regression.current,
                regression.previous.seqno().saturating_sub(regression.current.seqno())
            ),
            ClusterWarning::DataQuarantined { member, abandoned, quarantined } => {
                write_quarantine_warning(f, member, abandoned, quarantined)
            }
            ClusterWarning::DataQuarantinedByRestore { backup, members } => write!(
                f,
                "the restore of backup {backup} quarantined the previous data of {}. That data has the transactions \
                 that the restore discarded. `{REJOIN_COMMAND}` on each VM shows its directory and how to read it. \
                 Delete it once it is no longer needed",
                format_names(members)
            ),
            ClusterWarning::SstNotSynced(members) => write!(
                f,
                "{} is serving data from an SST whose fsync failed, so its files may be corrupt. Check the disk, then \
                 `bosh restart` the member: it quarantines its data and requests a new SST",
                format_names(members)
            ),
            ClusterWarning::EpochHistoryMismatch(one, other) => write!(
                f,
                "{one} and {other} are both Synced but have conflicting epoch histories. Their data may differ, and \
                 the next outage may need an operator"
            ),
            ClusterWarning::BackupOfUnknownData(name) => write!(
                f,
                "backup {name} contains data that this cluster never had. If all disks were lost, this cluster was \
                 bootstrapped EMPTY: keep clients away, and see `galera-ctl runbook disaster-recovery`. If the data is \
                 right, run `{ACCEPT_DATA_COMMAND}`"
            ),
            ClusterWarning::BackupOfUnknownDataAhead(name) => write!(
                f,
                "{name} has transactions that this cluster lacks. If disks were reverted to snapshots, this \
                 cluster serves OLD data: keep clients away, and see `galera-ctl runbook PossibleDataLoss`. If the \
                 data is right, run `{ACCEPT_DATA_COMMAND}`"
            ),
            ClusterWarning::AzUnreachable(zone) => {
                write!(f, "all unreachable members are in availability zone {zone}")
            }
            ClusterWarning::ObserverPartitioned(items) => write!(
                f,
                "reachable from peers but not from this VM: {}; this VM's network is at fault",
                items.iter().map(|(name, by)| format!("{name} (relayed by {by})")).collect::<Vec<_>>().join(", ")
            ),
            ClusterWarning::PeerLinksDown(links) => f.write_str(&join_formatted(links, ToString::to_string)),
            ClusterWarning::QuorumCheckDisabled { option, members } => {
                write!(
                    f,
                    "{option} is enabled on {}: both sides of a network partition would accept writes",
                    format_names(members)
                )
            }
            ClusterWarning::NoVerifiedBackup(seconds, member) => {
                match seconds {
                    Some(seconds) => write!(f, "the newest verified backup is {} old", format_age(*seconds))?,
                    None => f.write_str("no backup of this cluster's data has been verified by a test restore")?,
                }
                let [backup, verify] = ["backup", "verify"].map(|errand| errand_command(errand, member));
                write!(f, ". If no schedule is configured, run `{backup}`, then `{verify}`")
            }
            ClusterWarning::BackupFailing(items)
            | ClusterWarning::BackupAuthenticationFailing(items)
            | ClusterWarning::BackupCleanupFailing(items) => f.write_str(&format_grouped_by_message(items)),
            ClusterWarning::BinlogArchivingBehind(seconds, items) => {
                write!(
                    f,
                    "binlog archiving is behind, so a restore may lack the last {}. {}",
                    format_age(*seconds),
                    format_grouped_by_message(items)
                )
            }
            ClusterWarning::BackupJobStopped(members) => {
                write!(f, "the backup job is not running on {}: run `monit start backup` there", format_names(members))
            }
            ClusterWarning::UnarchivedBinlogsPurged(members) => write!(
                f,
                "{} purged unarchived binary logs, because the disk was about to fill. Unless another member still has \
                 them, the recovery window has a gap, and later commits cannot be restored until a new backup is taken",
                format_names(members)
            ),
            ClusterWarning::RecoveryWindowBroken(window) => write!(
                f,
                "commits after {} UTC cannot be restored until a new backup is taken: {}",
                window.to,
                join_formatted(&window.breaks, ToString::to_string)
            ),
            ClusterWarning::BackupHasBrokenTables { backup, tables } => write!(
                f,
                "backup {backup} is verified, except for tables that were already unreadable in the cluster: {}. \
                 Repair or drop them",
                terminal::escape_control_characters(&format_first_names(tables))
            ),
            ClusterWarning::BackupsOnLocalDisk => f.write_str(
                "backups are stored on the members' own disks, and are lost with them. Use object storage or a share",
            ),
            ClusterWarning::CustomQuorumWeights => f.write_str(
                "a member has more than one vote, so its failure alone can stop the cluster. Once all members are \
                 Synced, run `SET GLOBAL wsrep_provider_options='pc.weight=1'` on each",
            ),
            ClusterWarning::EvictedMembers => {
                f.write_str("members were evicted; after an outage such a cluster can fail to form a primary component")
            }
            ClusterWarning::GcacheTooSmallForIst(members) => {
                write!(f, "{} needs an SST: gcache_size is too small for the time it was down", format_names(members))
            }
            ClusterWarning::SafeToBootstrapSuspicious(member) => {
                write!(f, "{member} has safe_to_bootstrap set, but its position contradicts that: the flag is ignored")
            }
            ClusterWarning::Maintenance(record) => {
                write!(f, "{record}; nothing in maintenance is started or recovered automatically")
            }
            ClusterWarning::MaintenanceExpired(record, now) => write!(
                f,
                "maintenance of {} is past its planned end (now {}), and still suspends automatic recovery. \
                 To end it: `{}`",
                record.scope,
                format_unix_secs(*now),
                record.scope.maintenance_off_command()
            ),
            ClusterWarning::MaintenanceInconsistent { scope, is_on, agreeing_count, reachable_count, disagreeing } => {
                let (state, other) = if *is_on { ("on", "off") } else { ("off", "on") };
                write!(
                    f,
                    "maintenance of {scope} is {state} according to the newest record ({agreeing_count} of \
                     {reachable_count} reachable members agree), but {} still reports {other}; its agent adopts the \
                     newer record on receiving it",
                    format_names(disagreeing)
                )
            }
            ClusterWarning::MaintenanceInconsistentUnreadable(member, reason) => {
                write!(
                    f,
                    "the maintenance state of {member} is unreadable, so it depends on its peers' copies: {reason}"
                )
            }
            ClusterWarning::UnfinishedOperation(operation) => operation.fmt(f),
        }
    }
}

fn join_formatted<T>(items: &[T], format_item: impl Fn(&T) -> String) -> String {
    items.iter().map(format_item).collect::<Vec<_>>().join("; ")
}

/// Lists the first few names, and counts the rest.
fn format_first_names(names: &[String]) -> String {
    const MAX_LISTED: usize = 5;
    match names.split_at_checked(MAX_LISTED) {
        Some((listed, rest)) if !rest.is_empty() => format!("{} and {} more", listed.join(", "), rest.len()),
        _ => names.join(", "),
    }
}

/// Formats `(member, message)` pairs, listing members with an identical message together.
fn format_grouped_by_message(reports: &[(String, impl ToString)]) -> String {
    join_formatted(&group_by_key(reports.iter(), |(_, message)| message.to_string()), |(members, message)| {
        format!("{}: {message}", format_names(&members.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>()))
    })
}

fn write_quarantine_warning(
    f: &mut fmt::Formatter<'_>,
    member: &str,
    abandoned: &[String],
    quarantined: &[String],
) -> fmt::Result {
    let describe =
        |paths: &[String], reason: &str| (!paths.is_empty()).then(|| format!("{reason}: {}", paths.join(" ")));
    let ddl_error = quarantined.iter().rev().find_map(|path| path.rsplit_once(DDL_ERROR_INFIX)?.1.parse().ok());
    let cause = ddl_error.map_or("the cluster may lack some of its commits".into(), |error| {
        format!("DDL that may have taken effect on the other members failed on it with {}", describe_ddl_error(error))
    });
    if abandoned.is_empty() && ddl_error.is_some() && quarantined.iter().all(|path| path.contains(DDL_ERROR_INFIX)) {
        return write!(
            f,
            "{member} has quarantined data ({cause}: {}). The cluster has all its commits. Delete it once the member is \
             Synced, or it blocks the next automatic rejoin: see `galera-ctl runbook DataQuarantined`",
            quarantined.join(" ")
        );
    }
    let reasons = [describe(abandoned, "abandoned by an operator"), describe(quarantined, &cause)];
    write!(
        f,
        "{member} has quarantined data that may contain transactions no other member has ({}). \
         `galera-ctl runbook DataQuarantined` shows how to read it, and how to delete it \
         once it is no longer needed",
        reasons.into_iter().flatten().collect::<Vec<_>>().join("; ")
    )
}
