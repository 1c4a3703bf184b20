//! This member's part of an incident report: facts of its VM, piece by piece, so that nobody holds them all
//! at once. Secrets are masked here, before anything leaves the VM; of the data directory there are names
//! and sizes, and the two small files in which Galera keeps its state.

mod logs;
mod masking;
mod vm_info;

use std::path::{Path, PathBuf};
use std::time::Duration;

use galera::timestamp::Timestamp;
use host::config::{self, MemberConfig, SeedConfig};
use host::sql;
use serde::{Deserialize, Serialize};

pub use self::masking::SecretMasker;
use super::output::ReportGap;

/// What is wanted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ReportScope {
    /// From when.
    pub from: Timestamp,
    /// Until when.
    pub to: Timestamp,
    /// How many bytes one member may send.
    pub max_bytes: u64,
}

/// How large one member's part may be at most, whatever is asked for.
pub const MAX_MEMBER_REPORT_BYTES: u64 = 64 * 1024 * 1024;
/// How far back a report goes where nobody says.
pub const DEFAULT_REPORT_WINDOW: Duration = Duration::from_secs(2 * 3600);
/// A piece of text is about so long at most, in bytes.
const CHUNK_BYTES: usize = 16 * 1024;

/// A piece of a report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum ReportChunk {
    /// More of this file.
    Text {
        /// The file's name in the report.
        file: String,
        /// Its next lines.
        text: String,
    },
    /// What could not be had.
    Missing {
        /// What.
        file: String,
        /// Why.
        reason: String,
    },
    /// All was told.
    End,
}

/// Nobody takes pieces any more, or time or size are used up.
#[derive(Debug)]
pub struct CollectionStopped;

/// Takes pieces.
pub type ChunkSink<'a> = &'a mut dyn FnMut(ReportChunk) -> Result<(), CollectionStopped>;

/// What a part is made of.
#[derive(Debug)]
pub struct MemberReportCollector<'a> {
    /// The member's configuration.
    pub config: &'a MemberConfig,
    /// What was last observed, as JSON; the rest is looked at now.
    pub observation: Option<serde_json::Value>,
    /// Directories of rendered configuration besides the member's own.
    pub config_dirs: Vec<PathBuf>,
    /// What is wanted.
    pub scope: ReportScope,
}

impl MemberReportCollector<'_> {
    /// Tells everything, what matters most first. What may hang comes last.
    pub fn stream_to(&self, sink: ChunkSink) -> Result<(), CollectionStopped> {
        let mut emitter = ChunkEmitter {
            masker: self.build_masker(),
            remaining_bytes: self.scope.max_bytes.min(MAX_MEMBER_REPORT_BYTES),
            sink,
        };
        let result = self.collect_all(&mut emitter);
        match result {
            Ok(()) => (emitter.sink)(ReportChunk::End),
            // The reader learns that there was more, if it still listens.
            Err(CollectionStopped) if emitter.remaining_bytes == 0 => {
                let reason = ReportGap::MemberReportTruncated(self.scope.max_bytes).to_string();
                (emitter.sink)(ReportChunk::Missing { file: "the rest".into(), reason })?;
                (emitter.sink)(ReportChunk::End)
            }
            Err(CollectionStopped) => Err(CollectionStopped),
        }
    }

    fn collect_all(&self, emitter: &mut ChunkEmitter) -> Result<(), CollectionStopped> {
        let (config, state) = (self.config, &self.config.paths.state_dir);
        if let Some(observation) = &self.observation {
            emitter.emit_json("observation.json", observation.clone())?;
        }
        for name in ["memory.json", "maintenance.json", "hold.json", "outcome.json"] {
            emitter.emit_small_file(name, &state.join(name), true)?;
        }
        for name in ["grastate.dat", "gvwstate.dat"] {
            emitter.emit_small_file(name, &config.mariadb.data_dir.join(name), true)?;
        }
        for name in ["journal.jsonl", "diagnosis.jsonl"] {
            logs::collect_log(emitter, name, &state.join(name), &self.scope, self.scope.max_bytes / 4)?;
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
        vm_info::collect_vm_info(emitter, config)?;
        let own = config.mariadb.defaults_file.parent().map(Path::to_owned);
        for dir in own.into_iter().chain(self.config_dirs.iter().cloned()) {
            vm_info::collect_config_files(emitter, &dir)?;
        }
        vm_info::collect_versions(emitter, config)?;
        self.collect_sql_status(emitter)
    }

    /// All secrets of this member that are known by heart: they are masked wherever they appear.
    fn build_masker(&self) -> SecretMasker {
        let seed = config::load::<SeedConfig>(&self.config.paths.seed_file);
        let users = seed.as_ref().map(|s| s.users.as_slice()).unwrap_or_default();
        let passwords = users.iter().map(|u| u.password.reveal());
        SecretMasker::from_secrets(passwords.chain(self.config.agents.passwords()))
    }

    fn collect_sql_status(&self, emitter: &mut ChunkEmitter) -> Result<(), CollectionStopped> {
        let server = &self.config.mariadb;
        let queried = sql::connect(&server.socket, &server.admin_user).and_then(|mut connection| {
            let status = sql::query_name_value_pairs(&mut connection, "SHOW GLOBAL STATUS")?;
            let variables = sql::query_name_value_pairs(&mut connection, "SHOW GLOBAL VARIABLES")?;
            Ok((status, variables, sql::format_processlist(&mut connection)?))
        });
        let (status, variables, connections) = match queried {
            Ok(answers) => answers,
            Err(e) => {
                return emitter.emit_missing("sql", &ReportGap::SqlUnavailable(&sql::to_readable_error(e)).to_string());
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

/// Hands pieces over, masked and counted.
pub(super) struct ChunkEmitter<'a> {
    masker: SecretMasker,
    remaining_bytes: u64,
    sink: ChunkSink<'a>,
}

impl ChunkEmitter<'_> {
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

    /// Names and values of the server. A number, or a word that switches, is no secret, whatever its name.
    fn emit_variables(&mut self, file: &str, pairs: Vec<(String, String)>) -> Result<(), CollectionStopped> {
        let plain = |value: &str| {
            value.parse::<f64>().is_ok()
                || matches!(value, "ON" | "OFF" | "YES" | "NO" | "DEFAULT" | "DISABLED" | "NONE")
        };
        let mut text = String::new();
        for (name, value) in pairs {
            let line = format!("{name} = {value}");
            // The provider's options are one long value.
            let line = if plain(&value) { line } else { self.masker.mask_line(&line).replace("; ", ";\n    ") };
            text.push_str(&line);
            text.push('\n');
        }
        self.emit_text(file, text)
    }

    /// A file of a few kilobytes as a whole.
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
