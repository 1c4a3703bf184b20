//! What comes of one failure: while it lasts, and once it is repaired.

use super::failure::{Failure, Kind};
use super::supposed;
use super::today::Today;
use crate::cluster::bootstrap::NoProof;
use crate::cluster::join::MayJoin;
use crate::cluster::observation::{MemberView, Observation};
use crate::cluster::start::{AutoRecovery, Because, ByItself, Start, Wait, decide, without_primary};

/// A failure, and what comes of it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Case {
    /// The failure.
    pub failure: Failure,
    /// While it lasts, and so for ever where it is not repaired.
    pub meanwhile: Course,
    /// Once the VMs run again, and reach each other.
    pub repaired: Course,
    /// Whether it goes on in the zone that is cut off, which clients elsewhere do not reach.
    pub behind_the_cut: bool,
    /// How members come back into a cluster that went on without them.
    pub back: Vec<(String, Back)>,
    /// Which acknowledged commits may be gone after the repair.
    pub loss: Option<Loss>,
}

/// What the cluster does.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Course {
    /// It keeps its quorum.
    GoesOn,
    /// It has stopped, and returns automatically.
    Returns(Way),
    /// It has stopped, and stays so.
    Waits(Obstacle),
    /// It takes the failure for its first deployment.
    BeginsEmpty,
}

/// How it returns.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// All have lived, and Galera merges them.
    Merge,
    /// The members restore their saved view.
    Restore,
    /// One bootstraps, or is promoted, on a proof.
    Proof,
}

/// Why nothing happens automatically.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// No member runs.
    NobodyRuns,
    /// `galera-start` does not run.
    NoSupervisor,
    /// Maintenance is on.
    Maintenance,
    /// There is a proof, and the errand is to act on it.
    Errand,
    /// There is none.
    NoProof(NoProof),
    /// A member decides this.
    Other(Box<Start>),
}

/// How a member comes back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Back {
    /// By IST, as long as the others' gcache has what it missed.
    Ist,
    /// By SST.
    Sst,
    /// Not automatically.
    Waits(Obstacle),
}

/// Acknowledged commits that may be gone.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// Those of about the last second: they were not synced.
    NotSynced,
    /// The last ones of the member whose disk is lost: the others had them in memory only.
    NotApplied,
    /// All that only the lost disk had: no other member serves today.
    OnlyCopy,
}

/// How bad a failure is for clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// They are served on.
    GoesOn = 0,
    /// They are served again without a person, after the repair at the latest.
    Returns = 1,
    /// The repair is not enough.
    NeedsPerson = 2,
}

impl Case {
    /// How bad it is.
    pub fn severity(&self) -> Severity {
        match self.repaired {
            Course::GoesOn => Severity::GoesOn,
            Course::Returns(_) => Severity::Returns,
            Course::Waits(_) | Course::BeginsEmpty => Severity::NeedsPerson,
        }
    }

    /// What a person must see to after the repair.
    pub fn obstacle(&self) -> Option<&Obstacle> {
        let of_member =
            self.back.iter().find_map(|(_, back)| if let Back::Waits(why) = back { Some(why) } else { None });
        if let Course::Waits(why) = &self.repaired { Some(why) } else { of_member }
    }
}

impl Way {
    /// About how long that takes, by `docs/measured.md`: without the boot of a VM, and InnoDB's own recovery.
    pub fn seconds(self) -> u64 {
        match self {
            Way::Restore => 5,
            Way::Merge | Way::Proof => 10,
        }
    }
}

pub(super) fn of(today: &Today, failure: Failure) -> Case {
    let loss = loss(today, &failure);
    let after = supposed::views(today, &failure, &today.all());
    if let Some(side) = failure.sides.iter().find(|side| today.go_on(side)) {
        let away = |o: &&Observation| today.voters.contains(&o.member.name) && !side.contains(&o.member.name);
        let away = after.iter().filter_map(MemberView::seen).filter(away);
        let back = away.map(|o| (o.member.name.clone(), back(today, o, &after))).collect();
        let behind_the_cut = failure.kind == Kind::ZoneCut && failure.sides.first() == Some(side);
        return Case { failure, meanwhile: Course::GoesOn, repaired: Course::GoesOn, behind_the_cut, back, loss };
    }
    let meanwhile = first(failure.sides.iter().map(|side| course(today, &supposed::views(today, &failure, side))));
    let repaired = match &meanwhile {
        Course::Returns(_) => meanwhile.clone(),
        _ if failure.off.is_empty() => Course::Returns(Way::Merge),
        // "Automatic" must hold also where a survivor is behind.
        _ => match course(today, &supposed::with_last_commit(&failure, today, &after)) {
            waits @ Course::Waits(_) => waits,
            _ => course(today, &after),
        },
    };
    Case { failure, meanwhile, repaired, behind_the_cut: false, back: Vec::new(), loss }
}

