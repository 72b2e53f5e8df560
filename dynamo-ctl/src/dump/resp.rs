//! Keys as the Redis commands that recreate them, in the input format of `redis-cli --pipe`.

use dynamo_types::key::{Key, Value};
use dynamo_types::wire::types::Collection;
use dynamo_types::wire::update::Contents;

use super::line::Header;
use crate::units::finite_expiry;

/// Identifies the export, so that it can be resumed.
pub fn header(header: &Header) -> Vec<u8> {
    redis::cmd("ECHO").arg(format!("dynamo export {}", header.export)).get_packed_command()
}

/// The commands for one key; `None` if it has no value. They form a transaction, so that a truncated export
/// leaves no key without its deadline.
pub fn record(database: Option<usize>, key: &Key, contents: &Contents) -> Result<Option<Vec<u8>>, String> {
    let mut commands = redis::pipe();
    let key = key.as_bytes();
    // Repeated for each key, since pages of different buckets are interleaved.
    if let Some(database) = database {
        commands.cmd("SELECT").arg(database);
    }
    commands.cmd("MULTI");
    let expires_ms =
        match contents {
            Contents::Absent => return Ok(None),
            Contents::Value(value, expires_ms) => {
                commands.cmd("SET").arg(key).arg(value.as_bytes());
                expires_ms
            }
            Contents::Collection(collection, expires_ms) => {
                let (command, arguments): (_, Vec<&Value>) = match collection {
                    Collection::Set(members) => ("SADD", members.iter().collect()),
                    Collection::Map(fields) => ("HSET", fields.iter().flat_map(<[_; 2]>::from).collect()),
                    _ => return Err("Redis has no such type".to_owned()),
                };
                commands.cmd("DEL").arg(key).cmd(command).arg(key);
                for argument in arguments {
                    commands.arg(argument.as_bytes());
                }
                expires_ms
            }
            _ => return Err(
                "it has siblings, which Redis cannot store; merge them with `dynamo-ctl conflict resolve`"
                    .to_owned(),
            ),
        };
    if let Some(expires_ms) = finite_expiry(*expires_ms) {
        commands.cmd("PEXPIREAT").arg(key).arg(expires_ms.min(i64::MAX.cast_unsigned()));
    }
    Ok(Some(commands.cmd("EXEC").get_packed_pipeline()))
}
