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
pub(super) fn args(
    lua: &Lua,
    table: &Table,
    count: usize,
    budget: &Budget,
) -> mlua::Result<Option<Vec<Bytes>>> {
    let mut args = Vec::new();
    let mut copied = Copied(lua.used_memory(), budget);
    for index in 1..=count {
        args.push(match table.raw_get(index)? {
            Value::String(text) => copied.bytes(&text.as_bytes())?,
            // Redis drops the sign of a negative zero, which INCR would not accept.
            Value::Number(0.0) => Bytes::from_static(b"0"),
            other => match digits(&other) {
                Some(digits) => digits.into(),
                None => return Ok(None),
            },
        });
    }
    Ok(Some(args))
}

pub(super) fn to_lua(lua: &Lua, reply: Reply, budget: &Budget) -> mlua::Result<Value> {
    budget.check()?;
    match reply {
        Reply::Integer(number) => number.into_lua(lua),
        Reply::Bulk(bytes) => lua.create_string(bytes).map(Value::String),
        Reply::Status(status) => lua.create_table_from([("ok", status)]).map(Value::Table),
        Reply::Error(error) => lua.create_table_from([("err", error.to_string())]).map(Value::Table),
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

pub(super) fn to_reply(value: &Value, budget: &Budget) -> mlua::Result<Reply> {
    Copied(0, budget).reply(value, 0)
}

/// The number of bytes copied out of the interpreter, and the budget that limits the time spent.
struct Copied<'a>(usize, &'a Budget);

impl Copied<'_> {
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
            Value::Table(table) => self.table(table, depth + 1)?,
            _ => Reply::Null,
        })
    }

    /// A table is an array, unless one of its fields names another type.
    fn table(&mut self, table: &Table, depth: usize) -> mlua::Result<Reply> {
        self.1.check()?;
        let mut all = Vec::new();
        Ok(if let Some(text) = self.field(table, "err")? {
            Reply::Error(Error::decode(&line(&text)))
        } else if let Some(text) = self.field(table, "ok")? {
            Reply::Line(line(&text))
        } else if let Some(digits) = digits(&table.raw_get("double")?) {
            self.add(digits.len())?;
            Reply::Double(digits)
        } else if let Some(digits) = self.field(table, "big_number")? {
            let digits =
                str::from_utf8(&digits).map_err(|_| mlua::Error::runtime("big_number is not a number"))?;
            Reply::BigNumber(digits.replace(['\r', '\n'], " "))
        } else if let Value::Table(verbatim) = table.raw_get("verbatim_string")?
            && let Some(format) = self.field(&verbatim, "format")?
            && let Some(text) = self.field(&verbatim, "string")?
        {
            Reply::Verbatim(std::array::from_fn(|at| format.get(at).copied().unwrap_or(b' ')), text)
        } else if let Value::Table(map) = table.raw_get("map")? {
            map.for_each(|key: Value, value: Value| {
                all.extend([self.reply(&key, depth)?, self.reply(&value, depth)?]);
                Ok(())
            })?;
            Reply::MixedMap(all)
        } else if let Value::Table(set) = table.raw_get("set")? {
            set.for_each(|member: Value, _: Value| {
                self.reply(&member, depth).map(|member| all.push(member))
            })?;
            Reply::MixedSet(all)
        } else {
            for value in table.sequence_values::<Value>() {
                all.push(self.reply(&value?, depth)?);
            }
            Reply::Array(all)
        })
    }

    fn field(&mut self, table: &Table, name: &str) -> mlua::Result<Option<Bytes>> {
        table.raw_get::<Value>(name)?.as_string().map(|text| self.bytes(&text.as_bytes())).transpose()
    }
}

/// The shortest decimal that reads back as the same number, or `inf` or `nan`.
fn digits(value: &Value) -> Option<String> {
    match value {
        Value::Integer(number) => Some(number.to_string()),
        Value::Number(number) => Some(number.to_string().to_ascii_lowercase()),
        _ => None,
    }
}
