//! Changes the whitespace of JSON text, and nothing else.

use crate::json::tokens::Tokens;

#[derive(Debug, Clone, Copy)]
pub(super) struct Layout<'a> {
    /// Empty if the value is on one line.
    line_end: &'a str,
    indent: &'a str,
    /// What follows a colon, and a comma within a line.
    space: &'a str,
}

impl<'a> Layout<'a> {
    /// The layout of a valid value.
    pub(super) fn of(example: &'a str) -> Self {
        if let Some((first, rest)) = example.split_once('\n') {
            let line_end = if first.ends_with('\r') { "\r\n" } else { "\n" };
            let indent = rest.strip_suffix(rest.trim_start_matches([' ', '\t'])).unwrap_or_default();
            return Self { line_end, indent, space: " " };
        }
        let mut tokens = Tokens::new(example);
        tokens.find(|token| matches!(*token, ":" | ","));
        let is_spaced = example.as_bytes().get(tokens.offset()) == Some(&b' ');
        Self { line_end: "", indent: "", space: if is_spaced { " " } else { "" } }
    }

    pub(super) const INDENTED: Self = Self { line_end: "\n", indent: "  ", space: " " };

    pub(super) fn new_line(&self, depth: usize, out: &mut String) {
        out.push_str(self.line_end);
        out.extend(std::iter::repeat_n(self.indent, depth));
    }

    /// Writes a value that starts at this depth.
    pub(super) fn write(&self, json: &str, depth: usize, out: &mut String) {
        let mut tokens = Tokens::new(json);
        let mut previous = "";
        let mut previous_depth = 0;
        while let Some(token) = tokens.next() {
            match (previous, token) {
                ("[", "]") | ("{", "}") => {}
                (_, "]" | "}") => self.new_line(depth + tokens.depth(), out),
                (":", _) => out.push_str(self.space),
                (",", _) if self.line_end.is_empty() => out.push_str(self.space),
                ("[" | "{" | ",", _) => self.new_line(depth + previous_depth, out),
                _ => {}
            }
            out.push_str(token);
            previous = token;
            previous_depth = tokens.depth();
        }
    }
}

/// Removes each comma between a value and a closing bracket. The text need not be valid.
pub(super) fn without_trailing_commas(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    let mut tokens = Tokens::new(text).peekable();
    while let Some(token) = tokens.next() {
        if token != "," || !matches!(tokens.peek(), Some(&("]" | "}"))) {
            // The space keeps two literals from becoming one.
            out.extend([token, " "]);
        }
    }
    out
}
