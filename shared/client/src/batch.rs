//! Many reads or writes in few requests.
//!
//! A batch is only the first attempt. An item that fails in it is retried alone under the same request id, so it has the guarantees
//! and the errors of a single request.

use std::collections::BTreeMap;
use std::time::Duration;

use dynamo_types::error::{Failure, Outcome};
use dynamo_types::id::{Name, RequestId};
use dynamo_types::key::{Key, Value};
use dynamo_types::map::ClusterMap;
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Ancestry, Got, Put, Written};
use dynamo_types::wire::rpc::{Answer, BATCH_ITEMS_MAX, BatchItem, BatchOutcome, Options, Stamping, Verb};
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::client::{Client, keeps_siblings, outcome_unknown, request_id};
use crate::clock::now_ms;
use crate::error::ClientError;
use crate::options::{GetOptions, PutOptions, WriteMode};
use crate::request::call::{Call, Completed, failed};

/// A batch request is full once its values reach this size.
const VALUE_BYTES_MAX: usize = 1 << 20;

/// One write of [`Client::write_batch`].
#[derive(Debug, Clone)]
pub struct BatchWrite {
    /// The bucket.
    pub bucket: Name,
    /// The key.
    pub key: Key,
    /// The value, or `None` to delete the versions that the context covers.
    pub value: Option<Value>,
    /// As for [`Client::put`]. The shortest timeout applies to the whole batch.
    pub options: PutOptions,
    pub(crate) mode: WriteMode,
    pub(crate) needs_first_owner: bool,
    pub(crate) ancestry: Ancestry,
}

impl BatchWrite {
    /// A put, or a delete if there is no value.
    pub fn new(bucket: Name, key: Key, value: Option<Value>, options: PutOptions) -> Self {
        Self {
            bucket,
            key,
            value,
            options,
            mode: WriteMode::Protect,
            needs_first_owner: false,
            ancestry: Ancestry::Context,
        }
    }
}

/// A batch item with its routing information.
struct Routed {
    token: Token,
    suits_any_owner: bool,
    item: BatchItem,
}

/// The result of an item's attempt in a batch.
#[derive(Default)]
struct Attempted {
    outcome: Option<BatchOutcome>,
    maybe_applied: bool,
    /// See [`Completed::lacks_pin`].
    lacks_pin: bool,
}

/// The items of one request, with their positions in the caller's list.
struct Group {
    token: Token,
    positions: Vec<usize>,
    items: Vec<BatchItem>,
    bytes: usize,
}

/// State shared by the items of one call.
struct Batch<'a> {
    client: &'a Client,
    map: &'a ClusterMap,
    options: Options,
    sent_ms: u64,
    began: Instant,
    deadline: Instant,
}

impl Client {
    /// Reads keys concurrently, and returns what [`Client::get`] would for each, in the same order.
    ///
    /// All are in flight at once, so pass a few hundred at a time.
    pub async fn get_batch(
        &self,
        keys: &[(Name, Key)],
        options: &GetOptions,
    ) -> Vec<Result<Got, ClientError>> {
        self.read_batch(keys, options, Options::default()).await
    }

    pub(crate) async fn read_batch(
        &self,
        keys: &[(Name, Key)],
        options: &GetOptions,
        accepted: Options,
    ) -> Vec<Result<Got, ClientError>> {
        let mut gets = Vec::new();
        let mut items = Vec::new();
        for (bucket, key) in keys {
            let get = self.build_get(bucket, key, options).await.map(|(_, get)| get);
            items.push(get.as_ref().ok().map(|get| Routed {
                token: Token::of(get.bucket, key),
                suits_any_owner: true,
                item: BatchItem::Get(get.clone()),
            }));
            gets.push(get);
        }
        let map = self.local_map();
        let batch = &Batch { options: accepted, ..Batch::new(self, &map, options.timeout) };
        let attempts = batch.attempt(items).await;
        join_all(gets.into_iter().zip(attempts).map(|(get, attempted)| async move {
            match attempted.outcome {
                Some(BatchOutcome::Got(got)) => Ok(got),
                _ => Box::pin(self.send_get(batch.map, get?, accepted, batch.deadline)).await,
            }
        }))
        .await
    }

    /// Writes and deletes keys concurrently, and returns the outcome of each, in the same order.
    ///
    /// The batch is not atomic, and two writes of one key are concurrent. All are in flight at once, so pass a few hundred at a time.
    pub async fn write_batch(&self, writes: Vec<BatchWrite>) -> Vec<Result<Written, ClientError>> {
        let default = self.dispatcher().settings.timeout;
        let timeout = writes.iter().map(|write| write.options.timeout.unwrap_or(default)).min();
        let mut puts = Vec::new();
        let mut items = Vec::new();
        for BatchWrite { bucket, key, value, options, mode, needs_first_owner, ancestry } in writes {
            // A put without a context replaces a deletion only if its coordinator has seen it, so both go to the same one.
            let suits_any_owner = options.context.is_some() && !needs_first_owner;
            let put = self.build_put(&bucket, &key, value, &options).await;
            let put = put.and_then(|(_, put)| {
                let protects_unseen = put.protects_unseen && mode == WriteMode::Protect;
                Ok((request_id()?, self.stamping(mode), Put { ancestry, protects_unseen, ..put }))
            });
            items.push(put.as_ref().ok().map(|(id, stamping, put)| Routed {
                token: Token::of(put.bucket, &key),
                suits_any_owner,
                item: BatchItem::Put(*id, *stamping, put.clone()),
            }));
            puts.push(put);
        }
        let map = self.local_map();
        let mut batch = Batch::new(self, &map, timeout);
        batch.options.repeats_rounds = true;
        let batch = &batch;
        let attempts = batch.attempt(items).await;
        join_all(puts.into_iter().zip(attempts).map(|(put, attempted)| async move {
            let (id, stamping, put) = put?;
            let lacks_pin = attempted.lacks_pin && keeps_siblings(batch.map, put.bucket, stamping);
            match attempted.outcome {
                Some(BatchOutcome::Written(written)) if !lacks_pin => Ok(written),
                // It would only be later still.
                Some(BatchOutcome::Failed(failure @ Failure::Overtaken { .. })) => {
                    let error = failed(failure);
                    Err(if attempted.maybe_applied { outcome_unknown(error) } else { error })
                }
                _ => Box::pin(batch.retry((id, stamping, put), attempted)).await,
            }
        }))
        .await
    }
}

