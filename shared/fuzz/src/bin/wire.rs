//! Messages, frames and stored rows. The first byte selects a decoder, and the second a protocol.

#![no_main]

use std::fmt::Debug;

use dynamo_core::durable::PersistentState;
use dynamo_core::interface::message::Envelope;
use dynamo_core::record::{Encoded, Garbage, Motion, Record};
use dynamo_core::store::QuarantineEntry;
use dynamo_core::time::Timestamp;
use dynamo_core::version::context::{self, Secret};
use serde::Serialize;
use serde::de::DeserializeOwned;
use dynamo_types::context::Context;
use dynamo_types::token::Token;
use dynamo_types::wire::admin::AdminResult;
use dynamo_types::wire::conflict::ConflictNote;
use dynamo_types::wire::control::{Command, Query, QueryResult};
use dynamo_types::wire::frame::{self, FrameDecoder, Kind};
use dynamo_types::wire::protocol::{Protocol, decode_first, decode_from, encode_for};
use dynamo_types::wire::rpc::{Request, Response};
use dynamo_types::wire::telemetry::Sample;

libfuzzer_sys::fuzz_target!(init: dynamo_fuzz::write_seeds(seeds), |input: &[u8]| check(input));

type Check = fn(Protocol, &[u8]);

/// Each check, with the label of the recorded samples that seed it.
const CHECKS: &[(&str, Check)] = &[
    ("frames", frames),
    ("client-request", message::<Request>),
    ("client-answer", message::<Response>),
    ("admin-answer", message::<AdminResult>),
    ("query-request", message::<Query>),
    ("query-answer", message::<QueryResult>),
    ("command-request", message::<Command>),
    ("peer-message", bundle),
    ("stored-notes", message::<PersistentState>),
    ("stored-record", records),
    ("stored-record", row),
    ("stored-quarantine", message::<QuarantineEntry>),
    ("stored-quarantine", row),
    ("stored-garbage", message::<Garbage>),
    ("stored-conflict", message::<ConflictNote>),
    ("telemetry-sample", sample),
    ("stored-record", signed_context),
];

const SECRET: Secret = Secret([7; 32]);

fn check(input: &[u8]) {
    if let [kind, protocol, bytes @ ..] = input
        && let Some((_, check)) = CHECKS.get(usize::from(*kind))
        && let Some(protocol) = Protocol::known((*protocol).into())
    {
        check(protocol, bytes);
    }
}

trait Message: Serialize + DeserializeOwned + PartialEq + Debug {}
impl<T: Serialize + DeserializeOwned + PartialEq + Debug> Message for T {}

fn message<T: Message>(protocol: Protocol, bytes: &[u8]) {
    if let Ok((message, _)) = decode_first::<T>(protocol, "input", bytes) {
        round_trip(protocol, &message);
    }
}

/// What was received can be passed on: unchanged in its own protocol, and readably in any that accepts it.
fn round_trip<T: Message>(own: Protocol, message: &T) {
    for protocol in Protocol::all() {
        let again =
            encode_for(protocol, message).map(|bytes| decode_from::<T>(protocol, "output", &bytes).unwrap());
        if protocol == own {
            assert_eq!(again.as_ref(), Ok(message));
        }
    }
}

fn bundle(protocol: Protocol, bytes: &[u8]) {
    for envelope in dynamo_node::fuzz::envelopes(protocol, bytes) {
        round_trip::<Envelope>(protocol, &envelope);
    }
}

fn frames(_: Protocol, bytes: &[u8]) {
    let read = |size| {
        let mut decoder = FrameDecoder::new(256);
        let mut written = Default::default();
        let end = bytes.chunks(size).try_for_each(|piece| {
            decoder.push(piece);
            while let Some(frame) = decoder.next_frame()? {
                frame.encode(&mut written)?;
            }
            Ok::<_, frame::NotAFrame>(())
        });
        assert!(bytes.starts_with(&written));
        (written, end)
    };
    assert_eq!(read(3), read(usize::MAX));
}

fn row(_: Protocol, bytes: &[u8]) {
    dynamo_node::fuzz::store::decode_row(bytes);
    if let Ok(record) = Record::from_canonical_bytes(bytes) {
        assert_eq!(Encoded::of(&record).decode(), Ok(record));
    }
}

/// Merges consecutive records, as a replica does.
fn records(protocol: Protocol, mut bytes: &[u8]) {
    let mut merged = Record::default();
    while let Ok((record, rest)) = decode_first::<Record>(protocol, "record", bytes) {
        bytes = rest;
        assert_eq!(Encoded::of(&record).decode().as_ref(), Ok(&record));
        let were_valid = merged.broken_invariant().or(record.broken_invariant()).is_none();
        merged.merge(&record);
        assert!(!were_valid || merged.broken_invariant().is_none(), "{merged:?}");
    }
    _ = merged.vote(Motion::Commit(merged.accepted(), None));
    _ = (merged.garbage(), merged.conflict(), merged.collection_size(), merged.summary(|| merged.hash()));
    for wall in [0, 100, 1 << 41].map(Timestamp) {
        _ = (merged.is_visible(wall), merged.is_purgeable(wall), merged.at(wall), merged.expired(wall));
    }
    let sealed = context::seal(&SECRET, Token(1), merged.past()).unwrap();
    assert_eq!(context::open(&SECRET, Token(1), &sealed.to_string().parse().unwrap()), Ok(merged.past()));
}

fn signed_context(_: Protocol, bytes: &[u8]) {
    let open = |bytes: Vec<u8>| context::open(&SECRET, Token(1), &Context::new(bytes).ok()?).ok();
    _ = String::from_utf8_lossy(bytes).parse::<Context>();
    // The format and the token.
    let body = [&[1, 1], bytes].concat();
    let mac = blake3::keyed_hash(&SECRET.0, &body);
    if let Some(past) = open([&body, &mac.as_bytes()[..16]].concat()) {
        let sealed = context::seal(&SECRET, Token(1), past.clone()).unwrap();
        assert_eq!(open(sealed.as_bytes().to_vec()).map(|again| again.clock), Some(past.clock));
    }
    assert_eq!(open([body, vec![0; 16]].concat()), None);
}

fn sample(protocol: Protocol, bytes: &[u8]) {
    let Ok((sample, _)) = decode_first::<Sample>(protocol, "sample", bytes) else { return };
    round_trip(protocol, &sample);
    let mut sum = sample.clone();
    sum.absorb(&sample);
    sum.release(&sample);
    sum.coarsen();
    round_trip(protocol, &sum);
}

fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = vec![[&[0, 1][..], &frame::header(Kind::Ask, 7, 2), b"ab"].concat()];
    for protocol in Protocol::all() {
        let formats = concat!(env!("CARGO_MANIFEST_DIR"), "/../../dynamo-node/core/tests/formats");
        let samples = std::fs::read_to_string(format!("{formats}/protocol-{protocol}.samples")).unwrap();
        for (label, hex) in samples.lines().filter_map(|line| line.split_once(' ')) {
            let bytes = (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap());
            for (kind, _) in (0..).zip(CHECKS).filter(|(_, check)| check.0 == label) {
                seeds.push(
                    [kind, protocol.number().try_into().unwrap()].into_iter().chain(bytes.clone()).collect(),
                );
            }
        }
    }
    seeds
}
