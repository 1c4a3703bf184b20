//! How a member is, as its clients meet it.

use std::fmt;

use crate::cluster::health::{Condition, Health};
use crate::cluster::hold_down::HOLD;

impl fmt::Display for Health {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.condition {
            Condition::Serves { full: false } => f.write_str(self.condition.word()),
            condition => write!(f, "{}: {condition}", condition.word()),
        }
    }
}

impl fmt::Display for Condition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Condition::Serves { full: false } => "serves",
            Condition::Serves { full: true } => "serves, and has no connection left for others (error 1040)",
            Condition::Leaving => "this member is being stopped",
            Condition::Out => "an operator has taken this member out; `galera-ctl member in` on its VM ends that",
            Condition::OutsideGalera => "wsrep_on is OFF: what is written here reaches no other member",
            Condition::VotedOut => "this member's data differs from the others'; they voted it out",
            Condition::InNoGroup => {
                "mariadbd runs, but is in no group of members; it needs a restart, which galera-start does"
            }
            Condition::Missed => "this member is receiving what it has missed (IST)",
            Condition::NonPrimary(size) => {
                return write!(
                    f,
                    "this member sees {size} of the members, which is no quorum; it refuses statements (error 1047)"
                );
            }
            Condition::Joining => "this member is receiving its state",
            Condition::CatchingUp => "this member has its state and is catching up",
            Condition::Donor => "this member is a donor, or desynced by hand",
            Condition::Behind(queue) => {
                return write!(f, "this member is not Synced, and has {queue} transactions to apply");
            }
            Condition::GaleraSays(comment) => return write!(f, "Galera says {comment}"),
            Condition::NotReady => "wsrep_ready is OFF: statements are refused",
            Condition::NilHistory => {
                "the cluster runs with the all-zero UUID, so positions cannot be compared. Stop all members, then \
                 bootstrap"
            }
            Condition::Rejecting => "wsrep_reject_queries is set: statements are refused (error 1047)",
            Condition::ReadOnly => "read_only is ON",
            Condition::WritesStalled(stall) => {
                return write!(f, "writes have not got through for {} s: {}", stall.seconds, stall.waits);
            }
            Condition::StalledLately => {
                let seconds = HOLD.as_secs();
                return write!(
                    f,
                    "writes hung or failed here a short while ago; it takes clients again {seconds} s after that"
                );
            }
            Condition::Hung => "mariadbd runs and does not answer a new connection in time",
            Condition::NoConnectionLeft => "the server is running and has no free connections (error 1040)",
            Condition::Denied => "the server is running and refuses this agent's user (error 1045)",
            Condition::Failing(why) => return write!(f, "the server answers with an error: {why}"),
            Condition::NoStatus => "the server answers, and has no Galera status",
            Condition::Recovering => "finding its position after a crash",
            Condition::WaitingForPrimary => {
                "mariadbd is connected to its group (4567) and has not opened SQL (3306): it waits for a primary \
                 component"
            }
            Condition::Starting => "mariadbd runs and has not opened SQL yet",
            Condition::DiskFault(why) | Condition::Held(why) | Condition::Stopped(why) => why,
            Condition::Down(why) => return write!(f, "mariadbd does not run; {why}"),
            Condition::Blind => "the agent has no recent observation of its member",
        })
    }
}
