//! Certificates that are replaced on disk are taken into use, without a restart.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::log;

/// Pause between two looks at the files.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

/// Files that a program has read once.
#[derive(Debug)]
pub struct CertificateWatcher {
    files: Vec<PathBuf>,
    /// What is in use; none where that is not known.
    loaded_hash: Option<u64>,
    /// What was there at the last look.
    last_polled_hash: u64,
    /// What was refused last: that is told once.
    rejected_hash: Option<u64>,
}

impl CertificateWatcher {
    /// Of a program that is about to read them; or that was `adopted`, and may have read anything.
    pub fn new(files: Vec<PathBuf>, adopted: bool) -> CertificateWatcher {
        let last_polled_hash = hash_files(&files);
        CertificateWatcher {
            files,
            loaded_hash: (!adopted).then_some(last_polled_hash),
            last_polled_hash,
            rejected_hash: None,
        }
    }

    /// Has `renew` called on a thread whenever they have changed, until it succeeds. Fails where there is no thread.
    pub fn spawn(mut self, reload: impl Fn() -> Result<()> + Send + 'static) -> Result<()> {
        if self.files.is_empty() {
            return Ok(());
        }
        let watch_loop = move || {
            loop {
                std::thread::sleep(POLL_INTERVAL);
                match self.poll(&reload) {
                    Some(Ok(())) => log::info("certificates.renewed", &[]),
                    Some(Err(reason)) => log::warn("certificates.not_renewed", &[("why", &reason)]),
                    None => {}
                }
            }
        };
        std::thread::Builder::new()
            .name("certificates".into())
            .spawn(watch_loop)
            .map(drop)
            .context("watch certificates")
    }

    /// What there is to tell. A certificate and its key are not written in one moment: they must be the same twice.
    fn poll(&mut self, reload: impl Fn() -> Result<()>) -> Option<Result<(), String>> {
        let current_hash = hash_files(&self.files);
        if std::mem::replace(&mut self.last_polled_hash, current_hash) != current_hash
            || self.loaded_hash == Some(current_hash)
        {
            return None;
        }
        let result = reload().map_err(|e| format!("{e:#}"));
        // A part of what failed may be in use.
        self.loaded_hash = result.is_ok().then_some(current_hash);
        let before = std::mem::replace(&mut self.rejected_hash, result.is_err().then_some(current_hash));
        (result.is_ok() || before != self.rejected_hash).then_some(result)
    }
}

fn hash_files(files: &[PathBuf]) -> u64 {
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
        // At each look: what the file has, `x` being refused; and whether it is renewed (+) or that fails (-).
        let rows = [
            (false, "aaa", "   ", "nothing changes"),
            (true, "aaa", "+  ", "nobody knows what it has read"),
            (false, "bccc", "  + ", "not while it is written"),
            (false, "xxxaa", " -  +", "a failure is told once, and what is put back is read again"),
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
