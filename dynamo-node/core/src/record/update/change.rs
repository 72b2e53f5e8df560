//! The net effect of some operations. It keeps increments and single members apart from a replacement, so that they
//! merge with concurrent updates (rule P18).

use std::collections::BTreeSet;

use dynamo_types::key::Value;
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::{Contents, Expiry, Operation, TtlCondition};

/// What has to be written to a key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Change {
    /// The type that the key had.
    pub before: Option<DataType>,
    /// What the key holds afterwards, and its TTL.
    pub contents: Contents,
    /// Whether the contents replace whatever the key held. The other fields then do not matter.
    pub is_reset: bool,
    /// The sum of the increments, if there were any.
    pub increment: Option<i128>,
    /// The members and fields that were added, set or removed. Those added and then removed again are
    /// omitted.
    pub names: BTreeSet<Value>,
}

impl Change {
    /// A few operations with the same effect on the same contents.
    pub fn into_operations(self) -> Vec<Operation> {
        let expiry = self.contents.expires_ms().map_or(Expiry::Never, Expiry::At);
        if self.is_reset {
            return vec![match self.contents {
                Contents::Value(value, _) => Operation::Put(value, expiry),
                Contents::Collection(collection, _) => Operation::Replace(collection, expiry),
                _ => Operation::Delete,
            }];
        }
        let mut operations = Vec::from_iter(self.removal());
        operations.extend(self.addition());
        // A sum can exceed 64 bits although no total did.
        let mut rest = self.increment;
        while let Some(sum) = rest {
            let step = i64::try_from(sum).unwrap_or(if sum < 0 { i64::MIN } else { i64::MAX });
            operations.push(Operation::Increment(step));
            rest = Some(sum - i128::from(step)).filter(|&rest| rest != 0);
        }
        operations.push(Operation::Expire(expiry, TtlCondition::Always));
        operations
    }

    fn removal(&self) -> Option<Operation> {
        let is_kept = |name: &Value| match &self.contents {
            Contents::Collection(collection, _) if Some(collection.data_type()) == self.before => {
                collection.contains(name)
            }
            _ => false,
        };
        let names = self.names.iter().filter(|name| !is_kept(name)).cloned().collect();
        match self.before? {
            DataType::Set => Some(Operation::RemoveMembers(names)),
            DataType::Map => Some(Operation::RemoveFields(names)),
            _ => None,
        }
    }

    /// The operation that adds the names. Never an empty one, which a quota would reject as growth.
    fn addition(&self) -> Option<Operation> {
        match &self.contents {
            Contents::Collection(collection, _)
                if !self.names.iter().any(|name| collection.contains(name)) =>
            {
                None
            }
            Contents::Collection(Collection::Set(members), _) => {
                Some(Operation::AddMembers(self.names.intersection(members).cloned().collect()))
            }
            Contents::Collection(Collection::Map(fields), _) => {
                let field = |name: &Value| Some((name.clone(), fields.get(name)?.clone()));
                Some(Operation::SetFields(self.names.iter().filter_map(field).collect()))
            }
            _ => None,
        }
    }
}
