//! Filters for the `mariadb-backup` stream of an SST: zstd compression, and repair of the effects of concurrent DDL.
//!
//! Donor and joiner do not negotiate compression, and their settings differ during a rolling deploy. A joiner therefore
//! accepts both compressed and uncompressed streams.

use std::io::{BufWriter, Read, Write, copy};

use anyhow::{Context, Result, ensure};
use galera::mbstream_repair::{self, DroppedDatabaseTracker, MbstreamChunkKind};

/// Magic number at the start of a zstd frame (RFC 8878).
const ZSTD_MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// The zstd level for SST streams: the fastest, because the donor keeps serving clients during the SST.
const ZSTD_LEVEL: i32 = 1;
const WRITE_BUFFER_BYTES: usize = 256 << 10;

/// Error for an mbstream that ends in the middle of a chunk.
#[derive(Debug, displaydoc::Display)]
#[displaydoc("the stream is truncated")]
pub struct TruncatedStream;

/// Compresses `input` to `output` with zstd.
pub fn compress(mut input: impl Read, output: impl Write) -> Result<()> {
    let mut encoder = zstd::Encoder::new(output, ZSTD_LEVEL).context("could not start compression")?;
    copy(&mut input, &mut encoder).and_then(|_| encoder.finish()?.flush()).context("could not send the state transfer")
}

/// Decompresses an SST stream if it is zstd-compressed, and passes it through [`repair_mbstream`]. Fails if
/// the stream is truncated.
pub fn decompress_and_repair(mut input: impl Read, output: impl Write) -> Result<()> {
    let head = read_at_most(&mut input, ZSTD_MAGIC.len() as u64).context("could not receive the state transfer")?;
    let all = head.chain(input);
    if head == ZSTD_MAGIC { repair_mbstream(zstd::Decoder::new(all)?, output) } else { repair_mbstream(all, output) }
        .context("could not receive the state transfer")
}

/// Copies an mbstream with the corrections of [`mbstream_repair`]. Input in any other format is copied unchanged.
pub fn repair_mbstream(mut input: impl Read, output: impl Write) -> Result<()> {
    let (mut output, mut tracker) =
        (BufWriter::with_capacity(WRITE_BUFFER_BYTES, output), DroppedDatabaseTracker::default());
    let mut magic = read_at_most(&mut input, 8)?;
    if magic != mbstream_repair::CHUNK_MAGIC {
        copy(&mut magic.chain(input), &mut output)?;
        return Ok(output.flush()?);
    }
    while !magic.is_empty() {
        ensure!(magic == mbstream_repair::CHUNK_MAGIC, "the stream is corrupt");
        forward_chunk(&mut input, &mut output, &mut tracker)?;
        magic = read_at_most(&mut input, 8)?;
    }
    Ok(output.write_all(&tracker.into_trailing_chunks()).and_then(|()| output.flush())?)
}

/// Forwards the chunk whose magic bytes have just been read from `input`, unless `tracker` drops it.
fn forward_chunk(input: impl Read, output: &mut impl Write, tracker: &mut DroppedDatabaseTracker) -> Result<()> {
    let mut chunk = MbstreamChunkReader { input, consumed: Vec::new() };
    let [flags] = chunk.read_array()?;
    // Only what follows the flags is forwarded unchanged.
    chunk.consumed.clear();
    let [kind] = chunk.read_array()?;
    let (kind, path) = (MbstreamChunkKind::from_byte(kind), chunk.read_path()?);
    let (mut payload_bytes, mut new_table_name) = (0, String::new());
    match kind {
        MbstreamChunkKind::EndOfFile | MbstreamChunkKind::Remove => {}
        MbstreamChunkKind::Seek => drop(chunk.read_array::<8>()?),
        MbstreamChunkKind::Rename => drop(chunk.read_path()?),
        MbstreamChunkKind::Payload => {
            payload_bytes = u64::from_le_bytes(chunk.read_array()?);
            chunk.read_array::<12>()?;
            if mbstream_repair::is_table_rename_file(&path) {
                new_table_name = chunk.read_name(std::mem::take(&mut payload_bytes))?;
            }
        }
    }
    if tracker.should_forward_chunk(kind, &path, &new_table_name) {
        output.write_all(mbstream_repair::CHUNK_MAGIC)?;
        output.write_all(&[mbstream_repair::repair_flags(flags, kind, &path)])?;
        output.write_all(&chunk.consumed)?;
        ensure!(copy(&mut chunk.input.take(payload_bytes), output)? == payload_bytes, TruncatedStream);
    }
    Ok(())
}

/// Reads one mbstream chunk and buffers the consumed bytes, so that they can be forwarded.
struct MbstreamChunkReader<R> {
    input: R,
    consumed: Vec<u8>,
}

