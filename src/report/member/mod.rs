//! Collects the local member's part of an incident report, as a stream of chunks so that memory use stays small.
//!
//! Secrets are masked here, before anything leaves the VM. From the data directory the report has only file names and
//! sizes, `grastate.dat` and `gvwstate.dat`.
//!
//! `logs` extracts log lines, `vm_info` collects facts about the VM, and `masking` masks secrets.

mod logs;
mod masking;
mod vm_info;

use std::path::{Path, PathBuf};
use std::time::Duration;

use galera::timestamp::Timestamp;
use host::config::{self, MemberConfig, SeedConfig};
use host::sql::{self, LossyUtf8Column};
use mysql::Conn;
use mysql::prelude::Queryable;
use serde::{Deserialize, Serialize};

pub use self::masking::SecretMasker;

/// Time range and size limit of an incident report.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportWindowAndLimit {
    pub from: Timestamp,
    pub to: Timestamp,
    /// Size limit for each member's part of the report.
    pub max_bytes: u64,
    /// Whether to include the slow query log and the audit log, which have statements with their values.
    pub with_statement_logs: bool,
}

/// Hard limit on the size of one member's part of a report, regardless of the requested size.
pub const MAX_MEMBER_REPORT_BYTES: u64 = 64 * 1024 * 1024;
/// Time range that a report covers, back from now, unless the operator specifies one.
pub const DEFAULT_REPORT_WINDOW: Duration = Duration::from_hours(2);
/// Approximate maximum size of a text chunk.
const CHUNK_BYTES: usize = 16 * 1024;

/// One message in the stream in which an agent sends its member's part of a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum ReportChunk {
    /// Text to append to a file of the report.
    Text {
        /// Path relative to the member's directory in the report.
        file: String,
        text: String,
    },
    /// A file that could not be collected, or was truncated.
    Missing { file: String, reason: String },
    /// Marks the stream as complete.
    End,
}

/// Error that ends a report collection early: the receiver is gone, or the time or size limit was reached.
#[derive(Debug)]
pub struct CollectionStopped;

/// Callback that receives report chunks, and returns an error to stop the collection.
pub type ChunkSink<'a> = &'a mut dyn FnMut(ReportChunk) -> Result<(), CollectionStopped>;

/// Collects the local member's state files, logs, configuration and server status for an incident report.
#[derive(Debug)]
pub struct MemberReportCollector<'a> {
    pub config: &'a MemberConfig,
    /// The member's latest observation, as JSON. Everything else is read during the collection.
    pub observation: Option<serde_json::Value>,
    /// Directories of rendered job configuration to include, in addition to the `mariadb` job's own.
    pub config_dirs: Vec<PathBuf>,
    pub scope: ReportWindowAndLimit,
}

