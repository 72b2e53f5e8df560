//! Decides which writes a delayed one would undo if it took effect after them (rule P22).

use dynamo_types::key::Value;
use dynamo_types::wire::update::{Expiry, Operation, Output, SetCondition, TtlCondition};

use crate::typed::{Command, Entry, Response};

/// A write never undoes an acknowledged one that began over this long after it.
const LATE_US: u64 = 500_000;

#[derive(Debug, Clone, Copy)]
enum Effect<'a> {
    Reset,
    ChangeTtl,
    /// Sets a TTL only if there is none.
    AddTtl,
    RemoveTtl,
    /// An increment or an append.
    Extend,
    IncrementField(&'a Value),
    Add(&'a Value),
    Assign(&'a Value),
    /// `None` for a member that is not known.
    Remove(Option<&'a Value>),
}

/// Whether `later` is acknowledged, and began so long after `write` that it is safe from it.
pub(super) fn is_protected(later: &Entry, write: &Entry) -> bool {
    later.is_acknowledged() && later.began_us > write.began_us + LATE_US
}

/// The positions of the requests that a write must not follow, as bits.
pub(super) fn overtakers(write: &Entry, entries: &[Entry]) -> u64 {
    let would_undo = |later: &Entry| {
        let theirs = effects(later);
        effects(write).into_iter().any(|own| theirs.iter().any(|&other| undoes(own, other)))
    };
    let all = entries.iter().enumerate();
    all.filter(|(_, later)| {
        later.began_us <= write.ended_us && is_protected(later, write) && would_undo(later)
    })
    .fold(0, |bits, (position, _)| bits | 1 << position)
}

fn undoes(late: Effect<'_>, later: Effect<'_>) -> bool {
    use Effect::{Add, AddTtl, Assign, ChangeTtl, IncrementField, Remove, RemoveTtl, Reset};
    match (late, later) {
        (Reset, _)
        | (_, Reset)
        | (ChangeTtl | RemoveTtl, ChangeTtl | AddTtl | RemoveTtl)
        | (AddTtl, RemoveTtl) => true,
        (Remove(removed), Add(name) | Assign(name) | IncrementField(name))
        | (Add(name) | Assign(name) | IncrementField(name), Remove(removed)) => {
            removed.is_none_or(|removed| removed == name)
        }
        (Assign(one), Assign(other) | IncrementField(other)) | (IncrementField(one), Assign(other)) => {
            one == other
        }
        _ => false,
    }
}

/// What a request has done, or may do if its outcome is unknown.
fn effects(entry: &Entry) -> Vec<Effect<'_>> {
    match (&entry.command, &entry.response) {
        (Command::Get, _) => Vec::new(),
        (Command::Put { .. }, _) => vec![Effect::Reset],
        (Command::Update { operations, .. }, Response::Updated(results)) => {
            let outputs = operations.iter().zip(results);
            outputs.filter_map(|(operation, result)| effect(operation, Some(result.as_ref().ok()?))).collect()
        }
        (Command::Update { operations, .. }, _) => {
            operations.iter().filter_map(|operation| effect(operation, None)).collect()
        }
    }
}

/// Racing clients name one member or field in each operation.
fn effect<'a>(operation: &'a Operation, output: Option<&'a Output>) -> Option<Effect<'a>> {
    Some(match (operation, output) {
        // These write even if the key is missing.
        (Operation::Delete | Operation::Set { condition: SetCondition::Always, .. }, _) => Effect::Reset,
        (_, Some(Output::Flag(false) | Output::Absent))
        | (Operation::RemoveMembers(_) | Operation::RemoveFields(_), Some(Output::Integer(0))) => {
            return None;
        }
        (Operation::Increment(_) | Operation::Append(_), _) => Effect::Extend,
        (Operation::IncrementField(name, _), _) => Effect::IncrementField(name),
        (Operation::AddMembers(names), _) => Effect::Add(names.first()?),
        (Operation::SetFields(fields), _) => Effect::Assign(&fields.first()?.0),
        (Operation::RemoveMembers(names) | Operation::RemoveFields(names), _)
        | (Operation::PopMembers { .. }, Some(Output::Members(names))) => {
            Effect::Remove(Some(names.first()?))
        }
        (Operation::PopMembers { .. }, _) => Effect::Remove(None),
        (Operation::Expire(Expiry::After(_), TtlCondition::HasNoTtl), None) => Effect::AddTtl,
        (Operation::Expire(Expiry::Never, _) | Operation::GetAndExpire(Expiry::Never), _) => {
            Effect::RemoveTtl
        }
        (Operation::Expire(..) | Operation::GetAndExpire(_), _) if *operation != Operation::TAKE => {
            Effect::ChangeTtl
        }
        _ => Effect::Reset,
    })
}
