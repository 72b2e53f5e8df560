//! Packs the messages that one turn of the runtime sends to one peer into a single frame.
//!
//! A bundle is an envelope followed by further bodies with the same header.

use bytes::Bytes;
use dynamo_core::interface::message::{Body, Envelope};
use dynamo_core::metadata::VersionId;
use dynamo_transport::MessageBatch;
use dynamo_types::id::{Boot, NodeId};
use dynamo_types::wire::protocol::{TooOld, decode_first, encode_onto};
use dynamo_types::wire::{NotAMessage, Protocol};

/// A body may take one byte here and hundreds in memory, so their number is limited as well as their length.
const BODIES_MAX: usize = 64;

/// An envelope without its body.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Header {
    from: NodeId,
    boot: Boot,
    to: NodeId,
    version_id: Option<VersionId>,
    is_draining: bool,
}

/// The framed bundles for one peer.
#[derive(Debug, Default)]
pub(crate) struct Bundles {
    pub(crate) messages: MessageBatch,
    /// The header and body count of the last bundle.
    last: Option<(Header, usize)>,
}

impl Bundles {
    /// Adds an envelope. If it is too large for the quick stream, returns it encoded, to be sent separately.
    pub(crate) fn add(&mut self, protocol: Protocol, envelope: &Envelope) -> Result<Option<Bytes>, TooOld> {
        let header = Header::of(envelope);
        if let Some((last, bodies)) = &mut self.last
            && *last == header
            && *bodies < BODIES_MAX
            && self.messages.extend_last(|frames| encode_onto(protocol, &envelope.body, frames))
        {
            *bodies += 1;
            return Ok(None);
        }
        let long = self.messages.add(|frames| encode_onto(protocol, envelope, frames))?;
        if long.is_none() {
            self.last = Some((header, 1));
        }
        Ok(long)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.messages.count() == 0
    }
}

/// Decodes the envelopes of a bundle, stopping after the first error.
pub(crate) fn read(
    protocol: Protocol,
    payload: &[u8],
) -> impl Iterator<Item = Result<Envelope, NotAMessage>> {
    const WHAT: &str = "envelope";
    let mut unread = Some(payload);
    let mut header = None::<Header>;
    let mut bodies = 0;
    std::iter::from_fn(move || {
        let bytes = unread.take()?;
        bodies += 1;
        let decoded = match header {
            None => decode_first(protocol, WHAT, bytes),
            Some(_) if bodies > BODIES_MAX => Err(NotAMessage::Trailing { what: WHAT, bytes: bytes.len() }),
            Some(header) => decode_first(protocol, WHAT, bytes).map(|(body, rest)| (header.with(body), rest)),
        };
        Some(decoded.map(|(envelope, rest)| {
            header = Some(Header::of(&envelope));
            unread = Some(rest).filter(|rest| !rest.is_empty());
            envelope
        }))
    })
}

impl Header {
    fn of(&Envelope { from, boot, to, version_id, is_draining, body: _ }: &Envelope) -> Self {
        Self { from, boot, to, version_id, is_draining }
    }

    fn with(self, body: Body) -> Envelope {
        let Self { from, boot, to, version_id, is_draining } = self;
        Envelope { from, boot, to, version_id, is_draining, body }
    }
}

#[cfg(test)]
mod tests {
    use dynamo_core::ids::OpId;
    use dynamo_transport::QUICK_PAYLOAD_BYTES_MAX;
    use dynamo_types::wire::frame::FrameDecoder;
    use dynamo_types::wire::protocol::encode_for;
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;

    fn envelope(is_draining: bool, body: Body) -> Envelope {
        Envelope { from: NodeId(1), boot: Boot(1), to: NodeId(2), version_id: None, is_draining, body }
    }

    /// Returns the payloads for the quick stream, and those sent separately.
    fn payloads(protocol: Protocol, envelopes: &[Envelope]) -> (Vec<Bytes>, Vec<Bytes>) {
        let mut bundles = Bundles::default();
        let long = envelopes.iter().filter_map(|envelope| bundles.add(protocol, envelope).unwrap()).collect();
        let mut decoder = FrameDecoder::new(QUICK_PAYLOAD_BYTES_MAX);
        decoder.push(bundles.messages.frames());
        (std::iter::from_fn(|| decoder.next_frame().unwrap()).map(|frame| frame.payload).collect(), long)
    }

    fn any_envelope() -> impl Strategy<Value = Envelope> {
        let reason_bytes = prop_oneof![20 => 0..50_usize, 2 => Just(30_000), 1 => Just(70_000)];
        (prop::bool::weighted(0.1), reason_bytes).prop_map(|(is_draining, bytes)| {
            envelope(
                is_draining,
                Body::NotStored { op: OpId { incarnation: 1, sequence: 1 }, reason: "x".repeat(bytes) },
            )
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]

        #[test]
        fn envelopes_round_trip_and_small_ones_stay_ordered(sent in vec(any_envelope(), 0..150)) {
            let (quick, long) = payloads(Protocol::NEWEST, &sent);
            let heard = quick.iter().chain(&long).flat_map(|payload| read(Protocol::NEWEST, payload));
            let is_short = |sent: &Envelope| dynamo_types::wire::encode(sent).len() <= QUICK_PAYLOAD_BYTES_MAX;
            let (short, long): (Vec<_>, Vec<_>) = sent.into_iter().partition(is_short);
            prop_assert!(heard.map(Result::unwrap).eq(short.into_iter().chain(long)));
        }
    }

    #[test]
    fn rejects_malformed_and_oversized_bundles() {
        let error =
            |protocol, payload: &[u8]| read(protocol, payload).last().unwrap().unwrap_err().to_string();
        for protocol in Protocol::live() {
            assert!(error(protocol, b"").contains("malformed envelope"));
            assert!(error(protocol, b"\xff\xff").contains("malformed envelope"));
            let first = encode_for(protocol, &envelope(false, Body::Pong)).unwrap();
            let more = encode_for(protocol, &Body::Pong).unwrap().repeat(BODIES_MAX);
            assert!(error(protocol, &[&first[..], &more].concat()).contains("1 trailing bytes"));
        }
    }
}
