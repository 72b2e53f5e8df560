//! The operations on sets and maps. A missing key is an empty collection, and an emptied one is missing.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::key::Value;
use dynamo_types::wire::types::{COLLECTION_BYTES_MAX, COLLECTION_ENTRIES_CEILING, Collection};
use dynamo_types::wire::update::{Contents, Expiry, Operation, OperationError, Output};

use super::draft::{Draft, count};
use super::{Environment, number};
use crate::entropy::Entropy;

static NO_MEMBERS: BTreeSet<Value> = BTreeSet::new();
static NO_FIELDS: BTreeMap<Value, Value> = BTreeMap::new();

type Outcome = Result<Output, OperationError>;

impl Draft {
    /// `None`: the operation is not for a collection.
    pub(super) fn apply_to_collection(&mut self, operation: &Operation) -> Option<Outcome> {
        Some(match operation {
            Operation::Replace(collection, expiry) => self.replace_collection(collection, *expiry),
            Operation::AddMembers(members) => self.add_members(members),
            Operation::RemoveMembers(members) => {
                self.members().map(drop).map(|()| count(self.remove(members)))
            }
            Operation::PopMembers { count, seed } => self.pop_members(*count, *seed),
            Operation::Members => self.members().map(|all| Output::Members(all.iter().cloned().collect())),
            Operation::HasMembers(members) => self
                .members()
                .map(|all| Output::Flags(members.iter().map(|member| all.contains(member)).collect())),
            Operation::CountMembers => self.members().map(|all| count(all.len())),
            Operation::SetFields(fields) => self.set_fields(fields).map(count),
            Operation::SetFieldIfAbsent(field, value) => self.set_field_if_absent(field, value),
            Operation::RemoveFields(fields) => self.fields().map(drop).map(|()| count(self.remove(fields))),
            Operation::IncrementField(field, by) => self.increment_field(field, *by),
            Operation::IncrementFieldFloat(field, by) => self.increment_field_float(field, by),
            Operation::Fields => self.fields().map(|all| Output::Fields(all.clone().into_iter().collect())),
            Operation::GetFields(fields) => self
                .fields()
                .map(|all| Output::Values(fields.iter().map(|field| all.get(field).cloned()).collect())),
            Operation::CountFields => self.fields().map(|all| count(all.len())),
            _ => return None,
        })
    }

    fn members(&self) -> Result<&BTreeSet<Value>, OperationError> {
        match &self.change.contents {
            Contents::Collection(Collection::Set(members), _) => Ok(members),
            other => other.data_type().map_or(Ok(&NO_MEMBERS), |held| Err(OperationError::WrongType(held))),
        }
    }

    fn fields(&self) -> Result<&BTreeMap<Value, Value>, OperationError> {
        match &self.change.contents {
            Contents::Collection(Collection::Map(fields), _) => Ok(fields),
            other => other.data_type().map_or(Ok(&NO_FIELDS), |held| Err(OperationError::WrongType(held))),
        }
    }

    /// A member that exists is written again, so that it survives a concurrent removal.
    fn add_members(&mut self, members: &[Value]) -> Outcome {
        let held = self.members()?;
        let new: BTreeSet<&Value> = members.iter().filter(|member| !held.contains(member)).collect();
        let bytes = self.collection_bytes + new.iter().map(|member| member.len()).sum::<usize>();
        self.check_growth(held.len(), held.len() + new.len(), bytes)?;
        if let Some(Collection::Set(held)) = self.edit(Collection::Set(BTreeSet::new()), members, bytes) {
            held.extend(new.iter().copied().cloned());
        }
        Ok(count(new.len()))
    }

    fn pop_members(&mut self, count: u64, seed: u64) -> Outcome {
        let mut left: Vec<&Value> = self.members()?.iter().collect();
        let mut entropy = Entropy::new(*blake3::hash(&seed.to_le_bytes()).as_bytes());
        let mut popped = Vec::new();
        while !left.is_empty() && (popped.len() as u64) < count {
            let at = usize::try_from(entropy.draw_u64() % left.len() as u64).unwrap_or_default();
            popped.push(left.swap_remove(at).clone());
        }
        self.remove(&popped);
        Ok(Output::Members(popped))
    }

    /// Returns how many were new.
    fn set_fields(&mut self, fields: &[(Value, Value)]) -> Result<usize, OperationError> {
        let held = self.fields()?;
        let fields = fields.iter().cloned().collect::<BTreeMap<_, _>>();
        let mut new = 0;
        let mut bytes = self.collection_bytes;
        for (field, value) in &fields {
            let old = held.get(field);
            new += usize::from(old.is_none());
            bytes = bytes + value.len() + old.map_or(field.len(), |_| 0) - old.map_or(0, Value::len);
        }
        self.check_growth(held.len(), held.len() + new, bytes)?;
        if let Some(Collection::Map(held)) = self.edit(Collection::Map(BTreeMap::new()), fields.keys(), bytes)
        {
            held.extend(fields);
        }
        Ok(new)
    }

