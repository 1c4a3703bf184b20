//! The timers that depend on each other, or on Galera's. The compiler checks each relation, which follows the timers that
//! it compares. A timeout on which nothing else depends stays where it is used.
//!
//! `spec/jobs/timers_spec.rb` compares the values that the job templates share. `docs/development/protocol.md` lists the
//! automatic actions that these timers trigger.

use std::time::Duration;

/// Fails the build unless the sum on the left is shorter than the timer on the right.
#[macro_export]
macro_rules! assert_shorter {
    ($first:ident $(+ $part:ident)* < $limit:ident) => {
        const _: () = assert!($first.as_millis() $(+ $part.as_millis())* < $limit.as_millis());
    };
}

const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

// Galera and the manifest

/// Galera's default `evs.suspect_timeout`, after which the others exclude a silent member.
pub const SUSPECT_TIMEOUT: Duration = secs(5);
/// Time that the members then need to agree on the new view.
pub const VIEW_AGREEMENT_TIME: Duration = secs(1);
/// The longest `evs.suspect_timeout` that the templates accept.
pub const MAX_SUSPECT_TIMEOUT: Duration = secs(13);
/// The longest `evs.inactive_timeout` that the templates accept. It applies if the members disagree on who is silent.
pub const MAX_INACTIVE_TIMEOUT: Duration = secs(19);
/// The longest wait of any `network_profile` for a lost writer to stop answering.
pub const MAX_LOST_WRITER_DELAY: Duration = secs(3);
/// The default of `agent_timeout`.
pub const AGENT_TIMEOUT: Duration = secs(3);

assert_shorter!(MAX_SUSPECT_TIMEOUT < MAX_INACTIVE_TIMEOUT);

// Requests to an agent

/// TCP connect timeout, independent of the request timeout. Without it, a powered-off VM would delay every poll by the
/// full request timeout. A VM that is merely slow is retried in the next poll.
pub const AGENT_CONNECT_TIMEOUT: Duration = secs(1);
/// Timeout for a request that an agent relays after the client's direct attempt has failed.
pub const RELAY_TIMEOUT: Duration = Duration::from_millis(1500);
/// Maximum wait of a request for a fresh observation.
pub const FRESH_OBSERVATION_TIMEOUT: Duration = Duration::from_millis(2500);
/// Maximum wait of a request for the member to apply all commits.
pub const CAUSAL_READ_WAIT: Duration = secs(2);
/// The client's timeout for such a request.
pub const CATCH_UP_TIMEOUT: Duration = secs(5);

assert_shorter!(AGENT_CONNECT_TIMEOUT + RELAY_TIMEOUT < AGENT_TIMEOUT);
assert_shorter!(FRESH_OBSERVATION_TIMEOUT < AGENT_TIMEOUT);
assert_shorter!(CAUSAL_READ_WAIT + FRESH_OBSERVATION_TIMEOUT < CATCH_UP_TIMEOUT);

// The writer and the proxies

/// Time for which no proxy must have reached the writer, and some proxy must have reached its successor, before the role
/// moves. It covers a restart of the proxies.
pub const PROXY_CONTACT_DELAY: Duration = secs(15);
/// Time that each candidate for a vacant role leaves to the better one before it.
pub const CLAIM_DELAY_PER_RANK: Duration = secs(1);
/// Time without a usable writer after which a proxy rejects clients and fails its health check. Until then it holds them.
pub const HOLD_TIMEOUT: Duration = secs(10);
/// Time for which a proxy counts a term after its member has stopped reporting one. Terms are not kept for longer,
/// because a restore lowers them.
pub const TERM_MEMORY: Duration = secs(20);
/// The part of a grace period in which the proxies hold new clients, and the others can finish.
pub const HOLDING_TIMEOUT: Duration = secs(1);
/// Time that the proxies then get to cut the remaining connections. A client that bypasses them uses it up.
pub const PROXY_CUT_TIMEOUT: Duration = Duration::from_millis(500);
/// Time after which sessions that have not ended fail the attempt to close.
pub const CLOSE_TIMEOUT: Duration = secs(5);
/// Time that a handover after a fault may take. It usually takes a fraction of a second.
pub const HANDOVER_TIMEOUT: Duration = secs(5);
/// Time for which a writer serves again after its first failed handover.
pub const FIRST_HANDOVER_RETRY_DELAY: Duration = secs(5);
/// Time that a requested handover may take after the grace period for open transactions.
pub const SWITCHOVER_TIMEOUT: Duration = secs(20);
/// Time after its last renewal at which a request to drain a member's clients ends.
pub const DRAIN_CLIENTS_LEASE: Duration = secs(10);
pub const DRAIN_CLIENTS_RENEWAL_INTERVAL: Duration = secs(2);

