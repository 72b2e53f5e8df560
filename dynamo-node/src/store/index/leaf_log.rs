//! The Merkle leaf log: persists leaves and range sizes with each batch.
//!
//! A batch logs all its changes as one entry in a ring of 4,096 slots. Each entry also repeats the page of leaves that
//! belongs to its slot, so overwriting the oldest entry loses nothing.
//!
//! A small batch writes only its changes, to a *tail* slot beyond the ring and under the number of the next entry.
//! That entry is written once there are enough changes for it, and repeats them.
//!
//! Format 4 and a rebuilt index have a *plain* row for each leaf. Entries override those rows, which matter until the ring is full.

use std::collections::BTreeMap;

use bytes::Buf;
use byteview::ByteView;
use dynamo_core::store::change::LEAVES;
use dynamo_types::wire::telemetry::RANGES;

use crate::store::engine::{Engine, RowWrite, Rows};
use crate::store::format::encoding;
use crate::store::format::layout::{self, Space};
use crate::store::format::sizes::{RANGES_PER_ROW, RangeSize};

/// How many entries are kept.
const SLOTS: u16 = 4_096;

/// The number of leaves that each entry repeats.
const PAGE_LEAVES: u32 = LEAVES / SLOTS as u32;

/// The most changed leaves in one entry. This bounds the log at 15 MB.
const CHANGES_MAX: usize = 64;

/// Every leaf and size, as of the last commit.
pub(crate) struct LeafLog {
    leaves: Box<[u128]>,
    sizes: Box<[RangeSize; RANGES]>,
    /// The number of the next entry, or `None` while there are only plain rows.
    next: Option<u64>,
    tail: Tail,
    /// A reusable encoding buffer.
    scratch: Vec<u8>,
}

#[derive(Default)]
struct Tail {
    rows: u16,
    leaves: Vec<u32>,
    ranges: Vec<u8>,
}

impl Tail {
    fn add(&mut self, leaves: &[(u32, u128)], sizes: &[(u8, RangeSize)]) {
        self.rows += 1;
        self.leaves.extend(leaves.iter().map(|&(leaf, _)| leaf));
        self.ranges.extend(sizes.iter().map(|&(range, _)| range));
    }
}

/// New values of some leaves and ranges.
struct Entry {
    number: u64,
    leaves: Vec<(u32, u128)>,
    sizes: Vec<(u8, RangeSize)>,
}

impl Entry {
    /// Layout in bytes: number 8, range count 1, ranges (id 1, records 8, bytes 8), leaves (id 4, sum 16).
    fn decode(mut row: &[u8]) -> Option<Self> {
        let number = row.try_get_u64().ok()?;
        let ranges = row.try_get_u8().ok()?;
        let mut entry = Self { number, leaves: Vec::new(), sizes: Vec::new() };
        for _ in 0..ranges {
            let range = row.try_get_u8().ok()?;
            let size = RangeSize { records: row.try_get_u64().ok()?, bytes: row.try_get_u64().ok()? };
            entry.sizes.push((range, size));
        }
        while !row.is_empty() {
            entry.leaves.push((row.try_get_u32().ok()?, row.try_get_u128().ok()?));
        }
        Some(entry)
    }
}

impl Default for LeafLog {
    fn default() -> Self {
        let sizes = Box::new([RangeSize::default(); RANGES]);
        Self {
            leaves: vec![0; LEAVES as usize].into(),
            sizes,
            next: None,
            tail: Tail::default(),
            scratch: Vec::new(),
        }
    }
}

