//! Masks secrets in report text. A secret is recognized by the name it is assigned to, by its form (a private key, a
//! URL with a password), or by being one of this member's known passwords.

use serde_json::Value;

/// Replacement text for a masked secret.
pub const MASK: &str = "(masked)";
/// Substrings that mark a name as that of a secret value. Case is ignored.
const SECRET_NAME_PARTS: [&str; 5] = ["passw", "secret", "key", "token", "auth"];
/// Minimum length of a known secret that is masked wherever it appears. Shorter ones are masked only by name, because
/// they would match too much unrelated text.
const MIN_SECRET_CHARS: usize = 5;

/// Masks passwords, tokens and private keys in text, configuration files, JSON and command lines.
#[derive(Debug, Clone, Default)]
pub struct SecretMasker {
    known_secrets: Vec<String>,
}

/// Masking state that carries over from one line to the next: whether a PEM private key is still open.
#[derive(Debug, Clone, Copy, Default)]
pub struct PrivateKeyMaskState {
    in_private_key: bool,
}

impl SecretMasker {
    /// Creates a masker that also masks each of `secrets` wherever it appears.
    pub fn from_secrets<'a>(secrets: impl Iterator<Item = &'a str>) -> SecretMasker {
        let mut known_secrets: Vec<String> = Vec::new();
        for secret in secrets.filter(|s| s.chars().count() >= MIN_SECRET_CHARS) {
            known_secrets.push(secret.to_owned());
            // Also match the JSON-escaped form.
            let quoted = serde_json::to_string(secret).unwrap_or_default();
            known_secrets.extend(quoted.get(1..quoted.len().saturating_sub(1)).map(str::to_owned));
        }
        // Longest first, because one secret may be a prefix of another.
        known_secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        known_secrets.dedup();
        SecretMasker { known_secrets }
    }

    pub fn initial_state(&self) -> PrivateKeyMaskState {
        PrivateKeyMaskState::default()
    }

    /// Masks one line of a multi-line text. `state` tracks private keys that span lines.
    pub fn mask_next_line(&self, state: &mut PrivateKeyMaskState, line: &str) -> String {
        let line = strip_private_keys(state, line);
        self.mask_named_values(&self.mask_known_secrets(&line), false)
    }

    pub fn mask_line(&self, line: &str) -> String {
        self.mask_next_line(&mut PrivateKeyMaskState::default(), line)
    }

    pub fn mask_text(&self, text: &str) -> String {
        let mut state = PrivateKeyMaskState::default();
        text.lines().map(|line| self.mask_next_line(&mut state, line) + "\n").collect()
    }

    /// Masks a configuration file, in which a secret value extends to the end of its line.
    pub fn mask_config_file(&self, text: &str) -> String {
        let mut state = PrivateKeyMaskState::default();
        let mut out = String::with_capacity(text.len());
        for line in text.lines() {
            let line = self.mask_known_secrets(&strip_private_keys(&mut state, line));
            // `wsrep_provider_options` has many options on one line, so mask only the secret ones.
            let to_end_of_line = !line.contains("provider_options") && !line.contains("provider-options");
            out.push_str(&self.mask_named_values(&line, to_end_of_line));
            out.push('\n');
        }
        out
    }

    /// Masks the values of JSON fields with secret names, any secrets within the other strings, and known
    /// secrets within the names.
    pub fn mask_json(&self, value: Value) -> Value {
        match value {
            Value::Object(members) => members
                .into_iter()
                .map(|(name, inner)| {
                    let masked = if is_secret_name(&name) { mask_whole_value(inner) } else { self.mask_json(inner) };
                    (self.mask_known_secrets(&name), masked)
                })
                .collect(),
            Value::Array(items) => items.into_iter().map(|item| self.mask_json(item)).collect(),
            Value::String(text) => {
                let mut state = PrivateKeyMaskState::default();
                let lines: Vec<String> = text.split('\n').map(|line| self.mask_next_line(&mut state, line)).collect();
                Value::String(lines.join("\n"))
            }
            other => other,
        }
    }

    /// Joins a process's arguments into one line, masking the values of secret options, MariaDB's `-pPASSWORD`, and
    /// what follows a client's `-e`, which is a statement.
    pub fn mask_command_line(&self, words: &[String]) -> String {
        let mut hidden = false;
        let database =
            words.first().is_some_and(|w| w.contains("mysql") || w.contains("mariadb") || w.contains("mariabackup"));
        let is_client = database || words.first().is_some_and(|it| it.ends_with("galera-ctl"));
        let starts_statement = |word: &String| {
            let flags = word.strip_prefix('-').map(|it| it.trim_start_matches(['B', 'N', 's', 't', 'v']));
            is_client && (word.starts_with("--execute") || flags.is_some_and(|it| it.starts_with('e')))
        };
        let shown = words.iter().take_while(|word| !starts_statement(word));
        let statement = words.iter().any(starts_statement).then(|| format!("-e {MASK}"));
        let masked = shown.map(|word| {
            let (was_hidden, name) = (hidden, word.starts_with('-') && !word.contains('=') && is_secret_name(word));
            hidden = name;
            match word.strip_prefix("-p") {
                _ if was_hidden && !word.starts_with('-') => MASK.to_owned(),
                Some(password) if database && !password.is_empty() && !word.starts_with("--") => format!("-p{MASK}"),
                _ => match word.split_once('=') {
                    Some((name, _)) if is_secret_name(name) => format!("{}={MASK}", self.mask_line(name)),
                    _ => self.mask_line(word),
                },
            }
        });
        masked.chain(statement).collect::<Vec<_>>().join(" ")
    }

    fn mask_known_secrets(&self, line: &str) -> String {
        let mut line = line.to_owned();
        for secret in &self.known_secrets {
            if line.contains(secret.as_str()) {
                line = line.replace(secret.as_str(), MASK);
            }
        }
        line
    }

    /// Masks secret values in the forms `name = value`, `name: value`, `"name":"value"`, `IDENTIFIED BY 'value'` and
    /// `//user:value@`.
    fn mask_named_values(&self, line: &str, to_end_of_line: bool) -> String {
        let mut out = String::with_capacity(line.len());
        let mut ranges = secret_ranges(line, to_end_of_line);
        ranges.sort_unstable();
        let mut masked_to = 0;
        for (from, to) in ranges {
            // Ranges that overlap or touch share one mask.
            if from > masked_to {
                out.push_str(line.get(masked_to..from).unwrap_or_default());
                out.push_str(MASK);
            }
            masked_to = masked_to.max(to);
        }
        out + line.get(masked_to..).unwrap_or_default()
    }
}

