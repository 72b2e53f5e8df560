//! A reference model of one key on a single Redis server. It shares no code with the core.

use std::collections::{BTreeMap, BTreeSet};

use dynamo_types::key::Value;
use dynamo_types::wire::client::Sibling;
use dynamo_types::wire::types::{Collection, DataType};
use dynamo_types::wire::update::{
    Contents, Expiry, Operation, OperationError, Output, SetCondition, TtlCondition,
};

use super::Deadline;
use crate::typed::{Command, Entry, Response};

type Reply = Result<Output, OperationError>;

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Data {
    Text(Value),
    Set(BTreeSet<Value>),
    Map(BTreeMap<Value, Value>),
}

/// What the key holds.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Model {
    data: Option<Data>,
    deadline: Option<Deadline>,
}

/// A request, and whether the clocks were right during it.
#[derive(Clone, Copy)]
pub(super) struct Call<'a> {
    pub(super) entry: &'a Entry,
    pub(super) has_true_time: bool,
    /// The maximum clock error during the request.
    pub(super) skew_ms: u64,
    /// What the key must hold for a compare-and-swap to apply.
    pub(super) expected: Option<&'a [Sibling]>,
}

impl Call<'_> {
    fn deadline(self, ttl_ms: u64) -> Deadline {
        let any = Deadline { earliest_ms: 0, latest_ms: u64::MAX };
        let Deadline { earliest_ms, latest_ms } = Deadline::of(self.entry, ttl_ms);
        let skewed =
            Deadline { earliest_ms: earliest_ms - self.skew_ms, latest_ms: latest_ms + self.skew_ms };
        if self.has_true_time { skewed } else { any }
    }

    fn expiry(self, expiry: Expiry) -> Option<Deadline> {
        if let Expiry::After(ttl_ms) = expiry { Some(self.deadline(ttl_ms)) } else { None }
    }
}

impl Model {
    /// The states that a request can leave behind, given its response. None if it cannot have run in this state.
    pub(super) fn after(&self, call: Call<'_>) -> Vec<Self> {
        let Call { entry, has_true_time, expected, .. } = call;
        let has_expired = self.deadline.is_some_and(|at| has_true_time && at.has_passed(entry.began_us));
        let may_expire = self.deadline.is_some_and(|at| !has_true_time || at.may_have_passed(entry.ended_us));
        let before = [(!has_expired).then(|| self.clone()), may_expire.then(Self::default)];
        let mut states: Vec<Self> = before.into_iter().flatten().collect();
        match (&entry.command, &entry.response) {
            (Command::Get, Response::Got(got)) => {
                states.retain(|state| state.shows(&Contents::of(&got.siblings)));
            }
            (Command::Get, _) => {}
            (Command::Put { value, ttl_ms, .. }, _) => {
                let deadline = ttl_ms.map(|ttl_ms| call.deadline(ttl_ms));
                states = vec![Self { data: value.clone().map(Data::Text), deadline }];
            }
            (Command::Update { operations, .. }, response) => {
                states.retain(|state| expected.is_none_or(|siblings| state.shows(&Contents::of(siblings))));
                for (position, operation) in operations.iter().enumerate() {
                    let reply =
                        if let Response::Updated(results) = response { results.get(position) } else { None };
                    states = states.into_iter().flat_map(|state| state.run(operation, reply, call)).collect();
                }
            }
        }
        states
    }

    fn shows(&self, contents: &Contents) -> bool {
        let data = match contents {
            Contents::Absent => None,
            Contents::Value(value, _) => Some(Data::Text(value.clone())),
            Contents::Collection(collection, _) => Some(data_of(collection)),
            _ => return false,
        };
        self.data == data && self.expires_at(contents.expires_ms())
    }

    fn expires_at(&self, at_ms: Option<u64>) -> bool {
        match (self.deadline, at_ms) {
            (Some(deadline), Some(at_ms)) => (deadline.earliest_ms..=deadline.latest_ms).contains(&at_ms),
            (deadline, at_ms) => deadline.is_none() && at_ms.is_none(),
        }
    }

    /// The states after one operation that gave this reply, if the reply is known.
    fn run(mut self, operation: &Operation, reply: Option<&Reply>, call: Call<'_>) -> Vec<Self> {
        let outcomes = match (operation, &self.data, reply) {
            (Operation::GetExpiry, Some(_), Some(Ok(Output::Expires(at_ms)))) if self.expires_at(*at_ms) => {
                return vec![self];
            }
            (Operation::PopMembers { .. }, Some(Data::Set(members)), _) => {
                let pop = |member: &Value| {
                    let mut state = self.clone();
                    let removed = state.apply(&Operation::RemoveMembers(vec![member.clone()]), call);
                    (removed.map(|_| Output::Members(vec![member.clone()])), state)
                };
                members.iter().map(pop).collect()
            }
            _ => vec![(self.apply(operation, call), self)],
        };
        let matching =
            outcomes.into_iter().filter(|(expected, _)| reply.is_none_or(|reply| reply == expected));
        matching.map(|(_, state)| state).collect()
    }

