//! The [limit](../../../../../shared/docs/reference/concepts.md#limits) "Interrupted writes":
//!
//! > A write that only its coordinator had stored when another node took over is merged later, by its timestamp.
//! > So is a conditional write that was left undecided.
//!
//! Updates in between have missed it, so its member outlasts their removal, and its value their change of the TTL.

use crate::races::{Mix, RacedKey};
use crate::world::Authored;

/// From when a key's writes need not match a serial order. Whole values, and increments alone, always must.
pub(crate) fn first_us(key: &RacedKey, writes: &[Authored]) -> Option<u64> {
    if !matches!(key.mix, Mix::All(_)) {
        return None;
    }
    let is_unknown = |write: &Authored| {
        let mut unknown = key.ids.iter().zip(&key.entries).filter(|(_, entry)| entry.is_unknown_write());
        match write.request {
            Some(request) => unknown.any(|(&id, _)| id == request),
            // A proposal does not name its requests.
            None => unknown.any(|(_, entry)| entry.began_us <= write.at_us),
        }
    };
    // Either the first is the interrupted one, or the second is, and its coordinator was slow to store it.
    let interrupts = |first: &Authored, second: &Authored| {
        first.machine != second.machine
            && (first.majority_us > second.at_us || is_unknown(second))
            && !second.has_seen(first)
    };
    let (_, second) = writes
        .iter()
        .enumerate()
        .find(|(earlier, second)| writes.iter().take(*earlier).any(|first| interrupts(first, second)))?;
    Some(second.at_us)
}
