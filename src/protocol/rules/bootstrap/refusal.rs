//! Why there is no proof.

use std::fmt;

use galera::position::Position;

use super::reasons::{ForceRefused, HistoryDivergence, MemberBlocker};
use crate::format::format_names;

/// Why there is no proof.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum BootstrapRefused {
    /// A primary component exists (G7).
    PrimaryExists(Vec<String>),
    /// Two primary components exist.
    SplitBrain(Vec<Vec<String>>),
    /// This member is not the designated first one.
    NotBootstrapInstance,
    /// A member has data, so this is no first deploy.
    HasData(String),
    /// A member was not seen; it may be primary or ahead (G10, G11).
    Unreachable(Vec<(String, MemberBlocker)>),
    /// A member is not seen, and something of it answers: it lives, and may be primary (G11).
    MayBeAlive(Vec<(String, MemberBlocker)>),
    /// A member's `mariadbd` runs.
    Running(Vec<String>),
    /// Members live without quorum, and not all in one component.
    Partitioned(Vec<String>),
    /// A member is not held, so it may start at any moment (H14).
    NotFenced(Vec<String>),
    /// A member's `galera-start` does not run, so nobody can keep it from being started, nor find its position.
    NoSupervisor(Vec<String>),
    /// A member's position is not known.
    PositionUnknown(Vec<(String, MemberBlocker)>),
    /// A member is empty now, and may have been ahead of all others.
    MayHaveLostData(Vec<String>),
    /// Whoever is ahead cannot be made primary by itself.
    IneligibleMemberAhead(Vec<(String, MemberBlocker)>),
    /// The cluster had committed more than is found on any disk.
    PositionRegressed {
        /// Who had how much.
        recorded: Vec<(String, Position)>,
        /// The most that is found.
        highest_found: Position,
    },
    /// Members have data of different histories.
    StateUuidMismatch(Vec<(String, Position)>),
    /// Members went on separately from a common past: each has something that the other lacks.
    Diverged(Box<HistoryDivergence>),
    /// No member has data.
    NoData,
    /// No member was alone in the last primary component when it left.
    NoLastToLeave,
    /// Of the last primary view some members are missing, or were in another view since.
    ViewIncomplete,
    /// No member of the last primary view is known to have all that came before it.
    NotCaughtUp(Vec<(String, MemberBlocker)>),
    /// Members are of another cluster, by its name (a deploy is under way, or stale configuration).
    ClusterNameMismatch(Vec<String>),
    /// The member that a person named cannot be made primary.
    CannotForce(Box<ForceRefused>),
    /// A person must accept what may be lost with these.
    LossNotAccepted(Vec<(String, MemberBlocker)>),
}

impl fmt::Display for BootstrapRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            BootstrapRefused::PrimaryExists(members) => {
                write!(f, "a primary component exists: {}", format_names(members))
            }
            BootstrapRefused::SplitBrain(sides) => {
                let sides: Vec<String> = sides.iter().map(|side| format_names(side)).collect();
                write!(
                    f,
                    "SplitBrain: there are {} primary components ({}); choose one side, stop the other and keep its \
                     data",
                    sides.len(),
                    sides.join(" | ")
                )
            }
            BootstrapRefused::NotBootstrapInstance => f.write_str("this is not the designated first member"),
            BootstrapRefused::HasData(name) => write!(f, "{name} has data of a cluster, so this is no first deploy"),
            BootstrapRefused::Unreachable(members) => write!(
                f,
                "PartialKnowledge: not reachable: {}; a member that is not reachable may be primary or ahead",
                format_member_blockers(members)
            ),
            BootstrapRefused::MayBeAlive(members) => write!(
                f,
                "MayBeAlive: {}; a member that is running may be primary, and a second cluster is never bootstrapped \
                 beside it. Make its agent answer first; an operator who knows better says --accept-alive",
                format_member_blockers(members)
            ),
            BootstrapRefused::Running(members) => write!(f, "mariadbd runs on {}", format_names(members)),
            BootstrapRefused::Partitioned(members) => write!(
                f,
                "{} run without quorum, and not in one component; repair the network, Galera then merges them",
                format_names(members)
            ),
            BootstrapRefused::NotFenced(members) => write!(f, "not held: {}", format_names(members)),
            BootstrapRefused::NoSupervisor(members) => write!(
                f,
                "galera-start does not run on {}, so it can be neither held nor asked for its position; start it \
                 there: `monit start mariadb`",
                format_names(members)
            ),
            BootstrapRefused::PositionUnknown(members) => {
                write!(f, "unknown position: {}", format_member_blockers(members))
            }
            BootstrapRefused::MayHaveLostData(members) => write!(
                f,
                "{} is empty now, and may have been the most advanced member before; no saved view shows that it was \
                 not part of the last primary component. If its disk still exists, attach it",
                format_names(members)
            ),
            BootstrapRefused::IneligibleMemberAhead(members) => {
                write!(
                    f,
                    "the most advanced member cannot be bootstrapped automatically: {}",
                    format_member_blockers(members)
                )
            }
            BootstrapRefused::PositionRegressed { recorded, highest_found } => {
                let descriptions: Vec<String> = recorded.iter().map(|(name, at)| format!("{name} had {at}")).collect();
                write!(
                    f,
                    "PositionFellBack: {}, and no disk has more than {highest_found}: the disks, or \
                     innodb_flush_log_at_trx_commit, lost what was committed; or the last writes only drew from a \
                     sequence, which leaves no position on disk. An operator decides to go on without it",
                    descriptions.join(", ")
                )
            }
            BootstrapRefused::StateUuidMismatch(positions) => {
                let descriptions: Vec<String> =
                    positions.iter().map(|(name, position)| format!("{name} at {position}")).collect();
                write!(
                    f,
                    "DivergentHistories: {}; these are different databases, and an operator must choose",
                    descriptions.join(", ")
                )
            }
            BootstrapRefused::Diverged(divergence) => write!(f, "Diverged: {divergence}; an operator must choose"),
            BootstrapRefused::NoData => f.write_str("no member has data; there is nothing to recover"),
            BootstrapRefused::NoLastToLeave => f.write_str("no member was the last to leave"),
            BootstrapRefused::ViewIncomplete => f.write_str("not all members of the last primary view are there"),
            BootstrapRefused::NotCaughtUp(members) => write!(
                f,
                "PartialKnowledge: the state of {} is not known; it was not in the last primary view, and may have \
                 transactions that the members of that view had not applied yet",
                format_member_blockers(members)
            ),
            BootstrapRefused::ClusterNameMismatch(members) => write!(
                f,
                "MembershipConfigMismatch: {} is configured for a cluster of another name; wait for the deployment to \
                 finish; after one that failed, `bosh deploy` the manifest of before",
                format_names(members)
            ),
            BootstrapRefused::CannotForce(reason) => reason.fmt(f),
            BootstrapRefused::LossNotAccepted(members) => {
                let flags: Vec<String> = members.iter().map(|(name, _)| format!("--accept-missing {name}")).collect();
                write!(
                    f,
                    "this could lose transactions of {}. To accept that, add {}",
                    format_member_blockers(members),
                    flags.join(" ")
                )
            }
        }
    }
}

fn format_member_blockers(pairs: &[(String, MemberBlocker)]) -> String {
    pairs.iter().map(|(name, reason)| format!("{name} ({reason})")).collect::<Vec<_>>().join("; ")
}
