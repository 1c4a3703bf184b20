//! Drains proxy clients from a member. `docs/src/explanation/failover.md` describes what the clients experience.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use protocol::rules::switchover::{ProxyStatus, all_proxies_drained, most_advanced_successor};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::SqlProbe;

use super::client::{AgentClient, block_on};
use super::routes::{self, CloseIdleSessionsBody, DrainClientsBody};
use crate::config::MemberConfig;
use crate::random::random_uuid;

/// Interval between polls of the proxies, sessions and successor during a drain. Must exceed 100 ms: InnoDB refreshes
/// `INNODB_TRX` only after it has not been read for that long.
const POLL_INTERVAL: Duration = Duration::from_millis(150);
const LEASE_RENEWAL_INTERVAL: Duration = Duration::from_secs(2);
/// Timeout for the proxies to react to a change in a member's drain state.
const PROXY_WAIT_TIMEOUT: Duration = Duration::from_secs(15);
/// Time to wait for the first proxy health check, which a freshly started agent has not yet received.
const FIRST_PROXY_CHECK_TIMEOUT: Duration = Duration::from_secs(3);
/// Time given to short-lived client sessions to disconnect before idle sessions are closed.
const SHORT_SESSION_GRACE: Duration = Duration::from_secs(1);
/// Delay before the first progress message while the next writer catches up. Any member of a busy cluster lags briefly.
const LAG_REPORT_DELAY: Duration = Duration::from_secs(1);
const LAG_REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Number of attempts to read the writer's seqno. A poll of a busy writer can time out, which must not skip the wait for
/// its successor.
const MAX_WRITER_POLLS: usize = 3;

