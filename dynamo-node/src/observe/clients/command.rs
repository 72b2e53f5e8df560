//! Counts a client's command once, however many reads and writes it makes.

use std::cell::RefCell;
use std::time::{Duration, Instant};

use dynamo_types::error::ErrorCode;
use dynamo_types::id::{BucketId, NodeId};
use dynamo_types::key::Key;
use dynamo_types::wire::observed::evidence::{Ending, SampledRequest};
use dynamo_types::wire::observed::slowlog::{SlowRequest, Timing};
use dynamo_types::wire::service::TARGET_US;

use super::key_sample::truncated;
use super::{Meter, RequestKind, work};

tokio::task_local! {
    static STEPS: RefCell<Steps>;
}

/// Errors that applications expect. They need no explanation.
const EXPECTED: [ErrorCode; 3] = [ErrorCode::NotFound, ErrorCode::PreconditionFailed, ErrorCode::Siblings];

/// The sum of the reads and writes of one command. The key is that of the first.
#[derive(Debug, Clone, Default)]
pub(crate) struct Steps {
    pub(super) name: &'static str,
    pub(super) bucket: Option<BucketId>,
    pub(super) key: Option<Key>,
    pub(super) value_bytes: u64,
    pub(super) work_us: u64,
    pub(super) timing: Timing,
    /// From the start of the first to the end of the last.
    pub(super) span: Option<(Instant, Instant)>,
}

impl Steps {
    /// Runs a command, and returns its steps too.
    pub(crate) async fn of<T>(command: impl Future<Output = T>) -> (T, Self) {
        let collecting = async { (command.await, STEPS.with(RefCell::take)) };
        STEPS.scope(RefCell::default(), collecting).await
    }

    /// Forgets the steps of the current command so far. A long poll is not late for the time that it watched.
    pub(crate) fn restart() {
        _ = STEPS.try_with(RefCell::take);
    }

    /// Adds these steps to the current command. Returns them if there is none.
    pub(super) fn join_command(self) -> Option<Self> {
        let mut steps = Some(self);
        _ = STEPS.try_with(|all| steps.take().map(|steps| all.borrow_mut().absorb(steps)));
        steps
    }

    pub(crate) fn absorb(&mut self, later: Self) {
        let Some((began, _)) = self.span else {
            *self = later;
            return;
        };
        let Some((_, ended)) = later.span else { return };
        self.span = Some((began, ended));
        self.name = later.name;
        self.value_bytes += later.value_bytes;
        self.work_us += later.work_us;
        let earlier = std::mem::replace(&mut self.timing, later.timing);
        self.timing.disk_us = self.timing.disk_us.saturating_add(earlier.disk_us);
        self.timing.network_us = self.timing.network_us.saturating_add(earlier.network_us);
    }

    /// The part of one of several commands that shared these steps.
    pub(crate) fn share(&self, commands: usize) -> Self {
        let commands = commands.max(1) as u64;
        Self { value_bytes: self.value_bytes / commands, work_us: self.work_us / commands, ..self.clone() }
    }

    /// The name of the last step, and the time that all took. `None` if there were none.
    pub(crate) fn summary(&self) -> Option<(&'static str, Duration)> {
        self.span.map(|(began, ended)| (self.name, ended.duration_since(began)))
    }
}

/// A command that has ended.
#[derive(Debug)]
pub(crate) struct Command<'a> {
    pub(crate) name: &'static str,
    /// `None` unless it reads or writes keys by name. Only those are held to the target.
    pub(crate) kind: Option<RequestKind>,
    pub(crate) took: Duration,
    pub(crate) error: Option<ErrorCode>,
    pub(crate) steps: &'a Steps,
}

impl Command<'_> {
    pub(super) fn took_us(&self) -> u64 {
        u64::try_from(self.took.as_micros()).unwrap_or(u64::MAX)
    }

    fn ending(&self) -> Ending {
        if self.error.is_some_and(|code| !EXPECTED.contains(&code)) {
            Ending::Failed
        } else if self.kind.is_some() && self.took_us() > TARGET_US {
            Ending::Late
        } else {
            Ending::Timely
        }
    }
}

impl Meter {
    /// Adds a command to the verdict, and perhaps to the sample of requests.
    pub(crate) fn count_command(&self, command: &Command<'_>) {
        match command.kind {
            Some(kind) => kind.count(&mut self.tally().service, command.took_us(), command.error),
            None if command.steps.span.is_none() => return,
            None => {}
        }
        let ending = command.ending();
        let work_us = work::REQUEST_US + command.steps.work_us;
        self.clients.request_sample.offer(ending, work_us, || SampledRequest {
            request: self.describe(command),
            ending,
            work_us,
            ..SampledRequest::default()
        });
    }

    pub(super) fn describe(&self, command: &Command<'_>) -> SlowRequest {
        let clients = &self.clients;
        let metadata = clients.metadata.borrow().clone();
        let name_of = |node: NodeId| {
            let member = metadata.as_ref().and_then(|metadata| metadata.state.members.get(&node));
            member.map_or_else(|| node.to_string(), |member| member.name.to_string())
        };
        let Steps { bucket, key, value_bytes, timing, .. } = command.steps;
        let key = key.as_ref().map(Key::as_bytes);
        let total_us = command.took_us();
        let mut entry = SlowRequest::default();
        entry.node = clients.node.to_string();
        entry.client = self.tally().id.clone();
        entry.operation = command.name.into();
        entry.bucket = clients.bucket_name(*bucket);
        entry.key = key.map(truncated);
        entry.key_bytes = key.and_then(|key| key.len().try_into().ok()).unwrap_or(0);
        entry.value_bytes = *value_bytes;
        entry.total_us = total_us;
        entry.disk_us = u64::from(timing.disk_us).min(total_us);
        entry.network_us = u64::from(timing.network_us).min(total_us - entry.disk_us);
        entry.queue_us = total_us - entry.disk_us - entry.network_us;
        entry.replica = if command.error.is_none() { timing.replica.map(name_of) } else { None };
        entry.forwarded_to = timing.forwarded_to.map(name_of);
        entry.error = command.error.map(|code| code.to_string());
        entry
    }
}
