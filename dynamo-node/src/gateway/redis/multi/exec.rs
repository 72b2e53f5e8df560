//! Runs a transaction. The commands for each key run atomically, and different keys run concurrently.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use dynamo_types::error::Failure;
use dynamo_types::key::Key;
use dynamo_types::wire::update::{OPERATIONS_MAX, Version};
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, stream};

use super::watch::Target;
use crate::gateway::memory::Charge;
use crate::gateway::redis::CONCURRENCY_MAX;
use crate::gateway::redis::call::{Call, Combine};
use crate::gateway::redis::codec::{self, BYTES_MAX, Error, Outcome, Prefix, Reply};
use crate::gateway::redis::database::Database;
use crate::gateway::redis::route::Mode;
use crate::gateway::redis::scripting::eval::Eval;
use crate::gateway::redis::scripting::optimistic::{self, Step};
use crate::gateway::redis::session::Session;
use crate::gateway::redis::table::{Command, Run};

pub(in crate::gateway::redis) struct Plan {
    stages: Vec<Stage>,
    /// For each command, its number of slots and how to combine them into a reply.
    commands: Vec<(usize, Combine)>,
    slots: Slots,
    /// Accounts for the commands' memory until they have run.
    _charge: Charge,
}

/// Stages run one after another.
enum Stage {
    Keys(BTreeMap<Target, Group>),
    /// A command such as FLUSHDB, with its slot.
    Alone(usize, BoxFuture<'static, Outcome>),
}

/// The steps for one key.
struct Group {
    database: Arc<Database>,
    expected: Option<Version>,
    steps: Vec<Step>,
    slots: Vec<usize>,
}

/// One outcome for each key of each command.
struct Slots {
    outcomes: Vec<Outcome>,
    held: Charge,
}

impl Plan {
    pub(in crate::gateway::redis) fn new(database: &Database, charge: Charge) -> Self {
        let slots = Slots { outcomes: Vec::new(), held: database.backend.memory.buffers.charge() };
        Self { stages: Vec::new(), commands: Vec::new(), slots, _charge: charge }
    }

    /// Makes the commands that follow, all on this key, depend on its version.
    pub(in crate::gateway::redis) fn require(
        &mut self,
        database: &Arc<Database>,
        target: Target,
        version: Version,
    ) {
        self.stages.push(Stage::Keys([(target, Group::new(database, Some(version)))].into()));
    }

    /// Adds the next command. Connection commands run immediately.
    pub(in crate::gateway::redis) fn add(
        &mut self,
        session: &mut Session,
        command: &Command,
        args: Vec<Bytes>,
    ) -> Result<(), Error> {
        let database = Arc::clone(&session.database);
        let first = self.slots.outcomes.len();
        // The token may have been revoked since the command was queued.
        if !matches!(command.run, Run::Session(_)) {
            database.authorise(command.access)?;
        }
        let mut combine = Combine::Last;
        match command.run {
            Run::Session(run) => {
                let slot = self.slots.add();
                self.slots.fill(slot, run(session, &args));
            }
            Run::Key(_) | Run::Keys(..) => {
                let calls;
                (calls, combine) = command.calls(&args)?;
                for (key, call) in calls {
                    self.add_step(&database, key, Step::Call(call));
                }
            }
            Run::Script => {
                let eval = Eval::parse(Arc::clone(&database), command, &args)?;
                match eval.declared_key() {
                    Some(key) => self.add_step(&database, key, Step::Script(Arc::new(eval))),
                    None => {
                        self.stages.push(Stage::Alone(self.slots.add(), Box::pin(eval.run_without_key())));
                    }
                }
            }
            Run::Database(run) => self.stages.push(Stage::Alone(self.slots.add(), run(database, args))),
        }
        self.commands.push((self.slots.outcomes.len() - first, combine));
        Ok(())
    }