/// Returns the byte ranges of the secret values in `line`. They can overlap, because what looks like a value may be
/// the name of the next secret, as in `auth: password: value`.
fn secret_ranges(line: &str, to_end_of_line: bool) -> Vec<(usize, usize)> {
    let mut ranges = Vec::new();
    let mut word_start = 0;
    for (word_end, separator) in line.match_indices(|c| !is_name_char(c)) {
        let word = line.get(word_start..word_end).unwrap_or_default();
        let after = line.get(word_end..).unwrap_or_default();
        let value = if is_secret_name(word) {
            let value = assigned_value_range(after).or_else(|| parenthesized_value_range(after));
            value.map(|(from, to)| (from, if to_end_of_line { after.len() } else { to }))
        } else {
            identified_by_range(word, after).or_else(|| url_password_range(after))
        };
        ranges.extend(value.filter(|(from, to)| to > from).map(|(from, to)| (word_end + from, word_end + to)));
        word_start = word_end + separator.len();
    }
    ranges
}

fn is_name_char(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '_' | '-' | '.')
}

fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    SECRET_NAME_PARTS.iter().any(|part| name.contains(part))
}

/// Returns the byte range of the value assigned with `=` or `:` in `after`, the text that follows a name.
fn assigned_value_range(after: &str) -> Option<(usize, usize)> {
    let skipped = |text: &str, chars: &[char]| text.len() - text.trim_start_matches(chars).len();
    let mut from = skipped(after, &['"', '\'', '`', ' ', '\\']);
    let sign = after.get(from..)?.chars().next()?;
    matches!(sign, '=' | ':').then_some(())?;
    from += sign.len_utf8();
    let value = after.get(from..)?;
    from += skipped(value, &[' ', '\t']);
    let value = after.get(from..)?;
    let prefix_len = password_prefix_len(value);
    from += prefix_len;
    let value = value.get(prefix_len..)?;
    let quote = value.trim_start_matches('\\').chars().next().filter(|c| matches!(c, '"' | '\''));
    let Some(quote) = quote else {
        let end = value.find(|c: char| c.is_whitespace() || matches!(c, ';' | ',' | '}' | '&' | '|' | '"' | '\''));
        return Some((from, from + end.unwrap_or(value.len())));
    };
    let opening = value.find(quote)? + 1;
    let (sign, text) = value.split_at_checked(opening)?;
    // An escaped opening quote, as in nested JSON, is closed by a quote with the same escaping.
    let end = if sign.len() > quote.len_utf8() {
        find_escaped_closing_quote(text, sign)
    } else {
        find_closing_quote(text, quote)
    };
    Some((from, from + opening + end))
}

