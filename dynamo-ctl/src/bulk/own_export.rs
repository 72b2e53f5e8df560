//! Keeps an export from bringing deleted keys back into the bucket that it came from.

use dynamo_client::ClientError;
use dynamo_ops::Observer;
use dynamo_types::token::Token;
use dynamo_types::wire::client::Got;

use crate::bulk::apply::ImportLine;
use crate::cluster::purge_epochs;
use crate::dump::line::Header;
use crate::dump::sibling::ImportSibling;
use crate::prelude::*;

/// An export of buckets that this cluster still has.
#[derive(Debug)]
pub(crate) struct OwnExport {
    buckets: Vec<Name>,
    /// By partition. A missing one counts as 0, so that any purge may have followed the export.
    purge_epochs: Vec<u64>,
    observer: Option<Observer>,
}

impl OwnExport {
    /// `None` if the export is of other buckets.
    pub(crate) async fn of(app: &mut App, map: &ClusterMap, header: &Header) -> Option<Self> {
        let is_own = |(index, name): &(usize, &Name)| {
            let Some((id, _)) = map.bucket_named(name) else { return false };
            // An export of release 0.7 has only names.
            header
                .bucket_ids
                .get(*index)
                .map_or(header.cluster == map.name.as_str(), |own| *own == id.to_string())
        };
        let buckets: Vec<_> =
            header.buckets.iter().enumerate().filter(is_own).map(|(_, name)| name.clone()).collect();
        if buckets.is_empty() {
            return None;
        }
        Some(Self { buckets, purge_epochs: header.purge_epochs.clone(), observer: app.observer().await.ok() })
    }

    pub(crate) fn has(&self, bucket: &Name) -> bool {
        self.buckets.contains(bucket)
    }
}

/// For each line, why it must be skipped. The epochs are fetched after the reads, because a purge raises them before it
/// removes a tombstone.
pub(crate) async fn refusals(
    map: &ClusterMap,
    lines: &[ImportLine],
    reads: &[Result<Got, ClientError>],
) -> Vec<Option<Problem>> {
    let mut epochs = None;
    let mut refusals = Vec::new();
    for (line, got) in lines.iter().zip(reads) {
        let (Some(export), Ok(got)) = (&line.export, got) else {
            refusals.push(None);
            continue;
        };
        let has_value = got.siblings.iter().any(|sibling| sibling.value.is_some());
        let error = if has_value || line.siblings.iter().all(ImportSibling::is_deletion) {
            None
        } else if got.clock.is_empty() {
            if let (None, Some(observer)) = (&epochs, &export.observer) {
                epochs = Some(purge_epochs::current(observer, map).await);
            }
            let may_be_purged = may_be_purged(map, line, export, epochs.as_deref().unwrap_or_default());
            may_be_purged.then_some("the key may have been deleted since the export")
        } else {
            Some("the key has been deleted or has expired")
        };
        refusals.push(error.map(|error| {
            Problem::new(Exit::Conflict, "deleted", error).with_hint("use --deleted to bring such keys back")
        }));
    }
    refusals
}

fn may_be_purged(map: &ClusterMap, line: &ImportLine, export: &OwnExport, epochs: &[Option<u64>]) -> bool {
    let Some((bucket, _)) = map.bucket_named(&line.bucket) else { return true };
    let partition = map.partitions.of(Token::of(bucket, &line.key)).0 as usize;
    let exported = export.purge_epochs.get(partition).copied().unwrap_or(0);
    epochs.get(partition) != Some(&Some(exported))
}
