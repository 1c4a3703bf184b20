//! What `galera-start` is at, why it ends a `mariadbd`, and why it does not obey.

use std::fmt;
use std::path::Path;

use crate::cluster::doing::{Doing, Running, ToDo};
use crate::cluster::life::ascent::{Climb, Hopeless};
use crate::cluster::life::descent::Overdue;
use crate::cluster::machine::ending::StopReason;
use crate::cluster::machine::ordered::Disobeys;
use crate::cluster::maintenance::KeptFrom;
use crate::cluster::observation::StartMode;
use crate::cluster::start::Start;
use crate::cluster::waiting::{AFTER_A_FAILURE, Pause};

impl fmt::Display for Doing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Doing::Prepares => f.write_str("making directories and the empty data directory"),
            Doing::LooksForPosition => f.write_str("finding the position with --wsrep-recover"),
            Doing::Refuses(why) => write!(f, "refuse to join: {why}"),
            Doing::Asks => f.write_str("asking the peers"),
            Doing::AsksByOrder => f.write_str("ordered to join; asking the peers"),
            Doing::Retries(why) => write!(f, "{why}; it is tried again every {} s", AFTER_A_FAILURE.as_secs()),
            Doing::SendsNothing(since) => write!(
                f,
                "nothing of the state transfer was sent for {} s; its joiner is gone, or hangs",
                since.as_secs()
            ),
            Doing::IsHeld { by, seconds, reason } => write!(f, "held by {by} for at most {seconds} s more: {reason}"),
            Doing::Runs(running) => running.fmt(f),
            Doing::LetsClientsGo(why) => write!(f, "leaving ({why}): its clients have a moment to go elsewhere"),
            Doing::Stops(why) => write!(f, "stopping mariadbd: {why}"),
        }
    }
}

impl Pause {
    /// Why this is not carried out yet; `error_log` is the server's.
    pub fn before(&self, decision: &Start, error_log: &Path) -> String {
        let why = match (&self.given_up, self.starts) {
            (Some(why), times) => format!("{times} starts in a row were given up, the last because {why}"),
            (None, times) => {
                format!("mariadbd died {times} times in a row before it was Synced, see {}", error_log.display())
            }
        };
        format!("wait {:?}: {why}; then {decision}", self.length())
    }
}

impl fmt::Display for Running {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Running::Synced(size) => write!(f, "Synced, in a primary component of {size}"),
            Running::Primary(state) => write!(f, "{state}: in a primary component"),
            Running::VotedOut => f.write_str(
                "the others voted this member out, because its data differs from theirs; it is kept until an operator \
                 decides",
            ),
            Running::InNoGroup(seconds) => {
                write!(f, "in no group of members; it is restarted when that has lasted {seconds} s")
            }
            Running::Climbs(Some(climb)) => climb.fmt(f),
            Running::Climbs(None) => f.write_str("its state is coming in"),
            Running::WithoutQuorum(state, None) => write!(f, "{state}: no quorum"),
            Running::WithoutQuorum(state, Some(why)) => write!(f, "{state}: no quorum: {why}"),
            Running::Silent => f.write_str("mariadbd runs, and does not answer at the moment"),
            Running::Starts(StartMode::Join) => f.write_str("mariadbd was started to join, and has not opened SQL yet"),
            Running::Starts(StartMode::Bootstrap) => {
                f.write_str("mariadbd was started to begin a new incarnation, and has not opened SQL yet")
            }
            Running::Starts(StartMode::RestoreView) => {
                f.write_str("mariadbd was started, and waits for the members that are primary together with it")
            }
            Running::Starts(StartMode::Adopted) => f.write_str("mariadbd ran already, and has not opened SQL yet"),
        }
    }
}