/// Returns the offset just past the first unescaped `quote` in `text`, or the text's length if there is none.
fn find_closing_quote(text: &str, quote: char) -> usize {
    let mut escaped = false;
    for (at, c) in text.char_indices() {
        match c {
            '\\' if !escaped => escaped = true,
            c if c == quote && !escaped => return at + 1,
            _ => escaped = false,
        }
    }
    text.len()
}

/// Returns the offset just past the closing `sign`, a quote preceded by backslashes, or the text's length if there is
/// none. Compare [`find_closing_quote`].
fn find_escaped_closing_quote(text: &str, sign: &str) -> usize {
    let ends = text.match_indices(sign).find(|(at, _)| !text.get(..*at).is_some_and(|before| before.ends_with('\\')));
    ends.map_or(text.len(), |(at, sign)| at + sign.len())
}

fn identified_by_range(word: &str, after: &str) -> Option<(usize, usize)> {
    let by = word.eq_ignore_ascii_case("by") || word.eq_ignore_ascii_case("using") || word.eq_ignore_ascii_case("as");
    by.then(|| sql_string_range(after, password_prefix_len(after)))?
}

/// Returns the byte range of the quoted argument in `PASSWORD('value')`, given the text after the function name.
fn parenthesized_value_range(after: &str) -> Option<(usize, usize)> {
    after.trim_start().starts_with('(').then(|| sql_string_range(after, password_prefix_len(after)))?
}

/// Returns the byte range of the SQL string literal that starts at offset `from`, including its quotes.
fn sql_string_range(after: &str, from: usize) -> Option<(usize, usize)> {
    let value = after.get(from..)?;
    let quote = value.chars().next().filter(|c| matches!(c, '"' | '\''))?;
    let mut end = 0;
    // SQL escapes a quote by doubling it.
    while value.get(end..)?.starts_with(quote) {
        end += 1 + find_closing_quote(value.get(end + 1..)?, quote);
    }
    Some((from, from + end))
}

/// Returns the length of the leading `PASSWORD`, `(` and whitespace that SQL puts before a quoted password or hash.
fn password_prefix_len(text: &str) -> usize {
    const WORD: &str = "password";
    let begin = text.trim_start();
    let after_word = match begin.get(..WORD.len()) {
        Some(word) if word.eq_ignore_ascii_case(WORD) => begin.get(WORD.len()..).unwrap_or_default().trim_start(),
        _ => begin,
    };
    let inside = after_word.strip_prefix('(').map_or(after_word, str::trim_start);
    text.len() - if inside.starts_with(['"', '\'']) { inside.len() } else { begin.len() }
}

