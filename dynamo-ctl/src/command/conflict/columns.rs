//! Lays out blocks of text in columns, wrapping those that do not fit the width.

use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

use crate::text::padded;

/// The minimum readable column width.
pub(super) const COLUMN_MIN: usize = 24;

/// How many blocks are beside each other, and how wide each may be.
pub(super) struct Columns<'a> {
    count: usize,
    pub(super) width: usize,
    bar: &'a str,
}

impl<'a> Columns<'a> {
    pub(super) fn new(blocks: usize, column_min: usize, screen: usize, bar: &'a str) -> Self {
        let gap = bar.width() + 2;
        let count = ((screen + gap) / (column_min + gap)).min(blocks).max(1);
        Self { count, width: ((screen + gap) / count).saturating_sub(gap).max(column_min), bar }
    }

    /// The blocks side by side. The first line of a block is its title.
    pub(super) fn lay_out(&self, blocks: &[Vec<String>]) -> Vec<String> {
        let rows: Vec<_> =
            blocks.chunks(self.count).map(|row| format_row(row, self.width, self.bar)).collect();
        rows.join(&String::new())
    }
}

/// Formats one row of blocks. Each is as wide as its longest line, up to `width_max`.
fn format_row(blocks: &[Vec<String>], width_max: usize, bar: &str) -> Vec<String> {
    let blocks: Vec<Vec<String>> =
        blocks.iter().map(|block| block.iter().map(|line| truncate(line, width_max)).collect()).collect();
    let widths: Vec<usize> =
        blocks.iter().map(|block| block.iter().map(|line| line.width()).max().unwrap_or(0)).collect();
    let height = blocks.iter().map(Vec::len).max().unwrap_or(0);
    let row = |number: usize| {
        let cells = blocks
            .iter()
            .zip(&widths)
            .map(|(block, width)| padded(block.get(number).map_or("", String::as_str), *width));
        cells.collect::<Vec<_>>().join(&format!(" {bar} ")).trim_end().to_owned()
    };
    (0..height).map(row).collect()
}

fn truncate(line: &str, width_max: usize) -> String {
    if line.width() <= width_max {
        return line.to_owned();
    }
    let mut left = width_max.saturating_sub(1);
    let fits = |character: &char| {
        let rest = left.checked_sub(character.width().unwrap_or(0));
        left = rest.unwrap_or(0);
        rest.is_some()
    };
    line.chars().take_while(fits).chain(['…']).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn side_by_side(blocks: &[Vec<String>], screen: usize, bar: &str) -> Vec<String> {
        Columns::new(blocks.len(), COLUMN_MIN, screen, bar).lay_out(blocks)
    }

    fn block(lines: &[&str]) -> Vec<String> {
        lines.iter().map(|line| (*line).to_owned()).collect()
    }

    #[test]
    fn columns_wrap_to_the_width() {
        let blocks =
            [block(&["1", "milk"]), block(&["2", "a very long line, longer than half"]), block(&["3"])];
        let wide = side_by_side(&blocks, 120, "|");
        assert_eq!(wide[0], "1    | 2                                  | 3");
        assert_eq!(wide[1], "milk | a very long line, longer than half |");
        let narrow = side_by_side(&blocks, 56, "|");
        assert_eq!(narrow, ["1    | 2", "milk | a very long line, longer …", "", "3"]);
        let tiny = side_by_side(&blocks, 5, "|");
        assert_eq!(tiny[0..3], ["1", "milk", ""], "one below the other where there is no room");
    }

    #[test]
    fn double_width_characters_are_aligned() {
        let blocks = [block(&["1", "牛乳"]), block(&["2", "eggs"])];
        assert_eq!(side_by_side(&blocks, 120, "|"), ["1    | 2", "牛乳 | eggs"]);
        assert_eq!(truncate("牛乳と卵", 6), "牛乳…", "as much as fits");
    }
}
