//! Reports the base round-trip time of streams by the rules of the daemon's `peers/distance.rs`: a new delay counts
//! after a minute, or sooner on a new connection.

use std::collections::VecDeque;

use dynamo_core::interface::input::Input;
use dynamo_types::wire::rpc::FAR_RTT_US;

use super::World;
use crate::event::Local;

const SETTLE_SECONDS: usize = 2;
const SETTLE_SECONDS_IN_ZONE: usize = 30;
const WINDOW_SECONDS: usize = 60;
const ROUTE_CHANGE_MIN_US: u64 = 25_000;

#[derive(Debug, Default)]
pub(super) struct Distance {
    reported_us: Option<u64>,
    lowest_us: Option<u64>,
    window: VecDeque<u64>,
}

impl Distance {
    pub(super) fn is_near(&self) -> bool {
        self.reported_us < Some(FAR_RTT_US)
    }

    pub(super) fn reset(&mut self) {
        *self = Self { reported_us: self.reported_us, ..Self::default() };
    }

    /// Takes one second's sample, and returns the estimate if it has changed.
    fn measure(&mut self, sample_us: u64, is_in_zone: bool) -> Option<u64> {
        let lowest_us = *self.lowest_us.insert(self.lowest_us.unwrap_or(sample_us).min(sample_us));
        self.window.push_front(sample_us);
        self.window.truncate(WINDOW_SECONDS);
        let recent_us = *self.window.iter().min()?;
        let base_us = if recent_us > lowest_us + ROUTE_CHANGE_MIN_US { recent_us } else { lowest_us };
        let is_settled =
            self.window.len() >= if is_in_zone { SETTLE_SECONDS_IN_ZONE } else { SETTLE_SECONDS };
        let counts = is_settled || Some(base_us) < self.reported_us;
        (counts && self.reported_us.replace(base_us) != Some(base_us)).then_some(base_us)
    }
}

impl World {
    /// Samples a node's links, and schedules the next sample.
    pub(super) fn measure_distances(&mut self, from: usize) {
        self.schedule_event(from, self.machine(from).incarnation, 1_000_000, Local::Measure);
        for to in 0..self.machines.len() {
            if self.peer_incarnation(from, to).is_none() || self.is_cut(from, to) || self.is_cut(to, from) {
                continue;
            }
            let sample_us = self.round_trip_us(from, to);
            let is_in_zone = self.setup.zone_of(from) == self.setup.zone_of(to);
            if let Some(us) =
                self.streams.distances.entry((from, to)).or_default().measure(sample_us, is_in_zone)
            {
                self.handle_input(from, Input::RoundTrip(self.machine(to).me.node, us));
            }
        }
    }
}
