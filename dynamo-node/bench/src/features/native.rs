//! Requests through the Rust client.

use dynamo_client::{
    BatchWrite, Client, ConditionalOptions, DeleteOptions, GetOptions, PutOptions, ScanOptions, UpdateOptions,
};
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};
use futures_util::{StreamExt, TryStreamExt, stream};

use super::catalogue::{Feature, Shape};
use super::inputs::Inputs;
use crate::BoxError;

/// The client's documentation asks for batches of a few hundred.
const BATCH_KEYS: usize = 400;

const CONFLICT_WRITERS: usize = 32;

/// A call with its key, and its value or entry.
pub(super) struct Call {
    pub(super) name: String,
    pub(super) key: String,
    pub(super) argument: String,
}

impl Call {
    /// The calls of one request.
    pub(super) fn all_of(feature: Feature, inputs: &mut Inputs) -> Vec<Self> {
        let commands = (0..inputs.copies(feature)).flat_map(|_| inputs.commands(feature.request));
        let call = |words: Vec<String>| {
            let mut words = words.into_iter();
            let mut next = || words.next().unwrap_or_default();
            Self { name: next(), key: next(), argument: next() }
        };
        commands.map(call).collect()
    }
}

pub(super) async fn run(client: &Client, feature: Feature, inputs: &mut Inputs) -> Result<(), BoxError> {
    let bucket: Name = inputs.bucket().parse()?;
    let calls = Call::all_of(feature, inputs);
    match feature.shape {
        Shape::Bucket => scan(client, &bucket).await,
        Shape::Batch => batch(client, &bucket, &calls).await,
        Shape::Single | Shape::Connection => single(client, &bucket, calls.first().ok_or("no call")?).await,
    }
}

async fn single(client: &Client, bucket: &Name, call: &Call) -> Result<(), BoxError> {
    let key = &Key::new(call.key.clone())?;
    let argument = call.argument.as_str();
    let value = || Value::from(argument.to_owned());
    match call.name.as_str() {
        "get" => _ = client.get(bucket, key, &GetOptions::default()).await?,
        "put" => _ = client.put(bucket, key, value(), &PutOptions::default()).await?,
        "put_if_absent" => {
            _ = client.put_if_absent(bucket, key, value(), &ConditionalOptions::default()).await?;
        }
        "update" => _ = client.update(bucket, key, &UpdateOptions::default(), |_| Some(value())).await?,
        "delete" => _ = client.delete(bucket, key, &DeleteOptions::default()).await?,
        "counter_get" => _ = client.counter_at(bucket, key).get().await?,
        "increment" => _ = client.counter_at(bucket, key).increment(1).await?,
        "contains" => _ = client.set_at(bucket, key).contains(argument).await?,
        "members" => _ = client.set_at(bucket, key).members().await?,
        "add" => _ = client.set_at(bucket, key).add([argument]).await?,
        "map_get" => _ = client.map_at(bucket, key).get(argument).await?,
        "fields" => _ = client.map_at(bucket, key).fields().await?,
        "map_set" => _ = client.map_at(bucket, key).set([(argument, "1")]).await?,
        other => return Err(format!("there is no call `{other}`").into()),
    }
    Ok(())
}

/// Writes the calls that have a value, and reads the others.
async fn batch(client: &Client, bucket: &Name, calls: &[Call]) -> Result<(), BoxError> {
    for calls in calls.chunks(BATCH_KEYS) {
        let mut reads = Vec::new();
        let mut writes = Vec::new();
        for call in calls {
            let key = Key::new(call.key.clone())?;
            if call.argument.is_empty() {
                reads.push((bucket.clone(), key));
            } else {
                let value = Some(Value::from(call.argument.clone()));
                writes.push(BatchWrite::new(bucket.clone(), key, value, PutOptions::default()));
            }
        }
        client
            .get_batch(&reads, &GetOptions::default())
            .await
            .into_iter()
            .try_for_each(|got| got.map(drop))?;
        client.write_batch(writes).await.into_iter().try_for_each(|written| written.map(drop))?;
    }
    Ok(())
}

async fn scan(client: &Client, bucket: &Name) -> Result<(), BoxError> {
    let mut keys = client.scan(bucket, &ScanOptions::default()).await?;
    while let Some(key) = keys.next().await {
        key.map_err(|missing| format!("{missing:?}"))?;
    }
    Ok(())
}

/// Gives each key two siblings that have changed different fields of their ancestor.
pub(super) async fn create_conflicts(
    client: &Client,
    bucket: &Name,
    keys: Vec<String>,
) -> Result<(), BoxError> {
    let create = async |key: String| {
        let key = Key::new(key)?;
        let cart = |milk: u8, tea: u8| Value::from(format!(r#"{{"milk":{milk},"tea":{tea}}}"#));
        let written = client.update(bucket, &key, &UpdateOptions::default(), |_| Some(cart(1, 1))).await?;
        let options =
            PutOptions { context: written.and_then(|written| written.context), ..PutOptions::default() };
        client.put(bucket, &key, cart(2, 1), &options).await?;
        client.put(bucket, &key, cart(1, 2), &options).await?;
        Ok::<_, BoxError>(())
    };
    stream::iter(keys).map(create).buffer_unordered(CONFLICT_WRITERS).try_collect().await
}
