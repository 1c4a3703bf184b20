//! A zstd stream that is authenticated piece by piece, so that a reader never passes on a forged byte and needs neither
//! a second download nor more memory than one frame.
//!
//! The content is split into zstd frames. Each is preceded by a header in a skippable frame (RFC 8878, section 3.1.2),
//! which `zstd -d` ignores:
//!
//! ```text
//! magic (4 bytes) | size of the next three fields (4) | size of the zstd frame (4) | is last (1) | MAC (32)
//! ```
//!
//! A frame's MAC covers the object key, the previous frame's MAC, the "is last" flag and the compressed bytes. Frames
//! therefore cannot be reordered, dropped, or taken from another object, and a truncated stream is an error.

use std::io::{self, Cursor, Read, Write};
use std::thread::{self, JoinHandle};

use anyhow::{Context, Result, ensure};

use crate::repository::authentication::{AuthenticationKeys, MAC_BYTES};

/// The zstd compression level of each frame. One thread compresses a backup, and limits its speed. The default level of
/// 3 takes up to three times as long, and saves a tenth of the size at most.
const ZSTD_LEVEL: i32 = 1;
/// Maximum uncompressed size of a frame. Readers refuse larger frames. A frame fits into the pipe to its consumer,
/// which therefore works while the next frame is decoded.
const FRAME_BYTES: usize = 1 << 20;
/// The magic number and the size of the skippable frame, both little-endian.
const HEADER_START: [u8; 8] = [0x50, 0x2a, 0x4d, 0x18, 4 + 1 + MAC_BYTES as u8, 0, 0, 0];

/// The state from which the next frame's MAC is computed.
#[derive(Clone)]
struct MacChain {
    keys: AuthenticationKeys,
    object_key: String,
    /// MAC of the previous frame; empty before the first frame.
    previous_mac: Vec<u8>,
}

impl MacChain {
    fn new(keys: &AuthenticationKeys, object_key: &str) -> MacChain {
        MacChain { keys: keys.clone(), object_key: object_key.to_owned(), previous_mac: Vec::new() }
    }

    fn message<'a>(&'a self, is_last: bool, frame: &'a [u8]) -> [&'a [u8]; 4] {
        let kind: &[u8] = if is_last { b"last frame" } else { b"frame" };
        [kind, self.object_key.as_bytes(), &self.previous_mac, frame]
    }
}

/// A compressed frame and the fields of its header.
struct SignedFrame {
    is_last: bool,
    mac: Vec<u8>,
    compressed: Vec<u8>,
}

impl SignedFrame {
    fn compress(chain: &MacChain, content: &[u8], is_last: bool) -> io::Result<SignedFrame> {
        let mut compressor = zstd::bulk::Compressor::new(ZSTD_LEVEL)?;
        compressor.include_checksum(true)?;
        let compressed = compressor.compress(content)?;
        let mac = chain.keys.sign(&chain.message(is_last, &compressed)).as_ref().to_vec();
        Ok(SignedFrame { is_last, mac, compressed })
    }

    fn write_to(&self, writer: &mut dyn Write) -> io::Result<()> {
        let size = u32::try_from(self.compressed.len()).map_err(io::Error::other)?.to_le_bytes();
        let fields: [&[u8]; 5] = [&HEADER_START, &size, &[self.is_last.into()], &self.mac, &self.compressed];
        fields.into_iter().try_for_each(|field| writer.write_all(field))
    }

    fn read_from(reader: &mut dyn Read) -> Result<SignedFrame> {
        ensure!(read_array(reader)? == HEADER_START, "it has no MAC");
        let size = usize::try_from(u32::from_le_bytes(read_array(reader)?))?;
        let [is_last] = read_array(reader)?;
        ensure!(size <= zstd::zstd_safe::compress_bound(FRAME_BYTES) && is_last <= 1, "a frame header is invalid");
        let mac = read_array::<MAC_BYTES>(reader)?.to_vec();
        let mut compressed = vec![0; size];
        read_exactly(reader, &mut compressed)?;
        Ok(SignedFrame { is_last: is_last == 1, mac, compressed })
    }
}

