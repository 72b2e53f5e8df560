//! The requests on one typed key, and their responses.

use dynamo_core::record::row::Row;
use dynamo_types::error::{Failure, Outcome};
use dynamo_types::key::Value;
use dynamo_types::wire::client::{Ancestry, Get, Got, Put};
use dynamo_types::wire::rpc::{Answer, Verb};
use dynamo_types::wire::update::{Convergent, Operation, OperationError, Output, Update, Version};

use super::{Shape, Usage};

/// What a client asks for.
#[derive(Debug, Clone)]
pub(crate) enum Command {
    Get,
    /// A plain SET or DEL, with the context of the get at this position.
    Put {
        value: Option<Value>,
        ttl_ms: Option<u64>,
        read: Option<usize>,
    },
    Update {
        operations: Vec<Operation>,
        is_convergent: bool,
        version: Option<Version>,
    },
}

impl Command {
    /// Its request, after these earlier ones. Quorums that are not set are the bucket's.
    pub(crate) fn verb(
        &self,
        row: &Row,
        entries: &[Entry],
        [r, w]: [Option<u8>; 2],
        strict: Option<bool>,
    ) -> Verb {
        let bucket = row.bucket();
        let key = row.key().clone();
        match self.clone() {
            Self::Get => Verb::Get(Get { bucket, key, r, strict }),
            Self::Put { value, ttl_ms, read } => {
                let context = read.and_then(|read| entries.get(read)?.got()).map(|got| got.context.clone());
                Verb::Put(Put {
                    bucket,
                    key,
                    value,
                    context,
                    w,
                    strict,
                    durability: None,
                    time_to_live_ms: ttl_ms,
                    ancestry: Ancestry::Context,
                    protects_unseen: false,
                })
            }
            Self::Update { operations, is_convergent, version } => {
                let mut convergent = Convergent::default();
                convergent.r = r;
                convergent.w = w;
                convergent.strict = strict;
                let mut update = Update::new(bucket, key, operations);
                update.convergent = is_convergent.then_some(convergent);
                update.preconditions.extend(version.map(Into::into));
                Verb::Update(update)
            }
        }
    }
}

/// A request's normalised quorums. Consensus uses a strict majority.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Quorums {
    pub(crate) r: u8,
    pub(crate) w: u8,
    pub(crate) is_strict: bool,
}

impl Quorums {
    pub(crate) fn strict(replicas: u8) -> Self {
        Self { r: replicas, w: replicas, is_strict: true }
    }
}

/// The result that the client received.
#[derive(Debug, Clone)]
pub(crate) enum Response {
    /// The request may take effect once, at any time after it began.
    Unknown,
    /// It must never take effect.
    Refused,
    Got(Got),
    Written,
    Updated(Vec<Result<Output, OperationError>>),
}

impl Response {
    pub(crate) fn of(result: Result<Answer, Failure>) -> Self {
        match result {
            Ok(Answer::Got(got)) => Self::Got(got),
            Ok(Answer::Updated(updated)) if updated.is_applied => Self::Updated(updated.results),
            Ok(Answer::Updated(_)) => Self::Refused,
            Ok(_) => Self::Written,
            Err(failure) if failure.outcome() == Outcome::Unchanged => Self::Refused,
            Err(_) => Self::Unknown,
        }
    }
}

/// A request, including its retries.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) command: Command,
    pub(crate) quorums: Quorums,
    /// The site in which they count.
    pub(crate) site: usize,
    pub(crate) began_us: u64,
    /// `u64::MAX` if the outcome is unknown.
    pub(crate) ended_us: u64,
    pub(crate) response: Response,
    /// Whether it began after the replicas had converged.
    pub(crate) is_final: bool,
    /// Whether its coordinator may have had metadata with local conditions.
    pub(crate) may_be_local: bool,
    /// Whether it may have had metadata without local conditions.
    pub(crate) may_be_global: bool,
}

impl Entry {
    pub(crate) fn new(command: Command, quorums: Quorums, began_us: u64) -> Self {
        Self {
            command,
            quorums,
            site: 0,
            began_us,
            ended_us: u64::MAX,
            response: Response::Unknown,
            is_final: false,
            may_be_local: false,
            may_be_global: false,
        }
    }

    pub(crate) fn is_acknowledged(&self) -> bool {
        !matches!(self.response, Response::Unknown | Response::Refused)
    }

    pub(crate) fn is_unknown_write(&self) -> bool {
        matches!(self.response, Response::Unknown) && !matches!(self.command, Command::Get)
    }

    pub(crate) fn is_conditional(&self) -> bool {
        matches!(self.command, Command::Update { is_convergent: false, .. })
    }

    pub(crate) fn got(&self) -> Option<&Got> {
        if let Response::Got(got) = &self.response { Some(got) } else { None }
    }
}

/// A key and all its requests, in the order in which they began.
#[derive(Debug)]
pub(crate) struct KeyHistory {
    pub(crate) row: Row,
    pub(crate) usage: Usage,
    pub(crate) shape: Shape,
    pub(crate) entries: Vec<Entry>,
}

impl KeyHistory {
    /// Whether the key can take another request within `requests_max`.
    pub(super) fn is_open(&self, requests_max: usize) -> bool {
        let failed_first = self.entries.first().is_some_and(|first| !first.is_acknowledged());
        let unknown = self.entries.iter().filter(|entry| entry.is_unknown_write()).count();
        self.entries.len() < requests_max
            && match self.usage {
                Usage::Edits | Usage::Resets => true,
                Usage::Lock => self.entries.len() < requests_max / 4,
                Usage::Cart | Usage::Window | Usage::Restore => {
                    !failed_first && self.entries.len() < requests_max / 2
                }
                // Whatever follows would be concurrent with that write.
                Usage::Sequential => unknown == 0,
                Usage::Sliding => unknown == 0 && self.entries.len() < requests_max / 2,
                // The search for an order is exponential in them.
                Usage::Linearizable => unknown < 6,
            }
    }
}
