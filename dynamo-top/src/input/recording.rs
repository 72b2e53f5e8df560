//! The recording format: JSON lines, with a header followed by one line per response in arrival order.
//!
//! ```json
//! {"format":"dynamo-recording","version":1,"wire":"dynamo-look/4","profile":"prod","began_ms":1795392000000,"addresses":["10.0.0.1:7401"]}
//! {"at_ms":1795392000042,"from":"10.0.0.1:7401","reports":"ARcB..."}
//! {"at_ms":1795392000950,"from":"10.0.0.2:7401","silent":"no response within 2s"}
//! ```
//!
//! | field | meaning |
//! |---|---|
//! | `format`, `version` | as shown; readers reject other values and ignore unknown fields |
//! | `wire` | the protocol and version that encode the responses |
//! | `profile` | the profile used for recording |
//! | `addresses` | the nodes polled initially |
//! | `host`, `authority` | the recording host and its CA directory; optional |
//! | `began_ms`, `at_ms` | Unix milliseconds on the recording host; never decreasing |
//! | `from` | the node's address |
//! | `reports` | [`Report`](dynamo_types::wire::control::Report)s in wire encoding, as base64 |
//! | `scan` | a [`Scan`](super::poller::Scan) for the largest keys, encoded likewise; optional |
//! | `silent` | replaces `reports` if the request failed: the error text |
//! | `seen` | only from releases 0.1 to 0.3: one response in their encoding (see `migration`), which precedes any `reports` |
//!
//! A recording contains key names, but no values.
//!
//! A truncated recording is valid up to its last complete line.

use std::borrow::Cow;
use std::net::SocketAddr;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use dynamo_ops::findings::Viewpoint;
use dynamo_types::wire::protocol::{Protocol, decode_from};
use dynamo_types::wire::{self, NotAMessage, Plane};
use serde::{Deserialize, Serialize};

use crate::input::migration::{decode_reports, decode_seen};
use crate::input::poller::Response;

/// The value of the header's `format` field.
const FORMAT: &str = "dynamo-recording";

/// The format version.
const VERSION: u32 = 1;

/// An invalid line in a recording.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ParseError {
    /// Invalid JSON, or missing or invalid fields.
    #[error("{0}")]
    Malformed(String),
    /// An unsupported format, version or protocol.
    #[error("unsupported format {found}; expected {FORMAT} version {VERSION} with {wire} or older", wire = wire_name())]
    Unsupported {
        /// The format that the header declares.
        found: String,
    },
}

/// The first line of a recording.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    format: String,
    version: u32,
    wire: String,
    /// The profile used for recording.
    pub profile: String,
    /// The Unix time at which recording started.
    pub began_ms: u64,
    /// The seed addresses. Other nodes are discovered from responses.
    pub addresses: Vec<SocketAddr>,
    /// The recording host.
    #[serde(default)]
    pub host: String,
    /// The CA directory on that host.
    #[serde(default)]
    pub authority: Option<String>,
}

/// The borrowed fields are empty if absent.
#[derive(Debug, Serialize, Deserialize)]
struct Line<'a> {
    at_ms: u64,
    from: SocketAddr,
    #[serde(borrow, skip_serializing_if = "str::is_empty", default)]
    seen: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    silent: Option<String>,
    #[serde(borrow, skip_serializing_if = "str::is_empty", default)]
    reports: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none", default)]
    scan: Option<String>,
}

impl Header {
    /// A header for the current format and protocol.
    pub fn new(profile: String, began_ms: u64, addresses: Vec<SocketAddr>) -> Self {
        Self {
            format: FORMAT.to_owned(),
            version: VERSION,
            wire: wire_name(),
            profile,
            began_ms,
            addresses,
            host: String::new(),
            authority: None,
        }
    }

    /// The facts about the recording host that suggested commands depend on.
    pub fn viewpoint(&self) -> Viewpoint {
        Viewpoint {
            host: self.host.clone(),
            authority_dir: self.authority.as_ref().map(Into::into),
            ..Viewpoint::default()
        }
    }

    /// Serializes the header, without a trailing newline.
    pub fn write(&self) -> String {
        json(self)
    }

    /// Parses and validates a header line.
    pub fn read(line: &str) -> Result<Self, ParseError> {
        let header: Self = serde_json::from_str(line).map_err(malformed)?;
        if header.format != FORMAT || header.version != VERSION || header.protocol().is_none() {
            let found = format!("{} version {} with {}", header.format, header.version, header.wire);
            return Err(ParseError::Unsupported { found });
        }
        Ok(header)
    }

    /// The protocol that encodes the responses, or `None` if it is unsupported.
    pub fn protocol(&self) -> Option<Protocol> {
        let (plane, protocol) = Plane::from_alpn(self.wire.as_bytes())?;
        (plane == Plane::Status).then_some(protocol)
    }
}

/// Serializes a response, without a trailing newline.
pub fn write(response: &Response) -> String {
    let Response { at_ms, from, answer, scan, versions: _ } = response;
    let reports = answer.as_ref().map(|reports| STANDARD.encode(wire::encode(reports)).into());
    let silent = answer.as_ref().err().cloned();
    let reports = reports.unwrap_or_default();
    let scan = scan.as_ref().map(|scan| STANDARD.encode(wire::encode(scan)));
    json(&Line { at_ms: *at_ms, from: *from, seen: "".into(), silent, reports, scan })
}

