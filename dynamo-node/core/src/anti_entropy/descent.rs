//! Walks a partition's Merkle tree depth first, down to the leaves that differ (Dynamo §4.7).
//!
//! Each step expands a few spans and fits one message. Memory stays bounded however much differs.

use crate::store::Span;

/// The maximum number of spans in one request.
pub(super) const SPANS_MAX: usize = 256;

/// How many spans one step takes.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Width {
    expanded: usize,
    listed: usize,
}

impl Width {
    /// 256 sums take about 5 KiB.
    pub(super) const NEAR: Self = Self { expanded: 16, listed: 64 };

    /// Round trips to a distant peer cost more than longer messages.
    pub(super) const FAR: Self = Self { expanded: 64, listed: SPANS_MAX };
}

/// The spans that remain to be visited.
#[derive(Debug, Default)]
pub(super) struct Descent {
    /// Spans whose children are to be compared.
    to_expand: Vec<Span>,
    /// Spans whose rows are to be compared. They wait until they fill a step.
    to_list: Vec<Span>,
    width: Width,
    /// Whether a span that is mostly missing is listed whole.
    streams: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum DescentStep {
    /// Compare the children of these spans.
    Expand(Vec<Span>),
    /// Compare the rows of these spans.
    List(Vec<Span>),
    Done,
}

impl Descent {
    /// Starts at a span that differs. `own` is its local sum.
    pub(super) fn from(span: Span, own: u128, width: Width, streams: bool) -> Self {
        let mut descent = Self { width, streams, ..Self::default() };
        descent.push(span, own);
        descent
    }

    /// Removes and returns the next step. Its spans are in ring order.
    pub(super) fn step(&mut self) -> DescentStep {
        if self.to_list.len() < self.width.listed && !self.to_expand.is_empty() {
            DescentStep::Expand(take_first(&mut self.to_expand, self.width.expanded))
        } else if self.to_list.is_empty() {
            DescentStep::Done
        } else {
            DescentStep::List(take_first(&mut self.to_list, self.width.listed))
        }
    }

    /// Queues the differing children of expanded spans, given the local sums of all children and the indices
    /// of those that differ.
    pub(super) fn push_differing(&mut self, under: &[Span], own: &[u128], places: &[u16]) {
        let mut places: Vec<u16> = places.to_vec();
        places.sort_unstable();
        let mut sums = (0_u16..).zip(own).map(|(place, &own)| (own, places.binary_search(&place).is_ok()));
        for &parent in under {
            let children = parent.children().zip(&mut sums);
            let children: Vec<Child> =
                children.map(|(span, (own, differs))| Child { span, own, differs }).collect();
            if self.streams && are_mostly_missing(&children) {
                self.to_list.push(parent);
            } else {
                for child in children.iter().filter(|child| child.differs) {
                    self.push(child.span, child.own);
                }
            }
        }
    }

    /// Queues a span. A locally empty one is listed without descending, since all its rows are missing.
    fn push(&mut self, span: Span, own: u128) {
        if span.is_leaf() || own == 0 { &mut self.to_list } else { &mut self.to_expand }.push(span);
    }
}

/// Removes the spans that come first on the ring. Children precede their parent's successors, so this is depth first.
fn take_first(spans: &mut Vec<Span>, max: usize) -> Vec<Span> {
    spans.sort_unstable();
    spans.drain(..max.min(spans.len())).collect()
}

/// A child of an expanded span.
struct Child {
    span: Span,
    own: u128,
    differs: bool,
}

/// Whether reading all children is cheaper than descending. A few missed writes make every large span differ,
/// so a differing child must also be empty or a leaf.
fn are_mostly_missing(children: &[Child]) -> bool {
    let differing = || children.iter().filter(|child| child.differs);
    let equal = children.iter().filter(|child| !child.differs && child.own != 0).count();
    differing().count() > 3 * equal && differing().any(|child| child.own == 0 || child.span.is_leaf())
}

pub(super) fn children(under: &[Span]) -> impl Iterator<Item = Span> + '_ {
    under.iter().flat_map(|span| span.children())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const WHOLE: Span = Span { first: 4_096, leaves: 4_096 };

    /// Descends two trees, given by their leaves. Returns the peak number of queued spans.
    fn walk(own: &[u128], theirs: &[u128], listed: &mut BTreeSet<u32>) -> usize {
        let sum = |leaves: &[u128], span: Span| -> u128 {
            let from = (span.first - WHOLE.first) as usize;
            leaves[from..from + span.leaves as usize].iter().sum()
        };
        let mut descent = Descent::from(WHOLE, sum(own, WHOLE), Width::NEAR, false);
        let mut max = 0;
        loop {
            match descent.step() {
                DescentStep::Done => return max,
                DescentStep::List(spans) => {
                    assert!(spans.is_sorted() && spans.len() <= SPANS_MAX);
                    for span in spans {
                        listed.extend(span.first..=span.last());
                    }
                }
                DescentStep::Expand(under) => {
                    let spans: Vec<Span> = children(&under).collect();
                    assert!(spans.len() <= 256);
                    let ours: Vec<u128> = spans.iter().map(|&span| sum(own, span)).collect();
                    let differs = |&place: &usize| ours[place] != sum(theirs, spans[place]);
                    let places = (0..spans.len()).filter(differs).map(|place| u16::try_from(place).unwrap());
                    descent.push_differing(&under, &ours, &places.collect::<Vec<u16>>());
                }
            }
            max = max.max(descent.to_expand.len() + descent.to_list.len());
        }
    }

    proptest! {
        /// No local span is empty here, so equal leaves are never listed.
        #[test]
        fn lists_exactly_the_differing_leaves(
            push_differing in proptest::collection::btree_set(0_usize..4_096, 1..400),
        ) {
            let own: Vec<u128> = (0..4_096).map(|leaf| leaf + 1).collect();
            let mut theirs = own.clone();
            push_differing.iter().for_each(|&leaf| theirs[leaf] += 1 << 20);
            let mut listed = BTreeSet::new();
            walk(&own, &theirs, &mut listed);
            let wanted: BTreeSet<u32> = (WHOLE.first..=WHOLE.last())
                .filter(|leaf| push_differing.contains(&((leaf - WHOLE.first) as usize)))
                .collect();
            prop_assert_eq!(listed, wanted);
        }
    }

    #[test]
    fn queue_stays_bounded_when_every_leaf_differs() {
        let own: Vec<u128> = (0..4_096).map(|leaf| leaf + 1).collect();
        let theirs: Vec<u128> = own.iter().map(|leaf| leaf + (1 << 20)).collect();
        let mut listed = BTreeSet::new();
        let max = walk(&own, &theirs, &mut listed);
        assert_eq!(listed.len(), 4_096);
        assert!(max <= 512, "{max}");
    }

    #[test]
    fn empty_replica_lists_the_whole_span() {
        let mut listed = BTreeSet::new();
        let own = vec![0; 4_096];
        let theirs = (0..4_096).map(|leaf| leaf + 1).collect::<Vec<u128>>();
        assert_eq!(walk(&own, &theirs, &mut listed), 0, "the whole span is listed");
        assert_eq!(listed.len(), 4_096);
    }
}
