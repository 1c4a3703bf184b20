//! Why an order is refused, and how a component came about that nobody proved.

use std::fmt;

use crate::cluster::hold::{LONGEST_HOLD, Refusal};
use crate::cluster::machine::settling::{Unsettled, WithoutProof};
use crate::cluster::origin::{Handiwork, Untold};

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refusal::HeldByAnother(hold) => {
                write!(f, "held by {} (order {}) for {} s more: {}", hold.owner, hold.order, hold.seconds, hold.reason)
            }
            Refusal::NotHeld => f.write_str("not held by this order: hold the member first, or the hold has ended"),
            Refusal::AlreadyBootstrapped => {
                f.write_str("this order bootstrapped this member before; an order does so once")
            }
            Refusal::BadDuration(seconds) => {
                write!(f, "seconds: expected 1 to {LONGEST_HOLD}, found {seconds}")
            }
        }
    }
}

impl fmt::Display for Unsettled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Unsettled::Unknown(why) => why.fmt(f),
            Unsettled::Branches => f.write_str(
                "the others remember another lineage of this cluster than this member does, and neither continues the \
                 other: an operator must choose whose data is given up (galera-ctl rejoin)",
            ),
        }
    }
}

impl fmt::Display for Untold {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Untold::NoPrimary => "this member is in no primary component any more",
            Untold::DifferentPasts => "the others remember different lineages of this cluster",
            Untold::NotAllSeen => {
                "this member does not know how its component came about, and not all members of it are reachable to \
                 tell"
            }
            Untold::NotRecorded => {
                "this component was bootstrapped by hand, and the member that represents it has not recorded that"
            }
        })
    }
}

impl fmt::Display for Handiwork {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Handiwork::Promoted => "made primary with pc.bootstrap",
            Handiwork::NewCluster => "found running with --wsrep-new-cluster",
            Handiwork::LeftItsGroup => "it left its group and began another one (wsrep_cluster_address)",
            Handiwork::Found => "found running in a component of its own, which grew out of none that is remembered",
        })
    }
}

impl fmt::Display for WithoutProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            WithoutProof::ByHand(how) => write!(f, "begun by hand: {how}"),
            WithoutProof::ByHandAndEnded => f.write_str("begun by hand, and ended before it was looked after"),
            WithoutProof::PastLost => f.write_str("what was remembered is lost"),
            WithoutProof::FoundRunning(position, size) => {
                write!(f, "found running at {position} in a component of {size}")
            }
        }
    }
}
