//! Finds where a member stands whose `mariadbd` is down: by its files, by what the error log of its last life says, and
//! by `--wsrep-recover` where that must be asked.

use super::clock::boot;
use super::datadir::DataDir;
use super::mariadbd::{self, Work};
use super::upgrade::is_no_downgrade;
use crate::cluster::memory::Memory;
use crate::cluster::observation::Disk;
use crate::cluster::standing::{Doubt, Found, Standing, Trace, Unknown, begun_unseen, stands_at_rest, unentered};
use crate::config::MemberConfig;
use crate::galera::log_lines::{begun_at, view_ahead};
use crate::galera::position::Position;
use crate::log;

/// Looks; this may take as long as the storage engine's recovery. Ends early once `work` is given up.
pub fn find(config: &MemberConfig, disk: &Disk, memory: &Memory, work: &Work) -> Found {
    let datadir = DataDir::at(&config.mariadb.data_dir);
    // After a power loss no earlier life may be the last one in the log than that which is judged here.
    if let Err(e) = mariadbd::sync_error_log(config) {
        log::warn("error_log.not_on_disk", &[("why", &format!("{e:#}"))]);
    }
    // Only a join that has not ended needs to know whether its data was touched; it may be many files.
    let joins = memory.joining.is_some();
    let last_life = mariadbd::last_life(config);
    let trace = Trace {
        print: if joins { datadir.print().ok() } else { None },
        half_copied: joins && datadir.half_copied(),
        copied: joins && memory.started.is_some_and(|mark| mariadbd::copied_in_life_of(config, mark.pid)),
        boot: boot(),
        put_there: memory
            .lies
            .is_some_and(|known| datadir.lies(&config.paths.state_dir).is_some_and(|now| known.replaced_by(now))),
        ..Trace::said_by(&last_life, memory)
    };
    let recover = || mariadbd::recover(config, work).map_err(|e| format!("{e:#}"));
    let (standing, doubt) = match is_no_downgrade(config) {
        Ok(()) => stands_at_rest(disk, memory, &trace, recover),
        // After a reboot no pre-start has said so.
        Err(e) => (Standing::unknown(Unknown::Failed, format!("{e:#}")), Doubt::None),
    };
    let next = |at: &Position| Position::new(at.history(), at.seqno().saturating_add(1));
    if let Some(position) = standing.position().filter(|at| view_ahead(&last_life) == next(at)) {
        match mariadbd::set_view_back(config, position, work) {
            Ok(()) => log::warn("view.set_back", &[("to", &position)]),
            // The next start aborts as the last one did, and this is tried again.
            Err(e) => log::warn("view.not_set_back", &[("why", &format!("{e:#}"))]),
        }
    }
    // Recovery has written to the data that it looked at; from here on it is to stay the same again.
    let print = (doubt == Doubt::JoinBroke).then(|| datadir.print().ok()).flatten();
    let begun_unseen = begun_unseen(disk, memory, &trace).then(|| begun_at(&mariadbd::error_log_since(config, 0)));
    let unentered = unentered(datadir.offers_view(), &standing, memory);
    let lacks_tables = datadir.tables_without_file().unwrap_or_default();
    Found { standing, doubt, trace, begun_unseen, unentered, lacks_tables, print }
}
