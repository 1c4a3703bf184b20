//! What is restored: a backup, and so much of the logs as leads to the moment that a person named.

use anyhow::{Context, Result, anyhow, bail};
use clap::Args;

use super::events::Events;
use super::shelf::{Shelf, key_of};
use crate::cli;
use crate::cluster::backup::kept::Kept;
use crate::cluster::backup::line::{Segment, end_of, path};
use crate::cluster::backup::replay::{Replay, Sifting, Target, Unreached};
use crate::galera::binlog::{Gtid, Mark, Part, Transaction};
use crate::galera::moment::Moment;
use crate::words::backup::Told;

/// What a person asks for.
#[derive(Debug, Clone, Default, Args)]
pub struct Wanted {
    /// The backup's name; the newest that fits where none is given
    pub backup: Option<String>,
    /// Apply the logs up to this second, in UTC
    #[arg(long, value_name = "TIME", value_parser = cli::moment, group = "target")]
    to_time: Option<Moment>,
    /// Apply the logs up to this transaction, and with it
    #[arg(long, value_name = "GTID", group = "target")]
    to_gtid: Option<Gtid>,
    /// Apply the logs up to this transaction, and without it
    #[arg(long, value_name = "GTID", group = "target")]
    before_gtid: Option<Gtid>,
    /// Apply all logs that were shipped
    #[arg(long, group = "target")]
    to_end: bool,
}

impl Wanted {
    pub(super) fn target(&self) -> Target {
        let named = self.to_time.map(Target::Time).or(self.to_gtid.map(Target::Gtid));
        let otherwise = if self.to_end { Target::End } else { Target::Backup };
        named.or(self.before_gtid.map(Target::BeforeGtid)).unwrap_or(otherwise)
    }

    pub(super) fn source(&self, shelf: &Shelf) -> Result<Source> {
        Source::read(shelf, choose(shelf, self.backup.as_deref(), self.target())?, self.target(), |_| ())
    }
}

/// The backup of this name; without one, the best for this target, or else the oldest, which tells why it is none.
pub(super) fn choose(shelf: &Shelf, name: Option<&str>, target: Target) -> Result<Kept> {
    let all = shelf.stock()?.kept;
    let found = match name {
        Some(name) => all.iter().find(|kept| kept.backup.name == name),
        None => target.best_of(&all).or(all.first()),
    };
    if let (None, Some(best), Some(rival)) = (name, found, target.rival_in(&all)) {
        bail!("{}", Told::TwoHistories(&best.backup.name, &rival.backup.name));
    }
    found
        .cloned()
        .with_context(|| format!("there is no backup {}in {shelf}", name.map_or("".into(), |it| format!("{it} "))))
}

/// What that comes to.
#[derive(Debug, Clone)]
pub(super) struct Source {
    pub kept: Kept,
    pub segments: Vec<Segment>,
    pub replay: Replay,
}

impl Source {
    /// Reads the logs as far as they are needed, and shows each transaction that is to be applied.
    pub fn read(shelf: &Shelf, kept: Kept, target: Target, mut show: impl FnMut(&Transaction)) -> Result<Source> {
        let unreached = |why: Unreached| anyhow!(why).context(kept.backup.name.clone());
        let Some(point) = target.starts_at(&kept.backup).map_err(unreached)? else {
            return Ok(Source { kept, segments: Vec::new(), replay: Replay::default() });
        };
        let stored = shelf.segments(Some(&point.line))?;
        let path = path(point, &stored);
        let mut sifting = Sifting::new(point, path.first().map_or(point.mark, |first| first.after), target);
        let (mut segments, mut reached) = (Vec::new(), point.mark);
        for segment in path {
            if sifting.is_there() {
                break;
            }
            read(shelf, segment, |it| {
                sifting.take(it).map_err(unreached)?.then(|| show(it));
                Ok(())
            })?;
            reached = segment.last;
            segments.push(segment.clone());
        }
        let more = end_of(&point.line, &[], &stored).is_some_and(|end| end.seqno > reached.seqno);
        let replay = sifting.end(more).map_err(unreached)?;
        Ok(Source { kept, segments, replay })
    }
}

fn read(shelf: &Shelf, segment: &Segment, mut take: impl FnMut(&Transaction) -> Result<()>) -> Result<()> {
    shelf.fetch(&key_of(segment), None, |from| {
        let (mut events, mut last) = (Events::of(from)?, None::<Mark>);
        while let Some(part) = events.next()? {
            if let Part::Last(it) = part {
                last = it.mark();
                take(&it)?;
            }
        }
        anyhow::ensure!(last == Some(segment.last), "it does not end as its name says");
        Ok(())
    })
}
