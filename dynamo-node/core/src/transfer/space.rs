//! Holds transfers back while this node has no space for their records.

use crate::time::Instant;
use crate::view::View;

/// How long to wait before trying again, if the disk is not known to be below its low-water mark.
const RETRY_MS: u64 = 10_000;

/// When the store last refused a transfer's records, unless the ring has changed since.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Space(Option<Instant>);

impl Space {
    pub(super) fn refused(now: Instant) -> Self {
        Self(Some(now))
    }

    /// A transfer that brings no new record succeeds on a full disk, so only a refusal starts the wait.
    pub(super) fn is_lacking(self, view: View<'_>, now: Instant) -> bool {
        self.0.is_some_and(|at| now < at.plus_ms(RETRY_MS) || view.members.is_disk_full(view.members.me))
    }
}

/// Why this node's transfers wait, and what ends the wait.
pub(super) fn stall_reason(view: View<'_>) -> String {
    let state = view.state();
    let lost = state.members.keys().find(|&&node| state.is_lost(node)).map(|&node| state.name_of(node));
    let alternative = match (&state.transition, lost) {
        (_, Some(lost)) => {
            format!(
                ", or start a new node and run `dynamo-ctl node replace {lost} --by NEW --confirm={lost} --wait`"
            )
        }
        (Some(transition), None) if !transition.is_cancelled => {
            format!(", or run `dynamo-ctl op cancel {}`", transition.operation)
        }
        _ => String::new(),
    };
    format!("the disk is full; delete data or enlarge the disk{alternative}")
}
