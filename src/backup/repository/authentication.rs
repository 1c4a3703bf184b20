//! Authenticates the repository's files with HMAC-SHA256, so that write access to the storage is not enough to change
//! what is restored. Every MAC covers the file's object key, so a file cannot be renamed or swapped for another one.
//!
//! | What | Where its MAC is |
//! |---|---|
//! | A JSON file | In its first field, `hmac` |
//! | The name of a binlog segment | In the name, so that a listing can be trusted without a download |
//! | Compressed data | Before each zstd frame; see [`crate::repository::authenticated_frames`] |
//!
//! The MACs do not cover the deployment's name or the storage location, so a repository can be copied or moved.

use anyhow::{Result, ensure};
use ring::hmac;
use serde::Serialize;
use subtle::ConstantTimeEq;

/// Minimum length of an authentication key. The bosh CLI generates passwords of this length; CredHub's are longer.
const MIN_KEY_BYTES: usize = 20;
/// Length of the MAC in a segment's name, in hex digits (128 bits).
const NAME_MAC_DIGITS: usize = 32;
/// The text before and after the MAC at the start of a JSON file.
const JSON_MAC_PREFIX: &str = "{\n  \"hmac\": \"";
const JSON_MAC_SUFFIX: &str = "\",";

pub(crate) const MAC_BYTES: usize = 32;

/// The secrets that authenticate a repository's files.
#[derive(Clone)]
pub struct AuthenticationKeys {
    /// The key with which new files are written.
    current: hmac::Key,
    /// Old authentication keys, which are accepted for reading only.
    old: Vec<hmac::Key>,
    /// Whether every MAC is accepted as valid. Set by `--no-authentication`.
    accepts_any_mac: bool,
}

impl AuthenticationKeys {
    /// Creates the keys from their text, ignoring surrounding whitespace. Errors never quote a key.
    pub fn new<'a>(current: &str, old: impl IntoIterator<Item = &'a str>) -> Result<AuthenticationKeys> {
        let parse = |text: &str| {
            let text = text.trim();
            ensure!(text.len() >= MIN_KEY_BYTES, "an authentication key needs at least {MIN_KEY_BYTES} characters");
            Ok(hmac::Key::new(hmac::HMAC_SHA256, text.as_bytes()))
        };
        let old = old.into_iter().map(parse).collect::<Result<_>>()?;
        Ok(AuthenticationKeys { current: parse(current)?, old, accepts_any_mac: false })
    }

    /// Returns keys that accept every file. Only for commands that an operator runs and that change nothing in the
    /// repository.
    pub(crate) fn accepting_any_mac(self) -> AuthenticationKeys {
        AuthenticationKeys { accepts_any_mac: true, ..self }
    }

    /// Returns the MAC of `parts`. The first part names the kind of message.
    pub(crate) fn sign(&self, parts: &[&[u8]]) -> hmac::Tag {
        compute_mac(&self.current, parts)
    }

    /// Derives a secret for `purpose` from each key, starting with the current one. No stored MAC has only one part, so
    /// none reveals such a secret.
    pub(crate) fn derive_secrets(&self, purpose: &str) -> impl Iterator<Item = hmac::Tag> {
        std::iter::once(&self.current).chain(&self.old).map(|key| compute_mac(key, &[purpose.as_bytes()]))
    }

    /// Returns whether `mac` is the result of [`Self::sign`] under the current key or an old one.
    pub(crate) fn verify(&self, parts: &[&[u8]], mac: &[u8]) -> bool {
        self.any_key_matches(parts, |expected| expected.ct_eq(mac).into())
    }

    fn verify_hex(&self, parts: &[&[u8]], mac: &[u8], digits: usize) -> bool {
        self.any_key_matches(parts, |expected| to_hex(expected, digits).as_bytes().ct_eq(mac).into())
    }

    fn any_key_matches(&self, parts: &[&[u8]], is_match: impl Fn(&[u8]) -> bool) -> bool {
        let mut keys = std::iter::once(&self.current).chain(&self.old);
        self.accepts_any_mac || keys.any(|key| is_match(compute_mac(key, parts).as_ref()))
    }

    /// Returns the MAC for a file name, in hex.
    pub(crate) fn sign_name(&self, name: &str) -> String {
        to_hex(self.sign(&[b"name", name.as_bytes()]).as_ref(), NAME_MAC_DIGITS)
    }

    pub(crate) fn verify_name(&self, name: &str, mac: &str) -> bool {
        self.verify_hex(&[b"name", name.as_bytes()], mac.as_bytes(), NAME_MAC_DIGITS)
    }

    /// Serializes a struct as JSON with an additional first field, which holds the MAC of all bytes that follow it.
    pub(crate) fn sign_json(&self, object_key: &str, value: &impl Serialize) -> Result<String> {
        let json = serde_json::to_string_pretty(value)?;
        let fields = json.strip_prefix('{').unwrap_or(&json);
        let mac = to_hex(self.sign(&[b"json", object_key.as_bytes(), fields.as_bytes()]).as_ref(), 2 * MAC_BYTES);
        Ok(format!("{JSON_MAC_PREFIX}{mac}{JSON_MAC_SUFFIX}{fields}"))
    }

    /// Returns whether `file` is the result of [`Self::sign_json`] for `object_key`. Does not parse the JSON.
    pub(crate) fn verify_json(&self, object_key: &str, file: &[u8]) -> bool {
        let split = || {
            let (mac, rest) = file.strip_prefix(JSON_MAC_PREFIX.as_bytes())?.split_at_checked(2 * MAC_BYTES)?;
            Some((mac, rest.strip_prefix(JSON_MAC_SUFFIX.as_bytes())?))
        };
        let (mac, fields) = split().unwrap_or_default();
        self.verify_hex(&[b"json", object_key.as_bytes(), fields], mac, 2 * MAC_BYTES)
    }
}

