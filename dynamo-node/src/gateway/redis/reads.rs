//! Plain reads. Several commands can share one fetch, which matters because it reads a whole set or hash.

use std::sync::{Arc, Weak};

use dynamo_core::record::update::Draft;
use dynamo_types::context::Context;
use dynamo_types::key::Key;
use dynamo_types::wire::client::{Got, Sibling};
use dynamo_types::wire::sorted::look_up;
use dynamo_types::wire::update::Operation;
use tokio::sync::Mutex;

use super::call::Call;
use super::codec::{self, Error, Outcome};
use super::database::{Database, exists};
use crate::gateway::memory::Charge;

/// A key as one fetch found it.
struct Fetched {
    decoded: Decoded,
    context: Option<Context>,
    exists: bool,
    _charge: Charge,
}

/// One lookup is cheaper in the encoded collection, and several in the decoded one.
#[expect(clippy::large_enum_variant, reason = "a box would cost every plain GET an allocation")]
enum Decoded {
    Unread(Vec<Sibling>),
    ReadOnce(Vec<Sibling>),
    Whole(Draft),
}

impl Fetched {
    async fn new(database: &Database, key: &Key) -> Result<Self, Error> {
        let got = database.fetch(key).await?;
        let charge = database.backend.memory.buffers.charge();
        charge.set(got.as_ref().map_or(0, Got::value_bytes));
        let exists = exists(got.as_ref());
        let (context, siblings) = got.map_or_default(|got| (Some(got.context), got.siblings));
        Ok(Self { decoded: Decoded::Unread(siblings), exists, context, _charge: charge })
    }

    fn apply(&mut self, database: &Database, key: &Key, call: &Call) -> Outcome {
        let bucket = &database.name;
        match &mut self.decoded {
            Decoded::Unread(siblings) if let Some(output) = look_up(siblings, &call.operation) => {
                self.decoded = Decoded::ReadOnce(std::mem::take(siblings));
                call.reply(bucket, key, Ok(output), database.backend.now_ms())
            }
            Decoded::Unread(siblings) | Decoded::ReadOnce(siblings) => {
                let mut draft = database.draft_of(siblings)?;
                let outcome = call.apply(bucket, key, &mut draft);
                self.decoded = Decoded::Whole(draft);
                outcome
            }
            Decoded::Whole(draft) => call.apply(bucket, key, draft),
        }
    }

    /// Call it only if the client gets the outcome: it has then seen the value that a GET returns.
    fn record(&self, database: &Database, key: &Key, call: &Call, outcome: &Outcome) {
        database.backend.stats.count_lookup(self.exists);
        if call.operation == Operation::Get
            && outcome.is_ok()
            && let Some(context) = &self.context
        {
            database.remember_context(key, context.clone());
        }
    }
}

impl Database {
    /// Answers read-only calls from one plain read.
    pub(super) async fn read(&self, key: &Key, calls: &[Call]) -> Result<Vec<Outcome>, Error> {
        let mut fetched = Fetched::new(self, key).await?;
        let mut outcomes = Vec::with_capacity(calls.len());
        let held = self.backend.memory.buffers.charge();
        for call in calls {
            // The caller accounts for a single reply.
            held.grow(outcomes.last().map_or(0, codec::size))?;
            outcomes.push(fetched.apply(self, key, call));
        }
        for (call, outcome) in calls.iter().zip(&outcomes) {
            fetched.record(self, key, call, outcome);
        }
        Ok(outcomes)
    }
}

/// The fetch that consecutive reads of a key share. The first of them to run makes it, and the last one frees it.
pub(super) struct SharedFetch {
    key: Key,
    fetched: Mutex<Option<Result<Fetched, Error>>>,
}

impl SharedFetch {
    pub(super) async fn read(self: Arc<Self>, database: &Database, key: &Key, call: &Call) -> Outcome {
        if let Some(outcome) = self.try_read(database, call).await {
            return outcome;
        }
        // A read of its own waits for memory, and must hold none meanwhile.
        drop(self);
        Box::pin(database.call(key, call)).await
    }

    /// `None`: the memory budget has no room for another reply.
    async fn try_read(&self, database: &Database, call: &Call) -> Option<Outcome> {
        let mut slot = self.fetched.lock().await;
        // A fetch reserves the memory for one reply.
        let is_reserved = slot.is_none();
        if is_reserved {
            *slot = Some(Fetched::new(database, &self.key).await);
        }
        let fetched = match slot.as_mut()? {
            Ok(fetched) => fetched,
            Err(error) => return Some(Err(error.clone())),
        };
        let outcome = fetched.apply(database, &self.key, call);
        if !is_reserved && !database.backend.memory.fits(codec::size(&outcome)) {
            return None;
        }
        fetched.record(database, &self.key, call, &outcome);
        Some(outcome)
    }
}

/// The latest consecutive reads of one key on a connection.
///
/// A read may join only a fetch that began after the node received it, or it could miss a write that was
/// acknowledged before it was sent. So new input ends the run, as does any other command.
#[derive(Default)]
pub(super) struct ReadRun(Weak<SharedFetch>);

impl ReadRun {
    /// Adds a read to the run, or starts another run with it.
    pub(super) fn join(&mut self, key: &Key) -> Arc<SharedFetch> {
        if let Some(fetch) = self.0.upgrade()
            && fetch.key == *key
        {
            return fetch;
        }
        let fetch = Arc::new(SharedFetch { key: key.clone(), fetched: Mutex::new(None) });
        self.0 = Arc::downgrade(&fetch);
        fetch
    }

    pub(super) fn end(&mut self) {
        self.0 = Weak::new();
    }

    /// Whether several unfinished reads share the fetch.
    pub(super) fn is_shared(&self) -> bool {
        self.0.strong_count() > 1
    }
}
