//! Compares binary values as rows of a hex dump. Rows are not realigned after an insertion.

use super::super::view::{hex_row, hex_rows};
use crate::command::conflict::diff::difference::{Change, Difference};
use crate::text::KeyEncoding;

/// The rows that differ.
pub(super) fn compare(from: &[u8], to: &[u8]) -> Vec<Difference> {
    let mut old = hex_rows(from);
    let mut new = hex_rows(to);
    let mut found = Vec::new();
    loop {
        let old = old.next();
        let new = new.next();
        let Some((offset, _)) = old.or(new) else { return found };
        if old != new {
            found.push(difference(offset, old.map(|(_, row)| row), new.map(|(_, row)| row)));
        }
    }
}

fn difference(offset: usize, old: Option<&[u8]>, new: Option<&[u8]>) -> Difference {
    let digits = |row: &[u8]| String::from_utf8_lossy(&KeyEncoding::Hex.encode(row)).into_owned();
    let line = |sign: char, row: &[u8]| format!("{sign} {}", hex_row(offset, row));
    let lines = old.map(|row| line('-', row)).into_iter().chain(new.map(|row| line('+', row)));
    Difference {
        change: Change::between(old, new),
        offset: Some(offset),
        from: old.map(|row| digits(row).into()),
        to: new.map(|row| digits(row).into()),
        lines: lines.collect(),
        ..Difference::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn differing_rows_are_reported_by_offset() {
        let found = compare(b"12345678abcdefgh", b"12345678abcdefgX!");
        let lines: Vec<&str> =
            found.iter().flat_map(|difference| &difference.lines).map(String::as_str).collect();
        assert_eq!(
            lines,
            [
                "- 00000008  61 62 63 64 65 66 67 68  abcdefgh",
                "+ 00000008  61 62 63 64 65 66 67 58  abcdefgX",
                "+ 00000010  21                       !",
            ]
        );
        assert_eq!((found[0].change, found[1].change), (Change::Changed, Change::Added));
        assert_eq!(found[1].to, Some("21".into()));
        assert_eq!(compare(b"x", b"x"), []);
    }
}
