//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Local conditions":
//!
//! > Two local conditions can both succeed in different sites, or while the setting changes.

use crate::typed::Entry;

/// Whether two requests for one lock may both win, unless the later one must have seen the other.
pub(crate) fn may_both_succeed(one: &Entry, other: &Entry) -> bool {
    let is_switching = one.may_be_global || other.may_be_global;
    (one.may_be_local || other.may_be_local) && (one.site != other.site || is_switching)
}
