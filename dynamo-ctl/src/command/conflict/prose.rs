//! Wraps sentences and commands to the width of the screen.

use unicode_width::UnicodeWidthStr;

use super::view::wrapped;

/// Breaks a text between words. The first line is indented by `first` columns, and the others by `rest`.
pub(super) fn fill(text: &str, first: usize, rest: usize, width: usize) -> Vec<String> {
    let room = width.saturating_sub(first.max(rest)).max(1);
    let pieces: Vec<String> = text.split(' ').map(|word| wrapped(word, room)).collect();
    lines(pieces.iter().flat_map(|word| word.split('\n')), first, rest, width)
}

/// Breaks a command between the given parts, so that it can still be pasted into a shell.
pub(super) fn command(parts: &[String], indent: usize, width: usize) -> Vec<String> {
    let parts = || parts.iter().map(String::as_str);
    let mut broken = lines(parts(), indent, indent + 2, width);
    if broken.len() > 1 {
        broken = lines(parts(), indent, indent + 2, width.saturating_sub(2));
        broken.iter_mut().rev().skip(1).for_each(|line| line.push_str(" \\"));
    }
    broken
}

fn lines<'a>(words: impl Iterator<Item = &'a str>, first: usize, rest: usize, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in words {
        match lines.last_mut() {
            Some(line) if line.width() + 1 + word.width() <= width => line.extend([" ", word]),
            Some(_) => lines.push(" ".repeat(rest) + word),
            None => lines.push(" ".repeat(first) + word),
        }
    }
    lines
}
