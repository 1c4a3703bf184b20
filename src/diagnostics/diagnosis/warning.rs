//! What should be known besides the diagnosis. The sentence is made in `words`.

use std::fmt;

use protocol::backup::status::{BackupTaskFailure, BinlogArchiveState};
use protocol::format::{format_approx_duration, format_bytes, format_names, group_by_key};
use protocol::types::maintenance::{MaintenanceRecord, MaintenanceScope, UnfinishedOperation, format_unix_secs};
use protocol::types::observation::{CertificateExpiry, PositionRegression};
use protocol::types::process::CrashStats;
use protocol::types::schema::TableSample;

use super::codes::WarningCode;
use super::evidence::{BrokenPeerLink, MemberConfigMismatch};
use crate::backup_summary::format_age;

/// Something that should be known, and is not the diagnosis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClusterWarning {
    /// There is one member.
    SingleNode,
    /// There is an even number of votes: members and arbitrators together.
    EvenSizedCluster(usize),
    /// Two vote: one more loss without a clean stop loses the quorum.
    QuorumAtRisk,
    /// Arbitrators that do not vote, and why.
    ArbitratorAbsent(Vec<AbsentArbitrator>),
    /// More take part in the group than the deployment has.
    UnexpectedMember {
        /// How many take part.
        cluster_size: u32,
        /// How many the deployment has.
        expected_size: usize,
    },
    /// All members are in this availability zone.
    MembersInOneAz(String),
    /// Members that are configured for others, while somebody is primary.
    MembershipConfigMismatch(Vec<MemberConfigMismatch>),
    /// The disks of these are full at once.
    SeveralDisksFull(Vec<String>),
    /// The disks of these are nearly full.
    DiskNearlyFull(Vec<String>),
    /// Disks that take long for a small write, and how many milliseconds.
    SlowDisk(Vec<(String, u64)>),
    /// These acknowledge commits before they are on disk.
    CommitsNotSynced(Vec<String>),
    /// These have little room for logs or temporary files.
    EphemeralDiskNearlyFull(Vec<String>),
    /// An operator has taken these out.
    MemberOutOfService(Vec<String>),
    /// Tables of other engines than InnoDB.
    TablesNotInnoDb(TableSample),
    /// Tables without a primary key.
    TablesWithoutPrimaryKey(TableSample),
    /// The others have no quorum without this availability zone.
    QuorumInOneAz {
        /// The zone.
        zone: String,
        /// Its votes.
        votes: usize,
        /// All votes.
        total_votes: usize,
    },
    /// The gcache holds the writes of so many seconds only.
    IstWindowShort(u64),
    /// The same, and a member was away for longer lately.
    IstWindowShortForDowntime {
        /// Seconds.
        window_secs: u64,
        /// Seconds.
        downtime_secs: u64,
    },
    /// So many bytes of `mariadbd` are in swap at these.
    ServerInSwap(Vec<(String, u64)>),
    /// The kernel killed `mariadbd` of these for memory within the last day.
    OutOfMemory(Vec<String>),
    /// `mariadbd` of this member died so often within the last day.
    RepeatedCrashesLastDay(String, usize),
    /// Clocks differ.
    ClockSkew {
        /// Whose is the latest.
        ahead: String,
        /// Whose is the earliest.
        behind: String,
        /// By how much.
        skew_secs: u64,
    },
    /// This certificate ends first at these.
    CertificateExpiring(CertificateExpiry, Vec<String>),
    /// `mariadbd` of these runs, and nobody looks after it.
    SupervisorNotRunning(Vec<String>),
    /// Members run different versions.
    MixedVersions {
        /// Of what: Galera, or else this release.
        is_galera_version: bool,
        /// Which.
        versions: Vec<String>,
    },
    /// `mariadbd` of this member died again and again, and came back.
    RepeatedCrashesLastHour(String, CrashStats),
    /// This member ignored the failure of a DDL that others may have carried out, as its log says.
    DdlErrorIgnored(String, String),
    /// The members of each of these groups have other tables than those of the others.
    SchemaMismatch(Vec<Vec<String>>),
    /// The disk of this member lost what it had committed.
    PositionRegressed(String, PositionRegression),
    /// Data of a member was set aside.
    DataQuarantined {
        /// The member.
        member: String,
        /// What a person gave up.
        abandoned: Vec<String>,
        /// What the cluster was not known to have all of.
        quarantined: Vec<String>,
    },
    /// These serve with a full copy that their disks did not take all of.
    SstNotSynced(Vec<String>),
    /// These two serve together, and remember pasts that exclude each other.
    EpochHistoryMismatch(String, String),
    /// This backup is of data that the cluster never had.
    BackupOfUnknownData(String),
    /// This one has transactions of the cluster's history that no member has any more.
    BackupOfUnknownDataAhead(String),
    /// All members that are not reachable are in this availability zone.
    AzUnreachable(String),
    /// Members that are not reached from here, and who passed their word on.
    ObserverPartitioned(Vec<(String, String)>),
    /// Links that let nothing through.
    PeerLinksDown(Vec<BrokenPeerLink>),
    /// `pc.ignore_sb` is on at these.
    PcIgnoreSbSet(Vec<String>),
    /// `pc.ignore_quorum` is on at these.
    PcIgnoreQuorumSet(Vec<String>),
    /// No proven backup of the cluster's history is young enough; the newest is so many seconds old.
    NoVerifiedBackup(Option<u64>),
    /// What these members failed at.
    BackupFailing(Vec<(String, BackupTaskFailure)>),
    /// No logs were shipped for so many seconds, and what each member says to that.
    BinlogArchivingBehind(u64, Vec<(String, BinlogArchiveState)>),
    /// Members were evicted.
    EvictedMembers,
    /// These are out, and older than what IST can bring.
    GcacheTooSmallForIst(Vec<String>),
    /// `safe_to_bootstrap` of this member says what the positions do not.
    SafeToBootstrapSuspicious(String),
    /// Maintenance is on.
    Maintenance(MaintenanceRecord),
    /// Maintenance should be over by now (seconds since the epoch), and is on.
    MaintenanceExpired(MaintenanceRecord, u64),
    /// Members do not say the same of a maintenance.
    MaintenanceInconsistent {
        /// What it covers.
        scope: MaintenanceScope,
        /// What the newest notice says.
        is_on: bool,
        /// How many say the same.
        agreeing_count: usize,
        /// How many were seen.
        reachable_count: usize,
        /// Who says something else.
        disagreeing: Vec<String>,
    },
    /// What this member knows of maintenance cannot be read, and why.
    MaintenanceInconsistentUnreadable(String, String),
    /// Something is half done, and left to a person.
    UnfinishedOperation(UnfinishedOperation),
}

