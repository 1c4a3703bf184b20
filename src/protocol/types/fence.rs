//! Holds and orders: how an errand takes members in hand without racing their supervisors.
//!
//! A hold is a promise of the member: "I do not start `mariadbd` except by this order". It has an
//! owner and an end, survives restarts of supervisor and VM, and is the fence without which nothing is
//! bootstrapped (H14). An order is one-shot: a bootstrap under it is consumed before `mariadbd` starts,
//! so that no retry and no restart can bootstrap twice (H12).

use std::fmt;
use std::time::{Duration, Instant};

use galera::position::Position;
use galera::uuid::Uuid;
use serde::{Deserialize, Serialize};

use super::epoch::{EpochHistory, ExcludedMember};
use super::joint_view::JointBootstrap;

/// The longest that a hold may be asked for, in seconds.
pub const MAX_FENCE_SECS: u64 = 3600;

/// The order under which the routes for clients of Cloud Foundry's galera-agent act, the same on all members: those
/// clients know of none.
pub const CF_COMPAT_OPERATION_ID: Uuid = Uuid::from_u128(0x6d61_7269_6164_4220_8000_0000_0000_0001);
/// Who holds then. The hold ends seconds after the client's last request.
pub const CF_COMPAT_OWNER: &str = "a client of /stop_mysql";

/// A granted hold.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Fence {
    /// The order that holds; one per run of an errand.
    pub operation_id: Uuid,
    /// Who, in words: `bootstrap errand on mysql/1`.
    pub owner: String,
    /// Whether that one brings the cluster back, so that others who would do the same follow it.
    #[serde(default)]
    pub is_coordinator: bool,
    /// Why, in words.
    pub reason: String,
    /// When it ends, in seconds from the moment of asking; renewed by asking again.
    pub ttl_secs: u64,
    /// Whether the order has bootstrapped this member: it never does so twice.
    #[serde(default)]
    pub bootstrap_consumed: bool,
    /// Whether the order let this member start, by bootstrap or by join.
    #[serde(default)]
    pub start_allowed: bool,
}

/// A hold, and when it was asked for.
#[derive(Debug, Clone)]
pub struct ActiveFence {
    /// As it was granted.
    pub fence: Fence,
    /// When.
    pub requested_at: Instant,
}

impl ActiveFence {
    /// When its time is over.
    pub fn expires_at(&self) -> Instant {
        self.requested_at + Duration::from_secs(self.fence.ttl_secs.min(MAX_FENCE_SECS))
    }

    /// It with the seconds that it has left; none once its time is over.
    pub fn remaining_at(&self, now: Instant) -> Option<Fence> {
        let ttl_secs = self.fence.ttl_secs.saturating_sub(now.saturating_duration_since(self.requested_at).as_secs());
        (now < self.expires_at()).then(|| Fence { ttl_secs, ..self.fence.clone() })
    }
}

/// How an order ended, kept for those who follow it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OperationOutcome {
    /// The order.
    pub operation_id: Uuid,
    /// The exit code that its errand ended with.
    pub exit_code: u8,
    /// The errand's last sentence.
    pub message: String,
}

/// Why a hold or an order was refused.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FenceRefused {
    /// Another order holds this member.
    FencedByOther(Fence),
    /// The order does not hold this member (any more).
    NotFenced,
    /// This order bootstrapped this member before.
    AlreadyBootstrapped,
    /// The duration makes no sense.
    InvalidTtl(u64),
}

impl fmt::Display for FenceRefused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            FenceRefused::FencedByOther(fence) => {
                write!(
                    f,
                    "held by {} (order {}) for {} s more: {}",
                    fence.owner, fence.operation_id, fence.ttl_secs, fence.reason
                )
            }
            FenceRefused::NotFenced => {
                f.write_str("not held by this order: hold the member first, or the hold has ended")
            }
            FenceRefused::AlreadyBootstrapped => {
                f.write_str("this order bootstrapped this member before; an order does so once")
            }
            FenceRefused::InvalidTtl(seconds) => {
                write!(f, "seconds: expected 1 to {MAX_FENCE_SECS}, found {seconds}")
            }
        }
    }
}

/// Asks for a hold, given the one there is (with the seconds that it has left; none once it ended).
/// Asking again under the same order renews it and keeps what it has done.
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

/// Ends a hold. Ending one that is not there is already so, not an error.
pub fn release_fence(current: Option<&Fence>, operation_id: Uuid) -> Result<(), FenceRefused> {
    match current {
        Some(existing) if existing.operation_id != operation_id => Err(FenceRefused::FencedByOther(existing.clone())),
        _ => Ok(()),
    }
}

/// Renews the hold that there is. One that has ended is not granted anew: the member may serve clients by now.
pub fn renew_fence(current: Option<&Fence>, requested: Fence) -> Result<Fence, FenceRefused> {
    if current.is_none() { Err(FenceRefused::NotFenced) } else { grant_fence(current, requested) }
}

