//! What `mariadb-backup` streams, on its way: compressed for a state transfer, and with its end mended. Donor and
//! joiner do not tell each other how they are configured, and while a deployment changes that they differ: so a joiner
//! takes both what is compressed and what is not.

use std::fmt;
use std::io::{BufWriter, Read, Write, copy};

use anyhow::{Context, Result, ensure};

use crate::galera::mbstream::{self, Databases, Kind};

/// What a frame of zstd begins with (RFC 8878).
const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// The quickest one: a donor serves clients meanwhile.
const LEVEL: i32 = 1;
/// Bytes that are written at once.
const AT_ONCE: usize = 256 << 10;

/// The stream ends in the middle of a chunk.
#[derive(Debug)]
pub struct BrokeOff;

impl fmt::Display for BrokeOff {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the stream broke off")
    }
}

/// Compresses all of it.
pub fn pack(mut from: impl Read, to: impl Write) -> Result<()> {
    let mut packed = zstd::Encoder::new(to, LEVEL).context("begin to compress")?;
    copy(&mut from, &mut packed).and_then(|_| packed.finish()?.flush()).context("send the state transfer")
}

/// [`mend`]s what was packed, or what comes as it is. A stream that breaks off is an error.
pub fn unpack(mut from: impl Read, to: impl Write) -> Result<()> {
    let head = at_most(&mut from, MAGIC.len() as u64).context("receive the state transfer")?;
    let all = head.chain(from);
    if head == MAGIC { mend(zstd::Decoder::new(all)?, to) } else { mend(all, to) }.context("receive the state transfer")
}

/// Passes the stream on, with the end that [`mbstream`] gives it. What is no such stream passes as it is.
pub fn mend(mut from: impl Read, to: impl Write) -> Result<()> {
    let (mut to, mut databases) = (BufWriter::with_capacity(AT_ONCE, to), Databases::default());
    let mut magic = at_most(&mut from, 8)?;
    if magic != mbstream::MAGIC {
        copy(&mut magic.chain(from), &mut to)?;
        return Ok(to.flush()?);
    }
    while !magic.is_empty() {
        ensure!(magic == mbstream::MAGIC, "the stream is damaged");
        pass_chunk(Chunk { from: &mut from, read: magic }, &mut to, &mut databases)?;
        magic = at_most(&mut from, 8)?;
    }
    Ok(to.write_all(&databases.end()).and_then(|()| to.flush())?)
}

fn pass_chunk(mut chunk: Chunk<impl Read>, to: &mut impl Write, databases: &mut Databases) -> Result<()> {
    let [_flags, kind] = chunk.bytes()?;
    let (kind, path) = (Kind::of(kind), chunk.path()?);
    let (mut payload, mut written) = (0, String::new());
    match kind {
        Kind::End | Kind::Remove => {}
        Kind::Seek => drop(chunk.bytes::<8>()?),
        Kind::Rename => drop(chunk.path()?),
        Kind::Payload => {
            payload = u64::from_le_bytes(chunk.bytes()?);
            chunk.bytes::<12>()?;
            if mbstream::names_a_table(&path) {
                written = chunk.name(std::mem::take(&mut payload))?;
            }
        }
    }
    if databases.passes(kind, &path, &written) {
        to.write_all(&chunk.read)?;
        ensure!(copy(&mut chunk.from.take(payload), to)? == payload, BrokeOff);
    }
    Ok(())
}

/// One that is being read, and its bytes so far.
struct Chunk<R> {
    from: R,
    read: Vec<u8>,
}

impl<R: Read> Chunk<R> {
    fn bytes<const N: usize>(&mut self) -> Result<[u8; N]> {
        let mut bytes = [0; N];
        self.from.read_exact(&mut bytes).context(BrokeOff)?;
        self.read.extend(bytes);
        Ok(bytes)
    }

    fn path(&mut self) -> Result<String> {
        let length = u32::from_le_bytes(self.bytes()?);
        self.name(length.into())
    }

    /// MariaDB writes the names of databases and tables in ASCII.
    fn name(&mut self, length: u64) -> Result<String> {
        ensure!(length < mbstream::PATH_BELOW, "the stream is damaged");
        let name = at_most(&mut self.from, length)?;
        ensure!(name.len() as u64 == length, BrokeOff);
        self.read.extend(&name);
        Ok(String::from_utf8_lossy(&name).into_owned())
    }
}

fn at_most(from: &mut impl Read, length: u64) -> Result<Vec<u8>> {
    let mut bytes = Vec::new();
    from.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::galera::mbstream::chunk;

    fn unpacked(stream: &[u8]) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        unpack(stream, &mut out).ok().map(|()| out)
    }

    /// `a/t.ibd` is a file, `a/t.ren=b/t` one with content, `-a` a removal, and `a/t.ibd>b/t.new` a renaming.
    fn stream(chunks: &str) -> Vec<u8> {
        let file = |path, text: &str| {
            let length = (text.len() as u64).to_le_bytes();
            [&chunk(b'P', &[path])[..], &length, &[0; 12], text.as_bytes(), &chunk(b'E', &[path])].concat()
        };
        let one = |word| match (str::strip_prefix(word, '-'), word.split_once('>'), word.split_once('=')) {
            (Some(path), ..) => chunk(b'D', &[path]),
            (_, Some((from, to)), _) => chunk(b'R', &[from, to]),
            (.., Some((path, text))) => file(path, text),
            _ => [file(word, "rows"), chunk(b'S', &[word]), vec![0; 8]].concat(),
        };
        chunks.split_whitespace().flat_map(one).collect()
    }

    #[test]
    fn all_kinds_of_chunks_pass_and_the_end_is_mended() {
        let right = "ibdata1 a/t.ibd b/t.frm a/t.ren=b/t b/m.MYD>b/n.MYD -b/o.MYD";
        let came = unpacked(&stream(&format!("{right} -a -b b/db.opt")));
        assert_eq!(came, Some(stream(&format!("{right} b/db.opt a/t.ibd>b/t.new -a"))));
    }

    #[test]
    fn half_a_chunk_is_an_error() {
        let whole = stream("a/t.ibd");
        let passes: Vec<_> = (8..=whole.len()).filter(|length| unpacked(&whole[..*length]).is_some()).collect();
        assert_eq!(passes, [45, 66, whole.len()], "where its three chunks end");
        assert!(unpack(&whole[..44], Vec::new()).unwrap_err().is::<BrokeOff>());
    }

    proptest! {
        #[test]
        fn a_joiner_takes_both_and_no_half(bytes: Vec<u8>) {
            let mut packed = Vec::new();
            pack(&bytes[..], &mut packed).unwrap();
            prop_assert_eq!(unpacked(&packed), Some(bytes.clone()));
            prop_assert_eq!(unpacked(&packed[..packed.len() - 1]), None);
            prop_assert_eq!(unpacked(&bytes), Some(bytes));
        }

        #[test]
        fn whatever_follows_the_magic_is_read(kind in "[PSERDx]", length in 0..600u32, rest: Vec<u8>) {
            unpacked(&[&mbstream::MAGIC[..], &[0], kind.as_bytes(), &length.to_le_bytes(), &rest].concat());
        }
    }
}
