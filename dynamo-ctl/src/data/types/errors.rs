//! Why an operation on a counter, set or map failed, and what to try.

use dynamo_client::{DataType, OperationError};
use dynamo_types::error::ErrorCode;
use dynamo_types::wire::update::{Operation, Updated};

use crate::prelude::*;
use crate::problem::StateAfter;

/// Fails if any operation of the update failed.
pub(crate) fn check(bucket: &Name, key: &Key, updated: &Updated) -> Result<(), Problem> {
    updated.results.iter().find_map(|result| result.as_ref().err()).map_or(Ok(()), |error| {
        let outcome = if updated.is_written { StateAfter::Changed } else { StateAfter::Unchanged };
        Err(Problem { outcome, ..of_operation(bucket, key, *error) })
    })
}

/// The problem for an operation that changed nothing.
pub(crate) fn of_operation(bucket: &Name, key: &Key, error: OperationError) -> Problem {
    let key = preview(key.as_bytes(), 80);
    let code = error.code();
    match error {
        OperationError::WrongType(held) => {
            let command = match held {
                DataType::Set => "set members",
                DataType::Map => "map list",
                _ => "get",
            };
            let held = if held.is_collection() { held.name() } else { "string or counter" };
            Problem::new(Exit::Conflict, code, format!("wrong type: `{key}` holds a {held}"))
                .with_hint(format!("read it with `dynamo-ctl {command}`; to change its type, delete it first"))
        }
        OperationError::NotAnInteger => {
            Problem::new(Exit::Conflict, code, format!("`{key}` does not hold a 64-bit integer"))
                .with_hint("read it with `dynamo-ctl get`; to start over, use `dynamo-ctl put KEY 0 --update`")
        }
        OperationError::Overflow => {
            Problem::new(Exit::Refused, code, format!("`{key}` would overflow 64 bits; nothing was added"))
        }
        OperationError::Siblings(siblings) => {
            Problem::new(Exit::Conflict, code, format!("`{key}` has {siblings} siblings"))
                .with_hint("merge them with `dynamo-ctl conflict resolve`")
        }
        OperationError::TooManyEntries { .. } | OperationError::CollectionTooLarge { .. } => {
            Problem::new(Exit::Refused, code, format!("`{key}` would be too large; nothing was written"))
                .because(error.to_string())
                .with_hint(format!("remove members or fields, spread them over several keys, or raise the limit with `dynamo-ctl bucket set {bucket}`"))
        }
        OperationError::BucketKeepsSiblings => Problem::new(Exit::Refused, code,
            format!("bucket {bucket} keeps siblings, so it cannot store sets or maps"),
        )
        .with_hint(
            "create a last-writer-wins bucket with `dynamo-ctl bucket set NAME --create --conflicts lww`, and \
             pass --bucket NAME",
        ),
        _ => Problem::new(Exit::Refused, code, format!("cannot update `{key}`: {error}")),
    }
}

/// Replaces the general hint of a failed request with the one for its operations.
pub(crate) fn with_advice(problem: Problem, operations: &[Operation], r: Option<u8>) -> Problem {
    let is_increment = operations.iter().any(|operation| matches!(operation, Operation::Increment(_)));
    let needs_read = r != Some(1) && operations.iter().any(Operation::is_removal);
    let hint = match problem.exit {
        // The node refused the request by its size, before it looked at the key.
        _ if problem.code == ErrorCode::ValueTooLong.as_str() => {
            let error = "too many members or fields for one update; nothing was written";
            return Problem::new(Exit::Refused, "collection-too-large", error)
                .because(problem.error)
                .with_hint("by default a set or map can hold 4,096 entries and 256KiB; spread them over several keys");
        }
        Exit::Unknown if is_increment => {
            "do not repeat it, or it may count twice; `dynamo-ctl inspect` shows what each replica has counted"
        }
        Exit::Unknown => "it is safe to repeat, unless another client changes the same members or fields",
        Exit::Quorum if needs_read => {
            "a removal reads R replicas first; in a last-writer-wins bucket, --r 1 (and --w 1 on a single node) \
             removes only what one replica has seen, so an addition that this replica missed stays"
        }
        Exit::Quorum => {
            "run `dynamo-ctl status` to see which nodes are down; a last-writer-wins bucket accepts --sloppy \
             --w 1, which is lost if that one node fails, and other buckets need a majority"
        }
        _ => return problem,
    };
    problem.with_hint(hint)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_increment_must_not_be_repeated_after_an_unknown_outcome() {
        let hint = |operation| {
            let unknown = Problem::new(Exit::Unknown, "outcome-unknown", "outcome unknown");
            with_advice(unknown, &[operation], None).hint.unwrap()
        };
        assert!(hint(Operation::Increment(1)).starts_with("do not repeat"));
        assert!(hint(Operation::AddMembers(vec!["milk".into()])).starts_with("it is safe to repeat"));
    }
}
