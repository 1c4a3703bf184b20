//! What one member's agent reports: facts with their source, no opinion.
//!
//! The agent's `GET /v1/observation` sends exactly this, and every decision reads exactly this.

#[cfg(test)]
mod tests;
mod view;

use std::cmp::Ordering;

use serde::{Deserialize, Serialize};

pub use self::view::{Impostor, MemberView, Sight, SignOfLife, identified};
use super::arbitration::ArbitratorWord;
use super::backup::protection::Backups;
use super::hold::{Hold, Outcome};
use super::maintenance::{Kept, Stance};
use super::memory::Memory;
use super::past::Past;
use super::reserves::Reserves;
use super::schema::Schema;
use super::standing::{Standing, Unknown};
use super::start::AutoRecovery;
use crate::galera::grastate::Grastate;
use crate::galera::gvwstate::SavedView;
use crate::galera::log_lines::LogFinding;
use crate::galera::position::Position;
use crate::galera::series::Series;
use crate::galera::uuid::Uuid;
use crate::galera::wsrep::{ClusterStatus, LocalState, Wsrep};

/// How data is named that was kept aside because it was not known that the cluster had all of it.
pub const KEPT: &str = "kept-";
/// How data is named that a person gave up.
pub const ABANDONED: &str = "abandoned-";

/// Everything that one agent can see of its own member.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Observation {
    /// Who answers.
    pub member: Identity,
    /// When it was taken, in UTC.
    pub at: String,
    /// What `galera-start` says over its socket.
    pub supervisor: SupervisorSight,
    /// The `mariadbd` that runs on the member's data directory, found in /proc, not by a pid file.
    pub process: Option<Process>,
    /// For how many seconds that process has run.
    #[serde(default)]
    pub process_seconds: Option<u64>,
    /// How `mariadbd` ended lately.
    #[serde(default)]
    pub deaths: Deaths,
    /// What the end of MariaDB's error log proves (K8).
    #[serde(default)]
    pub log: Vec<LogFinding>,
    /// Which ports have a listener on this VM.
    pub ports: Ports,
    /// What a fresh connection to the server met.
    pub sql: Sql,
    /// Writes that do not get through here, once that has lasted.
    #[serde(default)]
    pub stalled: Option<WriteStall>,
    /// Whether its agent keeps clients away for that, which lasts longer: [`super::hold_down`].
    #[serde(default)]
    pub held_down: bool,
    /// Tables whose files are missing, as `schema/table`, by what MariaDB says since its start, or its last SST said.
    #[serde(default)]
    pub missing_tables: Vec<String>,
    /// Its tables as they were last looked at, while it is Synced.
    #[serde(default)]
    pub schema: Option<Schema>,
    /// What was kept aside of this member's data, and lies beside it.
    #[serde(default)]
    pub kept_aside: Vec<String>,
    /// Galera's status, where SQL answered.
    pub wsrep: Option<Wsrep>,
    /// What lies in the data directory.
    pub disk: Disk,
    /// The VM.
    pub host: Host,
    /// What it has in store for the next failure.
    #[serde(default)]
    pub reserves: Reserves,
    /// What it has met lately.
    #[serde(default)]
    pub past: Past,
    /// Whom this VM can reach.
    pub peers: Vec<PeerPorts>,
    /// What the expected arbitrators say of themselves.
    #[serde(default)]
    pub arbitrators: Vec<ArbitratorWord>,
    /// What this member remembers outside the data directory.
    pub memory: Memory,
    /// What it knows of maintenance.
    #[serde(default)]
    pub maintenance: Kept,
    /// Whether BOSH is about to delete this instance, and its disk.
    #[serde(default)]
    pub going_for_good: bool,
    /// Whether an operator has taken it out: it is to have no clients.
    #[serde(default)]
    pub out: bool,
    /// Where the member stands, concluded from the above by [`super::standing::standing`].
    pub position: Standing,
    /// Whether all that its group had delivered when it was asked is applied in it. Only told to who asks for it: it
    /// takes a causal read.
    #[serde(default)]
    pub applied_all: bool,
}

