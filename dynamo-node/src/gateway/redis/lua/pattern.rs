//! `string.find` within the budget. Lua's own matcher can backtrack for hours and overflow the stack, and no hook interrupts it.

use mlua::{Error, IntoLua, IntoLuaMulti, Lua, LuaString, MultiValue, Nil, Result};

use super::Budget;

const DEPTH_MAX: usize = 200;
const CAPTURES_MAX: usize = 32;

pub(super) fn find(
    lua: &Lua,
    budget: &Budget,
    (text, pattern, from, is_plain): (LuaString, LuaString, Option<isize>, bool),
) -> Result<MultiValue> {
    let text = &*text.as_bytes();
    let pattern = &*pattern.as_bytes();
    let first = match from.unwrap_or(1) {
        from @ ..0 => text.len().saturating_add_signed(from),
        from => from.unsigned_abs().saturating_sub(1).min(text.len()),
    };
    let anchored = if is_plain { None } else { pattern.strip_prefix(b"^") };
    let mut matcher = Matcher { text, budget, captures: Vec::new() };
    for start in first..=anchored.map_or(text.len(), |_| first) {
        matcher.captures.clear();
        let end = if is_plain {
            matcher.literal(start, pattern)?
        } else {
            matcher.matches(start, anchored.unwrap_or(pattern), 0)?
        };
        if let Some(end) = end {
            let captures = matcher.captures.iter().map(|capture| match capture {
                Capture::Open(_) => Err(Error::runtime("unfinished capture")),
                Capture::Position(at) => (at + 1).into_lua(lua),
                Capture::Closed(bytes) => lua.create_string(bytes)?.into_lua(lua),
            });
            return (start + 1, end, captures.collect::<Result<MultiValue>>()?).into_lua_multi(lua);
        }
    }
    Nil.into_lua_multi(lua)
}

#[derive(Clone, Copy)]
enum Capture<'a> {
    Open(usize),
    Position(usize),
    Closed(&'a [u8]),
}

struct Matcher<'a> {
    text: &'a [u8],
    budget: &'a Budget,
    captures: Vec<Capture<'a>>,
}