/// Returns the byte range of the password in a URL's `//user:password@`, given the text after the user name.
fn url_password_range(after: &str) -> Option<(usize, usize)> {
    let value = after.strip_prefix(':')?;
    let end = value.find(|c: char| c.is_whitespace() || matches!(c, '/' | '@'))?;
    (value.get(end..)?.starts_with('@') && end > 0).then_some((1, 1 + end))
}

fn mask_whole_value(value: Value) -> Value {
    match value {
        Value::Null | Value::Bool(_) => value,
        _ => Value::String(MASK.into()),
    }
}

/// Replaces PEM private keys in `line` with a placeholder. `state` tracks a key that spans several lines.
fn strip_private_keys(state: &mut PrivateKeyMaskState, line: &str) -> String {
    const END: &str = "PRIVATE KEY-----";
    let mut out = String::with_capacity(line.len());
    let mut rest = line;
    loop {
        if state.in_private_key {
            let Some((_, after)) = rest.split_once("-----END").and_then(|(_, r)| r.split_once(END)) else { return out };
            state.in_private_key = false;
            rest = after;
        }
        let begins = rest.match_indices("-----BEGIN").find(|(at, _)| {
            let header = rest.get(at + 5..).unwrap_or_default();
            header.split_once("-----").is_some_and(|(kind, _)| kind.ends_with("PRIVATE KEY"))
        });
        let Some((at, _)) = begins else {
            out.push_str(rest);
            return out;
        };
        out.push_str(rest.get(..at).unwrap_or_default());
        out.push_str("(a private key, masked)");
        state.in_private_key = true;
        rest = rest.get(at + 5..).unwrap_or_default();
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn secrets_are_masked_by_name_pattern_and_known_value() {
        let masker = SecretMasker::from_secrets(["known-value\"1", "tiny"].into_iter());
        for (line, expected) in [
            ("password = p1", "password = (masked)"),
            ("--password=p1 --port=3306", "--password=(masked) --port=3306"),
            ("wsrep_sst_auth=u:p1", "wsrep_sst_auth=(masked)"),
            (r#"{"api_token":"p1","port":1}"#, r#"{"api_token":(masked),"port":1}"#),
            (r#"{"a":"{\"secret\": \"p1\"}"}"#, r#"{"a":"{\"secret\": (masked)}"}"#),
            (
                "base_port = 4567; socket.ssl_key = /k p; gcs.x = 1",
                "base_port = 4567; socket.ssl_key = (masked) p; gcs.x = 1",
            ),
            ("CREATE USER 'x' IDENTIFIED BY 'p''1' x", "CREATE USER 'x' IDENTIFIED BY (masked) x"),
            (
                "set password for x@'%' = password('p1') and SET PASSWORD = PASSWORD(\"p1\")",
                "set password for x@'%' = password((masked)) and SET PASSWORD = PASSWORD((masked))",
            ),
            ("alter user x identified by \"p1\" and", "alter user x identified by (masked) and"),
            ("Duplicate entry '1' for key 'PRIMARY' on query", "Duplicate entry '1' for key 'PRIMARY' on query"),
            ("identified by password '*p1' and", "identified by password (masked) and"),
            (
                "identified via ed25519 as password('p1') or via x using PASSWORD ( 'p1' )",
                "identified via ed25519 as password((masked)) or via x using PASSWORD ( (masked) )",
            ),
            (
                "see http://me:p1@host/x and tcp://10.0.0.1:4567",
                "see http://me:(masked)@host/x and tcp://10.0.0.1:4567",
            ),
            ("x known-value\"1 y known-value\\\"1", "x (masked) y (masked)"),
            (r#"sent as "password": "p1" x"#, "sent as (masked): (masked) x"),
            (r#"by password": "p1" x"#, "by password(masked) x"),
            ("auth: password: p1 x", "auth: (masked) (masked) x"),
            ("password='token=p1 p2' x", "password=(masked) x"),
            ("Master_Password: 'a b' and more", "Master_Password: (masked) and more"),
            ("WSREP: Member 0.0 (mysql/0) synced with group.", "WSREP: Member 0.0 (mysql/0) synced with group."),
            ("view: 746e46f3-8f76-11e7-9c1c-a220eabab4ba:7 tiny", "view: 746e46f3-8f76-11e7-9c1c-a220eabab4ba:7 tiny"),
            (
                "pre -----BEGIN RSA PRIVATE KEY-----\\nMII\\n-----END RSA PRIVATE KEY----- post",
                "pre (a private key, masked) post",
            ),
        ] {
            assert_eq!(masker.mask_line(line), expected, "{line}");
        }
    }

    #[test]
    fn config_value_is_masked_to_end_of_line() {
        let text = "[mysqld]\nport = 1\nserver_password = a b; c\nwsrep_provider_options = socket.ssl_key=/k;gcs.x=2\n-----BEGIN PRIVATE KEY-----\nMIIE\n-----END PRIVATE KEY-----\n-----BEGIN CERTIFICATE-----\nMIID\n-----END CERTIFICATE-----\n";
        let expected = "[mysqld]\nport = 1\nserver_password = (masked)\nwsrep_provider_options = socket.ssl_key=(masked);gcs.x=2\n(a private key, masked)\n\n\n-----BEGIN CERTIFICATE-----\nMIID\n-----END CERTIFICATE-----\n";
        assert_eq!(SecretMasker::default().mask_config_file(text), expected);
    }

    #[test]
    fn json_is_masked_by_field_name() {
        let value = serde_json::json!({"agents": {"password": "p", "port": 1, "tls": {"private_key": ["k"], "ca": "/x"}}, "users": [{"name": "a", "password": "q"}], "message": "password=z", "auth": null});
        let expected = serde_json::json!({"agents": {"password": MASK, "port": 1, "tls": {"private_key": MASK, "ca": "/x"}}, "users": [{"name": "a", "password": MASK}], "message": "password=(masked)", "auth": null});
        assert_eq!(SecretMasker::default().mask_json(value), expected);
    }

    #[test]
    fn known_secret_is_masked_in_a_json_field_name() {
        let masked =
            SecretMasker::from_secrets(["hunter2-xyz"].into_iter()).mask_json(serde_json::json!({"hunter2-xyz": 1}));
        assert_eq!(masked, serde_json::json!({MASK: 1}));
    }

    #[test]
    fn command_line_secrets_are_masked() {
        let words = |text: &str| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
        for (line, expected) in [
            ("mysql -psecret1 -h x", "mysql -p(masked) -h x"),
            ("tool --auth u:p -v", "tool --auth (masked) -v"),
            ("ps -please", "ps -please"),
            ("galera-ctl sql -Ne SELECT 'private'", "galera-ctl sql -e (masked)"),
            ("/bin/mariadb --batch --execute=SELECT 'private'", "/bin/mariadb --batch -e (masked)"),
            ("curl tcp://me:secret1@h/?auth=1", "curl tcp://me:(masked)@h/?auth=(masked)"),
            (
                "mariadbd --defaults-file=/x --master-password=p",
                "mariadbd --defaults-file=/x --master-password=(masked)",
            ),
        ] {
            assert_eq!(SecretMasker::default().mask_command_line(&words(line)), expected);
        }
    }

    proptest! {
        #[test]
        fn value_of_secret_name_is_never_visible(name in "[a-z_]{0,6}(password|SECRET|ssl_key|token|sst_auth)[a-z_]{0,4}", sign in "=|: | = |\": \"", value in "[A-Za-z0-9#%+!~-]{6,20}", tail in "[ ;,][a-z ]{0,9}") {
            let line = format!("x {name}{sign}{value}{tail}");
            prop_assert!(!SecretMasker::default().mask_line(&line).contains(&value), "{line}");
        }

        #[test]
        fn masking_never_panics(line in "(password|key|by|=|:|'|\"|\\\\|-----BEGIN|PRIVATE KEY-----|-----END|@|//| |\\PC){0,20}") {
            let _ = SecretMasker::default().mask_line(&line);
            let _ = SecretMasker::default().mask_config_file(&line);
        }
    }
}
