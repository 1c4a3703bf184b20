//! What is said of a rolling restart, and of a schema change.

use std::fmt;
use std::time::Duration;

use super::names;
use crate::cluster::health::Condition;
use crate::cluster::moves::Stays;
use crate::cluster::rolling::Doubt;

/// Why a member is held.
pub const REASON: &str = "planned work on one member";

/// A line of planned work.
#[derive(Debug, Clone, Copy)]
pub enum Told<'a> {
    /// Who holds: the program on this instance.
    Owner(&'a str),
    /// These are restarted, in this order.
    Plan(&'a [String]),
    /// This member is being stopped.
    Stopping(&'a str),
    /// It did not stop in time.
    NotStopped(&'a str),
    /// What is waited for.
    Waiting(&'a Doubt),
    /// It died on its way up.
    Died(&'a str),
    /// This member is well again.
    Back(&'a str),
    /// The work ends at this member, and these were not touched.
    Ends(&'a str, &'a [String]),
    /// All were restarted.
    Restarted,
    /// The statement is none for RSU.
    NotLocal,
    /// The statement names no database.
    NoDatabase,
    /// The operator has not said that the change is compatible.
    NotConfirmed,
    /// Sessions are left, so the statement is not run.
    StillBusy,
    /// The statement runs on this member.
    Changing(&'a str),
    /// It has waited so long for its table, and the try of this number follows.
    TableHeld(Duration, u32),
    /// That was so in each of so many tries.
    TableStaysHeld(u32),
    /// It has failed on this member.
    NotChanged(&'a str),
    /// It has ended well on this member.
    Changed(&'a str),
    /// These need it too, or have had it.
    Next(&'a [String]),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Told::Owner(instance) => write!(f, "galera-ctl on {instance}"),
            Told::Plan(all) => write!(f, "The order of the restart: {}.", names(all)),
            Told::Stopping(name) => write!(f, "{name} is being stopped."),
            Told::NotStopped(name) => write!(f, "{name} did not stop in time. Read galera-start.log there"),
            // Each server does for a moment, and the cluster has one.
            Told::Waiting(Doubt::Clients(Stays::Unfit(name, Condition::WaitingForPrimary))) => {
                write!(f, "Waiting: {name} has started, and has not joined the others yet.")
            }
            Told::Waiting(why) => write!(f, "Waiting: {why}."),
            Told::Died(name) => write!(f, "mariadbd died on {name}. Read mariadb.err.log there"),
            Told::Back(name) => write!(f, "{name} is Synced again."),
            Told::Ends(name, []) => write!(f, "the restart ends at {name}, the last member"),
            Told::Ends(name, rest) => write!(f, "the restart ends at {name} (not touched: {})", names(rest)),
            Told::Restarted => f.write_str("All members were restarted."),
            Told::NotLocal => f.write_str(
                "the statement must be one ALTER TABLE, CREATE INDEX or DROP INDEX, without PARTITION, RENAME, \
                 TABLESPACE, UNIQUE, PRIMARY and CHECK: members would get different rows",
            ),
            Told::NoDatabase => f.write_str("the statement must name its table as DATABASE.TABLE"),
            Told::NotConfirmed => f.write_str(
                "members will have different tables for a while. A member that cannot apply a row is voted out. \
                 A new index that is not unique is safe. So is a new last column with a default, while no client \
                 uses it. If rows of the old and the new table fit each other, add --compatible",
            ),
            Told::StillBusy => f.write_str(
                "the table is not changed: those sessions would hang meanwhile. Run this again, or give a longer \
                 --wait",
            ),
            Told::Changing(name) => write!(f, "The statement runs on {name}. SHOW PROCESSLIST shows how far it is."),
            Told::TableHeld(wait, next) => write!(
                f,
                "Another session has held the table for {} s. The table is not changed yet. Try {next} follows.",
                wait.as_secs()
            ),
            Told::TableStaysHeld(tries) => write!(
                f,
                "the table is not changed: another session held it in each of {tries} tries. \
                 information_schema.INNODB_TRX on this member lists open transactions. Let them end, keep clients \
                 away from this member, and run this again"
            ),
            Told::NotChanged(name) => write!(
                f,
                "the change did not end well on {name}, where SHOW CREATE TABLE tells whether it has the change already"
            ),
            Told::Changed(name) => write!(f, "The table is changed on {name}."),
            Told::Next(rest) => write!(f, "The other members need the same command, once each: {}.", names(rest)),
        }
    }
}

impl fmt::Display for Doubt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Doubt::Clients(why) => why.fmt(f),
            Doubt::Maintenance(name) => write!(f, "{name} is in maintenance"),
            Doubt::Held(name, owner) => write!(f, "{name} is held by {owner}"),
            Doubt::Unsettled(name) => write!(f, "{name} is Synced, and not well yet"),
            Doubt::BacksUp(name) => write!(f, "a backup is being taken from {name}"),
            Doubt::ClientsStay(name) => write!(
                f,
                "no proxy of this release checks {name}, so its clients would stay and hang. Run `galera-ctl member \
                 out` first: its health then tells each load balancer. Run `galera-ctl member in` afterwards"
            ),
            Doubt::VoteMissing => f.write_str("a member or an arbitrator is not in the primary component"),
            Doubt::Needed(why) => why.fmt(f),
        }
    }
}
