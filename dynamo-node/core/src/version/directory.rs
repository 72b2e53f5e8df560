//! Maps actors to nodes, for display only.
//!
//! An actor's tag identifies its node. Actors of release 0.1 have no tag: stores list them, and members
//! gossip those lists, which no longer grow.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::id::NodeId;

use super::Actor;

#[derive(Debug, Default)]
pub struct ActorDirectory {
    /// Current and former members by tag. `None`: two nodes share the tag.
    tagged: BTreeMap<u64, Option<NodeId>>,
    of_node: BTreeMap<NodeId, BTreeSet<Actor>>,
    owners: BTreeMap<Actor, NodeId>,
}

impl ActorDirectory {
    /// Registers the tag of a current or former member.
    pub fn add_node(&mut self, node: NodeId) {
        self.tagged.entry(Actor::tag_of(node)).or_insert(Some(node)).take_if(|known| *known != node);
    }

    /// Registers an untagged actor.
    pub fn learn(&mut self, node: NodeId, actor: Actor) {
        if self.owners.insert(actor, node).is_none() {
            self.of_node.entry(node).or_default().insert(actor);
        }
    }

    /// The node that an actor belongs to, where it is known.
    pub fn owner_of(&self, actor: Actor) -> Option<NodeId> {
        self.owners.get(&actor).copied().or_else(|| *self.tagged.get(&actor.tag())?)
    }

    /// How many actors of each node are known.
    pub fn counts(&self) -> Vec<(NodeId, u32)> {
        let count = |actors: &BTreeSet<Actor>| u32::try_from(actors.len()).unwrap_or(u32::MAX);
        self.of_node.iter().map(|(&node, actors)| (node, count(actors))).collect()
    }

    /// A hash of all counts. Nodes with equal hashes know the same actors.
    pub fn tag(&self) -> u64 {
        let mut hasher = blake3::Hasher::new();
        for (node, actors) in &self.of_node {
            hasher.update(&node.0.to_be_bytes()).update(&(actors.len() as u64).to_be_bytes());
        }
        u64::from_be_bytes(*hasher.finalize().as_bytes().first_chunk().expect("a hash has 32 bytes"))
    }

    /// All known actors of a node.
    pub fn of(&self, node: NodeId) -> Vec<Actor> {
        self.of_node.get(&node).map_or_default(|actors| actors.iter().copied().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unambiguous_actors_resolve_to_a_node() {
        let one = NodeId(1);
        let two = NodeId(2);
        let like_two = NodeId(2 << 16);
        let mut directory = ActorDirectory::default();
        [one, two, one, like_two, two].into_iter().for_each(|node| directory.add_node(node));
        assert_eq!(directory.owner_of(Actor::of(one, u64::MAX)), Some(one));
        assert_eq!(directory.owner_of(Actor::of(two, 7)), None, "two nodes have that tag");
        directory.learn(two, Actor::of(one, 0));
        assert_eq!(directory.owner_of(Actor::of(one, 0)), Some(two), "a random one may look like another's");
    }
}
