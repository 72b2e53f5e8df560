//! A fixed-resolution time series that evicts its oldest slots.

use std::borrow::Cow;
use std::collections::VecDeque;

use dynamo_types::id::NodeId;
use dynamo_types::wire::telemetry::Sample;

use super::{Column, Slot};
use crate::state::replica_stats::ReplicaStats;

/// Slots of equal length.
#[derive(Debug, Clone)]
pub struct Series {
    step_ms: u64,
    slots_max: usize,
    /// The start of the first slot, in steps since the Unix epoch.
    first: u64,
    slots: VecDeque<Slot>,
}

impl Series {
    pub fn new(step_ms: u64, slots_max: usize) -> Self {
        Self { step_ms, slots_max, first: 0, slots: VecDeque::new() }
    }

    /// Adds a node's sample to slot `number`. Returns false if it is a duplicate or older than the retention
    /// period. `index_of` maps replicas to their indexes.
    pub fn insert(
        &mut self,
        node: u16,
        number: u64,
        response: (&Sample, &ReplicaStats),
        index_of: impl Fn(NodeId) -> Option<u16>,
    ) -> bool {
        self.slot_mut(number).is_some_and(|slot| slot.insert(node, response, index_of))
    }

    /// The Unix time at which the first slot begins.
    pub fn first_ms(&self) -> Option<u64> {
        (!self.slots.is_empty()).then(|| self.first.saturating_mul(self.step_ms))
    }

    /// Merges the slots in a time range; `None` if they are all empty.
    pub fn column(&self, from_ms: u64, to_ms: u64) -> Option<Column<'_>> {
        let mut column = None::<Cow<'_, Slot>>;
        let mut slots = 0.0;
        for slot in self.between(from_ms, to_ms) {
            slots += 1.0;
            match &mut column {
                None => column = Some(Cow::Borrowed(slot)),
                Some(column) => column.to_mut().absorb(slot),
            }
        }
        #[expect(clippy::cast_precision_loss, reason = "a step is a few seconds")]
        let step_s = self.step_ms as f64 / 1_000.0;
        column.map(|slot| Column { slot, seconds: slots * step_s })
    }

    /// The non-empty slots in a time range.
    pub fn between(&self, from_ms: u64, to_ms: u64) -> impl Iterator<Item = &Slot> + Clone {
        let from = from_ms / self.step_ms;
        let end = to_ms.div_ceil(self.step_ms);
        let position = |number: u64| {
            usize::try_from(number.saturating_sub(self.first))
                .map_or(self.slots.len(), |position| position.min(self.slots.len()))
        };
        let from = position(from);
        let end = position(end);
        self.slots.range(from.min(end)..end).filter(|slot| !slot.nodes.is_empty())
    }

    /// The Unix time at the end of the node's latest slot that begins at or before `at_ms`.
    pub fn last_with(&self, node: u16, at_ms: u64) -> Option<u64> {
        let last = (at_ms / self.step_ms).checked_sub(self.first)?;
        let held = usize::try_from(last).unwrap_or(usize::MAX).saturating_add(1).min(self.slots.len());
        let position = (0..held)
            .rev()
            .find(|position| self.slots.get(*position).is_some_and(|slot| slot.cell_of(node).is_some()))?;
        Some((self.first + position as u64 + 1) * self.step_ms)
    }

    /// Heap memory use.
    pub fn bytes(&self) -> usize {
        self.slots.capacity() * size_of::<Slot>() + self.slots.iter().map(Slot::bytes).sum::<usize>()
    }

    /// Gets or creates a slot. Returns `None` if it is too old to retain.
    fn slot_mut(&mut self, number: u64) -> Option<&mut Slot> {
        let kept = self.slots_max as u64;
        if self.slots.is_empty() {
            self.first = number;
        }
        let end = self.first + self.slots.len() as u64;
        if number >= end.saturating_add(kept) {
            // The new slot is so far ahead that all existing ones would be evicted.
            self.slots.clear();
            self.first = number;
        } else if number < self.first && end - number > kept {
            return None;
        }
        while number < self.first {
            self.slots.push_front(Slot::default());
            self.first -= 1;
        }
        while number >= self.first + self.slots.len() as u64 {
            self.slots.push_back(Slot::default());
            if self.slots.len() > self.slots_max {
                self.slots.pop_front();
                self.first += 1;
            }
        }
        self.slots.get_mut(usize::try_from(number - self.first).ok()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn evicts_old_slots_and_rejects_older_samples() {
        let mut series = Series::new(1_000, 10);
        let response = (&Sample::default(), &ReplicaStats::default());
        for number in [50, 45, 59] {
            assert!(series.insert(0, number, response, |_| None));
        }
        assert_eq!(series.first_ms(), Some(50_000), "ten slots up to 59");
        assert!(!series.insert(0, 49, response, |_| None));
        assert_eq!(series.last_with(0, 58_000), Some(51_000));
        assert!(series.insert(0, 1_000_000, response, |_| None), "a leap forgets what was");
        assert_eq!(series.first_ms(), Some(1_000_000_000));
        assert_eq!(series.last_with(0, 58_000), None);
    }
}
