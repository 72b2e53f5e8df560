//! The two long-lived streams of a connection, and their reader and writer tasks.
//!
//! The connecting end opens both and identifies each by its first byte. Short frames use the quick stream,
//! long ones the lower-priority bulk stream. Queued frames are coalesced, because a stream or task per
//! message costs four times as much.

use std::array;
use std::sync::Arc;
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use quinn::{ConnectionError, ReadError, ReadExactError, RecvStream, SendStream, WriteError};
use shared::wire::frame::{FrameDecoder, NotAFrame, PAYLOAD_BYTES_MAX};

use crate::link::closing::Close;
use crate::link::queue::Queue;
use crate::link::state::{Link, Outgoing};
use crate::settings::QUICK_PAYLOAD_BYTES_MAX;

/// The first byte of each stream, and the server's acknowledgement of admission.
const QUICK: u8 = b'Q';
const BULK: u8 = b'B';
const WELCOME: u8 = b'W';

/// quinn sends higher-priority streams first. The default is 0.
const BULK_PRIORITY: i32 = -1;

/// The target size of a write or receive batch. A single frame may exceed it.
pub(crate) const BATCH_BYTES: usize = 64 * 1024;

/// Larger payloads are written as separate chunks, to avoid a copy.
const COPY_BYTES_MAX: usize = 8 * 1024;

/// The maximum number of chunks per read.
const CHUNKS: usize = 64;

/// A connection's two bidirectional streams.
pub(crate) struct Streams {
    quick: (SendStream, RecvStream),
    bulk: (SendStream, RecvStream),
}

/// Opening or accepting the streams failed.
#[derive(Debug)]
pub(crate) enum StreamSetupError {
    /// The connection was lost.
    Lost(ConnectionError),
    /// The peer violated the protocol.
    Protocol(&'static str),
}

impl Streams {
    /// Opens and identifies both streams, then waits for admission.
    pub(crate) async fn open(connection: &quinn::Connection) -> Result<Self, StreamSetupError> {
        let mut quick = connection.open_bi().await?;
        let mut bulk = connection.open_bi().await?;
        quick.0.write_all(&[QUICK]).await?;
        bulk.0.write_all(&[BULK]).await?;
        let mut welcome = [0];
        quick.1.read_exact(&mut welcome).await?;
        if welcome != [WELCOME] {
            return Err(StreamSetupError::Protocol("invalid admission response"));
        }
        Ok(Self { quick, bulk }.prioritised())
    }

    /// Accepts both streams, in either order.
    pub(crate) async fn accept(connection: &quinn::Connection) -> Result<Self, StreamSetupError> {
        let (mut quick, mut bulk) = (None, None);
        while quick.is_none() || bulk.is_none() {
            let mut stream = connection.accept_bi().await?;
            let mut announced = [0];
            stream.1.read_exact(&mut announced).await?;
            let slot = match announced {
                [QUICK] => &mut quick,
                [BULK] => &mut bulk,
                _ => return Err(StreamSetupError::Protocol("a stream of an unknown kind was opened")),
            };
            if slot.replace(stream).is_some() {
                return Err(StreamSetupError::Protocol("the same kind of stream was opened twice"));
            }
        }
        match (quick, bulk) {
            (Some(quick), Some(bulk)) => Ok(Self { quick, bulk }.prioritised()),
            _ => Err(StreamSetupError::Protocol("a stream is missing")),
        }
    }

    /// Confirms admission to the client.
    pub(crate) async fn welcome(&mut self) -> Result<(), StreamSetupError> {
        Ok(self.quick.0.write_all(&[WELCOME]).await?)
    }

    fn prioritised(self) -> Self {
        // This fails only if the stream is closed, which the first write detects.
        let _ = self.bulk.0.set_priority(BULK_PRIORITY);
        self
    }
}

impl From<ConnectionError> for StreamSetupError {
    fn from(error: ConnectionError) -> Self {
        Self::Lost(error)
    }
}

impl From<WriteError> for StreamSetupError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::ConnectionLost(error) => Self::Lost(error),
            _ => Self::Protocol("the peer stopped reading a required stream"),
        }
    }
}

impl From<ReadExactError> for StreamSetupError {
    fn from(error: ReadExactError) -> Self {
        match error {
            ReadExactError::ReadError(ReadError::ConnectionLost(error)) => Self::Lost(error),
            _ => Self::Protocol("the peer closed a required stream"),
        }
    }
}

