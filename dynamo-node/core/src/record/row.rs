//! A row's identity: bucket, key and ring token.

use std::fmt;
use std::hash::{Hash, Hasher};

use dynamo_types::id::BucketId;
use dynamo_types::key::Key;
use dynamo_types::token::Token;
use serde::{Deserialize, Serialize, Serializer};

/// A key in a bucket. Rows sort by token first, which gives ring order.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(from = "WireRow")]
pub struct Row {
    token: Token,
    bucket: BucketId,
    key: Key,
}

impl Row {
    /// The token is always computed locally, never trusted from a message.
    pub fn new(bucket: BucketId, key: Key) -> Self {
        Self { token: Token::of(bucket, &key), bucket, key }
    }

    /// The smallest possible row with this token, for use as a range bound.
    pub fn first_at(token: Token) -> Self {
        let key = Key::new(&[0_u8][..]).expect("a key has one byte or more");
        Self { token, bucket: BucketId(0), key }
    }

    pub fn token(&self) -> Token {
        self.token
    }

    pub fn bucket(&self) -> BucketId {
        self.bucket
    }

    pub fn key(&self) -> &Key {
        &self.key
    }
}

impl fmt::Debug for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.key)
    }
}

/// The wire encoding of a row, without its token.
#[derive(Serialize, Deserialize)]
struct WireRow<K = Key>(BucketId, K);

impl From<WireRow> for Row {
    fn from(WireRow(bucket, key): WireRow) -> Self {
        Self::new(bucket, key)
    }
}

impl Serialize for Row {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        WireRow(self.bucket, &self.key).serialize(serializer)
    }
}

/// The token is a hash of the rest.
impl Hash for Row {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.token.hash(state);
    }
}