impl LeafLog {
    /// Replays the log.
    pub(crate) fn read(engine: &Engine) -> Result<Self, String> {
        let mut leaf_log = Self::default();
        let mut entries = BTreeMap::new();
        for kind in [layout::LEAF, layout::RANGE, layout::LEAF_LOG] {
            for entry in engine.range(Space::Index, layout::keys_of(kind)) {
                let (key, value) = entry.map_err(|error| error.to_string())?;
                let read = leaf_log.take(&key, &value, &mut entries);
                read.ok_or_else(|| format!("corrupt index row `{}`", key.escape_ascii()))?;
            }
        }
        let tail = entries.split_off(&SLOTS);
        let entries: BTreeMap<u64, Entry> =
            entries.into_values().map(|entry| (entry.number, entry)).collect();
        let Some((&last, _)) = entries.last_key_value() else { return Ok(leaf_log) };
        let wanted = last.saturating_sub(u64::from(SLOTS) - 1)..=last;
        if !entries.keys().copied().eq(wanted) {
            return Err(format!("the Merkle leaf log has a gap before entry {last}"));
        }
        for Entry { leaves, sizes, .. } in entries.into_values() {
            leaf_log.set(&leaves, &sizes);
        }
        for (slot, Entry { number, leaves, sizes }) in tail.into_iter().filter(|(_, row)| row.number > last) {
            if (slot, number) != (SLOTS + leaf_log.tail.rows, last + 1) {
                return Err(format!("the Merkle leaf log has a gap after entry {last}"));
            }
            leaf_log.set(&leaves, &sizes);
            leaf_log.tail.add(&leaves, &sizes);
        }
        Ok(Self { next: Some(last + 1), ..leaf_log })
    }

    /// Loads one row. Returns `None` if it is malformed.
    fn take(&mut self, key: &[u8], value: &[u8], entries: &mut BTreeMap<u16, Entry>) -> Option<()> {
        if let Some(leaf) = key.strip_prefix(layout::LEAF) {
            let leaf = u32::from_be_bytes(leaf.try_into().ok()?);
            self.set(&[(leaf, u128::from_be_bytes(value.try_into().ok()?))], &[]);
        } else if let Some(range) = key.strip_prefix(layout::RANGE) {
            let (row, sizes) = encoding::decode_ranges(range, value)?;
            self.sizes.chunks_mut(RANGES_PER_ROW).nth(usize::from(row))?.copy_from_slice(&sizes);
        } else {
            let entry = Entry::decode(value)?;
            let slot = u16::from_be_bytes(key.strip_prefix(layout::LEAF_LOG)?.try_into().ok()?);
            (slot >= SLOTS || slot == slot_of(entry.number)).then(|| entries.insert(slot, entry))?;
        }
        Some(())
    }

    /// Every leaf, in the order of the ring.
    pub(crate) fn leaves(&self) -> &[u128] {
        &self.leaves
    }

    /// The size of every range.
    pub(crate) fn sizes(&self) -> &[RangeSize; RANGES] {
        &self.sizes
    }

    /// Applies updates in order. The returned rows must be committed next, in one batch.
    pub(crate) fn change(&mut self, leaves: &[(u32, u128)], sizes: &[(u8, RangeSize)]) -> Rows {
        if leaves.is_empty() && sizes.is_empty() {
            return Rows::new();
        }
        self.set(leaves, sizes);
        let slot = SLOTS + self.tail.rows;
        self.tail.add(leaves, sizes);
        // Half an entry, so that the batch which ends the tail usually fits too.
        if let Some(next) = self.next
            && self.tail.leaves.len().max(self.tail.ranges.len()) <= CHANGES_MAX / 2
        {
            let leaves = leaves.iter().map(|&(leaf, _)| leaf);
            let ranges = sizes.iter().map(|&(range, _)| range);
            return Rows::from([self.encode(slot, next, leaves, ranges)]);
        }
        self.end_tail()
    }

    /// Like [`Self::change`], for a repair. That can precede the migration, so it writes no kind of row that the log lacks.
    pub(crate) fn correct(&mut self, leaves: &[(u32, u128)], sizes: &[(u8, RangeSize)]) -> Rows {
        self.set(leaves, sizes);
        if self.next.is_none() {
            return self
                .plain_rows(leaves.iter().map(|&(leaf, _)| leaf), sizes.iter().map(|&(range, _)| range));
        }
        self.tail.add(leaves, sizes);
        self.end_tail()
    }

    /// The entries that supersede the tail.
    fn end_tail(&mut self) -> Rows {
        let tail = std::mem::take(&mut self.tail);
        let mut rows = Rows::new();
        let mut leaves = tail.leaves.chunks(CHANGES_MAX);
        let mut ranges = tail.ranges.chunks(CHANGES_MAX);
        while leaves.len() > 0 || ranges.len() > 0 {
            rows.extend([self.entry(leaves.next().unwrap_or_default(), ranges.next().unwrap_or_default())]);
        }
        rows
    }