impl Observation {
    /// The last primary view that this stopped or waiting member was in, unless it left it gracefully.
    /// Galera's own file counts before what we remember: it was written at the very moment of the view.
    pub fn last_view(&self) -> Option<&SavedView> {
        let saved = self.disk.saved_view.present();
        saved.or(self.memory.last_view.as_ref().filter(|_| !self.memory.left))
    }

    /// Whether this member has all that was committed before this view: it lives since, or it was seen to have
    /// applied what came before, and still has that much. Galera writes the saved view the moment that the
    /// group changes, when commits of a member that just left may still wait in this one's memory.
    pub fn caught_up_with(&self, view: &SavedView) -> bool {
        let had = self.memory.caught_up.filter(|caught_up| caught_up.view == view.id()).map(|c| c.position);
        let has = |had: Position| {
            self.position.position().and_then(|now| now.against(had).ok()).is_some_and(|than| than != Ordering::Less)
        };
        // One whose join has not ended receives what the others had before it came; Galera calls it by the same state.
        self.lives_without_quorum() && self.memory.joining.is_none() || had.is_some_and(has)
    }

    /// Whether this member, being primary, does not know how its component came about: somebody began or promoted it
    /// behind the back of its supervisor, by whatever means, or it came there by another way than a join that was
    /// judged.
    pub fn beginning_unrecorded(&self) -> bool {
        let Some(wsrep) = self.wsrep.as_ref().filter(|w| w.is_primary()) else { return false };
        !self.memory.explains(self.process.as_ref(), self.disk.saved_view.present(), wsrep.gcomm_uuid)
    }

    /// Whether nothing is known of its data before its `galera-start`, which does not run, has looked at it. With a
    /// memory that cannot be read, the files alone tell nothing.
    pub fn unlooked(&self) -> bool {
        let never = matches!(self.position, Standing::Unknown { why: Unknown::NotLookedYet, .. });
        (never || self.memory.damaged.is_some()) && self.supervisor.present().is_none()
    }

    /// Whether its position was looked for so often that nobody waits for the next time.
    pub fn looks_in_vain(&self) -> bool {
        self.unfound().is_some_and(|times| times > LOOKED_FOR_SOON)
    }

    /// Whether its position was not found, and is looked for again within seconds: most of what prevents it (a full
    /// disk, a kill) is over by then.
    pub fn looks_again_soon(&self) -> bool {
        self.unfound().is_some_and(|times| times <= LOOKED_FOR_SOON)
    }

    /// How often in a row its position was not found, if it was not.
    fn unfound(&self) -> Option<u32> {
        let failed = self.position.is_looked_for_again();
        self.supervisor.present().filter(|_| failed).map(|s| s.unfound.unwrap_or(u32::MAX))
    }

    /// Whether this member and another one, both primary, are in one and the same view. Galera writes the view to disk
    /// the moment that the group changes; SQL tells of it once all that came before is applied, and is asked where a
    /// file is not there.
    pub fn shares_view(&self, other: &Observation) -> bool {
        match (self.disk.saved_view.present(), other.disk.saved_view.present()) {
            (Some(own), Some(theirs)) => own.same_view(theirs),
            _ => self
                .wsrep
                .as_ref()
                .zip(other.wsrep.as_ref())
                .is_some_and(|(own, theirs)| own.same_view(theirs) == Some(true)),
        }
    }

    /// Whether the others voted it out: its server runs, for whoever looks into it, and takes part in nothing any more.
    pub fn is_voted_out(&self) -> bool {
        self.wsrep.as_ref().is_some_and(|w| w.local_state == LocalState::Inconsistent)
    }

    /// Whether it was voted out for having carried out what the others failed at: it may have the only copy of what
    /// clients were told is committed.
    pub fn succeeded_alone(&self) -> bool {
        self.log.iter().any(LogFinding::succeeded_alone)
    }

    /// How much was done to find where its data stands. That a position is looked for again and again, in vain, is no
    /// progress.
    pub fn looked(&self) -> u64 {
        self.supervisor.present().filter(|_| !self.looks_in_vain()).map_or(0, |s| s.looked)
    }

    /// Whether its server runs, and may be in a component or come into one.
    pub fn takes_part(&self) -> bool {
        self.process.is_some() && !self.is_voted_out()
    }

