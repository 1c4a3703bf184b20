//! How a cluster is, in a sentence.

use std::fmt;

use super::names;
use crate::cluster::diagnosis::{ClusterFinding, Cut, Differing, Ground, Perhaps, Stalled, Stops};
use crate::cluster::hold::COMPATIBLE_OWNER;

impl fmt::Display for ClusterFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ClusterFinding::Blind { members, perhaps } => write!(
                f,
                "no agent of {members} members is reachable, which says nothing about the database; {perhaps}"
            ),
            ClusterFinding::ConfigDiffers => f.write_str(
                "no member is primary, and the members do not agree on who they are: a deployment is under way, or a \
                 VM has an old configuration",
            ),
            ClusterFinding::SplitBrain(sides) => {
                let sides: Vec<String> = sides.iter().map(|side| names(side)).collect();
                write!(
                    f,
                    "{} primary components take writes, and know nothing of each other: {}",
                    sides.len(),
                    sides.join(" | ")
                )
            }
            ClusterFinding::NilHistory => f.write_str(
                "the cluster runs with the all-zero UUID, so positions cannot be compared: all members crashed in a \
                 DDL, and nobody has compared their data since",
            ),
            ClusterFinding::Healthy { members } => {
                write!(f, "all {members} members are Synced in one primary component")
            }
            ClusterFinding::Bootstrapping(member) => write!(f, "{member} is being bootstrapped"),
            ClusterFinding::Held { compatible: false } => f.write_str("an order holds members; its owner is at work"),
            ClusterFinding::Held { compatible: true } => write!(
                f,
                "{COMPATIBLE_OWNER} holds members; that ends automatically, seconds after its last request, and at \
                 once by the errand: `/var/vcap/jobs/bootstrap/bin/run`"
            ),
            ClusterFinding::OnTheWay(who) => write!(f, "no member is primary yet; on the way: {}", names(who)),
            ClusterFinding::NoneUsable(who) => {
                write!(f, "there is a primary component ({}), and no member of it takes clients", names(who))
            }
            ClusterFinding::WritesStalled(why) => why.fmt(f),
            ClusterFinding::OnlyAgents { members, silent } => write!(
                f,
                "all {members} members are in the primary component; only the agent of {} is not reachable",
                names(silent)
            ),
            ClusterFinding::OneLeft(who) => write!(
                f,
                "{} is all that is left of the primary component: if it stops, so does the service",
                names(who)
            ),
            ClusterFinding::Degraded { size, members, lags, unwell } => write!(
                f,
                "the primary component has {size} of {members} members{}; unhealthy: {}",
                if *lags { " by Galera's count, which lags some seconds behind" } else { "" },
                names(unwell)
            ),
            ClusterFinding::FirstDeploy(Some(by)) => {
                write!(f, "no member has ever had data; {by} bootstraps the cluster")
            }
            ClusterFinding::FirstDeploy(None) => {
                f.write_str("no member has ever had data, and none is designated to bootstrap the cluster")
            }
            ClusterFinding::Minority { alive, missing, of } => write!(
                f,
                "{} runs without quorum; {missing} of the {of} members of the last primary view are not reachable, and \
                 may have a quorum without it",
                names(alive)
            ),
            ClusterFinding::Partial { seen, members, unseen, connected } => {
                write!(
                    f,
                    "{seen} of {members} members are reachable, and none of them is primary; not reachable: {}",
                    names(unseen)
                )?;
                connected
                    .as_ref()
                    .map_or(Ok(()), |member| write!(f, "; {member} is connected to all of them, and none has quorum"))
            }
            ClusterFinding::Histories => f.write_str("members have data of different histories"),
            ClusterFinding::Diverged(how) => how.fmt(f),
            ClusterFinding::LeftLast(who) => {
                write!(f, "{} each left the cluster last, which only one can: they were bootstrapped apart", names(who))
            }
            ClusterFinding::Partitioned { members, cut } => write!(
                f,
                "all {members} members run, in several components, and none has a quorum; {}",
                if *cut { "links between them are cut" } else { "no cut link is seen from here" }
            ),
            ClusterFinding::NoPosition(who) => {
                write!(f, "the position of {} is not known, so nothing proves which data is the newest", names(who))
            }
            ClusterFinding::AllDown { members, stops } => write!(f, "all {members} members are down: {stops}"),
            ClusterFinding::NoQuorum { members } => {
                write!(f, "all {members} members run in one component, and none of them has a quorum")
            }
            ClusterFinding::Wedged { members } => write!(
                f,
                "all {members} members wait at start-up for a primary component that none of them will be; port 4567 \
                 is open, 3306 is not, and Galera has no time-out for that"
            ),
            ClusterFinding::Survivors { alive, down } => {
                write!(f, "{} runs, and lost its quorum when {} went down", names(alive), names(down))
            }
            ClusterFinding::Stuck(who) => {
                write!(f, "no member has a quorum, and {} cannot get one without a restart", names(who))
            }
            ClusterFinding::Stopping(who) => {
                write!(f, "no member is primary; mariadbd is being stopped on {}", names(who))
            }
            ClusterFinding::Unknown => f.write_str("what the members report fits no known situation"),
        }
    }
}

