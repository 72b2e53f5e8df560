//! A set of writes, and its encoding as the difference from a similar one.

use dynamo_types::id::RequestId;
use serde::{Deserialize, Serialize};

use crate::collections::small::{SmallMap, SmallSet};
use crate::version::{Actor, Dot};

/// The writes in a version's history.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub(super) struct Seen {
    counters: SmallMap<Actor, u64, 3>,
    /// The recent ones that may have a duplicate under another dot (rule P3).
    pub(super) requests: SmallSet<RequestId, 2>,
}

/// One difference from a base. An index counts the base's actors or requests.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) enum Difference {
    /// A counter that is lowered to zero is removed.
    Lowered {
        index: usize,
        by: u64,
    },
    Counter(Dot),
    Omitted {
        index: usize,
    },
    Request(RequestId),
}

impl Seen {
    pub(super) fn new(
        dots: impl IntoIterator<Item = Dot>,
        requests: impl IntoIterator<Item = RequestId>,
    ) -> Self {
        let counters = dots.into_iter().map(|dot| (dot.actor, dot.counter)).collect();
        Self { counters, requests: requests.into_iter().collect() }
    }

    /// The last write of each actor.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> + '_ {
        self.counters.iter().map(|(&actor, &counter)| Dot { actor, counter })
    }

    fn counter(&self, actor: Actor) -> u64 {
        self.counters.get(&actor).copied().unwrap_or(0)
    }

    pub(super) fn contains(&self, dot: Dot) -> bool {
        dot.counter <= self.counter(dot.actor)
    }

    /// Makes this the last write of its actor.
    pub(super) fn advance(&mut self, dot: Dot) {
        self.counters.insert(dot.actor, dot.counter);
    }

    /// The last write of each actor that both have.
    pub(super) fn shared_dots(&self, other: &Self) -> impl Iterator<Item = Dot> {
        self.dots().map(|dot| Dot { counter: dot.counter.min(other.counter(dot.actor)), ..dot })
    }

    pub(super) fn differences_from(&self, base: &Self) -> Vec<Difference> {
        let mut differences = Vec::new();
        if self == base {
            return differences;
        }
        for (index, last) in base.dots().enumerate() {
            match self.counters.get(&last.actor) {
                None => differences.push(Difference::Lowered { index, by: last.counter }),
                Some(&counter) if counter == last.counter => {}
                Some(&counter) if (1..last.counter).contains(&counter) => {
                    differences.push(Difference::Lowered { index, by: last.counter - counter });
                }
                Some(&counter) => differences.push(Difference::Counter(Dot { counter, ..last })),
            }
        }
        differences.extend(
            self.dots().filter(|dot| !base.counters.contains_key(&dot.actor)).map(Difference::Counter),
        );
        let omitted =
            base.requests.iter().enumerate().filter(|(_, request)| !self.requests.contains(request));
        differences.extend(omitted.map(|(index, _)| Difference::Omitted { index }));
        let added = self.requests.iter().filter(|request| !base.requests.contains(request));
        differences.extend(added.copied().map(Difference::Request));
        differences
    }

    /// The inverse of [`Self::differences_from`]. `None` if the differences do not fit this base.
    pub(super) fn with(&self, differences: &[Difference]) -> Option<Self> {
        let mut seen = self.clone();
        for &difference in differences {
            match difference {
                Difference::Lowered { index, by } => {
                    let last = self.dots().nth(index)?;
                    match last.counter.checked_sub(by)? {
                        0 => _ = seen.counters.remove(&last.actor),
                        counter => seen.advance(Dot { counter, ..last }),
                    }
                }
                Difference::Counter(dot) => seen.advance(dot),
                Difference::Omitted { index } => _ = seen.requests.remove(self.requests.iter().nth(index)?),
                Difference::Request(request) => _ = seen.requests.insert(request),
            }
        }
        Some(seen)
    }
}
