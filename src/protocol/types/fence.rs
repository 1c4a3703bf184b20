//! Fences: the lease that lets a coordinator control a member without racing that member's supervisor.
//!
//! A fenced supervisor starts `mariadbd` only when the fence's owner asks it to. A stopped member's position therefore
//! stays fixed while the coordinator evaluates a bootstrap proof, which is why a bootstrap requires fences.
//!
//! - A fence belongs to one operation, such as one run of the bootstrap errand, identified by its operation ID. A
//!   member accepts one fence at a time, so two coordinators cannot control the same member.
//! - A fence is persisted, and survives restarts of the supervisor and the VM.
//! - A fence expires unless it is renewed, so a dead coordinator cannot block a member forever. An expired fence cannot
//!   be renewed.
//! - An operation can bootstrap a member only once. The fence is marked as consumed on disk before `mariadbd` starts,
//!   so neither a repeated request nor a restart can bootstrap twice.

use std::fmt;
use std::time::{Duration, Instant};

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use super::epoch::{EpochHistory, ExcludedMember};

/// The longest lifetime that can be requested for a fence.
pub const MAX_FENCE_SECS: u64 = 3600;

/// A time-limited lock on a member. While it lasts, the supervisor starts `mariadbd` only at the request of the
/// operation that owns it.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fence {
    /// ID of the operation that owns the fence. Each run of an errand has its own.
    pub operation_id: Uuid,
    /// Human-readable owner, such as `bootstrap errand on mysql/1`.
    pub owner: String,
    /// Whether the owner is coordinating a bootstrap. Other would-be coordinators then wait for its outcome instead of
    /// competing.
    pub is_coordinator: bool,
    pub reason: String,
    /// Lifetime of the fence, counted from the last grant or renewal. In a status, the time remaining.
    pub ttl_secs: u64,
    /// Whether this operation has already bootstrapped the member. Set by [`authorize_start_under_fence`], and kept on
    /// renewal.
    pub bootstrap_consumed: bool,
    /// Whether the owner has allowed the member to start, to bootstrap or to join. A stop request from the owner clears
    /// it.
    pub start_allowed: bool,
}

/// A granted fence and the time from which its TTL counts.
#[derive(Debug, Clone)]
pub struct ActiveFence {
    pub fence: Fence,
    pub requested_at: Instant,
}

impl ActiveFence {
    pub fn expires_at(&self) -> Instant {
        self.requested_at + Duration::from_secs(self.fence.ttl_secs.min(MAX_FENCE_SECS))
    }

    /// Returns the fence with `ttl_secs` set to the time remaining, or `None` if it has expired.
    pub fn remaining_at(&self, now: Instant) -> Option<Fence> {
        let ttl_secs = self.fence.ttl_secs.saturating_sub(now.saturating_duration_since(self.requested_at).as_secs());
        (now < self.expires_at()).then(|| Fence { ttl_secs, ..self.fence.clone() })
    }
}

/// The result of an operation that fenced this member, kept for other errands that were waiting for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationOutcome {
    pub operation_id: Uuid,
    pub exit_code: u8,
    /// The operation's final message to the operator.
    pub message: String,
}

/// The reason why a fence, or a request made under a fence, was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FenceRefused {
    /// Another operation has fenced the member. Holds that fence.
    FencedByOther(Fence),
    /// The requesting operation has no fence on the member, or its fence has expired.
    NotFenced,
    /// The operation has already used its one bootstrap of this member.
    AlreadyBootstrapped,
    /// The requested TTL is not between 1 and [`MAX_FENCE_SECS`] seconds.
    InvalidTtl(u64),
}

impl fmt::Display for FenceRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FenceRefused::FencedByOther(fence) => {
                write!(
                    f,
                    "fenced by {} (operation {}) for another {} s: {}",
                    fence.owner, fence.operation_id, fence.ttl_secs, fence.reason
                )
            }
            FenceRefused::NotFenced => {
                f.write_str("not fenced by this operation: the fence was never granted or has expired")
            }
            FenceRefused::AlreadyBootstrapped => {
                f.write_str("this operation has already bootstrapped this member and cannot do so again")
            }
            FenceRefused::InvalidTtl(seconds) => {
                write!(f, "lease_secs: expected 1 to {MAX_FENCE_SECS}, found {seconds}")
            }
        }
    }
}

