//! The compact encoding of replica lists, from protocol 2 on.
//!
//! Lists make up most of the metadata and repeat a few ten-byte node ids, so each id is written once.
//!
//! A list is a label, a length and its entries, all in LEB128. An entry is a node's index in order of first
//! occurrence. That first occurrence is followed by the node's id.

use std::collections::BTreeMap;

use bytes::Bytes;
use dynamo_types::id::NodeId;
use dynamo_types::token::PartitionId;
use dynamo_types::wire::Protocol;
use dynamo_types::wire::cluster::{Phase, RingChange};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::transition::Moving;
use crate::ring::Ring;

/// A move's label is `partition * PHASES.len()` plus the index of its phase.
const PHASES: [Phase; 3] = [Phase::Old, Phase::Joint, Phase::Handover];

/// Replica lists, each with a label.
#[derive(Debug, Serialize, Deserialize)]
pub struct PackedLists(Bytes);

impl PackedLists {
    /// Packs lists in their order.
    pub fn of<'a>(lists: impl Iterator<Item = (u64, &'a [NodeId])>) -> Self {
        let mut bytes = Vec::with_capacity(8 * lists.size_hint().0);
        // Each node with its index, sorted by id.
        let mut nodes: Vec<(NodeId, u64)> = Vec::new();
        for (label, list) in lists {
            write(&mut bytes, label);
            write(&mut bytes, list.len() as u64);
            for &node in list {
                let at = nodes.partition_point(|&(known, _)| known < node);
                if let Some(&(_, index)) = nodes.get(at).filter(|(known, _)| *known == node) {
                    write(&mut bytes, index);
                } else {
                    let index = nodes.len() as u64;
                    nodes.insert(at, (node, index));
                    write(&mut bytes, index);
                    write(&mut bytes, node.0);
                }
            }
        }
        Self(bytes.into())
    }

    /// Decodes the lists, and maps each through `entry`. `None` if the bytes are malformed or `entry` rejects
    /// one.
    fn read<T>(&self, entry: impl Fn(u64, Vec<NodeId>) -> Option<T>) -> Option<Vec<T>> {
        let mut bytes = self.0.as_ref();
        let mut nodes = Vec::new();
        let mut entries = Vec::new();
        while !bytes.is_empty() {
            let label = read(&mut bytes)?;
            let length = usize::try_from(read(&mut bytes)?).ok().filter(|length| *length <= bytes.len())?;
            let mut list = Vec::with_capacity(length);
            for _ in 0..length {
                let index = usize::try_from(read(&mut bytes)?).ok()?;
                if index == nodes.len() {
                    nodes.push(NodeId(read(&mut bytes)?));
                }
                list.push(*nodes.get(index)?);
            }
            entries.push(entry(label, list)?);
        }
        Some(entries)
    }

    fn by_partition<'a>(lists: impl Iterator<Item = (&'a PartitionId, &'a Vec<NodeId>)>) -> Self {
        Self::of(lists.map(|(partition, list)| (u64::from(partition.0), list.as_slice())))
    }

    fn read_by_partition(&self) -> Option<Vec<(PartitionId, Vec<NodeId>)>> {
        self.read(|label, list| Some((PartitionId(label.try_into().ok()?), list)))
    }
}

#[inline]
fn write(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number.to_le_bytes()[0] | 0x80);
        number >>= 7;
    }
    bytes.push(number.to_le_bytes()[0]);
}

#[inline]
fn read(bytes: &mut &[u8]) -> Option<u64> {
    let mut number = 0;
    let mut shift = 0;
    loop {
        let &byte = bytes.split_off_first()?;
        number |= u64::from(byte & 0x7f).checked_shl(shift)?;
        if byte < 0x80 {
            return Some(number);
        }
        shift += 7;
    }
}

/// A part of the metadata that contains replica lists.
pub(super) trait Pack: Serialize + DeserializeOwned {
    type Packed: Serialize + DeserializeOwned;

    fn pack(&self) -> Self::Packed;

    fn unpack(packed: Self::Packed) -> Option<Self>;
}

impl Pack for Ring {
    type Packed = PackedLists;

    fn pack(&self) -> PackedLists {
        PackedLists::of(self.lists().iter().map(|list| (0, list.as_slice())))
    }

    fn unpack(packed: PackedLists) -> Option<Self> {
        packed.read(|_, list| Some(list)).map(Self::new)
    }
}

impl Pack for BTreeMap<PartitionId, Vec<NodeId>> {
    type Packed = PackedLists;

    fn pack(&self) -> PackedLists {
        PackedLists::by_partition(self.iter())
    }

    fn unpack(packed: PackedLists) -> Option<Self> {
        packed.read_by_partition().map(Self::from_iter)
    }
}

impl Pack for BTreeMap<PartitionId, Moving> {
    type Packed = PackedLists;

