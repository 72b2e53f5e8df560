//! How messages and stored rows grow while releases understand each other.
//!
//! The encoding has no names and no lengths: a reader who expects one field more takes the next value for it. So every form that was
//! ever released has a number, the [`Protocol`], and both sides of a conversation use the same.
//!
//! - **On a link**, the TLS handshake names the plane with its protocol (`dynamo-peer/2`). Whoever dials offers all that it speaks,
//!   and the newest that both speak holds for as long as the link does. A message that an older end would get wrong is not sent, and
//!   whoever asked is told which node is too old.
//! - **In what a node keeps of itself, and wherever bytes are hashed**, [`encode_oldest`] takes the oldest protocol that can say it, and the row's first byte
//!   names the form. What uses nothing new is written as it always was, so that an older release can still open the store.
//! - **In a cluster**, the declared state names the oldest protocol that every member has to speak. `upgrade finish` raises it once
//!   all of them do, when nobody wants to go back. Before that no version of the state may say what only a newer protocol can. A node that
//!   joins has to speak it too. A new cluster begins with what all its nodes speak.
//! - **Records**, and whatever else is compared by its bytes, cannot grow: two releases would take equal replicas for different ones. What
//!   they lack needs a form of its own, and the cluster's protocol before anybody writes it.
//!
//! # What changes a message
//! What was released stays as it is: no field is taken away, moved, or given another type. What is new comes at the end of its structure or
//! enumeration, and names the protocol that brought it. There are three kinds, by what an older reader makes of it:
//!
//! ```
//! use serde::{Deserialize, Serialize};
//! use shared::wire::protocol::{DemandSince, InfoSince, MessageSince, Protocol, decode_from, encode_for};
//!
//! #[derive(Debug, PartialEq, Serialize, Deserialize)]
//! struct Put {
//!     value: String,
//!     // Nice to know: who does not know the field does without it, and reads the default from older senders.
//!     #[serde(with = "InfoSince::<2>")]
//!     sent_by: Option<String>,
//!     // To be heeded: who would pass over it would do something else than what was asked. It goes to an older reader only if it is
//!     // the default.
//!     #[serde(with = "DemandSince::<2>")]
//!     only_if_absent: bool,
//! }
//!
//! #[derive(Debug, PartialEq, Serialize, Deserialize)]
//! enum Request {
//!     Put(Put),
//!     // A whole new message: never goes to an older reader.
//!     Count(#[serde(with = "MessageSince::<2>")] ()),
//! }
//!
//! let old = Protocol::FIRST;
//! let put = Put { value: "milk".into(), sent_by: Some("till-7".into()), only_if_absent: false };
//! let told = encode_for(old, &put).unwrap();
//! assert_eq!(decode_from::<Put>(old, "put", &told), Ok(Put { sent_by: None, ..put }));
//!
//! let put = Put { value: "milk".into(), sent_by: None, only_if_absent: true };
//! assert!(encode_for(old, &put).is_err());
//! assert!(encode_for(old, &Request::Count(())).is_err());
//! ```
//!
//! A newer protocol may also say the same in fewer bytes: such a field asks [`Protocol::spoken`] which form to take.
//!
//! The number is that of [`Protocol::NEWEST`] if that was not released yet; if it was, it is raised by one with the first change.
//! `dynamo-core/tests/formats` holds every form that was released, and says what to do when it fails.

use std::cell::Cell;

use bytes::Bytes;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{NotAMessage, SCRATCH, SCRATCH_BYTES_MAX};

/// Which messages and rows there are, and what they look like. Every newer one can say all that older ones can.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Protocol(u16);

impl Protocol {
    /// That of the first release.
    pub const FIRST: Self = Self(1);

    /// The newest that this program speaks.
    pub const NEWEST: Self = Self(4);

    /// All that this program speaks, the newest first.
    pub fn all() -> impl Iterator<Item = Self> {
        (Self::FIRST.0..=Self::NEWEST.0).rev().map(Self)
    }

    /// The one of that number, if this program speaks it.
    pub fn known(number: u16) -> Option<Self> {
        Self::all().find(|protocol| protocol.0 == number)
    }

    /// The one of that number, which may be one that this program does not speak.
    pub fn numbered(number: u16) -> Self {
        Self(number)
    }

