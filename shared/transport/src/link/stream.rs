//! The long-lived streams of a connection, and their reader and writer tasks.
//!
//! The connecting end opens them all, and identifies each by its first byte. Every connection has the quick and the
//! bulk lane. One on the peer plane has all four, and receipts. Queued frames are coalesced, because a
//! stream or task per message costs four times as much.

use std::array;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::task::Poll;

use bytes::{Bytes, BytesMut};
use dynamo_types::wire::Plane;
use dynamo_types::wire::frame::{FrameDecoder, NotAFrame, PAYLOAD_BYTES_MAX};
use quinn::{ConnectionError, ReadError, ReadExactError, RecvStream, SendStream, WriteError};
use tokio::time::Instant;

use crate::congestion::base_rtt;
use crate::link::closing::Close;
use crate::link::lane::{LaneId, Outgoing};
use crate::link::receipts::{self, RECEIPT_BYTES};
use crate::link::state::Link;
use crate::link::yielding::{Reading, Yielding};
use crate::settings::QUICK_PAYLOAD_BYTES_MAX;

/// The first byte of each stream: the lanes in the order of [`LaneId`], then the receipts.
const TWO_LANES: &[u8] = b"QB";
const ALL_LANES: &[u8] = b"qbvgr";

/// The server's acknowledgement of admission.
const WELCOME: u8 = b'W';

/// quinn sends higher-priority streams first, and takes turns among equal ones. The quick lane has the default, 0.
const RECEIPTS_PRIORITY: i32 = 1;
const VALUES_PRIORITY: i32 = -1;
const BACKGROUND_PRIORITY: i32 = -2;

/// In one of every few time slices, values take turns with background traffic. That leaves it a tenth of a full link,
/// so that a rebuild still ends.
const SLICE_MS: u128 = 100;
const SHARED_SLICE_EVERY: u128 = 5;

/// The target size of a write or receive batch. A single frame may exceed it.
pub(crate) const BATCH_BYTES: usize = 64 * 1024;

/// Larger payloads are written as separate chunks, to avoid a copy.
const COPY_BYTES_MAX: usize = 8 * 1024;

/// The maximum number of chunks per read.
const CHUNKS: usize = 64;

/// A connection's bidirectional streams, in the order of their first bytes above.
pub(crate) struct Streams(Vec<(SendStream, RecvStream)>);

/// Opening or accepting the streams failed.
#[derive(Debug)]
pub(crate) enum StreamSetupError {
    /// The connection was lost.
    Lost(ConnectionError),
    /// The peer violated the protocol.
    Protocol(&'static str),
}

fn stream_kinds(plane: Plane) -> &'static [u8] {
    if plane == Plane::Peer { ALL_LANES } else { TWO_LANES }
}

impl Streams {
    /// Opens and identifies the streams, then waits for admission.
    pub(crate) async fn open(connection: &quinn::Connection, plane: Plane) -> Result<Self, StreamSetupError> {
        let mut streams = Self(Vec::new());
        for &kind in stream_kinds(plane) {
            let mut stream = connection.open_bi().await?;
            stream.0.write_all(&[kind]).await?;
            streams.0.push(stream);
        }
        let mut welcome = [0];
        streams.quick().1.read_exact(&mut welcome).await?;
        if welcome != [WELCOME] {
            return Err(StreamSetupError::Protocol("invalid admission response"));
        }
        Ok(streams)
    }

    /// Accepts the streams, in any order.
    pub(crate) async fn accept(
        connection: &quinn::Connection,
        plane: Plane,
    ) -> Result<Self, StreamSetupError> {
        let mut streams = BTreeMap::new();
        let kinds = stream_kinds(plane);
        while streams.len() < kinds.len() {
            let mut stream = connection.accept_bi().await?;
            let mut announced = [0];
            stream.1.read_exact(&mut announced).await?;
            let [announced] = announced;
            let Some(place) = kinds.iter().position(|&kind| kind == announced) else {
                return Err(StreamSetupError::Protocol("a stream of an unknown kind was opened"));
            };
            if streams.insert(place, stream).is_some() {
                return Err(StreamSetupError::Protocol("the same kind of stream was opened twice"));
            }
        }
        Ok(Self(streams.into_values().collect()))
    }

    /// Confirms admission to the client.
    pub(crate) async fn welcome(&mut self) -> Result<(), StreamSetupError> {
        Ok(self.quick().0.write_all(&[WELCOME]).await?)
    }

    pub(crate) fn has_all_lanes(&self) -> bool {
        self.0.len() == ALL_LANES.len()
    }