impl fmt::Display for Climb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Climb::Copies(Some(copying)) => write!(f, "mariadbd receives a full copy (SST), {copying}"),
            Climb::Copies(None) => f.write_str("mariadbd receives a full copy (SST)"),
            Climb::Queues => f.write_str("mariadbd asks for its state, and all donors are busy"),
            Climb::WaitsForDdl => {
                f.write_str("mariadbd asks for its state, and the donor first ends the DDL that is under way")
            }
            Climb::CatchesUp => f.write_str("mariadbd receives what it has missed (IST)"),
            Climb::Receives => f.write_str("mariadbd receives its state"),
            Climb::Asks => f.write_str("mariadbd asks for its state"),
        }
    }
}

impl fmt::Display for ToDo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ToDo::Everything => "lineage, databases and users",
            ToDo::Failed(why) => why,
            ToDo::DatabasesAndUsers => "databases and users, which may wait for a DDL that is under way",
            ToDo::SystemTables => "the system tables of the server's version",
        })
    }
}

impl fmt::Display for StopReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            StopReason::Leave(why) => f.write_str(why),
            StopReason::Order(owner) => write!(f, "ordered by {owner}"),
            StopReason::Part => f.write_str("it does not find those with which it was to begin"),
            StopReason::DataGivenUp => f.write_str("its data is given up"),
            StopReason::GivenUp(why) => why.fmt(f),
        }
    }
}

impl fmt::Display for Hopeless {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Hopeless::NothingArrives(since) => {
                write!(f, "nothing of its state transfer has arrived for {} s", since.as_secs())
            }
            Hopeless::NoPrimary(since) => {
                write!(f, "by its log it has been without a primary component for {} s", since.as_secs())
            }
            Hopeless::NothingToJoin => f.write_str("the primary component that it was to join is gone"),
            Hopeless::NobodyGives => f.write_str("it asks for its state, and nobody is left who could give it"),
            Hopeless::NothingDone(since) => write!(f, "nothing has come of its start for {} s", since.as_secs()),
            Hopeless::HadWithdrawn => f.write_str(
                "it has left the others in order to end, and a galera-start before this one did not see to that",
            ),
            Hopeless::InNoGroup => f.write_str("mariadbd runs, and is in no group of members"),
            Hopeless::SaysSo(line) => f.write_str(line),
            Hopeless::InVain(why) => why.fmt(f),
            Hopeless::WentOn(others) => others.fmt(f),
        }
    }
}

impl Hopeless {
    /// The same of one that maintenance keeps.
    pub fn kept_by(&self, kept: &KeptFrom) -> String {
        format!("{self}; {kept}, and it is not ended either")
    }
}

impl fmt::Display for Overdue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Overdue::Late => f.write_str("it did not end in time after SIGTERM")?,
            Overdue::StandsStill(still) => {
                write!(f, "after SIGTERM it has read and written nothing for {} s", still.as_secs())?;
            }
        }
        f.write_str("; committed data is recovered at the next start")
    }
}

impl fmt::Display for Disobeys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Disobeys::Refused(refusal) => refusal.fmt(f),
            Disobeys::Maintenance(why) => {
                write!(f, "{why}; a person may go on all the same, by name (docs/runbook.md, Maintenance)")
            }
            Disobeys::NotNow => f.write_str("not now"),
            Disobeys::NoBeginning => {
                f.write_str("a new incarnation needs `begin`: where this member must stand, and the proof")
            }
            Disobeys::StandsElsewhere(Some(expects), stands) => {
                write!(f, "the order expects {expects}, and this member stands at {stands}")
            }
            Disobeys::StandsElsewhere(None, stands) => {
                write!(f, "the order expects data without a position, and this member stands at {stands}")
            }
            Disobeys::NotWithoutQuorum => f.write_str("this member does not live without quorum (any more)"),
            Disobeys::HasFoundThem => f.write_str("it has found those with which it was to begin"),
            Disobeys::MemoryDamaged(damage) => write!(f, "what it remembers cannot be read: {damage}"),
            Disobeys::NotAtRest => f.write_str("not now, mariadbd must be down and its position found"),
            Disobeys::HeldBy(owner) => write!(f, "this member is held by {owner}"),
            Disobeys::OtherData(stands) => write!(f, "this member stands at {stands} now"),
            Disobeys::NothingRestored => f.write_str("no restored data lies ready"),
        }
    }
}
