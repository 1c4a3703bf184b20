//! Streaming binlog reader. Memory use is bounded regardless of the size of an event.

use std::io::{self, BufRead, BufReader, Read, Write};

use anyhow::{Context, Result, ensure};

use crate::binlog::{BINLOG_MAGIC, BinlogEventHeader, BinlogEventRole, EVENT_HEADER_BYTES, TransactionAssembler};

/// Number of bytes of a binlog event's body that are buffered to classify the event.
const EVENT_PREFIX_BYTES: u64 = 4096;

pub(crate) struct BinlogReader<R> {
    reader: BufReader<R>,
    parser: TransactionAssembler,
    event_prefix: Vec<u8>,
    /// Byte offset of the next event in the binlog file.
    pub offset: u64,
}

impl<R: Read> BinlogReader<R> {
    /// Creates a reader for a stream that is already positioned at `offset`, which must be the start of a transaction.
    pub fn at_offset(reader: R, offset: u64) -> BinlogReader<R> {
        BinlogReader {
            reader: BufReader::with_capacity(1 << 16, reader),
            parser: TransactionAssembler::default(),
            event_prefix: Vec::new(),
            offset,
        }
    }

    /// Creates a reader for a whole binlog file. Fails if the file does not start with the binlog magic number.
    pub fn from_start(mut reader: R) -> Result<BinlogReader<R>> {
        let mut magic = [0; BINLOG_MAGIC.len()];
        reader.read_exact(&mut magic)?;
        ensure!(magic == BINLOG_MAGIC, "not a binary log file");
        Ok(BinlogReader::at_offset(reader, BINLOG_MAGIC.len() as u64))
    }

    /// Reads the next binlog event, and copies its bytes to `writer` if `should_copy` accepts it. Returns `None` at the
    /// end of the file, even if a crash truncated the last event.
    pub fn copy_next_event_if(
        &mut self,
        writer: &mut dyn Write,
        should_copy: impl FnOnce(&BinlogEventRole) -> bool,
    ) -> Result<Option<BinlogEventRole>> {
        let Some((header, event)) = self.read_event_prefix()? else { return Ok(None) };
        let writer: &mut dyn Write = if should_copy(&event) { writer } else { &mut io::sink() };
        writer.write_all(&self.event_prefix)?;
        let remaining = header.body_bytes.saturating_sub(EVENT_PREFIX_BYTES);
        let complete = remaining == 0 || io::copy(&mut (&mut self.reader).take(remaining), writer)? == remaining;
        Ok(complete.then_some(event))
    }

    /// Reads the next event like [`Self::copy_next_event_if`], and lets `inspect` read any part of the event's body.
    pub fn inspect_next_event(
        &mut self,
        inspect: impl FnOnce(BinlogEventHeader, &mut dyn BufRead) -> io::Result<()>,
    ) -> Result<Option<BinlogEventRole>> {
        let Some((header, event)) = self.read_event_prefix()? else { return Ok(None) };
        let mut rest = (&mut self.reader).take(header.body_bytes.saturating_sub(EVENT_PREFIX_BYTES));
        inspect(header, &mut self.event_prefix.get(EVENT_HEADER_BYTES..).unwrap_or_default().chain(&mut rest))?;
        let unread = rest.limit();
        let complete = unread == 0 || io::copy(&mut rest, &mut io::sink())? == unread;
        Ok(complete.then_some(event))
    }

    /// Returns the start of the next event without consuming it. That can be less than its header, at any event.
    pub fn peek(&mut self) -> io::Result<&[u8]> {
        self.reader.fill_buf()
    }

    /// Reads and classifies the start of the next event. The caller must read the rest of the event.
    fn read_event_prefix(&mut self) -> Result<Option<(BinlogEventHeader, BinlogEventRole)>> {
        let offset = self.offset;
        let unreadable =
            || format!("the binary log is encrypted, is corrupt or has an incident event at byte {offset}");
        self.event_prefix.clear();
        if !self.read_into_prefix(EVENT_HEADER_BYTES as u64)? {
            return Ok(None);
        }
        let header = BinlogEventHeader::parse(&self.event_prefix).with_context(unreadable)?;
        if !self.read_into_prefix(header.body_bytes.min(EVENT_PREFIX_BYTES))? {
            return Ok(None);
        }
        let event = self
            .parser
            .push_event(header, self.event_prefix.get(EVENT_HEADER_BYTES..).unwrap_or_default())
            .with_context(unreadable)?;
        self.offset += EVENT_HEADER_BYTES as u64 + header.body_bytes;
        Ok(Some((header, event)))
    }

    fn read_into_prefix(&mut self, bytes: u64) -> io::Result<bool> {
        Ok((&mut self.reader).take(bytes).read_to_end(&mut self.event_prefix)? as u64 == bytes)
    }
}
