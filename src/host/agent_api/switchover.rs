//! Moves the writer role off a member. `src/guide/explanation/failover.md` describes what the clients experience.

use std::sync::mpsc::{RecvTimeoutError, channel};
use std::thread::sleep;
use std::time::{Duration, Instant};

use anyhow::{Result, bail, ensure};
use protocol::rules::switchover::{
    SwitchoverRefused, find_observation, find_required_successor, most_advanced_successor,
};
use protocol::timers::{CATCH_UP_TIMEOUT, DRAIN_CLIENTS_RENEWAL_INTERVAL, SWITCHOVER_TIMEOUT};
use protocol::types::cluster_topology::Member;
use protocol::types::observation::{Observation, SqlProbe};
use protocol::types::writer::{WriterPhase, WriterStatus};

use super::client::{AgentClient, block_on};
use super::routes::{self, DrainClientsBody, WriterStatusResponse};
use crate::config::MemberConfig;
use crate::random::random_uuid;

const POLL_INTERVAL: Duration = Duration::from_millis(150);
/// Delay before the first progress message while the next writer catches up. Any member of a busy cluster lags briefly.
const LAG_REPORT_DELAY: Duration = Duration::from_secs(1);
const LAG_REPORT_INTERVAL: Duration = Duration::from_secs(10);
/// Number of attempts to read the writer's seqno. A poll of a busy writer can time out, which must not skip the wait for
/// its successor.
const MAX_WRITER_POLLS: usize = 3;

/// A request to keep the writer role away from `member`.
#[derive(Debug, Clone, Copy)]
pub struct ClientDrain<'a> {
    pub config: &'a MemberConfig,
    pub member: &'a Member,
    /// The next writer; `None` lets the members choose among those that do not differ.
    pub successor: Option<&'a Member>,
    /// Time that open transactions get to finish.
    pub grace: Duration,
}

impl ClientDrain<'_> {
    /// Runs `work` while the member is not the writer. If it is the writer, waits for a successor to catch up and to
    /// take over first, and fails without running `work` if none does.
    pub fn run<T>(&self, report: impl Fn(String), work: impl FnOnce() -> Result<T>) -> Result<T> {
        if !self.config.single_writer {
            return work();
        }
        let (client, operation_id) = (AgentClient::from_config(self.config), random_uuid()?);
        let successor = match self.successor {
            Some(named) => Some(named.clone()),
            None => self.poll_required_successor(&client)?,
        };
        ClientDrain { successor: successor.as_ref(), ..*self }.wait_for_successor(&report)?;
        let was_writer = is_writer(self.config, self.member);
        let set_draining = |draining| {
            let successor = successor.as_ref().map(|member| member.name.clone());
            let grace_ms = u64::try_from(self.grace.as_millis()).unwrap_or(u64::MAX);
            let body = DrainClientsBody { draining, operation_id, successor, grace_ms };
            client.send_command(self.member, routes::DRAIN_CLIENTS, &body).map(drop)
        };
        let hand_over_and_work = || {
            if was_writer || is_writer(self.config, self.member) {
                report(format!(
                    "Handing over the writer role of {}. Open transactions can finish first.",
                    self.member.name
                ));
                report(format!("The writer is {}.", self.wait_for_new_writer(&report)?));
            }
            work()
        };
        let result =
            set_draining(true).and_then(|()| with_lease_renewal(|| drop(set_draining(true)), hand_over_and_work));
        // If this fails, the lease expires.
        let _ = set_draining(false);
        result
    }

    fn poll_required_successor(&self, client: &AgentClient) -> Result<Option<Member>> {
        let peers = client.poll_cached_observations(&self.config.cluster.members.iter().collect::<Vec<_>>());
        let Some(writer) = find_observation(&self.member.name, &peers) else { return Ok(None) };
        Ok(find_required_successor(writer, &peers).map_err(SwitchoverRefused::SuccessorDiffers)?.cloned())
    }

    /// If the member is the writer, waits until the successor has applied its commits. Fails if the successor gets no
    /// closer to the writer's current seqno for `timeouts.join_stall`.
    pub fn wait_for_successor(&self, report: impl Fn(String)) -> Result<()> {
        let ClientDrain { config, member, successor, .. } = *self;
        let client = AgentClient::from_config(config);
        let polled = (0..MAX_WRITER_POLLS)
            .filter_map(|_| client.poll_members(&[member]).pop())
            .find(|peer| peer.observation().is_some_and(|o| o.sql != SqlProbe::TimedOut));
        // A writer that has closed for a handover still holds the role until a successor claims it.
        let holds_role = |o: &&Observation| {
            o.is_writer() || o.writer.as_ref().is_some_and(|status| status.holder.as_ref() == Some(&member.name))
        };
        let writer = polled.as_ref().and_then(|peer| peer.observation()).filter(holds_role);
        let Some(seqno) = writer.and_then(|o| o.wsrep.as_ref().filter(|w| w.is_primary())?.last_committed) else {
            return Ok(());
        };
        let candidates: Vec<&Member> =
            config.cluster.members.iter().filter(|m| *m != member && successor.is_none_or(|only| only == *m)).collect();
        let (mut least_lag, mut progress_at, mut report_at) =
            (u64::MAX, Instant::now(), Instant::now() + LAG_REPORT_DELAY);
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

    /// Waits until another member is open, and returns its name. The rollback of a large transaction counts as progress.
    fn wait_for_new_writer(&self, report: impl Fn(String)) -> Result<String> {
        let (started_at, members) = (Instant::now(), self.config.cluster.members.iter().collect::<Vec<_>>());
        let (mut deadline, mut report_at, mut last_rows) = (self.grace + SWITCHOVER_TIMEOUT, self.grace, 0);
        while started_at.elapsed() < deadline {
            let (own, others): (Vec<_>, Vec<_>) =
                fetch_statuses(self.config, &members).into_iter().partition(|s| s.member == self.member.name);
            if let Some(writer) = others.into_iter().find(WriterStatus::is_open) {
                return Ok(writer.member);
            }
            let rows = own.first().map_or(last_rows, |status| status.awaited_rows);
            if rows < std::mem::replace(&mut last_rows, rows) {
                deadline = deadline.max(started_at.elapsed() + SWITCHOVER_TIMEOUT);
            }
            if rows > 0 && started_at.elapsed() >= report_at {
                report(format!("Waiting for large transactions to end. Changed rows: {rows}."));
                report_at = started_at.elapsed() + LAG_REPORT_INTERVAL;
            }
            sleep(POLL_INTERVAL);
        }
        bail!(
            "no member took over from {} within {} s. If its process list has a schema change or an import, try again \
             when that has ended. Otherwise look for writer.step_failed in galera-agent.log on each member",
            self.member.name,
            deadline.as_secs()
        )
    }
}

