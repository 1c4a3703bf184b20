//! What an arbitrator does, and why.

use std::fmt;
use std::time::Duration;

use super::names;
use crate::cluster::arbitration::{Arbitration, Gone, Inside, Outside, Silence};

impl fmt::Display for Arbitration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Arbitration::StayOut(why) => write!(f, "stay out: {why}"),
            Arbitration::Join { group, members } => write!(f, "join {} in group {group}", names(members)),
            Arbitration::Keep(why) => write!(f, "go on: {why}"),
            Arbitration::Leave(why) => write!(f, "leave: {why}"),
        }
    }
}

impl fmt::Display for Outside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outside::NoPrimary => {
                f.write_str("no primary component is reachable; an arbitrator joins one, and never makes one")
            }
            Outside::SplitBrain => f.write_str("there are two primary components; a person must choose"),
            Outside::AboutToFall(falls) => falls.fmt(f),
            Outside::NoneSynced(members) => {
                write!(f, "no member of the primary component is Synced yet ({})", names(members))
            }
        }
    }
}

impl fmt::Display for Inside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Inside::Votes => f.write_str("it votes in a primary component with members"),
            Inside::OnItsWay(members) => {
                write!(f, "it is on its way into the primary component of {}", names(members))
            }
            Inside::Waits => f.write_str("it has no quorum, and waits for members as they wait for it"),
        }
    }
}

impl fmt::Display for Gone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Gone::Alone => {
                f.write_str("all members have left; alone it would be a primary component that no member can join")
            }
            Gone::NobodyLives => f.write_str(
                "it has no quorum, and no member lives; it would be in the way of members that restore their view",
            ),
            Gone::Failed(said) => write!(f, "garbd has failed, and restarts; it said: {said}"),
            Gone::NotCounted(members) => {
                write!(f, "garbd says that it votes, and {} count no arbitrator; it restarts", names(members))
            }
            Gone::OtherGroup { own, members, theirs } => {
                write!(f, "its group is {own}, and the primary component of {} is of group {theirs}", names(members))
            }
            Gone::Outside(members, seconds) => write!(
                f,
                "it has been outside of the primary component of {} for {seconds} s, and restarts",
                names(members)
            ),
        }
    }
}

impl fmt::Display for Silence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Silence::NobodyLives => f.write_str("no member lives that could be told"),
            Silence::Failed => f.write_str("it has no group any more, and would fill the disk with its log"),
            Silence::OnlyJoiners => f.write_str("only joiners stay, and they must not keep the quorum without data"),
        }
    }
}

/// What it is at, where no judgement says so.
pub enum Arbitrator<'a> {
    /// It has not looked yet.
    Begun,
    /// It waits so long, after so many deaths of garbd, before it does that.
    Patient(Duration, u32, &'a Arbitration),
    /// It ends.
    Stopped,
    /// Its state cannot be read.
    Unknown,
}

impl fmt::Display for Arbitrator<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Begun => write!(f, "it has just begun"),
            Self::Patient(patience, deaths, decision) => {
                write!(f, "wait {patience:?}: garbd ended {deaths} times without staying; then {decision}")
            }
            Self::Stopped => write!(f, "it was told to stop"),
            Self::Unknown => write!(f, "nothing is known of garbd"),
        }
    }
}
