//! Lives: which life of a node each of its starts was, as this node heard of it first.
//!
//! A start that is counted twice shows that the store was brought back from a copy: the copy counts from where it was made. What
//! was acknowledged in the first of the two lives is missing in the second (rule P7), and so are votes (rule P12). It is kept on the
//! disk: those who know must not have to stay up until the copy is put back.

use std::collections::BTreeMap;

use shared::id::{Boot, NodeId};

/// The highest start of each node that was heard of, with the random bits of that life.
#[derive(Debug, Default)]
pub(crate) struct Lives(BTreeMap<NodeId, (Boot, u64)>);

impl Lives {
    /// Goes on with what was kept at an earlier start.
    pub(crate) fn new(kept: BTreeMap<NodeId, (Boot, u64)>) -> Self {
        Self(kept)
    }

    /// Notes a life, if no other was heard under that start. True if that is new, and to be kept.
    pub(crate) fn note(&mut self, node: NodeId, boot: Boot, life: u64) -> bool {
        let is_new = self.of(node).is_none_or(|(known, _)| known < boot);
        if is_new {
            self.0.insert(node, (boot, life));
        }
        is_new
    }

    /// The highest start that was heard of; zero: none.
    pub(crate) fn boot_of(&self, node: NodeId) -> Boot {
        self.of(node).map(|(boot, _)| boot).unwrap_or_default()
    }

    /// All of them, to be kept.
    pub(crate) fn all(&self) -> &BTreeMap<NodeId, (Boot, u64)> {
        &self.0
    }

    /// The highest start that was heard of, and which life it was.
    pub(crate) fn of(&self, node: NodeId) -> Option<(Boot, u64)> {
        self.0.get(&node).copied()
    }
}
