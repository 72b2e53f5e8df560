//! The links between zones: latency, bandwidth with a finite queue, and random loss.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use crate::zones::ZoneId;

/// A packet that would queue for longer is dropped, as by a router.
const QUEUE_MAX: Duration = Duration::from_millis(100);

/// The IPv4 and UDP headers.
pub(crate) const HEADER_BYTES: usize = 28;

/// A link with limited bandwidth or with loss has the MTU of Ethernet, so that packets count as they would there.
pub(crate) const MTU: usize = 1_500;

/// The properties of every link between two zones, in each direction.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Link {
    /// The one-way delay.
    pub latency: Duration,
    /// Zero is unlimited. All nodes and clients of a zone share it.
    pub bits_per_second: u64,
    /// The packets lost at random, per million.
    pub loss_ppm: u32,
}

impl From<Duration> for Link {
    fn from(latency: Duration) -> Self {
        Self { latency, ..Self::default() }
    }
}

#[derive(Debug)]
pub(crate) struct Links {
    link: Link,
    /// When each link will have sent its queue.
    busy_until: BTreeMap<(ZoneId, ZoneId), Instant>,
    random: u64,
}

impl Links {
    pub(crate) fn new(link: Link) -> Self {
        Self { link, busy_until: BTreeMap::new(), random: 0x9e37_79b9_7f4a_7c15 }
    }

    /// When a packet that is sent now arrives, or `None` if it is dropped.
    pub(crate) fn cross(
        &mut self,
        ends: (ZoneId, ZoneId),
        payload_bytes: usize,
        now: Instant,
    ) -> Option<Instant> {
        let Link { latency, bits_per_second, loss_ppm } = self.link;
        let bytes = payload_bytes + HEADER_BYTES;
        if (bytes > MTU && self.link != latency.into()) || self.draw() % 1_000_000 < u64::from(loss_ppm) {
            return None;
        }
        let busy_until = self.busy_until.entry(ends).or_insert(now);
        if busy_until.saturating_duration_since(now) > QUEUE_MAX {
            return None;
        }
        let nanos = (bytes as u64 * 8_000_000_000).checked_div(bits_per_second).unwrap_or(0);
        *busy_until = now.max(*busy_until) + Duration::from_nanos(nanos);
        Some(*busy_until + latency)
    }

    /// Xorshift.
    fn draw(&mut self) -> u64 {
        self.random ^= self.random << 13;
        self.random ^= self.random >> 7;
        self.random ^= self.random << 17;
        self.random
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zones::Zones;

    /// Sends 10,000 packets that are 1,250 bytes on the wire. Returns the delay of each that arrives.
    fn delays(link: Link, every: Duration) -> Vec<Duration> {
        let mut links = Links::new(link);
        let mut zones = Zones::default();
        let start = Instant::now();
        let ends = (zones.id("a"), zones.id("b"));
        let sent = (0..10_000).map(|number| start + every * number);
        sent.filter_map(|now| Some(links.cross(ends, 1_250 - HEADER_BYTES, now)? - now)).collect()
    }

    #[test]
    fn a_link_carries_its_bandwidth_and_drops_what_its_queue_cannot_hold() {
        let ms = Duration::from_millis(1);
        let link = Link { bits_per_second: 10_000_000, ..Link::default() };
        assert_eq!(delays(link, ms), vec![ms; 10_000]);
        let overloaded = delays(Link { latency: 40 * ms, ..link }, ms / 2);
        assert!((5_090..5_110).contains(&overloaded.len()), "{}", overloaded.len());
        assert_eq!(overloaded.iter().max(), Some(&(141 * ms)));
    }

    #[test]
    fn a_lossy_link_loses_its_share() {
        let arrived = delays(Link { loss_ppm: 10_000, ..Link::default() }, Duration::ZERO).len();
        assert!((9_860..9_940).contains(&arrived), "{arrived}");
    }
}
