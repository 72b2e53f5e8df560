//! Replies and their encoding, and arguments as numbers and keywords.

use std::fmt::NumBuffer;

use bytes::Bytes;

pub(super) use super::error::{Error, Prefix};
use crate::gateway::memory::Buffer;

/// The size limit of a command, transaction or reply.
pub(super) const BYTES_MAX: usize = 64 << 20;

/// A RESP reply.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reply {
    Status(&'static str),
    Integer(i64),
    Bulk(Bytes),
    Null,
    Array(Vec<Reply>),
    /// The reply to an `EXEC` whose watched key has changed.
    NullArray,
    /// A status that a script returns.
    Line(String),
    /// An error that a script returns, or one inside an array.
    Error(Error),
    /// An array in RESP2.
    Set(Vec<Bytes>),
    /// A flat array in RESP2.
    Map(Vec<(Bytes, Reply)>),
    /// An array of pairs in RESP3, and a flat one in RESP2.
    Pairs(Vec<(Bytes, Reply)>),
    /// A string in RESP2.
    Double(String),
    /// A string in RESP2. It has no line breaks.
    BigNumber(String),
    /// A format and a text. Only the text in RESP2.
    Verbatim([u8; 3], Bytes),
    /// A script's set, whose members have any type.
    MixedSet(Vec<Reply>),
    /// A script's map, whose keys have any type. Keys and values alternate.
    MixedMap(Vec<Reply>),
}

pub(super) const OK: Reply = Reply::Status("OK");

pub(super) type Outcome = Result<Reply, Error>;

impl Reply {
    fn size(&self) -> usize {
        size_of::<Self>()
            + match self {
                Self::Bulk(bytes) | Self::Verbatim(_, bytes) => bytes.len(),
                Self::Line(text) | Self::Double(text) | Self::BigNumber(text) => text.len(),
                Self::Error(error) => error.message.len(),
                Self::Array(all) | Self::MixedSet(all) | Self::MixedMap(all) => {
                    all.iter().map(Self::size).sum()
                }
                Self::Set(members) => members.iter().map(|member| size_of::<Bytes>() + member.len()).sum(),
                Self::Map(all) | Self::Pairs(all) => {
                    all.iter().map(|(name, value)| size_of::<Bytes>() + name.len() + value.size()).sum()
                }
                _ => 0,
            }
    }

    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Bulk(text.into().into())
    }

    pub(super) fn map(all: impl IntoIterator<Item = (&'static str, Self)>) -> Self {
        Self::Map(all.into_iter().map(|(name, value)| (name.into(), value)).collect())
    }

    pub(super) fn number(number: impl TryInto<i64>) -> Self {
        Self::Integer(number.try_into().unwrap_or(i64::MAX))
    }
}

/// An argument as a number. Unlike in Redis, it may have a plus sign and leading zeros.
pub(super) fn integer(arg: &[u8]) -> Result<i64, Error> {
    str::from_utf8(arg)
        .ok()
        .and_then(|text| text.parse().ok())
        .ok_or_else(|| Error::new("value is not an integer or out of range"))
}

/// An argument in upper case, truncated to fit in an error message.
pub(super) fn keyword(arg: &[u8]) -> String {
    String::from_utf8_lossy(arg.get(..64).unwrap_or(arg)).to_ascii_uppercase()
}

/// Roughly the memory that a reply takes.
pub(super) fn size(outcome: &Outcome) -> usize {
    outcome.as_ref().map_or_else(|error| error.message.len(), Reply::size)
}

