//! Implements the generic and string operations.

use std::collections::BTreeSet;

use bytes::Bytes;
use dynamo_types::key::Value;
use dynamo_types::wire::update::{Contents, Expiry, Operation, OperationError, Output, SetCondition};

use super::{Change, Environment, number};

/// A key with the uncommitted changes of the operations so far.
#[derive(Debug, Clone)]
pub struct Draft {
    pub(super) change: Change,
    pub(super) environment: Environment,
    pub(super) is_changed: bool,
    /// The size of the collection, so that no operation has to add it up.
    pub(super) collection_bytes: usize,
    /// The names that the key did not have before. Removing one leaves no trace, which bounds the size of the change.
    pub(super) new_names: BTreeSet<Value>,
}

impl Draft {
    pub fn new(contents: Contents, environment: Environment) -> Self {
        let collection_bytes = collection_bytes(&contents);
        let change = Change { before: contents.data_type(), contents, ..Change::default() };
        Self { change, environment, is_changed: false, collection_bytes, new_names: BTreeSet::new() }
    }

    /// The time at which all operations run, in milliseconds since 1970.
    pub fn now_ms(&self) -> u64 {
        self.environment.now_ms
    }

    /// Whether an operation has written.
    pub fn is_changed(&self) -> bool {
        self.is_changed
    }

    /// The size of what the key holds.
    pub fn value_bytes(&self) -> usize {
        if let Contents::Value(value, _) = &self.change.contents {
            value.len()
        } else {
            self.collection_bytes
        }
    }

    /// The change to commit, if any.
    pub fn into_change(self) -> Option<Change> {
        self.is_changed.then_some(self.change)
    }

    /// Runs one operation. An error leaves the draft unchanged.
    pub fn apply(&mut self, operation: &Operation) -> Result<Output, OperationError> {
        if let Some(outcome) = self.apply_to_collection(operation) {
            return outcome;
        }
        let exists = self.change.contents != Contents::Absent;
        match (operation, &self.change.contents) {
            (Operation::Exists, _) => Ok(Output::Flag(exists)),
            (Operation::Type, contents) => Ok(contents.data_type().map_or(Output::Absent, Output::Type)),
            (Operation::Delete, _) => {
                self.delete();
                Ok(Output::Flag(exists))
            }
            (Operation::Put(value, expiry), _) => {
                self.store(value.clone(), Some(*expiry)).map(|()| Output::Flag(true))
            }
            (Operation::Set { condition: SetCondition::Absent, returns_old: false, .. }, _) if exists => {
                Ok(Output::Flag(false))
            }
            (_, Contents::Siblings(count)) => Err(OperationError::Siblings(*count)),
            (Operation::GetExpiry, contents) if exists => Ok(Output::Expires(contents.expires_ms())),
            (Operation::GetExpiry, _) => Ok(Output::Absent),
            (Operation::Expire(expiry, condition), contents) => {
                let holds = exists && condition.holds(contents.expires_ms(), self.deadline(*expiry));
                if holds {
                    self.set_expiry(*expiry);
                }
                Ok(Output::Flag(holds))
            }
            (
                Operation::Set {
                    value,
                    expiry,
                    condition: SetCondition::Always | SetCondition::Present,
                    returns_old: false,
                },
                Contents::Collection(..),
            ) => self.store(value.clone(), *expiry).map(|()| Output::Flag(true)),
            (_, Contents::Collection(collection, _)) => {
                Err(OperationError::WrongType(collection.data_type()))
            }
            (_, Contents::Absent) => self.apply_to_string(operation, None),
            (_, Contents::Value(value, _)) => self.apply_to_string(operation, Some(value.clone())),
            _ => Err(OperationError::Unsupported),
        }
    }

