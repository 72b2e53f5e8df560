//! Test fixtures: a key with siblings, and its conflict index entry.

use dynamo_types::context::Context;
use dynamo_types::id::NodeId;
use dynamo_types::key::Value;
use dynamo_types::map::ConflictPolicy;
use dynamo_types::wire::client::{ClockEntry, Got, Sibling};
use dynamo_types::wire::conflict::{Cause, Circumstances};

use crate::schema::conflict::ConflictForm;
use crate::schema::sample::NOON_MS;
use crate::text::JsonBytes;
use crate::units::format_timestamp;

/// A read result with one sibling per value, written by different nodes one second apart.
pub(crate) fn got(values: &[Option<&[u8]>]) -> Got {
    let dot = |number: u64| ClockEntry {
        actor: number,
        node: Some(NodeId(number)),
        counter: 1,
        wall_ms: NOON_MS + number * 1000,
    };
    let sibling = |(number, value): (u64, Option<&[u8]>)| Sibling {
        value: value.map(|bytes| Value::from(bytes.to_vec())),
        dot: dot(number),
        wall_ms: NOON_MS + number * 1000,
        expires_ms: None,
        policy: ConflictPolicy::Siblings,
        circumstances: Circumstances::default(),
    };
    Got {
        context: Context::new("seen").unwrap(),
        siblings: (1..).zip(values.iter().copied()).map(sibling).collect(),
        clock: (1..=values.len() as u64).map(dot).collect(),
        replicas: 2,
        ancestors: Vec::new(),
    }
}

pub(crate) fn conflict() -> ConflictForm {
    ConflictForm {
        bucket: "default".into(),
        key: JsonBytes::Utf8("cart:42".into()),
        siblings: 2,
        deletions: 0,
        value_bytes: 8,
        since: format_timestamp(NOON_MS),
        since_ms: NOON_MS,
        newest: format_timestamp(NOON_MS + 1000),
        newest_ms: NOON_MS + 1000,
        cause: Cause::NoContext,
        nodes: vec!["node-1".into(), "node-2".into()],
        owners: 3,
        is_agreed: true,
        written: b"cart:42".to_vec(),
        age_ms: 61_000,
    }
}
