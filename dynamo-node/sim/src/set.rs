//! A bit set, for fast unions of causal pasts.

/// A set of small numbers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Set(Vec<u64>);

impl Set {
    pub(crate) fn insert(&mut self, member: usize) {
        if self.0.len() <= member / 64 {
            self.0.resize(member / 64 + 1, 0);
        }
        if let Some(word) = self.0.get_mut(member / 64) {
            *word |= 1 << (member % 64);
        }
    }

    pub(crate) fn contains(&self, member: usize) -> bool {
        self.0.get(member / 64).is_some_and(|word| word & (1 << (member % 64)) != 0)
    }

    /// Adds all members of `other`.
    pub(crate) fn union_with(&mut self, other: &Self) {
        if self.0.len() < other.0.len() {
            self.0.resize(other.0.len(), 0);
        }
        self.0.iter_mut().zip(&other.0).for_each(|(word, more)| *word |= more);
    }

    /// The members that both sets have, in order.
    pub(crate) fn intersection(&self, other: &Self) -> impl Iterator<Item = usize> {
        self.0.iter().zip(&other.0).enumerate().flat_map(|(position, (word, theirs))| {
            (0..64).filter(move |bit| (word & theirs) >> bit & 1 != 0).map(move |bit| position * 64 + bit)
        })
    }

    /// The smallest member that the other set lacks.
    pub(crate) fn first_not_in(&self, other: &Self) -> Option<usize> {
        let words = self.0.iter().zip(other.0.iter().copied().chain(std::iter::repeat(0)));
        let missing =
            words.map(|(word, theirs)| word & !theirs).enumerate().find(|(_, missing)| *missing != 0);
        missing.map(|(position, missing)| position * 64 + missing.trailing_zeros() as usize)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.iter().all(|&word| word == 0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_not_in_crosses_word_boundaries() {
        let mut required = Set::default();
        let mut covered = Set::default();
        required.insert(3);
        required.insert(130);
        covered.insert(3);
        assert_eq!(required.first_not_in(&covered), Some(130));
        covered.insert(130);
        assert_eq!(required.first_not_in(&covered), None);
        assert!(covered.contains(130) && !covered.contains(131));
    }
}
