//! Groups slow requests into stalls, and notes what else happened during each.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::{Duration, SystemTime};

use super::control::Delay;
use super::threads::{Activity, Role};
use crate::load::{SLOW, SlowRequest};

/// A period in which some request was always overdue.
#[derive(Debug, PartialEq)]
pub(super) struct Stall {
    pub(super) period: Range<SystemTime>,
    /// The longest of the slow requests, or zero.
    pub(super) get: Duration,
    pub(super) put: Duration,
    /// The control's longest delays.
    pub(super) control_sync: Duration,
    pub(super) control_wake: Duration,
    /// The work of Dynamo's nodes.
    pub(super) background: BTreeSet<Role>,
}

impl Stall {
    /// Whether the disk or the processors delayed the control too.
    pub(super) fn is_shared(&self) -> bool {
        self.control_sync.max(self.control_wake) >= SLOW / 2
    }

    fn overlaps(&self, other: &Range<SystemTime>) -> bool {
        self.period.start <= other.end && other.start <= self.period.end
    }
}

pub(super) fn find(mut slow: Vec<SlowRequest>, control: &[Delay], activities: &[Activity]) -> Vec<Stall> {
    slow.sort_by_key(|request| request.due);
    let mut stalls: Vec<Stall> = Vec::new();
    for request in slow {
        let period = request.due..request.due + request.latency;
        let mut stall = stalls.pop_if(|last| last.overlaps(&period)).unwrap_or_else(|| Stall {
            period: period.clone(),
            get: Duration::ZERO,
            put: Duration::ZERO,
            control_sync: Duration::ZERO,
            control_wake: Duration::ZERO,
            background: BTreeSet::new(),
        });
        stall.period.end = stall.period.end.max(period.end);
        let longest = if request.is_get { &mut stall.get } else { &mut stall.put };
        *longest = request.latency.max(*longest);
        stalls.push(stall);
    }
    for stall in &mut stalls {
        for delay in control {
            if stall.overlaps(&(delay.due..delay.due + delay.wake + delay.sync)) {
                stall.control_sync = stall.control_sync.max(delay.sync);
                stall.control_wake = stall.control_wake.max(delay.wake);
            }
        }
        let during = activities.iter().filter(|activity| stall.overlaps(&activity.period));
        stall.background = during.map(|activity| activity.role).collect();
    }
    stalls
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    fn ms(count: u64) -> Duration {
        Duration::from_millis(count)
    }

    fn at(count: u64) -> SystemTime {
        UNIX_EPOCH + ms(count)
    }

    #[test]
    fn overlapping_requests_form_one_stall_with_what_happened_meanwhile() {
        let request = |due, latency, is_get| SlowRequest { due: at(due), latency: ms(latency), is_get };
        let slow = vec![request(900, 70, false), request(110, 60, true), request(100, 200, false)];
        let control = [
            Delay { due: at(120), wake: ms(1), sync: ms(150) },
            Delay { due: at(500), wake: ms(90), sync: ms(1) },
        ];
        let activities = [Activity { period: at(880)..at(930), role: Role::Flush }];
        let [first, second] = find(slow, &control, &activities).try_into().unwrap();
        assert_eq!((&first.period, first.get, first.put), (&(at(100)..at(300)), ms(60), ms(200)));
        assert!(first.is_shared() && first.background.is_empty(), "{first:?}");
        assert!(!second.is_shared() && second.background == [Role::Flush].into(), "{second:?}");
    }
}
