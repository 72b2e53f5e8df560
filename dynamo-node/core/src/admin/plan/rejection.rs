//! The error for a rejected change: what is wrong, that nothing was done, and what to try.

use dynamo_types::error::Failure;

/// Explains leave, replace and remove. Appended to errors that may come from confusing them.
pub(super) const REMOVAL_HELP: &str = "(leave: decommission a live node after streaming its data; replace: give a dead node's \
     partitions to a new node; remove: drop a dead node and rebuild its replicas on the others)";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Rejection {
    kind: Kind,
    what: String,
    hint: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Conflict,
    Refused,
}

impl Rejection {
    /// The changes conflict with the current state.
    pub(super) fn conflict(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { kind: Kind::Conflict, what: what.into(), hint: hint.into() }
    }

    /// The changes are not allowed.
    pub(super) fn refused(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { kind: Kind::Refused, what: what.into(), hint: hint.into() }
    }

    /// The error for changes that were to be staged.
    pub(super) fn not_staged(self) -> Failure {
        Failure::NotStaged { reason: self.what, hint: self.hint, is_conflict: self.kind == Kind::Conflict }
    }

    /// Formats the error for the administrator. `consequence` states what was not done.
    pub(super) fn into_failure(self, consequence: &str) -> Failure {
        let reason = format!("{}: {consequence}; {}", self.what, self.hint);
        match self.kind {
            Kind::Conflict => Failure::Conflict { reason },
            Kind::Refused => Failure::Refused { reason },
        }
    }
}