/// How an order starts a member.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RequestedStartMode {
    /// Join the primary component.
    Join,
    /// Begin a new incarnation here, `mariadbd` being down.
    Bootstrap,
    /// Begin a new incarnation here, in place: `mariadbd` lives without quorum.
    Promote,
}

/// From where an ordered incarnation begins, and why that is allowed.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct BootstrapRequest {
    /// What makes this beginning different from any other: the incarnation's.
    pub epoch_id: Uuid,
    /// Where the member must stand; none where a person begins a new history with data that has no position.
    #[serde(default)]
    pub expected_position: Option<Position>,
    /// The proof in words, for the lineage.
    pub proof: String,
    /// Whether a person named the member: then a position that is only a bound is gone on from too.
    pub forced: bool,
    /// What that person left out knowingly.
    pub excluded: Vec<ExcludedMember>,
    /// The incarnations that it goes on from, as those tell them that were seen.
    pub epochs: EpochHistory,
    /// With whom it begins, where others take part from the first moment.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub joint_bootstrap: Option<JointBootstrap>,
}

/// Marks the hold as used for a start. The caller writes the result to disk *before* it starts
/// `mariadbd`.
pub fn consume_start(
    current: Option<&Fence>,
    operation_id: Uuid,
    start: RequestedStartMode,
) -> Result<Fence, FenceRefused> {
    let existing = current.filter(|fence| fence.operation_id == operation_id).ok_or(FenceRefused::NotFenced)?;
    match start {
        RequestedStartMode::Bootstrap | RequestedStartMode::Promote if existing.bootstrap_consumed => {
            Err(FenceRefused::AlreadyBootstrapped)
        }
        RequestedStartMode::Bootstrap | RequestedStartMode::Promote => {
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
        assert!(release_fence(Some(&granted), Uuid::from_u128(2)).is_err());
        assert!(
            release_fence(Some(&granted), Uuid::from_u128(1)).is_ok()
                && release_fence(None, Uuid::from_u128(1)).is_ok()
        );
        assert!(grant_fence(None, fence(2)).is_ok(), "an ended hold is no hold");
        assert!(renew_fence(Some(&granted), fence(1)).is_ok());
        assert_eq!(
            renew_fence(None, fence(1)),
            Err(FenceRefused::NotFenced),
            "nor is it renewed: the member may serve by now"
        );
    }

    #[test]
    fn consumed_bootstrap_stays_consumed_after_renewal() {
        let granted = grant_fence(None, fence(1)).unwrap();
        let used = consume_start(Some(&granted), granted.operation_id, RequestedStartMode::Bootstrap).unwrap();
        let renewed = grant_fence(Some(&used), fence(1)).unwrap();
        for mode in [RequestedStartMode::Bootstrap, RequestedStartMode::Promote] {
            assert_eq!(
                consume_start(Some(&renewed), granted.operation_id, mode),
                Err(FenceRefused::AlreadyBootstrapped)
            );
        }
        assert!(
            consume_start(Some(&renewed), granted.operation_id, RequestedStartMode::Join).is_ok(),
            "a join may be tried again"
        );
        assert_eq!(
            consume_start(None, granted.operation_id, RequestedStartMode::Bootstrap),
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
        let rows = [
            (RequestedStartMode::Join, false),
            (RequestedStartMode::Bootstrap, true),
            (RequestedStartMode::Promote, true),
        ];
        check_all_rows(rows, |(start, bootstrap_consumed)| {
            let used = consume_start(Some(&fence(1)), fence(1).operation_id, start).unwrap();
            assert_eq!(
                renew_fence(Some(&used), fence(1)),
                Ok(Fence { bootstrap_consumed, start_allowed: true, ..fence(1) }),
                "{start:?}"
            );
        });
    }

    #[test]
    // Under the old name Galera would merge what was left out, and overwrite it.
    fn forced_bootstrap_records_exclusions_and_isolates_group() {
        let force = ForcedBootstrap {
            node: "mysql/0".into(),
            accept_missing: vec!["mysql/2".into()],
            ..ForcedBootstrap::default()
        };
        check_all_rows(
            [(unreachable_peer(2), true, "one is left out"), (reachable(down_member(2, 9)), false, "it is proven")],
            |(third, is_isolated, case)| {
                let peers = [reachable(down_member(0, 9)), reachable(down_member(1, 9)), third];
                let proof = prove_forced(
                    &BootstrapEvidence::new(&cluster_of_size(3), &peers, FenceCheck::AssumeFenced),
                    &force,
                )
                .unwrap();
                let request = BootstrapRequest::from_proof(&proof, Uuid::from_u128(2)).unwrap();
                let (epoch, _) = request.build_epoch("mysql/0", proof.epoch_history(), "galera");
                assert_eq!(
                    [request.forced, epoch.excludes("mysql/2"), epoch.group_name.is_some()],
                    [is_isolated; 3],
                    "{case}"
                );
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
