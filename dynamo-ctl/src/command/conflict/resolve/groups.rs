//! Counts the undecided paths of many keys by their general form, such as `items[*].qty`.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use unicode_width::UnicodeWidthStr;

use super::three_way::{Example, Undecided, path_name};
use crate::output::terminal_columns;
use crate::prelude::*;
use crate::text::aligned;

/// Objects whose fields are ids have a path for each id.
const COUNTED_MAX: usize = 10_000;

/// With this many, the table and the first question fit a terminal of 24 rows.
const SHOWN_MAX: usize = 12;

#[derive(Debug, Default)]
pub(super) struct Groups {
    by_path: BTreeMap<String, Group>,
}

#[derive(Debug)]
pub(super) struct Group {
    pub(super) keys: u64,
    example_key: String,
    pub(super) example: Example,
}

impl Groups {
    pub(super) fn add(&mut self, key: &[u8], undecided: &Undecided) {
        for example in &undecided.examples {
            if let Some(group) = self.by_path.get_mut(&example.general_path) {
                group.keys += 1;
            } else if self.by_path.len() < COUNTED_MAX {
                let group = Group { keys: 1, example_key: preview(key, 24), example: example.clone() };
                self.by_path.insert(example.general_path.clone(), group);
            }
        }
    }

    /// The groups with the most keys, largest first.
    pub(super) fn largest(&self) -> Vec<&Group> {
        let mut groups: Vec<_> = self.by_path.values().collect();
        groups.sort_by_key(|group| Reverse(group.keys));
        groups.truncate(SHOWN_MAX);
        groups
    }

    /// The paths besides the largest, as in `3 other paths`.
    pub(super) fn others(&self) -> Option<String> {
        let counted = self.by_path.len();
        let at_least = if counted == COUNTED_MAX { "at least " } else { "" };
        (counted > SHOWN_MAX)
            .then(|| format!("{at_least}{}", count((counted - SHOWN_MAX) as u64, "other path")))
    }

    /// A table between blank lines, or nothing.
    pub(super) fn lines(&self) -> Vec<String> {
        if self.by_path.is_empty() {
            return Vec::new();
        }
        let screen = terminal_columns().unwrap_or(usize::MAX);
        let mut cell_width = 24;
        let mut table = self.table(cell_width);
        while cell_width > 6 && table.iter().any(|line| line.width() > screen) {
            cell_width -= 1;
            table = self.table(cell_width);
        }
        table.extend(self.others().map(|others| format!("and {others}")));
        [vec![String::new()], table, vec![String::new()]].concat()
    }

    fn table(&self, cell_width: usize) -> Vec<String> {
        let cut = |text: &String| preview(text.as_bytes(), cell_width);
        let headings = ["UNDECIDED PATH", "KEYS", "EXAMPLE", "ANCESTOR", "ONE SIDE", "THE OTHER"];
        let mut rows = vec![headings.map(str::to_owned).to_vec()];
        for Group { keys, example_key, example } in self.largest() {
            let mut row = vec![path_name(&example.general_path, 3 * cell_width), format!("{keys:>4}")];
            row.extend([example_key, &example.ancestor].into_iter().chain(&example.changes).map(cut));
            rows.push(row);
        }
        aligned(&rows)
    }
}