// Galera removes a partitioned writer before that writer blames the proxies.
assert_shorter!(MAX_SUSPECT_TIMEOUT + VIEW_AGREEMENT_TIME < PROXY_CONTACT_DELAY);
// A proxy remembers the new term until a partitioned writer has noticed its loss of quorum.
assert_shorter!(MAX_INACTIVE_TIMEOUT < TERM_MEMORY);
// With Galera's default timeouts, clients are held through a failover, and through a handover that fails.
assert_shorter!(SUSPECT_TIMEOUT + VIEW_AGREEMENT_TIME + MAX_LOST_WRITER_DELAY < HOLD_TIMEOUT);
assert_shorter!(HOLDING_TIMEOUT + PROXY_CUT_TIMEOUT + CLOSE_TIMEOUT < HOLD_TIMEOUT);
// A handover is not overdue because of its own waits, even if only the second candidate claims the role.
assert_shorter!(HOLDING_TIMEOUT + PROXY_CUT_TIMEOUT + CLAIM_DELAY_PER_RANK < HANDOVER_TIMEOUT);
// A switchover outlasts a second attempt.
assert_shorter!(
    HOLDING_TIMEOUT + PROXY_CUT_TIMEOUT + CLOSE_TIMEOUT + FIRST_HANDOVER_RETRY_DELAY + CLOSE_TIMEOUT
        < SWITCHOVER_TIMEOUT
);
// The lease survives one lost renewal.
assert_shorter!(DRAIN_CLIENTS_RENEWAL_INTERVAL + AGENT_TIMEOUT + DRAIN_CLIENTS_RENEWAL_INTERVAL < DRAIN_CLIENTS_LEASE);

// Stalls

pub const STALL_SAMPLE_INTERVAL: Duration = secs(1);
/// Time without a commit after which a stall is published.
pub const STALL_PUBLISH_DELAY: Duration = secs(5);
/// Time for which a writer whose handover is overdue waits for the stall thread to publish that, before it serves again.
pub const REMOVAL_CHECK_TIMEOUT: Duration = secs(5);
/// Time for which a test write must hang before the disk counts as faulty.
pub const DISK_HANG_TIMEOUT: Duration = secs(10);
/// Time for which a disk can already have hung when the next test write starts and is sampled.
pub const DISK_DETECTION_DELAY: Duration = secs(5);
/// Time for which a stall or a fault of the persistent disk must last before the member fails its health check.
pub const IMPAIRMENT_DELAY: Duration = secs(30);
/// The same for the temporary directory, whose fault no removal ends before the writer hands over.
pub const TMPDIR_IMPAIRMENT_DELAY: Duration = secs(15);

// An overdue handover is published before the writer stops waiting for that. A sample takes one request to the peers.
assert_shorter!(STALL_SAMPLE_INTERVAL + AGENT_TIMEOUT < REMOVAL_CHECK_TIMEOUT);
// Before a member turns its clients away, it knows whether its peers have the same fault.
assert_shorter!(DISK_HANG_TIMEOUT + DISK_DETECTION_DELAY + STALL_PUBLISH_DELAY < IMPAIRMENT_DELAY);
// A member that waits for Galera to exclude a silent peer stays healthy.
assert_shorter!(MAX_INACTIVE_TIMEOUT + VIEW_AGREEMENT_TIME < IMPAIRMENT_DELAY);

// Recovery

/// Time for which the Galera view must be unchanged before several running members count as having lost quorum.
pub const STABLE_VIEW_TIME: Duration = secs(20);
/// The time within which Galera merges components automatically.
pub const MERGE_TIME: Duration = secs(10);
/// Time that a member waits before assuming a cold start, if a peer's VM does not respond.
pub const COLD_START_DELAY_UNREACHABLE: Duration = secs(30);
/// Time after which a fence expires unless the coordinator renews it.
pub const FENCE_LEASE: Duration = secs(30);
pub const FENCE_RENEWAL_INTERVAL: Duration = secs(8);
/// Time allowed for the other members to persist the bootstrap intent.
pub const INTENT_PERSIST_TIMEOUT: Duration = secs(10);

// The release lets Galera finish its own change of view first.
assert_shorter!(MAX_INACTIVE_TIMEOUT < STABLE_VIEW_TIME);
assert_shorter!(MERGE_TIME < STABLE_VIEW_TIME);
assert_shorter!(MAX_INACTIVE_TIMEOUT + VIEW_AGREEMENT_TIME < COLD_START_DELAY_UNREACHABLE);
// A fence survives one lost renewal, also while the coordinator waits for the intents.
assert_shorter!(FENCE_RENEWAL_INTERVAL + INTENT_PERSIST_TIMEOUT + FENCE_RENEWAL_INTERVAL < FENCE_LEASE);
