//! Reads the fields that released messages carry as text.
//!
//! These messages cannot gain a field, and released tools compare the same markers, so they are part of the protocol.

use crate::problem::Problem;

/// In the refusal of a ring change, this and a semicolon precede the hint.
const NOTHING_STAGED: &str = ": nothing was staged";

/// Moves the advice at the end of a node's refusal into the hint, which is printed on its own line.
pub(crate) fn split_hint(problem: Problem) -> Problem {
    let Some((what, hint)) = problem.error.split_once(&format!("{NOTHING_STAGED}; ")) else { return problem };
    Problem { error: format!("{what}{NOTHING_STAGED}"), hint: Some(hint.to_owned()), ..problem }
}
