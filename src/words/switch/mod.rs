//! What `galera-ctl maintenance` says.

pub mod lists;

use std::fmt;

use crate::cluster::maintenance::{LOOKS_AFTER, Notice, Scope, Undone};

/// What a switch found, or did.
pub enum Told<'a> {
    /// This would be left half done.
    UnderWay(&'a [Undone]),
    /// This was left half done.
    LeftUndone(&'a [Undone]),
    /// It is not on for this scope: its last notice, and another that is on.
    NothingToEnd(&'a Scope, Option<&'a Notice>, Option<&'a Notice>),
    /// It has ended.
    Resumes,
    /// This member needs no permit, because it runs.
    Runs(&'a str),
    /// This member needs no permit, because maintenance is off.
    NotKept(&'a str),
    /// A member may start, and said this.
    Permitted(&'a str),
    /// These are not seen, and are tried for so many seconds.
    Unreached(&'a str, u64),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::UnderWay(all) => write!(f, "Under way at this moment:\n{}", lists::listed(all)),
            Self::LeftUndone(all) => write!(
                f,
                "Left undone, and now yours; status shows it until the member is well:\n{}",
                lists::listed(all)
            ),
            Self::NothingToEnd(scope, known, other) => {
                let word = known.map_or(format!("maintenance of {scope} was never on"), Notice::to_string);
                let other = other.map_or(String::new(), |n| format!(" {n}: `{}` ends that.", n.scope.ends_by()));
                write!(f, "{word}: nothing to end.{other}")
            }
            Self::Resumes => write!(f, "Automatic recovery resumes after {LOOKS_AFTER} more checks on each member."),
            Self::Runs(name) => write!(f, "{name} runs; there is nothing to permit."),
            Self::NotKept(name) => write!(
                f,
                "Maintenance is not on: it does not keep {name} from starting. What does is in its galera-start.log."
            ),
            Self::Permitted(said) => {
                write!(f, "{said}. What it does is in its galera-start.log; `galera-ctl status` tells too.")
            }
            Self::Unreached(members, limit) => {
                write!(f, "not reachable: {members}; told again and again, for up to {limit} s ...")
            }
        }
    }
}

/// Why nothing is switched.
pub enum Refusal<'a> {
    /// Something is under way.
    HalfDone,
    /// It is too soon to end it; why.
    NotReady(&'a dyn fmt::Display),
    /// Why each member is not reachable.
    Blind(&'a [String]),
    /// Another owner has switched it on.
    AnotherOwner(&'a Notice),
    /// The notices of this member cannot be read; why.
    Unreadable(&'a str, &'a str),
}

impl fmt::Display for Refusal<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::HalfDone => {
                write!(f, "maintenance would leave that half done. Wait for its end, or leave it to yourself: --force")
            }
            Self::NotReady(why) => write!(
                f,
                "not all is well, or something would be started or recovered automatically ({why}). To end it all the \
                 same: --force"
            ),
            Self::Blind(unseen) => write!(f, "no agent is reachable ({})", unseen.join("; ")),
            Self::AnotherOwner(other) => write!(f, "{other}. To put yours in its place: --replace"),
            Self::Unreadable(name, why) => write!(
                f,
                "what {name} knows of maintenance cannot be read ({why}), which counts as on. To set that aside: \
                 --replace"
            ),
        }
    }
}
