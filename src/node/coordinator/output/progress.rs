//! What a recovery says while it runs.

use std::fmt;
use std::path::Path;

use protocol::coordinator::CoordinatorIdentity;
use protocol::rules::bootstrap::BootstrapMethod;

/// A line of progress.
pub enum BootstrapProgressMessage<'a> {
    /// The first look of an attempt.
    Polling,
    /// The holds are taken.
    Fencing,
    /// What each of the awaited members is at.
    WaitingForMembers(&'a [String]),
    /// The members are told to stop.
    Stopping,
    /// A member begins in this way, by that proof.
    Bootstrapping(BootstrapMethod, &'a dyn fmt::Display),
    /// The others are told to join.
    Joining,
    /// A write is tried.
    Verifying,
    /// Members did not begin together; why.
    JointBootstrapFailed(&'a str),
    /// The last step.
    Done,
    /// It waits for the result of this leader.
    FollowingCoordinator(&'a CoordinatorIdentity),
    /// This must pass first.
    Waiting(&'a dyn fmt::Display),
    /// The operator's choice is not seen.
    ChosenMemberUnreachable,
    /// A primary component has been since the operator chose.
    ForceExpired,
    /// These still give a state transfer.
    WaitingForDonors(&'a [String]),
    /// These come without help.
    WaitingForJoiners(&'a [String]),
    /// An attempt broke off; why.
    Retrying(&'a str),
    /// The last attempt broke off; why.
    FinalPoll(&'a str),
    /// This log cannot be opened.
    LogNotWritable(&'a Path),
}

impl fmt::Display for BootstrapProgressMessage<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Polling => write!(f, "looking at all members"),
            Self::Fencing => write!(f, "holding all reachable members"),
            Self::WaitingForMembers(activities) => write!(f, "waiting for {}", activities.join("; ")),
            Self::Stopping => write!(f, "stopping what runs, finding positions"),
            Self::Bootstrapping(method, proof) => {
                write!(
                    f,
                    "{}: {proof}",
                    if *method == BootstrapMethod::Promote { "promoting in place" } else { "bootstrapping" }
                )
            }
            Self::Joining => write!(f, "joining the others"),
            Self::Verifying => write!(f, "verifying"),
            Self::JointBootstrapFailed(reason) => write!(f, "{reason}; they are stopped, and one begins alone"),
            Self::Done => write!(f, "done"),
            Self::FollowingCoordinator(coordinator) => {
                write!(f, "{} (order {}) leads; following it", coordinator.owner, coordinator.operation_id)
            }
            Self::Waiting(awaited) => write!(f, "waiting: {awaited}"),
            Self::ChosenMemberUnreachable => {
                write!(f, "waiting: the agent of the member that was chosen does not answer yet")
            }
            Self::ForceExpired => f.write_str(
                "The cluster may have served since your choice, so members may have new commits.\n\
                 This run leaves no member out any more.",
            ),
            Self::WaitingForDonors(members) => {
                write!(f, "waiting: in the primary component as a donor: {}", members.join(", "))
            }
            Self::WaitingForJoiners(members) => {
                write!(f, "a primary component exists; {} join it automatically", members.join(", "))
            }
            Self::Retrying(reason) => write!(f, "{reason}; starting over"),
            Self::FinalPoll(reason) => write!(f, "{reason}; looking once more"),
            Self::LogNotWritable(path) => {
                write!(f, "galera-bootstrap: {} cannot be written; going on without it", path.display())
            }
        }
    }
}

/// Why an attempt did not come to its end.
pub enum AttemptAbortReason<'a> {
    /// This leader holds nobody any more.
    CoordinatorGone(&'a str),
    /// These are primary now.
    PrimaryFormedMeanwhile(&'a [String]),
    /// This member refused the hold; why.
    FenceFailed(&'a str, &'a str),
    /// The hold on this member is lost; why.
    FenceRenewalFailed(&'a str, &'a dyn fmt::Display),
}

impl fmt::Display for AttemptAbortReason<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::CoordinatorGone(owner) => write!(f, "{owner} is gone and left no result"),
            Self::PrimaryFormedMeanwhile(members) => write!(f, "{} became primary meanwhile", members.join(", ")),
            Self::FenceFailed(name, reason) => write!(f, "{name} cannot be held: {reason}"),
            Self::FenceRenewalFailed(name, reason) => write!(f, "the hold on {name} could not be renewed: {reason:#}"),
        }
    }
}

/// By whom and for what members are held.
pub enum FenceLabel<'a> {
    /// The errand leads, on this instance.
    ErrandOwner(&'a str),
    /// This member leads.
    MemberOwner(&'a str),
    /// The reason of the hold.
    BootstrapReason,
}

impl fmt::Display for FenceLabel<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ErrandOwner(instance) => write!(f, "bootstrap errand on {instance}"),
            Self::MemberOwner(name) => write!(f, "automatic recovery by {name}"),
            Self::BootstrapReason => write!(f, "recovery of the cluster"),
        }
    }
}
