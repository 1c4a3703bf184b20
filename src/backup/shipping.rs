//! Ships this member's binary log: continues the line of the newest backup.

use anyhow::{Context, Result};
use mysql::Conn;

use super::job::Job;
use super::own_log::{OwnLog, Stretch};
use super::shelf::key_of;
use crate::cluster::backup::kept::Kept;
use crate::cluster::backup::line::{Break, Point, Segment, end_of};
use crate::cluster::backup::protection::Shipping;
use crate::galera::binlog::Mark;
use crate::host::seed;

/// A segment ends with the first commit beyond so many bytes.
const SEGMENT: u64 = 64 << 20;

/// The end of a line, and where that is in this member's log.
pub(super) struct End {
    line: String,
    mark: Mark,
    at: Option<Stretch>,
}

/// What follows the last segment that could be made.
#[derive(PartialEq, Eq)]
enum Rest {
    Nothing,
    More,
    /// Transactions without a mark, with which no segment can end.
    Unmarked,
    Broken(Break),
}

/// Ships all that there is. `known` is what the round before left, so that the store need not be asked.
pub(super) fn round(job: &Job, kept: &[Kept], known: &mut Option<End>) -> Result<Shipping> {
    let before = known.take();
    let mut server = job.server()?;
    let mut log = own_log(&mut server)?;
    let Some(Kept { backup, .. }) = kept.last() else { return Ok(Shipping::NoBackup) };
    let lacks = Ok(Shipping::Lacks { backup: backup.name.clone() });
    let Some(point) = &backup.point else { return lacks };
    let mut end = match before.filter(|end| end.line == point.line) {
        Some(end) => end,
        None => {
            let mark = end_of(&point.line, kept, &job.shelf.segments(Some(&point.line))?).unwrap_or(point.mark);
            log = own_log(&mut server)?;
            End { line: point.line.clone(), mark, at: None }
        }
    };
    let mut marked = false;
    loop {
        match segment(job, &log, point, &mut end)? {
            Rest::Broken(Break::Gap) => return lacks,
            Rest::Broken(Break::Altered) => return Ok(Shipping::Altered { backup: backup.name.clone() }),
            Rest::More => {}
            Rest::Unmarked if !marked => {
                seed::leave_mark(&mut server).context("commit a mark")?;
                (log, marked) = (own_log(&mut server)?, true);
            }
            Rest::Nothing | Rest::Unmarked => break,
        }
    }
    *known = Some(end);
    Ok(Shipping::Ships)
}

fn own_log(server: &mut Conn) -> Result<OwnLog> {
    OwnLog::of(server)?
        .context("the server writes no binary log as binlog.enabled and binlog.gtid_mode of job mariadb set it up")
}

fn segment(job: &Job, log: &OwnLog, newest: &Point, end: &mut End) -> Result<Rest> {
    let Some(from) = log.find(end.mark, end.at.as_ref()) else { return Ok(Rest::Broken(Break::Gap)) };
    let (mut stretches, mut unmarked) = (Vec::<Stretch>::new(), Vec::new());
    let (mut last, mut bytes, mut rest) = ((end.mark, from.clone()), 0, Rest::Nothing);
    let met = log.walk(&from, |it, at| {
        if at == from {
            return true;
        }
        bytes += at.bytes.end - at.bytes.start;
        unmarked.push(at.clone());
        let Some(mark) = it.mark() else {
            rest = Rest::Unmarked;
            return true;
        };
        // The newest backup is of another branch: what is shipped from here on could not be applied to it.
        if last.0.seqno < newest.mark.seqno && newest.mark.seqno <= mark.seqno && mark != newest.mark {
            rest = Rest::Broken(Break::Gap);
            return false;
        }
        for next in unmarked.drain(..) {
            match stretches.last_mut().filter(|it| it.file == next.file && it.bytes.end == next.bytes.start) {
                Some(adjoining) => adjoining.bytes.end = next.bytes.end,
                None => stretches.push(next),
            }
        }
        (last, rest) = ((mark, at), if bytes < SEGMENT { Rest::Nothing } else { Rest::More });
        rest == Rest::Nothing
    });
    if !stretches.is_empty() {
        let segment = Segment { line: end.line.clone(), after: end.mark, last: last.0, sealed: job.shelf.keys.seal() };
        job.shelf.store(&key_of(&segment), bytes, |into| log.copy(&stretches, into))?;
    }
    (end.mark, end.at) = (last.0, Some(last.1));
    Ok(met.map_or(rest, Rest::Broken))
}
