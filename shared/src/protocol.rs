//! Protocol versions, which let messages and stored data change between releases.
//!
//! The encoding is not self-describing: a reader that expects an extra field would consume the next value. So
//! each released format has a number, the [`Protocol`], and a value is decoded in the protocol that encoded it.
//!
//! | What | Protocols | Chosen by |
//! |---|---|---|
//! | Messages | [`Protocol::live`] | The TLS handshake: the newest that both ends offer, as in `dynamo-peer/8` |
//! | Cluster metadata, a node's persistent state, and what is hashed | [`Protocol::all`] | [`encode_oldest`], so that a value keeps its bytes until it uses something new |
//! | Reports in recordings | [`Protocol::all`] | The recording's header |
//! | Records, and what else is compared byte for byte | [`Protocol::FIRST`] | [`encode_plain`] |
//!
//! The cluster metadata records the protocol that every member must support, and contains nothing that needs a newer
//! one. `upgrade finish` raises it. Records cannot gain fields, because two releases would see equal replicas as
//! different. An extension needs its own format, which may be written once the cluster's protocol allows it.
//!
//! # Adding a field or variant
//! Append it, and annotate it with the number of [`Protocol::NEWEST`], after incrementing that if it has been
//! released. There are three annotations, depending on how an older reader is affected:
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use dynamo_types::protocol::{DemandSince, InfoSince, MessageSince, Protocol, decode_from, encode_for};
//!
//! #[derive(Debug, PartialEq, Serialize, Deserialize)]
//! struct Put {
//!     value: String,
//!     // Informational: omitted for older readers, and the default if the sender is older.
//!     #[serde(with = "InfoSince::<8>")]
//!     sent_by: Option<String>,
//!     // Changes the meaning of the request: encoding for an older reader fails unless it is the default.
//!     #[serde(with = "DemandSince::<8>")]
//!     only_if_absent: bool,
//! }
//!
//! #[derive(Debug, PartialEq, Serialize, Deserialize)]
//! enum Request {
//!     Put(Put),
//!     // A new message: never sent to an older reader.
//!     Count(#[serde(with = "MessageSince::<8>")] ()),
//! }
//!
//! let old = Protocol::numbered(7);
//! let put = Put { value: "milk".into(), sent_by: Some("till-7".into()), only_if_absent: false };
//! let bytes = encode_for(old, &put).unwrap();
//! assert_eq!(decode_from::<Put>(old, "put", &bytes), Ok(Put { sent_by: None, ..put }));
//!
//! let put = Put { value: "milk".into(), sent_by: None, only_if_absent: true };
//! assert!(encode_for(old, &put).is_err());
//! assert!(encode_for(old, &Request::Count(())).is_err());
//! ```
//!
//! A field whose encoding changes selects it with [`Protocol::spoken`].
//!
//! # Retiring
//! Fields and variants are encoded by position, so never remove, reorder or retype one. A variant that no live
//! protocol sends keeps its position as `Retired3(Never)`: see [`Never`].
//!
//! Once [`Protocol::OLDEST_LIVE`] has reached an annotation's number, remove the annotation from messages, and keep the
//! field. Stored types and the reports in recordings keep theirs for ever.
//!
//! `dynamo-node/core/tests/formats` records every format, and explains what to do when it fails.

use std::cell::Cell;

use bytes::Bytes;
use postcard::{DecodeError, DeserializerError};
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A version of the wire and storage formats. Each version can represent everything that older ones can.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Protocol(u16);

impl Protocol {
    /// The oldest format of stored data.
    pub const FIRST: Self = Self(1);

    /// The oldest protocol that connections speak, and that a serving cluster has. Older ones are only formats of
    /// stored data.
    pub const OLDEST_LIVE: Self = Self(7);

    /// The first release that speaks [`Self::OLDEST_LIVE`].
    pub const OLDEST_LIVE_RELEASE: &str = "0.7";

    /// The protocol of this release.
    pub const NEWEST: Self = Self(8);

    /// The protocols that stored data can have, newest first.
    pub fn all() -> impl Iterator<Item = Self> {
        (Self::FIRST.0..=Self::NEWEST.0).rev().map(Self)
    }

    /// The protocols that connections speak, newest first.
    pub fn live() -> impl Iterator<Item = Self> {
        (Self::OLDEST_LIVE.0..=Self::NEWEST.0).rev().map(Self)
    }

    /// The protocol with this number, if this release can read it.
    pub fn known(number: u16) -> Option<Self> {
        Self::all().find(|protocol| protocol.0 == number)
    }

    /// The protocol with this number, whether or not it is supported.
    pub fn numbered(number: u16) -> Self {
        Self(number)
    }