impl<'a> Batch<'a> {
    fn new(client: &'a Client, map: &'a ClusterMap, timeout: Option<Duration>) -> Self {
        Self {
            client,
            map,
            options: Options::default(),
            sent_ms: now_ms(),
            began: Instant::now(),
            deadline: client.deadline(timeout),
        }
    }

    /// Sends the items to their owners. `None` is a placeholder for an invalid item.
    async fn attempt(&self, items: Vec<Option<Routed>>) -> Vec<Attempted> {
        let mut attempts: Vec<_> = items.iter().map(|_| Attempted::default()).collect();
        let sent = join_all(self.groups(items).into_iter().map(|group| self.send(group))).await;
        for (position, attempted) in sent.into_iter().flatten() {
            if let Some(slot) = attempts.get_mut(position) {
                *slot = attempted;
            }
        }
        attempts
    }

    /// Uses few coordinators, because the writes of one share packets and syncs.
    fn groups(&self, items: Vec<Option<Routed>>) -> Vec<Group> {
        let mut open = BTreeMap::new();
        let mut full = Vec::new();
        let ranks = self.client.ranks(self.map);
        for (position, item) in items.into_iter().enumerate() {
            let Some(Routed { token, suits_any_owner, item }) = item else { continue };
            let owners = self.map.owners(self.map.partitions.of(token));
            let is_in_use = |owner| suits_any_owner && open.contains_key(&Some(owner));
            let coordinator =
                owners.iter().copied().min_by_key(|&owner| (ranks.of(owner), !is_in_use(owner)));
            let group = open.entry(coordinator).or_insert_with(|| Group {
                token,
                positions: Vec::new(),
                items: Vec::new(),
                bytes: 0,
            });
            if let BatchItem::Put(_, _, put) = &item {
                group.bytes += put.value.as_ref().map_or(0, Value::len);
                if let Ancestry::Restored(ancestor) = &put.ancestry {
                    group.bytes += ancestor.value.len();
                }
            }
            group.positions.push(position);
            group.items.push(item);
            if group.items.len() >= BATCH_ITEMS_MAX || group.bytes >= VALUE_BYTES_MAX {
                full.extend(open.remove(&coordinator));
            }
        }
        full.extend(open.into_values());
        full
    }

    async fn send(&self, group: Group) -> Vec<(usize, Attempted)> {
        // The coordinator is the nearest owner of the group's first key.
        let nodes = self.client.candidates(self.map, self.map.partitions.of(group.token));
        // Half of the time is left for retries.
        let deadline = self.deadline - (self.deadline - Instant::now()) / 2;
        let call =
            Call { options: self.options, ..Call::new(RequestId(0), self.sent_ms, Verb::Batch(group.items)) };
        let (outcomes, maybe_applied, lacks_pin) = match self.client.run(call, nodes, deadline).await {
            Ok(Completed { answer: Answer::Batch(outcomes), maybe_applied_elsewhere, lacks_pin, .. })
                if outcomes.len() == group.positions.len() =>
            {
                (outcomes, maybe_applied_elsewhere, lacks_pin)
            }
            Ok(_) | Err(ClientError::OutcomeUnknown { .. }) => (Vec::new(), true, false),
            Err(_) => (Vec::new(), false, false),
        };
        let mut outcomes = outcomes.into_iter();
        group
            .positions
            .into_iter()
            .map(|position| (position, Attempted { outcome: outcomes.next(), maybe_applied, lacks_pin }))
            .collect()
    }

    async fn retry(
        &self,
        (id, stamping, put): (RequestId, Stamping, Put),
        first: Attempted,
    ) -> Result<Written, ClientError> {
        let (stamping, maybe_applied) = match first.outcome {
            None => (stamping, false),
            Some(BatchOutcome::Failed(failure)) => (stamping, failure.outcome() == Outcome::Unknown),
            Some(BatchOutcome::Outranked(rank)) => (Stamping::Above(rank), true),
            Some(_) => (stamping, true),
        };
        let token = Token::of(put.bucket, &put.key);
        let maybe_applied = maybe_applied || first.maybe_applied;
        let mut options = Options::from(stamping);
        options.is_resent = maybe_applied;
        let call = Call { options, began: Some(self.began), ..Call::new(id, self.sent_ms, Verb::Put(put)) };
        let written = self.client.send_put(self.map, token, call, self.deadline).await;
        if maybe_applied { written.map_err(outcome_unknown) } else { written }
    }
}
