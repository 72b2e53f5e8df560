//! Traced requests, and the inspection of a key's replicas. A request that fails still has a trace, whose `result` is the error.

use std::net::SocketAddr;
use std::time::Duration;

use dynamo_client::internal::any_type;
use dynamo_client::{
    Attempts, Client, ClientError, ConditionalOptions, ConvergentOptions, GetOptions, PutOptions,
};
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use dynamo_types::token::Token;
use dynamo_types::wire::conditional::UpdateTrace;
use dynamo_types::wire::inspect::Inspection;
use dynamo_types::wire::rpc::{Answer, Options, Verb};
use dynamo_types::wire::trace::{Trace, Traced};
use dynamo_types::wire::update::{Operation, Precondition, Update};
use tokio::time::Instant;

/// Reads a key of any type.
pub async fn get(
    client: &Client,
    bucket: &Name,
    key: &Key,
    options: &GetOptions,
) -> Result<Trace, ClientError> {
    let deadline = client.deadline(options.timeout);
    let (_, get) = client.build_get(bucket, key, options).await?;
    send(client, Token::of(get.bucket, key), Traced::Get(get), any_type(), deadline).await
}

/// Writes a value.
pub async fn put(
    client: &Client,
    bucket: &Name,
    key: &Key,
    value: Value,
    options: &PutOptions,
) -> Result<Trace, ClientError> {
    let deadline = client.deadline(options.timeout);
    let (_, put) = client.build_put(bucket, key, Some(value), options).await?;
    send(client, Token::of(put.bucket, key), Traced::Put(put), Options::default(), deadline).await
}

/// Runs operations by consensus, if all conditions hold.
pub async fn apply(
    client: &Client,
    bucket: &Name,
    key: &Key,
    conditions: Vec<Precondition>,
    operations: Vec<Operation>,
    options: &ConditionalOptions,
) -> Result<UpdateTrace, ClientError> {
    let deadline = client.deadline(options.timeout);
    send_update(client, client.build_update(bucket, key, conditions, operations).await?, deadline).await
}

/// Runs operations on a counter, a set or a map.
pub async fn apply_convergent(
    client: &Client,
    bucket: &Name,
    key: &Key,
    operations: Vec<Operation>,
    options: &ConvergentOptions,
) -> Result<UpdateTrace, ClientError> {
    let deadline = client.deadline(options.timeout);
    send_update(client, client.build_convergent(bucket, key, operations, options).await?, deadline).await
}

/// Shows what each replica stores for a key, and which node wrote it. It needs no quorum and repairs nothing.
pub async fn inspect(
    client: &Client,
    bucket: &Name,
    key: &Key,
    timeout: Option<Duration>,
) -> Result<Inspection, ClientError> {
    let deadline = client.deadline(timeout);
    let (_, get) = client.build_get(bucket, key, &GetOptions::default()).await?;
    match client.send(Token::of(get.bucket, key), Verb::Inspect(get), Options::default(), deadline).await? {
        (Answer::Inspected(inspection), _) => Ok(*inspection),
        (_, from) => Err(unexpected_response(from)),
    }
}

async fn send(
    client: &Client,
    token: Token,
    traced: Traced,
    options: Options,
    deadline: Instant,
) -> Result<Trace, ClientError> {
    match client.send(token, Verb::Trace(traced), options, deadline).await? {
        (Answer::Traced(trace), _) => Ok(*trace),
        (_, from) => Err(unexpected_response(from)),
    }
}

async fn send_update(client: &Client, update: Update, deadline: Instant) -> Result<UpdateTrace, ClientError> {
    let token = Token::of(update.bucket, &update.key);
    match client.send(token, Verb::TraceUpdate(update), Options::default(), deadline).await? {
        (Answer::UpdateTraced(trace), _) => Ok(*trace),
        _ => Err(ClientError::OutcomeUnknown { attempts: Attempts::default() }),
    }
}

fn unexpected_response(address: SocketAddr) -> ClientError {
    ClientError::UnexpectedResponse { address, reason: "the response does not match the request".to_owned() }
}
