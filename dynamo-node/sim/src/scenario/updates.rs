//! Concurrent updates in a scripted scenario, and control over single messages.

use dynamo_core::ids::CallId;
use dynamo_core::interface::effect::Reply;
use dynamo_core::interface::input::Input;
use dynamo_core::interface::message::Body;
use dynamo_core::record::Record;
use dynamo_types::error::Failure;
use dynamo_types::id::RequestId;
use dynamo_types::key::Value;
use dynamo_types::wire::rpc::{Answer, Request, Verb};
use dynamo_types::wire::update::{Contents, Convergent, Operation, Update, Updated};

use super::{Cluster, NodeHandle, RequestOptions, TIMEOUT_MS, key_of};
use crate::clock::EPOCH_MS;
use crate::network::Hold;
use crate::world::StepResult;

impl Cluster {
    /// Holds back the messages that match, by sender, receiver and body. Held ones that no longer match are sent.
    pub fn hold(&mut self, matches: impl Fn(usize, usize, &Body) -> bool + 'static) {
        self.world.hold(Hold(Box::new(move |from, to, body| matches(from + 1, to + 1, body))));
    }

    /// The messages from one node to another that are held back.
    pub fn held(&self, from: usize, to: usize) -> impl Iterator<Item = &Body> {
        let held = self
            .world
            .held
            .iter()
            .filter(move |(sender, receiver, _)| (sender + 1, receiver + 1) == (from, to));
        held.map(|(_, _, envelope)| &envelope.body)
    }

    /// Drops the held messages.
    pub fn lose_held(&mut self) {
        self.world.held.clear();
    }

    /// Runs for up to 20 s until a condition holds. Returns whether it does.
    pub fn until(&mut self, holds: impl Fn(&Self) -> bool) -> bool {
        let until_us = self.world.now_us + TIMEOUT_MS * 1_000;
        while !holds(self) && self.world.now_us < until_us {
            self.step();
        }
        holds(self)
    }

    /// A node's record of a key; an empty one if it has none.
    pub fn record(&self, number: usize, key: &str) -> Record {
        self.world.machine(number - 1).disk.object(&self.row(key)).cloned().unwrap_or_default()
    }

    /// Whether the response to [`NodeHandle::begin_update`] has arrived.
    pub fn is_answered(&self, call: CallId) -> bool {
        self.responses.contains_key(&call)
    }

    /// Waits for the response to a request that was begun.
    pub fn answer(&mut self, call: CallId) -> Result<Answer, Failure> {
        self.until(|cluster| cluster.is_answered(call));
        self.responses.remove(&call).unwrap_or(Err(Failure::OutcomeUnknown { needed: 0, reached: 0 }))
    }

    /// Waits for the response to [`NodeHandle::begin_update`].
    pub fn updated(&mut self, call: CallId) -> Result<Updated, Failure> {
        match self.answer(call)? {
            Answer::Updated(updated) => Ok(updated),
            other => panic!("an update was answered with {other:?}"),
        }
    }

    /// Runs one event, and keeps a response for later.
    pub(super) fn step(&mut self) {
        if let Some(StepResult::Replied(call, reply)) = self.world.step()
            && let Reply::Client(response) = *reply
        {
            self.responses.insert(call, response.result);
        }
    }
}

impl NodeHandle<'_> {
    /// Sends an update without waiting for its response.
    pub fn begin_update(&mut self, key: &str, operation: Operation) -> CallId {
        let verb = Verb::Update(Update::new(self.cluster.bucket, key_of(key), vec![operation]));
        let world = &mut self.cluster.world;
        let request =
            Request::new(RequestId(world.rng.draw_u128()), EPOCH_MS + world.now_us / 1_000, 60_000, verb);
        world.ask(self.position, |call| Input::Client(call, request))
    }

    /// Runs an update.
    pub fn update(&mut self, key: &str, operation: Operation) -> Result<Updated, Failure> {
        let call = self.begin_update(key, operation);
        self.cluster.updated(call)
    }

    /// Runs a convergent update with R and W set to `replicas`.
    ///
    /// # Panics
    /// If it fails.
    pub fn converge(&mut self, key: &str, replicas: u8, operations: impl Into<Vec<Operation>>) {
        let mut quorums = Convergent::default();
        quorums.r = Some(replicas);
        quorums.w = Some(replicas);
        let mut update = Update::new(self.cluster.bucket, key_of(key), operations.into());
        update.convergent = Some(quorums);
        match self.request(None, Verb::Update(update)) {
            Ok(Answer::Updated(updated)) if updated.results.iter().all(Result::is_ok) => {}
            other => panic!("a convergent update was answered with {other:?}"),
        }
    }

    /// Reads the sum of a counter, or the names in a collection.
    ///
    /// # Panics
    /// If the read fails.
    pub fn elements(&mut self, key: &str) -> Vec<String> {
        let text = |value: &Value| String::from_utf8_lossy(value.as_bytes()).into_owned();
        match Contents::of(&self.read(key, &RequestOptions::default()).expect("the get is answered").siblings)
        {
            Contents::Absent => Vec::new(),
            Contents::Value(value, _) => vec![text(&value)],
            Contents::Collection(collection, _) => collection.iter().map(|(name, _)| text(name)).collect(),
            other => panic!("a typed key holds {other:?}"),
        }
    }
}
