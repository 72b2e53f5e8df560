//! Balances primaries. The first node of a list usually coordinates, so each member should be first in 1/N of
//! its lists.
//!
//! Reordering a list moves no data. The target is feasible up to rounding, and is reached by augmenting
//! paths.

use std::collections::VecDeque;

use super::layout::Layout;
use super::members::NO_MEMBER;
use super::table::Table;

/// Chooses each partition's primary, changing few of them. An empty list gets [`NO_MEMBER`].
pub(super) fn balanced(layout: &Layout<'_>) -> Table<usize> {
    let mut leaders = Leadership::new(layout);
    for member in 0..layout.members().len() {
        for direction in [Direction::Giving, Direction::Taking] {
            leaders.exchange(member, direction);
            while leaders.is_unbalanced(member, direction) && leaders.spread(member, direction) {}
        }
    }
    leaders.leaders
}

/// The direction of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Direction {
    /// From a member with too many primaries.
    Giving,
    /// From a member with too few primaries.
    Taking,
}

/// The edge by which a search reached a member.
#[derive(Debug, Clone, Copy, Default)]
struct Link {
    from: usize,
    partition: usize,
    /// The number of that search.
    search: usize,
}

/// The working assignment of primaries.
#[derive(Debug)]
struct Leadership<'a> {
    layout: &'a Layout<'a>,
    /// Indexed by partition.
    leaders: Table<usize>,
    counts: Table<usize>,
    links: Table<Link>,
    searches: usize,
}

impl<'a> Leadership<'a> {
    fn new(layout: &'a Layout<'a>) -> Self {
        let members = layout.members().len();
        let first = |partition| layout.list(partition).first().copied().unwrap_or(NO_MEMBER);
        let leaders: Table<usize> = (0..layout.partitions()).map(first).collect();
        let mut counts = Table::filled(0, members);
        for head in leaders.iter().filter(|&head| head != NO_MEMBER) {
            counts.set(head, counts.at(head) + 1);
        }
        Self { layout, leaders, counts, links: Table::filled(Link::default(), members), searches: 0 }
    }

    fn count(&self, member: usize) -> usize {
        self.counts.at(member)
    }

    fn least(&self, member: usize) -> usize {
        self.layout.load(member) / self.layout.n().max(1)
    }

    fn most(&self, member: usize) -> usize {
        self.layout.load(member).div_ceil(self.layout.n().max(1))
    }

    /// Whether a member has too many or too few primaries, depending on `direction`.
    fn is_unbalanced(&self, member: usize, direction: Direction) -> bool {
        match direction {
            Direction::Giving => self.count(member) > self.most(member),
            Direction::Taking => self.count(member) < self.least(member),
        }
    }

    /// Applies all one-step paths, in the order in which [`Self::spread`] would find them.
    ///
    /// One pass finds them all, because no member gains slack meanwhile. A search per path would scan the
    /// partitions thousands of times.
    fn exchange(&mut self, member: usize, direction: Direction) {
        let layout = self.layout;
        for &slot in layout.held(member) {
            if !self.is_unbalanced(member, direction) {
                return;
            }
            let partition = layout.partition(slot);
            let head = self.leaders.at(partition);
            match direction {
                Direction::Giving if head == member => {
                    let mut others = layout.list(partition).iter().filter(|&&other| other != member);
                    if let Some(&other) = others.find(|&&other| self.has_slack(other, direction)) {
                        self.lead(partition, other);
                    }
                }
                Direction::Taking if head != member && self.has_slack(head, direction) => {
                    self.lead(partition, member);
                }
                _ => {}
            }
        }
    }

    /// Moves one primary from or to `start`, along a shortest path to a member with slack. Returns whether
    /// there was one.
    fn spread(&mut self, start: usize, direction: Direction) -> bool {
        self.searches += 1;
        self.links.set(start, Link { from: NO_MEMBER, partition: 0, search: self.searches });
        let mut line = VecDeque::from([start]);
        while let Some(from) = line.pop_front() {
            for &slot in self.layout.held(from) {
                let partition = self.layout.partition(slot);
                let head = self.leaders.at(partition);
                // When giving, visit the owners of the partitions that this member leads. When taking, visit
                // the primaries of those that it holds.
                let others = match direction {
                    Direction::Giving if head == from => self.layout.list(partition),
                    Direction::Taking if head != from => std::slice::from_ref(&head),
                    _ => continue,
                };
                for &other in others {
                    if self.links.at(other).search == self.searches {
                        continue;
                    }
                    self.links.set(other, Link { from, partition, search: self.searches });
                    if self.has_slack(other, direction) {
                        self.apply(other, direction);
                        return true;
                    }
                    line.push_back(other);
                }
            }
        }
        false
    }

    fn has_slack(&self, member: usize, direction: Direction) -> bool {
        match direction {
            Direction::Giving => self.count(member) < self.most(member),
            Direction::Taking => self.count(member) > self.least(member),
        }
    }

    fn apply(&mut self, last: usize, direction: Direction) {
        let mut member = last;
        loop {
            let link = self.links.at(member);
            if link.from == NO_MEMBER {
                return;
            }
            self.lead(link.partition, if direction == Direction::Giving { member } else { link.from });
            member = link.from;
        }
    }

    /// Makes an owner the partition's primary.
    fn lead(&mut self, partition: usize, member: usize) {
        let old = self.leaders.at(partition);
        self.leaders.set(partition, member);
        self.counts.set(old, self.counts.at(old).saturating_sub(1));
        self.counts.set(member, self.counts.at(member) + 1);
    }
}
