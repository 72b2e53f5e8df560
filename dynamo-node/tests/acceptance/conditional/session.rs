//! One client's random requests on one key, in the checker's terms.

use std::time::Duration;

use dynamo_client::{Client, ClientError, ConditionalOptions, DeleteOptions, GetOptions, PutOptions};
use dynamo_types::error;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::wire::update::{self, Expiry, Output, Precondition, Version};
use xxhash_rust::xxh3::xxh3_64;

use super::LINEARIZABLE;
use super::linearizable::{Action, Condition, Operation, Outcome};

/// An update that is in flight to a dead node waits this long, because it cannot be resent.
const UPDATE_TIMEOUT: Duration = Duration::from_secs(2);

/// A counter, or a register whose values are unique. In both, a value identifies its version.
#[derive(Debug, Clone)]
pub(super) struct Target {
    bucket: Name,
    key: Key,
    is_counter: bool,
}

impl Target {
    pub(super) fn new(bucket: &str, n: u64) -> Self {
        let key = Key::new(format!("{bucket}:{n}")).unwrap();
        Self { bucket: bucket.parse().unwrap(), key, is_counter: n == 0 }
    }
}

pub(super) struct Session {
    client: Client,
    target: Target,
    /// Unique among all sessions.
    serial: u64,
    seen: (Option<u64>, Version),
}

/// The outcome, and what the key held before.
type Response = Result<(Outcome, Condition), ClientError>;

impl Session {
    pub(super) fn new(client: Client, target: Target, id: usize) -> Self {
        Self { client, target, serial: id as u64 * 1_000_000, seen: (None, Version::absent()) }
    }

    pub(super) async fn next(&mut self, now: impl Fn() -> u64) -> Operation {
        self.serial += 1;
        let set = Action::Set(self.serial);
        let unchanged = Condition::exactly(self.seen.0);
        let (condition, action) = match (xxh3_64(&self.serial.to_le_bytes()) % 12, self.target.is_counter) {
            (0..3, _) => (Condition::Always, Action::Read),
            (3..6, true) => (unchanged, Action::Increment),
            (_, true) => (Condition::Always, Action::Increment),
            (3..5, _) => (unchanged, set),
            (5, _) => (self.seen.0.map_or(Condition::Absent, Condition::AbsentOr), set),
            (6, _) => (unchanged, Action::Delete),
            (7, _) => (Condition::Absent, set),
            (8, _) => (Condition::Present, set),
            (9, _) => (Condition::Always, Action::Delete),
            _ => (Condition::Always, set),
        };
        let began = now();
        let (outcome, found) = match self.send(condition, action).await {
            Ok(response) => response,
            Err(error) if error.outcome() == error::Outcome::Unknown => (Outcome::Unknown, Condition::Always),
            Err(_) => (Outcome::NothingWritten, Condition::Always),
        };
        Operation { began, ended: now(), condition, action, outcome, found }
    }

    /// Uses a plain request where the bucket makes that linearizable.
    async fn send(&mut self, condition: Condition, action: Action) -> Response {
        let Target { bucket, key, .. } = &self.target;
        let is_plain = bucket.as_str() == LINEARIZABLE && condition == Condition::Always;
        match action {
            Action::Read if is_plain => {
                let got = self.client.get(bucket, key, &GetOptions::default()).await?;
                assert!(got.siblings.len() <= 1, "{got:?}");
                let value = got.siblings.first().and_then(|sibling| sibling.value.as_ref()).map(number);
                self.seen = (value, Version::of(&got));
                return Ok((Outcome::Applied, Condition::exactly(value)));
            }
            Action::Set(value) if is_plain => {
                self.client.put(bucket, key, value.to_string().into(), &PutOptions::default()).await?
            }
            Action::Delete if is_plain => self.client.delete(bucket, key, &DeleteOptions::default()).await?,
            _ => return self.update(condition, action).await,
        };
        Ok((Outcome::Applied, Condition::Always))
    }

    async fn update(&mut self, condition: Condition, action: Action) -> Response {
        let preconditions = match condition {
            Condition::Always => vec![],
            Condition::Absent => vec![Precondition::Absent],
            Condition::Present => vec![Precondition::Present],
            Condition::Equals(_) => vec![self.seen.1.into()],
            Condition::AbsentOr(_) => vec![Precondition::OneOf(vec![Version::absent(), self.seen.1])],
        };
        let mut operations = vec![update::Operation::Get];
        operations.extend(match action {
            Action::Read => None,
            Action::Set(value) => Some(update::Operation::Put(value.to_string().into(), Expiry::Never)),
            Action::Delete => Some(update::Operation::Delete),
            Action::Increment => Some(update::Operation::Increment(1)),
        });
        let Target { bucket, key, .. } = &self.target;
        let options = ConditionalOptions::default().with_timeout(UPDATE_TIMEOUT);
        let updated = self.client.apply(bucket, key, preconditions, operations, &options).await?;
        let found = match updated.results.first() {
            None if !updated.is_applied => return Ok((Outcome::ConditionFalse, Condition::Always)),
            Some(Ok(Output::Absent)) => None,
            Some(Ok(Output::Value(value))) => Some(number(value)),
            _ => panic!("{updated:?}"),
        };
        self.seen = (action.apply(found), updated.version);
        Ok((Outcome::Applied, Condition::exactly(found)))
    }
}

fn number(value: &Value) -> u64 {
    str::from_utf8(&value.0).unwrap().parse().unwrap()
}
