//! Sizes the window of a bulk transfer to the bandwidth-delay product of its link.
//!
//! By Little's law, a link holds as much as completes in one round-trip time. A window that is larger than the
//! local one by just that amount keeps a distant link busy, and queues no more ahead of requests than the
//! local one does, except briefly while it opens. On a link without distance it adds nothing.
//!
//! A transfer's window grows by the amount that completed in the last round trip. That fills the link, without building a
//! queue that requests would wait behind. Hints, streamed pages and partitions under comparison each have a limit, which
//! bounds the memory. Records come from a near owner if one has them.

use std::collections::BTreeMap;

use crate::time::Instant;

/// What has completed within the last round-trip time, in records or bytes.
#[derive(Debug, Default)]
pub(crate) struct InTransit {
    /// Amounts by the millisecond in which they stop counting.
    recent: BTreeMap<u64, usize>,
    total: usize,
}

impl InTransit {
    /// Records an amount that has crossed a link with this round-trip time.
    pub(crate) fn completed(&mut self, now: Instant, round_trip_ms: u64, amount: usize) {
        if round_trip_ms > 0 && amount > 0 {
            self.expire(now);
            *self.recent.entry(ms(now) + round_trip_ms).or_default() += amount;
            self.total += amount;
        }
    }

    /// The window: `local` and what the link holds, but at most `max`.
    pub(crate) fn window(&mut self, now: Instant, local: usize, max: usize) -> usize {
        self.expire(now);
        local.saturating_add(self.total).min(max)
    }

    fn expire(&mut self, now: Instant) {
        while let Some(entry) = self.recent.first_entry().filter(|entry| *entry.key() <= ms(now)) {
            self.total -= entry.remove();
        }
    }
}

fn ms(instant: Instant) -> u64 {
    instant.since_ms(Instant::default())
}

#[cfg(test)]
mod tests {
    use std::collections::VecDeque;

    use super::*;

    /// Sends over a link that carries `per_ms` units a millisecond. Returns how many arrive in the tenth
    /// second, and the longest queue before the link in that second.
    fn transfer(round_trip_ms: u64, per_ms: usize) -> (usize, usize) {
        let mut transit = InTransit::default();
        let mut link = VecDeque::new();
        let mut in_flight = 0;
        let mut queued = 0;
        let mut queued_max = 0;
        let mut arrived = 0;
        for ms in 0..10_000 {
            let now = Instant(ms * 1_000);
            if let Some((_, amount)) = link.pop_front_if(|(due, _)| *due <= ms) {
                transit.completed(now, round_trip_ms, amount);
                in_flight -= amount;
                arrived += if ms >= 9_000 { amount } else { 0 };
            }
            let more = transit.window(now, 500, 8_000).saturating_sub(in_flight);
            in_flight += more;
            queued += more;
            assert!(queued <= 2 * 500, "while the window opens: {queued}");
            queued_max = if ms >= 9_000 { queued_max.max(queued) } else { 0 };
            let sent = queued.min(per_ms);
            queued -= sent;
            link.push_back((ms + round_trip_ms + 1, sent));
        }
        (arrived, queued_max)
    }

    #[test]
    fn a_link_is_kept_busy_and_its_queue_does_not_grow_with_distance() {
        for (round_trip_ms, per_ms) in [(0, 50), (80, 50), (80, 1), (300, 10)] {
            let (arrived, queued_max) = transfer(round_trip_ms, per_ms);
            assert_eq!(arrived, per_ms * 1_000, "{round_trip_ms} ms");
            assert!(queued_max <= 500, "{round_trip_ms} ms: {queued_max}");
        }
    }

    #[test]
    fn the_window_has_a_limit_and_closes_when_nothing_completes() {
        let mut transit = InTransit::default();
        transit.completed(Instant(0), 80, 1_000);
        assert_eq!(transit.window(Instant(79_000), 10, 100), 100);
        assert_eq!(transit.window(Instant(80_000), 10, 100), 10);
    }
}
