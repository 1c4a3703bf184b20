//! What is stored is compressed by zstd, and encrypted by age where there are keys: `age -d | zstd -d` reads it.

use std::io::{BufRead, Read, Write};
use std::sync::Arc;

use age::{DecryptError, Decryptor, Encryptor, Identity, Recipient, pq, x25519};
use anyhow::{Context, Result};

/// How hard the data is compressed: this keeps up with most disks.
const LEVEL: i32 = 3;

/// To whom is encrypted, and with what is decrypted.
#[derive(Clone)]
pub struct Keys {
    recipients: Vec<Arc<dyn Recipient + Send + Sync>>,
    identities: Vec<Arc<dyn Identity + Send + Sync>>,
}

impl Keys {
    /// From public keys, and from a text as `age-keygen` writes it. An error never repeats a key: a private one may
    /// have been given in the wrong place.
    pub fn new(recipients: &[String], identity: Option<&str>) -> Result<Keys> {
        let public = |text: &String| {
            #[expect(deprecated, reason = "age-keygen makes these, unless it is asked for post-quantum keys")]
            let classic = text.parse::<x25519::Recipient>().ok().map(|it| Arc::new(it) as _);
            let any = classic.or_else(|| Some(Arc::new(text.parse::<pq::Recipient>().ok()?) as _));
            any.context("encryption.recipients: expected public keys of age, which begin with age1")
        };
        let private = |text: &str| {
            let classic = text.parse::<x25519::Identity>().ok().map(|it| Arc::new(it) as _);
            let any = classic.or_else(|| Some(Arc::new(text.parse::<pq::Identity>().ok()?) as _));
            any.context("encryption.identity: expected private keys of age, which begin with AGE-SECRET-KEY")
        };
        let lines = identity.unwrap_or_default().lines().map(str::trim);
        Ok(Keys {
            recipients: recipients.iter().map(public).collect::<Result<_>>()?,
            identities: lines
                .filter(|it| !it.is_empty() && !it.starts_with('#'))
                .map(private)
                .collect::<Result<_>>()?,
        })
    }

    /// Whether what is packed is encrypted.
    pub(super) fn seal(&self) -> bool {
        !self.recipients.is_empty()
    }

    /// Packs what `fill` writes.
    pub(super) fn pack<T>(&self, into: &mut dyn Write, fill: impl FnOnce(&mut dyn Write) -> Result<T>) -> Result<T> {
        if !self.seal() {
            return compress(into, fill);
        }
        let mut sealed = Encryptor::with_recipients(self.recipients.iter().map(|it| &**it as _))?.wrap_output(into)?;
        let filled = compress(&mut sealed, fill)?;
        sealed.finish()?;
        Ok(filled)
    }

    /// What was packed; none where no private key fits. Only its end proves that all of it was right.
    pub(super) fn unpack<'a>(&self, from: &'a mut dyn BufRead, sealed: bool) -> Result<Option<Box<dyn Read + 'a>>> {
        if !sealed {
            return Ok(Some(Box::new(zstd::Decoder::with_buffer(from)?)));
        }
        match Decryptor::new_buffered(from)?.decrypt(self.identities.iter().map(|it| &**it as _)) {
            Err(DecryptError::NoMatchingKeys) => Ok(None),
            opened => Ok(Some(Box::new(zstd::Decoder::new(opened?)?))),
        }
    }
}

fn compress<T>(into: &mut dyn Write, fill: impl FnOnce(&mut dyn Write) -> Result<T>) -> Result<T> {
    let mut encoder = zstd::Encoder::new(into, LEVEL)?;
    encoder.include_checksum(true)?;
    // On a thread of its own, while this one reads, encrypts and writes.
    encoder.multithread(1)?;
    let filled = fill(&mut encoder)?;
    encoder.finish()?;
    Ok(filled)
}
