//! Before a state transfer may overwrite data of which it is not known that the cluster has all of it, that data is set
//! aside.

use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use serde_json::json;

use super::{Event, Stage, Supervising};
use crate::cluster::doing::Doing;
use crate::cluster::memory::Memory;
use crate::cluster::observation::KEPT;
use crate::cluster::waiting;
use crate::host::datadir::DataDir;
use crate::host::observe::free_bytes;
use crate::log;
use crate::words::cannot::Cannot;

impl Supervising {
    /// Sets the data aside; measuring it may take long. This member decides anew without it.
    pub(super) fn keep_data_aside(&mut self) {
        self.enter(Stage::Preparing);
        let (config, events) = (Arc::clone(&self.config), self.events.clone());
        std::thread::spawn(move || {
            let datadir = DataDir::at(&config.mariadb.data_dir);
            let aside = set_aside(&datadir, free_bytes(&config.paths.state_dir).unwrap_or_default());
            let _ = events.send(Event::SetAside(aside));
        });
    }

    /// The data is aside, and the member begins without any; or it stays, and why.
    pub(super) fn data_set_aside(&mut self, aside: Result<PathBuf>) -> Result<()> {
        match aside {
            Ok(path) => {
                log::warn("data.kept_aside", &[("position", &self.standing), ("data", &path.display())]);
                self.journal.record("data.kept_aside", json!({ "standing": self.standing, "kept_as": path }));
                self.keep(Memory::abandon)?;
                self.prepare_anew();
            }
            Err(e) => {
                let why = format!("{e:#}");
                self.wait(&Doing::Refuses(why.clone()));
                // A person makes room; nothing else changes it.
                self.waited(waiting::Event::Failed);
                if let Stage::Waiting { refused, .. } = &mut self.stage {
                    *refused = Some(why.clone());
                }
                log::warn("data.not_kept", &[("why", &why)]);
            }
        }
        Ok(())
    }
}

fn set_aside(datadir: &DataDir, free: u64) -> Result<PathBuf> {
    let size = datadir.size()?;
    // A copy of the cluster's data is about as large as this one.
    anyhow::ensure!(free > size + size / 10, Cannot::KeepAside { size, free });
    datadir.set_aside(&format!("{KEPT}{}", log::now().replace([':', '.'], "-")))
}
