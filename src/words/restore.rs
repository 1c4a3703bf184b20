//! Why a saved view is not restored.

use std::fmt;

use super::names;
use crate::cluster::restore::NotRestored;

impl fmt::Display for NotRestored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotRestored::FewWitnesses(some, all) => {
                write!(f, "{some} of {all} members are reachable and remember the cluster's past, which is no majority")
            }
            NotRestored::Held(name, owner) => write!(f, "{name} is held by {owner}"),
            NotRestored::MayBeAlive(name, why) => write!(f, "{name} may be alive: {why}"),
            NotRestored::MayHaveBegun(name, why) => write!(f, "{name}: {why}"),
            NotRestored::MadeByHand => {
                f.write_str("the saved view was made primary by hand, and nobody has recorded that")
            }
            NotRestored::Missing { members, back, unseen } => {
                write!(f, "the saved view has {members} members, and {back} of them are back with it")?;
                match unseen.as_slice() {
                    [] => Ok(()),
                    unseen => write!(f, "; not reachable: {}", names(unseen)),
                }
            }
            NotRestored::SamePlace(who) => {
                write!(f, "{} claim the same place in the saved view", names(who))
            }
            NotRestored::AnotherView(name, newer) => {
                let which = if *newer { "a newer" } else { "another" };
                write!(f, "{name} has {which} saved view than this member's")
            }
            NotRestored::Branches => f.write_str("the members remember different incarnations"),
            NotRestored::LaterIncarnation(name) => {
                write!(f, "a later incarnation of the cluster is known than the one that {name} was last in")
            }
            NotRestored::NoSupervisor(name) => write!(f, "galera-start does not run on {name}"),
            NotRestored::Dies(name, times) => write!(f, "mariadbd of {name} died at each of its last {times} starts"),
            NotRestored::KeptDown(name, why) => write!(f, "{name} does not start automatically: {why}"),
            NotRestored::NoPosition(name, position) => write!(f, "the position of {name} is {position}"),
            NotRestored::LivesBehind(name) => {
                write!(f, "{name} lives without quorum, and is behind: Galera would go on from what it has")
            }
            NotRestored::NotReady(name, what) => write!(f, "{name} is not ready: {what}"),
            NotRestored::Ahead(name, position) => {
                write!(f, "{name} at {position} is ahead of all members of the saved view")
            }
            NotRestored::HadMore(name, position) => {
                write!(f, "{name} had {position}, and no member of the saved view has that much")
            }
            NotRestored::NotAllSeen => f.write_str(
                "not all members are reachable with their data, and no member of the saved view is known to have \
                 applied all that came before it",
            ),
            NotRestored::DifferentHistories => f.write_str("the members of the saved view have different histories"),
        }
    }
}
