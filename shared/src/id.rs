//! Strongly typed ids and names.
//!
//! This module generates no ids: callers supply the random bits.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// A string is not a valid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{text}` is not a valid {what}: expected {digits} hexadecimal digits")]
pub struct NotAnId {
    /// The input.
    pub text: String,
    /// The expected kind of id.
    pub what: &'static str,
    /// The expected number of hexadecimal digits.
    pub digits: usize,
}

macro_rules! hex_id {
    ($(#[$doc:meta])* $name:ident, $inner:ty, $digits:literal, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        pub struct $name(pub $inner);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!("{:0", $digits, "x}"), self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, concat!(stringify!($name), "({:0", $digits, "x})"), self.0)
            }
        }

        impl FromStr for $name {
            type Err = NotAnId;

            fn from_str(text: &str) -> Result<Self, NotAnId> {
                let wrong = || NotAnId { text: text.to_owned(), what: $what, digits: $digits };
                if text.len() != $digits || !text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
                    return Err(wrong());
                }
                <$inner>::from_str_radix(text, 16).map(Self).map_err(|_| wrong())
            }
        }
    };
}

hex_id!(
    /// A cluster id: 128 random bits, generated with the cluster's CA.
    ClusterId,
    u128,
    32,
    "cluster id"
);
hex_id!(
    /// A node id: 64 random bits, generated with the node's certificate and stored in it.
    NodeId,
    u64,
    16,
    "node id"
);
hex_id!(
    /// A bucket id: 64 random bits, generated when the bucket is created. It is never reused.
    BucketId,
    u64,
    16,
    "bucket id"
);
hex_id!(
    /// A plan id: a 64-bit hash of the initial ring, the changes and the resulting ring.
    PlanId,
    u64,
    16,
    "plan id"
);
hex_id!(
    /// The id of a ring change: 64 random bits, generated when its plan is committed.
    OperationId,
    u64,
    16,
    "operation id"
);
hex_id!(
    /// A request id: up to 128 random bits. Retries reuse it (rule P3).
    RequestId,
    u128,
    32,
    "request id"
);

impl RequestId {
    /// Creates an id from 77 of the random bits, so that it takes 11 bytes in a record instead of 19.
    ///
    /// An id only has to differ from the hundred or so that its key retains. At a million puts a second, a
    /// collision occurs once in 40 million years.
    pub fn short(random: u128) -> Self {
        Self(random >> (u128::BITS - 77))
    }
}

/// A node's incarnation number: a persistent counter that is incremented at every start.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Boot(pub u64);

impl Boot {
    /// The next incarnation number.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Boot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The name of a node, a cluster, a bucket or a profile: 1 to 63 of `a-z A-Z 0-9 . _ -`, starting with a letter or digit.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Name(String);

/// A string is not a valid [`Name`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "`{0}` is not a valid name: use 1 to 63 letters, digits, `.`, `_` or `-`, starting with a letter or digit"
)]
pub struct NotAName(pub String);

impl Name {
    /// The name as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl TryFrom<String> for Name {
    type Error = NotAName;

    fn try_from(text: String) -> Result<Self, NotAName> {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
        let starts_well = text.bytes().next().is_some_and(|byte| byte.is_ascii_alphanumeric());
        if starts_well && text.len() <= 63 && text.bytes().all(allowed) {
            Ok(Self(text))
        } else {
            Err(NotAName(text))
        }
    }
}

impl FromStr for Name {
    type Err = NotAName;

    fn from_str(text: &str) -> Result<Self, NotAName> {
        Self::try_from(text.to_owned())
    }
}

impl From<Name> for String {
    fn from(name: Name) -> Self {
        name.0
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.0, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn id_round_trips_through_text() {
        let id = NodeId(0xbeef);
        assert_eq!(id.to_string(), "000000000000beef");
        assert_eq!(id.to_string().parse(), Ok(id));
    }

    #[test]
    fn rejects_id_with_wrong_length_or_sign() {
        for text in ["", "beef", "+00000000000beef", "000000000000beefg", "00000000000000000"] {
            assert!(text.parse::<NodeId>().is_err(), "{text}");
        }
    }

    #[test]
    fn validates_name_length_and_characters() {
        for good in ["a", "node-1", "eu.west_2", "9"] {
            assert!(good.parse::<Name>().is_ok(), "{good}");
        }
        for bad in ["", "-a", ".a", "a b", "a/b", "ü", &"a".repeat(64)] {
            assert!(bad.parse::<Name>().is_err(), "{bad}");
        }
    }
}
