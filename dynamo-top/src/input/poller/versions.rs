//! Reads the versions of one key. This is the only access to values: it runs on request, needs a client or admin
//! certificate, and is never recorded.

use std::time::Duration;

use dynamo_client::{Client, ClientError, Key, Name, NodeId, Profile, Sibling, Value};
use dynamo_ops::trace::inspect;

/// How much of each value is kept.
const PREVIEW_BYTES: usize = 2_048;

/// A finished read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Versions {
    pub key: (Name, Key),
    /// Oldest first, or the error.
    pub result: Result<Vec<Version>, String>,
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
    Versions { key, result }
}

/// Uses an inspection, which needs no quorum and causes no read repair.
async fn siblings(client: &Client, (bucket, key): &(Name, Key)) -> Result<Vec<Version>, ClientError> {
    let inspection = inspect(client, bucket, key, None).await?;
    let dot = |sibling: &Sibling| (sibling.dot.actor, sibling.dot.counter);
    let version = |sibling: &Sibling| {
        let replicas = inspection.replicas.iter().filter(|replica| {
            replica.stored.iter().flat_map(|stored| &stored.base).any(|stored| dot(stored) == dot(sibling))
        });
        Version::new(sibling, replicas.map(|replica| replica.node).collect())
    };
    let mut versions: Vec<_> = inspection.merged.base.iter().map(version).collect();
    versions.sort_by_key(|version| version.written_ms);
    Ok(versions)
}
