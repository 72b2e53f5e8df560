//! A TCP stream that knows when its input arrived, including input that waits in the kernel.
//!
//! Input wakes the task of an empty socket at once. Only while some is left unread does the socket need a timer, to note
//! how much more has come.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep};

use super::{Arrival, Receipt, Timeline};
use crate::context::pauses::Pauses;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(100);

/// What the users of a connection know about its input.
#[derive(Debug)]
pub(in crate::gateway) struct Input {
    receipt: Mutex<Receipt>,
    /// No input counts from before this.
    floor: Mutex<Option<Instant>>,
    timeline: Mutex<Timeline>,
}

impl Input {
    /// That of the bytes that were read last. A parser reads only when it needs more, so they completed its latest command.
    pub(in crate::gateway) fn receipt(&self) -> Receipt {
        let mut receipt = *lock(&self.receipt);
        if let Some(floor) = *lock(&self.floor) {
            receipt.earliest = receipt.earliest.max(floor);
        }
        receipt
    }

    pub(super) fn count_from(&self, floor: Instant) {
        *lock(&self.floor) = Some(floor);
    }

    /// Dates a request that has just been read completely, on a connection that runs one at a time.
    pub(in crate::gateway) fn start_request(&self) -> Arrival {
        lock(&self.timeline).start(self.receipt(), Arrival::now())
    }
}

/// Used by one task only, so every poll registers the same waker.
pub(in crate::gateway) struct DatedSocket {
    state: Mutex<State>,
    pub(in crate::gateway) input: Arc<Input>,
}

struct State {
    stream: TcpStream,
    pauses: Arc<Pauses>,
    /// The lengths and receipts of the pieces that wait in the kernel, oldest first.
    unread: VecDeque<(u64, Receipt)>,
    /// Any other input has arrived after this.
    checked: Option<Instant>,
    /// Whether new input wakes the task.
    is_empty: bool,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl DatedSocket {
    pub(in crate::gateway) fn new(stream: TcpStream, pauses: Arc<Pauses>) -> Self {
        let input = Input {
            receipt: Mutex::new(Receipt::at(Instant::now())),
            floor: Mutex::default(),
            timeline: Mutex::default(),
        };
        let state = State { stream, pauses, unread: VecDeque::new(), checked: None, is_empty: true };
        Self { state: Mutex::new(state), input: Arc::new(input) }
    }

    #[cfg(target_os = "linux")]
    pub(in crate::gateway) fn acknowledge_now(&self) -> io::Result<()> {
        socket2::SockRef::from(&lock(&self.state).stream).set_tcp_quickack(true)
    }

    /// Runs the work that uses the socket, and dates the input that it leaves unread.
    pub(in crate::gateway) async fn watch_during<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            output = work => output,
            never = self.watch() => never,
        }
    }

    async fn watch(&self) -> ! {
        loop {
            poll_fn(|cx| lock(&self.state).poll_unread(cx)).await;
            sleep(SAMPLE_INTERVAL).await;
        }
    }
}

impl State {
    fn poll_unread(&mut self, cx: &mut Context<'_>) -> Poll<()> {
        let is_empty = self.stream.poll_read_ready(cx).is_pending();
        if !is_empty {
            let receipt = self.date_new_input();
            self.note_unread(receipt);
        }
        self.is_empty = is_empty;
        if is_empty { Poll::Pending } else { Poll::Ready(()) }
    }

    /// The receipt of the input that has come since the last call.
    fn date_new_input(&mut self) -> Receipt {
        let now = Instant::now();
        let earliest = match (self.checked.replace(now), self.pauses.recent_stall()) {
            (Some(checked), _) if !self.is_empty => checked,
            (Some(checked), Some(stall)) if checked < stall.end => checked.max(stall.start),
            (None, Some(stall)) => stall.start,
            _ => now,
        };
        Receipt { earliest, latest: now }
    }

    fn note_unread(&mut self, receipt: Receipt) {
        let known: u64 = self.unread.iter().map(|(bytes, _)| bytes).sum();
        // A broken socket fails its next read.
        let bytes = rustix::io::ioctl_fionread(&self.stream).unwrap_or(0);
        if bytes > known {
            self.unread.push_back((bytes - known, receipt));
        }
    }

    /// Reads from one piece.
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<Receipt>> {
        let Some((bytes, receipt)) = self.unread.front_mut() else {
            ready!(Pin::new(&mut self.stream).poll_read(cx, buffer))?;
            let receipt = self.date_new_input();
            if buffer.remaining() == 0 {
                self.note_unread(receipt);
            }
            return Poll::Ready(Ok(receipt));
        };
        let receipt = *receipt;
        let mut piece = (&mut self.stream).take(*bytes);
        ready!(Pin::new(&mut piece).poll_read(cx, buffer))?;
        *bytes = piece.limit();
        if *bytes == 0 {
            self.unread.pop_front();
        }
        Poll::Ready(Ok(receipt))
    }
}

impl AsyncRead for &DatedSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        lock(&self.state).poll_read(cx, buffer).map_ok(|receipt| *lock(&self.input.receipt) = receipt)
    }
}

impl AsyncWrite for &DatedSocket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut lock(&self.state).stream).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut lock(&self.state).stream).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut lock(&self.state).stream).poll_flush(cx)
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut lock(&self.state).stream).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn unread_input_keeps_the_time_of_its_arrival() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let socket = DatedSocket::new(listener.accept().await.unwrap().0, Pauses::new());
        let work = async {
            let mut pieces = Vec::new();
            for piece in [b"first", b"later"] {
                let sent = Instant::now();
                client.write_all(piece).await.unwrap();
                while lock(&socket.state).unread.len() == pieces.len() {
                    sleep(Duration::from_millis(5)).await;
                }
                pieces.push((piece, sent, Instant::now()));
            }
            for (piece, sent, noticed) in pieces {
                let mut buffer = Vec::with_capacity(100);
                (&socket).read_buf(&mut buffer).await.unwrap();
                assert_eq!(buffer, piece);
                assert!((sent..=noticed).contains(&socket.input.receipt().latest));
            }
        };
        socket.watch_during(work).await;
    }
}
