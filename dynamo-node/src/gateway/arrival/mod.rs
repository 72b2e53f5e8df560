//! Dates each command, so that a delayed one does not undo a later write (rule P22).
//!
//! A command normally counts from its start. Otherwise every command of a deep pipeline would be late. Input that waited
//! through a stall counts from before the stall, because its client may have given up and moved on.

mod socket;

use std::cell::Cell;
use std::time::Duration;

use dynamo_types::wire::rpc::LATE_MS;
use tokio::time::Instant;

pub(super) use self::socket::{DatedSocket, Input};
use super::backend::{TIMEOUT, now_us};

pub(super) const LATE: Duration = Duration::from_millis(LATE_MS);

/// Load alone rarely stalls a command for this long.
const LONG_STALL: Duration = Duration::from_secs(1);

/// The time that it takes to work off the input behind a short stall ages that input only up to this. A put that is over
/// 5 s old needs a second round, and can then overtake the next one.
const BACKLOG_AGE_MAX: Duration = Duration::from_secs(3);

/// The resolution of last-writer-wins stamps.
const STAMP_STEP: Duration = Duration::from_micros(1);

tokio::task_local! {
    /// The arrival of the command that a task runs. All its steps share it.
    static ARRIVAL: Cell<Arrival>;
}

/// When some input reached this host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Receipt {
    pub(super) earliest: Instant,
    latest: Instant,
}

impl Receipt {
    pub(super) fn at(time: Instant) -> Self {
        Self { earliest: time, latest: time }
    }
}

/// The time from which a command counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Arrival {
    pub(super) at: Instant,
    /// The same by the local wall clock, in Unix microseconds.
    pub(super) wall_us: u64,
    /// A version with a later stamp may really be older than the command.
    pub(super) is_uncertain: bool,
    /// One of its steps was retried after a fault, so the others have not only queued.
    pub(super) has_met_fault: bool,
}

impl Arrival {
    pub(super) fn now() -> Self {
        Self { at: Instant::now(), wall_us: now_us(), is_uncertain: false, has_met_fault: false }
    }

    /// That of the current command. Work that belongs to no command arrives now.
    pub(super) fn current() -> Self {
        ARRIVAL.try_with(Cell::get).unwrap_or_else(|_| Self::now())
    }

    /// Runs the command that has this arrival.
    pub(super) fn scope<F: Future>(self, command: F) -> impl Future<Output = F::Output> {
        ARRIVAL.scope(Cell::new(self), command)
    }

    pub(super) fn age_ms(self) -> u32 {
        u32::try_from(self.at.elapsed().as_millis()).unwrap_or(u32::MAX)
    }

    /// Reads no clock, so that times a microsecond apart get different stamps.
    fn wall_us_at(self, at: Instant) -> u64 {
        let micros = |duration: Duration| u64::try_from(duration.as_micros()).unwrap_or(u64::MAX);
        self.wall_us.saturating_add(micros(at - self.at)).saturating_sub(micros(self.at - at))
    }
}

/// Notes that a step of the current command has met a fault.
pub(super) fn note_fault() {
    _ = ARRIVAL.try_with(|current| current.set(Arrival { has_met_fault: true, ..current.get() }));
}

/// Ends a command that may have written any key, for a long time. The core stamps an old write later than its arrival
/// (rule P5), so the commands behind it would otherwise take its writes for later ones.
pub(super) fn catch_up(input: &Input) {
    let mut arrival = Arrival::current();
    let at = arrival.at + arrival.at.elapsed().saturating_sub(BACKLOG_AGE_MAX);
    arrival.wall_us = arrival.wall_us_at(at);
    arrival.at = at;
    _ = ARRIVAL.try_with(|current| current.set(arrival));
    input.count_from(at);
}

/// Dates commands that start one after another.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Timeline {
    last_start: Option<Instant>,
    last_arrival: Option<Instant>,
    stall: Option<Stall>,
}

