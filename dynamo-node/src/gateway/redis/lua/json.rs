//! `cjson.encode` and `cjson.decode`. Each byte of JSON costs one step.

use std::fmt;

use mlua::{Error, IntoLua, Lua, LuaString, Table, Value};
use serde::de::{self, DeserializeSeed, MapAccess, SeqAccess, Visitor};

use super::Budget;

/// The same as the limit of the decoder.
const DEPTH_MAX: usize = 128;

pub(super) fn encode(lua: &Lua, budget: &Budget, value: &Value) -> mlua::Result<LuaString> {
    let mut encoder = Encoder { lua, budget, json: Vec::new() };
    encoder.value(value, 0)?;
    lua.create_string(encoder.json)
}

pub(super) fn decode(lua: &Lua, budget: &Budget, json: &[u8]) -> mlua::Result<Value> {
    budget.spend(json.len())?;
    let mut parser = serde_json::Deserializer::from_slice(json);
    Decoder(lua, budget)
        .deserialize(&mut parser)
        .and_then(|value| parser.end().map(|()| value))
        .map_err(Error::runtime)
}

struct Encoder<'a> {
    lua: &'a Lua,
    budget: &'a Budget,
    json: Vec<u8>,
}

impl Encoder<'_> {
    fn write(&mut self, bytes: &[u8]) -> mlua::Result<()> {
        self.budget.spend(bytes.len()).map(|()| self.json.extend_from_slice(bytes))
    }

    fn text(&self, value: &Value) -> mlua::Result<LuaString> {
        let text =
            self.lua.coerce_string(value.clone())?.filter(|_| value.as_number().is_none_or(f64::is_finite));
        text.ok_or_else(|| Error::runtime(format_args!("Cannot serialise {}", value.type_name())))
    }

    fn value(&mut self, value: &Value, depth: usize) -> mlua::Result<()> {
        self.budget.check()?;
        match value {
            Value::Nil | Value::LightUserData(_) => self.write(b"null"),
            Value::Boolean(flag) => self.write(if *flag { b"true" } else { b"false" }),
            Value::String(text) => self.string(text),
            Value::Table(_) if depth == DEPTH_MAX => {
                Err(Error::runtime("Cannot serialise, excessive nesting"))
            }
            Value::Table(table) => self.table(table, depth + 1),
            number => self.write(&self.text(number)?.as_bytes()),
        }
    }

    /// Like cjson, it escapes slashes and passes invalid UTF-8 through.
    fn string(&mut self, text: &LuaString) -> mlua::Result<()> {
        self.write(b"\"")?;
        for &byte in &text.as_bytes() {
            match b"\"\\/\x08\x0c\n\r\t".iter().zip(b"\"\\/bfnrt").find(|(raw, _)| **raw == byte) {
                Some((_, &letter)) => self.write(&[b'\\', letter])?,
                None if byte.is_ascii_control() => self.write(format!("\\u{byte:04x}").as_bytes())?,
                None => self.write(&[byte])?,
            }
        }
        self.write(b"\"")
    }

    fn table(&mut self, table: &Table, depth: usize) -> mlua::Result<()> {
        let (mut length, mut count) = (Some(0), 0);
        table.for_each(|key: Value, _: Value| {
            length = length
                .zip(key.as_usize().filter(|index| *index > 0))
                .map(|(length, index)| index.max(length));
            count += 1;
            self.budget.spend(1)
        })?;
        match length {
            Some(0) => self.write(b"{}"),
            Some(length) if length > 10 && length > 2 * count => {
                Err(Error::runtime("Cannot serialise table: excessively sparse array"))
            }
            Some(length) => {
                for index in 1..=length {
                    self.write(if index == 1 { b"[" } else { b"," })?;
                    self.value(&table.raw_get(index)?, depth)?;
                }
                self.write(b"]")
            }
            None => {
                let mut separator: &[u8] = b"{";
                table.for_each(|key: Value, value: Value| {
                    self.write(std::mem::replace(&mut separator, b","))?;
                    self.string(&self.text(&key)?)?;
                    self.write(b":")?;
                    self.value(&value, depth)
                })?;
                self.write(b"}")
            }
        }
    }
}

/// Builds Lua values directly, so that they count against the memory limit.
#[derive(Clone, Copy)]
struct Decoder<'a>(&'a Lua, &'a Budget);

impl<'de> DeserializeSeed<'de> for Decoder<'_> {
    type Value = Value;

    fn deserialize<D: de::Deserializer<'de>>(self, parser: D) -> Result<Value, D::Error> {
        self.1.check().map_err(de::Error::custom)?;
        parser.deserialize_any(self)
    }
}

macro_rules! scalars {
    ($($visit:ident: $type:ty),*) => {$(
        fn $visit<E: de::Error>(self, value: $type) -> Result<Value, E> {
            value.into_lua(self.0).map_err(E::custom)
        }
    )*};
}

impl<'de> Visitor<'de> for Decoder<'_> {
    type Value = Value;

    scalars!(visit_bool: bool, visit_i64: i64, visit_u64: u64, visit_f64: f64, visit_str: &str);

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::NULL)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<Value, A::Error> {
        let table = self.0.create_table().map_err(de::Error::custom)?;
        while let Some(item) = items.next_element_seed(self)? {
            table.raw_push(item).map_err(de::Error::custom)?;
        }
        Ok(Value::Table(table))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut entries: A) -> Result<Value, A::Error> {
        let table = self.0.create_table().map_err(de::Error::custom)?;
        while let Some((key, value)) = entries.next_entry_seed(self, self)? {
            table.raw_set(key, value).map_err(de::Error::custom)?;
        }
        Ok(Value::Table(table))
    }
}
