//! Downloads binlog segments in parallel, and spools them on disk so that a command downloads each only once.
//!
//! A day of binlogs is thousands of small segments, so the latency of a request limits the speed, not the bandwidth.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, PipeReader, Read, Seek, Write};
use std::path::Path;
use std::thread::JoinHandle;

use anyhow::{Context, Result, anyhow};
use host::files::enlarge_pipe_buffer;

use crate::binlog::BINLOG_MAGIC;
use crate::io_guards::DiskReserveWriter;
use crate::repository::{BackupRepository, CHUNK_BYTES};
use crate::rules::binlog_chain::BinlogSegment;

/// Number of segments that are downloaded at the same time.
const PARALLEL_DOWNLOADS: usize = 16;
/// The zstd level of the binlog spool: the fastest that still shrinks binlogs to a fraction of their size.
const SPOOL_ZSTD_LEVEL: i32 = 1;

/// Reads segments in order while the next ones are downloaded.
///
/// Each download writes into a pipe and pauses when the pipe is full, so memory use does not depend on the size of the
/// segments. Dropping the fetcher closes the pipes, which aborts the downloads.
pub(crate) struct SegmentFetcher<'a> {
    repository: &'a BackupRepository,
    not_started: std::slice::Iter<'a, &'a BinlogSegment>,
    downloads: VecDeque<Download<'a>>,
}

struct Download<'a> {
    segment: &'a BinlogSegment,
    content: PipeReader,
    thread: JoinHandle<Result<u64>>,
}

