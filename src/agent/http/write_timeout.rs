//! A stream wrapper with a write timeout. Without it, a client that never reads its response would hold its connection
//! forever.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};

/// Maximum time that a write may block because the client is not reading.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);

/// Lets a handler end the write timeout of its connection.
#[derive(Debug, Clone, Default)]
pub(crate) struct WriteTimeoutSwitch(Arc<AtomicBool>);

impl WriteTimeoutSwitch {
    pub(crate) fn turn_off(&self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Wraps a stream so that a write fails with `TimedOut` if it makes no progress.
pub(crate) struct WriteTimeoutStream<S> {
    stream: S,
    timeout: Duration,
    switch: WriteTimeoutSwitch,
    deadline: Option<Pin<Box<Sleep>>>,
}

impl<S: Unpin> WriteTimeoutStream<S> {
    pub(crate) fn new(stream: S, switch: WriteTimeoutSwitch) -> WriteTimeoutStream<S> {
        WriteTimeoutStream { stream, timeout: WRITE_TIMEOUT, switch, deadline: None }
    }

    fn poll_with_timeout<T>(
        &mut self,
        cx: &mut Context<'_>,
        write: impl FnOnce(Pin<&mut S>, &mut Context<'_>) -> Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if let Poll::Ready(written) = write(Pin::new(&mut self.stream), cx) {
            self.deadline = None;
            return Poll::Ready(written);
        }
        if self.switch.0.load(Ordering::Relaxed) {
            return Poll::Pending;
        }
        let timeout = self.timeout;
        ready!(self.deadline.get_or_insert_with(|| Box::pin(sleep(timeout))).as_mut().poll(cx));
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for WriteTimeoutStream<S> {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for WriteTimeoutStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_with_timeout(cx, |stream, cx| stream.poll_write(cx, bytes))
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_with_timeout(cx, |stream, cx| stream.poll_flush(cx))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.poll_with_timeout(cx, |stream, cx| stream.poll_shutdown(cx))
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;

    use super::*;

    // Covers: C2
    #[test]
    fn write_times_out_when_the_client_stops_reading() {
        let (ours, _theirs) = tokio::io::duplex(64);
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        let mut stream = WriteTimeoutStream {
            timeout: Duration::from_millis(20),
            ..WriteTimeoutStream::new(ours, WriteTimeoutSwitch::default())
        };
        let error = runtime.block_on(stream.write_all(&[0; 100])).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
    }
}
