//! Decides when a run of deletions has ended. Flushing and compacting before that would rewrite the same tables again.

use std::time::{Duration, Instant};

/// What the store has done since the last look, a second ago.
#[derive(Clone, Copy)]
pub(super) struct Activity {
    pub(super) has_removed: bool,
    /// A partition was swept, and no ring change will sweep another.
    pub(super) is_after_last_sweep: bool,
    pub(super) needs_space: bool,
}

pub(super) struct Deletions {
    /// Tombstone collection deletes in bursts, so this covers several of its passes.
    quiet: Duration,
    last: Option<Instant>,
}

impl Deletions {
    pub(super) fn new(quiet: Duration) -> Self {
        Self { quiet, last: None }
    }

    pub(super) fn have_ended(&mut self, now: Instant, activity: Activity) -> bool {
        if activity.has_removed {
            self.last = Some(now);
        } else {
            self.last.take_if(|last| {
                activity.is_after_last_sweep || activity.needs_space || now - *last >= self.quiet
            });
        }
        self.last.is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn regular_bursts_end_only_after_a_long_pause_a_sweep_or_on_a_full_disk() {
        let start = Instant::now();
        let idle = Activity { has_removed: false, is_after_last_sweep: false, needs_space: false };
        let ends = |otherwise: Activity| {
            let mut deletions = Deletions::new(Duration::from_secs(90));
            (0..999).find(|&second| {
                let activity = Activity { has_removed: second % 30 == 0 && second <= 300, ..otherwise };
                deletions.have_ended(start + Duration::from_secs(second), activity)
            })
        };
        assert_eq!(ends(idle), Some(390));
        assert_eq!(ends(Activity { is_after_last_sweep: true, ..idle }), Some(1));
        assert_eq!(ends(Activity { needs_space: true, ..idle }), Some(1));
    }
}