impl<'a> SegmentFetcher<'a> {
    pub fn new(repository: &'a BackupRepository, segments: &'a [&'a BinlogSegment]) -> SegmentFetcher<'a> {
        SegmentFetcher { repository, not_started: segments.iter(), downloads: VecDeque::new() }
    }

    /// Passes the binlog of the next segment to `read_content`, and appends it to `spool`.
    ///
    /// A failed download looks like a truncated binlog to `read_content`, so the download's error takes precedence.
    pub fn read_next(
        &mut self,
        spool: Option<&mut BinlogSpool>,
        read_content: impl FnOnce(&mut dyn Read) -> Result<()>,
    ) -> Result<()> {
        while self.downloads.len() < PARALLEL_DOWNLOADS
            && let Some(segment) = self.not_started.next()
        {
            self.downloads.push_back(self.start_download(segment).context("could not start a download")?);
        }
        let Download { segment, mut content, thread } =
            self.downloads.pop_front().context("no binlog segment is left")?;
        let result = match spool {
            Some(spool) => spool.append_while_reading(segment, &mut content, read_content),
            None => read_content(&mut content),
        };
        // These waits are bounded, because every storage operation has a timeout.
        io::copy(&mut content, &mut io::sink())?;
        thread.join().map_err(|_| anyhow!("the download of a binlog segment ended unexpectedly"))??;
        result
    }

    fn start_download(&self, segment: &'a BinlogSegment) -> io::Result<Download<'a>> {
        let (content, mut pipe) = io::pipe()?;
        enlarge_pipe_buffer(&pipe);
        let repository = self.repository.clone();
        let owned = segment.clone();
        let download = move || repository.read_segment(&owned, |binlog| Ok(io::copy(binlog, &mut pipe)?));
        Ok(Download { segment, content, thread: std::thread::Builder::new().name("download".into()).spawn(download)? })
    }
}

/// A compressed temporary file in which consecutive segments are joined into one binlog. The file has no name, so no
/// other user can open it, and it disappears even if the process is killed.
pub(crate) struct BinlogSpool {
    encoder: zstd::Encoder<'static, BufWriter<DiskReserveWriter>>,
    span: Option<BinlogSegment>,
}

impl BinlogSpool {
    /// Creates an empty spool on the disk that holds `dir`.
    pub fn create_in(dir: &Path) -> Result<BinlogSpool> {
        let file = tempfile::tempfile_in(dir)
            .with_context(|| format!("could not create a temporary file in {}", dir.display()))?;
        let writer = BufWriter::with_capacity(CHUNK_BYTES, DiskReserveWriter::new(file, dir));
        let mut encoder = zstd::Encoder::new(writer, SPOOL_ZSTD_LEVEL)?;
        encoder.include_checksum(true)?;
        encoder.multithread(1)?;
        encoder.write_all(&BINLOG_MAGIC)?;
        Ok(BinlogSpool { encoder, span: None })
    }

    fn append_while_reading(
        &mut self,
        segment: &BinlogSegment,
        binlog: &mut dyn Read,
        read_content: impl FnOnce(&mut dyn Read) -> Result<()>,
    ) -> Result<()> {
        let mut magic = [0; BINLOG_MAGIC.len()];
        binlog.read_exact(&mut magic)?;
        let mut events = TeeReader { source: binlog, copy: &mut self.encoder };
        read_content(&mut magic.as_slice().chain(&mut events))?;
        io::copy(&mut events, &mut io::sink())?;
        self.span.get_or_insert_with(|| segment.clone()).last = segment.last;
        Ok(())
    }

    /// Completes the spool so that it can be read. Returns `None` if it is empty.
    pub fn finish(self) -> Result<Option<SpooledBinlog>> {
        let Some(span) = self.span else { return Ok(None) };
        let writer = self.encoder.finish().and_then(|writer| writer.into_inner().map_err(|e| e.into_error()));
        Ok(Some(SpooledBinlog { file: writer.context("could not spool the binlogs")?.into_file(), span }))
    }
}

/// A finished [`BinlogSpool`]: downloaded segments, joined into one binlog in a temporary file and ready to be read.
#[derive(Debug)]
pub(crate) struct SpooledBinlog {
    file: File,
    /// The chain and commit range of the spooled binlog, described as a single segment.
    pub span: BinlogSegment,
}

impl SpooledBinlog {
    /// Returns a reader for the binlog from its start. Earlier readers must no longer be used.
    pub fn read_from_start(&self) -> Result<impl Read> {
        (&self.file).rewind()?;
        Ok(zstd::Decoder::with_buffer(BufReader::with_capacity(CHUNK_BYTES, &self.file))?)
    }
}

/// A reader that writes everything it reads to `copy`.
struct TeeReader<'a> {
    source: &'a mut dyn Read,
    copy: &'a mut dyn Write,
}

impl Read for TeeReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.source.read(buffer)?;
        self.copy.write_all(buffer.get(..read).unwrap_or_default())?;
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::repository::tests::{access, repository_in};
    use crate::repository::{SegmentUnreadable, segment_object_key};
    use crate::rules::tests::segment;

    /// Returns the events of segment `n`. Every tenth segment is larger than a pipe's buffer.
    fn events(n: u8) -> Vec<u8> {
        vec![n; if n.is_multiple_of(10) { 3 << 20 } else { 100 }]
    }

    fn store_segments(repository: &BackupRepository, count: u8) -> Vec<BinlogSegment> {
        let store = |n: u8| {
            let BinlogSegment { chain, after, last, .. } = segment((n.into(), u64::from(n) + 1));
            let binlog = [BINLOG_MAGIC.to_vec(), events(n)].concat();
            repository.write_segment(&chain, after, last, 0, |writer| Ok(writer.write_all(&binlog)?)).unwrap()
        };
        (0..count).map(store).collect()
    }

    #[test]
    fn spool_joins_the_segments_in_order_and_needs_no_repository() {
        let dir = tempfile::tempdir().unwrap();
        let repository = repository_in(dir.path(), access("a"));
        let segments = store_segments(&repository, 40);
        let path: Vec<&BinlogSegment> = segments.iter().collect();
        let mut fetcher = SegmentFetcher::new(&repository, &path);
        let mut spool = BinlogSpool::create_in(dir.path()).unwrap();
        for n in 0..40 {
            let mut start = [0; 5];
            fetcher.read_next(Some(&mut spool), |binlog| Ok(binlog.read_exact(&mut start)?)).unwrap();
            assert_eq!(start.split_last(), Some((&n, &BINLOG_MAGIC[..])));
        }
        fs::remove_dir_all(dir.path().join("logs")).unwrap();
        let spooled = spool.finish().unwrap().unwrap();
        assert_eq!((spooled.span.after.seqno, spooled.span.last.seqno), (0, 40));
        let mut joined = Vec::new();
        spooled.read_from_start().unwrap().read_to_end(&mut joined).unwrap();
        assert!(joined == [BINLOG_MAGIC.to_vec(), (0..40).flat_map(events).collect()].concat());
    }

    #[test]
    fn damaged_segment_fails_only_when_it_is_read_and_with_the_download_error() {
        let dir = tempfile::tempdir().unwrap();
        let repository = repository_in(dir.path(), access("a"));
        let segments = store_segments(&repository, 2);
        let path: Vec<&BinlogSegment> = segments.iter().collect();
        fs::write(dir.path().join(segment_object_key(segments.last().unwrap())), "damaged").unwrap();
        let mut fetcher = SegmentFetcher::new(&repository, &path);
        let read_magic = |binlog: &mut dyn Read| Ok(binlog.read_exact(&mut [0; 4])?);
        fetcher.read_next(None, read_magic).unwrap();
        assert!(fetcher.read_next(None, read_magic).unwrap_err().is::<SegmentUnreadable>());
    }
}
