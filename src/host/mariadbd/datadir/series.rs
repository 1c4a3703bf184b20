//! The files that record which MariaDB release series has opened and upgraded the data.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use galera::release_series::{ReleaseSeries, SERIES_MARKER_FILE, UPGRADE_INFO_FILES};

use super::DataDir;
use crate::files::{read_if_exists, remove_durably, write_atomically};

impl DataDir {
    /// Returns the newest MariaDB release series that is known to have opened this data directory.
    pub fn newest_series_that_opened_data(&self) -> Result<Option<ReleaseSeries>> {
        let read_series =
            |name: &&str| ReleaseSeries::find_in_version_text(&fs::read_to_string(self.path.join(name)).ok()?);
        Ok(UPGRADE_INFO_FILES.iter().filter_map(read_series).max().max(self.read_series_marker()?))
    }

    /// Copies the upgrade info files to where `mariadb-backup` finds them, so that SSTs and backups carry the version of
    /// their system tables. Call it after `mariadb-upgrade` has succeeded.
    pub fn export_upgrade_info(&self) -> Result<()> {
        for name in UPGRADE_INFO_FILES {
            let copy = self.upgrade_info_copy(name);
            match read_upgrade_info(&self.path.join(name))? {
                info if info == read_upgrade_info(&copy)? => {}
                Some(info) => write_atomically(&copy, info.as_bytes(), 0o640)?,
                None => remove_durably(&copy)?,
            }
        }
        Ok(())
    }

    /// Recreates the upgrade info files from their [copies](Self::export_upgrade_info), if the data arrived without any.
    pub fn import_upgrade_info(&self) -> Result<()> {
        if UPGRADE_INFO_FILES.iter().any(|name| self.path.join(name).exists()) {
            return Ok(());
        }
        for name in UPGRADE_INFO_FILES {
            if let Some(info) = read_upgrade_info(&self.upgrade_info_copy(name))? {
                write_atomically(&self.path.join(name), info.as_bytes(), 0o640)?;
            }
        }
        Ok(())
    }

    /// `mariadb-backup` copies only files with known extensions. The server reads no `.opt` file but `db.opt`.
    fn upgrade_info_copy(&self, name: &str) -> PathBuf {
        self.path.join("mysql").join(format!("{name}.opt"))
    }

    fn read_series_marker(&self) -> Result<Option<ReleaseSeries>> {
        let path = self.path.join(SERIES_MARKER_FILE);
        let read = || ReleaseSeries::try_from(fs::read_to_string(&path)?).map_err(anyhow::Error::msg);
        path.exists().then(read).transpose().with_context(|| format!("could not read {}", path.display()))
    }

    /// Records that a server of release `series` is about to open the data. The oldest supported series needs no
    /// marker.
    pub fn write_release_series_marker(&self, series: ReleaseSeries) -> Result<()> {
        if series <= self.read_series_marker()?.unwrap_or(ReleaseSeries::V10_11) {
            return Ok(());
        }
        write_atomically(&self.path.join(SERIES_MARKER_FILE), format!("{series}\n").as_bytes(), 0o640)
    }
}

fn read_upgrade_info(path: &Path) -> Result<Option<String>> {
    read_if_exists(path).with_context(|| format!("could not read {}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn upgrade_info_returns_only_to_data_that_has_none() {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::new(dir.path());
        let [new, old] = UPGRADE_INFO_FILES.map(|name| dir.path().join(name));
        fs::create_dir(dir.path().join("mysql")).unwrap();
        fs::write(&old, "10.11.19-MariaDB").unwrap();
        data.export_upgrade_info().unwrap();

        // What an upgrade to the next series does.
        fs::remove_file(&old).unwrap();
        fs::write(&new, "11.8.10-MariaDB").unwrap();
        data.import_upgrade_info().unwrap();
        assert!(!old.exists());
        data.export_upgrade_info().unwrap();

        // What an SST does.
        fs::remove_file(&new).unwrap();
        data.import_upgrade_info().unwrap();
        assert_eq!((fs::read_to_string(&new).unwrap().as_str(), old.exists()), ("11.8.10-MariaDB", false));
    }

    #[test]
    fn latest_series_is_recorded_without_changing_fingerprint() {
        let dir = tempfile::tempdir().unwrap();
        let data = DataDir::new(dir.path());
        fs::write(dir.path().join("mysql_upgrade_info"), "10.11.19-MariaDB").unwrap();
        let (old, new, fingerprint) = (ReleaseSeries::V10_11, ReleaseSeries::V11_8, data.fingerprint().unwrap());
        for (server, expected) in [(old, old), (new, new), (old, new)] {
            data.write_release_series_marker(server).unwrap();
            assert_eq!(
                (data.newest_series_that_opened_data().unwrap(), data.fingerprint().unwrap()),
                (Some(expected), fingerprint)
            );
        }
        fs::write(dir.path().join(SERIES_MARKER_FILE), "").unwrap();
        assert!(data.newest_series_that_opened_data().is_err());
    }
}