    /// Whether its server may have been in a primary component: SQL is closed before. Whoever was voted out is in none.
    pub fn lives(&self) -> bool {
        let serves = self.wsrep.is_some() || !matches!(self.sql, Sql::Closed { .. });
        self.takes_part() && self.process.as_ref().is_some_and(|p| !p.recovering) && serves
    }

    /// Whether its server was started, and SQL is not open yet: what it is, or is about to be, nobody is told by then.
    pub fn comes_up(&self) -> bool {
        self.process.is_some() && self.supervisor.present().is_some_and(|s| s.phase == Phase::Starting)
    }

    /// Whether nothing tells that it ever had data of a cluster.
    pub fn is_new(&self) -> bool {
        // Its supervisor may not have looked since data came.
        self.position == Standing::Empty && !self.disk.has_data() && !self.memory.knows_a_cluster()
    }

    /// Whether SQL is open and Galera says that there is no quorum.
    pub fn lives_without_quorum(&self) -> bool {
        self.wsrep.as_ref().is_some_and(|w| w.cluster_status == ClusterStatus::NonPrimary)
    }
}

/// So often in a row a position is looked for again within seconds: for half a minute in all.
const LOOKED_FOR_SOON: u32 = 3;

/// Who answers, and what it believes the cluster to be.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// `mysql/0`.
    pub name: String,
    /// BOSH's instance id.
    pub id: String,
    /// Availability zone.
    pub az: Option<String>,
    /// The cluster's name.
    pub cluster: String,
    /// The names of the members that it expects.
    pub expects: Vec<String>,
    /// Version of these executables.
    pub version: String,
    /// The kernel's boot id: changes when the VM restarts.
    pub boot_id: String,
    /// Whether it brings the cluster back by itself where that is proven; an older agent does not say.
    #[serde(default)]
    pub auto_recovery: Option<AutoRecovery>,
    /// The series of its MariaDB; an older agent does not say.
    #[serde(default)]
    pub series: Option<Series>,
}

/// What the agent learns from `galera-start`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum SupervisorSight {
    /// It does not run, or does not answer; why.
    Absent {
        /// What was met instead.
        why: String,
    },
    /// It answers.
    Present(Box<Supervisor>),
}

impl SupervisorSight {
    /// The supervisor, where it answers.
    pub fn present(&self) -> Option<&Supervisor> {
        match self {
            SupervisorSight::Present(supervisor) => Some(supervisor),
            SupervisorSight::Absent { .. } => None,
        }
    }
}

/// How much these have done to find where their data stands: as long as it grows beyond what it was, a storage engine
/// recovers.
pub fn looked<'a>(views: impl IntoIterator<Item = &'a MemberView>) -> u64 {
    views.into_iter().filter_map(MemberView::seen).fold(0, |all, o| all.saturating_add(o.looked()))
}

/// What `galera-start` publishes about itself.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Supervisor {
    /// What it is doing.
    pub phase: Phase,
    /// For how many seconds.
    pub phase_seconds: u64,
    /// The same in a sentence: what it waits for, and why.
    pub detail: String,
    /// The position that it found when `mariadbd` was last down.
    pub position: Standing,
    /// Who holds this member, with the seconds left.
    pub hold: Option<Hold>,
    /// How the last order ended.
    pub last_outcome: Option<Outcome>,
    /// Why it does not join, where a person must decide.
    pub refused: Option<String>,
    /// The process that it owns.
    pub child: Option<Child>,
    /// For how many seconds Galera's view has been the same, where SQL is open.
    #[serde(default)]
    pub view_seconds: Option<u64>,
    /// What of that which follows Synced (lineage, system tables, databases and users) is not done yet, while
    /// `mariadbd` runs.
    #[serde(default)]
    pub unsettled: Option<String>,
    /// What maintenance means to it.
    #[serde(default)]
    pub stance: Stance,
    /// What it had, and what its disk had instead when that was last looked at: the disk lost what is in between.
    #[serde(default)]
    pub fell_back: Option<FellBack>,
    /// Tables without their file, as `schema/table`, when it last looked at data at rest. One that InnoDB keeps in its
    /// system tablespace looks the same.
    #[serde(default)]
    pub lacks_tables: Vec<String>,
    /// How often in a row its position was looked for and not found; none where an earlier release does not tell.
    #[serde(default)]
    pub unfound: Option<u32>,
    /// How often the look at its data at rest was seen to read or write: the storage engine's recovery may take an
    /// hour.
    #[serde(default)]
    pub looked: u64,
}

