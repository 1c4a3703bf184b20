//! Detects manual bootstraps, which reuse seqnos without adding an epoch.
//!
//! A view or process is *recorded* if the epoch history accounts for the way in which it became primary. There are
//! three predicates:
//!
//! - `stems_from_unrecorded_bootstrap` looks for positive evidence: Galera's `bootstrap` flag on a view that is not
//!   recorded. The PC recovery rule uses it alone, so as not to revive a manually promoted view. `false` does not
//!   mean that the origin is known, because a start with `--wsrep-new-cluster` does not set that flag.
//! - `knows_origin_of_current_view` is for a running member, and also requires an explanation for a view without the
//!   flag. The supervisor's own bootstrap or join explains it only if the supervisor started this very process.
//!   Joiners wait while it is false for a member of the primary component.
//! - `knows_origin_of_saved_view` asks the same for a stopped member, to decide whether an epoch must be added after
//!   the fact. There is no process to compare, so it relies on `gvwstate.dat` and the member state alone.

use galera::gvwstate::{SavedView, ViewId};
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use super::MemberStateFields;
use crate::types::server_process::{ProcessId, ServerProcess};

/// The last process, view and group connection that the epoch history accounts for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct OriginRecords {
    /// The last `mariadbd` that the supervisor started. Cleared before each start and set right after it. Any other
    /// process may have been bootstrapped or joined manually.
    pub started_process: Option<ProcessId>,
    /// PID of the last `mariadbd` whose bootstraps are all in the epoch history, whether or not the supervisor started
    /// it. Keeps that process's lines in the error log from being taken for a new manual bootstrap.
    pub recorded_pid: Option<i32>,
    /// The last recorded primary view. Its `bootstrap` flag is not a sign of a new manual bootstrap.
    pub recorded_view: Option<ViewId>,
    /// This member's `wsrep_gcomm_uuid` in the last recorded view. Galera picks a new UUID for each connection to a
    /// group, so a match shows that the member has not restarted or reconnected since.
    pub recorded_gcomm_uuid: Option<Uuid>,
    /// A view created by a manual `pc.bootstrap` that has no epoch yet. While it is set, all later views count as
    /// unrecorded too. Cleared when an epoch is recorded, when a join starts, and at Synced.
    pub unrecorded_bootstrap_view: Option<ViewId>,
}

impl MemberStateFields {
    /// Returns whether `process` is the last `mariadbd` that this member's supervisor started.
    pub fn is_started_by_supervisor(&self, process: &ServerProcess) -> bool {
        self.origin.started_process == Some(process.id())
    }

    /// Returns whether the `mariadbd` with this PID cannot hide a manual bootstrap: the supervisor started it, or its
    /// bootstraps are already in the epoch history.
    pub fn is_pid_accounted_for(&self, pid: i32) -> bool {
        self.origin.started_process.is_some_and(|started| started.pid == pid) || self.origin.recorded_pid == Some(pid)
    }

    /// Returns whether the epoch history accounts for the running member's current primary view.
    ///
    /// A view that follows a recorded view on the same group connection (`gcomm_uuid`) is accounted for, because
    /// Galera's quorum rule links the two. A view made primary with `pc.bootstrap`, or reached on a new connection, is
    /// accounted for only if the supervisor itself started that bootstrap, PC recovery or join.
    pub fn knows_origin_of_current_view(
        &self,
        process: Option<&ServerProcess>,
        view: Option<&SavedView>,
        gcomm_uuid: Option<Uuid>,
    ) -> bool {
        let started_by_supervisor = process.is_some_and(|p| self.is_started_by_supervisor(p));
        let same_connection = gcomm_uuid.is_some() && self.origin.recorded_gcomm_uuid == gcomm_uuid;
        // Until a first connection is recorded, only the last view has this member's gcomm UUID.
        let matches_last_view = self.origin.recorded_gcomm_uuid.is_none()
            && gcomm_uuid.is_some_and(|uuid| self.last_view.view.as_ref().is_some_and(|v| v.my_uuid == uuid));
        // A joiner never sees a group's first view, and is alone only if all others have since left gracefully. A
        // single-member view with sequence number 1 is therefore a bootstrap.
        let is_joined_view = view.is_none_or(|v| v.members.len() > 1 || v.seq > 1);
        match view.map_or(self.origin.unrecorded_bootstrap_view.is_some(), |v| self.stems_from_unrecorded_bootstrap(v))
        {
            true => started_by_supervisor && view.is_none_or(|v| self.is_own_pc_recovery(v)),
            false => {
                same_connection
                    || matches_last_view
                    || (started_by_supervisor
                        && (self.bootstrap.progress.is_started() || self.join.pending.is_some() && is_joined_view))
            }
        }
    }

    /// Returns whether `view`, or a view before it, was made primary by a `pc.bootstrap` that has no epoch yet. That
    /// includes the supervisor's own PC recovery until its view is recorded.
    pub fn stems_from_unrecorded_bootstrap(&self, view: &SavedView) -> bool {
        self.is_unrecorded_pc_bootstrap(view) || self.origin.unrecorded_bootstrap_view.is_some()
    }

    /// Returns whether `view` results from a PC recovery that this supervisor started.
    ///
    /// Galera flags a recovered view in the same way as a `pc.bootstrap`. PC recovery only accounts for a view with the
    /// same members as the last one, so a concurrent manual promotion is still detected.
    pub(super) fn is_own_pc_recovery(&self, view: &SavedView) -> bool {
        let has_same_members = |last: &SavedView| {
            last.members.len() == view.members.len() && last.members.iter().all(|m| view.contains_member(*m))
        };
        // After a manual promotion, the last primary view is the promoted view, so equal members prove nothing.
        self.bootstrap.progress.is_started()
            && self.origin.unrecorded_bootstrap_view.is_none()
            && self.last_view.view.as_ref().is_some_and(has_same_members)
    }

    /// Returns whether `view` itself was made primary with `pc.bootstrap` and is not the last recorded view.
    pub(super) fn is_unrecorded_pc_bootstrap(&self, view: &SavedView) -> bool {
        view.bootstrap && self.origin.recorded_view != Some(view.id())
    }

    /// Returns whether a stopped member's saved view is accounted for: the supervisor bootstrapped, recovered or joined
    /// it, or recorded it earlier.
    pub fn knows_origin_of_saved_view(&self, view: &SavedView) -> bool {
        if self.stems_from_unrecorded_bootstrap(view) {
            return self.is_own_pc_recovery(view);
        }
        let joined = self.join.pending.is_some() && view.members.len() > 1;
        // Until a first connection is recorded, only the last view has this member's gcomm UUID.
        let matches_last_view = self.origin.recorded_gcomm_uuid.is_none()
            && self.last_view.view.as_ref().is_some_and(|v| v.my_uuid == view.my_uuid);
        self.bootstrap.progress.is_started()
            || joined
            || matches_last_view
            || self.origin.recorded_view == Some(view.id())
            || self.origin.recorded_gcomm_uuid == Some(view.my_uuid)
    }
}