    fn quick(&mut self) -> &mut (SendStream, RecvStream) {
        self.0.first_mut().expect("every connection has the quick lane")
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
    let mut streams = streams.0.into_iter();
    for (id, (send, receive)) in LaneId::ALL.into_iter().zip(&mut streams) {
        tokio::spawn(write(Arc::clone(link), id, send));
        tokio::spawn(read(Arc::clone(link), id, receive));
    }
    if let Some(stream) = streams.next() {
        // This fails only if the stream is closed, which the first write detects.
        let _ = stream.0.set_priority(RECEIPTS_PRIORITY);
        receipts::spawn(link, stream);
    }
}

fn priority_of(link: &Link, id: LaneId) -> i32 {
    let is_shared = || {
        link.lane(LaneId::Background).unconfirmed() >= RECEIPT_BYTES
            && (link.opened.elapsed().as_millis() / SLICE_MS).is_multiple_of(SHARED_SLICE_EVERY)
    };
    match id {
        LaneId::Quick => 0,
        LaneId::Values | LaneId::Bulk if !is_shared() => VALUES_PRIORITY,
        _ => BACKGROUND_PRIORITY,
    }
}

/// Writes a lane's frames in batches until the connection closes.
async fn write(link: Arc<Link>, id: LaneId, mut stream: SendStream) {
    let lane = link.lane(id);
    let mut priority = 0;
    let mut frames = Vec::new();
    let mut batch = Batch::default();
    let mut yielding = Yielding::default();
    loop {
        let is_limited = link.has_all_lanes && lane.unconfirmed() >= 2 * RECEIPT_BYTES;
        let window =
            if is_limited { lane.window(&link.quinn, |_| u64::MAX).await } else { Some(BATCH_BYTES) };
        let Some(bytes_max) = window.map(|window| window.min(BATCH_BYTES)) else { return };
        if !lane.queue.take(&mut frames, bytes_max).await {
            return;
        }
        reschedule().await;
        lane.queue.take_more(&mut frames, bytes_max);
        lane.drop_expired(&mut frames);
        if frames.iter().any(|queued| batch.add(&queued.outgoing).is_err()) {
            link.close(Close::Done, "a message was too long to send");
            return;
        }
        let wanted = priority_of(&link, id);
        if std::mem::replace(&mut priority, wanted) != wanted {
            // This fails only if the stream is closed, which the write detects.
            let _ = stream.set_priority(wanted);
        }
        let written = if id == LaneId::Background {
            write_yielding(&link, &mut stream, batch.chunks(), &mut yielding).await
        } else {
            lane.count_written(batch.chunks().iter().map(Bytes::len).sum());
            stream.write_all_chunks(batch.chunks()).await
        };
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

/// Writes background data in pieces, since one page can be larger than its window.
async fn write_yielding(
    link: &Link,
    stream: &mut SendStream,
    chunks: &mut [Bytes],
    yielding: &mut Yielding,
) -> Result<(), WriteError> {
    let lane = link.lane(LaneId::Background);
    let mut limit = |path: &quinn::PathStats| {
        let request_bytes =
            [LaneId::Quick, LaneId::Values, LaneId::Bulk].map(|id| link.lane(id).written()).iter().sum();
        let quinn::PathStats { rtt, cwnd: congestion_window, congestion_events, .. } = *path;
        let base_rtt = base_rtt(&link.quinn);
        yielding.window(
            Instant::now(),
            Reading { rtt, base_rtt, congestion_window, congestion_events, request_bytes },
        )
    };
    for chunk in chunks {
        while !chunk.is_empty() {
            let Some(free) = lane.window(&link.quinn, &mut limit).await else { return Ok(()) };
            let piece = chunk.split_to(free.min(chunk.len()));
            lane.count_written(piece.len());
            stream.write_chunk(piece).await?;
        }
    }
    Ok(())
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
async fn read(link: Arc<Link>, id: LaneId, mut stream: RecvStream) {
    let is_short = matches!(id, LaneId::Quick | LaneId::Values);
    let mut decoder = FrameDecoder::new(if is_short { QUICK_PAYLOAD_BYTES_MAX } else { PAYLOAD_BYTES_MAX });
    let mut unconfirmed = 0;
    let mut chunks: [Bytes; CHUNKS] = array::from_fn(|_| Bytes::new());
    loop {
        match stream.read_chunks(&mut chunks).await {
            Ok(Some(arrived)) => {
                for chunk in chunks.iter_mut().take(arrived) {
                    unconfirmed += chunk.len() as u64;
                    decoder.push(&std::mem::take(chunk));
                }
                if unconfirmed >= RECEIPT_BYTES && link.has_all_lanes {
                    link.lane(id).read.fetch_add(std::mem::take(&mut unconfirmed), Relaxed);
                    link.receipt_is_due.notify_one();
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
