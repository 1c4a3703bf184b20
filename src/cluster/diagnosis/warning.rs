//! What should be known besides the diagnosis. The sentence is made in `words`.

use super::WarningCode;
use super::grounds::{Cut, Differing};
use crate::cluster::backup::protection::{Failure, Shipping};
use crate::cluster::maintenance::{Notice, Scope, Undone};
use crate::cluster::observation::{Certificate, Deaths, FellBack};
use crate::cluster::schema::Tables;

/// Something that should be known, and is not the diagnosis.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Warning {
    /// There is one member.
    SingleNode,
    /// There is an even number of votes: members and arbitrators together.
    EvenSized(usize),
    /// Two vote: one more loss without a clean stop loses the quorum.
    OneMoreLoss,
    /// Arbitrators that do not vote, and why.
    ArbitratorsAbsent(Vec<Absence>),
    /// More take part in the group than the deployment has.
    Stranger {
        /// How many take part.
        group: u32,
        /// How many the deployment has.
        ours: usize,
    },
    /// All members are in this availability zone.
    AllInZone(String),
    /// Members that are configured for others, while somebody is primary.
    Differ(Vec<Differing>),
    /// The disks of these are full at once.
    SeveralDisksFull(Vec<String>),
    /// The disks of these are nearly full.
    DiskNearlyFull(Vec<String>),
    /// Disks that take long for a small write, and how many milliseconds.
    SlowDisk(Vec<(String, u64)>),
    /// These acknowledge commits before they are on disk.
    CommitsNotSynced(Vec<String>),
    /// These have little room for logs or temporary files.
    EphemeralNearlyFull(Vec<String>),
    /// An operator has taken these out.
    Out(Vec<String>),
    /// Tables of other engines than InnoDB.
    NotInnoDb(Tables),
    /// Tables without a primary key.
    WithoutPrimaryKey(Tables),
    /// The others have no quorum without this availability zone.
    QuorumInZone {
        /// The zone.
        zone: String,
        /// Its votes.
        votes: usize,
        /// All votes.
        of: usize,
    },
    /// The gcache holds the writes of so many seconds only.
    IstWindowShort(u64),
    /// The same, and a member was away for longer lately.
    IstWindowBelowAbsence {
        /// Seconds.
        window: u64,
        /// Seconds.
        absence: u64,
    },
    /// So many bytes of `mariadbd` are in swap at these.
    InSwap(Vec<(String, u64)>),
    /// The kernel killed `mariadbd` of these for memory within the last day.
    OutOfMemory(Vec<String>),
    /// `mariadbd` of this member died so often within the last day.
    DiesDaily(String, usize),
    /// Clocks differ.
    ClocksApart {
        /// Whose is the latest.
        ahead: String,
        /// Whose is the earliest.
        behind: String,
        /// By how much.
        seconds: u64,
    },
    /// This certificate ends first at these.
    CertificateEnds(Certificate, Vec<String>),
    /// `mariadbd` of these runs, and nobody looks after it.
    Unsupervised(Vec<String>),
    /// Members run different versions.
    MixedVersions {
        /// Of what: Galera, or else this release.
        of_galera: bool,
        /// Which.
        versions: Vec<String>,
    },
    /// `mariadbd` of this member died again and again, and came back.
    Dies(String, Deaths),
    /// This member ignored the failure of a DDL that others may have carried out, as its log says.
    DdlDiffers(String, String),
    /// The members of each of these groups have other tables than those of the others.
    SchemasDiffer(Vec<Vec<String>>),
    /// The disk of this member lost what it had committed.
    FellBack(String, FellBack),
    /// Data of a member was set aside.
    KeptAside {
        /// The member.
        member: String,
        /// What a person gave up.
        abandoned: Vec<String>,
        /// What the cluster was not known to have all of.
        kept: Vec<String>,
    },
    /// These serve with a full copy that their disks did not take all of.
    CopyNotOnDisk(Vec<String>),
    /// These two serve together, and remember pasts that exclude each other.
    LineagesDiffer(String, String),
    /// This backup is of data that the cluster never had.
    BackupOfUnknownData(String),
    /// This one has transactions of the cluster's history that no member has any more.
    BackupAhead(String),
    /// All members that are not reachable are in this availability zone.
    ZoneUnseen(String),
    /// Members that are not reached from here, and who passed their word on.
    NotFromHere(Vec<(String, String)>),
    /// Links that let nothing through.
    LinksCut(Vec<Cut>),
    /// `pc.ignore_sb` is on at these.
    IgnoresSplitBrain(Vec<String>),
    /// `pc.ignore_quorum` is on at these.
    IgnoresQuorum(Vec<String>),
    /// No proven backup of the cluster's history is young enough; the newest is so many seconds old.
    NoProvenBackup(Option<u64>),
    /// What these members failed at.
    BackupFailing(Vec<(String, Failure)>),
    /// No logs were shipped for so many seconds, and what each member says to that.
    LogShippingBehind(u64, Vec<(String, Shipping)>),
    /// Members were evicted.
    Evicted,
    /// These are out, and older than what IST can bring.
    BeyondIst(Vec<String>),
    /// `safe_to_bootstrap` of this member says what the positions do not.
    SafeToBootstrap(String),
    /// Maintenance is on.
    Maintenance(Notice),
    /// Maintenance should be over by now (seconds since the epoch), and is on.
    MaintenanceExpired(Notice, u64),
    /// Members do not say the same of a maintenance.
    MaintenanceDiffers {
        /// What it covers.
        scope: Scope,
        /// What the newest notice says.
        on: bool,
        /// How many say the same.
        agree: usize,
        /// How many were seen.
        seen: usize,
        /// Who says something else.
        differ: Vec<String>,
    },
    /// What this member knows of maintenance cannot be read, and why.
    MaintenanceUnreadable(String, String),
    /// Something is half done, and left to a person.
    Unfinished(Undone),
}

