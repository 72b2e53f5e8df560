//! Per-second node metrics, and the protocol for fetching them.
//!
//! A node keeps a [`Sample`] for each of the last 900 seconds, and for each of the last 2,160 ten-second
//! intervals. An observer requests the samples after a [`Cursor`], receives a [`Page`] that fits in a frame,
//! and continues from [`Page::cursor`]. The same request pages through the history and then polls once a
//! second. There is no subscription: an empty poll costs one comparison, a cursor survives a lost connection,
//! and the node keeps no state per observer.
//!
//! **Sequence numbers and gaps.** Samples are numbered from 1 by the node's monotonic clock since startup. An
//! interval in which the node did not run has no sample, which leaves a gap; an idle one has a sample of
//! zeros. Numbers restart with the node, so every page and cursor has a [`Boot`]. The monotonic clock stops
//! while a machine is suspended, so there is then no gap, but [`Sample::wall_ms`] jumps.
//!
//! **Precision.** Latencies in one-second samples are accurate to 1%. Ten-second samples and very large
//! one-second samples are rounded: see [`Sample::coarsen`].
//!
//! **Encoding.** A sample is encoded once, and is stored and sent in that form. An observer decodes only the
//! samples that it needs.

mod histogram;
mod sample;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::id::{Boot, NodeId};
use crate::wire::NotAMessage;
use crate::wire::protocol::{decode_plain, encode_plain};

pub use histogram::{Histogram, NotAHistogram};
pub use sample::{
    AnswerSample, HotKey, OperationSample, OtherSample, PeerSample, RANGES, RangeSample, Sample, SampleWith,
    StateSample, StoredRange, range_of,
};

/// Maximum total size of the encoded samples in a page, in bytes.
pub const PAGE_BYTES_MAX: usize = 1024 * 1024 - 1024;

/// How much time a sample covers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Resolution {
    /// A second; kept for 15 minutes.
    Second,
    /// Ten seconds; kept for 6 hours.
    Ten,
}

impl Resolution {
    /// How many seconds a sample covers if the node runs all the time.
    pub fn seconds(self) -> u64 {
        match self {
            Self::Second => 1,
            Self::Ten => 10,
        }
    }

    /// Maximum number of samples retained. Fewer are kept if they exceed the memory budget.
    pub fn kept(self) -> u64 {
        match self {
            Self::Second => 15 * 60,
            Self::Ten => 6 * 60 * 6,
        }
    }
}

/// A position in the telemetry history of one node incarnation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// The incarnation that the sequence number belongs to.
    pub boot: Boot,
    /// The last sequence number received, or zero for none.
    pub sequence: u64,
}

/// The starting point of a telemetry request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Start {
    /// The oldest retained sample.
    Oldest,
    /// This many of the newest samples.
    Newest(u32),
    /// The samples after a cursor, or all if the node has restarted since.
    After(Cursor),
    /// The samples that start at or after this time on the node's clock, in Unix milliseconds.
    Time(u64),
}

/// A telemetry request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Since {
    /// The sample resolution.
    pub resolution: Resolution,
    /// The first sample to return.
    pub start: Start,
}

/// An encoded sample, as it is stored and sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Packed {
    /// [`Sample::sequence`].
    pub sequence: u64,
    /// [`Sample::wall_ms`].
    pub wall_ms: u64,
    /// The sample, encoded once for all readers with [`encode_plain`]. Data of newer protocols needs a
    /// separate field.
    pub body: Bytes,
}

impl Packed {
    /// Encodes a sample.
    pub fn new(sample: &Sample) -> Self {
        // Copy to drop the spare capacity, which would add up over thousands of samples.
        let body = Bytes::copy_from_slice(&encode_plain(sample));
        Self { sequence: sample.sequence, wall_ms: sample.wall_ms, body }
    }

    /// Decodes the sample.
    pub fn unpack(&self) -> Result<Sample, NotAMessage> {
        self.unpack_with()
    }

    /// Decodes the sample, with a custom type for [`Sample::peers`].
    pub fn unpack_with<P: DeserializeOwned>(&self) -> Result<SampleWith<P>, NotAMessage> {
        decode_plain("telemetry sample", &self.body)
    }

    /// An upper bound on the sample's size in a page, in bytes.
    pub fn page_bytes(&self) -> usize {
        // Two integers and a length, each a varint of at most ten bytes.
        30 + self.body.len()
    }
}

/// A page of samples, with the position to continue from.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Page {
    /// The reporting node.
    pub node: NodeId,
    /// The node's incarnation.
    pub boot: Boot,
    /// The sample resolution.
    pub resolution: Resolution,
    /// The oldest retained sequence number, or zero for none.
    pub oldest: u64,
    /// The newest retained sequence number, or zero for none.
    pub newest: u64,
    /// The last sequence number that this page covers.
    pub reached: u64,
    /// Whether more samples exist that did not fit.
    pub has_more: bool,
    /// The samples, oldest first. They total at most [`PAGE_BYTES_MAX`].
    pub samples: Vec<Packed>,
}

impl Page {
    /// The position at the end of this page.
    pub fn cursor(&self) -> Cursor {
        Cursor { boot: self.boot, sequence: self.reached }
    }

    /// The request for the next page.
    pub fn next(&self) -> Since {
        Since { resolution: self.resolution, start: Start::After(self.cursor()) }
    }

    /// Decodes all samples.
    pub fn unpack(&self) -> Result<Vec<Sample>, NotAMessage> {
        self.samples.iter().map(Packed::unpack).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page() -> Page {
        let sample = Sample { sequence: 7, wall_ms: 1_000, seconds: 1, ..Sample::default() };
        Page {
            node: NodeId(1),
            boot: Boot(3),
            resolution: Resolution::Second,
            oldest: 1,
            newest: 7,
            reached: 7,
            has_more: false,
            samples: vec![Packed::new(&sample)],
        }
    }

    #[test]
    fn page_and_samples_round_trip() {
        let page = page();
        let read: Page = crate::wire::decode("page", &crate::wire::encode(&page)).unwrap();
        assert_eq!(read, page);
        let samples = read.unpack().unwrap();
        assert_eq!(samples.iter().map(|sample| sample.sequence).collect::<Vec<_>>(), [7]);
        assert_eq!(read.next().start, Start::After(Cursor { boot: Boot(3), sequence: 7 }));
    }

    #[test]
    fn rejects_truncated_sample_or_trailing_bytes() {
        let page = page();
        let whole = &page.samples[0];
        for length in 0..whole.body.len() {
            let cut = Packed { body: whole.body.slice(..length), ..whole.clone() };
            assert!(cut.unpack().is_err(), "{length} bytes");
        }
        let longer = Packed { body: [&whole.body[..], &[0]].concat().into(), ..whole.clone() };
        assert!(longer.unpack().is_err());
    }
}
