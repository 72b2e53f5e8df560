//! One client's gets and puts. A put replaces what the session last wrote, as an application's would.

use std::collections::HashMap;
use std::net::SocketAddr;

use bytes::Bytes;
use dynamo_client::{Client, GetOptions, PutOptions};
use dynamo_types::context::Context;
use dynamo_types::id::Name;
use dynamo_types::key::{Key, Value};

use crate::BoxError;
use crate::system::{http, redis};

pub(super) enum Session {
    Quic { client: Client, bucket: Name, contexts: HashMap<String, Context> },
    Http { address: SocketAddr, bucket: Name, contexts: HashMap<String, String> },
    Redis(redis::WorkerSession),
}

impl Session {
    pub(super) async fn put(&mut self, key: &str, value: &Bytes) -> Result<(), BoxError> {
        match self {
            Self::Quic { client, bucket, contexts } => {
                let options = PutOptions { context: contexts.remove(key), ..PutOptions::default() };
                let written =
                    client.put(bucket, &Key::new(key.to_owned())?, Value(value.clone()), &options).await?;
                contexts.extend(written.context.map(|context| (key.to_owned(), context)));
            }
            Self::Http { address, bucket, contexts } => {
                let header = contexts.remove(key).unwrap_or_default();
                let (head, _) =
                    http::send(*address, &format!("PUT /v1/buckets/{bucket}/keys/{key}"), &header, value)
                        .await?;
                let context =
                    head.lines().find(|line| line.to_ascii_lowercase().starts_with("dynamo-context:"));
                contexts.extend(context.map(|line| (key.to_owned(), format!("{line}\r\n"))));
            }
            Self::Redis(connection) => connection.put(key, value).await?,
        }
        Ok(())
    }

    /// Returns the size of the key's values.
    pub(super) async fn get(&mut self, key: &str) -> Result<usize, BoxError> {
        match self {
            Self::Quic { client, bucket, .. } => {
                let got = client.get(bucket, &Key::new(key.to_owned())?, &GetOptions::default()).await?;
                Ok(got.siblings.iter().filter_map(|sibling| sibling.value.as_ref()).map(Value::len).sum())
            }
            Self::Http { address, bucket, .. } => {
                Ok(http::send(*address, &format!("GET /v1/buckets/{bucket}/keys/{key}"), "", &[])
                    .await?
                    .1
                    .len())
            }
            Self::Redis(connection) => connection.get(key).await,
        }
    }
}
