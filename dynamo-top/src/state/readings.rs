//! Each node's use of resources in the last hour, joined from the five minutes that it reports.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use dynamo_types::wire::observed::evidence::{Evidence, READING_SECONDS, Reading};
use dynamo_types::wire::service::TARGET_US;

pub const READING_MS: u64 = READING_SECONDS * 1_000;

const KEPT: usize = 720;

#[derive(Debug, Clone, Default)]
pub struct Readings(BTreeMap<SocketAddr, History>);

#[derive(Debug, Clone, Default)]
struct History {
    /// Oldest first, each with the Unix time at which it ended.
    readings: VecDeque<(u64, Reading)>,
    cores: u32,
    settings: BTreeMap<String, String>,
}

impl Readings {
    /// Records a report that arrived at `at_ms`.
    pub fn ingest(&mut self, at_ms: u64, from: SocketAddr, evidence: Evidence) {
        let history = self.0.entry(from).or_default();
        for reading in evidence.readings {
            let ended_ms = at_ms.saturating_sub(reading.age_ms);
            // The time of a known reading varies with the delay of each report.
            if history.readings.back().is_none_or(|(last_ms, _)| ended_ms > last_ms + READING_MS / 2) {
                history.readings.push_back((ended_ms, reading));
            }
        }
        history.readings.drain(..history.readings.len().saturating_sub(KEPT));
        history.cores = evidence.cores;
        history.settings = evidence.settings;
    }

    /// What a node would have reported at some time, with the readings of the preceding `span_ms`.
    pub fn at(&self, address: SocketAddr, at_ms: u64, span_ms: u64) -> Option<Evidence> {
        let History { readings, cores, settings } = self.0.get(&address)?;
        let aged = readings.iter().filter_map(|(ended_ms, reading)| {
            Some(Reading {
                age_ms: at_ms.checked_sub(*ended_ms).filter(|age_ms| *age_ms < span_ms)?,
                ..*reading
            })
        });
        Some(Evidence {
            readings: aged.collect(),
            cores: *cores,
            settings: settings.clone(),
            ..Evidence::default()
        })
    }

    /// The stalls that made clients late since some time: the middle of each one's reading, and its microseconds.
    pub fn stalls_since(&self, from_ms: u64) -> impl Iterator<Item = (u64, u64)> {
        let recent = self.0.values().flat_map(move |history| {
            history.readings.iter().rev().take_while(move |(ended_ms, _)| *ended_ms >= from_ms)
        });
        let stalls = recent.filter(|(_, reading)| reading.stall_us >= TARGET_US && reading.requests > 0);
        stalls.map(|(ended_ms, reading)| (ended_ms.saturating_sub(READING_MS / 2), reading.stall_us))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn overlapping_reports_give_each_reading_once() {
        let address = SocketAddr::from(([127, 0, 0, 1], 1));
        let report = |ages: [u64; 2]| {
            let reading = |age_ms| Reading { age_ms, stall_us: 500_000, requests: 1, ..Reading::default() };
            Evidence { readings: ages.map(reading).into(), ..Evidence::default() }
        };
        let mut readings = Readings::default();
        readings.ingest(100_000, address, report([6_000, 1_000]));
        readings.ingest(105_300, address, report([6_000, 1_000]));
        let ages = |at_ms| {
            Vec::from_iter(readings.at(address, at_ms, 60_000).unwrap().readings.iter().map(|it| it.age_ms))
        };
        assert_eq!(ages(105_000), [11_000, 6_000, 700]);
        assert_eq!(ages(100_000), [6_000, 1_000]);
        assert_eq!(readings.stalls_since(98_000).count(), 2);
    }
}
