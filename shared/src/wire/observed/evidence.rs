//! What a node knows about the causes of late and failed requests. Tools compare it across the cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::slowlog::SlowRequest;
use crate::wire::service::ServiceReport;

/// The time between two [`Reading`]s.
pub const READING_SECONDS: u64 = 5;

/// A sample of a node's recent requests, and the recent history of its resources.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Evidence {
    /// The period that `requests` covers.
    pub window_ms: u64,
    /// Late, failed and costly requests are more likely to be in this sample.
    pub requests: Vec<SampledRequest>,
    /// The exact outcomes of the last minute.
    pub service: ServiceReport,
    /// The last five minutes, oldest first.
    pub readings: Vec<Reading>,
    /// The processors that the node may use.
    pub cores: u32,
    /// The settings that are not at their defaults, without those that must differ between nodes.
    pub settings: BTreeMap<String, String>,
}

/// How a request ended.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ending {
    /// It was answered in time, or is a listing, which has no target.
    #[default]
    Timely,
    /// It was answered after [`TARGET_US`](crate::wire::service::TARGET_US).
    Late,
    /// It got an error other than "not found" or a false condition.
    Failed,
}

/// One client command, which stands for others that are not in the sample.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SampledRequest {
    /// Its operation is the name of the Redis command, if it was one.
    pub request: SlowRequest,
    /// How it ended.
    pub ending: Ending,
    /// How long ago it ended.
    pub age_ms: u64,
    /// The estimated CPU time that it cost all nodes.
    pub work_us: u64,
    /// How many requests it stands for, in thousandths.
    pub millirequests: u64,
}

/// A node's use of resources in one period of [`READING_SECONDS`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reading {
    /// How long ago the period ended.
    pub age_ms: u64,
    /// CPU time per second.
    pub cpu_us: u64,
    /// The mean time for which a runnable thread waited for a processor.
    pub scheduling_delay_us: u64,
    /// The longest time for which the node did not run.
    pub stall_us: u64,
    /// The mean time of a journal sync.
    pub sync_us: u64,
    /// Resident memory.
    pub memory_bytes: u64,
    /// Bytes sent per second, to peers and clients.
    pub sent_bytes: u64,
    /// The round trip to the nearest peer.
    pub round_trip_us: u64,
    /// Requests per second from its own clients.
    pub requests: u64,
}
