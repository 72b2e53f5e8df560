//! Reports a request that only some nodes answered.

use crate::prelude::*;

/// The error for a request that failed on only some nodes.
pub(crate) fn partial_failure(failed: usize, of: usize, what: &str, first: &Problem) -> Problem {
    let error = format!("{failed} of {} {what}", count(of as u64, "node"));
    Problem::new(Exit::Partly, "nodes-missing", error).because(first.why())
}
