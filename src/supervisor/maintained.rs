//! What this supervisor hears of maintenance. What is allowed then is answered in [`crate::cluster::maintenance`].

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::Result;
use serde_json::json;

use super::Supervising;
use crate::cluster::maintenance::heeding::{Heeding, LONGEST_PERMIT};
use crate::cluster::maintenance::{Act, By, InForce, Kept, Mode, may};
use crate::cluster::observation::MemberView;
use crate::host::clock::seconds_since_epoch;
use crate::host::files::{remove_durably, write_atomically};
use crate::host::socket::Reply;
use crate::log;
use crate::words::replies::Answer;

/// BOSH's pre-start leaves word here that BOSH starts this member. monit runs no pre-start, nor does a reboot.
fn mark_in(run_dir: &Path) -> PathBuf {
    run_dir.join("started-by-bosh")
}

/// BOSH is about to start this member, on behalf of a person who named it.
pub fn started_by_bosh(run_dir: &Path) -> Result<()> {
    write_atomically(&mark_in(run_dir), b"", 0o640)
}

/// For a supervisor that begins; the word that BOSH left is good for one.
pub(super) fn heeding(run_dir: &Path) -> Heeding {
    let (mark, mut heeding) = (mark_in(run_dir), Heeding::default());
    // A mark that cannot be removed would be good for more than one start.
    if mark.exists() && remove_durably(&mark).is_ok() {
        heeding.permit("BOSH's start", Instant::now() + LONGEST_PERMIT);
    }
    heeding
}

impl Supervising {
    fn kept(&self) -> Kept {
        self.store.maintenance(seconds_since_epoch(), &self.config.cluster)
    }

    /// Another look at the others, or at itself where nobody is asked: is this member in maintenance?
    pub(super) fn attend(&mut self, views: &[MemberView]) {
        let mut mode = Mode::of(views.iter().filter_map(MemberView::seen));
        mode.hear(&self.me.name, &self.kept());
        self.maintained.look(mode.reason_for(&self.me.name).is_some());
    }

    /// The maintenance for which no order is obeyed now, if so.
    pub(super) fn kept_from_obeying(&self) -> Option<InForce> {
        let by = if self.maintained.stance(Instant::now()).permit.is_some() { By::Person } else { By::Itself };
        may(Act::Obey, by, &self.me.name, &Mode::kept_by(&self.me.name, &self.kept())).err()
    }

    /// A person lets this member start, or obey, although maintenance is on.
    pub(super) fn permit(&mut self, by: &str, reason: &str, seconds: u64) -> Reply {
        if by.trim().is_empty() || reason.trim().is_empty() {
            return Reply::refused("by and reason: expected some words, found none");
        }
        let lasts = Duration::from_secs(seconds);
        if lasts.is_zero() || lasts > LONGEST_PERMIT {
            return Reply::refused(format!("seconds: expected 1 to {}, found {seconds}", LONGEST_PERMIT.as_secs()));
        }
        log::warn("maintenance.permit", &[("by", &by), ("reason", &reason), ("seconds", &seconds)]);
        self.journal.record("maintenance.permit", json!({ "by": by, "reason": reason, "seconds": seconds }));
        self.maintained.permit(by, Instant::now() + lasts);
        Reply::done(Answer::Permitted(&self.me.name))
    }

    /// The same where a person acts on this very member.
    pub(super) fn permit_own(&mut self, by: &str) {
        self.maintained.permit(by, Instant::now() + LONGEST_PERMIT);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn q21_the_word_that_bosh_left_is_good_for_one_start() {
        let dir = tempfile::tempdir().unwrap();
        let is_let = || heeding(dir.path()).stance(Instant::now()).permit.is_some();
        assert!(!is_let(), "monit starts it");
        started_by_bosh(dir.path()).unwrap();
        assert_eq!([is_let(), is_let()], [true, false], "BOSH does, then monit again");
    }
}
