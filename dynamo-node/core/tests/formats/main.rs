//! Checks that wire and storage formats stay compatible across releases.
//!
//! Each released protocol has two frozen files: its schemas (`protocol-7.txt`), and samples that cover every
//! variant (`protocol-7.samples`). Those of protocols that no connection speaks have only what is stored.
//! `dynamo_types::wire::protocol` explains how to extend a message.

#![allow(clippy::unwrap_used, clippy::indexing_slicing, reason = "a panic in a test is a finding")]

mod any;
mod schema;

use std::collections::BTreeSet;
use std::fmt::{Debug, Write};
use std::path::PathBuf;

use any::{any, any_with};
use dynamo_core::durable::PersistentState;
use dynamo_core::interface::message::Envelope;
use dynamo_core::record::{Garbage, Pins, Record};
use dynamo_core::store::QuarantineEntry;
use dynamo_types::wire::admin::AdminResult;
use dynamo_types::wire::conflict::ConflictNote;
use dynamo_types::wire::control::{Command, Query, QueryResult};
use dynamo_types::wire::protocol::{Protocol, decode_from, decode_plain, encode_for, encode_plain, speaking};
use dynamo_types::wire::rpc::{Request, Response};
use dynamo_types::wire::telemetry::Sample;
use schema::Schemas;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// The newest released protocol. `UPDATE=1` never rewrites its files, or older ones.
const RELEASED: u16 = 7;

/// A visitor over every type that is sent or stored.
trait Visit {
    fn protocol(&self) -> Protocol {
        Protocol::spoken()
    }

    fn visit<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, what: &'static str);
}

fn visit_all(visit: &mut impl Visit) {
    if visit.protocol() >= Protocol::OLDEST_LIVE {
        visit.visit::<Request>("client-request");
        visit.visit::<Response>("client-answer");
        visit.visit::<AdminResult>("admin-answer");
        visit.visit::<Query>("query-request");
        visit.visit::<QueryResult>("query-answer");
        visit.visit::<Command>("command-request");
        visit.visit::<Envelope>("peer-message");
    }
    visit.visit::<PersistentState>("stored-notes");
    visit.visit::<Record>("stored-record");
    visit.visit::<QuarantineEntry>("stored-quarantine");
    visit_plain(visit);
}

/// Visits the types that are encoded without a protocol version, and so can never be extended.
fn visit_plain(visit: &mut impl Visit) {
    visit.visit::<Garbage>("stored-garbage");
    visit.visit::<ConflictNote>("stored-conflict");
    visit.visit::<Sample>("telemetry-sample");
}

impl Visit for Schemas {
    fn visit<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, what: &'static str) {
        self.add::<T>(what);
    }
}

fn schemas(protocol: Protocol, visit: impl FnOnce(&mut Schemas)) -> String {
    let mut schemas = Schemas::default();
    speaking(protocol, || visit(&mut schemas));
    schemas.to_string()
}

/// A change to the unreleased protocol must not hide one to a released protocol.
fn oldest_first() -> impl Iterator<Item = Protocol> {
    (1..).map_while(Protocol::known)
}

fn file(protocol: Protocol, extension: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("tests/formats/protocol-{protocol}.{extension}"))
}

/// Reads a golden file. With `UPDATE=1`, that of an unreleased protocol is regenerated first.
#[expect(clippy::disallowed_methods, reason = "a test records what is true today")]
fn recorded(protocol: Protocol, extension: &str, current: impl FnOnce() -> String) -> String {
    let file = file(protocol, extension);
    if protocol.number() > RELEASED && std::env::var_os("UPDATE").is_some() {
        std::fs::write(&file, current()).unwrap();
    }
    std::fs::read_to_string(&file).unwrap_or_default()
}

/// Names are not encoded, so a rename needs only a line in `renamed.txt`: the released name, then the current one.
fn with_released_names(schemas: &str) -> BTreeSet<String> {
    let renamed =
        std::fs::read_to_string(file(Protocol::FIRST, "txt").with_file_name("renamed.txt")).unwrap();
    let is_separator = |letter: char| !letter.is_alphabetic() && letter != '_';
    let restore = |token: &str| {
        let name = token.trim_end_matches(is_separator);
        let released = renamed.lines().find_map(|line| line.strip_suffix(name)?.strip_suffix(' '));
        token.replacen(name, released.unwrap_or(name), 1)
    };
    schemas.lines().map(|line| line.split_inclusive(is_separator).map(restore).collect()).collect()
}

#[test]
fn schemas_match_the_golden_files() {
    for protocol in oldest_first() {
        let current = schemas(protocol, visit_all);
        let recorded = recorded(protocol, "txt", || current.clone());
        let current = with_released_names(&current);
        let recorded = with_released_names(&recorded);
        let gone: Vec<_> = recorded.difference(&current).collect();
        let new: Vec<_> = current.difference(&recorded).collect();
        assert!(
            gone.is_empty() && new.is_empty(),
            "a message of protocol {protocol} has changed. `dynamo_types::wire::protocol` explains how to extend \
             a released one, and renamed.txt lists renames. UPDATE=1 records an unreleased protocol.\
             \nrecorded: {gone:#?}\nnow: {new:#?}"
        );
    }
}

