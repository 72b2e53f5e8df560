//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Fallbacks":
//!
//! > A request that a fallback node serves can miss writes, and later reads can miss it, until its hints are
//! > delivered.

use dynamo_types::error::Failure;
use dynamo_types::wire::rpc::Answer;

use crate::races::{Mix, RacedKey};
use crate::typed::Response;
use crate::world::{Authored, World};

/// Whether only owners can serve a request. The checks require nothing recent of any other read.
pub(crate) fn are_excluded(world: &World, strict: Option<bool>) -> bool {
    let has_no_fallback = world.machines.len() == 3 && world.setup.quorum.n() >= 3;
    strict == Some(true) || has_no_fallback
}

/// Whether a put succeeded without a majority of the owners. It then counts as one with an unknown outcome.
pub(crate) fn have_acknowledged(world: &World, result: &Result<Answer, Failure>) -> bool {
    let Ok(Answer::Written(written)) = result else { return false };
    written.fallbacks > 0 && written.replicas - written.fallbacks <= world.setup.quorum.n() / 2
}

/// When an update first succeeded that no majority of the owners had. Increments and deletes alone never may.
pub(crate) fn first_update_us(key: &RacedKey, writes: &[Authored]) -> Option<u64> {
    if !matches!(key.mix, Mix::All(_)) {
        return None;
    }
    let updates = key.ids.iter().zip(&key.entries);
    let lacking = updates.filter(|&(&id, entry)| {
        matches!(entry.response, Response::Updated(_))
            && writes.iter().any(|write| write.request == Some(id) && write.majority_us > entry.ended_us)
    });
    lacking.map(|(_, entry)| entry.began_us).min()
}