    fn apply_to_string(
        &mut self,
        operation: &Operation,
        old: Option<Value>,
    ) -> Result<Output, OperationError> {
        let bytes = old.as_ref().map_or_default(Value::as_bytes);
        let digits = if old.is_some() { bytes } else { b"0" };
        Ok(match operation {
            Operation::Get => old.map_or(Output::Absent, Output::Value),
            Operation::Length => count(bytes.len()),
            // A copy, so that a short result does not keep the whole value in memory.
            Operation::GetRange(first, last) => {
                Output::Value(Value(Bytes::copy_from_slice(range(bytes, *first, *last))))
            }
            Operation::Set { value, expiry, condition, returns_old } => {
                let holds = condition.holds(old.as_ref());
                if holds {
                    self.store(value.clone(), *expiry)?;
                }
                if *returns_old { old.map_or(Output::Absent, Output::Value) } else { Output::Flag(holds) }
            }
            Operation::GetAndExpire(expiry) => old.map_or(Output::Absent, |old| {
                self.set_expiry(*expiry);
                Output::Value(old)
            }),
            Operation::Increment(by) => {
                let sum = number::integer(digits)?.checked_add(*by).ok_or(OperationError::Overflow)?;
                let was_reset = self.change.is_reset;
                self.store(sum.to_string().into(), None)?;
                self.change.is_reset = was_reset;
                *self.change.increment.get_or_insert(0) += i128::from(*by);
                Output::Integer(sum)
            }
            Operation::IncrementFloat(by) => {
                let sum = Value::from(number::add_floats(digits, by.as_bytes())?);
                self.store(sum.clone(), None)?;
                Output::Value(sum)
            }
            Operation::Append(part) => self.overwrite(bytes, bytes.len() as u64, part)?,
            Operation::SetRange(_, part) if part.is_empty() => count(bytes.len()),
            Operation::SetRange(offset, part) => self.overwrite(bytes, *offset, part)?,
            _ => return Err(OperationError::Unsupported),
        })
    }

    fn overwrite(&mut self, old: &[u8], offset: u64, part: &Value) -> Result<Output, OperationError> {
        let end = self.checked_size(offset.saturating_add(part.len() as u64))?;
        let mut new = Vec::with_capacity(end.max(old.len()));
        new.extend_from_slice(old);
        new.resize(end - part.len(), 0);
        new.extend_from_slice(part.as_bytes());
        new.extend_from_slice(old.get(end..).unwrap_or_default());
        let output = count(new.len());
        self.store(new.into(), None).map(|()| output)
    }

    fn checked_size(&self, bytes: u64) -> Result<usize, OperationError> {
        let max = self.environment.value_bytes_max;
        match usize::try_from(bytes) {
            Ok(size) if bytes <= max => Ok(size),
            _ => Err(OperationError::TooLong { bytes, max }),
        }
    }

    /// Without an `expiry` an existing key keeps its own, even if this clock has passed it.
    fn store(&mut self, value: Value, expiry: Option<Expiry>) -> Result<(), OperationError> {
        self.checked_size(value.len() as u64)?;
        let expires_ms = match &self.change.contents {
            Contents::Absent => self.deadline(Expiry::BucketDefault),
            contents => contents.expires_ms(),
        };
        match expiry.map(|expiry| self.deadline(expiry)) {
            Some(Some(at_ms)) if at_ms <= self.now_ms() => self.delete(),
            deadline => self.reset(Contents::Value(value, deadline.unwrap_or(expires_ms))),
        }
        Ok(())
    }

    /// A time in the past deletes.
    pub(super) fn set_expiry(&mut self, expiry: Expiry) {
        match (self.deadline(expiry), &mut self.change.contents) {
            (Some(at_ms), _) if at_ms <= self.environment.now_ms => self.delete(),
            (deadline, Contents::Value(_, expires_ms) | Contents::Collection(_, expires_ms)) => {
                *expires_ms = deadline;
                self.is_changed = true;
            }
            _ => {}
        }
    }

    pub(super) fn delete(&mut self) {
        if self.change.contents != Contents::Absent {
            self.reset(Contents::Absent);
        }
    }

    pub(super) fn reset(&mut self, contents: Contents) {
        self.collection_bytes = collection_bytes(&contents);
        for name in std::mem::take(&mut self.new_names) {
            self.change.names.remove(&name);
        }
        self.change.contents = contents;
        self.change.is_reset = true;
        self.is_changed = true;
    }

    pub(super) fn deadline(&self, expiry: Expiry) -> Option<u64> {
        let default = Expiry::from_time_to_live_ms(self.environment.default_ttl_ms);
        if expiry == Expiry::BucketDefault { default } else { expiry }.at_ms(self.now_ms())
    }
}

fn collection_bytes(contents: &Contents) -> usize {
    if let Contents::Collection(collection, _) = contents { collection.bytes() } else { 0 }
}

pub(super) fn count(count: usize) -> Output {
    Output::Integer(i64::try_from(count).unwrap_or(i64::MAX))
}

fn range(bytes: &[u8], first: i64, last: i64) -> &[u8] {
    let position = |index: i64| {
        let distance = usize::try_from(index.unsigned_abs()).unwrap_or(usize::MAX);
        if index < 0 { bytes.len().saturating_sub(distance) } else { distance }
    };
    let end = if last < first && first < 0 { 0 } else { position(last).saturating_add(1).min(bytes.len()) };
    bytes.get(position(first)..end).unwrap_or_default()
}
