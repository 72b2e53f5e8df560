//! A bounded copy of each node's conflict index, gathered page by page.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use dynamo_types::token::Token;
use dynamo_types::wire::conflict::{Conflict, ConflictsPage};
use dynamo_types::wire::telemetry::range_of;

/// The number of keys kept, for each node and for the cluster.
const KEYS_MAX: usize = 500;

/// One node's keys with siblings.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Siblings {
    /// The keys with the most siblings.
    pub keys: Vec<(Token, Conflict)>,
    /// The ranges of all keys, including those that are not kept.
    ranges: BTreeSet<u8>,
    current_pass: BTreeSet<u8>,
    /// Whether `ranges` covers a whole pass over the index.
    pub is_complete: bool,
    /// Where the last page ended; `None` between passes.
    cursor: Option<Token>,
}

impl Siblings {
    pub fn ranges(&self) -> impl Iterator<Item = u8> {
        self.ranges.iter().copied()
    }

    /// Replaces the keys that a page covers. The last page of a pass also drops the ranges that the pass did not
    /// find.
    pub fn ingest(&mut self, page: &ConflictsPage) {
        let end = page.next.as_ref().map(|(bucket, key)| page.token_of(*bucket, key));
        let start = std::mem::replace(&mut self.cursor, end);
        self.keys.retain(|(token, _)| Some(*token) <= start || end.is_some_and(|end| *token > end));
        for conflict in &page.conflicts {
            let token = page.token_of(conflict.bucket, &conflict.key);
            self.current_pass.insert(range_of(token));
            self.keys.push((token, conflict.clone()));
        }
        self.keys.sort_unstable_by_key(rank);
        self.keys.truncate(KEYS_MAX);
        self.keys.shrink_to_fit();
        if end.is_none() {
            self.ranges = std::mem::take(&mut self.current_pass);
            self.is_complete = true;
        } else {
            // Ranges that the last pass lacked mean that the index has grown since.
            self.is_complete &= self.current_pass.is_subset(&self.ranges);
            self.ranges.extend(&self.current_pass);
        }
    }
}

/// Lists each key once, as the replica with the most siblings reports it.
pub fn merge<'a>(nodes: impl Iterator<Item = &'a Siblings>) -> Vec<Conflict> {
    let mut all: Vec<_> = nodes.flat_map(|node| &node.keys).collect();
    all.sort_by_key(|entry| rank(entry));
    let mut seen = BTreeSet::new();
    let distinct = all.into_iter().filter(|(token, _)| seen.insert(*token));
    distinct.take(KEYS_MAX).map(|(_, conflict)| conflict.clone()).collect()
}

/// Most siblings first, then oldest.
fn rank((token, conflict): &(Token, Conflict)) -> (Reverse<u32>, u64, Token) {
    (Reverse(conflict.note.siblings), conflict.note.since_ms, *token)
}
