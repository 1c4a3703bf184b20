//! Hands control socket requests to the supervisor's event loop. A request either starts while its client is still
//! waiting, or never runs: a client that received "nothing was changed" must not see the change happen later.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use protocol::types::control::{ControlReply, ControlRequest};

/// Reason for refusing a request that arrives while the supervisor is exiting.
pub(super) const SHUTTING_DOWN_MESSAGE: &str = "galera-start is shutting down; nothing was changed";

const QUEUED: u8 = 0;
const CLAIMED: u8 = 1;
const CANCELLED: u8 = 2;

/// The event loop's end of a control socket request.
pub(super) struct QueuedRequest {
    request: ControlRequest,
    reply: Sender<ControlReply>,
    state: Arc<AtomicU8>,
}

/// The socket thread's end of a control socket request, which waits for the reply.
pub(super) struct ReplyWaiter {
    reply_receiver: Receiver<ControlReply>,
    state: Arc<AtomicU8>,
}

pub(super) fn request_channel(request: ControlRequest) -> (QueuedRequest, ReplyWaiter) {
    let ((reply, reply_receiver), state) = (channel(), Arc::new(AtomicU8::new(QUEUED)));
    (QueuedRequest { request, reply, state: Arc::clone(&state) }, ReplyWaiter { reply_receiver, state })
}

impl QueuedRequest {
    /// Takes the request for execution, after which it can no longer be canceled. Returns `None` if it has timed out.
    pub(super) fn claim(self) -> Option<(ControlRequest, Sender<ControlReply>)> {
        let claimed = self.state.compare_exchange(QUEUED, CLAIMED, Ordering::AcqRel, Ordering::Acquire);
        claimed.is_ok().then_some((self.request, self.reply))
    }
}

impl ReplyWaiter {
    /// Waits for the event loop's reply. On timeout, cancels the request if it has not been claimed, and otherwise
    /// reports it as in progress.
    pub(super) fn wait_for_reply(self, timeout: Duration) -> ControlReply {
        let waited_secs = match self.reply_receiver.recv_timeout(timeout) {
            Ok(reply) => return reply,
            Err(RecvTimeoutError::Disconnected) => {
                return ControlReply::refused(SHUTTING_DOWN_MESSAGE);
            }
            Err(RecvTimeoutError::Timeout) => timeout.as_secs(),
        };
        match self.state.compare_exchange(QUEUED, CANCELLED, Ordering::AcqRel, Ordering::Acquire) {
            Ok(_) => ControlReply::refused(format!(
                "galera-start was busy for {waited_secs} s and the request was canceled; nothing was changed, try again"
            )),
            // The reply may have arrived just after the timeout.
            Err(_) => self.reply_receiver.try_recv().unwrap_or_else(|_| {
                ControlReply::in_progress(format!(
                    "galera-start is still working on the request after {waited_secs} s and may yet complete it; \
                     check the status"
                ))
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT_TIMEOUT: Duration = Duration::from_millis(1);

    // Covers: B8
    #[test]
    fn request_not_claimed_in_time_is_never_executed() {
        let (queued, waiter) = request_channel(ControlRequest::Status);
        let ControlReply::Refused { reason } = waiter.wait_for_reply(SHORT_TIMEOUT) else {
            panic!("expected a refusal")
        };
        assert!(reason.contains("nothing was changed"), "{reason}");
        assert!(queued.claim().is_none(), "a canceled request must not be executed");
    }

    // Covers: B8
    #[test]
    fn claimed_request_is_reported_as_in_progress() {
        let (queued, waiter) = request_channel(ControlRequest::Status);
        let (_, reply) = queued.claim().unwrap();
        let ControlReply::InProgress { message } = waiter.wait_for_reply(SHORT_TIMEOUT) else {
            panic!("expected an in-progress reply")
        };
        assert!(message.contains("may yet complete"), "{message}");
        assert!(reply.send(ControlReply::done("late")).is_err(), "the waiter is gone");
    }

    #[test]
    fn timely_reply_is_returned_and_shutdown_is_reported() {
        let (queued, waiter) = request_channel(ControlRequest::Status);
        let (request, reply) = queued.claim().unwrap();
        assert_eq!(request, ControlRequest::Status);
        reply.send(ControlReply::done("ok")).unwrap();
        assert_eq!(waiter.wait_for_reply(SHORT_TIMEOUT), ControlReply::done("ok"));
        let (queued, waiter) = request_channel(ControlRequest::Status);
        drop(queued);
        let reply = waiter.wait_for_reply(SHORT_TIMEOUT);
        assert!(matches!(reply, ControlReply::Refused { reason } if reason.contains("shutting down")));
    }
}
