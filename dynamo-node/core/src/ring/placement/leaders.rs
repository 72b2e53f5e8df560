//! Balances primaries. The first node of a list usually coordinates, so each member should be first in 1/N of
//! its lists.
//!
//! Reordering a list moves no data. The target is feasible up to rounding, and is reached by augmenting
//! paths.

use std::collections::VecDeque;

use super::layout::Layout;
use super::members::NOBODY;
use super::table::Table;

/// Chooses each partition's primary, changing few of them. An empty list gets [`NOBODY`].
pub(super) fn balanced(layout: &Layout<'_>) -> Table<usize> {
    let mut leaders = Leadership::new(layout);
    for member in 0..layout.members().len() {
        for way in [Way::Giving, Way::Taking] {
            leaders.exchange(member, way);
            while leaders.is_beyond(member, way) && leaders.spread(member, way) {}
        }
    }
    leaders.leaders
}

/// The direction of a search.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Way {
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
        let first = |partition| layout.list(partition).first().copied().unwrap_or(NOBODY);
        let leaders: Table<usize> = (0..layout.partitions()).map(first).collect();
        let mut counts = Table::filled(0, members);
        for head in leaders.iter().filter(|&head| head != NOBODY) {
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

    /// Whether a member has too many or too few primaries, depending on `way`.
    fn is_beyond(&self, member: usize, way: Way) -> bool {
        match way {
            Way::Giving => self.count(member) > self.most(member),
            Way::Taking => self.count(member) < self.least(member),
        }
    }

    /// Applies all one-step paths, in the order in which [`Self::spread`] would find them.
    ///
    /// One pass finds them all, because no member gains slack meanwhile. A search per path would scan the
    /// partitions thousands of times.
    fn exchange(&mut self, member: usize, way: Way) {
        let layout = self.layout;
        for &place in layout.held(member) {
            if !self.is_beyond(member, way) {
                return;
            }
            let partition = layout.partition(place);
            let head = self.leaders.at(partition);
            match way {
                Way::Giving if head == member => {
                    let mut others = layout.list(partition).iter().filter(|&&other| other != member);
                    if let Some(&other) = others.find(|&&other| self.makes_up(other, way)) {
                        self.lead(partition, other);
                    }
                }
                Way::Taking if head != member && self.makes_up(head, way) => self.lead(partition, member),
                _ => {}
            }
        }
    }

    /// Moves one primary from or to `start`, along a shortest path to a member with slack. Returns whether
    /// there was one.
    fn spread(&mut self, start: usize, way: Way) -> bool {
        self.searches += 1;
        self.links.set(start, Link { from: NOBODY, partition: 0, search: self.searches });
        let mut line = VecDeque::from([start]);
        while let Some(from) = line.pop_front() {
            for &place in self.layout.held(from) {
                let partition = self.layout.partition(place);
                let head = self.leaders.at(partition);
                // When giving, visit the owners of the partitions that this member leads. When taking, visit
                // the primaries of those that it holds.
                let others = match way {
                    Way::Giving if head == from => self.layout.list(partition),
                    Way::Taking if head != from => std::slice::from_ref(&head),
                    _ => continue,
                };
                for &other in others {
                    if self.links.at(other).search == self.searches {
                        continue;
                    }
                    self.links.set(other, Link { from, partition, search: self.searches });
                    if self.makes_up(other, way) {
                        self.carry_out(other, way);
                        return true;
                    }
                    line.push_back(other);
                }
            }
        }
        false
    }

    fn makes_up(&self, member: usize, way: Way) -> bool {
        match way {
            Way::Giving => self.count(member) < self.most(member),
            Way::Taking => self.count(member) > self.least(member),
        }
    }

    fn carry_out(&mut self, last: usize, way: Way) {
        let mut member = last;
        loop {
            let link = self.links.at(member);
            if link.from == NOBODY {
                return;
            }
            self.lead(link.partition, if way == Way::Giving { member } else { link.from });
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
