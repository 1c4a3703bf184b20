//! Moves the proxies' clients away from a member; `docs/proxy.md` says what they meet.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};

use super::api::{self, AsideBody, CloseBody};
use super::client::Client;
use crate::cluster::member::Member;
use crate::cluster::moves::{ProxyWord, all_have_left};
use crate::config::MemberConfig;
use crate::host::random::random_uuid;
use crate::words::moves::Told;

/// More than the 100 ms for which InnoDB's list of transactions must rest.
const LOOK_EVERY: Duration = Duration::from_millis(150);
const RENEW_EVERY: Duration = Duration::from_secs(2);
/// How long the proxies may take.
const PROXIES_LIMIT: Duration = Duration::from_secs(15);
/// An agent that has just begun has heard of no proxy yet.
const FIRST_CHECK: Duration = Duration::from_secs(3);
/// A client that connects for one piece of work has so long to go by itself.
const SHORT_SESSION: Duration = Duration::from_secs(1);

/// What the proxies last told this member.
pub fn proxies(client: &Client, member: &Member) -> Result<Vec<ProxyWord>> {
    let answer = client.get_all(&[member], api::PROXIES).pop().context("no answer")?;
    answer.with_context(|| format!("ask the agent of {} about the proxies", member.name))
}

/// The same for whoever refuses without a proxy: one is waited for a little.
pub fn expected_proxies(client: &Client, member: &Member) -> Result<Vec<ProxyWord>> {
    let begun = Instant::now();
    loop {
        let said = proxies(client, member)?;
        if !said.is_empty() || begun.elapsed() >= FIRST_CHECK {
            return Ok(said);
        }
        sleep(LOOK_EVERY);
    }
}

/// Whether a proxy is known to send its clients to this member.
pub fn is_writer(config: &MemberConfig) -> bool {
    let Ok((me, _)) = config.split() else { return false };
    proxies(&Client::of(config), me).is_ok_and(|said| said.iter().any(|proxy| proxy.writer == Some(me.index)))
}

/// Waits until what the proxies tell this member is `so`.
pub fn await_proxies(client: &Client, member: &Member, so: impl Fn(&[ProxyWord]) -> bool) -> Result<()> {
    let begun = Instant::now();
    while !so(&proxies(client, member)?) {
        ensure!(begun.elapsed() < PROXIES_LIMIT, "{}", Told::ProxiesLate(PROXIES_LIMIT));
        sleep(LOOK_EVERY);
    }
    Ok(())
}

/// Renews a lease for as long as the work takes.
pub fn renewing<T>(renew: impl Fn() + Send, work: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_working, ended) = channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(RENEW_EVERY) == Err(RecvTimeoutError::Timeout) {
                renew();
            }
        });
        work()
    })
}

/// These members get no new clients of the proxies for as long as the work takes.
pub fn aside<T>(client: &Client, members: &[&Member], work: impl FnOnce() -> Result<T>) -> Result<T> {
    let order = Some(random_uuid()?);
    let tell = |member, on| client.post::<_, Vec<ProxyWord>>(member, api::ASIDE, &AsideBody { on, order }).map(drop);
    // Whoever is not reached takes clients again by itself.
    let tell_all = |on| members.iter().for_each(|member| drop(tell(member, on)));
    let begun = members.iter().try_for_each(|member| tell(member, true));
    let done = begun.and_then(|()| renewing(|| tell_all(true), work));
    tell_all(false);
    done
}

/// Of a member that stands aside: waits for the proxies, and closes each session between two of its transactions.
/// Returns how many were still at work after `grace`.
pub fn let_go(client: &Client, member: &Member, grace: Duration) -> Result<usize> {
    await_proxies(client, member, |said| all_have_left(member, said))?;
    let close = |up_to| client.post::<_, Vec<u64>>(member, api::CLOSE, &CloseBody { up_to });
    // Whoever comes later is a reader, or uses no proxy.
    let Some(last) = close(0)?.into_iter().max() else { return Ok(0) };
    let begun = Instant::now();
    sleep(SHORT_SESSION.min(grace));
    let listed = |up_to| anyhow::Ok(close(up_to)?.into_iter().filter(|id| *id <= last).count());
    while listed(last)? > 0 {
        sleep(LOOK_EVERY);
        if begun.elapsed() >= grace {
            // Those that were closed a moment ago have gone by now, or are at work.
            return listed(0);
        }
    }
    Ok(0)
}