    /// The protocol of the message that this thread is encoding or decoding.
    pub fn spoken() -> Self {
        CURRENT.get()
    }

    /// The version number.
    pub fn number(self) -> u16 {
        self.0
    }
}

/// Data that names no protocol is from the first release.
impl Default for Protocol {
    fn default() -> Self {
        Self::FIRST
    }
}

impl std::fmt::Display for Protocol {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

/// The payload of a retired variant, which keeps the positions of later variants. It has no value, so the variant
/// is never sent and fails to decode. `#[serde(skip)]` would renumber the variants in the decoder only.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Never {}

/// A message needs a newer protocol than the peer or the cluster supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the peer's release is too old: it supports protocol {spoken}, and this request needs protocol {needs}"
)]
pub struct TooOld {
    /// The protocol that the message requires.
    pub needs: Protocol,
    /// The protocol in use.
    pub spoken: Protocol,
}

/// A message cannot be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotAMessage {
    /// The bytes do not match the expected type.
    #[error("malformed {what}: {reason}")]
    Malformed {
        /// The expected kind of message.
        what: &'static str,
        /// The decoder's error message.
        reason: String,
    },
    /// Extra bytes follow a complete message.
    #[error("malformed {what}: {bytes} trailing bytes")]
    Trailing {
        /// The expected kind of message.
        what: &'static str,
        /// The number of trailing bytes.
        bytes: usize,
    },
}

/// The largest encoding buffer that a thread retains. Most messages fit, and a large one must not pin its
/// memory.
const SCRATCH_BYTES_MAX: usize = 64 * 1024;