    /// Entries for every slot, which supersede the whole log.
    pub(crate) fn rewrite_all(&mut self) -> Rows {
        self.tail = Tail::default();
        let tail =
            (SLOTS..).take(CHANGES_MAX).map(|slot| ((Space::Index, layout::leaf_log_key(slot).into()), None));
        (0..SLOTS).map(|_| self.entry(&[], &[])).chain(tail).collect()
    }

    /// These leaves and ranges as plain rows, which are valid in every format.
    pub(crate) fn plain_rows(
        &self,
        leaves: impl Iterator<Item = u32>,
        ranges: impl Iterator<Item = u8>,
    ) -> Rows {
        let mut rows: Rows = leaves.map(|leaf| leaf_row(leaf, self.leaf(leaf))).collect();
        let ranges: Vec<u8> = ranges.collect();
        for (row, sizes) in (0..).zip(self.sizes.chunks(RANGES_PER_ROW)) {
            if ranges.iter().any(|&range| usize::from(range) / RANGES_PER_ROW == usize::from(row)) {
                rows.insert(
                    (Space::Index, layout::ranges_key(row).into()),
                    Some(encoding::encode_ranges(sizes).into()),
                );
            }
        }
        rows
    }

    /// Updates only the in-memory state.
    pub(crate) fn set(&mut self, leaves: &[(u32, u128)], sizes: &[(u8, RangeSize)]) {
        for &(leaf, sum) in leaves {
            self.leaves.get_mut(leaf as usize).into_iter().for_each(|known| *known = sum);
        }
        for &(range, size) in sizes {
            self.sizes.get_mut(usize::from(range)).into_iter().for_each(|known| *known = size);
        }
    }

    fn leaf(&self, leaf: u32) -> u128 {
        self.leaves.get(leaf as usize).copied().unwrap_or_default()
    }

    /// Encodes the next entry: these leaves and ranges, and the page of its slot.
    fn entry(&mut self, leaves: &[u32], ranges: &[u8]) -> RowWrite {
        let number = self.next.unwrap_or_default();
        self.next = Some(number + 1);
        let slot = slot_of(number);
        let first = u32::from(slot) * PAGE_LEAVES;
        let range = u8::try_from(usize::from(slot) * RANGES / usize::from(SLOTS)).unwrap_or_default();
        self.encode(
            slot,
            number,
            leaves.iter().copied().chain(first..first + PAGE_LEAVES),
            ranges.iter().copied().chain([range]),
        )
    }

    fn encode(
        &mut self,
        slot: u16,
        number: u64,
        leaves: impl Iterator<Item = u32>,
        ranges: impl Iterator<Item = u8> + Clone,
    ) -> RowWrite {
        let mut row = std::mem::take(&mut self.scratch);
        row.clear();
        row.extend_from_slice(&number.to_be_bytes());
        row.push(u8::try_from(ranges.clone().count()).expect("an entry has few changes"));
        for range in ranges {
            let size = self.sizes.get(usize::from(range)).copied().unwrap_or_default();
            row.push(range);
            row.extend_from_slice([size.records, size.bytes].map(u64::to_be_bytes).as_flattened());
        }
        for leaf in leaves {
            row.extend_from_slice(&leaf.to_be_bytes());
            row.extend_from_slice(&self.leaf(leaf).to_be_bytes());
        }
        let entry = ((Space::Index, layout::leaf_log_key(slot).into()), Some(ByteView::from(row.as_slice())));
        self.scratch = row;
        entry
    }
}

fn slot_of(number: u64) -> u16 {
    u16::try_from(number % u64::from(SLOTS)).unwrap_or_default()
}

/// A zero leaf has no row.
fn leaf_row(leaf: u32, sum: u128) -> RowWrite {
    let sum = (sum != 0).then(|| ByteView::from(sum.to_be_bytes()));
    ((Space::Index, ByteView::from(layout::leaf_key(leaf))), sum)
}
