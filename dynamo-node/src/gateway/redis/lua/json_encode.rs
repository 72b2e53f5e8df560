//! `cjson.encode`. Each byte of JSON costs one step.

use mlua::{Error, Lua, LuaString, Table, Value};

use super::{Budget, JSON_DEPTH_MAX};

pub(super) fn encode(lua: &Lua, budget: &Budget, value: &Value) -> mlua::Result<LuaString> {
    let mut encoder = Encoder { lua, budget, json: Vec::new() };
    encoder.value(value, 0)?;
    lua.create_string(encoder.json)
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
        match self.lua.coerce_string(value.clone())? {
            Some(text) if value.as_number().is_none_or(f64::is_finite) => Ok(text),
            _ => Err(Error::runtime(format_args!("Cannot serialise {}", value.type_name()))),
        }
    }

    fn value(&mut self, value: &Value, depth: usize) -> mlua::Result<()> {
        self.budget.check()?;
        match value {
            Value::Nil | Value::LightUserData(_) => self.write(b"null"),
            Value::Boolean(flag) => self.write(if *flag { b"true" } else { b"false" }),
            Value::String(text) => self.string(text),
            Value::Table(_) if depth == JSON_DEPTH_MAX => {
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
        let mut length = Some(0);
        let mut count = 0;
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
