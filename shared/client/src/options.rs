//! Per-request options. Unset options default to the bucket's settings, then the cluster's.

use std::time::Duration;

use dynamo_types::context::Context;
use dynamo_types::level::Durability;
use dynamo_types::wire::rpc::Origin;

/// Options for [`Client::get`](crate::Client::get).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct GetOptions {
    /// The read quorum.
    pub r: Option<u8>,
    /// Whether to use a strict quorum, in which fallback nodes do not count.
    pub strict: Option<bool>,
    /// The total timeout, including retries.
    pub timeout: Option<Duration>,
}

/// Options for [`Client::put`](crate::Client::put).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PutOptions {
    /// The context of an earlier get or put. Without it, existing values remain in a bucket that keeps siblings.
    pub context: Option<Context>,
    /// The write quorum.
    pub w: Option<u8>,
    /// Whether to use a strict quorum, in which fallback nodes do not count.
    pub strict: Option<bool>,
    /// The durability that a replica must reach before it acknowledges.
    pub durability: Option<Durability>,
    /// The time after which the value expires.
    pub time_to_live: Option<Duration>,
    /// The total timeout, including retries.
    pub timeout: Option<Duration>,
}

/// Options for [`Client::delete`](crate::Client::delete).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DeleteOptions {
    /// The context of an earlier get. Without it, all current versions are deleted.
    pub context: Option<Context>,
    /// The write quorum.
    pub w: Option<u8>,
    /// Whether to use a strict quorum, in which fallback nodes do not count.
    pub strict: Option<bool>,
    /// The durability that a replica must reach before it acknowledges.
    pub durability: Option<Durability>,
    /// The total timeout, including retries.
    pub timeout: Option<Duration>,
}

/// Options for [`Client::update`](crate::Client::update).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UpdateOptions {
    /// Options for [`Client::get`](crate::Client::get).
    pub get: GetOptions,
    /// Options for each write. The context is taken from the read.
    pub put: PutOptions,
    /// The maximum number of read-merge-write rounds when other clients write concurrently.
    pub rounds_max: u32,
}

impl Default for UpdateOptions {
    fn default() -> Self {
        Self { get: GetOptions::default(), put: PutOptions::default(), rounds_max: 8 }
    }
}

/// What a write does, under last-writer-wins, to a version that its context does not cover.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum WriteMode {
    /// It fails, if it has a context.
    Protect,
    /// It replaces that version too, and needs no majority.
    Overwrite,
    /// It has this timestamp, and so loses to a newer version.
    Backdate(Origin),
}
