//! The backups that there are, and what is known of each.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use serde::{Deserialize, Serialize};

use super::moving::while_it_moves;
use crate::exit::Exit;
use crate::galera::position::Position;
use crate::galera::uuid::Uuid;
use crate::host::files::{read_if_there, rename_durably, write_atomically};
use crate::words::backup::{Told, row};
use crate::{log, say};

/// The compressed stream of `mariadb-backup`.
pub(super) const DATA: &str = "data.mbstream.zst";
const ABOUT: &str = "backup.json";
const PROVEN: &str = "proven.json";
/// What ends the name of a folder that is not whole.
const PARTIAL: &str = ".partial";

/// What was known of a backup when it was taken.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// Its name, which is that of its folder.
    pub name: String,
    /// The cluster's name.
    pub cluster: String,
    /// The member that it was taken from.
    pub taken_from: String,
    /// When that ended, in UTC.
    pub at: String,
    /// The last transaction that it has.
    pub position: Position,
    /// The incarnation of the cluster that this was committed in, where the member remembers one.
    pub incarnation: Option<Uuid>,
    /// The server's version.
    pub server: String,
    /// The size of the data, in bytes.
    pub data_bytes: u64,
    /// The size of the compressed stream, in bytes.
    pub stored_bytes: u64,
    /// Its SHA-256.
    pub sha256: String,
}

/// That a backup was restored, and what was found.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proven {
    /// When, in UTC.
    pub at: String,
    /// On which instance.
    pub on: String,
    /// How many tables were checked.
    pub tables: usize,
    /// How many seconds it took until a server ran on it.
    pub seconds: u64,
}

/// A backup that is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Kept {
    /// What is known of it.
    pub backup: Backup,
    /// Whether it was restored once.
    pub proven: Option<Proven>,
}

/// The folder of a cluster's backups. Whatever else lies there is left alone.
#[derive(Debug, Clone)]
pub struct Shelf {
    dir: PathBuf,
    cluster: String,
}

impl Shelf {
    /// The one of this cluster in this directory.
    pub fn of(cluster: &str, dir: &Path) -> Shelf {
        Shelf { dir: dir.to_owned(), cluster: cluster.to_owned() }
    }

    /// All that are whole, the oldest first.
    pub fn all(&self) -> Result<Vec<Kept>> {
        let entries = fs::read_dir(&self.dir).with_context(|| format!("read {}", self.dir.display()))?;
        let mut found = Vec::new();
        for entry in entries {
            let path = entry?.path();
            let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
            if !name.starts_with(&format!("{}-", self.cluster)) || name.ends_with(PARTIAL) {
                continue;
            }
            match read::<Backup>(&path.join(ABOUT)) {
                Ok(Some(backup)) if backup.cluster == self.cluster && backup.name == name => {
                    found.push(Kept { backup, proven: read(&path.join(PROVEN)).unwrap_or_default() });
                }
                Ok(_) => {}
                // One that is spoilt keeps nobody from the others.
                Err(e) => log::warn("backup.unreadable", &[("name", &name), ("why", &format!("{e:#}"))]),
            }
        }
        found.sort_by(|a, b| a.backup.at.cmp(&b.backup.at));
        Ok(found)
    }

    /// The one of this name; the newest, where none is given.
    pub fn find(&self, name: Option<&str>) -> Result<Kept> {
        let all = self.all()?;
        let found = match name {
            Some(name) => all.into_iter().find(|kept| kept.backup.name == name),
            None => all.into_iter().next_back(),
        };
        let Some(found) = found else {
            bail!("there is no {} in {}", name.map_or("backup".into(), |n| format!("backup {n}")), self.dir.display())
        };
        Ok(found)
    }

    /// The compressed stream of a backup.
    pub fn data_of(&self, backup: &Backup) -> PathBuf {
        self.dir.join(&backup.name).join(DATA)
    }

    /// Begins a backup from this member. What earlier runs of that one left half done is removed first.
    pub fn begin(&self, member: &str) -> Result<Unfinished> {
        let (time, member) = (log::now(), member.replace('/', "-"));
        let time: String = time.chars().take_while(|c| *c != '.').filter(char::is_ascii_alphanumeric).collect();
        let ending = format!("-{member}{PARTIAL}");
        for entry in fs::read_dir(&self.dir).with_context(|| format!("read {}", self.dir.display()))? {
            let path = entry?.path();
            if path.to_string_lossy().ends_with(&ending) {
                fs::remove_dir_all(&path).with_context(|| format!("remove {}", path.display()))?;
            }
        }
        let name = format!("{}-{time}Z-{member}", self.cluster);
        let folder = self.dir.join(format!("{name}{PARTIAL}"));
        fs::create_dir(&folder).with_context(|| format!("make {}", folder.display()))?;
        Ok(Unfinished { folder, whole: self.dir.join(&name), name })
    }

    /// That it was restored is kept with it.
    pub fn prove(&self, backup: &Backup, proven: &Proven) -> Result<()> {
        write_atomically(&self.dir.join(&backup.name).join(PROVEN), &serde_json::to_vec_pretty(proven)?, 0o640)
    }

    /// Removes what is beyond so many; returns the names.
    pub fn thin_out(&self, keep: usize) -> Result<Vec<String>> {
        let all = self.all()?;
        let names: Vec<String> = surplus(&all, keep).into_iter().map(|kept| kept.backup.name.clone()).collect();
        for name in &names {
            let (folder, going) = (self.dir.join(name), self.dir.join(format!("{name}{PARTIAL}")));
            // Half of one must not look like a whole one.
            rename_durably(&folder, &going)?;
            fs::remove_dir_all(&going).with_context(|| format!("remove {}", going.display()))?;
        }
        Ok(names)
    }
}

