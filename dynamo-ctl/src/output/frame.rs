//! The buffered output of one repetition of `--watch`.

use serde_json::Value;

/// What one look wrote.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Frame {
    /// When it was begun.
    at: String,
    /// Its result, in the format that was asked for.
    pub out: Vec<u8>,
    /// Words beside the result.
    pub notes: String,
    /// Its first result, as programs are given it; `None`: there was none.
    pub document: Option<Value>,
}

impl Frame {
    /// An empty one, begun at this moment.
    pub(super) fn new(at: &str) -> Self {
        Self { at: at.to_owned(), ..Self::default() }
    }

    /// When it was begun, in RFC 3339.
    pub fn at(&self) -> &str {
        &self.at
    }

    pub(super) fn write(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    pub(super) fn note(&mut self, text: &str) {
        self.notes.push_str(text);
    }

    pub(super) fn keep(&mut self, document: Value) {
        self.document.get_or_insert(document);
    }

    /// Puts the moment into what is written of it.
    pub(super) fn stamp(&self, line: &mut Value) {
        if let Value::Object(fields) = line {
            fields.insert("at".to_owned(), self.at.clone().into());
        }
    }
}

/// How many rows the terminal has, where standard output is one.
pub(super) fn terminal_rows() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok()?;
    (size.ws_row > 0).then_some(size.ws_row.into())
}

/// How many columns the terminal has, where standard output is one.
pub fn terminal_columns() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok()?;
    (size.ws_col > 0).then_some(size.ws_col.into())
}

/// A screen with this text on it: what was there before is overwritten line by line, so that nothing flickers. Lines are cut at
/// the right, and those that have no room below.
pub(super) fn screen(text: &str, rows: Option<usize>, is_first: bool) -> String {
    const TO_THE_TOP: &str = "\u{1b}[H";
    const CLEAR: &str = "\u{1b}[2J";
    const CLEAR_TO_THE_RIGHT: &str = "\u{1b}[K";
    const CLEAR_BELOW: &str = "\u{1b}[J";
    const WITHOUT_WRAPPING: (&str, &str) = ("\u{1b}[?7l", "\u{1b}[?7h");
    let mut screen = String::from(if is_first { CLEAR } else { "" });
    screen.push_str(WITHOUT_WRAPPING.0);
    screen.push_str(TO_THE_TOP);
    // The last row is the cursor's.
    let lines = text.lines().take(rows.map_or(usize::MAX, |rows| rows.saturating_sub(1)));
    for line in lines {
        screen.push_str(line);
        screen.push_str(CLEAR_TO_THE_RIGHT);
        screen.push('\n');
    }
    screen.push_str(CLEAR_BELOW);
    screen.push_str(WITHOUT_WRAPPING.1);
    screen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_screen_is_overwritten_and_no_longer_than_the_terminal() {
        let wanted = "\u{1b}[2J\u{1b}[?7l\u{1b}[Ha\u{1b}[K\nb\u{1b}[K\n\u{1b}[J\u{1b}[?7h";
        assert_eq!(screen("a\nb\nc\n", Some(3), true), wanted);
        assert!(!screen("a\n", None, false).contains("[2J"));
    }
}