/// Frees each element of an array as it is written, so a large reply is never held twice.
pub(super) fn encode(output: &mut Buffer, outcome: Outcome, is_resp3: bool) {
    let mut line =
        |kind: char, text: &dyn std::fmt::Display| output.extend(format!("{kind}{text}\r\n").as_bytes());
    match outcome {
        // A line break in the message would start another reply.
        Err(error) | Ok(Reply::Error(error)) => line('-', &error.to_string().replace(char::is_control, " ")),
        Ok(Reply::Line(message)) => line('+', &message.replace(char::is_control, " ")),
        Ok(Reply::Status(status)) => line('+', &status),
        Ok(Reply::Integer(number)) => line(':', &number),
        Ok(Reply::Null | Reply::NullArray) if is_resp3 => line('_', &""),
        Ok(Reply::Null) => line('$', &-1),
        Ok(Reply::Double(digits)) if is_resp3 => line(',', &digits),
        Ok(Reply::BigNumber(digits)) if is_resp3 => line('(', &digits),
        Ok(Reply::Double(digits) | Reply::BigNumber(digits)) => {
            encode(output, Ok(Reply::text(digits)), is_resp3);
        }
        Ok(Reply::Verbatim(format, bytes)) if is_resp3 => {
            line('=', &(format.len() + 1 + bytes.len()));
            for part in [&format[..], b":", &bytes[..], b"\r\n"] {
                output.extend(part);
            }
        }
        Ok(Reply::Bulk(bytes) | Reply::Verbatim(_, bytes)) => {
            // A large collection has thousands of these, so they avoid the allocation of `line`.
            let mut digits = NumBuffer::new();
            let length = bytes.len().format_into(&mut digits);
            for part in [b"$", length.as_bytes(), b"\r\n", &bytes, b"\r\n"] {
                output.extend(part);
            }
        }
        Ok(Reply::NullArray) => line('*', &-1),
        Ok(Reply::MixedSet(all)) if is_resp3 => {
            line('~', &all.len());
            all.into_iter().for_each(|reply| encode(output, Ok(reply), is_resp3));
        }
        Ok(Reply::MixedMap(all)) if is_resp3 => {
            line('%', &(all.len() / 2));
            all.into_iter().for_each(|reply| encode(output, Ok(reply), is_resp3));
        }
        Ok(Reply::Array(all) | Reply::MixedSet(all) | Reply::MixedMap(all)) => {
            line('*', &all.len());
            all.into_iter().for_each(|reply| encode(output, Ok(reply), is_resp3));
        }
        Ok(Reply::Set(members)) => {
            line(if is_resp3 { '~' } else { '*' }, &members.len());
            members.into_iter().for_each(|member| encode(output, Ok(Reply::Bulk(member)), is_resp3));
        }
        Ok(Reply::Pairs(all)) if is_resp3 => {
            line('*', &all.len());
            for (name, value) in all {
                encode(output, Ok(Reply::Array(vec![Reply::Bulk(name), value])), is_resp3);
            }
        }
        Ok(Reply::Map(all) | Reply::Pairs(all)) => {
            let (kind, count) = if is_resp3 { ('%', all.len()) } else { ('*', 2 * all.len()) };
            line(kind, &count);
            for reply in all.into_iter().flat_map(|(name, value)| [Reply::Bulk(name), value]) {
                encode(output, Ok(reply), is_resp3);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::gateway::memory::Pool;

    /// In RESP2, then in RESP3.
    fn encoded(outcome: &Outcome) -> Bytes {
        let mut output = Buffer::new(&Pool::new(0));
        [false, true].into_iter().for_each(|is_resp3| encode(&mut output, outcome.clone(), is_resp3));
        output.pop()
    }

    #[test]
    fn numbers_are_written_exactly() {
        for number in [0, -1, -2, 10, 999_999_999_999_999_999, i64::MAX] {
            assert_eq!(encoded(&Ok(Reply::Integer(number))), format!(":{number}\r\n").repeat(2));
        }
    }

    #[test]
    fn maps_and_nulls_follow_the_protocol_version_and_errors_stay_on_one_line() {
        assert_eq!(
            encoded(&Ok(Reply::map([("a", Reply::Null)]))),
            "*2\r\n$1\r\na\r\n$-1\r\n%1\r\n$1\r\na\r\n_\r\n"
        );
        assert_eq!(encoded(&Err(Error::new("a\r\n+OK"))), "-ERR a  +OK\r\n".repeat(2));
    }
}
