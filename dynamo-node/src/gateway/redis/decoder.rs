//! Reads commands incrementally. Memory is reserved before an argument is read, and a command that exceeds a limit is skipped and
//! answered with an error, so the connection stays usable. RESP libraries need a whole frame in memory, and can do neither.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use dynamo_types::error::ErrorCode;

use super::codec::{BYTES_MAX, Error, integer};
use super::inline;
use super::table::{self, Command};
use crate::gateway::memory::{Buffer, Charge, Exhausted, Pool};

/// The largest command before the caller has authenticated.
const PRE_AUTH_BYTES_MAX: usize = 4096;

/// The longest inline command, as in Redis.
const LINE_BYTES_MAX: usize = 64 << 10;

/// Redis takes a greater count or length for a protocol error, and does not wait for the rest of the command.
const COUNT_MAX: usize = i32::MAX as usize;
const LENGTH_MAX: usize = 512 << 20;

/// A command as the client sent it.
pub(super) struct Request {
    pub(super) name: Bytes,
    pub(super) command: Result<&'static Command, Error>,
    pub(super) arguments: Vec<Bytes>,
    pub(super) charge: Charge,
    /// The key that a script is ordered by, kept while it waits for admission.
    pub(super) script_key: OnceLock<Option<Bytes>>,
}

impl Request {
    pub(super) fn new(mut args: Vec<Bytes>, refusal: Option<Error>, charge: Charge) -> Self {
        let name = if args.is_empty() { Bytes::new() } else { args.remove(0) };
        let command = refusal.map_or_else(|| table::find(&name, args.len()), Err);
        Self { name, command, arguments: args, charge, script_key: OnceLock::new() }
    }
}

/// The memory used by the arguments.
pub(super) fn size(args: &[Bytes]) -> usize {
    args.iter().map(|arg| arg.len() + size_of::<Bytes>()).sum()
}

pub(super) enum Decoded {
    Request(Request),
    NeedsInput,
    /// Try again later, or [`Decoder::refuse`] the command.
    NeedsMemory,
}

/// The next element that the decoder expects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Expects {
    Command,
    Length,
    /// Memory for an argument of this length.
    Memory(usize),
    /// This many more bytes of an argument.
    Argument(usize),
    LineEnd,
}

pub(super) struct Decoder {
    pool: Arc<Pool>,
    expects: Expects,
    /// How many arguments are not complete yet.
    missing: usize,
    line: Vec<u8>,
    arg: Vec<u8>,
    args: Vec<Bytes>,
    charge: Charge,
    /// Why the rest of the command is skipped.
    refusal: Option<Error>,
}

fn protocol_error(why: &str) -> Error {
    Error::new(format_args!("Protocol error: {why}"))
}

impl Decoder {
    pub(super) fn new(pool: &Arc<Pool>) -> Self {
        Self {
            pool: Arc::clone(pool),
            expects: Expects::Command,
            missing: 0,
            line: Vec::new(),
            arg: Vec::new(),
            args: Vec::new(),
            charge: pool.charge(),
            refusal: None,
        }
    }

    pub(super) fn has_partial_command(&self) -> bool {
        self.expects != Expects::Command || !self.line.is_empty()
    }

    /// The bytes that are reserved for the incomplete command.
    pub(super) fn held(&self) -> usize {
        self.charge.bytes()
    }

    /// Frees the incomplete command. It is answered with this error once the client has sent all of it.
    pub(super) fn refuse(&mut self, error: Error) {
        // The name stays, since a refused WATCH affects the next transaction.
        self.args = self.args.first().filter(|name| name.len() <= 64).cloned().into_iter().collect();
        self.arg = Vec::new();
        self.charge.set(0);
        self.refusal = Some(error);
    }

    /// Decodes the next command. Errors are fatal for the connection.
    pub(super) fn next(&mut self, input: &mut Buffer, is_authenticated: bool) -> Result<Decoded, Error> {
        loop {
            match self.expects {
                Expects::Memory(length) => {
                    if !self.reserve(length, is_authenticated)? {
                        return Ok(Decoded::NeedsMemory);
                    }
                    self.expects = Expects::Argument(length);
                }
                Expects::Argument(0) => self.expects = Expects::LineEnd,
                _ if input.is_empty() => return Ok(Decoded::NeedsInput),
                Expects::Argument(left) => {
                    let piece = input.front().get(..left).unwrap_or(input.front());
                    if self.refusal.is_none() {
                        self.arg.extend_from_slice(piece);
                    }
                    self.expects = Expects::Argument(left - piece.len());
                    input.advance(piece.len());
                }
                Expects::Command | Expects::Length | Expects::LineEnd => {
                    if self.read_line(input, is_authenticated)? && self.parse_line()? {
                        let charge = std::mem::replace(&mut self.charge, self.pool.charge());
                        let args = std::mem::take(&mut self.args);
                        return Ok(Decoded::Request(Request::new(args, self.refusal.take(), charge)));
                    }
                }
            }
        }
    }

    /// Returns whether the argument can be read or skipped now.
    fn reserve(&mut self, length: usize, is_authenticated: bool) -> Result<bool, Error> {
        if self.refusal.is_some() {
            return Ok(true);
        }
        let bytes = length.saturating_add(size_of::<Bytes>());
        let total = self.held().saturating_add(bytes);
        if !is_authenticated && total > PRE_AUTH_BYTES_MAX {
            return Err(protocol_error(&format!(
                "commands are limited to {PRE_AUTH_BYTES_MAX} bytes before AUTH"
            )));
        }
        if total > BYTES_MAX {
            let error = Error::new("the command is larger than 64 MiB and was not executed; split it");
            self.refuse(error.with_code(ErrorCode::ValueTooLong));
            return Ok(true);
        }
        match self.charge.try_grow(bytes) {
            Ok(()) => self.arg = Vec::with_capacity(length),
            Err(Exhausted::Busy) => return Ok(false),
            Err(too_large) => self.refuse(too_large.into()),
        }
        Ok(true)
    }