/// A position that a disk does not reach any more.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct FellBack {
    /// What the member was known to have had.
    pub had: Position,
    /// What was found.
    pub found: Position,
}

/// What `galera-start` is doing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Phase {
    /// Making directories and the empty data directory.
    Preparing,
    /// Finding its own position.
    Recovering,
    /// Asking the peers, and waiting for something named in the detail.
    Waiting,
    /// Held by an order: does not start `mariadbd`.
    Held,
    /// `mariadbd` runs and has not opened SQL: waits for a primary component, or receives state.
    Starting,
    /// SQL is open.
    Serving,
    /// Stopping `mariadbd`.
    Stopping,
}

/// The `mariadbd` that a supervisor started or adopted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Child {
    /// Process id.
    pub pid: i32,
    /// How it was started.
    pub mode: StartMode,
    /// Seconds since it was started or adopted.
    pub seconds: u64,
    /// How often it was seen to have come further on its way up: bytes that arrived, transactions applied, storage
    /// read, system tables changed.
    pub work: u64,
    /// A state transfer that a donor was found for, and since when nothing of it arrives.
    #[serde(default)]
    pub standstill: Option<Standstill>,
    /// A state transfer out of this member, and since when nothing of it is sent.
    #[serde(default)]
    pub giving: Option<Standstill>,
    /// How many bytes a full copy of this member's data has, while it gives its state.
    #[serde(default)]
    pub gives: Option<u64>,
    /// A full copy that comes in.
    #[serde(default)]
    pub copying: Option<Copying>,
}

impl Child {
    /// One of which nothing more is known than how long ago it was started.
    pub fn new(pid: i32, mode: StartMode, seconds: u64) -> Child {
        Child { pid, mode, seconds, work: 0, standstill: None, giving: None, gives: None, copying: None }
    }
}

/// How far a full copy has come.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Copying {
    /// So many bytes have arrived.
    pub bytes: u64,
    /// Of so many, where the donor tells.
    #[serde(default)]
    pub of: Option<u64>,
    /// In so many seconds.
    pub seconds: u64,
}

impl Copying {
    /// In steps of five: each is told once. Never all: what was copied is made ready after that.
    pub fn percent(&self) -> Option<u64> {
        let share = u128::from(self.bytes) * 100 / u128::from(self.of.filter(|of| *of > 0)?);
        Some(u64::try_from(share.min(99)).unwrap_or(99) / 5 * 5)
    }

    /// How many minutes more it takes at its pace so far, once there is one.
    pub fn minutes_left(&self) -> Option<u64> {
        /// Seconds. A donor by mariabackup sleeps for the first ten.
        const PACE: u64 = 20;
        let left = self.of.filter(|of| *of > 0)?.saturating_sub(self.bytes);
        let seconds = u128::from(left) * u128::from(self.seconds) / u128::from(Some(self.bytes).filter(|it| *it > 0)?);
        (self.seconds >= PACE).then(|| u64::try_from(seconds.div_ceil(60)).unwrap_or(u64::MAX).max(1))
    }
}

/// A state transfer that stands still.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Standstill {
    /// For so many seconds nothing of it has come further.
    pub seconds: u64,
    /// After so many it is given up.
    pub limit: u64,
    /// Whether it is a full copy; none while that is not known.
    #[serde(default)]
    pub full: Option<bool>,
}

/// How a `mariadbd` was started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StartMode {
    /// To join a primary component.
    Join,
    /// With `--wsrep-new-cluster`.
    Bootstrap,
    /// With its saved view kept, together with all members of that view.
    RestoreView,
    /// It ran already; how it was started is not known.
    Adopted,
}

