//! The proof on which a member is bootstrapped, or why there is none.

use std::fmt;

use super::names;
use crate::cluster::bootstrap::{CannotForce, Divergence, Instead, NoProof, Note, Proof, Reason, Rule};
use crate::cluster::lineage::listed_out;

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let member = self.member();
        let at = self.position().map(|p| format!(" at {p}")).unwrap_or_default();
        match self.rule() {
            Rule::FirstDeploy => write!(f, "FirstDeploy: no member has data, and {member} is the designated first"),
            Rule::EveryMemberSeen => {
                write!(f, "EveryMemberSeen: all members are reachable, and none is ahead of {member}{at}")
            }
            Rule::LastToLeave => {
                write!(f, "LastToLeave: {member}{at} was the last to leave, after all others had left")
            }
            Rule::LastViewComplete => write!(
                f,
                "LastViewComplete: all members of the last primary view are there, so no member went on without them, \
                 and none is ahead of {member}{at}"
            ),
            Rule::Forced => write!(f, "Forced: an operator chose {member}{at}"),
        }?;
        match self.left_out() {
            [] => Ok(()),
            left_out => write!(f, "; left out: {}", listed_out(left_out)),
        }
    }
}

impl fmt::Display for NoProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NoProof::PrimaryExists(members) => write!(f, "a primary component exists: {}", names(members)),
            NoProof::SplitBrain(sides) => {
                let sides: Vec<String> = sides.iter().map(|side| names(side)).collect();
                write!(
                    f,
                    "SplitBrain: there are {} primary components ({}); choose one side, stop the other and keep its \
                     data",
                    sides.len(),
                    sides.join(" | ")
                )
            }
            NoProof::NotDesignated => f.write_str("this is not the designated first member"),
            NoProof::HasData(name) => write!(f, "{name} has data of a cluster, so this is no first deploy"),
            NoProof::NotSeen(members) => write!(
                f,
                "PartialKnowledge: not reachable: {}; a member that is not reachable may be primary or ahead",
                each(members)
            ),
            NoProof::MayBeAlive(members) => write!(
                f,
                "MayBeAlive: {}; a member that is running may be primary, and a second cluster is never bootstrapped \
                 beside it. Make its agent answer first; an operator who knows better says --accept-alive",
                each(members)
            ),
            NoProof::Running(members) => write!(f, "mariadbd runs on {}", names(members)),
            NoProof::Apart(members) => write!(
                f,
                "{} run without quorum, and not in one component; repair the network, Galera then merges them",
                names(members)
            ),
            NoProof::NotHeld(members) => write!(f, "not held: {}", names(members)),
            NoProof::NoSupervisor(members) => write!(
                f,
                "galera-start does not run on {}, so it can be neither held nor asked for its position; start it \
                 there: `monit start mariadb`",
                names(members)
            ),
            NoProof::PositionUnknown(members) => write!(f, "unknown position: {}", each(members)),
            NoProof::MayHaveLostData(members) => write!(
                f,
                "{} is empty now, and may have been the most advanced member before; no saved view shows that it was \
                 not part of the last primary component. If its disk still exists, attach it",
                names(members)
            ),
            NoProof::AheadOfChoice(members) => {
                write!(f, "the most advanced member cannot be bootstrapped automatically: {}", each(members))
            }
            NoProof::FellBack { had, found } => {
                let all: Vec<String> = had.iter().map(|(name, at)| format!("{name} had {at}")).collect();
                write!(
                    f,
                    "PositionFellBack: {}, and no disk has more than {found}: the disks, or \
                     innodb_flush_log_at_trx_commit, lost what was committed; or the last writes only drew from a \
                     sequence, which leaves no position on disk. An operator decides to go on without it",
                    all.join(", ")
                )
            }
            NoProof::DifferentHistories(positions) => {
                let all: Vec<String> =
                    positions.iter().map(|(name, position)| format!("{name} at {position}")).collect();
                write!(
                    f,
                    "DivergentHistories: {}; these are different databases, and an operator must choose",
                    all.join(", ")
                )
            }
            NoProof::Diverged(what) => write!(f, "Diverged: {what}; an operator must choose"),
            NoProof::NoData => f.write_str("no member has data; there is nothing to recover"),
            NoProof::NobodyLeftLast => f.write_str("no member was the last to leave"),
            NoProof::ViewIncomplete => f.write_str("not all members of the last primary view are there"),
            NoProof::NotCaughtUp(members) => write!(
                f,
                "PartialKnowledge: the state of {} is not known; it was not in the last primary view, and may have \
                 transactions that the members of that view had not applied yet",
                each(members)
            ),
            NoProof::MembershipDiffers(members) => write!(
                f,
                "MembershipConfigMismatch: {} is configured for a cluster of another name; wait for the deployment to \
                 finish; after one that failed, `bosh deploy` the manifest of before",
                names(members)
            ),
            NoProof::CannotForce(why) => why.fmt(f),
            NoProof::MustAccept(members) => {
                let words: Vec<String> = members.iter().map(|(name, _)| format!("--accept-missing {name}")).collect();
                write!(f, "this could lose transactions of {}. To accept that, add {}", each(members), words.join(" "))
            }
        }
    }
}