    /// That of the message which this thread encodes or decodes at this moment.
    pub fn spoken() -> Self {
        SPOKEN.get()
    }

    /// Its number.
    pub fn number(self) -> u16 {
        self.0
    }
}

/// Who does not say what it speaks is of the first release.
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

/// A message that the protocol in use has no words for: the other end, or the cluster, is older than what is asked of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the peer's release is too old: it supports protocol {spoken}, and this request needs protocol {needs}"
)]
pub struct TooOld {
    /// The protocol that it takes.
    pub needs: Protocol,
    /// The one that is spoken.
    pub spoken: Protocol,
}

thread_local! {
    /// The protocol of the message that this thread encodes or decodes at this moment. Serde hands no context to a field.
    static SPOKEN: Cell<Protocol> = const { Cell::new(Protocol::NEWEST) };
    /// The newest protocol that the last message needed, as far as it was encoded.
    static NEEDED: Cell<Protocol> = const { Cell::new(Protocol::NEWEST) };
}

/// Puts the protocol back that was spoken before, also if a field panics.
struct Before(Protocol);

impl Drop for Before {
    fn drop(&mut self) {
        SPOKEN.set(self.0);
    }
}

fn speak(protocol: Protocol) -> Before {
    Before(SPOKEN.replace(protocol))
}

/// Does something as if this protocol were spoken, for those who read types with a serializer of their own.
pub fn speaking<R>(protocol: Protocol, act: impl FnOnce() -> R) -> R {
    let _before = speak(protocol);
    act()
}

fn is_spoken(since: u16) -> bool {
    SPOKEN.get().0 >= since
}

/// A message as bytes for a reader who speaks this protocol.
///
/// # Panics
/// Never: every message type of ours has a known length when it is encoded, which is all that postcard asks.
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

/// The same, appended to what is there. After an error, a part of the message may be.
///
/// # Panics
/// Never, for the same reason.
pub fn encode_onto<T: Serialize>(protocol: Protocol, message: &T, bytes: &mut Vec<u8>) -> Result<(), TooOld> {
    let _before = speak(protocol);
    NEEDED.set(Protocol::FIRST);
    postcard::to_io(message, bytes).map(drop).map_err(|error| {
        let needs = NEEDED.get();
        assert!(needs > protocol, "messages hold only sized sequences: {error}");
        TooOld { needs, spoken: protocol }
    })
}

/// The same in the oldest protocol that can say it, for what is stored or hashed. Where nothing new is said, the bytes stay the same for
/// ever. Only [`DemandSince`] and [`MessageSince`] may stand in such a type: what [`InfoSince`] marks would be lost.
///
/// # Panics
/// Never: the newest protocol can say everything.
pub fn encode_oldest<T: Serialize>(what: &T) -> (Protocol, Bytes) {
    // The newest first: an older one may fail at the very end of something large.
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

/// Something that is kept or compared without a word of its protocol, always in the first one: records, contexts, samples, notes in an index.
/// They cannot grow; what they lack needs a place beside them, or a row of a new form.
///
/// # Panics
/// Never: `dynamo-core/tests/formats` holds these types to the first protocol.
pub fn encode_plain<T: Serialize>(what: &T) -> Bytes {
    encode_for(Protocol::FIRST, what).expect("what is kept plainly says nothing new")
}

/// Lends what [`encode_plain`] would make.
///
/// # Panics
/// Never, for the same reason.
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

/// What [`encode_plain`] made bytes of.
pub fn decode_plain<T: DeserializeOwned>(what: &'static str, bytes: &[u8]) -> Result<T, NotAMessage> {
    decode_from(Protocol::FIRST, what, bytes)
}

/// The message that the bytes of a writer are who speaks this protocol, to the last byte.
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

/// The message that the bytes begin with, and what follows it.
pub fn decode_first<'bytes, T: DeserializeOwned>(
    protocol: Protocol,
    what: &'static str,
    bytes: &'bytes [u8],
) -> Result<(T, &'bytes [u8]), NotAMessage> {
    let _before = speak(protocol);
    postcard::take_from_bytes(bytes)
        .map_err(|error| NotAMessage::Malformed { what, reason: error.to_string() })
}