impl fmt::Display for Perhaps {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Perhaps::Credentials => "all answer, and no answer can be used: password, certificates or addresses",
            Perhaps::NoAgents => "all VMs answer, and no agent runs on them",
            Perhaps::OneZone => {
                "all are in one availability zone: that zone, its network, or only this place is cut off"
            }
            Perhaps::Anything => "power, the network, or only this place is cut off",
        })
    }
}

impl fmt::Display for Stalled {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Stalled::Everywhere(who) => write!(f, "writes get through on no member: {}", names(who)),
            Stalled::DiskFull(who) => {
                write!(f, "the disk of {} takes no writes, which holds up all members", names(who))
            }
            Stalled::WaitFor(who) => write!(f, "replication stands still, and all wait for {}", names(who)),
            Stalled::Hung(who) => write!(f, "replication stands still, and {} does not answer", names(who)),
            Stalled::Unclear => f.write_str("replication stands still, and no reachable member asks for it"),
        }
    }
}

impl fmt::Display for Stops {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Stops::Clean => "all were stopped cleanly",
            Stops::Crashed => "none was stopped cleanly",
            Stops::Mixed => "some were stopped cleanly, some were not",
            Stops::NoData => "none has data",
        })
    }
}

impl fmt::Display for Ground {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Ground::Unwell(member) => write!(f, "{}: {}: {}", member.name, member.code, member.sentence()),
            Ground::StandsAt(member, standing) => write!(f, "{member} stands at {standing}"),
            Ground::Unseen(member, why) => write!(f, "{member}: {why}"),
            Ground::Listens(member) => write!(f, "{member} listens on the group port"),
            Ground::Differs(member) => member.fmt(f),
            Ground::Component(side) => {
                let history = side.history.map_or("no history".into(), |history| history.to_string());
                write!(f, "{} at {history}:{}, wsrep_cluster_size {}", names(&side.members), side.seqno, side.size)?;
                match side.lineage.newest() {
                    Some(begun) if begun.at.is_empty() => write!(f, ", bootstrapped by {}", begun.by),
                    Some(begun) => write!(f, ", bootstrapped by {} at {}", begun.by, begun.at),
                    None => Ok(()),
                }
            }
            Ground::View { member, number, size, addresses } => {
                write!(f, "{member} is in view {number} of {size} members, {addresses}")
            }
            Ground::NewCluster(standing) => {
                write!(f, "its mariadbd has --wsrep-new-cluster, and stands at {standing}")
            }
            Ground::Held(member, hold) => {
                write!(f, "{member} is held by {} for {} s more: {}", hold.owner, hold.seconds, hold.reason)
            }
            Ground::Supervisor(member, detail) => write!(f, "{member}: {detail}"),
            Ground::Cut(link) => link.fmt(f),
            Ground::ComponentOf(member, size) => write!(f, "{member} is in a component of {size}"),
            Ground::Log(member, line) => write!(f, "{member}: {line}"),
            Ground::Twice(seconds) => write!(f, "it was so in two looks, {seconds} s apart"),
            Ground::Earlier(seconds, then) => write!(f, "{seconds} s earlier it was {}: {then}", then.code()),
            Ground::Applied { member, transactions, seconds, paused } => {
                write!(f, "{member} applied {transactions} transactions in {seconds} s")?;
                if *paused > 0 { write!(f, ", and was paused for {paused} % of that time") } else { Ok(()) }
            }
        }
    }
}

impl fmt::Display for Differing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} is of {} and expects {}", self.member, self.cluster, names(&self.expects))
    }
}

impl fmt::Display for Cut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} does not reach {} on the group port", self.from, self.to)
    }
}
