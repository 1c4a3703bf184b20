//! Appends an operator's statements to the audit log, in the format of MariaDB's audit plugin.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::Duration;

use galera::processlist::ProcesslistSession;
use galera::statement_text::mask_values;
use host::log;
use host::program::operator::plain_name;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

use super::statement_tap::TappedStatement;

/// The plugin's default.
const MAX_STATEMENT_CHARS: usize = 1024;
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct AuditLog {
    /// `None` if auditing is off, or the disk hangs.
    path: Option<PathBuf>,
    /// The fields for the user and the client's host.
    operator: String,
}

impl AuditLog {
    pub fn new(path: Option<PathBuf>, operator: &str) -> AuditLog {
        let (name, member) = operator.split_once(' ').unwrap_or((operator, "localhost"));
        AuditLog { path, operator: format!("{},{}", plain_name(name), plain_name(member)) }
    }

    /// Like the plugin, lets the session continue after a failure. The operator may be there to free the disk.
    pub async fn record(&mut self, statement: Option<TappedStatement>) {
        let Some((path, statement)) = self.path.clone().zip(statement) else { return };
        let operator = self.operator.clone();
        let append = move || {
            let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
            let time = host::clock::now().to_string().replace('-', "");
            let TappedStatement { session_id, database, text, error } = statement;
            let [database, text] = [database, redact(&text)].map(|field| escape(&field));
            let line = format!("{time},{},{operator},{session_id},0,QUERY,{database},'{text}',{error}\n", host.trim());
            // Opened each time, because the plugin rotates the file.
            let file = OpenOptions::new().create(true).append(true).mode(0o660).open(path);
            if let Err(error) = file.and_then(|mut file| file.write_all(line.as_bytes())) {
                log::warn("audit.write_failed", &[("reason", &error)]);
            }
        };
        if timeout(WRITE_TIMEOUT, spawn_blocking(append)).await.is_err() {
            self.path = None;
        }
    }
}

/// Keeps what an administrative statement acts on, but no password and no value of a row.
fn redact(text: &str) -> String {
    let statement = ProcesslistSession { statement_prefix: text.to_owned(), ..ProcesslistSession::default() };
    let words = statement.leading_keywords(2);
    if !(statement.is_ddl() || words.starts_with("KILL") || words == "SET GLOBAL") {
        return mask_values(text);
    }
    let mut kept = String::new();
    for piece in text.split_inclusive(|c: char| !c.is_alphanumeric() && c != '_') {
        let word = piece.trim_end_matches(|c: char| !c.is_alphanumeric() && c != '_');
        if ["IDENTIFIED", "PASSWORD", "OLD_PASSWORD"].iter().any(|it| word.eq_ignore_ascii_case(it)) {
            return format!("{kept}{word} ...");
        }
        kept.push_str(piece);
    }
    kept
}

fn escape(field: &str) -> String {
    let field: String = field.chars().take(MAX_STATEMENT_CHARS).collect();
    terminal::escape_control_characters(&field.replace('\\', "\\\\").replace('\'', "\\'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_has_the_target_but_no_password_or_row() {
        for (statement, recorded) in [
            ("DROP USER 'dana'@'%'", r"DROP USER \'dana\'@\'%\'"),
            ("create user password1\nidentified/**/by'hunter2'", r"create user password1\nidentified ..."),
            ("SET PASSWORD FOR dana = PASSWORD('hunter2')", "SET PASSWORD ..."),
            ("CHANGE MASTER TO MASTER_PASSWORD = 'hunter2'", "CHANGE MASTER TO MASTER_PASSWORD = ?"),
            ("INSERT INTO cards VALUES (4111, 'Dana')", "INSERT INTO cards VALUES (?, ?)"),
            ("kill 42", "kill 42"),
        ] {
            assert_eq!(escape(&redact(statement)), recorded);
        }
    }
}