/// If `member` is the writer, waits until `successor` (by default, any healthy member) passes the proxies' catch-up
/// check. Fails if it gets no closer to the writer's current seqno for `timeouts.join_stall`.
pub fn wait_for_successor(
    config: &MemberConfig,
    member: &Member,
    successor: Option<&Member>,
    report: impl Fn(String),
) -> Result<()> {
    let client = AgentClient::from_config(config);
    let polled = (0..MAX_WRITER_POLLS)
        .filter_map(|_| client.poll_members(&[member]).pop())
        .find(|peer| peer.observation().is_some_and(|o| o.sql != SqlProbe::TimedOut));
    let observation = polled.as_ref().and_then(|peer| peer.observation());
    let writer = observation.filter(|o| o.proxies.iter().any(|proxy| proxy.writer_index == Some(member.index)));
    let Some(seqno) = writer.and_then(|o| o.wsrep.as_ref().filter(|w| w.is_primary())?.last_committed) else {
        return Ok(());
    };
    let candidates: Vec<&Member> =
        config.cluster.members.iter().filter(|m| *m != member && successor.is_none_or(|only| only == *m)).collect();
    let (mut least_lag, mut progress_at, mut report_at) = (u64::MAX, Instant::now(), Instant::now() + LAG_REPORT_DELAY);
    while let Some((best, applied)) = most_advanced_successor(&client.poll_members(&candidates)) {
        if !is_behind(&client, best) {
            break;
        }
        let (name, lag) = (&best.name, seqno.saturating_sub(applied));
        if lag < least_lag {
            (least_lag, progress_at) = (lag, Instant::now());
        }
        ensure!(
            progress_at.elapsed() < config.timeouts.join_stall,
            "{name} cannot become the writer: it is still behind {} after {} s without progress. Look for a large \
             transaction, a schema change or a lock in its process list, or reduce the write load",
            member.name,
            config.timeouts.join_stall.as_secs()
        );
        if Instant::now() >= report_at {
            // The lag counts only the commits from before this wait. A running schema change is not among them.
            let detail = match lag {
                0 => "It is applying a long statement, or lags by more than 2 s".to_owned(),
                _ => format!("Transactions left: {lag}"),
            };
            report(format!("Waiting for {name} to catch up with {}. {detail}.", member.name));
            report_at = Instant::now() + LAG_REPORT_INTERVAL;
        }
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Returns whether `member` fails the catch-up check because of its lag, or does not answer.
fn is_behind(client: &AgentClient, member: &Member) -> bool {
    let route = format!("{}?{}", routes::HEALTH, routes::QUERY_APPLIED);
    let code = block_on(async {
        anyhow::Ok(client.get_response(member, &route, routes::CATCH_UP_TIMEOUT).await?.text().await?)
    });
    !matches!(code, Ok(Ok(code)) if code != "behind")
}

/// Fetches the status that each proxy sent in its last health check of `member`.
pub fn fetch_proxy_statuses(client: &AgentClient, member: &Member) -> Result<Vec<ProxyStatus>> {
    let response = client.get_from_all(&[member], routes::PROXIES).pop().context("no response")?;
    response.with_context(|| format!("could not fetch the proxy status from the agent of {}", member.name))
}

/// Fetches the proxies' statuses from `member`, and waits briefly until at least one proxy has reported. For commands
/// that refuse to run without a proxy.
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

/// Returns whether any proxy is known to use the local member as its writer.
pub fn is_local_member_proxy_writer(config: &MemberConfig) -> bool {
    let Ok((me, _)) = config.self_and_peers() else { return false };
    fetch_proxy_statuses(&AgentClient::from_config(config), me)
        .is_ok_and(|statuses| statuses.iter().any(|proxy| proxy.writer_index == Some(me.index)))
}

/// Waits until the proxy statuses reported to `member` satisfy `condition`. Fails after 15 s.
pub fn wait_for_proxies_until(
    client: &AgentClient,
    member: &Member,
    condition: impl Fn(&[ProxyStatus]) -> bool,
) -> Result<()> {
    let started_at = Instant::now();
    while !condition(&fetch_proxy_statuses(client, member)?) {
        ensure!(
            started_at.elapsed() < PROXY_WAIT_TIMEOUT,
            "the proxies did not apply the routing change within {} s. Check haproxy.log on each proxy",
            PROXY_WAIT_TIMEOUT.as_secs()
        );
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Runs `work` while a background thread calls `renew` periodically to keep a lease alive.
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

/// Runs `work` while the proxies send no new clients to `members`.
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
    // Errors are ignored: an unreachable member accepts clients again when its lease expires.
    let set_all_draining = |draining| members.iter().for_each(|member| drop(set_draining(member, draining)));
    let started = members.iter().try_for_each(|member| set_draining(member, true));
    let result = started.and_then(|()| with_lease_renewal(|| set_all_draining(true), work));
    set_all_draining(false);
    result
}

/// Waits for the proxies to stop using a draining member, then closes each client session between transactions. Returns
/// the number of sessions still active after `grace`.
pub fn wait_for_proxies_and_close_sessions(client: &AgentClient, member: &Member, grace: Duration) -> Result<usize> {
    wait_for_proxies_until(client, member, |statuses| all_proxies_drained(member, statuses))?;
    let close = |max_session_id| {
        client.post::<_, Vec<u64>>(member, routes::CLOSE_SESSIONS, &CloseIdleSessionsBody { max_session_id })
    };
    // Sessions that connect later are readers, or bypass the proxies.
    let Some(last) = close(0)?.into_iter().max() else { return Ok(0) };
    let started_at = Instant::now();
    sleep(SHORT_SESSION_GRACE.min(grace));
    let close_and_count =
        |max_session_id| anyhow::Ok(close(max_session_id)?.into_iter().filter(|id| *id <= last).count());
    while close_and_count(last)? > 0 {
        sleep(POLL_INTERVAL);
        if started_at.elapsed() >= grace {
            // Count once more without closing any: sessions that were just killed have either ended or are busy.
            return close_and_count(0);
        }
    }
    Ok(0)
}

/// Formats the line that a switchover or BOSH drain prints before it drains clients from `member`.
pub fn drain_started_message(member: &str) -> String {
    format!("Draining clients from {member}. Open transactions can finish first.")
}

/// Formats the line that a switchover or BOSH drain prints after it has drained a member's clients.
pub fn drain_finished_message(active_sessions: usize) -> String {
    match active_sessions {
        0 => "All sessions have ended.".into(),
        _ => format!("Sessions still active: {active_sessions}. The grace period has expired."),
    }
}