#[test]
fn unversioned_types_never_change() {
    let first = schemas(Protocol::FIRST, visit_plain);
    assert_eq!(schemas(Protocol::NEWEST, visit_plain), first);
}

#[test]
fn a_record_is_stored_whole_and_a_plain_one_as_in_the_first_release() {
    for seed in 0..300 {
        let record: Record = any(seed);
        assert_eq!(Record::from_canonical_bytes(&record.to_canonical_bytes()).as_ref(), Ok(&record));
        let mut plain = Record { votes: None, typed: None, pins: Pins::default(), retirements: 0, ..record };
        plain.siblings.values_mut().for_each(|sibling| sibling.lineage = None);
        assert_eq!(plain.to_canonical_bytes(), encode_plain(&plain));
        let quarantined = QuarantineEntry { record: Some(plain.into()), ..any(seed) };
        assert_eq!(decode_plain("entry", &encode_plain(&quarantined)), Ok(quarantined));
    }
}

/// Generates one line per sample: its label and its bytes in hex.
struct Sampler(String);

impl Visit for Sampler {
    /// Generates a few thousand values, and keeps those that add coverage.
    fn visit<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, what: &'static str) {
        let mut visited = BTreeSet::new();
        for seed in 0..4_000 {
            let (sample, new) = any_with::<T>(seed);
            if !new.is_subset(&visited) {
                visited.extend(new);
                let bytes = encode_for(Protocol::NEWEST, &sample).unwrap();
                write!(self.0, "{what} ").unwrap();
                bytes.iter().for_each(|byte| write!(self.0, "{byte:02x}").unwrap());
                self.0.push('\n');
            }
        }
    }
}

/// Decodes and re-encodes the samples of a protocol.
struct RoundTrip<'a> {
    protocol: Protocol,
    samples: &'a str,
}

impl Visit for RoundTrip<'_> {
    fn protocol(&self) -> Protocol {
        self.protocol
    }

    fn visit<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, what: &'static str) {
        let of_this = |line: &&str| line.split_once(' ').is_some_and(|(of, _)| of == what);
        let mut count = 0;
        let mut unreadable = Vec::new();
        for line in self.samples.lines().filter(of_this) {
            let digits = line.split_once(' ').unwrap().1;
            let byte = |at: usize| u8::from_str_radix(&digits[at..at + 2], 16).unwrap();
            let bytes: Vec<u8> = (0..digits.len()).step_by(2).map(byte).collect();
            match decode_from::<T>(self.protocol, what, &bytes) {
                Ok(read) => {
                    assert_eq!(encode_for(self.protocol, &read).as_deref(), Ok(&bytes[..]), "{read:?}");
                }
                Err(error) => unreadable.push(format!("{error}: {line}")),
            }
            count += 1;
        }
        assert!(unreadable.is_empty(), "{unreadable:#?}");
        assert!(count > 0, "there are samples of {what}");
    }
}

#[test]
fn recorded_samples_round_trip() {
    for protocol in oldest_first() {
        let samples = recorded(protocol, "samples", || {
            let mut sampling = Sampler(String::new());
            visit_all(&mut sampling);
            sampling.0
        });
        visit_all(&mut RoundTrip { protocol, samples: &samples });
    }
}

/// `dynamo-top` has the samples of the encoding before protocol 3.
#[test]
fn the_reports_in_old_recordings_round_trip() {
    for protocol in (3..Protocol::OLDEST_LIVE.number()).map(Protocol::numbered) {
        let samples = recorded(protocol, "samples", String::new);
        RoundTrip { protocol, samples: &samples }.visit::<QueryResult>("query-answer");
    }
}

/// Round-trips arbitrary values in every protocol, then decodes truncated and corrupted copies.
struct Corruptor;

impl Visit for Corruptor {
    fn visit<T: Serialize + DeserializeOwned + PartialEq + Debug>(&mut self, what: &'static str) {
        for seed in 0..150 {
            let sample: T = any(seed);
            for protocol in Protocol::all() {
                // Skip values that this protocol cannot encode.
                let Ok(bytes) = encode_for(protocol, &sample) else { continue };
                let read: T = decode_from(protocol, what, &bytes).unwrap();
                assert_eq!(encode_for(protocol, &read).as_ref(), Ok(&bytes));
                if protocol == Protocol::NEWEST {
                    assert_eq!(read, sample);
                }
                let at = usize::try_from(seed * 7_919).unwrap() % bytes.len();
                assert!(decode_from::<T>(protocol, what, &bytes[..at]).is_err(), "{what} cut off at {at}");
                let mut changed = bytes.to_vec();
                changed[at] ^= u8::try_from(seed).unwrap() | 1;
                if let Ok(read) = decode_from::<T>(protocol, what, &changed) {
                    encode_for(protocol, &read).unwrap();
                }
            }
        }
    }
}

#[test]
fn values_round_trip_and_corruption_never_panics() {
    visit_all(&mut Corruptor);
}