/// What the supervisor of this member decides; none where it does not run.
fn decision(today: &Today, own: &Observation, views: &[MemberView]) -> Option<Start> {
    own.supervisor.present()?;
    let me = today.cluster.member(&own.member.name)?;
    let others: Vec<MemberView> = views.iter().filter(|v| v.member.name != me.name).cloned().collect();
    // Nothing is promised of an agent that does not say.
    let auto = own.member.auto_recovery.unwrap_or(AutoRecovery::Errand);
    Some(match own.process.as_ref().map(|_| without_primary(today.cluster, auto, me, own, &others)) {
        Some(ByItself::Begin(proof)) => Start::Recover(proof),
        Some(ByItself::Wait(wait)) => Start::Wait(wait),
        Some(ByItself::End(_)) | None => decide(today.cluster, auto, me, own, &others),
    })
}

fn course(today: &Today, views: &[MemberView]) -> Course {
    first(views.iter().filter_map(MemberView::seen).map(|own| match decision(today, own, views) {
        Some(Start::Restore { .. }) => Course::Returns(Way::Restore),
        Some(Start::Recover(_)) => Course::Returns(Way::Proof),
        Some(Start::FirstDeploy(_)) => Course::BeginsEmpty,
        other => Course::Waits(obstacle(other)),
    }))
}

/// One that acts is enough. Of those that wait, one that waits for another member tells least.
fn first(courses: impl Iterator<Item = Course>) -> Course {
    let place = |course: &Course| match course {
        Course::Waits(Obstacle::NobodyRuns) => 3,
        Course::Waits(Obstacle::Other(_)) => 2,
        Course::Waits(_) => 1,
        _ => 0,
    };
    courses.min_by_key(place).unwrap_or(Course::Waits(Obstacle::NobodyRuns))
}

fn back(today: &Today, own: &Observation, views: &[MemberView]) -> Back {
    // Galera takes in whoever lives, and asks nobody.
    if own.process.is_some() {
        return Back::Ist;
    }
    match decision(today, own, views) {
        Some(Start::Join { because: MayJoin::Behind { .. }, .. }) => Back::Ist,
        Some(Start::Join { .. }) => Back::Sst,
        other => Back::Waits(obstacle(other)),
    }
}

fn obstacle(decision: Option<Start>) -> Obstacle {
    let Some(decision) = decision else { return Obstacle::NoSupervisor };
    let Start::Wait(wait) = &decision else { return Obstacle::Other(Box::new(decision)) };
    match (wait.no_proof(), wait) {
        (Some(NoProof::NoSupervisor(_)), _) => Obstacle::NoSupervisor,
        (Some(no), _) => Obstacle::NoProof(no.clone()),
        (None, Wait::Maintenance { .. }) => Obstacle::Maintenance,
        (None, Wait::NoPrimary(waits)) if matches!(waits.because, Because::PersonDecides(..)) => Obstacle::Errand,
        (None, _) => Obstacle::Other(Box::new(decision)),
    }
}

/// A commit is acknowledged once all members have received it, and its own member has committed it. So members that
/// keep the quorum have all. One that loses it may drop what it has received and not delivered yet. Then only the disk
/// of the commit's own member is sure to have it, and that may be any member.
fn loss(today: &Today, failure: &Failure) -> Option<Loss> {
    let mut off = today.serving().filter(|o| failure.off.contains(&o.member.name));
    if failure.sides.iter().any(|side| today.go_on(side)) {
        None
    } else if today.serving().all(|o| failure.emptied.contains(&o.member.name)) {
        Some(Loss::OnlyCopy)
    } else if off.any(|o| o.reserves.syncs_commits != Some(true)) {
        Some(Loss::NotSynced)
    } else {
        (!failure.emptied.is_empty()).then_some(Loss::NotApplied)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::situation::{cluster, down, member, seen};
    use crate::rows::every;

    #[test]
    fn the_member_that_tells_most_speaks_for_the_cluster() {
        use Course::{Returns, Waits};
        let ahead = [down(1, 9), down(2, 9)].map(seen);
        let behind = decide(&cluster(3), AutoRecovery::Provable, &member(0), &down(0, 8), &ahead);
        let for_another = || Waits(obstacle(Some(behind.clone())));
        let rows = [
            (Waits(Obstacle::Errand), Returns(Way::Proof), "one that acts is enough"),
            (for_another(), Waits(Obstacle::Maintenance), "what keeps the one that is waited for"),
            (Waits(Obstacle::NobodyRuns), for_another(), "a member runs on the other side"),
        ];
        every(rows, |(less, more, why)| assert_eq!(first([less, more.clone()].into_iter()), more, "{why}"));
    }
}
