//! Will this life of `mariadbd` ever serve? Galera leaves processes behind that wait for ever, or are in no group any
//! more; we do not (K2).

use std::time::{Duration, Instant};

use super::ascent::{Elsewhere, Hopeless, Patience};
use super::{Around, Life};
use crate::cluster::leave::has_state;
use crate::cluster::memory::Memory;
use crate::cluster::observation::{MemberView, Observation, Standstill, StartMode};
use crate::cluster::primary::{Primaries, primaries};
use crate::cluster::restore::restores_in_vain;
use crate::galera::log_lines::{in_primary_component, left_for_good, must_restart, was_primary, without_any_state};
use crate::galera::wsrep::Wsrep;

/// In no group for so long, a member does not come back automatically.
pub(super) const DISCONNECTED_LIMIT: Duration = Duration::from_secs(15);
/// One look at the others, a second each, may miss an answer, and a view that is about to be primary is not given up
/// for that.
const IN_VAIN: u32 = 3;

impl Life {
    /// Why it will never serve, as far as it shows that by itself. `log` has the error log's lines of this life.
    pub fn leads_nowhere(&self, log: impl FnOnce() -> String, around: &Around, now: Instant) -> Option<Hopeless> {
        let log = || if self.mode == StartMode::Adopted { String::new() } else { log() };
        if self.withdrawn {
            return Some(Hopeless::HadWithdrawn);
        }
        if let Some(since) = self.disconnected {
            // Galera itself may say that it does not come back: after a transfer that failed at its end, say.
            let says_so = |log: String| left_for_good(&log).or(must_restart(&log)).is_some();
            return (now > since + DISCONNECTED_LIMIT || says_so(log())).then_some(Hopeless::InNoGroup);
        }
        if !self.ascends() {
            return None;
        }
        if let Some(line) = must_restart(&log()) {
            return Some(Hopeless::SaysSo(line.to_owned()));
        }
        // Whoever has them begin together sees to it that nobody waits in vain: one of them may have much to read.
        let led = self.mode == StartMode::RestoreView && around.order.is_some();
        let patience =
            if led { Patience { restore: around.patience.stall, ..around.patience } } else { around.patience };
        self.ascent.doubt(self.mode, patience, now)
    }

    /// Whether it was never primary with anybody. `saved`: whether Galera's file has a view. One that is torn or gone
    /// tells nothing; then the `log` of this life does.
    pub fn has_found_nobody(&self, saved: bool, log: impl FnOnce() -> String) -> bool {
        !saved && !self.sql_was_open && !was_primary(&log())
    }

    /// It is on its way up, and this is what the others say.
    pub fn hears(&mut self, others: &[MemberView], memory: &Memory, now: Instant) {
        let seen = || others.iter().filter_map(MemberView::seen);
        if self.mode == StartMode::Join {
            self.ascent.hear(elsewhere(others, memory), now);
        }
        let children = || seen().filter_map(|o| o.supervisor.present()?.child.as_ref());
        let sends = |it: &Standstill| it.seconds < it.limit;
        let alters = |o: &Observation| o.wsrep.as_ref().is_some_and(Wsrep::is_primary) && o.disk.ddl_under_way();
        self.ascent.copy_has = children().find_map(|child| child.gives);
        self.ascent.others_alter = seen().any(alters);
        self.ascent.others_give = children().any(|child| child.giving.as_ref().is_some_and(sends));
    }

    /// Whoever is on its way up, and primary with nobody that has the state, waits for ever, or takes it from the first
    /// older member that comes: it begins anew. So does who waits in vain for the others of its saved view, and is not
    /// `held`.
    pub fn waits_in_vain(
        &mut self,
        own: &Observation,
        others: &[MemberView],
        log: &str,
        held: bool,
    ) -> Option<Hopeless> {
        // What clients write may get into the log, so it is not believed where a member is seen with the state.
        if others.iter().any(has_state) {
            return None;
        }
        let waits = self.mode == StartMode::RestoreView && !held && in_primary_component(log) != Some(true);
        let in_vain = restores_in_vain(own, others).filter(|_| waits);
        self.in_vain = in_vain.as_ref().map_or(0, |_| self.in_vain + 1);
        let says_so = without_any_state(log).map(|line| Hopeless::SaysSo(line.to_owned()));
        says_so.or(in_vain.filter(|_| self.in_vain >= IN_VAIN).map(Hopeless::InVain))
    }
}

/// What has become of the component that a member was started to join. Another one than was judged is none to join.
fn elsewhere(others: &[MemberView], memory: &Memory) -> Elsewhere {
    let seen = || others.iter().filter_map(MemberView::seen);
    let judged = memory.joining.as_ref().and_then(|joining| joining.incarnation);
    let all_down = || others.iter().all(|view| view.seen().is_some_and(|o| o.process.is_none()));
    match primaries(seen()) {
        Primaries::One(it) if judged.is_none_or(|id| it.lineage.newest().is_none_or(|i| i.id == id)) => {
            Elsewhere::Primary
        }
        Primaries::Split(_) => Elsewhere::Primary,
        Primaries::None if seen().any(Observation::lives_without_quorum) || all_down() => Elsewhere::Fallen,
        Primaries::One(_) | Primaries::None => Elsewhere::NotSeen,
    }
}
