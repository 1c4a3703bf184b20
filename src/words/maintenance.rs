//! Maintenance: what is on, what it keeps from happening, and what is half done.

use std::fmt;

use crate::cluster::maintenance::{Halfway, InForce, KeptFrom, Notice, Says, Scope, Undone, moment};
use crate::cluster::resuming::{EndedBy, NotOver, Planned, Would};

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Scope::Cluster => f.write_str("the whole cluster"),
            Scope::Member(name) => f.write_str(name),
        }
    }
}

impl fmt::Display for Undone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.member, self.what)
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let scope = &self.scope;
        match &self.says {
            Says::On { owner, reason, since, until } => write!(
                f,
                "maintenance of {scope} is on, by {owner}: {reason} (since {}, until {})",
                moment(*since),
                moment(*until)
            ),
            Says::Off { by, at } => write!(f, "maintenance of {scope} is off, by {by} (since {})", moment(*at)),
        }
    }
}

impl fmt::Display for InForce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            InForce::On(notice) => notice.fmt(f),
            InForce::Unreadable { member, why } => write!(
                f,
                "what {member} knows of maintenance cannot be read ({why}), which counts as on; `{}` sets that aside",
                Scope::Cluster.ends_by()
            ),
        }
    }
}

impl fmt::Display for KeptFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            KeptFrom::InForce(why) => write!(f, "{why}, so nothing is started or recovered automatically"),
            KeptFrom::JustEnded(looks) => write!(
                f,
                "maintenance has just ended: automatic recovery resumes after {looks} more check{}",
                if *looks == 1 { "" } else { "s" }
            ),
        }
    }
}

impl fmt::Display for EndedBy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EndedBy::Time => f.write_str("its time being over, with all well and nothing to do"),
        }
    }
}

impl fmt::Display for Halfway<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Halfway::Held(hold) => return write!(f, "held by {}: {}", hold.owner, hold.reason),
            Halfway::NotWellSince(then) => {
                return write!(f, "not well since maintenance began, when it was so: {then}");
            }
            Halfway::Stopping => "mariadbd is being stopped",
            Halfway::Joining => "it joins, and has not caught up",
            Halfway::Giving => "it gives its state to another member, or to a backup",
            Halfway::JoinBegan => "its join began, and has not ended in Synced",
            Halfway::FirstBootstrapBegan => "the very first bootstrap began here, and has not ended in Synced",
            Halfway::Receiving => "it receives its state",
            Halfway::Bootstrapping => "it is being bootstrapped, and has not opened SQL",
            Halfway::Restoring => "it restores its saved view, and has not opened SQL",
            Halfway::JoinStarted => "it joins, and has not opened SQL",
            Halfway::Starting => "mariadbd runs, and has not opened SQL",
        })
    }
}

impl fmt::Display for Would {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Would::Start(start) => start.fmt(f),
            Would::Recover(proof) => write!(f, "bring the cluster back: {proof}"),
            Would::GiveUp(others) => write!(f, "stop its mariadbd, and decide again: {others}"),
        }
    }
}

impl fmt::Display for Planned {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} would {}", self.member, self.what)
    }
}

impl fmt::Display for NotOver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NotOver::Cluster(finding) => write!(f, "{}: {finding}", finding.code()),
            NotOver::Member(member) => write!(f, "{}: {}: {}", member.name, member.code, member.sentence()),
            NotOver::NoMember(name) => write!(f, "{name}: it is not one of the members"),
            NotOver::Would(planned) => planned.fmt(f),
        }
    }
}