/// Lets `member` claim the vacant role although its data differs, and waits until it has opened.
pub fn confirm_writer(config: &MemberConfig, member: &Member) -> Result<()> {
    let (client, started_at) = (AgentClient::from_config(config), Instant::now());
    while !fetch_statuses(config, &[member]).iter().any(WriterStatus::is_open) {
        ensure!(
            started_at.elapsed() < SWITCHOVER_TIMEOUT,
            "{} did not become the writer within {} s. Run `galera-ctl status`",
            member.name,
            SWITCHOVER_TIMEOUT.as_secs()
        );
        client.send_command(member, routes::WRITER_CONFIRMATION, &())?;
        sleep(POLL_INTERVAL);
    }
    Ok(())
}

/// Returns whether the agent of `member` reports that its server may accept writes.
pub fn is_writer(config: &MemberConfig, member: &Member) -> bool {
    config.single_writer && fetch_statuses(config, &[member]).iter().any(|status| status.phase != WriterPhase::Closed)
}

/// Returns the writer, after waiting briefly for a handover to end. If its agent does not answer, that is the member that
/// the others name. Asks only the local agent if that is enough, so that a lost standby causes no delay.
pub fn find_writer(config: &MemberConfig) -> Option<&Member> {
    const HANDOVER_WAIT: Duration = Duration::from_secs(3);
    let (started_at, members) = (Instant::now(), Vec::from_iter(&config.cluster.members));
    let newest = |members: &[&Member]| {
        fetch_statuses(config, members).into_iter().filter(|it| it.term.is_some()).max_by_key(|it| it.term)
    };
    while config.single_writer && started_at.elapsed() < HANDOVER_WAIT {
        let status = newest(&[config.cluster.member(&config.instance)?]).or_else(|| newest(&members))?;
        if let Some(holder) = status.holder.and_then(|name| config.cluster.member(&name))
            && fetch_statuses(config, &[holder]).iter().all(WriterStatus::is_open)
        {
            return Some(holder);
        }
        std::thread::sleep(Duration::from_millis(100));
    }
    None
}

/// Returns the statuses of the members whose agents answer.
pub fn fetch_statuses(config: &MemberConfig, members: &[&Member]) -> Vec<WriterStatus> {
    let client = AgentClient::from_config(config).with_connection_reuse();
    let responses = client.get_from_all::<WriterStatusResponse>(members, routes::WRITER);
    responses.into_iter().flatten().map(|response| response.status).collect()
}

/// Returns whether `member` fails the catch-up check because of its lag, or does not answer.
fn is_behind(client: &AgentClient, member: &Member) -> bool {
    let route = format!("{}?{}", routes::HEALTH, routes::QUERY_APPLIED);
    let code =
        block_on(async { anyhow::Ok(client.get_response(member, &route, CATCH_UP_TIMEOUT).await?.text().await?) });
    !matches!(code, Ok(Ok(code)) if code != "behind")
}

/// Runs `work` while a background thread calls `renew` periodically to keep a lease alive.
pub fn with_lease_renewal<T>(renew: impl Fn() + Send, work: impl FnOnce() -> T) -> T {
    std::thread::scope(|scope| {
        let (_working, ended) = channel::<()>();
        scope.spawn(move || {
            while ended.recv_timeout(DRAIN_CLIENTS_RENEWAL_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                renew();
            }
        });
        work()
    })
}
