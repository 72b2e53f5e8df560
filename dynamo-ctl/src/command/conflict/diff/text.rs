//! Line diff of two texts, with context.

use std::time::Instant;

use similar::{ChangeTag, TextDiff};

use crate::command::conflict::diff::difference::{Change, DIFF_TIMEOUT, Difference};
use crate::text::is_terminal_safe;

/// Lines of context before and after a difference.
const CONTEXT_LINES: usize = 3;

/// Returns the differing lines with their context. Invalid UTF-8 is replaced.
pub(super) fn compare(from: &[u8], to: &[u8]) -> Vec<Difference> {
    let from = String::from_utf8_lossy(from);
    let to = String::from_utf8_lossy(to);
    let from: Vec<&str> = from.lines().collect();
    let to: Vec<&str> = to.lines().collect();
    let diff = TextDiff::configure().deadline(Instant::now() + DIFF_TIMEOUT).diff_slices(&from, &to);
    let mut found = Vec::new();
    for group in diff.grouped_ops(CONTEXT_LINES) {
        for change in group.iter().flat_map(|op| diff.iter_changes(op)) {
            let what = match change.tag() {
                ChangeTag::Delete => Change::Removed,
                ChangeTag::Insert => Change::Added,
                ChangeTag::Equal => Change::Same,
            };
            let line = change.value();
            let from_line = change.old_index().map(|index| index + 1);
            let to_line = change.new_index().map(|index| index + 1);
            found.push(Difference {
                change: what,
                from_line,
                to_line,
                from: from_line.map(|_| line.into()),
                to: to_line.map(|_| line.into()),
                lines: vec![format!("{} {}", what.sign(), shown(line)).trim_end().to_owned()],
                ..Difference::default()
            });
        }
    }
    found
}

fn shown(line: &str) -> String {
    if is_terminal_safe(line.as_bytes()) { line.to_owned() } else { line.escape_debug().to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn diff_lines(from: &str, to: &str) -> Vec<String> {
        compare(from.as_bytes(), to.as_bytes()).into_iter().flat_map(|difference| difference.lines).collect()
    }

    #[test]
    fn changed_lines_come_with_context() {
        let from = "1\n2\n3\n4\nmilk\n6\n";
        let to = "1\n2\n3\n4\neggs\nbread\n6\n";
        assert_eq!(diff_lines(from, to), ["  2", "  3", "  4", "- milk", "+ eggs", "+ bread", "  6"]);
        assert_eq!(diff_lines(from, from), Vec::<String>::new());
        assert_eq!(
            diff_lines("", "\u{1b}[2J"),
            ["+ \\u{1b}[2J"],
            "a terminal is not shown what it would obey"
        );
    }

    #[test]
    fn line_numbers_are_reported() {
        let found = compare(b"a\nb\n", b"b\nc\n");
        let places: Vec<_> = found
            .iter()
            .map(|difference| (difference.change, difference.from_line, difference.to_line))
            .collect();
        assert_eq!(
            places,
            [
                (Change::Removed, Some(1), None),
                (Change::Same, Some(2), Some(1)),
                (Change::Added, None, Some(2))
            ]
        );
    }
}
