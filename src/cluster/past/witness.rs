//! What only several observations in a row show, and no supervisor writes down.

use std::time::{Duration, Instant};

use crate::cluster::observation::{Observation, Process, ProcessMark, StartMode};
use crate::galera::log_lines::LogKind;

/// The kernel counts a kill at once. A large server takes seconds to be gone.
const TOGETHER: Duration = Duration::from_secs(30);

/// Something for the journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Met {
    /// A full copy has ended, after so many seconds.
    Sst(u64),
    /// `mariadbd` was killed when the kernel killed for memory.
    OutOfMemory,
}

/// What it keeps from one observation to the next.
#[derive(Debug, Default)]
pub struct Witness {
    copies: Option<(ProcessMark, Instant)>,
    oom_kills: Option<u64>,
    deaths: u64,
    kernel_killed: Option<Instant>,
    was_killed: Option<Instant>,
}

impl Witness {
    /// Takes one more, and the kernel's count of kills for memory.
    pub fn sees(&mut self, o: &Observation, oom_kills: Option<u64>, now: Instant) -> Vec<Met> {
        [self.sst(o, now), self.oom(o, oom_kills, now)].into_iter().flatten().collect()
    }

    fn sst(&mut self, o: &Observation, now: Instant) -> Option<Met> {
        let server = o.process.as_ref().map(Process::mark);
        // While its script waits for the donor, an IST may look like a copy.
        let incremental = o.log.iter().any(|line| line.kind == LogKind::Incremental);
        self.copies.take_if(|(who, _)| incremental || Some(*who) != server);
        if o.wsrep.as_ref().is_some_and(|w| w.local_state.has_data()) {
            return self.copies.take().map(|(_, since)| Met::Sst(now.duration_since(since).as_secs()));
        }
        // A supervisor that took the server over has not seen the copy begin.
        let copying = o.supervisor.present()?.child.as_ref().filter(|it| it.mode != StartMode::Adopted)?.copying?;
        self.copies = self.copies.or(server.zip(now.checked_sub(Duration::from_secs(copying.seconds))));
        None
    }

    /// The count alone says nothing of this member: containers share it. The kernel's log is for root only.
    fn oom(&mut self, o: &Observation, kills: Option<u64>, now: Instant) -> Option<Met> {
        if self.oom_kills.is_some() && kills > self.oom_kills {
            self.kernel_killed = Some(now);
        }
        if o.deaths.counted > self.deaths && o.deaths.killed {
            self.was_killed = Some(now);
        }
        (self.oom_kills, self.deaths) = (kills, o.deaths.counted);
        let first = self.kernel_killed?.min(self.was_killed?);
        (now.duration_since(first) <= TOGETHER).then(|| {
            (self.kernel_killed, self.was_killed) = (None, None);
            Met::OutOfMemory
        })
    }
}
