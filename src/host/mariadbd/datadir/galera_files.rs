//! Edits `grastate.dat`, `gvwstate.dat` and the gcache of a stopped server.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result, bail};
use galera::gcache::GCACHE_FILE_NAME;
use galera::grastate::{self, Grastate};
use galera::gvwstate;
use galera::position::Position;
use galera::uuid::Uuid;
use protocol::types::datadir::FileState;

use super::DataDir;
use crate::files::disk_usage::{GCACHE_PAGE_PREFIX, readable_entries};
use crate::files::{read_if_exists, remove_durably, rename_durably, write_atomically};

impl DataDir {
    /// Renames `gvwstate.dat` to disable PC recovery, and copies it to `backup_dir`. Without the file, Galera waits for
    /// a primary component with its normal timeout instead of indefinitely.
    pub fn back_up_and_disable_gvwstate(&self, backup_dir: &Path) -> Result<()> {
        let from = self.path.join(gvwstate::FILE_NAME);
        if !from.try_exists().with_context(|| format!("could not check for {}", from.display()))? {
            return Ok(());
        }
        rename_durably(&from, &self.path.join("gvwstate.dat.saved"))?;
        let content = fs::read(self.path.join("gvwstate.dat.saved")).context("could not read gvwstate.dat.saved")?;
        write_atomically(&backup_dir.join("gvwstate.dat.saved"), &content, 0o640)
    }

    /// Reads `gvwstate.dat`, so that it can be restored after a shutdown deletes it. Returns `None` if it is missing.
    pub fn read_gvwstate_text(&self) -> Result<Option<String>> {
        read_if_exists(&self.path.join(gvwstate::FILE_NAME)).context("could not read gvwstate.dat")
    }

    /// Atomically replaces `gvwstate.dat` with `text`.
    pub fn write_gvwstate_text(&self, text: &str) -> Result<()> {
        write_atomically(&self.path.join(gvwstate::FILE_NAME), text.as_bytes(), 0o640)
    }

    /// Makes `grastate.dat` name the state UUID of `position`, so that Galera accepts it as the start position. Used if
    /// an operator forces a bootstrap although the file has no state UUID. The old file is copied to `backup_dir`.
    pub fn write_grastate_uuid(&self, position: Position, backup_dir: &Path) -> Result<()> {
        // A seqno in `grastate.dat` overrides the start position, so a different one must be cleared too.
        if let FileState::Present(state) = self.inspect().grastate
            && state.uuid == position.state_uuid()
            && state.clean_shutdown_position().is_none_or(|recorded| recorded == position)
        {
            return Ok(());
        }
        self.write_grastate_without_seqno(position.state_uuid(), backup_dir)
    }

    /// Resets the seqno in `grastate.dat` to -1, so that Galera does not request an IST from a position that the data
    /// may not have. The old file is copied to `backup_dir`.
    pub fn clear_grastate_seqno(&self, backup_dir: &Path) -> Result<()> {
        match self.inspect().grastate {
            FileState::Present(state) if state.clean_shutdown_position().is_some() => {
                self.write_grastate_without_seqno(state.uuid, backup_dir)
            }
            _ => Ok(()),
        }
    }

    fn write_grastate_without_seqno(&self, state_uuid: Uuid, backup_dir: &Path) -> Result<()> {
        let path = self.path.join(grastate::FILE_NAME);
        let before = match fs::read(&path) {
            Err(e) if e.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            other => other.with_context(|| format!("could not read {}", path.display()))?,
        };
        write_atomically(&backup_dir.join("grastate.dat.saved"), &before, 0o640)?;
        let confirmed = Grastate { version: "2.1".into(), uuid: state_uuid, seqno: -1, safe_to_bootstrap: false };
        write_atomically(&path, confirmed.render().as_bytes(), 0o640)
    }

    /// Removes `grastate.dat` and the gcache, so that Galera generates a new state UUID. Only done on an operator's
    /// request. `grastate.dat` is first copied to `backup_dir`.
    pub fn delete_grastate_and_gcache(&self, backup_dir: &Path) -> Result<()> {
        let path = self.path.join(grastate::FILE_NAME);
        if let Some(before) = read_if_exists(&path).with_context(|| format!("could not read {}", path.display()))? {
            write_atomically(&backup_dir.join("grastate.dat.saved"), before.as_bytes(), 0o640)?;
            remove_durably(&path)?;
        }
        remove_durably(&self.path.join(GCACHE_FILE_NAME))
    }

    /// Deletes the gcache pages of a stopped server. After a crash, Galera neither reads nor deletes them.
    pub fn remove_gcache_pages(&self) -> Result<()> {
        let is_page = |entry: &fs::DirEntry| entry.file_name().to_string_lossy().starts_with(GCACHE_PAGE_PREFIX);
        readable_entries(&self.path).filter(is_page).try_for_each(|page| remove_durably(&page.path()))
    }

