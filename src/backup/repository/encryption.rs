//! Encrypts stored data with age.
//!
//! BOSH cannot generate an age key, so the default key is derived from the authentication key. Operators then have one
//! secret to keep and to rotate.

use std::io::{Cursor, Read, Write};
use std::sync::Arc;

use age::{DecryptError, Decryptor, Encryptor, Identity, Recipient, pq, x25519};
use anyhow::{Context, Result, anyhow, ensure};
use bech32::{Bech32, Hrp};

use crate::repository::authentication::AuthenticationKeys;

/// Maximum size of an age header. The header is parsed in memory, before anything can be authenticated.
const MAX_HEADER_BYTES: u64 = 256 << 10;
/// The start of the last line of an age header.
const HEADER_END: &[u8] = b"\n--- ";

/// The age public keys (recipients) used to encrypt backups, and the private keys (identities) used to decrypt them.
#[derive(Clone)]
pub struct EncryptionKeys {
    recipients: Vec<Arc<dyn Recipient + Send + Sync>>,
    /// How a manifest names the recipients.
    recipient_names: Vec<String>,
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
            recipient_names: recipients.to_vec(),
            identities: lines
                .filter(|key| !key.is_empty() && !key.starts_with('#'))
                .map(private)
                .collect::<Result<_>>()?,
        })
    }

    /// Adds the private keys that derive from `authentication`. If `encrypt` is set and there is no recipient, new files
    /// are encrypted to the one from the current key.
    pub fn with_derived_keys(mut self, authentication: &AuthenticationKeys, encrypt: bool) -> Result<EncryptionKeys> {
        for secret in authentication.derive_secrets("age identity") {
            let text = bech32::encode_upper::<Bech32>(Hrp::parse("AGE-SECRET-KEY-PQ-")?, secret.as_ref())?;
            let identity: pq::Identity = text.parse().map_err(|e| anyhow!("could not derive an age key: {e}"))?;
            if encrypt && self.recipients.is_empty() {
                self.recipients.push(Arc::new(identity.to_public()));
                self.recipient_names.push("authentication.key".into());
            }
            self.identities.push(Arc::new(identity));
        }
        Ok(self)
    }

    pub(crate) fn recipient_names(&self) -> &[String] {
        &self.recipient_names
    }

    pub(crate) fn is_encryption_enabled(&self) -> bool {
        !self.recipients.is_empty()
    }

    /// Passes the output of `write_content` to `writer`, encrypted if any recipients are configured.
    pub(crate) fn encrypt(
        &self,
        writer: &mut dyn Write,
        write_content: impl FnOnce(&mut dyn Write) -> Result<()>,
    ) -> Result<()> {
        if !self.is_encryption_enabled() {
            return write_content(writer);
        }
        let mut encryptor =
            Encryptor::with_recipients(self.recipients.iter().map(|key| &**key as _))?.wrap_output(writer)?;
        write_content(&mut encryptor)?;
        encryptor.finish()?;
        Ok(())
    }

    /// Returns a reader of the decrypted data, or `None` if no private key matches. Decryption does not authenticate
    /// the data, because anyone can encrypt to a public key.
    pub(crate) fn decrypt<'a>(&self, reader: &'a mut dyn Read) -> Result<Option<Box<dyn Read + 'a>>> {
        let mut start = Vec::new();
        (&mut *reader).take(MAX_HEADER_BYTES).read_to_end(&mut start)?;
        ensure!(start.windows(HEADER_END.len()).any(|bytes| bytes == HEADER_END), "it has no age header");
        let decryptor = Decryptor::new(Cursor::new(start).chain(reader))?;
        match decryptor.decrypt(self.identities.iter().map(|key| &**key as _)) {
            Err(DecryptError::NoMatchingKeys) => Ok(None),
            opened => Ok(Some(Box::new(opened?))),
        }
    }
}
