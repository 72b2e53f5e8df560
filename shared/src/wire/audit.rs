//! The audit log: a node's administrative changes and rejections, with their author, origin and result.
//!
//! Each line is an [`AuditEntry`] in JSON that contains the hash of the previous line, so [`Chain`] detects
//! modified, removed and inserted lines. The hash covers the line's bytes without its terminator, so lines
//! are transmitted verbatim.
//!
//! A hash chain cannot reveal truncation. To detect that, save the last hash elsewhere.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::Name;
use crate::key::Key;

/// A deletion of many keys that a tool reports. Nodes see only its single deletes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MassDeletion {
    /// The bucket.
    pub bucket: Name,
    /// The prefix that selected the keys. `None`: they come from a list.
    pub prefix: Option<Key>,
    /// How many keys were selected.
    pub keys: u64,
}

impl MassDeletion {
    /// Describes a deletion.
    pub fn new(bucket: Name, prefix: Option<Key>, keys: u64) -> Self {
        Self { bucket, prefix, keys }
    }
}

/// A resolution of many conflicts that a tool reports. Nodes see only its single writes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BulkResolve {
    /// The bucket.
    pub bucket: Name,
    /// The option that chose the result, such as `union`. A merge command could contain secrets, so it is not sent.
    pub strategy: Name,
    /// How many keys were selected.
    pub keys: u64,
}

/// One verbatim line of a node's audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditLine {
    /// The sequence number, for paging. A corrupt line has the number of the previous line.
    pub sequence: u64,
    /// The line without its terminator: an [`AuditEntry`] in JSON, unless it is corrupt.
    pub text: String,
}

/// An audit log entry. `R` is the JSON form of a request.
///
/// `sequence` and `previous` must come first, in this order: [`Chain`] reads them without parsing the rest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEntry<R> {
    /// The line number, starting at 1 and continuing across the node's log files.
    pub sequence: u64,
    /// The hash of the previous line, as 64 hexadecimal digits. All zeros in the first line.
    pub previous: String,
    /// The node's time, in RFC 3339 format and UTC.
    pub at: String,
    /// The same time in Unix milliseconds.
    pub at_ms: u64,
    /// The audited event.
    #[serde(flatten)]
    pub event: AuditEvent<R>,
}

/// An audited event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditEvent<R> {
    /// The kind of event.
    pub kind: AuditKind,
    /// The role and name in the caller's certificate. `None` if the caller is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub who: Option<String>,
    /// The certificate's serial number, in hexadecimal digits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    /// The caller's address. It is verified only if `who` is set.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// A description of the attempted action.
    pub what: String,
    /// The full request, with ids as strings.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub request: Option<R>,
    /// For a response, the sequence number of its request.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub of: Option<u64>,
    /// The metadata version at the time of the request. Zero if the node had none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state_before: Option<u64>,
    /// The metadata version at the time of the response. Zero if the node had none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub state_after: Option<u64>,
    /// `done`, or the error code.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outcome: Option<String>,
    /// A description of the outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The number of identical rejections that were coalesced into this entry.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub times: Option<u64>,
    /// The name of the other node that a note is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
}

/// The kind of an audit log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AuditKind {
    /// An administrative request, logged before it is executed.
    Asked,
    /// The result of a request, logged before the response is sent.
    Answered,
    /// A rejected connection or request.
    Refused,
    /// An event of the log itself, such as a restart or detected corruption.
    Note,
}

/// The `previous` hash of the first line.
pub const NO_PREVIOUS: &str = "0000000000000000000000000000000000000000000000000000000000000000";

/// The leading fields of a line, which link it into the chain.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Link<'a> {
    sequence: u64,
    previous: &'a [u8],
}

impl<'a> Link<'a> {
    fn of(line: &'a [u8]) -> Option<Self> {
        let rest = line.strip_prefix(b"{\"sequence\":")?;
        let comma = rest.iter().position(|&byte| byte == b',')?;
        let (digits, rest) = rest.split_at_checked(comma)?;
        let (previous, rest) = rest.strip_prefix(b",\"previous\":\"")?.split_at_checked(NO_PREVIOUS.len())?;
        let sequence = std::str::from_utf8(digits).ok()?.parse().ok()?;
        (rest.starts_with(b"\"") && line.ends_with(b"}")).then_some(Self { sequence, previous })
    }
}

/// A break in the hash chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Break {
    /// The line is not a valid audit entry.
    NotALine {
        /// The expected sequence number.
        sequence: u64,
    },
    /// Lines are missing or duplicated.
    Gap {
        /// The actual sequence number.
        sequence: u64,
        /// The expected sequence number.
        expected: u64,
    },
    /// The previous line does not match the hash that this line records.
    OtherLineBefore {
        /// The sequence number of the modified line.
        sequence: u64,
    },
}

