//! What is stored is compressed by zstd, and encrypted by age where there are keys: `age -d | zstd -d` reads it.

use std::io::{BufRead, Read, Write};
use std::sync::Arc;

use age::{DecryptError, Decryptor, Encryptor, Identity, Recipient, pq, x25519};
use anyhow::{Context, Result};

/// How hard the data is compressed: this keeps up with most disks.
const ZSTD_LEVEL: i32 = 3;

/// To whom is encrypted, and with what is decrypted.
#[derive(Clone)]
pub struct EncryptionKeys {
    recipients: Vec<Arc<dyn Recipient + Send + Sync>>,
    identities: Vec<Arc<dyn Identity + Send + Sync>>,
}

impl EncryptionKeys {
    /// From public keys, and from a text as `age-keygen` writes it. An error never repeats a key: a private one may
    /// have been given in the wrong place.
    pub fn new(recipients: &[String], identity: Option<&str>) -> Result<EncryptionKeys> {
        let public = |text: &String| {
            #[expect(deprecated, reason = "age-keygen makes these, unless it is asked for post-quantum keys")]
            let classic = text.parse::<x25519::Recipient>().ok().map(|key| Arc::new(key) as _);
            let any = classic.or_else(|| Some(Arc::new(text.parse::<pq::Recipient>().ok()?) as _));
            any.context("encryption.recipients: expected public keys of age, which begin with age1")
        };
        let private = |text: &str| {
            let classic = text.parse::<x25519::Identity>().ok().map(|key| Arc::new(key) as _);
            let any = classic.or_else(|| Some(Arc::new(text.parse::<pq::Identity>().ok()?) as _));
            any.context("encryption.identity: expected private keys of age, which begin with AGE-SECRET-KEY")
        };
        let lines = identity.unwrap_or_default().lines().map(str::trim);
        Ok(EncryptionKeys {
            recipients: recipients.iter().map(public).collect::<Result<_>>()?,
            identities: lines
                .filter(|key| !key.is_empty() && !key.starts_with('#'))
                .map(private)
                .collect::<Result<_>>()?,
        })
    }

    /// Whether what is packed is encrypted.
    pub(crate) fn is_encryption_enabled(&self) -> bool {
        !self.recipients.is_empty()
    }

    /// Packs what `fill` writes.
    pub(crate) fn compress_and_encrypt<T>(
        &self,
        writer: &mut dyn Write,
        write_content: impl FnOnce(&mut dyn Write) -> Result<T>,
    ) -> Result<T> {
        if !self.is_encryption_enabled() {
            return compress(writer, write_content);
        }
        let mut encryptor =
            Encryptor::with_recipients(self.recipients.iter().map(|key| &**key as _))?.wrap_output(writer)?;
        let result = compress(&mut encryptor, write_content)?;
        encryptor.finish()?;
        Ok(result)
    }

    /// What was packed; none where no private key fits. Only its end proves that all of it was right.
    pub(crate) fn decrypt_and_decompress<'a>(
        &self,
        reader: &'a mut dyn BufRead,
        encrypted: bool,
    ) -> Result<Option<Box<dyn Read + 'a>>> {
        if !encrypted {
            return Ok(Some(Box::new(zstd::Decoder::with_buffer(reader)?)));
        }
        match Decryptor::new_buffered(reader)?.decrypt(self.identities.iter().map(|key| &**key as _)) {
            Err(DecryptError::NoMatchingKeys) => Ok(None),
            opened => Ok(Some(Box::new(zstd::Decoder::new(opened?)?))),
        }
    }
}

fn compress<T>(writer: &mut dyn Write, write_content: impl FnOnce(&mut dyn Write) -> Result<T>) -> Result<T> {
    let mut encoder = zstd::Encoder::new(writer, ZSTD_LEVEL)?;
    encoder.include_checksum(true)?;
    // On a thread of its own, while this one reads, encrypts and writes.
    encoder.multithread(1)?;
    let result = write_content(&mut encoder)?;
    encoder.finish()?;
    Ok(result)
}
