//! A lane is one stream of a connection with its send queue. Messages in different lanes do not wait for each other.
//!
//! QUIC buffers whatever it is given, and cannot take it back. So a lane hands it only a few round trips' worth, as
//! confirmed by `receipts`. The rest waits in the queue, where its delay can be measured and where it can expire.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use bytes::Bytes;
use dynamo_types::wire::frame::{Frame, HEADER_BYTES, Traffic};
use tokio::sync::{Notify, OwnedSemaphorePermit};
use tokio::time::Instant;

use crate::link::queue::{ByteSize, Queue};
use crate::link::receipts::RECEIPT_BYTES;
use crate::settings::{QUICK_PAYLOAD_BYTES_MAX, Settings};

/// The window covers this much delay of a receipt, besides the network's.
const SCHEDULING_DELAY: Duration = Duration::from_millis(50);

/// From this age of its oldest message, a queue's delay is predicted from its length. Before, the congestion window
/// may still be opening.
const STANDING_QUEUE: Duration = Duration::from_millis(100);

/// The lanes of a connection. One without receipts has only the first two.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LaneId {
    /// Short messages of the highest priority.
    Quick,
    /// Messages over 64 KiB.
    Bulk,
    /// Shorter values.
    Values,
    Background,
}

impl LaneId {
    pub(crate) const ALL: [Self; 4] = [Self::Quick, Self::Bulk, Self::Values, Self::Background];

    pub(crate) fn of(traffic: Traffic, outgoing: &Outgoing, has_all_lanes: bool) -> Self {
        match (traffic, outgoing) {
            (Traffic::Background, _) if has_all_lanes => Self::Background,
            (_, Outgoing::Frame { frame, .. }) if frame.payload.len() > QUICK_PAYLOAD_BYTES_MAX => Self::Bulk,
            (Traffic::Values, _) if has_all_lanes => Self::Values,
            _ => Self::Quick,
        }
    }
}

/// How a one-way message is queued.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Urgency {
    /// Its priority.
    pub traffic: Traffic,
    /// It is dropped if it could not be sent within this time.
    pub expires_after: Duration,
}

/// How long a message that is queued now would wait.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct QueueDelay {
    /// For control traffic of up to 64 KiB.
    pub control: Duration,
    /// For values of that size.
    pub values: Duration,
    /// For larger messages.
    pub bulk: Duration,
}

/// The contents of an entry in a send queue.
#[derive(Debug)]
pub(crate) enum Outgoing {
    Frame {
        frame: Frame,
        // A response holds its request's permit until written, so a peer that stops reading responses gets
        // backpressure.
        _permit: Option<OwnedSemaphorePermit>,
    },
    /// Short, pre-encoded frames.
    Frames(Bytes),
}

/// An entry in a send queue.
#[derive(Debug)]
pub(crate) struct Queued {
    pub(crate) outgoing: Outgoing,
    /// When it was queued, and when it expires. `None` if it never does.
    times: Option<(Instant, Instant)>,
}

impl Queued {
    pub(crate) fn new(outgoing: Outgoing, expires_after: Option<Duration>) -> Self {
        let times = expires_after.map(|after| (Instant::now(), after)).map(|(now, after)| (now, now + after));
        Self { outgoing, times }
    }
}

impl ByteSize for Queued {
    fn bytes(&self) -> usize {
        match &self.outgoing {
            Outgoing::Frame { frame, .. } => frame.payload.len() + HEADER_BYTES,
            Outgoing::Frames(frames) => frames.len(),
        }
    }
}

/// Both directions of a stream. The counters are bytes since the stream was set up.
#[derive(Debug)]
pub(crate) struct Lane {
    pub(crate) queue: Queue<Queued>,
    written: AtomicU64,
    /// How much the peer has read, by its last receipt.
    confirmed: AtomicU64,
    on_receipt: Notify,
    /// How much this end has read, as of its next receipt.
    pub(crate) read: AtomicU64,
    /// Queue entries that expired.
    pub(crate) expired: AtomicU64,
}

