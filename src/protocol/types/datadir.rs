use galera::grastate::Grastate;
use galera::gvwstate::SavedView;
use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

/// How data is named that was kept aside because it was not known that the cluster had all of it.
pub const QUARANTINE_PREFIX: &str = "kept-";
/// How data is named that a person gave up.
pub const ABANDONED_PREFIX: &str = "abandoned-";

/// A file that may be there or not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", content = "content", rename_all = "snake_case")]
pub enum FileState<T> {
    /// There is none.
    Absent,
    /// There is one, and it says nothing; why.
    Corrupt(String),
    /// What it says.
    Present(T),
}

impl<T> FileState<T> {
    /// What the file says, if it says anything.
    pub fn content(&self) -> Option<&T> {
        match self {
            FileState::Present(value) => Some(value),
            FileState::Absent | FileState::Corrupt(_) => None,
        }
    }
}

/// What lies in the data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DatadirState {
    /// Why the data directory cannot be read, if so.
    pub read_error: Option<String>,
    /// Whether the data directory was initialised.
    pub initialized: bool,
    /// Whether there are databases that somebody made.
    pub has_user_databases: bool,
    /// `grastate.dat`.
    pub grastate: FileState<Grastate>,
    /// `gvwstate.dat`.
    pub saved_view: FileState<SavedView>,
    /// The history in the preamble of `galera.cache`.
    pub gcache_state_uuid: Option<Uuid>,
}

impl DatadirState {
    /// Whether a DDL is applied here: Galera takes the history out of its file for so long.
    pub fn is_ddl_in_progress(&self) -> bool {
        self.grastate.content().is_some_and(|state| state.uuid.is_nil())
    }

    /// Whether there is, or may be, data here that a cluster once had. Every doubt counts as data.
    pub fn has_data(&self) -> bool {
        let grastate_has_data = match &self.grastate {
            FileState::Absent => false,
            FileState::Corrupt(_) => true,
            FileState::Present(grastate) => !grastate.uuid.is_nil(),
        };
        self.read_error.is_some() || grastate_has_data || self.has_user_databases || self.gcache_state_uuid.is_some()
    }

    /// Whether Galera's file says that this member left in order at this position.
    pub fn is_clean_shutdown_at(&self, position: Position) -> bool {
        self.grastate.content().and_then(Grastate::clean_shutdown_position) == Some(position)
    }
}
