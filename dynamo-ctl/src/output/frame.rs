//! The buffered output of one repetition of `--watch`.

use serde_json::Value;

/// The captured output of one watch iteration.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Frame {
    /// The start time, in RFC 3339 format.
    pub at: String,
    /// Standard output, in the requested format.
    pub out: Vec<u8>,
    /// Standard error.
    pub notes: String,
    /// The first document as JSON, if any was written.
    pub document: Option<Value>,
}

impl Frame {
    /// Adds the start time to a JSON object as `at`.
    pub(super) fn stamp(&self, line: &mut Value) {
        if let Value::Object(fields) = line {
            fields.insert("at".to_owned(), self.at.clone().into());
        }
    }
}

/// The terminal's height, if standard output is a terminal.
pub(super) fn terminal_rows() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok()?;
    (size.ws_row > 0).then_some(size.ws_row.into())
}

/// The terminal's width, if standard output is a terminal.
pub fn terminal_columns() -> Option<usize> {
    // A unit test must not depend on the terminal that runs it.
    if cfg!(test) {
        return None;
    }
    let size = rustix::termios::tcgetwinsize(std::io::stdout()).ok()?;
    (size.ws_col > 0).then_some(size.ws_col.into())
}

/// Renders `text` with escape sequences that overwrite the screen line by line, to avoid flicker. Text beyond
/// the right or bottom edge is clipped.
pub(super) fn screen(text: &str, rows: Option<usize>, is_first: bool) -> String {
    const CURSOR_HOME: &str = "\u{1b}[H";
    const CLEAR: &str = "\u{1b}[2J";
    const CLEAR_TO_EOL: &str = "\u{1b}[K";
    const CLEAR_BELOW: &str = "\u{1b}[J";
    const WITHOUT_WRAPPING: (&str, &str) = ("\u{1b}[?7l", "\u{1b}[?7h");
    let clear = if is_first { CLEAR } else { "" };
    // Leave the last row for the cursor.
    let lines = text.lines().take(rows.map_or(usize::MAX, |rows| rows.saturating_sub(1)));
    let lines: String = lines.flat_map(|line| [line, CLEAR_TO_EOL, "\n"]).collect();
    [clear, WITHOUT_WRAPPING.0, CURSOR_HOME, &lines, CLEAR_BELOW, WITHOUT_WRAPPING.1].concat()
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
