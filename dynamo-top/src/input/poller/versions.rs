//! Reads the versions of one key. This is the only access to values: it runs on request, needs a client or admin
//! certificate, and is never recorded.

use std::time::Duration;

use dynamo_client::internal::now_ms;
use dynamo_client::merge::{Base, Change, Merge, Row};
use dynamo_client::{Client, ClientError, Key, Name, NodeId, Profile, Sibling, Value};
use dynamo_ops::trace::inspect;
use dynamo_types::shell::printable;

use crate::text;

/// How much of each value is kept.
const PREVIEW_BYTES: usize = 2_048;

/// The same for a cell in the table of changes.
const CELL_BYTES: usize = 120;

const PATHS_MAX: usize = 200;

/// A finished read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versions {
    pub key: (Name, Key),
    /// Oldest first, or the error.
    pub result: Result<Vec<Version>, String>,
    /// The paths that the versions changed, undecided ones first.
    pub changes: Vec<PathChange>,
}

/// What each version did to one path, in words or as the start of a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathChange {
    pub path: String,
    pub ancestor: String,
    /// In the order of the versions. `None` if that one left the path alone.
    pub versions: Vec<Option<String>>,
    /// `None` if it is undecided.
    pub merged: Option<String>,
}

impl PathChange {
    fn new(row: &Row, versions: usize) -> Self {
        let preview = |value: &Value| {
            let bytes = value.as_bytes().trim_ascii_end();
            text::value(bytes.get(..CELL_BYTES).unwrap_or(bytes))
        };
        let changed = |value: Option<&Value>| value.map_or_else(|| "removed".to_owned(), preview);
        let version = |index| (row.change(index) != Change::Unchanged).then(|| changed(row.sibling(index)));
        Self {
            path: if row.path().is_root() {
                "(whole value)".to_owned()
            } else {
                printable(&row.path().to_string())
            },
            ancestor: match row.ancestor() {
                Base::Unknown => "unknown".to_owned(),
                Base::Absent => "absent".to_owned(),
                Base::Value(value) => preview(value),
            },
            versions: (0..versions).map(version).collect(),
            merged: row.result().ok().map(changed),
        }
    }
}

/// One sibling.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Version {
    pub written_ms: u64,
    pub expires_ms: Option<u64>,
    pub coordinator: Option<NodeId>,
    /// The start of the value; `None` for a tombstone.
    pub preview: Option<Vec<u8>>,
    /// The size of the whole value.
    pub bytes: usize,
    /// The nodes that store it; empty if unknown.
    pub replicas: Vec<NodeId>,
}

impl Version {
    fn new(sibling: &Sibling, replicas: Vec<NodeId>) -> Self {
        let value = sibling.value.as_ref().map(Value::as_bytes);
        Self {
            written_ms: sibling.wall_ms,
            expires_ms: sibling.expires_ms,
            coordinator: sibling.dot.node,
            preview: value.map(|value| value.get(..PREVIEW_BYTES).unwrap_or(value).to_vec()),
            bytes: value.unwrap_or_default().len(),
            replicas,
        }
    }
}

pub(super) async fn read(profile: &Profile, key: (Name, Key)) -> Versions {
    let result = async {
        let client = Client::connect(profile).await?;
        let versions = siblings(&client, &key).await;
        client.close(Duration::from_millis(200)).await;
        versions
    };
    let result = result.await.map_err(|error: ClientError| match error.cause() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    });
    match result {
        Ok((versions, changes)) => Versions { key, result: Ok(versions), changes },
        Err(error) => Versions { key, result: Err(error), changes: Vec::new() },
    }
}

/// Uses an inspection, which needs no quorum and causes no read repair.
async fn siblings(
    client: &Client,
    (bucket, key): &(Name, Key),
) -> Result<(Vec<Version>, Vec<PathChange>), ClientError> {
    let inspection = inspect(client, bucket, key, None).await?;
    let dot = |sibling: &Sibling| (sibling.dot.actor, sibling.dot.counter);
    let version = |sibling: &Sibling| {
        let replicas = inspection.replicas.iter().filter(|replica| {
            replica.stored.iter().flat_map(|stored| &stored.base).any(|stored| dot(stored) == dot(sibling))
        });
        Version::new(sibling, replicas.map(|replica| replica.node).collect())
    };
    let mut siblings = inspection.merged.base.clone();
    let now_ms = now_ms();
    siblings.retain(|sibling| sibling.expires_ms.is_none_or(|expires_ms| expires_ms > now_ms));
    siblings.sort_by_key(|sibling| sibling.wall_ms);
    let mut changes = Vec::new();
    if siblings.len() > 1 {
        let merge = Merge::new(&siblings, &inspection.merged.ancestors, &[]);
        let mut rows = Vec::from_iter(merge.rows());
        rows.sort_by_key(|row| row.result().is_ok());
        changes.extend(rows.into_iter().take(PATHS_MAX).map(|row| PathChange::new(row, siblings.len())));
    }
    Ok((siblings.iter().map(version).collect(), changes))
}
