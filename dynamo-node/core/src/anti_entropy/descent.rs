//! Walks a partition's Merkle tree depth first, down to the leaves that differ (Dynamo §4.7).
//!
//! Each step expands a few spans and fits one message. Memory stays bounded however much differs.

use crate::store::Span;

/// How many spans one step opens: 256 sums fill some 5 KiB.
const OPENED_AT_ONCE: usize = 16;

/// How many spans are listed by one question.
const LISTED_AT_ONCE: usize = 64;

/// What is still ahead; the next is last.
#[derive(Debug, Default)]
pub(super) struct Descent {
    ahead: Vec<Ahead>,
    /// Whether a span that is mostly missing is listed whole.
    streams: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ahead {
    /// Its children are to be compared.
    Open(Span),
    /// Its rows are to be compared.
    List(Span),
}

/// The next step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Way {
    /// To compare the children of these spans.
    Open(Vec<Span>),
    /// To compare the rows of these spans.
    List(Vec<Span>),
    /// There is none.
    Done,
}

impl Descent {
    /// Begins with a span that differs. `own`: what lies under it here.
    pub(super) fn from(span: Span, own: u128, streams: bool) -> Self {
        Self { ahead: vec![Ahead::of(span, own)], streams }
    }

    /// Takes out the next step.
    pub(super) fn step(&mut self) -> Way {
        match self.ahead.last() {
            None => Way::Done,
            Some(Ahead::Open(_)) => Way::Open(self.take(OPENED_AT_ONCE, |ahead| match ahead {
                Ahead::Open(span) => Some(span),
                Ahead::List(_) => None,
            })),
            Some(Ahead::List(_)) => Way::List(self.take(LISTED_AT_ONCE, |ahead| match ahead {
                Ahead::List(span) => Some(span),
                Ahead::Open(_) => None,
            })),
        }
    }

    /// Some of the children of spans that were opened differ. `own`: what lies under each of them here; `places`: which of them.
    pub(super) fn apart(&mut self, under: &[Span], own: &[u128], places: &[u16]) {
        let mut places: Vec<u16> = places.to_vec();
        places.sort_unstable();
        let mut sums = (0_u16..).zip(own).map(|(place, &own)| (own, places.binary_search(&place).is_ok()));
        let mut found = Vec::new();
        for &parent in under {
            let children = parent.children().zip(&mut sums);
            let children: Vec<Child> =
                children.map(|(span, (own, differs))| Child { span, own, differs }).collect();
            if self.streams && are_mostly_missing(&children) {
                found.push(Ahead::List(parent));
            } else {
                let differing = children.iter().filter(|child| child.differs);
                found.extend(differing.map(|child| Ahead::of(child.span, child.own)));
            }
        }
        self.ahead.extend(found.into_iter().rev());
    }

    fn take(&mut self, most: usize, kind: impl Fn(Ahead) -> Option<Span>) -> Vec<Span> {
        let mut taken = Vec::new();
        while taken.len() < most
            && let Some(span) = self.ahead.last().copied().and_then(&kind)
        {
            self.ahead.pop();
            taken.push(span);
        }
        taken
    }
}

impl Ahead {
    /// Where nothing lies here, everything there is wanted: there is no sum to compare.
    fn of(span: Span, own: u128) -> Self {
        if span.is_leaf() || own == 0 { Self::List(span) } else { Self::Open(span) }
    }
}

/// A child of a span that was opened.
struct Child {
    span: Span,
    own: u128,
    differs: bool,
}

/// Whether reading all of them is cheaper than going further down. A few missed writes make every large span differ, so it also takes an
/// empty one, or leaves.
fn are_mostly_missing(children: &[Child]) -> bool {
    let differing = || children.iter().filter(|child| child.differs);
    let equal = children.iter().filter(|child| !child.differs && child.own != 0).count();
    differing().count() > 3 * equal && differing().any(|child| child.own == 0 || child.span.is_leaf())
}

/// The children of several spans, one after another.
pub(super) fn children(under: &[Span]) -> impl Iterator<Item = Span> + '_ {
    under.iter().flat_map(|span| span.children())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    const WHOLE: Span = Span { first: 4_096, leaves: 4_096 };

    /// Walks down between two trees that are given by their leaves; the most that was ever ahead.
    fn walk(own: &[u128], theirs: &[u128], listed: &mut BTreeSet<u32>) -> usize {
        let sum = |leaves: &[u128], span: Span| -> u128 {
            let from = (span.first - WHOLE.first) as usize;
            leaves[from..from + span.leaves as usize].iter().sum()
        };
        let mut descent = Descent::from(WHOLE, sum(own, WHOLE), false);
        let mut most = 0;
        loop {
            match descent.step() {
                Way::Done => return most,
                Way::List(spans) => {
                    for span in spans {
                        listed.extend(span.first..=span.last());
                    }
                }
                Way::Open(under) => {
                    let spans: Vec<Span> = children(&under).collect();
                    assert!(spans.len() <= 256);
                    let ours: Vec<u128> = spans.iter().map(|&span| sum(own, span)).collect();
                    let differs = |&place: &usize| ours[place] != sum(theirs, spans[place]);
                    let places = (0..spans.len()).filter(differs).map(|place| u16::try_from(place).unwrap());
                    descent.apart(&under, &ours, &places.collect::<Vec<u16>>());
                }
            }
            most = most.max(descent.ahead.len());
        }
    }

    proptest! {
        /// Every leaf that differs is come to; and none that is equal, unless nothing lies near it here.
        #[test]
        fn the_way_down_leads_to_exactly_what_differs(
            apart in proptest::collection::btree_set(0_usize..4_096, 1..400),
        ) {
            let own: Vec<u128> = (0..4_096).map(|leaf| leaf + 1).collect();
            let mut theirs = own.clone();
            apart.iter().for_each(|&leaf| theirs[leaf] += 1 << 20);
            let mut listed = BTreeSet::new();
            walk(&own, &theirs, &mut listed);
            let wanted: BTreeSet<u32> = (WHOLE.first..=WHOLE.last())
                .filter(|leaf| apart.contains(&((leaf - WHOLE.first) as usize)))
                .collect();
            prop_assert_eq!(listed, wanted);
        }
    }

    #[test]
    fn what_is_ahead_stays_small_though_everything_differs() {
        let own: Vec<u128> = (0..4_096).map(|leaf| leaf + 1).collect();
        let theirs: Vec<u128> = own.iter().map(|leaf| leaf + (1 << 20)).collect();
        let mut listed = BTreeSet::new();
        let most = walk(&own, &theirs, &mut listed);
        assert_eq!(listed.len(), 4_096);
        assert!(most <= 512, "{most}");
    }

    #[test]
    fn one_who_has_nothing_asks_for_everything_at_once() {
        let mut listed = BTreeSet::new();
        let (own, theirs) = (vec![0; 4_096], (0..4_096).map(|leaf| leaf + 1).collect::<Vec<u128>>());
        assert_eq!(walk(&own, &theirs, &mut listed), 0, "the whole span is listed");
        assert_eq!(listed.len(), 4_096);
    }
}