impl Matcher<'_> {
    /// Returns the end of a match that starts at `at`.
    fn matches(&mut self, mut at: usize, mut pattern: &[u8], depth: usize) -> Result<Option<usize>> {
        loop {
            self.budget.spend(1)?;
            if depth > DEPTH_MAX || self.captures.len() > CAPTURES_MAX {
                return Err(Error::runtime("pattern too complex"));
            }
            let (end, rest) = match pattern {
                [] => return Ok(Some(at)),
                [b'$'] => return Ok((at == self.text.len()).then_some(at)),
                [b'(', b')', rest @ ..] => {
                    self.captures.push(Capture::Position(at));
                    (Some(at), rest)
                }
                [b'(', rest @ ..] => {
                    self.captures.push(Capture::Open(at));
                    (Some(at), rest)
                }
                [b')', rest @ ..] => self.close(at).map(|()| (Some(at), rest))?,
                [b'%', b'b', open, close, rest @ ..] => (self.balanced(at, *open, *close)?, rest),
                [b'%', b'f', set @ ..] if set.starts_with(b"[") => {
                    let (set, rest) = self.split_item(set)?;
                    let is_in = |at: usize| accepts(set, self.text.get(at).copied().unwrap_or(0));
                    ((!is_in(at.wrapping_sub(1)) && is_in(at)).then_some(at), rest)
                }
                [b'%', b'b' | b'f', ..] => return Err(malformed()),
                [b'%', digit @ b'0'..=b'9', rest @ ..] => {
                    match self.captures.get(usize::from(digit.wrapping_sub(b'1'))) {
                        Some(Capture::Closed(bytes)) => (self.literal(at, bytes)?, rest),
                        Some(Capture::Position(_)) => return Ok(None),
                        _ => return Err(Error::runtime("invalid capture index")),
                    }
                }
                _ => match self.split_item(pattern)? {
                    (item, [quantifier @ (b'?' | b'*' | b'+' | b'-'), rest @ ..]) => {
                        return self.repeat(at, item, *quantifier, rest, depth + 1);
                    }
                    (item, rest) => (self.has(at, item)?.then_some(at + 1), rest),
                },
            };
            let Some(end) = end else { return Ok(None) };
            at = end;
            pattern = rest;
        }
    }

    /// Tries each number of repetitions: from the fewest for `-`, and otherwise from the most.
    fn repeat(
        &mut self,
        start: usize,
        item: &[u8],
        quantifier: u8,
        rest: &[u8],
        depth: usize,
    ) -> Result<Option<usize>> {
        let (least, most) = match quantifier {
            b'-' => (0, 0),
            b'?' => (0, 1),
            b'+' => (1, usize::MAX),
            _ => (0, usize::MAX),
        };
        let mut count = 0;
        let captures = self.captures.clone();
        while count < most && self.has(start + count, item)? {
            count += 1;
        }
        while count >= least {
            if let Some(end) = self.matches(start + count, rest, depth)? {
                return Ok(Some(end));
            }
            self.captures.clone_from(&captures);
            match quantifier {
                b'-' if self.has(start + count, item)? => count += 1,
                b'?' | b'*' | b'+' if count > 0 => count -= 1,
                _ => break,
            }
        }
        Ok(None)
    }

    fn close(&mut self, at: usize) -> Result<()> {
        for capture in self.captures.iter_mut().rev() {
            if let Capture::Open(start) = *capture {
                *capture = Capture::Closed(self.text.get(start..at).unwrap_or_default());
                return Ok(());
            }
        }
        Err(Error::runtime("invalid pattern capture"))
    }

    fn has(&self, at: usize, item: &[u8]) -> Result<bool> {
        self.budget.spend(item.len()).map(|()| self.text.get(at).is_some_and(|byte| accepts(item, *byte)))
    }

    fn literal(&self, at: usize, bytes: &[u8]) -> Result<Option<usize>> {
        let equal = self.text.iter().skip(at).zip(bytes).take_while(|(left, right)| left == right).count();
        self.budget.spend(1 + equal).map(|()| (equal == bytes.len()).then_some(at + equal))
    }

    fn balanced(&self, at: usize, open: u8, close: u8) -> Result<Option<usize>> {
        let Some(inner) = self.text.get(at..).and_then(|text| text.strip_prefix(&[open])) else {
            return Ok(None);
        };
        let mut level = 1;
        let length = inner.iter().position(|byte| {
            level += if *byte == close { -1 } else { i32::from(*byte == open) };
            level == 0
        });
        self.budget.spend(length.unwrap_or(inner.len())).map(|()| length.map(|length| at + length + 2))
    }

    /// Splits off one single-byte pattern item: a literal, a class or a set.
    fn split_item<'p>(&self, pattern: &'p [u8]) -> Result<(&'p [u8], &'p [u8])> {
        let after = |at: usize| at + 1 + usize::from(pattern.get(at) == Some(&b'%'));
        let mut end = after(0);
        if pattern.starts_with(b"[") {
            // The first member may be a closing bracket.
            end = after(1 + usize::from(pattern.starts_with(b"[^")));
            while pattern.get(end).is_some_and(|byte| *byte != b']') {
                end = after(end);
            }
            end += 1;
            self.budget.spend(end)?;
        }
        pattern.split_at_checked(end).ok_or_else(malformed)
    }
}

fn malformed() -> Error {
    Error::runtime("malformed pattern")
}

fn accepts(item: &[u8], byte: u8) -> bool {
    match item {
        [b'.'] => true,
        [b'[', b'^', members @ .., b']'] => !is_member(members, byte),
        [b'[', members @ .., b']'] | members => is_member(members, byte),
    }
}

fn is_member(mut members: &[u8], byte: u8) -> bool {
    let mut is_found = false;
    while !is_found {
        (is_found, members) = match members {
            [] => break,
            [b'%', class, rest @ ..] => (is_in_class(*class, byte), rest),
            [from, b'-', to, rest @ ..] => ((*from..=*to).contains(&byte), rest),
            [member, rest @ ..] => (*member == byte, rest),
        };
    }
    is_found
}

fn is_in_class(class: u8, byte: u8) -> bool {
    let is_in = match class.to_ascii_lowercase() {
        b'a' => byte.is_ascii_alphabetic(),
        b'c' => byte.is_ascii_control(),
        b'd' => byte.is_ascii_digit(),
        b'l' => byte.is_ascii_lowercase(),
        b'p' => byte.is_ascii_punctuation(),
        b's' => matches!(byte, b' ' | b'\t'..=b'\r'),
        b'u' => byte.is_ascii_uppercase(),
        b'w' => byte.is_ascii_alphanumeric(),
        b'x' => byte.is_ascii_hexdigit(),
        b'z' => byte == 0,
        _ => return class == byte,
    };
    is_in == class.is_ascii_lowercase()
}
