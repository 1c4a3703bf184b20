//! The part of the member state that tracks bootstraps: this member's own, and those announced for other members.

use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use super::MemberNameAndInstanceId;
use crate::types::epoch::Epoch;

/// The bootstraps that have been announced or started, and whose outcome is not in the epoch history yet. Reset at
/// Synced.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BootstrapState {
    pub progress: BootstrapProgress,
    /// Whether this member started the first-deploy bootstrap and has not reached Synced since. No client has been
    /// served yet, so that bootstrap may be retried even though data exists.
    pub first_deploy_pending: bool,
    /// Bootstraps of other members that a coordinator announced, at most one per member. If a bootstrapped member is
    /// lost before others join it, its intent is the only trace of that epoch.
    pub intents: Vec<BootstrapIntent>,
}

/// The progress of the supervisor's attempt to form a primary component by bootstrap or PC recovery.
///
/// ```text
/// Idle -> EpochPrepared -> EpochStarted -> AwaitingSynced -> Idle    bootstrap
/// Idle ----------------------------------> AwaitingSynced -> Idle    PC recovery, first deploy
/// ```
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum BootstrapProgress {
    #[default]
    Idle,
    /// Galera's files are being prepared for this epoch. After a crash, the epoch is dropped.
    EpochPrepared(PendingEpoch),
    /// The member may become primary in this epoch at any time. After a crash, the epoch is committed.
    EpochStarted(PendingEpoch),
    /// The attempt has no epoch left to commit, and the member is not Synced yet.
    AwaitingSynced,
}

/// The epoch that this member was asked to bootstrap.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PendingEpoch {
    pub epoch: Epoch,
    /// Whether an operator forced the bootstrap knowing that an unsynced SST may have torn the data.
    pub torn_data_accepted: bool,
}

impl BootstrapProgress {
    pub fn new(pending: Option<PendingEpoch>, is_started: bool) -> BootstrapProgress {
        match (pending, is_started) {
            (None, false) => BootstrapProgress::Idle,
            (Some(pending), false) => BootstrapProgress::EpochPrepared(pending),
            (Some(pending), true) => BootstrapProgress::EpochStarted(pending),
            (None, true) => BootstrapProgress::AwaitingSynced,
        }
    }

    pub fn pending(&self) -> Option<&PendingEpoch> {
        match self {
            BootstrapProgress::EpochPrepared(pending) | BootstrapProgress::EpochStarted(pending) => Some(pending),
            BootstrapProgress::Idle | BootstrapProgress::AwaitingSynced => None,
        }
    }

    /// Returns whether the supervisor has told Galera to form a component. Galera flags a recovered view like
    /// a manual `pc.bootstrap`, and only this tells them apart.
    pub fn is_started(&self) -> bool {
        matches!(self, BootstrapProgress::EpochStarted(_) | BootstrapProgress::AwaitingSynced)
    }

    pub(super) fn set_started(&mut self, is_started: bool) {
        *self = BootstrapProgress::new(self.pending().cloned(), is_started);
    }
}

/// A coordinator's announcement that a member is about to bootstrap a new epoch. The other fenced members persist it
/// before the bootstrap starts.
///
/// The intent does not show whether the bootstrap happened. Only the bootstrapped member, or a member with a later
/// epoch history, can confirm that.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BootstrapIntent {
    pub epoch_id: Uuid,
    pub bootstrap_member: MemberNameAndInstanceId,
}
