//! Hashes a stream while it is read or written.

use std::io::{self, Read, Write};

use ring::digest;

/// Reader or writer that counts the bytes passing through it and computes their SHA-256.
pub(crate) struct HashingStream<S> {
    stream: S,
    bytes: u64,
    hasher: digest::Context,
    /// The first I/O error, which all later calls repeat. After an error, the stream could skip data or end early.
    first_error: Option<String>,
}

impl<S> HashingStream<S> {
    pub(crate) fn new(stream: S) -> HashingStream<S> {
        HashingStream { stream, bytes: 0, hasher: digest::Context::new(&digest::SHA256), first_error: None }
    }

    fn unless_failed(&mut self, call: impl FnOnce(&mut S) -> io::Result<usize>) -> io::Result<usize> {
        if let Some(reason) = &self.first_error {
            return Err(io::Error::other(reason.clone()));
        }
        call(&mut self.stream).inspect_err(|e| self.first_error = Some(e.to_string()))
    }

    /// Returns the first I/O error of the inner stream.
    pub(crate) fn first_error(&self) -> Option<&str> {
        self.first_error.as_deref()
    }

    /// Returns the inner stream, the number of bytes transferred, and their SHA-256 in hex.
    pub(crate) fn finish(self) -> (S, u64, String) {
        let sha256 = base16ct::lower::encode_string(self.hasher.finish().as_ref());
        (self.stream, self.bytes, sha256)
    }

    fn record_bytes(&mut self, bytes: &[u8]) {
        self.hasher.update(bytes);
        self.bytes += bytes.len() as u64;
    }
}

impl<S: Write> Write for HashingStream<S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let written = self.unless_failed(|stream| stream.write(bytes))?;
        self.record_bytes(bytes.get(..written).unwrap_or_default());
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}

impl<S: Read> Read for HashingStream<S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.unless_failed(|stream| stream.read(buffer))?;
        self.record_bytes(buffer.get(..read).unwrap_or_default());
        Ok(read)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reader_and_writer_compute_the_same_hash() {
        let mut written = HashingStream::new(Vec::new());
        written.write_all(b"abc").unwrap();
        let (stored, bytes, sha256) = written.finish();
        assert_eq!((bytes, sha256.as_str()), (3, "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"));
        let mut read = HashingStream::new(&*stored);
        io::copy(&mut read, &mut io::sink()).unwrap();
        assert_eq!(read.finish().2, sha256);
    }
}