/// A time in which input was waiting, and no command started.
#[derive(Debug, Clone, Copy)]
struct Stall {
    end: Arrival,
    age_max: Duration,
}

impl Timeline {
    /// Dates a command that starts `now`.
    pub(super) fn start(&mut self, receipt: Receipt, now: Arrival) -> Arrival {
        let received = receipt.earliest;
        let waiting_since = self.last_start.map_or(received, |start| start.max(received));
        let earliest = self.last_arrival.map_or(received, |last| received.max(last + STAMP_STEP));
        let waited = now.at - waiting_since;
        if waited >= LATE {
            let was_long = |stall: Stall| received <= stall.end.at && stall.age_max == Duration::MAX;
            let is_long = waited >= LONG_STALL || self.stall.is_some_and(was_long);
            let age_max = if is_long { Duration::MAX } else { BACKLOG_AGE_MAX.max(now.at - earliest) };
            self.stall = Some(Stall { end: now, age_max });
        }
        let arrival = match self.stall {
            Some(Stall { end, age_max }) if received <= end.at => {
                let at = earliest + (now.at - earliest).saturating_sub(age_max);
                // The core stamps a write of that age later than its arrival (rule P5).
                let follows_old_write = self.last_arrival.is_some_and(|last| now.at - last >= TIMEOUT);
                let is_uncertain = follows_old_write || receipt.latest - at >= LATE;
                Arrival { at, wall_us: end.wall_us_at(at), is_uncertain, ..now }
            }
            _ => now,
        };
        self.last_start = Some(now.at);
        self.last_arrival = Some(arrival.at);
        arrival
    }

    /// Makes the next command follow those of `other` too.
    pub(super) fn follow(&mut self, other: &Self) {
        self.last_start = self.last_start.max(other.last_start);
        self.last_arrival = self.last_arrival.max(other.last_arrival);
        self.stall = self.stall.into_iter().chain(other.stall).max_by_key(|stall| stall.end.at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts commands that were received and started at these milliseconds. Returns their stamps in microseconds.
    fn stamps(commands: impl IntoIterator<Item = (u64, u64)>) -> Vec<u64> {
        let zero = Instant::now();
        let at = |ms| zero + Duration::from_millis(ms);
        let mut timeline = Timeline::default();
        let start = |(received_ms, started_ms)| {
            let now = Arrival { at: at(started_ms), wall_us: started_ms * 1_000, ..Arrival::now() };
            timeline.start(Receipt::at(at(received_ms)), now).wall_us
        };
        commands.into_iter().map(start).collect()
    }

    #[test]
    fn a_steady_pipeline_is_never_late() {
        assert_eq!(stamps([(0, 0), (0, 300), (0, 600), (0, 900)]), [0, 300_000, 600_000, 900_000]);
    }

    #[test]
    fn input_behind_a_stall_counts_from_before_it_but_not_from_before_its_receipt() {
        let commands = [(0, 100), (0, 2_000), (0, 2_001), (1_500, 2_002), (2_001, 2_003)];
        assert_eq!(stamps(commands), [100_000, 100_001, 100_002, 1_500_000, 2_003_000]);
    }

    #[test]
    fn only_a_long_stall_makes_a_backlog_very_old() {
        let last_stamp = |stall_ms| {
            let backlog = (stall_ms..=10_000).step_by(100).map(|started_ms| (0, started_ms));
            stamps([(0, 0)].into_iter().chain(backlog)).pop()
        };
        assert_eq!([last_stamp(500), last_stamp(1_000)], [Some(7_000_000), Some(91)]);
    }

    #[test]
    fn input_that_arrived_during_a_pause_has_an_uncertain_date() {
        let before = Instant::now();
        let now = Arrival { at: before + 3 * LATE, ..Arrival::now() };
        let arrival = Timeline::default().start(Receipt { earliest: before, latest: now.at }, now);
        assert_eq!((arrival.at, arrival.is_uncertain), (before, true));
    }
}
