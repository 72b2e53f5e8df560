//! Concurrent updates in a scripted scenario, and control over single messages.

use dynamo_core::effect::Reply;
use dynamo_core::ids::CallId;
use dynamo_core::input::Input;
use dynamo_core::message::Body;
use dynamo_core::record::Record;
use shared::error::Failure;
use shared::id::RequestId;
use shared::wire::rpc::{Answer, Request, Verb};
use shared::wire::update::{Operation, Update, Updated};

use super::{At, Cluster, PATIENCE_MS, key_of, row};
use crate::clock::EPOCH_MS;
use crate::network::Hold;
use crate::setup::SIBLINGS;
use crate::world::Happening;

impl Cluster {
    /// Holds back the messages that match, by sender, receiver and body. Held ones that no longer match are sent.
    pub fn hold(&mut self, matches: impl Fn(usize, usize, &Body) -> bool + 'static) {
        self.world.hold(Hold(Box::new(move |from, to, body| matches(from + 1, to + 1, body))));
    }

    /// Loses the messages that are held back.
    pub fn lose_held(&mut self) {
        self.world.held.clear();
    }

    /// Lets time pass until a condition holds, for 20 s at most. Returns whether it does.
    pub fn until(&mut self, holds: impl Fn(&Self) -> bool) -> bool {
        let until_us = self.world.now_us + PATIENCE_MS * 1_000;
        while !holds(self) && self.world.now_us < until_us {
            self.step();
        }
        holds(self)
    }

    /// A node's record of a key; an empty one if it has none.
    pub fn record(&self, number: usize, key: &str) -> Record {
        self.world.machine(number - 1).disk.object(&row(key)).cloned().unwrap_or_default()
    }

    /// Whether the response to [`At::begin_update`] has arrived.
    pub fn is_answered(&self, call: CallId) -> bool {
        self.responses.contains_key(&call)
    }

    /// Waits for the response to [`At::begin_update`].
    pub fn updated(&mut self, call: CallId) -> Result<Updated, Failure> {
        self.until(|cluster| cluster.is_answered(call));
        match self
            .responses
            .remove(&call)
            .unwrap_or(Err(Failure::OutcomeUnknown { needed: 0, reached: 0 }))?
        {
            Answer::Updated(updated) => Ok(updated),
            other => panic!("an update was answered with {other:?}"),
        }
    }

    /// Runs one event, and keeps a response for later.
    pub(super) fn step(&mut self) {
        if let Some(Happening::Replied(call, reply)) = self.world.step()
            && let Reply::Client(response) = *reply
        {
            self.responses.insert(call, response.result);
        }
    }
}

impl At<'_> {
    /// Sends an update without waiting for its response.
    pub fn begin_update(&mut self, key: &str, operation: Operation) -> CallId {
        let world = &mut self.cluster.world;
        let verb = Verb::Update(Update::new(SIBLINGS, key_of(key), vec![operation]));
        let request =
            Request::new(RequestId(world.rng.draw_u128()), EPOCH_MS + world.now_us / 1_000, 60_000, verb);
        world.ask(self.position, |call| Input::Client(call, request))
    }

    /// Runs an update.
    pub fn update(&mut self, key: &str, operation: Operation) -> Result<Updated, Failure> {
        let call = self.begin_update(key, operation);
        self.cluster.updated(call)
    }
}
