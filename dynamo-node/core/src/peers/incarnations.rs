//! Remembers each peer's latest incarnation: its boot number and the random id first seen with it.
//!
//! Two ids for one boot number show that the peer's store was restored from a copy, and so has lost writes
//! (rule P7) and votes (rule P12). The table is persisted, so that detection survives this node's restarts.

use std::collections::BTreeMap;

use dynamo_types::id::{Boot, NodeId};

/// Each peer's highest known boot number, with its incarnation id.
#[derive(Debug, Default)]
pub(crate) struct Incarnations(BTreeMap<NodeId, (Boot, u64)>);

impl Incarnations {
    /// Restores the persisted table.
    pub(crate) fn new(persisted: BTreeMap<NodeId, (Boot, u64)>) -> Self {
        Self(persisted)
    }

    /// Records an incarnation if its boot number is higher than the known one. Returns true if the table must
    /// be persisted.
    pub(crate) fn note(&mut self, node: NodeId, boot: Boot, incarnation: u64) -> bool {
        let is_new = self.of(node).is_none_or(|(known, _)| known < boot);
        if is_new {
            self.0.insert(node, (boot, incarnation));
        }
        is_new
    }

    /// A peer's highest known boot number, or zero.
    pub(crate) fn boot_of(&self, node: NodeId) -> Boot {
        self.of(node).map_or_default(|(boot, _)| boot)
    }

    /// What a peer compares its own incarnation with. `seen` is the highest boot number in any of its messages.
    ///
    /// If the id of that boot is unknown, the boot before is reported with no id. Only a restored store is still there.
    pub(crate) fn report_for(&self, node: NodeId, seen: Boot) -> Option<(Boot, u64)> {
        self.of(node).map(|known| if known.0 < seen { (Boot(seen.0 - 1), 0) } else { known })
    }

    pub(crate) fn all(&self) -> &BTreeMap<NodeId, (Boot, u64)> {
        &self.0
    }

    /// A peer's highest known boot number, with its incarnation id.
    pub(crate) fn of(&self, node: NodeId) -> Option<(Boot, u64)> {
        self.0.get(&node).copied()
    }
}
