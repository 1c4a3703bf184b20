//! What the agents would report after a failure, once Galera and the supervisors have noticed it. What members
//! remember, their saved views, maintenance and their configuration stay as they are today.

use super::failure::Failure;
use super::today::Today;
use crate::cluster::maintenance::{Kept, Stance};
use crate::cluster::memory::Memory;
use crate::cluster::observation::{Disk, File, MemberView, Observation, Phase, Sight, Sql, SupervisorSight};
use crate::cluster::recovery::SETTLED_VIEW;
use crate::cluster::standing::{Detail, Provenance, Standing, Unknown};
use crate::galera::position::Position;
use crate::galera::wsrep::{ClusterStatus, LocalState};

/// All members, as those see them that reach `reached`. Whoever was off, and is reached, has just been started.
pub(super) fn views(today: &Today, failure: &Failure, reached: &[String]) -> Vec<MemberView> {
    let primary = failure.sides.iter().find(|side| today.go_on(side));
    let view = |view: &MemberView| {
        let name = &view.member.name;
        if !reached.contains(name) {
            return MemberView::of(&view.member, Sight::Silent(String::new()));
        }
        let Some(mut o) = view.seen().cloned() else { return view.clone() };
        let goes_on = primary.is_some_and(|side| side.contains(name));
        if let Some(wsrep) = o.wsrep.as_mut().filter(|_| today.voters.contains(name)) {
            // The view without the others takes a seqno.
            let seqno = today.position.seqno().saturating_add(u64::from(goes_on));
            // One that is a donor today has ended that by then.
            (wsrep.last_committed, wsrep.local_state) = (Some(seqno), LocalState::Synced);
            o.position = Standing::At { position: today.position, from: Provenance::LiveSql };
        }
        if !goes_on {
            lose_quorum(&mut o);
        }
        if failure.off.contains(name) {
            restart(&mut o);
        }
        if failure.emptied.contains(name) {
            empty(&mut o);
        }
        MemberView::own(&view.member, o)
    };
    today.views.iter().map(view).collect()
}

/// The same, where those that were off have one more commit: it was on its way when the others lost the quorum.
pub(super) fn with_last_commit(failure: &Failure, today: &Today, views: &[MemberView]) -> Vec<MemberView> {
    let ahead = |view: &MemberView| {
        let name = &view.member.name;
        let mut o = view.seen().filter(|_| failure.off.contains(name) && today.voters.contains(name))?.clone();
        let Standing::At { position, .. } = &mut o.position else { return None };
        *position = Position::new(position.history(), position.seqno().saturating_add(1))?;
        Some(MemberView::own(&view.member, o))
    };
    views.iter().map(|view| ahead(view).unwrap_or_else(|| view.clone())).collect()
}

/// Galera keeps its saved view: it writes primary ones only.
fn lose_quorum(o: &mut Observation) {
    o.arbitrators.iter_mut().for_each(|word| word.seen = None);
    let Some(wsrep) = o.wsrep.as_mut().filter(|w| w.is_primary()) else { return };
    (wsrep.cluster_status, wsrep.local_state, wsrep.ready) =
        (ClusterStatus::NonPrimary, LocalState::Initialized, false);
    if let SupervisorSight::Present(supervisor) = &mut o.supervisor {
        (supervisor.phase, supervisor.view_seconds, supervisor.hold) = (Phase::Serving, Some(SETTLED_VIEW), None);
    }
}

/// A supervisor that does not run today does not run then: monit remembers what it is not to watch.
fn restart(o: &mut Observation) {
    if let (Some(_), Standing::At { from, .. }) = (o.process.take(), &mut o.position) {
        *from = Provenance::Recovered;
    }
    if let Some(at) = o.position.position().filter(|_| o.memory.copy_may_be_torn(None)) {
        let detail = Detail::NotOnDisk(Ok(at)).to_string();
        o.position = Standing::Unknown { why: Unknown::NotOnDisk, detail, at_most: Some(at) };
    }
    (o.wsrep, o.sql) = (None, Sql::Closed { why: String::new() });
    if let SupervisorSight::Present(supervisor) = &mut o.supervisor {
        (supervisor.phase, supervisor.stance) = (Phase::Waiting, Stance::default());
        (supervisor.child, supervisor.hold, supervisor.view_seconds) = (None, None, None);
    }
}

fn empty(o: &mut Observation) {
    (o.position, o.memory, o.maintenance) = (Standing::Empty, Memory::default(), Kept::default());
    o.disk = Disk {
        unreadable: None,
        initialised: true,
        user_databases: false,
        grastate: File::Absent,
        saved_view: File::Absent,
        cache_history: None,
    };
}
