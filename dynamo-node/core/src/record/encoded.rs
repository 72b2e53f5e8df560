//! Encoded: a record as it is stored, so that the node that made it is the only one to encode and hash it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use shared::wire::NotAMessage;
use shared::wire::protocol::decode_plain;

use super::{Record, RecordHash};

/// A record's canonical bytes and their hash.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Encoded {
    hash: RecordHash,
    bytes: Bytes,
}

impl Encoded {
    /// Encodes and hashes a record.
    pub fn of(record: &Record) -> Self {
        let bytes = record.to_canonical_bytes();
        Self { hash: RecordHash::of_bytes(&bytes), bytes }
    }

    /// The record. Its hash is not checked here: a store does that whenever it loads the bytes.
    pub fn decode(&self) -> Result<Record, NotAMessage> {
        decode_plain("record", &self.bytes)
    }

    /// The canonical hash.
    pub fn hash(&self) -> RecordHash {
        self.hash
    }

    /// The canonical bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

impl std::fmt::Debug for Encoded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:?}, {} bytes", self.hash, self.bytes.len())
    }
}
