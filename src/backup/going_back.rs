//! Goes back to a backup: this member's data is set aside, and what the backup has takes its place.
//!
//! That is a new incarnation, which begins where the backup ends. So no rule takes this member for one that is only
//! behind, and brings back what a person gave up; and no other member that has more joins it, or is joined, without a
//! person's word.

use std::fs;

use anyhow::{Context, Result};
use serde_json::json;

use super::config::BackupConfig;
use super::kept::{Backup, Shelf};
use super::unpacking::{OPTIONS, room_for, unpack};
use crate::cluster::lineage::{Incarnation, Lineage};
use crate::cluster::observation::{ABANDONED, MemberView};
use crate::cluster::primary::{Primaries, primaries};
use crate::config::MemberConfig;
use crate::exit::Exit;
use crate::galera::grastate::{self, Grastate};
use crate::galera::uuid::Uuid;
use crate::host::datadir::DataDir;
use crate::host::detach::Daemon;
use crate::host::files::{rename_durably, sync_disk_of, write_atomically};
use crate::host::journal::Journal;
use crate::host::observe;
use crate::host::random::random_uuid;
use crate::host::store::Store;
use crate::peers::client::Client;
use crate::text::wrapped;
use crate::words::backup::Told;
use crate::words::going_back::{Refusal, plan, what_follows};
use crate::words::rejoin::Told::StandsAt;
use crate::{log, say, words};

/// Tells what that would give up; with the cluster's name as a person's word, does it.
pub fn run(
    config: &BackupConfig,
    member: &MemberConfig,
    shelf: &Shelf,
    name: Option<&str>,
    word: Option<&str>,
) -> Result<Exit> {
    let backup = shelf.find(name)?.backup;
    let own = observe::own(member)?;
    tell(&format!(
        "{} {}",
        Told::Origin(&backup.name, &backup.taken_from, &backup.at, backup.position),
        StandsAt(&member.instance, &own.position)
    ));
    let refused = |why: &Refusal| {
        say!("{}", words::refused(why));
        Ok(Exit::Refused)
    };
    if own.supervisor.present().is_some() || own.process.is_some() {
        return refused(&Refusal::RunsHere(&member.instance));
    }
    let others = Client::ask_others(member, false);
    if primaries(others.iter().filter_map(MemberView::seen)) != Primaries::None {
        return refused(&Refusal::OthersServe(&member.instance));
    }
    let cluster = &member.cluster.name;
    match word {
        None => {
            say!("{}", plan(&backup.name, cluster));
            return Ok(Exit::Done);
        }
        Some(given) if given != cluster => return refused(&Refusal::OtherCluster(cluster, given)),
        Some(_) => {}
    }
    // Nobody starts this member meanwhile.
    let start = Daemon::named("galera-start", &member.paths.run_dir, &member.paths.log_dir);
    let Some(nobody_else) = start.only_one()? else { return refused(&Refusal::JustStarted) };
    replace(config, member, shelf, &backup)?;
    drop(nobody_else);
    say!("{}", what_follows(&member.cluster, &member.instance));
    Ok(Exit::Done)
}

fn replace(config: &BackupConfig, member: &MemberConfig, shelf: &Shelf, backup: &Backup) -> Result<()> {
    let data = DataDir::at(&member.mariadb.data_dir);
    let restored = member.mariadb.data_dir.with_extension("restoring");
    if restored.exists() {
        fs::remove_dir_all(&restored).with_context(|| format!("remove {}", restored.display()))?;
    }
    let parent = restored.parent().context("the data directory has no parent")?;
    room_for(backup, parent)?;
    say!("{}", Told::Restores);
    unpack(config, shelf, backup, &restored, member.timeouts.recover_stall)?;
    fs::remove_file(restored.join(OPTIONS)).context("remove what is no data")?;
    // The storage engine's word alone is not believed: another database may have been put there.
    let history =
        Grastate { version: "2.1".into(), uuid: backup.position.history(), seqno: -1, safe_to_bootstrap: false };
    write_atomically(&restored.join(grastate::FILE_NAME), history.render().as_bytes(), 0o640)?;
    sync_disk_of(&restored)?;
    let store = Store::in_dir(&member.paths.state_dir);
    // From here on each step can be done again by another run: without data, this member begins nothing.
    if member.mariadb.data_dir.exists() {
        // With what it remembers, in one step: so a person can take all of this back, wherever it is interrupted.
        store.copy_memory(&member.mariadb.data_dir)?;
        let aside = data.set_aside(&format!("{ABANDONED}{}", log::now().replace([':', '.'], "-")))?;
        say!("{}", Told::KeptAside(&aside));
    }
    store.set_damaged_memory_aside()?;
    let mut memory = store.memory();
    let incarnation = begun_by(backup, member, &memory.lineage, random_uuid()?);
    Journal::in_dir(&member.paths.state_dir).record("data.restored", json!({ "backup": backup, "as": incarnation }));
    memory.go_back(incarnation);
    store.keep_memory(&memory)?;
    rename_durably(&restored, &member.mariadb.data_dir)
}

fn begun_by(backup: &Backup, member: &MemberConfig, past: &Lineage, id: Uuid) -> Incarnation {
    let position = backup.position;
    Incarnation {
        at: log::now(),
        proof: format!("Restored: {}", backup.name),
        restored: Some(backup.name.clone()),
        ..past.next(id, position.history(), position.seqno(), &member.instance)
    }
}

fn tell(what: &str) {
    say!("{}", wrapped("", what));
}
