//! Limits the number of `GRA_*.log` files in the data directory.
//!
//! MariaDB saves each write set that it fails to apply in such a file, and never deletes one. Most are harmless: a DDL
//! statement is replicated before it runs, so one that fails leaves a file on every other member. A member stops
//! applying after an inconsistency, so the file that explains it stays among the newest.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};
use host::log;

const KEPT_FILE_COUNT: usize = 100;
const CLEANUP_INTERVAL: Duration = Duration::from_secs(10);

/// Spawns a thread that deletes all but the newest `GRA_*.log` files, for the supervisor's lifetime.
pub(super) fn spawn_gra_log_cleanup(data_dir: PathBuf) -> Result<()> {
    let run = move || {
        let mut was_failing = false;
        loop {
            std::thread::sleep(CLEANUP_INTERVAL);
            let result = remove_old_gra_logs(&data_dir);
            if let (Err(e), false) = (&result, was_failing) {
                log::warn("gra_log_cleanup.failed", &[("reason", &format!("{e:#}"))]);
            }
            was_failing = result.is_err();
        }
    };
    std::thread::Builder::new().name("gra-log-cleanup".into()).spawn(run)?;
    Ok(())
}

fn remove_old_gra_logs(data_dir: &Path) -> Result<()> {
    // The directory is briefly absent during a quarantine, and the supervisor reports it if it is unreadable.
    let entries = fs::read_dir(data_dir).into_iter().flatten().flatten();
    let mut files: Vec<_> = entries
        .filter(|entry| entry.file_name().to_str().is_some_and(|n| n.starts_with("GRA_") && n.ends_with(".log")))
        .filter_map(|entry| Some((entry.metadata().ok()?.modified().ok()?, entry.path())))
        .collect();
    files.sort();
    for (_, path) in files.iter().rev().skip(KEPT_FILE_COUNT) {
        fs::remove_file(path).with_context(|| format!("could not remove {}", path.display()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;

    #[test]
    fn only_the_oldest_gra_logs_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let logs = (0..=KEPT_FILE_COUNT).rev().map(|thread| format!("GRA_{thread}_7_v2.log"));
        let names: Vec<String> = ["GRA_database".into(), "tc.log".into()].into_iter().chain(logs).collect();
        for (name, seconds) in names.iter().zip(0..) {
            let file = fs::File::create(dir.path().join(name)).unwrap();
            file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)).unwrap();
        }
        remove_old_gra_logs(dir.path()).unwrap();
        let removed: Vec<&String> = names.iter().filter(|name| !dir.path().join(name).exists()).collect();
        assert_eq!(removed, ["GRA_100_7_v2.log"]);
    }
}
