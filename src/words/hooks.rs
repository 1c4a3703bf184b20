//! Why a hook of BOSH holds a deployment up, or lets it continue.

use std::fmt;
use std::time::Duration;

use crate::cluster::diagnosis::ClusterCode;
use crate::cluster::leave::NotNow;

/// What BOSH shows of a hook's end.
pub enum Ended<'a> {
    /// This member waits for those, which BOSH has not started, and says that.
    NotServingYet(&'a str, &'a [String], &'a dyn fmt::Display),
    /// This member cannot come up; why.
    CannotStart(&'a str, &'a dyn fmt::Display),
    /// After so long this member still waits for that.
    TooSlow(&'a str, Duration, &'a dyn fmt::Display),
    /// The cluster has stood still for so long, with this diagnosis.
    NotWhole(Duration, ClusterCode),
    /// There is no primary component, or several.
    NotOnePrimary,
    /// The primary component has no common history.
    NoHistory,
    /// These processes of that member have not ended.
    StillRuns(&'a str, &'a str),
}

impl fmt::Display for Ended<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotServingYet(name, away, waits) => write!(
                f,
                "{name} is NOT SERVING YET: it waits for members that BOSH has not started ({}). The deployment \
                     goes on, so that BOSH starts them; post-deploy checks the cluster. This member says: {waits}",
                away.join(", ")
            ),
            Self::CannotStart(name, why) => write!(f, "{name} does not come up: {why}"),
            Self::TooSlow(name, time, what) => write!(f, "{name} did not serve within {} s: {what}", time.as_secs()),
            Self::NotWhole(time, code) => {
                write!(f, "the cluster is not whole, and no member has come further for {} s: {code}", time.as_secs())
            }
            Self::NotOnePrimary => {
                write!(f, "there is not exactly one primary component; what to do: bosh run-errand diagnose")
            }
            Self::NoHistory => {
                write!(f, "the members do not agree on one history; what to do: bosh run-errand diagnose")
            }
            Self::StillRuns(alive, name) => write!(
                f,
                "{alive} of {name} still runs; its disk must not be taken away: see galera-start.log, and stop it"
            ),
        }
    }
}

/// The sentence of a refusal, with the ways out.
pub fn refusal(instance: &str, no: &NotNow) -> String {
    if let NotNow::OnlyCopy { .. } = no {
        return format!(
            "{instance} does not leave: {no}. BOSH would take its disk away. Have other members first, and wait until \
             they are \
             Synced: a deployment that replaces all of them adds the new ones in one deploy, and removes the old ones \
             in the next"
        );
    }
    format!(
        "{instance} does not leave: {no}. Fix that first (bosh run-errand diagnose). To stop it all the same: \
         --skip-drain, \
         which still stops mariadbd gracefully"
    )
}

/// What a hook waits for, and what it has seen.
pub enum Told<'a> {
    /// The member must stay for now.
    MayNotLeave(&'a NotNow),
    /// The member is free to go; why.
    MayLeave(&'a dyn fmt::Display),
    /// The member is on its way up.
    Waits(&'a dyn fmt::Display),
    /// This member came up in that time.
    Serves(&'a str, Duration),
    /// Whether this member serves, and how the others are.
    NotAllServe(bool, &'a dyn fmt::Display),
    /// This member is well, and so are the others.
    AllServe(&'a str, &'a dyn fmt::Display),
    /// This member wrote, and those have read it.
    WriteSeen(&'a str, &'a [String]),
    /// These processes still run.
    WaitsForEnd(&'a str),
}

impl fmt::Display for Told<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MayNotLeave(no) => write!(f, "waiting, because {no}"),
            Self::MayLeave(free) => write!(f, "may leave: {free}"),
            Self::Waits(what) => write!(f, "waiting: {what}"),
            Self::Serves(name, time) => write!(f, "{name} serves, after {:.1} s", time.as_secs_f64()),
            Self::NotAllServe(serves, others) => {
                write!(f, "waiting: {}{others}", if *serves { "" } else { "this member does not serve; " })
            }
            Self::AllServe(name, others) => write!(f, "{name} serves; {others}"),
            Self::WriteSeen(name, readers) => write!(f, "a write on {name} was seen on {}", readers.join(", ")),
            Self::WaitsForEnd(alive) => write!(f, "waiting for {alive} to end"),
        }
    }
}
