//! Why a hook of BOSH holds a deployment up, or lets it continue.

use std::fmt;
use std::time::Duration;

use protocol::rules::leave::LeaveRefused;

/// What BOSH shows of a hook's end.
pub enum HookExitMessage<'a> {
    /// This member waits for those, which BOSH has not started, and says that.
    NotServingYet(&'a str, &'a [String], &'a dyn fmt::Display),
    /// This member cannot come up; why.
    CannotStart(&'a str, &'a dyn fmt::Display),
    /// After so long this member still waits for that.
    StartTimedOut(&'a str, Duration, &'a dyn fmt::Display),
    /// The cluster has stood still for so long, with this diagnosis.
    ClusterIncomplete(Duration, &'a dyn fmt::Display),
    /// There is no primary component, or several.
    NoSinglePrimary,
    /// The primary component has no common history.
    StateUuidMismatch,
    /// These processes of that member have not ended.
    StillRunning(&'a str, &'a str),
}

impl fmt::Display for HookExitMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotServingYet(name, not_started, status) => write!(
                f,
                "{name} is NOT SERVING YET: it waits for members that BOSH has not started ({}). The deployment \
                     goes on, so that BOSH starts them; post-deploy checks the cluster. This member says: {status}",
                not_started.join(", ")
            ),
            Self::CannotStart(name, reason) => write!(f, "{name} does not come up: {reason}"),
            Self::StartTimedOut(name, elapsed, status) => {
                write!(f, "{name} did not serve within {} s: {status}", elapsed.as_secs())
            }
            Self::ClusterIncomplete(elapsed, code) => {
                write!(
                    f,
                    "the cluster is not whole, and no member has come further for {} s: {code}",
                    elapsed.as_secs()
                )
            }
            Self::NoSinglePrimary => {
                write!(f, "there is not exactly one primary component; what to do: bosh run-errand diagnose")
            }
            Self::StateUuidMismatch => {
                write!(f, "the members do not agree on one history; what to do: bosh run-errand diagnose")
            }
            Self::StillRunning(processes, name) => write!(
                f,
                "{processes} of {name} still runs; its disk must not be taken away: see galera-start.log, and stop it"
            ),
        }
    }
}

/// The sentence of a refusal, with the ways out.
pub fn leave_refusal_message(instance: &str, refusal: &LeaveRefused) -> String {
    if let LeaveRefused::OnlyCopy { .. } = refusal {
        return format!(
            "{instance} does not leave: {refusal}. BOSH would take its disk away. Have other members first, and wait until \
             they are \
             Synced: a deployment that replaces all of them adds the new ones in one deploy, and removes the old ones \
             in the next"
        );
    }
    format!(
        "{instance} does not leave: {refusal}. Fix that first (bosh run-errand diagnose). To stop it all the same: \
         --skip-drain, \
         which still stops mariadbd gracefully"
    )
}

/// What a hook waits for, and what it has seen.
pub enum HookProgressMessage<'a> {
    /// The member must stay for now.
    LeaveRefused(&'a LeaveRefused),
    /// The member is free to go; why.
    LeaveAllowed(&'a dyn fmt::Display),
    /// The member is on its way up.
    Waiting(&'a dyn fmt::Display),
    /// This member came up in that time.
    Serving(&'a str, Duration),
    /// Whether this member serves, and how the others are.
    NotAllServing(bool, &'a dyn fmt::Display),
    /// This member is well, and so are the others.
    AllServing(&'a str, &'a dyn fmt::Display),
    /// This member wrote, and those have read it.
    WriteReplicated(&'a str, &'a [String]),
    /// These processes still run.
    WaitingForExit(&'a str),
}

impl fmt::Display for HookProgressMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::LeaveRefused(refusal) => write!(f, "waiting, because {refusal}"),
            Self::LeaveAllowed(reason) => write!(f, "may leave: {reason}"),
            Self::Waiting(status) => write!(f, "waiting: {status}"),
            Self::Serving(name, elapsed) => write!(f, "{name} serves, after {:.1} s", elapsed.as_secs_f64()),
            Self::NotAllServing(serves, others) => {
                write!(f, "waiting: {}{others}", if *serves { "" } else { "this member does not serve; " })
            }
            Self::AllServing(name, others) => write!(f, "{name} serves; {others}"),
            Self::WriteReplicated(name, readers) => write!(f, "a write on {name} was seen on {}", readers.join(", ")),
            Self::WaitingForExit(processes) => write!(f, "waiting for {processes} to end"),
        }
    }
}
