//! A map from sequential ids to operations in flight.
//!
//! Most operations finish quickly, so they are indexed directly in a queue. Long-running ones move to a tree,
//! which lets the queue shrink.

use std::collections::{BTreeMap, VecDeque};

/// The maximum length of the queue, including gaps.
const QUEUE_MAX: usize = 4_096;

/// A map optimised for increasing keys. Other keys fall back to a tree.
#[derive(Debug)]
pub(crate) struct InFlight<T> {
    /// The key of the queue's first slot. All keys in the tree are lower.
    first: u64,
    queue: VecDeque<Option<T>>,
    queued: usize,
    old: BTreeMap<u64, T>,
}

impl<T> Default for InFlight<T> {
    fn default() -> Self {
        Self { first: 0, queue: VecDeque::new(), queued: 0, old: BTreeMap::new() }
    }
}

impl<T> InFlight<T> {
    pub(crate) fn len(&self) -> usize {
        self.queued + self.old.len()
    }

    /// `number` must not be in use.
    pub(crate) fn insert(&mut self, number: u64, value: T) {
        if number < self.first {
            self.old.insert(number, value);
            return;
        }
        while number - self.first >= QUEUE_MAX as u64 && !self.queue.is_empty() {
            if let Some(stayed) = self.queue.pop_front().flatten() {
                self.queued -= 1;
                self.old.insert(self.first, stayed);
            }
            self.first += 1;
        }
        if self.queue.is_empty() {
            self.first = number;
        }
        let index = self.index(number).unwrap_or_default();
        self.queued += 1;
        if let Some(gap) = self.queue.get_mut(index) {
            *gap = Some(value);
        } else {
            self.queue.resize_with(index, || None);
            self.queue.push_back(Some(value));
        }
    }

    pub(crate) fn get(&self, number: u64) -> Option<&T> {
        match self.index(number) {
            Some(index) => self.queue.get(index)?.as_ref(),
            None => self.old.get(&number),
        }
    }

    pub(crate) fn get_mut(&mut self, number: u64) -> Option<&mut T> {
        match self.index(number) {
            Some(index) => self.queue.get_mut(index)?.as_mut(),
            None => self.old.get_mut(&number),
        }
    }

    pub(crate) fn remove(&mut self, number: u64) -> Option<T> {
        let Some(index) = self.index(number) else { return self.old.remove(&number) };
        let value = self.queue.get_mut(index)?.take()?;
        self.queued -= 1;
        while let Some(None) = self.queue.front() {
            self.queue.pop_front();
            self.first += 1;
        }
        Some(value)
    }

    /// Iterates in key order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let queued =
            (self.first..).zip(&self.queue).filter_map(|(number, value)| Some((number, value.as_ref()?)));
        self.old.iter().map(|(&number, value)| (number, value)).chain(queued)
    }

    fn index(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.first)?).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::entropy::Entropy;

    #[test]
    fn matches_a_btree_map_with_a_bounded_queue() {
        let mut ours = InFlight::default();
        let mut model = BTreeMap::new();
        let mut entropy = Entropy::new([7; 32]);
        let mut newest = 0;
        for _ in 0..20_000 {
            newest += [1, 1, 1, 2, 3, 700][entropy.draw_below(6)];
            for number in [newest, newest - entropy.draw_below(9).min(1) as u64] {
                if model.insert(number, number).is_none() {
                    ours.insert(number, number);
                }
            }
            for _ in 0..2 {
                let back = [2, 20, 10_000][entropy.draw_below(3)];
                let number = (newest + 1).saturating_sub(entropy.draw_below(back) as u64);
                assert_eq!(ours.get(number), model.get(&number));
                assert_eq!(ours.remove(number), model.remove(&number));
            }
            assert!(ours.queue.len() <= QUEUE_MAX && ours.len() == model.len());
        }
        assert!(ours.iter().eq(model.iter().map(|(&number, value)| (number, value))));
    }
}
