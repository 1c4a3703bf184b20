//! What a member does where it is down, or without quorum, and for what it waits.

use std::fmt;

use super::names;
use crate::cluster::bootstrap::NoProof;
use crate::cluster::primary::AboutToFall;
use crate::cluster::recovery::{Busy, SETTLED_VIEW, UnderWay};
use crate::cluster::standing::Standing;
use crate::cluster::start::{Because, Besides, ByItself, NoPrimary, Otherwise, PersonDecides, Start, Wait, WentOn};

impl fmt::Display for Start {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Start::Join { because, members, .. } => write!(f, "join {}: {because}", names(members)),
            Start::Enter(beginning) => write!(f, "be primary together with {}", beginning.by.name),
            Start::Restore { members, .. } => {
                write!(f, "restore the saved view together: {} are back with the same view", names(members))
            }
            Start::FirstDeploy(proof) | Start::Recover(proof) => write!(f, "bootstrap: {proof}"),
            Start::Wait(why) => write!(f, "wait: {why}"),
            Start::NotYet(why) => write!(f, "wait: {why}"),
            Start::Refuse(why) => write!(f, "refuse to join: {why}"),
        }
    }
}

impl fmt::Display for Wait {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Wait::SplitBrain(sides) => NoProof::SplitBrain(sides.clone()).fmt(f),
            Wait::NobodySynced(members) => {
                write!(f, "{} is primary, and no member of it is Synced yet to be a donor", names(members))
            }
            Wait::LaterSeries(series) => write!(
                f,
                "all donors run MariaDB {series}, and this member has an earlier series. It cannot take their data. \
                 Deploy MariaDB {series} to this member too"
            ),
            Wait::AboutToFall(falls) => falls.fmt(f),
            Wait::NoIndex(members) => write!(
                f,
                "the primary component of {} has applied nothing beyond this member's position; this member joins \
                 after the next view change or commit",
                names(members)
            ),
            Wait::Unsettled(members) => {
                write!(f, "{} is primary, and has not recorded yet how its cluster was bootstrapped", names(members))
            }
            Wait::TakenIn(members) => {
                write!(f, "{} is primary, and Galera takes this member in once it reaches that", names(members))
            }
            Wait::NoPrimary(waits) => waits.fmt(f),
            Wait::Maintenance { notice, otherwise } => write!(f, "{notice}; otherwise: {otherwise}"),
        }
    }
}

impl fmt::Display for NoPrimary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.stands {
            Standing::Empty => f.write_str("no primary component is reachable, and this member has no data"),
            stands => write!(f, "no primary component is reachable; this member stands at {stands}"),
        }?;
        write!(f, "; {}", self.because)?;
        self.besides.as_ref().map_or(Ok(()), |besides| write!(f, "; {besides}"))
    }
}

impl fmt::Display for Because {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Because::PersonDecides(why, proof) => {
                write!(f, "{why}, so a person decides when: bosh run-errand bootstrap ({proof})")
            }
            Because::Another(proof) => write!(f, "{} brings the cluster back ({proof})", proof.member()),
            Because::UnderWay(what) => what.fmt(f),
            Because::NoProof(no, others) => {
                no.fmt(f)?;
                let others: Vec<String> = others.iter().map(|(name, at)| format!("{name} {at}")).collect();
                if others.is_empty() { Ok(()) } else { write!(f, "; reachable: {}", others.join(", ")) }
            }
        }
    }
}

impl fmt::Display for Besides {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Besides::NotFirst(no) => no.fmt(f),
            Besides::NotRestored(why) => why.fmt(f),
        }
    }
}

impl fmt::Display for PersonDecides {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PersonDecides::Configured => f.write_str("auto_recovery is `errand`"),
            PersonDecides::RemembersNothing(name) => write!(
                f,
                "{name} has data and remembers no incarnation of the cluster (its memory is lost, or it is new to this \
                 release)"
            ),
        }
    }
}

impl fmt::Display for Otherwise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Otherwise::Start(Start::Wait(wait)) | Otherwise::Alive(ByItself::Wait(wait)) => wait.fmt(f),
            Otherwise::Start(start) => start.fmt(f),
            Otherwise::Alive(ByItself::Begin(proof)) => write!(f, "{} would bootstrap ({proof})", proof.member()),
            Otherwise::Alive(ByItself::End(others)) => write!(f, "this mariadbd would be stopped: {others}"),
        }
    }
}

impl fmt::Display for WentOn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} went on without this member, in a group of its own", names(&self.0))
    }
}

impl fmt::Display for AboutToFall {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} still counts {} members, and most of them are down: its quorum is lost once Galera notices",
            names(&self.members),
            self.counted
        )
    }
}

impl fmt::Display for UnderWay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            UnderWay::AboutToFall(falls) => falls.fmt(f),
            UnderWay::Branches(members) => {
                write!(f, "{} report one primary component, and remember different incarnations", names(members))
            }
            UnderWay::Restore(members) => write!(f, "{} restore their saved view together", names(members)),
            UnderWay::Busy(all) => {
                let all: Vec<String> = all.iter().map(Busy::to_string).collect();
                f.write_str(&all.join("; "))
            }
        }
    }
}

impl fmt::Display for Busy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Busy::LooksAgain(name, position) => {
                write!(f, "the position of {name} was not found, and is looked for again: {position}")
            }
            Busy::Works(name, what) => write!(f, "{name}: {what}"),
            Busy::Silent(name) => {
                write!(f, "mariadbd of {name} serves or served, and its SQL does not answer: it may be primary")
            }
            Busy::LostQuorum(name) => {
                write!(f, "{name} lost its quorum less than {SETTLED_VIEW} s ago, and Galera may merge automatically")
            }
        }
    }
}
