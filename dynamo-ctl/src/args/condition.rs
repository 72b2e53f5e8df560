//! `--if-absent` and `--if-match`, shared by `put`, `delete` and `trace`.

use dynamo_client::{ConditionalOptions, Precondition, Version};
use dynamo_types::key::Value;
use dynamo_types::level::Durability;
use dynamo_types::token::Token;
use dynamo_types::wire::client::Written;
use dynamo_types::wire::update::{Expiry, Operation, Updated};

use crate::prelude::*;

/// A conditional write uses a synced majority and replaces all siblings, so it could not honour these flags.
pub(crate) const PLAIN_ONLY: [&str; 4] = ["context_in", "w", "sloppy", "durability"];

/// The condition of a put.
#[derive(Debug, Args)]
pub(crate) struct Condition {
    /// Write only if the key has no value; otherwise exit 16.
    #[arg(long, conflicts_with_all = PLAIN_ONLY, conflicts_with_all = ["update", "if_match"])]
    if_absent: bool,
    /// Write only if the key has this version; otherwise exit 16.
    #[arg(long, value_name = "VERSION", conflicts_with_all = PLAIN_ONLY, conflicts_with = "update")]
    if_match: Option<Version>,
}

impl Condition {
    pub(crate) fn precondition(&self) -> Option<Precondition> {
        if self.if_absent { Some(Precondition::Absent) } else { self.if_match.map(Precondition::from) }
    }
}

pub(crate) fn options(app: &App) -> ConditionalOptions {
    ConditionalOptions::default().with_timeout(app.timeout())
}

pub(crate) fn put(value: Value, ttl: Option<Duration>) -> Operation {
    Operation::Put(value, Expiry::from_time_to_live_ms(ttl.map(in_ms)))
}

/// Fails if the condition was false.
pub(crate) fn check(key: &Key, updated: &Updated) -> Result<(), Problem> {
    if updated.is_applied {
        return Ok(());
    }
    let key = preview(key.as_bytes(), 80);
    let version = updated.version;
    let state = if version.is_absent() {
        "does not exist".to_owned()
    } else {
        format!("exists with version {version}")
    };
    let error = format!("condition not met: `{key}` {state}; nothing was written");
    Err(Problem::new(Exit::ConditionFalse, "precondition-failed", error))
}

/// Describes an applied update like a plain write.
pub(crate) fn written(map: &ClusterMap, bucket: &Name, key: &Key, updated: Updated) -> Written {
    let found = map.bucket_named(bucket);
    // While the replication factor changes, the key may have more or fewer than N owners.
    let owners = found.and_then(|(id, _)| u8::try_from(map.owners_of(Token::of(id, key)).len()).ok());
    Written {
        context: updated.context,
        siblings: 1,
        siblings_max: found.and_then(|(_, bucket)| bucket.siblings_max).unwrap_or(map.siblings_max),
        replicas: owners.unwrap_or(map.quorum.n()) / 2 + 1,
        fallbacks: 0,
        durability: Durability::Synced,
    }
}
