//! What a recovery says while it runs.

use std::fmt;
use std::path::Path;

use crate::cluster::bootstrap::Way;
use crate::cluster::leading::Leader;

/// A line of progress.
pub enum Step<'a> {
    /// The first look of an attempt.
    Looking,
    /// The holds are taken.
    Holding,
    /// What each of the awaited members is at.
    WaitsFor(&'a [String]),
    /// The members are told to stop.
    Stopping,
    /// A member begins in this way, by that proof.
    Beginning(Way, &'a dyn fmt::Display),
    /// The others are told to join.
    Joining,
    /// A write is tried.
    Verifying,
    /// Members did not begin together; why.
    Parted(&'a str),
    /// The last step.
    Done,
    /// It waits for the result of this leader.
    Follows(&'a Leader),
    /// This must pass first.
    Waits(&'a dyn fmt::Display),
    /// The operator's choice is not seen.
    ChosenIsSilent,
    /// A primary component has been since the operator chose.
    ChoiceIsUsedUp,
    /// These still give a state transfer.
    Donors(&'a [String]),
    /// These come without help.
    Joiners(&'a [String]),
    /// An attempt broke off; why.
    StartsOver(&'a str),
    /// The last attempt broke off; why.
    LastLook(&'a str),
    /// This log cannot be opened.
    NoLog(&'a Path),
}

impl fmt::Display for Step<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Looking => write!(f, "looking at all members"),
            Self::Holding => write!(f, "holding all reachable members"),
            Self::WaitsFor(each) => write!(f, "waiting for {}", each.join("; ")),
            Self::Stopping => write!(f, "stopping what runs, finding positions"),
            Self::Beginning(way, proof) => {
                write!(f, "{}: {proof}", if *way == Way::Promote { "promoting in place" } else { "bootstrapping" })
            }
            Self::Joining => write!(f, "joining the others"),
            Self::Verifying => write!(f, "verifying"),
            Self::Parted(why) => write!(f, "{why}; they are stopped, and one begins alone"),
            Self::Done => write!(f, "done"),
            Self::Follows(leader) => write!(f, "{} (order {}) leads; following it", leader.owner, leader.order),
            Self::Waits(what) => write!(f, "waiting: {what}"),
            Self::ChosenIsSilent => write!(f, "waiting: the agent of the member that was chosen does not answer yet"),
            Self::ChoiceIsUsedUp => f.write_str(
                "The cluster may have served since your choice, so members may have new commits.\n\
                 This run leaves no member out any more.",
            ),
            Self::Donors(members) => write!(f, "waiting: in the primary component as a donor: {}", members.join(", ")),
            Self::Joiners(members) => {
                write!(f, "a primary component exists; {} join it automatically", members.join(", "))
            }
            Self::StartsOver(why) => write!(f, "{why}; starting over"),
            Self::LastLook(why) => write!(f, "{why}; looking once more"),
            Self::NoLog(path) => {
                write!(f, "galera-bootstrap: {} cannot be written; going on without it", path.display())
            }
        }
    }
}

/// Why an attempt did not come to its end.
pub enum BrokeOff<'a> {
    /// This leader holds nobody any more.
    LeaderGone(&'a str),
    /// These are primary now.
    Overtaken(&'a [String]),
    /// This member refused the hold; why.
    NotHeld(&'a str, &'a str),
    /// The hold on this member is lost; why.
    NotRenewed(&'a str, &'a dyn fmt::Display),
}

impl fmt::Display for BrokeOff<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LeaderGone(owner) => write!(f, "{owner} is gone and left no result"),
            Self::Overtaken(members) => write!(f, "{} became primary meanwhile", members.join(", ")),
            Self::NotHeld(name, why) => write!(f, "{name} cannot be held: {why}"),
            Self::NotRenewed(name, why) => write!(f, "the hold on {name} could not be renewed: {why:#}"),
        }
    }
}

/// By whom and for what members are held.
pub enum Held<'a> {
    /// The errand leads, on this instance.
    ByErrand(&'a str),
    /// This member leads.
    ByMember(&'a str),
    /// The reason of the hold.
    ForRecovery,
}

impl fmt::Display for Held<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ByErrand(instance) => write!(f, "bootstrap errand on {instance}"),
            Self::ByMember(name) => write!(f, "automatic recovery by {name}"),
            Self::ForRecovery => write!(f, "recovery of the cluster"),
        }
    }
}
