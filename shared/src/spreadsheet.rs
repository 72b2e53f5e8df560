//! Keeps a spreadsheet from running a CSV cell as a formula.

use std::borrow::Cow;

/// A spreadsheet shows a cell that starts with this as text.
const MARK: char = '\'';

/// Puts an apostrophe before text that would be a formula. Text that already looks escaped gets another, so that
/// [`unescaped`] returns every text exactly.
pub fn escaped(text: &str) -> Cow<'_, str> {
    if needs_mark(text.as_bytes()) { format!("{MARK}{text}").into() } else { text.into() }
}

/// Reverses [`escaped`].
pub fn unescaped(cell: &[u8]) -> &[u8] {
    match cell {
        [b'\'', rest @ ..] if needs_mark(rest) => rest,
        _ => cell,
    }
}

/// Spreadsheets may skip spaces, and East Asian ones accept the full-width signs.
fn needs_mark(text: &[u8]) -> bool {
    let start = text.utf8_chunks().next().map_or("", |chunk| chunk.valid());
    let start = start.trim_start_matches(MARK).trim_start_matches(' ');
    start.starts_with(['=', '+', '-', '@', '\t', '\r', '\n', '＝', '＋', '－', '＠'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_text_becomes_a_formula_and_all_come_back() {
        let alphabet = ["", "'", " ", "=", "-", "@", "+", "\t", "＝", "a"];
        for number in 0..10_000 {
            let text = [1, 10, 100, 1_000].map(|place| alphabet[number / place % 10]).concat();
            let cell = escaped(&text);
            assert!(!cell.trim_start_matches(' ').starts_with(['=', '-', '@', '+', '\t', '＝']), "{cell}");
            assert_eq!(unescaped(cell.as_bytes()), text.as_bytes());
        }
        assert_eq!(["'tis", "a=b"].map(escaped), ["'tis", "a=b"]);
    }
}