    /// Sets `safe_to_bootstrap: 1`, without which Galera refuses `--wsrep-new-cluster`. Fails if `grastate.dat` is
    /// missing, corrupt or has a nil state UUID.
    pub fn set_safe_to_bootstrap(&self) -> Result<()> {
        match self.inspect().grastate {
            FileState::Present(state) if state.uuid.is_nil() => {
                bail!("grastate.dat has no state UUID; Galera would generate a new one")
            }
            FileState::Present(state) if state.safe_to_bootstrap => Ok(()),
            FileState::Present(state) => {
                let allowed = Grastate { safe_to_bootstrap: true, ..state };
                write_atomically(&self.path.join(grastate::FILE_NAME), allowed.render().as_bytes(), 0o640)
            }
            FileState::Absent => bail!("grastate.dat is missing; Galera would generate a new state UUID"),
            FileState::Corrupt(reason) => {
                bail!("grastate.dat is corrupt ({reason}); Galera would generate a new state UUID")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mariadbd::datadir::tests::temp_datadir;

    // Covers: K17
    #[test]
    fn gvwstate_is_moved_aside_and_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        dir.back_up_and_disable_gvwstate(backup_dir.path()).unwrap();
        fs::write(temp.path().join("gvwstate.dat"), "view").unwrap();
        assert_eq!(dir.read_gvwstate_text().unwrap().unwrap(), "view");
        dir.back_up_and_disable_gvwstate(backup_dir.path()).unwrap();
        assert_eq!(dir.inspect().saved_view, FileState::Absent);
        assert_eq!(fs::read(backup_dir.path().join("gvwstate.dat.saved")).unwrap(), b"view");
    }

    #[test]
    fn grastate_uuid_is_written_and_old_file_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        let path = temp.path().join("grastate.dat");
        let position: Position = "746e46f3-8f76-11e7-9c1c-a220eabab4ba:9".parse().unwrap();
        for before in [
            "",
            "garbage",
            &Grastate { version: "2.1".into(), uuid: Uuid::NIL, seqno: -1, safe_to_bootstrap: true }.render(),
        ] {
            fs::write(&path, before).unwrap();
            dir.write_grastate_uuid(position, backup_dir.path()).unwrap();
            assert_eq!(fs::read_to_string(backup_dir.path().join("grastate.dat.saved")).unwrap(), before);
            let state = dir.inspect().grastate.content().cloned().unwrap();
            assert_eq!((state.uuid, state.seqno, state.safe_to_bootstrap), (position.state_uuid(), -1, false));
        }
        fs::remove_file(&path).unwrap();
        dir.write_grastate_uuid(position, backup_dir.path()).unwrap();
        dir.set_safe_to_bootstrap().unwrap();
    }

    // Otherwise Galera would request an IST from the seqno in the file.
    #[test]
    fn grastate_seqno_is_cleared_and_old_file_backed_up() {
        let (temp, dir) = temp_datadir();
        let backup_dir = tempfile::tempdir().unwrap();
        let path = temp.path().join("grastate.dat");
        let state =
            |seqno| Grastate { version: "2.1".into(), uuid: Uuid::from_u128(7), seqno, safe_to_bootstrap: false };
        for (recorded, backed_up) in [(13, true), (-1, false)] {
            fs::write(&path, state(recorded).render()).unwrap();
            dir.clear_grastate_seqno(backup_dir.path()).unwrap();
            assert_eq!(dir.inspect().grastate, FileState::Present(state(-1)), "{recorded}");
            let backup_path = backup_dir.path().join("grastate.dat.saved");
            assert_eq!(
                fs::read_to_string(&backup_path).is_ok_and(|text| text == state(recorded).render()),
                backed_up,
                "{recorded}"
            );
            let _ = fs::remove_file(backup_path);
        }
        fs::remove_file(&path).unwrap();
        dir.clear_grastate_seqno(backup_dir.path()).unwrap();
        assert!(!path.exists());
    }

    #[test]
    fn safe_to_bootstrap_requires_known_state_uuid() {
        let (temp, dir) = temp_datadir();
        let path = temp.path().join("grastate.dat");
        assert!(dir.set_safe_to_bootstrap().is_err());
        fs::write(&path, "").unwrap();
        assert!(dir.set_safe_to_bootstrap().is_err());
        let state = |uuid: u128| Grastate {
            version: "2.1".into(),
            uuid: Uuid::from_u128(uuid),
            seqno: -1,
            safe_to_bootstrap: false,
        };
        fs::write(&path, state(0).render()).unwrap();
        assert!(dir.set_safe_to_bootstrap().is_err());
        fs::write(&path, state(7).render()).unwrap();
        dir.set_safe_to_bootstrap().unwrap();
        assert_eq!(dir.inspect().grastate, FileState::Present(Grastate { safe_to_bootstrap: true, ..state(7) }));
    }
}
