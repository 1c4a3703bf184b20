//! Looks at the store, and starts the run that is due, if this member is the one. The store is the only memory of that.

use std::path::Path;
use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result};

use super::Keeper;
use crate::backup::config::Schedule;
use crate::backup::moving::{Running, tied};
use crate::backup::unpacking;
use crate::cluster::backup::duty::{Timetable, due};
use crate::cluster::backup::kept::Kept;
use crate::cluster::backup::protection::{Failure, Task};
use crate::exit::Exit;
use crate::host::clock;
use crate::log;
use crate::peers::handover::is_writer;

/// In so many looks in a row a run must be due here: what members say of each other is a few seconds old.
const LOOKS: u32 = 4;
/// The same where this member stands in for the last one, which BOSH may only be updating.
const LOOKS_IN_ITS_PLACE: u32 = 30;
/// After a failure a member rests for so many intervals, and for four times as long as the run took.
const RESTS: u32 = 60;

impl Keeper<'_> {
    pub(super) fn keep_schedules(&self, config: &Path) {
        let (mut run, mut looks, mut version) = (None::<(Task, Running, Instant)>, 0, None);
        let mut due_before = None;
        loop {
            run = run.and_then(|(task, mut child, begun)| match child.0.try_wait() {
                Ok(None) => Some((task, child, begun)),
                ended => {
                    self.ended(task, begun, ended.is_ok_and(|status| status.is_some_and(|it| it.success())));
                    None
                }
            });
            let idle = run.is_none() && self.job.at_work().is_none();
            if idle && unpacking::is_left(self.job) {
                let cleared = self.job.alone(Task::Verify, || unpacking::clear(self.job).map(|()| Exit::Done));
                log::info("backup.leftovers", &[("removed", &cleared.is_ok())]);
            }
            version = version.or_else(|| unpacking::server_version(self.job).ok());
            self.known().version.clone_from(&version);
            let writer = is_writer(&self.job.member);
            self.known().writer = writer;
            let task = self.list().filter(|_| idle).and_then(|kept| self.due(&kept, version.as_deref()));
            looks = if task.is_some() && task == due_before { looks + 1 } else { 1 };
            due_before = task;
            if let Some(task) = task.filter(|_| looks >= if self.job.is_last() { LOOKS } else { LOOKS_IN_ITS_PLACE }) {
                log::info("backup.due", &[("task", &format!("{task:?}"))]);
                match start(config, task) {
                    Ok(child) => run = Some((task, child, Instant::now())),
                    Err(e) => log::error("backup.not_started", &[("why", &format!("{e:#}"))]),
                }
                looks = 0;
            }
            std::thread::sleep(self.job.config.interval);
        }
    }

    fn list(&self) -> Option<Vec<Kept>> {
        let listed = self.job.shelf.stock();
        let mut known = self.known();
        let failure =
            listed.as_ref().err().map(|e| Failure { task: Task::List, at: clock::now(), why: format!("{e:#}") });
        if let (Some(failure), None) = (&failure, &known.unlisted) {
            log::warn("backup.unlisted", &[("why", &failure.why)]);
        }
        known.unlisted = failure;
        Some(known.kept.insert(listed.ok()?.kept).clone())
    }

    fn due(&self, kept: &[Kept], version: Option<&str>) -> Option<Task> {
        let (config, now) = (&self.job.config, clock::now());
        let slot = |schedule: &Option<Schedule>| schedule.as_ref()?.last_before(now);
        let (take, verify) = (slot(&config.schedule), slot(&config.verify_schedule));
        if take.or(verify).is_none() && !config.ship_logs {
            return None;
        }
        let table = Timetable { now, take, verify, ship_logs: config.ship_logs, version };
        let resting = self.resting();
        due(&table, kept, &self.look(), &self.job.member.instance).into_iter().find(|task| !resting.contains(task))
    }

    fn ended(&self, task: Task, begun: Instant, well: bool) {
        if well {
            return log::info("backup.done", &[("task", &format!("{task:?}"))]);
        }
        let why = self.job.failure(task).map(|failure| failure.to_string()).unwrap_or_default();
        log::error("backup.failed", &[("task", &format!("{task:?}")), ("why", &why)]);
        self.known().failed.push((task, Instant::now() + RESTS * self.job.config.interval + 4 * begun.elapsed()));
    }
}

/// A process of its own: what hangs in it ends with it, and so does its memory.
fn start(config: &Path, task: Task) -> Result<Running> {
    let program = std::env::args_os().next().context("find this program")?;
    let mut run = tied(Path::new(&program));
    run.arg("--config").arg(config).arg(if task == Task::Take { "take" } else { "verify" });
    Running::start(run.env_remove("MALLOC_ARENA_MAX").stdout(Stdio::null()).stderr(Stdio::null()))
}
