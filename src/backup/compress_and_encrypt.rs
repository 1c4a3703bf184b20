//! Compresses stored data with zstd, and encrypts it with age if keys are configured. `age -d | zstd -d` decodes it.

use std::io::{BufRead, Read, Write};
use std::sync::Arc;

use age::{DecryptError, Decryptor, Encryptor, Identity, Recipient, pq, x25519};
use anyhow::{Context, Result};

/// A zstd compression level that is fast enough to keep up with most disks.
const ZSTD_LEVEL: i32 = 3;

/// The age public keys (recipients) used to encrypt backups, and the private keys (identities) used to decrypt them.
#[derive(Clone)]
pub struct EncryptionKeys {
    recipients: Vec<Arc<dyn Recipient + Send + Sync>>,
    identities: Vec<Arc<dyn Identity + Send + Sync>>,
}

impl EncryptionKeys {
    /// Parses age public keys, and private keys in the file format of `age-keygen`. Errors never quote a key, because a
    /// private key may have been given in place of a public one.
    pub fn new(recipients: &[String], identity: Option<&str>) -> Result<EncryptionKeys> {
        let public = |text: &String| {
            #[expect(deprecated, reason = "age-keygen creates X25519 keys unless asked for post-quantum keys")]
            let classic = text.parse::<x25519::Recipient>().ok().map(|key| Arc::new(key) as _);
            let any = classic.or_else(|| Some(Arc::new(text.parse::<pq::Recipient>().ok()?) as _));
            any.context("encryption.recipients: expected age public keys, which begin with age1")
        };
        let private = |text: &str| {
            let classic = text.parse::<x25519::Identity>().ok().map(|key| Arc::new(key) as _);
            let any = classic.or_else(|| Some(Arc::new(text.parse::<pq::Identity>().ok()?) as _));
            any.context("encryption.identity: expected age private keys, which begin with AGE-SECRET-KEY")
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

    pub(crate) fn is_encryption_enabled(&self) -> bool {
        !self.recipients.is_empty()
    }

    /// Compresses the output of `write_content` into `writer`, and encrypts it if any recipients are configured.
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

    /// Returns a reader of the original data, or `None` if no private key matches. The data's integrity is confirmed
    /// only once it has been read to the end.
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
    // Compress on a separate thread while this one reads, encrypts and writes.
    encoder.multithread(1)?;
    let result = write_content(&mut encoder)?;
    encoder.finish()?;
    Ok(result)
}