/// An arbitrator that does not vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AbsentArbitrator {
    /// The arbitrator.
    pub name: String,
    /// Whether it answered.
    pub is_reachable: bool,
    /// What it said, or why there is no answer.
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
    /// Its code.
    pub fn code(&self) -> WarningCode {
        match self {
            ClusterWarning::SingleNode => WarningCode::SingleNode,
            ClusterWarning::EvenSizedCluster(_) => WarningCode::EvenSizedCluster,
            ClusterWarning::QuorumAtRisk => WarningCode::QuorumAtRisk,
            ClusterWarning::ArbitratorAbsent(_) => WarningCode::ArbitratorAbsent,
            ClusterWarning::UnexpectedMember { .. } => WarningCode::UnexpectedMember,
            ClusterWarning::MembersInOneAz(_) => WarningCode::MembersInOneAz,
            ClusterWarning::MembershipConfigMismatch(_) => WarningCode::MembershipConfigMismatch,
            ClusterWarning::SeveralDisksFull(_) => WarningCode::SeveralDisksFull,
            ClusterWarning::DiskNearlyFull(_) => WarningCode::DiskNearlyFull,
            ClusterWarning::SlowDisk(_) => WarningCode::SlowDisk,
            ClusterWarning::CommitsNotSynced(_) => WarningCode::CommitsNotSynced,
            ClusterWarning::EphemeralDiskNearlyFull(_) => WarningCode::EphemeralDiskNearlyFull,
            ClusterWarning::TablesNotInnoDb(_) => WarningCode::TablesNotInnoDb,
            ClusterWarning::TablesWithoutPrimaryKey(_) => WarningCode::TablesWithoutPrimaryKey,
            ClusterWarning::QuorumInOneAz { .. } => WarningCode::QuorumInOneAz,
            ClusterWarning::IstWindowShort(_) | ClusterWarning::IstWindowShortForDowntime { .. } => {
                WarningCode::IstWindowShort
            }
            ClusterWarning::ServerInSwap(_) => WarningCode::ServerInSwap,
            ClusterWarning::OutOfMemory(_) => WarningCode::OutOfMemory,
            ClusterWarning::MemberOutOfService(_) => WarningCode::MemberOutOfService,
            ClusterWarning::ClockSkew { .. } => WarningCode::ClockSkew,
            ClusterWarning::CertificateExpiring(..) => WarningCode::CertificateExpiring,
            ClusterWarning::SupervisorNotRunning(_) => WarningCode::SupervisorNotRunning,
            ClusterWarning::MixedVersions { .. } => WarningCode::MixedVersions,
            ClusterWarning::RepeatedCrashesLastHour(..) | ClusterWarning::RepeatedCrashesLastDay(..) => {
                WarningCode::RepeatedCrashes
            }
            ClusterWarning::DdlErrorIgnored(..) => WarningCode::DdlErrorIgnored,
            ClusterWarning::SchemaMismatch(_) => WarningCode::SchemaMismatch,
            ClusterWarning::PositionRegressed(..) => WarningCode::PositionRegressed,
            ClusterWarning::DataQuarantined { .. } => WarningCode::DataQuarantined,
            ClusterWarning::SstNotSynced(_) => WarningCode::SstNotSynced,
            ClusterWarning::EpochHistoryMismatch(..) => WarningCode::EpochHistoryMismatch,
            ClusterWarning::BackupOfUnknownData(_) | ClusterWarning::BackupOfUnknownDataAhead(_) => {
                WarningCode::BackupOfUnknownData
            }
            ClusterWarning::AzUnreachable(_) => WarningCode::AzUnreachable,
            ClusterWarning::ObserverPartitioned(_) => WarningCode::ObserverPartitioned,
            ClusterWarning::PeerLinksDown(_) => WarningCode::PeerLinksDown,
            ClusterWarning::PcIgnoreSbSet(_) => WarningCode::PcIgnoreSbSet,
            ClusterWarning::PcIgnoreQuorumSet(_) => WarningCode::PcIgnoreQuorumSet,
            ClusterWarning::NoVerifiedBackup(..) => WarningCode::NoVerifiedBackup,
            ClusterWarning::BackupFailing(..) => WarningCode::BackupFailing,
            ClusterWarning::BinlogArchivingBehind(..) => WarningCode::BinlogArchivingBehind,
            ClusterWarning::EvictedMembers => WarningCode::EvictedMembers,
            ClusterWarning::GcacheTooSmallForIst(_) => WarningCode::GcacheTooSmallForIst,
            ClusterWarning::SafeToBootstrapSuspicious(_) => WarningCode::SafeToBootstrapSuspicious,
            ClusterWarning::Maintenance(_) => WarningCode::Maintenance,
            ClusterWarning::MaintenanceExpired(..) => WarningCode::MaintenanceExpired,
            ClusterWarning::MaintenanceInconsistent { .. } | ClusterWarning::MaintenanceInconsistentUnreadable(..) => {
                WarningCode::MaintenanceInconsistent
            }
            ClusterWarning::UnfinishedOperation(_) => WarningCode::UnfinishedOperation,
        }
    }
}

