//! Certificates that are replaced on disk are taken into use, without a restart.

use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};

use crate::log;

/// Pause between two looks at the files.
const EVERY: Duration = Duration::from_secs(3);

/// Files that a program has read once.
#[derive(Debug)]
pub struct Renewal {
    files: Vec<PathBuf>,
    /// What is in use; none where that is not known.
    used: Option<u64>,
    /// What was there at the last look.
    seen: u64,
    /// What was refused last: that is told once.
    refused: Option<u64>,
}

impl Renewal {
    /// Of a program that is about to read them; or that was `adopted`, and may have read anything.
    pub fn of(files: Vec<PathBuf>, adopted: bool) -> Renewal {
        let seen = print(&files);
        Renewal { files, used: (!adopted).then_some(seen), seen, refused: None }
    }

    /// Has `renew` called on a thread whenever they have changed, until it succeeds. Fails where there is no thread.
    pub fn watch(mut self, renew: impl Fn() -> Result<()> + Send + 'static) -> Result<()> {
        if self.files.is_empty() {
            return Ok(());
        }
        let watching = move || {
            loop {
                std::thread::sleep(EVERY);
                match self.look(&renew) {
                    Some(Ok(())) => log::info("certificates.renewed", &[]),
                    Some(Err(why)) => log::warn("certificates.not_renewed", &[("why", &why)]),
                    None => {}
                }
            }
        };
        std::thread::Builder::new().name("certificates".into()).spawn(watching).map(drop).context("watch certificates")
    }

    /// What there is to tell. A certificate and its key are not written in one moment: they must be the same twice.
    fn look(&mut self, renew: impl Fn() -> Result<()>) -> Option<Result<(), String>> {
        let now = print(&self.files);
        if std::mem::replace(&mut self.seen, now) != now || self.used == Some(now) {
            return None;
        }
        let done = renew().map_err(|e| format!("{e:#}"));
        // A part of what failed may be in use.
        self.used = done.is_ok().then_some(now);
        let before = std::mem::replace(&mut self.refused, done.is_err().then_some(now));
        (done.is_ok() || before != self.refused).then_some(done)
    }
}

fn print(files: &[PathBuf]) -> u64 {
    let mut hasher = DefaultHasher::new();
    files.iter().for_each(|file| fs::read(file).ok().hash(&mut hasher));
    hasher.finish()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::every;

    #[test]
    fn what_has_changed_and_stays_so_is_taken() {
        // At each look: what the file has, `x` being refused; and whether it is renewed (+) or that fails (-).
        let rows = [
            (false, "aaa", "   ", "nothing changes"),
            (true, "aaa", "+  ", "nobody knows what it has read"),
            (false, "bccc", "  + ", "not while it is written"),
            (false, "xxxaa", " -  +", "a failure is told once, and what is put back is read again"),
        ];
        every(rows, |(adopted, contents, expected, why)| {
            let dir = tempfile::tempdir().unwrap();
            let file = dir.path().join("server.pem");
            fs::write(&file, "a").unwrap();
            let mut renewal = Renewal::of(vec![file.clone()], adopted);
            let look = |content: char| {
                fs::write(&file, content.to_string()).unwrap();
                let told = renewal.look(|| (content != 'x').then_some(()).context("no certificate"));
                told.map_or(' ', |done| if done.is_ok() { '+' } else { '-' })
            };
            assert_eq!(contents.chars().map(look).collect::<String>(), expected, "{why}");
        });
    }
}
