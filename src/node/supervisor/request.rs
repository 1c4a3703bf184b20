//! A request that waits for the supervisor's loop. It is carried out while whoever asked waits for the answer, or not
//! at all: somebody who was told that nothing was changed must not see it happen later.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::time::Duration;

use host::control_socket::{ControlReply, ControlRequest};

use super::reply_message::SupervisorReplyMessage;

const QUEUED: u8 = 0;
const CLAIMED: u8 = 1;
const CANCELLED: u8 = 2;

/// A request, as the loop gets it.
pub(super) struct QueuedRequest {
    request: ControlRequest,
    reply: Sender<ControlReply>,
    state: Arc<AtomicU8>,
}

/// The other end, of whoever asked.
pub(super) struct ReplyWaiter {
    reply_receiver: Receiver<ControlReply>,
    state: Arc<AtomicU8>,
}

/// Both ends of a request.
pub(super) fn request_channel(request: ControlRequest) -> (QueuedRequest, ReplyWaiter) {
    let ((reply, reply_receiver), state) = (channel(), Arc::new(AtomicU8::new(QUEUED)));
    (QueuedRequest { request, reply, state: Arc::clone(&state) }, ReplyWaiter { reply_receiver, state })
}

impl QueuedRequest {
    /// The request, if it is still wanted: from now on it is carried out.
    pub(super) fn claim(self) -> Option<(ControlRequest, Sender<ControlReply>)> {
        let claimed = self.state.compare_exchange(QUEUED, CLAIMED, Ordering::AcqRel, Ordering::Acquire);
        claimed.is_ok().then_some((self.request, self.reply))
    }
}

impl ReplyWaiter {
    /// The answer. Where none comes in time, the request is withdrawn if it was not begun, and else may still happen.
    pub(super) fn wait_for_reply(self, timeout: Duration) -> ControlReply {
        let waited_secs = match self.reply_receiver.recv_timeout(timeout) {
            Ok(reply) => return reply,
            Err(RecvTimeoutError::Disconnected) => {
                return ControlReply::refused(SupervisorReplyMessage::ShuttingDown);
            }
            Err(RecvTimeoutError::Timeout) => timeout.as_secs(),
        };
        match self.state.compare_exchange(QUEUED, CANCELLED, Ordering::AcqRel, Ordering::Acquire) {
            Ok(_) => ControlReply::refused(SupervisorReplyMessage::RequestExpired(waited_secs)),
            // It may have answered in this very moment.
            Err(_) => self
                .reply_receiver
                .try_recv()
                .unwrap_or_else(|_| ControlReply::in_progress(SupervisorReplyMessage::StillInProgress(waited_secs))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT_TIMEOUT: Duration = Duration::from_millis(1);

    #[test]
    // B8: "Nothing was changed" is true.
    // Covers: B8
    fn request_not_claimed_in_time_is_never_executed() {
        let (queued, waiter) = request_channel(ControlRequest::Status);
        let ControlReply::Refused { reason } = waiter.wait_for_reply(SHORT_TIMEOUT) else { panic!("it was not done") };
        assert!(reason.contains("nothing was changed"), "{reason}");
        assert!(queued.claim().is_none(), "whoever asked was told that nothing was changed");
    }

    #[test]
    // B8: and what happens is said to.
    // Covers: B8
    fn claimed_request_is_reported_as_in_progress() {
        let (queued, waiter) = request_channel(ControlRequest::Status);
        let (_, reply) = queued.claim().unwrap();
        let ControlReply::InProgress { message } = waiter.wait_for_reply(SHORT_TIMEOUT) else {
            panic!("it may still happen")
        };
        assert!(message.contains("may still happen"), "{message}");
        assert!(reply.send(ControlReply::done("late")).is_err(), "nobody listens any more");
    }

    #[test]
    fn timely_reply_is_returned_and_shutdown_is_reported() {
        let (queued, waiter) = request_channel(ControlRequest::Status);
        let (request, reply) = queued.claim().unwrap();
        assert_eq!(request, ControlRequest::Status);
        reply.send(ControlReply::done("so")).unwrap();
        assert_eq!(waiter.wait_for_reply(SHORT_TIMEOUT), ControlReply::done("so"));
        let (queued, waiter) = request_channel(ControlRequest::Status);
        drop(queued);
        assert!(
            matches!(waiter.wait_for_reply(SHORT_TIMEOUT), ControlReply::Refused { reason } if reason.contains("ending"))
        );
    }
}
