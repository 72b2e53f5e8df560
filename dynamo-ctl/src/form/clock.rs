//! Dots and vector clocks.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use shared::map::ClusterMap;
use shared::wire::client::ClockEntry;

use crate::units::moment;

/// The last digits of an actor id distinguish incarnations of a node. The first ones identify the node.
const START_DIGITS: usize = 4;

/// The actor of all versions that consensus decided (rule P17). It belongs to no node.
pub const CONSENSUS_ACTOR: u64 = 0xca5;

/// A vector clock entry or a dot: the write counter of one incarnation of a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct EntryForm {
    /// Identifies the incarnation.
    pub actor: String,
    /// The node's name, or `consensus`. Null if the actor's node is unknown.
    pub node: Option<String>,
    pub counter: u64,
    /// The time of the last write. Null if unknown.
    pub written: Option<String>,
    /// Whether the output also shows another incarnation of this node.
    #[serde(skip)]
    is_one_of_several_starts: bool,
}

impl EntryForm {
    /// Converts an entry, resolving the node's name with `name_of`.
    pub fn new(entry: &ClockEntry, name_of: &dyn Fn(&ClockEntry) -> Option<String>) -> Self {
        Self {
            actor: format!("{:016x}", entry.actor),
            node: if entry.actor == CONSENSUS_ACTOR { Some("consensus".to_owned()) } else { name_of(entry) },
            counter: entry.counter,
            written: (entry.wall_ms > 0).then(|| moment(entry.wall_ms)),
            is_one_of_several_starts: false,
        }
    }

    /// Converts an entry, resolving the node's name in `map`.
    pub fn of(entry: &ClockEntry, map: &ClusterMap) -> Self {
        Self::new(entry, &|entry| entry.node.map(|node| map.name_of(node)))
    }

    /// The paper's notation, `(node-a, 3)`, or `(node-a#5d3f, 3)` if the incarnation is ambiguous.
    pub fn for_people(&self) -> String {
        format!("({}, {})", self.writer(), self.counter)
    }

    /// The node's name, with a suffix if the incarnation is ambiguous.
    pub fn writer(&self) -> String {
        let node = self.node.as_deref().unwrap_or(&self.actor);
        match self.actor.get(self.actor.len().saturating_sub(START_DIGITS)..) {
            Some(start) if self.is_one_of_several_starts => format!("{node}#{start}"),
            _ => node.to_owned(),
        }
    }
}

/// Marks the entries of nodes that appear with several incarnations. Each incarnation counts from 1, so they
/// would look alike.
pub fn tell_starts_apart<'a>(shown: impl Iterator<Item = &'a mut EntryForm>) {
    let shown: Vec<&mut EntryForm> = shown.collect();
    let mut starts = BTreeMap::<Option<String>, BTreeSet<String>>::new();
    for entry in &shown {
        starts.entry(entry.node.clone()).or_default().insert(entry.actor.clone());
    }
    for entry in shown {
        let has_several = starts.get(&entry.node).is_some_and(|starts| starts.len() > 1);
        entry.is_one_of_several_starts = entry.node.is_some() && has_several;
    }
}

/// The paper's notation: `[(node-a, 3), (node-b, 1)]`.
pub fn clock_for_people(clock: &[EntryForm]) -> String {
    let entries: Vec<String> = clock.iter().map(EntryForm::for_people).collect();
    format!("[{}]", entries.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_starts_of_a_node_are_told_apart() {
        let entry = |actor: u64, node: &str| {
            let entry = ClockEntry { actor, node: None, counter: 1, wall_ms: 0 };
            EntryForm::new(&entry, &|_| Some(node.to_owned()))
        };
        let mut clock = [
            entry(0x0c31_78ec_59e2_5d3f, "node-3"),
            entry(0x0c31_003a_aee2_a000, "node-3"),
            entry(7, "node-1"),
        ];
        assert_eq!(clock_for_people(&clock), "[(node-3, 1), (node-3, 1), (node-1, 1)]");
        tell_starts_apart(clock.iter_mut());
        assert_eq!(clock_for_people(&clock), "[(node-3#5d3f, 1), (node-3#a000, 1), (node-1, 1)]");
    }
}
