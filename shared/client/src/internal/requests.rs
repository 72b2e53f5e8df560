//! The requests that expose the protocol's own types.

use std::net::SocketAddr;

use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::client::{Got, Written};
use dynamo_types::wire::rpc::{Answer, Options, Verb};
use dynamo_types::wire::trace::Traced;
use dynamo_types::wire::update::{Operation, Precondition, Updated};
use tokio::time::Instant;

use crate::client::{Client, call, can_fail_over};
use crate::conditional::ConditionalOptions;
use crate::error::ClientError;
use crate::options::{GetOptions, PutOptions, WriteMode};
use crate::request::call::{Call, Completed, any_type};
use crate::types::ConvergentOptions;

#[doc(hidden)]
impl Client {
    /// Like [`Client::get`], but also reads sets and maps.
    ///
    /// A collection is returned as one sibling with an encoded value, which must not be shown or written
    /// back. `Contents::of` decodes it, and `DataType::of` names
    /// the type. A put or delete with the context replaces the whole key.
    pub async fn get_any(&self, bucket: &Name, key: &Key, options: &GetOptions) -> Result<Got, ClientError> {
        let deadline = self.deadline(options.timeout);
        let (map, get) = self.build_get(bucket, key, options).await?;
        self.send_get(&map, get, any_type(), deadline).await
    }

    /// Like [`Client::get_batch`], but also reads sets and maps, as [`Client::get_any`] does.
    pub async fn get_any_batch(
        &self,
        keys: &[(Name, Key)],
        options: &GetOptions,
    ) -> Vec<Result<Got, ClientError>> {
        self.read_batch(keys, options, any_type()).await
    }

    /// Writes or deletes with the context of the caller's own read. Under last-writer-wins that is no condition, so the write
    /// needs no majority.
    pub async fn overwrite(
        &self,
        bucket: &Name,
        key: &Key,
        value: Option<Value>,
        options: &PutOptions,
    ) -> Result<Written, ClientError> {
        self.write(bucket, key, value, options, WriteMode::Overwrite).await
    }

    /// Runs operations on one key atomically, if all conditions hold.
    ///
    /// Check [`Updated::is_applied`], and [`Updated::results`] for operations that failed, such as an increment
    /// of text. Set a TTL with [`Operation::Expire`].
    pub async fn apply(
        &self,
        bucket: &Name,
        key: &Key,
        conditions: Vec<Precondition>,
        operations: Vec<Operation>,
        options: &ConditionalOptions,
    ) -> Result<Updated, ClientError> {
        let deadline = self.deadline(options.timeout);
        self.send_update(self.build_update(bucket, key, conditions, operations).await?, deadline).await
    }

    /// Runs operations on one key, without a majority where that is possible.
    ///
    /// That takes a last-writer-wins bucket, and operations that [are convergent](Operation::is_convergent).
    /// Otherwise they run by consensus, as in [`Client::apply`].
    ///
    /// Check [`Updated::results`]: if one operation failed, none was applied. A TTL in the options adds a last
    /// result.
    pub async fn apply_convergent(
        &self,
        bucket: &Name,
        key: &Key,
        operations: Vec<Operation>,
        options: &ConvergentOptions,
    ) -> Result<Updated, ClientError> {
        let deadline = self.deadline(options.timeout);
        self.send_update(self.build_convergent(bucket, key, operations, options).await?, deadline).await
    }

    /// Sends any request about the key at `token`, with the failover that is safe for its verb. Returns the response and its sender.
    pub async fn send(
        &self,
        token: Token,
        verb: Verb,
        options: Options,
        deadline: Instant,
    ) -> Result<(Answer, SocketAddr), ClientError> {
        let map = self.local_map();
        let completed = match verb {
            Verb::Update(_) | Verb::TraceUpdate(_) => {
                self.send_at_most_once(&map, token, verb, deadline).await?
            }
            Verb::Trace(Traced::Put(_)) => {
                self.ask_in_turn(token, Call { options, ..call(verb)? }, deadline).await?
            }
            _ => self.ask(&map, token, Call { options, ..call(verb)? }, deadline).await?,
        };
        Ok((completed.answer, completed.from.address))
    }

    /// The trace of a put must come from the coordinator that wrote it, so the next is tried only if the previous one did nothing.
    async fn ask_in_turn(
        &self,
        token: Token,
        call: Call,
        deadline: Instant,
    ) -> Result<Completed, ClientError> {
        let map = self.local_map();
        let mut last_error = ClientError::NoAddress;
        for candidate in self.candidates(&map, map.partitions.of(token)) {
            match self.run(call.clone(), vec![candidate], deadline).await {
                Err(error) if can_fail_over(&error) && Instant::now() < deadline => last_error = error,
                ended => return ended,
            }
        }
        Err(last_error)
    }
}
