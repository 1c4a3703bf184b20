//! Verifies Basic auth credentials and proxy keys for the agent API.

use axum::http::HeaderMap;
use axum::http::header::AUTHORIZATION;
use base64::prelude::{BASE64_STANDARD, Engine};
use host::config::Secret;
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

/// The `user:password` strings that the agent accepts for Basic auth.
#[derive(Debug)]
pub struct BasicAuthCredentials {
    full: Vec<String>,
    read_only: Option<String>,
}

impl BasicAuthCredentials {
    /// Builds credentials that accept `username` with `password`, and also with `previous` during a password rotation.
    pub fn new(username: &str, password: &Secret, previous: Option<&Secret>) -> BasicAuthCredentials {
        let accepted = [Some(password), previous].into_iter().flatten();
        let full = accepted.map(|password| format!("{username}:{}", password.reveal())).collect();
        BasicAuthCredentials { full, read_only: None }
    }

    /// Adds the read-only user `monitoring`, if it has a password.
    pub fn with_monitoring(self, password: Option<&Secret>) -> BasicAuthCredentials {
        BasicAuthCredentials { read_only: password.map(|password| format!("monitoring:{}", password.reveal())), ..self }
    }

    /// Returns whether the `Authorization` header has the credentials for all routes.
    pub fn matches_headers(&self, headers: &HeaderMap) -> bool {
        Self::contains(&self.full, headers)
    }

    pub(super) fn matches_monitoring_headers(&self, headers: &HeaderMap) -> bool {
        Self::contains(self.read_only.as_slice(), headers)
    }

    /// Compares in constant time.
    fn contains(accepted: &[String], headers: &HeaderMap) -> bool {
        let given = headers
            .get(AUTHORIZATION)
            .and_then(|value| value.to_str().ok())
            .and_then(|value| value.split_once(' '))
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))
            .and_then(|(_, encoded)| BASE64_STANDARD.decode(encoded.trim()).ok());
        given.is_some_and(|given| accepted.iter().any(|known| given.ct_eq(known.as_bytes()).into()))
    }

    /// Returns whether the headers have a valid proxy key.
    pub fn matches_proxy_headers(&self, headers: &HeaderMap) -> bool {
        let keys = headers.get("x-galera-proxy-key").and_then(|keys| keys.to_str().ok());
        keys.is_some_and(|keys| self.matches_proxy_key(keys))
    }

    /// Returns whether any of the comma-separated `keys` is a valid proxy key.
    ///
    /// The `haproxy.cfg` template derives the key from the agent password. Proxies must not have the password itself,
    /// because it allows stopping members.
    pub fn matches_proxy_key(&self, keys: &str) -> bool {
        let mut known =
            self.full.iter().map(|known| base16ct::lower::encode_string(&Sha256::digest(format!("proxy:{known}"))));
        known.any(|known| keys.split(',').any(|key| key.as_bytes().ct_eq(known.as_bytes()).into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    // Covers: G15
    #[test]
    fn only_the_current_and_previous_password_are_accepted() {
        let secret = |text: &str| serde_json::from_value::<Secret>(text.into()).unwrap();
        let (new, old) = (secret("new"), secret("old"));
        for (presented, previous, accepted) in [
            ("Basic me:new", None, true),
            ("basic me:new", Some(&old), true),
            ("Basic me:old", Some(&old), true),
            ("Basic me:old", None, false),
            ("Basic me:", None, false),
            ("Basic you:new", Some(&old), false),
            ("Bearer me:new", Some(&old), false),
        ] {
            let (scheme, user_and_password) = presented.split_once(' ').unwrap();
            let value = format!("{scheme} {}", BASE64_STANDARD.encode(user_and_password)).parse().unwrap();
            let headers = HeaderMap::from_iter([(AUTHORIZATION, value)]);
            assert_eq!(
                BasicAuthCredentials::new("me", &new, previous).matches_headers(&headers),
                accepted,
                "{presented}, {previous:?}"
            );
        }
        assert!(!BasicAuthCredentials::new("me", &new, None).matches_headers(&HeaderMap::new()));
    }

    #[test]
    fn proxy_authenticates_with_a_derived_key() {
        const KEY: &str = "f13259a6a2303238bd433c7caac3fe75ab4bad3f94d3e57a72af700019f9525a";
        let secret = |text: &str| serde_json::from_value::<Secret>(text.into()).unwrap();
        let rotating = BasicAuthCredentials::new("me", &secret("new"), Some(&secret("old")));
        let presented = [KEY, &format!("other,{KEY}"), "", "old"];
        assert_eq!(presented.map(|keys| rotating.matches_proxy_key(keys)), [true, true, false, false]);
        assert!(!BasicAuthCredentials::new("me", &secret("new"), None).matches_proxy_key(KEY));
    }
}
