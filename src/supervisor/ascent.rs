//! Looks at a start of `mariadbd`; whether that still leads anywhere is judged in [`crate::cluster::life::ascent`].

use std::time::Instant;

use super::hands::not_kept;
use super::{Stage, Supervising};
use crate::cluster::life::ascent::Glimpse;
use crate::cluster::machine::Arrival;
use crate::cluster::observation::StartMode;
use crate::galera::log_lines::{
    asks_for_state, donor_found, full_copy_came, in_primary_component, ist_progress, only_replicates, queues_for_donor,
    script_copied_nothing, transfer_kind,
};
use crate::galera::wsrep::LocalState;
use crate::host::clock::boot;
use crate::host::{mariadbd, ports, processes};

impl Supervising {
    /// Another look at a start.
    pub(super) fn look_at_start(&mut self) -> anyhow::Result<()> {
        let Stage::Running(running) = &mut self.stage else { return Ok(()) };
        let life = &mut running.life;
        if !life.ascends() && !life.is(LocalState::Joined) {
            return Ok(());
        }
        let pid = running.child.pid();
        let applied = life.last().and_then(|w| w.last_committed).unwrap_or_default();
        // What the server writes into its log is no work. The kernel counts that by the page, so little is nothing.
        const LITTLE: u64 = 256 * 1024;
        let stored = processes::stored(pid).saturating_sub(mariadbd::error_log_length(&self.config)) / LITTLE;
        if !life.ascends() {
            // One statement may take hours, and write all the while.
            life.ascent.catches_up(applied.wrapping_add(stored));
            return Ok(());
        }
        let log = mariadbd::error_log_since(&self.config, running.log_since);
        let arrived = processes::transferred(pid);
        let glimpse = Glimpse {
            primary: in_primary_component(&log),
            arrived,
            donor: arrived.is_some() && donor_found(&log),
            kind: transfer_kind(&log, arrived.unwrap_or_default()),
            queues: queues_for_donor(&log),
            joins: life.is(LocalState::Joining),
            // Only of one that ran already is that asked; the kernel goes through all of its connections for it.
            closed: life.mode == StartMode::Adopted
                && running.socket_closed
                && !ports::listening().contains(&self.config.mariadb.port),
            only_replicates: only_replicates(&log),
            done: stored.wrapping_add(applied).wrapping_add(ist_progress(&log)),
        };
        life.ascent.look(glimpse, Instant::now());
        let overwrites = life.ascent.overwrites() || full_copy_came(&log);
        let asks = running.restored.filter(|_| asks_for_state(&log));
        if asks.is_some() {
            self.copies_anew();
        }
        let disk = self.datadir.look();
        let (copied, incremental) = (overwrites.then(|| self.copied_in()), script_copied_nothing(&log));
        // Otherwise the last life in it may be an earlier one, which looks like one that somebody started since.
        if incremental && (asks.is_some() || self.memory.joining.as_ref().is_some_and(|joining| !joining.incremental)) {
            mariadbd::sync_error_log(&self.config).unwrap_or_else(not_kept);
        }
        let seen = Arrival { asks, boot: boot(), copied, incremental, saved: disk.saved_view.present() };
        self.carry_out(self.machine().ascends(&seen))?;
        // Only once it is on disk: where that takes no write, it is tried again.
        if let (Stage::Running(running), Some(_)) = (&mut self.stage, asks) {
            running.restored = None;
        }
        Ok(())
    }
}
