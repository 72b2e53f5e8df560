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

    /// Continues at `end`, where the array or object that the last token opened ends.
    pub(crate) fn close_at(&mut self, end: usize) {
        self.offset = end;
        self.depth -= 1;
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

pub(crate) fn is_number(token: &str) -> bool {
    token.starts_with(|first: char| first == '-' || first.is_ascii_digit())
}
