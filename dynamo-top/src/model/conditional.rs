//! Latency and contention of conditional writes, and of all requests in linearizable buckets.

use serde::Serialize;

use crate::model::latency::share;
use crate::model::scene::{Scene, per_second};

/// The last 10 to 20 seconds, over all nodes.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Conditional {
    /// Requests, whatever their outcome.
    pub requests_per_s: f64,
    /// Median latency.
    pub p50_us: Option<u64>,
    /// The 99th percentile.
    pub p99_us: Option<u64>,
    /// The share that changed nothing, usually because a condition was false.
    pub not_met_share: f64,
    /// The share that failed, or whose outcome is unknown.
    pub failed_share: f64,
    /// The share that waited for an earlier request on the same key.
    pub queued_share: f64,
    /// Rounds lost to another proposer.
    pub retries_per_request: f64,
}

impl Conditional {
    /// `None` while there are no such requests.
    pub fn of(scene: &Scene<'_>) -> Option<Self> {
        let stats = &scene.rates.conditional;
        let requests = stats.requests();
        (requests > 0).then(|| Self {
            requests_per_s: per_second(scene.rates.conditional_requests, 1_000),
            p50_us: stats.latency.quantile_us(500_000).map(u64::from),
            p99_us: stats.latency.quantile_us(990_000).map(u64::from),
            not_met_share: share(stats.not_met, requests),
            failed_share: share(stats.failed + stats.unknown, requests),
            queued_share: share(stats.queued, requests),
            retries_per_request: share(stats.retries, requests),
        })
    }
}