impl fmt::Display for Break {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotALine { sequence } => {
                write!(f, "line {sequence} is not a valid audit entry")
            }
            Self::Gap { sequence, expected } => {
                write!(f, "expected line {expected}, found line {sequence}")
            }
            Self::OtherLineBefore { sequence } => {
                write!(f, "line {sequence} or the next line was modified after it was written")
            }
        }
    }
}

/// Verifies an audit log's hash chain, line by line.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Chain {
    sequence: u64,
    hash: Option<String>,
}

impl Chain {
    /// The sequence number of the last line, or zero before the first.
    pub fn sequence(&self) -> u64 {
        self.sequence
    }

    /// The `previous` hash that the next line must have.
    pub fn hash(&self) -> &str {
        self.hash.as_deref().unwrap_or(NO_PREVIOUS)
    }

    /// Verifies the next line. Verification can start at any line, but line 1 must have [`NO_PREVIOUS`].
    ///
    /// Each break is reported once: the chain then continues from the line as given.
    pub fn follow(&mut self, line: &[u8]) -> Result<(), Break> {
        let followed = self.check(line);
        self.sequence = match (&followed, Link::of(line)) {
            (_, Some(link)) => link.sequence,
            (_, None) => self.sequence + 1,
        };
        self.hash = Some(hash(line));
        followed
    }

    fn check(&self, line: &[u8]) -> Result<(), Break> {
        let expected = self.sequence + 1;
        let Some(Link { sequence, previous }) = Link::of(line) else {
            return Err(Break::NotALine { sequence: expected });
        };
        if self.hash.is_none() && sequence != 1 {
            return Ok(());
        }
        if sequence != expected {
            return Err(Break::Gap { sequence, expected });
        }
        if previous != self.hash().as_bytes() {
            return Err(Break::OtherLineBefore { sequence: sequence.saturating_sub(1) });
        }
        Ok(())
    }
}

/// The sequence number of a line, or `None` if the line is corrupt.
pub fn sequence_of(line: &[u8]) -> Option<u64> {
    Link::of(line).map(|link| link.sequence)
}

/// The hash of a line, in hexadecimal digits.
fn hash(line: &[u8]) -> String {
    blake3::hash(line).to_hex().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(count: u64) -> Vec<String> {
        let mut chain = Chain::default();
        (1..=count)
            .map(|sequence| {
                let line =
                    format!("{{\"sequence\":{sequence},\"previous\":\"{}\",\"what\":\"x\"}}", chain.hash());
                chain.follow(line.as_bytes()).unwrap();
                line
            })
            .collect()
    }

    fn breaks<'a>(lines: impl IntoIterator<Item = &'a str>) -> Vec<Break> {
        let mut chain = Chain::default();
        lines.into_iter().filter_map(|line| chain.follow(line.as_bytes()).err()).collect()
    }

    #[test]
    fn chain_verifies_from_any_line() {
        let lines = lines(5);
        let all = || lines.iter().map(String::as_str);
        assert_eq!(breaks(all()), []);
        assert_eq!(breaks(all().skip(2)), []);
    }

    #[test]
    fn detects_modified_removed_and_inserted_lines() {
        let lines = lines(5);
        let all = || lines.iter().map(String::as_str);
        let with = |line: &str| {
            let mut corrupt = lines.clone();
            corrupt[2] = line.to_owned();
            breaks(corrupt.iter().map(String::as_str))
        };
        assert_eq!(with(&lines[2].replace('x', "y")), [Break::OtherLineBefore { sequence: 3 }]);
        assert!(with("{}").contains(&Break::NotALine { sequence: 3 }));
        let without = all().filter(|line| *line != lines[2]);
        assert_eq!(breaks(without), [Break::Gap { sequence: 4, expected: 3 }]);
        let doubled = all().chain([lines[4].as_str()]);
        assert_eq!(breaks(doubled), [Break::Gap { sequence: 5, expected: 6 }]);
        let other = lines[0].replace("\"previous\":\"0", "\"previous\":\"1");
        assert_eq!(breaks([other.as_str()]), [Break::OtherLineBefore { sequence: 0 }]);
    }

    #[test]
    fn every_changed_byte_is_found() {
        let lines = lines(2);
        for offset in 0..lines[0].len() {
            let mut changed = lines[0].clone().into_bytes();
            changed[offset] ^= 1;
            let mut chain = Chain::default();
            let first = chain.follow(&changed);
            assert!(first.is_err() || chain.follow(lines[1].as_bytes()).is_err(), "byte {offset}");
        }
    }
}
