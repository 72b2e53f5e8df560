//! The meaning of each operation.

use bytes::Bytes;
use shared::key::Value;
use shared::wire::update::{Contents, Expiry, Operation, OperationError, Output, SetCondition};

use super::{Environment, Write, number};

/// A key with the uncommitted changes of the operations so far.
#[derive(Debug, Clone)]
pub struct Draft {
    contents: Contents,
    environment: Environment,
    is_changed: bool,
}

impl Draft {
    /// Before the first operation.
    pub fn new(contents: Contents, environment: Environment) -> Self {
        Self { contents, environment, is_changed: false }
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
        if let Contents::Value(value, _) = &self.contents { value.len() } else { 0 }
    }

    /// What commits the changes, if there are any.
    pub fn into_write(self) -> Option<Write> {
        self.is_changed.then_some(match self.contents {
            Contents::Value(value, expires_ms) => Write { value: Some(value), expires_ms },
            _ => Write { value: None, expires_ms: None },
        })
    }

    /// Runs one operation. An error leaves the draft unchanged.
    pub fn apply(&mut self, operation: &Operation) -> Result<Output, OperationError> {
        let exists = self.contents != Contents::Absent;
        match (operation, self.contents.clone()) {
            (Operation::Exists, _) => Ok(Output::Flag(exists)),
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
            (_, Contents::Absent) => self.apply_to_string(operation, None, None),
            (_, Contents::Value(value, expires_ms)) => {
                self.apply_to_string(operation, Some(value), expires_ms)
            }
            (_, Contents::Siblings(count)) => Err(OperationError::Siblings(count)),
            _ => Err(OperationError::Unsupported),
        }
    }

    fn apply_to_string(
        &mut self,
        operation: &Operation,
        old: Option<Value>,
        expires_ms: Option<u64>,
    ) -> Result<Output, OperationError> {
        let bytes = old.as_ref().map(Value::as_bytes).unwrap_or_default();
        let digits = if old.is_some() { bytes } else { b"0" };
        Ok(match operation {
            Operation::Get => old.map_or(Output::Absent, Output::Value),
            Operation::Length => length(bytes),
            // A copy, so that a short result does not keep the whole value in memory.
            Operation::GetRange(first, last) => {
                Output::Value(Value(Bytes::copy_from_slice(range(bytes, *first, *last))))
            }
            Operation::GetExpiry => old.map_or(Output::Absent, |_| Output::Expires(expires_ms)),
            Operation::Set { value, expiry, condition, returns_old } => {
                let holds = condition.holds(old.as_ref());
                if holds {
                    self.store(value.clone(), *expiry)?;
                }
                if *returns_old { old.map_or(Output::Absent, Output::Value) } else { Output::Flag(holds) }
            }
            Operation::Expire(expiry, condition) => match old {
                Some(old) if condition.holds(expires_ms, self.deadline(*expiry)) => {
                    self.replace(old, Some(*expiry));
                    Output::Flag(true)
                }
                _ => Output::Flag(false),
            },
            Operation::GetAndExpire(expiry) => old.map_or(Output::Absent, |old| {
                self.replace(old.clone(), Some(*expiry));
                Output::Value(old)
            }),
            Operation::Increment(by) => {
                let sum = number::integer(digits)?.checked_add(*by).ok_or(OperationError::Overflow)?;
                self.store(sum.to_string().into(), None)?;
                Output::Integer(sum)
            }
            Operation::IncrementFloat(by) => {
                let sum = Value::from(number::add_floats(digits, by.as_bytes())?);
                self.store(sum.clone(), None)?;
                Output::Value(sum)
            }
            Operation::Append(part) => self.overwrite(bytes, bytes.len() as u64, part)?,
            Operation::SetRange(_, part) if part.is_empty() => length(bytes),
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
        let output = length(&new);
        self.store(new.into(), None).map(|()| output)
    }

    fn checked_size(&self, bytes: u64) -> Result<usize, OperationError> {
        let max = self.environment.value_bytes_max;
        usize::try_from(bytes).ok().filter(|_| bytes <= max).ok_or(OperationError::TooLong { bytes, max })
    }

    fn store(&mut self, value: Value, expiry: Option<Expiry>) -> Result<(), OperationError> {
        self.checked_size(value.len() as u64)?;
        self.replace(value, expiry);
        Ok(())
    }

    /// Without an `expiry` an existing value keeps its own, even if this clock has passed it.
    fn replace(&mut self, value: Value, expiry: Option<Expiry>) {
        let expires_ms = match (expiry, &self.contents) {
            (None, Contents::Value(_, expires_ms)) => *expires_ms,
            _ => match self.deadline(expiry.unwrap_or(Expiry::BucketDefault)) {
                Some(at_ms) if at_ms <= self.now_ms() => return self.delete(),
                deadline => deadline,
            },
        };
        (self.contents, self.is_changed) = (Contents::Value(value, expires_ms), true);
    }

    fn delete(&mut self) {
        self.is_changed |= self.contents != Contents::Absent;
        self.contents = Contents::Absent;
    }

    fn deadline(&self, expiry: Expiry) -> Option<u64> {
        let default = Expiry::from_time_to_live_ms(self.environment.default_ttl_ms);
        if expiry == Expiry::BucketDefault { default } else { expiry }.at_ms(self.now_ms())
    }
}

fn length(bytes: &[u8]) -> Output {
    Output::Integer(i64::try_from(bytes.len()).unwrap_or(i64::MAX))
}

fn range(bytes: &[u8], first: i64, last: i64) -> &[u8] {
    let position = |index: i64| {
        let distance = usize::try_from(index.unsigned_abs()).unwrap_or(usize::MAX);
        if index < 0 { bytes.len().saturating_sub(distance) } else { distance }
    };
    let end = if last < first && first < 0 { 0 } else { position(last).saturating_add(1).min(bytes.len()) };
    bytes.get(position(first)..end).unwrap_or_default()
}
