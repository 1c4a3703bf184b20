//! Restored data takes the place of this member's, which is kept.

use anyhow::{Context, Result};
use serde_json::json;

use super::{Stage, Supervising};
use crate::cluster::hold::Refusal;
use crate::cluster::lineage::Lineage;
use crate::cluster::observation::ABANDONED;
use crate::galera::log_lines::last_process;
use crate::galera::uuid::Uuid;
use crate::host::datadir::{DataDir, RESTORING};
use crate::host::files::rename_durably;
use crate::host::mariadbd;
use crate::host::socket::Reply;
use crate::log;
use crate::words::replies::Answer;

impl Supervising {
    /// The newest incarnation of `lineage` is that of the restored data.
    pub(super) fn go_back(&mut self, order: Uuid, lineage: Lineage) -> Result<Reply> {
        if self.current_hold().is_none_or(|hold| hold.order != order) {
            return Ok(Reply::refused(Refusal::NotHeld));
        }
        if !matches!(self.stage, Stage::Waiting { .. }) {
            return Ok(Reply::refused(Answer::NotAtRest(&self.detail())));
        }
        let data = self.config.mariadb.data_dir.clone();
        let restored = data.with_extension(RESTORING);
        let history = DataDir::at(&restored).look().grastate.present().map(|state| state.uuid);
        let begins =
            lineage.newest().filter(|it| Some(it.history) == history).context("no restored data lies ready")?;
        self.journal.record("data.restored", json!({ "standing": self.standing, "as": begins }));
        // With what it remembers, in one step: so a person can take all of this back, wherever it is interrupted.
        self.store.copy_memory(&data)?;
        let aside = self.datadir.set_aside(&format!("{ABANDONED}{}", log::now().replace([':', '.'], "-")))?;
        log::warn("data.restored", &[("proof", &begins.proof), ("kept", &aside.display())]);
        let process = last_process(&mariadbd::last_life(&self.config));
        // Without data, this member begins nothing: each step from here on can be done again by another run.
        let taken = self.store.set_damaged_memory_aside().and_then(|()| {
            self.memory = self.store.memory();
            self.keep(|memory| memory.go_back(lineage, process))?;
            rename_durably(&restored, &data)
        });
        self.prepare();
        taken.map(|()| Reply::done(Answer::Kept(&aside)))
    }
}
