//! Samples the send queue to one peer: for the core, which avoids a full link, and for reports.

use std::collections::VecDeque;
use std::time::Duration;

use dynamo_core::interface::message::Backlog;
use dynamo_transport::QueueDelay;
use dynamo_types::wire::node::SendQueue;

const WINDOW_SECONDS: usize = 30;
const DELAY_SECONDS: usize = 5;

/// Shorter delays are scheduling, which the core need not know about.
const DELAY_MIN: Duration = Duration::from_millis(20);

#[derive(Debug, Default)]
pub(super) struct BacklogMeter {
    reported: Backlog,
    current: Second,
    /// The latest first.
    seconds: VecDeque<Second>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Second {
    delay_ms: u64,
    was_full: bool,
}

impl BacklogMeter {
    /// Takes a reading. Returns it if the core has yet to learn of it.
    pub(super) fn sample(&mut self, delay: QueueDelay, round_trip_ms: u64) -> Option<Backlog> {
        let [control_ms, values_ms, bulk_ms] = [delay.control, delay.values, delay.bulk]
            .map(|delay| if delay < DELAY_MIN { 0 } else { delay.as_millis().try_into().unwrap_or(u32::MAX) })
            .map(u64::from);
        let backlog = Backlog { control_ms, values_ms, bulk_ms };
        self.current.delay_ms = self.current.delay_ms.max(backlog.longest_ms());
        self.current.was_full |= backlog.is_full(round_trip_ms);
        (std::mem::replace(&mut self.reported, backlog) != backlog).then_some(backlog)
    }

    /// Ends a second. The queue to a peer that is not up says nothing about the link's capacity.
    pub(super) fn end_second(&mut self, is_up: bool) {
        let second = std::mem::take(&mut self.current);
        if !is_up {
            self.seconds.iter_mut().take(DELAY_SECONDS).for_each(|second| *second = Second::default());
        }
        self.seconds.push_front(if is_up { second } else { Second::default() });
        self.seconds.truncate(WINDOW_SECONDS);
    }

    pub(super) fn describe(&self, expired: u64) -> SendQueue {
        let mut queue = SendQueue::default();
        let recent = self.seconds.iter().take(DELAY_SECONDS).map(|second| second.delay_ms);
        queue.delay_us = recent.max().unwrap_or(0) * 1_000;
        queue.full_seconds = self.seconds.iter().filter(|second| second.was_full).count() as u64;
        queue.expired = expired;
        queue
    }
}
