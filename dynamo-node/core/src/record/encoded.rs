//! A record in its stored encoding, so that only its coordinator has to encode and hash it.
//!
//! The buffer is shared with the storage engine. A replica copies it once, out of the network frame.

use std::fmt;
use std::sync::Arc;

use byteview::ByteView;
use dynamo_types::wire::NotAMessage;
use dynamo_types::wire::protocol::{Protocol, decode_first, with_plain};
use serde::de::{DeserializeOwned, Visitor};
use serde::ser::SerializeTuple;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Record, RecordHash, Typed};

/// The canonical bytes are the four fields of the first release, then each optional part that is present, behind its tag
/// and in the order of the tags. A plain record therefore has the same bytes and hash in every release.
const VOTES_TAG: u8 = 1;
const TYPED_TAG: u8 = 2;
const CROSS_SITE_TAG: u8 = 3;
const PINS_TAG: u8 = 4;
const RETIREMENTS_TAG: u8 = 5;
const LINEAGES_TAG: u8 = 6;

/// An optional part behind its tag. An absent one takes no bytes.
struct Part<T>(u8, Option<T>);

impl<T: Serialize> Serialize for Part<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self(tag, Some(part)) => (tag, part).serialize(serializer),
            Self(_, None) => serializer.serialize_unit(),
        }
    }
}

/// One item for each sibling, without their count.
struct PerSibling<I>(I);

impl<I: Iterator<Item: Serialize> + Clone> Serialize for PerSibling<I> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut items = serializer.serialize_tuple(self.0.size_hint().0)?;
        self.0.clone().try_for_each(|item| items.serialize_element(&item))?;
        items.end()
    }
}

impl Record {
    /// Calls `read` with the canonical bytes.
    pub(super) fn with_canonical<R>(&self, read: impl FnOnce(&[u8]) -> R) -> R {
        let Self { clock, siblings, superseded, lww_floor, votes, typed, pins, retirements } = self;
        let typed = typed.as_deref();
        let parts = (
            (clock, siblings, superseded, lww_floor),
            Part(VOTES_TAG, votes.as_ref()),
            Part(
                TYPED_TAG,
                typed.map(|Typed { entries, ttl, changed, cross_site: _ }| (entries, ttl, changed)),
            ),
            Part(CROSS_SITE_TAG, typed.map(|typed| &typed.cross_site).filter(|part| !part.is_empty())),
            Part(PINS_TAG, (!pins.is_unused()).then_some(pins)),
            Part(RETIREMENTS_TAG, (*retirements > 0).then_some(retirements)),
            Part(LINEAGES_TAG, self.stored_lineages().map(PerSibling)),
        );
        with_plain(&parts, read)
    }

    /// Decodes [`Self::to_canonical_bytes`].
    pub fn from_canonical_bytes(bytes: &[u8]) -> Result<Self, NotAMessage> {
        let (mut record, mut rest): (Self, _) = decode_first(Protocol::FIRST, "record", bytes)?;
        if let [VOTES_TAG, part @ ..] = rest {
            (record.votes, rest) = decode_part(part)?;
        }
        if let [TYPED_TAG, part @ ..] = rest {
            (record.typed, rest) = decode_part(part)?;
        }
        if let ([CROSS_SITE_TAG, part @ ..], Some(typed)) = (rest, &mut record.typed) {
            (Arc::make_mut(typed).cross_site, rest) = decode_first(Protocol::FIRST, "record", part)?;
        }
        if let [PINS_TAG, part @ ..] = rest {
            (record.pins, rest) = decode_first(Protocol::FIRST, "record", part)?;
        }
        if let [RETIREMENTS_TAG, part @ ..] = rest {
            (record.retirements, rest) = decode_first(Protocol::FIRST, "record", part)?;
        }
        if let [LINEAGES_TAG, part @ ..] = rest {
            rest = part;
            let loaded = record.load_lineages(|| {
                let (lineage, after) = decode_first(Protocol::FIRST, "record", rest).ok()?;
                rest = after;
                Some(lineage)
            });
            loaded.ok_or_else(|| NotAMessage::Malformed {
                what: "record",
                reason: "invalid lineage".to_owned(),
            })?;
        }
        if rest.is_empty() {
            Ok(record)
        } else {
            Err(NotAMessage::Trailing { what: "record", bytes: rest.len() })
        }
    }
}

fn decode_part<T: DeserializeOwned>(bytes: &[u8]) -> Result<(Option<T>, &[u8]), NotAMessage> {
    decode_first(Protocol::FIRST, "record", bytes).map(|(part, rest)| (Some(part), rest))
}

/// [`Self::FORMAT`], then a record's canonical hash (big-endian) and canonical bytes. Bytes received from a
/// peer are unvalidated.
#[derive(Clone, PartialEq, Eq)]
pub struct Encoded(ByteView);

impl Encoded {
    /// The first byte.
    pub const FORMAT: u8 = 1;

    /// The length of the format byte and the hash.
    pub const HEADER_BYTES: usize = 1 + size_of::<u128>();

    /// Encodes and hashes a record.
    pub fn of(record: &Record) -> Self {
        record.with_canonical(|bytes| Self::new(RecordHash::of_bytes(bytes), bytes))
    }

    /// Wraps a hash and bytes without checking either.
    pub fn new(hash: RecordHash, bytes: &[u8]) -> Self {
        let mut front = [Self::FORMAT; Self::HEADER_BYTES];
        front.split_at_mut(1).1.copy_from_slice(&hash.0.to_be_bytes());
        Self(ByteView::fused(&front, bytes))
    }

    /// Wraps a stored row.
    pub fn from_row(row: ByteView) -> Self {
        Self(row)
    }

    /// Decodes the record without verifying its hash, which the store does on every load.
    pub fn decode(&self) -> Result<Record, NotAMessage> {
        if self.0.first() != Some(&Self::FORMAT) {
            return Err(NotAMessage::Malformed { what: "record", reason: "unknown format".to_owned() });
        }
        Record::from_canonical_bytes(self.bytes())
    }

    /// The canonical hash.
    pub fn hash(&self) -> RecordHash {
        let hash = self.0.get(1..).and_then(<[u8]>::first_chunk).copied();
        RecordHash(u128::from_be_bytes(hash.unwrap_or_default()))
    }

    /// The canonical bytes.
    pub fn bytes(&self) -> &[u8] {
        self.0.get(Self::HEADER_BYTES..).unwrap_or_default()
    }

    /// The whole buffer, as it is stored.
    pub fn into_row(self) -> ByteView {
        self.0
    }
}

impl Serialize for Encoded {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.0)
    }
}

impl<'de> Deserialize<'de> for Encoded {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(EncodedBytes)
    }
}

struct EncodedBytes;

impl Visitor<'_> for EncodedBytes {
    type Value = Encoded;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("byte array")
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Encoded, E> {
        Ok(Encoded(ByteView::new(bytes)))
    }
}

impl fmt::Debug for Encoded {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}, {} bytes", self.hash(), self.bytes().len())
    }
}
