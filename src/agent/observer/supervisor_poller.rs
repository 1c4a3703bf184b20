//! Polls the local supervisor's status for the agent, without blocking on a hung supervisor.

use std::sync::mpsc::channel;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use protocol::types::observation::SupervisorPollResult;

/// Time that an observation waits for the supervisor's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_millis(1500);
/// Time for which the supervisor's last response is reused while it does not respond.
const CACHED_STATUS_TTL: Duration = Duration::from_secs(30);

/// Polls the supervisor with at most one request in flight, and falls back to its last response.
///
/// The supervisor does not respond while it is blocked on a hung disk, and waiting for it would delay reporting that
/// disk. Its last response remains accurate, because it does nothing else while blocked. If it had exited, the request
/// would fail immediately.
#[derive(Debug, Default)]
pub struct SupervisorPoller {
    state: Mutex<SupervisorPollerState>,
}

#[derive(Debug, Default)]
struct SupervisorPollerState {
    in_flight: bool,
    last_response: Option<(Instant, SupervisorPollResult)>,
}

impl SupervisorPoller {
    /// Returns the supervisor's current status, or the cached one if it does not respond in time. `request` must return
    /// `None` on timeout.
    pub fn poll(
        self: &Arc<SupervisorPoller>,
        request: impl FnOnce() -> Option<SupervisorPollResult> + Send + 'static,
    ) -> SupervisorPollResult {
        let (sender, receiver) = channel();
        let should_start = self.state.lock().is_ok_and(|mut state| !std::mem::replace(&mut state.in_flight, true));
        if should_start {
            let poller = Arc::clone(self);
            let work = move || {
                let response = request();
                poller.record_response(response.clone());
                let _ = sender.send(response);
            };
            if std::thread::Builder::new().name("supervisor-poll".into()).spawn(work).is_err() {
                self.record_response(None);
            } else if let Ok(Some(response)) = receiver.recv_timeout(RESPONSE_TIMEOUT) {
                return response;
            }
        }
        self.cached_response()
    }

    fn record_response(&self, response: Option<SupervisorPollResult>) {
        if let Ok(mut state) = self.state.lock() {
            state.in_flight = false;
            state.last_response = response.map(|response| (Instant::now(), response)).or(state.last_response.take());
        }
    }

    fn cached_response(&self) -> SupervisorPollResult {
        let cached = self.state.lock().ok().and_then(|state| state.last_response.clone());
        cached
            .filter(|(at, _)| at.elapsed() < CACHED_STATUS_TTL)
            .map_or_else(SupervisorPollResult::unresponsive, |(_, response)| response)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn absent_with_reason(reason: &str) -> SupervisorPollResult {
        SupervisorPollResult::Absent { reason: reason.into() }
    }

    #[test]
    fn hung_supervisor_is_polled_once_and_cached_response_is_used() {
        let poller = Arc::new(SupervisorPoller::default());
        assert_eq!(poller.poll(|| Some(absent_with_reason("one"))), absent_with_reason("one"));
        assert_eq!(poller.poll(|| None), absent_with_reason("one"), "the request timed out");
        let (unblock, blocked) = channel::<()>();
        let hanging = move || {
            let _ = blocked.recv();
            Some(absent_with_reason("two"))
        };
        assert_eq!(poller.poll(hanging), absent_with_reason("one"), "the request hangs");
        assert_eq!(
            poller.poll(|| Some(absent_with_reason("never asked"))),
            absent_with_reason("one"),
            "the earlier request is still hanging"
        );
        drop(unblock);
        while poller.state.lock().unwrap().in_flight {
            std::thread::yield_now();
        }
        assert_eq!(
            [poller.cached_response(), poller.poll(|| Some(absent_with_reason("three")))],
            [absent_with_reason("two"), absent_with_reason("three")]
        );
    }

    #[test]
    fn supervisor_that_never_responded_is_reported_unresponsive() {
        let poller = Arc::new(SupervisorPoller::default());
        poller.state.lock().unwrap().in_flight = true;
        let result = poller.poll(|| Some(absent_with_reason("x")));
        assert!(matches!(result, SupervisorPollResult::Absent { reason } if reason.contains("not responding")));
    }
}