/// A running `mariadbd`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Process {
    /// Process id.
    pub pid: i32,
    /// When it was started, in the kernel's clock ticks since boot.
    pub started: u64,
    /// Whether it has `--wsrep-new-cluster`.
    pub new_cluster: bool,
    /// Whether it only works on data at rest (`--wsrep-recover`, `--bootstrap`), and joins no group.
    pub recovering: bool,
    /// `--wsrep_start_position`, if it has one with a known position.
    pub start_position: Option<Position>,
    /// The name of its group (`--wsrep-cluster-name`), where it was given one.
    #[serde(default)]
    pub group: Option<String>,
    /// Whether a state transfer script runs under it.
    pub state_transfer: bool,
}

/// How `mariadbd` ended lately, from the journal.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Deaths {
    /// How often it died by itself since it was last Synced, or stopped by somebody.
    pub in_a_row: u32,
    /// How it last ended, in words.
    pub last_end: Option<String>,
    /// Whether its last death was by SIGKILL.
    #[serde(default)]
    pub killed: bool,
    /// How often it died within the last hour, also where it was Synced in between.
    #[serde(default)]
    pub last_hour: u32,
    /// How many seconds lie between the first and the last of these.
    #[serde(default)]
    pub within_seconds: u64,
    /// How often it died since the agent began.
    #[serde(default)]
    pub counted: u64,
}

impl Deaths {
    /// Whether these are no accident: it dies at each start, which is tried more and more rarely from now on.
    pub fn recur(&self) -> bool {
        self.in_a_row > 2
    }
}

/// Statements that write and do not come further, on a member that Galera itself calls well.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WriteStall {
    /// For so many seconds.
    pub seconds: u64,
    /// The one that all others wait for, or has waited longest: its session, its first words, its state.
    pub waits: String,
    /// What is at work meanwhile, and ends by itself; none where nothing is.
    pub behind: Option<String>,
    /// Sessions that may hold the lock, the likeliest first.
    pub before: Vec<String>,
    /// Whether the server's list of locks shows that they do. Otherwise it is a guess.
    #[serde(default)]
    pub sure: bool,
    /// One of them that surely does, by `LOCK TABLES`, and has long been idle.
    #[serde(default)]
    pub forgotten: Option<u64>,
}

/// What tells one process from any other on its VM.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ProcessMark {
    /// Process id.
    pub pid: i32,
    /// When it was started, in the kernel's clock ticks since boot.
    pub started: u64,
}

impl Process {
    /// What tells this process from any other.
    pub fn mark(&self) -> ProcessMark {
        ProcessMark { pid: self.pid, started: self.started }
    }
}

/// Which ports have a listener.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ports {
    /// SQL, 3306.
    pub sql: bool,
    /// Group communication, 4567.
    pub galera: bool,
    /// Incremental state transfer, 4568.
    pub ist: bool,
    /// Full state transfer, 4444.
    pub sst: bool,
}

/// What a fresh connection met. An existing socket file proves nothing (K4).
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", rename_all = "snake_case")]
pub enum Sql {
    /// It answered.
    Open {
        /// After so many milliseconds.
        milliseconds: u64,
    },
    /// Nobody listens on the socket.
    Closed {
        /// What was met.
        why: String,
    },
    /// No answer in time: a hung server, or one that is shutting down.
    TimedOut,
    /// `Too many connections` (1040): the server lives.
    TooManyConnections,
    /// Access denied (1045).
    Denied,
    /// Any other error.
    Failed {
        /// The server's words.
        why: String,
    },
}

impl Sql {
    /// Whether the server takes connections, if only to refuse this one: then it hears SIGTERM too.
    pub fn is_open(&self) -> bool {
        matches!(self, Sql::Open { .. } | Sql::TooManyConnections | Sql::Denied)
    }
}

/// A file that may be there or not.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "is", content = "content", rename_all = "snake_case")]
pub enum File<T> {
    /// There is none.
    Absent,
    /// There is one, and it says nothing; why.
    Garbled(String),
    /// What it says.
    Present(T),
}

impl<T> File<T> {
    /// What the file says, if it says anything.
    pub fn present(&self) -> Option<&T> {
        match self {
            File::Present(value) => Some(value),
            File::Absent | File::Garbled(_) => None,
        }
    }
}

