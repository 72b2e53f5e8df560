//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Fallbacks":
//!
//! > A request that a fallback node serves can miss writes, and later reads can miss it, until its hints are
//! > delivered.

use crate::world::World;

/// Whether only owners can serve a request. The checks require nothing recent of any other read.
pub(crate) fn are_excluded(world: &World, strict: Option<bool>) -> bool {
    let has_no_fallback = world.machines.len() == 3 && world.setup.quorum.n() >= 3;
    strict == Some(true) || has_no_fallback
}
