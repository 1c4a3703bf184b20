//! Reads a binary log event by event. However large one is, little of it is in memory.

use std::io::{self, BufReader, Read, Write};

use anyhow::{Context, Result, ensure};

use crate::galera::binlog::{HEADER, Header, MAGIC, Part, Reading};

/// So many bytes of an event tell what it is.
const TELLING: u64 = 4096;

pub(super) struct Events<R> {
    from: BufReader<R>,
    reading: Reading,
    head: Vec<u8>,
    /// Where the next event begins.
    pub offset: u64,
}

impl<R: Read> Events<R> {
    /// Of a log that is read from this offset on, where a transaction begins.
    pub fn at(from: R, offset: u64) -> Events<R> {
        Events { from: BufReader::with_capacity(1 << 16, from), reading: Reading::default(), head: Vec::new(), offset }
    }

    /// Of a whole log.
    pub fn of(mut from: R) -> Result<Events<R>> {
        let mut magic = [0; MAGIC.len()];
        from.read_exact(&mut magic)?;
        ensure!(magic == MAGIC, "that is no binary log");
        Ok(Events::at(from, MAGIC.len() as u64))
    }

    /// The next one; none at the end, which a crash may have left within an event.
    pub fn next(&mut self) -> Result<Option<Part>> {
        self.pass(&mut io::sink(), |_| false)
    }

    /// The same, and it is written on where it is `wanted`.
    pub fn pass(&mut self, into: &mut dyn Write, wanted: impl FnOnce(&Part) -> bool) -> Result<Option<Part>> {
        let offset = self.offset;
        let unreadable = || format!("the binary log is encrypted, garbled or tells of an incident at byte {offset}");
        self.head.clear();
        if !self.read_on(HEADER as u64)? {
            return Ok(None);
        }
        let header = Header::parse(&self.head).with_context(unreadable)?;
        if !self.read_on(header.body.min(TELLING))? {
            return Ok(None);
        }
        let part = self.reading.next(header, self.head.get(HEADER..).unwrap_or_default()).with_context(unreadable)?;
        let into: &mut dyn Write = if wanted(&part) { into } else { &mut io::sink() };
        into.write_all(&self.head)?;
        let rest = header.body.saturating_sub(TELLING);
        let whole = rest == 0 || io::copy(&mut (&mut self.from).take(rest), into)? == rest;
        self.offset += HEADER as u64 + header.body;
        Ok(whole.then_some(part))
    }

    fn read_on(&mut self, bytes: u64) -> io::Result<bool> {
        Ok((&mut self.from).take(bytes).read_to_end(&mut self.head)? as u64 == bytes)
    }
}