thread_local! {
    /// A reusable encoding buffer. Fields are written a few bytes at a time, so a new vector would reallocate
    /// about ten times per message.
    static SCRATCH: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

thread_local! {
    /// The protocol of the message being encoded or decoded. It is thread-local because serde passes no
    /// context to fields.
    static CURRENT: Cell<Protocol> = const { Cell::new(Protocol::NEWEST) };
    /// The highest protocol that the fields of the last message required, up to where encoding stopped.
    static NEEDED: Cell<Protocol> = const { Cell::new(Protocol::NEWEST) };
}

/// Restores the previous protocol on drop, even after a panic.
struct ProtocolGuard(Protocol);

impl Drop for ProtocolGuard {
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

fn set_current(protocol: Protocol) -> ProtocolGuard {
    ProtocolGuard(CURRENT.replace(protocol))
}

/// Runs `act` with `protocol` as this thread's current protocol, for use with a custom serializer or
/// deserializer.
pub fn speaking<R>(protocol: Protocol, act: impl FnOnce() -> R) -> R {
    let _guard = set_current(protocol);
    act()
}

fn is_supported(since: u16) -> bool {
    CURRENT.get().0 >= since
}

/// Encodes a message in the given protocol.
///
/// # Panics
/// Never for this project's messages: postcard only requires that sequences have a known length.
pub fn encode_for<T: Serialize>(protocol: Protocol, message: &T) -> Result<Bytes, TooOld> {
    let mut scratch = SCRATCH.take();
    scratch.clear();
    encode_onto(protocol, message, &mut scratch)?;
    if scratch.capacity() > SCRATCH_BYTES_MAX {
        return Ok(scratch.into());
    }
    let bytes = Bytes::copy_from_slice(&scratch);
    SCRATCH.set(scratch);
    Ok(bytes)
}

/// Like [`encode_for`], but appends to `bytes`. An error may leave a partial message there.
///
/// # Panics
/// As for [`encode_for`].
pub fn encode_onto<T: Serialize>(protocol: Protocol, message: &T, bytes: &mut Vec<u8>) -> Result<(), TooOld> {
    let _guard = set_current(protocol);
    NEEDED.set(Protocol::FIRST);
    postcard::to_extend(message, bytes).map_err(|error| {
        let needs = NEEDED.get();
        assert!(needs > protocol, "messages hold only sized sequences: {error}");
        TooOld { needs, spoken: protocol }
    })
}

/// Encodes a value in the oldest protocol that can represent it, for storage or hashing. The bytes never
/// change unless the value uses a new feature.
///
/// The type may use [`DemandSince`] and [`MessageSince`], but not [`InfoSince`], whose fields would be lost.
///
/// # Panics
/// Never: the newest protocol can represent every value.
pub fn encode_oldest<T: Serialize>(what: &T) -> (Protocol, Bytes) {
    // Try the newest first, because an older one may fail only at the end of a large value.
    let newest = encode_for(Protocol::NEWEST, what).expect("the newest protocol can say everything");
    if NEEDED.get() == Protocol::NEWEST {
        return (Protocol::NEWEST, newest);
    }
    let mut protocol = Protocol::FIRST;
    loop {
        match encode_for(protocol, what) {
            Ok(bytes) => return (protocol, bytes),
            Err(TooOld { needs, .. }) => protocol = needs,
        }
    }
}

/// Encodes an unversioned value, always in the first protocol: records, contexts, samples and index entries.
/// These types cannot gain fields, so an extension needs a separate field or a new row format.
///
/// # Panics
/// Never: `dynamo-core/tests/formats` checks that these types need only the first protocol.
pub fn encode_plain<T: Serialize>(what: &T) -> Bytes {
    encode_for(Protocol::FIRST, what).expect("what is kept plainly says nothing new")
}

/// Like [`encode_plain`], but passes the bytes to `read` from a reused buffer.
///
/// # Panics
/// As for [`encode_plain`].
pub fn with_plain<T: Serialize, R>(what: &T, read: impl FnOnce(&[u8]) -> R) -> R {
    let mut scratch = SCRATCH.take();
    scratch.clear();
    encode_onto(Protocol::FIRST, what, &mut scratch).expect("what is kept plainly says nothing new");
    let result = read(&scratch);
    if scratch.capacity() <= SCRATCH_BYTES_MAX {
        SCRATCH.set(scratch);
    }
    result
}

/// Decodes the output of [`encode_plain`].
pub fn decode_plain<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, NotAMessage> {
    decode_from(Protocol::FIRST, what, bytes)
}

/// Decodes a message in the given protocol. Trailing bytes are an error. `what` names the message in errors.
pub fn decode_from<T: DeserializeOwned>(
    protocol: Protocol,
    what: &'static str,
    bytes: &[u8],
) -> Result<T, NotAMessage> {
    match decode_first(protocol, what, bytes)? {
        (message, []) => Ok(message),
        (_, rest) => Err(NotAMessage::Trailing { what, bytes: rest.len() }),
    }
}

/// Decodes the message at the start of `bytes`, and returns it with the remainder.
pub fn decode_first<'bytes, T: Deserialize<'bytes>>(
    protocol: Protocol,
    what: &'static str,
    bytes: &'bytes [u8],
) -> Result<(T, &'bytes [u8]), NotAMessage> {
    let _guard = set_current(protocol);
    postcard::take_from_bytes(bytes).map_err(|error| {
        // The library displays only the names of its variants.
        let reason = match error {
            DeserializerError::Decode(DecodeError::Pop(_)) => "it is truncated",
            DeserializerError::Decode(DecodeError::BadUtf8) => "it has text that is not UTF-8",
            _ => "it has an invalid or unknown value",
        };
        NotAMessage::Malformed { what, reason: reason.to_owned() }
    })
}

/// Records that the message requires protocol `since`, and fails if the current protocol is older.
fn need<E: serde::ser::Error>(since: u16) -> Result<(), E> {
    NEEDED.set(NEEDED.get().max(Protocol(since)));
    if is_supported(since) { Ok(()) } else { Err(E::custom(format_args!("needs protocol {since}"))) }
}

/// Marks an informational field, which is omitted for readers older than protocol `SINCE`.
#[derive(Debug)]
pub struct InfoSince<const SINCE: u16>;

impl<const SINCE: u16> InfoSince<SINCE> {
    /// For `#[serde(with = "...")]`.
    pub fn serialize<T: Serialize, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
        if is_supported(SINCE) { value.serialize(to) } else { to.serialize_unit() }
    }

    /// For `#[serde(with = "...")]`.
    pub fn deserialize<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
        from: D,
    ) -> Result<T, D::Error> {
        if is_supported(SINCE) { T::deserialize(from) } else { Ok(T::default()) }
    }
}

/// Marks a field that readers must honour. Before protocol `SINCE`, encoding fails unless it has its default
/// value.
#[derive(Debug)]
pub struct DemandSince<const SINCE: u16>;

impl<const SINCE: u16> DemandSince<SINCE> {
    /// For `#[serde(with = "...")]`.
    pub fn serialize<T: Serialize + Default + PartialEq, S: Serializer>(
        value: &T,
        to: S,
    ) -> Result<S::Ok, S::Error> {
        if *value != T::default() {
            need(SINCE)?;
        }
        InfoSince::<SINCE>::serialize(value, to)
    }

    /// For `#[serde(with = "...")]`.
    pub fn deserialize<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
        from: D,
    ) -> Result<T, D::Error> {
        InfoSince::<SINCE>::deserialize(from)
    }
}

