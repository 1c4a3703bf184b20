//! The backups and logs of one deployment. Whatever else lies there is left alone.
//!
//! ```text
//! full/NAME/data.mbstream.zst[.age]    the stream of mariadb-backup
//! full/NAME/backup.json                written last, removed first: without it, the folder is no backup
//! full/NAME/verified-N.json            what the Nth test found
//! logs/LINE/SEQNO-TIME-SEQNO-TIME.binlog.zst[.age]
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::{self, BufReader, BufWriter, Read, Write};
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::{Context, Result, bail};
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::moving::Counted;
use super::place::Place;
use super::sealing::Keys;
use crate::cluster::backup::kept::{Backup, Kept, Verified};
use crate::cluster::backup::line::{Segment, unneeded};
use crate::galera::binlog::Mark;
use crate::galera::moment::Moment;

/// So many bytes are read and written at once.
pub(super) const CHUNK: usize = 1 << 20;

/// The error by which a backup itself is at fault, and not the store, a key or this VM.
#[derive(Debug)]
pub(super) struct Damaged(pub String);

impl fmt::Display for Damaged {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Damaged {}

/// A place, with the keys to what is in it.
#[derive(Clone)]
pub struct Shelf {
    place: Arc<dyn Place>,
    pub(super) keys: Keys,
    /// The small files that were read. None is ever changed.
    known: Arc<Mutex<BTreeMap<String, Vec<u8>>>>,
}

/// The backups that there are.
#[derive(Debug, Clone, Default)]
pub(super) struct Stock {
    /// Those that are whole, the oldest first.
    pub kept: Vec<Kept>,
    /// Folders that have no `backup.json`.
    pub unfinished: Vec<String>,
    /// Folders that have one, and are not whole.
    pub unreadable: Vec<String>,
}

impl fmt::Display for Shelf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.place.fmt(f)
    }
}

impl Shelf {
    pub(super) fn new(place: Arc<dyn Place>, keys: Keys) -> Shelf {
        Shelf { place, keys, known: Arc::default() }
    }

    fn list(&self, folder: &str) -> Result<Vec<String>> {
        self.place.list(folder).with_context(|| format!("list {self}"))
    }

    pub(super) fn stock(&self) -> Result<Stock> {
        let keys: BTreeSet<String> = self.list("full")?.into_iter().collect();
        self.known.lock().unwrap_or_else(PoisonError::into_inner).retain(|key, _| keys.contains(key));
        let mut stock = Stock::default();
        for name in keys.iter().filter_map(|key| key.split('/').nth(1)).collect::<BTreeSet<&str>>() {
            if !keys.contains(&about(name)) {
                stock.unfinished.push(name.to_owned());
                continue;
            }
            let whole = |it: &Backup| it.name == name && keys.contains(&data_of(it));
            let Some(backup) = self.read(&about(name))?.filter(whole) else {
                stock.unreadable.push(name.to_owned());
                continue;
            };
            let tested = keys.iter().rfind(|key| test_number(name, key).is_some());
            stock.kept.push(Kept { backup, verified: tested.map(|key| self.read(key)).transpose()?.flatten() });
        }
        stock.kept.sort_by_key(|kept| (kept.backup.number, kept.backup.at));
        Ok(stock)
    }

    /// None where it is torn, or not ours.
    fn read<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>> {
        const LARGEST: u64 = 16 << 20;
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        let mut bytes = known().get(key).cloned().unwrap_or_default();
        if bytes.is_empty() {
            let read = self.place.open(key).and_then(|from| Ok(from.take(LARGEST).read_to_end(&mut bytes)?));
            read.with_context(|| format!("read {self}/{key}"))?;
        }
        Ok(serde_json::from_slice(&bytes).ok().inspect(|_| drop(known().insert(key.to_owned(), bytes))))
    }

    fn write(&self, key: &str, what: &impl Serialize) -> Result<()> {
        let written = self.place.create(key, 0).and_then(|mut upload| {
            upload.write_all(&serde_json::to_vec_pretty(what)?)?;
            upload.finish()
        });
        written.with_context(|| format!("write {self}/{key}"))
    }

    /// Its data is stored: from now on it is a backup.
    pub(super) fn finish(&self, backup: &Backup) -> Result<()> {
        self.write(&about(&backup.name), backup)
    }

    pub(super) fn record(&self, name: &str, verified: &Verified) -> Result<()> {
        let last = self.list(&format!("full/{name}"))?.iter().filter_map(|key| test_number(name, key)).max();
        self.write(&format!("full/{name}/verified-{:06}.json", u64::from(last.unwrap_or(0)) + 1), verified)
    }

