//! What is half done: shown before maintenance is switched on (H4), and left to a person where it is forced on
//! in the middle (H5).

use super::{Mode, Scope, Undone};
use crate::cluster::hold::Hold;
use crate::cluster::observation::{Child, MemberView, Observation, Phase, StartMode};
use crate::galera::wsrep::LocalState;

/// What a member is in the middle of. It travels as the sentence that it is in `words`.
#[derive(Debug, Clone, Copy)]
pub enum Halfway<'a> {
    /// It is held.
    Held(&'a Hold),
    /// `mariadbd` is being stopped.
    Stopping,
    /// It joins, and has not caught up.
    Joining,
    /// It gives its state.
    Giving,
    /// Its join began, and has not ended in Synced.
    JoinBegan,
    /// The very first bootstrap began here, and has not ended in Synced.
    FirstBootstrapBegan,
    /// It receives its state by a script.
    Receiving,
    /// It is being bootstrapped.
    Bootstrapping,
    /// It restores its saved view.
    Restoring,
    /// It was started to join.
    JoinStarted,
    /// `mariadbd` runs, and has not opened SQL.
    Starting,
    /// It has not been well since it was at this, when maintenance began.
    NotWellSince(&'a str),
}

/// What members that the scope covers are in the middle of.
pub fn under_way(views: &[MemberView], scope: &Scope) -> Vec<Undone> {
    let covered = |o: &&Observation| match scope {
        Scope::Cluster => true,
        Scope::Member(name) => o.member.name == *name,
    };
    let seen = views.iter().filter_map(MemberView::seen).filter(covered);
    seen.filter_map(|o| Some(Undone { member: o.member.name.clone(), what: at(o)?.to_string() })).collect()
}

/// What is left undone: what members in maintenance are in the middle of, and what was noted when it was forced
/// on of members that are not well again.
pub fn left_undone(views: &[MemberView], is_well: impl Fn(&str) -> bool) -> Vec<Undone> {
    let mode = Mode::of(views.iter().filter_map(MemberView::seen));
    let mut left: Vec<Undone> =
        under_way(views, &Scope::Cluster).into_iter().filter(|u| mode.reason_for(&u.member).is_some()).collect();
    for noted in mode.notices().all().flat_map(|n| &n.undone) {
        if !is_well(&noted.member) && !left.iter().any(|u| u.member == noted.member) {
            left.push(Undone { what: Halfway::NotWellSince(&noted.what).to_string(), ..noted.clone() });
        }
    }
    left
}

/// What this member is in the middle of, if anything.
fn at(of: &Observation) -> Option<Halfway<'_>> {
    let supervisor = of.supervisor.present();
    if let Some(hold) = supervisor.and_then(|s| s.hold.as_ref()) {
        return Some(Halfway::Held(hold));
    }
    match supervisor.map(|s| (s.phase, s.child.as_ref())) {
        Some((Phase::Stopping, _)) => return Some(Halfway::Stopping),
        Some((Phase::Starting, child)) if of.wsrep.is_none() => return Some(starting(of, child)),
        _ => {}
    }
    match (&of.wsrep, &of.process) {
        (Some(wsrep), _) if wsrep.is_primary() => match wsrep.local_state {
            LocalState::Joining | LocalState::Joined => Some(Halfway::Joining),
            LocalState::Donor if !wsrep.desync => Some(Halfway::Giving),
            _ => None,
        },
        (None, None) if of.memory.joining.is_some() => Some(Halfway::JoinBegan),
        (None, None) if of.memory.founding => Some(Halfway::FirstBootstrapBegan),
        _ => None,
    }
}

fn starting(of: &Observation, child: Option<&Child>) -> Halfway<'static> {
    let transfer = of.process.as_ref().is_some_and(|p| p.state_transfer);
    match child.map(|c| c.mode) {
        _ if transfer => Halfway::Receiving,
        Some(StartMode::Bootstrap) => Halfway::Bootstrapping,
        Some(StartMode::RestoreView) => Halfway::Restoring,
        Some(StartMode::Join) => Halfway::JoinStarted,
        Some(StartMode::Adopted) | None => Halfway::Starting,
    }
}
