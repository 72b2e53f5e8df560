//! The nodes, buckets and partitions that a repair covers.

use dynamo_types::token::PartitionId;
use dynamo_types::wire::cluster::{RingView, Status};
use dynamo_types::wire::repair::Scope;

use crate::cluster::buckets::known;
use crate::prelude::*;

/// What is to be looked at, and by whom.
#[derive(Debug, Args)]
pub(super) struct ScopeArgs {
    /// Only this bucket.
    #[arg(short, long, value_name = "NAME")]
    bucket: Option<Name>,
    /// Only this partition, on the nodes that own it.
    #[arg(short, long, value_name = "NUMBER")]
    partition: Option<u32>,
    /// Run only on these nodes.
    #[arg(long, value_name = "NODE", num_args = 1..)]
    node: Vec<NodeRef>,
}

/// A resolved scope, and the nodes that run the task.
pub(super) struct Assignment {
    pub(super) scope: Scope,
    pub(super) nodes: Vec<NodeView>,
}

impl ScopeArgs {
    pub(super) fn selects_nodes(&self) -> bool {
        !self.node.is_empty()
    }

    /// Resolves the names. A partition's task runs only on its owners, and `peer` is excluded so that no node
    /// repairs against itself.
    pub(super) async fn find(
        &self,
        members: &Members,
        map: &ClusterMap,
        peer: Option<&NodeRef>,
    ) -> Result<Assignment, Problem> {
        let bucket = self.bucket.as_ref().map(|name| known(map, name)).transpose()?.map(|(id, _)| id);
        let peer = peer.map(|peer| members.member(peer)).transpose()?;
        let named = self.node.iter().map(|name| members.member(name)).collect::<Result<Vec<_>, _>>()?;
        let mut nodes: Vec<NodeView> = if named.is_empty() {
            members.members().filter(|node| node.status != Status::Lost).cloned().collect()
        } else {
            named.into_iter().cloned().collect()
        };
        nodes.sort_by(|one, other| one.name.cmp(&other.name));
        nodes.dedup_by(|one, other| one.node == other.node);
        if let Some(partition) = self.partition {
            let ring = members.ring().await?;
            nodes = owners_among(nodes, PartitionId(partition), &ring, !self.node.is_empty())?;
        }
        if let Some(peer) = peer {
            nodes.retain(|node| node.node != peer.node);
            if nodes.is_empty() {
                let nobody = format!("no other node is selected to repair against {}", peer.name);
                return Err(Problem::usage(nobody));
            }
        }
        let scope =
            Scope { bucket, partition: self.partition.map(PartitionId), peer: peer.map(|peer| peer.node) };
        Ok(Assignment { scope, nodes })
    }
}

/// Keeps the partition's current and incoming owners. Fails if an explicitly named node is neither.
fn owners_among(
    nodes: Vec<NodeView>,
    partition: PartitionId,
    ring: &RingView,
    are_named: bool,
) -> Result<Vec<NodeView>, Problem> {
    let Some(here) = ring.partitions.get(partition.0 as usize) else {
        let last = ring.partitions.len().saturating_sub(1);
        return Err(Problem::usage(format!("there is no partition {}", partition.0))
            .because(format!("partitions are numbered 0 to {last}")));
    };
    let holds = |node: &NodeView| {
        here.owners.contains(&node.node) || here.next.as_ref().is_some_and(|next| next.contains(&node.node))
    };
    if let Some(non_owner) = nodes.iter().find(|node| are_named && !holds(node)) {
        let error = format!("{} does not hold partition {}", non_owner.name, partition.0);
        return Err(Problem::usage(error)
            .with_hint("run `dynamo-ctl ring show -o wide` to list each partition's owners"));
    }
    Ok(nodes.into_iter().filter(holds).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::schema::sample;

    #[test]
    fn a_partition_selects_current_and_incoming_owners() {
        let nodes = sample::view().nodes;
        let ring = sample::ring();
        let names = |partition: u32| -> Vec<String> {
            let owners = owners_among(nodes.clone(), PartitionId(partition), &ring, false).unwrap();
            owners.iter().map(|node| node.name.to_string()).collect()
        };
        assert_eq!(names(0), ["node-1", "node-2", "node-4"]);
        assert_eq!(names(1), ["node-1", "node-2", "node-3", "node-4"], "it is on the move");
        assert_eq!(names(2), ["node-1", "node-2", "node-3"]);
        let non_owner = owners_among(nodes.clone(), PartitionId(2), &ring, true).unwrap_err();
        assert_eq!(
            (non_owner.exit.code(), non_owner.error.as_str()),
            (2, "node-4 does not hold partition 2")
        );
        let beyond = owners_among(nodes, PartitionId(8), &ring, false).unwrap_err();
        assert_eq!(beyond.cause.unwrap(), "partitions are numbered 0 to 7");
    }
}
