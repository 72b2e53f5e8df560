//! Sorts rows by one column. Unknown values come last in either direction.

use std::cmp::Ordering;

use dynamo_cli::order::natural;

use super::{Cell, Content};

/// A sort column and direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sort {
    pub column: usize,
    pub descending: bool,
}

impl Sort {
    /// Sorts by `column` in descending order, or reverses the order if already sorted by it.
    #[must_use]
    pub fn by(self, column: usize) -> Self {
        if self.column == column {
            return Self { column, descending: !self.descending };
        }
        Self { column, descending: true }
    }
}

/// The row indexes in sorted order. The sort is stable.
pub fn order(rows: &[Vec<Cell>], sort: Sort) -> Vec<usize> {
    let mut order: Vec<usize> = (0..rows.len()).collect();
    let cell = |index: &usize| rows.get(*index).and_then(|row| row.get(sort.column));
    order.sort_by(|one, other| compare(cell(one), cell(other), sort.descending));
    order
}

fn compare(one: Option<&Cell>, other: Option<&Cell>, descending: bool) -> Ordering {
    let directed = |ordering: Ordering| if descending { ordering.reverse() } else { ordering };
    let key = |cell: Option<&Cell>| cell.and_then(|cell| cell.key);
    match (key(one), key(other)) {
        (Some(one), Some(other)) => directed(one.total_cmp(&other)),
        (Some(_), None) => Ordering::Less,
        (None, Some(_)) => Ordering::Greater,
        (None, None) => directed(natural(text_of(one), text_of(other))),
    }
}

fn text_of(cell: Option<&Cell>) -> &str {
    match cell.map(|cell| &cell.content) {
        Some(Content::Text(text)) => text,
        _ => "",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sorts_digits_numerically() {
        let mut names = ["node-10", "node-9", "b", "node-010x", "", "node-9a"];
        names.sort_by(|one, other| natural(one, other));
        assert_eq!(names, ["", "b", "node-9", "node-9a", "node-10", "node-010x"]);
    }

    #[test]
    fn unknown_values_always_sort_last() {
        let rows: Vec<Vec<Cell>> =
            [Some(2.0), None, Some(7.0), Some(2.0)].map(|key| vec![Cell::number("x", key)]).into();
        assert_eq!(order(&rows, Sort { column: 0, descending: true }), [2, 0, 3, 1]);
        assert_eq!(order(&rows, Sort { column: 0, descending: false }), [0, 3, 2, 1]);
        assert_eq!(order(&rows, Sort { column: 9, descending: false }), [0, 1, 2, 3]);
    }

    #[test]
    fn sorting_by_the_same_column_reverses() {
        let sort = Sort { column: 1, descending: true };
        assert_eq!(sort.by(1), Sort { column: 1, descending: false });
        assert_eq!(sort.by(0), Sort { column: 0, descending: true });
    }
}
