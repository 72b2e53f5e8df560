//! The slow requests of all nodes, in bounded memory. Bursts are thinned to their slowest requests before any
//! second is dropped entirely.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use dynamo_types::wire::observed::slowlog::{SlowLogPage, SlowRequest};

const CAPACITY: usize = 4_096;

/// Requests per second that survive thinning.
const KEPT_PER_SECOND: usize = 4;

/// Slow requests by the second in which they ended.
#[derive(Debug, Clone, Default)]
pub struct SlowLog {
    /// The threshold that was reported last; `None` if no node has a slow log.
    pub threshold_us: Option<u64>,
    /// Slowest first.
    seconds: BTreeMap<u64, Vec<SlowRequest>>,
    len: usize,
}

impl SlowLog {
    /// Adds a page of a node whose clock is `behind_ms` behind. Duplicates are ignored.
    pub fn ingest(&mut self, page: SlowLogPage, behind_ms: i64) {
        self.threshold_us = Some(page.threshold_us);
        for mut request in page.entries {
            request.at_ms = request.at_ms.saturating_add_signed(behind_ms);
            let second = self.seconds.entry(request.at_ms / 1_000).or_default();
            if !second.iter().any(|known| known.id == request.id && known.node == request.node) {
                second.insert(second.partition_point(|known| known.total_us >= request.total_us), request);
                self.len += 1;
            }
        }
        for second in self.seconds.values_mut() {
            if self.len <= CAPACITY {
                return;
            }
            self.len -= second.len().saturating_sub(KEPT_PER_SECOND);
            second.truncate(KEPT_PER_SECOND);
            second.shrink_to_fit();
        }
        while self.len > CAPACITY
            && let Some((_, second)) = self.seconds.pop_first()
        {
            self.len -= second.len();
        }
    }

    /// The newest second first, and within each the slowest.
    pub fn before(&self, to_ms: u64) -> impl Iterator<Item = &SlowRequest> {
        self.seconds.range(..to_ms.div_ceil(1_000)).rev().flat_map(|(_, second)| second)
    }

    /// The requests of some whole seconds, slowest first.
    pub fn between(&self, from_ms: u64, to_ms: u64) -> Vec<&SlowRequest> {
        let mut requests: Vec<_> =
            self.before(to_ms).take_while(|request| request.at_ms >= from_ms).collect();
        requests.sort_by_key(|request| Reverse(request.total_us));
        requests
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_keeps_the_slowest_of_each_second_within_the_bound() {
        let mut log = SlowLog::default();
        for second in 0..1_100 {
            let mut page = SlowLogPage::default();
            for id in (0..10).chain(0..10) {
                let mut request = SlowRequest::default();
                request.id = id;
                request.at_ms = second * 1_000;
                request.total_us = id;
                page.entries.push(request);
            }
            log.ingest(page, 0);
        }
        assert_eq!(log.before(u64::MAX).count(), CAPACITY);
        let kept: Vec<_> = log.between(500_000, 501_000).iter().map(|request| request.total_us).collect();
        assert_eq!(kept, [9, 8, 7, 6]);
    }
}
