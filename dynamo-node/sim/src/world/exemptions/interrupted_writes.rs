//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Interrupted writes":
//!
//! > A write that only its coordinator had stored when another node took over is merged later, by its timestamp.

use dynamo_types::id::RequestId;

use crate::races::{Mix, RacedKey};
use crate::world::Authored;

/// From when a key's writes need not match a serial order. Whole values, and increments alone, always must.
pub(crate) fn first_us(key: &RacedKey, writes: &[Authored]) -> Option<u64> {
    if !matches!(key.mix, Mix::All(_)) {
        return None;
    }
    let is_unknown = |request: Option<RequestId>| {
        key.ids.iter().zip(&key.entries).any(|(&id, entry)| Some(id) == request && entry.is_unknown_write())
    };
    // Either the first is the interrupted one, or the second is, and its coordinator was slow to store it.
    let interrupts = |first: &Authored, second: &Authored| {
        first.machine != second.machine
            && (first.majority_us > second.at_us || is_unknown(second.request))
            && !second.has_seen(first)
    };
    let (_, second) = writes
        .iter()
        .enumerate()
        .find(|(earlier, second)| writes.iter().take(*earlier).any(|first| interrupts(first, second)))?;
    Some(second.at_us)
}
