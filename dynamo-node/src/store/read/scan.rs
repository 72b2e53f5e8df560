//! Range scans in ring order, merging committed and uncommitted rows.
//!
//! Overlays are read before the engine, and a row leaves its overlay only after its commit. So a scan sees
//! every write applied before it began, and may see later ones.

use std::collections::BTreeMap;
use std::ops::Bound;

use byteview::ByteView;
use dynamo_core::record::row::Row;
use dynamo_core::store::{Corrupt, HintBody};
use dynamo_types::id::NodeId;
use dynamo_types::token::Token;

use super::overlay::{Last, Layer, Overlay};
use crate::store::StoreState;
use crate::store::engine::blocks::Suspect;
use crate::store::format::layout::{self, Space};

/// The uncommitted rows of a range.
pub(crate) type Overlaid<B> = BTreeMap<Row, Last<B>>;

type Keys = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// Rows of one kind in a token range.
pub(crate) struct ScanRange<'a> {
    /// The key prefix of that kind.
    prefix: Vec<u8>,
    pub(super) space: Space,
    first: Token,
    last: Token,
    after: Option<&'a Row>,
}

impl<'a> ScanRange<'a> {
    /// Objects in an inclusive token range, after a cursor.
    pub(crate) fn objects(first: Token, last: Token, after: Option<&'a Row>) -> Self {
        Self { prefix: Vec::new(), space: Space::Objects, first, last, after }
    }

    pub(crate) fn hints(owner: NodeId, first: Token, last: Token, after: Option<&'a Row>) -> Self {
        Self { prefix: owner.0.to_be_bytes().to_vec(), space: Space::Hints, first, last, after }
    }

    /// Rows of one kind of the index.
    pub(crate) fn index(kind: &[u8], first: Token, last: Token, after: Option<&'a Row>) -> Self {
        Self { prefix: kind.to_vec(), space: Space::Index, first, last, after }
    }

    /// The cursor, unless it is before the range.
    fn after(&self) -> Option<&'a Row> {
        self.after.filter(|after| after.token() >= self.first)
    }

    fn contains(&self, row: &Row) -> bool {
        (self.first..=self.last).contains(&row.token()) && self.after.is_none_or(|after| row > after)
    }

    /// The key bounds, or `None` if the range is empty.
    pub(super) fn keys(&self) -> Option<Keys> {
        let after = self.after();
        if self.first > self.last || after.is_some_and(|after| after.token() > self.last) {
            return None;
        }
        let key = |token: Token| [&self.prefix, token.0.to_be_bytes().as_slice()].concat();
        let from = match after {
            Some(after) => Bound::Excluded(layout::key_after(&self.prefix, after)),
            None => Bound::Included(key(self.first)),
        };
        let end = match self.last.0.checked_add(1) {
            Some(beyond) => Bound::Excluded(key(Token(beyond))),
            None => layout::beyond(&self.prefix),
        };
        Some((from, end))
    }
}

impl StoreState {
    /// Collects the uncommitted rows of a range.
    pub(crate) fn overlaid<B: Clone>(
        &self,
        range: &ScanRange<'_>,
        layer: impl Fn(&Overlay) -> &Layer<Row, B>,
    ) -> Overlaid<B> {
        let mut found = BTreeMap::new();
        for overlay in self.overlays_of(range.first, range.last) {
            let within = layer(&overlay).iter().filter(|(row, _)| range.contains(row));
            found.extend(within.map(|(row, last)| (row.clone(), last.clone())));
        }
        found
    }

    /// Collects an owner's uncommitted hints.
    pub(crate) fn overlaid_hints(&self, owner: NodeId, range: &ScanRange<'_>) -> Overlaid<HintBody> {
        let mut found = BTreeMap::new();
        for overlay in self.overlays_of(range.first, range.last) {
            let within = overlay.hints.iter().filter(|((of, row), _)| *of == owner && range.contains(row));
            found.extend(within.map(|((_, row), last)| (row.clone(), last.clone().map(|hint| hint.body))));
        }
        found
    }

    /// Merges committed and uncommitted rows, up to a limit.
    ///
    /// A corrupt row is counted and skipped, so that it cannot block every scan of its partition. A corrupt
    /// block fails the scan and is queued for repair.
    pub(crate) fn scan<B>(
        &self,
        range: &ScanRange<'_>,
        overlaid: Overlaid<B>,
        limit: usize,
        decode: impl Fn(&Row, &ByteView) -> Result<B, Corrupt>,
    ) -> Result<Vec<(Row, B)>, Corrupt> {
        self.scan_page(range, overlaid, (limit, usize::MAX), |_| 0, decode)
    }

    /// Like [`Self::scan`], but also stops after the row that brings the total `size` to `bytes_max`.
    pub(crate) fn scan_page<B>(
        &self,
        range: &ScanRange<'_>,
        overlaid: Overlaid<B>,
        (limit, bytes_max): (usize, usize),
        size: impl Fn(&B) -> usize,
        decode: impl Fn(&Row, &ByteView) -> Result<B, Corrupt>,
    ) -> Result<Vec<(Row, B)>, Corrupt> {
        let Some(keys) = range.keys() else { return Ok(Vec::new()) };
        let suspect = keys.clone();
        let mut found = Vec::new();
        let mut bytes = 0;
        for entry in self.engine.range(range.space, keys) {
            if found.len() >= limit || bytes >= bytes_max {
                break;
            }
            let (key, value) = entry.map_err(|error| {
                self.suspect(range.space, || Suspect::between(suspect.clone()), &error);
                Corrupt(error.to_string())
            })?;
            let row = layout::parse_row_key(key.get(range.prefix.len()..).unwrap_or_default());
            let read = match row {
                Ok(row) if overlaid.contains_key(&row) => continue,
                Ok(row) => match decode(&row, &value) {
                    Ok(body) => Ok((row, body)),
                    Err(damaged) => {
                        if range.space == Space::Objects {
                            self.evict_cached(&row);
                        }
                        Err(damaged)
                    }
                },
                Err(damaged) => Err(damaged),
            };
            match read {
                Ok((row, body)) => {
                    bytes += size(&body);
                    found.push((row, body));
                }
                Err(damaged) => _ = self.count_corrupt(range.space.name(), &key, &damaged),
            }
        }
        found.extend(overlaid.into_iter().filter_map(|(row, last)| Some((row, last?))));
        found.sort_by(|(left, _), (right, _)| left.cmp(right));
        // Truncate again, so that no uncommitted row is beyond the last committed one that was read.
        let mut bytes = 0;
        let fits = |(_, body): &(Row, B)| {
            let fits = bytes < bytes_max;
            bytes += size(body);
            fits
        };
        Ok(found.into_iter().take(limit).take_while(fits).collect())
    }
}
