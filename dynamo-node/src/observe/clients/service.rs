//! The outcomes of the node's own requests, by second, for as long as telemetry is kept.

use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

use dynamo_types::error::ErrorCode;
use dynamo_types::wire::observed::evidence::Evidence;
use dynamo_types::wire::service::{Outcomes, PRESENT_SECONDS, ServiceReport, TARGET_US, WINDOW_SECONDS};
use dynamo_types::wire::telemetry::Resolution;

use super::window::Moment;
use super::{Clients, Meter, lock};

/// How often the runtime checks that it is running.
pub(super) const PULSE: Duration = Duration::from_millis(100);

/// Errors that say what a key holds. The operation behind them succeeded.
const ANSWERS: [ErrorCode; 6] = [
    ErrorCode::NotFound,
    ErrorCode::PreconditionFailed,
    ErrorCode::Siblings,
    ErrorCode::WrongType,
    ErrorCode::NotAnInteger,
    ErrorCode::Overflow,
];

/// Whether a request reads or writes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Read,
    Write,
}

impl RequestKind {
    fn of(self, report: &mut ServiceReport) -> &mut Outcomes {
        match self {
            Self::Read => &mut report.reads,
            Self::Write => &mut report.writes,
        }
    }

    /// Counts one request.
    pub(super) fn count(self, report: &mut ServiceReport, took_us: u64, error: Option<ErrorCode>) {
        let outcomes = self.of(report);
        if error.is_some_and(is_failure) {
            outcomes.failed += 1;
        } else if took_us > TARGET_US {
            outcomes.late += 1;
        } else {
            outcomes.timely += 1;
        }
    }
}

fn is_failure(code: ErrorCode) -> bool {
    !ANSWERS.contains(&code)
}

/// Idle seconds take no space.
#[derive(Debug, Default)]
pub(super) struct ServiceLog {
    /// Each with the uptime at its start, oldest first.
    slots: VecDeque<(u64, ServiceReport)>,
    /// The older counts, in slots of ten seconds.
    older: VecDeque<(u64, ServiceReport)>,
}

impl ServiceLog {
    pub(super) fn add(&mut self, counts: &ServiceReport, now: Moment) {
        if *counts == ServiceReport::default() {
            return;
        }
        let second = now.uptime_ms / 1_000;
        add_to(&mut self.slots, second, counts);
        let has_expired =
            |resolution: Resolution, at: u64| at + resolution.kept() * resolution.seconds() < second;
        while let Some((at, old)) = self.slots.pop_front_if(|(at, _)| has_expired(Resolution::Second, *at)) {
            add_to(&mut self.older, at - at % Resolution::Ten.seconds(), &old);
        }
        while self.older.pop_front_if(|(at, _)| has_expired(Resolution::Ten, *at)).is_some() {}
    }

    fn sum(&self, seconds: u32, now: Moment) -> ServiceReport {
        let second = now.uptime_ms / 1_000;
        let from = second.saturating_sub(seconds.into());
        let present = second.saturating_sub(PRESENT_SECONDS.into())..second;
        let newest_first = self.slots.iter().rev().chain(self.older.iter().rev());
        let mut sum = ServiceReport::default();
        for (at, counts) in newest_first.take_while(|(at, _)| *at >= from) {
            sum.absorb(counts);
            if present.contains(at) {
                sum.present_reads.absorb(&counts.reads);
                sum.present_writes.absorb(&counts.writes);
            }
            let troubles =
                counts.reads.missed() + counts.writes.missed() + counts.stalls + counts.refused_connections;
            if troubles > 0 {
                sum.calm_ms.get_or_insert(now.uptime_ms.saturating_sub((at + 1) * 1_000));
            }
        }
        sum
    }
}

/// Threads read the clock before they take the ledger's lock, so `at` can be just before the last slot.
fn add_to(slots: &mut VecDeque<(u64, ServiceReport)>, at: u64, counts: &ServiceReport) {
    match slots.back_mut() {
        Some((last, sum)) if *last >= at => sum.absorb(counts),
        _ => slots.push_back((at, *counts)),
    }
}

impl Clients {
    /// The response to `Query::Service`. It lacks the running second, since collecting locks every connection.
    pub(crate) fn service(&self, seconds: u32) -> ServiceReport {
        lock(&self.ledger).service.sum(seconds, self.now())
    }

    /// Records the time between two pulses. A stall begins, on average, halfway between them.
    pub(super) fn pulse(&self, gap: Duration) {
        let stall_us = u64::try_from(gap.saturating_sub(PULSE / 2).as_micros()).unwrap_or(u64::MAX);
        if stall_us >= TARGET_US {
            let stall =
                ServiceReport { stalls: 1, longest_stall_ms: stall_us / 1_000, ..ServiceReport::default() };
            lock(&self.ledger).service.add(&stall, self.now());
        }
        // A punctual pulse must read as no stall, so a short one counts only from the time when the pulse was due.
        let overdue_us = u64::try_from(gap.saturating_sub(PULSE).as_micros()).unwrap_or(u64::MAX);
        self.longest_stall_us.fetch_max(if gap >= 2 * PULSE { stall_us } else { overdue_us }, Relaxed);
    }

    pub(in crate::observe) fn take_longest_stall_us(&self) -> u64 {
        self.longest_stall_us.swap(0, Relaxed)
    }

    /// The part of the response to `Query::Evidence` that is about requests.
    pub(crate) fn evidence(&self) -> Evidence {
        let (requests, window_ms) = self.request_sample.report(Instant::now());
        Evidence { window_ms, requests, service: self.service(WINDOW_SECONDS), ..Evidence::default() }
    }
}

impl Meter {
    /// Counts a line of a bulk request that ended with an error. Its operation counts an answer.
    pub(crate) fn count_error(&self, kind: RequestKind, code: ErrorCode) {
        if is_failure(code) {
            kind.count(&mut self.tally().service, 0, Some(code));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: u64) -> Moment {
        Moment { uptime_ms: second * 1_000, wall_ms: 0 }
    }

    #[test]
    fn errors_are_misses_unless_they_describe_the_key() {
        let mut report = ServiceReport::default();
        for code in
            [ErrorCode::NotFound, ErrorCode::PreconditionFailed, ErrorCode::Busy, ErrorCode::OverQuota]
        {
            RequestKind::Write.count(&mut report, 0, Some(code));
        }
        RequestKind::Write.count(&mut report, TARGET_US, None);
        RequestKind::Write.count(&mut report, TARGET_US + 1, None);
        assert_eq!(report.writes, Outcomes { timely: 3, late: 1, failed: 2 });
    }

    #[test]
    fn any_period_of_the_last_six_hours_can_be_summed() {
        let mut log = ServiceLog::default();
        for second in 0..30_000 {
            let failed = u64::from(second == 29_969);
            let writes = Outcomes { timely: 1, late: 0, failed };
            log.add(&ServiceReport { writes, ..ServiceReport::default() }, at(second));
        }
        let sum = |seconds| log.sum(seconds, at(30_000));
        assert_eq!(sum(10).writes, Outcomes { timely: 10, late: 0, failed: 0 });
        assert_eq!(sum(10).present_writes.timely, 5);
        assert_eq!(sum(10).calm_ms, None);
        assert_eq!(sum(60).calm_ms, Some(30_000));
        assert_eq!(sum(3_600).writes.timely, 3_600);
        assert_eq!(sum(u32::MAX).writes.timely, 6 * 3_600);
        assert!(log.slots.len() + log.older.len() < 3_100);
    }
}