    /// The segments of this line, or of all.
    pub(super) fn segments(&self, line: Option<&str>) -> Result<Vec<Segment>> {
        let keys = self.list(&line.map_or("logs".into(), |line| format!("logs/{line}")))?;
        Ok(keys.iter().filter_map(|key| segment_of(key).filter(|it| key_of(it) == *key)).collect())
    }

    /// Stores what `fill` writes, which is about `expected` bytes. Returns how many bytes are stored, and their sum.
    pub(super) fn store(
        &self,
        key: &str,
        expected: u64,
        fill: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<(u64, String)> {
        let stored = self.place.create(key, expected).and_then(|upload| {
            let mut into = BufWriter::with_capacity(CHUNK, Counted::new(upload));
            self.keys.pack(&mut into, fill)?;
            let (upload, bytes, sum) = into.into_inner().map_err(io::IntoInnerError::into_error)?.end();
            upload.finish().map(|()| (bytes, sum))
        });
        stored.with_context(|| format!("write {self}/{key}"))
    }

    /// Has `drain` read what was stored, to its end. Where that has not this `sha256`, the error is [`Damaged`].
    pub(super) fn fetch(
        &self,
        key: &str,
        sha256: Option<&str>,
        drain: impl FnOnce(&mut dyn Read) -> Result<()>,
    ) -> Result<()> {
        let what = || format!("read {self}/{key}");
        let mut from = BufReader::with_capacity(CHUNK, Counted::new(self.place.open(key).with_context(what)?));
        let drained = match self.keys.unpack(&mut from, key.ends_with(SEALED)).transpose() {
            Some(plain) => plain.and_then(|mut plain| drain(&mut plain)),
            None => bail!("{key} is encrypted, and no private key fits. Give the right one with --identity FILE"),
        };
        // Then room is to be made at once, and not after the rest of a download.
        let full = |e: &anyhow::Error| e.downcast_ref().map(io::Error::kind) == Some(io::ErrorKind::StorageFull);
        if let Some(written) = sha256.filter(|_| !drained.as_ref().is_err_and(full)) {
            // All of it has a sum, wherever the reader stopped.
            io::copy(&mut from, &mut io::sink()).with_context(what)?;
            let (_, _, sum) = from.into_inner().end();
            if sum != written {
                bail!(Damaged(format!("{key} is not what was written: its SHA-256 is {sum}")));
            }
        }
        drained.with_context(what)
    }

    /// Removes a backup, or what there is of it.
    pub(super) fn remove(&self, name: &str) -> Result<()> {
        let mut keys = self.list(&format!("full/{name}"))?;
        keys.sort_by_key(|key| *key != about(name));
        keys.iter().try_for_each(|key| self.place.remove(key)).with_context(|| format!("remove {name} from {self}"))
    }

    /// Removes the logs that no backup needs, also what was left half written of them.
    pub(super) fn remove_unneeded_logs(&self) -> Result<()> {
        // In this order: a line that begins meanwhile has its backup first.
        let (keys, stock) = (self.list("logs")?, self.stock()?);
        if !stock.unreadable.is_empty() {
            return Ok(());
        }
        let mut gone = keys.iter().filter(|key| segment_of(key).is_some_and(|it| unneeded(&stock.kept, &it)));
        gone.try_for_each(|key| self.place.remove(key)).with_context(|| format!("remove old logs from {self}"))
    }
}

const SEALED: &str = ".age";

fn about(name: &str) -> String {
    format!("full/{name}/backup.json")
}

fn test_number(name: &str, key: &str) -> Option<u32> {
    key.strip_prefix(&format!("full/{name}/verified-"))?.strip_suffix(".json")?.parse().ok()
}

pub(super) fn data_key(name: &str, sealed: bool) -> String {
    format!("full/{name}/data.mbstream.zst{}", if sealed { SEALED } else { "" })
}

pub(super) fn data_of(backup: &Backup) -> String {
    data_key(&backup.name, !backup.recipients.is_empty())
}

pub(super) fn key_of(Segment { line, after, last, sealed }: &Segment) -> String {
    let mark = |mark: &Mark| format!("{:012}-{}", mark.seqno, mark.time.0 / 1000);
    format!("logs/{line}/{}-{}.binlog.zst{}", mark(after), mark(last), if *sealed { SEALED } else { "" })
}

fn segment_of(key: &str) -> Option<Segment> {
    let (line, file) = key.strip_prefix("logs/")?.split_once('/')?;
    let mut numbers = file.split_once(".binlog.zst")?.0.split('-').map(|it| it.parse::<u64>().ok());
    let mut mark = || Some(Mark { seqno: numbers.next()??, time: Moment(numbers.next()??.checked_mul(1000)?) });
    Some(Segment { line: line.to_owned(), after: mark()?, last: mark()?, sealed: key.ends_with(SEALED) })
}

#[cfg(test)]
mod tests;
