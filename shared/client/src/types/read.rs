//! Reads of a key whose type is not known.

use std::time::Duration;

use dynamo_types::id::Name;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use dynamo_types::wire::client::Got;
use dynamo_types::wire::inspect::Inspection;
use dynamo_types::wire::rpc::{Answer, Options, Verb};

use crate::client::{Client, call, unexpected_response};
use crate::error::ClientError;
use crate::options::GetOptions;
use crate::request::call::Completed;

/// The options of a request that accepts sets and maps.
pub(crate) fn any_type() -> Options {
    let mut options = Options::default();
    options.reads_collections = true;
    options
}

impl Client {
    /// Like [`Client::get`], but also reads sets and maps.
    ///
    /// A collection is returned as one sibling with an encoded value, which must not be shown or written
    /// back. [`Contents::of`](super::Contents::of) decodes it, and [`DataType::of`](super::DataType::of) names
    /// the type. A put or delete with the context replaces the whole key.
    pub async fn get_any(&self, bucket: &Name, key: &Key, options: &GetOptions) -> Result<Got, ClientError> {
        let deadline = self.deadline(options.timeout);
        let (map, get) = self.build_get(bucket, key, options).await?;
        self.send_get(&map, get, any_type(), deadline).await
    }

    /// Shows what each replica stores for a key, and which node wrote it. It needs no quorum and repairs nothing.
    pub async fn inspect(
        &self,
        bucket: &Name,
        key: &Key,
        timeout: Option<Duration>,
    ) -> Result<Inspection, ClientError> {
        let deadline = self.deadline(timeout);
        let (map, get) = self.build_get(bucket, key, &GetOptions::default()).await?;
        match self.ask(&map, Token::of(get.bucket, key), call(Verb::Inspect(get))?, deadline).await? {
            Completed { answer: Answer::Inspected(inspection), .. } => Ok(*inspection),
            other => Err(unexpected_response(&other)),
        }
    }
}
