//! What monit runs on each member: it keeps the schedules, ships logs, and tells the agent how all that goes.
//!
//! Each of these has a thread, since the store may hang, and so may the server.

mod scheduling;

use std::path::Path;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::Result;

use super::job::Job;
use super::shipping;
use crate::cluster::backup::duty::ships;
use crate::cluster::backup::kept::Kept;
use crate::cluster::backup::protection::{Backups, Brief, Failure, Shipping, Task};
use crate::cluster::leading::synced;
use crate::cluster::observation::MemberView;
use crate::exit::Exit;
use crate::host::{backups, clock};
use crate::log;
use crate::peers::client::Client;

/// So many backups are told of, and the newest proven one.
const TOLD: usize = 5;

struct Keeper<'a> {
    job: &'a Job,
    begun: Instant,
    known: Mutex<Known>,
}

#[derive(Default)]
struct Known {
    /// As the store was last seen.
    kept: Option<Vec<Kept>>,
    /// Of this VM's server.
    version: Option<String>,
    /// Why it was not seen since.
    unlisted: Option<Failure>,
    writer: bool,
    shipping: Shipping,
    /// All that was committed until then is shipped.
    shipped: Option<Instant>,
    /// What a schedule began and failed at, and until when it is not tried again.
    failed: Vec<(Task, Instant)>,
}

/// Runs until it is killed. `config` is for the runs that it starts, which end with it.
pub fn keep(job: &Job, config: &Path) -> Result<Exit> {
    let shipping = if job.config.ship_logs { Shipping::StandsBy } else { Shipping::Off };
    let keeper = Keeper { job, begun: Instant::now(), known: Mutex::new(Known { shipping, ..Known::default() }) };
    std::thread::scope(|threads| {
        threads.spawn(|| keeper.keep_schedules(config));
        if job.config.ship_logs {
            threads.spawn(|| keeper.ship());
        }
        let mut was_told = true;
        loop {
            let told = backups::tell(&job.member.paths.run_dir, &keeper.report());
            if let (Err(e), true) = (&told, was_told) {
                log::warn("backup.untold", &[("why", &format!("{e:#}"))]);
            }
            was_told = told.is_ok();
            sleep(backups::TOLD_EVERY);
        }
    })
}

impl Keeper<'_> {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn look(&self) -> Vec<MemberView> {
        Client::of(&self.job.member).observe_latest(&self.job.member.cluster.members.iter().collect::<Vec<_>>())
    }

    fn ship(&self) {
        let (me, mut end) = (&self.job.member.instance, None);
        loop {
            let (begun, views, kept) = (Instant::now(), self.look(), self.known().kept.clone());
            let before = self.known().shipping.clone();
            // Others ship past that change. This member must not go on from there, with rows of its new tables.
            let altered = kept.iter().flatten().last().is_some_and(|newest| before.is_altered_since(&newest.backup));
            let came = match kept.filter(|_| ships(&views, me)) {
                _ if altered => Ok(before),
                Some(kept) => shipping::round(self.job, &kept, &mut end),
                None => {
                    end = None;
                    Ok(Shipping::StandsBy)
                }
            };
            let now = came.unwrap_or_else(|e| Shipping::Fails { why: format!("{e:#}") });
            let mut known = self.known();
            // A donor may have applied nothing for hours.
            if now == Shipping::Ships && views.iter().any(|view| view.member.name == *me && synced(view)) {
                known.shipped = Some(begun);
            }
            if std::mem::discriminant(&now) != std::mem::discriminant(&known.shipping) {
                log::info("backup.shipping", &[("state", &now)]);
            }
            known.shipping = now;
            drop(known);
            sleep(self.job.config.interval);
        }
    }

    fn resting(&self) -> Vec<Task> {
        let mut known = self.known();
        known.failed.retain(|(_, until)| Instant::now() < *until);
        known.failed.iter().map(|(task, _)| *task).collect()
    }

    fn report(&self) -> Backups {
        let (config, now, mut resting) = (&self.job.config, clock::now(), self.resting());
        // Before and after: a run that begins or ends in between was not killed.
        let (before, failures) = (self.job.at_work(), [Task::Take, Task::Verify].map(|task| self.job.failure(task)));
        let at_work = self.job.at_work().or(before);
        let known = self.known();
        let kept = known.kept.as_deref().unwrap_or_default();
        let stands = |it: &Failure| !(it.why.is_empty() && at_work.is_some()) && it.stands(kept);
        let [take, verify] = failures.map(|failure| failure.filter(stands));
        let verify = verify.or_else(|| Failure::of_newest(kept, &self.job.member.instance));
        let failures = [known.unlisted.clone(), take, verify].into_iter().flatten().collect();
        if known.unlisted.is_some() {
            resting = vec![Task::Take, Task::Verify];
        }
        let usable =
            |it: &Kept| !it.is_damaged() && known.version.as_ref().is_none_or(|now| it.backup.is_of_series(now));
        let proven = kept.iter().rposition(|it| it.proven().is_some());
        let told = |(place, it): &(usize, &Kept)| usable(it) && (place + TOLD >= kept.len() || proven == Some(*place));
        let brief = |(_, it): (usize, &Kept)| Brief {
            name: it.backup.name.clone(),
            position: it.backup.position,
            seconds: now.since(it.backup.at) / 1000,
            proven: it.proven().is_some(),
            has_point: it.backup.point.is_some(),
        };
        // Its round hangs, or it lags: another member is to ship.
        let late = known.shipped.is_none_or(|when| when.elapsed() > 3 * config.interval + Duration::from_secs(3));
        Backups {
            at_work,
            resting,
            writer: known.writer,
            kept: kept.iter().enumerate().filter(told).map(brief).collect(),
            failures,
            shipping: if known.shipping == Shipping::Ships && late {
                Shipping::StandsBy
            } else {
                known.shipping.clone()
            },
            shipped_seconds: known.shipped.map(|when| when.elapsed().as_secs()),
            up_seconds: self.begun.elapsed().as_secs(),
            proven_within: config.proven_within.as_secs(),
            shipped_within: config.shipped_within.as_secs(),
        }
    }
}
