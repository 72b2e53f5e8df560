//! Dots and vector clocks.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::map::ClusterMap;
use dynamo_types::wire::client::ClockEntry;
use serde::Serialize;

use crate::units::format_timestamp;

/// The last digits of an actor id distinguish incarnations of a node. The first ones identify the node.
const INCARNATION_DIGITS: usize = 4;

/// The actor of all versions that consensus decided (rule P17). It belongs to no node.
pub const CONSENSUS_ACTOR: u64 = 0xca5;

/// A vector clock entry or a dot: the write counter of one incarnation of a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct ClockEntryForm {
    /// Identifies the incarnation.
    pub actor: String,
    /// The node's name, or `consensus`. Null if the actor's node is unknown.
    pub node: Option<String>,
    pub counter: u64,
    /// The time of the last write. Null if unknown.
    pub written: Option<String>,
    /// Whether the output also shows another incarnation of this node.
    #[serde(skip)]
    show_incarnation: bool,
}

impl ClockEntryForm {
    /// Converts an entry, resolving the node's name with `name_of`.
    pub fn new(entry: &ClockEntry, name_of: &dyn Fn(&ClockEntry) -> Option<String>) -> Self {
        Self {
            actor: format!("{:016x}", entry.actor),
            node: if entry.actor == CONSENSUS_ACTOR { Some("consensus".to_owned()) } else { name_of(entry) },
            counter: entry.counter,
            written: (entry.wall_ms > 0).then(|| format_timestamp(entry.wall_ms)),
            show_incarnation: false,
        }
    }

    /// Converts an entry, resolving the node's name in `map`.
    pub fn of(entry: &ClockEntry, map: &ClusterMap) -> Self {
        Self::new(entry, &|entry| entry.node.map(|node| map.name_of(node)))
    }

    /// The paper's notation, `(node-a, 3)`, or `(node-a#5d3f, 3)` if the incarnation is ambiguous.
    pub fn notation(&self) -> String {
        format!("({}, {})", self.writer(), self.counter)
    }

    /// The node's name, with a suffix if the incarnation is ambiguous.
    pub fn writer(&self) -> String {
        let node = self.node.as_deref().unwrap_or(&self.actor);
        match self.actor.get(self.actor.len().saturating_sub(INCARNATION_DIGITS)..) {
            Some(start) if self.show_incarnation => format!("{node}#{start}"),
            _ => node.to_owned(),
        }
    }
}

/// Marks the entries of nodes that appear with several incarnations. Each incarnation counts from 1, so they
/// would look alike.
pub fn disambiguate_incarnations<'a>(shown: impl Iterator<Item = &'a mut ClockEntryForm>) {
    let shown: Vec<&mut ClockEntryForm> = shown.collect();
    let mut incarnations = BTreeMap::<Option<String>, BTreeSet<String>>::new();
    for entry in &shown {
        incarnations.entry(entry.node.clone()).or_default().insert(entry.actor.clone());
    }
    for entry in shown {
        let has_several = incarnations.get(&entry.node).is_some_and(|incarnations| incarnations.len() > 1);
        entry.show_incarnation = entry.node.is_some() && has_several;
    }
}

/// The paper's notation: `[(node-a, 3), (node-b, 1)]`.
pub fn format_clock(clock: &[ClockEntryForm]) -> String {
    let entries: Vec<String> = clock.iter().map(ClockEntryForm::notation).collect();
    format!("[{}]", entries.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn incarnations_of_a_node_are_distinguished() {
        let entry = |actor: u64, node: &str| {
            let entry = ClockEntry { actor, node: None, counter: 1, wall_ms: 0 };
            ClockEntryForm::new(&entry, &|_| Some(node.to_owned()))
        };
        let mut clock = [
            entry(0x0c31_78ec_59e2_5d3f, "node-3"),
            entry(0x0c31_003a_aee2_a000, "node-3"),
            entry(7, "node-1"),
        ];
        assert_eq!(format_clock(&clock), "[(node-3, 1), (node-3, 1), (node-1, 1)]");
        disambiguate_incarnations(clock.iter_mut());
        assert_eq!(format_clock(&clock), "[(node-3#5d3f, 1), (node-3#a000, 1), (node-1, 1)]");
    }
}