impl Lane {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            queue: Queue::new(settings.queue_messages_max, settings.queue_bytes_max),
            written: AtomicU64::new(0),
            confirmed: AtomicU64::new(0),
            on_receipt: Notify::new(),
            read: AtomicU64::new(0),
            expired: AtomicU64::new(0),
        }
    }

    /// The bytes written that no receipt covers. Less than [`RECEIPT_BYTES`] may have arrived nevertheless.
    pub(crate) fn unconfirmed(&self) -> u64 {
        self.written.load(Relaxed).saturating_sub(self.confirmed.load(Relaxed))
    }

    /// The bytes that are queued or unconfirmed.
    pub(crate) fn outstanding(&self) -> u64 {
        self.queue.bytes() as u64 + self.unconfirmed()
    }

    pub(crate) fn confirm(&self, bytes: u64) {
        if self.confirmed.swap(bytes, Relaxed) != bytes {
            self.on_receipt.notify_one();
        }
    }

    /// Waits until the lane may write more, and returns how much. `limit` can lower the window. Returns `None` if the
    /// connection closes first.
    pub(crate) async fn window(
        &self,
        quinn: &quinn::Connection,
        mut limit: impl FnMut(&quinn::PathStats) -> u64,
    ) -> Option<usize> {
        loop {
            // A lost packet delays the receipt by a round trip.
            let path = quinn.stats().path;
            let window = 2 * RECEIPT_BYTES + bytes_in(path.rtt * 5 / 2 + SCHEDULING_DELAY, &path);
            let window = window.min(limit(&path));
            if let Some(free @ 1..) = window.checked_sub(self.unconfirmed()) {
                return Some(usize::try_from(free).unwrap_or(usize::MAX));
            }
            tokio::select! {
                () = self.on_receipt.notified() => {}
                _ = quinn.closed() => return None,
            }
        }
    }

    /// Removes the expired entries of a batch.
    pub(crate) fn drop_expired(&self, batch: &mut Vec<Queued>) {
        let mut now = None;
        let before = batch.len();
        batch.retain(|queued| {
            queued.times.is_none_or(|(_, expires)| *now.get_or_insert_with(Instant::now) < expires)
        });
        if batch.len() < before {
            self.expired.fetch_add((before - batch.len()) as u64, Relaxed);
        }
    }

    pub(crate) fn count_written(&self, bytes: usize) {
        self.written.fetch_add(bytes as u64, Relaxed);
    }

    pub(crate) fn written(&self) -> u64 {
        self.written.load(Relaxed)
    }

    /// How long the bytes that QUIC has yet to send will take.
    pub(crate) fn buffer_delay(&self, quinn: &quinn::Connection) -> Duration {
        let Some(bytes @ 1..) = self.unconfirmed().checked_sub(2 * RECEIPT_BYTES) else {
            return Duration::ZERO;
        };
        let path = quinn.stats().path;
        time_for(bytes.saturating_sub(path.cwnd), &path)
    }

    /// How long a new message would wait in the queue.
    pub(crate) fn delay(&self, quinn: &quinn::Connection) -> Duration {
        let since = self.queue.front(|queued| queued.times).flatten();
        let age = since.map_or(Duration::ZERO, |(since, _)| since.elapsed());
        if age < STANDING_QUEUE {
            return age;
        }
        age.max(time_for(self.queue.bytes() as u64, &quinn.stats().path))
    }
}

/// What the path carries in this time, at one congestion window per round trip.
fn bytes_in(time: Duration, path: &quinn::PathStats) -> u64 {
    let bytes = u128::from(path.cwnd) * time.as_micros() / path.rtt.as_micros().max(1);
    u64::try_from(bytes).unwrap_or(u64::MAX / 2)
}

fn time_for(bytes: u64, path: &quinn::PathStats) -> Duration {
    Duration::from_millis(bytes.saturating_mul(1_000) / bytes_in(Duration::from_secs(1), path).max(1))
}
