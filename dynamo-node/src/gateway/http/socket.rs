//! The stream under hyper. It reports what hyper does not: a client that has stopped reading, and one that hangs up during a long poll.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::time::Instant;

use crate::observe::clients::Meter;

/// hyper doubles its read buffer whenever a read fills it, and keeps it while the connection is idle. This holds it at 32 KiB.
const READ_BYTES_MAX: u64 = (32 << 10) - 1;

/// Used by one task only, so every poll registers the same waker.
pub(super) struct Socket<S>(Mutex<State<S>>);

struct State<S> {
    stream: S,
    meter: Arc<Meter>,
    /// The first byte of a pipelined request, which `hung_up` has read.
    peeked: Option<u8>,
    unread: Option<(usize, Instant)>,
}

impl<S> Socket<S> {
    pub(super) fn new(stream: S, meter: Arc<Meter>) -> Self {
        Self(Mutex::new(State { stream, meter, peeked: None, unread: None }))
    }

    /// The size of the output that the client has not read yet, and when it became pending.
    pub(super) fn unread(&self) -> Option<(usize, Instant)> {
        self.state().unread
    }

    fn state(&self) -> MutexGuard<'_, State<S>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<S: AsyncRead + Unpin> Socket<S> {
    /// Returns when the client has closed its sending side.
    pub(super) async fn hung_up(&self) {
        poll_fn(|cx| {
            let state = &mut *self.state();
            if state.peeked.is_none() {
                let mut byte = [0];
                let mut buffer = ReadBuf::new(&mut byte);
                let read = ready!(Pin::new(&mut state.stream).poll_read(cx, &mut buffer));
                state.peeked = read.ok().and(buffer.filled().first().copied());
            }
            if state.peeked.is_some() { Poll::Pending } else { Poll::Ready(()) }
        })
        .await;
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for &Socket<S> {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let state = &mut *self.state();
        if buffer.remaining() > 0
            && let Some(byte) = state.peeked.take()
        {
            buffer.put_slice(&[byte]);
            return Poll::Ready(Ok(()));
        }
        let before = buffer.filled().len();
        Pin::new(&mut (&mut state.stream).take(READ_BYTES_MAX))
            .poll_read(cx, buffer)
            .map_ok(|()| state.meter.received(buffer.filled().len() - before))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for &Socket<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let state = &mut *self.state();
        state.unread.get_or_insert_with(|| (slices.iter().map(|slice| slice.len()).sum(), Instant::now()));
        Pin::new(&mut state.stream)
            .poll_write_vectored(cx, slices)
            .map(|written| written.inspect(|bytes| state.meter.sent(*bytes)))
    }

    /// Otherwise hyper copies each body into a buffer of its own, outside the budget.
    fn is_write_vectored(&self) -> bool {
        true
    }

    /// hyper flushes when it has written all that it holds.
    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let state = &mut *self.state();
        state.unread = None;
        Pin::new(&mut state.stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.state().stream).poll_shutdown(cx)
    }
}
