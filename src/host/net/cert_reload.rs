//! Reloads TLS certificates without a restart when their files change.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::log;

const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Polls certificate and key files and triggers a reload when their contents change.
#[derive(Debug)]
pub struct CertificateWatcher {
    files: Vec<PathBuf>,
    /// Hash of the files that are in use; `None` if unknown.
    loaded_hash: Option<u64>,
    last_polled_hash: u64,
    /// Hash of the files that last failed to load, so that each failure is logged only once.
    rejected_hash: Option<u64>,
}

impl CertificateWatcher {
    /// Creates a watcher for a process that is about to load `files`. Set `adopted` if the process was already running:
    /// its certificates are then unknown and get reloaded.
    pub fn new(files: Vec<PathBuf>, adopted: bool) -> CertificateWatcher {
        let last_polled_hash = hash_files(&files);
        CertificateWatcher {
            files,
            loaded_hash: (!adopted).then_some(last_polled_hash),
            last_polled_hash,
            rejected_hash: None,
        }
    }

    /// Starts a thread that calls `reload` after each change to the files, and retries until it succeeds. Fails if the
    /// thread cannot be spawned.
    pub fn spawn(mut self, reload: impl Fn() -> Result<()> + Send + 'static) -> Result<()> {
        if self.files.is_empty() {
            return Ok(());
        }
        let watch_loop = move || {
            loop {
                std::thread::sleep(POLL_INTERVAL);
                match self.poll(&reload) {
                    Some(Ok(())) => log::info("certificates.reloaded", &[]),
                    Some(Err(reason)) => log::warn("certificates.reload_failed", &[("reason", &reason)]),
                    None => {}
                }
            }
        };
        std::thread::Builder::new()
            .name("certificates".into())
            .spawn(watch_loop)
            .map(drop)
            .context("could not watch certificates")
    }

    /// Reloads the files if they have changed, and returns the result if it should be logged. A certificate and its key
    /// are not replaced atomically, so the files must be identical in two consecutive polls.
    fn poll(&mut self, reload: impl Fn() -> Result<()>) -> Option<Result<(), String>> {
        let current_hash = hash_files(&self.files);
        if std::mem::replace(&mut self.last_polled_hash, current_hash) != current_hash
            || self.loaded_hash == Some(current_hash)
        {
            return None;
        }
        let result = reload().map_err(|e| format!("{e:#}"));
        // A failed reload may have been partly applied, so the loaded state becomes unknown.
        self.loaded_hash = result.is_ok().then_some(current_hash);
        let before = std::mem::replace(&mut self.rejected_hash, result.is_err().then_some(current_hash));
        (result.is_ok() || before != self.rejected_hash).then_some(result)
    }
}

pub(crate) fn hash_files(files: &[PathBuf]) -> u64 {
    let mut hasher = DefaultHasher::new();
    files.iter().for_each(|file| fs::read(file).ok().hash(&mut hasher));
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;

    #[test]
    fn changed_files_are_reloaded_once_stable() {
        // One character per poll: the file's content (`x` is invalid), and whether the reload succeeds (+) or fails
        // (-).
        let rows = [
            (false, "aaa", "   ", "nothing changes"),
            (true, "aaa", "+  ", "an adopted process is reloaded once"),
            (false, "bccc", "  + ", "no reload while the file keeps changing"),
            (false, "xxxaa", " -  +", "a failure is logged once, and the restored file is reloaded"),
        ];
        check_all_rows(rows, |(adopted, contents, expected, case)| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("server.pem");
            fs::write(&file, "a").unwrap();
            let mut watcher = CertificateWatcher::new(vec![file.clone()], adopted);
            let poll = |content: char| {
                fs::write(&file, content.to_string()).unwrap();
                let outcome = watcher.poll(|| (content != 'x').then_some(()).context("no certificate"));
                outcome.map_or(' ', |result| if result.is_ok() { '+' } else { '-' })
            };
            assert_eq!(contents.chars().map(poll).collect::<String>(), expected, "{case}");
        });
    }
}
