//! The error for a rejected change: what is wrong, that nothing was done, and what to try.
//!
//! `dynamo-ctl` splits off the hint at `: nothing was staged; `, so that text must not change.

use shared::error::Failure;

/// What tells leave, replace and remove apart; said wherever one may have been meant for another.
pub(super) const WAYS_TO_LEAVE: &str = "(leave: decommission a live node after streaming its data; replace: give a dead node's \
     partitions to a new node; remove: drop a dead node and rebuild its replicas on the others)";

/// Why changes are not taken.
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
    /// They do not fit what is there.
    pub(super) fn conflict(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { kind: Kind::Conflict, what: what.into(), hint: hint.into() }
    }

    /// They are not allowed.
    pub(super) fn refused(what: impl Into<String>, hint: impl Into<String>) -> Self {
        Self { kind: Kind::Refused, what: what.into(), hint: hint.into() }
    }

    /// What the administrator is told, with what was therefore not done.
    pub(super) fn into_failure(self, undone: &str) -> Failure {
        let reason = format!("{}: {undone}; {}", self.what, self.hint);
        match self.kind {
            Kind::Conflict => Failure::Conflict { reason },
            Kind::Refused => Failure::Refused { reason },
        }
    }
}
