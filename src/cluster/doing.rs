//! What is a supervisor at? It is published as the sentence that it is in `words`.

use std::time::Duration;

use super::life::ascent::Climb;
use super::machine::ending::StopReason;
use super::observation::StartMode;

/// What a supervisor is at, where it does not wait by a decision.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Doing {
    /// It makes directories, and the empty data directory.
    Prepares,
    /// It finds the position of the data.
    LooksForPosition,
    /// It asks the others.
    Asks,
    /// The same, since it was ordered to join.
    AsksByOrder,
    /// This could not be done, and is tried again.
    Retries(String),
    /// It does not join, since its data cannot be kept aside; why.
    Refuses(String),
    /// It ends a state transfer of which nothing was sent for so long.
    SendsNothing(Duration),
    /// This one holds its member, for so many seconds more.
    IsHeld {
        /// Who.
        by: String,
        /// For how long at most.
        seconds: u64,
        /// Why.
        reason: String,
    },
    /// Its `mariadbd` runs.
    Runs(Running),
    /// Its `mariadbd` is about to end, and the clients of that have a moment to go elsewhere; why it ends.
    LetsClientsGo(String),
    /// Its `mariadbd` ends.
    Stops(StopReason),
}

/// What a running `mariadbd` is at.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Running {
    /// It is Synced, in a primary component of so many.
    Synced(u32),
    /// It is in a primary component, and this is Galera's word for its state.
    Primary(String),
    /// The others voted it out.
    VotedOut,
    /// It is in no group of members, and is ended when that has lasted so many seconds.
    InNoGroup(u64),
    /// Its state comes in, or is asked for.
    Climbs(Option<Climb>),
    /// It has no quorum: Galera's word for its state, and why nothing is done about it.
    WithoutQuorum(String, Option<String>),
    /// It was open, and does not answer.
    Silent,
    /// It was started like this, and its SQL has not been open yet.
    Starts(StartMode),
}

/// What of that which follows Synced is not done yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ToDo {
    /// How its component came about is not written down, nor is anything after that done.
    Everything,
    /// Databases and users are being made.
    DatabasesAndUsers,
    /// The system tables are not of the server's version.
    SystemTables,
    /// One of these failed, and is tried again; why.
    Failed(String),
}