/// What lies in the data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    /// Why the data directory cannot be read, if so.
    pub unreadable: Option<String>,
    /// Whether the data directory was initialised.
    pub initialised: bool,
    /// Whether there are databases that somebody made.
    pub user_databases: bool,
    /// `grastate.dat`.
    pub grastate: File<Grastate>,
    /// `gvwstate.dat`.
    pub saved_view: File<SavedView>,
    /// The history in the preamble of `galera.cache`.
    pub cache_history: Option<Uuid>,
}

impl Disk {
    /// Whether a DDL is applied here: Galera takes the history out of its file for so long.
    pub fn ddl_under_way(&self) -> bool {
        self.grastate.present().is_some_and(|state| state.uuid.is_nil())
    }

    /// Whether there is, or may be, data here that a cluster once had. Every doubt counts as data.
    pub fn has_data(&self) -> bool {
        let trace = match &self.grastate {
            File::Absent => false,
            File::Garbled(_) => true,
            File::Present(grastate) => !grastate.uuid.is_nil(),
        };
        self.unreadable.is_some() || trace || self.user_databases || self.cache_history.is_some()
    }

    /// Whether Galera's file says that this member left in order at this position.
    pub fn claims(&self, position: Position) -> bool {
        self.grastate.present().and_then(Grastate::clean_position) == Some(position)
    }
}

/// The VM.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Host {
    /// Free bytes for the data directory.
    pub free_bytes: Option<u64>,
    /// Free inodes there.
    pub free_inodes: Option<u64>,
    /// How long a small write and fsync took there, in milliseconds; none while it hangs.
    pub write_milliseconds: Option<u64>,
    /// That this write hangs or failed, and where, in words; none while all is well, or nothing is known yet.
    #[serde(default)]
    pub write_fault: Option<String>,
    /// For how many seconds that has been so.
    #[serde(default)]
    pub write_fault_seconds: u64,
    /// The same of the directory of temporary files: sorting, and what changes tables, fails without it.
    #[serde(default)]
    pub tmp_fault: Option<String>,
    /// For how many seconds that has been so.
    #[serde(default)]
    pub tmp_fault_seconds: u64,
    /// The same of the directory of logs: scripts of state transfers end at their first line.
    #[serde(default)]
    pub log_fault: Option<String>,
    /// What job `backup` says, where that runs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backups: Option<Box<Backups>>,
    /// Free bytes for temporary files, or for logs, whichever is less.
    #[serde(default)]
    pub ephemeral_free_bytes: Option<u64>,
    /// How many bytes of `mariadbd` are in swap.
    #[serde(default)]
    pub swapped_bytes: Option<u64>,
    /// Its clock, in seconds since the epoch.
    #[serde(default)]
    pub clock: Option<u64>,
    /// The certificate that ends first, of those that this member and its agent are given.
    #[serde(default)]
    pub certificate: Option<Certificate>,
    /// Load average over one minute.
    pub load: Option<f64>,
}

/// A certificate that will end.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Certificate {
    /// The property that it is given with.
    pub property: String,
    /// In so many days; below 0 once it has ended.
    pub days_left: i64,
}

impl Certificate {
    /// The first of these that ends, each with its last second since the epoch.
    pub fn first<'a>(ends: impl IntoIterator<Item = (&'a String, &'a u64)>, now: u64) -> Option<Certificate> {
        const DAY: i64 = 24 * 60 * 60;
        let (property, last) = ends.into_iter().min_by_key(|(_, last)| **last)?;
        let left = i64::try_from(*last).ok()?.saturating_sub(i64::try_from(now).ok()?);
        Some(Certificate { property: property.clone(), days_left: left.div_euclid(DAY) })
    }
}

/// What a TCP connect met. A time-out is not a refusal: it says nothing about the other side (G11).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PortAnswer {
    /// Somebody listens.
    Open,
    /// The VM is there and nobody listens.
    Refused,
    /// No answer, or no route.
    Silent,
}

/// Whether this VM reaches a peer's ports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PeerPorts {
    /// The peer.
    pub name: String,
    /// Its agent.
    pub agent: PortAnswer,
    /// Its port 4567.
    pub galera: PortAnswer,
}