    fn set_field_if_absent(&mut self, field: &Value, value: &Value) -> Outcome {
        let is_absent = !self.fields()?.contains_key(field);
        if is_absent {
            self.set_fields(&[(field.clone(), value.clone())])?;
        }
        Ok(Output::Flag(is_absent))
    }

    fn digits_of(&self, field: &Value) -> Result<&[u8], OperationError> {
        Ok(self.fields()?.get(field).map_or(b"0", Value::as_bytes))
    }

    fn increment_field(&mut self, field: &Value, by: i64) -> Outcome {
        let old = number::integer(self.digits_of(field)?).map_err(|_| OperationError::FieldNotAnInteger)?;
        let sum = old.checked_add(by).ok_or(OperationError::Overflow)?;
        self.set_fields(&[(field.clone(), sum.to_string().into())]).map(|_| Output::Integer(sum))
    }

    fn increment_field_float(&mut self, field: &Value, by: &Value) -> Outcome {
        number::float(by.as_bytes())?;
        let old = self.digits_of(field)?;
        number::float(old).map_err(|_| OperationError::FieldNotAFloat)?;
        let sum = Value::from(number::add_floats(old, by.as_bytes())?);
        self.set_fields(&[(field.clone(), sum.clone())]).map(|_| Output::Value(sum))
    }

    fn replace_collection(&mut self, collection: &Collection, expiry: Expiry) -> Outcome {
        if collection.is_empty() {
            self.delete();
        } else {
            // A restore has to fit a collection that dates from higher limits, or has outgrown them by merging.
            let bytes_max = 8 * COLLECTION_BYTES_MAX.min(self.environment.value_bytes_max);
            check_size(collection.len(), 2 * COLLECTION_ENTRIES_CEILING, collection.bytes(), bytes_max)?;
            self.reset(Contents::Collection(collection.clone(), None));
            self.set_expiry(expiry);
        }
        Ok(Output::Flag(true))
    }

    /// Marks these names as written, and returns the collection, which is `empty` for a missing key. `None`
    /// without names.
    fn edit<'a>(
        &mut self,
        empty: Collection,
        names: impl IntoIterator<Item = &'a Value>,
        bytes: usize,
    ) -> Option<&mut Collection> {
        let mut names = names.into_iter().peekable();
        names.peek()?;
        self.is_changed = true;
        self.collection_bytes = bytes;
        if self.change.contents == Contents::Absent {
            self.change.contents = Contents::Collection(empty, self.deadline(Expiry::BucketDefault));
        }
        let Contents::Collection(collection, _) = &mut self.change.contents else { return None };
        for name in names {
            if self.change.names.insert(name.clone()) && !collection.contains(name) {
                self.new_names.insert(name.clone());
            }
        }
        Some(collection)
    }

    /// Returns how many of them the collection had.
    fn remove(&mut self, names: &[Value]) -> usize {
        let Contents::Collection(collection, _) = &mut self.change.contents else { return 0 };
        let before = collection.len();
        for name in names {
            let value_bytes = match collection {
                Collection::Set(members) => members.remove(name).then_some(0),
                Collection::Map(fields) => fields.remove(name).map(|value| value.len()),
                _ => None,
            };
            if let Some(value_bytes) = value_bytes {
                self.collection_bytes -= name.len() + value_bytes;
                if self.new_names.remove(name) {
                    self.change.names.remove(name);
                } else {
                    self.change.names.insert(name.clone());
                }
                self.is_changed = true;
            }
        }
        let after = collection.len();
        if after == 0 {
            self.change.contents = Contents::Absent;
        }
        before - after
    }

    /// Merging can exceed the limits, so only growth is refused.
    fn check_growth(
        &self,
        entries_before: usize,
        entries: usize,
        bytes: usize,
    ) -> Result<(), OperationError> {
        // Only a replacement is exempt: it restores a collection that predates a change of the bucket's policy.
        if !self.environment.allows_collections {
            return Err(OperationError::BucketKeepsSiblings);
        }
        let grown = |size, before| if size > before { size } else { 0 };
        let Environment { collection_limits: limits, value_bytes_max, .. } = self.environment;
        let entries = grown(entries, entries_before);
        let bytes = grown(bytes, self.collection_bytes);
        check_size(entries, limits.entries_max(), bytes, limits.bytes_max(value_bytes_max))
    }
}

fn check_size(entries: usize, entries_max: u64, bytes: usize, bytes_max: u64) -> Result<(), OperationError> {
    let entries = entries as u64;
    let bytes = bytes as u64;
    if entries > entries_max {
        Err(OperationError::TooManyEntries { entries, max: entries_max })
    } else if bytes > bytes_max {
        Err(OperationError::CollectionTooLarge { bytes, max: bytes_max })
    } else {
        Ok(())
    }
}
