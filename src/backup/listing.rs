//! What is in the store, for a person.

use anyhow::{Result, ensure};

use super::job::Job;
use super::source::{Source, choose};
use crate::cluster::backup::going_back::present_histories;
use crate::cluster::backup::kept::Kept;
use crate::cluster::backup::line::path;
use crate::cluster::backup::replay::Target;
use crate::cluster::observation::MemberView;
use crate::exit::Exit;
use crate::galera::moment::Moment;
use crate::say;
use crate::words::backup::{Told, row};

/// The backups, the newest first.
pub fn backups(job: &Job) -> Result<Exit> {
    let (stock, segments) = (job.shelf.stock()?, job.shelf.segments(None)?);
    say!("{}", Told::Stock(stock.kept.len(), &job.shelf));
    let present = present_histories(job.look().iter().filter_map(MemberView::seen));
    for kept in stock.kept.iter().rev() {
        let reach = kept.backup.point.as_ref().and_then(|point| Some(path(point, &segments).last()?.last));
        say!("\n{}", row(kept, reach, &present));
    }
    stock.unreadable.iter().for_each(|name| say!("\n{}", Told::Unreadable(name)));
    Ok(Exit::Done)
}

/// The transactions that follow a backup; with `since`, those from then on.
pub fn transactions(job: &Job, backup: Option<&str>, since: Option<Moment>) -> Result<Exit> {
    let kept =
        choose(&job.shelf, backup, since.map_or(Target::End, |since| Target::Time(Moment(since.0.saturating_sub(1)))))?;
    say!("{}", Told::Follows(&kept.backup.name));
    let Source { kept, replay, .. } = Source::read(&job.shelf, kept, Target::End, |it| {
        if Some(it.time) >= since {
            say!("{it}");
        }
    })?;
    let line = |of: &Kept| of.backup.point.as_ref().map(|point| point.line.clone());
    let all = job.shelf.stock()?.kept;
    let next = all.iter().find(|it| it.backup.number > kept.backup.number && line(it) != line(&kept));
    let end = replay.last.map_or(kept.backup.at, |last| last.time);
    say!("{}", Told::LogsEnd(end, next.map(|it| it.backup.name.as_str())));
    Ok(Exit::Done)
}

/// Removes one that no rule removes: the last of an earlier history, or one that is not whole.
pub fn remove(job: &Job, name: &str) -> Result<Exit> {
    let stock = job.shelf.stock()?;
    let mut names = stock.kept.iter().map(|kept| &kept.backup.name).chain(&stock.unreadable);
    ensure!(names.any(|it| it == name), "there is no backup {name} in {}", job.shelf);
    job.shelf.remove(name)?;
    job.shelf.remove_unneeded_logs()?;
    say!("{}", Told::Removed(name));
    Ok(Exit::Done)
}
