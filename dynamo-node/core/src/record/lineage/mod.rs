//! What a sibling's writer had seen, and the last few versions that it replaced (rule P23).
//!
//! The ancestor of a conflict is usually replaced before the conflict arises, so it is kept in advance. A lineage is
//! part of its sibling and never changes, so merging is unaffected.

mod ancestors;
mod delta;
mod derive;
mod kept;
mod seen;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::id::RequestId;
use dynamo_types::wire::protocol::Protocol;
use serde::{Deserialize, Serialize};

pub(crate) use self::derive::NewVersion;
use self::kept::Tree;
use self::seen::{Difference, Seen};
use super::{Record, Sibling};

/// With more siblings, nothing is kept or reported: their pairs grow quadratically.
const SIBLINGS_MAX: usize = 256;

/// Nodes of an older protocol cannot read lineages.
pub(crate) fn is_supported(cluster: Protocol) -> bool {
    cluster.number() >= 8
}

/// The history of one sibling.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lineage {
    /// What its context covered. If its coordinator held nothing else, that includes the sibling itself.
    seen: Seen,
    details: Details,
    /// An encoded [`Tree`].
    kept: Bytes,
}

/// What decides whether two histories show all the writes that they share. Usually nothing is set.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
struct Details {
    /// The writes that are known to have been resent.
    resent: Vec<RequestId>,
    /// Whether older ids may have been dropped.
    has_dropped_ids: bool,
    /// Whether its writer read exactly one version. Only set if [`Lineage::seen`] lacks the sibling itself.
    has_one_parent: bool,
    /// The [`Record::retirements`] of its context. It is stored as the distance from the record's.
    retirements: u64,
}

/// A [`Lineage`] in a record's canonical bytes. It names only how its history differs from the record's.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredLineage {
    seen: Vec<Difference>,
    details: Option<Details>,
    kept: Bytes,
}

impl Sibling {
    fn tree(&self) -> Option<Tree> {
        let lineage = self.lineage.as_ref()?;
        Tree::new(&lineage.seen, self.stamp.wall).decode(&lineage.kept)
    }

    /// The size of the versions that it keeps.
    pub(super) fn kept_bytes(&self) -> usize {
        self.lineage.as_ref().map_or(0, |lineage| lineage.kept.len())
    }
}

impl Record {
    fn seen(&self) -> Seen {
        Seen::new(self.clock.iter(), self.superseded.ids().chain(self.pins.ids()))
    }

    pub(super) fn has_lineage(&self) -> bool {
        self.siblings.values().any(|sibling| sibling.lineage.is_some())
    }

    /// The lineage of each sibling, in their order. `None` if none has one.
    pub(super) fn stored_lineages(&self) -> Option<impl Iterator<Item = Option<StoredLineage>> + Clone> {
        let base = self.has_lineage().then(|| self.seen())?;
        Some(self.siblings.values().map(move |sibling| {
            let Lineage { seen, details, kept } = sibling.lineage.as_deref()?;
            let details = Details {
                retirements: self.retirements.wrapping_sub(details.retirements),
                ..details.clone()
            };
            let details = (details != Details::default()).then_some(details);
            Some(StoredLineage { seen: seen.differences_from(&base), details, kept: kept.clone() })
        }))
    }

    /// The inverse of [`Self::stored_lineages`]. `None` if `next` fails, or its results do not fit this record.
    pub(super) fn load_lineages(
        &mut self,
        mut next: impl FnMut() -> Option<Option<StoredLineage>>,
    ) -> Option<()> {
        let base = self.seen();
        for sibling in self.siblings.values_mut() {
            if let Some(StoredLineage { seen, details, kept }) = next()? {
                let mut details = details.unwrap_or_default();
                details.retirements = self.retirements.wrapping_sub(details.retirements);
                sibling.lineage = Some(Arc::new(Lineage { seen: base.with(&seen)?, details, kept }));
            }
        }
        self.has_lineage().then_some(())
    }
}
