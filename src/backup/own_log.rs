//! This member's binary log, read from its files.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::ops::Range;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use mysql::Conn;
use mysql::prelude::Queryable;

use super::events::Events;
use crate::cluster::backup::line::{Break, Continuity};
use crate::galera::binlog::{LOCAL_DOMAIN, MAGIC, Mark, Part, Transaction};
use crate::log;

/// Some bytes of one of its files.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Stretch {
    pub file: String,
    pub bytes: Range<u64>,
}

/// The files as they were at one moment, with their lengths.
pub(super) struct OwnLog {
    folder: PathBuf,
    files: Vec<(String, u64)>,
}

impl OwnLog {
    /// None where the server writes none, or none that tells the cluster's transactions from its own.
    pub fn of(server: &mut Conn) -> Result<Option<OwnLog>> {
        let base: Option<String> = server.query_first(format!(
            "SELECT @@log_bin_basename FROM DUAL WHERE @@log_bin AND @@log_slave_updates AND @@wsrep_gtid_mode \
             AND @@global.gtid_domain_id = {LOCAL_DOMAIN} AND @@binlog_checksum = 'CRC32' AND NOT @@encrypt_binlog"
        ))?;
        let Some(base) = base else { return Ok(None) };
        Ok(Some(OwnLog { folder: PathBuf::from(base).with_file_name(""), files: server.query("SHOW BINARY LOGS")? }))
    }

    /// Where the next transaction will be written.
    pub fn end(&self) -> Option<Stretch> {
        self.files.last().map(|(file, length)| Stretch { file: file.clone(), bytes: *length..*length })
    }

    /// The same log, as it was when it ended here.
    pub fn until(mut self, file: &str, length: u64) -> Option<OwnLog> {
        self.files.truncate(self.files.iter().position(|(name, _)| name == file)?);
        self.files.push((file.to_owned(), length));
        Some(self)
    }

    fn open(&self, file: &str, bytes: &Range<u64>) -> Result<io::Take<File>> {
        let mut opened = File::open(self.folder.join(file)).with_context(|| format!("open {file}"))?;
        opened.seek(SeekFrom::Start(bytes.start))?;
        Ok(opened.take(bytes.end.saturating_sub(bytes.start)))
    }

    /// Shows each transaction of these bytes, while `on` says so; whether it did to the end.
    fn read(&self, file: &str, bytes: Range<u64>, on: &mut dyn FnMut(Transaction, Stretch) -> bool) -> Result<bool> {
        let mut events = Events::at(self.open(file, &bytes)?, bytes.start);
        let (mut begins, mut before) = (bytes.start, bytes.start);
        while let Some(part) = events.next().with_context(|| format!("read {file}"))? {
            if part == Part::First {
                begins = before;
            }
            before = events.offset;
            if let Part::Last(it) | Part::Alone(it) = part
                && !on(it, Stretch { file: file.to_owned(), bytes: begins..events.offset })
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Shows each transaction from there on, and whether it is the first of a file, while `on` says so.
    pub fn each(&self, from: &Stretch, mut on: impl FnMut(Transaction, Stretch, bool) -> bool) -> Result<()> {
        for (file, length) in self.files.iter().skip_while(|(file, _)| *file != from.file) {
            let start = if *file == from.file { from.bytes.start } else { MAGIC.len() as u64 };
            let mut first = true;
            if !self.read(file, start..*length, &mut |it, at| on(it, at, std::mem::take(&mut first)))? {
                break;
            }
        }
        Ok(())
    }

    /// The same from a transaction on, until a break, which it returns.
    pub fn walk(&self, from: &Stretch, mut on: impl FnMut(Transaction, Stretch) -> bool) -> Option<Break> {
        let (mut continuity, mut met) = (Continuity::default(), Some(Break::Gap));
        let read = self.each(from, |it, at, first| {
            met = continuity.before(&it, first);
            met.is_none() && on(it, at)
        });
        read.inspect_err(unreadable).map_or(Some(Break::Gap), |()| met)
    }

    /// Where it has this commit. `known` is where it was found before; an SST may have come between.
    pub fn find(&self, mark: Mark, known: Option<&Stretch>) -> Option<Stretch> {
        let search = |file: &str, bytes| {
            let (mut found, mut has_earlier) = (None, false);
            let mut on = |it: Transaction, at| {
                found = (it.mark() == Some(mark)).then_some(at);
                has_earlier |= it.seqno.is_some_and(|seqno| seqno <= mark.seqno);
                it.seqno < Some(mark.seqno)
            };
            self.read(file, bytes, &mut on).map(|_| (found, has_earlier))
        };
        if let Some(Ok((Some(found), _))) = known.map(|it| search(&it.file, it.bytes.clone())) {
            return Some(found);
        }
        for (file, length) in self.files.iter().rev() {
            if let (found, true) = search(file, MAGIC.len() as u64..*length).inspect_err(unreadable).ok()? {
                return found;
            }
        }
        None
    }

    /// Writes a binary log that has these stretches.
    pub fn copy(&self, stretches: &[Stretch], into: &mut dyn Write) -> Result<()> {
        into.write_all(&MAGIC)?;
        let mut before = None;
        for Stretch { file, bytes } in stretches {
            if before.replace(file) != Some(file) {
                let first = Events::of(self.open(file, &(0..bytes.start))?)?.pass(into, |_| true)?;
                ensure!(first == Some(Part::Format), "{file} does not begin with its format");
            }
            let copied = io::copy(&mut self.open(file, bytes)?, into)?;
            ensure!(copied == bytes.end - bytes.start, "{file} has become shorter");
        }
        Ok(())
    }
}

fn unreadable(why: &anyhow::Error) {
    log::warn("backup.log_unreadable", &[("why", &format!("{why:#}"))]);
}
