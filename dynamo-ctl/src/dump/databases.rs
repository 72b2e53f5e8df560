//! Asks the nodes which bucket each database of the Redis port has.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_types::redis::{DATABASES_SERVICE, buckets_of, default_buckets};

use crate::prelude::*;

/// The bucket in which imports from Redis keep a record of each bucket that they have written.
pub(crate) const RECORDS_BUCKET: &str = "import-records";

const STATUS_TIMEOUT: Duration = Duration::from_secs(3);

/// What the responding nodes report.
pub struct RedisPort {
    /// The bucket of each database. It is the default unless `is_open`.
    pub buckets: Vec<Name>,
    /// Whether a node reports an open Redis port.
    pub is_open: bool,
    /// A member that has not responded.
    silent: Option<SocketAddr>,
    /// How far the cluster's clock is ahead of this machine's.
    pub clock_offset_ms: i64,
}

/// A report is up to a second old, so a smaller difference is no evidence of clock skew.
const SKEW_MIN_MS: u64 = 2_000;

impl RedisPort {
    /// Refuses to assume the default buckets if a silent node may serve others.
    pub fn check_known(&self) -> Result<(), Problem> {
        if self.is_open {
            return Ok(());
        }
        let Some(address) = self.silent else { return Ok(()) };
        Err(Problem::refused("cannot tell which buckets the Redis port serves; nothing was changed")
            .because(format!("{address} did not respond, and no other node has that port open")))
    }

    pub async fn find(members: &Members) -> Result<Self, Problem> {
        let asked_ms = now_ms();
        let mut reports = members.statuses_of(STATUS_TIMEOUT, |_| true).await;
        if reports.iter().all(|(_, report)| report.is_err())
            && let Some((address, Err(error))) = reports.pop()
        {
            return Err(node_error(address, error));
        }
        let mut lists = BTreeMap::new();
        let mut offsets = Vec::new();
        for (address, report) in &reports {
            let Ok(report) = report else { continue };
            lists.extend(report.services.get(DATABASES_SERVICE).map(|list| (list, address)));
            if report.wall_ms > 0 {
                offsets.extend(report.wall_ms.checked_signed_diff(asked_ms));
            }
        }
        if lists.len() > 1 {
            let lists: Vec<_> = lists.iter().map(|(list, address)| format!("{address} has {list}")).collect();
            return Err(Problem::new(
                Exit::Refused,
                "refused",
                "the nodes differ in gateway.databases; nothing was changed",
            )
            .because(lists.join("; "))
            .with_hint("give all nodes the same list"));
        }
        offsets.sort_unstable();
        let median = offsets.get(offsets.len() / 2).copied();
        let buckets = lists.keys().next().and_then(|list| buckets_of(list));
        Ok(Self {
            is_open: buckets.is_some(),
            silent: reports.iter().find(|(_, report)| report.is_err()).map(|(address, _)| *address),
            buckets: buckets.unwrap_or_else(default_buckets),
            clock_offset_ms: median.filter(|offset| offset.unsigned_abs() >= SKEW_MIN_MS).unwrap_or(0),
        })
    }
}
