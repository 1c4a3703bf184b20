//! A person gives this member's data up, or has restored data take its place.

use std::path::PathBuf;

use anyhow::Result;
use serde_json::json;

use super::Supervising;
use super::hands::not_kept;
use crate::cluster::lineage::Lineage;
use crate::cluster::machine::Effect;
use crate::cluster::machine::replaced::{Aside, GoingBack};
use crate::cluster::memory::Memory;
use crate::cluster::observation::ABANDONED;
use crate::galera::log_lines::{LogKind, last_process};
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;
use crate::host::datadir::{DataDir, RESTORING};
use crate::host::files::rename_durably;
use crate::host::mariadbd;
use crate::host::socket::Reply;
use crate::log;
use crate::words::replies::Answer;

impl Supervising {
    pub(super) fn abandon(&mut self, expect: Option<Position>, keep: bool) -> Result<Reply> {
        // Galera's log has it before SQL is asked the next time.
        let inconsistent = || mariadbd::last_life(&self.config).iter().any(|line| line.kind == LogKind::Inconsistent);
        if self.running().is_some() && inconsistent() {
            self.keep(Memory::vote_out)?;
        }
        self.read_damaged_memory_again();
        let (name, path) = self.place_aside();
        let aside = Aside { name: name.clone(), delete: !keep };
        let mut effects = match self.machine().is_given_up(self.phase(), &self.standing, expect, aside) {
            Ok(effects) => effects,
            Err(why) => return Ok(self.disobeys(&why)),
        };
        let Some(given_up) = effects.iter().position(|effect| matches!(effect, Effect::GiveUpData(_))) else {
            return self.carry_out(effects).map(|()| Reply::under_way(self.detail()));
        };
        self.journal.record("data.abandoned", json!({ "standing": self.standing, "kept": keep, "as": name }));
        let afterwards = effects.split_off(given_up + 1);
        self.begin(effects)?;
        // Where a full disk does not take that, the data is gone all the same, and is found to be.
        self.carry_out(afterwards).unwrap_or_else(not_kept);
        let kept = if keep { Answer::Kept(&path) } else { Answer::Deleted(&path) }.to_string();
        log::warn("data.abandoned", &[("position", &self.standing), ("data", &kept)]);
        self.permit_own("galera-ctl rejoin");
        self.looks_anew();
        Ok(Reply::done(kept))
    }

    pub(super) fn go_back(&mut self, order: Uuid, lineage: Lineage) -> Result<Reply> {
        self.read_damaged_memory_again();
        let ready = DataDir::at(self.datadir.beside(RESTORING)).look().grastate.present().map(|state| state.uuid);
        let (begins, process) = (lineage.newest().cloned(), last_process(&mariadbd::last_life(&self.config)));
        let (name, path) = self.place_aside();
        let effects = match self.machine().goes_back(self.phase(), GoingBack { order, lineage, ready, process }, name) {
            Ok(effects) => effects,
            Err(why) => return Ok(self.disobeys(&why)),
        };
        self.journal.record("data.restored", json!({ "standing": self.standing, "as": begins }));
        let taken = self.begin(effects);
        // Its data is aside, also where what follows has failed.
        if let Some(begins) = begins.filter(|_| path.exists()) {
            log::warn("data.restored", &[("proof", &begins.proof), ("kept", &path.display())]);
            self.looks_anew();
        }
        taken.map(|()| Reply::done(Answer::Kept(&path)))
    }

    /// For data that is given up now: what the name of its folder ends with, and that folder.
    fn place_aside(&self) -> (String, PathBuf) {
        let name = format!("{ABANDONED}{}", log::now().replace([':', '.'], "-"));
        let path = self.datadir.beside(&name);
        (name, path)
    }

    /// A memory that could not be read may have been set aside without a new one being written.
    fn looks_anew(&mut self) {
        self.read_damaged_memory_again();
        self.prepare_anew();
    }

    pub(super) fn give_up_data(&self, aside: &Aside) -> Result<()> {
        let path = self.datadir.set_aside(&aside.name)?;
        if aside.delete {
            // Large data takes its time; what is left of it after a crash is named as given up.
            std::thread::spawn(move || {
                if let Err(e) = std::fs::remove_dir_all(&path) {
                    log::error("data.not_deleted", &[("data", &path.display()), ("why", &e)]);
                }
            });
        }
        Ok(())
    }

    pub(super) fn take_restored(&self) -> Result<()> {
        rename_durably(&self.datadir.beside(RESTORING), &self.config.mariadb.data_dir)
    }
}