/// Notes that a protocol is needed; an error of the serializer if it is not spoken.
fn need<E: serde::ser::Error>(since: u16) -> Result<(), E> {
    NEEDED.set(NEEDED.get().max(Protocol(since)));
    if is_spoken(since) { Ok(()) } else { Err(E::custom(format_args!("needs protocol {since}"))) }
}

/// A field that is nice to know: older readers do without it.
#[derive(Debug)]
pub struct InfoSince<const SINCE: u16>;

impl<const SINCE: u16> InfoSince<SINCE> {
    /// For `#[serde(with = "...")]`.
    pub fn serialize<T: Serialize, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
        if is_spoken(SINCE) { value.serialize(to) } else { to.serialize_unit() }
    }

    /// For `#[serde(with = "...")]`.
    pub fn deserialize<'de, T: Deserialize<'de> + Default, D: Deserializer<'de>>(
        from: D,
    ) -> Result<T, D::Error> {
        if is_spoken(SINCE) { T::deserialize(from) } else { Ok(T::default()) }
    }
}

/// A field that is to be heeded: to older readers goes only what is the default.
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

/// The protocol that everybody has to speak who reads the rest: nobody is told of one that he does not speak.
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
        is_spoken(value.0).then_some(value).ok_or_else(newer)
    }
}

/// What a new variant holds: it never goes to older readers.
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
        if is_spoken(SINCE) {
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
    enum Said {
        Notes(Vec<Note>),
        Burn(#[serde(with = "MessageSince::<2>")] u8),
    }

    fn note(from: Option<&str>, is_secret: bool) -> Note {
        Note { text: "buy milk".into(), from: from.map(str::to_owned), is_secret }
    }

    #[test]
    fn an_older_reader_gets_what_it_always_got() {
        let said = Said::Notes(vec![note(Some("till"), false), note(None, false)]);
        let told = encode_for(Protocol::FIRST, &said).unwrap();
        assert_eq!(told, super::super::encode(&(0_u8, vec!["buy milk"; 2])));
        let read = decode_from(Protocol::FIRST, "notes", &told);
        assert_eq!(read, Ok(Said::Notes(vec![note(None, false); 2])));
        let told = encode_for(Protocol::NEWEST, &said).unwrap();
        assert_eq!(decode_from(Protocol::NEWEST, "notes", &told), Ok(said));
    }

    #[test]
    fn what_an_older_reader_would_get_wrong_is_not_said_to_it() {
        for said in [Said::Notes(vec![note(None, true)]), Said::Burn(1)] {
            let refused = encode_for(Protocol::FIRST, &said).unwrap_err();
            assert_eq!(refused, TooOld { needs: Protocol(2), spoken: Protocol::FIRST });
        }
        // And the next message is encoded as if nothing had been.
        assert_eq!(encode_for(Protocol::FIRST, &7_u8).unwrap(), [7][..]);
        assert!(decode_from::<Said>(Protocol::FIRST, "notes", &[1, 1]).is_err());
    }

    #[test]
    fn what_is_stored_keeps_its_bytes_until_it_says_something_new() {
        let (protocol, bytes) = encode_oldest(&note(None, false));
        assert_eq!((protocol, bytes.as_ref()), (Protocol::FIRST, &b"\x08buy milk"[..]));
        let (protocol, bytes) = encode_oldest(&note(None, true));
        assert_eq!(protocol, Protocol(2));
        assert_eq!(decode_from(protocol, "note", &bytes), Ok(note(None, true)));
    }

    #[test]
    fn nobody_is_told_of_a_protocol_that_he_does_not_speak() {
        #[derive(Debug, PartialEq, Serialize, Deserialize)]
        struct State(#[serde(with = "Required")] Protocol);
        let next = State(Protocol(Protocol::NEWEST.0 + 1));
        for protocol in Protocol::all() {
            assert_eq!(encode_for(protocol, &next).unwrap_err().needs, next.0);
            let own = encode_for(protocol, &State(protocol)).unwrap();
            assert_eq!(decode_from(protocol, "state", &own), Ok(State(protocol)));
        }
        assert!(decode_from::<State>(Protocol::NEWEST, "state", &super::super::encode(&next.0)).is_err());
    }

    #[test]
    fn whoever_writes_json_writes_every_field() {
        // Serializers that know no protocol see the newest form.
        assert_eq!(super::super::encode(&note(Some("till"), true)).len(), 9 + 6 + 1);
    }
}