/// An arbitrator that does not vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Absence {
    /// The arbitrator.
    pub name: String,
    /// Whether it answered.
    pub seen: bool,
    /// What it said, or why there is no answer.
    pub why: String,
}

impl Warning {
    /// Its code.
    pub fn code(&self) -> WarningCode {
        match self {
            Warning::SingleNode => WarningCode::SingleNode,
            Warning::EvenSized(_) => WarningCode::EvenSizedCluster,
            Warning::OneMoreLoss => WarningCode::OneMoreLossLosesQuorum,
            Warning::ArbitratorsAbsent(_) => WarningCode::ArbitratorAbsent,
            Warning::Stranger { .. } => WarningCode::StrangerInGroup,
            Warning::AllInZone(_) => WarningCode::MembersInOneAz,
            Warning::Differ(_) => WarningCode::MembershipConfigMismatch,
            Warning::SeveralDisksFull(_) => WarningCode::SeveralDisksFull,
            Warning::DiskNearlyFull(_) => WarningCode::DiskNearlyFull,
            Warning::SlowDisk(_) => WarningCode::SlowDisk,
            Warning::CommitsNotSynced(_) => WarningCode::CommitsNotSynced,
            Warning::EphemeralNearlyFull(_) => WarningCode::EphemeralDiskNearlyFull,
            Warning::NotInnoDb(_) => WarningCode::TablesNotInnoDb,
            Warning::WithoutPrimaryKey(_) => WarningCode::TablesWithoutPrimaryKey,
            Warning::QuorumInZone { .. } => WarningCode::QuorumInOneAz,
            Warning::IstWindowShort(_) | Warning::IstWindowBelowAbsence { .. } => WarningCode::IstWindowShort,
            Warning::InSwap(_) => WarningCode::ServerInSwap,
            Warning::OutOfMemory(_) => WarningCode::OutOfMemory,
            Warning::Out(_) => WarningCode::MemberOut,
            Warning::ClocksApart { .. } => WarningCode::ClocksApart,
            Warning::CertificateEnds(..) => WarningCode::CertificateEnds,
            Warning::Unsupervised(_) => WarningCode::SupervisorAbsent,
            Warning::MixedVersions { .. } => WarningCode::MixedVersions,
            Warning::Dies(..) | Warning::DiesDaily(..) => WarningCode::DiesAgainAndAgain,
            Warning::DdlDiffers(..) => WarningCode::DdlDiffers,
            Warning::SchemasDiffer(_) => WarningCode::SchemasDiffer,
            Warning::FellBack(..) => WarningCode::PositionFellBack,
            Warning::KeptAside { .. } => WarningCode::DataKeptAside,
            Warning::CopyNotOnDisk(_) => WarningCode::CopyNotOnDisk,
            Warning::LineagesDiffer(..) => WarningCode::LineagesDiffer,
            Warning::BackupOfUnknownData(_) | Warning::BackupAhead(_) => WarningCode::BackupOfUnknownData,
            Warning::ZoneUnseen(_) => WarningCode::OneAzUnseen,
            Warning::NotFromHere(_) => WarningCode::ObserverCutOff,
            Warning::LinksCut(_) => WarningCode::LinksCut,
            Warning::IgnoresSplitBrain(_) => WarningCode::PcIgnoreSbSet,
            Warning::IgnoresQuorum(_) => WarningCode::PcIgnoreQuorumSet,
            Warning::NoProvenBackup(..) => WarningCode::NoProvenBackup,
            Warning::BackupFailing(..) => WarningCode::BackupFailing,
            Warning::LogShippingBehind(..) => WarningCode::LogShippingBehind,
            Warning::Evicted => WarningCode::EvictedMembers,
            Warning::BeyondIst(_) => WarningCode::GcacheTooSmallForIst,
            Warning::SafeToBootstrap(_) => WarningCode::SafeToBootstrapSuspicious,
            Warning::Maintenance(_) => WarningCode::Maintenance,
            Warning::MaintenanceExpired(..) => WarningCode::MaintenanceExpired,
            Warning::MaintenanceDiffers { .. } | Warning::MaintenanceUnreadable(..) => {
                WarningCode::MaintenanceInconsistent
            }
            Warning::Unfinished(_) => WarningCode::UnfinishedOperation,
        }
    }
}
