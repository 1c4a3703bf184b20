//! What would happen if: the sentences, the page, and the same for programs.

mod document;
mod page;

use std::fmt;

pub use self::document::document;
pub use self::page::{Told, page};
use super::{about, names};
use crate::cluster::bootstrap::NoProof;
use crate::cluster::forecast::{Better, Kind, Loss, NoForecast, Obstacle};

impl Kind {
    /// For programs.
    pub fn word(self) -> &'static str {
        match self {
            Kind::Vm => "vm",
            Kind::Disk => "disk",
            Kind::Zone => "az",
            Kind::ZoneCut => "az_cut",
            Kind::Pair => "pair",
            Kind::Network => "network",
            Kind::Power => "power",
            Kind::PowerAndDisk => "power_and_disk",
        }
    }
}

impl fmt::Display for NoForecast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoForecast::NotServing => {
                f.write_str("No forecast: the cluster is down, split or not reachable now. Run `galera-ctl diagnose`.")
            }
            NoForecast::VotesUnknown => f.write_str(
                "No forecast: it is not known who votes. A member joins or leaves, an agent does not answer, or this \
                 configuration lacks an arbitrator. Run `galera-ctl status`, and try again.",
            ),
            NoForecast::QuorumIgnored => f.write_str(
                "No forecast: a member ignores the quorum. A network failure may split the cluster, and lose commits. \
                 Run `galera-ctl diagnose`.",
            ),
            NoForecast::MoreThan(most) => write!(f, "No forecast: the cluster has more than {most} members."),
        }
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Obstacle::NobodyRuns => f.write_str("No member runs."),
            Obstacle::NoSupervisor => f.write_str("galera-start does not run on a member."),
            Obstacle::Maintenance => f.write_str("Maintenance is on. Nothing starts automatically."),
            Obstacle::Errand => f.write_str("An operator must run `bosh run-errand bootstrap`."),
            Obstacle::NoProof(NoProof::NotSeen(who) | NoProof::NotCaughtUp(who)) => {
                let who: Vec<String> = who.iter().map(|(name, _)| name.clone()).collect();
                write!(f, "Without {} it is not proven who has the newest data. An operator decides.", names(&who))
            }
            Obstacle::NoProof(NoProof::MayHaveLostData(_)) => {
                f.write_str("The lost disk may have had the newest data. An operator decides.")
            }
            Obstacle::NoProof(no) => write!(f, "Nothing is proven: {no}."),
            Obstacle::Other(decision) => write!(f, "A member would {decision}."),
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Loss::NotSynced => "Commits of the last second may be lost: they may not be on disk yet.",
            Loss::NotApplied => "The lost disk may have commits that the others had not applied yet.",
            Loss::OnlyCopy => "This disk has the only current copy. What no backup has may be lost.",
        })
    }
}

impl fmt::Display for Better {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Better::SyncCommits => f.write_str("Set innodb_flush_log_at_trx_commit to 1."),
            Better::BringBack => f.write_str("Bring back what is away. `galera-ctl diagnose` tells how."),
            Better::ThreeVotes => f.write_str("Deploy three members, or two and an arbitrator."),
            Better::SpreadZones => f.write_str("Use three AZs. Each must have less than half of the votes."),
            Better::StartSupervisor => f.write_str("Run `monit start mariadb` where galera-start does not run."),
            Better::EndMaintenance => f.write_str("End maintenance when the work is done."),
            Better::AutoRecovery => f.write_str("Set auto_recovery to provable."),
            Better::Gcache(bytes, lasts) => {
                write!(f, "Set gcache_size to {}M. That lasts for {}.", bytes.div_ceil(1 << 20), about(*lasts))
            }
        }
    }
}