impl MemberReportCollector<'_> {
    /// Sends the member's part of the report to `sink`: the most important files first, and steps that can hang last.
    pub fn stream_to(&self, sink: ChunkSink) -> Result<(), CollectionStopped> {
        let mut emitter = MaskingChunkEmitter {
            masker: self.build_masker(),
            remaining_bytes: self.scope.max_bytes.min(MAX_MEMBER_REPORT_BYTES),
            sink,
        };
        let result = self.collect_all(&mut emitter);
        match result {
            Ok(()) => (emitter.sink)(ReportChunk::End),
            // The size limit was reached. Report the truncation if the receiver is still there.
            Err(CollectionStopped) if emitter.remaining_bytes == 0 => {
                let reason = format!("this member's report was truncated at {} bytes", self.scope.max_bytes);
                (emitter.sink)(ReportChunk::Missing { file: "remaining files".into(), reason })?;
                (emitter.sink)(ReportChunk::End)
            }
            Err(CollectionStopped) => Err(CollectionStopped),
        }
    }

    fn collect_all(&self, emitter: &mut MaskingChunkEmitter) -> Result<(), CollectionStopped> {
        let (config, state) = (self.config, &self.config.paths.state_dir);
        if let Some(observation) = &self.observation {
            emitter.emit_json("observation.json", observation.clone())?;
        }
        for name in ["member-state.json", "maintenance.json", "fence.json", "outcome.json"] {
            emitter.emit_small_file(name, &state.join(name), true)?;
        }
        for name in ["grastate.dat", "gvwstate.dat"] {
            emitter.emit_small_file(name, &config.mariadb.data_dir.join(name), true)?;
        }
        let server_events = ["view.changed", "mariadbd.started", "mariadbd.stopped", "mariadbd.crashed"];
        for (name, events) in [("journal.jsonl", &server_events[..]), ("diagnosis.jsonl", &["diagnosis.changed"][..])] {
            logs::collect_last_event_before(emitter, name, &state.join(name), self.scope.from, events)?;
            logs::collect_log(emitter, name, &state.join(name), &self.scope, self.scope.max_bytes / 4)?;
            logs::collect_next_server_event(emitter, name, &state.join(name), self.scope.to)?;
        }
        logs::collect_log(
            emitter,
            "mariadb.err.log",
            &config.mariadb.error_log,
            &self.scope,
            self.scope.max_bytes / 3,
        )?;
        let agent_log = config.paths.log_dir.with_file_name("galera-agent").join("galera-agent.log");
        let (start_log, drain_log) =
            (config.paths.log_dir.join("galera-start.log"), config.paths.log_dir.join("drain.log"));
        for (name, path) in [("galera-start.log", start_log), ("drain.log", drain_log), ("galera-agent.log", agent_log)]
        {
            logs::collect_log(emitter, name, &path, &self.scope, self.scope.max_bytes / 12)?;
        }
        if self.scope.with_statement_logs {
            for name in ["slow-query.log", "server_audit.log"] {
                logs::collect_log(
                    emitter,
                    name,
                    &config.paths.log_dir.join(name),
                    &self.scope,
                    self.scope.max_bytes / 4,
                )?;
            }
        }
        vm_info::collect_vm_info(emitter, config)?;
        let own = config.mariadb.defaults_file.parent().map(Path::to_owned);
        for dir in own.into_iter().chain(self.config_dirs.iter().cloned()) {
            vm_info::collect_config_files(emitter, &dir)?;
        }
        vm_info::collect_versions(emitter, config)?;
        self.collect_sql_status(emitter)
    }

    /// Builds a masker that knows this member's database user and agent passwords.
    fn build_masker(&self) -> SecretMasker {
        let seed = config::load::<SeedConfig>(&self.config.paths.seed_file);
        let users = seed.as_ref().map(|s| s.users.as_slice()).unwrap_or_default();
        let passwords = users.iter().map(|u| u.password.reveal());
        SecretMasker::from_secrets(passwords.chain(self.config.agents.passwords()))
    }

    fn collect_sql_status(&self, emitter: &mut MaskingChunkEmitter) -> Result<(), CollectionStopped> {
        let server = &self.config.mariadb;
        let queried = sql::connect(&server.socket, &server.admin_user).and_then(|mut connection| {
            let status = sql::query_name_value_pairs(&mut connection, "SHOW GLOBAL STATUS")?;
            let variables = sql::query_name_value_pairs(&mut connection, "SHOW GLOBAL VARIABLES")?;
            Ok((status, variables, format_processlist(&mut connection)?))
        });
        let (status, variables, connections) = match queried {
            Ok(answers) => answers,
            Err(e) => {
                return emitter.emit_missing("sql", &format!("cannot query the server: {}", sql::to_readable_error(e)));
            }
        };
        let options = variables.iter().find(|(name, _)| name == "wsrep_provider_options").map(|(_, v)| v.clone());
        let options = options.unwrap_or_default();
        emitter.emit_variables("sql/status.txt", status)?;
        emitter.emit_variables("sql/variables.txt", variables)?;
        emitter.emit_lines("sql/provider-options.txt", options.split(';').map(|o| o.trim().to_owned()))?;
        emitter.emit_lines("sql/connections.txt", connections.into_iter())
    }
}

/// Masks report content, enforces the size limit, and passes the chunks to the sink.
pub(super) struct MaskingChunkEmitter<'a> {
    masker: SecretMasker,
    remaining_bytes: u64,
    sink: ChunkSink<'a>,
}

