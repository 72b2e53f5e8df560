//! A row's identity: bucket, key and ring token.

use std::fmt;
use std::hash::{Hash, Hasher};

use serde::{Deserialize, Serialize, Serializer};
use shared::id::BucketId;
use shared::key::Key;
use shared::token::Token;

/// A key of a bucket. Ordered by token first, so that rows lie in the order of the ring.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(from = "Named")]
pub struct Row {
    token: Token,
    bucket: BucketId,
    key: Key,
}

impl Row {
    /// The row of a key; its token is computed, never taken from anybody's word.
    pub fn new(bucket: BucketId, key: Key) -> Self {
        Self { token: Token::of(bucket, &key), bucket, key }
    }

    /// The first row that could lie at a token: none of another token comes between.
    pub fn first_at(token: Token) -> Self {
        let key = Key::new(&[0_u8][..]).expect("a key has one byte or more");
        Self { token, bucket: BucketId(0), key }
    }

    /// Where it lies on the ring.
    pub fn token(&self) -> Token {
        self.token
    }

    /// Its bucket.
    pub fn bucket(&self) -> BucketId {
        self.bucket
    }

    /// Its key.
    pub fn key(&self) -> &Key {
        &self.key
    }
}

impl fmt::Debug for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.key)
    }
}

/// A row as it travels.
#[derive(Serialize, Deserialize)]
struct Named<K = Key>(BucketId, K);

impl From<Named> for Row {
    fn from(Named(bucket, key): Named) -> Self {
        Self::new(bucket, key)
    }
}

impl Serialize for Row {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Named(self.bucket, &self.key).serialize(serializer)
    }
}

/// The token is a hash of the rest.
impl Hash for Row {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.token.hash(state);
    }
}
