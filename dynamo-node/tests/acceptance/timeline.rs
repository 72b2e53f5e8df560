//! Records request latencies and test events. They are printed, but never asserted.

use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// Requests that start this soon after an event are attributed to it.
const EVENT_WINDOW: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct Timeline(Mutex<Entries>);

#[derive(Debug, Default)]
struct Entries {
    requests: Vec<(Instant, Duration)>,
    events: Vec<(Instant, String)>,
}

impl Timeline {
    /// Records a request that has just ended.
    pub(crate) fn took(&self, began: Instant) {
        let entries = &mut *self.0.lock().unwrap_or_else(PoisonError::into_inner);
        entries.requests.push((began, began.elapsed()));
    }

    /// Records an event that is about to happen.
    pub(crate) fn log_event(&self, what: String) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).events.push((Instant::now(), what));
    }

    /// Prints the overall latencies, and those of the requests in flight during the second after each event.
    #[expect(clippy::print_stderr, reason = "it is for the person who runs the test")]
    pub(crate) fn print(&self) {
        let entries = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        eprintln!("{:>8}  {:<20} {}", "s", "all", summary(entries.requests.iter().map(|request| request.1)));
        let start = entries.requests.iter().map(|request| request.0).min();
        for (at, what) in &entries.events {
            let near = entries
                .requests
                .iter()
                .filter(|(began, took)| *began < *at + EVENT_WINDOW && *began + *took >= *at);
            let since = start.map_or(0.0, |start| (*at - start).as_secs_f64());
            eprintln!("{since:>8.1}  {what:<20} {}", summary(near.map(|request| request.1)));
        }
    }
}

fn summary(requests: impl Iterator<Item = Duration>) -> String {
    let mut took: Vec<Duration> = requests.collect();
    took.sort();
    let at = |permille: usize| {
        let took = took.get(took.len().saturating_sub(1) * permille / 1000);
        took.map_or(0, Duration::as_millis)
    };
    format!("{:>6} requests, ms: p50 {}, p99 {}, longest {}", took.len(), at(500), at(990), at(1000))
}
