//! The load of each range, over a period that grows as the request rate falls.

use dynamo_types::wire::telemetry::{RANGES, Sample};

use crate::model::scene::{Scene, per_second};

/// With this many requests, a range with several times the mean load stands out from chance.
const REQUESTS_WANTED: u64 = 10 * RANGES as u64;

const SECONDS_MAX: u64 = 60;

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Load {
    pub(super) gets_per_s: f64,
    pub(super) puts_per_s: f64,
    pub(super) bytes_per_s: f64,
    pub(super) stored_bytes: u64,
}

impl Load {
    pub(super) fn ops_per_s(&self) -> f64 {
        self.gets_per_s + self.puts_per_s
    }
}

pub(super) struct Window {
    /// By range.
    pub(super) loads: Vec<Load>,
    pub(super) seconds: u32,
}

impl Window {
    pub(super) fn of(scene: &Scene<'_>) -> Self {
        let mut window = match longer_period_s(scene) {
            Some(seconds) => {
                let (_, sums) = scene.app.state.history.snapshots().at(scene.moment.at_ms, seconds);
                Self::of_samples(
                    sums.iter().filter(|(node, _)| scene.is_live(**node)).map(|(_, (sum, _))| sum),
                )
            }
            None => Self::of_samples(scene.live()),
        };
        for (node, sample) in &scene.moment.samples {
            for stored in scene.stored(*node, sample) {
                if let Some(load) = window.loads.get_mut(usize::from(stored.range)) {
                    load.stored_bytes = load.stored_bytes.saturating_add(stored.bytes);
                }
            }
        }
        window
    }

    fn of_samples<'a>(samples: impl Iterator<Item = &'a Sample>) -> Self {
        let mut window = Self { loads: vec![Load::default(); RANGES], seconds: 1 };
        for sample in samples {
            window.seconds = window.seconds.max(sample.seconds);
            for range in &sample.ranges {
                let Some(load) = window.loads.get_mut(usize::from(range.range)) else { continue };
                load.gets_per_s += per_second(range.gets, sample.seconds);
                load.puts_per_s += per_second(range.puts, sample.seconds);
                load.bytes_per_s +=
                    per_second(range.read_bytes.saturating_add(range.written_bytes), sample.seconds);
            }
        }
        window
    }
}

/// `None` if the latest samples have enough requests, or none at all. An idle ring must not show an earlier load.
fn longer_period_s(scene: &Scene<'_>) -> Option<u64> {
    // Scripts expect all figures of an update to cover the same period.
    if scene.is_complete() {
        return None;
    }
    let seconds = u64::from(scene.live().map(|sample| sample.seconds).max()?);
    let ranges = scene.live().flat_map(|sample| &sample.ranges);
    let requests = ranges.map(|range| range.gets.saturating_add(range.puts)).fold(0, u64::saturating_add);
    let wanted_s = (REQUESTS_WANTED * seconds).checked_div(requests)?.min(SECONDS_MAX);
    (wanted_s > seconds).then_some(wanted_s)
}
