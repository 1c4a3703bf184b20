//! What it all means: one code for the cluster, one for each member, and what to do. The sentences and the page are
//! made of these values in `words`.
//!
//! A cluster has exactly one diagnosis: the first of [`cluster_rules::RULES`] that fits. What else there is
//! to say becomes a warning. Whether something *may* be done is asked of the rules that answer that
//! ([`super::bootstrap`], [`super::join`], [`super::restore`]), and not answered here.
//!
//! [`diagnose`] is one look. Where that is not enough, it says so, and [`confirmed`] puts two together.
//!
//! | question | answered in |
//! |---|---|
//! | which codes are there? | [`codes`] |
//! | what may be found, with its evidence? | [`cluster_finding`], [`member_finding`], [`warning`], [`grounds`] |
//! | what do several observations show together? | [`facts`] |
//! | how is a member? | [`member_rules`] |
//! | how is the cluster? | [`cluster_rules`]; where nobody is primary, [`no_primary`] |
//! | what should be known besides? | [`warnings`]; what hurts at the next failure, [`fitness`] |
//! | how bad is it, as an exit code? | [`class`] |
//! | what to run, and what never? | [`advice`] |
//! | since when, and is one look enough? | [`since`], [`second_look`] |
//! | what does maintenance change about it? Nothing but the advice | [`maintained`] |

pub mod advice;
mod class;
mod cluster_finding;
mod cluster_rules;
mod codes;
mod facts;
mod fitness;
mod grounds;
mod maintained;
mod member_finding;
mod member_rules;
mod no_primary;
mod second_look;
mod since;
mod warning;
mod warnings;

#[cfg(test)]
mod tests;

pub use self::advice::Advice;
pub use self::class::Class;
pub use self::cluster_finding::{ClusterFinding, Perhaps, Stalled, Stops};
pub use self::codes::{ClusterCode, Confidence, MemberCode, WarningCode};
use self::facts::Look;
pub use self::grounds::{Cut, Differing, Ground, MemberGround};
pub use self::member_finding::{DiskFault, EvictedMember, Looked, MemberFinding};
pub use self::second_look::{confirmed, with_pauses};
pub use self::warning::{Absence, Warning};
use super::member::Cluster;
use super::observation::MemberView;

/// The diagnosis of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnosis {
    /// What it is: the finding's code.
    pub code: ClusterCode,
    /// How bad that is, and who can end it.
    pub class: Class,
    /// The same, with its evidence.
    pub finding: ClusterFinding,
    /// For how many seconds at least it has been so, where anybody knows.
    pub since_seconds: Option<u64>,
    /// What to do, what happens by itself, and what never to do.
    pub advice: Advice,
    /// What it rests on.
    pub evidence: Vec<Ground>,
    /// How sure it is (S15, S23).
    pub confidence: Confidence,
    /// Whether one look is not enough for this.
    pub needs_second_look: bool,
    /// What should be known besides.
    pub warnings: Vec<Warning>,
    /// Each member, in the order of the configuration.
    pub members: Vec<MemberDiagnosis>,
}

/// The diagnosis of one member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDiagnosis {
    /// The member.
    pub name: String,
    /// What it is: the finding's code, but that of our network where it is well and not reached from here.
    pub code: MemberCode,
    /// The same, with its evidence.
    pub finding: MemberFinding,
    /// Who passed its word on, where it is not reached from here.
    pub told_to: Option<String>,
    /// For how many seconds at least it has been so, where anybody knows.
    pub since_seconds: Option<u64>,
    /// What it rests on.
    pub evidence: Vec<MemberGround>,
}

/// Whether nothing is wrong with the one of these that has this name.
pub fn is_well(members: &[MemberDiagnosis], name: &str) -> bool {
    members.iter().any(|m| m.name == name && m.code == MemberCode::MemberOk)
}

/// Concludes from what was seen of every expected member.
pub fn diagnose(cluster: &Cluster, views: &[MemberView]) -> Diagnosis {
    let mut look = Look::of(cluster, views);
    let members = |look: &Look| views.iter().map(|view| member_rules::diagnose(look, view)).collect();
    look.members = members(&look);
    let verdict = cluster_rules::first_match(&look);
    let code = verdict.finding.code();
    if code == ClusterCode::DivergentHistories {
        look.diverged = true;
        look.members = members(&look);
    }
    Diagnosis {
        code,
        class: class::of(code, &look),
        finding: verdict.finding,
        since_seconds: since::cluster(&look, code),
        advice: maintained::advice(&look, code, verdict.advice.unwrap_or_else(|| advice::of(code))),
        evidence: verdict.evidence,
        needs_second_look: since::needs_second_look(&look, code, &look.members),
        confidence: verdict.confidence.unwrap_or_else(|| look.confidence()),
        warnings: warnings::of(&look, code),
        members: look.members,
    }
}
