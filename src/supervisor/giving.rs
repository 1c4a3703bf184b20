//! Looks at a state transfer out of this member; when that is given up is judged in [`crate::cluster::life::giving`].

use std::sync::Arc;
use std::time::Instant;

use serde_json::json;

use super::{Stage, Supervising};
use crate::cluster::doing::Doing;
use crate::cluster::maintenance::{Act, keeps_from};
use crate::galera::wsrep::LocalState;
use crate::host::processes;
use crate::log;

impl Supervising {
    /// Looks after a transfer out of this member.
    pub(super) fn look_at_giving(&mut self) {
        let (limit, now) = (self.patience().giving(), Instant::now());
        let Stage::Running(running) = &mut self.stage else { return };
        let pid = running.child.pid();
        let given = if running.life.is(LocalState::Donor) { processes::given(pid) } else { None };
        if given.is_none() {
            running.gives = Arc::default();
        }
        if running.life.giving.look(given, now) {
            // There may be very many files.
            let (size, datadir) = (Arc::clone(&running.gives), self.datadir.clone());
            std::thread::spawn(move || datadir.bytes_to_copy().map(|bytes| size.set(bytes)));
        }
        if !running.life.giving.is_over(limit, now) || keeps_from(Act::GiveUp, &self.own_observation(), &[]).is_some() {
            return;
        }
        let (scripts, why) = (processes::end_giving(pid), Doing::SendsNothing(limit).to_string());
        log::warn("transfer.given_up", &[("scripts", &scripts), ("why", &why)]);
        self.journal.record("transfer.given_up", json!({ "why": why }));
        if let Stage::Running(running) = &mut self.stage {
            (running.life.giving, running.gives) = Default::default();
        }
    }
}
