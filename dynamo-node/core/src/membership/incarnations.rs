//! Remembers each peer's latest incarnation: its boot number and the random id (`life` on the wire) first
//! seen with it.
//!
//! Two ids for one boot number show that the peer's store was restored from a copy, and so has lost writes
//! (rule P7) and votes (rule P12). The table is persisted, so that detection survives this node's restarts.

use std::collections::BTreeMap;

use shared::id::{Boot, NodeId};

/// The highest start of each node that was heard of, with the random bits of that incarnation.
#[derive(Debug, Default)]
pub(crate) struct Incarnations(BTreeMap<NodeId, (Boot, u64)>);

impl Incarnations {
    /// Goes on with what was kept at an earlier start.
    pub(crate) fn new(kept: BTreeMap<NodeId, (Boot, u64)>) -> Self {
        Self(kept)
    }

    /// Notes an incarnation, if no other was heard under that start. True if that is new, and to be kept.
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

    /// The highest start that was heard of, and which incarnation it was.
    pub(crate) fn of(&self, node: NodeId) -> Option<(Boot, u64)> {
        self.0.get(&node).copied()
    }
}
