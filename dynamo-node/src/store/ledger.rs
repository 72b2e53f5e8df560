//! Ledger: the Merkle leaves and the sizes as they are committed, and the rows that say so.
//!
//! Format 4 has a row for each leaf, so a put writes two rows. From format 5 on, a batch writes one *entry* for all that it changes.
//! Entries take turns in 4,096 places. Each also repeats the page of leaves that belongs to its place, so the one that it overwrites says
//! nothing that later ones do not. They hold over the rows of format 4, which still count until every place is taken.

use std::collections::BTreeMap;

use bytes::Buf;
use dynamo_core::store::change::LEAVES;
use fjall::Slice;
use shared::wire::Protocol;
use shared::wire::telemetry::RANGES;

use super::engine::{Engine, RowWrite, Rows};
use super::form;
use super::layout::{self, Space};
use super::sizes::{RANGES_A_ROW, RangeSize};

/// How many entries are kept.
const PLACES: u16 = 4_096;

/// How many leaves each repeats.
const PAGE_LEAVES: u32 = LEAVES / PLACES as u32;

/// Most changed leaves in one entry. It bounds what a start reads: 15 MB at most.
const CHANGES_MAX: usize = 64;

/// Every leaf and size, as of the last commit.
pub(super) struct Ledger {
    leaves: Box<[u128]>,
    sizes: Box<[RangeSize; RANGES]>,
    /// The number of the next entry; `None`: the rows of format 4 are written.
    next: Option<u64>,
    /// Where an entry is put together.
    scratch: Vec<u8>,
}

/// What some leaves and ranges are from now on.
struct Entry {
    number: u64,
    leaves: Vec<(u32, u128)>,
    sizes: Vec<(u8, RangeSize)>,
}