impl<R: Read> MbstreamChunkReader<R> {
    fn read_array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.input.read_exact(&mut bytes).context(TruncatedStream)?;
        self.consumed.extend(bytes);
        Ok(bytes)
    }

    fn read_path(&mut self) -> Result<String> {
        let length = u32::from_le_bytes(self.read_array()?);
        self.read_name(length.into())
    }

    /// Reads a path or table name of `length` bytes. MariaDB encodes these names in ASCII.
    fn read_name(&mut self, length: u64) -> Result<String> {
        ensure!(length < mbstream_repair::PATH_LENGTH_LIMIT, "the stream is corrupt");
        let name = read_at_most(&mut self.input, length)?;
        ensure!(name.len() as u64 == length, TruncatedStream);
        self.consumed.extend(&name);
        Ok(String::from_utf8_lossy_owned(name))
    }
}

fn read_at_most(input: &mut impl Read, length: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    input.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use galera::mbstream_repair::encode_path_chunk;
    use proptest::prelude::*;

    use super::*;

    fn try_decompress(stream: &[u8]) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        decompress_and_repair(stream, &mut out).ok().map(|()| out)
    }

    /// Builds an mbstream from words: `a/t.ibd` is a file, `a/t.ren=b/t` a file with content, `-a` a removal, and
    /// `a/t.ibd>b/t.new` a rename. A file with a leading `!` may replace an earlier copy.
    fn build_stream(chunks: &str) -> Vec<u8> {
        let header = |kind, path: &str| {
            let mut bytes = encode_path_chunk(kind, &[path.trim_start_matches('!')]);
            if path.starts_with('!') && kind != b'S' {
                bytes[mbstream_repair::CHUNK_MAGIC.len()] = mbstream_repair::REWRITE_FLAG;
            }
            bytes
        };
        let file = |path, text: &str| {
            let length = (text.len() as u64).to_le_bytes();
            [&header(b'P', path)[..], &length, &[0; 12], text.as_bytes(), &header(b'E', path)].concat()
        };
        let encode = |word| match (str::strip_prefix(word, '-'), word.split_once('>'), word.split_once('=')) {
            (Some(path), ..) => encode_path_chunk(b'D', &[path]),
            (_, Some((from, to)), _) => encode_path_chunk(b'R', &[from, to]),
            (.., Some((path, text))) => file(path, text),
            _ => [file(word, "rows"), header(b'S', word), vec![0; 8]].concat(),
        };
        chunks.split_whitespace().flat_map(encode).collect()
    }

    #[test]
    fn all_chunk_kinds_are_forwarded_and_trailer_is_repaired() {
        let unchanged = "ibdata1 !a/t.ibd !b/t.frm !a/t.ren=b/t b/m.MYD>b/n.MYD -b/o.MYD";
        let received = try_decompress(&build_stream(&format!("{unchanged} -a -b !b/db.opt")));
        assert_eq!(received, Some(build_stream(&format!("{unchanged} !b/db.opt a/t.ibd>b/t.new -a"))));
    }

    #[test]
    fn later_copy_of_a_table_replaces_the_earlier_one() {
        let received = try_decompress(&build_stream("ibdata1 !mysql/index_stats.MAI mysql/index_stats.MAI"));
        assert_eq!(received, Some(build_stream("ibdata1 !mysql/index_stats.MAI !mysql/index_stats.MAI")));
    }

    #[test]
    fn truncated_chunk_is_an_error() {
        let whole = build_stream("a/t.ibd");
        let accepted_lengths: Vec<_> =
            (8..=whole.len()).filter(|length| try_decompress(&whole[..*length]).is_some()).collect();
        assert_eq!(accepted_lengths, [45, 66, whole.len()], "only the three chunk boundaries are valid ends");
        assert!(decompress_and_repair(&whole[..44], Vec::new()).unwrap_err().is::<TruncatedStream>());
    }

    proptest! {
        #[test]
        fn joiner_accepts_compressed_and_plain_but_not_truncated_streams(bytes: Vec<u8>) {
            let mut compressed = Vec::new();
            compress(&bytes[..], &mut compressed).unwrap();
            prop_assert_eq!(try_decompress(&compressed), Some(bytes.clone()));
            prop_assert_eq!(try_decompress(&compressed[..compressed.len() - 1]), None);
            prop_assert_eq!(try_decompress(&bytes), Some(bytes));
        }

        #[test]
        fn arbitrary_chunk_does_not_panic(kind in "[PSERDx]", length in 0..600u32, rest: Vec<u8>) {
            try_decompress(&[&mbstream_repair::CHUNK_MAGIC[..], &[0], kind.as_bytes(), &length.to_le_bytes(), &rest].concat());
        }
    }
}
