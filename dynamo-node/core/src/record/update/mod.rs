//! What an update does to a key. The proposer, the store and the gateway all evaluate operations here.

mod change;
mod collection;
mod draft;
pub(crate) mod number;

pub use change::Change;
pub use draft::Draft;
use dynamo_types::error::Failure;
use dynamo_types::wire::client::Sibling;
use dynamo_types::wire::types::CollectionLimits;
use dynamo_types::wire::update::{
    Contents, OPERATIONS_MAX, Operation, OperationError, Output, Update, Updated, Version,
};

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
    /// The bucket's limits for sets and maps.
    pub collection_limits: CollectionLimits,
    /// See [`crate::metadata::ClusterState::allows_collections`].
    pub allows_collections: bool,
}

/// The effect of an update.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Evaluation {
    /// The reply. The proposer adds the context, and after a write the new version.
    pub updated: Updated,
    /// What to write, if anything.
    pub change: Option<Change>,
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
    let bytes = match update.operations.as_slice() {
        // Measured like its limit, without the encoding, so that a full collection can be imported or renamed.
        [Operation::Replace(collection, _)] => collection.bytes(),
        _ => update.value_bytes(),
    };
    fits(bytes, value_bytes_max + EXTRA_BYTES_MAX)
}

/// Evaluates an update against the unexpired siblings that a get would return. After an error nothing is to be written.
pub fn evaluate(
    update: &Update,
    siblings: &[Sibling],
    environment: Environment,
) -> Result<Evaluation, Failure> {
    check(update, environment.value_bytes_max)?;
    let version = Version::of_siblings(siblings);
    let contents = Contents::of(siblings);
    let is_applied = update.preconditions.iter().all(|precondition| precondition.holds(version));
    let mut updated = Updated::new(is_applied, version, environment.now_ms);
    if !is_applied || update.operations.is_empty() {
        updated.contents = update.returns_contents.then_some(contents);
        return Ok(Evaluation { updated, change: None });
    }
    let mut draft = Draft::new(contents, environment);
    run(update, &mut draft, &mut updated)?;
    Ok(Evaluation { updated, change: draft.into_change() })
}

/// Runs a convergent update after others on the same draft.
pub fn evaluate_next(update: &Update, draft: &mut Draft) -> Result<Updated, Failure> {
    let mut updated = Updated::new(true, Version::unknown(), draft.now_ms());
    run(update, draft, &mut updated).map(|()| updated)
}

/// An error leaves the draft unchanged.
fn run(update: &Update, draft: &mut Draft, updated: &mut Updated) -> Result<(), Failure> {
    // An operation that fails changes nothing, so a single one needs no copy.
    let before = (update.operations.len() > 1).then(|| draft.clone());
    let was_changed = std::mem::take(&mut draft.is_changed);
    updated.results = update.operations.iter().map(|operation| draft.apply(operation)).collect();
    updated.is_written = draft.is_changed;
    draft.is_changed |= was_changed;
    let result = check_results(&updated.results, draft.environment.value_bytes_max);
    let aborts =
        |error: &OperationError| update.is_all_or_nothing || (update.aborts_at_limit && error.is_limit());
    let is_undone =
        result.is_err() || updated.results.iter().any(|result| result.as_ref().is_err_and(aborts));
    if is_undone && let Some(before) = before {
        *draft = before;
        updated.is_written = false;
    }
    result
}

/// One result may be larger, as it may date from a higher limit or a merge. Fields that are asked for repeatedly may not.
fn check_results(results: &[Result<Output, OperationError>], value_bytes_max: u64) -> Result<(), Failure> {
    let outputs = || results.iter().flatten().filter(|output| output.value_bytes() > 0);
    if outputs().count() == 1 && !outputs().any(|output| matches!(output, Output::Values(_))) {
        return Ok(());
    }
    fits(outputs().map(Output::value_bytes).sum(), value_bytes_max + EXTRA_BYTES_MAX)
}

fn fits(bytes: usize, max: u64) -> Result<(), Failure> {
    let bytes = bytes as u64;
    if bytes > max { Err(Failure::ValueTooLong { bytes, max }) } else { Ok(()) }
}