    fn add_step(&mut self, database: &Arc<Database>, key: Key, step: Step) {
        if !matches!(self.stages.last(), Some(Stage::Keys(_))) {
            self.stages.push(Stage::Keys(BTreeMap::new()));
        }
        if let Some(Stage::Keys(groups)) = self.stages.last_mut() {
            let group = groups.entry((database.number, key)).or_insert_with(|| Group::new(database, None));
            group.steps.push(step);
            group.slots.push(self.slots.add());
        }
    }

    pub(in crate::gateway::redis) async fn run(mut self) -> Outcome {
        let is_atomic = matches!(self.stages.as_slice(), [Stage::Keys(groups)] if groups.len() == 1);
        for stage in self.stages {
            let groups = match stage {
                Stage::Keys(groups) => groups,
                Stage::Alone(slot, running) => {
                    self.slots.fill(slot, running.await.map_err(partial));
                    continue;
                }
            };
            let mut running = stream::iter(groups)
                .map(|((_, key), mut group)| async move {
                    (std::mem::take(&mut group.slots), group.run(&key).await)
                })
                .buffer_unordered(CONCURRENCY_MAX);
            while let Some((slots, result)) = running.next().await {
                let outcomes = match result {
                    Ok(Some(outcomes)) => outcomes,
                    Ok(None) => return Ok(Reply::NullArray),
                    Err(error) if is_atomic => return Err(error),
                    Err(error) => vec![Err(error); slots.len()],
                };
                for (slot, outcome) in slots.into_iter().zip(outcomes) {
                    self.slots.fill(slot, if is_atomic { outcome } else { outcome.map_err(partial) });
                }
            }
        }
        let mut outcomes = self.slots.outcomes.into_iter();
        let replies =
            self.commands.into_iter().map(|(count, combine)| combine.of(outcomes.by_ref().take(count)));
        Ok(Reply::Array(replies.map(|outcome| outcome.unwrap_or_else(Reply::Error)).collect()))
    }
}

/// A batch that is partly written must not look safe to repeat.
fn partial(error: Error) -> Error {
    match error.prefix {
        Prefix::TryAgain => error.causing("this command failed, but others in the transaction may have run"),
        _ => error,
    }
}

impl Slots {
    fn add(&mut self) -> usize {
        self.outcomes.push(Ok(Reply::Null));
        self.outcomes.len() - 1
    }

    fn fill(&mut self, slot: usize, outcome: Outcome) {
        const DROPPED: &str =
            "the command ran, but its reply does not fit into memory; split the transaction";
        let bytes = codec::size(&outcome);
        let fits = bytes <= DROPPED.len()
            || (self.held.bytes() + bytes <= BYTES_MAX && self.held.grow(bytes).is_ok());
        if let Some(slot) = self.outcomes.get_mut(slot) {
            *slot = if fits || outcome.is_err() { outcome } else { Err(Error::new(DROPPED)) };
        }
    }
}

impl Group {
    fn new(database: &Arc<Database>, expected: Option<Version>) -> Self {
        Self { database: Arc::clone(database), expected, steps: Vec::with_capacity(1), slots: Vec::new() }
    }

    /// `None`: the watched key has changed.
    async fn run(self, key: &Key) -> Result<Option<Vec<Outcome>>, Error> {
        let Self { database, expected, steps, .. } = self;
        let calls: Option<Vec<Call>> = steps.iter().map(|step| step.call().cloned()).collect();
        if let Some(calls) = calls.filter(|calls| calls.len() <= OPERATIONS_MAX) {
            if let ([call], None) = (calls.as_slice(), expected) {
                return Ok(Some(vec![database.call(key, call).await]));
            }
            if expected.is_none() && !calls.iter().any(|call| call.operation.may_write()) {
                return database.read(key, &calls).await.map(Some);
            }
            if let Some(bucket) = database.existing_bucket().await? {
                let mode = expected.map_or(Mode::Transaction, Mode::IfVersion);
                match database.update(bucket, key, &calls, mode).await {
                    // Too large for one update, so it is evaluated here.
                    Err(Failure::ValueTooLong { .. }) => {}
                    result => return Ok(result?),
                }
            }
        }
        optimistic::run(&database, key, steps, expected).await
    }
}
