//! A cluster map for tests: members on loopback ports, N up to 3, and Q=8.

use std::collections::BTreeMap;
use std::net::SocketAddr;

use dynamo_types::id::{BucketId, ClusterId, Name, NodeId};
use dynamo_types::level::Durability;
use dynamo_types::map::{Bucket, ClusterMap, Member};
use dynamo_types::quorum::Quorum;
use dynamo_types::token::Partitions;

pub(crate) const CLUSTER: ClusterId = ClusterId(0xc1);

/// The bucket `default`.
pub(crate) const BUCKET: BucketId = BucketId(0xb0);

/// The nodes are `n1`, `n2` and so on. The first owners of the partitions are assigned round-robin.
pub(crate) fn map(ports: &[u16]) -> ClusterMap {
    let nodes: Vec<NodeId> = (1..=ports.len() as u64).map(NodeId).collect();
    let n = nodes.len().min(3);
    let members: BTreeMap<NodeId, Member> = nodes
        .iter()
        .zip(ports)
        .map(|(node, port)| {
            let name = format!("n{}", node.0).parse().unwrap();
            let address = SocketAddr::from(([127, 0, 0, 1], *port));
            (*node, Member { name, address, zone: "z".parse().unwrap() })
        })
        .collect();
    let replicas = |first: usize| (0..n).map(|step| nodes[(first + step) % nodes.len()]).collect();
    let default: Name = "default".parse().unwrap();
    ClusterMap {
        cluster: CLUSTER,
        name: "test".parse().unwrap(),
        version: 1,
        quorum: Quorum::majority(u8::try_from(n).unwrap()).unwrap(),
        strict: false,
        durability: Durability::Synced,
        value_bytes_max: 1024,
        siblings_max: 64,
        partitions: Partitions::new(8).unwrap(),
        members,
        replicas: (0..8).map(replicas).collect(),
        buckets: BTreeMap::from([(BUCKET, Bucket::plain(default))]),
    }
}
