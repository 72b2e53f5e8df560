//! Reads commands and writes replies. The library's decoder nests without bound and has no limits, so it is given one argument at a time.

use std::io;

use bytes::{Buf, Bytes, BytesMut};
use redis_protocol::resp2::types::{BytesFrame as Resp2, RangeFrame};
use redis_protocol::resp3::types::BytesFrame as Resp3;
use redis_protocol::{resp2, resp3};
use shared::error::{Failure, Outcome as Known};

/// The most bytes of one command or reply, and of a command before the caller was let in.
pub(super) const BYTES_MAX: usize = 64 << 20;
const STRANGER_BYTES_MAX: usize = 4096;

/// The longest line: a length, or a command that somebody types.
const LINE_BYTES_MAX: usize = 4096;

/// What a command answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Reply {
    Status(&'static str),
    Integer(i64),
    Bulk(Bytes),
    Null,
    Array(Vec<Reply>),
    Map(Vec<(&'static str, Reply)>),
}

pub(super) const OK: Reply = Reply::Status("OK");

/// An error reply, with its code word first.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Error(pub(super) String);

pub(super) type Outcome = Result<Reply, Error>;

impl Reply {
    pub(super) fn text(text: impl Into<String>) -> Self {
        Self::Bulk(text.into().into())
    }

    pub(super) fn number(number: impl TryInto<i64>) -> Self {
        Self::Integer(number.try_into().unwrap_or(i64::MAX))
    }
}

impl Error {
    pub(super) fn new(words: impl std::fmt::Display) -> Self {
        Self(format!("ERR {words}"))
    }

    pub(super) fn syntax() -> Self {
        Self::new("syntax error")
    }
}

impl From<Failure> for Error {
    fn from(failure: Failure) -> Self {
        let word = match failure {
            Failure::NotAuthorised { .. } => "NOPERM",
            _ if failure.outcome() == Known::Unchanged && failure.is_worth_retrying() => "TRYAGAIN",
            _ => "ERR",
        };
        Self(format!("{word} {failure} [{}]", failure.code()))
    }
}

/// An argument as a number.
pub(super) fn integer(word: &[u8]) -> Result<i64, Error> {
    str::from_utf8(word)
        .ok()
        .and_then(|text| text.parse().ok())
        .ok_or_else(|| Error::new("value is not an integer or out of range"))
}

/// An argument as a keyword, and short enough for an error.
pub(super) fn keyword(word: &[u8]) -> String {
    String::from_utf8_lossy(word.get(..64).unwrap_or(word)).to_ascii_uppercase()
}

/// The command that is being read.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    words: Vec<Bytes>,
    missing: usize,
    bytes: usize,
}

impl Decoder {
    pub(super) fn is_begun(&self) -> bool {
        self.missing > 0
    }

    /// The next whole command. After an error nothing more can be read.
    pub(super) fn next(&mut self, input: &mut BytesMut, is_known: bool) -> Result<Option<Vec<Bytes>>, Error> {
        let broken = |why: &str| Error::new(format_args!("Protocol error: {why}"));
        let max = if is_known { BYTES_MAX } else { STRANGER_BYTES_MAX };
        loop {
            let Some(end) = input.iter().take(LINE_BYTES_MAX).position(|byte| *byte == b'\n') else {
                return if input.len() < LINE_BYTES_MAX {
                    Ok(None)
                } else {
                    Err(broken("the line is too long"))
                };
            };
            let line = input.get(..end).unwrap_or_default();
            let length = |digits: &[u8]| usize::try_from(integer(digits.strip_suffix(b"\r")?).ok()?).ok();
            match (self.missing, line) {
                (0, [b'*', digits @ ..]) => {
                    (self.missing, self.bytes) =
                        (length(digits).ok_or_else(|| broken("invalid multibulk length"))?, 0);
                    input.advance(end + 1);
                }
                (0, _) => {
                    let words = shlex::bytes::split(line.trim_ascii())
                        .ok_or_else(|| broken("unbalanced quotes in request"))?;
                    input.advance(end + 1);
                    return Ok(Some(words.into_iter().map(Bytes::from).collect()));
                }
                (_, [b'$', digits @ ..]) => {
                    let bytes = length(digits)
                        .ok_or_else(|| broken("invalid bulk length"))?
                        .saturating_add(self.bytes + size_of::<Bytes>());
                    if bytes > max {
                        return Err(broken(&format!("a command has at most {max} bytes here")));
                    }
                    let decoded =
                        resp2::decode::decode_range(input).map_err(|error| broken(error.details()))?;
                    let Some((RangeFrame::BulkString((from, to)), used)) = decoded else { return Ok(None) };
                    if input.get(to..used) != Some(b"\r\n") {
                        return Err(broken("an argument is longer than was announced"));
                    }
                    // A copy, or the store's cache would keep the connection's whole buffer.
                    self.words.extend(input.get(from..to).map(Bytes::copy_from_slice));
                    input.advance(used);
                    (self.missing, self.bytes) = (self.missing - 1, bytes);
                    if self.missing == 0 {
                        return Ok(Some(std::mem::take(&mut self.words)));
                    }
                }
                _ => return Err(broken("expected '$'")),
            }
        }
    }
}

pub(super) fn encode(output: &mut BytesMut, outcome: Outcome, is_resp3: bool) -> io::Result<()> {
    let encoded = match outcome {
        Ok(reply) if is_resp3 => resp3::encode::complete::extend_encode(output, &as_resp3(reply), false),
        Ok(reply) => resp2::encode::extend_encode(output, &as_resp2(reply), false),
        // The same in both versions. A line end in it would begin another reply.
        Err(Error(words)) => resp2::encode::extend_encode(
            output,
            &Resp2::Error(words.replace(char::is_control, " ").into()),
            false,
        ),
    };
    // The library may reserve a byte too many for a long number.
    encoded.map(|end| output.truncate(end)).map_err(|error| io::Error::other(error.to_string()))
}

fn as_resp2(reply: Reply) -> Resp2 {
    match reply {
        Reply::Status(word) => Resp2::SimpleString(word.into()),
        Reply::Integer(number) => Resp2::Integer(number),
        Reply::Bulk(bytes) => Resp2::BulkString(bytes),
        Reply::Null => Resp2::Null,
        Reply::Array(all) => Resp2::Array(all.into_iter().map(as_resp2).collect()),
        Reply::Map(all) => Resp2::Array(
            all.into_iter().flat_map(|(name, value)| [Reply::text(name), value]).map(as_resp2).collect(),
        ),
    }
}

fn as_resp3(reply: Reply) -> Resp3 {
    let attributes = None;
    match reply {
        Reply::Status(word) => Resp3::SimpleString { data: word.into(), attributes },
        Reply::Integer(data) => Resp3::Number { data, attributes },
        Reply::Bulk(data) => Resp3::BlobString { data, attributes },
        Reply::Null => Resp3::Null,
        Reply::Array(all) => Resp3::Array { data: all.into_iter().map(as_resp3).collect(), attributes },
        Reply::Map(all) => Resp3::Map {
            data: all
                .into_iter()
                .map(|(name, value)| (as_resp3(Reply::text(name)), as_resp3(value)))
                .collect(),
            attributes,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn commands_are_the_same_wherever_the_bytes_are_cut() {
        let sent = b"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$4\r\na\r\nb\r\nECHO 'a b'\r\n";
        for size in 1..sent.len() {
            let (mut decoder, mut input, mut read) = (Decoder::default(), BytesMut::new(), Vec::new());
            for piece in sent.chunks(size) {
                input.extend_from_slice(piece);
                read.extend(std::iter::from_fn(|| decoder.next(&mut input, false).unwrap()));
            }
            assert_eq!(read, [vec!["SET", "", "a\r\nb"], vec!["ECHO", "a b"]]);
        }
    }

    #[test]
    fn what_is_nested_too_long_or_miscounted_is_refused_before_it_is_kept() {
        let many = format!("*999999\r\n{}", "$0\r\n\r\n".repeat(200));
        for sent in [
            "*1\r\n*1\r\n",
            "*1\r\n$5000\r\n",
            "*1\r\n$-1\r\n",
            "*1\r\n$1\r\nabc\r\n",
            "*x\r\n",
            &"a".repeat(5000),
            &many,
        ] {
            assert!(Decoder::default().next(&mut sent.into(), false).is_err(), "{sent:.20}");
        }
    }

    #[test]
    fn numbers_are_written_exactly() {
        for number in [0, -1, -2, 10, 999_999_999_999_999_999, i64::MAX] {
            let mut output = BytesMut::new();
            [false, true]
                .into_iter()
                .for_each(|is_resp3| encode(&mut output, Ok(Reply::Integer(number)), is_resp3).unwrap());
            assert_eq!(output, format!(":{number}\r\n").repeat(2));
        }
    }
}
