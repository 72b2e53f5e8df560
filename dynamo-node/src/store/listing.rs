//! Listing: rows in the order of the ring, committed ones merged with what is applied and not yet committed.
//!
//! The overlays are read first, then the database, in which a row stands before it leaves its overlay: so nothing that was applied
//! when a listing began is missing, or listed as it was before. What is applied meanwhile may be listed either way.

use std::collections::BTreeMap;
use std::ops::Bound;

use dynamo_core::row::Row;
use dynamo_core::store::{Damaged, HintBody};
use fjall::Slice;
use shared::id::NodeId;
use shared::token::Token;

use super::Inner;
use super::blocks::Suspect;
use super::layout::{self, Space};
use super::overlay::{Last, Layer, Overlay};

/// What the overlays know of rows.
pub(super) type Overlaid<B> = BTreeMap<Row, Last<B>>;

/// From which key to which.
type Keys = (Bound<Vec<u8>>, Bound<Vec<u8>>);

/// Rows of one kind in a stretch of the ring.
pub(super) struct Stretch<'a> {
    /// What the keys of the kind begin with.
    prefix: Vec<u8>,
    space: Space,
    first: Token,
    last: Token,
    after: Option<&'a Row>,
}

impl<'a> Stretch<'a> {
    /// Objects with tokens from one to another (both included), after a row.
    pub(super) fn objects(first: Token, last: Token, after: Option<&'a Row>) -> Self {
        Self { prefix: Vec::new(), space: Space::Objects, first, last, after }
    }

    /// Hints of an owner.
    pub(super) fn hints(owner: NodeId, first: Token, last: Token, after: Option<&'a Row>) -> Self {
        Self { prefix: owner.0.to_be_bytes().to_vec(), space: Space::Hints, first, last, after }
    }

    /// Rows of one kind of the index.
    pub(super) fn index(kind: &[u8], first: Token, last: Token, after: Option<&'a Row>) -> Self {
        Self { prefix: kind.to_vec(), space: Space::Index, first, last, after }
    }

    /// Where to go on after. Only a row of this stretch says so.
    fn after(&self) -> Option<&'a Row> {
        self.after.filter(|after| after.token() >= self.first)
    }

    fn contains(&self, row: &Row) -> bool {
        (self.first..=self.last).contains(&row.token()) && self.after.is_none_or(|after| row > after)
    }

    /// The keys; `None`: there can be none.
    fn keys(&self) -> Option<Keys> {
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

impl Inner {
    /// What the overlays know of the rows of a stretch.
    pub(super) fn overlaid<B: Clone>(
        &self,
        stretch: &Stretch<'_>,
        layer: impl Fn(&Overlay) -> &Layer<Row, B>,
    ) -> Overlaid<B> {
        let mut found = BTreeMap::new();
        for overlay in self.overlays_of(stretch.first, stretch.last) {
            let within = layer(&overlay).iter().filter(|(row, _)| stretch.contains(row));
            found.extend(within.map(|(row, last)| (row.clone(), last.clone())));
        }
        found
    }

    /// The same of an owner's hints.
    pub(super) fn overlaid_hints(&self, owner: NodeId, stretch: &Stretch<'_>) -> Overlaid<HintBody> {
        let mut found = BTreeMap::new();
        for overlay in self.overlays_of(stretch.first, stretch.last) {
            let within = overlay.hints.iter().filter(|((of, row), _)| *of == owner && stretch.contains(row));
            found.extend(within.map(|((_, row), last)| (row.clone(), last.clone().map(|hint| hint.body))));
        }
        found
    }

    /// Merges committed rows with overlaid ones, in order, up to a limit.
    ///
    /// A committed row that is damaged is left out and counted: one of them must not end every exchange and listing of
    /// its partition. Point reads of it fail. A block of rows that cannot be read ends the listing; once it is mended that goes on
    /// behind it.
    pub(super) fn list<B>(
        &self,
        stretch: &Stretch<'_>,
        overlaid: Overlaid<B>,
        limit: usize,
        decode: impl Fn(&Row, &Slice) -> Result<B, Damaged>,
    ) -> Result<Vec<(Row, B)>, Damaged> {
        self.list_page(stretch, overlaid, (limit, usize::MAX), |_| 0, decode)
    }

    /// Like [`Self::list`], but also stops after the row that brings the total `size` to `bytes_max`.
    pub(super) fn list_page<B>(
        &self,
        stretch: &Stretch<'_>,
        overlaid: Overlaid<B>,
        (limit, bytes_max): (usize, usize),
        size: impl Fn(&B) -> usize,
        decode: impl Fn(&Row, &Slice) -> Result<B, Damaged>,
    ) -> Result<Vec<(Row, B)>, Damaged> {
        let Some(keys) = stretch.keys() else { return Ok(Vec::new()) };
        let suspect = keys.clone();
        let (mut found, mut bytes) = (Vec::new(), 0);
        for guard in self.engine.space(stretch.space).range(keys) {
            if found.len() >= limit || bytes >= bytes_max {
                break;
            }
            let (key, value) = guard.into_inner().map_err(|error| {
                self.suspect(stretch.space, || Suspect::between(suspect.clone()), &error);
                Damaged(error.to_string())
            })?;
            let row = layout::parse_row_key(key.get(stretch.prefix.len()..).unwrap_or_default());
            let read = match row {
                Ok(row) if overlaid.contains_key(&row) => continue,
                Ok(row) => match decode(&row, &value) {
                    Ok(body) => Ok((row, body)),
                    Err(damaged) => {
                        if stretch.space == Space::Objects {
                            self.forget_recent(&row);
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
                Err(damaged) => _ = self.count_damaged(stretch.space.name(), &Slice::from(&*key), &damaged),
            }
        }
        found.extend(overlaid.into_iter().filter_map(|(row, last)| Some((row, last.into_option()?))));
        found.sort_by(|(left, _), (right, _)| left.cmp(right));
        // Cut again, so that no uncommitted row comes from beyond the committed ones that were read.
        let mut bytes = 0;
        let fits = |(_, body): &(Row, B)| {
            let fits = bytes < bytes_max;
            bytes += size(body);
            fits
        };
        Ok(found.into_iter().take(limit).take_while(fits).collect())
    }
}
