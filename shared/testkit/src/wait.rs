//! Polls for a condition. This is the only module that sleeps, and only between polls.

use std::thread;
use std::time::{Duration, Instant};

/// The timeout for steps that normally take under a second. It can be generous, since only a failing test
/// reaches it.
pub const TIMEOUT: Duration = Duration::from_mins(1);

/// The poll interval is a tenth of the time waited, within these bounds. A poll may start a program, which
/// takes CPU time from other tests.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Polls `condition` until it holds. Returns `false` on timeout.
pub fn await_until(deadline: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let started = Instant::now();
    loop {
        if condition() {
            return true;
        }
        if started.elapsed() >= deadline {
            return false;
        }
        thread::sleep((started.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn condition_is_checked_even_with_a_zero_timeout() {
        assert!(await_until(Duration::ZERO, || true));
    }

    #[test]
    fn polls_until_the_condition_holds() {
        let mut polls = 0;
        assert!(await_until(TIMEOUT, || {
            polls += 1;
            polls == 3
        }));
        assert_eq!(polls, 3);
    }

    #[test]
    fn returns_false_on_timeout() {
        assert!(!await_until(Duration::ZERO, || false));
    }
}