impl fmt::Display for ClusterWarning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterWarning::SingleNode => f.write_str("there is one member: no failure is survived"),
            ClusterWarning::EvenSizedCluster(votes) => {
                write!(f, "{votes} votes survive no more failures than {}, and half of them is no quorum", votes - 1)
            }
            ClusterWarning::QuorumAtRisk => {
                f.write_str("two members are primary: if one is lost without a clean stop, the other loses its quorum")
            }
            ClusterWarning::ArbitratorAbsent(items) => f.write_str(&join_formatted(items, AbsentArbitrator::to_string)),
            ClusterWarning::UnexpectedMember { cluster_size, expected_size } => write!(
                f,
                "{cluster_size} take part in the group, and the deployment has {expected_size}: somebody joined who is not of it"
            ),
            ClusterWarning::MembersInOneAz(zone) => write!(f, "all members are in availability zone {zone}"),
            ClusterWarning::MembershipConfigMismatch(items) => {
                write!(f, "{}; normal while a deployment runs", join_formatted(items, ToString::to_string))
            }
            ClusterWarning::SeveralDisksFull(members) => {
                write!(f, "{}: one cause for all, such as shared storage, is likely", format_names(members))
            }
            ClusterWarning::DiskNearlyFull(members) => write!(f, "less than 512 MiB free: {}", format_names(members)),
            ClusterWarning::SlowDisk(items) => write!(
                f,
                "a small write and its sync: {}; under load all members wait for the slowest",
                join_formatted(items, |(name, elapsed_ms)| format!("{name} took {elapsed_ms} ms"))
            ),
            ClusterWarning::CommitsNotSynced(members) => write!(
                f,
                "innodb_flush_log_at_trx_commit is not 1 at {}. A power loss of all members loses commits",
                format_names(members)
            ),
            ClusterWarning::EphemeralDiskNearlyFull(members) => {
                write!(f, "less than 512 MiB free for logs or temporary files: {}", format_names(members))
            }
            ClusterWarning::TablesNotInnoDb(tables) => write!(f, "not InnoDB: {tables}. Such rows are not replicated"),
            ClusterWarning::TablesWithoutPrimaryKey(tables) => {
                write!(f, "no primary key: {tables}. A large change there can stop all writes")
            }
            ClusterWarning::QuorumInOneAz { zone, votes, total_votes } => {
                write!(
                    f,
                    "availability zone {zone} has {votes} of {total_votes} votes. The cluster stops when it fails"
                )
            }
            ClusterWarning::IstWindowShort(seconds) => write!(
                f,
                "the gcache holds the writes of about {}. A member that is away for longer needs an SST",
                format_approx_duration(*seconds)
            ),
            ClusterWarning::IstWindowShortForDowntime { window_secs, downtime_secs } => write!(
                f,
                "the gcache holds the writes of about {}. A member was away for {} within the last 30 days. That would \
                 need an SST now",
                format_approx_duration(*window_secs),
                format_approx_duration(*downtime_secs)
            ),
            ClusterWarning::ServerInSwap(items) => write!(
                f,
                "mariadbd is partly in swap: {}. Under load all members wait for the slowest",
                join_formatted(items, |(name, bytes)| format!("{} at {name}", format_bytes(*bytes)))
            ),
            ClusterWarning::OutOfMemory(members) => {
                write!(f, "{}: memory ran out within the last 24 h, and mariadbd was killed", format_names(members))
            }
            ClusterWarning::RepeatedCrashesLastDay(member, times) => {
                write!(f, "{member}: mariadbd died {times} times within the last 24 h. Its mariadb.err.log tells why")
            }
            ClusterWarning::MemberOutOfService(members) => {
                write!(
                    f,
                    "taken out of service for clients: {}. `galera-ctl member in` there ends that",
                    format_names(members)
                )
            }
            ClusterWarning::ClockSkew { ahead, behind, skew_secs } => write!(
                f,
                "the clock of {ahead} is about {} ahead of that of {behind}. Check the time service of both",
                format_approx_duration(*skew_secs)
            ),
            ClusterWarning::CertificateExpiring(certificate, members) => {
                write!(f, "{certificate} ({}): whoever connects after that is refused", format_names(members))
            }
            ClusterWarning::SupervisorNotRunning(members) => write!(
                f,
                "mariadbd runs without galera-start on {}: nothing looks after it; `monit start mariadb`",
                format_names(members)
            ),
            ClusterWarning::MixedVersions { is_galera_version, versions } => {
                write!(
                    f,
                    "versions of {}: {}",
                    if *is_galera_version { "Galera" } else { "this release" },
                    format_names(versions)
                )
            }
            ClusterWarning::RepeatedCrashesLastHour(member, crashes) => {
                let end = crashes.last_exit.as_ref().map_or(String::new(), |end| format!(", last with {end}"));
                write!(
                    f,
                    "{member}: mariadbd died {} times within {} s{end}: its mariadb.err.log and \
                     the kernel's log (OOM) tell why",
                    crashes.last_hour_count, crashes.last_hour_span_secs
                )
            }
            ClusterWarning::DdlErrorIgnored(member, line) => write!(
                f,
                "{member} ignored the failure of a DDL that others may have carried out, so its tables may differ: \
                 {line}"
            ),
            ClusterWarning::SchemaMismatch(groups) => {
                let groups: Vec<String> = groups.iter().map(|group| group.join(", ")).collect();
                write!(
                    f,
                    "tables, columns or indexes of {} (docs/runbook.md, Warnings)",
                    groups.join(" differ from those of ")
                )
            }
            ClusterWarning::PositionRegressed(member, regression) => write!(
                f,
                "{member} had {}, and after its last start its disk had {}: it lost {} transactions that were \
                 committed (innodb_flush_log_at_trx_commit, or a disk that says that it wrote and did not), unless \
                 these only drew from a sequence",
                regression.previous,
                regression.current,
                regression.previous.seqno().saturating_sub(regression.current.seqno())
            ),
            ClusterWarning::DataQuarantined { member, abandoned, quarantined } => {
                write_quarantine_warning(f, member, abandoned, quarantined)
            }
            ClusterWarning::SstNotSynced(members) => write!(
                f,
                "{} serves with what a full copy (SST) brought, and its disk did not take all of it: its files may be \
                 torn. Look at the disk, and then `bosh restart` it: it keeps what it has aside, and takes a new copy",
                format_names(members)
            ),
            ClusterWarning::EpochHistoryMismatch(one, other) => write!(
                f,
                "{one} and {other} serve together, and remember different pasts. Their data may differ, and the next \
                 outage may need a person. See the runbook"
            ),
            ClusterWarning::BackupOfUnknownData(name) => write!(
                f,
                "backup {name} is of data that this cluster never had. If all disks were lost, this cluster began \
                 EMPTY: keep clients away, and see docs/backups.md"
            ),
            ClusterWarning::BackupOfUnknownDataAhead(name) => write!(
                f,
                "backup {name} has transactions that this cluster lacks. If disks went back to snapshots, this cluster \
                 serves OLD data: keep clients away, and see docs/backups.md"
            ),
            ClusterWarning::AzUnreachable(zone) => {
                write!(f, "all members that are not reachable are in availability zone {zone}")
            }
            ClusterWarning::ObserverPartitioned(items) => write!(
                f,
                "not reached from here, and reached by others: {}; the network here is at fault",
                items.iter().map(|(name, by)| format!("{name} (told by {by})")).collect::<Vec<_>>().join(", ")
            ),
            ClusterWarning::PeerLinksDown(links) => f.write_str(&join_formatted(links, ToString::to_string)),
            ClusterWarning::PcIgnoreSbSet(members) => {
                write!(f, "pc.ignore_sb is on at {}: after a cut both halves go on writing", format_names(members))
            }
            ClusterWarning::PcIgnoreQuorumSet(members) => {
                write!(f, "pc.ignore_quorum is on at {}: after a cut both halves go on writing", format_names(members))
            }
            ClusterWarning::NoVerifiedBackup(seconds) => {
                match seconds {
                    Some(seconds) => write!(f, "the newest proven backup is {} old", format_age(*seconds))?,
                    None => f.write_str("no backup of this cluster's data was restored for a test")?,
                }
                f.write_str(". Where no schedule does it: `bosh run-errand backup`, then `bosh run-errand verify`")
            }
            ClusterWarning::BackupFailing(items) => f.write_str(&format_grouped_by_message(items)),
            ClusterWarning::BinlogArchivingBehind(seconds, items) => {
                write!(f, "a restore may lack the last {}. {}", format_age(*seconds), format_grouped_by_message(items))
            }
            ClusterWarning::EvictedMembers => {
                f.write_str("members were evicted; after an outage such a cluster can fail to form a primary component")
            }
            ClusterWarning::GcacheTooSmallForIst(members) => {
                write!(f, "{} needs a full copy (SST): gcache_size is small for such an absence", format_names(members))
            }
            ClusterWarning::SafeToBootstrapSuspicious(member) => {
                write!(f, "{member} says safe_to_bootstrap, and its position does not: the flag is not believed")
            }
            ClusterWarning::Maintenance(record) => {
                write!(f, "{record}; nothing is started or recovered automatically there")
            }
            ClusterWarning::MaintenanceExpired(record, now) => write!(
                f,
                "maintenance of {} should be over (it is {}), and ends automatically only when all is well and nothing \
                 would happen; it is still on: `{}`",
                record.scope,
                format_unix_secs(*now),
                record.scope.end_command()
            ),
            ClusterWarning::MaintenanceInconsistent { scope, is_on, agreeing_count, reachable_count, disagreeing } => {
                let (state, other) = if *is_on { ("on", "off") } else { ("off", "on") };
                write!(
                    f,
                    "maintenance of {scope} is {state} by the newest notice ({agreeing_count} of {reachable_count} reachable members say \
                     so), and {} still says {other}; it takes the newer one over once its agent hears of it",
                    format_names(disagreeing)
                )
            }
            ClusterWarning::MaintenanceInconsistentUnreadable(member, reason) => {
                write!(f, "what {member} knows of maintenance cannot be read, which counts as on: {reason}")
            }
            ClusterWarning::UnfinishedOperation(operation) => operation.fmt(f),
        }
    }
}

