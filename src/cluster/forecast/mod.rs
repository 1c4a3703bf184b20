//! What would happen if? Each failure is applied to today's observations, and the members' own rules
//! ([`super::start`]) are asked what they would do. Only what Galera does is told here: who keeps the quorum, and that
//! members that live merge again. `ci/forecast` holds all of it against real clusters.
//!
//! | question | answered in |
//! |---|---|
//! | who votes today? | [`today`] |
//! | what may fail? | [`failure`] |
//! | what would the agents report then? | [`supposed`] |
//! | what comes of that? | [`outcome`] |
//! | for how long does an IST do, and how long takes an SST? | [`transfers`] |
//! | in which order would BOSH restart them? | [`restart`] |
//! | what would make it better? | [`better`] |

mod better;
mod failure;
mod outcome;
mod restart;
mod supposed;
#[cfg(test)]
mod tests;
mod today;
mod transfers;

pub use self::better::Better;
pub use self::failure::{Failure, Kind};
pub use self::outcome::{Back, Case, Course, Loss, Obstacle, Severity, Way};
pub use self::restart::Restart;
pub use self::today::NoForecast;
use self::today::Today;
pub use self::transfers::{SST_PACE, Transfers};
use super::member::Cluster;
use super::observation::MemberView;

/// What would happen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forecast {
    /// Members and arbitrators that vote today.
    pub voters: Vec<String>,
    /// Those that do not. They are taken to stay as they are.
    pub out: Vec<String>,
    /// Each failure, those of one kind one after the other.
    pub cases: Vec<Case>,
    /// How members get what they missed.
    pub transfers: Transfers,
    /// What BOSH would do.
    pub restart: Option<Restart>,
    /// What would make it better, the most effective first.
    pub better: Vec<Better>,
}

impl Forecast {
    /// The cases of each kind.
    pub fn kinds(&self) -> impl Iterator<Item = (Kind, &[Case])> {
        let kinds = self.cases.chunk_by(|a, b| a.failure.kind == b.failure.kind);
        kinds.filter_map(|cases| Some((cases.first()?.failure.kind, cases)))
    }
}

/// Concludes from what was seen of every expected member.
pub fn forecast(cluster: &Cluster, views: &[MemberView]) -> Result<Forecast, NoForecast> {
    let today = Today::of(cluster, views)?;
    let cases: Vec<Case> = failure::all(&today).into_iter().map(|failure| outcome::of(&today, failure)).collect();
    let transfers = Transfers::of(&today);
    let better = better::of(&today, &cases, &transfers);
    Ok(Forecast { out: today.out(), restart: Restart::of(&today), voters: today.voters, cases, transfers, better })
}
