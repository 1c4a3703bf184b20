//! Keeps the data in a sibling of the data directory.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use protocol::types::datadir::{ABANDONED_PREFIX, QUARANTINE_PREFIX};

use super::DataDir;
use crate::files::{rename_durably, sync_filesystem};

impl DataDir {
    /// Renames the data directory to `<data directory>.<suffix>` and returns the new path. The rename is atomic, so a
    /// crash cannot leave a partial data directory.
    pub fn quarantine(&self, suffix: &str) -> Result<PathBuf> {
        let target = self.sibling_path(suffix);
        rename_durably(&self.path, &target)?;
        Ok(target)
    }

    /// Makes `<data directory>.<suffix>` a copy of hard links, which keeps the files that an SST unlinks.
    pub fn link_into_sibling(&self, suffix: &str) -> Result<PathBuf> {
        fn link_tree(from: &Path, to: &Path) -> std::io::Result<()> {
            fs::create_dir(to)?;
            for entry in fs::read_dir(from)? {
                let entry = entry?;
                let (source, target) = (entry.path(), to.join(entry.file_name()));
                match source.extension().and_then(|extension| extension.to_str()) {
                    _ if entry.file_type()?.is_dir() => link_tree(&source, &target)?,
                    // The SST script keeps these files, and Galera and the server write to them again.
                    Some("cache" | "dat" | "tmp" | "pid") => {}
                    Some("log") => drop(fs::copy(source, target)?),
                    _ => fs::hard_link(source, target)?,
                }
            }
            Ok(())
        }
        let (partial, target) = (self.sibling_path("linking"), self.sibling_path(suffix));
        let cleared = if partial.exists() { fs::remove_dir_all(&partial) } else { Ok(()) };
        cleared
            .and_then(|()| link_tree(&self.path, &partial))
            .with_context(|| format!("could not link the data into {}", partial.display()))?;
        sync_filesystem(&partial)?;
        rename_durably(&partial, &target)?;
        Ok(target)
    }

    /// Lists the quarantined and abandoned data directories next to this one.
    pub fn list_quarantined_and_abandoned_dirs(&self) -> Vec<PathBuf> {
        let (Some(parent), Some(name)) = (self.path.parent(), self.path.file_name()) else { return Vec::new() };
        let prefix = format!("{}.", name.to_string_lossy());
        let is_quarantined = |path: &PathBuf| {
            let name = path.file_name().map(|n| n.to_string_lossy().into_owned()).unwrap_or_default();
            name.strip_prefix(&prefix)
                .is_some_and(|rest| rest.starts_with(QUARANTINE_PREFIX) || rest.starts_with(ABANDONED_PREFIX))
        };
        let entries = fs::read_dir(parent).into_iter().flatten().flatten().map(|entry| entry.path());
        let mut found: Vec<PathBuf> = entries.filter(is_quarantined).collect();
        found.sort();
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mariadbd::datadir::tests::temp_datadir;

    // Covers: G14
    #[test]
    fn quarantined_datadir_is_preserved_and_listed() {
        let (temp, _) = temp_datadir();
        let dir = DataDir::new(temp.path().join("data"));
        fs::create_dir_all(temp.path().join("data/shop")).unwrap();
        fs::write(temp.path().join("data/shop/t.ibd"), "12345").unwrap();
        fs::create_dir(temp.path().join("data.initializing")).unwrap();
        assert_eq!(dir.size_bytes().unwrap(), 5);
        let quarantined = dir.quarantine("quarantined-1").unwrap();
        assert!(!temp.path().join("data").exists());
        assert_eq!(fs::read(quarantined.join("shop/t.ibd")).unwrap(), b"12345");
        assert_eq!(dir.list_quarantined_and_abandoned_dirs(), [quarantined]);
    }
}
