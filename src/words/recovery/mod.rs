//! What a recovery is at, and how it ended.

mod evidence;
mod members;
mod progress;

use std::fmt;

pub use self::evidence::Keeping;
pub use self::members::{Members, doing};
pub use self::progress::{BrokeOff, Held, Step};
use super::names;
use crate::cluster::bootstrap::{Force, NoProof, Proof, Way};
use crate::cluster::last_resort::LastResort;
use crate::cluster::leading::{LEASE, Leader};
use crate::cluster::maintenance::Mode;
use crate::cluster::observation::MemberView;
use crate::cluster::recovery::UnderWay;

/// The last sentence of a recovery.
pub enum Outcome<'a> {
    /// All of so many members are Synced.
    Healthy(u32),
    /// Members became primary before anything was done; which.
    Overtaken(&'a str),
    /// A dry run found something under way.
    WouldWait(&'a UnderWay),
    /// A dry run found a proof.
    WouldRecover(&'a Proof),
    /// A member leaves the recovery to this leader.
    LeftTo(&'a Leader),
    /// An operator's choice must wait for this leader.
    AnotherLeads(&'a Leader),
    /// Maintenance forbids it: why, where it is on, and the operator's choice.
    Maintenance(&'a dyn fmt::Display, &'a Mode, Option<&'a Force>),
    /// These are primary, and those are not Synced with them.
    PrimaryExists(&'a [String], &'a [&'a MemberView]),
    /// Nothing is proven: why, what may be decided, and whether the jobs of a VM are stopped.
    NoProof(&'a NoProof, Option<&'a LastResort>, bool),
    /// The proof did not hold once all members were held.
    ProofLost(&'a NoProof),
    /// A hook prevented it, and said this.
    Vetoed(&'a str),
    /// A hold ended while the hooks ran; why.
    HoldLost(&'a str),
    /// This member cannot be held; why.
    NotHeld(&'a str, &'a str),
    /// A step failed: why, and whether the errand is to be run again.
    Failed(&'a str, bool),
    /// Why the last of so many attempts broke off.
    GivenUp(&'a str, u32),
    /// For so many seconds this has not come further.
    StillUnderWay(u64, &'a UnderWay),
    /// This leader ended, and said that.
    Followed(&'a Leader, &'a str),
    /// It ended with this sentence, and those members are still held.
    Unreleased(&'a str, &'a [String]),
}

impl fmt::Display for Outcome<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Healthy(size) => write!(f, "No action: all {size} members are Synced in one primary component."),
            Self::Overtaken(why) => write!(f, "No action: {why}; the others join it."),
            Self::WouldWait(what) => write!(f, "Would wait, because something is under way: {what}."),
            Self::WouldRecover(proof) => {
                let how = match proof.way() {
                    Way::Promote => format!("promote {} in place", proof.member()),
                    Way::Bootstrap => format!("stop what runs, bootstrap {}", proof.member()),
                };
                write!(f, "Would hold all reachable members, {how}, and join the others. {proof}.")
            }
            Self::LeftTo(leader) => write!(f, "{} leads", leader.owner),
            Self::AnotherLeads(leader) => {
                write!(f, "Refused: {} leads a recovery (order {}). Nothing was changed.", leader.owner, leader.order)
            }
            Self::Maintenance(why, mode, force) => {
                let choice = force.map_or("--node INSTANCE".to_owned(), Force::to_string);
                let ends: Vec<String> = mode.on().iter().map(|scope| format!("`{}`", scope.ends_by())).collect();
                write!(
                    f,
                    "Refused: {why}, so nothing is bootstrapped. Nothing was changed. End it with {}, or go on all the \
                     same: `/var/vcap/jobs/bootstrap/bin/run {choice} --during-maintenance`.",
                    ends.join(" and ")
                )
            }
            Self::PrimaryExists(primary, out) => {
                let out: Vec<String> = out.iter().copied().map(doing).collect();
                write!(
                    f,
                    "Refused: a primary component exists ({}), so nothing is bootstrapped. Not Synced in it: {}. A \
                     member joins it automatically once its galera-start runs (monit start mariadb) and reaches the \
                     others; what it waits for is in its galera-start.log.",
                    names(primary),
                    out.join("; ")
                )
            }
            Self::NoProof(no, last, stopped) => {
                let last = last.map_or(String::new(), |last| format!(" {last}."));
                let start =
                    if *stopped { " Where only the jobs of a VM are stopped, start them: `bosh start`." } else { "" };
                write!(f, "Refused: {no}. Nothing was changed.{start}{last}")
            }
            Self::ProofLost(no) => write!(f, "Refused: {no}. All data is as it was."),
            Self::Vetoed(said) => write!(
                f,
                "Refused by a pre-bootstrap hook: {said}. Nothing was changed. Fix what the hook reports, or remove \
                 the hook."
            ),
            Self::HoldLost(why) => write!(f, "Refused: while the hooks ran, {why}. Nothing was changed."),
            Self::NotHeld(name, why) => write!(f, "Failed: {}. Nothing was changed.", BrokeOff::NotHeld(name, why)),
            Self::Failed(why, errand) => {
                let again = if *errand { " Fix that, and run the errand again: that is safe." } else { "" };
                write!(f, "Failed: {why}.{again}")
            }
            Self::GivenUp(why, attempts) => write!(
                f,
                "Failed: {why}. That was attempt {attempts} of {attempts}. mariadb.err.log and galera-start.log of the \
                 members tell why. Run the errand again: that is safe."
            ),
            Self::StillUnderWay(limit, what) => write!(
                f,
                "Failed: for {limit} s nothing has come further, and this is still under way: {what}. Nothing was \
                 changed."
            ),
            Self::Followed(leader, said) => write!(f, "{} ended: {said}", leader.owner),
            Self::Unreleased(said, held) => write!(
                f,
                "{said} Could not release {}; that hold ends automatically within {} s.",
                held.join(", "),
                LEASE.as_secs()
            ),
        }
    }
}