fn read_array<const N: usize>(reader: &mut dyn Read) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    read_exactly(reader, &mut bytes).map(|()| bytes)
}

fn read_exactly(reader: &mut dyn Read, buffer: &mut [u8]) -> Result<()> {
    let result = reader.read_exact(buffer);
    ensure!(!result.as_ref().is_err_and(|e| e.kind() == io::ErrorKind::UnexpectedEof), "it is truncated");
    Ok(result?)
}

/// Compresses and signs a stream. The stream is incomplete until [`FrameWriter::finish`] is called.
pub(crate) struct FrameWriter<'a> {
    writer: &'a mut dyn Write,
    chain: MacChain,
    /// Content of the next frame.
    content: Vec<u8>,
    /// The thread that compresses the previous frame while the writer's thread reads, encrypts and uploads.
    compressing: Option<JoinHandle<io::Result<SignedFrame>>>,
}

impl<'a> FrameWriter<'a> {
    pub(crate) fn new(writer: &'a mut dyn Write, keys: &AuthenticationKeys, object_key: &str) -> FrameWriter<'a> {
        FrameWriter { writer, chain: MacChain::new(keys, object_key), content: Vec::new(), compressing: None }
    }

    /// Starts compressing the buffered content, and writes the previous frame meanwhile.
    fn start_frame(&mut self, is_last: bool) -> io::Result<()> {
        let previous = self.wait_for_frame()?;
        let (chain, content) = (self.chain.clone(), std::mem::take(&mut self.content));
        let compress = move || SignedFrame::compress(&chain, &content, is_last);
        self.compressing = Some(thread::Builder::new().name("compress".into()).spawn(compress)?);
        previous.map_or(Ok(()), |frame| frame.write_to(self.writer))
    }

    fn wait_for_frame(&mut self) -> io::Result<Option<SignedFrame>> {
        let Some(thread) = self.compressing.take() else { return Ok(None) };
        let frame = thread.join().map_err(|_| io::Error::other("compression ended unexpectedly"))??;
        self.chain.previous_mac.clone_from(&frame.mac);
        Ok(Some(frame))
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.start_frame(true)?;
        self.wait_for_frame()?.map_or(Ok(()), |frame| frame.write_to(self.writer))
    }
}

impl Write for FrameWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.content.len() == FRAME_BYTES {
            self.start_frame(false)?;
            self.content.reserve_exact(FRAME_BYTES);
        }
        let accepted = bytes.get(..FRAME_BYTES - self.content.len()).unwrap_or(bytes);
        self.content.extend_from_slice(accepted);
        Ok(accepted.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Reads the output of [`FrameWriter`]. Each frame is authenticated before it is decompressed.
pub(crate) struct FrameReader<'a> {
    reader: Box<dyn Read + 'a>,
    chain: MacChain,
    content: Cursor<Vec<u8>>,
    has_last_frame: bool,
    /// Why the stream cannot be read any further. All later calls fail too.
    pub failure: Option<String>,
}

impl<'a> FrameReader<'a> {
    pub(crate) fn new(reader: Box<dyn Read + 'a>, keys: &AuthenticationKeys, object_key: &str) -> FrameReader<'a> {
        let chain = MacChain::new(keys, object_key);
        FrameReader { reader, chain, content: Cursor::default(), has_last_frame: false, failure: None }
    }

    fn read_frame(&mut self) -> Result<()> {
        let SignedFrame { is_last, mac, compressed } = SignedFrame::read_from(&mut self.reader)?;
        ensure!(self.chain.keys.verify(&self.chain.message(is_last, &compressed), &mac), "its MAC does not match");
        // `zstd -d` would decode appended frames.
        ensure!(!is_last || self.reader.read(&mut [0])? == 0, "data follows its last frame");
        // A new buffer for each frame would cause a page fault for every 4 KiB.
        let content = self.content.get_mut();
        content.clear();
        content.reserve_exact(FRAME_BYTES);
        zstd::bulk::Decompressor::new()?
            .decompress_to_buffer(&compressed, content)
            .context("a frame cannot be decompressed")?;
        self.content.set_position(0);
        self.chain.previous_mac = mac;
        self.has_last_frame = is_last;
        Ok(())
    }
}

impl Read for FrameReader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            if let Some(reason) = &self.failure {
                return Err(io::Error::new(io::ErrorKind::InvalidData, reason.clone()));
            }
            if self.has_last_frame || self.content.position() < self.content.get_ref().len() as u64 {
                return self.content.read(buffer);
            }
            self.failure = self.read_frame().err().map(|e| format!("{e:#}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::repository::authentication::tests::keys;

    fn write(letters: &str, object_key: &str, content: &[u8]) -> Vec<u8> {
        let mut stored = Vec::new();
        let mut writer = FrameWriter::new(&mut stored, &keys(letters), object_key);
        writer.write_all(content).unwrap();
        writer.finish().unwrap();
        stored
    }

    /// Returns the bytes that the reader passes on, and its failure.
    fn read(stored: &[u8]) -> (Vec<u8>, Option<String>) {
        let (mut reader, mut content) = (FrameReader::new(Box::new(stored), &keys("ba"), "x"), Vec::new());
        assert_eq!(reader.read_to_end(&mut content).is_err(), reader.failure.is_some());
        (content, reader.failure)
    }

    fn split_frames(mut stored: &[u8]) -> [Vec<u8>; 3] {
        [(); 3].map(|()| {
            let mut frame = Vec::new();
            SignedFrame::read_from(&mut stored).unwrap().write_to(&mut frame).unwrap();
            frame
        })
    }

    #[test]
    fn content_of_any_size_round_trips_and_is_plain_zstd() {
        for size in [0, 1, FRAME_BYTES, FRAME_BYTES + 1] {
            let content: Vec<u8> = (0..size).map(|at| (at % 251) as u8).collect();
            let stored = write("a", "x", &content);
            assert!(zstd::decode_all(&*stored).unwrap() == content, "{size} bytes");
            assert!(read(&stored) == (content, None), "{size} bytes");
        }
    }

    #[test]
    fn reader_stops_before_the_first_frame_that_is_not_authentic() {
        let content = vec![1; 2 * FRAME_BYTES + 1];
        let [first, second, last] = split_frames(&write("a", "x", &content));
        let [_, of_other_version, _] = split_frames(&write("a", "x", &vec![2; content.len()]));
        let unsigned = zstd::encode_all(&*content, 0).unwrap();
        let mismatch = "its MAC does not match";
        let rows = [
            (write("c", "x", &content), 0, mismatch),
            (write("a", "y", &content), 0, mismatch),
            ([&*second, &first, &last].concat(), 0, mismatch),
            ([&*first, &last].concat(), 1, mismatch),
            ([&*first, &first, &second, &last].concat(), 1, mismatch),
            ([&*first, &of_other_version, &last].concat(), 1, mismatch),
            ([&*first, &unsigned].concat(), 1, "it has no MAC"),
            ([&*first, &second].concat(), 2, "it is truncated"),
            ([&*first, &second, &last, &unsigned].concat(), 2, "data follows its last frame"),
            (Vec::new(), 0, "it is truncated"),
        ];
        check_all_rows(rows, |(stored, good_frames, reason)| {
            let (content, failure) = read(&stored);
            assert_eq!((content.len(), failure.as_deref()), (good_frames * FRAME_BYTES, Some(reason)));
        });
    }

    #[test]
    fn every_changed_byte_is_detected() {
        let stored = write("a", "x", b"rows");
        for at in 0..stored.len() {
            let mut changed = stored.clone();
            changed[at] ^= 1;
            let (content, failure) = read(&changed);
            assert!(content.is_empty() && failure.is_some(), "byte {at}");
        }
    }
}
