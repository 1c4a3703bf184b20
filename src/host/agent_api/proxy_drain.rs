//! Moves the proxies' clients away from a member; `docs/proxy.md` says what they meet.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use protocol::rules::switchover::{ProxyStatus, all_proxies_drained};
use protocol::types::member::Member;

use super::client::AgentClient;
use super::routes::{self, CloseSessionsBody, DrainClientsBody};
use super::switchover_message::SwitchoverMessage;
use crate::config::MemberConfig;
use crate::random::random_uuid;

/// More than the 100 ms for which InnoDB's list of transactions must rest.
const POLL_INTERVAL: Duration = Duration::from_millis(150);
const LEASE_RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// How long the proxies may take.
const PROXY_WAIT_TIMEOUT: Duration = Duration::from_secs(15);
/// An agent that has just begun has heard of no proxy yet.
const FIRST_PROXY_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
/// A client that connects for one piece of work has so long to go by itself.
const SHORT_SESSION_GRACE: Duration = Duration::from_secs(1);

/// What the proxies last told this member.
pub fn fetch_proxy_statuses(client: &AgentClient, member: &Member) -> Result<Vec<ProxyStatus>> {
    let response = client.get_from_all(&[member], routes::PROXIES).pop().context("no answer")?;
    response.with_context(|| format!("ask the agent of {} about the proxies", member.name))
}

/// The same for whoever refuses without a proxy: one is waited for a little.
pub fn wait_for_proxy_statuses(client: &AgentClient, member: &Member) -> Result<Vec<ProxyStatus>> {
    let started_at = Instant::now();
    loop {
        let statuses = fetch_proxy_statuses(client, member)?;
        if !statuses.is_empty() || started_at.elapsed() >= FIRST_PROXY_CHECK_TIMEOUT {
            return Ok(statuses);
        }
        sleep(POLL_INTERVAL);
    }
}

/// Whether a proxy is known to send its clients to this member.
pub fn is_proxy_writer(config: &MemberConfig) -> bool {
    let Ok((me, _)) = config.self_and_peers() else { return false };
    fetch_proxy_statuses(&AgentClient::from_config(config), me)
        .is_ok_and(|statuses| statuses.iter().any(|proxy| proxy.writer_index == Some(me.index)))
}

/// Waits until what the proxies tell this member is `so`.
pub fn wait_for_proxies_until(
    client: &AgentClient,
    member: &Member,
    condition: impl Fn(&[ProxyStatus]) -> bool,
) -> Result<()> {
    let started_at = Instant::now();
    while !condition(&fetch_proxy_statuses(client, member)?) {
        ensure!(
            started_at.elapsed() < PROXY_WAIT_TIMEOUT,
            "{}",
            SwitchoverMessage::ProxiesTimedOut(PROXY_WAIT_TIMEOUT)
        );
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Renews a lease for as long as the work takes.
pub fn with_lease_renewal<T>(renew: impl Fn() + Send, work: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_working, ended) = channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(LEASE_RENEWAL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                renew();
            }
        });
        work()
    })
}

/// These members get no new clients of the proxies for as long as the work takes.
pub fn with_members_draining<T>(
    client: &AgentClient,
    members: &[&Member],
    work: impl FnOnce() -> Result<T>,
) -> Result<T> {
    let operation_id = Some(random_uuid()?);
    let set_draining = |member, draining| {
        client
            .post::<_, Vec<ProxyStatus>>(member, routes::DRAIN_CLIENTS, &DrainClientsBody { draining, operation_id })
            .map(drop)
    };
    // Whoever is not reached takes clients again by itself.
    let set_all_draining = |draining| members.iter().for_each(|member| drop(set_draining(member, draining)));
    let started = members.iter().try_for_each(|member| set_draining(member, true));
    let result = started.and_then(|()| with_lease_renewal(|| set_all_draining(true), work));
    set_all_draining(false);
    result
}

/// Of a member that stands aside: waits for the proxies, and closes each session between two of its transactions.
/// Returns how many were still at work after `grace`.
pub fn drain_sessions(client: &AgentClient, member: &Member, grace: Duration) -> Result<usize> {
    wait_for_proxies_until(client, member, |statuses| all_proxies_drained(member, statuses))?;
    let close = |max_session_id| {
        client.post::<_, Vec<u64>>(member, routes::CLOSE_SESSIONS, &CloseSessionsBody { max_session_id })
    };
    // Whoever comes later is a reader, or uses no proxy.
    let Some(last) = close(0)?.into_iter().max() else { return Ok(0) };
    let started_at = Instant::now();
    sleep(SHORT_SESSION_GRACE.min(grace));
    let close_and_count =
        |max_session_id| anyhow::Ok(close(max_session_id)?.into_iter().filter(|id| *id <= last).count());
    while close_and_count(last)? > 0 {
        sleep(POLL_INTERVAL);
        if started_at.elapsed() >= grace {
            // Those that were closed a moment ago have gone by now, or are at work.
            return close_and_count(0);
        }
    }
    Ok(0)
}
