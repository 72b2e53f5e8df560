//! Keys and values: opaque byte strings of limited length.
//!
//! Limits are checked only where a client's request enters. An internal check would only prevent an oversized
//! record from being repaired, as has happened in Riak.

use std::fmt;

use bytes::Bytes;
use byteview::ByteView;
use serde::de::{SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Maximum key size, in bytes. It is well below the storage engine's limit of 64 KiB.
pub const KEY_BYTES_MAX: usize = 4 * 1024;

/// The default limit on value size, in bytes.
pub const VALUE_BYTES_MAX_DEFAULT: usize = 1024 * 1024;

/// The highest configurable limit on value size, in bytes. Such a value always fits in a frame.
pub const VALUE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// A key that is too long, or empty.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a key must be 1 to {KEY_BYTES_MAX} bytes long, not {bytes}")]
pub struct KeyLength {
    /// The length of the rejected key, in bytes.
    pub bytes: usize,
}

/// A key within a bucket: 1 to [`KEY_BYTES_MAX`] arbitrary bytes.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key(ByteView);

impl Key {
    /// Creates a key. Fails if it is empty or too long.
    pub fn new(bytes: impl Into<Bytes>) -> Result<Self, KeyLength> {
        Self::copy_of(&bytes.into())
    }

    /// Creates a key from a slice. A short key is stored inline, and a long one is shared by its clones.
    pub fn copy_of(bytes: &[u8]) -> Result<Self, KeyLength> {
        if bytes.is_empty() || bytes.len() > KEY_BYTES_MAX {
            return Err(KeyLength { bytes: bytes.len() });
        }
        Ok(Self(ByteView::new(bytes)))
    }

    /// The key as a byte slice.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }
}

impl TryFrom<Bytes> for Key {
    type Error = KeyLength;

    fn try_from(bytes: Bytes) -> Result<Self, KeyLength> {
        Self::new(bytes)
    }
}

impl From<Key> for Bytes {
    fn from(key: Key) -> Self {
        Self::copy_from_slice(&key.0)
    }
}

impl Serialize for Key {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Key {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_byte_buf(KeyBytes)
    }
}

/// Accepts the same inputs as `Bytes`: bytes, a string or a sequence of numbers.
struct KeyBytes;

impl<'de> Visitor<'de> for KeyBytes {
    type Value = Key;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("byte array")
    }

    fn visit_bytes<E: serde::de::Error>(self, bytes: &[u8]) -> Result<Key, E> {
        Key::copy_of(bytes).map_err(E::custom)
    }

    fn visit_str<E: serde::de::Error>(self, text: &str) -> Result<Key, E> {
        self.visit_bytes(text.as_bytes())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Key, A::Error> {
        self.visit_bytes(&Vec::deserialize(serde::de::value::SeqAccessDeserializer::new(list))?)
    }
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&Bytes::copy_from_slice(&self.0), f)
    }
}

impl fmt::Display for Key {
    /// Escapes bytes that are not printable ASCII.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0.escape_ascii())
    }
}

/// A value: arbitrary bytes, up to the cluster's size limit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Value(pub Bytes);

impl AsRef<[u8]> for Value {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Value {
    /// The value as a byte slice.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    /// The length in bytes.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the length is zero. An empty value is valid, and is not a deletion.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<T: Into<Bytes>> From<T> for Value {
    fn from(bytes: T) -> Self {
        Self(bytes.into())
    }
}

impl fmt::Debug for Value {
    /// Shows at most 32 bytes, to keep logs small.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shown = self.0.get(..32).unwrap_or(&self.0);
        write!(f, "\"{}\"", shown.escape_ascii())?;
        if shown.len() < self.0.len() { write!(f, "… {} bytes", self.0.len()) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_length_is_1_to_4096_bytes() {
        assert_eq!(Key::new(""), Err(KeyLength { bytes: 0 }));
        assert!(Key::new(vec![0; KEY_BYTES_MAX]).is_ok());
        assert_eq!(Key::new(vec![0; KEY_BYTES_MAX + 1]), Err(KeyLength { bytes: KEY_BYTES_MAX + 1 }));
    }

    #[test]
    fn decoding_enforces_key_length() {
        let long = postcard::to_vec(&Bytes::from(vec![b'k'; KEY_BYTES_MAX + 1])).unwrap();
        assert!(postcard::from_bytes::<Key>(&long).is_err());
    }
}