impl MaskingChunkEmitter<'_> {
    fn emit_text(&mut self, file: &str, text: String) -> Result<(), CollectionStopped> {
        let size = u64::try_from(text.len()).unwrap_or(u64::MAX);
        if size > self.remaining_bytes {
            self.remaining_bytes = 0;
            return Err(CollectionStopped);
        }
        self.remaining_bytes -= size;
        (self.sink)(ReportChunk::Text { file: file.to_owned(), text })
    }

    fn emit_missing(&mut self, file: &str, reason: &str) -> Result<(), CollectionStopped> {
        (self.sink)(ReportChunk::Missing { file: file.to_owned(), reason: self.masker.mask_line(reason) })
    }

    fn emit_json(&mut self, file: &str, value: serde_json::Value) -> Result<(), CollectionStopped> {
        let masked = self.masker.mask_json(value);
        self.emit_text(file, format!("{}\n", serde_json::to_string_pretty(&masked).unwrap_or_default()))
    }

    fn emit_lines(&mut self, file: &str, lines: impl Iterator<Item = String>) -> Result<(), CollectionStopped> {
        let (mut text, mut masked) = (String::new(), self.masker.initial_state());
        for line in lines {
            text.push_str(&self.masker.mask_next_line(&mut masked, &line));
            text.push('\n');
            if text.len() > CHUNK_BYTES {
                self.emit_text(file, std::mem::take(&mut text))?;
            }
        }
        if text.is_empty() { Ok(()) } else { self.emit_text(file, text) }
    }

    /// Emits server variables as `name = value` lines. Numbers and keywords such as `ON` are never masked, whatever the
    /// variable's name.
    fn emit_variables(&mut self, file: &str, pairs: Vec<(String, String)>) -> Result<(), CollectionStopped> {
        let plain = |value: &str| {
            value.parse::<f64>().is_ok()
                || matches!(value, "ON" | "OFF" | "YES" | "NO" | "DEFAULT" | "DISABLED" | "NONE")
        };
        let mut text = String::new();
        for (name, value) in pairs {
            let line = format!("{name} = {value}");
            // Split `wsrep_provider_options`, which is one long value, into one option per line.
            let line = if plain(&value) { line } else { self.masker.mask_line(&line).replace("; ", ";\n    ") };
            text.push_str(&line);
            text.push('\n');
        }
        self.emit_text(file, text)
    }

    /// Emits a small file, masked as JSON or as configuration. If `optional` is set, a missing file is not reported.
    fn emit_small_file(&mut self, name: &str, path: &Path, optional: bool) -> Result<(), CollectionStopped> {
        const MAX_FILE_BYTES: u64 = 256 * 1024;
        match vm_info::read_truncated(path, MAX_FILE_BYTES) {
            Ok(text) => match serde_json::from_str(&text) {
                Ok(value @ (serde_json::Value::Object(_) | serde_json::Value::Array(_))) => self.emit_json(name, value),
                _ => {
                    let masked = self.masker.mask_config_file(&text);
                    self.emit_text(name, masked)
                }
            },
            Err(e) if optional && e.kind() == std::io::ErrorKind::NotFound => Ok(()),
            Err(e) => self.emit_missing(name, &e.to_string()),
        }
    }
}

/// Formats the process list, one line per session. Statement text is omitted because it may contain user data.
fn format_processlist(connection: &mut Conn) -> mysql::Result<Vec<String>> {
    type ConnectionRow =
        (u64, LossyUtf8Column, LossyUtf8Column, Option<LossyUtf8Column>, String, Option<i64>, Option<LossyUtf8Column>);
    let statement = "SELECT ID, USER, HOST, DB, COMMAND, TIME, STATE FROM information_schema.PROCESSLIST \
        ORDER BY TIME DESC LIMIT 500";
    let rows: Vec<ConnectionRow> = connection.query(statement)?;
    let line = |(id, LossyUtf8Column(user), LossyUtf8Column(host), db, command, time, state): ConnectionRow| {
        let (db, time) = (db.map_or("-".into(), |db| db.0), time.unwrap_or_default());
        format!("{id:>8} {user:<20} {host:<24} {db:<16} {command:<10} {time:>8} s  {}", state.unwrap_or_default().0)
    };
    Ok(rows.into_iter().map(line).collect())
}
