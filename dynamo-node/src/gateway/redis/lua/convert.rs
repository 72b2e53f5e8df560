//! Converts between Lua values and Redis arguments and replies. Lua shares strings and tables, so every copy is limited.

use bytes::Bytes;
use mlua::{IntoLua, Lua, Table, Value};

use super::{Budget, Error, MEMORY_BYTES_MAX, Reply};

const DEPTH_MAX: usize = 64;
const LINE_BYTES_MAX: usize = 1024;

/// The text of an error or status.
pub(super) fn line(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes.get(..LINE_BYTES_MAX).unwrap_or(bytes)).into_owned()
}

/// The arguments of `redis.call`; `None` if one is neither a string nor a number.
pub(super) fn words(table: &Table, count: usize) -> mlua::Result<Option<Vec<Bytes>>> {
    let (mut words, mut copied) = (Vec::new(), Copied(0));
    for index in 1..=count {
        words.push(match table.raw_get(index)? {
            Value::String(text) => copied.bytes(&text.as_bytes())?,
            Value::Integer(number) => number.to_string().into(),
            Value::Number(number) => number.to_string().into(),
            _ => return Ok(None),
        });
    }
    Ok(Some(words))
}

pub(super) fn to_lua(lua: &Lua, reply: Reply, budget: &Budget) -> mlua::Result<Value> {
    budget.check()?;
    match reply {
        Reply::Integer(number) => number.into_lua(lua),
        Reply::Bulk(bytes) => lua.create_string(bytes).map(Value::String),
        Reply::Status(word) => lua.create_table_from([("ok", word)]).map(Value::Table),
        Reply::Error(Error(text)) => lua.create_table_from([("err", text)]).map(Value::Table),
        Reply::Array(replies) => sequence(lua, replies, budget),
        // Scripts see the replies of RESP2.
        Reply::Set(members) => sequence(lua, members.into_iter().map(Reply::Bulk), budget),
        Reply::Map(all) | Reply::Pairs(all) => {
            sequence(lua, all.into_iter().flat_map(|(name, value)| [Reply::Bulk(name), value]), budget)
        }
        _ => Ok(Value::Boolean(false)),
    }
}

fn sequence(lua: &Lua, replies: impl IntoIterator<Item = Reply>, budget: &Budget) -> mlua::Result<Value> {
    let table = lua.create_table()?;
    replies.into_iter().try_for_each(|reply| table.raw_push(to_lua(lua, reply, budget)?))?;
    Ok(Value::Table(table))
}

pub(super) fn to_reply(value: &Value) -> mlua::Result<Reply> {
    Copied(0).reply(value, 0)
}

/// The bytes taken out of the interpreter.
struct Copied(usize);

impl Copied {
    fn add(&mut self, bytes: usize) -> mlua::Result<()> {
        self.0 += bytes;
        if self.0 > MEMORY_BYTES_MAX { Err(mlua::Error::MemoryError(String::new())) } else { Ok(()) }
    }

    fn bytes(&mut self, bytes: &[u8]) -> mlua::Result<Bytes> {
        self.add(bytes.len()).map(|()| Bytes::copy_from_slice(bytes))
    }

    #[expect(clippy::cast_possible_truncation, reason = "Redis truncates numbers too")]
    fn reply(&mut self, value: &Value, depth: usize) -> mlua::Result<Reply> {
        // Vectors grow by doubling.
        self.add(2 * size_of::<Reply>())?;
        Ok(match value {
            Value::Boolean(true) => Reply::Integer(1),
            Value::Integer(number) => Reply::number(*number),
            Value::Number(number) => Reply::Integer(*number as i64),
            Value::String(text) => Reply::Bulk(self.bytes(&text.as_bytes())?),
            Value::Table(_) if depth == DEPTH_MAX => {
                return Err(mlua::Error::runtime("the reply is nested too deeply"));
            }
            Value::Table(table) => match (table.raw_get("err")?, table.raw_get("ok")?) {
                (Value::String(text), _) => Reply::Error(Error(line(&self.bytes(&text.as_bytes())?))),
                (_, Value::String(text)) => Reply::Line(line(&self.bytes(&text.as_bytes())?)),
                _ => Reply::Array(
                    table
                        .sequence_values()
                        .map(|value| self.reply(&value?, depth + 1))
                        .collect::<Result<_, _>>()?,
                ),
            },
            _ => Reply::Null,
        })
    }
}
