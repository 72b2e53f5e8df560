//! What the observer derives about a node: its last contact, trends and certificates.

use std::net::SocketAddr;
use std::path::PathBuf;

use dynamo_types::id::Name;
use dynamo_types::wire::cluster::Revoked;
use dynamo_types::wire::node::ValidityPeriod;
use dynamo_types::wire::observed::vitals::{DiskReading, Machine};
use dynamo_types::wire::telemetry::Sample;

/// Information about a member from its peers and its earlier responses.
#[derive(Debug, Clone, Default)]
pub struct Background {
    /// The node's address in the cluster metadata.
    pub address: Option<SocketAddr>,
    /// The host details that the node last reported.
    pub machine: Option<Machine>,
    /// The time of the last contact, if the node does not respond.
    pub heard_ms: Option<u64>,
    /// Whether its peers can definitely reach the node, although the observer cannot.
    pub is_heard_by_others: bool,
}

/// A node's recent measurements.
#[derive(Debug, Clone, Default)]
pub struct Recent {
    /// The sum of the latest samples, which cover [`Sample::seconds`].
    pub sum: Sample,
    /// The longer-term trend in disk usage.
    pub disk: Option<DiskTrend>,
    /// How far the node's clock is ahead of the observer's, in milliseconds. Accurate to about two seconds.
    pub ahead_ms: Option<i64>,
    /// The number of consecutive seconds with failed requests, up to the newest sample.
    pub failing_seconds: usize,
}

/// The change in disk usage over a period.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DiskTrend {
    /// The length of the period, in milliseconds.
    pub over_ms: u64,
    /// The decrease in free bytes. Negative if space was freed.
    pub lost_bytes: i64,
    /// The decrease extrapolated from the quarter of the period with the least growth, which filters out
    /// bursts.
    pub steady_bytes: i64,
    /// The growth of the store itself. Other files account for the rest.
    pub own_bytes: i64,
}

/// The number of intervals into which the period is split.
const DISK_PARTS: i64 = 4;

impl DiskTrend {
    /// The trend from the first sample to the last. `None` if they span no time.
    pub fn of(past: &[Sample]) -> Option<Self> {
        Self::between(&past.iter().filter_map(Self::reading).collect::<Vec<_>>())
    }

    pub(crate) fn reading(sample: &Sample) -> Option<DiskReading> {
        let store = &sample.state.as_ref()?.store;
        Some(DiskReading {
            at_ms: sample.wall_ms,
            free_bytes: store.disk_free_bytes,
            used_bytes: store.disk_used_bytes,
        })
    }

    pub(crate) fn between(readings: &[DiskReading]) -> Option<Self> {
        let (before, after) = readings.first().zip(readings.last())?;
        let over_ms = after.at_ms.checked_sub(before.at_ms).filter(|over_ms| *over_ms > 0)?;
        let less = |before: u64, after: u64| before.cast_signed().saturating_sub(after.cast_signed());
        let free_at = |part: i64| {
            let at_ms = before.at_ms + over_ms / DISK_PARTS.unsigned_abs() * part.unsigned_abs();
            readings.iter().min_by_key(|reading| reading.at_ms.abs_diff(at_ms)).unwrap_or(after).free_bytes
        };
        let lost_in = |part| match part + 1 {
            DISK_PARTS => less(free_at(part), after.free_bytes),
            next => less(free_at(part), free_at(next)),
        };
        let least_growth = (0..DISK_PARTS).map(lost_in).min()?;
        Some(Self {
            over_ms,
            lost_bytes: less(before.free_bytes, after.free_bytes),
            steady_bytes: least_growth.saturating_mul(DISK_PARTS),
            own_bytes: less(after.used_bytes, before.used_bytes),
        })
    }
}

/// The known state of a certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFacts {
    /// The holder, for display: `node-1` or `the profile's admin`.
    pub whose: String,
    /// The node name, for a node certificate.
    pub node: Option<Name>,
    /// The path on the observer's host. Empty if there is no local copy.
    pub file: PathBuf,
    /// The expiry, in Unix milliseconds. `None` if the observer rejected the certificate as expired or not
    /// yet valid.
    pub until_ms: Option<u64>,
    /// The whole validity period, for a certificate of the profile.
    pub validity: Option<ValidityPeriod>,
    /// The name of the issuing CA, if known.
    pub authority: Option<String>,
    /// The revocation, if the certificate is revoked.
    pub revoked: Option<Revoked>,
}

/// A trusted certificate authority (CA).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AuthorityFacts {
    /// The issuer name in its certificates.
    pub name: String,
    /// The path of the CA certificate on the observer's host.
    pub file: PathBuf,
    /// The start of its validity, in Unix milliseconds.
    pub since_ms: u64,
    /// The expiry, in Unix milliseconds.
    pub until_ms: u64,
}

impl CertificateFacts {
    /// Whether the certificate has expired, or was rejected as outside its validity period.
    pub fn is_expired(&self, now_ms: u64) -> bool {
        self.until_ms.is_none_or(|until_ms| until_ms <= now_ms)
    }
}