/// Grants the `requested` fence unless another operation has one. `current` is the unexpired fence, if any.
///
/// A repeated request from the same operation renews the fence. `bootstrap_consumed` and `start_allowed` are never
/// taken from the request.
pub fn grant_fence(current: Option<&Fence>, requested: Fence) -> Result<Fence, FenceRefused> {
    if !(1..=MAX_FENCE_SECS).contains(&requested.ttl_secs) {
        return Err(FenceRefused::InvalidTtl(requested.ttl_secs));
    }
    match current {
        Some(existing) if existing.operation_id != requested.operation_id => {
            Err(FenceRefused::FencedByOther(existing.clone()))
        }
        Some(existing) => Ok(Fence {
            bootstrap_consumed: existing.bootstrap_consumed,
            start_allowed: existing.start_allowed,
            ..requested
        }),
        None => Ok(Fence { bootstrap_consumed: false, start_allowed: false, ..requested }),
    }
}

/// Checks that `operation_id` may release the current fence. Succeeds if there is no fence, so releasing is idempotent.
pub fn check_fence_release(current: Option<&Fence>, operation_id: Uuid) -> Result<(), FenceRefused> {
    match current {
        Some(existing) if existing.operation_id != operation_id => Err(FenceRefused::FencedByOther(existing.clone())),
        _ => Ok(()),
    }
}

/// Renews an existing fence. Fails if it has expired, because the member may have started and served clients since.
pub fn renew_fence(current: Option<&Fence>, requested: Fence) -> Result<Fence, FenceRefused> {
    if current.is_none() { Err(FenceRefused::NotFenced) } else { grant_fence(current, requested) }
}

/// The kind of start that a fence's owner requests from a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestedStartMode {
    /// Join the existing primary component.
    Join,
    /// Start the stopped `mariadbd` to bootstrap a new epoch.
    Bootstrap,
}

/// The coordinator's parameters for bootstrapping a member: the new epoch's ID, its start position and the proof.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct BootstrapRequest {
    pub epoch_id: Uuid,
    /// The position that the member must be at, or it refuses the request. `None` if an operator forces a new state
    /// UUID for data that has no position.
    pub expected_position: Option<Position>,
    /// Human-readable proof, stored in the new epoch.
    pub proof: String,
    /// Whether an operator forced the bootstrap of this member. If so, an upper bound is accepted in place of an exact
    /// position.
    pub forced: bool,
    /// Seqno of the [DDL statement](crate::rules::failed_ddl) that has made every member inconsistent, if one has.
    pub failed_ddl_seqno: Option<u64>,
    /// The members whose data the operator agreed to leave out.
    pub excluded: Vec<ExcludedMember>,
    /// The epoch history that the new epoch extends, merged from the reachable members.
    pub epochs: EpochHistory,
}

/// Returns the fence updated for a requested start, or an error if the operation does not own the fence or has already
/// bootstrapped the member. The caller must persist the result *before* starting `mariadbd`.
pub fn authorize_start_under_fence(
    current: Option<&Fence>,
    operation_id: Uuid,
    start: RequestedStartMode,
) -> Result<Fence, FenceRefused> {
    let existing = current.filter(|fence| fence.operation_id == operation_id).ok_or(FenceRefused::NotFenced)?;
    match start {
        RequestedStartMode::Bootstrap if existing.bootstrap_consumed => Err(FenceRefused::AlreadyBootstrapped),
        RequestedStartMode::Bootstrap => {
            Ok(Fence { bootstrap_consumed: true, start_allowed: true, ..existing.clone() })
        }
        RequestedStartMode::Join => Ok(Fence { start_allowed: true, ..existing.clone() }),
    }
}

#[cfg(test)]
mod tests {
    use galera::table_test::check_all_rows;

    use super::*;
    use crate::fixtures::*;
    use crate::rules::bootstrap::{BootstrapEvidence, FenceCheck, ForcedBootstrap, prove_forced};

    fn fence(operation_id: u128) -> Fence {
        Fence {
            operation_id: Uuid::from_u128(operation_id),
            owner: format!("errand {operation_id}"),
            is_coordinator: true,
            reason: "recovery".into(),
            ttl_secs: 60,
            bootstrap_consumed: false,
            start_allowed: false,
        }
    }