/// Marks a field that holds the minimum protocol of the enclosing value. Encoding for an older reader fails.
#[derive(Debug)]
pub struct Required;

impl Required {
    /// For `#[serde(with = "...")]`.
    pub fn serialize<S: Serializer>(value: &Protocol, to: S) -> Result<S::Ok, S::Error> {
        need(value.0)?;
        DemandSince::<2>::serialize(value, to)
    }

    /// For `#[serde(with = "...")]`.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Protocol, D::Error> {
        let value: Protocol = DemandSince::<2>::deserialize(from)?;
        let newer = || D::Error::custom(format_args!("a value that needs protocol {value}"));
        is_supported(value.0).then_some(value).ok_or_else(newer)
    }
}

/// Marks the payload of a new variant, which cannot be encoded before protocol `SINCE`.
#[derive(Debug)]
pub struct MessageSince<const SINCE: u16>;

impl<const SINCE: u16> MessageSince<SINCE> {
    /// For `#[serde(with = "...")]`.
    pub fn serialize<T: Serialize, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
        need(SINCE)?;
        value.serialize(to)
    }

    /// For `#[serde(with = "...")]`.
    pub fn deserialize<'de, T: Deserialize<'de>, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
        if is_supported(SINCE) {
            return T::deserialize(from);
        }
        Err(D::Error::custom(format_args!("a message of protocol {SINCE}")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    struct Note {
        text: String,
        #[serde(with = "InfoSince::<2>")]
        from: Option<String>,
        #[serde(with = "DemandSince::<2>")]
        is_secret: bool,
    }

    #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
    enum Message {
        Notes(Vec<Note>),
        Burn(#[serde(with = "MessageSince::<2>")] u8),
    }

    fn note(from: Option<&str>, is_secret: bool) -> Note {
        Note { text: "buy milk".into(), from: from.map(str::to_owned), is_secret }
    }

    #[test]
    fn info_fields_are_omitted_for_older_readers() {
        let message = Message::Notes(vec![note(Some("till"), false), note(None, false)]);
        let encoded = encode_for(Protocol::FIRST, &message).unwrap();
        assert_eq!(encoded, crate::wire::encode(&(0_u8, vec!["buy milk"; 2])));
        let read = decode_from(Protocol::FIRST, "notes", &encoded);
        assert_eq!(read, Ok(Message::Notes(vec![note(None, false); 2])));
        let encoded = encode_for(Protocol::NEWEST, &message).unwrap();
        assert_eq!(decode_from(Protocol::NEWEST, "notes", &encoded), Ok(message));
    }

    #[test]
    fn required_features_fail_to_encode_for_older_readers() {
        for message in [Message::Notes(vec![note(None, true)]), Message::Burn(1)] {
            let refused = encode_for(Protocol::FIRST, &message).unwrap_err();
            assert_eq!(refused, TooOld { needs: Protocol(2), spoken: Protocol::FIRST });
        }
        // A failure does not affect the next message.
        assert_eq!(encode_for(Protocol::FIRST, &7_u8).unwrap(), [7][..]);
        assert!(decode_from::<Message>(Protocol::FIRST, "notes", &[1, 1]).is_err());
    }

    #[test]
    fn stored_encoding_is_stable_until_a_new_field_is_used() {
        let (protocol, bytes) = encode_oldest(&note(None, false));
        assert_eq!((protocol, bytes.as_ref()), (Protocol::FIRST, &b"\x08buy milk"[..]));
        let (protocol, bytes) = encode_oldest(&note(None, true));
        assert_eq!(protocol, Protocol(2));
        assert_eq!(decode_from(protocol, "note", &bytes), Ok(note(None, true)));
    }

    #[test]
    fn required_protocol_is_enforced() {
        #[derive(Debug, PartialEq, Serialize, Deserialize)]
        struct State(#[serde(with = "Required")] Protocol);
        let next = State(Protocol(Protocol::NEWEST.0 + 1));
        for protocol in Protocol::all() {
            assert_eq!(encode_for(protocol, &next).unwrap_err().needs, next.0);
            let own = encode_for(protocol, &State(protocol)).unwrap();
            assert_eq!(decode_from(protocol, "state", &own), Ok(State(protocol)));
        }
        assert!(decode_from::<State>(Protocol::NEWEST, "state", &crate::wire::encode(&next.0)).is_err());
    }

    #[test]
    fn default_encoding_includes_every_field() {
        // Serializers that are unaware of protocols get the newest format.
        assert_eq!(crate::wire::encode(&note(Some("till"), true)).len(), 9 + 6 + 1);
    }
}
