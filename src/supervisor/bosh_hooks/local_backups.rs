//! Finds the backups on the persistent disk by their files. That also works while the `backup` job is stopped, and after
//! it has been removed or given another storage.

use std::path::Path;

use host::files::disk_usage::readable_entries;
use protocol::rules::last_backup::LocalBackup;

const MAX_DEPTH: usize = 8;

/// Lists the complete backups below `dir`, except in `skipped`. A repository keeps each in `full/NAME`.
pub(super) fn find_local_backups(dir: &Path, skipped: &Path) -> Vec<LocalBackup> {
    let (mut found, mut pending) = (Vec::new(), vec![(dir.to_owned(), 0)]);
    while let Some((dir, depth)) = pending.pop() {
        for entry in readable_entries(&dir).filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir())) {
            let path = entry.path();
            if dir.ends_with("full") && path.join("backup.json").is_file() {
                let is_verified =
                    readable_entries(&path).any(|file| file.file_name().to_string_lossy().starts_with("verified-"));
                found.push(LocalBackup { name: entry.file_name().to_string_lossy().into_owned(), is_verified });
            } else if depth < MAX_DEPTH && path != skipped {
                pending.push((path, depth + 1));
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn complete_backups_are_found_in_any_directory() {
        let disk = tempfile::tempdir().unwrap();
        for file in [
            "backups/db/full/1/backup.json",
            "backups/db/full/1/verified-000001.json",
            "backups/db/full/2/data.mbstream.zst",
            "my/own/db/full/3/backup.json",
            "data/full/4/backup.json",
        ] {
            let path = disk.path().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, "").unwrap();
        }
        let found = find_local_backups(disk.path(), &disk.path().join("data"));
        let mut found: Vec<_> = found.iter().map(|backup| (&*backup.name, backup.is_verified)).collect();
        found.sort_unstable();
        assert_eq!(found, [("1", true), ("3", false)]);
    }
}