    fn apply(&mut self, operation: &Operation, call: Call<'_>) -> Reply {
        let exists = self.data.is_some();
        let output = match operation {
            Operation::GetExpiry if exists => Output::Expires(self.deadline.map(|at| at.earliest_ms)),
            Operation::GetExpiry => Output::Absent,
            Operation::Delete => {
                *self = Self::default();
                Output::Flag(exists)
            }
            Operation::Put(value, expiry) => self.replace(Data::Text(value.clone()), call.expiry(*expiry)),
            Operation::Replace(collection, expiry) => self.replace(data_of(collection), call.expiry(*expiry)),
            Operation::Expire(expiry, condition) => {
                let applies = exists
                    && match condition {
                        TtlCondition::HasNoTtl => self.deadline.is_none(),
                        TtlCondition::HasTtl => self.deadline.is_some(),
                        _ => true,
                    };
                if applies {
                    self.deadline = call.expiry(*expiry);
                }
                Output::Flag(applies)
            }
            Operation::Set { value, expiry, condition, returns_old } => {
                let old = returns_old.then(|| edit(&mut self.data, &Operation::Get)).transpose()?;
                let applies = match condition {
                    SetCondition::Absent => !exists,
                    SetCondition::Present => exists,
                    _ => true,
                };
                if applies {
                    self.replace(
                        Data::Text(value.clone()),
                        expiry.map_or(self.deadline, |expiry| call.expiry(expiry)),
                    );
                }
                old.unwrap_or(Output::Flag(applies))
            }
            Operation::GetAndExpire(expiry) => {
                let old = edit(&mut self.data, &Operation::Get)?;
                if *operation == Operation::TAKE {
                    *self = Self::default();
                } else if exists {
                    self.deadline = call.expiry(*expiry);
                }
                old
            }
            _ => edit(&mut self.data, operation)?,
        };
        let is_empty = match &self.data {
            Some(Data::Set(members)) => members.is_empty(),
            Some(Data::Map(fields)) => fields.is_empty(),
            _ => false,
        };
        if is_empty {
            *self = Self::default();
        }
        Ok(output)
    }

    fn replace(&mut self, data: Data, deadline: Option<Deadline>) -> Output {
        *self = Self { data: Some(data), deadline };
        Output::Flag(true)
    }
}

/// Runs an operation that is for one type.
fn edit(data: &mut Option<Data>, operation: &Operation) -> Reply {
    let empty = match operation {
        Operation::Get if data.is_none() => return Ok(Output::Absent),
        Operation::Increment(_) => Data::Text("0".into()),
        Operation::Get | Operation::Append(_) => Data::Text(Value::default()),
        Operation::Members
        | Operation::AddMembers(_)
        | Operation::RemoveMembers(_)
        | Operation::PopMembers { .. } => Data::Set(BTreeSet::new()),
        _ => Data::Map(BTreeMap::new()),
    };
    Ok(match (operation, data.get_or_insert(empty)) {
        (Operation::Get, Data::Text(text)) => Output::Value(text.clone()),
        (Operation::Append(part), Data::Text(text)) => {
            *text = [text.as_bytes(), part.as_bytes()].concat().into();
            count(text.len())
        }
        (Operation::Increment(by), Data::Text(text)) => increment(text, *by)?,
        (Operation::Members | Operation::PopMembers { .. }, Data::Set(members)) => {
            Output::Members(members.iter().cloned().collect())
        }
        (Operation::AddMembers(names), Data::Set(members)) => {
            count(names.iter().filter(|&name| members.insert(name.clone())).count())
        }
        (Operation::RemoveMembers(names), Data::Set(members)) => {
            count(names.iter().filter(|name| members.remove(name)).count())
        }
        (Operation::Fields, Data::Map(fields)) => Output::Fields(fields.clone().into_iter().collect()),
        (Operation::SetFields(pairs), Data::Map(fields)) => count(
            pairs.iter().filter(|(name, value)| fields.insert(name.clone(), value.clone()).is_none()).count(),
        ),
        (Operation::RemoveFields(names), Data::Map(fields)) => {
            count(names.iter().filter_map(|name| fields.remove(name)).count())
        }
        (Operation::IncrementField(name, by), Data::Map(fields)) => {
            increment(fields.entry(name.clone()).or_insert("0".into()), *by)?
        }
        (_, Data::Text(_)) => return Err(OperationError::WrongType(DataType::String)),
        (_, Data::Set(_)) => return Err(OperationError::WrongType(DataType::Set)),
        (_, Data::Map(_)) => return Err(OperationError::WrongType(DataType::Map)),
    })
}

fn increment(text: &mut Value, by: i64) -> Reply {
    let old: i64 =
        String::from_utf8_lossy(text.as_bytes()).parse().map_err(|_| OperationError::NotAnInteger)?;
    *text = (old + by).to_string().into();
    Ok(Output::Integer(old + by))
}

fn count(count: usize) -> Output {
    Output::Integer(count.try_into().expect("a small number"))
}

fn data_of(collection: &Collection) -> Data {
    if let Collection::Map(fields) = collection {
        return Data::Map(fields.clone());
    }
    Data::Set(collection.iter().map(|(member, _)| member.clone()).collect())
}