/// Parses a response line encoded with `protocol`.
pub fn read(protocol: Protocol, line: &str) -> Result<Response, ParseError> {
    let line: Line<'_> = serde_json::from_str(line).map_err(malformed)?;
    if line.silent.is_some() != (line.seen.is_empty() && line.reports.is_empty()) {
        return Err(malformed("expected exactly one of `reports` and `silent`"));
    }
    let mut reports = Vec::from_iter(decode(&line.seen, |bytes| decode_seen(protocol, bytes))?);
    reports.append(&mut decode(&line.reports, |bytes| decode_reports(protocol, bytes))?.unwrap_or_default());
    let scan = decode(&line.scan.unwrap_or_default(), |bytes| decode_from(protocol, "scan", bytes))?;
    Ok(Response { scan, ..Response::new(line.at_ms, line.from, line.silent.map_or(Ok(reports), Err)) })
}

/// `None` if the field is empty.
fn decode<T>(base64: &str, read: impl Fn(&[u8]) -> Result<T, NotAMessage>) -> Result<Option<T>, ParseError> {
    let bytes = STANDARD.decode(base64).map_err(malformed)?;
    (!bytes.is_empty()).then(|| read(&bytes).map_err(malformed)).transpose()
}

fn wire_name() -> String {
    String::from_utf8_lossy(&Plane::Status.alpn(Protocol::NEWEST)).into_owned()
}

#[expect(clippy::needless_pass_by_value, reason = "as `map_err` wants it")]
fn malformed(error: impl ToString) -> ParseError {
    ParseError::Malformed(error.to_string())
}

/// # Panics
/// Never: these types hold strings and numbers only.
fn json(line: &impl Serialize) -> String {
    serde_json::to_string(line).expect("strings and numbers are JSON")
}

#[cfg(test)]
mod tests {
    use dynamo_types::wire::control::Report;

    use super::*;

    fn from() -> SocketAddr {
        "127.0.0.1:7401".parse().unwrap()
    }

    #[test]
    fn header_and_responses_round_trip() {
        let header = Header::new("prod".into(), 7, vec![from()]);
        assert_eq!(Header::read(&header.write()), Ok(header));
        for answer in [Ok(vec![Report::Transfers(Vec::new())]), Err("no answer".to_owned())] {
            let response = Response::new(9, from(), answer);
            assert_eq!(read(Protocol::NEWEST, &write(&response)), Ok(response));
        }
    }

    #[test]
    fn rejects_unknown_versions_and_malformed_lines() {
        let other =
            Header::new("prod".into(), 7, vec![from()]).write().replace("\"version\":1", "\"version\":2");
        let error = Header::read(&other).unwrap_err();
        assert!(error.to_string().contains("dynamo-recording version 2"), "{error}");
        for invalid in ["", "{}", "{\"at_ms\":1,\"from\":\"127.0.0.1:1\"}"] {
            assert!(read(Protocol::NEWEST, invalid).is_err(), "{invalid}");
            assert!(Header::read(invalid).is_err(), "{invalid}");
        }
        let bad = "{\"at_ms\":1,\"from\":\"127.0.0.1:1\",\"seen\":\"AA==\",\"silent\":\"x\"}";
        assert!(read(Protocol::NEWEST, bad).is_err());
        assert!(read(Protocol::NEWEST, "{\"at_ms\":1,\"from\":\"127.0.0.1:1\",\"seen\":\"/w==\"}").is_err());
    }

    #[test]
    fn header_selects_the_protocol() {
        let header = Header::new("prod".into(), 7, vec![from()])
            .write()
            .replace(&format!("look/{}", Protocol::NEWEST), "look/1");
        assert_eq!(Header::read(&header).unwrap().protocol(), Some(Protocol::FIRST));
        for unknown in ["look/99", "admin/1", "h3"] {
            assert!(Header::read(&header.replace("look/1", unknown)).is_err(), "{unknown}");
        }
    }

    #[test]
    fn ignores_unknown_fields() {
        assert!(
            read(Protocol::NEWEST, "{\"at_ms\":1,\"from\":\"127.0.0.1:1\",\"silent\":\"x\",\"zone\":7}")
                .is_ok()
        );
    }

    proptest::proptest! {
        #![proptest_config(seeded())]

        #[test]
        fn parsing_never_panics(at in 0_usize..400, with: char, text: String) {
            let response = Response::new(9, from(), Ok(vec![Report::Transfers(Vec::new())]));
            for line in [write(&response), Header::new("prod".into(), 7, vec![from()]).write()] {
                let mut changed: Vec<char> = line.chars().collect();
                let at = at % changed.len();
                changed[at] = with;
                let changed: String = changed.into_iter().collect();
                for line in [&changed, &line[..at], &text] {
                    let _ = (read(Protocol::NEWEST, line), read(Protocol::FIRST, line), Header::read(line));
                }
            }
        }
    }

    fn seeded() -> proptest::test_runner::Config {
        let rng_seed = proptest::test_runner::RngSeed::Fixed(14);
        proptest::test_runner::Config { rng_seed, failure_persistence: None, ..Default::default() }
    }
}
