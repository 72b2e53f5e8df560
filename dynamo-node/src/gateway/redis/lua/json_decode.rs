//! `cjson.decode`. Unlike a strict parser, cjson accepts any bytes in strings, and numbers such as `NaN`, `inf` and `+01`.

use mlua::{Error, Lua, Table, Value};

use super::{Budget, JSON_DEPTH_MAX};

/// Each byte costs one step.
pub(super) fn decode(lua: &Lua, budget: &Budget, json: &[u8]) -> mlua::Result<Value> {
    budget.spend(json.len())?;
    let mut decoder = Decoder { lua, budget, length: json.len(), rest: json };
    let value = decoder.value(0)?;
    decoder.skip_whitespace();
    if decoder.rest.is_empty() { Ok(value) } else { Err(decoder.expected("the end")) }
}

/// Builds Lua values directly, so that they count against the memory limit.
struct Decoder<'a> {
    lua: &'a Lua,
    budget: &'a Budget,
    length: usize,
    rest: &'a [u8],
}

impl<'a> Decoder<'a> {
    fn value(&mut self, depth: usize) -> mlua::Result<Value> {
        self.budget.check()?;
        if self.accept(b'"') {
            self.string()
        } else if self.accept(b'[') {
            self.table(b']', depth, |decoder, table| table.raw_push(decoder.value(depth + 1)?))
        } else if self.accept(b'{') {
            self.table(b'}', depth, |decoder, table| {
                decoder.require(b'"')?;
                let key = decoder.string()?;
                decoder.require(b':')?;
                table.raw_set(key, decoder.value(depth + 1)?)
            })
        } else {
            self.literal().ok_or_else(|| self.expected("a value"))
        }
    }

    fn table(
        &mut self,
        end: u8,
        depth: usize,
        entry: impl Fn(&mut Self, &Table) -> mlua::Result<()>,
    ) -> mlua::Result<Value> {
        if depth == JSON_DEPTH_MAX {
            return Err(Error::runtime("JSON recursion limit exceeded"));
        }
        let table = self.lua.create_table()?;
        if !self.accept(end) {
            entry(self, &table)?;
            while self.accept(b',') {
                entry(self, &table)?;
            }
            self.require(end)?;
        }
        Ok(Value::Table(table))
    }

    fn literal(&mut self) -> Option<Value> {
        match self.take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte)) {
            b"null" => Some(Value::NULL),
            b"true" => Some(Value::Boolean(true)),
            b"false" => Some(Value::Boolean(false)),
            [b'.', ..] => None,
            number => str::from_utf8(number).ok()?.parse().ok().map(Value::Number),
        }
    }

    /// Starts after the opening quote.
    fn string(&mut self) -> mlua::Result<Value> {
        let mut text = Vec::new();
        loop {
            text.extend_from_slice(self.take_while(|byte| !matches!(byte, b'"' | b'\\' | 0)));
            if !self.accept(b'\\') {
                self.require(b'"')?;
                return self.lua.create_string(text).map(Value::String);
            }
            let escaped = self.escape().ok_or_else(|| self.expected("a valid escape"))?;
            text.extend_from_slice(escaped.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }

    fn escape(&mut self) -> Option<char> {
        match *self.rest.split_off_first()? {
            byte @ (b'"' | b'\\' | b'/') => Some(byte.into()),
            b'b' => Some('\x08'),
            b'f' => Some('\x0c'),
            b'n' => Some('\n'),
            b'r' => Some('\r'),
            b't' => Some('\t'),
            b'u' => {
                let first = self.code_unit()?;
                char::from_u32(first.into()).or_else(|| {
                    self.rest = self.rest.strip_prefix(b"\\u")?;
                    char::decode_utf16([first, self.code_unit()?]).next()?.ok()
                })
            }
            _ => None,
        }
    }

    fn code_unit(&mut self) -> Option<u16> {
        let digits = self.rest.split_off(..4).filter(|digits| digits.iter().all(u8::is_ascii_hexdigit))?;
        u16::from_str_radix(str::from_utf8(digits).ok()?, 16).ok()
    }

    fn take_while(&mut self, is_wanted: impl Fn(u8) -> bool) -> &'a [u8] {
        let count = self.rest.iter().take_while(|byte| is_wanted(**byte)).count();
        self.rest.split_off(..count).unwrap_or_default()
    }

    fn skip_whitespace(&mut self) {
        self.take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n'));
    }

    /// Consumes this byte if it is the next after any whitespace.
    fn accept(&mut self, byte: u8) -> bool {
        self.skip_whitespace();
        self.rest.first() == Some(&byte) && self.rest.split_off_first().is_some()
    }

    fn require(&mut self, byte: u8) -> mlua::Result<()> {
        if self.accept(byte) { Ok(()) } else { Err(self.expected(&format!("'{}'", char::from(byte)))) }
    }

    fn expected(&self, what: &str) -> Error {
        Error::runtime(format_args!(
            "invalid JSON: expected {what} near byte {}",
            self.length - self.rest.len()
        ))
    }
}
