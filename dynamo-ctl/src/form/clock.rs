//! Dots and vector clocks.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use shared::map::ClusterMap;
use shared::wire::client::ClockEntry;

use crate::units::moment;

/// The last digits of an actor tell two starts of a node apart. The first ones identify the node.
const START_DIGITS: usize = 4;

/// The actor of all versions that consensus decided (rule P17). It belongs to no node.
pub const CONSENSUS_ACTOR: u64 = 0xca5;

/// An entry of a vector clock, or a dot: the count of what one start of a node has written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct EntryForm {
    /// Which start of a node.
    pub actor: String,
    /// The node, or `consensus`; null where nobody knows any more whose it was.
    pub node: Option<String>,
    /// How many it had written.
    pub counter: u64,
    /// When it wrote the last of them; null where that is not known.
    pub written: Option<String>,
    /// Whether another start of the same node stands beside it.
    #[serde(skip)]
    is_one_of_several_starts: bool,
}

impl EntryForm {
    /// The entry, its node called by what this finds.
    pub fn new(entry: &ClockEntry, name_of: &dyn Fn(&ClockEntry) -> Option<String>) -> Self {
        Self {
            actor: format!("{:016x}", entry.actor),
            node: if entry.actor == CONSENSUS_ACTOR { Some("consensus".to_owned()) } else { name_of(entry) },
            counter: entry.counter,
            written: (entry.wall_ms > 0).then(|| moment(entry.wall_ms)),
            is_one_of_several_starts: false,
        }
    }

    /// The entry, its node called as the map does.
    pub fn of(entry: &ClockEntry, map: &ClusterMap) -> Self {
        Self::new(entry, &|entry| entry.node.map(|node| map.name_of(node)))
    }

    /// As the paper writes it: `(node-a, 3)`; `(node-a#5d3f, 3)` where another start of that node stands beside it.
    pub fn for_people(&self) -> String {
        format!("({}, {})", self.writer(), self.counter)
    }

    /// The node, with its start where another one stands beside it.
    pub fn writer(&self) -> String {
        let node = self.node.as_deref().unwrap_or(&self.actor);
        match self.actor.get(self.actor.len().saturating_sub(START_DIGITS)..) {
            Some(start) if self.is_one_of_several_starts => format!("{node}#{start}"),
            _ => node.to_owned(),
        }
    }
}

/// Every start of a node counts from 1: where writes of several starts are shown together, each says of which it is.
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

/// As the paper writes it: `[(node-a, 3), (node-b, 1)]`.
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
