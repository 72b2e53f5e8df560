//! Sends requests to a single node, without the client's routing and failover.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use dynamo_transport::{Connection, Endpoint};
use dynamo_types::error::Failure;
use dynamo_types::id::{BucketId, RequestId};
use dynamo_types::key::{Key, Value};
use dynamo_types::wire;
use dynamo_types::wire::client::{Ancestry, Get, Got, Put, Written};
use dynamo_types::wire::rpc::{Answer, Options, Request, Response, Verb};
use dynamo_types::wire::update::Contents;
use tokio::time::Instant;

/// The same as the client's default.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A connection to one node. Cheap to clone.
#[derive(Clone)]
pub(crate) struct NodeClient {
    connection: Connection,
    bucket: BucketId,
    // The endpoint must outlive the connection.
    _endpoint: Arc<Endpoint>,
}

impl NodeClient {
    pub(crate) fn new(endpoint: Endpoint, connection: Connection, bucket: BucketId) -> Self {
        Self { connection, bucket, _endpoint: Arc::new(endpoint) }
    }

    /// Reads a key's values.
    pub(crate) async fn get(&self, key: &str, r: u8, strict: bool) -> Result<Vec<String>, Failure> {
        let bucket = self.bucket;
        let key = Key::new(key.to_owned()).unwrap();
        let get = Get { bucket, key, r: Some(r), strict: Some(strict) };
        match self.ask(Verb::Get(get)).await? {
            Answer::Got(got) => Ok(values(got)),
            other => panic!("{other:?}"),
        }
    }

    /// Reads a key of any type at the bucket's R.
    pub(crate) async fn contents(&self, key: &Key) -> Result<Contents, Failure> {
        let get = Get { bucket: self.bucket, key: key.clone(), r: None, strict: None };
        let mut options = Options::default();
        options.reads_collections = true;
        match self.ask_with(Verb::Get(get), options).await? {
            Answer::Got(got) => Ok(Contents::of(&got.siblings)),
            other => panic!("{other:?}"),
        }
    }

    /// Writes a key at the cluster's W.
    pub(crate) async fn put(&self, key: &str, value: &str) -> Result<Written, Failure> {
        let put = Put {
            bucket: self.bucket,
            key: Key::new(key.to_owned()).unwrap(),
            value: Some(Value::from(value.to_owned())),
            context: None,
            w: None,
            strict: None,
            durability: None,
            time_to_live_ms: None,
            ancestry: Ancestry::Context,
            protects_unseen: false,
        };
        match self.ask(Verb::Put(put)).await? {
            Answer::Written(written) => Ok(written),
            other => panic!("{other:?}"),
        }
    }

    async fn ask(&self, verb: Verb) -> Result<Answer, Failure> {
        self.ask_with(verb, Options::default()).await
    }

    async fn ask_with(&self, verb: Verb, options: Options) -> Result<Answer, Failure> {
        let mut id = [0; 16];
        getrandom::fill(&mut id).unwrap();
        let sent = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        let mut request = Request::new(
            RequestId(u128::from_be_bytes(id)),
            u64::try_from(sent.as_millis()).unwrap(),
            u32::try_from(TIMEOUT.as_millis()).unwrap(),
            verb,
        );
        request.options = options;
        // Wait longer than the node does, to receive its own timeout error.
        let deadline = Instant::now() + TIMEOUT * 2;
        let answer = self.connection.ask(wire::encode(&request), deadline).await.unwrap();
        wire::decode::<Response>("response", &answer).unwrap().result
    }
}

/// The sorted values of a key, without tombstones.
pub(crate) fn values(got: Got) -> Vec<String> {
    let values = got.siblings.into_iter().filter_map(|sibling| sibling.value);
    let mut values: Vec<String> = values.map(|value| text(&value)).collect();
    values.sort();
    values
}

pub(crate) fn text(value: &Value) -> String {
    String::from_utf8(value.as_bytes().to_vec()).unwrap()
}
