//! Polls for a condition. This is the only module that sleeps, and only between polls.

use std::thread;
use std::time::{Duration, Instant};

/// The timeout for steps that normally take under a second. It can be generous, since only a failing test
/// reaches it.
pub const PATIENCE: Duration = Duration::from_mins(1);

/// The poll interval is a tenth of the time waited, within these bounds. A poll may start a program, which
/// takes CPU time from other tests.
const PAUSE_MIN: Duration = Duration::from_millis(5);
const PAUSE_MAX: Duration = Duration::from_millis(200);

/// Polls `condition` until it holds. Returns `false` on timeout.
pub fn await_until(deadline: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let begun = Instant::now();
    loop {
        if condition() {
            return true;
        }
        if begun.elapsed() >= deadline {
            return false;
        }
        thread::sleep((begun.elapsed() / 10).clamp(PAUSE_MIN, PAUSE_MAX));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_that_holds_is_seen_even_without_time() {
        assert!(await_until(Duration::ZERO, || true));
    }

    #[test]
    fn a_condition_is_looked_at_until_it_holds() {
        let mut looks = 0;
        assert!(await_until(PATIENCE, || {
            looks += 1;
            looks == 3
        }));
        assert_eq!(looks, 3);
    }

    #[test]
    fn what_never_holds_is_given_up() {
        assert!(!await_until(Duration::ZERO, || false));
    }
}