    fn pack(&self) -> PackedLists {
        let label = |partition: PartitionId, phase: Phase| {
            u64::from(partition.0) * PHASES.len() as u64 + phase as u64
        };
        PackedLists::of(
            self.iter().map(|(&partition, moving)| (label(partition, moving.phase), moving.next.as_slice())),
        )
    }

    fn unpack(packed: PackedLists) -> Option<Self> {
        let moving = |label: u64, next| {
            let partition = label / PHASES.len() as u64;
            let phase = label % PHASES.len() as u64;
            let phase = *PHASES.get(usize::try_from(phase).ok()?)?;
            Some((PartitionId(partition.try_into().ok()?), Moving { next, phase }))
        };
        packed.read(moving).map(Self::from_iter)
    }
}

impl Pack for Vec<RingChange> {
    /// Each change with its lists moved into the packed encoding.
    type Packed = Vec<(RingChange, PackedLists)>;

    fn pack(&self) -> Self::Packed {
        let pack = |change: &RingChange| {
            let author = change.author.clone();
            let changes = change.changes.clone();
            let lists =
                PackedLists::by_partition(change.before.iter().map(|(partition, list)| (partition, list)));
            (RingChange { author, changes, before: Vec::new(), ..*change }, lists)
        };
        self.iter().map(pack).collect()
    }

    fn unpack(packed: Self::Packed) -> Option<Self> {
        let unpack = |(change, lists): (_, PackedLists)| {
            Some(RingChange { before: lists.read_by_partition()?, ..change })
        };
        packed.into_iter().map(unpack).collect()
    }
}

/// Metadata of protocol 1 is stored and hashed with plain lists.
const PACKED_SINCE: u16 = 2;

/// For `#[serde(with = "packed")]`.
pub(super) fn serialize<T: Pack, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    if Protocol::spoken().number() >= PACKED_SINCE { value.pack().serialize(to) } else { value.serialize(to) }
}

/// For `#[serde(with = "packed")]`.
pub(super) fn deserialize<'de, T: Pack, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    if Protocol::spoken().number() < PACKED_SINCE {
        return T::deserialize(from);
    }
    T::unpack(T::Packed::deserialize(from)?).ok_or_else(|| D::Error::custom("corrupt replica lists"))
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::protocol::{decode_from, encode_for};
    use proptest::collection::{btree_map, vec};
    use proptest::prelude::*;

    use super::super::quorums::tests::state;
    use super::*;

    /// Draws from 300 nodes, so that indices take one or two bytes.
    fn list() -> impl Strategy<Value = Vec<NodeId>> {
        vec((0..300_u64).prop_map(|node| NodeId(node.wrapping_mul(0x9e37_79b9_7f4a_7c15))), 0..6)
    }

    proptest! {
        #[test]
        fn moves_round_trip(drawn in btree_map(any::<u32>(), (list(), 0..PHASES.len()), 0..150)) {
            let moving = |(partition, (next, phase)): (u32, (_, usize))| (PartitionId(partition), Moving { next, phase: PHASES[phase] });
            let moves: BTreeMap<PartitionId, Moving> = drawn.into_iter().map(moving).collect();
            prop_assert_eq!(Pack::unpack(moves.pack()), Some(moves));
        }
    }

    #[test]
    fn packing_shrinks_the_metadata_fourfold() {
        let list = |partition: u64| (0..3).map(|rank| NodeId(u64::MAX - (partition + rank) % 5)).collect();
        let mut state = state((3, 2, 2), &[]);
        state.protocol = Protocol::FIRST;
        state.ring = Ring::new((0..1_024).map(list).collect());
        state.history.push(RingChange {
            ring_version: 2,
            at_ms: 3,
            author: "admin".into(),
            operation: None,
            changes: Vec::new(),
            replicas_moved: 512,
            before: (0..512)
                .map(|partition| (PartitionId(partition), list(u64::from(partition) + 1)))
                .collect(),
        });
        let [plain, packed] = [Protocol::FIRST, Protocol::NEWEST].map(|protocol| {
            let bytes = encode_for(protocol, &state).unwrap();
            assert_eq!(decode_from(protocol, "state", &bytes).as_ref(), Ok(&state));
            bytes.len()
        });
        assert!(4 * packed < plain, "{packed} of {plain}");
    }

    #[test]
    fn malformed_lists_are_rejected() {
        let read = |bytes: &[u8]| Ring::unpack(PackedLists(Bytes::copy_from_slice(bytes)));
        assert_eq!(
            read(&[0, 3, 0, 7, 1, 9, 0]),
            Some(Ring::new(vec![vec![NodeId(7), NodeId(9), NodeId(7)]]))
        );
        assert_eq!(read(&[0, 3, 0, 7, 1, 9]), None, "cut short");
        assert_eq!(read(&[0, 2, 0, 7, 2, 9]), None, "a place of nobody");
        assert_eq!(read(&[0, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f]), None, "longer than all there is");
        assert_eq!(read(&[0xff; 12]), None, "no number");
    }
}
