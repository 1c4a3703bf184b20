//! A state transfer, compressed on its way. Donor and joiner do not tell each other how they are configured, and while
//! a deployment changes that they differ: so a joiner takes both.

use std::io::{Read, Write, copy};

use anyhow::{Context, Result};

/// What a frame of zstd begins with (RFC 8878). A stream of mariabackup begins with `XBSTCK01`.
const MAGIC: [u8; 4] = [0x28, 0xb5, 0x2f, 0xfd];
/// The quickest one: a donor serves clients meanwhile.
const LEVEL: i32 = 1;

/// Compresses all of it.
pub fn pack(mut from: impl Read, to: impl Write) -> Result<()> {
    let mut packed = zstd::Encoder::new(to, LEVEL).context("begin to compress")?;
    copy(&mut from, &mut packed).and_then(|_| packed.finish()?.flush()).context("send the state transfer")
}

/// Writes what was packed, or all as it is where it was not. A packed stream that breaks off is an error.
pub fn unpack(mut from: impl Read, mut to: impl Write) -> Result<()> {
    let mut head = Vec::new();
    from.by_ref().take(4).read_to_end(&mut head).context("receive the state transfer")?;
    let passed = if head == MAGIC {
        zstd::stream::copy_decode(head.chain(from), &mut to)
    } else {
        // From pipe to pipe the kernel does that.
        to.write_all(&head).and_then(|()| copy(&mut from, &mut to).map(drop))
    };
    passed.and_then(|()| to.flush()).context("receive the state transfer")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn unpacked(stream: &[u8]) -> Option<Vec<u8>> {
        let mut out = Vec::new();
        unpack(stream, &mut out).ok().map(|()| out)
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
    }
}