fn join_formatted<T>(items: &[T], format_item: impl Fn(&T) -> String) -> String {
    items.iter().map(format_item).collect::<Vec<_>>().join("; ")
}

/// What members say, and each thing once.
fn format_grouped_by_message(reports: &[(String, impl ToString)]) -> String {
    join_formatted(&group_by_key(reports.iter(), |(_, message)| message.to_string()), |(members, message)| {
        format!("{}: {message}", format_names(&members.iter().map(|(name, _)| name.clone()).collect::<Vec<_>>()))
    })
}

fn write_quarantine_warning(
    f: &mut fmt::Formatter<'_>,
    member: &str,
    abandoned: &[String],
    kept: &[String],
) -> fmt::Result {
    let describe =
        |paths: &[String], reason: &str| (!paths.is_empty()).then(|| format!("{reason}: {}", paths.join(" ")));
    let reasons = [
        describe(abandoned, "an operator gave it up"),
        describe(kept, "it was not known that the cluster has all of it"),
    ];
    write!(
        f,
        "{member} keeps data that was set aside, and that may have transactions that no other member has ({}). To read \
         it: `/var/vcap/packages/mariadb-galera/bin/galera-ctl rejoin` on its VM tells how. Delete it (rm -r) once \
         nobody needs it",
        reasons.into_iter().flatten().collect::<Vec<_>>().join("; ")
    )
}