/// Tells which there are, the newest first.
pub fn list(shelf: &Shelf) -> Result<Exit> {
    let all = shelf.all()?;
    if all.is_empty() {
        say!("{}", Told::NoneKept(&shelf.cluster, &shelf.dir));
    }
    for Kept { backup, proven } in all.iter().rev() {
        let proven = proven.as_ref().map(|p| (p.at.as_str(), p.seconds));
        say!("{}", row(&backup.name, backup.position, &backup.taken_from, backup.stored_bytes, proven));
    }
    Ok(Exit::Done)
}

/// Those that need not be kept: all but the newest, and never the newest that was proven.
fn surplus(all: &[Kept], keep: usize) -> Vec<&Kept> {
    let proven = all.iter().rfind(|kept| kept.proven.is_some());
    let older = all.get(..all.len().saturating_sub(keep)).unwrap_or_default();
    older.iter().filter(|kept| proven != Some(*kept)).collect()
}

/// A backup that is being taken. Unless it is finished, nothing stays of it.
#[derive(Debug)]
pub struct Unfinished {
    /// The name that it is to have.
    pub name: String,
    folder: PathBuf,
    whole: PathBuf,
}

impl Unfinished {
    /// A file of it.
    pub fn file(&self, name: &str) -> PathBuf {
        self.folder.join(name)
    }

    /// All of it is on disk: it gets its name.
    pub fn finish(self, backup: &Backup) -> Result<()> {
        write_atomically(&self.file(ABOUT), &serde_json::to_vec_pretty(backup)?, 0o640)?;
        rename_durably(&self.folder, &self.whole)
    }
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        // Finished, it is not there any more. Where its disk hangs, another run removes it.
        const LIMIT: Duration = Duration::from_secs(5);
        let folder = std::mem::take(&mut self.folder);
        let _ = while_it_moves("removing it", LIMIT, || 0, move || Ok(fs::remove_dir_all(folder)?));
    }
}

fn read<T: serde::de::DeserializeOwned>(path: &Path) -> Result<Option<T>> {
    let text = read_if_there(path).with_context(|| format!("read {}", path.display()))?;
    let parsed = text.map(|text| serde_json::from_str(&text)).transpose();
    parsed.with_context(|| format!("{} is torn or not ours", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    fn backup(name: &str) -> Backup {
        Backup {
            name: name.into(),
            cluster: "galera".into(),
            taken_from: "mysql/2".into(),
            at: name.into(),
            position: "746e46f3-8f76-11e7-9c1c-a220eabab4ba:9".parse().unwrap(),
            incarnation: None,
            server: "10.11".into(),
            data_bytes: 9,
            stored_bytes: 3,
            sha256: "x".into(),
        }
    }

    fn proven() -> Proven {
        Proven { at: "now".into(), on: "mysql/1".into(), tables: 7, seconds: 3 }
    }

    #[test]
    fn the_newest_proven_backup_is_never_removed() {
        // Names in their order; a star: it was restored once.
        let rows = [
            (&["1", "2", "3"][..], 2, &["1"][..]),
            (&["1*", "2", "3"], 2, &[]),
            (&["1*", "2*", "3"], 1, &["1"]),
            (&["1", "2*", "3"], 1, &["1"]),
            (&["1"], 7, &[]),
        ];
        every(rows, |(names, keep, gone)| {
            let kept = |name: &&str| Kept {
                backup: backup(name.trim_end_matches('*')),
                proven: name.ends_with('*').then(proven),
            };
            let all: Vec<Kept> = names.iter().map(kept).collect();
            let found: Vec<&str> = surplus(&all, keep).iter().map(|kept| kept.backup.name.as_str()).collect();
            assert_eq!(found, gone, "{names:?} {keep}");
        });
    }

    #[test]
    fn what_is_not_finished_is_no_backup_and_leaves_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let shelf = Shelf::of("galera", dir.path());
        let names = || fs::read_dir(dir.path()).unwrap().count();
        drop(shelf.begin("mysql/2").unwrap());
        assert_eq!(names(), 0);
        // Killed, and another member is at one of its own.
        std::mem::forget(shelf.begin("mysql/2").unwrap());
        std::mem::forget(shelf.begin("mysql/1").unwrap());
        assert_eq!(shelf.all().unwrap(), []);
        let unfinished = shelf.begin("mysql/2").unwrap();
        assert_eq!(names(), 2, "its own is gone, and the other member's is not");
        let whole = backup(&unfinished.name);
        unfinished.finish(&whole).unwrap();
        shelf.prove(&whole, &proven()).unwrap();
        assert_eq!(shelf.find(None).unwrap(), Kept { backup: whole.clone(), proven: Some(proven()) });
        assert!(shelf.find(Some("../c")).is_err());
        assert_eq!(shelf.thin_out(1).unwrap(), [""; 0]);
        let unfinished = shelf.begin("mysql/1").unwrap();
        let other = backup(&unfinished.name);
        unfinished.finish(&other).unwrap();
        assert_eq!(shelf.thin_out(0).unwrap(), [other.name], "and never the one that was proven");
        assert_eq!(names(), 1, "its folder is gone");
        // What lies there besides.
        fs::write(dir.path().join("galera-notes"), "").unwrap();
        fs::create_dir(dir.path().join("galera-spoilt")).unwrap();
        fs::write(dir.path().join("galera-spoilt/backup.json"), "{").unwrap();
        assert_eq!(shelf.all().unwrap().len(), 1);
        assert_eq!(Shelf::of("other", dir.path()).all().unwrap(), [], "another cluster's");
    }
}