impl Entry {
    /// Its number 8, and how many ranges it has 1; each range 1 with its records 8 and their bytes 8; each leaf 4 with its sum 16.
    fn decode(mut row: &[u8]) -> Option<Self> {
        let (number, ranges) = (row.try_get_u64().ok()?, row.try_get_u8().ok()?);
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

impl Default for Ledger {
    fn default() -> Self {
        let sizes = Box::new([RangeSize::default(); RANGES]);
        Self { leaves: vec![0; LEAVES as usize].into(), sizes, next: None, scratch: Vec::new() }
    }
}

impl Ledger {
    /// What the index says, or why it cannot be read.
    pub(super) fn read(engine: &Engine) -> Result<Self, String> {
        let (mut ledger, mut entries) = (Self::default(), BTreeMap::new());
        for kind in [layout::LEAF, layout::RANGE, layout::LEDGER] {
            for guard in engine.space(Space::Index).range(layout::keys_of(kind)) {
                let (key, value) = guard.into_inner().map_err(|error| error.to_string())?;
                let read = ledger.take(&key, &value, &mut entries);
                read.ok_or_else(|| format!("the index has a damaged row, `{}`", key.escape_ascii()))?;
            }
        }
        let Some((&last, _)) = entries.last_key_value() else { return Ok(ledger) };
        let wanted = last.saturating_sub(u64::from(PLACES) - 1)..=last;
        if !entries.keys().copied().eq(wanted) {
            return Err(format!("the index lacks entries of its ledger before number {last}"));
        }
        for Entry { leaves, sizes, .. } in entries.into_values() {
            ledger.set(&leaves, &sizes);
        }
        Ok(Self { next: Some(last + 1), ..ledger })
    }

    /// Takes in one row; `None`: it is none that was ever written.
    fn take(&mut self, key: &[u8], value: &[u8], entries: &mut BTreeMap<u64, Entry>) -> Option<()> {
        if let Some(leaf) = key.strip_prefix(layout::LEAF) {
            let leaf = u32::from_be_bytes(leaf.try_into().ok()?);
            self.set(&[(leaf, u128::from_be_bytes(value.try_into().ok()?))], &[]);
        } else if let Some(range) = key.strip_prefix(layout::RANGE) {
            let (row, sizes) = form::decode_ranges(range, value)?;
            self.sizes.chunks_mut(RANGES_A_ROW).nth(usize::from(row))?.copy_from_slice(&sizes);
        } else {
            let entry = Entry::decode(value)?;
            let is_in_its_place = key == layout::ledger_key(place_of(entry.number));
            is_in_its_place.then(|| entries.insert(entry.number, entry))?;
        }
        Some(())
    }

    /// Every leaf, in the order of the ring.
    pub(super) fn leaves(&self) -> &[u128] {
        &self.leaves
    }

    /// The size of every range.
    pub(super) fn sizes(&self) -> &[RangeSize; RANGES] {
        &self.sizes
    }

    /// Writes entries from now on if the store is closed to releases that cannot read them. Says which protocol it takes to read its rows.
    pub(super) fn follow(&mut self, of_store: Protocol) -> Protocol {
        let of_entries = Protocol::numbered(2);
        if of_store >= of_entries {
            self.next.get_or_insert(0);
        }
        if self.next.is_some() { of_entries } else { Protocol::FIRST }
    }

    /// Some leaves and ranges are these now; of one that is named twice the last holds. The rows have to be committed next, and together.
    pub(super) fn change(&mut self, leaves: &[(u32, u128)], sizes: &[(u8, RangeSize)]) -> Rows {
        self.set(leaves, sizes);
        let (mut leaves, mut ranges) =
            (leaves.iter().map(|&(leaf, _)| leaf), sizes.iter().map(|&(range, _)| range));
        if self.next.is_none() {
            return self.plain_rows(leaves, ranges);
        }
        let mut rows = Rows::new();
        while leaves.len() > 0 || ranges.len() > 0 {
            rows.extend([self.entry(leaves.by_ref().take(CHANGES_MAX), ranges.by_ref().take(CHANGES_MAX))]);
        }
        rows
    }

    /// Entries for all places, after which no earlier one is needed.
    pub(super) fn repeat_all(&mut self) -> Rows {
        (0..PLACES).map(|_| self.entry(std::iter::empty(), std::iter::empty())).collect()
    }

    /// These leaves and ranges as the rows of format 4 say them. They are true in either format.
    pub(super) fn plain_rows(
        &self,
        leaves: impl Iterator<Item = u32>,
        ranges: impl Iterator<Item = u8>,
    ) -> Rows {
        let mut rows: Rows = leaves.map(|leaf| leaf_row(leaf, self.leaf(leaf))).collect();
        let ranges: Vec<u8> = ranges.collect();
        for (row, sizes) in (0..).zip(self.sizes.chunks(RANGES_A_ROW)) {
            if ranges.iter().any(|&range| usize::from(range) / RANGES_A_ROW == usize::from(row)) {
                rows.insert(
                    (Space::Index, layout::ranges_key(row).into()),
                    Some(form::encode_ranges(sizes).into()),
                );
            }
        }
        rows
    }

    /// Changes what is known here, and makes no rows of it.
    pub(super) fn set(&mut self, leaves: &[(u32, u128)], sizes: &[(u8, RangeSize)]) {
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

    /// The next entry, as [`Entry::decode`] reads it: these leaves and ranges, and those of its place.
    fn entry(
        &mut self,
        leaves: impl ExactSizeIterator<Item = u32>,
        ranges: impl ExactSizeIterator<Item = u8>,
    ) -> RowWrite {
        let number = self.next.unwrap_or_default();
        self.next = Some(number + 1);
        let place = place_of(number);
        let first = u32::from(place) * PAGE_LEAVES;
        let range = u8::try_from(usize::from(place) * RANGES / usize::from(PLACES)).unwrap_or_default();
        let mut row = std::mem::take(&mut self.scratch);
        row.clear();
        row.extend_from_slice(&number.to_be_bytes());
        row.push(u8::try_from(ranges.len() + 1).expect("an entry has few changes"));
        for range in ranges.chain([range]) {
            let size = self.sizes.get(usize::from(range)).copied().unwrap_or_default();
            row.push(range);
            row.extend_from_slice([size.records, size.bytes].map(u64::to_be_bytes).as_flattened());
        }
        for leaf in leaves.chain(first..first + PAGE_LEAVES) {
            row.extend_from_slice(&leaf.to_be_bytes());
            row.extend_from_slice(&self.leaf(leaf).to_be_bytes());
        }
        let entry = ((Space::Index, layout::ledger_key(place).into()), Some(Slice::from(row.as_slice())));
        self.scratch = row;
        entry
    }
}

fn place_of(number: u64) -> u16 {
    u16::try_from(number % u64::from(PLACES)).unwrap_or_default()
}

/// A leaf in format 4: one without a row is zero.
fn leaf_row(leaf: u32, sum: u128) -> RowWrite {
    let sum = (sum != 0).then(|| Slice::from(sum.to_be_bytes()));
    ((Space::Index, Slice::from(layout::leaf_key(leaf))), sum)
}
