//! What an update does to a key. The proposer and the gateway both evaluate operations here.

mod draft;
mod number;

pub use draft::Draft;
use shared::error::Failure;
use shared::key::Value;
use shared::wire::client::Sibling;
use shared::wire::update::{Contents, OPERATIONS_MAX, Operation, Output, Update, Updated, Version};

use crate::state::ClusterState;

/// The values of one update, and those of its results, may total this much more than one value. That keeps both within a frame.
const EXTRA_BYTES_MAX: u64 = 16 << 10;

/// What operations depend on besides the key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Environment {
    /// The time from which TTLs count, in milliseconds since 1970.
    pub now_ms: u64,
    /// The bucket's TTL.
    pub default_ttl_ms: Option<u64>,
    /// The bucket's limit for one value.
    pub value_bytes_max: u64,
}

/// The version that replaces all siblings of the key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// `None` deletes.
    pub value: Option<Value>,
    /// In milliseconds since 1970.
    pub expires_ms: Option<u64>,
}

/// The effect of an update.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Evaluation {
    /// The reply. The proposer adds the context, and after a write the new version.
    pub updated: Updated,
    /// What to write, if anything.
    pub write: Option<Write>,
}

/// Rejects updates while a member may not understand them.
pub fn check_enabled(state: &ClusterState) -> Result<(), Failure> {
    let reason = "conditional writes are disabled until the cluster's upgrade is finished; nothing was \
                  written: upgrade every node, then run `dynamo-ctl upgrade finish`";
    if state.has_consensus() { Ok(()) } else { Err(Failure::Refused { reason: reason.to_owned() }) }
}

/// Rejects an update that is too large, whatever the key holds.
pub fn check(update: &Update, value_bytes_max: u64) -> Result<(), Failure> {
    if update.operations.len() > OPERATIONS_MAX {
        return Err(Failure::Malformed {
            reason: format!("an update is limited to {OPERATIONS_MAX} operations"),
        });
    }
    update
        .operations
        .iter()
        .filter_map(Operation::value)
        .try_for_each(|value| fits(value.len(), value_bytes_max))?;
    fits(update.value_bytes(), value_bytes_max + EXTRA_BYTES_MAX)
}

/// Evaluates an update against the unexpired siblings that a get would return. After an error nothing is to be written.
pub fn evaluate(
    update: &Update,
    siblings: &[Sibling],
    environment: Environment,
) -> Result<Evaluation, Failure> {
    check(update, environment.value_bytes_max)?;
    let (version, contents) = (Version::of_siblings(siblings), Contents::of(siblings));
    let is_applied = update.preconditions.iter().all(|precondition| precondition.holds(version));
    let mut updated = Updated::new(is_applied, version, environment.now_ms);
    if !is_applied || update.operations.is_empty() {
        updated.contents = update.returns_contents.then_some(contents);
        return Ok(Evaluation { updated, write: None });
    }
    let (mut draft, mut returned) = (Draft::new(contents, environment), 0);
    for operation in &update.operations {
        let result = draft.apply(operation);
        if let Ok(Output::Value(value)) = &result {
            // The first value may date from a higher limit.
            if returned > 0 {
                fits(returned + value.len(), environment.value_bytes_max + EXTRA_BYTES_MAX)?;
            }
            returned += value.len();
        }
        updated.results.push(result);
    }
    let write = draft.into_write();
    updated.is_written = write.is_some();
    Ok(Evaluation { updated, write })
}

fn fits(bytes: usize, max: u64) -> Result<(), Failure> {
    let bytes = bytes as u64;
    if bytes > max { Err(Failure::ValueTooLong { bytes, max }) } else { Ok(()) }
}
