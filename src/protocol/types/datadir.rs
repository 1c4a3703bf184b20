//! The contents of a member's data directory, as far as they can be read without running `mariadbd`.

use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// Name prefix of a data directory that was quarantined because the cluster might lack some of its commits.
pub const QUARANTINE_PREFIX: &str = "quarantined-";
/// Name prefix of a data directory that an operator abandoned.
pub const ABANDONED_PREFIX: &str = "abandoned-";
/// In the name of a quarantined directory, precedes the error number of the DDL statement that removed the member.
pub const DDL_ERROR_INFIX: &str = "-ddl-error-";

/// Returns the suffix for a data directory that is moved away at `time`, which is in RFC 3339 format.
pub fn timestamped_dir_suffix(prefix: &str, time: &str) -> String {
    format!("{prefix}{}", time.replace([':', '.'], "-"))
}

/// The result of reading and parsing a file that may not exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "type", content = "content", rename_all = "snake_case")]
pub enum FileState<T> {
    Absent,
    /// The file exists but cannot be read or parsed. Holds the error.
    Corrupt(String),
    Present(T),
}

impl<T> FileState<T> {
    pub fn content(&self) -> Option<&T> {
        match self {
            FileState::Present(value) => Some(value),
            FileState::Absent | FileState::Corrupt(_) => None,
        }
    }
}

/// A summary of the data directory: whether it holds data, and the contents of Galera's state files.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatadirState {
    pub read_error: Option<String>,
    pub initialized: bool,
    /// Whether the directory contains databases other than the system ones.
    pub has_user_databases: bool,
    pub grastate: FileState<Grastate>,
    /// Contents of `gvwstate.dat`.
    pub saved_view: FileState<SavedView>,
    /// The state UUID in the preamble of `galera.cache`.
    pub gcache_state_uuid: Option<Uuid>,
    /// The seqnos of the latest write sets that an applier failed to apply, from the names of the `GRA_*.log` files.
    pub failed_seqnos: Vec<u64>,
}

impl DatadirState {
    /// Returns whether a running member is applying a DDL statement. Galera zeroes the UUID in `grastate.dat` for that
    /// time.
    pub fn is_ddl_in_progress(&self) -> bool {
        self.grastate.content().is_some_and(|state| state.uuid.is_nil())
    }

    /// Returns whether the directory may hold cluster data. Unreadable or corrupt files count as data.
    pub fn has_data(&self) -> bool {
        let grastate_has_data = match &self.grastate {
            FileState::Absent => false,
            FileState::Corrupt(_) => true,
            FileState::Present(grastate) => !grastate.uuid.is_nil(),
        };
        self.read_error.is_some() || grastate_has_data || self.has_user_databases || self.gcache_state_uuid.is_some()
    }

    /// Returns whether `grastate.dat` shows a clean shutdown at `position`.
    pub fn is_clean_shutdown_at(&self, position: Position) -> bool {
        self.grastate.content().and_then(Grastate::clean_shutdown_position) == Some(position)
    }
}
