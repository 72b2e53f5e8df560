//! The latest slow requests or, while time is frozen, those of the heat map's last column.

use dynamo_types::wire::observed::slowlog::SlowRequest;
use serde::Serialize;

use crate::model::scene::Scene;
use crate::state::clock::Mode;
use crate::text;

const SHOWN_MAX: usize = 300;

/// Slow requests.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SlowRequests {
    /// The nodes log requests that take longer.
    pub threshold_us: u64,
    /// The interval shown while time is frozen.
    #[serde(skip)]
    pub interval_ms: Option<(u64, u64)>,
    /// The last slow request before that interval.
    #[serde(skip)]
    pub previous_ms: Option<u64>,
    /// Slowest first within an interval, otherwise newest first.
    pub rows: Vec<SlowRow>,
}

/// One slow request.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct SlowRow {
    /// When it ended, in Unix milliseconds.
    pub at_ms: u64,
    /// The node that received it.
    pub node: String,
    /// The credential, such as `token:shop`.
    pub client: String,
    /// The client's IP address.
    pub address: Option<String>,
    /// `quic`, `http` or `redis`.
    pub protocol: &'static str,
    /// `get`, `put`, `delete`, `update` or `scan`.
    pub operation: String,
    pub bucket: Option<String>,
    /// The start of its key, escaped; `None` for a scan, or if this role may not see keys.
    pub key: Option<String>,
    /// The size of the values read or written.
    pub value_bytes: u64,
    /// The sum of the next three.
    pub total_us: u64,
    /// Time in queues and between retries.
    pub queue_us: u64,
    /// Time in the stores.
    pub disk_us: u64,
    /// The remaining time spent waiting for other nodes.
    pub network_us: u64,
    /// The replica that completed the quorum.
    pub replica: Option<String>,
    /// The error code, if it failed.
    pub error: Option<String>,
}

impl SlowRequests {
    /// `None` if no node has reported a slow log.
    pub fn of(scene: &Scene<'_>) -> Option<Self> {
        let log = &scene.app.state.reports.slow_log;
        // A node's sample begins at any time within its column, so it reaches into the next second.
        let interval_ms = (scene.app.clock.mode() == Mode::Frozen).then(|| {
            (scene.axis.to_ms.saturating_sub(scene.axis.step_ms), scene.at_ms.saturating_add(1_000))
        });
        let requests = match interval_ms {
            Some((from_ms, to_ms)) => log.between(from_ms, to_ms),
            None => log.before(u64::MAX).collect(),
        };
        Some(Self {
            threshold_us: log.threshold_us?,
            interval_ms,
            previous_ms: interval_ms.and_then(|(from_ms, _)| Some(log.before(from_ms).next()?.at_ms)),
            rows: requests.into_iter().take(SHOWN_MAX).map(row).collect(),
        })
    }
}

fn row(request: &SlowRequest) -> SlowRow {
    let key = |key: &[u8]| text::key(key) + if key.len() < request.key_bytes as usize { "..." } else { "" };
    SlowRow {
        at_ms: request.at_ms,
        node: request.node.clone(),
        client: request.client.credential.to_string(),
        address: request.client.address.map(|address| address.to_string()),
        protocol: request.client.port.as_str(),
        operation: request.operation.clone(),
        bucket: request.bucket.as_ref().map(ToString::to_string),
        key: request.key.as_deref().map(key),
        value_bytes: request.value_bytes,
        total_us: request.total_us,
        queue_us: request.queue_us,
        disk_us: request.disk_us,
        network_us: request.network_us,
        replica: request.replica.clone(),
        error: request.error.clone(),
    }
}
