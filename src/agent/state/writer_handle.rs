//! The rest of the agent's view of the writer thread.

use std::sync::atomic::AtomicU64;
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use protocol::rules::writer::handover::HandoverDeadline;
use protocol::types::stall::WriterFault;
use protocol::types::writer::{WriterPhase, WriterStatus};
use tokio::sync::watch;

use super::writer_requests::WriterRequests;

#[derive(Debug)]
pub(crate) struct WriterHandle {
    /// `None` before the first poll, and in a deployment that elects no writer.
    pub(crate) status: watch::Receiver<Option<WriterStatus>>,
    pub(crate) requests: WriterRequests,
    /// How often the server had to close because it was outside the primary component.
    pub(crate) cut_offs: Arc<AtomicU64>,
    wake: SyncSender<()>,
    handover_deadline: Mutex<Option<HandoverDeadline>>,
    origin: Instant,
}

impl WriterHandle {
    pub(crate) fn new() -> (WriterHandle, WriterChannels) {
        let ((publish, status), (wake, wakeups)) = (watch::channel(None), sync_channel(1));
        let handle = WriterHandle {
            status,
            requests: WriterRequests::default(),
            cut_offs: Arc::default(),
            wake,
            handover_deadline: Mutex::default(),
            origin: Instant::now(),
        };
        (handle, WriterChannels { publish, wakeups })
    }

    /// Makes the thread poll at once, and frequently for the next seconds.
    pub(crate) fn expect_change(&self) {
        // If the channel is full, a wakeup is already pending.
        let _ = self.wake.try_send(());
    }

    /// Returns the time for the pure timers.
    pub(crate) fn now(&self) -> Duration {
        self.origin.elapsed()
    }

    pub(crate) fn set_handover_deadline(&self, deadline: Option<HandoverDeadline>) {
        *self.handover_deadline.lock().unwrap_or_else(PoisonError::into_inner) = deadline;
    }

    /// Returns the fault for which this member should have handed over the role by now.
    pub(crate) fn overdue_handover(&self) -> Option<WriterFault> {
        self.handover_deadline.lock().unwrap_or_else(PoisonError::into_inner).and_then(|it| it.overdue(self.now()))
    }

    pub(crate) fn may_be_open(&self) -> bool {
        self.status.borrow().as_ref().is_some_and(|status| status.phase != WriterPhase::Closed)
    }
}

/// The thread's ends of the channels in a [`WriterHandle`].
pub(crate) struct WriterChannels {
    pub(crate) publish: watch::Sender<Option<WriterStatus>>,
    pub(crate) wakeups: Receiver<()>,
}