/// Computes the HMAC of `parts`. Each part is preceded by its length, so that bytes cannot be moved from one part to
/// the next.
fn compute_mac(key: &hmac::Key, parts: &[&[u8]]) -> hmac::Tag {
    let mut context = hmac::Context::with_key(key);
    for part in parts {
        context.update(&(part.len() as u64).to_le_bytes());
        context.update(part);
    }
    context.sign()
}

/// Returns the first `digits` hex digits of `bytes`.
fn to_hex(bytes: &[u8], digits: usize) -> String {
    let nibbles = bytes.iter().flat_map(|byte| [byte >> 4, byte & 0xf]);
    nibbles.filter_map(|nibble| char::from_digit(nibble.into(), 16)).take(digits).collect()
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    /// Returns keys that each consist of one repeated letter. The first letter is the current key.
    pub(crate) fn keys(letters: &str) -> AuthenticationKeys {
        let texts: Vec<String> = letters.chars().map(|letter| letter.to_string().repeat(MIN_KEY_BYTES)).collect();
        AuthenticationKeys::new(&texts[0], texts[1..].iter().map(String::as_str)).unwrap()
    }

    #[test]
    fn json_is_authentic_only_unchanged_under_its_own_name_and_with_a_known_key() {
        let file = keys("a").sign_json("x.json", &json!({ "rows": 1 })).unwrap().into_bytes();
        assert_eq!(serde_json::from_slice::<serde_json::Value>(&file).unwrap()["rows"], 1);
        assert_eq!(["a", "ba", "b"].map(|letters| keys(letters).verify_json("x.json", &file)), [true, true, false]);
        assert!(keys("b").accepting_any_mac().verify_json("x.json", &file));
        assert!(!keys("a").verify_json("y.json", &file));
        for at in 0..file.len() {
            let mut changed = file.clone();
            changed[at] ^= 1;
            assert!(!keys("a").verify_json("x.json", &changed), "byte {at} changed");
            assert!(!keys("a").verify_json("x.json", &file[..at]), "truncated to {at} bytes");
        }
    }

    /// Stored backups depend on this value, which was computed with OpenSSL.
    #[test]
    fn name_mac_is_stable_and_cannot_be_shortened() {
        let mac = keys("a").sign_name("logs/x");
        assert_eq!(mac, "0c111ac6e40443cdf0c9082f6383db71");
        assert_eq!([&mac, &mac[..31], ""].map(|mac| keys("a").verify_name("logs/x", mac)), [true, false, false]);
    }
}
