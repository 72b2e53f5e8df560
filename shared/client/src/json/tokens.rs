//! Splits JSON text without decoding it.

/// The strings, literals and punctuation of a text. Invalid JSON yields meaningless tokens.
#[derive(Debug)]
pub(crate) struct Tokens<'a> {
    text: &'a str,
    offset: usize,
    depth: usize,
}

impl<'a> Tokens<'a> {
    pub(crate) fn new(text: &'a str) -> Self {
        Self { text, offset: 0, depth: 0 }
    }

    /// Where the last token ends.
    pub(crate) fn offset(&self) -> usize {
        self.offset
    }

    /// How many arrays and objects are open after the last token.
    pub(crate) fn depth(&self) -> usize {
        self.depth
    }
}

impl<'a> Iterator for Tokens<'a> {
    type Item = &'a str;

    fn next(&mut self) -> Option<&'a str> {
        let rest = self.text.get(self.offset..)?.trim_ascii_start();
        let len = match rest.as_bytes().first()? {
            b'[' | b'{' => {
                self.depth += 1;
                1
            }
            b']' | b'}' => {
                self.depth = self.depth.saturating_sub(1);
                1
            }
            b',' | b':' => 1,
            b'"' => string_len(rest.as_bytes()),
            _ => rest.bytes().position(ends_literal).unwrap_or(rest.len()),
        };
        self.offset = self.text.len() - rest.len() + len;
        rest.get(..len)
    }
}

fn ends_literal(byte: u8) -> bool {
    matches!(byte, b',' | b':' | b']' | b'}') || byte.is_ascii_whitespace()
}

fn string_len(text: &[u8]) -> usize {
    let mut at = 1;
    while let Some(byte) = text.get(at) {
        match byte {
            b'"' => return at + 1,
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
    text.len()
}

/// A field of an object, or an element of an array.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Member<'a> {
    /// The opening bracket or the comma before it, with the whitespace around that.
    pub(crate) before: &'a str,
    /// The quoted name with its colon and whitespace. It is empty in an array.
    pub(crate) label: &'a str,
    pub(crate) value: &'a str,
}

impl<'a> Member<'a> {
    /// The name as it was written, with its quotes.
    pub(crate) fn quoted_name(&self) -> &'a str {
        self.label.trim_ascii_end().trim_end_matches(':').trim_ascii_end()
    }
}

/// The members of a valid array or object.
pub(crate) fn members(text: &str) -> impl Iterator<Item = Member<'_>> {
    let mut tokens = Tokens::new(text);
    let is_object = tokens.next() == Some("{");
    let mut previous_end = 0;
    std::iter::from_fn(move || {
        let first = tokens.find(|token| *token != ",").filter(|token| !matches!(*token, "]" | "}"))?;
        let start = tokens.offset() - first.len();
        let value_start = if is_object {
            let after_colon = tokens.nth(1)?;
            tokens.offset() - after_colon.len()
        } else {
            start
        };
        while tokens.depth() > 1 {
            tokens.next()?;
        }
        let before = text.get(previous_end..start)?;
        previous_end = tokens.offset();
        Some(Member {
            before,
            label: text.get(start..value_start)?,
            value: text.get(value_start..previous_end)?,
        })
    })
}

pub(crate) fn is_number(token: &str) -> bool {
    token.starts_with(|first: char| first == '-' || first.is_ascii_digit())
}
