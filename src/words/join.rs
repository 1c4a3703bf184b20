//! Whether a member may join, and what is lost where its data is given up.

use std::fmt;

use super::commands::REJOIN;
use super::names;
use crate::cluster::join::{AtStake, MayJoin, MayNotJoin, NotGivenUp};

impl fmt::Display for MayJoin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MayJoin::NoData => f.write_str("this member has no data to lose"),
            MayJoin::Behind { position } => write!(f, "all up to {position} is part of the cluster's history"),
            MayJoin::Replaced { at_most } => write!(
                f,
                "its own state is unusable, and all that it can have, up to {at_most}, is part of the cluster's \
                 history; its data is kept aside, and a full copy (SST) follows"
            ),
            MayJoin::Unremembered { position } => write!(
                f,
                "it stands at {position} and remembers no incarnation of the cluster, so nothing proves that the \
                 cluster has all of it; its data is kept aside, and a full copy (SST) follows"
            ),
            MayJoin::GivenUp { position } => write!(
                f,
                "an operator restored a backup, and gave up its data at {position}; that is kept aside, and a full \
                 copy (SST) follows"
            ),
            MayJoin::ResumeTransfer => f.write_str("its full copy (SST) was interrupted, and starts again"),
        }
    }
}

impl fmt::Display for MayNotJoin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            MayNotJoin::AheadOfCluster { .. } => "AheadOfCluster: ",
            MayNotJoin::OtherHistory { .. } => "OtherHistory: ",
            MayNotJoin::OwnPositionUnknown(_) => "UnknownPosition: ",
            MayNotJoin::ClusterUnknown
            | MayNotJoin::NotAppliedYet { .. }
            | MayNotJoin::BootstrapUnrecorded(_)
            | MayNotJoin::Branches(_) => "",
        })?;
        f.write_str(&reason(self))?;
        match self {
            MayNotJoin::AheadOfCluster { .. } | MayNotJoin::OtherHistory { .. } | MayNotJoin::OwnPositionUnknown(_) => {
                write!(f, ". This shows the choices, and changes nothing: `{REJOIN}`")
            }
            _ => Ok(()),
        }
    }
}

/// The same without the name of its code and the command: a page has those elsewhere.
pub(super) fn reason(no: &MayNotJoin) -> String {
    match no {
        MayNotJoin::AheadOfCluster { position, transactions, parted_at } => format!(
            "this member stands at {position}, and its last {transactions} transactions (after {parted_at}) are not in \
             the running cluster; joining would discard them. Its data is kept until an operator decides"
        ),
        MayNotJoin::OtherHistory { position, cluster } => format!(
            "this member's data is of history {}, the running cluster's is {cluster}; joining would discard all of it. \
             Its data is kept until an operator decides",
            position.history()
        ),
        MayNotJoin::ClusterUnknown => {
            "the running cluster reports no history (nil, or its members disagree); no member joins that".into()
        }
        MayNotJoin::NotAppliedYet { position, applied } => format!(
            "this member stands at {position}, and the running cluster has applied {applied} so far; it joins once the \
             rest is applied there"
        ),
        MayNotJoin::BootstrapUnrecorded(member) => format!(
            "{member} was bootstrapped by hand, and its galera-start has not recorded from where; this member joins \
             once that is done (on {member}: `monit start mariadb`)"
        ),
        MayNotJoin::Branches(members) => format!(
            "{} are in one primary component, and remember different incarnations of the cluster; this member joins \
             once they agree. A member that was started by hand agrees with the others when its galera-start runs",
            names(members)
        ),
        MayNotJoin::OwnPositionUnknown(why) => {
            format!("{why}; what a join would discard cannot be told. Its data is kept until an operator decides")
        }
    }
}

impl fmt::Display for AtStake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AtStake::NoData => f.write_str("nothing: it has no data"),
            AtStake::Nothing(MayJoin::GivenUp { position }) => write!(f, "its data of before the restore, {position}"),
            AtStake::Nothing(because) => write!(f, "nothing that the cluster lacks ({because})"),
            AtStake::Data(MayNotJoin::AheadOfCluster { position, transactions, parted_at }) => {
                write!(f, "{transactions} transactions that the cluster lacks ({} to {position})", parted_at + 1)
            }
            AtStake::Data(MayNotJoin::OtherHistory { position, .. }) => {
                write!(f, "a whole database of another history, {position}")
            }
            AtStake::Data(MayNotJoin::OwnPositionUnknown(why)) => write!(f, "data that cannot be told ({why})"),
            AtStake::Data(no) => no.fmt(f),
        }
    }
}

impl fmt::Display for NotGivenUp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotGivenUp::Unlooked(member) => write!(
                f,
                "galera-start does not run on {member}, so its data is not known. Start it there: it looks, and mostly \
                 joins without help: `monit start mariadb`"
            ),
            NotGivenUp::NoDonor => f.write_str(
                "no member of the primary component has all of its data yet, so none can give it; run this again in a \
                 moment",
            ),
            NotGivenUp::NoPrimary => f.write_str(
                "no primary component is reachable, so there is nothing to join; this data may be all there is",
            ),
            NotGivenUp::SplitBrain => {
                f.write_str("there is more than one primary component; first it must be settled which one stays")
            }
            NotGivenUp::Wait(no) => no.fmt(f),
        }
    }
}
