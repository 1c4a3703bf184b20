//! The reasons for refusing a bootstrap, with their operator-facing messages.

use std::fmt;

use galera::position::Position;

use super::details::{ForcedBootstrapRefused, HistoryDivergence, MemberBlockerOrLoss};
use crate::format::format_names;

/// The reason why no bootstrap proof holds. The strings in the variants are member names.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum BootstrapRefused {
    PrimaryExists(Vec<String>),
    /// More than one primary component exists. Holds the members of each.
    SplitBrain(Vec<Vec<String>>),
    /// This member is not BOSH's bootstrap instance, which alone may create the cluster on a first deploy.
    NotBootstrapInstance,
    /// The named member has or had data, so this is not a first deploy.
    HasData(String),
    /// The listed members cannot be polled, and may be primary or ahead.
    Unreachable(Vec<(String, MemberBlockerOrLoss)>),
    /// The listed members are of unknown state but show signs of life, and may be primary.
    MayBeAlive(Vec<(String, MemberBlockerOrLoss)>),
    Running(Vec<String>),
    /// The listed members are not fenced and could start `mariadbd` at any moment.
    NotFenced(Vec<String>),
    /// The supervisor is not running on these members, so they can neither be fenced nor recover their position.
    NoSupervisor(Vec<String>),
    PositionUnknown(Vec<(String, MemberBlockerOrLoss)>),
    /// The listed members are empty now, but may have been ahead of all others.
    MayHaveLostData(Vec<String>),
    /// No member at the highest seqno may be bootstrapped automatically, for example because its position is only an
    /// upper bound.
    IneligibleMemberAhead(Vec<(String, MemberBlockerOrLoss)>),
    /// The cluster once reached a higher position than any member now has on disk.
    PositionRegressed {
        /// The members that recorded a higher position, with that position.
        recorded: Vec<(String, Position)>,
        highest_found: Position,
    },
    StateUuidMismatch(Vec<(String, Position)>),
    /// The members share a state UUID but have committed different transactions.
    Diverged(Box<HistoryDivergence>),
    NoData,
    /// No reachable member was the last to leave the primary component.
    NoLastToLeave,
    /// Some members of the last primary view are unreachable or have been in another view since.
    ViewIncomplete,
    /// No member of the last primary view is known to have applied all earlier commits, so the listed members outside
    /// the view may be ahead.
    NotCaughtUp(Vec<(String, MemberBlockerOrLoss)>),
    /// The listed members have a different cluster name, because of a deploy in progress or stale configuration.
    ClusterNameMismatch(Vec<String>),
    CannotForce(Box<ForcedBootstrapRefused>),
    /// A forced bootstrap could lose commits on these members, and the operator has not accepted that.
    LossNotAccepted(Vec<(String, MemberBlockerOrLoss)>),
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
            BootstrapRefused::NotBootstrapInstance => f.write_str("this member is not BOSH's bootstrap instance"),
            BootstrapRefused::HasData(name) => write!(f, "{name} has cluster data, so this is not a first deploy"),
            BootstrapRefused::Unreachable(members) => write!(
                f,
                "MembersUnreachable: {}; a member that is not reachable may be primary or ahead",
                format_member_blockers(members)
            ),
            BootstrapRefused::MayBeAlive(members) => write!(
                f,
                "{}; a running member may be primary, so a bootstrap could cause a split brain. Restore \
                 access to its agent first. Add --accept-alive only if you accept that risk",
                format_member_blockers(members)
            ),
            BootstrapRefused::Running(members) => write!(f, "mariadbd is running on {}", format_names(members)),
            BootstrapRefused::NotFenced(members) => write!(f, "not fenced: {}", format_names(members)),
            BootstrapRefused::NoSupervisor(members) => write!(
                f,
                "galera-start is not running on {}, so the member cannot be fenced or report its position; start it \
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
                    "BootstrapUnsafe: {}, but no disk has more than {highest_found}. Commits were lost, so check \
                     the disks and innodb_flush_log_at_trx_commit. An operator must decide whether to force a \
                     bootstrap without those commits",
                    descriptions.join(", ")
                )
            }
            BootstrapRefused::StateUuidMismatch(positions) => {
                let descriptions: Vec<String> =
                    positions.iter().map(|(name, position)| format!("{name} at {position}")).collect();
                write!(
                    f,
                    "BootstrapUnsafe: {}; these are different databases, and an operator must choose one",
                    descriptions.join(", ")
                )
            }
            BootstrapRefused::Diverged(divergence) => {
                write!(f, "Diverged: {divergence}; an operator must choose whose data to keep")
            }
            BootstrapRefused::NoData => f.write_str("no member has data; there is nothing to recover"),
            BootstrapRefused::NoLastToLeave => {
                f.write_str("no reachable member was the last to leave the primary component")
            }
            BootstrapRefused::ViewIncomplete => f.write_str("not all members of the last primary view are reachable"),
            BootstrapRefused::NotCaughtUp(members) => write!(
                f,
                "MembersUnreachable: the state of {} is not known; it was not in the last primary view, and may have \
                 transactions that the members of that view had not applied yet",
                format_member_blockers(members)
            ),
            BootstrapRefused::ClusterNameMismatch(members) => write!(
                f,
                "DeployIncomplete: {} has a different cluster name; wait for the deploy to finish, or, if it \
                 failed, run `bosh deploy` with the previous manifest",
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

fn format_member_blockers(pairs: &[(String, MemberBlockerOrLoss)]) -> String {
    pairs.iter().map(|(name, reason)| format!("{name} ({reason})")).collect::<Vec<_>>().join("; ")
}
