//! Entry points for `shared/fuzz`.

use bytes::Bytes;

use super::codec::{self, Error};
use super::decoder::{Decoded, Decoder};
use super::{keyspace, strings, table};
use crate::gateway::memory::{Buffer, Pool};

/// Each command's name and arguments, and the error that closes the connection.
pub fn decode<'a>(
    pieces: impl Iterator<Item = &'a [u8]>,
    is_authenticated: bool,
) -> (Vec<Vec<Bytes>>, Option<String>) {
    let pool = Pool::new(1 << 20);
    let mut decoder = Decoder::new(&pool);
    let mut input = Buffer::new(&pool);
    let mut commands = Vec::new();
    for piece in pieces {
        input.extend(piece);
        loop {
            match decoder.next(&mut input, is_authenticated) {
                Ok(Decoded::Request(request)) => {
                    commands.push([vec![request.name], request.arguments].concat())
                }
                Ok(Decoded::NeedsInput) => break,
                Ok(Decoded::NeedsMemory) => decoder.refuse(Error::busy("no memory")),
                Err(error) => return (commands, Some(error.to_string())),
            }
        }
    }
    drop((decoder, input));
    assert_eq!(pool.used(), 0, "all memory is returned");
    (commands, None)
}

/// Parses the arguments as far as that needs no cluster. An error is the reply that the client gets.
pub fn parse(name: &[u8], args: &[Bytes]) -> Result<(), Bytes> {
    let parsed = table::find(name, args.len()).and_then(|command| {
        command.keys(args).for_each(drop);
        match (command.name, args) {
            ("scan", _) => keyspace::parse_scan(args).map(drop),
            ("keys", [pattern]) => keyspace::pattern(pattern).map(|it| _ = keyspace::matches(it, b"cart:42")),
            ("dynamo.set", _) => strings::parse_set_with_context(args).map(drop),
            _ => command.calls(args).map(drop),
        }
    });
    parsed.map_err(|error| {
        let mut output = Buffer::new(&Pool::new(0));
        codec::encode(&mut output, Err(error), false);
        output.pop()
    })
}