fn each(pairs: &[(String, Reason)]) -> String {
    pairs.iter().map(|(name, why)| format!("{name} ({why})")).collect::<Vec<_>>().join("; ")
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const REST: &str = "whatever it committed and the others have not";
        match self {
            Reason::NotAsked => f.write_str("it was not asked"),
            Reason::Unseen(why) | Reason::Alive(why) | Reason::Unplaced(why) => f.write_str(why),
            Reason::NotConfigured => f.write_str("other members expect it, and this configuration does not"),
            Reason::TakenOut => {
                f.write_str("it was part of the cluster, was taken out of the deployment, and had not left in order")
            }
            Reason::Ordered { forgot } => write!(
                f,
                "it was ordered to bootstrap the cluster, and {}",
                if *forgot { "does not remember whether it did" } else { "may have committed since" }
            ),
            Reason::ServesClients => f.write_str("its mariadbd answers clients, and not its agent"),
            Reason::Silent => f.write_str("its SQL does not answer"),
            Reason::Damaged(damage) => write!(f, "what it remembers cannot be read: {damage}"),
            Reason::Empty => f.write_str("it is empty"),
            Reason::Stands(standing) => standing.fmt(f),
            Reason::LeftRunning => {
                f.write_str("its mariadbd runs and does not answer: it is left running, in a group of its own")
            }
            Reason::ComesUp => f.write_str("its mariadbd is starting, and could not be held: it may become primary"),
            Reason::Unsupervised => {
                f.write_str("its galera-start does not run; what its mariadbd committed and the others have not")
            }
            Reason::Forgetful(damage) => write!(f, "what it remembers cannot be read ({damage}); {REST}"),
            Reason::Busy(with) => write!(f, "{REST} ({with})"),
            Reason::Invisible => f.write_str(REST),
            Reason::Tail(transactions, position) => {
                write!(f, "its last {transactions} transactions (it stands at {position})")
            }
            Reason::OtherHistory(position) => {
                write!(f, "all of its data, which is of another history ({position})")
            }
            Reason::EarlierDisk => f.write_str("whatever its earlier disk had and the others have not (it is empty)"),
            Reason::Vague(standing) => write!(f, "{REST} (its position is {standing})"),
            Reason::PartedByHand(node, standing) => write!(
                f,
                "{node} was made primary by hand, and where both parted is not recorded; it stands at {standing}"
            ),
        }
    }
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Divergence::Apart(newest) => {
                let told = newest.iter().map(|(member, newest)| {
                    format!(
                        "{member} remembers incarnation {} bootstrapped by {} at {}",
                        newest.number, newest.by, newest.began_at
                    )
                });
                write!(f, "the members were bootstrapped apart: {}", told.collect::<Vec<_>>().join(", "))
            }
            Divergence::LeftLastTwice => f.write_str("more than one member was the last to leave"),
            Divergence::BeyondTheLast { last: (last, left_at), further: (further, at) } => write!(
                f,
                "{last} was alone in the last primary component when it left it at {left_at}, and {further} of the \
                 same incarnation is at {at}: they diverged"
            ),
            Divergence::Tail { of: (member, at), transactions, parted_at, newest } => {
                write!(f, "{member} at {at} has {transactions} transactions after {parted_at} that are not part of ")?;
                match newest {
                    Some(newest) => write!(f, "incarnation {} bootstrapped by {}", newest.number, newest.by),
                    None => f.write_str("the cluster's lineage"),
                }
            }
        }
    }
}

impl fmt::Display for CannotForce {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CannotForce::NoMember(stranger, members) => {
                write!(f, "{stranger} is no member; members are {}", names(members))
            }
            CannotForce::LeftOutToo(node) => write!(f, "{node} cannot be bootstrapped and left out"),
            CannotForce::Unreachable(node) => write!(f, "{node} is not reachable, so it cannot be bootstrapped"),
            CannotForce::Untold(members) => write!(
                f,
                "{} cannot be held any more, and may go on with the old data beside the restored cluster",
                names(members)
            ),
            CannotForce::Now(node, why) => write!(f, "{node} cannot be bootstrapped now: {why}"),
            CannotForce::HasPosition(node, position) => {
                write!(f, "{node} stands at {position}; a new history starts only with data that has no position")
            }
            CannotForce::NoPosition { node, position, instead } => {
                write!(f, "{node} cannot be bootstrapped: its position is {position}")?;
                match instead {
                    Instead::NewHistory => write!(
                        f,
                        "; where its data is what a backup restored, a new history can begin with it: --node {node} \
                         --new-history"
                    ),
                    Instead::HalfACopy => f.write_str("; a half of a copy is no database"),
                    Instead::OthersHaveData => {
                        f.write_str("; a cluster begins empty only where no reachable member has data")
                    }
                }
            }
        }
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Note::EmptyOutside(member) => write!(f, "{member} has no data, and was not in the last primary view"),
            Note::LeftBefore(member) => write!(f, "{member} is not reachable; it had left before"),
            Note::Outside(member) => write!(f, "{member} is not reachable; it was not in the last primary view"),
            Note::FewAreTold => f.write_str(
                "most members cannot be told of this: where they run and reach none that was told, they may bootstrap \
                 automatically. Start them only where they reach this one",
            ),
            Note::MayBeTorn => f.write_str(
                "a full copy (SST) may have left torn files on that member: check its tables before clients write: \
                 `/var/vcap/packages/mariadb/bin/mariadb-check --all-databases \
                 --socket=/var/vcap/sys/run/mariadb/mysqld.sock`",
            ),
        }
    }
}