    // Covers: H12, G9
    #[test]
    fn only_one_operation_can_fence_a_member() {
        let granted = grant_fence(None, fence(1)).unwrap();
        let refused = grant_fence(Some(&granted), fence(2)).unwrap_err();
        assert!(refused.to_string().contains("errand 1"), "{refused}");
        assert!(check_fence_release(Some(&granted), Uuid::from_u128(2)).is_err());
        assert!(
            check_fence_release(Some(&granted), Uuid::from_u128(1)).is_ok()
                && check_fence_release(None, Uuid::from_u128(1)).is_ok()
        );
        assert!(grant_fence(None, fence(2)).is_ok(), "an expired fence does not block a new one");
        assert!(renew_fence(Some(&granted), fence(1)).is_ok());
        assert_eq!(
            renew_fence(None, fence(1)),
            Err(FenceRefused::NotFenced),
            "an expired fence is not renewed: the member may be serving again"
        );
    }

    #[test]
    fn consumed_bootstrap_stays_consumed_after_renewal() {
        let granted = grant_fence(None, fence(1)).unwrap();
        let used =
            authorize_start_under_fence(Some(&granted), granted.operation_id, RequestedStartMode::Bootstrap).unwrap();
        let renewed = grant_fence(Some(&used), fence(1)).unwrap();
        assert_eq!(
            authorize_start_under_fence(Some(&renewed), granted.operation_id, RequestedStartMode::Bootstrap),
            Err(FenceRefused::AlreadyBootstrapped)
        );
        assert!(
            authorize_start_under_fence(Some(&renewed), granted.operation_id, RequestedStartMode::Join).is_ok(),
            "a join can be retried"
        );
        assert_eq!(
            authorize_start_under_fence(None, granted.operation_id, RequestedStartMode::Bootstrap),
            Err(FenceRefused::NotFenced)
        );
    }

    #[test]
    fn fence_ttl_must_be_in_range() {
        for ttl_secs in [0, MAX_FENCE_SECS + 1] {
            assert!(grant_fence(None, Fence { ttl_secs, ..fence(1) }).is_err());
        }
    }

    #[test]
    fn requester_cannot_set_consumed_flags() {
        let claims = Fence { bootstrap_consumed: true, start_allowed: true, ..fence(1) };
        assert_eq!(grant_fence(None, claims), Ok(fence(1)));
        let rows = [(RequestedStartMode::Join, false), (RequestedStartMode::Bootstrap, true)];
        check_all_rows(rows, |(start, bootstrap_consumed)| {
            let used = authorize_start_under_fence(Some(&fence(1)), fence(1).operation_id, start).unwrap();
            assert_eq!(
                renew_fence(Some(&used), fence(1)),
                Ok(Fence { bootstrap_consumed, start_allowed: true, ..fence(1) }),
                "{start:?}"
            );
        });
    }

    #[test]
    fn every_bootstrap_gets_a_new_group_name() {
        let force = ForcedBootstrap {
            node: "mysql/0".into(),
            accept_missing: vec!["mysql/2".into()],
            ..ForcedBootstrap::default()
        };
        check_all_rows(
            [
                (unreachable_peer(2), true, "one member is excluded"),
                (reachable(down_member(2, 9)), false, "a proof exists"),
            ],
            |(third, is_forced, case)| {
                let peers = [reachable(down_member(0, 9)), reachable(down_member(1, 9)), third];
                let proof = prove_forced(
                    &BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::AssumeFenced),
                    &force,
                )
                .unwrap();
                let request = BootstrapRequest::from_proof(&proof, Uuid::from_u128(2)).unwrap();
                let (epoch, _) = request.build_epoch("mysql/0", proof.epoch_history(), "galera");
                assert_eq!([request.forced, epoch.excludes("mysql/2")], [is_forced; 2], "{case}");
                assert_eq!(epoch.group_name.as_deref(), Some("galera~000002"), "{case}");
                assert_eq!(epoch.proof, proof.to_string(), "{case}");
            },
        );
    }

    #[test]
    fn fence_expires_after_its_ttl() {
        let fence = down_member(0, 9).fenced().supervisor.status().unwrap().fence.clone().unwrap();
        let active = ActiveFence { fence: Fence { ttl_secs: 30, ..fence }, requested_at: instant_at_secs(1) };
        assert_eq!(
            [1.0, 30.9, 31.0].map(|n| active.remaining_at(instant_at_secs(n)).map(|remaining| remaining.ttl_secs)),
            [Some(30), Some(1), None]
        );
    }
}