    /// Returns whether the line is complete.
    fn read_line(&mut self, input: &mut Buffer, is_authenticated: bool) -> Result<bool, Error> {
        let piece = input.front().split_inclusive(|byte| *byte == b'\n').next().unwrap_or_default();
        if self.line.len() + piece.len() > if is_authenticated { LINE_BYTES_MAX } else { PRE_AUTH_BYTES_MAX }
        {
            return Err(protocol_error("too big inline request"));
        }
        self.line.extend_from_slice(piece);
        input.advance(piece.len());
        Ok(self.line.ends_with(b"\n"))
    }

    /// Returns whether the command is complete.
    fn parse_line(&mut self) -> Result<bool, Error> {
        let length = |digits: &[u8], max: usize| {
            let length = usize::try_from(integer(digits.strip_suffix(b"\r\n")?).ok()?).ok()?;
            (length <= max).then_some(length)
        };
        let mut announced = None;
        match (self.expects, self.line.as_slice()) {
            (Expects::Command, [b'*', digits @ ..]) => {
                self.missing =
                    length(digits, COUNT_MAX).ok_or_else(|| protocol_error("invalid multibulk length"))?;
            }
            (Expects::Command, line) => {
                self.args =
                    inline::split(line).ok_or_else(|| protocol_error("unbalanced quotes in request"))?;
                self.line = Vec::new();
                if let Err(exhausted) = self.charge.grow(size(&self.args)) {
                    self.refuse(exhausted.into());
                }
            }
            (Expects::Length, [b'$', digits @ ..]) => {
                announced =
                    Some(length(digits, LENGTH_MAX).ok_or_else(|| protocol_error("invalid bulk length"))?);
            }
            (Expects::Length, _) => return Err(protocol_error("expected '$'")),
            (_, b"\r\n") => {
                self.missing -= 1;
                if self.refusal.is_none() {
                    self.args.push(std::mem::take(&mut self.arg).into());
                }
            }
            _ => return Err(protocol_error("an argument exceeds its bulk length")),
        }
        self.line.clear();
        self.expects = match announced {
            Some(length) => Expects::Memory(length),
            None if self.missing > 0 => Expects::Length,
            None => Expects::Command,
        };
        Ok(self.missing == 0 && (self.refusal.is_some() || !self.args.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::sample::select;
    use proptest::test_runner::RngSeed;

    use super::*;

    /// Decodes `sent` in chunks of `size` bytes, and returns each command's name and arguments.
    fn decode(sent: &[u8], size: usize, is_authenticated: bool) -> Result<Vec<Vec<Bytes>>, Error> {
        let pool = Pool::new(64 << 10);
        let mut decoder = Decoder::new(&pool);
        let mut input = Buffer::new(&pool);
        let mut read = Vec::new();
        for piece in sent.chunks(size) {
            input.extend(piece);
            while let Decoded::Request(request) = decoder.next(&mut input, is_authenticated)? {
                read.push([vec![request.name], request.arguments].concat());
            }
        }
        Ok(read)
    }

    fn pack(args: &[Vec<u8>]) -> Vec<u8> {
        let bulk = |arg: &Vec<u8>| [format!("${}\r\n", arg.len()).as_bytes(), arg, b"\r\n"].concat();
        format!("*{}\r\n", args.len()).bytes().chain(args.iter().flat_map(bulk)).collect()
    }

    #[test]
    fn decoding_is_independent_of_chunking() {
        let sent = b"*3\r\n$3\r\nSET\r\n$0\r\n\r\n$4\r\na\r\nb\r\n\r\n*0\r\nECHO 'a b'\r\n";
        for size in 1..sent.len() {
            assert_eq!(decode(sent, size, false).unwrap(), [vec!["SET", "", "a\r\nb"], vec!["ECHO", "a b"]]);
        }
    }

    #[test]
    fn rejects_nested_oversized_and_malformed_frames() {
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
            assert!(decode(sent.as_bytes(), 100, false).is_err(), "{sent:.20}");
        }
    }

    #[test]
    fn skipped_arguments_are_not_parsed_as_commands() {
        let large = pack(&[b"MSET".into(), b"DEL k\r\n".repeat(20_000), b"DEL k".into()]);
        assert_eq!(decode(&[large, b"PING\r\n".into()].concat(), 999, true).unwrap(), [["MSET"], ["PING"]]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn commands_round_trip(commands in vec(vec(vec(any::<u8>(), 0..20), 1..5), 0..5), size in 1..50_usize) {
            let sent: Vec<u8> = commands.iter().flat_map(|args| pack(args)).collect();
            prop_assert_eq!(decode(&sent, size, true).unwrap(), commands);
        }

        #[test]
        fn invalid_input_is_independent_of_chunking(
            parts in vec(select(&["*1\r\n", "*", "$", "$1\r\n", "9223372036854775807", "0", "a", "\r\n", "\n", "\"", "\\"][..]), 0..12),
        ) {
            let sent = parts.concat();
            prop_assert_eq!(decode(sent.as_bytes(), 1, true), decode(sent.as_bytes(), 1000, true));
        }
    }
}
