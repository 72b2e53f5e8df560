//! How messages share a link: their priorities, their expiry, and the backlog that the runtime reports.

use dynamo_types::wire::frame::{SHORT_PAYLOAD_BYTES_MAX, Traffic};
use dynamo_types::wire::rpc::Verb;

use super::{AntiEntropyMessage, Body, Held, Replicate, ReplicateEncoded};

/// The assumed minimum bandwidth of a link, about 1 MB/s.
const BYTES_PER_MS_MIN: u64 = 1_000;

/// A read's response, a vote or an update of up to this size is control traffic.
const CONTROL_BYTES_MAX: usize = 4 * 1024;

/// A link is full when a short message would wait this long in its queue, besides two round trips.
const QUEUE_DELAY_MAX_MS: u64 = 500;

/// How long a message may wait in a queue, besides the time for its own size. By then a request has timed out, and a
/// transfer has been restarted.
const REQUEST_EXPIRY_MS: u64 = 5_000;
const BACKGROUND_EXPIRY_MS: u64 = 30_000;

impl Body {
    /// Its priority, if it has this size when encoded.
    pub fn traffic(&self, bytes: usize) -> Traffic {
        match self {
            Self::Replicate(Replicate { op, .. }) | Self::ReplicateEncoded(ReplicateEncoded { op, .. }) => {
                if op.is_background() {
                    Traffic::Background
                } else {
                    Traffic::Values
                }
            }
            Self::AntiEntropy(AntiEntropyMessage::Records { .. } | AntiEntropyMessage::Page(_)) => {
                Traffic::Background
            }
            Self::Forward { request, .. } if matches!(request.verb, Verb::Put(_)) => Traffic::Values,
            Self::ReadReply { held: Held::Record(_), .. }
            | Self::Forward { .. }
            | Self::Forwarded { .. }
            | Self::AskVote(_)
            | Self::Voted(_)
            | Self::Scanned(_) => traffic_by_size(bytes),
            _ => Traffic::Control,
        }
    }

    /// How long it is worth sending, if it has this size when encoded.
    pub fn expires_after_ms(&self, bytes: usize) -> u64 {
        match self {
            Self::Forward { request, .. } => request.timeout_ms.into(),
            body => expiry_ms(body.traffic(bytes), bytes),
        }
    }
}

/// How long this traffic is worth sending.
pub fn expiry_ms(traffic: Traffic, bytes: usize) -> u64 {
    transfer_ms(bytes as u64)
        + match traffic {
            Traffic::Control | Traffic::Values => REQUEST_EXPIRY_MS,
            Traffic::Background => BACKGROUND_EXPIRY_MS,
        }
}

/// How long `bytes` may take on a slow link.
pub(crate) fn transfer_ms(bytes: u64) -> u64 {
    bytes / BYTES_PER_MS_MIN
}

pub(crate) fn traffic_by_size(bytes: usize) -> Traffic {
    if bytes <= CONTROL_BYTES_MAX { Traffic::Control } else { Traffic::Values }
}

/// How long a message to one peer would wait before it is sent. Background traffic waits for all of these.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Backlog {
    /// For short control traffic.
    pub control_ms: u64,
    /// For short values.
    pub values_ms: u64,
    /// For anything longer.
    pub bulk_ms: u64,
}

impl Backlog {
    /// The longest of the delays.
    pub fn longest_ms(self) -> u64 {
        self.control_ms.max(self.values_ms).max(self.bulk_ms)
    }

    /// Whether the link takes no more values of some size.
    pub fn is_full(self, round_trip_ms: u64) -> bool {
        [0, 1 << 20].into_iter().any(|bytes| self.refuses(Traffic::Values, bytes, round_trip_ms))
    }

    /// Whether such a message could not be sent soon. A large one may wait as long as it would take itself.
    pub(crate) fn refuses(self, traffic: Traffic, bytes: usize, round_trip_ms: u64) -> bool {
        let limit_ms = (QUEUE_DELAY_MAX_MS + 2 * round_trip_ms).min(3 * QUEUE_DELAY_MAX_MS);
        match traffic {
            _ if bytes > SHORT_PAYLOAD_BYTES_MAX => {
                self.bulk_ms >= limit_ms.max(2 * QUEUE_DELAY_MAX_MS) + transfer_ms(bytes as u64)
            }
            Traffic::Control => self.control_ms >= limit_ms,
            Traffic::Values | Traffic::Background => self.values_ms >= limit_ms,
        }
    }
}