/// Starts the readers and writers.
pub(crate) fn spawn(link: &Arc<Link>, streams: Streams) {
    let Streams { quick, bulk } = streams;
    tokio::spawn(write(Arc::clone(link), |link| &link.quick, quick.0));
    tokio::spawn(write(Arc::clone(link), |link| &link.bulk, bulk.0));
    tokio::spawn(read(Arc::clone(link), quick.1, QUICK_PAYLOAD_BYTES_MAX));
    tokio::spawn(read(Arc::clone(link), bulk.1, PAYLOAD_BYTES_MAX));
}

/// Writes queued frames in batches until the connection closes.
async fn write(link: Arc<Link>, queue_of: fn(&Link) -> &Queue<Outgoing>, mut stream: SendStream) {
    let queue = queue_of(&link);
    let mut frames = Vec::new();
    let mut batch = Batch::default();
    while queue.take(&mut frames, BATCH_BYTES).await {
        reschedule().await;
        queue.take_more(&mut frames, BATCH_BYTES);
        if frames.iter().any(|outgoing| batch.add(outgoing).is_err()) {
            link.close(Close::Done, "a message was too long to send");
            return;
        }
        let written = stream.write_all_chunks(batch.chunks()).await;
        batch.clear();
        frames.clear();
        match written {
            Ok(()) => {}
            // The supervisor records the reason.
            Err(WriteError::ConnectionLost(_)) => return,
            Err(_) => {
                link.close(Close::Done, "a required stream was stopped");
                return;
            }
        }
    }
}

/// Moves this task to the back of the run queue. A newly woken task runs first, and would write single frames
/// while other tasks are about to queue more. `yield_now` would also poll the I/O driver.
async fn reschedule() {
    let mut has_waited = false;
    std::future::poll_fn(|cx| {
        if std::mem::replace(&mut has_waited, true) {
            return Poll::Ready(());
        }
        cx.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// The frames of one vectored write.
#[derive(Default)]
struct Batch {
    copied: BytesMut,
    chunks: Vec<Bytes>,
}

impl Batch {
    fn add(&mut self, outgoing: &Outgoing) -> Result<(), NotAFrame> {
        let uncopied = match outgoing {
            Outgoing::Frame { frame, .. } if frame.payload.len() <= COPY_BYTES_MAX => {
                return frame.encode(&mut self.copied);
            }
            Outgoing::Frame { frame, .. } => {
                frame.encode_header(&mut self.copied)?;
                &frame.payload
            }
            Outgoing::Frames(frames) => frames,
        };
        self.chunks();
        self.chunks.push(uncopied.clone());
        Ok(())
    }

    fn chunks(&mut self) -> &mut [Bytes] {
        if !self.copied.is_empty() {
            self.chunks.push(self.copied.split().freeze());
        }
        &mut self.chunks
    }

    fn clear(&mut self) {
        self.chunks.clear();
        // quinn retains the written bytes, so reserving a full batch every time would allocate on every
        // write.
        if self.copied.capacity() < COPY_BYTES_MAX {
            self.copied.reserve(BATCH_BYTES);
        }
    }
}

/// Reads frames until the stream or connection closes.
async fn read(link: Arc<Link>, mut stream: RecvStream, payload_bytes_max: usize) {
    let mut decoder = FrameDecoder::new(payload_bytes_max);
    let mut chunks: [Bytes; CHUNKS] = array::from_fn(|_| Bytes::new());
    loop {
        match stream.read_chunks(&mut chunks).await {
            Ok(Some(arrived)) => {
                for chunk in chunks.iter_mut().take(arrived) {
                    decoder.push(&std::mem::take(chunk));
                }
            }
            Ok(None) | Err(ReadError::Reset(_)) => {
                link.close(Close::Done, "a required stream was closed");
                return;
            }
            // The connection is lost. The supervisor records the reason.
            Err(_) => return,
        }
        loop {
            match decoder.next_frame() {
                Ok(Some(frame)) => {
                    if !link.receive(frame).await {
                        return;
                    }
                }
                Ok(None) => break,
                Err(malformed) => {
                    link.malformed(malformed);
                    return;
                }
            }
        }
    }
}
